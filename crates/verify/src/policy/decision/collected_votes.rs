//! The votes for an image, and the statements that are rejected, waived or ignored.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::{Digest, NixSystem, Platform, Repository};
use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;

use super::image_under_check::{ImageUnderCheck, PlatformImage};
use super::tally::{JudgedGroup, PlatformTally};
use super::verdict::{BuilderCell, IgnoredStatement, VoteStatus, WaivedStatement};
use super::vote::{NotAVote, ProvenanceVote, Vote, VoteGroup, is_signed_within_period};
use crate::attestation::{
    Attestation, BuildPredicate, BundleRejection, CommitHash, Provenance, StatementClaim,
};
use crate::policy::model::builder::Builder;
use crate::policy::model::tag::TagRule;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::{ReleaseExpectations, VerdictPurpose};

/// Shown if votes are about the same image with another manifest digest.
pub const RECOMPRESSED_HINT: &str = "the same image was pushed with other compression, which changed its \
     digest; to keep its votes, copy it with `skopeo copy --all --preserve-digests` or `quorate promote --to`";

/// The votes that a promotion waits for. No other vote counts.
#[derive(Clone, Copy)]
pub(crate) enum AwaitedVotes<'a> {
    ForVersion(&'a ReleaseVersion),
    /// Votes that this tag rule accepts, and that state no pre-release.
    WithoutPrerelease(&'a TagRule),
}

impl<'a> AwaitedVotes<'a> {
    pub(super) fn version(self) -> Option<&'a ReleaseVersion> {
        match self {
            Self::ForVersion(version) => Some(version),
            Self::WithoutPrerelease(_) => None,
        }
    }
}

/// Sorts statements about an image under one rule of the policy.
pub(super) struct CollectedVotes<'a> {
    policy: &'a Policy,
    pub(super) rule: &'a ImageRule,
    candidate: &'a ImageUnderCheck,
    pub(super) images: &'a BTreeMap<Platform, PlatformImage>,
    awaited: Option<AwaitedVotes<'a>>,
    now: Timestamp,
    pub(super) votes: Vec<Vote<'a>>,
    pub(super) provenances: Vec<ProvenanceVote<'a>>,
    /// Why statements of a builder about a manifest do not count.
    rejection_reasons: BTreeMap<(&'a str, Digest), (Reason, String)>,
    /// Waived statements. Those that satisfy `hear_all` also have their group and system.
    waived: Vec<(Option<(VoteGroup, NixSystem)>, WaivedStatement)>,
    ignored: Vec<IgnoredStatement>,
}

/// The facts about one platform from which its row of the verdict is made.
#[derive(Clone, Copy)]
pub(super) struct RowInput<'a> {
    /// The image for the platform, if the index has one.
    pub image: Option<&'a PlatformImage>,
    pub system: Option<NixSystem>,
    /// The build whose votes the verdict shows.
    pub reported_group: Option<&'a VoteGroup>,
    /// The votes of that build for the platform.
    pub tally: Option<&'a PlatformTally<'a>>,
}

impl<'a> CollectedVotes<'a> {
    pub(super) fn new(
        policy: &'a Policy,
        rule: &'a ImageRule,
        candidate: &'a ImageUnderCheck,
        images: &'a BTreeMap<Platform, PlatformImage>,
        awaited: Option<AwaitedVotes<'a>>,
        now: Timestamp,
    ) -> Self {
        Self {
            policy,
            rule,
            candidate,
            images,
            awaited,
            now,
            votes: Vec::new(),
            provenances: Vec::new(),
            rejection_reasons: BTreeMap::new(),
            waived: Vec::new(),
            ignored: Vec::new(),
        }
    }

    /// Why a vote with this git ref does not count, if a promotion waits for other votes.
    fn find_ref_mismatch(&self, git_ref: Option<&str>) -> Option<(Reason, String)> {
        let git_tags = &self.rule.git_tags;
        let (reason, need) = match self.awaited? {
            AwaitedVotes::ForVersion(version)
                if git_ref.and_then(|name| git_tags.parse_version(name)).as_ref() != Some(version) =>
            {
                (Reason::VersionMissing, format!("the release is {version}"))
            }
            AwaitedVotes::WithoutPrerelease(rule) if !rule.build_filter.accepts_ref(git_ref) => {
                (Reason::TagFeed, format!("`{}` only takes releases of {}", rule.tags, rule.build_filter))
            }
            AwaitedVotes::WithoutPrerelease(rule)
                if git_ref.is_some_and(|name| git_tags.is_prerelease(name)) =>
            {
                (Reason::TagPrerelease, format!("`{}` does not accept pre-releases", rule.tags))
            }
            _ => return None,
        };

        let detail = format!("it names {}, but {need}", git_ref.unwrap_or("no git ref"));
        Some((reason, truncate_explanation(detail)))
    }

    pub(super) fn is_in_index(&self, manifest: Digest) -> bool {
        self.images.values().any(|image| image.digest == manifest)
    }

    /// The commits for which a builder has voted for an image of the index, even if the vote does not count.
    pub(super) fn list_voted_commits(&self) -> BTreeSet<&CommitHash> {
        (self.votes.iter().map(|vote| vote.statement))
            .filter(|statement| {
                statement.claim == StatementClaim::Build && self.is_in_index(statement.subject)
            })
            .map(|statement| &statement.build.commit)
            .collect()
    }

    /// The builds that valid votes state for an image of the index. Such a vote may have expired, or lack the awaited version.
    pub(super) fn list_stated_builds(&self) -> impl Iterator<Item = &BuildPredicate> {
        use Reason::{TagFeed, TagPrerelease, TooOld, VersionMissing};
        let is_valid = |vote: &&Vote<'_>| {
            vote.statement.claim == StatementClaim::Build
                && self.is_in_index(vote.statement.subject)
                && matches!(
                    vote.rejection,
                    None | Some((TooOld | VersionMissing | TagFeed | TagPrerelease, _))
                )
        };
        self.votes.iter().filter(is_valid).map(|vote| &vote.statement.build)
    }

    /// The first vote for a withdrawn commit, with the digest that a waiver would name.
    pub(super) fn describe_vote_for_withdrawn_commit(&self) -> String {
        let is_withdrawn = |vote: &&Vote<'_>| {
            let commit = Some(&vote.statement.build.commit);
            vote.statement.claim == StatementClaim::Build
                && self.rule.withdrawn.iter().any(|withdrawal| withdrawal.commit.as_ref() == commit)
        };
        let votes = self.votes.iter().filter(is_withdrawn);
        let descriptions =
            votes.map(|vote| format!("{}, statement {}", vote.builder.name, vote.payload_digest));
        descriptions.min().unwrap_or_default()
    }

    pub(super) fn add_attestation(&mut self, attestation: &'a Attestation, purpose: &VerdictPurpose) {
        let repository = self.candidate.repository();
        let vote =
            Vote::judge_attestation(attestation, self.policy, self.rule, repository, self.now, Some(purpose));
        match vote {
            Ok(mut vote) => {
                // A vote with the wrong system does not count, but it can still be a dissent.
                let manifest = vote.statement.manifest_digest();
                if let Some(detail) =
                    self.describe_system_mismatch(manifest, Some(vote.statement.build.system))
                {
                    let manifest = Some(manifest);
                    let reason = Reason::SystemMismatch;
                    self.record_rejection(
                        Some(vote.builder),
                        vote.bundle_digest,
                        manifest,
                        reason,
                        detail.clone(),
                    );
                    vote.rejection.get_or_insert((reason, detail));
                }

                vote.rejection = vote
                    .rejection
                    .or_else(|| self.find_ref_mismatch(vote.statement.build.git_ref.as_deref()));
                self.votes.push(vote);
            }
            Err(not_a_vote) => {
                let statement = attestation.statement();
                let group_and_system = (VoteGroup::from_statement(statement), statement.build.system);
                self.add_non_vote(
                    not_a_vote,
                    attestation,
                    statement.manifest_digest(),
                    Some(group_and_system),
                );
            }
        }
    }

    /// Adds a statement of another type than quorate's own.
    pub(super) fn add_provenance(
        &mut self,
        attestation: &'a Attestation<Provenance>,
        purpose: &VerdictPurpose,
    ) {
        let repository = self.candidate.repository();
        let Provenance { manifest, system, .. } = attestation.statement();
        match ProvenanceVote::judge_attestation(
            attestation,
            self.policy,
            self.rule,
            repository,
            self.now,
            Some(purpose),
        ) {
            Ok(mut provenance) => {
                if let Some(detail) = self.describe_system_mismatch(*manifest, *system) {
                    let reason = Reason::SystemMismatch;
                    self.record_rejection(
                        Some(provenance.builder),
                        provenance.bundle_digest,
                        Some(*manifest),
                        reason,
                        detail.clone(),
                    );
                    provenance.rejection.get_or_insert((reason, detail));
                }

                provenance.rejection = provenance
                    .rejection
                    .or_else(|| self.find_ref_mismatch(provenance.statement.git_ref.as_deref()));
                self.provenances.push(provenance);
            }
            Err(not_a_vote) => self.add_non_vote(not_a_vote, attestation, *manifest, None),
        }
    }

    /// Rejects provenances that could belong to several builds or platforms. To be called after all
    /// statements were added.
    ///
    /// Otherwise one builder could choose, with its own statement, which build the provenance of another
    /// builder supports.
    pub(super) fn reject_ambiguous_provenances(&mut self) {
        if self.provenances.is_empty() {
            return;
        }

        let mut builds: BTreeMap<(&Repository, &CommitHash), BTreeSet<&VoteGroup>> = BTreeMap::new();
        let groups: Vec<VoteGroup> = self.votes.iter().map(Vote::group).collect();
        for group in &groups {
            builds.entry((&group.name, &group.commit)).or_default().insert(group);
        }

        for provenance in &mut self.provenances {
            let Provenance { name, commit, manifest, system, .. } = provenance.statement;
            let builds = builds.get(&(name, commit));
            let first_and_last =
                builds.filter(|all| all.len() > 1).and_then(|all| all.first().zip(all.last()));
            let platform_count = self.images.values().filter(|image| image.digest == *manifest).count();

            let detail = match first_and_last {
                Some((one, other)) => format!("it could belong to {one}, or to {other}"),
                None if system.is_none() && platform_count > 1 => {
                    format!(
                        "it names no platform, and the index has the manifest for {platform_count} platforms"
                    )
                }
                None => continue,
            };
            provenance.rejection.get_or_insert((Reason::UnboundAmbiguous, detail));
        }
    }

    /// Records why a statement is not a vote.
    fn add_non_vote<S>(
        &mut self,
        not_a_vote: NotAVote<'a>,
        attestation: &Attestation<S>,
        manifest: Digest,
        group_and_system: Option<(VoteGroup, NixSystem)>,
    ) {
        if let (Reason::Waived, Some(builder)) = (not_a_vote.reason, not_a_vote.builder) {
            let waived = WaivedStatement {
                statement: attestation.payload_digest(),
                builder: builder.name.clone(),
                manifest,
                detail: not_a_vote.detail.clone(),
            };
            let credential = builder.find_credential(attestation.signer());
            let is_heard =
                credential.is_some_and(|credential| is_signed_within_period(attestation, credential));
            self.waived.push((group_and_system.filter(|_| is_heard), waived));
        }

        self.record_rejection(
            not_a_vote.builder,
            attestation.bundle_digest(),
            Some(manifest),
            not_a_vote.reason,
            not_a_vote.detail,
        );
    }

    /// Whether all votes that `hear_all` requires exist, for every platform of the index.
    pub(super) fn have_all_builders_voted(
        &self,
        group: &VoteGroup,
        judged: &JudgedGroup<'_>,
        expected: &ReleaseExpectations,
    ) -> bool {
        self.images.keys().filter(|platform| expected.includes_platform(platform)).all(|platform| {
            let system = NixSystem::for_platform(platform);
            let must_still_vote =
                |builder| system.is_none_or(|system| self.must_still_vote(builder, system, group, judged));
            !self.policy.builders().iter().any(must_still_vote)
        })
    }

    /// Whether `hear_all` requires a vote of this builder for a system, and there is none in the group.
    ///
    /// This only concerns builders that may vote for the system and have a credential that is not
    /// compromised. A waived statement counts as a vote here. One that was revoked does not, and neither does one
    /// from outside the period of its key: a retired key could otherwise stand in for a builder whose dissent was deleted.
    pub(super) fn must_still_vote(
        &self,
        builder: &Builder,
        system: NixSystem,
        group: &VoteGroup,
        judged: &JudgedGroup<'_>,
    ) -> bool {
        let has_voted = || {
            let tally = judged.tallies.get(&system.platform());
            let statements = tally.and_then(|tally| tally.statements.get(builder.name.as_str()));
            statements.is_some_and(|statements| {
                let mut own_votes = self.votes.iter().filter(|vote| vote.builder.name == builder.name);
                own_votes.any(|vote| vote.is_within_period && statements.contains_key(&vote.payload_digest))
            })
        };
        let is_waived = || {
            self.waived.iter().any(|(of, waived)| {
                of.as_ref().is_some_and(|(of, on)| of == group && *on == system)
                    && waived.builder == builder.name
            })
        };

        self.must_vote(builder, system) && !has_voted() && !is_waived()
    }

    /// Whether `hear_all` requires a vote of this builder for a system.
    pub(super) fn must_vote(&self, builder: &Builder, system: NixSystem) -> bool {
        self.rule.hear_all && builder.has_uncompromised_credential() && builder.can_vote_for(system)
    }

    /// The detail if a statement is about a manifest of the index, but names the system of another one.
    fn describe_system_mismatch(&self, manifest: Digest, system: Option<NixSystem>) -> Option<String> {
        let system = system?;
        // The index may have one manifest for two variants, if its configuration leaves the variant open.
        let platforms: Vec<&Platform> = self
            .images
            .values()
            .filter(|image| image.digest == manifest)
            .map(|image| &image.platform)
            .collect();

        let first = platforms.first()?;
        if platforms.iter().any(|platform| **platform == system.platform()) {
            return None;
        }
        Some(format!("the vote is for {}, the manifest for {first}", system.platform()))
    }

    /// Adds votes for images that the index does not have to the ignored statements, except for those of the
    /// reported group.
    pub(super) fn ignore_other_builds(&mut self, reported_group: Option<&VoteGroup>) {
        let others = self.votes.iter().filter(|vote| !self.is_in_index(vote.statement.manifest_digest()));
        let others = others.filter(|vote| reported_group != Some(&vote.group()));
        let ignored: Vec<_> = others
            .map(|vote| IgnoredStatement {
                bundle: vote.bundle_digest,
                manifest: Some(vote.statement.manifest_digest()),
                reason: Reason::OtherManifest,
                detail: self.describe_other_image(vote),
            })
            .collect();
        self.ignored.extend(ignored);

        let other_provenances =
            self.provenances.iter().filter(|provenance| !self.is_in_index(provenance.statement.manifest));
        let ignored: Vec<_> = other_provenances
            .map(|provenance| IgnoredStatement {
                bundle: provenance.bundle_digest,
                manifest: Some(provenance.statement.manifest),
                reason: Reason::OtherManifest,
                detail: provenance.to_string(),
            })
            .collect();
        self.ignored.extend(ignored);
    }

    /// Describes a vote on an image that the index does not have.
    fn describe_other_image(&self, vote: &Vote<'_>) -> String {
        let config = vote.statement.build.content.config_digest;
        let is_recompressed = self.images.values().any(|image| image.config_digest == config);
        let group = vote.group();
        if is_recompressed { format!("{group}: {RECOMPRESSED_HINT}") } else { group.to_string() }
    }

    /// The waived and the ignored statements, sorted and without duplicates.
    pub(super) fn into_waived_and_ignored(self) -> (Vec<WaivedStatement>, Vec<IgnoredStatement>) {
        let mut waived: Vec<WaivedStatement> = self.waived.into_iter().map(|(_, waived)| waived).collect();
        waived.sort();
        waived.dedup();

        let mut ignored = self.ignored;
        ignored.sort();
        ignored.dedup();
        (waived, ignored)
    }

    /// Adds a statement that could not be verified. It is shown for the builder that its signature names, and
    /// never counts.
    pub(super) fn add_rejection(&mut self, rejection: &BundleRejection) {
        let builder = rejection.signer.as_ref().and_then(|signer| self.policy.find_builder(signer));
        let BundleRejection { bundle, manifest, reason, detail, .. } = rejection.clone();
        self.record_rejection(builder, bundle, manifest, reason, detail);
    }

    /// Keeps one reason for each builder and manifest, which does not depend on the order of the statements.
    /// Statements of unknown builders, or about other images, are ignored.
    fn record_rejection(
        &mut self,
        builder: Option<&'a Builder>,
        bundle: Digest,
        manifest: Option<Digest>,
        reason: Reason,
        detail: String,
    ) {
        let detail = truncate_explanation(detail);
        match (builder, manifest) {
            (Some(builder), Some(manifest)) if self.is_in_index(manifest) => {
                let new = (reason, detail);
                let key = (builder.name.as_str(), manifest);
                let kept = self.rejection_reasons.entry(key).or_insert_with(|| new.clone());
                if new < *kept {
                    *kept = new;
                }
            }
            _ => self.ignored.push(IgnoredStatement { bundle, manifest, reason, detail }),
        }
    }

    /// How a builder counts for one platform.
    pub(super) fn build_verdict_cell(
        &self,
        builder: &Builder,
        RowInput { image, system, reported_group, tally }: RowInput<'_>,
        must_still_vote: bool,
        is_expected: &dyn Fn(&CommitHash) -> bool,
    ) -> BuilderCell {
        let builds_platform = system.is_none_or(|system| builder.can_vote_for(system));
        let new_cell = |status, reason: Option<Reason>, detail: Option<String>| BuilderCell {
            builder: builder.name.clone(),
            operator: builder.operator.clone(),
            status,
            detail: detail.or_else(|| reason.map(|reason| reason.text().to_owned())),
            reason,
            content: None,
            statements: BTreeMap::new(),
            able: builds_platform && builder.can_sign_at_or_after(self.now),
            is_able_now: builds_platform && builder.can_sign_at(self.now),
        };

        let result = tally.and_then(|tally| tally.results.get(builder.name.as_str()));
        // For a platform that the index does not have, only a dissent or conflicting votes are shown.
        if let Some(result) = result.filter(|result| image.is_some() || result.is_dissent_or_conflict()) {
            let detail = result.detail.clone();
            let statements = tally.and_then(|tally| tally.statements.get(builder.name.as_str()));
            return BuilderCell {
                content: result.content,
                statements: statements.cloned().unwrap_or_default(),
                ..new_cell(result.status, result.reason, detail)
            };
        }

        let Some(image) = image else {
            return new_cell(VoteStatus::Missing, None, None);
        };

        let other_group_votes = self.votes.iter().filter(|vote| {
            vote.builder.name == builder.name
                && vote.statement.manifest_digest() == image.digest
                && Some(vote.statement.build.system) == system
        });
        // The newest group is shown, so that the order of the statements does not matter.
        if let Some((group, disputes)) =
            other_group_votes.map(|v| (v.group(), v.statement.claim != StatementClaim::Build)).max()
        {
            let reason =
                if is_expected(&group.commit) { Reason::OtherGroup } else { Reason::CommitUnexpected };
            let claim = if disputes { "a dissent about this manifest, for " } else { "" };
            let must_vote = if must_still_vote {
                "; the policy also requires a vote of this builder for this release"
            } else {
                ""
            };
            let differences = match reported_group {
                Some(reported) if reason == Reason::OtherGroup => group.describe_differences(reported),
                _ => String::new(),
            };

            return new_cell(
                VoteStatus::Rejected,
                Some(reason),
                Some(format!("{differences}{claim}{group}{must_vote}")),
            );
        }

        // A provenance without a judged tally lacks full votes to support.
        let uncounted_provenances = self.provenances.iter().filter(|provenance| {
            provenance.builder.name == builder.name
                && provenance.statement.manifest == image.digest
                && provenance.statement.system.is_none_or(|own| Some(own) == system)
        });
        // `max` only makes the choice independent of the order of the statements.
        if let Some((description, commit)) =
            uncounted_provenances.map(|one| (one.to_string(), &one.statement.commit)).max()
        {
            let reason = match tally {
                _ if !is_expected(commit) => Reason::CommitUnexpected,
                Some(_) => Reason::OtherGroup,
                None => Reason::UnboundAlone,
            };
            return new_cell(VoteStatus::Rejected, Some(reason), Some(description));
        }

        match self.rejection_reasons.get(&(builder.name.as_str(), image.digest)) {
            Some((Reason::Waived, detail)) => {
                new_cell(VoteStatus::Waived, Some(Reason::Waived), Some(detail.clone()))
            }
            Some((reason, detail)) => new_cell(VoteStatus::Rejected, Some(*reason), Some(detail.clone())),
            None => match self.find_signer_using_name(builder, image.digest) {
                Some(signer) => {
                    let detail = format!("a vote that names this builder was signed by {:?}", signer.name);
                    new_cell(VoteStatus::Rejected, Some(Reason::BuilderClaim), Some(detail))
                }
                None if must_still_vote => new_cell(VoteStatus::Missing, Some(Reason::BuilderSilent), None),
                None => new_cell(VoteStatus::Missing, None, None),
            },
        }
    }

    /// Another builder that signed with this builder's name. This happens if a CI job uses the wrong key.
    fn find_signer_using_name(&self, builder: &Builder, manifest: Digest) -> Option<&'a Builder> {
        let manifest_votes = self.votes.iter().filter(|vote| vote.statement.manifest_digest() == manifest);
        let named = manifest_votes.filter(|vote| builder.has_name_or_id(&vote.statement.build.builder));
        named
            .map(|vote| vote.builder)
            .filter(|other| other.name != builder.name)
            .min_by_key(|other| &other.name)
    }
}
