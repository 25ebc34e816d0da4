//! Pods and workloads as the API server lists them, and the images that their next Pods need.
//!
//! The alert of the webhook and the check of an upgrade both select their images with [`NeededImages`].

use std::collections::HashSet;

use jiff::Timestamp;
use quorate_types::oci::{Digest, Repository};
use serde::{Deserialize, Deserializer};
use serde_json::json;

use crate::document::DocumentNode;
use crate::event::EventTarget;
use crate::object::parse_workload;
use crate::object_fields::{ObjectFields, REFUSE_ONLY_PODS_ANNOTATION};
use crate::{ImageRole, ImageUse, Workload};

/// A resource whose objects have a Pod template.
#[derive(Debug, Clone, Copy)]
pub struct WorkloadResource {
    api_version: &'static str,
    kind: &'static str,
    pub plural: &'static str,
}

pub const WORKLOAD_RESOURCES: [WorkloadResource; 8] = [
    WorkloadResource { api_version: "apps/v1", kind: "Deployment", plural: "deployments" },
    WorkloadResource { api_version: "apps/v1", kind: "StatefulSet", plural: "statefulsets" },
    WorkloadResource { api_version: "apps/v1", kind: "DaemonSet", plural: "daemonsets" },
    WorkloadResource { api_version: "batch/v1", kind: "CronJob", plural: "cronjobs" },
    WorkloadResource { api_version: "v1", kind: "ReplicationController", plural: "replicationcontrollers" },
    WorkloadResource { api_version: "apps/v1", kind: "ReplicaSet", plural: "replicasets" },
    WorkloadResource { api_version: "apps/v1", kind: "ControllerRevision", plural: "controllerrevisions" },
    WorkloadResource { api_version: "batch/v1", kind: "Job", plural: "jobs" },
];
/// The kinds whose objects are the revisions of their controller.
const REVISION_KINDS: [&str; 3] = ["ReplicaSet", "ControllerRevision", "Job"];
/// The paths of the Pod spec in a workload.
const TEMPLATE_PATHS: [&[&str]; 3] = [
    &["spec", "template", "spec"],
    &["spec", "jobTemplate", "spec", "template", "spec"],
    &["data", "spec", "template", "spec"],
];

impl WorkloadResource {
    /// The path of the resource's API, such as `apis/apps/v1`.
    pub fn api_path(self) -> String {
        let root = if self.api_version.contains('/') { "apis" } else { "api" };
        format!("{root}/{}", self.api_version)
    }

    /// Whether the API server stores any JSON in such an object, even a number or a string that no parser reads.
    pub fn has_unchecked_content(self) -> bool {
        self.kind == "ControllerRevision"
    }
}

/// An item of a list. Items have no kind, so it counts as a Pod until [`Self::into_item_of`].
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct ListedObject {
    api_version: &'static str,
    uid: String,
    pub workload: Workload,
    pub created_at: Timestamp,
    /// The ID of the object that controls this object.
    controller: Option<String>,
    /// A rollback gives an old revision a new number.
    revision_number: u64,
    /// Whether the phase of a Pod is `Running`.
    is_running: bool,
    /// Whether admission never decides on a successor: the object is being deleted, a finished Job, or a static Pod.
    has_no_successor: bool,
    /// Whether an annotation states that the Pods may get other images than the template.
    refuses_only_pods: bool,
    /// Whether admission refuses the object for the number of its images. `workload` then only has the first ones.
    pub has_too_many_images: bool,
}

impl<'de> Deserialize<'de> for ListedObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = ObjectFields::deserialize(deserializer)?;
        let object = fields.root();
        let metadata = object.get("metadata");
        let annotations = metadata.get("annotations");
        let status = object.get("status");

        let template = TEMPLATE_PATHS.into_iter().find_map(|path| object.get_path(path).value);
        let template_as_pod = template.map(|spec| json!({ "metadata": metadata.json(), "spec": spec }));
        let pod = DocumentNode::deserialize(template_as_pod.as_ref().unwrap_or(object.json()));
        let workload = parse_workload("Pod", &pod.map_err(serde::de::Error::custom)?).unwrap_or_default();

        let mut owners = metadata.get("ownerReferences").entries();
        let controller = owners.find(|owner| owner.get("controller").json() == true);
        let revision = annotations.get("deployment.kubernetes.io/revision").as_text();
        let revision =
            revision.and_then(|number| number.parse().ok()).or(object.get("revision").json().as_u64());
        let created_at = metadata.get("creationTimestamp").as_text().and_then(|time| time.parse().ok());

        let is_finished = status.get("conditions").entries().any(|condition| {
            matches!(condition.get("type").as_text(), Some("Complete" | "Failed"))
                && condition.get("status").json() == "True"
        });
        let is_static = annotations.get("kubernetes.io/config.mirror").json().is_string();

        Ok(Self {
            api_version: "v1",
            uid: metadata.get("uid").as_text().unwrap_or_default().to_owned(),
            workload,
            created_at: created_at.unwrap_or(Timestamp::UNIX_EPOCH),
            controller: controller.and_then(|owner| owner.get("uid").as_text()).map(str::to_owned),
            revision_number: revision.unwrap_or_default(),
            is_running: status.get("phase").json() == "Running",
            has_no_successor: is_finished || is_static || !metadata.get("deletionTimestamp").json().is_null(),
            refuses_only_pods: annotations.get(REFUSE_ONLY_PODS_ANNOTATION).json() == "true",
            has_too_many_images: fields.has_too_many_images(),
        })
    }
}

impl ListedObject {
    /// This object, with the kind of the list that contains it.
    #[must_use]
    pub fn into_item_of(mut self, resource: WorkloadResource) -> Self {
        self.api_version = resource.api_version;
        resource.kind.clone_into(&mut self.workload.kind);
        self
    }

    pub fn namespace(&self) -> &str {
        self.workload.namespace.as_deref().unwrap_or_default()
    }

    pub fn is_pod(&self) -> bool {
        self.workload.kind == "Pod"
    }

    /// Whether a node has pulled this image of a Pod.
    pub fn has_started(&self, image_use: &ImageUse) -> bool {
        self.is_running || image_use.running.is_some()
    }

    /// The ID of the workload of which this object is a revision.
    pub fn find_revised_workload(&self) -> Option<&str> {
        self.controller.as_deref().filter(|_| REVISION_KINDS.contains(&&*self.workload.kind))
    }

    /// Sorts the revisions of a workload, from the oldest to the newest.
    pub fn revision_order(&self) -> (u64, Timestamp) {
        (self.revision_number, self.created_at)
    }

    /// A value that a workload shares with its Pods, and with no other object.
    pub fn workload_key(&self) -> Digest {
        let Workload { kind, name, maker, .. } = &self.workload;
        let (kind, name) = match maker {
            Some((kind, name)) if self.is_pod() => (kind, name),
            _ => (kind, name),
        };
        Digest::of(format!("{} {kind} {name}", self.namespace()).as_bytes())
    }

    pub fn event_target(&self) -> EventTarget<'_> {
        let Workload { kind, name, .. } = &self.workload;
        EventTarget { api_version: self.api_version, kind, namespace: self.namespace(), name, uid: &self.uid }
    }
}

/// Selects the images that must be allowed for a cluster to replace its Pods, and to start its idle workloads.
#[derive(Default)]
pub struct NeededImages {
    workloads_with_pods: HashSet<Digest>,
    /// For each workload, the repositories of its Pods.
    running_repositories: HashSet<(Digest, Digest)>,
}

impl NeededImages {
    /// The needed images of an object. All Pods must come before the workloads.
    ///
    /// A revision needs none: its workload has the current template, and its Pods count themselves.
    pub fn select<'a>(
        &mut self,
        object: &'a ListedObject,
        has_rule: impl Fn(&Repository) -> bool,
    ) -> Vec<&'a ImageUse> {
        let is_revision =
            object.find_revised_workload().is_some() || object.workload.kind == "ControllerRevision";
        if is_revision || object.has_no_successor {
            return Vec::new();
        }

        let key = object.workload_key();
        let uses = object.workload.uses.iter().filter(|image_use| image_use.role != ImageRole::Ephemeral);
        if object.is_pod() {
            self.workloads_with_pods.insert(key);
            self.running_repositories.extend(uses.clone().map(|image_use| (key, hash_repository(image_use))));
            return uses.collect();
        }

        // Another webhook may replace an image of the template. The Pods show that, if there are any.
        let has_pods = self.workloads_with_pods.contains(&key);
        let reaches_pods = |image_use: &&ImageUse| {
            if has_pods {
                self.running_repositories.contains(&(key, hash_repository(image_use)))
            } else if object.refuses_only_pods {
                image_use.image.as_ref().is_ok_and(|image| has_rule(&image.repository))
            } else {
                !image_use.is_placeholder()
            }
        };
        uses.filter(reaches_pods).collect()
    }
}

fn hash_repository(image_use: &ImageUse) -> Digest {
    let repository = image_use.image.as_ref().map(|image| image.repository.to_string());
    Digest::of(repository.as_deref().unwrap_or(&image_use.written).as_bytes())
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn pod_spec(images: &[&str]) -> Value {
        json!({ "containers": images.iter().map(|image| json!({ "name": image, "image": image })).collect::<Vec<_>>() })
    }

    fn parse_template(kind: &str, metadata: &Value, status: &Value, images: &[&str]) -> ListedObject {
        let object = json!({ "metadata": metadata, "spec": { "template": { "spec": pod_spec(images) } }, "status": status });
        let resource = WORKLOAD_RESOURCES.into_iter().find(|resource| resource.kind == kind).unwrap();
        ListedObject::deserialize(object).unwrap().into_item_of(resource)
    }

    fn select_names(needed: &mut NeededImages, object: &ListedObject) -> Vec<String> {
        needed
            .select(object, |repository| repository.path() == "library/app")
            .into_iter()
            .map(|image_use| image_use.written.clone())
            .collect()
    }

    #[test]
    fn an_idle_workload_needs_its_template_and_history_needs_nothing() {
        let owners = json!([{ "kind": "Any", "name": "web", "uid": "1", "controller": true }]);
        let finished = json!({ "conditions": [{ "type": "Complete", "status": "True" }] });
        for (kind, metadata, status, is_needed) in [
            ("Deployment", json!({}), Value::Null, true),
            ("StatefulSet", json!({ "ownerReferences": owners }), Value::Null, true),
            ("ReplicaSet", json!({}), Value::Null, true),
            ("Job", json!({}), Value::Null, true),
            ("ReplicaSet", json!({ "ownerReferences": owners }), Value::Null, false),
            ("ControllerRevision", json!({}), Value::Null, false),
            ("Job", json!({}), finished, false),
            ("Deployment", json!({ "deletionTimestamp": "2026-01-01T00:00:00Z" }), Value::Null, false),
        ] {
            let object = parse_template(kind, &metadata, &status, &["app:1", "auto"]);
            let expected = if is_needed { vec!["app:1"] } else { Vec::new() };
            assert_eq!(select_names(&mut NeededImages::default(), &object), expected, "{kind} {metadata}");
        }
    }

    #[test]
    fn neither_deep_fields_nor_many_images_make_an_object_unreadable() {
        let deep = format!("{}0{}", r#"{"f:a":"#.repeat(5_000), "}".repeat(5_000));
        let parse = |count: usize| {
            let spec = pod_spec(&vec!["app:1"; count]);
            let text =
                format!(r#"{{"metadata":{{"managedFields":[{deep}],"labels":{deep}}},"spec":{spec}}}"#);
            let pod: ListedObject = serde_json::from_str(&text).unwrap();
            (pod.workload.uses.len(), pod.has_too_many_images)
        };
        assert_eq!([1, 1_000, 5_000].map(parse), [(1, false), (1_000, false), (1_001, true)]);
    }

    #[test]
    fn pods_show_which_images_of_their_template_another_webhook_replaces() {
        let owners = json!([{ "kind": "StatefulSet", "name": "web", "uid": "1", "controller": true }]);
        let mut spec = pod_spec(&["app:1", "mirror.test/proxy:1"]);
        spec["ephemeralContainers"] = json!([{ "name": "debug", "image": "busybox" }]);
        let pod = json!({ "metadata": { "name": "web-0", "ownerReferences": owners }, "spec": spec });
        let template = |name| {
            parse_template("StatefulSet", &json!({ "name": name }), &Value::Null, &["app:2", "proxy:1"])
        };
        let annotated = json!({ "annotations": { REFUSE_ONLY_PODS_ANNOTATION: "true" } });
        let annotated = parse_template("Job", &annotated, &Value::Null, &["app:2", "proxy:1"]);

        let needed = &mut NeededImages::default();
        let pod = ListedObject::deserialize(pod).unwrap();
        assert_eq!(select_names(needed, &pod), ["app:1", "mirror.test/proxy:1"]);
        assert_eq!(select_names(needed, &template("web")), ["app:2"]);
        assert_eq!(select_names(needed, &template("idle")), ["app:2", "proxy:1"]);
        assert_eq!(select_names(needed, &annotated), ["app:2"]);
    }
}
