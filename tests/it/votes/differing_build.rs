//! A build that differs: `attest` shows the difference, and only signs a dissent that blocks the release.

use quorate_bed::client::{get, get_manifest, put_manifest};
use quorate_bed::{CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::{
    AMD64, ARM64, COMMIT, OTHER_COMMIT, ProgramOutput, Release, SOURCE, TestEnv, build_image, describe_cell,
};
use quorate_types::oci::media_type;
use serde_json::Value;

const SEQUENCE: &str = "1763700000";

/// A candidate with the votes of these builders for the target `app`. In the folder, only `arm64.tar` differs from it.
fn start_with_votes(options: RegistryOptions, builders: &[&str]) -> (TestEnv, Release) {
    let env = TestEnv::new(options);
    let release = env.assemble_candidate("git-1", "hello");
    for builder in builders {
        env.attest_platforms(&release, builder, &["--target", "app", "--source-uri", SOURCE]).exits(0);
    }

    env.write("amd64.tar", release.images[0].docker_archive());
    env.write("arm64.tar", build_image("arm64", "something else").docker_archive());
    (env, release)
}

fn start_with_quorum() -> (TestEnv, Release) {
    start_with_votes(RegistryOptions::default(), &["github", "garnix"])
}

/// Runs `attest` with both results. `more` replaces options.
fn attest(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    let mut arguments = vec!["attest", &release.reference, "--result", "amd64.tar", "--result", "arm64.tar"];
    let usual = [
        ["--builder", "basement"],
        ["--key", "basement.key"],
        ["--commit", COMMIT],
        ["--sequence", SEQUENCE],
    ];
    arguments.extend(usual.iter().filter(|[name, _]| !more.contains(name)).flatten().chain(more));
    env.quorate(&arguments)
}

fn dissent(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    attest(env, release, &[&["--record-dissent"], more].concat())
}

fn run_printed_command(env: &TestEnv, stopped: &ProgramOutput) -> ProgramOutput {
    ProgramOutput::from_command(&mut env.example_command(stopped.stderr.lines().last().unwrap()))
}

#[track_caller]
fn assert_blocked(env: &TestEnv, release: &Release) -> Value {
    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&report, "linux/arm64", "basement"), "dissent signed-dissent");
    report
}

#[test]
fn the_refusal_shows_the_platform_and_the_file_and_a_dissent_then_blocks() {
    let (env, release) = start_with_votes(RegistryOptions::default(), &["github"]);

    let report = attest(&env, &release, &["-o", "json"]).exits(1).json();
    assert_eq!((&report["reason"], &report["platform"]), (&"config-differs".into(), &"linux/arm64".into()));
    assert_eq!(report["comparison"]["causes"][0]["entries"][0]["path"], "message", "{report:#}");

    attest(&env, &release, &[]).exits(1).fits_screen().shows(snapbox::str![[r#"
--- stdout
✗ config-differs on linux/arm64: pushed sha256:aaaaaaaaaaaa…, built arm64.tar
  ≠ unexplained  layer 1 of 1: message
      in the step quorate-bed
      pushed 5 bytes, sha256:bbbbbbbbbbbb…
      built  14 bytes, sha256:cccccccccccc…
--- stderr
note: using platform linux/amd64 and linux/arm64
note: the build for linux/arm64 differs from the pushed image; looking for the cause
error: the build differs from the pushed image (config-differs) on linux/arm64

hint: check that you built the same commit, without changed files. If the difference stays, `--record-dissent` signs a dissent, which blocks the release
--- exit code 1

"#]]);

    dissent(&env, &release, &[]).exits(0);
    assert_eq!(describe_cell(&assert_blocked(&env, &release), "linux/amd64", "basement"), "missing");

    // Both platforms lack a vote, but no vote helps.
    for command in ["promote", "verify"] {
        let run = env.quorate(&[command, &release.reference]).exits(1);
        assert!(!(run.stdout.clone() + &run.stderr).contains("quorate attest"), "{}", run.stdout);
    }
}

#[test]
fn each_platform_that_differs_is_shown_and_gets_a_dissent() {
    let (env, release) = start_with_quorum();
    env.write("amd64.tar", build_image("amd64", "a third result").docker_archive());

    let report = attest(&env, &release, &["-o", "json"]).exits(1).json();
    let builds = report["builds"].as_array().unwrap();
    assert_eq!(
        builds.iter().map(|build| &build["comparison"]["platform"]).collect::<Vec<_>>(),
        ["linux/amd64", "linux/arm64"]
    );

    attest(&env, &release, &[]).exits(1).fits_screen().shows(snapbox::str![[r#"
--- stdout
✗ config-differs on linux/amd64: pushed sha256:aaaaaaaaaaaa…, built amd64.tar
  ≠ unexplained  layer 1 of 1: message
      in the step quorate-bed
      pushed 5 bytes, sha256:bbbbbbbbbbbb…
      built  14 bytes, sha256:cccccccccccc…
✗ config-differs on linux/arm64: pushed sha256:dddddddddddd…, built arm64.tar
  ≠ unexplained  layer 1 of 1: message
      in the step quorate-bed
      pushed 5 bytes, sha256:bbbbbbbbbbbb…
      built  14 bytes, sha256:eeeeeeeeeeee…
--- stderr
note: using platform linux/amd64 and linux/arm64
note: the build for linux/amd64 differs from the pushed image; looking for the cause
note: the build for linux/arm64 differs from the pushed image; looking for the cause
error: the build differs from the pushed image (config-differs) on linux/amd64, linux/arm64

hint: check that you built the same commit, without changed files. If the difference stays, `--record-dissent` signs a dissent, which blocks the release
--- exit code 1

"#]]);

    env.write("amd64.tar", build_image("amd64", "something else").docker_archive());
    attest(&env, &release, &[]).exits(1).shows(snapbox::str![[r#"
--- stdout
✗ config-differs on linux/amd64: pushed sha256:aaaaaaaaaaaa…, built amd64.tar
  ≠ unexplained  layer 1 of 1: message
      in the step quorate-bed
      pushed 5 bytes, sha256:bbbbbbbbbbbb…
      built  14 bytes, sha256:cccccccccccc…
✗ config-differs on linux/arm64: pushed sha256:dddddddddddd…, built arm64.tar
  the same as on linux/amd64
--- stderr
note: using platform linux/amd64 and linux/arm64
note: the build for linux/amd64 differs from the pushed image; looking for the cause
note: the build for linux/arm64 differs from the pushed image; looking for the cause
error: the build differs from the pushed image (config-differs) on linux/amd64, linux/arm64

hint: check that you built the same commit, without changed files. If the difference stays, `--record-dissent` signs a dissent, which blocks the release
--- exit code 1

"#]]);

    dissent(&env, &release, &[]).exits(0).fits_screen().shows(snapbox::str![[r#"
--- stdout
✓ dissent recorded for server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  linux/arm64  sha256:bbbbbbbbbbbb…
  builder basement, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entries 4, 5
--- stderr
note: using platform linux/amd64 and linux/arm64
--- exit code 0

"#]]);
    assert_eq!(
        describe_cell(&assert_blocked(&env, &release), "linux/amd64", "basement"),
        "dissent signed-dissent"
    );
    assert_eq!(dissent(&env, &release, &["-o", "json"]).exits(0).json()["outcome"], "already");
}

#[test]
fn a_dissent_needs_no_target_and_no_listed_source() {
    let (env, release) = start_with_quorum();
    env.edit_policy("quorum = 2", &format!("quorum = 2\nsources = [{SOURCE:?}]\ntargets = [\"app\"]"));
    env.quorate(&["verify", &release.reference]).exits(0);

    let run = dissent(&env, &release, &["--source-uri", "git+https://git.example/fork/app"]).exits(0);
    assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    assert_blocked(&env, &release);

    let explained = env.quorate(&["verify", &release.reference, "--explain-dissent"]).exits(1).stdout;
    assert!(explained.contains("image of basement") && !explained.contains("another release"), "{explained}");

    // A vote for one target would conflict with this dissent.
    let conflict = env.attest_platforms(&release, "basement", &["--target", "app"]).exits(1);
    conflict.fits_screen().shows(snapbox::str![[r#"
--- stdout
✗ equivocation on linux/arm64: pushed sha256:aaaaaaaaaaaa…
  this signer has signed another result of this build (bundle
    sha256:bbbbbbbbbbbb…)
  then: narHash sha256-LvjS1g7vCIoWeA7ppuv1DxQwHlGi4bXIB+BBenBkFYI=,
    configuration sha256:cccccccccccc…
  now:  narHash sha256-pQpattmS9VmO3ZIQUFn66az8GSmB4IvYhTTCFn6SUmo=,
    configuration sha256:dddddddddddd…
--- stderr
warning: other votes for this commit name the source `git+https://github.com/acme/app`, not none, so they do not count together with this vote. Give all builders the same `--source-uri`
error: the build differs from an earlier vote of this builder (equivocation) on linux/arm64

hint: make the build reproducible on this builder; signing both results would block the release. If the earlier result was a mistake, waive it in the policy, and attest with this policy (if the policy is already changed, push and fetch it)
--- exit code 1

"#]]);
}

#[test]
fn a_dissent_that_would_block_nothing_is_not_signed_and_the_printed_command_blocks() {
    for (lines, mistake) in [
        ("targets = [\"app\"]", &["--target", "debug"][..]),
        ("", &["--target=debug"]),
        ("", &["--sequence", "7"]),
        ("", &["--sequence", "7", "--policy", "absent.toml"]),
    ] {
        let (env, release) = start_with_quorum();
        env.edit_policy("quorum = 2", &format!("quorum = 2\n{lines}"));
        let logged = env.bed.log.size();

        let stopped = dissent(&env, &release, mistake).exits(2).notes("would block nothing");
        assert_eq!(env.bed.log.size(), logged);
        run_printed_command(&env, &stopped).exits(0);
        assert_blocked(&env, &release);
    }
}

#[test]
fn a_dissent_with_another_commit_or_an_unknown_key_is_not_signed() {
    let (env, release) = start_with_quorum();
    env.quorate(&["key", "generate", "new.key"]).exits(0);
    env.bed.registry.clear_requests();

    dissent(&env, &release, &["--key", "new.key"]).exits(2).shows(snapbox::str![[r#"
--- stderr
note: using platform linux/amd64 and linux/arm64
error: nothing was signed: this dissent would block nothing
  caused by: the policy would ignore it (signer-unknown): the policy has no builder with this key

hint: sign as a builder that the policy lists. If the builder is new, push its key to the default branch first
--- exit code 2

"#]]);
    let stopped =
        dissent(&env, &release, &["--commit", OTHER_COMMIT]).exits(2).fits_screen().shows(snapbox::str![[r#"
--- stderr
note: using platform linux/amd64 and linux/arm64
error: nothing was signed: this dissent would block nothing
  caused by: it states the commit 00aa2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392, but the votes for the image state 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392

hint: check out 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392, build it, and attest that build. If the image is also meant to be the build of your commit, whose votes are still missing, name it by its digest:
quorate attest server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa --result amd64.tar --result arm64.tar --builder basement --key basement.key --sequence 1763700000 --record-dissent --commit 00aa2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392
--- exit code 2

"#]]);
    assert!(env.bed.registry.writes().is_empty());

    // The other commit may have the same image.
    run_printed_command(&env, &stopped).exits(0).notes("warning: this dissent blocks none of the votes");
    let other = env.quorate(&["verify", &release.reference, "--expect-commit", OTHER_COMMIT, "-o", "json"]);
    assert_eq!(other.exits(1).json()["verdict"], "dissent");
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn the_image_of_another_release_gets_its_cause_instead_of_a_comparison() {
    let (env, release) = start_with_quorum();
    attest(&env, &release, &["--commit", OTHER_COMMIT]).exits(1).fits_screen().shows(snapbox::str![[r#"
--- stdout
✗ config-differs on linux/arm64: pushed sha256:aaaaaaaaaaaa…
  its votes state another commit, 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392
--- stderr
note: using platform linux/amd64 and linux/arm64
error: the build differs from the pushed image (config-differs) on linux/arm64

hint: `server1.example/acme/app:git-1` is the image of another commit. Name the candidate of the commit that you have built, or check out 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392 and build it
--- exit code 1

"#]]);

    // One builder must not be able to talk another one out of a dissent.
    let (env, release) = start_with_votes(RegistryOptions::default(), &["github"]);
    attest(&env, &release, &["--commit", OTHER_COMMIT]).exits(1).notes("--record-dissent");
}

#[test]
fn missing_votes_do_not_stop_a_dissent() {
    let (env, release) = start_with_votes(RegistryOptions::default(), &[]);
    // Neither one builder nor strangers decide which build is meant.
    env.attest(&release, "github", ARM64.1, &["--sequence", "7"]).exits(0);
    env.attest(&release, "garnix", ARM64.1, &["--sequence", "7"]).exits(0);
    env.quorate(&["key", "generate", "new.key"]).exits(0);
    env.edit_policy("garnix.key.pub", "new.key.pub");

    dissent(&env, &release, &[]).exits(0).notes("blocks none of the votes");
    assert_blocked(&env, &release);
}

#[test]
fn unreadable_votes_do_not_stop_a_dissent() {
    for referrers in [true, false] {
        let (env, release) =
            start_with_votes(RegistryOptions { referrers, ..Default::default() }, &["github", "garnix"]);
        env.bed.registry.add_fault(Fault::status(403).path("/referrers/"));
        env.attest(&release, "basement", AMD64.1, &[]).exits(3);

        dissent(&env, &release, &[]).exits(0).notes("not compared with the votes");
        env.bed.registry.clear_faults();
        assert_blocked(&env, &release);
    }
}

/// From now on, the registry lists no further referrer of the image for arm64.
fn freeze_referrers(env: &TestEnv, release: &Release) {
    let referrers = format!("/v2/acme/app/referrers/{}", release.images[1].manifest_digest);
    let listed = get(&env.host(), &referrers, None).unwrap().body;
    let cached_list = CannedResponse::status(200).body(media_type::INDEX, listed);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(cached_list)).path(&referrers));
}

#[test]
fn a_check_finds_a_dissent_that_the_registry_does_not_list_yet() {
    let (env, release) = start_with_quorum();
    freeze_referrers(&env, &release);
    env.quorate(&["verify", &release.reference]).exits(0);

    dissent(&env, &release, &[]).exits(0).notes("does not list");
    assert_blocked(&env, &release);
}

#[test]
fn an_unlisted_dissent_whose_bundle_is_withheld_is_reported() {
    let (env, release) = start_with_quorum();
    freeze_referrers(&env, &release);
    let report = dissent(&env, &release, &["-o", "json"]).exits(0).json();
    let tag = report["attached"]["place"].as_str().unwrap();

    // A small bundle is also inside its manifest, where the registry cannot withhold it.
    let manifest = get_manifest(&env.host(), "acme/app", tag).unwrap().body;
    let mut manifest: Value = serde_json::from_slice(&manifest).unwrap();
    manifest["layers"][0].as_object_mut().unwrap().remove("data");
    put_manifest(&env.host(), "acme/app", tag, media_type::MANIFEST, manifest.to_string().as_bytes())
        .unwrap();
    assert_blocked(&env, &release);

    let bundle = manifest["layers"][0]["digest"].as_str().unwrap();
    env.bed.registry.add_fault(Fault::status(404).path(&format!("/blobs/{bundle}")));
    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(report["ignored"][0]["reason"], "bundle-withheld");
}

#[test]
fn a_builder_can_dissent_from_a_build_for_which_it_has_voted() {
    let (env, release) = start_with_votes(RegistryOptions::default(), &["github", "garnix", "basement"]);
    env.quorate(&["verify", &release.reference]).exits(0);

    for outcome in ["attested", "already"] {
        let run = dissent(&env, &release, &["--target", "app", "--source-uri", SOURCE, "-o", "json"]);
        assert_eq!(run.exits(0).json()["outcome"], outcome);
    }
    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(report["verdict"], "equivocation");
}

#[test]
fn a_dissent_about_a_repository_without_a_rule_is_signed_with_a_warning() {
    let (env, release) = start_with_quorum();
    env.write("other.toml", env.policy_text(2).replace("acme/app", "acme/other"));

    dissent(&env, &release, &["--policy", "other.toml"])
        .exits(0)
        .notes("warning: the policy has no `[[image]]`");
    assert_blocked(&env, &release);
}
