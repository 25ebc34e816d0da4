//! Reads that refresh a cache in the background.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use quorate_system::clock;
use tokio::time::Instant;

type SharedResult<T, E> = Shared<BoxFuture<'static, Result<T, Arc<E>>>>;

/// A read that all requests for one object share. It continues if no request waits for it any more.
pub(super) struct SharedRead<T, E> {
    result: SharedResult<T, E>,
    pub(super) start_time: std::time::Instant,
}

impl<T, E> Clone for SharedRead<T, E> {
    fn clone(&self) -> Self {
        Self { result: self.result.clone(), start_time: self.start_time }
    }
}

impl<T: Clone + Send + Sync + 'static, E: Send + Sync + 'static> SharedRead<T, E> {
    /// Starts a read. `cancellation_error` makes the error for a read that the runtime ends.
    pub(super) fn start(
        read: impl Future<Output = Result<T, Arc<E>>> + Send + 'static,
        cancellation_error: fn() -> E,
    ) -> Self {
        let start_time = clock::monotonic_now();
        let task = tokio::spawn(read);
        let result = task.map(move |done| done.unwrap_or_else(|_| Err(Arc::new(cancellation_error()))));
        Self { result: result.boxed().shared(), start_time }
    }

    /// Whether the read still runs. A result that no request has waited for may be old.
    pub(super) fn is_pending(&self) -> bool {
        self.result.clone().now_or_never().is_none()
    }

    pub(super) async fn wait(&self) -> Result<T, Arc<E>> {
        self.result.clone().await
    }

    /// The result, or `None` if the read takes longer than `deadline`.
    pub(super) async fn wait_until(&self, deadline: Instant) -> Option<Result<T, Arc<E>>> {
        tokio::time::timeout_at(deadline, self.wait()).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_read_ends_without_a_waiting_request() {
        let (ended, has_ended) = tokio::sync::oneshot::channel();
        let read = SharedRead::start(async { ended.send(()).map_err(Arc::new) }, || ());
        assert!(read.is_pending());

        has_ended.await.unwrap();
        assert!(!read.is_pending());
    }
}
