//! One request and its answer: limits, redirects, retries.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use reqwest::header::{
    ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE,
    HeaderMap, HeaderValue, LOCATION,
};
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::Value;
use tokio::sync::mpsc;
use url::Url;

use super::Registry;
use super::error::{Asked, Error, Reply, shown};
use super::host::{Access, Host};
pub(super) use super::payload::Payload;
use crate::http::address::Reach;
use crate::http::retry::{self, FailedAttempt, Retry, RetryPolicy};
use crate::http::{Route, tls, traffic};

/// The most redirects that are followed for one request.
const MAX_REDIRECTS: usize = 3;
/// The most bytes read from an error response or a token response.
pub(super) const MAX_ERROR_BODY: u64 = 64 * 1024;
const MIB: u64 = 1024 * 1024;
/// How long other requests wait for the first request to a registry.
const MAX_WAIT_FOR_FIRST_REQUEST: Duration = Duration::from_secs(3);
/// Smaller bodies are read without a share of `MEMORY_MIB`.
const SMALL_BODY: u64 = 64 * 1024;
/// The memory for all larger response bodies together, in MiB.
pub(super) const MEMORY_MIB: usize = 8;

/// Where redirects may lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Follow {
    /// No redirect is followed. The 3xx response is returned.
    Nowhere,
    /// To another path of the same server.
    SameOrigin,
    /// To other hosts as well, without credentials. Only for content that is verified by its digest.
    Anywhere,
}

/// The authentication of a request.
#[derive(Clone)]
pub(super) enum Authorization {
    /// The scheme that the registry requires, for this access to this repository.
    Registry { path: String, access: Access },
    /// This header, or none.
    Given(Option<HeaderValue>),
}

/// Receives the body of a successful response: `None` when it begins, then its pieces.
pub(crate) type Sink = Arc<Mutex<dyn FnMut(Option<&[u8]>) + Send>>;

/// A receiver for the body of a successful response.
#[derive(Clone)]
pub(super) enum Outlet {
    Sink(Sink),
    /// A channel for the pieces of one body. It waits until they are taken. No piece is empty.
    Pipe(mpsc::Sender<Bytes>),
}

/// A request.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) method: Method,
    pub(super) url: Url,
    pub(super) accept: Option<&'static str>,
    /// The media type and the content.
    pub(super) body: Option<(String, Payload)>,
    /// The most bytes in the body of a successful response.
    pub(super) limit: u64,
    /// Receives the body of a successful response instead of [`Answer::body`]. Only the time limit of the run
    /// applies, because it may be large.
    pub(super) outlet: Option<Outlet>,
    pub(super) follow: Follow,
    /// Whether the request can be repeated without harm.
    pub(super) retry: bool,
    pub(super) authorization: Authorization,
    /// Whether caches on the way must ask the registry again.
    pub(super) fresh: bool,
    /// Whether the registry named the host of this URL.
    pub(super) named_by_registry: bool,
    /// The part of a blob in this request, if it is a chunk (distribution-spec, "Pushing a blob in chunks").
    pub(super) range: Option<Range<u64>>,
}

impl Call {
    /// A request without a body, for a short response. It follows no redirect. Only GET and HEAD are retried.
    pub(super) fn new(method: Method, url: Url, authorization: Authorization) -> Self {
        Self {
            accept: None,
            body: None,
            limit: MAX_ERROR_BODY,
            outlet: None,
            follow: Follow::Nowhere,
            retry: method == Method::GET || method == Method::HEAD,
            authorization,
            fresh: false,
            named_by_registry: false,
            range: None,
            method,
            url,
        }
    }

    /// The request, as it is shown in errors and logs.
    pub(super) fn asked(&self, host: &Host) -> Asked {
        asked(host, &self.method, &self.url)
    }
}

impl Host {
    /// A request for `/v2/<path>/<rest>`, with the authentication for this access.
    pub(super) fn call(&self, method: Method, path: &str, rest: &str, access: Access) -> Result<Call, Error> {
        // Repositories, tags and digests need no escaping in URLs.
        let url = self
            .api
            .join(&format!("v2/{path}/{rest}"))
            .map_err(|error| Error::Setup(format!("{}/{path}: {error}", self.name)))?;
        Ok(Call::new(method, url, Authorization::Registry { path: path.to_owned(), access }))
    }
}

/// A response with its complete body.
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
    /// Whether the response came from another server than the registry.
    pub(super) foreign: bool,
    /// The URL of the response, after all redirects.
    pub(super) url: Url,
}

impl Answer {
    /// A header as text.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The media type without parameters.
    pub(super) fn content_type(&self) -> Option<String> {
        let value = self.headers.get(CONTENT_TYPE)?.to_str().ok()?;
        let media_type = value.split(';').next().unwrap_or_default().trim();
        Some(media_type.to_ascii_lowercase())
    }

    /// Whether the response reports a rate limit. GitHub's registry uses 403 for its secondary rate limit.
    fn is_rate_limit(&self) -> bool {
        const GITHUB_MESSAGE: &[u8] = b"secondary rate limit";
        let is_message = |words: &[u8]| words.eq_ignore_ascii_case(GITHUB_MESSAGE);
        self.status == StatusCode::TOO_MANY_REQUESTS
            || (self.status == StatusCode::FORBIDDEN
                && self.body.windows(GITHUB_MESSAGE.len()).any(is_message))
    }
}

/// Why an attempt failed.
enum Failure {
    /// A retry does not help.
    Final(Error),
    /// The connection broke.
    Broken { source: reqwest::Error },
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Final(error)
    }
}

impl Registry {
    /// Sends a request, with retries where they are safe and may help.
    ///
    /// Every status is returned, except 408, 5xx and rate limits. 401 is returned if credentials did not help.
    pub(super) async fn send(&self, host: &Host, call: Call) -> Result<Answer, Error> {
        let policy = if call.retry { RetryPolicy::REGISTRY } else { RetryPolicy::ONE_ATTEMPT };
        let attempt = |number| self.attempt(host, &call, number);
        let timeout = || Error::Timeout { asked: call.asked(host), whole_run: true };
        retry::send_with_retries(policy, self.http.deadline(), attempt, timeout).await
    }

    /// Sends a request, and finds out whether a retry may help. `attempts` includes this one.
    async fn attempt(&self, host: &Host, call: &Call, attempts: u32) -> Result<Answer, FailedAttempt<Error>> {
        let outcome = match &call.authorization {
            Authorization::Given(header) => self.once(host, call, header.as_ref()).await,
            // Boxed because it is large, and every caller would reserve space for it.
            Authorization::Registry { path, access } => {
                Box::pin(self.authorized(host, call, path, *access)).await
            }
        };
        let (retry, error) = match outcome {
            Ok(answer) if retry::is_transient(answer.status) || answer.is_rate_limit() => {
                let pause = retry::retry_after(&answer.headers, SystemTime::now());
                let error = transient(call.asked(host), host, &answer, attempts, pause);
                (pause.map_or(Retry::Soon, Retry::After), error)
            }
            Ok(answer) => return Ok(answer),
            Err(Failure::Final(error)) => (Retry::Never, error),
            Err(Failure::Broken { source }) => {
                let retry = if is_permanent(&source) { Retry::Never } else { Retry::Soon };
                let (tls, source) = (tls::find_problem(&source), Box::new(source.without_url()));
                (retry, Error::Unreachable { asked: call.asked(host), attempts, tls, source })
            }
        };
        Err(FailedAttempt { error, retry })
    }

    /// Sends a request with the required credentials. A rejected token is renewed once.
    async fn authorized(
        &self,
        host: &Host,
        call: &Call,
        path: &str,
        access: Access,
    ) -> Result<Answer, Failure> {
        let (mut challenged, mut renewed) = (false, false);
        loop {
            // The first request goes alone, so that many requests at the start cause a single 401.
            let mut first_request = None;
            if host.authentication().is_none() {
                first_request =
                    tokio::time::timeout(MAX_WAIT_FOR_FIRST_REQUEST, host.first_request.lock()).await.ok();
                if host.authentication().is_some() {
                    first_request = None;
                }
            }
            let authorized = self.authorize(host, path, access).await?;
            let answer = self.once(host, call, authorized.header.as_ref()).await?;
            if answer.status == StatusCode::UNAUTHORIZED && !answer.foreign {
                let known = host.remember_challenge(&answer.headers);
                drop(first_request);
                if known && authorized.header.is_none() && !challenged {
                    challenged = true;
                    continue;
                }
                if let Some(token) = authorized.token
                    && !renewed
                {
                    renewed = true;
                    self.forget(host, &token).await;
                    continue;
                }
            } else if host.authentication().is_none() {
                host.set_authentication(super::host::Authentication::NotRequired);
            }
            return Ok(answer);
        }
    }

    /// Sends a request, and follows redirects as far as the call allows.
    async fn once(
        &self,
        host: &Host,
        call: &Call,
        authorization: Option<&HeaderValue>,
    ) -> Result<Answer, Failure> {
        let asked = call.asked(host);
        let mut url = call.url.clone();
        let mut route =
            if call.named_by_registry { self.route_to(host, &url, &asked).await? } else { host.route };
        let mut foreign = false;
        for _ in 0..=MAX_REDIRECTS {
            let header = authorization.filter(|_| !foreign);
            let outcome = self.exchange(&asked, call, &url, route, header).await;
            // A query, and the path at another host, can contain a signature that grants access.
            let path = if foreign { "/…" } else { url.path() };
            let status = outcome.as_ref().map_or("failed", |answer| answer.status.as_str());
            tracing::debug!("{} {}{path} {status}", call.method, origin(&url));
            let mut answer = outcome?;
            answer.foreign = foreign;
            let follows = match answer.status.as_u16() {
                // These two statuses keep the method and body of the request.
                307 | 308 => call.follow != Follow::Nowhere,
                301 | 302 => call.follow != Follow::Nowhere && call.body.is_none(),
                // 303 leads to another resource. Only a digest proves that its content is the requested one.
                303 => call.follow == Follow::Anywhere,
                _ => false,
            };
            if !follows {
                return Ok(answer);
            }
            let location = answer
                .headers
                .get(LOCATION)
                .and_then(|value| value.to_str().ok())
                .and_then(|value| url.join(value).ok())
                .map(|location| restore_https(location, &url))
                .ok_or_else(|| Error::Malformed {
                    asked: asked.clone(),
                    why: "a redirect without a valid Location".to_owned(),
                })?;
            let refuse = |why| Error::Redirect { asked: asked.clone(), to: origin(&location), why };
            if !matches!(location.scheme(), "http" | "https") || !location.has_host() {
                return Err(refuse("it is not a web address").into());
            }
            if url.scheme() == "https" && location.scheme() == "http" {
                return Err(refuse("it leaves https").into());
            }
            if !location.username().is_empty() || location.password().is_some() {
                return Err(refuse("it contains a user or password").into());
            }
            if location.origin() != url.origin() || foreign {
                if call.follow != Follow::Anywhere {
                    return Err(refuse("it leads to another host").into());
                }
                foreign = true;
                route = self.route_to(host, &location, &asked).await?;
            }
            url = location;
        }
        Err(Error::Redirect { asked, to: origin(&url), why: "it is the fourth redirect" }.into())
    }

    /// Checks whether the registry may redirect to this server, and selects the HTTP client for it.
    async fn route_to(&self, host: &Host, target: &Url, asked: &Asked) -> Result<Route, Error> {
        let (api, to) = (host.api.clone(), target.clone());
        let (from, to) = tokio::task::spawn_blocking(move || (Reach::of_host(&api), Reach::of_host(&to)))
            .await
            .unwrap_or((Reach::Global, Reach::Link));
        if !from.may_lead_to(to) {
            return Err(Error::Redirect {
                asked: asked.clone(),
                to: origin(target),
                why: "a registry may not redirect to an internal address",
            });
        }
        Ok(match (from, to) {
            (_, Reach::Loopback) => Route::Loopback,
            // A public registry may only lead to public addresses. This client checks them again when it
            // connects.
            (Reach::Global, _) => Route::NamedByRegistry,
            _ => Route::NamedByUser,
        })
    }

    /// Sends one request within the time and size limits.
    async fn exchange(
        &self,
        asked: &Asked,
        call: &Call,
        url: &Url,
        route: Route,
        authorization: Option<&HeaderValue>,
    ) -> Result<Answer, Failure> {
        let client = self.http.client_for(route, url).await.map_err(Error::from)?;
        let mut request = client.request(call.method.clone(), url.clone());
        if let Some(accept) = call.accept {
            request = request.header(ACCEPT, accept);
        }
        if call.fresh {
            request = request.header(CACHE_CONTROL, "no-cache");
        }
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization.clone());
        }
        if let Some(range) = &call.range {
            request =
                request.header(CONTENT_RANGE, format!("{}-{}", range.start, range.end.saturating_sub(1)));
        }
        if let Some((content_type, body)) = &call.body {
            request = body
                .attach(request.header(CONTENT_TYPE, content_type))
                .map_err(|error| Error::Setup(format!("cannot read the request body: {error}")))?;
        } else if call.method == Method::POST {
            // Some registries require a length for every POST.
            request = request.header(CONTENT_LENGTH, "0");
        }
        let limit = match (&call.outlet, &call.body) {
            (Some(_), _) | (_, Some((_, Payload::File(..) | Payload::Relay(..)))) => self.time_left(),
            _ => self.http.request_timeout(),
        };
        match tokio::time::timeout(limit, self.receive(request, call, asked)).await {
            Ok(result) => result,
            Err(_) => Err(Error::Timeout { asked: asked.clone(), whole_run: false }.into()),
        }
    }

    /// Sends a request and reads the body up to its limit, whatever `Content-Length` is.
    async fn receive(&self, request: RequestBuilder, call: &Call, asked: &Asked) -> Result<Answer, Failure> {
        let broken = |source| Failure::Broken { source };
        let mut response = request.send().await.map_err(broken)?;
        let (status, url) = (response.status(), response.url().clone());
        let headers = response.headers().clone();
        let encoded = headers.get_all(CONTENT_ENCODING).iter().any(|value| value.as_bytes() != b"identity");
        if encoded && status.is_success() {
            return Err(Error::Malformed {
                asked: asked.clone(),
                why: "the body is compressed, but the request did not allow that".to_owned(),
            }
            .into());
        }
        let (limit, cut) = if status.is_success() { (call.limit, false) } else { (MAX_ERROR_BODY, true) };
        let too_large = || Failure::Final(Error::TooLarge { what: asked.to_string(), limit });
        let announced = response.content_length().unwrap_or(0);
        if announced > limit && !cut && &*asked.method != "HEAD" {
            return Err(too_large());
        }
        // Takes the whole share at once. Otherwise two bodies could wait for each other.
        let share = u32::try_from(limit.div_ceil(MIB).clamp(1, MEMORY_MIB as u64)).unwrap_or(1);
        let mut memory = None;
        let mut body = Vec::new();
        let outlet = call.outlet.as_ref().filter(|_| status.is_success());
        let feed = |sink: &Sink, piece: Option<&[u8]>| {
            (sink.lock().unwrap_or_else(PoisonError::into_inner))(piece);
        };
        if let Some(Outlet::Sink(sink)) = outlet {
            feed(sink, None);
        }
        let mut length = 0;
        while let Some(chunk) = response.chunk().await.map_err(broken)? {
            length += chunk.len() as u64;
            traffic::RECEIVED.add(chunk.len());
            if length > limit {
                if cut {
                    break;
                }
                return Err(too_large());
            }
            match outlet {
                Some(Outlet::Sink(sink)) => {
                    feed(sink, Some(&chunk));
                    continue;
                }
                Some(Outlet::Pipe(_)) if chunk.is_empty() => continue,
                // The reader has gone, and reports the reason itself.
                Some(Outlet::Pipe(pipe)) if pipe.send(chunk.clone()).await.is_err() => break,
                Some(Outlet::Pipe(_)) => continue,
                None => {}
            }
            if memory.is_none() && length.max(announced.min(limit)) > SMALL_BODY {
                memory = Some(self.shared.memory.acquire_many(share).await);
                body.reserve(usize::try_from(announced.min(limit)).unwrap_or(0));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(Answer { status, headers, body, foreign: false, url })
    }
}

fn asked(host: &Host, method: &Method, url: &Url) -> Asked {
    Asked {
        method: method.as_str().into(),
        url: format!("{}{}", origin(url), url.path()).into(),
        host: host.name.as_str().into(),
    }
}

/// A registry behind a TLS proxy may return its own URLs with http. This restores https.
pub(super) fn restore_https(mut named: Url, asked: &Url) -> Url {
    let itself = named.host() == asked.host() && [None, asked.port()].contains(&named.port());
    if itself && named.scheme() == "http" && asked.scheme() == "https" {
        // These calls cannot fail for a web address.
        let _ = named.set_scheme("https").and_then(|()| named.set_port(asked.port()));
    }
    named
}

/// Scheme, host and port.
pub(super) fn origin(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    match url.port() {
        Some(port) => format!("{}://{host}:{port}", url.scheme()),
        None => format!("{}://{host}", url.scheme()),
    }
}

/// The error message in a response, prepared for display.
pub(super) fn reply(host: &Host, answer: &Answer) -> Reply {
    #[derive(serde::Deserialize)]
    struct Errors {
        errors: Vec<One>,
    }
    #[derive(serde::Deserialize)]
    struct One {
        #[serde(default)]
        code: String,
        #[serde(default)]
        message: String,
        #[serde(default)]
        detail: Value,
    }
    // `detail` can be a text, an object with a message, or any other JSON.
    let detail = |detail: &Value| match detail.get("message").unwrap_or(detail) {
        Value::String(text) => text.trim().to_owned(),
        Value::Null => String::new(),
        Value::Array(items) if items.is_empty() => String::new(),
        Value::Object(fields) if fields.is_empty() => String::new(),
        other => other.to_string(),
    };
    let text = match serde_json::from_slice::<Errors>(&answer.body) {
        Ok(errors) => errors
            .errors
            .iter()
            .take(3)
            .map(|e| {
                let detail = detail(&e.detail);
                let detail = if e.message.contains(&detail) { "" } else { &detail };
                let said = [e.code.as_str(), &e.message, detail];
                said.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
            })
            .collect::<Vec<_>>()
            .join("; "),
        // An HTML page is not shown.
        Err(_) if answer.body.trim_ascii_start().starts_with(b"<") => String::new(),
        Err(_) => String::from_utf8_lossy(&answer.body).into_owned(),
    };
    Reply { status: answer.status.as_u16(), text: shown(&host.redact(text)) }
}

/// The error for an unexpected status.
pub(super) fn unexpected(asked: Asked, host: &Host, answer: &Answer, lookup: Option<String>) -> Error {
    let reply = reply(host, answer);
    match answer.status.as_u16() {
        401 | 403 => Error::Denied { asked, reply, lookup },
        300..=399 => Error::Redirect {
            to: answer
                .header("location")
                .and_then(|l| Url::parse(l).ok())
                .map_or_else(|| "another path".to_owned(), |l| origin(&l)),
            asked,
            why: "this request follows no redirects",
        },
        429 => Error::Throttled { asked, reply, attempts: 1, retry_after: None },
        408 | 500..=599 => Error::Server { asked, reply, attempts: 1 },
        _ => Error::Refused { asked, reply },
    }
}

fn transient(
    asked: Asked,
    host: &Host,
    answer: &Answer,
    attempts: u32,
    retry_after: Option<Duration>,
) -> Error {
    let reply = reply(host, answer);
    if answer.is_rate_limit() {
        Error::Throttled { asked, reply, attempts, retry_after }
    } else {
        Error::Server { asked, reply, attempts }
    }
}

/// Whether a retry is useless, as after a DNS or certificate error.
fn is_permanent(error: &reqwest::Error) -> bool {
    error.is_builder() || error.is_dns() || tls::find_error(error).is_some()
}

#[cfg(test)]
mod tests {
    use super::restore_https;

    #[test]
    fn https_is_restored_in_urls_of_the_same_registry() {
        let named = |named: &str, asked: &str| {
            restore_https(named.parse().unwrap(), &asked.parse().unwrap()).to_string()
        };
        for (location, asked, expected) in [
            ("http://r.example/a?b=c", "https://r.example/", "https://r.example/a?b=c"),
            ("http://r.example/a", "https://r.example:5000/", "https://r.example:5000/a"),
            ("http://r.example:5000/a", "https://r.example:5000/", "https://r.example:5000/a"),
            // The host differs, or the registry is reached over http.
            ("http://r.example:80/a", "http://r.example/", "http://r.example/a"),
            ("http://r.example:8080/a", "https://r.example/", "http://r.example:8080/a"),
            ("http://other.example/a", "https://r.example/", "http://other.example/a"),
            ("https://other.example/a", "https://r.example/", "https://other.example/a"),
        ] {
            assert_eq!(named(location, asked), expected, "{location} {asked}");
        }
    }
}
