//! Whether the checked-out commit can have chosen the current folder, and with it the policy (invariant 9).

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;

use super::checkout::{CheckoutFolders, read_git_path};
use super::git_error::to_git_error;
use crate::git::{self, GitFailure, GitRun};

/// The beginning of a symbolic link's entry in `git ls-files --stage`.
const LINK_MODE: &[u8] = b"120000 ";

/// A way by which `cd deploy` can have ended in another folder than on the default branch.
pub struct FolderDetour {
    pub kind: DetourKind,
    /// The top folder of the checkout that has the submodule or the link.
    pub top: PathBuf,
    /// The way from `top` to the current folder, through the submodule or the link.
    pub path: PathBuf,
}

#[derive(Clone, Copy)]
pub enum DetourKind {
    Submodule,
    Link,
}

impl CheckoutFolders {
    /// `None` if only ordinary folders lead to the current folder.
    pub async fn find_detour(&self) -> Result<Option<FolderDetour>, Error> {
        match self.find_submodule().await.map_err(to_git_error)? {
            None => self.find_link().await.map_err(to_git_error),
            submodule => Ok(submodule),
        }
    }

    async fn find_submodule(&self) -> Result<Option<FolderDetour>, GitFailure> {
        if !self.root.ancestors().skip(1).any(|folder| folder.join(".git").exists()) {
            return Ok(None);
        }

        // This prints nothing for a checkout that only lies inside another.
        let top = read_git_path(&["rev-parse", "--show-superproject-working-tree"]).await?;
        if top.as_os_str().is_empty() {
            return Ok(None);
        }
        let path = self.current.strip_prefix(&top).unwrap_or(&self.current).to_owned();
        Ok(Some(FolderDetour { kind: DetourKind::Submodule, top, path }))
    }

    /// Only a shell knows which way it has taken, so each link that leads here counts.
    async fn find_link(&self) -> Result<Option<FolderDetour>, GitFailure> {
        if self.current == self.root {
            return Ok(None);
        }

        let mut list = git::new_git_command(&["ls-files", "--stage", "-z"]);
        let run = GitRun::offline(list.current_dir(&self.root));
        let entries = run.read_records(|entry| entry.starts_with(LINK_MODE)).await?;

        Ok(entries.iter().find_map(|entry| {
            let link = Path::new(OsStr::from_bytes(entry.splitn(2, |byte| *byte == b'\t').nth(1)?));
            let target = self.root.join(link).canonicalize().ok()?;
            let below = self.current.strip_prefix(&target).ok()?;
            // Some projects link to their top folder, for example in a GOPATH. That link leads to no subfolder.
            (!self.root.starts_with(&target)).then(|| FolderDetour {
                kind: DetourKind::Link,
                top: self.root.clone(),
                path: link.join(below),
            })
        }))
    }
}
