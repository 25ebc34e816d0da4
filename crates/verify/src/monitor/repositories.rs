//! The repositories in which `monitor` searches for the images of a signature.

use std::collections::BTreeSet;

use quorate_types::error::Error;
use quorate_types::oci::Repository;

use crate::policy::Policy;

/// The repositories of the rules, and the repositories in their `names`, where a release waits until it is copied. A
/// further registry is left out, because a login without a host would then go to none.
pub fn list_policy_repositories(policy: &Policy) -> BTreeSet<Repository> {
    let mut repositories = BTreeSet::new();
    for rule in policy.image_rules() {
        let Ok(own) = rule.repository().parse::<Repository>() else { continue };
        repositories.extend(rule.accepted_names().iter().filter(|name| name.host() == own.host()).cloned());
        repositories.insert(own);
    }
    repositories
}

/// Whether the policy only lists a repository in `names`. It may be gone or private, so a denial there can last for ever.
pub fn is_only_in_names(policy: &Policy, repository: &Repository) -> bool {
    let rules = policy.image_rules();
    rules.iter().any(|rule| rule.accepted_names().contains(repository))
        && !rules.iter().any(|rule| rule.repository().parse().is_ok_and(|own: Repository| own == *repository))
}

/// The repository whose rule judges the votes in `repository`. A repository without a rule is judged as its copy.
pub fn find_judged_repository(policy: &Policy, repository: &Repository) -> Repository {
    let has_rule = !policy.rules_for_repository(repository).is_empty();
    let mut copies =
        policy.image_rules().iter().filter(|rule| !has_rule && rule.accepted_names().contains(repository));
    copies.find_map(|rule| rule.repository().parse().ok()).unwrap_or_else(|| repository.clone())
}

/// Fails if no repository is known for a rule with `/*`. Any signature could then belong to one of its images.
pub fn require_searchable_rules(policy: &Policy, named: &[Repository]) -> Result<(), Error> {
    let rules = policy.image_rules();
    let exact: Vec<Repository> = rules.iter().filter_map(|rule| rule.repository().parse().ok()).collect();

    for rule in rules {
        if !exact.iter().chain(named).any(|repository| rule.pattern().covers(repository)) {
            let message = format!(
                "`monitor` cannot find a stolen key, because the repositories below `{}` cannot be listed",
                rule.repository()
            );
            return Err(Error::invalid_request(message).hint("name each of them with `--repository`"));
        }
    }
    Ok(())
}
