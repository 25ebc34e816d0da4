//! Runs the programs of a build. Each one ends with all its children when the step that waits for it ends.

use std::ffi::OsStr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use quorate_system::open_files::inherited_limit;
use quorate_system::process::{ProgramError, ProgramRun, UMASK_SCRIPT, append_up_to, new_command};
use quorate_system::program_messages::describe_messages;
use quorate_types::error::Error;
use tokio::process::Command;

use crate::build_log::remove_colors;

/// The exit code of a shell that does not find the program.
const EXIT_CODE_NOT_FOUND: i32 = 127;
/// A program fails if it prints more text.
const MAX_TEXT_BYTES: usize = 24 << 20;

/// Variables that a program needs to reach the network.
pub(crate) const NETWORK_VARIABLES: [&str; 8] = [
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
];

/// A program with umask 022, so that its files have the same permissions on every machine.
///
/// It gets the limit of open files that `quorate` has inherited, because programs that use `select` can fail with a
/// higher limit.
pub(crate) fn command_with_umask(program: impl AsRef<OsStr>) -> Command {
    let restore_limit = inherited_limit().map_or_default(|limit| format!("ulimit -Sn {limit} && "));
    let mut command = new_command("/bin/sh");
    command.args(["-c", &format!("{restore_limit}{UMASK_SCRIPT}")]).arg(program);
    command
}

/// The file on `PATH` that a shell would run. Relative folders are left out.
pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/local/bin:/usr/bin:/bin".into());
    let is_program = |file: &PathBuf| {
        file.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    };
    std::env::split_paths(&path)
        .filter(|folder| folder.is_absolute())
        .map(|folder| folder.join(name))
        .find(is_program)
}

/// Runs a program, and returns its output.
pub(crate) async fn run_for_text(command: &mut Command) -> Result<String, Error> {
    let mut output = Vec::new();
    let end = run_to_end(command, |chunk| append_up_to(MAX_TEXT_BYTES, &mut output, chunk)).await?;
    if !end.has_succeeded {
        return Err(program_error(command).caused_by(end.to_cause()));
    }
    Ok(String::from_utf8_lossy(&output).into_owned())
}

/// How a program has ended.
pub(crate) struct ProgramEnd {
    pub(crate) has_succeeded: bool,
    /// The beginning of its stderr.
    pub(crate) messages: String,
}

impl From<Output> for ProgramEnd {
    fn from(output: Output) -> Self {
        Self {
            has_succeeded: output.status.success(),
            messages: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl ProgramEnd {
    /// The messages as the cause of an error. Nix prints warnings and a trace first, which would fill the shortened text.
    pub(crate) fn to_cause(&self) -> String {
        let plain = remove_colors(&self.messages);
        let after_trace = plain.rsplit_once("\n       error: ").map(|(_, error)| error);
        let mut messages = after_trace.unwrap_or(&plain).trim();
        while let Some((_, rest)) =
            messages.split_once('\n').filter(|(line, _)| line.starts_with("warning: "))
        {
            messages = rest;
        }
        describe_messages(messages)
    }
}

/// Runs a program whose exit code is a result, and no error.
pub(crate) async fn run_for_messages(command: &mut Command) -> Result<ProgramEnd, Error> {
    run_to_end(command, |_| Ok(())).await
}

async fn run_to_end(
    command: &mut Command,
    consume: impl FnMut(&[u8]) -> Result<(), ProgramError>,
) -> Result<ProgramEnd, Error> {
    let run = ProgramRun::until_dropped(command.stderr(Stdio::piped())).in_own_group();
    let output = run.stream_output(consume).await;
    let output = output.map_err(|error| program_error(command).caused_by(format!("it {error}")))?;

    // bubblewrap also passes on this code from a program in the sandbox.
    let name = program_name(command);
    if output.status.code() == Some(EXIT_CODE_NOT_FOUND) && find_program(&name).is_none() {
        return Err(Error::invalid_request(format!("`{name}` is not installed, or not on PATH")));
    }
    Ok(output.into())
}

fn program_error(command: &Command) -> Error {
    Error::undecided(format!("`{}` failed", program_name(command)))
}

/// The program of a [`command_with_umask`].
fn program_name(command: &Command) -> String {
    let program = command.as_std().get_args().nth(2).unwrap_or_default();
    Path::new(program).file_name().unwrap_or_default().display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print_zeros(script: &str) -> Command {
        let mut shell = command_with_umask("sh");
        shell.args(["-c", &format!("head -c {} /dev/zero {script}", MAX_TEXT_BYTES + 1)]);
        shell
    }

    #[test]
    fn a_cause_has_no_colour_codes() {
        let messages = "error: cannot open '\u{1b}[35;1m/state\u{1b}[0m'\n".to_owned();
        assert_eq!(ProgramEnd { has_succeeded: false, messages }.to_cause(), "error: cannot open '/state'");
    }

    #[tokio::test]
    async fn large_output_is_refused_or_dropped_but_never_kept() {
        let refused = run_for_text(&mut print_zeros("")).await.unwrap_err().to_string_with_causes();
        assert!(refused.contains("printed more than"), "{refused}");
        assert_eq!(run_for_text(&mut print_zeros(">&2; echo done")).await.unwrap(), "done\n");
    }
}
