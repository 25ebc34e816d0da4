//! A witness of transparency logs (C2SP `tlog-witness`).

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ed25519_dalek::{Signature, VerifyingKey};
use http::{Method, Response, StatusCode};

use crate::log::checkpoint::NoteSigner;
use crate::log::merkle::{Hash, is_consistent};
use crate::server::typed_response;
use crate::service::{Serve, Service};

/// A witness with a new key. It cosigns the checkpoints of known logs, if they are consistent with the
/// earlier ones.
pub type Witness = Service<WitnessState>;

pub struct WitnessState {
    signer: NoteSigner,
    time: Mutex<Option<u64>>,
    /// The known logs by name.
    logs: Mutex<BTreeMap<String, KnownLog>>,
}

/// A log's key, and its latest size and root.
#[derive(Clone)]
struct KnownLog {
    id: [u8; 4],
    key: VerifyingKey,
    size: u64,
    root: Hash,
}

/// The logs that a witness knew at some time, with their latest checkpoints.
#[derive(Clone)]
pub struct WitnessMemory(BTreeMap<String, KnownLog>);

impl Witness {
    /// Starts a witness without known logs.
    pub fn start(name: &str) -> Witness {
        let signer = NoteSigner::generate(name.to_owned());
        Service::spawn(WitnessState { signer, time: Mutex::default(), logs: Mutex::default() })
    }

    /// The witness's verifier key.
    pub fn key(&self) -> String {
        self.state.signer.witness_key()
    }

    /// Adds a known log, given by its verifier key.
    pub fn add_log(&self, log: &str) {
        let mut parts = log.splitn(3, '+');
        let mut next = || parts.next().expect("NAME+ID+KEY");
        let (name, id, key) = (next(), next(), next());
        let id = u32::from_str_radix(id, 16).expect("an id is hex").to_be_bytes();
        let key = STANDARD.decode(key).expect("a key is base64");
        let key = key[1..].try_into().expect("a key of Ed25519 has 32 bytes");
        let key = VerifyingKey::from_bytes(&key).expect("it is a key");
        let seen = KnownLog { id, key, size: 0, root: [0; 32] };
        self.logs().insert(name.to_owned(), seen);
    }

    /// Sets the time of further cosignatures, in seconds since 1970. `None` for the current time.
    pub fn set_time(&self, time: Option<u64>) {
        *self.state.time.lock().expect("no cosignature panics") = time;
    }

    /// The size of the latest cosigned tree of a log.
    pub fn cosigned_size(&self, log: &str) -> u64 {
        self.logs().get(log).map_or(0, |seen| seen.size)
    }

    /// Copies the witness's memory.
    pub fn save(&self) -> WitnessMemory {
        WitnessMemory(self.logs().clone())
    }

    /// Goes back to an earlier memory.
    pub fn restore(&self, memory: WitnessMemory) {
        *self.logs() = memory.0;
    }

    fn logs(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, KnownLog>> {
        self.state.logs.lock().expect("no cosignature panics")
    }
}

impl Serve for WitnessState {
    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        if (request.method(), request.uri().path()) != (&Method::POST, "/add-checkpoint") {
            return text_response(StatusCode::NOT_FOUND, "not found\n");
        }
        match std::str::from_utf8(request.body()).ok().and_then(AddCheckpoint::parse) {
            Some(submitted) => self.add_checkpoint(&submitted),
            None => text_response(StatusCode::BAD_REQUEST, "malformed\n"),
        }
    }
}

/// A request for a cosignature.
struct AddCheckpoint<'a> {
    old: u64,
    proof: Vec<Hash>,
    note: &'a str,
    origin: &'a str,
    size: u64,
    root: Hash,
}

impl<'a> AddCheckpoint<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (head, note) = text.split_once("\n\n")?;
        let mut lines = head.lines();
        let old = lines.next()?.strip_prefix("old ")?.parse().ok()?;
        let proof = lines.map(parse_hash).collect::<Option<Vec<_>>>()?;
        let mut lines = note.lines();
        let (origin, size, root) = (lines.next()?, lines.next()?.parse().ok()?, parse_hash(lines.next()?)?);
        Some(Self { old, proof, note, origin, size, root })
    }

    /// Whether the checkpoint has a valid signature of the log.
    fn is_signed(&self, seen: &KnownLog) -> bool {
        let Some((body, lines)) = self.note.split_once("\n\n") else { return false };
        lines.lines().any(|line| {
            let encoded = line.strip_prefix(&format!("\u{2014} {} ", self.origin));
            let line = encoded.and_then(|line| STANDARD.decode(line).ok()).unwrap_or_default();
            let Some(signature) = line.strip_prefix(&seen.id) else { return false };
            let signature = Signature::from_slice(signature);
            signature.is_ok_and(|signature| {
                seen.key.verify_strict(format!("{body}\n").as_bytes(), &signature).is_ok()
            })
        })
    }
}

impl WitnessState {
    fn add_checkpoint(&self, new: &AddCheckpoint<'_>) -> Response<Bytes> {
        let mut logs = self.logs.lock().expect("no cosignature panics");
        let Some(seen) = logs.get_mut(new.origin) else {
            return text_response(StatusCode::NOT_FOUND, "unknown log\n");
        };
        if !new.is_signed(seen) {
            return text_response(StatusCode::FORBIDDEN, "not signed by the log\n");
        }
        if new.old > new.size {
            return text_response(StatusCode::BAD_REQUEST, "the old size is larger than the new one\n");
        }
        if new.old != seen.size || new.size == seen.size && new.size > 0 && new.root != seen.root {
            return typed_response(StatusCode::CONFLICT, "text/x.tlog.size", format!("{}\n", seen.size));
        }
        if !is_consistent((seen.size, &seen.root), (new.size, &new.root), &new.proof) {
            return text_response(StatusCode::UNPROCESSABLE_ENTITY, "the consistency proof is invalid\n");
        }
        (seen.size, seen.root) = (new.size, new.root);
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_secs();
        let time = self.time.lock().expect("no cosignature panics").unwrap_or_else(now);
        let cosigned = self.signer.cosign(new.note, time);
        let line = cosigned.lines().last().expect("it has lines");
        text_response(StatusCode::OK, &format!("{line}\n"))
    }
}

fn parse_hash(line: &str) -> Option<Hash> {
    STANDARD.decode(line).ok()?.try_into().ok()
}

fn text_response(status: StatusCode, text: &str) -> Response<Bytes> {
    typed_response(status, "text/plain; charset=utf-8", text.to_owned())
}
