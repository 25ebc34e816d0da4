//! Redirects to other hosts: to a regional registry, as on registry.k8s.io, or to the storage of blobs.

use quorate_bed::waiting::with_rising_timeout;
use quorate_bed::{CannedResponse, ClosedPort, Fault, FaultAction, Registry, RegistryOptions};
use quorate_clients::registry::Referrers;
use quorate_support::{ProgramOutput, TestEnv};
use quorate_types::oci::Repository;

use super::support::anonymous_client;

fn redirect(path: &str, host: &str) -> Fault {
    let response =
        CannedResponse::status(307).header("Location", &format!("http://{host}/v2/acme/app{path}"));
    Fault::new(FaultAction::Status(response)).path(path)
}

#[tokio::test(flavor = "multi_thread")]
async fn manifests_and_lists_are_read_from_another_host() {
    let regional = TestEnv::start();
    let release = regional.assemble_candidate("git-1", "hello");
    let public = Registry::start(RegistryOptions::default());
    for path in
        ["/manifests/git-1", "/manifests/absent", "/tags/list", &format!("/referrers/{}", release.digest)]
    {
        public.add_fault(redirect(path, &regional.host()));
    }

    let client = anonymous_client();
    let repository: Repository = format!("{}/app", public.host()).parse().unwrap();
    let [present, absent] = ["git-1", "absent"].map(|tag| repository.at_tag(tag.parse().unwrap()));
    let digest = client.fetch_manifest(&present).await.unwrap().unwrap().digest;

    assert_eq!(digest.to_string(), release.digest);
    assert!(client.has_manifest(&present).await.unwrap());
    assert!(client.fetch_manifest(&absent).await.unwrap().is_none());
    assert!(client.list_tags(&repository).await.unwrap().unwrap().contains(&"git-1".parse().unwrap()));
    assert_eq!(client.fetch_referrers(&repository, digest).await.unwrap(), Referrers::Listed(Vec::new()));
}

/// Reads an image whose blobs are redirected to a signed URL at `origin`.
fn read_from_storage(env: &TestEnv, origin: &str, timeout: u64) -> ProgramOutput {
    let response =
        CannedResponse::status(307).header("Location", &format!("{origin}/s3cret?signature=s3cret"));
    env.bed.registry.clear_faults();
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(response)).path("/blobs/"));

    let timeout = format!("--timeout={timeout}s");
    let run =
        env.quorate(&["assemble", "--dry-run", &env.reference("all"), &env.reference("amd64"), &timeout]);
    assert!(!run.stderr.contains("s3cret") && !run.stderr.contains("login"), "{}", run.stderr);
    run.exits(3)
}

#[test]
fn an_error_after_a_redirect_names_the_storage_host() {
    let env = TestEnv::start().with_one_platform();
    env.push("amd64", "amd64", "hello");
    let storage = Registry::start(RegistryOptions::default());
    let origin = format!("http://{}", storage.host());
    let assert_named = |origin: &str, reason: &str| {
        read_from_storage(&env, origin, 300).fails_with(reason).notes(&format!("redirected to {origin}: "))
    };

    let closed = ClosedPort::reserve();
    assert_named(&format!("http://{}", closed.host()), "registry-unreachable")
        .notes(&format!("allow `{}`", closed.host()));
    let (untrusted, _) = storage.listen_tls("storage.example", false);
    assert_named(&format!("https://{untrusted}"), "registry-unreachable").notes("--ca-file");

    for (fault, reason) in [
        (Fault::status(401), "registry-denied"),
        (Fault::status(400), "registry-refused"),
        (Fault::status(503), "registry-server-error"),
        (Fault::new(FaultAction::Html), "registry-digest-mismatch"),
    ] {
        storage.add_fault(fault);
        assert_named(&origin, reason);
        storage.clear_faults();
    }

    storage.add_fault(Fault::status(403));
    read_from_storage(&env, &origin, 300).shows(snapbox::str![[r#"
--- stderr
error: the registry request failed (registry-denied)
  caused by: GET http://server1.example/v2/acme/app/blobs/sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, redirected to http://server2.example: that host denied access: 403

hint: allow `server2.example` in your firewall or proxy; if it is allowed, contact the operator of the registry
--- exit code 3

"#]]);
}

#[test]
fn a_timeout_after_a_redirect_names_the_storage_host() {
    let env = TestEnv::start().with_one_platform();
    env.push("amd64", "amd64", "hello");
    let storage = Registry::start(RegistryOptions::default());
    storage.add_fault(Fault::new(FaultAction::Hang));
    let origin = format!("http://{}", storage.host());

    with_rising_timeout(|seconds| {
        let stderr = read_from_storage(&env, &origin, seconds).stderr;
        stderr.contains("(registry-timeout)") && stderr.contains(&format!("redirected to {origin}: "))
    });
}
