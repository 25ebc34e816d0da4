//! The requests of `status`, its cache, and the limits of registries.

use std::collections::BTreeSet;

use quorate_bed::image::INDEX;
use quorate_bed::{CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::TestEnv;
use serde_json::json;

use super::steps::{list_states, run_status};

fn count_downloaded_manifests(env: &TestEnv) -> usize {
    let requests = env.bed.registry.requests();
    let downloads = requests.iter().filter(|request| request.method == "GET" && request.status == Some(200));
    downloads.filter(|request| request.path.contains("/manifests/")).count()
}

#[test]
fn no_request_is_sent_twice_if_versions_share_their_image() {
    let env = TestEnv::start().with_one_platform();
    let first = env.release_version("1.0.0", "10");
    for minor in 1..5 {
        for builder in ["github", "garnix"] {
            env.vote(&first, builder, &format!("refs/tags/v1.{minor}.0"), &format!("1{minor}"));
        }
        let candidate = format!("git-v1.{minor}.0");
        env.tag_annotated_copy(&candidate, &first.digest, &candidate);
        env.quorate(&["promote", &env.reference(&candidate)]).exits(0);
    }

    env.bed.registry.clear_requests();
    let states = list_states(&run_status(&env, 0, &["--all"]));
    assert_eq!(
        states,
        (0..5).rev().map(|minor| json!([format!("1.{minor}.0"), "released"])).collect::<serde_json::Value>()
    );
    let requests = env.bed.registry.requests();
    let distinct: BTreeSet<_> = requests.iter().map(|request| (&request.method, &request.path)).collect();
    assert_eq!(requests.len(), distinct.len());
}

#[test]
fn a_second_run_downloads_no_manifest_and_trusts_no_file() {
    for referrers in [true, false] {
        let env =
            TestEnv::new(RegistryOptions { referrers, ..RegistryOptions::default() }).with_any_version();
        env.promote(&env.approved_candidate("git-1", "1"), &["--tag", "1.0.0,latest"]).exits(0);
        let run = || {
            env.bed.registry.clear_requests();
            (run_status(&env, 0, &["--all"]), count_downloaded_manifests(&env))
        };

        let (report, downloads) = run();
        assert!(downloads >= 7);
        assert_eq!(run(), (report.clone(), 0));

        for file in std::fs::read_dir(env.path(".cache/quorate/manifests")).unwrap() {
            std::fs::write(file.unwrap().path(), "{}").unwrap();
        }
        assert_eq!(run(), (report.clone(), downloads));

        std::fs::remove_dir_all(env.path(".cache/quorate/manifests")).unwrap();
        env.write(".cache/quorate/manifests", "not a folder");
        assert_eq!(run(), (report, downloads));
    }
}

#[test]
fn a_short_rate_limit_is_waited_for_and_a_long_one_is_not() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");

    // More than the attempts of a command that does not wait.
    env.bed.registry.add_fault(Fault::status(429).path("tags/list").times(4));
    env.quorate(&["status"]).exits(0).notes("asks for a pause");

    let lasting = CannedResponse::status(429).header("Retry-After", "300");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(lasting)).path("/referrers/"));
    env.quorate(&["status"]).exits(3).fails_with("too many requests");
}

#[test]
fn half_of_the_pulls_is_left_to_the_next_release() {
    let env = TestEnv::start().with_one_platform();
    for minor in 0..4 {
        env.release_version(&format!("1.{minor}.0"), &format!("1{minor}"));
    }
    env.candidate_with_one_vote("refs/tags/v1.4.0", "20");
    let head = CannedResponse::status(200)
        .header("Content-Type", INDEX)
        .header("Docker-Content-Digest", &env.tag_digest("latest").unwrap())
        .header("ratelimit-limit", "100;w=21600")
        .header("ratelimit-remaining", "58;w=21600");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(head)).method("HEAD").path("manifests/latest"));

    env.bed.registry.clear_requests();
    let report = run_status(&env, 0, &[]);
    assert_eq!(count_downloaded_manifests(&env), 8);
    assert_eq!(list_states(&report), json!([["1.4.0", "waiting"], ["1.3.0", "released"]]));
    assert_eq!(report["repositories"][0]["leftOut"]["releases"], 3);

    // Each run adds to the cache.
    env.quorate(&["status", "--all"]).exits(3).fails_with("reserved for a release");
    assert_eq!(run_status(&env, 0, &["--all"])["complete"], true);
}
