//! An API server for the refresh of the webhook. `tests/peers/admission` has a real one.

#![cfg(unix)]

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::{Arc, Mutex};

use quorate_bed::{CannedResponse, ManualServer};
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::{Value, json};

/// An API server that lists and returns objects, and receives Events.
pub(super) struct ListServer {
    _server: ManualServer,
    state: Arc<Mutex<ListServerState>>,
}

#[derive(Default)]
struct ListServerState {
    /// By resource, such as `pods`.
    objects: BTreeMap<&'static str, Vec<Value>>,
    /// Each as `REASON KIND/NAME`.
    events: BTreeSet<String>,
    denied_resource: Option<&'static str>,
}

impl ListServer {
    /// Starts the server, and writes its `kubeconfig`.
    fn start(env: &TestEnv) -> Self {
        let state = Arc::new(Mutex::new(ListServerState::default()));
        let shared = state.clone();
        let server = ManualServer::start(move |request| {
            let mut state = shared.lock().unwrap();
            if request.path.contains("/quorate.dev/") {
                return request.respond(CannedResponse::status(404));
            }
            if request.path.contains("/events/") {
                let event: Value = serde_json::from_slice(&request.body).unwrap();
                let target = &event["involvedObject"];
                state.events.insert(
                    format!("{} {}/{}", event["reason"], target["kind"], target["name"]).replace('"', ""),
                );
            }

            let resource = request.path.rsplit('/').next().unwrap();
            if state.denied_resource == Some(resource) {
                return request.respond(CannedResponse::status(403));
            }

            let collection =
                request.path.rsplit('/').nth(1).and_then(|collection| state.objects.get(collection));
            if let Some(object) =
                collection.into_iter().flatten().find(|one| one["metadata"]["name"] == resource)
            {
                return request
                    .respond(CannedResponse::status(200).body("application/json", object.to_string()));
            }
            if request.path.ends_with("/deployments/quorate") {
                return request.respond(CannedResponse::status(404));
            }

            let list =
                json!({ "metadata": { "resourceVersion": "1" }, "items": state.objects.get(resource) });
            // A `Value` cannot have this number.
            let list = list.to_string().replace("\"OUT_OF_RANGE\"", "1e999");
            request.respond(CannedResponse::status(200).body("application/json", list));
        });

        let config = json!({
            "current-context": "a", "contexts": [{ "name": "a", "context": { "cluster": "b" } }],
            "clusters": [{ "name": "b", "cluster": { "server": format!("http://{}", server.host()) } }],
        });
        env.write("kubeconfig", config.to_string());
        Self { _server: server, state }
    }

    pub(super) fn add(&self, resource: &'static str, namespace: &str, name: &str, mut object: Value) {
        for (field, value) in [("namespace", namespace), ("name", name), ("uid", name)] {
            object["metadata"][field] = value.into();
        }
        self.state.lock().unwrap().objects.entry(resource).or_default().push(object);
    }

    /// Adds the Deployment and the `ConfigMap` that this command of `quorate` prints for `cluster.toml`.
    pub(super) fn install_webhook(&self, quorate: &mut Command) {
        let image = format!("--image=ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
        quorate.args(["webhook", "manifests", &image, "--cluster=cluster.toml", "--output=json"]);
        let objects: Value =
            serde_json::from_str(&ProgramOutput::from_command(quorate).exits(0).stdout).unwrap();

        for (kind, resource) in [("Deployment", "deployments"), ("ConfigMap", "configmaps")] {
            let object = objects["items"].as_array().unwrap().iter().find(|object| object["kind"] == kind);
            self.state.lock().unwrap().objects.remove(resource);
            self.add(resource, "quorate", "quorate", object.unwrap().clone());
        }
    }

    pub(super) fn deny(&self, resource: Option<&'static str>) {
        self.state.lock().unwrap().denied_resource = resource;
    }

    pub(super) fn has_event(&self, event: &str) -> bool {
        self.state.lock().unwrap().events.contains(event)
    }

    pub(super) fn wait_for_events(&self, expected: &[&str]) {
        let list_events = || self.state.lock().unwrap().events.clone();
        poll_until("the Events", || list_events().len() >= expected.len());
        assert_eq!(Vec::from_iter(list_events()), expected);
    }
}

pub(super) fn start_env(cluster: &str) -> (TestEnv, ListServer) {
    let env = TestEnv::start();
    env.write("cluster.toml", cluster);
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let server = ListServer::start(&env);
    (env, server)
}

/// The command of a replica without a store. In a cluster with projects, the cluster file names the trusted roots.
pub(super) fn replica_command(env: &TestEnv) -> Command {
    let mut command = WebhookReplica::command(env, "only", "hook");
    if env.path("projects").exists() {
        command.env_remove("QUORATE_TRUSTED_ROOT");
    }
    command
}

pub(super) fn start_replica(env: &TestEnv, options: &[&str]) -> WebhookReplica {
    let mut command = replica_command(env);
    command.arg("--vote-store=quorate").args(options);
    WebhookReplica::start(env, "hook", command.env("KUBECONFIG", "kubeconfig"))
}

pub(super) fn workload_with_image(image: &str) -> Value {
    json!({ "spec": { "template": pod_with_image(image) } })
}
