//! The result of `assemble`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_image::release::AssemblyRefusal;
use quorate_image::{ImageLocation, ImageStore};
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Platform, Reference, Tag, TagOrDigest};
use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::attachments::{self, AttachmentJson, AttachmentResult, describe_skipped_attachments};
use crate::json::{
    DescriptorJson, ImageJson, RefusedJson, json_types, to_json_document, to_json_value, to_strings,
};
use crate::markdown;
use crate::render::{RenderReport, StepOutputs};
use crate::style::{TextStyle, format_short_digest, push_wrapped_line, shorten_digests};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.assemble.v1+json";

/// The result of `assemble`.
#[derive(Debug)]
pub enum AssembleOutcome {
    /// The index was written, or with `--dry-run` would be.
    Assembled(AssembledIndex),
    /// The images do not fit together.
    Refused(AssemblyRefusal),
}

/// An assembled index.
#[derive(Debug)]
pub struct AssembledIndex {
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
    pub new_versions: Vec<Tag>,
    /// The images in `left_out`. Their source also has them with gzip layers.
    pub recompressed: Vec<Digest>,
    /// The artifacts of source indexes that belong to an image.
    pub attachments: Vec<AttachmentResult>,
    /// Problems that did not stop the command.
    pub warnings: Vec<String>,
    /// The sentence about an `arm` image that is only listed as arm/v7 because nothing shows its variant.
    pub guessed_variant: Option<String>,
}

impl AssembledIndex {
    fn platform_entries(&self) -> impl Iterator<Item = (String, &Descriptor, &ImageLocation)> {
        self.index.manifests.iter().zip(&self.sources).map(|(child, source)| {
            (child.platform.as_ref().map_or_default(Platform::to_string), child, source)
        })
    }

    /// A warning for each problem that did not stop the command.
    pub fn list_warnings(&self) -> Vec<String> {
        self.warnings.iter().cloned().chain(describe_skipped_attachments(&self.attachments)).collect()
    }

    /// The reference of the index by digest.
    pub fn digest_reference(&self) -> String {
        format!("{}@{}", self.store, self.index.digest())
    }
}

/// The result as text. The first line is the reference of the index by digest, for scripts.
pub fn render_assemble_text(report: &AssembleOutcome) -> String {
    let assembled = match report {
        AssembleOutcome::Refused(refused) => {
            let mut text = String::new();
            let line = format!("refused: {}: {}", refused.fault.code(), to_printable_line(&refused.detail));
            push_wrapped_line(&mut text, "✗ ", 2, &shorten_digests(&line));
            return text;
        }
        AssembleOutcome::Assembled(assembled) => assembled,
    };

    let mut text = format!("{}\n", assembled.digest_reference());
    for (platform, child, source) in assembled.platform_entries() {
        let origin = describe_origin(source, &assembled.store);
        push_wrapped_line(
            &mut text,
            "  ",
            4,
            &format!("{platform}  {}{}", format_short_digest(child.digest), shorten_digests(&origin)),
        );
    }

    for digest in &assembled.left_out {
        if assembled.recompressed.contains(digest) {
            let _ = writeln!(
                text,
                "  left out {}: its source has the same image with gzip layers",
                format_short_digest(digest)
            );
        } else if !assembled.attachments.iter().any(|attachment| attachment.name.index_entry == Some(*digest))
        {
            let _ = writeln!(
                text,
                "  left out {}, an artifact that belongs to no image of the index",
                format_short_digest(digest)
            );
        }
    }

    attachments::render_attachments_text(&mut text, 2, &assembled.attachments);
    if !assembled.tags.is_empty() {
        let tags: Vec<&str> = assembled.tags.iter().map(Tag::as_str).collect();
        let verb = if assembled.dry_run { "would be tagged" } else { "tagged" };
        push_wrapped_line(&mut text, "  ", 4, &format!("{verb} {}", tags.join(", ")));
    }

    text
}

fn describe_origin(source: &ImageLocation, destination: &ImageStore) -> String {
    let is_at_destination = source.store() == *destination;
    match source {
        ImageLocation::Registry(Reference { target: TagOrDigest::Tag(tag), .. }) if is_at_destination => {
            format!("  tag {tag}")
        }
        // The line has the digest already.
        ImageLocation::Registry(Reference { target: TagOrDigest::Digest(_), .. }) if is_at_destination => {
            String::new()
        }
        source => format!("  from {source}"),
    }
}

json_types! {
    pub(crate) struct AssembleJson {
        outcome: &'static str as Words(&["assembled", "dry-run"]),
        image: ImageJson,
        size: usize,
        tags: Vec<String>,
        annotations: BTreeMap<String, String> as Annotations,
        manifests: Vec<ChildJson>,
        left_out: Vec<Digest>,
        attachments: Vec<AttachmentJson> as Attachments and AddedLater,
        /// The warnings about this index and its tags. Their wording can change.
        warnings: Vec<String> as AddedLater,
    }
    struct ChildJson {
        #[cfg_attr(test, schemars(with = "Platform"))]
        platform: String,
        #[serde(flatten)]
        descriptor: DescriptorJson,
        annotations: BTreeMap<String, String> as Annotations,
        source: String,
    }
    struct BuildxMetadataJson {
        #[serde(rename = "containerimage.descriptor")]
        descriptor: DescriptorJson,
        #[serde(rename = "containerimage.digest")]
        digest: String,
        #[serde(rename = "image.name")]
        name: String,
    }
}

/// The JSON document of `assemble`.
pub fn render_assemble_json(report: &AssembleOutcome) -> Value {
    let assembled = match report {
        AssembleOutcome::Refused(refused) => return to_json_document(MEDIA_TYPE, RefusedJson::from(refused)),
        AssembleOutcome::Assembled(assembled) => assembled,
    };

    let manifests = assembled.platform_entries().map(|(platform, child, source)| ChildJson {
        platform,
        descriptor: child.into(),
        annotations: child.annotations.clone(),
        source: source.to_string(),
    });

    let body = AssembleJson {
        outcome: if assembled.dry_run { "dry-run" } else { "assembled" },
        image: ImageJson::new(&assembled.store, assembled.index.digest()),
        size: assembled.index.bytes().len(),
        tags: to_strings(&assembled.tags),
        annotations: assembled.index.annotations.clone(),
        manifests: manifests.collect(),
        left_out: assembled.left_out.clone(),
        attachments: assembled.attachments.iter().map(AttachmentJson::from).collect(),
        warnings: assembled.list_warnings(),
    };
    to_json_document(MEDIA_TYPE, body)
}

/// The result in Markdown.
pub fn render_assemble_markdown(report: &AssembleOutcome) -> String {
    match report {
        AssembleOutcome::Refused(refused) => format!(
            "### ✗ Not assembled: `{}`\n\n{}\n\n{}\n",
            refused.fault.code(),
            markdown::escape_markdown(&refused.detail),
            markdown::escape_markdown(refused.fault.hint())
        ),
        AssembleOutcome::Assembled(assembled) => {
            let verb = if assembled.dry_run { "Would assemble" } else { "Assembled" };

            let mut text = format!("### {verb} `{}`\n\n", assembled.digest_reference());
            text.push_str("| platform | digest | source |\n|---|---|---|\n");
            for (platform, child, source) in assembled.platform_entries() {
                let _ = writeln!(text, "| `{platform}` | `{}` | `{source}` |", child.digest);
            }

            if !assembled.tags.is_empty() {
                let tags: Vec<String> = assembled.tags.iter().map(|tag| format!("`{tag}`")).collect();
                let _ = writeln!(text, "\nTags: {}", tags.join(", "));
            }

            attachments::render_attachments_markdown(&mut text, &assembled.attachments);
            text
        }
    }
}

/// The metadata file, in the format of `docker buildx`.
pub fn render_buildx_metadata(assembled: &AssembledIndex) -> Value {
    let descriptor = assembled.index.descriptor();
    let names: Vec<String> = assembled.tags.iter().map(|tag| format!("{}:{tag}", assembled.store)).collect();

    to_json_value(BuildxMetadataJson {
        descriptor: (&descriptor).into(),
        digest: descriptor.digest.to_string(),
        name: if names.is_empty() { assembled.store.to_string() } else { names.join(",") },
    })
}

/// The result of `assemble`, with the options that change its output.
pub struct AssembleReport {
    pub result: AssembleOutcome,
    /// Whether to print the index itself.
    pub prints_raw_index: bool,
    /// Whether the index and all files are written, so that later steps of a job can use them.
    pub is_written: bool,
}

impl RenderReport for AssembleReport {
    fn render_text(&self, _: TextStyle) -> String {
        match &self.result {
            // The error has the detail, because scripts capture stdout.
            AssembleOutcome::Refused(refused) => format!("✗ refused: {}", refused.fault.code()),
            AssembleOutcome::Assembled(_) => render_assemble_text(&self.result),
        }
    }

    fn raw_output(&self) -> Option<Vec<u8>> {
        match &self.result {
            AssembleOutcome::Assembled(assembled) if self.prints_raw_index => {
                Some(assembled.index.bytes().to_vec())
            }
            _ => None,
        }
    }

    fn render_json(&self) -> Value {
        render_assemble_json(&self.result)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render_assemble_markdown(&self.result))
    }

    fn step_outputs(&self) -> StepOutputs {
        match &self.result {
            AssembleOutcome::Assembled(assembled) if self.is_written => {
                let tags: Vec<&str> = assembled.tags.iter().map(Tag::as_str).collect();
                vec![
                    ("image", assembled.digest_reference()),
                    ("digest", assembled.index.digest().to_string()),
                    ("tags", tags.join("\n")),
                ]
            }
            _ => Vec::new(),
        }
    }
}
