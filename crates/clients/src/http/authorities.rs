//! The certificate authorities that may sign the certificate of a server.
//!
//! `webpki` verifies the user's own authorities on each system. The verifier of macOS ignores `SSL_CERT_FILE`, and refuses
//! server certificates that last longer than 825 days.

use std::sync::Arc;

use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;

/// The authorities in `SSL_CERT_FILE` and `SSL_CERT_DIR`, if one of these is set. They replace the system's authorities.
pub(crate) fn read_authorities_from_variables() -> Option<Vec<CertificateDer<'static>>> {
    let is_set = ["SSL_CERT_FILE", "SSL_CERT_DIR"].iter().any(|name| std::env::var_os(name).is_some());
    is_set.then(|| rustls_native_certs::load_native_certs().certs)
}

/// A verifier that trusts only these authorities; `None` if none of them is valid.
pub(crate) fn verifier_for_authorities(
    authorities: impl IntoIterator<Item = CertificateDer<'static>>,
    provider: &Arc<CryptoProvider>,
) -> Option<Arc<dyn ServerCertVerifier>> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities);
    let verifier =
        WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone()).build().ok()?;
    Some(verifier)
}

/// The verifier of the system. A system without authorities, such as a scratch or Nix image, gets the bundled roots.
pub(super) fn system_verifier(provider: &Arc<CryptoProvider>) -> Option<Arc<dyn ServerCertVerifier>> {
    match rustls_platform_verifier::Verifier::new(provider.clone()) {
        Ok(verifier) => Some(Arc::new(verifier)),
        Err(_) => {
            verifier_for_authorities(webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().cloned(), provider)
        }
    }
}
