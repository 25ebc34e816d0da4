//! `--signed-by` and `--on-branch`: the checks of a release's source, before it is built or signed.

use quorate_types::error::Error;

use super::branch_pattern::{BranchPattern, StarReach};
use super::job::RebuildJob;
use super::mirror::GitMirror;
use super::programs::{run_for_messages, run_for_text};
use super::signer_keys::SignerKeys;

/// How gpg and ssh-keygen begin the line about a signature by a valid key.
const GOOD_SIGNATURE_PREFIXES: [&str; 2] = ["[GNUPG:] GOODSIG ", "Good \"git\" signature for "];

/// What the owner of this builder requires of each source.
pub(crate) struct SourceRequirements {
    pub(crate) signers: Option<SignerKeys>,
    /// If it is empty, no branch is required.
    pub(crate) branches: Vec<BranchPattern>,
}

/// A requirement that a source does not meet, with its description.
pub(crate) enum SourceFault {
    Unsigned(String),
    OffBranch(String),
}

impl SourceRequirements {
    /// Fails if the checks cannot be made. `job` may come from a work list, so only `mirror` is trusted.
    pub(crate) async fn find_fault(
        &self,
        mirror: &GitMirror,
        job: &RebuildJob,
        source_uri: Option<&str>,
    ) -> Result<Option<SourceFault>, Error> {
        if self.signers.is_none() && self.branches.is_empty() {
            return Ok(None);
        }
        if !mirror.refs.iter().any(|known| known.name == job.git_ref && known.commit == job.commit) {
            return Err(Error::undecided(format!("{} no longer names this commit", job.git_ref))
                .hint("write the work list again"));
        }

        if let Some(signers) = &self.signers
            && let Some(problem) = find_signature_problem(signers, mirror, job).await?
        {
            return Ok(Some(SourceFault::Unsigned(problem)));
        }
        if self.branches.is_empty() {
            return Ok(None);
        }
        Ok(self.find_branch_problem(mirror, job, source_uri).await?.map(SourceFault::OffBranch))
    }

    async fn find_branch_problem(
        &self,
        mirror: &GitMirror,
        job: &RebuildJob,
        source_uri: Option<&str>,
    ) -> Result<Option<String>, Error> {
        let list =
            ["for-each-ref", "--format=%(refname:lstrip=2)", "--contains", job.commit.as_str(), "refs/heads"];
        let branches = run_for_text(mirror.git_command().args(list)).await?;
        let find_branch = |reach| {
            branches.lines().find(|name| self.branches.iter().any(|pattern| pattern.matches(name, reach)))
        };
        if find_branch(StarReach::of_source(source_uri)).is_some() {
            return Ok(None);
        }

        let patterns: Vec<String> = self.branches.iter().map(ToString::to_string).collect();
        let advice = find_branch(StarReach::AcrossSlashes).map(|deeper| {
            format!("; `*` does not match the slash in {deeper:.100}: if the forge protects such branches, write `**`")
        });
        Ok(Some(format!(
            "the commit is not on the branch {}{}",
            patterns.join(" or "),
            advice.unwrap_or_default()
        )))
    }
}

/// Checks the signature of a git tag, or of the commit of a branch.
async fn find_signature_problem(
    signers: &SignerKeys,
    mirror: &GitMirror,
    job: &RebuildJob,
) -> Result<Option<String>, Error> {
    let mut verify = mirror.git_command();
    signers.configure_git(&mut verify);

    let object = if let Some(name) = job.git_ref.strip_prefix("refs/tags/") {
        let content = run_for_text(mirror.git_command().args(["cat-file", "-p", &job.git_ref])).await?;
        let Some(after_commit) = content.strip_prefix(&format!("object {}\ntype commit\ntag ", job.commit))
        else {
            return Ok(Some("the git tag is not a signed tag of the commit".to_owned()));
        };

        // Anyone who can push a tag can push an old signed tag under a new name.
        let signed_name = after_commit.split('\n').next().unwrap_or_default();
        if signed_name != name {
            return Ok(Some(format!("the git tag was created as {signed_name:.100}, and renamed")));
        }

        verify.args(["verify-tag", "--raw", &job.git_ref]);
        "git tag"
    } else {
        verify.args(["verify-commit", "--raw", job.commit.as_str()]);
        "commit"
    };

    // The exit code is not enough: git 2.56 also succeeds for an expired OpenPGP key.
    let is_good = |line: &str| GOOD_SIGNATURE_PREFIXES.iter().any(|prefix| line.starts_with(*prefix));
    match run_for_messages(&mut verify).await {
        Ok(status) if status.lines().any(is_good) => return Ok(None),
        Ok(status) => tracing::debug!("{status:?}"),
        Err(error) => tracing::debug!("{}", error.to_string_with_causes()),
    }
    Ok(Some(format!("the {object} has no signature by a valid key of `--signed-by`")))
}
