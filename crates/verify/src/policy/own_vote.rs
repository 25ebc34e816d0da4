//! Tells a builder whether its vote counts.

use jiff::Timestamp;
use quorate_types::oci::Repository;
use quorate_types::reason::Reason;

use super::decision::vote::{Vote, predict_signer_rejection, predict_vote_rejection};
use super::model::{ImageDigests, ImageRule, Policy, ReleaseIdentity, TransparencyLevel};
use super::question::VerdictPurpose;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{Attestation, Bundle, NamedTrusts, Signer, Statement};

/// Judges single votes as `verify` and `promote` do.
#[derive(Clone, Copy)]
pub struct OwnVoteCheck<'a> {
    pub policy: &'a Policy,
    /// The trusts of the policy. They are only needed for a vote that a weaker trust has verified.
    pub trusts: Option<&'a NamedTrusts>,
    pub repository: &'a Repository,
    pub now: Timestamp,
}

/// Why a vote does not count, in words for its builder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnVoteRejection {
    pub reason: Reason,
    pub detail: String,
    /// Whether the vote only lacks a log, a witness or a timestamp. The same statement can count with a new signature.
    pub lacks_proof: bool,
}

impl OwnVoteCheck<'_> {
    /// Why `verify` or `promote` would not count `vote`, which was read from `bundle`. `None` if both count it.
    pub fn find_rejection(&self, vote: &Attestation, bundle: &[u8]) -> Option<OwnVoteRejection> {
        let proven = self.verify_proofs(vote, bundle);
        // A new signature does not help if a rule rejects the statement, so that cause comes first.
        let by_rules = self.find_rejection_by_rules(proven.as_ref().unwrap_or(vote));

        let lacks_proof = by_rules.is_none();
        let (reason, detail) = by_rules.or(proven.err())?;
        Some(OwnVoteRejection { reason, detail, lacks_proof })
    }

    /// The level of transparency that the policy requires of a signer.
    pub fn find_required_transparency(&self, signer: &Signer) -> Option<TransparencyLevel> {
        let builder = self.policy.find_builder(signer)?;
        self.policy.trusts().get(&builder.trust).map(TransparencyLevel::required_by)
    }

    /// The vote with the times that the policy's trust verifies.
    fn verify_proofs(&self, vote: &Attestation, bundle: &[u8]) -> Result<Attestation, (Reason, String)> {
        let bundle = Bundle::parse(bundle)?;
        if let Some(trusts) = self.trusts {
            return verify_attestation(&bundle, self.policy.accepted_signers(trusts))
                .map_err(|rejection| (rejection.reason, rejection.detail));
        }

        // This much is known even if the trusts could not be loaded.
        let needs_log =
            self.find_required_transparency(vote.signer()).is_some_and(TransparencyLevel::has_log);
        if needs_log && bundle.log_index().is_none() {
            return Err((Reason::LogMissing, "the bundle has no log entry".to_owned()));
        }
        Ok(vote.clone())
    }

    /// Why no rule for the repository counts the vote. Without such a rule, as before `promote --to`, only the signer and the
    /// builder are checked.
    pub(super) fn find_rejection_by_rules(&self, vote: &Attestation) -> Option<(Reason, String)> {
        let Self { policy, repository, now, .. } = *self;
        let build = &vote.statement().build;
        let mut rules = policy.rules_for_repository(repository);
        // The rule for the vote's own target has the cause that matters.
        rules.sort_by_key(|rule| !rule.allows_target(build.target.as_deref()));
        let rejections: Vec<_> =
            rules.into_iter().map(|rule| self.find_rejection_by_rule(vote, rule)).collect::<Option<_>>()?;

        let key = match vote.signer() {
            Signer::Key(key) => Some(key),
            Signer::Certificate(_) => None,
        };
        let for_builder = [
            predict_signer_rejection(policy, vote.signer(), now),
            predict_vote_rejection(policy, repository, build, key),
        ];
        let mut for_builder = for_builder.into_iter().flatten();
        match rejections.into_iter().next() {
            Some(rejection) => for_builder.find(|(reason, _)| *reason == rejection.0).or(Some(rejection)),
            None => for_builder.next(),
        }
    }

    fn find_rejection_by_rule(&self, vote: &Attestation, rule: &ImageRule) -> Option<(Reason, String)> {
        let judge = |purpose| match Vote::judge_attestation(
            vote,
            self.policy,
            rule,
            self.repository,
            self.now,
            Some(purpose),
        ) {
            Ok(vote) => vote.rejection,
            Err(rejection) => Some((rejection.reason, rejection.detail)),
        };

        // Each purpose has its own limit on the age of a vote.
        let purposes = [VerdictPurpose::Verify, VerdictPurpose::Promote(Vec::new())];
        purposes.iter().find_map(judge).or_else(|| self.find_withdrawal(vote.statement(), rule))
    }

    fn find_withdrawal(&self, vote: &Statement, rule: &ImageRule) -> Option<(Reason, String)> {
        let manifest = vote.manifest_digest();
        let platform = vote.build.system.platform().to_string();
        let image = ImageDigests { platform, manifest, config: vote.build.content.config_digest };

        // A vote counts in each index that has its image, so a withdrawn index does not end it.
        let release =
            ReleaseIdentity { index: manifest, images: vec![image], commits: vec![&vote.build.commit] };
        self.policy.explain_withdrawal(&[rule], &release).pop().map(|detail| (Reason::Withdrawn, detail))
    }
}
