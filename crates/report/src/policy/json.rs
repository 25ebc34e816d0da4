//! The result of `policy check` as JSON.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use jiff::Timestamp;
use quorate_cluster::ClusterSettings;
use quorate_types::glob::Glob;
use quorate_types::oci::{Digest, Platform};
use quorate_verify::attestation::{AcceptedSigner, TransparencyRequirement, WitnessQuorum};
use quorate_verify::policy::advice::count_active_operators;
use quorate_verify::policy::{
    Builder, ImageRule, IndependenceDomain, Policy, TrustRule, WeakSpot, find_weak_spots,
};
use serde_json::Value;

use super::render::describe_trust_source;
use crate::json::{FileDigestJson, NoteJson, json_types, to_json_document, to_optional_string, to_strings};

/// The media type of `policy check`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.policy-check.v1+json";

json_types! {
    pub(crate) struct PolicyJson<'a> {
        policy: FileDigestJson,
        images: Vec<ImageRuleJson<'a>>,
        builders: Vec<BuilderJson<'a>>,
        /// The release logs (`[[anchor]]`).
        #[serde(rename = "anchors")]
        release_logs: Vec<LogRuleJson<'a>>,
        trusts: Vec<TrustJson<'a>>,
        /// With `--cluster`: the exemptions of the cluster file.
        #[serde(skip_serializing_if = "Option::is_none")]
        cluster: Option<ClusterJson<'a>>,
    }
    struct ImageRuleJson<'a> {
        repository: String,
        /// The source repositories that a build may have. If the list is empty, all are allowed.
        sources: Vec<String> as AddedLater,
        /// The flake attributes that a build may have. If the list is empty, all are allowed.
        targets: Vec<String> as AddedLater,
        platforms: Vec<Platform>,
        optional: Vec<Platform>,
        /// The optional platforms that are required from this sequence on.
        since: BTreeMap<String, u64>,
        /// Whether an image without an index is accepted.
        single: bool,
        /// The optional fields that a vote must have.
        required_fields: Vec<&'static str>,
        /// Predicate types that count in addition to quorate's own. They bind no content.
        types: Vec<PredicateTypeJson>,
        /// The tag rules, in their order. The first matching rule applies.
        tags: Vec<TagRuleJson>,
        /// How the git tags of the releases are written.
        git_tags: String as AddedLater,
        withdrawn: Vec<WithdrawnJson<'a>> as AddedLater,
        quorum: NonZeroU32,
        voices: usize,
        /// How many operators can sign a vote now. Unlike `voices`, this leaves out retired builders.
        active_operators: usize as AddedLater,
        /// The properties in which agreeing builders must differ: the operator, and `distinct_by`.
        distinct_by: Vec<&'static str>
            as Words(&["operator", "organisation", "jurisdiction", "infrastructure", "issuer"]) and NonEmptySet,
        environments: &'a BTreeMap<String, NonZeroU32>,
        weak: Vec<NoteJson>,
    }
    struct PredicateTypeJson { r#type: &'static str, unbound: bool as True }
    struct TagRuleJson {
        /// A pattern, or `versions`: a digit first, or `v` and a digit.
        tags: String,
        rule: &'static str as Words(&["immutable", "forward", "newest"]),
        quorum: NonZeroU32,
        targets: Vec<String> as AddedLater,
        refs: Vec<String>,
        versions: Option<String>,
    }
    struct WithdrawnJson<'a> { configs: Vec<Digest>, commit: Option<String>, reason: &'a str }
    struct BuilderJson<'a> {
        name: &'a str,
        operator: &'a str,
        trust: &'a str,
        keys: Vec<Digest>,
        certificates: Vec<IdentityJson<'a>>,
    }
    struct IdentityJson<'a> { issuer: &'a str, san: &'a str }
    struct LogRuleJson<'a> {
        log: &'a str,
        #[serde(rename = "place")]
        location: String,
        images: Vec<String>,
        /// In seconds.
        max_age: i64 as Minimum(1),
        witnesses: Vec<String>,
    }
    struct TrustJson<'a> {
        name: &'a str,
        /// The origin of the trusted root, in words.
        root: String,
        transparency: &'static str as Words(&["rekor", "rekor-v2", "timestamp", "none"]),
        logs: usize as Maximum(8),
        /// The required number of log operators, or 0.
        operators: usize as Maximum(8) and AddedLater,
        witnesses: WitnessesJson,
    }
    struct WitnessesJson {
        need: usize as Maximum(32),
        /// The names of the witnesses.
        known: Vec<String>,
    }
    pub struct ClusterJson<'a> { digest: Digest, exempt: Vec<ExemptionJson<'a>>, weak: Vec<NoteJson> }
    struct ExemptionJson<'a> {
        repository: String,
        reason: &'a str,
        until: Option<String>,
        digest: Option<Digest>,
    }
}

/// The JSON document of `policy check`.
pub fn render_policy_check_json(
    policy: &Policy,
    rules: &[&ImageRule],
    cluster: Option<(&ClusterSettings, &[WeakSpot])>,
    now: Timestamp,
) -> Value {
    let release_logs = policy.release_logs().iter().map(|log_rule| LogRuleJson {
        log: log_rule.key().name(),
        location: log_rule.reference().to_string(),
        images: to_strings(log_rule.images.to_pattern_strings()),
        max_age: log_rule.max_age.as_secs(),
        witnesses: to_strings(log_rule.log.witnesses().iter().map(|known| &known.witness)),
    });

    let body = PolicyJson {
        policy: policy.digest().into(),
        images: rules.iter().map(|rule| to_image_rule_json(policy, rule, now)).collect(),
        builders: policy.builders().iter().map(to_builder_json).collect(),
        release_logs: release_logs.collect(),
        trusts: policy.trusts().iter().map(|(name, rule)| to_trust_json(name, rule)).collect(),
        cluster: cluster.map(|(cluster, spots)| to_cluster_json(cluster, spots)),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_image_rule_json<'a>(policy: &Policy, rule: &'a ImageRule, now: Timestamp) -> ImageRuleJson<'a> {
    let tags = rule.tag_rules();
    let tags = tags.iter().map(|tag| TagRuleJson {
        tags: tag.tags.to_string(),
        rule: tag.kind.as_str(),
        quorum: tag.required_quorum.quorum,
        targets: to_strings(&tag.build_filter.targets),
        refs: to_strings(tag.build_filter.refs.iter().map(Glob::as_str)),
        versions: to_optional_string(tag.build_filter.versions.as_ref()),
    });
    let withdrawn = rule.withdrawn.iter().map(|withdrawal| WithdrawnJson {
        configs: withdrawal.configs.iter().copied().collect(),
        commit: to_optional_string(withdrawal.commit.as_ref()),
        reason: &withdrawal.reason,
    });

    ImageRuleJson {
        repository: rule.repository(),
        sources: to_strings(&rule.sources),
        targets: to_strings(&rule.targets),
        platforms: rule.required.keys().cloned().collect(),
        optional: rule.optional.keys().cloned().collect(),
        since: rule.since.iter().map(|(platform, sequence)| (platform.to_string(), *sequence)).collect(),
        single: rule.single,
        required_fields: rule.required_fields.iter().map(|field| field.as_str()).collect(),
        types: rule.types.iter().map(|kind| PredicateTypeJson { r#type: kind, unbound: true }).collect(),
        tags: tags.collect(),
        git_tags: rule.git_tags.to_string(),
        withdrawn: withdrawn.collect(),
        quorum: rule.quorum_to_run.quorum,
        voices: rule.active_operators,
        active_operators: count_active_operators(policy, rule, now),
        distinct_by: rule.distinct_by.iter().map(IndependenceDomain::as_str).collect(),
        environments: &rule.environments,
        weak: find_weak_spots(policy, rule).iter().map(Into::into).collect(),
    }
}

fn to_builder_json(builder: &Builder) -> BuilderJson<'_> {
    let mut keys = Vec::new();
    let mut certificates = Vec::new();
    for credential in &builder.credentials {
        match &credential.may_sign {
            AcceptedSigner::Key(key) => keys.push(key.fingerprint()),
            AcceptedSigner::Certificate(matcher) => {
                certificates.push(IdentityJson { issuer: &matcher.issuer, san: matcher.san.glob().as_str() });
            }
        }
    }

    let Builder { name, operator, trust, .. } = builder;
    BuilderJson { name, operator, trust, keys, certificates }
}

fn to_trust_json<'a>(name: &'a str, rule: &TrustRule) -> TrustJson<'a> {
    let none = &WitnessQuorum::default();
    let (transparency, logs, witnesses) = match &rule.transparency {
        TransparencyRequirement::Rekor { logs, witnesses } => {
            (if rule.only_v2 { "rekor-v2" } else { "rekor" }, logs.get(), witnesses)
        }
        TransparencyRequirement::Timestamp => ("timestamp", 0, none),
        TransparencyRequirement::None => ("none", 0, none),
    };
    let witnesses =
        WitnessesJson { need: witnesses.required_count(), known: to_strings(witnesses.trusted()) };

    TrustJson {
        name,
        root: describe_trust_source(&rule.source),
        transparency,
        logs,
        operators: rule.operators.required_count(),
        witnesses,
    }
}

pub fn to_cluster_json<'a>(cluster: &'a ClusterSettings, spots: &[WeakSpot]) -> ClusterJson<'a> {
    let exempt = cluster.exemptions().iter().map(|exemption| ExemptionJson {
        repository: exemption.repository_pattern(),
        reason: &exemption.reason,
        until: to_optional_string(exemption.until),
        digest: exemption.digest,
    });

    let weak = spots.iter().map(Into::into).collect();
    ClusterJson { digest: cluster.digest(), exempt: exempt.collect(), weak }
}
