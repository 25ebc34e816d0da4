//! sigstore-js and sigstore-python verify the bundles that `attest` signs with a key.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Fulcio, Registry, RegistryOptions, RekorV1, client, keyless_root};
use quorate_support::clean_command;
use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, PeerProject, REPOSITORY, run_successfully};
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::keyless::{ISSUER, SAN};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let of = |rekor: u8| {
        [
            peers.trial(
                &format!("sigstore_js_accepts_bundles_from_rekor_v{rekor}"),
                [Peer::Node, Peer::NodeSigstore],
                move |[node, modules]| {
                    let verifier = |root: &Path, key: &Path, bundles: &[PathBuf]| {
                        let mut command = clean_command(node);
                        command
                            .arg(verifier_script("verify.cjs"))
                            .arg(modules)
                            .args([root, key])
                            .args(bundles);
                        command
                    };
                    check_with_verifier(rekor, verifier, if rekor == 1 { &JS_V1 } else { &JS_V2 });
                },
            ),
            // The verifier of sigstore-python requires a certificate, so the script calls its single checks.
            peers.trial(
                &format!("sigstore_python_accepts_parts_of_bundles_from_rekor_v{rekor}"),
                [Peer::PythonSigstore],
                move |[python]| {
                    let verifier = |root: &Path, key: &Path, bundles: &[PathBuf]| {
                        let mut command = clean_command(python);
                        command.args(["-I", "-W", "ignore"]).arg(verifier_script("verify.py"));
                        command.args([root, key]).args(bundles);
                        command
                    };
                    check_with_verifier(rekor, verifier, if rekor == 1 { &PYTHON_V1 } else { &PYTHON_V2 });
                },
            ),
        ]
    };
    let mut trials: Vec<_> = [1, 2].into_iter().flat_map(of).collect();
    trials.push(peers.trial(
        "sigstore_python_refuses_bundles_with_a_key",
        [Peer::PythonSigstore],
        |[python]| takes_no_key(python),
    ));
    trials
}

/// sigstore-python rejects each bundle with a key. If that changes, `verify.py` can use its whole verifier.
fn takes_no_key(python: &Path) {
    for rekor in [1, 2] {
        let SampleBundles { project, bundles, .. } = make_key_bundles(rekor);
        // A trusted root without a certificate authority would be refused before any bundle.
        let root = keyless_root(&[&project.log], &[], &[], &[&Fulcio::start(&[])]);
        let root = save_bundle(&project, "root.json", &root);
        let mut command = clean_command(python);
        command.args(["-I", "-W", "ignore"]).arg(verifier_script("keyless.py")).arg("verify");
        command.arg(root).args([SAN, ISSUER]);
        let output = run_successfully(command.arg(save_bundle(&project, "bundle.json", &bundles[0])));
        assert_eq!(String::from_utf8(output).unwrap(), "InvalidBundle: expected certificate in bundle\n");
    }
}

/// The error codes of a verifier for each kind of changed bundle.
struct RefusalCodes {
    /// The payload was changed after signing.
    payload: &'static str,
    /// The signature is from another bundle.
    signature: &'static str,
    /// The timestamp, or the signed time of Rekor v1, is from another bundle.
    time: &'static str,
    /// The log entry is from another bundle.
    entry: &'static str,
    /// Only the body of the log entry is from another bundle.
    body: &'static str,
    /// The inclusion proof is invalid.
    proof: &'static str,
    /// The verifier has another key than the signer's.
    another_key: &'static str,
    /// The trusted root has other logs and authorities than the bundle.
    another_root: &'static str,
}

const JS_V2: RefusalCodes = RefusalCodes {
    payload: "TLOG_BODY_ERROR",
    signature: "TIMESTAMP_ERROR",
    time: "TIMESTAMP_ERROR",
    entry: "TLOG_BODY_ERROR",
    body: "TLOG_INCLUSION_PROOF_ERROR",
    proof: "TLOG_INCLUSION_PROOF_ERROR",
    another_key: "PUBLIC_KEY_ERROR",
    another_root: "TIMESTAMP_ERROR",
};
const JS_V1: RefusalCodes = RefusalCodes {
    signature: "TLOG_BODY_ERROR",
    time: "TLOG_INCLUSION_PROMISE_ERROR",
    body: "TLOG_INCLUSION_PROMISE_ERROR",
    another_root: "TLOG_INCLUSION_PROMISE_ERROR",
    ..JS_V2
};
const PYTHON_V2: RefusalCodes = RefusalCodes {
    payload: "signature",
    signature: "timestamp",
    time: "timestamp",
    entry: "body",
    body: "log",
    proof: "log",
    another_key: "signature",
    another_root: "timestamp",
};
const PYTHON_V1: RefusalCodes =
    RefusalCodes { signature: "signature", time: "log", another_root: "log", ..PYTHON_V2 };

/// Checks that a verifier accepts the bundles of quorate, and rejects each changed bundle. `verifier` gets a trusted
/// root, a public key and bundles. Its command prints one line for each bundle.
fn check_with_verifier(
    rekor: u8,
    verifier: impl Fn(&Path, &Path, &[PathBuf]) -> Command,
    codes: &RefusalCodes,
) {
    let SampleBundles { registry, project, bundles } = make_key_bundles(rekor);
    let files: Vec<_> = bundles
        .iter()
        .enumerate()
        .map(|(position, bundle)| save_bundle(&project, &format!("bundle-{position}.json"), bundle))
        .collect();
    let (root, key) = (project.path("trusted_root.json"), project.path("github.key.pub"));
    let judge = |root: &Path, key: &Path, bundles: &[PathBuf]| {
        let lines = String::from_utf8(run_successfully(&mut verifier(root, key, bundles))).unwrap();
        let lines: Vec<_> = lines.lines().map(str::to_owned).collect();
        assert_eq!(lines.len(), bundles.len(), "a line for each bundle: {lines:#?}");
        lines
    };
    assert_eq!(judge(&root, &key, &files), vec!["holds"; files.len()]);

    let (last, other) = (&bundles[5], &bundles[4]);
    let entry = "/verificationMaterial/tlogEntries/0";
    let proof = format!("{entry}/inclusionProof");
    let time = match rekor {
        1 => "/verificationMaterial/tlogEntries/0/inclusionPromise",
        _ => "/verificationMaterial/timestampVerificationData",
    };
    let twins = [
        ("/dsseEnvelope/payload", payload_with_other_commit(last), codes.payload),
        (
            "/dsseEnvelope/signatures/0/sig",
            field_at(other, "/dsseEnvelope/signatures/0/sig"),
            codes.signature,
        ),
        (time, field_at(other, time), codes.time),
        (entry, field_at(other, entry), codes.entry),
        (
            &format!("{entry}/canonicalizedBody"),
            field_at(other, &format!("{entry}/canonicalizedBody")),
            codes.body,
        ),
        (&proof, field_at(other, &proof), codes.proof),
        (&format!("{proof}/hashes/0"), json!(STANDARD.encode([7; 32])), codes.proof),
        (
            &format!("{proof}/checkpoint/envelope"),
            forged_checkpoint(last, &format!("{proof}/checkpoint/envelope")),
            codes.proof,
        ),
    ];
    let mut broken = Vec::new();
    for (position, (pointer, value, _)) in twins.iter().enumerate() {
        let mut bundle = last.clone();
        assert_ne!(bundle.pointer(pointer), Some(value), "{pointer} changes");
        *bundle.pointer_mut(pointer).unwrap() = value.clone();
        broken.push(save_bundle(&project, &format!("broken-{position}.json"), &bundle));
    }
    for (line, (pointer, _, code)) in judge(&root, &key, &broken).iter().zip(&twins) {
        assert!(line.starts_with(&format!("{code}: ")), "{pointer}: {line}");
    }
    let another_key = judge(&root, &project.path("garnix.key.pub"), &files[..1]);
    assert!(another_key[0].starts_with(&format!("{}: ", codes.another_key)), "{another_key:?}");
    let stranger = PeerProject::new(&registry.host());
    let another_root = judge(&stranger.path("trusted_root.json"), &key, &files[..1]);
    assert!(another_root[0].starts_with(&format!("{}: ", codes.another_root)), "{another_root:?}");
}

/// The bundles of one builder, with their registry and project.
pub(crate) struct SampleBundles {
    pub(crate) registry: Registry,
    pub(crate) project: PeerProject,
    pub(crate) bundles: Vec<Value>,
}

/// Six bundles that are signed with a key, and logged to this version of Rekor. With Rekor v2, they also have a
/// timestamp. The first bundle is the first entry of the log, so its proof has no hashes.
pub(crate) fn make_key_bundles(rekor: u8) -> SampleBundles {
    let registry = Registry::start(RegistryOptions::default());
    let mut project = PeerProject::new(&registry.host());
    let older = RekorV1::start();
    if rekor == 1 {
        let root = keyless_root(&[], &[&older], &[], &[]);
        fs::write(project.path("trusted_root.json"), root.to_string()).unwrap();
        let version = ("QUORATE_REKOR_VERSION", "1".into());
        project.environment.extend([("QUORATE_REKOR_URL", older.url().into()), version]);
    }
    let mut bundles = Vec::new();
    for round in 0..3 {
        for (architecture, system) in ARCHITECTURES {
            bundles.push(attest_new_image(&project, &registry.host(), rekor, round, architecture, system));
        }
    }
    SampleBundles { registry, project, bundles }
}

/// Pushes an image, attests it, and returns the bundle from the registry.
fn attest_new_image(
    project: &PeerProject,
    host: &str,
    rekor: u8,
    round: u32,
    architecture: &str,
    system: &str,
) -> Value {
    let build = BuiltImage::new(&project.path(""), architecture, &format!("hello-{round}"));
    let image = build.image.push(host, REPOSITORY, &build.image.manifest_digest).unwrap();
    let image = format!("{}@{image}", project.repository());
    let mut attest = project.attest_command(&image, "github", system, &build);
    if rekor == 1 {
        attest.env_remove("QUORATE_TSA_URL");
    }
    let report: Value = serde_json::from_slice(&run_successfully(attest.args(["-o", "json"]))).unwrap();
    let carrier = report["attached"]["manifest"].as_str().unwrap();
    let carrier: Value =
        serde_json::from_slice(&client::get_manifest(host, REPOSITORY, carrier).unwrap().body).unwrap();
    let layer = carrier["layers"][0]["digest"].as_str().unwrap();
    assert_eq!(layer, report["bundle"]);
    let blob = client::get(host, &format!("/v2/{REPOSITORY}/blobs/{layer}"), None).unwrap();
    serde_json::from_slice(&blob.body).unwrap()
}

/// The payload of a bundle, with another commit in it.
pub(crate) fn payload_with_other_commit(bundle: &Value) -> Value {
    let payload = STANDARD.decode(bundle["dsseEnvelope"]["payload"].as_str().unwrap()).unwrap();
    let mut statement: Value = serde_json::from_slice(&payload).unwrap();
    statement["predicate"]["commit"] = "0".repeat(40).into();
    STANDARD.encode(statement.to_string()).into()
}

/// A checkpoint with another signature of the right length.
pub(crate) fn forged_checkpoint(bundle: &Value, pointer: &str) -> Value {
    let note = field_at(bundle, pointer);
    let (text, signature) = note.as_str().unwrap().trim_end().rsplit_once(' ').unwrap();
    let mut bytes = STANDARD.decode(signature).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    format!("{text} {}\n", STANDARD.encode(bytes)).into()
}

pub(crate) fn field_at(bundle: &Value, pointer: &str) -> Value {
    bundle.pointer(pointer).unwrap().clone()
}

pub(crate) fn save_bundle(project: &PeerProject, name: &str, bundle: &Value) -> PathBuf {
    let file = project.path(name);
    fs::write(&file, bundle.to_string()).unwrap();
    file
}

/// The path of a script that calls another verifier.
pub(crate) fn verifier_script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/peers/sigstore").join(name)
}
