//! An unchanged image that collects the votes of many commits.

use std::collections::BTreeMap;

use quorate_bed::{RegistryOptions, client, image};
use quorate_support::webhook_client::{WebhookClient, pod_with_image};
use quorate_support::{AMD64, TestEnv};
use quorate_types::oci::Descriptor;
use quorate_types::oci::media_type;
use quorate_verify::attestation::predicate::{BUILD_V1, DISSENT_V1};
use serde_json::{Value, json};

use crate::runtime::block_on;

fn start_without_referrers() -> TestEnv {
    TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() })
}

#[test]
fn deleted_votes_free_their_place_but_a_deleted_dissent_stays_listed() {
    assert_eq!(vote_after_deletions(BUILD_V1), (0, 3));
    // This registry accepts no list with an absent entry.
    assert_eq!(vote_after_deletions(DISSENT_V1), (3, 200));
}

/// Votes for an image with 198 deleted statements, of which one has this type. Returns the exit code and the length of the list.
fn vote_after_deletions(predicate_type: &str) -> (i32, usize) {
    let env = start_without_referrers();
    let release = env.approved_candidate("git-1", "1");
    let tag = release.images[0].manifest_digest.replace(':', "-");
    let read_list = || -> Value {
        serde_json::from_slice(&client::get_manifest(&env.host(), "acme/app", &tag).unwrap().body).unwrap()
    };

    let mut list = read_list();
    let entries = list["manifests"].as_array_mut().unwrap();
    let vote =
        client::get_manifest(&env.host(), "acme/app", entries[0]["digest"].as_str().unwrap()).unwrap().body;
    let mut deleted = Vec::new();
    for padding in 1..=198 {
        let bytes = [&vote[..], " ".repeat(padding).as_bytes()].concat();
        let digest = image::digest(&bytes);
        assert_eq!(
            client::put_manifest(&env.host(), "acme/app", &digest, media_type::MANIFEST, &bytes).unwrap(),
            201
        );

        let mut entry = entries[0].clone();
        entry["digest"] = json!(digest);
        entry["size"] = json!(bytes.len());
        entries.push(entry);
        deleted.push(digest);
    }
    entries[199]["annotations"]["dev.sigstore.bundle.predicateType"] = json!(predicate_type);
    assert_eq!(
        client::put_manifest(&env.host(), "acme/app", &tag, media_type::INDEX, list.to_string().as_bytes())
            .unwrap(),
        201
    );
    for digest in deleted {
        client::send(&env.host(), "DELETE", &format!("/v2/acme/app/manifests/{digest}"), &[], b"").unwrap();
    }

    let code = env.attest(&release, "github", AMD64.1, &["--sequence", "2"]).code;
    env.quorate(&["verify", &release.reference]).exits(0);
    (code, read_list()["manifests"].as_array().unwrap().len())
}

#[test]
fn a_copy_needs_the_same_requests_for_each_further_vote() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");

    let mut requests = Vec::new();
    for round in 1..=3 {
        for sequence in 0..3 {
            env.attest(&release, "github", AMD64.1, &["--sequence", &format!("{round}{sequence}")]).exits(0);
        }
        let target = start_without_referrers();
        env.write(
            "copy.toml",
            target.policy_text(2).replace("quorum", &format!("names = [{:?}]\nquorum", env.repository())),
        );
        env.quorate(&["promote", &release.reference, "--to", &target.repository(), "--policy", "copy.toml"])
            .exits(0);

        let log = target.bed.registry.requests();
        let last_write =
            log.iter().rposition(|request| request.method == "PUT" && request.path.contains(".q-")).unwrap();
        let own_tags = format!("{}.q-github", &release.images[0].manifest_digest[7..]);
        requests.push(log[..last_write].iter().filter(|request| request.path.contains(&own_tags)).count());
    }
    // The reads after the last write may or may not be counted.
    assert!(requests[2] - requests[1] <= requests[1] - requests[0] + 4, "{requests:?}");
}

#[test]
fn a_cluster_reads_more_votes_than_its_share_of_the_memory() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");

    quorate::init().unwrap();
    // Attached bundles take memory before they are verified.
    let subject = &release.images[0];
    for byte in 0..4 {
        let bundle = vec![byte; 600_000];
        let client = quorate_clients::registry::Registry::new(
            quorate_clients::registry::RegistryClientOptions::default(),
        )
        .unwrap();
        let subject = Descriptor::from_content(media_type::MANIFEST, &subject.manifest);
        let (repository, slot) = (env.repository().parse().unwrap(), "github".parse().unwrap());
        block_on(client.attach_bundle(true, &repository, &subject, &slot, &bundle, BTreeMap::new())).unwrap();
    }

    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    let webhook = WebhookClient::start(&env);
    let pod = pod_with_image(&format!("{}@{}", env.repository(), release.digest));
    let answer = block_on(webhook.review("/validate", "shop", &pod));
    assert_eq!(answer["allowed"], true, "{answer}");
}
