//! `--policy-ref`: the policy of a branch or commit (invariant 9).

use std::path::Path;

use clap::Args;
use quorate_report::style::quote_for_shell;
use quorate_system::ci::commit_files::CheckoutFolders;
use quorate_system::ci::committed_policy::{PolicyWithFiles, has_uncommitted_policy, read_committed_policy};
use quorate_system::ci::committed_root::read_committed_root;
use quorate_system::ci::default_branch::find_unpushed_policy;
use quorate_system::ci::named_commit::{NamedCommit, to_git_error};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::Policy;

use super::policy_url::refuse_policy_url;
use super::session::CommandSession;

/// The path of the policy without `--policy`.
pub(super) const DEFAULT_POLICY: &str = "quorate.toml";

/// The option of commands that read a policy once.
#[derive(Args)]
pub(super) struct PolicyRefArg {
    /// Git branch or commit with the policy
    ///
    /// For example `origin/main`. `--policy` is then its path, by default `quorate.toml`.
    #[arg(long, value_name = "REF", env = "QUORATE_POLICY_REF")]
    policy_ref: Option<String>,
}

/// Takes the place of [`PolicyRefArg`] in a service, which would never see a later commit.
#[derive(Args)]
pub(super) struct NoPolicyRef {}

impl PolicyRefArg {
    pub(super) fn is_given(&self) -> bool {
        self.policy_ref.is_some()
    }

    /// The policy that this option and the `path` of `--policy` name. `None` if neither is given.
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

    /// The policy at `path`: in the named commit, or without this option on the disk.
    pub(super) async fn read_policy(&self, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
        match &self.policy_ref {
            Some(name) => Box::pin(read_and_announce(name, path, session)).await,
            None => session.read_policy(path),
        }
    }

    /// Reads the policy with its files, and prints nothing. `None` without this option.
    pub(super) async fn read_policy_files(&self, path: &Path) -> Result<Option<PolicyWithFiles>, Error> {
        let Some(name) = &self.policy_ref else { return Ok(None) };
        let (checkout, named) = Box::pin(find_commit(name)).await?;
        Box::pin(read_committed_policy(checkout.at(&named.commit), path)).await.map(Some)
    }
}

pub(super) fn or_default_policy(path: Option<&Path>) -> &Path {
    path.unwrap_or(Path::new(DEFAULT_POLICY))
}

async fn read_and_announce(name: &str, path: &Path, session: &CommandSession) -> Result<Policy, Error> {
    refuse_policy_url(path, &session.typed)?;
    let (checkout, named) = find_commit(name).await?;
    if let Some(upstream) = named.find_later_upstream().await {
        session.warn(&to_printable_line(&format!(
            "`{name}` is behind `{upstream}`, so its policy may be outdated. Update the branch, or use `--policy-ref {}`",
            quote_for_shell(&upstream)
        )));
    }

    match Box::pin(find_unpushed_policy(&checkout, &named, path)).await {
        Ok(None) => {}
        Ok(Some(local)) => session.warn(&to_printable_line(&format!(
            "`{}` has changes to the policy that `{name}` lacks, so they do not apply. Push them, and run the command again",
            local.short_name
        ))),
        Err(why) => session.print_note(&to_printable_line(&format!("`{name}` is not compared with its local branch: {why}"))),
    }

    let PolicyWithFiles { policy, text, .. } =
        read_committed_policy(checkout.at(&named.commit), path).await?;
    if Box::pin(has_uncommitted_policy(&checkout, path, &text)).await {
        session.warn(&to_printable_line(&format!(
            "`{}` has changes that are not committed. They do not apply until `{name}` has them",
            path.display()
        )));
    }

    let date = named.read_date().await?;
    let branch = if named.git_ref.is_some() { format!("`{name}`, ") } else { String::new() };
    session.print_note(&to_printable_line(&format!(
        "using the policy `{}` of {branch}commit {:.12} from {date}",
        path.display(),
        named.commit.as_str()
    )));

    session.print_policy_warnings(&policy);
    session.typed.set_named_commit(named.commit);
    Ok(policy)
}

/// The content of the file in `--trusted-root` or `--tuf-root`, unless it is to be read from the disk.
pub(super) async fn read_root_of_named_commit(
    path: &Path,
    session: &CommandSession,
) -> Result<Option<Vec<u8>>, Error> {
    let Some(commit) = session.typed.named_commit() else { return Ok(None) };
    let Some(root) = read_committed_root(&find_checkout().await?, commit, path).await? else {
        return Ok(None);
    };

    // A link to a pipe would block the read.
    if path.is_file() && !files::read_file(path).is_ok_and(|on_disk| on_disk == root) {
        session.print_note(&to_printable_line(&format!(
            "using `{}` of commit {:.12}, because of `--policy-ref`. The file on the disk differs",
            path.display(),
            commit.as_str()
        )));
    }
    Ok(Some(root))
}

async fn find_commit(name: &str) -> Result<(CheckoutFolders, NamedCommit), Error> {
    if name.trim().is_empty() {
        return Err(Error::invalid_request("`--policy-ref` is empty")
            .hint("name a branch such as `origin/main`, or remove the option and QUORATE_POLICY_REF"));
    }

    Ok((find_checkout().await?, NamedCommit::resolve(name).await?))
}

async fn find_checkout() -> Result<CheckoutFolders, Error> {
    CheckoutFolders::find().await.map_err(to_git_error)?.ok_or_else(|| {
        Error::invalid_request(
            "`--policy-ref` needs a git checkout, but this folder is in none, or `git` is not installed",
        )
        .hint("run the command in a clone of the project, or name a file with only `--policy FILE`")
    })
}
