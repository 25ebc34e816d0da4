//! The requirements that a caller adds to those of the policy.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::requested_quorum::LOWER_QUORUM_HINT;
use quorate_verify::policy::{Policy, ReleaseExpectations, RequiredQuorum, Verdict, VerdictPurpose};

/// Checks a raised quorum: it must not be lower than the policy's, or higher than the number of operators.
pub fn build_requirements(
    policy: &Policy,
    repository: &Repository,
    raised_quorum: Option<&RequiredQuorum>,
    commit: Option<CommitHash>,
    purpose: VerdictPurpose,
) -> Result<ReleaseExpectations, Error> {
    let quorum = raised_quorum.map(|required_quorum| required_quorum.quorum);
    let environment = raised_quorum.and_then(|required_quorum| required_quorum.environment.clone());
    let rules = policy.rules_for_repository(repository);
    let policy_quorum = rules.iter().map(|rule| rule.required_quorum(&purpose).quorum).min();
    let operators = rules.iter().map(|rule| rule.active_operators).max().unwrap_or_default();

    if let (Some(requested), Some(least)) = (quorum, policy_quorum) {
        if requested < least {
            return Err(quorum_too_low_error(requested, least, repository));
        }
        // After a revocation, the quorum of the policy itself can be out of reach. The verdict explains that.
        let is_of_environment =
            |name: &String| rules.iter().any(|rule| rule.environments.get(name) == Some(&requested));
        let is_of_policy = requested == least || environment.as_ref().is_some_and(is_of_environment);
        if !is_of_policy && requested.get() as usize > operators {
            return Err(Error::invalid_request(format!(
                "`--quorum {requested}` can never be met: the builders in the policy have {operators} \
                 operators"
            ))
            .hint_policy_change("this quorum needs further operators with a valid key in the policy"));
        }
    }

    Ok(ReleaseExpectations { commit, quorum, environment, purpose, tag: None, platforms: BTreeSet::new() })
}

/// Refuses a `--quorum` below that of the rule for this release. If a repository has several rules, only the
/// votes show which rule applies.
///
/// # Errors
/// If `--quorum` is lower.
pub fn refuse_quorum_below_policy(
    policy: &Policy,
    repository: &Repository,
    expected: &ReleaseExpectations,
    verdict: &Verdict,
) -> Result<(), Error> {
    let target = verdict.group.as_ref().and_then(|group| group.target.as_ref());
    let rules = policy.rules_for_repository(repository);
    let rule = rules.iter().find(|rule| target.is_some_and(|target| rule.targets.contains(target)));
    let policy_quorum = rule.map(|rule| rule.required_quorum(&expected.purpose).quorum);

    match expected.quorum.zip(policy_quorum) {
        Some((wanted, least)) if wanted < least => Err(quorum_too_low_error(wanted, least, repository)),
        _ => Ok(()),
    }
}

fn quorum_too_low_error(requested: NonZeroU32, policy_quorum: NonZeroU32, repository: &Repository) -> Error {
    Error::invalid_request(format!(
        "`--quorum {requested}` is lower than the policy's {policy_quorum} for `{repository}`"
    ))
    .hint(LOWER_QUORUM_HINT)
}
