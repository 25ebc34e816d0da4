//! Decides what a second builder has to build.
//!
//! A vote only shows that there is work. Source, ref, commit and sequence come from git, and the target from the policy or
//! the owner of the machine. Otherwise an attacker with one key would control two votes. A vote may name the source by
//! another address that the policy lists, as the votes from before a move do.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::{Digest, NixSystem, Repository};
use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;

use super::decision::address::ReleaseAddress;
use super::decision::image_under_check::{ImageUnderCheck, PlatformImage};
use super::decision::vote::{NotAVote, ProvenanceVote, Vote, check_revocation, predict_signer_rejection};
use super::model::{ImageRule, Policy};
use super::question::ImageEvidence;
use super::vote_renewal::{VoteRenewal, plan_vote_renewal};
use crate::attestation::{Attestation, BuildContent, BuildPredicate, CommitHash, Signer, StatementClaim};

/// Whether a repository only holds copies from another repository of the policy. Builders vote there, because a vote for the
/// copy would not count.
pub fn is_copy_of_other_repository(policy: &Policy, repository: &Repository) -> bool {
    let counts_own_votes = |name: &Repository| {
        let rules = policy.rules_for_repository(name);
        rules.iter().any(|rule| rule.accepts_statement_name(name, name))
    };
    let rules = policy.rules_for_repository(repository);
    !counts_own_votes(repository) && rules.iter().flat_map(|rule| rule.accepted_names()).any(counts_own_votes)
}

/// A git ref to rebuild. No field comes from a vote or a registry.
#[derive(Debug, Clone, Copy)]
pub struct RefToRebuild<'a> {
    /// The name of this builder in the policy.
    pub builder: &'a str,
    /// The key that should have a vote, even if another key of this builder has one.
    pub key: Option<&'a Signer>,
    /// The git repository, as a normalized `sourceUri`.
    pub source: Option<&'a str>,
    /// The full name of the branch or tag.
    pub git_ref: &'a str,
    /// The commit that the ref names now.
    pub commit: &'a CommitHash,
    /// All branches and tags that name this commit now.
    pub refs_of_commit: &'a [&'a str],
    /// The committer time.
    pub sequence: u64,
    /// The only target that the owner of the machine allows, if there is one.
    pub target: Option<&'a str>,
    /// The system to build for.
    pub system: NixSystem,
}

/// What a builder has to do about a candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RebuildAction {
    /// Nothing yet: no other builder has voted for this ref.
    Wait,
    /// Nothing: this builder has voted.
    Voted,
    /// Nothing yet: this builder's vote has expired, and no other builder has renewed the release.
    Expired(Reason),
    /// Nothing: this builder has signed another result for this manifest.
    Dissented(Digest),
    /// Report a vote that contradicts git or the policy.
    Contradiction(String),
    /// Stop: a vote names this target, and neither the policy nor the owner lists the allowed targets.
    UnlistedTarget(String),
    /// Build, compare and vote.
    Build(Box<RebuildOrder>),
}

/// A build that another builder has voted for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuildOrder {
    /// An allowed target.
    pub target: Option<String>,
    /// The manifest to vote for.
    pub manifest: Digest,
    /// The configuration of that manifest.
    pub config_digest: Digest,
    /// The results of the other builders.
    pub other_results: BTreeSet<BuildContent>,
    /// Whether the image is known to be a build of this ref. If it may be the build of another ref of the commit, a
    /// different result contradicts no builder.
    pub is_build_of_ref: bool,
    /// Whether this builder has a vote for the image that has expired, lacks a proof, or is signed with another key.
    pub renews_vote: bool,
    /// The log, witness or timestamp that this builder's vote lacks. Such a vote is only replaced on request: while a witness
    /// is down, each run would add a vote that does not count.
    pub missing_proof: Option<(Reason, String)>,
}

/// Whether a rule lets votes name this git ref.
pub fn rule_allows_ref(rule: &ImageRule, git_ref: &str) -> bool {
    rule.allows_ref(Some(git_ref))
}

/// The manifest that a vote for `system` would be about.
pub fn find_platform_manifest(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    system: NixSystem,
) -> Option<Digest> {
    find_platform_image(policy, candidate, system).map(|image| image.digest)
}

fn find_platform_image(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    system: NixSystem,
) -> Option<PlatformImage> {
    policy.rules_for_repository(candidate.repository()).into_iter().find_map(|rule| {
        let (mut images, _refusals) = candidate.check_platform_images(Some(rule));
        images.remove(&system.platform())
    })
}

/// The work for one ref and system. It is empty if the candidate has no image for the system.
pub fn plan_rebuild_actions(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    checkout: RefToRebuild<'_>,
    now: Timestamp,
) -> Vec<RebuildAction> {
    let Some(planner) = RebuildPlanner::new(policy, candidate, evidence, checkout, now) else {
        return Vec::new();
    };
    let mut actions = planner.report_disallowed_votes();
    let others = planner.votes.iter().filter(|(vote, _)| {
        vote.builder.name != checkout.builder && vote.statement.claim == StatementClaim::Build
    });

    let mut votes_by_target: BTreeMap<Option<&str>, OtherVotes<'_>> = BTreeMap::new();
    let mut addresses = BTreeSet::new();
    for (vote, rule) in others.clone().filter(|(vote, _)| vote.rejection.is_none()) {
        let build = &vote.statement.build;
        if build.git_ref.as_deref() == Some(checkout.git_ref) {
            match planner.check_vote_against_git(vote, rule) {
                Ok(()) => {
                    let of_target = votes_by_target.entry(build.target.as_deref()).or_default();
                    of_target.results.insert(build.content);
                    of_target.times.extend(vote.signed_at.map(|time| (vote.builder.name.as_str(), time)));
                    addresses.insert(ReleaseAddress::of(vote.statement));
                }
                Err(_) if planner.is_corrected(&vote.builder.name, build) => {}
                Err(problem) => actions.extend(problem),
            }
        }
    }

    let mut is_build_of_ref = true;
    if votes_by_target.is_empty() {
        let provenances = planner.list_confirming_provenances(evidence);
        let has_provenance_for_ref = provenances.iter().any(|vote| vote.statement.git_ref.is_some());
        is_build_of_ref = has_provenance_for_ref || checkout.refs_of_commit.len() == 1;
        for vote in provenances {
            let of_target = votes_by_target.entry(checkout.target).or_default();
            of_target.times.extend(vote.signed_at.map(|time| (vote.builder.name.as_str(), time)));
        }
    }

    for (target, votes) in votes_by_target {
        actions.push(planner.action_for_target(&addresses, target, votes, is_build_of_ref));
    }

    if actions.is_empty() {
        let others: Vec<&Vote<'_>> = others.map(|(vote, _)| vote).collect();
        actions.push(planner.find_vote_for_unknown_tag(&others).unwrap_or(RebuildAction::Wait));
    }
    actions.dedup();
    actions
}

/// The votes of the other builders for one ref and target.
#[derive(Default)]
struct OtherVotes<'a> {
    results: BTreeSet<BuildContent>,
    /// The builder and verified time of each vote.
    times: Vec<(&'a str, Timestamp)>,
}

/// The statements about one image and commit.
pub(super) struct RebuildPlanner<'a> {
    policy: &'a Policy,
    rules: Vec<&'a ImageRule>,
    candidate: &'a ImageUnderCheck,
    pub(super) image: PlatformImage,
    checkout: RefToRebuild<'a>,
    now: Timestamp,
    /// Each vote or dissent with its rule.
    votes: Vec<(Vote<'a>, &'a ImageRule)>,
    /// The statements that no rule takes as a vote.
    refused: Vec<(&'a Attestation, NotAVote<'a>)>,
    /// The statements of [`RefToRebuild::key`], whether or not they count.
    builds_of_key: Vec<&'a BuildPredicate>,
}

impl<'a> RebuildPlanner<'a> {
    /// `None` if the candidate has no image for the system.
    pub(super) fn new(
        policy: &'a Policy,
        candidate: &'a ImageUnderCheck,
        evidence: &'a ImageEvidence,
        checkout: RefToRebuild<'a>,
        now: Timestamp,
    ) -> Option<Self> {
        let rules = policy.rules_for_repository(candidate.repository());
        let image = find_platform_image(policy, candidate, checkout.system)?;

        // A registry can point the candidate's tag to any other release. That is no fault of a builder.
        let is_about_checkout = |attestation: &&Attestation| {
            let statement = attestation.statement();
            (statement.manifest_digest(), &statement.build.commit, statement.build.system)
                == (image.digest, checkout.commit, checkout.system)
        };

        let mut votes = Vec::new();
        let mut refused = Vec::new();
        let mut builds_of_key = Vec::new();
        for attestation in evidence.attestations.iter().filter(is_about_checkout) {
            if Some(attestation.signer()) == checkout.key {
                builds_of_key.push(&attestation.statement().build);
            }

            let earlier_count = votes.len();
            let mut refusal = None;
            for rule in &rules {
                match Vote::judge_attestation(attestation, policy, rule, candidate.repository(), now, None) {
                    Ok(vote) => votes.push((vote, *rule)),
                    Err(no_vote) => refusal = Some((attestation, no_vote)),
                }
            }
            if votes.len() == earlier_count {
                refused.extend(refusal);
            }
        }

        Some(Self { policy, rules, candidate, image, checkout, now, votes, refused, builds_of_key })
    }

    /// The votes whose source or target no rule allows, unless they are revoked, waived or corrected.
    fn report_disallowed_votes(&self) -> Vec<RebuildAction> {
        use Reason::{SourceMissing, SourceNotAllowed, TargetMissing, TargetNotAllowed};

        let mut contradictions = Vec::new();
        for (attestation, NotAVote { builder, reason, detail }) in &self.refused {
            if let Some(builder) = builder
                && matches!(reason, SourceMissing | SourceNotAllowed | TargetMissing | TargetNotAllowed)
                && self.find_revocation_or_waiver(attestation).is_none()
                && !self.is_corrected(&builder.name, &attestation.statement().build)
            {
                contradictions.push(report_contradiction(&builder.name, &format!("{detail} ({reason})")));
            }
        }
        contradictions
    }

    /// How the owner of the policy has settled a statement, whatever else is wrong with it.
    pub(super) fn find_revocation_or_waiver(&self, attestation: &Attestation) -> Option<(Reason, String)> {
        let signer = attestation.signer();
        let credential = self.policy.find_builder(signer)?.find_credential(signer)?;
        check_revocation(attestation.earliest_time(), credential, self.now).err().or_else(|| {
            let waiver = self.policy.find_waiver(attestation.payload_digest(), self.now)?;
            Some((Reason::Waived, format!("until {}: {}", waiver.until, waiver.reason)))
        })
    }

    /// Whether `builder` has repeated a mistaken vote with an accepted source, or with the missing target. No further vote
    /// excuses another target, another sequence, or a tag that git does not have.
    pub(super) fn is_corrected(&self, builder: &str, mistake: &BuildPredicate) -> bool {
        // Another ref of the commit has its own plan.
        let needs_same_ref = mistake.git_ref.as_deref().is_some_and(|name| {
            name == self.checkout.git_ref
                || name.starts_with("refs/tags/") && !self.checkout.refs_of_commit.contains(&name)
        });

        self.votes.iter().any(|(vote, rule)| {
            let build = &vote.statement.build;
            let is_accepted = vote.statement.claim == StatementClaim::Build
                && vote.rejection.is_none()
                && !matches!(self.check_vote_against_git(vote, rule), Err(Some(_)));
            let is_same_build = build.sequence == mistake.sequence
                && (mistake.target.is_none() || mistake.target == build.target)
                && (!needs_same_ref || mistake.git_ref == build.git_ref);
            vote.builder.name == builder && is_accepted && is_same_build
        })
    }

    fn is_checkout_source(&self, stated: Option<&str>) -> bool {
        self.rules.iter().any(|rule| rule.treats_sources_as_one(self.checkout.source, stated))
    }

    /// Compares a vote with git and the options. The error is `None` for an allowed build that this run leaves out.
    fn check_vote_against_git(&self, vote: &Vote<'_>, rule: &ImageRule) -> Result<(), Option<RebuildAction>> {
        let build = &vote.statement.build;
        let report_difference = |field: &str, stated: Option<&str>, expected: Option<&str>| {
            let stated = stated.unwrap_or("none");
            let expected = expected.unwrap_or("none");
            Some(report_contradiction(
                &vote.builder.name,
                &format!("its {field} is {stated}, not {expected}"),
            ))
        };

        if !self.is_checkout_source(build.source_uri.as_deref()) {
            if !rule.sources.is_empty() {
                return Err(None);
            }
            return Err(report_difference("source", build.source_uri.as_deref(), self.checkout.source));
        }

        if build.sequence != self.checkout.sequence {
            let expected = format!("the commit time {}", self.checkout.sequence);
            return Err(report_difference("sequence", Some(&build.sequence.to_string()), Some(&expected)));
        }

        match (build.target.as_deref(), self.checkout.target) {
            (stated, expected) if stated == expected => Ok(()),
            (Some(stated), None) if rule.targets.contains(stated) => Ok(()),
            (Some(stated), None) => Err(Some(RebuildAction::UnlistedTarget(stated.to_owned()))),
            (stated, expected) if rule.targets.is_empty() => {
                Err(report_difference("target", stated, expected))
            }
            _ => Err(None),
        }
    }

    /// The statements of another type with which other builders have confirmed the image for this ref. Such a statement
    /// names no build result, and may name no ref.
    fn list_confirming_provenances(&self, evidence: &'a ImageEvidence) -> Vec<ProvenanceVote<'a>> {
        let RefToRebuild { builder, git_ref, commit, system, .. } = self.checkout;
        let repository = self.candidate.repository();
        let pairs =
            evidence.provenances.iter().flat_map(|one| self.rules.iter().map(move |rule| (one, rule)));
        let votes = pairs.filter_map(|(one, rule)| {
            ProvenanceVote::judge_attestation(one, self.policy, rule, repository, self.now, None).ok()
        });

        let confirming = votes.filter(|vote| {
            vote.builder.name != builder
                && vote.approves_manifest(system, Some(self.image.digest))
                && vote.statement.commit == *commit
                && vote.statement.git_ref.as_deref().is_none_or(|stated| stated == git_ref)
        });
        confirming.collect()
    }

    /// A vote of this builder for this ref ends the work, if it counts together with the votes under `other_addresses`. Its
    /// votes for other refs never replace a build: a thief of one of its keys could have signed them.
    fn action_for_target(
        &self,
        other_addresses: &BTreeSet<ReleaseAddress>,
        target: Option<&str>,
        OtherVotes { results, times }: OtherVotes<'_>,
        is_build_of_ref: bool,
    ) -> RebuildAction {
        let agree = self.policy.agreement_for_target(self.candidate.repository(), target);

        let mut own_votes = Vec::new();
        for (vote, rule) in self.votes.iter().filter(|(vote, _)| vote.builder.name == self.checkout.builder) {
            let build = &vote.statement.build;
            let is_same_build = self.is_checkout_source(build.source_uri.as_deref())
                && (build.sequence, build.target.as_deref()) == (self.checkout.sequence, target);
            let agrees = results.is_empty()
                || results.iter().any(|one| agree.compared_part(*one) == agree.compared_part(build.content));

            // A signed dissent counts under every source, and without a target for every target.
            let is_signed_dissent = vote.statement.claim != StatementClaim::Build
                && build.sequence == self.checkout.sequence
                && (build.target.as_deref() == target || vote.statement.disputes_every_target());
            if is_signed_dissent || is_same_build && !agrees {
                return RebuildAction::Dissented(self.image.digest);
            }
            let is_vote_for_ref = is_same_build
                && (vote.rejection.is_none() || vote.lacks_proof)
                && (other_addresses.is_empty()
                    || other_addresses.contains(&ReleaseAddress::of(vote.statement)))
                && build.git_ref.as_deref() == Some(self.checkout.git_ref);
            if is_vote_for_ref {
                own_votes.push((vote, *rule));
            }
        }

        let plan_renewal = |votes: &[(&Vote<'_>, &ImageRule)]| {
            let (_, rule) = votes.last()?;
            let own_times: Vec<Timestamp> = votes.iter().filter_map(|(vote, _)| vote.signed_at).collect();
            Some(plan_vote_renewal(rule, &own_times, &times, self.now))
        };
        let (unproven, proven): (Vec<_>, Vec<_>) =
            own_votes.iter().copied().partition(|(vote, _)| vote.lacks_proof);
        let missing_proof = match (plan_renewal(&proven), plan_renewal(&own_votes)) {
            (Some(VoteRenewal::Needless), _) if self.lacks_vote_of_key(target) => None,
            (Some(VoteRenewal::Needless), _) => return RebuildAction::Voted,
            (Some(VoteRenewal::Awaited(reason)), _) | (_, Some(VoteRenewal::Awaited(reason))) => {
                return RebuildAction::Expired(reason);
            }
            // Each vote that is fresh enough lacks a proof.
            (_, Some(VoteRenewal::Needless)) => {
                let newest = unproven.iter().max_by_key(|(vote, _)| vote.signed_at);
                newest.and_then(|(vote, _)| vote.rejection.clone())
            }
            (_, Some(VoteRenewal::Due) | None) => None,
        };

        let PlatformImage { digest: manifest, config_digest, .. } = self.image;
        let target = target.map(str::to_owned);
        RebuildAction::Build(Box::new(RebuildOrder {
            target,
            manifest,
            config_digest,
            other_results: results,
            is_build_of_ref,
            renews_vote: !own_votes.is_empty(),
            missing_proof,
        }))
    }

    /// Whether the running key can vote, and has not. With its vote, an earlier key can be revoked without a gap.
    fn lacks_vote_of_key(&self, target: Option<&str>) -> bool {
        let RefToRebuild { builder, key, git_ref, .. } = self.checkout;
        let can_vote = |key| {
            self.policy.find_builder(key).is_some_and(|owner| owner.name == builder)
                && predict_signer_rejection(self.policy, key, self.now).is_none()
        };
        let is_for_ref = |build: &&BuildPredicate| {
            (build.git_ref.as_deref(), build.target.as_deref()) == (Some(git_ref), target)
        };
        key.is_some_and(can_vote) && !self.builds_of_key.iter().any(is_for_ref)
    }

    /// A vote for a tag that git does not have on this commit. Branches move on, and tags are deleted or moved, so this is
    /// only reported if git confirms none of the votes.
    fn find_vote_for_unknown_tag(&self, votes: &[&Vote<'_>]) -> Option<RebuildAction> {
        let refs = votes.iter().filter_map(|vote| Some((vote, vote.statement.build.git_ref.as_deref()?)));
        if refs.clone().any(|(_, git_ref)| self.checkout.refs_of_commit.contains(&git_ref)) {
            return None;
        }
        let (vote, git_ref) = refs.clone().find(|(_, git_ref)| git_ref.starts_with("refs/tags/"))?;
        Some(report_contradiction(&vote.builder.name, &format!("git has no {git_ref} on this commit")))
    }
}

fn report_contradiction(builder: &str, detail: &str) -> RebuildAction {
    RebuildAction::Contradiction(truncate_explanation(format!(
        "the vote of {builder} is not rebuilt: {detail}"
    )))
}
