//! A request to a registry, with its limits and its authentication.

use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use quorate_system::sync::lock;
use reqwest::header::HeaderValue;
use reqwest::{Method, StatusCode};
use tokio::sync::mpsc;
use url::Url;

use super::host::{Access, RegistryHost};
use super::payload::RequestPayload;
use crate::registry::error::{RegistryError, RequestLine};

/// The most bytes read from an error response or a token response.
pub(super) const MAX_ERROR_BODY_BYTES: u64 = 64 * 1024;

/// All accepted media types in one header.
///
/// - Some registries only read the first `Accept` header (<https://github.com/mulgadc/spinifex/pull/399>).
/// - Some return 404 for a manifest whose type is not listed (<https://github.com/sergi0g/cup/issues/132>).
pub(in crate::registry) const ACCEPTED_MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// Where redirects may lead. Other hosts never get credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::registry) enum FollowRedirects {
    /// No redirect is followed. The 3xx response is returned.
    Nowhere,
    /// To another path of the same server, or to the same list on another host. Any other page could pass for an empty list.
    SameList,
    /// To any address that the registry may name.
    Anywhere,
}

/// Whether a cache on the way may answer instead of the registry.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::registry) enum HttpCaches {
    Allow,
    Bypass,
}

/// The authentication of a request.
#[derive(Clone)]
pub(in crate::registry) enum RequestAuthorization {
    /// The scheme that the registry requires, for this access to this repository.
    Registry { path: String, access: Access },
    /// This header, or none.
    Header(Option<HeaderValue>),
}

/// Receives the body of a successful response: `None` when it begins, then its pieces.
pub type BodySink = Arc<Mutex<dyn FnMut(Option<&[u8]>) + Send>>;

/// A receiver for the body of a successful response.
#[derive(Clone)]
pub(in crate::registry) enum BodyReceiver {
    Sink(BodySink),
    /// A channel for the pieces of one body. It waits until they are taken. No piece is empty.
    Pipe(mpsc::Sender<Bytes>),
}

/// A request.
#[derive(Clone)]
pub(in crate::registry) struct RegistryRequest {
    pub(in crate::registry) method: Method,
    pub(in crate::registry) url: Url,
    pub(in crate::registry) accept: Option<&'static str>,
    /// The media type and the content.
    pub(in crate::registry) body: Option<(String, RequestPayload)>,
    /// The most bytes in the body of a successful response.
    pub(in crate::registry) max_response_bytes: u64,
    /// Receives the body of a successful response, which then has no `body`. Only the time limit of the run
    /// applies, because it may be large.
    pub(in crate::registry) receiver: Option<BodyReceiver>,
    pub(in crate::registry) redirects: FollowRedirects,
    /// Whether the request can be repeated without harm.
    pub(in crate::registry) may_retry: bool,
    pub(in crate::registry) authorization: RequestAuthorization,
    pub(in crate::registry) caches: HttpCaches,
    /// Whether the registry named the host of this URL.
    pub(in crate::registry) is_named_by_registry: bool,
    /// Whether a registry may lack this endpoint. Its 404 then has no error document.
    pub(in crate::registry) is_optional_api: bool,
    /// The part of a blob in this request, if it is a chunk (distribution-spec, "Pushing a blob in chunks").
    pub(in crate::registry) range: Option<Range<u64>>,
    /// The other server to which the current attempt was redirected. A time limit ends an attempt from outside, so the attempt
    /// cannot return it.
    pub(in crate::registry) redirect_origin: Arc<Mutex<Option<String>>>,
    /// Whether an earlier attempt has had no answer in time.
    pub(in crate::registry) was_unanswered: Arc<AtomicBool>,
}

impl RegistryRequest {
    /// A request without a body, for a short response. It follows no redirect. Only GET and HEAD are retried.
    pub(in crate::registry) fn new(method: Method, url: Url, authorization: RequestAuthorization) -> Self {
        Self {
            accept: None,
            body: None,
            max_response_bytes: MAX_ERROR_BODY_BYTES,
            receiver: None,
            redirects: FollowRedirects::Nowhere,
            may_retry: method == Method::GET || method == Method::HEAD,
            authorization,
            caches: HttpCaches::Allow,
            is_named_by_registry: false,
            is_optional_api: false,
            range: None,
            redirect_origin: Arc::default(),
            was_unanswered: Arc::default(),
            method,
            url,
        }
    }

    /// Whether this is a HEAD request, or the download of a layer. A command may have one for each layer.
    pub(super) fn is_limited_read(&self) -> bool {
        self.method == Method::HEAD || matches!(self.receiver, Some(BodyReceiver::Sink(_)))
    }

    /// Whether the body of the request is still there after it was sent.
    pub(super) fn can_be_sent_twice(&self) -> bool {
        !matches!(self.body, Some((_, RequestPayload::Relay(..))))
    }

    /// Whether `status` is a redirect that this request follows.
    pub(super) fn follows_redirect(&self, status: StatusCode) -> bool {
        match status.as_u16() {
            // These two statuses keep the method and body of the request.
            307 | 308 => self.redirects != FollowRedirects::Nowhere,
            301 | 302 => self.redirects != FollowRedirects::Nowhere && self.body.is_none(),
            // 303 leads to another resource, so it is not the requested list.
            303 => self.redirects == FollowRedirects::Anywhere,
            _ => false,
        }
    }

    /// The request, as it is shown in errors and logs.
    pub(in crate::registry) fn request_line(&self, host: &RegistryHost) -> RequestLine {
        to_request_line(host, &self.method, &self.url).redirected_to(lock(&self.redirect_origin).as_deref())
    }
}

impl RegistryHost {
    /// A request for `/v2/<path>/<rest>`, with the authentication for this access.
    pub(in crate::registry) fn new_request(
        &self,
        method: Method,
        path: &str,
        endpoint: &str,
        access: Access,
    ) -> Result<RegistryRequest, RegistryError> {
        // Repositories, tags and digests need no escaping in URLs.
        let url = self
            .api_url
            .join(&format!("v2/{path}/{endpoint}"))
            .map_err(|error| RegistryError::Setup(format!("{}/{path}: {error}", self.name)))?;

        Ok(RegistryRequest::new(
            method,
            url,
            RequestAuthorization::Registry { path: path.to_owned(), access },
        ))
    }
}

fn to_request_line(host: &RegistryHost, method: &Method, url: &Url) -> RequestLine {
    RequestLine {
        redirect_origin: None,
        method: method.as_str().into(),
        url: format!("{}{}", format_origin(url), url.path()).into(),
        host: host.name.as_str().into(),
    }
}

/// Scheme, host and port.
pub(in crate::registry) fn format_origin(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    match url.port() {
        Some(port) => format!("{}://{host}:{port}", url.scheme()),
        None => format!("{}://{host}", url.scheme()),
    }
}
