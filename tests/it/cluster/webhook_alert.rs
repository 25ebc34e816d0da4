//! `webhook serve` reports the Pods and workloads whose next Pod it would refuse, and its own certificate.
//! `tests/peers/admission/vote_store.rs` has a real API server.

#![cfg(unix)]

use std::fs;

use jiff::{SignedDuration, Timestamp};
use quorate_bed::Fault;
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use serde_json::json;

use super::list_server::{start_env, start_replica, workload_with_image};

/// The namespace `shop` refuses images. The webhook lists the cluster and refreshes its images each second.
const CLUSTER: &str = "version = 1\nstale = \"24s\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";

/// Waits for the numbers of refused images in the modes `enforce`, `warn` and `unchecked`.
#[track_caller]
fn wait_for_gauges(replica: &WebhookReplica, expected: [u64; 3]) {
    let read = |mode| replica.metric(&format!("quorate_refused_running_images{{mode=\"{mode}\"}}"));
    poll_until("the gauges", || ["enforce", "warn", "unchecked"].map(read) == expected);
}

#[test]
fn a_refused_image_counts_under_the_mode_of_its_namespace() {
    let (env, server) = start_env(CLUSTER);
    let unapproved = env.assemble_candidate("git-1", "1");
    for name in ["shop", "staging", "kube-system"] {
        server.add("namespaces", "", name, json!({}));
    }
    for namespace in ["staging", "kube-system"] {
        server.add("pods", namespace, namespace, pod_with_image(&unapproved.reference));
    }
    server.add("pods", "preview", "preview", pod_with_image("other.test/preview:1"));
    let mut revision = workload_with_image(&unapproved.reference);
    revision["metadata"]["ownerReferences"] = json!([{ "uid": "web", "controller": true }]);
    server.add("replicasets", "shop", "old", revision);

    let replica = start_replica(&env, &["--namespace-selector=checked"]);
    wait_for_gauges(&replica, [0, 1, 2]);
    server.wait_for_events(&["ImageRefused Pod/staging"]);

    server.add("pods", "shop", "by-id", pod_with_image("sha256:5f1c2d9a5f1c"));
    wait_for_gauges(&replica, [1, 1, 2]);
}

#[test]
fn an_ended_exemption_counts_for_pods_and_idle_workloads() {
    let exempt_until = |end: Timestamp| {
        format!("{CLUSTER}[[exempt]]\nrepository = \"other.test/*\"\nreason = \"trial\"\nuntil = {end:.0}\n")
    };
    let (env, server) = start_env(&exempt_until(Timestamp::now() + SignedDuration::from_secs(5)));
    server.add("pods", "shop", "agent", pod_with_image("other.test/agent:3"));
    server.add(
        "cronjobs",
        "shop",
        "weekly",
        json!({ "spec": { "jobTemplate": workload_with_image("other.test/report:1") } }),
    );

    let replica = start_replica(&env, &[]);
    wait_for_gauges(&replica, [2, 0, 0]);
    server.wait_for_events(&["ImageWithoutRule CronJob/weekly", "ImageWithoutRule Pod/agent"]);

    env.write("cluster.toml", exempt_until(Timestamp::now() + SignedDuration::from_hours(1)));
    wait_for_gauges(&replica, [0, 0, 0]);
}

#[test]
fn a_workload_counts_while_its_tag_names_a_refused_image_or_cannot_be_resolved() {
    let (env, server) = start_env(&CLUSTER.replace("24s", "3s"));
    let approved = env.approved_candidate("git-1", "1");
    let unapproved = env.assemble_candidate("git-2", "2");
    env.move_tag_by_hand("stable", &approved.digest);
    server.add("deployments", "shop", "web", workload_with_image(&env.reference("stable")));
    let replica = start_replica(&env, &[]);
    poll_until("the first refresh", || replica.metric("quorate_kept_images") == 1);

    env.move_tag_by_hand("stable", &unapproved.digest);
    wait_for_gauges(&replica, [1, 0, 0]);
    server.wait_for_events(&["ImageRefused Deployment/web"]);
    env.move_tag_by_hand("stable", &approved.digest);
    wait_for_gauges(&replica, [0, 0, 0]);

    env.bed.registry.add_fault(Fault::status(401));
    wait_for_gauges(&replica, [1, 0, 0]);
    env.bed.registry.clear_faults();
    wait_for_gauges(&replica, [0, 0, 0]);
}

#[test]
fn a_certificate_that_expires_soon_gets_an_event() {
    let (env, server) = start_env(CLUSTER);
    let key = rcgen::KeyPair::from_pem(&fs::read_to_string(env.path("hook/tls.key")).unwrap()).unwrap();
    let mut params = rcgen::CertificateParams::default();
    params.not_after =
        std::time::SystemTime::try_from(Timestamp::now() + SignedDuration::from_hours(29 * 24))
            .unwrap()
            .into();
    env.write("hook/tls.crt", params.self_signed(&key).unwrap().pem());

    let _replica = start_replica(&env, &[]);
    server.wait_for_events(&["CertificateExpires Secret/quorate-webhook"]);
}
