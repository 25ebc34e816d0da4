//! For `audit`: lists the Pods of a cluster, and reports their refused images as Events.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _};
use quorate_cluster::Workload;
use quorate_cluster::listed_pod::{ListedPod, PodEvent};
use quorate_types::error::Error;

use crate::clock;
use crate::kubernetes::{KubernetesClient, KubernetesError, ResourceCollection};
use crate::report::audit::AuditResult;
use crate::report::style::format_count;

/// The number of Pods in one response, as in `kubectl`.
const PODS_PER_PAGE: usize = 500;
/// The most Pods that are read. Kubernetes supports clusters up to this size.
const MAX_PODS: usize = 150_000;
/// The most Events that one run writes.
const MAX_EVENTS: usize = 1_000;
/// How many Events are written concurrently.
const MAX_CONCURRENT_EVENTS: usize = 8;

/// The namespaces whose Pods are checked.
pub(crate) struct NamespaceFilter {
    /// If empty, all namespaces are selected.
    pub(crate) selected: BTreeSet<String>,
    pub(crate) left_out: BTreeSet<String>,
}

/// The Pods of a cluster that have not finished.
pub(crate) struct ClusterPods {
    client: KubernetesClient,
    pods: Vec<ListedPod>,
}

impl ClusterPods {
    pub(crate) async fn list(client: KubernetesClient, filter: &NamespaceFilter) -> Result<Self, Error> {
        let finished = ["status.phase!=Succeeded", "status.phase!=Failed"].map(str::to_owned);
        let left_out = filter.left_out.iter().map(|name| format!("metadata.namespace!={name}"));
        let selector = finished.into_iter().chain(left_out).collect::<Vec<_>>().join(",");
        let all_namespaces = filter.selected.is_empty().then_some(None);
        let mut pods = Vec::new();
        for namespace in filter.selected.iter().map(|name| Some(name.as_str())).chain(all_namespaces) {
            let collection =
                ResourceCollection::new("api/v1", namespace, "pods").with_field_selector(&selector);
            fetch_pod_pages(&client, &collection, &mut pods).await?;
        }
        Ok(Self { client, pods })
    }

    pub(crate) fn workloads(&self) -> Vec<Workload> {
        self.pods.iter().map(|pod| pod.workload.clone()).collect()
    }

    /// Writes an Event for each image of a Pod that may not run. `audit` is the result for [`Self::workloads`].
    /// Returns notes on the Events.
    pub(crate) async fn write_events(&self, audit: &AuditResult) -> Vec<String> {
        let events = self.plan_events(audit);
        let write = async |event: &PodEvent| {
            let collection = ResourceCollection::new("api/v1", Some(&event.namespace), "events");
            self.client.apply(&collection, &event.name, &event.object).await
        };
        let writes = stream::iter(events.iter().take(MAX_EVENTS)).map(write).buffered(MAX_CONCURRENT_EVENTS);
        let results: Vec<Result<(), KubernetesError>> = writes.collect().await;
        let written = results.iter().flatten().count();
        let mut notes = Vec::new();
        if written > 0 {
            notes.push(format!(
                "wrote {}: `kubectl events -A --types Warning` shows them",
                format_count(written, "Event")
            ));
        }
        if let Some(error) = results.into_iter().find_map(Result::err) {
            let error = Error::undecided("cannot write all Events").caused_by(error).to_string_with_causes();
            notes.push(format!("{error}. `--events` needs the rights to create and patch Events"));
        }
        if events.len() > MAX_EVENTS {
            notes.push(format!("only the first {MAX_EVENTS} of {} Events are written", events.len()));
        }
        notes
    }

    /// The Events of an audit, the most severe first.
    fn plan_events(&self, audit: &AuditResult) -> Vec<PodEvent> {
        let now = clock::now();
        let pod_of_each_use = self.pods.iter().flat_map(|pod| pod.workload.uses.iter().map(move |_| pod));
        let events = pod_of_each_use.zip(audit.image_uses()).filter_map(|(pod, (image_use, image))| {
            let event = pod.warning_event(image_use, image.answer, &image.why, now)?;
            Some(((image.answer.severity(), event.name.clone()), event))
        });
        // Containers of one Pod with the same image share an Event.
        events.collect::<BTreeMap<_, _>>().into_values().rev().collect()
    }
}

async fn fetch_pod_pages(
    client: &KubernetesClient,
    collection: &ResourceCollection,
    pods: &mut Vec<ListedPod>,
) -> Result<(), Error> {
    let mut continue_token = None;
    loop {
        let page = client.list_page(collection, PODS_PER_PAGE, continue_token.as_deref()).await;
        let page = page.map_err(|error| explain_failed_list(client, error))?;
        pods.extend(page.items);
        if pods.len() > MAX_PODS {
            return Err(Error::invalid_request(format!("the cluster has more than {MAX_PODS} Pods"))
                .hint("check one namespace at a time, with `--namespace`"));
        }
        continue_token = page.continue_token;
        if continue_token.is_none() {
            return Ok(());
        }
    }
}

fn explain_failed_list(client: &KubernetesClient, error: KubernetesError) -> Error {
    let hint = match error.status() {
        Some(401) => "log in to the cluster again, or select another login with `--context`",
        Some(403) => {
            "get the right to list Pods, or name the namespaces that you can read with `--namespace`"
        }
        _ => "check that `kubectl get pods -A` works, and try again",
    };
    Error::undecided(format!("cannot list the Pods of {}", client.origin())).caused_by(error).hint(hint)
}
