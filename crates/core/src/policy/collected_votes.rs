//! The votes for an image, and the statements that are rejected, waived or ignored.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::builder::Builder;
use super::candidate::{Candidate, PlatformImage};
use super::model::{ImageRule, Policy};
use super::question::{Expected, Purpose};
use super::tally::{JudgedGroup, Tally};
use super::verdict::{Cell, Ignored, Status, Waived};
use super::version::Version;
use super::vote::{Group, NoVote, ProvenanceVote, Vote};
use crate::attestation::{Attestation, Claim, Commit, Provenance, Rejection};
use crate::oci::{Digest, Platform, Repository, System};
use crate::reason::Reason;
use crate::text::shortened;

/// Shown if votes are about the same image with another manifest digest.
#[doc(hidden)]
pub const RECOMPRESSED_HINT: &str = "the same image was pushed with other compression, which changed its \
     digest; to keep its votes, copy it with `skopeo copy --all --preserve-digests` or `quorate promote --to`";

/// Sorts statements about an image under one rule of the policy.
pub(super) struct CollectedVotes<'a> {
    policy: &'a Policy,
    pub(super) rule: &'a ImageRule,
    candidate: &'a Candidate,
    images: &'a BTreeMap<Platform, PlatformImage>,
    /// The version that a vote must name to count, if there is one.
    version: Option<&'a Version>,
    pub(super) votes: Vec<Vote<'a>>,
    pub(super) provenances: Vec<ProvenanceVote<'a>>,
    /// Why statements of a builder about a manifest do not count.
    rejected: BTreeMap<(&'a str, Digest), (Reason, String)>,
    /// Waived statements. Those of quorate's own type also have their group and system.
    waived: Vec<(Option<(Group, System)>, Waived)>,
    ignored: Vec<Ignored>,
}

/// The facts about one platform from which its row of the verdict is made.
#[derive(Clone, Copy)]
pub(super) struct RowInput<'a> {
    /// The image for the platform, if the index has one.
    pub image: Option<&'a PlatformImage>,
    pub system: Option<System>,
    /// The build whose votes the verdict shows.
    pub reported_group: Option<&'a Group>,
    /// The votes of that build for the platform.
    pub tally: Option<&'a Tally<'a>>,
}

impl<'a> CollectedVotes<'a> {
    pub(super) fn new(
        policy: &'a Policy,
        rule: &'a ImageRule,
        candidate: &'a Candidate,
        images: &'a BTreeMap<Platform, PlatformImage>,
        version: Option<&'a Version>,
    ) -> Self {
        let (votes, provenances, rejected, waived, ignored) = Default::default();
        Self { policy, rule, candidate, images, version, votes, provenances, rejected, waived, ignored }
    }

    /// Why a vote with this git ref does not count, if votes must name a version.
    fn lacks_version(&self, git_ref: Option<&str>) -> Option<(Reason, String)> {
        let version = self.version?;
        let named = git_ref.and_then(|git_ref| self.rule.git_tags.version(git_ref));
        let detail = || format!("it names {}, but the release is {version}", git_ref.unwrap_or("no git ref"));
        (named.as_ref() != Some(version)).then(|| (Reason::VersionMissing, shortened(detail())))
    }

    fn in_index(&self, manifest: Digest) -> bool {
        self.images.values().any(|image| image.digest == manifest)
    }

    pub(super) fn add(&mut self, attestation: &'a Attestation, now: Timestamp, purpose: &Purpose) {
        let repository = self.candidate.repository();
        let vote = Vote::new(attestation, self.policy, self.rule, repository, now, Some(purpose));
        match vote {
            Ok(mut vote) => {
                // It does not count, but it can still be a dissent.
                let manifest = vote.statement.manifest();
                if let Some(detail) = self.wrong_system(manifest, Some(vote.statement.build.system)) {
                    let manifest = Some(manifest);
                    let reason = Reason::SystemMismatch;
                    self.reject(Some(vote.builder), vote.bundle, manifest, reason, detail.clone());
                    vote.rejected.get_or_insert((reason, detail));
                }
                vote.rejected =
                    vote.rejected.or_else(|| self.lacks_version(vote.statement.build.git_ref.as_deref()));
                self.votes.push(vote);
            }
            Err(no) => {
                let statement = attestation.statement();
                let of = (Group::of(statement), statement.build.system);
                self.add_no_vote(no, attestation, statement.manifest(), Some(of));
            }
        }
    }

    /// Adds a statement of another type than quorate's own.
    pub(super) fn add_provenance(
        &mut self,
        attestation: &'a Attestation<Provenance>,
        now: Timestamp,
        purpose: &Purpose,
    ) {
        let repository = self.candidate.repository();
        let Provenance { manifest, system, .. } = attestation.statement();
        match ProvenanceVote::new(attestation, self.policy, self.rule, repository, now, Some(purpose)) {
            Ok(mut provenance) => {
                if let Some(detail) = self.wrong_system(*manifest, *system) {
                    let reason = Reason::SystemMismatch;
                    self.reject(
                        Some(provenance.builder),
                        provenance.bundle,
                        Some(*manifest),
                        reason,
                        detail.clone(),
                    );
                    provenance.rejected.get_or_insert((reason, detail));
                }
                provenance.rejected = provenance
                    .rejected
                    .or_else(|| self.lacks_version(provenance.statement.git_ref.as_deref()));
                self.provenances.push(provenance);
            }
            Err(no) => self.add_no_vote(no, attestation, *manifest, None),
        }
    }

    /// Rejects provenances that could belong to several builds or platforms. To be called after all
    /// statements were added.
    ///
    /// Otherwise one builder could choose, with its own statement, which build the provenance of another
    /// builder supports.
    pub(super) fn reject_ambiguous_provenances(&mut self) {
        let mut builds: BTreeMap<(&Repository, &Commit), BTreeSet<&Group>> = BTreeMap::new();
        let groups: Vec<Group> = self.votes.iter().map(Vote::group).collect();
        for group in &groups {
            builds.entry((&group.name, &group.commit)).or_default().insert(group);
        }
        for provenance in &mut self.provenances {
            let Provenance { name, commit, manifest, system, .. } = provenance.statement;
            let builds = builds.get(&(name, commit));
            let first_and_last =
                builds.filter(|all| all.len() > 1).and_then(|all| all.first().zip(all.last()));
            let places = self.images.values().filter(|image| image.digest == *manifest).count();
            let detail = match first_and_last {
                Some((one, other)) => format!("it could belong to {one}, or to {other}"),
                None if system.is_none() && places > 1 => {
                    format!("it names no system, and the index has the manifest for {places} platforms")
                }
                None => continue,
            };
            provenance.rejected.get_or_insert((Reason::UnboundAmbiguous, detail));
        }
    }

    /// Records why a statement is not a vote.
    fn add_no_vote<S>(
        &mut self,
        no: NoVote<'a>,
        attestation: &Attestation<S>,
        manifest: Digest,
        of: Option<(Group, System)>,
    ) {
        if let (Reason::Waived, Some(builder)) = (no.reason, no.builder) {
            let waived = Waived {
                statement: attestation.payload(),
                builder: builder.name.clone(),
                manifest,
                detail: no.detail.clone(),
            };
            self.waived.push((of, waived));
        }
        self.reject(no.builder, attestation.bundle(), Some(manifest), no.reason, no.detail);
    }

    /// Whether all votes that `hear_all` requires exist, for every platform of the index.
    pub(super) fn all_builders_voted(
        &self,
        group: &Group,
        judged: &JudgedGroup<'_>,
        expected: &Expected,
    ) -> bool {
        self.images.keys().filter(|platform| expected.includes(platform)).all(|platform| {
            let system = System::for_platform(platform);
            let must_still_vote =
                |builder| system.is_none_or(|system| self.must_still_vote(builder, system, group, judged));
            !self.policy.builders().iter().any(must_still_vote)
        })
    }

    /// Whether `hear_all` requires a vote of this builder for a system, and there is none in the group.
    ///
    /// This only concerns builders that may vote for the system and have a credential that is not
    /// compromised. A waived statement counts as a vote here. One that was revoked does not.
    pub(super) fn must_still_vote(
        &self,
        builder: &Builder,
        system: System,
        group: &Group,
        judged: &JudgedGroup<'_>,
    ) -> bool {
        let spoke = judged
            .tallies
            .get(&system.platform())
            .is_some_and(|tally| tally.results.contains_key(builder.name.as_str()));
        let waived = || {
            self.waived.iter().any(|(of, waived)| {
                of.as_ref().is_some_and(|(of, on)| of == group && *on == system)
                    && waived.builder == builder.name
            })
        };
        self.rule.hear_all && builder.has_voice() && builder.builds(system) && !spoke && !waived()
    }

    /// The detail if a statement is about a manifest of the index, but names the system of another one.
    fn wrong_system(&self, manifest: Digest, system: Option<System>) -> Option<String> {
        let system = system?;
        // The index may have one manifest for two variants, if its configuration leaves the variant open.
        let platforms: Vec<&Platform> = self
            .images
            .values()
            .filter(|image| image.digest == manifest)
            .map(|image| &image.platform)
            .collect();
        let first = platforms.first()?;
        let fits = platforms.iter().any(|platform| **platform == system.platform());
        (!fits).then(|| format!("the statement is for {system}, the manifest for {first}"))
    }

    /// Adds votes for images that the index does not have to the ignored statements, except for those of the
    /// reported group.
    pub(super) fn ignore_other_builds(&mut self, shown: Option<&Group>) {
        let others = self.votes.iter().filter(|vote| shown != Some(&vote.group()));
        let others = others.filter(|vote| !self.in_index(vote.statement.manifest()));
        let ignored: Vec<_> = others
            .map(|vote| Ignored {
                bundle: vote.bundle,
                manifest: Some(vote.statement.manifest()),
                reason: Reason::OtherManifest,
                detail: self.describe_other_image(vote),
            })
            .collect();
        self.ignored.extend(ignored);
        let elsewhere =
            self.provenances.iter().filter(|provenance| !self.in_index(provenance.statement.manifest));
        let ignored: Vec<_> = elsewhere
            .map(|provenance| Ignored {
                bundle: provenance.bundle,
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
    pub(super) fn into_waived_and_ignored(self) -> (Vec<Waived>, Vec<Ignored>) {
        let mut waived: Vec<Waived> = self.waived.into_iter().map(|(_, waived)| waived).collect();
        waived.sort();
        waived.dedup();
        let mut ignored = self.ignored;
        ignored.sort();
        ignored.dedup();
        (waived, ignored)
    }

    /// Adds a statement that could not be verified. It is shown for the builder that its signature names, and
    /// never counts.
    pub(super) fn add_rejection(&mut self, rejection: &Rejection) {
        let builder = rejection.signer.as_ref().and_then(|signer| self.policy.builder(signer));
        let Rejection { bundle, manifest, reason, detail, .. } = rejection.clone();
        self.reject(builder, bundle, manifest, reason, detail);
    }

    /// Keeps one reason for each builder and manifest, which does not depend on the order of the statements.
    /// Statements of unknown builders, or about other images, are ignored.
    fn reject(
        &mut self,
        builder: Option<&'a Builder>,
        bundle: Digest,
        manifest: Option<Digest>,
        reason: Reason,
        detail: String,
    ) {
        let detail = shortened(detail);
        match (builder, manifest) {
            (Some(builder), Some(manifest)) if self.in_index(manifest) => {
                let new = (reason, detail);
                let key = (builder.name.as_str(), manifest);
                let kept = self.rejected.entry(key).or_insert_with(|| new.clone());
                if new < *kept {
                    *kept = new;
                }
            }
            _ => self.ignored.push(Ignored { bundle, manifest, reason, detail }),
        }
    }

    /// How a builder counts for one platform.
    pub(super) fn cell(
        &self,
        builder: &Builder,
        RowInput { image, system, reported_group, tally }: RowInput<'_>,
        must_still_vote: bool,
        is_expected: &dyn Fn(&Commit) -> bool,
    ) -> Cell {
        let cell = |status, reason: Option<Reason>, detail: Option<String>| Cell {
            builder: builder.name.clone(),
            operator: builder.operator.clone(),
            status,
            detail: detail.or_else(|| reason.map(|reason| reason.text().to_owned())),
            reason,
            content: None,
            statements: BTreeMap::new(),
            able: builder.has_voice() && system.is_none_or(|system| builder.builds(system)),
        };
        let result = tally.and_then(|tally| tally.results.get(builder.name.as_str()));
        // For a platform that the index does not have, only a dissent or conflicting votes are shown.
        if let Some(result) = result.filter(|result| image.is_some() || result.contradicts()) {
            let detail = result.detail.clone();
            let statements = tally.and_then(|tally| tally.statements.get(builder.name.as_str()));
            return Cell {
                content: result.content,
                statements: statements.cloned().unwrap_or_default(),
                ..cell(result.status, result.reason, detail)
            };
        }
        let Some(image) = image else {
            return cell(Status::Missing, None, None);
        };
        let elsewhere = self.votes.iter().filter(|vote| {
            vote.builder.name == builder.name
                && vote.statement.manifest() == image.digest
                && Some(vote.statement.build.system) == system
        });
        // The newest group is shown, so that the order of the statements does not matter.
        if let Some((group, disputes)) =
            elsewhere.map(|v| (v.group(), v.statement.claim != Claim::Build)).max()
        {
            let reason =
                if is_expected(&group.commit) { Reason::OtherGroup } else { Reason::CommitUnexpected };
            let claim = if disputes { "a dissent about this manifest, for " } else { "" };
            let must_vote = if must_still_vote {
                "; the policy also requires a vote of this builder for this release"
            } else {
                ""
            };
            let other = reported_group
                .filter(|_| reason == Reason::OtherGroup)
                .map(|reported| group.differs_from(reported));
            let other = other.unwrap_or_default();
            return cell(Status::Rejected, Some(reason), Some(format!("{other}{claim}{group}{must_vote}")));
        }
        // A provenance without a judged tally lacks full votes to support.
        let elsewhere = self.provenances.iter().filter(|provenance| {
            provenance.builder.name == builder.name
                && provenance.statement.manifest == image.digest
                && provenance.statement.system.is_none_or(|own| Some(own) == system)
        });
        if let Some((description, commit)) =
            elsewhere.map(|one| (one.to_string(), &one.statement.commit)).max()
        {
            let reason = match tally {
                _ if !is_expected(commit) => Reason::CommitUnexpected,
                Some(_) => Reason::OtherGroup,
                None => Reason::UnboundAlone,
            };
            return cell(Status::Rejected, Some(reason), Some(description));
        }
        match self.rejected.get(&(builder.name.as_str(), image.digest)) {
            Some((Reason::Waived, detail)) => {
                cell(Status::Waived, Some(Reason::Waived), Some(detail.clone()))
            }
            Some((reason, detail)) => cell(Status::Rejected, Some(*reason), Some(detail.clone())),
            None => match self.named_by_another(builder, image.digest) {
                Some(signer) => {
                    let detail = format!("a vote that names this builder was signed by {:?}", signer.name);
                    cell(Status::Rejected, Some(Reason::BuilderClaim), Some(detail))
                }
                None if must_still_vote => cell(Status::Missing, Some(Reason::BuilderSilent), None),
                None => cell(Status::Missing, None, None),
            },
        }
    }

    /// Another builder that signed with this builder's name. This happens if a CI job uses the wrong key.
    fn named_by_another(&self, builder: &Builder, manifest: Digest) -> Option<&'a Builder> {
        let about = self.votes.iter().filter(|vote| vote.statement.manifest() == manifest);
        let named = about.filter(|vote| builder.goes_by(&vote.statement.build.builder));
        named
            .map(|vote| vote.builder)
            .filter(|other| other.name != builder.name)
            .min_by_key(|other| &other.name)
    }
}
