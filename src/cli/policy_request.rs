//! Which policy a command uses, and when it refuses to use it (invariant 9).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_clients::registry::Registry;
use quorate_system::ci::origin::{find_ci_system, find_git_tag_of_job};
use quorate_system::files::{self, PolicyWithFiles};
use quorate_system::policy_source::{PolicySource, find_git_tag_of_policy, has_origin};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::text::to_printable_line;

use super::option_files::format_path;
use super::policy_ref::{PolicyRefArg, or_default_policy, to_fetch_options};
use super::policy_url::refuse_policy_url;
use super::selected_source::SelectedSource;
use super::session::CommandSession;
use super::typed_command::append_command;
use super::unnamed_policy::{to_missing_policy_error, to_unpushed_policy_error};

const WITHOUT_FETCH_HINT: &str = "the current policy is read from the remote. To work without the remote, \
    name a commit with only `--policy-ref`, or a file with only `--policy`";

/// The commands whose policy has rules of its own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PolicyUse {
    Promote,
    Publish,
    SubmitToLog,
    Pack,
    Verify,
    /// `status --new-policy`, for which a changed file is the usual input.
    Preview,
    Other,
}

impl PolicyUse {
    fn writes_releases(self) -> bool {
        matches!(self, Self::Promote | Self::Publish | Self::SubmitToLog)
    }

    fn needs_remote_in_job(self) -> bool {
        matches!(self, Self::Promote | Self::Publish | Self::Pack)
    }

    fn refuses_policy_of_git_tag(self) -> bool {
        matches!(self, Self::Verify | Self::Promote | Self::Pack)
    }
}

/// The options of a command for its policy.
pub(super) struct PolicyRequest<'a> {
    /// The value of `--policy`.
    pub(super) path: Option<&'a Path>,
    pub(super) policy_ref: &'a PolicyRefArg,
    pub(super) purpose: PolicyUse,
    /// The login to this repository begins during a fetch.
    pub(super) early_login: Option<(&'a Registry, &'a Repository)>,
}

/// The result of a search for the current policy.
pub(super) enum CurrentPolicy {
    Found(Box<PolicyWithFiles>),
    /// With the error for a command that needs a policy.
    Missing(Error),
    /// Only the folder has a policy, and the default branch has none.
    Unpushed(Error),
}

impl CurrentPolicy {
    pub(super) fn require(self) -> Result<PolicyWithFiles, Error> {
        match self {
            Self::Found(read) => Ok(*read),
            Self::Missing(error) | Self::Unpushed(error) => Err(error),
        }
    }
}

impl PolicyRequest<'_> {
    pub(super) fn is_named(&self) -> bool {
        self.path.is_some() || self.policy_ref.is_given()
    }

    /// The policy that the options name, or else the policy of the default branch of `origin`. Without a checkout or a remote,
    /// it is the file in the current folder.
    pub(super) async fn find_current(&self, session: &CommandSession) -> Result<CurrentPolicy, Error> {
        if self.is_named() {
            return Ok(CurrentPolicy::Found(Box::new(Box::pin(self.read_named(session)).await?)));
        }

        let path = or_default_policy(None);
        let selected = Box::pin(self.select_default_source(session)).await?;
        if !selected.source.has_file(path).await? {
            session.use_policy_source(PolicySource::Disk);
            return Ok(match selected.source.commit_files().filter(|_| !files::is_absent(path)) {
                Some(commit) => CurrentPolicy::Unpushed(to_unpushed_policy_error(commit, session)),
                None => CurrentPolicy::Missing(to_missing_policy_error(&selected.source, session).await),
            });
        }

        if selected.source.as_fetched().is_some() {
            session.typed.use_default_branch();
        } else {
            self.check_is_outside_job(session)?;
        }
        Ok(CurrentPolicy::Found(Box::new(Box::pin(self.read_from(&selected, session)).await?)))
    }

    /// The policy that the options name.
    pub(super) async fn read_named(&self, session: &CommandSession) -> Result<PolicyWithFiles, Error> {
        refuse_policy_url(or_default_policy(self.path), &session.typed)?;
        let selected = self.policy_ref.select_source(&|| self.start_login(), session).await;
        self.read_from(&*selected.map_err(advise_past_failed_fetch)?, session).await
    }

    async fn select_default_source(&self, session: &CommandSession) -> Result<Arc<SelectedSource>, Error> {
        if let Some(selected) = session.policy_source() {
            return Ok(selected);
        }

        let fetched = PolicySource::fetch_if_cloned(to_fetch_options(&|| self.start_login(), session)).await;
        Ok(session.use_policy_source(fetched.map_err(|error| error.add_hint(WITHOUT_FETCH_HINT.to_owned()))?))
    }

    fn start_login(&self) {
        // A login without a host must wait for the policy, which can add registries (invariant 26).
        if let Some((registry, repository)) =
            self.early_login.filter(|(registry, _)| !registry.has_login_without_host())
        {
            registry.start_login(repository);
        }
    }

    async fn read_from(
        &self,
        selected: &SelectedSource,
        session: &CommandSession,
    ) -> Result<PolicyWithFiles, Error> {
        let path = or_default_policy(self.path);
        if matches!(selected.source, PolicySource::Disk) {
            return session.read_policy_with_files(path);
        }

        let read = selected.source.read_policy(path).await.map_err(advise_past_failed_fetch)?;
        let named_files = read.named_files.keys().map(|name| path.with_file_name(name));
        let paths: Vec<PathBuf> = [path.to_owned()].into_iter().chain(named_files).collect();

        if self.purpose.writes_releases() && !self.policy_ref.names_commit() {
            Box::pin(refuse_doubts(selected, &paths)).await?;
        } else {
            let compared = if self.purpose == PolicyUse::Preview { &[] } else { &paths[..] };
            Box::pin(selected.warn_of_doubts(compared, session)).await;
        }

        selected.announce(&format!("the policy `{}`", path.display()), session).await?;
        session.print_policy_warnings(&read.policy);
        Ok(read)
    }

    /// In a job, the unpacked archive of a git tag looks like a folder with the current policy.
    fn check_is_outside_job(&self, session: &CommandSession) -> Result<(), Error> {
        let Some(system) = find_ci_system().filter(|_| self.purpose.needs_remote_in_job()) else {
            return Ok(());
        };

        let with_file = session.typed.with_options(&["--policy", &format_path(or_default_policy(None))]);
        Err(Error::invalid_request(format!(
            "this {system} job has no git checkout with a remote, so `quorate.toml` may be the outdated policy of a release"
        ))
        .hint("install git in the job, and clone the project. The policy then comes from its default branch")
        .add_hint(append_command("if this file is the current policy, name it", with_file)))
    }

    /// Fails if a policy from the disk belongs to the git tag that is checked out.
    pub(super) async fn check_is_not_of_git_tag(&self, session: &CommandSession) -> Result<(), Error> {
        if !self.purpose.refuses_policy_of_git_tag() || session.has_policy_of_commit() {
            return Ok(());
        }

        let path = or_default_policy(self.path);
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

        let fetching = if path == or_default_policy(None) {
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
}

/// A user who has just withdrawn a release must not promote it with a policy that lacks the withdrawal.
async fn refuse_doubts(selected: &SelectedSource, paths: &[PathBuf]) -> Result<(), Error> {
    const NAME_POLICY: &str = "to choose the policy yourself, name the file with only `--policy`, or the branch with \
        `--fetch-policy --policy-ref origin/HEAD`";

    if let Some(fork) = selected.find_later_branch().await {
        return Err(Error::invalid_request(fork.problem).hint(fork.advice));
    }

    let changes =
        selected.list_local_changes(paths).await.map_err(|error| error.add_hint(NAME_POLICY.to_owned()))?;
    match changes.into_iter().next() {
        Some(change) => {
            Err(Error::invalid_request(change.problem).hint(change.advice).add_hint(NAME_POLICY.to_owned()))
        }
        None => Ok(()),
    }
}

fn advise_past_failed_fetch(error: Error) -> Error {
    if error.find_cause::<quorate_system::git::GitFailure>().is_some() {
        error.add_hint(WITHOUT_FETCH_HINT.to_owned())
    } else {
        error
    }
}
