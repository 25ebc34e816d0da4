//! The releases that the valid votes on an image state, whatever its verdict is.
//!
//! One builder can change a verdict, for example with a dissent. It can neither add nor remove the votes of a quorum.

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::Tag;

use crate::policy::decision::image_under_check::ImageUnderCheck;
use crate::policy::decision::release_votes::ReleaseVotes;
use crate::policy::decision::vote::{ProvenanceVote, Vote};
use crate::policy::decision::withdrawn_images::is_withdrawn_by_digest;
use crate::policy::model::tag_role::restore_capitals;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::ImageEvidence;

/// A release with at least one valid vote, of any age, for each image of its index.
#[derive(Debug, Clone)]
pub(super) struct VotedRelease {
    pub(super) sequence: u64,
    pub(super) version: Option<ReleaseVersion>,
    pub(super) agreement: Agreement,
    /// Whether the policy withdraws it by digest or by `min_sequence`. No vote can cause that.
    pub(super) is_withdrawn: bool,
}

/// The facts of a release on which a quorum agrees. Each value includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Agreement {
    /// Too few operators have voted.
    None,
    /// Under a rule with `*`, the build of a branch passes as any version. Its version is then only the name of that tag.
    Image,
    /// The quorum needs provenances, which state no sequence.
    Version,
    Sequence,
}

/// The releases of an image under one rule. Only the targets that `tag` accepts count, so the withdrawn 1.5.0 of one target
/// excuses no `1.5.0-cuda`.
pub(super) fn list_voted_releases(
    policy: &Policy,
    rule: &ImageRule,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    now: Timestamp,
    tag: &Tag,
) -> Vec<VotedRelease> {
    let repository = candidate.repository();
    let parse_version = |git_ref: Option<&str>| rule.git_tags.parse_version(git_ref?);
    let tag_rule = rule.find_tag_rule(tag);

    let votes = (evidence.attestations.iter())
        .filter_map(|attestation| {
            Vote::judge_attestation(attestation, policy, rule, repository, now, None).ok()
        })
        .filter(|vote| vote.rejection.is_none());
    let votes = ReleaseVotes(votes.map(|vote| (vote.builder.operator.as_str(), vote.statement)).collect())
        .without_dissents()
        .filter(|vote| {
            tag_rule.is_none_or(|rule| rule.build_filter.accepts_target(vote.build.target.as_deref()))
        });
    let provenances: Vec<_> = (evidence.provenances.iter())
        .filter_map(|attestation| {
            ProvenanceVote::judge_attestation(attestation, policy, rule, repository, now, None).ok()
        })
        .filter(|provenance| provenance.rejection.is_none())
        .collect();

    let quorum = rule.quorum_to_run.quorum.get() as usize;
    let is_withdrawn_by_digest = is_withdrawn_by_digest(policy, candidate);
    let by_release = votes.group_by(|build| (build.sequence, parse_version(build.git_ref.as_deref())));
    let releases = by_release.into_iter().filter_map(|((sequence, version), votes)| {
        let further: Vec<_> = provenances
            .iter()
            .filter(|one| parse_version(one.statement.git_ref.as_deref()) == version)
            .collect();
        let agreement = match votes.count_on_each_image(candidate, &[]) {
            0 => return None,
            count if count >= quorum => Agreement::Sequence,
            _ if votes.count_on_each_image(candidate, &further) >= quorum => Agreement::Version,
            _ => Agreement::None,
        };
        let is_withdrawn = is_withdrawn_by_digest || !rule.allows_sequence(sequence);
        Some(VotedRelease { sequence, version, agreement, is_withdrawn })
    });
    releases.collect()
}

/// The name under which a tag was released, if its registry lists tags in lower case. Only the releases with the best
/// agreement count, so one builder cannot change the spelling of a quorum.
pub fn find_voted_spelling(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    now: Timestamp,
    listed: &Tag,
) -> Tag {
    let mut spellings: BTreeMap<Agreement, Vec<String>> = BTreeMap::new();
    for rule in policy.rules_for_repository(candidate.repository()) {
        for release in list_voted_releases(policy, rule, candidate, evidence, now, listed) {
            let version = release.version.as_ref();
            let derived = rule.tag_rules().iter().filter_map(|tag_rule| tag_rule.derive_tag(version));
            let names = derived.map(|tag| tag.to_string()).chain(version.map(ToString::to_string));
            spellings.entry(release.agreement).or_default().extend(names);
        }
    }
    restore_capitals(listed, spellings.values().next_back().into_iter().flatten().map(String::as_str))
}
