//! The promise of a repeated write.

use std::collections::BTreeSet;

use super::CheckResult;
use crate::histories::model::Model;
use crate::histories::process::Outcome;
use crate::histories::steps::{ContestedTag, RepositoryRole};

/// Checks the retry of a write of `tag`. `before` is the state that the other job has left.
pub fn check_retry(
    before: &Model,
    after: &Model,
    contested: ContestedTag,
    tag: &str,
    outcome: &Outcome,
) -> CheckResult {
    let [old, new] = [before, after].map(|model| model.repository(RepositoryRole::Origin).find(tag));
    let is_kept = match contested {
        ContestedTag::Version | ContestedTag::Vote => old.is_none() || old == new,
        ContestedTag::ReleaseLog => {
            let [old, new] = [before, after]
                .map(|model| model.release_log.iter().map(|entry| &entry.image).collect::<Vec<_>>());
            new.starts_with(&old)
        }
        ContestedTag::Referrers => {
            let [old, new] = [old, new]
                .map(|index| index.into_iter().flat_map(|index| index.children()).collect::<BTreeSet<_>>());
            require!(!new.is_subset(&old), VoteIsStored, "`{tag}` lacks the vote of the first job");
            new.is_superset(&old)
        }
    };
    require!(is_kept, RetryLosesNothing, "the retry has overwritten `{tag}`");

    let expected = i32::from(contested == ContestedTag::Version && old.is_some());
    require!(
        outcome.code == Some(expected),
        RightExitCode,
        "the retry of `{tag}`: exit code {:?} instead of {expected}",
        outcome.code
    );
    Ok(())
}
