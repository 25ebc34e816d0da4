//! `rebuild` with real git. A script replaces Nix; `tests/peers/builds` has Nix, buildah and the sandbox.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::issuer::github_job;
use quorate_bed::{Fault, Fulcio, Issuer, client, keyless_root};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::waiting::poll_until;
use quorate_support::{
    COMMIT, GITHUB_ISSUER, MAIN_REF, NAR_HASH, ProgramOutput, SOURCE, TestEnv, build_image, clean_command,
    describe_cell,
};
use quorate_types::oci::Digest;
use serde_json::{Value, json};

use super::fake_nix::{FAKE_BUILD, IMAGE, NIX_PRELUDE, new_project, publish_and_vote, publish_candidate};
use crate::checks::page_cases::read_pack;
use crate::votes::other_tool::attach_statement;

const V1: &str = "refs/tags/v1.0.0";
const COPY_SCRIPT: &str = "cp $SYSTEM.tar \"$RESULT\"";

fn count_builds(project: &UpstreamProject) -> usize {
    project.read("builds.log").lines().count()
}

/// Builds with a command, and signs in a second run. The real sandbox is in `tests/peers`.
fn build_and_sign(project: &UpstreamProject, script: &str, more: &[&str]) -> ProgramOutput {
    let half = [&["--build-only", "builds", "--state", "other", "--build", script], more].concat();
    project
        .without_key_files(|| ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half)))
        .exits(0);
    project.rebuild(&[&["--sign-only", "builds"], more].concat())
}

fn send_signal(child: &Child, name: &str) {
    ProgramOutput::from_command(clean_command("sh").args(["-c", &format!("kill -{name} {}", child.id())]))
        .exits(0);
}

#[test]
fn a_release_is_built_once_after_the_first_vote() {
    let project = new_project();
    let commit = publish_candidate(&project, "v1.0.0", "one");
    project.env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    project.vote(&commit, V1, IMAGE, &["--key", "stranger.key"]);
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.0.0 waiting"]);
    project.vote(&commit, V1, IMAGE, &[]);
    assert_eq!(list_build_statuses(&project.rebuild(&["--dry-run"]).exits(0)), ["v1.0.0 unbuilt"]);
    assert_eq!(count_builds(&project), 0);

    let text = project.rebuild(&["-o", "text"]).exits(0).stdout;
    assert!(text.contains("✓ v1.0.0  linux/amd64  identical, voted; on the branch main\n"), "{text}");
    assert!(project.is_approved(&commit));
    project.env.bed.registry.clear_requests();
    assert_eq!(list_build_statuses(&project.rebuild(&["--state", "new"]).exits(0)), ["v1.0.0 already"]);
    assert!(project.list_stored_manifests().is_empty());
    assert_eq!(project.read("builds.log"), ".#packages.x86_64-linux.app\n");
    assert_eq!(fs::read_dir(project.env.path("state/builds")).unwrap().count(), 0);
}

#[test]
fn a_release_is_found_by_its_version_tag() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let rebuild = || list_build_statuses(&project.rebuild(&["--commit-prefix", "removed-"]).exits(0));
    assert_eq!(rebuild(), ["v1.0.0 waiting"]);

    project.env.edit_policy("quorum = 2", "quorum = 1");
    project.env.quorate(&["promote", &project.candidate(&commit)]).exits(0);
    assert_eq!(rebuild(), ["v1.0.0 voted"]);
}

#[test]
fn nothing_is_built_for_a_vote_that_cannot_count() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.rebuild(&["--transparency", "none"]).exits(2).fails_with("log-missing");

    project.env.edit_policy("\"Acme\"", "\"Acme\"\nrevoked = { from = 2020-01-01T00:00:00Z }");
    project.rebuild(&[]).exits(2).fails_with("key-revoked");
    assert_eq!(count_builds(&project), 0);

    project.env.edit_policy("2020", "2200");
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn a_vote_never_decides_what_is_built() {
    let project = new_project();
    let lies: [(&str, &[&str], &str); 5] = [
        ("source", &["--source-uri", "git+https://git.example/fork"], "source-not-allowed"),
        ("sequence", &["--sequence", "1763700001"], "not the commit time 1763700000"),
        ("target", &["--target", "debug"], "target-not-allowed"),
        ("ref", &[], "git has no refs/tags/v9 on this commit"),
        (
            "commit",
            &["--commit", COMMIT],
            "waiting for the first vote; the vote of github is rejected (other-group)",
        ),
    ];
    for (tag, lie, expected) in lies {
        let commit = publish_candidate(&project, tag, tag);
        project.vote(&commit, &format!("refs/tags/{}", if tag == "ref" { "v9" } else { tag }), IMAGE, lie);
        let run = project.rebuild(&["--ref", &format!("tags/{tag}")]).exits(i32::from(tag != "commit"));
        assert!(first_build_detail(&run).contains(expected), "{}", run.stdout);
    }
    assert_eq!(count_builds(&project), 0);
    // The contradictions do not keep an honest release from its vote.
    let honest = publish_and_vote(&project, "v1.0.0");
    assert_eq!(project.rebuild(&[]).exits(1).json()["outcome"], "contradiction");
    assert!(project.is_approved(&honest));
    assert_eq!(count_builds(&project), 1);
}

#[test]
fn pull_requests_and_refs_that_the_policy_excludes_are_not_built() {
    let project = new_project();
    let base = project.commit_and_tag("base");
    let commit = publish_and_vote(&project, "v1.0.0");
    project.git(&["update-ref", "refs/pull/1/head", &commit]);
    project.git(&["tag", "--delete", "v1.0.0"]);
    project.git(&["reset", "--quiet", "--hard", &base]);
    let rebuild = || project.rebuild(&[&project.candidate(&commit), "--ref", "*", "--on-branch", "any"]);
    assert_eq!(list_build_statuses(&rebuild().exits(1)), ["- contradiction"]);
    project.git(&["tag", "v1.0.0", &commit]);
    project.env.edit_policy("targets", "refs = [\"refs/tags/v2*\"]\ntargets");
    assert_eq!(list_build_statuses(&rebuild().exits(1)), ["- contradiction"]);
    assert_eq!(count_builds(&project), 0);
    project.env.edit_policy("v2*", "v*");
    assert_eq!(list_build_statuses(&rebuild().exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn the_policy_or_the_owner_must_name_source_target_and_system() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let fork = quorate_bed::Bystander::start();
    project.rebuild(&["--source", &format!("https://{}/fork", fork.host())]).exits(2).fails_with("`sources`");
    fork.assert_not_contacted();
    project.env.edit_policy("[\"app\"]", "[\"app\", \"db\"]");
    project.rebuild(&["--package", "app"]).exits(2).fails_with("one image");
    project.env.edit_policy("targets", "# ");
    project.rebuild(&[]).exits(2).fails_with("targets = [\"app\"]");
    assert_eq!(list_build_statuses(&project.rebuild(&["--target", "db"]).exits(1)), ["v1.0.0 contradiction"]);
    project.env.edit_policy("sources", "# ");
    project.rebuild(&[]).exits(2).fails_with("sources = [");
    let named = ["--source", SOURCE, "--target", "app"];
    project.env.edit_policy("\"Acme\"", "\"Acme\"\nsystems = [\"aarch64-linux\"]");
    project.rebuild(&named).exits(2).fails_with("(system-not-allowed)");
    project.env.edit_policy("aarch64", "x86_64");
    ProgramOutput::from_command(project.rebuild_command(&named).env("QUORATE_BUILDER", "garnix"))
        .exits(2)
        .fails_with("builder-claim");
    ProgramOutput::from_command(project.rebuild_command(&named).env("NIX_SANDBOX", "relaxed"))
        .exits(2)
        .notes("set `sandbox = true`");
    assert_eq!(count_builds(&project), 0);
    assert_eq!(list_build_statuses(&project.rebuild(&named).exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn a_registry_can_hide_work_but_causes_no_build_and_no_alarm() {
    let project = new_project();
    publish_and_vote(&project, "old");
    fs::copy(project.env.path(IMAGE), project.env.path("old.tar")).unwrap();
    let commit = publish_and_vote(&project, "v1.0.0");
    let rebuild = || project.rebuild(&["--ref", V1]);
    for replacement in ["other.tar", "old.tar"] {
        project.publish(&commit, &[replacement]);
        assert_eq!(list_build_statuses(&rebuild().exits(0)), ["v1.0.0 waiting"]);
    }
    assert_eq!(count_builds(&project), 0);
    project.publish(&commit, &[IMAGE]);
    project.env.quorate(&["push", IMAGE, &project.env.reference("own")]).exits(0);
    let manifest = client::get_manifest(&project.env.host(), "acme/app", "own").unwrap().body;
    let manifest: Value = serde_json::from_slice(&manifest).unwrap();
    // Without the record of the push, `rebuild` does not wait for the layer.
    fs::remove_dir_all(project.env.path(".local/state/quorate/new-images")).unwrap();
    project
        .env
        .bed
        .registry
        .add_fault(Fault::status(404).path(manifest["layers"][0]["digest"].as_str().unwrap()));
    assert_eq!(list_build_statuses(&rebuild().exits(3)), ["v1.0.0 failed"]);
    project.env.bed.registry.clear_faults();
    assert_eq!(list_build_statuses(&rebuild().exits(0)), ["v1.0.0 voted"]);
    assert_eq!(count_builds(&project), 1);
}

#[test]
fn a_git_host_cannot_replace_the_content_of_a_commit() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let other = project.git(&["hash-object", "-w", "../other.tar"]);
    project.git(&["replace", &project.git(&["rev-parse", "HEAD:x86_64-linux.tar"]), &other]);
    project.rebuild(&[]).exits(0);
    assert!(project.is_approved(&commit));
    fs::remove_dir_all(project.env.path("origin")).unwrap();
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(3)), ["- failed"]);
}

#[test]
fn late_tags_hotfixes_and_moved_tags_get_their_votes() {
    let project = new_project();
    let rebuild = || list_build_statuses(&project.rebuild(&["--ref", "main,v*", "--since", "1h"]).exits(0));
    let merged = publish_candidate(&project, "merged", "one");
    project.vote(&merged, MAIN_REF, IMAGE, &[]);
    assert_eq!(rebuild(), ["main voted"]);
    // The tag is new, but it only has the time of its old commit.
    project.git(&["tag", "v1.5.0"]);
    project.vote(&merged, "refs/tags/v1.5.0", IMAGE, &[]);
    assert_eq!(rebuild(), ["main already", "v1.5.0 voted"]);
    assert_eq!(count_builds(&project), 1);
    project.env.quorate(&["promote", &project.candidate(&merged), "--tag", "1.5.0"]).exits(0);

    project.git(&["switch", "--quiet", "--create", "old"]);
    for message in ["hotfix", "the tag is moved"] {
        let commit = publish_candidate(&project, "v1.4.3", message);
        project.vote(&commit, "refs/tags/v1.4.3", IMAGE, &[]);
        assert_eq!(rebuild(), ["main already", "v1.4.3 voted", "v1.5.0 already"]);
        assert!(project.is_approved(&commit));
    }
}

#[test]
fn a_late_tag_that_changes_the_image_is_built_again() {
    let project = new_project();
    let commit = publish_candidate(&project, "merged", "one");
    project.vote(&commit, MAIN_REF, IMAGE, &[]);
    project.env.write("hook", "if git --git-dir=.git describe --tags; then cp ~/other.tar \"$RESULT\"; fi");
    assert_eq!(list_build_statuses(&project.rebuild(&["--ref", "main"]).exits(0)), ["main voted"]);
    project.git(&["tag", "v1.0.0"]);
    project.publish(&commit, &["other.tar"]);
    project.vote(&commit, V1, "other.tar", &[]);
    assert_eq!(list_build_statuses(&project.rebuild(&["--ref", V1]).exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn a_command_builds_each_ref_itself() {
    let project = new_project();
    let script = format!("if git describe --tags; then cp ~/other.tar \"$RESULT\"; else {COPY_SCRIPT}; fi");
    let commit = publish_candidate(&project, "v1.0.0", "debug");
    project.vote(&commit, MAIN_REF, IMAGE, &[]);
    let rebuild = || build_and_sign(&project, &script, &["--ref", "main,v*"]);
    assert_eq!(list_build_statuses(&rebuild().exits(0)), ["main voted", "v1.0.0 waiting"]);
    // The first builder claims that the tag has the image of `main`.
    project.vote(&commit, V1, IMAGE, &[]);
    assert_eq!(list_build_statuses(&rebuild().exits(1)), ["main already", "v1.0.0 differs"]);
}

#[test]
fn two_refs_of_a_commit_are_released_with_two_images() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0-rc.1");
    let candidate = project.candidate(&commit);
    let first = format!("{candidate}-v1.0.0-rc.1");
    project.env.quorate(&["assemble", &first, &candidate]).exits(0);

    // The jobs of the second tag move the candidate of the commit, before the second builder has run.
    project.git(&["tag", "v1.0.0"]);
    project.publish(&commit, &["other.tar"]);
    project.vote(&commit, V1, "other.tar", &[]);

    let script =
        format!("if [ $SOURCE_REF = {V1} ]; then cp ~/other.tar \"$RESULT\"; else {COPY_SCRIPT}; fi");
    let mut statuses = list_build_statuses(&build_and_sign(&project, &script, &["--ref", "v*"]).exits(0));
    statuses.sort();
    assert_eq!(statuses, ["v1.0.0 voted", "v1.0.0-rc.1 voted"]);
    project.rebuild(&["--record-dissent", "--ref", "v*"]).exits(0);

    for (image, version) in [(&first, "1.0.0-rc.1"), (&candidate, "1.0.0")] {
        project.env.quorate(&["promote", image, "--tag", version]).exits(0);
        project.env.quorate(&["verify", &project.env.reference(version)]).exits(0);
    }
    assert_ne!(project.env.tag_digest("1.0.0-rc.1"), project.env.tag_digest("1.0.0"));
}

#[test]
fn no_vote_of_this_builder_replaces_a_build() {
    for key in ["basement.key", "old.key"] {
        let project = new_project();
        project.env.quorate(&["key", "generate", "old.key"]).exits(0);
        let keys = "keys = [{ key = \"old.key.pub\" }, { key = \"basement.key.pub\" }]";
        project.env.edit_policy("key = \"basement.key.pub\"", keys);
        let commit = publish_candidate(&project, "v1.0.0", "one");
        project.publish(&commit, &["other.tar"]);
        project.vote(&commit, V1, "other.tar", &[]);
        project.vote(&commit, MAIN_REF, "other.tar", &["--builder", "basement", "--key", key]);
        project.env.bed.registry.clear_requests();
        assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 differs"], "{key}");
        assert!(project.list_stored_manifests().is_empty());
    }
}

#[test]
fn a_pattern_with_refs_matches_only_full_names() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    for branch in ["refs/heads/refs/tags/v9", "refs/heads/vendor"] {
        project.git(&["update-ref", branch, &commit]);
        project.vote(&commit, branch, IMAGE, &[]);
    }
    let found = |pattern| list_build_statuses(&project.rebuild(&["--dry-run", "--ref", pattern]).exits(0));
    assert_eq!(found("refs/tags/*"), ["v1.0.0 unbuilt"]);
    assert_eq!(found("v*"), ["v1.0.0 unbuilt"]);
    assert_eq!(found("vendor"), ["vendor unbuilt"]);
    project.rebuild(&["--dry-run", "--ref", "web-v*"]).exits(2).notes("`refs/tags/web-v*`");
    assert_eq!(found("refs/tags/v1*, refs/heads/refs/*"), ["v1.0.0 unbuilt", "v9 unbuilt"]);

    // The building half applies its own patterns to a work list.
    project.rebuild(&["--sign-only", "builds", "--work", "work.json", "--ref", "*"]).exits(0);
    let half = ["--build-only", "builds", "--work", "work.json", "--state", "other", "--ref", "refs/tags/*"];
    let built = project
        .without_key_files(|| ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half)));
    assert_eq!(list_build_statuses(&built.exits(0)), ["v1.0.0 built"]);
}

#[test]
fn a_dissent_needs_a_policy() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.write("hook", "cp ~/other.tar \"$RESULT\"");
    let rebuild = |more: &[&str]| {
        let options = [&project.env.repository(), "--source", SOURCE, "--target", "app", "--record-dissent"];
        ProgramOutput::from_command(
            project.rebuild_command(&[&options[..], more].concat()).env_remove("QUORATE_POLICY"),
        )
    };
    project.env.bed.registry.clear_requests();
    rebuild(&[]).exits(2).fails_with("`--policy FILE`");
    assert!(project.env.bed.registry.writes().is_empty());
    assert_eq!(list_build_statuses(&rebuild(&["--policy", "quorate.toml"]).exits(0)), ["v1.0.0 dissented"]);
    assert!(!project.is_approved(&commit));
}

#[test]
fn a_statement_without_a_ref_causes_no_dissent_about_one_of_several_refs() {
    const NIX_SEED: &str = "nix-seed/provenance";
    quorate::init().unwrap();
    let project = new_project();
    project.env.edit_policy(
        "targets = [\"app\"]",
        &format!("single = true\ntypes = [{NIX_SEED:?}]\nunbound = true"),
    );
    project.env.write(IMAGE, build_image("amd64", "one").docker_archive());
    let commit = project.commit_and_tag("v1.0.0");
    let image = project.env.push(&format!("git-{commit}"), "amd64", "other");
    let predicate = json!({
        "gitHash": commit, "system": "x86_64-linux", "narHash": NAR_HASH, "builder": { "identity": "github" },
    });
    attach_statement(&project.env, &image, "github", (NIX_SEED, &predicate), true);
    let rebuild = || project.rebuild(&["--package", "app", "--record-dissent"]);
    let run = rebuild().exits(1);
    assert!(first_build_detail(&run).contains("no dissent is signed"), "{}", run.stdout);
    project.git(&["commit", "--quiet", "--allow-empty", "--message", "main moves on"]);
    assert_eq!(list_build_statuses(&rebuild().exits(0)), ["v1.0.0 dissented"]);
}

#[test]
fn a_large_lock_file_is_hashed_byte_for_byte() {
    let (project, lock) = (new_project(), vec![0xff; 1 << 20]);
    project.env.write("origin/flake.lock", &lock);
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    project.env.quorate(&["pack", &project.candidate(&commit), "--out", "pack.json"]).exits(0);
    let has_hash = |bundle: &[u8]| {
        let bundle: Value = serde_json::from_slice(bundle).unwrap();
        let payload = STANDARD.decode(bundle["dsseEnvelope"]["payload"].as_str().unwrap()).unwrap();
        String::from_utf8(payload).unwrap().contains(&Digest::of(&lock).to_string())
    };
    assert!(read_pack(&project.env, "pack.json").bundles.values().any(|bundle| has_hash(bundle)));
}

#[test]
fn two_machines_with_one_key_divide_commits_and_build_several_systems() {
    let project = new_project();
    let arm = "origin/aarch64-linux.tar";
    project.env.write(arm, build_image("arm64", "one").docker_archive());
    let commit = publish_and_vote(&project, "v1.0.0");
    project.publish(&commit, &[IMAGE, arm]);
    project.vote(&commit, V1, arm, &[]);
    let rows = [("1/2", "one"), ("2/2", "two")].map(|(share, state)| {
        list_build_statuses(
            &project.rebuild(&["--platform", "amd64,arm64", "--share", share, "--state", state]).exits(0),
        )
    });
    assert_eq!(rows.concat(), ["v1.0.0 voted"; 2]);
    assert!(project.is_approved(&commit));

    let commit = publish_and_vote(&project, "v2.0.0");
    std::thread::scope(|scope| {
        for state in ["one", "two"] {
            let project = &project;
            scope.spawn(move || project.rebuild(&["--state", state]).exits(0));
        }
    });
    assert!(project.is_approved(&commit));
}

#[test]
fn a_difference_names_the_file_keeps_both_images_and_is_sent_once() {
    let project = new_project();
    publish_and_vote(&project, "v0.9.0");
    project.rebuild(&[]).exits(0);
    let commit = publish_candidate(&project, "v1.0.0", "one");
    project.publish(&commit, &["other.tar"]);
    project.vote(&commit, V1, "other.tar", &[]);
    project.install_script("notify", "cat >>notifications; echo >>notifications");
    let options = ["--ref", V1, "--notify-program", "bin/notify"];
    project.env.bed.registry.clear_requests();
    for _ in 0..2 {
        let run = project.rebuild(&options).exits(1);
        assert_eq!(first_build_detail(&run), "differs in layer 1 of 1: message");
        assert_eq!(run.json()["builds"][0]["causes"][0]["entries"][0]["path"], "message");
        assert!(run.stderr.contains("after 1 identical image"), "{}", run.stderr);
        let files = &run.json()["builds"][0]["files"];
        project.env.quorate(&["compare", files[0].as_str().unwrap(), IMAGE]).exits(0);
        project.env.quorate(&["compare", files[1].as_str().unwrap(), "other.tar"]).exits(0);
    }
    assert!(project.list_stored_manifests().is_empty());
    for _ in 0..2 {
        let run = project.rebuild(&[&options[..], &["--record-dissent"]].concat()).exits(0);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 dissented"]);
    }
    let verdict = project.env.quorate(&["verify", &project.candidate(&commit), "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&verdict, "linux/amd64", "basement"), "dissent signed-dissent");
    assert_eq!((count_builds(&project), project.read("notifications").lines().count()), (3, 1));
}

#[test]
fn an_unstable_build_signs_nothing() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.env.write("hook", "cp ~/other.tar \"$RESULT\"; rm ~/hook");
    project.env.bed.registry.clear_requests();
    assert_eq!(list_build_statuses(&project.rebuild(&["--record-dissent"]).exits(1)), ["v1.0.0 unstable"]);
    assert!(project.list_stored_manifests().is_empty());
    assert_eq!(list_build_statuses(&project.rebuild(&["--retry"]).exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn another_nar_hash_is_a_difference_unless_only_the_image_must_agree() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.write("hook", "chmod +x \"$RESULT\"");
    assert!(first_build_detail(&project.rebuild(&[]).exits(1)).contains("the narHash only"));
    project.env.edit_policy("targets", "agree = \"image\"\ntargets");
    project.rebuild(&[]).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn a_failed_build_is_no_difference_and_waits_for_its_next_attempt() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let failures: [(&str, &[&str], &str); 5] = [
        ("", &["--min-free", "999999999"], "MB are free"),
        ("sleep 600", &["--build-timeout", "1s"], "took longer than 1s"),
        ("echo text >\"$RESULT\"", &[], "no usable image"),
        ("cp ~/other.tar \"$RESULT\"; echo 'exit 8' >~/hook", &[], "exit status: 8"),
        ("echo no compiler; exit 7", &[], "no compiler"),
    ];
    for (hook, options, expected) in failures {
        project.env.write("hook", hook);
        let run = project.rebuild(&[options, &["--retry", "--record-dissent"]].concat()).exits(3);
        assert!(first_build_detail(&run).contains(expected), "{}", run.stdout);
    }
    assert!(first_build_detail(&project.rebuild(&[]).exits(3)).contains("no compiler"));
    project.env.write("hook", "");
    project.rebuild(&[]).exits(3).fails_with("the next attempt is at");
    project.env.write(
        "state/state.json",
        project.read("state/state.json").replace("\"retryAt\": \"2", "\"retryAt\": \"1"),
    );
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn a_failed_build_shows_whole_lines_of_its_log_only_where_it_ran() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let script = "echo 'Exception: no such file'; for n in 1 2 3 4; do printf '\\tat a.B.c(B.java:%0200d)\\n' $n; done; \
        echo '1 error'; exit 1";
    let text = project.build_only(&["--state", "other", "--build", script, "-o", "text"]).exits(3).stdout;
    assert!(text.contains("\n    | Exception: no such file\n    | 1 error\n    log: "), "{text}");
    // The building half controls the log, and could make it a link to the key.
    assert_eq!(project.rebuild(&["--sign-only", "builds"]).exits(3).json()["builds"][0]["log"], json!([]));
}

#[test]
fn a_run_that_is_killed_at_any_step_is_completed_by_the_next() {
    let project = new_project();
    let git = ProgramOutput::from_command(clean_command("sh").args(["-c", "command -v git"])).stdout;
    let killer = "case \"$*\" in *\"$(cat STEP)\"*) kill -KILL $PPID; exit ;; esac";
    let killer = killer.replace("STEP", project.env.path("step").to_str().unwrap());
    project.install_script("git", &format!("{killer}\nexec {} \"$@\"", git.trim()));
    project.install_script("nix", &format!("{killer}\n{NIX_PRELUDE}\n{FAKE_BUILD}"));
    for step in ["--bare", "--prune", "--depth", "--detach", "--expr", "--out-link", "--json"] {
        let commit = publish_and_vote(&project, &format!("at{step}"));
        project.env.write("step", step);
        project.rebuild(&[]).exits(-1);
        project.env.write("step", "no such step");
        project.rebuild(&[]).exits(0);
        assert!(project.is_approved(&commit), "{step}");
    }
    // The vote is signed, but not attached.
    let (commit, before) = (publish_and_vote(&project, "attach"), count_builds(&project));
    project.env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    project.rebuild(&[]).exits(3);
    project.env.bed.registry.clear_faults();
    project.rebuild(&[]).exits(0);
    assert!(project.is_approved(&commit));
    assert_eq!(count_builds(&project), before + 1);
}

#[test]
fn a_service_has_a_status_page_and_holds_its_state_folder() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let mut service = project.rebuild_command(&["--every", "1h", "--status", "127.0.0.1:0"]);
    let mut service = service.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notes = BufReader::new(service.stderr.take().unwrap()).lines();
    let mut reports = BufReader::new(service.stdout.take().unwrap()).lines();
    let address = notes.next().unwrap().unwrap().replace("status: listening on ", "");
    let report = reports.next().unwrap().unwrap();
    let page = |path| String::from_utf8(client::get(&address, path, None).unwrap().body).unwrap();
    let (status, metrics, second) = (page("/"), page("/metrics"), project.rebuild(&[]));
    send_signal(&service, "TERM");
    assert_eq!(service.wait().unwrap().code(), Some(0));
    assert!(
        report.contains("\"outcome\":\"voted\"") && status.contains("identical, voted"),
        "{report}\n{status}"
    );
    assert!(metrics.contains("quorate_rebuild_builds{status=\"voted\"} 1\n"), "{metrics}");
    second.exits(3).fails_with("another `quorate rebuild`");
}

#[test]
#[ignore = "slow"]
fn slow_old_git_tags_cost_no_requests() {
    let project = new_project();
    let old = project.commit_and_tag("v0");
    let mut packed = String::new();
    (0..20_000).for_each(|number| writeln!(packed, "{old} refs/tags/v0.{number}").unwrap());
    project.env.write("origin/.git/packed-refs", packed);
    assert!(list_build_statuses(&project.rebuild(&["--since", "1h"]).exits(0)).is_empty());
    // The builder only checks that it may upload.
    let requests = project.env.bed.registry.requests();
    assert!(requests.len() <= 3 && requests.iter().all(|request| !request.path.contains("/manifests/")));
    publish_and_vote(&project, "v1.0.0");
    assert_eq!(list_build_statuses(&project.rebuild(&["--since", "1h"]).exits(0)), ["v1.0.0 voted"]);
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)).len(), 200);
    assert!(project.env.bed.registry.requests().iter().all(|request| !request.path.ends_with("/tags/list")));
}

#[test]
fn required_systems_that_are_not_built_are_named() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let has_note = || project.rebuild(&["--dry-run"]).stderr.contains("does not build arm64");
    assert!(!has_note());
    project.env.edit_policy("]\noptional = [", ", ");
    assert!(has_note());
    project.env.edit_policy(", \"linux/arm64\"]", "]\nsince = { 'linux/arm64' = 1 }");
    assert!(has_note());
}

#[test]
fn a_key_in_an_open_file_is_refused() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let line = "quorate rebuild --key /dev/fd/3 3<basement.key";
    ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-c", line]))
        .exits(2)
        .fails_with("the open file `/dev/fd/3`");
    assert_eq!(count_builds(&project), 0);
}

#[test]
fn a_build_inherits_no_open_file() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.env.write("login", "secret");
    project.env.write("hook", "cat /dev/fd/3 /dev/fd/9 >~/seen || true");
    let line = "quorate rebuild --key basement.key 3<login 9<login";
    ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-c", line])).exits(0);
    // A preloaded library, such as that of `.ci/test-at`, can open a file of its own as number 3.
    assert_eq!((count_builds(&project), project.read("seen").contains("secret")), (1, false));
}

#[test]
fn keys_are_found_in_each_form_that_signs() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let half = || project.rebuild_command_without_key(&["--build-only", "builds", "--state", "other"]);
    let body = |pem: &str| pem.lines().filter(|line| !line.starts_with('-')).collect::<String>();
    let key = project.read("basement.key");
    for form in [STANDARD.encode(&key), body(&key), format!("\"{}\"", key.replace('\n', "\\n"))] {
        ProgramOutput::from_command(project.rebuild_command(&["--pass-env", "ANY"]).env("ANY", &form))
            .exits(2)
            .fails_with("--pass-env ANY");
        project.without_key_files(|| {
            ProgramOutput::from_command(half().env("ANY", &form)).exits(2).fails_with("the variable ANY");
            project.env.write("secret", &form);
            ProgramOutput::from_command(&mut half()).exits(2).fails_with("the key `./secret`");
            // GitLab passes the path of a file.
            fs::rename(project.env.path("secret"), project.env.path("bin/secret")).unwrap();
            ProgramOutput::from_command(half().env("ANY", project.env.path("bin/secret")))
                .exits(2)
                .fails_with("the variable ANY");
        });
    }
    assert_eq!(count_builds(&project), 0);
    let public = project.read("basement.key.pub");
    let public = [("ONE", STANDARD.encode(&public)), ("OTHER", body(&public))];
    project.without_key_files(|| ProgramOutput::from_command(half().envs(public))).exits(0);
}

#[test]
fn the_work_list_is_not_written_through_a_link() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let key = project.read("basement.key");
    let sign = |script: &str, list: &str| {
        let script = format!("rm -rf builds; mkdir builds; {script}");
        ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-ec", &script]))
            .exits(0);
        project.rebuild(&["--sign-only", "builds", "--work", list])
    };
    for entry in ["ln -s ~/basement.key", "ln ~/basement.key", "ln -s ~/new", "mkfifo"] {
        sign(&format!("{entry} builds/work.json"), "builds/work.json").exits(0);
        assert!(project.read("builds/work.json").contains(V1), "{entry}");
    }
    sign("ln -s ~ builds/lists", "builds/lists/basement.key").exits(3).fails_with("is a link");
    sign("mkdir builds/lists", "builds/lists/work.json").exits(0);
    assert_eq!((project.read("basement.key"), project.read("new")), (key, String::new()));
}

#[test]
fn the_building_half_refuses_to_start_next_to_a_secret() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let half = || project.rebuild_command_without_key(&["--build-only", "builds"]);
    let login = format!(r#"{{"auths":{{"{}":{{"auth":"Y2k6c2VjcmV0"}}}}}}"#, project.env.host());
    for (name, value) in [
        ("QUORATE_KEY", "basement.key"),
        ("QUORATE_IDENTITY_TOKEN", "token"),
        ("QUORATE_CREDS", "gcp"),
        ("ANY_NAME", &project.read("basement.key")),
        ("SIGSTORE_ID_TOKEN", "token"),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "token"),
        ("DOCKER_AUTH_CONFIG", &login),
    ] {
        project
            .without_key_files(|| ProgramOutput::from_command(half().env(name, value)))
            .exits(2)
            .fails_with("--build-only");
    }
    ProgramOutput::from_command(&mut half()).exits(2).fails_with("could read the key `./");
    assert_eq!(count_builds(&project), 0);
    assert_eq!(
        list_build_statuses(&project.without_key_files(|| ProgramOutput::from_command(&mut half())).exits(0)),
        ["v1.0.0 built"]
    );
}

#[test]
fn two_jobs_build_without_the_registry_and_sign_without_a_key() {
    let project = new_project();
    let env = &project.env;
    let commit = publish_and_vote(&project, "v1.0.0");
    let issuer = Issuer::start(GITHUB_ISSUER);
    let fulcio = Fulcio::start(&[&issuer]);
    env.write("root.json", keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[&fulcio]).to_string());
    let workflow = "https://github.com/others/rebuilds/.github/workflows/rebuild.yml@refs/heads/main";
    let identity = format!("issuer = \"{GITHUB_ISSUER}\"\nsan = \"{workflow}\"\nclaims = \"workflow\"");
    project.env.edit_policy("key = \"basement.key.pub\"", &identity);
    let sign = || {
        let mut half = project.rebuild_command_without_key(&["--sign-only", "builds", "--work", "work.json"]);
        half.env(
            "SIGSTORE_ID_TOKEN",
            issuer.token(&github_job("others/rebuilds", "rebuild.yml", MAIN_REF, COMMIT)),
        );
        list_build_statuses(
            &ProgramOutput::from_command(half.env("QUORATE_FULCIO_URL", fulcio.url())).exits(0),
        )
    };
    assert_eq!(sign(), ["v1.0.0 unbuilt"]);
    env.bed.registry.clear_requests();
    let half = ["--build-only", "builds", "--work", "work.json", "--state", "other", "--build", COPY_SCRIPT];
    project
        .without_key_files(|| ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half)))
        .exits(0);
    assert!(env.bed.registry.requests().is_empty());
    assert_eq!(sign(), ["v1.0.0 voted"]);
    assert!(project.is_approved(&commit));
    assert_eq!(count_builds(&project), 0);
}

#[test]
fn the_signing_half_follows_no_link_out_of_a_build() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let half = ["--build-only", "builds", "--state", "other"];
    project
        .without_key_files(|| ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half)))
        .exits(0);
    let replace = |script: &str| {
        let script = format!("cd builds/*/1 && rm -rf out && mkdir out && {script}");
        ProgramOutput::from_command(
            project.rebuilder_command("sh".as_ref(), &["-c", &script]).env("IMAGE", project.env.path(IMAGE)),
        )
        .exits(0);
        project.rebuild(&["--sign-only", "builds"])
    };
    for (script, expected) in [
        ("ln -s \"$IMAGE\" out/result", "leaves the folder"),
        ("mkdir out/result && ln -s ~/basement.key out/result/oci-layout", "leaves the folder"),
        ("cp \"$IMAGE\" ~/result && rmdir out && ln -s ~ out", "leaves the folder"),
        ("dd if=/dev/null of=out/result bs=1024k seek=102400", "larger than 64 GiB"),
        ("cp \"$IMAGE\" out/result && ln -s ~/basement.key program", "leaves the folder"),
        ("rm program && mkfifo out/result", "not a regular file"),
    ] {
        let run = replace(script).exits(3);
        assert!(first_build_detail(&run).contains(expected), "{script}: {}", run.stdout);
    }
    assert_eq!(
        list_build_statuses(&replace("cp \"$IMAGE\" out/image && ln -s image out/result").exits(0)),
        ["v1.0.0 voted"]
    );
}

#[test]
fn a_builder_without_a_policy_file_votes_once() {
    let project = new_project();
    project.push_policy(&project.env.read_policy());
    let commit = publish_and_vote(&project, "v1.0.0");
    let line = "quorate rebuild \"$IMAGE\" --source https://github.com/acme/app --ref 'refs/tags/v*' \
                --platform x86_64-linux --since any --newest 10 --package packages.SYSTEM.app-image \
                --target app --state state --key basement.key";
    for expected in ["v1.0.0 voted", "v1.0.0 already"] {
        let mut shell = project.rebuilder_command("sh".as_ref(), &["-c", line]);
        shell.env_remove("QUORATE_POLICY").env_remove("QUORATE_SINCE").env("IMAGE", project.env.repository());
        assert_eq!(list_build_statuses(&ProgramOutput::from_command(&mut shell).exits(0)), [expected]);
    }
    assert!(project.is_approved(&commit));
    assert_eq!(project.read("builds.log"), ".#packages.x86_64-linux.app-image\n");
}

#[test]
fn the_cron_job_of_the_example_fails_after_signing_if_a_build_has_failed() {
    let env = TestEnv::start();
    let example = include_str!("../../../examples/rebuilder/cronjob.yaml");
    let lines: Vec<&str> =
        example.lines().filter_map(|line| line.get(line.find("quorate rebuild ghcr.io")?..)).collect();
    let succeeds = |line: &str, code: u8| {
        let script = format!("mkdir -p outcome; quorate() {{ return {code}; }}; {line}");
        ProgramOutput::from_command(&mut env.script_command("sh".as_ref(), &["-c", &script])).code == 0
    };
    assert!(succeeds(lines[0], 0) && succeeds(lines[1], 0));
    assert!(!succeeds(lines[0], 2));
    assert!(succeeds(lines[0], 3) && !succeeds(lines[1], 0));
}

#[test]
fn the_two_halves_in_the_examples_give_a_vote() {
    for example in ["README.md", "cronjob.yaml"] {
        let project = new_project();
        project.env.write("origin/build", COPY_SCRIPT);
        project.push_policy(&project.env.read_policy());
        let commit = publish_and_vote(&project, "v1.0.0");
        let shell = |line: &str| {
            let line = line.replace("ghcr.io/acme/app", &project.env.repository());
            let mut shell = project.rebuilder_command("sh".as_ref(), &["-ec", &line]);
            shell.env_remove("QUORATE_POLICY");
            shell
        };
        ProgramOutput::from_command(&mut shell("mkdir secrets; cp basement.key secrets")).exits(0);
        let text = fs::read_to_string(
            Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/rebuilder").join(example),
        );
        // Signed git tags need ssh-keygen, which only the tests with peers have.
        let text = text.unwrap().replace("\\\n", "").replace("--signed-by signers/allowed_signers", "");
        let halves = text.lines().filter(|line| line.contains("-only builds"));
        let lines: Vec<&str> =
            halves.filter_map(|line| line.get(line.find("quorate rebuild ghcr.io")?..)).collect();
        project
            .without_key_files(|| {
                ProgramOutput::from_command(shell(lines[0]).env("QUORATE_REBUILD_STATE", "other"))
            })
            .exits(0);
        ProgramOutput::from_command(
            shell(lines[1]).env("QUORATE_KEY", "basement.key").env("REGISTRY_LOGIN", "a:b"),
        )
        .exits(0);
        assert!(project.is_approved(&commit), "{example}");
    }
}

#[test]
fn an_idle_round_downloads_no_manifest_and_notices_a_lost_vote() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    let registry = &project.env.bed.registry;
    let own_vote = project.list_stored_manifests().pop().unwrap();

    registry.clear_requests();
    let service = project
        .rebuild_command(&["--every", "1s"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let list_paths = |method: &str, part: &str| -> Vec<String> {
        let requests = registry.requests().into_iter();
        requests
            .filter(|request| request.method == method && request.path.contains(part))
            .map(|request| request.path)
            .collect()
    };
    poll_until("three rounds", || list_paths("HEAD", &commit).len() >= 3);
    let downloads = list_paths("GET", "/manifests/");

    assert_eq!(
        quorate_bed::client::send(&project.env.host(), "DELETE", &own_vote, &[], &[]).unwrap().status,
        202
    );
    poll_until("the new vote", || {
        !list_paths("PUT", "/manifests/").is_empty() && project.is_approved(&commit)
    });
    send_signal(&service, "TERM");
    ProgramOutput::wait_for(service).exits(0);
    assert_eq!(downloads.len(), 4, "the index, the image and two votes: {downloads:?}");
}
