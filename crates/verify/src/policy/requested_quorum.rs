//! The quorum that a caller requires in addition to the policy.

use std::num::NonZeroU32;

use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};

use super::{Policy, RequiredQuorum, VerdictPurpose};

/// The next step after a request for a lower quorum than the policy's.
pub const LOWER_QUORUM_HINT: &str = "the option can raise the quorum, never lower it. If a builder is down, let a spare \
                                     builder vote: `quorate explain missing` has the steps";

/// The values of `--quorum` and `--environment`. They can raise the quorum of the policy, but never lower it.
#[derive(Debug, Clone, Copy)]
pub struct RequestedQuorum<'a> {
    /// How many operators must agree.
    pub operators: Option<NonZeroU32>,
    /// The environment of the policy whose quorum must be met.
    pub environment: Option<&'a str>,
}

impl RequestedQuorum<'_> {
    /// The quorum that the request requires for an image in `repository`; `None` if it requires nothing.
    ///
    /// # Errors
    /// If the policy does not have the environment, or if its quorum is too low for `purpose`.
    pub fn resolve(
        self,
        policy: &Policy,
        repository: &Repository,
        purpose: &VerdictPurpose,
    ) -> Result<Option<RequiredQuorum>, Error> {
        let rules = policy.rules_for_repository(repository);
        let name = match self.environment {
            Some(name) if !rules.is_empty() => name,
            _ => return Ok(self.operators.map(|quorum| RequiredQuorum { quorum, environment: None })),
        };

        // The rule of the release is not known yet, so the strictest rule counts.
        let environment_quorums = rules.iter().filter_map(|rule| Some((rule.environments.get(name)?, rule)));
        let Some((quorum, rule)) = environment_quorums.max_by_key(|(quorum, _)| **quorum) else {
            let known = rules.iter().flat_map(|rule| rule.environments.keys().map(String::as_str));
            let known: Vec<&str> = known.collect();
            let hint = if known.is_empty() {
                "the policy has no environments for this image".to_owned()
            } else {
                format!("use one of: {}", known.join(", "))
            };
            let why = format!("the policy has no environment `{name}` for `{repository}`");
            return Err(Error::invalid_request(why).hint(hint));
        };

        let policy_quorum = rule.required_quorum(purpose).quorum;
        if *quorum < policy_quorum {
            let hint = match purpose {
                VerdictPurpose::Promote(_) | VerdictPurpose::Leave(_) => LOWER_QUORUM_HINT.to_owned(),
                VerdictPurpose::Verify | VerdictPurpose::VerifyPinned(_) => {
                    format!("the option can raise the quorum, never lower it; {}", advise_own_policy(name))
                }
            };
            return Err(Error::invalid_request(format!(
                "`--environment {name}` requires {quorum} operators for `{repository}`, but the policy \
                 requires {policy_quorum}"
            ))
            .hint(hint));
        }

        let quorum = self.operators.map_or(*quorum, |raised| raised.max(*quorum));
        Ok(Some(RequiredQuorum { quorum, environment: Some(name.to_owned()) }))
    }

    /// The quorum of `verify`, if a copy to `repository` with these tags would otherwise need fewer operators. Only an
    /// environment in the request allows that.
    pub fn raise_for_copy<'p>(
        self,
        policy: &'p Policy,
        repository: &Repository,
        tags: &[Tag],
    ) -> Option<&'p RequiredQuorum> {
        let needed = find_higher_quorum_of_verify(policy, repository, tags)?;
        (self.environment.is_none() && self.operators.is_none_or(|given| given < needed.quorum))
            .then_some(needed)
    }
}

/// The quorum that `verify` needs in `repository`, if a promotion of `tags` needs fewer operators.
pub fn find_higher_quorum_of_verify<'p>(
    policy: &'p Policy,
    repository: &Repository,
    tags: &[Tag],
) -> Option<&'p RequiredQuorum> {
    let promotion = VerdictPurpose::Promote(tags.to_vec());
    let rules = policy.rules_for_repository(repository).into_iter();
    let lowered = rules.filter(|rule| rule.required_quorum(&promotion).quorum < rule.quorum_to_run.quorum);
    lowered.map(|rule| &rule.quorum_to_run).max_by_key(|required| required.quorum)
}

/// The environment of `tags`, if it needs more operators than the environment `name`.
pub fn find_stricter_environment<'p>(
    policy: &'p Policy,
    repository: &Repository,
    tags: &[Tag],
    name: &str,
) -> Option<&'p str> {
    let promotion = VerdictPurpose::Promote(tags.to_vec());
    policy.rules_for_repository(repository).into_iter().find_map(|rule| {
        let of_tags = rule.required_quorum(&promotion);
        let is_stricter = *rule.environments.get(name)? < of_tags.quorum;
        of_tags.environment.as_deref().filter(|_| is_stricter)
    })
}

/// How to check a tag that `promote` writes with a lower quorum than the checks require, such as `staging`.
pub fn advise_on_lower_environment(policy: &Policy, repository: &Repository, tag: &Tag) -> Option<String> {
    let promotion = VerdictPurpose::Promote(vec![tag.clone()]);
    policy.rules_for_repository(repository).into_iter().find_map(|rule| {
        let of_tag = rule.required_quorum(&promotion);
        let is_lower = of_tag.quorum < rule.required_quorum(&VerdictPurpose::Verify).quorum;
        of_tag.environment.as_deref().filter(|_| is_lower).map(advise_own_policy)
    })
}

fn advise_own_policy(environment: &str) -> String {
    format!(
        "to check for `{environment}`, use a copy of the policy with `verify = \"{environment}\"` in its `[[image]]`, and \
         give that copy to no other environment"
    )
}
