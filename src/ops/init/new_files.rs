//! Creates new files in a checkout: all of them or none. It never overwrites a file and never follows a link.

use std::fs;
use std::io::ErrorKind::{AlreadyExists, NotFound};
use std::path::Path;

use quorate_init::GeneratedFile;
use quorate_system::files;
use quorate_types::error::Error;

/// Checks that a file can be created at `path` below `checkout_root`.
///
/// Links on the way are refused: they may lead out of the checkout, and git does not follow them.
///
/// # Errors
/// When the file exists, or a part of its path is not a folder.
pub(crate) fn check_can_create(checkout_root: &Path, path: &Path) -> Result<(), Error> {
    let mut current = checkout_root.to_owned();
    for part in path {
        current.push(part);
        let shown = current.display();
        match fs::symlink_metadata(&current) {
            Err(error) if error.kind() == NotFound => return Ok(()),
            Err(error) => return Err(unwritable_error(&current, error)),
            Ok(existing) if existing.is_dir() => {}
            Ok(_) if current == checkout_root.join(path) => break,
            Ok(_) => {
                return Err(Error::invalid_request(format!("`{shown}` is not a folder of this checkout"))
                    .hint("nothing was written; links are not followed: replace it with a folder"));
            }
        }
    }

    Err(Error::invalid_request(format!("`{}` exists already", current.display()))
        .hint("nothing was written; `--dry-run` shows the new content, to compare"))
}

/// Writes files below `checkout_root`, and creates the folders that they need.
///
/// # Errors
/// When a file exists or cannot be written. Then no file is left.
pub(crate) fn create_all_or_none(checkout_root: &Path, new_files: &[GeneratedFile]) -> Result<(), Error> {
    for file in new_files {
        check_can_create(checkout_root, Path::new(&file.path))?;
    }

    for (written_count, file) in new_files.iter().enumerate() {
        let destination = checkout_root.join(&file.path);
        let folder_created = destination
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .map_or(Ok(()), fs::create_dir_all);
        if let Err(error) =
            folder_created.and_then(|()| files::write_new_file(&destination, file.text.as_bytes(), false))
        {
            // The failed file may be incomplete, and is removed too, unless another process has just created
            // it.
            let incomplete_count = usize::from(error.kind() != AlreadyExists);
            for written in new_files.iter().take(written_count + incomplete_count) {
                let _ = fs::remove_file(checkout_root.join(&written.path));
            }
            return Err(unwritable_error(&destination, error));
        }
    }

    Ok(())
}

fn unwritable_error(path: &Path, error: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot write `{}`", path.display()))
        .caused_by(error)
        .hint("nothing was written")
}
