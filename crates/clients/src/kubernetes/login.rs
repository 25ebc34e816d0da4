//! The address of an API server, and the credentials for it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_system::files;
use quorate_types::error::Error;
use rustls::ClientConfig;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use url::Url;

use crate::http::authorities::{read_authorities_from_variables, system_verifier, verifier_for_authorities};
use crate::verify_handshakes_with_provider;

/// The folder in which a Pod has the token of its service account.
const SERVICE_ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The address of an API server, and the credentials for it.
pub struct KubernetesLogin {
    pub server: Url,
    /// The name of the context in the kubeconfig. `None` for the service account of a Pod.
    pub context: Option<String>,
    /// The certificate authorities of the server, in PEM. If `None`, those of the system apply.
    pub(crate) certificate_authorities: Option<Vec<u8>>,
    /// The name for the TLS handshake and the certificate of the server, if it is not the host of `server`.
    pub(crate) server_name: Option<String>,
    /// Whether any certificate of the server is accepted.
    pub(crate) skips_tls_verification: bool,
    /// The certificate of the client and its key, in PEM.
    pub(crate) certificate_and_key: Option<(Vec<u8>, Vec<u8>)>,
    pub(crate) token: KubernetesToken,
    pub(crate) proxy: KubernetesProxy,
    /// The options that select this login in `kubectl`, each after a space.
    pub(crate) kubectl_options: String,
}

/// The proxy between a client and its API server.
pub(crate) enum KubernetesProxy {
    None,
    /// `HTTPS_PROXY` and `NO_PROXY` apply.
    FromEnvironment,
    Url(Url),
}

/// The bearer token of a client.
pub(crate) enum KubernetesToken {
    None,
    Fixed(String),
    /// A file that is read for each request, because the kubelet replaces the token before it expires.
    File(PathBuf),
}

impl KubernetesToken {
    pub(super) fn read(&self) -> Result<Option<String>, Error> {
        match self {
            Self::None => Ok(None),
            Self::Fixed(token) => Ok(Some(token.clone())),
            Self::File(path) => Ok(Some(String::from_utf8_lossy(&read_login_file(path)?).trim().to_owned())),
        }
    }
}

impl KubernetesLogin {
    /// The login of the Pod in which this program runs.
    pub(super) fn from_service_account() -> Result<Self, Error> {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let address = variable("KUBERNETES_SERVICE_HOST").zip(variable("KUBERNETES_SERVICE_PORT"));
        let (host, port) = address.ok_or_else(|| {
            Error::invalid_request(
                "there is no login for Kubernetes: no kubeconfig, and no service account of a Pod",
            )
            .hint("set KUBECONFIG to the path of a kubeconfig")
        })?;

        let is_ipv6 = host.contains(':');
        let host = if is_ipv6 { format!("[{host}]") } else { host };
        let server = format!("https://{host}:{port}").parse().map_err(|error| {
            Error::invalid_request(format!("`{host}:{port}` is not the address of an API server"))
                .caused_by(error)
        })?;

        let folder = Path::new(SERVICE_ACCOUNT_FOLDER);
        let authorities = read_login_file(&folder.join("ca.crt"))
            .map_err(|error| error.hint("set `automountServiceAccountToken: true` in the Pod"))?;

        Ok(Self {
            server,
            context: None,
            certificate_authorities: Some(authorities),
            server_name: None,
            skips_tls_verification: false,
            certificate_and_key: None,
            token: KubernetesToken::File(folder.join("token")),
            proxy: KubernetesProxy::None,
            kubectl_options: String::new(),
        })
    }

    pub(super) fn tls_config(&self) -> Result<ClientConfig, Error> {
        let provider = Arc::new(crate::new_tls_provider());
        let name = self.server_name.clone().map(ServerName::try_from).transpose();
        let name = name.map_err(|error| unusable_login_error("the server name").caused_by(error))?;
        let verifier =
            if self.skips_tls_verification { None } else { Some(self.server_verifier(&provider)?) };
        let verifier = NamedServerVerifier { verifier, name, provider: provider.clone() };

        let config = ClientConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable_login_error("TLS").caused_by(error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));

        let mut config = match &self.certificate_and_key {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let chain = CertificateDer::pem_slice_iter(certificate).flatten().collect();
                let key =
                    PrivateKeyDer::from_pem_slice(key).map_err(|_| unusable_login_error("the client key"))?;
                let key = provider.key_provider.load_private_key(key);
                let key = key.map_err(|error| unusable_login_error("the client key").caused_by(error))?;

                // `with_client_auth_cert` refuses certificates of X.509 version 1, which Kubernetes accepts.
                let certified_key = CertifiedKey::new(chain, key);
                config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified_key)))
            }
        };

        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(config)
    }

    fn server_verifier(&self, provider: &Arc<CryptoProvider>) -> Result<Arc<dyn ServerCertVerifier>, Error> {
        let failed = || unusable_login_error("the certificate authority");
        let authorities = match &self.certificate_authorities {
            Some(pem) => Some(CertificateDer::pem_slice_iter(pem).flatten().collect()),
            None => read_authorities_from_variables(),
        };
        let Some(authorities) = authorities else {
            return system_verifier(provider).ok_or_else(failed);
        };

        verifier_for_authorities(authorities, provider)
            .ok_or_else(|| failed().caused_by("it contains no certificate"))
    }
}

fn unusable_login_error(part: &str) -> Error {
    Error::invalid_request(format!("{part} of the login for Kubernetes cannot be used"))
}

pub(super) fn read_login_file(path: &Path) -> Result<Vec<u8>, Error> {
    files::read_file(path).map_err(|error| {
        Error::invalid_request(format!("cannot read the login for Kubernetes: `{}`", path.display()))
            .caused_by(error)
    })
}

/// Verifies the certificate of a server for `name`, or else for the host of the request.
#[derive(Debug)]
struct NamedServerVerifier {
    /// `None` accepts any certificate.
    verifier: Option<Arc<dyn ServerCertVerifier>>,
    name: Option<ServerName<'static>>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for NamedServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(verifier) = &self.verifier else { return Ok(ServerCertVerified::assertion()) };
        verifier.verify_server_cert(end_entity, intermediates, self.name.as_ref().unwrap_or(host), ocsp, now)
    }

    verify_handshakes_with_provider!();
}
