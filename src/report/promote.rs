//! The result of `promote`.

use std::fmt::Write as _;

use jiff::Timestamp;
use serde_json::Value;

use super::anchor::{LoggedReleaseJson, LoggedReleaseReport};
use super::attachments::{self, AttachmentJson, AttachmentResult};
use super::attest::AttachedBundleReport;
use super::document::{ReportTable, TableCell, VerdictDocument};
use super::html::{HtmlWriter, format_page_title};
use super::json::{ErrorJson, json_types, to_json_document, to_json_value, to_optional_string};
use super::render::{RenderReport, StepOutputs};
use super::style::{
    ReportHeadline, ResultTone, TextStyle, format_count, format_short_digest, push_wrapped_line,
    shorten_digests,
};
use super::verify::{VerdictJson, to_verdict_json, verdict_step_outputs};
use super::{markdown, text, verdict};
pub use crate::compat::renamed::report::promote::*;
use crate::error::Error;
use crate::oci::{Digest, Repository, Tag};
use crate::policy::version::ReleaseVersion;
use crate::policy::{TagKind, Verdict};
use crate::reason::Reason;
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.promote.v1+json";

/// The tag rules for a policy in which `1.4` and `1` follow the newest release.
pub const RELEASE_LINE_RULES_HINT: &str = "without tag rules, a version tag never moves. If `1.4` and `1` should follow the newest release, \
     add all tag rules of the image to the policy:\n\
     [[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n\
     [[image.tag]]\nname = \"{major}.{minor}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"{major}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"latest\"\nrule = \"newest\"";

/// The result of a promotion.
#[derive(Debug)]
pub struct PromoteReport {
    /// The verdict on the image.
    pub verdict: Verdict,
    /// The tags, in the order of the request.
    pub tags: Vec<TagReport>,
    /// Whether the caller named the tags.
    pub(crate) are_tags_named: bool,
    /// Whether this was a dry run.
    pub dry_run: bool,
    /// What was copied from another repository.
    pub copied: Option<CopySummary>,
    /// The SBOMs, signatures and other attachments in the other repository.
    pub(crate) attachments: Vec<AttachmentResult>,
    /// The signed record of the promotion, with `--record`.
    pub record: Option<PromotionRecordOutcome>,
    /// The entry in each release log of the policy.
    pub anchored: Vec<LoggedReleaseReport>,
    /// The tags of single images that `--untag` names.
    pub untagged: Vec<UntagReport>,
    /// Why the promotion could not be finished.
    pub unfinished: Option<Error>,
    /// The address of the release page, percent-encoded.
    pub(crate) page_url: Option<String>,
    /// Version tags that still name the withdrawn release that a tag has left.
    pub(crate) tags_on_withdrawn_release: Vec<Tag>,
    /// Notes of the steps, such as a limit of the verdict.
    pub(crate) remarks: Vec<String>,
}

/// The result for one tag.
#[derive(Debug)]
pub struct TagReport {
    /// The tag.
    pub tag: Tag,
    /// The image that the tag named before.
    pub before: Option<Digest>,
    /// The version of that image, if its votes state one.
    pub(crate) before_version: Option<ReleaseVersion>,
    /// The image that the tag names now. Meaningless if the action is `Unknown`.
    pub after: Option<Digest>,
    /// The action.
    pub action: TagAction,
    /// The option that allowed the move: `rollback` or `adopt`.
    pub allowed: Option<&'static str>,
    /// Why the tag does not name the release.
    pub refusal: Option<(Reason, String)>,
    /// Whether the tag moved from a withdrawn release to a newer release than this one.
    pub(crate) has_left_withdrawn_release: bool,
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

impl PromotionRecordOutcome {
    /// The record as in JSON and in the journal.
    pub fn to_json(&self) -> Value {
        to_json_value(to_record_json(self))
    }

    /// Problems that did not stop the promotion.
    pub fn notes(&self) -> &[String] {
        if let Self::Attached { attached, .. } = self { &attached.notes } else { &[] }
    }

    fn format_line(&self) -> String {
        match self {
            Self::Planned => "- record  would be signed and attached".to_owned(),
            Self::Already { bundle, time } => {
                let signed = time.map(|time| format!(" {time}")).unwrap_or_default();
                format!("= record  signed before{signed}, bundle {}", format_short_digest(bundle))
            }
            Self::Attached { bundle, attached, .. } => {
                format!(
                    "✓ record  signed and attached ({}), bundle {}",
                    attached.place,
                    format_short_digest(bundle)
                )
            }
        }
    }
}

impl CopySummary {
    fn format_line(&self) -> String {
        let attestations = format_count(self.attestations, "attestation");
        format!("copied {} and {attestations} from {}", format_count(self.images, "image"), self.from)
    }
}

impl TagReport {
    /// Whether the tag names the release, or would do so without `--dry-run`.
    fn points_to_release(&self) -> bool {
        matches!(self.action, TagAction::Created | TagAction::Moved | TagAction::Unchanged)
    }

    /// The tag as in JSON and in the journal.
    pub fn to_json(&self) -> Value {
        to_json_value(to_tag_json(self))
    }
}

impl PromoteReport {
    /// A report without tags.
    pub fn new(verdict: Verdict, dry_run: bool) -> Self {
        Self {
            verdict,
            tags: Vec::new(),
            are_tags_named: false,
            dry_run,
            copied: None,
            attachments: Vec::new(),
            record: None,
            anchored: Vec::new(),
            untagged: Vec::new(),
            unfinished: None,
            page_url: None,
            tags_on_withdrawn_release: Vec::new(),
            remarks: Vec::new(),
        }
    }

    /// Adds the work of an earlier attempt of the same run, which this attempt found already done.
    pub(crate) fn merge_earlier_attempt(mut self, earlier: Option<Self>) -> Self {
        let Some(earlier) = earlier else { return self };
        for tag in &mut self.tags {
            let Some(earlier_tag) = earlier.tags.iter().find(|earlier_tag| earlier_tag.tag == tag.tag) else {
                continue;
            };
            if tag.action == TagAction::Unchanged
                && earlier_tag.before != tag.before
                && earlier_tag.action != TagAction::Elsewhere
            {
                tag.action = if earlier_tag.before.is_some() { TagAction::Moved } else { TagAction::Created };
                (tag.before, tag.before_version) = (earlier_tag.before, earlier_tag.before_version.clone());
            }
        }
        if let Some(record @ PromotionRecordOutcome::Attached { .. }) = earlier.record {
            self.record = Some(record);
        }
        if let (Some(copied), Some(earlier_copy)) = (&mut self.copied, earlier.copied) {
            copied.images += earlier_copy.images;
            copied.attestations += earlier_copy.attestations;
        }
        attachments::include_earlier_copies(&mut self.attachments, &earlier.attachments);
        self
    }

    /// The outcome, from the verdict and the tags.
    pub fn outcome(&self) -> PromotionOutcome {
        if self.unfinished.is_some() {
            PromotionOutcome::Undecided
        } else if self.verdict.approval().is_none()
            || self.tags.iter().any(|tag| tag.action == TagAction::Refused)
            || self.has_no_requested_tag()
        {
            PromotionOutcome::Refused
        } else if self.tags.iter().any(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved)) {
            PromotionOutcome::Moved
        } else {
            PromotionOutcome::Unchanged
        }
    }

    /// The result in words.
    fn headline(&self) -> ReportHeadline {
        if let Some((why, _)) = verdict::refusal_reason_and_hint(&self.verdict) {
            let mark = verdict::verdict_headline(&self.verdict).mark;
            return ReportHeadline::new(mark, format!("not promoted: {why}"));
        }
        let has_tag = self.tags.iter().any(TagReport::points_to_release);
        match (self.outcome(), self.find_refused_tag()) {
            (PromotionOutcome::Undecided, _) => ReportHeadline::new(ResultTone::Pending, "not finished"),
            (PromotionOutcome::Refused, Some(TagReport { tag, .. })) => {
                ReportHeadline::new(ResultTone::Bad, format!("not promoted: `{tag}` cannot move"))
            }
            (PromotionOutcome::Refused, None) => {
                ReportHeadline::new(ResultTone::Bad, "not promoted: no tag can name this release")
            }
            _ if !has_tag => ReportHeadline::new(ResultTone::Good, "approved, without a tag"),
            (PromotionOutcome::Moved, _) if self.dry_run => {
                ReportHeadline::new(ResultTone::Good, "can be promoted (dry run)")
            }
            (PromotionOutcome::Moved, _) => ReportHeadline::new(ResultTone::Good, "promoted"),
            (PromotionOutcome::Unchanged, _) => ReportHeadline::new(ResultTone::Good, "already promoted"),
        }
    }

    /// The first tag that a rule does not allow to move. Then no tag is written.
    pub(crate) fn find_refused_tag(&self) -> Option<&TagReport> {
        self.tags.iter().find(|tag| tag.action == TagAction::Refused)
    }

    /// Whether none of the tags that the user named can name the release, for example because all name newer releases.
    /// Moving a tag from a withdrawn release to a newer one counts as a success.
    fn has_no_requested_tag(&self) -> bool {
        self.are_tags_named
            && !self.tags.iter().any(|tag| tag.points_to_release() || tag.has_left_withdrawn_release)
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
    pub(crate) fn is_released(&self) -> bool {
        let tag_count = self.tags_on_release().len();
        let has_enough_tags = if self.are_tags_named { tag_count == self.tags.len() } else { tag_count > 0 };
        has_enough_tags && self.outcome().is_success()
    }

    /// Whether a tag such as `1.4` is immutable only because the policy has no tag rules.
    pub fn is_frozen_release_line(&self, tag: &Tag) -> bool {
        self.verdict.approval().is_some_and(|approval| approval.is_frozen_line_tag(tag))
    }

    /// Notes on tags that moved.
    pub fn notes(&self) -> Vec<String> {
        let Some(approval) = self.verdict.approval() else { return Vec::new() };
        let mut notes = self.remarks.clone();
        notes.extend(attachments::describe_skipped_attachments(&self.attachments));
        for version in approval.pending_versions() {
            notes.push(format!(
                "{version} has the same image, but no quorum, so it got no tag; to wait for its votes, add \
                 `--wait` and `--expect-commit`"
            ));
        }
        if let Some(line) = approval.suggest_git_tags_setting() {
            notes.push(format!(
                "the policy reads no version from the git tag of the votes; if the tag is for this image, add: {line}"
            ));
        }
        let has_moved = |tag: &&TagReport| matches!(tag.action, TagAction::Created | TagAction::Moved);
        let moved: Vec<&Tag> = self.tags.iter().filter(has_moved).map(|tag| &tag.tag).collect();
        if let Some(tag) = moved.iter().find(|tag| approval.is_frozen_line_tag(tag)) {
            notes.push(format!("`{tag}` will always name this release: {RELEASE_LINE_RULES_HINT}"));
        }
        let newest = moved.iter().find(|tag| approval.permitted_tag_kind(tag) == Some(TagKind::Newest));
        let version = self.tags.iter().find_map(|tag| ReleaseVersion::from_tag(&tag.tag));
        if let (Some(newest), Some(version), None) =
            (newest, version, newest.and_then(|tag| approval.version_for(tag)))
        {
            notes.push(format!(
                "`{newest}` follows the order of commits, because too few votes state a git tag; for the order of \
                 versions, run `quorate attest` with `--ref refs/tags/v{version}`"
            ));
        }
        if self.tags.is_empty() {
            let git_ref = self.verdict.git_ref.as_deref().unwrap_or("no git ref");
            notes.push(format!(
                "no tag moved: the policy has no tag for this release (its votes name {git_ref})"
            ));
        }
        if !self.tags_on_withdrawn_release.is_empty() {
            let tags: Vec<String> =
                self.tags_on_withdrawn_release.iter().map(|tag| format!("`{tag}`")).collect();
            notes.push(format!(
                "these tags still name the withdrawn release, and `verify` refuses them: {}",
                tags.join(", ")
            ));
        }
        notes.extend(self.anchored.iter().flat_map(|anchored| anchored.notes.clone()));
        if self.anchored.is_empty() {
            return notes;
        }
        // A release log determines which release a tag should name.
        for tag in self.tags.iter().filter(|tag| tag.allowed == Some("rollback")) {
            notes.push(format!(
                "`verify` refuses `{0}` until the newer release is withdrawn: `quorate policy withdraw {1}@{2}` prints \
                 the lines for the policy",
                tag.tag,
                self.verdict.repository,
                tag.before.map_or_else(String::new, |before| before.to_string())
            ));
        }
        let is_mutable =
            |tag: &Tag| !matches!(approval.permitted_tag_kind(tag), None | Some(TagKind::Immutable));
        let mutable_tags = approval.release_tags().into_iter().filter(is_mutable);
        let omitted_tags: Vec<String> = mutable_tags
            .filter(|tag| !self.tags.iter().any(|requested| requested.tag == *tag))
            .map(|tag| format!("`{tag}`"))
            .collect();
        if !omitted_tags.is_empty() {
            notes.push(format!(
                "the policy also gives this release {}: if it is the newest release, `verify` refuses these tags in ten \
                 minutes; promote it without `--tag`",
                omitted_tags.join(", ")
            ));
        }
        notes
    }

    /// The release that a tag names: its version, or the first digits of its digest.
    fn format_release_for_tag(&self, tag: &TagReport) -> String {
        let approval = self.verdict.approval();
        let version = approval
            .and_then(|approval| approval.release_order_for(&tag.tag))
            .and_then(|(version, _)| version);
        version.map_or_else(|| format_short_digest(self.verdict.digest), |version| version.to_string())
    }

    /// The symbol of a tag and its result in words.
    fn describe_tag_result(&self, tag: &TagReport) -> (&'static str, String) {
        let before = tag
            .before_version
            .as_ref()
            .map(ToString::to_string)
            .or_else(|| tag.before.map(format_short_digest));
        let stays = before.as_ref().map_or("not written".to_owned(), |before| format!("stays on {before}"));
        let why = tag
            .refusal
            .as_ref()
            .map(|(reason, detail)| (*reason, shorten_digests(&to_printable_line(detail))));
        match (tag.action, why) {
            (TagAction::Created | TagAction::Moved | TagAction::Skipped, None)
                if self.find_refused_tag().is_some() =>
            {
                let refused =
                    self.find_refused_tag().map(|refused| refused.tag.to_string()).unwrap_or_default();
                ("·", format!("not written, because `{refused}` cannot move"))
            }
            (TagAction::Created, _) => ("✓", "new".to_owned()),
            (TagAction::Moved, _) => {
                ("✓", format!("{} → {}", before.unwrap_or_default(), self.format_release_for_tag(tag)))
            }
            (TagAction::Unchanged, _) => ("=", "already names this release".to_owned()),
            (TagAction::Restored, _) => ("✗", format!("moved back to {}", before.unwrap_or_default())),
            // The tag moved to a newer release.
            (TagAction::Skipped, Some((_, detail))) if tag.after != tag.before => ("✓", detail),
            (TagAction::Skipped, Some((Reason::TagNotNewest, _))) if self.is_older_than(tag) => {
                ("=", format!("{stays}, which is newer"))
            }
            (TagAction::Skipped, Some((reason, detail))) => ("=", format!("{stays}: {detail} ({reason})")),
            (TagAction::Skipped, None) => ("·", "not written".to_owned()),
            (TagAction::Unknown, _) => ("✗", "unknown: the registry did not return the tag".to_owned()),
            (TagAction::Elsewhere | TagAction::Refused, Some((reason, detail))) => {
                ("✗", format!("cannot move: {detail} ({reason})"))
            }
            (TagAction::Elsewhere | TagAction::Refused, None) => ("✗", "cannot move".to_owned()),
        }
    }

    /// Whether the tag names a release with a higher version.
    fn is_older_than(&self, tag: &TagReport) -> bool {
        let ours = self.verdict.approval().and_then(|approval| approval.version_for(&tag.tag));
        tag.before_version.as_ref() > ours
    }

    /// The verdict under the headline of the promotion.
    pub(super) fn to_document(&self) -> VerdictDocument<'_> {
        VerdictDocument { headline: self.headline(), ..VerdictDocument::from_verdict(&self.verdict) }
    }

    /// The action on each tag, and the images that it names.
    pub(super) fn to_tag_table(&self) -> ReportTable {
        let mut rows = vec![["tag", "action", "now", "before"].map(TableCell::plain).to_vec()];
        for tag in &self.tags {
            let image = |digest: Option<Digest>| {
                digest.as_ref().map_or_else(|| TableCell::plain("nothing"), TableCell::code)
            };
            let planned = if self.dry_run { " (dry run)" } else { "" };
            let allowed = tag.allowed.map(|allowed| format!(" (allowed: {allowed})")).unwrap_or_default();
            let (reason, detail) =
                tag.refusal.clone().map(|(reason, detail)| (reason.code(), detail)).unzip();
            let action = TableCell {
                reason,
                detail,
                ..TableCell::plain(format!("{}{planned}{allowed}", tag.action.as_str()))
            };
            let now = if tag.action == TagAction::Unknown {
                TableCell::plain("not known")
            } else {
                image(tag.after)
            };
            rows.push(vec![TableCell::code(&tag.tag), action, now, image(tag.before)]);
        }
        for UntagReport { tag, removal } in &self.untagged {
            rows.push(vec![
                TableCell::code(tag),
                TableCell::plain(removal.as_str()),
                TableCell::default(),
                TableCell::default(),
            ]);
        }
        ReportTable(rows)
    }

    /// The steps other than moving tags, one line each.
    pub(super) fn describe_other_steps(&self) -> impl Iterator<Item = String> {
        let copied = self.copied.iter().map(CopySummary::format_line);
        copied
            .chain(self.record.iter().map(PromotionRecordOutcome::format_line))
            .chain(self.anchored.iter().map(LoggedReleaseReport::format_line))
    }
}

/// The result as text: the headline, the votes, then the tags.
pub fn render_promote_text(report: &PromoteReport, style: TextStyle) -> String {
    let mut text = text::render_document_text(&report.to_document(), &report.verdict.repository, style);
    let steps: Vec<String> = report.describe_other_steps().collect();
    if !report.tags.is_empty() || !steps.is_empty() {
        text.push('\n');
    }
    for step in steps {
        let _ = writeln!(text, "{step}");
    }
    attachments::render_attachments_text(&mut text, 0, &report.attachments);
    let width = report.tags.iter().map(|tag| tag.tag.as_str().len()).max().unwrap_or(0);
    for tag in &report.tags {
        let (symbol, line) = report.describe_tag_result(tag);
        let allowed = match tag.allowed {
            Some("rollback") => " (`--allow-rollback`)",
            Some(_) => " (`--adopt`)",
            None => "",
        };
        let painted = match symbol {
            "✓" => style.paint("32", symbol),
            "✗" => style.paint("31", symbol),
            _ => symbol.to_owned(),
        };
        let mut lines = String::new();
        push_wrapped_line(
            &mut lines,
            &format!("{symbol} {:<width$}  ", tag.tag.as_str()),
            4,
            &format!("{line}{allowed}"),
        );
        text.push_str(&lines.replacen(symbol, &painted, 1));
    }
    for UntagReport { tag, removal } in &report.untagged {
        let line = match removal {
            TagRemoval::Done => "removed".to_owned(),
            TagRemoval::Planned => "would be removed".to_owned(),
            TagRemoval::Absent => "does not exist".to_owned(),
            TagRemoval::Kept(why) => format!("not removed: {}", shorten_digests(&to_printable_line(why))),
        };
        push_wrapped_line(&mut text, &format!("- {tag}  "), 4, &line);
    }
    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nrelease page: {url}");
    }
    text
}

/// The result in Markdown: the headline, the votes, then the tags.
pub fn render_promote_markdown(report: &PromoteReport) -> String {
    let mut text = markdown::render_document_markdown(&report.to_document());
    markdown::render_markdown_table(&mut text, &report.to_tag_table());
    for step in report.describe_other_steps() {
        let _ = writeln!(text, "\n{step}");
    }
    attachments::render_attachments_markdown(&mut text, &report.attachments);
    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nRelease page: <{url}>");
    }
    if let Some(error) = &report.unfinished {
        let _ = writeln!(text, "\n{}", markdown::render_error_markdown(error));
    }
    text
}

json_types! {
    pub(super) struct PromoteJson<'a> {
        #[serde(flatten)]
        verdict: VerdictJson<'a>,
        outcome: &'static str as Words(&["moved", "unchanged", "refused", "undecided"]),
        dry_run: bool,
        tags: Vec<TagJson<'a>>,
        untagged: Vec<UntaggedJson<'a>>,
        /// With `--record`: the signed record of the promotion.
        record: Option<RecordJson<'a>>,
        /// The position of the release in each release log of the policy (`[[anchor]]`).
        anchored: Vec<LoggedReleaseJson>,
        /// With `--to`: the content that was copied from another repository.
        copied: Option<CopiedJson>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<ErrorJson>,
    }
    struct TagJson<'a> {
        tag: &'a str,
        before: Option<String> as Digest,
        after: Option<String> as Digest,
        action: &'static str
            as Words(&["created", "moved", "unchanged", "refused", "skipped", "restored", "elsewhere", "unknown"]),
        allowed: Option<&'static str>,
        reason: Option<&'static str> as Reason,
        detail: Option<&'a String>,
    }
    struct UntaggedJson<'a> {
        tag: &'a str,
        action: &'static str as Words(&["removed", "planned", "absent", "kept"]),
        detail: Option<&'a str>,
    }
    #[serde(tag = "action", rename_all_fields = "camelCase")]
    enum RecordJson<'a> {
        Planned,
        Already { bundle: String as Digest, time: Option<String> as DateTime },
        Attached {
            bundle: String as Digest,
            time: Option<String> as DateTime,
            log_index: Option<u64>,
            manifest: String as Digest,
            place: &'a str,
        },
    }
    struct CopiedJson {
        from: String,
        images: usize,
        attestations: usize,
        attachments: Vec<AttachmentJson> as Attachments and AddedLater,
    }
}

/// The JSON document of `promote`.
pub fn render_promote_json(report: &PromoteReport) -> Value {
    let untagged = report.untagged.iter().map(|UntagReport { tag, removal }| UntaggedJson {
        tag: tag.as_str(),
        action: removal.as_str(),
        detail: if let TagRemoval::Kept(why) = removal { Some(why) } else { None },
    });
    let body = PromoteJson {
        verdict: to_verdict_json(&report.verdict),
        outcome: report.outcome().as_str(),
        dry_run: report.dry_run,
        tags: report.tags.iter().map(to_tag_json).collect(),
        untagged: untagged.collect(),
        record: report.record.as_ref().map(to_record_json),
        anchored: report.anchored.iter().map(LoggedReleaseReport::to_json).collect(),
        copied: report.copied.as_ref().map(|copied| CopiedJson {
            from: copied.from.to_string(),
            images: copied.images,
            attestations: copied.attestations,
            attachments: report.attachments.iter().map(AttachmentJson::from).collect(),
        }),
        error: report.unfinished.as_ref().map(Into::into),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_tag_json(report: &TagReport) -> TagJson<'_> {
    let (reason, detail) = report.refusal.as_ref().map(|(reason, detail)| (reason.code(), detail)).unzip();
    TagJson {
        tag: report.tag.as_str(),
        before: to_optional_string(report.before),
        after: to_optional_string(report.after),
        action: report.action.as_str(),
        allowed: report.allowed,
        reason,
        detail,
    }
}

fn to_record_json(record: &PromotionRecordOutcome) -> RecordJson<'_> {
    match record {
        PromotionRecordOutcome::Planned => RecordJson::Planned,
        PromotionRecordOutcome::Already { bundle, time } => {
            RecordJson::Already { bundle: bundle.to_string(), time: to_optional_string(*time) }
        }
        PromotionRecordOutcome::Attached { bundle, time, log_index, attached } => RecordJson::Attached {
            bundle: bundle.to_string(),
            time: to_optional_string(*time),
            log_index: *log_index,
            manifest: attached.manifest.to_string(),
            place: &attached.place,
        },
    }
}

/// The page for `--report`.
#[doc(hidden)]
pub fn render_promote_html(report: &PromoteReport) -> String {
    let document = report.to_document();
    HtmlWriter::render_page(&format_page_title(&document.headline, &report.verdict), |page| {
        page.add_verdict(&document).add_markup("<h2>Tags: ").add_text(report.outcome().as_str());
        page.add_markup(if report.dry_run { " (dry run)</h2>\n" } else { "</h2>\n" });
        page.add_table(&report.to_tag_table()).add_list(report.describe_other_steps());
        if let Some(error) = &report.unfinished {
            page.add_undecided_box(error);
        }
    })
}

impl RenderReport for PromoteReport {
    fn render_text(&self, style: TextStyle) -> String {
        render_promote_text(self, style)
    }

    fn render_json(&self) -> Value {
        render_promote_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render_promote_markdown(self))
    }

    fn render_html(&self) -> Option<String> {
        Some(render_promote_html(self))
    }

    fn step_outputs(&self) -> StepOutputs {
        // Later steps of the job only get an image with its tags.
        let mut outputs = verdict_step_outputs(&self.verdict, self.is_released() && !self.dry_run);
        outputs.push(("outcome", self.outcome().as_str().to_owned()));
        if self.outcome().is_success() && !self.dry_run {
            outputs.push(("tags", self.tags_on_release().join("\n")));
        }
        outputs
    }

    fn describe_changes(&self) -> Option<String> {
        let moved =
            self.tags.iter().filter(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved));
        let moved: Vec<String> = moved.map(|tag| format!("`{}`", tag.tag)).collect();
        let verb = if moved.len() == 1 { "has" } else { "have" };
        let digest = self.verdict.digest;
        (!moved.is_empty() && !self.dry_run && self.outcome().is_success())
            .then(|| format!("{} {verb} moved to {digest}", moved.join(", ")))
    }
}
