//! Client for the other replicas of the webhook.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quorate_clients::{http, verify_handshakes_with_provider};
use quorate_types::error::Error;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ClientConfig, Error as TlsError};
use tokio::time::{Instant, timeout_at};

use crate::server::ReplicaKey;

/// Only this many replicas receive a request.
const MAX_REPLICAS: usize = 8;
/// Short, because the address of a deleted Pod may still be listed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The addresses of the replicas at `name` (`HOST:PORT`). A Service without Pods has no DNS entry.
pub(crate) async fn resolve_replica_addresses(name: &str, deadline: Instant) -> BTreeSet<SocketAddr> {
    let found = timeout_at(deadline, tokio::net::lookup_host(name)).await;
    let addresses: BTreeSet<SocketAddr> = found.into_iter().flatten().flatten().collect();
    addresses.into_iter().take(MAX_REPLICAS).collect()
}

/// There is no connection to a replica, or its response is late, too large or an error.
#[derive(Debug)]
pub(crate) struct NoAnswer;

/// A client that proves that it is a replica, and only connects to replicas.
pub(crate) struct ReplicaClient {
    http: reqwest::Client,
    pub(crate) replica_key: Arc<ReplicaKey>,
}

impl ReplicaClient {
    pub(crate) fn new(replica_key: Arc<ReplicaKey>) -> Result<Self, Error> {
        let failed = || Error::invalid_request("cannot create a client for the other replicas");

        let provider = Arc::new(quorate_clients::new_tls_provider());
        let config = ClientConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|error| failed().caused_by(error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(ReplicaServerVerifier {
                key: replica_key.clone(),
                provider,
            }))
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(replica_key.certified_key.clone())));

        let http = http::client_builder(config, CONNECT_TIMEOUT).no_proxy().build();
        let http = http.map_err(|error| failed().caused_by(error))?;
        Ok(Self { http, replica_key })
    }

    /// Sends a GET request, and returns the body of the response.
    pub(crate) async fn fetch_path(
        &self,
        address: SocketAddr,
        path: &str,
        max_bytes: usize,
        deadline: Instant,
    ) -> Result<Vec<u8>, NoAnswer> {
        let request = self.http.get(format!("https://{address}{path}"));
        let request = request.timeout(deadline.saturating_duration_since(Instant::now()));
        let mut response = request.send().await.map_err(|_| NoAnswer)?;

        match response.status().as_u16() {
            200 => http::read_body(&mut response, max_bytes).await.map_err(|_| NoAnswer),
            _ => Err(NoAnswer),
        }
    }
}

/// Accepts only servers that are replicas, whatever their address is.
#[derive(Debug)]
struct ReplicaServerVerifier {
    key: Arc<ReplicaKey>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for ReplicaServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        let chain: Vec<_> = [end_entity].into_iter().chain(intermediates).cloned().collect();
        if self.key.recognizer.is_replica_chain(&chain) {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    verify_handshakes_with_provider!();
}
