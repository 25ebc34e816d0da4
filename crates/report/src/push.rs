//! The result of `push`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_image::release::AssemblyRefusal;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest, NixSystem, Repository, Tag};
use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::json::{
    DescriptorJson, RefusedJson, json_types, to_json_document, to_json_value, to_optional_string, to_strings,
};
use crate::markdown;
use crate::render::{RenderReport, StepOutputs};
use crate::style::{TextStyle, push_wrapped_line, shorten_digests};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.push.v1+json";

/// The result of `push`.
pub enum PushOutcome {
    /// The image cannot have the requested tags. Nothing was pushed.
    Refused(AssemblyRefusal),
    /// The result for each target.
    Pushed(Box<PushedImage>),
}

/// An image and the targets to which it was pushed.
pub struct PushedImage {
    /// The manifest.
    pub manifest: Manifest,
    /// The configuration.
    pub config: ImageConfig,
    /// The Nix system of the image, if it is known.
    pub system: Option<NixSystem>,
    /// The repositories.
    pub targets: Vec<PushTargetReport>,
    /// Whether this was a dry run.
    pub dry_run: bool,
}

/// A repository to which the image was pushed.
pub struct PushTargetReport {
    /// The repository.
    pub repository: Repository,
    /// The tags of the image in this repository.
    pub tags: Vec<Tag>,
    /// Whether the image was pushed.
    pub sent: Result<(), Error>,
    /// Version tags that did not exist before.
    pub new_versions: Vec<Tag>,
}

impl PushedImage {
    /// The descriptor of the image, with its platform if it is known.
    pub fn descriptor(&self) -> Descriptor {
        let platform = self.system.map(|system| system.platform());
        Descriptor { platform, ..self.manifest.descriptor() }
    }

    /// The reference by digest in the first target.
    pub fn digest_reference(&self) -> String {
        self.targets.first().map_or_else(String::new, |target| self.digest_reference_in(target))
    }

    /// The version tags that did not exist before.
    pub fn list_new_versions(&self) -> BTreeSet<&Tag> {
        self.targets.iter().flat_map(|target| &target.new_versions).collect()
    }

    fn digest_reference_in(&self, target: &PushTargetReport) -> String {
        target.repository.at_digest(self.manifest.digest()).to_string()
    }
}

impl PushTargetReport {
    fn format_tags(&self) -> String {
        self.tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(", ")
    }
}

/// The result as text. The first line is the image by digest.
pub fn render_push_text(report: &PushOutcome) -> String {
    let pushed = match report {
        PushOutcome::Refused(refused) => {
            let mut text = String::new();
            let line = format!("refused: {}: {}", refused.fault.code(), to_printable_line(&refused.detail));
            push_wrapped_line(&mut text, "✗ ", 2, &shorten_digests(&line));
            return text;
        }
        PushOutcome::Pushed(pushed) => pushed,
    };

    let mut text = String::new();
    for target in &pushed.targets {
        let image = pushed.digest_reference_in(target);
        match &target.sent {
            Ok(()) => text.push_str(&image),
            Err(error) => {
                let _ = write!(text, "✗ {image}: {error}");
            }
        }
        text.push('\n');

        if target.sent.is_ok() && !target.tags.is_empty() {
            let noun = if target.tags.len() == 1 { "tag" } else { "tags" };
            let _ = writeln!(text, "  {noun} {}", target.format_tags());
        }
    }

    let platform = pushed.system.map_or_else(|| pushed.config.platform.clone(), |system| system.platform());
    let _ = write!(text, "  {platform}, configuration\n  {}", pushed.config.digest);
    if pushed.dry_run {
        text.push_str("\ndry run: nothing was pushed");
    }

    text
}

json_types! {
    pub(crate) struct PushJson {
        outcome: &'static str as Words(&["dry-run", "pushed", "failed"]),
        image: FirstTargetJson,
        descriptor: PushedDescriptorJson,
        system: Option<NixSystem>,
        config_digest: Digest,
        layers: Vec<DescriptorJson>,
        targets: Vec<TargetJson>,
    }
    struct FirstTargetJson { repository: Option<String>, digest: Digest }
    struct TargetJson { repository: String, tags: Vec<String>, error: Option<TargetErrorJson> }
    struct TargetErrorJson { message: String, causes: Vec<String> }
    #[serde(rename = "Pushed")]
    struct PushedDescriptorJson {
        #[serde(flatten)]
        descriptor: DescriptorJson,
        #[serde(skip_serializing_if = "Option::is_none")]
        platform: Option<PlatformJson>,
    }
    struct PlatformJson {
        architecture: String,
        os: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        variant: Option<String>,
    }
}

/// The JSON document of `push`.
pub fn render_push_json(report: &PushOutcome) -> Value {
    let pushed = match report {
        PushOutcome::Refused(refused) => return to_json_document(MEDIA_TYPE, RefusedJson::from(refused)),
        PushOutcome::Pushed(pushed) => pushed,
    };

    let outcome = if pushed.dry_run {
        "dry-run"
    } else if pushed.targets.iter().all(|target| target.sent.is_ok()) {
        "pushed"
    } else {
        "failed"
    };

    let failure = |error: &Error| TargetErrorJson { message: error.to_string(), causes: error.causes() };
    let targets = pushed.targets.iter().map(|target| TargetJson {
        repository: target.repository.to_string(),
        tags: to_strings(&target.tags),
        error: target.sent.as_ref().err().map(failure),
    });

    let body = PushJson {
        outcome,
        image: FirstTargetJson {
            repository: pushed.targets.first().map(|target| target.repository.to_string()),
            digest: pushed.manifest.digest(),
        },
        descriptor: to_pushed_descriptor_json(pushed),
        system: pushed.system,
        config_digest: pushed.config.digest,
        layers: pushed.manifest.layers.iter().map(Into::into).collect(),
        targets: targets.collect(),
    };
    to_json_document(MEDIA_TYPE, body)
}

/// The descriptor of the image, for `assemble --descriptor`.
pub fn render_descriptor_json(pushed: &PushedImage) -> Value {
    to_json_value(to_pushed_descriptor_json(pushed))
}

fn to_pushed_descriptor_json(pushed: &PushedImage) -> PushedDescriptorJson {
    let descriptor = &pushed.descriptor();
    let platform = descriptor.platform.as_ref().map(|platform| PlatformJson {
        architecture: platform.architecture().to_owned(),
        os: platform.os().to_owned(),
        variant: to_optional_string(platform.variant()),
    });
    PushedDescriptorJson { descriptor: descriptor.into(), platform }
}

/// The result in Markdown.
pub fn render_push_markdown(report: &PushOutcome) -> String {
    match report {
        PushOutcome::Refused(refused) => format!(
            "### ✗ Not pushed: `{}`\n\n{}\n\n{}\n",
            refused.fault.code(),
            markdown::escape_markdown(&refused.detail),
            markdown::escape_markdown(refused.fault.hint())
        ),
        PushOutcome::Pushed(pushed) => {
            let verb = if pushed.dry_run { "Would push" } else { "Pushed" };
            let mut text =
                format!("### {verb} `{}`\n\n| to | tags | |\n|---|---|---|\n", pushed.manifest.digest());
            for target in &pushed.targets {
                let sent = match &target.sent {
                    Ok(()) => "✓".to_owned(),
                    Err(error) => format!("✗ {}", markdown::escape_markdown(&error.to_string())),
                };
                let _ = writeln!(text, "| `{}` | `{}` | {sent} |", target.repository, target.format_tags());
            }
            text
        }
    }
}

/// The result of `push`.
pub struct PushReport {
    pub result: PushOutcome,
    /// Whether the image is in all repositories and all files are written, so that later steps of a job can use them.
    pub is_written: bool,
}

impl RenderReport for PushReport {
    fn render_text(&self, _: TextStyle) -> String {
        render_push_text(&self.result)
    }

    fn render_json(&self) -> Value {
        render_push_json(&self.result)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render_push_markdown(&self.result))
    }

    fn step_outputs(&self) -> StepOutputs {
        match &self.result {
            PushOutcome::Pushed(pushed) if self.is_written => push_step_outputs(pushed),
            _ => Vec::new(),
        }
    }
}

/// The step outputs of a CI job.
fn push_step_outputs(pushed: &PushedImage) -> StepOutputs {
    let tags = pushed
        .targets
        .iter()
        .flat_map(|target| target.tags.iter().map(|tag| target.repository.at_tag(tag.clone()).to_string()));

    let mut outputs = vec![
        ("image", pushed.digest_reference()),
        ("digest", pushed.manifest.digest().to_string()),
        ("tags", tags.collect::<Vec<_>>().join("\n")),
    ];
    if let Some(system) = pushed.system {
        outputs.push(("system", system.to_string()));
    }
    outputs
}
