//! Runs Nix on one store, without secrets, and with only the allowed caches.
//!
//! Each program that reads the store runs in a sandbox (invariant 10). Only the deletion of paths from the machine's
//! store does not, because it must see whether a process uses them. In a run that signs, a flake only reaches the
//! machine's store through a daemon.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::NixSystem;
use serde::Deserialize;
use tokio::process::Command;

use super::AllowedCaches;
use super::command::{
    FEATURE_OPTIONS, locate_nix_program, store_directory, use_cache_folder, without_secrets,
};
use super::folder::NixFolder;
use super::installation::{NixInstallation, find_daemon_socket};
use super::needed_files::list_files_of_nix;
use super::sandbox_paths::SandboxPaths;
use crate::machine_view::{BindMount, MachineView, command_with_mount};
use crate::programs::{command_with_umask, run_for_text};
use crate::sandbox::Sandbox;

/// Keeps the arguments of a program below the limit of the kernel.
pub(super) const PATHS_PER_CALL: usize = 1_000;
const OWN_STORE_SETTINGS: [(&str, &str); 7] = [
    ("sandbox", "true"),
    ("sandbox-fallback", "false"),
    // Other machines and the hooks of this machine expect another store.
    ("builders", ""),
    ("post-build-hook", ""),
    // These would hide the paths that a build has changed.
    ("auto-optimise-store", "false"),
    ("min-free", "0"),
    // The garbage collector would keep the logs. Nix still prints the last lines of a failed step.
    ("keep-build-log", "false"),
];

/// The store in which flakes are built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StoreKind {
    /// A store that only `rebuild` fills.
    Own,
    /// The store of the machine, which other programs fill too.
    Machine,
}

/// Another store of `rebuild`, from which Nix copies paths. It can only read that store.
#[derive(Clone)]
pub(super) struct EarlierStore {
    pub(super) folder: NixFolder,
    /// Otherwise, only signed paths and paths with a content hash are copied.
    pub(super) is_trusted: bool,
}

/// A Nix store, and the settings with which `rebuild` uses it.
#[derive(Clone)]
pub(super) struct NixStore<'a> {
    pub(super) kind: StoreKind,
    /// The caches of Nix. For [`StoreKind::Own`], also the store.
    pub(super) folder: NixFolder,
    /// The folder for `TMPDIR`, which is removed after each build.
    pub(super) temporary_folder: PathBuf,
    pub(super) installation: &'a NixInstallation,
    pub(super) caches: &'a AllowedCaches,
    pub(super) earlier_stores: Vec<EarlierStore>,
    /// The system of the image that is built.
    pub(super) system: Option<NixSystem>,
    /// The paths that Nix can read, and those that it can write to, in addition to its own files.
    pub(super) readable: Vec<PathBuf>,
    pub(super) writable: Vec<PathBuf>,
    /// Whether only the daemon may write to [`StoreKind::Machine`].
    pub(super) needs_daemon: bool,
    pub(super) sandbox: Option<&'a Sandbox>,
    pub(super) sandbox_paths: &'a SandboxPaths,
    /// Whether an evaluation sees the files of [`StoreKind::Own`] at their usual place, instead of the machine's store.
    pub(super) is_mounted: bool,
}

/// The entry of a path in the database of a store.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StorePathInfo {
    pub(super) nar_hash: String,
    /// When the path was complete, in seconds since 1970.
    #[serde(default)]
    pub(super) registration_time: u32,
    /// Whether the path was built in this store.
    #[serde(default, rename = "ultimate")]
    pub(super) is_built_here: bool,
    #[serde(default, rename = "ca")]
    pub(super) content_address: Option<String>,
    #[serde(default)]
    pub(super) signatures: Vec<String>,
    #[serde(default)]
    pub(super) references: Vec<String>,
    #[serde(default)]
    pub(super) deriver: Option<String>,
}

/// The output of `nix path-info --json`.
#[derive(Deserialize)]
#[serde(untagged)]
enum PathInfoOutput {
    ByPath(BTreeMap<String, StorePathInfo>),
    /// Before Nix 2.19.
    List(Vec<ListedPathInfo>),
}

#[derive(Deserialize)]
struct ListedPathInfo {
    path: String,
    #[serde(flatten)]
    info: StorePathInfo,
}

impl NixStore<'_> {
    /// A program that only sees what Nix needs, and can only write to the folders of Nix.
    ///
    /// Nix evaluates a flake outside of its sandbox. Each program that reads the store also runs like this, because a flake may
    /// have written anything there.
    pub(super) fn isolated_command(&self, program: impl AsRef<OsStr>) -> Command {
        without_secrets(match self.sandbox {
            Some(sandbox) => self.to_view(sandbox).to_command(program),
            None if self.is_mounted => command_with_mount(program, &self.to_mount()),
            None => command_with_umask(program),
        })
    }

    fn to_view<'s>(&self, sandbox: &'s Sandbox) -> MachineView<'s> {
        let mut view = MachineView {
            readable: [list_files_of_nix(sandbox), self.readable.clone()].concat(),
            secrets: &sandbox.secrets,
            writable: [&self.writable[..], &[self.folder.cache_folder(), self.temporary_folder.clone()]]
                .concat(),
            shared: Vec::new(),
            mount: self.is_mounted.then(|| self.to_mount()),
            devices: self.installation.list_devices(),
        };
        view.readable.extend(self.installation.list_named_files().chain(self.caches.list_folders()));
        view.readable
            .extend(self.list_earlier_stores().flat_map(|earlier| earlier.folder.list_store_folders()));

        match self.kind {
            StoreKind::Own => view.writable.extend(self.folder.list_store_folders()),
            StoreKind::Machine if self.needs_daemon => view.readable.extend(find_daemon_socket()),
            StoreKind::Machine => view.shared = self.installation.list_machine_folders(),
        }
        view
    }

    fn list_earlier_stores(&self) -> impl Iterator<Item = &EarlierStore> {
        let can_read = self.kind == StoreKind::Own && self.installation.version.has_read_only_stores();
        self.earlier_stores.iter().filter(move |earlier| can_read && earlier.folder.has_database())
    }

    /// The program `nix` with a subcommand, which may evaluate a flake.
    pub(super) fn nix_command(&self, arguments: &[&str]) -> Command {
        let mut nix = self.isolated_command(locate_nix_program("nix"));
        self.add_settings(nix.args(FEATURE_OPTIONS).args(arguments));
        if self.is_mounted {
            nix.args(["--option", "store", &format_store_uri(&self.folder.store_root(), &store_directory())]);
        }
        nix
    }

    /// The program `nix` with a subcommand that evaluates nothing.
    pub(super) fn query_command(&self, arguments: &[&str]) -> Command {
        Self { is_mounted: false, ..self.clone() }.nix_command(arguments)
    }

    /// The program `nix-store` with an operation.
    pub(super) fn nix_store_command(&self, arguments: &[&str]) -> Command {
        let mut nix_store =
            Self { is_mounted: false, ..self.clone() }.isolated_command(locate_nix_program("nix-store"));
        self.add_settings(nix_store.args(arguments));
        nix_store
    }

    /// The link that keeps the output of a flake in the store during its build.
    pub(super) fn output_link(&self) -> PathBuf {
        self.temporary_folder.join("store-path")
    }

    /// The options of a command replace the settings of the machine.
    fn add_settings(&self, command: &mut Command) {
        use_cache_folder(command, &self.folder.cache_folder());
        // The settings of a flake that the user has once accepted would override the options below.
        let data_folder = self.folder.data_folder();
        command.env("XDG_DATA_HOME", &data_folder).env("NIX_DATA_HOME", data_folder);
        // Without a sandbox, a step uses the real path of `TMPDIR`, and a build user cannot enter the state folder.
        if self.kind == StoreKind::Own || self.sandbox.is_some() {
            command.env("TMPDIR", &self.temporary_folder);
        }

        let earlier_stores = self.list_earlier_stores().map(|EarlierStore { folder, is_trusted }| {
            format!("{}&read-only=true&trusted={is_trusted}", format_own_store_uri(folder))
        });
        let substituters: Vec<String> = earlier_stores.chain(self.caches.urls.iter().cloned()).collect();
        let mut set = |name: &str, value: &str| {
            command.args(["--option", name, value]);
        };
        // With recursive Nix, a step could evaluate a flake in this store.
        let features = self.installation.find_setting("experimental-features").unwrap_or_default();
        if self.kind == StoreKind::Own && features.contains("recursive-nix") {
            set("experimental-features", &features.replace("recursive-nix", ""));
        }
        set("substituters", &substituters.join(" "));
        if self.list_earlier_stores().next().is_some() {
            set("extra-experimental-features", "read-only-local-store");
            // Nix turns all caches off on a machine without a network.
            set("substitute", "true");
        }
        set("trusted-public-keys", &self.caches.keys.join(" "));
        set("require-sigs", "true");
        // Nix also trusts the keys with which the machine signs.
        set("secret-key-files", "");
        // The control groups of the machine are read-only for Nix.
        if self.installation.find_setting("use-cgroups") == Some("true") {
            set("use-cgroups", "false");
        }

        if self.kind == StoreKind::Own {
            set("store", &self.own_store_uri());
            let closure: Vec<&str> = self.sandbox_paths.closure.iter().map(String::as_str).collect();
            set("extra-sandbox-paths", &closure.join(" "));
            for (name, value) in OWN_STORE_SETTINGS {
                set(name, value);
            }
            if let Some(system) = self.system {
                // Nix only compares the name, and the kernel starts the emulator. The first `extra-` keeps the owner's list.
                set("extra-extra-platforms", system.as_str());
            }
            // Since version 2.30, Nix does not build in `TMPDIR`.
            if self.installation.find_setting("build-dir").is_some() {
                set("build-dir", &self.temporary_folder.to_string_lossy());
            }
        } else if self.sandbox.is_some() {
            set("sandbox", "true");
            set("sandbox-fallback", "false");
        }
    }

    /// The address of the store in the folder.
    pub(super) fn own_store_uri(&self) -> String {
        format_own_store_uri(&self.folder)
    }

    /// The mount that puts the files of the store at their usual place.
    pub(super) fn to_mount(&self) -> BindMount {
        BindMount { files: self.locate(&store_directory()), place: store_directory() }
    }

    /// The folder of this machine that contains `/nix/store`.
    pub(super) fn root(&self) -> PathBuf {
        match self.kind {
            StoreKind::Own => self.folder.store_root(),
            StoreKind::Machine => PathBuf::from("/"),
        }
    }

    /// Where the files of a store path are on this machine.
    pub(super) fn locate(&self, store_path: &Path) -> PathBuf {
        path_below(&self.root(), store_path)
    }

    /// All complete paths of the store.
    pub(super) async fn list_paths(&self) -> Result<BTreeSet<String>, Error> {
        let lines = run_for_text(&mut self.query_command(&["path-info", "--all"])).await?;
        Ok(lines.lines().map(str::to_owned).collect())
    }

    /// The entries of paths that are in the store.
    pub(super) async fn query_paths(
        &self,
        paths: &[String],
    ) -> Result<BTreeMap<String, StorePathInfo>, Error> {
        let (derivations, others): (Vec<&String>, _) = paths.iter().partition(|path| is_derivation(path));
        let mut entries = BTreeMap::new();
        // Without the option, Nix 2.8 prints the outputs of a derivation.
        for (paths, options) in [(derivations, &["--derivation"][..]), (others, &[])] {
            for paths in paths.chunks(PATHS_PER_CALL) {
                let mut query = self.query_command(&["path-info", "--json"]);
                let json = run_for_text(query.args(options).args(paths)).await?;
                entries.extend(parse_path_info(&json).unwrap_or_default());
            }
        }

        match paths.iter().find(|path| !entries.contains_key(*path)) {
            Some(path) => {
                Err(Error::undecided(format!("`nix path-info` printed no readable entry for `{path}`")))
            }
            None => Ok(entries),
        }
    }

    /// Runs `nix-store` for some paths, and returns the lines of its output.
    pub(super) async fn run_for_paths(
        &self,
        operation: &[&str],
        paths: &[String],
    ) -> Result<Vec<String>, Error> {
        let mut lines = Vec::new();
        for paths in paths.chunks(PATHS_PER_CALL) {
            let output = run_for_text(self.nix_store_command(operation).args(paths)).await?;
            lines.extend(output.lines().map(str::to_owned));
        }
        Ok(lines)
    }

    /// Deletes paths, and the paths that refer to them. Fails if a root of the garbage collector needs one of them.
    pub(super) async fn delete_paths(&self, paths: &[String]) -> Result<(), Error> {
        for paths in paths.chunks(PATHS_PER_CALL) {
            // An earlier round may have deleted some of these paths.
            let paths: Vec<String> = paths
                .iter()
                .filter(|path| !files::is_absent(&self.locate(Path::new(path))))
                .cloned()
                .collect();
            let mut referrers = self.run_for_paths(&["--query", "--referrers-closure"], &paths).await?;
            // Nix prints each path after the paths that it refers to.
            referrers.reverse();
            // In the store of the machine, Nix must see the other processes, and keeps the paths that they use.
            let sandbox = self.sandbox.filter(|_| self.kind == StoreKind::Own);
            Self { sandbox, ..self.clone() }.run_for_paths(&["--delete"], &referrers).await?;
        }
        Ok(())
    }
}

pub(super) fn is_derivation(path: &str) -> bool {
    Path::new(path).extension().is_some_and(|extension| extension == "drv")
}

fn parse_path_info(json: &str) -> Option<BTreeMap<String, StorePathInfo>> {
    Some(match serde_json::from_str(json).ok()? {
        PathInfoOutput::ByPath(entries) => entries,
        PathInfoOutput::List(entries) => entries.into_iter().map(|entry| (entry.path, entry.info)).collect(),
    })
}

fn path_below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

fn format_own_store_uri(folder: &NixFolder) -> String {
    let root = folder.store_root();
    format_store_uri(&root, &path_below(&root, &store_directory()))
}

/// The address of a store that has its database below `root`, and its paths in the folder `files`.
pub(super) fn format_store_uri(root: &Path, files: &Path) -> String {
    format!("local?root={}&real={}", encode_parameter(root), encode_parameter(files))
}

pub(super) fn encode_parameter(path: &Path) -> String {
    let mut encoded = String::new();
    for &byte in path.as_os_str().as_bytes() {
        if byte.is_ascii_alphanumeric() || b"/._-".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_old_and_new_versions_of_nix_are_read() {
        let of_2_8 = r#"[{"path":"/nix/store/x-a","narHash":"sha256-AA==","narSize":160,"references":[],"ultimate":true}]"#;
        let of_2_26 = r#"{"/nix/store/x-a":{"ca":null,"narHash":"sha256-AA==","references":[],"signatures":[],"ultimate":true}}"#;
        for json in [of_2_8, of_2_26] {
            let info = &parse_path_info(json).unwrap()["/nix/store/x-a"];
            assert!(info.is_built_here && info.content_address.is_none() && info.signatures.is_empty());
        }
        for missing in [r#"[{"path":"/nix/store/x-a","valid":false}]"#, r#"{"/nix/store/x-a":null}"#, ""] {
            assert!(parse_path_info(missing).is_none());
        }
    }
}
