//! Reason codes: why a vote was rejected, or a release or a tag was refused.

#[doc(hidden)]
pub use quorate_types::reason::BuildMismatchCode as Mismatch;
pub use quorate_types::reason::{
    BuildMismatchCode, DifferenceCauseCode, ImageFaultCode, Reason, VerdictNoteCode,
};
