//! Runs the cases in `tests/vectors`. Each case has a folder with the expected verdict.
//!
//! The verdict must not depend on the order of the statements, on repetitions, or on statements of unknown
//! signers.

use std::fmt::Write as _;
use std::path::Path;

use jiff::Timestamp;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, media_type};
use quorate_types::reason::Reason;
pub(crate) use quorate_vectors::ForeignStatement;
use quorate_vectors::{Case, Claim, ExpectedResult, ForeignPredicate, MissingPart};

use crate::attestation::{
    Attestation, BuildContent, BuildPredicate, BuildRemarks, BundleRejection, CommitHash, Provenance,
    PublicKey, Statement,
};
use crate::policy::{
    ImageEvidence, ImageUnderCheck, Policy, ReleaseExpectations, Verdict, VerdictPurpose, decide,
};

/// Fails if cases were lost.
const MIN_CASES: usize = 200;

#[test]
fn every_case_has_the_expected_verdict() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors");
    let mut folders: Vec<_> = std::fs::read_dir(&root)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_dir())
        .collect();
    folders.sort();
    let mut failures = String::new();
    for folder in &folders {
        if let Err(why) = run_case(folder) {
            let name = folder.file_name().unwrap_or_default().to_string_lossy();
            let _ = writeln!(failures, "\n--- {name}\n{}", why.trim_end());
        }
    }
    assert!(failures.is_empty(), "{failures}");
    assert!(folders.len() >= MIN_CASES, "only {} folders in {}", folders.len(), root.display());
}

fn run_case(folder: &Path) -> Result<(), String> {
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).map_err(|e| format!("{name}: {e}"));
    let case: Case = toml::from_str(&read("case.toml")?).map_err(|e| e.to_string())?;
    if case.why.trim().is_empty() {
        return Err("`why` is empty".to_owned());
    }
    // In a policy, `sha256:statement-N` stands for the SHA-256 of the case's statement N. The first one is 0.
    let mut text = read(&case.policy)?;
    for (number, statement) in case.statement.iter().enumerate() {
        let payload = match statement.kind {
            Some(kind) => provenance_for_case(&case, statement, kind).payload_digest(),
            None => attestation_for_case(&case, statement).payload_digest(),
        };
        let payload = payload.to_string();
        text = text.replace(&format!("sha256:statement-{number}"), &payload);
    }
    // In a policy, `sha256:config-IMAGE` stands for the digest of an image's configuration.
    for child in &case.child {
        let config =
            image_for_case(&case, &child.image, child.push, "x86_64-linux").config_digest().to_string();
        text = text.replace(&format!("sha256:config-{}", child.image), &config);
    }
    let policy = Policy::parse(&text, |path| {
        let nickname = path.strip_suffix(".pub").ok_or("a key is written NICKNAME.pub")?;
        Ok(sample_key(nickname).to_pem().into_bytes())
    })
    .map_err(|e| format!("{}: {e}", case.policy))?;
    let candidate = candidate_for_case(&case);
    let evidence = evidence_for_case(&case);
    let expected = ReleaseExpectations {
        commit: case.expect_commit.map(sample_commit),
        quorum: case.quorum.map(|n| n.try_into().expect("`quorum` is at least 1")),
        purpose: match (case.purpose, &case.tags) {
            (quorate_vectors::Purpose::Verify, _) => VerdictPurpose::Verify,
            (quorate_vectors::Purpose::Promote, tags) => {
                VerdictPurpose::Promote(tags.iter().map(|tag| tag.parse().expect("a tag")).collect())
            }
            (quorate_vectors::Purpose::Leave, tags) => {
                VerdictPurpose::Leave(tags.first().map_or("latest", String::as_str).parse().expect("a tag"))
            }
        },
        tag: match case.purpose {
            quorate_vectors::Purpose::Verify => case.tags.first().map(|tag| tag.parse().expect("a tag")),
            _ => None,
        },
        platforms: case.platforms.iter().map(|platform| platform.parse().expect("a platform")).collect(),
        ..ReleaseExpectations::default()
    };
    let now: Timestamp = case.now.parse().expect("`now` is a time");
    let judge = |evidence: &ImageEvidence| decide(&policy, &candidate, evidence, now, &expected);

    let verdict = judge(&evidence);
    let (want, got) =
        (expected_text(&case.expect), describe_verdict(&verdict) + &describe_permitted_tags(&case, &verdict));
    if want != got {
        return Err(format!("{}\nexpected:\n{want}got:\n{got}", case.why));
    }
    for (what, other) in reordered_evidence(&evidence) {
        check_same_verdict(&format!("with the evidence {what}"), &verdict, &judge(&other))?;
    }
    let twice = ImageEvidence {
        attestations: [&evidence.attestations[..], &evidence.attestations[..]].concat(),
        provenances: [&evidence.provenances[..], &evidence.provenances[..]].concat(),
        rejections: [&evidence.rejections[..], &evidence.rejections[..]].concat(),
    };
    check_same_verdict("with all evidence twice", &verdict, &judge(&twice))?;
    let mut strangers = evidence.clone();
    strangers.attestations.extend(evidence.attestations.iter().map(signed_by_stranger));
    strangers.provenances.extend(case.statement.iter().filter_map(|statement| {
        let kind = statement.kind?;
        Some(provenance_for_case(
            &case,
            &quorate_vectors::Statement { signer: "nobody at all".to_owned(), ..statement.clone() },
            kind,
        ))
    }));
    let with_strangers = describe_verdict(&judge(&strangers));
    let matrix = |text: &str| {
        text.lines()
            .filter(|l| !l.starts_with("ignored") && !l.starts_with("permits"))
            .collect::<Vec<_>>()
            .join("\n")
    };
    if matrix(&with_strangers) != matrix(&got) {
        return Err(format!(
            "a stranger who repeats all statements changes it to:\n{with_strangers}from:\n{got}"
        ));
    }
    Ok(())
}

/// Compares all fields of two verdicts, including their texts.
fn check_same_verdict(situation: &str, one: &Verdict, other: &Verdict) -> Result<(), String> {
    let (one, other) = (format!("{one:#?}"), format!("{other:#?}"));
    if one == other {
        return Ok(());
    }
    let differing: Vec<String> = one
        .lines()
        .zip(other.lines())
        .filter(|(a, b)| a != b)
        .map(|(a, b)| format!("  {} -> {}", a.trim(), b.trim()))
        .collect();
    Err(format!("{situation} the verdict is another:\n{}", differing.join("\n")))
}

/// The evidence in reversed order, and in each rotation.
fn reordered_evidence(evidence: &ImageEvidence) -> Vec<(String, ImageEvidence)> {
    let mut orders = Vec::new();
    let mut reversed = evidence.clone();
    reversed.attestations.reverse();
    reversed.provenances.reverse();
    reversed.rejections.reverse();
    orders.push(("reversed".to_owned(), reversed));
    let most = evidence.attestations.len().max(evidence.rejections.len()).max(evidence.provenances.len());
    for by in 1..most {
        let mut rotated = evidence.clone();
        rotated.provenances.rotate_left(by % evidence.provenances.len().max(1));
        rotated.attestations.rotate_left(by % evidence.attestations.len().max(1));
        rotated.rejections.rotate_left(by % evidence.rejections.len().max(1));
        orders.push((format!("rotated by {by}"), rotated));
    }
    orders
}

/// The same statement, signed with a key that no policy has.
fn signed_by_stranger(attestation: &Attestation) -> Attestation {
    let bundle = Digest::of(format!("a stranger's {}", attestation.bundle_digest()).as_bytes());
    Attestation::unsigned(
        attestation.statement().clone(),
        sample_key("nobody at all").into(),
        attestation.times().to_vec(),
        bundle,
    )
}

/// The expected verdict, in the format of [`describe_verdict`].
fn expected_text(expect: &ExpectedResult) -> String {
    let mut text = format!("verdict {}\n", expect.verdict);
    append_sorted_list(&mut text, "refusals", expect.refusals.clone());
    if let (Some(letter), Some(sequence)) = (expect.commit, expect.sequence) {
        let _ = writeln!(text, "group {} {sequence}", sample_commit(letter));
    }
    for (platform, row) in &expect.platform {
        let _ = writeln!(text, "{platform}: {}", row.votes);
        for (builder, cell) in &row.cells {
            let _ = writeln!(text, "  {builder}: {cell}");
        }
    }
    append_sorted_list(&mut text, "waived", expect.waived.clone());
    append_sorted_list(&mut text, "ignored", expect.ignored.clone());
    if let Some(tags) = &expect.permits {
        let _ = writeln!(text, "permits {}", tags.join(" "));
    }
    text
}

/// The tags that may move, if the case expects some.
fn describe_permitted_tags(case: &Case, verdict: &Verdict) -> String {
    if case.expect.permits.is_none() {
        return String::new();
    }
    let approval = verdict.approval();
    let is_permitted = |tag: &&String| {
        approval.is_some_and(|approval| approval.permitted_tag_kind(&tag.parse().unwrap()).is_some())
    };
    let tags: Vec<&str> = case.tags.iter().filter(is_permitted).map(String::as_str).collect();
    format!("permits {}\n", tags.join(" "))
}

fn describe_verdict(verdict: &Verdict) -> String {
    let mut text = format!("verdict {}\n", verdict.outcome.as_str());
    append_sorted_list(
        &mut text,
        "refusals",
        verdict.refusals.iter().map(|r| r.reason.to_string()).collect(),
    );
    if let Some(group) = &verdict.group {
        let _ = writeln!(text, "group {} {}", group.commit, group.sequence);
    }
    let mut rows: Vec<_> = verdict.platforms.iter().collect();
    rows.sort_by_key(|row| row.platform.to_string());
    for row in rows {
        let _ = writeln!(text, "{}: {} of {}", row.platform, row.have, row.need);
        let mut cells: Vec<_> = row
            .cells
            .iter()
            .map(|cell| {
                let reason = cell.reason.map_or_default(|reason| format!(" {reason}"));
                format!("  {}: {}{reason}\n", cell.builder, cell.status.as_str())
            })
            .collect();
        cells.sort();
        text.extend(cells);
    }
    append_sorted_list(
        &mut text,
        "waived",
        verdict.waived.iter().map(|waived| waived.builder.clone()).collect(),
    );
    append_sorted_list(&mut text, "ignored", verdict.ignored.iter().map(|i| i.reason.to_string()).collect());
    text
}

fn append_sorted_list(text: &mut String, name: &str, mut codes: Vec<String>) {
    if !codes.is_empty() {
        codes.sort();
        let _ = writeln!(text, "{name} {}", codes.join(" "));
    }
}

/// A valid key for a nickname. The same nickname always gives the same key.
pub(crate) fn sample_key(nickname: &str) -> PublicKey {
    PublicKey::from_ed25519(Digest::of(nickname.as_bytes()).as_bytes()).unwrap()
}

/// A commit hash that repeats one digit.
pub(crate) fn sample_commit(digit: char) -> CommitHash {
    digit.to_string().repeat(40).parse().unwrap()
}

/// A narHash that is derived from a name.
pub(crate) fn sample_nar_hash(name: &str) -> NarHash {
    NarHash::from_bytes(*Digest::of(format!("narHash {name}").as_bytes()).as_bytes())
}

/// An image: its configuration, and the manifest of one push.
pub(crate) struct SamplePlatformImage {
    pub(crate) config: Vec<u8>,
    pub(crate) manifest: Vec<u8>,
}

impl SamplePlatformImage {
    /// The image `name` with a configuration for `platform` (`os/architecture[/variant]`). Each `push_number` has
    /// another manifest.
    pub(crate) fn new(name: &str, push_number: u32, platform: &str) -> Self {
        let mut parts = platform.splitn(3, '/');
        let (os, architecture, variant) = (parts.next(), parts.next(), parts.next());
        let mut config = serde_json::json!({
            "architecture": architecture,
            "os": os,
            "rootfs": { "type": "layers", "diff_ids": [Digest::of(name.as_bytes())] },
        });
        if let Some(variant) = variant {
            config["variant"] = variant.into();
        }
        let config = serde_json::to_vec(&config).unwrap();
        let layer = format!("push {push_number} of {name}");
        let manifest = serde_json::json!({
            "schemaVersion": 2,
            "mediaType": media_type::MANIFEST,
            "config": descriptor_json(media_type::CONFIG, &config),
            "layers": [descriptor_json("application/vnd.oci.image.layer.v1.tar+gzip", layer.as_bytes())],
        });
        Self { config, manifest: serde_json::to_vec(&manifest).unwrap() }
    }

    pub(crate) fn digest(&self) -> Digest {
        Digest::of(&self.manifest)
    }

    pub(crate) fn config_digest(&self) -> Digest {
        Digest::of(&self.config)
    }
}

/// A descriptor as JSON.
pub(crate) fn descriptor_json(media_type: &str, bytes: &[u8]) -> serde_json::Value {
    serde_json::json!({ "mediaType": media_type, "digest": Digest::of(bytes), "size": bytes.len() })
}

/// An index of these children, given as JSON descriptors.
pub(crate) fn index_bytes(children: &[serde_json::Value]) -> Vec<u8> {
    let index = serde_json::json!({
        "schemaVersion": 2,
        "mediaType": media_type::INDEX,
        "manifests": children,
    });
    serde_json::to_vec(&index).unwrap()
}

/// A platform in the JSON format of descriptors.
pub(crate) fn platform_json(text: &str) -> serde_json::Value {
    let mut parts = text.splitn(3, '/');
    let mut platform = serde_json::json!({ "os": parts.next(), "architecture": parts.next() });
    if let Some(variant) = parts.next() {
        platform["variant"] = variant.into();
    }
    platform
}

fn image_for_case(case: &Case, image: &str, push: u32, system: &str) -> SamplePlatformImage {
    let child = case.child.iter().find(|child| child.image == image);
    let platform = match child.and_then(|c| c.config_platform.as_ref().or(c.platform.as_ref())) {
        Some(platform) => platform.clone(),
        // An image that the index does not have is built for the statement's system.
        None => system.parse::<NixSystem>().unwrap().platform().to_string(),
    };
    SamplePlatformImage::new(image, push, &platform)
}

fn candidate_for_case(case: &Case) -> ImageUnderCheck {
    const DEFAULT_SYSTEM: &str = "x86_64-linux";
    let mut entries = Vec::new();
    let mut contents = Vec::new();
    for child in &case.child {
        let pushed = image_for_case(case, &child.image, child.push, DEFAULT_SYSTEM);
        let media_type = child.media_type.as_deref().unwrap_or(media_type::MANIFEST);
        let mut entry = descriptor_json(media_type, &pushed.manifest);
        if let Some(text) = &child.platform {
            entry["platform"] = platform_json(text);
        }
        entries.push(entry);
        contents.push((child, pushed));
    }
    let bytes = match (&case.bytes, contents.first()) {
        (Some(bytes), _) => bytes.clone().into_bytes(),
        (None, Some((_, one))) if media_type::is_manifest(&case.media_type) => one.manifest.clone(),
        (None, _) => index_bytes(&entries),
    };
    let mut candidate =
        ImageUnderCheck::from_manifest_bytes(case.repository.parse().unwrap(), &case.media_type, bytes);
    for descriptor in candidate.manifest_descriptors().to_vec() {
        let Some((child, pushed)) = contents.iter().find(|(_, p)| p.digest() == descriptor.digest) else {
            continue;
        };
        let manifest = (child.absent != Some(MissingPart::Manifest)).then(|| pushed.manifest.clone());
        if candidate.add_manifest(&descriptor, manifest).is_some() {
            let config = (child.absent != Some(MissingPart::Config)).then_some(&pushed.config[..]);
            candidate.add_config(&descriptor, config);
        }
    }
    candidate
}

fn evidence_for_case(case: &Case) -> ImageEvidence {
    let ours = case.statement.iter().filter(|statement| statement.kind.is_none());
    let attestations = ours.map(|statement| attestation_for_case(case, statement)).collect();
    let provenances =
        case.statement.iter().filter_map(|said| Some(provenance_for_case(case, said, said.kind?))).collect();
    let rejections = case
        .rejected
        .iter()
        .map(|rejected| {
            let reason = Reason::ALL.iter().find(|reason| reason.code() == rejected.reason);
            let reason = *reason.expect("`reason` is a reason code");
            let image = rejected.image.as_ref();
            BundleRejection {
                bundle: Digest::of(format!("{rejected:?}").as_bytes()),
                reason,
                detail: reason.text().to_owned(),
                signer: rejected.signer.as_deref().map(|signer| sample_key(signer).into()),
                manifest: image.map(|image| image_for_case(case, image, 1, "x86_64-linux").digest()),
            }
        })
        .collect();
    ImageEvidence { attestations, provenances, rejections }
}

fn provenance_for_case(
    case: &Case,
    spec: &quorate_vectors::Statement,
    kind: ForeignPredicate,
) -> Attestation<Provenance> {
    let subject_image = image_for_case(case, &spec.image, spec.push, &spec.system);
    let foreign = ForeignStatement {
        kind: kind.as_str(),
        name: spec.name.as_ref().unwrap_or(&case.repository),
        manifest: subject_image.digest().to_hex(),
        commit: sample_commit(spec.commit).to_string(),
        source: spec.source.as_deref().unwrap_or("https://git.example/app"),
        git_ref: spec.git_ref.as_deref().unwrap_or("refs/heads/main"),
        system: &spec.system,
        nar_hash: sample_nar_hash(spec.nar_hash.as_ref().unwrap_or(&spec.image)).to_string(),
        builder: spec.builder.as_ref().unwrap_or(&spec.signer),
    };
    let bundle = Digest::of(format!("{spec:?}").as_bytes());
    let times = std::iter::once(&spec.signed_at).chain(&spec.and_at);
    let times = times.map(|time| time.parse().expect("`signed_at` and `and_at` are times")).collect();
    Attestation::unsigned_provenance(
        foreign.payload().as_bytes(),
        sample_key(&spec.signer).into(),
        times,
        bundle,
    )
}

fn attestation_for_case(case: &Case, spec: &quorate_vectors::Statement) -> Attestation {
    let subject_image = image_for_case(case, &spec.image, spec.push, &spec.system);
    let built = spec.built.as_ref().unwrap_or(&spec.image);
    let config_digest = match &spec.config {
        Some(name) => Digest::of(format!("configuration {name}").as_bytes()),
        None => image_for_case(case, built, 1, &spec.system).config_digest(),
    };
    let content =
        BuildContent { nar_hash: sample_nar_hash(spec.nar_hash.as_ref().unwrap_or(built)), config_digest };
    let (claim, subject) = match spec.claim {
        Claim::Build => (crate::attestation::StatementClaim::Build, subject_image.digest()),
        Claim::Dissent => {
            (crate::attestation::StatementClaim::Dissent { disputes: subject_image.digest() }, config_digest)
        }
    };
    let statement = Statement {
        name: spec.name.as_ref().unwrap_or(&case.repository).parse().unwrap(),
        subject,
        claim,
        build: BuildPredicate {
            commit: sample_commit(spec.commit),
            system: spec.system.parse().unwrap(),
            content,
            builder: spec.builder.as_ref().unwrap_or(&spec.signer).clone(),
            sequence: spec.sequence,
            source_uri: spec.source.clone(),
            git_ref: spec.git_ref.clone(),
            target: spec.target.clone(),
            remarks: BuildRemarks {
                built_at: spec.stated_value("builtAt").map(|_| spec.signed_at.parse().unwrap()),
                flake_lock_hash: spec.stated_value("flakeLockHash"),
                closure_manifest: spec.stated_value("closureManifest"),
                substituters: spec.stated_value("substituters").map(|cache| vec![cache]),
                invocation: spec.stated_value("invocation"),
                vote: None,
            },
        },
    };
    let bundle = Digest::of(format!("{spec:?}").as_bytes());
    let times = std::iter::once(&spec.signed_at).chain(&spec.and_at);
    let times = times.map(|time| time.parse().expect("`signed_at` and `and_at` are times")).collect();
    Attestation::unsigned(statement, sample_key(&spec.signer).into(), times, bundle)
}
