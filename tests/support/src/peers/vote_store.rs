//! The `CacheEntry` objects in which replicas of the webhook store votes, in a real API server.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::TestEnv;
use crate::peers::api_server::ApiServer;
use crate::webhook_replica::WebhookReplica;

/// The store of an installed webhook.
pub struct VoteStore<'a> {
    cluster: &'a ApiServer,
}

impl<'a> VoteStore<'a> {
    /// Applies the objects of `webhook manifests`, and writes the login of the webhook's account to `kubeconfig`.
    pub fn install(cluster: &'a ApiServer, env: &TestEnv) -> Self {
        drop(cluster.install_webhook(env));
        cluster.kubectl(&["wait", "--for=condition=Established", "crd/cacheentries.quorate.dev"]);
        let token = cluster.kubectl(&["create", "token", "quorate", "--namespace=quorate", "--duration=2h"]);
        let authority = env.path("apiserver.crt");
        fs::copy(cluster.folder.path().join("certificates/apiserver.crt"), &authority).unwrap();
        let server =
            json!({ "server": format!("https://{}", cluster.address), "certificate-authority": authority });
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "webhook" } }],
            "clusters": [{ "name": "test", "cluster": server }],
            "users": [{ "name": "webhook", "user": { "token": token.trim() } }],
        });
        env.write("kubeconfig", config.to_string());
        Self { cluster }
    }

    /// The command of a replica that uses the store, and knows no other replica.
    pub fn replica_command(env: &TestEnv, name: &str, certificate: &str) -> Command {
        let mut command = WebhookReplica::command(env, name, certificate);
        command.arg("--vote-store=quorate").env("KUBECONFIG", env.path("kubeconfig"));

        command
    }

    pub fn list_entries(&self) -> Vec<Value> {
        let list = self.cluster.kubectl(&["get", "cacheentries", "--namespace=quorate", "--output=json"]);
        serde_json::from_str::<Value>(&list).unwrap()["items"].as_array().unwrap().clone()
    }

    /// The entry of the image with this digest.
    pub fn find_entry(&self, digest: &str) -> Option<Value> {
        self.list_entries()
            .into_iter()
            .find(|entry| entry["spec"]["subject"].as_str().unwrap().ends_with(digest))
    }
}
