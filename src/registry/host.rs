//! What is known about one registry during a run.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use reqwest::header::HeaderMap;
use url::Url;

use super::challenge::Challenge;
use super::error::Error;
use crate::credentials::{FoundLogin, Secret};
use crate::http::{HttpClient, Route};
use crate::sync::lock;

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
    pub(super) fn scope(self, path: &str) -> String {
        match self {
            Self::Pull => format!("repository:{path}:pull"),
            Self::Push => format!("repository:{path}:pull,push"),
            Self::Delete => format!("repository:{path}:pull,push,delete"),
        }
    }
}

/// Whether a registry requires authentication.
#[derive(Debug, Clone)]
pub(super) enum Authentication {
    /// The registry has answered without credentials so far.
    NotRequired,
    /// The registry has answered 401.
    Required(Challenge),
}

/// A bearer token with its scope and expiry.
#[derive(Clone)]
pub(super) struct Token {
    pub(super) value: Secret,
    /// The key of the login for which the token was issued.
    pub(super) key: String,
    pub(super) grants: BTreeMap<String, Access>,
    pub(super) until: Instant,
}

/// A registry and its state.
pub(super) struct Host {
    /// The host as written in image references.
    pub(super) name: String,
    /// The base URL of the API.
    pub(super) api: Url,
    pub(super) route: Route,
    /// Locked by the first request, until it is known whether the registry requires authentication.
    pub(super) first_request: tokio::sync::Mutex<()>,
    authentication: Mutex<Option<Authentication>>,
    /// Locked during a token request, so that concurrent requests share one token.
    pub(super) tokens: tokio::sync::Mutex<Vec<Token>>,
    expected: Mutex<BTreeMap<String, Access>>,
    pub(super) logins: tokio::sync::Mutex<HashMap<String, Arc<FoundLogin>>>,
    without_referrers: Mutex<BTreeSet<String>>,
    /// For each slot of an image, a lock that is held while a vote gets its tag.
    slot_locks: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
    /// The most bytes in one request of an upload, after a larger request was refused.
    upload_limit: Mutex<Option<u64>>,
    /// The secrets that were sent to this registry. They are removed from its messages.
    secrets: Mutex<Vec<Secret>>,
}

impl Host {
    pub(super) fn new(name: &str, http: &HttpClient) -> Result<Self, Error> {
        let scheme = if http.is_plain_registry(name) { "http" } else { "https" };
        // Docker Hub has its API on another host than its references name.
        let authority = if name == "docker.io" { "registry-1.docker.io" } else { name };
        let api = Url::parse(&format!("{scheme}://{authority}/"))
            .map_err(|error| Error::Setup(format!("{name}: {error}")))?;
        Ok(Self {
            name: name.to_owned(),
            api,
            route: Route::to_named_host(name),
            first_request: tokio::sync::Mutex::default(),
            authentication: Mutex::default(),
            tokens: tokio::sync::Mutex::default(),
            expected: Mutex::default(),
            logins: tokio::sync::Mutex::default(),
            without_referrers: Mutex::default(),
            slot_locks: Mutex::default(),
            upload_limit: Mutex::default(),
            secrets: Mutex::default(),
        })
    }

    /// The same registry without tokens, logins and other knowledge. Only the authentication scheme and the
    /// needed access are kept.
    pub(super) fn renewed(&self) -> Self {
        Self {
            name: self.name.clone(),
            api: self.api.clone(),
            route: self.route,
            first_request: tokio::sync::Mutex::default(),
            authentication: Mutex::new(self.authentication()),
            tokens: tokio::sync::Mutex::default(),
            expected: Mutex::new(self.expected()),
            logins: tokio::sync::Mutex::default(),
            without_referrers: Mutex::default(),
            slot_locks: Mutex::default(),
            upload_limit: Mutex::default(),
            secrets: Mutex::default(),
        }
    }

    pub(super) fn authentication(&self) -> Option<Authentication> {
        lock(&self.authentication).clone()
    }

    pub(super) fn set_authentication(&self, authentication: Authentication) {
        *lock(&self.authentication) = Some(authentication);
    }

    /// Stores the challenge in the headers of a 401 response; returns `false` if there is none.
    pub(super) fn remember_challenge(&self, headers: &HeaderMap) -> bool {
        let Some(challenge) = Challenge::choose(headers) else { return false };
        self.set_authentication(Authentication::Required(challenge));
        true
    }

    pub(super) fn announce(&self, path: &str, access: Access) {
        let mut expected = lock(&self.expected);
        let entry = expected.entry(path.to_owned()).or_insert(access);
        *entry = (*entry).max(access);
    }

    /// Reduces the needed access from `Delete` to `Push`, because some token services do not know `delete`.
    pub(super) fn withdraw_delete(&self, path: &str) {
        if let Some(expected) = lock(&self.expected).get_mut(path) {
            *expected = (*expected).min(Access::Push);
        }
    }

    pub(super) fn expected(&self) -> BTreeMap<String, Access> {
        lock(&self.expected).clone()
    }

    /// Whether this run has announced that it writes to the repository.
    pub(super) fn is_written(&self, path: &str) -> bool {
        lock(&self.expected).get(path).is_some_and(|access| *access >= Access::Push)
    }

    pub(super) fn lacks_referrers(&self, path: &str) -> bool {
        lock(&self.without_referrers).contains(path)
    }

    pub(super) fn remember_no_referrers(&self, path: &str) {
        lock(&self.without_referrers).insert(path.to_owned());
    }

    /// Waits until no other task of this run writes a tag of the slot. `first_tag` is the reference of its first tag.
    pub(super) async fn lock_slot(&self, first_tag: String) -> tokio::sync::OwnedMutexGuard<()> {
        let slot_lock = lock(&self.slot_locks).entry(first_tag).or_default().clone();
        slot_lock.lock_owned().await
    }

    pub(super) fn upload_limit(&self) -> Option<u64> {
        *lock(&self.upload_limit)
    }

    pub(super) fn lower_upload_limit(&self, bytes: u64) {
        let mut limit = lock(&self.upload_limit);
        *limit = Some(limit.map_or(bytes, |known| known.min(bytes)));
    }

    pub(super) fn remember_secret(&self, secret: &Secret) {
        let mut secrets = lock(&self.secrets);
        if !secrets.contains(secret) {
            secrets.push(secret.clone());
        }
    }

    /// Replaces all secrets that were sent to this registry in `text`.
    pub(super) fn redact(&self, mut text: String) -> String {
        for secret in lock(&self.secrets).iter() {
            if secret.expose().len() >= 4 {
                text = text.replace(secret.expose(), "***");
            }
        }
        text
    }
}
