//! The decision: does the image have a quorum under the policy?

pub mod address;
pub(crate) mod approval;
pub mod collected_votes;
mod commits;
mod contested_target;
pub(crate) mod distinct_builders;
pub mod ended_disputes;
pub mod image_under_check;
mod input;
mod min_sequence;
pub mod new_dissent;
pub mod other_nar_hash;
pub mod outlook;
mod outlook_finder;
pub mod ownership;
mod platforms;
pub mod promotion;
pub mod refusal;
pub(crate) mod release;
mod release_names;
pub(crate) mod release_votes;
pub mod repairs;
mod result;
mod selection;
mod stated_facts;
pub(crate) mod tally;
pub mod verdict;
pub mod vote;
pub mod withdrawn_images;

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::{Digest, Platform};
use quorate_types::reason::Reason;

use self::approval::{Approval, OtherVersion};
use self::collected_votes::{AwaitedVotes, CollectedVotes, RowInput};
use self::commits::{judge_commits, list_other_dissents};
use self::contested_target::settle_contested_target;
use self::image_under_check::{ImageUnderCheck, PlatformImage};
pub use self::input::DecisionInput;
use self::min_sequence::apply_min_sequence;
use self::outlook_finder::OutlookFinder;
use self::ownership::limit_to_tagged_versions;
use self::platforms::PlatformRules;
use self::refusal::Refusal;
use self::release::Release;
use self::repairs::RepairFinder;
use self::result::Decision;
use self::selection::{ReleaseSelector, Selection};
use self::stated_facts::{
    ReleaseFinder, find_unparsed_git_tag, group_refs_by_version, main_git_ref, select_refs,
};
use self::tally::{GroupOutcome, JudgedGroup};
use self::verdict::{PlatformRow, Verdict, VerdictOutcome};
use self::vote::VoteGroup;
use self::withdrawn_images::ReleaseImages;
use super::model::builder::IndependenceDomains;
use super::model::tag::RequiredQuorum;
use super::model::tag::derive_version_tags;
use super::model::version::ReleaseVersion;
use super::model::{ImageDigests, ImageRule, Policy, ReleaseIdentity};
use super::question::{CommitHints, ImageEvidence, ReleaseExpectations};
use crate::attestation::CommitHash;

/// Judges `candidate` under `policy`.
///
/// The verdict is an approval only if all of this holds for one rule of the policy:
///
/// - The image has the platforms that the rule requires, and is not withdrawn.
/// - It belongs to a release that fits `expected`: its commit, and its tags.
/// - On each judged platform, a quorum of distinct operators has voted for this release, with the same result. `expected`
///   can raise the quorum of the rule, but never lower it. With `hear_all`, every builder has voted.
/// - No builder dissents about this release, or has conflicting votes for it.
///
/// The signatures in `evidence` are already verified. Release logs and contracts are checked afterwards.
///
/// No verified time may be later than `now`. It is an argument, so that the same input always gives the same
/// verdict.
pub fn decide(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    now: Timestamp,
    expected: &ReleaseExpectations,
) -> Verdict {
    DecisionInput { policy, candidate, evidence, now, expected }
        .decide(&CommitHints::default(), ExtraRequirements::default())
        .verdict
}

/// Requirements in addition to those of the policy and the caller.
#[derive(Clone, Copy, Default)]
pub(super) struct ExtraRequirements<'a> {
    /// A higher quorum than the tags require.
    pub quorum: Option<&'a RequiredQuorum>,
    /// The only votes that count.
    pub awaited: Option<AwaitedVotes<'a>>,
    /// The release that an earlier decision has selected.
    pub group: Option<&'a VoteGroup>,
}

impl DecisionInput<'_> {
    pub(super) fn decide(&self, hints: &CommitHints, extra: ExtraRequirements<'_>) -> Decision {
        let Self { policy, candidate, expected, .. } = *self;
        let rules = policy.rules_for_tags(candidate.repository(), expected.named_tags());
        let mut decisions: Vec<_> =
            rules.iter().map(|rule| self.decide_by_rule(rule, hints, extra)).collect();

        // `max_by` returns the last of several equal verdicts. Reversed, that is the first rule.
        let scores = decisions.iter().map(|decision| decision.verdict.rule_match_score());
        let Some((best, _)) = scores.enumerate().rev().max_by(|(_, one), (_, other)| one.cmp(other)) else {
            let (_, mut refusals) = candidate.check_platform_images(None);
            let detail = format!("the policy has no rule for `{}`", candidate.repository());
            refusals.insert(0, Refusal { reason: Reason::NoRule, detail });
            return Decision {
                verdict: new_verdict(policy, candidate, VerdictOutcome::Refused, refusals),
                awaited: None,
            };
        };
        settle_contested_target(decisions.remove(best), decisions, expected)
    }

    fn decide_by_rule(
        &self,
        rule: &ImageRule,
        hints: &CommitHints,
        extra: ExtraRequirements<'_>,
    ) -> Decision {
        let Self { policy, candidate, now, expected, .. } = *self;

        // No vote approves an image that is malformed, or that has the wrong platforms (invariant 8).
        let (images, mut refusals) = candidate.check_platform_images(Some(rule));
        let platforms = PlatformRules::new(rule, candidate, &images, expected);
        refusals.extend(platforms.find_refusals(&images));

        // Each commit is counted by itself, against the highest required quorum (invariants 2 and 4).
        let required = highest_required_quorum(rule, expected, extra.quorum);
        let mut collected = self.collect_votes(rule, &images, extra.awaited);
        let commits =
            judge_commits(&collected, &images, &platforms, required.quorum.get() as usize, expected);

        // Several commits can have this image, and each of them is a release of its own (invariant 33).
        let mut requested_images = images.clone();
        requested_images.retain(|platform, _| expected.includes_platform(platform));
        let finder = ReleaseFinder::new(rule, &requested_images, expected, required.quorum);
        let releases =
            limit_to_tagged_versions(finder.list_releases(&commits), rule, candidate, expected, hints);

        // A withdrawal refuses the image, whichever of its releases the request names.
        let (withdrawals, is_withdrawal_confirmed) =
            find_withdrawal(policy, candidate.digest(), &collected, &releases);
        let (selectable, too_old) = apply_min_sequence(&releases, rule, &expected.purpose, hints);
        // Without an image, no vote was counted, so no quorum proves a sequence.
        let too_old = too_old.filter(|_| !requested_images.is_empty());
        let is_withdrawal_disputed = !withdrawals.is_empty() && !is_withdrawal_confirmed && too_old.is_none();
        refusals.extend(withdrawals.into_iter().chain(too_old));

        // The named release decides. The quorum of another commit does not help it (invariants 32 and 33).
        let selector = ReleaseSelector::resolve_names(rule, candidate, &selectable, expected, hints);
        let Selection { release, also_named, refusal, awaited } = selector.select_release(extra.group);
        // Without an image for the request, no vote was counted, so its tag cannot be judged.
        if refusals.is_empty() || !requested_images.is_empty() {
            refusals.extend(refusal);
        }

        // Only a met quorum creates an `Approval`, and any refusal discards it (invariant 7).
        let judged = release.as_ref().and_then(|release| commits.get_key_value(&release.group));
        let version =
            extra.awaited.and_then(AwaitedVotes::version).or_else(|| release.as_ref()?.version()).cloned();
        let outcome = match release.as_ref().zip(judged) {
            None => VerdictOutcome::Short,
            Some((release, (group, votes))) => match release.outcome {
                GroupOutcome::Short => VerdictOutcome::Short,
                GroupOutcome::Dissent => VerdictOutcome::Dissent,
                GroupOutcome::Equivocation => VerdictOutcome::Equivocation,
                GroupOutcome::PlatformMissing => {
                    refusals.extend(platforms.refusals_for_sequence(group.sequence));
                    VerdictOutcome::Refused
                }
                GroupOutcome::Met => {
                    let counted = finder.counted_votes(votes);
                    let versions = &release.confirmed.versions;
                    let refs = select_refs(counted.confirmed_refs(finder.release_quorum), versions);
                    let counted_refs = select_refs(counted.stated_refs(), versions);

                    let approval = Approval {
                        repository: candidate.repository().clone(),
                        digest: candidate.digest(),
                        policy_digest: policy.digest(),
                        required_quorum: required.clone(),
                        git_ref: main_git_ref(&refs),
                        unparsed_git_tag: find_unparsed_git_tag(&refs),
                        refs_by_version: group_refs_by_version(&counted.stated_refs(), versions),
                        confirmed_refs: refs.iter().map(|(_, git_ref)| (*git_ref).to_owned()).collect(),
                        counted_refs: counted_refs.iter().map(|(_, git_ref)| (*git_ref).to_owned()).collect(),
                        counted_statements: counted.iter().map(|vote| vote.summary_input.clone()).collect(),
                        other_versions: list_other_versions(rule, &releases, release, &also_named),
                        release: release.clone(),
                        also_named,
                    };
                    VerdictOutcome::Met(if platforms.covers_all_platforms() {
                        approval
                    } else {
                        approval.without_tags()
                    })
                }
            },
        };
        let outcome = if refusals.is_empty() { outcome } else { VerdictOutcome::Refused };

        // The rest explains the outcome, and does not change it.
        let mut verdict = new_verdict(policy, candidate, outcome, refusals);
        verdict.environment = required.environment;
        verdict.distinct_by = rule.distinct_by.clone();
        verdict.version = version;
        verdict.is_withdrawal_disputed = is_withdrawal_disputed;
        verdict.group = judged.map(|(group, _)| group.clone());
        if let Some((release, (_, votes))) = release.zip(judged) {
            let refs = select_refs(finder.counted_votes(votes).stated_refs(), &release.stated.versions);
            verdict.git_ref = main_git_ref(&refs);
            verdict.commit_versions = release.list_whole_versions().cloned().collect();
        }
        verdict.other_dissents = list_other_dissents(&commits, &releases, verdict.group.as_ref());
        verdict.platforms =
            build_platform_rows(policy, &collected, finder.release_quorum, &platforms, judged, &selector);
        if verdict.approval().is_none() {
            let finder = OutlookFinder {
                policy,
                rule,
                now,
                expected,
                hints,
                collected: &collected,
                platforms: &platforms,
                commits: &commits,
                selector: &selector,
                verdict: &verdict,
            };
            verdict.outlook = Some(Box::new(finder.find_outlook()));
        }

        collected.ignore_other_builds(verdict.group.as_ref());
        (verdict.waived, verdict.ignored) = collected.into_waived_and_ignored();
        verdict.repairs =
            RepairFinder { input: self, rule, images: &images, verdict: &verdict, hints }.list_repairs();
        Decision { verdict, awaited }
    }

    /// Sorts the statements into votes, and statements that are rejected, waived or ignored.
    fn collect_votes<'a>(
        &'a self,
        rule: &'a ImageRule,
        images: &'a BTreeMap<Platform, PlatformImage>,
        awaited: Option<AwaitedVotes<'a>>,
    ) -> CollectedVotes<'a> {
        let Self { policy, candidate, evidence, now, expected } = *self;
        let mut collected = CollectedVotes::new(policy, rule, candidate, images, awaited, now);

        for attestation in &evidence.attestations {
            collected.add_attestation(attestation, &expected.purpose);
        }
        for attestation in &evidence.provenances {
            collected.add_provenance(attestation, &expected.purpose);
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
    let is_set_by_caller = quorum != required.quorum || expected.purpose.is_check();
    let caller_environment = if is_set_by_caller { expected.environment.as_ref() } else { None };
    RequiredQuorum { quorum, environment: caller_environment.or(required.environment.as_ref()).cloned() }
}

/// How each builder counts for each platform.
fn build_platform_rows(
    policy: &Policy,
    collected: &CollectedVotes<'_>,
    need: usize,
    platforms: &PlatformRules<'_>,
    judged: Option<(&VoteGroup, &JudgedGroup<'_>)>,
    selector: &ReleaseSelector<'_>,
) -> Vec<PlatformRow> {
    let images = collected.images;
    let no_tallies = BTreeMap::new();
    let tallies = judged.map_or(&no_tallies, |(_, judged)| &judged.tallies);
    let sequence = judged.map(|(group, _)| group.sequence);

    let mut rows = Vec::new();
    for (platform, system) in platforms.platforms_to_report(images, tallies, sequence) {
        let image = images.get(&platform);
        let tally = tallies.get(&platform);
        let row = RowInput { image, system, reported_group: judged.map(|(group, _)| group), tally };

        let mut cells = Vec::new();
        for builder in policy.builders() {
            let must_still_vote = judged.zip(system).is_some_and(|((group, judged), system)| {
                collected.must_still_vote(builder, system, group, judged)
            });
            let is_expected = |commit: &CommitHash| selector.expects_commit(commit);
            cells.push(collected.build_verdict_cell(builder, row, must_still_vote, &is_expected));
        }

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

/// The further versions of the selected commits, and the highest version of each other release.
fn list_other_versions(
    rule: &ImageRule,
    releases: &[Release],
    selected: &Release,
    also_named: &[Release],
) -> Vec<OtherVersion> {
    let mut others = Vec::new();
    for release in releases {
        let describe = |version: &ReleaseVersion| OtherVersion {
            version: version.clone(),
            commit: release.group.commit.clone(),
            is_approved: release.is_approved() && release.confirmed.versions.contains(version),
            shares_commit: also_named
                .iter()
                .chain([selected])
                .any(|own| own.group.commit == release.group.commit),
            tags: derive_version_tags(rule.tag_rules(), release.group.target.as_deref(), version),
        };

        if let Some(own) = also_named.iter().chain([selected]).find(|own| own.group == release.group) {
            let is_left_out = |version: &&ReleaseVersion| {
                release.stated.versions.contains(version) && !own.stated.versions.contains(version)
            };
            others.extend(release.list_whole_versions().filter(is_left_out).map(describe));
            continue;
        }

        let Some(version) = release.version() else { continue };
        if also_named.iter().chain([selected]).any(|own| own.version_names.contains(version)) {
            continue;
        }

        if matches!(release.outcome, GroupOutcome::Met | GroupOutcome::Short) {
            others.push(describe(version));
        }
    }
    others
}

/// The refusals for a withdrawn image, and whether the withdrawal rests on more than the votes of too few operators.
///
/// One vote for a withdrawn commit refuses the image. But if the image also has votes for another commit, that one vote
/// may be false, and must not free a tag for an older release.
fn find_withdrawal(
    policy: &Policy,
    index: Digest,
    collected: &CollectedVotes<'_>,
    releases: &[Release],
) -> (Vec<Refusal>, bool) {
    let explain = |commits: Vec<&CommitHash>| {
        let images = collected.images.iter().map(|(platform, image)| ImageDigests {
            platform: platform.to_string(),
            manifest: image.digest,
            config: image.config_digest,
        });
        let identity = ReleaseIdentity { index, images: images.collect(), commits };
        policy.explain_withdrawal(&[collected.rule], &identity)
    };

    let voted = collected.list_voted_commits();
    let with_quorum = releases.iter().filter(|release| release.has_cast_quorum);
    let mut details = explain(with_quorum.map(|release| &release.group.commit).collect());
    let is_confirmed = !details.is_empty() || voted.len() == 1;

    if details.is_empty() {
        details = explain(Vec::from_iter(voted));
    }
    if !is_confirmed {
        let vote = collected.describe_vote_for_withdrawn_commit();
        details = details
            .iter()
            .map(|detail| format!("{vote}, without a quorum, names the withdrawn {detail}"))
            .collect();
    }

    let refusals = details.into_iter().map(|detail| Refusal { reason: Reason::Withdrawn, detail });
    (refusals.collect(), is_confirmed)
}

fn new_verdict(
    policy: &Policy,
    candidate: &ImageUnderCheck,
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
        version: None,
        commit_versions: Vec::new(),
        other_dissents: Vec::new(),
        repairs: Vec::new(),
        outlook: None,
        is_withdrawal_disputed: false,
        images: ReleaseImages::from_candidate(candidate),
    }
}
