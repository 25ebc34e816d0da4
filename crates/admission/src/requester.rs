//! The sender of a request, and how long it waits.

use std::time::Duration;

use quorate_clients::registry::SILENT_AFTER;
use tokio::time::Instant;

/// A registry or log is down if a read has taken this long.
const DOWN_AFTER: Duration = Duration::from_secs(3);
/// The time for the origin of a mirror, which is only asked when the mirror counts as silent.
const TIME_FOR_ORIGIN: Duration = Duration::from_secs(2);
/// A registry with a mirror is down if a read has taken this long.
const DOWN_AFTER_WITH_MIRROR: Duration = SILENT_AFTER.saturating_add(TIME_FOR_ORIGIN);
/// A registry or log is down after this time for Gatekeeper, which needs its answer after 1.75 seconds.
pub(crate) const DOWN_AFTER_FOR_GATEKEEPER: Duration = Duration::from_millis(1_250);

/// The program that needs an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    ApiServer,
    Gatekeeper,
    Node,
}

impl Caller {
    /// How long a read must have taken before its registry or log counts as down. The author of a Pod chooses the time limit
    /// of a request, so that limit has no part in this (invariant 20).
    pub(crate) fn down_after(self, has_mirror: bool) -> Duration {
        match self {
            Self::ApiServer if has_mirror => DOWN_AFTER_WITH_MIRROR,
            Self::ApiServer => DOWN_AFTER,
            Self::Gatekeeper => DOWN_AFTER_FOR_GATEKEEPER,
            // Only the administrator of a node sets its time limit, and no read outlives the check.
            Self::Node => Duration::ZERO,
        }
    }
}

/// The request for which votes are read.
#[derive(Clone, Copy)]
pub(crate) struct Requester<'a> {
    pub(crate) caller: Caller,
    /// Empty if it is not known.
    pub(crate) namespace: &'a str,
    pub(crate) deadline: Instant,
    /// Whether the request may wait for a read. Otherwise, it only gets the answers that are known.
    pub(crate) may_queue: bool,
}

impl<'a> Requester<'a> {
    pub(crate) fn new(caller: Caller, namespace: &'a str, time_limit: Duration) -> Self {
        Self { caller, namespace, deadline: Instant::now() + time_limit, may_queue: true }
    }

    pub(crate) fn time_left(self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Whether the request was allowed to wait, and has used all its time.
    pub(crate) fn has_timed_out(self) -> bool {
        self.may_queue && self.time_left().is_zero()
    }

    /// This request, with one of `parts` equal parts of its remaining time.
    pub(crate) fn with_time_share(self, parts: u32) -> Self {
        Self { deadline: Instant::now() + self.time_left() / parts, ..self }
    }

    /// This request, if the queue of its namespace is full.
    pub(crate) fn without_waiting(self) -> Self {
        Self { deadline: Instant::now(), may_queue: false, ..self }
    }
}
