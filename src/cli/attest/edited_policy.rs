//! The advice for a builder that has edited the policy in the checkout that it has built, as for a waiver.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::ci::origin::ChangedFiles;
use quorate_system::files;
use quorate_system::git;
use quorate_types::error::Error;

use super::settings::AttestSettings;
use crate::cli::option_files::format_path;
use crate::cli::session::CommandSession;

const ADVICE: &str = "only the policy has changed. Do not commit it here, because the vote would state the new commit. Keep the \
    edited policy as a copy outside the checkout, and name the copy with `--policy`, also for `promote`";

impl AttestSettings<'_> {
    /// Replaces the hint about a changed checkout, if only the policy has changed.
    pub(super) async fn advise_on_edited_policy(&self, error: Error, session: &CommandSession) -> Error {
        let Some(ChangedFiles(changed)) = error.find_cause() else { return error };
        let Ok(Some(root)) = git::find_checkout_root().await else { return error };
        let Some(policy) = self.policy.path.map(Path::to_owned).or_else(files::find_default_policy) else {
            return error;
        };

        let is_policy = |file: &String| is_same_file(&root.join(file), &policy);
        if self.policy.names_git() || !matches!(changed.as_slice(), [file] if is_policy(file)) {
            return error;
        }

        match format_commands(&policy, &root.join("../edited-policy"), session) {
            Some(commands) => error.hint(format!("{ADVICE}:\n{commands}")),
            None => error.hint(ADVICE),
        }
    }
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    one.canonicalize().is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// The commands that copy the policy to `folder`, restore the checkout, and repeat the request.
fn format_commands(policy: &Path, folder: &Path, session: &CommandSession) -> Option<String> {
    let quote = |path: &Path| quote_for_shell(&format_path(path));
    let copied: Vec<String> = list_paths_to_copy(policy)?.iter().map(|path| quote(path)).collect();
    let copy = format_path(&folder.join(policy.file_name()?));
    let request = session.typed.with_replaced_option("--policy", Some(&copy))?;

    let folder = quote(folder);
    Some(format!(
        "mkdir -p {folder}\ncp -R {} {folder}\ngit checkout HEAD -- {}\n{request}",
        copied.join(" "),
        quote(policy)
    ))
}

/// The policy, and the files and folders next to it that have its keys. `None` if it names a file above its own folder.
fn list_paths_to_copy(policy: &Path) -> Option<BTreeSet<PathBuf>> {
    let named = files::read_policy_with_files(policy).ok()?.named_files;

    let mut paths = BTreeSet::from([policy.to_owned()]);
    for file in named.keys().map(Path::new).filter(|file| file.is_relative()) {
        let first = file.components().find(|part| *part != Component::CurDir);
        let Some(Component::Normal(first)) = first else { return None };
        paths.insert(policy.with_file_name(first));
    }
    Some(paths)
}
