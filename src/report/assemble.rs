//! The result of `assemble`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::Value;

use super::attachments::{self, AttachmentJson, AttachmentResult, describe_skipped};
use super::json::{DescriptorJson, ImageJson, RefusedJson, document, json_types, strings, value};
use super::markdown;
use super::render::{Render, StepOutputs};
use super::style::{Style, short, shortened, wrap};
use crate::oci::release::AssemblyRefusal;
use crate::oci::{
    Descriptor, Digest, ImageIndex, ImageLocation, ImageStore, Platform, Reference, Tag, TagOrDigest,
};
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.assemble.v1+json";

/// The result of `assemble`.
#[derive(Debug)]
pub enum Report {
    /// The index was written, or with `--dry-run` would be.
    Assembled(Assembled),
    /// The images do not fit together.
    Refused(AssemblyRefusal),
}

/// An assembled index.
#[derive(Debug)]
pub struct Assembled {
    /// The repository or layout that has the index.
    pub store: ImageStore,
    /// The tags that name the index.
    pub tags: Vec<Tag>,
    /// The index.
    pub index: ImageIndex,
    /// The source of each image, in the order of the index.
    pub sources: Vec<ImageLocation>,
    /// The entries of source indexes that the index does not list, such as attestations of BuildKit.
    pub left_out: Vec<Digest>,
    /// Whether this was a dry run.
    pub dry_run: bool,
    /// Version tags that did not exist before.
    pub(crate) new_versions: Vec<Tag>,
    /// The images in `left_out`. Their source also has them with gzip layers.
    pub(crate) recompressed: Vec<Digest>,
    /// The artifacts of source indexes that belong to an image.
    pub(crate) attachments: Vec<AttachmentResult>,
    /// Problems that did not stop the command.
    pub(crate) warnings: Vec<String>,
}

impl Assembled {
    fn children(&self) -> impl Iterator<Item = (String, &Descriptor, &ImageLocation)> {
        self.index.manifests.iter().zip(&self.sources).map(|(child, source)| {
            (child.platform.as_ref().map(Platform::to_string).unwrap_or_default(), child, source)
        })
    }

    /// Notes on new version tags, and on problems that did not stop the command.
    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        let versions = self.new_versions.iter().map(super::unapproved);
        versions.chain(self.warnings.iter().cloned()).chain(describe_skipped(&self.attachments))
    }

    /// The reference of the index by digest.
    pub fn image(&self) -> String {
        format!("{}@{}", self.store, self.index.digest())
    }
}

/// The result as text. The first line is the reference of the index by digest, for scripts.
pub fn text(report: &Report) -> String {
    let done = match report {
        Report::Refused(refused) => {
            let mut text = String::new();
            let line = format!("refused: {}: {}", refused.fault.code(), to_printable_line(&refused.detail));
            wrap(&mut text, "✗ ", 2, &shortened(&line));
            return text;
        }
        Report::Assembled(done) => done,
    };
    let mut text = format!("{}\n", done.image());
    for (platform, child, source) in done.children() {
        let is_here = source.store() == done.store;
        let place = match source {
            ImageLocation::Registry(Reference { target: TagOrDigest::Tag(tag), .. }) if is_here => {
                format!("  tag {tag}")
            }
            // The line has the digest already.
            ImageLocation::Registry(Reference { target: TagOrDigest::Digest(_), .. }) if is_here => {
                String::new()
            }
            source => format!("  from {source}"),
        };
        wrap(&mut text, "  ", 4, &format!("{platform}  {}{}", short(child.digest), shortened(&place)));
    }
    for digest in &done.left_out {
        if done.recompressed.contains(digest) {
            let _ = writeln!(
                text,
                "  left out {}: its source has the same image with gzip layers",
                short(digest)
            );
        } else if !done.attachments.iter().any(|attachment| attachment.name.index_entry == Some(*digest)) {
            let _ = writeln!(
                text,
                "  left out {}, an artifact that belongs to no image of the index",
                short(digest)
            );
        }
    }
    attachments::write_text(&mut text, 2, &done.attachments);
    if !done.tags.is_empty() {
        let tags: Vec<&str> = done.tags.iter().map(Tag::as_str).collect();
        let verb = if done.dry_run { "would be tagged" } else { "tagged" };
        wrap(&mut text, "  ", 4, &format!("{verb} {}", tags.join(", ")));
    }
    text
}

json_types! {
    pub(super) struct AssembleJson {
        outcome: &'static str as Words(&["assembled", "dry-run"]),
        image: ImageJson,
        size: usize,
        tags: Vec<String>,
        annotations: BTreeMap<String, String> as Annotations,
        manifests: Vec<ChildJson>,
        left_out: Vec<String> as Digest,
        attachments: Vec<AttachmentJson> as Attachments and AddedLater,
    }
    struct ChildJson {
        platform: String as Platform,
        #[serde(flatten)]
        descriptor: DescriptorJson,
        annotations: BTreeMap<String, String> as Annotations,
        source: String,
    }
    struct MetadataJson {
        #[serde(rename = "containerimage.descriptor")]
        descriptor: DescriptorJson,
        #[serde(rename = "containerimage.digest")]
        digest: String,
        #[serde(rename = "image.name")]
        name: String,
    }
}

/// The JSON document of `assemble`.
pub fn json(report: &Report) -> Value {
    let done = match report {
        Report::Refused(refused) => return document(MEDIA_TYPE, RefusedJson::from(refused)),
        Report::Assembled(done) => done,
    };
    let manifests = done.children().map(|(platform, child, source)| ChildJson {
        platform,
        descriptor: child.into(),
        annotations: child.annotations.clone(),
        source: source.to_string(),
    });
    let body = AssembleJson {
        outcome: if done.dry_run { "dry-run" } else { "assembled" },
        image: ImageJson::new(&done.store, done.index.digest()),
        size: done.index.bytes().len(),
        tags: strings(&done.tags),
        annotations: done.index.annotations.clone(),
        manifests: manifests.collect(),
        left_out: strings(&done.left_out),
        attachments: done.attachments.iter().map(AttachmentJson::from).collect(),
    };
    document(MEDIA_TYPE, body)
}

/// The result in Markdown.
pub fn markdown(report: &Report) -> String {
    match report {
        Report::Refused(refused) => format!(
            "### ✗ Not assembled: `{}`\n\n{}\n\n{}\n",
            refused.fault.code(),
            markdown::escape(&refused.detail),
            markdown::escape(refused.fault.hint())
        ),
        Report::Assembled(done) => {
            let verb = if done.dry_run { "Would assemble" } else { "Assembled" };
            let mut text = format!("### {verb} `{}`\n\n", done.image());
            text.push_str("| platform | digest | source |\n|---|---|---|\n");
            for (platform, child, source) in done.children() {
                let _ = writeln!(text, "| `{platform}` | `{}` | `{source}` |", child.digest);
            }
            if !done.tags.is_empty() {
                let tags: Vec<String> = done.tags.iter().map(|tag| format!("`{tag}`")).collect();
                let _ = writeln!(text, "\nTags: {}", tags.join(", "));
            }
            attachments::write_markdown(&mut text, &done.attachments);
            text
        }
    }
}

/// The metadata file, in the format of `docker buildx`.
pub fn metadata(done: &Assembled) -> Value {
    let descriptor = done.index.descriptor();
    let names: Vec<String> = done.tags.iter().map(|tag| format!("{}:{tag}", done.store)).collect();
    value(MetadataJson {
        descriptor: (&descriptor).into(),
        digest: descriptor.digest.to_string(),
        name: if names.is_empty() { done.store.to_string() } else { names.join(",") },
    })
}

/// The result of `assemble`, with the options that change its output.
pub(crate) struct AssembleReport {
    pub(crate) result: Report,
    /// Whether to print the index itself.
    pub(crate) raw: bool,
    /// Whether the index and all files are written, so that later steps of a job can use them.
    pub(crate) is_written: bool,
}

impl Render for AssembleReport {
    fn text(&self, _: Style) -> String {
        text(&self.result)
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        match &self.result {
            Report::Assembled(done) if self.raw => Some(done.index.bytes().to_vec()),
            _ => None,
        }
    }

    fn json(&self) -> Value {
        json(&self.result)
    }

    fn markdown(&self) -> Option<String> {
        Some(markdown(&self.result))
    }

    fn step_outputs(&self) -> StepOutputs {
        match &self.result {
            Report::Assembled(done) if self.is_written => {
                let tags: Vec<&str> = done.tags.iter().map(Tag::as_str).collect();
                vec![
                    ("image", done.image()),
                    ("digest", done.index.digest().to_string()),
                    ("tags", tags.join("\n")),
                ]
            }
            _ => Vec::new(),
        }
    }
}
