//! Signed votes that the policy rejects.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::attest::{AttestOutcome, SignedVoteReport};
use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::oci::Repository;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{NamedTrusts, Signer};
use quorate_verify::policy::Policy;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::decision::vote::advise_on_unknown_signer;
use quorate_verify::policy::own_vote::{OwnVoteCheck, OwnVoteRejection};

pub(super) const SOURCE_URI_ADVICE: &str =
    "If your clone has another address, such as an SSH alias, attest again with the project's `--source-uri`";

/// Judges the votes of one run. Without a policy, each vote is taken to count.
#[derive(Clone, Copy)]
pub(crate) struct VoteJudge<'a> {
    pub(crate) policy: Option<&'a Policy>,
    /// The trusts of the policy, unless they require no more than the trust that has verified the votes.
    pub(crate) trusts: Option<&'a NamedTrusts>,
    pub(crate) repository: &'a Repository,
}

impl VoteJudge<'_> {
    /// Reads the clock each time, because a signature can take minutes.
    fn start_check(&self) -> Option<OwnVoteCheck<'_>> {
        let Self { policy, trusts, repository } = *self;
        Some(OwnVoteCheck { policy: policy?, trusts, repository, now: clock::now() })
    }

    pub(super) fn find_rejection(&self, vote: &SignedVoteReport) -> Option<OwnVoteRejection> {
        self.start_check()?.find_rejection(&vote.attestation, &vote.bundle_bytes)
    }

    /// Marks a vote that the policy rejects, unless it counts the equal `earlier` vote.
    pub(crate) fn mark_if_uncounted(&self, outcome: &mut AttestOutcome, earlier: Option<&SignedVoteReport>) {
        if let Some(vote) = outcome.as_vote_mut()
            && earlier.is_none_or(|earlier| self.find_rejection(earlier).is_some())
        {
            vote.rejection = self.find_rejection(vote);
        }
    }

    /// Warns once for each cause of the marked votes, with the next step for a user of `attest`.
    pub(crate) fn warn_of_uncounted_votes(&self, outcomes: &[AttestOutcome], messages: &impl Messages) {
        let Some(check) = self.start_check() else { return };

        let mut platforms_by_cause: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for outcome in outcomes {
            let (AttestOutcome::Attested(vote) | AttestOutcome::Already(vote)) = outcome else { continue };
            let Some(rejection) = &vote.rejection else { continue };

            let cause = format!("({}): {}", rejection.reason, add_advice(rejection, vote, &check));
            let platform = vote.statement.build.system.platform();
            platforms_by_cause.entry(cause).or_default().insert(platform.to_string());
        }

        for (cause, platforms) in platforms_by_cause {
            let platforms = Vec::from_iter(platforms).join(", ");
            messages.warn(&format!("the policy will not count this vote on {platforms} {cause}"));
        }
    }
}

/// Another ref or target always needs another build. Otherwise, the builder would sign a build that it has not made.
fn add_advice(rejection: &OwnVoteRejection, vote: &SignedVoteReport, check: &OwnVoteCheck<'_>) -> String {
    let OwnVoteRejection { reason, detail, lacks_proof } = rejection;
    let rules = check.policy.rules_for_repository(check.repository);

    let advice = match reason {
        Reason::LogMissing | Reason::NoVerifiedTime => {
            let level = check.find_required_transparency(&vote.signer).unwrap_or_default();
            &format!("Attest again with `--transparency {}`", level.as_str())
        }
        _ if *lacks_proof => "Attest with the services that the policy requires, and add `--again`",
        Reason::RefNotAllowed => {
            "Check out a branch or git tag that the policy allows, and build and attest again"
        }
        Reason::TargetMissing => "Build one of the policy's `targets`, and attest that build with `--target`",
        Reason::TargetNotAllowed => "Build one of the policy's `targets`, and attest that build",
        Reason::SourceMissing => "Attest again with `--source-uri`",
        Reason::SourceNotAllowed if matches!(vote.signer, Signer::Key(_)) => SOURCE_URI_ADVICE,
        Reason::BeforeEpoch if rules.iter().any(|rule| rule.epoch > Some(check.now)) => {
            "The policy has an `epoch` in the future, and counts no vote from before that time"
        }
        Reason::BeforeEpoch | Reason::TooOld => "`--again` signs a new vote",
        Reason::SignerUnknown if check.policy.find_builder(vote.attestation.signer()).is_none() => {
            return advise_on_unknown_signer(vote.attestation.signer()).format_with_reminder();
        }
        Reason::SignerUnknown => return remind_of_changed_policy(detail),
        _ if is_revocation(*reason) => {
            return format!("{detail}\nAttest again with a new key or identity, once the policy lists it");
        }
        _ => return detail.clone(),
    };
    format!("{}. {advice}", detail.trim_end_matches('.'))
}
