//! What a later policy forbids of a promotion that an outdated policy has planned (invariant 9).
//!
//! The later policy can only object: no function here returns a verdict or an approval.

use std::collections::BTreeSet;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use crate::attestation::{Attestation, Signer, StatementClaim};
use crate::policy::decision::approval::Approval;
use crate::policy::decision::refusal::Refusal;
use crate::policy::decision::{DecisionInput, ExtraRequirements};
use crate::policy::model::builder::Revocation;
use crate::policy::model::{ImageDigests, Policy, ReleaseIdentity};
use crate::policy::question::{CommitHints, ReleaseExpectations, VerdictPurpose};

/// Compares the release that a tag is to point to with a later policy.
pub struct LaterPolicyCheck<'a> {
    pub later: &'a Policy,
    /// The outdated policy, the image, and the requirements of the promotion.
    pub input: DecisionInput<'a>,
    pub approval: &'a Approval,
    pub tag: &'a Tag,
}

impl LaterPolicyCheck<'_> {
    /// Why the later policy withdraws the release: by digest, by commit, or by `min_sequence`.
    pub fn find_withdrawal(&self) -> Option<Refusal> {
        let DecisionInput { candidate, evidence, .. } = self.input;
        let rules = self.later.rules_for_tags(candidate.repository(), std::slice::from_ref(self.tag));
        let group = &self.approval.release_for_tag(self.tag).group;

        let configs = candidate.config_digests();
        let images = candidate.manifest_descriptors().iter().filter_map(|image| {
            let platform = image.platform.as_ref().map_or_else(|| "image".to_owned(), ToString::to_string);
            Some(ImageDigests { platform, manifest: image.digest, config: *configs.get(&image.digest)? })
        });
        let votes = evidence.attestations.iter().filter(|attestation| {
            let statement = attestation.statement();
            statement.claim == StatementClaim::Build
                && configs.contains_key(&statement.subject)
                && self.is_accepted_later(attestation)
        });
        let commits = [&group.commit].into_iter().chain(votes.map(|vote| &vote.statement().build.commit));
        let identity = ReleaseIdentity {
            index: candidate.digest(),
            images: images.collect(),
            commits: commits.collect(),
        };

        if let Some(detail) = self.later.explain_withdrawal(&rules, &identity).into_iter().next() {
            return Some(Refusal { reason: Reason::Withdrawn, detail });
        }

        let min_sequence = rules.iter().map(|rule| rule.min_sequence).min()?;
        (group.sequence < min_sequence).then(|| Refusal {
            reason: Reason::SequenceTooLow,
            detail: format!("the sequence is {}, and `min_sequence` is {min_sequence}", group.sequence),
        })
    }

    /// Why the release would not get the tag without the votes that the later policy revokes.
    pub fn find_needed_revoked_votes(&self) -> Option<Refusal> {
        let DecisionInput { policy, evidence, now, .. } = self.input;
        let votes = evidence.attestations.iter().map(|vote| (vote.signer(), vote.earliest_time()));
        let provenances = evidence.provenances.iter().map(|vote| (vote.signer(), vote.earliest_time()));

        // Only the revocations are copied, so that no other change of the policy stops a promotion.
        let mut restricted = policy.clone();
        let mut builders = BTreeSet::new();
        let mut strictest = Revocation::Never;
        for (signer, time) in votes.chain(provenances) {
            let later = self.find_later_revocation(signer);
            let Some(revocation) = later.filter(|later| later.is_revoked_at(time.unwrap_or(now))) else {
                continue;
            };

            strictest = strictest.stricter(revocation);
            for builder in &mut restricted.builders {
                for credential in builder.credentials.iter_mut().filter(|one| one.may_sign.accepts(signer)) {
                    credential.revoked = credential.revoked.stricter(revocation);
                    builders.insert(builder.name.clone());
                }
            }
        }

        if builders.is_empty() || self.gives_tag(&restricted) {
            return None;
        }
        let reason =
            if strictest == Revocation::Compromised { Reason::KeyCompromised } else { Reason::KeyRevoked };
        Some(Refusal {
            reason,
            detail: format!("the revoked votes are from {}", Vec::from_iter(builders).join(", ")),
        })
    }

    /// Whether `policy` approves the release, with the version by which it gets the tag.
    fn gives_tag(&self, policy: &Policy) -> bool {
        let group = &self.approval.release_for_tag(self.tag).group;
        let expected = &ReleaseExpectations {
            commit: Some(group.commit.clone()),
            purpose: VerdictPurpose::Promote(vec![self.tag.clone()]),
            ..self.input.expected.clone()
        };
        let extra = ExtraRequirements { group: Some(group), ..ExtraRequirements::default() };
        let decision =
            DecisionInput { policy, expected, ..self.input }.decide(&CommitHints::default(), extra);

        let Some(approval) = decision.verdict.approval() else { return false };
        let planned = self.approval.version_for(self.tag);
        planned.is_none_or(|planned| approval.approved_versions().any(|version| version == planned))
    }

    /// `None` if the later policy does not list the signer.
    fn find_later_revocation(&self, signer: &Signer) -> Option<Revocation> {
        Some(self.later.find_builder(signer)?.find_credential(signer)?.revoked)
    }

    /// Whether the later policy lists the signer of a statement, and neither revokes nor waives the statement.
    fn is_accepted_later(&self, attestation: &Attestation) -> bool {
        let now = self.input.now;
        let time = attestation.earliest_time().unwrap_or(now);
        self.find_later_revocation(attestation.signer()).is_some_and(|revoked| !revoked.is_revoked_at(time))
            && self.later.find_waiver(attestation.payload_digest(), now).is_none()
    }
}
