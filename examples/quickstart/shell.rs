//! Runs `quorate` in a temporary folder, and shows each command with its output.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, IsTerminal as _, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::picture::split_by_style;

/// A folder with `bin/quorate`, and the variables that each command gets.
pub(crate) struct Shell {
    folder: TempDir,
    variables: Vec<(&'static str, String)>,
}

impl Shell {
    pub(crate) fn create(program: &Path, variables: Vec<(&'static str, String)>) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        fs::create_dir(folder.path().join("bin")).expect("a folder for the program");
        // A link, because the launcher of the npm package only works in its own folder.
        let program = program.canonicalize().expect("the program exists");
        std::os::unix::fs::symlink(program, folder.path().join("bin/quorate")).expect("link the program");
        Self { folder, variables }
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn write_file(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.folder().join(name), content).expect("write a file");
    }

    pub(crate) fn format_exports(&self) -> String {
        self.variables.iter().fold(String::new(), |mut lines, (name, value)| {
            let _ = writeln!(lines, "export {name}={value}");
            lines
        })
    }

    /// Runs `quorate` with these arguments, and checks its exit code. Prints and returns the command line with its
    /// output. The returned text has colours.
    pub(crate) fn run(&self, exit_code: i32, arguments: &str) -> String {
        // One pipe keeps stdout and stderr in the order of a terminal.
        let (mut reader, writer) = io::pipe().expect("a pipe");
        let mut child = Command::new(self.folder().join("bin/quorate"))
            .args(arguments.split_whitespace().filter(|word| *word != "\\"))
            // The commands behave as in a new terminal, also in a CI job. The launcher of the npm package needs `PATH`.
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .env("HOME", self.folder())
            .env("QUORATE_COLOR", "always")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .current_dir(self.folder())
            .stdin(Stdio::null())
            .stdout(writer.try_clone().expect("a pipe"))
            .stderr(writer)
            .spawn()
            .expect("start quorate");
        let mut transcript = format!("$ quorate {arguments}\n");
        reader.read_to_string(&mut transcript).expect("read the output");
        let status = child.wait().expect("wait for quorate");

        if io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none() {
            print!("\n{transcript}");
        } else {
            print!("\n{}", split_by_style(&transcript).map(|(_, text)| text).collect::<String>());
        }
        assert_eq!(status.code(), Some(exit_code), "the exit code of `quorate {arguments}`");
        transcript
    }
}
