//! For `audit`: lists the Pods of a cluster, and reports their refused images as Events.

use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt as _};
use quorate_clients::kubernetes::pods::{NamespaceFilter, visit_unfinished_pods};
use quorate_clients::kubernetes::{KubernetesClient, KubernetesError, KubernetesLogin};
use quorate_cluster::Workload;
use quorate_cluster::event::WarningEvent;
use quorate_cluster::listed_pod::ListedPod;
use quorate_report::audit::AuditResult;
use quorate_report::style::format_count;
use quorate_system::clock;
use quorate_types::error::Error;

/// The most Events that one run writes.
const MAX_EVENTS: usize = 1_000;
/// How many Events are written concurrently.
const MAX_CONCURRENT_EVENTS: usize = 8;

/// The Pods of a cluster that have not finished.
pub(crate) struct ClusterPods {
    pub(crate) client: KubernetesClient,
    /// The context of the kubeconfig, if the login has one.
    pub(crate) context: Option<String>,
    pods: Vec<ListedPod>,
}

impl ClusterPods {
    pub(crate) async fn list(login: KubernetesLogin, filter: &NamespaceFilter) -> Result<Self, Error> {
        let context = login.context.clone();
        let client = KubernetesClient::new(login)?;

        let mut pods = Vec::new();
        visit_unfinished_pods(&client, filter, |pod| pods.push(pod)).await?;
        Ok(Self { client, context, pods })
    }

    pub(crate) fn has_pod_in(&self, namespace: &str) -> bool {
        self.pods.iter().any(|pod| pod.workload.namespace.as_deref() == Some(namespace))
    }

    pub(crate) fn workloads(&self) -> Vec<Workload> {
        self.pods.iter().map(|pod| pod.workload.clone()).collect()
    }

    /// Writes an Event for each image of a Pod that may not run. `audit` is the result for [`Self::workloads`].
    /// Returns notes on the Events.
    pub(crate) async fn write_events(&self, audit: &AuditResult) -> Vec<String> {
        let events = self.plan_events(audit);
        let write = async |event: &WarningEvent| self.client.write_event(event, "quorate-audit").await;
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
    fn plan_events(&self, audit: &AuditResult) -> Vec<WarningEvent> {
        let now = clock::now();
        let pod_of_each_use = self.pods.iter().flat_map(|pod| pod.workload.uses.iter().map(move |_| pod));
        let events = pod_of_each_use.zip(audit.image_uses()).filter_map(|(pod, (image_use, image))| {
            let event = pod.warning_event(image_use, image.answer, &image.detail, now)?;
            Some(((image.answer.severity(), event.name.clone()), event))
        });
        // Containers of one Pod with the same image share an Event.
        events.collect::<BTreeMap<_, _>>().into_values().rev().collect()
    }
}
