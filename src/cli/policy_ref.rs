//! `--policy-ref` and `--fetch-policy`: the policy of a branch or commit (invariant 9).

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_system::ci::committed_policy::{PolicyWithFiles, read_committed_policy};
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use super::policy_url::refuse_policy_url;
use super::selected_commit::SelectedCommit;
use super::session::CommandSession;
use super::timeouts;

/// The path of the policy without `--policy`.
pub(super) const DEFAULT_POLICY: &str = "quorate.toml";

/// The options of commands that can read their policy from git.
#[derive(Args)]
pub(super) struct PolicyRefArg {
    /// Git branch or commit with the policy
    ///
    /// For example `origin/main`. `--policy` is then its path, by default `quorate.toml`.
    #[arg(long, value_name = "REF", env = "QUORATE_POLICY_REF")]
    policy_ref: Option<String>,
    /// Read the policy from the git remote
    ///
    /// The branch is the default branch of `origin`, unless `--policy-ref` names another, such as `upstream/main`. The
    /// checkout stays unchanged.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_FETCH_POLICY")]
    pub(super) fetch_policy: bool,
}

/// Takes the place of [`PolicyRefArg`] in a service, which would never see a later commit.
#[derive(Args)]
pub(super) struct NoPolicyRef {}

impl PolicyRefArg {
    /// Whether the policy comes from a commit.
    pub(super) fn is_given(&self) -> bool {
        self.policy_ref.is_some() || self.fetch_policy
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
        refuse_policy_url(path, &session.typed)?;
        let Some(selected) = self.select_commit(session).await? else { return session.read_policy(path) };

        let policy = Box::pin(selected.read_and_announce_policy(path, session)).await?;
        session.print_policy_warnings(&policy);
        Ok(policy)
    }

    /// Reads the policy with its files, and prints nothing. `None` without these options.
    pub(super) async fn read_policy_files(
        &self,
        path: &Path,
        session: &CommandSession,
    ) -> Result<Option<PolicyWithFiles>, Error> {
        let Some(selected) = self.select_commit(session).await? else { return Ok(None) };
        Box::pin(read_committed_policy(selected.files(), path)).await.map(Some)
    }

    /// The commit of these options. It is selected once, because a branch can move during a run.
    pub(super) async fn select_commit(
        &self,
        session: &CommandSession,
    ) -> Result<Option<Arc<SelectedCommit>>, Error> {
        if let Some(selected) = session.selected_commit() {
            return Ok(Some(selected));
        }

        let name = self.policy_ref.as_deref();
        let selected = match name {
            Some(name) if name.trim().is_empty() => {
                return Err(Error::invalid_request("`--policy-ref` is empty").hint(
                    "name a branch such as `origin/main`, or remove the option and QUORATE_POLICY_REF",
                ));
            }
            _ if self.fetch_policy => {
                Box::pin(SelectedCommit::fetch(name, session.timeout_or(timeouts::CHECK_SECONDS))).await?
            }
            Some(name) => Box::pin(SelectedCommit::resolve(name)).await?,
            None => return Ok(None),
        };
        Ok(Some(lock(&session.selected_commit).insert(Arc::new(selected)).clone()))
    }
}

pub(super) fn or_default_policy(path: Option<&Path>) -> &Path {
    path.unwrap_or(Path::new(DEFAULT_POLICY))
}
