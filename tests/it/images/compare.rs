//! `compare` with images in registries, layouts and archives.

use std::fs;

use quorate_bed::client;
use quorate_bed::image::{build_archive, layered_archive};
use quorate_support::{COMMIT, TestEnv, build_image};
use serde_json::{Value, json};

fn compare(env: &TestEnv, one: &str, other: &str, code: i32) -> Value {
    env.quorate(&["compare", one, other, "-o", "json"]).exits(code).json()
}

#[test]
fn equal_images_are_equal_in_every_location() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let amd64 = &release.images[0];
    env.write("built.tar", amd64.docker_archive());
    let whole = format!("{}@{}", env.repository(), release.digest);
    assert_eq!(compare(&env, &release.reference, &whole, 0)["platforms"].as_array().unwrap().len(), 2);
    // A build is for one platform, so only that platform is compared.
    for (one, other) in
        [("built.tar", &*whole), (&whole, "./built.tar"), ("docker-archive:built.tar", &whole)]
    {
        let found = compare(&env, one, other, 0);
        assert_eq!(
            (&found["same"], found["platforms"].as_array().unwrap().len()),
            (&true.into(), 1),
            "{found}"
        );
        assert_eq!(found["platforms"][0]["platform"], "linux/amd64");
    }
    // Compressed, the image has another manifest.
    let packed = amd64.gzip(6);
    packed.push(&env.host(), "acme/app", "packed").unwrap();
    let found = compare(&env, &env.reference("packed"), "built.tar", 0);
    assert_eq!(found["platforms"][0]["cause"], "split-compression", "{found}");
    let text = env.quorate(&["compare", &env.reference("packed"), "built.tar"]).exits(0).stdout;
    assert!(
        text.starts_with("= linux/amd64  the images are the same") && text.contains("packed differently"),
        "{text}"
    );
}

#[test]
fn a_layer_that_a_runtime_reads_differently_is_never_harmless() {
    const END_BYTES: usize = 1024;

    let env = TestEnv::start();
    let without_end = |files| {
        let mut archive = build_archive(files);
        archive.truncate(archive.len() - END_BYTES);
        archive
    };
    let notes = without_end(&[("notes", b"text", 0o644)]);
    let program = without_end(&[("app", b"other", 0o755)]);
    let compare_with = |parts: &[&[u8]]| {
        env.write("built.tar", layered_archive(&[[&notes[..], &[0; END_BYTES]].concat()]).0);
        env.write("other.tar", layered_archive(&[parts.concat()]).0);
        env.quorate(&["compare", "built.tar", "other.tar"])
    };

    // Go also reads a last file that lacks its padding.
    let unpadded = compare_with(&[&notes, &program[..512 + "other".len()]]).exits(1);
    assert!(
        unpadded.stdout.contains("unexplained") && unpadded.stdout.contains("app"),
        "{}",
        unpadded.stdout
    );

    let hidden = compare_with(&[&notes, &[0; 512], &program]).exits(3);
    hidden.fails_with("the layer 1 cannot be compared").notes("data follows a single block of zeros");

    let longer = compare_with(&[&notes, &[0; 4 * END_BYTES]]).exits(1);
    assert!(!longer.stdout.contains("unexplained"), "{}", longer.stdout);
}

#[test]
fn a_forged_layer_is_not_another_compression() {
    let env = TestEnv::start();
    let (image, other) = (build_image("amd64", "hello"), build_image("amd64", "forged").gzip(6));
    env.write("built.tar", image.docker_archive());
    let forged = env.reference("forged");
    for (layer, cause) in [(other.layer, "split-files"), (b"no gzip".to_vec(), "split-unknown")] {
        image.with_layer(layer, other.layer_media_type).push(&env.host(), "acme/app", "forged").unwrap();
        for (one, other) in [(&*forged, "built.tar"), ("built.tar", &forged)] {
            assert_eq!(compare(&env, one, other, 1)["platforms"][0]["cause"], cause);
        }
    }
}

#[test]
fn the_first_difference_is_named() {
    let env = TestEnv::start();
    let (one, other) = (build_image("amd64", "hello"), build_image("amd64", "hallo"));
    env.write("one.tar", one.docker_archive());
    env.write("other.tar", other.docker_archive());
    let found = compare(&env, "one.tar", "other.tar", 1);
    let platform = &found["platforms"][0];
    assert_eq!((&found["same"], &platform["cause"]), (&false.into(), &"split-files".into()));
    let last = platform["differences"].as_array().unwrap().last().unwrap();
    assert!(last["at"].as_str().unwrap().starts_with("layer 1 of 1: message"), "{last}");
    for (name, code, says) in [
        ("absent.tar", 2, "absent.tar"),
        (&*env.reference("absent"), 2, "there is no image"),
        ("./", 2, "./"),
    ] {
        let run = env.quorate(&["compare", "one.tar", name]).exits(code);
        assert!(run.stderr.contains(says), "{}", run.stderr);
    }
    fs::write(env.path("none.tar"), "no archive").unwrap();
    env.quorate(&["compare", "one.tar", "none.tar"]).exits(2).fails_with("none.tar");
}

/// Two images that cannot be read do not count as equal.
#[test]
fn an_index_without_its_images_cannot_be_compared() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.quorate(&["assemble", "oci:whole", &release.reference]).exits(0);
    compare(&env, "oci:whole", "oci:whole", 0);
    let hex = release.images[0].manifest_digest.trim_start_matches("sha256:");
    fs::remove_file(env.path("whole/blobs/sha256").join(hex)).unwrap();
    env.quorate(&["compare", "oci:whole", "oci:whole"]).exits(2).fails_with("which is missing");
    let kind = "application/vnd.oci.image.index.v1+json";
    let empty = format!(r#"{{"schemaVersion":2,"mediaType":"{kind}","manifests":[]}}"#);
    assert_eq!(client::put_manifest(&env.host(), "acme/app", "empty", kind, empty.as_bytes()).unwrap(), 201);
    let empty = env.reference("empty");
    env.quorate(&["compare", &empty, &empty]).exits(2).fails_with("contains no image");
}

#[test]
fn all_layers_are_grouped_by_cause_and_unexplained_programs_come_first() {
    let env = TestEnv::start();
    for (name, content) in [("one.tar", b"1"), ("other.tar", b"2")] {
        let lower = build_archive(&[
            ("data\u{1b}[2J\n≠ x", content, 0o644),
            ("root/.npm/_logs/debug.log", content, 0o644),
        ]);
        env.write(name, layered_archive(&[lower, build_archive(&[("var/log/helper", content, 0o755)])]).0);
    }
    let found = compare(&env, "one.tar", "other.tar", 1);
    let groups = found["platforms"][0]["causes"].as_array().unwrap().iter();
    let groups: Value =
        groups.map(|one| json!([one["cause"], one["layer"], one["programs"], one["fixes"]])).collect();
    let fix = json!({ "action": "append-to-step", "line": "&& rm -rf /root/.npm" });
    assert_eq!(
        groups,
        json!([["unexplained", 2, 1, []], ["unexplained", 1, 0, []], ["cache-files", 1, 0, [fix]]])
    );
    let text = env.quorate(&["compare", "one.tar", "other.tar"]).exits(1).stdout;
    let headings: Vec<&str> =
        text.lines().filter_map(|line| line.trim_start().strip_prefix("≠ ")).skip(1).collect();
    let expected = [
        "unexplained  layer 2 of 2: var/log/helper (program)",
        "unexplained  layer 1 of 2: data[2J ≠ x",
        "cache-files  1 file in layer 1 of 2",
    ];
    assert_eq!(headings, expected);
    assert!(
        text.contains("hint:") && text.trim_end().ends_with("append to this step: && rm -rf /root/.npm"),
        "{text}"
    );
}

#[test]
fn each_image_of_a_repeated_platform_is_compared() {
    let env = TestEnv::start();
    let push_index = |tag: &str, messages: [&str; 2]| {
        let manifests = messages.map(|message| {
            let image = build_image("amd64", message);
            image.push(&env.host(), "acme/app", message).unwrap();
            json!({ "mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": image.manifest_digest, "size": image.manifest.len() })
        });
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({ "schemaVersion": 2, "mediaType": kind, "manifests": manifests }).to_string();
        assert_eq!(client::put_manifest(&env.host(), "acme/app", tag, kind, index.as_bytes()).unwrap(), 201);
        env.reference(tag)
    };
    let (one, other) = (push_index("one", ["good", "last"]), push_index("other", ["evil", "last"]));
    compare(&env, &one, &one, 0);
    compare(&env, &one, &other, 1);
    compare(&env, &env.reference("last"), &other, 1);
}

#[test]
fn each_command_gives_the_fix_for_the_tool_that_has_built_the_image() {
    let env = TestEnv::start();
    let write_image = |path: &str, key: &[u8]| {
        fs::create_dir_all(env.path(path).parent().unwrap()).unwrap();
        env.write(path, layered_archive(&[build_archive(&[("etc/ssh/ssh_host_rsa_key", key, 0o600)])]).0);
    };
    let pushed = env.reference("git-1-amd64");
    write_image("first.tar", b"1");
    env.quorate(&["push", "first.tar", &pushed]).exits(0);

    // The three results are the same image. Only their places show that Nix has built two of them.
    let store_path = format!("nix/store/{}-image.tar", "a".repeat(32));
    for path in ["second.tar", &store_path, "rebuilt/out/result"] {
        write_image(path, b"2");
    }
    std::os::unix::fs::symlink(&store_path, env.path("result")).unwrap();
    env.write("rebuilt/flake", "");

    for (result, action, line) in [
        ("second.tar", "append-to-step", "&& rm -rf /etc/ssh/ssh_host_*"),
        ("result", "append-to-build-script", "rm -rf ./etc/ssh/ssh_host_*"),
        ("rebuilt/out/result", "append-to-build-script", "rm -rf ./etc/ssh/ssh_host_*"),
    ] {
        let causes = &compare(&env, &pushed, result, 1)["platforms"][0]["causes"];
        assert_eq!(causes[0]["fixes"], json!([{ "action": action, "line": line }]), "{result}");

        let vote = ["attest", &pushed, "--result", result, "--key", "github.key", "-o", "json"];
        let refused = env.quorate(&[&vote[..], &["--commit", COMMIT, "--sequence", "1"]].concat());
        assert_eq!(&refused.exits(1).json()["comparison"]["causes"], causes);
    }

    env.quorate(&["compare", &pushed, "second.tar"]).shows(snapbox::str![[r#"
--- stdout
≠ linux/amd64  split-files: A file has different content, or exists on one side
  only.
  ≠ generated-keys  1 file in layer 1 of 1
      The build generated a key. All containers would share it. Once it is
      removed, each container must create its own key when it starts. This is a
      hint: only the paths were checked.
      - etc/ssh/ssh_host_rsa_key
      append to this step: && rm -rf /etc/ssh/ssh_host_*
--- stderr
error: the images differ

hint: remove the causes, and compare again; `quorate explain CODE` describes a cause
--- exit code 1

"#]]);
}

#[test]
fn an_archive_whose_layer_has_other_content_is_never_equal() {
    let env = TestEnv::start();
    // The first read of an archive skips a layer of this size.
    let (mut archive, _) = layered_archive(&[build_archive(&[("app", &vec![7; 200_000], 0o755)])]);
    env.write("built.tar", &archive);
    archive[100_000] ^= 1;
    env.write("changed.tar", &archive);

    compare(&env, "built.tar", "built.tar", 0);
    for [one, other] in [["built.tar", "changed.tar"], ["changed.tar", "built.tar"]] {
        env.quorate(&["compare", one, other])
            .exits(2)
            .fails_with("the image in `changed.tar` cannot be used");
    }
}

#[test]
fn another_revision_label_is_first_blamed_on_the_build_arguments() {
    let env = TestEnv::start();
    for (file, revision) in [("ci.tar", "unknown"), ("local.tar", COMMIT)] {
        let image = build_image("amd64", "hello");
        let mut config: Value = serde_json::from_slice(&image.config).unwrap();
        config["config"]["Labels"] = json!({ "org.opencontainers.image.revision": revision });
        env.write(file, image.with_config(config.to_string().into_bytes()).docker_archive());
    }
    env.quorate(&["compare", "ci.tar", "local.tar"]).shows(snapbox::str![[r#"
--- stdout
≠ linux/amd64  split-fields: Fields of the configuration or the manifest differ.
  ≠ version-stamp  1 field
      A label has another version or commit. First check that both builds have
      the same commit and the same build arguments. The output of `git describe`
      also depends on the tags and the depth of the checkout.
      - config/config/Labels/org.opencontainers.image.revision
          one   "unknown"
          other "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392"
      for `git describe`, check out on both machines with: git clone --depth 1 --no-tags --branch REF URL
--- stderr
error: the images differ

hint: remove the causes, and compare again; `quorate explain CODE` describes a cause
--- exit code 1

"#]]);
}
