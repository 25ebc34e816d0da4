//! `promote --record`: attaches a signed summary to the index before tags move.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{Fault, RegistryOptions, client, image};
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::{Value, json};

use super::steps::list_writes;

const SUMMARY: &str = "https://slsa.dev/verification_summary/v1";
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";

/// A release that two builders approve, and a key for the record.
fn start_with_release(referrers: bool) -> (TestEnv, Release) {
    let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    (env, release)
}

fn promote(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    super::steps::promote_traced(env, release, &[&["--tag", "latest"], more].concat())
}

const RECORD_OPTIONS: [&str; 3] = ["--record", "--key", "gate.key"];

/// The bundle manifests that are attached to the index, by the referrers API or the fallback tag.
fn attached_manifests(env: &TestEnv, release: &Release) -> Vec<Value> {
    let fallback = release.digest.replace(':', "-");
    let listed =
        client::get(&env.host(), &format!("/v2/acme/app/referrers/{}", release.digest), None).unwrap();
    let listed = match listed.status {
        200 => listed,
        _ => client::get_manifest(&env.host(), "acme/app", &fallback).unwrap(),
    };
    if listed.status != 200 {
        return Vec::new();
    }
    let listed: Value = serde_json::from_slice(&listed.body).unwrap();
    let manifest = |entry: &Value| {
        let digest = entry["digest"].as_str().unwrap();
        serde_json::from_slice(&client::get_manifest(&env.host(), "acme/app", digest).unwrap().body).unwrap()
    };
    listed["manifests"].as_array().unwrap().iter().map(manifest).collect()
}

/// The statement in the bundle of a manifest.
fn parse_statement(manifest: &Value) -> Value {
    let decode = |text: &Value| -> Value {
        serde_json::from_slice(&STANDARD.decode(text.as_str().unwrap()).unwrap()).unwrap()
    };
    let bundle = decode(&manifest["layers"][0]["data"]);
    decode(&bundle["dsseEnvelope"]["payload"])
}

#[test]
fn the_record_lists_counted_votes_and_is_made_once() {
    for referrers in [true, false] {
        let (env, release) = start_with_release(referrers);
        let run = promote(&env, &release, &RECORD_OPTIONS).exits(0).json();
        assert_eq!((&run["outcome"], &run["record"]["action"]), (&"moved".into(), &"attached".into()));
        // The record is attached before any tag is written.
        let written = list_writes(&env);
        let tag = written.iter().position(|write| write.ends_with("/manifests/latest")).unwrap();
        let record = format!("/manifests/{}", run["record"]["manifest"].as_str().unwrap());
        assert!(written[..tag].iter().any(|write| write.ends_with(&record)), "{written:?}");
        assert_eq!(tag, written.len() - 1);

        let [manifest] = &attached_manifests(&env, &release)[..] else { panic!("one record") };
        assert_eq!(manifest["artifactType"], BUNDLE);
        assert_eq!(manifest["subject"]["digest"], release.digest.as_str());
        assert_eq!(manifest["annotations"]["dev.sigstore.bundle.predicateType"], SUMMARY);
        let output = parse_statement(manifest);
        let name = env.repository();
        assert_eq!(output["_type"], "https://in-toto.io/Statement/v1");
        assert_eq!(output["predicateType"], SUMMARY);
        let hex = |digest: &str| digest.strip_prefix("sha256:").unwrap().to_owned();
        assert_eq!(
            output["subject"],
            json!([{ "name": name, "digest": { "sha256": hex(&release.digest) } }])
        );
        let predicate = &output["predicate"];
        assert_eq!(predicate["verificationResult"], "PASSED");
        assert_eq!(predicate["verifiedLevels"], json!(["QUORATE_QUORUM_2"]));
        assert_eq!(predicate["resourceUri"], format!("{name}@{}", release.digest));
        assert_eq!(predicate["verifier"]["id"], "https://quorate.dev/promote");
        let policy = run["policy"]["digest"].as_str().unwrap();
        assert_eq!(predicate["policy"]["digest"]["sha256"], hex(policy));
        // The record lists every counted vote, and no other.
        let mut counted: Vec<(String, String)> = Vec::new();
        for row in run["platforms"].as_array().unwrap() {
            for cell in row["cells"].as_array().unwrap().iter().filter(|cell| cell["status"] == "counted") {
                let uri = format!("{name}@{}", row["digest"].as_str().unwrap());
                counted.push((uri, cell["builder"].as_str().unwrap().to_owned()));
            }
        }
        let inputs = predicate["inputAttestations"].as_array().unwrap();
        let mut listed: Vec<(String, String)> = inputs
            .iter()
            .map(|i| (i["uri"].as_str().unwrap().to_owned(), i["name"].as_str().unwrap().to_owned()))
            .collect();
        counted.sort();
        listed.sort();
        assert_eq!(counted.len(), 4);
        assert_eq!(listed, counted);

        let again = promote(&env, &release, &RECORD_OPTIONS).exits(0).json();
        assert_eq!((&again["outcome"], &again["record"]["action"]), (&"unchanged".into(), &"already".into()));
        assert_eq!(list_writes(&env), Vec::<String>::new());
        // One more vote needs a new record, and so does another verifier.
        env.attest_all(&release, &["basement"]);
        let more = promote(&env, &release, &RECORD_OPTIONS).exits(0).json();
        assert_eq!(more["record"]["action"], "attached");
        let other = ["--verifier-id", "https://example.org/gate"];
        let other = promote(&env, &release, &[&RECORD_OPTIONS[..], &other].concat()).exits(0).json();
        assert_eq!(other["record"]["action"], "attached");
        assert_eq!(attached_manifests(&env, &release).len(), 3);
    }
}

#[test]
fn the_verifier_in_a_record_has_no_login() {
    let (env, release) = start_with_release(true);
    let verifier = ["--verifier-id", "https://ci:hunter2@ci.example/gate"];
    promote(&env, &release, &[&RECORD_OPTIONS[..], &verifier].concat()).exits(0);

    let record = parse_statement(&attached_manifests(&env, &release)[0]);
    assert_eq!(record["predicate"]["verifier"]["id"], "https://ci.example/gate");

    let verifier = ["--verifier-id", "https://ci.example/gate?token=hunter2"];
    promote(&env, &release, &[&RECORD_OPTIONS[..], &verifier].concat())
        .exits(0)
        .notes("`--verifier-id` has a query");
}

#[test]
fn a_record_is_never_a_vote() {
    let (env, release) = start_with_release(true);
    promote(&env, &release, &RECORD_OPTIONS).exits(0);
    env.bed.registry.clear_requests();
    env.quorate(&["verify", &release.reference]).exits(0);
    let asked = format!("/referrers/{}", release.digest);
    assert!(
        !env.bed.registry.requests().iter().any(|r| r.path.ends_with(&asked)),
        "`verify` does not read records"
    );
    // The record does not count either if it is attached to an image and the policy has its key.
    let bundle = attached_manifests(&env, &release).remove(0);
    let bytes = STANDARD.decode(bundle["layers"][0]["data"].as_str().unwrap()).unwrap();
    env.write("record.json", &bytes);
    let run = env.quorate(&[
        "attest",
        &release.reference,
        "--votes",
        "record.json",
        "--public-key",
        "gate.key.pub",
    ]);
    run.exits(1).fails_with("predicate-type");
    let gate = "\n[[builder]]\nname = \"gate\"\noperator = \"Gate\"\nkey = \"gate.key.pub\"\n";
    env.write_policy(env.policy_text(3) + gate);
    let amd64 = &release.images[0].manifest_digest;
    let mut moved = bundle.clone();
    moved["subject"]["digest"] = json!(amd64);
    let size = client::get_manifest(&env.host(), "acme/app", amd64).unwrap().body.len();
    moved["subject"]["size"] = json!(size);
    moved["subject"]["mediaType"] = json!("application/vnd.oci.image.manifest.v1+json");
    moved["annotations"].as_object_mut().unwrap().remove("dev.sigstore.bundle.predicateType");
    let moved = moved.to_string();
    let digest = image::digest(moved.as_bytes());
    let kind = "application/vnd.oci.image.manifest.v1+json";
    client::put_manifest(&env.host(), "acme/app", &digest, kind, moved.as_bytes()).unwrap();
    let verdict = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(verdict["verdict"], "short");
    assert_eq!(quorate_support::describe_cell(&verdict, "linux/amd64", "gate"), "missing");
    assert_eq!(verdict["ignored"][0]["reason"], "predicate-type");
}

#[test]
fn a_release_that_is_not_promoted_has_no_record() {
    let env = TestEnv::start().with_any_version();
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let report = promote(&env, &release, &RECORD_OPTIONS).exits(1).json();
    assert_eq!((&report["verdict"], &report["record"]), (&"short".into(), &Value::Null));
    assert_eq!(list_writes(&env), Vec::<String>::new());
    env.attest_all(&release, &["garnix"]);
    // A dry run attaches no record.
    let planned = promote(&env, &release, &[&RECORD_OPTIONS[..], &["--dry-run"]].concat()).exits(0).json();
    assert_eq!(planned["record"]["action"], "planned");
    assert_eq!(list_writes(&env), Vec::<String>::new());
    assert_eq!(attached_manifests(&env, &release).len(), 0);
    let report = promote(&env, &release, &RECORD_OPTIONS).exits(0).json();
    assert_eq!(report["record"]["action"], "attached");
    // A release that a tag rule refuses gets no record.
    let other = env.assemble_candidate("git-2", "other");
    env.attest_all(&other, &["github", "garnix"]);
    promote(&env, &other, &["--tag", "1.0.0"]).exits(0);
    let refused = promote(&env, &release, &[&RECORD_OPTIONS[..], &["--tag", "1.0.0"]].concat()).exits(1);
    assert_eq!(refused.fails_with("tag-immutable").json()["record"], Value::Null);
    assert_eq!(list_writes(&env), Vec::<String>::new());
}

#[test]
fn no_tag_moves_without_its_record() {
    let (env, release) = start_with_release(true);
    let unmoved = |run: ProgramOutput, says: &str| {
        let run = run.exits(3).fails_with("could not be recorded, so no tag was moved").fails_with(says);
        let report = run.json();
        assert_eq!((&report["outcome"], &report["record"]), (&"undecided".into(), &Value::Null));
        assert_eq!(report["tags"][0]["action"], "skipped");
        assert_eq!(env.tag_digest("latest"), None);
    };
    env.bed.log.add_fault(Fault::status(500));
    unmoved(promote(&env, &release, &RECORD_OPTIONS), "500");
    env.bed.log.clear_faults();
    // An invalid answer of a signing service is a failure.
    env.bed.tsa.add_fault(Fault::new(quorate_bed::FaultAction::Truncate));
    unmoved(promote(&env, &release, &RECORD_OPTIONS), "caused by");
    env.bed.tsa.clear_faults();
    assert_eq!(list_writes(&env), Vec::<String>::new());
    env.bed.registry.add_fault(Fault::status(403).method("PUT").path("manifests/sha256"));
    unmoved(promote(&env, &release, &RECORD_OPTIONS), "registry-denied");
    env.bed.registry.clear_faults();
    promote(&env, &release, &RECORD_OPTIONS).exits(0);
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&release.digest));
}

#[test]
fn the_key_of_the_record_is_nobody_elses() {
    let (env, release) = start_with_release(true);
    promote(&env, &release, &["--record", "--key", "github.key"]).exits(2).fails_with("builder `github`");
    promote(&env, &release, &["--record"]).exits(2).fails_with("--key");
    let bad = ["--record", "--key", "gate.key", "--verifier-id", "gate"];
    promote(&env, &release, &bad).exits(2).fails_with("absolute URI");
    assert!(env.bed.registry.requests().is_empty(), "the registry is not asked");
    // The record of another signer does not replace ours.
    promote(&env, &release, &RECORD_OPTIONS).exits(0);
    env.quorate(&["key", "generate", "other.key"]).exits(0);
    let other = promote(&env, &release, &["--record", "--key", "other.key"]).exits(0).json();
    assert_eq!(other["record"]["action"], "attached");
    assert_eq!(attached_manifests(&env, &release).len(), 2);
}
