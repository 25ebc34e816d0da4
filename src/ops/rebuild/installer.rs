//! The script that installs a builder as a service of systemd.

use std::fmt::Write as _;

use quorate_types::oci::Repository;
use quorate_types::printed_command::quote_for_shell;

const STEPS: &str = include_str!("installer.sh");
const UNIT: &str = include_str!("../../../examples/rebuilder/quorate-builder@.service");

/// The settings of one service. None of them is a secret.
pub(crate) struct Installer {
    /// The name of a new service and of its folder. It only has the characters of a tag.
    pub(crate) name: String,
    pub(crate) image: Repository,
    pub(crate) commit_prefix: String,
    pub(crate) takes_any_branch: bool,
    /// The host that gets the votes.
    pub(crate) registry: String,
    pub(crate) uses_tls: bool,
    pub(crate) builder: String,
    /// The absolute path of the key. Without it, the script generates a key.
    pub(crate) key: Option<String>,
    /// The arguments of `rebuild`, one list for each line.
    pub(crate) arguments: Vec<Vec<String>>,
    /// Without it, the script keeps the installed value.
    pub(crate) since: Option<String>,
    /// The name and the text of each file in the folder of the service.
    pub(crate) files: Vec<(String, String)>,
    /// Each program that the service needs, and its package.
    pub(crate) programs: Vec<(&'static str, &'static str)>,
}

impl Installer {
    pub(crate) fn to_script(&self) -> String {
        let mut script = format!(
            "#!/bin/sh\n# Installs a second builder of quorate {} as a service. Read this script, and run it as root.\nset -eu\n\n",
            env!("CARGO_PKG_VERSION")
        );

        let programs: Vec<String> =
            self.programs.iter().map(|(program, package)| format!("{program}:{package}")).collect();
        for (variable, value) in [
            ("name", self.name.clone()),
            ("image", self.image.to_string()),
            ("commit_prefix", self.commit_prefix.clone()),
            ("takes_any_branch", self.takes_any_branch.to_string()),
            ("registry", self.registry.clone()),
            ("uses_tls", self.uses_tls.to_string()),
            ("builder", quote_for_shell(&self.builder)),
            ("key", self.key.clone().unwrap_or_default()),
            (
                "since",
                self.since.as_ref().map_or_default(|time| format!("--since {}", quote_for_shell(time))),
            ),
            ("programs", programs.join(" ")),
        ] {
            let _ = writeln!(script, "{variable}={}", quote_for_shell(&value));
        }

        script.push_str("\nwrite_files() {\n");
        script.push_str(&format_here_document("command", &self.format_command()));
        for (name, text) in &self.files {
            script.push_str(&format_here_document(&format!("files/{name}"), text));
        }
        script.push_str(&format_here_document("unit", UNIT));

        // The first line is for the linter.
        let (_, steps) = STEPS.split_once('\n').unwrap_or_default();
        format!("{script}}}\n\n{steps}")
    }

    /// The script adds the last line, with `--since`.
    fn format_command(&self) -> String {
        let lines = self
            .arguments
            .iter()
            .map(|words| words.iter().map(|word| quote_for_shell(word)).collect::<Vec<_>>().join(" "));
        format!("exec quorate rebuild {} \\\n", lines.collect::<Vec<_>>().join(" \\\n    "))
    }
}

/// The command that writes a text to a file. The shell expands nothing in it.
fn format_here_document(file: &str, text: &str) -> String {
    let longest_end = text.lines().filter(|line| line.starts_with("END")).map(str::len).max();
    let end = format!("END{}", "_".repeat(longest_end.unwrap_or(0)));
    format!("    cat >{} <<'{end}'\n{}\n{end}\n", quote_for_shell(file), text.trim_end_matches('\n'))
}
