//! A copy of the branches and tags of a git repository.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_system::git::{GitFailure, GitRemote, GitRun, find_origin_url_in};
use quorate_system::messages::Messages;
use quorate_system::policy_source::PolicySource;
use quorate_types::error::Error;
use quorate_types::git_address::{GitAddress, GitAddressError, GitHost};
use quorate_types::oci::Digest;
use quorate_verify::attestation::CommitHash;
use ring::digest::{Context, SHA256};
use tokio::sync::{Mutex, OnceCell};

use crate::checkout::{CheckoutCompletion, WorkingTree};
use crate::git::{
    FETCHED_REFS, connect_to_remotes, git_command_with_user_settings, init_command, isolated_git_command,
    isolated_git_command_in, read_git_text, reset_bare_repository,
};
use crate::mirror_settings::reset_mirror_settings;
use crate::output::BuildFolder;
use crate::programs::command_with_umask;
use crate::requirements::require_program;

/// The name and time of a ref, and the ID and time of its commit. `*` follows an annotated tag.
const REF_FORMAT: &str = "--format=%(refname) %(creatordate:unix) \
    %(if)%(*objectname)%(then)%(*objectname) %(*committerdate:unix)%(else)%(objectname) %(committerdate:unix)%(end)";
/// Makes `git log` print `HEAD` with the fields of `REF_FORMAT`. Both times are that of the commit.
const HEAD_FORMAT: &str = "--format=HEAD %ct %H %ct";
/// Lets git without settings read a checkout of another user. The user's own git has accepted that checkout before.
const ACCEPT_ANY_OWNER: &str = "--upload-pack=git -c 'safe.directory=*' upload-pack";

/// A branch or a tag. Refs sort by `created`, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GitRef {
    /// The time of an annotated tag, or else of the commit.
    pub created: i64,
    pub name: String,
    pub commit: CommitHash,
    pub committer_time: u64,
}

impl GitRef {
    /// Parses a line in `REF_FORMAT`. `None` for a tag that names no commit.
    fn parse(line: &str) -> Option<Self> {
        let [name, created, commit, time] = line.split(' ').collect::<Vec<_>>().try_into().ok()?;
        Some(Self {
            name: name.to_owned(),
            created: created.parse().ok()?,
            commit: commit.parse().ok()?,
            committer_time: time.parse().ok()?,
        })
    }

    pub fn is_tag(&self) -> bool {
        self.name.starts_with("refs/tags/")
    }
}

/// A repository from which checkouts are made.
pub struct GitMirror {
    folder: PathBuf,
    remote: GitRemote,
    /// The address that was fetched.
    origin: Result<GitAddress, GitAddressError>,
    /// The host in the source's name, if `origin` is a copy on another host.
    named_host: Option<GitHost>,
    /// The user's working tree, if `folder` belongs to it.
    own_copy: Option<PathBuf>,
    /// The source's answer to the question for its `HEAD`.
    listed_head: OnceCell<String>,
    /// For each branch that was asked for, the refs whose commits it contains.
    merged_refs: Mutex<BTreeMap<String, BTreeSet<String>>>,
    pub refs: BTreeSet<GitRef>,
    /// The tags that were created or moved since the last fetch.
    pub new_tags: Vec<String>,
}

impl GitMirror {
    /// Fetches a repository into the locked state folder. Git uses the logins and settings of the user.
    /// `time_limit` applies to each request, also for submodules.
    pub async fn fetch(
        state: &Path,
        url: &str,
        source_uri: Option<&str>,
        time_limit: Duration,
    ) -> Result<Self, Error> {
        require_program("git", "git")?;

        let folder = state.join("git").join(Digest::of(url.as_bytes()).to_hex());
        reset_mirror_settings(&folder)?;
        remove_lock_files(&folder);
        let remote = connect_to_remotes(&folder, time_limit).await;
        let previous_refs = open_mirror(&remote, &folder, url).await?;

        let fetch = ["fetch", "--quiet", "--prune", "--no-tags", "--", url];
        remote
            .fetch(git_command_with_user_settings(&folder).args(fetch).args(FETCHED_REFS))
            .await
            .map_err(unfetched_source_error)?;

        let refs = list_refs(&folder).await?;
        let new_tags = if previous_refs.is_empty() {
            Vec::new()
        } else {
            refs.difference(&previous_refs).filter(|new| new.is_tag()).map(|new| new.name.clone()).collect()
        };

        let named_host = source_uri.and_then(|uri| uri.trim_start_matches("git+").parse().ok());
        Ok(Self {
            folder,
            remote,
            origin: parse_source(url),
            named_host,
            own_copy: None,
            listed_head: OnceCell::new(),
            merged_refs: Mutex::default(),
            refs,
            new_tags,
        })
    }

    /// Asks the source at `url` for its default branch, once for each fetch.
    pub async fn find_default_branch(&self, url: &str) -> Result<&GitRef, Error> {
        let list = ["ls-remote", "--symref", "--", url, "HEAD"];
        let ask =
            || async { self.remote.list_refs(git_command_with_user_settings(&self.folder).args(list)).await };
        let listed = self.listed_head.get_or_try_init(ask).await.map_err(unfetched_source_error)?;

        // The answer also has refs whose names only end in `HEAD`.
        let name = listed.lines().find_map(|line| line.strip_prefix("ref: ")?.strip_suffix("\tHEAD"));
        let branch = self.refs.iter().find(|git_ref| Some(&*git_ref.name) == name && !git_ref.is_tag());
        branch.ok_or_else(|| {
            Error::invalid_request("the source has no default branch").hint(
                "let its `HEAD` name a branch. Or name the branches with `--on-branch`, and the policy with `--policy`",
            )
        })
    }

    /// The first branch by its short name that `is_allowed` accepts, and that contains the commit of `git_ref`. Git is asked once
    /// for each such branch, because anyone who can push can add refs.
    pub(crate) async fn find_containing_branch(
        &self,
        git_ref: &GitRef,
        is_allowed: impl Fn(&str) -> bool,
    ) -> Result<Option<&str>, Error> {
        let branches =
            self.refs.iter().filter_map(|branch| Some((branch.name.strip_prefix("refs/heads/")?, branch)));
        let allowed: BTreeMap<&str, &GitRef> = branches.filter(|(name, _)| is_allowed(name)).collect();

        let mut merged_refs = self.merged_refs.lock().await;
        for (name, branch) in allowed {
            if !merged_refs.contains_key(name) {
                let list = ["for-each-ref", "--format=%(refname)", "--merged", branch.commit.as_str()];
                let lines = read_git_text(self.git_command().args(list)).await?;
                merged_refs.insert(name.to_owned(), lines.lines().map(str::to_owned).collect());
            }
            if merged_refs.get(name).is_some_and(|merged| merged.contains(&git_ref.name)) {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// The files of a branch, as a source of the policy.
    pub fn to_policy_source(&self, branch: &GitRef) -> PolicySource {
        PolicySource::in_bare_repository(&self.folder, &branch.name, branch.commit.clone())
    }

    /// The repository of a working tree, and its `HEAD`: as its newest tag, or else as `HEAD`.
    pub async fn of_checkout(checkout: &Path, time_limit: Duration) -> Result<(Self, GitRef), Error> {
        require_program("git", "git")?;

        let read = async |arguments: &[&str]| {
            let line = read_git_text(command_with_umask("git").current_dir(checkout).args(arguments)).await?;
            Ok::<_, Error>(line.trim_end_matches('\n').to_owned())
        };
        let no_commit = |error| {
            Error::invalid_request("this folder is not a git checkout with a commit")
                .caused_by(error)
                .hint("run the command in the project, after `git commit`")
        };

        let top_folder = read(&["rev-parse", "--show-toplevel"]).await.map_err(no_commit)?;
        let head = read(&["log", "-1", "--no-show-signature", HEAD_FORMAT]).await.map_err(no_commit)?;
        let head =
            GitRef::parse(&head).ok_or_else(|| no_commit(Error::invalid_request("git names no commit")))?;

        let folder = PathBuf::from(read(&["rev-parse", "--absolute-git-dir"]).await?);
        let url = find_origin_url_in(&top_folder).await.map_err(|why| {
            Error::invalid_request("cannot read the remote `origin` of this checkout").caused_by(why)
        })?;

        let refs = list_refs(&folder).await?;
        let newest_tag =
            refs.iter().rfind(|git_ref| git_ref.is_tag() && git_ref.commit == head.commit).cloned();

        let origin = parse_source(url.as_deref().unwrap_or(&top_folder));
        let own_copy = Some(top_folder.into());
        Ok((
            Self {
                remote: connect_to_remotes(&folder, time_limit).await,
                folder,
                origin,
                named_host: None,
                own_copy,
                listed_head: OnceCell::new(),
                merged_refs: Mutex::default(),
                refs,
                new_tags: Vec::new(),
            },
            newest_tag.unwrap_or(head),
        ))
    }

    /// Makes a shallow checkout of a commit, with only one ref, as CI jobs do.
    pub(crate) async fn checkout(
        &self,
        git_ref: &str,
        commit: &CommitHash,
        folder: &Path,
    ) -> Result<(), Error> {
        read_git_text(init_command(commit.as_str()).arg(folder)).await?;

        let mut fetch = isolated_git_command_in(folder);
        fetch.args(["fetch", "--quiet", "--depth=1", "--no-tags", "--update-head-ok"]);
        fetch.args(self.own_copy.is_some().then_some(ACCEPT_ANY_OWNER));
        let refspec = if git_ref == "HEAD" { git_ref.to_owned() } else { format!("+{git_ref}:{git_ref}") };
        read_git_text(fetch.arg("--").arg(&self.folder).arg(refspec)).await.map_err(|error| {
            if self.own_copy.is_none() {
                return error;
            }
            Error::undecided("cannot copy the commit from this checkout").caused_by(error).hint(
                "the checkout needs all files of the commit: in a sparse partial clone, run `git sparse-checkout disable`",
            )
        })?;

        let checkout = ["checkout", "--quiet", "--force", "--detach", commit.as_str()];
        read_git_text(isolated_git_command_in(folder).args(checkout)).await.map(drop)
    }

    /// Gives a checkout the remote `origin`, against which Nix resolves the relative addresses of submodules. A flake can read
    /// the checkout, so the address has no password or token.
    pub(crate) async fn add_origin(&self, checkout: &Path) -> Result<(), Error> {
        let Ok(origin) = &self.origin else { return Ok(()) };
        let set = ["config", "--", "remote.origin.url", &origin.to_url_without_secret()];
        read_git_text(isolated_git_command_in(checkout).args(set)).await.map(drop)
    }

    /// Adds the submodules and LFS files to the checkout of a build. They come from the source's host or `other_hosts`.
    pub(crate) async fn complete_checkout(
        &self,
        commit: &CommitHash,
        folder: &BuildFolder,
        other_hosts: &[GitHost],
        has_lfs_files: bool,
        messages: &dyn Messages,
    ) -> Result<(), Error> {
        let own_hosts = self.origin.iter().filter_map(GitAddress::host).chain(&self.named_host);
        let hosts = own_hosts.chain(other_hosts).cloned().collect();
        let project = WorkingTree {
            folder: folder.source_folder(),
            prefix: String::new(),
            commit: commit.to_string(),
            origin: self.origin.clone(),
            own_copy: self.own_copy.clone(),
        };

        let staging = folder.scratch_folder().join("fetched.git");
        let completion = CheckoutCompletion { remote: &self.remote, hosts, staging, has_lfs_files, messages };
        completion.complete(project).await
    }

    /// Git in this repository, without the settings of the user.
    pub(crate) fn git_command(&self) -> tokio::process::Command {
        git_command_for(&self.folder)
    }

    /// The digest of `flake.lock` in a folder, if the commit has this file.
    pub async fn flake_lock_digest(&self, commit: &CommitHash, folder: &str) -> Option<Digest> {
        let file = format!("{commit}:{}", Path::new(folder).join("flake.lock").display());
        let mut hash = Context::new(&SHA256);
        let add_to_hash = |chunk: &[u8]| {
            hash.update(chunk);
            Ok(())
        };
        GitRun::new(self.git_command().args(["cat-file", "blob", &file]))
            .stream_output(add_to_hash)
            .await
            .ok()?;
        Some(Digest::from_hasher(hash))
    }
}

/// The address of a source, which may be a relative path.
fn parse_source(url: &str) -> Result<GitAddress, GitAddressError> {
    url.parse().or_else(|error| Path::new(url).canonicalize().map_err(|_| error)?.to_string_lossy().parse())
}

fn git_command_for(repository: &Path) -> tokio::process::Command {
    let mut git = isolated_git_command();
    git.env("GIT_CONFIG_GLOBAL", "/dev/null").args(["--no-replace-objects", "--git-dir"]).arg(repository);
    git
}

/// Returns the refs of the last fetch. If there are none, creates the mirror in the object format of the source.
async fn open_mirror(remote: &GitRemote, folder: &Path, url: &str) -> Result<BTreeSet<GitRef>, Error> {
    if !GitRun::new(git_command_for(folder).args(["rev-parse", "--git-dir"]))
        .read_messages()
        .await?
        .status
        .success()
    {
        // The user's settings for the next request may depend on the repository, as with `includeIf`.
        reset_bare_repository(folder, "").await?;
    }

    let refs = list_refs(folder).await?;
    if refs.is_empty() {
        let list = ["ls-remote", "--refs", "--", url, "refs/heads/*", "refs/tags/*"];
        let listed = remote.list_refs(git_command_with_user_settings(folder).args(list)).await;
        let listed = listed.map_err(unfetched_source_error)?;
        reset_bare_repository(folder, listed.split('\t').next().unwrap_or_default()).await?;
    }
    Ok(refs)
}

/// The error leaves out the URL, which may contain a login.
fn unfetched_source_error(failure: GitFailure) -> Error {
    let advice = "check that `git clone` works for this user; `--source URL` names another address";
    Error::undecided("cannot fetch the source").hint(failure.advise().unwrap_or(advice)).caused_by(failure)
}

async fn list_refs(folder: &Path) -> Result<BTreeSet<GitRef>, Error> {
    let lines = read_git_text(git_command_for(folder).args(["for-each-ref", REF_FORMAT])).await?;

    let mut refs = BTreeSet::new();
    let mut without_commit = Vec::new();
    for line in lines.lines() {
        if let Some(git_ref) = GitRef::parse(line) {
            refs.insert(git_ref);
        } else if line.starts_with("refs/tags/") {
            without_commit.push(line);
        }
    }

    if !without_commit.is_empty() {
        refs.extend(Box::pin(follow_nested_tags(folder, &without_commit)).await?);
    }
    Ok(refs)
}

/// The tags of tags among these lines in `REF_FORMAT`. An older git only follows one tag there.
async fn follow_nested_tags(folder: &Path, lines: &[&str]) -> Result<Vec<GitRef>, Error> {
    fn index_by_second_word(text: &str) -> BTreeMap<&str, &str> {
        text.lines().filter_map(|line| line.split_once(' ')).map(|(value, key)| (key, value)).collect()
    }

    let objects =
        read_git_text(git_command_for(folder).args(["show-ref", "--tags", "--dereference"])).await?;
    let times =
        read_git_text(git_command_for(folder).args(["rev-list", "--no-walk", "--timestamp", "--tags"]))
            .await?;
    let objects = index_by_second_word(&objects);
    let times = index_by_second_word(&times);

    let follow = |line: &&str| {
        let mut fields = line.split(' ');
        let name = fields.next()?;
        let created = fields.next()?;
        let commit = *objects.get(format!("{name}^{{}}").as_str())?;
        GitRef::parse(&format!("{name} {created} {commit} {}", times.get(commit)?))
    };
    Ok(lines.iter().filter_map(follow).collect())
}

/// Removes the lock files of a git process that was killed. No ref has a name that ends in `.lock`.
fn remove_lock_files(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_lock_files(&path);
        } else if path.extension().is_some_and(|extension| extension == "lock") {
            let _ = fs::remove_file(path);
        }
    }
}
