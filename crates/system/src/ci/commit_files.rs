//! The files that a checkout of another commit would have. The checked-out files have no influence on them (invariant 9).

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use quorate_verify::attestation::CommitHash;
use tokio::process::Command;

use super::git;
use crate::files::MAX_FILE_BYTES;

/// The most folders and links on the way to one file. Links can form a circle.
const MAX_PATH_STEPS: usize = 128;

/// The folders of the current checkout, as absolute paths without links.
pub struct CheckoutFolders {
    root: PathBuf,
    current: PathBuf,
    repository: PathBuf,
}

/// The files of one commit.
#[derive(Clone, Copy)]
pub struct CommitFiles<'a> {
    checkout: &'a CheckoutFolders,
    commit: &'a CommitHash,
    /// The bare repository with the files, unless the checkout has them.
    fetched: Option<&'a Path>,
}

/// Where a path leads in a commit.
#[derive(PartialEq, Eq)]
pub(super) enum PathEnd {
    /// The ID of the content, and the path from the top folder.
    File {
        id: String,
        path: PathBuf,
    },
    Outside(PathBuf),
    /// A place in the checkout at which the commit has no file, and the commit of the submodule around that place.
    Missing {
        place: PathBuf,
        submodule: Option<String>,
    },
}

/// The result of reading a path in a commit.
pub(super) enum CommitFile {
    Content(Vec<u8>),
    /// The path ends outside the checkout, at this place.
    Outside(PathBuf),
    Missing,
    TooLarge,
    /// For example, a partial clone has not downloaded the file.
    Unreadable(String),
}

/// One part of a path. A file has the ID of its content.
enum PathEntry {
    File(String),
    Folder,
    Link(PathBuf),
    /// With its commit. Its files are in another repository.
    Submodule(String),
    Missing,
}

impl CommitFile {
    /// Whether both have the same content, or both have none. An unreadable file may differ from any other.
    pub(super) fn is_known_to_equal(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Content(own), Self::Content(other)) => own == other,
            (Self::Outside(_) | Self::Missing, Self::Outside(_) | Self::Missing) => true,
            _ => false,
        }
    }
}

impl CheckoutFolders {
    /// `None` outside a checkout, or if `git` is not installed.
    ///
    /// # Errors
    /// The reason as text, when `git` fails.
    pub async fn find() -> Result<Option<Self>, String> {
        let Some(root) = git::find_checkout_root().await? else { return Ok(None) };
        let repository = git::read_offline(&mut git::new_git_command(&["rev-parse", "--git-dir"])).await?;
        let repository = OsStr::from_bytes(repository.strip_suffix(b"\n").unwrap_or(&repository));

        let here = Path::new(".");
        let resolve = |path: &Path| {
            here.join(path)
                .canonicalize()
                .map_err(|error| format!("cannot read `{}`: {error}", path.display()))
        };
        let folders = Self {
            root: resolve(&root)?,
            current: resolve(here)?,
            repository: resolve(Path::new(repository))?,
        };

        // A commit can contain a folder that git takes for a repository, with branches of its own.
        if folders.current.starts_with(&folders.repository) {
            return Err("the current folder is inside the data of a git repository".to_owned());
        }
        Ok(Some(folders))
    }

    pub fn at<'a>(&'a self, commit: &'a CommitHash) -> CommitFiles<'a> {
        CommitFiles { checkout: self, commit, fetched: None }
    }

    pub(super) fn at_fetched<'a>(&'a self, commit: &'a CommitHash, repository: &'a Path) -> CommitFiles<'a> {
        CommitFiles { checkout: self, commit, fetched: Some(repository) }
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Whether the checkout of a commit can have written this absolute path, or a link on the way to it.
    pub(super) fn can_commit_write(&self, path: &Path) -> bool {
        let is_in_work_tree = |place: &Path| {
            let is_git_data =
                place.starts_with(&self.repository) || place.starts_with(self.root.join(".git"));
            place.starts_with(&self.root) && *place != self.root && !is_git_data
        };
        let resolve_folder =
            |place: &Path| Some(place.parent()?.canonicalize().ok()?.join(place.file_name()?));
        let mut places = path.ancestors().filter_map(resolve_folder).chain(path.canonicalize());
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

impl CommitFiles<'_> {
    pub(super) fn describe(&self) -> String {
        format!("commit {:.12}", self.commit.as_str())
    }

    pub(super) fn is_fetched(&self) -> bool {
        self.fetched.is_some()
    }

    /// A run of `git` that finds the objects of this commit.
    fn new_git_command(&self, arguments: &[&str]) -> Command {
        let mut git = git::new_git_command(arguments);
        git.envs(self.fetched.map(|fetched| ("GIT_OBJECT_DIRECTORY", fetched.join("objects"))));
        git
    }

    /// Reads a file by its path from the current folder.
    pub(super) async fn read(&self, path: &Path) -> CommitFile {
        match Box::pin(self.follow_path(path)).await {
            Ok(PathEnd::File { id, path }) => Box::pin(self.read_content(&id, &path)).await,
            Ok(PathEnd::Outside(place)) => CommitFile::Outside(place),
            Ok(PathEnd::Missing { .. }) => CommitFile::Missing,
            Err(why) => CommitFile::Unreadable(why),
        }
    }

    /// Takes each part of the path from the commit while it is inside the checkout, and otherwise from the disk. So a path that
    /// leaves the checkout and returns, such as `../app/ci.pub`, ends in the commit too.
    pub(super) async fn follow_path(&self, path: &Path) -> Result<PathEnd, String> {
        let root = &self.checkout.root;
        let mut reached = self.checkout.current.clone();
        let mut rest = path.to_owned();

        for _ in 0..MAX_PATH_STEPS {
            let mut parts = rest.components();
            let Some(part) = parts.next() else {
                return Ok(if reached.starts_with(root) {
                    PathEnd::Missing { place: reached, submodule: None }
                } else {
                    PathEnd::Outside(reached)
                });
            };
            let next = reached.join(part);
            let mut after = parts.as_path().to_owned();

            match (part, reached.strip_prefix(root)) {
                (Component::CurDir, _) => {}
                (Component::ParentDir, _) => {
                    reached.pop();
                }
                (Component::Normal(name), Ok(folder)) => {
                    let in_commit = folder.join(name);
                    match self.find_entry(&in_commit).await? {
                        PathEntry::File(id) if after.as_os_str().is_empty() => {
                            return Ok(PathEnd::File { id, path: in_commit });
                        }
                        PathEntry::File(_) | PathEntry::Missing => {
                            return Ok(PathEnd::Missing { place: next.join(after), submodule: None });
                        }
                        PathEntry::Submodule(id) => {
                            return Ok(PathEnd::Missing { place: next.join(after), submodule: Some(id) });
                        }
                        PathEntry::Folder => reached = next,
                        PathEntry::Link(target) => after = target.join(after),
                    }
                }
                _ => match next.read_link() {
                    Ok(target) => after = target.join(after),
                    // Some file systems accept the name of the checkout in other capitals.
                    Err(_) => reached = next.canonicalize().unwrap_or(next),
                },
            }
            rest = after;
        }
        Err(format!("its path has more than {MAX_PATH_STEPS} folders and links"))
    }

    /// The entry with this path from the top folder.
    async fn find_entry(&self, path: &Path) -> Result<PathEntry, String> {
        let list = ["--literal-pathspecs", "ls-tree", "--full-tree", self.commit.as_str(), "--"];
        let line = git::read_offline(self.new_git_command(&list).arg(path)).await?;

        let line = String::from_utf8_lossy(&line);
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        Ok(match fields[..] {
            ["120000", _, id, ..] => PathEntry::Link(OsStr::from_bytes(&self.read_blob(id).await?).into()),
            [_, "blob", id, ..] => PathEntry::File(id.to_owned()),
            [_, "tree", ..] => PathEntry::Folder,
            [_, "commit", id, ..] => PathEntry::Submodule(id.to_owned()),
            _ => PathEntry::Missing,
        })
    }

    async fn read_content(&self, id: &str, path: &Path) -> CommitFile {
        if let Some(converted) = self.convert_as_checkout(id, path).await {
            return CommitFile::Content(converted);
        }

        match self.read_blob(id).await {
            Ok(bytes) => CommitFile::Content(bytes),
            Err(_) if self.is_too_large(id).await => CommitFile::TooLarge,
            Err(why) => CommitFile::Unreadable(why),
        }
    }

    /// The content with the line ends that a checkout would write, because they change the digest of a policy. `None` without a
    /// temporary folder, and if the file needs a filter program such as git-lfs, which may use the network.
    async fn convert_as_checkout(&self, id: &str, path: &Path) -> Option<Vec<u8>> {
        // Git takes attributes from its work tree and index, so it gets a work tree with only the attributes of the commit.
        let scratch = tempfile::tempdir().ok()?;
        let work_tree = scratch.path().join("tree");
        fs::create_dir_all(work_tree.join(path.parent()?)).ok()?;
        for attributes in path.ancestors().skip(1).map(|folder| folder.join(".gitattributes")) {
            if let PathEntry::File(id) = self.find_entry(&attributes).await.ok()? {
                fs::write(work_tree.join(attributes), self.read_blob(&id).await.ok()?).ok()?;
            }
        }

        let new_command = |arguments: &[&str]| {
            let mut git = self.new_git_command(arguments);
            git.current_dir(&work_tree)
                .env("GIT_DIR", &self.checkout.repository)
                .env("GIT_WORK_TREE", &work_tree)
                .env("GIT_INDEX_FILE", scratch.path().join("index"));
            git
        };
        let filter = git::read_offline(new_command(&["check-attr", "filter", "--"]).arg(path)).await.ok()?;
        if !filter.ends_with(b": unspecified\n") && !filter.ends_with(b": unset\n") {
            return None;
        }
        git::read_offline(new_command(&["cat-file", "--filters", "--path"]).arg(path).arg(id)).await.ok()
    }

    async fn read_blob(&self, id: &str) -> Result<Vec<u8>, String> {
        git::read_offline(&mut self.new_git_command(&["cat-file", "blob", id])).await
    }

    async fn is_too_large(&self, id: &str) -> bool {
        let size =
            git::read_offline(&mut self.new_git_command(&["cat-file", "-s", id])).await.unwrap_or_default();
        String::from_utf8_lossy(&size).trim_end().parse::<u64>().is_ok_and(|size| size > MAX_FILE_BYTES)
    }
}
