//! The verdict to report if votes state several targets. One vote can win a tie, so that tie must not steer the advice.

use std::collections::BTreeSet;

use super::result::Decision;
use super::verdict::Verdict;
use crate::policy::question::ReleaseExpectations;
use crate::unread_votes::is_pending;

/// `best` matches its rule best, and `others` are the decisions by the other rules of the request. Only a verdict that lacks
/// votes changes, and only to another such verdict.
pub(super) fn settle_contested_target(
    best: Decision,
    others: Vec<Decision>,
    expected: &ReleaseExpectations,
) -> Decision {
    let Some(commit) =
        best.verdict.vote_outlook().and(best.verdict.group.as_ref()).map(|group| group.commit.clone())
    else {
        return best;
    };

    let verdicts = || others.iter().chain([&best]).map(|decision| &decision.verdict);
    let is_reachable = verdicts().any(|verdict| verdict.group.is_some() && verdict.can_still_reach_quorum());
    let stated = verdicts().flat_map(|verdict| &verdict.outlook).flat_map(|outlook| &outlook.stated_targets);
    let targets: BTreeSet<_> =
        stated.filter(|(stated, _)| *stated == commit).map(|(_, target)| target).collect();
    let is_contested = targets.len() > 1;

    let lacks_votes_for_commit = |Decision { verdict, .. }: &Decision| {
        verdict.vote_outlook().is_some() && verdict.group.as_ref().is_some_and(|group| group.commit == commit)
    };
    let mut reported = others.into_iter().filter(lacks_votes_for_commit).fold(best, |reported, other| {
        if rank_prospect(&other.verdict) > rank_prospect(&reported.verdict) { other } else { reported }
    });

    if let Some(outlook) = &mut reported.verdict.outlook {
        outlook.is_reachable = is_reachable;
        if is_contested {
            outlook.terms.target = None;
        }
        // The version tag of one target can be taken, while the image is for another target.
        if is_contested && expected.named_tags().is_empty() {
            outlook.version_tags.clear();
        }
    }
    reported
}

/// Is highest for a release that only lacks votes.
fn rank_prospect(verdict: &Verdict) -> [bool; 3] {
    [is_pending(verdict), verdict.can_still_reach_quorum(), verdict.quorum_obstacle().is_none()]
}
