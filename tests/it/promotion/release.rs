//! `release`: one command assembles, votes and promotes.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use quorate_bed::image::Image;
use quorate_bed::{Fault, RegistryOptions, client};
use quorate_support::waiting::wait_for_message;
use quorate_support::{ProgramOutput, TestEnv};

use super::tagged_project::TaggedProject;

const TAG: &str = "refs/tags/v1.4.2";
const RELEASE: &str = "quorate release --digests ../digests --key ../github.key";

fn start_with_quorum_of_one() -> TaggedProject {
    TaggedProject::in_env(TestEnv::start().with_quorum(1))
}

#[test]
fn a_repeated_job_signs_nothing_new_and_completes_the_release() {
    let project = TaggedProject::start();
    let env = &project.env;
    let build = project.build("v1.4.2", "build");

    let first = project.run_job(TAG, &format!("{RELEASE} -o json")).exits(1).json();
    assert_eq!([&first["attest"]["outcome"], &first["promote"]["verdict"]], ["attested", "short"]);
    assert_eq!([env.tag_digest("latest"), project.read_output("image")], [None, None]);

    project.vote(&build, "garnix", "git-v1.4.2");
    let entries = env.bed.log.size();
    let repeated = project.run_job(TAG, &format!("{RELEASE} -o json")).exits(0).json();
    assert_eq!([&repeated["attest"]["outcome"], &repeated["promote"]["outcome"]], ["already", "moved"]);
    assert_eq!(env.bed.log.size(), entries);

    let index = env.tag_digest("git-v1.4.2").unwrap();
    assert_eq!(project.read_output("image"), Some(format!("{}@{index}", env.repository())));
    assert_eq!(project.read_output("tags").unwrap(), "1.4\n1.4.2\nlatest");
    env.quorate(&["verify", &env.reference("1.4.2"), "--expect-commit", &build.commit]).exits(0);
}

#[test]
fn without_digests_it_assembles_the_tags_of_the_platforms_and_signs_nothing() {
    let project = start_with_quorum_of_one();
    let build = project.build("v1.4.2", "git-v1.4.2");
    project.run_job(TAG, "quorate release --key ../github.key").exits(2).notes("nothing to vote for");
    project.run_job(TAG, "quorate release").exits(1).notes("votes");
    assert_eq!(project.env.bed.log.size(), 0);

    project.vote(&build, "github", "git-v1.4.2");
    let report = project.run_job(TAG, "quorate release -o json").exits(0).json();
    assert!(report["attest"].is_null(), "{report}");
    assert_eq!(project.env.tag_digest("latest"), project.env.tag_digest("git-v1.4.2"));
}

#[test]
fn the_candidate_is_named_after_the_git_tag_or_else_the_commit() {
    let project = start_with_quorum_of_one();
    let env = &project.env;
    env.edit_policy("agree =", "git_tags = '@acme/app@{version}'\nagree =");
    project.build("@acme/app@1.0.0", "build");
    project.run_job("refs/tags/@acme/app@1.0.0", RELEASE).exits(0);
    assert_eq!(env.tag_digest("1.0.0"), Some(env.tag_digest("git--acme-app-1.0.0").unwrap()));

    let typed =
        env.quorate(&["release", &env.reference("git-@acme/app@1.0.0")]).exits(2).notes("cannot contain `@`");
    assert!(!typed.stderr.contains("login"), "{}", typed.stderr);

    let of_branch = project.build("unrelated", "build");
    project.run_job("refs/heads/main", RELEASE).exits(0);
    assert!(env.tag_digest(&format!("git-{}", of_branch.commit)).is_some());

    env.edit_policy("tag = [", "tag = [{ name = 'git-*.*', rule = 'immutable' }, ");
    let governed = project.build("@acme/app@1.1.0", "build");
    project.run_job("refs/tags/@acme/app@1.1.0", RELEASE).exits(0);
    assert_eq!(env.tag_digest("1.1.0"), Some(env.tag_digest(&format!("git-{}", governed.commit)).unwrap()));
}

#[test]
fn outside_a_job_the_commit_needs_a_single_git_tag() {
    let project = start_with_quorum_of_one();
    project.build("v1.4.2", "build");
    project.git(&["tag", "v2.0.0"]);
    let run = |more: &str| {
        let lines = format!("git fetch --quiet --tags; {RELEASE} {more}");
        ProgramOutput::from_command(&mut project.command_at("main", &lines))
    };

    run("").exits(2).notes("several git tags").notes("refs/tags/v1.4.2, refs/tags/v2.0.0");
    run("--ref v1.4.2").exits(0);
    assert_eq!([project.env.tag_digest("2.0.0"), project.env.tag_digest("git-v2.0.0")], [None, None]);

    project.git(&["tag", "--delete", "v1.4.2"]);
    run("").exits(0);
    assert!(project.env.tag_digest("2.0.0").is_some());
}

#[test]
fn a_mistake_stops_it_before_its_first_write() {
    let project = start_with_quorum_of_one();
    let env = &project.env;
    project.build("v1.4.2", "build");
    env.quorate(&["key", "generate", "other.key"]).exits(0);
    env.bed.registry.clear_requests();

    let digests = "quorate release --digests ../digests";
    for (line, problem) in [
        (format!("{digests} --key ../other.key"), "signer-unknown"),
        (format!("{digests} --key ../missing.key"), "missing.key"),
        (digests.to_owned(), "signs with a key"),
        (format!("{RELEASE} --tag nightly"), "no rule for the tag `nightly`"),
        (format!("{RELEASE} --release-log-key ../missing.key"), "missing.key"),
        (format!("{RELEASE} APP:1.4.2"), "1.4.2"),
        (format!("{RELEASE} APP-other"), "no rule for"),
        (format!("QUORATE_DRY_RUN=true {RELEASE}"), "has no dry run"),
        (format!("unset QUORATE_REKOR_URL QUORATE_TSA_URL; {RELEASE}"), "--signing-config"),
        (format!("echo >>root.json; {RELEASE}"), "changes"),
    ] {
        project.run_job(TAG, &line).exits(2).notes(problem);
        assert_eq!((env.bed.registry.writes().len(), env.bed.log.size()), (0, 0), "{line}");
    }
    project.run_job(TAG, &format!("{RELEASE} APP")).exits(0);
}

#[test]
fn the_first_step_that_fails_gives_the_exit_code() {
    let project = start_with_quorum_of_one();
    let env = &project.env;
    project.build("v1.4.2", "build");

    let partial =
        project.run_job(TAG, "quorate release --digests ../digests/amd64 --key ../github.key -o json");
    let report = partial.exits(1).notes("platform-missing").json();
    assert!(report["assemble"].is_object() && report["attest"].is_null(), "{report}");
    assert_eq!(env.bed.log.size(), 0);

    env.bed.registry.add_fault(Fault::status(400).method("POST"));
    let report = project.run_job(TAG, &format!("{RELEASE} -o json")).exits(3).json();
    assert!(report["assemble"].is_object() && report["promote"].is_null(), "{report}");
    assert_eq!([env.tag_digest("latest"), project.read_output("digest")], [None, None]);

    env.bed.registry.clear_faults();
    project.run_job(TAG, RELEASE).exits(0);
}

#[test]
fn no_vote_is_signed_for_a_candidate_that_was_not_written() {
    let project = start_with_quorum_of_one();
    project.build("v1.4.2", "build");
    project.env.bed.registry.add_fault(Fault::status(400).method("PUT").path("manifests/git-v1.4.2"));

    project.run_job(TAG, RELEASE).exits(3);
    assert_eq!(project.env.bed.log.size(), 0);
}

#[test]
fn other_tools_find_the_votes_without_the_referrers_api() {
    let project =
        TaggedProject::in_env(TestEnv::new(RegistryOptions { referrers: false, ..Default::default() }));
    let env = &project.env;
    let images = project.to_release(&project.build("v1.4.2", "build"), "git-v1.4.2").images;
    let referrers_tag = |image: &Image| image.manifest_digest.replace(':', "-");

    // At first, the vote for one platform fails.
    let vote_tags = format!("{}.q-", referrers_tag(&images[1]));
    env.bed.registry.add_fault(Fault::status(400).method("PUT").path(&vote_tags));
    project.run_job(TAG, RELEASE).exits(3);
    env.bed.registry.clear_faults();
    project.run_job(TAG, RELEASE).exits(1).notes("votes");

    for image in &images {
        let index = client::get_manifest(&env.host(), "acme/app", &referrers_tag(image)).unwrap();
        let index: serde_json::Value = serde_json::from_slice(&index.body).unwrap();
        assert_eq!(index["manifests"].as_array().map(Vec::len), Some(1), "{index}");
    }
}

#[test]
fn a_hint_of_the_promotion_is_a_command_that_works() {
    let project = start_with_quorum_of_one();
    let env = &project.env;
    env.move_tag_by_hand("latest", &env.assemble_candidate("earlier", "earlier").digest);
    project.build("v1.4.2", "build");

    let refused =
        project.run_job(TAG, &format!("{RELEASE} --ci none --wait 1s")).exits(1).notes("tag-unverified");
    let hint = refused.stderr.replace("\\\n", "");
    let command = hint.lines().map(str::trim).find(|line| line.starts_with("quorate promote ")).expect(&hint);
    for line in [command.to_owned(), command.replace("--dry-run", "")] {
        ProgramOutput::from_command(&mut project.command_at("main", &line)).exits(0);
    }
    assert_eq!(env.tag_digest("latest"), env.tag_digest("git-v1.4.2"));
}

#[test]
fn the_wait_follows_the_policy_and_keeps_its_index() {
    let project = TaggedProject::start();
    let env = &project.env;
    project.build("v1.4.2", "build");
    let mut job = project.job_command(TAG, &format!("exec {RELEASE} --wait 10m"));
    let mut child = job.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for_message(&mut child, "waiting");

    let index = env.tag_digest("git-v1.4.2").unwrap();
    env.quorate(&["policy", "withdraw", &env.reference("git-v1.4.2")]).exits(0);
    project.merge_policy();
    env.move_tag_by_hand("git-v1.4.2", &env.assemble_candidate("other", "other").digest);
    let (commit, digests) = (project.git(&["rev-parse", "v1.4.2"]), env.path("digests"));
    let time = project.git(&["show", "--no-patch", "--format=%ct", &commit]);
    let vote = [
        "attest",
        &format!("{}@{index}", env.repository()),
        "--key=garnix.key",
        "--digests",
        digests.to_str().unwrap(),
    ];
    let origin =
        ["--commit", &commit, "--sequence", &time, "--ref", TAG, "--source-uri", quorate_support::SOURCE];
    env.quorate(&[&vote[..], &origin].concat()).exits(0);

    ProgramOutput::wait_for(child).exits(1).notes("withdrawn");
    assert_eq!(env.tag_digest("latest"), None);
}

#[test]
fn no_child_process_gets_the_key() {
    let project = start_with_quorum_of_one();
    let env = &project.env;
    project.build("v1.4.2", "build");

    // A secret store may keep the key in base64, which no search for a key finds.
    fs::create_dir(env.path("bin")).unwrap();
    let log = env.path("environments");
    env.write(
        "bin/git",
        format!("#!/bin/sh\nexport -p >>'{}'\nPATH=${{PATH#*:}} exec git \"$@\"\n", log.display()),
    );
    fs::set_permissions(env.path("bin/git"), fs::Permissions::from_mode(0o755)).unwrap();
    let lines = "export QUORATE_KEY_PASSPHRASE=unused PATH=\"$PWD/../bin:$PATH\"
        quorate release --digests ../digests --key env:BUILDER_KEY";
    let key = data_encoding::BASE64.encode(&fs::read(env.path("github.key")).unwrap());
    ProgramOutput::from_command(project.job_command(TAG, lines).env("BUILDER_KEY", key)).exits(0);

    let environments = fs::read_to_string(log).unwrap();
    assert!(environments.contains("GITHUB_REF="));
    assert!(!environments.contains("BUILDER_KEY=") && !environments.contains("PASSPHRASE="));
}
