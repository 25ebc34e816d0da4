//! The tags of a build repository that `publish` offers to the public one. Only names are read here, so a tag that is not
//! offered costs no download. The votes decide afterwards: see [`publisher`](super::publisher).

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_types::oci::Tag;

use super::tag_names::{TagName, TagNames, VersionOffer, VersionSpelling, find_release_rule};
use crate::policy::model::ImageRule;
use crate::policy::model::names::NameGuess;
use crate::policy::model::tag::{TagKind, TagPattern, TagRule};
use crate::policy::model::tag_role::{TagRole, find_tag_role};
use crate::policy::model::version::ReleaseVersion;

/// How a release tag reaches the public repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagRoute {
    /// An immutable tag, whose [name](TagName) decides. The tag of a version is offered together with the tags that follow
    /// versions.
    ByName,
    /// A tag such as `1.4`, which only moves with a new version.
    WithVersions,
    /// A tag such as `latest`. It only moves alone to a release without a version.
    WithVersionsOrAlone,
    /// A tag that follows a branch, that only matches a pattern such as `stable-*`, or that has no version tag in its
    /// environment.
    Alone,
}

/// The tags that one run offers, and those that it leaves out.
#[derive(Debug, Default)]
pub struct Offers {
    /// The highest version comes first, so that `latest` does not pass through older ones.
    pub versions: Vec<VersionOffer>,
    /// The highest version of each line beyond the limit. They are offered if other versions turn out to be skipped.
    pub further_lines: Vec<VersionOffer>,
    /// The moving tags that are offered without a version, if the two repositories differ in them.
    pub moving_tags: Vec<Tag>,
    /// The new immutable tags without a version.
    pub immutable_tags: Vec<Tag>,
    /// The tags whose names no git tag confirms.
    pub skipped: Vec<SkippedTag>,
    /// The tags that users would take for versions, although no rule of the policy permits them.
    pub without_rule: Vec<Tag>,
    /// The number of versions and other immutable tags beyond the limit.
    pub deferred: usize,
}

/// A tag that only gets a note.
#[derive(Debug, PartialEq, Eq)]
pub struct SkippedTag {
    pub tag: Tag,
    pub version: Option<ReleaseVersion>,
    pub cause: OfferSkipCause,
}

/// Why an offer only gets a note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OfferSkipCause {
    Withdrawn,
    /// Git lacks the git tag of the votes, or has it at another commit.
    GitTagMissing,
    /// Git has the version, but only under a name that `refs` or `git_tags` excludes.
    GitTagNotAccepted,
    /// The name reads as a version, and no quorum states it as the git tag, the version or the commit of the image.
    NameUnconfirmed,
    /// The tag moves with a version, and the build repository lacks the tag of that version.
    VersionTagMissing,
    /// The public tag points to a newer release.
    NotNewer,
    /// The public repository has had this release before, so the tag may have been rolled back.
    MayUndoRollback,
    /// The version is refused, and older than the quorum.
    BeforeQuorum,
    /// The image has the quorum of a lower environment, but not the quorum that `verify` needs.
    LowerEnvironment,
}

impl TagRoute {
    /// `None` if `tag` is no release tag that `promote` writes under these rules.
    pub fn find(rules: &[&ImageRule], tag: &Tag) -> Option<Self> {
        let (image, rule) = find_release_rule(rules, tag)?;
        let leads_rule = |other: &TagRule| {
            other.kind == TagKind::Immutable
                && other.build_filter.accepts_git_tags()
                && other.required_quorum == rule.required_quorum
                && !other.build_filter.has_disjoint_targets(&rule.build_filter)
        };

        Some(match &rule.tags {
            _ if !rule.build_filter.accepts_git_tags() => Self::Alone,
            _ if rule.kind == TagKind::Immutable => Self::ByName,
            _ if !image.tag_rules().iter().any(leads_rule) => Self::Alone,
            TagPattern::Named(_) => Self::WithVersions,
            TagPattern::Glob(glob) if glob.is_exact() => Self::WithVersionsOrAlone,
            // No promotion derives such a name.
            TagPattern::Glob(_) | TagPattern::Version => Self::Alone,
        })
    }
}

impl Offers {
    /// The offers for at most `limit` versions. The variants of a version count as one.
    pub fn list(names: &TagNames<'_>, build: &BTreeSet<Tag>, public: &BTreeSet<Tag>, limit: usize) -> Self {
        let rules = names.rules;
        let built_versions: Vec<_> = build.iter().filter_map(|tag| names.find_version(tag)).collect();
        let mut offers = Self::default();
        let mut immutable_tags = Vec::new();

        for tag in build {
            let is_new = !public.contains(tag);
            let Some((_, rule)) = find_release_rule(rules, tag) else {
                if is_new && find_tag_role(tag, rules) == TagRole::Version {
                    offers.without_rule.push(tag.clone());
                }
                continue;
            };

            if rule.kind == TagKind::Immutable {
                if !is_new {
                    continue;
                }
                match names.read(tag) {
                    Some(TagName::Version(offer)) => offers.versions.push(offer),
                    Some(TagName::Unknown(version)) => {
                        offers.skipped.extend(skip_unknown_name(names, tag, version, &built_versions));
                    }
                    _ => immutable_tags.push(tag.clone()),
                }
            } else if TagRoute::find(rules, tag) != Some(TagRoute::WithVersions) {
                offers.moving_tags.push(tag.clone());
            } else if is_new {
                // The version 1.6 gets its tag from the rule for lines, and keeps it until 1.6.1.
                let in_name = NameGuess::new(tag, rules).version;
                let version = in_name.filter(|version| !is_line_of_any(version, &built_versions));
                offers.versions.extend(version.and_then(|one| names.offer(tag, one, VersionSpelling::Plain)));
            }
        }

        offers.versions.retain(|offer| !is_excluded(rules, &offer.tag, &offer.version));
        offers.skipped.sort_by_key(|skipped| Reverse(skipped.version.clone()));
        offers.limit_versions(limit);
        offers.deferred += immutable_tags.len().saturating_sub(limit);
        offers.immutable_tags.extend(immutable_tags.into_iter().rev().take(limit));
        offers
    }

    /// The highest version of each line comes first, so that old versions without votes keep no backport out.
    fn limit_versions(&mut self, limit: usize) {
        self.versions.sort_by_key(|offer| Reverse(offer.version.clone()));
        let mut descending: Vec<_> = self.versions.iter().map(|offer| offer.version.clone()).collect();
        descending.dedup();
        self.deferred += descending.len().saturating_sub(limit);

        let lines = descending.chunk_by(ReleaseVersion::shares_minor_line_with);
        let highest: Vec<_> = lines.clone().filter_map(<[_]>::first).collect();
        let lower = lines.flat_map(|line| line.iter().skip(1));
        let offered: BTreeSet<_> = highest.iter().copied().chain(lower).take(limit).collect();

        self.further_lines =
            self.versions.extract_if(.., |offer| !offered.contains(&offer.version)).collect();
        self.further_lines.retain(|offer| highest.contains(&&offer.version));
    }
}

/// The note about a name that git does not confirm. `None` if the policy excludes the version, or if the tag comes with the
/// promotion of another version.
fn skip_unknown_name(
    names: &TagNames<'_>,
    tag: &Tag,
    version: Option<ReleaseVersion>,
    built_versions: &[ReleaseVersion],
) -> Option<SkippedTag> {
    let (_, rule) = find_release_rule(names.rules, tag)?;
    let cause = match &version {
        Some(version) if !rule.build_filter.accepts_version(version) => return None,
        Some(line) if is_line_of_any(line, built_versions) => {
            (!rule.is_template()).then_some(OfferSkipCause::NameUnconfirmed)?
        }
        Some(version) if names.is_in_any_git_tag(version) => OfferSkipCause::GitTagNotAccepted,
        Some(_) => OfferSkipCause::GitTagMissing,
        None => OfferSkipCause::NameUnconfirmed,
    };
    Some(SkippedTag { tag: tag.clone(), version, cause })
}

/// Whether a tag moves from version to version, or follows a branch, as `latest` and `edge` do. Each run judges such a tag.
pub fn is_channel(rules: &[&ImageRule], tag: &Tag) -> bool {
    find_release_rule(rules, tag)
        .is_some_and(|(_, rule)| rule.kind != TagKind::Immutable && !rule.is_template())
}

/// Whether `versions` in the rule of this tag leaves the version out.
pub(super) fn is_excluded(rules: &[&ImageRule], tag: &Tag, version: &ReleaseVersion) -> bool {
    find_release_rule(rules, tag).is_some_and(|(_, rule)| !rule.build_filter.accepts_version(version))
}

/// Whether a name such as `1.6` is the line of a released version such as 1.6.0, and so no version of its own.
fn is_line_of_any(line: &ReleaseVersion, versions: &[ReleaseVersion]) -> bool {
    let is_in_line =
        |version: &ReleaseVersion| line.equals_or_is_line_of(version) && !line.is_same_as(version);
    versions.iter().any(|version| !version.is_prerelease() && is_in_line(version))
}
