//! Creates new files in a checkout: all of them or none. It never overwrites a file and never follows a link.

use std::fs;
use std::io::ErrorKind::{AlreadyExists, NotFound};
use std::path::Path;

use crate::error::Error;
use crate::files;
use crate::project::GeneratedFile;

/// Checks that a file can be created at `path` below `top`.
///
/// Links on the way are refused: they may lead out of the checkout, and git does not follow them.
///
/// # Errors
/// When the file exists, or a part of its path is not a folder.
pub fn free(top: &Path, path: &Path) -> Result<(), Error> {
    let mut place = top.to_owned();
    for part in path {
        place.push(part);
        let shown = place.display();
        match fs::symlink_metadata(&place) {
            Err(error) if error.kind() == NotFound => return Ok(()),
            Err(error) => return Err(cannot(&place, error)),
            Ok(there) if there.is_dir() => {}
            Ok(_) if place == top.join(path) => break,
            Ok(_) => {
                return Err(Error::invalid_request(format!("`{shown}` is not a folder of this checkout"))
                    .hint("nothing was written; links are not followed: replace it with a folder"));
            }
        }
    }
    Err(Error::invalid_request(format!("`{}` exists already", place.display()))
        .hint("nothing was written; `--dry-run` shows the new content, to compare"))
}

/// Writes files below `top`, and creates the folders that they need.
///
/// # Errors
/// When a file exists or cannot be written. Then no file is left.
pub fn write(top: &Path, new: &[GeneratedFile]) -> Result<(), Error> {
    for file in new {
        free(top, Path::new(file.path))?;
    }
    for (done, file) in new.iter().enumerate() {
        let place = top.join(file.path);
        let made =
            place.parent().filter(|folder| !folder.as_os_str().is_empty()).map_or(Ok(()), fs::create_dir_all);
        if let Err(error) = made.and_then(|()| files::write_new(&place, file.text.as_bytes(), false)) {
            // The failed file may be incomplete, and is removed too, unless another process has just created
            // it.
            let half = usize::from(error.kind() != AlreadyExists);
            for written in new.iter().take(done + half) {
                let _ = fs::remove_file(top.join(written.path));
            }
            return Err(cannot(&place, error));
        }
    }
    Ok(())
}

fn cannot(place: &Path, error: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot write `{}`", place.display()))
        .caused_by(error)
        .hint("nothing was written")
}
