//! The errors of a command that has no policy. Only a project without a policy is told to create one.

use std::path::Path;

use quorate_system::files;
use quorate_system::policy_source::{CheckoutFolders, PolicySource, has_origin};
use quorate_types::error::Error;

use super::need::{DEFAULT_POLICY, DefaultPolicy, PolicyNeed};
use crate::cli::new_policy_hint::format_new_policy_commands;
use crate::cli::session::CommandSession;
use crate::cli::typed_command::append_command;

/// The nearest folder with a `quorate.toml` in the checkout: empty for the current folder, or such as `../../`.
async fn find_folder_with_policy(source: &PolicySource) -> Option<String> {
    let depth = CheckoutFolders::find().await.ok().flatten().map_or(0, |checkout| checkout.depth());

    for folder in (0..=depth).map(|levels| "../".repeat(levels)) {
        if source.has_file(&Path::new(&folder).join(DEFAULT_POLICY)).await.unwrap_or_default() {
            return Some(folder);
        }
    }
    None
}

/// The error of a command whose options name no policy, and whose default in this source has none.
pub(super) async fn to_missing_policy_error(
    need: PolicyNeed,
    source: &PolicySource,
    session: &CommandSession,
) -> Error {
    if need.rules().default == DefaultPolicy::NeedsOption {
        return to_unnamed_policy_error(session).await;
    }
    if let Err(error) = refuse_unpushed_policy(source, session) {
        return error;
    }
    if let Some(folder) = Box::pin(find_folder_with_policy(source)).await {
        return Error::invalid_request("there is no policy in this folder")
            .hint(format!("run the command in the folder of `quorate.toml`, after `cd {folder}`"));
    }

    let place = source.commit_files().map_or_default(|commit| format!(" in {}", commit.describe()));
    Error::invalid_request(format!("there is no policy{place}")).hint(format!(
        "add `--policy FILE`, or run the command in the folder of `quorate.toml`. To create a policy:\n{}",
        format_new_policy_commands(None, session.repository.as_ref())
    ))
}

/// For a source without a policy. Fails if that is the default branch, and the current folder has a policy.
pub(super) fn refuse_unpushed_policy(source: &PolicySource, session: &CommandSession) -> Result<(), Error> {
    let Some(branch) = source.commit_files().filter(|_| !files::is_absent(Path::new(DEFAULT_POLICY))) else {
        return Ok(());
    };

    let with_file = session.typed.with_options(&["--policy", DEFAULT_POLICY]);
    Err(Error::invalid_request(format!(
        "the default branch {} has no file `{DEFAULT_POLICY}`",
        branch.describe()
    ))
    .hint("commit the policy of this folder, and push it to that branch")
    .add_hint(append_command("to use the file in this folder instead, name it", with_file)))
}

/// The error of a check that needs an option for its policy.
async fn to_unnamed_policy_error(session: &CommandSession) -> Error {
    let folder = Box::pin(find_folder_with_policy(&PolicySource::Disk)).await;
    if !has_origin().await {
        return to_unnamed_file_error(folder.as_deref(), session);
    }

    let path = folder.filter(|folder| !folder.is_empty()).map(|folder| folder + DEFAULT_POLICY);
    let path_option = path.iter().flat_map(|path| ["--policy", path]);
    let options: Vec<&str> = ["--fetch-policy"].into_iter().chain(path_option).collect();
    let advice = "if `origin` is the repository of the image's project, use the policy of its default branch";
    Error::invalid_request("`--fetch-policy` or `--policy FILE` must be given")
        .hint("for the image of another project, get its `quorate.toml`, and name it with `--policy FILE` or QUORATE_POLICY")
        .add_hint(append_command(advice, session.typed.with_options(&options)))
}

/// The error of a service, which can only read its policy from a file.
pub(super) fn to_unnamed_service_policy_error(session: &CommandSession) -> Error {
    to_unnamed_file_error(files::find_default_policy().map(|_| ""), session)
}

/// Only the policy of the image's own project can approve the image. `folder` has a policy.
fn to_unnamed_file_error(folder: Option<&str>, session: &CommandSession) -> Error {
    const ADVICE: &str = "get the project's policy, usually the file `quorate.toml` in its git repository, and name it with \
        `--policy FILE` or QUORATE_POLICY";
    const NOT_LOCAL: &str = "This command does not use a policy from the current folder";

    let with_file = |folder| session.typed.with_options(&["--policy", &format!("{folder}{DEFAULT_POLICY}")]);
    let hint = match folder.map(with_file) {
        Some(Some(command)) => format!("{ADVICE}. {NOT_LOCAL}. If you trust this folder, run:\n{command}"),
        Some(None) => format!("{ADVICE}. {NOT_LOCAL}"),
        None => format!(
            "{ADVICE}.\nOnly if you maintain the project, and it has no policy yet, create one:\n{}",
            format_new_policy_commands(None, session.repository.as_ref())
        ),
    };
    Error::invalid_request("`--policy FILE` must be given").hint(hint)
}
