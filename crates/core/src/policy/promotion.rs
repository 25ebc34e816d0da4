//! The verdict for a promotion: which environment applies, and which commit of the image the request means.

use jiff::Timestamp;

use super::approval::Approval;
use super::candidate::Candidate;
use super::commits::CommitFacts;
use super::decision::{ExtraRequirements, Question};
use super::model::Policy;
use super::question::{Evidence, Expected};
use super::tag::{TagMismatch, is_commit_hash};
use super::verdict::Verdict;
use super::version::Version;
use crate::attestation::Commit;
use crate::oci::Tag;

/// The fewest hex digits in a tag that are compared with the commits of the votes.
const MIN_DIGITS_TO_COMPARE: usize = 4;

/// The parts of a request that can name one commit of the image, in addition to `--expect-commit` and `--tag`.
#[derive(Debug, Clone, Default)]
pub struct CommitHints {
    /// The tag by which the request names the image, such as `git-5f1c2d9`.
    pub candidate_tag: Option<Tag>,
    /// The commit that is checked out in the current folder.
    pub checkout: Option<Commit>,
}

/// What a promotion does if the image is approved, but the commit that the request names is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnapprovedCommit {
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
    version: Option<Version>,
}

/// Judges `candidate` for the tags that a promotion moves.
///
/// If the promotion moves all tags that the policy gives the release, the strictest environment that the
/// release meets decides. The release also gets the tags of less strict environments.
///
/// If some counted votes name the version of the release, but too few do, only votes that name it count. The other
/// builders have yet to vote for the git tag.
pub fn decide_promotion(
    question: &Question<'_>,
    hints: &CommitHints,
    unapproved: UnapprovedCommit,
) -> Verdict {
    let plain = question.decide(ExtraRequirements::default());
    let Some(approval) = plain.approval() else { return plain };
    let expected = question.expected;
    let named = hints.named_commit(approval, expected);
    let extra = ExtraRequirements { preferred_commit: named, ..ExtraRequirements::default() };
    let verdict = if expected.quorum.is_none() && expected.tags().is_empty() {
        let is_complete = |approval: &Approval| awaited_version(approval, &[], named).is_none();
        question.decide_strictest(extra, is_complete)
    } else {
        question.decide(extra)
    };
    let mut awaited = Vec::new();
    awaited.extend(verdict.approval().and_then(|approval| awaited_version(approval, expected.tags(), named)));
    if unapproved == UnapprovedCommit::Await {
        awaited.extend(named.map(|commit| AwaitedVotes { commit: Some(commit), version: None }));
        awaited.extend(awaited_version_of_tag(approval, expected.tags()));
    }
    let decide_on = |AwaitedVotes { commit, version }: &AwaitedVotes<'_>| {
        let (commit, version) = (*commit, version.as_ref());
        question.decide(ExtraRequirements { version, commit, ..ExtraRequirements::default() })
    };
    let incomplete = awaited.iter().map(decide_on).find(|verdict| verdict.approval().is_none());
    incomplete.unwrap_or(verdict)
}

/// The verdict for the strictest environment whose quorum the release meets.
pub fn decide_strictest(
    policy: &Policy,
    candidate: &Candidate,
    evidence: &Evidence,
    now: Timestamp,
    expected: &Expected,
) -> Verdict {
    Question { policy, candidate, evidence, now, expected }
        .decide_strictest(ExtraRequirements::default(), |_| true)
}

impl Question<'_> {
    /// The verdict for the strictest environment whose quorum the release meets with a complete approval.
    fn decide_strictest(
        &self,
        extra: ExtraRequirements<'_>,
        is_complete: impl Fn(&Approval) -> bool,
    ) -> Verdict {
        let verdict = self.decide(extra);
        let Some(approval) = verdict.approval() else { return verdict };
        let stricter = approval.bars().into_iter().rev().filter(|bar| bar.quorum > approval.quorum());
        let strictest = stricter
            .map(|bar| self.decide(ExtraRequirements { bar: Some(bar), ..extra }))
            .find(|verdict| verdict.approval().is_some_and(&is_complete));
        strictest.unwrap_or(verdict)
    }
}

impl CommitHints {
    /// The commit that the request names, or its first digits. The candidate's tag takes precedence over a version in
    /// `--tag`, and both over the checkout, which may only be there for the policy.
    fn named_commit<'a>(&'a self, approval: &'a Approval, expected: &Expected) -> Option<&'a str> {
        if expected.commit.is_some() {
            return None;
        }
        let has_version_tag = expected.tags().iter().any(|tag| version_in_name(approval, tag).is_some());
        let by_tag = self.candidate_tag.as_ref().and_then(|tag| commit_in_tag(approval, tag));
        let checkout = self.checkout.as_ref().filter(|_| !has_version_tag);
        by_tag.or_else(|| {
            checkout.filter(|commit| adds_a_tag(approval, commit, expected.tags())).map(Commit::as_str)
        })
    }
}

/// The commit that a candidate's tag names by its hash or by its version.
fn commit_in_tag<'a>(approval: &'a Approval, tag: &'a Tag) -> Option<&'a str> {
    let voted = || approval.approved.commits.iter().rev().chain(approval.pending.commits.iter().rev());
    let is_named_by_hash = |commit: &&CommitFacts| {
        let mut words = tag.as_str().split(['-', '_', '.']);
        words
            .any(|word| word.len() >= MIN_DIGITS_TO_COMPARE && commit.group.commit.as_str().starts_with(word))
    };
    let version =
        Version::within(tag.as_str()).map(|(_, version)| version).filter(|version| !version.is_line());
    let is_named_by_version =
        |commit: &&CommitFacts| version.as_ref().is_some_and(|version| commit.versions.contains(version));
    let commit = voted().find(is_named_by_hash).or_else(|| voted().find(is_named_by_version));
    let without_votes = || tag.as_str().strip_prefix("git-").filter(|digits| is_commit_hash(digits));
    commit.map(|commit| commit.group.commit.as_str()).or_else(without_votes)
}

/// Whether the quorum for a pending commit would give the image another tag, or a better position for a tag.
fn adds_a_tag(approval: &Approval, commit: &Commit, requested: &[Tag]) -> bool {
    let pending = &approval.pending;
    pending.expected().filter(|facts| facts.group.commit == *commit).any(|facts| {
        let derived = pending.main_tags_of(&facts.group);
        let mut tags = requested.iter().chain(derived.iter().filter(|_| requested.is_empty()));
        tags.any(|tag| {
            let position = pending.position_of(&facts.group, tag).ok();
            position.map(|position| position.newness()) > approval.newness(tag)
        })
    })
}

/// A version that too few votes name, if the tags need it. An empty list stands for all tags of the release.
fn awaited_version<'a>(
    approval: &'a Approval,
    tags: &[Tag],
    named: Option<&str>,
) -> Option<AwaitedVotes<'a>> {
    let pending = &approval.pending;
    let is_needed = |commit: &&CommitFacts| {
        if !tags.is_empty() {
            let would_fit = |tag: &Tag| pending.position_of(&commit.group, tag).is_ok();
            return tags.iter().any(|tag| approval.position(tag).is_err() && would_fit(tag));
        }
        let is_approved = approval.approved.commits.iter().any(|approved| approved.group == commit.group);
        let is_only_version = named.is_none() && approval.versions().next().is_none();
        commit.group == approval.reported.group || is_approved && is_only_version
    };
    let commit = pending.expected().rev().filter(|commit| !commit.versions.is_empty()).find(is_needed)?;
    Some(AwaitedVotes {
        commit: Some(commit.group.commit.as_str()),
        version: commit.versions.last().cloned(),
    })
}

/// The votes for a version that a requested tag names, and that no builder has voted for yet.
fn awaited_version_of_tag(approval: &Approval, tags: &[Tag]) -> Option<AwaitedVotes<'static>> {
    let mut misnamed = tags.iter().filter(|tag| approval.position(tag).err() == Some(TagMismatch::Version));
    let version = misnamed.find_map(|tag| version_in_name(approval, tag))?;
    Some(AwaitedVotes { version: Some(version), ..AwaitedVotes::default() })
}

/// The whole version in the name of a tag.
fn version_in_name(approval: &Approval, tag: &Tag) -> Option<Version> {
    approval.approved.rule(tag)?.reads(tag).filter(|version| !version.is_line())
}
