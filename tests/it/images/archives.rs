//! Archives with more than an image, or with a faulty configuration.

use quorate_bed::image::{Image, MANIFEST, build_archive, digest};
use quorate_support::{TestEnv, build_image};
use serde_json::{Value, json};

/// An OCI archive with these images, and further blobs.
fn build_oci_archive(images: &[&Image], more: &[Vec<u8>]) -> Vec<u8> {
    let to_entry = |image: &&Image| json!({"mediaType": MANIFEST, "digest": image.manifest_digest, "size": image.manifest.len()});
    let index =
        json!({"schemaVersion": 2, "manifests": images.iter().map(to_entry).collect::<Value>()}).to_string();

    let blobs = images.iter().flat_map(|image| [&image.manifest, &image.config, &image.layer]).chain(more);
    let blobs: Vec<_> =
        blobs.map(|blob| (format!("blobs/{}", digest(blob).replace(':', "/")), blob)).collect();
    let mut files: Vec<_> =
        blobs.iter().map(|(path, blob)| (path.as_str(), blob.as_slice(), 0o644)).collect();
    files.push(("index.json", index.as_bytes(), 0o644));
    files.push(("oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#, 0o644));
    build_archive(&files)
}

#[test]
fn sboms_do_not_count_for_the_limit_on_json_but_manifests_do() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    let sboms =
        ["a", "b", "c", "d", "e"].map(|text| format!("[\"{}\"]", text.repeat(1_800_000)).into_bytes());
    let push = || env.quorate(&["push", "image.tar", &env.reference("git-1")]);

    env.write("image.tar", build_oci_archive(&[&image], &sboms));
    push().exits(0);
    assert_eq!(env.tag_digest("git-1").unwrap(), image.manifest_digest);
    env.quorate(&["compare", "image.tar", &env.reference("git-1")]).exits(0);

    let mut large = build_image("amd64", "other");
    large.manifest.resize(2_000_000, b' ');
    large.manifest_digest = digest(&large.manifest);
    env.write("image.tar", build_oci_archive(&[&image, &large], &sboms));
    push().exits(2).fails_with("more than 8388608 bytes of JSON");
}

#[test]
fn images_that_are_listed_without_platforms_must_be_named() {
    let env = TestEnv::start();
    let [amd64, arm64] = ["amd64", "arm64"].map(|architecture| build_image(architecture, "hello"));
    env.write("image.tar", build_oci_archive(&[&amd64, &arm64], &[]));
    let push = |result: &str| env.quorate(&["push", result, &env.reference("git-1"), "--platform", "arm64"]);

    push("image.tar").exits(2).notes("`oci-archive:PATH@DIGEST`");
    push(&format!("oci-archive:image.tar@{}", arm64.manifest_digest)).exits(0);
}

#[test]
fn a_setting_of_the_wrong_type_is_named() {
    let env = TestEnv::start();
    let image = build_image("amd64", "hello");
    for (key, value) in [("Cmd", json!("/bin/app")), ("Labels", json!({"revision": null}))] {
        let mut config: Value = serde_json::from_slice(&image.config).unwrap();
        config["config"][key] = value;
        env.write("image.tar", image.with_config(config.to_string().into_bytes()).docker_archive());
        env.quorate(&["push", "image.tar", &env.reference("git-1")])
            .exits(2)
            .fails_with(&format!("`config.{key}`: invalid type"));
    }
}
