//! Requests of the API server (`AdmissionReview`, `admission.k8s.io/v1`), and the images that they need checked.

mod response;

use std::collections::{HashMap, HashSet};

use quorate_types::oci::Repository;
use quorate_types::text::{to_printable_line, truncate_explanation};
use serde::de::DeserializeSeed as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

pub use self::response::{AdmissionResponse, DecidedImage, ImageDecision};
use crate::document::DocumentNode;
use crate::json_shape::JsonShape::{self, Fields, Text};
use crate::object::{object_kind, parse_workload};
use crate::object_fields::{Field, ObjectFields, REFUSE_ONLY_PODS_ANNOTATION};
use crate::pod_forecast::PodReplacement;
use crate::{ImageCoverage, ImageUse, Workload};

/// The API version and kind of requests and responses.
const API_VERSION_AND_KIND: (&str, &str) = ("admission.k8s.io/v1", "AdmissionReview");
/// The workloads whose running Pods stay if the template changes.
const KINDS_THAT_KEEP_PODS: [&str; 4] = ["CronJob", "Job", "ReplicaSet", "ReplicationController"];

/// An admission request of the API server.
#[derive(Debug)]
pub struct AdmissionRequest {
    /// The ID of the request, which the response repeats.
    pub uid: String,
    /// The namespace of the object.
    pub namespace: String,
    /// The images to check.
    pub subject: RequestSubject,
    /// What happens if the object is admitted.
    pub effect: AdmissionEffect,
    /// Whether the API server will not store the object.
    pub is_dry_run: bool,
    /// For the update of a Pod, the images that only lose their digest: each as a JSON pointer and the previous name.
    /// `kubectl apply` of an unchanged file is such an update.
    pub unpinned_images: Vec<(String, String)>,
}

/// What happens if an object is admitted. It decides which of its images the mode `enforce` refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdmissionEffect {
    /// A node starts the images.
    StartsContainers,
    /// A controller creates Pods from the template, and deletes none for it.
    CreatesPods {
        /// The images that only get a warning, as they are written: the images of the previous template, and the images
        /// that were not read in time.
        tolerated_images: HashSet<String>,
    },
    /// A controller replaces running Pods, and may delete them first.
    ReplacesPods(PodReplacement),
    /// The workload is only warned about: it is scaled to zero, or has the annotation for that.
    Harmless,
    /// The object only shows a static Pod, which runs whatever the answer is.
    MirrorsStaticPod,
}

impl AdmissionEffect {
    /// This effect for a webhook that refuses only Pods.
    #[must_use]
    pub fn restrict_to_pods(self) -> Self {
        if self.is_for_pod() { self } else { Self::Harmless }
    }

    fn is_for_pod(&self) -> bool {
        matches!(self, Self::StartsContainers | Self::MirrorsStaticPod)
    }
}

/// The images to check for an admission request.
#[derive(Debug)]
pub enum RequestSubject {
    /// No check is needed, for this reason.
    Nothing(&'static str),
    /// The images that the object would start.
    Images(Workload),
    /// The object has more images than the webhook reads. The workload only has its kind and its name.
    TooManyImages(Workload),
}

/// Why an admission request is invalid.
#[derive(Debug, thiserror::Error)]
pub enum AdmissionReviewError {
    /// Not the JSON of a review.
    #[error("this is not an AdmissionReview: {0}")]
    Malformed(#[from] serde_json::Error),
    /// Another kind or version.
    #[error("`{0}` is not supported: `admissionReviewVersions` must name `v1`")]
    Version(String),
    /// The review has no `request`.
    #[error("the review has no `request`")]
    Empty,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with `apiVersion`, `kind` and `request`")]
struct RawAdmissionReview<R> {
    #[serde(default)]
    api_version: String,
    #[serde(default)]
    kind: String,
    request: Option<R>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with `uid` and `operation`")]
struct RawAdmissionRequest {
    uid: String,
    operation: String,
    #[serde(default)]
    namespace: String,
    #[serde(default)]
    object: ObjectFields,
    #[serde(default)]
    old_object: ObjectFields,
    #[serde(default)]
    user_info: RawUserInfo,
    dry_run: Option<bool>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "an object with `username`")]
struct RawUserInfo {
    #[serde(default)]
    username: String,
}

/// The Pod template of a workload, with all its fields.
const WHOLE_TEMPLATE: JsonShape = Fields(&[("spec", Fields(&[("template", Text)]))]);
/// The fields that can have images, with all their content.
const WHOLE_SPEC: JsonShape = Fields(&[("spec", Text), ("template", Text)]);

/// The object of a request and its previous version, each with only the part that is compared.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ComparedObjects<T> {
    object: T,
    old_object: T,
}

#[derive(PartialEq, Deserialize)]
struct WholeTemplate(#[serde(deserialize_with = "read_whole_template")] Value);

#[derive(PartialEq, Deserialize)]
struct WholeSpec(#[serde(deserialize_with = "read_whole_spec")] Value);

fn read_whole_template<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    WHOLE_TEMPLATE.deserialize(deserializer)
}

fn read_whole_spec<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    WHOLE_SPEC.deserialize(deserializer)
}

/// Whether an update leaves the part `T` of its object as it is. Only few requests need this second look at the `review`.
fn is_unchanged<'de, T: PartialEq + Deserialize<'de>>(review: &'de [u8]) -> bool {
    let review = serde_json::from_slice::<RawAdmissionReview<ComparedObjects<T>>>(review).ok();
    review.and_then(|review| review.request).is_some_and(|request| request.object == request.old_object)
}

impl AdmissionRequest {
    /// Parses an admission request.
    ///
    /// # Errors
    /// See [`AdmissionReviewError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, AdmissionReviewError> {
        let RawAdmissionReview { api_version, kind, request } = serde_json::from_slice(bytes)?;
        if (api_version.as_str(), kind.as_str()) != API_VERSION_AND_KIND {
            let found = to_printable_line(&format!("{api_version} {kind}"));
            return Err(AdmissionReviewError::Version(truncate_explanation(found)));
        }
        let request: RawAdmissionRequest = request.ok_or(AdmissionReviewError::Empty)?;

        let workload = workload_from_object(&request.object)?;
        let old_workload = workload_from_object(&request.old_object)?;

        let effect = determine_effect(&request, old_workload.as_ref(), bytes);
        let subject = match (request.operation.as_str(), request.object.has_too_many_images()) {
            ("CREATE", false) => select_images_to_check(workload, None, &effect),
            ("UPDATE", false) => select_images_to_check(workload, old_workload.as_ref(), &effect),
            // Such an object can be older than the webhook, and must be able to lose its finalizers.
            ("UPDATE", true) if is_unchanged::<WholeSpec>(bytes) => {
                RequestSubject::Nothing("no image changes")
            }
            ("CREATE" | "UPDATE", true) => {
                RequestSubject::TooManyImages(Workload { uses: Vec::new(), ..workload.unwrap_or_default() })
            }
            _ => RequestSubject::Nothing("the operation starts no container"),
        };
        let unpinned_images = list_unpinned_images(&subject, old_workload.as_ref());
        let is_dry_run = request.dry_run == Some(true);
        Ok(Self {
            uid: request.uid,
            namespace: request.namespace,
            subject,
            effect,
            is_dry_run,
            unpinned_images,
        })
    }

    /// The label selector of the Pods that this request replaces, if it replaces any.
    pub fn replaced_pods_selector(&self) -> Option<&str> {
        match (&self.subject, &self.effect) {
            (RequestSubject::Images(_), AdmissionEffect::ReplacesPods(pods)) => Some(&pods.selector),
            _ => None,
        }
    }

    /// Takes into account what other webhooks do to the Pods. `pods` match [`Self::replaced_pods_selector`].
    pub fn learn_from_pods<'a>(
        &mut self,
        pods: &[Value],
        coverage: impl Fn(&Repository) -> ImageCoverage<'a>,
    ) {
        let (RequestSubject::Images(template), AdmissionEffect::ReplacesPods(replacement)) =
            (&mut self.subject, &mut self.effect)
        else {
            return;
        };

        if pods.is_empty() {
            let tolerated_images = replacement.old_images.values().cloned().collect();
            self.effect = AdmissionEffect::CreatesPods { tolerated_images };
        } else {
            replacement.forecast_images(template, pods, &coverage);
        }
    }
}

/// The images of a Pod that were `TAG@DIGEST` and are `TAG` now, each as a JSON pointer and the previous name.
fn list_unpinned_images(subject: &RequestSubject, old: Option<&Workload>) -> Vec<(String, String)> {
    let old_pod = old.filter(|old| old.kind == "Pod");
    let (RequestSubject::Images(pod), Some(old_pod)) = (subject, old_pod) else { return Vec::new() };

    let old_images: HashMap<_, _> =
        old_pod.uses.iter().map(|old| ((old.role, &old.name), &old.written)).collect();
    let find_previous_name = |new: &ImageUse| {
        let old = *old_images.get(&(new.role, &new.name))?;
        (old.split_once('@')?.0 == new.written).then(|| (new.json_pointer(), old.clone()))
    };
    pod.uses.iter().filter_map(find_previous_name).collect()
}

/// The effect of a request. `review` is its whole text.
fn determine_effect(request: &RawAdmissionRequest, old: Option<&Workload>, review: &[u8]) -> AdmissionEffect {
    let object = request.object.root();
    let kind = object.get("kind").as_text().unwrap_or_default();
    if kind == "Pod" {
        let node = request.user_info.username.strip_prefix("system:node:");
        let is_mirror = node.is_some_and(|node| is_mirror_pod(object, node));
        return if is_mirror { AdmissionEffect::MirrorsStaticPod } else { AdmissionEffect::StartsContainers };
    }

    if object.get_path(&["spec", "replicas"]).json() == 0
        || object.get_path(&["metadata", "annotations", REFUSE_ONLY_PODS_ANNOTATION]).json() == "true"
    {
        return AdmissionEffect::Harmless;
    }

    let old_uses = old.into_iter().flat_map(|old| old.uses.iter().cloned());
    let may_replace_pods = request.operation == "UPDATE" && !KINDS_THAT_KEEP_PODS.contains(&kind);
    if may_replace_pods && !is_unchanged::<WholeTemplate>(review) {
        return AdmissionEffect::ReplacesPods(PodReplacement::new(request.old_object.root(), old_uses));
    }
    AdmissionEffect::CreatesPods { tolerated_images: old_uses.map(|old| old.written).collect() }
}

/// Whether a Pod only shows a static Pod of `node` in the API. No kubelet starts a Pod with this annotation.
fn is_mirror_pod(pod: Field<'_, Value>, node: &str) -> bool {
    pod.get_path(&["metadata", "annotations", "kubernetes.io/config.mirror"]).json().is_string()
        && pod.get_path(&["spec", "nodeName"]).json() == node
}

fn workload_from_object(object: &ObjectFields) -> Result<Option<Workload>, serde_json::Error> {
    let object = DocumentNode::deserialize(&object.0)?;
    Ok(parse_workload(object_kind(&object).unwrap_or_default(), &object))
}

/// An object that is being deleted is no exception: the kubelet can restart the sidecars of a terminating Pod.
fn select_images_to_check(
    workload: Option<Workload>,
    old_workload: Option<&Workload>,
    effect: &AdmissionEffect,
) -> RequestSubject {
    let Some(mut workload) = workload else {
        return RequestSubject::Nothing("the object uses no image");
    };
    if matches!(effect, AdmissionEffect::ReplacesPods(_)) {
        return RequestSubject::Images(workload);
    }

    let old_uses = old_workload.iter().flat_map(|old_workload| &old_workload.uses);
    let old_uses: HashSet<_> = old_uses
        .map(|image_use| (image_use.role, image_use.name.as_str(), image_use.written.as_str()))
        .collect();
    let is_new = |image_use: &ImageUse| {
        !old_uses.contains(&(image_use.role, image_use.name.as_str(), image_use.written.as_str()))
    };
    if !workload.uses.iter().any(is_new) {
        return RequestSubject::Nothing("no image changes");
    }

    if workload.kind == "Pod" {
        // Unchanged containers already run, so their current verdict must not block the update.
        workload.uses.retain(is_new);
    }
    RequestSubject::Images(workload)
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use quorate_types::error::ErrorKind;
    use quorate_types::oci::Digest;
    use serde_json::json;

    use super::response::{MAX_WARNING_CHARS, MAX_WARNINGS, PODS_WILL_BE_REFUSED};
    use super::*;
    use crate::{AdmissionDecision, EnforcementMode, ImageRole};

    const POD_EFFECT: &AdmissionEffect = &AdmissionEffect::StartsContainers;

    fn review_json(operation: &str, object: &Value, old: &Value) -> Vec<u8> {
        json!({
            "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
            "request": {
                "uid": "u1", "operation": operation, "namespace": "shop", "dryRun": false,
                "kind": { "group": "", "version": "v1", "kind": "Pod" },
                "object": object, "oldObject": old, "options": null,
            },
        })
        .to_string()
        .into_bytes()
    }

    fn pod_json(containers: &[(&str, &str)]) -> Value {
        let containers = containers.iter().map(|(name, image)| json!({ "name": name, "image": image }));
        json!({ "apiVersion": "v1", "kind": "Pod", "spec": { "containers": containers.collect::<Vec<_>>() } })
    }

    fn images_to_check(operation: &str, object: &Value, old: &Value) -> Result<Vec<String>, &'static str> {
        match AdmissionRequest::parse(&review_json(operation, object, old)).unwrap().subject {
            RequestSubject::Nothing(why) => Err(why),
            RequestSubject::TooManyImages(_) => Err("too many"),
            RequestSubject::Images(workload) => {
                Ok(workload.uses.into_iter().map(|image_use| image_use.written).collect())
            }
        }
    }

    #[test]
    fn only_images_that_would_start_are_checked() {
        let (one, two) = (pod_json(&[("a", "app:1")]), pod_json(&[("a", "app:1"), ("b", "app:2")]));
        assert_eq!(images_to_check("CREATE", &two, &Value::Null).unwrap(), ["app:1", "app:2"]);
        assert_eq!(images_to_check("UPDATE", &two, &one).unwrap(), ["app:2"]);
        assert_eq!(images_to_check("UPDATE", &two, &two), Err("no image changes"));
        assert_eq!(images_to_check("DELETE", &Value::Null, &two), Err("the operation starts no container"));
        let mut ending = two.clone();
        ending["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
        assert_eq!(images_to_check("UPDATE", &ending, &one).unwrap(), ["app:2"]);
        assert_eq!(images_to_check("UPDATE", &ending, &two), Err("no image changes"));
        assert_eq!(
            images_to_check("CREATE", &json!({ "kind": "Scale" }), &Value::Null),
            Err("the object uses no image")
        );
        // A container that was added to a running Pod.
        let mut debugged = one.clone();
        debugged["spec"]["ephemeralContainers"] = json!([{ "name": "debug", "image": "busybox" }]);
        assert_eq!(images_to_check("UPDATE", &debugged, &one).unwrap(), ["busybox"]);
        // A changed Pod template restarts all containers.
        let deployment = |pod: &Value| json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": { "spec": pod["spec"] } } });
        assert_eq!(
            images_to_check("UPDATE", &deployment(&two), &deployment(&one)).unwrap(),
            ["app:1", "app:2"]
        );
    }

    #[test]
    fn an_object_above_the_limit_only_passes_if_its_spec_stays() {
        let pod_with = |count: usize| pod_json(&vec![("a", "app:1"); count]);
        let create = |object: &Value| images_to_check("CREATE", object, &Value::Null).map(|all| all.len());
        assert_eq!((create(&pod_with(1_000)), create(&pod_with(1_001))), (Ok(1_000), Err("too many")));

        // Entries without an image must not hide a later one.
        let mut late_volume = pod_with(1);
        late_volume["spec"]["volumes"] = vec![json!({ "emptyDir": {} }); 2_000].into();
        late_volume["spec"]["volumes"][1_999] = json!({ "image": { "reference": "app:2" } });
        let mut containers = vec![json!({}); 2_000];
        containers.push(json!({ "image": "app:2" }));
        let custom =
            json!({ "apiVersion": "a.test/v1", "kind": "Task", "spec": { "containers": containers } });
        assert_eq!([create(&late_volume), create(&custom)], [Err("too many"); 2]);

        let mut old = pod_with(2_000);
        old["metadata"]["finalizers"] = json!(["a.test/wait"]);
        let mut new = pod_with(2_000);
        assert_eq!(images_to_check("UPDATE", &new, &old), Err("no image changes"));
        new["spec"]["containers"][1_999]["image"] = "app:2".into();
        assert_eq!(images_to_check("UPDATE", &new, &old), Err("too many"));
    }

    #[test]
    fn the_mode_decides_about_an_object_above_the_limit() {
        let respond = |mode, effect| {
            let response = AdmissionResponse::for_too_many_images(mode, effect, Digest::of(b""));
            (response.refused.is_some(), response.warnings.len())
        };
        assert_eq!(respond(EnforcementMode::Enforce, POD_EFFECT), (true, 0));
        assert_eq!(respond(EnforcementMode::Enforce, &AdmissionEffect::Harmless), (false, 1));
        assert_eq!(respond(EnforcementMode::Warn, POD_EFFECT), (false, 1));
        assert_eq!(respond(EnforcementMode::Audit, POD_EFFECT), (false, 0));
    }

    #[test]
    fn deep_fields_hide_no_restart() {
        let mut old = stateful_set(1, &[("a", "bad:1")]);
        old["spec"]["template"]["metadata"]["managedFields"] = "DEEP".into();
        let mut new = old.clone();
        new["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = "now".into();

        let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
        let is_refused = |new: &Value| {
            let review = String::from_utf8(review_json("UPDATE", new, &old)).unwrap();
            validate_enforcing(review.replace("\"DEEP\"", &deep).as_bytes()).0.is_some()
        };
        assert_eq!([is_refused(&new), is_refused(&old)], [true, false]);
    }

    /// The refusal of the mode `enforce`, and the number of warnings. The name of each image selects its answer.
    fn validate_enforcing(review: &[u8]) -> (Option<String>, usize) {
        let AdmissionRequest { subject, effect, .. } = AdmissionRequest::parse(review).unwrap();
        let RequestSubject::Images(workload) = subject else { return (None, 0) };
        let digest = Digest::of(b"");
        let answer = |image: &str| match image.split(':').next() {
            Some("good") => AdmissionDecision::Met(digest),
            Some("bad") => AdmissionDecision::Refused(digest),
            Some("down") => AdmissionDecision::Undecided(ErrorKind::Undecided),
            Some("auto" | "redis") => AdmissionDecision::Uncovered,
            _ => AdmissionDecision::Undecided(ErrorKind::Request),
        };
        let all = workload.uses.iter().map(|one| DecidedImage::new(one, answer(&one.written), "why"));
        let all: Vec<_> = all.collect();
        let response = AdmissionResponse::for_validation(EnforcementMode::Enforce, &effect, digest, &all);
        (response.refused, response.warnings.len())
    }

    fn stateful_set(replicas: u32, containers: &[(&str, &str)]) -> Value {
        let spec = json!({ "replicas": replicas, "template": { "spec": pod_json(containers)["spec"] } });
        json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec })
    }

    #[test]
    fn a_template_is_refused_if_its_pods_could_not_return() {
        let old = stateful_set(1, &[("a", "good:1"), ("b", "bad:1")]);
        let update = |replicas, containers: &[(&str, &str)]| {
            validate_enforcing(&review_json("UPDATE", &stateful_set(replicas, containers), &old))
        };
        let refusal =
            "bad:2: why\nnext: in the project's checkout, `quorate verify docker.io/library/bad:2 --fetch-policy` shows the votes. If that approves the image, the cluster's policy is outdated"
                .to_owned();
        assert_eq!(update(1, &[("a", "bad:2"), ("b", "good:1"), ("c", "auto")]), (Some(refusal.clone()), 0));
        assert!(update(1, &[("a", "down:2")]).0.is_some());
        assert!(update(1, &[("a", "misspelled:2")]).0.is_some());
        let created = review_json("CREATE", &stateful_set(1, &[("a", "bad:2")]), &Value::Null);
        assert_eq!(validate_enforcing(&created).0, Some(refusal));

        assert_eq!(update(1, &[("a", "good:2")]), (None, 0));
        assert_eq!(update(3, &[("a", "good:1"), ("b", "bad:1")]), (None, 0));

        assert_eq!(update(0, &[("a", "bad:2")]), (None, 1));
        assert_eq!(update(1, &[("c", "auto"), ("d", " "), ("e", "${IMAGE}")]), (None, 3));

        assert!(update(1, &[("a", "good:2"), ("b", "bad:1")]).0.is_some());
        assert!(update(1, &[("a", "auto")]).0.is_some());
        assert!(update(1, &[("c", "auto:1")]).0.is_some());
        assert!(update(1, &[("a", "good:1"), ("c", "redis")]).0.is_some());
    }

    #[test]
    fn a_restart_is_refused_if_its_pods_could_not_return() {
        for (kind, replicas, image, is_refused) in [
            ("StatefulSet", 1, "bad:1", true),
            ("Deployment", 1, "down:1", true),
            ("DaemonSet", 1, "auto:1", true),
            ("StatefulSet", 1, "redis", true),
            ("StatefulSet", 1, "good:1", false),
            ("StatefulSet", 0, "bad:1", false),
            ("Deployment", 1, "auto", false),
            ("ReplicaSet", 1, "bad:1", false),
        ] {
            let mut old = stateful_set(replicas, &[("a", image)]);
            old["kind"] = kind.into();

            let mut new = old.clone();
            new["metadata"]["labels"]["team"] = "blue".into();
            assert_eq!(validate_enforcing(&review_json("UPDATE", &new, &old)), (None, 0));

            new["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] =
                "now".into();
            assert_eq!(
                validate_enforcing(&review_json("UPDATE", &new, &old)).0.is_some(),
                is_refused,
                "{kind} {image}"
            );
        }
    }

    #[test]
    fn a_placeholder_that_replaces_an_image_is_refused_with_a_way_out() {
        assert_eq!(crate::name::expand_image_name(" "), Err(crate::name::ImageNameError::Missing));

        let old = stateful_set(1, &[("a", "good:1")]);
        let new = stateful_set(1, &[("a", " ")]);
        let refusal = validate_enforcing(&review_json("UPDATE", &new, &old)).0.unwrap();
        assert!(refusal.ends_with("`quorate.dev/refuse-only-pods=true`"), "{refusal}");
    }

    #[test]
    fn an_annotation_spares_a_workload_but_not_a_pod() {
        let annotate = |mut object: Value| {
            object["metadata"] = json!({ "annotations": { REFUSE_ONLY_PODS_ANNOTATION: "true" } });
            object
        };
        let (old, new) = (stateful_set(1, &[("a", "good:1")]), stateful_set(1, &[("a", "auto:2")]));
        let refusal = validate_enforcing(&review_json("UPDATE", &new, &old)).0.unwrap();
        assert!(refusal.ends_with("`quorate.dev/refuse-only-pods=true`"), "{refusal}");
        assert_eq!(validate_enforcing(&review_json("UPDATE", &annotate(new), &old)), (None, 1));

        let pod = annotate(pod_json(&[("a", "bad:1")]));
        assert!(validate_enforcing(&review_json("CREATE", &pod, &Value::Null)).0.is_some());
    }

    #[test]
    fn only_a_node_can_create_the_mirror_of_a_refused_static_pod() {
        let create = |user: &str, annotations: Value| {
            let mut object = pod_json(&[("a", "bad:1")]);
            object["metadata"] = json!({ "annotations": annotations });
            object["spec"]["nodeName"] = "one".into();
            let mut review: Value =
                serde_json::from_slice(&review_json("CREATE", &object, &Value::Null)).unwrap();
            review["request"]["userInfo"] = json!({ "username": user });
            review.to_string().into_bytes()
        };
        let mirror = || json!({ "kubernetes.io/config.mirror": "5f1c" });
        let of_node = create("system:node:one", mirror());
        assert_eq!(validate_enforcing(&of_node), (None, 1));
        for other in [
            create("admin", mirror()),
            create("system:node:two", mirror()),
            create("system:node:one", json!({})),
        ] {
            assert!(validate_enforcing(&other).0.is_some());
        }
    }

    #[test]
    fn invalid_requests_are_errors() {
        let error_for = |text: &str| AdmissionRequest::parse(text.as_bytes()).unwrap_err().to_string();
        assert!(error_for("{").starts_with("this is not an AdmissionReview"));
        assert!(error_for("{}").contains("`v1`"));
        assert!(
            error_for(r#"{"apiVersion":"admission.k8s.io/v1beta1","kind":"AdmissionReview"}"#)
                .contains("v1beta1")
        );
        assert!(
            error_for(r#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview"}"#)
                .contains("no `request`")
        );
    }

    #[test]
    fn the_response_depends_on_the_mode() {
        let digest = Digest::of(b"");
        let object = pod_json(&[("a", "app:1"), ("b", &format!("app@{digest}")), ("c", "old:1")]);
        let RequestSubject::Images(workload) =
            AdmissionRequest::parse(&review_json("CREATE", &object, &Value::Null)).unwrap().subject
        else {
            panic!("it has images")
        };
        let answers = [
            AdmissionDecision::Met(digest),
            AdmissionDecision::Met(digest),
            AdmissionDecision::Refused(digest),
        ];
        let answered = |count: usize| -> Vec<DecidedImage<'_>> {
            let pairs = workload.uses.iter().zip(answers).take(count);
            pairs.map(|(one, answer)| DecidedImage::new(one, answer, "because\nof")).collect()
        };
        let validate = |mode, effect: &AdmissionEffect, count| {
            AdmissionResponse::for_validation(mode, effect, digest, &answered(count))
        };
        let refused = validate(EnforcementMode::Enforce, POD_EFFECT, 3);
        let message = refused.refused.as_deref().unwrap();
        assert!(message.starts_with("app:1: the image is approved, but its tag can move"), "{message}");
        assert!(
            message.ends_with("\nold:1: because of\nnext: in the project's checkout, `quorate verify docker.io/library/old:1 --fetch-policy` shows the votes. If that approves the image, the cluster's policy is outdated"),
            "{message}"
        );
        assert_eq!(refused.to_review_json("u1")["response"]["allowed"], false);
        assert_eq!(refused.to_review_json("u1")["response"]["status"]["message"], message);
        for (mode, effect, warnings) in [
            (EnforcementMode::Warn, POD_EFFECT, 2),
            (EnforcementMode::Enforce, &AdmissionEffect::Harmless, 1),
            (EnforcementMode::Audit, POD_EFFECT, 0),
        ] {
            let passed = validate(mode, effect, 3);
            assert_eq!(
                (passed.refused.as_ref(), passed.warnings.len()),
                (None, warnings),
                "{mode:?} {effect:?}"
            );
            assert!(passed.annotations.contains(&("answer", "refused".to_owned())));
            assert!(passed.warnings.iter().all(|line| !line.contains('\n')));
        }
        let patched = AdmissionResponse::for_mutation(&answered(3)).to_review_json("u1");
        let patch = STANDARD.decode(patched["response"]["patch"].as_str().unwrap()).unwrap();
        let expected = json!([{ "op": "replace", "path": "/spec/containers/0/image", "value": format!("app:1@{digest}") }]);
        assert_eq!(serde_json::from_slice::<Value>(&patch).unwrap(), expected);
        assert!(
            AdmissionResponse::for_mutation(&answered(3)[1..]).to_review_json("u1")["response"]
                .get("patch")
                .is_none()
        );
        // An exemption for one digest does not cover the tag, which can move.
        let exempt = |digest| [DecidedImage::new(&workload.uses[0], AdmissionDecision::Exempt(digest), "")];
        let refused = |digest| {
            AdmissionResponse::for_validation(
                EnforcementMode::Enforce,
                POD_EFFECT,
                Digest::of(b""),
                &exempt(digest),
            )
            .refused
        };
        assert!(refused(Some(digest)).unwrap().contains("only this digest is exempt"));
        assert_eq!(refused(None), None);
        assert_eq!(AdmissionResponse::for_mutation(&exempt(Some(digest))).patches.len(), 1);
    }

    #[test]
    fn a_warning_announces_that_the_pods_will_be_refused() {
        use AdmissionDecision::{Refused, Uncovered, Undecided};
        use AdmissionEffect::{CreatesPods, Harmless, MirrorsStaticPod};
        use EnforcementMode::{Enforce, Warn};

        let digest = Digest::of(b"");
        let object = serde_json::from_value::<DocumentNode>(pod_json(&[("a", "redis:7")])).unwrap();
        let workload = parse_workload("Pod", &object).unwrap();
        let warn = |mode, effect: &AdmissionEffect, answers: &[AdmissionDecision], why: &str| {
            let one = &workload.uses[0];
            let decide = |&answer| DecidedImage::new(one, answer, why);
            let decisions: Vec<_> = answers.iter().map(decide).collect();
            AdmissionResponse::for_validation(mode, effect, digest, &decisions).warnings
        };

        let creates_pods = CreatesPods { tolerated_images: HashSet::new() };
        let outage = Undecided(ErrorKind::Undecided);
        let plain = "redis:7: why";
        let announced = "redis:7: why; its Pods will be refused, unless another webhook replaces the image";
        for (mode, effect, answer, expected) in [
            (Enforce, &creates_pods, Uncovered, announced),
            (Enforce, &Harmless, Refused(digest), announced),
            (Enforce, &Harmless, Undecided(ErrorKind::Request), announced),
            (Enforce, &Harmless, outage, plain),
            (Enforce, &MirrorsStaticPod.restrict_to_pods(), Refused(digest), plain),
            (Warn, &creates_pods, Uncovered, plain),
        ] {
            assert_eq!(warn(mode, effect, &[answer], "why"), [expected], "{mode:?} {effect:?} {answer:?}");
        }

        // Neither the length nor the number of the warnings removes the announcement.
        let answers = [vec![outage; MAX_WARNINGS], vec![Uncovered]].concat();
        let first = &warn(Enforce, &Harmless, &answers, &"ä".repeat(300))[0];
        assert!(first.ends_with(&format!("ä…{PODS_WILL_BE_REFUSED}")), "{first}");
        assert_eq!(first.chars().count(), MAX_WARNING_CHARS);
    }

    #[test]
    fn a_hundred_images_make_a_few_warnings() {
        let names: Vec<String> = (0..100).map(|number| format!("{}:{number}", "a".repeat(300))).collect();
        let object = pod_json(&names.iter().map(|name| ("a", name.as_str())).collect::<Vec<_>>());
        let workload =
            parse_workload("Pod", &serde_json::from_value::<DocumentNode>(object).unwrap()).unwrap();
        let answer = AdmissionDecision::Undecided(ErrorKind::Undecided);
        let all: Vec<_> = workload.uses.iter().map(|one| DecidedImage::new(one, answer, "")).collect();
        let warnings =
            AdmissionResponse::for_validation(EnforcementMode::Warn, POD_EFFECT, Digest::of(b""), &all)
                .warnings;
        assert_eq!((warnings.len(), warnings.last().map(String::as_str)), (13, Some("and 88 more images")));
        assert!(warnings.iter().map(String::len).sum::<usize>() < 4_096);
        let refused =
            AdmissionResponse::for_validation(EnforcementMode::Enforce, POD_EFFECT, Digest::of(b""), &all)
                .refused
                .unwrap();
        assert!(refused.len() < 4_096);
        assert_eq!(workload.uses[3].role, ImageRole::Container);
    }
}
