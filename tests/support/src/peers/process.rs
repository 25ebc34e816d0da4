//! Runs the server of a peer as a child process.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{env, fs, io};

use crate::clean_command;

/// The time limit for the start of a server. It is enough for a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// The ports of the tests are below the ephemeral ports of Linux, which begin at 32768.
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
    /// The log stays open, because its folder may be removed first.
    log: fs::File,
}

impl ServerProcess {
    /// Starts the program, and waits until `ready` returns a value. `ready` gets the output so far, which is also in
    /// the file `log`.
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

    /// Waits for a program that ends by itself. It gets as long as a server for its start.
    pub fn wait_for_exit(mut self) {
        let deadline = Instant::now() + START_TIMEOUT;
        while self.child.try_wait().unwrap().is_none() {
            assert!(Instant::now() < deadline, "the program does not end");
            sleep(Duration::from_millis(5));
        }
    }

    /// Sends a signal to the process: `STOP` suspends it, and `CONT` resumes it.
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

/// A free loopback address, for a program that cannot listen on port 0. The port is not ephemeral, and each call
/// returns another one, so no other server of the tests takes it first.
pub fn free_address() -> SocketAddr {
    static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);
    let first = std::process::id() % PORT_COUNT * PORTS_PER_PROCESS;
    let ports = (0..PORT_COUNT).map(|_| (first + PORTS_TRIED.fetch_add(1, Ordering::Relaxed)) % PORT_COUNT);
    let mut ports = ports.map(|port| u16::try_from(FIRST_PORT + port).unwrap());
    let free = ports.find_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok());
    free.expect("a port is free").local_addr().unwrap()
}
