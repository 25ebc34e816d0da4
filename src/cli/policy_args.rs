//! The options of commands that read a policy, and of commands that approve images.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::limits::MAX_EVIDENCE_REPOSITORIES;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{Policy, RequiredQuorum, VerdictPurpose};

use super::option_files::format_path;
use super::policy_ref::{NoPolicyRef, PolicyRefArg, or_default_policy};
use super::session::CommandSession;
use super::trust::TrustArgs;
use super::unnamed_policy::{NearbyPolicy, to_missing_policy_error, to_unnamed_policy_error};
use super::value_parsers::{
    NAME_SEPARATORS, NO_REQUIREMENT, SeparatedList, ValueOrAny, flatten_lists, list_parser, parse_image_name,
};

/// Options of commands that read a policy and votes.
#[derive(Args)]
pub(super) struct PolicySourceArgs<Ref: Args = PolicyRefArg> {
    /// Policy file [default: quorate.toml]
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

/// The policy in the current folder, with a note.
pub(super) fn read_local_policy(session: &CommandSession) -> Result<Option<Policy>, Error> {
    let Some(local) = files::find_default_policy() else { return Ok(None) };
    session.print_note(&format!("using the policy `{}`", format_path(&local)));
    session.read_policy(&local).map(Some)
}

impl PolicySourceArgs {
    /// The given policy. `verify` and `audit` never use the policy in the current folder, because the author of a
    /// checkout must not decide which images run.
    pub(super) async fn load_given_policy(&self, session: &CommandSession) -> Result<Policy, Error> {
        match self.policy_ref.read_named_policy(self.policy.as_deref(), session).await? {
            Some(policy) => self.check_pinned_digest(policy, self.policy_path()),
            None => Err(to_unnamed_policy_error(Box::pin(NearbyPolicy::find()).await.as_ref(), session)),
        }
    }

    /// The given policy, or the policy in the current folder.
    pub(super) async fn load_given_or_local_policy(&self, session: &CommandSession) -> Result<Policy, Error> {
        if self.is_policy_named() {
            return self.load_given_policy(session).await;
        }

        match read_local_policy(session)? {
            Some(policy) => self.check_pinned_digest(policy, self.policy_path()),
            None => Err(to_missing_policy_error(Box::pin(NearbyPolicy::find()).await.as_ref(), session)),
        }
    }

    pub(super) fn is_policy_named(&self) -> bool {
        self.policy.is_some() || self.policy_ref.is_given()
    }

    pub(super) fn policy_path(&self) -> &Path {
        or_default_policy(self.policy.as_deref())
    }
}

impl PolicyFileArgs {
    /// The policy of `--policy`, and never the policy in the current folder.
    pub(super) fn read_given_file(&self, session: &CommandSession) -> Result<Policy, Error> {
        match &self.policy {
            Some(path) => self.read_pinned_policy(path, session),
            None => Err(to_unnamed_policy_error(NearbyPolicy::in_current_folder().as_ref(), session)),
        }
    }

    pub(super) fn read_pinned_policy(&self, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
        self.check_pinned_digest(session.read_policy(path)?, path)
    }
}

impl<Ref: Args> PolicySourceArgs<Ref> {
    fn check_pinned_digest(&self, policy: Policy, path: &Path) -> Result<Policy, Error> {
        if let ValueOrAny(Some(pinned)) = self.policy_digest
            && pinned != policy.digest()
        {
            let path_text = path.display();
            return Err(Error::invalid_request(format!(
                "the policy `{path_text}` has the digest {}, not the pinned {pinned}",
                policy.digest()
            ))
            .hint(
                "the policy or one of its key files has changed; check the change before you use the new \
                 digest",
            ));
        }

        Ok(policy)
    }

    /// The further repositories with votes.
    pub(super) fn announce_vote_repositories(&self, registry: &Registry) -> Result<Vec<Repository>, Error> {
        let repositories = flatten_lists(&self.votes_from);
        check_evidence_from(&repositories)?;
        for repository in &repositories {
            registry.announce_access(repository, Access::Pull)?;
        }
        Ok(repositories)
    }
}

/// Fails if `--votes-from` names too many repositories.
pub(super) fn check_evidence_from(repositories: &[Repository]) -> Result<(), Error> {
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
        let requested =
            RequestedQuorum { operators: self.quorum.0, environment: self.environment.as_deref() };
        requested.resolve(policy, repository, purpose)
    }
}
