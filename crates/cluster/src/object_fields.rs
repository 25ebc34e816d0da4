//! The fields that the webhook reads of a Pod or workload. Each tenant of a cluster writes such objects, so all other fields
//! are skipped, and each list has a limit.

use quorate_types::limits::MAX_OBJECT_IMAGES;
use serde::de::DeserializeSeed as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::json_shape::JsonShape::{self, Fields, Labels, List, Scalar};

/// With this annotation set to `true`, a workload only gets warnings. Its Pods are still refused.
pub(crate) const REFUSE_ONLY_PODS_ANNOTATION: &str = "quorate.dev/refuse-only-pods";

/// One entry more than the limit shows that a list exceeds it.
const MAX_IMAGE_ENTRIES: usize = MAX_OBJECT_IMAGES + 1;
/// The most entries that are read of a list without images.
const MAX_OTHER_ENTRIES: usize = 100;

/// The places at which an object can have a Pod spec.
const POD_SPEC_POINTERS: [&str; 5] = [
    "/spec",
    "/spec/template/spec",
    "/spec/jobTemplate/spec/template/spec",
    "/template/spec",
    "/data/spec/template/spec",
];
/// The lists of a Pod spec whose entries can have an image.
const IMAGE_LISTS: [&str; 4] = ["containers", "initContainers", "ephemeralContainers", "volumes"];

const CONTAINERS: JsonShape =
    List(&Fields(&[("name", Scalar), ("image", Scalar), ("imageID", Scalar)]), MAX_IMAGE_ENTRIES);
const VOLUMES: JsonShape =
    List(&Fields(&[("name", Scalar), ("image", Fields(&[("reference", Scalar)]))]), MAX_IMAGE_ENTRIES);
const TOLERATIONS: JsonShape =
    List(&Fields(&[("key", Scalar), ("operator", Scalar), ("effect", Scalar)]), MAX_OTHER_ENTRIES);

const TEMPLATE: JsonShape = Fields(&[(
    "spec",
    Fields(&[
        ("containers", CONTAINERS),
        ("initContainers", CONTAINERS),
        ("ephemeralContainers", CONTAINERS),
        ("volumes", VOLUMES),
        ("hostNetwork", Scalar),
        ("tolerations", TOLERATIONS),
    ]),
)]);
/// The Job of a `CronJob`, or the workload of a `ControllerRevision`.
const NESTED_WORKLOAD: JsonShape = Fields(&[("spec", Fields(&[("template", TEMPLATE)]))]);

const SELECTOR_EXPRESSION: JsonShape =
    Fields(&[("key", Scalar), ("operator", Scalar), ("values", List(&Scalar, MAX_OTHER_ENTRIES))]);
const SELECTOR: JsonShape = Fields(&[
    ("matchLabels", Labels(MAX_OTHER_ENTRIES)),
    ("matchExpressions", List(&SELECTOR_EXPRESSION, MAX_OTHER_ENTRIES)),
]);

/// The spec of a Pod, or of a workload.
const SPEC: JsonShape = Fields(&[
    ("containers", CONTAINERS),
    ("initContainers", CONTAINERS),
    ("ephemeralContainers", CONTAINERS),
    ("volumes", VOLUMES),
    ("hostNetwork", Scalar),
    ("tolerations", TOLERATIONS),
    ("nodeName", Scalar),
    ("replicas", Scalar),
    ("selector", SELECTOR),
    ("template", TEMPLATE),
    ("jobTemplate", NESTED_WORKLOAD),
]);

const ANNOTATIONS: JsonShape = Fields(&[
    ("deployment.kubernetes.io/revision", Scalar),
    ("kubernetes.io/config.mirror", Scalar),
    (REFUSE_ONLY_PODS_ANNOTATION, Scalar),
]);
const OWNER: JsonShape =
    Fields(&[("controller", Scalar), ("kind", Scalar), ("name", Scalar), ("uid", Scalar)]);
const METADATA: JsonShape = Fields(&[
    ("name", Scalar),
    ("generateName", Scalar),
    ("namespace", Scalar),
    ("uid", Scalar),
    ("resourceVersion", Scalar),
    ("generation", Scalar),
    ("creationTimestamp", Scalar),
    ("deletionTimestamp", Scalar),
    ("labels", Fields(&[("pod-template-hash", Scalar)])),
    ("annotations", ANNOTATIONS),
    ("ownerReferences", List(&OWNER, MAX_OTHER_ENTRIES)),
]);

const STATUS: JsonShape = Fields(&[
    ("phase", Scalar),
    ("conditions", List(&Fields(&[("type", Scalar), ("status", Scalar)]), MAX_OTHER_ENTRIES)),
    ("containerStatuses", CONTAINERS),
    ("initContainerStatuses", CONTAINERS),
    ("ephemeralContainerStatuses", CONTAINERS),
    ("observedGeneration", Scalar),
    ("replicas", Scalar),
    ("updatedReplicas", Scalar),
    ("currentNumberScheduled", Scalar),
    ("updatedNumberScheduled", Scalar),
]);

const OBJECT: JsonShape = Fields(&[
    ("apiVersion", Scalar),
    ("kind", Scalar),
    ("metadata", METADATA),
    ("spec", SPEC),
    ("template", TEMPLATE),
    ("data", NESTED_WORKLOAD),
    ("revision", Scalar),
    ("status", STATUS),
]);

/// An object with only the fields that the webhook reads.
#[derive(Debug, Default)]
pub struct ObjectFields(pub Value);

impl<'de> Deserialize<'de> for ObjectFields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OBJECT.deserialize(deserializer).map(Self)
    }
}

impl ObjectFields {
    /// Whether the object exceeds [`MAX_OBJECT_IMAGES`], so that some of its images may be missing here.
    pub(crate) fn has_too_many_images(&self) -> bool {
        let specs = POD_SPEC_POINTERS.into_iter().filter_map(|pointer| self.0.pointer(pointer));
        let lists = specs.flat_map(|spec| IMAGE_LISTS.into_iter().filter_map(|key| spec[key].as_array()));
        lists.map(Vec::len).sum::<usize>() > MAX_OBJECT_IMAGES
    }
}

/// Why an object is refused if it exceeds [`MAX_OBJECT_IMAGES`].
pub fn describe_too_many_images() -> String {
    format!(
        "the object has more than {MAX_OBJECT_IMAGES} containers and volumes, so its images are not checked"
    )
}
