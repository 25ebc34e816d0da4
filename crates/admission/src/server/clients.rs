//! The certificates of clients. Replicas recognise each other by the authority of their certificates.

use std::sync::Arc;

use quorate_clients::verify_handshakes_with_provider;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error as TlsError, RootCertStore};
use webpki::EndEntityCert;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

/// Recognises the other replicas of a server by their certificates.
#[derive(Debug)]
pub(crate) struct ReplicaRecognizer {
    own_certificate: CertificateDer<'static>,
    /// The authorities in the chain of our own certificate, and the name in it.
    authority: Option<(Arc<WebPkiServerVerifier>, ServerName<'static>)>,
}

impl ReplicaRecognizer {
    /// The replicas of a server with this certificate chain; `None` if the chain is empty.
    pub(crate) fn from_chain(
        chain: &[CertificateDer<'static>],
        provider: &Arc<CryptoProvider>,
    ) -> Option<Self> {
        let (own, authorities) = chain.split_first()?;

        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().cloned());
        let verifier =
            WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone()).build().ok();

        let name = EndEntityCert::try_from(own)
            .ok()
            .and_then(|own| own.valid_dns_names().next()?.to_owned().try_into().ok());
        Some(Self { own_certificate: own.clone(), authority: verifier.zip(name) })
    }

    /// Whether this is the certificate chain of a replica: the server's own certificate, or one for the same
    /// name by the same authority. After a renewal, replicas have different certificates for a while.
    pub(crate) fn is_replica_chain(&self, chain: &[CertificateDer<'_>]) -> bool {
        let Some((presented, intermediates)) = chain.split_first() else { return false };
        let verified = || {
            let (verifier, name) = self.authority.as_ref()?;
            // The old certificate of a replica may have expired just before its renewal.
            let validity = Certificate::from_der(presented).ok()?.tbs_certificate.validity;
            let end = UnixTime::since_unix_epoch(validity.not_after.to_unix_duration());
            verifier.verify_server_cert(presented, intermediates, name, &[], end.min(UnixTime::now())).ok()
        };

        *presented == self.own_certificate || verified().is_some()
    }
}

/// Accepts clients with any certificate or none, because an API server may have its own. The handshake proves
/// that a client has the key of its certificate. [`ReplicaRecognizer`] decides whether the client is a replica.
#[derive(Debug)]
pub(super) struct AnyClientCertVerifier {
    pub(super) provider: Arc<CryptoProvider>,
}

impl ClientCertVerifier for AnyClientCertVerifier {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, TlsError> {
        Ok(ClientCertVerified::assertion())
    }

    verify_handshakes_with_provider!();
}
