//! `quorate push`: what is sent, what exists already, and what is refused before any write.

#![cfg(unix)]

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use quorate_bed::image::{self, Image};
use quorate_bed::{Fault, client};
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_storage::build_output::BuildOutput;
use quorate_storage::outgoing_image::{OutgoingImage, PrepareOptions};
use quorate_support::{AMD64, ARM64, COMMIT, TestEnv, build_image};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};

/// A store path, and the digest that nix2container printed for its layer.
const STORE_PATH: &str = "/nix/store/adsqalsl9zr9d29a0pzzbshib0hv9nbl-root";
const LAYER: &str = "sha256:ffe521ae04a0f5b88ce85b2232414b6fca18c02a266571be888e05883e0e4fad";
const LAYER_SIZE: u64 = 3072;
/// The manifest of the image below, which follows from its JSON.
const MANIFEST: &str = "sha256:fab65e82017ea140075f8ca9e5d931de649be8973621519f02daac8290555913";
/// The compressed layer. Another compressor changes this digest: then mention
/// that in the notes of the release.
const COMPRESSED_LAYER: &str = "sha256:04ba75798100c48db8a2b715d09552297f5979cb1a90ab10e359ee7ff39770f1";

/// The manifest of `build("amd64", "hello")` with `--compress gzip` in the first release, af3bda1.
const FIRST_RELEASE_MANIFEST: &str =
    "sha256:4bad4e664ab8e97985d93c0d2d5978a374b38f6b9dfa00f02ce4dfbf96ede4ee";

/// The store path, in a store below the scratch folder.
struct NixStore<'a>(&'a TestEnv);

impl<'a> NixStore<'a> {
    fn new(env: &'a TestEnv) -> Self {
        let store = Self(env);
        let path = store.path();
        fs::create_dir_all(path.join("bin")).unwrap();
        fs::create_dir(path.join("tmp")).unwrap();
        symlink("/nix/store/wawf1mrkrycr69y1818vdazwkrpkcizr-app/bin/app", path.join("bin/app")).unwrap();
        store.set_mode(0o555);
        store
    }

    fn path(&self) -> std::path::PathBuf {
        self.0.path("root").join(STORE_PATH.trim_start_matches('/'))
    }

    fn set_mode(&self, bits: u32) {
        for folder in ["bin", "tmp", ""] {
            let _ = fs::set_permissions(self.path().join(folder), Permissions::from_mode(bits));
        }
    }

    /// Changes the files, and makes the folders read-only again, because their permissions are part of the layer.
    fn edit(&self, change: impl FnOnce() -> std::io::Result<()>) {
        self.set_mode(0o755);
        change().unwrap();
        self.set_mode(0o555);
    }
}

impl Drop for NixStore<'_> {
    /// The folder can only be removed with these permissions.
    fn drop(&mut self) {
        self.set_mode(0o755);
    }
}

/// The output of nix2container for one architecture.
fn image_json(architecture: &str) -> Value {
    json!({
        "version": 1,
        "image-config": {"Entrypoint": ["/bin/app"]},
        "layers": [{
            "digest": LAYER, "size": LAYER_SIZE, "diff_ids": LAYER,
            "paths": [{"path": STORE_PATH, "options": {
                "rewrite": {"regex": format!("^{STORE_PATH}"), "repl": ""},
                "perms": [{"regex": ".*/tmp", "mode": "1777", "uid": 7, "gid": 0, "uname": "", "gname": "g"}],
            }}],
            "mediatype": "application/vnd.oci.image.layer.v1.tar",
            "History": {"created_by": "nix2container"},
        }],
        "arch": architecture,
        "created": "0001-01-01T00:00:00Z",
    })
}

fn push_arguments(more: &[&str]) -> Vec<String> {
    let base = ["push", "result", "--store-root", "root", "-o", "json"];
    base.iter().chain(more).map(|word| (*word).to_owned()).collect()
}

fn run_push(env: &TestEnv, more: &[&str]) -> quorate_support::ProgramOutput {
    let words = push_arguments(more);
    env.quorate(&words.iter().map(String::as_str).collect::<Vec<_>>())
}

fn pushed_digest(document: &Value) -> String {
    document["image"]["digest"].as_str().unwrap().to_owned()
}

/// A blob of the repository.
fn fetch_blob(env: &TestEnv, repository: &str, digest: &str) -> Option<Vec<u8>> {
    let answer = client::get(&env.host(), &format!("/v2/{repository}/blobs/{digest}"), None).unwrap();
    (answer.status == 200).then_some(answer.body)
}

fn count_requests(env: &TestEnv, method: &str, part: &str) -> usize {
    let log = env.bed.registry.requests();
    log.iter()
        .filter(|request| {
            let all = format!("{}?{}", request.path, request.query.as_deref().unwrap_or_default());
            request.method == method && all.contains(part)
        })
        .count()
}

#[test]
fn a_build_is_pushed_assembled_and_attested() {
    let env = TestEnv::start();
    let _store = NixStore::new(&env);
    for (architecture, system) in [AMD64, ARM64] {
        env.write("result", image_json(architecture).to_string());
        let foretold =
            run_push(&env, &["--dry-run", &env.reference("git-1"), "--suffix", "arch"]).exits(0).json();
        assert_eq!(foretold["outcome"], "dry-run");
        assert!(env.tag_digest(&format!("git-1-{architecture}")).is_none());
        let pushed = run_push(&env, &[&env.reference("git-1"), "--suffix", "arch"]).exits(0).json();
        assert_eq!(pushed["outcome"], "pushed");
        assert_eq!(pushed["system"], system);
        assert_eq!(pushed_digest(&pushed), pushed_digest(&foretold));
        assert_eq!(env.tag_digest(&format!("git-1-{architecture}")), Some(pushed_digest(&pushed)));
        assert_eq!(pushed["layers"][0]["digest"], COMPRESSED_LAYER);
        assert!(fetch_blob(&env, "acme/app", COMPRESSED_LAYER).is_some());
        fs::copy(env.path("result"), env.path(&format!("result-{system}"))).unwrap();
    }
    let from = env.reference("git-1");
    env.quorate(&["assemble", &from, "--from-tags", &from, "--suffix", "amd64,arm64", "--check-content"])
        .exits(0);
    for (_, system) in [AMD64, ARM64] {
        let result = format!("result-{system}");
        let key = ["--builder", "github", "--key", "github.key", "--commit", COMMIT, "--sequence", "1"];
        let arguments = ["attest", &from, "--platform", system, "--result", &result];
        env.quorate(&[&arguments[..], &key].concat()).exits(0);
    }
}

#[test]
fn the_digest_follows_from_the_build() {
    let env = TestEnv::start();
    env.write("result", image_json("amd64").to_string());
    // The digest needs neither the store paths nor a registry.
    let plain = ["--dry-run", "r.example/app", "--compress", "none"];
    assert_eq!(pushed_digest(&run_push(&env, &plain).exits(0).json()), MANIFEST);
    run_push(&env, &plain[..2]).exits(2).fails_with("`--compress none` prints a digest");
    let _store = NixStore::new(&env);
    let compressed = run_push(&env, &plain[..2]).exits(0).json();
    assert_eq!(compressed["layers"][0]["digest"], COMPRESSED_LAYER);
    assert!(env.bed.registry.requests().is_empty());
}

#[tokio::test]
async fn an_archive_that_changes_during_the_push_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("image.tar");
    let mut archive = build_image("amd64", "hello").docker_archive();
    fs::write(&path, &archive).unwrap();
    let registry = Registry::new(RegistryClientOptions::default()).unwrap();
    let how = PrepareOptions { store_root: "/".into(), gzip: false, run: false, system: None };
    let outgoing =
        OutgoingImage::from_build_output(&registry, &BuildOutput::Path(path.clone()), &how).await.unwrap();
    let mut layer = Vec::new();
    outgoing.write_layer(0, &mut layer).unwrap();
    assert_eq!(image::digest(&layer), outgoing.manifest.layers[0].digest.to_string());
    let at = archive.windows(5).position(|word| word == b"hello").unwrap();
    archive[at] = b'j';
    fs::write(&path, &archive).unwrap();
    let changed = outgoing.write_layer(0, &mut Vec::new()).unwrap_err();
    assert!(changed.to_string().contains("changed while it was read"), "{changed}");
    let changed = outgoing.compress_with_gzip(None).await.err().unwrap();
    assert!(changed.to_string().contains("changed while it was read"), "{changed}");
}

/// Another digest under a tag would make a second release of one build.
#[test]
fn a_tag_keeps_the_compression_of_its_image() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    env.write("image.tar", image.docker_archive());
    let push = |more: &[&str]| {
        pushed_digest(&env.quorate(&[&["push", "image.tar", "-o", "json"], more].concat()).exits(0).json())
    };
    let tag = env.reference("git-1-amd64");
    let plain = push(&[&tag, "--compress", "none"]);
    assert_eq!(push(&[&tag]), plain);
    // The option changes the compression.
    let compressed = push(&[&tag, "--compress", "gzip"]);
    assert_ne!(compressed, plain);
    assert_eq!(env.tag_digest("git-1-amd64"), Some(compressed.clone()));
    assert_eq!(push(&[&tag]), compressed);
    // The manifest of another compressor is kept, and is copied to the other targets.
    let other = image.gzip(1);
    other.push(&env.host(), "acme/app", "git-1-amd64").unwrap();
    assert_ne!(other.manifest_digest, compressed);
    assert_eq!(push(&[&tag, "--compress", "gzip"]), other.manifest_digest);
    let mirror = quorate_bed::Registry::start(quorate_bed::RegistryOptions::default());
    assert_eq!(push(&[&format!("{}/app:git-1-amd64", mirror.host()), &tag]), other.manifest_digest);
    let mirrored = client::get_manifest(&mirror.host(), "app", "git-1-amd64").unwrap();
    assert_eq!(image::digest(&mirrored.body), other.manifest_digest);
    // If the build has a manifest, the tag gets it.
    write_layout(&env.path("layout"), &image);
    let whole = env.quorate(&["push", "layout", &tag, "-o", "json"]).exits(0).json();
    assert_eq!(env.tag_digest("git-1-amd64"), Some(image.manifest_digest.clone()));
    assert_eq!(pushed_digest(&whole), image.manifest_digest);
    // An image with the same configuration but other layers is replaced, and so is another build.
    for wrong in
        [image.with_layer(gzip(b"something else"), other.layer_media_type), build_image("amd64", "2").gzip(1)]
    {
        wrong.push(&env.host(), "acme/app", "git-1-amd64").unwrap();
        assert_eq!(push(&[&tag]), compressed);
        assert_eq!(env.tag_digest("git-1-amd64"), Some(compressed.clone()));
    }
}

#[test]
fn compress_none_warns_of_layers_that_the_build_has_compressed() {
    let env = TestEnv::start();
    let plain = build_image("amd64", "hello");
    for (name, image, has_warning) in [("plain", &plain, false), ("compressed", &plain.gzip(1), true)] {
        write_layout(&env.path(name), image);
        let run =
            env.quorate(&["push", name, &env.repository(), "--compress", "none", "-o", "json"]).exits(0);
        assert_eq!(run.stderr.contains("warning: `--compress none` keeps the layers"), has_warning, "{name}");
        assert_eq!(pushed_digest(&run.json()), image.manifest_digest);
    }
}

#[test]
fn a_repeated_push_moves_no_tag_away_from_its_votes() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    env.write("image.tar", image.docker_archive());
    let push = |tags: &str, more: &[&str]| {
        let arguments = ["push", "image.tar", &env.repository(), "-o", "json", "--tag", tags];
        pushed_digest(&env.quorate(&[&arguments[..], more].concat()).exits(0).json())
    };
    let vote =
        |tag: &str| env.attest_as(&env.reference(tag), "github", AMD64.1, &image.config_digest, &[]).exits(0);
    let plain = push("git-aaaaaaa,first", &["--compress", "none"]);
    vote("first");
    let compressed = push("git-bbbbbbb,second", &[]);
    assert_ne!(plain, compressed);
    assert_eq!(push("git-aaaaaaa", &[]), plain);
    // If two tags name different forms, the form with votes stays.
    assert_eq!(push("second,first", &[]), plain);
    // If both forms have votes, the tag of the commit stays.
    vote("git-bbbbbbb");
    assert_eq!(push("first,git-bbbbbbb", &[]), compressed);
    assert_eq!(push("first,git-aaaaaaa", &[]), plain);
}

#[test]
fn a_tagged_manifest_that_is_not_the_built_image_is_replaced() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let push = |more: &[&str]| {
        let arguments = ["push", "image.tar", &env.reference("git-1"), "-o", "json"];
        pushed_digest(&env.quorate(&[&arguments[..], more].concat()).exits(0).json())
    };
    let compressed = push(&[]);
    let plain = client::get_manifest(&env.host(), "acme/app", &push(&["--compress", "none"])).unwrap().body;
    let changes: [fn(&mut Value); 4] = [
        |manifest| manifest["artifactType"] = "application/example".into(),
        |manifest| manifest["config"]["mediaType"] = "application/example".into(),
        |manifest| manifest["config"]["size"] = 1.into(),
        |manifest| manifest["layers"][0]["size"] = 1.into(),
    ];
    for change in changes {
        let mut manifest: Value = serde_json::from_slice(&plain).unwrap();
        change(&mut manifest);
        let bytes = manifest.to_string().into_bytes();
        assert_eq!(
            client::put_manifest(&env.host(), "acme/app", "git-1", image::MANIFEST, &bytes).unwrap(),
            201
        );
        assert_eq!(push(&[]), compressed, "{manifest}");
    }
}

/// Gitea deletes a manifest with its last name.
#[test]
fn the_new_and_the_replaced_image_outlive_their_tag() {
    let env = TestEnv::new(quorate_bed::RegistryOptions::gitea());
    let replaced = env.push("git-1", "amd64", "first build").manifest_digest;
    env.write("image.tar", build_image("amd64", "second build").docker_archive());
    let push = || env.quorate(&["push", "image.tar", &env.reference("git-1"), "-o", "json"]);
    env.bed.registry.add_fault(Fault::status(500).method("PUT").path(&replaced));
    push().exits(3).fails_with("registry-server-error");
    assert_eq!(env.tag_digest("git-1"), Some(replaced.clone()));
    env.bed.registry.clear_faults();
    let new = pushed_digest(&push().exits(0).json());
    let dropped = env.push("git-1", "amd64", "third build").manifest_digest;
    env.push("git-1", "amd64", "fourth build");
    let status = |digest: &str| client::get_manifest(&env.host(), "acme/app", digest).unwrap().status;
    assert_eq!([status(&replaced), status(&new), status(&dropped)], [200, 200, 404]);
    // A registry may refuse a manifest that it has.
    env.bed.registry.add_fault(Fault::status(400).method("PUT").path(&new));
    push().exits(0);
}

/// A repeated job with a newer `quorate` finds the same image, also without a tag.
#[test]
fn an_image_without_a_tag_keeps_its_compression() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    env.write("image.tar", image.docker_archive());
    let push = |repository: &str, more: &[&str]| {
        let target = format!("{}/{repository}", env.host());
        pushed_digest(
            &env.quorate(&[&["push", "image.tar", &target, "-o", "json"], more].concat()).exits(0).json(),
        )
    };
    let plain = push("plain", &["--compress", "none"]);
    assert_eq!(push("plain", &[]), plain);
    let compressed = push("new", &[]);
    assert_ne!(compressed, plain);
    assert_eq!(push("new", &["--compress", "gzip"]), compressed);
    // If both are there, the newer form is used.
    assert_eq!(push("plain", &["--compress", "gzip"]), compressed);
    assert_eq!(push("plain", &[]), compressed);

    // The form in which the first release compressed it.
    let first = image.gzip(6);
    let manifest = client::get_manifest(&env.host(), "new", &compressed).unwrap();
    let mut changed: Value = serde_json::from_slice(&manifest.body).unwrap();
    let layer = changed["layers"][0].clone();
    changed["layers"][0]["digest"] = first.layer_digest.as_str().into();
    changed["layers"][0]["size"] = first.layer.len().into();
    let text = String::from_utf8(manifest.body).unwrap();
    let text = text.replace(layer["digest"].as_str().unwrap(), &first.layer_digest);
    let size = |layer: &Value| format!("\"size\":{}", layer["size"]);
    let text = text.replace(&size(&layer), &size(&changed["layers"][0]));
    assert_eq!(image::digest(text.as_bytes()), FIRST_RELEASE_MANIFEST);
    first.push(&env.host(), "old", "blobs").unwrap();
    client::put_manifest(&env.host(), "old", FIRST_RELEASE_MANIFEST, image::MANIFEST, text.as_bytes())
        .unwrap();
    assert_eq!(push("old", &["--compress", "gzip"]), FIRST_RELEASE_MANIFEST);
    assert_eq!(push("old", &[]), compressed);
    assert_eq!(push("old", &["--compress", "gzip"]), compressed);
}

/// The tag may name the same image in another form.
#[test]
fn a_tag_that_cannot_be_read_is_not_written() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let (tag, mirror) = (env.reference("git-1-amd64"), format!("{}/mirror/app:git-1-amd64", env.host()));
    let push = ["push", "image.tar", &tag, &mirror, "-o", "json"];
    env.bed.registry.add_fault(Fault::status(500).method("GET").path("/v2/acme/app/manifests/"));
    let failed = env
        .quorate(&push)
        .exits(3)
        .fails_with("1 of 2 repositories")
        .fails_with("registry-server-error")
        .json();
    assert!(failed["targets"][0]["error"].is_object() && failed["targets"][1]["error"].is_null());
    assert_eq!(count_requests(&env, "PUT", "acme/app/manifests"), 0);
    assert_eq!(client::get_manifest(&env.host(), "mirror/app", "git-1-amd64").unwrap().status, 200);
    // A client that may write but not read pushes as usual.
    env.bed.registry.clear_faults();
    env.bed.registry.add_fault(Fault::status(403).method("GET").path("/v2/acme/app/manifests/"));
    env.quorate(&push).exits(0);
}

#[test]
fn existing_blobs_are_not_sent_again() {
    let env = TestEnv::start();
    let _store = NixStore::new(&env);
    env.write("result", image_json("amd64").to_string());
    let push = |tag: &str| run_push(&env, &[&env.reference(tag), "--compress", "none"]).exits(0);
    push("git-1-amd64");
    env.bed.registry.clear_requests();
    // The store paths are not even read.
    fs::rename(env.path("root"), env.path("away")).unwrap();
    push("git-2-amd64");
    fs::rename(env.path("away"), env.path("root")).unwrap();
    assert_eq!(count_requests(&env, "POST", "blobs/uploads"), 0);
    let mut writes: Vec<_> = env.bed.registry.writes().into_iter().map(|write| write.path).collect();
    writes.sort();
    assert_eq!(writes, ["git-2-amd64", MANIFEST].map(|name| format!("/v2/acme/app/manifests/{name}")));
}

#[test]
fn a_second_repository_takes_the_blobs_from_the_first() {
    let env = TestEnv::start();
    let _store = NixStore::new(&env);
    env.write("result", image_json("amd64").to_string());
    let mirror = format!("{}/mirror/app", env.host());
    let document = run_push(&env, &[&env.repository(), &mirror]).exits(0).json();
    assert_eq!(count_requests(&env, "POST", "mirror/app/blobs/uploads/?mount="), 2);
    assert_eq!(count_requests(&env, "PUT", "mirror/app/blobs"), 0);
    assert!(fetch_blob(&env, "mirror/app", COMPRESSED_LAYER).is_some());
    let manifest = client::get_manifest(&env.host(), "mirror/app", &pushed_digest(&document)).unwrap();
    assert_eq!(manifest.status, 200);
}

#[test]
fn changed_store_paths_are_refused() {
    let env = TestEnv::start();
    let store = NixStore::new(&env);
    env.write("result", image_json("amd64").to_string());
    let push = || {
        env.bed.registry.clear_requests();
        run_push(&env, &[&env.reference("git-1-amd64")])
    };
    let assert_refused = |what: &str| {
        let failed = push().exits(1).fails_with("layer-differs").fails_with("--check-contents --repair");
        assert!(failed.stderr.contains(STORE_PATH), "{what}: {}", failed.stderr);
        assert!(!failed.stderr.contains("panic"), "{what}");
        assert_eq!(failed.json()["outcome"], "failed", "{what}");
        assert_eq!(count_requests(&env, "PUT", "manifests"), 0, "{what}");
        assert!(fetch_blob(&env, "acme/app", LAYER).is_none(), "{what}");
    };
    let (folder, file) = (store.path().join("tmp"), store.path().join("tmp/new"));

    store.edit(|| fs::write(&file, "x"));
    assert_refused("an added file");
    store.edit(|| fs::remove_file(&file));

    store.edit(|| fs::remove_dir(&folder));
    assert_refused("a missing folder");
    store.edit(|| fs::create_dir(&folder));

    fs::set_permissions(store.path().join("bin"), Permissions::from_mode(0o755)).unwrap();
    assert_refused("other permissions");
    store.set_mode(0o555);

    // A missing store path is an error, and not another content.
    fs::rename(env.path("root/nix/store"), env.path("gone")).unwrap();
    push().exits(2).fails_with("cannot be read");
    assert_eq!(count_requests(&env, "PUT", "manifests"), 0);
    fs::rename(env.path("gone"), env.path("root/nix/store")).unwrap();

    // So each refusal came from its own change.
    push().exits(0);
}

#[test]
fn archives_and_layouts_can_be_pushed() {
    let env = TestEnv::start();
    let image = build_image("arm64", "hello");
    let archive = image.docker_archive();
    env.write("image.tar", &archive);
    env.write("image.tar.gz", gzip(&archive));
    env.write("image.tar.zst", compress_to_vec(archive.as_slice(), CompressionLevel::Fastest));
    env.write("stream", "#!/bin/sh\nexec cat image.tar\n");
    fs::set_permissions(env.path("stream"), Permissions::from_mode(0o755)).unwrap();
    write_layout(&env.path("layout"), &image);
    let layout = env.quorate(&["push", "layout", &env.reference("layout"), "-o", "json"]).exits(0).json();
    // A layout has a manifest, which is used.
    assert_eq!(pushed_digest(&layout), image.manifest_digest);
    let mut digests = Vec::new();
    for source in ["image.tar", "image.tar.gz", "image.tar.zst", "stream"] {
        let fresh = TestEnv::start();
        let target = format!("{}/app", fresh.host());
        let arguments = ["push", source, &target, "--run", "-o", "json", "--compress", "none"];
        let document = env.quorate(&arguments).exits(0).json();
        assert_eq!(document["configDigest"], image.config_digest, "{source}");
        assert_eq!(fetch_blob(&fresh, "app", &image.layer_digest).unwrap(), image.layer, "{source}");
        assert_eq!(fetch_blob(&fresh, "app", &image.config_digest).unwrap(), image.config, "{source}");
        digests.push(pushed_digest(&document));
        let named = env.quorate(&["push", "oci:layout", &target, "-o", "json"]).exits(0).json();
        assert_eq!(pushed_digest(&named), image.manifest_digest);
    }
    assert!(digests.iter().all(|digest| *digest == digests[0]), "{digests:?}");
}

/// The same image in the formats of docker, podman, crane, kaniko, jib and BuildKit.
#[test]
fn images_of_other_tools_are_pushed_unchanged() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello").gzip(6);
    let hex = |digest: &str| digest.trim_start_matches("sha256:").to_owned();
    let listed = |config: &str, layer: &str| {
        json!([{"Config": config, "RepoTags": ["acme/app:1.0"], "Layers": [layer]}]).to_string()
    };
    let layer = format!("{}.tar.gz", hex(&image.layer_digest));
    let crane = image::build_archive(&[
        (&image.config_digest, &image.config, 0o644),
        (&layer, &image.layer, 0o644),
        ("manifest.json", listed(&image.config_digest, &layer).as_bytes(), 0o644),
    ]);
    env.write("crane.tar", &crane);
    env.write("crane.tar.gz", gzip(&crane));

    let mut files = buildkit_layout_files(&image);
    for (path, content) in &files {
        let path = env.path("out").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let archive = |files: &[(String, Vec<u8>)]| {
        let files: Vec<_> = files.iter().map(|(path, content)| (&**path, &**content, 0o644)).collect();
        image::build_archive(&files)
    };
    env.write("oci.tar", archive(&files));
    env.write("oci.tar.gz", gzip(&archive(&files)));
    let blob_of = |digest: &str| format!("blobs/sha256/{}", hex(digest));
    let both = listed(&blob_of(&image.config_digest), &blob_of(&image.layer_digest));
    files.push(("manifest.json".to_owned(), both.into_bytes()));
    env.write("save.tar", archive(&files));

    let mut made = Vec::new();
    for (source, has_manifest) in [
        ("crane.tar", false),
        ("crane.tar.gz", false),
        ("docker-archive:crane.tar", false),
        ("docker-archive:crane.tar:acme/app:1.0", false),
        ("save.tar", false),
        ("oci-archive:save.tar", true),
        ("oci.tar", true),
        ("oci.tar.gz", true),
        ("oci-archive:oci.tar:ghcr.io/acme/app:1.0", true),
        ("oci:oci.tar", true),
        ("out", true),
        ("oci:out:ghcr.io/acme/app:1.0", true),
    ] {
        println!("{source}");
        let fresh = quorate_bed::Registry::start(quorate_bed::RegistryOptions::default());
        let target = format!("{}/app", fresh.host());
        let pushed = env.quorate(&["push", source, &target, "-o", "json"]).exits(0).json();
        assert_eq!(pushed["configDigest"], image.config_digest);
        assert_eq!(pushed["layers"][0]["digest"], image.layer_digest);
        assert_eq!(pushed["layers"][0]["mediaType"], image.layer_media_type);
        let there =
            client::get(&fresh.host(), &format!("/v2/app/blobs/{}", image.layer_digest), None).unwrap();
        assert_eq!(there.body, image.layer);
        if has_manifest {
            assert_eq!(pushed_digest(&pushed), image.manifest_digest);
        } else {
            made.push(pushed_digest(&pushed));
        }
        let result = format!("x86_64-linux={source}");
        let told =
            ["predicate", "--builder", "github", "--commit", COMMIT, "--sequence", "1", "--result", &result];
        let told = env.quorate(&told).exits(0).json();
        assert_eq!(told["configDigest"], image.config_digest.as_str());
    }
    assert!(made.iter().all(|digest| *digest == made[0]), "{made:?}");

    let other = build_image("amd64", "something else").gzip(6);
    let broken = |layer_bytes: &[u8]| {
        let manifest = listed("c.json", "l.tar.gz");
        env.write(
            "broken.tar",
            image::build_archive(&[
                ("c.json", &image.config, 0o644),
                ("l.tar.gz", layer_bytes, 0o644),
                ("manifest.json", manifest.as_bytes(), 0o644),
            ]),
        );
        env.quorate(&["push", "broken.tar", &env.reference("x")]).exits(2)
    };
    broken(&other.layer).fails_with("the configuration states");
    broken(&image.layer[..image.layer.len() - 4]).fails_with("is not valid gzip");
    broken(&[&image.layer[..], &other.layer].concat()).fails_with("the configuration states");
    broken(&[&image.layer[..], &[0; 20]].concat()).fails_with("is not valid gzip");
    broken(&image.layer[..2]).fails_with("is not valid gzip");
    for (absent, says) in [
        ("docker-archive:crane.tar:acme/web:1.0", "contains 0 images"),
        ("oci-archive:crane.tar", "no `oci-layout`"),
        ("oci-archive:oci.tar:ghcr.io/acme/app:2.0", "it contains no image"),
        ("oci:out:ghcr.io/acme/app:2.0", "it has ghcr.io/acme/app:1.0"),
        ("docker-archive:none.tar", "cannot be used"),
    ] {
        env.quorate(&["push", absent, &env.reference("x")]).exits(2).fails_with(says);
    }
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn a_skopeo_folder_is_refused_with_the_command_that_converts_it() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    fs::create_dir(env.path("folder")).unwrap();
    env.write("folder/version", "Directory Transport Version: 1.1\n");
    env.write("folder/manifest.json", &image.manifest);
    for source in ["folder", "dir:folder", "oci:folder"] {
        env.quorate(&["push", source, &env.reference("x")])
            .exits(2)
            .fails_with("skopeo copy dir:folder oci:folder-oci");
    }
    assert!(env.bed.registry.writes().is_empty());
}

/// A layout in the format of BuildKit: an index with the image and its provenance, and a full name. For another
/// platform it only has the entry, as `docker save` writes it if one platform was pulled.
fn buildkit_layout_files(image: &Image) -> Vec<(String, Vec<u8>)> {
    let mut files = vec![("oci-layout".to_owned(), br#"{"imageLayoutVersion":"1.0.0"}"#.to_vec())];
    let mut add = |kind: &str, bytes: &[u8]| {
        let digest = image::digest(bytes);
        files.push((format!("blobs/sha256/{}", digest.trim_start_matches("sha256:")), bytes.to_vec()));
        json!({"mediaType": kind, "digest": digest, "size": bytes.len()})
    };
    let (index, config) =
        ("application/vnd.oci.image.index.v1+json", "application/vnd.oci.image.config.v1+json");
    add(image.layer_media_type, &image.layer);
    add(config, &image.config);
    let mut child = add(image::MANIFEST, &image.manifest);
    child["platform"] = json!({"os": "linux", "architecture": "amd64"});
    let statement = json!({
        "schemaVersion": 2,
        "mediaType": image::MANIFEST,
        "config": add(config, br#"{"architecture":"unknown","os":"unknown","rootfs":{"type":"layers","diff_ids":[]}}"#),
        "layers": [add("application/vnd.in-toto+json", b"{}")],
    });
    let mut provenance = add(image::MANIFEST, statement.to_string().as_bytes());
    provenance["platform"] = json!({"os": "unknown", "architecture": "unknown"});
    provenance["annotations"] = json!({"vnd.docker.reference.type": "attestation-manifest"});
    let absent = json!({
        "mediaType": image::MANIFEST, "digest": image::digest(b"arm64"), "size": 5,
        "platform": {"os": "linux", "architecture": "arm64", "variant": "v8"},
    });
    let built = json!({"schemaVersion": 2, "mediaType": index, "manifests": [absent, child, provenance]});
    let mut named = add(index, built.to_string().as_bytes());
    named["annotations"] = json!({"org.opencontainers.image.ref.name": "ghcr.io/acme/app:1.0"});
    files.push((
        "index.json".to_owned(),
        json!({"schemaVersion": 2, "manifests": [named]}).to_string().into_bytes(),
    ));
    files
}

#[test]
fn a_program_is_only_run_with_the_option_and_gets_no_secrets() {
    let env = TestEnv::start();
    let image = build_image("arm64", "hello");
    env.write("image.tar", image.docker_archive());
    env.write("stream", "#!/bin/sh\nenv > told\nexec cat image.tar\n");
    fs::set_permissions(env.path("stream"), Permissions::from_mode(0o755)).unwrap();
    let secret = [("GITHUB_TOKEN", "secret")];
    env.quorate_with(&["push", "stream", &env.reference("x")], &secret).exits(2).fails_with("is a program");
    assert!(!env.path("told").exists() && env.bed.registry.writes().is_empty());
    env.quorate_with(&["push", "stream", &env.reference("x"), "--run"], &secret).exits(0);
    let told = fs::read_to_string(env.path("told")).unwrap();
    assert!(told.contains("PATH=") && !told.contains("TOKEN"), "{told}");
}

#[test]
fn compressed_layers_are_the_same_each_time() {
    let env = TestEnv::start();
    let _store = NixStore::new(&env);
    env.write("result", image_json("amd64").to_string());
    let gzip = |more: &[&str]| run_push(&env, &[&["--compress", "gzip"], more].concat()).exits(0).json();
    let foretold = gzip(&["--dry-run", "r.example/app"]);
    assert!(env.bed.registry.requests().is_empty());
    let pushed = gzip(&[&env.reference("git-1-amd64")]);
    assert_eq!(pushed_digest(&pushed), pushed_digest(&foretold));
    let layer = &pushed["layers"][0];
    assert_eq!(layer["mediaType"], "application/vnd.oci.image.layer.v1.tar+gzip");
    assert_eq!(layer["digest"], COMPRESSED_LAYER);
    // Neither the configuration nor the content of the layer changes.
    assert_eq!(
        pushed["configDigest"],
        run_push(&env, &["--dry-run", "r.example/app"]).json()["configDigest"]
    );
    let amd64 = env.reference("git-1-amd64");
    let platforms = ["--platform", "linux/amd64", "--check-content"];
    env.quorate(&[&["assemble", &env.reference("git-1"), &amd64], &platforms[..]].concat()).exits(0);
    write_layout(&env.path("layout"), &build_image("amd64", "hello"));
    let refused = env.quorate(&["push", "layout", &env.reference("x"), "--compress", "gzip"]);
    refused.exits(2).fails_with("has a manifest of its own");
}

#[test]
fn tags_get_the_requested_prefixes_and_suffixes() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("arm64", "hello").docker_archive());
    let tags = |more: &[&str]| {
        let run = env.quorate(&[&["push", "image.tar", "--dry-run", "-o", "json"], more].concat()).exits(0);
        let tags = run.json()["targets"][0]["tags"].clone();
        tags.as_array().unwrap().iter().map(|tag| tag.as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let repository = env.repository();
    for (more, expected) in [
        (vec![repository.as_str()], vec![]),
        (vec![&env.reference("a")], vec!["a".to_owned()]),
        (vec![&env.reference("a"), "--suffix", "arch"], vec!["a-arm64".to_owned()]),
        (vec![&env.reference("a"), "--suffix", "system"], vec!["a-aarch64-linux".to_owned()]),
        (vec![&env.reference("a-arm64"), "--suffix", "arch"], vec!["a-arm64".to_owned()]),
        (vec![&repository, "--tag-commit", COMMIT], vec![format!("git-{COMMIT}")]),
        (
            vec![&repository, "--tag-commit", COMMIT, "--commit-length", "7", "--suffix", "arch"],
            vec![format!("git-{}-arm64", &COMMIT[..7])],
        ),
        (vec![&repository, "--tag-commit", COMMIT, "--commit-prefix", "sha-"], vec![format!("sha-{COMMIT}")]),
        (vec![&repository, "--tag-pr", "7", "--tag", "b"], vec!["b".to_owned(), "pr-7".to_owned()]),
        (vec![&repository, "--tag-pr", "7", "--pr-prefix", "mr-"], vec!["mr-7".to_owned()]),
        (vec![&env.reference("a"), &env.reference("b")], vec!["a".to_owned(), "b".to_owned()]),
    ] {
        assert_eq!(tags(&more), expected, "{more:?}");
    }
}

#[test]
fn tags_of_releases_and_of_other_platforms_are_refused() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("arm64", "hello").docker_archive());
    let push = |more: &[&str]| env.quorate(&[&["push", "image.tar"], more].concat());
    for tag in ["latest", "1.4.2", "sha256-0123"] {
        push(&[&env.reference(tag)]).exits(2).fails_with("does not write the tag");
        push(&[&env.repository(), "--tag", tag]).exits(2).fails_with("does not write the tag");
    }
    for tag in ["git-1-amd64", "git-1-x86_64-linux"] {
        push(&[&env.reference(tag)]).exits(1).fails_with("suffix-mismatch");
        push(&[&env.reference(tag), "--suffix", "arch"]).exits(1).fails_with("suffix-mismatch");
    }
    push(&[&env.reference("git-1"), "--platform", "x86_64-linux"]).exits(1).fails_with("platform-mismatch");
    push(&[&format!("{}@sha256:{}", env.repository(), "0".repeat(64))]).exits(2);
    assert!(env.bed.registry.writes().is_empty());
    push(&[&env.reference("git-1-arm64"), "--platform", "aarch64-linux"]).exits(0);
}

/// Without a policy, or without a rule for the repository, nothing shows which tags are releases.
#[test]
fn without_a_rule_a_version_tag_is_created_and_never_replaced() {
    let env = TestEnv::start();
    for (file, message) in [("one.tar", "one"), ("two.tar", "two")] {
        env.write(file, build_image("amd64", message).docker_archive());
    }
    let policy = env.policy_text(2).replace("/acme/app\"", "/acme/other\"");
    env.write("other.toml", policy);
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let repository = env.repository();
    let push = |file: &str, more: &[&str]| {
        let arguments = [&["push", file, &repository, "-o", "json"], more].concat();
        quorate_support::ProgramOutput::from_command(env.command(&arguments).env_remove("QUORATE_POLICY"))
    };
    for (version, more) in
        [("1.4.2", &[][..]), ("v2", &["--compress", "gzip"]), ("3", &["--policy", "other.toml"])]
    {
        let tags = ["--tag", version, "--tag", "main"];
        let new = push("one.tar", &[&tags[..], more].concat()).exits(0);
        assert!(
            new.stderr.contains(&format!("warning: `{version}` is now public without a quorum")),
            "{}",
            new.stderr
        );
        let one = env.tag_digest(version);
        let again = push("one.tar", &[&tags[..], more].concat()).exits(0);
        assert!(!again.stderr.contains("warning:"), "{}", again.stderr);

        let refused = push("two.tar", &[&tags[..], more].concat()).exits(1);
        assert!(refused.stderr.contains(&format!("`{version}` names")), "{}", refused.stderr);
        assert_eq!(
            (env.tag_digest(version), env.tag_digest("main")),
            (one.clone(), one),
            "neither tag was written"
        );
        push("two.tar", &["--tag", "main"]).exits(0);
        push("one.tar", &["--tag", "main"]).exits(0);
    }
    // A tag with the hash of a commit is a candidate, even if it begins with a digit.
    for file in ["one.tar", "two.tar"] {
        push(file, &["--tag", "91bcabc", "--suffix", "arch"]).exits(0);
    }
    // A tag that cannot be read may be a release.
    env.bed.registry.add_fault(Fault::status(403).method("GET").path("/manifests/1.4.3"));
    push("one.tar", &["--tag", "1.4.3", "--compress", "gzip"]).exits(3);
    env.bed.registry.clear_faults();
    assert_eq!(env.tag_digest("1.4.3"), None);
}

#[test]
fn a_missing_variant_is_never_guessed() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("arm", "hello").docker_archive());
    let push = |more: &[&str]| env.quorate(&[&["push", "image.tar", "-o", "json"], more].concat());
    push(&[&env.reference("git-1"), "--suffix", "arch"]).exits(1).fails_with("platform-unknown");
    assert!(env.bed.registry.writes().is_empty());
    let pushed =
        push(&[&env.reference("git-1"), "--suffix", "arch", "--platform", "armv6l-linux"]).exits(0).json();
    assert_eq!(pushed["targets"][0]["tags"], json!(["git-1-armv6"]));
    assert_eq!(
        pushed["descriptor"]["platform"],
        json!({"os": "linux", "architecture": "arm", "variant": "v6"})
    );
    assert!(push(&[&env.reference("git-2")]).exits(0).json()["descriptor"]["platform"].is_null());
    push(&[&env.reference("git-1-armv7"), "--platform", "armv6l-linux"])
        .exits(1)
        .fails_with("suffix-mismatch");
}

#[test]
fn all_targets_are_tried() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("arm64", "hello").docker_archive());
    env.bed.registry.add_fault(Fault::status(403).method("POST").path("/v2/acme/app/"));
    let mirror = format!("{}/mirror/app", env.host());
    let files = ["--digest-file", "digest", "--digests-dir", "digests", "--descriptor", "images"];
    let targets = [env.reference("git-1"), format!("{mirror}:git-1")];
    let arguments = [&["push", "image.tar", &targets[0], &targets[1], "-o", "json"], &files[..]].concat();
    let failed = env.quorate(&arguments).exits(3).fails_with("1 of 2 repositories");
    let document = failed.json();
    assert_eq!(document["outcome"], "failed");
    assert!(document["targets"][0]["error"]["message"].is_string());
    assert!(document["targets"][1]["error"].is_null());
    assert_eq!(client::get_manifest(&env.host(), "mirror/app", "git-1").unwrap().status, 200);
    assert!(env.tag_digest("git-1").is_none());
    for file in ["digest", "digests", "images"] {
        assert!(!env.path(file).exists(), "{file} is handed over, and a target does not have the image");
    }

    env.bed.registry.clear_faults();
    env.quorate(&arguments).exits(0);
    assert_eq!(env.tag_digest("git-1").as_deref(), document["image"]["digest"].as_str());
}

#[test]
fn assemble_reads_the_files_of_push() {
    let env = TestEnv::start();
    let mut digests = Vec::new();
    for (architecture, _) in [AMD64, ARM64] {
        env.write("image.tar", build_image(architecture, "hello").docker_archive());
        let files = ["--digest-file", "digest", "--digests-dir", "digests", "--descriptor", "images"];
        let document =
            env.quorate(&[&["push", "image.tar", &env.repository(), "-o", "json"], &files[..]].concat());
        digests.push(pushed_digest(&document.exits(0).json()));
        assert_eq!(fs::read_to_string(env.path("digest")).unwrap(), *digests.last().unwrap());
    }
    let mut handed: Vec<_> =
        fs::read_dir(env.path("images")).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    handed.sort();
    assert_eq!(handed, ["app-amd64.json", "app-arm64.json"]);
    let assembled = |option: &str, folder: &str| {
        let run = env.quorate(&["assemble", &env.reference("git-1"), option, folder, "-o", "json"]).exits(0);
        run.json()["manifests"]
            .as_array()
            .unwrap()
            .iter()
            .map(|child| child["digest"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(assembled("--digests", "digests"), digests);
    assert_eq!(assembled("--descriptor", "images"), digests);
}

#[test]
fn invalid_images_are_refused() {
    let env = TestEnv::start();
    let _store = NixStore::new(&env);
    let good = image_json("amd64");
    let with = |pointer: &str, value: Value| {
        let mut changed = good.clone();
        *changed.pointer_mut(pointer).unwrap() = value;
        changed.to_string()
    };
    let options = "/layers/0/paths/0/options";
    let archive = build_image("amd64", "hello").docker_archive();
    for (what, content, says) in [
        ("no paths", with("/layers/0/paths", Value::Null), "neither `paths` nor a `layer-path`"),
        ("another digest", with("/layers/0/digest", json!(format!("sha256:{}", "0".repeat(64)))), "diff_id"),
        ("no media type", with("/layers/0/mediatype", json!("")), "has the media type ``"),
        ("no size", with("/layers/0/size", json!(0)), "has no size"),
        (
            "an option that is not known",
            with(options, json!({"ignoreDestination": "x"})),
            "unknown field `ignoreDestination`",
        ),
        (
            "no regular expression",
            with(&format!("{options}/rewrite/regex"), json!("(")),
            "not a valid regular expression",
        ),
        ("a mode", with(&format!("{options}/perms/0/mode"), json!("9")), "`9` is not an octal mode"),
        ("a path", with("/layers/0/paths/0/path", json!("relative")), "not absolute"),
        ("a script that fails", "#!/bin/sh\ncat image.tar\nexit 1\n".to_owned(), "the program failed"),
        ("a script that prints no image", "#!/bin/sh\necho hello\n".to_owned(), "not a tar archive"),
        ("text", "hello".to_owned(), "is not a known image format"),
    ] {
        env.write("image.tar", &archive);
        env.write("result", content);
        fs::set_permissions(env.path("result"), Permissions::from_mode(0o755)).unwrap();
        let refused = run_push(&env, &[&env.reference("x"), "--run"]).exits(2);
        assert!(refused.stderr.contains(says), "{what}: {}", refused.stderr);
        // This option is only for `attest`.
        assert!(!refused.stderr.contains("--built-image"), "{what}: {}", refused.stderr);
    }
    env.write("result", &archive[..archive.len() / 2]);
    run_push(&env, &[&env.reference("x")]).exits(2).fails_with("cut short");
    // A large layer, which is skipped at first.
    let large = "x".repeat(1 << 20);
    let mut damaged = build_image("amd64", &large).docker_archive();
    let within = damaged.len() / 2;
    assert_eq!(damaged[within], b'x');
    damaged[within] = b'y';
    env.write("result", damaged);
    for how in [&[][..], &["--compress", "none"], &["--compress", "gzip"]] {
        let refused = run_push(&env, &[&[env.reference("x").as_str()], how].concat()).exits(2);
        assert!(refused.stderr.contains("the configuration names"), "{how:?}: {}", refused.stderr);
    }
    assert_eq!(count_requests(&env, "PUT", "manifests"), 0);
    let mut tail = gzip(&archive);
    tail.extend(b"tail");
    env.write("result", tail);
    run_push(&env, &[&env.reference("x")]).exits(2).fails_with("cannot be used");
    let release = env.assemble_candidate("git-1", "hello");
    env.quorate(&["assemble", "oci:index", &release.reference]).exits(0);
    env.bed.registry.clear_requests();
    env.quorate(&["push", "index", &env.reference("x")]).exits(2).fails_with("it is an index");
    assert!(env.bed.registry.writes().is_empty());
    env.write("result", good.to_string());
    run_push(&env, &[&env.reference("x")]).exits(0);
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    use std::io::Write as _;
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Writes a layout of one image.
fn write_layout(folder: &Path, image: &Image) {
    fs::create_dir_all(folder.join("blobs/sha256")).unwrap();
    for bytes in [&image.layer, &image.config, &image.manifest] {
        let name = image::digest(bytes);
        fs::write(folder.join("blobs/sha256").join(name.trim_start_matches("sha256:")), bytes).unwrap();
    }
    fs::write(folder.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
    let index = json!({"schemaVersion": 2, "manifests": [{
        "mediaType": image::MANIFEST, "digest": image.manifest_digest, "size": image.manifest.len(),
    }]});
    fs::write(folder.join("index.json"), index.to_string()).unwrap();
}

#[test]
fn a_failed_program_is_named_as_the_cause() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let push = |script: &str| {
        env.write("result", script);
        fs::set_permissions(env.path("result"), Permissions::from_mode(0o755)).unwrap();
        env.quorate(&["push", "result", &env.reference("x"), "--run", "--dry-run"])
    };
    push("#!/bin/sh\ncat image.tar").exits(0);

    for (script, cause) in [
        ("#!/bin/sh\nkill -KILL $$", "the program failed: signal: 9"),
        ("#!/bin/sh\nhead -c 700 image.tar; exit 7", "the program failed: exit status: 7"),
        ("#!/absent/sh\n", "the program failed: No such file"),
        // This program only fails because its output is no longer read.
        ("#!/bin/sh\nwhile echo text; do :; done; exit 7", "not a tar archive"),
        ("#!/bin/sh\n", "the program must print"),
    ] {
        let refusal = push(script).exits(2).notes(cause).stderr;
        assert!(!refusal.contains("--run"), "{refusal}");
    }
}

#[test]
fn a_broken_result_link_is_named_and_not_followed_into_the_store_root() {
    let env = TestEnv::start();
    let stored = format!("root{STORE_PATH}");
    fs::create_dir_all(env.path("root/nix/store")).unwrap();
    env.write(&stored, build_image("amd64", "hello").docker_archive());
    symlink(STORE_PATH, env.path("result")).unwrap();
    let hint = format!("hint: `result` is a link to `{STORE_PATH}`, which does not exist");

    let image = env.reference("x");
    let push = |path: &str| env.quorate(&["push", path, &image, "--store-root=root"]);
    push("result").exits(2).notes(&hint);
    push("result/image.tar").exits(2).notes(&hint);
    push(&stored).exits(0);

    let attest = |more: &[&str]| {
        let vote =
            ["attest", &image, "--builder=github", "--key=github.key", "--commit", COMMIT, "--sequence=1"];
        env.quorate(&[&vote, more].concat())
    };
    attest(&["--result=result"]).exits(2).notes(&hint);
    attest(&["--result=result", "--platform=amd64"]).exits(2).notes(&hint);
    attest(&["--result=result", "--platform=amd64", "--built-image", &stored]).exits(2).notes(&hint);
    attest(&["--result", &stored]).exits(0);
}
