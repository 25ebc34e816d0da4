//! The TLS configuration of servers.
//!
//! TLS uses the same cryptographic library as quorate. No decision of quorate depends on it.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{RootCertStore, ServerConfig};

use crate::authority::TlsAuthority;

/// The configuration of a server with this certificate. The key may not match the certificate. With
/// `clients`, requires client certificates of that authority.
pub(crate) fn server_config(
    authority: &TlsAuthority,
    http2: bool,
    clients: Option<&TlsAuthority>,
) -> ServerConfig {
    #[allow(deprecated, reason = "quorate uses `ring` too")]
    let provider = Arc::new(ring::default_provider());
    let key = PrivatePkcs8KeyDer::from(authority.key_der());
    let key = provider.key_provider.load_private_key(key.into()).expect("a P-256 key is known to ring");
    let certified = CertifiedKey::new(vec![CertificateDer::from(authority.certificate_der())], key);
    let client_verifier = match clients {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(clients) => {
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from(clients.root_der())).expect("it is an authority");
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
            verifier.build().expect("there is a root")
        }
    };
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring has them")
        .with_client_cert_verifier(client_verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    let protocols: &[&[u8]] = if http2 { &[b"h2", b"http/1.1"] } else { &[b"http/1.1"] };
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config
}
