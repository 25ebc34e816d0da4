//! The verdict for a promotion: which environment applies, and whether the version of the release has all its votes.

pub use super::release_names::parse_commit_in_candidate_tag;
use super::verdict::Verdict;
use super::{Decision, DecisionInput, ExtraRequirements};
pub use crate::policy::question::CommitHints;

/// Judges an image for the tags that a promotion moves, or for its entry in a release log.
///
/// If the request names no tags and no quorum, the strictest environment that the release meets decides. The release
/// also gets the tags of less strict environments.
///
/// If some counted votes name the version of the release, but too few do, only votes that name it count. The other
/// builders have yet to vote for the git tag.
pub fn decide_promotion(input: &DecisionInput<'_>, hints: &CommitHints) -> Verdict {
    let Decision { verdict, awaited } = input.decide(hints, ExtraRequirements::default());

    if let Some(awaited) = &awaited {
        let extra =
            ExtraRequirements { group: Some(&awaited.group), version: Some(&awaited.version), quorum: None };
        let for_version = input.decide(&CommitHints::default(), extra).verdict;
        if for_version.approval().is_none() {
            return Verdict { commit_versions: verdict.commit_versions, ..for_version };
        }
    }

    if input.expected.quorum.is_some() || !input.expected.named_tags().is_empty() {
        return verdict;
    }
    decide_stricter_environment(input, hints, &verdict).unwrap_or(verdict)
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
            ExtraRequirements { group: verdict.group.as_ref(), version: None, quorum: Some(required) };
        let decision = input.decide(hints, extra);
        if decision.verdict.approval().is_some() && decision.awaited.is_none() {
            return Some(decision.verdict);
        }
    }
    None
}
