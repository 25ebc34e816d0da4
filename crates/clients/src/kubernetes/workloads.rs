//! Lists the workloads of a cluster, and the namespaces that its webhook checks.

use std::collections::BTreeSet;

use quorate_cluster::listed_object::{ListedObject, WORKLOAD_RESOURCES};
use quorate_cluster::namespaces::CheckedNamespaces;
use quorate_types::error::Error;
use serde::Deserialize;

use super::metadata::ObjectMetadata;
use super::{KubernetesClient, ResourceCollection};

const WORKLOADS_PER_PAGE: usize = 200;
const NAMESPACES_PER_PAGE: usize = 500;

/// Passes each object with a Pod template to `visit`. If a resource cannot be listed, the other ones still are.
pub async fn visit_workloads(
    client: &KubernetesClient,
    mut visit: impl FnMut(ListedObject),
) -> Result<(), Error> {
    let mut result = Ok(());
    for resource in WORKLOAD_RESOURCES {
        let collection = ResourceCollection::new(&resource.api_path(), None, resource.plural);
        let visit_json = |item: &[u8]| {
            match serde_json::from_slice::<ListedObject>(item) {
                Ok(object) => visit(object.into_item_of(resource)),
                // No controller has written such a revision, so no rollback needs its images.
                Err(_) if resource.has_unchecked_content() => {}
                Err(error) => return Err(error.into()),
            }
            Ok(())
        };
        if let Err(error) = client.visit_all_as_json(&collection, WORKLOADS_PER_PAGE, visit_json).await {
            let message = format!("cannot list the {} of the cluster", resource.plural);
            result = result.and(Err(Error::undecided(message).caused_by(error)));
        }
    }
    result
}

/// The namespaces that a webhook in `own_namespace` checks. `selector` is a label selector, as in `kubectl`.
pub async fn fetch_checked_namespaces(
    client: &KubernetesClient,
    own_namespace: &str,
    selector: Option<&str>,
) -> Result<CheckedNamespaces, Error> {
    #[derive(Deserialize)]
    #[serde(expecting = "a Namespace")]
    struct RawNamespace {
        metadata: ObjectMetadata,
    }

    let Some(selector) = selector else { return Ok(CheckedNamespaces::new(own_namespace, None)) };

    let collection = ResourceCollection::new("api/v1", None, "namespaces").with_label_selector(selector);
    let mut selected = BTreeSet::new();
    let add_name = |namespace: RawNamespace| {
        selected.insert(namespace.metadata.name);
    };
    let listed = client.visit_all(&collection, NAMESPACES_PER_PAGE, add_name).await;
    listed.map_err(|error| Error::undecided("cannot list the namespaces").caused_by(error))?;
    Ok(CheckedNamespaces::new(own_namespace, Some(selected)))
}
