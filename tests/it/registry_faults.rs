//! Errors of a registry during a promotion: nothing is decided, and nothing is written.

use quorate_bed::{Answer, Fault, FaultAction, RegistryOptions};
use quorate_support::TestEnv;

const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const NO_ENTRIES: &str =
    r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;

fn status(code: u16) -> FaultAction {
    FaultAction::Status(Answer::status(code))
}

fn says(code: u16, name: &str, value: &str) -> FaultAction {
    FaultAction::Status(Answer::status(code).header(name, value))
}

fn list(link: &str) -> FaultAction {
    FaultAction::Status(Answer::status(200).body(INDEX, NO_ENTRIES).header("Link", link))
}

/// Promotes with each fault. A case is the path of the requests, the fault, and the expected reason.
fn undecided(env: &TestEnv, reference: &str, cases: &[(&str, FaultAction, &str)]) {
    let promote = ["promote", reference, "--tag", "latest,1.4.2", "--timeout", "20"];
    for (path, action, reason) in cases {
        env.bed.registry.clear_log();
        env.bed.registry.fault(Fault::new(action.clone()).path(path));
        let run = env.quorate(&promote).exits(3);
        assert!(run.stderr.contains(&format!("({reason})")), "{path} {action:?}: {}", run.stderr);
        assert!(env.bed.registry.writes().is_empty(), "{path} {action:?}");
        // A failed request is repeated only a few times.
        assert!(env.bed.registry.log().len() < 60, "{path} {action:?}");
        env.bed.registry.clear_faults();
    }
    assert_eq!((env.named("latest"), env.named("1.4.2")), (None, None));
    env.quorate(&promote).exits(0);
    assert!(env.named("latest").is_some() && env.named("latest") == env.named("1.4.2"));
}

#[test]
fn errors_of_a_registry_with_the_referrers_api() {
    let env = TestEnv::open();
    let release = env.release("candidate", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let (child, config) = (&release.images[0].manifest_digest, &release.images[0].config_digest);
    let stranger = "http://localhost:9/v2/";
    let realm =
        |realm: &str| says(401, "WWW-Authenticate", &format!("Bearer realm=\"{realm}\",service=\"s\""));
    let elsewhere = format!("<{stranger}acme/app/referrers/x>; rel=\"next\"");
    let itself = format!("</v2/acme/app/referrers/{child}>; rel=\"next\"");
    // Both are requested at the same time, so each fault has its path.
    let (manifest, referrers) = (format!("/manifests/{child}"), format!("/referrers/{child}"));
    undecided(
        &env,
        &release.reference,
        &[
            // Token services that must not get credentials.
            ("", realm("http://localhost:9/token"), "registry-credentials"),
            ("", realm("http://127.0.0.1.example/token"), "registry-credentials"),
            ("", realm("http://169.254.169.254/token"), "registry-credentials"),
            ("", realm("file:///etc/passwd"), "registry-credentials"),
            // The image.
            ("/manifests/candidate", FaultAction::Html, "registry-malformed"),
            ("/manifests/candidate", FaultAction::Truncate, "registry-digest-mismatch"),
            ("/manifests/candidate", says(302, "Location", stranger), "registry-redirect"),
            ("/manifests/candidate", status(403), "registry-denied"),
            ("/manifests/candidate", says(429, "Retry-After", "9999"), "registry-throttled"),
            (&manifest, FaultAction::Replace(b"{}".to_vec()), "registry-digest-mismatch"),
            (&manifest, FaultAction::Reset, "registry-unreachable"),
            (config, FaultAction::Replace(b"{}".to_vec()), "registry-digest-mismatch"),
            (config, FaultAction::HalfBody, "registry-unreachable"),
            (config, says(307, "Location", "http://169.254.169.254/"), "registry-redirect"),
            (config, says(200, "Content-Encoding", "gzip"), "registry-malformed"),
            // Attached artifacts.
            (&referrers, status(403), "registry-denied"),
            (&referrers, says(429, "Retry-After", "Mon, 21 Oct 2199 07:28:00 GMT"), "registry-throttled"),
            (&referrers, status(500), "registry-server-error"),
            (&referrers, FaultAction::Truncate, "registry-malformed"),
            (&referrers, says(302, "Location", stranger), "registry-redirect"),
            (&referrers, list(&elsewhere), "registry-redirect"),
            (&referrers, list(&itself), "registry-malformed"),
            (&referrers, list("next"), "registry-malformed"),
            // The current tags.
            ("/manifests/latest", status(500), "registry-server-error"),
            ("/manifests/1.4.2", FaultAction::Html, "registry-malformed"),
        ],
    );
}

#[test]
fn errors_of_a_registry_without_the_referrers_api() {
    let env = TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() });
    let release = env.release("candidate", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let shared =
        format!("/manifests/sha256-{}", release.images[0].manifest_digest.split_once(':').unwrap().1);
    let derived = format!("{shared}.q-garnix.0");
    let mut cases = Vec::new();
    for path in [shared.as_str(), &derived] {
        cases.extend([
            (path, status(403), "registry-denied"),
            (path, says(429, "Retry-After", "9999"), "registry-throttled"),
            (path, status(500), "registry-server-error"),
            (path, FaultAction::Html, "registry-malformed"),
            (path, FaultAction::Reset, "registry-unreachable"),
        ]);
    }
    undecided(&env, &release.reference, &cases);
}
