//! Fulcio: a certificate for a key of this run, in exchange for an identity token
//! (sigstore/fulcio, `fulcio.proto`, API v2).

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_verify::attestation::CertificateIdentity;
use serde::Deserialize;
use serde_json::json;
use sigstore_crypto::parse_certificate_info;
use sigstore_types::DerCertificate;
use tokio::sync::Mutex;
use url::Url;

use super::oidc::{DEFAULT_AUDIENCE, IdentityToken, IdentityTokenSource};
use super::signer::KeyPair;
use crate::http::service::{
    RequestBody, ServiceClient, ServiceFailureKind, join_url, unexpected_response_error,
};

/// A certificate with less remaining lifetime is replaced, because signatures must be logged before it
/// expires.
const MIN_CERTIFICATE_LIFETIME: SignedDuration = SignedDuration::from_secs(60);
/// An error that repeats this many consecutive bytes of the token is hidden.
const LEAKED_TOKEN_BYTES: usize = 16;
/// The allowed difference between the clocks of this machine and Fulcio.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// A keyless signer. Each run generates a key and requests a certificate for it.
pub struct KeylessSigner {
    fulcio_url: Url,
    token_source: IdentityTokenSource,
    audience: String,
    current: Mutex<Option<Arc<CertifiedKey>>>,
}

/// An ephemeral key and its certificate.
pub struct CertifiedKey {
    /// The key. It never leaves this process.
    pub pair: KeyPair,
    /// The certificate, in DER.
    pub certificate: Vec<u8>,
    /// The identity in the certificate.
    pub identity: CertificateIdentity,
    /// Whether the certificate has a timestamp of a certificate transparency log (SCT).
    pub has_embedded_sct: bool,
    not_after: Timestamp,
}

impl KeylessSigner {
    /// Creates the signer without sending a request.
    pub fn new(fulcio_url: Url, token_source: IdentityTokenSource) -> Self {
        Self { fulcio_url, token_source, audience: DEFAULT_AUDIENCE.to_owned(), current: Mutex::default() }
    }

    /// Sets the audience of the tokens. The default is `sigstore`.
    #[must_use]
    pub fn with_audience(self, audience: &str) -> Self {
        Self { audience: audience.to_owned(), ..self }
    }

    /// Returns a certified key, which the signatures of a run share. Requests a new certificate if the
    /// current one is `spent` or expires within a minute.
    ///
    /// # Errors
    /// When there is no token, or Fulcio returns no valid certificate.
    pub async fn obtain_certified_key(
        &self,
        service: &ServiceClient,
        spent: Option<&Arc<CertifiedKey>>,
    ) -> Result<Arc<CertifiedKey>, Error> {
        let mut current = self.current.lock().await;
        if let Some(certified) = current.as_ref()
            && spent.is_none_or(|spent| !Arc::ptr_eq(spent, certified))
            && certified.not_after.duration_since(clock::now()) > MIN_CERTIFICATE_LIFETIME
        {
            return Ok(certified.clone());
        }

        let token = self.token_source.obtain_token(service, &self.audience).await?;
        let certified = Arc::new(request_certificate(service, &self.fulcio_url, &token).await?);
        *current = Some(certified.clone());
        Ok(certified)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawSigningCertificate {
    signed_certificate_embedded_sct: Option<RawSignedCertificate>,
    /// The response of a Fulcio without a certificate transparency log.
    signed_certificate_detached_sct: Option<RawSignedCertificate>,
}

#[derive(Deserialize)]
struct RawSignedCertificate {
    chain: RawCertificateChain,
}

#[derive(Deserialize)]
struct RawCertificateChain {
    certificates: Vec<String>,
}

/// Generates a key and requests a certificate for it.
///
/// Checks the key, the identity and the validity period of the certificate. The chain and the SCT are
/// verified later, with the bundle.
async fn request_certificate(
    service: &ServiceClient,
    fulcio: &Url,
    token: &IdentityToken,
) -> Result<CertifiedKey, Error> {
    let (pair, _) = KeyPair::generate()?;
    let proof = pair.sign(token.challenge().as_bytes())?;
    let request = json!({
        "credentials": {"oidcIdentityToken": token.expose()},
        "publicKeyRequest": {
            "publicKey": {"algorithm": "ECDSA", "content": pair.public().to_pem()},
            "proofOfPossession": STANDARD.encode(proof),
        },
    });

    let url = join_url(fulcio, "api/v2/signingCert")?;
    let bytes = request.to_string().into_bytes();
    let body = RequestBody { content_type: "application/json", accept: "application/json", bytes };
    let response =
        service.post(&url, &body).await.map_err(|error| redact_token_in_error(token, &url, error))?;
    if !matches!(response.status, 200 | 201) {
        let issuer = token.issuer();
        return Err(redact_token_in_error(token, &url, unexpected_response_error(&url, response.status, &response.bytes)).hint(format!(
            "the token is from the issuer `{issuer}`; if this Fulcio does not know it, `--key FILE` signs with a key"
        )));
    }

    parse_certified_key(&response.bytes, pair, fulcio, token)
}

/// Parses Fulcio's response, and checks the key, the identity and the validity period of the certificate.
fn parse_certified_key(
    response: &[u8],
    pair: KeyPair,
    fulcio: &Url,
    token: &IdentityToken,
) -> Result<CertifiedKey, Error> {
    let unusable = |why: String| {
        ServiceFailureKind::Malformed
            .to_error(format!("the certificate from {fulcio} cannot be used: {why}"))
            .hint("ask the operator of this Fulcio; `--key FILE` signs with a key")
    };

    let issued: RawSigningCertificate =
        serde_json::from_slice(response).map_err(|_| unusable("the answer has no certificate".to_owned()))?;
    let has_embedded_sct = issued.signed_certificate_embedded_sct.is_some();
    let chain = issued.signed_certificate_embedded_sct.or(issued.signed_certificate_detached_sct);
    let pem = chain.and_then(|issued| issued.chain.certificates.into_iter().next());
    let pem = pem.ok_or_else(|| unusable("the answer has no certificate".to_owned()))?;
    let certificate = DerCertificate::from_pem(&pem).map_err(|error| unusable(error.to_string()))?;

    let info = parse_certificate_info(&certificate).map_err(|error| unusable(error.to_string()))?;
    if info.public_key.as_bytes() != pair.public().to_der() {
        return Err(unusable("it is for another key".to_owned()));
    }

    let identity = CertificateIdentity::from_der(certificate.as_bytes())
        .map_err(|(reason, detail)| unusable(format!("{detail} ({})", reason.code())))?;
    if !token.matches_identity(&identity) {
        return Err(unusable(format!("it names {identity}, and not the bearer of the token")));
    }

    let now = clock::now();
    if now.duration_since(info.not_after) > MAX_CLOCK_SKEW
        || info.not_before.duration_since(now) > MAX_CLOCK_SKEW
    {
        let start = info.not_before;
        let end = info.not_after;
        return Err(unusable(format!("it is valid from {start} to {end}, and it is {now}")));
    }

    let certificate = certificate.as_bytes().to_vec();
    let not_after = info.not_after;
    Ok(CertifiedKey { pair, certificate, identity, has_embedded_sct, not_after })
}

/// Replaces an error that contains a part of the token.
fn redact_token_in_error(token: &IdentityToken, url: &Url, error: Error) -> Error {
    let message = error.to_string();
    let token = token.expose().as_bytes();
    let has_token = message
        .as_bytes()
        .windows(LEAKED_TOKEN_BYTES)
        .any(|part| token.windows(LEAKED_TOKEN_BYTES).any(|other| other == part));
    if has_token {
        return Error::undecided(format!(
            "{url} refused the request; the response is not shown because it contains the token"
        ));
    }

    error
}
