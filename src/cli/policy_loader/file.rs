//! A policy on the disk.

use std::path::Path;

use quorate_report::style::quote_for_shell;
use quorate_system::files::{self, PolicyWithFiles};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::Policy;
use quorate_verify::policy::advice::list_load_warnings;

use super::url::refuse_policy_url;
use crate::cli::new_policy_hint::format_new_policy_commands;
use crate::cli::option_files::format_path;
use crate::cli::session::CommandSession;
use crate::cli::variables::is_variable_set;

/// Reads a policy from the disk, and prints its warnings.
pub(in crate::cli) fn read_policy_file(
    path: &Path,
    session: &CommandSession,
) -> Result<PolicyWithFiles, Error> {
    let read = read_policy_silently(path, session)?;
    print_policy_warnings(&read.policy, session);
    Ok(read)
}

/// For an edit, which warns of its result instead.
pub(in crate::cli) fn read_policy_silently(
    path: &Path,
    session: &CommandSession,
) -> Result<PolicyWithFiles, Error> {
    refuse_policy_url(path, &session.typed)?;

    if path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0) {
        let error = Error::invalid_request(format!("the policy `{}` is empty", path.display()));
        return Err(error.hint(advise_on_empty_policy(path, session)));
    }

    files::read_policy_with_files(path)
}

pub(in crate::cli) fn print_policy_warnings(policy: &Policy, session: &CommandSession) {
    for warning in list_load_warnings(policy) {
        session.warn(&to_printable_line(&warning));
    }
}

/// `>` empties a file: after a download or a `policy new` that fails, or if it was typed instead of `>>`.
fn advise_on_empty_policy(path: &Path, session: &CommandSession) -> String {
    let file = quote_for_shell(&format_path(path));
    let restore = format!(
        "`>` has overwritten a policy, restore it with `git restore {file}`, and add lines with `>>`"
    );

    // People who only check an image name its policy, and need no keys.
    if is_variable_set("QUORATE_POLICY") || !session.typed.list_values(&["--policy"]).is_empty() {
        return format!(
            "if you have downloaded it, download the raw file again, with `curl -fsSL`. If {restore}. `quorate policy new` \
             prints a first policy"
        );
    }
    let commands = format_new_policy_commands(Some(path), session.repository.as_ref());
    format!("if {restore}. For a first policy:\n{commands}")
}
