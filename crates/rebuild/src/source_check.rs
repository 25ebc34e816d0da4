//! `--signed-by` and `--on-branch`: the checks of a release's source, before it is built or signed.

use quorate_types::error::Error;
use quorate_verify::branch_pattern::{BranchPattern, StarReach};

use crate::job::RebuildJob;
use crate::mirror::{GitMirror, GitRef};
use crate::programs::run_for_text;
use crate::signer_keys::SignerKeys;
use crate::source_signature::{SourceSignature, check_signature};

/// What the owner of this builder requires of each source.
pub struct SourceRequirements {
    pub signers: Option<SignerKeys>,
    /// If it is empty, no branch is required.
    pub branches: Vec<BranchPattern>,
}

/// The result of checks that could be made.
pub enum SourceCheck {
    Passed(SourceProof),
    /// Why the source counts as unsigned.
    Unsigned(String),
    /// Why the commit is on no allowed branch.
    OffBranch(String),
}

/// What a source has passed. A check that the owner does not require has no value.
#[derive(Debug, Clone, Default)]
pub struct SourceProof {
    pub signer: Option<String>,
    pub branch: Option<String>,
}

impl SourceRequirements {
    pub fn is_empty(&self) -> bool {
        self.signers.is_none() && self.branches.is_empty()
    }

    /// `job` may come from a work list, so only `mirror` is trusted.
    pub async fn check_job(
        &self,
        mirror: &GitMirror,
        job: &RebuildJob,
        source_uri: Option<&str>,
    ) -> Result<SourceCheck, Error> {
        if self.is_empty() {
            return Ok(SourceCheck::Passed(SourceProof::default()));
        }

        let git_ref =
            mirror.refs.iter().find(|known| known.name == job.git_ref && known.commit == job.commit);
        let Some(git_ref) = git_ref else {
            return Err(Error::undecided(format!("{} no longer names this commit", job.git_ref))
                .hint("write the work list again"));
        };
        self.check_ref(mirror, git_ref, source_uri).await
    }

    /// Fails if a check cannot be made.
    pub async fn check_ref(
        &self,
        mirror: &GitMirror,
        git_ref: &GitRef,
        source_uri: Option<&str>,
    ) -> Result<SourceCheck, Error> {
        let mut proof = SourceProof::default();
        if let Some(signers) = &self.signers {
            match check_signature(signers, mirror, git_ref).await? {
                SourceSignature::Valid(signer) => proof.signer = Some(signer),
                SourceSignature::Invalid(problem) => return Ok(SourceCheck::Unsigned(problem)),
            }
        }
        if self.branches.is_empty() {
            return Ok(SourceCheck::Passed(proof));
        }

        let commit = git_ref.commit.as_str();
        let list = ["for-each-ref", "--format=%(refname:lstrip=2)", "--contains", commit, "refs/heads"];
        let branches = run_for_text(mirror.git_command().args(list)).await?;
        let find_branch = |reach| {
            branches.lines().find(|name| self.branches.iter().any(|pattern| pattern.matches(name, reach)))
        };
        if let Some(branch) = find_branch(StarReach::of_source(source_uri)) {
            return Ok(SourceCheck::Passed(SourceProof { branch: Some(branch.to_owned()), ..proof }));
        }

        let patterns: Vec<String> = self.branches.iter().map(ToString::to_string).collect();
        let advice = find_branch(StarReach::AcrossSlashes).map(|deeper| {
            format!(
                "; `*` does not match the slash in {deeper:.100}: if the forge protects such branches, \
                 write `**`"
            )
        });
        Ok(SourceCheck::OffBranch(format!(
            "the commit is not on the branch {}{}",
            patterns.join(" or "),
            advice.unwrap_or_default()
        )))
    }
}
