//! Peculiarities of registries that quorate copes with.

use quorate_bed::{CannedResponse, Fault, FaultAction, Registry, RegistryOptions, client, image};
use quorate_clients::registry::RegistryError;
use quorate_support::{AMD64, ARM64, Release, TestEnv};
use quorate_types::oci::Digest;
use quorate_types::oci::media_type;
use serde_json::json;

use super::support::{
    anonymous_client, logged_in_client, repository, respond_with, start_bearer_registry, start_raw_server,
    start_registry, tag_reference,
};

const NO_ENTRIES: &str =
    r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;

// ---- votes

#[test]
fn a_vote_that_is_not_listed_is_found() {
    let env = TestEnv::start();
    env.write_policy(env.policy_text(1));
    let empty = CannedResponse::status(200).body(media_type::INDEX, NO_ENTRIES);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(empty)).path("/referrers/"));
    let attest = |release: &Release, system: &str, sequence: &str| {
        env.attest(release, "github", system, &["--sequence", sequence, "-o", "json"]).exits(0)
    };
    let first = env.assemble_candidate("git-1", "hello");
    let run = attest(&first, AMD64.1, "1");
    assert!(
        run.stderr.starts_with("note: ") && run.stderr.contains("does not list the attestation"),
        "{}",
        run.stderr
    );
    let (report, image) = (run.json(), first.images[0].manifest_digest.replace(':', "-"));
    assert_eq!(report["outcome"], "attested");
    assert_eq!(report["attached"]["place"], format!("{image}.q-github.0"));
    // The vote was signed, logged and attached only once.
    let logged = env.bed.log.size();
    assert_eq!(attest(&first, AMD64.1, "1").json()["outcome"], "already");
    assert_eq!(env.bed.log.size(), logged);
    let promote = |release: &Release| env.quorate(&["promote", &release.reference, "--tag", "latest"]);
    promote(&first).exits(1);
    attest(&first, ARM64.1, "1");
    promote(&first).exits(0);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    let inspected = env.quorate(&["inspect", &first.reference, "--policy", "quorate.toml"]).exits(0).stdout;
    assert!(inspected.contains("github"), "{inspected}");
    // An unlisted vote on the release that a tag leaves is found, too.
    let second = env.assemble_candidate("git-2", "again");
    for (_, system) in [AMD64, ARM64] {
        attest(&second, system, "2");
    }
    promote(&second).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(second.digest));
}

/// All tags are immutable, those of votes as well, and the registry has no referrers API.
#[test]
fn votes_of_several_builders_are_found_under_immutable_tags() {
    let options = RegistryOptions { immutable_tags: true, referrers: false, ..Default::default() };
    let env = TestEnv::new(options).with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    env.quorate(&["promote", &release.reference, "--tag", "1.0.0"]).exits(0);
    env.quorate(&["verify", &env.reference("1.0.0"), "--quorum", "2"]).exits(0);
}

/// A cache without the referrers API hides the votes of a registry that has this API, because these votes have no tags.
#[test]
fn votes_behind_a_cache_are_read_where_the_rule_names_them() {
    let env = TestEnv::start().with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let cache = Registry::start(RegistryOptions { referrers: false, ..Default::default() });
    for image in &release.images {
        image.push(&cache.host(), "cache/app", &image.manifest_digest).unwrap();
    }
    let index = client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body;
    assert_eq!(
        client::put_manifest(&cache.host(), "cache/app", "1.0.0", media_type::INDEX, &index).unwrap(),
        201
    );
    let cached = format!("{}/cache/app", cache.host());
    let own = format!("repository = \"{}\"", env.repository());
    let rule = |names: &str| {
        let policy =
            env.policy_text(2).replacen(&own, &format!("repository = \"{cached}\"\nnames = [{names}]"), 1);
        env.write_policy(policy);
    };
    let verify = |more: &[&str]| env.quorate(&[&["verify", &format!("{cached}:1.0.0")], more].concat());
    let original = format!("\"{}\"", env.repository());
    rule(&original);
    verify(&[]).exits(0);
    for status in [403, 503] {
        env.bed.registry.add_fault(Fault::new(respond_with(status)));
        verify(&[]).exits(3).fails_with(&format!("the votes in `{}`", env.repository()));
        env.bed.registry.clear_faults();
    }
    // No other repository is asked.
    rule(&format!("\"{cached}\""));
    env.bed.registry.clear_requests();
    verify(&[]).exits(1);
    assert!(env.bed.registry.requests().is_empty());
}

// ---- uploads

async fn push_test_blob(host: &Registry, bytes: &[u8]) -> Result<Digest, RegistryError> {
    anonymous_client().push_blob(&repository(host), bytes.to_vec()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_follows_redirects() {
    let bed = start_registry(true);
    // A redirect to the same server.
    let digest = Digest::of(b"one");
    for (method, to) in [("POST", "/v2/acme/app/blobs/uploads/"), ("PUT", &format!("?digest={digest}"))] {
        let led = CannedResponse::status(307).header("Location", to);
        bed.add_fault(Fault::new(FaultAction::Status(led)).method(method).times(1));
    }
    assert_eq!(push_test_blob(&bed, b"one").await.unwrap(), digest);
    assert_eq!(super::support::response_statuses(&bed, "POST", "/uploads/"), [307, 202]);
    assert_eq!(super::support::response_statuses(&bed, "PUT", "/uploads/"), [307, 201]);
    // A redirect to another server, which gets no credentials.
    let (bed, store) = (
        start_bearer_registry(std::time::Duration::from_secs(300), std::time::Duration::ZERO),
        start_registry(true),
    );
    let there = format!("http://{}/v2/acme/app/blobs/uploads/", store.host());
    let led = CannedResponse::status(307).header("Location", &there);
    bed.add_fault(Fault::new(FaultAction::Status(led)).method("POST"));
    logged_in_client(&bed).push_blob(&repository(&bed), b"two".to_vec()).await.unwrap();
    assert!(store.requests().iter().all(|request| !request.authorization));
    let found = anonymous_client().fetch_blob(&repository(&store), Digest::of(b"two"), Some(3), 3).await;
    assert_eq!(found.unwrap().unwrap(), b"two");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_fails_once_is_repeated() {
    for method in ["POST", "PUT"] {
        let bed = start_registry(true);
        bed.add_fault(Fault::new(respond_with(400)).method(method).times(1));
        assert_eq!(push_test_blob(&bed, b"{}").await.unwrap(), Digest::of(b"{}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_redirect_is_named_in_the_error() {
    let bed = start_registry(true);
    let (nobody, _) = start_raw_server(|_| Ok(()));
    let astray = CannedResponse::status(202).header("Location", &format!("http://{nobody}/v2/uploads/1"));
    bed.add_fault(Fault::new(FaultAction::Status(astray)).method("POST"));
    let error = push_test_blob(&bed, b"one").await.unwrap_err();
    assert_eq!(error.reason(), "registry-redirect");
    let begun = format!("POST http://{}/v2/acme/app/blobs/uploads/", bed.host());
    for part in [begun, format!("http://{nobody}"), "the server cannot be reached".to_owned()] {
        assert!(error.to_string().contains(&part), "{error}");
    }
    for part in [&nobody, "X-Forwarded-Proto"] {
        assert!(error.hint().contains(part), "{}", error.hint());
    }
}

#[test]
fn a_blob_is_uploaded_in_chunks_if_the_registry_requires_that() {
    let env = TestEnv::start();
    let images = ["amd64", "arm64"].map(|architecture| env.push(architecture, architecture, "hello"));
    let other = Registry::start(RegistryOptions { upload_limit: Some(1000), ..Default::default() });
    let to = format!("{}/acme/app", other.host());
    let sources = ["amd64", "arm64"].map(|name| env.reference(name));
    let assembled = env.quorate(&["assemble", &format!("{to}:git-1"), &sources[0], &sources[1]]);
    assembled.exits(0);
    let pieces = other.requests().iter().filter(|request| request.method == "PATCH").count();
    assert!(pieces > 2, "{pieces}");
    for image in images {
        let path = format!("/v2/acme/app/blobs/{}", image.config_digest);
        assert_eq!(client::get(&other.host(), &path, None).unwrap().status, 200);
    }
}

#[test]
fn a_request_that_is_too_large_for_a_proxy_is_repeated_in_smaller_chunks() {
    let env = TestEnv::start();
    let layer = image::numbers_layer(1, 6);
    env.write("image.tar", image::layered_archive(std::slice::from_ref(&layer)).0);
    let (registry, digest) = (&env.bed.registry, image::digest(&layer));
    let push = || env.quorate(&["push", "image.tar", &env.reference("git-1"), "--compress", "none"]);
    let refuse = |chunks: Fault| {
        registry.clear_faults();
        registry.clear_requests();
        registry.add_fault(Fault::status(413).method("PUT").path(&digest["sha256:".len()..]).times(1));
        registry.add_fault(chunks.method("PATCH"));
    };
    refuse(Fault::status(413));
    push().exits(3).fails_with("client_max_body_size");
    // The proxy refuses chunks of 5 MiB too.
    refuse(Fault::status(413).times(1));
    push().exits(0);
    let accepted = super::support::response_statuses(registry, "PATCH", "/uploads/").split_off(1);
    assert_eq!(accepted, vec![202; layer.len().div_ceil(1 << 20)]);
    assert_eq!(client::get(&env.host(), &format!("/v2/acme/app/blobs/{digest}"), None).unwrap().body, layer);
}

// ---- immutable tags

#[test]
fn a_repeated_command_accepts_immutable_tags() {
    let env = TestEnv::new(RegistryOptions { immutable_tags: true, ..Default::default() });
    let sources = ["amd64", "arm64"].map(|name| {
        env.push(name, name, "hello");
        env.reference(name)
    });
    let target = env.reference("git-1");
    let assemble = |platforms: &str, sources: &[String]| {
        let sources = sources.iter().map(String::as_str);
        let arguments = ["assemble", &target, "--platform", platforms].into_iter().chain(sources);
        env.quorate(&arguments.collect::<Vec<_>>())
    };
    for _ in 0..2 {
        assemble("linux/amd64,linux/arm64", &sources).exits(0);
    }
    assemble("linux/amd64", &sources[..1])
        .exits(3)
        .fails_with("immutable")
        .fails_with("hint: the registry does not allow tags to be overwritten");
    // Artifact Registry uses other words.
    let locked =
        CannedResponse::status(400).body("text/plain", "The repository has enabled tag immutability");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(locked)).method("PUT").path("manifests/git-1"));
    assemble("linux/amd64", &sources[..1])
        .exits(3)
        .fails_with("hint: the registry does not allow tags to be overwritten");
}

/// Some registries refuse a manifest that they already have.
#[test]
fn a_conflict_about_an_existing_manifest_is_no_error() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let reason = r#"{"errors":[{"code":"CONFLICT","message":"the manifest exists"}]}"#;
    let conflict = CannedResponse::status(409).body("application/json", reason);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(conflict)).method("PUT").path("/manifests/"));
    let [amd64, arm64] = ["git-1-amd64", "git-1-arm64"].map(|tag| env.reference(tag));
    for target in [&release.reference, &env.repository()] {
        env.quorate(&["assemble", target, &amd64, &arm64]).exits(0);
    }
    let other = ["assemble", &env.repository(), &amd64, "--platform", "linux/amd64"];
    assert!(env.quorate(&other).stderr.contains("the manifest exists"));
}

/// The response of Nexus with "Disable redeploy" to a manifest or tag that it has.
fn refusal_of_nexus() -> CannedResponse {
    let detail = "Repository does not allow updating assets: hosted";
    let body = json!({"errors": [{"code": "BLOB_UPLOAD_INVALID", "message": "blob upload invalid", "detail": detail}]});
    CannedResponse::status(400).body("application/json", body.to_string())
}

#[test]
fn votes_and_copies_succeed_if_the_registry_refuses_manifests_that_it_has() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() }).with_any_version();
        let release = env.assemble_candidate("git-1", "hello");
        let to = format!("{}/acme/production", env.host());
        let rule = format!("repository = \"{to}\"\nnames = [\"{}\"]", env.repository());
        let own_rule = format!("repository = \"{}\"", env.repository());
        env.write("copy.toml", env.policy_text(2).replacen(&own_rule, &rule, 1));
        let copy = ["promote", &release.reference, "--to", &to, "--tag", "1.0.0", "--policy", "copy.toml"];
        let answer_pushes_by_digest = |action| {
            env.bed.registry.clear_faults();
            env.bed.registry.add_fault(Fault::new(action).method("PUT").path("/manifests/sha256:"));
        };

        // Another request has stored each manifest first.
        answer_pushes_by_digest(FaultAction::AfterWriteStatus(refusal_of_nexus()));
        env.attest_all(&release, &["github", "garnix"]);

        answer_pushes_by_digest(FaultAction::Status(refusal_of_nexus()));
        env.quorate(&copy).exits(3).fails_with("Repository does not allow");

        answer_pushes_by_digest(FaultAction::AfterWriteStatus(refusal_of_nexus()));
        env.quorate(&copy).exits(0);
        env.quorate(&["verify", &format!("{to}:1.0.0"), "--policy", "copy.toml"]).exits(0);
    }
}

#[test]
fn a_tag_that_nexus_does_not_move_has_the_hint_for_immutable_tags() {
    let env = TestEnv::start();
    let [first, second] = ["1", "2"].map(|number| env.approved_candidate(&format!("git-{number}"), number));
    env.quorate(&["promote", &first.reference, "--tag", "latest"]).exits(0);

    let refusal = Fault::new(FaultAction::Status(refusal_of_nexus()));
    env.bed.registry.add_fault(refusal.method("PUT").path("/manifests/latest"));
    env.quorate(&["promote", &second.reference, "--tag", "latest"])
        .exits(3)
        .fails_with("the registry does not allow tags to be overwritten");
}

// ---- error messages of registries

#[tokio::test(flavor = "multi_thread")]
async fn no_hint_contradicts_the_reason_of_a_denial() {
    let bed = start_registry(true);
    for (status, message, is_about_login) in [
        (403, "The system is in read only mode. Any modification is prohibited.", false),
        (
            403,
            "adding 2.1 MiB of storage resource will exceed the configured upper limit of 10.0 MiB.",
            false,
        ),
        (403, "Quota has been exceeded on namespace", false),
        (403, "requested access to the resource is denied", true),
        (403, "denied", true),
        (403, "", true),
        (401, "who are you?", true),
    ] {
        let body = json!({"errors": [{"code": "DENIED", "message": message}]}).to_string();
        bed.clear_faults();
        bed.add_fault(Fault::new(FaultAction::Status(
            CannedResponse::status(status).body("application/json", body),
        )));

        let error = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
        assert_eq!(error.reason(), "registry-denied");
        assert!(error.to_string().contains(message), "{error}");
        assert_eq!(error.hint().contains("docker login"), is_about_login, "{message}: {}", error.hint());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn error_messages_of_registries_are_shown() {
    let bed = start_registry(true);
    let says = |code: u16, text: &str| {
        let body = format!(r#"{{"errors":[{{"code":"NO","message":"it is so","detail":{text}}}]}}"#);
        FaultAction::Status(CannedResponse::status(code).body("application/json", body))
    };
    for (detail, shown) in [
        (r#"{"message":"not in an index"}"#, "(NO: it is so: not in an index)"),
        (r#""not here""#, "(NO: it is so: not here)"),
        (r#"{"Name":"acme"}"#, r#"(NO: it is so: {"Name":"acme"})"#),
        (r#"{"description":"in general","reason":"here"}"#, r#"(NO: it is so: {"reason":"here"})"#),
        (r#"{"description":"in general"}"#, r#"(NO: it is so: {"description":"in general"})"#),
        (r#""it is so""#, "(NO: it is so)"),
        ("null", "(NO: it is so)"),
        ("{}", "(NO: it is so)"),
        ("[]", "(NO: it is so)"),
    ] {
        bed.add_fault(Fault::new(says(400, detail)));
        let error =
            anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err().to_string();
        assert!(error.ends_with(shown), "{error}");
        bed.clear_faults();
    }
    for (code, hint) in
        [(412, "the registry blocks this image"), (413, "client_max_body_size"), (415, "docker2s2")]
    {
        bed.add_fault(Fault::new(says(code, "null")));
        let error = anonymous_client().fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();
        assert!(error.hint().contains(hint), "{}", error.hint());
        bed.clear_faults();
    }
}
