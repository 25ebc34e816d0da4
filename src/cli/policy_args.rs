//! The options of commands that read a policy, and of commands that approve images.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::registry::{Access, Registry};
use quorate_types::error::Error;
use quorate_types::limits::MAX_EVIDENCE_REPOSITORIES;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{Policy, RequiredQuorum, VerdictPurpose};

use super::policy_loader::{PolicyNeed, PolicyRequest};
use super::trust::TrustArgs;
use super::value_parsers::{
    NAME_SEPARATORS, NO_REQUIREMENT, SeparatedList, ValueOrAny, flatten_lists, list_parser, parse_image_name,
};

/// Options of commands that read a policy and votes.
#[derive(Args)]
pub(super) struct PolicySourceArgs<Ref: Args = PolicyRefArg> {
    /// Policy file
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    pub(super) policy: Option<PathBuf>,
    #[command(flatten)]
    pub(super) policy_ref: Ref,
    /// Accept only the policy with this SHA-256 digest
    #[arg(long, value_name = "DIGEST", default_value = NO_REQUIREMENT, env = "QUORATE_POLICY_DIGEST")]
    pub(super) policy_digest: ValueOrAny<Digest>,
    #[command(flatten)]
    pub(super) trust: TrustArgs,
    /// Also read votes from this repository
    ///
    /// A builder stores them there with `--votes-to`. May be repeated.
    #[arg(long, value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_VOTES_FROM")]
    pub(super) votes_from: Vec<SeparatedList<Repository>>,
}

/// The options of commands that can read their policy from git.
#[derive(Args)]
pub(super) struct PolicyRefArg {
    /// Git branch or commit with the policy
    ///
    /// For example `origin/main`. `--policy` is then a path in it.
    #[arg(long, value_name = "REF", env = "QUORATE_POLICY_REF")]
    policy_ref: Option<String>,
    /// Read the policy from the git remote
    ///
    /// From the default branch of `origin`, or the branch of `--policy-ref`.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_FETCH_POLICY")]
    fetch_policy: bool,
}

/// Takes the place of [`PolicyRefArg`] in a service, which would never see a later commit.
#[derive(Args)]
pub(super) struct NoPolicyRef {}

/// The same options without `--policy-ref`, for services.
pub(super) type PolicyFileArgs = PolicySourceArgs<NoPolicyRef>;

/// Options of commands that approve images.
#[derive(Args)]
pub(super) struct ApprovalArgs {
    #[command(flatten)]
    pub(super) rules: PolicySourceArgs,
    /// Require this number of operators, if it is higher than in the policy
    #[arg(long, value_name = "N", default_value = NO_REQUIREMENT, env = "QUORATE_QUORUM")]
    quorum: ValueOrAny<NonZeroU32>,
    /// Require the quorum of this environment, if it is higher than in the policy
    #[arg(long, value_name = "NAME", env = "QUORATE_ENVIRONMENT")]
    environment: Option<String>,
    /// Accept only an image of this commit
    #[arg(long, value_name = "COMMIT", default_value = NO_REQUIREMENT, env = "QUORATE_EXPECT_COMMIT")]
    pub(super) expect_commit: ValueOrAny<CommitHash>,
}

impl PolicyRefArg {
    /// These options with the `path` of `--policy`.
    pub(super) fn to_request<'a>(&'a self, need: PolicyNeed, path: Option<&'a Path>) -> PolicyRequest<'a> {
        PolicyRequest {
            git_ref: self.policy_ref.as_deref(),
            fetch: self.fetch_policy,
            ..PolicyRequest::new(need, path)
        }
    }
}

impl PolicySourceArgs {
    pub(super) fn to_request(&self, need: PolicyNeed) -> PolicyRequest<'_> {
        PolicyRequest {
            pinned_digest: self.policy_digest.0,
            ..self.policy_ref.to_request(need, self.policy.as_deref())
        }
    }
}

impl PolicyFileArgs {
    pub(super) fn to_request(&self, need: PolicyNeed) -> PolicyRequest<'_> {
        PolicyRequest {
            pinned_digest: self.policy_digest.0,
            ..PolicyRequest::new(need, self.policy.as_deref())
        }
    }
}

impl<Ref: Args> PolicySourceArgs<Ref> {
    /// The further repositories with votes.
    pub(super) fn list_vote_repositories(&self) -> Result<Vec<Repository>, Error> {
        let repositories = flatten_lists(&self.votes_from);
        check_votes_from(&repositories).map(|()| repositories)
    }

    /// Like [`Self::list_vote_repositories`], and requests access to them.
    pub(super) fn announce_vote_repositories(&self, registry: &Registry) -> Result<Vec<Repository>, Error> {
        let repositories = self.list_vote_repositories()?;
        for repository in &repositories {
            registry.announce_access(repository, Access::Pull)?;
        }
        Ok(repositories)
    }
}

/// Fails if `--votes-from` names too many repositories.
pub(super) fn check_votes_from(repositories: &[Repository]) -> Result<(), Error> {
    if repositories.len() > MAX_EVIDENCE_REPOSITORIES {
        return Err(Error::invalid_request(format!(
            "`--votes-from` names more than {MAX_EVIDENCE_REPOSITORIES} repositories"
        )));
    }
    Ok(())
}

impl ApprovalArgs {
    /// The quorum that `--environment` and `--quorum` require.
    pub(super) fn resolve_raised_quorum(
        &self,
        policy: &Policy,
        repository: &Repository,
        purpose: &VerdictPurpose,
    ) -> Result<Option<RequiredQuorum>, Error> {
        self.to_requested_quorum().resolve(policy, repository, purpose)
    }

    pub(super) fn to_requested_quorum(&self) -> RequestedQuorum<'_> {
        RequestedQuorum { operators: self.quorum.0, environment: self.environment.as_deref() }
    }
}
