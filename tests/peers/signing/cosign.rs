//! Tests with cosign, a real Rekor and a real timestamp authority.
//!
//! - cosign accepts the bundles of `attest`.
//! - The attestations of cosign count as votes.
//! - Both tools get the same changed bundles.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{client, image, trusted_root};
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, COMMIT, PeerProject, REPOSITORY, SEQUENCE, combined_output, run_successfully,
};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::services::{SigstoreServices, cosign_command};
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::other_verifiers::{forged_checkpoint, payload_with_other_commit};
use crate::registries::assemblers::{REGISTRIES, assemble, push_builds};

pub(crate) const BUILD: &str = "https://quorate.dev/predicates/build/v1";
const DISSENT: &str = "https://quorate.dev/predicates/dissent/v1";
const SUMMARY: &str = "https://slsa.dev/verification_summary/v1";

/// cosign found no bundle that it can parse. It prints no cause after the colon.
const NO_BUNDLE: &str = "no matching attestations: \n";
/// cosign rebuilds the log entry from the envelope and the key. So another key or envelope gives another root.
pub(crate) const OTHER_ROOT: &str = "does not match expected root";
const OTHER_TYPE: &str = "none of the attestations matched the predicate type";
const NO_TRUSTED_LOG: &str = "not enough verified log entries";
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let services = [Peer::RekorServer, Peer::TimestampServer, Peer::Cosign];
    let [rekor, tsa, cosign] = services;
    let mut trials = Vec::new();
    for (registry, start) in REGISTRIES {
        let needs = [registry, rekor, tsa, cosign];
        let on = registry.name();
        trials.push(peers.trial(
            &format!("attestations_are_accepted_by::cosign_on_{on}"),
            needs,
            move |[registry, rekor, tsa, cosign]| {
                verify_attestations_with_cosign(
                    &start(registry),
                    &SigstoreServices::start(rekor, tsa, cosign),
                    cosign,
                );
            },
        ));
        trials.push(peers.trial(
            &format!("votes_can_be_signed_by::cosign_on_{on}"),
            needs,
            move |[registry, rekor, tsa, cosign]| {
                attestations_are_votes(
                    &start(registry),
                    &SigstoreServices::start(rekor, tsa, cosign),
                    cosign,
                );
            },
        ));
        trials.push(peers.trial(
            &format!("a_promotion_record_is_accepted_by::cosign_on_{on}"),
            needs,
            move |[registry, rekor, tsa, cosign]| {
                verify_record_with_cosign(
                    &start(registry),
                    &SigstoreServices::start(rekor, tsa, cosign),
                    cosign,
                );
            },
        ));
    }
    trials.push(peers.trial(
        "bundles_that_cosign_refuses_are_refused",
        [Peer::Olareg, rekor, tsa, cosign],
        |[registry, rekor, tsa, cosign]| {
            let registry = RealRegistry::start_olareg(registry);
            bundles_are_judged(&registry, &SigstoreServices::start(rekor, tsa, cosign), cosign);
        },
    ));
    for (registry, start) in REGISTRIES {
        trials.push(peers.trial(
            &format!("an_untrusted_log_is_also_refused_by::cosign_on_{}", registry.name()),
            [registry, rekor, tsa, cosign],
            move |[registry, rekor, tsa, cosign]| {
                logs_are_judged(&start(registry), &SigstoreServices::start(rekor, tsa, cosign), cosign);
            },
        ));
    }
    trials
}

/// A run of `cosign verify-attestation` on a manifest.
pub(crate) fn cosign_verify_command(
    cosign: &Path,
    project: &PeerProject,
    root: &Path,
    key: &str,
    kind: &str,
    image: &str,
) -> Command {
    let mut command = cosign_command(cosign, &project.path(""));
    command.args(["verify-attestation", "--allow-http-registry", "--type", kind, "--key", key]);
    command.arg("--trusted-root").arg(root).arg(image);
    command
}

/// Whether cosign has accepted, or has refused with this part of a message.
fn has_result(output: &Output, expected: Result<(), &str>) -> bool {
    match expected {
        Ok(()) => output.status.success(),
        Err(cause) => !output.status.success() && combined_output(output).contains(cause),
    }
}

#[track_caller]
pub(crate) fn assert_cosign_result(output: &Output, expected: Result<(), &str>, case: &str) {
    assert!(has_result(output, expected), "{case}: expected {expected:?}: {}", combined_output(output));
}

/// cosign accepts the votes of three builders for two platforms, but only with the right key, type and trusted root.
fn verify_attestations_with_cosign(registry: &RealRegistry, services: &SigstoreServices, cosign: &Path) {
    let project = services.project(registry);
    let builds = push_builds(&project, registry);
    assemble(&project, &project.candidate());
    let root = services.trusted_root();
    let builders = ["github", "garnix", "basement"];
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        let manifest = format!("{}@{}", project.repository(), build.image.manifest_digest);
        let judged = |key: &str, kind: &str, root: &Path| {
            let key = format!("{key}.key.pub");
            cosign_verify_command(cosign, &project, root, &key, kind, &manifest).output().unwrap()
        };
        assert_cosign_result(&judged("github", BUILD, &root), Err(NO_BUNDLE), "the image has no vote yet");
        for builder in builders {
            project.attest(0, &project.candidate(), builder, system, build, &[]);
        }
        for builder in builders {
            let held = judged(builder, BUILD, &root);
            assert!(held.status.success(), "{builder}: {}", combined_output(&held));
            let held = String::from_utf8(held.stdout).unwrap();
            let [envelope] = &held.lines().collect::<Vec<_>>()[..] else {
                panic!("one by {builder}: {held}")
            };
            let envelope: Value = serde_json::from_str(envelope).unwrap();
            let payload = STANDARD.decode(envelope["payload"].as_str().unwrap()).unwrap();
            let statement: Value = serde_json::from_slice(&payload).unwrap();
            assert_eq!(statement["predicate"]["builder"]["id"], builder);
            assert_eq!(statement["predicate"]["configDigest"], build.image.config_digest);
        }
        project.run(0, &["key", "generate", &format!("{system}.key")]);
        // This root has the embedded log and timestamp authority, which signed none of the votes.
        let strangers = project.path("trusted_root.json");
        for (key, kind, root, cause, why) in [
            (system, BUILD, &root, OTHER_ROOT, "a key that signed nothing"),
            ("github", DISSENT, &root, OTHER_TYPE, "another type"),
            ("github", BUILD, &strangers, NO_TRUSTED_LOG, "another trusted root"),
        ] {
            assert_cosign_result(&judged(key, kind, root), Err(cause), why);
        }
    }
    let tree = cosign_tree(cosign, &project, &builds[0]);
    assert_eq!(tree.matches(BUILD).count(), builders.len(), "{tree}");
}

/// The output of `cosign tree` for an image.
fn cosign_tree(cosign: &Path, project: &PeerProject, build: &BuiltImage) -> String {
    let mut tree = cosign_command(cosign, &project.path(""));
    tree.args(["tree", "--allow-http-registry"]);
    tree.arg(format!("{}@{}", project.repository(), build.image.manifest_digest));
    String::from_utf8(run_successfully(&mut tree)).unwrap()
}

/// `cosign attest` signs our predicate with its own key. This counts as a vote, and completes the quorum.
fn attestations_are_votes(registry: &RealRegistry, services: &SigstoreServices, cosign: &Path) {
    let project = services.project(registry);
    let builds = push_builds(&project, registry);
    let candidate = project.candidate();
    assemble(&project, &candidate);
    run_successfully(cosign_command(cosign, &project.path("")).arg("generate-key-pair"));
    // cosign has its own format for private keys, so only the public key is shared.
    fs::rename(project.path("cosign.pub"), project.path("garnix.key.pub")).unwrap();
    project.allow_any_version();
    let promote = ["promote", &candidate, "--tag", "1.0.0"];
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        project.attest(0, &candidate, "github", system, build, &[]);
    }
    let refused = project.run_json(1, &promote);
    assert_eq!((&refused["verdict"], &refused["outcome"]), (&json!("short"), &json!("refused")));
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        let mut predicate = project.command(&["predicate", "--builder", "garnix", "--platform", system]);
        predicate.args(["--commit", COMMIT, "--sequence", SEQUENCE, "--result"]).arg(&build.result);
        predicate.args(["--config-digest", &build.image.config_digest]);
        fs::write(project.path("predicate.json"), run_successfully(&mut predicate)).unwrap();
        let mut attest = cosign_command(cosign, &project.path(""));
        attest.args(["attest", "--yes", "--key", "cosign.key", "--predicate", "predicate.json"]);
        attest.args(["--type", BUILD, "--allow-http-registry", "--signing-config"]);
        attest.arg(services.signing_config()).arg("--trusted-root").arg(services.trusted_root());
        run_successfully(attest.arg(format!("{}@{}", project.repository(), build.image.manifest_digest)));
    }
    let met = project.run_json(0, &promote);
    assert_eq!((&met["verdict"], &met["outcome"]), (&json!("met"), &json!("moved")));
    let verified = project
        .run_json(0, &["verify", &format!("{}:1.0.0", project.repository()), "--expect-commit", COMMIT]);
    assert_eq!(verified["verdict"], "met");
    for row in verified["platforms"].as_array().unwrap() {
        let cells: Vec<_> = row["cells"].as_array().unwrap().iter().map(|cell| &cell["status"]).collect();
        assert_eq!(cells, ["counted", "counted", "missing"]);
    }
    assert_eq!(verified["ignored"], json!([]));
}

/// cosign accepts the record of a promotion only for the index, with the key and the type of the record. The record
/// for staging has another key, so it neither passes by itself, nor hides the record of the release.
fn verify_record_with_cosign(registry: &RealRegistry, services: &SigstoreServices, cosign: &Path) {
    let project = services.project(registry);
    let builds = push_builds(&project, registry);
    let candidate = project.candidate();
    let index = assemble(&project, &candidate)["image"]["digest"].as_str().unwrap().to_owned();
    let vote = |builder: &str| {
        for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
            project.attest(0, &candidate, builder, system, build, &[]);
        }
    };
    let environments = "environments = { staging = 1, production = 2 }\n\
        tag = [{ name = '1.*', rule = 'immutable' }, { name = 'staging', rule = 'forward', environment = 'staging' }]";
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    fs::write(project.path("quorate.toml"), policy.replace("quorum = 2", environments)).unwrap();
    for key in ["gate.key", "staging.key"] {
        project.run(0, &["key", "generate", key]);
    }
    let root = services.trusted_root();
    let judged = |key: &str, kind: &str, digest: &str| {
        let image = format!("{}@{digest}", project.repository());
        cosign_verify_command(cosign, &project, &root, &format!("{key}.key.pub"), kind, &image)
            .output()
            .unwrap()
    };
    assert_cosign_result(&judged("gate", SUMMARY, &index), Err(NO_BUNDLE), "nothing is promoted yet");

    vote("github");
    let to_staging = ["promote", &candidate, "--tag", "staging", "--record", "--key", "staging.key"];
    project.run(2, &to_staging);
    project.run_json(0, &[&to_staging[..], &["--environment", "staging"]].concat());
    project.run_json(1, &["verify", &candidate]);
    assert_cosign_result(&judged("staging", SUMMARY, &index), Ok(()), "the key for staging");
    assert_cosign_result(&judged("gate", SUMMARY, &index), Err(OTHER_ROOT), "only a record for staging");

    vote("garnix");
    let record = ["--record", "--key", "gate.key"];
    let promoted = project.run_json(0, &[&["promote", &candidate, "--tag", "1.0.0"][..], &record].concat());
    assert_eq!(promoted["record"]["action"], "attached");
    let held = judged("gate", SUMMARY, &index);
    assert!(held.status.success(), "{}", combined_output(&held));
    let envelope: Value = serde_json::from_slice(&held.stdout).unwrap();
    let payload = STANDARD.decode(envelope["payload"].as_str().unwrap()).unwrap();
    let statement: Value = serde_json::from_slice(&payload).unwrap();
    assert_eq!(statement["predicate"]["verificationResult"], "PASSED");
    assert!(
        statement["predicate"]["verifiedLevels"].as_array().unwrap().contains(&json!("QUORATE_QUORUM_2"))
    );
    assert_eq!(statement["predicate"]["resourceUri"], format!("{}@{index}", project.repository()));
    for (key, kind, digest, cause, why) in [
        ("github", SUMMARY, &index, OTHER_ROOT, "the key of a builder"),
        ("gate", BUILD, &index, OTHER_TYPE, "another type"),
        ("gate", SUMMARY, &builds[0].image.manifest_digest, OTHER_ROOT, "an image of the release"),
    ] {
        assert_cosign_result(&judged(key, kind, digest), Err(cause), why);
    }
}

/// Changes a bundle. The second argument is another bundle of the same builder.
type Change = fn(&mut Value, &Value);

const ENTRY: &str = "/verificationMaterial/tlogEntries/0";
const CHECKPOINT: &str = "/verificationMaterial/tlogEntries/0/inclusionProof/checkpoint/envelope";
const TIMESTAMPS: &str = "/verificationMaterial/timestampVerificationData";

/// Changes of a bundle: the description, the change, the result of cosign, and the result of quorate.
///
/// cosign accepts some changed bundles for these reasons:
///
/// - It rebuilds the log entry from the envelope and the key.
/// - It takes the size and the root hash from the checkpoint.
/// - It requires no timestamp for a signature with a key.
#[rustfmt::skip]
const BUNDLE_CHANGES: [(&str, Change, Result<(), &str>, &str); 24] = [
    ("nothing", |_, _| {}, Ok(()), "holds"),
    ("another hint", |b, _| set_field(b, "/verificationMaterial/publicKey/hint", "other"), Ok(()), "holds"),
    ("another commit in the payload", |b, _| *b.pointer_mut("/dsseEnvelope/payload").unwrap() = payload_with_other_commit(b), Err(OTHER_ROOT), "signer-unknown"),
    ("another payload type", |b, _| set_field(b, "/dsseEnvelope/payloadType", "application/json"), Err(OTHER_ROOT), "payload-type"),
    ("the signature of another bundle", |b, o| copy_field(b, o, "/dsseEnvelope/signatures/0/sig"), Err(OTHER_ROOT), "signer-unknown"),
    ("the signature twice", |b, _| duplicate_first_item(b, "/dsseEnvelope/signatures"), Err("exactly one signature"), "bundle-content"),
    ("the envelope of another bundle", |b, o| copy_field(b, o, "/dsseEnvelope"), Err(OTHER_ROOT), "timestamp-invalid"),
    ("all of another bundle", |b, o| *b = o.clone(), Err("does not match any digest"), "other-manifest"),
    ("the log entry of another bundle", |b, o| copy_field(b, o, ENTRY), Err(OTHER_ROOT), "log-entry"),
    ("the log entry twice", |b, _| duplicate_first_item(b, "/verificationMaterial/tlogEntries"), Err("duplicate tlog entries"), "holds"),
    ("no log entry", |b, _| remove_field(b, "/verificationMaterial", "tlogEntries"), Err(NO_TRUSTED_LOG), "log-missing"),
    ("the entry's body of another bundle", |b, o| copy_field(b, o, &format!("{ENTRY}/canonicalizedBody")), Ok(()), "log-proof"),
    ("another index in the log", |b, _| set_field(b, &format!("{ENTRY}/logIndex"), "4711"), Err("index is beyond size"), "log-proof"),
    ("another log", |b, _| set_field(b, &format!("{ENTRY}/logId/keyId"), &STANDARD.encode([7; 32])), Err(NO_TRUSTED_LOG), "log-unknown"),
    ("another version of the entry", |b, _| set_field(b, &format!("{ENTRY}/kindVersion/version"), "0.0.1"), Ok(()), "log-entry"),
    ("the proof of another bundle", |b, o| copy_field(b, o, &format!("{ENTRY}/inclusionProof")), Err("index is beyond size"), "log-proof"),
    ("no inclusion proof", |b, _| remove_field(b, ENTRY, "inclusionProof"), Err(NO_BUNDLE), "log-proof"),
    ("another hash in the proof", |b, _| set_field(b, &format!("{ENTRY}/inclusionProof/hashes/0"), &STANDARD.encode([7; 32])), Err(OTHER_ROOT), "log-proof"),
    ("another root hash", |b, _| set_field(b, &format!("{ENTRY}/inclusionProof/rootHash"), &STANDARD.encode([7; 32])), Ok(()), "log-proof"),
    ("another tree size", |b, _| set_field(b, &format!("{ENTRY}/inclusionProof/treeSize"), "4711"), Ok(()), "log-proof"),
    ("another checkpoint signature", |b, _| *b.pointer_mut(CHECKPOINT).unwrap() = forged_checkpoint(b, CHECKPOINT), Err("unverified checkpoint signature"), "log-proof"),
    ("the timestamp of another bundle", |b, o| copy_field(b, o, TIMESTAMPS), Ok(()), "timestamp-invalid"),
    ("no timestamp", |b, _| remove_field(b, "/verificationMaterial", "timestampVerificationData"), Ok(()), "no-verified-time"),
    ("an unknown member", |b, _| b["extra"] = true.into(), Err(NO_BUNDLE), "bundle-malformed"),
];

/// Attaches each changed bundle to its own image, and verifies the image with both tools.
fn bundles_are_judged(registry: &RealRegistry, services: &SigstoreServices, cosign: &Path) {
    let project = services.project(registry);
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    let policy = policy.replace(", \"linux/arm64\"]\nquorum = 2", "]\nquorum = 1");
    fs::write(project.path("quorate.toml"), policy).unwrap();
    let (architecture, system) = ARCHITECTURES[0];
    let made = |name: &str| {
        let build = BuiltImage::new(&project.path(""), architecture, name);
        let image = format!("{}:{name}", project.repository());
        build.image.push(registry.host(), REPOSITORY, &format!("{name}-{architecture}")).unwrap();
        project.run_json(0, &["assemble", &image, &format!("{image}-{architecture}")]);
        project.attest(0, &image, "github", system, &build, &["--no-attach", "--vote-out", "bundle.json"]);
        let bundle = fs::read(project.path("bundle.json")).unwrap();
        (build, image, serde_json::from_slice::<Value>(&bundle).unwrap())
    };
    let (_, _, other) = made("other");
    let mut differs = Vec::new();
    for (number, (what, change, by_cosign, expected)) in BUNDLE_CHANGES.iter().enumerate() {
        let (build, image, genuine) = made(&format!("case-{number}"));
        let mut bundle = genuine.clone();
        change(&mut bundle, &other);
        assert_eq!(bundle == genuine, *what == "nothing", "{what}");
        attach_bundle(registry.host(), &build, bundle.to_string().as_bytes());
        let manifest = format!("{}@{}", project.repository(), build.image.manifest_digest);
        let root = services.trusted_root();
        let theirs = cosign_verify_command(cosign, &project, &root, "github.key.pub", BUILD, &manifest)
            .output()
            .unwrap();
        let ours = project.run_json(i32::from(*expected != "holds"), &["verify", &image]);
        let cell = &ours["platforms"][0]["cells"][0];
        let output = match (&ours["ignored"][0]["reason"], &cell["reason"]) {
            (Value::String(reason), _) | (_, Value::String(reason)) => reason,
            _ if cell["status"] == "counted" => "holds",
            _ => "missing",
        };
        if !has_result(&theirs, *by_cosign) || output != *expected {
            differs.push(format!("{what}: quorate: {output}, cosign: {}", self::combined_output(&theirs)));
        }
    }
    assert!(differs.is_empty(), "{}", differs.join("\n\n"));
}

/// Both tools accept a bundle from a second log only if the trusted root contains this log.
fn logs_are_judged(registry: &RealRegistry, services: &SigstoreServices, cosign: &Path) {
    let mut project = services.project(registry);
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    fs::write(project.path("quorate.toml"), policy.replace("quorum = 2", "quorum = 1")).unwrap();
    let first = services.trusted_root();
    let both = project.path("both_logs.json");
    let mut root: Value = serde_json::from_slice(&fs::read(&first).unwrap()).unwrap();
    let second = trusted_root(&[&project.log], &[])["tlogs"][0].clone();
    root["tlogs"].as_array_mut().unwrap().push(second);
    fs::write(&both, root.to_string()).unwrap();
    let log = ("QUORATE_REKOR_URL", project.log.url().into());
    project.environment.extend([log, ("QUORATE_TRUSTED_ROOT", both.clone().into())]);

    let builds = push_builds(&project, registry);
    let candidate = project.candidate();
    assemble(&project, &candidate);
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        project.attest(0, &candidate, "github", system, build, &[]);
    }
    assert_eq!(project.log.size(), 2);
    for (root, holds) in [(&both, true), (&first, false)] {
        for build in &builds {
            let manifest = format!("{}@{}", project.repository(), build.image.manifest_digest);
            let theirs = cosign_verify_command(cosign, &project, root, "github.key.pub", BUILD, &manifest)
                .output()
                .unwrap();
            assert_cosign_result(&theirs, if holds { Ok(()) } else { Err(NO_TRUSTED_LOG) }, &manifest);
        }
        project.environment.push(("QUORATE_TRUSTED_ROOT", root.into()));
        let ours = project.run_json(i32::from(!holds), &["verify", &candidate]);
        for platform in ours["platforms"].as_array().unwrap() {
            let cell = &platform["cells"][0];
            let expected = if holds {
                (json!("counted"), Value::Null)
            } else {
                ("rejected".into(), "log-unknown".into())
            };
            assert_eq!((&cell["status"], &cell["reason"]), (&expected.0, &expected.1), "{ours:#}");
        }
    }
}

fn set_field(bundle: &mut Value, pointer: &str, value: &str) {
    *bundle.pointer_mut(pointer).unwrap() = value.into();
}

fn copy_field(bundle: &mut Value, other: &Value, pointer: &str) {
    *bundle.pointer_mut(pointer).unwrap() = other.pointer(pointer).unwrap().clone();
}

fn remove_field(bundle: &mut Value, parent: &str, name: &str) {
    bundle.pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(name).unwrap();
}

fn duplicate_first_item(bundle: &mut Value, list: &str) {
    let list = bundle.pointer_mut(list).unwrap().as_array_mut().unwrap();
    list.push(list[0].clone());
}

/// Attaches a bundle to the image as cosign and quorate do, on a registry with the referrers API.
fn attach_bundle(host: &str, build: &BuiltImage, bundle: &[u8]) {
    let blob = |bytes: &[u8]| {
        let digest = image::digest(bytes);
        let started =
            client::send(host, "POST", &format!("/v2/{REPOSITORY}/blobs/uploads/"), &[], b"").unwrap();
        let place =
            started.header("location").unwrap().trim_start_matches(&format!("http://{host}")).to_owned();
        let sign = if place.contains('?') { '&' } else { '?' };
        let kind = [("Content-Type", "application/octet-stream")];
        let sent = client::send(host, "PUT", &format!("{place}{sign}digest={digest}"), &kind, bytes).unwrap();
        assert_eq!(sent.status, 201);
        json!({"digest": digest, "size": bytes.len()})
    };
    let (mut config, mut layer) = (blob(b"{}"), blob(bundle));
    config["mediaType"] = json!("application/vnd.oci.empty.v1+json");
    layer["mediaType"] = json!(BUNDLE);
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": image::MANIFEST,
        "artifactType": BUNDLE,
        "config": config,
        "layers": [layer],
        "subject": {
            "mediaType": image::MANIFEST,
            "digest": build.image.manifest_digest,
            "size": build.image.manifest.len(),
        },
        "annotations": {
            "dev.sigstore.bundle.content": "dsse-envelope",
            "dev.sigstore.bundle.predicateType": BUILD,
        },
    })
    .to_string();
    let digest = image::digest(manifest.as_bytes());
    let put = client::put_manifest(host, REPOSITORY, &digest, image::MANIFEST, manifest.as_bytes());
    assert_eq!(put.unwrap(), 201);
}
