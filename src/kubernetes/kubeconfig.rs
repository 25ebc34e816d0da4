//! Logins from kubeconfig files.

use std::env;
use std::path::{Path, PathBuf};

use url::Url;

use super::exec_plugin::run_plugin;
use super::login::{ApiLogin, ApiProxy, ApiToken, read_login_file};
use crate::cluster::kubeconfig::{
    KubeContext, KubeUser, KubeconfigError, KubeconfigFile, PemSource, select_context,
};
use crate::error::Error;
use crate::files;
use crate::oci::reference::is_loopback_host;
use crate::text::unmarked;

impl ApiLogin {
    /// The login that the environment provides.
    pub(crate) async fn detect() -> Result<Self, Error> {
        Self::select(None, None).await
    }

    /// The login that `kubectl` would use with `--kubeconfig` and `--context`. Without any kubeconfig, it is the
    /// service account of the Pod.
    pub(crate) async fn select(kubeconfig: Option<&Path>, context: Option<&str>) -> Result<Self, Error> {
        let paths = kubeconfig.map_or_else(find_kubeconfigs, |path| vec![path.to_owned()]);
        if paths.is_empty() && context.is_none() {
            return Self::from_service_account();
        }
        read_login(&paths, context).await
    }
}

/// The existing files that `kubectl` would read: those in `KUBECONFIG`, or else `~/.kube/config`.
fn find_kubeconfigs() -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = match env::var_os("KUBECONFIG").filter(|paths| !paths.is_empty()) {
        Some(paths) => env::split_paths(&paths).collect(),
        None => files::home().map(|home| home.join(".kube/config")).into_iter().collect(),
    };
    paths.retain(|path| !files::is_absent(path));
    paths
}

/// The login of the context with this name, or of the current context.
async fn read_login(paths: &[PathBuf], context: Option<&str>) -> Result<ApiLogin, Error> {
    let files = paths.iter().map(|path| read_kubeconfig(path)).collect::<Result<Vec<_>, _>>()?;
    let KubeContext { cluster, user } = select_context(&files, context).map_err(explain_error)?;
    let server = parse_url("server", &cluster.server)?;
    let authorities = cluster.authorities.as_ref().map(read_pem).transpose()?;
    let user = match &user.plugin {
        // Like `kubectl`, send no credentials without TLS. `kubectl proxy` needs none.
        _ if server.scheme() == "http" => KubeUser::default(),
        Some(plugin) => run_plugin(plugin, &cluster, authorities.as_deref()).await?,
        None => user,
    };
    let proxy = match &cluster.proxy {
        Some(proxy) => ApiProxy::Url(parse_url("proxy-url", proxy)?),
        None if server.host_str().is_some_and(is_loopback_host) => ApiProxy::None,
        None => ApiProxy::OfEnvironment,
    };
    let identity = match &user.identity {
        Some((certificate, key)) => Some((read_pem(certificate)?, read_pem(key)?)),
        None => None,
    };
    Ok(ApiLogin {
        server,
        authorities,
        server_name: cluster.server_name,
        skips_verification: cluster.skips_verification,
        identity,
        token: user
            .token_file
            .map(ApiToken::File)
            .or(user.token.map(ApiToken::Fixed))
            .unwrap_or(ApiToken::None),
        proxy,
    })
}

fn read_kubeconfig(path: &Path) -> Result<KubeconfigFile, Error> {
    let text = String::from_utf8_lossy(&unmarked(read_login_file(path)?)).into_owned();
    Ok(KubeconfigFile { path: path.to_owned(), text })
}

fn read_pem(source: &PemSource) -> Result<Vec<u8>, Error> {
    match source {
        PemSource::Data(bytes) => Ok(bytes.clone()),
        PemSource::File(path) => read_login_file(path),
    }
}

/// Parses the URL in a field. The error does not show the URL, which may contain a password.
fn parse_url(field: &str, text: &str) -> Result<Url, Error> {
    text.parse()
        .map_err(|error| Error::request(format!("`{field}` in the kubeconfig is not a URL")).because(error))
}

fn explain_error(error: KubeconfigError) -> Error {
    let hint = match error {
        KubeconfigError::NoCurrentContext | KubeconfigError::NoEntry { .. } => {
            "`kubectl config get-contexts` lists the contexts: select one with `--context`"
        }
        _ => "let `kubectl` log in instead: `kubectl get pods -A -o json | quorate audit -`",
    };
    Error::request("cannot log in to Kubernetes").because(error).hint(hint)
}
