//! Random cases and their verdicts, written as JSON lines. `tests/peers/model` compares them with a second
//! implementation of the decision in another language. Its README describes the format of a line.
//!
//! `QUORATE_MODEL_CASES` is the file to write, `QUORATE_MODEL_COUNT` the number of cases, and
//! `QUORATE_MODEL_SEED` selects them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufWriter, Write as _};

use jiff::Timestamp;
use quorate_types::oci::{Digest, NixSystem, Platform, Tag, media_type};
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::random::SeededRng;
use super::vectors::{
    ForeignStatement, SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit,
    sample_key, sample_nar_hash,
};
use crate::attestation::{
    Attestation, BuildContent, BuildPredicate, BuildRemarks, BundleRejection, Provenance, Statement,
    StatementClaim,
};
use crate::policy::{
    ImageEvidence, ImageUnderCheck, Policy, ReleaseExpectations, TagKind, Verdict, VerdictPurpose, decide,
};

const REPOSITORY: &str = "ghcr.io/acme/app";
const MIRROR: &str = "registry.acme.example/mirror/app";
const PLATFORMS: [&str; 4] = ["linux/amd64", "linux/arm64", "linux/arm/v7", "linux/riscv64"];
/// The time of the first signature.
const FIRST_SIGNED_AT: i64 = 1_767_225_600;
/// The time of the decision.
const DECIDED_AT: i64 = FIRST_SIGNED_AT + 86_400;

#[test]
fn random_cases_reach_every_verdict_and_are_written() {
    let count: usize = std::env::var("QUORATE_MODEL_COUNT").map_or(1_000, |n| n.parse().unwrap());
    let mut out: Box<dyn std::io::Write> = match std::env::var("QUORATE_MODEL_CASES") {
        Ok(path) => Box::new(BufWriter::new(std::fs::File::create(path).unwrap())),
        Err(_) => Box::new(std::io::sink()),
    };
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let mut rng = SeededRng(std::env::var("QUORATE_MODEL_SEED").map_or(0, |n| n.parse().unwrap()));
    let mut written = 0;
    while written < count {
        // An invalid policy cannot judge anything.
        let Some((case, verdict)) = random_case(&mut rng) else { continue };
        *seen.entry(verdict.outcome.as_str()).or_default() += 1;
        writeln!(out, "{case}").unwrap();
        written += 1;
    }
    out.flush().unwrap();
    for word in ["refused", "equivocation", "dissent", "short", "met"] {
        let times = seen.get(word).copied().unwrap_or_default();
        assert!(times * 25 > count, "`{word}` is the verdict of {times} of {count} cases");
    }
}

/// A signed statement, with its signer and verified times.
struct ModelStatement {
    signer: String,
    statement: Statement,
    times: Vec<Timestamp>,
    bundle: Digest,
}

/// A signed statement of another type than quorate's own.
struct ModelProvenance {
    signer: String,
    payload: String,
    times: Vec<Timestamp>,
}

impl ModelProvenance {
    fn bundle_digest(&self) -> Digest {
        Digest::of(format!("{} {:?} {}", self.signer, self.times, self.payload).as_bytes())
    }

    fn to_attestation(&self) -> Attestation<Provenance> {
        let signer = sample_key(&self.signer).into();
        let (payload, times) = (self.payload.as_bytes(), self.times.clone());
        Attestation::unsigned_provenance(payload, signer, times, self.bundle_digest())
    }
}

/// Lines of a rule that accept other predicate types. The type of nix-seed does not name a source.
const OTHER_TYPES_LINES: [&str; 2] = [
    "types = [\"https://slsa.dev/provenance/v1\", \"nix-seed/provenance\"]\nunbound = true\nsources = [\"git+https://git.example/s0\"]\n",
    "types = [\"https://slsa.dev/provenance/v1\"]\nunbound = true\n",
];

/// Mostly an honest provenance for an image of the index.
fn random_provenance(rng: &mut SeededRng, builders: usize, images: &[ModelChild]) -> ModelProvenance {
    let stranger = usize::from(rng.chance_percent(10));
    let builder = rng.next_below(builders + stranger);
    let image = &images[rng.next_below(images.len())];
    let git = "https://git.example/";
    let (nar, system) =
        (if rng.chance_percent(8) { "other" } else { image.system.as_str() }, image.system.as_str());
    let payload = ForeignStatement {
        kind: match rng.next_below(20) {
            0 => Provenance::TYPES[2],
            n if n % 2 == 0 => Provenance::TYPES[0],
            _ => Provenance::TYPES[1],
        },
        name: if rng.chance_percent(4) { MIRROR } else { REPOSITORY },
        manifest: if rng.chance_percent(8) { Digest::of(b"another push") } else { image.image.digest() }
            .to_hex(),
        commit: sample_commit(if rng.chance_percent(85) { 'a' } else { 'b' }).to_string(),
        source: &format!("{git}s{}", usize::from(rng.chance_percent(10))),
        git_ref: if rng.chance_percent(80) { "refs/heads/r0" } else { "refs/heads/r1" },
        system: if rng.chance_percent(4) { "s390x-linux" } else { system },
        nar_hash: sample_nar_hash(nar).to_string(),
        builder: &format!("{}b{builder}", if rng.chance_percent(6) { "was-" } else { "" }),
    }
    .payload();
    let at = if rng.chance_percent(10) {
        FIRST_SIGNED_AT - 1_500
    } else {
        FIRST_SIGNED_AT + 100 * i64::try_from(rng.next_below(9)).unwrap()
    };
    let second_key = if rng.chance_percent(10) { "-second" } else { "" };
    ModelProvenance { signer: format!("b{builder}{second_key}"), payload, times: vec![timestamp_at(at)] }
}

fn random_case(rng: &mut SeededRng) -> Option<(Value, Verdict)> {
    let builders = 2 + rng.next_below(4);
    let required = 1 + rng.next_below(3);
    let optional = usize::from(rng.chance_percent(30));
    let images = random_children(rng, required, optional);
    let mut signed = random_statements(rng, builders, &images);
    let unbound = rng.chance_percent(30);
    let mut provenances: Vec<ModelProvenance> =
        (0..if unbound { 1 + rng.next_below(2 * builders) } else { usize::from(rng.chance_percent(3)) })
            .map(|_| random_provenance(rng, builders, &images))
            .collect();
    let since = optional > 0 && rng.chance_percent(50);
    let single = rng.chance_percent(12);
    let type_lines = if unbound { OTHER_TYPES_LINES[usize::from(rng.chance_percent(40))] } else { "" };
    let refs = replace_branches_by_git_tags(rng, &mut signed, &mut provenances);
    let platforms = PlatformSettings { required, optional, has_since: since, is_single: single };
    let (text, keys) = random_policy(rng, builders, platforms, type_lines, &signed);
    let text = add_random_release_rules(rng, &refs(text), &images);
    let parsed = Policy::parse(&text, |path| {
        keys.get(path).map(|name| sample_key(name).to_pem().into_bytes()).ok_or("no such key".into())
    })
    .ok()?;

    let repository = if rng.chance_percent(2) { MIRROR } else { REPOSITORY };
    let entries: Vec<Value> = images.iter().map(|image| image.index_entry.clone()).collect();
    let mut bytes = index_bytes(&entries);
    let mut stated = media_type::INDEX;
    if single && rng.chance_percent(70) {
        (bytes, stated) = (images[0].image.manifest.clone(), media_type::MANIFEST);
    }
    match rng.next_below(60) {
        0 => stated = media_type::MANIFEST,
        1 => bytes = replace_first(&bytes, "{", "{\"more\":1,"),
        2 => bytes = replace_first(&bytes, "\"schemaVersion\":2", "\"schemaVersion\":1"),
        3 => bytes = replace_first(&bytes, "\"schemaVersion\":2", "\"schemaVersion\":2,\"schemaVersion\":2"),
        4 => bytes = replace_first(&bytes, "{", "{\"annotations\":{\"any\":\"thing\"},"),
        _ => {}
    }
    let mut candidate =
        ImageUnderCheck::from_manifest_bytes(repository.parse().unwrap(), stated, bytes.clone());
    let (mut manifests, mut configs) = (serde_json::Map::new(), serde_json::Map::new());
    for descriptor in candidate.manifest_descriptors().to_vec() {
        let Some(image) = images.iter().find(|image| image.image.digest() == descriptor.digest) else {
            continue;
        };
        let manifest = (!image.is_manifest_absent).then(|| image.image.manifest.clone());
        if let Some(bytes) = &manifest {
            manifests.insert(descriptor.digest.to_string(), to_utf8_string(bytes).into());
        }
        if candidate.add_manifest(&descriptor, manifest).is_some() {
            let config = (!image.is_config_absent).then_some(&image.image.config[..]);
            candidate.add_config(&descriptor, config);
            if let Some(bytes) = config {
                configs.insert(image.image.config_digest().to_string(), to_utf8_string(bytes).into());
            }
        }
    }

    let rejections = random_rejections(rng, builders, &images);
    let expected = random_expectations(rng);
    let evidence = ImageEvidence {
        attestations: signed
            .iter()
            .map(|s| {
                Attestation::unsigned(
                    s.statement.clone(),
                    sample_key(&s.signer).into(),
                    s.times.clone(),
                    s.bundle,
                )
            })
            .collect(),
        provenances: provenances.iter().map(ModelProvenance::to_attestation).collect(),
        rejections: rejections.iter().map(|(_, rejection)| rejection.clone()).collect(),
    };
    let verdict = decide(&parsed, &candidate, &evidence, timestamp_at(DECIDED_AT), &expected.0);
    let case = json!({
        "policy": text,
        "keys": keys,
        "repository": repository,
        "image": { "mediaType": stated, "bytes": to_utf8_string(&bytes) },
        "manifests": manifests,
        "configs": configs,
        "statements": signed.iter().map(|s| json!({
            "signer": s.signer,
            "payload": to_utf8_string(&s.statement.to_payload().unwrap()),
            "times": s.times.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "bundle": s.bundle,
        })).chain(provenances.iter().map(|b| json!({
            "signer": b.signer,
            "payload": b.payload,
            "times": b.times.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "bundle": b.bundle_digest(),
        }))).collect::<Vec<_>>(),
        "rejected": rejections.iter().map(|(signer, rejection)| json!({
            "signer": signer, "manifest": rejection.manifest,
        })).collect::<Vec<_>>(),
        "now": timestamp_at(DECIDED_AT).to_string(),
        "expect": expected.1,
        "verdict": verdict_json(&verdict),
    });
    Some((case, verdict))
}

/// Rejected bundles, each with the name of its signer if that is known.
fn random_rejections(
    rng: &mut SeededRng,
    builders: usize,
    images: &[ModelChild],
) -> Vec<(Option<String>, BundleRejection)> {
    (0..if rng.chance_percent(20) { 2 } else { 0 })
        .map(|_| {
            let about = &images[rng.next_below(images.len())];
            rejection_for(
                rng.chance_percent(80).then(|| format!("b{}", rng.next_below(builders))),
                about.image.digest(),
            )
        })
        .collect()
}

/// The git refs in votes, and git tags that can replace them.
const BRANCHES: [&str; 2] = ["refs/heads/r0", "refs/heads/r1"];
const GIT_TAGS: [&str; 5] = [
    "refs/tags/v1.4.2",
    "refs/tags/1.4.2",
    "refs/tags/v1.5.0-rc.1",
    "refs/tags/web-v2.0.0",
    "refs/tags/v1.4",
];

/// Replaces branches by git tags in some cases. The returned function does the same in a policy.
fn replace_branches_by_git_tags(
    rng: &mut SeededRng,
    signed: &mut [ModelStatement],
    provenances: &mut [ModelProvenance],
) -> impl Fn(String) -> String + use<> {
    let tags = rng.chance_percent(40).then(|| [rng.pick_one(&GIT_TAGS), rng.pick_one(&GIT_TAGS)]);
    let replace_refs = move |text: String| {
        let pairs = tags.iter().flat_map(|tags| BRANCHES.into_iter().zip(tags));
        pairs.fold(text, |text, (branch, tag)| text.replace(branch, tag))
    };
    for git_ref in signed.iter_mut().filter_map(|s| s.statement.build.git_ref.as_mut()) {
        *git_ref = replace_refs(std::mem::take(git_ref));
    }
    for provenance in provenances {
        provenance.payload = replace_refs(std::mem::take(&mut provenance.payload));
    }
    replace_refs
}

/// Adds tag rules, withdrawn releases, and a second rule for the repository to the policy.
fn add_random_release_rules(rng: &mut SeededRng, policy: &str, images: &[ModelChild]) -> String {
    let mut extra_lines = String::new();
    let tag = |name: &str, rule: &str| format!("[[image.tag]]\nname = \"{name}\"\nrule = \"{rule}\"\n");
    if rng.chance_percent(40) {
        extra_lines += &tag("{version}", "immutable");
        extra_lines += &tag("{major}.{minor}", "newest");
        extra_lines += &tag("latest", "newest");
        extra_lines += rng.pick_one(&[
            "",
            "",
            "prereleases = true\n",
            "targets = [\"t0\"]\n",
            "refs = [\"refs/tags/*\"]\n",
        ]);
    }
    if rng.chance_percent(10) {
        let config = images[rng.next_below(images.len())].image.config_digest();
        let config = if rng.chance_percent(60) { config } else { Digest::of(b"another") };
        let of = if rng.chance_percent(50) {
            format!("commit = \"{}\"\n", sample_commit('b'))
        } else {
            String::new()
        };
        let _ = write!(extra_lines, "[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n{of}");
    }
    // In half of the cases, the second rule is for the target of most builds.
    let targets = ["targets = [\"t0\", \"t2\"]", "targets = [\"t1\"]"];
    let swapped = rng.chance_percent(50);
    let (first, second) = if swapped { (targets[1], targets[0]) } else { (targets[0], targets[1]) };
    if policy.contains(targets[0]) && rng.chance_percent(70) {
        let (platforms, quorum) = (&PLATFORMS[..=rng.next_below(2)], 1 + rng.next_below(2));
        let (version, next) = (tag("{version}-next", "immutable"), tag("next", "newest"));
        let _ = write!(
            extra_lines,
            "[[image]]\nrepository = {REPOSITORY:?}\nplatforms = {platforms:?}\nquorum = {quorum}\n{second}\n{version}{next}"
        );
    }
    let written =
        if rng.chance_percent(20) { "[[image]]\ngit_tags = \"web-v{version}\"\n" } else { "[[image]]\n" };
    let policy = policy.replacen(targets[0], first, 1).replacen("[[image]]\n", written, 1);
    policy.replacen("[[builder]]", &format!("{extra_lines}[[builder]]"), 1)
}

/// A child of the index.
struct ModelChild {
    system: NixSystem,
    image: SamplePlatformImage,
    index_entry: Value,
    is_manifest_absent: bool,
    is_config_absent: bool,
}

fn random_children(rng: &mut SeededRng, required: usize, optional: usize) -> Vec<ModelChild> {
    let mut children = Vec::new();
    for (at, stated) in PLATFORMS.iter().enumerate() {
        let presence_percent = match at {
            at if at < required => 98,
            at if at < required + optional => 50,
            _ => 1,
        };
        if !rng.chance_percent(presence_percent) {
            continue;
        }
        let config_platform = if rng.chance_percent(2) { rng.pick_one(&PLATFORMS) } else { *stated };
        let pushed = SamplePlatformImage::new(&format!("app-{at}"), 1, config_platform);
        let kind = if rng.chance_percent(1) { media_type::INDEX } else { media_type::MANIFEST };
        let mut entry = descriptor_json(kind, &pushed.manifest);
        if !rng.chance_percent(1) {
            entry["platform"] = platform_json(if rng.chance_percent(10) {
                alternative_platform_spelling(stated)
            } else {
                stated
            });
        }
        children.push(ModelChild {
            system: NixSystem::for_platform(&stated.parse::<Platform>().unwrap()).unwrap(),
            image: pushed,
            index_entry: entry,
            is_manifest_absent: rng.chance_percent(1),
            is_config_absent: rng.chance_percent(1),
        });
        if rng.chance_percent(1) {
            let pushed = SamplePlatformImage::new(&format!("app-{at}"), 2, stated);
            let mut entry = descriptor_json(media_type::MANIFEST, &pushed.manifest);
            entry["platform"] = platform_json(stated);
            let system = NixSystem::for_platform(&stated.parse::<Platform>().unwrap()).unwrap();
            let (manifest_absent, config_absent) = (false, false);
            children.push(ModelChild {
                system,
                image: pushed,
                index_entry: entry,
                is_manifest_absent: manifest_absent,
                is_config_absent: config_absent,
            });
        }
    }
    if children.is_empty() { self::random_children(rng, required, optional) } else { children }
}

/// Another notation for the same platform.
fn alternative_platform_spelling(stated: &str) -> &str {
    match stated {
        "linux/arm64" => "linux/arm64/v8",
        "linux/amd64" => "linux/amd64/v1",
        "linux/arm/v7" => "linux/arm",
        other => other,
    }
}

/// Mostly honest builders that agree, and a few that do not.
fn random_statements(rng: &mut SeededRng, builders: usize, images: &[ModelChild]) -> Vec<ModelStatement> {
    let mut signed = Vec::new();
    let groups = 1 + usize::from(rng.chance_percent(25));
    let is_faultless = rng.chance_percent(50);
    for group in 0..groups {
        for builder in 0..builders {
            for image in images {
                if rng.chance_percent(80) {
                    signed.push(random_statement(rng, builder, image, group, is_faultless));
                }
            }
        }
    }
    for _ in 0..rng.next_below(if is_faultless { 1 } else { 3 }) {
        let (builder, image) = (rng.next_below(builders + 1), &images[rng.next_below(images.len())]);
        let group = rng.next_below(2);
        signed.push(random_statement(rng, builder, image, group, false));
    }
    if !signed.is_empty() && rng.chance_percent(12) {
        signed.push(sign_again(rng, &signed));
    }
    signed
}

/// Signs a vote again, with the same or another content.
fn sign_again(rng: &mut SeededRng, signed: &[ModelStatement]) -> ModelStatement {
    let first = &signed[rng.next_below(signed.len())];
    let mut statement = first.statement.clone();
    if rng.chance_percent(80) {
        statement.build.content.nar_hash = sample_nar_hash("yet another");
    }
    let bundle = Digest::of(format!("again {}", first.bundle).as_bytes());
    ModelStatement { signer: first.signer.clone(), statement, times: first.times.clone(), bundle }
}

fn random_statement(
    rng: &mut SeededRng,
    builder: usize,
    image: &ModelChild,
    group: usize,
    is_faultless: bool,
) -> ModelStatement {
    let mut has_fault = |likely| !is_faultless && rng.chance_percent(likely);
    let content = BuildContent {
        nar_hash: sample_nar_hash(if has_fault(3) { "other" } else { image.system.as_str() }),
        config_digest: if has_fault(3) { Digest::of(b"other") } else { image.image.config_digest() },
    };
    let other_manifest = has_fault(3);
    let manifest = if other_manifest { Digest::of(b"another push") } else { image.image.digest() };
    let dissent = has_fault(3);
    let system = if has_fault(2) { "s390x-linux".parse().unwrap() } else { image.system };
    let (key_of_two, own_id, own_name, later) = (has_fault(10), !has_fault(3), !has_fault(3), has_fault(10));
    let (source, git_ref, target, built_at) = (!has_fault(5), !has_fault(5), !has_fault(5), !has_fault(20));
    let (ahead, second_time, future, before) = (has_fault(2), has_fault(8), has_fault(2), has_fault(10));
    let sequence = match (group, ahead) {
        (_, true) => u64::try_from(DECIDED_AT + 700).unwrap(),
        (group, _) => 5 + group as u64,
    };
    let at = match (future, before) {
        (true, _) => DECIDED_AT + 30 + 60 * i64::try_from(rng.next_below(2)).unwrap(),
        (_, true) => FIRST_SIGNED_AT - 1_000 - i64::try_from(rng.next_below(2_000)).unwrap(),
        _ => FIRST_SIGNED_AT + 100 * i64::try_from(rng.next_below(9)).unwrap(),
    };
    let mut times = vec![timestamp_at(at)];
    if second_time {
        times.push(timestamp_at(at + 3_000 * i64::try_from(rng.next_below(3)).unwrap()));
        times.sort();
    }
    let (claim, subject) = if dissent {
        (StatementClaim::Dissent { disputes: manifest }, content.config_digest)
    } else {
        (StatementClaim::Build, manifest)
    };
    let named = |there: bool, prefix: &str, other: usize| {
        there.then(|| if other == 0 { format!("{prefix}1") } else { format!("{prefix}0") })
    };
    let remarked = [(); 4].map(|()| is_faultless || rng.chance_percent(80));
    let which = [(); 3].map(|()| if is_faultless { 1 } else { rng.next_below(15) });
    let statement = Statement {
        name: if own_name { REPOSITORY } else { MIRROR }.parse().unwrap(),
        subject,
        claim,
        build: BuildPredicate {
            commit: sample_commit(if group == 0 || rng.chance_percent(20) { 'a' } else { 'b' }),
            system,
            content,
            builder: if own_id { format!("b{builder}") } else { format!("was-b{builder}") },
            sequence,
            source_uri: named(source, "git+https://git.example/s", which[0]),
            git_ref: named(git_ref, "refs/heads/r", which[1]),
            target: named(target, "t", which[2]),
            remarks: BuildRemarks {
                built_at: built_at.then(|| timestamp_at(at - 5)),
                flake_lock_hash: remarked[0].then(|| "sha256:0".to_owned()),
                closure_manifest: remarked[1].then(|| "sha256:1".to_owned()),
                substituters: remarked[2].then(Vec::new),
                invocation: remarked[3].then(|| "run".to_owned()),
                vote: None,
            },
        },
    };
    let signer = format!("b{builder}{}", if key_of_two { "-second" } else { "" });
    let bundle = Digest::of(
        format!("{signer} {later} {times:?} {}", to_utf8_string(&statement.to_payload().unwrap())).as_bytes(),
    );
    ModelStatement { signer, statement, times, bundle }
}

/// Domains in which votes may have to differ.
const DISTINCT_BY: [&str; 4] = [
    "distinct_by = \"jurisdiction\"",
    "distinct_by = [\"infrastructure\"]",
    "distinct_by = [\"jurisdiction\", \"infrastructure\"]",
    "distinct_by = [\"operator\", \"infrastructure\", \"issuer\", \"jurisdiction\"]",
];

/// Fields that votes may have to state.
const REQUIRED_FIELDS: [&str; 5] = [
    "required_fields = [\"builtAt\", \"ref\"]",
    "required_fields = [\"flakeLockHash\"]",
    "required_fields = [\"closureManifest\"]",
    "required_fields = [\"substituters\", \"sourceUri\"]",
    "required_fields = [\"invocation\", \"target\"]",
];

/// The platforms of a generated image rule.
#[derive(Clone, Copy)]
struct PlatformSettings {
    required: usize,
    optional: usize,
    /// Whether the optional platforms become required from some sequence on.
    has_since: bool,
    is_single: bool,
}

/// A policy with some of the optional fields, and the owner of each key file.
fn random_policy(
    rng: &mut SeededRng,
    builders: usize,
    PlatformSettings { required, optional, has_since, is_single }: PlatformSettings,
    type_lines: &str,
    signed: &[ModelStatement],
) -> (String, BTreeMap<String, String>) {
    let is_minimal = rng.chance_percent(35);
    let (from, fields) = (5 + rng.next_below(3), rng.next_below(REQUIRED_FIELDS.len()));
    let distinct = rng.next_below(DISTINCT_BY.len());
    let mut now_and_then = |likely| !is_minimal && rng.chance_percent(likely);
    let mut text = format!(
        "version = 1\n[[image]]\nrepository = \"{}\"\nplatforms = {:?}\n",
        if now_and_then(10) { "ghcr.io/acme/*" } else { REPOSITORY },
        &PLATFORMS[..required]
    );
    let further = &PLATFORMS[required..required + optional];
    if has_since {
        let since: Vec<String> = further.iter().map(|platform| format!("{platform:?} = {from}")).collect();
        let _ = writeln!(text, "since = {{ {} }}", since.join(", "));
    } else if optional > 0 {
        let _ = writeln!(text, "optional = {further:?}");
    }
    if is_single {
        text.push_str("single = true\n");
    }
    text.push_str(type_lines);
    let environments = now_and_then(15);
    for (likely, line) in [
        (12, DISTINCT_BY[distinct]),
        (12, "hear_all = true"),
        (12, "agree = \"image\""),
        (15, "sources = [\"git+https://git.example/s0\"]"),
        (10, "targets = [\"t0\", \"t2\"]"),
        (10, "refs = [\"refs/heads/r0\"]"),
        (10, REQUIRED_FIELDS[fields]),
        (10, "max_age = \"86000s\""),
        (10, "verify_max_age = \"1d\""),
        (10, "epoch = 2026-01-01T00:00:00Z"),
        (10, "min_sequence = 6"),
    ] {
        if now_and_then(likely) {
            let _ = writeln!(text, "{line}");
        }
    }
    if !text.contains("/*") && now_and_then(15) {
        let _ = writeln!(text, "names = [{REPOSITORY:?}, {MIRROR:?}]");
    }
    if environments {
        let _ = writeln!(
            text,
            "environments = {{ staging = {}, production = {} }}",
            1 + rng.next_below(2),
            1 + rng.next_below(3)
        );
        if rng.chance_percent(30) {
            text.push_str("verify = \"staging\"\n");
        }
        text.push_str("[[image.tag]]\nname = \"edge\"\nrule = \"forward\"\nenvironment = \"staging\"\n");
        text.push_str("[[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\n");
    } else {
        let _ = writeln!(text, "quorum = {}", 1 + rng.next_below(3));
    }
    let mut keys = BTreeMap::new();
    for builder in 0..builders {
        let _ = writeln!(
            text,
            "[[builder]]\nname = \"b{builder}\"\noperator = \"o{}\"\njurisdiction = \"j{}\"\ninfrastructure = \"i{}\"",
            if rng.chance_percent(80) { builder } else { 0 },
            if rng.chance_percent(70) { builder } else { 0 },
            if rng.chance_percent(70) { builder } else { 0 },
        );
        let mut now_and_then = |likely| !is_minimal && rng.chance_percent(likely);
        let first = format!("keys/b{builder}.pub");
        let second = format!("keys/b{builder}-second.pub");
        keys.insert(first.clone(), format!("b{builder}"));
        if now_and_then(25) {
            keys.insert(second.clone(), format!("b{builder}-second"));
            let (until, from) = (now_and_then(40), now_and_then(40));
            let until = if until { ", until = 2026-01-01T00:05:00Z" } else { "" };
            let from = if from { ", from = 2025-12-31T23:30:00Z" } else { "" };
            let lost = if now_and_then(20) { ", revoked = \"compromised\"" } else { "" };
            let _ =
                writeln!(text, "keys = [{{ key = {first:?}{until} }}, {{ key = {second:?}{from}{lost} }}]");
        } else {
            let _ = writeln!(text, "key = {first:?}");
        }
        if now_and_then(8) {
            let lost = ["\"compromised\"", "{ from = 2026-01-01T00:06:00Z }"];
            let _ = writeln!(text, "revoked = {}", lost[usize::from(now_and_then(70))]);
        }
        if now_and_then(8) {
            text.push_str("systems = [\"x86_64-linux\", \"aarch64-linux\"]\n");
        }
        if now_and_then(15) {
            let _ = writeln!(text, "ids = [\"was-b{builder}\"]");
        }
    }
    if !is_minimal && !signed.is_empty() && rng.chance_percent(25) {
        let odd = signed
            .iter()
            .filter(|s| matches!(s.statement.claim, StatementClaim::Dissent { .. }))
            .collect::<Vec<_>>();
        let waived = if odd.is_empty() {
            &signed[rng.next_below(signed.len())]
        } else {
            odd[rng.next_below(odd.len())]
        };
        let payload = Digest::of(&waived.statement.to_payload().unwrap());
        let until = rng.pick_one(&["2026-01-01T12:00:00Z", "2026-02-01T00:00:00Z", "2026-02-01T00:00:00Z"]);
        let _ =
            write!(text, "[[waive]]\nstatement = \"{payload}\"\nreason = \"looked at\"\nuntil = {until}\n");
    }
    (text, keys)
}

fn rejection_for(signer: Option<String>, manifest: Digest) -> (Option<String>, BundleRejection) {
    let reason = Reason::LogProof;
    let rejection = BundleRejection {
        bundle: Digest::of(format!("{signer:?} {manifest}").as_bytes()),
        reason,
        detail: reason.text().to_owned(),
        signer: signer.as_deref().map(|name| sample_key(name).into()),
        manifest: Some(manifest),
    };
    (signer, rejection)
}

fn random_expectations(rng: &mut SeededRng) -> (ReleaseExpectations, Value) {
    let commit = match rng.next_below(8) {
        0 => Some(sample_commit('a')),
        1 => Some(sample_commit('b')),
        _ => None,
    };
    let quorum = rng.chance_percent(10).then(|| 1 + u32::try_from(rng.next_below(3)).unwrap());
    let tags: Vec<&str> = match rng.next_below(6) {
        0 => vec!["v1"],
        1 => vec!["edge"],
        2 => vec!["v1", "edge"],
        3 => vec!["1.4.2", "latest"],
        _ => vec![],
    };
    let tag =
        *rng.pick_one(&[&None, &None, &None, &Some("1.4.2"), &Some("1.4"), &Some("latest"), &Some("next")]);
    let tag = tag.filter(|_| tags.is_empty());
    let json = json!({
        "commit": commit.as_ref().map(ToString::to_string),
        "quorum": quorum,
        "purpose": if tags.is_empty() { "verify" } else { "promote" },
        "tags": tags,
        "tag": tag,
    });
    let tag = tag.map(|tag| tag.parse().unwrap());
    let purpose = match &tags[..] {
        [] => VerdictPurpose::Verify,
        tags => VerdictPurpose::Promote(tags.iter().map(|tag| tag.parse().unwrap()).collect()),
    };
    (
        ReleaseExpectations {
            commit,
            quorum: quorum.and_then(|n| n.try_into().ok()),
            purpose,
            tag,
            ..ReleaseExpectations::default()
        },
        json,
    )
}

fn verdict_json(verdict: &Verdict) -> Value {
    let rows = verdict.platforms.iter().map(|row| {
        let cells: serde_json::Map<_, _> =
            row.cells.iter().map(|cell| (cell.builder.clone(), cell.status.as_str().into())).collect();
        (row.platform.to_string(), json!({ "have": row.have, "need": row.need, "cells": cells }))
    });
    json!({
        "verdict": verdict.outcome.as_str(),
        "group": verdict.group.as_ref().map(|group| json!({
            "commit": group.commit.to_string(), "sequence": group.sequence,
        })),
        "platforms": rows.collect::<serde_json::Map<_, _>>(),
        "version": verdict.approval().and_then(|approval| approval.version()).map(ToString::to_string),
        "tags": verdict.approval().map(|approval| {
            let kind = |tag: &Tag| approval.permitted_tag_kind(tag).map(TagKind::as_str);
            approval.release_tags().iter().map(|tag| (tag.to_string(), kind(tag).into())).collect::<serde_json::Map<_, _>>()
        }),
    })
}

fn timestamp_at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn to_utf8_string(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

fn replace_first(bytes: &[u8], from: &str, to: &str) -> Vec<u8> {
    to_utf8_string(bytes).replacen(from, to, 1).into_bytes()
}
