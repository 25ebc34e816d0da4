//! Private keys, and requests to the servers of `quorate-bed`.
//!
//! The real clients are in `quorate-clients`, which depends on this crate.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use quorate_bed::{Fulcio, RekorV1, RekorV2, Tsa, client};
use quorate_types::oci::Digest;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use sigstore_types::DerCertificate;
use url::{Position, Url};

use crate::attestation::{AcceptedSigner, PublicKey};

pub(super) struct KeyPair {
    private: PrivateKey,
    public: PublicKey,
}

enum PrivateKey {
    P256(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl KeyPair {
    /// Generates a P-256 key.
    pub(super) fn generate() -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_ASN1_SIGNING, SystemRandom::new());
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap();
        let public = PublicKey::from_p256_point(pair.public_key().as_ref()).unwrap();
        Self { private: PrivateKey::P256(pair), public }
    }

    pub(super) fn generate_ed25519() -> Self {
        let pkcs8 = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        let pair = Ed25519KeyPair::from_pkcs8(pkcs8.as_ref()).unwrap();
        let public = PublicKey::from_ed25519(pair.public_key().as_ref()).unwrap();
        Self { private: PrivateKey::Ed25519(pair), public }
    }

    pub(super) fn public(&self) -> &PublicKey {
        &self.public
    }

    /// The key as a signer that a policy accepts.
    pub(super) fn accepted(&self) -> AcceptedSigner {
        AcceptedSigner::Key(self.public.clone())
    }

    pub(super) fn sign(&self, message: &[u8]) -> Vec<u8> {
        match &self.private {
            PrivateKey::P256(pair) => pair.sign(&SystemRandom::new(), message).unwrap().as_ref().to_vec(),
            PrivateKey::Ed25519(pair) => pair.sign(message).as_ref().to_vec(),
        }
    }
}

/// Verifiers compare the PEM text in an entry of Rekor v1, and expect LF line endings.
pub(super) fn certificate_to_pem(der: &[u8]) -> String {
    DerCertificate::new(der.to_vec()).to_pem().replace("\r\n", "\n")
}

/// A certificate for `key`, in DER. `proof` is the key's signature over the subject of the OIDC token.
pub(super) fn fetch_certificate(fulcio: &Fulcio, token: &str, key: &PublicKey, proof: &[u8]) -> Vec<u8> {
    let request = json!({
        "credentials": {"oidcIdentityToken": token},
        "publicKeyRequest": {
            "publicKey": {"algorithm": "ECDSA", "content": key.to_pem()},
            "proofOfPossession": STANDARD.encode(proof),
        },
    });
    let response = post_json(&format!("{}/api/v2/signingCert", fulcio.url()), &request);
    let pem = response["signedCertificateEmbeddedSct"]["chain"]["certificates"][0].as_str().unwrap();
    DerCertificate::from_pem(pem).unwrap().as_bytes().to_vec()
}

/// A `TimeStampResp` over `signature`, in DER.
pub(super) fn fetch_timestamp(tsa: &Tsa, signature: &[u8]) -> Vec<u8> {
    // A `TimeStampReq` (RFC 3161, section 2.4.1): version 1, the SHA-256, and `certReq TRUE`.
    let hash = Digest::of(signature).to_hex();
    let request = format!("30390201013031300d060960864801650304020105000420{hash}0101ff");
    post(&tsa.url(), "application/timestamp-query", &HEXLOWER.decode(request.as_bytes()).unwrap())
}

/// Logs a signature with the certificate, or else with the key. Returns the entry.
pub(super) fn log_in_rekor_v2(
    log: &RekorV2,
    key: &PublicKey,
    certificate: Option<&[u8]>,
    message: &[u8],
    signature: &[u8],
) -> Value {
    let (field, der) =
        certificate.map_or(("publicKey", key.to_der()), |der| ("x509Certificate", der.to_vec()));
    let verifier =
        json!({"keyDetails": "PKIX_ECDSA_P256_SHA_256", field: {"rawBytes": STANDARD.encode(der)}});
    log_with_verifier(log, &verifier, message, signature)
}

/// Logs a signature in a Rekor v2, with this description of its signer. Returns the entry.
pub(super) fn log_with_verifier(log: &RekorV2, verifier: &Value, message: &[u8], signature: &[u8]) -> Value {
    let request = json!({"hashedRekordRequestV002": {
        "digest": STANDARD.encode(Digest::of(message).as_bytes()),
        "signature": {"content": STANDARD.encode(signature), "verifier": verifier},
    }});
    let entry = post_json(&format!("{}/api/v2/log/entries", log.url()), &request);
    // The log also returns the empty fields, which a bundle omits.
    json!(serde_json::from_value::<sigstore_types::TransparencyLogEntry>(entry).unwrap())
}

/// Logs an envelope with the key or certificate in `pem`. Returns the entry of the type `dsse`.
pub(super) fn log_as_dsse(log: &RekorV1, envelope: &Value, pem: &str) -> Value {
    let content = json!({"envelope": envelope.to_string(), "verifiers": [STANDARD.encode(pem)]});
    log_in_rekor_v1(log, "dsse", "0.0.1", &json!({"proposedContent": content}))
}

/// Logs an envelope with the key or certificate in `pem`. Returns the entry of the type `intoto`.
pub(super) fn log_as_intoto(log: &RekorV1, envelope: &Value, pem: &str) -> Value {
    let encode_again = |text: &Value| STANDARD.encode(text.as_str().unwrap());
    let envelope = json!({
        "payload": encode_again(&envelope["payload"]),
        "payloadType": envelope["payloadType"],
        "signatures": [{"sig": encode_again(&envelope["signatures"][0]["sig"]), "publicKey": STANDARD.encode(pem)}],
    });
    log_in_rekor_v1(log, "intoto", "0.0.2", &json!({"content": {"envelope": envelope}}))
}

fn log_in_rekor_v1(log: &RekorV1, kind: &str, version: &str, spec: &Value) -> Value {
    let request = json!({"apiVersion": version, "kind": kind, "spec": spec});
    let response = post_json(&format!("{}/api/v1/log/entries", log.url()), &request);
    let entry = response.as_object().unwrap().values().next().unwrap();
    let proof = &entry["verification"]["inclusionProof"];

    // The API has hex and numbers. A bundle has base64 and strings.
    let to_base64 = |hex: &Value| STANDARD.encode(HEXLOWER.decode(hex.as_str().unwrap().as_bytes()).unwrap());
    let hashes: Vec<String> = proof["hashes"].as_array().unwrap().iter().map(to_base64).collect();
    json!({
        "logIndex": entry["logIndex"].to_string(),
        "logId": {"keyId": to_base64(&entry["logID"])},
        "kindVersion": {"kind": kind, "version": version},
        "integratedTime": entry["integratedTime"].to_string(),
        "inclusionPromise": {"signedEntryTimestamp": entry["verification"]["signedEntryTimestamp"]},
        "inclusionProof": {
            "logIndex": proof["logIndex"].to_string(),
            "rootHash": to_base64(&proof["rootHash"]),
            "treeSize": proof["treeSize"].to_string(),
            "hashes": hashes,
            "checkpoint": {"envelope": proof["checkpoint"]},
        },
        "canonicalizedBody": entry["body"],
    })
}

fn post_json(url: &str, request: &Value) -> Value {
    serde_json::from_slice(&post(url, "application/json", request.to_string().as_bytes())).unwrap()
}

fn post(url: &str, content_type: &str, body: &[u8]) -> Vec<u8> {
    let url: Url = url.parse().unwrap();
    let host = &url[Position::BeforeHost..Position::AfterPort];
    let response = client::send(host, "POST", url.path(), &[("Content-Type", content_type)], body).unwrap();
    assert!(matches!(response.status, 200 | 201), "{url}: {}", String::from_utf8_lossy(&response.body));
    response.body
}
