//! The result of `policy check` as text.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use jiff::{SignedDuration, Timestamp};
use quorate_cluster::ClusterSettings;
use quorate_types::glob::Glob;
use quorate_types::oci::Digest;
use quorate_types::reason::WeakSpotCode;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{AcceptedSigner, TransparencyRequirement};
use quorate_verify::policy::advice::count_active_operators;
use quorate_verify::policy::forge_patterns::ProtectedRefs;
use quorate_verify::policy::model::builder::{BuilderCredential, Revocation};
use quorate_verify::policy::model::git_refs::expand_short_ref;
use quorate_verify::policy::model::version::GitTagTemplate;
use quorate_verify::policy::{
    AgreementLevel, Builder, ImageRule, Policy, TagKind, TrustRule, TrustedRootSource, WeakSpot,
    find_weak_spots,
};

use crate::json::to_strings;
use crate::style::{SHORT_HASH_DIGITS, format_short_digest, push_wrapped_line, shorten_digests};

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

    for log_rule in policy.release_logs() {
        let log = log_rule.key();
        let age = format_age(log_rule.max_age);
        let patterns = log_rule.images.to_pattern_strings();
        let images = if patterns.is_empty() { "all images".to_owned() } else { patterns.join(", ") };

        let witnesses: Vec<String> =
            log_rule.log.witnesses().iter().map(|known| known.witness.to_string()).collect();
        let witnesses = witnesses.join(", ");
        let required =
            log_rule.log.smallest_quorum_size().map_or("enough".to_owned(), |required| required.to_string());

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

    let withdrawn = rule.withdrawn.iter().map(|withdrawal| {
        let commit = withdrawal
            .commit
            .as_ref()
            .map(|commit| commit.as_str().chars().take(SHORT_HASH_DIGITS).collect());
        let release = commit.map(|commit: String| format!("commit {commit}"));
        let release = release.or_else(|| {
            withdrawal.configs.first().map(|config| format!("image with {}", format_short_digest(config)))
        });
        format!("{}: {}", release.unwrap_or_default(), withdrawal.reason)
    });
    let age = |age: Option<SignedDuration>| age.map_or_default(format_age);

    let environments = rule.environments.iter().map(|(name, quorum)| format!("{name} {quorum}")).collect();

    // Unrestricted refs only get advice in this list. Reporting them as a weak spot would make `--strict` refuse policies that
    // it has accepted. `targets` gets no advice, because it would reject each vote that states no target.
    let allows_any_target =
        rule.targets.is_empty() && rule.tag_rules().iter().any(|tag| tag.build_filter.targets.is_empty());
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
        ("epoch", rule.epoch.map_or_default(|epoch| epoch.to_string())),
        ("sequence from", if rule.min_sequence == 0 { String::new() } else { rule.min_sequence.to_string() }),
    ];
    lines.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

/// The quorum of `verify`, and the number of operators that can still vote. After the revocation of one of three operators,
/// this is "2 of 2 operators; 1 more cannot vote now".
fn describe_quorum(rule: &ImageRule, active_operators: usize) -> String {
    let mut text = format!("{} of {active_operators} operators", rule.quorum_to_run.quorum);
    if let Some(domains) = rule.distinct_by.describe_extra_domains() {
        let _ = write!(text, ", each from another {domains}");
    }
    if let Some(environment) = &rule.quorum_to_run.environment {
        let _ = write!(text, " ({environment})");
    }
    if active_operators < rule.active_operators {
        let _ = write!(text, "; {} more cannot vote now", rule.active_operators - active_operators);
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
        let is_open = tag.build_filter.targets.is_empty() && tag.build_filter.accepts_any_ref();
        let moves = if is_open { moves.to_owned() } else { format!("{moves} from {}", tag.build_filter) };

        match groups.iter_mut().find(|(known, _)| *known == moves) {
            Some((_, names)) => names.push(tag.tags.to_string()),
            None => groups.push((moves, vec![tag.tags.to_string()])),
        }
    }

    let groups = groups.iter().map(|(moves, names)| format!("{}: {moves}", names.join(", ")));
    groups.collect::<Vec<_>>().join("; ")
}

/// Each key has its own line, which begins with its state. If a builder's stolen key and its new key shared a line, a reader
/// could take `compromised` for the state of the new key.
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
pub(super) fn describe_trust_source(source: &TrustedRootSource) -> String {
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
        let digest_suffix = exemption.digest.map_or_default(|digest| format!("@{digest}"));
        let until = exemption.until.map_or_default(|until| format!(" until {until}"));
        let line =
            format!("exempt{until}: {}{digest_suffix}: {}", exemption.repository_pattern(), exemption.reason);
        push_wrapped_line(&mut text, "  ", 4, &shorten_digests(&to_printable_line(&line)));
    }

    render_weak_spots(&mut text, spots);
    text
}
