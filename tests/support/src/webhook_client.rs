//! A running webhook, and a client that sends reviews like a Kubernetes API server.

use std::path::Path;
use std::time::Instant;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};

use crate::TestEnv;
use crate::waiting::{MAX_WAIT, POLL_INTERVAL};
use crate::webhook_process::WebhookProcess;

pub const WEBHOOK_SERVICE_NAME: &str = "quorate.quorate.svc";

/// A running webhook, and a client that trusts its certificate.
pub struct WebhookClient {
    pub process: WebhookProcess,
    pub client: reqwest::Client,
    pub reviews_url: String,
    status_url: String,
}

impl WebhookClient {
    pub fn start(env: &TestEnv) -> Self {
        Self::start_with(env, &[])
    }

    pub fn start_with(env: &TestEnv, more: &[&str]) -> Self {
        if !env.path("hook").exists() {
            env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        }
        Self::with_certificate("hook", "hook/ca.crt", env, more)
    }

    /// Starts a webhook with the certificate in `folder`, and a client that trusts only `authority`.
    pub fn with_certificate(folder: &str, authority: &str, env: &TestEnv, more: &[&str]) -> Self {
        Self::connect(WebhookProcess::with_certificate(folder, env, more), &env.path(authority))
    }

    /// Makes a client for a running webhook. It trusts only the authorities in a file.
    pub fn connect(process: WebhookProcess, authorities: &Path) -> Self {
        let (reviews, status) = (process.reviews_address, process.status_address);
        let client = client_trusting(authorities).resolve(WEBHOOK_SERVICE_NAME, reviews);
        Self {
            process,
            client: client.build().unwrap(),
            reviews_url: format!("https://{WEBHOOK_SERVICE_NAME}:{}", reviews.port()),
            status_url: format!("http://{status}"),
        }
    }

    pub async fn post(&self, path: &str, body: String) -> (u16, String) {
        let answer = self.client.post(format!("{}{path}", self.reviews_url)).body(body).send().await.unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    }

    /// Sends an admission review, and returns its `response`.
    pub async fn review(&self, path: &str, namespace: &str, object: &Value) -> Value {
        self.review_update(path, namespace, &Value::Null, object).await
    }

    /// Repeats an admission review until its `response` has a property, and returns this response.
    pub async fn review_until(
        &self,
        path: &str,
        namespace: &str,
        object: &Value,
        holds: impl Fn(&Value) -> bool,
    ) -> Value {
        let start = Instant::now();
        loop {
            let response = self.review(path, namespace, object).await;
            if holds(&response) {
                return response;
            }
            assert!(start.elapsed() < MAX_WAIT, "waited in vain: {response}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Like [`Self::review`], for an object that was there before.
    pub async fn review_update(&self, path: &str, namespace: &str, old: &Value, object: &Value) -> Value {
        let operation = if old.is_null() { "CREATE" } else { "UPDATE" };
        let review = json!({
            "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
            "request": {
                "uid": "7", "operation": operation, "namespace": namespace, "object": object, "oldObject": old,
                "kind": { "group": "", "version": "v1", "kind": object["kind"] },
            },
        });
        // The longest time that an API server gives.
        let path = if path.contains('?') { path.to_owned() } else { format!("{path}?timeout=30s") };
        let (status, text) = self.post(&path, review.to_string()).await;
        assert_eq!(status, 200, "{text}");
        let document: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(
            (&document["apiVersion"], &document["response"]["uid"]),
            (&"admission.k8s.io/v1".into(), &"7".into())
        );
        document["response"].clone()
    }

    pub async fn get(&self, path: &str) -> (u16, String) {
        let answer = self.client.get(format!("{}{path}", self.reviews_url)).send().await.unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    }

    pub async fn get_status_page(&self, path: &str) -> (u16, String) {
        let answer = self.client.get(format!("{}{path}", self.status_url)).send().await.unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    }
}

/// A Pod with one container.
pub fn pod_with_image(image: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" }, "spec": { "containers": [{ "name": "app", "image": image }] } })
}

/// A client that trusts only the certificate authorities in a file.
pub fn client_trusting(authorities: &Path) -> reqwest::ClientBuilder {
    let mut roots = rustls::RootCertStore::empty();
    for authority in CertificateDer::pem_file_iter(authorities).unwrap() {
        roots.add(authority.unwrap()).unwrap();
    }
    // Otherwise rustls installs a provider itself, and `quorate::init` fails in all later tests.
    #[allow(deprecated, reason = "quorate uses `ring` too")]
    let config = rustls::ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let mut config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    reqwest::Client::builder().tls_backend_preconfigured(config).no_proxy()
}
