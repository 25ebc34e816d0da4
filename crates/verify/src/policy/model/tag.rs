//! The tags that a policy governs, and how they may move.

use std::collections::BTreeSet;
use std::fmt;
use std::num::NonZeroU32;

pub use quorate_types::glob::Glob;
use quorate_types::oci::Tag;
use semver::VersionReq;

use super::git_refs::matches_ref;
use super::version::{GitTagTemplate, ReleaseVersion, TagTemplate, is_final_version_tag};

/// Sorts the releases that a tag may name: by version, then by sequence.
pub type ReleaseOrder = (Option<ReleaseVersion>, u64);

/// How a tag may move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagKind {
    /// The tag never moves. It always names the same image.
    Immutable,
    /// The tag only moves to releases of a higher sequence.
    Forward,
    /// The tag names the newest release of those that it takes. An older release is still approved, but does
    /// not move the tag.
    Newest,
}

impl TagKind {
    /// The name in a policy.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Immutable => "immutable",
            Self::Forward => "forward",
            Self::Newest => "newest",
        }
    }
}

/// A rule for the tags that match a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagRule {
    /// The tags that the rule applies to.
    pub tags: TagPattern,
    /// How the tags may move.
    pub kind: TagKind,
    /// The quorum that a release needs to have these tags.
    pub required_quorum: RequiredQuorum,
    /// The builds whose releases the tags take.
    pub build_filter: BuildFilter,
    /// Patterns of other rules that take precedence for their tags, such as `{version}-cuda` over
    /// `{version}`.
    pub(crate) overriding_patterns: Vec<TagPattern>,
}

/// Selects the builds whose releases a tag takes. The default is any build.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BuildFilter {
    /// The flake attributes that may be built. Empty: any.
    pub targets: BTreeSet<String>,
    /// Patterns for the git ref of the votes. Empty: any ref, or none.
    pub refs: Vec<Glob>,
    /// The range for the version in the git tag of the votes.
    pub versions: Option<VersionReq>,
    /// How the git tags are written.
    pub git_tags: GitTagTemplate,
    /// Whether a tag that names the newest release also takes pre-releases.
    pub prereleases: bool,
}

/// Why a tag cannot name a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TagMismatch {
    /// The policy has no rule for the tag.
    NoRule,
    /// The tag takes builds of other targets, git refs or versions.
    BuildFilter,
    /// The tag's name contains another version.
    Version,
    /// The tag does not take pre-releases.
    Prerelease,
}

impl TagRule {
    /// Whether the rule applies to `tag`, if no earlier rule does.
    pub fn matches(&self, tag: &Tag) -> bool {
        self.applies_to(tag, false)
    }

    fn applies_to(&self, tag: &Tag, allow_any_version: bool) -> bool {
        let matches = |pattern: &TagPattern| pattern.matches(tag.as_str(), allow_any_version);
        matches(&self.tags) && !self.overriding_patterns.iter().any(matches)
    }

    /// The highest of the `versions` of a commit that counts for `tag`, if the tag accepts the commit. For `1.4`, only
    /// versions of this line count. `passes_build_filter` tells whether the tag takes builds of the commit's target
    /// and git ref.
    ///
    /// `promote`, `verify` and the release log all use this to decide which tags a release may have.
    pub(crate) fn accepted_version<'a>(
        &self,
        tag: &Tag,
        passes_build_filter: bool,
        versions: &'a [ReleaseVersion],
    ) -> Result<Option<&'a ReleaseVersion>, TagMismatch> {
        if !passes_build_filter {
            return Err(TagMismatch::BuildFilter);
        }

        let mut versions: Vec<&ReleaseVersion> = versions.iter().collect();
        if let TagPattern::Named(template) = &self.tags {
            versions.retain(|version| template.format_tag(version).as_deref() == Some(tag.as_str()));
            if versions.is_empty() {
                return Err(TagMismatch::Version);
            }
        }

        let is_prerelease = !versions.is_empty() && versions.iter().all(|version| version.is_prerelease());
        if is_prerelease && !self.accepts_prereleases() {
            return Err(TagMismatch::Prerelease);
        }

        Ok(self.highest_version(versions))
    }

    /// Whether `tag` could point to a release of this version.
    pub(crate) fn takes_version(&self, tag: &Tag, version: &ReleaseVersion) -> bool {
        self.accepted_version(tag, true, std::slice::from_ref(version)) == Ok(Some(version))
    }

    /// The highest of these versions that the rule takes.
    pub(crate) fn highest_version<'a>(
        &self,
        versions: impl IntoIterator<Item = &'a ReleaseVersion>,
    ) -> Option<&'a ReleaseVersion> {
        versions.into_iter().filter(|version| self.accepts_version(version)).max()
    }

    /// Whether the rule takes a release of this version.
    pub(crate) fn accepts_version(&self, version: &ReleaseVersion) -> bool {
        (!version.is_prerelease() || self.accepts_prereleases()) && self.build_filter.accepts_version(version)
    }

    /// Whether the names of the tags follow from a version, as in `{major}.{minor}`.
    pub(crate) fn is_template(&self) -> bool {
        matches!(self.tags, TagPattern::Named(_))
    }

    /// Whether the name of `tag` must fit a version of its release, although the rule has no placeholder. A rule with `*`
    /// compares nothing, and neither does a rule that only follows branches.
    pub(crate) fn reads_version_from(&self, tag: &Tag) -> bool {
        match &self.tags {
            TagPattern::Version => true,
            TagPattern::Glob(glob) => {
                glob.is_exact() && is_final_version_tag(tag) && self.build_filter.accepts_git_tags()
            }
            TagPattern::Named(_) => false,
        }
    }

    pub(crate) fn accepts_prereleases(&self) -> bool {
        self.kind != TagKind::Newest || self.build_filter.prereleases
    }

    /// The version in the name of a tag, if the name contains a whole one.
    pub(crate) fn parse_version_in_tag(&self, tag: &Tag) -> Option<ReleaseVersion> {
        match &self.tags {
            TagPattern::Named(template) => template.parse_version(tag.as_str()),
            _ => ReleaseVersion::from_tag(tag),
        }
    }

    /// The tag that the rule gives to a release of `version`, if its name is fixed or follows from the
    /// version.
    pub fn derive_tag(&self, version: Option<&ReleaseVersion>) -> Option<Tag> {
        let name = match &self.tags {
            TagPattern::Glob(glob) => glob.is_exact().then(|| glob.as_str().to_owned()),
            TagPattern::Named(template) => version.and_then(|version| template.format_tag(version)),
            TagPattern::Version => version.map(ToString::to_string),
        };
        name.and_then(|name| name.parse().ok())
    }
}

impl BuildFilter {
    /// Whether the tag takes builds of `target`.
    pub(crate) fn accepts_target(&self, target: Option<&str>) -> bool {
        self.targets.is_empty() || target.is_some_and(|target| self.targets.contains(target))
    }

    /// Whether no target is in both feeds.
    pub(crate) fn has_disjoint_targets(&self, other: &Self) -> bool {
        !self.targets.is_empty() && !other.targets.is_empty() && self.targets.is_disjoint(&other.targets)
    }

    /// Whether the tag takes releases of any git ref, and those without one.
    pub fn accepts_any_ref(&self) -> bool {
        self.refs.is_empty() && self.versions.is_none()
    }

    /// Whether the tag takes some git tags. Otherwise it follows branches, and versions mean nothing to it.
    pub fn accepts_git_tags(&self) -> bool {
        let git_tags = Glob::new("refs/tags/*");
        self.refs.is_empty() || self.refs.iter().any(|pattern| pattern.overlaps(&git_tags))
    }

    /// Whether the tag takes a vote with this `ref`.
    pub fn accepts_ref(&self, git_ref: Option<&str>) -> bool {
        let Some(git_ref) = git_ref else { return self.accepts_any_ref() };
        let version = || self.git_tags.parse_version(git_ref);
        (self.refs.is_empty()
            || self.refs.iter().any(|glob| matches_ref(glob.as_str(), git_ref, &self.git_tags)))
            && (self.versions.is_none() || version().is_some_and(|version| self.accepts_version(&version)))
    }

    pub(crate) fn accepts_version(&self, version: &ReleaseVersion) -> bool {
        self.versions.as_ref().is_none_or(|range| range.matches(&version.to_semver()))
    }
}

impl fmt::Display for BuildFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let refs: Vec<&str> = self.refs.iter().map(Glob::as_str).collect();
        if !self.targets.is_empty() {
            let targets: Vec<&str> = self.targets.iter().map(String::as_str).collect();
            write!(f, "the target {}", targets.join(", "))?;
            if self.accepts_any_ref() {
                return Ok(());
            }
            f.write_str(" and ")?;
        }

        match (&refs[..], &self.versions) {
            ([], None) => f.write_str("any ref"),
            ([], Some(range)) => write!(f, "git tags of the versions {range}"),
            (_, None) => f.write_str(&refs.join(", ")),
            (_, Some(range)) => write!(f, "{}, of the versions {range}", refs.join(", ")),
        }
    }
}

/// The quorum of a release or a tag, and the environment that requires it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredQuorum {
    /// How many operators must agree.
    pub quorum: NonZeroU32,
    /// The environment, if the rule has environments.
    pub environment: Option<String>,
}

/// The tags that a rule applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagPattern {
    /// Tags that match a glob.
    Glob(Glob),
    /// Tags that are named by the version of their release.
    Named(TagTemplate),
    /// Tags that look like a version: they begin with a digit, or with `v` and a digit.
    Version,
}

impl fmt::Display for TagPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Glob(glob) => f.write_str(glob.as_str()),
            Self::Named(template) => template.fmt(f),
            Self::Version => f.write_str("versions"),
        }
    }
}

impl TagPattern {
    /// How specific the pattern is. If two patterns match a tag, the more specific one applies.
    pub(crate) fn specificity(&self) -> usize {
        match self {
            Self::Glob(glob) if glob.is_exact() => usize::MAX,
            Self::Glob(glob) => 2 * glob.as_str().replace('*', "").len(),
            Self::Named(template) => template.specificity(),
            Self::Version => 0,
        }
    }

    /// Whether both patterns match some tag, and neither is more specific.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Glob(one), Self::Glob(two)) => {
                one.overlaps(two) && one.is_superset_of(two) == two.is_superset_of(one)
            }
            _ => self == other,
        }
    }

    /// Whether the pattern matches every tag that the other one matches.
    pub(crate) fn is_superset_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Glob(wide), Self::Glob(narrow)) => wide.is_superset_of(narrow),
            (Self::Glob(wide), Self::Named(template)) => wide.is_superset_of(&template.to_glob()),
            (Self::Named(one), Self::Named(other)) => one == other,
            _ => false,
        }
    }

    /// Whether the pattern matches `tag`. With `allow_any_version`, a `{version}` may have any form.
    pub(super) fn matches(&self, tag: &str, allow_any_version: bool) -> bool {
        match self {
            Self::Glob(glob) => glob.matches(tag),
            Self::Named(template) => template.matches(tag, allow_any_version),
            Self::Version => {
                tag.strip_prefix('v').unwrap_or(tag).bytes().next().is_some_and(|b| b.is_ascii_digit())
            }
        }
    }
}

/// The rules of an image without `[[image.tag]]`: `latest` names the newest release, and versions never move.
pub(crate) fn default_tag_rules(quorum: &RequiredQuorum, git_tags: &GitTagTemplate) -> Vec<TagRule> {
    let for_versions = default_version_rule(quorum, git_tags);
    let for_latest = TagRule {
        tags: TagPattern::Glob(Glob::new("latest")),
        kind: TagKind::Newest,
        ..for_versions.clone()
    };
    vec![for_latest, for_versions]
}

/// The rule for the version tags of an image without `[[image.tag]]`.
pub(crate) fn default_version_rule(quorum: &RequiredQuorum, git_tags: &GitTagTemplate) -> TagRule {
    TagRule {
        tags: TagPattern::Version,
        kind: TagKind::Immutable,
        required_quorum: quorum.clone(),
        build_filter: BuildFilter { git_tags: git_tags.clone(), ..BuildFilter::default() },
        overriding_patterns: Vec::new(),
    }
}

/// The first of `rules` that applies to `tag`. A tag such as `1.4` may be a line, and `2026-03-16` a nightly build. Such
/// tags, and `1.5.0rc1`, only count as a whole version if no other rule matches.
pub(crate) fn find_tag_rule<'a, T>(
    rules: &'a [T],
    to_rule: impl Fn(&T) -> &TagRule,
    tag: &Tag,
) -> Option<&'a T> {
    let find_first = |any_version| rules.iter().find(|one| to_rule(one).applies_to(tag, any_version));
    find_first(false).or_else(|| find_first(true))
}

/// The tags that have a whole version in their names.
pub(crate) fn derive_version_tags<'a>(
    rules: impl IntoIterator<Item = &'a TagRule>,
    target: Option<&str>,
    version: &ReleaseVersion,
) -> Vec<Tag> {
    let mut tags = Vec::new();
    for tag_rule in rules.into_iter().filter(|tag_rule| tag_rule.build_filter.accepts_target(target)) {
        let names = match &tag_rule.tags {
            TagPattern::Named(template) => Vec::from_iter(template.format_tag(version)),
            TagPattern::Version | TagPattern::Glob(_) => vec![version.to_string(), format!("v{version}")],
        };

        for tag in names.iter().filter_map(|name| name.parse::<Tag>().ok()) {
            let is_governed = tag_rule.is_template() || tag_rule.matches(&tag);
            if is_governed && tag_rule.parse_version_in_tag(&tag).is_some() {
                tags.push(tag);
            }
        }
    }
    tags
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_latest_is_the_newest_release_and_versions_never_move() {
        let rules = default_tag_rules(
            &RequiredQuorum { quorum: NonZeroU32::MIN, environment: None },
            &GitTagTemplate::default(),
        );
        let kind =
            |tag: &str| find_tag_rule(&rules, |rule| rule, &tag.parse().unwrap()).map(|rule| rule.kind);
        assert_eq!(kind("latest"), Some(TagKind::Newest));
        assert_eq!(kind("1.0.0"), Some(TagKind::Immutable));
        assert_eq!(kind("v2"), Some(TagKind::Immutable));
        assert_eq!(kind("git-0123"), None);
        assert_eq!(kind("vnext"), None);
    }

    #[test]
    fn a_feed_selects_refs_and_versions() {
        let build_filter = |refs: &[&str], versions: &str| BuildFilter {
            refs: refs.iter().map(|glob| Glob::new(glob)).collect(),
            versions: (!versions.is_empty()).then(|| versions.parse().unwrap()),
            ..BuildFilter::default()
        };
        for (build_filter, yes, no) in [
            (build_filter(&[], ""), vec![None, Some("refs/heads/main")], vec![]),
            (
                build_filter(&["refs/tags/v*"], ""),
                vec![Some("refs/tags/v1"), Some("refs/tags/vnext")],
                vec![None, Some(""), Some("refs/tags/1"), Some("x/refs/tags/v1"), Some("refs/heads/v1")],
            ),
            (
                build_filter(&[], ">=1, <2"),
                vec![Some("refs/tags/v1.0.0"), Some("refs/tags/1.9.3"), Some("refs/tags/v1.2.3+build")],
                vec![
                    None,
                    Some("refs/tags/v2.0.0"),
                    Some("refs/tags/v0.9.9"),
                    Some("refs/tags/v2.5"),
                    Some("refs/tags/vv1.5.0"),
                    Some("refs/tags/v1.5.0-rc.1"),
                    Some("refs/heads/v1.5.0"),
                    Some("v1.5.0"),
                ],
            ),
            (
                build_filter(&["refs/tags/v*"], "^1"),
                vec![Some("refs/tags/v1.0.0")],
                vec![Some("refs/tags/1.0.0"), Some("refs/tags/v2.0.0")],
            ),
        ] {
            for git_ref in yes {
                assert!(build_filter.accepts_ref(git_ref), "{build_filter} {git_ref:?}");
            }
            for git_ref in no {
                assert!(!build_filter.accepts_ref(git_ref), "{build_filter} {git_ref:?}");
            }
        }
    }
}
