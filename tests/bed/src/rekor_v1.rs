//! A Rekor v1 transparency log.

mod index;

use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ed25519_dalek::VerifyingKey as Ed25519Key;
use http::{HeaderValue, Method, Response, StatusCode};
use p256::ecdsa::signature::{Signer, Verifier};
use p256::ecdsa::{DerSignature, Signature, SigningKey};
use p256::elliptic_curve::Generate;
use p256::pkcs8::{DecodePublicKey, EncodePublicKey};
use serde_json::{Value, json};

use self::index::SearchIndex;
use crate::authority::to_pem;
use crate::fulcio::{from_pem, parse_public_key};
use crate::log::merkle::{Hash, Tree, leaf_hash};
use crate::server::typed_response;
use crate::service::{self, Serve, Service};
use crate::{base64, sha256};

const ENTRIES_PATH: &str = "/api/v1/log/entries";
/// The size of the first shard, whose entries are not served. Because of it, an entry's index in the log
/// differs from its index in the tree.
const FIRST_SHARD_SIZE: u64 = 1000;
const TREE_ID: u64 = 0x0123_4567_89ab_cdef;

/// A transparency log in memory that behaves like `rekor` 1.5. It accepts entries `dsse` 0.0.1 and `intoto`
/// 0.0.2, signed with P-256 or Ed25519. Responses have a signed checkpoint, and a signed inclusion promise
/// with the time. `tests/peers/logs/rekor_v1/imitation.rs` compares it with the real server.
pub type RekorV1 = Service<RekorV1State>;

pub struct RekorV1State {
    name: String,
    key: SigningKey,
    time: Mutex<Option<SystemTime>>,
    active: Mutex<Shard>,
    /// The earlier shards. Lock `active` first.
    inactive: Mutex<Vec<Shard>>,
    /// The size of a shard before all others, whose entries are not served. 0 if there is no such shard.
    unserved_entries: u64,
    index: Mutex<SearchIndex>,
}

struct Shard {
    tree_id: u64,
    /// The index of the shard's first entry in the log.
    first_index: u64,
    tree: Tree,
    /// The body and the time of each entry.
    entries: Vec<(String, u64)>,
}

impl RekorV1 {
    /// Starts a log with a new key and name. Its active shard is empty, and follows an inactive shard.
    pub fn start() -> RekorV1 {
        Self::start_after(FIRST_SHARD_SIZE)
    }

    /// Starts an empty log that has never had another shard.
    pub fn start_with_one_shard() -> RekorV1 {
        Self::start_after(0)
    }

    fn start_after(unserved_entries: u64) -> RekorV1 {
        Service::spawn(RekorV1State {
            name: service::unique_name("rekor"),
            key: SigningKey::generate(),
            time: Mutex::default(),
            active: Mutex::new(Shard {
                tree_id: TREE_ID,
                first_index: unserved_entries,
                tree: Tree::default(),
                entries: Vec::new(),
            }),
            inactive: Mutex::default(),
            unserved_entries,
            index: Mutex::default(),
        })
    }

    /// Stops finding certificates by URI, like versions before 2026.
    pub fn disable_uri_search(&self) {
        self.state.index.lock().expect("no entry panics").ignores_subjects = true;
    }

    /// Adds an entry without validating or indexing it.
    pub fn add(&self, body: &str) {
        let mut shard = self.state.active.lock().expect("no entry panics");
        shard.tree.add(leaf_hash(body.as_bytes()));
        shard.entries.push((body.to_owned(), 0));
    }

    /// Adds `count` entries of other users.
    pub fn add_foreign_entries(&self, count: u64) {
        let mut shard = self.state.active.lock().expect("no entry panics");
        for _ in 0..count {
            let body = format!("{{\"kind\":\"of another\",\"number\":{}}}", shard.tree.size());
            shard.tree.add(leaf_hash(body.as_bytes()));
            shard.entries.push((body, 0));
        }
    }

    /// The log's name. Checkpoints begin with it and the tree ID.
    pub fn name(&self) -> &str {
        &self.state.name
    }

    /// The number of entries in the active shard.
    pub fn size(&self) -> u64 {
        self.state.active.lock().expect("no entry panics").tree.size()
    }

    /// Begins a new shard, as Rekor does once or twice a year.
    pub fn rotate_shard(&self) {
        let mut active = self.state.active.lock().expect("no entry panics");
        let (tree_id, first_index) = (active.tree_id + 1, active.first_index + active.tree.size());
        let next = Shard { tree_id, first_index, tree: Tree::default(), entries: Vec::new() };
        let previous = std::mem::replace(&mut *active, next);
        self.state.inactive.lock().expect("no entry panics").push(previous);
    }

    /// Omits all inactive shards from further responses.
    pub fn hide_inactive_shards(&self) {
        self.state.inactive.lock().expect("no entry panics").clear();
    }

    /// Sets the time of further entries. `None` for the current time.
    pub fn set_time(&self, time: Option<SystemTime>) {
        *self.state.time.lock().expect("no entry panics") = time;
    }

    /// The public key as a DER `SubjectPublicKeyInfo`.
    pub(crate) fn public_key(&self) -> Vec<u8> {
        self.state.public_key()
    }
}

impl Serve for RekorV1State {
    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        let path = request.uri().path();
        match (request.method(), path.strip_prefix(ENTRIES_PATH)) {
            (&Method::GET, None) if path == "/api/v1/log" => self.log_info_response(),
            (&Method::GET, None) if path == "/api/v1/log/proof" => {
                self.consistency_proof(request.uri().query().unwrap_or_default())
            }
            (&Method::POST, None) if path == "/api/v1/index/retrieve" => self.search(request.body()),
            (&Method::POST, Some("/retrieve")) => self.retrieve(request.body()),
            (&Method::POST, Some("")) => self.create_entry(request.body()),
            (&Method::GET, Some("")) => {
                let query = request.uri().query().unwrap_or_default();
                let index = query.strip_prefix("logIndex=").and_then(|index| index.parse::<u64>().ok());
                self.entry_response(index)
            }
            (&Method::GET, Some(uuid)) => self.entry_response(self.index_of(uuid)),
            _ => error_response(StatusCode::NOT_FOUND, "path was not found"),
        }
    }
}

impl RekorV1State {
    fn public_key(&self) -> Vec<u8> {
        self.key.verifying_key().to_public_key_der().expect("a P-256 key has a DER form").into_vec()
    }

    fn entry_response(&self, index: Option<u64>) -> Response<Bytes> {
        match index.and_then(|index| self.entry_at(index)) {
            Some(entry) => typed_response(StatusCode::OK, "application/json", entry.to_string()),
            None => error_response(StatusCode::NOT_FOUND, "no such entry"),
        }
    }

    /// The entry with this index in the log, from any shard.
    fn entry_at(&self, index: u64) -> Option<Value> {
        let active = self.active.lock().expect("no entry panics");
        let inactive = self.inactive.lock().expect("no entry panics");
        inactive.iter().chain([&*active]).find_map(|shard| {
            let index = index.checked_sub(shard.first_index).filter(|index| *index < shard.tree.size())?;
            Some(self.entry(shard, index).1)
        })
    }

    /// The response with the log's shards.
    fn log_info_response(&self) -> Response<Bytes> {
        let active = self.active.lock().expect("no entry panics");
        let inactive = self.inactive.lock().expect("no entry panics");
        let tree_info = |tree_id: u64, size: u64, root: &Hash| {
            json!({
                "rootHash": to_hex(root),
                "signedTreeHead": self.checkpoint(tree_id, size, root),
                "treeID": tree_id.to_string(),
                "treeSize": size,
            })
        };
        let shard_info = |shard: &Shard| tree_info(shard.tree_id, shard.tree.size(), &shard.tree.root());
        let mut log = shard_info(&active);
        let first = (self.unserved_entries > 0).then(|| tree_info(1, self.unserved_entries, &[0; 32]));
        let inactive: Vec<Value> = first.into_iter().chain(inactive.iter().map(shard_info)).collect();
        log["inactiveShards"] = if inactive.is_empty() { Value::Null } else { inactive.into() };
        typed_response(StatusCode::OK, "application/json", log.to_string())
    }

    /// The response with the consistency proof between two sizes of a shard.
    fn consistency_proof(&self, query: &str) -> Response<Bytes> {
        let field = |name: &str| {
            let value = query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
            value.and_then(|value| value.parse::<u64>().ok()).unwrap_or_default()
        };
        let (first, last, tree_id) = (field("firstSize"), field("lastSize"), field("treeID"));
        let active = self.active.lock().expect("no entry panics");
        let inactive = self.inactive.lock().expect("no entry panics");
        let shard = inactive.iter().chain([&*active]).find(|shard| shard.tree_id == tree_id);
        let tree = shard.map(|shard| &shard.tree);
        match tree.filter(|tree| (1..=last).contains(&first) && last <= tree.size()) {
            Some(tree) => {
                let mut tree = tree.clone();
                tree.truncate(last);
                let hashes: Vec<String> =
                    tree.consistency_proof(first).iter().map(|hash| to_hex(hash)).collect();
                let proof = json!({"rootHash": to_hex(&tree.root()), "hashes": hashes});
                typed_response(StatusCode::OK, "application/json", proof.to_string())
            }
            None => error_response(StatusCode::BAD_REQUEST, "lastSize is less than or equal to firstSize"),
        }
    }

    /// The response with the UUIDs that the index lists for a query.
    fn search(&self, request: &[u8]) -> Response<Bytes> {
        let query: Value = serde_json::from_slice(request).unwrap_or_default();
        match self.index.lock().expect("no entry panics").search(&query) {
            Ok(found) => typed_response(StatusCode::OK, "application/json", Value::from(found).to_string()),
            Err(why) => error_response(StatusCode::UNPROCESSABLE_ENTITY, why),
        }
    }

    /// The index of an entry in the log, by its UUID: the leaf hash, with or without the tree ID before it.
    fn index_of(&self, uuid: &str) -> Option<u64> {
        let leaf = uuid.get(uuid.len().saturating_sub(64)..)?;
        let active = self.active.lock().expect("no entry panics");
        let inactive = self.inactive.lock().expect("no entry panics");
        inactive.iter().chain([&*active]).find_map(|shard| {
            let is_leaf = |(body, _): &(String, u64)| to_hex(&leaf_hash(body.as_bytes())) == leaf;
            let index = shard.entries.iter().position(is_leaf)?;
            Some(index as u64 + shard.first_index)
        })
    }

    /// The response with up to ten entries.
    fn retrieve(&self, request: &[u8]) -> Response<Bytes> {
        let request: Value = serde_json::from_slice(request).unwrap_or_default();
        let listed = |name: &str| request[name].as_array().into_iter().flatten();
        if !(1..=10).contains(&(listed("entryUUIDs").count() + listed("logIndexes").count())) {
            return error_response(StatusCode::UNPROCESSABLE_ENTITY, "the body should have 1 to 10 items");
        }

        let ids = listed("entryUUIDs").filter_map(|id| self.index_of(id.as_str()?));
        let wanted = listed("logIndexes").filter_map(Value::as_u64).chain(ids);
        // The API promises no order.
        let found: Vec<Value> = wanted.rev().filter_map(|index| self.entry_at(index)).collect();
        typed_response(StatusCode::OK, "application/json", Value::from(found).to_string())
    }

    fn create_entry(&self, request: &[u8]) -> Response<Bytes> {
        let (body, payload) = match entry_body(request) {
            Ok(entry) => entry,
            Err(why) => {
                return error_response(StatusCode::BAD_REQUEST, &format!("error processing entry: {why}"));
            }
        };
        let leaf = leaf_hash(body.as_bytes());
        let mut shard = self.active.lock().expect("no entry panics");
        if shard.tree.find(&leaf).is_some() {
            let uuid = entry_uuid(shard.tree_id, &leaf);
            let mut response = error_response(
                StatusCode::CONFLICT,
                &format!("an equivalent entry already exists in the transparency log with UUID {uuid}"),
            );
            let location = HeaderValue::try_from(format!("{ENTRIES_PATH}/{uuid}")).expect("hex in a path");
            response.headers_mut().insert(http::header::LOCATION, location);
            return response;
        }
        let time = self.time.lock().expect("no entry panics").unwrap_or_else(SystemTime::now);
        let time = time.duration_since(UNIX_EPOCH).expect("it is past 1970").as_secs();
        let index = shard.tree.add(leaf);
        self.index.lock().expect("no entry panics").add(&entry_uuid(shard.tree_id, &leaf), &body, &payload);
        shard.entries.push((body, time));
        let (uuid, entry) = self.entry(&shard, index);
        let mut response = typed_response(StatusCode::CREATED, "application/json", entry.to_string());
        let location = HeaderValue::try_from(format!("{ENTRIES_PATH}/{uuid}")).expect("hex in a path");
        response.headers_mut().insert(http::header::LOCATION, location);
        response
    }

    /// The UUID of an entry, and the JSON with its proofs. `index` is the index in the shard.
    fn entry(&self, shard: &Shard, index: u64) -> (String, Value) {
        let (body, time) = &shard.entries[usize::try_from(index).expect("entries in memory")];
        let uuid = entry_uuid(shard.tree_id, &leaf_hash(body.as_bytes()));
        let body = base64(body);
        let log_id = to_hex(&sha256(&self.public_key()));
        let root = shard.tree.root();
        let hashes: Vec<String> = shard.tree.inclusion_proof(index).iter().map(|hash| to_hex(hash)).collect();
        let log_index = index + shard.first_index;
        // Canonical JSON (RFC 8785): the fields are sorted by name.
        let promised = format!(
            r#"{{"body":"{body}","integratedTime":{time},"logID":"{log_id}","logIndex":{log_index}}}"#
        );
        let promise: DerSignature = self.key.sign(promised.as_bytes());
        let entry = json!({uuid.clone(): {
            "body": body,
            "integratedTime": time,
            "logID": log_id,
            "logIndex": log_index,
            "verification": {
                "inclusionProof": {
                    "checkpoint": self.checkpoint(shard.tree_id, shard.tree.size(), &root),
                    "hashes": hashes,
                    "logIndex": index,
                    "rootHash": to_hex(&root),
                    "treeSize": shard.tree.size(),
                },
                "signedEntryTimestamp": base64(promise.as_bytes()),
            },
        }});
        (uuid, entry)
    }

    /// Signs a checkpoint for a tree with this size and root.
    fn checkpoint(&self, tree_id: u64, size: u64, root: &Hash) -> String {
        let body = format!("{} - {tree_id}\n{size}\n{}\n", self.name, base64(root));
        let signature: DerSignature = self.key.sign(body.as_bytes());
        let signature = base64([&sha256(&self.public_key())[..4], signature.as_bytes()].concat());
        format!("{body}\n\u{2014} {} {signature}\n", self.name)
    }
}

/// The body of the entry for a request and the signed payload, or the reason why the request is refused.
fn entry_body(request: &[u8]) -> Result<(String, Vec<u8>), String> {
    let request: Value = serde_json::from_slice(request).map_err(|error| error.to_string())?;
    let (kind, version, spec) = (&request["kind"], &request["apiVersion"], &request["spec"]);
    let (spec, payload) = match (kind.as_str(), version.as_str()) {
        (Some("dsse"), Some("0.0.1")) => dsse_spec(&spec["proposedContent"])?,
        (Some("intoto"), Some("0.0.2")) => intoto_spec(&spec["content"])?,
        _ => return Err("only dsse 0.0.1 and intoto 0.0.2 are supported".to_owned()),
    };
    // `serde_json` without `preserve_order` sorts fields by name.
    Ok((json!({"apiVersion": version, "kind": kind, "spec": spec}).to_string(), payload))
}

fn dsse_spec(proposed: &Value) -> Result<(Value, Vec<u8>), String> {
    let envelope_text = proposed["envelope"].as_str().ok_or("no envelope")?;
    let envelope: Value = serde_json::from_str(envelope_text).map_err(|error| error.to_string())?;
    let payload = decode_base64(&envelope["payload"])?;
    let pae = pae(&envelope["payloadType"], &payload);
    let verifiers = proposed["verifiers"].as_array().ok_or("no verifiers")?;
    let signatures = envelope["signatures"].as_array().ok_or("no signatures")?;
    let mut kept = Vec::new();
    for signature in signatures {
        let bytes = decode_base64(&signature["sig"])?;
        let verifier = verifiers.iter().find(|verifier| is_valid_signature(verifier, &pae, &bytes));
        let verifier = verifier.and_then(to_canonical_pem).ok_or("a signature matches no verifier")?;
        kept.push(json!({"signature": signature["sig"], "verifier": base64(verifier)}));
    }
    let spec = json!({
        "envelopeHash": {"algorithm": "sha256", "value": to_hex(&sha256(envelope_text.as_bytes()))},
        "payloadHash": {"algorithm": "sha256", "value": to_hex(&sha256(&payload))},
        "signatures": kept,
    });
    Ok((spec, payload))
}

/// In the request, payload and signatures have one more layer of base64 than in a DSSE envelope. The entry
/// does not contain the payload.
fn intoto_spec(content: &Value) -> Result<(Value, Vec<u8>), String> {
    let envelope = &content["envelope"];
    let decode_twice = |text: &Value| {
        let once = decode_base64(text)?;
        STANDARD.decode(once).map_err(|_| "not base64".to_owned())
    };
    let payload = decode_twice(&envelope["payload"])?;
    let pae = pae(&envelope["payloadType"], &payload);
    let mut kept = Vec::new();
    for signature in envelope["signatures"].as_array().ok_or("no signatures")? {
        if !is_valid_signature(&signature["publicKey"], &pae, &decode_twice(&signature["sig"])?) {
            return Err("a signature is invalid".to_owned());
        }
        kept.push(json!({"publicKey": signature["publicKey"], "sig": signature["sig"]}));
    }
    let spec = json!({"content": {
        "envelope": {"payloadType": envelope["payloadType"], "signatures": kept},
        "hash": {"algorithm": "sha256", "value": to_hex(&sha256(envelope.to_string().as_bytes()))},
        "payloadHash": {"algorithm": "sha256", "value": to_hex(&sha256(&payload))},
    }});
    Ok((spec, payload))
}

/// The PEM text that Rekor writes for a verifier, which is base64 of a key or certificate in PEM.
fn to_canonical_pem(verifier: &Value) -> Option<String> {
    let text = String::from_utf8(decode_base64(verifier).ok()?).ok()?;
    let (label, der) = from_pem(&text)?;
    Some(to_pem(label, &der))
}

fn decode_base64(text: &Value) -> Result<Vec<u8>, String> {
    STANDARD.decode(text.as_str().unwrap_or_default()).map_err(|_| "not base64".to_owned())
}

fn pae(payload_type: &Value, payload: &[u8]) -> Vec<u8> {
    let payload_type = payload_type.as_str().unwrap_or_default();
    [format!("DSSEv1 {} {payload_type} {} ", payload_type.len(), payload.len()).as_bytes(), payload].concat()
}

/// Whether a signature is valid. `verifier` is base64 of a key or certificate in PEM.
fn is_valid_signature(verifier: &Value, message: &[u8], signature: &[u8]) -> bool {
    let pem = decode_base64(verifier).ok().and_then(|pem| String::from_utf8(pem).ok()).unwrap_or_default();
    let pem = select_first_block(&pem);
    if let (Ok(key), Ok(signature)) =
        (Ed25519Key::from_public_key_pem(&pem), ed25519_dalek::Signature::from_slice(signature))
    {
        return key.verify(message, &signature).is_ok();
    }
    let key = parse_public_key(&pem).zip(Signature::from_der(signature).ok());
    key.is_some_and(|(key, signature)| key.verify(message, &signature).is_ok())
}

/// Like Go's `pem.Decode`, this skips all text before a line that begins a block, and all text after that block.
fn select_first_block(text: &str) -> String {
    let mut block = String::new();
    for line in text.split_inclusive('\n').skip_while(|line| !line.starts_with("-----BEGIN ")) {
        block.push_str(line);
        if line.starts_with("-----END ") {
            break;
        }
    }
    block
}

fn entry_uuid(tree_id: u64, leaf: &Hash) -> String {
    format!("{tree_id:016x}{}", to_hex(leaf))
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn error_response(status: StatusCode, message: &str) -> Response<Bytes> {
    let body = json!({"code": status.as_u16(), "message": message});
    typed_response(status, "application/json", body.to_string())
}
