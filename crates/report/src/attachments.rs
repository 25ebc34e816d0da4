//! The attachments that `assemble` and `promote --to` copy, as a part of their reports.

use quorate_image::attachment::{
    Attachment, AttachmentError, PREDICATE_TYPE_ANNOTATION, to_referrer_descriptor,
};
use quorate_types::oci::{Descriptor, Digest, Tag};
use quorate_types::text;
use quorate_types::text::to_printable_line;

use crate::json::{json_types, to_optional_string};
use crate::markdown;
use crate::style::{format_count, format_short_digest, push_wrapped_line, shorten_digests};

/// Text and Markdown name this many attachments, and then only their number. JSON lists all.
const MAX_SHOWN_ATTACHMENTS: usize = 20;

/// An attachment, and what happened to it.
#[derive(Debug, Clone)]
pub struct AttachmentResult {
    pub name: AttachmentIdentity,
    pub action: AttachmentAction,
}

/// What is known about an attachment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachmentIdentity {
    /// The manifest or index that the attachment belongs to. `None` for an unreadable entry of a source index.
    pub subject: Option<Digest>,
    /// `None` for attachments that were not listed.
    pub digest: Option<Digest>,
    /// The entry of a source index from which `assemble` took the attachment.
    pub index_entry: Option<Digest>,
    /// One of cosign's tags.
    pub tag: Option<Tag>,
    pub artifact_type: Option<String>,
    pub predicate_types: Vec<String>,
}

/// What happened to an attachment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttachmentAction {
    Copied,
    /// The target had the attachment before.
    Present,
    /// A dry run found the attachment.
    Planned,
    Skipped(AttachmentError),
}

impl AttachmentIdentity {
    /// Attachments of `subject` whose digests are not known.
    pub fn without_digest(subject: Digest, tag: Option<Tag>) -> Self {
        Self {
            subject: Some(subject),
            digest: None,
            index_entry: None,
            tag,
            artifact_type: None,
            predicate_types: Vec::new(),
        }
    }

    /// An attachment that is only known from a list.
    pub fn from_list_entry(subject: Option<Digest>, entry: &Descriptor) -> Self {
        Self {
            subject,
            digest: Some(entry.digest),
            index_entry: None,
            tag: None,
            artifact_type: entry.artifact_type.clone(),
            predicate_types: entry.annotations.get(PREDICATE_TYPE_ANNOTATION).into_iter().cloned().collect(),
        }
    }

    /// The attachment in a few words, such as `application/spdx+json sha256:1f0c… of sha256:9a3e…`.
    fn describe(&self) -> String {
        let kind = match (&self.tag, self.predicate_types.as_slice(), &self.artifact_type) {
            (Some(tag), ..) => {
                format!("cosign's tag .{}", tag.as_str().rsplit('.').next().unwrap_or_default())
            }
            (None, [_, ..], _) => self.predicate_types.join(", "),
            (None, [], Some(artifact_type)) => artifact_type.clone(),
            (None, [], None) => (if self.digest.is_some() { "artifact" } else { "referrers" }).to_owned(),
        };

        let digest = self.digest.map_or_default(|digest| format!(" {}", format_short_digest(digest)));
        let subject = self.subject.map_or_default(|subject| format!(" of {}", format_short_digest(subject)));
        format!("{}{digest}{subject}", text::truncate_explanation(to_printable_line(&kind)))
    }

    pub fn into_skipped(self, obstacle: AttachmentError) -> AttachmentResult {
        AttachmentResult { name: self, action: AttachmentAction::Skipped(obstacle) }
    }
}

impl AttachmentResult {
    pub fn new(attachment: &Attachment, action: AttachmentAction) -> Self {
        let entry = to_referrer_descriptor(attachment.manifest());
        let name = AttachmentIdentity {
            subject: Some(attachment.subject()),
            digest: Some(entry.digest),
            index_entry: attachment.index_entry(),
            tag: attachment.tag().cloned(),
            artifact_type: if attachment.tag().is_none() { entry.artifact_type } else { None },
            predicate_types: attachment.predicate_types(),
        };
        Self { name, action }
    }

    /// The digest of the attachment, if the target has it.
    pub fn digest_at_target(&self) -> Option<Digest> {
        match self.action {
            AttachmentAction::Copied | AttachmentAction::Present => self.name.digest,
            AttachmentAction::Planned | AttachmentAction::Skipped(_) => None,
        }
    }
}

/// Reports the attachments that an earlier attempt of the same run copied as copied, instead of as present.
pub fn include_earlier_copies(results: &mut [AttachmentResult], earlier: &[AttachmentResult]) {
    for result in results.iter_mut().filter(|result| result.action == AttachmentAction::Present) {
        if earlier
            .iter()
            .any(|before| before.action == AttachmentAction::Copied && before.name == result.name)
        {
            result.action = AttachmentAction::Copied;
        }
    }
}

/// A heading and its lines for each action. Attachments that the target had before are only counted.
fn group_lines_by_action(results: &[AttachmentResult]) -> Vec<(String, Vec<String>)> {
    let mut copied = Vec::new();
    let mut planned = Vec::new();
    let mut skipped = Vec::new();
    let mut present = 0;
    for AttachmentResult { name, action } in results {
        match action {
            AttachmentAction::Copied => copied.push(name.describe()),
            AttachmentAction::Planned => planned.push(name.describe()),
            AttachmentAction::Present => present += 1,
            AttachmentAction::Skipped(obstacle) => {
                skipped.push(format!(
                    "{}: {}",
                    name.describe(),
                    shorten_digests(&to_printable_line(&obstacle.to_string()))
                ));
            }
        }
    }

    let mut groups = vec![
        (format!("copied {}, not verified:", format_count(copied.len(), "attachment")), copied),
        (format!("would copy {}, not verified:", format_count(planned.len(), "attachment")), planned),
        ("not copied:".to_owned(), skipped),
    ];
    groups.retain(|(_, lines)| !lines.is_empty());

    for (_, lines) in groups.iter_mut().filter(|(_, lines)| lines.len() > MAX_SHOWN_ATTACHMENTS) {
        let hidden = lines.split_off(MAX_SHOWN_ATTACHMENTS).len();
        lines.push(format!("and {hidden} more; `-o json` lists all"));
    }

    if present > 0 {
        groups.push((format!("the target already has {}", format_count(present, "attachment")), Vec::new()));
    }

    groups
}

/// Adds the attachments to a text report, indented by `indent` spaces.
pub(crate) fn render_attachments_text(text: &mut String, indent: usize, results: &[AttachmentResult]) {
    for (heading, lines) in group_lines_by_action(results) {
        push_wrapped_line(text, &" ".repeat(indent), indent + 2, &heading);
        for line in lines {
            push_wrapped_line(text, &" ".repeat(indent + 2), indent + 4, &line);
        }
    }
}

/// Adds the attachments to a Markdown report.
pub(crate) fn render_attachments_markdown(text: &mut String, results: &[AttachmentResult]) {
    for (heading, lines) in group_lines_by_action(results) {
        text.extend(["\n", &markdown::escape_markdown(&heading), "\n"]);
        if !lines.is_empty() {
            text.push('\n');
        }
        for line in lines {
            text.extend(["- ", &markdown::escape_markdown(&line), "\n"]);
        }
    }
}

/// The warning if an attachment was not copied.
pub(crate) fn describe_skipped_attachments(results: &[AttachmentResult]) -> Option<String> {
    let obstacles: Vec<_> = results
        .iter()
        .filter_map(|result| match &result.action {
            AttachmentAction::Skipped(obstacle) => Some(obstacle),
            _ => None,
        })
        .collect();
    if obstacles.is_empty() {
        return None;
    }

    let has_failed = obstacles.iter().any(|obstacle| matches!(obstacle, AttachmentError::RequestFailed(_)));
    let next_step = if has_failed {
        "run the same command again to copy them"
    } else {
        "the report has the reason for each"
    };
    Some(format!(
        "some attachments were not copied, which does not affect the images or their votes; {next_step}"
    ))
}

json_types! {
    pub(crate) struct AttachmentJson {
        /// The manifest or index that the attachment belongs to, if it is known.
        subject: Option<Digest>,
        /// Null if the attachments of the subject could not be listed completely.
        digest: Option<Digest>,
        /// The tag under which cosign stores the attachment. A referrer has none.
        tag: Option<String>,
        artifact_type: Option<String>,
        predicate_types: Vec<String>,
        action: &'static str as Words(&["copied", "present", "planned", "skipped"]),
        /// Why the attachment was skipped.
        reason: Option<&'static str> as Codes(quorate_types::reason::AttachmentCode::TOPICS),
        detail: Option<String>,
    }
}

impl From<&AttachmentResult> for AttachmentJson {
    fn from(AttachmentResult { name, action }: &AttachmentResult) -> Self {
        let (action, obstacle) = match action {
            AttachmentAction::Copied => ("copied", None),
            AttachmentAction::Present => ("present", None),
            AttachmentAction::Planned => ("planned", None),
            AttachmentAction::Skipped(obstacle) => ("skipped", Some(obstacle)),
        };
        Self {
            subject: name.subject,
            digest: name.digest,
            tag: to_optional_string(name.tag.as_ref()),
            artifact_type: name.artifact_type.clone(),
            predicate_types: name.predicate_types.clone(),
            action,
            reason: obstacle.map(AttachmentError::code),
            detail: to_optional_string(obstacle),
        }
    }
}
