//! The images about which `status` and `rebuild` raise no more alarms, because the policy has withdrawn them.
//!
//! Only the configuration digests in the policy count here. A vote for a withdrawn commit also refuses an image, but a
//! builder could sign such a vote to end the alarm about its own image.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::{Digest, NixSystem};

use super::decision::candidate::Candidate;
use super::decision::vote::{ProvenanceVote, Vote};
use super::model::version::ReleaseVersion;
use super::model::{ImageRule, Policy, Withdrawal};
use super::question::ImageEvidence;
use crate::attestation::StatementClaim;

/// The withdrawal that lists the configuration of the candidate's image for a system.
pub fn find_platform_withdrawal<'a>(
    policy: &'a Policy,
    candidate: &Candidate,
    system: NixSystem,
) -> Option<&'a Withdrawal> {
    policy.rules_for_repository(candidate.repository()).into_iter().find_map(|rule| {
        let (images, _refusals) = candidate.check_platform_images(Some(rule));
        policy.find_withdrawal(&images.get(&system.platform())?.config_digest)
    })
}

/// An index of which every image is withdrawn.
#[derive(Debug, Clone)]
pub struct WithdrawnIndex {
    configs: BTreeSet<Digest>,
    refs: Vec<VotedRef>,
}

/// A git ref that votes state for each image of an index.
#[derive(Debug, Clone)]
struct VotedRef {
    version: Option<ReleaseVersion>,
    /// The number of operators, on the platform with the fewest.
    operators: usize,
    has_quorum: bool,
}

impl WithdrawnIndex {
    /// `None` unless the policy lists the configuration of each manifest of the candidate.
    pub fn find(
        policy: &Policy,
        candidate: &Candidate,
        evidence: &ImageEvidence,
        now: Timestamp,
    ) -> Option<Self> {
        let by_manifest = candidate.config_digests();
        let configs: BTreeSet<Digest> = (candidate.manifest_descriptors().iter())
            .map(|image| by_manifest.get(&image.digest).copied())
            .collect::<Option<_>>()?;
        if configs.is_empty() || configs.iter().any(|config| policy.find_withdrawal(config).is_none()) {
            return None;
        }

        let rules = policy.rules_for_repository(candidate.repository());
        let refs = rules.into_iter().flat_map(|rule| list_voted_refs(policy, rule, candidate, evidence, now));
        Some(Self { configs, refs: refs.collect() })
    }

    /// The versions of the withdrawn release.
    ///
    /// A release can lack today's quorum. Its version then counts, unless more operators state another git ref, or it is
    /// one of the `valid_versions` of other releases. One builder can compress the images differently and vote for the copy, so the
    /// votes are compared among all `withdrawn` indexes that share a configuration.
    pub fn list_versions(
        &self,
        withdrawn: &[&Self],
        valid_versions: &[ReleaseVersion],
    ) -> Vec<ReleaseVersion> {
        let copies = withdrawn.iter().filter(|other| !other.configs.is_disjoint(&self.configs));
        let all_refs = copies.flat_map(|other| &other.refs).chain(&self.refs);
        let most_operators = all_refs.map(|voted| voted.operators).max();

        let to_own_version = |voted: &VotedRef| {
            let version = voted.version.as_ref()?;
            let is_uncontested = Some(voted.operators) == most_operators && !valid_versions.contains(version);
            (voted.has_quorum || is_uncontested).then(|| version.clone())
        };
        self.refs.iter().filter_map(to_own_version).collect()
    }
}

/// The git refs in the votes that count under a rule, whatever their age is.
fn list_voted_refs(
    policy: &Policy,
    rule: &ImageRule,
    candidate: &Candidate,
    evidence: &ImageEvidence,
    now: Timestamp,
) -> Vec<VotedRef> {
    let repository = candidate.repository();
    let votes = (evidence.attestations.iter())
        .filter_map(|attestation| Vote::new(attestation, policy, rule, repository, now, None).ok())
        .filter(|vote| vote.rejection.is_none() && vote.statement.claim == StatementClaim::Build)
        .map(|vote| (&vote.statement.build.git_ref, vote.statement.manifest_digest(), vote.builder));
    let provenances = (evidence.provenances.iter())
        .filter_map(|attestation| ProvenanceVote::new(attestation, policy, rule, repository, now, None).ok())
        .filter(|vote| vote.rejection.is_none())
        .map(|vote| (&vote.statement.git_ref, vote.statement.manifest, vote.builder));

    let mut by_ref: BTreeMap<_, BTreeMap<Digest, BTreeSet<_>>> = BTreeMap::new();
    for (git_ref, manifest, builder) in votes.chain(provenances) {
        by_ref.entry(git_ref).or_default().entry(manifest).or_default().insert(&builder.operator);
    }

    let refs = by_ref.into_iter().filter_map(|(git_ref, by_image)| {
        let images = candidate.manifest_descriptors().iter();
        let operators = images.map(|image| by_image.get(&image.digest).map(BTreeSet::len)).min()??;
        Some(VotedRef {
            version: git_ref.as_deref().and_then(|git_ref| rule.git_tags.parse_version(git_ref)),
            operators,
            has_quorum: operators >= rule.run.quorum.get() as usize,
        })
    });
    refs.collect()
}
