//! Images of many small layers, as Nix makes them: requests overlap, within limits.

use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_bed::image::{build_archive, layered_archive};
use quorate_bed::{Auth, Fault, Gate, RecordedRequest, Registry, RegistryOptions, client};
use quorate_support::waiting::{wait_until, with_rising_latency};
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::Value;

const LAYERS: usize = 40;
const UPLOADS: &str = "/blobs/uploads/";

/// A layer that is large enough for the layer cache.
fn build_layer(name: &str) -> Vec<u8> {
    build_archive(&[(name, &vec![7; 70_000], 0o644)])
}

/// Writes `old.tar` and `new.tar`, which differ in their last layer.
fn start_with_two_builds() -> TestEnv {
    write_two_builds(TestEnv::start())
}

fn write_two_builds(env: TestEnv) -> TestEnv {
    for name in ["old", "new"] {
        let names = (1..LAYERS).map(|number| number.to_string()).chain([name.to_owned()]);
        let layers: Vec<_> = names.map(|name| build_layer(&name)).collect();
        env.write(&format!("{name}.tar"), layered_archive(&layers).0);
    }
    env
}

fn start_command(env: &TestEnv, arguments: &[&str]) -> Child {
    env.command(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn list_requests(registry: &Registry, method: &str, path: &str) -> Vec<RecordedRequest> {
    let mut requests = registry.requests();
    requests.retain(|request| request.method == method && request.path.contains(path));
    requests
}

/// The most requests that the registry had at one time.
fn count_concurrent(requests: &[RecordedRequest]) -> usize {
    let count_at = |moment: &RecordedRequest| {
        let is_running = |other: &&RecordedRequest| {
            other.started <= moment.started && other.ended.is_none_or(|end| moment.started < end)
        };
        requests.iter().filter(is_running).count()
    };
    requests.iter().map(count_at).max().unwrap_or(0)
}

/// Runs a command, and holds its requests with this method until `count` of them have arrived. Asserts that there were
/// never more.
#[track_caller]
fn assert_concurrent(env: &TestEnv, arguments: &[&str], registry: &Registry, method: &str, count: usize) {
    let gate = Gate::default();
    registry.clear_requests();
    registry.add_fault(gate.fault().method(method).path("/blobs/"));
    registry.set_latency(Duration::from_millis(20));
    let child = start_command(env, arguments);
    wait_until("the requests overlap", || list_requests(registry, method, "/blobs/").len() >= count);
    gate.open();
    ProgramOutput::wait_for(child).exits(0);
    assert_eq!(count_concurrent(&list_requests(registry, method, "/blobs/")), count);
}

#[test]
fn twenty_four_small_blobs_are_uploaded_at_a_time() {
    for more in [&[][..], &["--compress", "zstd"], &["--compress", "none"]] {
        let env = start_with_two_builds();
        let target = env.reference("old");
        assert_concurrent(
            &env,
            &[&["push", "old.tar", &target], more].concat(),
            &env.bed.registry,
            "POST",
            24,
        );
    }
}

#[test]
fn twenty_four_small_blobs_are_copied_or_mounted_at_a_time() {
    let (env, other) = (start_with_two_builds(), Registry::start(RegistryOptions::default()));
    let source = env.reference("old");
    env.quorate(&["push", "old.tar", &source]).exits(0);
    for registry in [&other, &env.bed.registry] {
        let target = format!("{}/copy:old", registry.host());
        let copy = ["assemble", &target, &source, "--platform", "linux/amd64"];
        assert_concurrent(&env, &copy, registry, "POST", 24);
    }
}

#[test]
fn a_rate_limit_slows_the_rest_of_a_push() {
    let env = start_with_two_builds();
    env.bed.registry.add_fault(Fault::status(429).method("GET").times(1));
    assert_concurrent(&env, &["push", "old.tar", &env.reference("old")], &env.bed.registry, "POST", 2);
}

#[test]
fn without_http2_sixteen_blobs_are_checked_at_a_time() {
    let env = start_with_two_builds();
    env.quorate(&["push", "old.tar", &env.reference("old")]).exits(0);
    // The first request goes alone, and may be a check.
    let (registry, gate) = (&env.bed.registry, Gate::default());
    registry.clear_requests();
    registry.add_fault(gate.fault().method("HEAD").skip(1));
    let child = start_command(&env, &["push", "old.tar", &env.reference("again")]);
    wait_until("the checks overlap", || list_requests(registry, "HEAD", "/blobs/").len() > 16);
    gate.open();
    ProgramOutput::wait_for(child).exits(0);
    assert_eq!(count_concurrent(&list_requests(registry, "HEAD", "/blobs/")), 16);
}

#[test]
fn sixteen_layers_are_downloaded_at_a_time_and_the_others_get_a_current_token() {
    let (user, password, lifetime) = ("ci".to_owned(), "secret".to_owned(), Duration::from_secs(3600));
    let auth = Auth::Bearer { user, password, lifetime, anonymous_pull: false };
    let env = write_two_builds(TestEnv::new(RegistryOptions { auth, ..RegistryOptions::default() }));
    // "ci:secret" in base64.
    env.write("config.json", format!(r#"{{"auths":{{"{}":{{"auth":"Y2k6c2VjcmV0"}}}}}}"#, env.host()));
    let (image, index) = (env.reference("old"), env.reference("index"));
    env.quorate(&["push", "old.tar", &image]).exits(0);
    let (registry, gate) = (&env.bed.registry, Gate::default());
    registry.clear_requests();
    // The configuration is read before the layers.
    registry.add_fault(gate.fault().method("GET").path("/blobs/").skip(1));
    let child =
        start_command(&env, &["assemble", &index, &image, "--platform", "linux/amd64", "--check-content"]);
    wait_until("the downloads overlap", || list_requests(registry, "GET", "/blobs/").len() > 16);
    registry.expire_tokens();
    gate.open();
    ProgramOutput::wait_for(child).exits(0);
    let downloads = list_requests(registry, "GET", "/blobs/");
    assert_eq!(count_concurrent(&downloads), 16);
    assert_eq!(downloads.iter().filter(|download| download.status == Some(401)).count(), 16);
}

#[test]
fn the_round_trips_of_the_next_release_do_not_grow_with_its_layers() {
    with_rising_latency(|latency| {
        let env = start_with_two_builds();
        let registry = &env.bed.registry;
        let (address, authority) = registry.listen_tls("localhost", true);
        env.write("ca.pem", authority);
        let host = format!("localhost:{}", address.port());
        let count_round_trips = |build: &str| {
            let (archive, target) = (format!("{build}.tar"), format!("{host}/acme/app:{build}"));
            registry.clear_requests();
            env.quorate(&["push", &archive, &target, "--tls", &host, "--ca-file", "ca.pem"]).exits(0);
            // Each layer and the configuration are checked once.
            assert_eq!(list_requests(registry, "HEAD", "/blobs/").len(), LAYERS + 1, "{build}");
            registry.depth()
        };
        count_round_trips("old");
        registry.set_latency(latency);
        // The first request, the checks, and the manifest. An upload takes two more.
        let too_deep = [("old", 3), ("new", 5)].into_iter().filter_map(|(build, expected)| {
            let depth = count_round_trips(build);
            (depth > expected).then(|| format!("{build}: depth {depth}, not {expected}"))
        });
        too_deep.collect()
    });
}

#[test]
fn a_repeated_push_replaces_a_blob_that_the_registry_has_lost() {
    let env = start_with_two_builds();
    let push = || env.quorate(&["push", "old.tar", &env.reference("old"), "-o", "json"]).exits(0).json();
    let first = push();
    let lost = format!("/v2/acme/app/blobs/{}", first["layers"][5]["digest"].as_str().unwrap());
    assert_eq!(client::send(&env.host(), "DELETE", &lost, &[], &[]).unwrap().status, 202);
    env.bed.registry.clear_requests();
    assert_eq!(push()["image"], first["image"]);
    assert_eq!(list_requests(&env.bed.registry, "PUT", UPLOADS).len(), 1);
    assert_eq!(client::get(&env.host(), &lost, None).unwrap().status, 200);
}

#[test]
fn no_blob_is_uploaded_before_the_tag_is_read() {
    let env = start_with_two_builds();
    let (registry, target) = (&env.bed.registry, env.reference("old"));
    env.quorate(&["push", "old.tar", &target, "--compress", "none"]).exits(0);
    let (plain, gate) = (env.tag_digest("old"), Gate::default());
    registry.clear_requests();
    registry.add_fault(gate.fault().method("GET").path("/manifests/old"));
    let child = start_command(&env, &["push", "old.tar", &target]);
    wait_until("all layers are compressed", || list_requests(registry, "HEAD", "/blobs/").len() > LAYERS);
    gate.open();
    ProgramOutput::wait_for(child).exits(0);
    assert!(list_requests(registry, "POST", UPLOADS).is_empty());
    assert_eq!(env.tag_digest("old"), plain);
}

#[test]
fn equal_layers_keep_their_places_and_are_uploaded_once() {
    let env = TestEnv::start();
    let (large, small) = (build_layer("large"), build_archive(&[("small", b"", 0o644)]));
    env.write("image.tar", layered_archive(&[large.clone(), small, large]).0);
    env.quorate(&["push", "image.tar", &env.reference("git-1")]).exits(0);
    assert_eq!(list_requests(&env.bed.registry, "PUT", UPLOADS).len(), 2 + 1);
    let manifest = client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body;
    let manifest: Value = serde_json::from_slice(&manifest).unwrap();
    let layers = &manifest["layers"];
    assert!(layers[0] == layers[2] && layers[0] != layers[1], "{layers}");
    // `attest` compares each layer with its place in the configuration.
    let config = manifest["config"]["digest"].as_str().unwrap();
    env.attest_as(&env.reference("git-1"), "github", "x86_64-linux", config, &["--no-reuse"]).exits(0);
}
