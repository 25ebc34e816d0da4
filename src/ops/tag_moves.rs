//! Moves tags: reads and plans them, writes them, reads them back, and restores them after a failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join_all};

use super::context::Context;
use super::gather::Gathered;
use crate::clock;
use crate::error::{Error, Kind};
use crate::files::journal::Journal;
use crate::oci::{Digest, Reference, Repository, Tag};
use crate::policy::moves::{self, Allowances, Before, Move, Old};
use crate::policy::{Approval, Candidate, Expected, Policy, Purpose, TagKind, Verdict, decide};
use crate::reason::Reason;
use crate::registry::tag_writer::{self, Restore, Restored};
use crate::registry::{Held, RawManifest, Registry};
use crate::report::promote::{Action, TagReport};
use crate::report::verdict::in_brief;
use crate::terminal::interrupt::Interrupt;

/// Pauses between reads of a written tag that still names the old image: 6 s in all.
const READ_BACK_PAUSES: [Duration; 4] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_millis(1500), Duration::from_secs(3)];

/// Time to read tags back, and again to restore them. It does not depend on the time that the run has left.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

/// After an interrupt, writes in progress have this much time to end.
const FINISH_WRITES_TIMEOUT: Duration = Duration::from_secs(2);
/// Replaces [`SETTLE_TIMEOUT`] after an interrupt.
const SETTLE_TIMEOUT_IF_INTERRUPTED: Duration = Duration::from_millis(2500);
/// GitHub runners send a second signal after 7.5 s, which ends the program at once.
const _: () =
    assert!(FINISH_WRITES_TIMEOUT.as_millis() + 2 * SETTLE_TIMEOUT_IF_INTERRUPTED.as_millis() < 7500);

/// A tag and its planned move.
pub(super) struct Step {
    kind: TagKind,
    /// The manifest that the tag named before.
    raw: Option<Arc<RawManifest>>,
    withdrawn: bool,
    /// Whether the registry has nothing left of what it named before.
    deleted: bool,
    written: Written,
    pub(super) report: TagReport,
    /// If the tag leaves a withdrawn release, the tag of the newest valid release.
    pub(super) successor: Option<Tag>,
    /// Why the run could not find out whether a newer release should have the tag.
    pub(super) unsettled: Option<Error>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Written {
    No,
    /// The write was tried. Its result is unknown until the tag is read.
    Tried,
    /// The registry confirmed the write. If a read still shows the old image, it may come from a cache.
    Confirmed,
}

/// A tag before the run moves it.
pub(super) struct CurrentTag {
    tag: Tag,
    kind: TagKind,
    /// The manifest that the tag names.
    raw: Option<Arc<RawManifest>>,
    before: Before,
    /// Why the policy does not verify that.
    unverified: Option<String>,
}

/// Reads the current tags. A release with several tags is judged once.
pub(super) async fn current_tags(
    context: &Context<'_>,
    repository: &Repository,
    image: RawManifest,
    kinds: Vec<(Tag, TagKind)>,
) -> Result<Vec<CurrentTag>, Error> {
    let digest = image.digest;
    let held = Held::new(BTreeMap::from([(digest, Arc::new(image))]));
    let held = &held;
    let named = kinds.into_iter().map(|(tag, kind)| async move {
        let raw = context.registry.manifest_once(&repository.at_tag(tag.clone()), held).await?;
        Ok::<_, Error>((tag, kind, raw))
    });
    let named = try_join_all(named).await?;
    let old_manifests: BTreeMap<Digest, &RawManifest> = named
        .iter()
        .filter_map(|(_, kind, raw)| raw.as_deref().filter(|_| *kind != TagKind::Immutable))
        .filter(|raw| raw.digest != digest)
        .map(|raw| (raw.digest, raw))
        .collect();
    let gathered =
        try_join_all(old_manifests.into_values().map(|raw| async {
            Ok::<_, Error>((raw.digest, context.gather(repository, raw.clone()).await?))
        }));
    let gathered: BTreeMap<Digest, Gathered> = gathered.await?.into_iter().collect();
    let found = named.into_iter().map(|(tag, kind, raw)| {
        let mut unverified = None;
        let before = match &raw {
            None => Before::Absent,
            Some(raw) if raw.digest == digest => Before::Same,
            Some(raw) => match gathered.get(&raw.digest) {
                Some(old) if kind != TagKind::Immutable => {
                    let (before, verdict) =
                        Before::find(context.policy, &old.candidate, &old.evidence, clock::now(), &tag);
                    unverified = matches!(before, Before::Other { .. }).then(|| in_brief(&verdict));
                    before
                }
                _ => Before::Other { digest: raw.digest },
            },
        };
        CurrentTag { tag, kind, raw, before, unverified }
    });
    Ok(found.collect())
}

/// Judges a release that `tag` names and is to leave.
pub(super) fn leaving(policy: &Policy, old: &Gathered, tag: &Tag) -> Verdict {
    let leaving = Expected { purpose: Purpose::Leave(tag.clone()), ..Expected::default() };
    decide(policy, &old.candidate, &old.evidence, clock::now(), &leaving)
}

/// Writes the tags and reads them back.
///
/// After a failure or an interrupt, mutable tags that existed before are restored. Other tags keep the new
/// image, and the steps report that.
pub(super) async fn write_tags(
    registry: &Registry,
    approval: &Approval,
    release: &Candidate,
    steps: &mut [Step],
    journal: &mut Journal,
    time_has_passed: bool,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    interrupt.hold();
    let work = write_due(registry, approval, release, steps, journal, time_has_passed, interrupt);
    let written = interrupt.within(FINISH_WRITES_TIMEOUT, work).await;
    steps.iter_mut().filter(|step| step.is_due() && step.written == Written::No).for_each(Step::skip);
    let mut read = None;
    // After an interrupt, tags are restored even if all writes succeeded.
    if matches!(written, Some(Ok(()))) && !interrupt.came() {
        let work = read_back(registry.with_deadline(SETTLE_TIMEOUT), approval, steps, false);
        read = interrupt.within(Duration::ZERO, work).await;
    }
    if matches!(read, Some(Ok(()))) && !interrupt.came() {
        return Ok(());
    }
    let settle = || {
        registry.with_deadline(if interrupt.came() { SETTLE_TIMEOUT_IF_INTERRUPTED } else { SETTLE_TIMEOUT })
    };
    if read.is_none() {
        // The error is known. This read updates the steps.
        let _ = read_back(settle(), approval, steps, true).await;
    }
    let settle = settle();
    join_all(steps.iter_mut().map(|step| step.put_back(&settle, approval))).await;
    let failed = [written, read].into_iter().flatten().find_map(Result::err);
    Err(match failed {
        Some(error) if error.kind() != Kind::Interrupted && interrupt.came() => interrupted().because(error),
        Some(error) => error,
        None => interrupted(),
    })
}

pub(super) fn interrupted() -> Error {
    Error::interrupted("interrupted while tags were written")
        .hint("the report shows the state of each tag; run the same command again to continue")
}

/// Writes the tags that are due, and records each in the journal first. If time has passed since the tags
/// were read, immutable tags are read again, too.
async fn write_due(
    registry: &Registry,
    approval: &Approval,
    release: &Candidate,
    steps: &mut [Step],
    journal: &mut Journal,
    time_has_passed: bool,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    if time_has_passed {
        let fresh = steps.iter_mut().filter(|step| step.is_due() && step.kind == TagKind::Immutable);
        let seen = join_all(fresh.map(|step| step.check_unchanged(registry, approval))).await;
        seen.into_iter().collect::<Result<(), _>>()?;
    }
    let due = steps.iter_mut().filter(|step| step.is_due());
    let (mut immutable, mut forward): (Vec<_>, Vec<_>) =
        due.partition(|step| step.kind == TagKind::Immutable);
    stop_if_interrupted(interrupt)?;
    journal.writing(immutable.iter().map(|step| step.named()))?;
    let (written, seen) = join(
        join_all(immutable.iter_mut().map(|step| step.write(registry, approval, release, interrupt))),
        join_all(forward.iter_mut().map(|step| step.check_unchanged(registry, approval))),
    )
    .await;
    written.into_iter().chain(seen).collect::<Result<(), _>>()?;
    stop_if_interrupted(interrupt)?;
    forward.retain(|step| step.is_due());
    journal.writing(forward.iter().map(|step| step.named()))?;
    let written =
        join_all(forward.iter_mut().map(|step| step.write(registry, approval, release, interrupt))).await;
    written.into_iter().collect()
}

fn stop_if_interrupted(interrupt: &Interrupt) -> Result<(), Error> {
    if interrupt.came() { Err(interrupted()) } else { Ok(()) }
}

/// Reads back the tags that were written, or may have been written.
async fn read_back(
    registry: Registry,
    approval: &Approval,
    steps: &mut [Step],
    failed: bool,
) -> Result<(), Error> {
    let touched = steps.iter_mut().filter(|step| step.written != Written::No);
    let read = join_all(touched.map(|step| step.read_back(&registry, approval, failed))).await;
    read.into_iter().collect()
}

impl Step {
    pub(super) fn plan(
        found: CurrentTag,
        approval: &Approval,
        old: &BTreeMap<Tag, Old>,
        allow: &Allowances,
        adopt: &[Digest],
    ) -> Self {
        let CurrentTag { tag, kind, raw, before, unverified } = found;
        let expected = old.get(&tag).copied().unwrap_or_default();
        let withdrawn = matches!(before, Before::Withdrawn { .. });
        let before_version =
            if let Before::Release { version, .. } = &before { version.clone() } else { None };
        let deleted = matches!(before, Before::Deleted { .. });
        let adopted = raw.as_ref().map(|raw| raw.digest).filter(|digest| adopt.contains(digest));
        let allow = Allowances { adopt: adopted.or(allow.adopt), ..*allow };
        let plan = moves::plan(approval, &tag, kind, &before, expected, &allow);
        let allowed = plan.as_ref().ok().and_then(|plan| plan.allowed());
        let (action, refusal) = match plan {
            Ok(Move::Create) => (Action::Created, None),
            Ok(Move::Replace | Move::Rollback | Move::Adopt) => (Action::Moved, None),
            Ok(Move::Keep) => (Action::Unchanged, None),
            Err(refusal) if refusal.0.is_no_failure() => (Action::Skipped, Some(refusal)),
            Err((reason, detail)) => {
                let why = unverified.filter(|why| reason == Reason::TagUnverified && !why.is_empty());
                let why = why.map(|why| format!(" ({why})")).unwrap_or_default();
                (Action::Refused, Some((reason, format!("{detail}{why}"))))
            }
        };
        let before = raw.as_ref().map(|raw| raw.digest);
        let moves = matches!(action, Action::Created | Action::Moved);
        let after = if moves { Some(approval.digest()) } else { before };
        let report =
            TagReport { tag, before, before_version, after, action, allowed, refusal, left_withdrawn: false };
        let written = Written::No;
        Self { kind, raw, withdrawn, deleted, written, report, successor: None, unsettled: None }
    }

    pub(super) fn tag(&self) -> (Tag, TagKind) {
        (self.report.tag.clone(), self.kind)
    }

    /// Whether the tag names this release at the end of the run.
    pub(super) fn names_the_release(&self) -> bool {
        self.is_due() || self.report.action == Action::Unchanged
    }

    /// Whether to search for a newer release before the tag moves.
    pub(super) fn may_pass_a_newer(&self, approval: &Approval) -> bool {
        // A build without a version replaces another one: the names of tags do not show which is newer.
        let names_tell = self.report.before.is_none() || self.deleted || approval.version().is_some();
        self.is_due() && (self.withdrawn || self.kind == TagKind::Newest && names_tell)
    }

    /// Whether the tag is to leave a release that the policy has withdrawn.
    pub(super) fn leaves_a_withdrawn_one(&self) -> bool {
        self.withdrawn && self.is_due()
    }

    /// The withdrawn image that the tag named before the run.
    pub(super) fn withdrawn_image(&self) -> Option<Digest> {
        self.report.before.filter(|_| self.withdrawn)
    }

    /// Does not move the tag, because there is a newer release. If the tag names a withdrawn release,
    /// it moves to the newer one later.
    pub(super) fn leave_to(&mut self, newer: Tag) {
        self.skip();
        self.report.refusal = Some((Reason::TagNotNewest, format!("`{newer}` is a newer release")));
        self.report.left_withdrawn = self.withdrawn;
        self.successor = Some(newer).filter(|_| self.withdrawn);
    }

    /// Does not move the tag, because it is unknown whether there is a newer release.
    pub(super) fn leave_unsettled(&mut self, why: Error) {
        self.skip();
        let detail = "it is not known whether a newer release should have it";
        self.report.refusal = Some((Reason::TagUnsettled, detail.to_owned()));
        self.unsettled = Some(why);
    }

    fn is_due(&self) -> bool {
        matches!(self.report.action, Action::Created | Action::Moved)
    }

    fn skip(&mut self) {
        self.report.action = Action::Skipped;
        self.report.allowed = None;
        self.report.after = self.report.before;
    }

    /// Marks the tag as not written.
    pub(super) fn leave(&mut self, dry_run: bool) {
        let report = &mut self.report;
        if matches!(report.action, Action::Created | Action::Moved) && !dry_run {
            report.action = Action::Skipped;
        }
        if report.action != Action::Unchanged {
            report.after = report.before;
        }
    }

    /// The tag, and the digest that it named before.
    fn named(&self) -> (&Tag, Option<Digest>) {
        (&self.report.tag, self.report.before)
    }

    fn reference(&self, approval: &Approval) -> Reference {
        approval.repository().at_tag(self.report.tag.clone())
    }

    /// Records that another client moved the tag.
    fn moved_by_other(&mut self, now: Option<Digest>, when: &str) -> Error {
        let shown = now.map_or("nothing".to_owned(), |now| now.to_string());
        let detail = format!("`{}` names {shown} {when}", self.report.tag);
        self.report.action = Action::Elsewhere;
        self.report.after = now;
        self.report.refusal = Some((Reason::TagRaced, detail.clone()));
        Error::undecided(format!("{detail} ({})", Reason::TagRaced)).hint(
            "another job moves the tag, or the registry answers from a cache: find out which, then promote again",
        )
    }

    /// Fails if the tag no longer names the image that was read before.
    async fn check_unchanged(&mut self, registry: &Registry, approval: &Approval) -> Result<(), Error> {
        let now = registry.digest_now(&self.reference(approval)).await?;
        if now == self.report.before {
            Ok(())
        } else if now == Some(approval.digest()) {
            // Another run promotes the same release.
            self.report.action = Action::Unchanged;
            Ok(())
        } else {
            Err(self.moved_by_other(now, "now, but named another image at first; it was not written"))
        }
    }

    async fn write(
        &mut self,
        registry: &Registry,
        approval: &Approval,
        release: &Candidate,
        interrupt: &Interrupt,
    ) -> Result<(), Error> {
        stop_if_interrupted(interrupt)?;
        self.written = Written::Tried;
        let (tag, before) = (&self.report.tag, self.report.before);
        tag_writer::write_approved(registry, approval, tag, before, release, interrupt).await?;
        self.written = Written::Confirmed;
        Ok(())
    }

    /// Reads the tag after it was written. If something has `failed`, a tag with
    /// the old image is not an error.
    ///
    /// Some registries answer from a cache for a while. So a tag whose write was confirmed is read a few
    /// times until it names the new image.
    async fn read_back(
        &mut self,
        registry: &Registry,
        approval: &Approval,
        failed: bool,
    ) -> Result<(), Error> {
        let reference = self.reference(approval);
        let mut delays = READ_BACK_PAUSES.iter();
        let confirmed = self.written == Written::Confirmed;
        let now = loop {
            match registry.digest_now(&reference).await {
                Ok(now) => match delays.next() {
                    Some(delay)
                        if confirmed && now == self.report.before && *delay < registry.time_left() =>
                    {
                        tokio::time::sleep(*delay).await;
                    }
                    _ => break now,
                },
                Err(error) => {
                    self.report.action = Action::Unknown;
                    self.report.after = None;
                    return Err(error.into());
                }
            }
        };
        self.report.after = now;
        if now == Some(approval.digest()) {
            Ok(())
        } else if now == self.report.before && failed {
            self.report.action = if confirmed { Action::Unknown } else { Action::Skipped };
            Ok(())
        } else {
            Err(self.moved_by_other(now, &format!("after it was written as {}", approval.digest())))
        }
    }

    /// Restores a mutable tag that existed before, if it may name the new image.
    async fn put_back(&mut self, registry: &Registry, approval: &Approval) {
        let Some(raw) = self.raw.as_ref().filter(|_| self.kind != TagKind::Immutable) else { return };
        let may_be_ours = match (self.written, self.report.action) {
            (Written::No, _) => false,
            (_, Action::Moved | Action::Unknown) => true,
            (Written::Confirmed, Action::Elsewhere) => self.report.after == self.report.before,
            _ => false,
        };
        if !may_be_ours {
            return;
        }
        let restore = Restore::new(approval.repository(), &self.report.tag, raw.clone(), approval.digest());
        let Ok(restored) = restore.put_back(registry).await else {
            self.report.action = Action::Unknown;
            self.report.after = None;
            return;
        };
        let (action, now) = match restored {
            Restored::Back => (Action::Restored, self.report.before),
            Restored::Elsewhere(now) if now == Some(approval.digest()) => (Action::Moved, now),
            Restored::Elsewhere(now) if now == self.report.before => match self.written {
                // This may be an old answer again, so the earlier result stays.
                Written::Confirmed => return,
                _ => (Action::Skipped, now),
            },
            Restored::Elsewhere(now) => {
                self.moved_by_other(now, "and could not be restored");
                return;
            }
        };
        self.report.action = action;
        self.report.after = now;
    }
}
