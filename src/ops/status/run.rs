//! The state that all steps of `status` share.

use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::is_registry_limit_error;
use quorate_judge::context::JudgingContext;
use quorate_report::printed_command::UserOptions;
use quorate_types::error::Error;

use super::job_options::JobOptions;

/// Enough to read the releases that are shown by default, and some candidates, in one round.
pub(super) const MAX_CONCURRENT_IMAGES: usize = 32;

/// The settings of a run of `status`.
pub(crate) struct StatusRun<'a> {
    pub(crate) context: JudgingContext<'a>,
    /// The context with the policy whose effect is previewed.
    pub(crate) new_context: Option<JudgingContext<'a>>,
    pub(crate) reads_all: bool,
    /// The scheduled job whose tasks are planned.
    pub(crate) job: Option<JobOptions>,
    /// Whether to list the manifests and tags that a clean-up must keep. This needs further requests.
    pub(crate) lists_kept_objects: bool,
    /// The options that a suggested command needs to reach the same registry and the same verdict.
    pub(crate) user_options: UserOptions,
}

/// Reads many items at a time. `read` gets the number of shares into which it must divide the memory limit. An item that
/// exceeds its share is read again on its own.
pub(super) async fn read_concurrently<'i, T: 'i, R>(
    items: impl IntoIterator<Item = &'i T>,
    read: impl AsyncFn(&'i T, usize) -> Result<R, Error>,
) -> Vec<(&'i T, Result<R, Error>)> {
    let items = Vec::from_iter(items);
    let shares = items.len().min(MAX_CONCURRENT_IMAGES);
    let attempts = items.iter().map(|item| Box::pin(read(item, shares)));
    let attempts: Vec<_> = stream::iter(attempts).buffered(MAX_CONCURRENT_IMAGES).collect().await;

    let mut results = Vec::new();
    for (&item, mut result) in items.iter().zip(attempts) {
        if shares > 1 && result.as_ref().is_err_and(is_registry_limit_error) {
            result = Box::pin(read(item, 1)).await;
        }
        results.push((item, result));
    }
    results
}
