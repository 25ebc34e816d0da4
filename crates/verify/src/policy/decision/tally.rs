//! Counts the votes of one group, for each platform.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, Platform};
use quorate_types::reason::Reason;

use super::distinct_builders::count_distinct_builders;
use super::image_under_check::PlatformImage;
use super::vote::{PROVENANCE_NOTE, ProvenanceVote, Vote};
use crate::attestation::summary::InputAttestation;
use crate::attestation::{BuildContent, StatementClaim};
use crate::policy::model::builder::Builder;
use crate::policy::model::{AgreementLevel, ImageRule};

/// How a builder counts for a platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VoteStatus {
    /// The builder agrees.
    Counted,
    /// The builder has no vote.
    Missing,
    /// The builder has a statement that does not count.
    Rejected,
    /// The policy waives the builder's statement.
    Waived,
    /// The builder disagrees.
    Dissent,
    /// The builder signed two different results.
    Equivocation,
}

impl VoteStatus {
    /// The status in one word, as in output and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Counted => "counted",
            Self::Missing => "missing",
            Self::Rejected => "rejected",
            Self::Waived => "waived",
            Self::Dissent => "dissent",
            Self::Equivocation => "equivocation",
        }
    }

    /// Whether the builder dissents, or contradicts itself.
    pub(crate) fn is_dispute(self) -> bool {
        matches!(self, Self::Dissent | Self::Equivocation)
    }
}

/// How the statements of one builder count for one platform.
#[derive(Clone)]
pub(super) struct BuilderVoteResult {
    pub status: VoteStatus,
    pub reason: Option<Reason>,
    pub detail: Option<String>,
    pub content: Option<BuildContent>,
    /// Whether the result comes from a full vote, not only from provenances.
    is_full_vote: bool,
}

impl BuilderVoteResult {
    /// Whether the builder dissents, or has conflicting votes.
    pub(super) fn is_dissent_or_conflict(&self) -> bool {
        self.status.is_dispute()
    }
}

/// A statement that counts towards the quorum.
pub(super) struct CountedVote<'a> {
    pub builder: &'a Builder,
    /// Whether the statement states the release order. Provenances do not.
    pub states_sequence: bool,
    pub git_ref: Option<&'a str>,
    pub summary_input: InputAttestation,
}

/// The result of one platform: how each builder counts, and how many operators agree.
#[derive(Default)]
pub(super) struct PlatformTally<'a> {
    pub results: BTreeMap<&'a str, BuilderVoteResult>,
    /// The SHA-256 of each statement about this platform, by builder, with the content that it states.
    pub statements: BTreeMap<&'a str, BTreeMap<Digest, Option<BuildContent>>>,
    /// The statements that count.
    pub counted_votes: Vec<CountedVote<'a>>,
    /// The votes for the image, including those that a dissent or their age keeps from counting.
    pub cast_votes: Vec<CountedVote<'a>>,
    /// The git refs in the signed dissents about the image.
    dissent_refs: Vec<&'a str>,
    /// How many distinct operators agree.
    pub agreeing_operators: usize,
}

impl<'a> CountedVote<'a> {
    fn from_vote(vote: &Vote<'a>) -> Self {
        let manifest = vote.statement.manifest_digest();
        let git_ref = vote.statement.build.git_ref.as_deref();
        let input =
            InputAttestation { manifest, builder: vote.builder.name.clone(), statement: vote.payload_digest };
        Self { builder: vote.builder, states_sequence: true, git_ref, summary_input: input }
    }

    fn from_provenance(provenance: &ProvenanceVote<'a>) -> Self {
        let manifest = provenance.statement.manifest;
        let git_ref = provenance.statement.git_ref.as_deref();
        let input = InputAttestation {
            manifest,
            builder: provenance.builder.name.clone(),
            statement: provenance.payload_digest,
        };
        Self { builder: provenance.builder, states_sequence: false, git_ref, summary_input: input }
    }
}

impl<'a> PlatformTally<'a> {
    /// Records what the builders have stated about an image, whatever the result of the count is.
    fn record_statements(
        &mut self,
        votes: &[&Vote<'a>],
        provenances: &[&ProvenanceVote<'a>],
        image: &PlatformImage,
    ) {
        for vote in votes.iter().filter(|vote| vote.statement.manifest_digest() == image.digest) {
            if vote.statement.claim != StatementClaim::Build {
                self.dissent_refs.extend(vote.statement.build.git_ref.as_deref());
            } else if vote.was_validly_cast() {
                self.cast_votes.push(CountedVote::from_vote(vote));
            }
        }

        for provenance in provenances {
            if provenance.statement.manifest == image.digest && provenance.was_validly_cast() {
                self.cast_votes.push(CountedVote::from_provenance(provenance));
            }
        }
    }

    /// Adds a statement, and keeps the most severe result of the builder.
    fn add_result(&mut self, builder: &'a Builder, statement: Digest, result: BuilderVoteResult) {
        self.statements.entry(&builder.name).or_default().insert(statement, result.content);
        self.keep_most_severe(&builder.name, result);
    }

    fn keep_most_severe(&mut self, builder: &'a str, result: BuilderVoteResult) {
        let kept = self.results.get(builder);
        if kept.is_none_or(|kept| result_severity(kept) < result_severity(&result)) {
            self.results.insert(builder, result);
        }
    }

    fn is_counted(&self, builder: &Builder) -> bool {
        self.results.get(builder.name.as_str()).is_some_and(|result| result.status == VoteStatus::Counted)
    }

    fn count_agreeing_operators(&mut self, rule: &ImageRule) {
        let builders = self.counted_votes.iter().map(|vote| vote.builder);
        self.agreeing_operators = count_distinct_builders(builders, &rule.distinct_by);
    }
}

/// The result of one group of votes, with a tally for each platform of the index, and for each other platform
/// that the statements name.
pub(super) struct JudgedGroup<'a> {
    pub outcome: GroupOutcome,
    pub tallies: BTreeMap<Platform, PlatformTally<'a>>,
}

impl<'a> JudgedGroup<'a> {
    /// Adds the dissents and conflicts of `other`, but none of its votes.
    pub(super) fn add_dissents(&mut self, other: &JudgedGroup<'a>, rule: &ImageRule) {
        if !other.outcome.is_disputed() {
            return;
        }
        self.outcome = self.outcome.combine(other.outcome);

        for (platform, theirs) in &other.tallies {
            for (&builder, result) in
                theirs.results.iter().filter(|(_, result)| result.is_dissent_or_conflict())
            {
                let tally = self.tallies.entry(platform.clone()).or_default();
                tally.keep_most_severe(builder, result.clone());
                tally
                    .statements
                    .entry(builder)
                    .or_default()
                    .extend(theirs.statements.get(builder).into_iter().flatten());
                tally.counted_votes.retain(|vote| vote.builder.name != builder);
                tally.count_agreeing_operators(rule);
            }
        }
    }

    /// Whether all these statements of a builder were judged for a platform.
    pub(super) fn has_statements(&self, platform: &Platform, builder: &str, statements: &[Digest]) -> bool {
        let judged = self.tallies.get(platform).and_then(|tally| tally.statements.get(builder));
        judged.is_some_and(|judged| statements.iter().all(|statement| judged.contains_key(statement)))
    }

    /// The git refs that the votes and dissents about the images state.
    pub(super) fn stated_refs(&self) -> BTreeSet<&str> {
        let mut refs = BTreeSet::new();
        for tally in self.tallies.values() {
            refs.extend(tally.cast_votes.iter().filter_map(|vote| vote.git_ref));
            refs.extend(&tally.dissent_refs);
        }
        refs
    }

    /// How many operators agree, added up over all platforms. It is 0 for a group with a quorum, so that it
    /// does not affect the choice between such groups.
    pub(super) fn agreeing_operators_if_short(&self) -> usize {
        if self.outcome == GroupOutcome::Met {
            0
        } else {
            self.tallies.values().map(|tally| tally.agreeing_operators).sum()
        }
    }
}

/// The outcome of a group. The highest one is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum GroupOutcome {
    Short,
    Dissent,
    Equivocation,
    /// The group has a quorum, but a release of its sequence needs a platform that the index does not have.
    PlatformMissing,
    Met,
}

impl GroupOutcome {
    /// Whether a builder dissents, or has conflicting votes.
    pub(super) fn is_disputed(self) -> bool {
        matches!(self, Self::Dissent | Self::Equivocation)
    }

    /// Any other outcome takes precedence over `Met`, and the most severe one over the rest.
    fn combine(self, other: Self) -> Self {
        match (self, other) {
            (Self::Met, outcome) | (outcome, Self::Met) => outcome,
            (one, other) => one.max(other),
        }
    }
}

/// Judges one group of votes, for every platform that the index has or a statement names. A dissent counts
/// for each of them, a missing vote only for a requested platform of the index.
pub(super) fn judge_group<'a>(
    votes: &[&'a Vote<'a>],
    provenances: &[&'a ProvenanceVote<'a>],
    images: &BTreeMap<Platform, PlatformImage>,
    required_operators: usize,
    rule: &ImageRule,
    is_requested: &dyn Fn(&Platform) -> bool,
) -> JudgedGroup<'a> {
    let voted = votes.iter().map(|vote| vote.statement.build.system.platform());
    let named = provenances.iter().filter_map(|provenance| Some(provenance.statement.system?.platform()));
    let platforms: BTreeSet<Platform> = images.keys().cloned().chain(voted).chain(named).collect();

    let mut tallies = BTreeMap::new();
    let mut outcome = if images.is_empty() { GroupOutcome::Short } else { GroupOutcome::Met };
    for platform in platforms {
        let image = images.get(&platform);
        let mut tally = match NixSystem::for_platform(&platform) {
            Some(system) => tally_platform(votes, provenances, system, images, rule),
            None => PlatformTally::default(),
        };
        if let Some(image) = image {
            tally.record_statements(votes, provenances, image);
        }

        let has_status = |status| tally.results.values().any(|result| result.status == status);
        let platform_outcome = if has_status(VoteStatus::Equivocation) {
            GroupOutcome::Equivocation
        } else if has_status(VoteStatus::Dissent) {
            GroupOutcome::Dissent
        } else if image.is_some() && is_requested(&platform) && tally.agreeing_operators < required_operators
        {
            GroupOutcome::Short
        } else {
            GroupOutcome::Met
        };

        outcome = outcome.combine(platform_outcome);
        tallies.insert(platform, tally);
    }

    JudgedGroup { outcome, tallies }
}

/// Counts the votes of a group for one system.
fn tally_platform<'a>(
    votes: &[&'a Vote<'a>],
    provenances: &[&'a ProvenanceVote<'a>],
    system: NixSystem,
    images: &BTreeMap<Platform, PlatformImage>,
    rule: &ImageRule,
) -> PlatformTally<'a> {
    let platform = JudgedPlatform::new(system, images, rule.agree);
    let statements = platform.select_statements(votes, provenances);
    let comparison = ContentComparison::new(&platform, &statements);

    let mut tally = PlatformTally::default();
    for vote in statements.votes.iter().chain(&statements.foreign_dissents) {
        tally.add_result(vote.builder, vote.payload_digest, judge_vote(vote, &platform, &comparison));
    }
    for provenance in &statements.provenances {
        let result = judge_provenance(provenance, &platform, &comparison);
        tally.add_result(provenance.builder, provenance.payload_digest, result);
    }

    tally.counted_votes = list_counted_votes(&statements, &platform, &comparison, &tally);
    tally.count_agreeing_operators(rule);
    tally
}

/// The platform whose votes are counted.
struct JudgedPlatform<'i> {
    system: NixSystem,
    /// `None` if only statements name the platform, and the index does not have it.
    image: Option<&'i PlatformImage>,
    images_of_index: &'i BTreeMap<Platform, PlatformImage>,
    agree: AgreementLevel,
}

/// The statements of a group that are about one platform.
struct PlatformStatements<'a> {
    /// The votes and dissents that state the system of the platform.
    votes: Vec<&'a Vote<'a>>,
    /// Dissents about the platform's image that state another system. A wrong system must not hide a dissent.
    foreign_dissents: Vec<&'a Vote<'a>>,
    provenances: Vec<&'a ProvenanceVote<'a>>,
}

impl<'i> JudgedPlatform<'i> {
    fn new(system: NixSystem, images: &'i BTreeMap<Platform, PlatformImage>, agree: AgreementLevel) -> Self {
        Self { system, image: images.get(&system.platform()), images_of_index: images, agree }
    }

    fn select_statements<'a>(
        &self,
        votes: &[&'a Vote<'a>],
        provenances: &[&'a ProvenanceVote<'a>],
    ) -> PlatformStatements<'a> {
        let (votes, mut foreign_dissents): (Vec<&Vote<'a>>, Vec<&Vote<'a>>) =
            votes.iter().copied().partition(|vote| vote.statement.build.system == self.system);
        foreign_dissents.retain(|vote| self.image.is_some() && self.is_disputed_by(vote));

        let mut provenances = provenances.to_vec();
        provenances.retain(|provenance| provenance.is_about_system(self.system, self.manifest()));
        PlatformStatements { votes, foreign_dissents, provenances }
    }

    fn manifest(&self) -> Option<Digest> {
        self.image.map(|image| image.digest)
    }

    fn compared_content(&self, vote: &Vote<'_>) -> ComparedContent {
        self.agree.compared_part(vote.statement.build.content)
    }

    fn is_approved_by(&self, vote: &Vote<'_>) -> bool {
        vote.statement.claim == StatementClaim::Build && self.manifest() == Some(vote.statement.subject)
    }

    fn is_disputed_by(&self, vote: &Vote<'_>) -> bool {
        let StatementClaim::Dissent { disputes } = vote.statement.claim else { return false };
        match self.image {
            Some(image) => image.digest == disputes,
            // Otherwise an index could drop the disputed platform to avoid its dissent.
            None => self.images_of_index.values().all(|image| image.digest != disputes),
        }
    }

    /// Whether the platform's image has the configuration of this content.
    fn has_config_of(&self, (config_digest, _): ComparedContent) -> bool {
        self.image.is_some_and(|image| image.config_digest == config_digest)
    }
}

/// The contents that the builders signed for one platform, and the content on which they agree.
struct ContentComparison<'a> {
    by_builder: BTreeMap<&'a str, BuilderContents>,
    /// The content of the image that most builders approve.
    agreed: Option<ComparedContent>,
    /// The contents in the full votes of builders without conflicting votes.
    consistent_contents: BTreeSet<ComparedContent>,
    /// Whether such a builder approves the image, but states another configuration than the image has.
    has_approval_of_other_config: bool,
}

impl<'a> ContentComparison<'a> {
    fn new(platform: &JudgedPlatform<'_>, statements: &PlatformStatements<'a>) -> Self {
        let by_builder = collect_builder_contents(platform, statements);
        let mut consistent_votes = statements.votes.clone();
        consistent_votes.retain(|vote| {
            !by_builder.get(vote.builder.name.as_str()).is_some_and(BuilderContents::has_conflict)
        });

        Self {
            agreed: find_agreed_content(platform, &consistent_votes),
            consistent_contents: consistent_votes
                .iter()
                .map(|vote| platform.compared_content(vote))
                .collect(),
            has_approval_of_other_config: consistent_votes.iter().any(|vote| {
                platform.is_approved_by(vote) && !platform.has_config_of(platform.compared_content(vote))
            }),
            by_builder,
        }
    }

    /// The contents of a builder, if it has conflicting votes.
    fn find_conflict(&self, builder: &Builder) -> Option<&BuilderContents> {
        self.by_builder.get(builder.name.as_str()).filter(|contents| contents.has_conflict())
    }

    /// Whether a vote with this content is a dissent.
    fn is_different(&self, content: ComparedContent, platform: &JudgedPlatform<'_>) -> bool {
        match self.agreed {
            Some(agreed) => content != agreed,
            // Without an agreed content, different contents are a dissent. So is a content that the manifest
            // does not have, if some builder approves the manifest with such a content.
            None => {
                self.consistent_contents.len() > 1
                    || (self.has_approval_of_other_config && !platform.has_config_of(content))
            }
        }
    }
}

/// The part of a content that must be equal: the configuration, and the narHash if the rule compares builds.
type ComparedContent = (Digest, Option<NarHash>);

/// The contents that one builder signed for one system.
#[derive(Default)]
struct BuilderContents {
    /// The contents in full votes, for any manifest.
    contents: BTreeSet<ComparedContent>,
    /// The narHashes in all statements, by manifest. Those of full votes are stored under the manifest of the
    /// index, if it has one.
    nar_hashes: BTreeMap<Digest, BTreeSet<NarHash>>,
}

impl BuilderContents {
    /// Whether the builder signed two different results. It then counts for neither.
    fn has_conflict(&self) -> bool {
        self.contents.len() > 1 || self.nar_hashes.values().any(|several| several.len() > 1)
    }

    /// The conflicting narHashes, if the full votes of the builder do not already differ.
    fn describe_nar_hash_conflict(&self) -> Option<String> {
        if self.contents.len() > 1 {
            return None;
        }

        let several = self.nar_hashes.values().find(|several| several.len() > 1)?;
        let (one, other) = several.first().zip(several.last())?;
        Some(format!("it signed the narHashes {one} and {other}"))
    }
}

/// Collects the contents that each builder signed for one platform, by builder name.
fn collect_builder_contents<'a>(
    platform: &JudgedPlatform<'_>,
    statements: &PlatformStatements<'a>,
) -> BTreeMap<&'a str, BuilderContents> {
    let mut by_builder: BTreeMap<&str, BuilderContents> = BTreeMap::new();

    for vote in &statements.votes {
        let (config_digest, nar_hash) = platform.compared_content(vote);
        let contents = by_builder.entry(&vote.builder.name).or_default();
        contents.contents.insert((config_digest, nar_hash));
        let about = platform.manifest().unwrap_or_else(|| vote.statement.manifest_digest());
        contents.nar_hashes.entry(about).or_default().extend(nar_hash);
    }

    for provenance in &statements.provenances {
        let contents = by_builder.entry(&provenance.builder.name).or_default();
        let nar_hash =
            if platform.agree == AgreementLevel::Build { provenance.statement.nar_hash } else { None };
        contents.nar_hashes.entry(provenance.statement.manifest).or_default().extend(nar_hash);
    }

    by_builder
}

/// How a full vote or a signed dissent counts for one platform.
fn judge_vote(
    vote: &Vote<'_>,
    platform: &JudgedPlatform<'_>,
    comparison: &ContentComparison<'_>,
) -> BuilderVoteResult {
    // Conflicts and dissents come first, because they also count in a vote that is rejected.
    let (status, reason, detail) = if let Some(conflict) = comparison.find_conflict(vote.builder) {
        (VoteStatus::Equivocation, Some(Reason::Equivocation), conflict.describe_nar_hash_conflict())
    } else if platform.is_disputed_by(vote) {
        (VoteStatus::Dissent, Some(Reason::SignedDissent), None)
    } else if comparison.is_different(platform.compared_content(vote), platform) {
        let has_equal_images =
            comparison.consistent_contents.iter().all(|content| platform.has_config_of(*content));
        let detail = has_equal_images.then(|| "the image is equal, but the narHash differs".to_owned());
        (VoteStatus::Dissent, Some(Reason::ContentDiffers), detail)
    } else if let Some((reason, detail)) = &vote.rejection {
        (VoteStatus::Rejected, Some(*reason), Some(detail.clone()))
    } else if platform.is_approved_by(vote) {
        (VoteStatus::Counted, None, vote.note.map(str::to_owned))
    } else {
        (VoteStatus::Rejected, Some(Reason::OtherManifest), None)
    };

    let content = Some(vote.statement.build.content);
    BuilderVoteResult { status, reason, detail, content, is_full_vote: true }
}

/// How a provenance counts for one platform. It can only support a content on which full votes agree.
fn judge_provenance(
    provenance: &ProvenanceVote<'_>,
    platform: &JudgedPlatform<'_>,
    comparison: &ContentComparison<'_>,
) -> BuilderVoteResult {
    let ContentComparison { agreed, consistent_contents, .. } = comparison;
    let system = platform.system;
    let manifest = platform.manifest();

    // A provenance for another manifest may be about another image of the commit, with another content.
    let is_same_manifest = manifest == Some(provenance.statement.manifest);
    let nar_hash = if is_same_manifest { provenance.statement.nar_hash } else { None };
    let differing_nar_hash = nar_hash.filter(|signed_hash| {
        let differs = |(_, voted_hash): &ComparedContent| voted_hash.is_some_and(|hash| hash != *signed_hash);
        agreed.as_ref().map_or_else(|| consistent_contents.iter().any(differs), differs)
    });

    let (status, reason, detail) = if let Some(conflict) = comparison.find_conflict(provenance.builder) {
        (VoteStatus::Equivocation, Some(Reason::Equivocation), conflict.describe_nar_hash_conflict())
    } else if let Some(signed_hash) = differing_nar_hash {
        (
            VoteStatus::Dissent,
            Some(Reason::ContentDiffers),
            Some(format!("it signed the narHash {signed_hash}")),
        )
    } else if let Some((reason, detail)) = provenance.rejection_for_system(system) {
        (VoteStatus::Rejected, Some(reason), Some(detail))
    } else if !provenance.approves_manifest(system, manifest) {
        (VoteStatus::Rejected, Some(Reason::OtherManifest), None)
    } else if agreed.is_none() {
        (VoteStatus::Rejected, Some(Reason::UnboundAlone), None)
    } else {
        let both_notes = provenance.note.map(|note| format!("{PROVENANCE_NOTE}; {note}"));
        (VoteStatus::Counted, None, Some(both_notes.unwrap_or_else(|| PROVENANCE_NOTE.to_owned())))
    };

    BuilderVoteResult { status, reason, detail, content: None, is_full_vote: false }
}

/// The statements that count towards the quorum. `tally` has the most severe result of each builder, so one dissent or
/// conflict of a builder keeps all its statements from counting.
fn list_counted_votes<'a>(
    statements: &PlatformStatements<'a>,
    platform: &JudgedPlatform<'_>,
    comparison: &ContentComparison<'_>,
    tally: &PlatformTally<'_>,
) -> Vec<CountedVote<'a>> {
    let full_votes = statements.votes.iter().filter(|vote| {
        vote.rejection.is_none() && platform.is_approved_by(vote) && tally.is_counted(vote.builder)
    });
    let provenances = statements.provenances.iter().filter(|provenance| {
        comparison.agreed.is_some()
            && provenance.approves_manifest(platform.system, platform.manifest())
            && tally.is_counted(provenance.builder)
    });

    full_votes
        .map(|vote| CountedVote::from_vote(vote))
        .chain(provenances.map(|provenance| CountedVote::from_provenance(provenance)))
        .collect()
}

/// The content of the manifest that most builders approve. `None` if no builder approves it, or two contents
/// have equally many builders.
fn find_agreed_content(platform: &JudgedPlatform<'_>, votes: &[&Vote<'_>]) -> Option<ComparedContent> {
    let mut supporters: BTreeMap<ComparedContent, BTreeSet<&str>> = BTreeMap::new();
    for vote in votes {
        let content = platform.compared_content(vote);
        if platform.is_approved_by(vote) && vote.rejection.is_none() && platform.has_config_of(content) {
            supporters.entry(content).or_default().insert(&vote.builder.name);
        }
    }

    let largest = supporters.values().map(BTreeSet::len).max()?;
    let mut leading = supporters.iter().filter(|(_, builders)| builders.len() == largest);
    match (leading.next(), leading.next()) {
        (Some((part, _)), None) => Some(*part),
        _ => None,
    }
}

/// Sorts the results of one builder. Earlier fields take precedence. The last three make the order independent of the
/// order of the statements.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ResultSeverity<'a> {
    status: u8,
    /// If two results have the same status, a full vote has the more useful details.
    is_full_vote: bool,
    reason: Option<Reason>,
    detail: Option<&'a str>,
    content: Option<BuildContent>,
}

fn result_severity(result: &BuilderVoteResult) -> ResultSeverity<'_> {
    let status = match result.status {
        VoteStatus::Missing | VoteStatus::Rejected | VoteStatus::Waived => 0,
        VoteStatus::Counted => 1,
        VoteStatus::Dissent => 2,
        VoteStatus::Equivocation => 3,
    };

    ResultSeverity {
        status,
        is_full_vote: result.is_full_vote,
        reason: result.reason,
        detail: result.detail.as_deref(),
        content: result.content,
    }
}
