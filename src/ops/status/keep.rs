//! The manifests and tags that a clean-up must keep.
//!
//! A release needs its index, the images in it, and all their attachments, to any depth. It also needs the votes in the
//! other repositories that its verdict reads, and the release logs.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{try_join_all, try_join3};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::{Referrers, Registry, referrers_tag_for};
use quorate_judge::log_check::{RegistryLogSource, ReleaseLogProblem, ReleaseLogSource as _};
use quorate_report::status::{KeepList, ReleaseRow, RepositoryStatus, RowTag};
use quorate_types::error::Error;
use quorate_types::limits::MAX_KEPT_MANIFESTS;
use quorate_types::oci::{Digest, Repository, Tag, TagOrDigest, media_type};
use quorate_types::reason::Reason;
use quorate_verify::release_log::release::ReleaseRecord;
use serde::Deserialize;

use super::ReadRepository;
use super::run::{StatusRun, read_concurrently};
use super::tags::RepositoryTags;

/// The most manifests of one release whose attachments are listed at a time.
const MAX_CONCURRENT_MANIFESTS: usize = 8;

/// An index of any tool. Unlike a judged index, it may have unknown fields.
#[derive(Deserialize)]
struct RawIndex {
    manifests: Option<Vec<RawIndexEntry>>,
}

#[derive(Deserialize)]
struct RawIndexEntry {
    digest: Digest,
}

/// A manifest that the search has reached.
#[derive(Clone, Copy)]
struct ReachedManifest {
    digest: Digest,
    /// Whether a list of referrers shows that it exists, and is no index. It then needs no request, which Harbor would block
    /// for an unsigned SBOM.
    is_listed_leaf: bool,
}

impl From<Digest> for ReachedManifest {
    fn from(digest: Digest) -> Self {
        Self { digest, is_listed_leaf: false }
    }
}

/// Images by the digest of their index, each with the digests of its platforms.
type Images = BTreeMap<Digest, Vec<Digest>>;

impl StatusRun<'_> {
    /// Fills `keep` in each row, and adds rows for the images that no row covers.
    pub(super) async fn list_kept_objects(&self, repositories: &mut [ReadRepository<'_>]) {
        let mut images = Vec::new();
        for read in repositories.iter_mut() {
            let mut needed = list_tagged_images(read);
            if read.status.has_all_images() {
                self.add_logged_images(&mut read.status, &mut needed).await;
            }
            images.push((read.status.repository.clone(), needed));
        }

        for ReadRepository { status, tags } in repositories.iter_mut() {
            self.fill_rows(status, tags).await;
            if !status.has_all_images() {
                continue;
            }

            let related = images.iter().filter(|(other, _)| self.are_related(tags.repository, other));
            let mut further = Images::new();
            for (digest, platform_images) in related.flat_map(|(_, images)| images) {
                further.entry(*digest).or_default().extend(platform_images);
            }
            add_uncovered_images(&self.context.registry, status, tags, further).await;
        }

        self.find_keep_gaps(repositories).await;
    }

    /// Whether the verdicts on one of the repositories read the votes in the other one. They always read their own.
    fn are_related(&self, one: &Repository, other: &Repository) -> bool {
        one == other
            || self.find_vote_repositories(one).contains(other)
            || self.find_vote_repositories(other).contains(one)
    }

    async fn fill_rows(&self, status: &mut RepositoryStatus, tags: &RepositoryTags<'_>) {
        let registry = &self.context.registry;
        let images = Vec::from_iter(list_images(status));
        let mut lists = BTreeMap::new();

        let logs = self.find_release_logs(tags.repository).await.unwrap_or_else(|error| {
            status.add_keep_gap("a release log", &error);
            KeepList::default()
        });
        let is_complete = logs.is_complete && tags.left_out == 0 && tags.unreadable.is_empty();

        for ((digest, _), found) in find_in_repository(registry, tags, &images).await {
            match found {
                Ok(mut keep) => {
                    keep.extend(&logs);
                    lists.insert(*digest, KeepList { is_complete, ..keep });
                }
                Err(error) => status.error = status.error.take().or(Some(error)),
            }
        }

        // A verdict can stand without a repository of `names`, so a failure is only a gap.
        for other in self.find_vote_repositories(tags.repository) {
            let read = async {
                let listed = registry.list_tags(other).await?.unwrap_or_default();
                let tags = RepositoryTags { listed, ..RepositoryTags::empty(other) };
                for ((digest, _), found) in find_in_repository(registry, &tags, &images).await {
                    if let Some(keep) = lists.get_mut(digest) {
                        keep.extend(&found?);
                    }
                }
                Ok::<_, Error>(())
            };
            if let Err(error) = read.await {
                status.add_keep_gap(&format!("`{other}`"), &error);
                for keep in lists.values_mut() {
                    keep.is_complete = false;
                }
            }
        }

        for row in status.rows.iter_mut().filter(|row| row.error.is_none()) {
            row.keep = row.digest.and_then(|digest| lists.get(&digest)).cloned().unwrap_or_default();
        }
    }

    /// The release logs that the repository has, or that its releases need.
    async fn find_release_logs(&self, repository: &Repository) -> Result<KeepList, Error> {
        let mut keep = KeepList { is_complete: true, ..KeepList::default() };
        for policy in self.contexts().map(|context| context.policy) {
            let stored = policy.release_logs().iter().filter(|log| log.reference().repository == *repository);
            for log in stored.chain(policy.release_logs_for(repository)) {
                for reference in [log.reference(), log.pending_reference()] {
                    let Some(head) = self.context.registry.fetch_manifest_head(reference).await? else {
                        continue;
                    };
                    keep.digests.insert(head.digest);
                    if let TagOrDigest::Tag(tag) = &reference.target {
                        keep.tags.insert(tag.clone());
                    }
                }
            }
        }
        Ok(keep)
    }

    /// Adds the logged releases that have no tag. Another repository can have only the images of their platforms.
    async fn add_logged_images(&self, status: &mut RepositoryStatus, images: &mut Images) {
        let mut untagged = BTreeSet::from_iter(self.list_logged_images(status).await);
        untagged.retain(|digest| !images.contains_key(digest));

        let repository = status.repository.clone();
        let read = async |digest: &Digest, shares| {
            list_children(&self.context.registry.with_memory_share(shares), &repository, *digest).await
        };
        for (digest, children) in read_concurrently(&untagged, read).await {
            match children {
                Ok(children) => images.entry(*digest).or_default().extend(children.into_iter().flatten()),
                Err(error) => status.error = status.error.take().or(Some(error)),
            }
        }
    }

    /// The releases of the repository in its release logs. The earlier ones may have no tag.
    async fn list_logged_images(&self, status: &mut RepositoryStatus) -> Vec<Digest> {
        let context = &self.context;
        let source = RegistryLogSource::new(context);

        let mut images = Vec::new();
        for rule in context.policy.release_logs_for(&status.repository) {
            match source.fetch_log(rule, false).await {
                Ok(log) => {
                    let own =
                        log.releases().iter().filter(|release| release.is_tagged_in(&status.repository));
                    images.extend(own.map(ReleaseRecord::index_digest));
                }
                Err(ReleaseLogProblem::Unavailable(error)) => status.add_keep_gap("a release log", &error),
                // The first promotion creates the log.
                Err(ReleaseLogProblem::Refused(refusal)) if refusal.reason == Reason::AnchorMissing => {}
                Err(ReleaseLogProblem::Refused(refusal)) => {
                    status.add_keep_gap("a release log", &Error::refusal(refusal.detail));
                }
            }
        }
        images
    }
}

fn list_images(status: &RepositoryStatus) -> Images {
    let read = status.rows.iter().filter(|row| row.error.is_none());
    read.filter_map(|row| Some((row.digest?, row.platform_images.clone()))).collect()
}

/// The images of the rows, and those of all other tags. `verify` also judges the image of a single platform.
fn list_tagged_images(ReadRepository { status, tags }: &ReadRepository<'_>) -> Images {
    let mut images = list_images(status);
    for digest in tags.by_digest.keys() {
        images.entry(*digest).or_default();
    }
    images
}

/// Adds a row for each image of which the repository has something that no row lists. An example is the dissent about
/// a copied release whose candidate tag has moved on.
async fn add_uncovered_images(
    registry: &Registry,
    status: &mut RepositoryStatus,
    tags: &RepositoryTags<'_>,
    mut images: Images,
) {
    for (index, platform_images) in list_images(status) {
        for digest in platform_images.iter().chain([&index]) {
            images.remove(digest);
        }
    }
    let mut covered = KeepList::default();
    for row in &status.rows {
        covered.extend(&row.keep);
    }

    // An index without a tag comes first, because it can cover the tags of its platforms.
    let mut images = Vec::from_iter(images);
    images.sort_by_key(|(digest, _)| tags.by_digest.contains_key(digest));
    for ((digest, _), found) in find_in_repository(registry, tags, &images).await {
        match found {
            Ok(keep) if keep.digests.is_subset(&covered.digests) && keep.tags.is_subset(&covered.tags) => {}
            Ok(keep) => {
                covered.extend(&keep);
                let own_tags = tags.by_digest.get(digest).into_iter().flatten();
                status.rows.push(ReleaseRow {
                    digest: Some(*digest),
                    tags: own_tags.map(|tag| RowTag::new(tag.name.clone(), None, None)).collect(),
                    keep: KeepList { is_complete: true, ..keep },
                    ..ReleaseRow::default()
                });
            }
            Err(error) => status.error = status.error.take().or(Some(error)),
        }
    }
}

/// The manifests and tags that one repository has of each image.
async fn find_in_repository<'i>(
    registry: &Registry,
    tags: &RepositoryTags<'_>,
    images: &'i [(Digest, Vec<Digest>)],
) -> Vec<(&'i (Digest, Vec<Digest>), Result<KeepList, Error>)> {
    let find = async |(index, platform_images): &(Digest, Vec<Digest>), shares| {
        let roots = platform_images.iter().chain([index]).copied().collect();
        find_with_dependents(&registry.with_memory_share(shares), tags, roots).await
    };
    read_concurrently(images, find).await
}

/// The manifests among `roots` that exist, and all manifests that they contain or that are attached to them.
async fn find_with_dependents(
    registry: &Registry,
    tags: &RepositoryTags<'_>,
    roots: BTreeSet<Digest>,
) -> Result<KeepList, Error> {
    let mut keep = KeepList::default();
    let mut seen = roots.clone();
    let mut next: Vec<_> = roots.into_iter().map(ReachedManifest::from).collect();

    while !next.is_empty() {
        let reads = next.into_iter().map(|manifest| async move {
            Ok::<_, Error>((manifest.digest, Box::pin(list_dependents(registry, tags, manifest)).await?))
        });
        let mut reads = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_MANIFESTS);

        next = Vec::new();
        while let Some((digest, (exists, dependents))) = reads.try_next().await? {
            keep.digests.extend(exists.then_some(digest));
            keep.tags.extend(list_attachment_tags(tags, digest).cloned());
            keep.tags.extend(tags.by_digest.get(&digest).into_iter().flatten().map(|tag| tag.name.clone()));
            next.extend(dependents.into_iter().filter(|dependent| seen.insert(dependent.digest)));

            if seen.len() > MAX_KEPT_MANIFESTS {
                let image = tags.repository.at_digest(digest);
                return Err(Error::undecided(format!(
                    "`{image}` leads to more than {MAX_KEPT_MANIFESTS} manifests"
                ))
                .hint("a client may be flooding the repository"));
            }
        }
    }
    Ok(keep)
}

/// Whether a manifest exists, and its children and attachments. An absent manifest can still have attachments.
async fn list_dependents(
    registry: &Registry,
    tags: &RepositoryTags<'_>,
    ReachedManifest { digest, is_listed_leaf }: ReachedManifest,
) -> Result<(bool, Vec<ReachedManifest>), Error> {
    let repository = tags.repository;
    let children = async {
        if is_listed_leaf { Ok(Some(Vec::new())) } else { list_children(registry, repository, digest).await }
    };
    let referrers = async {
        Ok(match registry.fetch_referrers(repository, digest).await? {
            Referrers::Listed(listed) => listed,
            Referrers::Unsupported => Vec::new(),
        })
    };
    // One of these tags names the list of referrers, which is an index.
    let tagged = list_attachment_tags(tags, digest).map(async |tag| {
        Ok::<_, Error>(registry.fetch_manifest_head(&repository.at_tag(tag.clone())).await?)
    });
    let (children, referrers, tagged) = try_join3(children, referrers, try_join_all(tagged)).await?;

    let exists = children.is_some();
    let listed = referrers.iter().map(|entry| ReachedManifest {
        digest: entry.digest,
        is_listed_leaf: media_type::is_manifest(&entry.media_type),
    });
    let others = children.into_iter().flatten().chain(tagged.iter().flatten().map(|head| head.digest));
    Ok((exists, listed.chain(others.map(ReachedManifest::from)).collect()))
}

/// The entries of an index. Other manifests have none. `None` if the manifest does not exist.
async fn list_children(
    registry: &Registry,
    repository: &Repository,
    digest: Digest,
) -> Result<Option<Vec<Digest>>, Error> {
    let reference = repository.at_digest(digest);
    let Some(head) = registry.fetch_manifest_head(&reference).await? else { return Ok(None) };
    if !head.is_index() {
        return Ok(Some(Vec::new()));
    }

    let Some(bytes) = registry.fetch_tagged_artifact(&reference).await? else { return Ok(None) };
    let index: RawIndex = serde_json::from_slice(&bytes).map_err(|error| {
        Error::undecided(format!("the images in the index `{reference}` cannot be listed"))
            .caused_by(error)
            .hint("delete this index if it is not needed")
    })?;
    Ok(Some(index.manifests.into_iter().flatten().map(|entry| entry.digest).collect()))
}

/// The tags that begin with `sha256-<hex>`: votes, the list of referrers, and cosign's signatures.
fn list_attachment_tags<'a>(tags: &'a RepositoryTags<'_>, subject: Digest) -> impl Iterator<Item = &'a Tag> {
    referrers_tag_for(subject).into_iter().flat_map(|prefix| {
        tags.listed.range(prefix.clone()..).take_while(move |tag| tag.as_str().starts_with(prefix.as_str()))
    })
}
