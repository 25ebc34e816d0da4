//! Why work on images ends early.

use futures_util::future::join_all;

use crate::error::Error;
use crate::oci::release::AssemblyRefusal;

pub(super) enum Stop {
    /// The images are refused.
    Refused(AssemblyRefusal),
    /// An error, such as a registry that is down.
    Failed(Error),
}

impl From<AssemblyRefusal> for Stop {
    fn from(refusal: AssemblyRefusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// Runs all futures concurrently. Returns their results, or the first error in input order.
pub(super) async fn join_in_order<T>(
    work: impl IntoIterator<Item = impl Future<Output = Result<T, Stop>>>,
) -> Result<Vec<T>, Stop> {
    join_all(work).await.into_iter().collect()
}
