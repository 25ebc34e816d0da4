//! The folders that the building half has made for its jobs. With a new state folder, it only knows them by their markers.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::CommitHash;

use crate::job::find_commit_in_folder_name;
use crate::output::{BuildFolder, read_marker};
use crate::unwritable_path_error;

/// The file with the image repository of the job.
const JOB_MARKER: &str = "quorate-job";

/// A folder with the name of a job and a marker of `rebuild` (invariant 45).
pub struct JobFolder {
    pub path: PathBuf,
    pub name: String,
    short_commit: String,
    /// `None` before version 0.14.0, when only a complete build had a marker.
    repository: Option<String>,
    end_time: Option<SystemTime>,
}

impl JobFolder {
    /// Creates the folder before a build, so that a later run also recognises a failed or killed build.
    pub fn create(builds: &Path, name: &str, repository: &Repository) -> Result<(), Error> {
        let path = builds.join(name);
        let created = fs::create_dir_all(&path).and_then(|()| {
            let is_secret = false;
            files::write_new_file(&path.join(JOB_MARKER), repository.to_string().as_bytes(), is_secret)
        });
        match created {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            created => created.map_err(unwritable_path_error(&path)),
        }
    }

    /// The folders of jobs, oldest first. `builds` must be a path without links.
    pub fn list(builds: &Path) -> Vec<Self> {
        let entries = fs::read_dir(builds).into_iter().flatten().flatten();
        let mut folders: Vec<Self> =
            entries.filter_map(|entry| Self::recognize(builds, entry.file_name().to_str()?)).collect();
        folders.sort_by_key(|folder| folder.end_time);
        folders
    }

    fn recognize(builds: &Path, name: &str) -> Option<Self> {
        let short_commit = find_commit_in_folder_name(name)?.to_owned();
        let path = builds.join(name);
        path.symlink_metadata().ok().filter(fs::Metadata::is_dir)?;

        let first = BuildFolder::new(builds, name, 1);
        let repository = read_marker(&path.join(JOB_MARKER));
        let is_ours = repository.is_some() || first.has_own_complete_marker();
        is_ours.then(|| Self {
            path,
            name: name.to_owned(),
            short_commit,
            repository,
            end_time: first.read_end_time(),
        })
    }

    pub fn is_of_commit(&self, commit: &CommitHash) -> bool {
        commit.as_str().starts_with(&self.short_commit)
    }

    pub fn may_be_of_repository(&self, repository: &Repository) -> bool {
        self.repository.as_ref().is_none_or(|own| *own == repository.to_string())
    }
}
