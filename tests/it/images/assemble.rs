//! `assemble`: the sources of images, which images do not fit together, and what is written.

use std::fs;

use quorate_bed::image::{self, INDEX, Image, MANIFEST};
use quorate_bed::{CannedResponse, Fault, FaultAction, client};
use quorate_support::{AMD64, ARM64, COMMIT, OTHER_COMMIT, ProgramOutput, TestEnv};
use serde_json::{Value, json};

use super::indexes::{edited_image, index_entry, index_json, push, push_with_provenance, put_document};

const DOCKER_MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
const REVISION: &str = "org.opencontainers.image.revision";

/// Asserts the exit code, the message and a hint, and that nothing was written.
#[track_caller]
fn assert_refused(env: &TestEnv, arguments: &[&str], code: i32, says: &str) -> ProgramOutput {
    env.bed.registry.clear_requests();
    let run = env.quorate(arguments).exits(code).fails_with(says);
    assert!(run.stderr.contains("hint: "), "no hint: {}", run.stderr);
    assert!(env.bed.registry.writes().is_empty(), "something was written");
    run
}

/// Asserts that the images are refused for this reason, as text and as JSON, and that nothing was written.
#[track_caller]
fn assert_not_assembled(env: &TestEnv, arguments: &[&str], reason: &str) -> ProgramOutput {
    let run = assert_refused(env, arguments, 1, reason);
    let json = env.quorate(&[arguments, &["-o", "json"]].concat()).exits(1).json();
    assert_eq!((&json["outcome"], &json["reason"]), (&json!("refused"), &json!(reason)));
    assert!(json["hint"].is_string());
    run
}

/// A test environment with an image for each of two architectures.
fn start_env() -> TestEnv {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    env.push("git-1-arm64", "arm64", "hello");
    env
}

/// The digest of the index of the test environment's two images.
fn expected_digest(env: &TestEnv) -> String {
    let run = assemble(env, &env.repository(), &["git-1-amd64", "git-1-arm64"], &["--dry-run"]);
    run.exits(0).json()["image"]["digest"].as_str().unwrap().to_owned()
}

fn assemble(env: &TestEnv, target: &str, sources: &[&str], more: &[&str]) -> ProgramOutput {
    let sources: Vec<String> = sources.iter().map(|tag| env.reference(tag)).collect();
    let mut arguments = vec!["assemble", target, "-o", "json"];
    arguments.extend(sources.iter().map(String::as_str));
    arguments.extend(more);
    env.quorate(&arguments)
}

fn list_children(document: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let children = document["manifests"].as_array().unwrap();
    children.iter().map(|child| (text(&child["platform"]), text(&child["digest"]))).collect()
}

/// Serves a document that a strict registry would not accept.
fn serve_unchecked(env: &TestEnv, tag: &str, content_type: &str, document: &Value) {
    let answer = CannedResponse::status(200).body(content_type, document.to_string());
    let fault = Fault::new(FaultAction::Status(answer));
    env.bed.registry.add_fault(fault.path(&format!("manifests/{tag}")));
}

#[test]
fn every_kind_of_source_gives_the_same_index() {
    let env = start_env();
    let digest = expected_digest(&env);
    let images =
        [quorate_support::build_image("amd64", "hello"), quorate_support::build_image("arm64", "hello")];
    fs::create_dir(env.path("digests")).unwrap();
    fs::create_dir(env.path("handed-over")).unwrap();
    for (image, system) in images.iter().zip(["x86_64-linux", "aarch64-linux"]) {
        push(&env, image, &format!("git-1-{system}"));
        let hex = image.manifest_digest.strip_prefix("sha256:").unwrap();
        env.write(&format!("digests/{hex}"), "");
    }
    env.write(
        "handed-over/image-amd64.env",
        format!(
            "RUN_ATTR=#packages.x86_64-linux.app-image.passthru.copyTo\nIMAGE_NAME=app\nIMAGE_DIGEST={}\n",
            images[0].manifest_digest
        ),
    );
    env.write("handed-over/image-other.env", "RUN_ATTR=#other\nIMAGE_NAME=other\n");
    let descriptor = index_entry(&images[1].manifest_digest, images[1].manifest.len(), "linux/arm64");
    env.write("handed-over/arm64.json", descriptor.to_string());
    env.write(
        "buildx.json",
        json!({"containerimage.digest": images[0].manifest_digest, "image.name": env.repository()})
            .to_string(),
    );
    let plan = |arm64: Value| {
        json!({"version": 1, "repository": env.repository(), "images": [
            {"system": "x86_64-linux", "suffix": "amd64"}, arm64,
        ]})
        .to_string()
    };
    env.write("plan.json", plan(json!({"system": "aarch64-linux", "suffix": "aarch64-linux"})));
    env.write(
        "plan-digest.json",
        plan(json!({"system": "aarch64-linux", "digest": images[1].manifest_digest})),
    );
    let (target, arm64) = (env.reference("git-1"), env.reference("git-1-arm64"));
    for (number, sources) in [
        vec!["--from-tags", &target, "--suffix", "amd64,arm64"],
        vec!["--from-tags", &target, "--suffix", "aarch64-linux,x86_64-linux"],
        vec!["--suffix", "amd64,arm64"],
        vec!["--arch", "amd64,arm64"],
        vec!["--suffix", "linux/amd64,linux/arm64"],
        vec!["--digests", "digests"],
        vec!["--descriptor", "handed-over"],
        vec!["--descriptor", "buildx.json", "--descriptor", "handed-over/arm64.json"],
        vec!["--descriptor", "buildx.json", &arm64],
        vec!["--plan", "plan.json"],
        vec!["--plan", "plan-digest.json"],
    ]
    .iter()
    .enumerate()
    {
        let document =
            env.quorate(&[&["assemble", &target, "-o", "json"], &sources[..]].concat()).exits(0).json();
        assert_eq!(document["image"]["digest"], digest.as_str(), "source {number}");
    }
    assert_eq!(env.tag_digest("git-1"), Some(digest.clone()));
    // Options can come from the environment. Then no SOURCE is needed either.
    for environment in [
        &[("QUORATE_DIGESTS", "digests")][..],
        &[("QUORATE_FROM_TAGS", target.as_str()), ("QUORATE_ASSEMBLE_SUFFIX", "amd64,arm64")],
        &[("QUORATE_DESCRIPTOR", "buildx.json\nhanded-over/arm64.json")],
    ] {
        let run = env.quorate_with(&["assemble", &target, "-o", "json"], environment);
        assert_eq!(run.exits(0).json()["image"]["digest"], digest.as_str());
    }
}

#[test]
fn counts_are_bounded() {
    let env = start_env();
    let (target, amd64) = (env.reference("git-1"), env.reference("git-1-amd64"));
    let tags: Vec<String> = (0..101).map(|number| format!("pr-{number}")).collect();
    assert_refused(&env, &["assemble", &target, &amd64, "--tag", &tags.join(",")], 2, "at most 100");
    let many = [&["assemble", target.as_str()], &[amd64.as_str(); 65][..]].concat();
    assert_refused(&env, &many, 2, "65 sources");
    let image = quorate_support::build_image("amd64", "hello");
    let entries = vec![index_entry(&image.manifest_digest, image.manifest.len(), "linux/amd64"); 65];
    serve_unchecked(&env, "crowd", INDEX, &index_json(&entries));
    assert_refused(&env, &["assemble", &target, &env.reference("crowd")], 2, "an index of 65 images");
    fs::create_dir(env.path("crowd")).unwrap();
    for number in 0..1001 {
        env.write(&format!("crowd/{number:064x}"), "");
    }
    assert_refused(&env, &["assemble", &target, "--digests", "crowd"], 2, "more than 1000 files");
}

#[test]
fn an_index_among_the_sources_is_replaced_by_its_images() {
    let env = start_env();
    let plain = expected_digest(&env);
    let (amd64, provenance) = push_with_provenance(&env, "git-2-amd64", "amd64");
    push_with_provenance(&env, "git-2-arm64", "arm64");
    let document =
        assemble(&env, &env.reference("git-2"), &["git-2-amd64", "git-2-arm64"], &[]).exits(0).json();
    assert_eq!(document["image"]["digest"], plain.as_str(), "the attestations are left out");
    assert_eq!(document["manifests"][0]["source"], env.reference("git-2-amd64"));
    assert_eq!(document["leftOut"].as_array().unwrap().len(), 2);
    assert_eq!(document["leftOut"][0], provenance.manifest_digest.as_str());
    // The index of a release can be a source, too.
    let again = assemble(&env, &env.reference("git-3"), &["git-2"], &[]).exits(0).json();
    assert_eq!(again["image"]["digest"], plain.as_str());

    // Some tools write the variant of arm64, others omit it.
    let arm64 = quorate_support::build_image("arm64", "hello");
    let mut v8 = index_entry(&arm64.manifest_digest, arm64.manifest.len(), "linux/arm64");
    v8["platform"]["variant"] = "v8".into();
    put_document(
        &env,
        "v8",
        INDEX,
        &index_json(&[v8, index_entry(&amd64.manifest_digest, amd64.manifest.len(), "linux/amd64")]),
    );
    let again = assemble(&env, &env.reference("git-3"), &["v8"], &[]).exits(0).json();
    assert_eq!(again["image"]["digest"], plain.as_str());

    // `verify` explains the attestation in an index of BuildKit.
    let built = env.quorate(&["verify", &env.reference("git-2-amd64"), "-o", "json"]).exits(1).json();
    assert!(built["refusals"].to_string().contains("an attestation of BuildKit"), "{built}");

    // An annotation without the unknown platform does not hide an image.
    let image = index_entry(&amd64.manifest_digest, amd64.manifest.len(), "linux/amd64");
    let mut marked = image.clone();
    marked["annotations"] = json!({"vnd.docker.reference.type": "attestation-manifest"});
    put_document(&env, "marked", INDEX, &index_json(&[marked]));
    let document = assemble(&env, &env.repository(), &["marked", "git-1-arm64"], &[]).exits(0).json();
    assert_eq!(document["image"]["digest"], plain.as_str(), "the annotation is not copied");
    let nameless = index_entry(&provenance.manifest_digest, provenance.manifest.len(), "unknown/unknown");
    put_document(&env, "nameless", INDEX, &index_json(&[nameless]));
    assert_not_assembled(
        &env,
        &["assemble", &env.reference("x"), &env.reference("nameless")],
        "platform-unknown",
    );
}

#[test]
fn images_are_stored_by_digest_too() {
    let env = start_env();
    let [amd64, arm64] = ["git-1-amd64", "git-1-arm64"].map(|tag| env.tag_digest(tag).unwrap());
    // A registry may refuse to take a manifest twice. Other failures are noted.
    env.bed.registry.add_fault(Fault::status(400).method("PUT").path(&amd64));
    env.bed.registry.add_fault(Fault::status(501).method("PUT").path(&arm64).times(1));
    let run =
        || assemble(&env, &env.reference("git-1"), &["git-1-amd64", "git-1-arm64"], &[]).exits(0).stderr;
    let notes = run();
    assert!(notes.contains("could not be stored by digest") && !notes.contains(&amd64[..19]), "{notes}");
    env.bed.registry.clear_requests();
    assert_eq!(run(), "");
    assert!(
        env.bed.registry.writes().iter().any(|put| put.path.ends_with(&arm64) && put.status == Some(201))
    );
}

#[test]
fn an_index_with_unsuitable_entries_is_refused() {
    let env = start_env();
    let amd64 = quorate_support::build_image("amd64", "hello");
    let size = amd64.manifest.len();
    let good = index_entry(&amd64.manifest_digest, size, "linux/amd64");
    let inner = index_json(std::slice::from_ref(&good));
    put_document(&env, "inner", INDEX, &inner);
    let with = |key: &str, value: Value| {
        let mut entry = good.clone();
        entry[key] = value;
        entry
    };
    let absent = format!("sha256:{}", "0".repeat(64));
    for (name, entry, reason) in [
        (
            "schema1",
            with("mediaType", json!("application/vnd.docker.distribution.manifest.v1+json")),
            "source-not-an-image",
        ),
        ("arch", with("platform", json!({"os": "linux", "architecture": "arm64"})), "platform-mismatch"),
        (
            "variant",
            with("platform", json!({"os": "linux", "architecture": "arm", "variant": "v7"})),
            "platform-mismatch",
        ),
        ("size", with("size", json!(size + 1)), "descriptor-mismatch"),
        (
            "type",
            with("mediaType", json!("application/vnd.docker.distribution.manifest.v2+json")),
            "descriptor-mismatch",
        ),
        ("data", with("data", json!("YQ==")), "source-malformed"),
        ("absent", with("digest", json!(absent)), "source-malformed"),
    ] {
        serve_unchecked(&env, &format!("bad-{name}"), INDEX, &index_json(&[entry]));
        let source = env.reference(&format!("bad-{name}"));
        assert_not_assembled(
            &env,
            &["assemble", &env.reference("x"), &source, "--platform", "linux/amd64"],
            reason,
        );
    }
    put_document(&env, "empty", INDEX, &index_json(&[]));
    assert_not_assembled(
        &env,
        &["assemble", &env.reference("x"), &env.reference("empty")],
        "source-not-an-image",
    );
    let named = env.reference("inner");
    env.quorate(&["assemble", &env.reference("x"), &named, "--platform", "linux/amd64"]).exits(0);
}

#[test]
fn descriptor_files_and_plans_are_compared_with_the_image() {
    let env = start_env();
    let [amd64, arm64] =
        ["amd64", "arm64"].map(|architecture| quorate_support::build_image(architecture, "hello"));
    let (target, source) = (env.reference("x"), env.reference("git-1-arm64"));
    let environment_of = |system: &str| {
        format!("IMAGE_NAME=app\nRUN_ATTR=#packages.{system}.app\nIMAGE_DIGEST={}\n", amd64.manifest_digest)
    };
    let descriptor = index_entry(&amd64.manifest_digest, amd64.manifest.len(), "linux/amd64");
    let other = |key: &str, value: Value| {
        let mut other = descriptor.clone();
        other[key] = value;
        other.to_string()
    };
    let plan = |system: &str| {
        json!({"version": 1, "repository": env.repository(), "images": [
            {"system": system, "tag": "git-1-amd64"},
        ]})
        .to_string()
    };
    for (file, good, bad, reason) in [
        ("a.env", environment_of("x86_64-linux"), environment_of("riscv64-linux"), "platform-mismatch"),
        ("a.json", descriptor.to_string(), other("size", json!(1)), "descriptor-mismatch"),
        (
            "b.json",
            descriptor.to_string(),
            other("platform", json!({"os": "linux", "architecture": "386"})),
            "platform-mismatch",
        ),
        ("plan.json", plan("x86_64-linux"), plan("aarch64-linux"), "platform-mismatch"),
    ] {
        let option = if file == "plan.json" { "--plan" } else { "--descriptor" };
        let arguments = ["assemble", &target, &source, option, file];
        env.write(file, bad);
        assert_not_assembled(&env, &arguments, reason);
        env.write(file, good);
        let document = env.quorate(&[&arguments[..], &["-o", "json"]].concat()).exits(0).json();
        let platforms = [("linux/amd64", &amd64), ("linux/arm64", &arm64)];
        assert_eq!(
            list_children(&document),
            platforms.map(|(p, i)| (p.to_owned(), i.manifest_digest.clone()))
        );
    }
}

#[test]
fn malformed_files_are_refused_before_any_request() {
    let env = start_env();
    let target = env.reference("x");
    let hex = "0123456789abcdef".repeat(4);
    let folder = |name: &str, files: &[(&str, &str)]| {
        fs::create_dir(env.path(name)).unwrap();
        for (file, content) in files {
            env.write(&format!("{name}/{file}"), content);
        }
    };
    folder("none", &[]);
    folder("upper", &[(&hex.to_uppercase(), "")]);
    folder("short", &[(&hex, ""), (&hex[1..], "")]);
    folder("full", &[(&hex, "content")]);
    folder("hidden", &[(&hex, ""), (".DS_Store", "")]);
    folder("unmerged", &[]);
    fs::create_dir(env.path("unmerged/digests-linux-amd64")).unwrap();
    folder("text", &[("a.txt", "")]);
    folder("others", &[("image-other.env", "IMAGE_NAME=other\n")]);
    folder("shell", &[("image-app.env", "IMAGE_NAME=$(touch pwned)\n")]);
    folder("bare", &[("image-app.env", "IMAGE_NAME=app\nRUN_ATTR=#app.copyTo\n")]);
    folder("unpushed", &[("meta.JSON", r#"{"buildx.build.ref":"a/b/c"}"#)]);
    folder("empty", &[("image-app.ENV", "IMAGE_NAME=app\nIMAGE_DIGEST=\n")]);
    folder("twice", &[("a.json", &format!(r#"{{"digest":"sha256:{hex}","digest":"sha256:{hex}"}}"#))]);
    env.write("plan.json", r#"{"version":1,"repository":"r.example/app","images":[]}"#);
    env.bed.registry.clear_requests();
    for (option, path, says) in [
        ("--digests", "absent", "cannot read the folder"),
        ("--digests", "absent", "the names of the artifacts"),
        ("--descriptor", "absent", "the names of the artifacts"),
        ("--digests", "none", "push: true"),
        ("--digests", "upper", "64 lower-case hex digits"),
        ("--digests", "short", "64 lower-case hex digits"),
        ("--digests", "full", "is not one digest"),
        ("--digests", "hidden", "64 lower-case hex digits"),
        ("--digests", "unmerged", "merge-multiple"),
        ("--descriptor", "none", "is empty"),
        ("--descriptor", "text", "neither `.json` nor `.env`"),
        ("--descriptor", "others", "contains no image"),
        ("--descriptor", "shell", "no shell reads it"),
        ("--descriptor", "bare", "IMAGE_DIGEST is missing"),
        ("--descriptor", "unpushed", "push: true"),
        ("--descriptor", "empty", "IMAGE_DIGEST is empty"),
        ("--descriptor", "twice", "duplicate key"),
        ("--plan", "plan.json", "not for"),
    ] {
        env.quorate(&["assemble", &target, option, path]).exits(2).fails_with(says);
    }
    let digest = format!("{}@sha256:{hex}", env.repository());
    env.quorate(&["assemble", &target, "--from-tags", &digest, "--suffix", "amd64"])
        .exits(2)
        .fails_with("needs a tag");
    for (arguments, says) in [
        (vec!["--from-tags", &target, "--suffix", "linux/pdp11"], "tag suffix"),
        (vec!["--suffix", "amd64;arm64"], "how the tags end"),
        (vec!["--suffix", ""], "how the tags end"),
    ] {
        env.quorate(&[&["assemble", &target], &arguments[..]].concat()).exits(2).fails_with(says);
    }
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");
    assert!(!env.path("pwned").exists());
    // The digest of an image in another repository, or of no image.
    fs::remove_file(env.path("hidden/.DS_Store")).unwrap();
    assert_refused(&env, &["assemble", &target, "--digests", "hidden"], 2, "there is no image")
        .shows(snapbox::str![[r#"
--- stderr
error: there is no image `server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa`, which `hidden/0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef` names

hint: check that the build pushes to this repository (`push: true`). With buildah or podman, take the digest from `push --digestfile`: the local digest differs. If the file belongs to another image, keep the files of each image separate: with actions/download-artifact, give each image a `pattern` that matches no other, such as `app.digests-*`
--- exit code 2

"#]]);
}

#[test]
fn the_platforms_must_match_the_policy_or_the_option() {
    let env = start_env();
    env.push("git-1-riscv64", "riscv64", "hello");
    let (amd64, arm64, riscv64) =
        (env.reference("git-1-amd64"), env.reference("git-1-arm64"), env.reference("git-1-riscv64"));
    let target = env.reference("git-1");
    let policy = env.policy_text(2);
    let rule = "platforms = [\"linux/amd64\", \"linux/arm64\"]\n";
    env.write("optional.toml", policy.replace(rule, &format!("{rule}optional = [\"linux/riscv64\"]\n")));
    let two = ["assemble", &target, &amd64, &arm64];
    let three = ["assemble", &target, &amd64, &arm64, &riscv64];
    assert_not_assembled(&env, &["assemble", &target, &amd64], "platform-missing").shows(snapbox::str![[
        r#"
--- stdout
✗ refused: platform-missing
--- stderr
error: the images do not fit together (platform-missing)
  caused by: there is no image for linux/arm64, which the policy requires

hint: add the image. If no policy requires it, list the platforms with `--platform`
--- exit code 1

"#
    ]]);
    assert_refused(&env, &["assemble", &env.reference("git-2")], 2, "there is no image").shows(
        snapbox::str![[r#"
--- stderr
error: there is no image `server1.example/acme/app:git-2-amd64`

hint: push the image first; images with other names can be given after TARGET
--- exit code 2

"#]],
    );
    assert_not_assembled(&env, &three, "platform-extra").shows(snapbox::str![[r#"
--- stdout
✗ refused: platform-extra
--- stderr
error: the images do not fit together (platform-extra)
  caused by: `server1.example/acme/app:git-1-riscv64` is an image for linux/riscv64, which the policy does not allow

hint: leave the image out. For a new platform, add it to the policy with `since`; without a policy, add it to `--platform`
--- exit code 1

"#]]);
    for (arguments, reason) in [
        ([&two[..], &["--platform", "linux/amd64"]].concat(), "platform-extra"),
        ([&two[..], &["--platform", "linux/amd64,linux/arm64,linux/riscv64"]].concat(), "platform-missing"),
        (vec!["assemble", &target, &arm64, &riscv64, "--policy", "optional.toml"], "platform-missing"),
    ] {
        assert_not_assembled(&env, &arguments, reason);
    }
    for arguments in [
        two.to_vec(),
        [&two[..], &["--platform", "linux/arm64/v8,linux/amd64"]].concat(),
        [&two[..], &["--policy", "optional.toml"]].concat(),
        [&three[..], &["--policy", "optional.toml"]].concat(),
        vec!["assemble", &target, &amd64, "--platform", "linux/amd64"],
    ] {
        env.quorate(&arguments).exits(0);
    }
}

#[test]
fn the_images_must_be_of_one_commit() {
    let env = start_env();
    let labelled = |architecture: &str, label: Option<&str>, annotation: Option<&str>| {
        edited_image(architecture, |config, manifest| {
            if let Some(revision) = label {
                config["config"]["Labels"] = json!({ REVISION: revision });
            }
            if let Some(revision) = annotation {
                manifest["annotations"] = json!({ REVISION: revision });
            }
        })
    };
    let dirty = format!("{COMMIT}-dirty");
    for (tag, architecture, label, annotation) in [
        ("good-amd64", "amd64", Some(COMMIT), None),
        ("good-arm64", "arm64", None, Some(COMMIT)),
        ("both-arm64", "arm64", Some(COMMIT), Some(COMMIT)),
        ("other-arm64", "arm64", Some(OTHER_COMMIT), None),
        ("torn-arm64", "arm64", Some(COMMIT), Some(OTHER_COMMIT)),
        ("dirty-arm64", "arm64", Some(dirty.as_str()), None),
        ("short-arm64", "arm64", Some(&COMMIT[..7]), None),
        ("too-short-arm64", "arm64", Some(&COMMIT[..6]), None),
        ("other-short-arm64", "arm64", Some(&OTHER_COMMIT[..7]), None),
    ] {
        push(&env, &labelled(architecture, label, annotation), tag);
    }
    let target = env.reference("x");
    let (good, silent) = (env.reference("good-amd64"), env.reference("git-1-arm64"));
    for (second, plain, with_commit) in [
        ("good-arm64", None, None),
        ("both-arm64", None, None),
        ("git-1-arm64", None, Some("revision-missing")),
        ("other-arm64", Some("revisions-differ"), Some("revision-mismatch")),
        ("torn-arm64", Some("revisions-differ"), Some("revision-mismatch")),
        ("short-arm64", Some("revisions-differ"), None),
        ("too-short-arm64", Some("revisions-differ"), Some("revision-mismatch")),
        ("other-short-arm64", Some("revisions-differ"), Some("revision-mismatch")),
        ("dirty-arm64", Some("revisions-differ"), Some("revision-mismatch")),
    ] {
        let second = env.reference(second);
        let without = ["assemble", &target, &good, &second];
        let with = ["assemble", &target, &good, &second, "--commit", COMMIT];
        for (arguments, reason) in [(&without[..], plain), (&with[..], with_commit)] {
            match reason {
                Some(reason) => assert_not_assembled(&env, arguments, reason),
                None => env.quorate(arguments).exits(0),
            };
        }
    }
    assert_not_assembled(
        &env,
        &["assemble", &target, &good, &silent, "--commit", OTHER_COMMIT],
        "revision-mismatch",
    )
    .shows(snapbox::str![[r#"
--- stdout
✗ refused: revision-mismatch
--- stderr
error: the images do not fit together (revision-mismatch)
  caused by: `server1.example/acme/app:good-amd64` was built from 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392, not from 00aa2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392

hint: assemble the images of one commit. If an image inherits the label `org.opencontainers.image.revision` from its base image, set this label in its own build
--- exit code 1

"#]]);
    assert_refused(
        &env,
        &["assemble", &target, &good, &env.reference("other-arm64")],
        1,
        "from its base image",
    );
    assert_option_refused(&env, &["assemble", &target, &good, &silent, "--commit", "main"], "not a commit");
}

#[track_caller]
fn assert_option_refused(env: &TestEnv, arguments: &[&str], says: &str) {
    env.bed.registry.clear_requests();
    env.quorate(arguments).exits(2).fails_with(says);
    assert!(env.bed.registry.requests().is_empty(), "a request was sent");
}

#[test]
fn ambiguous_manifests_are_refused() {
    let env = start_env();
    let target = env.reference("x");
    let good = quorate_support::build_image("amd64", "hello");
    let manifest: Value = serde_json::from_slice(&good.manifest).unwrap();
    let with = |key: &str, value: Value| {
        let mut manifest = manifest.clone();
        manifest[key] = value;
        manifest
    };
    let mut foreign = manifest.clone();
    foreign["layers"][0]["urls"] = json!([format!("http://{}/layer", env.host())]);
    let mut inlined = manifest.clone();
    inlined["layers"][0]["data"] = json!("YQ==");
    let no_type = {
        let mut manifest = manifest.clone();
        manifest.as_object_mut().unwrap().remove("mediaType");
        manifest
    };
    let mut no_type_of_two = no_type.clone();
    no_type_of_two["manifests"] = json!([]);
    for (name, document, content_type, code, says) in [
        ("both", with("manifests", json!([])), MANIFEST, 1, "source-malformed"),
        ("version", with("schemaVersion", json!(1)), MANIFEST, 1, "source-malformed"),
        ("urls", foreign, MANIFEST, 1, "source-malformed"),
        ("data", inlined, MANIFEST, 1, "source-malformed"),
        ("artifact", with("artifactType", json!("application/x")), MANIFEST, 1, "source-not-an-image"),
        ("header", manifest.clone(), INDEX, 3, "registry-malformed"),
        ("no-type", no_type.clone(), INDEX, 3, "registry-malformed"),
        ("no-type-of-two", no_type_of_two, MANIFEST, 3, "registry-malformed"),
        (
            "schema1",
            json!({"schemaVersion": 1, "fsLayers": []}),
            "application/vnd.docker.distribution.manifest.v1+prettyjws",
            1,
            "source-malformed",
        ),
    ] {
        serve_unchecked(&env, &format!("bad-{name}"), content_type, &document);
        env.bed.registry.clear_requests();
        let source = env.reference(&format!("bad-{name}"));
        env.quorate(&["assemble", &target, &source, "--platform", "linux/amd64"])
            .exits(code)
            .fails_with(says);
        assert!(env.bed.registry.writes().is_empty(), "{name}");
    }
    env.quorate(&["assemble", &target, &env.reference("git-1-amd64"), "--platform", "linux/amd64"]).exits(0);
}

/// `mediaType` is optional in manifests and indexes (image-spec). `latest` may name such an index.
#[test]
fn images_without_a_media_type_can_be_released() {
    let env = TestEnv::start();
    let silent = |document: &mut Value| drop(document.as_object_mut().unwrap().remove("mediaType"));
    let images =
        ["amd64", "arm64"].map(|architecture| edited_image(architecture, |_, manifest| silent(manifest)));
    for (image, tag) in images.iter().zip(["git-1-amd64", "git-1-arm64"]) {
        push(&env, image, tag);
    }
    let mut old =
        index_json(&[index_entry(&images[0].manifest_digest, images[0].manifest.len(), "linux/amd64")]);
    silent(&mut old);
    let before = put_document(&env, "latest", INDEX, &old);
    assemble(&env, &env.reference("from-index"), &["latest"], &["--platform", "linux/amd64"]).exits(0);
    env.quorate(&["inspect", &env.reference("latest")]).exits(0);

    let assembled =
        assemble(&env, &env.reference("git-1"), &["git-1-amd64", "git-1-arm64"], &[]).exits(0).json();
    let mut candidate: Value =
        serde_json::from_slice(&client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body)
            .unwrap();
    assert_eq!(assembled["manifests"][0]["mediaType"], MANIFEST);
    silent(&mut candidate);
    let digest = put_document(&env, "git-2", INDEX, &candidate);
    for builder in ["github", "garnix"] {
        for (image, system) in images.iter().zip([AMD64.1, ARM64.1]) {
            env.attest_as(&env.reference("git-2"), builder, system, &image.config_digest, &[]).exits(0);
        }
    }
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&before));
    let promote = ["promote", &env.reference("git-2"), "--tag", "latest", "--adopt", &before];
    env.quorate(&promote).exits(0);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    let latest = client::get_manifest(&env.host(), "acme/app", "latest").unwrap();
    assert_eq!(latest.body, candidate.to_string().into_bytes(), "the very bytes");
    assert_eq!(
        (image::digest(&latest.body).as_str(), latest.header("content-type")),
        (&*digest, Some(INDEX))
    );
    let layouts = ["oci:layout:app", "oci:layout:two"];
    env.quorate(&["assemble", layouts[0], &env.reference("git-2")]).exits(0);
    env.quorate(&["assemble", layouts[1], layouts[0]]).exits(0);
}

#[test]
fn an_index_is_written_as_a_manifest_list_if_necessary() {
    const DOCKER_LIST: &str = "application/vnd.docker.distribution.manifest.list.v2+json";
    let env = TestEnv::start();
    let kind = |tag: &str| {
        let answer = client::get_manifest(&env.host(), "acme/app", tag).unwrap();
        answer.header("content-type").map(str::to_owned)
    };
    let platform = ["--platform", "linux/amd64"];
    env.push("oci-amd64", "amd64", "hello");
    let docker = ["--index-type", "docker"];
    assemble(&env, &env.reference("asked"), &["oci-amd64"], &[&platform[..], &docker].concat()).exits(0);
    assert_eq!(kind("asked").as_deref(), Some(DOCKER_LIST));
    let annotated = [&platform[..], &docker, &["--annotation", "a=b"]].concat();
    assemble(&env, &env.reference("x"), &["oci-amd64"], &annotated)
        .exits(2)
        .fails_with("cannot have annotations");

    let image = edited_image("amd64", |_, manifest| {
        manifest["mediaType"] = DOCKER_MANIFEST.into();
        manifest["config"]["mediaType"] = "application/vnd.docker.container.image.v1+json".into();
    });
    push(&env, &image, "blobs");
    put_document(&env, "docker-amd64", DOCKER_MANIFEST, &serde_json::from_slice(&image.manifest).unwrap());
    let refused = |tag: &str| {
        let answer = CannedResponse::status(400)
            .body("application/json", r#"{"errors":[{"code":"MANIFEST_INVALID"}]}"#);
        let path = format!("manifests/{tag}");
        env.bed
            .registry
            .add_fault(Fault::new(FaultAction::Status(answer)).method("PUT").path(&path).times(1));
    };
    refused("both");
    let list = assemble(&env, &env.reference("both"), &["docker-amd64"], &platform).exits(0);
    assert!(list.stderr.contains("`--index-type docker`"), "{}", list.stderr);
    assert_eq!(kind("both").as_deref(), Some(DOCKER_LIST));
    // The time is left out with a note. Other annotations are not.
    refused("timed");
    let timed = [&platform[..], &["--commit-time", "1763700000"]].concat();
    let list = assemble(&env, &env.reference("timed"), &["docker-amd64"], &timed).exits(0);
    assert!(list.stderr.contains("the time is left out"), "{}", list.stderr);
    assert_eq!(env.tag_digest("timed"), env.tag_digest("both"));
    refused("none");
    assemble(
        &env,
        &env.reference("none"),
        &["docker-amd64"],
        &[&timed[..], &["--annotation", "a=b"]].concat(),
    )
    .exits(3);
    // The type is not changed if it was requested, or if all images are OCI images.
    for (source, more) in [("docker-amd64", &["--index-type", "oci"][..]), ("oci-amd64", &[])] {
        refused("none");
        assemble(&env, &env.reference("none"), &[source], &[&platform[..], more].concat()).exits(3);
        assert!(env.tag_digest("none").is_none());
    }
}

#[test]
fn errors_name_the_file_that_names_the_image() {
    let env = start_env();
    let there = quorate_support::build_image("amd64", "hello");
    let absent = quorate_support::build_image("amd64", "of another repository");
    let hex = |image: &Image| image.manifest_digest.trim_start_matches("sha256:").to_owned();
    fs::create_dir(env.path("digests")).unwrap();
    for image in [&there, &absent] {
        env.write(&format!("digests/{}", hex(image)), "");
    }
    let target = env.reference("x");
    let digests = ["assemble", &target, "--digests", "digests"];
    let refused = env.quorate(&digests).exits(2).fails_with("push: true");
    assert!(refused.stderr.contains(&format!("`digests/{}` names", hex(&absent))), "{}", refused.stderr);

    let descriptor = json!({"mediaType": MANIFEST, "digest": there.manifest_digest, "size": 7});
    env.write("app.json", descriptor.to_string());
    let size = env.quorate(&["assemble", &target, "--descriptor", "app.json"]);
    size.exits(1).fails_with("descriptor-mismatch").fails_with("`app.json` names it");

    let of = |name: &str, image: &Image| json!({"containerimage.digest": image.manifest_digest, "image.name": name});
    let bake = json!({"app": of(&env.reference("1"), &there), "web": of("r.example/web:1", &absent)});
    env.write("bake.json", bake.to_string());
    let baked = ["assemble", &target, "--descriptor", "bake.json", "--platform", "linux/amd64"];
    env.quorate(&baked).exits(0);

    let open = edited_image("amd64", |config, _| config["architecture"] = "".into());
    push(&env, &open, "open");
    let says = "has no `architecture`: set it in the tool that builds the image";
    env.quorate(&["assemble", &target, &env.reference("open")]).exits(1).fails_with(says);
}

#[test]
fn the_index_gets_every_candidate_tag() {
    let env = start_env();
    let digest = expected_digest(&env);
    let images = ["git-1-amd64", "git-1-arm64"];
    let document =
        assemble(&env, &env.reference("git-1"), &images, &["--tag", "pr-7", "--tag", "branch,git-1"]);
    assert_eq!(document.exits(0).json()["tags"], json!(["git-1", "pr-7", "branch"]));
    for tag in ["git-1", "pr-7", "branch"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&digest));
    }
    let document = assemble(&env, &env.repository(), &images, &["--tag", "only"]).exits(0).json();
    assert_eq!((&document["tags"], env.tag_digest("only")), (&json!(["only"]), Some(digest.clone())));

    // Without a tag, the index is written once, by its digest, as its two images are.
    env.bed.registry.clear_requests();
    assert_eq!(assemble(&env, &env.repository(), &images, &[]).exits(0).json()["tags"], json!([]));
    let writes: Vec<String> = env.bed.registry.writes().iter().map(|write| write.path.clone()).collect();
    assert_eq!((writes.len(), writes.iter().filter(|path| path.ends_with(&digest)).count()), (3, 1));

    let (target, source) = (env.reference("git-1"), env.reference("git-1-amd64"));
    let evidence = format!("sha256-{}.q-github.0", "0".repeat(64));
    let refuse = |tag| {
        assert_refused(&env, &["assemble", &target, &source, "--tag", tag], 2, "does not write the tag")
    };
    refuse("latest").shows(snapbox::str![[r#"
--- stderr
error: this command does not write the tag `latest`: the policy governs it

hint: write a candidate tag such as `git-<commit>`, then `quorate promote` the index
--- exit code 2

"#]]);
    refuse("1.0.0").shows(snapbox::str![[r#"
--- stderr
error: this command does not write the tag `1.0.0`: the policy governs it

hint: write a candidate tag such as `git-<commit>`, then `quorate promote` the index
--- exit code 2

"#]]);
    refuse(&evidence);
}

#[test]
fn without_a_policy_a_version_tag_is_created_and_never_replaced() {
    let env = start_env();
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let assemble = |images: &[&str], more: &[&str]| {
        let named: Vec<String> = ["1.4.2"].iter().chain(images).map(|name| env.reference(name)).collect();
        let named: Vec<&str> = named.iter().map(String::as_str).collect();
        let arguments = [&["assemble"], &named[..], more].concat();
        ProgramOutput::from_command(env.command(&arguments).env_remove("QUORATE_POLICY"))
    };
    let both = ["git-1-amd64", "git-1-arm64"];
    let new = assemble(&both, &["--tag", "main"]).exits(0);
    assert!(new.stderr.contains("warning: `1.4.2` is now public without a quorum"), "{}", new.stderr);
    let digest = env.tag_digest("1.4.2");
    assert!(!assemble(&both, &[]).exits(0).stderr.contains("warning:"));
    assemble(&both[..1], &["--tag", "main"]).exits(1).fails_with("`1.4.2` names");
    assert_eq!((env.tag_digest("1.4.2"), env.tag_digest("main")), (digest.clone(), digest));
}

#[test]
fn an_optional_platform_is_included_if_it_was_pushed() {
    let env = start_env();
    env.write_policy(env.policy_text(2).replacen("quorum", "optional = [\"linux/riscv64\"]\nquorum", 1));
    let count_images = || {
        let index = env.quorate(&["assemble", &env.reference("git-1"), "--dry-run", "--raw"]).exits(0);
        serde_json::from_str::<Value>(&index.stdout).unwrap()["manifests"].as_array().unwrap().len()
    };
    assert_eq!(count_images(), 2);

    let image = Image::build("linux", "riscv64", None, &[("message", b"hello", 0o644)]);
    image.push(&env.host(), "acme/app", "git-1-riscv64").unwrap();
    assert_eq!(count_images(), 3);

    env.bed.registry.add_fault(Fault::manifest_unknown().method("HEAD").path("git-1-riscv64"));
    assert_eq!(count_images(), 3);
    env.bed.registry.clear_faults();

    // A failed read does not show that the image is missing.
    env.bed.registry.add_fault(Fault::status(403).path("git-1-riscv64"));
    env.quorate(&["assemble", &env.reference("git-1")]).exits(3);
    assert_eq!(env.tag_digest("git-1"), None);
}

#[test]
fn the_variable_for_annotations_may_have_crlf_and_blank_lines() {
    let env = start_env();
    let arguments = ["assemble", &env.reference("git-1"), "--dry-run", "--raw"];
    let index = env.quorate_with(&arguments, &[("QUORATE_ANNOTATION", "a=1\r\n  \r\nb=2\r\n")]).exits(0);
    let index: Value = serde_json::from_str(&index.stdout).unwrap();
    assert_eq!(index["annotations"], json!({"a": "1", "b": "2"}));
}

#[test]
fn a_tag_that_could_not_be_written_is_named() {
    let env = start_env();
    let refuse = Fault::status(403).method("PUT").path("manifests/pr-7");
    env.bed.registry.add_fault(refuse);
    let run = assemble(&env, &env.reference("git-1"), &["git-1-amd64", "git-1-arm64"], &["--tag", "pr-7"]);
    let run = run.exits(3).fails_with("is named git-1; whether it is named pr-7 is not known");
    assert!(run.stderr.contains("registry-denied"));
    assert!(env.tag_digest("git-1").is_some() && env.tag_digest("pr-7").is_none());
}

#[test]
fn annotations_go_where_buildx_puts_them() {
    let env = start_env();
    let images = ["git-1-amd64", "git-1-arm64"];
    let more = [
        "--annotation=a=index",
        "--annotation=index:b:c=too",
        "--annotation=manifest-descriptor:d=each",
        "--annotation=manifest-descriptor[linux/arm64/v8]:d=arm64",
        "--commit-time=1763700000",
    ];
    let document = assemble(&env, &env.reference("git-1"), &images, &more).exits(0).json();
    let written: Value =
        serde_json::from_slice(&client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body)
            .unwrap();
    let index =
        json!({"a": "index", "b:c": "too", "org.opencontainers.image.created": "2025-11-21T04:40:00Z"});
    assert_eq!(written["annotations"], index);
    assert_eq!(document["annotations"], index);
    let of = |document: &Value| {
        document["manifests"].as_array().unwrap().iter().map(|m| m["annotations"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(of(&written), [json!({"d": "each"}), json!({"d": "arm64"})]);
    assert_eq!(of(&document), of(&written));
    let again =
        assemble(&env, &env.reference("git-1"), &["git-1-arm64", "git-1-amd64"], &more).exits(0).json();
    assert_eq!(again["image"], document["image"], "the same bytes, whenever they are made");

    let (target, amd64, arm64) =
        (env.reference("x"), env.reference("git-1-amd64"), env.reference("git-1-arm64"));
    let two = ["assemble", &target, &amd64, &arm64];
    assert_not_assembled(
        &env,
        &[&two[..], &["--annotation=manifest-descriptor[linux/386]:a=b"]].concat(),
        "annotation-platform",
    );
    for (option, says) in [
        ("--annotation=a", "KEY=VALUE"),
        ("--annotation=manifest:a=b", "level `manifest`"),
        ("--annotation=com:a=b", "`com` is not an annotation level"),
        ("--annotation=manifest-descriptor[arm64]:a=b", "not a platform"),
        ("--commit-time=2026-01-01", "seconds since 1970"),
        ("--commit-time=-1", "seconds since 1970"),
    ] {
        assert_option_refused(&env, &[&two[..], &[option]].concat(), says);
    }
    let twice = ["--commit-time=1", "--annotation=org.opencontainers.image.created=now"];
    assert_option_refused(&env, &[&two[..], &twice].concat(), "given twice");
}

#[test]
fn annotations_of_a_descriptor_file_go_into_the_index() {
    let env = start_env();
    let amd64 = quorate_support::build_image("amd64", "hello");
    let mut descriptor = index_entry(&amd64.manifest_digest, amd64.manifest.len(), "linux/amd64");
    descriptor["annotations"] = json!({"a": "file", "b": "file"});
    env.write("amd64.json", descriptor.to_string());
    let more = ["--descriptor", "amd64.json", "--annotation", "manifest-descriptor:b=given"];
    let document = assemble(&env, &env.repository(), &["git-1-arm64"], &more).exits(0).json();
    assert_eq!(document["manifests"][0]["annotations"], json!({"a": "file", "b": "given"}));
    assert_eq!(document["manifests"][1]["annotations"], json!({"b": "given"}));
}

#[test]
fn the_index_can_be_printed() {
    let env = start_env();
    let digest = expected_digest(&env);
    let (amd64, arm64, target) =
        (env.reference("git-1-amd64"), env.reference("git-1-arm64"), env.reference("git-1"));
    let dry = ["assemble", &target, &amd64, &arm64, "--raw", "--dry-run"];
    env.bed.registry.clear_requests();
    let run = env.quorate(&dry).exits(0);
    assert!(env.bed.registry.writes().is_empty());
    assert_eq!(image::digest(run.stdout.as_bytes()), digest, "to the byte, without an end of line");
    assert_refused(&env, &[&dry[..], &["-o", "json"]].concat(), 2, "cannot be combined");
    let run = env.quorate(&dry[..5]).exits(0);
    assert_eq!(run.stdout.as_bytes(), client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body);
}

#[test]
fn files_name_the_written_index() {
    let env = start_env();
    let digest = expected_digest(&env);
    let images = ["git-1-amd64", "git-1-arm64"];
    let files = ["--digest-file", "digest", "--metadata-file", "metadata.json"];
    let more = [&files[..], &["--tag", "pr-7", "--dry-run"]].concat();
    assemble(&env, &env.reference("git-1"), &images, &more).exits(0);
    assert!(!env.path("digest").exists() && !env.path("metadata.json").exists(), "a dry run writes nothing");
    let document = assemble(&env, &env.reference("git-1"), &images, &more[..6]).exits(0).json();
    assert_eq!(fs::read_to_string(env.path("digest")).unwrap(), digest);
    let metadata: Value = serde_json::from_slice(&fs::read(env.path("metadata.json")).unwrap()).unwrap();
    assert_eq!(
        metadata,
        json!({
            "containerimage.descriptor": {"mediaType": INDEX, "digest": digest, "size": document["size"]},
            "containerimage.digest": digest,
            "image.name": format!("{},{}", env.reference("git-1"), env.reference("pr-7")),
        })
    );
    // The file can be a source of `assemble`.
    let again =
        env.quorate(&["assemble", &env.reference("x"), "--descriptor", "metadata.json", "-o", "json"]);
    assert_eq!(again.exits(0).json()["image"]["digest"], digest.as_str());

    // If the index was written, but the file was not, the error tells both.
    let more = ["--digest-file", "absent/digest"];
    assemble(&env, &env.reference("git-1"), &images, &more)
        .exits(3)
        .fails_with("is written, but `absent/digest` cannot be written");
    assert_not_assembled(
        &env,
        &["assemble", &env.reference("x"), &env.reference("git-1-amd64"), "--digest-file", "none"],
        "platform-missing",
    );
    assert!(!env.path("none").exists());
}

#[test]
fn tags_and_annotations_come_from_docker_metadata_action() {
    let env = start_env();
    let (amd64, arm64, repository) =
        (env.reference("git-1-amd64"), env.reference("git-1-arm64"), env.repository());
    let run = |tags: &[&str], more: &[&str]| {
        let tags: Vec<String> =
            tags.iter().map(|tag| env.reference(tag)).chain(["acme/app:sha-1".to_owned()]).collect();
        let output = json!({
            "tags": tags,
            "labels": {"org.opencontainers.image.created": "2026-01-01T00:00:00.000Z"},
            "annotations": [
                "index:org.opencontainers.image.title=app",
                "index:org.opencontainers.image.created=2026-01-01T00:00:00.000Z",
                "manifest:org.opencontainers.image.title=app",
            ],
        })
        .to_string();
        let arguments =
            [&["assemble", &repository, &amd64, &arm64, "--docker-metadata", "-o", "json"], more].concat();
        env.bed.registry.clear_requests();
        env.quorate_with(&arguments, &[("DOCKER_METADATA_OUTPUT_JSON", &output)])
    };
    let done = run(&["sha-1", "pr-7"], &[]).exits(0);
    let title = json!({"org.opencontainers.image.title": "app"});
    assert_eq!((&done.json()["tags"], &done.json()["annotations"]), (&json!(["sha-1", "pr-7"]), &title));
    for note in ["tags of other repositories", "annotations of manifests", "is the time of its run"] {
        assert!(done.stderr.contains(note), "{note}: {}", done.stderr);
    }
    let mine = run(&["sha-1"], &["--annotation", "org.opencontainers.image.title=mine"]).exits(0).json();
    assert_eq!(mine["annotations"]["org.opencontainers.image.title"], "mine");
    for (tags, says) in [
        (&["sha-1", "latest"][..], "does not write the tag `latest`"),
        (&["1.0.0"], "does not write the tag `1.0.0`"),
        (&[], "no tag in"),
    ] {
        let refused = run(tags, &[]).exits(2).fails_with(says);
        assert!(refused.stderr.contains("hint: "), "{}", refused.stderr);
        assert_eq!(says.contains("`latest`"), refused.stderr.contains("flavor: latest=false"));
        assert!(env.bed.registry.requests().is_empty(), "{says}");
    }
    // The variable is only read with the option.
    env.quorate(&["assemble", &repository, &amd64, &arm64, "--docker-metadata"])
        .exits(2)
        .fails_with("cannot read DOCKER");
    let output = json!({"tags": [env.reference("latest")]}).to_string();
    let unasked = env.quorate_with(
        &["assemble", &repository, &amd64, &arm64, "-o", "json"],
        &[("DOCKER_METADATA_OUTPUT_JSON", &output)],
    );
    assert_eq!(unasked.exits(0).json()["tags"], json!([]));
}

#[test]
fn the_policy_names_the_platforms() {
    let env = TestEnv::start();
    for (architecture, _) in [AMD64, ARM64] {
        env.push(&format!("git-1-{architecture}"), architecture, "hello");
    }
    let run = env.quorate(&["assemble", &env.reference("git-1"), "-o", "json"]).exits(0);
    assert!(run.stderr.contains("for the platforms of the policy"), "{}", run.stderr);
    assert_eq!(env.tag_digest("git-1").as_deref(), run.json()["image"]["digest"].as_str());
    env.quorate(&["assemble", &env.repository()]).exits(2).fails_with("give TARGET a tag");
}

/// The policy does not tell which image this tag is for.
#[test]
fn with_several_images_in_a_repository_all_platforms_are_required() {
    let env = TestEnv::start();
    let rule = |target: &str, platforms: &str| {
        let repository = env.repository();
        format!(
            "[[image]]\nrepository = {repository:?}\nplatforms = [{platforms}]\nquorum = 2\n\
             targets = [{target:?}]\n\n"
        )
    };
    let policy = env.policy_text(2);
    let builders = &policy[policy.find("[[builder]]").unwrap()..];
    let both = "\"linux/amd64\", \"linux/arm64\"";
    let images = [rule("app", both), rule("debug", "\"linux/amd64\"")].concat();
    env.write_policy(format!("version = 1\n\n{images}{builders}"));
    for tag in ["git-1-amd64", "git-1-arm64", "debug-amd64"] {
        env.push(tag, tag.rsplit('-').next().unwrap(), tag);
    }
    let platforms = |run: ProgramOutput| run.exits(0).json()["manifests"].as_array().unwrap().len();
    assert_eq!(platforms(env.quorate(&["assemble", &env.reference("git-1"), "-o", "json"])), 2);
    let debug = ["assemble", &env.reference("debug"), "-o", "json"];
    env.quorate(&debug).exits(2).fails_with("debug-arm64").fails_with("`--platform linux/amd64`");
    assert_eq!(env.tag_digest("debug"), None);
    let amd64 = [&debug[..], &["--platform", "linux/amd64"]].concat();
    assert_eq!(platforms(env.quorate(&amd64)), 1);
}

#[test]
fn an_annotation_only_loses_a_login_and_then_with_a_warning() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "one");
    let ordinary = [
        ("maintainers", r#"[{"name":"Ops","email":"ops@acme.example","url":"https://acme.example"}]"#),
        ("base", r#"{"base":"alpine@3.20","repo":"acme/app"}"#),
        ("contact", "https://acme.example,ops@acme.example"),
    ];
    let assemble = |of_option: &[(&str, &str)], of_action: &[(&str, &str)]| {
        let of_action: Vec<_> = of_action.iter().map(|(key, value)| format!("index:{key}={value}")).collect();
        let metadata = serde_json::json!({ "tags": [env.reference("git-2")], "annotations": of_action });

        let mut command = env.command(&["assemble", &env.reference("git-2"), &release.reference]);
        command.args(["--docker-metadata", "--quiet", "-o", "json"]);
        command.args(of_option.iter().map(|(key, value)| format!("--annotation={key}={value}")));
        command.env("DOCKER_METADATA_OUTPUT_JSON", metadata.to_string());
        let run = quorate_support::ProgramOutput::from_command(&mut command).exits(0);

        let index: serde_json::Value = serde_json::from_slice(&env.read_manifest("git-2")).unwrap();
        (index["annotations"].clone(), run)
    };

    for (published, run) in [assemble(&ordinary, &[]), assemble(&[], &ordinary)] {
        assert_eq!(published, ordinary.into_iter().collect::<serde_json::Value>());
        assert_eq!(run.stderr, "");
    }

    let (published, run) = assemble(
        &[("mirror", "ci:secret@git.example/app")],
        &[("source", "see https://secret@git.example/app")],
    );
    assert_eq!(
        published,
        serde_json::json!({ "mirror": "git.example/app", "source": "see https://git.example/app" })
    );
    let warnings = ["mirror", "source"].map(|key| {
        format!(
            "a login is removed from the annotation `{key}`, because each reader of the index would see it"
        )
    });
    assert_eq!(run.json()["warnings"], serde_json::json!(warnings));
    assert_eq!(run.stderr, format!("warning: {}\nwarning: {}\n", warnings[0], warnings[1]));
}
