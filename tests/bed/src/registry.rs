//! An OCI 1.1 registry, with options for the behaviour of other registries.

mod access;
mod copies;
mod extras;
mod harbor;
mod proxy;
mod quay;
mod quirks;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use access::AccessControl;
pub use access::Auth;
use bytes::Bytes;
use extras::OptionalFeatures;
use ferro_blob_store::InMemoryBlobStore;
use ferro_oci_server::{AppState, InMemoryRegistryMeta, router};
use harbor::Harbor;
pub use harbor::HarborProject;
use http::Response;
use quay::Quay;

use crate::authority::TlsAuthority;
use crate::fault::Fault;
use crate::server::Server;
use crate::traffic::RecordedRequest;

/// A registry in memory.
pub struct Registry {
    server: Server,
    access: Arc<AccessControl>,
    harbor: Arc<Harbor>,
}

/// The server whose responses a [`Registry`] imitates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegistryProduct {
    /// Only the other options change the responses.
    Generic,
    /// Harbor 2.15.2. It has no project before [`Registry::set_harbor_project`].
    Harbor,
    /// Quay 3.18.0. Its cached pages of tags never expire.
    Quay,
}

impl RegistryProduct {
    fn token_path(self) -> &'static str {
        match self {
            Self::Generic => "/token",
            Self::Harbor => "/service/token",
            Self::Quay => "/v2/auth",
        }
    }
}

/// The behaviour of a [`Registry`]. By default, it follows the specification and needs no credentials.
#[derive(Clone, Debug)]
pub struct RegistryOptions {
    /// Whether the registry has the referrers API. Without it, the registry returns a plain-text 404 and no
    /// `OCI-Subject` header, like distribution 2.8.2.
    pub referrers: bool,
    /// The minimum time for each response.
    pub latency: Duration,
    /// The required credentials.
    pub auth: Auth,
    /// Whether `Accept` must have the exact media type of a manifest or index, as in distribution 2.8.2.
    /// Otherwise the response is 404.
    pub strict_accept: bool,
    /// The number of referrers on a page. `None` for all.
    pub referrers_page: Option<usize>,
    /// Whether a blob can be mounted from another repository.
    pub mount: bool,
    /// Whether a push by digest with `?tag=` sets tags, which the response lists in `OCI-Tag`.
    pub tag_parameters: bool,
    /// Whether a tag can be deleted by its name. Otherwise the response is 405.
    pub tag_deletion: bool,
    /// Whether deleting a tag also deletes its manifest and that manifest's referrers.
    pub tag_deletion_removes_manifest: bool,
    /// Whether a manifest is deleted when its last tag moves or is deleted, as in Gitea. A manifest that was
    /// also pushed by digest stays. An index does not keep the manifests that it names.
    pub drops_untagged_manifests: bool,
    /// Whether existing tags cannot be pushed again, not even with the same manifest, as in ECR.
    pub immutable_tags: bool,
    /// The limit for a blob upload in one request, announced as Cloudflare's registry does.
    pub upload_limit: Option<usize>,
    /// The status with which a manifest is refused if a descriptor has `data`.
    pub inline_data_refusal: Option<u16>,
    /// The action that a token needs for a list of tags. Azure's registry can require `metadata_read`.
    pub tag_list_action: &'static str,
    /// The server that is imitated.
    pub product: RegistryProduct,
}

impl Default for RegistryOptions {
    fn default() -> Self {
        RegistryOptions {
            referrers: true,
            latency: Duration::ZERO,
            auth: Auth::None,
            strict_accept: false,
            referrers_page: None,
            mount: true,
            tag_parameters: false,
            tag_deletion: false,
            tag_deletion_removes_manifest: false,
            drops_untagged_manifests: false,
            immutable_tags: false,
            upload_limit: None,
            inline_data_refusal: None,
            tag_list_action: "pull",
            product: RegistryProduct::Generic,
        }
    }
}

impl RegistryOptions {
    /// The behaviour of Gitea 1.25: no referrers API, tags can be deleted, and a manifest goes with its last
    /// tag.
    pub fn gitea() -> Self {
        Self { referrers: false, tag_deletion: true, drops_untagged_manifests: true, ..Self::default() }
    }
}

impl Registry {
    /// Starts an empty registry on a free loopback port.
    pub fn start(options: RegistryOptions) -> Registry {
        let state = AppState::new(Arc::new(InMemoryBlobStore::new()), Arc::new(InMemoryRegistryMeta::new()));
        let router = router(state);
        let latency = options.latency;
        let access = Arc::new(AccessControl::new(&options));
        let harbor = Arc::new(Harbor::default());
        let shared = (access.clone(), harbor.clone());
        let server = Server::start(latency, move |address| {
            let (access, harbor) = shared;
            let backend = Backend {
                router,
                options,
                access,
                extras: OptionalFeatures::default(),
                host: address.to_string(),
            };
            let context = Arc::new((backend, harbor, Quay::default()));
            move |request: http::Request<Bytes>| {
                let context = context.clone();
                async move {
                    let (backend, harbor, quay) = &*context;
                    match backend.options.product {
                        RegistryProduct::Generic => backend.serve(request).await,
                        RegistryProduct::Harbor => harbor.serve(backend, request).await,
                        RegistryProduct::Quay => quay.serve(backend, request).await,
                    }
                }
            }
        });
        Registry { server, access, harbor }
    }

    /// Creates a project of [Harbor](RegistryProduct::Harbor), or changes its settings.
    pub fn set_harbor_project(&self, name: &str, project: HarborProject) {
        self.harbor.set_project(name, project);
    }

    /// Starts a proxy for another registry at `host`, over plain HTTP. It records requests and has faults
    /// like other registries here.
    pub fn proxy_to(host: &str) -> Registry {
        let access = Arc::new(AccessControl::new(&RegistryOptions::default()));
        let upstream = Arc::new(host.to_owned());
        let server = Server::start(Duration::ZERO, move |address| {
            let own_host = Arc::new(address.to_string());
            move |request: http::Request<Bytes>| proxy::forward(upstream.clone(), own_host.clone(), request)
        });
        Registry { server, access, harbor: Arc::default() }
    }

    /// Sets the minimum time for each response.
    pub fn set_latency(&self, latency: Duration) {
        self.server.set_latency(latency);
    }

    /// The registry's address: `127.0.0.1:PORT`.
    pub fn host(&self) -> String {
        self.server.address().to_string()
    }

    /// Also listens on a new port with TLS, with a certificate for `name`. Returns the address, and the root
    /// certificate in PEM. Without `http2`, only HTTP/1.1 is offered.
    pub fn listen_tls(&self, name: &str, http2: bool) -> (SocketAddr, String) {
        self.server.listen_tls(name, http2)
    }

    /// Also listens on a new port with TLS and the given certificate.
    pub fn listen_tls_with(&self, authority: &TlsAuthority, http2: bool) -> SocketAddr {
        self.server.listen_tls_with(authority, http2, None)
    }

    /// Also listens on a new port with TLS, and requires client certificates of the authority `clients`.
    pub fn listen_with_client_auth(&self, clients: &TlsAuthority, authority: &TlsAuthority) -> SocketAddr {
        self.server.listen_tls_with(authority, true, Some(clients))
    }

    /// All recorded requests, in order of arrival.
    pub fn requests(&self) -> Vec<RecordedRequest> {
        self.server.requests()
    }

    /// Deletes the recorded requests.
    pub fn clear_requests(&self) {
        self.server.clear_requests();
    }

    /// The recorded requests that could change data, including failed ones.
    pub fn writes(&self) -> Vec<RecordedRequest> {
        self.requests().into_iter().filter(RecordedRequest::is_write).collect()
    }

    /// The length of the longest chain of requests that did not overlap: the number of round trips for which
    /// a user has to wait.
    pub fn depth(&self) -> usize {
        self.server.depth()
    }

    /// The number of accepted connections.
    pub fn connections(&self) -> usize {
        self.server.connections()
    }

    /// Makes matching requests fail.
    pub fn add_fault(&self, fault: Fault) {
        self.server.add_fault(fault);
    }

    /// Removes all faults.
    pub fn clear_faults(&self) {
        self.server.clear_faults();
    }

    /// An `Authorization` header with full access, for the setup of tests. `None` if the registry needs no
    /// credentials.
    pub fn authorization(&self) -> Option<String> {
        self.access.full_authorization()
    }

    /// The identity (refresh) token, which `/token` accepts by POST instead of the user's password.
    pub fn identity_token(&self) -> &str {
        self.access.identity_token()
    }

    /// Revokes all bearer tokens.
    pub fn expire_tokens(&self) {
        self.access.expire_tokens();
    }
}

/// The generic registry, on which the imitations of products build.
struct Backend {
    router: axum::Router,
    options: RegistryOptions,
    access: Arc<AccessControl>,
    extras: OptionalFeatures,
    host: String,
}

impl Backend {
    async fn serve(&self, request: http::Request<Bytes>) -> Response<Bytes> {
        if self.is_token_request(&request) {
            return self.access.serve_token(&request);
        }
        match self.access.challenge_if_needed(&request, &self.host) {
            Some(refusal) => refusal,
            None => self.serve_authorized(request).await,
        }
    }

    fn is_token_request(&self, request: &http::Request<Bytes>) -> bool {
        request.uri().path() == self.options.product.token_path()
    }

    async fn serve_authorized(&self, request: http::Request<Bytes>) -> Response<Bytes> {
        let Self { router, options, extras, .. } = self;
        if let Some(response) = quirks::intercept_request(&request, options) {
            return response;
        }
        let head = request.clone().map(|_| ());
        let response = extras.serve(router, options, request).await;
        if options.drops_untagged_manifests {
            extras.copies.update(router, &head, &response).await;
        }
        quirks::adjust_response(&head, response, options)
    }

    /// The digest of a stored manifest.
    async fn resolve(&self, repository: &str, reference: &str) -> Option<String> {
        let request =
            extras::without_body(http::Method::GET, &format!("/v2/{repository}/manifests/{reference}"));
        let response = self.extras.serve(&self.router, &self.options, request).await;
        response.status().is_success().then(|| crate::image::digest(response.body()))
    }

    /// Whether a reference is an existing tag that cannot change.
    async fn is_immutable(&self, repository: &str, reference: &str) -> bool {
        self.options.immutable_tags
            && is_tag(reference)
            && self.resolve(repository, reference).await.is_some()
    }
}

fn is_tag(reference: &str) -> bool {
    !reference.starts_with("sha256:")
}

/// The values of a parameter in the query.
fn query_values(request: &http::Request<Bytes>, wanted: &str) -> Vec<String> {
    let parameters = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    parameters.filter(|(name, _)| name == wanted).map(|(_, value)| value.into_owned()).collect()
}
