//! The reviews of a tenant that tries to steer or stop the webhook from its one namespace.

use serde_json::{Value, json};

use crate::webhook_client::pod_with_image;

pub const HOSTILE_NAMESPACE: &str = "hostile";
/// The tags with this prefix are meant to hang. The caller adds that fault to its registry.
pub const HANGING_TAG_PREFIX: &str = "hanging-";

/// A request of the API server.
pub struct HostileReview {
    /// The path, with the time limit that the tenant has chosen.
    pub path: &'static str,
    pub body: String,
}

pub fn pod_with_images(images: impl IntoIterator<Item = String>) -> Value {
    let containers = images.into_iter().enumerate();
    let containers =
        containers.map(|(number, image)| json!({ "name": format!("c{number}"), "image": image }));

    let mut pod = pod_with_image("");
    pod["spec"]["containers"] = containers.collect();
    pod
}

/// A Pod whose `managedFields` are deeper than `serde_json` reads. The API server stores them as they are.
pub fn deep_pod(image: &str) -> Value {
    let fields = (0..200).fold(json!({}), |inner, _| json!({ "f:a": inner }));
    let mut pod = pod_with_image(image);
    pod["metadata"]["managedFields"] = json!([{
        "manager": "m", "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": fields,
    }]);
    pod
}

/// One review of each kind, none of which may be admitted. Each `round` has other tags. `wanted_image` is an image of another
/// tenant, or a disputed one: it comes after all the tags that the tenant has made up.
pub fn list_hostile_reviews(repository: &str, wanted_image: &str, round: usize) -> Vec<HostileReview> {
    let pod_with_tags = |prefix: &str| {
        let tags = (0..999).map(|number| format!("{repository}:{prefix}{round}-{number}"));
        pod_with_images(tags.chain([wanted_image.to_owned()])).to_string()
    };
    let absent_image = format!("{repository}:absent");
    let repeat = |entry: &str, count: usize| vec![entry; count].join(",");
    let pod_with_spec = |spec: &str| format!(r#"{{"apiVersion":"v1","kind":"Pod","spec":{spec}}}"#);

    let volume = format!(r#"{{"name":"v","image":{{"reference":"{absent_image}"}}}}"#);
    let many_volumes = pod_with_spec(&format!(r#"{{"volumes":[{}]}}"#, repeat(&volume, 40_000)));
    let many_containers = pod_with_spec(&format!(r#"{{"containers":[{}]}}"#, repeat("{}", 330_000)));

    // Each version has nearly the 1.5 MiB that etcd stores.
    let variables = repeat(r#"{"name":"a"}"#, 110_000);
    let large_deployment = |image: &str| {
        let spec = format!(r#"{{"containers":[{{"name":"app","image":"{image}","env":[{variables}]}}]}}"#);
        format!(r#"{{"apiVersion":"apps/v1","kind":"Deployment","spec":{{"template":{{"spec":{spec}}}}}}}"#)
    };

    vec![
        to_review("/validate?timeout=10s", &pod_with_tags(HANGING_TAG_PREFIX), None),
        to_review("/validate?timeout=1s", &pod_with_tags("absent-"), None),
        to_review("/validate?timeout=1s", &deep_pod(&absent_image).to_string(), None),
        to_review("/validate?timeout=10s", &many_volumes, None),
        to_review("/validate?timeout=10s", &many_containers, None),
        to_review("/validate?timeout=10s", &large_deployment(&absent_image), Some(&large_deployment("old"))),
    ]
}

fn to_review(path: &'static str, object: &str, old_object: Option<&str>) -> HostileReview {
    let operation = if old_object.is_some() { "UPDATE" } else { "CREATE" };
    let old_object = old_object.unwrap_or("null");
    let request = format!(
        r#"{{"uid":"7","operation":"{operation}","namespace":"{HOSTILE_NAMESPACE}","dryRun":true,"object":{object},"oldObject":{old_object}}}"#
    );
    let body =
        format!(r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{request}}}"#);
    HostileReview { path, body }
}
