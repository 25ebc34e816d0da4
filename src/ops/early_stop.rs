//! Why work on images ends early.

use futures_util::future::join_all;
use quorate_image::release::AssemblyRefusal;
use quorate_types::error::Error;

pub(super) enum RefusalOrError {
    /// The images are refused.
    Refused(AssemblyRefusal),
    /// An error, such as a registry that is down.
    Failed(Error),
}

impl From<AssemblyRefusal> for RefusalOrError {
    fn from(refusal: AssemblyRefusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Error> for RefusalOrError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// Runs all futures concurrently. Returns their results, or the first error in input order.
pub(super) async fn join_in_order<T>(
    work: impl IntoIterator<Item = impl Future<Output = Result<T, RefusalOrError>>>,
) -> Result<Vec<T>, RefusalOrError> {
    join_all(work).await.into_iter().collect()
}
