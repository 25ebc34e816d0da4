//! Replaces the LFS pointers of one working tree with their files, as `git lfs pull` does.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

use quorate_types::error::Error;
use tokio::process::Command;

use super::{CheckoutCompletion, WorkingTree, redacted_fetch_error};
use crate::git::{
    find_git_setting, git_command_with_user_settings, isolated_git_command_in, read_committed_git_config,
    read_git_records, read_git_text,
};
use crate::requirements::require_program;
use crate::unwritable_path_error;

/// Settings that would leave files out.
const ALL_FILES: [&str; 4] = ["-c", "lfs.fetchinclude=", "-c", "lfs.fetchexclude="];
/// The settings of `.lfsconfig` that name another server, in the order of precedence.
const SERVER_KEYS: [&str; 2] = ["lfs.url", "remote.origin.lfsurl"];

impl CheckoutCompletion<'_> {
    pub(super) async fn add_lfs_files(&self, tree: &WorkingTree) -> Result<(), Error> {
        let git = || isolated_git_command_in(&tree.folder);
        let tracked =
            read_git_records(git().args(["ls-files", "-z", "--", ":(attr:filter=lfs)"]), |_| true).await?;
        let Some(first) = tracked.first() else { return Ok(()) };

        let description = format!("the LFS file `{}{first}`", tree.prefix);
        require_program("git-lfs", "git-lfs")
            .map_err(|missing| Error::invalid_request(format!("cannot fetch {description}")).wrap(missing))?;

        let repository = read_git_text(git().args(["rev-parse", "--absolute-git-dir"])).await?;
        let repository = Path::new(repository.trim_end_matches('\n'));
        self.fetch_lfs_objects(tree, repository, &description).await?;
        copy_linked_files(&repository.join("lfs")).map_err(unwritable_path_error(repository))?;

        read_git_text(git().args(["lfs", "install", "--local"])).await?;
        read_git_text(git().args(ALL_FILES).args(["lfs", "checkout"])).await?;

        // A line is `OID * PATH` for a file, and `OID - PATH` for a pointer.
        let files = read_git_text(git().args(ALL_FILES).args(["lfs", "ls-files"])).await?;
        match files.lines().find_map(|line| line.split_once(' ')?.1.strip_prefix("- ")) {
            Some(path) => Err(Error::undecided(format!("the LFS file `{}{path}` is missing", tree.prefix))
                .hint("the project must upload it with `git lfs push --all`")),
            None => Ok(()),
        }
    }

    async fn fetch_lfs_objects(
        &self,
        tree: &WorkingTree,
        repository: &Path,
        description: &str,
    ) -> Result<(), Error> {
        // The bare repository can read the commit, but has no `HEAD` in which git-lfs would find `.lfsconfig`.
        let staging = self.reset_staging(&tree.commit).await?;
        let alternates = staging.join("objects/info/alternates");
        fs::write(&alternates, format!("{}/objects\n", repository.display()))
            .map_err(unwritable_path_error(&alternates))?;

        // An absolute `lfs.storage` would also apply to a source on this machine.
        let storage = repository.join("lfs");
        fs::create_dir_all(&storage)
            .and_then(|()| symlink(&storage, staging.join("lfs")))
            .map_err(unwritable_path_error(&storage))?;

        if let Some(own) = &tree.own_copy {
            let url = format!("file://{}", own.display());
            let mut fetch = lfs_fetch_command(staging, &tree.commit, &url, None);
            if self.remote.fetch(&mut fetch).await.is_ok() {
                return Ok(());
            }
        }

        let settings = read_committed_git_config(&tree.folder, ".lfsconfig").await?;
        let configured_server = SERVER_KEYS.iter().find_map(|key| find_git_setting(&settings, key));
        let address = self.resolve_allowed(tree, configured_server.unwrap_or("./"), description)?;
        let url = address.to_url_with_login();
        let server = if configured_server.is_some() { Some(url.as_str()) } else { None };

        let mut fetch = lfs_fetch_command(staging, &tree.commit, &url, server);
        self.remote.fetch(&mut fetch).await.map_err(|failure| {
            redacted_fetch_error("the LFS files", &address, &failure)
                .or_hint("check that `git lfs pull` works for this user in a clone of the project")
        })
    }
}

/// The command that fetches the LFS objects of `commit` into `staging`. `server` replaces the LFS server of `origin`.
fn lfs_fetch_command(staging: &Path, commit: &str, origin: &str, server: Option<&str>) -> Command {
    let mut git = git_command_with_user_settings(staging);
    git.current_dir(staging).args(ALL_FILES).args(["-c", &format!("remote.origin.url={origin}")]);
    git.args(["-c", "lfs.fetchrecentalways=false", "-c", "lfs.storage=lfs"]);
    if let Some(server) = server {
        git.args(["-c", &format!("lfs.url={server}")]);
    }
    git.args(["lfs", "fetch", "origin", commit]);
    git
}

/// Replaces hard links with copies. git-lfs links the objects of a source on this machine, and a build could change them.
fn copy_linked_files(folder: &Path) -> std::io::Result<()> {
    let entries = fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    for entry in entries {
        let path = entry.path();
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            copy_linked_files(&path)?;
        } else if metadata.nlink() > 1 {
            let copy = path.with_extension("copy");
            fs::copy(&path, &copy)?;
            fs::rename(&copy, &path)?;
        }
    }
    Ok(())
}
