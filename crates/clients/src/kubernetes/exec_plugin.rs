//! Runs the credential plugin of a kubeconfig, such as `aws eks get-token`.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_cluster::kubeconfig::{ExecPlugin, KubeCluster, KubeUser, PemSource};
use quorate_system::process::{ProgramError, ProgramRun, new_command};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use serde::Deserialize;
use serde_json::{Value, json};

/// The time limit of a plugin. It may wait for a login in a browser.
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(300);
/// The size limit of the output of a plugin.
const MAX_CREDENTIAL_BYTES: usize = 1 << 20;

#[derive(Deserialize)]
struct ExecCredential {
    status: ExecCredentialStatus,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExecCredentialStatus {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
}

/// Returns the credentials that a plugin prints. `authorities` are those of the cluster, in PEM.
pub(super) async fn run_credential_plugin(
    plugin: &ExecPlugin,
    cluster: &KubeCluster,
    authorities: Option<&[u8]>,
) -> Result<KubeUser, Error> {
    let name = to_printable_line(&plugin.program.to_string_lossy());
    let plugin_error = |what: &str| {
        Error::undecided(format!("the credential plugin `{name}` of the kubeconfig {what}"))
            .hint("log in to the cluster, until `kubectl get pods` works without a question")
    };

    let mut command = new_command(&plugin.program);
    command.args(&plugin.arguments).envs(plugin.variables.iter().cloned());
    command.env("KUBERNETES_EXEC_INFO", build_exec_info(plugin, cluster, authorities).to_string());

    let result = ProgramRun::new(&mut command, PLUGIN_TIMEOUT).capture_output(MAX_CREDENTIAL_BYTES).await;
    let output = match result {
        Ok(output) => output,
        Err(ProgramError::NotStarted(error)) => {
            let hint =
                plugin.install_hint.as_deref().map_or_else(|| format!("install `{name}`"), to_printable_line);
            let message = format!("cannot start the credential plugin `{name}` of the kubeconfig");
            return Err(Error::invalid_request(message).caused_by(error).hint(hint));
        }
        Err(error) => return Err(plugin_error(&error.to_string())),
    };
    if !output.status.success() {
        return Err(plugin_error(&format!("failed with {}", output.status)));
    }

    // The error has no cause, because the output may contain a secret.
    parse_exec_credential(&output.stdout)
        .ok_or_else(|| plugin_error("printed no `ExecCredential` with a token or a certificate"))
}

/// The `ExecCredential` that a plugin gets as its input.
fn build_exec_info(plugin: &ExecPlugin, cluster: &KubeCluster, authorities: Option<&[u8]>) -> Value {
    let mut spec = json!({ "interactive": false });
    if plugin.needs_cluster_info {
        spec["cluster"] = json!({
            "server": cluster.server,
            "tls-server-name": cluster.server_name,
            "insecure-skip-tls-verify": cluster.skips_tls_verification,
            "certificate-authority-data": authorities.map(|pem| STANDARD.encode(pem)),
            "proxy-url": cluster.proxy,
        });
    }

    json!({ "apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec })
}

fn parse_exec_credential(output: &[u8]) -> Option<KubeUser> {
    let ExecCredential { status } = serde_json::from_slice(output).ok()?;

    let to_pem =
        |text: Option<String>| text.filter(|text| !text.is_empty()).map(|text| PemSource::Data(text.into()));
    let certificate_and_key = to_pem(status.client_certificate_data).zip(to_pem(status.client_key_data));
    let token = status.token.filter(|token| !token.is_empty());
    if token.is_none() && certificate_and_key.is_none() {
        return None;
    }

    Some(KubeUser { certificate_and_key, token, ..KubeUser::default() })
}
