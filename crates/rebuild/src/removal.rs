//! Removes folders whose content a build has chosen.

use std::ffi::CStr;
use std::fs;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::path::Path;

use quorate_system::messages::Messages;
use quorate_system::{clock, files};
use quorate_types::error::Error;
use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, chmodat, openat, renameat, statat, unlinkat};
use rustix::io::Result as SystemResult;

use crate::unwritable_path_error;

/// A deeper folder is moved to the top first, because each level needs open files and room on the stack.
const MAX_OPEN_DEPTH: usize = 16;

/// Removes a folder, file or link if it exists. Builds leave read-only folders, such as the module cache of Go.
pub(crate) fn force_remove_folder(folder: &Path) -> Result<(), Error> {
    if files::is_absent(folder) {
        return Ok(());
    }

    let removed = if folder.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        empty_top_folder(folder).map_err(Into::into).and_then(|()| fs::remove_dir(folder))
    } else {
        fs::remove_file(folder)
    };
    removed.map_err(unwritable_path_error(folder))
}

/// Frees the name of a folder. If its content cannot be removed, the folder is renamed with a warning, so that it stops no
/// later build.
pub fn discard_folder(folder: &Path, messages: &dyn Messages) -> Result<(), Error> {
    let Err(error) = force_remove_folder(folder) else { return Ok(()) };

    let mut aside = folder.as_os_str().to_owned();
    aside.push(format!(".unremovable-{}", clock::now().as_millisecond()));
    if fs::rename(folder, &aside).is_err() {
        return Err(error);
    }

    messages.warn(&format!(
        "cannot remove `{}`: {}; remove it by hand",
        aside.display(),
        error.causes().join(": ")
    ));
    Ok(())
}

/// Prints the error of a removal on which no build depends.
pub fn warn_if_not_removed(removed: Result<(), Error>, messages: &dyn Messages) {
    if let Err(error) = removed {
        messages.warn(&format!("files of an earlier build stay: {}", error.to_string_with_causes()));
    }
}

fn empty_top_folder(path: &Path) -> SystemResult<()> {
    let top = open_folder(CWD, path)?;
    // Each round also removes the folders that the previous round has moved to the top.
    while remove_entries(top.as_fd(), top.as_fd(), 0)? > 0 {}
    Ok(())
}

/// Returns the number of entries. After an error, the other entries are still removed.
fn remove_entries(folder: BorrowedFd<'_>, top: BorrowedFd<'_>, depth: usize) -> SystemResult<usize> {
    let mut removed = Ok(0);
    for entry in Dir::read_from(folder)? {
        let entry = entry?;
        if ![c".", c".."].contains(&entry.file_name()) {
            let result = remove_entry(folder, entry.file_name(), top, depth);
            removed = removed.and_then(|count| result.map(|()| count + 1));
        }
    }
    removed
}

/// Only uses open folders, so that a process of the build cannot replace a parent by a link in the meantime.
fn remove_entry(parent: BorrowedFd<'_>, name: &CStr, top: BorrowedFd<'_>, depth: usize) -> SystemResult<()> {
    let status = statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?;
    if FileType::from_raw_mode(status.st_mode) != FileType::Directory {
        return unlinkat(parent, name, AtFlags::empty());
    }

    let folder = open_folder(parent, name)?;
    if depth == MAX_OPEN_DEPTH {
        return renameat(parent, name, top, format!("{}-{}", status.st_ino, clock::now().as_nanosecond()));
    }
    remove_entries(folder.as_fd(), top, depth + 1)?;
    unlinkat(parent, name, AtFlags::REMOVEDIR)
}

/// Opens a folder, and allows its owner to change it. A folder of another user may be writable anyway.
fn open_folder(parent: BorrowedFd<'_>, name: impl rustix::path::Arg + Copy) -> SystemResult<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let folder = match openat(parent, name, flags, Mode::empty()) {
        Err(rustix::io::Errno::ACCESS) => {
            chmodat(parent, name, Mode::RWXU, AtFlags::empty())?;
            openat(parent, name, flags, Mode::empty())?
        }
        opened => opened?,
    };

    let _ = rustix::fs::fchmod(&folder, Mode::RWXU);
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use quorate_system::messages::{MessageLevel, Messages};

    use super::*;

    struct FailOnMessage;

    impl Messages for FailOnMessage {
        fn send_message(&self, _: MessageLevel, text: &str) {
            panic!("{text}");
        }
    }

    #[test]
    fn deep_and_closed_folders_are_removed_but_no_target_of_a_link() {
        let parent = tempfile::tempdir().unwrap();
        let [build, kept, link] = ["build", "kept", "link"].map(|name| parent.path().join(name));
        for folder in [&kept, &build.join("closed/inner")] {
            fs::create_dir_all(folder).unwrap();
            fs::write(folder.join("file"), "").unwrap();
        }
        symlink(&kept, &link).unwrap();
        symlink(&kept, build.join("link")).unwrap();
        for (folder, mode) in [("closed/inner", 0o500), ("closed", 0)] {
            fs::set_permissions(build.join(folder), fs::Permissions::from_mode(mode)).unwrap();
        }

        // No path can name the deepest of these folders.
        let mut deepest = open_folder(CWD, build.as_path()).unwrap();
        for _ in 0..3_000 {
            rustix::fs::mkdirat(&deepest, "a", Mode::RWXU).unwrap();
            deepest = open_folder(deepest.as_fd(), "a").unwrap();
        }

        for path in [&build, &link, &build] {
            discard_folder(path, &FailOnMessage).unwrap();
        }
        assert_eq!(fs::read_dir(&parent).unwrap().count(), 1);
        assert!(kept.join("file").exists());
    }
}
