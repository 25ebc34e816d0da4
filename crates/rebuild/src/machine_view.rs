//! Runs a program that can read the files of this machine, but only write to some folders.

use std::fs;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use crate::id_mapping::is_root;
use crate::programs::command_with_umask;

/// A file or folder that a program sees at another place.
pub(crate) struct BindMount {
    pub(crate) files: PathBuf,
    pub(crate) place: PathBuf,
}

/// How a program sees this machine. It sees no other processes.
#[derive(Default)]
pub(crate) struct MachineView<'a> {
    /// The files among these paths are hidden.
    pub(crate) secrets: &'a [PathBuf],
    /// None of these may be below a folder that a flake can write to. It could be replaced by a link, which the view would
    /// follow.
    pub(crate) writable: Vec<PathBuf>,
    /// A writable folder that is also shown at another place.
    pub(crate) mount: Option<BindMount>,
    /// The devices in addition to the harmless ones, such as `/dev/null`.
    pub(crate) devices: Vec<PathBuf>,
}

impl MachineView<'_> {
    /// Creates the writable folders. A folder that cannot be created is left out, as `/nix/var/log` of an ordinary user is.
    pub(crate) fn to_command(&self, program: &str) -> Command {
        let mut view = command_with_umask("bwrap");
        view.args(["--ro-bind", "/", "/"]);
        let replaced_folder =
            self.mount.as_ref().and_then(|mount| allow_mount_point(&mut view, &mount.place));

        // The state folder may be in `/dev/shm`.
        view.args(["--dev", "/dev", "--ro-bind-try", "/dev/shm", "/dev/shm"]);
        for device in &self.devices {
            view.arg("--dev-bind-try").args([device, device]);
        }
        for folder in &self.writable {
            // bubblewrap cannot mount on a path with an absolute link.
            if let Ok(folder) = fs::create_dir_all(folder).and_then(|()| folder.canonicalize()) {
                view.arg("--bind").args([&folder, &folder]);
            }
        }
        if let Some(BindMount { files, place }) = &self.mount {
            view.arg("--bind").args([files, place]);
        }

        // Without a session of its own, the program could type into the terminal.
        view.args(["--unshare-pid", "--proc", "/proc", "--die-with-parent", "--new-session"]);
        for secret in self.secrets.iter().filter_map(|path| path.canonicalize().ok()) {
            if secret.is_file() {
                view.args(["--ro-bind", "/dev/null"]).arg(secret);
            }
        }
        if let Some(folder) = replaced_folder {
            view.arg("--remount-ro").arg(folder);
        }

        if is_root() {
            // bubblewrap covers parts of `/proc` for root. Then the sandbox of Nix cannot mount its own.
            view.args(["unshare", "--pid", "--fork", "--mount-proc"]);
        }

        view.arg(program);
        view
    }
}

/// A missing mount point must not be created on the machine, where most users cannot create `/nix`. So its nearest folder is
/// replaced by a temporary folder with the same entries. Returns that folder.
fn allow_mount_point<'a>(view: &mut Command, place: &'a Path) -> Option<&'a Path> {
    let folder = place.ancestors().find(|folder| folder.exists()).filter(|folder| *folder != place)?;

    view.arg("--tmpfs").arg(folder);
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        match path.read_link() {
            Ok(target) => view.arg("--symlink").args([target, path]),
            Err(_) => view.arg("--ro-bind-try").args([&path, &path]),
        };
    }
    Some(folder)
}
