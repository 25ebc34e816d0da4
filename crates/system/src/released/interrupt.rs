//! The released names of renamed items of `interrupt`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_types::error::Error;

use crate::interrupt::Interrupt;

/// Stands for the `Printer` of the program in released signatures, because this crate cannot name it.
pub trait ErrorPrinter: Send + 'static {
    fn print_last_error(self, error: &Error);
}

#[doc(hidden)]
impl Interrupt {
    /// [`Self::listen_for_signals`] without a time limit.
    pub fn listen(self: &Arc<Self>, printer: impl ErrorPrinter) -> io::Result<()> {
        self.listen_with_time_limit(printer, None)
    }

    /// The released form of [`Self::listen_for_signals`].
    pub fn listen_with_time_limit(
        self: &Arc<Self>,
        printer: impl ErrorPrinter,
        limit: Option<Duration>,
    ) -> io::Result<()> {
        self.listen_for_signals(limit, move |error| printer.print_last_error(error))
    }

    /// The earlier name of [`Self::listen_with_time_limit`].
    pub fn listen_until(
        self: &Arc<Self>,
        printer: impl ErrorPrinter,
        limit: Option<Duration>,
    ) -> io::Result<()> {
        self.listen_with_time_limit(printer, limit)
    }

    /// The released name of [`Self::run_until_interrupted`].
    pub async fn run<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        self.run_until_interrupted(work).await
    }

    /// The released name of [`Self::is_interrupted`].
    pub fn came(&self) -> bool {
        self.is_interrupted()
    }

    /// The released name of [`Self::wait`].
    pub async fn coming(&self) {
        self.wait().await;
    }

    /// The released name of [`Self::run_with_grace_period`].
    pub async fn within<T>(&self, grace: Duration, work: impl Future<Output = T>) -> Option<T> {
        self.run_with_grace_period(grace, work).await
    }
}
