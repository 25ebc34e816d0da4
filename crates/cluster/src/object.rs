//! Finds the images of Pods and of objects with Pod templates.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::rc::Rc;

use quorate_types::oci::{Digest, Reference, TagOrDigest};

pub use crate::document::KubernetesObjectError;
use crate::document::{DocumentError, DocumentNode, JsonDocument, MAX_OBJECTS_OR_IMAGES};
use crate::json_with_comments::{JsonAndComments, find_comment_in_json, split_json_and_comments};
use crate::name::{ImageNameError, expand_image_name};
use crate::object_fields::Field;
use crate::yaml_reader::visit_yaml_documents;

/// An object or one of its fields.
type ObjectField<'a> = Field<'a, DocumentNode>;

/// The API groups of the built-in workloads.
const WORKLOAD_GROUPS: [&str; 4] = ["", "apps", "batch", "extensions"];

/// The API groups whose objects start no images, with their subgroups. Operators use other groups below `k8s.io`.
const GROUPS_WITHOUT_IMAGES: [&str; 15] = [
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "apiserver.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "certificates.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
];

/// The paths at which other kinds of objects usually have a Pod spec.
const POD_SPEC_PATHS: [&[&str]; 4] = [
    &["spec", "template", "spec"],
    &["spec", "jobTemplate", "spec", "template", "spec"],
    &["template", "spec"],
    &["spec"],
];
/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 200;

/// The Kubernetes objects in a text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KubernetesObjects {
    /// How many objects there are, of any kind.
    pub count: usize,
    /// The objects that use images.
    pub workloads: Vec<Workload>,
    /// The number of custom resources without a recognized image, by kind. Their operators may still run
    /// images.
    pub unchecked: BTreeMap<String, usize>,
}

/// A Pod, or an object with a Pod template.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Workload {
    /// The kind, such as `Deployment`.
    pub kind: String,
    /// The namespace, if the object has one.
    pub namespace: Option<String>,
    /// The name, or `generateName` followed by `*`.
    pub name: String,
    /// The kind and name of a Pod's controller.
    pub maker: Option<(String, String)>,
    /// Whether the Pods run before their node is ready, as network plugins do.
    pub starts_nodes: bool,
    /// The images, in the order of the object.
    pub uses: Vec<ImageUse>,
}

/// An image that an object uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageUse {
    /// How the object uses the image.
    pub role: ImageRole,
    /// The name of the container or volume.
    pub name: String,
    /// The index in the list of containers or volumes.
    pub number: usize,
    /// The image as it is written.
    pub written: String,
    /// The full reference, or why the name is invalid.
    pub image: Result<Reference, ImageNameError>,
    /// The byte range of the name in the manifest, if it is known.
    pub at: Option<Range<usize>>,
    /// The running image, according to the Pod's status.
    pub running: Option<RunningImageId>,
    /// Whether the running image never stands in for the name: the name has a digest, or differs from the name in `status`.
    pub can_start: bool,
}

/// How an object uses an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ImageRole {
    /// A container.
    Container,
    /// An init container or a sidecar.
    Init,
    /// A container that was added to a running Pod.
    Ephemeral,
    /// An image volume.
    Volume,
}

/// How a node names the image that it runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RunningImageId {
    /// By the digest of its manifest or index.
    Image(Digest),
    /// By the digest of its config, which several manifests can share.
    Config(Digest),
    /// By an ID in an unknown format.
    Other(String),
}

impl ImageRole {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Container, Self::Init, Self::Ephemeral, Self::Volume];

    /// The name of the role in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Container => "container",
            Self::Init => "init",
            Self::Ephemeral => "ephemeral",
            Self::Volume => "volume",
        }
    }

    /// The keys for this role in the `spec` and the `status` of a Pod.
    fn spec_and_status_keys(self) -> (&'static str, &'static str) {
        match self {
            Self::Container => ("containers", "containerStatuses"),
            Self::Init => ("initContainers", "initContainerStatuses"),
            Self::Ephemeral => ("ephemeralContainers", "ephemeralContainerStatuses"),
            Self::Volume => ("volumes", ""),
        }
    }
}

/// The objects in a text, with the images that they use: YAML or JSON, several documents, lists.
///
/// # Errors
/// When the text cannot be read, or a document has no `kind`.
pub fn parse_objects(text: &str) -> Result<KubernetesObjects, KubernetesObjectError> {
    let (objects, skipped) = parse_objects_and_list_skipped(text, false)?;
    require_no_skipped_documents(text, &objects, &skipped).map(|()| objects)
}

/// Like [`parse_objects`], but also finds the byte range of each image in JSON.
pub fn parse_objects_with_spans(text: &str) -> Result<KubernetesObjects, KubernetesObjectError> {
    let (objects, skipped) = parse_objects_and_list_skipped(text, true)?;
    require_no_skipped_documents(text, &objects, &skipped).map(|()| objects)
}

/// An error if a document of `text` was skipped, except for Helm's report of a download before the objects.
pub fn require_no_skipped_documents(
    text: &str,
    objects: &KubernetesObjects,
    skipped: &[usize],
) -> Result<(), KubernetesObjectError> {
    let is_helm_report = |number: usize| number == 1 && objects.count > 0 && begins_with_helm_report(text);
    let unexpected = skipped.iter().find(|number| !is_helm_report(**number));
    unexpected.map_or(Ok(()), |number| Err(KubernetesObjectError::NoKind(*number)))
}

/// Whether the first document only has the keys `Pulled` and `Digest`. For a chart in a registry, `helm template` of
/// Helm 4.2.1 prints them before the objects (<https://github.com/helm/helm/issues/32215>).
fn begins_with_helm_report(text: &str) -> bool {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_end);
    let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).peekable();
    lines.next_if_eq(&"---");

    let first_document = lines.take_while(|line| !line.starts_with("---")).take(3);
    let mut keys: Vec<_> = first_document.map(|line| line.split_once(": ").map(|(key, _)| key)).collect();
    keys.sort_unstable();
    keys == [Some("Digest"), Some("Pulled")]
}

/// The objects in a text, and the numbers of the documents without a `kind`, of which `kubectl` applies nothing.
pub fn parse_objects_and_list_skipped(
    text: &str,
    with_spans: bool,
) -> Result<(KubernetesObjects, Vec<usize>), KubernetesObjectError> {
    let from_json = if with_spans { None } else { collect_from_json(text)? };
    let collector = from_json.map_or_else(|| collect_from_yaml(text), Ok)?;
    Ok((collector.objects, collector.skipped_documents))
}

/// Reads JSON documents one after another. `None` if the text is not JSON: YAML can also start with a bracket.
fn collect_from_json(text: &str) -> Result<Option<WorkloadCollector>, KubernetesObjectError> {
    if !text.trim_start().starts_with(['{', '[']) {
        return Ok(None);
    }

    let mut collector = WorkloadCollector::default();
    for document in serde_json::Deserializer::from_str(text).into_iter::<JsonDocument>() {
        match document {
            Ok(JsonDocument::Complete(document)) => collector.add_document(&Rc::new(document))?,
            Ok(JsonDocument::TooManyObjects) => return Err(KubernetesObjectError::TooMany),
            Err(_) => return Ok(None),
        }
    }
    Ok(Some(collector))
}

fn collect_from_yaml(text: &str) -> Result<WorkloadCollector, KubernetesObjectError> {
    let mut collector = WorkloadCollector::default();
    let result = visit_yaml_documents(text, |document| collector.add_document(&document));

    // YAML reads such a comment as text, and fails somewhere else.
    if matches!(result, Err(KubernetesObjectError::Document(_)))
        && let Some(line) = find_comment_in_json(text)
    {
        return Err(DocumentError(format!("line {line}: JSON cannot have comments: delete them")).into());
    }
    result.map(|()| collector)
}

/// Whether `kubectl` can find a `kind` in a text that cannot be read here.
pub fn may_have_kind(text: &str) -> bool {
    if !may_spell_kind(text) {
        return false;
    }

    // Settings such as `tasks.json` can have a `kind` further below.
    let Some(JsonAndComments { json, comments, .. }) = split_json_and_comments(text) else { return true };
    let settings =
        serde_json::from_str::<DocumentNode>(&json).ok().filter(|node| matches!(node, DocumentNode::Map(_)));
    settings.is_none_or(|settings| settings.has_kind() || may_spell_kind(&comments))
}

/// Whether a text may contain the key `kind`, in any spelling and at any depth.
fn may_spell_kind(text: &str) -> bool {
    // A key can also have letters as escapes, or be encoded (`!!binary`).
    let escapes = ["\\x", "\\u", "\\U", "\\\n", "\\\r"];
    // If a word follows, as in `kind of` or `kindest`, the scalar is not the key `kind`.
    let is_whole_word = |after: &str| !after.trim_start_matches(' ').starts_with(char::is_alphanumeric);

    text.split("kind").skip(1).any(is_whole_word)
        || escapes.iter().any(|escape| text.contains(escape))
        || (text.contains('!') && (text.contains("binary") || text.contains('%')))
}

pub(super) fn object_kind(object: &DocumentNode) -> Option<&str> {
    Field::of_object(object).get("kind").as_text().filter(|kind| !kind.is_empty())
}

#[derive(Default)]
struct WorkloadCollector {
    document_number: usize,
    /// Includes lists, because aliases can expand a short text to many nested lists.
    object_count: usize,
    image_count: usize,
    objects: KubernetesObjects,
    /// The numbers of the documents without a `kind`.
    skipped_documents: Vec<usize>,
}

impl WorkloadCollector {
    fn add_document(&mut self, document: &Rc<DocumentNode>) -> Result<(), KubernetesObjectError> {
        self.document_number += 1;
        let objects = match &**document {
            // Templates often render documents that only have comments.
            DocumentNode::Null => &[],
            DocumentNode::List(items) => items.as_slice(),
            _ => std::slice::from_ref(document),
        };

        if objects.iter().any(|object| object_kind(object).is_none()) {
            self.skipped_documents.push(self.document_number);
            return Ok(());
        }
        objects.iter().try_for_each(|object| self.add_object(object, None))
    }

    /// Adds an object and its `items`. Items without a kind inherit it from the list.
    fn add_object(
        &mut self,
        node: &DocumentNode,
        inherited_kind: Option<&str>,
    ) -> Result<(), KubernetesObjectError> {
        self.object_count += 1;
        let object = Field::of_object(node);
        let kind = object_kind(node)
            .or(inherited_kind)
            .ok_or(KubernetesObjectError::NoKind(self.document_number))?;

        // `kubectl` applies the `items` of any object, whatever its kind.
        if object.has_key("items") {
            let item_kind =
                Some(kind.strip_suffix("List").unwrap_or(kind)).filter(|item_kind| !item_kind.is_empty());
            let items = object.get("items").value.and_then(DocumentNode::as_list).unwrap_or_default();
            items.iter().try_for_each(|item| self.add_object(item, item_kind))?;
        } else if kind != "List" {
            self.objects.count += 1;
        }

        let workload = parse_workload(kind, node);
        let is_unchecked = workload.is_none() || has_images_outside_containers(object);
        if let Some(mut workload) = workload {
            // Most workloads have one image, and a list begins with room for four.
            workload.uses.shrink_to_fit();
            self.image_count += workload.uses.len();
            self.objects.workloads.push(workload);
        }

        // A `Template` of OpenShift may have the group of Kubernetes.
        let is_custom = !has_built_in_api_group(object) || kind == "Template";
        if is_unchecked && is_custom && kind != "List" && !object.has_key("items") {
            *self.objects.unchecked.entry(kind.to_owned()).or_default() += 1;
        }

        let is_too_large = self.object_count.max(self.image_count) > MAX_OBJECTS_OR_IMAGES;
        if is_too_large { Err(KubernetesObjectError::TooMany) } else { Ok(()) }
    }
}

/// The group of an object's `apiVersion`. Empty for the core group.
fn api_group(object: ObjectField<'_>) -> &str {
    let version = object.get("apiVersion").as_text().unwrap_or_default();
    version.split_once('/').map_or("", |(group, _)| group)
}

/// Whether the object has an API group of Kubernetes itself.
fn has_built_in_api_group(object: ObjectField<'_>) -> bool {
    let group = api_group(object);
    WORKLOAD_GROUPS.contains(&group)
        || matches!(group, "autoscaling" | "policy")
        || GROUPS_WITHOUT_IMAGES.iter().any(|known| {
            group.strip_suffix(known).is_some_and(|subgroup| subgroup.is_empty() || subgroup.ends_with('.'))
        })
}

/// Whether the operator of a custom resource runs images in addition to the images in its lists of containers.
fn has_images_outside_containers(object: ObjectField<'_>) -> bool {
    let lacks_image = |container: ObjectField<'_>| {
        container.get("image").as_text().is_none_or(|image| image.trim().is_empty())
    };
    let lists = POD_SPEC_PATHS.into_iter().map(|path| object.get_path(path).get("containers"));
    let mut lists = lists.filter(|list| list.is_list());
    object.get("spec").has_key("image")
        || lists.any(|list| list.entries().next().is_none() || list.entries().any(lacks_image))
}

/// The object as a workload, if it is a Pod or has a Pod template.
pub(super) fn parse_workload(kind: &str, object: &DocumentNode) -> Option<Workload> {
    let object = Field::of_object(object);
    let built_in_path = built_in_pod_spec_path(kind, object);
    let has_containers = |path: &&[&str]| object.get_path(path).get("containers").is_list();
    let pod_spec_path = built_in_path.or_else(|| POD_SPEC_PATHS.into_iter().find(has_containers))?;
    let pod = object.get_path(pod_spec_path);
    let metadata = object.get("metadata");

    let status = (kind == "Pod").then(|| object.get("status"));
    let mut uses: Vec<ImageUse> =
        ImageRole::ALL.into_iter().flat_map(|role| list_image_uses(role, pod, status)).collect();

    if built_in_path.is_none() {
        // The operator adds missing images when it creates the Pod.
        uses.retain(|image_use| !image_use.written.trim().is_empty());
        if uses.is_empty() {
            return None;
        }
    }
    if uses.is_empty() {
        // A partial object, such as a kustomize patch.
        uses.push(ImageUse::from_node(ImageRole::Container, 0, "", None));
    }

    let text = |key: &str| metadata.get(key).as_text().map(str::to_owned);
    let name = text("name").or_else(|| text("generateName").map(|name| name + "*")).unwrap_or_default();
    let controller = if kind == "Pod" { find_controller(metadata) } else { None };
    Some(Workload {
        kind: kind.to_owned(),
        namespace: text("namespace"),
        name,
        maker: controller,
        starts_nodes: runs_before_node_is_ready(pod),
        uses,
    })
}

/// The path of the Pod spec, if the object is a built-in workload.
fn built_in_pod_spec_path(kind: &str, object: ObjectField<'_>) -> Option<&'static [&'static str]> {
    if !WORKLOAD_GROUPS.contains(&api_group(object)) {
        return None;
    }

    match kind {
        "Pod" => Some(&["spec"]),
        "PodTemplate" => Some(&["template", "spec"]),
        "CronJob" => Some(&["spec", "jobTemplate", "spec", "template", "spec"]),
        "Deployment" | "ReplicaSet" | "ReplicationController" | "StatefulSet" | "DaemonSet" | "Job" => {
            Some(&["spec", "template", "spec"])
        }
        _ => None,
    }
}

/// Whether a Pod uses the host network and tolerates nodes that are not ready.
fn runs_before_node_is_ready(pod: ObjectField<'_>) -> bool {
    pod.get("hostNetwork").as_text() == Some("true")
        && pod.get("tolerations").entries().any(tolerates_not_ready)
}

fn tolerates_not_ready(toleration: ObjectField<'_>) -> bool {
    let field = |key: &str| toleration.get(key).as_text().unwrap_or_default();
    let matches_taint = match field("key") {
        "" => field("operator") == "Exists",
        key => key == "node.kubernetes.io/not-ready",
    };
    matches_taint && matches!(field("effect"), "" | "NoSchedule")
}

/// The controller of a Pod. For the `ReplicaSet` of a Deployment, returns the Deployment.
fn find_controller(metadata: ObjectField<'_>) -> Option<(String, String)> {
    let mut owners = metadata.get("ownerReferences").entries();
    let owner = owners.find(|owner| owner.get("controller").as_text() == Some("true"))?;
    let kind = owner.get("kind").as_text()?;
    let name = owner.get("name").as_text()?;

    let hash = metadata.get("labels").get("pod-template-hash").as_text();
    let deployment = hash.and_then(|hash| name.strip_suffix(hash)?.strip_suffix('-'));
    Some(match deployment {
        Some(deployment) if kind == "ReplicaSet" => ("Deployment".to_owned(), deployment.to_owned()),
        _ => (kind.to_owned(), name.to_owned()),
    })
}

/// The images that a Pod uses in one role.
fn list_image_uses(role: ImageRole, pod: ObjectField<'_>, status: Option<ObjectField<'_>>) -> Vec<ImageUse> {
    let (key, statuses) = role.spec_and_status_keys();
    let entries = pod.get(key).entries().enumerate();

    if role == ImageRole::Volume {
        let images =
            entries.filter(|(_, volume)| matches!(volume.get("image").value, Some(DocumentNode::Map(_))));
        let to_image_use = |(number, volume): (usize, ObjectField<'_>)| {
            ImageUse::from_node(
                role,
                number,
                name_field(volume),
                volume.get_path(&["image", "reference"]).value,
            )
        };
        return images.map(to_image_use).collect();
    }

    let statuses = status.into_iter().flat_map(|status| status.get(statuses).entries());
    let ids =
        statuses.filter_map(|status| Some((name_field(status), (status.get("imageID").as_text()?, status))));
    let ids: HashMap<&str, (&str, ObjectField<'_>)> = ids.filter(|(_, (id, _))| !id.is_empty()).collect();

    let to_image_use = |(number, container): (usize, ObjectField<'_>)| {
        let image_use =
            ImageUse::from_node(role, number, name_field(container), container.get("image").value);
        let Some((id, status)) = ids.get(&*image_use.name) else { return image_use };
        // The spec can name another image than the status.
        let can_start = !image_use.is_named_by_tag()
            || expand_image_name(status.get("image").as_text().unwrap_or_default()) != image_use.image;
        ImageUse { running: Some(parse_image_id(id)), can_start, ..image_use }
    };
    entries.map(to_image_use).collect()
}

fn name_field(node: ObjectField<'_>) -> &str {
    node.get("name").as_text().unwrap_or_default()
}

/// Parses the `imageID` of a container status.
fn parse_image_id(id: &str) -> RunningImageId {
    // dockershim and cri-dockerd add these prefixes.
    let id = id.strip_prefix("docker-pullable://").or_else(|| id.strip_prefix("docker://")).unwrap_or(id);
    let parsed = match id.rsplit_once('@') {
        Some((_, digest)) => digest.parse().map(RunningImageId::Image),
        None if id.contains(':') => id.parse().map(RunningImageId::Config),
        None => format!("sha256:{id}").parse().map(RunningImageId::Config),
    };
    parsed.unwrap_or_else(|_| RunningImageId::Other(id.chars().take(MAX_QUOTED_CHARS).collect()))
}

impl ImageUse {
    /// The JSON pointer of the image in a Pod.
    pub fn json_pointer(&self) -> String {
        let (key, _) = self.role.spec_and_status_keys();
        let image = if self.role == ImageRole::Volume { "image/reference" } else { "image" };
        format!("/spec/{key}/{}/{image}", self.number)
    }

    /// Whether the image is named only by a tag, which can move.
    pub fn is_named_by_tag(&self) -> bool {
        self.image.as_ref().is_ok_and(|image| matches!(image.target, TagOrDigest::Tag(_)))
    }

    /// The tag that the name has without its digest. The default is `latest`.
    pub fn tag_without_digest(&self) -> Option<Reference> {
        expand_image_name(self.written.split('@').next()?).ok()
    }

    /// Whether the name cannot be an image, and waits for another webhook to replace it, as Istio's `auto` does. Other valid
    /// names of one word, such as `redis`, are images of Docker Hub.
    pub(crate) fn is_placeholder(&self) -> bool {
        let is_one_word = !self.written.contains(['/', ':', '@']);
        self.written == "auto" || (is_one_word && self.image.is_err() && !self.is_image_id())
    }

    pub(crate) fn is_image_id(&self) -> bool {
        matches!(self.image, Err(ImageNameError::ImageId(_)))
    }

    /// A container image for which only the name is known.
    pub(super) fn from_image_name(written: String) -> Self {
        let image = expand_image_name(&written);
        Self {
            role: ImageRole::Container,
            name: String::new(),
            number: 0,
            written,
            image,
            at: None,
            running: None,
            can_start: false,
        }
    }

    fn from_node(role: ImageRole, index: usize, name: &str, image: Option<&DocumentNode>) -> Self {
        let (written, at) = match image {
            Some(DocumentNode::Scalar(text)) => (text.text.clone(), text.span.clone()),
            _ => (String::new(), None),
        };
        Self { role, name: name.to_owned(), number: index, at, ..Self::from_image_name(written) }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;

    /// Each object with the images that it uses: `kind namespace/name: role image…`.
    fn summarize_workloads(text: &str) -> Vec<String> {
        let [workloads, placed] =
            [parse_objects, parse_objects_with_spans].map(|read| read(text).unwrap().workloads);
        // Both parsers find the same objects.
        for (one, placed) in
            workloads.iter().zip(&placed).flat_map(|(one, placed)| one.uses.iter().zip(&placed.uses))
        {
            let held = placed.at.clone().map_or("", |at| &text[at]);
            assert_eq!((held.trim_matches(['"', '\'']), &placed.image), (one.written.as_str(), &one.image));
        }
        let summarize = |workload: &Workload| {
            let uses = workload
                .uses
                .iter()
                .map(|image_use| format!(" {} {}", image_use.role.as_str(), image_use.written));
            let namespace = workload.namespace.as_deref().unwrap_or("-");
            format!("{} {namespace}/{}:{}", workload.kind, workload.name, uses.collect::<String>())
        };
        workloads.iter().map(summarize).collect()
    }

    #[test]
    fn every_kind_has_its_pod_where_kubernetes_has_it() {
        let pod = "{containers: [{name: a, image: app:1}]}";
        for (kind, spec) in [
            ("apiVersion: v1\nkind: Pod", format!("spec: {pod}")),
            ("kind: PodTemplate", format!("template: {{spec: {pod}}}")),
            (
                "apiVersion: batch/v1\nkind: CronJob",
                format!("spec: {{jobTemplate: {{spec: {{template: {{spec: {pod}}}}}}}}}"),
            ),
            ("apiVersion: apps/v1\nkind: Deployment", format!("spec: {{template: {{spec: {pod}}}}}")),
            ("apiVersion: apps/v1\nkind: StatefulSet", format!("spec: {{template: {{spec: {pod}}}}}")),
            ("apiVersion: batch/v1\nkind: Job", format!("spec: {{template: {{spec: {pod}}}}}")),
            // A custom resource.
            (
                "apiVersion: argoproj.io/v1alpha1\nkind: Rollout",
                format!("spec: {{template: {{spec: {pod}}}}}"),
            ),
            (
                "apiVersion: serving.knative.dev/v1\nkind: Service",
                format!("spec: {{template: {{spec: {pod}}}}}"),
            ),
        ] {
            let object = format!("{kind}\nmetadata: {{name: web, namespace: shop}}\n{spec}\n");
            let name = kind.rsplit(' ').next().unwrap();
            assert_eq!(
                summarize_workloads(&object),
                [format!("{name} shop/web: container app:1")],
                "{object}"
            );
        }
        assert!(summarize_workloads("apiVersion: v1\nkind: Service\nspec: {ports: []}").is_empty());
        // A patch without an image.
        let patch =
            parse_objects("apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}").unwrap().workloads;
        assert_eq!(patch[0].uses[0].image, Err(ImageNameError::Missing));
    }

    #[test]
    fn objects_with_images_that_are_not_read_are_unchecked() {
        let sidecar = "containers: [{image: a}]";
        for (version, kind, spec, is_unchecked) in [
            ("sparkoperator.k8s.io/v1beta2", "SparkApplication", "image: spark".to_owned(), true),
            ("monitoring.coreos.com/v1", "Prometheus", format!("image: b, {sidecar}"), true),
            (
                "postgresql.cnpg.io/v1",
                "Pooler",
                "containers: [], initContainers: [{image: a}]".to_owned(),
                true,
            ),
            ("v1", "Template", String::new(), true),
            ("argoproj.io/v1alpha1", "Rollout", format!("template: {{spec: {{{sidecar}}}}}"), false),
            ("gateway.networking.k8s.io/v1", "HTTPRoute", String::new(), false),
        ] {
            let found =
                parse_objects(&format!("apiVersion: {version}\nkind: {kind}\nspec: {{{spec}}}")).unwrap();
            assert_eq!(found.unchecked.contains_key(kind), is_unchecked, "{kind}");
        }
    }

    #[test]
    fn images_of_every_role_are_found() {
        let pod = "kind: Pod\nmetadata: {generateName: web-}\nspec:\n  initContainers: [{image: 'init:1'}]\n  \
                   containers:\n  - image: \"app:1\"\n  ephemeralContainers: [{image: debug}]\n  volumes:\n  \
                   - emptyDir: {}\n  - {name: m, image: {reference: models:1}}\n";
        assert_eq!(
            summarize_workloads(pod),
            ["Pod -/web-*: container app:1 init init:1 ephemeral debug volume models:1"]
        );
    }

    #[test]
    fn lists_and_documents_are_read_one_by_one() {
        let pod = |name: &str| {
            format!(r#"{{"metadata":{{"name":"{name}"}},"spec":{{"containers":[{{"image":"a"}}]}}}}"#)
        };
        let items = format!(r#"{{"kind":"PodList","items":[{},{}]}}"#, pod("a"), pod("b"));
        assert_eq!(summarize_workloads(&items), ["Pod -/a: container a", "Pod -/b: container a"]);
        let whole = pod("c").replacen('{', r#"{"kind":"Pod","#, 1);
        let list =
            format!("# first\n---\nkind: List\nitems:\n- {whole}\n---\n# nothing\n---\n{whole}\n...\n");
        assert_eq!(summarize_workloads(&list), ["Pod -/c: container a", "Pod -/c: container a"]);
        // One JSON document after another, as `kubectl` prints several.
        assert_eq!(parse_objects(&format!("{whole}\n{whole}{items}")).unwrap().count, 4);
        assert_eq!(parse_objects(&format!("[{whole}]")).unwrap().count, 1);
        assert_eq!(
            parse_objects("kind: Pod\n---\nimage: {repository: a}"),
            Err(KubernetesObjectError::NoKind(2))
        );
        assert_eq!(parse_objects(""), Ok(KubernetesObjects::default()));
        assert_eq!(parse_objects_and_list_skipped("kind: Pod\n---\na: b", false).unwrap().1, [2]);
        // `kubectl` applies the `items` of every kind.
        assert_eq!(
            summarize_workloads(&format!("kind: ConfigMap\nitems: [{whole}]")),
            ["Pod -/c: container a"]
        );
        assert_eq!(
            parse_objects("kind: List\nitems: [{metadata: {}}]"),
            Err(KubernetesObjectError::NoKind(1))
        );
    }

    #[test]
    fn running_images_come_from_the_status() {
        let hex = "b".repeat(64);
        let digest: Digest = format!("sha256:{hex}").parse().unwrap();
        for (id, expected) in [
            (format!("ghcr.io/acme/app@sha256:{hex}"), Some(RunningImageId::Image(digest))),
            (format!("docker-pullable://ghcr.io/acme/app@sha256:{hex}"), Some(RunningImageId::Image(digest))),
            (format!("docker://sha256:{hex}"), Some(RunningImageId::Config(digest))),
            (format!("sha256:{hex}"), Some(RunningImageId::Config(digest))),
            (hex.clone(), Some(RunningImageId::Config(digest))),
            (String::new(), None),
            ("app:1".to_owned(), Some(RunningImageId::Other("app:1".to_owned()))),
        ] {
            let pod = format!(
                "kind: Pod\nspec: {{containers: [{{name: a, image: app}}, {{name: b, image: app}}]}}\n\
                 status: {{containerStatuses: [{{name: b, imageID: '{id}'}}]}}\n"
            );
            let uses = parse_objects(&pod).unwrap().workloads.remove(0).uses;
            assert_eq!((&uses[0].running, &uses[1].running), (&None, &expected), "{id}");
        }
    }

    #[test]
    fn pods_name_their_controller() {
        let controller_of = |kind: &str, name: &str, hash: &str| {
            let pod = format!(
                "kind: Pod\nmetadata:\n  labels: {{pod-template-hash: {hash}}}\n  ownerReferences:\n  \
                 - {{kind: Node, name: n}}\n  - {{kind: {kind}, name: {name}, controller: true}}\n"
            );
            parse_objects(&pod)
                .unwrap()
                .workloads
                .remove(0)
                .maker
                .map(|(kind, name)| format!("{kind} {name}"))
        };
        assert_eq!(controller_of("ReplicaSet", "web-5d4f", "5d4f").as_deref(), Some("Deployment web"));
        assert_eq!(controller_of("ReplicaSet", "web-5d4f", "77").as_deref(), Some("ReplicaSet web-5d4f"));
        assert_eq!(controller_of("StatefulSet", "db", "''").as_deref(), Some("StatefulSet db"));
    }

    #[test]
    fn network_plugins_start_nodes() {
        let starts = |spec: &str| {
            parse_objects(&format!("kind: Pod\nspec: {{{spec}}}")).unwrap().workloads[0].starts_nodes
        };
        let all = "tolerations: [{operator: Exists}]";
        assert!(starts(&format!("hostNetwork: true, {all}")));
        assert!(starts(
            "hostNetwork: true, tolerations: [{key: node.kubernetes.io/not-ready, effect: NoSchedule}]"
        ));
        // Every DaemonSet gets this toleration.
        assert!(!starts(
            "hostNetwork: true, tolerations: [{key: node.kubernetes.io/not-ready, effect: NoExecute}]"
        ));
        assert!(!starts(all) && !starts("hostNetwork: true"));
    }

    #[test]
    fn only_files_without_a_kind_are_for_other_tools() {
        for (text, expected) in [
            ("{ // all\n \"exclude\": [\"!a\", \"\\\\.b\"] }", false),
            ("// See\n{ \"tasks\": [{ \"group\": { \"kind\": \"build\" }, }] }", false),
            ("// See\n{ \"kind\": \"Pod\", }", true),
            ("{ \"a\": 1, // \"kind\": \"Pod\"\n}", true),
            ("{ \"k\\u0069nd\": [", true),
            ("\"ki\\\nnd\": [", true),
            ("!!binary a2luZA==: [", true),
            ("!!bin%61ry a2luZA==: [", true),
            ("{\n // Runs a kind cluster: see\n \"a\": 1,\n}", false),
            ("image: [kindest/node", false),
            ("kind  : [", true),
            ("kind: [", true),
            ("image: [", false),
        ] {
            assert_eq!(may_have_kind(text), expected, "{text}");
        }
    }

    /// The syntax error at the end of each text is never reached.
    #[test]
    fn too_many_objects_are_refused_before_the_text_ends() {
        let repeat = |object: &str| object.repeat(MAX_OBJECTS_OR_IMAGES + 9);
        for text in [
            repeat("kind: A\n---\n") + "[",
            format!("items:\n{}]", repeat("- kind: A\n")),
            repeat(r#"{"kind":"A"}"#) + "[",
            format!(r#"{{"items":[{}}}"#, repeat(r#"{"spec":0},"#)),
        ] {
            assert_eq!(parse_objects(&text), Err(KubernetesObjectError::TooMany), "{}", &text[..20]);
        }

        let at_limit = format!("[{}]", [r#"{"kind":"A"}"#].repeat(MAX_OBJECTS_OR_IMAGES).join(","));
        assert_eq!(parse_objects(&at_limit).unwrap().count, MAX_OBJECTS_OR_IMAGES);
        let other_data = format!("[{}0]", repeat("0,"));
        assert_eq!(parse_objects(&other_data), Err(KubernetesObjectError::NoKind(1)));
    }

    #[test]
    fn the_error_names_the_comment_in_a_json_manifest() {
        for (text, line) in [
            ("// The shop\n{\n  \"kind\": \"Pod\",\n  \"spec\": {}\n}\n", 1),
            ("{\n  \"a\": [\"//\",],\n  // was: Job\n\n  \"kind\": \"Pod\"\n}\n", 3),
        ] {
            let expected = format!("line {line}: JSON cannot have comments: delete them");
            assert_eq!(parse_objects(text).unwrap_err().to_string(), expected);
        }
    }

    #[test]
    fn aliases_that_expand_to_too_many_objects_are_refused() {
        let mut bomb = "kind: List\nitems:\n- &a0 {kind: Pod}\n".to_owned();
        for level in 1..30 {
            let below = format!("*a{}", level - 1);
            let ten = [below.as_str(); 10].join(", ");
            let _ = writeln!(bomb, "- &a{level} {{kind: List, items: [{ten}]}}");
        }
        assert_eq!(parse_objects(&bomb), Err(KubernetesObjectError::TooMany));
    }
}
