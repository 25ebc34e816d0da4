//! The files that a checkout of another commit would have. The checked-out files have no influence on them (invariant 9).

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;

use super::checkout::CheckoutFolders;
use super::line_ends::convert_line_ends;
use super::remote_branch::FetchedCommit;
use crate::git::{self, GitFailure, GitFailureKind};

/// The most folders and links on the way to one file. Links can form a circle.
const MAX_PATH_STEPS: usize = 128;

/// The files of one commit.
#[derive(Clone, Copy)]
pub struct CommitFiles<'a> {
    pub(super) checkout: &'a CheckoutFolders,
    commit: &'a CommitHash,
    /// The branch, for messages.
    name: Option<&'a str>,
    /// The download with the files, unless only the checkout has them.
    fetched: Option<&'a FetchedCommit>,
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

impl<'a> CommitFiles<'a> {
    pub fn in_checkout(checkout: &'a CheckoutFolders, commit: &'a CommitHash) -> Self {
        Self { checkout, commit, name: None, fetched: None }
    }

    pub(super) fn with_name(self, name: Option<&'a str>) -> Self {
        Self { name, ..self }
    }

    pub(super) fn in_download(fetched: &'a FetchedCommit) -> Self {
        Self {
            checkout: fetched.checkout(),
            commit: fetched.hash(),
            name: Some(fetched.name()),
            fetched: Some(fetched),
        }
    }

    pub fn hash(&self) -> &'a CommitHash {
        self.commit
    }

    /// The branch, such as `origin/main`, unless the commit was named by its hash.
    pub fn name(&self) -> Option<String> {
        self.name.map(to_printable_line)
    }

    /// The branch and the commit, for messages.
    pub fn describe(&self) -> String {
        let commit = format!("commit {:.12}", self.commit.as_str());
        self.name().map(|name| format!("`{name}` ({commit})")).unwrap_or(commit)
    }

    /// Whether an existing file on the disk is in the checkout.
    pub fn is_in_checkout(&self, file: &Path) -> bool {
        self.checkout.contains(file)
    }

    pub(super) fn is_fetched(&self) -> bool {
        self.fetched.is_some()
    }

    /// The output of a run of `git` that finds the objects of this commit. `path` is its last argument.
    pub(super) async fn read_git_output(
        &self,
        arguments: &[&str],
        path: Option<&Path>,
    ) -> Result<Vec<u8>, Error> {
        let mut git = match self.fetched {
            Some(fetched) => fetched.repository.new_command(arguments),
            None if self.checkout.is_bare() => {
                let mut git = git::new_git_command(&["--git-dir"]);
                git.arg(&self.checkout.repository).args(arguments);
                git
            }
            None => git::new_git_command(arguments),
        };
        git::read_offline(git.args(path)).await.map_err(|why| {
            let error = self.to_read_error(why);
            if self.is_fetched() || self.checkout.is_bare() {
                return error;
            }
            error.hint(
                "if this is a partial clone, check that commit out once, so that git downloads its files",
            )
        })
    }

    fn to_read_error(self, why: GitFailure) -> Error {
        Error::undecided(format!("cannot read the files of {}", self.describe())).caused_by(why)
    }

    /// Reads a file by its path from the current folder.
    pub(super) async fn read(&self, path: &Path) -> Result<CommitFile, Error> {
        if let Some(fetched) = self.fetched {
            fetched.record_read(path);
        }

        match Box::pin(self.follow_path(path)).await? {
            PathEnd::File { id, path } => Box::pin(self.read_content(&id, &path)).await,
            PathEnd::Outside(place) => Ok(CommitFile::Outside(place)),
            PathEnd::Missing { .. } => Ok(CommitFile::Missing),
        }
    }

    /// Takes each part of the path from the commit while it is inside the checkout, and otherwise from the disk. So a path that
    /// leaves the checkout and returns, such as `../app/ci.pub`, ends in the commit too.
    pub(super) async fn follow_path(&self, path: &Path) -> Result<PathEnd, Error> {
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
                _ if self.checkout.is_bare() => return Ok(PathEnd::Outside(next.join(after))),
                _ => match next.read_link() {
                    Ok(target) => after = target.join(after),
                    // Some file systems accept the name of the checkout in other capitals.
                    Err(_) => reached = next.canonicalize().unwrap_or(next),
                },
            }
            rest = after;
        }
        let problem = format!("`{}` has more than {MAX_PATH_STEPS} folders and links", path.display());
        Err(self.to_read_error(GitFailure::other(problem)))
    }

    /// The entry with this path from the top folder.
    async fn find_entry(&self, path: &Path) -> Result<PathEntry, Error> {
        let list = ["--literal-pathspecs", "ls-tree", "--full-tree", self.commit.as_str(), "--"];
        let line = self.read_git_output(&list, Some(path)).await?;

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

    async fn read_content(&self, id: &str, path: &Path) -> Result<CommitFile, Error> {
        let content = match self.read_blob(id).await {
            Err(error) if is_too_large(&error) => return Ok(CommitFile::TooLarge),
            content => content?,
        };

        let mut attributes = Vec::new();
        for file in path.ancestors().skip(1).map(|folder| folder.join(".gitattributes")) {
            if let PathEntry::File(id) = self.find_entry(&file).await? {
                attributes.push((file, self.read_blob(&id).await?));
            }
        }
        let converted = Box::pin(convert_line_ends(path, content, &attributes)).await;
        converted.map(CommitFile::Content).map_err(|why| self.to_read_error(why))
    }

    async fn read_blob(&self, id: &str) -> Result<Vec<u8>, Error> {
        if let Some(fetched) = self.fetched {
            Box::pin(fetched.download_missing_file(id)).await?;
        }
        self.read_git_output(&["cat-file", "blob", id], None).await
    }
}

fn is_too_large(error: &Error) -> bool {
    error.find_cause::<GitFailure>().is_some_and(|failure| failure.kind() == GitFailureKind::TooMuchOutput)
}
