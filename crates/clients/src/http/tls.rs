//! The causes of TLS failures, and what all certificate verifiers have in common.

use rustls::CertificateError::{BadSignature, UnknownIssuer};

/// The hint for a certificate with an unknown issuer.
pub(crate) const PRIVATE_CA_HINT: &str =
    "if you operate this server, trust the authority of its certificate with `--ca-file FILE`";

/// The hint for each other refused certificate.
pub(crate) const REFUSED_CERTIFICATE_HINT: &str = "the server is reachable, but its certificate is refused: check the name of the host, and the cause above";

/// Why a TLS connection failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsProblem {
    /// The server does not support TLS.
    NotSupported,
    /// The certificate has an unknown issuer.
    UnknownIssuer,
}

/// The TLS error in a chain of causes.
pub(crate) fn find_tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    let mut cause = Some(error);
    while let Some(inner) = cause {
        if let Some(found) = inner.downcast_ref::<rustls::Error>() {
            return Some(found);
        }

        // `source` of an I/O error skips the error it wraps.
        if let Some(found) = inner
            .downcast_ref::<std::io::Error>()
            .and_then(std::io::Error::get_ref)
            .and_then(|wrapped| find_tls_error(wrapped))
        {
            return Some(found);
        }

        cause = inner.source();
    }
    None
}

/// Whether this client has refused the certificate of the server.
pub(crate) fn is_refused_certificate(error: &(dyn std::error::Error + 'static)) -> bool {
    matches!(find_tls_error(error), Some(rustls::Error::InvalidCertificate(_) | rustls::Error::Other(_)))
}

/// The TLS problem that caused an error, if users can fix it with an option.
pub(crate) fn find_tls_problem(error: &reqwest::Error) -> Option<TlsProblem> {
    match find_tls_error(error)? {
        rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            Some(TlsProblem::NotSupported)
        }
        // Another authority with the same name signed the certificate.
        rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature) => Some(TlsProblem::UnknownIssuer),
        _ => None,
    }
}

/// Implements the methods of a rustls verifier that check the signatures of a handshake, with the field `provider`.
#[macro_export]
macro_rules! verify_handshakes_with_provider {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &rustls::pki_types::CertificateDer<'_>,
            signature: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            rustls::crypto::verify_tls12_signature(message, certificate, signature, algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &rustls::pki_types::CertificateDer<'_>,
            signature: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            rustls::crypto::verify_tls13_signature(message, certificate, signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            self.provider.signature_verification_algorithms.supported_schemes()
        }
    };
}
