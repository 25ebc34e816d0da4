//! Servers that nobody here wrote, each in a process of its own.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{env, fs, io};

use crate::clean_command;

/// After this, a server is not going to start, even on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// Linux gives away ports from 32768 on.
const FIRST_PORT: u32 = 12_000;
const PORT_COUNT: u32 = 20_000;
/// The distance between the ports of test programs with consecutive process IDs. Without it, one program takes the port
/// of a server that another program has stopped.
const PORTS_PER_PROCESS: u32 = 1009;

/// A failed test prints this many lines of each server's log.
const LOG_LINES: usize = 15;

/// A program that runs until this is dropped.
pub struct ServerProcess {
    child: Child,
    /// It is open, because its folder may be removed first.
    log: fs::File,
}

impl ServerProcess {
    /// Starts the program and waits until `ready` finds what it looks for, in what the program has
    /// printed so far or elsewhere. Its output goes to the file `log`.
    pub fn start<T>(command: &mut Command, log: &Path, ready: impl Fn(&str) -> Option<T>) -> (Self, T) {
        let file = fs::File::create(log).unwrap();
        command.stdin(Stdio::null()).stdout(file.try_clone().unwrap()).stderr(file);
        let mut process = Self { child: command.spawn().unwrap(), log: fs::File::open(log).unwrap() };
        let deadline = Instant::now() + START_TIMEOUT;
        loop {
            let output = fs::read_to_string(log).unwrap();
            if let Some(found) = ready(&output) {
                return (process, found);
            }
            let ended = process.child.try_wait().unwrap();
            assert!(
                ended.is_none() && Instant::now() < deadline,
                "{command:?} does not start ({ended:?}):\n{output}"
            );
            sleep(Duration::from_millis(5));
        }
    }

    /// Sends it a signal: `STOP` freezes it, `CONT` lets it go on.
    pub fn send_signal(&self, name: &str) {
        let sent = clean_command("kill").arg(format!("-{name}")).arg(self.child.id().to_string()).status();
        assert!(sent.unwrap().success(), "kill -{name}");
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();

        if std::thread::panicking() {
            let log = io::read_to_string(&self.log).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let end = &lines[lines.len().saturating_sub(LOG_LINES)..];
            eprintln!("== the end of a server's log\n{}", end.join("\n"));
        }
    }
}

/// Creates a folder with links to these programs, and returns a `PATH` that begins with it.
pub fn path_with_programs(folder: &Path, programs: &[&Path]) -> OsString {
    fs::create_dir_all(folder).unwrap();
    for program in programs {
        std::os::unix::fs::symlink(program, folder.join(program.file_name().unwrap())).unwrap();
    }
    let path = env::var_os("PATH").unwrap();
    env::join_paths([folder.to_owned()].into_iter().chain(env::split_paths(&path))).unwrap()
}

/// An address that was free just now, for a program that has to be told one. Its port is none that the system gives
/// away by itself, and is given once: whatever else starts meanwhile takes another.
pub fn free_address() -> SocketAddr {
    static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);
    let first = std::process::id() % PORT_COUNT * PORTS_PER_PROCESS;
    let ports = (0..PORT_COUNT).map(|_| (first + PORTS_TRIED.fetch_add(1, Ordering::Relaxed)) % PORT_COUNT);
    let mut ports = ports.map(|port| u16::try_from(FIRST_PORT + port).unwrap());
    let free = ports.find_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok());
    free.expect("a port is free").local_addr().unwrap()
}
