//! The folders of the current checkout.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;

use super::git_error::to_git_error;
use crate::ci::find_job_workspace;
use crate::files;
use crate::git::{self, GitFailure};

pub(super) const UNREADABLE_CHECKOUT: &str =
    "this folder is in a git checkout, but `git` is not installed, or does not recognise the checkout";

/// The folders of the current checkout, as absolute paths without links.
pub struct CheckoutFolders {
    pub(super) root: PathBuf,
    pub(super) current: PathBuf,
    pub(super) repository: PathBuf,
}

impl CheckoutFolders {
    /// `None` outside a checkout, or if `git` is not installed.
    pub async fn find() -> Result<Option<Self>, GitFailure> {
        let Some(root) = git::find_checkout_root().await? else { return Ok(None) };
        let repository = read_git_path(&["rev-parse", "--git-dir"]).await?;

        let here = Path::new(".");
        let resolve = |path: &Path| {
            here.join(path)
                .canonicalize()
                .map_err(|error| GitFailure::other(format!("cannot read `{}`: {error}", path.display())))
        };
        let folders =
            Self { root: resolve(&root)?, current: resolve(here)?, repository: resolve(&repository)? };

        // A commit can contain a folder that git takes for a repository, with branches of its own.
        if folders.current.starts_with(&folders.repository) {
            return Err(GitFailure::other("the current folder is inside the data of a git repository"));
        }
        Ok(Some(folders))
    }

    /// A repository without a work tree. Paths in its commits begin at this folder.
    pub(super) fn of_bare_repository(repository: &Path) -> Self {
        Self {
            root: repository.to_owned(),
            current: repository.to_owned(),
            repository: repository.to_owned(),
        }
    }

    pub(super) fn is_bare(&self) -> bool {
        self.root == self.repository
    }

    /// Like [`Self::find`], but a checkout that git does not recognise is an error. Its policy may be that of a git tag.
    pub async fn find_readable() -> Result<Option<Self>, Error> {
        match Self::find().await.map_err(to_git_error)? {
            None if find_folder_with_git_data().is_some() => Err(Error::invalid_request(UNREADABLE_CHECKOUT)
                .hint("install git, and check that `git status` works here")),
            found => Ok(found),
        }
    }

    /// The checkout that `option` needs.
    pub async fn require(option: &str) -> Result<Self, Error> {
        Self::find().await.map_err(to_git_error)?.ok_or_else(|| {
            Error::invalid_request(format!(
                "`{option}` needs a git checkout, but this folder is in none, or `git` is not installed"
            ))
            .hint("run the command in a clone of the project, or name a file with only `--policy FILE`")
        })
    }

    /// The folder with the objects, which the work trees of one repository share.
    pub(super) async fn find_object_folder(&self) -> Result<PathBuf, Error> {
        Ok(self
            .current
            .join(read_git_path(&["rev-parse", "--git-path", "objects"]).await.map_err(to_git_error)?))
    }

    /// Whether the checkout of a commit can have written this absolute path, or a link on the way to it.
    pub(super) fn can_commit_write(&self, path: &Path) -> bool {
        let is_in_work_tree = |place: &Path| {
            let is_git_data =
                place.starts_with(&self.repository) || place.starts_with(self.root.join(".git"));
            place.starts_with(&self.root) && *place != self.root && !is_git_data
        };
        let mut places = path.ancestors().filter_map(resolve_folder_of).chain(path.canonicalize());
        places.any(|place| is_in_work_tree(&place))
    }

    /// Whether an existing file is in this checkout, and not in a further checkout inside it.
    pub fn contains(&self, file: &Path) -> bool {
        let Ok(file) = file.canonicalize() else { return false };
        let mut inner_folders = file.ancestors().take_while(|folder| *folder != self.root);
        file.starts_with(&self.root) && !inner_folders.any(|folder| folder.join(".git").exists())
    }

    /// How many folders the current folder is below the top folder.
    pub fn depth(&self) -> usize {
        self.current.strip_prefix(&self.root).map_or(0, |below| below.components().count())
    }
}

pub(super) async fn read_git_path(arguments: &[&str]) -> Result<PathBuf, GitFailure> {
    let line = git::read_offline(&mut git::new_git_command(arguments)).await?;
    Ok(OsStr::from_bytes(line.strip_suffix(b"\n").unwrap_or(&line)).into())
}

/// The path without the links in its folder. Its last part can still be a link.
pub(super) fn resolve_folder_of(place: &Path) -> Option<PathBuf> {
    Some(place.parent()?.canonicalize().ok()?.join(place.file_name()?))
}

/// The current folder, or the nearest folder above it, that has an entry `.git`. It runs no program.
pub(super) fn find_folder_with_git_data() -> Option<PathBuf> {
    let ceilings = std::env::var_os("GIT_CEILING_DIRECTORIES").unwrap_or_default();
    let ceilings: Vec<PathBuf> =
        std::env::split_paths(&ceilings).flat_map(|path| path.canonicalize()).collect();

    let current = std::env::current_dir().ok()?;
    let is_searched =
        |folder: &&Path| *folder == current || !ceilings.iter().any(|ceiling| ceiling == folder);
    let mut searched = current.ancestors().take_while(is_searched);
    searched.find(|folder| !files::is_absent(&folder.join(".git"))).map(Path::to_owned)
}

/// The first file with this name from the current folder up to the top of the checkout. Outside a checkout, the workspace of
/// the CI job takes its place. It runs no program.
pub fn find_nearest_file(name: &str) -> Option<PathBuf> {
    let top = find_folder_with_git_data().or_else(find_job_workspace);
    let current = std::env::current_dir().ok();
    let depth = current
        .zip(top.as_ref())
        .and_then(|(current, top)| Some(current.strip_prefix(top).ok()?.iter().count()));

    let upwards = (0..=depth.unwrap_or(0)).map(|levels| PathBuf::from("../".repeat(levels)));
    upwards.chain(top).map(|folder| folder.join(name)).find(|file| !files::is_absent(file))
}
