//! The policy in the current folder, if the default branch has later changes to it (invariant 9).

use quorate_system::ci::default_branch::{BranchComparison, OutdatedPolicy, compare_with_default_branch};
use quorate_system::files;
use quorate_types::text::to_printable_line;

use super::option_files::format_path;
use super::session::CommandSession;
use super::typed_command::append_command;
use crate::ops::promote::LaterPolicy;

/// Stands for the default branch in a printed command. No pushed branch can have a name with a space.
const BRANCH_PLACEHOLDER: &str = "DEFAULT BRANCH";

/// What a promotion must know about the default branch.
#[derive(Default)]
pub(super) struct DefaultBranchCheck {
    pub(super) later_policy: Option<LaterPolicy>,
    /// The warning for a checkout without a default branch. Many CI jobs have such a checkout, so it is only printed if a
    /// moving tag is written.
    pub(super) missing_branch_warning: Option<String>,
}

/// Warns if no option names the policy, and the policy in the current folder is outdated. Printed commands then do not name that
/// file.
pub(super) async fn warn_of_outdated_policy(
    is_policy_named: bool,
    session: &CommandSession,
) -> DefaultBranchCheck {
    let mut check = DefaultBranchCheck::default();
    let Some(path) = files::find_default_policy().filter(|_| !is_policy_named) else { return check };
    let local = format_path(&path);
    let format_warning = |why: &str| format!("`{local}` is not compared with the default branch: {why}");

    match Box::pin(compare_with_default_branch(&path)).await {
        Ok(None) => {}
        Ok(Some(comparison)) if comparison.branches.is_empty() => {
            check.missing_branch_warning = Some(format_warning(
                "this checkout has no `origin/HEAD`, `main` or `master`, so later withdrawals are unknown. Add \
                 `--fetch-policy`, or name the current policy with `--policy`",
            ));
        }
        Ok(Some(comparison)) => check.later_policy = warn_of_later_changes(&local, comparison, session),
        Err(why) => session.warn(&format_warning(&to_printable_line(&why))),
    }
    check
}

/// Returns the policies that have these changes, as far as they can be read.
fn warn_of_later_changes(
    local: &str,
    comparison: BranchComparison,
    session: &CommandSession,
) -> Option<LaterPolicy> {
    let outdated = comparison.outdated.first()?;
    // Of two diverged branches, the last is the local one, which may have an unpushed withdrawal.
    let commit = &comparison.branches.last()?.commit;
    session.typed.replace_local_policy(if comparison.is_ambiguous {
        BRANCH_PLACEHOLDER
    } else {
        commit.as_str()
    });

    let hint = if let Some(advice) = advise_on_ambiguous_branch(&comparison) {
        warn_with_advice(local, outdated, &advice, session);
        advice
    } else if let Some(both) = name_diverged_branches(&comparison) {
        warn_with_advice(
            local,
            outdated,
            &format!("{both} have different changes to the policy, so merge them first"),
            session,
        );
        format!("merge {both}, and run the command again")
    } else {
        warn_with_advice(
            local,
            outdated,
            &format!("To use the current policy, add `--policy-ref {commit}`"),
            session,
        );
        let request = session.typed.with_options(&["--policy-ref", commit.as_str()]);
        append_command("use the current policy, with `--policy-ref`", request)
    };

    let readable = (comparison.outdated.into_iter())
        .filter_map(|outdated| Some((to_printable_line(&outdated.branch), outdated.later.ok()?)));
    Some(LaterPolicy { by_branch: readable.collect(), hint }).filter(|later| !later.by_branch.is_empty())
}

/// The next step if it is unknown which branch has the current policy.
pub(super) fn advise_on_ambiguous_branch(comparison: &BranchComparison) -> Option<String> {
    let names: Vec<String> =
        comparison.branches.iter().map(|branch| format!("`{}`", branch.short_name)).collect();
    let names = to_printable_line(&names.join(" or "));
    comparison.is_ambiguous.then(|| {
        format!(
            "{names} could be the default branch. Name your project's protected branch with `--policy-ref`"
        )
    })
}

/// The remote and the local default branch, if both have changed the policy. No commit then has the current policy.
pub(super) fn name_diverged_branches(comparison: &BranchComparison) -> Option<String> {
    let [remote, own] = &comparison.branches[..] else { return None };
    Some(to_printable_line(&format!("`{}` and `{}`", remote.short_name, own.short_name)))
}

fn warn_with_advice(local: &str, outdated: &OutdatedPolicy, advice: &str, session: &CommandSession) {
    let branch = to_printable_line(&outdated.branch);

    let unread = outdated
        .later
        .as_ref()
        .err()
        .map(|why| format!(", whose policy cannot be read here ({})", to_printable_line(why)));
    session.warn(&format!(
        "the policy `{local}` lacks later changes of `{branch}`{}. {advice}",
        unread.unwrap_or_default()
    ));

    if !outdated.has_common_commit {
        session.print_note(&format!(
            "this clone shares no commit with `{branch}`, whose policy may be the older one. `--fetch-policy` reads the current one"
        ));
    }
}
