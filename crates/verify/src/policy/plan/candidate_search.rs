//! Which tag is the candidate of a version. The result only names an image, which a promotion then judges as usual.
//!
//! Releases can share the image of a platform, and so its votes. That is why the name of the tag must fit the vote too.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Repository, Tag};

use crate::attestation::CommitHash;
use crate::policy::decision::promotion::parse_version_in_candidate_tag;
use crate::policy::model::builder::Revocation;
use crate::policy::model::names::list_commit_words;
use crate::policy::model::tag_role::{TagRole, find_tag_role};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::{ImageEvidence, ImageRule, Policy};

pub struct CandidateSearch<'a> {
    pub policy: &'a Policy,
    pub repository: &'a Repository,
    pub version: &'a ReleaseVersion,
}

/// One commit of an image, with a vote for the version.
pub struct VotedCandidate {
    pub tag: Tag,
    pub commit: CommitHash,
    pub git_ref: String,
}

impl CandidateSearch<'_> {
    /// Whether the tag is named after the version, or after any commit.
    pub fn may_name(&self, tag: &Tag) -> bool {
        !matches!(find_tag_role(tag, &self.rules()), TagRole::PlatformImage(_))
            && (self.has_version(tag) || list_commit_words(tag.as_str()).next().is_some())
    }

    /// `tags` point to the image with this `evidence`.
    pub fn list_candidates(&self, tags: &BTreeSet<Tag>, evidence: &ImageEvidence) -> Vec<VotedCandidate> {
        let mut by_commit = BTreeMap::new();
        for vote in &evidence.attestations {
            let credential = self
                .policy
                .find_builder(vote.signer())
                .and_then(|builder| builder.find_credential(vote.signer()));
            if credential.is_none_or(|key| key.revoked == Revocation::Compromised) {
                continue;
            }

            let statement = vote.statement();
            let commit = &statement.build.commit;
            let has_commit =
                |tag: &Tag| list_commit_words(tag.as_str()).any(|word| commit.as_str().starts_with(word));
            if let Some(git_ref) =
                statement.build.git_ref.as_ref().filter(|git_ref| self.states_version(git_ref))
                && let Some(tag) = tags.iter().find(|tag| self.has_version(tag) || has_commit(tag))
            {
                by_commit.insert(
                    commit,
                    VotedCandidate { tag: tag.clone(), commit: commit.clone(), git_ref: git_ref.clone() },
                );
            }
        }
        by_commit.into_values().collect()
    }

    fn has_version(&self, tag: &Tag) -> bool {
        self.rules()
            .iter()
            .any(|rule| parse_version_in_candidate_tag(tag, &rule.git_tags).as_ref() == Some(self.version))
    }

    fn states_version(&self, git_ref: &str) -> bool {
        self.rules().iter().any(|rule| rule.parse_version_of_ref(git_ref).as_ref() == Some(self.version))
    }

    fn rules(&self) -> Vec<&ImageRule> {
        self.policy.rules_for_repository(self.repository)
    }
}
