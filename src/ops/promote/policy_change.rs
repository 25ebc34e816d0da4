//! Notices that the branch of a fetched policy has changed it during a promotion (invariant 9).
//!
//! A promotion asks for the branch between each pause and its next signature or write of a tag. During a wait, it asks
//! about once a minute.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join;
use quorate_system::clock;
use quorate_types::error::Error;

use super::early_tags::Attempt;
use super::followed_branch::{BranchAnswer, FollowedBranch};
use super::run::{PromotionEarlyEnd, PromotionRun, to_changed_policy_error};

/// A promotion asks for the branch again after this time, also without a pause.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// When a promotion asks for the branch.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AskAfter {
    Minute,
    MinuteOrPause,
}

impl PromotionRun<'_> {
    /// Records a step that may have taken long, such as a wait for votes or a signature.
    pub(super) fn record_pause(&self) {
        if let Some(branch) = self.followed_branch {
            branch.has_paused.store(true, Ordering::Relaxed);
        }
    }

    /// Whether the branch is known to have another policy.
    pub(super) fn is_policy_outdated(&self) -> bool {
        self.followed_branch.is_some_and(FollowedBranch::has_changed)
    }

    /// Asks for the branch once a minute, so that a run does not wait in vain under a former policy.
    pub(super) async fn watch_policy(&self) -> Result<(), PromotionEarlyEnd> {
        self.end_if_outdated(self.check_branch(AskAfter::Minute).await)
    }

    /// Asks for the branch after any pause. Each signature, each copy and each final refusal follow this step.
    pub(super) async fn confirm_policy(&self) -> Result<(), PromotionEarlyEnd> {
        self.end_if_outdated(self.check_branch(AskAfter::MinuteOrPause).await)
    }

    /// Sends the request of the next [`Self::confirm_policy`] during `step`, unless the run only polls for votes.
    pub(super) async fn confirm_policy_during<T>(
        &self,
        step: impl Future<Output = Result<T, PromotionEarlyEnd>>,
        attempt: Attempt,
    ) -> Result<T, PromotionEarlyEnd> {
        if attempt == Attempt::Later {
            return step.await;
        }

        let (result, confirmed) = join(step, self.confirm_policy()).await;
        result.and_then(|value| confirmed.map(|()| value))
    }

    /// Like [`Self::confirm_policy`], before each attempt to write a tag. Returns whether it has asked the remote.
    pub(super) async fn confirm_policy_for_write(&self) -> Result<bool, Error> {
        self.check_branch(AskAfter::MinuteOrPause).await
    }

    fn end_if_outdated(&self, check: Result<bool, Error>) -> Result<(), PromotionEarlyEnd> {
        if self.is_policy_outdated() { Err(PromotionEarlyEnd::PolicyChanged) } else { Ok(check.map(drop)?) }
    }

    async fn check_branch(&self, ask_after: AskAfter) -> Result<bool, Error> {
        let Some(branch) = self.followed_branch else { return Ok(false) };
        let mut last_answer = branch.last_answer.lock().await;
        if branch.has_changed() {
            return Err(to_changed_policy_error());
        }

        // The client waits for a short outage or a rate limit itself, within a request.
        let client_pauses = self.context.registry.count_pauses();
        let has_paused =
            branch.has_paused.load(Ordering::Relaxed) || client_pauses != last_answer.client_pauses;
        let is_old = clock::age_of(last_answer.time) >= ASK_AGAIN_AFTER;
        if !(is_old || has_paused && ask_after == AskAfter::MinuteOrPause) {
            return Ok(false);
        }

        let request = Box::pin(branch.fetched.has_later_change());
        let answer = self.request.interrupt.run_with_grace_period(Duration::ZERO, request).await;
        if answer.ok_or_else(|| Error::interrupted("interrupted"))?? {
            branch.has_changed.store(true, Ordering::Relaxed);
            return Err(to_changed_policy_error());
        }

        branch.has_paused.store(false, Ordering::Relaxed);
        *last_answer = BranchAnswer { time: clock::monotonic_now(), client_pauses };
        Ok(true)
    }
}
