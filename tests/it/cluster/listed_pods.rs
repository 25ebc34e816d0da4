//! Lets the registry of a test answer `audit` like an API server.

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::TestEnv;
use serde_json::{Value, json};

/// Writes the kubeconfig `config`, whose API server is the registry. Faults supply its responses.
pub(crate) fn write_kubeconfig(env: &TestEnv) {
    let config = json!({
        "current-context": "live", "contexts": [{ "name": "live", "context": { "cluster": "b" } }],
        "clusters": [{ "name": "b", "cluster": { "server": format!("http://{}", env.host()) } }],
    });
    env.write("config", config.to_string());
}

pub(crate) fn serve_pod(env: &TestEnv, pod: &Value) {
    let list = json!({ "kind": "PodList", "metadata": { "resourceVersion": "1" }, "items": [pod] });
    let response = CannedResponse::status(200).body("application/json", list.to_string());
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(response)).path("/api/v1/pods"));
}
