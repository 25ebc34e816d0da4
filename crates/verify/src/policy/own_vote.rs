//! Tells a builder whether its vote counts.

use jiff::Timestamp;
use quorate_types::oci::Repository;
use quorate_types::reason::Reason;

use super::decision::vote::{Vote, predict_signer_rejection, predict_vote_rejection};
use super::model::{ImageRule, Policy};
use super::question::VerdictPurpose;
use crate::attestation::{Attestation, Signer};

/// Why no rule for `repository` counts this vote, in words for its builder. Without such a rule, as before
/// `promote --to`, only the signer and the builder are checked.
pub fn explain_rejected_vote(
    policy: &Policy,
    repository: &Repository,
    vote: &Attestation,
    now: Timestamp,
) -> Option<(Reason, String)> {
    let build = &vote.statement().build;
    let mut rules = policy.rules_for_repository(repository);
    // The rule for the vote's own target has the cause that matters.
    rules.sort_by_key(|rule| !rule.allows_target(build.target.as_deref()));

    let find_rejection = |rule: &ImageRule| match Vote::judge_attestation(
        vote,
        policy,
        rule,
        repository,
        now,
        Some(&VerdictPurpose::Verify),
    ) {
        Ok(vote) => vote.rejection,
        Err(rejection) => Some((rejection.reason, rejection.detail)),
    };
    let rejections: Vec<_> = rules.into_iter().map(find_rejection).collect::<Option<_>>()?;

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
