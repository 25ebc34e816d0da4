//! Explains a failed write into a folder for scratch files, caches or state.

use std::io::{self, ErrorKind};
use std::path::Path;

use quorate_types::error::Error;

/// The cause of an error from [`blame_folder`].
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct FolderFault(io::Error);

/// Adds the cause of a failed write to an error, and a hint with the folder. `setting` is the option or variable that
/// chooses the folder.
pub fn blame_folder(error: Error, cause: io::Error, folder: &Path, setting: &str) -> Error {
    let folder = folder.display();
    let fault = match cause.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => format!("`{folder}` is full: free some space"),
        ErrorKind::ReadOnlyFilesystem => format!("`{folder}` is read-only: make it writable"),
        ErrorKind::PermissionDenied => {
            format!("this user cannot write in `{folder}`: change the permissions")
        }
        ErrorKind::NotFound => format!("`{folder}` does not exist: create it"),
        _ => format!("check the folder `{folder}`"),
    };
    error.caused_by(FolderFault(cause)).hint(format!("{fault}, or choose another place with {setting}"))
}

/// Whether a folder of this machine has caused an error.
pub fn is_folder_fault(error: &Error) -> bool {
    error.find_cause::<FolderFault>().is_some()
}

/// The folder that contains a file.
pub fn parent_folder(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
