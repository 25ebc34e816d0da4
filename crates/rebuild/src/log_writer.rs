//! Writes the output of a build to its log. The build only gets a pipe, so it can neither change the log nor fill the disk
//! through it.

use std::fs::File;
use std::io::{self, Read as _, Write};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use quorate_system::process::ProgramRun;
use quorate_types::error::Error;
use quorate_types::limits::MAX_BUILD_LOG_BYTES;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe::Receiver;
use tokio::process::Command;

use crate::unwritable_path_error;

/// A build that is stopped has this much time to remove its containers and files.
const KILL_STOPPED_BUILD_AFTER: Duration = Duration::from_secs(20);
const CHUNK_BYTES: usize = 64 << 10;
/// The largest buffer of a pipe that Linux allows by default.
const MAX_PIPE_BYTES: u64 = 1 << 20;
const CUT_NOTE: &[u8] = b"[the earlier output is left out, because this log has reached its limit]\n";

/// Runs a step of a build, and appends its output to `log`. A full log loses its beginning, because its end explains a
/// failure.
pub(crate) async fn run_logged(command: &mut Command, log: &Path) -> Result<(), Error> {
    let mut log = LimitedLog::open(log, MAX_BUILD_LOG_BYTES).map_err(unwritable_path_error(log))?;
    // If the disk is too full for the log, the check of the disk stops the build with a clear message.
    run_with_output(command, &mut |chunk| drop(log.write_all(chunk))).await
}

/// Like [`run_logged`], for an output of which the caller needs each line.
pub(crate) async fn run_logged_in_full(command: &mut Command, log: &Path) -> Result<(), Error> {
    let mut file = File::create(log).map_err(unwritable_path_error(log))?;
    let mut write_error = None;
    run_with_output(command, &mut |chunk| write_error = write_error.take().or(file.write_all(chunk).err()))
        .await?;
    write_error.map(unwritable_path_error(log)).map_or(Ok(()), Err)
}

/// Passes stdout and stderr to `consume` until the program ends. A daemon that it has started may keep the pipe open.
async fn run_with_output(command: &mut Command, consume: &mut dyn FnMut(&[u8])) -> Result<(), Error> {
    let pipe_error = |error| Error::undecided("cannot read the output of the build").caused_by(error);
    let (reader, writer) = io::pipe().map_err(pipe_error)?;
    command.stdout(writer.try_clone().map_err(pipe_error)?).stderr(writer);
    let mut output = Receiver::from_owned_fd(reader.into()).map_err(pipe_error)?;

    let run = ProgramRun::until_dropped(command).with_time_to_clean_up(KILL_STOPPED_BUILD_AFTER);
    let mut exit = Box::pin(run.wait_for_exit());
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    // `command` keeps the pipe open, so no read returns its end.
    let status = loop {
        tokio::select! {
            status = &mut exit => break status,
            read = output.read_buf(&mut chunk) => read.map_err(pipe_error)?,
        };
        consume(&chunk);
        chunk.clear();
    };
    let status = status.map_err(|error| Error::undecided(format!("the build {error}")))?;

    // This read ends with an error when the pipe is empty.
    let rest = File::from(output.into_nonblocking_fd().map_err(pipe_error)?);
    let _ = rest.take(MAX_PIPE_BYTES).read_to_end(&mut chunk);
    consume(&chunk);

    if status.success() { Ok(()) } else { Err(Error::undecided(format!("the build failed ({status})"))) }
}

/// A file that drops its older half when it would get too large.
struct LimitedLog {
    file: File,
    length: u64,
    max_bytes: u64,
}

impl LimitedLog {
    fn open(path: &Path, max_bytes: u64) -> io::Result<Self> {
        let file = File::options().create(true).truncate(false).read(true).write(true).open(path)?;
        Ok(Self { length: file.metadata()?.len(), file, max_bytes })
    }

    fn drop_older_half(&mut self) -> io::Result<()> {
        let kept_bytes = self.length.min(self.max_bytes / 2);
        let mut kept = vec![0; usize::try_from(kept_bytes).map_err(io::Error::other)?];
        self.file.read_exact_at(&mut kept, self.length - kept_bytes)?;

        self.file.set_len(0)?;
        self.length = 0;
        self.append(CUT_NOTE)?;
        self.append(&kept)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, self.length)?;
        self.length += bytes.len() as u64;
        Ok(())
    }
}

impl Write for LimitedLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.length.saturating_add(bytes.len() as u64) > self.max_bytes {
            self.drop_older_half()?;
        }
        self.append(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::programs::command_with_umask;

    async fn run_script(script: &str) -> (Result<(), String>, Vec<u8>) {
        let log = tempfile::NamedTempFile::new().unwrap();
        let run = run_logged(command_with_umask("sh").args(["-c", script]), log.path()).await;
        (run.map_err(|error| error.to_string()), std::fs::read(log).unwrap())
    }

    #[tokio::test]
    async fn a_long_output_keeps_its_end_and_does_not_fail_the_build() {
        let print = |zeros: u64| format!("echo first; head -c {zeros} /dev/zero; echo last >&2");
        let fitting = MAX_BUILD_LOG_BYTES - "first\nlast\n".len() as u64;

        for (zeros, beginning) in
            [(fitting, &b"first\n"[..]), (fitting + 1, CUT_NOTE), (3 * fitting, CUT_NOTE)]
        {
            let (run, log) = run_script(&print(zeros)).await;
            assert_eq!(run, Ok(()));
            assert!(log.starts_with(beginning) && log.ends_with(b"\0last\n"), "{zeros}");
            assert!(log.len() as u64 <= MAX_BUILD_LOG_BYTES, "{zeros}");
        }
    }

    #[tokio::test]
    async fn a_process_in_the_background_does_not_prolong_a_step() {
        let (run, log) = run_script("sleep 3600 & echo failed; exit 7").await;
        assert_eq!((run, log), (Err("the build failed (exit status: 7)".to_owned()), b"failed\n".to_vec()));
    }
}
