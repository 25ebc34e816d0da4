//! Client for the other replicas of the webhook.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, Error as TlsError};

use super::server::Replicas;
use crate::error::Error;
use crate::http;
use crate::http::tls::verify_handshakes_with_provider;

/// Only this many replicas receive a request.
const MAX_REPLICAS: usize = 8;
/// Short, because the address of a deleted Pod may still be listed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends a GET request for `path` to all replicas at `name` (`HOST:PORT`), and returns their answers. Answers
/// that are late, or larger than `max_bytes`, are left out.
///
/// # Errors
/// If the certificate and its key are not usable.
pub async fn ask(
    name: &str,
    path: &str,
    (certificate, key): (&[u8], &[u8]),
    max_bytes: usize,
    timeout: Duration,
) -> Result<Vec<Vec<u8>>, Error> {
    let unusable = || Error::request("the server's certificate and its key cannot be used together");
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate).collect();
    let chain = chain.map_err(|error| unusable().because(error))?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|error| unusable().because(error))?;
    let provider = Arc::new(ring::default_provider());
    let replicas = Replicas::of(&chain, &provider).ok_or_else(unusable)?;
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(|error| unusable().because(error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(OnlyReplicas { replicas, provider }))
        .with_client_auth_cert(chain, key)
        .map_err(|error| unusable().because(error))?;
    let client = http::client_builder(config, CONNECT_TIMEOUT)
        .no_proxy()
        .build()
        .map_err(|error| unusable().because(error))?;
    let until = tokio::time::Instant::now() + timeout;
    // A Service without Pods has no DNS entry.
    let found = tokio::time::timeout_at(until, tokio::net::lookup_host(name)).await;
    let addresses: BTreeSet<SocketAddr> = found.into_iter().flatten().flatten().collect();
    let answers = addresses.into_iter().take(MAX_REPLICAS).map(|address| {
        let get = client.get(format!("https://{address}{path}")).send();
        // Each replica has its own timeout, so that one that hangs does not hide the other answers.
        tokio::time::timeout_at(until, async move {
            let mut answer = get.await.ok().filter(|answer| answer.status().is_success())?;
            http::read_body(&mut answer, max_bytes).await.ok()
        })
    });
    Ok(join_all(answers).await.into_iter().filter_map(|answer| answer.ok().flatten()).collect())
}

/// Accepts only servers that are replicas, whatever their address is.
#[derive(Debug)]
struct OnlyReplicas {
    replicas: Replicas,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for OnlyReplicas {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        let chain: Vec<_> = [end_entity].into_iter().chain(intermediates).cloned().collect();
        if self.replicas.include(&chain) {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    verify_handshakes_with_provider!();
}
