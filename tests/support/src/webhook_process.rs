//! A running webhook.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use crate::clean_command;

use super::TestEnv;

/// A process `quorate webhook serve` with the policy and `cluster.toml` of a [`TestEnv`]. It is killed when this
/// is dropped.
pub struct WebhookProcess {
    child: Child,
    /// The address for admission reviews, with TLS.
    pub reviews_address: SocketAddr,
    /// The address for health checks and metrics.
    pub status_address: SocketAddr,
}

impl WebhookProcess {
    pub fn start(env: &TestEnv) -> Self {
        Self::start_with(env, &[])
    }

    /// Starts the webhook with additional options, and the certificate in `hook/`.
    pub fn start_with(env: &TestEnv, more: &[&str]) -> Self {
        Self::with_certificate("hook", env, more)
    }

    /// Starts the webhook with additional options, and the certificate in `folder`.
    pub fn with_certificate(folder: &str, env: &TestEnv, more: &[&str]) -> Self {
        let [certificate, key] = ["crt", "key"].map(|end| format!("{folder}/tls.{end}"));
        let certificate = ["--certificate", &certificate, "--certificate-key", &key];
        let addresses = ["--listen", "127.0.0.1:0", "--status", "127.0.0.1:0"];
        let arguments =
            [&["webhook", "serve", "--cluster", "cluster.toml"][..], &certificate, &addresses, more].concat();
        Self::spawn(&mut env.command(&arguments))
    }

    /// Starts the webhook with a command, and reads its addresses from stderr.
    pub fn spawn(command: &mut Command) -> Self {
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut stderr = BufReader::new(child.stderr.take().unwrap());
        let mut address = |what: &str| -> SocketAddr {
            loop {
                let mut line = String::new();
                assert_ne!(stderr.read_line(&mut line).unwrap(), 0, "the webhook exited before it listened");
                if let Some(address) = line.trim().strip_prefix(what) {
                    return address.strip_prefix(": listening on ").unwrap().parse().unwrap();
                }
            }
        };
        let (reviews, status) = (address("reviews"), address("status"));
        // Read the rest of stderr, so that the webhook never blocks on a full pipe.
        std::thread::spawn(move || stderr.read_to_end(&mut Vec::new()));
        Self { child, reviews_address: reviews, status_address: status }
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        let pid = self.child.id().to_string();
        assert!(clean_command("sh").args(["-c", "kill -TERM $1", "sh", &pid]).status().unwrap().success());
    }

    /// The resident memory in MiB.
    pub fn memory_mib(&self) -> u64 {
        self.read_status_mib("VmRSS:")
    }

    /// The highest resident memory since the start, in MiB.
    pub fn peak_memory_mib(&self) -> u64 {
        self.read_status_mib("VmHWM:")
    }

    fn read_status_mib(&self, field: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10
    }

    /// Waits until the webhook exits, and returns the exit code.
    pub fn wait_for_exit(&mut self) -> Option<i32> {
        self.child.wait().unwrap().code()
    }
}

impl Drop for WebhookProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
