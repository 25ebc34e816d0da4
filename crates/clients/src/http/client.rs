//! The HTTP client of a run.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use url::Url;

use super::deadline::Deadline;
use super::plain_http;
use super::pool::{ClientPool, ClientSetupError, ConnectionRoute};

/// The usual value of [`HttpOptions::request_timeout`].
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection that takes longer has failed.
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How a run connects to servers.
#[derive(Debug, Clone)]
pub struct HttpOptions {
    /// Hosts (`host` or `host:port`) that may use plain http, as loopback hosts do.
    pub plain_http: Vec<String>,
    /// Registries (`host` or `host:port`) that are reached over TLS, even on loopback.
    pub tls: Vec<String>,
    /// A file with certificates (PEM) that are trusted in addition to those of the system.
    pub ca_file: Option<PathBuf>,
    /// The time limit of the whole run. It begins with [`HttpClient::new`].
    pub time_limit: Duration,
    /// The time limit of one request to a registry, and of each connection attempt.
    pub request_timeout: Duration,
}

/// The connections of a run, with its TLS roots, proxies and deadline. Clones share the connections.
#[derive(Clone)]
pub struct HttpClient {
    pool: Arc<ClientPool>,
    options: Arc<HttpOptions>,
    deadline: Deadline,
}

impl HttpClient {
    /// Reads the CA file, if one is given. It sends no request yet.
    pub fn new(options: HttpOptions) -> Result<Self, ClientSetupError> {
        let deadline = Deadline::after(options.time_limit);
        let connect_timeout = options.request_timeout.min(MAX_CONNECT_TIMEOUT);
        let pool = ClientPool::new(options.ca_file.as_deref(), connect_timeout)?;
        Ok(Self { pool: Arc::new(pool), options: Arc::new(options), deadline })
    }

    /// The same connections, with a time limit that begins now.
    pub(crate) fn with_time_limit(&self, time_limit: Duration) -> Self {
        Self { deadline: Deadline::after(time_limit), ..self.clone() }
    }

    pub(crate) fn deadline(&self) -> Deadline {
        self.deadline
    }

    pub(crate) fn request_timeout(&self) -> Duration {
        self.options.request_timeout
    }

    /// The `reqwest` client that sends requests to a URL. It follows no redirect.
    pub(crate) async fn client_for(
        &self,
        route: ConnectionRoute,
        url: &Url,
    ) -> Result<reqwest::Client, ClientSetupError> {
        self.pool.client_for(route, url).await
    }

    /// Whether the registry at `authority` (`host` or `host:port`) is reached without TLS.
    pub fn is_plain_http_registry(&self, authority: &str) -> bool {
        plain_http::is_used_for_registry(authority, &self.options.plain_http, &self.options.tls)
    }

    /// Whether a service may be reached over plain http: it is on loopback, or the user allowed its host.
    pub(crate) fn allows_plain_http_service(&self, url: &Url) -> bool {
        plain_http::is_allowed_for_service(url, &self.options.plain_http)
    }
}
