//! Repeated requests: after no answer, and after the write of another job.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_bed::waiting::with_rising_timeout;
use quorate_bed::{Fault, FaultAction};
use quorate_clients::registry::tag_writer::{CandidateTag, write_candidate_tags};
use quorate_clients::registry::{Registry, RegistryClientOptions, SilentRegistries};
use quorate_types::oci::media_type::{INDEX, LOG_PROOF};
use quorate_types::oci::{Descriptor, Manifest};
use tokio::runtime::Runtime;

use super::support::*;

fn client_with_request_timeout(seconds: u64) -> Registry {
    Registry::new(RegistryClientOptions { request_timeout: Duration::from_secs(seconds), ..client_options() })
        .unwrap()
}

#[test]
fn reads_and_uploads_without_an_answer_are_repeated() {
    let runtime = Runtime::new().unwrap();
    with_rising_timeout(|seconds| {
        let bed = start_registry(true);
        let subject = push_subject(&bed);
        for (method, path) in
            [("GET", "/manifests/"), ("POST", "/blobs/"), ("PUT", "/blobs/"), ("PUT", "/manifests/")]
        {
            bed.add_fault(Fault::new(FaultAction::Hang).method(method).path(path).times(1));
        }

        let registry = client_with_request_timeout(seconds);
        let requests = async {
            registry.fetch_manifest(&tag_reference(&bed, "v1")).await?;
            registry.push_blob(&repository(&bed), b"config".to_vec()).await?;
            bed.add_fault(Fault::new(FaultAction::Hang).method("POST").times(1));
            registry
                .attach_bundle(
                    true,
                    &repository(&bed),
                    &subject,
                    &slot("a"),
                    &bundle("a"),
                    annotations(BUILD_PREDICATE),
                )
                .await
        };
        runtime.block_on(Box::pin(requests)).is_ok()
    });
}

#[test]
fn a_command_makes_four_attempts_and_a_cluster_one() {
    let runtime = Runtime::new().unwrap();
    for (path, is_cluster, attempts) in [("/token", false, 4), ("/manifests/", true, 1)] {
        with_rising_timeout(|seconds| {
            let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
            bed.add_fault(Fault::new(FaultAction::Hang).path(path));
            let mut registry = client_with_request_timeout(seconds);
            if is_cluster {
                registry = registry.with_silent_registries(&SilentRegistries::default());
            }

            let result = runtime.block_on(registry.fetch_manifest(&tag_reference(&bed, "v1")));

            assert_eq!(error_reason(result), "registry-timeout");
            let count = bed.requests().iter().filter(|request| request.path.contains(path)).count();
            assert!(count <= attempts, "{path}: {count}");
            count == attempts
        });
    }
}

#[tokio::test]
async fn a_retry_merges_its_proof_with_the_proof_of_another_job() {
    let bed = start_registry(true);
    let subject = push_subject(&bed);
    let repository = repository(&bed);
    let list_layers =
        |bytes: Option<Vec<u8>>| bytes.map_or_default(|bytes| Manifest::parse(bytes).unwrap().layers);
    let proofs = [b"one", b"two"]
        .map(|text| Descriptor { data: Some(text.to_vec()), ..Descriptor::from_content(LOG_PROOF, text) });

    for proof in &proofs {
        // The first read comes before the write of the other job.
        bed.add_fault(Fault::manifest_unknown().path(".q-proof").times(1));
        bed.add_fault(Fault::status(502).method("PUT").path(".q-proof").times(1));
        let merge = |attached| {
            let layers = [list_layers(attached), vec![proof.clone()]].concat();
            Ok(Manifest::new_referrer_with_layers(LOG_PROOF, layers, &subject, BTreeMap::new()).ok())
        };
        anonymous_client().update_proofs(&repository, subject.digest, merge).await.unwrap();
    }

    let attached = anonymous_client().fetch_proofs(&repository, subject.digest).await.unwrap();
    assert_eq!(list_layers(attached), proofs);
}

#[tokio::test]
async fn a_tag_is_read_again_after_a_failed_request_for_the_token_of_its_write() {
    let bed = start_bearer_registry(Duration::from_secs(300), Duration::ZERO);
    push_subject(&bed);
    // The first token only allows the read.
    bed.add_fault(Fault::status(429).path("/token").skip(1).times(1));
    let version = [CandidateTag::new("1.4.2".parse().unwrap(), None).unwrap()];
    let index = format!(r#"{{"schemaVersion":2,"mediaType":"{INDEX}","manifests":[]}}"#);

    let registry = logged_in_client(&bed);
    let writes = write_candidate_tags(&registry, &repository(&bed), &version, INDEX, index.as_bytes()).await;

    assert!(matches!(writes.results[..], [Ok(())]), "{:?}", writes.results);
    let after_failure = bed.requests().into_iter().skip_while(|request| request.status != Some(429));
    let for_tag = after_failure.filter(|request| request.path.ends_with("/1.4.2"));
    assert_eq!(for_tag.map(|request| request.method).collect::<Vec<_>>(), ["GET", "PUT"]);
}
