//! Rekor: the log of signatures.
//!
//! Version 2 stores a signature as `hashedrekord` 0.0.2 over the envelope's PAE. Version 1 stores the
//! envelope as `dsse` 0.0.1, with a signed time.

use std::collections::HashMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::error::Error;
use quorate_verify::attestation::PublicKey;
use serde_json::{Value, json};
use sigstore_crypto::sha256;
use sigstore_rekor::entry::{HashedRekordV2, LogEntry, RekorV2KeyDetails};
use sigstore_types::{
    Checkpoint, DerCertificate, DerPublicKey, DsseEnvelope, KindVersion, LogId, SignatureBytes,
    TransparencyLogEntry,
};
use url::Url;

use super::reader::RekorReader;
use crate::http::service::{
    RequestBody, ServiceClient, ServiceFailureKind, ServiceResponse, join_url, unexpected_response_error,
};

/// The address and API version of a Rekor log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RekorLog {
    /// The base URL of the API.
    pub url: Url,
    /// The API version.
    pub version: RekorVersion,
}

/// The versions of Rekor's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum RekorVersion {
    /// Entries come with a signed time
    #[value(name = "1")]
    V1,
    /// Entries have no time: a timestamp authority is needed too
    #[value(name = "2")]
    V2,
}

/// The key or certificate that verifies the signature in a log entry.
#[derive(Debug, Clone, Copy)]
pub enum EntryVerifier<'a> {
    /// A public key.
    Key(&'a PublicKey),
    /// A certificate, in DER.
    Certificate(&'a [u8]),
}

/// The response of a log to a new signature.
#[derive(Debug)]
pub enum LogSubmission {
    /// The entry, with its inclusion proof.
    Entry(Box<TransparencyLogEntry>),
    /// A Rekor v2 already has the entry, because the response to an earlier request was lost. It returns at most the
    /// index of the entry (rekor-tiles, `x-log-index`).
    AlreadyLogged(Option<u64>),
}

/// Logs an envelope, and returns the entry with its inclusion proof. It is verified later, with the complete bundle.
/// `find_log_id` returns the ID of the log that a checkpoint names.
///
/// # Errors
/// When the log is unreachable, refuses the entry, or returns an invalid response.
pub async fn submit_envelope(
    service: &ServiceClient,
    log: &RekorLog,
    verifier: EntryVerifier<'_>,
    envelope: &DsseEnvelope,
    find_log_id: impl Fn(&Checkpoint) -> Option<LogId>,
) -> Result<LogSubmission, Error> {
    match log.version {
        RekorVersion::V1 => submit_dsse_entry(service, &log.url, verifier, envelope)
            .await
            .map(|entry| LogSubmission::Entry(Box::new(entry))),
        RekorVersion::V2 => {
            let signature = envelope.signature.sig.as_bytes();
            submit_hashedrekord(service, &log.url, verifier, &envelope.pae(), signature, find_log_id).await
        }
    }
}

/// How often to look for a checkpoint that includes a new entry.
const MAX_CHECKPOINT_READS: usize = 8;
/// The time between two reads of the checkpoint. rekor-tiles signs a checkpoint every ten seconds.
const CHECKPOINT_READ_INTERVAL: Duration = Duration::from_secs(2);

/// Reads an entry of a Rekor v2 from the log's tiles, in the form in which the log returns new entries. `find_log_id` returns the
/// ID of the log that a checkpoint names.
///
/// # Errors
/// When the log cannot be read at this URL.
pub async fn fetch_entry_from_tiles(
    service: &ServiceClient,
    base: &Url,
    index: u64,
    find_log_id: impl Fn(&Checkpoint) -> Option<LogId>,
) -> Result<TransparencyLogEntry, Error> {
    let is_v2 = true;
    let reader = RekorReader::from_log_url(service, base, is_v2)?;
    let malformed = |why: &str| {
        ServiceFailureKind::Malformed
            .to_error(format!("cannot read the entry {index} of the log {base}: {why}"))
    };

    for attempt in 0..MAX_CHECKPOINT_READS {
        if attempt > 0 {
            tokio::time::sleep(CHECKPOINT_READ_INTERVAL.min(service.time_left())).await;
        }

        let tree = reader.fetch_tree_heads().await?.pop().ok_or_else(|| malformed("the log has no tree"))?;
        let checkpoint = Checkpoint::from_text(&tree.checkpoint)
            .map_err(|error| malformed("the checkpoint is malformed").caused_by(error))?;
        let size = checkpoint.tree_size();
        if size <= index {
            continue;
        }

        let id = find_log_id(&checkpoint).ok_or_else(|| malformed("the checkpoint is of another log"))?;
        let included = reader.fetch_entry_with_proof(&tree, index, size).await?;
        let hashes: Vec<String> =
            included.hashes.iter().map(|hash| STANDARD.encode(hash.as_bytes())).collect();

        let entry = json!({
            "logIndex": index.to_string(),
            "logId": id,
            "kindVersion": KindVersion::HashedRekordV002,
            "inclusionProof": {
                "logIndex": index.to_string(),
                "rootHash": STANDARD.encode(checkpoint.root_hash().as_bytes()),
                "treeSize": size.to_string(),
                "hashes": hashes,
                "checkpoint": { "envelope": tree.checkpoint },
            },
            "canonicalizedBody": STANDARD.encode(included.entry),
        });
        return serde_json::from_value(entry)
            .map_err(|error| malformed("the entry is malformed").caused_by(error));
    }

    Err(malformed("no checkpoint includes the entry"))
}

/// Logs a signature over `message` in a Rekor v2.
pub async fn submit_hashedrekord(
    service: &ServiceClient,
    base: &Url,
    verifier: EntryVerifier<'_>,
    message: &[u8],
    signature: &[u8],
    find_log_id: impl Fn(&Checkpoint) -> Option<LogId>,
) -> Result<LogSubmission, Error> {
    let url = join_url(base, "api/v2/log/entries")?;
    let digest = sha256(message);
    let details = RekorV2KeyDetails::PkixEcdsaP256Sha256;
    let signature = &SignatureBytes::from_bytes(signature);
    let request = match verifier {
        EntryVerifier::Key(key) => {
            HashedRekordV2::new_with_public_key(&digest, signature, &DerPublicKey::new(key.to_der()), details)
        }
        EntryVerifier::Certificate(der) => {
            let certificate = DerCertificate::new(der.to_vec());
            HashedRekordV2::new_with_certificate(&digest, signature, &certificate, details)
        }
    };

    let response = post_json(service, &url, &request).await?;
    match response.status {
        200 | 201 => {}
        409 => return Ok(LogSubmission::AlreadyLogged(response.log_index)),
        404 => {
            return Err(unexpected_response_error(&url, 404, &response.bytes)
                .hint("if this is a Rekor v1, use `--rekor-version 1`"));
        }
        405 => {
            return Err(unexpected_response_error(&url, 405, &response.bytes).hint(
                "the log accepts no new entries: use the log that replaces it, or leave out `--rekor-url` to use the \
                 log that the trusted instance publishes",
            ));
        }
        status => return Err(unexpected_response_error(&url, status, &response.bytes)),
    }

    serde_json::from_slice(&response.bytes)
        .and_then(|entry| serde_json::from_value(add_missing_log_id(entry, find_log_id)))
        .map(|entry| LogSubmission::Entry(Box::new(entry)))
        .map_err(|error| unexpected_response_error(&url, response.status, &response.bytes).caused_by(error))
}

/// Rekor v2 will drop `logId` from its responses (rekor-tiles, `CLIENTS.md`), but a bundle needs it.
fn add_missing_log_id(mut entry: Value, find_log_id: impl Fn(&Checkpoint) -> Option<LogId>) -> Value {
    let checkpoint = entry.pointer("/inclusionProof/checkpoint/envelope").and_then(Value::as_str);
    if entry.get("logId").is_none_or(Value::is_null)
        && let Some(id) = checkpoint.and_then(|text| find_log_id(&Checkpoint::from_text(text).ok()?))
        && let Some(fields) = entry.as_object_mut()
    {
        fields.insert("logId".to_owned(), json!(id));
    }
    entry
}

async fn submit_dsse_entry(
    service: &ServiceClient,
    base: &Url,
    verifier: EntryVerifier<'_>,
    envelope: &DsseEnvelope,
) -> Result<TransparencyLogEntry, Error> {
    let url = join_url(base, "api/v1/log/entries")?;
    let verifier_pem = match verifier {
        EntryVerifier::Key(key) => key.to_pem(),
        // Verifiers compare the PEM text, and expect LF line endings.
        EntryVerifier::Certificate(der) => DerCertificate::new(der.to_vec()).to_pem().replace("\r\n", "\n"),
    };

    let unserializable = |error| Error::undecided("cannot write the log request").caused_by(error);
    let request = json!({
        "apiVersion": "0.0.1",
        "kind": "dsse",
        "spec": {"proposedContent": {
            "envelope": serde_json::to_string(envelope).map_err(unserializable)?,
            "verifiers": [STANDARD.encode(verifier_pem)],
        }},
    });

    let mut response = post_json(service, &url, &request).await?;
    if response.status == 409 {
        // Use only the entry ID from `Location`, so that the request cannot go to another host.
        let entry_id = response.location.as_deref().and_then(|location| location.rsplit('/').next());
        let entry_id = entry_id.filter(|entry_id| {
            // A hash of 64 digits, which may follow a tree ID of 16.
            matches!(entry_id.len(), 64 | 80) && entry_id.bytes().all(|b| b.is_ascii_hexdigit())
        });
        let entry_id =
            entry_id.ok_or_else(|| unexpected_response_error(&url, response.status, &response.bytes))?;
        response = service.get_json(&join_url(&url, entry_id)?, None).await?;
    }

    let malformed = || unexpected_response_error(&url, response.status, &response.bytes);
    if !matches!(response.status, 200 | 201) {
        return Err(malformed());
    }

    // The answer is an object with one member: the entry, under its id.
    let entries: HashMap<String, LogEntry> =
        serde_json::from_slice(&response.bytes).map_err(|error| malformed().caused_by(error))?;
    let mut entries = entries.into_values();
    match (entries.next(), entries.next()) {
        (Some(entry), None) => {
            entry.to_bundle_entry(KindVersion::DsseV001).map_err(|error| malformed().caused_by(error))
        }
        _ => Err(malformed()),
    }
}

async fn post_json(
    service: &ServiceClient,
    url: &Url,
    request: &impl serde::Serialize,
) -> Result<ServiceResponse, Error> {
    let bytes = serde_json::to_vec(request)
        .map_err(|error| Error::undecided("cannot write the log request").caused_by(error))?;
    service
        .post(url, &RequestBody { content_type: "application/json", accept: "application/json", bytes })
        .await
}
