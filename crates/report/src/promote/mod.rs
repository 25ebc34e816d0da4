//! The result of `promote`.

pub(crate) mod json;
mod notes;
mod output;
mod refusal;
mod render;
mod skipped_release;
mod unapproved_image;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_types::printed_command::{PrintedCommand, UserOptions};
use quorate_types::reason::Reason;
use quorate_verify::policy::Verdict;
use quorate_verify::policy::decision::withdrawn_images::ReleaseImages;
use quorate_verify::policy::model::version::{MalformedVersionTag, ReleaseVersion};
use quorate_verify::policy::plan::adoption::ReleaseSign;
use quorate_verify::policy::plan::moves::TagMove;
use quorate_verify::policy::plan::release_tags::{ReleaseTag, ReleaseTags, TagChange};

#[cfg(test)]
pub(crate) use self::json::PromoteJson;
pub use self::json::render_promote_json;
pub use self::render::{render_promote_html, render_promote_markdown, render_promote_text};
use crate::anchor::LoggedReleaseReport;
use crate::attachments::AttachmentResult;
use crate::attest::AttachedBundleReport;
use crate::builder_report::BuilderReports;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.promote.v1+json";

/// The result of a promotion.
#[derive(Debug)]
pub struct PromoteReport {
    /// The verdict on the image.
    pub verdict: Verdict,
    /// The tags, in the order of the request.
    pub tags: Vec<TagReport>,
    /// The repository of the request. With `--to`, the verdict names the destination.
    pub source: Repository,
    /// The options for the commands in hints and notes.
    pub user_options: UserOptions,
    /// Whether the caller named the tags.
    pub are_tags_named: bool,
    /// The version in a candidate tag such as `git-v1.4.2`, if the caller names no tags and the votes no git tag.
    pub unvoted_version: Option<ReleaseVersion>,
    /// The git tag of the votes, if other text after its version keeps the release from having one.
    pub malformed_version_tag: Option<MalformedVersionTag>,
    /// Whether this was a dry run.
    pub dry_run: bool,
    /// What was copied from another repository.
    pub copied: Option<CopySummary>,
    /// The SBOMs, signatures and other attachments in the other repository.
    pub attachments: Vec<AttachmentResult>,
    /// The signed record of the promotion, with `--record`.
    pub record: Option<PromotionRecordOutcome>,
    /// The entry in each release log of the policy.
    pub logged_releases: Vec<LoggedReleaseReport>,
    /// The tags of single images that `--untag` names.
    pub untagged: Vec<UntagReport>,
    /// Why the promotion could not be finished.
    pub unfinished: Option<Error>,
    /// The address of the release page, percent-encoded.
    pub page_url: Option<String>,
    /// Version tags that still name the withdrawn release that a tag has left.
    pub tags_on_withdrawn_release: Vec<Tag>,
    /// Notes of the steps, such as a limit of the verdict.
    pub remarks: Vec<String>,
    /// Risks that the steps have found, which `--quiet` must not hide.
    pub risks: Vec<String>,
    /// If the release is not approved: tags such as `latest`, with the verdicts on the images that they still name.
    pub unmoved_tags: Vec<(Tag, Verdict)>,
    pub builder_reports: BuilderReports,
    pub marks: RollbackMarks,
}

/// The marks that `--allow-rollback` has written, or would write.
#[derive(Debug, Default)]
pub struct RollbackMarks {
    /// The releases that tags leave or pass over.
    pub left_releases: Vec<Digest>,
    /// Why one of these releases may lack its mark.
    pub failure: Option<Error>,
    /// Why the promoted release may keep its own mark.
    pub end_failure: Option<Error>,
}

/// The result for one tag.
#[derive(Debug)]
pub struct TagReport {
    /// The tag.
    pub tag: Tag,
    /// The image that the tag named before.
    pub before: Option<Digest>,
    /// The version of that image, if its votes state one.
    pub before_version: Option<ReleaseVersion>,
    /// Whether that image is an approved release that the tag accepts.
    pub is_before_approved: bool,
    /// The image that the tag names now. Meaningless if the action is `Unknown`.
    pub after: Option<Digest>,
    /// In a dry run, the image on which the real run would leave the tag. Otherwise it equals `after`.
    pub after_real_run: Option<Digest>,
    /// The version of that image, if the plan gives it the tag.
    pub after_version: Option<ReleaseVersion>,
    /// The action. It is about the promoted release, so a tag that moves to a newer one counts as skipped.
    pub action: TagAction,
    /// The option that allowed the move: `rollback` or `adopt`.
    pub allowed: Option<&'static str>,
    /// Why the tag does not name the release.
    pub refusal: Option<(Reason, String)>,
    /// Whether the plan moves the tag to a newer release than this one.
    pub is_passed_to_newer_release: bool,
    /// Whether the tag moved from a withdrawn release to a newer release than this one.
    pub has_left_withdrawn_release: bool,
    /// The image that the tag named before, if the policy does not approve it.
    pub unapproved_before: Option<UnapprovedImage>,
    /// The newer release, if the tag is refused because it is behind that release.
    pub skipped_release: Option<SkippedRelease>,
}

/// What was copied from another repository. Content that was already there is not counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopySummary {
    /// The other repository.
    pub from: Repository,
    /// The number of images.
    pub images: usize,
    /// The number of votes and attestations.
    pub attestations: usize,
}

/// The signed record of a promotion.
#[derive(Debug)]
pub enum PromotionRecordOutcome {
    /// Not signed, because this is a dry run.
    Planned,
    /// The signer attached this record before.
    Already {
        /// The digest of the earlier bundle.
        bundle: Digest,
        /// The verified time of the signature.
        time: Option<Timestamp>,
    },
    /// Signed and attached.
    Attached {
        /// The digest of the bundle.
        bundle: Digest,
        /// The verified time of the signature.
        time: Option<Timestamp>,
        /// The entry in the transparency log.
        log_index: Option<u64>,
        /// The place in the registry.
        attached: AttachedBundleReport,
    },
}

/// The action on a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagAction {
    /// The tag is new and names the release.
    Created,
    /// The tag moved to the release.
    Moved,
    /// The tag named the release before.
    Unchanged,
    /// A rule does not allow the move.
    Refused,
    /// The tag was not written.
    Skipped,
    /// The tag was moved, and then moved back.
    Restored,
    /// Another job moved the tag to another image.
    Elsewhere,
    /// The tag was written, but could not be read afterwards.
    Unknown,
}

/// The result for a tag that `--untag` names.
#[derive(Debug)]
pub struct UntagReport {
    /// The tag.
    pub tag: Tag,
    /// The result.
    pub removal: TagRemoval,
}

/// Whether a tag was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagRemoval {
    /// The tag was removed; the image is still there.
    Done,
    /// Not removed, because this is a dry run.
    Planned,
    /// The tag did not exist.
    Absent,
    /// The tag was not removed, with the reason.
    Kept(String),
}

/// The outcome of a promotion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PromotionOutcome {
    /// At least one tag moved, and no tag was refused.
    Moved,
    /// No tag had to move.
    Unchanged,
    /// The image or a tag was refused, and nothing was written.
    Refused,
    /// The promotion could not be finished.
    Undecided,
}

impl TagAction {
    /// The action as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Moved => "moved",
            Self::Unchanged => "unchanged",
            Self::Refused => "refused",
            Self::Skipped => "skipped",
            Self::Restored => "restored",
            Self::Elsewhere => "elsewhere",
            Self::Unknown => "unknown",
        }
    }
}

impl PromotionOutcome {
    /// The outcome as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Moved => "moved",
            Self::Unchanged => "unchanged",
            Self::Refused => "refused",
            Self::Undecided => "undecided",
        }
    }

    /// Whether the promotion succeeded.
    pub fn is_success(self) -> bool {
        matches!(self, Self::Moved | Self::Unchanged)
    }
}

impl TagRemoval {
    /// The result as in JSON.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Done => "removed",
            Self::Planned => "planned",
            Self::Absent => "absent",
            Self::Kept(_) => "kept",
        }
    }
}

impl TagReport {
    /// Whether the move needs `--allow-rollback`.
    fn is_rollback(&self) -> bool {
        self.allowed == TagMove::Rollback.required_allowance()
    }

    /// Whether the mark of a rollback keeps the tag away from the release.
    pub fn is_kept_by_mark(&self) -> bool {
        matches!(self.refusal, Some((Reason::TagRolledBack, _)))
    }

    /// Whether the move needs `--adopt`.
    fn is_adoption(&self) -> bool {
        self.allowed == TagMove::Adopt.required_allowance()
    }

    /// Whether the tag names the release, or would do so without `--dry-run`.
    pub fn points_to_release(&self) -> bool {
        matches!(self.action, TagAction::Created | TagAction::Moved | TagAction::Unchanged)
    }

    /// Whether the promotion leaves the tag on a new image of its plan, or would do so without `--dry-run`.
    pub fn is_written(&self) -> bool {
        (self.points_to_release() || self.is_passed_to_newer_release) && self.after_real_run != self.before
    }

    /// Whether the tag names another image now, or may do so.
    fn is_changed(&self) -> bool {
        self.action == TagAction::Unknown || self.is_written() && self.after != self.before
    }

    /// Whether that image is a release that the request does not name.
    fn moves_to_newer_release(&self) -> bool {
        self.is_passed_to_newer_release && self.is_written()
    }
}

impl PromoteReport {
    /// A report without tags.
    pub fn new(verdict: Verdict, dry_run: bool) -> Self {
        Self {
            source: verdict.repository.clone(),
            user_options: UserOptions::default(),
            verdict,
            tags: Vec::new(),
            are_tags_named: false,
            unvoted_version: None,
            malformed_version_tag: None,
            dry_run,
            copied: None,
            attachments: Vec::new(),
            record: None,
            logged_releases: Vec::new(),
            untagged: Vec::new(),
            unfinished: None,
            page_url: None,
            tags_on_withdrawn_release: Vec::new(),
            remarks: Vec::new(),
            risks: Vec::new(),
            unmoved_tags: Vec::new(),
            builder_reports: BuilderReports::default(),
            marks: RollbackMarks::default(),
        }
    }

    /// Adds the work of an earlier attempt of the same run, which this attempt found already done.
    pub fn merge_earlier_attempt(mut self, earlier: Option<Self>) -> Self {
        let Some(earlier) = earlier else { return self };

        for earlier_tag in earlier.tags {
            let Some(tag) = self.tags.iter_mut().find(|tag| tag.tag == earlier_tag.tag) else {
                // After a change of the policy, this attempt may be refused, or plan other tags.
                if earlier_tag.is_changed() {
                    self.tags.push(earlier_tag);
                }
                continue;
            };
            if tag.action == TagAction::Unchanged
                && earlier_tag.before != tag.before
                && earlier_tag.action != TagAction::Elsewhere
            {
                tag.action = if earlier_tag.before.is_some() { TagAction::Moved } else { TagAction::Created };
                tag.before = earlier_tag.before;
                tag.before_version = earlier_tag.before_version;
                tag.allowed = earlier_tag.allowed;
                tag.unapproved_before = earlier_tag.unapproved_before;
            } else if tag.action == TagAction::Skipped
                && earlier_tag.moves_to_newer_release()
                && earlier_tag.after == tag.after
                && !self.dry_run
            {
                *tag = earlier_tag;
            }
        }

        if let Some(record @ PromotionRecordOutcome::Attached { .. }) = earlier.record {
            self.record = Some(record);
        }
        if self.logged_releases.is_empty() {
            self.logged_releases = earlier.logged_releases;
        }
        if self.marks.left_releases.is_empty() && self.marks.failure.is_none() {
            self.marks = RollbackMarks { end_failure: self.marks.end_failure, ..earlier.marks };
        }
        if self.copied.is_none() {
            self.copied = earlier.copied;
            self.attachments = earlier.attachments;
        }
        self
    }

    /// Whether the run has written a tag, a record or a copy, or has reached a release log.
    pub fn has_written(&self) -> bool {
        let has_record = matches!(self.record, Some(PromotionRecordOutcome::Attached { .. }));
        let has_other_result = has_record || self.copied.is_some() || !self.logged_releases.is_empty();
        !self.dry_run && (has_other_result || self.tags.iter().any(TagReport::is_changed))
    }

    /// The outcome, from the verdict and the tags.
    pub fn outcome(&self) -> PromotionOutcome {
        if self.unfinished.is_some() {
            PromotionOutcome::Undecided
        } else if self.verdict.approval().is_none()
            || self.tags.iter().any(|tag| tag.action == TagAction::Refused)
            || self.has_no_requested_tag()
            || self.has_missed_its_version()
        {
            PromotionOutcome::Refused
        } else if self.tags.iter().any(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved)) {
            PromotionOutcome::Moved
        } else {
            PromotionOutcome::Unchanged
        }
    }

    /// Whether the promotion was refused, and its version only waits for the votes of other builders.
    pub fn is_pending(&self) -> bool {
        self.outcome() == PromotionOutcome::Refused && quorate_verify::unread_votes::is_pending(&self.verdict)
    }

    /// Whether nothing has moved, and a tag stays on a newer release, from which a rollback would take it.
    pub fn needs_rollback_to_move(&self) -> bool {
        let stays = |tag: &TagReport| {
            matches!(tag.refusal, Some((Reason::TagNotNewest, _))) && !tag.is_passed_to_newer_release
        };
        self.outcome() == PromotionOutcome::Unchanged
            && self.tags.iter().any(stays)
            && !self.tags.iter().any(TagReport::is_written)
    }

    /// The first tag that a rule does not allow to move. Then no tag is written.
    pub fn find_refused_tag(&self) -> Option<&TagReport> {
        self.tags.iter().find(|tag| tag.action == TagAction::Refused)
    }

    /// Whether none of the tags that the user named can name the release, for example because all name newer releases.
    /// Moving a tag from a withdrawn release to a newer one counts as a success.
    fn has_no_requested_tag(&self) -> bool {
        self.are_tags_named
            && !self.tags.iter().any(|tag| tag.points_to_release() || tag.has_left_withdrawn_release)
    }

    /// Whether the candidate of a version gets no tag, because its votes do not state the version, or not in a known form.
    pub fn has_missed_its_version(&self) -> bool {
        let stays_on_version =
            |tag: &TagReport| tag.action == TagAction::Skipped && tag.before_version.is_some();
        (self.unvoted_version.is_some() || self.malformed_version_tag.is_some())
            && self.tags.iter().all(stays_on_version)
    }

    /// The tags of the request that name the release now.
    pub fn tags_on_release(&self) -> Vec<&str> {
        let is_on_release = |tag: &&TagReport| {
            tag.points_to_release() && !(self.dry_run && tag.action != TagAction::Unchanged)
        };
        self.tags.iter().filter(is_on_release).map(|tag| tag.tag.as_str()).collect()
    }

    /// Whether a CI job may use the release: it has all tags that the user named, or without such tags, at least one tag
    /// of the policy.
    pub fn is_released(&self) -> bool {
        let tag_count = self.tags_on_release().len();
        let has_enough_tags = if self.are_tags_named { tag_count == self.tags.len() } else { tag_count > 0 };
        has_enough_tags && self.outcome().is_success()
    }

    /// The tags that point to the release after this plan, or would if no other tag blocked it.
    pub fn to_release_tags(&self) -> ReleaseTags {
        let to_release_tag = |tag: &TagReport| {
            let change = match tag.action {
                TagAction::Unchanged => TagChange::Keep,
                TagAction::Created => TagChange::Create,
                TagAction::Moved if tag.is_before_approved => TagChange::Advance,
                TagAction::Moved if tag.allowed.is_some() => TagChange::Adopt(tag.before?),
                TagAction::Moved => TagChange::Replace(tag.before?),
                _ => return None,
            };
            Some(ReleaseTag::new(self.verdict.approval()?, tag.tag.clone(), change))
        };
        ReleaseTags(self.tags.iter().filter_map(to_release_tag).collect())
    }

    /// Whether a tag such as `1.4` is immutable only because the policy has no tag rules.
    pub fn is_frozen_release_line(&self, tag: &Tag) -> bool {
        self.verdict.approval().is_some_and(|approval| approval.is_frozen_line_tag(tag))
    }
}

/// An approved release that is newer than the promoted one, and lacks a tag that accepts it.
#[derive(Debug, Clone)]
pub struct SkippedRelease {
    /// The tag under which the release was found.
    pub tag: Tag,
    pub digest: Digest,
    /// The promotion that gives the release its missing tags.
    pub promotion: PrintedCommand,
}

/// An unapproved image under a tag.
#[derive(Debug, Clone)]
pub struct UnapprovedImage {
    digest: Digest,
    images: ReleaseImages,
    /// The name of the release, if its votes or a version tag show that the image is one.
    release_name: Option<String>,
    sign: ReleaseSign,
    /// The version tag by which `--adopt previous` lets a tag leave the image.
    previous_version_tag: Option<Tag>,
    /// Whether the image is only refused under this tag, so that it needs no repair.
    belongs_to_other_rule: bool,
    /// Whether the image has its quorum, so that no tag is advised to leave it for an older release.
    only_lacks_log_entry: bool,
    /// Why the image is not approved.
    pub cause: String,
    repair: Option<String>,
}
