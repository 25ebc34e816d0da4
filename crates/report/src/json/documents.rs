//! The list of all JSON documents that commands print, for the generated schemas.

use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, Platform};
use quorate_verify::attestation::CommitHash;
use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::{
    DescriptorJson, ErrorJson, FileDigestJson, ImageJson, NoExtraFields, NoteJson, NullAnswerJson,
    NullVerdictJson, RefusedJson, UndecidedJson, UndecidedPromotionJson, WithMediaType,
};
use crate::{
    anchor, assemble, attachments, attest, audit, causes, compare, completions, explain, init, inspect,
    installer, key, man, monitor, nar_hash, node, pack, policy, promote, publish, push, ready, rebuild,
    rebuild_check, release, resolve, status, transaction, verify, webhook,
};

/// Generates the schema of one Rust type.
pub(super) type GenerateSchema = fn(&mut SchemaGenerator) -> Schema;

/// The documents with one media type.
pub(super) struct DocumentSchema {
    /// The name in the media type, and of the schema's file.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) description: &'static str,
    pub(super) variants: &'static [GenerateSchema],
}

/// A document with a media type and the fields of `T`.
fn schema_with_media_type<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<WithMediaType<T>>()
}

const ERROR_SCHEMA: GenerateSchema = schema_with_media_type::<UndecidedJson<NoExtraFields>>;

/// The types that `common.v1.json` defines, with the types of their fields.
pub(super) const COMMON_TYPES: &[GenerateSchema] = &[
    SchemaGenerator::subschema_for::<Digest>,
    SchemaGenerator::subschema_for::<NarHash>,
    SchemaGenerator::subschema_for::<CommitHash>,
    SchemaGenerator::subschema_for::<Platform>,
    SchemaGenerator::subschema_for::<NixSystem>,
    SchemaGenerator::subschema_for::<ErrorJson>,
    SchemaGenerator::subschema_for::<ImageJson>,
    SchemaGenerator::subschema_for::<DescriptorJson>,
    SchemaGenerator::subschema_for::<FileDigestJson>,
    SchemaGenerator::subschema_for::<NoteJson>,
    SchemaGenerator::subschema_for::<attachments::AttachmentJson>,
    SchemaGenerator::subschema_for::<causes::CauseJson>,
    SchemaGenerator::subschema_for::<verify::VerdictJson>,
];

pub(super) const DOCUMENT_SCHEMAS: &[DocumentSchema] = &[
    DocumentSchema {
        name: "anchor",
        title: "quorate anchor",
        description: "The release logs, and the releases that were added or proven.",
        variants: &[schema_with_media_type::<anchor::AnchorJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "assemble",
        title: "quorate assemble",
        description: "The new index, or the reason for the refusal.",
        variants: &[
            schema_with_media_type::<assemble::AssembleJson>,
            schema_with_media_type::<RefusedJson>,
            ERROR_SCHEMA,
        ],
    },
    DocumentSchema {
        name: "attest",
        title: "quorate attest",
        description: "The signed vote, or the difference between the build and the image.",
        variants: &[schema_with_media_type::<attest::AttestJson>],
    },
    DocumentSchema {
        name: "audit",
        title: "quorate audit",
        description: "The answer for each image that the objects use.",
        variants: &[
            schema_with_media_type::<audit::AuditJson>,
            schema_with_media_type::<UndecidedJson<NullAnswerJson>>,
        ],
    },
    DocumentSchema {
        name: "builder",
        title: "quorate policy add-builder",
        description: "A builder as the policy has it.",
        variants: &[schema_with_media_type::<policy::add_builder::NewBuilderJson>],
    },
    DocumentSchema {
        name: "compare",
        title: "quorate compare",
        description: "Whether two images are the same.",
        variants: &[schema_with_media_type::<compare::CompareJson>],
    },
    DocumentSchema {
        name: "completions",
        title: "quorate completions",
        description: "The completions for a shell.",
        variants: &[schema_with_media_type::<completions::CompletionScript>],
    },
    DocumentSchema {
        name: "error",
        title: "A run without a result",
        description: "For commands whose own document cannot hold an error.",
        variants: &[ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "exempt",
        title: "quorate audit --exempt",
        description: "The repositories without a rule or an exemption, and the namespaces that use them.",
        variants: &[schema_with_media_type::<audit::ExemptJson>],
    },
    DocumentSchema {
        name: "explain",
        title: "quorate explain",
        description: "The meaning, cause and fix of reason codes.",
        variants: &[schema_with_media_type::<explain::ExplainJson>],
    },
    DocumentSchema {
        name: "init",
        title: "quorate init",
        description: "The first files of a project.",
        variants: &[schema_with_media_type::<init::InitJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "inspect",
        title: "quorate inspect",
        description: "An image as the registry has it.",
        variants: &[schema_with_media_type::<inspect::InspectJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "installer",
        title: "quorate rebuild --print-installer",
        description: "The script that installs a second builder as a service.",
        variants: &[schema_with_media_type::<installer::InstallerScript>],
    },
    DocumentSchema {
        name: "key",
        title: "quorate key",
        description: "The key of a builder or of a release log.",
        variants: &[schema_with_media_type::<key::KeyJson>],
    },
    DocumentSchema {
        name: "man",
        title: "quorate man",
        description: "The manual pages.",
        variants: &[schema_with_media_type::<man::ManJson>],
    },
    DocumentSchema {
        name: "monitor",
        title: "quorate monitor",
        description: "The signatures of the builders in the logs.",
        variants: &[
            schema_with_media_type::<monitor::MonitorJson>,
            schema_with_media_type::<monitor::MonitorEndedJson>,
            ERROR_SCHEMA,
        ],
    },
    DocumentSchema {
        name: "nar-hash",
        title: "quorate nar-hash",
        description: "The narHash of a path.",
        variants: &[schema_with_media_type::<nar_hash::NarHashJson>],
    },
    DocumentSchema {
        name: "node",
        title: "quorate node verify",
        description: "Whether a node may pull an image.",
        variants: &[schema_with_media_type::<node::NodeAnswerJson>],
    },
    DocumentSchema {
        name: "node-check",
        title: "quorate node check",
        description: "Whether containerd runs quorate before it pulls, and whether the node refuses images.",
        variants: &[schema_with_media_type::<node::NodeCheckJson>],
    },
    DocumentSchema {
        name: "packed",
        title: "quorate pack",
        description: "The offline bundle, or the verdict that refuses the image.",
        variants: &[
            schema_with_media_type::<pack::PackJson>,
            schema_with_media_type::<UndecidedJson<NullVerdictJson>>,
        ],
    },
    DocumentSchema {
        name: "policy-check",
        title: "quorate policy check",
        description: "The rules of a policy, and its weak spots.",
        variants: &[schema_with_media_type::<policy::json::PolicyJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "policy-new",
        title: "quorate policy new",
        description: "A first policy, as TOML.",
        variants: &[schema_with_media_type::<policy::new::NewPolicyJson>],
    },
    DocumentSchema {
        name: "promote",
        title: "quorate promote",
        description: "The verdict on an image, and the result for each tag.",
        variants: &[
            schema_with_media_type::<promote::PromoteJson>,
            schema_with_media_type::<UndecidedJson<UndecidedPromotionJson>>,
        ],
    },
    DocumentSchema {
        name: "promote-ready",
        title: "quorate promote --ready",
        description: "The promotions that were due, and the releases that need attention.",
        variants: &[schema_with_media_type::<ready::ReadyJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "publish",
        title: "quorate publish",
        description: "The result for each offered tag, and the check of the public tags.",
        variants: &[schema_with_media_type::<publish::json::PublishJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "push",
        title: "quorate push",
        description: "The pushed image, and the result for each target.",
        variants: &[
            schema_with_media_type::<push::PushJson>,
            schema_with_media_type::<RefusedJson>,
            ERROR_SCHEMA,
        ],
    },
    DocumentSchema {
        name: "rebuild",
        title: "quorate rebuild",
        description: "The builds and votes of one run of a second builder.",
        variants: &[SchemaGenerator::subschema_for::<rebuild::RebuildReport>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "rebuild-check",
        title: "quorate rebuild --check",
        description: "Whether two builds of a checkout are the same, and the inputs that will drift.",
        variants: &[schema_with_media_type::<rebuild_check::CheckJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "release",
        title: "quorate release",
        description: "The documents of the steps of a release.",
        variants: &[schema_with_media_type::<release::ReleaseJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "resolve",
        title: "quorate resolve",
        description: "The digest that a reference names.",
        variants: &[schema_with_media_type::<resolve::ResolveJson>],
    },
    DocumentSchema {
        name: "status",
        title: "quorate status",
        description: "The releases and candidates of repositories.",
        variants: &[schema_with_media_type::<status::json::StatusJson>, ERROR_SCHEMA],
    },
    DocumentSchema {
        name: "transaction",
        title: "quorate anchor transaction, quorate anchor contract",
        description: "Transactions to send to a chain.",
        variants: &[schema_with_media_type::<transaction::TransactionReport>],
    },
    DocumentSchema {
        name: "verify",
        title: "quorate verify",
        description: "The verdict on an image; null if there is none.",
        variants: &[
            schema_with_media_type::<verify::VerifyJson>,
            schema_with_media_type::<UndecidedJson<NullVerdictJson>>,
        ],
    },
    DocumentSchema {
        name: "verify-list",
        title: "quorate verify, of several images",
        description: "The document of each image, and the most severe verdict; null if the most severe result is an error.",
        variants: &[
            schema_with_media_type::<verify::VerifyListJson>,
            schema_with_media_type::<UndecidedJson<NullVerdictJson>>,
        ],
    },
    DocumentSchema {
        name: "webhook",
        title: "quorate webhook serve",
        description: "The server has ended after a signal.",
        variants: &[schema_with_media_type::<webhook::WebhookEndedJson>],
    },
    DocumentSchema {
        name: "webhook-certificate",
        title: "quorate webhook certificate",
        description: "The new certificate of the webhook.",
        variants: &[schema_with_media_type::<webhook::CertificateJson>],
    },
    DocumentSchema {
        name: "webhook-check",
        title: "quorate webhook check",
        description: "The running images that new settings of the webhook would affect.",
        variants: &[schema_with_media_type::<webhook::UpgradeCheckJson>],
    },
    DocumentSchema {
        name: "policy-edit",
        title: "quorate policy replace-key, revoke and add-platform",
        description: "The lines that a command has changed in a policy.",
        variants: &[schema_with_media_type::<policy::edit::PolicyEditJson>],
    },
    DocumentSchema {
        name: "withdraw",
        title: "quorate policy withdraw",
        description: "The configurations that a policy must list to withdraw a release.",
        variants: &[schema_with_media_type::<policy::withdraw::WithdrawJson>],
    },
];
