//! The state of one tag during a promotion. Its report is derived from this state, and never changes it.

use std::sync::Arc;
use std::time::Duration;

use quorate_clients::registry::tag_writer::{self, ChangedTag, ReleaseTagWrite, RollbackResult, TagRollback};
use quorate_clients::registry::{RawManifest, Registry};
use quorate_report::promote::{SkippedRelease, TagAction, TagReport, UnapprovedImage};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Tag};
use quorate_types::reason::Reason;
use quorate_verify::checked_release::CheckedRelease;
use quorate_verify::policy::plan::moves::{CurrentTagTarget, TagMove};
use quorate_verify::policy::plan::rollback_mark::MarkState;
use quorate_verify::policy::plan::{CurrentTag, TagStep};
use quorate_verify::policy::{Refusal, TagKind};

use super::current_tags::ImageUnderTag;
use super::newer_release::NewerRelease;
use super::run::{ApprovedImage, PromotionRun};

/// Pauses between reads of a written tag that still names the old image: 6 s in all.
const READ_BACK_PAUSES: [Duration; 4] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_millis(1500), Duration::from_secs(3)];

/// A tag, its planned step, and how far that step has come.
pub(super) struct TagWrite {
    before: CurrentTag,
    old_manifest: Option<Arc<RawManifest>>,
    is_before_approved: bool,
    unapproved_before: Option<UnapprovedImage>,
    skipped_release: Option<SkippedRelease>,
    /// The image that the tag is to name.
    target: Arc<ApprovedImage>,
    /// If the tag goes to a newer release than the promoted one: the tag under which that release was found.
    newer_release: Option<Tag>,
    planned_move: TagMove,
    state: TagWriteState,
}

enum TagWriteState {
    /// A rule forbids the move, so no tag is written.
    Refused(Refusal),
    /// The plan leaves the tag where it is.
    Skipped(Refusal),
    /// The tag names its target without a write of this run.
    InPlace,
    /// The write is planned.
    Due,
    /// The write was not sent, or had no effect.
    Cancelled,
    /// The write was sent. `seen` is the result of the last read of the tag.
    Sent { is_acknowledged: bool, seen: ReadBack },
    /// Another client moved the tag.
    Raced { current: Option<Digest>, detail: String },
    /// The tag names its old image again.
    Restored,
    /// The tag was written, and then moved on to a newer release that another job promoted meanwhile.
    PassedOn(Option<Digest>),
}

/// What is known about a tag after its write.
enum ReadBack {
    NotRead,
    Target,
    Unreadable,
    /// The registry acknowledged the write, but still returns the old image, perhaps from a cache.
    OldImage(ReadBackAfter),
}

/// Whether all writes succeeded. Only then does a tag that still names its old image count as a race.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadBackAfter {
    Success,
    Failure,
}

/// What the report shows for a write that is still due at the end of a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DueWrite {
    /// A real run has ended before its writes.
    Skipped,
    /// A dry run has found that the real run would send it.
    Predicted,
    /// A dry run has found that the real run would end before its writes.
    Blocked,
}

impl TagWrite {
    /// Prepares a step of the plan. `newer` is the newer release that the search has found for this tag.
    pub(super) fn new(
        tagged: ImageUnderTag,
        step: TagStep,
        promoted: &Arc<ApprovedImage>,
        newer: Option<&Arc<ApprovedImage>>,
    ) -> Self {
        let mut write = Self {
            is_before_approved: tagged.is_approved(),
            unapproved_before: tagged.explain_unapproved(),
            skipped_release: tagged.skipped_release,
            before: tagged.current,
            old_manifest: tagged.manifest,
            target: promoted.clone(),
            newer_release: None,
            planned_move: TagMove::Keep,
            state: TagWriteState::Due,
        };

        match (step, newer) {
            (TagStep::Write(tag_move), _) => write.planned_move = tag_move,
            (TagStep::WriteNewer(tag_move, found_by), Some(newer)) => {
                write.planned_move = tag_move;
                write.target = newer.clone();
                write.newer_release = Some(found_by);
            }
            (TagStep::Keep, _) => write.state = TagWriteState::InPlace,
            (TagStep::Skip(refusal), _) => write.state = TagWriteState::Skipped(refusal),
            (TagStep::Refuse(refusal), _) => write.state = TagWriteState::Refused(refusal),
            (TagStep::SearchIncomplete | TagStep::WriteNewer(..), _) => {
                let detail = match write.before.mark {
                    MarkState::Unreadable => {
                        "it is not known whether this release was rolled back".to_owned()
                    }
                    _ => "it is not known whether a newer release should have it".to_owned(),
                };
                write.state = TagWriteState::Skipped(Refusal { reason: Reason::TagUnsettled, detail });
            }
        }
        write
    }

    pub(super) fn tag(&self) -> &Tag {
        &self.before.tag
    }

    pub(super) fn is_immutable(&self) -> bool {
        self.before.kind == TagKind::Immutable
    }

    pub(super) fn target(&self) -> &Arc<ApprovedImage> {
        &self.target
    }

    /// The target, if it is a newer release than the promoted one.
    pub(super) fn newer_target(&self) -> Option<&ApprovedImage> {
        self.newer_release.is_some().then_some(&self.target)
    }

    pub(super) fn old_digest(&self) -> Option<Digest> {
        self.old_manifest.as_ref().map(|manifest| manifest.digest)
    }

    /// The digest that the tag names now, as far as this run knows.
    pub(super) fn current_digest(&self) -> Option<Digest> {
        match self.state {
            TagWriteState::InPlace
            | TagWriteState::Sent { seen: ReadBack::NotRead | ReadBack::Target, .. } => {
                Some(self.target_digest())
            }
            TagWriteState::Sent { seen: ReadBack::Unreadable, .. } => None,
            TagWriteState::Raced { current, .. } | TagWriteState::PassedOn(current) => current,
            _ => self.old_digest(),
        }
    }

    /// The withdrawn image that the tag named before.
    pub(super) fn withdrawn_image(&self) -> Option<Digest> {
        if let CurrentTagTarget::Withdrawn { digest } = self.before.target { Some(digest) } else { None }
    }

    /// The release that the tag leaves.
    pub(super) fn left(&self) -> &CurrentTagTarget {
        &self.before.target
    }

    /// The newer image from which the tag is to move back.
    pub(super) fn rolled_back_image(&self) -> Option<&RawManifest> {
        self.old_manifest.as_deref().filter(|_| self.planned_move == TagMove::Rollback)
    }

    /// Whether the tag is to leave a newer release, or a withdrawn one, which has no position.
    pub(super) fn may_go_back(&self) -> bool {
        self.is_due() && (self.rolled_back_image().is_some() || self.withdrawn_image().is_some())
    }

    /// The rule that forbids the move.
    pub(super) fn refusal(&self) -> Option<&Refusal> {
        if let TagWriteState::Refused(refusal) = &self.state { Some(refusal) } else { None }
    }

    pub(super) fn is_due(&self) -> bool {
        matches!(self.state, TagWriteState::Due)
    }

    pub(super) fn is_in_place(&self) -> bool {
        matches!(self.state, TagWriteState::InPlace)
    }

    /// Whether the tag was written, or may have been written.
    pub(super) fn was_tried(&self) -> bool {
        matches!(self.state, TagWriteState::Sent { .. })
    }

    /// Whether the tag was written, and a release with a higher version would take it.
    pub(super) fn can_lose_to_higher_version(&self) -> bool {
        let has_version = self.target.approval.version_for(self.tag()).is_some();
        self.was_tried() && self.before.kind == TagKind::Newest && has_version
    }

    pub(super) fn cancel_if_due(&mut self) {
        if self.is_due() {
            self.state = TagWriteState::Cancelled;
        }
    }

    /// Records that the tag was passed on to a newer release, after it was written.
    pub(super) fn record_newer_release(&mut self, newer: NewerRelease, current_digest: Option<Digest>) {
        self.newer_release = Some(newer.tag);
        self.target = newer.image;
        self.state = TagWriteState::PassedOn(current_digest);
    }

    /// Fails if the tag no longer names the image that was read before.
    pub(super) async fn check_unchanged(&mut self, registry: &Registry) -> Result<(), Error> {
        let current = registry.fetch_current_digest(&self.reference()).await?;

        if current == self.old_digest() {
            Ok(())
        } else if current == Some(self.target_digest()) {
            // Another run promotes the same release.
            self.state = TagWriteState::InPlace;
            Ok(())
        } else {
            Err(self.record_race_before_write(current))
        }
    }

    fn record_race_before_write(&mut self, current: Option<Digest>) -> Error {
        let detail = self.describe_race(current, "now, but named another image at first; it was not written");
        let error = race_error(&detail);
        self.state = TagWriteState::Raced { current, detail };
        error
    }

    /// Writes the tag, if its image is among the `checked` releases.
    pub(super) async fn write(
        &mut self,
        registry: &Registry,
        checked: &[CheckedRelease],
        run: &PromotionRun<'_>,
    ) -> Result<(), Error> {
        let interrupt = run.request.interrupt;
        if interrupt.is_interrupted() {
            return Err(tag_write_interrupted_error());
        }

        let digest = self.target.approval.digest();
        let Some(release) = checked.iter().find(|release| release.digest() == digest) else {
            return Err(Error::undecided(format!(
                "`{}` stays: the release logs do not confirm {digest}",
                self.tag()
            )));
        };

        self.state = TagWriteState::Sent { is_acknowledged: false, seen: ReadBack::NotRead };
        let ApprovedImage { approval, candidate, .. } = &*self.target;
        let write = ReleaseTagWrite {
            release,
            approval,
            image: candidate,
            tag: self.tag(),
            before: self.old_digest(),
            confirm_policy: &|| Box::pin(run.confirm_policy_for_write()),
        };
        if let Err(error) = tag_writer::write_release_tag(registry, write, interrupt).await {
            return Err(match error.find_cause() {
                Some(&ChangedTag { current }) => self.record_race_before_write(current),
                None => error,
            });
        }
        self.state = TagWriteState::Sent { is_acknowledged: true, seen: ReadBack::NotRead };
        Ok(())
    }

    /// Reads the tag after it was written.
    pub(super) async fn read_back(&mut self, registry: &Registry, after: ReadBackAfter) -> Result<(), Error> {
        let TagWriteState::Sent { is_acknowledged, .. } = self.state else { return Ok(()) };

        self.state = TagWriteState::Sent { is_acknowledged, seen: ReadBack::Unreadable };
        let pauses: &[Duration] = if is_acknowledged { &READ_BACK_PAUSES } else { &[] };
        let current = self.fetch_until_changed(registry, pauses).await?;
        if current == Some(self.target_digest()) {
            self.state = TagWriteState::Sent { is_acknowledged, seen: ReadBack::Target };
            return Ok(());
        }

        let detail = self.describe_race_after_write(current);
        let error = race_error(&detail);
        self.state = if current != self.old_digest() {
            TagWriteState::Raced { current, detail }
        } else if is_acknowledged {
            TagWriteState::Sent { is_acknowledged, seen: ReadBack::OldImage(after) }
        } else {
            TagWriteState::Cancelled
        };
        Err(error)
    }

    /// Some registries answer from a cache for a while. So a tag that still names its old image is read again.
    async fn fetch_until_changed(
        &self,
        registry: &Registry,
        pauses: &[Duration],
    ) -> Result<Option<Digest>, Error> {
        let mut pauses = pauses.iter();
        loop {
            let current = registry.fetch_current_digest(&self.reference()).await?;
            match pauses.next() {
                Some(pause) if current == self.old_digest() && *pause < registry.time_left() => {
                    tokio::time::sleep(*pause).await;
                }
                _ => return Ok(current),
            }
        }
    }

    /// Restores a mutable tag that existed before, if it may name the new image.
    pub(super) async fn restore(&mut self, registry: &Registry) {
        let TagWriteState::Sent { is_acknowledged, .. } = self.state else { return };
        let Some(old) = self.old_manifest.clone() else { return };
        if self.is_immutable() {
            return;
        }

        let rollback = TagRollback::for_approval(&self.target.approval, self.tag(), old);
        self.state = match rollback.roll_back(registry).await {
            Err(_) => TagWriteState::Sent { is_acknowledged, seen: ReadBack::Unreadable },
            Ok(RollbackResult::Back) => TagWriteState::Restored,
            Ok(RollbackResult::Elsewhere(current)) if current == Some(self.target_digest()) => {
                TagWriteState::Sent { is_acknowledged, seen: ReadBack::Target }
            }
            Ok(RollbackResult::Elsewhere(current)) if current != self.old_digest() => TagWriteState::Raced {
                current,
                detail: self.describe_race(current, "and could not be restored"),
            },
            // This may be an old answer again, so the earlier result stays.
            Ok(RollbackResult::Elsewhere(_)) if is_acknowledged => return,
            Ok(RollbackResult::Elsewhere(_)) => TagWriteState::Cancelled,
        };
    }

    /// The state for the journal, as if the target were the promoted release. A due write shows its planned result.
    pub(super) fn to_progress_report(&self) -> TagReport {
        let (action, refusal) = self.describe_state();
        let is_cancelled = matches!(self.state, TagWriteState::Cancelled);
        let after = if self.is_due() { Some(self.target_digest()) } else { self.current_digest() };
        let order = self
            .target
            .approval
            .release_order_for(self.tag())
            .filter(|_| after == Some(self.target_digest()));

        TagReport {
            tag: self.tag().clone(),
            before: self.old_digest(),
            before_version: match &self.before.target {
                CurrentTagTarget::Release { version, .. } | CurrentTagTarget::Former { version, .. } => {
                    version.clone()
                }
                _ => None,
            },
            is_before_approved: self.is_before_approved,
            after,
            after_real_run: after,
            after_version: order.and_then(|(version, _)| version),
            action,
            allowed: if is_cancelled { None } else { self.planned_move.required_allowance() },
            refusal,
            is_passed_to_newer_release: false,
            has_left_withdrawn_release: false,
            unapproved_before: self.unapproved_before.clone(),
            skipped_release: self.skipped_release.clone(),
        }
    }

    /// The final report. A dry run shows the planned action, and the digest that the tag still names.
    pub(super) fn into_report(self, due: DueWrite) -> TagReport {
        let mut report = TagReport { after: self.current_digest(), ..self.to_progress_report() };
        if self.is_due() && due != DueWrite::Predicted {
            report.after_real_run = report.after;
            report.after_version = None;
        }
        if self.is_due() && due == DueWrite::Skipped {
            report.action = TagAction::Skipped;
        }

        // The actions of a report are about the promoted release, which does not get this tag.
        let Some(newer) = &self.newer_release else { return report };
        let result = match self.state {
            TagWriteState::Due if due == DueWrite::Predicted => "is newer, and would get the tag",
            TagWriteState::Due => "is a newer release",
            TagWriteState::InPlace
            | TagWriteState::PassedOn(_)
            | TagWriteState::Sent { seen: ReadBack::Target, .. } => "is newer, and has the tag now",
            _ => return report,
        };
        TagReport {
            action: TagAction::Skipped,
            refusal: Some((Reason::TagNotNewest, format!("`{newer}` {result}"))),
            is_passed_to_newer_release: true,
            has_left_withdrawn_release: self.withdrawn_image().is_some(),
            ..report
        }
    }

    /// The action of the report, and why the tag does not name its target.
    fn describe_state(&self) -> (TagAction, Option<(Reason, String)>) {
        let written =
            if self.planned_move == TagMove::Create { TagAction::Created } else { TagAction::Moved };

        match &self.state {
            TagWriteState::Refused(refusal) => (TagAction::Refused, Some(self.explain_refusal(refusal))),
            TagWriteState::Skipped(refusal) => (TagAction::Skipped, Some(self.explain_refusal(refusal))),
            TagWriteState::InPlace => (TagAction::Unchanged, None),
            TagWriteState::Cancelled => (TagAction::Skipped, None),
            TagWriteState::Restored => (TagAction::Restored, None),
            TagWriteState::Raced { detail, .. } => {
                (TagAction::Elsewhere, Some((Reason::TagRaced, detail.clone())))
            }
            TagWriteState::Due | TagWriteState::PassedOn(_) => (written, None),
            TagWriteState::Sent { seen, .. } => match seen {
                ReadBack::NotRead | ReadBack::Target => (written, None),
                ReadBack::Unreadable | ReadBack::OldImage(ReadBackAfter::Failure) => {
                    (TagAction::Unknown, None)
                }
                ReadBack::OldImage(ReadBackAfter::Success) => (
                    TagAction::Elsewhere,
                    Some((Reason::TagRaced, self.describe_race_after_write(self.old_digest()))),
                ),
            },
        }
    }

    fn explain_refusal(&self, Refusal { reason, detail }: &Refusal) -> (Reason, String) {
        match &self.unapproved_before {
            // Other refusals do not come from the votes on that image, so its cause would suggest the wrong fix.
            Some(image) if *reason == Reason::TagUnverified => {
                (*reason, format!("{detail} ({})", image.cause))
            }
            _ => (*reason, detail.clone()),
        }
    }

    fn describe_race_after_write(&self, current: Option<Digest>) -> String {
        self.describe_race(current, &format!("after it was written as {}", self.target_digest()))
    }

    fn describe_race(&self, current: Option<Digest>, when: &str) -> String {
        let image = current.map_or("nothing".to_owned(), |digest| digest.to_string());
        format!("`{}` names {image} {when}", self.tag())
    }

    fn reference(&self) -> Reference {
        self.target.approval.repository().at_tag(self.tag().clone())
    }

    fn target_digest(&self) -> Digest {
        self.target.approval.digest()
    }
}

fn race_error(detail: &str) -> Error {
    Error::undecided(format!("{detail} ({})", Reason::TagRaced)).hint(
        "another job moves the tag, or the registry answers from a cache: find out which, then promote again",
    )
}

pub(super) fn tag_write_interrupted_error() -> Error {
    Error::interrupted("interrupted while tags were written")
        .hint("the report shows the state of each tag; run the same command again to continue")
}
