//! The settings of the machine's Nix.

use std::fs;
use std::path::PathBuf;

use quorate_types::error::Error;

use super::command::{nix_command_without_store, store_directory};
use super::sandbox_paths::parse_sandbox_paths;
use super::version::NixVersion;
use crate::programs::run_for_text;

#[derive(Debug)]
pub(super) struct NixInstallation {
    /// The output of `nix show-config`.
    settings: String,
    pub(super) version: NixVersion,
}

impl NixInstallation {
    pub(super) async fn detect() -> Result<Self, Error> {
        let settings = run_for_text(nix_command_without_store().arg("show-config")).await?;
        let version = NixVersion::parse(&run_for_text(nix_command_without_store().arg("--version")).await?);
        Ok(Self { settings, version })
    }

    /// `None` if this version does not know the setting.
    pub(super) fn find_setting(&self, name: &str) -> Option<&str> {
        self.settings.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(" =")).map(str::trim)
    }

    /// The setting `builders` lists machines, and files with machines as `@FILE`.
    pub(super) fn has_remote_builders(&self) -> bool {
        let is_machine = |line: &str| !line.trim().is_empty() && !line.trim().starts_with('#');
        let mut entries = self.find_setting("builders").unwrap_or_default().split(';');
        entries.any(|entry| match entry.trim().strip_prefix('@') {
            Some(file) => fs::read_to_string(file.trim()).is_ok_and(|text| text.lines().any(is_machine)),
            None => is_machine(entry),
        })
    }

    /// The folders to which Nix writes if it uses the store of the machine without a daemon.
    pub(super) fn list_machine_folders(&self) -> Vec<PathBuf> {
        let builds = self.find_setting("build-dir").filter(|folder| folder.starts_with('/'));
        [store_directory(), state_directory(), folder_from_variable("NIX_LOG_DIR", "/nix/var/log/nix")]
            .into_iter()
            .chain(builds.map(PathBuf::from))
            .collect()
    }

    /// The files that the settings name.
    pub(super) fn list_named_files(&self) -> impl Iterator<Item = PathBuf> {
        let of_steps = parse_sandbox_paths(self.find_setting("sandbox-paths").unwrap_or_default());
        let of_steps = of_steps.map(|(_, file)| file).filter(|file| !file.starts_with("/dev/"));
        let of_downloads =
            ["netrc-file", "ssl-cert-file"].into_iter().filter_map(|name| self.find_setting(name));
        of_steps.chain(of_downloads).map(PathBuf::from)
    }

    /// The devices that Nix passes on to the steps of a build.
    pub(super) fn list_devices(&self) -> Vec<PathBuf> {
        let files = parse_sandbox_paths(self.find_setting("sandbox-paths").unwrap_or_default());
        let devices = files.map(|(_, file)| file).filter(|file| file.starts_with("/dev/"));
        devices.chain(["/dev/kvm"]).map(PathBuf::from).collect()
    }
}

/// The socket of the machine's Nix daemon, if it has one.
pub(super) fn find_daemon_socket() -> Option<PathBuf> {
    let named = std::env::var_os("NIX_DAEMON_SOCKET_PATH").map(PathBuf::from);
    Some(named.unwrap_or_else(|| state_directory().join("daemon-socket/socket")))
        .filter(|socket| socket.exists())
}

fn state_directory() -> PathBuf {
    folder_from_variable("NIX_STATE_DIR", "/nix/var/nix")
}

fn folder_from_variable(variable: &str, default: &str) -> PathBuf {
    std::env::var_os(variable).map_or(default.into(), PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_builders_are_found_in_the_setting_and_in_its_files() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let has_builders = |value: &str, machines: &str| {
            fs::write(&file, machines).unwrap();
            let value = value.replace("FILE", file.path().to_str().unwrap());
            let settings = format!("builders-use-substitutes = false\nbuilders = {value}\n");
            NixInstallation { settings, version: NixVersion::parse("") }.has_remote_builders()
        };
        assert!(has_builders("ssh://arm aarch64-linux", ""));
        assert!(has_builders("@FILE.missing ; @FILE", "# arm\nssh://arm"));
        assert!(!has_builders("@FILE", "# ssh://arm\n\n"));
        assert!(!has_builders("", ""));
    }
}
