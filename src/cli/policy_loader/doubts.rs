//! The signs that a source may not have the project's current policy, each with its message.

use std::path::{Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::ci::is_ci_job;
use quorate_system::ci::origin::{find_ci_system, find_git_tag_of_job};
use quorate_system::policy_source::{
    CheckoutFolders, DetourKind, FetchedCommit, FolderDetour, LocalChange, PolicySource, ProjectCopy,
    ProjectRemote, find_git_tag_of_policy, has_origin,
};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::Policy;

use super::need::DEFAULT_POLICY;
use crate::cli::option_files::format_path;
use crate::cli::session::CommandSession;
use crate::cli::typed_command::append_command;

/// A git tag can replace the folder of the policy by a submodule, or by a link to a folder with another policy.
pub(super) async fn refuse_folder_detour(
    checkout: &CheckoutFolders,
    policy: &Path,
    session: &CommandSession,
) -> Result<(), Error> {
    let Some(FolderDetour { kind, top, path }) = checkout.find_detour().await? else { return Ok(()) };

    let problem = match kind {
        DetourKind::Submodule => "this folder is in a submodule".to_owned(),
        DetourKind::Link => format!(
            "a tracked link makes `{}` lead to this folder",
            format_path(&path.components().collect::<PathBuf>())
        ),
    };
    let from_top = format!(
        "run the command in `{}`. For a policy in a subfolder, add `--fetch-policy --policy {}`",
        format_path(&top),
        quote_for_shell(&format_path(&path.join(policy)))
    );
    Err(Error::invalid_request(to_printable_line(&format!(
        "{problem}, so the checked-out commit may have chosen its policy"
    )))
    .hint(to_printable_line(&from_top))
    .add_hint(advise_remote(
        "if you know that this folder has the project's policy, name its branch",
        "origin",
        session,
    )))
}

pub(super) async fn refuse_copy_of_project(
    fetched: &FetchedCommit,
    policies: &[&Policy],
    session: &CommandSession,
) -> Result<(), Error> {
    const NAME_PROJECT: &str = "name the project's remote";
    const IF_PROJECT: &str =
        "if `origin` has the project's current policy, add `--fetch-policy --policy-ref origin/HEAD`";

    let rules = policies.iter().flat_map(|policy| policy.image_rules());
    let sources: Vec<&str> = rules.flat_map(|rule| &rule.sources).map(String::as_str).collect();
    let Some(copy) = fetched.find_project_copy(&sources).await? else { return Ok(()) };

    let (sign, kind, advice) = match copy {
        ProjectCopy::Upstream => (
            "this clone has a remote `upstream`".to_owned(),
            "fork",
            advise_remote(NAME_PROJECT, "upstream", session),
        ),
        ProjectCopy::ListedRemote(remote) => (
            format!("the policy's `sources` lists the remote `{remote}`, and not `origin`"),
            "fork",
            advise_remote(NAME_PROJECT, &remote, session),
        ),
        ProjectCopy::Mirror { folder, project } => {
            let advice = match project {
                ProjectRemote::Existing(remote) => advise_remote(NAME_PROJECT, &remote, session),
                ProjectRemote::Missing { unused_name, address } => {
                    advise_new_remote(&unused_name, &address, session)
                }
                ProjectRemote::Redirected => {
                    "git's setting `insteadOf` leads the project's address to a folder. Remove that \
                    setting, and run the command again. `git clone --reference` also saves the download"
                        .to_owned()
                }
            };
            (
                format!("`origin` is the folder `{}`, which has a remote of its own", format_path(&folder)),
                "mirror",
                advice,
            )
        }
    };
    let problem = format!("{sign}, so `{}` may have the outdated policy of a {kind}", fetched.name());
    Err(Error::invalid_request(to_printable_line(&problem)).hint(IF_PROJECT).add_hint(advice))
}

/// The advice, with the user's command for the default branch of `remote`.
fn advise_remote(advice: &str, remote: &str, session: &CommandSession) -> String {
    format!("{advice}{}", describe_remote_option(remote, session))
}

fn advise_new_remote(remote: &str, address: &str, session: &CommandSession) -> String {
    let add = format!("git remote add {remote} {}", quote_for_shell(&to_printable_line(address)));
    match format_command_for_remote(remote, session) {
        Some(command) => format!("add the project as a remote, and name it:\n{add}\n{command}"),
        None => format!(
            "add the project as a remote with `{add}`, and name it{}",
            describe_remote_option(remote, session)
        ),
    }
}

/// The end of a sentence: the whole command, or only its options if the command may contain a secret.
fn describe_remote_option(remote: &str, session: &CommandSession) -> String {
    match format_command_for_remote(remote, session) {
        Some(command) => format!(":\n{command}"),
        None => format!(", with `--fetch-policy --policy-ref {}/HEAD`", to_printable_line(remote)),
    }
}

fn format_command_for_remote(remote: &str, session: &CommandSession) -> Option<String> {
    let branch = format!("{}/HEAD", to_printable_line(remote));
    session.typed.without_switch("--fetch-policy").with_options(&["--fetch-policy", "--policy-ref", &branch])
}

/// In a job, the unpacked archive of a git tag looks like a folder with the current policy.
pub(super) fn refuse_folder_in_job(session: &CommandSession) -> Result<(), Error> {
    let Some(system) = find_ci_system().or(is_ci_job().then_some("CI")) else { return Ok(()) };

    let with_file = session.typed.with_options(&["--policy", DEFAULT_POLICY]);
    Err(Error::invalid_request(format!(
        "this {system} job has no git checkout with a remote, so `{DEFAULT_POLICY}` may be the outdated policy of a release"
    ))
    .hint("install git in the job, and clone the project. The policy then comes from its default branch")
    .add_hint(append_command("if this file is the current policy, name it", with_file)))
}

/// Fails if a policy from the disk belongs to the git tag that is checked out.
pub(super) async fn refuse_policy_of_git_tag(path: &Path, session: &CommandSession) -> Result<(), Error> {
    let shown = format_path(path);
    let git_tag = match Box::pin(find_git_tag_of_policy(path)).await {
        Ok(Some(git_tag)) => git_tag,
        Ok(None) => return Ok(()),
        Err(why) => {
            let doubt =
                to_printable_line(&format!("`{shown}` may be the outdated policy of a git tag: {why}"));
            if find_git_tag_of_job().await.is_some() {
                return Err(Error::undecided(doubt).hint(
                    "let git read the checkout, and use `--fetch-policy`. A job without git can pin the policy with `--policy-digest`",
                ));
            }
            session.warn(&doubt);
            return Ok(());
        }
    };

    let fetching = if path == Path::new(DEFAULT_POLICY) {
        session.typed.without_option("--policy").with_options(&["--fetch-policy"])
    } else {
        session.typed.with_options(&["--fetch-policy"])
    };
    let advice = if let Some(checkout) = &git_tag.other_checkout {
        to_printable_line(&format!(
            "run the command in `{}`, with `--fetch-policy`. `--policy` is then a path on the default branch",
            format_path(checkout)
        ))
    } else if has_origin().await {
        append_command("use the policy of the default branch, with `--fetch-policy`", fetching)
    } else {
        "check out the default branch, or add the remote `origin` and use `--fetch-policy`".to_owned()
    };
    Err(Error::invalid_request(format!(
        "`{shown}` belongs to the checked-out git tag `{}`, and a release must not bring its own policy",
        to_printable_line(&git_tag.name)
    ))
    .hint("a job without a git login can name a commit of the default branch with `--policy-ref`, or pin the policy with `--policy-digest`")
    .add_hint(advice))
}

/// Warns if `--policy-ref` names a local branch that lags behind its remote.
pub(super) async fn warn_of_later_upstream(source: &PolicySource, session: &CommandSession) {
    let PolicySource::Commit(_, named) = source else { return };
    let Some((name, upstream)) = named.branch_name().zip(named.find_later_upstream().await) else { return };

    session.warn(&to_printable_line(&format!(
        "`{name}` is behind `{upstream}`, so its policy may be outdated: update the branch, or use `--policy-ref {}`",
        quote_for_shell(&upstream)
    )));
}

/// A user who has just withdrawn a release must not promote it with a policy that lacks the withdrawal.
pub(super) async fn refuse_local_changes(source: &PolicySource, paths: &[PathBuf]) -> Result<(), Error> {
    const NAME_POLICY: &str = "to choose the policy yourself, name the file with only `--policy`, or the branch with \
        `--fetch-policy --policy-ref origin/HEAD`";

    let changes = source.list_local_changes(paths).await.map_err(|error| error.add_hint(NAME_POLICY))?;
    let Some(change) = changes.first() else { return Ok(()) };
    let (problem, advice) = describe_local_change(change, source);
    Err(Error::invalid_request(problem).hint(advice).add_hint(NAME_POLICY))
}

pub(super) async fn warn_of_local_changes(
    source: &PolicySource,
    paths: &[PathBuf],
    session: &CommandSession,
) {
    match source.list_local_changes(paths).await {
        Ok(changes) => {
            for (problem, advice) in changes.iter().map(|change| describe_local_change(change, source)) {
                session.warn(&format!("{problem}: {advice}"));
            }
        }
        Err(error) => {
            session.print_note(&format!(
                "the policy is not compared with the checkout: {}",
                error.to_string_with_causes()
            ));
        }
    }
}

/// The policy of each change in the checkout, after a description of that change.
pub(super) async fn read_changed_policies(
    source: &PolicySource,
    policy: &Path,
    paths: &[PathBuf],
) -> Result<Vec<(String, Policy)>, Error> {
    let mut policies = Vec::new();
    for change in source.list_local_changes(paths).await? {
        let changed = match &change {
            LocalChange::Uncommitted(_) => quorate_system::files::read_policy(policy)?,
            LocalChange::Unpushed(branch) => {
                let commit = Box::pin(PolicySource::resolve(&format!("refs/heads/{branch}"))).await?;
                commit.read_policy(policy).await?.policy
            }
        };
        policies.push((describe_local_change(&change, source).0, changed));
    }
    Ok(policies)
}

/// The problem, and the advice.
fn describe_local_change(change: &LocalChange, source: &PolicySource) -> (String, String) {
    let commit = source.commit_files();
    let used = commit
        .map_or_default(|commit| commit.name().map_or_else(|| commit.describe(), |name| format!("`{name}`")));

    let (problem, step) = match change {
        LocalChange::Uncommitted(path) => (
            format!("`{}` has changes that are not committed", path.display()),
            "commit and push them, or undo them",
        ),
        LocalChange::Unpushed(branch) => (
            format!("`{branch}` has changes to the policy that {used} lacks"),
            "push and merge them. If it has them, run `git fetch`",
        ),
    };
    (to_printable_line(&problem), format!("they only apply once {used} has them, so {step}"))
}
