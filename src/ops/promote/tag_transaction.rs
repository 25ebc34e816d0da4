//! Writes tags, reads them back, and restores them after a failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join_all};
use quorate_clients::registry::Registry;
use quorate_system::files::journal::Journal;
use quorate_system::interrupt::Interrupt;
use quorate_types::error::{Error, ErrorKind};
use quorate_verify::checked_release::CheckedRelease;

use super::run::{ApprovedImage, PromotionRun};
use super::tag_state::{ReadBackAfter, TagWrite, tag_write_interrupted_error};

/// Time to read tags back, and again to restore them. It does not depend on the time that the run has left.
const READ_BACK_TIMEOUT: Duration = Duration::from_secs(15);

/// After an interrupt, writes in progress have this much time to end.
const FINISH_WRITES_TIMEOUT: Duration = Duration::from_secs(2);
/// Replaces [`READ_BACK_TIMEOUT`] after an interrupt.
const READ_BACK_TIMEOUT_IF_INTERRUPTED: Duration = Duration::from_millis(2500);
/// GitHub runners send a second signal after 7.5 s, which ends the program at once.
const _: () =
    assert!(FINISH_WRITES_TIMEOUT.as_millis() + 2 * READ_BACK_TIMEOUT_IF_INTERRUPTED.as_millis() < 7500);

/// How the writes ended.
pub(super) enum TagWriteOutcome {
    Done,
    Failed(Error),
    /// An interrupt ended writes that were in progress.
    CutOff,
}

/// Carries out the planned writes.
pub(super) struct TagWriter<'a> {
    pub(super) run: &'a PromotionRun<'a>,
    pub(super) registry: Registry,
    pub(super) interrupt: &'a Interrupt,
    pub(super) dry_run: bool,
    /// The images that tags may move to.
    pub(super) checked_releases: &'a [CheckedRelease],
}

impl TagWriter<'_> {
    /// Writes the tags that are due. [`Self::read_back`] must follow.
    pub(super) async fn write_due_tags(
        &self,
        writes: &mut [TagWrite],
        journal: &mut Journal,
    ) -> TagWriteOutcome {
        if self.dry_run {
            return TagWriteOutcome::Done;
        }

        self.interrupt.hold();
        match self
            .interrupt
            .run_with_grace_period(FINISH_WRITES_TIMEOUT, self.write_in_order(writes, journal))
            .await
        {
            Some(Ok(())) => TagWriteOutcome::Done,
            Some(Err(error)) => TagWriteOutcome::Failed(error),
            None => TagWriteOutcome::CutOff,
        }
    }

    /// Reads the written tags back.
    ///
    /// After a failure or an interrupt, mutable tags that existed before are restored. Other tags keep the new
    /// image, and their reports show that.
    pub(super) async fn read_back(
        &self,
        writes: &mut [TagWrite],
        result: TagWriteOutcome,
    ) -> Result<(), Error> {
        if self.dry_run {
            return Ok(());
        }

        let interrupt = self.interrupt;
        writes.iter_mut().for_each(TagWrite::cancel_if_due);

        // It stays `None` if the read is skipped, or cut off by an interrupt.
        let mut read_result = None;
        // After an interrupt, tags are restored even if all writes succeeded.
        if matches!(result, TagWriteOutcome::Done) && !interrupt.is_interrupted() {
            read_result = interrupt
                .run_with_grace_period(Duration::ZERO, self.read_written(writes, ReadBackAfter::Success))
                .await;
        }
        match read_result {
            Some(Ok(())) if !interrupt.is_interrupted() => return Ok(()),
            Some(_) => {}
            // The error is known. This read only updates the reports.
            None => drop(self.read_written(writes, ReadBackAfter::Failure).await),
        }

        let registry = self.registry_for_read_back();
        join_all(writes.iter_mut().map(|write| write.restore(&registry))).await;

        let failure = match result {
            TagWriteOutcome::Failed(error) => Some(error),
            TagWriteOutcome::Done | TagWriteOutcome::CutOff => read_result.and_then(Result::err),
        };
        Err(match failure {
            Some(error) if error.kind() != ErrorKind::Interrupted && interrupt.is_interrupted() => {
                tag_write_interrupted_error().caused_by(error)
            }
            Some(error) => error,
            None => tag_write_interrupted_error(),
        })
    }

    /// Retains the images, then writes the immutable tags, and then the other tags. Each tag is read once more while the
    /// previous step runs.
    async fn write_in_order(&self, writes: &mut [TagWrite], journal: &mut Journal) -> Result<(), Error> {
        let images = self.images_to_retain(writes);
        let due = writes.iter_mut().filter(|write| write.is_due());
        let (mut immutable, mut mutable): (Vec<_>, Vec<_>) = due.partition(|write| write.is_immutable());

        self.stop_if_interrupted()?;
        let retain =
            try_join_all(images.iter().map(|(image, retention)| self.retain_manifests(image, *retention)));
        let (retained, unchanged) = join(retain, self.check_unchanged(&mut immutable)).await;
        unchanged?;
        retained?;

        let (written, unchanged) =
            join(self.write_together(&mut immutable, journal), self.check_unchanged(&mut mutable)).await;
        written?;
        unchanged?;

        self.write_together(&mut mutable, journal).await
    }

    /// The images that get a tag, and what keeps the index of each. If no tag is due, nothing is
    /// written, except on a registry that is known to drop manifests: an earlier version may have promoted the release.
    fn images_to_retain(&self, writes: &[TagWrite]) -> Vec<(Arc<ApprovedImage>, IndexRetention)> {
        let mut images = BTreeMap::new();
        for write in writes.iter().filter(|write| write.is_due() || write.is_in_place()) {
            let (_, is_needed, retention) = images.entry(write.target().approval.digest()).or_insert((
                write.target().clone(),
                false,
                IndexRetention::ByDigest,
            ));
            *is_needed |= write.is_due()
                || self.registry.drops_untagged_manifests(write.target().approval.repository());
            if write.is_immutable() {
                *retention = IndexRetention::ByImmutableTag;
            }
        }

        let needed = images.into_values().filter(|(_, is_needed, _)| *is_needed);
        needed.map(|(image, _, retention)| (image, retention)).collect()
    }

    /// Stores the manifests of a release by digest, so that it does not depend on its candidate tags.
    async fn retain_manifests(&self, image: &ApprovedImage, retention: IndexRetention) -> Result<(), Error> {
        let candidate = &image.candidate;
        let repository = image.approval.repository();

        let mut pushes = Vec::new();
        if !candidate.is_single() {
            for child in candidate.parsed_manifests() {
                pushes.push(self.registry.retain_manifest(repository, &child.media_type, child.bytes()));
            }
        }
        try_join_all(pushes).await?;

        if retention == IndexRetention::ByDigest {
            self.registry.retain_manifest(repository, candidate.media_type(), candidate.bytes()).await?;
        }
        Ok(())
    }

    async fn check_unchanged(&self, writes: &mut [&mut TagWrite]) -> Result<(), Error> {
        let checks = writes.iter_mut().map(|write| write.check_unchanged(&self.registry));
        join_all(checks).await.into_iter().collect()
    }

    /// Writes the tags that are still due at the same time, and records them in the journal first.
    async fn write_together(
        &self,
        writes: &mut Vec<&mut TagWrite>,
        journal: &mut Journal,
    ) -> Result<(), Error> {
        self.stop_if_interrupted()?;
        writes.retain(|write| write.is_due());
        journal.record_tags_before_write(writes.iter().map(|write| (write.tag(), write.old_digest())))?;

        let results = join_all(
            writes.iter_mut().map(|write| write.write(&self.registry, self.checked_releases, self.run)),
        )
        .await;
        results.into_iter().collect()
    }

    /// Reads the tags that were written, or may have been written.
    async fn read_written(&self, writes: &mut [TagWrite], after: ReadBackAfter) -> Result<(), Error> {
        let registry = self.registry_for_read_back();
        let tried = writes.iter_mut().filter(|write| write.was_tried());
        join_all(tried.map(|write| write.read_back(&registry, after))).await.into_iter().collect()
    }

    fn registry_for_read_back(&self) -> Registry {
        let limit = if self.interrupt.is_interrupted() {
            READ_BACK_TIMEOUT_IF_INTERRUPTED
        } else {
            READ_BACK_TIMEOUT
        };
        self.registry.with_deadline(limit)
    }

    fn stop_if_interrupted(&self) -> Result<(), Error> {
        if self.interrupt.is_interrupted() { Err(tag_write_interrupted_error()) } else { Ok(()) }
    }
}

/// What keeps the index of a release in the registry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IndexRetention {
    ByImmutableTag,
    ByDigest,
}
