//! The verdict for a promotion: which environment applies, and whether the version of the release has all its votes.

use super::ExtraRequirements;
use super::collected_votes::AwaitedVotes;
use super::input::DecisionInput;
pub use super::release_names::{
    find_other_version_in_candidate_tag, parse_commit_in_candidate_tag, parse_version_in_candidate_tag,
};
use super::result::Decision;
use super::verdict::Verdict;
use super::vote::VoteGroup;
pub use crate::policy::question::CommitHints;
use crate::policy::question::VerdictPurpose;

/// Judges an image for the tags that a promotion moves, or for its entry in a release log.
///
/// If the request names no tags and no quorum, the strictest environment that the release meets decides. The release
/// also gets the tags of less strict environments.
///
/// If some counted votes name the version of the release, but too few do, only votes that name it count. The other
/// builders have yet to vote for the git tag. Likewise, votes for a pre-release do not count if only they keep a tag such
/// as `latest` from the release. Otherwise a release log would get a release that this tag cannot follow.
pub fn decide_promotion(input: &DecisionInput<'_>, hints: &CommitHints) -> Verdict {
    let Decision { verdict, awaited } = input.decide(hints, ExtraRequirements::default());

    let for_version = awaited.iter().map(|one| (&one.group, AwaitedVotes::ForVersion(&one.version)));
    for (group, votes) in for_version.chain(find_missing_regular_quorum(input, &verdict)) {
        let extra = ExtraRequirements { quorum: None, awaited: Some(votes), group: Some(group) };
        let mut waiting = input.decide(&CommitHints::default(), extra).verdict;
        if waiting.approval().is_none() {
            if let Some(outlook) = &mut waiting.outlook {
                // That decision has no hints, so it does not know which release the request names.
                outlook.is_reachable &= verdict.vote_outlook().is_none_or(|first| first.is_reachable);
                outlook.is_version_named |= awaited.as_ref().is_some_and(|one| one.is_named);
            }
            let mut tags = input.expected.named_tags().iter();
            waiting.repairs.extend(tags.find_map(|tag| verdict.repair_version_tag(input.policy, tag)));
            return Verdict { commit_versions: verdict.commit_versions.clone(), ..waiting };
        }
    }

    if input.expected.quorum.is_some() || !input.expected.named_tags().is_empty() {
        return verdict;
    }
    decide_stricter_environment(input, hints, &verdict).unwrap_or(verdict)
}

/// The release and the votes that a tag of the promotion waits for, if only invariant 51 refuses that tag.
fn find_missing_regular_quorum<'a>(
    input: &DecisionInput<'_>,
    verdict: &'a Verdict,
) -> Option<(&'a VoteGroup, AwaitedVotes<'a>)> {
    let VerdictPurpose::Promote(named) = &input.expected.purpose else { return None };
    let approval = verdict.approval()?;
    let tags = if named.is_empty() { approval.release_tags() } else { named.clone() };

    tags.iter().find_map(|tag| {
        let release = approval.release_for_tag(tag);
        let rule = release.confirmed.find_rule_without_regular_quorum(tag)?;
        Some((&release.group, AwaitedVotes::WithoutPrerelease(rule)))
    })
}

/// The verdict for the strictest environment that the approved release meets, if that is stricter than `verdict`.
fn decide_stricter_environment(
    input: &DecisionInput<'_>,
    hints: &CommitHints,
    verdict: &Verdict,
) -> Option<Verdict> {
    let approval = verdict.approval()?;
    let stricter =
        approval.tag_quorums().into_iter().rev().filter(|required| required.quorum > approval.quorum());

    for required in stricter {
        let extra =
            ExtraRequirements { group: verdict.group.as_ref(), awaited: None, quorum: Some(required) };
        let decision = input.decide(hints, extra);
        if decision.verdict.approval().is_some()
            && decision.awaited.is_none()
            && find_missing_regular_quorum(input, &decision.verdict).is_none()
        {
            return Some(decision.verdict);
        }
    }
    None
}
