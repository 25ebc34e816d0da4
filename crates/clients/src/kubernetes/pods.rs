//! Lists the Pods of a cluster.

use std::collections::BTreeSet;

use quorate_types::error::Error;
use quorate_types::printed_command::PrintedCommand;
use serde::de::DeserializeOwned;

use super::error::KubernetesError;
use super::{KubernetesClient, ResourceCollection};

/// The number of Pods in one response, as in `kubectl`.
const PODS_PER_PAGE: usize = 500;
/// The most Pods that are read. Kubernetes supports clusters up to this size.
const MAX_PODS: usize = 150_000;

/// The namespaces whose Pods are listed.
#[derive(Default)]
pub struct NamespaceFilter {
    /// If empty, all namespaces are selected.
    pub selected: BTreeSet<String>,
    pub left_out: BTreeSet<String>,
}

/// Passes each Pod that has not finished to `visit`. Only one Pod is in memory at a time.
pub async fn visit_unfinished_pods<T: DeserializeOwned>(
    client: &KubernetesClient,
    filter: &NamespaceFilter,
    mut visit: impl FnMut(T),
) -> Result<(), Error> {
    let mut count = 0;
    for collection in filter.to_collections() {
        let mut continue_token = None;
        loop {
            let visit_json = |pod: &[u8]| {
                count += 1;
                if count <= MAX_PODS {
                    visit(serde_json::from_slice(pod)?);
                }
                Ok(())
            };
            let page =
                client.visit_page(&collection, PODS_PER_PAGE, continue_token.as_deref(), visit_json).await;
            let page = page.map_err(|error| explain_failed_list(client, filter, error))?;
            if count > MAX_PODS {
                return Err(Error::invalid_request(format!("the cluster has more than {MAX_PODS} Pods"))
                    .hint("check one namespace at a time, with `--namespace`"));
            }

            continue_token = page.continue_token;
            if continue_token.is_none() {
                break;
            }
        }
    }
    Ok(())
}

impl NamespaceFilter {
    fn to_collections(&self) -> Vec<ResourceCollection> {
        let unfinished = ["status.phase!=Succeeded", "status.phase!=Failed"].map(str::to_owned);
        let selector =
            unfinished.into_iter().chain(self.list_left_out_selectors()).collect::<Vec<_>>().join(",");

        let pods_in =
            |namespace| ResourceCollection::new("api/v1", namespace, "pods").with_field_selector(&selector);
        if self.selected.is_empty() {
            return vec![pods_in(None)];
        }
        self.selected.iter().map(|name| pods_in(Some(name))).collect()
    }

    /// The shell command that prints the Pods of these namespaces.
    fn to_kubectl_command(&self, login_options: &str) -> String {
        let left_out = self.list_left_out_selectors().collect::<Vec<_>>().join(",");
        let selector = if left_out.is_empty() { left_out } else { format!(" --field-selector '{left_out}'") };
        let get_pods = |scope: &str| format!("kubectl get pods {scope} -o json{selector}{login_options}");

        let commands: Vec<String> =
            self.selected.iter().map(|name| get_pods(&format!("-n {name}"))).collect();
        match commands.as_slice() {
            [] => get_pods("-A"),
            [command] => command.clone(),
            _ => format!("({})", commands.join(" && ")),
        }
    }

    fn list_left_out_selectors(&self) -> impl Iterator<Item = String> {
        self.left_out.iter().map(|name| format!("metadata.namespace!={name}"))
    }
}

fn explain_failed_list(client: &KubernetesClient, filter: &NamespaceFilter, cause: KubernetesError) -> Error {
    let status = cause.status();
    let error = Error::undecided(format!("cannot list the Pods of {}", client.origin())).caused_by(cause);

    match status {
        Some(401) => error.hint("log in to the cluster again, or select another login with `--context`"),
        Some(403) => error
            .hint("get the right to list Pods, or name the namespaces that you can read with `--namespace`"),
        _ => {
            let kubectl = filter.to_kubectl_command(&client.login.kubectl_options);
            let start = format!("try again, or let `kubectl` read the Pods:\n{kubectl} | ");
            error.hint_with_command(&start, PrintedCommand::new("audit", "-"))
        }
    }
}
