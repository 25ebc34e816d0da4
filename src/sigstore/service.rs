//! HTTP requests to token issuers, certificate authorities, logs, timestamp authorities and TUF repositories.

use std::io::Read as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use backon::{BackoffBuilder as _, ExponentialBuilder};
use flate2::read::GzDecoder;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, HeaderValue, LOCATION};
use reqwest::{Client, RequestBuilder};
use url::Url;

use crate::credentials::Secret;
use crate::error::Error;
use crate::registry::{PRIVATE_CA_HINT, Registry, is_distrusted, retry_after};
use crate::sync::lock;

/// The time limit of one request. Rekor v2 responds when the entry is in a checkpoint, and requires a limit
/// of at least 20 seconds (rekor-tiles).
const TIMEOUT: Duration = Duration::from_secs(30);
/// The default size limit of a response: 1 MiB.
const MAX_BYTES: usize = 1 << 20;
/// How often to try a request that fails, or returns 408 or 5xx.
const MAX_TRIES: usize = 3;
/// How long to retry if a service is busy: 429, 503, or any error with `Retry-After`. Rate limits, such as the limit of
/// Rekor v1, are often per minute.
const BUSY_RETRY_PERIOD: Duration = Duration::from_secs(65);
/// How long to retry if the response can be replaced, for example by a cached file.
const SHORT_RETRY_PERIOD: Duration = Duration::from_secs(2);

/// An HTTP client for Sigstore services, with the TLS roots and proxies of the run.
#[derive(Clone)]
pub struct Service {
    registry: Registry,
    retry_period: Duration,
    deadline: Arc<Mutex<Instant>>,
}

/// A request body with its media types.
pub struct Body {
    /// `Content-Type`.
    pub content_type: &'static str,
    /// `Accept`.
    pub accept: &'static str,
    /// The bytes.
    pub bytes: Vec<u8>,
}

/// An HTTP response with a body of limited size.
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// `Location`, as sent.
    pub location: Option<String>,
    /// `x-log-index`: the index of an entry that a Rekor v2 already has.
    pub(crate) log_index: Option<u64>,
    /// The body.
    pub bytes: Vec<u8>,
}

impl Service {
    /// Uses the clients of `registry`, which follow no redirect by themselves.
    pub fn new(registry: &Registry) -> Self {
        let deadline = Arc::new(Mutex::new(Instant::now() + registry.time_left()));
        Self { registry: registry.clone(), retry_period: BUSY_RETRY_PERIOD, deadline }
    }

    /// Like [`Self::new`], with few retries: for a response that can be replaced, for example by a cached file.
    pub(crate) fn with_few_retries(registry: &Registry) -> Self {
        Self { retry_period: SHORT_RETRY_PERIOD, ..Self::new(registry) }
    }

    /// POSTs, and tries again after a lost connection or an answer of 408, 429 or 5xx. If the service is busy, it
    /// retries for about a minute, within the time limit of the run.
    ///
    /// # Errors
    /// When all tries fail, or the response is too large. Other statuses than 408, 429 and 5xx are not
    /// errors.
    pub async fn post(&self, url: &Url, body: &Body) -> Result<Answer, Error> {
        self.send(url, body).await.map_err(|failure| failure.error)
    }

    /// Like [`post`](Self::post), for a URL that may contain an API key. Errors show only the host.
    ///
    /// # Errors
    /// See [`post`](Self::post). Plain http is an error, except for loopback and hosts that the user allowed.
    pub async fn post_unnamed(&self, url: &Url, body: &Body) -> Result<Answer, Error> {
        let host = url.host_str().unwrap_or_default();
        if url.scheme() != "https" && !self.registry.may_be_plain(url) {
            return Err(Error::request(format!("an address at `{host}` is not https"))
                .hint(format!("`--plain-http {host}` allows plain http to that host")));
        }
        let no_answer = |failure: Failure| failure.trouble.with(format!("no answer from `{host}`"));
        self.send(url, body).await.map_err(no_answer)
    }

    /// Like [`Self::post`], with another size limit. `None` if the response is larger.
    pub(crate) async fn post_up_to(
        &self,
        limit: usize,
        url: &Url,
        body: &Body,
    ) -> Result<Option<Answer>, Error> {
        match self.send_up_to(limit, url, body).await {
            Ok(answer) => Ok(Some(answer)),
            Err(Failure { trouble: Trouble::TooLarge, .. }) => Ok(None),
            Err(failure) => Err(failure.error),
        }
    }

    /// The time until the deadline of the run.
    pub fn time_left(&self) -> Duration {
        lock(&self.deadline).saturating_duration_since(Instant::now())
    }

    /// Gives the next step a time limit of its own, which begins now.
    pub(crate) fn restart_time_limit(&self, limit: Duration) {
        *lock(&self.deadline) = Instant::now() + limit;
    }

    async fn send(&self, url: &Url, body: &Body) -> Result<Answer, Failure> {
        self.send_up_to(MAX_BYTES, url, body).await
    }

    async fn send_up_to(&self, limit: usize, url: &Url, body: &Body) -> Result<Answer, Failure> {
        let request = |client: &Client| {
            client
                .post(url.clone())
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
    pub async fn fetch(&self, url: &Url, limit: usize) -> Result<Answer, Error> {
        let request = |client: &Client| client.get(url.clone());
        self.send_with_retries(url, limit, request).await.map_err(|failure| failure.error)
    }

    /// GETs JSON, with a bearer token if one is given; tries again as [`post`](Self::post) does.
    ///
    /// # Errors
    /// As [`post`](Self::post).
    pub async fn get(&self, url: &Url, bearer: Option<&Secret>) -> Result<Answer, Error> {
        let authorization = bearer
            .map(|token| {
                let mut value =
                    HeaderValue::try_from(format!("Bearer {}", token.expose())).map_err(|_| {
                        Error::request("the bearer token has characters that are invalid in an HTTP header")
                    })?;
                value.set_sensitive(true);
                Ok::<_, Error>(value)
            })
            .transpose()?;
        let request = |client: &Client| {
            let request = client.get(url.clone()).header("Accept", "application/json");
            match &authorization {
                Some(value) => request.header(AUTHORIZATION, value.clone()),
                None => request,
            }
        };
        self.send_with_retries(url, MAX_BYTES, request).await.map_err(|failure| match bearer {
            None => failure.error,
            // The response could repeat the bearer token.
            Some(_) => failure.trouble.with(format!("no answer from {} that can be used", shown(url))),
        })
    }

    async fn send_with_retries(
        &self,
        url: &Url,
        limit: usize,
        request: impl Fn(&Client) -> RequestBuilder,
    ) -> Result<Answer, Failure> {
        let client = self.registry.client(url).await.map_err(|error| Failure {
            trouble: Trouble::Unreachable,
            wait: None,
            error: error.into(),
        })?;
        let mut delays = ExponentialBuilder::default()
            .with_min_delay(Duration::from_millis(300))
            .with_max_delay(Duration::from_secs(10))
            .without_max_times()
            .with_jitter()
            .build();
        let (begun, mut tries) = (Instant::now(), 0);
        loop {
            tries += 1;
            // Boxed to keep the futures of all callers small.
            let attempt = Box::pin(once(request(&client), url, limit));
            let attempt = tokio::time::timeout(self.time_left(), attempt);
            let failure = match attempt.await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(failure)) => failure,
                Err(_) => {
                    let message = format!("no answer from {}: the time of the run is over", shown(url));
                    let error = Trouble::Timeout.with(message);
                    return Err(Failure { trouble: Trouble::Timeout, wait: None, error });
                }
            };
            let delay = delays.next().unwrap_or_default();
            match failure.delay(tries, delay, self.retry_period.saturating_sub(begun.elapsed())) {
                Some(delay) if delay < self.time_left() => tokio::time::sleep(delay).await,
                _ => return Err(failure),
            }
        }
    }
}

async fn once(request: RequestBuilder, url: &Url, limit: usize) -> Result<Answer, Failure> {
    let named = shown(url);
    let broken = |message: String, error: reqwest::Error| {
        let trouble = if error.is_timeout() { Trouble::Timeout } else { Trouble::Unreachable };
        let said = trouble.with(message);
        let said = if is_distrusted(&error) { said.hint(PRIVATE_CA_HINT) } else { said };
        Failure { trouble, wait: None, error: said.because(error.without_url()) }
    };
    let sent = request.timeout(TIMEOUT).send().await;
    let mut response = sent.map_err(|error| broken(format!("no answer from {named}"), error))?;
    let status = response.status().as_u16();
    let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let location = header(LOCATION.as_str()).map(str::to_owned);
    let log_index = header("x-log-index").and_then(|index| index.parse().ok());
    // A tiled log may use gzip even if the request does not accept it (C2SP `tlog-tiles`).
    let is_gzip = header(CONTENT_ENCODING.as_str()) == Some("gzip");
    let wait = retry_after(response.headers(), SystemTime::now());
    let too_large = || {
        let (trouble, message) =
            (Trouble::TooLarge, format!("the answer from {named} is larger than {limit} bytes"));
        Failure { trouble, wait: None, error: trouble.with(message) }
    };
    let mut bytes = Vec::new();
    while let Some(chunk) =
        response.chunk().await.map_err(|error| broken(format!("the answer from {named} broke off"), error))?
    {
        if bytes.len() + chunk.len() > limit {
            return Err(too_large());
        }
        bytes.extend_from_slice(&chunk);
    }
    if is_gzip {
        let mut whole = Vec::new();
        let read = GzDecoder::new(&*bytes).take(limit as u64 + 1).read_to_end(&mut whole);
        if let Err(error) = read {
            let trouble = Trouble::Malformed;
            let error = trouble.with(format!("the answer from {named} is not valid gzip")).because(error);
            return Err(Failure { trouble, wait: None, error });
        }
        if whole.len() > limit {
            return Err(too_large());
        }
        bytes = whole;
    }
    if matches!(Trouble::of(status), Trouble::Server) {
        let error = refused(url, status, &bytes);
        let (wait, error) = match wait {
            Some(wait) => {
                let hint =
                    format!("run the same command again after {} s, as the service requires", wait.as_secs());
                (Some(wait), error.hint(hint))
            }
            None => (matches!(status, 429 | 502..=504).then_some(Duration::ZERO), error),
        };
        return Err(Failure { trouble: Trouble::Server, wait, error });
    }
    Ok(Answer { status, location, log_index, bytes })
}

struct Failure {
    trouble: Trouble,
    /// If the service is busy: how long to wait at least.
    wait: Option<Duration>,
    error: Error,
}

impl Failure {
    /// How long to wait before the next try; `None` to give up. `tries` counts the failed tries. `left` is the remaining
    /// time for retries of a busy service.
    fn delay(&self, tries: usize, delay: Duration, left: Duration) -> Option<Duration> {
        match (self.trouble, self.wait) {
            (Trouble::TooLarge | Trouble::Malformed, _) => None,
            (_, Some(wait)) => {
                Some(wait.max(delay.min(left))).filter(|wait| !left.is_zero() && *wait <= left)
            }
            _ => (tries < MAX_TRIES).then_some(delay),
        }
    }
}

/// The error for an unexpected response.
pub fn refused(url: &Url, status: u16, body: &[u8]) -> Error {
    let said: String = String::from_utf8_lossy(body).chars().filter(|c| !c.is_control()).take(300).collect();
    let said = match said.trim() {
        "" => String::new(),
        words => format!(": {words}"),
    };
    Trouble::of(status).with(format!("{} answered {status}{said}", shown(url)))
}

/// The kind of failure of a service. Each kind has a stable code, which appears in the message.
#[derive(Debug, Clone, Copy)]
pub enum Trouble {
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

impl Trouble {
    /// The kind of failure for an unexpected response with this status.
    pub fn of(status: u16) -> Self {
        match status {
            200..=299 => Self::Malformed,
            408 | 429 | 500.. => Self::Server,
            _ => Self::Refused,
        }
    }

    /// The error: `message`, the code, and what to do next.
    pub fn with(self, message: impl std::fmt::Display) -> Error {
        let (code, hint) = match self {
            Self::Unreachable => {
                ("service-unreachable", "check the URL and the network; then run the same command again")
            }
            Self::Timeout => {
                ("service-timeout", "run the same command again, with a longer `--timeout` if necessary")
            }
            Self::Server => ("service-server-error", "try again later"),
            Self::Refused => ("service-refused", "see the response of the service in the message"),
            Self::Malformed => ("service-malformed", "a proxy or a portal may have answered; check the URL"),
            Self::TooLarge => ("service-too-large", "a proxy or a portal may have answered; check the URL"),
        };
        let is_outage = matches!(self, Self::Unreachable | Self::Timeout | Self::Server);
        let new_error = if is_outage { Error::outage } else { Error::undecided };
        new_error(format!("{message} ({code})")).hint(hint)
    }
}

/// `path` below `base`, whether or not `base` ends with a slash.
///
/// # Errors
/// When the result is not a valid URL.
pub fn below(base: &Url, path: &str) -> Result<Url, Error> {
    format!("{}/{path}", base.as_str().trim_end_matches('/'))
        .parse()
        .map_err(|error: url::ParseError| Error::request(format!("`{base}` has no `{path}`")).because(error))
}

/// A URL without its query, which may be long, and without a login.
fn shown(url: &Url) -> Url {
    let mut url = url.clone();
    url.set_query(None);
    // These calls only fail for URLs without a host, which have no login.
    let _ = (url.set_username(""), url.set_password(None));
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_services_are_retried_for_a_minute_and_others_three_times() {
        let failure = |trouble: Trouble, wait| Failure { trouble, wait, error: trouble.with("") };
        let seconds = Duration::from_secs;
        let (busy, asks) =
            (failure(Trouble::Server, Some(seconds(0))), failure(Trouble::Server, Some(seconds(30))));
        assert_eq!(busy.delay(20, seconds(5), seconds(20)), Some(seconds(5)));
        // The last try is at the end of the minute.
        assert_eq!(busy.delay(20, seconds(5), seconds(2)), Some(seconds(2)));
        assert_eq!(busy.delay(20, seconds(5), seconds(0)), None);
        assert_eq!(asks.delay(1, seconds(5), seconds(60)), Some(seconds(30)));
        assert_eq!(asks.delay(1, seconds(5), seconds(29)), None);
        let broken = failure(Trouble::Unreachable, None);
        assert_eq!(broken.delay(2, seconds(1), seconds(0)), Some(seconds(1)));
        assert_eq!(broken.delay(3, seconds(1), seconds(60)), None);
        assert_eq!(failure(Trouble::TooLarge, None).delay(1, seconds(1), seconds(60)), None);
    }
}
