//! The result of `promote`.

use std::fmt::Write as _;

use jiff::Timestamp;
use serde_json::Value;

use super::anchor::{Anchored, AnchoredJson};
use super::attachments::{self, AttachmentJson, AttachmentResult};
use super::attest::Attached;
use super::document::{Document, Field, Table};
use super::html::{Page, title};
use super::json::{ErrorJson, document, json_types, optional, value};
use super::render::{Render, StepOutputs};
use super::style::{Headline, Mark, Style, count, short, shortened, wrap};
use super::verify::{VerdictJson, verdict_json, verdict_outputs};
use super::{markdown, text, verdict};
use crate::error::Error;
use crate::oci::{Digest, Repository, Tag};
use crate::policy::version::ReleaseVersion;
use crate::policy::{TagKind, Verdict};
use crate::reason::Reason;
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.promote.v1+json";

/// The tag rules for a policy in which `1.4` and `1` follow the newest release.
pub const LINES: &str = "without tag rules, a version tag never moves. If `1.4` and `1` should follow the newest release, \
     add all tag rules of the image to the policy:\n\
     [[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n\
     [[image.tag]]\nname = \"{major}.{minor}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"{major}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"latest\"\nrule = \"newest\"";

/// The result of a promotion.
#[derive(Debug)]
pub struct Report {
    /// The verdict on the image.
    pub verdict: Verdict,
    /// The tags, in the order of the request.
    pub tags: Vec<TagReport>,
    /// Whether the caller named the tags.
    pub(crate) named: bool,
    /// Whether this was a dry run.
    pub dry_run: bool,
    /// What was copied from another repository.
    pub copied: Option<Copied>,
    /// The SBOMs, signatures and other attachments in the other repository.
    pub(crate) attachments: Vec<AttachmentResult>,
    /// The signed record of the promotion, with `--record`.
    pub record: Option<Record>,
    /// The entry in each release log of the policy.
    pub anchored: Vec<Anchored>,
    /// The tags of single images that `--untag` names.
    pub untagged: Vec<UntagReport>,
    /// Why the promotion could not be finished.
    pub unfinished: Option<Error>,
    /// The address of the release page, percent-encoded.
    pub(crate) page_url: Option<String>,
    /// Version tags that still name the withdrawn release that a tag has left.
    pub(crate) still_withdrawn: Vec<Tag>,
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
    pub action: Action,
    /// The option that allowed the move: `rollback` or `adopt`.
    pub allowed: Option<&'static str>,
    /// Why the tag does not name the release.
    pub refusal: Option<(Reason, String)>,
    /// Whether the tag moved from a withdrawn release to a newer release than this one.
    pub(crate) left_withdrawn: bool,
}

/// What was copied from another repository. Content that was already there is not counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Copied {
    /// The other repository.
    pub from: Repository,
    /// The number of images.
    pub images: usize,
    /// The number of votes and attestations.
    pub attestations: usize,
}

/// The signed record of a promotion.
#[derive(Debug)]
pub enum Record {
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
        attached: Attached,
    },
}

/// The action on a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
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
    pub removal: Removal,
}

/// Whether a tag was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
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
pub enum Outcome {
    /// At least one tag moved, and no tag was refused.
    Moved,
    /// No tag had to move.
    Unchanged,
    /// The image or a tag was refused, and nothing was written.
    Refused,
    /// The promotion could not be finished.
    Undecided,
}

impl Action {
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

impl Outcome {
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
    pub fn is_yes(self) -> bool {
        matches!(self, Self::Moved | Self::Unchanged)
    }
}

impl Removal {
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

impl Record {
    /// The record as in JSON and in the journal.
    pub fn to_json(&self) -> Value {
        value(record_json(self))
    }

    /// Problems that did not stop the promotion.
    pub fn notes(&self) -> &[String] {
        if let Self::Attached { attached, .. } = self { &attached.notes } else { &[] }
    }

    fn text(&self) -> String {
        match self {
            Self::Planned => "- record  would be signed and attached".to_owned(),
            Self::Already { bundle, time } => {
                let signed = time.map(|time| format!(" {time}")).unwrap_or_default();
                format!("= record  signed before{signed}, bundle {}", short(bundle))
            }
            Self::Attached { bundle, attached, .. } => {
                format!("✓ record  signed and attached ({}), bundle {}", attached.place, short(bundle))
            }
        }
    }
}

impl Copied {
    fn text(&self) -> String {
        let attestations = count(self.attestations, "attestation");
        format!("copied {} and {attestations} from {}", count(self.images, "image"), self.from)
    }
}

impl TagReport {
    /// Whether the tag names the release, or would do so without `--dry-run`.
    fn is_right(&self) -> bool {
        matches!(self.action, Action::Created | Action::Moved | Action::Unchanged)
    }

    /// The tag as in JSON and in the journal.
    pub fn to_json(&self) -> Value {
        value(tag_json(self))
    }
}

impl Report {
    /// A report without tags.
    pub fn new(verdict: Verdict, dry_run: bool) -> Self {
        Self {
            verdict,
            tags: Vec::new(),
            named: false,
            dry_run,
            copied: None,
            attachments: Vec::new(),
            record: None,
            anchored: Vec::new(),
            untagged: Vec::new(),
            unfinished: None,
            page_url: None,
            still_withdrawn: Vec::new(),
            remarks: Vec::new(),
        }
    }

    /// Adds the work of an earlier attempt of the same run, which this attempt found already done.
    pub(crate) fn including(mut self, earlier: Option<Self>) -> Self {
        let Some(earlier) = earlier else { return self };
        for tag in &mut self.tags {
            let Some(before) = earlier.tags.iter().find(|before| before.tag == tag.tag) else { continue };
            if tag.action == Action::Unchanged
                && before.before != tag.before
                && before.action != Action::Elsewhere
            {
                tag.action = if before.before.is_some() { Action::Moved } else { Action::Created };
                (tag.before, tag.before_version) = (before.before, before.before_version.clone());
            }
        }
        if let Some(record @ Record::Attached { .. }) = earlier.record {
            self.record = Some(record);
        }
        if let (Some(copied), Some(before)) = (&mut self.copied, earlier.copied) {
            copied.images += before.images;
            copied.attestations += before.attestations;
        }
        attachments::include_earlier_copies(&mut self.attachments, &earlier.attachments);
        self
    }

    /// The outcome, from the verdict and the tags.
    pub fn outcome(&self) -> Outcome {
        if self.unfinished.is_some() {
            Outcome::Undecided
        } else if self.verdict.approval().is_none()
            || self.tags.iter().any(|tag| tag.action == Action::Refused)
            || self.is_in_vain()
        {
            Outcome::Refused
        } else if self.tags.iter().any(|tag| matches!(tag.action, Action::Created | Action::Moved)) {
            Outcome::Moved
        } else {
            Outcome::Unchanged
        }
    }

    /// The result in words.
    fn headline(&self) -> Headline {
        if let Some((why, _)) = verdict::next(&self.verdict) {
            let mark = verdict::headline(&self.verdict).mark;
            return Headline::new(mark, format!("not promoted: {why}"));
        }
        let is_right = self.tags.iter().any(TagReport::is_right);
        match (self.outcome(), self.refused()) {
            (Outcome::Undecided, _) => Headline::new(Mark::Open, "not finished"),
            (Outcome::Refused, Some(TagReport { tag, .. })) => {
                Headline::new(Mark::Bad, format!("not promoted: `{tag}` cannot move"))
            }
            (Outcome::Refused, None) => {
                Headline::new(Mark::Bad, "not promoted: no tag can name this release")
            }
            _ if !is_right => Headline::new(Mark::Good, "approved, without a tag"),
            (Outcome::Moved, _) if self.dry_run => Headline::new(Mark::Good, "can be promoted (dry run)"),
            (Outcome::Moved, _) => Headline::new(Mark::Good, "promoted"),
            (Outcome::Unchanged, _) => Headline::new(Mark::Good, "already promoted"),
        }
    }

    /// The first tag that a rule does not allow to move. Then no tag is written.
    pub(crate) fn refused(&self) -> Option<&TagReport> {
        self.tags.iter().find(|tag| tag.action == Action::Refused)
    }

    /// Whether none of the tags that the user named can name the release, for example because all name newer releases.
    /// Moving a tag from a withdrawn release to a newer one counts as a success.
    fn is_in_vain(&self) -> bool {
        self.named && !self.tags.iter().any(|tag| tag.is_right() || tag.left_withdrawn)
    }

    /// The tags of the request that name the release now.
    pub fn naming(&self) -> Vec<&str> {
        let named = |tag: &&TagReport| tag.is_right() && !(self.dry_run && tag.action != Action::Unchanged);
        self.tags.iter().filter(named).map(|tag| tag.tag.as_str()).collect()
    }

    /// Whether a CI job may use the release: it has all tags that the user named, or without such tags, at least one tag
    /// of the policy.
    pub(crate) fn is_released(&self) -> bool {
        let names = self.naming().len();
        let enough = if self.named { names == self.tags.len() } else { names > 0 };
        enough && self.outcome().is_yes()
    }

    /// Whether a tag such as `1.4` is immutable only because the policy has no tag rules.
    pub fn is_line(&self, tag: &Tag) -> bool {
        self.verdict.approval().is_some_and(|approval| approval.is_frozen_line_tag(tag))
    }

    /// Notes on tags that moved.
    pub fn notes(&self) -> Vec<String> {
        let Some(approval) = self.verdict.approval() else { return Vec::new() };
        let mut notes = self.remarks.clone();
        notes.extend(attachments::describe_skipped(&self.attachments));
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
        let named = |tag: &&TagReport| matches!(tag.action, Action::Created | Action::Moved);
        let moved: Vec<&Tag> = self.tags.iter().filter(named).map(|tag| &tag.tag).collect();
        if let Some(tag) = moved.iter().find(|tag| approval.is_frozen_line_tag(tag)) {
            notes.push(format!("`{tag}` will always name this release: {LINES}"));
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
        if !self.still_withdrawn.is_empty() {
            let tags: Vec<String> = self.still_withdrawn.iter().map(|tag| format!("`{tag}`")).collect();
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
        let moves = |tag: &Tag| !matches!(approval.permitted_tag_kind(tag), None | Some(TagKind::Immutable));
        let own = approval.release_tags().into_iter().filter(moves);
        let left: Vec<String> = own
            .filter(|tag| !self.tags.iter().any(|asked| asked.tag == *tag))
            .map(|tag| format!("`{tag}`"))
            .collect();
        if !left.is_empty() {
            notes.push(format!(
                "the policy also gives this release {}: if it is the newest release, `verify` refuses these tags in ten \
                 minutes; promote it without `--tag`",
                left.join(", ")
            ));
        }
        notes
    }

    /// The release that a tag names: its version, or the first digits of its digest.
    fn release(&self, tag: &TagReport) -> String {
        let approval = self.verdict.approval();
        let version = approval
            .and_then(|approval| approval.release_order_for(&tag.tag))
            .and_then(|(version, _)| version);
        version.map_or_else(|| short(self.verdict.digest), |version| version.to_string())
    }

    /// The symbol of a tag and its result in words.
    fn line(&self, tag: &TagReport) -> (&'static str, String) {
        let before = tag.before_version.as_ref().map(ToString::to_string).or_else(|| tag.before.map(short));
        let stays = before.as_ref().map_or("not written".to_owned(), |before| format!("stays on {before}"));
        let why =
            tag.refusal.as_ref().map(|(reason, detail)| (*reason, shortened(&to_printable_line(detail))));
        match (tag.action, why) {
            (Action::Created | Action::Moved | Action::Skipped, None) if self.refused().is_some() => {
                let refused = self.refused().map(|refused| refused.tag.to_string()).unwrap_or_default();
                ("·", format!("not written, because `{refused}` cannot move"))
            }
            (Action::Created, _) => ("✓", "new".to_owned()),
            (Action::Moved, _) => ("✓", format!("{} → {}", before.unwrap_or_default(), self.release(tag))),
            (Action::Unchanged, _) => ("=", "already names this release".to_owned()),
            (Action::Restored, _) => ("✗", format!("moved back to {}", before.unwrap_or_default())),
            // The tag moved to a newer release.
            (Action::Skipped, Some((_, detail))) if tag.after != tag.before => ("✓", detail),
            (Action::Skipped, Some((Reason::TagNotNewest, _))) if self.is_older_than(tag) => {
                ("=", format!("{stays}, which is newer"))
            }
            (Action::Skipped, Some((reason, detail))) => ("=", format!("{stays}: {detail} ({reason})")),
            (Action::Skipped, None) => ("·", "not written".to_owned()),
            (Action::Unknown, _) => ("✗", "unknown: the registry did not return the tag".to_owned()),
            (Action::Elsewhere | Action::Refused, Some((reason, detail))) => {
                ("✗", format!("cannot move: {detail} ({reason})"))
            }
            (Action::Elsewhere | Action::Refused, None) => ("✗", "cannot move".to_owned()),
        }
    }

    /// Whether the tag names a release with a higher version.
    fn is_older_than(&self, tag: &TagReport) -> bool {
        let ours = self.verdict.approval().and_then(|approval| approval.version_for(&tag.tag));
        tag.before_version.as_ref() > ours
    }

    /// The verdict under the headline of the promotion.
    pub(super) fn document(&self) -> Document<'_> {
        Document { headline: self.headline(), ..Document::of(&self.verdict) }
    }

    /// The action on each tag, and the images that it names.
    pub(super) fn table(&self) -> Table {
        let mut rows = vec![["tag", "action", "now", "before"].map(Field::plain).to_vec()];
        for tag in &self.tags {
            let image =
                |digest: Option<Digest>| digest.as_ref().map_or_else(|| Field::plain("nothing"), Field::code);
            let planned = if self.dry_run { " (dry run)" } else { "" };
            let allowed = tag.allowed.map(|allowed| format!(" (allowed: {allowed})")).unwrap_or_default();
            let (reason, detail) =
                tag.refusal.clone().map(|(reason, detail)| (reason.code(), detail)).unzip();
            let action = Field {
                reason,
                detail,
                ..Field::plain(format!("{}{planned}{allowed}", tag.action.as_str()))
            };
            let now =
                if tag.action == Action::Unknown { Field::plain("not known") } else { image(tag.after) };
            rows.push(vec![Field::code(&tag.tag), action, now, image(tag.before)]);
        }
        for UntagReport { tag, removal } in &self.untagged {
            rows.push(vec![
                Field::code(tag),
                Field::plain(removal.as_str()),
                Field::default(),
                Field::default(),
            ]);
        }
        Table(rows)
    }

    /// The steps other than moving tags, one line each.
    pub(super) fn steps(&self) -> impl Iterator<Item = String> {
        let copied = self.copied.iter().map(Copied::text);
        copied.chain(self.record.iter().map(Record::text)).chain(self.anchored.iter().map(Anchored::text))
    }
}

/// The result as text: the headline, the votes, then the tags.
pub fn text(report: &Report, style: Style) -> String {
    let mut text = text::render(&report.document(), &report.verdict.repository, style);
    let steps: Vec<String> = report.steps().collect();
    if !report.tags.is_empty() || !steps.is_empty() {
        text.push('\n');
    }
    for step in steps {
        let _ = writeln!(text, "{step}");
    }
    attachments::write_text(&mut text, 0, &report.attachments);
    let width = report.tags.iter().map(|tag| tag.tag.as_str().len()).max().unwrap_or(0);
    for tag in &report.tags {
        let (symbol, line) = report.line(tag);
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
        wrap(&mut lines, &format!("{symbol} {:<width$}  ", tag.tag.as_str()), 4, &format!("{line}{allowed}"));
        text.push_str(&lines.replacen(symbol, &painted, 1));
    }
    for UntagReport { tag, removal } in &report.untagged {
        let line = match removal {
            Removal::Done => "removed".to_owned(),
            Removal::Planned => "would be removed".to_owned(),
            Removal::Absent => "does not exist".to_owned(),
            Removal::Kept(why) => format!("not removed: {}", shortened(&to_printable_line(why))),
        };
        wrap(&mut text, &format!("- {tag}  "), 4, &line);
    }
    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nrelease page: {url}");
    }
    text
}

/// The result in Markdown: the headline, the votes, then the tags.
pub fn markdown(report: &Report) -> String {
    let mut text = markdown::render(&report.document());
    markdown::table(&mut text, &report.table());
    for step in report.steps() {
        let _ = writeln!(text, "\n{step}");
    }
    attachments::write_markdown(&mut text, &report.attachments);
    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nRelease page: <{url}>");
    }
    if let Some(error) = &report.unfinished {
        let _ = writeln!(text, "\n{}", markdown::error(error));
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
        anchored: Vec<AnchoredJson>,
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
pub fn json(report: &Report) -> Value {
    let untagged = report.untagged.iter().map(|UntagReport { tag, removal }| UntaggedJson {
        tag: tag.as_str(),
        action: removal.as_str(),
        detail: if let Removal::Kept(why) = removal { Some(why) } else { None },
    });
    let body = PromoteJson {
        verdict: verdict_json(&report.verdict),
        outcome: report.outcome().as_str(),
        dry_run: report.dry_run,
        tags: report.tags.iter().map(tag_json).collect(),
        untagged: untagged.collect(),
        record: report.record.as_ref().map(record_json),
        anchored: report.anchored.iter().map(Anchored::to_json).collect(),
        copied: report.copied.as_ref().map(|copied| CopiedJson {
            from: copied.from.to_string(),
            images: copied.images,
            attestations: copied.attestations,
            attachments: report.attachments.iter().map(AttachmentJson::from).collect(),
        }),
        error: report.unfinished.as_ref().map(Into::into),
    };
    document(MEDIA_TYPE, body)
}

fn tag_json(report: &TagReport) -> TagJson<'_> {
    let (reason, detail) = report.refusal.as_ref().map(|(reason, detail)| (reason.code(), detail)).unzip();
    TagJson {
        tag: report.tag.as_str(),
        before: optional(report.before),
        after: optional(report.after),
        action: report.action.as_str(),
        allowed: report.allowed,
        reason,
        detail,
    }
}

fn record_json(record: &Record) -> RecordJson<'_> {
    match record {
        Record::Planned => RecordJson::Planned,
        Record::Already { bundle, time } => {
            RecordJson::Already { bundle: bundle.to_string(), time: optional(*time) }
        }
        Record::Attached { bundle, time, log_index, attached } => RecordJson::Attached {
            bundle: bundle.to_string(),
            time: optional(*time),
            log_index: *log_index,
            manifest: attached.manifest.to_string(),
            place: &attached.place,
        },
    }
}

/// The page for `--report`.
#[doc(hidden)]
pub fn render_html(report: &Report) -> String {
    let document = report.document();
    Page::whole(&title(&document.headline, &report.verdict), |page| {
        page.document(&document).markup("<h2>Tags: ").text(report.outcome().as_str());
        page.markup(if report.dry_run { " (dry run)</h2>\n" } else { "</h2>\n" });
        page.table(&report.table()).list(report.steps());
        if let Some(error) = &report.unfinished {
            page.failure(error);
        }
    })
}

impl Render for Report {
    fn text(&self, style: Style) -> String {
        text(self, style)
    }

    fn json(&self) -> Value {
        json(self)
    }

    fn markdown(&self) -> Option<String> {
        Some(markdown(self))
    }

    fn html(&self) -> Option<String> {
        Some(render_html(self))
    }

    fn step_outputs(&self) -> StepOutputs {
        // Later steps of the job only get an image with its tags.
        let mut outputs = verdict_outputs(&self.verdict, self.is_released() && !self.dry_run);
        outputs.push(("outcome", self.outcome().as_str().to_owned()));
        if self.outcome().is_yes() && !self.dry_run {
            outputs.push(("tags", self.naming().join("\n")));
        }
        outputs
    }

    fn describe_changes(&self) -> Option<String> {
        let moved = self.tags.iter().filter(|tag| matches!(tag.action, Action::Created | Action::Moved));
        let moved: Vec<String> = moved.map(|tag| format!("`{}`", tag.tag)).collect();
        let verb = if moved.len() == 1 { "has" } else { "have" };
        let digest = self.verdict.digest;
        (!moved.is_empty() && !self.dry_run && self.outcome().is_yes())
            .then(|| format!("{} {verb} moved to {digest}", moved.join(", ")))
    }
}
