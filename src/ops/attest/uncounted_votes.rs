//! Signed votes that the policy rejects.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::attest::{AttestOutcome, SignedVoteReport};
use quorate_report::style::quote_for_shell;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{NamedTrusts, Signer, SigstoreTrust};
use quorate_verify::gathered_image::verify_any_bundle;
use quorate_verify::policy::Policy;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::own_vote::explain_rejected_vote;

pub(super) const SOURCE_URI_ADVICE: &str =
    "If your clone has another address, such as an SSH alias, attest again with the project's `--source-uri`";

/// Marks each vote that `policy` rejects in `repository`, and warns once for each cause.
pub(crate) fn mark_uncounted_votes(
    policy: &Policy,
    repository: &Repository,
    outcomes: &mut [AttestOutcome],
    warn: impl Fn(&str),
) {
    let now = clock::now();

    let mut platforms_by_cause: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for vote in outcomes.iter_mut().filter_map(AttestOutcome::as_vote_mut) {
        let Some((reason, detail)) = explain_rejected_vote(policy, repository, &vote.attestation, now) else {
            continue;
        };
        vote.is_rejected = true;

        let cause = format!("({reason}): {}", add_advice(reason, detail, vote, policy, repository));
        platforms_by_cause
            .entry(cause)
            .or_default()
            .insert(vote.statement.build.system.platform().to_string());
    }

    for (cause, platforms) in platforms_by_cause {
        warn(&format!(
            "the policy will not count this vote on {} {cause}",
            Vec::from_iter(platforms).join(", ")
        ));
    }
}

/// Marks each vote that lacks a proof which only the policy requires, such as a second log or a witness. `signing_trust` has
/// verified the votes, so the policy's trusts are only loaded if they require more.
pub(crate) async fn mark_unproven_votes(
    policy: &Policy,
    signing_trust: &SigstoreTrust,
    outcomes: &mut [AttestOutcome],
    load_trusts: impl Future<Output = Result<NamedTrusts, Error>>,
    warn: impl Fn(&str),
) {
    let mut votes: Vec<_> = outcomes.iter_mut().filter_map(AttestOutcome::as_vote_mut).collect();
    votes.retain(|vote| {
        let rule = policy.find_builder(&vote.signer).and_then(|builder| policy.trusts().get(&builder.trust));
        !vote.is_rejected && rule.is_some_and(|rule| rule.find_weakness(Some(signing_trust)).is_some())
    });
    if votes.is_empty() {
        return;
    }

    let trusts = match load_trusts.await {
        Ok(trusts) => trusts,
        Err(error) => {
            return warn(&format!(
                "the vote is not compared with the policy's trust: {}",
                error.to_string_with_causes()
            ));
        }
    };
    for vote in votes {
        let Err(rejection) = verify_any_bundle(&vote.bundle_bytes, policy, &trusts) else { continue };
        vote.is_rejected = true;
        warn(&format!(
            "the policy will not count this vote on {} ({}): {}. Attest with the services that the policy requires, and add `--again`",
            vote.statement.build.system.platform(),
            rejection.reason,
            rejection.detail.trim_end_matches('.')
        ));
    }
}

/// It never advises another ref or target than the vote states: the builder would sign what it has not built.
fn add_advice(
    reason: Reason,
    detail: String,
    vote: &SignedVoteReport,
    policy: &Policy,
    repository: &Repository,
) -> String {
    match reason {
        Reason::TargetMissing => {
            let rules = policy.rules_for_repository(repository);
            let targets = rules.iter().flat_map(|rule| &rule.targets);
            let options: Vec<String> =
                targets.map(|target| format!("`--target {}`", quote_for_shell(target))).collect();
            format!("{detail}. Attest again with {}, if you have built that target", options.join(" or "))
        }
        Reason::SourceMissing => format!("{detail}. Attest again with `--source-uri`"),
        Reason::SourceNotAllowed if matches!(vote.signer, Signer::Key(_)) => {
            format!("{detail}. {SOURCE_URI_ADVICE}")
        }
        Reason::BeforeEpoch | Reason::TooOld => format!("{detail}. `--again` signs a new vote"),
        Reason::SignerUnknown => remind_of_changed_policy(&detail),
        _ if is_revocation(reason) => {
            format!("{detail}\nAttest again with a new key or identity, once the policy lists it")
        }
        _ => detail,
    }
}
