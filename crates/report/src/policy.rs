//! The results of `policy`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::num::NonZeroU32;

use jiff::{SignedDuration, Timestamp};
use quorate_cluster::ClusterSettings;
use quorate_types::glob::Glob;
use quorate_types::oci::{Digest, Platform, Repository, Tag};
use quorate_types::reason::WeakSpotCode;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{AcceptedSigner, TransparencyRequirement, WitnessQuorum};
use quorate_verify::policy::advice::count_active_operators;
use quorate_verify::policy::forge_patterns::ProtectedRefs;
use quorate_verify::policy::model::builder::{BuilderCredential, Revocation};
use quorate_verify::policy::model::git_refs::expand_short_ref;
use quorate_verify::policy::model::version::GitTagTemplate;
use quorate_verify::policy::{
    AgreementLevel, Builder, ImageRule, IndependenceDomain, Policy, TagKind, TrustRule, TrustedRootSource,
    WeakSpot, find_weak_spots,
};
use serde_json::Value;

use crate::json::{
    FileDigestJson, ImageJson, NoteJson, json_types, to_json_document, to_optional_string, to_strings,
};
use crate::render::RenderReport;
use crate::style::{SHORT_HASH_DIGITS, TextStyle, format_short_digest, push_wrapped_line, shorten_digests};

/// The media type of `policy check`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.policy-check.v1+json";

/// The policy as text: the rule of each image with its weak spots, then the builders.
pub fn render_policy_text(policy: &Policy, rules: &[&ImageRule], now: Timestamp) -> String {
    let mut text = format!("policy {}\n", policy.digest());
    for rule in rules {
        render_image_rule(&mut text, policy, rule, now);
    }

    text.push_str("\nbuilders\n");
    for builder in policy.builders() {
        render_builder(&mut text, builder);
    }

    render_custom_trusts(&mut text, policy);
    render_release_logs(&mut text, policy);

    for waiver in policy.waivers() {
        let state = if now < waiver.until { "waived until" } else { "waiver expired on" };
        let line =
            format!("{state} {}: {}: {}", waiver.until, format_short_digest(waiver.statement), waiver.reason);
        push_wrapped_line(&mut text, "", 2, &to_printable_line(&line));
    }

    text
}

fn render_image_rule(text: &mut String, policy: &Policy, rule: &ImageRule, now: Timestamp) {
    let _ = writeln!(text, "\n{}", rule.repository());
    for (name, value) in list_rule_settings(rule, count_active_operators(policy, rule, now)) {
        push_wrapped_line(text, &format!("  {name:<13} "), 16, &shorten_digests(&to_printable_line(&value)));
    }

    let mut spots = find_weak_spots(policy, rule);
    if policy.builders().len() == 1 {
        render_single_builder_warning(text, &mut spots);
    }
    render_weak_spots(text, &spots);
}

fn render_custom_trusts(text: &mut String, policy: &Policy) {
    let custom_trusts: Vec<_> =
        policy.trusts().iter().filter(|(_, rule)| **rule != TrustRule::default()).collect();
    if !custom_trusts.is_empty() {
        text.push_str("\ntrust\n");
        for (name, rule) in custom_trusts {
            push_wrapped_line(
                text,
                "  ",
                4,
                &format!("{name}: {}", to_printable_line(&describe_trust_rule(rule))),
            );
        }
    }
}

fn render_release_logs(text: &mut String, policy: &Policy) {
    if !policy.release_logs().is_empty() {
        text.push_str("\nrelease logs\n");
    }

    for anchor in policy.release_logs() {
        let log = anchor.key();
        let age = format_age(anchor.max_age);
        let patterns = anchor.images.to_pattern_strings();
        let images = if patterns.is_empty() { "all images".to_owned() } else { patterns.join(", ") };

        let witnesses: Vec<String> =
            anchor.log.witnesses().iter().map(|known| known.witness.to_string()).collect();
        let witnesses = witnesses.join(", ");
        let required =
            anchor.log.smallest_quorum_size().map_or("enough".to_owned(), |required| required.to_string());

        let line = format!("{log}: for {images}; signed within {age} by {required} of {witnesses}");
        push_wrapped_line(text, "  ", 4, &to_printable_line(&line));
    }
}

/// Removes the weak spots that follow from having only one builder, and writes them as one line.
fn render_single_builder_warning(text: &mut String, spots: &mut Vec<WeakSpot>) {
    const CODES: [&str; 3] =
        [WeakSpotCode::QuorumBelowTwo.code(), WeakSpotCode::OneVoice.code(), WeakSpotCode::OneDomain.code()];
    let Some(quorum) = spots.iter().find(|spot| spot.code == CODES[0]) else { return };

    let found: Vec<&str> =
        CODES.into_iter().filter(|code| spots.iter().any(|spot| spot.code == *code)).collect();
    let line = format!("quorum of one: add a second builder. Now {} ({})", quorum.detail, found.join(", "));
    push_wrapped_line(text, "  ! ", 4, &line);

    spots.retain(|spot| !CODES.contains(&spot.code));
}

/// The weak spots, one on each line.
fn render_weak_spots(text: &mut String, spots: &[WeakSpot]) {
    for WeakSpot { code, detail } in spots {
        push_wrapped_line(text, "  ! ", 4, &format!("{code}: {}", to_printable_line(detail)));
    }
}

/// The settings of a rule, without those that are not set.
fn list_rule_settings(rule: &ImageRule, active_operators: usize) -> Vec<(&'static str, String)> {
    let join = |items: Vec<String>| items.join(", ");
    let join_set = |set: &BTreeSet<String>| join(set.iter().cloned().collect());
    let platforms = |map: &BTreeMap<_, _>| {
        join(map.keys().map(|platform: &quorate_types::oci::Platform| platform.to_string()).collect())
    };

    let optional = rule.optional.keys().map(|platform| match rule.since.get(platform) {
        Some(since) => format!("{platform} (required from sequence {since})"),
        None => platform.to_string(),
    });
    let optional = join(optional.collect());

    let withdrawn = rule.withdrawn.iter().map(|one| {
        let commit =
            one.commit.as_ref().map(|commit| commit.as_str().chars().take(SHORT_HASH_DIGITS).collect());
        let release = commit.map(|commit: String| format!("commit {commit}"));
        let release = release.or_else(|| {
            one.configs.first().map(|config| format!("image with {}", format_short_digest(config)))
        });
        format!("{}: {}", release.unwrap_or_default(), one.reason)
    });
    let age = |age: Option<SignedDuration>| age.map(format_age).unwrap_or_default();

    let environments = rule.environments.iter().map(|(name, quorum)| format!("{name} {quorum}")).collect();

    // Unrestricted refs only get advice in this list. Reporting them as a weak spot would make `--strict` refuse policies that
    // it has accepted. `targets` gets no advice, because it would reject each vote that states no target.
    let allows_any_target =
        rule.targets.is_empty() && rule.tag_rules().iter().any(|tag| tag.feed.targets.is_empty());
    let targets = if allows_any_target { "any".to_owned() } else { join_set(&rule.targets) };
    let refs = if rule.refs.is_empty() {
        "any, so the image of a branch can be approved; set `refs`".to_owned()
    } else {
        join_set(&rule.refs)
    };

    let lines = [
        ("platforms", platforms(&rule.required)),
        ("optional", optional),
        (
            "single",
            if rule.single { "an image without an index is allowed".to_owned() } else { String::new() },
        ),
        ("quorum", describe_quorum(rule, active_operators)),
        ("environments", join(environments)),
        (
            "agree on",
            if rule.agree == AgreementLevel::Build { String::new() } else { "only the image".to_owned() },
        ),
        ("votes from", if rule.hear_all { "every builder".to_owned() } else { String::new() }),
        (
            "git tags",
            if rule.git_tags == GitTagTemplate::default() {
                String::new()
            } else {
                rule.git_tags.to_string()
            },
        ),
        ("withdrawn", withdrawn.collect::<Vec<_>>().join("; ")),
        ("sources", join_set(&rule.sources)),
        ("targets", targets),
        ("refs", refs),
        ("short refs", describe_short_refs(rule)),
        ("protect", describe_refs_to_protect(rule)),
        ("must state", join(rule.required_fields.iter().map(|field| field.as_str().to_owned()).collect())),
        ("types", join(rule.types.iter().map(|kind| format!("{kind} (without build result)")).collect())),
        ("tags", describe_tag_rules(rule)),
        ("max age", age(rule.max_age)),
        ("to verify", age(rule.verify_max_age)),
        ("epoch", rule.epoch.map(|epoch| epoch.to_string()).unwrap_or_default()),
        ("sequence from", if rule.min_sequence == 0 { String::new() } else { rule.min_sequence.to_string() }),
    ];
    lines.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

/// The quorum, and the number of operators that can still vote.
fn describe_quorum(rule: &ImageRule, active_operators: usize) -> String {
    let mut text = format!("{} of {active_operators} operators", rule.run.quorum);
    if let Some(domains) = rule.distinct_by.describe_extra_domains() {
        let _ = write!(text, ", each from another {domains}");
    }
    if let Some(environment) = &rule.run.environment {
        let _ = write!(text, " ({environment})");
    }
    if active_operators < rule.voices {
        let _ = write!(text, "; {} more cannot vote now", rule.voices - active_operators);
    }
    text
}

/// The full name of each short form in `refs`.
fn describe_short_refs(rule: &ImageRule) -> String {
    let mut meanings = Vec::new();
    for short in rule.list_ref_patterns() {
        match expand_short_ref(short, &rule.git_tags) {
            Ok(full) if full == short => {}
            // No full name would help, and a weak spot explains why.
            _ if short.starts_with('!') => {}
            Ok(full) => meanings.push(format!("`{short}` means `{full}`")),
            Err(unclear) => meanings.push(unclear.to_string()),
        }
    }
    meanings.join("; ")
}

fn describe_refs_to_protect(rule: &ImageRule) -> String {
    let mut refs = to_strings(ProtectedRefs::of_rule(rule));
    if rule.refs.iter().any(|pattern| Glob::new(pattern).matches("refs/pull/1/merge")) {
        refs.push("`refs` also accepts pull requests, which no forge can protect".to_owned());
    }
    refs.join("; ")
}

/// A duration in the form of a policy, with the largest unit that gives a whole number: `36h`, `4w`.
fn format_age(age: SignedDuration) -> String {
    let seconds = age.as_secs();
    let units = [(604_800, 'w'), (86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds % length == 0).unwrap_or((1, 's'));
    format!("{}{unit}", seconds / length)
}

/// The tag rules in one line, such as `{version}: immutable; {major}, latest: newest`.
fn describe_tag_rules(rule: &ImageRule) -> String {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for tag in rule.tag_rules() {
        let moves = match tag.kind {
            TagKind::Immutable => "immutable",
            TagKind::Newest => "newest",
            TagKind::Forward => "forward",
        };
        let is_open = tag.feed.targets.is_empty() && tag.feed.accepts_any_ref();
        let moves = if is_open { moves.to_owned() } else { format!("{moves} from {}", tag.feed) };

        match groups.iter_mut().find(|(known, _)| *known == moves) {
            Some((_, names)) => names.push(tag.tags.to_string()),
            None => groups.push((moves, vec![tag.tags.to_string()])),
        }
    }

    let groups = groups.iter().map(|(moves, names)| format!("{}: {moves}", names.join(", ")));
    groups.collect::<Vec<_>>().join("; ")
}

/// Each key has its own line, which begins with its state. A reader must not take a new key for the stolen one.
fn render_builder(text: &mut String, builder: &Builder) {
    push_wrapped_line(text, "  ", 4, &to_printable_line(&format!("{} ({})", builder.name, builder.operator)));
    for credential in &builder.credentials {
        // A wrapped line could separate a state from its key.
        let _ = writeln!(text, "    {}", to_printable_line(&describe_credential(credential)));
    }
}

/// The trusted root of a trust, and what a signature needs.
fn describe_trust_rule(rule: &TrustRule) -> String {
    let root = describe_trust_source(&rule.source);
    let required_proofs = match &rule.transparency {
        TransparencyRequirement::Rekor { logs, witnesses } => {
            let log_kind = if rule.only_v2 { "Rekor v2 log" } else { "log" };
            let mut text = format!("entries in {logs} {log_kind}{}", if logs.get() == 1 { "" } else { "s" });
            match rule.operators.required_count() {
                0 if logs.get() > 1 => text.push_str(" (one operator is enough)"),
                0 => {}
                1 => text.push_str(" of one operator"),
                wanted => {
                    let _ = write!(text, " of {wanted} operators");
                }
            }

            if witnesses.required_count() > 0 {
                let names: Vec<String> = witnesses.trusted().iter().map(ToString::to_string).collect();
                let _ = write!(
                    text,
                    ", cosigned by {} of {} witnesses ({})",
                    witnesses.required_count(),
                    names.len(),
                    names.join(", ")
                );
            }
            text
        }
        TransparencyRequirement::Timestamp => "a timestamp, but no log".to_owned(),
        TransparencyRequirement::None => "neither a log nor a timestamp".to_owned(),
    };

    format!("{root}; {required_proofs}")
}

/// The source of a trusted root.
fn describe_trust_source(source: &TrustedRootSource) -> String {
    match source {
        TrustedRootSource::Given => "the trusted root that the command is given".to_owned(),
        TrustedRootSource::PublicGood => "public-good Sigstore".to_owned(),
        TrustedRootSource::Staging => "staging Sigstore".to_owned(),
        TrustedRootSource::Json(bytes) => format!("the trusted root {}", Digest::of(bytes)),
        TrustedRootSource::Tuf { url, .. } => format!("the TUF repository {url}"),
    }
}

fn describe_credential(credential: &BuilderCredential) -> String {
    let states = [
        match credential.revoked {
            Revocation::Compromised => Some("compromised".to_owned()),
            Revocation::From(from) => Some(format!("revoked from {from}")),
            Revocation::Never => None,
        },
        credential.window.from.map(|from| format!("valid from {from}")),
        credential.window.until.map(|until| format!("valid until {until}")),
    ];
    let states = states.into_iter().flatten().collect::<Vec<_>>().join(", ");

    let signer = match &credential.may_sign {
        AcceptedSigner::Key(key) => format!("{key:?}"),
        AcceptedSigner::Certificate(matcher) => format!("certificates of {matcher}"),
    };
    if states.is_empty() { signer } else { format!("{states}: {signer}") }
}

pub fn render_cluster_text(cluster: &ClusterSettings, spots: &[WeakSpot]) -> String {
    let mut text = format!("\ncluster file {}\n", cluster.digest());
    for exemption in cluster.exemptions() {
        let digest_suffix = exemption.digest.map(|digest| format!("@{digest}")).unwrap_or_default();
        let until = exemption.until.map(|until| format!(" until {until}")).unwrap_or_default();
        let line =
            format!("exempt{until}: {}{digest_suffix}: {}", exemption.repository_pattern(), exemption.reason);
        push_wrapped_line(&mut text, "  ", 4, &shorten_digests(&to_printable_line(&line)));
    }

    render_weak_spots(&mut text, spots);
    text
}

pub fn to_cluster_json<'a>(cluster: &'a ClusterSettings, spots: &[WeakSpot]) -> ClusterJson<'a> {
    let exempt = cluster.exemptions().iter().map(|exemption| ExemptionJson {
        repository: exemption.repository_pattern(),
        reason: &exemption.reason,
        until: to_optional_string(exemption.until),
        digest: to_optional_string(exemption.digest),
    });

    let weak = spots.iter().map(Into::into).collect();
    ClusterJson { digest: cluster.digest().to_string(), exempt: exempt.collect(), weak }
}

/// The result of `policy withdraw`: the lines for the policy that withdraw a release.
pub struct WithdrawReport {
    pub repository: Repository,
    pub digest: Digest,
    /// The tag that named the release, if it is a version.
    pub version: Option<Tag>,
    /// The configuration digest of each image.
    pub configs: Vec<(Option<Platform>, Digest)>,
    pub reason: String,
}

impl RenderReport for WithdrawReport {
    fn render_text(&self, _: TextStyle) -> String {
        let Self { repository, digest, version, configs, reason } = self;
        let mut text = version.as_ref().map(|tag| format!("# {tag}\n")).unwrap_or_default();
        let _ = writeln!(text, "# {repository}@{digest}\n[[image.withdrawn]]\nconfigs = [");
        for (platform, config) in configs {
            let comment = platform.as_ref().map(|platform| format!("  # {platform}")).unwrap_or_default();
            let _ = writeln!(text, "  \"{config}\",{comment}");
        }

        // A TOML string is written like a JSON string.
        let _ = write!(text, "]\nreason = {}", Value::from(to_printable_line(reason)));
        text
    }

    fn render_json(&self) -> Value {
        let configs = to_strings(self.configs.iter().map(|(_, config)| config));
        let body = WithdrawJson {
            image: ImageJson::new(&self.repository, self.digest),
            configs,
            reason: &self.reason,
        };
        to_json_document("application/vnd.quorate.withdraw.v1+json", body)
    }
}

/// The result of `policy add-builder`: the fields of a `[[builder]]`, in their order.
pub struct AddBuilderReport(Vec<(String, String)>);

impl AddBuilderReport {
    /// `identity_fields` has the fields that identify the builder: its key, or its issuer and identity.
    pub fn new(name: &str, operator: &str, identity_fields: &[(&str, String)]) -> Self {
        let fields = [("name", name), ("operator", operator)].into_iter();
        let fields = fields.chain(identity_fields.iter().map(|(field, value)| (*field, value.as_str())));
        Self(fields.map(|(field, value)| (field.to_owned(), value.to_owned())).collect())
    }

    pub fn to_toml(&self) -> String {
        let mut text = "\n[[builder]]\n".to_owned();
        for (field, value) in &self.0 {
            // A TOML string is written like a JSON string.
            let _ = writeln!(text, "{field} = {}", Value::from(value.as_str()));
        }
        text
    }
}

impl RenderReport for AddBuilderReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.to_toml()
    }

    fn render_json(&self) -> Value {
        let field = |name| self.0.iter().find(|(field, _)| field == name).map(|(_, value)| value.as_str());
        let body = NewBuilderJson {
            name: field("name").unwrap_or_default(),
            operator: field("operator").unwrap_or_default(),
            key: field("key"),
            issuer: field("issuer"),
            san: field("san"),
        };
        to_json_document("application/vnd.quorate.builder.v1+json", body)
    }
}

/// The result of `policy new`: a policy as TOML.
pub struct NewPolicyReport(pub String);

json_types! {
    pub(crate) struct NewPolicyJson<'a> { text: &'a str }
}

impl RenderReport for NewPolicyReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.0.clone()
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.policy-new.v1+json", NewPolicyJson { text: &self.0 })
    }
}

json_types! {
    pub(crate) struct PolicyJson<'a> {
        policy: FileDigestJson,
        images: Vec<ImageRuleJson<'a>>,
        builders: Vec<BuilderJson<'a>>,
        /// The release logs (`[[anchor]]`).
        anchors: Vec<LogRuleJson<'a>>,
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
        platforms: Vec<String> as Platform,
        optional: Vec<String> as Platform,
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
    struct WithdrawnJson<'a> { configs: Vec<String> as Digest, commit: Option<String>, reason: &'a str }
    struct BuilderJson<'a> {
        name: &'a str,
        operator: &'a str,
        trust: &'a str,
        keys: Vec<String> as Digest,
        certificates: Vec<IdentityJson<'a>>,
    }
    struct IdentityJson<'a> { issuer: &'a str, san: &'a str }
    struct LogRuleJson<'a> {
        log: &'a str,
        place: String,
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
    pub struct ClusterJson<'a> { digest: String as Digest, exempt: Vec<ExemptionJson<'a>>, weak: Vec<NoteJson> }
    struct ExemptionJson<'a> {
        repository: String,
        reason: &'a str,
        until: Option<String>,
        digest: Option<String> as Digest,
    }

    pub(crate) struct NewBuilderJson<'a> {
        name: &'a str,
        operator: &'a str,
        /// A public key (PEM).
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        issuer: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        san: Option<&'a str>,
    }
    pub(crate) struct WithdrawJson<'a> { image: ImageJson, configs: Vec<String> as Digest, reason: &'a str }
}

/// The JSON document of `policy check`.
pub fn render_policy_check_json(
    policy: &Policy,
    rules: &[&ImageRule],
    cluster: Option<(&ClusterSettings, &[WeakSpot])>,
    now: Timestamp,
) -> Value {
    let anchors = policy.release_logs().iter().map(|anchor| LogRuleJson {
        log: anchor.key().name(),
        place: anchor.reference().to_string(),
        images: to_strings(anchor.images.to_pattern_strings()),
        max_age: anchor.max_age.as_secs(),
        witnesses: to_strings(anchor.log.witnesses().iter().map(|known| &known.witness)),
    });

    let body = PolicyJson {
        policy: policy.digest().into(),
        images: rules.iter().map(|rule| to_image_rule_json(policy, rule, now)).collect(),
        builders: policy.builders().iter().map(to_builder_json).collect(),
        anchors: anchors.collect(),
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
        quorum: tag.bar.quorum,
        targets: to_strings(&tag.feed.targets),
        refs: to_strings(tag.feed.refs.iter().map(Glob::as_str)),
        versions: to_optional_string(tag.feed.versions.as_ref()),
    });
    let withdrawn = rule.withdrawn.iter().map(|one| WithdrawnJson {
        configs: to_strings(&one.configs),
        commit: to_optional_string(one.commit.as_ref()),
        reason: &one.reason,
    });

    ImageRuleJson {
        repository: rule.repository(),
        sources: to_strings(&rule.sources),
        targets: to_strings(&rule.targets),
        platforms: to_strings(rule.required.keys()),
        optional: to_strings(rule.optional.keys()),
        since: rule.since.iter().map(|(platform, sequence)| (platform.to_string(), *sequence)).collect(),
        single: rule.single,
        required_fields: rule.required_fields.iter().map(|field| field.as_str()).collect(),
        types: rule.types.iter().map(|kind| PredicateTypeJson { r#type: kind, unbound: true }).collect(),
        tags: tags.collect(),
        git_tags: rule.git_tags.to_string(),
        withdrawn: withdrawn.collect(),
        quorum: rule.run.quorum,
        voices: rule.voices,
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
            AcceptedSigner::Key(key) => keys.push(key.fingerprint().to_string()),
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

/// The result of `policy check`.
pub struct PolicyCheckReport {
    pub policy: Policy,
    /// The only repository whose rules are shown.
    pub image: Option<Repository>,
    /// The cluster file, with its weak spots.
    pub cluster: Option<(ClusterSettings, Vec<WeakSpot>)>,
    /// The time at which the keys of the builders must be valid.
    pub now: Timestamp,
}

impl PolicyCheckReport {
    /// The image rules that are shown.
    pub fn shown_rules(&self) -> Vec<&ImageRule> {
        match &self.image {
            None => self.policy.image_rules().iter().collect(),
            Some(image) => self.policy.rules_for_repository(image),
        }
    }

    pub fn count_weak_spots(&self) -> usize {
        let of_rules: usize =
            self.shown_rules().iter().map(|rule| find_weak_spots(&self.policy, rule).len()).sum();
        of_rules + self.cluster.as_ref().map_or(0, |(_, spots)| spots.len())
    }
}

impl RenderReport for PolicyCheckReport {
    fn render_text(&self, _: TextStyle) -> String {
        let cluster = self.cluster.as_ref().map(|(cluster, spots)| render_cluster_text(cluster, spots));
        render_policy_text(&self.policy, &self.shown_rules(), self.now) + &cluster.unwrap_or_default()
    }

    fn render_json(&self) -> Value {
        let cluster = self.cluster.as_ref().map(|(cluster, spots)| (cluster, spots.as_slice()));
        render_policy_check_json(&self.policy, &self.shown_rules(), cluster, self.now)
    }
}
