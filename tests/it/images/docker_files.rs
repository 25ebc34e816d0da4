//! The files of Docker with the containerd image store: `docker save` and `--iidfile`.

use std::collections::BTreeMap;
use std::fs;

use quorate_bed::image::{self, Image};
use quorate_support::{COMMIT, ProgramOutput, TestEnv, build_image};
use quorate_types::oci::media_type;
use quorate_types::reason::ImageFaultCode;
use serde_json::{Value, json};

type ArchiveFiles = BTreeMap<String, Vec<u8>>;

fn blob_path(digest: &str) -> String {
    format!("blobs/{}", digest.replace(':', "/"))
}

/// The files of a `docker save`. Its layout has all images, and `manifest.json` only the first one.
fn list_saved_files(images: &[&Image]) -> ArchiveFiles {
    let mut files = ArchiveFiles::new();
    let mut add = |kind: &str, bytes: &[u8]| {
        files.insert(blob_path(&image::digest(bytes)), bytes.to_vec());
        json!({ "mediaType": kind, "digest": image::digest(bytes), "size": bytes.len() })
    };

    let mut children = Vec::new();
    for image in images {
        add(image.layer_media_type, &image.layer);
        add(media_type::CONFIG, &image.config);
        let config: Value = serde_json::from_slice(&image.config).unwrap();
        let mut child = add(media_type::MANIFEST, &image.manifest);
        child["platform"] = json!({ "os": "linux", "architecture": config["architecture"] });
        children.push(child);
    }
    let index = json!({ "schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": children });
    let mut named = add(media_type::INDEX, index.to_string().as_bytes());
    named["annotations"] = json!({ "io.containerd.image.name": "docker.io/library/app:1" });

    let (config, layer) = (blob_path(&images[0].config_digest), blob_path(&images[0].layer_digest));
    for (name, document) in [
        ("oci-layout", json!({ "imageLayoutVersion": "1.0.0" })),
        ("index.json", json!({ "schemaVersion": 2, "manifests": [named] })),
        ("manifest.json", json!([{ "Config": config, "RepoTags": ["app:1"], "Layers": [layer] }])),
    ] {
        files.insert(name.to_owned(), document.to_string().into_bytes());
    }
    files
}

fn write_archive(env: &TestEnv, name: &str, files: &ArchiveFiles) {
    let entries: Vec<_> = files.iter().map(|(path, content)| (&**path, &**content, 0o644)).collect();
    env.write(name, image::build_archive(&entries));
}

/// Each compared platform, and whether its images are the same.
fn compare(env: &TestEnv, one: &str, other: &str, code: i32) -> Value {
    let report = env.quorate(&["compare", one, other, "-o", "json"]).exits(code).json();
    report["platforms"].as_array().unwrap().iter().map(|row| json!([row["platform"], row["same"]])).collect()
}

#[test]
fn compare_reads_each_platform_of_an_archive() {
    let env = TestEnv::start();
    let amd64 = build_image("amd64", "same").gzip(6);
    for name in ["one", "two"] {
        let files = list_saved_files(&[&amd64, &build_image("arm64", name).gzip(6)]);
        write_archive(&env, &format!("{name}.tar"), &files);
        fs::create_dir_all(env.path(name).join("blobs/sha256")).unwrap();
        for (path, content) in &files {
            env.write(&format!("{name}/{path}"), content);
        }
    }

    for form in ["NAME.tar", "docker-archive:NAME.tar:app:1", "oci-archive:NAME.tar", "./NAME"] {
        let [one, two] = ["one", "two"].map(|name| form.replace("NAME", name));
        assert_eq!(compare(&env, &one, &two, 1), json!([["linux/amd64", true], ["linux/arm64", false]]));
        assert_eq!(compare(&env, &one, "one.tar", 0), json!([["linux/amd64", true], ["linux/arm64", true]]));
    }

    write_archive(&env, "twice.tar", &list_saved_files(&[&amd64, &build_image("amd64", "other")]));
    env.quorate(&["compare", "one.tar", "twice.tar"]).exits(2).fails_with("several images for linux/amd64");
}

#[test]
fn push_does_not_choose_among_further_images_for_one_platform() {
    let env = TestEnv::start();
    let images = [build_image("amd64", "one"), build_image("arm64", "one"), build_image("arm64", "two")];
    write_archive(&env, "save.tar", &list_saved_files(&images.each_ref()));

    let push = |platform| env.quorate(&["push", "save.tar", &env.repository(), "--platform", platform]);
    push("arm64").exits(2).fails_with("contains 2 images").notes("`docker-archive:PATH:NAME`");
    push("amd64").exits(0);
}

#[test]
fn a_platform_that_docker_has_not_pulled_is_left_out_but_a_damaged_one_is_not() {
    let env = TestEnv::start();
    let (amd64, arm64) = (build_image("amd64", "one").gzip(6), build_image("arm64", "two").gzip(6));
    let complete = list_saved_files(&[&amd64, &arm64]);

    for missing in [&arm64.manifest_digest, &arm64.config_digest, &arm64.layer_digest] {
        let mut files = complete.clone();
        files.remove(&blob_path(missing));
        write_archive(&env, "save.tar", &files);
        assert_eq!(compare(&env, "save.tar", "save.tar", 0), json!([["linux/amd64", true]]));

        let push = env.quorate(&["push", "save.tar", &env.repository(), "--platform", "arm64"]);
        push.exits(1).fails_with("platform-mismatch");
    }

    let mut files = complete;
    files.insert(blob_path(&arm64.layer_digest), amd64.layer.clone());
    write_archive(&env, "save.tar", &files);
    env.quorate(&["compare", "save.tar", "save.tar"]).exits(2).fails_with("the configuration states");
    env.quorate(&["push", "save.tar", &env.repository(), "--platform", "arm64"]).exits(2);
    env.quorate(&["push", "save.tar", &env.repository(), "--platform", "amd64"]).exits(0);
}

#[test]
fn push_gives_a_platform_the_same_digest_whichever_machine_has_saved_it() {
    let env = TestEnv::start();
    let (amd64, arm64) = (build_image("amd64", "hello"), build_image("arm64", "hello"));
    write_archive(&env, "on-amd64.tar", &list_saved_files(&[&amd64, &arm64]));
    write_archive(&env, "on-arm64.tar", &list_saved_files(&[&arm64, &amd64]));
    let push = |arguments: &[&str]| {
        let run = env.quorate(&[&["push"], arguments, &[&env.repository()]].concat()).exits(0);
        run.stdout.lines().next().unwrap().to_owned()
    };

    for (platform, image) in [("amd64", &amd64), ("arm64", &arm64)] {
        env.write("only.tar", image.docker_archive());
        let expected = push(&["only.tar"]);
        assert_eq!(push(&[&format!("on-{platform}.tar")]), expected);

        for archive in ["on-amd64.tar", "on-arm64.tar"] {
            assert_eq!(push(&[archive, "--platform", platform]), expected);
            let vote = ["predicate", "--builder", "github", "--commit", COMMIT, "--sequence", "1"];
            let stated = env.quorate(&[&vote[..], &["--result", archive, "--platform", platform]].concat());
            assert_eq!(stated.exits(0).json()["configDigest"], image.config_digest);
        }
    }
}

fn attest_image_id(env: &TestEnv, id: &str, more: &[&str]) -> ProgramOutput {
    env.write("iid", id);
    let image = env.reference("git-1");
    let signer = ["attest", &image, "--builder", "github", "--key", "github.key"];
    let build = ["--platform", "amd64", "--build-metadata", "iid", "--commit", COMMIT, "--sequence", "1"];
    env.quorate(&[&signer[..], &build, more].concat())
}

#[test]
fn an_image_id_that_is_a_manifest_or_index_signs_nothing() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let other_release = env.assemble_candidate("git-2", "other");
    let writes = env.bed.registry.writes().len();

    for id in [&release.digest, &release.images[0].manifest_digest, &other_release.digest] {
        for more in [&[][..], &["--record-dissent"]] {
            let error = attest_image_id(&env, id, more).exits(2).notes("`attest --digests FILE`").stderr;
            assert!(!error.contains("dissent") && !error.contains("config-differs"), "{error}");
        }
    }
    assert_eq!(env.bed.registry.writes().len(), writes);

    attest_image_id(&env, &release.images[0].config_digest, &[]).exits(0);
}

#[test]
fn a_tool_that_pushed_two_platforms_votes_with_its_digest_file() {
    let env = TestEnv::start().with_rules("agree = \"image\"");
    let release = env.assemble_candidate("git-1", "hello");
    // Jib writes the digest of the index as the image ID, and podman writes the ID of one platform.
    attest_image_id(&env, &release.digest, &[]).shows(snapbox::str![[r#"
--- stderr
error: `iid` does not contain the digest of the built configuration
  caused by: it only names the image in the repository of the release, and anyone could read that

hint: only if this job has built and pushed the image, use `attest --digests FILE` instead of `--build-metadata`, with the digest that your tool has reported for its push. Any other builder saves the image of its own build, and uses `--result`
--- exit code 2

"#]]);
    attest_image_id(&env, &release.images[1].config_digest, &[]).shows(snapbox::str![[r#"
--- stderr
error: the configuration that is given for linux/amd64 belongs to an image for linux/arm64

hint: give each platform the result of its own build. Some tools write one image ID for all platforms. In that case, and only if this job has built and pushed the image, use `attest --digests FILE` instead of `--build-metadata`, with the digest that your tool has reported for its push. Any other builder saves the image of its own build, and uses `--result`
--- exit code 2

"#]]);

    env.write("pushed.digest", &release.digest);
    let signer = ["attest", &release.reference, "--builder", "github", "--key", "github.key"];
    let build = ["--digests", "pushed.digest", "--commit", COMMIT, "--sequence", "1", "-o", "json"];
    let voted = env.quorate(&[&signer[..], &build].concat()).exits(0).json();
    assert_eq!(voted["builds"].as_array().unwrap().len(), 2, "{voted}");
}

#[test]
fn another_image_id_differs_and_may_be_an_index_that_was_not_pushed() {
    let env = TestEnv::start();
    env.assemble_candidate("git-1", "hello");
    let pushed_config = env.push("other", "amd64", "other").config_digest;

    for id in [&image::digest(b"not pushed"), &pushed_config] {
        let refused = attest_image_id(&env, id, &[]).exits(1).notes("config-differs");
        refused.notes("only if this job has built and pushed").notes("--record-dissent");
    }
    attest_image_id(&env, &pushed_config, &[]).shows(snapbox::str![[r#"
--- stdout
✗ config-differs on linux/amd64: pushed sha256:aaaaaaaaaaaa…
  this build has the configuration digest sha256:bbbbbbbbbbbb…, the pushed image
    sha256:cccccccccccc…
--- stderr
error: the build differs from the pushed image (config-differs) on linux/amd64

hint: an image ID also differs if it is of an index or another platform, or if the push has converted the image. So only if this job has built and pushed the image, use `attest --digests FILE` instead of `--build-metadata`, with the digest that your tool has reported for its push. Any other builder saves the image of its own build, and uses `--result`.
Otherwise, check that you built the same commit, without changed files. If the difference stays, `--record-dissent` signs a dissent, which blocks the release
--- exit code 1

"#]]);

    let dissent = attest_image_id(&env, &pushed_config, &["--record-dissent"]).exits(0);
    assert!(dissent.stdout.contains("dissent recorded"), "{}", dissent.stdout);
}

#[test]
fn a_name_in_the_form_of_another_tool_gets_its_own_hint() {
    let env = TestEnv::start();
    for (source, hint) in [
        ("app:1", "`docker save -o image.tar app:1`"),
        ("ghcr.io/acme/app:1", "`docker save -o image.tar ghcr.io/acme/app:1`"),
        ("docker-daemon:app:1", "`docker save -o image.tar app:1`"),
        ("./result", "the build has written"),
        ("nix:result", "leave out `nix:`"),
    ] {
        env.quorate(&["push", source, &env.repository()]).exits(2).fails_with(hint);
    }
    env.quorate(&["predicate", "--result", "a,b"]).exits(2).fails_with("repeat the option");
}

#[test]
fn an_architecture_under_its_name_in_nix_gets_the_hint_for_the_build() {
    let env = TestEnv::start();
    let push = |architecture: &str| {
        env.write(
            "image.tar",
            Image::build("linux", architecture, None, &[("a", b"a", 0o644)]).docker_archive(),
        );
        env.quorate(&["push", "image.tar", &env.reference("git-1"), "--suffix", "arch"])
    };

    for (architecture, code) in [("aarch64", 1), ("x86_64", 2)] {
        let error = push(architecture).exits(code).notes(ImageFaultCode::PlatformUnknown.hint()).stderr;
        assert!(!error.contains("--platform"), "{error}");
    }
    push("arm").exits(1).notes("add `--platform`");
    push("arm64").exits(0);
}
