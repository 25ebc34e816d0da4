//! The table of the fields that are read of a Pod or workload: `OBJECT`. All other fields are skipped.
//!
//! - The webhook reads JSON that each tenant of a cluster can write. It keeps a field only at its path in the table, and
//!   each list has a limit.
//! - A YAML alias can move a value to any path. So in files, YAML or JSON, the keys of the table are kept at any depth,
//!   and lists are complete. The Pods that `audit` lists are read like files.
//!
//! Code reads both results through `Field`, which checks each key against the table.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use quorate_types::limits::MAX_OBJECT_IMAGES;
use serde::de::DeserializeSeed as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::json_shape::JsonShape::{self, Fields, Labels, List, OnlyFiles, OnlyWebhook, Scalar};

/// With this annotation set to `true`, a workload only gets warnings. Its Pods are still refused.
pub(crate) const REFUSE_ONLY_PODS_ANNOTATION: &str = "quorate.dev/refuse-only-pods";

/// One entry more than the limit shows that a list exceeds it.
const MAX_IMAGE_ENTRIES: usize = MAX_OBJECT_IMAGES + 1;
/// The most entries that are read of a list without images.
const MAX_OTHER_ENTRIES: usize = 100;

/// The paths at which an object can have a Pod spec.
const POD_SPEC_PATHS: [&[&str]; 5] = [
    &["spec"],
    &["spec", "template", "spec"],
    &["spec", "jobTemplate", "spec", "template", "spec"],
    &["template", "spec"],
    &["data", "spec", "template", "spec"],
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
    ("nodeName", OnlyWebhook(&Scalar)),
    ("replicas", OnlyWebhook(&Scalar)),
    ("selector", OnlyWebhook(&SELECTOR)),
    ("template", TEMPLATE),
    ("jobTemplate", NESTED_WORKLOAD),
    // The image that the operator of a custom resource runs.
    ("image", OnlyFiles),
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
    ("generation", OnlyWebhook(&Scalar)),
    ("creationTimestamp", OnlyWebhook(&Scalar)),
    ("deletionTimestamp", Scalar),
    ("labels", Fields(&[("pod-template-hash", Scalar)])),
    ("annotations", OnlyWebhook(&ANNOTATIONS)),
    ("ownerReferences", List(&OWNER, MAX_OTHER_ENTRIES)),
]);

const STATUS: JsonShape = Fields(&[
    ("phase", OnlyWebhook(&Scalar)),
    ("conditions", OnlyWebhook(&List(&Fields(&[("type", Scalar), ("status", Scalar)]), MAX_OTHER_ENTRIES))),
    ("containerStatuses", CONTAINERS),
    ("initContainerStatuses", CONTAINERS),
    ("ephemeralContainerStatuses", CONTAINERS),
    ("observedGeneration", OnlyWebhook(&Scalar)),
    ("replicas", OnlyWebhook(&Scalar)),
    ("updatedReplicas", OnlyWebhook(&Scalar)),
    ("currentNumberScheduled", OnlyWebhook(&Scalar)),
    ("updatedNumberScheduled", OnlyWebhook(&Scalar)),
]);

/// A Pod, a workload, or a list of objects.
///
/// In a file, a kept key that appears twice in one object is an error. So a key without `OnlyWebhook` can make `audit`
/// refuse more files.
const OBJECT: JsonShape = Fields(&[
    ("apiVersion", Scalar),
    ("kind", Scalar),
    ("metadata", METADATA),
    ("spec", SPEC),
    ("template", TEMPLATE),
    ("data", OnlyWebhook(&NESTED_WORKLOAD)),
    ("revision", OnlyWebhook(&Scalar)),
    ("status", STATUS),
    ("items", OnlyFiles),
]);

/// Whether the value of `key` is kept in a file. Skipping all other keys saves memory for large lists of Pods.
pub(crate) fn is_kept_in_files(key: &str) -> bool {
    static KEYS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| list_keys_for_files(OBJECT));
    KEYS.contains(key)
}

fn list_keys_for_files(shape: JsonShape) -> BTreeSet<&'static str> {
    match shape {
        Fields(fields) => {
            let kept = fields.iter().filter(|(_, shape)| shape.for_files().is_some());
            kept.flat_map(|&(key, shape)| list_keys_for_files(shape).into_iter().chain([key])).collect()
        }
        List(entry, _) => list_keys_for_files(*entry),
        _ => BTreeSet::new(),
    }
}

/// A value that was read by the table: JSON of the webhook, or a node of a file.
pub(crate) trait FieldValue: Sized {
    /// The shape of a field for this reader. `None` if the reader skips the field.
    fn select_shape(shape: JsonShape) -> Option<JsonShape>;
    fn find_child(&self, key: &str) -> Option<&Self>;
    /// The entries of a list. `None` for any other value.
    fn list_entries(&self) -> Option<impl Iterator<Item = &Self>>;
    fn to_text(&self) -> Option<&str>;
}

impl FieldValue for Value {
    fn select_shape(shape: JsonShape) -> Option<JsonShape> {
        shape.for_webhook()
    }

    fn find_child(&self, key: &str) -> Option<&Self> {
        self.get(key)
    }

    fn list_entries(&self) -> Option<impl Iterator<Item = &Self>> {
        self.as_array().map(|list| list.iter())
    }

    fn to_text(&self) -> Option<&str> {
        self.as_str()
    }
}

/// An object or one of its fields, with its place in the table.
///
/// A skipped field looks like an absent one, which could hide an image. So a read of a key that the table lacks at this
/// path fails in each test that reaches it, even if the object of that test has no such field.
pub(crate) struct Field<'a, V> {
    /// `None` if the object lacks the field.
    pub(crate) value: Option<&'a V>,
    shape: JsonShape,
}

impl<V> Clone for Field<'_, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V> Copy for Field<'_, V> {}

impl<'a, V: FieldValue> Field<'a, V> {
    pub(crate) fn of_object(object: &'a V) -> Self {
        Self { value: Some(object), shape: OBJECT }
    }

    pub(crate) fn get(self, key: &str) -> Self {
        let shape = self.shape.find_field(key).and_then(V::select_shape);
        debug_assert!(shape.is_some(), "the table of fields lacks `{key}` at this path, or for this reader");
        Self { value: self.value.and_then(|value| value.find_child(key)), shape: shape.unwrap_or(Scalar) }
    }

    pub(crate) fn get_path(self, path: &[&str]) -> Self {
        path.iter().fold(self, |field, key| field.get(key))
    }

    /// Whether the object contains `key`, even with the value `null`.
    pub(crate) fn has_key(self, key: &str) -> bool {
        self.get(key).value.is_some()
    }

    pub(crate) fn is_list(self) -> bool {
        self.value.and_then(V::list_entries).is_some()
    }

    /// The entries of a list. Any other value has none.
    pub(crate) fn entries(self) -> impl Iterator<Item = Self> {
        let shape = if let List(entry, _) = self.shape { *entry } else { Scalar };
        let entries = self.value.and_then(V::list_entries).into_iter().flatten();
        entries.map(move |entry| Self { value: Some(entry), shape })
    }

    pub(crate) fn as_text(self) -> Option<&'a str> {
        self.value?.to_text()
    }
}

impl<'a> Field<'a, Value> {
    /// The value. It is null if the object lacks the field.
    pub(crate) fn json(self) -> &'a Value {
        self.value.unwrap_or(&Value::Null)
    }
}

/// An object with only the fields that the webhook reads.
#[derive(Debug, Default)]
pub struct ObjectFields(pub Value);

impl<'de> Deserialize<'de> for ObjectFields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OBJECT.deserialize(deserializer).map(Self)
    }
}

impl ObjectFields {
    pub(crate) fn root(&self) -> Field<'_, Value> {
        Field::of_object(&self.0)
    }

    /// Whether the object exceeds [`MAX_OBJECT_IMAGES`], so that some of its images may be missing here.
    pub(crate) fn has_too_many_images(&self) -> bool {
        let specs = POD_SPEC_PATHS.into_iter().map(|path| self.root().get_path(path));
        let lists = specs.flat_map(|spec| IMAGE_LISTS.map(|key| spec.get(key)));
        lists.flat_map(Field::entries).count() > MAX_OBJECT_IMAGES
    }
}

/// Why an object is refused if it exceeds [`MAX_OBJECT_IMAGES`].
pub fn describe_too_many_images() -> String {
    format!(
        "the object has more than {MAX_OBJECT_IMAGES} containers and volumes, so its images are not checked"
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::document::DocumentNode;

    #[test]
    fn each_reader_keeps_its_fields_of_the_table() {
        let object = json!({ "kind": "A", "spec": { "image": "app", "replicas": 1, "other": 1 } });
        let webhook = ObjectFields::deserialize(&object).unwrap();
        assert_eq!(webhook.0, json!({ "kind": "A", "spec": { "replicas": 1 } }));

        let file = DocumentNode::deserialize(&object).unwrap();
        let spec = file.get("spec");
        assert_eq!(["image", "replicas", "other"].map(|key| spec.find(key).is_some()), [true, false, false]);
    }

    #[test]
    #[should_panic(expected = "lacks `nodeName`")]
    fn a_key_is_only_read_at_its_path_in_the_table() {
        Field::of_object(&Value::Null).get_path(&["spec", "template", "spec", "nodeName"]);
    }

    #[test]
    #[should_panic(expected = "lacks `replicas`")]
    fn a_key_of_the_webhook_is_not_read_in_a_file() {
        Field::of_object(&DocumentNode::Null).get_path(&["spec", "replicas"]);
    }
}
