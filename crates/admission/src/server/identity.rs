//! The certificate and key of a server. A replica also uses them as a client, and to sign shared data.

use std::sync::{Arc, RwLock};

use quorate_system::sync::{lock_for_reading, lock_for_writing};
use quorate_types::error::Error;
use rustls::SignatureScheme;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use webpki::EndEntityCert;

use super::clients::ReplicaRecognizer;

/// One signature scheme for each type of key that a server can have.
const SIGNATURE_SCHEMES: [SignatureScheme; 4] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
];

/// The certificate of a server, which can be replaced while it serves.
#[derive(Debug)]
pub struct ServerIdentity(RwLock<Arc<ReplicaKey>>);

/// The key of a replica with its certificate chain, and the other replicas that the chain identifies.
#[derive(Debug)]
pub(crate) struct ReplicaKey {
    pub(crate) certified_key: Arc<CertifiedKey>,
    pub(crate) recognizer: ReplicaRecognizer,
}

impl ServerIdentity {
    /// Parses a certificate with its chain, and its key. Both are PEM.
    ///
    /// # Errors
    /// If one of them is not PEM, or the key belongs to another certificate.
    pub fn new(certificate: &[u8], key: &[u8]) -> Result<Self, Error> {
        Ok(Self(RwLock::new(Arc::new(ReplicaKey::new(certificate, key)?))))
    }

    /// Uses another certificate for new connections.
    ///
    /// # Errors
    /// As [`ServerIdentity::new`]. The old certificate stays in use then.
    pub fn replace_certificate(&self, certificate: &[u8], key: &[u8]) -> Result<(), Error> {
        let new = Arc::new(ReplicaKey::new(certificate, key)?);
        *lock_for_writing(&self.0) = new;
        Ok(())
    }

    /// The key that is in use now.
    pub(crate) fn current_key(&self) -> Arc<ReplicaKey> {
        lock_for_reading(&self.0).clone()
    }
}

impl ReplicaKey {
    fn new(certificate: &[u8], key: &[u8]) -> Result<Self, Error> {
        let not_pem = || Error::invalid_request("the server's certificate is not PEM");
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate).collect();
        let chain = chain.map_err(|error| not_pem().caused_by(error))?;
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| Error::invalid_request("the key of the server's certificate is not PEM"))?;

        let provider = Arc::new(quorate_clients::new_tls_provider());
        let recognizer = ReplicaRecognizer::from_chain(&chain, &provider).ok_or_else(not_pem)?;
        let key = CertifiedKey::from_der(chain, key, &provider).map_err(|error| {
            Error::invalid_request("the server's certificate and its key cannot be used together")
                .caused_by(error)
        })?;
        Ok(Self { certified_key: Arc::new(key), recognizer })
    }

    /// The certificate of this replica, in DER.
    pub(crate) fn certificate_der(&self) -> &[u8] {
        self.certified_key.cert.first().map_or(&[], |certificate| certificate)
    }

    /// Signs a message. It must begin with a text that names its purpose, so that no TLS handshake can equal it.
    pub(crate) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let failed = || Error::undecided("the key of the server's certificate cannot sign");
        let signer = self.certified_key.key.choose_scheme(&SIGNATURE_SCHEMES).ok_or_else(failed)?;
        signer.sign(message).map_err(|error| failed().caused_by(error))
    }

    /// Whether `certificate` belongs to a replica, and its key made this signature.
    pub(crate) fn is_signed_by_replica(&self, message: &[u8], certificate: &[u8], signature: &[u8]) -> bool {
        let chain = [CertificateDer::from(certificate)];
        let Ok(signer) = EndEntityCert::try_from(&chain[0]) else { return false };

        let known = quorate_clients::new_tls_provider().signature_verification_algorithms.mapping;
        let mut algorithms =
            known.iter().filter(|(scheme, _)| SIGNATURE_SCHEMES.contains(scheme)).flat_map(|(_, all)| *all);
        algorithms.any(|algorithm| signer.verify_signature(*algorithm, message, signature).is_ok())
            && self.recognizer.is_replica_chain(&chain)
    }
}

impl ResolvesServerCert for ServerIdentity {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current_key().certified_key.clone())
    }
}
