//! `assemble` with images in other repositories, registries and layouts, and with `--check-content`.

use std::fs;

use quorate_bed::image::{self, Image};
use quorate_bed::{Answer, Fault, FaultAction, Gate, Registry, RegistryOptions, client};
use quorate_support::waiting::wait_until;
use quorate_support::{AMD64, ARM64, Run, TestEnv};

const ARCHITECTURES: [&str; 2] = [AMD64.0, ARM64.0];

/// Pushes both architectures to another repository, as `git-1-<architecture>`.
fn push(host: &str, repository: &str) -> [Image; 2] {
    ARCHITECTURES.map(|architecture| {
        let image = quorate_support::build(architecture, "hello");
        image.push(host, repository, &format!("git-1-{architecture}")).unwrap();
        image
    })
}

fn sources(store: &str) -> [String; 2] {
    ARCHITECTURES.map(|architecture| format!("{store}:git-1-{architecture}"))
}

fn assemble(env: &TestEnv, target: &str, sources: &[String], more: &[&str]) -> Run {
    let mut arguments = vec!["assemble", target, "-o", "json"];
    arguments.extend(sources.iter().map(String::as_str));
    arguments.extend(more);
    env.quorate(&arguments)
}

/// Asserts that the test environment's repository has all content of the index, and returns the digest of the index.
#[track_caller]
fn complete(env: &TestEnv, run: Run, images: &[Image]) -> String {
    let document = run.exits(0).json();
    let digest = document["image"]["digest"].as_str().unwrap().to_owned();
    for image in images {
        let manifest = client::manifest(&env.host(), "acme/app", &image.manifest_digest).unwrap();
        assert_eq!((manifest.status, manifest.body), (200, image.manifest.clone()));
        for (digest, content) in [(&image.config_digest, &image.config), (&image.layer_digest, &image.layer)]
        {
            let blob = client::get(&env.host(), &format!("/v2/acme/app/blobs/{digest}"), None).unwrap();
            assert_eq!((blob.status, &blob.body), (200, content));
        }
    }
    digest
}

fn reads_of_blobs(registry: &Registry) -> usize {
    registry.log().iter().filter(|r| r.method == "GET" && r.path.contains("/blobs/")).count()
}

#[test]
fn the_same_images_make_the_same_index_from_every_source() {
    let env = TestEnv::open();
    let images = push(&env.host(), "acme/app");
    let here = assemble(&env, &env.at("here"), &sources(&env.repository()), &[]);
    let expected = complete(&env, here, &images);

    // Another registry.
    let (env, other) = (TestEnv::open(), Registry::start(RegistryOptions::default()));
    push(&other.host(), "builds/app");
    let there = sources(&format!("{}/builds/app", other.host()));
    other.clear_log();
    assert_eq!(complete(&env, assemble(&env, &env.at("c"), &there, &[]), &images), expected);
    assert!(other.writes().is_empty(), "a source is only read");
    assert_eq!(env.named("c").as_deref(), Some(expected.as_str()));
    // Existing content is not fetched again. Only the configurations are read.
    other.clear_log();
    assert_eq!(complete(&env, assemble(&env, &env.at("d"), &there, &[]), &images), expected);
    assert_eq!(reads_of_blobs(&other), 2);

    // A layout, written and read.
    let env = TestEnv::open();
    let layout = |name: &str| format!("oci:{}", env.path(name).display());
    let run = assemble(&env, &format!("{}:candidate", layout("disk")), &there, &[]).exits(0);
    assert_eq!(run.json()["image"]["digest"], expected.as_str());
    let named = [format!("{}:candidate", layout("disk"))];
    assert_eq!(complete(&env, assemble(&env, &env.at("c"), &named, &[]), &images), expected);
    let again = assemble(&env, &layout("disk"), &there, &[]).exits(0);
    assert_eq!(again.json()["image"]["digest"], expected.as_str());
    // From one layout to another, by digest.
    let by_digest = [format!("{}@{expected}", layout("disk"))];
    let run = assemble(&env, &layout("second"), &by_digest, &[]).exits(0);
    assert_eq!(run.json()["image"]["digest"], expected.as_str());
    let layer = images[0].layer_digest.strip_prefix("sha256:").unwrap();
    assert_eq!(fs::read(env.path("second").join("blobs/sha256").join(layer)).unwrap(), images[0].layer);
}

#[test]
fn blobs_of_the_same_registry_are_mounted() {
    let env = TestEnv::open();
    let images = push(&env.host(), "builds/app");
    let there = sources(&format!("{}/builds/app", env.host()));
    env.bed.registry.clear_log();
    let run = assemble(&env, &env.at("c"), &there, &[]);
    let mounts = |env: &TestEnv| {
        let log = env.bed.registry.log();
        log.iter().filter(|r| r.query.as_deref().is_some_and(|query| query.contains("mount="))).count()
    };
    assert_eq!(mounts(&env), 4);
    let read = reads_of_blobs(&env.bed.registry);
    complete(&env, run, &images);
    assert_eq!(read, 2, "nothing is read but the configurations");
}

#[test]
fn a_dry_run_copies_nothing() {
    let (env, other) = (TestEnv::open(), Registry::start(RegistryOptions::default()));
    push(&other.host(), "builds/app");
    let there = sources(&format!("{}/builds/app", other.host()));
    assemble(&env, &env.at("c"), &there, &["--dry-run"]).exits(0);
    assert!(env.bed.registry.log().is_empty());
    let target = format!("oci:{}", env.path("disk").display());
    assemble(&env, &target, &there, &["--dry-run"]).exits(0);
    assert!(!env.path("disk").exists());
}

#[test]
fn content_with_a_wrong_digest_gets_no_tag() {
    let images = ARCHITECTURES.map(|architecture| quorate_support::build(architecture, "hello"));
    let mut longer = images[1].layer.clone();
    longer.push(0);
    let mut other_bytes = images[1].layer.clone();
    other_bytes[0] ^= 1;
    let bytes = |bytes: &[u8]| Answer::status(200).body("application/octet-stream", bytes);
    for (answer, code, says) in [
        (bytes(&other_bytes), 3, "registry-digest-mismatch"),
        (bytes(&images[1].layer[1..]), 3, "registry-digest-mismatch"),
        (bytes(&longer), 3, "registry-too-large"),
        (Answer::status(404), 2, "does not have the blob"),
        (Answer::status(403), 3, "registry-denied"),
        (Answer::status(500), 3, "registry-server-error"),
    ] {
        let (env, other) = (TestEnv::open(), Registry::start(RegistryOptions::default()));
        push(&other.host(), "builds/app");
        let there = sources(&format!("{}/builds/app", other.host()));
        other.fault(Fault::new(FaultAction::Status(answer.clone())).path(&images[1].layer_digest));
        assemble(&env, &env.at("c"), &there, &[]).exits(code).says(says);
        assert_eq!(env.named("c"), None);
        let named = client::manifest(&env.host(), "acme/app", &images[1].manifest_digest).unwrap();
        assert_eq!(named.status, 404, "{answer:?}");
        let uploads = env.bed.registry.log().into_iter().filter(|r| {
            r.method == "PUT"
                && r.query.as_ref().is_some_and(|query| query.contains(&images[1].layer_digest[7..]))
        });
        for upload in uploads {
            assert_eq!(upload.status, None, "{answer:?}: no blob was sent to its end");
        }
        other.clear_faults();
        complete(&env, assemble(&env, &env.at("c"), &there, &[]), &images);
    }
}

/// How often a blob was read, and how often it was uploaded completely.
fn passed(from: &Registry, to: &Registry, digest: &str) -> (usize, usize) {
    let reads = from.log().into_iter().filter(|r| r.method == "GET" && r.path.ends_with(digest));
    let uploads = to.log().into_iter().filter(|r| {
        r.method == "PUT"
            && r.status == Some(201)
            && r.query.as_ref().is_some_and(|q| q.contains(&digest[7..]))
    });
    (reads.count(), uploads.count())
}

#[test]
fn a_blob_is_uploaded_while_it_is_downloaded() {
    let (env, other) = (TestEnv::open(), Registry::start(RegistryOptions::default()));
    // More than one read of the stream.
    let files: [(&str, &[u8], u32); 1] = [("data", &vec![7; 8 << 20], 0o644)];
    let image = Image::build("linux", "amd64", None, &files);
    image.push(&other.host(), "builds/app", "git-1-amd64").unwrap();
    let there = [format!("{}/builds/app:git-1-amd64", other.host())];
    other.clear_log();
    let gate = Gate::default();
    other.fault(gate.fault().method("GET").path(&image.layer_digest));
    // The blob is not stored in a temporary file.
    let run = |target: &str| {
        let arguments = ["assemble", target, &there[0], "--platforms", "linux/amd64", "-o", "json"];
        env.quorate_with(&arguments, &[("TMPDIR", "absent")])
    };
    let uploads = || env.bed.registry.log().iter().filter(|r| r.method == "POST").count();
    let assembled = std::thread::scope(|scope| {
        let running = scope.spawn(|| run(&env.at("c")));
        // The uploads of configuration and layer begin before the answer with the layer arrives.
        wait_until("both uploads", || gate.is_reached() && uploads() == 2);
        gate.open();
        running.join().unwrap()
    });
    complete(&env, assembled, std::slice::from_ref(&image));
    assert_eq!(uploads(), 2);
    assert_eq!(passed(&other, &env.bed.registry, &image.layer_digest), (1, 1));
}

#[test]
fn a_failed_copy_of_a_blob_is_repeated() {
    let status = |code| FaultAction::Status(Answer::status(code));
    // The failing side, the method, the fault, how often the layer is read, and
    // the reason if the fault stays.
    for (at_source, method, action, reads, says) in [
        (true, "GET", FaultAction::HalfBody, 2, "registry-unreachable"),
        (true, "GET", FaultAction::Reset, 2, "registry-unreachable"),
        (true, "GET", status(503), 2, "registry-server-error"),
        (false, "PUT", FaultAction::Reset, 2, "registry-unreachable"),
        (false, "PUT", status(503), 2, "registry-server-error"),
        (false, "PUT", status(401), 2, "registry-denied"),
        (false, "PUT", status(403), 2, "registry-denied"),
    ] {
        let (env, other) = (TestEnv::open(), Registry::start(RegistryOptions::default()));
        let images = push(&other.host(), "builds/app");
        let there = sources(&format!("{}/builds/app", other.host()));
        let layer = &images[1].layer_digest;
        let fault = Fault::new(action.clone()).method(method).path(&layer[7..]);
        let faulty = if at_source { &other } else { &env.bed.registry };
        faulty.fault(fault.clone());
        assemble(&env, &env.at("c"), &there, &[]).exits(3).says(says);
        assert_eq!(env.named("c"), None, "{method} {action:?}");
        assert_eq!(passed(&other, &env.bed.registry, layer).1, 0, "{method} {action:?}");
        faulty.clear_faults();
        faulty.fault(fault.times(1));
        other.clear_log();
        complete(&env, assemble(&env, &env.at("c"), &there, &[]), &images);
        assert_eq!(passed(&other, &env.bed.registry, layer), (reads, 1), "{method} {action:?}");
    }
}

#[test]
fn a_layout_that_was_changed_is_refused() {
    let env = TestEnv::open();
    let images = push(&env.host(), "acme/app");
    let layout = format!("oci:{}:candidate", env.path("disk").display());
    let at = |digest: &str| env.path("disk/blobs/sha256").join(digest.strip_prefix("sha256:").unwrap());
    for (digest, content, says) in [
        (&images[0].layer_digest, &images[0].layer, "with digest"),
        (&images[0].config_digest, &images[0].config, "has other content"),
        (&images[0].manifest_digest, &images[0].manifest, "has other content"),
    ] {
        let _ = fs::remove_dir_all(env.path("disk"));
        assemble(&env, &layout, &sources(&env.repository()), &[]).exits(0);
        let mut changed = content.clone();
        changed[0] ^= 1;
        fs::write(at(digest), changed).unwrap();
        let other = Registry::start(RegistryOptions::default());
        let run = assemble(&env, &format!("{}/acme/app:c", other.host()), std::slice::from_ref(&layout), &[]);
        assert!(run.code == 2 || run.code == 3, "{}", run.stderr);
        run.says(says);
        let written = other.writes();
        assert!(!written.iter().any(|r| r.path.ends_with("/manifests/c")), "{written:?}");
    }
    fs::write(at(&images[0].manifest_digest), &images[0].manifest).unwrap();
    fs::remove_file(at(&images[0].layer_digest)).unwrap();
    let other = Registry::start(RegistryOptions::default());
    let target = format!("{}/acme/app:c", other.host());
    assemble(&env, &target, &[layout], &[]).exits(2).says("does not have the blob");
    fs::write(env.path("empty"), "").unwrap();
    let none = format!("oci:{}", env.path("empty").display());
    assemble(&env, &target, &[none], &[]).exits(2).says("is not an OCI image layout");
}

#[test]
fn the_option_checks_the_content() {
    let env = TestEnv::open();
    let check = |tags: [&str; 2]| {
        let sources = tags.map(|tag| env.at(tag));
        env.bed.registry.clear_log();
        assemble(&env, &env.at("c"), &sources, &["--check-content"])
    };
    env.push("git-1-amd64", "amd64", "hello");
    let arm64 = env.push("git-1-arm64", "arm64", "hello");
    check(["git-1-amd64", "git-1-arm64"]).exits(0);
    arm64.gzip(6).push(&env.host(), "acme/app", "gzip-arm64").unwrap();
    check(["git-1-amd64", "gzip-arm64"]).exits(0);
    quorate_support::zstd(&arm64).push(&env.host(), "acme/app", "zstd-arm64").unwrap();
    check(["git-1-amd64", "zstd-arm64"]).exits(0);

    // The configuration names arm64, but the program is for amd64.
    let program = image::minimal_elf("amd64");
    let wrong = Image::build("linux", "arm64", None, &[("bin/app", &program, 0o755)]);
    wrong.push(&env.host(), "acme/app", "wrong-arm64").unwrap();
    let refused = check(["git-1-amd64", "wrong-arm64"]).exits(1).says("programs-mismatch").json();
    assert_eq!(refused["reason"], "programs-mismatch");
    assert!(refused["detail"].as_str().unwrap().contains("`bin/app` is for x86-64 (64 bits)"), "{refused}");
    assert!(env.bed.registry.writes().is_empty());
    quorate_support::zstd(&wrong).push(&env.host(), "acme/app", "wrong-zstd-arm64").unwrap();
    let refused = check(["git-1-amd64", "wrong-zstd-arm64"]).exits(1).json();
    assert_eq!(refused["reason"], "programs-mismatch");
    assert!(env.bed.registry.writes().is_empty());
    // Without the option, the content is not checked.
    assemble(&env, &env.at("c"), &[env.at("git-1-amd64"), env.at("wrong-arm64")], &[]).exits(0);

    // Programs for other machines are data if one program fits.
    let right = image::minimal_elf("arm64");
    let files: [(&str, &[u8], u32); 2] = [("bin/app", &right, 0o755), ("firmware", &program, 0o755)];
    Image::build("linux", "arm64", None, &files).push(&env.host(), "acme/app", "both-arm64").unwrap();
    check(["git-1-amd64", "both-arm64"]).exits(0);
    let scripts: [(&str, &[u8], u32); 1] = [("bin/app", b"#!/bin/sh\n", 0o755)];
    Image::build("linux", "arm64", None, &scripts).push(&env.host(), "acme/app", "script-arm64").unwrap();
    check(["git-1-amd64", "script-arm64"]).exits(0);

    // The blob is gone from the registry.
    env.bed.registry.fault(Fault::new(FaultAction::Status(Answer::status(404))).path(&arm64.layer_digest));
    let refused = check(["git-1-amd64", "git-1-arm64"]).exits(1).json();
    assert_eq!(refused["reason"], "content-mismatch");
    assert!(refused["detail"].as_str().unwrap().contains("layer-absent"), "{refused}");
    assert!(env.bed.registry.writes().is_empty());
}
