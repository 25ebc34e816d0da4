//! Errors of the registry client.

use std::error::Error as StdError;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use oci_client::errors::OciErrorCode;
use quorate_types::oci::Digest;
use quorate_types::oci::reference::is_loopback_host;
use quorate_types::reason::RegistryCode;
use quorate_types::text::is_hidden_char;
use reqwest::StatusCode;

use crate::http::proxy::UsedProxy;
use crate::http::retry::{self, RetryAdvice};
use crate::http::tls::{
    PRIVATE_CA_HINT, REFUSED_CERTIFICATE_HINT, TlsProblem, find_tls_error, is_refused_certificate,
};
use crate::http::{ClientSetupError, TLS_SETUP_HINT};

/// Traefik ends a request after 60 seconds by default. It then closes the connection, or returns 499 or 504
/// (<https://github.com/traefik/traefik/issues/11377>).
const SLOW_UPLOAD_HINT: &str = "if only large layers fail, raise the time limit of the proxy in front of the registry \
    (Traefik: `respondingTimeouts.readTimeout`); otherwise try again later";
/// Harbor has one status for three rules.
const BLOCKED_IMAGE_HINT: &str = "the registry blocks this image. Keep candidates in a project that blocks no images, and \
    copy releases from there. For a release:\n\
    - if a scan is running, wait for its end; `promote --wait` does that\n\
    - if a signature is missing, run `promote --record` in the project of the candidates, and copy the release again\n\
    - if it has a vulnerability, allow that in the registry, or withdraw the release by its address in the build \
    repository, and delete the blocked image";
const STATED_CAUSE_HINT: &str =
    "remove the cause that the registry states, or contact the operator of the registry";

/// A long message of a server loses its middle. Its start has the code, and its end often has the cause.
const KEPT_START_CHARS: usize = 300;
const KEPT_END_CHARS: usize = 200;

/// A request as shown in errors and logs. It has no query, which may contain a signature or an upload state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestLine {
    pub method: Box<str>,
    /// The URL without user, password, query and fragment.
    pub url: Box<str>,
    /// The registry's host as it is written in references.
    pub host: Box<str>,
    /// The scheme, host and port of the other server to which the request was redirected.
    pub redirect_origin: Option<Box<str>>,
}

impl RequestLine {
    /// Adds the target of a redirect.
    pub(super) fn redirected_to(self, origin: Option<&str>) -> Self {
        Self { redirect_origin: origin.map(Box::from).or(self.redirect_origin), ..self }
    }

    /// The address of the last server that got the request.
    fn last_url(&self) -> &str {
        self.redirect_origin.as_deref().unwrap_or(&self.url)
    }

    /// The host and port of the last server: the registry, its token service or its storage.
    fn last_host(&self) -> &str {
        self.last_url().split('/').nth(2).unwrap_or(&self.host)
    }

    fn describe_server(&self) -> &'static str {
        if self.redirect_origin.is_some() { "that host" } else { "the registry" }
    }

    /// Whether the request sends the content of a blob.
    fn is_upload(&self) -> bool {
        matches!(&*self.method, "PUT" | "PATCH") && self.url.contains("/blobs/uploads/")
    }
}

impl fmt::Display for RequestLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.url)?;
        self.redirect_origin.iter().try_for_each(|origin| write!(f, ", redirected to {origin}"))
    }
}

/// The status and error message of a response (distribution-spec, "Error Codes"). The message is one
/// short line, without control characters and secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorResponse {
    pub status: u16,
    /// The code and message.
    pub text: Box<str>,
    /// The error codes, also those that a proxy quotes in its own message. A code cannot be cloned.
    pub(super) codes: Arc<Vec<OciErrorCode>>,
}

impl ErrorResponse {
    /// A response that `quorate` describes in its own words.
    pub(super) fn without_codes(status: u16, text: impl Into<Box<str>>) -> Self {
        Self { status, text: text.into(), codes: Arc::default() }
    }

    /// Whether the message means that the tag is immutable. The specification has no code for this case.
    ///
    /// - ECR returns `TAG_INVALID`, even for the same image (<https://github.com/moby/buildkit/issues/3776>).
    /// - Harbor calls the tag immutable (<https://github.com/goharbor/harbor/pull/9427>), and so does Artifact Registry
    ///   (<https://cloud.google.com/artifact-registry/docs/docker/troubleshoot#push>).
    /// - Artifactory names the missing permission to overwrite (<https://jfrog.atlassian.net/browse/RTFACT-26398>).
    /// - Nexus does not allow updating assets (<https://github.com/GoogleContainerTools/jib/issues/3057>).
    pub(super) fn is_immutable_tag(&self) -> bool {
        let text = self.text.to_ascii_lowercase();
        self.codes.contains(&OciErrorCode::TagInvalid)
            || ["immutab", "overwrit", "does not allow updating"].iter().any(|word| text.contains(word))
    }

    /// Whether another login may end this denial. Harbor and Quay also return 403 with the code `DENIED` for a full quota, so
    /// only the message tells.
    fn is_about_login(&self) -> bool {
        const LOGIN_WORDS: [&str; 9] =
            ["access", "auth", "credential", "denied", "forbidden", "login", "permission", "scope", "token"];

        let message = self.text.replace("DENIED", "").to_ascii_lowercase();
        let has_message = message.contains(char::is_alphabetic);
        self.status == 401 || !has_message || LOGIN_WORDS.iter().any(|word| message.contains(word))
    }
}

impl fmt::Display for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.text.is_empty() {
            write!(f, "{}", self.status)
        } else {
            write!(f, "{} ({})", self.status, self.text)
        }
    }
}

/// Which credentials a denied request had, or why it had none. It contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoginUse {
    #[error("sent without credentials, because none are configured")]
    NotConfigured,
    /// The search for a login has failed with this problem.
    #[error("sent without credentials: {0}")]
    Unavailable(Box<str>),
    /// There is a login, but the registry has sent no challenge.
    #[error("sent without credentials, because the registry did not request a login")]
    NotRequested,
    /// The request had the login with this description, and no token service has rejected it.
    #[error("sent with {0}")]
    Sent(Box<str>),
    /// The token service has rejected the login with this description.
    #[error("these credentials were rejected; sent with {0}")]
    Rejected(Box<str>),
}

/// Why a redirect, a link or the address of an upload is not followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RedirectProblem {
    #[error("it leads to another host")]
    OtherHost,
    #[error("it is the fourth redirect")]
    TooManyRedirects,
    #[error("a registry may not redirect to an internal address")]
    InternalAddress,
    #[error("it is not a web address")]
    NotWebAddress,
    #[error("it leaves https")]
    LeavesHttps,
    #[error("it contains a user or password")]
    ContainsLogin,
    #[error("this request follows no redirects")]
    Unexpected,
    #[error("the next page of a list must belong to the same list")]
    OtherList,
    #[error("the registry sends uploads there, and that leaves https")]
    UploadLeavesHttps,
    #[error("the registry sends uploads there, and the server cannot be reached")]
    UnreachableUploadHost,
}

/// Why a request to a registry failed.
///
/// No variant means that something is absent. Functions return `Ok(None)` for that, and only if a registry has
/// answered.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RegistryError {
    /// The client could not be created, because of the CA file or the TLS roots.
    #[error("cannot prepare for TLS: {0}")]
    Setup(String),
    /// There was no connection, or it broke, in every attempt.
    #[error("{request_line}: no answer after {attempts} attempt(s)")]
    Unreachable {
        request_line: RequestLine,
        attempts: u32,
        /// The TLS problem, if it is known.
        tls: Option<TlsProblem>,
        #[source]
        source: Arc<dyn StdError + Send + Sync>,
    },
    /// A server returned 404, and it is not a working registry.
    #[error("{request_line}: no registry answers at {server}: it returns {reply}, and `/v2/` does not work")]
    NoRegistry {
        request_line: RequestLine,
        /// The scheme and host of the server. After a redirect, they differ from the request.
        server: String,
        reply: ErrorResponse,
    },
    /// The registry lists a tag, but returns 404 for it.
    #[error("the registry lists the tag `{tag}`, but does not return it")]
    UnreadableTag {
        /// The tag, with its repository.
        tag: String,
    },
    /// A request, or the whole run, took longer than its limit.
    #[error("{request_line}: {}", if *.whole_run { "no complete answer in time" } else { "no complete answer within the time limit of a request" })]
    Timeout {
        request_line: RequestLine,
        /// Whether the time limit of the whole run was reached.
        whole_run: bool,
    },
    /// The registry returned 401, or a 403 that is not a rate limit.
    #[error("{request_line}: {} denied access: {reply}{}", .request_line.describe_server(), .login.as_ref().map_or_default(|login| format!("; {login}")))]
    Denied {
        request_line: RequestLine,
        reply: ErrorResponse,
        /// `None` if the server is not the registry or its token service, and so gets no login.
        login: Option<LoginUse>,
    },
    /// The registry reported a rate limit, and a longer wait was not possible.
    #[error("{request_line}: too many requests: {reply}, {attempts} attempt(s){}", .retry_after.map_or_default(|d| format!(", retry after {} s", d.as_secs())))]
    Throttled {
        request_line: RequestLine,
        reply: ErrorResponse,
        attempts: u32,
        /// The value of the `Retry-After` header.
        retry_after: Option<Duration>,
    },
    /// A command that only reports has left the remaining pulls to the next release.
    #[error("{host} limits pulls, and the remaining pulls are reserved for a release")]
    PullsReserved { host: String },
    /// The registry returned 408 or 5xx in every attempt.
    #[error("{request_line}: {} failed: {reply}, {attempts} attempt(s)", .request_line.describe_server())]
    Server { request_line: RequestLine, reply: ErrorResponse, attempts: u32 },
    /// The registry returned a status that the specification does not allow for this request.
    #[error("{request_line}: {} refused the request: {reply}", .request_line.describe_server())]
    Refused { request_line: RequestLine, reply: ErrorResponse },
    /// The response does not follow the specification.
    #[error("{request_line}: malformed answer: {problem}")]
    Malformed { request_line: RequestLine, problem: String },
    /// The content has another digest.
    #[error("{request_line}: expected {expected}, the answer is {found}")]
    DigestMismatch {
        request_line: RequestLine,
        /// The requested digest, or the digest that the registry returned.
        expected: Digest,
        found: Digest,
    },
    /// The digest is right, but the size differs from the descriptor.
    #[error("{request_line}: expected {expected} bytes, the content has {found}")]
    SizeMismatch {
        request_line: RequestLine,
        /// The descriptor's `size`.
        expected: u64,
        found: u64,
    },
    /// The content is larger than its limit.
    #[error("{what} is larger than the limit of {limit} bytes")]
    TooLarge {
        /// The request or object.
        what: String,
        /// The limit in bytes.
        limit: u64,
    },
    /// There are more items than the limit.
    #[error("{what}: more than the limit of {limit}")]
    TooMany {
        /// The kind of items.
        what: String,
        limit: usize,
    },
    /// A redirect or link was refused.
    #[error("{request_line}: a redirect to {to} is not followed: {problem}")]
    Redirect {
        request_line: RequestLine,
        /// The scheme and host of the target.
        to: String,
        problem: RedirectProblem,
    },
    /// No credentials may be sent to the token service, or they could not be used.
    #[error("credentials for {host}: {problem}")]
    Credentials {
        host: String,
        problem: String,
        /// The host of a token service that was not trusted.
        realm: Option<String>,
    },
}

impl From<ClientSetupError> for RegistryError {
    fn from(error: ClientSetupError) -> Self {
        Self::Setup(error.to_string())
    }
}

impl RegistryError {
    /// The stable reason code.
    pub fn reason(&self) -> &'static str {
        let reason = match self {
            Self::Setup(_) => RegistryCode::Setup,
            Self::Unreachable { .. } | Self::NoRegistry { .. } => RegistryCode::Unreachable,
            Self::Timeout { .. } => RegistryCode::Timeout,
            Self::Denied { .. } => RegistryCode::Denied,
            Self::Throttled { .. } | Self::PullsReserved { .. } => RegistryCode::Throttled,
            Self::Server { .. } | Self::UnreadableTag { .. } => RegistryCode::ServerError,
            Self::Refused { .. } => RegistryCode::Refused,
            Self::Malformed { .. } => RegistryCode::Malformed,
            Self::DigestMismatch { .. } | Self::SizeMismatch { .. } => RegistryCode::DigestMismatch,
            Self::TooLarge { .. } => RegistryCode::TooLarge,
            Self::TooMany { .. } => RegistryCode::TooMany,
            Self::Redirect { .. } => RegistryCode::Redirect,
            Self::Credentials { .. } => RegistryCode::Credentials,
        };
        reason.code()
    }

    /// Whether the registry answered with unusable content: malformed, or beyond a limit.
    pub fn is_bad_content(&self) -> bool {
        matches!(
            self,
            Self::Malformed { .. }
                | Self::DigestMismatch { .. }
                | Self::SizeMismatch { .. }
                | Self::TooLarge { .. }
                | Self::TooMany { .. }
        )
    }

    /// Whether a later attempt may succeed.
    pub fn is_outage(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::NoRegistry { .. }
                | Self::UnreadableTag { .. }
                | Self::Timeout { .. }
                | Self::Throttled { .. }
                | Self::Server { .. }
        )
    }

    /// Whether a write that has failed with this error is worth repeating in this run.
    pub(super) fn is_transient(&self) -> bool {
        self.is_outage() && !matches!(self, Self::Timeout { whole_run: true, .. })
    }

    /// Whether the registry refuses to serve content until it is scanned, signed or allowed.
    ///
    /// That can pass by itself, but it is no outage: anyone with push access can cause it, to hide a dissent.
    pub fn is_blocked_read(&self) -> bool {
        let Self::Refused { request_line, reply } = self else { return false };
        reply.status == 412 && matches!(&*request_line.method, "GET" | "HEAD")
    }

    /// Whether anyone with push access can cause this error, so that stored votes must not replace the read.
    pub fn is_bad_or_blocked_content(&self) -> bool {
        self.is_bad_content() || self.is_blocked_read()
    }

    /// Whether the registry does not implement the request.
    pub fn is_unsupported(&self) -> bool {
        matches!(self, Self::Refused { reply, .. } | Self::Server { reply, .. } if matches!(reply.status, 405 | 501))
    }

    /// Replaces the end of the time limit by the failure that made the command try again.
    pub(super) fn or_earlier_failure(self, earlier: Option<Self>) -> Self {
        match (&self, earlier) {
            (Self::Timeout { .. }, Some(earlier)) => earlier,
            _ => self,
        }
    }

    /// The error of a write that was sent `count` times, each time without retries of its own.
    pub(super) fn after_attempts(mut self, count: u32) -> Self {
        if let Self::Unreachable { attempts, .. }
        | Self::Throttled { attempts, .. }
        | Self::Server { attempts, .. } = &mut self
        {
            *attempts = count.max(*attempts);
        }
        self
    }

    /// When a write may be repeated, if its caller knows that the error allows a retry.
    pub(super) fn retry_advice_for_write(&self) -> RetryAdvice {
        match self {
            Self::Throttled { retry_after, .. } => RetryAdvice::After(retry_after.unwrap_or_default()),
            Self::Server { reply, .. }
                if !StatusCode::from_u16(reply.status).is_ok_and(retry::is_transient_status) =>
            {
                RetryAdvice::Never
            }
            _ => RetryAdvice::Soon,
        }
    }

    /// What to do next.
    pub fn hint(&self) -> String {
        let hint = self.hint_for_connection().unwrap_or_else(|| self.hint_for_registry());
        match (self.find_suspect_proxy(), self) {
            (None, _) => hint,
            // After a TLS error or during an upload, the proxy has reached a server.
            (Some(proxy), Self::Unreachable { request_line, source, .. })
                if find_tls_error(&**source).is_none() && !request_line.is_upload() =>
            {
                proxy.hint()
            }
            (Some(proxy), _) => format!("{hint}\n{}", proxy.hint()),
        }
    }

    /// The proxy of the environment, if it can have caused this error.
    fn find_suspect_proxy(&self) -> Option<UsedProxy> {
        let url: &str = match self {
            Self::Unreachable { source, .. } => return source.downcast_ref().cloned(),
            Self::Timeout { request_line, .. } => request_line.last_url(),
            Self::Redirect { to, problem: RedirectProblem::UnreachableUploadHost, .. } => to,
            // Without TLS, a proxy answers instead of the registry.
            Self::Denied { request_line, reply, .. }
            | Self::Refused { request_line, reply }
            | Self::Server { request_line, reply, .. }
            | Self::NoRegistry { request_line, reply, .. }
                if request_line.last_url().starts_with("http://") && reply.codes.is_empty() =>
            {
                request_line.last_url()
            }
            _ => return None,
        };
        UsedProxy::for_url(&url.parse().ok()?)
    }

    /// The next step, if the cause is a certificate, or the target of a redirect.
    fn hint_for_connection(&self) -> Option<String> {
        let (request_line, last_step) = match self {
            Self::Unreachable { tls: Some(TlsProblem::UnknownIssuer), .. } => {
                return Some(PRIVATE_CA_HINT.to_owned());
            }
            Self::Unreachable { source, .. } if is_refused_certificate(&**source) => {
                return Some(REFUSED_CERTIFICATE_HINT.to_owned());
            }
            Self::Timeout { request_line, whole_run: true } => (request_line, "use a longer `--timeout`"),
            Self::Unreachable { request_line, .. }
            | Self::NoRegistry { request_line, .. }
            | Self::Timeout { request_line, .. }
            | Self::Denied { request_line, .. }
            | Self::Refused { request_line, .. } => (request_line, "contact the operator of the registry"),
            _ => return None,
        };

        request_line.redirect_origin.as_ref()?;
        Some(format!(
            "allow `{}` in your firewall or proxy; if it is allowed, {last_step}",
            request_line.last_host()
        ))
    }

    fn hint_for_registry(&self) -> String {
        match self {
            Self::Unreachable { request_line, tls: None, .. }
            | Self::Refused { request_line, reply: ErrorResponse { status: 499, .. } }
            | Self::Server { request_line, reply: ErrorResponse { status: 408 | 502 | 504, .. }, .. }
                if request_line.is_upload() =>
            {
                SLOW_UPLOAD_HINT.to_owned()
            }
            Self::Denied { reply, .. } | Self::Refused { reply, .. } if reply.is_immutable_tag() => {
                "the registry does not allow tags to be overwritten: use a new tag; for tags that move, such as `latest`, add an exception to the registry's rule".to_owned()
            }
            Self::Refused { reply: ErrorResponse { status: 412, .. }, .. } => BLOCKED_IMAGE_HINT.to_owned(),
            Self::Refused { reply: ErrorResponse { status: 413, .. }, .. } => {
                "the registry, or a proxy in front of it, refuses requests of this size: raise its limit (nginx: `client_max_body_size`)".to_owned()
            }
            Self::Refused { request_line, reply: ErrorResponse { status: 415, .. } } if request_line.url.contains("/manifests/") => {
                "the registry does not accept this type of manifest: use the OCI format, or allow Docker's format there (zot: `docker2s2` in `http.compat`)".to_owned()
            }
            Self::Redirect { request_line, to, .. } if request_line.url.ends_with("/blobs/uploads/") => {
                format!("the registry returns {to} as its address: its proxy must pass on `Host` and `X-Forwarded-Proto`, or its configuration must contain the right address (distribution: `http.host`)")
            }
            // GHCR names the missing permission (<https://github.com/danger/danger-js/issues/1414>).
            Self::Denied { reply, .. } | Self::Refused { reply, .. } if reply.text.contains("write_package") => {
                "the token cannot write this package. Open the settings of the package on GitHub, and give the role Write to the job's repository below \"Manage Actions access\", or to the token's account below \"Manage access\"".to_owned()
            }
            Self::Denied { reply, .. } | Self::Refused { reply, .. } if reply.text.contains("installation not allowed to Write") => {
                "the token of this job cannot write packages: add `packages: write` to the `permissions` of the job".to_owned()
            }
            Self::Denied { reply, .. } if reply.text.contains("not authorized to perform: ecr:") => {
                "allow the action in the message in the IAM policy of this login".to_owned()
            }
            Self::Denied { reply, .. } if !reply.is_about_login() => STATED_CAUSE_HINT.to_owned(),
            Self::Denied { login: Some(LoginUse::NotRequested), .. } => {
                "if this request needs a login, the registry or its proxy must answer it with 401 and `WWW-Authenticate`: contact the operator of the registry".to_owned()
            }
            Self::Denied { request_line, .. } if request_line.host.contains(".dkr.ecr.") => {
                format!("a login of Amazon ECR ends after 12 hours: aws ecr get-login-password | docker login --username AWS --password-stdin {}", request_line.host)
            }
            Self::Denied { request_line, login: Some(LoginUse::Sent(_)), .. } if request_line.url.contains("/referrers/sha256:") => {
                format!("the login must be allowed to list referrers: if it can pull the image, ask the operator of the registry; otherwise: docker login {}", request_line.host)
            }
            // Harbor and Quay also deny access to a repository that does not exist.
            Self::Denied { request_line, login: Some(LoginUse::Sent(_)), .. } => {
                format!("check that the repository exists, and that this login may use it; for another login: docker login {}", request_line.host)
            }
            Self::Denied { request_line, .. } => format!("docker login {}", request_line.host),
            Self::Unreachable { request_line, tls: Some(TlsProblem::NotSupported), .. } if is_loopback_host(&request_line.host) => {
                format!("the server does not support TLS; leave out --tls {0}, or use --plain-http {0}", request_line.host)
            }
            Self::Unreachable { request_line, tls: Some(TlsProblem::NotSupported), .. } => {
                format!("the server does not support TLS; to use plain http: --plain-http {}", request_line.host)
            }
            Self::Unreachable { request_line, .. } => {
                format!("check the name `{}` and the network, then run the same command again", request_line.last_host())
            }
            Self::NoRegistry { request_line, .. } => {
                format!("check the name `{}`; if the registry is stopped behind its proxy, try again later", request_line.host)
            }
            Self::UnreadableTag { .. } => {
                "try again later; if the image of this tag was deleted, delete the tag too".to_owned()
            }
            // The message of servers written in Go for a request over plain http.
            Self::Refused { request_line, reply }
                if request_line.url.starts_with("http://") && reply.text.contains("HTTPS server") =>
            {
                format!("the server requires TLS: --tls {}", request_line.host)
            }
            Self::Credentials { realm: Some(realm), .. } => {
                format!("if {realm} is the registry's token service: --token-realm {realm}")
            }
            Self::Credentials { host, .. } => format!("docker login {host}"),
            Self::Throttled { .. } => "the registry limits the rate of requests: try again later; commands that write wait longer with a higher `--timeout`".to_owned(),
            Self::PullsReserved { host } => format!("try again later, or get a higher limit with `docker login {host}`; downloaded manifests stay in the cache"),
            Self::Server { .. } => "try again later".to_owned(),
            Self::Setup(_) => TLS_SETUP_HINT.to_owned(),
            Self::Timeout { whole_run: true, .. } => "run the same command again, with a longer `--timeout` if necessary".to_owned(),
            Self::Timeout { whole_run: false, .. } => "check the network and the registry; then run the same command again".to_owned(),
            Self::Malformed { .. } => "a proxy or a portal may have answered".to_owned(),
            Self::DigestMismatch { .. } | Self::SizeMismatch { .. } => {
                "do not trust this registry or proxy until the cause is known".to_owned()
            }
            Self::TooLarge { .. } => "check the size of the manifest or blob in the registry".to_owned(),
            Self::TooMany { .. } => "a client may be flooding the repository".to_owned(),
            // For example, `lscr.io` is another name for images on ghcr.io.
            Self::Redirect { request_line, to, problem: RedirectProblem::OtherHost } => {
                let there = to.split_once("://").map_or(to.as_str(), |(_, there)| there);
                format!("if the images are there, write `{there}` instead of `{}`", request_line.host)
            }
            Self::Refused { reply, .. } if !reply.text.is_empty() => STATED_CAUSE_HINT.to_owned(),
            Self::Refused { .. } | Self::Redirect { .. } => "contact the operator of the registry".to_owned(),
        }
    }
}

/// Prepares text from a server for display: one short line without control or direction characters.
pub(super) fn sanitize_server_text(text: &str) -> String {
    // Control characters separate words.
    let spaced = text.replace(|c: char| c.is_control(), " ");
    let visible: String = spaced.chars().filter(|c| !is_hidden_char(*c)).collect();
    let clean = visible.split_whitespace().collect::<Vec<_>>().join(" ");

    let length = clean.chars().count();
    if length <= KEPT_START_CHARS + KEPT_END_CHARS {
        return clean;
    }

    let start = clean.chars().take(KEPT_START_CHARS);
    let end = clean.chars().skip(length - KEPT_END_CHARS);
    start.chain(['…']).chain(end).collect()
}

#[cfg(test)]
mod tests {
    use super::sanitize_server_text;

    #[test]
    fn server_text_cannot_control_the_terminal() {
        assert_eq!(sanitize_server_text("a\u{1b}[31mb\r\n\n c\u{202e}d\u{0}"), "a [31mb cd");
    }

    #[test]
    fn a_long_text_keeps_its_start_and_its_end() {
        let shown = sanitize_server_text(&format!("CODE: {}: the cause", "ü".repeat(1000)));
        assert!(shown.starts_with("CODE: ü") && shown.ends_with("ü: the cause"), "{shown}");
        assert_eq!(shown.chars().count(), 501);
        assert_eq!(sanitize_server_text(&"ü".repeat(500)), "ü".repeat(500));
    }
}
