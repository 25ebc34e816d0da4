//! The released methods and functions that today's code no longer needs.

pub mod kept_votes;
mod renamed;

use std::sync::Arc;

use crate::admit::AdmissionGuard;
use crate::{AdmissionWebhook, ReviewLogger};

impl AdmissionWebhook {
    /// Creates a webhook that decides with `guard` and reports to `log`.
    pub fn new(guard: Arc<AdmissionGuard>, log: ReviewLogger) -> Arc<Self> {
        Self::with_refusal_scope(guard, log, false)
    }
}
