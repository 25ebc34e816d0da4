//! The repositories in which `monitor` searches for the images of a signature.

use quorate_types::error::Error;
use quorate_types::oci::Repository;

use crate::policy::Policy;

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
