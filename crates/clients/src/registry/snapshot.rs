//! One read of a registry, which all steps of a command share. It is for commands that write nothing.
//!
//! Each list, tag and manifest is requested once, and later reads get the same answer, also if it is an error. A read is
//! repeated if its caller ran out of memory, time or spare pulls.
//!
//! Only the content of manifests outlives the run. The next run asks for their presence again, with HEAD requests.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use futures_util::future::OptionFuture;
use quorate_system::sync::lock;
use quorate_types::limits::{MAX_BYTES_IN_MEMORY, MAX_MANIFEST_BYTES};
use quorate_types::oci::{Digest, Reference, Repository, Tag, TagOrDigest};
use tokio::sync::{Mutex as AsyncMutex, OnceCell};

use super::content_store::ContentStore;
use super::distribution::manifest::FetchedManifest;
use super::distribution::presence::ReferenceOrigin;
use super::distribution::referrers::estimate_entry_memory;
use super::transport::pull_limit::SparePulls;
use super::transport::request::HttpCaches;
use super::votes::parsed_votes::ParsedVotes;
use super::{ManifestHead, Referrers, Registry, RegistryError};

/// The answers that a run has got.
pub(super) struct RegistrySnapshot {
    tag_lists: Answers<Repository, Option<Arc<BTreeSet<Tag>>>>,
    referrers: Answers<(Repository, Digest), Referrers>,
    /// The memory of all lists of referrers.
    referrer_bytes: AtomicU64,
    heads: Answers<Reference, Option<ManifestHead>>,
    /// The `Content-Type` of each manifest that the repository has.
    manifests: Answers<Reference, Option<ContentType>>,
    /// A lock for each manifest, so that two repositories do not send it at the same time.
    downloads: Mutex<HashMap<Digest, Arc<AsyncMutex<()>>>>,
    /// Whether the repository has a blob.
    blobs: Answers<BlobRequest, bool>,
    content: ContentStore,
    pub(super) parsed_votes: ParsedVotes,
    /// The registries whose rate limit has outlasted the wait. They get no further requests.
    lasting_rate_limits: Mutex<HashMap<String, RegistryError>>,
    pub(super) spare_pulls: SparePulls,
}

type ContentType = Option<String>;
type Answer<V> = Arc<OnceCell<Result<V, Box<RegistryError>>>>;

/// The answer to each question of one kind.
struct Answers<K, V>(Mutex<HashMap<K, Answer<V>>>);

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct BlobRequest {
    pub(super) repository: Repository,
    pub(super) digest: Digest,
    pub(super) size: Option<u64>,
    pub(super) limit: u64,
}

impl<K: Eq + Hash, V: Clone> Answers<K, V> {
    fn new() -> Self {
        Self(Mutex::default())
    }

    fn slot(&self, question: K) -> Answer<V> {
        lock(&self.0).entry(question).or_default().clone()
    }

    /// The answer, if the question was asked with success.
    fn peek(&self, question: &K) -> Option<V> {
        lock(&self.0).get(question)?.get()?.as_ref().ok().cloned()
    }

    /// Records an answer that came with the answer to another question.
    fn offer(&self, question: K, answer: V) {
        let _ = self.slot(question).set(Ok(answer));
    }
}

impl Registry {
    /// How many manifests this client may still download. `None` without a limit.
    pub fn count_spare_pulls(&self, repository: &Repository) -> Option<usize> {
        Some(self.snapshot()?.spare_pulls.count(repository.host())? as usize)
    }

    /// Whether this snapshot has a list of the repository's tags that lacks `tag`. It sends no request.
    pub(super) fn is_unlisted(&self, repository: &Repository, tag: &Tag) -> bool {
        let listed = self.snapshot().and_then(|snapshot| snapshot.tag_lists.peek(repository));
        listed.is_some_and(|tags| tags.is_none_or(|tags| !tags.contains(tag)))
    }

    /// The listed tags for which this snapshot has found no manifest. If there are any, the list is read again, so that a tag
    /// that was deleted during the run is left out.
    pub async fn list_tags_without_manifest(
        &self,
        repository: &Repository,
    ) -> Result<Vec<Tag>, RegistryError> {
        let Some(snapshot) = self.snapshot() else { return Ok(Vec::new()) };
        let listed = snapshot.tag_lists.peek(repository).flatten().unwrap_or_default();
        let is_absent =
            |tag: &&Tag| matches!(snapshot.heads.peek(&repository.at_tag((*tag).clone())), Some(None));
        let mut tags: Vec<Tag> = listed.iter().filter(is_absent).cloned().collect();

        if !tags.is_empty()
            && let Some(listed_now) = self.request_tag_list(repository).await?
        {
            tags.retain(|tag| listed_now.contains(tag));
        }
        Ok(tags)
    }
}

impl RegistrySnapshot {
    pub(super) fn new(content: ContentStore) -> Self {
        Self {
            tag_lists: Answers::new(),
            referrers: Answers::new(),
            referrer_bytes: AtomicU64::default(),
            heads: Answers::new(),
            manifests: Answers::new(),
            downloads: Mutex::default(),
            blobs: Answers::new(),
            content,
            parsed_votes: ParsedVotes::new(),
            lasting_rate_limits: Mutex::default(),
            spare_pulls: SparePulls::default(),
        }
    }

    pub(super) fn has_seen_manifest(&self, manifest: &Reference) -> bool {
        self.heads.peek(manifest).flatten().is_some()
    }

    pub(super) async fn list_tags(
        &self,
        registry: &Registry,
        repository: &Repository,
    ) -> Result<Option<BTreeSet<Tag>>, RegistryError> {
        let request = || async { Ok(registry.request_tag_list(repository).await?.map(Arc::new)) };
        let listed = self.ask_once(repository, self.tag_lists.slot(repository.clone()), request).await?;
        Ok(listed.as_deref().cloned())
    }

    pub(super) async fn fetch_referrers(
        &self,
        registry: &Registry,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Referrers, RegistryError> {
        let question = (repository.clone(), subject);
        let request = || async {
            let referrers = registry.request_referrers(repository, subject).await?;
            if let Referrers::Listed(listed) = &referrers {
                let bytes = listed.iter().map(estimate_entry_memory).sum::<usize>() as u64;
                if self.referrer_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes > MAX_BYTES_IN_MEMORY {
                    lock(&self.referrers.0).remove(&question);
                }
            }
            Ok(referrers)
        };
        self.ask_once(repository, self.referrers.slot(question.clone()), request).await
    }

    pub(super) async fn fetch_manifest_head(
        &self,
        registry: &Registry,
        reference: &Reference,
    ) -> Result<Option<ManifestHead>, RegistryError> {
        let Reference { repository, target } = reference;
        let is_listed = |tag: &Tag, listed: &BTreeSet<Tag>| {
            listed.contains(tag)
                || registry.lists_tags_in_lower_case(repository)
                    && tag.as_str().to_ascii_lowercase().parse::<Tag>().is_ok_and(|tag| listed.contains(&tag))
        };
        let origin = match (target, self.tag_lists.peek(repository).flatten()) {
            (TagOrDigest::Tag(tag), Some(listed)) if !is_listed(tag, &listed) => return Ok(None),
            (TagOrDigest::Tag(_), None) => ReferenceOrigin::Guessed,
            _ => ReferenceOrigin::Named,
        };

        let request = || async {
            let head = registry.request_manifest_head(reference, origin).await?;
            if let Some(head) = &head {
                self.heads.offer(repository.at_digest(head.digest), Some(head.clone()));
            }
            Ok(head)
        };
        self.ask_once(repository, self.heads.slot(reference.clone()), request).await
    }

    pub(super) async fn fetch_manifest(
        &self,
        registry: &Registry,
        reference: &Reference,
        limit: u64,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let repository = &reference.repository;
        let digest = match reference.target {
            TagOrDigest::Digest(digest) => digest,
            TagOrDigest::Tag(_) => match self.fetch_manifest_head(registry, reference).await? {
                Some(head) => head.digest,
                None => return Ok(None),
            },
        };

        let by_digest = &repository.at_digest(digest);
        let request = || self.confirm_or_download_manifest(registry, by_digest, digest);
        let found = self.ask_once(repository, self.manifests.slot(by_digest.clone()), request).await?;
        let Some(content_type) = found else { return Ok(None) };
        let Some(bytes) = self.content.find(digest) else {
            return Box::pin(registry.download_manifest(by_digest, limit, HttpCaches::Allow)).await;
        };

        let request_line = registry.describe_manifest_request(reference)?;
        if bytes.len() as u64 > limit {
            return Err(RegistryError::TooLarge { what: request_line.to_string(), limit });
        }
        Ok(Some(FetchedManifest { bytes: bytes.to_vec(), digest, content_type, request_line }))
    }

    pub(super) async fn fetch_blob(
        &self,
        registry: &Registry,
        blob: BlobRequest,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        let download =
            || Box::pin(registry.download_blob(&blob.repository, blob.digest, blob.size, blob.limit));
        let mut downloaded = None;
        let request = async {
            downloaded = download().await?;
            Ok(downloaded.is_some())
        };
        let is_present = self.ask_once(&blob.repository, self.blobs.slot(blob.clone()), || request).await?;
        if !is_present || downloaded.is_some() {
            return Ok(downloaded);
        }

        let Some(bytes) = self.content.find(blob.digest) else { return download().await };
        registry.count_held_bytes(&bytes)?;
        Ok(Some(bytes.to_vec()))
    }

    /// Finds out whether the repository has a manifest. Known content is not downloaded again.
    async fn confirm_or_download_manifest(
        &self,
        registry: &Registry,
        reference: &Reference,
        digest: Digest,
    ) -> Result<Option<ContentType>, RegistryError> {
        // Waiting for another repository only saves a request if this one has confirmed the manifest already.
        let download =
            self.heads.peek(reference).map(|_| lock(&self.downloads).entry(digest).or_default().clone());
        let _turn = OptionFuture::from(download.map(AsyncMutex::lock_owned)).await;

        if self.content.find(digest).is_some() {
            match self.fetch_manifest_head(registry, reference).await? {
                None => return Ok(None),
                Some(head) if head.digest == digest => return Ok(Some(Some(head.media_type))),
                Some(_) => {}
            }
        }

        let found = registry.download_manifest(reference, MAX_MANIFEST_BYTES, HttpCaches::Allow).await?;
        let content_type = found.map(|fetched| fetched.content_type);
        if let Some(Some(media_type)) = &content_type {
            self.heads
                .offer(reference.clone(), Some(ManifestHead { digest, media_type: media_type.clone() }));
        }
        Ok(content_type)
    }

    /// The known answer, or else the result of `request`. Concurrent callers wait for the first one.
    async fn ask_once<V: Clone, F: Future<Output = Result<V, RegistryError>>>(
        &self,
        repository: &Repository,
        answer: Answer<V>,
        request: impl FnOnce() -> F,
    ) -> Result<V, RegistryError> {
        let host = repository.host();
        let ask = async {
            let rate_limit = lock(&self.lasting_rate_limits).get(host).cloned();
            let result = match rate_limit {
                Some(error) => Err(error),
                None => Box::pin(request()).await,
            };

            match &result {
                // The next caller may have more memory or time, or may use the reserved pulls.
                Err(
                    error @ (RegistryError::TooMany { .. }
                    | RegistryError::Timeout { whole_run: true, .. }
                    | RegistryError::PullsReserved { .. }),
                ) => return Err(error.clone()),
                Err(error @ RegistryError::Throttled { .. }) => {
                    lock(&self.lasting_rate_limits).insert(host.to_owned(), error.clone());
                }
                _ => {}
            }
            Ok(result.map_err(Box::new))
        };
        answer.get_or_try_init(|| ask).await?.as_ref().cloned().map_err(|error| RegistryError::clone(error))
    }
}
