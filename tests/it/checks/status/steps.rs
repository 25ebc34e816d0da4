//! Steps that the tests of `status` share.

use quorate_bed::client;
use quorate_bed::image::{self, INDEX, MANIFEST};
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::{Value, json};

pub(crate) const LINES: &str = "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
                     { name = '{major}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]";

pub(super) fn run_status(env: &TestEnv, code: i32, more: &[&str]) -> Value {
    env.quorate(&[&["status", "-o", "json"], more].concat()).exits(code).json()
}

pub(super) fn list_rows(report: &Value) -> &[Value] {
    report["repositories"][0]["releases"].as_array().unwrap()
}

pub(super) fn list_states(report: &Value) -> Value {
    list_rows(report).iter().map(|row| json!([row["version"], row["state"]])).collect()
}

/// A policy with the tags `1.4.2`, `1` and `latest`.
pub(super) fn start_with_line_tags() -> TestEnv {
    TestEnv::start().with_one_platform().with_rules(
        "tag = [{ name = \"{version}\", rule = \"immutable\" }, { name = \"{major}\", rule = \"newest\" }, \
         { name = \"latest\", rule = \"newest\" }]",
    )
}

pub(super) fn run_next_command(env: &TestEnv) -> ProgramOutput {
    run_printed_command(env, &run_status(env, 0, &[])["next"])
}

pub(super) fn run_printed_command(env: &TestEnv, command: &Value) -> ProgramOutput {
    env.quorate(&command.as_str().unwrap().split(' ').skip(1).collect::<Vec<_>>())
}

/// The text of the report in one line.
pub(super) fn read_text(env: &TestEnv) -> String {
    env.quorate(&["status"]).exits(0).stdout.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The index of another job, or of an attacker.
pub(super) fn push_index_without_votes(env: &TestEnv, tag: &str) {
    let image = env.push("other-amd64", "amd64", tag);
    let platform = json!({"os": "linux", "architecture": "amd64"});
    let child = json!({"mediaType": MANIFEST, "digest": image.manifest_digest, "size": image.manifest.len(), "platform": platform});
    put_json(env, tag, &json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": [child]}));
}

/// Pushes a manifest under a tag, or with an empty tag by its digest. Returns its descriptor.
pub(super) fn put_json(env: &TestEnv, tag: &str, manifest: &Value) -> Value {
    let (bytes, kind) = (manifest.to_string().into_bytes(), manifest["mediaType"].as_str().unwrap());
    let digest = image::digest(&bytes);
    let target = if tag.is_empty() { &digest } else { tag };
    assert_eq!(client::put_manifest(&env.host(), "acme/app", target, kind, &bytes).unwrap(), 201);
    json!({"mediaType": kind, "digest": digest, "size": bytes.len()})
}

/// The digests of the votes for the image of a candidate.
pub(super) fn list_votes(env: &TestEnv, release: &Release) -> Vec<String> {
    let path = format!("/v2/acme/app/referrers/{}", release.images[0].manifest_digest);
    let list: Value = serde_json::from_slice(&client::get(&env.host(), &path, None).unwrap().body).unwrap();
    list["manifests"]
        .as_array()
        .unwrap()
        .iter()
        .map(|vote| vote["digest"].as_str().unwrap().to_owned())
        .collect()
}

pub(super) fn dissent(env: &TestEnv, release: &Release, version: &str, sequence: &str) {
    env.dissent(release, "basement", &format!("refs/tags/v{version}"), sequence);
}

#[track_caller]
pub(super) fn assert_alarms(env: &TestEnv, expected: &[&str]) {
    let text = read_text(env);
    let tag_lists = text.split("✗ `").skip(1).filter_map(|rest| rest.split("` name").next());
    let alarms: Vec<_> = tag_lists.flat_map(|list| list.split('`').step_by(2)).collect();
    assert_eq!(alarms, expected, "{text}");
}

pub(super) fn list_commands(env: &TestEnv) -> Vec<String> {
    let report = run_status(env, 0, &[]);
    let remedies = report["repositories"][0]["remedies"].as_array().unwrap();
    remedies.iter().map(|remedy| remedy["command"].as_str().unwrap().to_owned()).collect()
}

/// The first two words of the command of each remedy.
pub(super) fn list_remedies(env: &TestEnv) -> Vec<String> {
    list_commands(env)
        .iter()
        .map(|command| command.split(' ').take(2).collect::<Vec<_>>().join(" "))
        .collect()
}
