//! Runs `quorate` and git, and checks their results.

use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::LazyLock;

use serde_json::Value;

use crate::schema;

/// The `quorate` that `QUORATE_BED_PROGRAM` names, or else the one that cargo has built for the running test program or
/// benchmark. The file is called `quorate`, so a test can put its folder on `PATH`.
pub fn quorate_program() -> &'static Path {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        if let Some(program) = std::env::var_os("QUORATE_BED_PROGRAM") {
            let program = std::fs::canonicalize(program).ok().filter(|file| file.ends_with("quorate"));
            return program.expect("QUORATE_BED_PROGRAM must name a file that is called `quorate`");
        }
        let program = std::env::var_os("CARGO_BIN_EXE_quorate");
        program.expect("run this with cargo, or name the program in QUORATE_BED_PROGRAM").into()
    });
    &PROGRAM
}

/// Puts the program at `place`, for a test that depends on where it is installed. The program would see through a symbolic link.
pub fn install_program(place: &Path) {
    std::fs::create_dir_all(place.parent().unwrap()).unwrap();
    if std::fs::hard_link(quorate_program(), place).is_err() {
        // If this process wrote the copy, a child of another test could inherit the open file, and keep it from starting.
        ProgramOutput::from_command(clean_command("cp").arg(quorate_program()).arg(place)).exits(0);
    }
}

/// The only variables that a test passes on: the places of programs and of scratch files, the file for coverage, and the
/// memory settings that the gate gives the peers in Go.
const KEPT_VARIABLES: [&str; 5] = ["PATH", "TMPDIR", "LLVM_PROFILE_FILE", "GOGC", "GOMEMLIMIT"];

/// A command without the developer's variables. Tests start each program in this way.
///
/// An inherited login, proxy or `CI` changes results. With the `GIT_DIR` of a hook, git would commit to the developer's
/// checkout.
pub fn clean_command(program: impl AsRef<OsStr>) -> Command {
    let kept = KEPT_VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
    let mut command = Command::new(program);
    command.env_clear().envs(kept).env("GIT_CONFIG_NOSYSTEM", "1");
    command
}

/// The variables of a command, for a program that wraps it.
pub fn variables_of(command: &Command) -> impl Iterator<Item = (&OsStr, &OsStr)> {
    command.get_envs().filter_map(|(name, value)| Some((name, value?)))
}

/// The start of a command line that leaves the account of root. In its user namespace, the files
/// of the test belong to the other account.
pub const LEAVE_ROOT: [&str; 4] = ["unshare", "--user", "--map-user=65534", "--map-group=65534"];

pub fn is_root() -> bool {
    tempfile::tempfile().unwrap().metadata().unwrap().uid() == 0
}

/// The command for an ordinary account. It must come from [`clean_command`].
pub fn without_root(command: Command) -> Command {
    if !is_root() {
        return command;
    }

    let mut wrapped = Command::new(LEAVE_ROOT[0]);
    wrapped.args(&LEAVE_ROOT[1..]).arg(command.get_program()).args(command.get_args());
    wrapped.env_clear().envs(variables_of(&command));
    if let Some(folder) = command.get_current_dir() {
        wrapped.current_dir(folder);
    }
    wrapped
}

/// The result of a program run.
pub struct ProgramOutput {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl ProgramOutput {
    /// Runs a command, and waits until it exits.
    #[track_caller]
    pub fn from_command(command: &mut Command) -> Self {
        Self::from(command.stdin(Stdio::null()).output().expect("it runs"))
    }

    /// Waits until a process exits. Its stdout and stderr must be pipes.
    #[track_caller]
    pub fn wait_for(child: Child) -> Self {
        Self::from(child.wait_with_output().unwrap())
    }

    /// The printed JSON. Panics if it does not match its published schema.
    #[track_caller]
    pub fn json(&self) -> Value {
        let document = serde_json::from_str(&self.stdout)
            .unwrap_or_else(|error| panic!("{error}\nstdout: {}\nstderr: {}", self.stdout, self.stderr));
        if let Err(why) = schema::validate_document(&schema::schema_file_for(&document), &document) {
            panic!("{why}\nstdout: {}", self.stdout);
        }
        document
    }

    /// Asserts the exit code, and shows the output if it differs.
    #[track_caller]
    pub fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        self
    }

    /// Asserts that stderr contains `text`.
    #[track_caller]
    pub fn notes(self, text: &str) -> Self {
        assert!(self.stderr.contains(text), "{text:?} is not in: {}", self.stderr);
        self
    }

    /// Asserts that stderr begins with `error:` and contains `text`.
    #[track_caller]
    pub fn fails_with(self, text: &str) -> Self {
        assert!(self.stderr.starts_with("error: "), "no `error:` first: {}", self.stderr);
        assert!(self.stderr.contains(text), "{text:?} is not in: {}", self.stderr);
        self
    }
}

impl From<Output> for ProgramOutput {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

/// Runs git in a folder, without the settings of the user.
pub fn run_git(folder: &Path, arguments: &[&str]) -> String {
    let output = clean_command("git")
        .args(["-c", "user.name=a", "-c", "user.email=a@r.example"])
        .args(arguments)
        .current_dir(folder)
        .env("HOME", folder)
        .env("GIT_COMMITTER_DATE", "1763700000 +0100")
        .stdin(Stdio::null())
        .output()
        .expect("run git");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Prints one line about a test that checks less than usual. The harness would hide the output of `eprintln!` if the test passes.
pub fn print_notice(text: &str) {
    let line = format!("note: {}: {text}\n", std::thread::current().name().unwrap_or("test"));
    std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes()).unwrap();
}
