//! The git tag that builders have missed, because they have voted in the checkout of a branch.

use quorate_system::ci::git;
use quorate_verify::policy::{Policy, Verdict, VerdictOutcome};

/// The git tag with the highest version that the checkout has for the commit, if the release still lacks votes, and no
/// vote states a version. It is only advice.
pub(super) async fn find_unstated_git_tag(verdict: &Verdict, policy: &Policy) -> Option<String> {
    if !matches!(verdict.outcome, VerdictOutcome::Short) || !verdict.commit_versions.is_empty() {
        return None;
    }

    let rules = policy.rules_for_repository(&verdict.repository);
    let git_tags = git::list_tags_of_commit(&verdict.group.as_ref()?.commit).await;
    let with_version = git_tags.into_iter().filter_map(|git_tag| {
        Some((rules.iter().find_map(|rule| rule.parse_version_of_ref(&git_tag))?, git_tag))
    });
    with_version.max().map(|(_, git_tag)| git_tag)
}
