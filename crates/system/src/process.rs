//! Runs other programs. A program never outlives the future that waits for it.
//!
//! [`new_command`] and [`keep_only_variables`] prepare a command, and [`ProgramRun`] runs it within its limits.

use std::ffi::OsStr;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ExitStatus, Output, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_types::text::to_printable_line;
use rustix::process::{Pid, Signal, kill_current_process_group, kill_process_group, test_kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};

use crate::foreground::{LentTerminal, UserTerminal};
use crate::sync::lock;

/// The first descriptor after stdin, stdout and stderr.
const FIRST_OTHER_DESCRIPTOR: i32 = 3;
/// Later bytes on stderr are dropped.
const MAX_STDERR_BYTES: usize = 64 << 10;
/// The most bytes of one read from a pipe.
const CHUNK_BYTES: usize = 64 << 10;
/// A shell script that runs its arguments with umask 022.
pub const UMASK_SCRIPT: &str = "umask 022 && exec \"$0\" \"$@\"";
/// The programs whose arguments `quorate` chooses. The arguments of others, such as login plugins, are not logged.
const PROGRAMS_WITH_OWN_ARGUMENTS: [&str; 4] = ["git", "nix", "nix-store", "bwrap"];

static HIDDEN_VARIABLES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Why a program has no result. An exit code other than 0 is a result. The message continues the name of the program.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    #[error("could not be started: {0}")]
    NotStarted(io::Error),
    #[error("did not complete: {0}")]
    Broken(io::Error),
    #[error("printed more than {0} bytes")]
    TooMuchOutput(usize),
    #[error("took longer than {} s", .0.as_secs())]
    Timeout(Duration),
}

/// A command without a shell and without input. It inherits the variables, stdout and stderr of this process.
#[expect(clippy::disallowed_methods, reason = "each command begins here")]
pub fn new_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.stdin(Stdio::null());
    for name in lock(&HIDDEN_VARIABLES).iter() {
        command.env_remove(name);
    }
    command
}

/// Keeps all later programs from inheriting a variable, such as one with a key.
pub fn hide_variable_from_children(name: &str) {
    lock(&HIDDEN_VARIABLES).push(name.to_owned());
}

/// Removes all variables of this process from a command, except `PATH` and the `should_keep` ones.
pub fn keep_only_variables(command: &mut Command, should_keep: impl Fn(&str) -> bool) {
    let is_kept = |name: &str| name == "PATH" || should_keep(name);
    command.env_clear().envs(std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_kept)));
}

/// Keeps all later programs from inheriting open files, such as a login that this process reads from `/dev/fd/3`.
pub fn hide_open_files_from_children() {
    close_fds::set_fds_cloexec_threadsafe(FIRST_OTHER_DESCRIPTOR, &[]);
}

/// One run of a command.
#[must_use]
pub struct ProgramRun<'a> {
    command: &'a mut Command,
    input: &'a [u8],
    time_limit: Option<Duration>,
    has_own_group: bool,
    clean_up_limit: Option<Duration>,
    terminal: Option<UserTerminal>,
}

impl<'a> ProgramRun<'a> {
    /// A run that is killed after `time_limit`.
    pub fn new(command: &'a mut Command, time_limit: Duration) -> Self {
        Self::until_dropped(command).with_time_limit(time_limit)
    }

    /// A run that is part of a larger step, whose time limit drops it.
    pub fn until_dropped(command: &'a mut Command) -> Self {
        Self {
            command,
            input: &[],
            time_limit: None,
            has_own_group: false,
            clean_up_limit: None,
            terminal: None,
        }
    }

    pub(crate) fn with_time_limit(self, time_limit: Duration) -> Self {
        Self { time_limit: Some(time_limit), ..self }
    }

    /// Writes `input` to stdin, and closes it. The program need not read it.
    pub fn with_input(self, input: &'a [u8]) -> Self {
        self.command.stdin(Stdio::piped());
        Self { input, ..self }
    }

    /// Also kills the children of the program when the run ends. The program cannot read from the terminal then.
    pub fn in_own_group(self) -> Self {
        self.command.process_group(0);
        Self { has_own_group: true, ..self }
    }

    /// Like [`Self::in_own_group`], but a run that ends early sends SIGTERM first, and blocks until the group has ended, for
    /// at most `limit`. A script can then remove what is outside of its group, such as a container.
    pub fn with_time_to_clean_up(self, limit: Duration) -> Self {
        Self { clean_up_limit: Some(limit), ..self.in_own_group() }
    }

    /// Like [`Self::in_own_group`], but the group has the terminal during the run.
    pub(crate) fn with_terminal(self, terminal: UserTerminal) -> Self {
        Self { terminal: Some(terminal), ..self.in_own_group() }
    }

    /// Runs the program, and returns its stdout. If stderr is a pipe, the result has its beginning.
    pub async fn capture_output(self, max_bytes: usize) -> Result<Output, ProgramError> {
        let mut stdout = Vec::new();
        let output = self.stream_output(|chunk| append_up_to(max_bytes, &mut stdout, chunk)).await?;
        Ok(Output { stdout, ..output })
    }

    /// Like [`Self::capture_output`], but passes stdout to `consume`. An error of `consume` ends the run.
    pub async fn stream_output(
        self,
        consume: impl FnMut(&[u8]) -> Result<(), ProgramError>,
    ) -> Result<Output, ProgramError> {
        self.command.stdout(Stdio::piped());
        self.run_to_end(consume).await
    }

    /// Runs the program with the stdout and stderr of its command.
    pub async fn wait_for_exit(self) -> Result<ExitStatus, ProgramError> {
        Ok(self.run_to_end(|_| Ok(())).await?.status)
    }

    async fn run_to_end(
        self,
        consume: impl FnMut(&[u8]) -> Result<(), ProgramError>,
    ) -> Result<Output, ProgramError> {
        let child = start_program(self.command).map_err(ProgramError::NotStarted)?;
        let group =
            child.id().filter(|_| self.has_own_group).and_then(|id| Pid::from_raw(id.try_into().ok()?));
        let mut program =
            RunningProgram { child, group, clean_up_limit: self.clean_up_limit, terminal: None };
        if let Some((terminal, group)) = self.terminal.zip(group) {
            program.terminal = Some(terminal.lend_to(group).map_err(ProgramError::NotStarted)?);
        }

        let work = async {
            let output = serve_pipes_until_exit(&mut program.child, self.input, consume).await?;
            program.return_terminal(output.status).await;
            Ok(output)
        };
        match self.time_limit {
            Some(limit) => {
                tokio::time::timeout(limit, work).await.map_err(|_| ProgramError::Timeout(limit))?
            }
            None => work.await,
        }
    }
}

/// Starts a program whose output another thread reads. Dropping the result kills the program.
pub fn start_program(command: &mut Command) -> io::Result<Child> {
    tracing::debug!("starting {}", describe_command(command));
    #[expect(clippy::disallowed_methods, reason = "each program is started here")]
    command.kill_on_drop(true).spawn()
}

/// The name of a program for a message. If a user has added arguments to the name, they are left out: one may be a PIN.
pub fn describe_program(path: &Path) -> String {
    let name = path.to_string_lossy();
    match name.trim_start().split_once(char::is_whitespace) {
        Some((first_word, _)) if !path.exists() => format!("{first_word} …"),
        _ => name.into_owned(),
    }
}

/// A command for the log, without the parts that may be secret.
fn describe_command(command: &Command) -> String {
    let command = command.as_std();
    let words: Vec<_> = std::iter::once(command.get_program())
        .chain(command.get_args())
        .map(OsStr::to_string_lossy)
        .collect();
    let words = match words.as_slice() {
        [_, _, script, rest @ ..] if script.ends_with(UMASK_SCRIPT) => rest,
        all => all,
    };
    let [program, arguments @ ..] = words else { return String::new() };

    let mut line = to_printable_line(&describe_program(Path::new(program.as_ref())));
    let name = program.rsplit('/').next().unwrap_or_default();
    if PROGRAMS_WITH_OWN_ARGUMENTS.contains(&name) {
        for argument in arguments {
            // This leaves out scripts, the values of settings, and addresses with a login or a query.
            let is_plain = argument.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:+*^{}#".contains(c));
            line.push(' ');
            line.push_str(if is_plain { argument } else { "…" });
        }
    }
    line
}

/// Appends as much of `chunk` as fits into `max_bytes`. It is an error if bytes are left over.
pub fn append_up_to(max_bytes: usize, buffer: &mut Vec<u8>, chunk: &[u8]) -> Result<(), ProgramError> {
    let room = max_bytes.saturating_sub(buffer.len());
    buffer.extend_from_slice(chunk.get(..room).unwrap_or(chunk));
    if chunk.len() > room { Err(ProgramError::TooMuchOutput(max_bytes)) } else { Ok(()) }
}

/// Serves all pipes of a program at the same time, so that a full pipe never blocks it.
async fn serve_pipes_until_exit(
    child: &mut Child,
    input: &[u8],
    consume: impl FnMut(&[u8]) -> Result<(), ProgramError>,
) -> Result<Output, ProgramError> {
    let stdin = child.stdin.take();
    let stdout = child.stdout.take();
    let stderr = child.stderr.take();

    let write_input = async {
        if let Some(mut stdin) = stdin {
            let _ = stdin.write_all(input).await;
        }
        Ok(())
    };
    let mut messages = Vec::new();
    let read_messages =
        read_chunks(stderr, |chunk| append_up_to(MAX_STDERR_BYTES, &mut messages, chunk).or(Ok(())));
    let exit = async { child.wait().await.map_err(ProgramError::Broken) };

    let ((), (), (), status) =
        tokio::try_join!(write_input, read_chunks(stdout, consume), read_messages, exit)?;
    Ok(Output { status, stdout: Vec::new(), stderr: messages })
}

async fn read_chunks(
    pipe: Option<impl AsyncRead + Unpin>,
    mut consume: impl FnMut(&[u8]) -> Result<(), ProgramError>,
) -> Result<(), ProgramError> {
    let Some(mut pipe) = pipe else { return Ok(()) };

    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    while pipe.read_buf(&mut chunk).await.map_err(ProgramError::Broken)? > 0 {
        consume(&chunk)?;
        chunk.clear();
    }
    Ok(())
}

/// Kills a program when it is dropped. If the program has its own group, that includes its children.
struct RunningProgram {
    child: Child,
    group: Option<Pid>,
    clean_up_limit: Option<Duration>,
    terminal: Option<LentTerminal>,
}

impl RunningProgram {
    /// Takes the terminal back from a program that has ended.
    async fn return_terminal(&mut self, status: ExitStatus) {
        if self.terminal.take().is_none() {
            return;
        }

        if status.success() {
            // The user's `git credential-cache` has left its daemon in the group, so that it need not ask again.
            self.group = None;
        } else if status.signal() == Some(Signal::INT.as_raw())
            && kill_current_process_group(Signal::INT).is_ok()
        {
            // Ctrl-C has only reached that group. The interrupt now ends this run too.
            std::future::pending::<()>().await;
        }
    }

    /// Asks the group to end, and waits for that.
    fn terminate_group(&mut self, group: Pid, limit: Duration) {
        const CHECK_INTERVAL: Duration = Duration::from_millis(20);

        let started = Instant::now();
        let _ = kill_process_group(group, Signal::TERM);
        // The program stays in its group until `try_wait` has collected its exit code.
        while started.elapsed() < limit
            && self.child.try_wait().is_ok()
            && test_kill_process_group(group).is_ok()
        {
            std::thread::sleep(CHECK_INTERVAL);
        }
    }
}

impl Drop for RunningProgram {
    fn drop(&mut self) {
        let Some(group) = self.group else { return };
        if let Some(limit) = self.clean_up_limit
            && matches!(self.child.try_wait(), Ok(None))
        {
            self.terminate_group(group, limit);
        }
        let _ = kill_process_group(group, Signal::KILL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG_ENOUGH: Duration = Duration::from_secs(300);

    fn shell_command(script: &str) -> Command {
        let mut shell = new_command("sh");
        shell.args(["-c", script]).stderr(Stdio::piped());
        shell
    }

    #[test]
    fn the_log_has_no_secret_arguments() {
        let arguments = [
            "-c",
            UMASK_SCRIPT,
            "git",
            "-c",
            "token=secret",
            "fetch",
            "https://me:secret@host/app",
            "refs/tags/*",
        ];
        assert_eq!(describe_command(new_command("/bin/sh").args(arguments)), "git -c … fetch … refs/tags/*");
        assert_eq!(describe_command(new_command("kubelogin").args(["--password", "secret"])), "kubelogin");
    }

    #[tokio::test]
    async fn input_and_output_may_be_larger_than_a_pipe() {
        let (input, mut cat) =
            (vec![b'x'; 1 << 20], shell_command("head -c 1000000 /dev/zero >&2; cat; exit 7"));
        let output =
            ProgramRun::new(&mut cat, LONG_ENOUGH).with_input(&input).capture_output(input.len()).await;
        let output = output.unwrap();
        assert_eq!((output.status.code(), output.stderr.len()), (Some(7), MAX_STDERR_BYTES));
        assert!(output.stdout == input);
        let mut deaf = shell_command("exit 0");
        assert!(
            ProgramRun::new(&mut deaf, LONG_ENOUGH)
                .with_input(&input)
                .wait_for_exit()
                .await
                .unwrap()
                .success()
        );
    }

    #[tokio::test]
    async fn limits_end_a_program() {
        let endless = ProgramRun::new(&mut shell_command("while :; do echo y; done"), LONG_ENOUGH)
            .capture_output(10)
            .await;
        assert!(matches!(endless, Err(ProgramError::TooMuchOutput(10))), "{endless:?}");
        let slow =
            ProgramRun::new(&mut shell_command("exec sleep 600"), Duration::ZERO).wait_for_exit().await;
        assert!(matches!(slow, Err(ProgramError::Timeout(_))), "{slow:?}");
        let absent = ProgramRun::new(&mut new_command("/no/program"), LONG_ENOUGH).wait_for_exit().await;
        assert!(matches!(absent, Err(ProgramError::NotStarted(_))), "{absent:?}");
    }

    #[tokio::test]
    async fn children_end_with_a_program_in_its_own_group() {
        let (reader, writer) = io::pipe().unwrap();
        let mut parent = shell_command("(sleep 300; echo survived) 2>&- &");
        parent.stdout(writer);
        assert!(
            ProgramRun::until_dropped(&mut parent).in_own_group().wait_for_exit().await.unwrap().success()
        );
        drop(parent);
        assert_eq!(io::read_to_string(reader).unwrap(), "");
    }

    /// Ends the run of a script at its first output, and returns all that it has written to stderr.
    async fn stop_script(script: &str, clean_up_limit: Duration) -> String {
        let (reader, writer) = io::pipe().unwrap();
        let mut shell = shell_command(script);
        let run = ProgramRun::until_dropped(shell.stderr(writer)).with_time_to_clean_up(clean_up_limit);
        assert!(matches!(run.capture_output(0).await, Err(ProgramError::TooMuchOutput(0))));
        drop(shell);
        io::read_to_string(reader).unwrap()
    }

    #[tokio::test]
    async fn a_stopped_script_can_clean_up_but_cannot_stay() {
        let tidy = "trap 'sleep 0.2; echo cleaned >&2; exit' TERM; echo ready; while :; do :; done";
        assert_eq!(stop_script(tidy, LONG_ENOUGH).await, "cleaned\n");
        let deaf = "trap '' TERM; echo ready; sleep 300; echo survived >&2";
        assert_eq!(stop_script(deaf, Duration::from_millis(50)).await, "");
    }
}
