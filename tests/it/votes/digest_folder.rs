//! `attest --digests`: a merge job votes for the images that its build jobs have pushed.

use std::fs;

use quorate_support::{COMMIT, ProgramOutput, SOURCE, TestEnv, build_image, describe_cell, run_git};
use serde_json::{Value, json};

use crate::images::indexes::push_with_provenance;

fn start_env() -> TestEnv {
    let env = TestEnv::start();
    env.edit_policy("quorum = 2", "quorum = 2\nagree = \"image\"");
    env
}

/// Creates a folder with an empty file for each digest.
fn write_folder(env: &TestEnv, folder: &str, digests: &[&str]) {
    fs::create_dir(env.path(folder)).unwrap();
    for digest in digests {
        env.write(&format!("{folder}/{}", &digest["sha256:".len()..]), "");
    }
}

fn attest(env: &TestEnv, builder: &str, more: &[&str]) -> ProgramOutput {
    let (image, key) = (env.reference("git-1"), format!("{builder}.key"));
    let signer = ["attest", &image, "--builder", builder, "--key", &key];
    env.quorate(&[&signer[..], &["--commit", COMMIT, "--sequence", "1763700000"], more].concat())
}

#[test]
fn the_indexes_of_buildkit_give_votes_that_count_with_those_of_an_archive() {
    let env = start_env();
    let mut digests = Vec::new();
    for architecture in ["amd64", "arm64"] {
        let (image, _) = push_with_provenance(&env, architecture, architecture);
        env.write(&format!("{architecture}.tar"), image.docker_archive());
        digests.push(env.tag_digest(architecture).unwrap());
    }
    write_folder(&env, "digests", &[&digests[0], &digests[1]]);
    env.quorate(&["assemble", &env.reference("git-1"), "--digests", "digests"]).exits(0);

    let run = attest(&env, "github", &["--digests", "digests", "-o", "json"]).exits(0);
    assert_eq!(run.json()["builds"].as_array().unwrap().len(), 2);
    assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    let repeated = attest(&env, "github", &["--digests", "digests", "-o", "json"]).exits(0).json();
    assert_eq!(repeated["outcome"], "already");

    attest(&env, "garnix", &["--result", "amd64.tar", "--result", "arm64.tar"]).exits(0);
    env.quorate(&["verify", &env.reference("git-1")]).exits(0);
}

#[test]
fn both_commands_read_the_digest_files_of_push() {
    let env = start_env();
    fs::create_dir(env.path("digests")).unwrap();
    for architecture in ["amd64", "arm64"] {
        env.write("image.tar", build_image(architecture, "hello").docker_archive());
        let (tag, file) = (format!("build-{architecture}"), format!("digests/{architecture}.txt"));
        env.quorate(&["push", "image.tar", &env.reference(&tag), "--digest-file", &file]).exits(0);
    }

    env.quorate(&["assemble", &env.reference("git-1"), "--digests", "digests"]).exits(0);
    attest(&env, "github", &["--digests", "digests"]).exits(0);
    attest(&env, "garnix", &["--digests", "digests/arm64.txt", "--platform", "arm64"]).exits(0);

    let report = env.quorate(&["verify", &env.reference("git-1"), "-o", "json"]).exits(1).json();
    assert_eq!([0, 1].map(|row| report["platforms"][row]["have"].as_u64()), [Some(1), Some(2)]);
}

#[test]
fn nothing_is_signed_if_the_folder_and_the_image_differ() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    let [amd64, arm64] = [0, 1].map(|at| release.images[at].manifest_digest.as_str());
    let other = env.push("other", "arm64", "something else").manifest_digest;
    let riscv64 = env.push("riscv", "riscv64", "hello").manifest_digest;
    let absent = build_image("arm64", "never pushed").manifest_digest;
    env.bed.registry.clear_requests();

    for (folder, digests, exit_code, cause) in [
        ("other", &[amd64, &other][..], 1, "(config-differs)"),
        ("fewer", &[amd64], 1, "only the index has linux/arm64"),
        ("more", &[amd64, arm64, &riscv64], 1, "only the folder has linux/riscv64"),
        ("twice", &[amd64, arm64, &other], 2, "two images for linux/arm64"),
        ("absent", &[amd64, &absent], 2, "there is no image"),
        ("empty", &[], 2, "is empty"),
    ] {
        write_folder(&env, folder, digests);
        attest(&env, "github", &["--digests", folder]).exits(exit_code).notes(cause);
    }

    // A tag records no build.
    env.write("fewer/arm64.txt", env.reference("git-1-arm64"));
    attest(&env, "github", &["--digests", "fewer"]).exits(2).notes("is not one digest");
    attest(&env, "github", &[]).exits(2).notes("`--result`");
    attest(&env, "github", &["--digests", "other", "--result", "a.tar"])
        .exits(2)
        .notes("cannot be used with");
    attest(&env, "github", &["--digests", "other", "--platform", "riscv64"]).exits(2).notes("has no image");
    assert!(env.bed.registry.writes().is_empty());
    assert_eq!(env.bed.log.size(), 0);

    let differs = attest(&env, "github", &["--digests", "other", "-o", "json"]).exits(1).json();
    assert_eq!(differs["comparison"]["platform"], "linux/arm64");

    attest(&env, "github", &["--digests", "other", "--platform", "amd64"]).exits(0);
    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    let cells = ["linux/amd64", "linux/arm64"].map(|platform| describe_cell(&report, platform, "github"));
    assert_eq!(cells, ["counted", "missing"]);
}

#[test]
fn a_policy_that_compares_the_nar_hashes_of_several_builders_stops_the_vote() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    write_folder(&env, "digests", &[0, 1].map(|at| release.images[at].manifest_digest.as_str()));
    let vote = |more: &[&str]| attest(&env, "github", &[&["--digests", "digests"], more].concat());

    vote(&[]).shows(snapbox::str![[r#"
--- stderr
error: nothing was signed: the policy compares the narHashes of its builders' results, and `--digests` only shows the image

hint: add `agree = "image"` to `[[image]]`, or equal images count as a dissent (if the policy is already changed, push and fetch it)
--- exit code 2

"#]]);
    assert_eq!(env.bed.log.size(), 0);

    // A vote with a result, and a dissent, do not depend on `agree`.
    env.write("amd64.tar", release.images[0].docker_archive());
    attest(&env, "garnix", &["--result", "amd64.tar"]).exits(0);
    write_folder(&env, "other", &[&env.push("other", "arm64", "other").manifest_digest]);
    attest(&env, "basement", &["--digests", "other", "--record-dissent"]).exits(0);

    let policy = env.policy_text(1);
    let second_builder = policy.match_indices("[[builder]]").nth(1).unwrap().0;
    env.write("alone.toml", &policy[..second_builder]);
    vote(&["--policy", "alone.toml"]).exits(0);

    env.add_rules("agree = \"image\"");
    vote(&[]).exits(0);
}

#[test]
fn the_variable_of_assemble_does_not_change_a_vote() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    env.write("amd64.tar", release.images[0].docker_archive());

    let command = ["attest", &release.reference, "--builder", "github", "--key", "github.key"];
    let build = ["--result", "amd64.tar", "--commit", COMMIT, "--sequence", "1"];
    env.quorate_with(&[&command[..], &build].concat(), &[("QUORATE_DIGESTS", "digests")]).exits(0);
}

/// A merge job with a shallow checkout of `main`. Its origin has `v1.0.0` on the previous commit, and `v1.1.0` on `main`.
fn start_merge_job() -> TestEnv {
    let env = start_env();
    run_git(env.folder(), &["init", "--quiet", "--initial-branch=main", "origin"]);
    for tag in ["v1.0.0", "v1.1.0"] {
        run_git(&env.path("origin"), &["commit", "--quiet", "--allow-empty", "--message", tag]);
        run_git(&env.path("origin"), &["tag", "--annotate", "--message", tag, tag]);
    }

    fs::create_dir(env.path("digests")).unwrap();
    run_git(env.folder(), &["init", "--quiet"]);
    run_git(env.folder(), &["remote", "add", "origin", env.path("origin").to_str().unwrap()]);
    run_git(env.folder(), &["fetch", "--quiet", "--depth=1", "--no-tags", "origin", "main"]);
    run_git(env.folder(), &["checkout", "--quiet", "FETCH_HEAD"]);
    env
}

/// Pushes an image with these labels, and votes for it.
fn attest_labelled(env: &TestEnv, source: &str, revision: &str, more: &[&str]) -> ProgramOutput {
    let image = build_image("amd64", "hello");
    let mut config: Value = serde_json::from_slice(&image.config).unwrap();
    config["config"]["Labels"] =
        json!({"org.opencontainers.image.source": source, "org.opencontainers.image.revision": revision});
    let image = image.with_config(config.to_string().into_bytes());
    image.push(&env.host(), "acme/app", &image.manifest_digest).unwrap();

    let reference = format!("{}@{}", env.repository(), image.manifest_digest);
    env.write("digests/amd64", &reference);
    let vote = ["attest", &reference, "--digests=digests", "--builder=github", "--key=github.key"];
    env.quorate(&[&vote[..], &["--source-uri", SOURCE], more].concat())
}

#[test]
fn images_with_the_labels_of_another_commit_get_no_vote() {
    let env = start_merge_job();
    let [old, old_tag, head] =
        ["main~", "v1.0.0", "main"].map(|name| run_git(&env.path("origin"), &["rev-parse", name]));
    let address = SOURCE.strip_prefix("git+").unwrap();

    for (source, revision) in [(address, &*old), (address, &old_tag), (&format!("{address}.git"), &old[..12])]
    {
        attest_labelled(&env, source, revision, &["--ref=v1.0.0"]).exits(2).notes(revision).notes(&head);
    }
    assert_eq!(env.bed.log.size(), 0);

    attest_labelled(&env, address, &old, &["--commit", &head]).exits(0);
}

#[test]
fn other_labels_do_not_stop_a_vote() {
    let env = start_merge_job();
    let [head, tag] = ["main", "v1.1.0"].map(|name| run_git(&env.path("origin"), &["rev-parse", name]));

    for revision in [&head, &head[..7], &head.to_uppercase(), &tag, "v1.0.0", "20261230", "cafe", ""] {
        attest_labelled(&env, SOURCE, revision, &["--ref=v1.1.0"]).exits(0);
    }
    attest_labelled(&env, "https://github.com/vendor/base", COMMIT, &[]).exits(0);

    run_git(env.folder(), &["fetch", "--quiet", "origin", "tag", "v1.1.0"]);
    attest_labelled(&env, SOURCE, &tag[..12], &["--ref=main"]).exits(0);
}
