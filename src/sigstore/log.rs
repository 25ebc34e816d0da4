//! Rekor: the log of signatures.
//!
//! Version 2 stores a signature as `hashedrekord` 0.0.2 over the envelope's PAE. Version 1 stores the
//! envelope as `dsse` 0.0.1, with a signed time.

use std::collections::HashMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use sigstore_crypto::sha256;
use sigstore_rekor::entry::{HashedRekordV2, LogEntry, RekorV2KeyDetails};
use sigstore_types::{
    Checkpoint, DerCertificate, DerPublicKey, DsseEnvelope, KindVersion, LogId, SignatureBytes,
    TransparencyLogEntry,
};
use url::Url;

use super::reader::Reader;
use crate::attestation::PublicKey;
use crate::error::Error;
use crate::http::service::{
    RequestBody, ServiceClient, ServiceFailureKind, ServiceResponse, join_url, unexpected_response_error,
};

/// The address and API version of a Rekor log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Log {
    /// The base URL of the API.
    pub url: Url,
    /// The API version.
    pub version: Version,
}

/// The versions of Rekor's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "cli", derive(clap::ValueEnum))]
pub enum Version {
    /// Entries come with a signed time
    #[value(name = "1")]
    V1,
    /// Entries have no time: a timestamp authority is needed too
    #[value(name = "2")]
    V2,
}

/// The key or certificate that verifies the signature in a log entry.
#[derive(Debug, Clone, Copy)]
pub enum By<'a> {
    /// A public key.
    Key(&'a PublicKey),
    /// A certificate, in DER.
    Certificate(&'a [u8]),
}

/// The response of a log to a new signature.
#[derive(Debug)]
pub(crate) enum Logged {
    /// The entry, with its inclusion proof.
    Entry(Box<TransparencyLogEntry>),
    /// A Rekor v2 already has the entry, because the response to an earlier request was lost. It returns at most the
    /// index of the entry (rekor-tiles, `x-log-index`).
    Known(Option<u64>),
}

/// Logs an envelope, and returns the entry with its inclusion proof. It is verified later, with the complete bundle.
///
/// # Errors
/// When the log is unreachable, refuses the entry, or returns an invalid response.
pub(crate) async fn log_envelope(
    service: &ServiceClient,
    log: &Log,
    by: By<'_>,
    envelope: &DsseEnvelope,
) -> Result<Logged, Error> {
    match log.version {
        Version::V1 => {
            dsse(service, &log.url, by, envelope).await.map(|entry| Logged::Entry(Box::new(entry)))
        }
        Version::V2 => {
            let signature = envelope.signature.sig.as_bytes();
            log_message(service, &log.url, by, &envelope.pae(), signature).await
        }
    }
}

/// How often to look for a checkpoint that includes a new entry.
const MAX_CHECKPOINT_READS: usize = 8;
/// The time between two reads of the checkpoint. rekor-tiles signs a checkpoint every ten seconds.
const CHECKPOINT_READ_INTERVAL: Duration = Duration::from_secs(2);

/// Reads an entry of a Rekor v2 from the log's tiles, in the form in which the log returns new entries. `id` returns the
/// ID of the log that a checkpoint names.
///
/// # Errors
/// When the log cannot be read at this URL.
pub(crate) async fn find(
    service: &ServiceClient,
    base: &Url,
    index: u64,
    id: impl Fn(&Checkpoint) -> Option<LogId>,
) -> Result<TransparencyLogEntry, Error> {
    let reader = Reader::of(service, base, true)?;
    let odd = |why: &str| {
        ServiceFailureKind::Malformed
            .to_error(format!("cannot read the entry {index} of the log {base}: {why}"))
    };
    for read in 0..MAX_CHECKPOINT_READS {
        if read > 0 {
            tokio::time::sleep(CHECKPOINT_READ_INTERVAL.min(service.time_left())).await;
        }
        let shown = reader.trees().await?.pop().ok_or_else(|| odd("the log has no tree"))?;
        let checkpoint = Checkpoint::from_text(&shown.checkpoint)
            .map_err(|error| odd("the checkpoint is malformed").caused_by(error))?;
        let size = checkpoint.tree_size();
        if size <= index {
            continue;
        }
        let id = id(&checkpoint).ok_or_else(|| odd("the checkpoint is of another log"))?;
        let found = reader.included(&shown, index, size).await?;
        let hashes: Vec<String> = found.hashes.iter().map(|hash| STANDARD.encode(hash.as_bytes())).collect();
        let entry = json!({
            "logIndex": index.to_string(),
            "logId": id,
            "kindVersion": KindVersion::HashedRekordV002,
            "inclusionProof": {
                "logIndex": index.to_string(),
                "rootHash": STANDARD.encode(checkpoint.root_hash().as_bytes()),
                "treeSize": size.to_string(),
                "hashes": hashes,
                "checkpoint": { "envelope": shown.checkpoint },
            },
            "canonicalizedBody": STANDARD.encode(found.entry),
        });
        return serde_json::from_value(entry).map_err(|error| odd("the entry is malformed").caused_by(error));
    }
    Err(odd("no checkpoint includes the entry"))
}

/// Logs a signature over `message` in a Rekor v2.
pub(crate) async fn log_message(
    service: &ServiceClient,
    base: &Url,
    by: By<'_>,
    message: &[u8],
    signature: &[u8],
) -> Result<Logged, Error> {
    let url = join_url(base, "api/v2/log/entries")?;
    let (digest, details) = (sha256(message), RekorV2KeyDetails::PkixEcdsaP256Sha256);
    let signature = &SignatureBytes::from_bytes(signature);
    let request = match by {
        By::Key(key) => {
            HashedRekordV2::new_with_public_key(&digest, signature, &DerPublicKey::new(key.to_der()), details)
        }
        By::Certificate(der) => {
            let certificate = DerCertificate::new(der.to_vec());
            HashedRekordV2::new_with_certificate(&digest, signature, &certificate, details)
        }
    };
    let answer = post(service, &url, &request).await?;
    match answer.status {
        200 | 201 => {}
        409 => return Ok(Logged::Known(answer.log_index)),
        404 => {
            return Err(unexpected_response_error(&url, 404, &answer.bytes)
                .hint("if this is a Rekor v1, use `--rekor-version 1`"));
        }
        405 => {
            return Err(unexpected_response_error(&url, 405, &answer.bytes).hint(
                "the log accepts no new entries: use the log that replaces it, or leave out `--rekor-url` to use the \
                 log that the trusted instance publishes",
            ));
        }
        status => return Err(unexpected_response_error(&url, status, &answer.bytes)),
    }
    serde_json::from_slice(&answer.bytes)
        .map(|entry| Logged::Entry(Box::new(entry)))
        .map_err(|error| unexpected_response_error(&url, answer.status, &answer.bytes).caused_by(error))
}

async fn dsse(
    service: &ServiceClient,
    base: &Url,
    by: By<'_>,
    envelope: &DsseEnvelope,
) -> Result<TransparencyLogEntry, Error> {
    let url = join_url(base, "api/v1/log/entries")?;
    let verifier = match by {
        By::Key(key) => key.to_pem(),
        // Verifiers compare the PEM text, and expect LF line endings.
        By::Certificate(der) => DerCertificate::new(der.to_vec()).to_pem().replace("\r\n", "\n"),
    };
    let unwritten = |error| Error::undecided("cannot write the log request").caused_by(error);
    let request = json!({
        "apiVersion": "0.0.1",
        "kind": "dsse",
        "spec": {"proposedContent": {
            "envelope": serde_json::to_string(envelope).map_err(unwritten)?,
            "verifiers": [STANDARD.encode(verifier)],
        }},
    });
    let mut answer = post(service, &url, &request).await?;
    if answer.status == 409 {
        // Use only the entry ID from `Location`, so that the request cannot go to another host.
        let name = answer.location.as_deref().and_then(|location| location.rsplit('/').next());
        let name =
            name.filter(|name| matches!(name.len(), 64 | 80) && name.bytes().all(|b| b.is_ascii_hexdigit()));
        let name = name.ok_or_else(|| unexpected_response_error(&url, answer.status, &answer.bytes))?;
        answer = service.get_json(&join_url(&url, name)?, None).await?;
    }
    let odd = || unexpected_response_error(&url, answer.status, &answer.bytes);
    if !matches!(answer.status, 200 | 201) {
        return Err(odd());
    }
    // The answer is an object with one member: the entry, under its id.
    let entries: HashMap<String, LogEntry> =
        serde_json::from_slice(&answer.bytes).map_err(|error| odd().caused_by(error))?;
    let mut entries = entries.into_values();
    match (entries.next(), entries.next()) {
        (Some(entry), None) => {
            entry.to_bundle_entry(KindVersion::DsseV001).map_err(|error| odd().caused_by(error))
        }
        _ => Err(odd()),
    }
}

async fn post(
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
