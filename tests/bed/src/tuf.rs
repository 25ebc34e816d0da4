//! A TUF repository (The Update Framework, specification 1.0) with a trusted root, and optionally a
//! `SigningConfig`.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use http::{Response, StatusCode};
use p256::ecdsa::signature::Signer;
use p256::ecdsa::{Signature, SigningKey};
use p256::elliptic_curve::Generate;
use p256::pkcs8::EncodePublicKey;
use serde_json::{Value, json};

use crate::server::typed_response;
use crate::service::{Serve, Service};
use crate::{base64, sha256};

/// The files of a repository by path.
pub type Files = BTreeMap<String, Vec<u8>>;

const ONLINE_ROLES: [&str; 3] = ["timestamp", "snapshot", "targets"];
const DEFAULT_EXPIRY: &str = "2049-12-31T23:59:59Z";

/// A TUF repository with consistent snapshots. One key signs the root role, and another key signs the other
/// roles.
pub type Tuf = Service<TufState>;

pub struct TufState {
    files: Mutex<Files>,
    publisher: Mutex<Publisher>,
}

struct Publisher {
    root_key: SigningKey,
    online_key: SigningKey,
    root_version: u64,
    /// The version of timestamp, snapshot and targets.
    version: u64,
    /// The expiry of each role.
    expires: BTreeMap<&'static str, String>,
    /// The published files by name.
    targets: BTreeMap<&'static str, Vec<u8>>,
}

impl Tuf {
    /// Starts a repository that publishes this trusted root.
    pub fn start(trusted_root: &Value) -> Tuf {
        let expires =
            ["root", "timestamp", "snapshot", "targets"].map(|role| (role, DEFAULT_EXPIRY.to_owned()));
        let publisher = Publisher {
            root_key: SigningKey::generate(),
            online_key: SigningKey::generate(),
            root_version: 1,
            version: 0,
            expires: expires.into(),
            targets: BTreeMap::new(),
        };
        let tuf = Service::spawn(TufState { files: Mutex::default(), publisher: Mutex::new(publisher) });
        tuf.change(|publisher, files| {
            let root = publisher.root();
            files.insert("1.root.json".to_owned(), sign_role(&root, &[&publisher.root_key]));
        });
        tuf.publish(trusted_root);
        tuf
    }

    /// The first version of the root role, which clients trust initially.
    pub fn first_root(&self) -> Vec<u8> {
        self.files()["1.root.json"].clone()
    }

    /// Publishes a new trusted root. Targets, snapshot and timestamp get the next version.
    pub fn publish(&self, trusted_root: &Value) {
        self.change(|publisher, files| {
            publisher.targets.insert("trusted_root.json", trusted_root.to_string().into_bytes());
            publisher.publish(files);
        });
    }

    /// Publishes a `SigningConfig` in addition to the trusted root.
    pub fn publish_signing_config(&self, signing_config: &Value) {
        self.publish_target("signing_config.v0.2.json", signing_config);
    }

    /// Publishes a `SigningConfig` under the name of a target.
    pub fn publish_target(&self, name: &'static str, signing_config: &Value) {
        self.publish_file(name, signing_config.to_string().into_bytes());
    }

    /// Publishes any file under the name of a target.
    pub fn publish_file(&self, name: &'static str, content: Vec<u8>) {
        self.change(|publisher, files| {
            publisher.targets.insert(name, content);
            publisher.publish(files);
        });
    }

    /// Publishes the files again with a new expiry (RFC 3339) of one role. For the root role, it applies from
    /// the next version.
    pub fn set_expiry(&self, role: &'static str, time: &str) {
        self.change(|publisher, files| {
            publisher.expires.insert(role, time.to_owned());
            publisher.publish(files);
        });
    }

    /// Replaces all keys. The next root is signed with the old and the new root key.
    pub fn rotate_keys(&self) {
        self.next_root(true);
    }

    /// Replaces all keys like an attacker, who cannot sign the next root with the old key.
    pub fn rotate_without_old_key(&self) {
        self.next_root(false);
    }

    fn next_root(&self, with_old: bool) {
        self.change(|publisher, files| {
            let old = std::mem::replace(&mut publisher.root_key, SigningKey::generate());
            publisher.online_key = SigningKey::generate();
            publisher.root_version += 1;
            let (root, new) = (publisher.root(), &publisher.root_key);
            let bytes = if with_old { sign_role(&root, &[&old, new]) } else { sign_role(&root, &[new]) };
            files.insert(format!("{}.root.json", publisher.root_version), bytes);
            publisher.publish(files);
        });
    }

    /// All files of the repository.
    pub fn files(&self) -> Files {
        self.state.files().clone()
    }

    /// Replaces the served files until the next change of the repository.
    pub fn replace_files(&self, files: Files) {
        *self.state.files() = files;
    }

    fn change(&self, change: impl FnOnce(&mut Publisher, &mut Files)) {
        let mut publisher = self.state.publisher.lock().expect("changing never panics");
        change(&mut publisher, &mut self.state.files());
    }
}

impl TufState {
    fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock().expect("serving never panics")
    }
}

impl Serve for TufState {
    const PATH: &'static str = "/";

    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        match self.files().get(request.uri().path().trim_start_matches('/')) {
            Some(bytes) => typed_response(StatusCode::OK, "application/json", bytes.clone()),
            None => typed_response(StatusCode::NOT_FOUND, "text/plain", "404 page not found\n"),
        }
    }
}

impl Publisher {
    fn root(&self) -> Value {
        let role = |key: &SigningKey| json!({"keyids": [key_id(key)], "threshold": 1});
        let mut roles: BTreeMap<_, _> = ONLINE_ROLES.map(|name| (name, role(&self.online_key))).into();
        roles.insert("root", role(&self.root_key));
        json!({
            "_type": "root",
            "spec_version": "1.0.31",
            "version": self.root_version,
            "expires": self.expires["root"],
            "consistent_snapshot": true,
            "keys": {
                key_id(&self.root_key): public_key_json(&self.root_key),
                key_id(&self.online_key): public_key_json(&self.online_key),
            },
            "roles": roles,
        })
    }

    fn publish(&mut self, files: &mut Files) {
        self.version += 1;
        let version = self.version;
        let role = |name: &str, fields: Value| {
            let mut role = fields;
            role["_type"] = name.into();
            role["spec_version"] = "1.0.31".into();
            role["version"] = version.into();
            role["expires"] = self.expires[name].clone().into();
            sign_role(&role, &[&self.online_key])
        };
        let described =
            |bytes: &[u8]| json!({"length": bytes.len(), "hashes": {"sha256": sha256_hex(bytes)}});
        let versioned = |bytes: &[u8]| {
            let mut described = described(bytes);
            described["version"] = version.into();
            described
        };
        let listed: BTreeMap<_, _> =
            self.targets.iter().map(|(name, bytes)| (*name, described(bytes))).collect();
        let targets = role("targets", json!({"targets": listed}));
        let snapshot = role("snapshot", json!({"meta": {"targets.json": versioned(&targets)}}));
        let timestamp = role("timestamp", json!({"meta": {"snapshot.json": versioned(&snapshot)}}));
        for (name, bytes) in &self.targets {
            files.insert(format!("targets/{}.{name}", sha256_hex(bytes)), bytes.clone());
        }
        files.insert(format!("{version}.targets.json"), targets);
        files.insert(format!("{version}.snapshot.json"), snapshot);
        files.insert("timestamp.json".to_owned(), timestamp);
    }
}

fn public_key_json(key: &SigningKey) -> Value {
    let der = key.verifying_key().to_public_key_der().expect("a public key has an encoding");
    let pem = format!("-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n", base64(&der));
    json!({"keytype": "ecdsa", "scheme": "ecdsa-sha2-nistp256", "keyval": {"public": pem}})
}

fn key_id(key: &SigningKey) -> String {
    sha256_hex(canonical_json(&public_key_json(key)).as_bytes())
}

fn sign_role(role: &Value, keys: &[&SigningKey]) -> Vec<u8> {
    let message = canonical_json(role);
    let signatures: Vec<Value> = keys
        .iter()
        .map(|key| {
            let signature: Signature = key.sign(message.as_bytes());
            json!({"keyid": key_id(key), "sig": to_hex(signature.to_der().as_bytes())})
        })
        .collect();
    json!({"signed": role, "signatures": signatures}).to_string().into_bytes()
}

/// Canonical JSON for TUF signatures (OLPC): sorted keys, no white space, and only quotes and backslashes
/// escaped.
fn canonical_json(value: &Value) -> String {
    let text = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    match value {
        Value::String(string) => text(string),
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(canonical_json).collect();
            format!("[{}]", items.join(","))
        }
        Value::Object(members) => {
            let sorted: BTreeMap<_, _> = members.iter().collect();
            let members: Vec<_> = sorted
                .iter()
                .map(|(name, value)| format!("{}:{}", text(name), canonical_json(value)))
                .collect();
            format!("{{{}}}", members.join(","))
        }
        other => other.to_string(),
    }
}

fn sha256_hex(bytes: &[u8]) -> String {
    to_hex(&sha256(bytes))
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
