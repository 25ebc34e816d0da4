//! The options of commands that read a policy, and of commands that approve images.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::Args;

use super::option_files::shown;
use super::session::Session;
use super::trust::TrustArguments;
use super::typed::{List, NAMES, list_of, members, named};
use crate::attestation::CommitHash;
use crate::error::Error;
use crate::files;
use crate::limits::MAX_EVIDENCE_REPOSITORIES;
use crate::oci::{Digest, Repository};
use crate::policy::requested_quorum::RequestedQuorum;
use crate::policy::{Policy, RequiredQuorum, VerdictPurpose};
use crate::registry::{Access, Registry};

/// Options of commands that read a policy and votes.
#[derive(Args)]
pub(super) struct Rules {
    /// Policy file [default: quorate.toml]
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    pub(super) policy: Option<PathBuf>,
    /// Accept only the policy with this SHA-256 digest
    #[arg(long, value_name = "DIGEST", default_value = ANY, env = "QUORATE_POLICY_DIGEST")]
    pub(super) policy_digest: Wanted<Digest>,
    #[command(flatten)]
    pub(super) trust: TrustArguments,
    /// Also read votes from this repository, where `attest --attach-to` stored them. May be repeated
    #[arg(long, value_name = "REPOSITORY", value_parser = list_of(NAMES, named::<Repository>), env = "QUORATE_EVIDENCE_FROM")]
    pub(super) evidence_from: Vec<List<Repository>>,
}

/// Options of commands that approve images.
#[derive(Args)]
pub(super) struct Judgement {
    #[command(flatten)]
    pub(super) rules: Rules,
    /// Require this number of operators, if it is higher than in the policy
    #[arg(long, value_name = "N", default_value = ANY, env = "QUORATE_QUORUM")]
    quorum: Wanted<NonZeroU32>,
    /// Require the quorum of this environment, if it is higher than in the policy
    #[arg(long, value_name = "NAME", env = "QUORATE_ENVIRONMENT")]
    environment: Option<String>,
    /// Accept only an image of this commit
    #[arg(long, value_name = "COMMIT", default_value = ANY, env = "QUORATE_EXPECT_COMMIT")]
    pub(super) expect_commit: Wanted<CommitHash>,
}

/// The value of an option that requires nothing.
pub(super) const ANY: &str = "any";

/// A requirement in addition to the policy. Only `any` means none: an empty value from a CI job is an error.
#[derive(Debug, Clone)]
pub(super) struct Wanted<T>(pub(super) Option<T>);

impl<T: FromStr> FromStr for Wanted<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        if text == ANY { Ok(Self(None)) } else { text.parse().map(|wanted| Self(Some(wanted))) }
    }
}

/// The given policy, or the policy in the current folder, with a note.
pub(super) fn at_hand(given: Option<&Path>, session: &Session) -> Option<PathBuf> {
    given.map(Path::to_owned).or_else(|| {
        let here = files::policy_here()?;
        session.note(&format!("using the policy `{}`", shown(&here)));
        Some(here)
    })
}

impl Rules {
    /// The given policy. `verify` and `audit` never use the policy in the current folder, because the author of a
    /// checkout must not decide which images run.
    pub(super) fn policy(&self) -> Result<Policy, Error> {
        let Some(path) = &self.policy else {
            return Err(Error::invalid_request("`--policy FILE` must be given").hint(
                "set the option or QUORATE_POLICY; this command does not use a policy from the current folder",
            ));
        };
        self.pinned(path)
    }

    /// The given policy, or the policy in the current folder.
    pub(super) fn policy_at_hand(&self, session: &Session) -> Result<Policy, Error> {
        match at_hand(self.policy.as_deref(), session) {
            Some(path) => self.pinned(&path),
            None => Err(Error::invalid_request("there is no policy")
                .hint("add `--policy FILE`, or run the command in the folder of `quorate.toml`")),
        }
    }

    pub(super) fn pinned(&self, path: &Path) -> Result<Policy, Error> {
        let policy = files::policy(path)?;
        if let Wanted(Some(pinned)) = self.policy_digest
            && pinned != policy.digest()
        {
            let shown = path.display();
            return Err(Error::invalid_request(format!(
                "the policy `{shown}` has the digest {}, not the pinned {pinned}",
                policy.digest()
            ))
            .hint("the policy or one of its key files has changed; check the change before you use the new digest"));
        }
        Ok(policy)
    }

    /// The further repositories with votes.
    pub(super) fn evidence_from(&self, registry: &Registry) -> Result<Vec<Repository>, Error> {
        let places = members(&self.evidence_from);
        check_evidence_from(&places)?;
        for place in &places {
            registry.announce_access(place, Access::Pull)?;
        }
        Ok(places)
    }
}

/// Fails if `--evidence-from` names too many repositories.
pub(super) fn check_evidence_from(repositories: &[Repository]) -> Result<(), Error> {
    if repositories.len() > MAX_EVIDENCE_REPOSITORIES {
        return Err(Error::invalid_request(format!(
            "`--evidence-from` names more than {MAX_EVIDENCE_REPOSITORIES} repositories"
        )));
    }
    Ok(())
}

impl Judgement {
    /// The quorum that `--environment` and `--quorum` require.
    pub(super) fn raised(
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
