//! The verdict for a promotion: which environment applies, and which commit of the image the request means.

use jiff::Timestamp;

use super::approval::Approval;
use super::candidate::Candidate;
use super::commits::CommitFactsFromVotes;
use super::decision::{DecisionInput, ExtraRequirements};
use super::model::Policy;
use super::question::{ImageEvidence, ReleaseExpectations};
use super::tag::{TagMismatch, is_commit_hash};
use super::verdict::Verdict;
use super::version::ReleaseVersion;
use crate::attestation::CommitHash;
use crate::oci::Tag;

/// The fewest hex digits in a tag that are compared with the commits of the votes.
const MIN_DIGITS_TO_COMPARE: usize = 4;

/// The parts of a request that can name one commit of the image, in addition to `--expect-commit` and `--tag`.
#[derive(Debug, Clone, Default)]
pub struct CommitHints {
    /// The tag by which the request names the image, such as `git-5f1c2d9`.
    pub candidate_tag: Option<Tag>,
    /// The commit that is checked out in the current folder.
    pub checked_out_commit: Option<CommitHash>,
}

/// What a promotion does if the image is approved, but the commit that the request names is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnapprovedCommitAction {
    /// The approved commits are promoted.
    Ignore,
    /// The verdict is about the named commit, so that the caller can wait for its votes.
    Await,
}

/// Votes that must have a quorum of their own, although the image is approved.
#[derive(Default)]
struct AwaitedVotes<'a> {
    /// The commit of the votes, or its first digits.
    commit: Option<&'a str>,
    /// The version that the votes must name.
    version: Option<ReleaseVersion>,
}

/// Judges `candidate` for the tags that a promotion moves.
///
/// If the promotion moves all tags that the policy gives the release, the strictest environment that the
/// release meets decides. The release also gets the tags of less strict environments.
///
/// If some counted votes name the version of the release, but too few do, only votes that name it count. The other
/// builders have yet to vote for the git tag.
pub fn decide_promotion(
    input: &DecisionInput<'_>,
    hints: &CommitHints,
    unapproved: UnapprovedCommitAction,
) -> Verdict {
    let initial_verdict = input.decide(ExtraRequirements::default());
    let Some(approval) = initial_verdict.approval() else { return initial_verdict };
    let expected = input.expected;
    let named_commit = hints.find_named_commit(approval, expected);
    let extra = ExtraRequirements { preferred_commit: named_commit, ..ExtraRequirements::default() };
    let verdict = if expected.quorum.is_none() && expected.named_tags().is_empty() {
        let is_complete = |approval: &Approval| find_awaited_version(approval, &[], named_commit).is_none();
        input.decide_strictest_environment(extra, is_complete)
    } else {
        input.decide(extra)
    };
    let mut awaited = Vec::new();
    awaited.extend(
        verdict
            .approval()
            .and_then(|approval| find_awaited_version(approval, expected.named_tags(), named_commit)),
    );
    if unapproved == UnapprovedCommitAction::Await {
        awaited.extend(named_commit.map(|commit| AwaitedVotes { commit: Some(commit), version: None }));
        awaited.extend(find_awaited_version_in_tags(approval, expected.named_tags()));
    }
    let decide_on = |AwaitedVotes { commit, version }: &AwaitedVotes<'_>| {
        let (commit, version) = (*commit, version.as_ref());
        input.decide(ExtraRequirements { version, commit, ..ExtraRequirements::default() })
    };
    let incomplete = awaited.iter().map(decide_on).find(|verdict| verdict.approval().is_none());
    incomplete.unwrap_or(verdict)
}

/// The verdict for the strictest environment whose quorum the release meets.
pub fn decide_strictest_environment(
    policy: &Policy,
    candidate: &Candidate,
    evidence: &ImageEvidence,
    now: Timestamp,
    expected: &ReleaseExpectations,
) -> Verdict {
    DecisionInput { policy, candidate, evidence, now, expected }
        .decide_strictest_environment(ExtraRequirements::default(), |_| true)
}

impl DecisionInput<'_> {
    /// The verdict for the strictest environment whose quorum the release meets with a complete approval.
    fn decide_strictest_environment(
        &self,
        extra: ExtraRequirements<'_>,
        is_complete: impl Fn(&Approval) -> bool,
    ) -> Verdict {
        let verdict = self.decide(extra);
        let Some(approval) = verdict.approval() else { return verdict };
        let stricter = approval.tag_quorums().into_iter().rev().filter(|bar| bar.quorum > approval.quorum());
        let strictest = stricter
            .map(|bar| self.decide(ExtraRequirements { quorum: Some(bar), ..extra }))
            .find(|verdict| verdict.approval().is_some_and(&is_complete));
        strictest.unwrap_or(verdict)
    }
}

impl CommitHints {
    /// The commit that the request names, or its first digits. The candidate's tag takes precedence over a version in
    /// `--tag`, and both over the checkout, which may only be there for the policy.
    fn find_named_commit<'a>(
        &'a self,
        approval: &'a Approval,
        expected: &ReleaseExpectations,
    ) -> Option<&'a str> {
        if expected.commit.is_some() {
            return None;
        }
        let has_version_tag =
            expected.named_tags().iter().any(|tag| find_version_in_tag(approval, tag).is_some());
        let by_tag = self.candidate_tag.as_ref().and_then(|tag| find_commit_in_tag(approval, tag));
        let checkout = self.checked_out_commit.as_ref().filter(|_| !has_version_tag);
        by_tag.or_else(|| {
            checkout
                .filter(|commit| would_add_or_advance_tag(approval, commit, expected.named_tags()))
                .map(CommitHash::as_str)
        })
    }
}

/// The commit that a candidate's tag names by its hash or by its version.
fn find_commit_in_tag<'a>(approval: &'a Approval, tag: &'a Tag) -> Option<&'a str> {
    let voted_commits = || {
        approval.approved_commits.commits.iter().rev().chain(approval.pending_commits.commits.iter().rev())
    };
    let is_named_by_hash = |commit: &&CommitFactsFromVotes| {
        let mut words = tag.as_str().split(['-', '_', '.']);
        words
            .any(|word| word.len() >= MIN_DIGITS_TO_COMPARE && commit.group.commit.as_str().starts_with(word))
    };
    let version = ReleaseVersion::find_in_name(tag.as_str())
        .map(|(_, version)| version)
        .filter(|version| !version.is_release_line());
    let is_named_by_version = |commit: &&CommitFactsFromVotes| {
        version.as_ref().is_some_and(|version| commit.versions.contains(version))
    };
    let commit = voted_commits().find(is_named_by_hash).or_else(|| voted_commits().find(is_named_by_version));
    let without_votes = || tag.as_str().strip_prefix("git-").filter(|digits| is_commit_hash(digits));
    commit.map(|commit| commit.group.commit.as_str()).or_else(without_votes)
}

/// Whether the quorum for a pending commit would give the image another tag, or a better position for a tag.
fn would_add_or_advance_tag(approval: &Approval, commit: &CommitHash, requested: &[Tag]) -> bool {
    let pending = &approval.pending_commits;
    pending.expected_commits().filter(|facts| facts.group.commit == *commit).any(|facts| {
        let derived = pending.highest_version_tags(&facts.group);
        let mut tags = requested.iter().chain(derived.iter().filter(|_| requested.is_empty()));
        tags.any(|tag| {
            let position = pending.position_of_group(&facts.group, tag).ok();
            position.map(|position| position.release_order()) > approval.release_order_for(tag)
        })
    })
}

/// A version that too few votes name, if the tags need it. An empty list stands for all tags of the release.
fn find_awaited_version<'a>(
    approval: &'a Approval,
    tags: &[Tag],
    named_commit: Option<&str>,
) -> Option<AwaitedVotes<'a>> {
    let pending = &approval.pending_commits;
    let is_needed = |commit: &&CommitFactsFromVotes| {
        if !tags.is_empty() {
            let would_fit = |tag: &Tag| pending.position_of_group(&commit.group, tag).is_ok();
            return tags.iter().any(|tag| approval.position_for_tag(tag).is_err() && would_fit(tag));
        }
        let is_approved =
            approval.approved_commits.commits.iter().any(|approved| approved.group == commit.group);
        let is_only_version = named_commit.is_none() && approval.approved_versions().next().is_none();
        commit.group == approval.reported_commit.group || is_approved && is_only_version
    };
    let commit =
        pending.expected_commits().rev().filter(|commit| !commit.versions.is_empty()).find(is_needed)?;
    Some(AwaitedVotes {
        commit: Some(commit.group.commit.as_str()),
        version: commit.versions.last().cloned(),
    })
}

/// The votes for a version that a requested tag names, and that no builder has voted for yet.
fn find_awaited_version_in_tags(approval: &Approval, tags: &[Tag]) -> Option<AwaitedVotes<'static>> {
    let mut mismatched_tags =
        tags.iter().filter(|tag| approval.position_for_tag(tag).err() == Some(TagMismatch::Version));
    let version = mismatched_tags.find_map(|tag| find_version_in_tag(approval, tag))?;
    Some(AwaitedVotes { version: Some(version), ..AwaitedVotes::default() })
}

/// The whole version in the name of a tag.
fn find_version_in_tag(approval: &Approval, tag: &Tag) -> Option<ReleaseVersion> {
    approval
        .approved_commits
        .rule_for_tag(tag)?
        .parse_version_in_tag(tag)
        .filter(|version| !version.is_release_line())
}
