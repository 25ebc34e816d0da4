//! A 404 only means "absent" if a registry has answered.

use std::process::Stdio;

use quorate_bed::{CannedResponse, Fault, FaultAction, Registry, RegistryOptions};
use quorate_support::waiting::wait_for_message;
use quorate_support::{AMD64, OTHER_NAR_HASH, ProgramOutput, Release, TestEnv};

use super::support::{anonymous_client, error_reason, push_subject, start_registry, tag_reference};

fn respond(response: CannedResponse) -> Fault {
    Fault::new(FaultAction::Status(response))
}

/// A release with a quorum, and a dissent in a builder's own registry.
struct DisputedRelease {
    env: TestEnv,
    release: Release,
    home: Registry,
}

impl DisputedRelease {
    fn new() -> Self {
        let env = TestEnv::start();
        let release = env.approved_candidate("git-1", "1");
        let disputed = Self { env, release, home: Registry::start(RegistryOptions::default()) };

        let options = [
            "--record-dissent",
            "--nar-hash",
            OTHER_NAR_HASH,
            "--sequence",
            "1",
            "--votes-to",
            &disputed.votes(),
        ];
        disputed.env.attest(&disputed.release, "basement", AMD64.1, &options).exits(0);
        disputed
    }

    fn votes(&self) -> String {
        format!("{}/home/votes", self.home.host())
    }

    fn run(&self, command: &[&str]) -> ProgramOutput {
        self.env.quorate(&[command, &[&self.release.reference, "--votes-from", &self.votes()]].concat())
    }
}

#[test]
fn the_404_of_a_proxy_hides_no_dissent() {
    let disputed = DisputedRelease::new();
    disputed.run(&["verify"]).exits(1).fails_with("a builder dissents");

    disputed.home.add_fault(Fault::proxy_not_found());
    for command in [&["verify"][..], &["promote"], &["pack", "--out", "app.pack.json"]] {
        disputed.run(command).exits(3).fails_with("registry-unreachable");
    }
    assert_eq!(disputed.env.tag_digest("latest"), None);
}

#[test]
fn a_registry_that_starts_after_any_request_hides_no_dissent() {
    let disputed = DisputedRelease::new();

    for failed_requests in 1..=6 {
        disputed.home.clear_faults();
        disputed.home.add_fault(Fault::proxy_not_found().times(failed_requests));
        disputed.run(&["verify"]).exits(1).fails_with("a builder dissents");
    }
}

#[cfg(unix)]
#[test]
fn the_webhook_admits_no_image_during_the_404_of_a_proxy() {
    use quorate_support::webhook_replica::WebhookReplica;

    let disputed = DisputedRelease::new();
    let DisputedRelease { env, release, home } = &disputed;
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let ask_new_replica = |name: &str| {
        let mut command = WebhookReplica::command(env, name, "hook");
        let replica = WebhookReplica::start(env, "hook", command.args(["--votes-from", &disputed.votes()]));
        replica.answer(&format!("{}@{}", env.repository(), release.digest))
    };

    assert_eq!(ask_new_replica("first"), "refused");
    home.add_fault(Fault::proxy_not_found());
    assert_eq!(ask_new_replica("second"), "undecided");
}

#[test]
fn a_listed_immutable_tag_that_cannot_be_read_stays() {
    let env = TestEnv::start().with_any_version();
    let first = env.approved_candidate("git-1", "1");
    let second = env.approved_candidate("git-2", "2");
    env.quorate(&["promote", &first.reference, "--tag", "1.0.0"]).exits(0);
    env.quorate(&["promote", &second.reference, "--tag", "1.0.0"]).exits(1);

    let stopped = Registry::start(RegistryOptions::default());
    stopped.add_fault(Fault::proxy_not_found());
    let empty = Registry::start(RegistryOptions::default());
    let redirect_to = |registry: &Registry| {
        let location = format!("http://{}/v2/acme/app/manifests/1.0.0", registry.host());
        respond(CannedResponse::status(307).header("Location", &location))
    };

    for (fault, tags, reason) in [
        (redirect_to(&stopped), "1.0.0", "registry-unreachable"),
        (redirect_to(&empty), "1.0.0", "registry-server-error"),
        (Fault::proxy_not_found(), "1.0.0", "registry-server-error"),
        (Fault::manifest_unknown(), "1.0.0,latest", "registry-server-error"),
    ] {
        env.bed.registry.add_fault(fault.method("GET").path("/manifests/1.0.0"));
        env.quorate(&["promote", &second.reference, "--tag", tags]).exits(3).fails_with(reason);

        env.bed.registry.clear_faults();
        assert_eq!(env.tag_digest("1.0.0").as_ref(), Some(&first.digest));
    }
}

#[test]
fn each_attempt_of_a_wait_asks_for_the_referrers_api() {
    let without_api = CannedResponse::status(405);
    for (fault, message) in [
        (Fault::proxy_not_found(), "registry-unreachable"),
        (respond(without_api).path("/referrers/"), "votes are missing"),
    ] {
        let env = TestEnv::start();
        let release = env.approved_candidate("git-1", "1");
        env.bed.registry.add_fault(fault);

        let mut command = env.command(&["promote", &release.reference, "--wait", "40s"]);
        let mut waiting = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        wait_for_message(&mut waiting, message);
        env.bed.registry.clear_faults();

        ProgramOutput::wait_for(waiting).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(release.digest));
    }
}

#[test]
fn a_list_for_a_clean_up_is_incomplete_if_listed_tags_cannot_be_read() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &release.reference]).exits(0);
    let status = || env.quorate(&["status", "--all", "-o", "json"]);
    assert_eq!(status().exits(0).json()["complete"], true);

    // The registry stops after the list of tags, or its proxy has no route for manifests.
    for fault in [Fault::proxy_not_found().skip(1), Fault::proxy_not_found().path("/manifests/")] {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(fault);
        assert_eq!(status().exits(3).json()["complete"], false);
    }
}

#[test]
fn only_a_proven_absence_has_a_code_in_resolve() {
    let env = TestEnv::start();
    env.push("1.0.0", AMD64.0, "one");
    let resolve = |image: &str, exit_code| {
        env.quorate(&["resolve", image, "-o", "json"]).exits(exit_code).json()["error"]["code"].take()
    };

    assert_eq!(resolve(&env.reference("2.0.0"), 2), "image-absent");
    env.quorate(&["resolve", &env.reference("2.0.0")]).exits(2).fails_with("needs no `--adopt`");
    assert_eq!(resolve(&format!("{}/acme/other:1.0.0", env.host()), 2), "image-absent");

    for (fault, exit_code) in [
        (Fault::status(403), 3),
        (Fault::proxy_not_found(), 3),
        // `/v2/` works, but the proxy has no route for the repository.
        (Fault::proxy_not_found().path("/acme/app/"), 2),
        // The image is back at the second request.
        (Fault::manifest_unknown().path("/manifests/").times(1), 2),
    ] {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(fault.clone());
        assert!(resolve(&env.reference("1.0.0"), exit_code).is_null(), "{fault:?}");
    }
}

#[test]
fn a_repository_of_votes_that_does_not_exist_gets_a_note() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let votes = format!("{}/home/votes", env.host());
    let verify = || env.quorate(&["verify", &release.reference, "--votes-from", &votes]);
    let note = format!("note: the repository `{votes}` does not exist");

    let name_unknown = CannedResponse::registry_error(404, "NAME_UNKNOWN");
    env.bed.registry.add_fault(respond(name_unknown).path("/home/votes/"));
    assert_eq!(verify().exits(0).stderr.matches(&note).count(), 1);

    env.bed.registry.clear_faults();
    env.bed.registry.add_fault(Fault::status(403).path("/home/votes/"));
    verify().exits(3).fails_with("or its builder has not voted yet");

    env.bed.registry.clear_faults();
    env.attest_platforms(&release, "basement", &["--sequence", "1", "--votes-to", &votes]).exits(0);
    assert!(!verify().exits(0).stderr.contains(&note));
}

#[tokio::test(flavor = "multi_thread")]
async fn absence_needs_an_error_document_or_a_working_registry() {
    let bed = start_registry(true);
    push_subject(&bed);
    let reference = tag_reference(&bed, "absent");
    let json = |body: &str| CannedResponse::status(404).body("application/json", body);

    for (response, is_proof) in [
        (CannedResponse::registry_error(404, "MANIFEST_UNKNOWN"), true),
        (json(r#"{"errors":[{"code":"NOT_FOUND"}]}"#), true),
        (CannedResponse::proxy_not_found(), false),
        (CannedResponse::proxy_not_found().header("Docker-Distribution-Api-Version", "registry/2.0"), false),
        (CannedResponse::status(404).body("text/html", "<h1>Not Found</h1>"), false),
        (json(r#"{"message":"no Route matched with those values"}"#), false),
        (json(r#"{"errors":[{"code":"ROUTE_NOT_FOUND"}]}"#), false),
    ] {
        let client = anonymous_client();
        bed.clear_faults();
        bed.add_fault(respond(response.clone()).path("/manifests/"));
        assert_eq!(client.fetch_manifest(&reference).await.unwrap(), None, "{response:?}");

        bed.add_fault(respond(response.clone()));
        let (fetched, exists) =
            tokio::join!(client.fetch_manifest(&reference), client.has_manifest(&reference));
        let expected = if is_proof { Ok(false) } else { Err("registry-unreachable") };
        for result in [fetched.map(|found| found.is_some()), exists] {
            assert_eq!(result.map_err(|error| error.reason()), expected, "{response:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_web_site_is_no_registry() {
    let bed = start_registry(true);
    bed.add_fault(Fault::proxy_not_found().path("/manifests/"));
    bed.add_fault(Fault::new(FaultAction::Html));

    let fetched = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await;

    assert_eq!(error_reason(fetched), "registry-unreachable");
}

#[test]
fn a_write_outlasts_the_404_of_a_proxy() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.bed.registry.add_fault(Fault::proxy_not_found().method("PUT").path("/manifests/latest").times(1));

    env.quorate(&["promote", &release.reference]).exits(0);

    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}
