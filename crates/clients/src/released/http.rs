//! The released names of renamed items of `http`.

use quorate_types::error::Error;
use url::Url;

use crate::credentials::Secret;
use crate::http::service::{RequestBody, ServiceClient, ServiceFailureKind, ServiceResponse};

#[doc(hidden)]
impl ServiceClient {
    /// Like [`Self::post`], for a URL that may contain an API key. Errors show only its host.
    pub async fn post_to_secret_url(&self, url: &Url, body: &RequestBody) -> Result<ServiceResponse, Error> {
        self.post_over_https(&url.clone().into(), body).await
    }

    /// The released name of [`Self::post_to_secret_url`].
    pub async fn post_unnamed(&self, url: &Url, body: &RequestBody) -> Result<ServiceResponse, Error> {
        self.post_to_secret_url(url, body).await
    }

    /// The released name of [`Self::get_json`].
    pub async fn get(&self, url: &Url, bearer: Option<&Secret>) -> Result<ServiceResponse, Error> {
        self.get_json(url, bearer).await
    }
}

#[doc(hidden)]
impl ServiceFailureKind {
    /// The released name of [`Self::from_status`].
    pub fn of(status: u16) -> Self {
        Self::from_status(status)
    }

    /// The released name of [`Self::to_error`].
    pub fn with(self, message: impl std::fmt::Display) -> Error {
        self.to_error(message)
    }
}
