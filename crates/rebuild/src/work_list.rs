//! The file of `--work`: the jobs that the signing half passes to the building half.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, absolute};

use quorate_system::files;
use quorate_types::error::Error;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};

use crate::job::RebuildJob;

/// The jobs that still need a build.
#[derive(Serialize, Deserialize)]
#[serde(tag = "mediaType")]
pub enum RebuildWorkList {
    #[serde(rename = "application/vnd.quorate.rebuild-work.v1+json")]
    V1 { jobs: Vec<RebuildJob> },
}

impl RebuildWorkList {
    /// Writes the list. A build may have replaced the file, or anything in the folder `builds`, with a link to a file of
    /// the signing half. Such links are not followed.
    pub fn write(&self, path: &Path, builds: &Path) -> Result<(), Error> {
        self.write_without_following_links(path, builds).map_err(|cause| {
            let error = Error::undecided(format!("cannot write `{}`", path.display()));
            files::blame_folder(error, cause, files::parent_folder(path), "`--work`")
        })
    }

    fn write_without_following_links(&self, path: &Path, builds: &Path) -> io::Result<()> {
        let path = absolute(path)?;
        let bytes = serde_json::to_vec(self)?;
        if path.starts_with("/dev/fd") || path == Path::new("/dev/stdout") {
            return files::write_file(&path, &bytes);
        }

        let folder = path.parent().unwrap_or(&path);
        let builds = absolute(builds)?;
        let mut shared =
            folder.ancestors().take_while(|above| above.starts_with(&builds) && *above != builds);
        if let Some(link) = shared.find(|above| above.is_symlink()) {
            return Err(io::Error::other(format!("`{}` is a link", link.display())));
        }

        replace_file(folder, &path, &bytes)
    }
}

/// Replaces the entry `path` of `folder`, and never writes to the target of a link.
fn replace_file(folder: &Path, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let part = tempfile::Builder::new().permissions(Permissions::from_mode(0o666)).tempfile_in(folder);
    let replaced = part.and_then(|mut part| {
        part.write_all(bytes)?;
        Ok(part.persist(path).map(drop)?)
    });

    match replaced.as_ref().map_err(io::Error::kind) {
        // The folder may belong to another user, or only this file may be mounted into a container.
        Err(ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy) => {
            let flags =
                OFlags::WRONLY | OFlags::TRUNC | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let Ok(file) = rustix::fs::open(path, flags, Mode::empty()) else { return replaced };
            File::from(file).write_all(bytes)
        }
        _ => replaced,
    }
}
