//! Lists and resolves the tags of a repository.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_judge::context::ORIGIN_TIMEOUT;
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::limits::MAX_STATUS_TAGS;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::model::names::NameGuess;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageRule, TagKind};

use super::run::StatusRun;

const MAX_CONCURRENT_TAGS: usize = 128;

/// The tags of a repository, with their images.
pub(super) struct RepositoryTags<'a> {
    pub(super) repository: &'a Repository,
    /// All tags, including those of votes.
    pub(super) listed: BTreeSet<Tag>,
    /// The tags of each image, by their priority.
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
    /// The version or line in the name of a release tag.
    pub(super) version: Option<ReleaseVersion>,
    /// Whether the tag is for the image of one platform, such as `git-5f1c2d9-amd64`.
    pub(super) is_of_platform: bool,
}

/// An image with its tags. Release tags come first.
#[derive(Clone)]
pub(super) struct TaggedImage {
    pub(super) digest: Digest,
    pub(super) tags: Vec<ListedTag>,
}

/// Sorts tags by how likely they name a recent release. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
#[allow(clippy::struct_excessive_bools, reason = "each one is a key for sorting")]
pub(super) struct TagPriority {
    is_of_index: bool,
    is_release_tag: bool,
    /// Whether it is a tag such as `latest`.
    follows_releases: bool,
    is_candidate_tag: bool,
    has_usual_version: bool,
    version: Option<ReleaseVersion>,
}

/// Whether a tag has the form of the manual and the ready workflows, such as `git-5f1c2d9`.
pub(super) fn is_candidate_tag(tag: &Tag) -> bool {
    tag.as_str().starts_with("git-")
}

impl ListedTag {
    pub(super) fn new(name: &Tag, rules: &[&ImageRule]) -> Self {
        let mut platforms = rules.iter().filter(|rule| !rule.single).flat_map(|rule| rule.platforms());
        let role = find_tag_role(name, rules);
        let kind = role.kind_in_checks();
        Self {
            name: name.clone(),
            kind,
            version: kind.and_then(|_| NameGuess::new(name, rules).into_promised_version()),
            is_of_platform: matches!(role, TagRole::PlatformImage(_))
                || platforms.any(|(_, system)| name.as_str().ends_with(&format!("-{}", system.tag_suffix()))),
        }
    }

    /// Whether it is a release tag such as `latest`, which moves and has no version.
    pub(super) fn follows_releases(&self) -> bool {
        self.kind.is_some_and(|kind| kind != TagKind::Immutable)
            && NameGuess::new(&self.name, &[]).version.is_none()
    }

    pub(super) fn priority(&self) -> TagPriority {
        let version = self.version.clone().or_else(|| NameGuess::new(&self.name, &[]).version);
        TagPriority {
            is_of_index: !self.is_of_platform,
            is_release_tag: self.kind.is_some(),
            follows_releases: self.follows_releases(),
            is_candidate_tag: is_candidate_tag(&self.name),
            has_usual_version: version.as_ref().is_some_and(ReleaseVersion::is_usual),
            version,
        }
    }
}

impl TaggedImage {
    pub(super) fn has_release_tag(&self) -> bool {
        self.tags.iter().any(|tag| tag.kind.is_some())
    }

    /// The versions of its immutable tags.
    pub(super) fn list_versions(&self) -> impl Iterator<Item = &ReleaseVersion> {
        let version_tags = self.tags.iter().filter(|tag| tag.kind == Some(TagKind::Immutable));
        version_tags.filter_map(|tag| tag.version.as_ref())
    }

    /// Whether it has a moving release tag such as `2`, but no version tag that fits it. A client may have moved that tag.
    pub(super) fn has_unexplained_tag(&self) -> bool {
        let mut moving =
            self.tags.iter().filter(|tag| tag.kind.is_some_and(|kind| kind != TagKind::Immutable));
        moving.any(|tag| {
            let fits = |version| tag.version.as_ref().is_some_and(|line| line.equals_or_is_line_of(version));
            !self.list_versions().any(fits)
        })
    }
}

impl<'a> RepositoryTags<'a> {
    pub(super) fn empty(repository: &'a Repository) -> Self {
        Self {
            repository,
            listed: BTreeSet::new(),
            by_digest: BTreeMap::new(),
            unreadable: Vec::new(),
            left_out: 0,
        }
    }
}

impl StatusRun<'_> {
    /// Lists and resolves the tags. Only their digests show which candidates have been released. `None` if the
    /// repository does not exist.
    pub(super) async fn read_tags<'r>(
        &self,
        repository: &'r Repository,
        skipped: &BTreeSet<Tag>,
    ) -> Result<Option<RepositoryTags<'r>>, Error> {
        let registry = &self.context.registry;
        let Some(listed) = registry.list_tags(repository).await? else { return Ok(None) };

        let mut rules_by_policy =
            self.contexts().map(|context| context.policy.rules_for_repository(repository));
        let rules = rules_by_policy.find(|rules| !rules.is_empty()).unwrap_or_default();
        let mut wanted: Vec<_> = listed
            .iter()
            .filter(|tag| !is_attachment_tag(tag) && !skipped.contains(tag))
            .map(|tag| ListedTag::new(tag, &rules))
            .collect();
        if !self.lists_kept_objects {
            wanted.retain(|tag| tag.kind.is_some() || !tag.is_of_platform);
        }

        wanted.sort_by_cached_key(|tag| Reverse(tag.priority()));
        let left_out = if self.reads_all { 0 } else { wanted.len().saturating_sub(MAX_STATUS_TAGS) };
        wanted.truncate(wanted.len() - left_out);
        let left_out = left_out + skipped.len();

        let work: Vec<_> = wanted.into_iter().map(|tag| (tag, progress::RESOLVING.add_work(1))).collect();
        let reads = work.into_iter().map(|(tag, work)| async move {
            let found = registry.fetch_manifest_head(&repository.at_tag(tag.name.clone())).await;
            drop(work);
            (tag, found)
        });
        let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_TAGS);

        let mut tags = RepositoryTags { listed, left_out, ..RepositoryTags::empty(repository) };
        while let Some((mut tag, found)) = reads.next().await {
            match found {
                Ok(Some(head)) => {
                    // Docker pushes the image of one platform as an index too, so only a tag rule for a name such as
                    // `1.4.2-arm64` makes it a release (invariant 50).
                    if tag.is_of_platform
                        && head.is_index()
                        && matches!(find_tag_role(&tag.name, &rules), TagRole::Release(_) | TagRole::Version)
                    {
                        tag.is_of_platform = false;
                    }
                    tags.by_digest.entry(head.digest).or_default().push(tag);
                }
                // The tag or its image was deleted. `keep_gaps` reports a tag that stays listed.
                Ok(None) => {}
                Err(error) => tags.unreadable.push((tag, error.into())),
            }
        }

        for of_image in tags.by_digest.values_mut() {
            of_image.sort_by_cached_key(|tag| Reverse(tag.priority()));
        }
        Ok(Some(tags))
    }

    /// Adds the lists of tags in the other repositories with votes to the snapshot. An unlisted tag of a vote then needs no
    /// request. A failure only costs these requests.
    pub(super) async fn list_vote_repositories(&self, repository: &Repository) {
        let registry = &self.context.registry;
        let lists =
            self.find_vote_repositories(repository).into_iter().map(|other| registry.list_tags(other));
        let _ = tokio::time::timeout(ORIGIN_TIMEOUT, join_all(lists)).await;
    }
}
