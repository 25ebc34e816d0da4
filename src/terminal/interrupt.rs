//! Ends a run at SIGINT, SIGTERM, or a time limit.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::sync::watch;

use super::Printer;
use crate::error::Error;

/// After an interrupt, the run has this much time to report its result. Then the process exits.
const EXIT_AFTER: Duration = Duration::from_secs(1);
/// While tags are written, the time limit is extended by its own length and this.
const EXTRA_TIME_FOR_TAGS: Duration = Duration::from_secs(60);
const EXIT_CODE_UNDECIDED: i32 = 3;
const EXIT_CODE_INTERRUPTED: i32 = 130;

/// Whether the run was interrupted.
///
/// The first signal ends the run, unless it [holds](Self::hold) interrupts and handles them itself. The
/// second signal always ends it. While it ends, another signal exits the process at once.
#[derive(Debug, Default)]
pub struct Interrupt(watch::Sender<State>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// The next signal ends the run.
    #[default]
    Free,
    /// The run handles the next signal itself.
    Held,
    /// The run handles a signal that has arrived.
    Came,
    /// A signal ends the run. `held`: the run had handled an earlier one.
    Ends { held: bool },
    /// The time limit ends the run.
    Late,
}

impl State {
    fn came(self) -> bool {
        matches!(self, Self::Came | Self::Ends { .. } | Self::Late)
    }

    fn after_a_signal(self) -> Self {
        match self {
            Self::Free => Self::Ends { held: false },
            Self::Held => Self::Came,
            Self::Came => Self::Ends { held: true },
            ending => ending,
        }
    }

    /// Why the run ends; `None` if it continues.
    fn ended(self) -> Option<Error> {
        match self {
            Self::Ends { held: false } => Some(
                Error::interrupted("interrupted")
                    .hint("run the same command again: it continues with the steps that are not done"),
            ),
            Self::Ends { held: true } => Some(
                Error::interrupted("interrupted twice while tags were written")
                    .hint("a tag may have moved: check the tags, or run the same command again"),
            ),
            Self::Late => {
                Some(Error::undecided("the time is over, and a file does not respond").hint(
                    "the file is a pipe that no process writes to or reads from, or is on a network disk",
                ))
            }
            _ => None,
        }
    }
}

impl Interrupt {
    /// Handles signals on a thread of its own, so that a busy or blocked process can still be ended.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn listen(self: &Arc<Self>, printer: Printer) -> io::Result<()> {
        self.listen_until(printer, None)
    }

    /// Handles signals, and ends the run after `limit`.
    ///
    /// Requests to registries have their own timeouts. This limit is for files and pipes, which can block a
    /// thread forever.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn listen_until(self: &Arc<Self>, printer: Printer, limit: Option<Duration>) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let signals = {
            let _inside = runtime.enter();
            Signals::new()?
        };
        let interrupt = Arc::clone(self);
        let handle = move || runtime.block_on(interrupt.handle(signals, printer, limit));
        thread::Builder::new().name("signals".to_owned()).spawn(handle)?;
        Ok(())
    }

    async fn handle(&self, mut signals: Signals, printer: Printer, limit: Option<Duration>) {
        let late = async {
            let Some(limit) = limit else { return std::future::pending().await };
            tokio::time::sleep(limit).await;
            // Writing and restoring tags has its own timeouts.
            if matches!(*self.0.borrow(), State::Held | State::Came) {
                tokio::time::sleep(limit + EXTRA_TIME_FOR_TAGS).await;
            }
        };
        tokio::pin!(late);
        let error = loop {
            tokio::select! {
                () = signals.next() => self.0.send_modify(|state| *state = state.after_a_signal()),
                () = &mut late => self.0.send_modify(|state| *state = State::Late),
            }
            let state = *self.0.borrow();
            if let Some(error) = state.ended() {
                break error;
            }
        };
        let code = if *self.0.borrow() == State::Late { EXIT_CODE_UNDECIDED } else { EXIT_CODE_INTERRUPTED };
        let ended = async {
            tokio::time::sleep(EXIT_AFTER).await;
            // Stderr may block, so the exit does not wait for this.
            let _ = tokio::task::spawn_blocking(move || printer.error(&error)).await;
        };
        tokio::select! {
            () = signals.next() => {}
            () = ended => {}
        }
        #[allow(clippy::exit, reason = "the main thread may be blocked forever")]
        std::process::exit(code)
    }

    /// Runs `work` until it is done or the run is interrupted.
    ///
    /// # Errors
    /// The error of `work`, or [`crate::error::Kind::Interrupted`].
    pub async fn run<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let mut states = self.0.subscribe();
        let ended = async {
            loop {
                let state = *states.borrow_and_update();
                if let Some(error) = state.ended() {
                    return error;
                }
                // This cannot fail, because `self` holds the sender.
                let _ = states.changed().await;
            }
        };
        tokio::select! {
            biased;
            error = ended => Err(error),
            done = work => done,
        }
    }

    /// From now on, the run handles the first interrupt itself.
    ///
    /// An earlier interrupt still ends the run. Check [`Interrupt::came`] before starting a new step.
    pub fn hold(&self) {
        self.0.send_modify(|state| {
            if *state == State::Free {
                *state = State::Held;
            }
        });
    }

    /// Whether the run was interrupted.
    pub fn came(&self) -> bool {
        self.0.borrow().came()
    }

    /// Waits for an interrupt.
    pub async fn coming(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|state| state.came()).await;
    }

    /// Waits for an interrupt that the run handles itself.
    pub(crate) async fn coming_while_held(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|state| *state == State::Came).await;
    }

    /// The result of `work`; `None` if it takes longer than `grace` after an interrupt.
    pub async fn within<T>(&self, grace: Duration, work: impl Future<Output = T>) -> Option<T> {
        let over = async {
            self.coming().await;
            tokio::time::sleep(grace).await;
        };
        tokio::select! {
            biased;
            done = work => Some(done),
            () = over => None,
        }
    }
}

#[cfg(unix)]
struct Signals([tokio::signal::unix::Signal; 2]);

#[cfg(unix)]
impl Signals {
    fn new() -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        Ok(Self([signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?]))
    }

    async fn next(&mut self) {
        let Self([interrupt, terminate]) = self;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

#[cfg(not(unix))]
struct Signals;

#[cfg(not(unix))]
impl Signals {
    #[allow(clippy::unnecessary_wraps, reason = "the signature is the same on Unix")]
    fn new() -> std::io::Result<Self> {
        Ok(Self)
    }

    async fn next(&mut self) {
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending().await
        }
    }
}
