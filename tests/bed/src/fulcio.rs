//! Fulcio: a certificate authority for identities from OpenID Connect tokens.

mod certificate;
mod identity;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
pub(crate) use certificate::FulcioAuthority;
use der::{Decode, Encode};
use http::{Method, Response, StatusCode};
use identity::Identity;
use p256::ecdsa::signature::Verifier;
use p256::ecdsa::{Signature, VerifyingKey};
use p256::pkcs8::{DecodePublicKey, EncodePublicKey};
use serde::Deserialize;
use serde_json::{Value, json};
use x509_cert::request::CertReq;

use crate::authority::to_pem;
use crate::issuer::{self, Issuer};
use crate::server::typed_response;
use crate::service::{self, Serve, Service};

/// The lifetime of Fulcio's certificates.
const LIFETIME: Duration = Duration::from_secs(600);

/// A certificate authority that behaves like Fulcio 1.8, with a certificate transparency log. It checks the
/// token and the proof of possession. Certificates contain the identity, the claims, and a timestamp of the
/// log.
pub type Fulcio = Service<FulcioState>;

pub struct FulcioState {
    name: String,
    authority: FulcioAuthority,
    issuers: Vec<Arc<issuer::IssuerState>>,
    misissue: Mutex<Option<CertificateFault>>,
    lifetime: Mutex<Duration>,
    fixed_key: Mutex<Option<Vec<u8>>>,
}

/// A fault in the certificates that a [`Fulcio`] issues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateFault {
    /// The certificate has another key than the request.
    OtherKey,
    /// The certificate names another identity than the token.
    OtherIdentity,
    /// The certificate names another issuer than the token.
    OtherIssuer,
    /// An untrusted authority signs the certificate.
    OtherAuthority,
    /// An untrusted log signs the certificate's timestamp.
    OtherLog,
    /// The certificate has no log timestamp.
    NoTimestamp,
    /// The certificate has no log timestamp, and the response states that there is no certificate transparency log.
    NoLog,
    /// The certificate expired 30 days ago.
    Expired,
    /// The certificate is not for code signing.
    OtherUse,
}

impl Fulcio {
    /// Starts an authority that accepts tokens of these issuers.
    pub fn start(issuers: &[&Issuer]) -> Fulcio {
        let name = service::unique_name("fulcio");
        Service::spawn(FulcioState {
            authority: FulcioAuthority::generate(&name),
            name,
            issuers: issuers.iter().map(|issuer| issuer.state.clone()).collect(),
            misissue: Mutex::default(),
            lifetime: Mutex::new(LIFETIME),
            fixed_key: Mutex::default(),
        })
    }

    /// Sets the fault of further certificates.
    pub fn set_certificate_fault(&self, fault: Option<CertificateFault>) {
        *self.state.misissue.lock().expect("no certificate panics") = fault;
    }

    /// Issues further certificates for this key, in DER, which can have a type that requests cannot have.
    pub fn certify_only(&self, key: Vec<u8>) {
        *self.state.fixed_key.lock().expect("no certificate panics") = Some(key);
    }

    /// Sets the lifetime of further certificates.
    pub fn set_lifetime(&self, lifetime: Duration) {
        *self.state.lifetime.lock().expect("no certificate panics") = lifetime;
    }

    pub(crate) fn name(&self) -> &str {
        &self.state.name
    }

    pub(crate) fn authority(&self) -> &FulcioAuthority {
        &self.state.authority
    }
}

/// Generates an authority for a real Fulcio server, in PEM: the intermediate certificate, the root
/// certificate, and the private key (PKCS #8).
pub fn fulcio_authority(name: &str) -> [String; 3] {
    let authority = FulcioAuthority::generate(name);
    let [certificate, root] = authority.chain().map(|der| to_pem("CERTIFICATE", &der));
    [certificate, root, to_pem("PRIVATE KEY", &authority.key())]
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CertificateRequest {
    credentials: Option<Credentials>,
    public_key_request: Option<PublicKeyRequest>,
    /// Base64 of a PKCS #10 request in PEM, which replaces `public_key_request`.
    certificate_signing_request: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Credentials {
    oidc_identity_token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublicKeyRequest {
    public_key: PublicKey,
    proof_of_possession: String,
}

#[derive(Deserialize)]
struct PublicKey {
    content: String,
}

impl PublicKeyRequest {
    /// The requested key, if the proof of possession is valid.
    fn verify_possession(&self, challenge: &str) -> Result<VerifyingKey, String> {
        let key = parse_public_key(&self.public_key.content)
            .ok_or("The public key supplied in the request could not be parsed")?;
        STANDARD
            .decode(&self.proof_of_possession)
            .ok()
            .and_then(|proof| Signature::from_der(&proof).ok())
            .and_then(|proof| key.verify(challenge.as_bytes(), &proof).ok())
            .ok_or("The signature supplied in the request could not be verified")?;
        Ok(key)
    }
}

/// The key in a certificate signing request, if the request is signed with it.
fn key_of_request(base64: &str) -> Option<VerifyingKey> {
    let pem = String::from_utf8(STANDARD.decode(base64).ok()?).ok()?;
    let request = CertReq::from_der(&from_pem(&pem)?.1).ok()?;
    let key = VerifyingKey::from_public_key_der(&request.info.public_key.to_der().ok()?).ok()?;
    let signature = Signature::from_der(request.signature.as_bytes()?).ok()?;
    key.verify(&request.info.to_der().ok()?, &signature).ok()?;
    Some(key)
}

impl Serve for FulcioState {
    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        let ok = |value: Value| typed_response(StatusCode::OK, "application/json", value.to_string());
        match (request.method(), request.uri().path()) {
            (&Method::POST, "/api/v2/signingCert") => match self.issue(request) {
                Ok(chain) => {
                    let has_log = *self.misissue.lock().expect("no certificate panics")
                        != Some(CertificateFault::NoLog);
                    let name =
                        if has_log { "signedCertificateEmbeddedSct" } else { "signedCertificateDetachedSct" };
                    ok(json!({ name: {"chain": {"certificates": chain}} }))
                }
                Err(message) => {
                    let body = json!({"code": 3, "message": message, "details": []});
                    typed_response(StatusCode::BAD_REQUEST, "application/json", body.to_string())
                }
            },
            (&Method::GET, "/api/v2/trustBundle") => ok(
                json!({"chains": [{"certificates": self.authority.chain().map(|der| to_pem("CERTIFICATE", &der))}]}),
            ),
            (&Method::GET, "/api/v2/configuration") => ok(json!({
                "issuers": self.issuers.iter().map(|issuer| json!({
                    "issuerUrl": issuer.name(),
                    "audience": "sigstore",
                    "challengeClaim": "sub",
                    "issuerType": "ci-provider",
                })).collect::<Vec<_>>(),
            })),
            _ => typed_response(
                StatusCode::NOT_FOUND,
                "application/json",
                "{\"code\":5,\"message\":\"Not Found\"}",
            ),
        }
    }
}

impl FulcioState {
    /// Issues a certificate. Returns it with its chain, in PEM.
    fn issue(&self, http: &http::Request<Bytes>) -> Result<Vec<String>, String> {
        let request: CertificateRequest =
            serde_json::from_slice(http.body()).map_err(|error| format!("invalid request: {error}"))?;
        let bearer = || http.headers().get("authorization")?.to_str().ok()?.strip_prefix("Bearer ");
        let token = request.credentials.as_ref().map(|credentials| &*credentials.oidc_identity_token);
        let token = token.or_else(bearer).ok_or("There is no identity token")?;
        let issuer = self.find_issuer(token)?;
        let claims = issuer
            .verify_token(token)
            .map_err(|why| format!("There was an error processing the identity token: {why}"))?;
        let mut identity = Identity::from_claims(&claims)?;

        let mut key = match (&request.public_key_request, &request.certificate_signing_request) {
            (Some(request), None) => request.verify_possession(&identity.challenge)?,
            (None, Some(request)) => key_of_request(request)
                .ok_or("The certificate signing request could not be parsed or verified")?,
            _ => return Err("There must be one of public key and certificate signing request".to_owned()),
        };
        let misissue = *self.misissue.lock().expect("no certificate panics");
        match misissue {
            Some(CertificateFault::OtherKey) => key = *certificate::new_key().verifying_key(),
            Some(CertificateFault::OtherIdentity) => {
                identity = Identity::from_claims(&issuer::github_job(
                    "evil/app",
                    "build.yml",
                    "refs/heads/main",
                    "00",
                ))?
                .issued_by(issuer.name());
            }
            Some(CertificateFault::OtherIssuer) => identity = identity.issued_by("https://issuer.evil.test"),
            _ => {}
        }
        let fixed_key = self.fixed_key.lock().expect("no certificate panics").clone();
        let key = fixed_key
            .unwrap_or_else(|| key.to_public_key_der().expect("a P-256 key has a DER form").into_vec());
        let lifetime = *self.lifetime.lock().expect("no certificate panics");
        let leaf = self.authority.issue(&key, &identity, lifetime, misissue);
        let leaf = leaf.to_der().expect("a certificate has a DER form");
        let chain = self.authority.chain();
        Ok([leaf].iter().chain(&chain).map(|der| to_pem("CERTIFICATE", der)).collect())
    }

    /// The accepted issuer that a token names.
    fn find_issuer(&self, token: &str) -> Result<&issuer::IssuerState, String> {
        let claims = token.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
        let claims: Option<Value> = claims.and_then(|json| serde_json::from_slice(&json).ok());
        let named = claims.as_ref().and_then(|claims| claims["iss"].as_str()).unwrap_or_default();
        self.issuers.iter().find(|issuer| issuer.name() == named).map(AsRef::as_ref).ok_or_else(|| {
            format!("There was an error processing the identity token: unsupported issuer: {named}")
        })
    }
}

/// The label and the content of a PEM block.
pub(crate) fn from_pem(text: &str) -> Option<(&str, Vec<u8>)> {
    let (label, rest) = text.trim().strip_prefix("-----BEGIN ")?.split_once("-----")?;
    let (base64, _) = rest.split_once("-----END ")?;
    let base64: String = base64.split_ascii_whitespace().collect();
    Some((label, STANDARD.decode(base64).ok()?))
}

/// The public key in a PEM block with a certificate or a public key.
pub(crate) fn parse_public_key(pem: &str) -> Option<VerifyingKey> {
    let der = match from_pem(pem)? {
        ("CERTIFICATE", der) => x509_cert::Certificate::from_der(&der)
            .ok()?
            .tbs_certificate()
            .subject_public_key_info()
            .to_der()
            .ok()?,
        ("PUBLIC KEY", der) => der,
        _ => return None,
    };
    VerifyingKey::from_public_key_der(&der).ok()
}
