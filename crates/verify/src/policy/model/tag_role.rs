//! Whether a tag belongs to a release or to a candidate. `assemble`, `push`, `--untag`, `status` and all checks use
//! [`find_tag_role`].

use quorate_types::glob::Glob;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{NixSystem, Repository, Tag};

use super::ImageRule;
use super::names::{NameGuess, is_version_tag};
use super::tag::{TagKind, TagRule};
use super::version::{ReleaseVersion, TagTemplate, is_final_version_tag};

/// What a tag is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagRole {
    /// A tag rule governs the tag, so only `promote` writes it.
    Release(TagKind),
    /// A version that no tag rule governs. Users take it for a release, so it can be created once, and never moves.
    Version,
    /// The image of one platform, such as `1.4.2-amd64`, which the rule for versions matches by accident. Build jobs
    /// write it like a candidate tag. Checks and `promote` apply the rule.
    PlatformImage(TagKind),
    /// Any other tag.
    Candidate,
}

impl TagRole {
    /// How the tag may move, if checks compare it with the release that it points to.
    pub fn kind_in_checks(self) -> Option<TagKind> {
        match self {
            Self::Release(kind) | Self::PlatformImage(kind) => Some(kind),
            Self::Version => Some(TagKind::Immutable),
            Self::Candidate => None,
        }
    }
}

impl ImageRule {
    /// How `tag` may move, if checks compare it with the release that it points to.
    pub(crate) fn find_checked_tag_kind(&self, tag: &Tag) -> Option<TagKind> {
        find_tag_role(tag, &[self]).kind_in_checks()
    }

    /// The version in the name of an immutable `tag`, as far as it has one, and the version in a git ref.
    pub fn tag_and_ref_versions(
        &self,
        tag: &Tag,
        git_ref: Option<&str>,
    ) -> Option<(ReleaseVersion, Option<ReleaseVersion>)> {
        let in_tag = match find_tag_role(tag, &[self]) {
            TagRole::Version => ReleaseVersion::from_tag(tag),
            _ => self
                .find_tag_rule(tag)
                .filter(|rule| rule.kind == TagKind::Immutable)?
                .parse_version_in_tag(tag),
        };
        let stated = git_ref.and_then(|git_ref| self.git_tags.parse_version(git_ref));
        Some((in_tag?, stated))
    }
}

/// The role of a tag under the rules for its repository. Without a policy, there are no rules.
pub fn find_tag_role(tag: &Tag, rules: &[&ImageRule]) -> TagRole {
    let is_of_platform = has_candidate_suffix(tag, rules);

    match rules.iter().find_map(|rule| rule.find_tag_rule(tag)) {
        Some(rule) if is_of_platform && (rule.is_template() || is_version_tag(tag)) => {
            TagRole::PlatformImage(rule.kind)
        }
        Some(rule) => TagRole::Release(rule.kind),
        None if is_final_version_tag(tag) => TagRole::Version,
        // Without rules, `1.4` and `1.5.0-rc.1` may be releases too.
        None if rules.is_empty() && is_version_tag(tag) && !is_of_platform => TagRole::Version,
        None => TagRole::Candidate,
    }
}

/// A tag from a registry that lists tags in lower case, with the capitals of the longest spelling that it contains. The
/// spelling `1.5.0-RC1` turns `1.5.0-rc1-alpine` into `1.5.0-RC1-alpine`, but leaves `1.5.0-rc10` alone.
pub fn restore_capitals<'s>(listed: &Tag, spellings: impl IntoIterator<Item = &'s str>) -> Tag {
    let respell = |spelling: &str| -> Option<(usize, Tag)> {
        // A tag cannot contain the `+` of build metadata.
        let spelling = spelling.replace('+', "-");
        let (before, after) = listed.as_str().split_once(&spelling.to_ascii_lowercase())?;
        let is_whole = !before.ends_with(|c: char| c.is_ascii_digit())
            && !after.starts_with(|c: char| c.is_ascii_alphanumeric());
        let tag = format!("{before}{spelling}{after}").parse().ok().filter(|_| is_whole)?;
        Some((spelling.len(), tag))
    };
    // Of two equally long spellings, the one in lower case is the higher one.
    spellings.into_iter().filter_map(respell).max().map_or_else(|| listed.clone(), |(_, tag)| tag)
}

/// Whether the name of a tag has this version or one of its lines, as `1.4.2` and `1.4` do for 1.4.2.
pub fn is_tag_named_after(tag: &Tag, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
    NameGuess::new(tag, rules).list_versions().any(|in_name| in_name.equals_or_is_line_of(version))
}

/// Whether the name of a tag has this version, and not only one of its lines.
pub fn has_whole_version(tag: &Tag, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
    NameGuess::new(tag, rules).list_versions().any(|in_name| in_name.is_whole_name_of(version))
}

/// The version of a commit that a tag has in its name. The versions ascend, so `1.5.0-rc.1` is not read as 1.5.0 with a
/// suffix.
pub fn find_whole_version<'v>(
    tag: &Tag,
    versions: impl IntoIterator<Item = &'v ReleaseVersion>,
    rules: &[&ImageRule],
) -> Option<&'v ReleaseVersion> {
    versions.into_iter().find(|version| has_whole_version(tag, version, rules))
}

/// Whether a tag is named after this version or one of its lines, and its rule accepts the version.
pub fn is_tag_for_version(tag: &Tag, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
    is_tag_named_after(tag, version, rules)
        && rules
            .iter()
            .find_map(|rule| rule.find_tag_rule(tag))
            .is_none_or(|rule| rule.takes_version(tag, version))
}

/// Whether a tag could point to a pre-release. A line such as `1.4` usually cannot.
pub fn accepts_prereleases(tag: &Tag, rules: &[&ImageRule]) -> bool {
    rules.iter().find_map(|rule| rule.find_tag_rule(tag)).is_none_or(TagRule::accepts_prereleases)
}

/// Whether a tag ends in a platform, and the policy has no releases with this ending.
fn has_candidate_suffix(tag: &Tag, rules: &[&ImageRule]) -> bool {
    let Some(system) = NixSystem::from_tag_suffix(tag.as_str()) else { return false };

    let mut endings = vec![system.tag_suffix(), system.as_str()];
    endings.retain(|ending| tag.as_str().ends_with(ending));
    let has_ending = |rule: &TagRule| endings.iter().any(|ending| rule.tags.to_string().contains(ending));
    !rules.iter().any(|rule| rule.single || rule.tag_rules().iter().any(has_ending))
}

/// Whether a policy that does not load may have a rule for a tag: its text has strings for the repository and for the tag.
/// A version needs no such string, because a policy without tag rules governs it too.
pub fn may_govern_tag(policy_text: &str, repository: &Repository, tag: &Tag) -> bool {
    let strings = || policy_text.split(['"', '\'']);
    let covers_repository =
        |text: &str| RepositoryPattern::parse(text).is_ok_and(|pattern| pattern.covers(repository));
    let matches_tag = |text: &str| match TagTemplate::parse(text) {
        Some(template) => template.matches(tag.as_str(), true),
        None => Glob::new(text).matches(tag.as_str()),
    };

    strings().any(covers_repository)
        && (find_tag_role(tag, &[]) == TagRole::Version || strings().any(matches_tag))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::tests::samples::sample_policy;

    const VERSIONS: &str =
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = 'latest*', rule = 'newest' }]";
    const RELEASE: TagRole = TagRole::Release(TagKind::Immutable);
    const PLATFORM_IMAGE: TagRole = TagRole::PlatformImage(TagKind::Immutable);

    #[track_caller]
    fn assert_roles(rules: &str, tags: &str, expected: TagRole) {
        let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
        for tag in tags.split(' ') {
            let role = find_tag_role(&tag.parse().unwrap(), &[&policy.image_rules()[0]]);
            assert_eq!(role, expected, "{tag} with {rules:?}");
        }
    }

    #[test]
    fn a_final_version_is_protected_under_every_policy() {
        assert_roles("", "2.0.7 v2.0.7 1.4 1.5.0-rc.1", RELEASE);
        assert_roles(VERSIONS, "2.0.7 1.5.0-rc.1", RELEASE);
        assert_roles(VERSIONS, "v2.0.7 v0.2.1.0 v2026.03.16", TagRole::Version);
        assert_roles(VERSIONS, "v2.0 v2 v2.0.7-rc.1 v2.0.7rc1 git-v2.0.7 pr-12", TagRole::Candidate);

        let with_v = "tag = [{ name = 'v{version}', rule = 'immutable' }]";
        assert_roles(with_v, "2.0.7", TagRole::Version);
        assert_roles(with_v, "2026-03-16 57", TagRole::Candidate);
    }

    #[test]
    fn a_version_with_the_suffix_of_a_platform_is_no_release() {
        assert_roles("", "1.4.2-amd64 v1.4-arm64 1.4.2-x86_64-linux", PLATFORM_IMAGE);
        assert_roles(VERSIONS, "1.4.2-amd64 1.5.0-rc.1-arm64", PLATFORM_IMAGE);
        assert_roles(
            "tag = [{ name = 'web-{version}', rule = 'immutable' }]",
            "web-1.4.2-amd64",
            PLATFORM_IMAGE,
        );
        assert_roles(VERSIONS, "v1.4.2-amd64", TagRole::Candidate);
        assert_roles(VERSIONS, "1.4.2-alpine", RELEASE);
        assert_roles(VERSIONS, "latest-arm64", TagRole::Release(TagKind::Newest));
    }

    #[test]
    fn a_policy_can_release_the_images_of_platforms() {
        let for_arm64 = "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{version}-arm64', rule = 'immutable' }]";
        assert_roles(for_arm64, "1.4.2-arm64", RELEASE);
        assert_roles(for_arm64, "1.4.2-amd64", PLATFORM_IMAGE);
        assert_roles("single = true", "1.4.2-amd64", RELEASE);
    }

    #[test]
    fn without_a_policy_each_version_is_protected() {
        let role = |tag: &str| find_tag_role(&tag.parse().unwrap(), &[]);
        assert_eq!(["1.4.2", "v1.4", "1.5.0-rc.1"].map(role), [TagRole::Version; 3]);
        assert_eq!(["1.4.2-amd64", "91bcabc", "git-v1.4.2"].map(role), [TagRole::Candidate; 3]);
    }

    #[test]
    fn a_tag_is_for_the_versions_in_its_name_that_its_rule_accepts() {
        let lines = VERSIONS.replace("'latest*'", "'{major}.{minor}'");
        let policy = sample_policy(&format!("quorum = 2\n{lines}"), "");
        let list_tags = |version: &str| {
            let version = ReleaseVersion::parse(version).unwrap();
            let tags = ["1.5.0", "v1.5.0", "1.5.0-rc.1", "1.5", "1.4", "latest"].into_iter();
            let fits =
                |tag: &&str| is_tag_for_version(&tag.parse().unwrap(), &version, &[&policy.image_rules()[0]]);
            tags.filter(fits).collect::<Vec<_>>()
        };

        assert_eq!(list_tags("1.5.0"), ["1.5.0", "v1.5.0", "1.5"]);
        assert_eq!(list_tags("1.5.0-rc.1"), ["1.5.0-rc.1"]);
    }

    #[test]
    fn checks_know_every_role_but_candidates() {
        let roles = [TagRole::Release(TagKind::Newest), TagRole::Version, PLATFORM_IMAGE, TagRole::Candidate];
        let immutable = Some(TagKind::Immutable);
        assert_eq!(roles.map(TagRole::kind_in_checks), [Some(TagKind::Newest), immutable, immutable, None]);
    }

    #[test]
    fn a_broken_policy_only_matters_for_the_tags_that_it_mentions() {
        let text = "[[image]\nrepository = \"ghcr.io/acme/*\"\ntag = [{ name = 'stable' }, { name = 'web-{version}' }, 'rc-*'";
        let may_govern = |repository: &str, tag: &str| {
            may_govern_tag(text, &repository.parse().unwrap(), &tag.parse().unwrap())
        };

        assert_eq!(
            ["stable", "web-1.4.2", "rc-1", "1.4.2"].map(|tag| may_govern("ghcr.io/acme/app", tag)),
            [true; 4]
        );
        assert!(!may_govern("ghcr.io/acme/app", "pr-12"));
        assert!(!may_govern("ghcr.io/other/app", "stable"));
    }
}
