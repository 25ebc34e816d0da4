//! The `CacheEntry` objects in which the webhook keeps votes and trusted roots.
//!
//! A stand-in replaces the Kubernetes API. `tests/peers/admission/vote_store.rs` uses a real API server.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use quorate_bed::{CannedResponse, Exchange, Fault, FaultAction, ManualServer, Tuf};
use quorate_support::webhook_client::{WebhookClient, pod_with_image};
use quorate_support::webhook_process::WebhookProcess;
use serde_json::{Value, json};

use super::workspace::{Workspace, copy_recursively};

/// The stored folder with the entries, the authority of the webhook, and the initial TUF root.
pub(crate) const FOLDER: &str = "vote-store";
const COLLECTION_PATH: &str = "/apis/quorate.dev/v1/namespaces/quorate/cacheentries";
const TRUSTED_ROOTS_ENTRY: &str = "trusted-roots";

/// Entries by their names.
type CacheEntries = BTreeMap<String, Value>;

/// The source of a replica's trusted root.
#[derive(Clone, Copy)]
pub(crate) enum RootSource {
    /// The TUF repository, or else the stored entry.
    Tuf,
    /// The stored file. A replica does not start with an entry of trusted roots that is later than its clock.
    File,
}

/// A Kubernetes API that only has the entries of one namespace.
struct EntryApi {
    server: ManualServer,
    entries: Arc<Mutex<CacheEntries>>,
}

impl EntryApi {
    fn start(entries: CacheEntries) -> Self {
        let entries = Arc::new(Mutex::new(entries));
        let served = Arc::clone(&entries);
        // A watch gets no response. So a replica only reads at its start, and only writes at its end.
        let watches = Mutex::new(Vec::new());

        let server = ManualServer::start(move |request| {
            if request.parameter("watch").is_some() {
                watches.lock().unwrap().push(request);
                return;
            }
            let response = answer_api_request(&request, &mut served.lock().unwrap());
            request.respond(response);
        });
        Self { server, entries }
    }

    fn kubeconfig(&self) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "webhook" } }],
            "clusters": [{ "name": "test", "cluster": { "server": format!("http://{}", self.server.host()) } }],
            "users": [{ "name": "webhook", "user": { "token": "unused" } }],
        })
    }
}

fn answer_api_request(request: &Exchange, entries: &mut CacheEntries) -> CannedResponse {
    let name = request.path.strip_prefix(COLLECTION_PATH).map(|rest| rest.trim_start_matches('/'));
    let object = match (request.method.as_str(), name) {
        ("GET", Some("")) => {
            let items: Vec<&Value> = entries.values().collect();
            Some(json!({ "metadata": { "resourceVersion": "1" }, "items": items }))
        }
        ("GET", Some(name)) => entries.get(name).cloned(),
        ("POST" | "PUT", Some(_)) => {
            let mut entry: Value = serde_json::from_slice(&request.body).unwrap();
            entry["metadata"]["resourceVersion"] = "1".into();
            entries.insert(entry["metadata"]["name"].as_str().unwrap().to_owned(), entry.clone());
            Some(entry)
        }
        _ => None,
    };

    match object {
        Some(object) => CannedResponse::status(200).body("application/json", object.to_string()),
        None => CannedResponse::status(404),
    }
}

/// Starts a replica without votes and without a TUF cache. Its certificate is new, and from the stored authority.
fn start_replica(workspace: &Workspace, api: &EntryApi, root: RootSource) -> WebhookClient {
    fs::write(workspace.path("kubeconfig"), api.kubeconfig().to_string()).unwrap();
    workspace.run(&format!("webhook certificate {FOLDER}")).exits(0);

    let mut command = workspace.command(&format!(
        "webhook serve --cluster cluster.toml --certificate {FOLDER}/tls.crt --certificate-key {FOLDER}/tls.key \
         --listen 127.0.0.1:0 --status 127.0.0.1:0 --keep replica --vote-store quorate"
    ));
    command.env("KUBECONFIG", "kubeconfig");
    if let RootSource::Tuf = root {
        let initial_root = format!("{FOLDER}/tuf_root.json");
        command.args(["--tuf-url", "http://registry.example/tuf", "--tuf-root", &initial_root]);
        command.env_remove("QUORATE_TRUSTED_ROOT");
    }
    WebhookClient::connect(WebhookProcess::spawn(&mut command), &workspace.path(FOLDER).join("ca.crt"))
}

/// The response of a replica for a Pod with the release 1.5.0 of `acme/web`.
fn review_web_release(workspace: &Workspace, replica: &WebhookClient) -> Value {
    let digest = workspace.layout_tag_digest("acme/web", "1.5.0").unwrap();
    let pod = pod_with_image(&format!("registry.example/acme/web:1.5.0@{digest}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(replica.review("/validate", "shop", &pod))
}

/// Serves the stored trusted root through TUF, below `/tuf/` of the registry. Returns the initial root.
fn serve_tuf_repository(workspace: &Workspace) -> Vec<u8> {
    let trusted_root = fs::read(workspace.path("trusted_root.json")).unwrap();
    let tuf = Tuf::start(&serde_json::from_slice(&trusted_root).unwrap());
    for role in ["root", "timestamp", "snapshot", "targets"] {
        tuf.set_expiry(role, "2999-12-31T23:59:59Z");
    }
    // Only the next version of the root gets the new expiry.
    tuf.rotate_keys();

    let files = tuf.files();
    for (name, content) in &files {
        let response = CannedResponse::status(200).body("application/json", content.clone());
        workspace.registry.add_fault(Fault::new(FaultAction::Status(response)).path(&format!("/tuf/{name}")));
    }
    workspace.registry.add_fault(Fault::status(404).path("/tuf/"));
    files["2.root.json"].clone()
}

/// Stores the entries that a replica writes after it has approved one image.
pub(crate) fn make_files(release: &Path) {
    let workspace = Workspace::open(release, true);
    let written = workspace.path(FOLDER);
    workspace.load_layout("acme/web");
    fs::create_dir(&written).unwrap();
    fs::write(written.join("tuf_root.json"), serve_tuf_repository(&workspace)).unwrap();

    let api = EntryApi::start(CacheEntries::new());
    let mut replica = start_replica(&workspace, &api, RootSource::Tuf);
    let response = review_web_release(&workspace, &replica);
    assert_eq!(response["allowed"], true, "{response}");
    replica.process.terminate();
    replica.process.wait_for_exit();
    assert_eq!(api.entries.lock().unwrap().len(), 2, "the entries of the image and the trusted roots");

    let entries = serde_json::to_string_pretty(&*api.entries.lock().unwrap()).unwrap();
    let stored = release.join(FOLDER);
    fs::create_dir(&stored).unwrap();
    fs::write(stored.join("entries.json"), entries + "\n").unwrap();
    for name in ["ca.crt", "ca.key", "tuf_root.json"] {
        copy_recursively(&written.join(name), &stored.join(name));
    }
}

fn read_stored_entries(release: &Path) -> CacheEntries {
    serde_json::from_slice(&fs::read(release.join(FOLDER).join("entries.json")).unwrap()).unwrap()
}

/// The response of a new replica that only has these entries, because the registry and the TUF repository are down.
fn review_during_outage(release: &Path, entries: CacheEntries, root: RootSource) -> Value {
    let workspace = Workspace::open(release, true);
    workspace.registry.add_fault(Fault::status(503));

    let api = EntryApi::start(entries);
    let replica = start_replica(&workspace, &api, root);
    review_web_release(&workspace, &replica)
}

/// The answer that the stored entries give during an outage.
pub(crate) fn answer_from_stored_entries(release: &Path, root: RootSource) -> Value {
    let response = review_during_outage(release, read_stored_entries(release), root);
    json!({ "allowed": response["allowed"], "auditAnnotations": response["auditAnnotations"] })
}

/// Checks that the entry of the image approves nothing after a change of a signed field, or of its signature.
pub(crate) fn check_changed_entries(release: &Path, root: RootSource) {
    let stored = read_stored_entries(release);
    let name = stored.keys().find(|name| *name != TRUSTED_ROOTS_ENTRY).unwrap();
    // This changes the time in the gzip header, so the data still has the same votes.
    let other_data = stored[name]["spec"]["data"].as_str().unwrap().replacen("H4sIAAAA", "H4sIAAAB", 1);
    let other_signature = stored[TRUSTED_ROOTS_ENTRY]["spec"]["signature"].clone();
    let changes = [("data", json!(other_data)), ("dissent", json!(true)), ("signature", other_signature)];

    for (field, value) in changes {
        let mut entries = stored.clone();
        entries.get_mut(name).unwrap()["spec"][field] = value;

        let response = review_during_outage(release, entries, root);
        assert_eq!(response["allowed"], false, "{field}: {response}");
        assert_eq!(response["auditAnnotations"]["answer"], "undecided", "{field}: {response}");
    }
}
