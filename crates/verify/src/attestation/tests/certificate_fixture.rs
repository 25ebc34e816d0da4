//! A CI job with certificates, and the servers that log and timestamp its signatures.

use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, RekorV1, RekorV2, Tsa, keyless_root};
use serde_json::{Value, json};

use super::outcomes::TestTrust;
use super::samples::commit;
use super::signing::{self, KeyPair};
use crate::attestation::signer::SanPattern;
use crate::attestation::{AcceptedSigner, Bundle, CertificateMatcher, envelope};

pub(super) const GITHUB: &str = "https://token.actions.githubusercontent.com";
pub(super) const SAN: &str = "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main";
pub(super) const MAIN: &str = "refs/heads/main";

/// Two certificate authorities for one issuer, of which the first is trusted, two kinds of
/// logs, and a timestamp authority.
pub(super) struct CertificateFixture {
    pub(super) issuer: Issuer,
    pub(super) fulcio: Fulcio,
    pub(super) other_fulcio: Fulcio,
    pub(super) old: RekorV1,
    pub(super) new: RekorV2,
    pub(super) tsa: Tsa,
}

/// The services that logged or timestamped a signature.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Services {
    /// Rekor v1, which also states the time.
    Old,
    /// Rekor v2 and a timestamp.
    New,
    /// Both logs, and a timestamp.
    Both,
    /// Only a timestamp.
    Stamped,
    /// No service.
    Nowhere,
}

pub(super) fn job_claims() -> Value {
    github_job("acme/app", "build.yml", MAIN, &commit())
}

impl CertificateFixture {
    pub(super) fn new() -> Self {
        let issuer = Issuer::start(GITHUB);
        let fixture = Self {
            fulcio: Fulcio::start(&[&issuer]),
            other_fulcio: Fulcio::start(&[&issuer]),
            issuer,
            old: RekorV1::start(),
            new: RekorV2::start(),
            tsa: Tsa::start(),
        };
        // With more entries, inclusion proofs are not empty.
        for n in 0..3 {
            fixture.key_signed_bundle(format!("{{\"n\":{n}}}").as_bytes(), Services::Both);
        }
        fixture
    }

    pub(super) fn trusted_root(&self, fulcios: &[&Fulcio]) -> Value {
        keyless_root(&[&self.new], &[&self.old], &[&self.tsa], fulcios)
    }

    pub(super) fn trust(&self) -> TestTrust {
        TestTrust::from_root(&self.trusted_root(&[&self.fulcio]))
    }

    /// A key, and the certificate from Fulcio for it.
    pub(super) fn certified_key(&self, fulcio: &Fulcio, job: &Value) -> (KeyPair, Vec<u8>) {
        let pair = KeyPair::generate();
        let proof = pair.sign(job["sub"].as_str().unwrap().as_bytes());
        let certificate = signing::fetch_certificate(fulcio, &self.issuer.token(job), pair.public(), &proof);
        (pair, certificate)
    }

    pub(super) fn bundle(
        &self,
        pair: &KeyPair,
        certificate: Option<&[u8]>,
        payload: &[u8],
        seen: Services,
    ) -> Value {
        let (key, message) = (pair.public(), envelope::pre_auth_encoding(payload));
        let signature = pair.sign(&message);
        let sealed = envelope::build_envelope(payload.to_vec(), signature.clone());

        let mut entries = Vec::new();
        if matches!(seen, Services::Old | Services::Both) {
            let pem = certificate.map_or_else(|| key.to_pem(), signing::certificate_to_pem);
            entries.push(signing::log_as_dsse(&self.old, &json!(sealed), &pem));
        }
        if matches!(seen, Services::New | Services::Both) {
            entries.push(signing::log_in_rekor_v2(&self.new, key, certificate, &message, &signature));
        }
        let entries = serde_json::from_value(entries.into()).unwrap();
        let stamps = match seen {
            Services::Old | Services::Nowhere => Vec::new(),
            _ => vec![signing::fetch_timestamp(&self.tsa, &signature)],
        };

        // The hint names no key, so that the verifier must search for it.
        let der = certificate.unwrap_or(&[0]).to_vec();
        let bundle = json!(Bundle::from_certificate_signature(sealed, der, entries, stamps));
        if certificate.is_none() { with_key_hint(&bundle) } else { bundle }
    }

    /// A bundle with `payload`, signed by a job of the project.
    pub(super) fn signed_bundle(&self, payload: &[u8], seen: Services) -> Value {
        let (pair, certificate) = self.certified_key(&self.fulcio, &job_claims());
        self.bundle(&pair, Some(&certificate), payload, seen)
    }

    /// The bundle with an `intoto` entry for the key or certificate in `pem`, instead of its other entries.
    pub(super) fn with_intoto_entry(&self, bundle: &Value, pem: &str) -> Value {
        let entry = signing::log_as_intoto(&self.old, &bundle["dsseEnvelope"], pem);
        let mut bundle = bundle.clone();
        bundle["verificationMaterial"]["tlogEntries"] = json!([entry]);
        bundle
    }

    /// A bundle that is signed with a new key, and this key as the accepted signer.
    pub(super) fn key_signed_bundle(&self, payload: &[u8], seen: Services) -> (Value, AcceptedSigner) {
        let pair = KeyPair::generate();
        (self.bundle(&pair, None, payload, seen), pair.accepted())
    }
}

/// The bundle with a key hint instead of its certificate.
pub(super) fn with_key_hint(bundle: &Value) -> Value {
    let mut bundle = bundle.clone();
    let material = bundle["verificationMaterial"].as_object_mut().unwrap();
    material.remove("certificate");
    material.insert("publicKey".to_owned(), json!({"hint": "a key"}));
    bundle
}

pub(super) fn matcher(san: &str) -> CertificateMatcher {
    CertificateMatcher { issuer: GITHUB.to_owned(), san: SanPattern::new(san).unwrap(), claims: [].into() }
}

pub(super) fn github_signer() -> AcceptedSigner {
    AcceptedSigner::Certificate(matcher(SAN))
}
