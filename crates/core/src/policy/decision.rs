//! The decision: does the image have a quorum under the policy?

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use jiff::Timestamp;

use super::approval::{Approval, ReportedCommit};
use super::builder::IndependenceDomains;
use super::candidate::{Candidate, PlatformImage, Refusal};
use super::collected_votes::{CollectedVotes, RowInput};
use super::commits::{CommitSet, refusal_for_tag_mismatch};
use super::model::{ImageDigests, ImageRule, Policy, ReleaseIdentity};
use super::platforms::PlatformRules;
use super::question::{ImageEvidence, ReleaseExpectations, VerdictPurpose};
use super::stated_facts::{CommitFactFinder, JudgedCommit, find_unparsed_git_tag, main_git_ref};
use super::tag::RequiredQuorum;
use super::tally::{GroupOutcome, JudgedGroup, judge_group};
use super::verdict::{PlatformRow, Verdict, VerdictOutcome};
use super::version::ReleaseVersion;
use super::vote::{ProvenanceVote, Vote, VoteGroup};
use crate::attestation::CommitHash;
use crate::oci::{Digest, Platform, Tag};
use crate::reason::Reason;

/// Judges `candidate` under `policy`.
///
/// No verified time may be later than `now`. It is an argument, so that the same input always gives the same
/// verdict.
pub fn decide(
    policy: &Policy,
    candidate: &Candidate,
    evidence: &ImageEvidence,
    now: Timestamp,
    expected: &ReleaseExpectations,
) -> Verdict {
    DecisionInput { policy, candidate, evidence, now, expected }.decide(ExtraRequirements::default())
}

/// The arguments of [`decide`].
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct DecisionInput<'a> {
    pub policy: &'a Policy,
    pub candidate: &'a Candidate,
    pub evidence: &'a ImageEvidence,
    pub now: Timestamp,
    pub expected: &'a ReleaseExpectations,
}

/// Requirements in addition to those of the policy and the caller.
#[derive(Clone, Copy, Default)]
pub(super) struct ExtraRequirements<'a> {
    /// A higher quorum than the tags require.
    pub quorum: Option<&'a RequiredQuorum>,
    /// The version that a vote must name to count.
    pub version: Option<&'a ReleaseVersion>,
    /// The commit that must have the quorum, or its first digits.
    pub commit: Option<&'a str>,
    /// The commit to report if it has the quorum, or its first digits.
    pub preferred_commit: Option<&'a str>,
}

impl DecisionInput<'_> {
    pub(super) fn decide(&self, extra: ExtraRequirements<'_>) -> Verdict {
        let Self { policy, candidate, expected, .. } = *self;
        let rules = policy.rules_for_tags(candidate.repository(), expected.named_tags());
        let verdicts = rules.into_iter().map(|rule| self.decide_by_rule(rule, extra));
        // `max_by_key` returns the last of several equal verdicts. Reversed, that is the first rule.
        verdicts.rev().max_by_key(Verdict::rule_match_score).unwrap_or_else(|| {
            let (_, mut refusals) = candidate.check_platform_images(None);
            let detail = format!("the policy has no rule for `{}`", candidate.repository());
            refusals.insert(0, Refusal { reason: Reason::NoRule, detail });
            new_verdict(policy, candidate, VerdictOutcome::Refused, refusals)
        })
    }

    fn decide_by_rule(&self, rule: &ImageRule, extra: ExtraRequirements<'_>) -> Verdict {
        let Self { policy, candidate, expected, .. } = *self;
        let (images, mut refusals) = candidate.check_platform_images(Some(rule));
        let platforms = PlatformRules::new(rule, candidate, &images, expected);
        refusals.extend(platforms.find_refusals(&images));

        let required = highest_required_quorum(rule, expected, extra.quorum);
        let required_operators = required.quorum.get() as usize;
        let mut collected = self.collect_votes(rule, &images, extra.version);
        let is_expected = |commit: &CommitHash| {
            expected.commit.as_ref().is_none_or(|expected| expected == commit)
                && extra.commit.is_none_or(|digits| commit.as_str().starts_with(digits))
        };
        let commits =
            judge_commits(&collected, &images, &platforms, required_operators, expected, &is_expected);

        // `--environment` may name the environment that the policy requires anyway.
        let is_raised =
            |raised: &NonZeroU32| expected.purpose != VerdictPurpose::Verify || *raised > rule.run.quorum;
        let raised_quorum = expected.quorum.filter(is_raised);
        let facts = CommitFactFinder {
            rule,
            images: &images,
            release_quorum: required_operators,
            raised_quorum,
            raised_quorum_for_refs: raised_quorum,
        };
        let mut approved = facts.approved_commits(&commits);
        let tag_check =
            expected.tag.as_ref().map(|tag| VerifiedTagCheck::new(tag, facts, &commits, expected));
        let reported =
            select_reported_commit(&commits, &facts, &approved, tag_check.as_ref(), expected, extra);

        let has_quorum = reported.is_some_and(|commit| commit.votes.outcome == GroupOutcome::Met);
        let release = identify_release(candidate.digest(), &images, if has_quorum { &commits } else { &[] });
        let withdrawals = policy.explain_withdrawal(&[rule], &release);
        refusals.extend(withdrawals.into_iter().map(|detail| Refusal { reason: Reason::Withdrawn, detail }));

        let outcome = match reported.map(|commit| (commit, commit.votes.outcome)) {
            None | Some((_, GroupOutcome::Short)) => VerdictOutcome::Short,
            Some((_, GroupOutcome::Dissent)) => VerdictOutcome::Dissent,
            Some((_, GroupOutcome::Equivocation)) => VerdictOutcome::Equivocation,
            Some((commit, GroupOutcome::PlatformMissing)) => {
                refusals.extend(platforms.refusals_for_sequence(commit.group.sequence));
                VerdictOutcome::Refused
            }
            Some((commit, GroupOutcome::Met)) => {
                refusals.extend(tag_check.and_then(|check| check.find_refusal(&commit.group)));
                if !platforms.covers_all_platforms() {
                    approved.rules.clear();
                }
                let is_promotion = matches!(expected.purpose, VerdictPurpose::Promote(_));
                VerdictOutcome::Met(Approval {
                    repository: candidate.repository().clone(),
                    digest: candidate.digest(),
                    policy_digest: policy.digest(),
                    required_quorum: required.clone(),
                    reported_commit: to_reported_commit(commit, &facts),
                    approved_commits: approved,
                    pending_commits: if is_promotion {
                        facts.pending_commits(&commits)
                    } else {
                        CommitSet::default()
                    },
                })
            }
        };
        let outcome = if refusals.is_empty() { outcome } else { VerdictOutcome::Refused };

        let mut verdict = new_verdict(policy, candidate, outcome, refusals);
        verdict.environment = required.environment;
        verdict.distinct_by = rule.distinct_by.clone();
        verdict.group = reported.map(|commit| commit.group.clone());
        verdict.git_ref = reported.and_then(|commit| main_git_ref(&facts.stated_refs(&commit.votes)));
        let judged = reported.map(|commit| (&commit.group, &commit.votes));
        verdict.platforms = build_platform_rows(policy, &collected, &facts, &platforms, judged, &is_expected);
        collected.ignore_other_builds(verdict.group.as_ref());
        (verdict.waived, verdict.ignored) = collected.into_waived_and_ignored();
        verdict
    }

    /// Sorts the statements into votes, and statements that are rejected, waived or ignored.
    fn collect_votes<'a>(
        &'a self,
        rule: &'a ImageRule,
        images: &'a BTreeMap<Platform, PlatformImage>,
        version: Option<&'a ReleaseVersion>,
    ) -> CollectedVotes<'a> {
        let Self { policy, candidate, evidence, now, expected } = *self;
        let mut collected = CollectedVotes::new(policy, rule, candidate, images, version);
        for attestation in &evidence.attestations {
            collected.add_attestation(attestation, now, &expected.purpose);
        }
        for attestation in &evidence.provenances {
            collected.add_provenance(attestation, now, &expected.purpose);
        }
        for rejection in &evidence.rejections {
            collected.add_rejection(rejection);
        }
        collected.reject_ambiguous_provenances();
        collected
    }
}

/// The highest of the quorums that the rule, the caller and `stricter` require.
fn highest_required_quorum(
    rule: &ImageRule,
    expected: &ReleaseExpectations,
    stricter: Option<&RequiredQuorum>,
) -> RequiredQuorum {
    let rule_quorum = rule.required_quorum(&expected.purpose);
    let required = stricter.filter(|required| required.quorum > rule_quorum.quorum).unwrap_or(rule_quorum);
    let quorum = expected.quorum.map_or(required.quorum, |raised| raised.max(required.quorum));
    // The environment of the caller is only reported if it determines the quorum.
    let caller_environment = expected.environment.as_ref();
    let caller_environment =
        caller_environment.filter(|_| quorum > required.quorum || expected.purpose == VerdictPurpose::Verify);
    RequiredQuorum { quorum, environment: caller_environment.or(required.environment.as_ref()).cloned() }
}

/// How each builder counts for each platform.
fn build_platform_rows(
    policy: &Policy,
    collected: &CollectedVotes<'_>,
    facts: &CommitFactFinder<'_>,
    platforms: &PlatformRules<'_>,
    judged: Option<(&VoteGroup, &JudgedGroup<'_>)>,
    is_expected: &dyn Fn(&CommitHash) -> bool,
) -> Vec<PlatformRow> {
    let CommitFactFinder { images, release_quorum: need, .. } = *facts;
    let no_tallies = BTreeMap::new();
    let tallies = judged.map_or(&no_tallies, |(_, judged)| &judged.tallies);
    let sequence = judged.map(|(group, _)| group.sequence);
    let mut rows = Vec::new();
    for (platform, system) in platforms.platforms_to_report(images, tallies, sequence) {
        let image = images.get(&platform);
        let tally = tallies.get(&platform);
        let row = RowInput { image, system, reported_group: judged.map(|(group, _)| group), tally };
        let cells = policy
            .builders()
            .iter()
            .map(|builder| {
                let must_still_vote = judged.zip(system).is_some_and(|((group, judged), system)| {
                    collected.must_still_vote(builder, system, group, judged)
                });
                collected.build_verdict_cell(builder, row, must_still_vote, is_expected)
            })
            .collect();
        rows.push(PlatformRow {
            platform,
            system,
            digest: image.map(|image| image.digest),
            have: tally.map_or(0, |tally| tally.agreeing_operators),
            need,
            cells,
        });
    }
    rows
}

/// Judges the votes for each commit by themselves. The commits are sorted by sequence.
fn judge_commits<'a>(
    collected: &'a CollectedVotes<'_>,
    images: &BTreeMap<Platform, PlatformImage>,
    platforms: &PlatformRules<'_>,
    required_operators: usize,
    expected: &ReleaseExpectations,
    is_expected: &dyn Fn(&CommitHash) -> bool,
) -> Vec<JudgedCommit<'a>> {
    let mut groups: BTreeMap<VoteGroup, Vec<&Vote<'_>>> = BTreeMap::new();
    for vote in &collected.votes {
        groups.entry(vote.group()).or_default().push(vote);
    }
    let mut provenances: BTreeMap<&CommitHash, Vec<&ProvenanceVote<'_>>> = BTreeMap::new();
    for provenance in &collected.provenances {
        provenances.entry(&provenance.statement.commit).or_default().push(provenance);
    }
    let mut commits = Vec::new();
    for (group, votes) in groups {
        let provenances = provenances.get(&group.commit).into_iter().flatten().copied();
        let provenances: Vec<&ProvenanceVote<'_>> =
            provenances.filter(|provenance| provenance.statement.matches_group(&group)).collect();
        let is_requested = |platform: &Platform| expected.includes_platform(platform);
        let mut votes =
            judge_group(&votes, &provenances, images, required_operators, collected.rule, &is_requested);
        let has_all_builders = collected.have_all_builders_voted(&group, &votes, expected);
        let has_all_platforms = platforms.missing_for_sequence(group.sequence).next().is_none();
        let is_undisputed = matches!(votes.outcome, GroupOutcome::Met | GroupOutcome::Short)
            && has_all_builders
            && has_all_platforms;
        votes.outcome = match votes.outcome {
            GroupOutcome::Met if !has_all_builders => GroupOutcome::Short,
            // Only a quorum proves the sequence. A single builder could state any.
            GroupOutcome::Met if !has_all_platforms => GroupOutcome::PlatformMissing,
            rank => rank,
        };
        commits.push(JudgedCommit { is_expected: is_expected(&group.commit), group, votes, is_undisputed });
    }
    commits
}

/// The key by which the commits with a quorum are sorted. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CommitPriority {
    fits_verified_tag: bool,
    is_preferred: bool,
    /// The number of tags for which this is the best commit.
    decided_tags: usize,
    is_sequence_confirmed: bool,
}

/// The commit whose votes the verdict reports.
///
/// If several commits have the quorum, it is the preferred commit, or else the commit that decides most of the tags, or
/// else the newest. Commits that only need full votes come before commits that also need provenances. Without a quorum,
/// the commit that comes closest is reported.
fn select_reported_commit<'c, 'v>(
    commits: &'c [JudgedCommit<'v>],
    facts: &CommitFactFinder<'_>,
    approved: &CommitSet,
    tag_check: Option<&VerifiedTagCheck<'_>>,
    expected: &ReleaseExpectations,
    extra: ExtraRequirements<'_>,
) -> Option<&'c JudgedCommit<'v>> {
    let tags: Vec<Tag> = match &expected.purpose {
        VerdictPurpose::Verify => Vec::new(),
        VerdictPurpose::Promote(tags) if tags.is_empty() => {
            let is_within_quorum = |tag: &Tag| {
                approved
                    .rule_for_tag(tag)
                    .is_some_and(|rule| rule.bar.quorum.get() as usize <= facts.release_quorum)
            };
            approved.derived_tags().into_iter().filter(is_within_quorum).collect()
        }
        VerdictPurpose::Promote(_) | VerdictPurpose::Leave(_) => expected.named_tags().to_vec(),
    };
    let deciding_groups: Vec<&VoteGroup> =
        tags.iter().filter_map(|tag| Some(approved.best_expected_position(tag).ok()?.group)).collect();
    let priority = |JudgedCommit { group, votes, .. }: &JudgedCommit<'_>| CommitPriority {
        fits_verified_tag: tag_check.is_none_or(|check| check.find_refusal(group).is_none()),
        is_preferred: extra.preferred_commit.is_some_and(|digits| group.commit.as_str().starts_with(digits)),
        decided_tags: deciding_groups.iter().filter(|deciding| **deciding == group).count(),
        is_sequence_confirmed: facts
            .is_stated_by_quorum(votes, facts.release_quorum, |vote| vote.states_sequence),
    };
    // `max_by_key` returns the last of several equal commits, which is the newest.
    commits.iter().filter(|commit| commit.is_expected).max_by_key(|commit| {
        let rank = commit.votes.outcome;
        (
            rank,
            (rank == GroupOutcome::Met).then(|| priority(commit)),
            commit.votes.agreeing_operators_if_short(),
        )
    })
}

fn to_reported_commit(commit: &JudgedCommit<'_>, facts: &CommitFactFinder<'_>) -> ReportedCommit {
    let JudgedCommit { group, votes, .. } = commit;
    let refs = facts.confirmed_refs(votes);
    ReportedCommit {
        group: group.clone(),
        is_sequence_confirmed: facts
            .is_stated_by_quorum(votes, facts.release_quorum, |vote| vote.states_sequence),
        version: facts.confirmed_versions(votes, facts.release_quorum).pop(),
        git_ref: main_git_ref(&refs),
        unparsed_git_tag: find_unparsed_git_tag(&refs),
        counted_statements: votes
            .counted_votes(facts.images)
            .map(|vote| vote.summary_input.clone())
            .collect(),
    }
}

/// Checks whether the policy allows the tag in a verified reference to name the image.
struct VerifiedTagCheck<'a> {
    tag: &'a Tag,
    commits: CommitSet,
}

impl<'a> VerifiedTagCheck<'a> {
    fn new(
        tag: &'a Tag,
        facts: CommitFactFinder<'_>,
        commits: &[JudgedCommit<'_>],
        expected: &ReleaseExpectations,
    ) -> Self {
        let mut images = facts.images.clone();
        images.retain(|platform, _| expected.includes_platform(platform));
        // For git refs, the quorum that applied when the tag was moved is enough.
        let facts = CommitFactFinder { images: &images, raised_quorum_for_refs: None, ..facts };
        Self { tag, commits: facts.approved_commits(commits) }
    }

    /// Why the tag cannot name this commit. A pre-release is not refused: `latest` may have been moved to it by hand.
    fn find_refusal(&self, group: &VoteGroup) -> Option<Refusal> {
        self.commits
            .position_of_group(group, self.tag)
            .err()
            .and_then(|why| refusal_for_tag_mismatch(why, self.tag, &self.commits))
    }
}

/// The digests of a release, and those of its commits that have a quorum.
fn identify_release<'a>(
    index: Digest,
    images: &BTreeMap<Platform, PlatformImage>,
    commits: &'a [JudgedCommit<'_>],
) -> ReleaseIdentity<'a> {
    let images = images.iter().map(|(platform, image)| ImageDigests {
        platform: platform.to_string(),
        manifest: image.digest,
        config: image.config_digest,
    });
    let approved = commits.iter().filter(|commit| commit.votes.outcome == GroupOutcome::Met);
    ReleaseIdentity {
        index,
        images: images.collect(),
        commits: approved.map(|commit| &commit.group.commit).collect(),
    }
}

fn new_verdict(
    policy: &Policy,
    candidate: &Candidate,
    outcome: VerdictOutcome,
    refusals: Vec<Refusal>,
) -> Verdict {
    Verdict {
        repository: candidate.repository().clone(),
        digest: candidate.digest(),
        policy: policy.digest(),
        outcome,
        refusals: refusals.into_iter().map(Refusal::with_truncated_detail).collect(),
        group: None,
        git_ref: None,
        environment: None,
        distinct_by: IndependenceDomains::default(),
        waived: Vec::new(),
        platforms: Vec::new(),
        ignored: Vec::new(),
    }
}
