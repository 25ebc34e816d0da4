//! Why a request to the API server has failed.

use quorate_types::error::Error;
use serde::Deserialize;

use crate::http::proxy::to_connection_cause;

/// Why a request to the API server failed.
#[derive(Debug, thiserror::Error)]
pub enum KubernetesError {
    #[error("the API server returned status {status}: {message}")]
    Refused { status: u16, message: String },
    #[error("the API server does not answer")]
    Unreachable(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("the response of the API server is malformed")]
    Malformed(#[from] serde_json::Error),
    #[error("the response of the API server is larger than {} MiB", .0 >> 20)]
    TooLarge(usize),
    #[error(transparent)]
    Login(Error),
}

impl From<reqwest::Error> for KubernetesError {
    fn from(error: reqwest::Error) -> Self {
        Self::Unreachable(to_connection_cause(error, None))
    }
}

impl KubernetesError {
    /// The HTTP status, if the API server returned an error.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } => Some(*status),
            _ => None,
        }
    }
}

/// The body of an error response.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "a `Status` object")]
pub(super) struct KubernetesStatus {
    pub(super) code: u16,
    pub(super) message: String,
}
