//! The policy in the current folder, if the default branch has later changes to it (invariant 9).

use std::path::{Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::ci::default_branch::{BranchComparison, OutdatedPolicy, compare_with_default_branch};
use quorate_system::files;
use quorate_types::text::to_printable_line;

use super::option_files::format_path;
use super::policy_args::PolicySourceArgs;
use super::session::CommandSession;
use crate::ops::promote::LaterPolicy;

/// What a promotion must know about the default branch.
#[derive(Default)]
pub(super) struct DefaultBranchCheck {
    pub(super) later_policy: Option<LaterPolicy>,
    /// The note for a checkout without a default branch. Many CI jobs have such a checkout, so the note is only printed if a
    /// moving tag is written.
    pub(super) missing_branch_note: Option<String>,
}

impl PolicySourceArgs {
    /// Warns if no option names the policy, and the policy in the current folder is outdated. Printed commands then do
    /// not name that file.
    pub(super) async fn warn_of_outdated_policy(&self, session: &CommandSession) -> DefaultBranchCheck {
        let mut check = DefaultBranchCheck::default();
        let Some(path) = files::find_default_policy().filter(|_| self.policy.is_none()) else { return check };
        let local = format_path(&path);
        let format_note = |why: &str| format!("`{local}` is not compared with the default branch: {why}");

        match Box::pin(compare_with_default_branch(&local)).await {
            Ok(None) => {}
            Ok(Some(comparison)) if comparison.branches.is_empty() => {
                check.missing_branch_note = Some(format_note(
                    "this checkout has no `origin/HEAD`, `main` or `master`, so later withdrawals are unknown. Fetch that \
                     branch, or name the current policy with `--policy`",
                ));
            }
            Ok(Some(comparison)) => check.later_policy = warn_of_later_changes(&local, comparison, session),
            Err(why) => session.print_note(&format_note(&to_printable_line(&why))),
        }
        check
    }
}

/// Returns the policies that have these changes, as far as they can be read.
fn warn_of_later_changes(
    local: &str,
    comparison: BranchComparison,
    session: &CommandSession,
) -> Option<LaterPolicy> {
    let mut hint = advise_on_current_policy(local, comparison.outdated.first()?, session);
    if let [remote, own] = &comparison.branches[..] {
        let both = to_printable_line(&format!("`{remote}` and `{own}`"));
        session.warn(&format!("{both} have different changes to the policy, so merge them first"));
        hint = format!("merge {both}, and run the command again");
    }

    let readable = (comparison.outdated.into_iter())
        .filter_map(|outdated| Some((to_printable_line(&outdated.branch), outdated.later.ok()?)));
    Some(LaterPolicy { by_branch: readable.collect(), hint }).filter(|later| !later.by_branch.is_empty())
}

/// Prints the warning, and returns the hint for a promotion that has to stop.
fn advise_on_current_policy(local: &str, outdated: &OutdatedPolicy, session: &CommandSession) -> String {
    let worktree = name_worktree(outdated);
    let current = format_path(&worktree.join(&outdated.path_in_checkout));
    let checkout = files::is_absent(&worktree).then(|| format_checkout(outdated, &worktree));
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
    session.typed.replace_local_policy(current);
    format!("use the current policy, with `--policy`:\n{}", commands.join("\n"))
}

/// A folder next to the checkout. Its name has the commit, so a folder from an earlier day is never taken for current.
fn name_worktree(outdated: &OutdatedPolicy) -> PathBuf {
    outdated.checkout_root.join(format!("../policy-{:.12}", outdated.commit.as_str()))
}

/// A copy of the policy also needs its key files. `--force` is for a folder that was deleted without `git worktree remove`.
fn format_checkout(outdated: &OutdatedPolicy, worktree: &Path) -> String {
    format!("git worktree add --force --detach {} {}", format_path(worktree), outdated.commit)
}
