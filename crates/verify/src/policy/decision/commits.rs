//! Groups the votes for an image by commit, and judges each group.
//!
//! Votes only count together if they name the same repository and source. A dissent is easier to count: it disputes the
//! commit under every name and source, so that moving a project ends no dispute. A signed dissent without a target also
//! disputes every target.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Digest, Platform};
use quorate_types::reason::Reason;

use super::collected_votes::CollectedVotes;
use super::image_under_check::PlatformImage;
use super::platforms::PlatformRules;
use super::release::Release;
use super::stated_facts::JudgedCommits;
use super::tally::{GroupOutcome, JudgedGroup, judge_group};
use super::verdict::OtherDissent;
use super::vote::{ProvenanceVote, Vote, VoteGroup};
use crate::attestation::{CommitHash, StatementClaim};
use crate::policy::question::ReleaseExpectations;

/// Judges the votes for each commit by themselves.
pub(super) fn judge_commits<'a>(
    collected: &'a CollectedVotes<'_>,
    images: &BTreeMap<Platform, PlatformImage>,
    platforms: &PlatformRules<'_>,
    required_operators: usize,
    expected: &ReleaseExpectations,
) -> JudgedCommits<'a> {
    let mut groups: BTreeMap<VoteGroup, Vec<&Vote<'_>>> = BTreeMap::new();
    for vote in &collected.votes {
        groups.entry(vote.group()).or_default().push(vote);
    }

    let mut provenances: BTreeMap<&CommitHash, Vec<&ProvenanceVote<'_>>> = BTreeMap::new();
    for provenance in &collected.provenances {
        provenances.entry(&provenance.statement.commit).or_default().push(provenance);
    }
    let provenances_of = |commit: &CommitHash| provenances.get(commit).map_or_default(Vec::as_slice);

    let is_requested = |platform: &Platform| expected.includes_platform(platform);
    let judge = |votes: &[&'a Vote<'a>], provenances: &[&'a ProvenanceVote<'a>]| {
        judge_group(votes, provenances, images, required_operators, collected.rule, &is_requested)
    };

    // A build under another name may have another image, for example with another label. That is no dissent.
    let is_about_index = |vote: &&Vote<'_>| {
        vote.statement.claim != StatementClaim::Build || collected.is_in_index(vote.statement.subject)
    };
    let mut by_commit: BTreeMap<(u64, &CommitHash), Vec<&Vote<'_>>> = BTreeMap::new();
    for vote in collected.votes.iter().filter(is_about_index) {
        let build = &vote.statement.build;
        by_commit.entry((build.sequence, &build.commit)).or_default().push(vote);
    }

    let mut under_all_names: BTreeMap<_, JudgedGroup<'a>> = BTreeMap::new();
    let mut commits = JudgedCommits::new();
    for (group, votes) in &groups {
        let mut provenances = provenances_of(&group.commit).to_vec();
        provenances.retain(|provenance| provenance.statement.matches_group(group));

        let mut judged = judge(votes, &provenances);

        // If the commit has no statements outside this group, they were all judged just now.
        let of_commit = by_commit.get(&(group.sequence, &group.commit)).map_or_default(Vec::as_slice);
        let is_whole_commit = of_commit.len() == votes.len()
            && votes.iter().all(is_about_index)
            && provenances_of(&group.commit).is_empty();
        if !is_whole_commit {
            let under_all_names = under_all_names.entry(group.without_addresses()).or_insert_with(|| {
                let of_release =
                    of_commit.iter().copied().filter(|vote| group.is_same_release(vote.statement));
                judge(&of_release.collect::<Vec<_>>(), provenances_of(&group.commit))
            });
            judged.add_dissents(under_all_names, collected.rule);
        }

        let has_all_builders = collected.have_all_builders_voted(group, &judged, expected);
        let has_all_platforms = platforms.missing_for_sequence(group.sequence).next().is_none();
        judged.outcome = match judged.outcome {
            GroupOutcome::Met if !has_all_builders => GroupOutcome::Short,
            // Only a quorum proves the sequence. A single builder could state any.
            GroupOutcome::Met if !has_all_platforms => GroupOutcome::PlatformMissing,
            outcome => outcome,
        };
        commits.insert(group.clone(), judged);
    }
    commits
}

/// The dissents and conflicting votes about the releases that the verdict does not report.
pub(super) fn list_other_dissents(
    commits: &JudgedCommits<'_>,
    releases: &[Release],
    reported: Option<&VoteGroup>,
) -> Vec<OtherDissent> {
    let mut by_commit: BTreeMap<&CommitHash, Vec<_>> = BTreeMap::new();
    for (group, judged) in commits {
        by_commit.entry(&group.commit).or_default().push((group, judged));
    }

    let mut dissents = Vec::new();
    let mut listed = BTreeSet::new();
    // `releases` has one release for each commit, in the same order.
    for (release, votes) in releases.iter().zip(commits.values()) {
        let identity = release.group.without_addresses();
        if Some(identity) == reported.map(VoteGroup::without_addresses) {
            continue;
        }

        for (platform, tally) in &votes.tallies {
            for (builder, result) in &tally.results {
                // After a move, each name of the release has the same dissents.
                if !result.is_dissent_or_conflict() || !listed.insert((identity, platform, builder)) {
                    continue;
                }

                let statements = tally.statements.get(builder).into_iter().flat_map(BTreeMap::keys);
                let statements: Vec<Digest> = statements.copied().collect();

                // A dissent without a target is in a group of its own, and in the group of each target.
                let is_shown_with = |(other, judged): (&VoteGroup, &JudgedGroup<'_>)| {
                    (Some(other) == reported || release.group.target.is_none() && other.target.is_some())
                        && judged.has_statements(platform, builder, &statements)
                };
                if by_commit.get(&release.group.commit).into_iter().flatten().copied().any(is_shown_with) {
                    continue;
                }

                dissents.push(OtherDissent {
                    version: release.version().cloned(),
                    commit: release.group.commit.clone(),
                    platform: platform.clone(),
                    builder: (*builder).to_owned(),
                    reason: result.reason.unwrap_or(Reason::SignedDissent),
                    statements,
                });
            }
        }
    }
    dissents
}
