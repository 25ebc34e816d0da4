//! `inspect` and `resolve`: the content of an image, and which votes on it are verified.

use quorate_bed::{Fault, RegistryOptions, client, image};
use quorate_support::{AMD64, COMMIT, TestEnv};
use serde_json::{Value, json};

/// Attaches another artifact to an image, as other tools do.
fn attach_foreign(env: &TestEnv, subject: &[u8]) -> String {
    let empty = b"{}";
    let begun = client::send(&env.host(), "POST", "/v2/acme/app/blobs/uploads/", &[], &[]).unwrap();
    let location = begun.header("location").unwrap().to_owned();
    let between = if location.contains('?') { '&' } else { '?' };
    let path = format!("{location}{between}digest={}", image::digest(empty));
    assert_eq!(client::send(&env.host(), "PUT", &path, &[], empty).unwrap().status, 201);
    let config = json!({
        "mediaType": "application/vnd.oci.empty.v1+json", "digest": image::digest(empty), "size": 2,
    });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": image::MANIFEST,
        "artifactType": "application/vnd.cyclonedx+json",
        "config": config,
        "layers": [config],
        "subject": {
            "mediaType": image::MANIFEST, "digest": image::digest(subject), "size": subject.len(),
        },
    });
    let bytes = manifest.to_string().into_bytes();
    let digest = image::digest(&bytes);
    let put = client::put_manifest(&env.host(), "acme/app", &digest, image::MANIFEST, &bytes);
    assert_eq!(put.unwrap(), 201);
    digest
}

fn platform<'a>(document: &'a Value, name: &str) -> &'a Value {
    let children = document["root"]["manifests"].as_array().unwrap();
    children.iter().find(|child| child["platform"] == name).unwrap()
}

#[test]
fn the_tree_shows_platforms_and_verified_votes() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_platforms(&release, "github", &["--target", "app"]).exits(0);
    let sbom = attach_foreign(&env, &release.images[0].manifest);
    env.bed.registry.clear_requests();

    let run = env.quorate(&["inspect", &release.reference]).exits(0);
    assert_eq!(
        run.stderr,
        "note: only the signatures are checked; `quorate verify` shows which votes count\n"
    );
    assert!(!run.stdout.contains('✓'), "{}", run.stdout);
    let shown: Vec<&str> = run.stdout.lines().collect();
    assert_eq!(shown[0], env.repository());
    assert_eq!(shown[1], release.digest);
    let shown_platform = format!("├─ linux/amd64\n│  {}\n", release.images[0].manifest_digest);
    assert!(run.stdout.contains(&shown_platform), "{}", run.stdout);
    let vote = format!("signed vote of github, target app, commit {} of 2025-11-21", &COMMIT[..12]);
    assert_eq!(run.stdout.matches(&vote).count(), 2, "{}", run.stdout);
    let shown_sbom = format!("│  └─ application/vnd.cyclonedx+json  {}…", &sbom[..19]);
    assert!(run.stdout.contains(&shown_sbom), "{}", run.stdout);
    assert!(env.bed.registry.writes().is_empty());

    let document = env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(document["mediaType"], "application/vnd.quorate.inspect.v1+json");
    assert_eq!(document["image"]["digest"], release.digest.as_str());
    let amd64 = platform(&document, "linux/amd64");
    assert_eq!(amd64["digest"], release.images[0].manifest_digest.as_str());
    assert_eq!(amd64["image"]["configDigest"], release.images[0].config_digest.as_str());
    assert_eq!(amd64["evidence"].as_array().unwrap().len(), 1);
    assert_eq!(amd64["evidence"][0]["standing"], "proven");
    assert_eq!(amd64["evidence"][0]["builder"], "github");
    assert_eq!(amd64["evidence"][0]["statement"]["commit"], COMMIT);
    assert!(run.stdout.contains(amd64["evidence"][0]["statementDigest"].as_str().unwrap()), "{}", run.stdout);
    assert_eq!(amd64["referrers"][0]["digest"], sbom.as_str());
    let arm64 = platform(&document, "linux/arm64");
    assert_eq!((&arm64["referrers"], arm64["evidence"].as_array().unwrap().len()), (&json!([]), 1));
}

#[test]
fn statements_are_unverified_without_a_policy() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    let mut command = env.command(&["inspect", &release.reference, "-o", "json"]);
    let output = command.env_remove("QUORATE_POLICY").env_remove("QUORATE_TRUSTED_ROOT").output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(printed.starts_with("note: the votes are not verified"), "{printed}");
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    let seen = &platform(&document, "linux/amd64")["evidence"][0];
    assert_eq!((&seen["standing"], &seen["builder"]), (&json!("unverified"), &Value::Null));
    assert_eq!(seen["statement"]["builder"], "github");
}

#[test]
fn an_unknown_signer_is_shown_as_rejected() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    // The unknown signer claims to be a builder of the policy.
    let digest = &release.images[0].config_digest;
    let arguments = ["--builder", "github", "--key", "stranger.key", "--platform", AMD64.1];
    let build = [
        "--config-digest",
        digest,
        "--commit",
        COMMIT,
        "--sequence",
        "1",
        "--nar-hash",
        quorate_support::NAR_HASH,
    ];
    let all = [&["attest", &release.reference][..], &arguments, &build].concat();
    env.quorate(&all).exits(0);
    let document = env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(0).json();
    let seen = &platform(&document, "linux/amd64")["evidence"][0];
    assert_eq!((&seen["standing"], &seen["reason"]), (&json!("rejected"), &json!("signer-unknown")));
    let tree = env.quorate(&["inspect", &release.reference]).exits(0).stdout;
    assert!(tree.contains("signer-unknown") && tree.lines().all(|line| line.chars().count() <= 80), "{tree}");
}

#[test]
fn votes_under_tags_are_found_with_and_without_a_policy() {
    let env = TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() });
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let document = env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(0).json();
    for name in ["linux/amd64", "linux/arm64"] {
        let evidence = platform(&document, name)["evidence"].as_array().unwrap();
        let mut builders: Vec<_> = evidence.iter().map(|seen| seen["builder"].as_str().unwrap()).collect();
        builders.sort_unstable();
        assert_eq!(builders, ["garnix", "github"]);
    }
    // Another tool emptied the shared referrers tags, so only the list of all tags shows the votes.
    let index = "application/vnd.oci.image.index.v1+json";
    let empty = json!({ "schemaVersion": 2, "mediaType": index, "manifests": [] }).to_string();
    for image in &release.images {
        let tag = image.manifest_digest.replace(':', "-");
        let put = client::put_manifest(&env.host(), "acme/app", &tag, index, empty.as_bytes());
        assert_eq!(put.unwrap(), 201);
    }
    let mut command = env.command(&["inspect", &release.reference, "-o", "json"]);
    let output = command.env_remove("QUORATE_POLICY").output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    for name in ["linux/amd64", "linux/arm64"] {
        assert_eq!(platform(&document, name)["evidence"].as_array().unwrap().len(), 2);
    }
}

#[test]
fn a_single_image_has_no_children() {
    let env = TestEnv::start();
    let image = env.push("git-1-amd64", "amd64", "hello");
    let document = env.quorate(&["inspect", &env.reference("git-1-amd64"), "-o", "json"]).exits(0).json();
    assert_eq!(document["root"]["digest"], image.manifest_digest.as_str());
    assert_eq!(document["root"]["image"]["platform"], "linux/amd64");
    assert_eq!(document["root"]["manifests"], json!([]));
}

#[test]
fn a_registry_error_does_not_look_like_an_image_without_votes() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.registry.add_fault(Fault::status(500).method("GET").path("/referrers/"));
    let run = env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(3);
    let run = run.fails_with("registry-server-error");
    assert_eq!(run.json()["root"], Value::Null);
    env.bed.registry.clear_faults();
    env.quorate(&["inspect", &release.reference]).exits(0);
}

#[test]
fn resolve_prints_the_digest_that_was_computed() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let run = env.quorate(&["resolve", &release.reference]).exits(0);
    assert_eq!(run.stdout, format!("{}\n", release.digest));
    let document = env.quorate(&["resolve", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(document["image"]["digest"], release.digest.as_str());
    assert_eq!(document["descriptor"]["mediaType"], "application/vnd.oci.image.index.v1+json");
    env.quorate(&["resolve", &env.reference("absent")]).exits(2).fails_with("there is no image");
}

/// `docker buildx imagetools create` lists an SBOM of `oras attach` like this.
#[test]
fn an_index_may_list_an_sbom() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let sbom = attach_foreign(&env, &release.images[0].manifest);
    let sbom_size = client::get_manifest(&env.host(), "acme/app", &sbom).unwrap().body.len();
    let index = client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body;
    let with = |platform: Value| {
        let mut index: Value = serde_json::from_slice(&index).unwrap();
        let mut entry = json!({"mediaType": image::MANIFEST, "digest": sbom, "size": sbom_size});
        if !platform.is_null() {
            entry["platform"] = platform;
        }
        index["manifests"].as_array_mut().unwrap().push(entry);
        let kind = "application/vnd.oci.image.index.v1+json";
        let bytes = index.to_string().into_bytes();
        assert_eq!(client::put_manifest(&env.host(), "acme/app", "mixed", kind, &bytes).unwrap(), 201);
    };
    let mixed = env.reference("mixed");
    for platform in [
        json!({"os": "linux", "architecture": ""}),
        json!({"os": "", "architecture": ""}),
        json!({"os": "unknown", "architecture": "unknown"}),
        Value::Null,
    ] {
        with(platform.clone());
        let tree = env.quorate(&["inspect", &mixed]).exits(0).stdout;
        assert!(tree.contains("─ linux/arm64\n") && tree.contains(&sbom[..19]), "{platform}: {tree}");
        let whole = env.quorate(&["assemble", &env.reference("whole"), &mixed, "-o", "json"]).exits(0).json();
        assert_eq!(whole["image"]["digest"], release.digest.as_str(), "{platform}");
        assert_eq!(whole["leftOut"], json!([sbom]), "{platform}");
        env.quorate(&["compare", &mixed, &release.reference]).exits(0);
        // Another tool could take the artifact for an image.
        let refused = env.quorate(&["verify", &mixed, "-o", "json"]).exits(1).json();
        assert!(refused["refusals"].to_string().contains(&sbom), "{platform}: {refused}");
    }
    env.quorate(&["verify", &mixed])
        .exits(1)
        .fails_with("index-nested")
        .fails_with("quorate assemble NEW_TAG IMAGE");

    // `assemble` also leaves out an artifact that states a platform, and `verify` refuses it too.
    with(json!({"os": "linux", "architecture": "riscv64"}));
    env.quorate(&["verify", &mixed]).exits(1);
    let whole = env.quorate(&["assemble", &env.reference("whole"), &mixed, "-o", "json"]).exits(0).json();
    assert_eq!(whole["leftOut"], json!([sbom]));
}

#[test]
fn verbose_prints_one_line_for_each_request() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.registry.clear_requests();
    let run = env.quorate(&["resolve", &release.reference, "-v"]).exits(0);
    let lines: Vec<&str> = run.stderr.lines().collect();
    assert_eq!(lines.len(), env.bed.registry.requests().len(), "{lines:?}");
    assert_eq!(lines.last(), Some(&&*format!("GET http://{}/v2/acme/app/manifests/git-1 200", env.host())));
}
