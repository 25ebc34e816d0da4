//! The memory for images with very many parts (invariant 28).

#![cfg(target_os = "linux")]

use std::fs;

use quorate_bed::client;
use quorate_bed::image::MANIFEST;
use quorate_support::{TestEnv, build_image};
use serde_json::{Value, json};

use super::memory_limit::assert_bounded;
use crate::images::nix2container::nix2container_image;

fn check_content_of_layers(count: usize) {
    let env = TestEnv::start().with_one_platform();
    let image = build_image("amd64", "hello").gzip(6);
    let mut config: Value = serde_json::from_slice(&image.config).unwrap();
    config["rootfs"]["diff_ids"] = json!(vec![&image.diff_id; count]);
    let image = image.with_config(config.to_string().into_bytes());
    image.push(&env.host(), "acme/app", "blobs").unwrap();

    let mut manifest: Value = serde_json::from_slice(&image.manifest).unwrap();
    manifest["layers"] = json!(vec![&manifest["layers"][0]; count]);
    client::put_manifest(&env.host(), "acme/app", "git-1-amd64", MANIFEST, manifest.to_string().as_bytes())
        .unwrap();

    let assemble = ["assemble", &env.reference("git-1"), "--check-content"];
    assert_bounded(&env, "many layers", &assemble, 0, "linux/amd64");
}

#[test]
fn the_content_of_1500_layers_is_checked() {
    check_content_of_layers(1_500);
}

#[test]
#[ignore = "slow"]
fn slow_the_content_of_20000_layers_is_checked() {
    check_content_of_layers(20_000);
}

/// Pushes a store path with 3,000 `perms`. The layer is written completely, before its digest is found to differ.
fn push_with_perms(regex: &str, file_count: usize) {
    let env = TestEnv::start();
    fs::create_dir_all(env.path("root/nix/store/app")).unwrap();
    for number in 0..file_count {
        env.write(&format!("root/nix/store/app/{number}"), "");
    }

    let mut result: Value = serde_json::from_str(&nix2container_image("amd64").0).unwrap();
    let perms = vec![json!({"regex": regex, "mode": "0644"}); 3_000];
    result["layers"][0]["paths"] = json!([{"path": "/nix/store/app", "options": {"perms": perms}}]);
    env.write("result", result.to_string());

    let push = ["push", "result", &env.repository(), "--store-root=root", "--dry-run"];
    assert_bounded(&env, "many perms", &push, 1, "(layer-differs)");
}

#[test]
fn thousands_of_perms_are_not_stored_for_each_file() {
    push_with_perms("/app/secret", 300);
}

#[test]
#[ignore = "slow"]
fn slow_thousands_of_large_expressions_are_not_kept() {
    push_with_perms("[a-z]{1000}", 1);
}
