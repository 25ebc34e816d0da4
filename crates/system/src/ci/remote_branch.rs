//! The branch of `--fetch-policy`, as its remote has it now (invariant 9).
//!
//! Git fetches into a temporary repository, and only gets the checkout's settings for the connection. In the checkout, a
//! fetch could run hooks of the checked-out commit, and `--depth` would cut off the history of a full clone.

use std::path::PathBuf;
use std::time::Duration;

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use tempfile::TempDir;
use tokio::process::Command;

use super::commit_files::{CheckoutFolders, CommitFiles};
use super::git;
use super::named_commit::{NamedCommit, to_git_error};
use super::remote_settings::{GitSettings, RemoteSettings};
use crate::git_remote::{check_is_not_web_page, is_login_failure, retry_outages, run_with_remote};

const LOGIN_HINT: &str = "git needs a login that may read the repository. In a job, give the token `contents: read`, and \
    remove `persist-credentials: false` from the checkout. Elsewhere, set up a credential helper or an SSH key that asks nothing";
const OUTAGE_HINT: &str = "check the address of the remote and git's login for it, and run the command again";

/// A branch of a remote of the current checkout.
pub struct RemoteBranch {
    remote: String,
    /// `None` for the default branch.
    branch: Option<String>,
    settings: RemoteSettings,
    time_limit: Duration,
}

/// The last commit of a branch, with its files. Dropping it deletes them.
pub struct FetchedCommit {
    pub source: RemoteBranch,
    /// The name at the remote, such as `main`.
    pub branch: String,
    pub commit: CommitHash,
    /// In seconds since 1970.
    pub committer_time: Option<u64>,
    repository: TemporaryRepository,
}

/// A branch in the answer of a remote.
#[derive(Debug, PartialEq, Eq)]
struct BranchTip {
    branch: String,
    commit: CommitHash,
}

impl RemoteBranch {
    /// The branch with a name such as `upstream/main`, or else the default branch of `origin`. Each later request to the remote
    /// takes at most `time_limit`.
    pub async fn select(
        name: Option<&str>,
        checkout: &CheckoutFolders,
        time_limit: Duration,
    ) -> Result<Self, Error> {
        let settings = GitSettings::read(checkout).await.map_err(to_git_error)?;
        let name = name.unwrap_or("origin/HEAD");
        let full_name = name.strip_prefix("refs/remotes/").unwrap_or(name);

        // `origin` always counts, so that its absence gets an error of its own.
        let found = settings.list_remotes().chain(["origin"]).find_map(|remote| {
            let branch = full_name.strip_prefix(remote)?.strip_prefix('/')?;
            Some((remote, branch))
        });
        let Some((remote, branch)) = found else {
            let name = to_printable_line(name);
            return Err(Error::invalid_request(format!(
                "`--fetch-policy` needs a branch of a remote, and `{name}` is none"
            ))
            .hint(
                "give `--policy-ref` a name such as `origin/main`, or leave it out for the default branch of `origin`",
            ));
        };

        Ok(Self {
            remote: remote.to_owned(),
            branch: (branch != "HEAD").then(|| branch.to_owned()),
            settings: settings.select_remote(remote, checkout)?,
            time_limit,
        })
    }

    /// Downloads the last commit, without its history.
    pub async fn fetch(self) -> Result<FetchedCommit, Error> {
        // A force push between the two requests can make the second fail, so both are repeated.
        let attempt = || async {
            let repository = TemporaryRepository::new()?;
            let Some(tip) = self.list_tip(&repository).await? else { return Ok(None) };
            self.download(&tip.commit, &repository).await?;
            Ok(Some((tip, repository)))
        };
        let fetched = Box::pin(retry_outages(self.time_limit, attempt)).await;
        let (BranchTip { branch, commit }, repository) = self.require_branch(fetched)?;

        let list = ["rev-list", "--max-count=1", "--timestamp", commit.as_str(), "--"];
        let line = git::read_offline(&mut repository.new_command(&list)).await;
        let line = line.map_err(|why| self.to_fetch_error(Error::undecided(why)))?;
        let committer_time =
            String::from_utf8_lossy(&line).split(' ').next().and_then(|time| time.parse().ok());
        Ok(FetchedCommit { source: self, branch, commit, committer_time, repository })
    }

    /// The last commit, without a download.
    pub async fn find_last_commit(&self) -> Result<CommitHash, Error> {
        let attempt = || async { self.list_tip(&TemporaryRepository::new()?).await };
        let listed = Box::pin(retry_outages(self.time_limit, attempt)).await;
        Ok(self.require_branch(listed)?.commit)
    }

    async fn list_tip(&self, repository: &TemporaryRepository) -> Result<Option<BranchTip>, Error> {
        let wanted = self.branch.as_ref().map(|branch| format!("refs/heads/{branch}"));
        // `HEAD` tells a missing branch from an answer without any ref.
        let mut git = repository.new_command(&["ls-remote", "--symref", "origin", "HEAD"]);
        self.settings.apply_to(git.args(&wanted));

        let listing = run_with_remote(&mut git, self.time_limit).await?;
        check_is_not_web_page(&listing, self.settings.url())?;
        Ok(find_tip(&listing, self.branch.as_deref()))
    }

    /// Git gets the hash, because it would take a git tag for the name of a missing branch.
    async fn download(&self, commit: &CommitHash, repository: &TemporaryRepository) -> Result<(), Error> {
        let mut init = repository.new_command(&["init", "--quiet", "--bare", "--template="]);
        init.envs([git::object_format_variable(commit.as_str())]);
        git::read_offline(&mut init).await.map_err(Error::undecided)?;

        let mut fetch = repository.new_command(&["-c", "maintenance.auto=false", "-c", "gc.auto=0"]);
        fetch.args(["fetch", "--quiet", "--depth=1", "--no-tags", "origin", commit.as_str()]);
        self.settings.apply_to(&mut fetch);
        run_with_remote(&mut fetch, self.time_limit).await.map(drop)
    }

    fn require_branch<T>(&self, answer: Result<Option<T>, Error>) -> Result<T, Error> {
        answer.map_err(|error| self.to_fetch_error(error))?.ok_or_else(|| {
            let branch = self
                .branch
                .as_ref()
                .map_or("default branch".to_owned(), |branch| format!("branch `{branch}`"));
            Error::invalid_request(to_printable_line(&format!(
                "the remote `{}` has no {branch}",
                self.remote
            )))
            .hint("push the branch with the policy, and name it with `--policy-ref REMOTE/BRANCH`")
        })
    }

    fn to_fetch_error(&self, cause: Error) -> Error {
        let hint = if is_login_failure(&cause.to_string()) { LOGIN_HINT } else { OUTAGE_HINT };
        let problem =
            format!("cannot fetch the policy from the remote `{}`", to_printable_line(&self.remote));

        let error = Error::undecided(problem).hint(hint);
        if cause.is_awaitable() { error.into_awaitable() } else { error }.caused_by(cause)
    }
}

impl FetchedCommit {
    pub fn remote(&self) -> &str {
        &self.source.remote
    }

    /// The commit under the ref that a fetch in the checkout would give it.
    pub fn to_named_commit(&self) -> NamedCommit {
        let git_ref = format!("refs/remotes/{}/{}", self.remote(), self.branch);
        NamedCommit { commit: self.commit.clone(), git_ref: Some(git_ref) }
    }

    /// The files of this commit, by their paths in `checkout`.
    pub fn files<'a>(&'a self, checkout: &'a CheckoutFolders) -> CommitFiles<'a> {
        checkout.at_fetched(&self.commit, &self.repository.path)
    }
}

/// The tip of a branch, or else of the default branch, in the output of `git ls-remote --symref`. That output also has refs that
/// only end in the wanted name, such as `refs/tags/HEAD`.
fn find_tip(listing: &str, branch: Option<&str>) -> Option<BranchTip> {
    let list_values = |name: String| {
        let refs = listing.lines().filter_map(|line| line.split_once('\t'));
        refs.filter(move |(_, listed)| *listed == name).map(|(value, _)| value)
    };

    let name = branch.map_or("HEAD".to_owned(), |branch| format!("refs/heads/{branch}"));
    // A remote that is itself a checkout can have a git tag checked out. Its `HEAD` then names no branch.
    let branch = branch
        .or_else(|| list_values(name.clone()).find_map(|value| value.strip_prefix("ref: refs/heads/")))?;
    let commit = list_values(name).find_map(|value| value.parse().ok())?;
    Some(BranchTip { branch: branch.to_owned(), commit })
}

/// A folder for a bare repository.
struct TemporaryRepository {
    /// Absolute, because git runs in other folders.
    path: PathBuf,
    _folder: TempDir,
}

impl TemporaryRepository {
    fn new() -> Result<Self, Error> {
        let create = || {
            let folder = tempfile::tempdir()?;
            std::io::Result::Ok(Self { path: folder.path().canonicalize()?, _folder: folder })
        };
        create()
            .map_err(|error| Error::undecided(format!("cannot create a temporary folder in TMPDIR: {error}")))
    }

    /// Git runs in this folder, so that a relative path in a setting leads to no checked-out file.
    fn new_command(&self, arguments: &[&str]) -> Command {
        /// Git sets these for a hook, and they lead back to the checkout.
        const CHECKOUT_VARIABLES: [&str; 8] = [
            "GIT_ALTERNATE_OBJECT_DIRECTORIES",
            "GIT_COMMON_DIR",
            "GIT_CONFIG_COUNT",
            "GIT_CONFIG_PARAMETERS",
            "GIT_INDEX_FILE",
            "GIT_OBJECT_DIRECTORY",
            "GIT_SHALLOW_FILE",
            "GIT_WORK_TREE",
        ];

        let mut git = git::new_git_command(arguments);
        for name in CHECKOUT_VARIABLES {
            git.env_remove(name);
        }
        git.current_dir(&self.path)
            .env("GIT_DIR", &self.path)
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_CONFIG_NOSYSTEM", "1");
        git
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_of_a_branch_counts() {
        let [branch, trap] = ["a", "b"].map(|digit| digit.repeat(40));
        let traps = format!(
            "{trap}\trefs/tags/HEAD\n{trap}\trefs/tags/refs/heads/main\nref: refs/heads/x\trefs/remotes/o/HEAD\n\
             {trap}\trefs/heads/x/refs/heads/main\n"
        );
        let whole = format!("{traps}ref: refs/heads/main\tHEAD\n{branch}\tHEAD\n{branch}\trefs/heads/main\n");
        let tip = || Some(BranchTip { branch: "main".to_owned(), commit: branch.parse().unwrap() });

        for name in [None, Some("main")] {
            assert_eq!(find_tip(&whole, name), tip());
            assert_eq!(find_tip(&traps, name), None);
            assert_eq!(find_tip(&format!("{trap}\tHEAD\n"), name), None);
            assert_eq!(find_tip(&format!("ref: refs/tags/main\tHEAD\n{trap}\tHEAD\n"), name), None);
        }
    }
}
