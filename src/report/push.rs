//! The result of `push`.

use std::fmt::Write as _;

use serde_json::Value;

use super::json::{DescriptorJson, RefusedJson, document, json_types, optional, strings, value};
use super::markdown;
use super::render::{Render, StepOutputs};
use super::style::{Style, shortened, wrap};
use crate::error::Error;
use crate::oci::release::AssemblyRefusal;
use crate::oci::{Descriptor, ImageConfig, Manifest, NixSystem, Repository, Tag};
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.push.v1+json";

/// The result of `push`.
pub enum Report {
    /// The image cannot have the requested tags. Nothing was pushed.
    Refused(AssemblyRefusal),
    /// The result for each target.
    Pushed(Box<Pushed>),
}

/// An image and the targets to which it was pushed.
pub struct Pushed {
    /// The manifest.
    pub manifest: Manifest,
    /// The configuration.
    pub config: ImageConfig,
    /// The Nix system of the image, if it is known.
    pub system: Option<NixSystem>,
    /// The repositories.
    pub targets: Vec<Target>,
    /// Whether this was a dry run.
    pub dry_run: bool,
}

/// A repository to which the image was pushed.
pub struct Target {
    /// The repository.
    pub repository: Repository,
    /// The tags of the image in this repository.
    pub tags: Vec<Tag>,
    /// Whether the image was pushed.
    pub sent: Result<(), Error>,
    /// Version tags that did not exist before.
    pub(crate) new_versions: Vec<Tag>,
}

impl Pushed {
    /// The descriptor of the image, with its platform if it is known.
    pub fn descriptor(&self) -> Descriptor {
        let platform = self.system.map(|system| system.platform());
        Descriptor { platform, ..self.manifest.descriptor() }
    }

    /// The reference by digest in the first target.
    pub fn image(&self) -> String {
        self.targets.first().map_or_else(String::new, |target| self.image_in(target))
    }

    /// Notes on new version tags.
    pub(crate) fn notes(&self) -> Vec<String> {
        let new = self.targets.iter().flat_map(|target| &target.new_versions);
        new.map(super::unapproved).collect()
    }

    fn image_in(&self, target: &Target) -> String {
        target.repository.at_digest(self.manifest.digest()).to_string()
    }
}

impl Target {
    fn tags(&self) -> String {
        self.tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(", ")
    }
}

/// The result as text. The first line is the image by digest.
pub fn text(report: &Report) -> String {
    let pushed = match report {
        Report::Refused(refused) => {
            let mut text = String::new();
            let line = format!("refused: {}: {}", refused.fault.code(), to_printable_line(&refused.detail));
            wrap(&mut text, "✗ ", 2, &shortened(&line));
            return text;
        }
        Report::Pushed(pushed) => pushed,
    };
    let mut text = String::new();
    for target in &pushed.targets {
        let image = pushed.image_in(target);
        match &target.sent {
            Ok(()) => text.push_str(&image),
            Err(error) => {
                let _ = write!(text, "✗ {image}: {error}");
            }
        }
        text.push('\n');
        if target.sent.is_ok() && !target.tags.is_empty() {
            let noun = if target.tags.len() == 1 { "tag" } else { "tags" };
            let _ = writeln!(text, "  {noun} {}", target.tags());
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
    pub(super) struct PushJson {
        outcome: &'static str as Words(&["dry-run", "pushed", "failed"]),
        image: FirstTargetJson,
        descriptor: PushedJson,
        system: Option<&'static str> as System,
        config_digest: String as Digest,
        layers: Vec<DescriptorJson>,
        targets: Vec<TargetJson>,
    }
    struct FirstTargetJson { repository: Option<String>, digest: String as Digest }
    struct TargetJson { repository: String, tags: Vec<String>, error: Option<TargetErrorJson> }
    struct TargetErrorJson { message: String, causes: Vec<String> }
    #[serde(rename = "Pushed")]
    struct PushedJson {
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
pub fn json(report: &Report) -> Value {
    let pushed = match report {
        Report::Refused(refused) => return document(MEDIA_TYPE, RefusedJson::from(refused)),
        Report::Pushed(pushed) => pushed,
    };
    let outcome = match (pushed.dry_run, pushed.targets.iter().all(|target| target.sent.is_ok())) {
        (true, _) => "dry-run",
        (false, true) => "pushed",
        (false, false) => "failed",
    };
    let failure = |error: &Error| TargetErrorJson { message: error.to_string(), causes: error.causes() };
    let targets = pushed.targets.iter().map(|target| TargetJson {
        repository: target.repository.to_string(),
        tags: strings(&target.tags),
        error: target.sent.as_ref().err().map(failure),
    });
    let body = PushJson {
        outcome,
        image: FirstTargetJson {
            repository: pushed.targets.first().map(|target| target.repository.to_string()),
            digest: pushed.manifest.digest().to_string(),
        },
        descriptor: pushed_json(pushed),
        system: pushed.system.map(|system| system.as_str()),
        config_digest: pushed.config.digest.to_string(),
        layers: pushed.manifest.layers.iter().map(Into::into).collect(),
        targets: targets.collect(),
    };
    document(MEDIA_TYPE, body)
}

/// The descriptor of the image, for `assemble --descriptor`.
pub fn descriptor(pushed: &Pushed) -> Value {
    value(pushed_json(pushed))
}

fn pushed_json(pushed: &Pushed) -> PushedJson {
    let descriptor = &pushed.descriptor();
    let platform = descriptor.platform.as_ref().map(|platform| PlatformJson {
        architecture: platform.architecture().to_owned(),
        os: platform.os().to_owned(),
        variant: optional(platform.variant()),
    });
    PushedJson { descriptor: descriptor.into(), platform }
}

/// The result in Markdown.
pub fn markdown(report: &Report) -> String {
    match report {
        Report::Refused(refused) => format!(
            "### ✗ Not pushed: `{}`\n\n{}\n\n{}\n",
            refused.fault.code(),
            markdown::escape(&refused.detail),
            markdown::escape(refused.fault.hint())
        ),
        Report::Pushed(pushed) => {
            let verb = if pushed.dry_run { "Would push" } else { "Pushed" };
            let mut text =
                format!("### {verb} `{}`\n\n| to | tags | |\n|---|---|---|\n", pushed.manifest.digest());
            for target in &pushed.targets {
                let sent = match &target.sent {
                    Ok(()) => "✓".to_owned(),
                    Err(error) => format!("✗ {}", markdown::escape(&error.to_string())),
                };
                let _ = writeln!(text, "| `{}` | `{}` | {sent} |", target.repository, target.tags());
            }
            text
        }
    }
}

/// The result of `push`.
pub(crate) struct PushReport {
    pub(crate) result: Report,
    /// Whether the image is in all repositories and all files are written, so that later steps of a job can use them.
    pub(crate) is_written: bool,
}

impl Render for PushReport {
    fn text(&self, _: Style) -> String {
        text(&self.result)
    }

    fn json(&self) -> Value {
        json(&self.result)
    }

    fn markdown(&self) -> Option<String> {
        Some(markdown(&self.result))
    }

    fn step_outputs(&self) -> StepOutputs {
        match &self.result {
            Report::Pushed(pushed) if self.is_written => step_outputs(pushed),
            _ => Vec::new(),
        }
    }
}

/// The step outputs of a CI job.
fn step_outputs(pushed: &Pushed) -> StepOutputs {
    let tags = pushed
        .targets
        .iter()
        .flat_map(|target| target.tags.iter().map(|tag| target.repository.at_tag(tag.clone()).to_string()));
    let mut outputs = vec![
        ("image", pushed.image()),
        ("digest", pushed.manifest.digest().to_string()),
        ("tags", tags.collect::<Vec<_>>().join("\n")),
    ];
    if let Some(system) = pushed.system {
        outputs.push(("system", system.to_string()));
    }
    outputs
}
