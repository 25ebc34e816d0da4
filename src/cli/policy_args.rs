//! The options of commands that read a policy, and of commands that approve images.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::limits::MAX_EVIDENCE_REPOSITORIES;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{Policy, RequiredQuorum, VerdictPurpose};

use super::new_policy_hint::format_new_policy_commands;
use super::option_files::format_path;
use super::session::CommandSession;
use super::trust::TrustArgs;
use super::value_parsers::{NAME_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_image_name};

/// Options of commands that read a policy and votes.
#[derive(Args)]
pub(super) struct PolicySourceArgs {
    /// Policy file [default: quorate.toml]
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    pub(super) policy: Option<PathBuf>,
    /// Accept only the policy with this SHA-256 digest
    #[arg(long, value_name = "DIGEST", default_value = NO_REQUIREMENT, env = "QUORATE_POLICY_DIGEST")]
    pub(super) policy_digest: ValueOrAny<Digest>,
    #[command(flatten)]
    pub(super) trust: TrustArgs,
    /// Also read votes from this repository
    ///
    /// A builder stores them there with `--votes-to`. May be repeated.
    #[arg(long = "votes-from", value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_VOTES_FROM")]
    pub(super) evidence_from: Vec<SeparatedList<Repository>>,
}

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

/// The value of an option that requires nothing.
pub(super) const NO_REQUIREMENT: &str = "any";

/// A requirement in addition to the policy. Only `any` means none: an empty value from a CI job is an error.
#[derive(Debug, Clone)]
pub(super) struct ValueOrAny<T>(pub(super) Option<T>);

impl<T: FromStr> FromStr for ValueOrAny<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        if text == NO_REQUIREMENT { Ok(Self(None)) } else { text.parse().map(|value| Self(Some(value))) }
    }
}

/// The given policy, or the policy in the current folder, with a note.
pub(super) fn find_policy_path(given: Option<&Path>, session: &CommandSession) -> Option<PathBuf> {
    if let Some(given) = given {
        return Some(given.to_owned());
    }

    let local = files::find_default_policy()?;
    session.print_note(&format!("using the policy `{}`", format_path(&local)));
    Some(local)
}

impl PolicySourceArgs {
    /// The given policy. `verify` and `audit` never use the policy in the current folder, because the author of a
    /// checkout must not decide which images run.
    pub(super) fn read_given_policy(&self, session: &CommandSession) -> Result<Policy, Error> {
        let Some(path) = &self.policy else {
            return Err(Error::invalid_request("`--policy FILE` must be given")
                .hint(advise_on_unnamed_policy(session)));
        };
        self.read_pinned_policy(path, session)
    }

    /// The given policy, or the policy in the current folder.
    pub(super) fn read_given_or_local_policy(&self, session: &CommandSession) -> Result<Policy, Error> {
        match find_policy_path(self.policy.as_deref(), session) {
            Some(path) => self.read_pinned_policy(&path, session),
            None => Err(Error::invalid_request("there is no policy").hint(format!(
                "add `--policy FILE`, or run the command in the folder of `quorate.toml`. To create a \
                 policy:\n{}",
                format_new_policy_commands(None, session.repository.as_ref())
            ))),
        }
    }

    pub(super) fn read_pinned_policy(&self, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
        let policy = session.read_policy(path)?;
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
        let repositories = flatten_lists(&self.evidence_from);
        check_evidence_from(&repositories)?;
        for repository in &repositories {
            registry.announce_access(repository, Access::Pull)?;
        }
        Ok(repositories)
    }
}

/// The hint for a command that needs `--policy`. Only the policy of the image's own project can approve the image.
fn advise_on_unnamed_policy(session: &CommandSession) -> String {
    const ADVICE: &str = "get the project's policy, usually the file `quorate.toml` in its git repository, and name it with \
        `--policy FILE` or QUORATE_POLICY";
    const NOT_LOCAL: &str = "This command does not use a policy from the current folder";

    if files::find_default_policy().is_none() {
        let commands = format_new_policy_commands(None, session.repository.as_ref());
        return format!(
            "{ADVICE}.\nOnly if you maintain the project, and it has no policy yet, create one:\n{commands}"
        );
    }
    match session.typed.with_options(&["--policy", "quorate.toml"]) {
        Some(command) => format!("{ADVICE}. {NOT_LOCAL}. If you trust this folder, run:\n{command}"),
        None => format!("{ADVICE}. {NOT_LOCAL}"),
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
