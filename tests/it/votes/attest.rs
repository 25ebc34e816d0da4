//! `attest` and `predicate`: digests that are computed from the build, signing keys,
//! and separately signed bundles.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_bed::image::Image;
use quorate_bed::{CannedResponse, Fault, FaultAction, RegistryOptions, RekorV1, RekorV2, Tsa, trusted_root};
use quorate_support::{AMD64, ARM64, COMMIT, NAR_HASH, OTHER_COMMIT, ProgramOutput, TestEnv, run_git};
use serde_json::{Value, json};

use crate::images::nix2container::nix2container_image;

const BUILD: [&str; 8] =
    ["--builder", "github", "--key", "github.key", "--commit", COMMIT, "--sequence", "1763700000"];

/// Runs `attest` without `--config-digest`.
fn attest(env: &TestEnv, image: &str, system: &str, more: &[&str]) -> ProgramOutput {
    let mut arguments = vec!["attest", image, "--platform", system, "-o", "json"];
    arguments.extend(BUILD);
    arguments.extend(more);
    env.quorate(&arguments)
}

fn run_predicate(env: &TestEnv, system: &str, more: &[&str]) -> ProgramOutput {
    let mut arguments = vec!["predicate", "--builder", "github", "--platform", system];
    arguments.extend(["--commit", COMMIT, "--sequence", "1763700000"]);
    arguments.extend(more);
    env.quorate(&arguments)
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn push(env: &TestEnv, image: &Image, tag: &str) -> String {
    image.push(&env.host(), "acme/app", tag).unwrap();
    env.reference(tag)
}

#[test]
fn the_configuration_digest_is_computed_from_the_build() {
    let env = TestEnv::start();
    let (result, image) = nix2container_image("arm64");
    env.write("image.json", result);
    let reference = push(&env, &image, "nix2container");
    let attested = attest(&env, &reference, ARM64.1, &["--result", "image.json"]).exits(0).json();
    assert_eq!(attested["configDigest"], image.config_digest.as_str());
    assert_eq!(attested["outcome"], "attested");

    let image = env.push("docker-tools", "amd64", "hello");
    env.write("plain.tar", image.docker_archive());
    env.write("image.tar.gz", gzip(&image.docker_archive()));
    env.write("image.tar.zst", zstd(&image.docker_archive()));
    env.write("stream", "#!/bin/sh\nexec print-an-image\n");
    env.quorate(&["assemble", "oci:layout:app", &env.reference("docker-tools")]).exits(0);
    for more in [
        vec!["--result", "plain.tar"],
        vec!["--result", "image.tar.gz"],
        vec!["--result", "image.tar.zst"],
        vec!["--result", "layout"],
        vec!["--result", "stream", "--built-image", "plain.tar"],
        vec!["--nar-hash", NAR_HASH, "--built-image", "oci:layout:app"],
        // A script has a narHash, but no configuration to compare with.
        vec!["--result", "stream", "--config-digest", &image.config_digest],
        vec!["--result", "plain.tar", "--config-digest", &image.config_digest],
    ] {
        let printed = run_predicate(&env, AMD64.1, &more).exits(0).json();
        assert_eq!(printed["configDigest"], image.config_digest.as_str(), "{more:?}");
    }
    let attested =
        attest(&env, &env.reference("docker-tools"), AMD64.1, &["--result", "image.tar.gz"]).exits(0).json();
    assert_eq!(attested["configDigest"], image.config_digest.as_str());
}

#[test]
fn a_digest_that_does_not_match_the_build_is_refused() {
    let env = TestEnv::start();
    let image = env.push("app", "amd64", "hello");
    let other = quorate_support::build_image("amd64", "something else");
    env.write("image.tar", image.docker_archive());
    env.bed.registry.clear_requests();
    let refused = attest(
        &env,
        &env.reference("app"),
        AMD64.1,
        &["--result", "image.tar", "--config-digest", &other.config_digest],
    )
    .exits(2)
    .fails_with("`--config-digest` is ");
    assert!(refused.stderr.contains(&image.config_digest) && refused.stderr.contains(&other.config_digest));
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");

    // Another build than the pushed one, and the right one.
    env.write("other.tar", other.docker_archive());
    let differs = attest(&env, &env.reference("app"), AMD64.1, &["--result", "other.tar"]).exits(1).json();
    assert_eq!(differs["reason"], "config-differs");
    assert!(env.bed.registry.writes().is_empty());
    attest(&env, &env.reference("app"), AMD64.1, &["--result", "image.tar"]).exits(0);
}

#[test]
fn an_unreadable_build_is_refused_with_a_reason() {
    let env = TestEnv::start();
    let image = env.push("app", "amd64", "hello");
    let (json, _) = nix2container_image("amd64");
    env.write("good.json", &json);
    env.write("unknown.json", json.replacen("\"version\"", "\"os\": \"linux\",\n  \"version\"", 1));
    env.write("twice.json", json.replacen("\"version\"", "\"version\": 2,\n  \"version\"", 1));
    env.write("stream", "#!/bin/sh\n");
    env.write("text", "hello\n");
    let tar = image.docker_archive();
    env.write("good.tar.gz", gzip(&tar));
    env.write("cut.tar", &tar[..1000]);
    env.write("cut.tar.gz", &gzip(&tar)[..500]);
    env.write("tail.tar.gz", [&gzip(&tar)[..], b"other bytes"].concat());
    // Output of the program `zstd`: with its default level, with level 19, and with a window of 128 MiB.
    let made = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/zstd");
    for name in ["made.tar.zst", "made-19.tar.zst", "made-long.tar.zst"] {
        env.write(name, fs::read(made.join(name)).unwrap());
    }
    let made = fs::read(made.join("made.tar.zst")).unwrap();
    env.write("cut.tar.zst", &made[..made.len() / 2]);
    env.write("tail.tar.zst", [&made[..], b"other bytes"].concat());
    env.write("other.tar.zst", zstd(b"no archive"));
    fs::create_dir(env.path("folder")).unwrap();
    for (path, says) in [
        ("good.json", ""),
        ("good.tar.gz", ""),
        ("made.tar.zst", ""),
        ("made-19.tar.zst", ""),
        ("unknown.json", "unknown key `os`"),
        ("twice.json", "duplicate key `version`"),
        ("stream", "write its output to a file and name that with `--built-image`"),
        ("text", "contains no image with a known format"),
        ("folder", "contains no image with a known format"),
        ("absent", "No such file"),
        ("cut.tar", "cut short"),
        ("cut.tar.gz", "cannot be used"),
        ("tail.tar.gz", "invalid gzip header"),
        ("made-long.tar.zst", "needs a window of 134217728 bytes"),
        ("cut.tar.zst", "cannot be used"),
        ("tail.tar.zst", "other data after"),
        ("other.tar.zst", "not a tar archive"),
    ] {
        let run = run_predicate(&env, AMD64.1, &["--result", path]);
        if says.is_empty() {
            run.exits(0)
        } else {
            run.exits(2).fails_with(says)
        };
    }
    run_predicate(&env, ARM64.1, &["--result", "good.json"]).exits(2).fails_with("is for linux/amd64");
    run_predicate(&env, AMD64.1, &["--nar-hash", NAR_HASH])
        .exits(2)
        .fails_with("the image configuration of the build is not known");
    run_predicate(&env, AMD64.1, &["--nar-hash", NAR_HASH, "--built-image", "text"])
        .exits(2)
        .fails_with("contains no image with a known format");
}

#[test]
fn an_unsupported_file_of_nix2container_gets_its_own_hint() {
    let env = TestEnv::start();
    let (json, image) = nix2container_image("amd64");
    let reference = push(&env, &image, "app");

    let mut old: Value = serde_json::from_str(&json).unwrap();
    old["layers"][0].as_object_mut().unwrap().remove("History");
    env.write("old.json", old.to_string());
    run_predicate(&env, AMD64.1, &["--result", "old.json"]).shows(snapbox::str![[r#"
--- stderr
error: the image in `old.json` cannot be used
  caused by: a layer has no `History`, which nix2container writes since November 2024

hint: update nix2container to a later revision than its tag v1.0.0, and build the image again
--- exit code 2

"#]]);

    let mut of_openshift: Value = serde_json::from_str(&json).unwrap();
    let rule = json!({ "regex": ".*", "mode": "", "uid": 1_000_680_000, "gid": 0, "uname": "", "gname": "" });
    of_openshift["layers"][0]["paths"][0]["options"] = json!({ "perms": [rule] });
    env.write("openshift.json", of_openshift.to_string());
    env.quorate(&["push", "openshift.json", &reference]).shows(snapbox::str![[r#"
--- stderr
error: the image in `openshift.json` cannot be used
  caused by: invalid options for `/nix/store/9myj8xyjqspbvgni5khi94my7d88ajda-app`: a mode, user or group is too large: the limit is 2097151

hint: `quorate` cannot write this layer. Push the image with nix2container's `copyTo`; `quorate attest` still accepts this file
--- exit code 2

"#]]);
    attest(&env, &reference, AMD64.1, &["--result", "openshift.json"]).exits(0);
}

#[test]
fn layers_of_a_layout_must_match_its_configuration() {
    let env = TestEnv::start();
    env.push("app", "amd64", "hello");
    env.quorate(&["assemble", "oci:layout", &env.reference("app")]).exits(0);
    run_predicate(&env, AMD64.1, &["--result", "layout"]).exits(0);
    run_predicate(&env, ARM64.1, &["--result", "layout"]).exits(2).fails_with("is for linux/amd64");
    // The index now names an image whose layer does not match its configuration.
    let index: Value = serde_json::from_slice(&fs::read(env.path("layout/index.json")).unwrap()).unwrap();
    let image = quorate_support::build_image("amd64", "hello");
    let foreign = quorate_support::build_image("amd64", "other").with_config(image.config.clone());
    let mut changed = index.clone();
    changed["manifests"][0] = json!({
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "digest": foreign.manifest_digest,
        "size": foreign.manifest.len(),
    });
    env.write("layout/index.json", changed.to_string());
    for (digest, bytes) in
        [(&foreign.manifest_digest, &foreign.manifest), (&foreign.layer_digest, &foreign.layer)]
    {
        env.write(&format!("layout/blobs/sha256/{}", &digest["sha256:".len()..]), bytes);
    }
    run_predicate(&env, AMD64.1, &["--result", "layout"]).exits(2).fails_with("layer-differs");
}

#[test]
fn missing_options_are_named_together() {
    let env = TestEnv::start();
    let without_platform = ["predicate", "--builder", "github", "--nar-hash", NAR_HASH];
    env.quorate(&without_platform).exits(2).fails_with("`--platform` must be given");
    env.quorate(&["predicate"]).exits(2).fails_with("`--builder` must be given; one of `--result`");
    let known = ["predicate", "--builder", "github", "--platform", AMD64.1];
    env.quorate(&known).exits(2).fails_with("`--commit` must be given");
    env.quorate(&[&known[..], &["--commit", COMMIT]].concat())
        .exits(2)
        .fails_with("`--sequence` must be given");
}

/// A key that OpenSSL made. See `tests/keys/README.md`.
fn openssl_key(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name)).unwrap()
}

#[test]
fn encrypted_keys_are_opened_with_the_passphrase_of_a_variable() {
    let env = TestEnv::start();
    let plain = fs::read_to_string(env.path("github.key")).unwrap();
    for name in ["pbkdf2.key", "scrypt.key", "costly.key", "pbes1.key"] {
        env.write(name, openssl_key(name));
    }
    let public = |key: &str, more: &[&str], environment: &[(&str, &str)]| {
        env.quorate_with(&[&["key", "public", key], more].concat(), environment)
    };
    let passphrase = [("QUORATE_KEY_PASSPHRASE", "correct horse")];
    for name in ["pbkdf2.key", "scrypt.key"] {
        assert_eq!(public(name, &[], &passphrase).exits(0).stdout, openssl_key("builder.pub"), "{name}");
        let named = ["--key-passphrase-env", "OF_THE_BUILDER"];
        let run = public(name, &named, &[("OF_THE_BUILDER", "correct horse")]).exits(0);
        assert_eq!(run.stdout, openssl_key("builder.pub"), "{name}");
        public(name, &named, &passphrase).exits(2).fails_with("`OF_THE_BUILDER` is not set");
        public(name, &[], &[("QUORATE_KEY_PASSPHRASE", "")]).exits(2).fails_with("is encrypted");
        let wrong = public(name, &[], &[("QUORATE_KEY_PASSPHRASE", "wrong horse")]).exits(2);
        assert!(
            !wrong.fails_with("does not decrypt it").stderr.contains("wrong horse"),
            "a passphrase is not shown"
        );
    }
    for name in ["ed25519.key", "ed25519-encrypted.key"] {
        env.write(name, openssl_key(name));
        assert_eq!(public(name, &[], &passphrase).exits(0).stdout, openssl_key("ed25519.pub"), "{name}");
    }
    public("costly.key", &[], &passphrase).exits(2).fails_with("too much time or memory");
    public("pbes1.key", &[], &passphrase).exits(2).fails_with("use PBES2");

    // A key from a variable, as CI systems pass secrets.
    let whole = openssl_key("pbkdf2.key");
    let environment = [("BUILDER_KEY", whole.as_str()), passphrase[0]];
    assert_eq!(public("env:BUILDER_KEY", &[], &environment).exits(0).stdout, openssl_key("builder.pub"));
    let own = public("env:BUILDER_KEY", &[], &[("BUILDER_KEY", &plain)]).exits(0).stdout;
    assert_eq!(own, fs::read_to_string(env.path("github.key.pub")).unwrap());
    public("env:BUILDER_KEY", &[], &[])
        .exits(2)
        .fails_with("the variable `BUILDER_KEY` is not set")
        .fails_with("is protected too");
    let bad = public("env:BUILDER_KEY", &[], &[("BUILDER_KEY", "hunter2")]).exits(2);
    assert!(!bad.fails_with("no `PRIVATE KEY` block").stderr.contains("hunter2"), "a key is not shown");
}

/// CI systems, secret stores and shells change the form of a key.
#[test]
fn keys_are_accepted_in_the_forms_of_secret_stores() {
    let env = TestEnv::start();
    let pem = fs::read_to_string(env.path("github.key")).unwrap();
    let public = fs::read_to_string(env.path("github.key.pub")).unwrap();
    let base64 = |text: &str| STANDARD.encode(text);
    let body = |pem: &str| pem.lines().filter(|line| !line.starts_with('-')).collect::<String>();
    let printed =
        |value: &str| env.quorate_with(&["key", "public", "env:BUILDER_KEY"], &[("BUILDER_KEY", value)]);
    for (what, value) in [
        ("line ends written out", pem.replace('\n', "\\n")),
        ("line ends lost", pem.replace('\n', "")),
        ("line ends as spaces", pem.replace('\n', " ")),
        ("base64, which can be masked", base64(&pem)),
        ("the body alone", body(&pem)),
        ("in quotes", format!("\"{pem}\"")),
        ("SEC 1", openssl_key("sec1.key")),
        ("SEC 1 in base64", base64(&openssl_key("sec1.key"))),
        ("a variable of the type file", env.path("github.key").display().to_string()),
    ] {
        let expected = if what.starts_with("SEC") { openssl_key("sec1.pub") } else { public.clone() };
        assert_eq!(printed(&value).exits(0).stdout, expected, "{what}");
    }
    for (value, says) in [
        ("", "the variable `BUILDER_KEY` is empty"),
        (" \n", "the variable `BUILDER_KEY` is empty"),
        (&base64("hello world, this is no key at all"), "no `PRIVATE KEY` block"),
        (&base64(&public), "it is a public key"),
        (&base64(&openssl_key("sec1-p384.key")), "it is SEC 1, but not an unencrypted ECDSA P-256 key"),
        (&base64(&pem.replace("MIGH", "MIGI")), "neither an ECDSA P-256 key"),
    ] {
        let run = printed(value).exits(2).fails_with(says);
        assert!(value.len() < 9 || !run.stderr.contains(value), "a secret is not shown: {}", run.stderr);
    }

    env.quorate(&["key", "public", "github.key.pub"]).exits(2).notes("sign with the private key");

    // A key that is given instead of its file name is not printed, whatever its form.
    for secret in [pem.clone(), pem.replace('\n', "\\n"), base64(&pem), body(&pem)] {
        let run = env.quorate(&["key", "public", &secret]).exits(2).fails_with("contains a private key");
        assert!(!run.stderr.contains(&secret[40..80]), "{}", run.stderr);
    }

    // The passphrase may end with the line end of a file.
    env.write("encrypted.key", base64(&openssl_key("pbkdf2.key")));
    let opened = |passphrase: &str| {
        env.quorate_with(&["key", "public", "encrypted.key"], &[("QUORATE_KEY_PASSPHRASE", passphrase)])
    };
    for passphrase in ["correct horse", "correct horse\n", "correct horse\r\n"] {
        assert_eq!(opened(passphrase).exits(0).stdout, openssl_key("builder.pub"), "{passphrase:?}");
    }
    opened("correct horse ").exits(2).fails_with("does not decrypt it");
    opened("").exits(2).fails_with("the variable `QUORATE_KEY_PASSPHRASE` is empty");

    // Other forms of the public key belong to the same builder.
    let sixteen = public.encode_utf16().flat_map(u16::to_le_bytes);
    for (name, form) in [
        ("body.pub", body(&public).into_bytes()),
        ("base64.pub", base64(&public).into_bytes()),
        ("der.pub", STANDARD.decode(body(&public)).unwrap()),
        ("powershell.pub", [0xff, 0xfe].into_iter().chain(sixteen).collect()),
    ] {
        env.write(name, form);
        env.write("forms.toml", env.policy_text(2).replace("github.key.pub", name));
        let checked = env.quorate(&["policy", "check", "forms.toml", "-o", "json"]).exits(0).json();
        let known = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
        assert_eq!(checked["builders"][0]["keys"], known["builders"][0]["keys"], "{name}");
    }
}

/// An empty secret is an error. It must not lead to another way to sign.
#[test]
fn an_empty_variable_is_named() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let mut arguments = vec!["attest", &release.reference, "--platform", AMD64.1, "--nar-hash", NAR_HASH];
    arguments.extend(["--config-digest", &release.images[0].config_digest]);
    arguments.extend(["--builder", "github", "--commit", COMMIT, "--sequence", "1763700000"]);
    env.bed.registry.clear_requests();
    for (more, variable, says) in [
        (&[][..], ("QUORATE_KEY", ""), "the variable `QUORATE_KEY` is empty"),
        (&["--key", ""], ("X", ""), "`--key` is empty"),
        (&["--key", "env:BUILDER_KEY"], ("BUILDER_KEY", ""), "the variable `BUILDER_KEY` is empty"),
        (&[], ("QUORATE_IDENTITY_TOKEN", ""), "the variable `QUORATE_IDENTITY_TOKEN` is empty"),
    ] {
        let run = env.quorate_with(&[&arguments[..], more].concat(), &[variable]).exits(2).fails_with(says);
        assert!(run.stderr.contains("hint: "), "{}", run.stderr);
    }
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");
    assert_eq!(env.bed.log.size(), 0);
}

#[test]
fn an_encrypted_key_votes() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.write("github.key", openssl_key("pbkdf2.key"));
    env.write("github.key.pub", openssl_key("builder.pub"));
    env.attest_all(&release, &["garnix"]);
    env.bed.registry.clear_requests();
    env.attest(&release, "github", AMD64.1, &[]).exits(2).fails_with("is encrypted");
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");
    for (image, (_, system)) in release.images.iter().zip([AMD64, ARM64]) {
        let mut arguments = vec!["attest", &release.reference, "--platform", system, "--nar-hash", NAR_HASH];
        arguments.extend(["--config-digest", &image.config_digest]);
        arguments.extend(BUILD);
        env.quorate_with(&arguments, &[("QUORATE_KEY_PASSPHRASE", "correct horse")]).exits(0);
    }
    let verified = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(quorate_support::describe_cell(&verified, "linux/amd64", "github"), "counted");
}

/// Creates a checkout with one commit in the test environment's folder, and returns the commit.
fn create_checkout(env: &TestEnv) -> String {
    let git = |arguments: &[&str]| run_git(env.folder(), arguments);
    env.write("flake.nix", "{ }");
    git(&["init", "--quiet", "--initial-branch", "main"]);
    git(&["add", "flake.nix"]);
    git(&["commit", "--quiet", "--message", "one"]);
    git(&["remote", "add", "origin", "https://user:hunter2@github.com/acme/app.git"]);
    git(&["rev-parse", "HEAD"])
}

/// Runs `predicate` without options about the source.
fn run_inferring_predicate(env: &TestEnv, more: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
    let build = ["predicate", "--builder", "github", "--platform", AMD64.1, "--nar-hash", NAR_HASH];
    let config = quorate_support::build_image("amd64", "hello").config_digest;
    env.quorate_with(&[&build[..], &["--config-digest", &config], more].concat(), environment)
}

#[test]
fn commit_sequence_source_and_ref_come_from_the_checkout() {
    let env = TestEnv::start();
    run_inferring_predicate(&env, &[], &[]).exits(2).fails_with("`--commit` must be given");
    let commit = create_checkout(&env);
    let run = run_inferring_predicate(&env, &[], &[]).exits(0);
    let printed = run.json();
    assert_eq!(printed["commit"], commit.as_str());
    assert_eq!(printed["sequence"], 1_763_700_000);
    assert_eq!(printed["sourceUri"], "git+https://github.com/acme/app");
    assert_eq!(printed["ref"], "refs/heads/main");
    let derived = "ref refs/heads/main, source git+https://github.com/acme/app, sequence 1763700000";
    assert_eq!(run.stderr, format!("note: using commit {}, {derived}\n", &commit[..12]));
    assert!(!run.stderr.contains("hunter2") && !run.stdout.contains("hunter2"), "a password is not shown");

    // Options override the checkout. Another commit takes nothing from it.
    let given =
        run_inferring_predicate(&env, &["--ref", "refs/tags/v1", "--sequence", "7"], &[]).exits(0).json();
    assert_eq!((&given["ref"], &given["sequence"]), (&"refs/tags/v1".into(), &7.into()));
    let other = run_inferring_predicate(&env, &["--commit", COMMIT, "--sequence", "7"], &[]).exits(0).json();
    assert_eq!((other.get("sourceUri"), other.get("ref")), (None, None));
    run_inferring_predicate(&env, &["--commit", COMMIT], &[])
        .exits(2)
        .fails_with("`--sequence` must be given");
    run_inferring_predicate(&env, &["--no-infer"], &[]).exits(2).fails_with("`--commit` must be given");

    // Untracked files do not matter, changed ones do.
    env.write("notes.txt", "mine");
    run_inferring_predicate(&env, &[], &[]).exits(0);
    env.write("flake.nix", "{ changed = true; }");
    run_inferring_predicate(&env, &[], &[])
        .exits(2)
        .fails_with("has changes that are not in")
        .fails_with(": `flake.nix`");
    let output = run_inferring_predicate(&env, &["--commit", &commit, "--quiet"], &[]).exits(0);
    assert_eq!(
        output.stderr,
        "warning: the checkout has changes that are not in the commit: were they built?\n"
    );
}

#[test]
fn an_annotated_tag_and_a_remote_without_a_source_give_warnings() {
    let env = TestEnv::start();
    let commit = create_checkout(&env);
    run_git(env.folder(), &["tag", "--annotate", "--message", "release", "v1.0.0"]);
    let warnings =
        |more: &[&str]| run_inferring_predicate(&env, &[&["-q"], more].concat(), &[]).exits(0).stderr;
    assert_eq!(warnings(&["--commit", &commit, "--ref", "v1.0.0"]), "");

    let warned = warnings(&["--commit", &run_git(env.folder(), &["rev-parse", "v1.0.0"])]);
    assert!(
        warned.contains("annotated git tag") && warned.contains(&format!("`--commit {commit}`")),
        "{warned}"
    );

    run_git(env.folder(), &["remote", "set-url", "origin", "ssh://git:hunter2@forge.example:2222/acme/app"]);
    let warned = warnings(&["--ref", "v1.0.0"]);
    assert!(warned.contains("has no source") && !warned.contains("hunter2"), "{warned}");
    assert_eq!(warnings(&["--ref", "v1.0.0", "--source-uri", "git+https://forge.example/acme/app"]), "");
}

#[test]
fn no_login_in_a_url_is_signed() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let options = [
        ["--source-uri", "https://gitlab-ci-token:hunter2@git.example/acme/app.git"],
        ["--substituters", "https://cache.nixos.org https://ci:hunter2@cache.example/?priority=30"],
        ["--invocation", "https://hunter2@ci.example/run/7"],
        ["--ref", "https://hunter2@git.example/acme/app.git"],
    ]
    .concat();

    env.attest(&release, "github", AMD64.1, &[&options[..], &["--vote-out", "vote.json"]].concat()).exits(0);
    let bundle: Value = serde_json::from_slice(&fs::read(env.path("vote.json")).unwrap()).unwrap();
    let payload = STANDARD.decode(bundle["dsseEnvelope"]["payload"].as_str().unwrap()).unwrap();
    let signed = serde_json::from_slice::<Value>(&payload).unwrap()["predicate"].take();

    assert_eq!(signed["sourceUri"], "https://git.example/acme/app.git");
    assert_eq!(signed["substituters"], json!(["https://cache.nixos.org", "https://cache.example/"]));
    assert_eq!(signed["invocation"], "https://ci.example/run/7");
    assert_eq!(signed["ref"], "https://git.example/acme/app.git");

    let result = ["--nar-hash", NAR_HASH, "--config-digest", &release.images[0].config_digest];
    assert_eq!(run_predicate(&env, AMD64.1, &[&options[..], &result].concat()).exits(0).json(), signed);
}

#[test]
fn a_query_in_a_signed_url_gets_one_warning() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let result = ["--nar-hash", NAR_HASH, "--config-digest", &release.images[0].config_digest];

    for (option, field) in [("--source-uri", "the source"), ("--invocation", "`--invocation`")] {
        for (url, warnings) in [("https://a.example/app", 0), ("https://a.example/app?token=hunter2", 1)] {
            let voted = env.attest_platforms(&release, "github", &[option, url, "--again"]).exits(0);
            let printed = run_predicate(&env, AMD64.1, &[&[option, url][..], &result].concat()).exits(0);
            for run in [voted, printed] {
                let count = run.stderr.matches(&format!("warning: the URL of {field} has a query")).count();
                assert_eq!(count, warnings, "{option} {url}: {}", run.stderr);
            }
        }
    }
}

#[cfg(unix)]
#[test]
fn symlinks_are_followed_up_to_the_store_path() {
    use std::os::unix::fs::symlink;
    let env = TestEnv::start();
    fs::create_dir_all(env.path("nix/store")).unwrap();
    let stored = |name: &str| format!("nix/store/0123456789abcdfghijklmnpqrsvwxyz-{name}");
    let (image, link) = (stored("image"), stored("link"));
    env.write(&image, "of some kind");
    env.write("image", "elsewhere");
    for (target, link) in [
        (image.trim_start_matches("nix/store/"), &*link),
        (&link, "result"),
        // A folder that is named like a store path, but is in no store.
        (&image.replace("nix/store", "."), "nix/store/result"),
        ("result", "result-2"),
        ("image", "outside"),
        ("loop", "loop"),
    ] {
        symlink(target, env.path(link)).unwrap();
    }
    let hash = |path: &str| env.quorate(&["nar-hash", path]).exits(0).stdout.trim().to_owned();
    let of = |result: &str| {
        let build = ["predicate", "--builder", "github", "--platform", AMD64.1, "--result", result];
        let config = quorate_support::build_image("amd64", "hello").config_digest;
        let more = ["--config-digest", &config, "--commit", COMMIT, "--sequence", "7", "--no-infer"];
        env.quorate(&[&build[..], &more].concat())
    };
    for (result, path) in [
        ("result", &*link),
        ("result-2", &link),
        (&link, &link),
        (&image, &image),
        ("nix/store/result", &image),
        ("outside", "image"),
        ("./nix/../outside", "image"),
    ] {
        assert_eq!(of(result).exits(0).json()["narHash"], hash(path).as_str(), "{result}");
    }
    assert_ne!(hash(&link), hash(&image));
    of("loop").exits(2);
    of("absent").exits(2);
}

#[test]
fn changes_in_submodules_are_found() {
    let env = TestEnv::start();
    create_checkout(&env);
    let own = env.folder().display().to_string();
    run_git(env.folder(), &["-c", "protocol.file.allow=always", "submodule", "--quiet", "add", &own, "part"]);
    run_git(env.folder(), &["commit", "--quiet", "--message", "two"]);
    run_inferring_predicate(&env, &[], &[]).exits(0);
    env.write("part/notes.txt", "mine");
    run_inferring_predicate(&env, &[], &[]).exits(0);
    env.write("part/flake.nix", "{ changed = true; }");
    run_inferring_predicate(&env, &[], &[]).exits(2).fails_with("has changes that are not in");
}

#[test]
fn a_ci_job_and_its_checkout_must_have_the_same_commit() {
    let env = TestEnv::start();
    let job = |commit: &'static str| {
        [
            ("GITLAB_CI", "true"),
            ("CI_COMMIT_SHA", commit),
            ("CI_PROJECT_URL", "https://gitlab.example/acme/app"),
            ("CI_COMMIT_TAG", "v1"),
        ]
    };
    // Without a checkout, the job knows all but the sequence.
    run_inferring_predicate(&env, &[], &job(COMMIT)).exits(2).fails_with("`--sequence` must be given");
    let printed = run_inferring_predicate(&env, &["--sequence", "7"], &job(COMMIT)).exits(0).json();
    assert_eq!((&printed["commit"], &printed["ref"]), (&COMMIT.into(), &"refs/tags/v1".into()));
    assert_eq!(printed["sourceUri"], "git+https://gitlab.example/acme/app");
    // The job of a rebuilder does not state its own source for a commit of another repository.
    let more = ["--sequence", "7", "--commit", OTHER_COMMIT];
    let rebuilt = run_inferring_predicate(&env, &more, &job(COMMIT)).exits(0).json();
    assert_eq!((rebuilt.get("sourceUri"), rebuilt.get("ref")), (None, None));

    let commit: &'static str = create_checkout(&env).leak();
    let run =
        run_inferring_predicate(&env, &[], &job(COMMIT)).exits(2).fails_with("the GitLab CI job is for");
    assert!(run.stderr.contains(COMMIT) && run.stderr.contains(commit), "{}", run.stderr);
    let printed = run_inferring_predicate(&env, &[], &job(commit)).exits(0).json();
    assert_eq!((&printed["commit"], &printed["ref"]), (&commit.into(), &"refs/tags/v1".into()));
    assert_eq!(printed["sequence"], 1_763_700_000);
    env.write("flake.nix", "{ changed = true; }");
    run_inferring_predicate(&env, &[], &job(commit)).exits(2).fails_with("has changes that are not in");
}

#[cfg(unix)]
#[test]
fn an_error_of_git_is_not_a_missing_checkout() {
    use std::os::unix::fs::PermissionsExt as _;
    let env = TestEnv::start();
    fs::create_dir(env.path("bin")).unwrap();
    let git = |script: &str| {
        env.write("bin/git", format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(env.path("bin/git"), fs::Permissions::from_mode(0o755)).unwrap();
    };
    let path = format!("{}:/usr/bin:/bin", env.path("bin").display());
    let environment = [("PATH", path.as_str())];
    git("echo 'fatal: not a git repository' >&2; exit 128");
    run_inferring_predicate(&env, &[], &environment).exits(2).fails_with("`--commit` must be given");
    git("echo 'fatal: detected dubious ownership' >&2; exit 128");
    run_inferring_predicate(&env, &[], &environment).exits(3).fails_with("safe.directory");
    let given = ["--commit", COMMIT, "--sequence", "7"];
    let run = run_inferring_predicate(&env, &given, &environment).exits(0);
    assert!(run.stderr.contains("nothing was taken from the checkout"), "{}", run.stderr);
}

#[test]
fn attest_does_not_repeat_its_questions_to_git() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-v1.0.0", "hello");
    let list_git_commands = |commit: &str| -> Vec<String> {
        env.write("trace", "");
        let mut attest =
            env.command(&["attest", &release.reference, "--builder", "github", "--key", "github.key"]);
        attest.args(["--platform", "amd64", "--config-digest", &release.images[0].config_digest]);
        attest.args(["--nar-hash", NAR_HASH, "--commit", commit, "--sequence", "7"]);
        attest.env("GIT_CEILING_DIRECTORIES", env.folder().parent().unwrap());
        ProgramOutput::from_command(attest.env("GIT_TRACE", env.path("trace"))).exits(0);
        let trace = fs::read_to_string(env.path("trace")).unwrap();
        fs::remove_file(env.path("trace")).unwrap();
        trace.lines().filter_map(|line| Some(line.split_once("built-in: git ")?.1.to_owned())).collect()
    };

    assert_eq!(list_git_commands(COMMIT), ["rev-parse --is-inside-work-tree", "rev-parse --git-dir"]);

    let in_checkout = list_git_commands(&create_checkout(&env));
    let searches_for_tags = in_checkout.iter().filter(|command| command.contains("--decorate-refs"));
    assert_eq!(searches_for_tags.count(), 1, "{in_checkout:#?}");
}

const VOTE_OPTIONS: [&str; 6] = ["--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1763700000"];

/// Signs the votes of one builder without attaching them, to `<builder>-<system>.json`.
fn sign_separately(env: &TestEnv, release: &quorate_support::Release, builder: &str) {
    for (image, (_, system)) in release.images.iter().zip([AMD64, ARM64]) {
        let (key, file) = (format!("{builder}.key"), format!("{builder}-{system}.json"));
        let mut arguments = vec!["attest", &release.reference, "--platform", system, "--key", &key];
        arguments.extend(["--builder", builder, "--config-digest", &image.config_digest]);
        arguments.extend(["--no-attach", "--vote-out", &file]);
        arguments.extend(VOTE_OPTIONS);
        let run = env.quorate(&arguments).exits(0);
        assert!(run.stdout.contains("signed, not attached"), "{}", run.stdout);
    }
}

#[test]
fn a_separately_signed_bundle_is_verified_and_attached() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["garnix"]);
        env.bed.registry.clear_requests();
        sign_separately(&env, &release, "github");
        assert!(env.bed.registry.writes().is_empty(), "nothing is attached");
        env.quorate(&["verify", &release.reference]).exits(1);

        // The policy has the key. Without a policy, `--public-key` names it.
        let amd64 = ["attest", &release.reference, "--votes", "github-x86_64-linux.json", "-o", "json"];
        let attached = env.quorate(&amd64).exits(0).json();
        assert_eq!(attached["builder"], "github");
        assert!(attached["attached"]["manifest"].is_string());
        let arm64 = ["attest", &release.reference, "--votes", "github-aarch64-linux.json"];
        env.quorate(&[&arm64[..], &["--public-key", "github.key.pub"]].concat()).exits(0);
        env.quorate(&["verify", &release.reference]).exits(0);
        env.bed.registry.clear_requests();
        assert_eq!(env.quorate(&amd64).exits(0).json()["outcome"], "already");
        assert!(env.bed.registry.writes().is_empty(), "an equal vote is not attached twice");
    }
}

#[test]
fn a_separately_signed_bundle_needs_the_trust_of_its_builder() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    sign_separately(&env, &release, "github");
    // The command line trusts another log. For one builder, the policy trusts the log of the bundle.
    fs::rename(env.path("root.json"), env.path("own.json")).unwrap();
    env.write("root.json", trusted_root(&[&RekorV2::start()], &[&Tsa::start()]).to_string());
    let policy = |trusted: &str| {
        let builder = format!("name = \"{trusted}\"\n");
        let policy = env.policy_text(1).replace(&builder, &format!("{builder}trust = \"own\"\n"));
        env.write_policy(policy + "\n[trust.own]\ntrusted_root = \"own.json\"\n");
    };
    let attest = |more: &[&str]| {
        let bundle = ["attest", &release.reference, "--votes", "github-x86_64-linux.json", "-o", "json"];
        env.quorate(&[&bundle[..], more].concat())
    };
    env.bed.registry.clear_requests();
    // The trust settings of another builder do not apply.
    policy("garnix");
    attest(&[]).exits(1).fails_with("(log-unknown)");
    attest(&["--public-key", "github.key.pub"]).exits(1).fails_with("(log-unknown)");
    assert!(env.bed.registry.writes().is_empty());
    policy("github");
    attest(&["--public-key", "garnix.key.pub"]).exits(1).fails_with("(signer-unknown)");
    assert!(env.bed.registry.writes().is_empty());
    assert_eq!(attest(&[]).exits(0).json()["outcome"], "attested");
    // Existing votes are read with the same trust settings.
    assert_eq!(attest(&["--public-key", "github.key.pub"]).exits(0).json()["outcome"], "already");
    let verified = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(quorate_support::describe_cell(&verified, "linux/amd64", "github"), "counted");
}

#[test]
fn an_invalid_bundle_is_not_attached() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let other = env.assemble_candidate("git-2", "other");
    sign_separately(&env, &release, "github");
    let bundle = fs::read_to_string(env.path("github-x86_64-linux.json")).unwrap();
    let mut changed: Value = serde_json::from_str(&bundle).unwrap();
    changed["verificationMaterial"]["tlogEntries"][0]["logIndex"] = "7".into();
    env.write("changed.json", changed.to_string());
    env.write("none.json", "{}");
    let attest = |image: &str, bundle: &str, more: &[&str]| {
        env.quorate(&[&["attest", image, "--votes", bundle], more].concat())
    };
    env.bed.registry.clear_requests();
    let file = "github-x86_64-linux.json";
    attest(&release.reference, "none.json", &[]).exits(1).fails_with("(bundle-version)");
    attest(&release.reference, "changed.json", &[]).exits(1).fails_with("(log-proof)");
    attest(&release.reference, file, &["--public-key", "garnix.key.pub"])
        .exits(1)
        .fails_with("(signer-unknown)");
    attest(&release.reference, "absent.json", &[]).exits(2).fails_with("cannot read");
    attest(&other.reference, file, &[])
        .exits(1)
        .fails_with("(other-manifest): it is for sha256:")
        .fails_with("hint: attach it to `");
    let elsewhere = release.reference.replace("/acme/app", "/acme/other");
    attest(&elsewhere, file, &[]).exits(1).fails_with("(name-mismatch): it is for");
    attest(&release.reference, file, &["--record-dissent"]).exits(2).fails_with("cannot be used with");
    let arguments = ["attest", &release.reference, "--votes", file];
    env.quorate_with(&arguments, &[("QUORATE_POLICY", "")]).exits(2);
    assert!(env.bed.registry.writes().is_empty());
    attest(&release.reference, file, &[]).exits(0);
}

#[test]
fn a_separately_signed_dissent_is_attached_only_to_the_disputed_image() {
    let env = TestEnv::start();
    let image = env.push("app", "amd64", "hello");
    env.push("lie", "amd64", "other");
    let mut arguments =
        vec!["attest", "", "--platform", AMD64.1, "--key", "github.key", "--builder", "github"];
    let reference = env.reference("lie");
    arguments[1] = &reference;
    arguments.extend(["--config-digest", &image.config_digest, "--record-dissent"]);
    arguments.extend(["--no-attach", "--vote-out", "dissent.json"]);
    arguments.extend(VOTE_OPTIONS);
    env.quorate(&arguments).exits(0);
    env.bed.registry.clear_requests();
    let attach = |image: &str| env.quorate(&["attest", image, "--votes", "dissent.json"]);
    attach(&env.reference("app")).exits(1).fails_with("(other-manifest): it is for");
    assert!(env.bed.registry.writes().is_empty());
    attach(&reference).exits(0);
    // The image was incomplete when the dissent was signed. Now nothing is left to dispute.
    let whole = env.reference("app");
    arguments[1] = &whole;
    env.bed.registry.add_fault(Fault::status(404).method("GET").path("/blobs/"));
    env.quorate(&arguments).exits(0);
    env.bed.registry.clear_faults();
    env.bed.registry.clear_requests();
    env.quorate(&["attest", &whole, "--votes", "dissent.json"]).exits(1).fails_with("(nothing-disputed)");
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn a_bundle_is_attached_and_written_to_a_file() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let kept = ["--vote-out", "kept.json", "-o", "json"];
    let attested = env.attest(&release, "github", AMD64.1, &kept).exits(0).json();
    let bundle = fs::read(env.path("kept.json")).unwrap();
    assert_eq!(quorate_bed::image::digest(&bundle), attested["bundle"].as_str().unwrap());
    // This is the first entry of the log. Zero and empty fields are written,
    // because some readers require them.
    let written: Value = serde_json::from_slice(&bundle).unwrap();
    let entry = &written["verificationMaterial"]["tlogEntries"][0];
    assert_eq!((&entry["logIndex"], &entry["inclusionProof"]["logIndex"]), (&json!("0"), &json!("0")));
    assert_eq!(entry["inclusionProof"]["hashes"], json!([]));
    // An existing vote is written to the file, too. A registry error does not lose the bundle.
    fs::remove_file(env.path("kept.json")).unwrap();
    env.attest(&release, "github", AMD64.1, &kept).exits(0);
    assert_eq!(fs::read(env.path("kept.json")).unwrap(), bundle);
    env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    env.attest(&release, "garnix", AMD64.1, &["--vote-out", "lost.json"]).exits(3);
    env.bed.registry.clear_faults();
    env.quorate(&["attest", &release.reference, "--votes", "lost.json"]).exits(0);
    env.quorate(&["attest", &release.reference, "--no-attach"]).exits(2).fails_with("--vote-out");
}

#[test]
fn a_file_that_cannot_be_written_loses_no_signature() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.registry.clear_requests();
    for path in [".", "absent/bundle.json"] {
        let run = env.attest(&release, "github", AMD64.1, &["--vote-out", path]).exits(2);
        run.fails_with("`--vote-out` cannot be written");
    }
    assert_eq!((env.bed.log.size(), env.bed.registry.requests().len()), (0, 0), "no request is sent");
    // A full disk is only noticed after the vote was signed.
    if Path::new("/dev/full").exists() {
        env.attest(&release, "github", AMD64.1, &["--vote-out", "/dev/full"])
            .exits(3)
            .fails_with("cannot write the bundle to `/dev/full`");
    } else {
        quorate_support::print_notice("this system has no `/dev/full`, so a full disk is not tested");
        env.attest(&release, "github", AMD64.1, &[]).exits(0);
    }
    env.attest(&release, "github", AMD64.1, &["--vote-out", "kept.json"]).exits(0);
    assert_eq!(env.bed.log.size(), 1, "it was attached, and found there");
    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(quorate_support::describe_cell(&report, "linux/amd64", "github"), "counted");
    let kept = env.quorate(&["attest", &release.reference, "--votes", "kept.json", "-o", "json"]);
    assert_eq!(kept.exits(0).json()["outcome"], "already");
    // If the bundle can be stored in neither place, the error names both.
    if Path::new("/dev/full").exists() {
        env.bed.registry.add_fault(Fault::status(403).method("PUT"));
        let lost = env.attest(&release, "garnix", AMD64.1, &["--vote-out", "/dev/full"]).exits(3);
        let lost = lost.fails_with("the bundle is not attached nor written to `/dev/full`");
        assert!(lost.stderr.contains("registry-denied") && lost.stderr.contains("completes the signed vote"));
        env.bed.registry.clear_faults();
        env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    }
}

#[test]
fn an_unreadable_timestamp_leads_to_the_documentation() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.registry.clear_requests();
    let stranger = Tsa::start();
    let run = env.attest(&release, "github", AMD64.1, &["--tsa-url", &stranger.url()]).exits(3);
    run.shows(snapbox::str![[r#"
--- stderr
error: the new signature does not verify (timestamp-invalid): invalid RFC 3161 timestamp: TSA timestamp verification failed: invalid timestamp signature: CMS signer does not match any trusted TSA certificate

hint: the trusted root must name the timestamp authority, with a certificate that has not expired. The authority must sign with ECDSA P-256 or P-384
--- exit code 3

"#]]);
    assert_eq!(env.bed.log.size(), 0, "a vote that verifiers refuse is not logged");
    assert!(env.bed.registry.writes().is_empty());
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
}

/// Each entry of a log must belong to a vote: `monitor` reports the others.
#[test]
fn nothing_is_logged_without_a_timestamp() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.tsa.add_fault(Fault::status(500));
    let failed = env.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(3).fails_with("answered 500");
    assert_eq!(env.bed.log.size(), 0);
    let (failed, message) = (failed.json(), Value::String(String::new()));
    assert!(failed.get("message").is_some_and(|found| *found != message), "{failed}");
    env.bed.tsa.clear_faults();
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(env.bed.log.size(), 1);
}

#[test]
fn an_unfinished_vote_is_completed_without_a_new_signature() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let kept = || fs::read_dir(env.path(".local/state/quorate/unattached")).map_or(0, Iterator::count);
    let attest = |builder: &str| env.attest(&release, builder, AMD64.1, &["-o", "json"]);
    // The log has the entry, but each response is lost.
    env.bed
        .log
        .add_fault(Fault::new(FaultAction::AfterWriteStatus(CannedResponse::status(500))).method("POST"));
    let cut = attest("github").exits(3).fails_with("answered 500");
    assert!(cut.stderr.contains("the same command completes the signed vote"), "{}", cut.stderr);
    assert_eq!((env.bed.log.size(), kept()), (1, 1));
    env.bed.log.clear_faults();
    let done = attest("github").exits(0).json();
    assert_eq!((env.bed.log.size(), kept()), (1, 0));
    assert_eq!((&done["message"], &done["logIndex"]), (&cut.json()["message"], &0.into()));
    // The registry refuses the vote.
    env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    let denied = attest("garnix").exits(3).fails_with("registry-denied").json();
    env.bed.registry.clear_faults();
    assert_eq!((env.bed.log.size(), kept()), (2, 1));
    let done = attest("garnix").exits(0).json();
    assert_eq!((env.bed.log.size(), kept()), (2, 0));
    assert_eq!(done["message"], denied["message"]);
    let verified = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    for builder in ["github", "garnix"] {
        assert_eq!(quorate_support::describe_cell(&verified, "linux/amd64", builder), "counted");
    }
    // A changed file is not attached as a vote.
    env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    attest("basement").exits(3);
    env.bed.registry.clear_faults();
    let folder = env.path(".local/state/quorate/unattached");
    let file = fs::read_dir(&folder).unwrap().next().unwrap().unwrap().path();
    let mut bundle: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let signature = &mut bundle["dsseEnvelope"]["signatures"][0]["sig"];
    let mut bytes = STANDARD.decode(signature.as_str().unwrap()).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    *signature = STANDARD.encode(bytes).into();
    fs::write(&file, bundle.to_string()).unwrap();
    attest("basement").exits(0);
    assert_eq!((env.bed.log.size(), kept()), (4, 0));
}

/// Each CI job runs on a new machine.
#[test]
fn a_saved_bundle_is_completed_on_another_machine() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let attest = || env.attest(&release, "github", AMD64.1, &["--vote-out", "vote.json"]);
    env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    attest().exits(3);
    env.bed.registry.clear_faults();
    fs::remove_dir_all(env.path(".local")).unwrap();
    attest().exits(0);
    assert_eq!(env.bed.log.size(), 1);
}

#[test]
fn a_bundle_without_its_log_entry_is_completed_on_another_machine() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let attest = || env.attest(&release, "github", AMD64.1, &["--vote-out", "vote.json"]);
    env.bed.log.add_fault(Fault::status(500));
    attest().exits(3);
    env.bed.log.clear_faults();
    fs::remove_dir_all(env.path(".local")).unwrap();
    // A new signature would need a new timestamp.
    env.bed.tsa.add_fault(Fault::status(500));
    attest().exits(0);
    assert_eq!(env.bed.log.size(), 1);
}

#[test]
fn errors_of_a_gateway_are_retried_like_a_busy_service() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.log.add_fault(Fault::status(502).times(2));
    env.bed.log.add_fault(Fault::status(504).times(1));
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
}

#[test]
fn a_service_is_asked_again_after_status_500_but_not_after_501() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.log.add_fault(Fault::status(501).times(1));
    env.attest(&release, "github", AMD64.1, &[]).exits(3).fails_with("(service-server-error)");
    assert_eq!(env.bed.log.request_count(), 1);
    env.bed.log.add_fault(Fault::status(500).times(1));
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
}

#[test]
fn requests_to_a_busy_log_wait_as_long_as_retry_after_requires() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let busy =
        |seconds: &str| FaultAction::Status(CannedResponse::status(503).header("Retry-After", seconds));
    env.bed.log.add_fault(Fault::new(busy("1")).times(5));
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(env.bed.log.size(), 1);
    env.bed.log.add_fault(Fault::new(busy("3600")));
    let run = env.attest(&release, "garnix", AMD64.1, &[]).exits(3).fails_with("answered 503");
    assert!(run.stderr.contains("again after 3600 s"), "{}", run.stderr);
}

#[test]
fn errors_of_frozen_and_old_logs_name_the_next_step() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.log.freeze();
    let run = env.attest(&release, "github", AMD64.1, &[]).exits(3).fails_with("answered 405");
    assert!(run.stderr.contains("use the log that replaces it"), "{}", run.stderr);
    let old = RekorV1::start();
    let run = env.attest(&release, "github", AMD64.1, &["--rekor-url", &old.url()]).exits(3);
    assert!(run.fails_with("answered 404").stderr.contains("`--rekor-version 1`"));
}

#[test]
fn an_entry_without_a_log_id_gets_the_id_of_the_trusted_log() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.log.omit_log_id();
    env.attest_all(&release, &["github", "garnix"]);
    env.quorate(&["verify", &release.reference]).exits(0);

    let stranger = quorate_bed::RekorV2::start();
    stranger.omit_log_id();
    env.attest(&release, "basement", AMD64.1, &["--rekor-url", &stranger.url()]).exits(3);
}

#[test]
fn attest_warns_before_the_first_bundle_next_to_older_signatures() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let (amd64, arm64) = (&release.images[0], &release.images[1]);
    let older = format!("{}.sig", amd64.manifest_digest.replace(':', "-"));
    arm64.push(&env.host(), "acme/app", &older).unwrap();
    let warned = env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert!(warned.stderr.contains(&format!("warning: the tag `{older}`")), "{}", warned.stderr);
    // There is no warning if a bundle exists already, or if there are no such tags.
    for (builder, system) in [("garnix", AMD64.1), ("github", ARM64.1)] {
        let run = env.attest(&release, builder, system, &[]).exits(0);
        assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    }
    // An error is not reported as missing signatures.
    let second = env.assemble_candidate("git-2", "other");
    env.bed.registry.add_fault(Fault::status(403).path(".sig"));
    env.bed.registry.clear_requests();
    env.attest(&second, "github", AMD64.1, &[]).exits(3).fails_with("registry-denied");
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn an_old_vote_is_renewed_with_the_option() {
    let env = TestEnv::start().with_any_version();
    let aged = env.policy_text(1).replacen("quorum = 1\n", "quorum = 1\nmax_age = \"1h\"\n", 1);
    env.write_policy(aged);
    let release = env.assemble_candidate("git-1", "hello");
    let by_digest = format!("{}@{}", env.repository(), release.digest);
    let promote = ["promote", &by_digest, "--tag", "1.0.0", "-o", "json"];
    let two_hours_ago = std::time::SystemTime::now() - std::time::Duration::from_secs(7200);
    env.bed.tsa.set_time(Some(two_hours_ago));
    env.attest_all(&release, &["github"]);
    env.bed.tsa.set_time(None);
    let report = env.quorate(&promote).exits(1).json();
    assert_eq!(quorate_support::describe_cell(&report, "linux/amd64", "github"), "rejected too-old");
    // An equal vote is not signed again without `--again`.
    env.attest_all(&release, &["github"]);
    assert_eq!(env.bed.log.size(), 2);
    env.quorate(&promote).exits(1);
    env.attest_platforms(&release, "github", &["--again"]).exits(0);
    assert_eq!(env.bed.log.size(), 4);
    let report = env.quorate(&promote).exits(0).json();
    assert_eq!(quorate_support::describe_cell(&report, "linux/amd64", "github"), "counted");
}

#[test]
fn an_equal_bundle_is_attached_only_with_the_option() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        sign_separately(&env, &release, "github");
        env.attest_all(&release, &["github"]);
        let attach = |more: &[&str]| {
            env.bed.registry.clear_requests();
            let bundle = ["attest", &release.reference, "--votes", "github-x86_64-linux.json", "-o", "json"];
            let outcome = env.quorate(&[&bundle[..], more].concat()).exits(0).json()["outcome"].clone();
            (outcome, env.bed.registry.writes().is_empty())
        };
        assert_eq!(attach(&[]), ("already".into(), true));
        assert_eq!(attach(&["--again"]), ("attested".into(), false));
        assert_eq!(attach(&[]), ("already".into(), true));
    }
}

#[test]
fn options_can_be_inferred() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for (image, (architecture, _)) in release.images.iter().zip([AMD64, ARM64]) {
        env.write(&format!("result-{architecture}"), image.docker_archive());
    }
    let here = ["--commit", COMMIT, "--sequence", "1763700000"];
    // The system comes from the image, and the builder from the policy, by its key.
    let whole = ["attest", &release.reference, "--key", "garnix.key", "--result", "result-amd64"];
    let run = env.quorate_with(&[&whole[..], &here].concat(), &[("CI", "")]).exits(0);
    let notes: Vec<&str> = run.stderr.lines().filter(|line| line.starts_with("note: ")).collect();
    assert_eq!(notes, ["note: using builder garnix, platform linux/amd64"]);
    let both = ["attest", &release.reference, "--key", "github.key", "--result", "result-amd64"];
    let both = [&both[..], &["--result", "result-arm64"], &here].concat();
    let run = env.quorate_with(&both, &[("CI", "")]).exits(0);
    run.fits_screen().shows(snapbox::str![[r#"
--- stdout
✓ attested server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  linux/arm64  sha256:bbbbbbbbbbbb…
  builder github, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entries 1, 2
--- stderr
note: using builder github, platform linux/amd64 and linux/arm64
--- exit code 0

"#]]);
    let in_job = |more: &[&str]| env.quorate_with(&[&both[..], more].concat(), &[("CI", "true")]).exits(0);
    in_job(&[]).notes("using builder github");
    in_job(&["--builder", "basement"]).notes("will not count this vote").notes("(builder-claim)");

    env.quorate(&["key", "generate", "new.key"]).exits(0);
    let unknown =
        [&["attest", &release.reference, "--key", "new.key", "--result", "result-amd64"][..], &here];
    env.quorate(&unknown.concat()).exits(2).shows(snapbox::str![[r#"
--- stderr
error: the policy has no builder with this key (signer-unknown)

hint: use the key that the policy lists for your builder, or push the policy with your new key to the default branch. To vote as a new builder, add `--builder NAME`. `quorate policy add-builder` adds it to the policy (if the policy is already changed, push and fetch it)
--- exit code 2

"#]]);

    let row = |report: &Value| [0, 1].map(|at| report["platforms"][at]["have"].as_u64());
    let found = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(row(&found), [Some(2), Some(1)]);
}

#[test]
fn attest_warns_about_a_vote_that_cannot_count() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |builder: &str, key: &str, more: &[&str]| {
        let config = release.images[0].config_digest.as_str();
        let all = ["attest", &release.reference, "--builder", builder, "--key", key, "--platform", AMD64.1];
        let output =
            ["--config-digest", config, "--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1"];
        env.quorate(&[&all[..], &output, &["--no-infer"], more].concat()).exits(0).stderr
    };
    for (builder, key, reason) in
        [("garnx", "garnix.key", "builder-claim"), ("garnix", "github.key", "builder-claim")]
    {
        let warned = vote(builder, key, &[]);
        assert!(
            warned.contains(&format!("the policy will not count this vote on linux/amd64 ({reason})")),
            "{warned}"
        );
    }
    assert!(!vote("basement", "basement.key", &[]).contains("will not count"));
    let sources = "sources = [\"https://github.com/acme/app\"]\n";
    env.set_rules(sources);
    let warned = vote("github", "github.key", &["--source-uri", "git+https://github.com/acme/other"]);
    assert!(warned.contains("source-not-allowed"), "{warned}");
    let taken = vote("github", "github.key", &["--source-uri", "git+https://github.com/acme/app"]);
    assert!(!taken.contains("will not count"), "{taken}");

    env.attest_platforms(&release, "garnix", &[]).exits(0).fits_screen().shows(snapbox::str![[r#"
--- stdout
! signed, but this policy does not count the vote for server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  linux/arm64  sha256:bbbbbbbbbbbb…
  builder garnix, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entries 5, 6
--- stderr
warning: the policy will not count this vote on linux/amd64, linux/arm64 (source-missing): the vote has no `sourceUri`. Attest again with `--source-uri`
--- exit code 0

"#]]);
    env.write_policy(env.policy_text(2) + "revoked = \"compromised\"\n");
    env.attest_platforms(&release, "basement", &[]).exits(0).fits_screen().shows(snapbox::str![[r#"
--- stdout
! signed, but this policy does not count the vote for server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  linux/arm64  sha256:bbbbbbbbbbbb…
  builder basement, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entries 7, 8
--- stderr
warning: the policy will not count this vote on linux/amd64, linux/arm64 (key-compromised): The policy marks the builder's key or certificate identity as compromised.
Attest again with a new key or identity, once the policy lists it
--- exit code 0

"#]]);
}

#[test]
fn a_rejected_vote_is_not_shown_as_a_success() {
    const REJECTED: &str = "! signed, but this policy does not count the ";
    let env = TestEnv::start().with_rules("targets = ['app']\nrefs = ['refs/tags/*']");
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |options: &str| {
        env.attest(&release, "github", AMD64.1, &options.split(' ').collect::<Vec<_>>()).exits(0)
    };

    vote("--ref refs/tags/v1").shows(snapbox::str![[r#"
--- stdout
! signed, but this policy does not count the vote for server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  builder github, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entry 0
--- stderr
warning: the policy will not count this vote on linux/amd64 (target-missing): the vote has no `target`. Build one of the policy's `targets`, and attest that build with `--target`
--- exit code 0

"#]]);
    assert!(
        vote("--ref refs/tags/v1").stdout.starts_with("! already signed, but this policy does not count")
    );
    assert_eq!(vote("--ref refs/tags/v2 -o json").json()["outcome"], "attested");

    for (options, reason) in [
        ("--ref refs/heads/main --target app", "(ref-not-allowed)"),
        ("--ref refs/tags/v3 --target app --transparency none", "(log-missing)"),
        ("--ref refs/tags/v1 --target debug --no-attach --vote-out vote.json", "(target-not-allowed)"),
    ] {
        let run = vote(options).notes(reason);
        assert!(run.stdout.starts_with(REJECTED), "{}", run.stdout);
        assert!(!run.stderr.contains("--ref") && !run.stderr.contains("--target"), "{}", run.stderr);
    }
    let attached = env.quorate(&["attest", &release.reference, "--votes", "vote.json"]).exits(0);
    assert!(attached.notes("(target-not-allowed)").stdout.starts_with(REJECTED));

    assert!(vote("--ref refs/tags/v1 --target app").stdout.starts_with("✓ attested"));
    env.add_rules("min_sequence = 4000000000");
    assert!(vote("--ref refs/tags/v4 --target app").notes("(sequence-too-low)").stdout.starts_with(REJECTED));
}

#[test]
fn a_vote_with_the_address_of_an_ssh_alias_is_told_its_option() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |builder: &str, source: &str| {
        env.attest_platforms(&release, builder, &["--source-uri", source]).exits(0)
    };

    vote("github", "git+https://github.com/acme/app");
    vote("garnix", "git+https://github-work/acme/app")
        .notes("attest again with the project's `--source-uri`");
    vote("garnix", "git+https://github.com/acme/app");
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_later_commit_gets_no_vote_for_the_git_tag() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-v1.4.0", "hello");
    env.write("image.tar", release.images[0].docker_archive());
    let git = |command: &str| run_git(env.folder(), &command.split(' ').collect::<Vec<_>>());
    git("init -q -b main");
    git("commit -q --allow-empty --date 2025-11-21T04:40:00Z -m release");
    git("tag v1.4.0");
    git("commit -q --allow-empty --date 2025-11-21T04:40:00Z -m policy");

    // With one stream, the snapshot has the order of a terminal.
    let line =
        format!("quorate attest {} --key github.key --result image.tar --ref v1.4.0 2>&1", release.reference);
    let vote = || ProgramOutput::from_command(&mut env.example_command(&line));
    vote().exits(2).fits_screen().shows(snapbox::str![[r#"
--- stdout
error: in the checkout, refs/tags/v1.4.0 names the commit 4558b4b0faa7, but the vote is for 901740c65cac

hint: run `git checkout v1.4.0`, and build and attest again. If you mean to vote for this commit, state it with `--commit`
--- exit code 2

"#]]);

    assert_eq!(env.bed.log.size(), 0);

    // A release bot states its commit, and a branch may have moved since the build.
    let head = git("rev-parse HEAD");
    git("branch moved v1.4.0");
    let by_digest = format!("{}@{}", env.repository(), release.digest);
    let vote_with = |image: &str, more: &[&str]| {
        env.quorate(&[&["attest", image, "--key=garnix.key", "--result=image.tar"], more].concat())
    };
    vote_with(&by_digest, &["--ref=v1.4.0"]).exits(2).notes("refs/tags/v1.4.0 names the commit");
    vote_with(&release.reference, &["--ref=v1.4.0", "--commit", &head]).exits(0);
    vote_with(&by_digest, &["--ref=refs/heads/moved"])
        .exits(0)
        .notes("warning: in the checkout, refs/heads/moved");

    git("checkout -q v1.4.0");
    vote().exits(0).shows(snapbox::str![[r#"
--- stdout
note: using policy quorate.toml, builder github, platform linux/amd64, commit 4558b4b0faa7, ref refs/tags/v1.4.0, sequence 1763700000
✓ attested server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  builder github, commit 4558b4b0faa7 of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entry 2
--- exit code 0

"#]]);
}

#[test]
fn the_commit_in_the_tag_of_a_platform_is_compared_with_the_vote() {
    let env = TestEnv::start();
    let vote = |commit: &str, suffix: &str| {
        let tag = format!("git-{commit:.7}-{suffix}");
        let image = env.push(&tag, "amd64", "hello");
        env.attest_as(&env.reference(&tag), "github", AMD64.1, &image.config_digest, &[]).exits(0)
    };

    assert_eq!(vote(COMMIT, "amd64").stderr, "");
    vote(OTHER_COMMIT, "x86_64-linux").notes("names the commit");
    vote(OTHER_COMMIT, "amd64").shows(snapbox::str![[r#"
--- stdout
= already attested server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  builder github, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entry 0
--- stderr
warning: the tag `git-00aa2d9-amd64` names the commit 00aa2d9, but the vote is for 5f1c2d9e8b7a. Run `git checkout 00aa2d9`, and build and attest again
--- exit code 0

"#]]);
}

#[test]
fn the_image_can_be_named_by_the_metadata_of_its_build() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let image = &release.images[0];
    let attest = |builder: &str, file: &str| {
        let key = format!("{builder}.key");
        let given = ["--builder", builder, "--key", &key, "--platform", AMD64.1, "--build-metadata", file];
        let of = ["--commit", COMMIT, "--sequence", "1763700000"];
        env.quorate(&[&["attest", &release.reference], &given[..], &of].concat())
    };
    // The files of `--iidfile` (buildah, podman, docker) and `--metadata-file` (buildx).
    env.write("id", &image.config_digest);
    attest("github", "id").exits(0);
    let index =
        |name: &str| format!(r#"{{"containerimage.digest":"{}","image.name":"{name}"}}"#, release.digest);
    env.write("metadata.json", index(&env.repository()));
    attest("garnix", "metadata.json")
        .exits(2)
        .fails_with("only names the image in the repository of the release");
    // The image that the builder pushed is read from its own repository.
    let elsewhere = format!("{}/garnix/app", env.host());
    let place = image.push(&env.host(), "garnix/app", "1").unwrap();
    let named = format!(r#"{{"containerimage.digest":"{place}","image.name":"{elsewhere}:1"}}"#);
    env.write("metadata.json", named);
    attest("garnix", "metadata.json").exits(0);
    env.write("id", quorate_support::build_image("amd64", "something else").config_digest);
    attest("basement", "id").exits(1).fails_with("config-differs");
    let judged = env.quorate(&["verify", &release.reference, "--platform", "linux/amd64"]);
    assert!(judged.exits(0).stdout.contains("✓ approved"), "the files differ, and the images do not");

    // A repeated job of buildx has other metadata, and signs nothing again.
    let rerun = format!(
        r#"{{"buildx.build.ref":"b/b0/2","containerimage.config.digest":"{}"}}"#,
        image.config_digest
    );
    env.write("metadata.json", rerun);
    env.bed.registry.clear_requests();
    attest("garnix", "metadata.json").exits(0);
    assert!(env.bed.registry.writes().is_empty());
    // The narHash is that of the image ID in a file, or the given one.
    env.write("id", &image.config_digest);
    let hash_of = |file: &str| env.quorate(&["nar-hash", file]).exits(0).stdout.trim().to_owned();
    let predicate =
        ["predicate", "--builder", "github", "--platform", AMD64.1, "--build-metadata", "metadata.json"];
    let of = ["--commit", COMMIT, "--sequence", "1763700000"];
    let stated = |more: &[&str]| env.quorate(&[&predicate[..], &of, more].concat()).exits(0).stdout;
    assert!(stated(&[]).contains(&hash_of("id")));
    let of_the_file = hash_of("metadata.json");
    assert!(stated(&["--nar-hash", &of_the_file]).contains(&of_the_file));
}
