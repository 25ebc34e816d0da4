//! Errors of a registry during a promotion: nothing is decided, and nothing is written.

use quorate_bed::image::INDEX;
use quorate_bed::{Bystander, CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::{TestEnv, build_image};

const NO_ENTRIES: &str =
    r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;

fn status(code: u16) -> FaultAction {
    FaultAction::Status(CannedResponse::status(code))
}

fn status_with_header(code: u16, name: &str, value: &str) -> FaultAction {
    FaultAction::Status(CannedResponse::status(code).header(name, value))
}

fn empty_list_with_link(link: &str) -> FaultAction {
    FaultAction::Status(CannedResponse::status(200).body(INDEX, NO_ENTRIES).header("Link", link))
}

/// Promotes with each fault. A case is the path of the requests, the fault, and the expected reason.
fn assert_undecided(env: &TestEnv, reference: &str, cases: &[(&str, FaultAction, &str)]) {
    let promote = ["promote", reference, "--tag", "latest,1.4.2", "--timeout", "300s"];
    for (path, action, reason) in cases {
        env.bed.registry.clear_requests();
        env.bed.registry.add_fault(Fault::new(action.clone()).path(path));
        let run = env.quorate(&promote).exits(3);
        assert!(run.stderr.contains(&format!("({reason})")), "{path} {action:?}: {}", run.stderr);
        assert!(env.bed.registry.writes().is_empty(), "{path} {action:?}");
        // A failed request is repeated only a few times.
        assert!(env.bed.registry.requests().len() < 60, "{path} {action:?}");
        env.bed.registry.clear_faults();
    }
    assert_eq!((env.tag_digest("latest"), env.tag_digest("1.4.2")), (None, None));
    env.quorate(&promote).exits(0);
    assert!(env.tag_digest("latest").is_some() && env.tag_digest("latest") == env.tag_digest("1.4.2"));
}

#[test]
fn errors_of_a_registry_with_the_referrers_api() {
    let env = TestEnv::start().with_any_version();
    let release = env.assemble_candidate("candidate", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let (child, config) = (&release.images[0].manifest_digest, &release.images[0].config_digest);
    let bystander = Bystander::start();
    let stranger = &format!("http://{}/v2/", bystander.host().replace("127.0.0.1", "localhost"));
    let reserved = &format!("http://{}/", bystander.reserved_host());
    let file = &format!("file://{}", env.path("root.json").display());
    let realm = |realm: &str| {
        status_with_header(401, "WWW-Authenticate", &format!("Bearer realm=\"{realm}\",service=\"s\""))
    };
    let elsewhere = format!("<{stranger}acme/app/referrers/x>; rel=\"next\"");
    let itself = format!("</v2/acme/app/referrers/{child}>; rel=\"next\"");
    // Both are requested at the same time, so each fault has its path.
    let (manifest, referrers) = (format!("/manifests/{child}"), format!("/referrers/{child}"));
    assert_undecided(
        &env,
        &release.reference,
        &[
            // Token services that must not get credentials.
            ("", realm(stranger), "registry-credentials"),
            ("", realm(reserved), "registry-credentials"),
            ("", realm(file), "registry-credentials"),
            // The image.
            ("/manifests/candidate", FaultAction::Html, "registry-malformed"),
            ("/manifests/candidate", FaultAction::Truncate, "registry-digest-mismatch"),
            ("/manifests/candidate", status_with_header(302, "Location", file), "registry-redirect"),
            ("/manifests/candidate", status(403), "registry-denied"),
            ("/manifests/candidate", status_with_header(429, "Retry-After", "9999"), "registry-throttled"),
            (&manifest, FaultAction::Replace(b"{}".to_vec()), "registry-digest-mismatch"),
            (&manifest, FaultAction::Reset, "registry-unreachable"),
            (config, FaultAction::Replace(b"{}".to_vec()), "registry-digest-mismatch"),
            (config, FaultAction::HalfBody, "registry-unreachable"),
            (config, status_with_header(307, "Location", reserved), "registry-redirect"),
            (config, status_with_header(200, "Content-Encoding", "gzip"), "registry-malformed"),
            // Attached artifacts.
            (&referrers, status(403), "registry-denied"),
            (
                &referrers,
                status_with_header(429, "Retry-After", "Mon, 21 Oct 2199 07:28:00 GMT"),
                "registry-throttled",
            ),
            (&referrers, status(500), "registry-server-error"),
            (&referrers, FaultAction::Truncate, "registry-malformed"),
            (&referrers, status_with_header(302, "Location", stranger), "registry-redirect"),
            (&referrers, empty_list_with_link(&elsewhere), "registry-redirect"),
            (&referrers, empty_list_with_link(&itself), "registry-malformed"),
            (&referrers, empty_list_with_link("next"), "registry-malformed"),
            // The current tags.
            ("/manifests/latest", status(500), "registry-server-error"),
            ("/manifests/1.4.2", FaultAction::Html, "registry-malformed"),
        ],
    );
    bystander.assert_not_contacted();
}

#[test]
fn errors_of_a_registry_without_the_referrers_api() {
    let env =
        TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() }).with_any_version();
    let release = env.assemble_candidate("candidate", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let shared =
        format!("/manifests/sha256-{}", release.images[0].manifest_digest.split_once(':').unwrap().1);
    let derived = format!("{shared}.q-garnix.0");
    let mut cases = Vec::new();
    for path in [shared.as_str(), &derived] {
        cases.extend([
            (path, status(403), "registry-denied"),
            (path, status_with_header(429, "Retry-After", "9999"), "registry-throttled"),
            (path, status(500), "registry-server-error"),
            (path, FaultAction::Html, "registry-malformed"),
            (path, FaultAction::Reset, "registry-unreachable"),
        ]);
    }
    assert_undecided(&env, &release.reference, &cases);
}

#[test]
fn an_upload_that_a_proxy_ends_counts_its_attempts_and_names_the_time_limit() {
    let env = TestEnv::start();
    env.write("app.tar", build_image("amd64", "hello").docker_archive());
    let push = |fault: Fault| {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(fault.path("/blobs/uploads/"));
        env.quorate(&["push", "app.tar", &env.reference("git-1")]).exits(3)
    };

    for fault in [Fault::status(504), Fault::new(FaultAction::Reset)] {
        push(fault.method("PUT")).notes("4 attempt(s)").notes("readTimeout");
    }
    push(Fault::status(499).method("PUT")).notes("registry-refused").notes("readTimeout");
    // The first request of an upload has no content.
    push(Fault::status(504).method("POST")).notes("4 attempt(s)").notes("hint: try again later");
}

#[test]
fn a_missing_permission_of_ecr_is_not_blamed_on_the_login() {
    let env = TestEnv::start();
    let message = "User: ci is not authorized to perform: ecr:ListImages on resource: acme/app";
    let body = format!(r#"{{"errors":[{{"code":"DENIED","message":"{message}"}}]}}"#);
    let denial = CannedResponse::status(403).body("application/json", body);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(denial)).path("/tags/list"));

    env.quorate(&["status", &env.repository()])
        .exits(3)
        .fails_with("registry-denied")
        .fails_with("IAM policy");
}
