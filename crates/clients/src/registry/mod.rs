//! The registry client. All requests to registries go through this module.
//!
//! ```text
//! tag_writer                             the permissions to write a tag
//! snapshot                               one read that all steps of a command share
//! content_store, manifest_folder         content that is downloaded once
//! stored_content                         when the registry must confirm that content
//! memory_budget                          the bytes that a client may hold
//! error, run_error, notes                what a run is told
//!
//! votes/                                 votes and other attachments
//!   bundles, parsed_votes                  read the bundles of an image
//!   new_bundles                            attach a bundle
//!   vote_tags, referrers_tag               the tags of bundles, for registries without the referrers API
//!   tagged_artifacts                       offline bundles, proofs and release logs
//!   attachments                            the attachments of other tools
//!
//! distribution/                          the requests of the distribution specification
//!   manifest, inline_data                  read and write manifests
//!   blob, upload, relay                    read, upload and copy blobs
//!   presence                               whether a manifest or a blob exists
//!   referrers, tag_list                    lists
//!   pages, tag_page_size                   the pages of a list
//!   tag_requests, late_tags                write a tag, and wait until the registry returns it
//!   tags, untag_probe, deletion            remove a tag or a manifest
//!   retention                              manifests that outlive their tags
//!   push_rights                            what a login may do
//!
//! transport/                             one request, with the client and the retries of `crate::http`
//!   send                                   limits and redirects
//!   request, payload, relayed_blob         a request and its body
//!   response, error_document, absence      whether a response means found, absent or unknown
//!   host, auth, realm, token_scopes        authentication, with logins of `crate::credentials`
//!   patience, late_content, write_record   how long a busy or late registry is waited for
//!   queues, concurrency, pull_limit        how many requests run at a time, and Docker Hub's limit on pulls
//!   own_queues                             a client that waits for no other client
//!   mirrors                                the mirrors of a cluster and their origins
//!   silence, request_limit                 when a registry counts as down
//! ```
//!
//! Each read is found (`Ok(Some)`), absent (`Ok(None)`) or unknown (`Err`). Absence needs proof that a registry has
//! answered.

mod content_store;
mod distribution;
mod error;
mod manifest_folder;
mod memory_budget;
mod notes;
mod run_error;
mod snapshot;
mod stored_content;
pub mod tag_writer;
mod transport;
mod votes;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

pub use content_store::ContentStore;
pub use distribution::inline_data::remove_inline_data;
pub use distribution::manifest::{HeldManifests, RawManifest};
pub(crate) use distribution::presence::ManifestHead;
pub use distribution::referrers::Referrers;
pub use distribution::tag_requests::SeenTag;
pub use distribution::tags::UntagResult;
pub use error::{ErrorResponse, LoginUse, RedirectProblem, RegistryError, RequestLine};
use memory_budget::MemoryBudget;
use quorate_cluster::mirror::RegistryMirrors;
use quorate_system::sync::lock;
use quorate_types::limits::MAX_BYTES_IN_MEMORY;
use quorate_types::oci::Repository;
use quorate_verify::policy::Policy;
use reqwest::Method;
pub use run_error::{
    are_pulls_reserved, find_retry_after, is_denied, is_registry_limit_error, is_unknown_content,
};
pub use transport::concurrency::MAX_BLOBS_IN_PROGRESS;
use transport::concurrency::RequestQueue;
pub use transport::host::Access;
use transport::host::RegistryHost;
pub use transport::request::BodySink;
pub use transport::silence::{SILENT_AFTER, SilentRegistries};
pub use votes::bundles::{CollectedBundles, SkippedManifest, UnlistedVotes, VoteSearch};
pub use votes::new_bundles::{
    BundleAttachment, BundleLocation, UnlistedBundles, annotate_bundle, build_bundle_manifest,
};
pub use votes::referrers_tag::referrers_tag_for;
pub use votes::tagged_artifacts::AttachmentWrite;

use crate::credentials::Credentials;
use crate::http::{HttpClient, HttpOptions, REQUEST_TIMEOUT};
use transport::own_queues::OwnQueues;

/// How a run connects to registries.
#[derive(Debug, Clone)]
pub struct RegistryClientOptions {
    /// Hosts (`host` or `host:port`) that are reached over plain http, as loopback hosts are by default.
    pub plain_http: Vec<String>,
    /// Hosts (`host` or `host:port`) that are reached over TLS, even on loopback.
    pub tls: Vec<String>,
    /// Token services (`host` or `host:port`) that the user trusts, although they belong to another site than
    /// the registry.
    pub token_realms: Vec<String>,
    /// The logins for registries.
    pub credentials: Credentials,
    /// The time limit of the whole run. It begins with [`Registry::new`].
    pub deadline: Duration,
    /// The time limit of one request and its response.
    pub request_timeout: Duration,
    /// A file with certificates (PEM) that are trusted in addition to those of the system.
    pub ca_file: Option<PathBuf>,
}

impl Default for RegistryClientOptions {
    fn default() -> Self {
        Self {
            plain_http: Vec::new(),
            tls: Vec::new(),
            token_realms: Vec::new(),
            credentials: Credentials::none(),
            deadline: Duration::from_secs(60),
            request_timeout: REQUEST_TIMEOUT,
            ca_file: None,
        }
    }
}

/// A client for all registries of a run. It shares connections, tokens and knowledge about hosts. Clones are
/// cheap.
#[derive(Clone)]
pub struct Registry {
    http: HttpClient,
    shared: Arc<SharedRegistryState>,
    memory: Arc<MemoryBudget>,
    own_queues: Option<Arc<OwnQueues>>,
    stored: Option<stored_content::StoredContent>,
    mirrors: Option<Arc<RegistryMirrors>>,
    /// Set if a mirror has one time limit for all reads of this client. It has the start of the first read.
    first_mirror_read: Option<Arc<OnceLock<tokio::time::Instant>>>,
    silent: Option<SilentRegistries>,
    /// Set for the first read of a mirror or its origin, because the other registry is the better second attempt.
    skips_retries: bool,
    gives_up_early: bool,
    /// The time for each request with its retries, if the caller can do without the registry.
    request_limit: Option<Duration>,
    /// Set for commands that write.
    is_patient: bool,
    notes: Option<Arc<notes::NotePrinter>>,
    /// Set if a later step adds new bundles to the referrers tags.
    unlisted_bundles: Option<UnlistedBundles>,
}

struct SharedRegistryState {
    credentials: Credentials,
    token_realms: Vec<String>,
    hosts: Mutex<HashMap<String, Arc<RegistryHost>>>,
    /// The uploads and copies of blobs, to all registries and layouts.
    transfers: RequestQueue,
}

impl Registry {
    /// Prepares a client. It sends no request yet.
    ///
    /// # Errors
    /// [`RegistryError::Setup`] when the CA file cannot be read.
    pub fn new(options: RegistryClientOptions) -> Result<Self, RegistryError> {
        let RegistryClientOptions {
            plain_http,
            tls,
            token_realms,
            credentials,
            deadline,
            request_timeout,
            ca_file,
        } = options;

        let http =
            HttpClient::new(HttpOptions { plain_http, tls, ca_file, time_limit: deadline, request_timeout })?;
        Ok(Self::with_client(http, credentials, token_realms))
    }

    /// A client for registries that uses the connections and the deadline of `http`.
    pub fn with_client(http: HttpClient, credentials: Credentials, token_realms: Vec<String>) -> Self {
        let shared = Arc::new(SharedRegistryState {
            credentials,
            token_realms,
            hosts: Mutex::default(),
            transfers: RequestQueue::for_transfers(),
        });

        Self {
            http,
            shared,
            memory: MemoryBudget::with_limit(MAX_BYTES_IN_MEMORY),
            own_queues: None,
            stored: None,
            mirrors: None,
            first_mirror_read: None,
            silent: None,
            skips_retries: false,
            gives_up_early: false,
            request_limit: None,
            is_patient: false,
            notes: None,
            unlisted_bundles: None,
        }
    }

    /// A client with its own deadline and memory limit. It shares connections and tokens with this client.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self {
            http: self.http.with_time_limit(deadline),
            memory: MemoryBudget::with_limit(MAX_BYTES_IN_MEMORY),
            ..self.clone()
        }
    }

    /// A number that grows whenever a request to any registry fails, and whenever a wait begins or ends.
    pub fn count_pauses(&self) -> u64 {
        lock(&self.shared.hosts).values().map(|host| host.count_pauses()).sum()
    }

    /// A client for another run. It shares the connections, but not tokens, logins and knowledge about
    /// registries.
    #[must_use]
    pub fn for_new_run(&self) -> Self {
        let SharedRegistryState { credentials, token_realms, hosts, .. } = &*self.shared;
        let renewed = Self::with_client(self.http.clone(), credentials.clone(), token_realms.clone());
        let hosts =
            lock(hosts).iter().map(|(name, host)| (name.clone(), Arc::new(host.for_new_run()))).collect();
        *lock(&renewed.shared.hosts) = hosts;
        renewed
    }

    /// A client with one of `parts` equal shares of the memory limit, for work on several images at a time.
    #[must_use]
    pub fn with_memory_share(&self, parts: usize) -> Self {
        Self { memory: MemoryBudget::with_limit(MAX_BYTES_IN_MEMORY / parts.max(1) as u64), ..self.clone() }
    }

    /// A client that uses up the share of `other`, if that has only a share of the memory limit.
    #[must_use]
    pub fn within_memory_share_of(&self, other: &Self) -> Self {
        let owner = if other.has_memory_share() { other } else { self };
        Self { memory: owner.memory.clone(), ..self.clone() }
    }

    /// Whether this client has less than the whole memory limit.
    pub fn has_memory_share(&self) -> bool {
        self.memory.max_bytes() < MAX_BYTES_IN_MEMORY
    }

    /// A client that shares the memory limit, but whose [`Self::read_bytes`] only has its own reads.
    fn with_own_count(&self) -> Self {
        Self { memory: self.memory.with_own_count(), ..self.clone() }
    }

    /// Whether the memory limit was exceeded.
    pub fn is_over_memory_limit(&self) -> bool {
        self.memory.is_exceeded()
    }

    /// The bytes that this client has read, and that count towards its memory limit.
    pub fn read_bytes(&self) -> usize {
        usize::try_from(self.memory.held_bytes()).unwrap_or(usize::MAX)
    }

    /// Counts bytes that the caller may hold.
    fn count_held_bytes(&self, bytes: &[u8]) -> Result<(), RegistryError> {
        self.memory.add(bytes.len() as u64)
    }

    /// Registers the access that this run needs to a repository, so that one token covers several repositories.
    ///
    /// Call this for all repositories before the first request. Credentials without a host are only used if
    /// the run has a single registry.
    ///
    /// # Errors
    /// [`RegistryError::Setup`] when the host is not valid in a URL.
    pub fn announce_access(&self, repository: &Repository, access: Access) -> Result<(), RegistryError> {
        self.host_for(repository)?.announce_access(repository.path(), access);
        Ok(())
    }

    /// Counts the registries of a policy and of further repositories, with their mirrors, for a run that may come to each of
    /// them. Otherwise, a login without a host would go to the first one.
    pub fn announce_registries<'a>(
        &self,
        policy: &Policy,
        further: impl IntoIterator<Item = &'a Repository>,
    ) {
        let rules = policy.image_rules().iter();
        let of_rules =
            rules.filter_map(|rule| rule.repository().trim_end_matches("/*").parse::<Repository>().ok());
        for repository in of_rules.chain(further.into_iter().cloned()) {
            for repository in self.find_mirror(&repository).iter().chain([&repository]) {
                // The first request reports an invalid host.
                let _ = self.host_for(repository);
            }
        }
    }

    /// Whether the user has named a login, but not its registry.
    pub fn has_login_without_host(&self) -> bool {
        self.shared.credentials.has_source_without_host()
    }

    /// Whether such a login goes to no registry, because this run has several.
    pub fn withholds_login_without_host(&self) -> bool {
        self.has_login_without_host() && lock(&self.shared.hosts).len() > 1
    }

    /// Begins the login to a registry in the background, so that a later request need not wait for it. That request also
    /// reports a failure.
    pub fn start_login(&self, repository: &Repository) {
        let registry = self.clone();
        let repository = repository.clone();
        tokio::spawn(async move {
            let host = registry.host_for(&repository)?;
            let mut request = host.new_request(Method::GET, repository.path(), "", Access::Pull)?;
            request.url.set_path("/v2/");
            request.may_retry = false;
            registry.send(&host, request).await.map(drop)
        });
    }

    /// The connections and the deadline of this run, for requests to other servers.
    pub fn http(&self) -> &HttpClient {
        &self.http
    }

    /// The time until the deadline of this run.
    pub fn time_left(&self) -> Duration {
        self.http.deadline().time_left()
    }

    fn host_for(&self, repository: &Repository) -> Result<Arc<RegistryHost>, RegistryError> {
        let name = repository.host();
        let mut hosts = lock(&self.shared.hosts);
        if let Some(host) = hosts.get(name) {
            return Ok(host.clone());
        }

        let host = Arc::new(RegistryHost::new(name, &self.http)?);
        hosts.insert(name.to_owned(), host.clone());
        Ok(host)
    }
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}
