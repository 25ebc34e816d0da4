//! The errors of a command that has no policy. Only a project without a policy is told to create one.

use std::path::Path;

use quorate_system::ci::commit_files::CheckoutFolders;
use quorate_system::ci::default_branch::{Branch, BranchComparison, compare_with_default_branch};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use super::new_policy_hint::format_new_policy_commands;
use super::outdated_policy::{advise_on_ambiguous_branch, name_diverged_branches};
use super::policy_ref::DEFAULT_POLICY;
use super::session::CommandSession;
use super::typed_command::append_command;

/// The nearest `quorate.toml` in the current folder, or above it in the checkout.
pub(super) struct NearbyPolicy {
    /// Empty, or such as `../../`.
    folder: String,
    /// The default branch, if the checkout lacks this policy or its later changes.
    later: Option<BranchComparison>,
}

impl NearbyPolicy {
    pub(super) fn in_current_folder() -> Option<Self> {
        files::find_default_policy().map(|_| Self { folder: String::new(), later: None })
    }

    pub(super) async fn find() -> Option<Self> {
        let Ok(Some(checkout)) = CheckoutFolders::find().await else { return Self::in_current_folder() };

        for folder in (0..=checkout.depth()).map(|levels| "../".repeat(levels)) {
            let path = Path::new(&folder).join(DEFAULT_POLICY);
            let comparison = compare_with_default_branch(&path).await.ok().flatten();
            let later = comparison
                .filter(|comparison| comparison.outdated.iter().any(|outdated| outdated.later.is_ok()));

            if later.is_some() || !files::is_absent(&path) {
                return Some(Self { folder, later });
            }
        }
        None
    }

    fn later_branch(&self) -> Option<&Branch> {
        self.later.as_ref().filter(|later| !later.is_ambiguous)?.branches.first()
    }

    fn advise_on_several_branches(&self) -> Option<String> {
        let later = self.later.as_ref()?;
        if let Some(advice) = advise_on_ambiguous_branch(later) {
            return Some(advice);
        }

        let both = name_diverged_branches(later)?;
        Some(format!("{both} have different changes to the policy. Merge them, and run the command again"))
    }

    /// The typed command with the options that name this policy.
    fn format_request(&self, session: &CommandSession) -> Option<String> {
        let path = format!("{}{DEFAULT_POLICY}", self.folder);
        let mut options = Vec::new();
        if let Some(branch) = self.later_branch() {
            options.extend(["--policy-ref", branch.commit.as_str()]);
        }
        if options.is_empty() || !self.folder.is_empty() {
            options.extend(["--policy", path.as_str()]);
        }
        session.typed.with_options(&options)
    }
}

/// The error of a command that would have taken the policy in the current folder.
pub(super) fn to_missing_policy_error(nearby: Option<&NearbyPolicy>, session: &CommandSession) -> Error {
    let Some(nearby) = nearby else {
        return Error::invalid_request("there is no policy").hint(format!(
            "add `--policy FILE`, or run the command in the folder of `quorate.toml`. To create a policy:\n{}",
            format_new_policy_commands(None, session.repository.as_ref())
        ));
    };

    let hint = match nearby.later_branch() {
        Some(branch) => append_command(
            &format!("use the policy of `{}`, with `--policy-ref`", to_printable_line(&branch.short_name)),
            nearby.format_request(session),
        ),
        // With `--policy`, later runs would not compare the file with the default branch.
        None => format!("run the command in the folder of `quorate.toml`, after `cd {}`", nearby.folder),
    };
    Error::invalid_request("there is no policy in this folder")
        .hint(nearby.advise_on_several_branches().unwrap_or(hint))
}

/// The error of a command that needs an option for its policy. Only the policy of the image's own project can approve the image.
pub(super) fn to_unnamed_policy_error(nearby: Option<&NearbyPolicy>, session: &CommandSession) -> Error {
    const ADVICE: &str = "get the project's policy, usually the file `quorate.toml` in its git repository, and name it with \
        `--policy FILE` or QUORATE_POLICY";
    const NOT_LOCAL: &str = "This command does not use a policy from the current folder";

    let branch = nearby.and_then(NearbyPolicy::later_branch);
    let origin = branch
        .map_or("this folder".to_owned(), |branch| format!("`{}`", to_printable_line(&branch.short_name)));
    let hint = match nearby.map(|nearby| nearby.format_request(session)) {
        Some(Some(command)) => format!("{ADVICE}. {NOT_LOCAL}. If you trust {origin}, run:\n{command}"),
        Some(None) => format!("{ADVICE}. {NOT_LOCAL}"),
        None => format!(
            "{ADVICE}.\nOnly if you maintain the project, and it has no policy yet, create one:\n{}",
            format_new_policy_commands(None, session.repository.as_ref())
        ),
    };
    Error::invalid_request("`--policy FILE` must be given")
        .hint(nearby.and_then(NearbyPolicy::advise_on_several_branches).unwrap_or(hint))
}
