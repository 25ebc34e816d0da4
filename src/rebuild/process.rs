//! Child processes that end with the future that waits for them.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::Stdio;

use ring::digest::{Context, SHA256};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};

use super::unwritable;
use crate::error::Error;
use crate::oci::Digest;
use crate::text::{in_line, shortened};

/// The exit code of a shell that does not find the program.
const NOT_FOUND: i32 = 127;
/// The first descriptor after stdin, stdout and stderr.
const FIRST_OTHER_DESCRIPTOR: i32 = 3;
/// A program fails if it prints more text. This is enough for 200,000 git refs.
const MAX_TEXT_MIB: usize = 24;
/// Later messages of a program are dropped.
const MAX_STDERR_BYTES: usize = 64 << 10;

/// Variables that a program needs to reach the network.
pub(super) const NETWORK_VARIABLES: [&str; 8] = [
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
];

/// Keeps all child processes from inheriting open files, such as a login that this process reads from `/dev/fd/3`.
pub(crate) fn hide_open_files_from_children() {
    close_fds::set_fds_cloexec_threadsafe(FIRST_OTHER_DESCRIPTOR, &[]);
}

/// A program with umask 022, so that its files have the same permissions on every machine.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", "umask 022 && exec \"$0\" \"$@\"", program]).stdin(Stdio::null()).process_group(0);
    command
}

/// Removes all variables of this process from a command, except `PATH` and the `kept` ones.
pub(super) fn keep_variables(command: &mut Command, kept: impl Fn(&str) -> bool) {
    let is_kept = |name: &str| name == "PATH" || kept(name);
    command.env_clear().envs(std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_kept)));
}

/// Runs a program, and returns its output.
pub(super) async fn text(command: &mut Command) -> Result<String, Error> {
    let mut output = Vec::new();
    stream_output(command, |chunk| {
        if output.len() + chunk.len() > MAX_TEXT_MIB << 20 {
            return Err(io::Error::other(format!("it printed more than {MAX_TEXT_MIB} MiB")));
        }
        output.extend_from_slice(chunk);
        Ok(())
    })
    .await?;
    Ok(String::from_utf8_lossy(&output).into_owned())
}

/// Runs a program, and returns the digest of its output, which may have any size.
pub(super) async fn hash_output(command: &mut Command) -> Result<Digest, Error> {
    let mut hash = Context::new(&SHA256);
    stream_output(command, |chunk| {
        hash.update(chunk);
        Ok(())
    })
    .await?;
    Ok(Digest::finish(hash))
}

/// Runs a step of a build, and appends its output to `log`.
pub(super) async fn logged(command: &mut Command, log: &Path) -> Result<(), Error> {
    let open = || File::options().create(true).append(true).open(log).map_err(unwritable(log));
    let failed = |error| Error::undecided("cannot run a program").because(error);
    let (mut child, _group) = spawn_group(command.stdout(open()?).stderr(open()?)).map_err(failed)?;
    let status = child.wait().await.map_err(failed)?;
    if status.success() { Ok(()) } else { Err(Error::undecided(format!("the build failed ({status})"))) }
}

/// Runs a program, and passes its output to `consume`.
async fn stream_output(
    command: &mut Command,
    consume: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), Error> {
    let program = command.as_std().get_args().nth(2).unwrap_or_default().display().to_string();
    let failed = || Error::undecided(format!("`{program}` failed"));
    let piped = command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let (mut child, _group) = spawn_group(piped).map_err(|error| failed().because(error))?;
    let (stdout, stderr, mut messages) = (child.stdout.take(), child.stderr.take(), Vec::new());
    let keep_messages = |chunk: &[u8]| {
        messages.extend(chunk.iter().take(MAX_STDERR_BYTES - messages.len()));
        Ok(())
    };
    let ended =
        tokio::try_join!(read_chunks(stdout, consume), read_chunks(stderr, keep_messages), child.wait());
    let ((), (), status) = ended.map_err(|error| failed().because(error))?;
    match status.code() {
        Some(0) => Ok(()),
        Some(NOT_FOUND) => Err(Error::request(format!("`{program}` is not installed, or not on PATH"))),
        _ => Err(failed().because(shortened(in_line(String::from_utf8_lossy(&messages).trim())))),
    }
}

async fn read_chunks(
    pipe: Option<impl AsyncRead + Unpin>,
    mut consume: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    let mut chunk = Vec::with_capacity(64 << 10);
    while pipe.read_buf(&mut chunk).await? > 0 {
        consume(&chunk)?;
        chunk.clear();
    }
    Ok(())
}

fn spawn_group(command: &mut Command) -> io::Result<(Child, ProcessGroup)> {
    let child = command.spawn()?;
    let group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    Ok((child, group))
}

/// Kills a program and its children when it is dropped.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print_zeros(script: &str) -> Command {
        let mut shell = command("sh");
        shell.args(["-c", &format!("head -c {} /dev/zero {script}", (MAX_TEXT_MIB << 20) + 1)]);
        shell
    }

    #[tokio::test]
    async fn large_output_is_hashed_or_dropped_but_never_kept() {
        let refused = text(&mut print_zeros("")).await.unwrap_err().with_causes();
        assert!(refused.contains("more than 24 MiB"), "{refused}");
        assert_eq!(text(&mut print_zeros(">&2; echo done")).await.unwrap(), "done\n");
        let zeros = Digest::of(&vec![0; (MAX_TEXT_MIB << 20) + 1]);
        assert_eq!(hash_output(&mut print_zeros("")).await.unwrap(), zeros);
    }
}
