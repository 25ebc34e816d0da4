//! Runs the settings in the changelog that restore an old result.
//!
//! `tests/peers/builds/nix_caches.rs` runs the line for the cache of a Forgejo job, because it needs Nix.

use std::fs;

use quorate_bed::{TlsAuthority, Tuf};
use quorate_support::webhook_client::{WebhookClient, pod_with_image};
use quorate_support::{AMD64, ARM64, ProgramOutput, SOURCE, TestEnv, build_image};
use serde_json::{Value, json};

/// The setting in the changelog that begins with this text.
fn printed_setting(begins: &str) -> String {
    let changelog = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/CHANGELOG-earlier.md")).unwrap();
    let (_, settings) = changelog.split_once("### Keep a result of 0.1.0").unwrap();
    let found = settings.split('`').skip(1).step_by(2).find(|code| code.starts_with(begins));
    found.unwrap_or_else(|| panic!("the changelog has no setting `{begins}`")).to_owned()
}

/// Pushes an image and attests it, as a CI job for this git ref does.
fn push_and_attest(env: &TestEnv, sequence: &str, git_ref: &str) -> String {
    let tag = format!("git-{sequence}");
    let image = env.push(&tag, AMD64.0, &tag);
    let commit = format!("{sequence:0>40}");
    let more = ["--sequence", sequence, "--commit", &commit, "--ref", git_ref];
    env.attest_as(&env.reference(&tag), "github", AMD64.1, &image.config_digest, &more).exits(0);
    env.reference(&tag)
}

#[test]
fn a_repeated_push_compresses_a_tag_again() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let push = |tag: &str, more: &str| {
        let target = env.reference(tag);
        let arguments = ["push", "image.tar", &target].into_iter().chain(more.split_whitespace());
        env.quorate(&arguments.collect::<Vec<_>>()).exits(0);
        env.tag_digest(tag)
    };
    let (plain, compressed) = (push("git-a", "--compress none"), push("git-b", ""));
    assert_eq!(push("git-a", ""), plain);
    assert_eq!(push("git-a", &printed_setting("--compress gzip")), compressed);
}

#[test]
fn latest_follows_every_build_again() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let promote = |image: &str, tags: &str| env.quorate(&["promote", image, "--tag", tags]);
    env.set_rules("single = true");
    let (release, next) =
        (push_and_attest(&env, "10", "refs/tags/v1.0.0"), push_and_attest(&env, "20", "refs/heads/main"));
    promote(&release, "1.0.0,latest").exits(0);
    let newest = env.tag_digest("latest");
    promote(&next, "latest");
    assert_eq!(env.tag_digest("latest"), newest);

    let rules = printed_setting("tag = [{ name = \"latest\", rule = \"forward\"");
    env.set_rules(&format!("single = true\n{rules}"));
    promote(&next, "latest").exits(0);
    assert_eq!(env.tag_digest("latest"), env.tag_digest("git-20"));
    // Older releases and existing versions are refused as before.
    promote(&release, "latest").exits(1).fails_with("tag-backwards");
    promote(&next, "1.0.0").exits(1).fails_with("tag-immutable");
    let checked = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    assert_eq!(checked["images"][0]["tags"][0]["rule"], "forward");
}

#[test]
fn an_empty_variable_is_an_error_again() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules("single = true");
    let release = push_and_attest(&env, "10", "refs/tags/v1.2.0");
    let input = printed_setting("tags: ");
    let input = input.trim_start_matches("tags: ").trim_matches('"');
    let tags = |variable: &str| format!("--tag={}", input.replace("${{ vars.TAGS }}", variable));
    env.quorate(&["promote", &release, &tags("")]).exits(2).fails_with("is not a tag");
    assert_eq!(env.tag_digest("latest"), None);
    env.quorate(&["promote", &release, &tags("latest,1.2.0")]).exits(0);
    assert!(env.tag_digest("latest").is_some() && env.tag_digest("1.2.0").is_some());
}

#[test]
fn version_tags_begin_with_v_again() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(&format!(
        "single = true\n{}",
        printed_setting("tag = [{ name = \"latest\", rule = \"newest\"")
    ));
    let release = push_and_attest(&env, "10", "refs/tags/v1.2.0");
    env.quorate(&["promote", &release]).exits(0);
    assert_eq!((env.tag_digest("latest"), env.tag_digest("1.2.0")), (env.tag_digest("v1.2.0"), None));
    assert!(env.tag_digest("v1.2.0").is_some());
}

/// The manifest digest of this image in release af3bda1.
const UNCOMPRESSED_DIGEST: &str = "sha256:90dd88212374626347b50f30b49204038600d47a17407229c94df6b415bdb868";

#[test]
fn push_gives_the_old_digest_again() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let digest = |run: ProgramOutput| run.exits(0).json()["image"]["digest"].as_str().unwrap().to_owned();
    let push = ["push", "image.tar", "r.example/app", "--dry-run", "-o", "json"];
    assert_ne!(digest(env.quorate(&push)), UNCOMPRESSED_DIGEST);
    let option = printed_setting("--compress none");
    assert_eq!(
        digest(env.quorate(&[&push[..], &option.split(' ').collect::<Vec<_>>()].concat())),
        UNCOMPRESSED_DIGEST
    );
    let variable = printed_setting("QUORATE_COMPRESS");
    assert_eq!(digest(env.quorate_with(&push, &[variable.split_once('=').unwrap()])), UNCOMPRESSED_DIGEST);
}

#[test]
fn a_dissent_by_another_spelling_is_waived() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |builder: &str, more: &[&str]| {
        for (_, system) in [AMD64, ARM64] {
            env.attest(&release, builder, system, more).exits(0);
        }
    };
    let other = "sha256-5Kmxn6K2Of3Vf0mOI/23MKpcECZAhY2JlgKBj6vwylw=";
    vote("github", &["--source-uri", SOURCE]);
    vote("basement", &["--source-uri", SOURCE]);
    vote("garnix", &["--source-uri", "git@github.com:acme/app.git", "--nar-hash", other]);
    let verify = || env.quorate(&["verify", &release.reference, "-o", "json"]);
    let found = verify().exits(1).json();
    assert_eq!(found["verdict"], "dissent");
    let cells =
        found["platforms"].as_array().unwrap().iter().flat_map(|row| row["cells"].as_array().unwrap());
    let statements =
        cells.filter(|cell| cell["builder"] == "garnix").map(|cell| cell["statements"][0].clone());
    let statements: Vec<Value> = statements.collect();
    assert_eq!(statements.len(), 2, "{found:#}");
    let waiver = printed_setting("waive = ");
    let entry = waiver.trim_start_matches("waive = [").trim_end_matches(']');
    let waive = statements.iter().map(|one| entry.replace("sha256:…", one.as_str().unwrap()));
    let waive: Vec<String> = waive.collect();
    env.write_policy(format!("waive = [{}]\n{}", waive.join(", "), env.policy_text(2)));
    assert_eq!(verify().exits(0).json()["verdict"], "met");
}

#[test]
fn only_the_refs_that_are_named_count() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let other = push_and_attest(&env, "10", "refs/heads/other");
    let verify = || env.quorate(&["verify", &other]);
    env.set_rules("single = true\nrefs = [\"refs/heads/*\"]");
    verify().exits(0);
    env.set_rules(&format!("single = true\n{}", printed_setting("refs = [\"refs/heads")));
    verify().exits(1);
    let main = push_and_attest(&env, "20", "refs/heads/main");
    env.quorate(&["verify", &main]).exits(0);
}

/// The `jq` filter on the page leaves out only this weakness.
#[test]
fn names_that_look_alike_can_be_left_out() {
    let env = TestEnv::start();
    let policy = env.policy_text(2).replace("\"GitHub\"", "\"Acme I\"").replace("\"Acme\"", "\"Acme l\"");
    let sources = format!("quorum = 2\nsources = [{SOURCE:?}]\n");
    env.write_policy(policy.replacen("quorum = 2\n", &sources, 1));
    env.quorate(&["policy", "check", "quorate.toml", "--strict"]).exits(1);
    let line = printed_setting("quorate policy check quorate.toml");
    let (command, filter) = line.split_once(" | jq -e ").unwrap();
    assert_eq!(filter, "'[.images[].weak[] | select(.code != \"alike\")] == []'");
    let words: Vec<&str> = command.split(' ').skip(1).collect();
    let checked = env.quorate(&words).exits(0).json();
    let images = checked["images"].as_array().unwrap().iter();
    let weak: Vec<&Value> = images.flat_map(|image| image["weak"].as_array().unwrap()).collect();
    assert_eq!(weak.iter().map(|spot| &spot["code"]).collect::<Vec<_>>(), ["alike"]);
}

#[test]
fn a_local_registry_is_asked_without_tls_again() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let folder = format!(".docker/certs.d/{}", env.host());
    fs::create_dir_all(env.path(&folder)).unwrap();
    env.write(&format!("{folder}/ca.crt"), TlsAuthority::generate("localhost").root_pem());
    let resolve = ["resolve", &release.reference];
    env.quorate(&[&resolve[..], &["--timeout", "2"]].concat()).exits(3);
    let option = printed_setting("--plain-http").replace("localhost:5000", &env.host());
    env.quorate(&[&resolve[..], &option.split(' ').collect::<Vec<_>>()].concat()).exits(0);
    env.quorate_with(&resolve, &[(&printed_setting("QUORATE_PLAIN_HTTP"), &env.host())]).exits(0);
}

#[test]
fn a_date_tag_fits_any_version_again() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules("single = true");
    let release = push_and_attest(&env, "10", "refs/tags/v1.4.2");
    let promote = || env.quorate(&["promote", &release, "--tag", "2026.01.05,1.4.2,latest"]);
    promote().exits(1).fails_with("tag-version");
    env.set_rules(&format!("single = true\n{}", printed_setting("tag = [{ name = \"20*\"")));
    promote().exits(0);
    env.quorate(&["verify", &env.reference("2026.01.05")]).exits(0);
}

#[test]
fn a_strict_check_accepts_branches_again() {
    let env = TestEnv::start();
    let check = |more: &str| {
        let latest = "tag = [{ name = \"latest\", rule = \"newest\", refs = [\"refs/tags/v*\"] }]";
        let rule = format!("quorum = 2\nsources = [{SOURCE:?}]\n{latest}\n{more}\n");
        env.write_policy(env.policy_text(2).replacen("quorum = 2\n", &rule, 1));
        env.quorate(&["policy", "check", "quorate.toml", "--strict"])
    };
    assert!(check("").exits(1).stdout.contains("any-branch"));
    check(&printed_setting("refs = [\"refs/*\"]")).exits(0);
}

#[test]
fn a_workload_with_a_refused_image_gets_a_warning_again() {
    let env = TestEnv::start();
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    let pod = pod_with_image(&env.assemble_candidate("git-1", "1").reference);
    let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": pod } });
    let ask = |options: &[&str], object: &Value| {
        let webhook = WebhookClient::start_with(&env, options);
        tokio::runtime::Runtime::new().unwrap().block_on(webhook.review("/validate", "shop", object))
    };
    assert_eq!(ask(&[], &deployment)["allowed"], false);
    let option = printed_setting("--refuse-only-pods");
    let response = ask(&[&option], &deployment);
    assert!(
        response["allowed"] == true && response["warnings"].to_string().contains("missing"),
        "{response}"
    );
    assert_eq!(ask(&[&option], &pod)["allowed"], false);
}

#[test]
fn manifests_ignore_the_variables_of_other_commands_again() {
    let env = TestEnv::start();
    env.write("1.root.json", Tuf::start(&env.bed.trusted_root()).first_root());
    let print = |before: &str| {
        let script = format!(
            "unset QUORATE_TRUSTED_ROOT
            export QUORATE_TUF_URL=https://tuf.example QUORATE_TUF_ROOT=1.root.json QUORATE_EVIDENCE_FROM=ghcr.io/acme/votes
            {before} quorate webhook manifests --image ghcr.io/acme/quorate@sha256:{}",
            "a".repeat(64)
        );
        let objects = ProgramOutput::from_command(&mut env.script_command("sh".as_ref(), &["-c", &script]))
            .exits(0)
            .stdout;
        ["tuf.example", "acme/votes"].map(|value| objects.contains(value))
    };
    assert_eq!((print(""), print(&printed_setting("env -u QUORATE_TUF_URL"))), ([true; 2], [false; 2]));
}

#[test]
fn an_empty_list_of_manifests_is_an_error_again() {
    let env = TestEnv::start();
    let audit = |files: &str| {
        ProgramOutput::from_command(
            &mut env.script_command("sh".as_ref(), &["-c", &format!("FILES=; quorate audit {files}")]),
        )
    };
    audit("$FILES").fails_with("no login for Kubernetes");
    assert_ne!(audit(&printed_setting("${FILES")).notes("FILES: ").code, 0);
}
