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
use rustls_native_certs::load_certs_from_paths;

/// The authorities in `SSL_CERT_FILE` and `SSL_CERT_DIR`, if one of these has a value. They replace the system's authorities.
pub(crate) fn read_authorities_from_variables() -> Option<Vec<CertificateDer<'static>>> {
    let is_set =
        ["SSL_CERT_FILE", "SSL_CERT_DIR"].iter().filter_map(std::env::var_os).any(|path| !path.is_empty());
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
pub(crate) fn system_verifier(provider: &Arc<CryptoProvider>) -> Option<Arc<dyn ServerCertVerifier>> {
    match rustls_platform_verifier::Verifier::new(provider.clone()) {
        Ok(verifier) => Some(Arc::new(verifier)),
        Err(_) => verifier_for_authorities(read_system_authorities(), provider).or_else(|| {
            verifier_for_authorities(webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().cloned(), provider)
        }),
    }
}

/// The authorities in the usual places. The verifier of Linux skips them if `SSL_CERT_FILE` exists, even without a value.
fn read_system_authorities() -> Vec<CertificateDer<'static>> {
    let places = openssl_probe::probe();
    let mut authorities = load_certs_from_paths(places.cert_file.as_deref(), None).certs;
    for folder in &places.cert_dir {
        authorities.extend(load_certs_from_paths(None, Some(folder)).certs);
    }
    authorities
}
