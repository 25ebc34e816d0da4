//! The release that the name of an immutable tag promises, given the git tags.
//!
//! Under a rule with `*`, and under the default rule, the votes do not fix the name of a tag. If such a name reads as a
//! version, it must spell the git tag, the version or the commit of its release. Otherwise CI could get 1.0.0 published as
//! `v9.9.9`.
//!
//! If a name has hashes with a letter, one of them must be the voted commit, unless a template or the version's git tag
//! contains them (invariant 49).

use quorate_types::oci::Tag;

use super::forge_tags::{ForgeTags, TaggedVersions};
use crate::attestation::CommitHash;
use crate::policy::model::ImageRule;
use crate::policy::model::names::{
    NameGuess, is_commit_hash, is_named_by_hash, list_commit_words, reads_as_commit, reads_as_version,
};
use crate::policy::model::tag::{TagKind, TagRule};
use crate::policy::model::tag_role::{TagRole, find_tag_role, restore_capitals};
use crate::policy::model::version::{ReleaseVersion, is_final_version_tag};

/// Reads the names of tags.
pub struct TagNames<'a> {
    /// The rules for the public repository.
    pub rules: &'a [&'a ImageRule],
    pub git_tags: &'a ForgeTags,
    pub git_versions: TaggedVersions,
}

/// What the name of an immutable tag promises.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagName {
    /// A version that git has.
    Version(VersionOffer),
    /// A git tag of this commit from which the policy reads no version, such as `RELEASE.2025-07-21T05-28-08Z`.
    GitTag(CommitHash),
    /// A commit, as in `sha-5f1c2d9`.
    Commit,
    /// The name reads as a version that git does not have. `None` for a build number or a dashed date.
    Unknown(Option<ReleaseVersion>),
    /// The name promises nothing, as `release-spring`.
    Free,
}

/// A tag with a version that git has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionOffer {
    pub tag: Tag,
    pub version: ReleaseVersion,
    /// The commits that git gives this version. Git tags such as `v1.1.0` and `v1.1.0+x` can disagree.
    pub commits: Vec<CommitHash>,
    pub spelling: VersionSpelling,
}

/// How a tag has its version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VersionSpelling {
    /// By a template, or as its whole name, with an optional `v`.
    Plain,
    /// At the end of its name, as in `release-1.4.2` or `alpine-1.4.2`.
    WithPrefix,
    /// As the whole git tag: `v1.30.2-k3s1` for `v1.30.2+k3s1`.
    GitTag,
    /// Before a suffix, as in `1.4.2-alpine`. The name may also belong to a later commit, as `1.4.2-3-g5f1c2d9` does.
    WithSuffix,
}

impl<'a> TagNames<'a> {
    pub fn new(rules: &'a [&'a ImageRule], git_tags: &'a ForgeTags) -> Self {
        Self { rules, git_tags, git_versions: git_tags.list_versions(rules) }
    }

    /// `None` for a moving tag, and for the tag of a branch's build that has no hash.
    pub fn read(&self, tag: &Tag) -> Option<TagName> {
        let (image, rule) = find_release_rule(self.rules, tag)?;
        if rule.kind != TagKind::Immutable {
            return None;
        }
        if !rule.build_filter.accepts_git_tags() {
            if list_commit_words(tag.as_str()).any(is_commit_hash) {
                return Some(TagName::Commit);
            }
            // Beside the tags of versions, a build of `main` must not be named `v8.8.8`.
            let has_versions = (image.tag_rules().iter())
                .any(|other| other.kind == TagKind::Immutable && other.build_filter.accepts_git_tags());
            return (has_versions && is_final_version_tag(tag)).then_some(TagName::Unknown(None));
        }

        let NameGuess { version, readings, .. } = NameGuess::under_rule(tag, Some(rule));
        if !rule.is_template() {
            return Some(self.read_without_template(image, tag, readings));
        }
        let offer = version.clone().and_then(|version| self.offer(tag, version, VersionSpelling::Plain));
        Some(offer.map_or(TagName::Unknown(version), TagName::Version))
    }

    fn read_without_template(&self, image: &ImageRule, tag: &Tag, versions: Vec<ReleaseVersion>) -> TagName {
        let name = tag.as_str();
        let in_git = versions.iter().filter(|_| !is_named_by_hash(name)).find_map(|version| {
            let spelling = match name.strip_suffix(&version.to_string()) {
                Some("" | "v") => VersionSpelling::Plain,
                Some(_) => VersionSpelling::WithPrefix,
                None => VersionSpelling::WithSuffix,
            };
            self.offer(tag, version.clone(), spelling)
        });

        match (in_git, self.read_as_git_tag(image, tag)) {
            (Some(offer), _) if offer.spelling != VersionSpelling::WithSuffix => TagName::Version(offer),
            (_, Some(as_git_tag)) => as_git_tag,
            (Some(offer), None) => TagName::Version(offer),
            _ if reads_as_commit(name) => TagName::Commit,
            _ if reads_as_version(name) => {
                TagName::Unknown(versions.into_iter().next().filter(ReleaseVersion::is_usual))
            }
            _ => TagName::Free,
        }
    }

    fn read_as_git_tag(&self, image: &ImageRule, tag: &Tag) -> Option<TagName> {
        if !reads_as_version(tag.as_str()) {
            return None;
        }

        let mut git_tags = self.git_tags.iter();
        let (git_ref, commit) =
            git_tags.find(|(git_ref, _)| spells_git_tag(tag, git_ref) && image.allows_ref(Some(git_ref)))?;
        let Some(version) = image.parse_version_of_ref(git_ref) else {
            return Some(TagName::GitTag(commit.clone()));
        };

        // A moving git tag such as `v1.4` beside `v1.4.2` gives no offer.
        let offer = self.offer(tag, version, VersionSpelling::GitTag)?;
        Some(TagName::Version(VersionOffer { commits: vec![commit.clone()], ..offer }))
    }

    /// `None` if git does not have the version.
    pub(super) fn offer(
        &self,
        tag: &Tag,
        version: ReleaseVersion,
        spelling: VersionSpelling,
    ) -> Option<VersionOffer> {
        let commits = self.git_versions.list_commits(&version);
        (!commits.is_empty()).then(|| VersionOffer { tag: tag.clone(), version, commits, spelling })
    }

    /// The version in the name of an immutable tag, whether git has it or not.
    pub fn find_version(&self, tag: &Tag) -> Option<ReleaseVersion> {
        match self.read(tag)? {
            TagName::Version(offer) => Some(offer.version),
            TagName::Unknown(version) => version,
            TagName::GitTag(_) | TagName::Commit | TagName::Free => None,
        }
    }

    /// Whether any git tag ends in this version, even if the policy does not accept that git tag.
    pub(super) fn is_in_any_git_tag(&self, version: &ReleaseVersion) -> bool {
        self.git_tags.iter().any(|(git_ref, _)| {
            ReleaseVersion::find_in_name(git_ref).is_some_and(|(_, tagged)| tagged.is_same_as(version))
        })
    }

    /// Gives the tags of a registry that lists them in lower case the capitals of their git tags.
    pub fn restore_capitals<T: FromIterator<Tag>>(&self, listed: impl IntoIterator<Item = Tag>) -> T {
        let mut spellings = Vec::new();
        for (git_ref, _) in self.git_tags.iter().filter(|(git_ref, _)| git_ref.contains(char::is_uppercase)) {
            let name = git_ref.trim_start_matches("refs/tags/");
            spellings.push(name.strip_prefix('v').unwrap_or(name).to_owned());
            let versions = self.rules.iter().filter_map(|rule| rule.parse_version_of_ref(git_ref));
            spellings.extend(versions.map(|version| version.to_string()));
        }

        // Git may also have the same name without capitals.
        spellings.retain(|spelling| {
            let lower_case = spelling.to_lowercase();
            self.git_tags.iter().all(|(git_ref, _)| !git_ref.ends_with(&lower_case))
        });
        listed.into_iter().map(|tag| restore_capitals(&tag, spellings.iter().map(String::as_str))).collect()
    }
}

/// The rules of a tag that `promote` writes.
pub(super) fn find_release_rule<'a>(
    rules: &[&'a ImageRule],
    tag: &Tag,
) -> Option<(&'a ImageRule, &'a TagRule)> {
    let found = rules.iter().find_map(|image| Some((*image, image.find_tag_rule(tag)?)));
    found.filter(|_| matches!(find_tag_role(tag, rules), TagRole::Release(_)))
}

/// Whether the tag is the git tag, with `-` for `+`. Either may lack the `v`.
pub(super) fn spells_git_tag(tag: &Tag, git_ref: &str) -> bool {
    let Some(git_tag) = git_ref.strip_prefix("refs/tags/") else { return false };
    let [own, of_git] = [tag.as_str(), git_tag].map(|name| name.strip_prefix('v').unwrap_or(name));
    own.chars().eq(of_git.chars().map(|c| if c == '+' { '-' } else { c }))
}

/// Whether a name has hashes with a letter, and none of them is this commit.
pub(super) fn spells_other_commit(name: &str, commit: &CommitHash) -> bool {
    let mut hashes = list_commit_words(name).filter(|word| is_commit_hash(word)).peekable();
    hashes.peek().is_some() && !hashes.any(|hash| commit.as_str().starts_with(hash))
}
