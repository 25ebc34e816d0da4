//! After a project has moved its images or its source, new votes and dissents count for its earlier releases.

use quorate_support::upstream::list_build_statuses;
use quorate_support::{AMD64, ARM64, ProgramOutput, Release, SOURCE, TestEnv, describe_cell, run_git};

use crate::builders::fake_nix::{new_project, publish_and_vote};

const NEW_SOURCE: &str = "git+https://git.example/acme/app";

/// Votes for both platforms, and returns the output of the second vote.
fn vote(env: &TestEnv, release: &Release, builder: &str, source: &str) -> ProgramOutput {
    env.attest(release, builder, AMD64.1, &["--source-uri", source]).exits(0);
    env.attest(release, builder, ARM64.1, &["--source-uri", source]).exits(0)
}

fn set_sources(env: &TestEnv, sources: &[&str]) {
    env.edit_policy("quorum = 2", &format!("quorum = 2\nsources = {sources:?}"));
}

/// A release with two votes, after the images and the source of its project have moved.
fn moved_release() -> (TestEnv, Release) {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for builder in ["github", "garnix"] {
        vote(&env, &release, builder, SOURCE);
    }

    let former = env.repository();
    let moved = format!("{former}-moved");
    env.edit_policy(&format!("{former:?}"), &format!("{moved:?}\nnames = [{former:?}, {moved:?}]"));
    set_sources(&env, &[SOURCE, NEW_SOURCE]);
    env.quorate(&["promote", &release.reference, "--to", &moved]).exits(0);
    (env, Release { reference: format!("{moved}:latest"), ..release })
}

#[test]
fn a_dissent_counts_under_each_name_and_source() {
    let (env, release) = moved_release();
    let other_config = format!("sha256:{}", "1".repeat(64));
    // Without the policy, the builder signs the new names, as earlier versions do.
    std::fs::rename(env.path("quorate.toml"), env.path("moved.toml")).unwrap();
    let dissent = ["--record-dissent", "--source-uri", NEW_SOURCE];
    env.attest_as(&release.reference, "basement", AMD64.1, &other_config, &dissent).exits(0);

    let report =
        env.quorate(&["verify", &release.reference, "--policy", "moved.toml", "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&report, "linux/amd64", "basement"), "dissent signed-dissent");
    assert_eq!(describe_cell(&report, "linux/amd64", "github"), "counted");
}

#[test]
fn a_new_vote_joins_the_votes_from_before_the_move() {
    let (env, release) = moved_release();
    env.edit_policy("key = \"garnix.key.pub\"", "key = \"garnix.key.pub\"\nrevoked = \"compromised\"");
    env.quorate(&["verify", &release.reference]).exits(1);

    let run = vote(&env, &release, "basement", NEW_SOURCE);
    assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    env.quorate(&["verify", &release.reference]).exits(0);

    env.bed.registry.clear_requests();
    vote(&env, &release, "basement", NEW_SOURCE);
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn a_new_vote_joins_votes_that_were_not_copied() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    vote(&env, &release, "github", SOURCE);

    let former = env.repository();
    let moved = format!("{former}-moved");
    env.edit_policy(&format!("{former:?}"), &format!("{moved:?}\nnames = [{former:?}, {moved:?}]"));
    let copy = Release { reference: format!("{moved}:git-1"), ..release };
    env.quorate(&["assemble", &copy.reference, &env.reference("git-1-amd64"), &env.reference("git-1-arm64")])
        .exits(0);

    let run = vote(&env, &copy, "garnix", SOURCE);
    assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    env.quorate(&["verify", &copy.reference]).exits(0);
}

#[test]
fn only_verified_votes_and_listed_sources_are_joined() {
    let stated_source = |env: &TestEnv, release: &Release, source: &str| {
        let options = ["--source-uri", source, "--vote-out", "vote.json", "--no-attach"];
        env.attest(release, "basement", AMD64.1, &options).exits(0);
        let bundle =
            quorate_verify::attestation::Bundle::parse(&std::fs::read(env.path("vote.json")).unwrap())
                .unwrap();
        bundle.statement().build.source_uri.clone().unwrap()
    };

    let (env, release) = moved_release();
    let fork = "git+https://git.example/fork/app";
    assert_eq!(stated_source(&env, &release, fork), fork);
    assert_eq!(stated_source(&env, &release, NEW_SOURCE), SOURCE);

    for builder in ["github", "garnix"] {
        env.quorate(&["key", "generate", &format!("new-{builder}.key")]).exits(0);
        env.edit_policy(&format!("\"{builder}.key"), &format!("\"new-{builder}.key"));
    }
    assert_eq!(stated_source(&env, &release, NEW_SOURCE), NEW_SOURCE);
}

#[test]
fn a_vote_that_was_signed_for_the_former_name_can_be_attached() {
    let (env, release) = moved_release();
    let options = ["--source-uri", NEW_SOURCE, "--vote-out", "vote.json", "--no-attach"];
    env.attest(&release, "basement", AMD64.1, &options).exits(0);
    env.quorate(&["attest", &release.reference, "--votes", "vote.json"]).exits(0);

    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(describe_cell(&report, "linux/amd64", "basement"), "counted");
}

#[test]
fn only_github_ignores_the_letter_case_of_a_source() {
    for (sources, first, second, exit_code) in [
        (&[SOURCE][..], SOURCE, "git+https://github.com/Acme/App", 0),
        (&[], "git+https://github.com/Acme/App", SOURCE, 0),
        (&[], NEW_SOURCE, "git+https://git.example/Acme/App", 1),
    ] {
        let env = TestEnv::start();
        if !sources.is_empty() {
            set_sources(&env, sources);
        }
        let release = env.assemble_candidate("git-1", "hello");
        vote(&env, &release, "github", first);

        let run = vote(&env, &release, "garnix", second);
        assert_eq!(run.stderr.contains("warning"), exit_code == 1, "{}", run.stderr);
        env.quorate(&["verify", &release.reference]).exits(exit_code);
    }
}

#[test]
fn the_advice_for_a_source_that_the_policy_lacks_works() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    vote(&env, &release, "github", SOURCE);
    vote(&env, &release, "garnix", NEW_SOURCE).notes("list both in `sources`");
    env.quorate(&["verify", &release.reference]).exits(1);

    set_sources(&env, &[SOURCE, NEW_SOURCE]);
    vote(&env, &release, "garnix", NEW_SOURCE);
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn rebuild_joins_the_votes_for_a_former_source() {
    for source in [NEW_SOURCE, SOURCE] {
        let project = new_project();
        let commit = publish_and_vote(&project, "v1.0.0");
        project.env.edit_policy(&format!("[{SOURCE:?}]"), &format!("[{SOURCE:?}, {NEW_SOURCE:?}]"));
        let new_address = NEW_SOURCE.trim_start_matches("git+");
        project.env.write(".gitconfig", format!("{}insteadOf = {new_address}\n", project.read(".gitconfig")));

        let options = &["--source", source];
        assert_eq!(list_build_statuses(&project.rebuild(options).exits(0)), ["v1.0.0 voted"]);
        assert!(project.is_approved(&commit));
        assert_eq!(list_build_statuses(&project.rebuild(options).exits(0)), ["v1.0.0 already"]);
    }
}

#[test]
fn a_former_source_gives_rebuild_no_work() {
    let project = new_project();
    let shared = publish_and_vote(&project, "v1.0.0");
    publish_and_vote(&project, "v1.1.0");

    // The project continues in a copy. The new owner of the former name moves one tag, and adds another.
    let current = project.env.path("current");
    run_git(project.env.folder(), &["clone", "--quiet", "--mirror", "origin", "current"]);
    let rewrite =
        format!("[url \"{}\"]\ninsteadOf = {}\n", current.display(), NEW_SOURCE.trim_start_matches("git+"));
    project.env.write(".gitconfig", project.read(".gitconfig") + &rewrite);
    project.env.edit_policy(&format!("[{SOURCE:?}]"), &format!("[{SOURCE:?}, {NEW_SOURCE:?}]"));
    let foreign = ["v1.1.0", "v9.0.0"].map(|tag| publish_and_vote(&project, tag));

    for options in [&[][..], &["--on-branch", "any"]] {
        project.rebuild(options).exits(2).fails_with("--source URL");
    }

    let run = project.rebuild(&["--source", NEW_SOURCE]).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 voted"]);
    assert!(project.is_approved(&shared));
    for commit in &foreign {
        project.env.quorate(&["verify", &project.candidate(commit), "--expect-commit", commit]).exits(1);
    }
}

#[test]
fn rebuild_joins_the_votes_for_a_former_repository() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let former = project.env.repository();
    let moved = format!("{former}-moved");
    project.env.edit_policy(&format!("{former:?}"), &format!("{moved:?}\nnames = [{former:?}, {moved:?}]"));

    project.env.edit_policy("quorum = 2", "quorum = 1");
    project.env.quorate(&["promote", &project.candidate(&commit), "--to", &moved]).exits(0);
    project.env.edit_policy("quorum = 1", "quorum = 2");
    let verify = || project.env.quorate(&["verify", &format!("{moved}:1.0.0")]);
    verify().exits(1);

    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.0.0 voted"]);
    verify().exits(0);
}
