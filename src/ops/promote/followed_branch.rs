//! The branch from which a promotion has its policy, and its last answer.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use quorate_system::clock;
use quorate_system::policy_source::FetchedCommit;
use tokio::sync::Mutex;

/// The branch from which a promotion has its policy.
pub(crate) struct FollowedBranch<'a> {
    pub(super) fetched: &'a FetchedCommit,
    /// Parallel writes share one request, because they wait for this lock.
    pub(super) last_answer: Mutex<BranchAnswer>,
    /// Whether the promotion itself has paused since that answer.
    pub(super) has_paused: AtomicBool,
    pub(super) has_changed: AtomicBool,
}

/// The last time at which the branch had the fetched policy.
pub(super) struct BranchAnswer {
    pub(super) time: Instant,
    /// How often the registry client had paused by then.
    pub(super) client_pauses: u64,
}

impl<'a> FollowedBranch<'a> {
    /// For a commit that has just been fetched.
    pub(crate) fn new(fetched: &'a FetchedCommit) -> Self {
        Self {
            fetched,
            last_answer: Mutex::new(BranchAnswer { time: clock::monotonic_now(), client_pauses: 0 }),
            has_paused: AtomicBool::new(false),
            has_changed: AtomicBool::new(false),
        }
    }

    /// For a commit that was fetched before other work, such as a signature.
    pub(crate) fn after_pause(fetched: &'a FetchedCommit) -> Self {
        Self { has_paused: AtomicBool::new(true), ..Self::new(fetched) }
    }

    pub(super) fn has_changed(&self) -> bool {
        self.has_changed.load(Ordering::Relaxed)
    }
}
