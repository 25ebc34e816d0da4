//! Requests to servers other than registries: Sigstore services, TUF repositories, witnesses, Ethereum endpoints and
//! receivers of notifications.

use std::fmt;
use std::io::Read as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use flate2::read::GzDecoder;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::reason::ServiceCode;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, HeaderValue, LOCATION};
use reqwest::{Client, Method, RequestBuilder, StatusCode};
use url::Url;

use super::SecretUrl;
use super::body::{BodyError, read_body};
use super::client::HttpClient;
use super::deadline::Deadline;
use super::pool::ConnectionRoute;
use super::proxy::{UsedProxy, to_connection_cause};
use super::retry::{self, FailedAttempt, RetryAdvice, RetryPolicy};
use super::tls::{self, PRIVATE_CA_HINT, TlsProblem};
use crate::credentials::Secret;

/// The time limit of one request. Rekor v2 responds when the entry is in a checkpoint, and requires a limit
/// of at least 20 seconds (rekor-tiles).
const SERVICE_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The default size limit of a response: 1 MiB.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Sends requests to services, with the TLS roots and proxies of the run. It follows no redirect.
#[derive(Clone)]
pub struct ServiceClient {
    http: HttpClient,
    retry_policy: RetryPolicy,
    /// At first the deadline of the client. Clones share it.
    deadline: Arc<Mutex<Deadline>>,
}

/// A request body with its media types.
pub struct RequestBody {
    /// `Content-Type`.
    pub content_type: &'static str,
    /// `Accept`.
    pub accept: &'static str,
    /// The bytes.
    pub bytes: Vec<u8>,
}

/// An HTTP response with a body of limited size.
pub struct ServiceResponse {
    /// The HTTP status.
    pub status: u16,
    /// `Location`, as sent.
    pub location: Option<String>,
    /// `x-log-index`: the index of an entry that a Rekor v2 already has.
    pub log_index: Option<u64>,
    /// The body.
    pub bytes: Vec<u8>,
}

/// The URL of a request. It prints as much as an error may show.
#[derive(Clone, Copy)]
enum RequestUrl<'a> {
    Public(&'a Url),
    Secret(&'a SecretUrl),
}

impl<'a> RequestUrl<'a> {
    fn expose(self) -> &'a Url {
        match self {
            Self::Public(url) => url,
            Self::Secret(url) => url.expose(),
        }
    }

    /// The error for an unexpected response, with the beginning of its body.
    fn to_response_error(self, status: u16, body: &[u8]) -> Error {
        let excerpt: String =
            String::from_utf8_lossy(body).chars().filter(|c| !c.is_control()).take(300).collect();
        let excerpt = match (excerpt.trim(), self) {
            ("", _) => String::new(),
            (words, Self::Public(_)) => format!(": {words}"),
            (words, Self::Secret(url)) => format!(": {}", url.hide_in(words)),
        };
        ServiceFailureKind::from_status(status)
            .to_error_at(self.expose(), format!("{self} answered {status}{excerpt}"))
    }
}

impl fmt::Display for RequestUrl<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Public(url) => write!(f, "{}", redact_url(url)),
            Self::Secret(url) => write!(f, "`{url}`"),
        }
    }
}

impl ServiceClient {
    pub fn with_client(http: &HttpClient) -> Self {
        let deadline = Arc::new(Mutex::new(http.deadline()));
        Self { http: http.clone(), retry_policy: RetryPolicy::SERVICE, deadline }
    }

    /// Gives up sooner on a busy service: for a response that can be replaced, for example by a cached file.
    pub(crate) fn with_few_retries(self) -> Self {
        Self { retry_policy: RetryPolicy::OPTIONAL_SERVICE, ..self }
    }

    /// POSTs, and tries again after a lost connection or an answer of 408, 429 or 5xx except 501. If the service
    /// is busy, it retries for about a minute, within the time limit of the run.
    ///
    /// # Errors
    /// When all tries fail, or the response is too large. Other statuses than 408, 429 and 5xx are not
    /// errors.
    pub async fn post(&self, url: &Url, body: &RequestBody) -> Result<ServiceResponse, Error> {
        self.send_post(RequestUrl::Public(url), body).await
    }

    /// Like [`post`](Self::post). Plain http is an error, except for loopback and hosts that the user allowed.
    #[cfg(feature = "anchor-evm")]
    pub(crate) async fn post_over_https(
        &self,
        url: &SecretUrl,
        body: &RequestBody,
    ) -> Result<ServiceResponse, Error> {
        self.require_https(url.expose())?;
        self.send_post(RequestUrl::Secret(url), body).await
    }

    /// Like [`post`](Self::post), but each status other than 2xx is an error.
    pub(crate) async fn deliver(&self, url: &SecretUrl, body: &RequestBody) -> Result<(), Error> {
        let url = RequestUrl::Secret(url);
        let ServiceResponse { status, bytes, .. } = self.send_post(url, body).await?;
        if (200..300).contains(&status) { Ok(()) } else { Err(url.to_response_error(status, &bytes)) }
    }

    /// Like [`Self::post`], with another size limit. `None` if the response is larger.
    pub(crate) async fn post_up_to(
        &self,
        limit: usize,
        url: &Url,
        body: &RequestBody,
    ) -> Result<Option<ServiceResponse>, Error> {
        match self.send_post_up_to(limit, RequestUrl::Public(url), body).await {
            Ok(response) => Ok(Some(response)),
            Err(ServiceFailure { kind: ServiceFailureKind::TooLarge, .. }) => Ok(None),
            Err(failure) => Err(failure.error),
        }
    }

    /// The time until the deadline of the run.
    pub fn time_left(&self) -> Duration {
        lock(&self.deadline).time_left()
    }

    /// Gives the next step a time limit of its own, which begins now.
    pub fn restart_time_limit(&self, limit: Duration) {
        *lock(&self.deadline) = Deadline::after(limit);
    }

    async fn send_post(&self, url: RequestUrl<'_>, body: &RequestBody) -> Result<ServiceResponse, Error> {
        self.send_post_up_to(MAX_RESPONSE_BYTES, url, body).await.map_err(|failure| failure.error)
    }

    async fn send_post_up_to(
        &self,
        limit: usize,
        url: RequestUrl<'_>,
        body: &RequestBody,
    ) -> Result<ServiceResponse, ServiceFailure> {
        let request = |client: &Client| {
            client
                .post(url.expose().clone())
                .header("Content-Type", body.content_type)
                .header("Accept", body.accept)
                .body(body.bytes.clone())
        };
        self.send_with_retries(url, limit, request).await
    }

    /// GETs no more than `limit` bytes; tries again as [`post`](Self::post) does.
    ///
    /// # Errors
    /// See [`post`](Self::post).
    pub async fn fetch(&self, url: &Url, limit: usize) -> Result<ServiceResponse, Error> {
        let request = |client: &Client| client.get(url.clone());
        self.send_with_retries(RequestUrl::Public(url), limit, request).await.map_err(|failure| failure.error)
    }

    /// Checks with a GET that a service can be reached. A status such as 404 or 405 is an answer too.
    ///
    /// # Errors
    /// When there is no connection, no answer within ten seconds, or an error of the server.
    pub async fn check_answers(http: &HttpClient, url: &Url) -> Result<(), Error> {
        let service = Self::with_client(http).with_few_retries();
        service.restart_time_limit(Duration::from_secs(10));
        let request = |client: &Client| client.get(url.clone());
        match service.send_with_retries(RequestUrl::Public(url), MAX_RESPONSE_BYTES, request).await {
            Ok(_) | Err(ServiceFailure { kind: ServiceFailureKind::TooLarge, .. }) => Ok(()),
            Err(failure) => Err(failure.error),
        }
    }

    /// GETs JSON, with a bearer token if one is given; tries again as [`post`](Self::post) does.
    ///
    /// # Errors
    /// As [`post`](Self::post).
    pub async fn get_json(&self, url: &Url, bearer: Option<&Secret>) -> Result<ServiceResponse, Error> {
        let authorization = bearer.map(bearer_header).transpose()?;

        let request = |client: &Client| {
            let request = client.get(url.clone()).header("Accept", "application/json");
            match &authorization {
                Some(value) => request.header(AUTHORIZATION, value.clone()),
                None => request,
            }
        };
        self.send_with_retries(RequestUrl::Public(url), MAX_RESPONSE_BYTES, request).await.map_err(
            |failure| match bearer {
                None => failure.error,
                // The response could repeat the bearer token.
                Some(_) => failure
                    .kind
                    .to_error_at(url, format!("no answer from {} that can be used", redact_url(url))),
            },
        )
    }

    /// Sends JSON to an API with the header `Authorization`; tries again as [`post`](Self::post) does.
    ///
    /// Plain http is an error, except for loopback and hosts that the user allowed.
    pub async fn send_with_login(
        &self,
        method: Method,
        url: &Url,
        authorization: &Secret,
        json: Option<&serde_json::Value>,
    ) -> Result<ServiceResponse, Error> {
        self.require_https(url)?;

        let mut login = HeaderValue::try_from(authorization.expose()).map_err(|_| {
            Error::invalid_request("the login has characters that are invalid in an HTTP header")
        })?;
        login.set_sensitive(true);

        let request = |client: &Client| {
            let request = client.request(method.clone(), url.clone()).header(AUTHORIZATION, login.clone());
            match json {
                Some(json) => request.header("Content-Type", "application/json").body(json.to_string()),
                None => request,
            }
        };

        // The response could repeat the login.
        let no_answer = |failure: ServiceFailure| {
            failure.kind.to_error_at(url, format!("no answer from {}", redact_url(url)))
        };
        self.send_with_retries(RequestUrl::Public(url), MAX_RESPONSE_BYTES, request).await.map_err(no_answer)
    }

    fn require_https(&self, url: &Url) -> Result<(), Error> {
        if url.scheme() == "https" || self.http.allows_plain_http_service(url) {
            return Ok(());
        }

        let host = url.host_str().unwrap_or_default();
        Err(Error::invalid_request(format!("an address at `{host}` is not https"))
            .hint(format!("`--plain-http {host}` allows plain http to that host")))
    }

    async fn send_with_retries(
        &self,
        url: RequestUrl<'_>,
        max_body_bytes: usize,
        request: impl Fn(&Client) -> RequestBuilder,
    ) -> Result<ServiceResponse, ServiceFailure> {
        let route = ConnectionRoute::for_user_named_host(url.expose().host_str().unwrap_or_default());
        let client = self.http.client_for(route, url.expose()).await;
        let client = client
            .map_err(|error| ServiceFailure { kind: ServiceFailureKind::Unreachable, error: error.into() })?;

        // Boxed to keep the futures of all callers small.
        let attempt = |_| Box::pin(send_once(request(&client), url, max_body_bytes));
        let timeout = || {
            let message = format!("no answer from {url}: the time of the run is over");
            ServiceFailure {
                kind: ServiceFailureKind::Timeout,
                error: ServiceFailureKind::Timeout.to_error_at(url.expose(), message),
            }
        };

        let deadline = *lock(&self.deadline);
        retry::send_with_retries(self.retry_policy, deadline, attempt, timeout).await
    }
}

/// An error, with the kind that a shorter message for it needs.
struct ServiceFailure {
    kind: ServiceFailureKind,
    error: Error,
}

fn bearer_header(token: &Secret) -> Result<HeaderValue, Error> {
    let mut value = HeaderValue::try_from(format!("Bearer {}", token.expose())).map_err(|_| {
        Error::invalid_request("the bearer token has characters that are invalid in an HTTP header")
    })?;
    value.set_sensitive(true);
    Ok(value)
}

async fn send_once(
    request: RequestBuilder,
    url: RequestUrl<'_>,
    limit: usize,
) -> Result<ServiceResponse, FailedAttempt<ServiceFailure>> {
    let sent = request.timeout(SERVICE_REQUEST_TIMEOUT).send().await;
    let mut response =
        sent.map_err(|error| connection_failure(url.expose(), format!("no answer from {url}"), error))?;

    let status = response.status();
    let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let location = header(LOCATION.as_str()).map(str::to_owned);
    let log_index = header("x-log-index").and_then(|index| index.parse().ok());
    // A tiled log may use gzip even if the request does not accept it (C2SP `tlog-tiles`).
    let is_gzip = header(CONTENT_ENCODING.as_str()) == Some("gzip");
    let retry_after = retry::parse_retry_after(response.headers(), SystemTime::now());

    let too_large = || {
        let error = ServiceFailureKind::TooLarge
            .to_error(format!("the answer from {url} is larger than {limit} bytes"));
        failed_attempt(ServiceFailureKind::TooLarge, RetryAdvice::Never, error)
    };
    let mut bytes = read_body(&mut response, limit).await.map_err(|error| match error {
        BodyError::TooLarge => too_large(),
        BodyError::Broken(error) => {
            connection_failure(url.expose(), format!("the answer from {url} broke off"), error)
        }
    })?;

    if is_gzip {
        let mut decompressed = Vec::new();
        if let Err(cause) = GzDecoder::new(&*bytes).take(limit as u64 + 1).read_to_end(&mut decompressed) {
            let error =
                ServiceFailureKind::Malformed.to_error(format!("the answer from {url} is not valid gzip"));
            return Err(failed_attempt(
                ServiceFailureKind::Malformed,
                RetryAdvice::Never,
                error.caused_by(cause),
            ));
        }
        if decompressed.len() > limit {
            return Err(too_large());
        }
        bytes = decompressed;
    }

    if matches!(ServiceFailureKind::from_status(status.as_u16()), ServiceFailureKind::Server) {
        return Err(server_failure(status, retry_after, url.to_response_error(status.as_u16(), &bytes)));
    }
    Ok(ServiceResponse { status: status.as_u16(), location, log_index, bytes })
}

fn connection_failure(url: &Url, message: String, cause: reqwest::Error) -> FailedAttempt<ServiceFailure> {
    let kind = if cause.is_timeout() { ServiceFailureKind::Timeout } else { ServiceFailureKind::Unreachable };
    let proxy = UsedProxy::for_url(url);
    let error = match (tls::find_tls_problem(&cause), &proxy) {
        (Some(TlsProblem::UnknownIssuer), _) => kind.to_error(message).hint(PRIVATE_CA_HINT),
        (_, None) if tls::is_refused_certificate(&cause) => {
            kind.to_error(message).hint(tls::REFUSED_CERTIFICATE_HINT)
        }
        (_, Some(proxy)) => kind.to_error(message).hint(proxy.hint()),
        // `--timeout` does not change the limit of a request.
        _ if cause.is_timeout() => {
            kind.to_error(message).hint("check the network and the service; then run the same command again")
        }
        _ => kind.to_error(message),
    };
    failed_attempt(kind, RetryAdvice::Soon, error.caused_by(to_connection_cause(cause, proxy)))
}

/// `pause` is the value of `Retry-After`.
fn server_failure(
    status: StatusCode,
    pause: Option<Duration>,
    mut error: Error,
) -> FailedAttempt<ServiceFailure> {
    let retry = match pause {
        _ if !retry::is_transient_status(status) => RetryAdvice::Never,
        Some(pause) => RetryAdvice::After(pause),
        None if matches!(status.as_u16(), 429 | 502..=504) => RetryAdvice::After(Duration::ZERO),
        None => RetryAdvice::Soon,
    };

    if let Some(seconds) = pause.map(|pause| pause.as_secs()) {
        error = error.hint(format!("run the same command again after {seconds} s, as the service requires"));
    }
    failed_attempt(ServiceFailureKind::Server, retry, error)
}

fn failed_attempt(
    kind: ServiceFailureKind,
    retry: RetryAdvice,
    error: Error,
) -> FailedAttempt<ServiceFailure> {
    FailedAttempt { error: ServiceFailure { kind, error }, retry }
}

/// The error for an unexpected response.
pub fn unexpected_response_error(url: &Url, status: u16, body: &[u8]) -> Error {
    RequestUrl::Public(url).to_response_error(status, body)
}

/// The kind of failure of a service. Each kind has a stable code, which appears in the message.
#[derive(Debug, Clone, Copy)]
pub enum ServiceFailureKind {
    /// No connection, or it broke every time.
    Unreachable,
    /// No complete answer in time.
    Timeout,
    /// 408, 429 or 5xx, every time.
    Server,
    /// Another status.
    Refused,
    /// The response does not match the service's API.
    Malformed,
    /// More bytes than the limit.
    TooLarge,
}

impl ServiceFailureKind {
    /// The kind of failure for an unexpected response with this status.
    pub fn from_status(status: u16) -> Self {
        match status {
            200..=299 => Self::Malformed,
            408 | 429 | 500.. => Self::Server,
            _ => Self::Refused,
        }
    }

    /// The error: `message`, the code, and what to do next.
    pub fn to_error(self, message: impl fmt::Display) -> Error {
        let (code, hint) = match self {
            Self::Unreachable => {
                (ServiceCode::Unreachable, "check the URL and the network; then run the same command again")
            }
            Self::Timeout => {
                (ServiceCode::Timeout, "run the same command again, with a longer `--timeout` if necessary")
            }
            Self::Server => (ServiceCode::ServerError, "try again later"),
            Self::Refused => (ServiceCode::Refused, "see the response of the service in the message"),
            Self::Malformed => {
                (ServiceCode::Malformed, "a proxy or a portal may have answered; check the URL")
            }
            Self::TooLarge => (ServiceCode::TooLarge, "a proxy or a portal may have answered; check the URL"),
        };

        let is_outage = matches!(self, Self::Unreachable | Self::Timeout | Self::Server);
        let new_error = if is_outage { Error::outage } else { Error::undecided };
        new_error(format!("{message} ({code})")).hint(hint)
    }

    /// Like [`Self::to_error`]. It names the proxy for `url`, if that proxy can be the cause.
    fn to_error_at(self, url: &Url, message: impl fmt::Display) -> Error {
        // Without TLS, a proxy answers instead of the service.
        let may_be_from_proxy = matches!(self, Self::Unreachable | Self::Timeout) || url.scheme() == "http";
        match UsedProxy::for_url(url).filter(|_| may_be_from_proxy) {
            Some(proxy) => proxy.blame(self.to_error(message)),
            None => self.to_error(message),
        }
    }
}

/// `path` below `base`, whether or not `base` ends with a slash.
///
/// # Errors
/// When the result is not a valid URL.
pub fn join_url(base: &Url, path: &str) -> Result<Url, Error> {
    format!("{}/{path}", base.as_str().trim_end_matches('/')).parse().map_err(|error: url::ParseError| {
        Error::invalid_request(format!("`{base}` has no `{path}`")).caused_by(error)
    })
}

/// A URL without its query, which may be long, and without a login.
fn redact_url(url: &Url) -> Url {
    let mut url = url.clone();
    url.set_query(None);
    // These calls only fail for URLs without a host, which have no login.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url
}
