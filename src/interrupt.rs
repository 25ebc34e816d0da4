//! Whether a signal or a time limit has interrupted a run, and how the run ends then.

use std::time::Duration;

use tokio::sync::watch;

use crate::error::Error;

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
    /// Records a signal. Returns the error of the run, if the signal ends it.
    pub(crate) fn record_signal(&self) -> Option<Error> {
        self.0.send_modify(|state| *state = state.after_a_signal());
        self.0.borrow().ended()
    }

    /// Records that the time limit is over. Returns the error of the run.
    pub(crate) fn record_timeout(&self) -> Option<Error> {
        self.0.send_replace(State::Late);
        State::Late.ended()
    }

    /// Whether the run handles interrupts itself, and continues.
    pub(crate) fn is_held(&self) -> bool {
        matches!(*self.0.borrow(), State::Held | State::Came)
    }

    /// Runs `work` until it is done or the run is interrupted.
    ///
    /// # Errors
    /// The error of `work`, or [`crate::error::ErrorKind::Interrupted`].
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
