//! Writes tags, reads them back, and restores them after a failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join_all};

use super::ApprovedImage;
use super::current_tags::ImageUnderTag;
use crate::error::{Error, ErrorKind};
use crate::files::journal::Journal;
use crate::interrupt::Interrupt;
use crate::oci::{Digest, Reference, Tag};
use crate::policy::moves::{CurrentTagTarget, TagMove};
use crate::policy::plan::{CurrentTag, TagStep};
use crate::policy::{Refusal, TagKind};
use crate::reason::Reason;
use crate::registry::tag_writer::{self, RollbackResult, TagRollback};
use crate::registry::{RawManifest, Registry};
use crate::report::promote::{TagAction, TagReport};
use crate::report::verdict::describe_refusal;

/// Pauses between reads of a written tag that still names the old image: 6 s in all.
const READ_BACK_PAUSES: [Duration; 4] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_millis(1500), Duration::from_secs(3)];

/// Time to read tags back, and again to restore them. It does not depend on the time that the run has left.
const READ_BACK_TIMEOUT: Duration = Duration::from_secs(15);

/// After an interrupt, writes in progress have this much time to end.
const FINISH_WRITES_TIMEOUT: Duration = Duration::from_secs(2);
/// Replaces [`READ_BACK_TIMEOUT`] after an interrupt.
const READ_BACK_TIMEOUT_IF_INTERRUPTED: Duration = Duration::from_millis(2500);
/// GitHub runners send a second signal after 7.5 s, which ends the program at once.
const _: () =
    assert!(FINISH_WRITES_TIMEOUT.as_millis() + 2 * READ_BACK_TIMEOUT_IF_INTERRUPTED.as_millis() < 7500);

/// A tag, its planned step, and how far that step has come.
pub(super) struct TagWrite {
    kind: TagKind,
    before: CurrentTagTarget,
    /// The manifest that the tag named before.
    old_manifest: Option<Arc<RawManifest>>,
    /// The image that the tag is to name.
    target: Arc<ApprovedImage>,
    /// If the target is a newer release than the promoted one: the tag under which it was found.
    newer_release: Option<Tag>,
    state: TagWriteState,
    report: TagReport,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TagWriteState {
    NotTried,
    /// The result is unknown until the tag is read.
    Tried,
    /// The registry confirmed the write. If a read still shows the old image, it may come from a cache.
    Confirmed,
}

/// How the writes ended.
pub(super) enum TagWriteOutcome {
    Done,
    Failed(Error),
    /// An interrupt ended writes that were in progress.
    CutOff,
}

/// Whether a tag that still names its old image is an error.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadBackAfter {
    Success,
    Failure,
}

/// Carries out the planned writes.
pub(super) struct TagWriter<'a> {
    pub(super) registry: Registry,
    pub(super) interrupt: &'a Interrupt,
    pub(super) dry_run: bool,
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
        writes
            .iter_mut()
            .filter(|write| write.is_due() && !write.was_tried())
            .for_each(TagWrite::mark_skipped);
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
        let (mut immutable, mut mutable): (Vec<_>, Vec<_>) =
            due.partition(|write| write.kind == TagKind::Immutable);
        self.stop_if_interrupted()?;
        let retain =
            try_join_all(images.iter().map(|(image, retention)| self.retain_manifests(image, *retention)));
        let (retained, unchanged) = join(retain, self.check_unchanged(&mut immutable)).await;
        unchanged.and(retained)?;
        let (written, unchanged) =
            join(self.write_together(&mut immutable, journal), self.check_unchanged(&mut mutable)).await;
        written.and(unchanged)?;
        self.write_together(&mut mutable, journal).await
    }

    /// The images that get a tag, and what keeps the index of each. If no tag is due, nothing is
    /// written, except on a registry that is known to drop manifests: an earlier version may have promoted the release.
    fn images_to_retain(&self, writes: &[TagWrite]) -> Vec<(Arc<ApprovedImage>, IndexRetention)> {
        let mut images = BTreeMap::new();
        for write in
            writes.iter().filter(|write| write.is_due() || write.report.action == TagAction::Unchanged)
        {
            let (_, is_needed, retention) = images.entry(write.target.approval.digest()).or_insert((
                write.target.clone(),
                false,
                IndexRetention::ByDigest,
            ));
            *is_needed |=
                write.is_due() || self.registry.drops_untagged_manifests(write.target.approval.repository());
            if write.kind == TagKind::Immutable {
                *retention = IndexRetention::ByImmutableTag;
            }
        }
        let needed = images.into_values().filter(|(_, is_needed, _)| *is_needed);
        needed.map(|(image, _, retention)| (image, retention)).collect()
    }

    /// Stores the manifests of a release by digest, so that it does not depend on its candidate tags.
    async fn retain_manifests(&self, image: &ApprovedImage, retention: IndexRetention) -> Result<(), Error> {
        let (candidate, repository) = (&image.candidate, image.approval.repository());
        let mut pushes = Vec::new();
        for child in candidate.parsed_manifests().filter(|_| !candidate.is_single()) {
            pushes.push(self.registry.retain_manifest(repository, &child.media_type, child.bytes()));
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
        journal.record_tags_before_write(writes.iter().map(|write| (write.tag(), write.report.before)))?;
        let results =
            join_all(writes.iter_mut().map(|write| write.write(&self.registry, self.interrupt))).await;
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

pub(super) fn tag_write_interrupted_error() -> Error {
    Error::interrupted("interrupted while tags were written")
        .hint("the report shows the state of each tag; run the same command again to continue")
}

impl TagWrite {
    /// Prepares a step of the plan. `newer_images` has the newer releases by the tags under which they were found.
    pub(super) fn new(
        tagged: ImageUnderTag,
        step: TagStep,
        promoted: &Arc<ApprovedImage>,
        newer_images: &BTreeMap<Tag, Arc<ApprovedImage>>,
    ) -> Self {
        let ImageUnderTag { current: CurrentTag { tag, kind, target: before }, manifest, verdict } = tagged;
        let why_unapproved = verdict.as_ref().map(describe_refusal).filter(|why| !why.is_empty());
        let newer =
            if let TagStep::WriteNewer(_, newer) = &step { newer_images.get_key_value(newer) } else { None };
        let target = newer.map_or(promoted, |(_, image)| image).clone();
        let explain = |Refusal { reason, detail }| match why_unapproved {
            Some(why) if reason == Reason::TagUnverified => (reason, format!("{detail} ({why})")),
            _ => (reason, detail),
        };
        let (action, allowed, refusal) = match step {
            TagStep::Keep => (TagAction::Unchanged, None, None),
            TagStep::Write(TagMove::Create) | TagStep::WriteNewer(TagMove::Create, _) => {
                (TagAction::Created, None, None)
            }
            TagStep::Write(how) | TagStep::WriteNewer(how, _) => {
                (TagAction::Moved, how.required_allowance(), None)
            }
            TagStep::Skip(refusal) => (TagAction::Skipped, None, Some(explain(refusal))),
            TagStep::Refuse(refusal) => (TagAction::Refused, None, Some(explain(refusal))),
            TagStep::SearchIncomplete => {
                let detail = "it is not known whether a newer release should have it";
                (TagAction::Skipped, None, Some((Reason::TagUnsettled, detail.to_owned())))
            }
        };
        let old_digest = manifest.as_ref().map(|manifest| manifest.digest);
        let is_due = matches!(action, TagAction::Created | TagAction::Moved);
        let report = TagReport {
            tag,
            before: old_digest,
            before_version: if let CurrentTagTarget::Release { version, .. } = &before {
                version.clone()
            } else {
                None
            },
            after: if is_due { Some(target.approval.digest()) } else { old_digest },
            action,
            allowed,
            refusal,
            has_left_withdrawn_release: false,
        };
        let newer_release = newer.map(|(tag, _)| tag.clone());
        Self {
            kind,
            before,
            old_manifest: manifest,
            target,
            newer_release,
            state: TagWriteState::NotTried,
            report,
        }
    }

    pub(super) fn tag(&self) -> &Tag {
        &self.report.tag
    }

    pub(super) fn target(&self) -> &ApprovedImage {
        &self.target
    }

    /// The state of the tag so far, as if its target were the promoted release.
    pub(super) fn report(&self) -> &TagReport {
        &self.report
    }

    /// Whether the tag was written, and a release with a higher version would take it.
    pub(super) fn can_lose_to_higher_version(&self) -> bool {
        let has_version = self.target.approval.version_for(self.tag()).is_some();
        self.is_due() && self.was_tried() && self.kind == TagKind::Newest && has_version
    }

    /// The withdrawn image that the tag named before.
    pub(super) fn withdrawn_image(&self) -> Option<Digest> {
        self.report.before.filter(|_| matches!(self.before, CurrentTagTarget::Withdrawn { .. }))
    }

    /// Records that the tag was passed on to a newer release, after it was written.
    pub(super) fn record_newer_release(&mut self, found_by: Tag, current_digest: Option<Digest>) {
        self.newer_release = Some(found_by);
        self.report.after = current_digest;
    }

    /// The final report. A dry run shows the planned action, and the digest that the tag still names.
    pub(super) fn into_report(mut self, dry_run: bool) -> TagReport {
        let (is_due, is_written) = (self.is_due(), self.is_due() && self.was_tried());
        if is_due && !is_written {
            self.report.after = self.report.before;
            if !dry_run {
                self.report.action = TagAction::Skipped;
            }
        }
        let has_arrived = is_written || self.report.action == TagAction::Unchanged;
        // The actions of a report are about the promoted release, which does not get this tag.
        if let Some(newer) = self.newer_release.as_ref().filter(|_| is_due || has_arrived) {
            let what = if has_arrived { "is newer, and has the tag now" } else { "is a newer release" };
            self.report.refusal = Some((Reason::TagNotNewest, format!("`{newer}` {what}")));
            self.report.action = TagAction::Skipped;
            self.report.has_left_withdrawn_release = self.withdrawn_image().is_some();
        }
        self.report
    }

    fn is_due(&self) -> bool {
        matches!(self.report.action, TagAction::Created | TagAction::Moved)
    }

    fn was_tried(&self) -> bool {
        self.state != TagWriteState::NotTried
    }

    fn mark_skipped(&mut self) {
        self.report.action = TagAction::Skipped;
        self.report.allowed = None;
        self.report.after = self.report.before;
    }

    fn reference(&self) -> Reference {
        self.target.approval.repository().at_tag(self.tag().clone())
    }

    fn target_digest(&self) -> Digest {
        self.target.approval.digest()
    }

    /// Records that another client moved the tag.
    fn record_race(&mut self, current_digest: Option<Digest>, when: &str) -> Error {
        let image = current_digest.map_or("nothing".to_owned(), |now| now.to_string());
        let detail = format!("`{}` names {image} {when}", self.tag());
        self.report.action = TagAction::Elsewhere;
        self.report.after = current_digest;
        self.report.refusal = Some((Reason::TagRaced, detail.clone()));
        Error::undecided(format!("{detail} ({})", Reason::TagRaced)).hint(
            "another job moves the tag, or the registry answers from a cache: find out which, then promote again",
        )
    }

    /// Fails if the tag no longer names the image that was read before.
    async fn check_unchanged(&mut self, registry: &Registry) -> Result<(), Error> {
        let current_digest = registry.fetch_current_digest(&self.reference()).await?;
        if current_digest == self.report.before {
            Ok(())
        } else if current_digest == Some(self.target_digest()) {
            // Another run promotes the same release.
            self.report.action = TagAction::Unchanged;
            Ok(())
        } else {
            Err(self.record_race(current_digest, "now, but named another image at first; it was not written"))
        }
    }

    async fn write(&mut self, registry: &Registry, interrupt: &Interrupt) -> Result<(), Error> {
        if interrupt.is_interrupted() {
            return Err(tag_write_interrupted_error());
        }
        self.state = TagWriteState::Tried;
        let ApprovedImage { approval, candidate } = &*self.target;
        tag_writer::write_approved_tag(
            registry,
            approval,
            self.tag(),
            self.report.before,
            candidate,
            interrupt,
        )
        .await?;
        self.state = TagWriteState::Confirmed;
        Ok(())
    }

    /// Reads the tag after it was written.
    ///
    /// Some registries answer from a cache for a while. So a tag whose write was confirmed is read a few
    /// times until it names the new image.
    async fn read_back(&mut self, registry: &Registry, after: ReadBackAfter) -> Result<(), Error> {
        let reference = self.reference();
        let mut pauses = READ_BACK_PAUSES.iter();
        let is_confirmed = self.state == TagWriteState::Confirmed;
        let current_digest = loop {
            let now = registry.fetch_current_digest(&reference).await.inspect_err(|_| {
                (self.report.action, self.report.after) = (TagAction::Unknown, None);
            })?;
            match pauses.next() {
                Some(pause) if is_confirmed && now == self.report.before && *pause < registry.time_left() => {
                    tokio::time::sleep(*pause).await;
                }
                _ => break now,
            }
        };
        self.report.after = current_digest;
        if current_digest == Some(self.target_digest()) {
            Ok(())
        } else if current_digest == self.report.before && after == ReadBackAfter::Failure {
            self.report.action = if is_confirmed { TagAction::Unknown } else { TagAction::Skipped };
            Ok(())
        } else {
            Err(self
                .record_race(current_digest, &format!("after it was written as {}", self.target_digest())))
        }
    }

    /// Restores a mutable tag that existed before, if it may name the new image.
    async fn restore(&mut self, registry: &Registry) {
        let Some(old) = self.old_manifest.as_ref().filter(|_| self.kind != TagKind::Immutable) else {
            return;
        };
        let may_be_ours = match (self.state, self.report.action) {
            (TagWriteState::NotTried, _) => false,
            (_, TagAction::Moved | TagAction::Unknown) => true,
            (TagWriteState::Confirmed, TagAction::Elsewhere) => self.report.after == self.report.before,
            _ => false,
        };
        if !may_be_ours {
            return;
        }
        let restore = TagRollback::new(
            self.target.approval.repository(),
            self.tag(),
            old.clone(),
            self.target_digest(),
        );
        (self.report.action, self.report.after) = match restore.roll_back(registry).await {
            Err(_) => (TagAction::Unknown, None),
            Ok(RollbackResult::Back) => (TagAction::Restored, self.report.before),
            Ok(RollbackResult::Elsewhere(now)) if now == Some(self.target_digest()) => {
                (TagAction::Moved, now)
            }
            Ok(RollbackResult::Elsewhere(now)) if now == self.report.before => match self.state {
                // This may be an old answer again, so the earlier result stays.
                TagWriteState::Confirmed => return,
                _ => (TagAction::Skipped, now),
            },
            Ok(RollbackResult::Elsewhere(now)) => {
                self.record_race(now, "and could not be restored");
                return;
            }
        };
    }
}
