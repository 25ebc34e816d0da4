//! The files that the machine's Nix gives to each step of a build, such as the emulators of NixOS.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_system::messages::Messages;

use super::command::{store_directory, without_secrets};
use crate::programs::{command_with_umask, run_for_text};

/// On NixOS, the kernel starts the emulators in this folder.
const EMULATOR_FOLDER: &str = "/run/binfmt";

/// The parts of the setting `sandbox-paths` that need the store of the machine.
#[derive(Debug, Default)]
pub(super) struct SandboxPaths {
    /// The paths in the store of the machine, and all paths that they refer to. Nix would look for the references in the
    /// database of the store in which it builds.
    pub(super) closure: BTreeSet<String>,
    /// The file on the machine and the place in the sandbox, for each entry with an emulator.
    pub(super) emulators: Vec<(PathBuf, PathBuf)>,
}

impl SandboxPaths {
    pub(super) fn none() -> &'static Self {
        static NONE: SandboxPaths = SandboxPaths { closure: BTreeSet::new(), emulators: Vec::new() };
        &NONE
    }

    /// A path whose references cannot be read only gives a warning, because most builds do not use it.
    pub(super) async fn resolve(setting: &str, messages: &dyn Messages) -> Self {
        let mut paths = Self::default();
        for (place, file) in parse_sandbox_paths(setting).filter(|(_, file)| Path::new(file).exists()) {
            if Path::new(place).starts_with(EMULATOR_FOLDER) {
                paths.emulators.push((file.into(), place.into()));
            }
            if !Path::new(file).parent().is_some_and(|parent| parent.starts_with(store_directory())) {
                continue;
            }

            let mut query = without_secrets(command_with_umask("nix-store"));
            match run_for_text(query.args(["--query", "--requisites", file])).await {
                Ok(lines) => paths.closure.extend(lines.lines().map(str::to_owned)),
                Err(error) => messages.warn(&format!(
                    "builds do not get the references of `{file}` in `sandbox-paths`: {}",
                    error.to_string_with_causes()
                )),
            }
        }
        paths
    }
}

/// The place and the file of each entry `PLACE=FILE` or `FILE`. An optional entry ends with `?`.
pub(super) fn parse_sandbox_paths(setting: &str) -> impl Iterator<Item = (&str, &str)> {
    setting.split_whitespace().map(|entry| {
        let entry = entry.strip_suffix('?').unwrap_or(entry);
        entry.split_once('=').unwrap_or((entry, entry))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_an_entry_is_read() {
        let entries: Vec<_> =
            parse_sandbox_paths("/bin/sh=/nix/store/a/bin/sh /run/binfmt  /lib64? /a=/b?").collect();
        let expected = [
            ("/bin/sh", "/nix/store/a/bin/sh"),
            ("/run/binfmt", "/run/binfmt"),
            ("/lib64", "/lib64"),
            ("/a", "/b"),
        ];
        assert_eq!(entries, expected);
    }
}
