//! Follows the advice of verdicts, under generated policies and under the shipped ones.
//!
//! If a verdict names builders, their votes for the judged build must approve it. If it calls the quorum unreachable, the votes
//! of all builders must not, neither now nor later.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use quorate_types::oci::{Digest, NixSystem, media_type};

use super::random::SeededRng;
use super::samples::sample_time;
use super::vectors::{
    ForeignStatement, SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit,
    sample_key, sample_nar_hash,
};
use crate::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, PublicKey, Statement,
    StatementClaim,
};
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::model::OptionalVoteField;
use crate::policy::{
    Builder, DecisionInput, ImageEvidence, ImageRule, ImageUnderCheck, Policy, ReleaseExpectations, Verdict,
    VerdictPurpose,
};
use crate::unread_votes::is_pending;

const SEQUENCE: u64 = 100;
const GIT_TAG: &str = "refs/tags/v1.4.2";
const MONTH: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Each entry is a chance in percent, and the lines of an `[[image]]` from which one is drawn.
const IMAGE_FIELDS: &[(usize, &[&str])] = &[
    (
        100,
        &[
            "quorum = 1",
            "quorum = 2",
            "quorum = 2",
            "quorum = 3",
            "environments = { staging = 1, production = 2 }",
        ],
    ),
    (100, &["platforms = ['linux/amd64']", "platforms = ['linux/amd64', 'linux/arm64']"]),
    (
        50,
        &[
            "distinct_by = 'jurisdiction'",
            "distinct_by = 'issuer'",
            "distinct_by = ['organisation', 'infrastructure']",
        ],
    ),
    (25, &["hear_all = true"]),
    (15, &["min_sequence = 100", "min_sequence = 101"]),
    (
        15,
        &[
            "since = { 'linux/riscv64' = 100 }",
            "since = { 'linux/riscv64' = 101 }",
            "optional = ['linux/riscv64']",
        ],
    ),
    (50, &["refs = ['main']", "refs = ['v*']", "refs = ['refs/heads/main', 'refs/tags/v*']"]),
    (40, &["targets = ['app']", "targets = ['app', 'cuda']"]),
    (30, &["sources = ['git+https://git.example/app']"]),
    (20, &["names = ['ghcr.io/acme/origin']"]),
    (30, &["required_fields = ['builtAt']", "required_fields = ['target', 'ref', 'sourceUri']"]),
    (30, &["max_age = '7d'"]),
    (30, &["verify_max_age = '7d'"]),
    (15, &["epoch = 2025-12-20T00:00:00Z", "epoch = 2026-01-10T00:00:00Z"]),
    (30, &["agree = 'image'"]),
    (20, &["types = ['https://slsa.dev/provenance/v1']\nunbound = true"]),
    (30, &["tag = [{ name = '{version}', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]"]),
];

const BUILDER_FIELDS: &[(usize, &[&str])] = &[
    (100, &["operator = 'NAME'", "operator = 'NAME'", "operator = 'shared'"]),
    (100, &["jurisdiction = 'US'", "jurisdiction = 'CH'", "jurisdiction = 'JP'"]),
    (100, &["organisation = 'NAME'", "organisation = 'holding'"]),
    (100, &["infrastructure = 'NAME'", "infrastructure = 'cloud'"]),
    (15, &["systems = ['x86_64-linux']", "systems = ['aarch64-linux']"]),
    (10, &["revoked = 'compromised'", "revoked = { from = 2025-12-20T00:00:00Z }"]),
    (
        100,
        &[
            "key = 'NAME.pub'",
            "key = 'NAME.pub'",
            "key = 'NAME.pub'",
            "keys = [{ key = 'NAME.pub', revoked = 'compromised' }, { key = 'NAME-new.pub' }]",
            "keys = [{ key = 'NAME.pub', until = 2025-12-20T00:00:00Z }]",
            "keys = [{ key = 'NAME.pub', from = 2026-01-10T00:00:00Z }]",
        ],
    ),
];

/// The fields in which two variants differ.
const VARIANT_FIELDS: &[(usize, &[&str])] = &[
    (100, &["quorum = 2", "quorum = 3"]),
    (25, &["hear_all = true"]),
    (25, &["min_sequence = 101"]),
    (25, &["since = { 'linux/riscv64' = 100 }"]),
    (25, &["distinct_by = 'jurisdiction'"]),
    (15, &["epoch = 2026-01-10T00:00:00Z"]),
];

fn draw_lines(fields: &[(usize, &[&str])], rng: &mut SeededRng) -> String {
    let drawn: Vec<_> = fields.iter().filter(|(chance, _)| rng.chance_percent(*chance)).collect();
    drawn.iter().map(|(_, lines)| rng.pick_one(lines)).collect::<Vec<_>>().join("\n")
}

fn generate_builders(count: usize, rng: &mut SeededRng) -> String {
    let mut text = String::new();
    for name in (0..count).map(|number| format!("builder{number}")) {
        let lines = draw_lines(BUILDER_FIELDS, rng).replace("NAME", &name);
        let _ = writeln!(text, "[[builder]]\nname = '{name}'\n{lines}");
    }
    text
}

fn generate_policy(rng: &mut SeededRng) -> String {
    let builders = 2 + rng.next_below(4);
    let image = draw_lines(IMAGE_FIELDS, rng);
    format!(
        "version = 1\n[[image]]\nrepository = 'ghcr.io/acme/app'\n{image}\n{}",
        generate_builders(builders, rng)
    )
}

/// A policy in which a sample key stands for each key and certificate.
fn load_policy(text: &str) -> Option<Policy> {
    let mut policy = Policy::parse(text, |path| Ok(sample_key(path).to_pem().into_bytes())).ok()?;
    for builder in &mut policy.builders {
        for (number, credential) in builder.credentials.iter_mut().enumerate() {
            credential.may_sign = AcceptedSigner::Key(derive_key(&builder.name, number));
        }
    }
    Some(policy)
}

fn derive_key(builder: &str, number: usize) -> PublicKey {
    sample_key(&format!("{builder} {number}"))
}

fn build_image(system: NixSystem) -> SamplePlatformImage {
    SamplePlatformImage::new("app", 1, &system.platform().to_string())
}

/// A request for an image that has the required platforms of a rule, and some votes.
struct Trial<'a> {
    policy: &'a Policy,
    rule: &'a ImageRule,
    candidate: ImageUnderCheck,
    evidence: ImageEvidence,
    expected: ReleaseExpectations,
}

impl<'a> Trial<'a> {
    fn generate(policy: &'a Policy, rule: &'a ImageRule, rng: &mut SeededRng) -> Self {
        let entries = rule.required.iter().map(|(platform, system)| {
            let mut entry = descriptor_json(media_type::MANIFEST, &build_image(*system).manifest);
            entry["platform"] = platform_json(&platform.to_string());
            entry
        });
        let repository = rule.repository().replace('*', "app").parse().unwrap();
        let index = index_bytes(&entries.collect::<Vec<_>>());
        let mut candidate = ImageUnderCheck::from_manifest_bytes(repository, media_type::INDEX, index);
        for (child, system) in candidate.manifest_descriptors().to_vec().iter().zip(rule.required.values()) {
            let image = build_image(*system);
            candidate.add_manifest(child, Some(image.manifest));
            candidate.add_config(child, Some(&image.config));
        }

        let expected = ReleaseExpectations {
            purpose: if rng.chance_percent(70) {
                VerdictPurpose::Promote(Vec::new())
            } else {
                VerdictPurpose::Verify
            },
            commit: rng.chance_percent(50).then(|| sample_commit('a')),
            ..ReleaseExpectations::default()
        };
        let mut trial = Self { policy, rule, candidate, evidence: ImageEvidence::default(), expected };
        for (builder, system) in trial.list_voters() {
            if rng.chance_percent(40) {
                trial.add_earlier_vote(builder, system, rng);
            }
        }
        trial
    }

    fn list_voters(&self) -> Vec<(&'a Builder, NixSystem)> {
        let builders = self.policy.builders().iter();
        builders
            .flat_map(|builder| self.rule.required.values().map(move |system| (builder, *system)))
            .collect()
    }

    /// The statement of a builder that knows the rule.
    fn state_build(&self, builder: &Builder, system: NixSystem) -> Statement {
        let rule = self.rule;
        let image = build_image(system);
        let mut refs = [GIT_TAG, "refs/heads/main", "refs/heads/master"].into_iter();

        let build = BuildPredicate {
            commit: sample_commit('a'),
            system,
            content: BuildContent { nar_hash: sample_nar_hash("app"), config_digest: image.config_digest() },
            builder: builder.name.clone(),
            sequence: SEQUENCE,
            source_uri: Some(
                rule.sources.first().map_or("git+https://git.example/app", String::as_str).to_owned(),
            ),
            git_ref: refs.find(|name| rule.allows_ref(Some(name))).map(str::to_owned),
            target: Some(rule.targets.last().map_or("app", String::as_str).to_owned()),
            remarks: BuildRemarks { built_at: Some(sample_time()), ..BuildRemarks::default() },
        };
        let name = rule.accepted_names().first().unwrap_or(self.candidate.repository()).clone();
        Statement { name, subject: image.digest(), claim: StatementClaim::Build, build }
    }

    fn add_earlier_vote(&mut self, builder: &Builder, system: NixSystem, rng: &mut SeededRng) {
        let mut statement = self.state_build(builder, system);
        let build = &mut statement.build;
        match rng.next_below(16) {
            0 | 1 => build.git_ref = Some("refs/heads/main".to_owned()),
            2 => build.git_ref = None,
            3 => build.target = None,
            4 => build.target = Some("debug".to_owned()),
            5 => build.remarks = BuildRemarks::default(),
            6 => build.sequence += 1,
            7 => build.commit = sample_commit('b'),
            8 | 9 => build.target = Some("app".to_owned()),
            _ => {}
        }

        let key = derive_key(&builder.name, 0).into();
        let times = vec![if rng.chance_percent(40) { sample_time() - MONTH } else { sample_time() }];
        let bundle = Digest::of(b"an earlier bundle");
        match self.rule.types.first().filter(|_| rng.chance_percent(40)) {
            None => self.evidence.attestations.push(Attestation::unsigned(statement, key, times, bundle)),
            Some(kind) => {
                let provenance = ForeignStatement {
                    kind,
                    name: &statement.name.to_string(),
                    manifest: statement.subject.to_hex(),
                    commit: build.commit.to_string(),
                    source: build.source_uri.as_deref().unwrap().trim_start_matches("git+"),
                    git_ref: build.git_ref.as_deref().unwrap_or(GIT_TAG),
                    system: &system.to_string(),
                    nar_hash: build.content.nar_hash.to_string(),
                    builder: &builder.name,
                }
                .payload();
                self.evidence.provenances.push(Attestation::unsigned_provenance(
                    provenance.as_bytes(),
                    key,
                    times,
                    bundle,
                ));
            }
        }
    }

    fn judge(&self, evidence: &ImageEvidence, now: Timestamp) -> Verdict {
        let Self { policy, candidate, expected, .. } = self;
        decide_promotion(
            &DecisionInput { policy, candidate, evidence, now, expected },
            &CommitHints::default(),
        )
    }

    /// Whether the request is approved after these builders have voted for the judged build, on the terms of the verdict.
    fn is_approved_after(&self, verdict: &Verdict, voters: &[(&Builder, NixSystem)], now: Timestamp) -> bool {
        let terms = &verdict.vote_outlook().unwrap().terms;
        let mut evidence = self.evidence.clone();

        for &(builder, system) in voters {
            let mut statement = self.state_build(builder, system);
            let build = &mut statement.build;
            let is_required = |field| self.rule.required_fields.contains(&field);
            let needs_target = !self.rule.targets.is_empty() || is_required(OptionalVoteField::Target);
            build.target = build.target.take().filter(|_| needs_target);
            if let Some(group) = &verdict.group {
                build.commit = group.commit.clone();
                build.sequence = group.sequence;
                build.target = group.target.clone().or(build.target.take());
            }

            // A builder only states more than the terms if the version or the rule needs it.
            let needs_ref = terms.version.is_some()
                || verdict.version.is_some()
                || !self.rule.refs.is_empty()
                || is_required(OptionalVoteField::Ref);
            build.git_ref = terms.git_ref.clone().or(build.git_ref.take().filter(|_| needs_ref));
            build.commit = terms.commit.as_ref().unwrap_or(&build.commit).clone();
            build.target = terms.target.clone().or(build.target.take());
            build.remarks = state_remarks(self.rule);

            let key = derive_key(&builder.name, builder.credentials.len() - 1).into();
            evidence.attestations.push(Attestation::unsigned(
                statement,
                key,
                vec![now],
                Digest::of(b"a new bundle"),
            ));
        }
        self.judge(&evidence, now).approval().is_some()
    }

    /// Checks the advice, and returns its kind.
    fn follow_advice(&self, context: &str) -> &'static str {
        let now = sample_time();
        let verdict = &self.judge(&self.evidence, now);
        let Some(outlook) = verdict.vote_outlook() else { return "none" };
        let all = self.list_voters();
        let mut named = all.clone();
        named.retain(|(builder, system)| outlook.can_help(&builder.name, &system.platform()));
        assert_eq!(named.is_empty(), outlook.obstacle.is_some(), "{context}\n{verdict:?}");

        if !verdict.can_still_reach_quorum() {
            for time in [now, now + MONTH] {
                assert!(!self.is_approved_after(verdict, &all, time), "reachable: {context}\n{verdict:?}");
            }
            return "unreachable";
        }
        if named.is_empty() {
            return "wait";
        }

        // Before the first vote, the verdict does not know the sequence.
        let is_allowed =
            self.rule.allows_sequence(SEQUENCE) && self.rule.since.values().all(|since| *since > SEQUENCE);
        if verdict.group.is_none() && !is_allowed {
            return "none";
        }
        assert!(self.is_approved_after(verdict, &named, now), "not approved: {context}\n{verdict:?}");

        // A provenance only begins to count beside a full vote, and can then make a named builder needless.
        if self.evidence.provenances.is_empty() && verdict.platforms.iter().any(|row| row.have > 0) {
            for (platform, gap) in &outlook.gaps {
                let mut own = named.iter().filter(|(_, system)| system.platform() == *platform);
                let are_all_needed = own.all(|left_out| {
                    let others: Vec<_> = named.iter().copied().filter(|voter| voter != left_out).collect();
                    !self.is_approved_after(verdict, &others, now)
                });
                assert_eq!(gap.are_all_needed, are_all_needed, "{platform}: {context}\n{verdict:?}");
            }
        }
        "vote"
    }
}

/// Only the optional fields that the rule requires.
fn state_remarks(rule: &ImageRule) -> BuildRemarks {
    let is_required = |field| rule.required_fields.contains(&field);
    let digest = || Digest::of(b"a file").to_string();
    BuildRemarks {
        built_at: is_required(OptionalVoteField::BuiltAt).then(sample_time),
        flake_lock_hash: is_required(OptionalVoteField::FlakeLockHash).then(digest),
        closure_manifest: is_required(OptionalVoteField::ClosureManifest).then(digest),
        substituters: is_required(OptionalVoteField::Substituters).then(Vec::new),
        invocation: is_required(OptionalVoteField::Invocation).then(|| "https://ci.example/1".to_owned()),
        vote: None,
    }
}

#[test]
fn the_advice_holds_under_generated_policies() {
    let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
    for seed in 0..1000 {
        let rng = &mut SeededRng(seed);
        let text = generate_policy(rng);
        let Some(policy) = load_policy(&text) else { continue };

        let trial = Trial::generate(&policy, &policy.image_rules()[0], rng);
        *kinds.entry(trial.follow_advice(&format!("seed {seed}\n{text}"))).or_default() += 1;
    }
    assert!(["vote", "wait", "unreachable"].iter().all(|kind| kinds[kind] >= 50), "{kinds:?}");
}

/// Compares the verdict under two variants with the verdicts under each of them.
#[test]
fn no_tie_between_variants_steers_the_advice() {
    let mut contested = 0;
    for seed in 0..1000 {
        let rng = &mut SeededRng(seed);
        let [app, cuda] = ["app", "cuda"].map(|target| {
            let start = "[[image]]\nrepository = 'ghcr.io/acme/app'\nplatforms = ['linux/amd64']";
            format!("{start}\ntargets = ['{target}']\n{}\n", draw_lines(VARIANT_FIELDS, rng))
        });
        let builders = generate_builders(5, rng);
        let texts =
            [format!("{app}{cuda}"), app, cuda].map(|rules| format!("version = 1\n{rules}{builders}"));
        let [Some(both), Some(app), Some(cuda)] = texts.each_ref().map(|text| load_policy(text)) else {
            continue;
        };

        let mut trial = Trial::generate(&both, &both.image_rules()[0], rng);
        trial.expected.commit = Some(sample_commit('a'));
        trial.rule = &both.image_rules()[1];
        for (builder, system) in trial.list_voters() {
            let is_about_builder = |vote: &Attestation| vote.statement().build.builder == builder.name;
            if !trial.evidence.attestations.iter().any(is_about_builder) && rng.chance_percent(40) {
                trial.add_earlier_vote(builder, system, rng);
            }
        }

        let [verdict, single @ ..] = [&both, &app, &cuda].map(|policy| {
            trial.policy = policy;
            trial.judge(&trial.evidence, sample_time())
        });
        let Some(outlook) = verdict.vote_outlook() else { continue };
        let context = format!("seed {seed}\n{}\n{verdict:?}", texts[0]);

        let stated: Vec<_> =
            single.iter().filter(|one| one.platforms.iter().any(|row| row.have > 0)).collect();
        assert!(outlook.is_reachable || !stated.iter().any(|one| one.can_still_reach_quorum()), "{context}");
        assert!(is_pending(&verdict) || !stated.iter().any(|one| is_pending(one)), "{context}");
        if stated.len() > 1 {
            contested += 1;
            assert_eq!(outlook.terms.target, None, "{context}");
        }
    }
    assert!(contested >= 50, "{contested}");
}

#[test]
fn the_advice_holds_under_each_shipped_policy() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let list = |folder| std::fs::read_dir(root.join(folder)).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> =
        list("policies").chain(list("examples").map(|folder| folder.join("quorate.toml"))).collect();
    files.retain(|file| file.is_file() && file.extension().is_some_and(|extension| extension == "toml"));
    assert!(files.len() >= 17, "{files:?}");

    for file in files {
        let policy = load_policy(&std::fs::read_to_string(&file).unwrap()).unwrap();
        for rule in policy.image_rules() {
            let follow = |seed| {
                let trial = Trial::generate(&policy, rule, &mut SeededRng(seed));
                trial.follow_advice(&format!("{}, seed {seed}", file.display()))
            };
            assert!((0..12).map(follow).filter(|kind| *kind == "vote").count() >= 4, "{}", file.display());
        }
    }
}
