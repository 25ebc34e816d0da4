//! `--fetch-policy` with `--wait`: notices that the branch of the policy has moved (invariant 9).

use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_system::ci::remote_branch::FetchedCommit;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;

use super::{PromotionEarlyEnd, PromotionRun};

/// A waiting promotion asks for the branch after this time.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// The branch from which a promotion has its policy.
pub(crate) struct FollowedBranch<'a> {
    fetched: &'a FetchedCommit,
    last_answer: Mutex<BranchAnswer>,
}

/// The last time at which the remote named the fetched commit.
struct BranchAnswer {
    time: Instant,
    is_before_pause: bool,
}

impl BranchAnswer {
    fn now() -> Self {
        Self { time: clock::monotonic_now(), is_before_pause: false }
    }

    fn is_old(&self) -> bool {
        clock::age_of(self.time) >= ASK_AGAIN_AFTER
    }
}

impl<'a> FollowedBranch<'a> {
    /// For a commit that has just been fetched.
    pub(crate) fn new(fetched: &'a FetchedCommit) -> Self {
        Self { fetched, last_answer: Mutex::new(BranchAnswer::now()) }
    }
}

impl PromotionRun<'_> {
    pub(super) fn record_pause(&self) {
        if let Some(branch) = self.followed_branch {
            lock(&branch.last_answer).is_before_pause = true;
        }
    }

    /// Asks for the branch once a minute, so that a run does not wait in vain under a former policy.
    pub(super) async fn watch_policy(&self) -> Result<(), PromotionEarlyEnd> {
        self.check_branch_if(BranchAnswer::is_old).await
    }

    /// Asks for the branch after any wait. Each write and each final refusal follow this step.
    pub(super) async fn confirm_policy(&self) -> Result<(), PromotionEarlyEnd> {
        // The client waits for a short outage itself, within an attempt.
        let has_client_paused = self.context.registry.has_paused();
        self.check_branch_if(|answer| answer.is_before_pause || answer.is_old() || has_client_paused).await
    }

    async fn check_branch_if(&self, is_due: impl Fn(&BranchAnswer) -> bool) -> Result<(), PromotionEarlyEnd> {
        let followed = self.followed_branch.filter(|_| self.request.wait.is_some());
        let Some(branch) = followed.filter(|branch| is_due(&lock(&branch.last_answer))) else {
            return Ok(());
        };

        let request = Box::pin(branch.fetched.source.find_last_commit());
        let answer = self.request.interrupt.run_with_grace_period(Duration::ZERO, request).await;
        let commit = answer.ok_or_else(|| Error::interrupted("interrupted"))??;
        if commit != branch.fetched.commit {
            return Err(PromotionEarlyEnd::BranchMoved);
        }

        *lock(&branch.last_answer) = BranchAnswer::now();
        Ok(())
    }
}
