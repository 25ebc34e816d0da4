//! Errors about the folders of `rebuild` that are full or read-only.

use std::io;
use std::path::Path;

use quorate_system::files;
use quorate_types::error::Error;

/// The options that choose the folders in which `rebuild` writes.
pub(crate) const FOLDER_OPTIONS: &str = "`--state DIR` or `--build-only DIR`";

/// Makes the error for a file or folder that cannot be written.
pub fn unwritable_path_error(path: &Path) -> impl Fn(io::Error) -> Error {
    move |cause| {
        let error = Error::undecided(format!("cannot write `{}`", path.display()));
        let folder = path.ancestors().find(|folder| folder.is_dir()).unwrap_or(Path::new("."));
        files::blame_folder(error, cause, folder, FOLDER_OPTIONS)
    }
}

/// Whether a full disk has caused an error. A program such as git only reports that in its messages.
pub fn is_disk_full(error: &Error) -> bool {
    let causes = error.causes().join(" ").to_lowercase();
    ["no space left on device", "disk quota exceeded", "quota exceeded (os error"]
        .iter()
        .any(|message| causes.contains(message))
}
