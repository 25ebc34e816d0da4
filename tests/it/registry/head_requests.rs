//! A registry that answers HEAD with 404 for manifests that GET finds.

use quorate_bed::{Fault, RegistryOptions, client};
use quorate_support::{AMD64, OTHER_NAR_HASH, Release, TestEnv};
use serde_json::Value;

fn start_with_release(referrers: bool) -> (TestEnv, Release) {
    let env = TestEnv::new(RegistryOptions { referrers, ..RegistryOptions::default() }).with_any_version();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &release.reference, "--tag", "1.0.0,latest"]).exits(0);
    (env, release)
}

fn miss_with_head(env: &TestEnv, reference: &str) {
    env.bed
        .registry
        .add_fault(Fault::manifest_unknown().method("HEAD").path(&format!("/manifests/{reference}")));
}

fn run_status(env: &TestEnv, code: i32) -> Value {
    env.quorate(&["status", "--all", "-o", "json"]).exits(code).json()
}

#[test]
fn status_has_the_same_report_with_and_without_its_cache() {
    for referrers in [true, false] {
        let (env, _) = start_with_release(referrers);
        let expected = run_status(&env, 0);
        assert_eq!(expected["complete"], true);

        // All references, one tag, the digests, and the tags of votes.
        for missed in ["", "1.0.0", "sha256:", "sha256-"] {
            env.bed.registry.clear_faults();
            miss_with_head(&env, missed);
            assert_eq!(run_status(&env, 0), expected, "{missed}");

            std::fs::remove_dir_all(env.path(".cache/quorate/manifests")).unwrap();
            assert_eq!(run_status(&env, 0), expected, "{missed}");
        }
    }
}

#[test]
fn a_keep_list_is_only_complete_if_each_listed_tag_was_read() {
    let (env, release) = start_with_release(false);
    let vote_tag = format!("{}.q-github.0", release.images[0].manifest_digest.replace(':', "-"));

    for tag in ["1.0.0", &vote_tag] {
        env.bed.registry.add_fault(Fault::manifest_unknown().path(&format!("/manifests/{tag}")));
        let report = env.quorate(&["status", "--all", "-o", "json"]).json();
        let reasons = report["repositories"][0]["incompleteBecause"].to_string();
        assert_eq!(report["complete"], false);
        assert!(reasons.contains(&format!("{tag}`, but returns no manifest")), "{reasons}");
        env.bed.registry.clear_faults();
    }

    miss_with_head(&env, "1.0.0");
    env.bed.registry.add_fault(Fault::status(403).method("GET").path("/manifests/1.0.0"));
    assert_eq!(run_status(&env, 3)["complete"], false);
}

#[test]
fn a_tag_that_is_deleted_during_the_run_leaves_the_keep_list_complete() {
    let (env, _) = start_with_release(true);
    let list = client::get(&env.host(), "/v2/acme/app/tags/list", None).unwrap().body;
    let list = String::from_utf8(list).unwrap().replace(r#""git-1""#, r#""git-1","git-2""#);
    let earlier_list = quorate_bed::FaultAction::Replace(list.into_bytes());
    env.bed.registry.add_fault(Fault::new(earlier_list).path("/tags/list").times(1));

    assert_eq!(run_status(&env, 0)["complete"], true);
    assert!(env.bed.registry.requests().iter().any(|request| request.path.ends_with("/git-2")));
}

#[cfg(unix)]
#[test]
fn the_webhook_finds_tags_votes_and_dissents_with_one_request_for_each_absent_vote() {
    use quorate_support::webhook_replica::WebhookReplica;

    for is_head_broken in [true, false] {
        let (env, release) = start_with_release(false);
        env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        if is_head_broken {
            miss_with_head(&env, "");
        }
        let ask_new_replica = |name: &str, image: &str| {
            WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, name, "hook"))
                .answer(image)
        };

        let by_digest = format!("{}@{}", env.repository(), release.digest);
        let absent_vote = format!("{}.q-basement.0", release.images[0].manifest_digest.replace(':', "-"));
        for (name, image) in [("by-tag", &env.reference("1.0.0")), ("by-digest", &by_digest)] {
            env.bed.registry.clear_requests();
            assert_eq!(ask_new_replica(name, image), "met", "{image}");
            let requests = env.bed.registry.requests();
            assert_eq!(requests.iter().filter(|request| request.path.ends_with(&absent_vote)).count(), 1);
        }

        let dissent = ["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"];
        env.attest(&release, "basement", AMD64.1, &dissent).exits(0);
        assert_eq!(ask_new_replica("later", &by_digest), "refused");
    }
}
