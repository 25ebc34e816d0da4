//! A chart has more new images than the webhook reads within the time of a request. `tests/peers/admission` has a real Helm.

#![cfg(unix)]

use futures_util::future::join_all;
use quorate_bed::{Fault, Gate};
use quorate_support::hostile_tenant::pod_with_images;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, TestEnv};
use serde_json::{Value, json};

use super::list_server::start_env;

const CLUSTER: &str = "version = 1\nmode = \"enforce\"\n";
/// A gate holds the reads, so the result does not depend on this limit.
const SHORT_REQUEST: &str = "/validate?timeout=1s";

fn start_replica(env: &TestEnv) -> WebhookReplica {
    WebhookReplica::start(env, "hook", &mut WebhookReplica::command(env, "only", "hook"))
}

fn deployment(images: &[&str]) -> Value {
    let template = pod_with_images(images.iter().map(ToString::to_string));
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": template } })
}

#[track_caller]
fn assert_denied(response: &Value, next_step: &str) {
    let message = response["status"]["message"].as_str().unwrap_or_default();
    assert!(response["allowed"] == false && message.contains(&format!("next: {next_step}")), "{response}");
}

#[test]
fn only_a_workload_that_replaces_no_pods_is_admitted_before_its_image_is_read() {
    let (env, _server) = start_env(CLUSTER);
    env.assemble_candidate("new-0", "without votes");
    let images = [0, 1, 2].map(|number| env.reference(&format!("new-{number}")));
    let replica = start_replica(&env);
    let reads = Gate::default();
    env.bed.registry.add_fault(reads.fault().path("/manifests/new-"));

    // Two images are being read, and the third waits for its turn.
    let chart = images.each_ref().map(|image| deployment(&[image]));
    let reviews = chart.iter().map(|object| replica.client.review(SHORT_REQUEST, "shop", object));
    for (image, response) in images.iter().zip(replica.block_on(join_all(reviews))) {
        let warning = format!("{image}: its votes were not read in time; each Pod will be checked");
        assert_eq!((&response["allowed"], &response["warnings"]), (&true.into(), &json!([warning])));
        assert_eq!(response["auditAnnotations"]["answer"], "undecided");
    }

    let review = |old: &Value, object: &Value| {
        replica.block_on(replica.client.review_update(SHORT_REQUEST, "shop", old, object))
    };
    assert_denied(&review(&Value::Null, &pod_with_image(&images[0])), "try again");
    assert_denied(&review(&deployment(&[&env.reference("old")]), &chart[0]), "try again");

    reads.open();
    assert_denied(&replica.validate(&images[0]), "in the project's checkout, `quorate verify");
}

#[test]
fn a_known_refusal_or_failure_stays_beside_an_unread_image() {
    let (env, _server) = start_env(CLUSTER);
    let disputed = env.approved_candidate("git-1", "1");
    let dissent = ["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"];
    env.attest(&disputed, "basement", AMD64.1, &dissent).exits(0);
    let replica = start_replica(&env);
    assert_eq!(replica.answer(&disputed.reference), "refused");
    drop(replica);

    // The next replica must read the disputed image again.
    let replica = start_replica(&env);
    let registry = &env.bed.registry;
    registry.add_fault(Fault::status(403).path("/manifests/denied"));
    registry.add_fault(Gate::default().fault().path("/manifests/new"));
    let is_admitted = |path: &str, images: &[&str]| {
        replica.block_on(replica.client.review(path, "shop", &deployment(images)))["allowed"] == true
    };

    assert!(is_admitted(SHORT_REQUEST, &[&env.reference("new")]));
    assert!(!is_admitted("/validate?timeout=10s", &[&env.reference("new"), &env.reference("denied")]));

    registry.add_fault(Gate::default().fault());
    assert!(!is_admitted(SHORT_REQUEST, &[&disputed.reference]));
    assert!(!is_admitted(SHORT_REQUEST, &[&format!("{}@{}", env.repository(), disputed.digest)]));
}
