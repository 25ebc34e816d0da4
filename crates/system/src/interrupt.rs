//! Whether a signal or a time limit has interrupted a run, and how the run ends then.

use std::time::Duration;

use quorate_types::error::Error;
use tokio::sync::watch;

/// Whether the run was interrupted.
///
/// The first signal ends the run, unless it [holds](Self::hold) interrupts and handles them itself. The
/// second signal always ends it. While it ends, another signal exits the process at once.
#[derive(Debug, Default)]
pub struct Interrupt(watch::Sender<InterruptState>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum InterruptState {
    /// The next signal ends the run.
    #[default]
    Unguarded,
    /// The run handles the next signal itself.
    Held,
    /// The run handles a signal that has arrived.
    Received,
    /// A signal ends the run. `held`: the run had handled an earlier one.
    EndedBySignal { held: bool },
    /// The time limit ends the run.
    TimedOut,
}

impl InterruptState {
    fn is_interrupted(self) -> bool {
        matches!(self, Self::Received | Self::EndedBySignal { .. } | Self::TimedOut)
    }

    fn after_signal(self) -> Self {
        match self {
            Self::Unguarded => Self::EndedBySignal { held: false },
            Self::Held => Self::Received,
            Self::Received => Self::EndedBySignal { held: true },
            ending => ending,
        }
    }

    /// Why the run ends; `None` if it continues.
    fn to_error(self) -> Option<Error> {
        match self {
            Self::EndedBySignal { held: false } => Some(
                Error::interrupted("interrupted")
                    .hint("run the same command again: it continues with the steps that are not done"),
            ),
            Self::EndedBySignal { held: true } => Some(
                Error::interrupted("interrupted twice while tags were written")
                    .hint("a tag may have moved: check the tags, or run the same command again"),
            ),
            Self::TimedOut => {
                Some(Error::undecided("the time is over").hint(
                    "use a longer `--timeout`. If that does not help, a file may be a pipe that no process writes to or reads \
                     from, or be on a network disk",
                ))
            }
            _ => None,
        }
    }
}

impl Interrupt {
    /// Records a signal. Returns the error of the run, if the signal ends it.
    pub(crate) fn record_signal(&self) -> Option<Error> {
        self.0.send_modify(|state| *state = state.after_signal());
        self.0.borrow().to_error()
    }

    /// Records that the time limit is over. Returns the error of the run.
    pub(crate) fn record_timeout(&self) -> Option<Error> {
        self.0.send_replace(InterruptState::TimedOut);
        InterruptState::TimedOut.to_error()
    }

    /// Whether the run handles interrupts itself, and continues.
    pub(crate) fn is_held(&self) -> bool {
        matches!(*self.0.borrow(), InterruptState::Held | InterruptState::Received)
    }

    /// Runs `work` until it is done or the run is interrupted.
    ///
    /// # Errors
    /// The error of `work`, or [`quorate_types::error::ErrorKind::Interrupted`].
    pub async fn run_until_interrupted<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let mut states = self.0.subscribe();
        let ended = async {
            loop {
                let state = *states.borrow_and_update();
                if let Some(error) = state.to_error() {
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
    /// An earlier interrupt still ends the run. Check [`Interrupt::is_interrupted`] before starting a new step.
    pub fn hold(&self) {
        self.0.send_modify(|state| {
            if *state == InterruptState::Unguarded {
                *state = InterruptState::Held;
            }
        });
    }

    /// Whether the run was interrupted.
    pub fn is_interrupted(&self) -> bool {
        self.0.borrow().is_interrupted()
    }

    /// Waits for an interrupt.
    pub async fn wait(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|state| state.is_interrupted()).await;
    }

    /// Waits for an interrupt that the run handles itself.
    pub async fn wait_while_held(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|state| *state == InterruptState::Received).await;
    }

    /// The result of `work`; `None` if it takes longer than `grace` after an interrupt.
    pub async fn run_with_grace_period<T>(
        &self,
        grace: Duration,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let grace_is_over = async {
            self.wait().await;
            tokio::time::sleep(grace).await;
        };

        tokio::select! {
            biased;
            done = work => Some(done),
            () = grace_is_over => None,
        }
    }
}
