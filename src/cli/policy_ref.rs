//! `--policy-ref` and `--fetch-policy`, which choose the source of the policy (invariant 9).

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_system::policy_source::{FetchOptions, PolicySource};
use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use super::policy_request::{PolicyRequest, PolicyUse};
use super::selected_source::SelectedSource;
use super::session::CommandSession;
use super::timeouts;

/// The path of the policy without `--policy`.
pub(super) const DEFAULT_POLICY: &str = "quorate.toml";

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
    /// From the default branch of `origin`, or the branch of `--policy-ref`. Votes and releases do that by default.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_FETCH_POLICY")]
    pub(super) fetch_policy: bool,
}

/// Takes the place of [`PolicyRefArg`] in a service, which would never see a later commit.
#[derive(Args)]
pub(super) struct NoPolicyRef {}

impl PolicyRefArg {
    /// Whether these options make the policy come from a commit.
    pub(super) fn is_given(&self) -> bool {
        self.names_commit() || self.fetch_policy
    }

    pub(super) fn names_commit(&self) -> bool {
        self.policy_ref.is_some()
    }

    /// These options with the `path` of `--policy`.
    pub(super) fn to_request<'a>(&'a self, path: Option<&'a Path>, purpose: PolicyUse) -> PolicyRequest<'a> {
        PolicyRequest { path, policy_ref: self, purpose, early_login: None }
    }

    /// The policy that these options and the `path` of `--policy` name. `None` if none is given.
    pub(super) async fn read_named_policy(
        &self,
        path: Option<&Path>,
        session: &CommandSession,
    ) -> Result<Option<Policy>, Error> {
        if path.is_none() && !self.is_given() {
            return Ok(None);
        }
        self.read_policy(or_default_policy(path), session).await.map(Some)
    }

    /// The policy at `path`: in the named commit, or without these options on the disk.
    pub(super) async fn read_policy(&self, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
        Ok(Box::pin(self.to_request(Some(path), PolicyUse::Other).read_named(session)).await?.policy)
    }

    /// The source that these options name. It is selected once, because a branch can move during a run.
    pub(super) async fn select_source(
        &self,
        before_request: &(dyn Fn() + Sync),
        session: &CommandSession,
    ) -> Result<Arc<SelectedSource>, Error> {
        if let Some(selected) = session.policy_source().filter(|_| self.is_given()) {
            return Ok(selected);
        }

        let name = self.policy_ref.as_deref();
        let source = match name {
            Some(name) if name.trim().is_empty() => {
                return Err(Error::invalid_request("`--policy-ref` is empty").hint(
                    "name a branch such as `origin/main`, or remove the option and QUORATE_POLICY_REF",
                ));
            }
            _ if self.fetch_policy => {
                Box::pin(PolicySource::fetch(name, to_fetch_options(before_request, session))).await?
            }
            Some(name) => Box::pin(PolicySource::resolve(name)).await?,
            None => PolicySource::Disk,
        };
        Ok(session.use_policy_source(source))
    }
}

pub(super) fn to_fetch_options<'a>(
    before_request: &'a (dyn Fn() + Sync),
    session: &'a CommandSession,
) -> FetchOptions<'a> {
    FetchOptions {
        time_limit: session.timeout_or(timeouts::CHECK_SECONDS),
        ca_file: session.options.ca_file.as_deref(),
        before_request,
    }
}

pub(super) fn or_default_policy(path: Option<&Path>) -> &Path {
    path.unwrap_or(Path::new(DEFAULT_POLICY))
}
