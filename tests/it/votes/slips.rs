//! Slips of a builder get no dissent, and the author of a candidate cannot pass off a real difference as a slip.

use quorate_bed::image::{self, INDEX, Image};
use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{
    AMD64, ARM64, COMMIT, NAR_HASH, ProgramOutput, Release, SOURCE, TestEnv, build_image, describe_cell,
    run_git,
};
use quorate_types::oci::media_type;
use serde_json::{Value, json};

const GIVEN_COMMIT: [&str; 4] = ["--commit", COMMIT, "--sequence", "1763700000"];

/// An approved candidate `git-1`. The folder has the equal builds `amd64.tar` and `arm64.tar`, and `other-amd64.tar`.
fn start_with_release() -> (TestEnv, Release) {
    let env = TestEnv::start().with_rules("agree = \"image\"");
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);

    env.write("amd64.tar", release.images[0].docker_archive());
    env.write("arm64.tar", release.images[1].docker_archive());
    env.write("other-amd64.tar", build_image("amd64", "other").docker_archive());
    (env, release)
}

fn attest_in_checkout(env: &TestEnv, tag: &str, more: &[&str]) -> ProgramOutput {
    let image = env.reference(tag);
    env.quorate(&[&["attest", &image, "--builder=basement", "--key=basement.key"], more].concat())
}

fn attest(env: &TestEnv, tag: &str, more: &[&str]) -> ProgramOutput {
    attest_in_checkout(env, tag, &[&GIVEN_COMMIT, more].concat())
}

fn dissent(env: &TestEnv, tag: &str, more: &[&str]) -> ProgramOutput {
    attest(env, tag, &[more, &["--record-dissent"]].concat())
}

/// Asserts that a command neither advises nor signs a dissent, and returns its output without `--record-dissent`.
#[track_caller]
fn assert_slip(env: &TestEnv, run: impl Fn(&[&str]) -> ProgramOutput) -> ProgramOutput {
    let logged = env.bed.log.size();
    env.bed.registry.clear_requests();

    let [_, stopped] = [&["--record-dissent"][..], &[]].map(|more| run(more).exits(2));
    assert!(!stopped.stderr.contains("--record-dissent"), "{}", stopped.stderr);
    assert_eq!((env.bed.log.size(), env.bed.registry.writes().len()), (logged, 0));
    stopped
}

#[track_caller]
fn assert_blocked(env: &TestEnv, tag: &str, platform: &str) -> Value {
    let report = env.quorate(&["verify", &env.reference(tag), "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&report, platform, "basement"), "dissent signed-dissent");
    report
}

/// Writes an index as any holder of push access can. Each platform is `ARCHITECTURE` or `ARCHITECTURE/VARIANT`.
fn put_index(env: &TestEnv, tag: &str, entries: &[(&str, &Image)]) {
    let mut manifests = Vec::new();
    for (platform, image) in entries {
        image.push(&env.host(), "acme/app", &image.manifest_digest).unwrap();
        let platform = match platform.split_once('/') {
            Some((name, variant)) => json!({ "os": "linux", "architecture": name, "variant": variant }),
            None => json!({ "os": "linux", "architecture": platform }),
        };
        manifests.push(json!({
            "mediaType": media_type::MANIFEST,
            "digest": image.manifest_digest,
            "size": image.manifest.len(),
            "platform": platform,
        }));
    }
    let index = json!({ "schemaVersion": 2, "mediaType": INDEX, "manifests": manifests });
    env.put_index(tag, index.to_string().as_bytes());
}

#[test]
fn a_pushed_image_of_another_platform_gets_no_dissent() {
    let (env, release) = start_with_release();
    let [amd64, arm64] = [&release.images[0], &release.images[1]];
    put_index(&env, "swapped", &[("amd64", arm64), ("arm64", amd64)]);
    let both = ["--result=amd64.tar", "--result=arm64.tar"];

    assert_slip(&env, |more| attest(&env, "git-1-amd64", &[&both, more].concat())).shows(snapbox::str![[r#"
--- stderr
note: using platform linux/amd64 and linux/arm64
error: `server1.example/acme/app:git-1-amd64` has no image for linux/arm64
  caused by: the pushed image is for linux/amd64

hint: check the name of the image, and the platform of your build. If both are right, another job has pushed over this tag, or has written a wrong index
--- exit code 2

"#]]);
    assert_slip(&env, |more| attest(&env, "swapped", &[&both, more].concat())).shows(snapbox::str![[r#"
--- stderr
note: using platform linux/amd64 and linux/arm64
error: `server1.example/acme/app:swapped` has no image for linux/amd64
  caused by: the pushed image is for linux/arm64

hint: check the name of the image, and the platform of your build. If both are right, another job has pushed over this tag, or has written a wrong index
--- exit code 2

"#]]);
    // The digest is that of the pushed image, so only the platform is wrong.
    let by_digest = ["--platform=arm64", "--nar-hash", NAR_HASH, "--config-digest", &amd64.config_digest];
    assert_slip(&env, |more| attest(&env, "git-1-amd64", &[&by_digest, more].concat()));
    env.quorate(&["verify", &release.reference]).exits(0);

    dissent(&env, "git-1-amd64", &["--result=other-amd64.tar"]).exits(0);
    assert_blocked(&env, "git-1", "linux/amd64");
}

#[test]
fn the_digest_of_a_manifest_or_of_another_platform_gets_no_dissent() {
    let (env, release) = start_with_release();
    let by_option = |digest: &str, more: &[&str]| {
        let build = ["--platform=amd64", "--nar-hash", NAR_HASH, "--config-digest", digest];
        attest(&env, "git-1", &[&build, more].concat())
    };
    let by_file = |digest: &str, more: &[&str]| {
        env.write("iid", digest);
        attest(&env, "git-1", &[&["--build-metadata=amd64=iid"], more].concat())
    };

    let manifest = &release.images[0].manifest_digest;
    let of_arm64 = &release.images[1].config_digest;
    let outside_the_index = &env.push("older", "arm64", "older").config_digest;
    for digest in [manifest, &release.digest, of_arm64, outside_the_index] {
        assert_slip(&env, |more| by_option(digest, more));
        assert_slip(&env, |more| by_file(digest, more));
    }
    by_option(manifest, &[]).shows(snapbox::str![[r#"
--- stderr
error: `--config-digest` for linux/amd64 is the digest of a manifest or index, not of a configuration

hint: leave out `--config-digest`, and name the image of your own build with `--result`
--- exit code 2

"#]]);
    by_option(of_arm64, &[]).shows(snapbox::str![[r#"
--- stderr
error: the configuration that is given for linux/amd64 belongs to an image for linux/arm64

hint: give each platform the result of its own build
--- exit code 2

"#]]);
    env.quorate(&["verify", &release.reference]).exits(0);

    by_option(&env.push("other", "amd64", "other").config_digest, &["--record-dissent"]).exits(0);
    assert_blocked(&env, "git-1", "linux/amd64");
}

/// Makes the folder a checkout with two commits, and returns them.
fn commit_twice(env: &TestEnv) -> [String; 2] {
    run_git(env.folder(), &["init", "--quiet", "--initial-branch=main"]);
    run_git(env.folder(), &["remote", "add", "origin", SOURCE.strip_prefix("git+").unwrap()]);
    ["old", "new"].map(|message| {
        run_git(env.folder(), &["commit", "--quiet", "--allow-empty", "--message", message]);
        run_git(env.folder(), &["rev-parse", "HEAD"])
    })
}

fn build_labelled(architecture: &str, source: &str, revision: &str) -> Image {
    let labels =
        json!({"org.opencontainers.image.source": source, "org.opencontainers.image.revision": revision});
    build_with_labels(architecture, labels)
}

/// The flake module writes only this label. A test of the group `peers` takes it from Nix.
fn build_with_revision(revision: &str) -> Image {
    build_with_labels("amd64", json!({"org.opencontainers.image.revision": revision}))
}

fn build_with_labels(architecture: &str, labels: Value) -> Image {
    let image = build_image(architecture, "labelled");
    let mut config: Value = serde_json::from_slice(&image.config).unwrap();
    config["config"]["Labels"] = labels;
    image.with_config(config.to_string().into_bytes())
}

/// The options that name this build for amd64, one for each form of a result.
fn write_result_forms(env: &TestEnv, built: &Image) -> [&'static str; 3] {
    built.push(&env.host(), "acme/app", &built.manifest_digest).unwrap();
    env.write("built.tar", built.docker_archive());
    env.write("iid", &built.config_digest);
    env.write("digest", &built.manifest_digest);
    ["--result=built.tar", "--build-metadata=amd64=iid", "--digests=digest"]
}

#[test]
fn a_result_with_the_label_of_another_commit_gets_no_dissent() {
    let env = TestEnv::start().with_rules("agree = \"image\"");
    put_index(&env, "git-1", &[("amd64", &build_image("amd64", "hello"))]);
    let [old, head] = commit_twice(&env);
    let run = |form, more: &[&str]| attest_in_checkout(&env, "git-1", &[&[form], more].concat());

    let forms = write_result_forms(&env, &build_labelled("amd64", SOURCE, &old));
    for form in forms {
        assert_slip(&env, |more| run(form, more)).notes(&old).notes(&head).notes("`--commit`");
    }
    run(forms[0], &[]).notes("If the label is wrong, `--commit` turns this check off");

    for form in forms {
        run(form, &["--record-dissent", "--commit", &head]).exits(0);
    }
    for (source, revision) in [(SOURCE, &head), ("https://github.com/vendor/base", &old)] {
        for form in write_result_forms(&env, &build_labelled("amd64", source, revision)) {
            run(form, &["--record-dissent"]).exits(0);
        }
    }
}

#[test]
fn a_revision_without_a_source_stops_a_dissent_if_the_checkout_has_that_commit() {
    let env = TestEnv::start().with_rules("agree = \"image\"").with_one_platform();
    put_index(&env, "git-1", &[("amd64", &build_image("amd64", "hello"))]);
    let [old, head] = commit_twice(&env);
    let run = |form, more: &[&str]| attest_in_checkout(&env, "git-1", &[&[form], more].concat());

    let dirty_head = format!("{head}-dirty");
    for (built, cause) in [
        (build_with_revision(&old), "is labelled with the commit"),
        (build_with_revision(&old[..7]), "is labelled with the commit"),
        (build_with_revision(&format!("{old}-dirty")), "had uncommitted changes"),
        (build_with_revision(&dirty_head), "had uncommitted changes"),
        (build_labelled("amd64", SOURCE, &dirty_head), "had uncommitted changes"),
    ] {
        let forms = write_result_forms(&env, &built);
        for form in forms {
            assert_slip(&env, |more| run(form, more)).notes(cause).notes("`--commit`");
        }
        run(forms[0], &["--record-dissent", "--commit", &head]).exits(0);
    }

    // The commit of a base image is not in the checkout, and a git tag is no hash.
    run_git(env.folder(), &["tag", "20261230", &old]);
    for revision in [&head, COMMIT, &format!("{COMMIT}-dirty"), "20261230", "unknown"] {
        let [result, ..] = write_result_forms(&env, &build_with_revision(revision));
        let signed = run(result, &["--record-dissent"]).exits(0);
        assert!(signed.stdout.starts_with("✓ dissent recorded"), "{revision}: {}", signed.stdout);
    }
}

#[test]
fn a_result_with_the_label_of_another_commit_gets_no_vote() {
    let env = TestEnv::start().with_rules("agree = \"image\"").with_one_platform();
    let [old, head] = commit_twice(&env);
    let push = |built: &Image| {
        put_index(&env, "labelled", &[("amd64", built)]);
        write_result_forms(&env, built)
    };
    let vote = |more: &[&str]| attest_in_checkout(&env, "labelled", more);

    for built in [
        build_with_revision(&format!("{old}-dirty")),
        build_labelled("amd64", SOURCE, &format!("{head}-dirty")),
    ] {
        let [form, ..] = push(&built);
        vote(&[form]).exits(2).notes("-dirty, so its checkout had uncommitted changes");
        vote(&[form, "--commit", &head]).exits(0);

        // The build of a job may change its own checkout.
        let image = env.reference("labelled");
        env.quorate_with(&["attest", &image, "--key=github.key", form], &[("CI", "true")]).exits(0);
    }

    for built in [build_labelled("amd64", SOURCE, &old), build_with_revision(&old)] {
        let logged = env.bed.log.size();
        let forms = push(&built);
        for form in forms {
            vote(&[form]).exits(2).notes("is labelled with the commit").notes("`--commit`");
        }
        assert_eq!(env.bed.log.size(), logged);
        vote(&[forms[0], "--commit", &head]).exits(0);
    }

    // `COMMIT` is not in the checkout, like the commit of a base image.
    for built in [
        build_with_revision(&head),
        build_with_revision(COMMIT),
        build_with_revision(&format!("{COMMIT}-dirty")),
        build_labelled("amd64", "https://github.com/vendor/base", &old),
    ] {
        for form in push(&built) {
            vote(&[form]).exits(0);
        }
    }
}

#[test]
fn a_label_that_both_images_have_stops_no_dissent() {
    let env = TestEnv::start().with_rules("agree = \"image\"").with_one_platform();
    let [old, head] = commit_twice(&env);

    for (number, revision) in [old, format!("{head}-dirty")].iter().enumerate() {
        let tag = format!("forged-{number}");
        let labels = json!({"org.opencontainers.image.revision": revision, "forged": "yes"});
        put_index(&env, &tag, &[("amd64", &build_with_labels("amd64", labels))]);

        for form in write_result_forms(&env, &build_with_revision(revision)) {
            attest_in_checkout(&env, &tag, &[form]).exits(1).notes("--record-dissent");
            attest_in_checkout(&env, &tag, &[form, "--record-dissent"]).exits(0);
        }
        assert_blocked(&env, &tag, "linux/amd64");
    }
}

#[test]
fn no_label_stops_a_dissent_if_the_pushed_labels_cannot_be_read() {
    let env = TestEnv::start().with_one_platform();
    let [old, _] = commit_twice(&env);
    let pushed = build_image("amd64", "hello");
    put_index(&env, "git-1", &[("amd64", &pushed)]);
    env.write("built.tar", build_with_revision(&old).docker_archive());

    env.bed.registry.add_fault(Fault::status(403).path(&pushed.config_digest));
    attest_in_checkout(&env, "git-1", &["--result=built.tar", "--record-dissent"])
        .exits(0)
        .notes("cannot be checked for a mistake");
    env.bed.registry.clear_faults();
    assert_blocked(&env, "git-1", "linux/amd64");
}

#[test]
fn no_label_of_the_pushed_image_stops_a_dissent() {
    let env = TestEnv::start().with_one_platform();
    let [old, _] = commit_twice(&env);
    let labelled = build_labelled("amd64", SOURCE, &old);

    put_index(&env, "labelled", &[("amd64", &labelled)]);
    env.write("built.tar", build_image("amd64", "hello").docker_archive());
    attest_in_checkout(&env, "labelled", &["--result=built.tar", "--record-dissent"]).exits(0);
    assert_blocked(&env, "labelled", "linux/amd64");

    // The build has the same label. A wrong label explains no forged layer.
    let forged = labelled.with_layer(build_image("amd64", "forged").gzip(6).layer, media_type::LAYER_GZIP);
    put_index(&env, "forged", &[("amd64", &forged)]);
    env.write("built.tar", labelled.docker_archive());
    attest_in_checkout(&env, "forged", &["--result=built.tar", "--record-dissent"]).exits(0);
    assert_blocked(&env, "forged", "linux/amd64");
}

#[test]
fn a_fault_of_one_platform_stops_no_dissent_about_another() {
    let unreadable = build_image("arm64", "hello").gzip(6);
    let amd64 = build_image("amd64", "hello");
    let third = build_image("amd64", "third");

    for arm64_entries in [&[("arm64", &third)][..], &[], &[("arm64", &unreadable)]] {
        let (env, _) = start_with_release();
        put_index(&env, "hostile", &[&[("amd64", &amd64)], arm64_entries].concat());
        env.bed.registry.add_fault(Fault::status(403).method("GET").path(&unreadable.layer_digest));
        let results = ["--result=other-amd64.tar", "--result=arm64.tar"];

        let refused = attest(&env, "hostile", &results).exits(1).notes("--record-dissent");
        refused.notes("(config-differs) on linux/amd64\n").notes("warning: linux/arm64 is left out");
        dissent(&env, "hostile", &results).exits(0).notes("warning: linux/arm64 is left out");

        let report = assert_blocked(&env, "git-1", "linux/amd64");
        assert_eq!(describe_cell(&report, "linux/arm64", "basement"), "missing");
    }
}

#[test]
fn a_slip_of_the_builder_stops_no_dissent_about_another_platform() {
    let (env, release) = start_with_release();
    env.write("iid", &release.images[0].config_digest);

    let results = ["--result=other-amd64.tar", "--build-metadata=arm64=iid"];
    dissent(&env, "git-1", &results).exits(0).shows(snapbox::str![[r#"
--- stdout
✓ dissent recorded for server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  builder basement, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entry 4
--- stderr
note: using platform linux/amd64
warning: linux/arm64 is left out: the configuration that is given for linux/arm64 belongs to an image for linux/amd64; give each platform the result of its own build. Some tools write one image ID for all platforms. In that case, and only if this job has built and pushed the image, use `attest --digests FILE` instead of `--build-metadata`, with the digest that your tool has reported for its push. Any other builder saves the image of its own build, and uses `--result`
--- exit code 0

"#]]);
    let report = assert_blocked(&env, "git-1", "linux/amd64");
    assert_eq!(describe_cell(&report, "linux/arm64", "basement"), "missing");
}

#[test]
fn a_place_in_the_index_makes_no_slip() {
    let (env, release) = start_with_release();
    let own = build_image("amd64", "other");
    put_index(&env, "hostile", &[("amd64", &release.images[0]), ("arm64", &own)]);

    env.attest_as(&env.reference("hostile"), "basement", AMD64.1, &own.config_digest, &["--record-dissent"])
        .exits(0);
    assert_blocked(&env, "git-1", "linux/amd64");
}

#[test]
fn an_arm_image_without_a_variant_gets_its_dissent_beside_the_other_variant() {
    let env = TestEnv::start();
    env.edit_policy(r#""linux/amd64", "linux/arm64""#, r#""linux/arm/v6", "linux/arm/v7""#);
    let vote = |tag: &str, builder, platform, built: &Image, more: &[&str]| {
        env.attest_as(&env.reference(tag), builder, platform, &built.config_digest, more)
    };

    // The honest build for v6 is listed as v7, and another image as v6.
    let [honest, forged] = ["honest", "forged"].map(|message| build_image("arm", message));
    put_index(&env, "hostile", &[("arm/v6", &forged), ("arm/v7", &honest)]);
    for builder in ["github", "garnix"] {
        vote("hostile", builder, "arm/v6", &forged, &[]).exits(0);
        vote("hostile", builder, "arm/v7", &honest, &[]).exits(0);
    }
    env.quorate(&["verify", &env.reference("hostile")]).exits(0);

    vote("hostile", "basement", "arm/v6", &honest, &["--record-dissent"]).exits(0);
    assert_blocked(&env, "hostile", "linux/arm/v6");

    // `verify` refuses an index that lists an image with a variant under the other one.
    let of_v7 = Image::build("linux", "arm", Some("v7"), &[("message", b"forged", 0o644)]);
    put_index(&env, "wrong", &[("arm/v6", &of_v7), ("arm/v7", &honest)]);
    let refused = env.quorate(&["verify", &env.reference("wrong"), "-o", "json"]).exits(1).json();
    assert_eq!(refused["refusals"][0]["reason"], "child-platform");
    assert_slip(&env, |more| vote("wrong", "basement", "arm/v6", &honest, more));
    assert_slip(&env, |more| vote("hostile", "basement", "arm/v6", &of_v7, more));
}

#[test]
fn a_failed_read_or_other_bytes_stop_no_dissent() {
    let built = image::digest(b"built");
    let of_arm64 = build_image("arm64", "hello");
    let answer = |media_type, bytes: &[u8]| {
        Fault::new(FaultAction::Status(CannedResponse::status(200).body(media_type, bytes)))
    };
    let pushed_config = build_image("amd64", "hello").config_digest;

    for fault in [
        Fault::status(403).path(&built),
        Fault::status(403).path(&pushed_config),
        answer("application/octet-stream", &of_arm64.config).path(&built),
        answer("application/octet-stream", &of_arm64.config).path(&pushed_config),
        answer(media_type::MANIFEST, &of_arm64.manifest).path(&format!("/manifests/{built}")),
    ] {
        let (env, release) = start_with_release();
        env.bed.registry.add_fault(fault);
        let run = env.attest_as(&release.reference, "basement", AMD64.1, &built, &["--record-dissent"]);
        run.exits(0).notes("warning: the inputs for linux/amd64 cannot be checked for a mistake");

        env.bed.registry.clear_faults();
        assert_blocked(&env, "git-1", "linux/amd64");
    }
}

#[test]
fn a_script_as_the_result_is_named_before_its_platform_is_asked_for() {
    let (env, _) = start_with_release();
    env.write("script", "#!/bin/sh\n");

    attest(&env, "git-1", &["--result=script"]).exits(2).fails_with("it is a program");
    env.write("text", "no image");
    attest(&env, "git-1", &["--result=text"]).exits(2).fails_with("`--platform` must be given");
    attest(&env, "git-1", &["--result=script", "--built-image=arm64.tar", "--platform", ARM64.1]).exits(0);
}

#[test]
fn a_shallow_checkout_votes_for_no_candidate_of_another_release() {
    let env = TestEnv::start().with_rules("agree = \"image\"").with_one_platform();
    let [_, head] = commit_twice(&env);
    run_git(env.folder(), &["tag", "v1.3.0"]);
    run_git(env.folder(), &["checkout", "--quiet", "v1.3.0"]);
    let built = build_image("amd64", "one");
    let [result, ..] = write_result_forms(&env, &built);
    let vote = |tag: &str, more: &[&str]| {
        put_index(&env, tag, &[("amd64", &built)]);
        attest_in_checkout(&env, tag, &[&[result], more].concat())
    };

    // The checkout knows neither the git tag nor the commit.
    for (tag, named) in [
        ("git-v1.2.0", "version 1.2.0"),
        ("git-v1.2.0-amd64", "version 1.2.0"),
        ("git-abcdef0", "commit abcdef0"),
    ] {
        vote(tag, &[]).exits(2).fails_with(&format!("names the {named}, but the vote is for"));
    }
    assert_eq!(env.bed.log.size(), 0);

    for tag in ["git-v1.3.0", "git-v1.3.0-alpine", "git-20261230", "git-1234567", "build-deadbeef", "pr-12"] {
        assert!(!vote(tag, &[]).exits(0).stderr.contains("names the"), "{tag}");
    }
    for tag in ["git-v1.2.0", "git-abcdef0"] {
        vote(tag, &["--commit", &head]).exits(0);
    }
}
