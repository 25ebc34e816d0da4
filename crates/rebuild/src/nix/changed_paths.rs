//! Finds out whether a build has changed paths in the store of `rebuild`.
//!
//! Without its daemon, Nix runs each step as the owner of the store, so a step can write to its inputs. It could also undo
//! the change after another step has used it. A step cannot set the `ctime` of a file.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_types::error::Error;

use super::content_hashes::find_forged_path;
use super::folder::{NixFolder, UNCHECKED_FILE};
use super::store::{NixStore, StorePathInfo};
use crate::unwritable_path_error;

/// Nix records the time at which a path was complete in whole seconds, and with a coarser clock than some file systems.
const REGISTRATION_TOLERANCE: Duration = Duration::from_millis(1_020);

fn marker_path(folder: &NixFolder) -> PathBuf {
    folder.path().join(UNCHECKED_FILE)
}

pub(super) fn mark_as_unchecked(folder: &NixFolder) -> Result<(), Error> {
    fs::write(marker_path(folder), "").map_err(unwritable_path_error(folder.path()))
}

pub(super) fn is_unchecked(folder: &NixFolder) -> bool {
    !files::is_absent(&marker_path(folder))
}

/// Checks the store after a build, and empties it if the build has changed a complete path, or has admitted a forged one.
/// Returns that forged path.
///
/// `links_input_files`: Nix makes hard links of inputs that are one file, which also changes their `ctime`.
pub(super) async fn remove_store_if_changed(
    store: &NixStore<'_>,
    links_input_files: bool,
    messages: &dyn Messages,
) -> Result<Option<String>, Error> {
    if !is_unchecked(&store.folder) {
        return Ok(None);
    }

    let checked = check_touched_paths(store, links_input_files).await;
    let problem = match &checked {
        Ok(forged) => forged.as_ref().map(|path| format!("`{path}` does not have its content hash")),
        Err(error) => Some(error.to_string_with_causes()),
    };
    if let Some(problem) = problem {
        messages.warn(&format!("the Nix store of `rebuild` is emptied: {problem}"));
        store.folder.remove_store(messages)?;
    }

    fs::remove_file(marker_path(&store.folder)).map_err(unwritable_path_error(store.folder.path()))?;
    Ok(checked.ok().flatten())
}

async fn check_touched_paths(store: &NixStore<'_>, links_input_files: bool) -> Result<Option<String>, Error> {
    let unreadable = |error| Error::undecided("it cannot be read").caused_by(error);
    let begun = read_change_time(&marker_path(&store.folder).metadata().map_err(unreadable)?);

    let mut touched = BTreeMap::new();
    for path in store.list_paths().await? {
        let changed = find_last_change(&store.locate(Path::new(&path))).map_err(unreadable)?;
        if changed >= begun {
            touched.insert(path, changed);
        }
    }

    let paths: Vec<String> = touched.keys().cloned().collect();
    let entries = store.query_paths(&paths).await?;
    if let Some(forged) = find_forged_path(store, &entries).await? {
        return Ok(Some(forged.to_owned()));
    }

    for (path, info) in &entries {
        let top = store.locate(Path::new(path)).symlink_metadata().map_err(unreadable)?;
        let is_late = touched.get(path).is_some_and(|changed| is_after_registration(*changed, info));
        // A path from another store, such as `ssh-ng://`, keeps the time of its registration there.
        let has_foreign_time = top.created().is_ok_and(|created| is_after_registration(created, info));

        if is_late && !has_foreign_time && (top.is_dir() || !links_input_files) {
            return Err(Error::undecided(format!("a build has changed `{path}`")));
        }
    }
    store.run_for_paths(&["--verify-path"], &paths).await.map(|_| None)
}

fn is_after_registration(time: SystemTime, info: &StorePathInfo) -> bool {
    time > SystemTime::UNIX_EPOCH
        + Duration::from_secs(info.registration_time.into())
        + REGISTRATION_TOLERANCE
}

/// The latest `ctime` of a file, or of a folder and its content. Links are not followed.
fn find_last_change(top: &Path) -> io::Result<SystemTime> {
    let mut latest = SystemTime::UNIX_EPOCH;
    let mut pending = vec![top.to_owned()];
    while let Some(path) = pending.pop() {
        let metadata = path.symlink_metadata()?;
        latest = latest.max(read_change_time(&metadata));
        if metadata.is_dir() {
            for entry in fs::read_dir(&path)? {
                pending.push(entry?.path());
            }
        }
    }
    Ok(latest)
}

pub(super) fn read_change_time(metadata: &Metadata) -> SystemTime {
    let seconds = Duration::from_secs(metadata.ctime().unsigned_abs());
    SystemTime::UNIX_EPOCH + seconds + Duration::from_nanos(metadata.ctime_nsec().unsigned_abs())
}
