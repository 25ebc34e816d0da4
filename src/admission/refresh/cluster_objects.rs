//! Lists the images of Pods, of workloads and of their previous revisions, and writes Events about refused images.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use quorate_clients::kubernetes::pods::{NamespaceFilter, visit_unfinished_pods};
use quorate_clients::kubernetes::{KubernetesClient, ResourceCollection};
use quorate_cluster::listed_pod::{ListedPod, PodEvent};
use quorate_cluster::name::expand_image_name;
use quorate_cluster::object::parse_objects;
use quorate_cluster::{AdmissionDecision, ImageUse, RunningImageId};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use crate::admission::rules::{AdmissionRules, digest_in};
use crate::admission::used_images::{ImageUsage, ListedUse, MAX_USED_NAMES, StartedPod, UsedImages};

/// The workloads with a Pod template, as API group and resource.
const WORKLOAD_RESOURCES: [(&str, &str); 8] = [
    ("apis/apps/v1", "deployments"),
    ("apis/apps/v1", "statefulsets"),
    ("apis/apps/v1", "daemonsets"),
    ("apis/batch/v1", "cronjobs"),
    ("api/v1", "replicationcontrollers"),
    ("apis/apps/v1", "replicasets"),
    ("apis/apps/v1", "controllerrevisions"),
    ("apis/batch/v1", "jobs"),
];
/// The resources whose objects are the revisions of their controller.
const REVISION_RESOURCES: [&str; 3] = ["replicasets", "controllerrevisions", "jobs"];
/// The places of the Pod spec in these resources.
const POD_SPEC_POINTERS: [&str; 3] =
    ["/spec/template/spec", "/spec/jobTemplate/spec/template/spec", "/data/spec/template/spec"];
const WORKLOADS_PER_PAGE: usize = 200;
/// The revisions of a workload that stay fresh: the current one, and the last one with other images.
const FRESH_REVISIONS: usize = 2;
/// The most Events that one list writes.
const MAX_EVENTS: usize = 1_000;

/// Replaces the used images by those of the cluster's objects, and writes an Event for each Pod with a refused image.
pub(super) async fn follow_cluster(
    client: &KubernetesClient,
    rules: &AdmissionRules,
    used: &UsedImages,
) -> Result<(), Error> {
    let start = clock::monotonic_now();
    let mut list = ImageList { rules, used, names: HashMap::new(), events: BTreeMap::new() };
    visit_unfinished_pods(client, &NamespaceFilter::default(), |pod| list.add_pod(&pod)).await?;

    let mut listed = Ok(());
    for (group, resource) in WORKLOAD_RESOURCES {
        listed = listed.and(list.add_workloads(client, group, resource).await);
    }
    used.replace_with_listed(list.names, start, listed.is_ok());

    listed.and(write_events(client, list.events.into_values()).await)
}

/// Writes all Events, and returns the first failure.
async fn write_events(
    client: &KubernetesClient,
    events: impl Iterator<Item = PodEvent>,
) -> Result<(), Error> {
    let mut result = Ok(());
    for PodEvent { namespace, name, mut object } in events {
        object["source"]["component"] = "quorate-webhook".into();
        let collection = ResourceCollection::new("api/v1", Some(&namespace), "events");
        match client.apply(&collection, &name, &object).await {
            // A namespace that is being deleted refuses Events, but other namespaces accept them.
            Err(error) if error.status().is_some() => result = result.and(Err(error)),
            Err(error) => {
                result = Err(error);
                break;
            }
            Ok(()) => {}
        }
    }
    result.map_err(|error| Error::undecided("cannot write Events about refused images").caused_by(error))
}

struct ImageList<'a> {
    rules: &'a AdmissionRules,
    used: &'a UsedImages,
    names: HashMap<ImageName, ListedUse>,
    /// By name: containers of one Pod with the same image share an Event.
    events: BTreeMap<String, PodEvent>,
}

impl ImageList<'_> {
    fn add_name(&mut self, name: ImageName, usage: ImageUsage) -> Option<&mut ListedUse> {
        let has_room = self.names.len() < MAX_USED_NAMES || self.names.contains_key(&name);
        if !has_room || !self.rules.needs_votes_on(&name.reference) {
            return None;
        }

        let listed = self.names.entry(name).or_default();
        listed.usage = listed.usage.max(usage);
        Some(listed)
    }

    fn add_pod(&mut self, DatedPod { pod, created_at }: &DatedPod) {
        for image_use in &pod.workload.uses {
            let Some(running) = self.add_container(image_use, *created_at) else { continue };
            let used = self.used.lock();
            let Some(refusal) = used.get(&running).and_then(|image| image.find_refusal()) else { continue };

            // The Event does not show the digest of the decision.
            let decision = AdmissionDecision::Refused(Digest::of(b""));
            if self.events.len() < MAX_EVENTS
                && let Some(event) = pod.warning_event(image_use, decision, refusal, clock::now())
            {
                self.events.insert(event.name.clone(), event);
            }
        }
    }

    /// Adds the image that a container runs, and the tag that its replacement may use. Returns the name that is judged.
    fn add_container(&mut self, image_use: &ImageUse, created_at: Timestamp) -> Option<ImageName> {
        let name = parse_name(image_use)?;
        let pinned_digest = digest_in(&name.reference);
        let digest = match (pinned_digest, &image_use.running) {
            (Some(digest), _) => Some(digest),
            (None, Some(RunningImageId::Image(digest))) => Some(*digest),
            (None, _) => None,
        };
        let Some(digest) = digest else {
            self.add_name(name.clone(), ImageUsage::Running);
            return Some(name);
        };

        let is_pinned = pinned_digest.is_some();
        let running = ImageName {
            reference: name.reference.repository.at_digest(digest),
            pinned_tag: name.tag().cloned(),
        };
        self.add_name(
            running.clone(),
            if is_pinned { ImageUsage::Running } else { ImageUsage::ReportedByNode },
        );
        if !is_pinned && self.used.lock().get(&running).is_some_and(|image| image.is_unidentified()) {
            self.add_name(name.clone(), ImageUsage::Running);
            return Some(name);
        }

        // If the webhook has added the digest, the template only has the text before it.
        let without_digest =
            image_use.written.split('@').next().and_then(|text| expand_image_name(text).ok());
        if let Some(listed) = without_digest.and_then(|tag| self.add_name(tag.into(), ImageUsage::Idle))
            && listed.newest_pod.as_ref().is_none_or(|newest| newest.created_at < created_at)
        {
            listed.newest_pod = Some(Box::new(StartedPod { digest, created_at, is_pinned }));
        }
        Some(running)
    }

    async fn add_workloads(
        &mut self,
        client: &KubernetesClient,
        group: &str,
        resource: &str,
    ) -> Result<(), Error> {
        let mut revisions_by_controller: HashMap<String, Vec<ListedTemplate>> = HashMap::new();
        let add_template = |mut template: ListedTemplate| {
            template.images.retain(|name| self.rules.needs_votes_on(&name.reference));
            match template.controller.take().filter(|_| REVISION_RESOURCES.contains(&resource)) {
                _ if template.images.is_empty() => {}
                Some(controller) => {
                    add_revision(revisions_by_controller.entry(controller).or_default(), template);
                }
                None => self.add_template(template),
            }
        };

        let collection = ResourceCollection::new(group, None, resource);
        let result = client.visit_all(&collection, WORKLOADS_PER_PAGE, add_template).await;
        for template in revisions_by_controller.into_values().flatten() {
            self.add_template(template);
        }
        result.map_err(|error| {
            Error::undecided(format!("cannot list the {resource} of the cluster")).caused_by(error)
        })
    }

    fn add_template(&mut self, template: ListedTemplate) {
        for name in template.images {
            self.add_name(name, ImageUsage::Idle);
        }
    }
}

/// Keeps the newest revisions with different images. `kubectl rollout restart` makes a revision with the same images.
fn add_revision(revisions: &mut Vec<ListedTemplate>, revision: ListedTemplate) {
    revisions.push(revision);
    revisions.sort_by_key(|revision| Reverse(revision.position));
    revisions.dedup_by(|older, newer| older.images == newer.images);
    revisions.truncate(FRESH_REVISIONS);
}

fn parse_name(image_use: &ImageUse) -> Option<ImageName> {
    Some(ImageName::new(image_use.image.clone().ok()?, &image_use.written))
}

fn parse_creation_time(object: &Value) -> Timestamp {
    let time = object["metadata"]["creationTimestamp"].as_str();
    time.and_then(|time| time.parse().ok()).unwrap_or(Timestamp::UNIX_EPOCH)
}

struct DatedPod {
    pod: ListedPod,
    created_at: Timestamp,
}

impl<'de> Deserialize<'de> for DatedPod {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let object = Value::deserialize(deserializer)?;
        let pod = ListedPod::deserialize(&object).map_err(serde::de::Error::custom)?;
        Ok(Self { pod, created_at: parse_creation_time(&object) })
    }
}

/// An object with a Pod template.
struct ListedTemplate {
    images: Vec<ImageName>,
    /// The ID of the object that controls this object.
    controller: Option<String>,
    /// The revision number, and the time of creation. A rollback gives an old object a new number.
    position: (u64, Timestamp),
}

impl<'de> Deserialize<'de> for ListedTemplate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let object = Value::deserialize(deserializer)?;
        let metadata = &object["metadata"];

        let spec = POD_SPEC_POINTERS.into_iter().find_map(|pointer| object.pointer(pointer));
        let pods =
            parse_objects(&json!({ "kind": "Pod", "spec": spec }).to_string()).unwrap_or_default().workloads;
        let images = pods.iter().flat_map(|pod| &pod.uses).filter_map(parse_name).collect();

        let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
        let controller =
            owners.find(|owner| owner["controller"] == true).and_then(|owner| owner["uid"].as_str());

        let annotation = metadata["annotations"]["deployment.kubernetes.io/revision"].as_str();
        let number = annotation.and_then(|number| number.parse().ok()).or(object["revision"].as_u64());
        let position = (number.unwrap_or_default(), parse_creation_time(&object));
        Ok(Self { images, controller: controller.map(str::to_owned), position })
    }
}
