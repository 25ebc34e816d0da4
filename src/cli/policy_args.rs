//! The options of commands that read a policy, and of commands that approve images.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_system::files::{self, PolicyWithFiles};
use quorate_system::policy_source::PolicySource;
use quorate_types::error::Error;
use quorate_types::limits::MAX_EVIDENCE_REPOSITORIES;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{Policy, RequiredQuorum, VerdictPurpose};

use super::option_files::format_path;
use super::policy_ref::{NoPolicyRef, PolicyRefArg, or_default_policy};
use super::policy_request::{PolicyRequest, PolicyUse};
use super::session::CommandSession;
use super::trust::TrustArgs;
use super::unnamed_policy::{
    to_missing_policy_error, to_unnamed_policy_error, to_unnamed_service_policy_error,
};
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
    ///
    /// If the CI job of a git tag promotes that tag's candidate, the default is the commit of the job.
    #[arg(long, value_name = "COMMIT", default_value = NO_REQUIREMENT, env = "QUORATE_EXPECT_COMMIT")]
    pub(super) expect_commit: ValueOrAny<CommitHash>,
}

impl PolicySourceArgs {
    pub(super) fn to_request(&self, purpose: PolicyUse) -> PolicyRequest<'_> {
        self.policy_ref.to_request(self.policy.as_deref(), purpose)
    }

    /// The given policy. `verify` and `audit` have no default, because the author of a checkout must not decide which images
    /// run, and `origin` may be another project.
    pub(super) async fn load_given_policy(
        &self,
        purpose: PolicyUse,
        session: &CommandSession,
    ) -> Result<Policy, Error> {
        if !self.to_request(purpose).is_named() {
            return Err(to_unnamed_policy_error(session).await);
        }
        self.load_current_policy(purpose, session).await
    }

    /// The given policy, or the policy in the current folder. For commands that approve nothing.
    pub(super) async fn load_given_or_local_policy(&self, session: &CommandSession) -> Result<Policy, Error> {
        if self.to_request(PolicyUse::Other).is_named() {
            return self.load_current_policy(PolicyUse::Other, session).await;
        }

        let Some(path) = files::find_default_policy() else {
            return Err(to_missing_policy_error(&PolicySource::Disk, session).await);
        };
        note_local_policy(&path, session);
        self.check_pinned_digest(session.read_policy(&path)?, &path)
    }

    /// The given policy, or the policy of the default branch.
    pub(super) async fn load_current_policy(
        &self,
        purpose: PolicyUse,
        session: &CommandSession,
    ) -> Result<Policy, Error> {
        Ok(self.load_policy_files(&self.to_request(purpose), session).await?.policy)
    }

    /// Like [`Self::load_current_policy`], with the bytes of its files. `request` comes from [`Self::to_request`].
    pub(super) async fn load_policy_files(
        &self,
        request: &PolicyRequest<'_>,
        session: &CommandSession,
    ) -> Result<PolicyWithFiles, Error> {
        let read = Box::pin(request.find_current(session)).await?.require()?;
        if self.policy_digest.0.is_none() {
            request.check_is_not_of_git_tag(session).await?;
        }

        if !request.is_named() && !session.has_policy_of_commit() {
            note_local_policy(self.policy_path(), session);
        }
        Ok(PolicyWithFiles { policy: self.check_pinned_digest(read.policy, self.policy_path())?, ..read })
    }

    pub(super) fn policy_path(&self) -> &Path {
        or_default_policy(self.policy.as_deref())
    }
}

pub(super) fn note_local_policy(path: &Path, session: &CommandSession) {
    session.print_note(&format!("using the policy `{}`", format_path(path)));
}

impl PolicyFileArgs {
    /// The policy of `--policy`, and never the policy in the current folder.
    pub(super) fn read_given_file(&self, session: &CommandSession) -> Result<Policy, Error> {
        match &self.policy {
            Some(path) => self.read_pinned_policy(path, session),
            None => Err(to_unnamed_service_policy_error(session)),
        }
    }

    pub(super) fn read_pinned_policy(&self, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
        self.check_pinned_digest(session.read_policy(path)?, path)
    }
}

impl<Ref: Args> PolicySourceArgs<Ref> {
    pub(super) fn check_pinned_digest(&self, policy: Policy, path: &Path) -> Result<Policy, Error> {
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
