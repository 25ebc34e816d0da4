//! Sends a request, and reads its response: limits, redirects, retries.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_system::sync::lock;
use quorate_system::{clock, progress};
use reqwest::header::{
    ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE,
    HeaderValue, LOCATION,
};
use reqwest::{Method, RequestBuilder, StatusCode, Version};
use url::Url;

use super::absence::{judge_presence, needs_confirmation};
use super::error_document::{describe_error_document, find_error_codes};
use super::host::{Access, RegistryHost};
use super::payload::RequestPayload;
use super::request::{
    BodyReceiver, BodySink, FollowRedirects, HttpCaches, MAX_ERROR_BODY_BYTES, RegistryRequest,
    RequestAuthorization, format_origin,
};
use super::response::{AttemptError, Presence, RegistryResponse};
use crate::http::address::NetworkScope;
use crate::http::proxy::{UsedProxy, to_connection_cause};
use crate::http::retry::{self, FailedAttempt, RetryAdvice, RetryPolicy};
use crate::http::{ConnectionRoute, tls};
use crate::registry::Registry;
use crate::registry::error::{
    ErrorResponse, LoginUse, RedirectProblem, RegistryError, RequestLine, sanitize_server_text,
};

/// The most redirects that are followed for one request.
const MAX_REDIRECTS: usize = 3;
/// How long other requests wait for the first request to a registry.
const MAX_WAIT_FOR_FIRST_REQUEST: Duration = Duration::from_secs(3);
/// Smaller bodies are read without waiting for memory.
const SMALL_BODY_BYTES: u64 = 64 * 1024;

impl Registry {
    /// Sends a request, with retries where they are safe and may help.
    ///
    /// Every status is returned, except 408, 5xx, rate limits, and a 404 while no registry answers. 401 is returned if
    /// credentials did not help.
    pub(in crate::registry) async fn send(
        &self,
        host: &RegistryHost,
        mut request: RegistryRequest,
    ) -> Result<RegistryResponse, RegistryError> {
        // A copy of a request has its own redirects and attempts.
        request.redirect_origin = Arc::default();
        request.was_unanswered = Arc::default();

        let policy = if request.may_retry { self.retry_policy() } else { RetryPolicy::ONE_ATTEMPT };
        let start = Instant::now();
        let timeout = || RegistryError::Timeout { request_line: request.request_line(host), whole_run: true };
        let attempt = |number| {
            Box::pin(self.limit_attempt(host, start, self.start_attempt(host, &request, number), timeout))
        };

        let mut delays = retry::polling_delays();
        loop {
            let response = retry::send_with_retries(policy, self.http.deadline(), attempt, timeout).await?;
            if !self.wait_for_late_content(host, &request, &response, delays.next().unwrap_or_default()).await
            {
                self.record_confirmation(host, &request, &response);
                return Ok(response);
            }
        }
    }

    /// Boxes an attempt because it is large, and every caller would reserve space for it.
    fn start_attempt<'a>(
        &'a self,
        host: &'a RegistryHost,
        request: &'a RegistryRequest,
        number: u32,
    ) -> BoxFuture<'a, Result<RegistryResponse, FailedAttempt<RegistryError>>> {
        self.send_attempt(host, request, number).boxed()
    }

    /// Sends a request, and finds out whether a retry may help. `attempts` includes this one.
    async fn send_attempt(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        attempts: u32,
    ) -> Result<RegistryResponse, FailedAttempt<RegistryError>> {
        if attempts > 1 {
            host.record_pause();
        }

        let outcome = match self.send_once(host, request).await {
            Ok(response) if needs_confirmation(request, &response) => {
                let confirmed = Box::pin(self.confirm_absence(host, request, &response)).await;
                confirmed.and_then(|confirmed| confirmed.ok_or(AttemptError::NoRegistry(response.into())))
            }
            outcome => outcome,
        };

        let (retry, error) = match outcome {
            Ok(response) if needs_retry(&response) => {
                if response.is_rate_limit() {
                    self.queues_for(host).reads.throttle();
                    self.shared.transfers.throttle();
                }

                let pause = retry::parse_retry_after(&response.headers, SystemTime::now());
                let error =
                    transient_status_error(request.request_line(host), host, &response, attempts, pause);

                // A rate limit without `Retry-After` also counts as a busy server, with no minimum pause.
                let pause = pause.or(response.is_rate_limit().then_some(Duration::ZERO));
                if let Some(pause) = pause {
                    self.announce_busy_registry(host, &error, pause);
                }
                (pause.map_or(RetryAdvice::Soon, RetryAdvice::After), error)
            }
            Ok(response) => return Ok(response),
            Err(AttemptError::Final(error)) => (RetryAdvice::Never, error),
            Err(AttemptError::NoAnswer(request_line)) => {
                request.was_unanswered.store(true, Ordering::Relaxed);
                (self.advise_on_missing_answer(), RegistryError::Timeout { request_line, whole_run: false })
            }
            Err(AttemptError::NoRegistry(response)) => {
                let server = format_origin(&response.url);
                let reply = parse_error_response(host, &response);
                let request_line = request.request_line(host);
                (RetryAdvice::Soon, RegistryError::NoRegistry { request_line, server, reply })
            }
            Err(AttemptError::ConnectionBroken { source, proxy }) => {
                let retry = if is_permanent_error(&source) { RetryAdvice::Never } else { RetryAdvice::Soon };
                let tls = tls::find_tls_problem(&source);
                let source = to_connection_cause(source, proxy).into();
                (
                    retry,
                    RegistryError::Unreachable {
                        request_line: request.request_line(host),
                        attempts,
                        tls,
                        source,
                    },
                )
            }
        };
        host.record_pause();
        Err(FailedAttempt { error, retry })
    }

    /// Sends a request without retries, and returns any response.
    pub(super) async fn send_once(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
    ) -> Result<RegistryResponse, AttemptError> {
        match &request.authorization {
            RequestAuthorization::Header(header) => {
                self.send_following_redirects(host, request, header.as_ref()).await
            }
            RequestAuthorization::Registry { path, access } => {
                self.send_authorized(host, request, path, *access).await
            }
        }
    }

    /// Sends a request with the required credentials. A rejected login that is older than the request is renewed once.
    async fn send_authorized(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        path: &str,
        access: Access,
    ) -> Result<RegistryResponse, AttemptError> {
        let mut earlier_logins = host.run.logins.lock().await.generation();
        loop {
            let result = self.send_with_login(host, request, path, access).await;

            // Amazon ECR returns 403 for an expired login.
            let is_rejected = match &result {
                Ok(response) => {
                    matches!(response.status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
                        && !response.is_from_other_host
                }
                Err(error) => matches!(error, AttemptError::Final(RegistryError::Denied { .. })),
            };
            match earlier_logins.take() {
                Some(generation)
                    if is_rejected && Box::pin(self.renew_login(host, path, generation)).await => {}
                _ => return result,
            }
        }
    }

    /// Sends a request with the current login. A rejected token is renewed once.
    async fn send_with_login(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        path: &str,
        access: Access,
    ) -> Result<RegistryResponse, AttemptError> {
        let queues = self.queues_for(host);
        let mut was_challenged = false;
        let mut has_renewed_token = false;
        loop {
            // The first request goes alone, so that many requests at the start cause a single 401.
            let mut first_request_guard = None;
            if host.authentication().is_none() {
                first_request_guard =
                    tokio::time::timeout(MAX_WAIT_FOR_FIRST_REQUEST, queues.first_request.lock()).await.ok();
                if host.authentication().is_some() {
                    first_request_guard = None;
                }
            }

            // The token comes after the turn, because it may expire during the wait.
            let _turn = if request.is_limited_read() {
                Some(queues.reads.wait_for_read_turn(host.run.uses_http2.load(Ordering::Relaxed)).await)
            } else {
                None
            };
            let authorization = self.authorization_header(host, path, access).await?;
            let response =
                self.send_following_redirects(host, request, authorization.header.as_ref()).await?;
            *lock(&host.lasting.last_answer) = Some(clock::monotonic_now());

            if response.status == StatusCode::UNAUTHORIZED && !response.is_from_other_host {
                let has_challenge = host.remember_challenge(&response.headers, path);
                drop(first_request_guard);
                if has_challenge && authorization.header.is_none() && !was_challenged {
                    was_challenged = true;
                    continue;
                }
                if let Some(token) = authorization.token
                    && !has_renewed_token
                {
                    has_renewed_token = true;
                    Self::forget_token(host, &token);
                    continue;
                }
            } else if host.authentication().is_none() {
                host.set_authentication(super::host::Authentication::NotRequired);
            }
            return Ok(response);
        }
    }

    /// Sends a request, and follows redirects as far as the call allows.
    async fn send_following_redirects(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        authorization: Option<&HeaderValue>,
    ) -> Result<RegistryResponse, AttemptError> {
        *lock(&request.redirect_origin) = None;
        let request_line = request.request_line(host);
        let mut url = request.url.clone();
        let mut route = if request.is_named_by_registry {
            self.route_for_redirect(host, &url, &request_line).await?
        } else {
            host.route
        };
        let mut is_on_other_host = false;

        for _ in 0..=MAX_REDIRECTS {
            let header = if is_on_other_host { None } else { authorization };
            // Callers of the library prove that their futures are `Send`. With the full type of this future, that proof
            // would exceed the default recursion limit of the compiler.
            let outcome = self.send_single_request(host, request, &url, route, header).boxed().await;

            // A query, and the path at another host, can contain a signature that grants access.
            let path = if is_on_other_host { "/…" } else { url.path() };
            let status = outcome.as_ref().map_or("failed", |response| response.status.as_str());
            tracing::debug!("{} {}{path} {status}", request.method, format_origin(&url));

            let mut response = outcome?;
            response.is_from_other_host = is_on_other_host;
            response.is_for_other_resource = !is_same_resource(&request.url, &url);
            if url.origin() == host.api_url.origin() {
                host.run.uses_http2.store(response.version == Version::HTTP_2, Ordering::Relaxed);
            }

            if !needs_retry(&response) {
                host.record_progress();
            }

            if !request.follows_redirect(response.status) {
                response.presence = judge_presence(request, &response);
                return Ok(response);
            }

            let location = parse_redirect_location(&response, &url, &request_line)?;
            if location.origin() != url.origin() || is_on_other_host {
                if request.redirects != FollowRedirects::Anywhere
                    && !is_same_resource(&request.url, &location)
                {
                    return Err(redirect_error(&request_line, &location, RedirectProblem::OtherHost).into());
                }
                is_on_other_host = true;
                route = self.route_for_redirect(host, &location, &request_line).await?;
                *lock(&request.redirect_origin) = Some(format_origin(&location));
            }
            url = location;
        }

        Err(redirect_error(&request_line, &url, RedirectProblem::TooManyRedirects).into())
    }

    /// Checks whether the registry may redirect to this server, and selects the HTTP client for it.
    async fn route_for_redirect(
        &self,
        host: &RegistryHost,
        target: &Url,
        request_line: &RequestLine,
    ) -> Result<ConnectionRoute, RegistryError> {
        let api = host.api_url.clone();
        let to = target.clone();
        let (from, to) = tokio::task::spawn_blocking(move || {
            (NetworkScope::resolve_host(&api), NetworkScope::resolve_host(&to))
        })
        .await
        .unwrap_or((NetworkScope::Global, NetworkScope::LinkLocalOrReserved));

        if !from.can_redirect_to(to) {
            return Err(redirect_error(request_line, target, RedirectProblem::InternalAddress));
        }

        Ok(match (from, to) {
            (_, NetworkScope::Loopback) => ConnectionRoute::Loopback,
            // A public registry may only lead to public addresses. This client checks them again when it
            // connects.
            (NetworkScope::Global, _) => ConnectionRoute::NamedByRegistry,
            _ => ConnectionRoute::NamedByUser,
        })
    }

    /// Sends one request within the time and size limits.
    async fn send_single_request(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        url: &Url,
        route: ConnectionRoute,
        authorization: Option<&HeaderValue>,
    ) -> Result<RegistryResponse, AttemptError> {
        let request_line = &request.request_line(host);
        let client = self.http.client_for(route, url).await.map_err(RegistryError::from)?;

        let mut builder = client.request(request.method.clone(), url.clone());
        if let Some(accept) = request.accept {
            builder = builder.header(ACCEPT, accept);
        }
        if request.caches == HttpCaches::Bypass {
            builder = builder.header(CACHE_CONTROL, "no-cache");
        }
        if let Some(authorization) = authorization {
            builder = builder.header(AUTHORIZATION, authorization.clone());
        }
        if let Some(range) = &request.range {
            builder =
                builder.header(CONTENT_RANGE, format!("{}-{}", range.start, range.end.saturating_sub(1)));
        }

        if let Some((content_type, body)) = &request.body {
            builder = body
                .attach_to(builder.header(CONTENT_TYPE, content_type))
                .map_err(|error| RegistryError::Setup(format!("cannot read the request body: {error}")))?;
        } else if request.method == Method::POST {
            // Google's Artifact Registry returns 411 for a POST without a length
            // (<https://github.com/oras-project/rust-oci-client/pull/176>).
            builder = builder.header(CONTENT_LENGTH, "0");
        }

        // A layer can be so large that its transfer needs all the time of the run.
        let is_transfer = request.receiver.is_some()
            || matches!(request.body, Some((_, RequestPayload::File(..) | RequestPayload::Relay(..))));
        let (time_limit, whole_run) = match self.request_limit {
            // Like a deadline, this limit is the caller's own. So a snapshot repeats the read for a caller with more time.
            Some(limit) => (limit, true),
            None if is_transfer => (self.time_left(), true),
            None => (self.time_for_attempt(request), false),
        };
        let broken = |source| {
            let proxy = UsedProxy::for_url(url).filter(|_| route != ConnectionRoute::Loopback);
            AttemptError::ConnectionBroken { source, proxy }
        };
        let response = self.receive_response(host, builder, request, request_line, broken);
        match tokio::time::timeout(time_limit, response).await {
            Ok(result) => result,
            Err(_) if whole_run => {
                Err(RegistryError::Timeout { request_line: request_line.clone(), whole_run }.into())
            }
            Err(_) => Err(AttemptError::NoAnswer(request_line.clone())),
        }
    }

    /// Sends a request and reads the body up to its limit, whatever `Content-Length` is.
    async fn receive_response(
        &self,
        host: &RegistryHost,
        builder: RequestBuilder,
        request: &RegistryRequest,
        request_line: &RequestLine,
        broken: impl Fn(reqwest::Error) -> AttemptError + Copy,
    ) -> Result<RegistryResponse, AttemptError> {
        let mut incoming = builder.send().await.map_err(broken)?;
        let status = incoming.status();
        let url = incoming.url().clone();
        let version = incoming.version();
        let headers = incoming.headers().clone();

        let encoding = headers.get_all(CONTENT_ENCODING).iter().find(|value| value.as_bytes() != b"identity");
        if let Some(encoding) = encoding.filter(|_| status.is_success()) {
            let encoding = String::from_utf8_lossy(encoding.as_bytes()).into_owned();
            let encoding = sanitize_server_text(&host.redact_secrets(encoding));
            return Err(RegistryError::Malformed {
                request_line: request_line.clone(),
                problem: format!("it has the Content-Encoding `{encoding}`, which the request did not allow"),
            }
            .into());
        }

        let (limit, may_truncate) = if status.is_success() {
            (request.max_response_bytes, false)
        } else {
            (MAX_ERROR_BODY_BYTES, true)
        };
        let too_large =
            || AttemptError::Final(RegistryError::TooLarge { what: request_line.to_string(), limit });
        let content_length = incoming.content_length().unwrap_or(0);
        if content_length > limit && !may_truncate && &*request_line.method != "HEAD" {
            return Err(too_large());
        }

        let queues = self.queues_for(host);
        let mut memory_permit = None;
        let mut body = Vec::new();

        let receiver = if status.is_success() { request.receiver.as_ref() } else { None };
        let feed = |sink: &BodySink, piece: Option<&[u8]>| {
            (lock(sink))(piece);
        };
        if let Some(BodyReceiver::Sink(sink)) = receiver {
            feed(sink, None);
        }

        let mut length = 0;
        while let Some(chunk) = incoming.chunk().await.map_err(broken)? {
            length += chunk.len() as u64;
            progress::BYTES_RECEIVED.add(chunk.len());
            if length > limit {
                if may_truncate {
                    break;
                }
                return Err(too_large());
            }

            match receiver {
                Some(BodyReceiver::Sink(sink)) => {
                    feed(sink, Some(&chunk));
                    continue;
                }
                Some(BodyReceiver::Pipe(_)) if chunk.is_empty() => continue,
                // The reader has gone, and reports the reason itself.
                Some(BodyReceiver::Pipe(pipe)) if pipe.send(chunk.clone()).await.is_err() => break,
                Some(BodyReceiver::Pipe(_)) => continue,
                None => {}
            }

            let known_length = length.max(content_length.min(limit));
            self.check_body_fits(known_length)?;
            if memory_permit.is_none() && known_length > SMALL_BODY_BYTES {
                memory_permit = queues.wait_for_body_memory(limit).await;
                body.reserve(usize::try_from(content_length.min(limit)).unwrap_or(0));
            }
            body.extend_from_slice(&chunk);
        }

        Ok(RegistryResponse {
            status,
            presence: Presence::Unknown,
            headers,
            body,
            is_from_other_host: false,
            is_for_other_resource: false,
            url,
            version,
        })
    }
}

/// The target of a redirect from `url`. It must be a web address without credentials, and must not leave https.
fn parse_redirect_location(
    response: &RegistryResponse,
    url: &Url,
    request_line: &RequestLine,
) -> Result<Url, RegistryError> {
    let location = response
        .headers
        .get(LOCATION)
        .and_then(|value| value.to_str().ok())
        .and_then(|value| url.join(value).ok())
        .map(|location| restore_https(location, url))
        .ok_or_else(|| RegistryError::Malformed {
            request_line: request_line.clone(),
            problem: "a redirect without a valid Location".to_owned(),
        })?;

    if !matches!(location.scheme(), "http" | "https") || !location.has_host() {
        return Err(redirect_error(request_line, &location, RedirectProblem::NotWebAddress));
    }
    if url.scheme() == "https" && location.scheme() == "http" {
        return Err(redirect_error(request_line, &location, RedirectProblem::LeavesHttps));
    }
    if !location.username().is_empty() || location.password().is_some() {
        return Err(redirect_error(request_line, &location, RedirectProblem::ContainsLogin));
    }
    Ok(location)
}

fn redirect_error(request_line: &RequestLine, target: &Url, problem: RedirectProblem) -> RegistryError {
    RegistryError::Redirect { request_line: request_line.clone(), to: format_origin(target), problem }
}

/// Whether two URLs end alike, as in `manifests/1.0` or `tags/list`. The name of the repository may differ.
fn is_same_resource(one: &Url, other: &Url) -> bool {
    one.path().rsplit('/').take(2).eq(other.path().rsplit('/').take(2))
}

/// A registry behind a TLS proxy may return its own URLs with http
/// (<https://github.com/distribution/distribution/issues/996>). This restores https.
pub(in crate::registry) fn restore_https(mut location: Url, request_url: &Url) -> Url {
    let is_same_server =
        location.host() == request_url.host() && [None, request_url.port()].contains(&location.port());
    if is_same_server && location.scheme() == "http" && request_url.scheme() == "https" {
        // These calls cannot fail for a web address.
        let _ = location.set_scheme("https").and_then(|()| location.set_port(request_url.port()));
    }
    location
}

/// The error message in a response, prepared for display.
pub(super) fn parse_error_response(host: &RegistryHost, response: &RegistryResponse) -> ErrorResponse {
    let text = match describe_error_document(&response.body) {
        Some(description) => description,
        // An HTML page is not shown.
        None if response.is_html() => String::new(),
        None => String::from_utf8_lossy(&response.body).into_owned(),
    };
    let text = host.redact_secrets(text);
    let codes = Arc::new(find_error_codes(&text).collect());
    ErrorResponse { status: response.status.as_u16(), text: sanitize_server_text(&text).into(), codes }
}

/// The error for an unexpected status.
pub(in crate::registry) fn unexpected_status_error(
    request_line: RequestLine,
    host: &RegistryHost,
    response: &RegistryResponse,
    login: Option<LoginUse>,
) -> RegistryError {
    let reply = parse_error_response(host, response);
    match response.status.as_u16() {
        401 | 403 => RegistryError::Denied { request_line, reply, login },
        300..=399 => RegistryError::Redirect {
            to: response
                .header("location")
                .and_then(|l| Url::parse(l).ok())
                .map_or_else(|| "another path".to_owned(), |l| format_origin(&l)),
            request_line,
            problem: RedirectProblem::Unexpected,
        },
        429 => RegistryError::Throttled { request_line, reply, attempts: 1, retry_after: None },
        408 | 500..=599 => RegistryError::Server { request_line, reply, attempts: 1 },
        _ => RegistryError::Refused { request_line, reply },
    }
}

fn transient_status_error(
    request_line: RequestLine,
    host: &RegistryHost,
    response: &RegistryResponse,
    attempts: u32,
    retry_after: Option<Duration>,
) -> RegistryError {
    let reply = parse_error_response(host, response);
    if response.is_rate_limit() {
        RegistryError::Throttled { request_line, reply, attempts, retry_after }
    } else {
        RegistryError::Server { request_line, reply, attempts }
    }
}

fn needs_retry(response: &RegistryResponse) -> bool {
    retry::is_transient_status(response.status) || response.is_rate_limit()
}

/// Whether a retry is useless, as after a DNS or certificate error.
fn is_permanent_error(error: &reqwest::Error) -> bool {
    error.is_builder() || error.is_dns() || tls::find_tls_error(error).is_some()
}

#[cfg(test)]
mod tests {
    use super::restore_https;

    #[test]
    fn https_is_restored_in_urls_of_the_same_registry() {
        let restore = |restore: &str, requested: &str| {
            restore_https(restore.parse().unwrap(), &requested.parse().unwrap()).to_string()
        };
        for (location, requested, expected) in [
            ("http://r.example/a?b=c", "https://r.example/", "https://r.example/a?b=c"),
            ("http://r.example/a", "https://r.example:5000/", "https://r.example:5000/a"),
            ("http://r.example:5000/a", "https://r.example:5000/", "https://r.example:5000/a"),
            // The host differs, or the registry is reached over http.
            ("http://r.example:80/a", "http://r.example/", "http://r.example/a"),
            ("http://r.example:8080/a", "https://r.example/", "http://r.example:8080/a"),
            ("http://other.example/a", "https://r.example/", "http://other.example/a"),
            ("https://other.example/a", "https://r.example/", "https://other.example/a"),
        ] {
            assert_eq!(restore(location, requested), expected, "{location} {requested}");
        }
    }
}
