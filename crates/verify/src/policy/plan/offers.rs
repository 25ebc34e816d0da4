//! The tags of a build repository that `publish` offers to the public one. Only names are read here, so a tag that is not
//! offered costs no request. The votes decide afterwards: see [`publisher`](super::publisher).

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_types::oci::Tag;

use super::forge_tags::TaggedVersions;
use crate::attestation::CommitHash;
use crate::policy::model::ImageRule;
use crate::policy::model::tag::{Glob, TagKind, TagPattern, TagRule};
use crate::policy::model::tag_role::{TagRole, find_tag_role};
use crate::policy::model::version::ReleaseVersion;

/// How a release tag reaches the public repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagRoute {
    /// The tag of this version, such as `1.4.2`. It is offered together with the tags that follow versions.
    Version(ReleaseVersion),
    /// A tag such as `1.4`, which only moves with a new version.
    WithVersions,
    /// A tag such as `latest`, if its rule also accepts branches. It only moves alone to a release without a version.
    WithVersionsOrAlone,
    /// A tag that follows a branch, or that has no version tag in its environment.
    Alone,
}

/// The tags that one run offers, and those that it leaves out.
#[derive(Debug, Default)]
pub struct Offers {
    /// The highest version comes first, so that `latest` does not pass through older ones.
    pub versions: Vec<VersionOffer>,
    /// The tags that are offered alone if the two repositories differ in them.
    pub lone_tags: Vec<Tag>,
    /// The versions that git does not have.
    pub without_git_tag: Vec<(Tag, ReleaseVersion)>,
    /// The tags that users would take for versions, although no rule of the policy permits them.
    pub without_rule: Vec<Tag>,
    /// The number of versions and immutable lone tags that are left to a later run.
    pub deferred: usize,
}

/// A version tag that the public repository lacks.
#[derive(Debug, Clone)]
pub struct VersionOffer {
    pub tag: Tag,
    pub version: ReleaseVersion,
    /// The commits that git gives this version. Git tags such as `v1.1.0` and `v1.1.0+x` can disagree.
    pub commits: Vec<CommitHash>,
}

/// The names that a run has read.
pub struct ListedNames<'a> {
    pub git: &'a TaggedVersions,
    pub build: &'a BTreeSet<Tag>,
    pub public: &'a BTreeSet<Tag>,
}

impl TagRoute {
    /// `None` if `tag` is no release tag that `promote` writes under these rules.
    pub fn find(rules: &[&ImageRule], tag: &Tag) -> Option<Self> {
        let (image, rule) = find_release_rule(rules, tag)?;
        if !rule.feed.accepts_git_tags() {
            return Some(Self::Alone);
        }

        if rule.kind == TagKind::Immutable {
            return match rule.guess_version_in_tag(tag) {
                Some(version) => Some(Self::Version(version)),
                // The default rule also matches a commit hash that begins with a digit.
                None => (rule.tags != TagPattern::Version).then_some(Self::Alone),
            };
        }

        let leads_rule = |other: &TagRule| {
            other.kind == TagKind::Immutable
                && other.feed.accepts_git_tags()
                && other.bar == rule.bar
                && !other.feed.has_disjoint_targets(&rule.feed)
        };
        Some(if !image.tag_rules().iter().any(leads_rule) {
            Self::Alone
        } else if accepts_branches(rule) {
            Self::WithVersionsOrAlone
        } else {
            Self::WithVersions
        })
    }
}

impl Offers {
    /// The offers for at most `limit` versions. The variants of a version count as one.
    pub fn list(rules: &[&ImageRule], names: &ListedNames<'_>, limit: usize) -> Self {
        let built_versions = list_versions(rules, names.build);
        let mut offers = Self::default();
        let mut immutable_lone_tags = Vec::new();

        for tag in names.build {
            let is_new = !names.public.contains(tag);
            let Some((_, rule)) = find_release_rule(rules, tag) else {
                if is_new && find_tag_role(tag, rules) == TagRole::Version {
                    offers.without_rule.push(tag.clone());
                }
                continue;
            };

            let is_immutable = rule.kind == TagKind::Immutable;
            match TagRoute::find(rules, tag) {
                Some(TagRoute::Alone) if is_immutable => {
                    immutable_lone_tags.extend(is_new.then(|| tag.clone()));
                }
                Some(TagRoute::Alone | TagRoute::WithVersionsOrAlone) => offers.lone_tags.push(tag.clone()),
                Some(TagRoute::Version(version)) if is_new => {
                    let commits = names.git.list_commits(&version);
                    if !commits.is_empty() {
                        offers.versions.push(VersionOffer { tag: tag.clone(), version, commits });
                    } else if !is_line_of_any(&version, &built_versions) {
                        offers.without_git_tag.push((tag.clone(), version));
                    }
                }
                // The version 1.6 gets its tag from the rule for lines, and keeps it until 1.6.1.
                Some(TagRoute::WithVersions) if is_new => {
                    let in_name = rule.guess_version_in_tag(tag);
                    let version = in_name.filter(|version| !is_line_of_any(version, &built_versions));
                    let offer = version.map(|version| VersionOffer {
                        tag: tag.clone(),
                        commits: names.git.list_commits(&version),
                        version,
                    });
                    offers.versions.extend(offer.filter(|offer| !offer.commits.is_empty()));
                }
                _ => {}
            }
        }

        offers.without_git_tag.sort_by_key(|(_, version)| Reverse(version.clone()));
        offers.defer_lowest_versions(limit);
        offers.deferred += immutable_lone_tags.len().saturating_sub(limit);
        offers.lone_tags.extend(immutable_lone_tags.into_iter().rev().take(limit));
        offers
    }

    fn defer_lowest_versions(&mut self, limit: usize) {
        let distinct: BTreeSet<_> = self.versions.iter().map(|offer| offer.version.clone()).collect();
        self.deferred += distinct.len().saturating_sub(limit);

        let highest_deferred = distinct.iter().rev().nth(limit);
        self.versions.retain(|offer| Some(&offer.version) > highest_deferred);
        self.versions.sort_by_key(|offer| Reverse(offer.version.clone()));
    }
}

/// The versions in the names of the version tags among `tags`.
pub fn list_versions(rules: &[&ImageRule], tags: &BTreeSet<Tag>) -> Vec<ReleaseVersion> {
    let find_version = |tag| match TagRoute::find(rules, tag)? {
        TagRoute::Version(version) => Some(version),
        _ => None,
    };
    tags.iter().filter_map(find_version).collect()
}

/// Whether a tag moves from version to version, or follows a branch, as `latest` and `edge` do. Each run judges such a tag.
pub fn is_channel(rules: &[&ImageRule], tag: &Tag) -> bool {
    find_release_rule(rules, tag)
        .is_some_and(|(_, rule)| rule.kind != TagKind::Immutable && !rule.is_template())
}

fn find_release_rule<'a>(rules: &[&'a ImageRule], tag: &Tag) -> Option<(&'a ImageRule, &'a TagRule)> {
    let found = rules.iter().find_map(|image| Some((*image, image.find_tag_rule(tag)?)));
    found.filter(|_| matches!(find_tag_role(tag, rules), TagRole::Release(_)))
}

fn accepts_branches(rule: &TagRule) -> bool {
    let branches = Glob::new("refs/heads/*");
    !rule.is_template()
        && (rule.feed.accepts_any_ref() || rule.feed.refs.iter().any(|pattern| pattern.overlaps(&branches)))
}

/// Whether a name such as `1.6` is the line of a released version such as 1.6.0, and so no version of its own.
fn is_line_of_any(line: &ReleaseVersion, versions: &[ReleaseVersion]) -> bool {
    let is_in_line =
        |version: &ReleaseVersion| line.equals_or_is_line_of(version) && !line.is_same_as(version);
    versions.iter().any(|version| !version.is_prerelease() && is_in_line(version))
}
