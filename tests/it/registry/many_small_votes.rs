//! Small votes take more memory for their size than large ones, because each is verified, and is a release of its own.

#![cfg(target_os = "linux")]

use std::collections::HashMap;
use std::fmt::Write as _;
use std::sync::{Arc, OnceLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::image::{self, Image};
use quorate_clients::sigstore::signer::KeyPair;
use quorate_support::{NAR_HASH, TestEnv};
use quorate_types::limits::{MAX_BYTES_IN_MEMORY, MAX_REFERRERS};
use quorate_types::oci::media_type;
use quorate_types::oci::{Digest, NixSystem};
use quorate_verify::attestation::envelope;
use quorate_verify::attestation::{
    BuildContent, BuildPredicate, BuildRemarks, Bundle, Statement, StatementClaim,
};
use serde_json::{Value, json};

use super::memory_limit::{assert_bounded, index_bytes, write_response};
use super::support::start_raw_server_by_path;

/// Each platform can only have 1,000 votes, so 16 MiB of them need many platforms.
const SYSTEMS: [&str; 9] = [
    "x86_64-linux",
    "aarch64-linux",
    "armv7l-linux",
    "armv6l-linux",
    "i686-linux",
    "riscv64-linux",
    "powerpc64le-linux",
    "s390x-linux",
    "loongarch64-linux",
];

/// The media type and the body of each response, by its path below the repository.
type Responses = HashMap<String, (&'static str, Vec<u8>)>;

fn describe(media_type: &str, bytes: &[u8]) -> Value {
    json!({"mediaType": media_type, "digest": image::digest(bytes), "size": bytes.len()})
}

/// The manifest of a vote. Two builders vote for each commit.
fn sign_vote(host: &str, keys: &[KeyPair; 2], system: NixSystem, image: &Image, number: usize) -> Vec<u8> {
    let (commit, builder) = (number / 2, number % 2);
    let statement = Statement {
        name: format!("{host}/acme/app").parse().unwrap(),
        subject: Digest::of(&image.manifest),
        claim: StatementClaim::Build,
        build: BuildPredicate {
            commit: format!("a{commit:039}").parse().unwrap(),
            system,
            content: BuildContent {
                nar_hash: NAR_HASH.parse().unwrap(),
                config_digest: Digest::of(&image.config),
            },
            builder: format!("b{builder}"),
            sequence: 1 + commit as u64,
            source_uri: None,
            git_ref: Some(format!("refs/tags/v1.0.{commit}")),
            target: None,
            remarks: BuildRemarks::default(),
        },
    };

    let payload = statement.to_payload().unwrap();
    let signature = keys[builder].sign(&envelope::pre_auth_encoding(&payload)).unwrap();
    let envelope = envelope::build_envelope(payload, signature);
    let bundle =
        Bundle::from_key_signature(envelope, keys[builder].public(), vec![], vec![]).to_json().unwrap();

    let mut layer = describe(media_type::BUNDLE, bundle.as_bytes());
    layer["data"] = STANDARD.encode(&bundle).into();
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": media_type::MANIFEST,
        "artifactType": media_type::BUNDLE,
        "config": describe(media_type::EMPTY, b"{}"),
        "layers": [layer],
        "subject": describe(media_type::MANIFEST, &image.manifest),
    });
    manifest.to_string().into_bytes()
}

/// The release `1.0.0`, whose votes and their lists have about `total_bytes`.
fn build_release(host: &str, keys: &[KeyPair; 2], systems: &[NixSystem], total_bytes: usize) -> Responses {
    let mut responses = Responses::new();
    let mut children = Vec::new();
    for &system in systems {
        let platform = system.platform();
        let image = Image::build("linux", platform.architecture(), platform.variant(), &[("a", b"a", 0o644)]);

        let mut entries = Vec::new();
        let mut bytes = 0;
        while bytes < total_bytes / systems.len() {
            let vote = sign_vote(host, keys, system, &image, entries.len());
            let entry = describe(media_type::MANIFEST, &vote);
            bytes += vote.len() + entry.to_string().len();
            entries.push(entry);
            responses.insert(format!("manifests/{}", image::digest(&vote)), (media_type::MANIFEST, vote));
        }
        assert!((MAX_REFERRERS / 2..=MAX_REFERRERS).contains(&entries.len()), "{}", entries.len());

        let mut child = describe(media_type::MANIFEST, &image.manifest);
        child["platform"] = json!({"os": "linux", "architecture": platform.architecture()});
        if let Some(variant) = platform.variant() {
            child["platform"]["variant"] = variant.into();
        }
        children.push(child);

        responses.insert(
            format!("referrers/{}", image.manifest_digest),
            (media_type::INDEX, index_bytes(&entries)),
        );
        responses
            .insert(format!("manifests/{}", image.manifest_digest), (media_type::MANIFEST, image.manifest));
        responses
            .insert(format!("blobs/{}", image.config_digest), ("application/octet-stream", image.config));
    }

    let index = index_bytes(&children);
    for reference in [image::digest(&index), "1.0.0".to_owned()] {
        responses.insert(format!("manifests/{reference}"), (media_type::INDEX, index.clone()));
    }
    responses.insert("tags/list".to_owned(), ("application/json", br#"{"tags":["1.0.0"]}"#.to_vec()));
    responses
}

/// Serves the release, writes its policy, and returns its name.
fn serve_votes(env: &TestEnv, total_bytes: usize) -> String {
    quorate::init().unwrap();
    let keys = [(); 2].map(|()| KeyPair::generate().unwrap().0);
    let systems = SYSTEMS.map(|name| name.parse::<NixSystem>().unwrap());

    // The votes state the address of the server.
    let responses = Arc::new(OnceLock::<Responses>::new());
    let served = responses.clone();
    let (host, _) = start_raw_server_by_path(move |target, out| {
        let path = target.split('?').next().unwrap().split_once("/acme/app/").unwrap_or_default().1;
        if let Some((media_type, body)) = served.wait().get(path) {
            return write_response(out, media_type, "", body);
        }
        let error = r#"{"errors":[{"code":"MANIFEST_UNKNOWN"}]}"#;
        write!(out, "HTTP/1.1 404 No\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{error}", error.len())
    });
    responses.set(build_release(&host, &keys, &systems, total_bytes)).unwrap();

    let platforms = systems.map(|system| system.platform().to_string());
    let mut policy = format!(
        "version = 1\n[trust.default]\ntransparency = 'none'\n[[image]]\nrepository = '{host}/acme/app'\n\
         platforms = {platforms:?}\nquorum = 2\n"
    );
    for (number, key) in keys.iter().enumerate() {
        let pem = key.public().to_pem();
        writeln!(policy, "[[builder]]\nname = 'b{number}'\noperator = 'b{number}'\nkey = '''{pem}'''")
            .unwrap();
    }
    env.write_policy(policy);
    format!("{host}/acme/app:1.0.0")
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_16_mib_of_small_votes_are_judged_in_bounded_memory() {
    let env = TestEnv::start();
    let limit = usize::try_from(MAX_BYTES_IN_MEMORY).unwrap();

    let image = serve_votes(&env, limit - 100_000);
    assert_bounded(&env, "verify", &["verify", &image, "--timeout=900s"], 0, "approved");
    assert_bounded(&env, "status", &["status", "--timeout=900s"], 0, "ready to promote");

    let image = serve_votes(&env, limit + 100_000);
    assert_bounded(&env, "too many", &["verify", &image, "--timeout=900s"], 3, "registry-too-many");
}
