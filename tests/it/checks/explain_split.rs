//! `verify --explain-dissent`: shows how the images of disagreeing builders
//! differ. It never changes the verdict.

use quorate_bed::Fault;
use quorate_bed::image::{Image, minimal_elf};
use quorate_support::{AMD64, COMMIT, NAR_HASH, OTHER_NAR_HASH, Release, TestEnv, build_image};
use serde_json::Value;

use crate::votes::other_tool::attach_statement;

const BUILD_TYPE: &str = "https://quorate.dev/predicates/build/v1";

/// A release that two builders approve.
fn start_with_approved_release() -> (TestEnv, Release) {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    (env, release)
}

/// `basement` has built `other` for amd64, and signs a dissent. It pushes its image if `push` is set.
fn sign_dissent(env: &TestEnv, release: &Release, other: &Image, push: bool) {
    if push {
        other.push(&env.host(), "acme/app", "rebuild").unwrap();
    }
    env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, &["--record-dissent"])
        .exits(0);
}

fn verify_explaining_split(env: &TestEnv, release: &Release, more: &[&str]) -> Value {
    let arguments = [&["verify", &release.reference, "--explain-dissent", "-o", "json"], more].concat();
    let run = env.quorate(&arguments);
    let document = run.json();
    assert_eq!(run.code == 0, document["verdict"] == "met");
    document
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// The cause of the only split, and the cause and place of each difference.
fn only_split(document: &Value) -> (&str, Vec<(&str, &str)>) {
    let splits = document["split"].as_array().unwrap();
    assert_eq!(splits.len(), 1, "{splits:?}");
    let differences = splits[0]["differences"].as_array().unwrap();
    let found = differences.iter().map(|one| (text(&one["cause"]), text(&one["at"])));
    (text(&splits[0]["cause"]), found.collect())
}

#[test]
fn the_first_file_that_differs_is_named() {
    let (env, release) = start_with_approved_release();
    assert_eq!(verify_explaining_split(&env, &release, &[])["split"], serde_json::json!([]));
    let other = build_image("amd64", "something else");
    sign_dissent(&env, &release, &other, true);
    let document = verify_explaining_split(&env, &release, &[]);
    assert_eq!(document["verdict"], "dissent");
    let (cause, found) = only_split(&document);
    assert_eq!(cause, "split-files");
    assert_eq!(found, [("split-files", "layer 1 of 1"), ("split-files", "layer 1 of 1: message")]);
    let split = &document["split"][0];
    assert_eq!(split["builders"], serde_json::json!(["basement"]));
    assert_eq!(split["configDigest"]["theirs"], other.config_digest.as_str());
    assert!(split["differences"][1]["ours"].as_str().unwrap().starts_with("5 bytes, sha256:"));
    assert_eq!(
        [&split["causes"][0]["cause"], &split["causes"][0]["entries"][0]["path"]],
        ["unexplained", "message"]
    );
    let output = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1).stdout;
    assert!(output.contains("≠ unexplained  layer 1 of 1: message"), "{output}");
    assert!(
        output.contains("≠ linux/amd64 image of basement: split-files: A file has different content"),
        "{output}"
    );
    // Without the option, no images are fetched or compared.
    let hint = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1).stderr;
    assert!(!hint.contains("--explain-dissent"), "{hint}");
    let plain = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert!(plain["split"].is_null());
}

#[test]
fn each_kind_of_difference_has_its_cause() {
    let image = |files: &[(&str, &[u8], u32)]| Image::build("linux", "amd64", None, files);
    let program = minimal_elf("amd64");
    let same = build_image("amd64", "hello");
    let mut later: Value = serde_json::from_slice(&same.config).unwrap();
    later["created"] = "2026-01-01T00:00:00Z".into();
    let mut run_as: Value = serde_json::from_slice(&same.config).unwrap();
    run_as["config"]["User"] = "root\u{1b}[31m".into();
    let cases = [
        (same.with_config(later.to_string().into_bytes()), "split-timestamps", "config/created"),
        (same.with_config(run_as.to_string().into_bytes()), "split-fields", "config/config/User"),
        (image(&[("message", b"hello", 0o644), ("bin/app", &program, 0o755)]), "split-order", "layer 1 of 1"),
        (
            image(&[("bin/app", &program, 0o755), ("message", b"hello", 0o600)]),
            "split-permissions",
            "layer 1 of 1",
        ),
        (image(&[("bin/app", &program, 0o755)]), "split-files", "layer 1 of 1"),
    ];
    for (other, cause, at) in cases {
        let (env, release) = start_with_approved_release();
        sign_dissent(&env, &release, &other, true);
        let document = verify_explaining_split(&env, &release, &[]);
        let (found, differences) = only_split(&document);
        assert_eq!(found, cause);
        assert_eq!(differences[0], (cause, at));
        let output = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1).stdout;
        assert!(!output.contains('\u{1b}'), "{output}");
    }
}

#[test]
fn another_compression_is_reported_and_is_no_dissent() {
    for compress in [|image: &Image| image.gzip(6), quorate_support::with_zstd_layer] {
        let (env, release) = start_with_approved_release();
        let packed = compress(&release.images[0]);
        packed.push(&env.host(), "acme/app", "packed").unwrap();
        let arguments = ["--vote-out", "basement.json", "--no-attach"];
        env.attest_as(&env.reference("packed"), "basement", AMD64.1, &packed.config_digest, &arguments)
            .exits(0);
        let document = verify_explaining_split(&env, &release, &["--votes", "basement.json"]);
        assert_eq!(document["verdict"], "met", "another compression is no dissent");
        assert_eq!(only_split(&document), ("split-compression", vec![("split-compression", "layer 1 of 1")]));
    }
}

#[test]
fn missing_images_are_reported_as_unknown() {
    let (env, release) = start_with_approved_release();
    let other = build_image("amd64", "something else");
    sign_dissent(&env, &release, &other, false);
    let document = verify_explaining_split(&env, &release, &[]);
    assert_eq!(document["verdict"], "dissent");
    assert_eq!(only_split(&document), ("split-unknown", vec![("split-unknown", "configuration")]));
    let theirs = document["split"][0]["differences"][0]["theirs"].as_str().unwrap();
    assert!(theirs.contains(&other.config_digest) && theirs.contains("let the builder push"), "{theirs}");

    // A registry error explains nothing, and does not change the verdict.
    other.push(&env.host(), "acme/app", "rebuild").unwrap();
    assert_eq!(only_split(&verify_explaining_split(&env, &release, &[])).0, "split-files");
    env.bed.registry.add_fault(Fault::status(403).method("GET").path(&other.layer_digest));
    let document = verify_explaining_split(&env, &release, &[]);
    assert_eq!((document["verdict"].as_str(), only_split(&document).0), (Some("dissent"), "split-unknown"));
    let arguments = ["verify", &release.reference, "--explain-dissent", "--offline-bundle", "absent.json"];
    env.quorate(&arguments).exits(2).fails_with("cannot be used with");
}

/// A candidate whose only image has the configuration of `honest`, and the layer of `content`.
fn push_with_layer_of(env: &TestEnv, honest: &Image, content: &Image) -> Release {
    let packed = content.gzip(6);
    let image = honest.with_layer(packed.layer, packed.layer_media_type);
    image.push(&env.host(), "acme/app", "git-1").unwrap();
    Release { reference: env.reference("git-1"), digest: image.manifest_digest.clone(), images: vec![image] }
}

fn start_with_single_images() -> TestEnv {
    TestEnv::start().with_one_platform().with_quorum(1).with_rules("single = true")
}

/// `github` votes without a check of the layers, as a compromised job does.
fn vote_unchecked(env: &TestEnv, release: &Release) {
    quorate::init().unwrap();
    let image = &release.images[0];
    let origin = ["predicate", "--builder=github", "--commit", COMMIT, "--sequence=1763700000"];
    let build = ["--platform=amd64", "--nar-hash", NAR_HASH, "--config-digest", &image.config_digest];
    let printed = env.quorate(&[&origin[..], &build].concat()).exits(0).stdout;

    attach_statement(env, image, "github", (BUILD_TYPE, &serde_json::from_str(&printed).unwrap()), true);
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_forged_layer_is_named_whatever_the_dissent_states() {
    let honest = build_image("amd64", "hello");
    let mut later: Value = serde_json::from_slice(&honest.config).unwrap();
    later["created"] = "2026-01-01T00:00:00Z".into();
    let later = honest.with_config(later.to_string().into_bytes());

    for (built, nar_hash) in [(&honest, NAR_HASH), (&honest, OTHER_NAR_HASH), (&later, NAR_HASH)] {
        let env = start_with_single_images();
        let release = push_with_layer_of(&env, &honest, &build_image("amd64", "forged"));
        vote_unchecked(&env, &release);
        built.push(&env.host(), "acme/app", "rebuild").unwrap();
        let dissent = ["--record-dissent", "--nar-hash", nar_hash];
        env.attest_as(&release.reference, "basement", AMD64.1, &built.config_digest, &dissent).exits(0);

        let document = verify_explaining_split(&env, &release, &[]);
        let (cause, found) = only_split(&document);
        assert_eq!((cause, found[0]), ("split-files", ("split-files", "layers of this image")));
        assert_eq!(document["split"][0]["causes"][0]["cause"], "unexplained");

        let explained = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1);
        assert!(!explained.stderr.contains("[[waive]]"), "{}", explained.stderr);
        if (built, nar_hash) == (&honest, NAR_HASH) {
            explained.shows(snapbox::str![[r#"
--- stdout
✗ refused: a builder dissents  server1.example/acme/app:git-1
  commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (1 needed)  ✓ counted  · missing  ✗ dissent

linux/amd64 basement: signed-dissent, in the statement
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
  config: basement sha256:cccccccccccc…, the others sha256:cccccccccccc…
≠ linux/amd64 image of basement: split-files: A file has different content, or
  exists on one side only.
  ≠ unexplained  layers of this image
      image  the layer sha256:dddddddddddd… of diff_id sha256:eeeeeeeeeeee…
             contains sha256:ffffffffffff…
      theirs not compared
note: this is the image of one platform: no other platform was checked
--- stderr
error: a builder dissents (basement)

hint: the layers of this image do not match its configuration. Do not use it, and do not waive the dissent. Withdraw the release, and distrust each builder that has voted for it
--- exit code 1

"#]]);
        }
    }
}

#[test]
fn images_are_only_equal_after_a_check_of_the_layers() {
    let env = start_with_single_images();
    let honest = build_image("amd64", "hello");
    let release = push_with_layer_of(&env, &honest, &honest);
    env.attest_all(&release, &["github", "garnix"]);
    env.attest(&release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    assert_eq!(only_split(&verify_explaining_split(&env, &release, &[])).0, "split-store-path");

    env.bed.registry.add_fault(Fault::status(403).method("GET").path(&release.images[0].layer_digest));
    let document = verify_explaining_split(&env, &release, &[]);
    assert_eq!(only_split(&document), ("split-unknown", vec![("split-unknown", "layers of this image")]));
    let explained = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1);
    explained.notes("hint: the layers of this image could not be checked");
}

#[test]
fn a_forged_layer_is_no_other_compression() {
    let env = start_with_single_images();
    let honest = build_image("amd64", "hello");
    let release = push_with_layer_of(&env, &honest, &build_image("amd64", "forged"));
    vote_unchecked(&env, &release);

    honest.push(&env.host(), "acme/app", "honest").unwrap();
    let arguments = ["--vote-out", "basement.json", "--no-attach"];
    env.attest_as(&env.reference("honest"), "basement", AMD64.1, &honest.config_digest, &arguments).exits(0);
    let document = verify_explaining_split(&env, &release, &["--votes", "basement.json"]);
    assert_eq!(only_split(&document), ("split-files", vec![("split-files", "layers of this image")]));
}

#[test]
fn no_note_beside_a_dissent_says_that_all_builders_agree() {
    const NOTE: &str = "all builders that voted got this image";
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let release = env.assemble_commit("1");
    let explain = || env.quorate(&["verify", &release.reference, "--explain-dissent"]);

    env.attest_all(&release, &["github"]);
    assert!(explain().exits(0).stdout.contains(NOTE));

    // In a tie, no vote is counted.
    env.attest(&release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    assert!(!explain().exits(1).stdout.contains(NOTE));
}
