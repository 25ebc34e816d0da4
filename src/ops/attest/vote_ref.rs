//! The git ref that a vote names: from `--ref`, the CI job or the checkout.

use quorate_system::ci::git;
use quorate_types::oci::Tag;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::git_refs::{expand_short_ref, explain_former_branch};
use quorate_verify::policy::model::version::{GitTagTemplate, list_versions_in_candidate_tag};

/// Finds and checks the git ref of a vote for one commit.
pub(super) struct VoteRefFinder<'a> {
    pub(super) commit: &'a CommitHash,
    pub(super) git_tags: &'a GitTagTemplate,
    pub(super) warn: &'a dyn Fn(&str),
}

impl VoteRefFinder<'_> {
    /// The full name of a git ref. An unclear name stays as it is, so that it passes neither as a branch nor as a tag.
    pub(super) fn expand_ref(&self, name: String) -> String {
        match expand_short_ref(&name, self.git_tags) {
            Ok(full) if full == name || name.is_empty() => name,
            Ok(full) => {
                if let Some(warning) = explain_former_branch(&name, self.git_tags) {
                    self.warn(&format!("in `--ref`, {warning}"));
                }
                full
            }
            Err(unclear) => {
                self.warn(&format!("the vote names no branch and no version, because {unclear}"));
                name
            }
        }
    }

    /// The git tag of the checkout whose version is in the tag of the candidate, as in `git-v1.4.2`.
    pub(super) async fn find_tag_of_candidate(&self, candidate: &Tag) -> Option<String> {
        let tags = self.list_version_tags().await;
        list_versions_in_candidate_tag(candidate).iter().find_map(|version| {
            tags.iter().find(|tag| self.git_tags.parse_version(tag).as_ref() == Some(version)).cloned()
        })
    }

    /// The only version tag of a checkout that is on no branch, as after `git checkout v1.4.2`.
    pub(super) async fn find_only_version_tag(&self) -> Option<String> {
        let mut tags = self.list_version_tags().await;
        if tags.len() > 1 {
            self.warn(&format!("the vote names no version; choose one with `--ref`: {}", tags.join(", ")));
            return None;
        }

        tags.pop()
    }

    /// Warns if a vote for a branch will not count for a version of its commit.
    pub(super) async fn warn_of_unnamed_version(&self, branch: &str) {
        if let Some(tag) = self.list_version_tags().await.pop() {
            self.warn(&format!("the vote names {branch}, and no version; for a release, add `--ref {tag}`"));
        }
    }

    /// Warns if the checkout has this ref on another commit.
    pub(super) async fn warn_of_other_commit(&self, git_ref: &str) {
        if let Some(other) = git::find_commit_of_ref(git_ref).await.filter(|other| other != self.commit) {
            self.warn(&format!(
                "in the checkout, {git_ref} names the commit {other}, but the vote is for {}",
                self.commit
            ));
        }
    }

    async fn list_version_tags(&self) -> Vec<String> {
        let mut tags = git::list_tags_of_head(self.commit).await;
        tags.retain(|tag| self.git_tags.parse_version(tag).is_some());
        tags
    }

    fn warn(&self, text: &str) {
        (self.warn)(&to_printable_line(text));
    }
}
