//! A Rekor v2 transparency log.

pub(crate) mod checkpoint;
mod entry;
pub(crate) mod merkle;
mod tiles;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use checkpoint::NoteSigner;
use http::{HeaderValue, Method, Response, StatusCode};
use merkle::Tree;
use serde_json::json;

use crate::base64;
use crate::server::typed_response;
use crate::service::{self, Serve, Service};

/// A transparency log in memory that behaves like `rekor-tiles` 2.3. It signs a checkpoint for each entry,
/// and entries have no time.
///
/// It accepts only `hashedrekord` entries with a valid P-256 signature. For a duplicate entry, it returns 409
/// and the header `x-log-index`. Unlike `rekor-tiles`, it also serves its checkpoint and tiles, below
/// `/api/v2`.
pub type RekorV2 = Service<LogState>;

pub struct LogState {
    signer: NoteSigner,
    tree: Mutex<Tree>,
    /// The entries of the tree. Lock `tree` first.
    entries: Mutex<Vec<String>>,
    skips_validation: AtomicBool,
    frozen: AtomicBool,
    omits_log_id: AtomicBool,
    witnesses: Mutex<Vec<NoteSigner>>,
}

impl RekorV2 {
    /// Starts an empty log with a new key and name.
    pub fn start() -> RekorV2 {
        Self::start_with_origin(service::unique_name("log"))
    }

    /// Starts an empty log with a new key, whose checkpoints begin with `origin`.
    pub fn start_with_origin(origin: String) -> RekorV2 {
        Self::start_with_signer(NoteSigner::generate(origin))
    }

    /// Starts an empty log with an ECDSA key, like some private logs. Its ID has the form of a Rekor v1.
    pub fn start_ecdsa() -> RekorV2 {
        Self::start_with_signer(NoteSigner::generate_ecdsa(service::unique_name("log")))
    }

    fn start_with_signer(signer: NoteSigner) -> RekorV2 {
        Service::spawn(LogState {
            signer,
            tree: Mutex::default(),
            entries: Mutex::default(),
            skips_validation: AtomicBool::default(),
            frozen: AtomicBool::default(),
            omits_log_id: AtomicBool::default(),
            witnesses: Mutex::default(),
        })
    }

    /// The name in the first line of every checkpoint.
    pub fn origin(&self) -> &str {
        self.state.signer.origin()
    }

    /// Leaves `logId` out of later responses, as `CLIENTS.md` of `rekor-tiles` announces.
    pub fn omit_log_id(&self) {
        self.state.omits_log_id.store(true, Ordering::Relaxed);
    }

    /// The number of entries.
    pub fn size(&self) -> u64 {
        self.state.tree().size()
    }

    /// A signed checkpoint of the current tree.
    pub fn checkpoint(&self) -> String {
        let tree = self.state.tree();
        self.state.checkpoint(&tree)
    }

    /// Accepts all further entries, whatever their keys and signatures.
    pub fn skip_validation(&self) {
        self.state.skips_validation.store(true, Ordering::Relaxed);
    }

    /// Refuses further entries. The last checkpoint states this, and only the log signs it (rekor-tiles,
    /// `freeze-checkpoint`).
    pub fn freeze(&self) {
        self.state.frozen.store(true, Ordering::Relaxed);
    }

    /// Accepts entries again after [`Self::freeze`], as only a dishonest log does.
    pub fn thaw(&self) {
        self.state.frozen.store(false, Ordering::Relaxed);
    }

    /// Removes all entries after the first `size`, like an attacker.
    pub fn roll_back(&self, size: u64) {
        let mut tree = self.state.tree();
        tree.truncate(size);
        self.state.entries().truncate(usize::try_from(size).expect("entries in memory"));
    }

    /// Replaces an entry and computes the tree again, like an attacker.
    pub fn replace(&self, index: u64, entry: &str) {
        let mut tree = self.state.tree();
        let mut entries = self.state.entries();
        entries[usize::try_from(index).expect("entries in memory")] = entry.to_owned();
        *tree = Tree::default();
        for entry in entries.iter() {
            tree.add(merkle::leaf_hash(entry.as_bytes()));
        }
    }

    /// Adds an entry without validation.
    pub fn add(&self, entry: &str) {
        let mut tree = self.state.tree();
        tree.add(merkle::leaf_hash(entry.as_bytes()));
        self.state.entries().push(entry.to_owned());
    }

    /// The body of an entry.
    pub fn entry(&self, index: u64) -> String {
        self.state.entries()[usize::try_from(index).expect("entries in memory")].clone()
    }

    /// Adds a witness that cosigns all further checkpoints. Returns its verifier key.
    pub fn add_witness(&self, name: &str) -> String {
        let witness = NoteSigner::generate(name.to_owned());
        let key = witness.witness_key();
        self.state.witnesses.lock().expect("no witness panics").push(witness);
        key
    }

    /// The log's verifier key.
    pub fn verifier_key(&self) -> String {
        self.state.signer.log_key()
    }

    /// The log's own key in the form of a witness's verifier key.
    pub fn key_as_witness(&self) -> String {
        self.state.signer.witness_key()
    }

    pub(crate) fn signer(&self) -> &NoteSigner {
        &self.state.signer
    }
}

impl Serve for LogState {
    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        match (request.method(), request.uri().path()) {
            (&Method::POST, "/api/v2/log/entries") => self.create_entry(request.body()),
            (&Method::GET, "/api/v2/checkpoint") => {
                let tree = self.tree();
                typed_response(StatusCode::OK, "text/plain; charset=utf-8", self.checkpoint(&tree))
            }
            (&Method::GET, path) => {
                let tile = path.strip_prefix("/api/v2/tile/").and_then(|path| self.tile(path));
                match tile {
                    Some(bytes) => typed_response(StatusCode::OK, "application/octet-stream", bytes),
                    None => grpc_error(StatusCode::NOT_FOUND, 5, "Not Found"),
                }
            }
            _ => grpc_error(StatusCode::NOT_FOUND, 5, "Not Found"),
        }
    }
}

impl LogState {
    fn tree(&self) -> std::sync::MutexGuard<'_, Tree> {
        self.tree.lock().expect("no entry panics")
    }

    fn entries(&self) -> std::sync::MutexGuard<'_, Vec<String>> {
        self.entries.lock().expect("no entry panics")
    }

    /// A checkpoint, signed by the log and all witnesses.
    fn checkpoint(&self, tree: &Tree) -> String {
        if self.frozen.load(Ordering::Relaxed) {
            let last = "Log frozen \u{2014} Thu Jan  1 00:00:00 UTC 2026\n";
            return self.signer.sign_with(tree.size(), &tree.root(), last);
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_secs();
        let witnesses = self.witnesses.lock().expect("no witness panics");
        let signed = self.signer.sign(tree.size(), &tree.root());
        witnesses.iter().fold(signed, |note, witness| witness.cosign(&note, now))
    }

    fn create_entry(&self, request: &[u8]) -> Response<Bytes> {
        if self.frozen.load(Ordering::Relaxed) {
            let why = "This log has been frozen, please switch to the latest log.";
            return grpc_error(StatusCode::METHOD_NOT_ALLOWED, 12, why);
        }
        let body = match entry::canonical_body(request, self.skips_validation.load(Ordering::Relaxed)) {
            Ok(body) => body,
            Err(message) => return grpc_error(StatusCode::BAD_REQUEST, 3, &message),
        };
        let leaf = merkle::leaf_hash(body.as_bytes());
        let mut tree = self.tree();
        if let Some(index) = tree.find(&leaf) {
            let message =
                format!("an equivalent entry already exists in the transparency log with index {index}");
            let mut response = grpc_error(StatusCode::CONFLICT, 6, &message);
            response.headers_mut().insert("x-log-index", HeaderValue::from(index));
            return response;
        }
        let index = tree.add(leaf);
        self.entries().push(body.clone());
        let hashes: Vec<String> = tree.inclusion_proof(index).iter().map(base64).collect();
        // 64-bit numbers are strings. Zero and empty values are present, because a Python client requires
        // them.
        let mut entry = json!({
            "logIndex": index.to_string(),
            "logId": {"keyId": base64(self.signer.key_id())},
            "kindVersion": {"kind": "hashedrekord", "version": "0.0.2"},
            "integratedTime": "0",
            "inclusionPromise": null,
            "inclusionProof": {
                "logIndex": index.to_string(),
                "rootHash": base64(tree.root()),
                "treeSize": tree.size().to_string(),
                "hashes": hashes,
                "checkpoint": {"envelope": self.checkpoint(&tree)},
            },
            "canonicalizedBody": base64(body),
        });
        if self.omits_log_id.load(Ordering::Relaxed)
            && let Some(fields) = entry.as_object_mut()
        {
            fields.remove("logId");
        }
        typed_response(StatusCode::CREATED, "application/json", entry.to_string())
    }
}

/// An error in the form of a gRPC gateway.
fn grpc_error(status: StatusCode, code: u8, message: &str) -> Response<Bytes> {
    let body = json!({"code": code, "message": message, "details": []});
    typed_response(status, "application/json", body.to_string())
}
