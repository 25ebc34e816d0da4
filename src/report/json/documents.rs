//! The list of all JSON documents that commands print, for the generated schemas.

use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::{
    DescriptorJson, DigestJson, ErrorJson, ImageJson, NoAnswer, NoFields, NoPromotion, NoVerdict, NoteJson,
    RefusedJson, Typed, UndecidedJson,
};
use crate::report::{
    anchor, assemble, attachments, attest, audit, causes, compare, completions, explain, init, inspect, key,
    man, monitor, nar_hash, node, pack, policy, promote, push, rebuild, rebuild_check, resolve, transaction,
    verify, webhook,
};

/// Generates the schema of one Rust type.
pub(super) type Generate = fn(&mut SchemaGenerator) -> Schema;

/// The documents with one media type.
pub(super) struct Document {
    /// The name in the media type, and of the schema's file.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) description: &'static str,
    pub(super) variants: &'static [Generate],
}

/// A document with a media type and the fields of `T`.
fn typed<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<Typed<T>>()
}

const ERROR: Generate = typed::<UndecidedJson<NoFields>>;

/// The types that `common.v1.json` defines, with the types of their fields.
pub(super) const COMMON_TYPES: &[Generate] = &[
    SchemaGenerator::subschema_for::<ErrorJson>,
    SchemaGenerator::subschema_for::<ImageJson>,
    SchemaGenerator::subschema_for::<DescriptorJson>,
    SchemaGenerator::subschema_for::<DigestJson>,
    SchemaGenerator::subschema_for::<NoteJson>,
    SchemaGenerator::subschema_for::<attachments::AttachmentJson>,
    SchemaGenerator::subschema_for::<causes::CauseJson>,
    SchemaGenerator::subschema_for::<verify::VerdictJson>,
];

pub(super) const DOCUMENTS: &[Document] = &[
    Document {
        name: "anchor",
        title: "quorate anchor",
        description: "The release logs, and the releases that were added or proven.",
        variants: &[typed::<anchor::AnchorJson>, ERROR],
    },
    Document {
        name: "assemble",
        title: "quorate assemble",
        description: "The new index, or the reason for the refusal.",
        variants: &[typed::<assemble::AssembleJson>, typed::<RefusedJson>, ERROR],
    },
    Document {
        name: "attest",
        title: "quorate attest",
        description: "The signed vote, or the difference between the build and the image.",
        variants: &[typed::<attest::AttestJson>],
    },
    Document {
        name: "audit",
        title: "quorate audit",
        description: "The answer for each image that the objects use.",
        variants: &[typed::<audit::AuditJson>, typed::<UndecidedJson<NoAnswer>>],
    },
    Document {
        name: "builder",
        title: "quorate policy add-builder",
        description: "A builder as the policy has it.",
        variants: &[typed::<policy::NewBuilderJson>],
    },
    Document {
        name: "compare",
        title: "quorate compare",
        description: "Whether two images are the same.",
        variants: &[typed::<compare::CompareJson>],
    },
    Document {
        name: "completions",
        title: "quorate completions",
        description: "The completions for a shell.",
        variants: &[typed::<completions::CompletionsJson>],
    },
    Document {
        name: "error",
        title: "A run without a result",
        description: "For commands whose own document cannot hold an error.",
        variants: &[ERROR],
    },
    Document {
        name: "exempt",
        title: "quorate audit --exempt",
        description: "The repositories without a rule or an exemption, and the namespaces that use them.",
        variants: &[typed::<audit::ExemptJson>],
    },
    Document {
        name: "explain",
        title: "quorate explain",
        description: "The meaning, cause and fix of reason codes.",
        variants: &[typed::<explain::ExplainJson>],
    },
    Document {
        name: "init",
        title: "quorate init",
        description: "The first files of a project.",
        variants: &[typed::<init::InitJson>, ERROR],
    },
    Document {
        name: "inspect",
        title: "quorate inspect",
        description: "An image as the registry has it.",
        variants: &[typed::<inspect::InspectJson>, ERROR],
    },
    Document {
        name: "key",
        title: "quorate key",
        description: "The key of a builder or of a release log.",
        variants: &[typed::<key::KeyJson>],
    },
    Document {
        name: "man",
        title: "quorate man",
        description: "The manual pages.",
        variants: &[typed::<man::ManJson>],
    },
    Document {
        name: "monitor",
        title: "quorate monitor",
        description: "The signatures of the builders in the logs.",
        variants: &[typed::<monitor::MonitorJson>, typed::<monitor::MonitorEndedJson>, ERROR],
    },
    Document {
        name: "nar-hash",
        title: "quorate nar-hash",
        description: "The narHash of a path.",
        variants: &[typed::<nar_hash::NarHashJson>],
    },
    Document {
        name: "node",
        title: "quorate node verify",
        description: "Whether a node may pull an image.",
        variants: &[typed::<node::NodeAnswerJson>],
    },
    Document {
        name: "node-check",
        title: "quorate node check",
        description: "Whether containerd runs quorate before it pulls, and whether the node refuses images.",
        variants: &[typed::<node::NodeCheckJson>],
    },
    Document {
        name: "packed",
        title: "quorate pack",
        description: "The offline bundle, or the verdict that refuses the image.",
        variants: &[typed::<pack::PackJson>, typed::<UndecidedJson<NoVerdict>>],
    },
    Document {
        name: "policy-check",
        title: "quorate policy check",
        description: "The rules of a policy, and its weak spots.",
        variants: &[typed::<policy::PolicyJson>, ERROR],
    },
    Document {
        name: "promote",
        title: "quorate promote",
        description: "The verdict on an image, and the result for each tag.",
        variants: &[typed::<promote::PromoteJson>, typed::<UndecidedJson<NoPromotion>>],
    },
    Document {
        name: "push",
        title: "quorate push",
        description: "The pushed image, and the result for each target.",
        variants: &[typed::<push::PushJson>, typed::<RefusedJson>, ERROR],
    },
    Document {
        name: "rebuild",
        title: "quorate rebuild",
        description: "The builds and votes of one run of a second builder.",
        variants: &[SchemaGenerator::subschema_for::<rebuild::Rebuilt>, ERROR],
    },
    Document {
        name: "rebuild-check",
        title: "quorate rebuild --check",
        description: "Whether two builds of a checkout are the same, and the inputs that will drift.",
        variants: &[typed::<rebuild_check::CheckJson>, ERROR],
    },
    Document {
        name: "resolve",
        title: "quorate resolve",
        description: "The digest that a reference names.",
        variants: &[typed::<resolve::ResolveJson>],
    },
    Document {
        name: "transaction",
        title: "quorate anchor transaction, quorate anchor contract",
        description: "Transactions to send to a chain.",
        variants: &[typed::<transaction::TransactionJson>],
    },
    Document {
        name: "verify",
        title: "quorate verify",
        description: "The verdict on an image; null if there is none.",
        variants: &[typed::<verify::VerifyJson>, typed::<UndecidedJson<NoVerdict>>],
    },
    Document {
        name: "verify-list",
        title: "quorate verify, of several images",
        description: "The document of each image, and the most severe verdict; null if the most severe result is an error.",
        variants: &[typed::<verify::VerifyListJson>, typed::<UndecidedJson<NoVerdict>>],
    },
    Document {
        name: "webhook",
        title: "quorate webhook serve",
        description: "The server has ended after a signal.",
        variants: &[typed::<webhook::WebhookEndedJson>],
    },
    Document {
        name: "webhook-certificate",
        title: "quorate webhook certificate",
        description: "The new certificate of the webhook.",
        variants: &[typed::<webhook::CertificateJson>],
    },
    Document {
        name: "withdraw",
        title: "quorate policy withdraw",
        description: "The configurations that a policy must list to withdraw a release.",
        variants: &[typed::<policy::WithdrawJson>],
    },
];
