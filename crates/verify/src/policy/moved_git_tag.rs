//! Recognizes a git tag that was moved after its release. A second builder would otherwise wait for that release for ever.

use jiff::Timestamp;
use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::decision::decide;
use super::decision::image_under_check::ImageUnderCheck;
use super::decision::ownership::list_version_tags_of_ref;
use super::model::Policy;
use super::model::tag::TagKind;
use super::question::{ImageEvidence, ReleaseExpectations};
use crate::attestation::CommitHash;

/// An image with its votes, and the tag under which it was found.
#[derive(Clone, Copy)]
pub struct ImageUnderTag<'a> {
    pub tag: &'a Tag,
    pub candidate: &'a ImageUnderCheck,
    pub evidence: &'a ImageEvidence,
}

/// The earlier commit of `git_ref`, if the immutable tag of its version points to an approved or withdrawn image of that commit.
/// `None` if a builder has voted for this image as the build of `commit` too.
pub fn find_released_commit(
    policy: &Policy,
    ImageUnderTag { tag, candidate, evidence }: ImageUnderTag<'_>,
    git_ref: &str,
    commit: &CommitHash,
    now: Timestamp,
) -> Option<CommitHash> {
    let has_vote_for = |commit: &CommitHash| {
        let mut builds = evidence.attestations.iter().map(|vote| &vote.statement().build);
        builds.any(|build| build.commit == *commit && build.git_ref.as_deref() == Some(git_ref))
    };
    let repository = candidate.repository();
    let mut tag_rules =
        policy.rules_for_repository(repository).into_iter().filter_map(|rule| rule.find_tag_rule(tag));
    let is_version_tag = tag_rules.any(|rule| rule.kind == TagKind::Immutable)
        && list_version_tags_of_ref(policy, repository, git_ref).contains(tag);
    if !is_version_tag || has_vote_for(commit) {
        return None;
    }

    let verdict = decide(policy, candidate, evidence, now, &ReleaseExpectations::for_tagged_release(tag));
    let is_withdrawn = verdict.refusals.iter().any(|refusal| refusal.reason == Reason::Withdrawn);
    let is_release = verdict.approval().is_some() || is_withdrawn;
    verdict.group.map(|group| group.commit).filter(|released| is_release && has_vote_for(released))
}
