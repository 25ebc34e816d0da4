//! Ends the process at SIGINT, SIGTERM, SIGHUP, or a time limit.

use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use quorate_types::error::Error;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::interrupt::Interrupt;

/// After an interrupt, the run has this much time to report its result. Then the process exits.
const EXIT_AFTER: Duration = Duration::from_secs(1);
/// While tags are written, the time limit is extended by its own length and this.
const EXTRA_TIME_FOR_TAGS: Duration = Duration::from_secs(60);
const EXIT_CODE_UNDECIDED: i32 = 3;
const EXIT_CODE_INTERRUPTED: i32 = 130;

impl Interrupt {
    /// Handles signals, and ends the run after `limit`.
    ///
    /// Requests to registries have their own timeouts. This limit is for files and pipes, which can block a
    /// thread forever.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn listen_for_signals(
        self: &Arc<Self>,
        limit: Option<Duration>,
        print_error: impl FnOnce(&Error) + Send + 'static,
    ) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let signals = {
            let _inside = runtime.enter();
            TerminationSignals::new()?
        };

        let interrupt = Arc::clone(self);
        let handle =
            move || runtime.block_on(interrupt.exit_at_signal_or_timeout(signals, limit, print_error));
        thread::Builder::new().name("signals".to_owned()).spawn(handle)?;
        Ok(())
    }

    async fn exit_at_signal_or_timeout(
        &self,
        mut signals: TerminationSignals,
        limit: Option<Duration>,
        print_error: impl FnOnce(&Error) + Send + 'static,
    ) {
        let timeout = async {
            let Some(limit) = limit else { return std::future::pending().await };
            tokio::time::sleep(limit).await;
            // Writing and restoring tags has its own timeouts.
            if self.is_held() {
                tokio::time::sleep(limit + EXTRA_TIME_FOR_TAGS).await;
            }
        };
        tokio::pin!(timeout);

        let (error, code) = loop {
            let (error, code) = tokio::select! {
                () = signals.next() => (self.record_signal(), EXIT_CODE_INTERRUPTED),
                () = &mut timeout => (self.record_timeout(), EXIT_CODE_UNDECIDED),
            };
            if let Some(error) = error {
                break (error, code);
            }
        };

        let print_error_after_delay = async {
            tokio::time::sleep(EXIT_AFTER).await;
            // Stderr may block, so the exit does not wait for this.
            let _ = tokio::task::spawn_blocking(move || print_error(&error)).await;
        };
        tokio::select! {
            () = signals.next() => {}
            () = print_error_after_delay => {}
        }
        #[allow(clippy::exit, reason = "the main thread may be blocked forever")]
        std::process::exit(code)
    }
}

struct TerminationSignals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl TerminationSignals {
    fn new() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: is_ended_by_hangup().then(|| signal(SignalKind::hangup())).transpose()?,
        })
    }

    async fn next(&mut self) {
        let hangup = async { self.hangup.as_mut()?.recv().await };
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            // A terminal that closes sends it twice, and a second signal would cut the clean-up short.
            Some(()) = hangup => self.hangup = None,
        }
    }
}

/// Whether SIGHUP is known to end this process. `nohup` makes it ignore that signal, and a handler would undo that. Only Linux
/// tells this without `unsafe`.
fn is_ended_by_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // SIGHUP has the lowest bit.
    ignored.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 0)
}
