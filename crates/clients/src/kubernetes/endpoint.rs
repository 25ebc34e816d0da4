//! The connection to an API server: its proxy, and the name in the TLS handshake.

use std::time::Duration;

use quorate_types::error::Error;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{HOST, HeaderMap, HeaderValue};
use reqwest::{Client, ClientBuilder, Proxy};
use url::{Position, Url};

use super::login::{KubernetesLogin, KubernetesProxy};
use crate::http;
use crate::http::proxy::UsedProxy;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a silent connection is tested, and how long the test may take. A watch of a dead server ends this way.
const PING_INTERVAL: Duration = Duration::from_secs(5);

/// The way to an API server.
pub(super) struct ApiEndpoint {
    pub(super) http: Client,
    /// The URL for requests. With `tls-server-name`, its host can be this name.
    pub(super) url: Url,
    pub(super) proxy: Option<UsedProxy>,
}

impl ApiEndpoint {
    pub(super) fn new(login: &KubernetesLogin) -> Result<Self, Error> {
        let proxy = match &login.proxy {
            KubernetesProxy::None => None,
            KubernetesProxy::FromEnvironment => UsedProxy::for_url(&login.server),
            KubernetesProxy::Url(_) => Some(UsedProxy::new("`proxy-url` of the kubeconfig", &login.server)),
        };
        // `reqwest` takes the name for the handshake from the URL. A proxy would connect to that name.
        let named_url = with_server_name(login).filter(|_| proxy.is_none());

        let mut tls = login.tls_config()?;
        if named_url.is_some() {
            // HTTP/2 would also take the host of each request from the URL, and `kubectl` sends the host of `server`.
            tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        }

        let failed = |error| Error::invalid_request("cannot create a client for Kubernetes").caused_by(error);
        let builder = http::client_builder(tls, CONNECT_TIMEOUT)
            .http2_keep_alive_interval(PING_INTERVAL)
            .http2_keep_alive_timeout(PING_INTERVAL);
        let builder = match &login.proxy {
            KubernetesProxy::Url(url) => builder.proxy(Proxy::all(url.as_str()).map_err(failed)?),
            _ if proxy.is_some() => builder,
            _ if named_url.is_some() => connect_only_to(builder, &login.server),
            _ => builder.no_proxy(),
        };

        let url = named_url.unwrap_or_else(|| login.server.clone());
        Ok(Self { http: builder.build().map_err(failed)?, url, proxy })
    }
}

/// The URL of the server with `tls-server-name` as its host. `None` if a handshake cannot have that name, as with an
/// IP address (RFC 6066 §3).
fn with_server_name(login: &KubernetesLogin) -> Option<Url> {
    let mut url = login.server.clone();
    url.set_host(Some(login.server_name.as_deref()?)).ok()?;
    (url.scheme() == "https" && url.domain().is_some()).then_some(url)
}

/// Sends each request directly to `server`, whatever the host in its URL is.
fn connect_only_to(builder: ClientBuilder, server: &Url) -> ClientBuilder {
    let host = HeaderValue::from_str(&server[Position::BeforeHost..Position::AfterPort]);
    let headers: HeaderMap = host.into_iter().map(|host| (HOST, host)).collect();
    builder.no_proxy().dns_resolver(FixedServerResolver(server.clone())).default_headers(headers)
}

/// Resolves each name to the addresses of one server.
struct FixedServerResolver(Url);

impl Resolve for FixedServerResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let server = self.0.clone();
        Box::pin(async move {
            let addresses = tokio::task::spawn_blocking(move || server.socket_addrs(|| None)).await??;
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
