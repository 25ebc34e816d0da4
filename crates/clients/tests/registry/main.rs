//! The registry client, with registries that follow the specification and registries that do not.
//!
//! Each refusal is checked by its reason code, next to a case that succeeds.

// Tests panic at the first failure.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod at_once;
mod support;

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_bed::waiting::{wait_for_expiry, with_rising_latency, with_rising_timeout};
use quorate_bed::{Auth, Bystander, CannedResponse, Fault, FaultAction, Registry as Bed, RegistryOptions};
use quorate_clients::credentials::{CredentialSource, Credentials, Secret};
use quorate_clients::registry::{
    Access, BundleLocation, Referrers, Registry, RegistryClientOptions, RegistryError,
};
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, media_type};

use self::support::*;

/// Asserts how many of the requests of a test cannot overlap. The test gives its registry the latency.
#[track_caller]
fn assert_depth(expected: usize, test: impl AsyncFn(Duration) -> usize) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    with_rising_latency(|latency| match runtime.block_on(test(latency)) {
        depth if depth == expected => Vec::new(),
        depth => vec![format!("depth {depth}, not {expected}")],
    });
}

// ---- authentication

#[tokio::test(flavor = "multi_thread")]
async fn an_open_registry_gets_one_request() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let found = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().unwrap();
    assert_eq!(found.digest, subject.digest);
    assert_eq!(found.bytes.len() as u64, subject.size);
    assert_eq!(bed.requests().len(), 1);
    let accept = &bed.requests()[0].accept;
    assert_eq!(accept.len(), 1);
    assert_eq!(accept[0].split(',').count(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_missing_manifest_or_blob_is_absent() {
    let bed = start_registry(true);
    push_subject(&bed);
    let registry = anonymous_client();
    assert_eq!(registry.fetch_manifest(&tag_reference(&bed, "v2")).await.unwrap(), None);
    let absent = repository(&bed).at_digest(Digest::of(b"absent"));
    assert_eq!(registry.fetch_manifest(&absent).await.unwrap(), None);
    let repository = repository(&bed);
    let blob = registry.fetch_blob(&repository, Digest::of(b"absent"), Some(6), 10);
    assert_eq!(blob.await.unwrap(), None);
}

#[test]
fn concurrent_first_requests_cost_one_401_and_one_token() {
    assert_depth(3, async |latency| {
        let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
        push_subject(&bed);
        let registry = logged_in_client(&bed);
        let reference = tag_reference(&bed, "v1");
        bed.set_latency(latency);
        for found in join_all((0..12).map(|_| registry.fetch_manifest(&reference))).await {
            assert!(found.unwrap().is_some());
        }
        let manifests = response_statuses(&bed, "GET", "/manifests/");
        assert_eq!(manifests.iter().filter(|s| **s == 401).count(), 1);
        assert_eq!(manifests.len(), 13);
        assert_eq!(response_statuses(&bed, "GET", "/token"), [200]);
        bed.depth()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn one_token_covers_all_announced_access() {
    let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
    let subject = push_subject(&bed);
    let registry = logged_in_client(&bed);
    let other: Repository = format!("{}/acme/other", bed.host()).parse().unwrap();
    registry.announce_access(&repository(&bed), Access::Push).unwrap();
    registry.announce_access(&other, Access::Pull).unwrap();
    registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap();
    registry.fetch_manifest(&other.at_tag("v1".parse().unwrap())).await.unwrap();
    attach_named_bundle(&registry, &bed, &subject, "a").await;
    assert_eq!(response_statuses(&bed, "GET", "/token"), [200]);
    assert_eq!(bed.requests().iter().filter(|r| r.status == Some(401)).count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_token_is_renewed_once() {
    let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
    push_subject(&bed);
    let registry = logged_in_client(&bed);
    let reference = tag_reference(&bed, "v1");
    registry.fetch_manifest(&reference).await.unwrap();
    bed.expire_tokens();
    for found in join_all((0..8).map(|_| registry.fetch_manifest(&reference))).await {
        assert!(found.unwrap().is_some());
    }
    assert_eq!(response_statuses(&bed, "GET", "/token"), [200, 200]);
    // A blob is uploaded with a token that has just expired.
    bed.expire_tokens();
    let repository = repository(&bed);
    registry.push_blob(&repository, b"late".to_vec()).await.unwrap();
}

#[test]
fn a_token_is_not_sent_after_its_lifetime() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    with_rising_timeout(|seconds| {
        let lifetime = Duration::from_secs(seconds);
        let bed = start_bearer_registry(lifetime, Duration::ZERO);
        push_subject(&bed);
        let registry = logged_in_client(&bed);
        // Whether the request had a valid token, and ended while that was still valid.
        let ask = || {
            let begun = Instant::now();
            let found = runtime.block_on(registry.fetch_manifest(&tag_reference(&bed, "v1")));
            begun.elapsed() < lifetime / 2 && found.unwrap().is_some()
        };
        let first = ask();
        wait_for_expiry("the token", std::time::SystemTime::now() + lifetime);
        if !(first && ask()) {
            return false;
        }
        assert_eq!(bed.requests().iter().filter(|r| r.status == Some(401)).count(), 1);
        assert_eq!(response_statuses(&bed, "GET", "/token"), [200, 200]);
        true
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_is_repeated_after_status_500_but_not_after_501() {
    let (bed, registry) = (start_registry(true), anonymous_client());
    let upload = async || registry.push_blob(&repository(&bed), b"blob".to_vec()).await;
    bed.add_fault(Fault::status(501).method("POST").times(1));
    assert_eq!(error_reason(upload().await), "registry-server-error");
    bed.add_fault(Fault::status(500).method("POST").times(1));
    upload().await.unwrap();
    assert_eq!(response_statuses(&bed, "POST", "/uploads/"), [501, 500, 202]);
}

#[tokio::test(flavor = "multi_thread")]
async fn basic_credentials_are_sent_after_a_challenge() {
    let bed = Bed::start(RegistryOptions {
        auth: Auth::Basic { user: USER.to_owned(), password: PASSWORD.to_owned() },
        ..RegistryOptions::default()
    });
    let subject = push_subject(&bed);
    let registry = logged_in_client(&bed);
    let reference = tag_reference(&bed, "v1");
    for found in join_all((0..6).map(|_| registry.fetch_manifest(&reference))).await {
        assert!(found.unwrap().is_some());
    }
    assert_eq!(response_statuses(&bed, "GET", "/manifests/").len(), 7);
    assert!(!bed.requests()[0].authorization);
    assert_eq!(attach_named_bundle(&registry, &bed, &subject, "a").await, BundleLocation::Referrers);

    let error = anonymous_client().fetch_manifest(&reference).await.unwrap_err();
    assert_eq!(error.reason(), "registry-denied");
    assert_eq!(error.hint(), format!("docker login {}", bed.host()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_that_belongs_to_another_repository_has_its_own_hint() {
    let bed = start_registry(true);
    push_subject(&bed);
    for (message, hint) in [
        ("permission_denied: write_package", "Manage Actions access"),
        ("installation not allowed to Write organization package", "`packages: write`"),
        ("permission_denied: read_package", "docker login"),
    ] {
        let body = serde_json::json!({"errors": [{"code": "DENIED", "message": message}]}).to_string();
        bed.clear_faults();
        bed.add_fault(Fault::new(FaultAction::Status(
            CannedResponse::status(403).body("application/json", body),
        )));
        let error = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
        assert!(error.hint().contains(hint), "{message}: {}", error.hint());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_credentials_are_denied_and_never_shown() {
    let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
    push_subject(&bed);
    let secret = "hunter2-and-more";
    let credentials =
        Credentials::none().with_source(CredentialSource::from_login(&bed.host(), USER, Secret::new(secret)));
    let options = RegistryClientOptions { credentials, ..client_options() };
    assert!(!format!("{options:?}").contains(secret));
    let registry = Registry::new(options).unwrap();
    let error = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
    assert_eq!(error.reason(), "registry-denied");
    assert!(!format!("{error} {error:?} {registry:?}").contains(secret));
    // A registry that repeats the password in its answer.
    let echo = CannedResponse::status(403).body("text/plain", format!("no: {secret}\u{1b}[2J"));
    bed.add_fault(Fault::new(FaultAction::Status(echo)).path("/token"));
    let error = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
    assert!(error.to_string().contains("no: ***"), "{error}");
    assert!(!error.to_string().contains('\u{1b}'), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_token_service_gets_nothing() {
    for anonymous_run in [false, true] {
        let (bed, stranger) = (start_registry(true), start_registry(true));
        push_subject(&bed);
        let port = stranger.host().rsplit_once(':').unwrap().1.to_owned();
        // Another host name than the registry's, although it is the same machine.
        let challenge = format!(r#"Bearer realm="http://localhost:{port}/token",service="x""#);
        let answer = CannedResponse::status(401).header("WWW-Authenticate", &challenge);
        bed.add_fault(Fault::new(FaultAction::Status(answer)));
        let registry = if anonymous_run { anonymous_client() } else { logged_in_client(&bed) };
        let error = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
        assert_eq!(error.reason(), "registry-credentials");
        assert!(stranger.requests().is_empty());
        assert!(bed.requests().iter().all(|r| !r.authorization));
        bed.clear_faults();
        assert!(anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().is_some());
    }
}

// ---- checks of the content

#[tokio::test(flavor = "multi_thread")]
async fn other_bytes_than_the_digest_names_are_refused() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    let by_digest = repository(&bed).at_digest(subject.digest);
    assert!(registry.fetch_manifest(&by_digest).await.unwrap().is_some());
    for action in [FaultAction::Replace(b"{}".to_vec()), FaultAction::Truncate, FaultAction::Html] {
        bed.add_fault(Fault::new(action));
        assert_eq!(error_reason(registry.fetch_manifest(&by_digest).await), "registry-digest-mismatch");
        bed.clear_faults();
    }
    // By tag, the digest in the header of the answer is wrong.
    bed.add_fault(Fault::new(FaultAction::Truncate));
    assert_eq!(
        error_reason(registry.fetch_manifest(&tag_reference(&bed, "v1")).await),
        "registry-digest-mismatch"
    );
    assert!(bed.writes().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_manifests_are_refused() {
    let bed = start_registry(true);
    push_subject(&bed);
    let registry = anonymous_client();
    let manifest = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().unwrap();
    let ok = |media_type: &str, body: &[u8]| CannedResponse::status(200).body(media_type, body);
    let truth = &manifest.bytes;
    let cases = [
        ok("text/html", b"<html>"),
        ok("application/json", truth),
        ok(media_type::INDEX, truth),
        ok(media_type::DOCKER_MANIFEST, truth),
        ok(media_type::MANIFEST, br#"{"schemaVersion":2}"#),
        ok(media_type::MANIFEST, b"[]"),
        ok(media_type::MANIFEST, b""),
        ok(media_type::MANIFEST, truth).header("Docker-Content-Digest", "sha512:aa"),
        ok(media_type::MANIFEST, truth).header("Docker-Content-Digest", "sha256:../../x"),
        ok(media_type::MANIFEST, truth).header("Content-Encoding", "gzip"),
        ok(media_type::MANIFEST, format!("[{}", "[],".repeat(400_000)).as_bytes()),
    ];
    for answer in cases {
        bed.clear_faults();
        bed.add_fault(Fault::new(FaultAction::Status(answer.clone())));
        let result = registry.fetch_manifest(&tag_reference(&bed, "v1")).await;
        assert_eq!(error_reason(result), "registry-malformed", "{:?}", answer.headers);
    }
    bed.clear_faults();
    let parameters = format!("{}; charset=utf-8", media_type::MANIFEST);
    bed.add_fault(Fault::new(FaultAction::Status(ok(&parameters, truth))));
    assert!(registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn blobs_are_checked_for_size_and_digest() {
    let bed = start_registry(true);
    let registry = anonymous_client();
    let repository = repository(&bed);
    let digest = registry.push_blob(&repository, b"content".to_vec()).await.unwrap();
    let get = async |size, limit| registry.fetch_blob(&repository, digest, Some(size), limit).await;
    assert_eq!(get(7, 7).await.unwrap().unwrap(), b"content");
    assert_eq!(error_reason(get(8, 100).await), "registry-digest-mismatch");
    assert_eq!(error_reason(get(6, 6).await), "registry-too-large");
    bed.clear_requests();
    assert_eq!(error_reason(get(8, 7).await), "registry-too-large");
    assert!(bed.requests().is_empty(), "no request is sent");
    bed.add_fault(Fault::new(FaultAction::Replace(b"CONTENT".to_vec())));
    assert_eq!(error_reason(get(7, 7).await), "registry-digest-mismatch");
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_are_cut_off_at_their_limit() {
    // A body without a length that exceeds the limit and never ends. A client that continues to
    // read does so until its timeout.
    let endless = |head: &'static str, limit: usize| {
        move |out: &mut dyn Write| {
            write!(out, "{head}\r\nTransfer-Encoding: chunked\r\n\r\n")?;
            let chunk = [b"10000\r\n".as_slice(), &vec![b' '; 0x10000], b"\r\n"].concat();
            for _ in 0..=limit / 0x10000 {
                out.write_all(&chunk)?;
            }
            std::thread::sleep(Duration::from_secs(600));
            Ok(())
        }
    };
    let manifest = "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.oci.image.manifest.v1+json";
    let (host, _) = start_raw_server(endless(manifest, 4 << 20));
    assert_eq!(
        error_reason(anonymous_client().fetch_manifest(&reference_at(&host)).await),
        "registry-too-large"
    );
    let (host, _) = start_raw_server(endless("HTTP/1.1 418 No", 64 << 10));
    assert_eq!(
        error_reason(anonymous_client().fetch_manifest(&reference_at(&host)).await),
        "registry-refused"
    );
    // A `Content-Length` above the limit.
    let (host, _) = start_raw_server(|out| {
        write!(
            out,
            "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.oci.image.manifest.v1+json\r\nContent-Length: 629145600\r\n\r\n"
        )
    });
    assert_eq!(
        error_reason(anonymous_client().fetch_manifest(&reference_at(&host)).await),
        "registry-too-large"
    );
}

// ---- time and failure

#[tokio::test(flavor = "multi_thread")]
async fn a_layer_has_all_the_time_of_the_run() {
    let bed = start_registry(true);
    bed.add_fault(Fault::new(FaultAction::Hang));
    let (request_timeout, deadline) = (Duration::from_millis(300), Duration::from_secs(3));
    let registry =
        Registry::new(RegistryClientOptions { request_timeout, deadline, ..client_options() }).unwrap();
    let sink = Arc::new(Mutex::new(|_: Option<&[u8]>| {}));

    let result = registry.stream_blob(&repository(&bed), Digest::of(b"layer"), 5, sink).await;
    assert!(matches!(result, Err(RegistryError::Timeout { whole_run: true, .. })), "{result:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_and_slow_registries_end_in_a_timeout() {
    let quick = || {
        Registry::new(RegistryClientOptions {
            request_timeout: Duration::from_millis(300),
            ..client_options()
        })
        .unwrap()
    };
    let bed = start_registry(true);
    push_subject(&bed);
    bed.add_fault(Fault::new(FaultAction::Hang));
    let of_request = quick().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
    assert_eq!(of_request.reason(), "registry-timeout");
    assert!(!of_request.hint().contains("--timeout"), "that option does not change the limit of a request");
    let (host, _) = start_raw_server(|out| {
        write!(out, "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n")?;
        loop {
            out.write_all(b" ")?;
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    assert_eq!(error_reason(quick().fetch_manifest(&reference_at(&host)).await), "registry-timeout");
    // The whole run has a deadline, too.
    let registry =
        Registry::new(RegistryClientOptions { deadline: Duration::from_millis(300), ..client_options() })
            .unwrap();
    let of_run = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
    assert_eq!(of_run.reason(), "registry-timeout");
    assert!(of_run.hint().contains("--timeout"));
    bed.clear_faults();
    let again = registry.with_deadline(Duration::from_secs(300));
    assert!(again.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn temporary_errors_are_retried() {
    let bed = start_registry(true);
    push_subject(&bed);
    for action in [
        respond_with(429),
        respond_with(502),
        respond_with(408),
        FaultAction::Reset,
        FaultAction::HalfBody,
        FaultAction::Status(CannedResponse::status(429).header("Retry-After", "1")),
        FaultAction::Status(CannedResponse::status(503).header("Retry-After", "garbage")),
        FaultAction::Status(
            CannedResponse::status(429).header("Retry-After", "Wed, 21 Oct 2015 07:28:00 GMT"),
        ),
    ] {
        bed.clear_requests();
        bed.add_fault(Fault::new(action.clone()).times(2));
        let found = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await;
        assert!(found.unwrap().is_some(), "{action:?}");
        assert_eq!(bed.requests().len(), 3, "{action:?}");
        bed.clear_faults();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lasting_errors_are_reported() {
    let bed = start_registry(true);
    push_subject(&bed);
    for (action, expected, requests) in [
        (respond_with(429), "registry-throttled", 4),
        (respond_with(500), "registry-server-error", 4),
        (FaultAction::HalfBody, "registry-unreachable", 4),
        (
            FaultAction::Status(CannedResponse::status(429).header("Retry-After", "9999")),
            "registry-throttled",
            1,
        ),
        // The largest value of 64 bits, which is no valid time.
        (
            FaultAction::Status(CannedResponse::status(429).header("Retry-After", "18446744073709551615")),
            "registry-throttled",
            1,
        ),
        (
            FaultAction::Status(
                CannedResponse::status(503).header("Retry-After", "Mon, 21 Oct 2199 07:28:00 GMT"),
            ),
            "registry-server-error",
            1,
        ),
        (respond_with(400), "registry-refused", 1),
        (respond_with(403), "registry-denied", 1),
        (respond_with(418), "registry-refused", 1),
    ] {
        bed.clear_requests();
        bed.add_fault(Fault::new(action.clone()));
        let error = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
        assert_eq!(error.reason(), expected);
        assert_eq!(bed.requests().len(), requests, "{action:?}");
        bed.clear_faults();
    }
    let gone = {
        let bed = start_registry(true);
        tag_reference(&bed, "v1")
    };
    assert_eq!(error_reason(anonymous_client().fetch_manifest(&gone).await), "registry-unreachable");
}

/// A 403 in the form of GitHub's registry.
fn forbidden_fault(message: &str) -> Fault {
    let body = serde_json::json!({"errors": [{"code": "DENIED", "message": message}]});
    Fault::new(FaultAction::Status(CannedResponse::status(403).body("application/json", body.to_string())))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_403_is_a_rate_limit_only_if_its_message_is_that_of_github() {
    // The words come after the part of the message that is shown.
    let limit = format!("{} You have exceeded a secondary rate limit.", "permission_denied ".repeat(20));
    let requests = [
        ("/token", "read"),
        ("/manifests/", "read"),
        ("/manifests/", "ask"),
        ("/manifests/", "write"),
        ("/blobs/sha256", "upload"),
        ("/blobs/uploads/", "upload"),
    ];
    join_all(requests.map(async |(path, request)| {
        let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
        push_subject(&bed);
        let (repository, image) = (repository(&bed), tag_reference(&bed, "v1"));
        let raw = logged_in_client(&bed).fetch_manifest(&image).await.unwrap().unwrap();
        let send = async |fault: Fault| {
            bed.clear_faults();
            bed.add_fault(fault.path(path));
            let registry = logged_in_client(&bed);
            match request {
                "read" => registry.fetch_manifest(&image).await.map(drop),
                "ask" => registry.has_manifest(&image).await.map(|exists| assert!(exists)),
                "write" => registry.push_manifest(&repository, &raw.media_type, &raw.bytes).await.map(drop),
                _ => registry.push_blob(&repository, b"blob".to_vec()).await.map(drop),
            }
        };
        let denied = send(forbidden_fault("permission_denied: no limit is exceeded")).await;
        // The check for a blob only saves its upload.
        let expected = if path == "/blobs/sha256" { Ok(()) } else { Err(("registry-denied", false)) };
        assert_eq!(denied.map_err(|error| (error.reason(), error.is_outage())), expected, "{path} {request}");
        let lasting = send(forbidden_fault(&limit)).await.unwrap_err();
        assert_eq!((lasting.reason(), lasting.is_outage()), ("registry-throttled", true), "{path} {request}");
        assert!(!lasting.hint().contains("login"), "{}", lasting.hint());
        // The second time, the blob exists.
        for _ in 0..2 {
            send(forbidden_fault(&limit).times(2)).await.unwrap();
        }
    }))
    .await;
}

// ---- redirects

fn redirect_fault(code: u16, to: &str) -> Fault {
    Fault::new(FaultAction::Status(CannedResponse::status(code).header("Location", to)))
}

#[tokio::test(flavor = "multi_thread")]
async fn only_blobs_may_be_redirected_to_another_host() {
    let (bed, stranger) =
        (start_bearer_registry(Duration::from_secs(300), Duration::ZERO), start_registry(true));
    let subject = push_subject(&bed);
    let registry = logged_in_client(&bed);
    let repository = repository(&bed);
    let digest = registry.push_blob(&repository, b"content".to_vec()).await.unwrap();
    let outside = format!("{}/acme/app", stranger.host()).parse().unwrap();
    anonymous_client().push_blob(&outside, b"content".to_vec()).await.unwrap();
    stranger.clear_requests();
    let there = format!("http://{}/v2/acme/app/blobs/{digest}", stranger.host());

    // A blob may come from another host, which gets no credentials.
    bed.add_fault(redirect_fault(307, &there).path("/blobs/"));
    let blob = registry.fetch_blob(&repository, digest, Some(7), 7).await;
    assert_eq!(blob.unwrap().unwrap(), b"content");
    assert_eq!(stranger.requests().len(), 1);
    assert!(!stranger.requests()[0].authorization);
    bed.clear_faults();
    stranger.clear_requests();

    // Another page of another host is no list, and writes of manifests follow no redirect.
    let elsewhere = format!("http://{}/v2/", stranger.host());
    bed.add_fault(redirect_fault(307, &elsewhere));

    let listed = registry.fetch_referrers(&repository, subject.digest).await;
    assert_eq!(error_reason(listed), "registry-redirect");
    let pushed = registry.push_manifest(&repository, media_type::MANIFEST, b"{}");
    assert_eq!(error_reason(pushed.await), "registry-redirect");
    assert!(stranger.requests().is_empty());
    bed.clear_faults();

    // The 404 of another page does not mean that a manifest is absent.
    bed.add_fault(redirect_fault(307, &format!("http://{}/v2/acme/app/manifests/login", stranger.host())));
    assert_eq!(error_reason(registry.fetch_manifest(&tag_reference(&bed, "v1")).await), "registry-redirect");
    assert_eq!(error_reason(registry.has_manifest(&tag_reference(&bed, "v1")).await), "registry-redirect");
    assert!(stranger.requests().iter().all(|request| !request.authorization));
    bed.clear_faults();
    stranger.clear_requests();

    // Redirects in circles, to internal addresses, to files, and with credentials.
    let bystander = Bystander::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    for to in [
        format!("/v2/acme/app/blobs/{digest}"),
        format!("http://{}/", bystander.reserved_host()),
        format!("file://{}", file.path().display()),
        format!("http://user:pass@{}/", stranger.host()),
    ] {
        bed.clear_requests();
        bed.add_fault(redirect_fault(302, &to).path("/blobs/"));
        let blob = registry.fetch_blob(&repository, digest, Some(7), 7).await;
        assert_eq!(error_reason(blob), "registry-redirect", "{to}");
        assert!(bed.requests().len() <= 4, "{to}");
        bed.clear_faults();
    }
    assert!(stranger.requests().is_empty());
    bystander.assert_not_contacted();
    bed.add_fault(Fault::new(respond_with(302)).path("/blobs/"));
    let blob = registry.fetch_blob(&repository, digest, Some(7), 7).await;
    assert_eq!(error_reason(blob), "registry-malformed");
}

// ---- writing

#[tokio::test(flavor = "multi_thread")]
async fn a_push_by_digest_is_retried() {
    let bed = start_registry(true);
    push_subject(&bed);
    let registry = anonymous_client();
    let manifest = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().unwrap();
    bed.clear_requests();
    bed.add_fault(Fault::new(respond_with(503)).method("PUT").times(1));
    let pushed = registry.push_manifest(&repository(&bed), &manifest.media_type, &manifest.bytes).await;
    assert_eq!(pushed.unwrap(), manifest.digest);
    assert_eq!(response_statuses(&bed, "PUT", "/manifests/"), [503, 201]);
    // An answer without `Location`, as from ECR, is fine. An answer with another digest is not.
    bed.add_fault(Fault::new(respond_with(201)).method("PUT").times(1));
    let push = || registry.push_manifest_of(&bed, &manifest.bytes);
    assert!(push().await.is_ok());
    let other = Digest::of(b"other").to_string();
    let lie = CannedResponse::status(201).header("Docker-Content-Digest", &other);
    bed.add_fault(Fault::new(FaultAction::Status(lie)).method("PUT"));
    assert_eq!(error_reason(push().await), "registry-digest-mismatch");
}

trait PushOf {
    async fn push_manifest_of(&self, bed: &Bed, bytes: &[u8]) -> Result<Digest, RegistryError>;
}

impl PushOf for Registry {
    async fn push_manifest_of(&self, bed: &Bed, bytes: &[u8]) -> Result<Digest, RegistryError> {
        self.push_manifest(&repository(bed), media_type::MANIFEST, bytes).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_are_retried_and_their_errors_reported() {
    let bed = start_registry(true);
    let registry = anonymous_client();
    let repository = repository(&bed);
    let push = |bytes: &'static [u8]| registry.push_blob(&repository, bytes.to_vec());
    bed.add_fault(Fault::new(respond_with(503)).method("POST").times(1));
    bed.add_fault(Fault::new(respond_with(502)).method("PUT").times(1));
    assert_eq!(push(b"one").await.unwrap(), Digest::of(b"one"));
    let writes = bed.writes().len();
    assert_eq!(push(b"one").await.unwrap(), Digest::of(b"one"));
    assert_eq!(bed.writes().len(), writes, "an existing blob is not sent again");
    for (answer, expected) in [
        (CannedResponse::status(202).header("Location", "http://["), "registry-malformed"),
        (CannedResponse::status(202), "registry-malformed"),
        (CannedResponse::status(403), "registry-denied"),
        (CannedResponse::status(400), "registry-refused"),
        (CannedResponse::status(500), "registry-server-error"),
        (
            CannedResponse::status(429)
                .body("application/json", r#"{"errors":[{"code":"TOOMANYREQUESTS","message":"slow"}]}"#),
            "registry-throttled",
        ),
    ] {
        bed.add_fault(Fault::new(FaultAction::Status(answer)).method("POST"));
        assert_eq!(error_reason(push(b"two").await), expected);
        bed.clear_faults();
    }
    assert_eq!(push(b"two").await.unwrap(), Digest::of(b"two"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_registry_is_written_with_credentials() {
    let bed = start_registry(true);
    let answer = CannedResponse::status(401).header("WWW-Authenticate", "Basic realm=\"x\"");
    bed.add_fault(Fault::new(FaultAction::Status(answer)).method("POST").times(1));
    let repository = repository(&bed);
    let pushed = logged_in_client(&bed).push_blob(&repository, b"x".to_vec()).await;
    assert_eq!(pushed.unwrap(), Digest::of(b"x"));
    let sent: Vec<bool> = bed.writes().iter().map(|r| r.authorization).collect();
    assert_eq!(sent, [false, true, true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_to_another_host_gets_no_credentials() {
    let (bed, stranger) =
        (start_bearer_registry(Duration::from_secs(300), Duration::ZERO), start_registry(true));
    push_subject(&bed);
    let there = format!("http://{}/v2/acme/app/blobs/uploads/x", stranger.host());
    let answer = CannedResponse::status(202).header("Location", &there);
    bed.add_fault(Fault::new(FaultAction::Status(answer)).method("POST"));
    let repository = repository(&bed);
    let pushed = logged_in_client(&bed).push_blob(&repository, b"x".to_vec()).await;
    assert!(pushed.is_err());
    assert!(stranger.requests().iter().all(|r| !r.authorization));
}

// ---- referrers

#[tokio::test(flavor = "multi_thread")]
async fn all_pages_of_referrers_are_read() {
    let bed = Bed::start(RegistryOptions { referrers_page: Some(2), ..RegistryOptions::default() });
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    let names = ["a", "b", "c", "d", "e"];
    for name in names {
        attach_named_bundle(&registry, &bed, &subject, name).await;
    }
    bed.clear_requests();
    let Referrers::Listed(listed) =
        registry.fetch_referrers(&repository(&bed), subject.digest).await.unwrap()
    else {
        panic!("the API is there");
    };
    assert_eq!(listed.len(), 5);
    assert_eq!(bed.requests().len(), 3);
    assert_eq!(collect_bundle_names(&registry, &bed, &subject, &[]).await.unwrap(), names);
    // A page that cannot be read is not the end of the list.
    bed.add_fault(Fault::new(respond_with(404)).path("start="));
    assert_eq!(error_reason(collect_bundle_names(&registry, &bed, &subject, &[]).await), "registry-refused");
    bed.clear_faults();
    assert!(matches!(
        registry.fetch_referrers(&repository(&bed), subject.digest).await,
        Ok(Referrers::Listed(_))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_page_is_found_among_other_links() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let path = format!("/v2/acme/app/referrers/{}", subject.digest);
    let page = |entries: &str| {
        format!(
            r#"{{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[{entries}]}}"#
        )
    };
    let entry = format!(r#"{{"mediaType":"a/b","digest":"{}","size":1}}"#, subject.digest);
    let first = CannedResponse::status(200).body(media_type::INDEX, page("")).header(
        "Link",
        &format!("<{path}?n=9>; rel=\"last\", <{path}?n=1>; rel=\"first\", <{path}?n=2>; rel=\"next\""),
    );
    bed.add_fault(Fault::new(FaultAction::Status(first)).times(1));
    let second = CannedResponse::status(200).body(media_type::INDEX, page(&entry));
    bed.add_fault(Fault::new(FaultAction::Status(second)).path("n=2"));
    bed.clear_requests();
    let listed = anonymous_client().fetch_referrers(&repository(&bed), subject.digest).await.unwrap();
    let queries: Vec<_> =
        bed.requests().into_iter().map(|request| request.query.unwrap_or_default()).collect();
    assert_eq!(queries, ["", "n=2"]);
    assert!(matches!(listed, Referrers::Listed(listed) if listed.len() == 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_pages_and_pages_on_other_hosts_are_refused() {
    let (bed, stranger) = (start_registry(true), start_registry(true));
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    let empty =
        br#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
    let path = format!("/v2/acme/app/referrers/{}", subject.digest);
    let there = format!("http://{}{path}?n=1", stranger.host());
    for (link, expected, requests) in [
        // A link to the same page.
        (format!("<{path}?n=1>; rel=\"next\""), "registry-malformed", 2),
        (format!("<{there}>; rel=\"next\""), "registry-redirect", 1),
        ("</v2/acme/app/tags/list>; rel=next".to_owned(), "registry-redirect", 1),
        ("rel=next".to_owned(), "registry-malformed", 1),
    ] {
        bed.clear_requests();
        let answer = CannedResponse::status(200).body(media_type::INDEX, empty).header("Link", &link);
        bed.add_fault(Fault::new(FaultAction::Status(answer)));
        let listed = registry.fetch_referrers(&repository(&bed), subject.digest).await;
        assert_eq!(error_reason(listed), expected, "{link}");
        assert_eq!(bed.requests().len(), requests, "{link}");
        bed.clear_faults();
    }
    assert!(stranger.requests().is_empty());
    // Every page is new and has another link.
    let asked = Arc::new(AtomicUsize::new(0));
    let count = asked.clone();
    let (host, _) = start_raw_server(move |out| {
        let page = count.fetch_add(1, Ordering::Relaxed);
        let length = empty.len();
        write!(out, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: {}\r\n", media_type::INDEX)?;
        write!(out, "Link: <?n={page}>; rel=\"next\"\r\nContent-Length: {length}\r\n\r\n")?;
        out.write_all(empty)
    });
    let listed = registry.fetch_referrers(&reference_at(&host).repository, subject.digest).await;
    assert_eq!(error_reason(listed), "registry-too-many");
    assert_eq!(asked.load(Ordering::Relaxed), 20);
    let entry = format!(r#"{{"mediaType":"a/b","digest":"{}","size":1}}"#, subject.digest);
    let many = |n: usize| {
        let entries = vec![entry.as_str(); n].join(",");
        format!(
            r#"{{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[{entries}]}}"#
        )
    };
    for (n, fits) in [(1000, true), (1001, false)] {
        let answer = CannedResponse::status(200).body(media_type::INDEX, many(n));
        bed.add_fault(Fault::new(FaultAction::Status(answer)));
        let listed = registry.fetch_referrers(&repository(&bed), subject.digest).await;
        match listed {
            Ok(Referrers::Listed(listed)) => assert!(fits && listed.len() == n),
            other => assert!(!fits && error_reason(other) == "registry-too-many"),
        }
        bed.clear_faults();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn not_supported_and_not_known_are_two_things() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let repository = repository(&bed);
    for code in [303, 400, 404, 405, 406, 501] {
        bed.add_fault(Fault::new(respond_with(code)).path("/referrers/"));
        let listed = anonymous_client().fetch_referrers(&repository, subject.digest).await;
        assert_eq!(listed.unwrap(), Referrers::Unsupported, "{code}");
        bed.clear_faults();
    }
    bed.add_fault(Fault::new(FaultAction::Html).path("/referrers/"));
    let listed = anonymous_client().fetch_referrers(&repository, subject.digest).await;
    assert_eq!(listed.unwrap(), Referrers::Unsupported);
    bed.clear_faults();
    for (action, expected) in [
        (respond_with(403), "registry-denied"),
        (respond_with(429), "registry-throttled"),
        (respond_with(500), "registry-server-error"),
        (respond_with(418), "registry-refused"),
        (FaultAction::Replace(br#"{"errors":[]}"#.to_vec()), "registry-malformed"),
        (FaultAction::Truncate, "registry-malformed"),
        (FaultAction::HalfBody, "registry-unreachable"),
    ] {
        bed.add_fault(Fault::new(action).path("/referrers/"));
        let result = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await;
        assert_eq!(error_reason(result), expected);
        bed.clear_faults();
    }
    assert!(bed.writes().is_empty());
    assert!(collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await.unwrap().is_empty());
}

// ---- votes

#[tokio::test(flavor = "multi_thread")]
async fn attached_bundles_are_collected() {
    for referrers in [true, false] {
        let bed = start_registry(referrers);
        let subject = push_subject(&bed);
        let registry = anonymous_client();
        for name in ["a", "b"] {
            let place = attach_named_bundle(&registry, &bed, &subject, name).await;
            assert_eq!(place == BundleLocation::Referrers, referrers);
        }
        bed.clear_requests();
        let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a", "b"]).await;
        assert_eq!(found.unwrap(), ["a", "b"]);
        // Bundles are inlined in their manifests, so they need no further request. Those under a derived tag
        // are not read again by the shared tag.
        let expected = if referrers { 1 + 2 } else { 1 + 4 + 1 };
        assert_eq!(bed.requests().len(), expected, "{:?}", bed.requests());
        assert!(bed.writes().is_empty());
        // Attaching an equal bundle again adds nothing.
        let again = attach_named_bundle(&registry, &bed, &subject, "a").await;
        assert_eq!(again == BundleLocation::Referrers, referrers);
        let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a", "b"]).await;
        assert_eq!(found.unwrap(), ["a", "b"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_bundle_takes_the_next_tag() {
    let bed = start_registry(false);
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    for k in 0..4 {
        let attached = registry
            .attach_bundle(
                false,
                &repository(&bed),
                &subject,
                &slot("a"),
                &bundle(&k.to_string()),
                annotations(BUILD_PREDICATE),
            )
            .await
            .unwrap();
        let BundleLocation::Tag(tag) = attached.place else {
            panic!("there is no referrers API");
        };
        assert_eq!(tag.as_str(), format!("sha256-{}.q-a.{k}", subject.digest.to_hex()));
        assert!(attached.notes.is_empty(), "{:?}", attached.notes);
    }
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await;
    assert_eq!(found.unwrap(), ["0", "1", "2", "3"]);
    // Without the slot, the shared tag still lists all bundles.
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &[]).await;
    assert_eq!(found.unwrap().len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_bundles_of_one_run_and_slot_get_a_tag_each() {
    let bed = start_registry(false);
    let (subject, repository, registry) = (push_subject(&bed), repository(&bed), anonymous_client());
    join_all(["0", "1", "2", "3"].map(async |name| {
        registry
            .attach_bundle(
                false,
                &repository,
                &subject,
                &slot("a"),
                &bundle(name),
                annotations(BUILD_PREDICATE),
            )
            .await
            .unwrap();
    }))
    .await;
    let writes = bed.writes();
    let numbers: Vec<_> = writes.iter().filter_map(|write| Some(write.path.split_once(".q-a.")?.1)).collect();
    assert_eq!(numbers, ["0", "1", "2", "3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn sixteen_concurrent_builders_lose_no_vote() {
    let bed = start_registry(false);
    at_once::assert_nothing_is_lost(&bed.host(), 20).await;
    // Each builder wrote its own tag once.
    let derived = bed.writes().iter().filter(|r| r.path.contains(".q-b")).count();
    assert_eq!(derived, 20 * 16);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_that_is_deleted_during_a_run_hides_no_referrers_of_another() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let (repository, other) = (repository(&bed), Digest::of(b"other"));
    bed.add_fault(Fault::manifest_unknown().path("/referrers/"));

    for is_subject_read in [false, true] {
        for registry in [anonymous_client().with_download_cache(), anonymous_client().with_snapshot(None)] {
            if is_subject_read {
                registry.fetch_manifest(&repository.at_digest(subject.digest)).await.unwrap().unwrap();
            }
            bed.clear_requests();
            for digest in [subject.digest, other] {
                registry.fetch_referrers(&repository, digest).await.unwrap();
            }
            assert_eq!(response_statuses(&bed, "GET", "/referrers/").len(), 2);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_referrers_api_every_tag_must_be_readable() {
    let bed = start_registry(false);
    let subject = push_subject(&bed);
    attach_named_bundle(&anonymous_client(), &bed, &subject, "a").await;
    let shared = format!("sha256-{}", subject.digest.to_hex());
    bed.clear_requests();
    // The path of the shared tag is a prefix of the other paths.
    let parts = [".q-a.0", ".q-b.1", ""].map(|end| format!("{shared}{end}"));
    let actions = [
        (respond_with(500), "registry-server-error"),
        (respond_with(429), "registry-throttled"),
        (respond_with(403), "registry-denied"),
        (FaultAction::Html, "registry-malformed"),
        (FaultAction::Reset, "registry-unreachable"),
    ];
    let cases = parts.iter().flat_map(|part| actions.iter().map(move |action| (part, action)));
    join_all(cases.map(async |(part, (action, expected))| {
        let bed = start_registry(false);
        push_subject(&bed);
        attach_named_bundle(&anonymous_client(), &bed, &subject, "a").await;
        bed.clear_requests();
        bed.add_fault(Fault::new(action.clone()).path(part));
        let found =
            error_reason(collect_bundle_names(&anonymous_client(), &bed, &subject, &["a", "b"]).await);
        assert_eq!(found, *expected, "{part} {action:?}");
        assert!(bed.writes().is_empty());
    }))
    .await;
    assert!(bed.writes().is_empty());
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a", "b"]).await;
    assert_eq!(found.unwrap(), ["a"]);
}

/// Pushes `bytes` under `tag`, without the tested client.
fn put_manifest(bed: &Bed, tag: &str, media_type: &str, bytes: &[u8]) {
    let status = quorate_bed::client::put_manifest(&bed.host(), "acme/app", tag, media_type, bytes).unwrap();
    assert_eq!(status, 201);
}

fn index_bytes(entries: &[serde_json::Value]) -> Vec<u8> {
    serde_json::json!({"schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": entries})
        .to_string()
        .into_bytes()
}

fn index_entry(manifest: &Manifest) -> serde_json::Value {
    serde_json::json!({
        "mediaType": media_type::MANIFEST,
        "digest": manifest.digest().to_string(),
        "size": manifest.bytes().len(),
    })
}

fn bundle_manifest(subject: &Descriptor, name: &str) -> Manifest {
    let content = bundle(name);
    let mut layer = Descriptor::from_content(media_type::BUNDLE, &content);
    layer.data = Some(content);
    Manifest::new_referrer(media_type::BUNDLE, layer, subject, BTreeMap::new()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_tag_is_only_a_hint() {
    let bed = start_registry(false);
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    let repository = repository(&bed);
    registry.push_blob(&repository, b"{}".to_vec()).await.unwrap();
    let shared = format!("sha256-{}", subject.digest.to_hex());
    let other = Descriptor::from_content(media_type::MANIFEST, b"other");
    let (good, astray) = (bundle_manifest(&subject, "good"), bundle_manifest(&other, "astray"));
    for (manifest, name) in [(&good, "good"), (&astray, "astray")] {
        registry.push_blob(&repository, bundle(name)).await.unwrap();
        registry.push_manifest(&repository, media_type::MANIFEST, manifest.bytes()).await.unwrap();
    }
    // Entries without a type are read. Their own subject decides.
    let image = serde_json::json!({"mediaType": media_type::MANIFEST, "digest": subject.digest.to_string(), "size": subject.size});
    put_manifest(
        &bed,
        &shared,
        media_type::INDEX,
        &index_bytes(&[index_entry(&good), index_entry(&astray), image]),
    );
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await;
    assert_eq!(found.unwrap(), ["!bundle-manifest", "good"]);

    // Entries of another type are not read.
    let mut sbom = index_entry(&good);
    sbom["artifactType"] = "application/spdx+json".into();
    let mut foreign = index_entry(&astray);
    foreign["annotations"] =
        serde_json::json!({"dev.sigstore.bundle.predicateType": "https://slsa.dev/provenance/v1"});
    put_manifest(&bed, &shared, media_type::INDEX, &index_bytes(&[sbom, foreign]));
    bed.clear_requests();
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await;
    assert!(found.unwrap().is_empty());
    assert_eq!(bed.requests().len(), 1 + 2 + 1);

    // GitLab may have the image itself under the shared tag. It lists no votes.
    let raw = registry.fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap().unwrap();
    put_manifest(&bed, &shared, media_type::MANIFEST, &raw.bytes);
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await;
    assert!(found.unwrap().is_empty());
    let attached = anonymous_client()
        .attach_bundle(false, &repository, &subject, &slot("a"), &bundle("a"), annotations(BUILD_PREDICATE))
        .await
        .unwrap();
    assert_eq!(attached.notes.len(), 1, "the shared tag is left alone");
    // Another image under the shared tag lists no votes either.
    put_manifest(&bed, &shared, media_type::MANIFEST, good.bytes());
    assert_eq!(collect_bundle_names(&anonymous_client(), &bed, &subject, &["a"]).await.unwrap(), ["a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn junk_next_to_votes_is_reported_and_harmless() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let registry = anonymous_client();
    let repository = repository(&bed);
    attach_named_bundle(&registry, &bed, &subject, "good").await;
    // A bundle over the limit, which is not inlined.
    let big = vec![b' '; 1024 * 1024 + 1];
    let layer = Descriptor::from_content(media_type::BUNDLE, &big);
    registry.push_blob(&repository, big).await.unwrap();
    let big = Manifest::new_referrer(media_type::BUNDLE, layer, &subject, BTreeMap::new()).unwrap();
    // A manifest with two layers, and a valid bundle that is not inlined.
    let text = String::from_utf8(bundle_manifest(&subject, "twice").bytes().to_vec()).unwrap();
    let layers = text.find("\"layers\":[").unwrap() + 10;
    let end = layers + text[layers..].find("}]").unwrap() + 1;
    let twice = format!("{},{}", &text[..end], &text[layers..]);
    registry.push_blob(&repository, bundle("twice")).await.unwrap();
    registry.push_blob(&repository, bundle("named")).await.unwrap();
    let named = Manifest::new_referrer(
        media_type::BUNDLE,
        Descriptor::from_content(media_type::BUNDLE, &bundle("named")),
        &subject,
        BTreeMap::new(),
    )
    .unwrap();
    for bytes in [big.bytes(), twice.as_bytes(), named.bytes()] {
        registry.push_manifest(&repository, media_type::MANIFEST, bytes).await.unwrap();
    }
    let found = collect_bundle_names(&anonymous_client(), &bed, &subject, &[]).await.unwrap();
    assert_eq!(found, ["!bundle-manifest", "!bundle-too-large", "good", "named"]);
    assert_eq!(
        error_reason(
            registry
                .attach_bundle(
                    true,
                    &repository,
                    &subject,
                    &slot("a"),
                    &vec![b' '; 1024 * 1024 + 1],
                    BTreeMap::new()
                )
                .await
        ),
        "registry-too-large"
    );
}

#[test]
fn the_first_attach_sends_concurrent_requests() {
    assert_depth(5, async |latency| {
        let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
        let (subject, repository) = (push_subject(&bed), repository(&bed));
        bed.set_latency(latency);
        let cold = async |name: &str| {
            bed.clear_requests();
            let (slot, bundle) = (slot(name), bundle(name));
            logged_in_client(&bed)
                .attach_bundle(true, &repository, &subject, &slot, &bundle, annotations(BUILD_PREDICATE))
                .await
                .unwrap();
            assert_eq!(response_statuses(&bed, "GET", "/token"), [200]);
            (bed.requests().len(), bed.depth())
        };
        let first = cold("a").await;
        assert!(first.0 <= 9, "{first:?}");
        // The empty configuration exists already. The requests are: 401, token, check of the configuration
        // together with the upload, manifest, list.
        let second = cold("b").await;
        assert_eq!(second.0, 6);
        // The first attach also uploads the configuration.
        second.1.max(first.1 - 2)
    });
}

#[test]
fn the_first_collect_takes_four_round_trips() {
    assert_depth(4, async |latency| {
        let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
        let subject = push_subject(&bed);
        for name in ["a", "b"] {
            attach_named_bundle(&logged_in_client(&bed), &bed, &subject, name).await;
        }
        bed.set_latency(latency);
        bed.clear_requests();
        let found = collect_bundle_names(&logged_in_client(&bed), &bed, &subject, &["a", "b"]).await;
        assert_eq!(found.unwrap(), ["a", "b"]);
        // 401, token, list, and two manifests at the same time.
        assert_eq!(bed.requests().len(), 5);
        bed.depth()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_of_docker_login_is_read() {
    let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
    push_subject(&bed);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config.json");
    let encoded = data_encoding::BASE64.encode(format!("{USER}:{PASSWORD}").as_bytes());
    let config = format!(r#"{{"auths":{{"{}":{{"auth":"{encoded}"}}}}}}"#, bed.host());
    std::fs::write(&file, config).unwrap();
    let with = |file: &std::path::Path| {
        Registry::new(RegistryClientOptions {
            credentials: Credentials::none().with_file(file),
            ..client_options()
        })
        .unwrap()
    };
    let reference = tag_reference(&bed, "v1");
    assert!(with(&file).fetch_manifest(&reference).await.unwrap().is_some());
    // An unreadable file is reported only when the registry denies access.
    std::fs::write(&file, "{").unwrap();
    let error = with(&file).fetch_manifest(&reference).await.unwrap_err();
    assert_eq!(error.reason(), "registry-denied");
    let open = start_registry(true);
    push_subject(&open);
    assert!(with(&file).fetch_manifest(&tag_reference(&open, "v1")).await.unwrap().is_some());
}
