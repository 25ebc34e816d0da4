//! The tags that an idle run of the scheduled job need not resolve, by their names. So its cost grows with the moving tags,
//! and not with the releases.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Digest, Tag};

use super::forge_tags::TaggedVersions;
use super::release_tags::VersionTagName;
use crate::policy::ImageRule;
use crate::policy::model::names::{list_commit_words, list_versions_in_candidate_tag};
use crate::policy::model::tag::TagKind;
use crate::policy::model::tag_role::find_tag_role;
use crate::policy::model::version::ReleaseVersion;

pub struct PastReleases {
    /// The version tags and candidate tags of versions that have all their version tags, and lead no moving tag.
    pub tags: BTreeSet<Tag>,
    /// The tag of the highest version for each moving tag.
    leaders: BTreeMap<Tag, Tag>,
}

impl PastReleases {
    /// `listed` has no tags of votes or other attachments.
    pub fn find(rules: &[&ImageRule], listed: &BTreeSet<Tag>, in_git: &TaggedVersions) -> Self {
        let parse = |tag| Some((VersionTagName::parse(rules, tag).filter(|name| name.is_governed)?, tag));
        let mut versions: Vec<_> = listed.iter().filter_map(parse).collect();
        versions.sort_by(|(one, _), (other, _)| one.version.cmp(&other.version));

        let mut highest = BTreeMap::new();
        for (name, tag) in &versions {
            highest.extend(name.moving_tags.iter().map(|moving| (moving, (&name.version, *tag))));
        }
        let leading: BTreeSet<_> = highest.values().map(|(version, _)| *version).collect();

        // Without its version tag, the candidate of a release looks open. If some names are unclear, it may be among them.
        let candidates = list_candidates_with_versions(rules, listed, in_git);
        let named: BTreeSet<_> = candidates.values().flatten().collect();
        let are_names_clear = candidates.values().all(|versions| !versions.is_empty());
        let past: BTreeSet<_> = (versions.iter().map(|(name, _)| &name.version))
            .filter(|version| !leading.contains(version) && has_all_version_tags(rules, listed, version))
            .filter(|version| are_names_clear || named.contains(version))
            .collect();

        let of_candidates = candidates
            .iter()
            .filter(|(_, versions)| {
                !versions.is_empty() && versions.iter().all(|version| past.contains(version))
            })
            .map(|(tag, _)| *tag);
        let of_versions =
            versions.iter().filter(|(name, _)| past.contains(&name.version)).map(|(_, tag)| *tag);

        // A missing tag of an older line was probably removed on purpose.
        let newest = leading.last().copied();
        highest.retain(|moving, (version, _)| listed.contains(*moving) || Some(*version) == newest);
        Self {
            tags: of_candidates.chain(of_versions).cloned().collect(),
            leaders: highest.into_iter().map(|(moving, (_, tag))| (moving.clone(), tag.clone())).collect(),
        }
    }

    /// Whether each moving tag points to its highest version. Otherwise, a past release may have to get it.
    pub fn are_moving_tags_ahead(&self, images: &BTreeMap<&Tag, Digest>) -> bool {
        self.leaders
            .iter()
            .all(|(moving, leader)| images.contains_key(moving) && images.get(moving) == images.get(leader))
    }
}

/// The versions that each candidate tag names, itself or through its commit.
fn list_candidates_with_versions<'t>(
    rules: &[&ImageRule],
    listed: &'t BTreeSet<Tag>,
    in_git: &TaggedVersions,
) -> BTreeMap<&'t Tag, Vec<ReleaseVersion>> {
    let is_candidate = |tag: &&Tag| find_tag_role(tag, rules).kind_in_checks().is_none();
    let add_versions = |tag: &'t Tag| {
        let of_commit = list_commit_words(tag.as_str()).flat_map(|word| in_git.list_due_versions(word));
        (tag, of_commit.cloned().chain(list_versions_in_candidate_tag(tag)).collect())
    };
    listed.iter().filter(is_candidate).map(add_versions).collect()
}

/// Each variant of an image has its own version tag, and its own votes.
fn has_all_version_tags(rules: &[&ImageRule], listed: &BTreeSet<Tag>, version: &ReleaseVersion) -> bool {
    let immutable =
        rules.iter().flat_map(|rule| rule.tag_rules()).filter(|rule| rule.kind == TagKind::Immutable);
    let mut tags = immutable
        .filter(|rule| rule.accepts_version(version))
        .filter_map(|rule| rule.derive_tag(Some(version)));
    tags.all(|tag| listed.contains(&tag))
}
