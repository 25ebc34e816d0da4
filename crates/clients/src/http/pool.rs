//! The `reqwest` clients of a run, with their TLS certificates, proxies and name resolution.

use std::collections::HashMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use quorate_system::files;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::reference::is_loopback_host;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder};
use rustls::ClientConfig;
use tokio::sync::OnceCell;
use url::Url;

use super::address::NetworkScope;
use super::certificates::{TlsCertificates, config_without_roots};
use super::proxy::{is_excluded_from_proxy, list_proxy_hosts};

/// The hint for a [`ClientSetupError`].
pub(crate) const TLS_SETUP_HINT: &str = "check the certificates: `--ca-file`, SSL_CERT_FILE, `certs.d`";

/// A client cannot be created, because of the CA file, `certs.d` or the TLS roots.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ClientSetupError(String);

impl From<ClientSetupError> for Error {
    fn from(error: ClientSetupError) -> Self {
        Self::undecided("cannot prepare for TLS (registry-setup)").caused_by(error).hint(TLS_SETUP_HINT)
    }
}

/// The settings of every client: it follows no redirect, and names `quorate` as its user agent.
///
/// Only a server with TLS settings of its own needs this. [`super::HttpClient`] reaches all others.
#[expect(clippy::disallowed_methods, reason = "each client begins here")]
pub fn client_builder(tls: ClientConfig, connect_timeout: Duration) -> ClientBuilder {
    Client::builder()
        .tls_backend_preconfigured(tls)
        .redirect(Policy::none())
        .referer(false)
        .connect_timeout(connect_timeout)
        .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
}

/// The origin of a host name. It decides about proxies and allowed addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ConnectionRoute {
    /// A host on this machine. No proxy is used.
    Loopback,
    /// A host that the user named. The proxy variables apply.
    NamedByUser,
    /// A host that a registry named. It may only have public addresses. The proxy variables apply.
    NamedByRegistry,
}

impl ConnectionRoute {
    /// The route to a host (`host` or `host:port`) that the user named.
    pub(crate) fn for_user_named_host(host: &str) -> Self {
        if is_loopback_host(host) { Self::Loopback } else { Self::NamedByUser }
    }
}

/// The HTTP clients of a run. There is one for each route with and without a proxy, and one for each host that has its
/// own certificates in `certs.d`.
pub(super) struct ClientPool {
    certificates: TlsCertificates,
    connect_timeout: Duration,
    /// For http on this machine. It does not read the root certificates of the system.
    plain_loopback: OnceCell<Client>,
    direct: OnceCell<Client>,
    proxied: OnceCell<Client>,
    public_direct: OnceCell<Client>,
    public_proxied: OnceCell<Client>,
    clients_by_host: Mutex<HashMap<(ConnectionRoute, String), Option<Client>>>,
}

impl ClientPool {
    /// Reads the CA file, if one is given.
    pub(super) fn new(ca_file: Option<&Path>, connect_timeout: Duration) -> Result<Self, ClientSetupError> {
        let certificates = match ca_file {
            Some(path) => TlsCertificates::read_ca_file(path)
                .map_err(|why| ClientSetupError(format!("{}: {why}", path.display())))?,
            None => TlsCertificates::default(),
        };

        Ok(Self {
            certificates,
            connect_timeout,
            plain_loopback: OnceCell::new(),
            direct: OnceCell::new(),
            proxied: OnceCell::new(),
            public_direct: OnceCell::new(),
            public_proxied: OnceCell::new(),
            clients_by_host: Mutex::default(),
        })
    }

    /// The client for a URL.
    pub(super) async fn client_for(
        &self,
        route: ConnectionRoute,
        url: &Url,
    ) -> Result<Client, ClientSetupError> {
        let is_direct = route == ConnectionRoute::Loopback || is_excluded_from_proxy(url);
        let build = |tls| self.build_client(route, is_direct, tls);

        if url.scheme() == "https"
            && let Some(client) = self.find_host_client(route, url, build)?
        {
            return Ok(client);
        }

        let cell = match (route, is_direct) {
            (ConnectionRoute::Loopback, _) if url.scheme() == "http" => {
                let build_plain = || async { build(config_without_roots()) };
                return self.plain_loopback.get_or_try_init(build_plain).await.cloned();
            }
            (ConnectionRoute::NamedByRegistry, true) => &self.public_direct,
            (ConnectionRoute::NamedByRegistry, false) => &self.public_proxied,
            (_, true) => &self.direct,
            (_, false) => &self.proxied,
        };
        cell.get_or_try_init(|| async { build(self.certificates.to_client_config()) }).await.cloned()
    }

    /// The client for a host with its own certificates; `None` if the host has none.
    fn find_host_client(
        &self,
        route: ConnectionRoute,
        url: &Url,
        build: impl FnOnce(Result<ClientConfig, String>) -> Result<Client, ClientSetupError>,
    ) -> Result<Option<Client>, ClientSetupError> {
        let host = url.host_str().unwrap_or_default();
        let name = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let key = (route, name);
        if let Some(known) = lock(&self.clients_by_host).get(&key) {
            return Ok(known.clone());
        }

        let folder = find_certs_folder(&key.1)
            .or_else(|| find_certs_folder(&format!("{host}:{}", url.port_or_known_default()?)));
        let client = match folder {
            Some(folder) => {
                let certificates =
                    self.certificates.clone().with_certs_folder(&folder).map_err(ClientSetupError)?;
                Some(build(certificates.to_client_config())?)
            }
            None => None,
        };

        lock(&self.clients_by_host).insert(key, client.clone());
        Ok(client)
    }

    fn build_client(
        &self,
        route: ConnectionRoute,
        is_direct: bool,
        tls: Result<ClientConfig, String>,
    ) -> Result<Client, ClientSetupError> {
        let mut builder = client_builder(tls.map_err(ClientSetupError)?, self.connect_timeout);
        if is_direct {
            builder = builder.no_proxy();
        }
        if route == ConnectionRoute::NamedByRegistry {
            let proxies = if is_direct { Vec::new() } else { list_proxy_hosts() };
            builder = builder.dns_resolver(PublicResolver { proxies });
        }
        builder.build().map_err(|error| ClientSetupError(describe_with_causes(&error)))
    }
}

/// The folder in which docker and podman look for the certificates of a host (`host` or `host:port`).
pub(super) fn find_certs_folder(host: &str) -> Option<PathBuf> {
    if host.starts_with('.') {
        return None;
    }

    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let home = files::home_folder();
    let config_home = variable("XDG_CONFIG_HOME").or_else(|| Some(home.as_ref()?.join(".config")));
    let user_folders =
        config_home.into_iter().flat_map(|folder| [folder.join("containers"), folder.join("docker")]);
    let docker_desktop = home.map(|home| home.join(".docker"));
    let config_folders =
        user_folders.chain(docker_desktop).chain(["/etc/containers".into(), "/etc/docker".into()]);

    config_folders.map(|place| place.join("certs.d").join(host)).find(|folder| has_certificates(folder))
}

fn has_certificates(folder: &Path) -> bool {
    let mut files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    files.any(|file| file.path().extension().is_some_and(|end| end == "crt" || end == "cert"))
}

/// The messages of an error and all its causes.
fn describe_with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        text.push_str(": ");
        text.push_str(&inner.to_string());
        cause = inner.source();
    }
    text
}

/// Resolves names to public addresses only. Connections use exactly these addresses, so a later DNS answer
/// cannot change them.
struct PublicResolver {
    /// The hosts of the proxies in the environment. They may have internal addresses.
    proxies: Vec<String>,
}

impl Resolve for PublicResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let is_proxy = self.proxies.iter().any(|proxy| proxy == name.as_str());
        Box::pin(async move {
            let host = name.as_str().to_owned();
            let addresses =
                tokio::task::spawn_blocking(move || (host.as_str(), 0).to_socket_addrs().map(Vec::from_iter))
                    .await??;

            let allowed: Vec<SocketAddr> = addresses
                .into_iter()
                .filter(|address| {
                    is_proxy || NetworkScope::from_address(address.ip()) == NetworkScope::Global
                })
                .collect();
            if allowed.is_empty() {
                return Err("the name has no public address".into());
            }
            Ok(Box::new(allowed.into_iter()) as Addrs)
        })
    }
}
