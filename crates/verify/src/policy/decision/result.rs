//! The result of one count of the votes.

use super::selection::AwaitedVersion;
use super::verdict::Verdict;

/// A verdict, and the version that a promotion must still wait for.
pub(in crate::policy) struct Decision {
    pub verdict: Verdict,
    pub awaited: Option<AwaitedVersion>,
}
