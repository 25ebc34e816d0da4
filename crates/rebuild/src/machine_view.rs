//! Runs a program that only sees some files of this machine, and can only write to some folders.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

use tokio::process::Command;

use crate::id_mapping::{NOBODY, is_root, list_words_to_leave_root};
use crate::programs::command_with_umask;

/// A file or folder that a program sees at another place.
pub(crate) struct BindMount {
    pub(crate) files: PathBuf,
    pub(crate) place: PathBuf,
}

/// How a program sees this machine. It sees no other processes, and never runs as root.
#[derive(Default)]
pub(crate) struct MachineView<'a> {
    /// A path that does not exist is left out.
    pub(crate) readable: Vec<PathBuf>,
    /// The files among these paths are hidden, even in a readable folder.
    pub(crate) secrets: &'a [PathBuf],
    /// The folders of `rebuild`, which are created. No path of the view may be below a folder that a flake can write to. It
    /// could be replaced by a link, which the view would follow.
    pub(crate) writable: Vec<PathBuf>,
    /// The folders of the machine that the program can write to, if its user can.
    pub(crate) shared: Vec<PathBuf>,
    /// A writable folder that is also shown at another place.
    pub(crate) mount: Option<BindMount>,
    /// The devices in addition to the harmless ones, such as `/dev/null`.
    pub(crate) devices: Vec<PathBuf>,
}

impl MachineView<'_> {
    pub(crate) fn to_command(&self, program: impl AsRef<OsStr>) -> Command {
        // If a folder cannot be prepared, the program names it in its error.
        for folder in &self.writable {
            let _ = fs::create_dir_all(folder).and_then(|()| give_to_user_of_view(folder));
        }
        for folder in self.shared.iter().filter(|_| !is_root()) {
            let _ = fs::create_dir_all(folder);
        }

        let named = || self.readable.iter().chain(&self.writable).chain(&self.shared);
        let readable = keep_outermost(resolve_links(&self.readable));
        let writable = resolve_links(self.writable.iter().chain(&self.shared));
        let shown = keep_outermost(&readable | &writable);
        // bubblewrap cannot mount on a path with an absolute link. So each path is mounted at its real place.
        let mut links =
            keep_outermost(named().filter(|path| path.is_absolute() && path.exists()).cloned().collect());
        links.retain(|link| !shown.iter().any(|path| link.starts_with(path) || path.starts_with(link)));

        let mut view = command_with_umask("bwrap");
        view.args(["--dev", "/dev"]);
        // Without `--dir`, only their owner could enter these folders.
        let places = shown.iter().chain(&links).chain(self.mount.iter().map(|mount| &mount.place));
        for parent in places.flat_map(|path| path.ancestors().skip(1)).collect::<BTreeSet<_>>() {
            view.arg("--dir").arg(parent);
        }
        for (link, target) in links.iter().filter_map(|link| Some((link, link.canonicalize().ok()?))) {
            view.arg("--symlink").args([&target, link]);
        }
        for (option, paths) in [("--ro-bind", &readable), ("--bind", &writable)] {
            for path in paths {
                view.arg(option).args([path, path]);
            }
        }
        for device in &self.devices {
            view.arg("--dev-bind-try").args([device, device]);
        }
        if let Some(BindMount { files, place }) = &self.mount {
            view.arg("--bind").args([files, place]);
        }

        // Without a session of its own, the program could type into the terminal.
        view.args([
            "--unshare-pid",
            "--unshare-ipc",
            "--proc",
            "/proc",
            "--die-with-parent",
            "--new-session",
        ]);
        for secret in resolve_links(self.secrets) {
            if secret.is_file() && shown.iter().any(|path| secret.starts_with(path)) {
                view.args(["--ro-bind", "/dev/null"]).arg(secret);
            }
        }
        view.args(["--remount-ro", "/"]);

        if is_root() {
            // Nix does not look for its settings in the home folder of another user.
            if let (None, Some(home)) = (std::env::var_os("XDG_CONFIG_HOME"), std::env::home_dir()) {
                view.args(["--setenv", "XDG_CONFIG_HOME"]).arg(home.join(".config"));
            }
            // bubblewrap covers parts of `/proc` for root. Then the sandbox of Nix cannot mount its own.
            view.args(["unshare", "--pid", "--fork", "--mount-proc"]).args(list_words_to_leave_root());
        }
        view.arg(program);
        view
    }
}

fn resolve_links<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> BTreeSet<PathBuf> {
    paths.into_iter().filter_map(|path| path.canonicalize().ok()).collect()
}

fn keep_outermost(paths: BTreeSet<PathBuf>) -> BTreeSet<PathBuf> {
    // Each folder sorts directly before its content.
    let mut outermost = Vec::from_iter(paths);
    outermost.dedup_by(|later, earlier| later.starts_with(earlier));
    outermost.into_iter().collect()
}

/// For root, makes `nobody` the owner of a folder and its content. Links are not followed.
pub(crate) fn give_to_user_of_view(top: &Path) -> io::Result<()> {
    if !is_root() || top.symlink_metadata()?.uid() == NOBODY {
        return Ok(());
    }

    let mut pending = vec![top.to_owned()];
    while let Some(path) = pending.pop() {
        if path.symlink_metadata()?.is_dir() {
            for entry in fs::read_dir(&path)? {
                pending.push(entry?.path());
            }
        }
        // The top is the last, so that the next call completes an interrupted one.
        if path != top {
            lchown(&path, Some(NOBODY), Some(NOBODY))?;
        }
    }
    lchown(top, Some(NOBODY), Some(NOBODY))
}

/// A program that sees the whole machine with one more mount. This isolates nothing.
pub(crate) fn command_with_mount(
    program: impl AsRef<OsStr>,
    BindMount { files, place }: &BindMount,
) -> Command {
    let mut view = command_with_umask("bwrap");
    view.args(["--dev-bind", "/", "/", "--die-with-parent"]);

    // A missing mount point must not be created on the machine, where most users cannot create `/nix`. So its nearest folder
    // is replaced by a temporary folder with the same entries.
    if let Some(folder) = place.ancestors().find(|folder| folder.exists()).filter(|folder| folder != place) {
        view.arg("--tmpfs").arg(folder);
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            match path.read_link() {
                Ok(target) => view.arg("--symlink").args([target, path]),
                Err(_) => view.arg("--dev-bind-try").args([&path, &path]),
            };
        }
    }

    view.arg("--bind").args([files, place]).arg(program);
    view
}
