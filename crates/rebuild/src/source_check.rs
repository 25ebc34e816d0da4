//! `--signed-by` and `--on-branch`: the checks of a release's source, before it is built or signed.

use quorate_types::error::Error;
use quorate_verify::branch_pattern::{BranchPattern, StarReach};
use quorate_verify::policy::Glob;

use crate::job::RebuildJob;
use crate::mirror::{GitMirror, GitRef};
use crate::signer_keys::SignerKeys;
use crate::source_signature::{SourceSignature, check_signature};

/// What the owner of this builder requires of each source.
pub struct SourceRequirements {
    pub signers: Option<SignerKeys>,
    pub branches: RequiredBranches,
}

/// The branches of which one must contain the commit.
pub enum RequiredBranches {
    /// The default branch of the source. A branch that the owner has named for building also counts, for its own builds.
    Default,
    Named(Vec<BranchPattern>),
    Any,
}

/// A fetched git repository.
#[derive(Clone, Copy)]
pub struct FetchedSource<'a> {
    pub mirror: &'a GitMirror,
    pub url: &'a str,
    /// Its name in votes.
    pub uri: Option<&'a str>,
    /// The branches that the owner has named for building, as full refs.
    pub built_branches: &'a [Glob],
}

/// The result of checks that could be made.
pub enum SourceCheck {
    Passed(SourceProof),
    /// Why the source counts as unsigned.
    Unsigned(String),
    /// The commit is on no allowed branch.
    OffBranch {
        problem: String,
        is_signed_git_tag: bool,
    },
}

/// What a source has passed. A check that the owner does not require has no value.
#[derive(Debug, Clone, Default)]
pub struct SourceProof {
    pub signer: Option<String>,
    pub branch: Option<String>,
}

impl SourceRequirements {
    pub fn is_empty(&self) -> bool {
        self.signers.is_none() && matches!(self.branches, RequiredBranches::Any)
    }

    /// Fails if no ref of this source can be checked.
    pub async fn check_can_apply(&self, source: FetchedSource<'_>) -> Result<(), Error> {
        if matches!(self.branches, RequiredBranches::Default) && !source.mirror.refs.is_empty() {
            source.mirror.find_default_branch(source.url).await?;
        }
        Ok(())
    }

    /// `job` may come from a work list, so only `source` is trusted.
    pub async fn check_job(&self, source: FetchedSource<'_>, job: &RebuildJob) -> Result<SourceCheck, Error> {
        if self.is_empty() {
            return Ok(SourceCheck::Passed(SourceProof::default()));
        }

        let mut refs = source.mirror.refs.iter();
        let Some(git_ref) = refs.find(|known| known.name == job.git_ref && known.commit == job.commit) else {
            return Err(Error::undecided(format!("{} no longer names this commit", job.git_ref))
                .hint("write the work list again"));
        };
        self.check_ref(source, git_ref).await
    }

    /// Fails if a check cannot be made.
    pub async fn check_ref(&self, source: FetchedSource<'_>, git_ref: &GitRef) -> Result<SourceCheck, Error> {
        let mut signer = None;
        if let Some(signers) = &self.signers {
            match check_signature(signers, source.mirror, git_ref).await? {
                SourceSignature::Valid(name) => signer = Some(name),
                SourceSignature::Invalid(problem) => return Ok(SourceCheck::Unsigned(problem)),
            }
        }

        let found = match &self.branches {
            RequiredBranches::Any => return Ok(SourceCheck::Passed(SourceProof { signer, branch: None })),
            RequiredBranches::Named(patterns) => find_branch(source, git_ref, patterns).await?,
            RequiredBranches::Default => {
                let is_built = source.built_branches.iter().any(|branch| branch.matches(&git_ref.name));
                let allowed =
                    if is_built { git_ref } else { source.mirror.find_default_branch(source.url).await? };
                // The name of a branch cannot contain a `*`.
                find_branch(source, git_ref, &[BranchPattern::new(&allowed.name)]).await?
            }
        };
        Ok(match found {
            Ok(branch) => SourceCheck::Passed(SourceProof { signer, branch: Some(branch) }),
            Err(problem) => {
                SourceCheck::OffBranch { problem, is_signed_git_tag: signer.is_some() && git_ref.is_tag() }
            }
        })
    }
}

/// A branch that matches one of the patterns and contains the commit, or else the problem.
async fn find_branch(
    source: FetchedSource<'_>,
    git_ref: &GitRef,
    patterns: &[BranchPattern],
) -> Result<Result<String, String>, Error> {
    let find = async |reach| {
        let is_allowed = |name: &str| patterns.iter().any(|pattern| pattern.matches(name, reach));
        source.mirror.find_containing_branch(git_ref, is_allowed).await
    };
    if let Some(branch) = find(StarReach::of_source(source.uri)).await? {
        return Ok(Ok(branch.to_owned()));
    }

    let patterns: Vec<String> = patterns.iter().map(ToString::to_string).collect();
    let advice = find(StarReach::AcrossSlashes).await?.map(|deeper| {
        format!(
            "; `*` does not match the slash in {deeper:.100}: if the forge protects such branches, write `**`"
        )
    });
    Ok(Err(format!(
        "the commit is not on the branch {}{}",
        patterns.join(" or "),
        advice.unwrap_or_default()
    )))
}
