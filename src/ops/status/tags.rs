//! Resolves the tags of a repository, and selects the images that `status` reads.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _};
use quorate_types::error::Error;
use quorate_types::limits::{MAX_STATUS_CANDIDATES, MAX_STATUS_RELEASES, MAX_STATUS_TAGS};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageRule, TagKind};

use super::StatusRun;
use crate::progress;
use crate::registry::ManifestHead;
use crate::registry::tag_writer::is_attachment_tag;
use crate::report::status::LeftOut;

const MAX_CONCURRENT_TAGS: usize = 128;

/// The tags of a repository, with their images.
pub(super) struct RepositoryTags<'a> {
    pub(super) repository: &'a Repository,
    /// All tags, including those of votes.
    pub(super) listed: BTreeSet<Tag>,
    pub(super) digests: BTreeMap<Tag, Digest>,
    pub(super) by_digest: BTreeMap<Digest, Vec<ListedTag>>,
    pub(super) unreadable: Vec<(ListedTag, Error)>,
    /// The number of tags beyond the limit.
    pub(super) left_out: usize,
}

#[derive(Clone)]
pub(super) struct ListedTag {
    pub(super) name: Tag,
    /// The rule of a release tag. `None` for other tags.
    pub(super) kind: Option<TagKind>,
    /// Whether the tag is for the image of one platform, such as `git-5f1c2d9-amd64`.
    is_of_platform: bool,
}

/// An image with its release tags and candidate tags.
pub(super) struct TaggedImage {
    pub(super) digest: Digest,
    pub(super) tags: Vec<ListedTag>,
}

/// Sorts tags by how likely they name a recent image. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TagPriority {
    is_of_index: bool,
    is_release_tag: bool,
    /// Whether it is a tag such as `latest`.
    follows_releases: bool,
    version: Option<ReleaseVersion>,
}

impl ListedTag {
    fn new(name: &Tag, rules: &[&ImageRule]) -> Self {
        let mut platforms = rules.iter().filter(|rule| !rule.single).flat_map(|rule| rule.platforms());
        Self {
            name: name.clone(),
            kind: rules.iter().find_map(|rule| rule.find_tag_kind(name)),
            is_of_platform: platforms
                .any(|(_, system)| name.as_str().ends_with(&format!("-{}", system.tag_suffix()))),
        }
    }

    fn priority(&self) -> TagPriority {
        let version = ReleaseVersion::from_tag(&self.name)
            .or_else(|| Some(ReleaseVersion::find_in_name(self.name.as_str())?.1));
        TagPriority {
            is_of_index: !self.is_of_platform,
            is_release_tag: self.kind.is_some(),
            follows_releases: version.is_none() && self.kind.is_some_and(|kind| kind != TagKind::Immutable),
            version,
        }
    }
}

impl StatusRun<'_> {
    /// Lists and resolves the tags. Only their digests show which candidates have been released. `None` if the
    /// repository does not exist.
    pub(super) async fn read_tags<'r>(
        &self,
        repository: &'r Repository,
    ) -> Result<Option<RepositoryTags<'r>>, Error> {
        let registry = &self.context.registry;
        let Some(listed) = registry.list_tags(repository).await? else { return Ok(None) };

        let mut rules = self.context.policy.rules_for_repository(repository);
        if rules.is_empty()
            && let Some((policy, _)) = self.new_policy
        {
            rules = policy.rules_for_repository(repository);
        }
        let mut wanted: Vec<_> = listed
            .iter()
            .filter(|tag| !is_attachment_tag(tag))
            .map(|tag| ListedTag::new(tag, &rules))
            .collect();
        if !self.lists_kept_objects {
            wanted.retain(|tag| tag.kind.is_some() || !tag.is_of_platform);
        }

        wanted.sort_by_cached_key(|tag| Reverse(tag.priority()));
        let left_out = if self.reads_all { 0 } else { remove_beyond(&mut wanted, MAX_STATUS_TAGS) };

        let work: Vec<_> = wanted.into_iter().map(|tag| (tag, progress::RESOLVING.add_work(1))).collect();
        let reads = work.into_iter().map(|(tag, work)| async move {
            let found = registry.fetch_manifest_head(&repository.at_tag(tag.name.clone())).await;
            drop(work);
            (tag, found)
        });
        let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_TAGS);

        let mut tags = RepositoryTags {
            repository,
            listed,
            digests: BTreeMap::new(),
            by_digest: BTreeMap::new(),
            unreadable: Vec::new(),
            left_out,
        };
        while let Some((mut tag, found)) = reads.next().await {
            match found {
                Ok(Some(ManifestHead { digest, is_index })) => {
                    // A policy can have release tags such as `1.4.2-arm64` for an index of one platform.
                    if is_index && tag.kind.is_some() {
                        tag.is_of_platform = false;
                    }
                    tags.digests.insert(tag.name.clone(), digest);
                    tags.by_digest.entry(digest).or_default().push(tag);
                }
                // The tag was removed after it was listed.
                Ok(None) => {}
                Err(error) => tags.unreadable.push((tag, error.into())),
            }
        }
        Ok(Some(tags))
    }
}

impl RepositoryTags<'_> {
    /// The images to read: all, or the highest versions and the candidates without a release tag.
    pub(super) fn select_images(&self, reads_all: bool) -> (Vec<TaggedImage>, LeftOut) {
        let mut images = Vec::new();
        for (&digest, tags) in &self.by_digest {
            let tags: Vec<_> = tags.iter().filter(|tag| !tag.is_of_platform).cloned().collect();
            if !tags.is_empty() {
                images.push(TaggedImage { digest, tags });
            }
        }
        if reads_all {
            return (images, LeftOut::default());
        }

        images.sort_by_cached_key(|image| Reverse(image.tags.iter().map(ListedTag::priority).max()));
        let (mut releases, mut candidates): (Vec<_>, Vec<_>) =
            images.into_iter().partition(|image| image.tags.iter().any(|tag| tag.kind.is_some()));
        let left_out = LeftOut {
            releases: remove_beyond(&mut releases, MAX_STATUS_RELEASES),
            candidates: remove_beyond(&mut candidates, MAX_STATUS_CANDIDATES),
            tags: self.left_out,
        };

        releases.append(&mut candidates);
        (releases, left_out)
    }
}

/// Keeps the first items, and returns the number of the others.
fn remove_beyond<T>(items: &mut Vec<T>, limit: usize) -> usize {
    items.drain(limit.min(items.len())..).count()
}
