//! The branch with the policy, as its remote has it now (invariant 9).
//!
//! Git fetches into a temporary repository, and only gets the checkout's settings for the connection. In the checkout, a
//! fetch could run hooks of the checked-out commit, and `--depth` would cut off the history of a full clone.
//!
//! The download has the folders that the checked-out commit lacks. A file follows when it is read, unless the checkout has it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use tokio::process::Command;

use super::checkout::CheckoutFolders;
use super::fetch_error::{FetchStage, to_fetch_error};
use super::project_copy::{ProjectCopy, find_project_copy};
use super::remote_ref::{RefTip, RemoteRef};
use super::remote_settings::{GitSettings, RemoteSettings, check_git_version};
use super::temporary_repository::TemporaryRepository;
use crate::git::{self, GitFailure, GitFailureKind, GitListing, GitRemote, check_is_not_web_page};
use crate::sync::lock;

const WITHOUT_FILES: &str = "--filter=blob:none";
/// Otherwise, git would offer the checked-out commit, and the server could leave out a file that a partial clone lacks.
const OFFER_NOTHING: &str = "fetch.negotiationAlgorithm=noop";

/// How to reach a remote.
pub struct FetchOptions<'a> {
    /// For each request to the remote, with its retries.
    pub time_limit: Duration,
    /// Certificate authorities in addition to those of git.
    pub ca_file: Option<&'a Path>,
    /// Runs before the first request, to begin other work.
    pub before_request: &'a (dyn Fn() + Sync),
}

/// A branch of a remote of the current checkout. A git tag is followed in the same way, and a hash never moves.
pub(super) struct RemoteBranch {
    checkout: CheckoutFolders,
    remote: String,
    wanted: RemoteRef,
    settings: RemoteSettings,
    connection: GitRemote,
    /// They also have the other remotes.
    all_settings: GitSettings,
    needs_further_authorities: AtomicBool,
}

/// The last commit of a branch. Dropping it deletes the download.
pub struct FetchedCommit {
    source: Arc<RemoteBranch>,
    /// Such as `origin/main`.
    name: String,
    commit: CommitHash,
    stage: FetchStage,
    pub(super) repository: TemporaryRepository,
    read_paths: Mutex<BTreeSet<PathBuf>>,
    /// The last commit of the branch that is known to have the same files at `read_paths`.
    last_equal_commit: Mutex<CommitHash>,
}

impl RemoteBranch {
    /// The branch with a name such as `upstream/main`, or else the default branch of `origin`.
    pub(super) fn select(
        name: Option<&str>,
        checkout: CheckoutFolders,
        all_settings: GitSettings,
        options: &FetchOptions<'_>,
    ) -> Result<Self, Error> {
        let name = name.unwrap_or("origin/HEAD");
        let full_name = name.strip_prefix("refs/remotes/").unwrap_or(name);

        // `origin` always counts, so that its absence gets an error of its own.
        let found = all_settings.list_remotes().chain(["origin"]).find_map(|remote| {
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

        let settings = all_settings.select_remote(remote, &checkout, options.ca_file)?;
        Ok(Self {
            remote: remote.to_owned(),
            wanted: RemoteRef::parse(branch),
            connection: GitRemote::new(options.time_limit, settings.list_names()),
            settings,
            checkout,
            all_settings,
            needs_further_authorities: AtomicBool::new(false),
        })
    }

    pub(super) async fn fetch_first(self: &Arc<Self>) -> Result<FetchedCommit, Error> {
        check_git_version().await?;
        self.fetch(FetchStage::First).await
    }

    async fn fetch(self: &Arc<Self>, stage: FetchStage) -> Result<FetchedCommit, Error> {
        let objects = self.checkout.find_object_folder().await?;

        // A force push between the two requests can make the second fail, so both are repeated.
        let attempt = || async {
            let repository = self.new_repository()?;
            let Some(tip) = self.list_tip(&repository).await? else { return Ok(None) };
            repository.create_with_objects_of(&objects, &tip.commit).await?;
            self.download_folders(&tip.commit, &repository).await?;
            Ok(Some((tip, repository)))
        };
        let fetched = Box::pin(self.connection.retry_outages(attempt)).await;
        let (RefTip { name, commit }, repository) = self.require_branch(fetched, stage)?;

        Ok(FetchedCommit {
            source: self.clone(),
            name: format!("{}/{name}", self.remote),
            last_equal_commit: Mutex::new(commit.clone()),
            commit,
            stage,
            repository,
            read_paths: Mutex::default(),
        })
    }

    fn new_repository(&self) -> Result<TemporaryRepository, GitFailure> {
        TemporaryRepository::beside_link_to(&self.checkout.repository)
    }

    async fn list_tip(&self, repository: &TemporaryRepository) -> Result<Option<RefTip>, GitFailure> {
        let names = self.wanted.list_full_names();
        if names.is_empty() {
            return Ok(self.wanted.find_tip(""));
        }

        // `HEAD` tells a missing branch from an answer without any ref.
        let further = names.iter().map(String::as_str).filter(|name| *name != "HEAD");
        let list: Vec<&str> =
            ["ls-remote", "--symref", "origin", "HEAD"].into_iter().chain(further).collect();

        let mut git = self.new_request(repository, &list)?;
        let listing = match self.connection.list_refs(&mut git).await {
            Err(failure) if self.add_authorities_after(&failure) => {
                self.connection.list_refs(&mut self.new_request(repository, &list)?).await?
            }
            listing => listing?,
        };
        check_is_not_web_page(&listing, &self.settings.url)?;
        Ok(self.wanted.find_tip(&listing))
    }

    /// Git gets the hash, because it would take a git tag for the name of a missing branch. A server without filters also
    /// sends the files that have changed since the checked-out commit.
    async fn download_folders(
        &self,
        commit: &CommitHash,
        repository: &TemporaryRepository,
    ) -> Result<(), GitFailure> {
        if repository.has_folders_of(commit).await {
            return Ok(());
        }

        if let Some(head) = git::find_head_commit().await
            && repository.has_folders_of(&head).await
        {
            repository.offer_commit(&head).await?;
        }
        let fetch = ["fetch", "--quiet", "--no-tags", "--depth=1", WITHOUT_FILES, "origin", commit.as_str()];
        self.connection.fetch(&mut self.new_request(repository, &fetch)?).await
    }

    fn new_request(
        &self,
        repository: &TemporaryRepository,
        arguments: &[&str],
    ) -> Result<Command, GitFailure> {
        let mut git = repository.new_command(arguments);
        self.settings.apply_to(&mut git);
        if self.needs_further_authorities.load(Ordering::Relaxed) {
            git.env("GIT_SSL_CAINFO", repository.store_authorities(&self.settings.authority_files)?);
        }
        Ok(git)
    }

    /// Git can only replace its authorities, so the further ones get a second attempt. Returns whether there is one.
    fn add_authorities_after(&self, failure: &GitFailure) -> bool {
        failure.kind() == GitFailureKind::Certificate
            && !self.settings.authority_files.is_empty()
            && !self.needs_further_authorities.swap(true, Ordering::Relaxed)
    }

    fn require_branch<T>(
        &self,
        answer: Result<Option<T>, GitFailure>,
        stage: FetchStage,
    ) -> Result<T, Error> {
        let Self { wanted, remote, .. } = self;

        let to_error =
            |cause| to_fetch_error(&cause, &format!("the {wanted} of `{remote}`"), &self.settings, stage);
        answer.map_err(to_error)?.ok_or_else(|| {
            Error::invalid_request(to_printable_line(&format!("the remote `{remote}` has no {wanted}")))
                .hint("push the branch with the policy, and name it with `--fetch-policy --policy-ref REMOTE/BRANCH`. A git tag needs its full name, with `refs/tags/`")
        })
    }
}

impl FetchedCommit {
    /// The remote and its branch, such as `origin/main`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// For the default branch of `origin`: a sign that the project is elsewhere. `sources` are those of the policy.
    pub async fn find_project_copy(&self, sources: &[&str]) -> Result<Option<ProjectCopy>, Error> {
        let RemoteBranch { checkout, all_settings, settings, .. } = &*self.source;
        let found = find_project_copy(checkout, all_settings, &settings.url, sources).await;
        found.map_err(|why| {
            Error::undecided("cannot tell whether the folder of `origin` is a mirror")
                .caused_by(why)
                .hint("if it has the project's current policy, add `--fetch-policy --policy-ref origin/HEAD`")
        })
    }

    pub(super) fn checkout(&self) -> &CheckoutFolders {
        &self.source.checkout
    }

    pub(super) fn hash(&self) -> &CommitHash {
        &self.commit
    }

    /// The commit that the branch has by now.
    pub async fn fetch_again(&self) -> Result<Self, Error> {
        Box::pin(self.source.fetch(FetchStage::Repeat)).await
    }

    /// The git tags that the remote has now.
    pub async fn fetch_git_tags(&self) -> Result<GitListing, GitFailure> {
        let source = &self.source;
        let new_request =
            |arguments: &[&str]| source.new_request(&self.repository, &[arguments, &["origin"]].concat());
        git::list_remote_tags(&source.connection, &source.settings.url, new_request).await
    }

    /// Asks the remote whether the branch has left the last commit that is known to have the same files.
    pub(super) async fn has_branch_moved(&self) -> Result<bool, Error> {
        let source = &self.source;
        let attempt = || async { source.list_tip(&source.new_repository()?).await };
        let listed = Box::pin(source.connection.retry_outages(attempt)).await;
        Ok(source.require_branch(listed, FetchStage::Repeat)?.commit != *lock(&self.last_equal_commit))
    }

    /// Records that `later` has the same files at each path that was read.
    pub(super) fn record_equal_commit(&self, later: Self) {
        *lock(&self.last_equal_commit) = later.commit;
    }

    pub(super) fn list_read_paths(&self) -> BTreeSet<PathBuf> {
        lock(&self.read_paths).clone()
    }

    pub(super) fn record_read(&self, path: &Path) {
        lock(&self.read_paths).insert(path.to_owned());
    }

    /// Downloads the content with this ID, unless the checkout or an earlier download has it.
    pub(super) async fn download_missing_file(&self, id: &str) -> Result<(), Error> {
        if self.repository.has_object(id).await {
            return Ok(());
        }

        let fetch = async |wanted: [&str; 4]| {
            let arguments = [&["-c", OFFER_NOTHING, "fetch", "--quiet", "--no-tags"][..], &wanted].concat();
            self.source.connection.fetch(&mut self.source.new_request(&self.repository, &arguments)?).await
        };
        let attempt = || async {
            match fetch([WITHOUT_FILES, "--no-write-fetch-head", "origin", id]).await {
                // With version 0 of the protocol, a server can have filters, and still refuse a single file.
                Err(failure) if failure.kind() == GitFailureKind::UnadvertisedObject => {
                    fetch(["--no-filter", "--depth=1", "origin", self.commit.as_str()]).await
                }
                result => result,
            }
        };
        Box::pin(self.source.connection.retry_outages(attempt)).await.map_err(|cause| {
            to_fetch_error(&cause, &format!("`{}`", self.name), &self.source.settings, self.stage)
        })
    }
}
