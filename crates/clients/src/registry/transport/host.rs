//! What is known about one registry.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use quorate_system::sync::lock;
use quorate_types::auth_challenge::{AuthChallenge, find_read_actions};
use quorate_types::limits::MAX_BYTES_IN_MEMORY;
use quorate_types::oci::Digest;
use reqwest::header::{HeaderMap, WWW_AUTHENTICATE};
use url::Url;

use super::queues::HostQueues;
use crate::credentials::{LoginCache, Secret};
use crate::http::{ConnectionRoute, HttpClient};
use crate::registry::error::RegistryError;

/// The most [`ReadActions`] of one repository.
const MAX_READ_ACTIONS: usize = 8;

/// The actions that a registry requires for reads in addition to `pull`, by the path of the repository.
pub(in crate::registry) type ReadActions = BTreeMap<String, BTreeSet<String>>;

/// Guards the manifests that this run has seen under the first tags of a slot.
type SlotLock = Arc<tokio::sync::Mutex<Vec<Digest>>>;

/// The access that a run needs to a repository. Each level includes the previous ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Read.
    Pull,
    /// Read and write.
    Push,
    /// Read, write and remove.
    Delete,
}

impl Access {
    /// The scope for a token request (distribution token specification).
    pub(super) fn token_scope(self, path: &str, read_actions: &ReadActions) -> String {
        let mut actions = match self {
            Self::Pull => vec!["pull"],
            Self::Push => vec!["pull", "push"],
            Self::Delete => vec!["pull", "push", "delete"],
        };
        actions.extend(read_actions.get(path).into_iter().flatten().map(String::as_str));
        format!("repository:{path}:{}", actions.join(","))
    }
}

/// Whether a registry requires authentication.
#[derive(Debug, Clone)]
pub(in crate::registry) enum Authentication {
    /// The registry has answered without credentials so far.
    NotRequired,
    /// The registry has answered 401.
    Required(AuthChallenge),
}

/// What the responses of a registry have shown about its HEAD requests for manifests.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::registry) enum HeadReliability {
    #[default]
    Unknown,
    HasFoundManifest,
    /// HEAD has returned 404 for a manifest that GET has found. No later response undoes that.
    HasMissedManifest,
}

/// A bearer token with its scope and expiry.
#[derive(Clone)]
pub(in crate::registry) struct BearerToken {
    pub(in crate::registry) value: Secret,
    /// The key of the login for which the token was issued.
    pub(super) login_key: String,
    pub(super) grants: BTreeMap<String, Access>,
    /// The read actions that were known when the token was requested.
    pub(super) read_actions: ReadActions,
    pub(super) renew_at: Instant,
}

/// A registry and its state.
pub(in crate::registry) struct RegistryHost {
    /// The host as written in image references.
    pub(in crate::registry) name: String,
    /// The base URL of the API.
    pub(in crate::registry) api_url: Url,
    pub(super) route: ConnectionRoute,
    pub(in crate::registry) lasting: LastingKnowledge,
    pub(in crate::registry) run: RunState,
}

/// What later runs still know about a registry.
#[derive(Default)]
pub(in crate::registry) struct LastingKnowledge {
    authentication: Mutex<Option<Authentication>>,
    needed_access: Mutex<BTreeMap<String, Access>>,
    pub(super) read_actions: Mutex<ReadActions>,
    /// When the registry last returned any status. All runs share this time.
    pub(super) last_answer: Arc<Mutex<Option<Instant>>>,
    /// All runs share this knowledge.
    pub(in crate::registry) head_reliability: Arc<Mutex<HeadReliability>>,
}

impl LastingKnowledge {
    fn for_new_run(&self) -> Self {
        let authentication = Mutex::new(lock(&self.authentication).clone());
        let needed_access = Mutex::new(lock(&self.needed_access).clone());
        let read_actions = Mutex::new(lock(&self.read_actions).clone());
        Self {
            authentication,
            needed_access,
            read_actions,
            last_answer: self.last_answer.clone(),
            head_reliability: self.head_reliability.clone(),
        }
    }
}

/// The state of a registry that ends with the run.
pub(in crate::registry) struct RunState {
    pub(super) shared_queues: Arc<HostQueues>,
    /// Whether the last response of the registry came over HTTP/2.
    pub(super) uses_http2: AtomicBool,
    /// The number of calls of [`RegistryHost::record_pause`].
    pauses: AtomicU64,
    /// The last call of [`RegistryHost::record_progress`].
    pub(super) last_progress: Mutex<Instant>,
    pub(super) tokens: Mutex<Vec<BearerToken>>,
    pub(in crate::registry) logins: tokio::sync::Mutex<LoginCache>,
    /// The repositories that list no referrers: for one subject, or with `None` for any.
    paths_without_referrers: Mutex<BTreeSet<(String, Option<Digest>)>>,
    /// For each slot of an image, a lock that is held while a vote gets its tag.
    slot_locks: Mutex<HashMap<String, SlotLock>>,
    /// The most bytes in one request of an upload, after a larger request was refused.
    upload_limit: Mutex<Option<u64>>,
    /// The secrets that were sent to this registry. They are removed from its messages.
    secrets: Mutex<Vec<Secret>>,
    pub(in crate::registry) confirmed: ConfirmedContent,
}

impl RunState {
    fn new() -> Self {
        Self {
            shared_queues: HostQueues::for_memory_limit(MAX_BYTES_IN_MEMORY),
            uses_http2: AtomicBool::default(),
            pauses: AtomicU64::default(),
            last_progress: Mutex::new(Instant::now()),
            tokens: Mutex::default(),
            logins: tokio::sync::Mutex::default(),
            paths_without_referrers: Mutex::default(),
            slot_locks: Mutex::default(),
            upload_limit: Mutex::default(),
            secrets: Mutex::default(),
            confirmed: ConfirmedContent::default(),
        }
    }
}

/// The blobs and manifests that a registry has accepted or returned in this run, by the path of their repository. A value is
/// the time of the write, if this run has written the content.
#[derive(Default)]
pub(in crate::registry) struct ConfirmedContent(
    pub(in crate::registry) Mutex<HashMap<(String, Digest), Option<Instant>>>,
);

impl RegistryHost {
    pub(in crate::registry) fn new(name: &str, http: &HttpClient) -> Result<Self, RegistryError> {
        let scheme = if http.is_plain_http_registry(name) { "http" } else { "https" };
        // `docker.io` has no API, and redirects to a web page (<https://github.com/docker/hub-feedback/issues/1767>).
        let authority = if name == "docker.io" { "registry-1.docker.io" } else { name };
        let api = Url::parse(&format!("{scheme}://{authority}/"))
            .map_err(|error| RegistryError::Setup(format!("{name}: {error}")))?;

        Ok(Self {
            name: name.to_owned(),
            api_url: api,
            route: ConnectionRoute::for_user_named_host(name),
            lasting: LastingKnowledge::default(),
            run: RunState::new(),
        })
    }

    /// The same registry with its [`LastingKnowledge`], but without tokens, logins and the other [`RunState`].
    pub(in crate::registry) fn for_new_run(&self) -> Self {
        Self {
            name: self.name.clone(),
            api_url: self.api_url.clone(),
            route: self.route,
            lasting: self.lasting.for_new_run(),
            run: RunState::new(),
        }
    }

    /// Records a failure, or the start or the end of a wait. Another job may write a tag during it, so earlier reads of tags no longer count.
    pub(in crate::registry) fn record_pause(&self) {
        self.run.pauses.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::registry) fn count_pauses(&self) -> u64 {
        self.run.pauses.load(Ordering::Relaxed)
    }

    pub(in crate::registry) fn record_head_reliability(&self, seen: HeadReliability) {
        let mut known = lock(&self.lasting.head_reliability);
        *known = seen.max(*known);
    }

    pub(in crate::registry) fn authentication(&self) -> Option<Authentication> {
        lock(&self.lasting.authentication).clone()
    }

    pub(super) fn set_authentication(&self, authentication: Authentication) {
        *lock(&self.lasting.authentication) = Some(authentication);
    }

    /// Stores the challenge in the headers of a 401 response for the repository at `path`; returns `false` if there is none.
    pub(super) fn remember_challenge(&self, headers: &HeaderMap, path: &str) -> bool {
        let values: Vec<_> =
            headers.get_all(WWW_AUTHENTICATE).iter().filter_map(|value| value.to_str().ok()).collect();
        let Some(challenge) = AuthChallenge::from_headers(&values) else { return false };
        self.set_authentication(Authentication::Required(challenge));

        let mut read_actions = lock(&self.lasting.read_actions);
        for action in find_read_actions(&values, path) {
            let known = read_actions.entry(path.to_owned()).or_default();
            if known.len() < MAX_READ_ACTIONS {
                known.insert(action);
            }
        }
        true
    }

    pub(in crate::registry) fn announce_access(&self, path: &str, access: Access) {
        let mut needed = lock(&self.lasting.needed_access);
        let entry = needed.entry(path.to_owned()).or_insert(access);
        *entry = (*entry).max(access);
    }

    /// Reduces the needed access from `Delete` to `Push`, because some token services do not know `delete`.
    pub(in crate::registry) fn drop_delete_access(&self, path: &str) {
        if let Some(needed) = lock(&self.lasting.needed_access).get_mut(path) {
            *needed = (*needed).min(Access::Push);
        }
    }

    pub(super) fn needed_access(&self) -> BTreeMap<String, Access> {
        lock(&self.lasting.needed_access).clone()
    }

    /// Whether this run has announced that it writes to the repository.
    pub(in crate::registry) fn has_announced_push(&self, path: &str) -> bool {
        lock(&self.lasting.needed_access).get(path).is_some_and(|access| *access >= Access::Push)
    }

    pub(in crate::registry) fn lacks_referrers_api(&self, path: &str, subject: Digest) -> bool {
        let known = lock(&self.run.paths_without_referrers);
        [None, Some(subject)].into_iter().any(|subject| known.contains(&(path.to_owned(), subject)))
    }

    pub(in crate::registry) fn remember_no_referrers_api(&self, path: &str, only_for: Option<Digest>) {
        lock(&self.run.paths_without_referrers).insert((path.to_owned(), only_for));
    }

    pub(in crate::registry) fn forget_missing_referrers_api(&self) {
        lock(&self.run.paths_without_referrers).clear();
    }

    /// Waits until no other task of this run writes a tag of the slot. `first_tag` is the reference of its first tag.
    pub(in crate::registry) async fn lock_slot(
        &self,
        first_tag: String,
    ) -> tokio::sync::OwnedMutexGuard<Vec<Digest>> {
        let slot_lock = lock(&self.run.slot_locks).entry(first_tag).or_default().clone();
        slot_lock.lock_owned().await
    }

    pub(in crate::registry) fn upload_limit(&self) -> Option<u64> {
        *lock(&self.run.upload_limit)
    }

    pub(in crate::registry) fn lower_upload_limit(&self, bytes: u64) {
        let mut limit = lock(&self.run.upload_limit);
        *limit = Some(limit.map_or(bytes, |known| known.min(bytes)));
    }

    pub(super) fn remember_secret(&self, secret: &Secret) {
        let mut secrets = lock(&self.run.secrets);
        if !secrets.contains(secret) {
            secrets.push(secret.clone());
        }
    }

    /// Replaces all secrets that were sent to this registry in `text`.
    pub(super) fn redact_secrets(&self, mut text: String) -> String {
        for secret in lock(&self.run.secrets).iter() {
            if secret.expose().len() >= 4 {
                text = text.replace(secret.expose(), "***");
            }
        }
        text
    }
}
