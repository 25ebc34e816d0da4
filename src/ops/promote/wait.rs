//! `--wait`: whether another attempt follows, and the pause before it.

use std::collections::BTreeSet;
use std::time::Duration;

use backon::{BackoffBuilder as _, ConstantBuilder};
use futures_util::future::{join_all, try_join_all};
use jiff::SignedDuration;
use quorate_clients::registry::{RawManifest, RegistryError, find_retry_after};
use quorate_report::builder_report::BuilderReports;
use quorate_report::promote::PromoteReport;
use quorate_report::verdict::describe_missing_votes;
use quorate_system::git::GitFailure;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::Messages;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::policy::ImageUnderCheck;
use tokio::time::Instant;

use super::copy::list_manifests;
use super::run::{PromotionEarlyEnd, PromotionRun};

/// The pause between attempts is this fraction of `--wait`, within [`MIN_PAUSE`] and [`MAX_PAUSE`].
const PAUSES_PER_WAIT: u32 = 40;
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(15);
/// A tag that stays behind a newer release for this long is not about to be moved by a parallel job.
const TAG_BEHIND_FAILS_AFTER: Duration = Duration::from_secs(30);
/// A builder with the usual interval has had three rounds in this time.
const SILENCE_IS_UNUSUAL_AFTER: Duration = Duration::from_mins(30);

/// The time that a promotion may wait. Without `--wait`, it is over from the start.
pub(super) struct PromotionWait<'a> {
    limit: Duration,
    start: Instant,
    /// The reason for waiting that was printed last.
    last_reason: String,
    last_reports: BuilderReports,
    /// When a tag was first found behind a newer release.
    behind_since: Option<Instant>,
    interrupt: &'a Interrupt,
    messages: &'a (dyn Messages + Sync),
}

impl<'a> PromotionWait<'a> {
    pub(super) fn new(
        limit: Option<Duration>,
        interrupt: &'a Interrupt,
        messages: &'a (dyn Messages + Sync),
    ) -> Self {
        Self {
            limit: limit.unwrap_or_default(),
            start: Instant::now(),
            last_reason: String::new(),
            last_reports: BuilderReports::default(),
            behind_since: None,
            interrupt,
            messages,
        }
    }

    /// Whether this is a wait in which a healthy builder may not have reported yet.
    pub(super) fn is_early(&self) -> bool {
        !self.limit.is_zero() && self.start.elapsed() < SILENCE_IS_UNUSUAL_AFTER
    }

    /// Pauses if more votes can approve the release, or if its failure can pass. Returns whether another attempt follows.
    pub(super) async fn pause_after_report(&mut self, report: &PromoteReport) -> bool {
        if let Some(error) = &report.unfinished {
            return self.pause_after_error(error).await;
        }
        // The job of the newer release may be between the write of its version tag and the next one.
        if let Some(behind) = report.find_blocking_tag_behind() {
            let reason = format!("`{}` is behind a newer release, whose job may still move it", behind.tag);
            return self.behind_since.get_or_insert_with(Instant::now).elapsed() < TAG_BEHIND_FAILS_AFTER
                && self.pause(reason, Duration::ZERO).await;
        }

        if !report.verdict.can_still_reach_quorum()
            || !self.announce_pause(describe_missing_votes(&report.verdict))
        {
            return false;
        }
        self.print_changed_reports(&report.builder_reports);
        self.sleep(Duration::ZERO).await
    }

    fn print_changed_reports(&mut self, reports: &BuilderReports) {
        // A failed read is no change.
        if reports.votes.is_empty() {
            return;
        }
        for line in reports.describe_changes(&self.last_reports) {
            self.messages.progress(&line);
        }
        self.last_reports = reports.clone();
    }

    /// Pauses if the error can pass by itself. Returns whether another attempt follows.
    pub(super) async fn pause_after_error(&mut self, error: &Error) -> bool {
        if let Some(cause @ RegistryError::Refused { reply, .. }) = error.find_cause()
            && cause.is_blocked_read()
        {
            // Only the registry's message tells a scan from a block that needs a person.
            return self.pause(format!("the registry blocks an image: {reply}"), Duration::ZERO).await;
        }

        let reason = match error.find_cause::<GitFailure>() {
            Some(cause) => format!("{error}: {cause}"),
            None => error.to_string(),
        };
        error.is_awaitable() && self.pause(reason, find_retry_after(error).unwrap_or_default()).await
    }

    /// Pauses after an error that can pass by itself, and passes on each other end of an attempt.
    pub(super) async fn pause_after_end(&mut self, end: PromotionEarlyEnd) -> Result<(), PromotionEarlyEnd> {
        match &end {
            PromotionEarlyEnd::Undecided(error) if self.pause_after_error(error).await => Ok(()),
            _ => Err(end),
        }
    }

    async fn pause(&mut self, reason: String, min_pause: Duration) -> bool {
        self.announce_pause(reason) && self.sleep(min_pause).await
    }

    /// Prints the reason if it is new. Returns whether there is time for a pause.
    fn announce_pause(&mut self, reason: String) -> bool {
        if self.time_left().is_zero() || self.interrupt.is_interrupted() {
            return false;
        }

        if reason != self.last_reason {
            let limit = SignedDuration::try_from(self.limit).unwrap_or_default();
            self.messages.progress(&format!("waiting: {reason} (up to {limit:#})"));
            self.last_reason = reason;
        }
        true
    }

    fn time_left(&self) -> Duration {
        self.limit.saturating_sub(self.start.elapsed())
    }

    /// Returns `false` after an interrupt.
    async fn sleep(&self, min_pause: Duration) -> bool {
        let base_pause = (self.limit / PAUSES_PER_WAIT).clamp(MIN_PAUSE, MAX_PAUSE);
        // Jitter keeps several waiting jobs from sending their requests at the same time.
        let pause =
            ConstantBuilder::new().with_delay(base_pause).with_jitter().build().next().unwrap_or(base_pause);
        let sleep = tokio::time::sleep(pause.max(min_pause).min(self.time_left()));
        self.interrupt.run_with_grace_period(Duration::ZERO, sleep).await.is_some()
    }
}

impl PromotionRun<'_> {
    /// The write of a tag can start a scan, during which the registry blocks the image. This waits for that scan, so that the
    /// next command can read the release. The promotion is complete in any case.
    pub(super) async fn wait_until_served(
        &self,
        promoted: &RawManifest,
        report: &mut PromoteReport,
        wait: &mut PromotionWait<'_>,
    ) {
        if wait.limit.is_zero() || report.dry_run || !report.outcome().is_success() {
            return;
        }

        let written = report.tags.iter().filter(|tag| tag.is_written());
        let images: BTreeSet<Digest> = written.filter_map(|tag| tag.after).collect();
        let images = &images - &lock(&self.served_images);
        loop {
            let checks = try_join_all(images.iter().map(|image| self.check_is_served(*image, promoted)));
            let block = match wait.interrupt.run_with_grace_period(Duration::ZERO, checks).await {
                Some(Err(error)) if error.is_blocked_read() => error,
                _ => return,
            };

            let warning = format!("the tags are written, but the registry still blocks their image: {block}");
            if !wait.pause_after_error(&block.into()).await {
                report.risks.push(warning);
                return;
            }
        }
    }

    /// The first check of [`Self::wait_until_served`], which repeats it unless it succeeds.
    pub(super) async fn check_is_served_early(&self, promoted: &ImageUnderCheck) {
        if self.request.wait.is_none_or(|limit| limit.is_zero()) {
            return;
        }

        let children = promoted.parsed_manifests().map(|child| Digest::of(child.bytes()));
        let manifests: BTreeSet<Digest> = children.chain([promoted.digest()]).collect();
        let check = self.check_manifests_are_served(manifests);
        if let Some(Ok(())) = self.request.interrupt.run_with_grace_period(Duration::ZERO, check).await {
            lock(&self.served_images).insert(promoted.digest());
        }
    }

    /// Checks each manifest of `image`, which is the promoted release, or a newer one that has got a tag.
    async fn check_is_served(&self, image: Digest, promoted: &RawManifest) -> Result<(), RegistryError> {
        let registry = &self.step_context().registry;
        let repository = self.request.destination();
        let manifests = if image == promoted.digest {
            list_manifests(promoted)
        } else {
            registry
                .fetch_manifest(&repository.at_digest(image))
                .await?
                .iter()
                .flat_map(list_manifests)
                .collect()
        };
        self.check_manifests_are_served(manifests).await
    }

    async fn check_manifests_are_served(
        &self,
        manifests: impl IntoIterator<Item = Digest>,
    ) -> Result<(), RegistryError> {
        let registry = &self.step_context().registry;
        let repository = self.request.destination();
        let checks = manifests
            .into_iter()
            .map(|digest| async move { registry.has_manifest(&repository.at_digest(digest)).await });
        // The order of the answers must not change the message.
        join_all(checks).await.into_iter().try_for_each(|answer| answer.map(drop))
    }
}
