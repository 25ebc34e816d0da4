//! The git tags that a project has now, as `git ls-remote --tags` prints them.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use crate::attestation::CommitHash;
use crate::policy::decision::approval::Approval;
use crate::policy::model::ImageRule;
use crate::policy::model::version::ReleaseVersion;

/// The length of an abbreviated commit hash.
const MIN_COMMIT_DIGITS: usize = 7;

/// The commit of each git tag, by its full name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForgeTags(BTreeMap<String, CommitHash>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {0} is not a hash and a git ref")]
pub struct ForgeTagsError(usize);

/// The versions that git tags give each commit.
#[derive(Debug, Clone, Default)]
pub struct TaggedVersions(BTreeMap<String, Vec<ReleaseVersion>>);

impl FromStr for ForgeTags {
    type Err = ForgeTagsError;

    fn from_str(text: &str) -> Result<Self, ForgeTagsError> {
        let mut commits = BTreeMap::new();
        for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim_ascii().is_empty()) {
            let mut words = line.split_ascii_whitespace();
            let (Some(Ok(hash)), Some(name), None) =
                (words.next().map(str::parse), words.next(), words.next())
            else {
                return Err(ForgeTagsError(index + 1));
            };

            // An annotated tag has two lines: its own object, and with `^{}` its commit.
            if let Some(annotated) = name.strip_suffix("^{}") {
                commits.insert(annotated.to_owned(), hash);
            } else {
                commits.entry(name.to_owned()).or_insert(hash);
            }
        }
        Ok(Self(commits))
    }
}

impl ForgeTags {
    /// The git tags that point to this commit.
    #[must_use]
    pub fn pointing_to(&self, commit: &CommitHash) -> Self {
        let own = self.0.iter().filter(|(_, target)| *target == commit);
        Self(own.map(|(name, target)| (name.clone(), target.clone())).collect())
    }

    /// Removes the git tags that `other` does not have at the same commit.
    pub fn retain_common(&mut self, other: &Self) {
        self.0.retain(|git_ref, commit| other.find_commit(git_ref) == Some(commit));
    }

    /// Each git tag by its full name, with its commit.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &CommitHash)> {
        self.0.iter().map(|(git_ref, commit)| (git_ref.as_str(), commit))
    }

    /// The git tags that the quorum states, and that point to its commit.
    pub(super) fn list_voted_tags<'a>(&'a self, approval: &'a Approval) -> impl Iterator<Item = &'a str> {
        let stated = approval.confirmed_refs.iter().map(String::as_str);
        stated.filter(|git_ref| self.find_commit(git_ref) == Some(approval.commit()))
    }

    pub(super) fn find_commit(&self, git_ref: &str) -> Option<&CommitHash> {
        self.0.get(git_ref)
    }

    /// Whether the git tag that the votes state for `version` points to their commit. Another git tag of that version does
    /// not count: `v1.1.0+x` is often not protected, and could bring back a replaced commit.
    pub fn has_voted_tag(&self, approval: &Approval, version: &ReleaseVersion) -> bool {
        let Some(stated) = approval.refs_by_version().get(version) else { return false };
        let is_in_git = |git_ref: &String| self.find_commit(git_ref) == Some(approval.commit());

        let mut confirmed =
            stated.iter().filter(|git_ref| approval.confirmed_refs.contains(*git_ref)).peekable();
        if confirmed.peek().is_some() {
            return confirmed.any(is_in_git);
        }
        // The builders spell the version differently, and one of them must not choose the git tag.
        !stated.is_empty() && stated.iter().all(is_in_git)
    }

    /// The versions of an approval that lack [the git tag of their votes](Self::has_voted_tag).
    pub fn list_untagged_versions(&self, approval: &Approval) -> Vec<ReleaseVersion> {
        let versions = approval.refs_by_version().keys();
        versions.filter(|version| !self.has_voted_tag(approval, version)).cloned().collect()
    }

    /// A git tag with a version that only one of two git repositories has, or that points to different commits in them.
    pub fn find_difference<'a>(&'a self, other: &'a Self, rules: &[&ImageRule]) -> Option<&'a str> {
        let has_version =
            |git_ref: &str| rules.iter().any(|rule| rule.parse_version_of_ref(git_ref).is_some());
        let mut refs = self.0.keys().chain(other.0.keys()).map(String::as_str);
        refs.find(|git_ref| self.find_commit(git_ref) != other.find_commit(git_ref) && has_version(git_ref))
    }

    /// The versions in the git tags whose votes these rules accept.
    pub fn list_versions(&self, rules: &[&ImageRule]) -> TaggedVersions {
        let mut versions = TaggedVersions::default();
        for (git_ref, commit) in &self.0 {
            for version in rules.iter().filter_map(|rule| rule.parse_version_of_ref(git_ref)) {
                versions.0.entry(commit.to_string()).or_default().push(version);
            }
        }
        versions
    }
}

impl TaggedVersions {
    pub fn of_commit(&self, commit: &CommitHash) -> &[ReleaseVersion] {
        self.0.get(commit.as_str()).map_or_default(Vec::as_slice)
    }

    pub fn contains(&self, commit: &CommitHash, version: &ReleaseVersion) -> bool {
        self.of_commit(commit).iter().any(|tagged| tagged.is_same_as(version))
    }

    /// All versions, at any commit.
    pub fn list_all(&self) -> BTreeSet<&ReleaseVersion> {
        self.0.values().flatten().collect()
    }

    /// The commits that have this version, unless it is only their moving git tag, such as `v1.4` beside `v1.4.2`.
    pub(super) fn list_commits(&self, version: &ReleaseVersion) -> Vec<CommitHash> {
        let has_version = |versions: &[ReleaseVersion]| {
            versions.iter().any(|tagged| tagged.is_same_as(version)) && !version.is_line_among(versions)
        };
        let commits = self.0.iter().filter(|(_, versions)| has_version(versions));
        commits.filter_map(|(commit, _)| commit.parse().ok()).collect()
    }

    /// The number of versions, without moving git tags.
    pub fn count_versions(&self) -> usize {
        let whole = self.0.values().flat_map(|all| all.iter().filter(|version| !version.is_line_among(all)));
        whole.collect::<BTreeSet<_>>().len()
    }

    /// The versions that the scheduled job would release for the commit that begins with these digits. It leaves out moving
    /// git tags, and a pre-release whose commit has a higher version.
    pub fn list_due_versions(&self, digits: &str) -> Vec<&ReleaseVersion> {
        let next = self.0.range(digits.to_owned()..).next();
        let found =
            next.filter(|(commit, _)| digits.len() >= MIN_COMMIT_DIGITS && commit.starts_with(digits));
        let Some((_, versions)) = found else { return Vec::new() };

        let is_due = |version: &&ReleaseVersion| {
            !version.is_line_among(versions)
                && (!version.is_prerelease() || versions.iter().max() == Some(*version))
        };
        versions.iter().filter(is_due).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn other_text_is_refused_with_its_line() {
        let line = format!("{}\trefs/tags/v1.0.0", "a".repeat(40));
        assert_eq!(format!("{line}\r\n\r\n").parse::<ForgeTags>().unwrap().0.len(), 1);
        assert!("".parse::<ForgeTags>().unwrap().0.is_empty());

        for other in ["v1.0.0", "aaaaaaa refs/tags/v1.0.0", "fatal: no such repository", &format!("{line} x")]
        {
            assert_eq!(format!("{line}\n{other}").parse::<ForgeTags>(), Err(ForgeTagsError(2)), "{other}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn each_git_tag_has_its_commit_in_any_order_of_lines(
            tags in prop::collection::btree_map("refs/tags/[a-z0-9./+é-]{1,12}", ("[0-9a-f]{40}", any::<bool>()), 0..8),
            is_reversed in any::<bool>(),
        ) {
            let mut lines = Vec::new();
            for (name, (commit, is_annotated)) in &tags {
                if *is_annotated {
                    lines.push(format!("{}\t{name}", "0".repeat(40)));
                }
                lines.push(format!("{commit}\t{name}{}", if *is_annotated { "^{}" } else { "" }));
            }
            if is_reversed {
                lines.reverse();
            }

            let expected = tags.into_iter().map(|(name, (commit, _))| (name, commit.parse().unwrap()));
            prop_assert_eq!(lines.join("\n").parse::<ForgeTags>(), Ok(ForgeTags(expected.collect())));
        }
    }
}
