//! `push` and `attest` skip a layer only if this machine has compressed or checked it.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use quorate_bed::image::{self, Image, MANIFEST, layered_archive, numbers_layer};
use quorate_bed::{Fault, FaultAction, client};
use quorate_support::{AMD64, LAYER_ZSTD, ProgramOutput, TestEnv, clean_command};
use serde_json::Value;

const GZIP: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
const CACHE: &str = ".cache/quorate/layers";

/// The builds `old.tar` and `new.tar`, which share their large first layer.
struct Builds {
    env: TestEnv,
    shared: Vec<u8>,
}

impl Builds {
    fn new() -> Self {
        let (env, shared) = (TestEnv::start(), numbers_layer(1, 5));
        for name in ["old", "new"] {
            let own = image::build_archive(&[("name", name.as_bytes(), 0o644)]);
            env.write(&format!("{name}.tar"), layered_archive(&[shared.clone(), own]).0);
        }
        // Only a push that does not read the shared layer to its end accepts this copy.
        let mut damaged = fs::read(env.path("new.tar")).unwrap();
        damaged[4_000_000] ^= 1;
        env.write("damaged.tar", damaged);
        Self { env, shared }
    }

    fn push(&self, build: &str, tag: &str, more: &[&str]) -> ProgramOutput {
        self.env.quorate(&[&["push", build, &self.env.reference(tag), "-o", "json"], more].concat())
    }

    /// The digest of `new.tar` if every layer is compressed.
    fn expected_digest(&self, more: &[&str]) -> String {
        let report = self.push("new.tar", "any", &[more, &["--dry-run"]].concat()).exits(0).json();
        report["image"]["digest"].as_str().unwrap().to_owned()
    }

    fn attest(&self, tag: &str, builder: &str, more: &[&str]) -> ProgramOutput {
        let config = self.manifest(tag)["config"]["digest"].as_str().unwrap().to_owned();
        self.env.attest_as(&self.env.reference(tag), builder, AMD64.1, &config, more)
    }

    fn manifest_text(&self, tag: &str) -> String {
        String::from_utf8(client::get_manifest(&self.env.host(), "acme/app", tag).unwrap().body).unwrap()
    }

    fn manifest(&self, tag: &str) -> Value {
        serde_json::from_str(&self.manifest_text(tag)).unwrap()
    }

    fn shared_blob(&self, tag: &str) -> String {
        format!("/v2/acme/app/blobs/{}", self.manifest(tag)["layers"][0]["digest"].as_str().unwrap())
    }

    fn put_manifest(&self, tag: &str, manifest: &str) {
        let status = client::put_manifest(&self.env.host(), "acme/app", tag, MANIFEST, manifest.as_bytes());
        assert_eq!(status.unwrap(), 201);
    }

    fn clear_cache(&self) {
        fs::remove_dir_all(self.env.path(CACHE)).unwrap();
    }

    fn cache_files(&self) -> Vec<PathBuf> {
        fs::read_dir(self.env.path(CACHE)).unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    /// Pushes the image `other`. Its only layer differs from the shared layer in one bit near the end. Returns its blob.
    fn push_other(&self) -> Vec<u8> {
        let mut other = self.shared.clone();
        other[4_000_000] ^= 1;
        self.env.write("other.tar", layered_archive(&[other]).0);
        self.push("other.tar", "other", &[]).exits(0);
        client::get(&self.env.host(), &self.shared_blob("other"), None).unwrap().body
    }

    /// Stores a copy of the image `from` under `tag`, with another blob as its shared layer.
    fn put_forged_copy(&self, from: &str, tag: &str, blob: Vec<u8>) {
        let carrier = Image::build("linux", "amd64", None, &[]).with_layer(blob, GZIP);
        carrier.push(&self.env.host(), "acme/app", "carrier").unwrap();
        let layer = &self.manifest(from)["layers"][0];
        let forged =
            self.manifest_text(from).replace(layer["digest"].as_str().unwrap(), &carrier.layer_digest);
        let size = |size: &dyn std::fmt::Display| format!("\"size\":{size}");
        self.put_manifest(tag, &forged.replace(&size(&layer["size"]), &size(&carrier.layer.len())));
    }

    /// How often a successful `attest` downloads the shared layer.
    fn count_downloads(&self, tag: &str, builder: &str, more: &[&str]) -> usize {
        let (registry, blob) = (&self.env.bed.registry, self.shared_blob(tag));
        registry.clear_requests();
        self.attest(tag, builder, more).exits(0);
        registry.requests().iter().filter(|request| request.method == "GET" && request.path == blob).count()
    }
}

#[test]
fn push_skips_only_layers_that_this_machine_has_compressed() {
    let builds = Builds::new();
    builds.push("old.tar", "old", &[]).exits(0);
    builds.put_manifest("latest", &builds.manifest_text("old"));
    builds.push("damaged.tar", "new", &["--no-reuse"]).exits(2);
    builds.push("damaged.tar", "new", &["--dry-run"]).exits(2);
    builds.push("damaged.tar", "new", &[]).exits(0);
    assert_eq!(builds.env.tag_digest("new").unwrap(), builds.expected_digest(&[]));
    // No image of the repository replaces the cache.
    builds.clear_cache();
    for tag in ["next", "old"] {
        builds.push("damaged.tar", tag, &[]).exits(2);
    }
}

#[test]
fn zstd_layers_are_reused_and_attested() {
    let (builds, zstd) = (Builds::new(), ["--compress", "zstd"]);
    builds.push("old.tar", "old", &zstd).exits(0);
    builds.push("damaged.tar", "new", &zstd).exits(0);
    assert_eq!(builds.env.tag_digest("new").unwrap(), builds.expected_digest(&zstd));
    assert_eq!(builds.manifest("new")["layers"][0]["mediaType"], LAYER_ZSTD);
    builds.attest("new", "github", &[]).exits(0);
    builds.push("new.tar", "gzip", &[]).exits(0);
    assert_eq!(builds.env.tag_digest("gzip").unwrap(), builds.expected_digest(&[]));
}

#[test]
fn a_reused_layer_is_compressed_for_a_registry_that_lacks_it() {
    let (builds, other) = (Builds::new(), TestEnv::start());
    builds.push("old.tar", "old", &[]).exits(0);
    builds.push("new.tar", "new", &[&other.reference("new")]).exits(0);
    assert_eq!(other.tag_digest("new").unwrap(), builds.expected_digest(&[]));
    assert_eq!(client::get(&other.host(), &builds.shared_blob("new"), None).unwrap().status, 200);
}

#[test]
fn the_blob_of_another_compressor_is_not_reused() {
    let builds = Builds::new();
    builds.push("old.tar", "old", &[]).exits(0);
    let plain = Image::build("linux", "amd64", None, &[]);
    builds.put_forged_copy(
        "old",
        "latest",
        plain.with_layer(builds.shared.clone(), plain.layer_media_type).gzip(3).layer,
    );
    builds.clear_cache();
    builds.attest("latest", "github", &[]).exits(0);
    builds.push("new.tar", "new", &[]).exits(0);
    assert_eq!(builds.env.tag_digest("new").unwrap(), builds.expected_digest(&[]));
}

#[test]
fn push_never_returns_the_digest_of_a_forged_layer() {
    let builds = Builds::new();
    let (expected, forged) = (builds.expected_digest(&[]), builds.push_other());
    builds.push("old.tar", "old", &[]).exits(0);
    builds.put_forged_copy("old", "latest", forged.clone());
    builds.clear_cache();
    let pushed_digest =
        |more: &[&str]| builds.push("new.tar", "new", more).exits(0).json()["image"]["digest"].clone();
    assert_eq!(pushed_digest(&[]), expected);
    // The cache has the forged blob too, but as another layer.
    builds.attest("other", "github", &[]).exits(0);
    for more in [&[][..], &["--compress", "gzip"], &["--no-reuse"]] {
        builds.put_forged_copy("new", "new", forged.clone());
        assert_eq!(pushed_digest(more), expected, "{more:?}");
        assert_eq!(builds.env.tag_digest("new").unwrap(), expected, "{more:?}");
    }
}

#[test]
fn a_forged_blob_is_never_signed() {
    let builds = Builds::new();
    let forged = builds.push_other();
    builds.push("old.tar", "old", &[]).exits(0);
    builds.attest("old", "github", &[]).exits(0);
    builds.put_forged_copy("old", "forged", forged);
    // A check that fails leaves no entry in the cache.
    for _ in 0..2 {
        builds.attest("forged", "github", &[]).exits(1).fails_with("(layer-differs)");
    }
}

#[test]
fn attest_skips_only_layers_that_this_machine_has_compressed_or_checked() {
    let builds = Builds::new();
    for name in ["old", "new"] {
        builds.push(&format!("{name}.tar"), name, &[]).exits(0);
    }
    assert_eq!(builds.count_downloads("old", "github", &[]), 0);
    builds.put_manifest("latest", &builds.manifest_text("old"));
    // A vote of the same key replaces no download, neither on an earlier image nor on this one.
    for _ in 0..2 {
        builds.clear_cache();
        assert_eq!(builds.count_downloads("new", "github", &[]), 1);
    }
    assert_eq!(builds.count_downloads("old", "garnix", &[]), 0);
    assert_eq!(builds.count_downloads("new", "garnix", &["--no-reuse"]), 1);
    // Without its record of the push, `attest` does not wait for the layer.
    fs::remove_dir_all(builds.env.path(".local/state/quorate/new-images")).unwrap();
    builds.env.bed.registry.add_fault(Fault::status(404).path(&builds.shared_blob("new")));
    builds.attest("new", "github", &[]).exits(1).fails_with("(layer-absent)");
}

#[test]
fn other_bytes_for_a_digest_are_not_recorded_and_move_no_tag() {
    let builds = Builds::new();
    builds.push("old.tar", "old", &[]).exits(0);
    let (registry, path) = (&builds.env.bed.registry, builds.shared_blob("old"));
    let real = client::get(&builds.env.host(), &path, None).unwrap().body;
    // The blob of the image is forged. The registry returns the real blob, or half of it.
    let mut forged = real.clone();
    *forged.last_mut().unwrap() ^= 1;
    builds.put_forged_copy("old", "forged", forged);
    let (path, before) = (builds.shared_blob("forged"), builds.env.tag_digest("forged"));
    for action in [FaultAction::Replace(real), FaultAction::Truncate] {
        registry.add_fault(Fault::new(action).method("GET").path(&path));
        builds
            .attest("forged", "github", &["--record-dissent"])
            .exits(3)
            .fails_with("returned other content");
        builds.push("old.tar", "forged", &[]).exits(3).fails_with("returned other content");
        assert_eq!(builds.env.tag_digest("forged"), before);
        registry.clear_faults();
    }
    builds.attest("forged", "github", &[]).exits(1).fails_with("(layer-malformed)");
}

#[test]
fn an_earlier_entry_of_the_cache_excuses_no_skippable_frame() {
    let env = TestEnv::start();
    let plain = quorate_support::build_image("amd64", "hello");
    let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
    let layer = [&skippable[..], &quorate_support::with_zstd_layer(&plain).layer].concat();
    fs::create_dir_all(env.path(CACHE)).unwrap();

    let attest_with_entry = |media_type, packing: &str| {
        let pushed = plain.with_layer(layer.clone(), media_type);
        pushed.push(&env.host(), "acme/app", packing).unwrap();

        // The entry as 0.11.0 wrote it.
        let key = format!("content of {} {} as {packing}", pushed.layer_digest, layer.len());
        let checksum = image::digest(format!("{key}\n{}", plain.diff_id).as_bytes());
        let file = format!("{CACHE}/{}", image::digest(key.as_bytes()).trim_start_matches("sha256:"));
        env.write(&file, format!("{}\n{checksum}\n", plain.diff_id));
        fs::set_permissions(env.path(&file), Permissions::from_mode(0o600)).unwrap();

        env.attest_as(&env.reference(packing), "github", AMD64.1, &plain.config_digest, &[])
    };
    // The blob is no gzip, so this shows that such an entry replaces the download.
    attest_with_entry(GZIP, "gzip").exits(0);
    attest_with_entry(LAYER_ZSTD, "zstd").exits(1).fails_with("(layer-malformed)");
}

/// Changes a file.
type Change<'a> = &'a dyn Fn(&PathBuf);

#[test]
fn damaged_and_shared_entries_of_the_cache_are_ignored_and_replaced() {
    let builds = Builds::new();
    builds.push("old.tar", "old", &[]).exits(0);
    let elsewhere = builds.env.path("elsewhere");
    let changes: [(&str, Change); 5] = [
        ("empty", &|file| fs::write(file, "").unwrap()),
        ("another checksum", &|file| {
            fs::write(file, fs::read_to_string(file).unwrap().replace("\nsha256:", "\nsha256:0")).unwrap();
        }),
        ("writable by the group", &|file| fs::set_permissions(file, Permissions::from_mode(0o620)).unwrap()),
        ("a link", &|file| {
            let target = elsewhere.with_extension(file.file_name().unwrap());
            fs::rename(file, &target).and_then(|()| symlink(&target, file)).unwrap();
        }),
        ("a named pipe", &|file| {
            fs::remove_file(file).unwrap();
            assert!(clean_command("mkfifo").args(["-m", "600"]).arg(file).status().unwrap().success());
        }),
    ];
    for (what, change) in changes {
        builds.cache_files().iter().for_each(change);
        assert_eq!(builds.push("damaged.tar", "new", &[]).code, 2, "{what}");
        assert_eq!(builds.count_downloads("old", "github", &[]), 1, "{what}");
        builds.push("old.tar", &what.replace(' ', "-"), &[]).exits(0);
    }
    builds.push("damaged.tar", "new", &[]).exits(0);
}

#[test]
fn a_cache_that_cannot_be_written_changes_no_result() {
    let builds = Builds::new();
    builds.env.write(".cache", "a file instead of a folder");
    builds.push("new.tar", "new", &[]).exits(0);
    assert_eq!(builds.env.tag_digest("new").unwrap(), builds.expected_digest(&[]));
    assert_eq!(builds.count_downloads("new", "github", &[]), 1);
}
