//! The policy in the current folder, if the default branch has later changes to it (invariant 9).

use std::path::{Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::ci::default_branch::{OutdatedPolicy, find_outdated_policy};
use quorate_system::files;
use quorate_types::text::to_printable_line;

use super::option_files::format_path;
use super::policy_args::PolicySourceArgs;
use super::session::CommandSession;
use crate::ops::promote::LaterPolicy;

impl PolicySourceArgs {
    /// Warns if no option names the policy, and the policy in the current folder is outdated. Printed commands then do
    /// not name that file. Returns the policy of the default branch, if it can be read.
    pub(super) async fn warn_of_outdated_policy(&self, session: &CommandSession) -> Option<LaterPolicy> {
        let local = format_path(&files::find_default_policy().filter(|_| self.policy.is_none())?);
        let outdated = match Box::pin(find_outdated_policy(&local)).await {
            Ok(outdated) => outdated?,
            Err(why) => {
                let why = to_printable_line(&why);
                session.print_note(&format!("`{local}` is not compared with the default branch: {why}"));
                return None;
            }
        };

        let worktree = name_worktree(&outdated);
        let current = format_path(&worktree.join(&outdated.path_in_checkout));
        let checkout = files::is_absent(&worktree).then(|| format_checkout(&outdated, &worktree));
        let branch = to_printable_line(&outdated.branch);

        let unread = outdated
            .later
            .as_ref()
            .err()
            .map(|why| format!(", whose policy cannot be read here ({})", to_printable_line(why)));
        let first_step = checkout.as_ref().map(|command| format!("run `{command}`, and "));
        session.warn(&format!(
            "the policy `{local}` lacks later changes of `{branch}`{}. To use the current policy, {}add `--policy {}`",
            unread.unwrap_or_default(),
            first_step.unwrap_or_default(),
            quote_for_shell(&current)
        ));

        if !outdated.has_common_commit {
            session.print_note(&format!(
                "this clone shares no commit with `{branch}`, whose policy may be the older one. Run `git fetch --unshallow` first"
            ));
        }

        let request = session.typed.with_options(&["--policy", &current]);
        let commands: Vec<String> = checkout.into_iter().chain(request).collect();
        let hint = format!("use the current policy, with `--policy`:\n{}", commands.join("\n"));
        session.typed.replace_local_policy(current);
        Some(LaterPolicy { policy: outdated.later.ok()?, branch, hint })
    }
}

/// A folder next to the checkout. Its name has the commit, so a folder from an earlier day is never taken for current.
fn name_worktree(outdated: &OutdatedPolicy) -> PathBuf {
    outdated.checkout_root.join(format!("../policy-{:.12}", outdated.commit.as_str()))
}

/// A copy of the policy also needs its key files. `--force` is for a folder that was deleted without `git worktree remove`.
fn format_checkout(outdated: &OutdatedPolicy, worktree: &Path) -> String {
    format!("git worktree add --force --detach {} {}", format_path(worktree), outdated.commit)
}
