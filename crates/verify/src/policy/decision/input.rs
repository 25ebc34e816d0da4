//! The facts from which a verdict follows.

use jiff::Timestamp;

use super::image_under_check::ImageUnderCheck;
use crate::policy::model::Policy;
use crate::policy::question::{ImageEvidence, ReleaseExpectations};

/// The arguments of [`decide`](super::decide).
#[derive(Clone, Copy)]
pub struct DecisionInput<'a> {
    pub policy: &'a Policy,
    pub candidate: &'a ImageUnderCheck,
    pub evidence: &'a ImageEvidence,
    pub now: Timestamp,
    pub expected: &'a ReleaseExpectations,
}
