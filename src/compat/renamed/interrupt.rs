//! The released names of renamed items of `interrupt`.

use std::time::Duration;

use quorate_types::error::Error;

use crate::interrupt::Interrupt;

#[doc(hidden)]
impl Interrupt {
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
