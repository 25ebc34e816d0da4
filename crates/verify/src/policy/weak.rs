//! Warnings about weak spots of a policy.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::reason::WeakSpotCode;
use sigstore_crypto::KeyAlgorithm;
use unicode_security::skeleton;

use super::model::builder::{Builder, CommitClaimSource, IndependenceDomain};
use super::model::git_refs::expand_short_ref;
use super::model::{ImageRule, Policy};
use crate::attestation::CertificateClaim::{
    SourceRepositoryDigest, SourceRepositoryIdentifier, SourceRepositoryOwnerIdentifier, SourceRepositoryRef,
    SourceRepositoryUri,
};
use crate::attestation::{AcceptedSigner, CertificateClaim, CertificateMatcher, TransparencyRequirement};

/// The claims that `claims = "source"` compares with a vote.
const SOURCE_CLAIMS: [CertificateClaim; 3] =
    [SourceRepositoryUri, SourceRepositoryDigest, SourceRepositoryRef];
/// The claims that survive a rename. Unlike a name, an id is never given to another owner.
const ID_CLAIMS: [CertificateClaim; 2] = [SourceRepositoryOwnerIdentifier, SourceRepositoryIdentifier];
/// The CI services whose certificates have no id, each with the source claims that they lack too
/// (<https://github.com/sigstore/fulcio/blob/main/config/identity/config.yaml>).
const LIMITED_ISSUERS: [(&str, &[CertificateClaim]); 3] = [
    ("https://agent.buildkite.com", &[SourceRepositoryUri, SourceRepositoryRef]),
    ("https://oidc.circleci.com", &[SourceRepositoryDigest]),
    ("https://oidc.codefresh.io", &[SourceRepositoryDigest]),
];

/// Something that a policy allows, but that its owner may not intend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WeakSpot {
    /// A stable code, in lower case with dashes.
    pub code: &'static str,
    /// The weakness in words.
    pub detail: String,
}

impl WeakSpot {
    pub fn new(code: WeakSpotCode, detail: String) -> Self {
        Self { code: code.code(), detail }
    }
}

/// Finds the weak spots of `rule`, in a fixed order.
pub fn find_weak_spots(policy: &Policy, rule: &ImageRule) -> Vec<WeakSpot> {
    let mut spots = Vec::new();
    let mut report = |code, detail: String| spots.push(WeakSpot::new(code, detail));
    let builders: Vec<&Builder> =
        policy.builders().iter().filter(|builder| builder.has_uncompromised_credential()).collect();

    report_low_quorums(rule, &builders, &mut report);
    report_unrestricted_votes(rule, &mut report);
    report_dependent_builders(rule, &builders, &mut report);
    for builder in builders {
        report_unstated_claims(builder, &mut report);
        report_loose_certificates(rule, builder, &mut report);
        report_monitoring_gaps(policy, builder, &mut report);
    }

    spots.extend(find_release_log_weak_spots(policy, rule));
    spots.extend(find_unmatchable_values(rule));
    spots
}

fn has_certificate(builder: &Builder) -> bool {
    builder.credentials.iter().any(|credential| credential.issuer().is_some())
}

fn report_low_quorums(
    rule: &ImageRule,
    builders: &[&Builder],
    report: &mut impl FnMut(WeakSpotCode, String),
) {
    if rule.quorum_to_run.quorum.get() < 2 {
        let mut detail = "a single builder can approve an image".to_owned();
        if builders.iter().copied().any(has_certificate) {
            detail.push_str(": anyone who can start its job, for example by pushing a git tag, can release");
        }
        report(WeakSpotCode::QuorumBelowTwo, detail);
    }

    if rule.active_operators < 2 {
        report(WeakSpotCode::OneVoice, "only one operator can ever agree on some platform".to_owned());
    }

    if let Some(strictest) =
        rule.environments.values().max().filter(|most| **most > rule.quorum_to_run.quorum)
    {
        let run = rule.quorum_to_run.quorum;
        report(
            WeakSpotCode::VerifyBelowStrictest,
            format!("images run with a quorum of {run}, but an environment requires {strictest}"),
        );
    }
}

fn report_unrestricted_votes(rule: &ImageRule, report: &mut impl FnMut(WeakSpotCode, String)) {
    if rule.sources.is_empty() {
        report(WeakSpotCode::NoSources, "builders may agree on a build of any repository".to_owned());
    }

    if rule.refs.is_empty() && rule.tag_rules().iter().any(|tag| !tag.build_filter.refs.is_empty()) {
        report(
            WeakSpotCode::AnyBranch,
            "only tag rules have `refs`, so the image of any branch can run by its digest".to_owned(),
        );
    }

    if !rule.types.is_empty() {
        report(
            WeakSpotCode::Unbound,
            "statements count that name a manifest and a commit, but no content".to_owned(),
        );
    }
}

fn report_dependent_builders(
    rule: &ImageRule,
    builders: &[&Builder],
    report: &mut impl FnMut(WeakSpotCode, String),
) {
    let mut domains = vec![
        IndependenceDomain::Organisation,
        IndependenceDomain::Jurisdiction,
        IndependenceDomain::Infrastructure,
    ];
    if builders.iter().copied().all(has_certificate) {
        domains.push(IndependenceDomain::Issuer);
    }
    for domain in domains {
        // `None` if some builder has no value for the domain.
        let values: Option<BTreeSet<&str>> =
            builders.iter().map(|builder| builder.domain_value(domain)).collect();
        if let Some(values) = values
            && values.len() == 1
            && let Some(shared) = values.first()
        {
            report(
                WeakSpotCode::OneDomain,
                format!("all builders have the same {}, {shared:?}", domain.as_str()),
            );
        }
    }

    for domain in rule.distinct_by.iter() {
        for (one, other) in find_similar_names(builders, domain) {
            report(
                WeakSpotCode::Alike,
                format!(
                    "{one:?} and {other:?} count as two {}s; check that they are not the same",
                    domain.as_str()
                ),
            );
        }
    }

    for (one, other) in find_shared_workflow_repositories(builders) {
        report(
            WeakSpotCode::OneRepository,
            format!(
                "{one} and {other} count as two, but anyone who can write to their common repository can sign as both"
            ),
        );
    }
}

/// Finds the identities of a builder whose certificates never have a claim that the policy requires.
fn report_unstated_claims(builder: &Builder, report: &mut impl FnMut(WeakSpotCode, String)) {
    for credential in &builder.credentials {
        let AcceptedSigner::Certificate(matcher) = &credential.may_sign else { continue };
        let unstated = list_unstated_claims(matcher);
        let mut report_claims = |required: &[CertificateClaim], remedy: &str| {
            let names: Vec<_> = required
                .iter()
                .filter(|claim| unstated.contains(claim))
                .map(|claim| format!("`{}`", claim.as_str()))
                .collect();
            if !names.is_empty() {
                let detail = format!(
                    "{}: none of its votes or dissents counts, because its certificates have no {}; {remedy}",
                    builder.name,
                    names.join(" or ")
                );
                report(WeakSpotCode::NeverMatches, detail);
            }
        };

        if credential.claims == CommitClaimSource::Source {
            report_claims(&SOURCE_CLAIMS, "set `claims = \"workflow\"`");
        }
        report_claims(&matcher.claims.keys().copied().collect::<Vec<_>>(), "remove that from `require`");
    }
}

/// The source claims and ids that the certificates of an identity are known to lack.
fn list_unstated_claims(matcher: &CertificateMatcher) -> Vec<CertificateClaim> {
    // CircleCI has an issuer for each organisation, below its own.
    let is_issuer = |issuer: &str| {
        matcher.issuer.strip_prefix(issuer).is_some_and(|path| path.is_empty() || path.starts_with('/'))
    };
    let limited = LIMITED_ISSUERS.iter().find(|(issuer, _)| is_issuer(issuer));
    limited.map_or_default(|(_, claims)| [*claims, &ID_CLAIMS].concat())
}

/// Finds the identities of a builder that accept the certificates of other owners or refs.
fn report_loose_certificates(
    rule: &ImageRule,
    builder: &Builder,
    report: &mut impl FnMut(WeakSpotCode, String),
) {
    let name = &builder.name;
    for credential in &builder.credentials {
        let AcceptedSigner::Certificate(matcher) = &credential.may_sign else { continue };

        if lacks_stable_id(matcher) {
            report(
                WeakSpotCode::NoOwnerId,
                format!(
                    "{name}: if the repository's owner is renamed, the next owner of the name can sign; add an id to `require`"
                ),
            );
        }

        let is_foreign_workflow =
            credential.claims == CommitClaimSource::Source && !is_workflow_in_sources(matcher, &rule.sources);
        if rule.refs.is_empty() && (accepts_any_ref(matcher) || is_foreign_workflow && !requires_ref(matcher))
        {
            report(WeakSpotCode::AnyRef, format!("{name}: certificates for more than one ref are accepted"));
        }
    }
}

/// Finds out whether logs show every signature of a builder, so that its owner can monitor them.
fn report_monitoring_gaps(policy: &Policy, builder: &Builder, report: &mut impl FnMut(WeakSpotCode, String)) {
    let name = &builder.name;
    let trust = policy.trusts().get(&builder.trust);
    if let Some(TransparencyRequirement::Rekor { witnesses, .. }) = trust.map(|trust| &trust.transparency) {
        // The version of Rekor is only known once there is an entry.
        if builder.credentials.iter().any(|credential| is_ed25519(&credential.may_sign)) {
            report(
                WeakSpotCode::RekorV1Only,
                format!(
                    "{name}: Rekor v2 does not accept its Ed25519 key, so only Rekor v1 can log its votes"
                ),
            );
        }

        if witnesses.allows_split_view() {
            report(
                WeakSpotCode::WitnessesApart,
                format!(
                    "{name}: {} of {} witnesses are enough, so a log can show two different histories",
                    witnesses.required_count(),
                    witnesses.trusted().len()
                ),
            );
        }
    } else {
        report(
            WeakSpotCode::NoLog,
            format!("{name}: its signatures need not be in a log, so they cannot be monitored"),
        );
    }
}

/// Finds the sources, targets and git refs that no vote of a CI job or of `rebuild` can have.
fn find_unmatchable_values(rule: &ImageRule) -> Vec<WeakSpot> {
    let filters = || rule.tag_rules().iter().map(|tag| &tag.build_filter);
    let mut details = BTreeSet::new();
    let mut report = |field: &str, value: &str, why: &str| {
        details.insert(format!("no vote matches {value:?} in `{field}`: {why}"));
    };

    for source in &rule.sources {
        if let Some(why) = explain_unmatchable_source(source) {
            report("sources", source, why);
        }
    }

    for target in rule.targets.iter().chain(filters().flat_map(|build_filter| &build_filter.targets)) {
        if target.contains('*') {
            report("targets", target, "`*` is not a pattern here; list each target");
        }
    }

    for name in rule.list_ref_patterns() {
        if let Some(why) = explain_unmatchable_ref(rule, name) {
            report("refs", name, why);
        }
    }

    details.into_iter().map(|detail| WeakSpot::new(WeakSpotCode::NeverMatches, detail)).collect()
}

fn explain_unmatchable_source(source: &str) -> Option<&'static str> {
    if source.contains('*') {
        Some("`*` is not a pattern here; list each repository")
    } else if source.contains(['?', '#']) || source.contains("/-/") || source.contains("@refs/") {
        Some("a source is the address of a repository, without a branch, page or query")
    } else if source.contains(':') || source.starts_with('/') {
        None
    } else {
        Some("write the whole address, such as `https://github.com/acme/app`")
    }
}

fn explain_unmatchable_ref(rule: &ImageRule, name: &str) -> Option<&'static str> {
    if name.starts_with('!') {
        return Some(
            "`!` excludes nothing here, and is read as a part of the name; list only the allowed refs",
        );
    }

    // A clear short form is checked by its full name.
    let is_unclear = expand_short_ref(name, &rule.git_tags).is_err();
    if !name.starts_with("refs/") && !name.starts_with("*/") && !is_unclear {
        return None;
    }

    let misspelled = ["refs/head/", "refs/tag/", "refs/branches/", "refs/remotes/", "refs/heads/origin/"];
    if name.contains(['[', '?', '^', '~', ':', '\\', ' ']) || name.ends_with('/') {
        Some("git does not allow this name, and only `*` is a pattern")
    } else if is_unclear || misspelled.iter().any(|start| name.starts_with(start)) {
        Some("a branch is `refs/heads/NAME`, and a git tag is `refs/tags/NAME`")
    } else {
        None
    }
}

/// Finds the weak spots of the release logs that apply to `rule`.
fn find_release_log_weak_spots(policy: &Policy, rule: &ImageRule) -> Vec<WeakSpot> {
    let mut spots = Vec::new();
    for log_rule in policy.release_logs().iter().filter(|log_rule| log_rule.images.overlaps(rule.pattern())) {
        let log = log_rule.key();
        if log_rule.log.allows_split_view() {
            let detail = format!(
                "the log {log}: half of its witnesses or fewer are enough, so it can show two different histories"
            );
            spots.push(WeakSpot::new(WeakSpotCode::WitnessesApart, detail));
        }

        if log_rule.may_be_missed {
            let detail = format!("the log {log}: images run even if an attacker withholds it");
            spots.push(WeakSpot::new(WeakSpotCode::LogMissed, detail));
        }
    }
    spots
}

/// Pairs of names that only differ in case, spaces or punctuation, or that look alike (Unicode Technical
/// Standard 39).
fn find_similar_names<'a>(builders: &[&'a Builder], domain: IndependenceDomain) -> Vec<(&'a str, &'a str)> {
    let simplify = |name: &str| -> String {
        let kept = |c: &char| !c.is_whitespace() && !matches!(c, '-' | '_' | '.' | ',');
        name.chars().filter(kept).flat_map(char::to_lowercase).collect()
    };
    let to_skeleton = |name: &str| -> String { skeleton(name).collect() };

    let mut seen: BTreeMap<String, &str> = BTreeMap::new();
    let names: BTreeSet<&str> = builders.iter().filter_map(|builder| builder.domain_value(domain)).collect();
    let mut pairs = Vec::new();
    for name in names {
        // Case changes how a name looks. Both orders are needed, so that `AI` matches `ai` and `Al`.
        let forms =
            BTreeSet::from([simplify(name), simplify(&to_skeleton(name)), to_skeleton(&simplify(name))]);
        let others: Vec<&str> = forms.into_iter().filter_map(|form| seen.insert(form, name)).collect();
        if let Some(other) = others.first() {
            pairs.push((*other, name));
        }
    }
    pairs
}

/// Pairs of builders with different operators, but with workflows in the same repository.
fn find_shared_workflow_repositories<'a>(builders: &[&'a Builder]) -> BTreeSet<(&'a str, &'a str)> {
    let mut seen: BTreeMap<(&str, &str), &Builder> = BTreeMap::new();
    let mut pairs = BTreeSet::new();
    for builder in builders {
        for credential in &builder.credentials {
            let AcceptedSigner::Certificate(matcher) = &credential.may_sign else { continue };
            // GitHub and Forgejo have workflows in a folder that begins with a dot, GitLab in such a file.
            let Some((repository, _)) = matcher.san.glob().as_str().split_once("/.") else { continue };
            let first = *seen.entry((&matcher.issuer, repository)).or_insert(builder);
            if first.operator != builder.operator {
                pairs.insert((first.name.as_str(), builder.name.as_str()));
            }
        }
    }
    pairs
}

fn is_ed25519(signer: &AcceptedSigner) -> bool {
    matches!(signer, AcceptedSigner::Key(key) if key.algorithm() == KeyAlgorithm::Ed25519)
}

/// Whether the certificates can have an id, and `require` contains none.
fn lacks_stable_id(matcher: &CertificateMatcher) -> bool {
    let unstated = list_unstated_claims(matcher);
    matcher.san.is_uri()
        && ID_CLAIMS.iter().all(|claim| !matcher.claims.contains_key(claim) && !unstated.contains(claim))
}

/// Whether any git ref is accepted: `san` has none after its `@`, and `require` has none.
fn accepts_any_ref(matcher: &CertificateMatcher) -> bool {
    let pattern = matcher.san.glob();
    let has_fixed_ref = pattern.as_str().rsplit_once('@').is_some_and(|(_, git_ref)| !git_ref.contains('*'));
    matcher.san.is_uri() && !pattern.is_exact() && !has_fixed_ref && !requires_ref(matcher)
}

fn requires_ref(matcher: &CertificateMatcher) -> bool {
    matcher.claims.contains_key(&SourceRepositoryRef)
}

/// Whether the workflow in `san` belongs to one of the sources, if the rule has any. For a reusable workflow,
/// `san` contains the ref of the workflow, not of the code that was built.
fn is_workflow_in_sources(matcher: &CertificateMatcher, sources: &BTreeSet<String>) -> bool {
    let name = matcher.san.glob();
    let contains_workflow = |source: &String| {
        let source = source.strip_prefix("git+").unwrap_or(source);
        name.as_str().strip_prefix(source).is_some_and(|rest| rest.starts_with('/'))
    };
    !matcher.san.is_uri() || sources.is_empty() || sources.iter().any(contains_workflow)
}
