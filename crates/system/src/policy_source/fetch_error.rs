//! The error of a failed fetch of the policy.

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use super::remote_settings::RemoteSettings;
use crate::git::{GitFailure, GitFailureKind};

/// A variable of each CI service, and how its jobs keep a login after the checkout.
const LOGINS_OF_JOBS: [(&str, &str); 6] = [
    (
        "GITHUB_ACTIONS",
        "Give the job's token `contents: read`, and remove `persist-credentials: false` from the checkout",
    ),
    ("GITLAB_CI", "Keep the remote that the runner has set, and let the job's token read the project"),
    ("JENKINS_URL", "Run the step inside `withCredentials` with `gitUsernamePassword`, or inside `sshagent`"),
    ("TF_BUILD", "Add `persistCredentials: true` to the step `checkout`"),
    ("BUILDKITE", "Give the agent a credential helper or an SSH key that remains after the checkout"),
    ("CIRCLECI", "Give the job the project's SSH key, with `add_ssh_keys`"),
];

/// Whether a run has already read a policy from the remote.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FetchStage {
    /// Git's messages cannot tell each wrong set-up from an outage, so no failure is worth a wait.
    First,
    Repeat,
}

/// `branch` is a phrase such as "the default branch of `origin`".
pub(super) fn to_fetch_error(
    failure: &GitFailure,
    branch: &str,
    settings: &RemoteSettings,
    stage: FetchStage,
) -> Error {
    let mut error = Error::undecided(to_printable_line(&format!("cannot fetch the policy from {branch}")))
        .caused_by(failure.clone())
        .hint(failure.advise().map_or_else(|| advise_on_set_up(failure.kind(), stage), str::to_owned));

    if stage == FetchStage::Repeat {
        return if failure.can_pass() { error.into_awaitable() } else { error };
    }
    if failure.advise().is_some() {
        return error;
    }
    for file in &settings.ignored_files {
        error = error.add_hint(to_printable_line(&format!(
            "`{}` was not used, because a release can change it. Move it out of the checkout",
            file.display()
        )));
    }
    if settings.may_name_files() {
        error = error.add_hint(
            "git runs outside the checkout for this fetch, so its settings need absolute paths".to_owned(),
        );
    }
    error
}

fn advise_on_set_up(kind: GitFailureKind, stage: FetchStage) -> String {
    match (kind, stage) {
        (GitFailureKind::Login, FetchStage::First) => {
            let of_job = LOGINS_OF_JOBS.into_iter().find(|(variable, _)| std::env::var_os(variable).is_some());
            let step = of_job.map_or("Set up a credential helper, or an SSH key that asks nothing", |(_, step)| step);
            return format!("git needs a login that may read the repository. {step}");
        }
        (GitFailureKind::Login, FetchStage::Repeat) => {
            "git's login has worked earlier in this run, so it may have expired. Run the command again, with a new login"
        }
        (GitFailureKind::Certificate, _) => "if the remote has a private certificate authority, name its file with `--ca-file`",
        (GitFailureKind::DumbProtocol, _) => "serve the repository with git's smart protocol, as each forge does",
        _ => "check the address of the remote and the connection to it, and run the command again",
    }
    .to_owned()
}
