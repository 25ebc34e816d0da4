//! Properties of the decision, on generated policies, indexes and votes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::num::NonZeroU32;

use jiff::{SignedDuration, Timestamp};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_types::oci::{Digest, NixSystem, media_type};
use quorate_types::reason::Reason;

use super::vectors::{
    ForeignStatement, SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit,
    sample_key, sample_nar_hash,
};
use crate::attestation::{
    Attestation, BuildContent, BuildPredicate, BuildRemarks, BundleRejection, Provenance, Statement,
    StatementClaim,
};
use crate::policy::{
    ImageEvidence, ImageUnderCheck, Policy, PolicyError, ReleaseExpectations, Verdict, VerdictOutcome,
    VoteStatus, decide,
};
use crate::release_log::ReleaseRecord;

const REPOSITORY: &str = "ghcr.io/acme/app";
const SOURCE: &str = "https://git.example/app";
/// The platforms of an image. The last one is only used where no rule names it.
const PLATFORMS: [&str; 4] = ["linux/amd64", "linux/arm64", "linux/riscv64", "linux/s390x"];
/// Separates old votes from new ones: five minutes after the beginning of 1970.
const EPOCH: &str = "1970-01-01T00:05:00Z";
const OLD_VOTE_TIME: i64 = 100;
const NEW_VOTE_TIME: i64 = 400;
/// The index of a signer that is not a builder of the policy.
const UNKNOWN_SIGNER: usize = 9;

/// A policy, an index and votes, as plain numbers.
#[derive(Debug, Clone)]
struct DecisionScenario {
    /// The operator of each builder.
    builder_operators: Vec<usize>,
    /// The number of platforms that the policy requires.
    platform_count: usize,
    quorum: u32,
    fault: GeneratedIndexFault,
    expected_commit: Option<char>,
    votes: Vec<GeneratedVote>,
    unverified: Vec<UnverifiedStatement>,
}

/// A fault of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GeneratedIndexFault {
    None,
    PlatformMissing,
    PlatformExtra,
    ConfigAbsent,
    NotAnIndex,
}

/// A signed vote or dissent.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct GeneratedVote {
    signer: usize,
    /// The platform in the statement. `manifest_platform` is the platform whose manifest it names.
    system: usize,
    manifest_platform: usize,
    push_number: u32,
    is_dissent: bool,
    /// The numbers of the narHash and the configuration. 0 is the content of the manifest.
    nar_hash_number: u8,
    config_number: u8,
    commit: char,
    sequence: u64,
    /// Whether the statement names its own builder. `has_own_repository` is the same for the repository.
    has_own_builder_id: bool,
    has_own_repository: bool,
    /// The time of the signature: [`OLD_VOTE_TIME`] or [`NEW_VOTE_TIME`].
    signed_at: i64,
}

/// A statement that could not be verified.
#[derive(Debug, Clone)]
struct UnverifiedStatement {
    signer: Option<usize>,
    manifest_platform: usize,
    reason: Reason,
}

/// A signed provenance: a manifest, a commit, and possibly a narHash.
#[derive(Debug, Clone)]
struct GeneratedProvenance {
    signer: usize,
    manifest_platform: usize,
    push_number: u32,
    commit: char,
    /// The number of the narHash. Without one, the provenance does not name a system either.
    nar_hash_number: Option<u8>,
    has_own_builder_id: bool,
}

fn any_provenance() -> impl Strategy<Value = GeneratedProvenance> {
    let signer = prop_oneof![4 => 0..5_usize, 1 => Just(UNKNOWN_SIGNER)];
    let push = prop_oneof![5 => Just(1), 1 => Just(2_u32)];
    let commit = prop_oneof![4 => Just('a'), 1 => Just('b')];
    let nar = prop_oneof![5 => Just(None), 2 => Just(Some(0)), 1 => Just(Some(1))];
    (signer, 0..3_usize, push, commit, nar, prop::bool::weighted(0.9)).prop_map(
        |(signer, about, push, commit, nar, own_id)| GeneratedProvenance {
            signer,
            manifest_platform: about,
            push_number: push,
            commit,
            nar_hash_number: nar,
            has_own_builder_id: own_id,
        },
    )
}

impl GeneratedProvenance {
    fn to_attestation(&self) -> Attestation<Provenance> {
        let platform: quorate_types::oci::Platform = PLATFORMS[self.manifest_platform].parse().unwrap();
        let payload = ForeignStatement {
            kind: Provenance::TYPES[usize::from(self.nar_hash_number.is_some())],
            name: REPOSITORY,
            manifest: image_for_platform(self.manifest_platform, self.push_number).digest().to_hex(),
            commit: sample_commit(self.commit).to_string(),
            source: SOURCE,
            git_ref: "refs/heads/main",
            system: NixSystem::for_platform(&platform).unwrap().as_str(),
            nar_hash: sample_nar_hash(&format!(
                "{} of {}",
                self.nar_hash_number.unwrap_or_default(),
                self.manifest_platform
            ))
            .to_string(),
            builder: &if self.has_own_builder_id { builder_name(self.signer) } else { "somebody".to_owned() },
        }
        .payload();
        let bundle = Digest::of(format!("{self:?}").as_bytes());
        Attestation::unsigned_provenance(
            payload.as_bytes(),
            sample_key(&builder_name(self.signer)).into(),
            vec![timestamp_at(NEW_VOTE_TIME)],
            bundle,
        )
    }
}

/// Lines of a rule that accept other predicate types.
const UNBOUND_RULE_LINES: &str = "types = [\"https://slsa.dev/provenance/v1\", \"nix-seed/provenance\"]\nunbound = true\nsources = [\"git+https://git.example/app\"]";

fn honest_vote(signer: usize, platform: usize, commit: char, sequence: u64) -> GeneratedVote {
    GeneratedVote {
        signer,
        system: platform,
        manifest_platform: platform,
        push_number: 1,
        is_dissent: false,
        nar_hash_number: 0,
        config_number: 0,
        commit,
        sequence,
        has_own_builder_id: true,
        has_own_repository: true,
        signed_at: NEW_VOTE_TIME,
    }
}

/// Any statement by any signer.
fn any_vote() -> impl Strategy<Value = GeneratedVote> {
    let signer = prop_oneof![3 => 0..5_usize, 1 => Just(UNKNOWN_SIGNER)];
    let place = prop_oneof![4 => (0..3_usize).prop_map(|p| (p, p)), 1 => (0..4_usize, 0..4_usize)];
    let content = prop_oneof![1 => Just((0, 0)), 1 => (0..3_u8, 0..2_u8)];
    let group = prop_oneof![4 => Just(('a', 1)), 2 => Just(('b', 2)), 1 => Just(('a', 2))];
    (
        (signer, place, content, group),
        (prop_oneof![4 => Just(1), 1 => Just(2_u32)], prop::bool::weighted(0.15)),
        (
            prop::bool::weighted(0.9),
            prop::bool::weighted(0.9),
            prop_oneof![1 => Just(OLD_VOTE_TIME), 2 => Just(NEW_VOTE_TIME)],
        ),
    )
        .prop_map(|(what, (push, dissent), (own_id, own_name, at))| {
            let (signer, (system, about), (nar, config), (commit, sequence)) = what;
            GeneratedVote {
                signer,
                system,
                manifest_platform: about,
                push_number: push,
                is_dissent: dissent,
                nar_hash_number: nar,
                config_number: config,
                commit,
                sequence,
                has_own_builder_id: own_id,
                has_own_repository: own_name,
                signed_at: at,
            }
        })
}

fn any_unverified_statement() -> impl Strategy<Value = UnverifiedStatement> {
    const REASONS: &[Reason] = &[Reason::LogProof, Reason::TimestampInvalid, Reason::BundleMalformed];
    (prop::option::of(0..6_usize), 0..4_usize, prop::sample::select(REASONS)).prop_map(
        |(signer, about, reason)| UnverifiedStatement {
            signer: signer.map(|s| if s == 5 { UNKNOWN_SIGNER } else { s }),
            manifest_platform: about,
            reason,
        },
    )
}

/// Mostly honest builders that agree, with some noise.
fn any_scenario() -> impl Strategy<Value = DecisionScenario> {
    let fault = prop_oneof![
        12 => Just(GeneratedIndexFault::None),
        1 => Just(GeneratedIndexFault::PlatformMissing),
        1 => Just(GeneratedIndexFault::PlatformExtra),
        1 => Just(GeneratedIndexFault::ConfigAbsent),
        1 => Just(GeneratedIndexFault::NotAnIndex),
    ];
    let votes = || vec(prop::bool::weighted(0.75), 15);
    (
        (vec(0..4_usize, 2..=5), 1..=3_usize, 1..=4_u32, fault),
        (prop_oneof![4 => Just(None), 1 => Just(Some('a')), 1 => Just(Some('b'))]),
        (votes(), prop::option::weighted(0.3, votes())),
        (vec(any_vote(), 0..6), vec(any_unverified_statement(), 0..3)),
    )
        .prop_map(
            |((operators, platforms, need, fault), expected, (first, second), (noise, unproven))| {
                let mut signed = Vec::new();
                let groups = [(Some(first), 'a', 1), (second, 'b', 2)];
                for (votes, commit, sequence) in
                    groups.iter().filter_map(|(v, c, s)| Some((v.as_ref()?, *c, *s)))
                {
                    for (at, _) in votes.iter().enumerate().filter(|(_, voted)| **voted) {
                        let (signer, platform) = (at / 3, at % 3);
                        if signer < operators.len() && platform < platforms {
                            signed.push(honest_vote(signer, platform, commit, sequence));
                        }
                    }
                }
                signed.extend(noise);
                let distinct = operators.iter().collect::<BTreeSet<_>>().len();
                let need = need.min(u32::try_from(distinct).unwrap());
                DecisionScenario {
                    builder_operators: operators,
                    platform_count: platforms,
                    quorum: need,
                    fault,
                    expected_commit: expected,
                    votes: signed,
                    unverified: unproven,
                }
            },
        )
}

impl DecisionScenario {
    fn is_known_signer(&self, signer: usize) -> bool {
        signer < self.builder_operators.len()
    }

    fn policy(&self) -> Policy {
        self.policy_with("", None, "").unwrap()
    }

    /// The policy with another line in its rule, one compromised builder, and tables at its end.
    fn policy_with(
        &self,
        rule: &str,
        compromised: Option<usize>,
        tables: &str,
    ) -> Result<Policy, PolicyError> {
        let mut text = format!(
            "version = 1\n[[image]]\nrepository = {REPOSITORY:?}\nplatforms = {:?}\nquorum = {}\n{rule}\n",
            &PLATFORMS[..self.platform_count],
            self.quorum
        );
        for (builder, operator) in self.builder_operators.iter().enumerate() {
            let _ = write!(
                text,
                "[[builder]]\nname = \"b{builder}\"\noperator = \"o{operator}\"\nkey = \"b{builder}.pub\"\n"
            );
            if compromised == Some(builder) {
                text.push_str("revoked = \"compromised\"\n");
            }
        }
        text.push_str(tables);
        Policy::parse(&text, |path| {
            Ok(sample_key(path.strip_suffix(".pub").unwrap_or_default()).to_pem().into_bytes())
        })
    }

    /// The platforms of the index.
    fn index_platforms(&self) -> Vec<usize> {
        match self.fault {
            GeneratedIndexFault::PlatformMissing => (1..self.platform_count).collect(),
            GeneratedIndexFault::PlatformExtra => {
                (0..self.platform_count).chain([PLATFORMS.len() - 1]).collect()
            }
            _ => (0..self.platform_count).collect(),
        }
    }

    fn candidate(&self) -> ImageUnderCheck {
        let images: Vec<_> =
            self.index_platforms().iter().map(|p| (PLATFORMS[*p], image_for_platform(*p, 1))).collect();
        let entries: Vec<_> = images
            .iter()
            .map(|(stated, image)| {
                let mut entry = descriptor_json(media_type::MANIFEST, &image.manifest);
                entry["platform"] = platform_json(stated);
                entry
            })
            .collect();
        let stated = if self.fault == GeneratedIndexFault::NotAnIndex {
            media_type::MANIFEST
        } else {
            media_type::INDEX
        };
        let mut candidate =
            ImageUnderCheck::from_manifest_bytes(REPOSITORY.parse().unwrap(), stated, index_bytes(&entries));
        for (at, descriptor) in candidate.manifest_descriptors().to_vec().into_iter().enumerate() {
            let image = &images[at].1;
            candidate.add_manifest(&descriptor, Some(image.manifest.clone()));
            let absent = at == 0 && self.fault == GeneratedIndexFault::ConfigAbsent;
            candidate.add_config(&descriptor, (!absent).then_some(&image.config[..]));
        }
        candidate
    }

    fn evidence(&self) -> ImageEvidence {
        ImageEvidence {
            attestations: self.votes.iter().map(|vote| vote.to_attestation(0)).collect(),
            rejections: self.unverified.iter().map(UnverifiedStatement::to_rejection).collect(),
            ..ImageEvidence::default()
        }
    }

    fn decide(&self, evidence: &ImageEvidence) -> Verdict {
        self.decide_with_quorum(evidence, None)
    }

    fn decide_with_policy(&self, policy: &Policy, evidence: &ImageEvidence) -> Verdict {
        let expected = ReleaseExpectations {
            commit: self.expected_commit.map(sample_commit),
            ..ReleaseExpectations::default()
        };
        decide(policy, &self.candidate(), evidence, timestamp_at(1_000), &expected)
    }

    fn decide_with_quorum(&self, evidence: &ImageEvidence, quorum: Option<u32>) -> Verdict {
        let quorum = quorum.and_then(NonZeroU32::new);
        let expected = ReleaseExpectations {
            commit: self.expected_commit.map(sample_commit),
            quorum,
            ..ReleaseExpectations::default()
        };
        decide(&self.policy(), &self.candidate(), evidence, timestamp_at(1_000), &expected)
    }

    /// Whether there is a quorum. This counts the votes without the code under test.
    fn has_quorum(&self) -> bool {
        let groups: BTreeSet<_> = self.votes.iter().map(|vote| (vote.commit, vote.sequence)).collect();
        self.fault == GeneratedIndexFault::None
            && groups
                .into_iter()
                .filter(|(commit, _)| self.expected_commit.is_none_or(|expected| expected == *commit))
                .any(|group| self.is_group_approved(group))
    }

    fn is_group_approved(&self, group: (char, u64)) -> bool {
        let present = self.index_platforms();
        let votes: Vec<&GeneratedVote> = self
            .votes
            .iter()
            .filter(|s| {
                self.is_known_signer(s.signer) && s.has_own_repository && (s.commit, s.sequence) == group
            })
            .collect();
        let mut contents: BTreeMap<(usize, usize), BTreeSet<_>> = BTreeMap::new();
        for vote in &votes {
            contents.entry((vote.signer, vote.system)).or_default().insert(vote.content());
        }
        let equivocates = contents.values().any(|contents| contents.len() > 1);
        !equivocates
            && present.iter().all(|platform| {
                let platform_votes: Vec<_> = votes.iter().filter(|vote| vote.system == *platform).collect();
                let operators: BTreeSet<_> = platform_votes
                    .iter()
                    .filter(|vote| {
                        vote.has_own_builder_id
                            && vote.manifest_platform == *platform
                            && vote.push_number == 1
                    })
                    .map(|vote| self.builder_operators[vote.signer])
                    .collect();
                // A dissent about another manifest, with the content of this one, does not dispute this
                // manifest.
                let has_index_config = |vote: &&&GeneratedVote| {
                    vote.content().config_digest == image_for_platform(*platform, 1).config_digest()
                };
                let disputed = votes.iter().any(|vote| {
                    vote.is_dissent && vote.manifest_platform == *platform && vote.push_number == 1
                });
                let content: BTreeSet<_> = platform_votes.iter().map(|vote| vote.content()).collect();
                operators.len() >= self.quorum as usize
                    && content.len() == 1
                    && platform_votes.iter().all(has_index_config)
                    && !disputed
            })
    }
}

/// The image for a platform.
fn image_for_platform(platform: usize, push: u32) -> SamplePlatformImage {
    SamplePlatformImage::new(&format!("app-{platform}"), push, PLATFORMS[platform])
}

fn builder_name(signer: usize) -> String {
    format!("b{signer}")
}

fn timestamp_at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

impl GeneratedVote {
    fn content(&self) -> BuildContent {
        let nar_hash = sample_nar_hash(&format!("{} of {}", self.nar_hash_number, self.system));
        let config_digest = match self.config_number {
            0 => image_for_platform(self.system, 1).config_digest(),
            other => Digest::of(format!("configuration {other} of {}", self.system).as_bytes()),
        };
        BuildContent { nar_hash, config_digest }
    }

    /// The statement, signed `delay_seconds` seconds later and in another bundle.
    fn to_attestation(&self, delay_seconds: i64) -> Attestation {
        let about = image_for_platform(self.manifest_platform, self.push_number).digest();
        let content = self.content();
        let system: NixSystem =
            PLATFORMS[self.system].parse().map(|p| NixSystem::for_platform(&p).unwrap()).unwrap();
        let (claim, subject) = if self.is_dissent {
            (StatementClaim::Dissent { disputes: about }, content.config_digest)
        } else {
            (StatementClaim::Build, about)
        };
        let statement = Statement {
            name: if self.has_own_repository { REPOSITORY } else { "ghcr.io/acme/other" }.parse().unwrap(),
            subject,
            claim,
            build: BuildPredicate {
                commit: sample_commit(self.commit),
                system,
                content,
                builder: if self.has_own_builder_id {
                    builder_name(self.signer)
                } else {
                    "somebody".to_owned()
                },
                sequence: self.sequence,
                source_uri: Some(format!("git+{SOURCE}")),
                git_ref: None,
                target: None,
                remarks: BuildRemarks::default(),
            },
        };
        let at = timestamp_at(self.signed_at) + SignedDuration::from_secs(delay_seconds);
        let bundle = Digest::of(format!("{delay_seconds} {self:?}").as_bytes());
        Attestation::unsigned(statement, sample_key(&builder_name(self.signer)).into(), vec![at], bundle)
    }
}

impl UnverifiedStatement {
    fn to_rejection(&self) -> BundleRejection {
        BundleRejection {
            bundle: Digest::of(format!("{self:?}").as_bytes()),
            reason: self.reason,
            detail: self.reason.text().to_owned(),
            signer: self.signer.map(|signer| sample_key(&builder_name(signer)).into()),
            manifest: Some(image_for_platform(self.manifest_platform, 1).digest()),
        }
    }
}

fn debug_verdict(verdict: &Verdict) -> String {
    format!("{verdict:#?}")
}

fn is_approved(verdict: &Verdict) -> bool {
    matches!(verdict.outcome, VerdictOutcome::Met(_))
}

/// The outcome, and how many operators agree on each platform.
fn outcome_and_counts(verdict: &Verdict) -> (&'static str, Vec<usize>) {
    (verdict.outcome.as_str(), verdict.platforms.iter().map(|row| row.have).collect())
}

/// The rows of the verdict, with all cells.
fn debug_platform_rows(verdict: &Verdict) -> String {
    format!("{:#?}", verdict.platforms)
}

/// If the judged group has exactly the required number of operators on its first platform: the votes of this
/// group, and one of these operators.
fn find_exact_quorum(scenario: &DecisionScenario, verdict: &Verdict) -> Option<(DecisionScenario, usize)> {
    let group = verdict.group.as_ref().filter(|_| is_approved(verdict))?;
    let row = verdict.platforms.first().filter(|row| row.have == row.need)?;
    let counted = row.cells.iter().position(|cell| cell.status == VoteStatus::Counted)?;
    let mut one_group = scenario.clone();
    one_group
        .votes
        .retain(|vote| sample_commit(vote.commit) == group.commit && vote.sequence == group.sequence);
    Some((one_group, scenario.builder_operators[counted]))
}

proptest! {
    // The group `histories` of the gate raises the number of cases with `PROPTEST_CASES`.
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_order_of_votes_does_not_matter(
        (world, votes, unproven) in any_scenario().prop_flat_map(|world| {
            let votes = Just(world.votes.clone()).prop_shuffle();
            let unproven = Just(world.unverified.clone()).prop_shuffle();
            (Just(world), votes, unproven)
        })
    ) {
        let shuffled = DecisionScenario { votes, unverified: unproven, ..world.clone() };
        prop_assert_eq!(
            debug_verdict(&world.decide(&world.evidence())),
            debug_verdict(&shuffled.decide(&shuffled.evidence()))
        );
    }

    #[test]
    fn statements_of_strangers_do_not_change_the_verdict(world in any_scenario()) {
        let mut clean = world.clone();
        clean.votes.retain(|vote| world.is_known_signer(vote.signer));
        clean.unverified.clear();
        prop_assert_eq!(
            outcome_and_counts(&world.decide(&world.evidence())),
            outcome_and_counts(&clean.decide(&clean.evidence()))
        );
    }

    #[test]
    fn an_independent_count_gives_the_same_verdict(world in any_scenario()) {
        let verdict = world.decide(&world.evidence());
        prop_assert!(world.has_quorum() || !is_approved(&verdict), "{}", debug_verdict(&verdict));
        // A dissent about a platform that the index lacks can still prevent an approval.
        let left_out = world.votes.iter().any(|vote| vote.system >= world.platform_count);
        prop_assert!(is_approved(&verdict) || !world.has_quorum() || left_out, "{}", debug_verdict(&verdict));
        if let VerdictOutcome::Met(approval) = &verdict.outcome {
            let judged = world.votes.iter().find(|s| {
                sample_commit(s.commit) == *approval.commit() && s.sequence == approval.sequence()
            });
            prop_assert!(judged.is_some_and(|s| world.is_group_approved((s.commit, s.sequence))));
            prop_assert_eq!(approval.digest(), world.candidate().digest());
            for row in &verdict.platforms {
                let operators: BTreeSet<_> = row
                    .cells
                    .iter()
                    .filter(|cell| cell.status == VoteStatus::Counted)
                    .map(|cell| &cell.operator)
                    .collect();
                prop_assert!(operators.len() >= world.quorum as usize);
                prop_assert_eq!(operators.len(), row.have);
            }
            let release = ReleaseRecord::from_verdict(&verdict).expect("what is agreed on has a record");
            prop_assert_eq!(release.index_digest(), approval.digest());
            prop_assert_eq!(ReleaseRecord::parse(&release.to_bytes()), Ok(release));
        }
    }

    #[test]
    fn an_exact_quorum_less_one_operator_is_short(world in any_scenario()) {
        if let Some((mut alone, operator)) = find_exact_quorum(&world, &world.decide(&world.evidence())) {
            prop_assert!(is_approved(&alone.decide(&alone.evidence())));
            let operators = alone.builder_operators.clone();
            let leaves = |s: &GeneratedVote| operators.get(s.signer) == Some(&operator) && s.system == 0;
            alone.votes.retain(|vote| !leaves(vote));
            prop_assert_eq!(alone.decide(&alone.evidence()).outcome.as_str(), "short");
        }
    }

    #[test]
    fn a_higher_quorum_never_approves_more(world in any_scenario(), quorum in 1..6_u32) {
        let evidence = world.evidence();
        let (one, raised) = (world.decide(&evidence), world.decide_with_quorum(&evidence, Some(quorum)));
        prop_assert!(is_approved(&one) || !is_approved(&raised));
        let enough = one.platforms.iter().all(|row| row.have >= quorum as usize);
        if is_approved(&one) && enough {
            prop_assert!(is_approved(&raised));
        }
        prop_assert!(raised.platforms.iter().all(|row| row.need == quorum.max(world.quorum) as usize));
    }

    #[test]
    fn age_limits_never_approve_more(world in any_scenario()) {
        let evidence = world.evidence();
        let plain = world.decide(&evidence);
        for rule in [format!("epoch = {EPOCH}"), "verify_max_age = \"700s\"".to_owned()] {
            let policy = world.policy_with(&rule, None, "").unwrap();
            let ruled = world.decide_with_policy(&policy, &evidence);
            // Votes that the age limit rejects can still be a dissent, so the verdict without the limit must
            // be `met` too.
            prop_assert!(is_approved(&plain) || !is_approved(&ruled), "{}", debug_verdict(&ruled));
            let mut young = world.clone();
            young.votes.retain(|vote| vote.signed_at == NEW_VOTE_TIME);
            prop_assert!(young.has_quorum() || !is_approved(&ruled), "{}", debug_verdict(&ruled));
            if world.votes.iter().all(|vote| vote.signed_at == NEW_VOTE_TIME) {
                prop_assert_eq!(outcome_and_counts(&plain), outcome_and_counts(&ruled));
            }
        }
    }

    #[test]
    fn hear_all_never_approves_more(world in any_scenario()) {
        let evidence = world.evidence();
        let plain = world.decide(&evidence);
        let all = world.decide_with_policy(&world.policy_with("hear_all = true", None, "").unwrap(), &evidence);
        prop_assert!(is_approved(&plain) || !is_approved(&all));
        if let Some(group) = all.group.as_ref().filter(|_| is_approved(&all)) {
            for builder in 0..world.builder_operators.len() {
                let spoke = |platform: usize| world.votes.iter().any(|vote| {
                    vote.signer == builder && vote.system == platform && vote.has_own_repository
                        && sample_commit(vote.commit) == group.commit && vote.sequence == group.sequence
                });
                prop_assert!((0..world.platform_count).all(spoke), "b{} is silent", builder);
            }
        }
    }

    #[test]
    fn a_compromised_builder_counts_as_absent(world in any_scenario(), builder in 0..5_usize) {
        // The policy is invalid if the other builders cannot reach the quorum.
        if let Ok(policy) = world.policy_with("", Some(builder), "") {
            let mut without = world.clone();
            without.votes.retain(|vote| vote.signer != builder);
            let verdict = world.decide_with_policy(&policy, &world.evidence());
            prop_assert_eq!(outcome_and_counts(&verdict), outcome_and_counts(&without.decide(&without.evidence())));
            prop_assert!(without.has_quorum() || !is_approved(&verdict));
        }
    }

    #[test]
    fn a_waived_statement_counts_as_absent(world in any_scenario(), which in any::<prop::sample::Index>()) {
        if !world.votes.is_empty() {
            let statement = which.get(&world.votes).to_attestation(0).payload_digest();
            let waiver = |until: &str| {
                let tables =
                    format!("[[waive]]\nstatement = \"{statement}\"\nreason = \"r\"\nuntil = {until}\n");
                world.policy_with("", None, &tables).unwrap()
            };
            let mut without = world.clone();
            without.votes.retain(|vote| vote.to_attestation(0).payload_digest() != statement);
            let verdict = world.decide_with_policy(&waiver("2000-01-01T00:00:00Z"), &world.evidence());
            prop_assert_eq!(outcome_and_counts(&verdict), outcome_and_counts(&without.decide(&without.evidence())));
            prop_assert!(without.has_quorum() || !is_approved(&verdict));
            let over = world.decide_with_policy(&waiver(EPOCH), &world.evidence());
            prop_assert_eq!(outcome_and_counts(&over), outcome_and_counts(&world.decide(&world.evidence())));
        }
    }

    #[test]
    fn repeated_statements_do_not_change_the_verdict(world in any_scenario()) {
        let evidence = world.evidence();
        let once = world.decide(&evidence);
        let mut twice = evidence.clone();
        twice.attestations.extend(evidence.attestations.clone());
        twice.rejections.extend(evidence.rejections.clone());
        prop_assert_eq!(debug_verdict(&once), debug_verdict(&world.decide(&twice)));
        // A second run signs the same statements at another time, in other bundles.
        let mut again = evidence;
        again.attestations.extend(world.votes.iter().map(|vote| vote.to_attestation(60)));
        let again = world.decide(&again);
        prop_assert_eq!(outcome_and_counts(&once), outcome_and_counts(&again));
        prop_assert_eq!(debug_platform_rows(&once), debug_platform_rows(&again));
    }

    #[test]
    fn provenances_support_full_votes_and_hide_no_dissent(
        (world, signed, shuffled) in (any_scenario(), vec(any_provenance(), 0..12))
            .prop_flat_map(|(world, signed)| (Just(world), Just(signed.clone()), Just(signed).prop_shuffle()))
    ) {
        let with = |signed: &[GeneratedProvenance]| {
            let provenances = signed.iter().map(GeneratedProvenance::to_attestation).collect();
            ImageEvidence { provenances, ..world.evidence() }
        };
        let policy = world.policy_with(UNBOUND_RULE_LINES, None, "").unwrap();
        let plain = world.decide(&world.evidence());
        // Other predicate types do not count unless the policy names them.
        prop_assert_eq!(outcome_and_counts(&plain), outcome_and_counts(&world.decide(&with(&signed))));
        let verdict = world.decide_with_policy(&policy, &with(&signed));
        prop_assert_eq!(debug_verdict(&verdict), debug_verdict(&world.decide_with_policy(&policy, &with(&shuffled))));
        let known: Vec<GeneratedProvenance> = signed.iter().filter(|one| world.is_known_signer(one.signer)).cloned().collect();
        prop_assert_eq!(outcome_and_counts(&verdict), outcome_and_counts(&world.decide_with_policy(&policy, &with(&known))));
        if let Some(group) = verdict.group.as_ref().filter(|_| is_approved(&verdict)) {
            let of = |vote: &&GeneratedVote| sample_commit(vote.commit) == group.commit && vote.sequence == group.sequence;
            // Every platform has a full vote, and a dissent in the full votes is not hidden.
            for platform in 0..world.platform_count {
                let full = world.votes.iter().filter(of).any(|vote| {
                    world.is_known_signer(vote.signer) && vote.manifest_platform == platform && vote.push_number == 1 && !vote.is_dissent
                });
                prop_assert!(full, "{}", debug_verdict(&verdict));
            }
            let mut alone = world.clone();
            alone.votes.retain(|vote| of(&vote));
            let word = alone.decide(&alone.evidence()).outcome.as_str();
            prop_assert!(matches!(word, "met" | "short"), "{}", word);
            // The sequence is only confirmed if full votes alone are a quorum.
            let ordered = verdict.approval().is_some_and(crate::policy::Approval::is_sequence_confirmed);
            prop_assert!(!ordered || word == "met");
            for row in &verdict.platforms {
                let operators: BTreeSet<_> = row
                    .cells
                    .iter()
                    .filter(|cell| cell.status == VoteStatus::Counted)
                    .map(|cell| &cell.operator)
                    .collect();
                prop_assert_eq!(operators.len(), row.have);
                prop_assert!(row.have >= world.quorum as usize);
            }
        }
    }

    #[test]
    fn provenances_cannot_replace_a_release_that_full_votes_approve(
        world in any_scenario(), signed in vec(any_provenance(), 0..12), voter in 0..5_usize, again in any::<bool>()
    ) {
        let policy = world.policy_with(UNBOUND_RULE_LINES, None, "").unwrap();
        let plain = world.decide_with_policy(&policy, &world.evidence());
        let mut more = world.clone();
        // One vote for a newer build, of the same commit or another one. It has no quorum by itself.
        let commit = if again { 'a' } else { 'c' };
        more.votes.extend((0..world.platform_count).map(|platform| honest_vote(voter, platform, commit, 9)));
        let agreeing = signed.iter().filter(|one| one.nar_hash_number.is_none()).cloned();
        let of_that = agreeing.clone().map(|one| GeneratedProvenance { commit, ..one });
        let provenances = agreeing.chain(of_that).map(|one| one.to_attestation()).collect();
        let verdict = world.decide_with_policy(&policy, &ImageEvidence { provenances, ..more.evidence() });
        if is_approved(&plain) && world.quorum > 1 {
            prop_assert_eq!(&plain.group, &verdict.group, "{}", debug_verdict(&verdict));
            prop_assert!(verdict.approval().is_some_and(crate::policy::Approval::is_sequence_confirmed));
        }
    }

    #[test]
    fn one_builder_cannot_assign_provenances_to_its_build(world in any_scenario(), signed in vec(any_provenance(), 1..12)) {
        // If the full votes for a commit are for several builds, provenances for this commit never count.
        let policy = world.policy_with(UNBOUND_RULE_LINES, None, "").unwrap();
        let mut more = world.clone();
        more.votes.extend(['a', 'b'].map(|commit| honest_vote(0, 0, commit, 8)));
        more.votes.extend(['a', 'b'].map(|commit| honest_vote(0, 0, commit, 9)));
        let agreeing = signed.iter().filter(|one| one.nar_hash_number.is_none());
        let provenances = agreeing.map(GeneratedProvenance::to_attestation).collect();
        let verdict = world.decide_with_policy(&policy, &ImageEvidence { provenances, ..more.evidence() });
        let alone = world.decide_with_policy(&policy, &more.evidence());
        prop_assert_eq!(outcome_and_counts(&alone), outcome_and_counts(&verdict));
    }

    #[test]
    fn every_cell_has_its_reason(world in any_scenario()) {
        let verdict = world.decide(&world.evidence());
        for row in &verdict.platforms {
            prop_assert_eq!(row.cells.len(), world.builder_operators.len());
            for cell in &row.cells {
                let silent = matches!(cell.status, VoteStatus::Counted | VoteStatus::Missing);
                prop_assert_eq!(cell.reason.is_none(), silent, "{:?}", cell);
                prop_assert_eq!(cell.detail.is_none(), silent, "{:?}", cell);
            }
        }
        let refused = verdict.outcome.as_str() == "refused";
        prop_assert_eq!(refused, !verdict.refusals.is_empty());
        prop_assert_eq!(refused, world.fault != GeneratedIndexFault::None);
    }
}

/// The generated cases reach every outcome, and exact quorums. So none of the properties above is trivial.
#[test]
fn generated_cases_reach_every_outcome() {
    let mut runner = TestRunner::deterministic();
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    for _ in 0..1_000 {
        let world = any_scenario().new_tree(&mut runner).unwrap().current();
        let verdict = world.decide(&world.evidence());
        *seen.entry(verdict.outcome.as_str()).or_default() += 1;
        if find_exact_quorum(&world, &verdict).is_some() {
            *seen.entry("met exactly").or_default() += 1;
        }
        if verdict.group.is_some()
            && world.votes.iter().any(|vote| vote.commit == 'b')
            && is_approved(&verdict)
        {
            *seen.entry("met among several groups").or_default() += 1;
        }
    }
    let all =
        ["met", "met exactly", "met among several groups", "short", "dissent", "equivocation", "refused"];
    for outcome in all {
        assert!(seen.get(outcome).is_some_and(|n| *n >= 20), "{outcome} is rare: {seen:?}");
    }
}

/// One bundle can be rejected with several details. Their order must not affect the verdict.
#[test]
fn ignored_statements_have_a_fixed_order() {
    let world = DecisionScenario {
        builder_operators: vec![0, 1],
        platform_count: 1,
        quorum: 1,
        fault: GeneratedIndexFault::None,
        expected_commit: None,
        votes: vec![],
        unverified: vec![],
    };
    let rejection = |detail: &str| BundleRejection {
        bundle: Digest::of(b"bundle"),
        reason: Reason::BundleManifest,
        detail: detail.to_owned(),
        signer: None,
        manifest: None,
    };
    let judge = |details: [&str; 3]| {
        let rejections = details.map(rejection).to_vec();
        debug_verdict(&world.decide(&ImageEvidence { rejections, ..ImageEvidence::default() }))
    };
    assert_eq!(judge(["one", "other", "one"]), judge(["other", "one", "one"]));
}
