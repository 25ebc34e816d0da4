//! Logins from kubeconfig files.

use std::env;
use std::path::{Path, PathBuf};

use quorate_cluster::kubeconfig::{
    KubeContext, KubeUser, KubeconfigError, KubeconfigFile, PemSource, select_context,
};
use quorate_system::files;
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::printed_command::{PrintedCommand, quote_for_shell};
use url::Url;

use super::exec_plugin::run_credential_plugin;
use super::login::{KubernetesLogin, KubernetesProxy, KubernetesToken, read_login_file};

impl KubernetesLogin {
    /// The login that the environment provides.
    pub async fn from_environment() -> Result<Self, Error> {
        Self::from_kubeconfig_or_pod(None, None).await
    }

    /// The login that `kubectl` would use with `--kubeconfig` and `--context`. Without any kubeconfig, it is the
    /// service account of the Pod.
    pub async fn from_kubeconfig_or_pod(
        kubeconfig: Option<&Path>,
        context: Option<&str>,
    ) -> Result<Self, Error> {
        let paths = kubeconfig.map_or_else(list_kubeconfig_paths, |path| vec![path.to_owned()]);
        if paths.is_empty() && context.is_none() {
            return Self::from_service_account();
        }

        let file =
            kubeconfig.map(|path| format!(" --kubeconfig {}", quote_for_shell(&path.to_string_lossy())));
        let name = context.map(|name| format!(" --context {}", quote_for_shell(name)));
        read_context_login(&paths, context, file.into_iter().chain(name).collect()).await
    }
}

/// The existing files that `kubectl` would read: those in `KUBECONFIG`, or else `~/.kube/config`.
fn list_kubeconfig_paths() -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = match env::var_os("KUBECONFIG").filter(|paths| !paths.is_empty()) {
        Some(paths) => env::split_paths(&paths).collect(),
        None => files::home_folder().map(|home| home.join(".kube/config")).into_iter().collect(),
    };
    paths.retain(|path| !files::is_absent(path));
    paths
}

/// The login of the context with this name, or of the current context.
async fn read_context_login(
    paths: &[PathBuf],
    context: Option<&str>,
    kubectl_options: String,
) -> Result<KubernetesLogin, Error> {
    let files = paths.iter().map(|path| read_kubeconfig(path)).collect::<Result<Vec<_>, _>>()?;
    let KubeContext { name, cluster, user } =
        select_context(&files, context).map_err(|error| explain_kubeconfig_error(error, &kubectl_options))?;
    let server = parse_kubeconfig_url("server", &cluster.server)?;
    let certificate_authorities = cluster.certificate_authorities.as_ref().map(read_pem).transpose()?;

    let user = match &user.exec_plugin {
        // Like `kubectl`, send no credentials without TLS. `kubectl proxy` needs none.
        _ if server.scheme() == "http" => KubeUser::default(),
        Some(plugin) => run_credential_plugin(plugin, &cluster, certificate_authorities.as_deref()).await?,
        None => user,
    };

    let proxy = match &cluster.proxy {
        Some(proxy) => KubernetesProxy::Url(parse_kubeconfig_url("proxy-url", proxy)?),
        None => KubernetesProxy::FromEnvironment,
    };

    let certificate_and_key = match &user.certificate_and_key {
        Some((certificate, key)) => Some((read_pem(certificate)?, read_pem(key)?)),
        None => None,
    };
    let token = match (user.token_file, user.token) {
        (Some(path), _) => KubernetesToken::File(path),
        (None, Some(token)) => KubernetesToken::Fixed(token),
        (None, None) => KubernetesToken::None,
    };

    Ok(KubernetesLogin {
        server,
        context: Some(name),
        certificate_authorities,
        server_name: cluster.server_name,
        skips_tls_verification: cluster.skips_tls_verification,
        certificate_and_key,
        token,
        proxy,
        kubectl_options,
    })
}

fn read_kubeconfig(path: &Path) -> Result<KubeconfigFile, Error> {
    // The value may be the content of the file instead of its path.
    if let Err(cause) = path.metadata() {
        return Err(
            Error::invalid_request("cannot read the file of `--kubeconfig` or KUBECONFIG").caused_by(cause)
        );
    }

    let text = decode_text(&read_login_file(path)?).into_lossy();
    Ok(KubeconfigFile { path: path.to_owned(), text })
}

fn read_pem(source: &PemSource) -> Result<Vec<u8>, Error> {
    match source {
        PemSource::Data(bytes) => Ok(bytes.clone()),
        PemSource::File(path) => read_login_file(path),
    }
}

/// Parses the URL in a field. The error does not show the URL, which may contain a password.
fn parse_kubeconfig_url(field: &str, text: &str) -> Result<Url, Error> {
    text.parse().map_err(|error| {
        Error::invalid_request(format!("`{field}` in the kubeconfig is not a URL")).caused_by(error)
    })
}

fn explain_kubeconfig_error(error: KubeconfigError, kubectl_options: &str) -> Error {
    let lacks_context = matches!(error, KubeconfigError::NoCurrentContext | KubeconfigError::NoEntry { .. });
    let error = Error::invalid_request("cannot log in to Kubernetes").caused_by(error);
    if lacks_context {
        return error.hint("`kubectl config get-contexts` lists the contexts: select one with `--context`");
    }
    error.hint_with_command(
        &format!("let `kubectl` log in instead:\nkubectl get pods -A -o json{kubectl_options} | "),
        PrintedCommand::new("audit", "-"),
    )
}
