//! Extracts the signed digest and the signers from a log entry.
//!
//! `monitor` finds signatures with this parser, so the verifier only counts a vote whose entry it reads correctly.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::oci::Digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sigstore_types::{DerCertificate, DerPublicKey};

/// The digest by which a log entry identifies the signed data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SignedDigest {
    /// The SHA-256 of the signed bytes. For an envelope, these are its PAE.
    Message(Digest),
    /// The SHA-256 of the statement in the envelope.
    Statement(Digest),
}

/// The signer of a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogEntrySigner {
    /// A public key, as a `SubjectPublicKeyInfo` in DER.
    Key(Vec<u8>),
    /// A certificate, in DER.
    Certificate(Vec<u8>),
}

/// Parses a log entry. `None` if it is malformed, or its kind cannot contain a vote.
pub fn parse_log_entry(entry: &[u8]) -> Option<(SignedDigest, Vec<LogEntrySigner>)> {
    let body: Value = serde_json::from_slice(entry).ok()?;
    let spec = &body["spec"];
    let kind = (body["kind"].as_str()?, body["apiVersion"].as_str()?);

    let (signed, signers): (_, Vec<Option<LogEntrySigner>>) = match kind {
        ("hashedrekord", "0.0.2") => {
            let entry = &spec["hashedRekordV002"];
            (
                SignedDigest::Message(parse_base64_digest(&entry["data"]["digest"])?),
                vec![parse_rekor_v2_signer(&entry["signature"])],
            )
        }
        ("dsse", "0.0.2") => {
            let entry = &spec["dsseV002"];
            let signatures = entry["signatures"].as_array()?;
            (
                SignedDigest::Statement(parse_base64_digest(&entry["payloadHash"]["digest"])?),
                signatures.iter().map(parse_rekor_v2_signer).collect(),
            )
        }
        ("hashedrekord", "0.0.1") => {
            let digest = parse_hex_digest(&spec["data"]["hash"])?;
            (
                SignedDigest::Message(digest),
                vec![parse_rekor_v1_signer(&spec["signature"]["publicKey"]["content"])],
            )
        }
        ("dsse", "0.0.1") => {
            let signatures = spec["signatures"].as_array()?;
            let signers = signatures.iter().map(|signature| parse_rekor_v1_signer(&signature["verifier"]));
            (SignedDigest::Statement(parse_hex_digest(&spec["payloadHash"])?), signers.collect())
        }
        ("intoto", "0.0.2") => {
            let content = &spec["content"];
            let signatures = content["envelope"]["signatures"].as_array()?;
            let signers = signatures.iter().map(|signature| parse_rekor_v1_signer(&signature["publicKey"]));
            (SignedDigest::Statement(parse_hex_digest(&content["payloadHash"])?), signers.collect())
        }
        _ => return None,
    };

    Some((signed, signers.into_iter().flatten().collect()))
}

fn parse_base64_digest(digest: &Value) -> Option<Digest> {
    Some(Digest::from_bytes(STANDARD.decode(digest.as_str()?).ok()?.try_into().ok()?))
}

fn parse_hex_digest(hash: &Value) -> Option<Digest> {
    Digest::from_hex(hash["value"].as_str()?).ok()
}

/// The signer of a Rekor v2 signature.
fn parse_rekor_v2_signer(signature: &Value) -> Option<LogEntrySigner> {
    let verifier = &signature["verifier"];
    let raw = |name: &str| STANDARD.decode(verifier[name]["rawBytes"].as_str()?).ok();
    raw("x509Certificate")
        .map(LogEntrySigner::Certificate)
        .or_else(|| raw("publicKey").map(LogEntrySigner::Key))
}

/// The signer in a Rekor v1 verifier, which is base64 of PEM.
fn parse_rekor_v1_signer(verifier: &Value) -> Option<LogEntrySigner> {
    let pem = String::from_utf8(STANDARD.decode(verifier.as_str()?).ok()?).ok()?;
    match DerCertificate::from_pem(&pem) {
        Ok(certificate) => Some(LogEntrySigner::Certificate(certificate.as_bytes().to_vec())),
        Err(_) => Some(LogEntrySigner::Key(DerPublicKey::from_pem(&pem).ok()?.as_bytes().to_vec())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Entries of Rekor v2 and v1, with the expected results.
    fn sample_entries() -> Vec<(Value, SignedDigest, LogEntrySigner)> {
        let (digest, key) = (Digest::of(b"signed"), b"key".to_vec());
        let [raw, hash] = [STANDARD.encode(&key), STANDARD.encode(digest.as_bytes())];
        let value = json!({ "algorithm": "sha256", "value": digest.to_hex() });
        let pem = STANDARD.encode(DerPublicKey::new(key.clone()).to_pem());
        let verifier = json!({ "content": "", "verifier": { "publicKey": { "rawBytes": raw } } });
        let certified = json!({ "content": "", "verifier": { "x509Certificate": { "rawBytes": raw } } });
        let entry = |kind: &str, version: &str, spec: Value| json!({ "kind": kind, "apiVersion": version, "spec": spec });
        let data = json!({ "algorithm": "SHA2_256", "digest": hash });
        let (message, statement) = (SignedDigest::Message(digest), SignedDigest::Statement(digest));
        let signer = LogEntrySigner::Key(key.clone());
        vec![
            (
                entry(
                    "hashedrekord",
                    "0.0.2",
                    json!({ "hashedRekordV002": { "data": data, "signature": verifier } }),
                ),
                message,
                signer.clone(),
            ),
            (
                entry(
                    "dsse",
                    "0.0.2",
                    json!({ "dsseV002": { "payloadHash": data, "signatures": [certified] } }),
                ),
                statement,
                LogEntrySigner::Certificate(key),
            ),
            (
                entry(
                    "hashedrekord",
                    "0.0.1",
                    json!({ "data": { "hash": value }, "signature": { "publicKey": { "content": pem } } }),
                ),
                message,
                signer.clone(),
            ),
            (
                entry("dsse", "0.0.1", json!({ "payloadHash": value, "signatures": [{ "verifier": pem }] })),
                statement,
                signer.clone(),
            ),
            (
                entry(
                    "intoto",
                    "0.0.2",
                    json!({ "content": { "payloadHash": value, "envelope": { "signatures": [{ "publicKey": pem }] } } }),
                ),
                statement,
                signer,
            ),
        ]
    }

    #[test]
    fn entries_that_can_contain_votes_are_parsed_and_others_are_skipped() {
        for (entry, signed, signer) in sample_entries() {
            let text = entry.to_string();
            assert_eq!(parse_log_entry(text.as_bytes()), Some((signed, vec![signer])), "{text}");
            // Entries are untrusted: truncate them, and flip single bits.
            for at in 0..text.len() {
                parse_log_entry(&text.as_bytes()[..at]);
                let mut corrupted = text.clone().into_bytes();
                corrupted[at] ^= 1 << (at % 8);
                if let Some((read, by)) = parse_log_entry(&corrupted) {
                    assert!(by.len() <= 1, "{read:?}");
                }
            }
            assert_eq!(parse_log_entry(text.replace("0.0.", "9.0.").as_bytes()), None);
        }
        assert_eq!(parse_log_entry(br#"{"kind":"rekord","apiVersion":"0.0.1","spec":{}}"#), None);
    }
}
