//! `promote --wait`: outages, late tags, later commits, and the requests of a long wait.

use std::collections::BTreeMap;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use quorate_bed::{CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::waiting::{wait_for_message, wait_until};
use quorate_support::{COMMIT, OTHER_COMMIT, ProgramOutput, Release, TestEnv, run_git};

use super::steps::tag_result;

/// Starts a promotion that pauses for one to three seconds between its attempts.
fn start_waiting(env: &TestEnv, image: &str, more: &[&str]) -> Child {
    let mut command = env.command(&[&["promote", image, "--wait", "90s", "-o", "json"], more].concat());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Votes for both platforms of the version 1.0.`patch`.
fn vote(env: &TestEnv, release: &Release, builder: &str, commit: &str, patch: u8) {
    let (git_ref, sequence) = (format!("refs/tags/v1.0.{patch}"), format!("1{patch}"));
    let options = ["--commit", commit, "--ref", &git_ref, "--sequence", &sequence, "--no-infer"];
    env.attest_platforms(release, builder, &options).exits(0);
}

#[test]
fn the_wait_outlasts_outages_in_every_step() {
    let rate_limit =
        CannedResponse::status(403).body("text/plain", "You have exceeded a secondary rate limit.");
    for (fault, message) in [
        (Fault::status(502), "registry-server-error"),
        (Fault::new(FaultAction::Status(rate_limit.header("Retry-After", "0"))), "registry-throttled"),
        (Fault::status(503).path("/tags/list"), "cannot be listed"),
        (Fault::status(503).method("PUT").path("/manifests/latest"), "registry-server-error"),
    ] {
        let env = TestEnv::start().with_any_version();
        let release = env.approved_candidate("git-1", "1");
        env.bed.registry.add_fault(fault);
        let mut waiting = start_waiting(&env, &release.reference, &["--tag", "1.0.0,latest"]);
        wait_for_message(&mut waiting, message);
        env.bed.registry.clear_faults();
        let report = ProgramOutput::wait_for(waiting).exits(0).json();
        // The report includes the tags that an earlier attempt wrote.
        for name in ["1.0.0", "latest"] {
            assert_eq!(tag_result(&report, name)["action"], "created", "{message}: {report}");
            assert_eq!(env.tag_digest(name).as_ref(), Some(&release.digest));
        }
    }
}

#[test]
fn the_pause_that_a_list_of_tags_requires_is_kept() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let pause = CannedResponse::status(429).header("Retry-After", "3600");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(pause)).path("/tags/list"));

    env.quorate(&["promote", &release.reference, "--wait", "6s"]).exits(3).notes("registry-throttled");

    // The second attempt is at the end of the wait.
    let lists =
        env.bed.registry.requests().into_iter().filter(|request| request.path.ends_with("/tags/list"));
    assert!(lists.count() <= 2);
}

#[test]
fn a_wait_that_ends_during_an_outage_is_undecided() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.bed.registry.add_fault(Fault::status(502).path("/referrers/"));
    let run = env.quorate(&["promote", &release.reference, "--wait", "1s"]).exits(3);
    assert!(
        run.stderr.contains("registry-server-error") && env.tag_digest("latest").is_none(),
        "{}",
        run.stderr
    );
}

#[test]
fn a_tag_that_is_not_visible_yet_is_waited_for() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &env.reference("late")]).exits(2);
    let mut waiting = start_waiting(&env, &env.reference("late"), &[]);
    wait_for_message(&mut waiting, "waiting: there is no image");
    env.move_tag_by_hand("late", "git-1");
    ProgramOutput::wait_for(waiting).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}

#[test]
fn each_manifest_and_vote_is_downloaded_once() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..RegistryOptions::default() });
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github"]);
        env.bed.registry.clear_requests();
        let mut waiting = start_waiting(&env, &release.reference, &[]);
        let missing_vote = format!("{}.q-garnix.0", release.images[0].manifest_digest.replace(':', "-"));
        let attempts =
            || env.bed.registry.requests().iter().filter(|r| r.path.ends_with(&missing_vote)).count();
        wait_until("the third attempt", || attempts() >= 3);
        waiting.kill().unwrap();
        waiting.wait().unwrap();
        let mut downloads = BTreeMap::new();
        for request in env.bed.registry.requests() {
            if request.method == "GET" && request.status == Some(200) && !request.path.contains("/referrers/")
            {
                *downloads.entry(request.path).or_insert(0) += 1;
            }
        }
        // The index, and a manifest, a configuration and a vote for each platform.
        assert!(downloads.len() >= 7 && downloads.values().all(|count| *count == 1), "{downloads:#?}");
    }
}

#[test]
fn a_later_commit_is_waited_for_only_if_the_request_names_it() {
    for naming in ["candidate", "checkout", "--expect-commit", "--tag"] {
        let env = TestEnv::start();
        let release = env.assemble_candidate("nightly", "unchanged");
        let mut next = OTHER_COMMIT.to_owned();
        for builder in ["github", "garnix"] {
            vote(&env, &release, builder, COMMIT, 0);
        }
        if naming == "checkout" {
            run_git(env.folder(), &["init", "--quiet"]);
            run_git(env.folder(), &["commit", "--quiet", "--allow-empty", "--message", "documents"]);
            next = run_git(env.folder(), &["rev-parse", "HEAD"]);
        }
        let (old_candidate, candidate) = (format!("git-{COMMIT}"), format!("git-{next}"));
        for name in [&old_candidate, &candidate] {
            env.move_tag_by_hand(name, "nightly");
        }
        vote(&env, &release, "github", &next, 1);
        let unnamed =
            ProgramOutput::wait_for(start_waiting(&env, &env.reference(&old_candidate), &[])).exits(0);
        assert!(unnamed.stderr.contains("1.0.1 has the same image, but no quorum"), "{}", unnamed.stderr);
        assert_eq!(
            (env.tag_digest("1.0.0").as_ref(), env.tag_digest("1.0.1")),
            (Some(&release.digest), None)
        );

        let mut waiting = match naming {
            "candidate" => start_waiting(&env, &env.reference(&candidate), &[]),
            "checkout" => start_waiting(&env, &release.reference, &[]),
            "--tag" => start_waiting(&env, &release.reference, &[naming, "1.0.1"]),
            _ => start_waiting(&env, &release.reference, &[naming, &next]),
        };
        wait_for_message(&mut waiting, "waiting: 1 vote is missing");
        vote(&env, &release, "garnix", &next, 1);
        ProgramOutput::wait_for(waiting).exits(0);
        assert_eq!(env.tag_digest("1.0.1"), Some(release.digest), "{naming}");
    }
}

#[test]
fn the_time_for_the_record_begins_after_the_wait() {
    let env = TestEnv::start();
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    // If a busy machine needs longer for a step, the promotion repeats it.
    let mut waiting =
        start_waiting(&env, &release.reference, &["--record", "--key", "gate.key", "--timeout", "3s"]);
    wait_for_message(&mut waiting, "waiting: ");
    let begin = Instant::now();
    wait_until("the first time limit is over", || begin.elapsed() > Duration::from_secs(3));
    env.attest_all(&release, &["garnix"]);
    assert!(ProgramOutput::wait_for(waiting).exits(0).json()["record"]["bundle"].is_string());
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}
