//! The result of `inspect`: an image as a tree.

use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_image::attachment::{PREDICATE_TYPE_ANNOTATION, find_attested_image};
use quorate_types::nix::NarHash;
use quorate_types::oci::{Descriptor, Digest, Repository};
use quorate_types::oci::{NixSystem, Platform, annotation};
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{CommitHash, Statement, StatementClaim};
use serde_json::Value;

use crate::json::{DescriptorJson, ImageJson, json_types, to_json_document, to_optional_string};
use crate::render::RenderReport;
use crate::style::{
    TextStyle, format_commit, format_count, format_short_digest, push_line_wrapped_at, shorten_digests,
    text_columns,
};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.inspect.v1+json";

/// The annotation of an entry in [`ManifestNode::others`] with the tag under which cosign stored it.
pub const COSIGN_TAG_ANNOTATION: &str = annotation::REF_NAME;

/// An image as the registry has it.
#[derive(Debug)]
pub struct InspectReport {
    /// The repository.
    pub repository: Repository,
    /// The index, or the manifest of a single image.
    pub root: ManifestNode,
}

/// An index or a manifest with its images, votes and other attachments.
#[derive(Debug)]
pub struct ManifestNode {
    /// The descriptor in the parent.
    pub descriptor: Descriptor,
    /// The image, if this is a manifest.
    pub image: Option<ImageSummary>,
    /// Why the content could not be read.
    pub problem: Option<String>,
    /// The entries of an index, in its order.
    pub children: Vec<ManifestNode>,
    /// The attached votes and attestations.
    pub bundles: Vec<InspectedBundle>,
    /// Other attachments: referrers, and the manifests under cosign's tags. Such a manifest has its tag in the annotation
    /// `org.opencontainers.image.ref.name`.
    pub others: Vec<Descriptor>,
}

/// An image of one platform.
#[derive(Debug, serde::Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PlatformImage"))]
pub struct ImageSummary {
    /// The digest of the configuration.
    #[serde(rename = "configDigest")]
    pub config: Digest,
    /// The platform that the configuration states.
    pub platform: String,
    /// The commit that a label or annotation names (`org.opencontainers.image.revision`).
    pub revision: Option<String>,
    /// The number of layers.
    pub layers: usize,
    /// The size of the layers in bytes, as pushed.
    pub size: u64,
}

/// A bundle that is attached to a manifest.
#[derive(Debug)]
pub struct InspectedBundle {
    /// The digest of the bundle, or of its manifest if the bundle is missing.
    pub bundle: Digest,
    /// The statement, if it could be read.
    pub statement: Option<Statement>,
    /// The SHA-256 of the signed statement, which a waiver names.
    pub statement_digest: Option<Digest>,
    /// Whether the statement is verified.
    pub verification: BundleVerification,
}

/// Whether a statement is verified.
#[derive(Debug)]
pub enum BundleVerification {
    /// No policy was given.
    Unverified,
    /// Signed by a builder of the policy, with a valid log entry and time.
    Proven {
        /// The builder.
        builder: String,
        /// The verified time of the signature.
        time: Option<Timestamp>,
    },
    /// The statement is not valid.
    Rejected {
        /// The stable reason.
        reason: Reason,
        /// The reason in words.
        detail: String,
    },
}

/// The tree as text.
pub fn render_inspect_text(report: &InspectReport) -> String {
    let root = &report.root.descriptor;
    let mut text = format!("{}\n{}\n", report.repository, root.digest);
    let _ = writeln!(text, "{}, {} bytes", to_printable_line(&root.media_type), root.size);
    render_tree_branches(&mut text, "", &report.root);
    text
}

fn render_tree_branches(text: &mut String, indent: &str, node: &ManifestNode) {
    let lines = list_tree_branches(node);
    let last = lines.len().saturating_sub(1);
    for (position, (line, below)) in lines.iter().enumerate() {
        let (branch, trunk) = if position == last { ("└─ ", "   ") } else { ("├─ ", "│  ") };
        let mut wrapped = String::new();
        let columns = text_columns().saturating_sub(indent.chars().count() + branch.chars().count());
        push_line_wrapped_at(&mut wrapped, "", 2, &shorten_digests(&to_printable_line(line)), columns);
        for (number, part) in wrapped.lines().enumerate() {
            let _ = writeln!(text, "{indent}{}{}", if number == 0 { branch } else { trunk }, part.trim_end());
        }

        let indent = format!("{indent}{trunk}");
        match below {
            Some(BelowLine::Manifest(child)) => {
                let _ = writeln!(text, "{indent}{}", child.descriptor.digest);
                render_tree_branches(text, &indent, child);
            }
            Some(BelowLine::StatementDigest(digest)) => {
                let _ = writeln!(text, "{indent}  statement digest for a waiver:\n{indent}  {digest}");
            }
            None => {}
        }
    }
}

/// What a line of the tree introduces. Its digest is printed in full, so that it can be copied.
enum BelowLine<'a> {
    Manifest(&'a ManifestNode),
    StatementDigest(Digest),
}

/// The lines directly below a manifest.
fn list_tree_branches(node: &ManifestNode) -> Vec<(String, Option<BelowLine<'_>>)> {
    let mut lines = Vec::new();
    if let Some(problem) = &node.problem {
        lines.push((format!("✗ {problem}"), None));
    }
    if let Some(image) = &node.image {
        let revision = image.revision.as_deref().unwrap_or("unknown");
        lines.push((format!("revision {revision}"), None));
        lines.push((format!("{}, {} bytes", format_count(image.layers, "layer"), image.size), None));
        lines.push((format!("configuration {} for {}", image.config, image.platform), None));
    }

    for bundle in &node.bundles {
        lines.push((describe_bundle(bundle), bundle.statement_digest.map(BelowLine::StatementDigest)));
    }
    lines.extend(
        node.others.iter().map(|other| (format!("{}  {}", describe_attachment(other), other.digest), None)),
    );
    for child in &node.children {
        lines.push((describe_child(&child.descriptor), Some(BelowLine::Manifest(child))));
    }

    lines
}

fn describe_child(child: &Descriptor) -> String {
    let platform = child.platform.as_ref().map(ToString::to_string);
    if platform.as_deref() == Some("unknown/unknown")
        && let Some(image) = find_attested_image(child)
    {
        return format!("BuildKit's attestation of {image}");
    }

    platform.or_else(|| child.artifact_type.clone()).unwrap_or_else(|| "no platform".to_owned())
}

/// The kind of an attachment: cosign's tag, or its type with the predicate type of a bundle.
fn describe_attachment(other: &Descriptor) -> String {
    if let Some((_, ending)) =
        other.annotations.get(COSIGN_TAG_ANNOTATION).and_then(|tag| tag.rsplit_once('.'))
    {
        return format!("cosign's tag .{ending}");
    }

    let kind = other.artifact_type.as_deref().unwrap_or(&other.media_type);
    match other.annotations.get(PREDICATE_TYPE_ANNOTATION) {
        Some(predicate_type) => format!("{kind} ({predicate_type})"),
        None => kind.to_owned(),
    }
}

fn describe_bundle(bundle: &InspectedBundle) -> String {
    let stated_builder = bundle.statement.as_ref().map_or("", |statement| &statement.build.builder);
    match &bundle.verification {
        BundleVerification::Unverified => {
            format!("? not verified: {}", describe_statement(bundle, stated_builder))
        }
        BundleVerification::Proven { builder, .. } => {
            format!("signed {}", describe_statement(bundle, builder))
        }
        BundleVerification::Rejected { reason, detail } => {
            format!("✗ {} ({reason}: {detail})", describe_statement(bundle, stated_builder))
        }
    }
}

fn describe_statement(bundle: &InspectedBundle, builder: &str) -> String {
    match &bundle.statement {
        None if builder.is_empty() => format!("bundle {}", format_short_digest(bundle.bundle)),
        None => format!("provenance of {builder}, bundle {}", format_short_digest(bundle.bundle)),
        Some(statement) => {
            let kind = if statement.claim == StatementClaim::Build { "vote" } else { "dissent" };
            let git_tag =
                statement.build.git_ref.as_deref().and_then(|git_ref| git_ref.strip_prefix("refs/tags/"));
            let git_tag = git_tag.map_or_default(|name| format!("{name}, "));
            let source = statement.build.source_uri.as_ref().map_or_default(|uri| format!(", source {uri}"));
            let target = statement.build.target.as_ref().map_or_default(|name| format!("target {name}, "));
            format!(
                "{kind} of {builder}, {git_tag}{target}{}{source}",
                format_commit(&statement.build.commit, statement.build.sequence)
            )
        }
    }
}

json_types! {
    pub(crate) struct InspectJson<'a> { image: ImageJson, root: ManifestNodeJson<'a> }
    #[serde(rename = "Node")]
    struct ManifestNodeJson<'a> {
        #[serde(flatten)]
        descriptor: DescriptorJson,
        platform: Option<Platform>,
        problem: Option<&'a str>,
        image: Option<&'a ImageSummary>,
        #[serde(rename = "evidence")]
        bundles: Vec<InspectedBundleJson<'a>>,
        referrers: Vec<ReferrerJson<'a>>,
        manifests: Vec<ManifestNodeJson<'a>>,
    }
    struct ReferrerJson<'a> {
        #[serde(flatten)]
        descriptor: DescriptorJson,
        artifact_type: Option<&'a str>,
        /// The predicate type of a Sigstore bundle, as its annotation states it.
        predicate_type: Option<&'a String> as AddedLater,
        /// The tag under which cosign stores the attachment. A referrer has none.
        tag: Option<&'a String> as AddedLater,
    }
    #[serde(rename = "Seen")]
    struct InspectedBundleJson<'a> {
        bundle: Digest,
        #[serde(rename = "standing")]
        verification: &'static str as Words(&["unverified", "proven", "rejected"]),
        builder: Option<&'a String>,
        time: Option<String>,
        reason: Option<&'static str> as Reason,
        detail: Option<&'a String>,
        statement: Option<StatementJson<'a>>,
        /// The SHA-256 of the signed statement, which a waiver names.
        statement_digest: Option<Digest> as AddedLater,
    }
    struct StatementJson<'a> {
        name: String,
        predicate_type: &'static str,
        system: NixSystem,
        builder: &'a str,
        commit: &'a CommitHash,
        sequence: u64,
        source_uri: Option<&'a str>,
        r#ref: Option<&'a str> as AddedLater,
        target: Option<&'a str>,
        nar_hash: NarHash,
        config_digest: Digest,
    }
}

/// The JSON document of `inspect`.
pub fn render_inspect_json(report: &InspectReport) -> Value {
    let image = ImageJson::new(&report.repository, report.root.descriptor.digest);
    to_json_document(MEDIA_TYPE, InspectJson { image, root: to_manifest_node_json(&report.root) })
}

fn to_manifest_node_json(node: &ManifestNode) -> ManifestNodeJson<'_> {
    let referrers = node.others.iter().map(|other| ReferrerJson {
        descriptor: other.into(),
        artifact_type: other.artifact_type.as_deref(),
        predicate_type: other.annotations.get(PREDICATE_TYPE_ANNOTATION),
        tag: other.annotations.get(COSIGN_TAG_ANNOTATION),
    });

    ManifestNodeJson {
        descriptor: (&node.descriptor).into(),
        platform: node.descriptor.platform.clone(),
        problem: node.problem.as_deref(),
        image: node.image.as_ref(),
        bundles: node.bundles.iter().map(to_inspected_bundle_json).collect(),
        referrers: referrers.collect(),
        manifests: node.children.iter().map(to_manifest_node_json).collect(),
    }
}

fn to_inspected_bundle_json(inspected: &InspectedBundle) -> InspectedBundleJson<'_> {
    let (verification, builder, time, reason, detail) = match &inspected.verification {
        BundleVerification::Unverified => ("unverified", None, None, None, None),
        BundleVerification::Proven { builder, time } => {
            ("proven", Some(builder), to_optional_string(*time), None, None)
        }
        BundleVerification::Rejected { reason, detail } => {
            ("rejected", None, None, Some(reason.code()), Some(detail))
        }
    };

    let statement = inspected.statement.as_ref().map(|statement| StatementJson {
        name: statement.name.to_string(),
        predicate_type: statement.predicate_type(),
        system: statement.build.system,
        builder: &statement.build.builder,
        commit: &statement.build.commit,
        sequence: statement.build.sequence,
        source_uri: statement.build.source_uri.as_deref(),
        r#ref: statement.build.git_ref.as_deref(),
        target: statement.build.target.as_deref(),
        nar_hash: statement.build.content.nar_hash,
        config_digest: statement.build.content.config_digest,
    });

    InspectedBundleJson {
        bundle: inspected.bundle,
        verification,
        builder,
        time,
        reason,
        detail,
        statement,
        statement_digest: inspected.statement_digest,
    }
}

impl RenderReport for InspectReport {
    fn render_text(&self, _: TextStyle) -> String {
        render_inspect_text(self)
    }

    fn render_json(&self) -> Value {
        render_inspect_json(self)
    }
}
