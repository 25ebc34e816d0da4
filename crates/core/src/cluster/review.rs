//! Requests of the API server (`AdmissionReview`, `admission.k8s.io/v1`) and their responses.

use std::collections::HashSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};

pub use crate::compat::cluster_review::Review;

use super::document::Node;
use super::object::workload;
use super::{Answer, Mode, Use, Workload};
use crate::oci::Digest;
use crate::text::{in_line, shortened};

/// The API version and kind of requests and responses.
const KIND: (&str, &str) = ("admission.k8s.io/v1", "AdmissionReview");
/// The maximum length of a warning, in characters. The API server may truncate longer warnings.
const MAX_WARNING: usize = 250;
/// The maximum number of images with a warning. It keeps the total length below the limit of the API server.
const MAX_WARNINGS: usize = 12;

/// An admission request of the API server.
#[derive(Debug)]
#[doc(hidden)]
pub struct AdmissionRequest {
    /// The ID of the request, which the response repeats.
    pub uid: String,
    /// The namespace of the object.
    pub namespace: String,
    /// The images to check.
    pub subject: Subject,
    /// What happens if the object is admitted.
    pub effect: Effect,
}

/// What happens if an object is admitted. It decides which of its images the mode `enforce` refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub enum Effect {
    /// A node starts the images.
    StartsContainers,
    /// A controller creates Pods from the template, and may delete running Pods first.
    CreatesPods {
        /// The images of the previous template, as they are written.
        old_images: HashSet<String>,
    },
    /// Nothing starts or stops: the object is scaled to zero, or is the mirror of a static Pod.
    Harmless,
}

impl Effect {
    /// This effect for a webhook that refuses only Pods.
    #[must_use]
    pub fn of_pods_only(self) -> Self {
        if self == Self::StartsContainers { self } else { Self::Harmless }
    }

    /// Whether the mode `enforce` refuses the object because of an image that may not run.
    fn is_refused_for(&self, Answered { one, answer, .. }: &Answered<'_>) -> bool {
        match self {
            Self::StartsContainers => true,
            Self::CreatesPods { old_images } => {
                // Another webhook may replace such an image in the Pod, as Istio does with `auto`.
                let may_be_placeholder = *answer == Answer::Uncovered || one.image.is_err();
                !may_be_placeholder && !old_images.contains(&one.written)
            }
            Self::Harmless => false,
        }
    }
}

/// The images to check for an admission request.
#[derive(Debug)]
pub enum Subject {
    /// No check is needed, for this reason.
    Nothing(&'static str),
    /// The images that the object would start.
    Images(Workload),
}

/// Why an admission request is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ReviewError {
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
#[serde(rename_all = "camelCase")]
struct WireReview<R> {
    #[serde(default)]
    api_version: String,
    #[serde(default)]
    kind: String,
    request: Option<R>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireRequest {
    uid: String,
    operation: String,
    #[serde(default)]
    namespace: String,
    #[serde(default)]
    object: Node,
    #[serde(default)]
    old_object: Node,
    #[serde(default)]
    user_info: WireUser,
}

#[derive(Deserialize, Default)]
struct WireUser {
    #[serde(default)]
    username: String,
}

/// A request with its whole object. Only few requests need more than [`Node`] has.
#[derive(Deserialize)]
struct WholeRequest {
    object: Value,
}

impl AdmissionRequest {
    /// Parses an admission request.
    ///
    /// # Errors
    /// See [`ReviewError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, ReviewError> {
        let WireReview { api_version, kind, request } = serde_json::from_slice(bytes)?;
        if (api_version.as_str(), kind.as_str()) != KIND {
            return Err(ReviewError::Version(shortened(in_line(&format!("{api_version} {kind}")))));
        }
        let request: WireRequest = request.ok_or(ReviewError::Empty)?;
        let subject = match request.operation.as_str() {
            "CREATE" => subject(&request.object, None),
            "UPDATE" => subject(&request.object, Some(&request.old_object)),
            _ => Subject::Nothing("the operation starts no container"),
        };
        let effect = match &subject {
            Subject::Nothing(_) => Effect::Harmless,
            Subject::Images(workload) => find_effect(&workload.kind, &request, bytes),
        };
        Ok(Self { uid: request.uid, namespace: request.namespace, subject, effect })
    }
}

/// The effect of a request about an object of this `kind`. `review` is the whole text of the request.
fn find_effect(kind: &str, request: &WireRequest, review: &[u8]) -> Effect {
    let read_object = || {
        let review = serde_json::from_slice::<WireReview<WholeRequest>>(review).ok();
        review.and_then(|review| review.request).map(|request| request.object).unwrap_or_default()
    };
    if kind == "Pod" {
        let node = request.user_info.username.strip_prefix("system:node:");
        let is_mirror = node.is_some_and(|node| is_mirror_pod(&read_object(), node));
        return if is_mirror { Effect::Harmless } else { Effect::StartsContainers };
    }
    if read_object().pointer("/spec/replicas").is_some_and(|replicas| replicas == 0) {
        return Effect::Harmless;
    }
    let old_uses = read_workload(&request.old_object).into_iter().flat_map(|old| old.uses);
    Effect::CreatesPods { old_images: old_uses.map(|one| one.written).collect() }
}

/// Whether a Pod only shows a static Pod of `node` in the API. No kubelet starts a Pod with this annotation.
fn is_mirror_pod(pod: &Value, node: &str) -> bool {
    pod.pointer("/metadata/annotations/kubernetes.io~1config.mirror").is_some_and(Value::is_string)
        && pod.pointer("/spec/nodeName").is_some_and(|name| name == node)
}

fn read_workload(object: &Node) -> Option<Workload> {
    workload(object.get("kind").text().unwrap_or_default(), object)
}

fn subject(object: &Node, old: Option<&Node>) -> Subject {
    // Only for updates: a client can set `deletionTimestamp` in a new object.
    if old.is_some() && !matches!(object.below(&["metadata", "deletionTimestamp"]), Node::Nothing) {
        return Subject::Nothing("the object is being deleted");
    }
    let Some(mut workload) = read_workload(object) else {
        return Subject::Nothing("the object uses no image");
    };
    let before = old.and_then(read_workload);
    let before = before.iter().flat_map(|before| &before.uses);
    let before: HashSet<_> = before.map(|one| (one.role, one.name.as_str(), one.written.as_str())).collect();
    let is_new = |one: &Use| !before.contains(&(one.role, one.name.as_str(), one.written.as_str()));
    if !workload.uses.iter().any(is_new) {
        return Subject::Nothing("no image changes");
    }
    if workload.kind == "Pod" {
        // Unchanged containers already run, so their current verdict must not block the update.
        workload.uses.retain(is_new);
    }
    Subject::Images(workload)
}

/// The decision about one image of an object.
#[derive(Debug)]
pub struct Answered<'a> {
    /// The image.
    pub one: &'a Use,
    /// Whether the image may run.
    pub answer: Answer,
    /// The reason, in one line.
    pub why: String,
    /// Whether the decision used cached votes because the registry is down.
    pub late: bool,
}

/// The response to an admission request.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// Why the object is refused; `None` if it is admitted.
    pub refused: Option<String>,
    /// Warnings for the client.
    pub warnings: Vec<String>,
    /// Annotations for the audit log.
    pub annotations: Vec<(&'static str, String)>,
    /// The images to replace, each as a JSON pointer and the new name.
    pub patches: Vec<(String, String)>,
}

impl Response {
    /// Admits the object, and records the reason in the audit log.
    pub fn pass(why: &str) -> Self {
        Self { annotations: vec![("passed", why.to_owned())], ..Self::default() }
    }

    /// The response of the validating webhook.
    #[doc(hidden)]
    pub fn of_validation(mode: Mode, effect: &Effect, policy: Digest, all: &[Answered<'_>]) -> Self {
        let is_pod = *effect == Effect::StartsContainers;
        let problems: Vec<String> = all.iter().filter_map(|one| problem(one, is_pod)).collect();
        let most_severe = all.iter().max_by_key(|one| one.answer.gravity());
        let answer = most_severe.map_or("met", |one| one.answer.as_str()).to_owned();
        let mut annotations = vec![("answer", answer), ("policy", policy.to_string())];
        if !problems.is_empty() {
            annotations.push(("detail", shortened(problems.join("; "))));
        }
        let refused = (mode == Mode::Enforce).then(|| describe_refusal(effect, all)).flatten();
        let warns = refused.is_none() && mode != Mode::Audit;
        let late = all.iter().filter(|one| one.late).map(|one| {
            in_line(&format!("{}: its registry does not answer: cached votes were used", one.one.written))
        });
        let warnings =
            if warns { warnings(&problems.into_iter().chain(late).collect::<Vec<_>>()) } else { Vec::new() };
        Self { refused, warnings, annotations, patches: Vec::new() }
    }

    /// The response of the mutating webhook, which pins the images of a Pod to the checked digests.
    pub fn mutate(all: &[Answered<'_>]) -> Self {
        let patch = |one: &Answered<'_>| match one.answer {
            Answer::Met(digest) | Answer::Exempt(Some(digest)) if one.one.names_tag() => {
                Some((one.one.pointer(), format!("{}@{digest}", one.one.written)))
            }
            _ => None,
        };
        Self { patches: all.iter().filter_map(patch).collect(), ..Self::default() }
    }

    /// The `AdmissionReview` that responds to the request `uid`.
    pub fn json(&self, uid: &str) -> Value {
        let mut response = json!({ "uid": uid, "allowed": self.refused.is_none() });
        if let Some(message) = &self.refused {
            response["status"] = json!({ "code": 403, "reason": "Forbidden", "message": message });
        }
        if !self.warnings.is_empty() {
            response["warnings"] = json!(self.warnings);
        }
        if !self.annotations.is_empty() {
            let fields =
                self.annotations.iter().map(|(key, value)| ((*key).to_owned(), value.as_str().into()));
            response["auditAnnotations"] = Value::Object(fields.collect());
        }
        if !self.patches.is_empty() {
            let one = |(at, image): &(String, String)| json!({ "op": "replace", "path": at, "value": image });
            let patch = Value::Array(self.patches.iter().map(one).collect());
            response["patchType"] = "JSONPatch".into();
            response["patch"] = STANDARD.encode(patch.to_string()).into();
        }
        json!({ "apiVersion": KIND.0, "kind": KIND.1, "response": response })
    }
}

/// Why the mode `enforce` refuses an object, with the next step. `None` if it admits the object.
fn describe_refusal(effect: &Effect, all: &[Answered<'_>]) -> Option<String> {
    let is_pod = *effect == Effect::StartsContainers;
    let refused = all.iter().filter(|one| effect.is_refused_for(one));
    let (refused, lines): (Vec<_>, Vec<_>) =
        refused.filter_map(|one| Some((one, problem(one, is_pod)?))).unzip();
    let most_severe = refused.into_iter().max_by_key(|one| one.answer.gravity())?;
    // An approved image still has its tag if the mutating webhook ran out of time.
    let hint = most_severe.answer.next(&most_severe.one.written);
    let hint = hint.as_deref().unwrap_or("try again, or name the digest");
    Some(shortened(format!("{}\nnext: {hint}", lines.join("\n"))))
}

/// Why an image may not run, in one line.
fn problem(Answered { one, answer, why, .. }: &Answered<'_>, is_pod: bool) -> Option<String> {
    let named = if one.written.is_empty() { format!("container {}", one.name) } else { one.written.clone() };
    let said = match answer {
        // The kubelet resolves the tag again later, and may get another image.
        Answer::Met(_) if is_pod && one.names_tag() => {
            "the image is approved, but its tag can move before it is pulled: name the digest"
        }
        Answer::Exempt(Some(_)) if is_pod && one.names_tag() => {
            "only this digest is exempt, and its tag can move: name the digest"
        }
        Answer::Met(_) | Answer::Exempt(_) => return None,
        _ => why,
    };
    Some(in_line(&format!("{named}: {said}")))
}

/// Limits the number and the length of warnings.
fn warnings(problems: &[String]) -> Vec<String> {
    let short = |line: &String| match line.char_indices().nth(MAX_WARNING) {
        Some((end, _)) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line.clone(),
    };
    let mut warnings: Vec<String> = problems.iter().take(MAX_WARNINGS).map(short).collect();
    if problems.len() > MAX_WARNINGS {
        warnings.push(format!("and {} more images", problems.len() - MAX_WARNINGS));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Role;
    use crate::error::Kind;

    const POD: &Effect = &Effect::StartsContainers;

    fn review(operation: &str, object: &Value, old: &Value) -> Vec<u8> {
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

    fn pod(containers: &[(&str, &str)]) -> Value {
        let containers = containers.iter().map(|(name, image)| json!({ "name": name, "image": image }));
        json!({ "apiVersion": "v1", "kind": "Pod", "spec": { "containers": containers.collect::<Vec<_>>() } })
    }

    fn asked(operation: &str, object: &Value, old: &Value) -> Result<Vec<String>, &'static str> {
        match AdmissionRequest::parse(&review(operation, object, old)).unwrap().subject {
            Subject::Nothing(why) => Err(why),
            Subject::Images(workload) => Ok(workload.uses.into_iter().map(|one| one.written).collect()),
        }
    }

    #[test]
    fn only_images_that_would_start_are_checked() {
        let (one, two) = (pod(&[("a", "app:1")]), pod(&[("a", "app:1"), ("b", "app:2")]));
        assert_eq!(asked("CREATE", &two, &Value::Null).unwrap(), ["app:1", "app:2"]);
        assert_eq!(asked("UPDATE", &two, &one).unwrap(), ["app:2"]);
        assert_eq!(asked("UPDATE", &two, &two), Err("no image changes"));
        assert_eq!(asked("DELETE", &Value::Null, &two), Err("the operation starts no container"));
        let mut ending = two.clone();
        ending["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
        assert_eq!(asked("UPDATE", &ending, &one), Err("the object is being deleted"));
        assert_eq!(
            asked("CREATE", &json!({ "kind": "Scale" }), &Value::Null),
            Err("the object uses no image")
        );
        // A container that was added to a running Pod.
        let mut debugged = one.clone();
        debugged["spec"]["ephemeralContainers"] = json!([{ "name": "debug", "image": "busybox" }]);
        assert_eq!(asked("UPDATE", &debugged, &one).unwrap(), ["busybox"]);
        // A changed Pod template restarts all containers.
        let deployment = |pod: &Value| json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": { "spec": pod["spec"] } } });
        assert_eq!(asked("UPDATE", &deployment(&two), &deployment(&one)).unwrap(), ["app:1", "app:2"]);
    }

    /// The refusal of the mode `enforce`, and the number of warnings. The name of each image selects its answer.
    fn enforce(review: &[u8]) -> (Option<String>, usize) {
        let AdmissionRequest { subject, effect, .. } = AdmissionRequest::parse(review).unwrap();
        let Subject::Images(workload) = subject else { return (None, 0) };
        let digest = Digest::of(b"");
        let answer = |image: &str| match image.split(':').next() {
            Some("good") => Answer::Met(digest),
            Some("bad") => Answer::Refused(digest),
            Some("down") => Answer::Undecided(Kind::Undecided),
            Some("auto") => Answer::Uncovered,
            _ => Answer::Undecided(Kind::Request),
        };
        let all = workload.uses.iter().map(|one| Answered {
            one,
            answer: answer(&one.written),
            why: "why".to_owned(),
            late: false,
        });
        let all: Vec<_> = all.collect();
        let response = Response::of_validation(Mode::Enforce, &effect, digest, &all);
        (response.refused, response.warnings.len())
    }

    fn stateful_set(replicas: u32, containers: &[(&str, &str)]) -> Value {
        let spec = json!({ "replicas": replicas, "template": { "spec": pod(containers)["spec"] } });
        json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec })
    }

    #[test]
    fn a_template_is_refused_for_a_new_image_with_a_rule() {
        let old = stateful_set(1, &[("a", "good:1"), ("b", "bad:1")]);
        let update = |replicas, containers: &[(&str, &str)]| {
            enforce(&review("UPDATE", &stateful_set(replicas, containers), &old))
        };
        let refusal = "bad:2: why\nnext: `quorate verify bad:2` shows the votes".to_owned();
        assert_eq!(update(1, &[("a", "bad:2"), ("b", "bad:1"), ("c", "auto")]), (Some(refusal.clone()), 0));
        assert!(update(1, &[("a", "down:2")]).0.is_some());
        assert!(update(1, &[("a", "misspelled:2")]).0.is_some());
        let created = review("CREATE", &stateful_set(1, &[("a", "bad:2")]), &Value::Null);
        assert_eq!(enforce(&created).0, Some(refusal));

        assert_eq!(update(1, &[("a", "good:2")]), (None, 0));
        assert_eq!(update(3, &[("a", "good:1"), ("b", "bad:1")]), (None, 0));
        assert_eq!(update(1, &[("a", "good:2"), ("renamed", "bad:1")]), (None, 1));
        assert_eq!(update(0, &[("a", "bad:2")]), (None, 1));
        assert_eq!(update(1, &[("a", "auto"), ("b", " "), ("c", "${IMAGE}")]), (None, 3));
    }

    #[test]
    fn only_a_node_can_create_the_mirror_of_a_refused_static_pod() {
        let create = |user: &str, annotations: Value| {
            let mut object = pod(&[("a", "bad:1")]);
            object["metadata"] = json!({ "annotations": annotations });
            object["spec"]["nodeName"] = "one".into();
            let mut review: Value = serde_json::from_slice(&review("CREATE", &object, &Value::Null)).unwrap();
            review["request"]["userInfo"] = json!({ "username": user });
            review.to_string().into_bytes()
        };
        let mirror = || json!({ "kubernetes.io/config.mirror": "5f1c" });
        let of_node = create("system:node:one", mirror());
        assert_eq!(enforce(&of_node), (None, 1));
        for other in [
            create("admin", mirror()),
            create("system:node:two", mirror()),
            create("system:node:one", json!({})),
        ] {
            assert!(enforce(&other).0.is_some());
        }
    }

    #[test]
    fn invalid_requests_are_errors() {
        let why = |text: &str| AdmissionRequest::parse(text.as_bytes()).unwrap_err().to_string();
        assert!(why("{").starts_with("this is not an AdmissionReview"));
        assert!(why("{}").contains("`v1`"));
        assert!(
            why(r#"{"apiVersion":"admission.k8s.io/v1beta1","kind":"AdmissionReview"}"#).contains("v1beta1")
        );
        assert!(
            why(r#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview"}"#).contains("no `request`")
        );
    }

    #[test]
    fn the_response_depends_on_the_mode() {
        let digest = Digest::of(b"");
        let object = pod(&[("a", "app:1"), ("b", &format!("app@{digest}")), ("c", "old:1")]);
        let Subject::Images(workload) =
            AdmissionRequest::parse(&review("CREATE", &object, &Value::Null)).unwrap().subject
        else {
            panic!("it has images")
        };
        let answers = [Answer::Met(digest), Answer::Met(digest), Answer::Refused(digest)];
        let answered = |count: usize| -> Vec<Answered<'_>> {
            let pairs = workload.uses.iter().zip(answers).take(count);
            pairs
                .map(|(one, answer)| Answered { one, answer, why: "because\nof".to_owned(), late: false })
                .collect()
        };
        let said =
            |mode, effect: &Effect, count| Response::of_validation(mode, effect, digest, &answered(count));
        let refused = said(Mode::Enforce, POD, 3);
        let message = refused.refused.as_deref().unwrap();
        assert!(message.starts_with("app:1: the image is approved, but its tag can move"), "{message}");
        assert!(
            message.ends_with("\nold:1: because of\nnext: `quorate verify old:1` shows the votes"),
            "{message}"
        );
        assert_eq!(refused.json("u1")["response"]["allowed"], false);
        assert_eq!(refused.json("u1")["response"]["status"]["message"], message);
        for (mode, effect, warnings) in
            [(Mode::Warn, POD, 2), (Mode::Enforce, &Effect::Harmless, 1), (Mode::Audit, POD, 0)]
        {
            let passed = said(mode, effect, 3);
            assert_eq!(
                (passed.refused.as_ref(), passed.warnings.len()),
                (None, warnings),
                "{mode:?} {effect:?}"
            );
            assert!(passed.annotations.contains(&("answer", "refused".to_owned())));
            assert!(passed.warnings.iter().all(|line| !line.contains('\n')));
        }
        let patched = Response::mutate(&answered(3)).json("u1");
        let patch = STANDARD.decode(patched["response"]["patch"].as_str().unwrap()).unwrap();
        let expected = json!([{ "op": "replace", "path": "/spec/containers/0/image", "value": format!("app:1@{digest}") }]);
        assert_eq!(serde_json::from_slice::<Value>(&patch).unwrap(), expected);
        assert!(Response::mutate(&answered(3)[1..]).json("u1")["response"].get("patch").is_none());
        // An exemption for one digest does not cover the tag, which can move.
        let exempt = |digest| {
            [Answered {
                one: &workload.uses[0],
                answer: Answer::Exempt(digest),
                why: String::new(),
                late: false,
            }]
        };
        let refused =
            |digest| Response::of_validation(Mode::Enforce, POD, Digest::of(b""), &exempt(digest)).refused;
        assert!(refused(Some(digest)).unwrap().contains("only this digest is exempt"));
        assert_eq!(refused(None), None);
        assert_eq!(Response::mutate(&exempt(Some(digest))).patches.len(), 1);
    }

    #[test]
    fn a_hundred_images_make_a_few_warnings() {
        let names: Vec<String> = (0..100).map(|number| format!("{}:{number}", "a".repeat(300))).collect();
        let object = pod(&names.iter().map(|name| ("a", name.as_str())).collect::<Vec<_>>());
        let workload = workload("Pod", &serde_json::from_value::<Node>(object).unwrap()).unwrap();
        let answer = Answer::Undecided(Kind::Undecided);
        let all: Vec<_> = workload
            .uses
            .iter()
            .map(|one| Answered { one, answer, why: String::new(), late: false })
            .collect();
        let said = Response::of_validation(Mode::Warn, POD, Digest::of(b""), &all).warnings;
        assert_eq!((said.len(), said.last().map(String::as_str)), (13, Some("and 88 more images")));
        assert!(said.iter().map(String::len).sum::<usize>() < 4_096);
        let refused = Response::of_validation(Mode::Enforce, POD, Digest::of(b""), &all).refused.unwrap();
        assert!(refused.len() < 4_096);
        assert_eq!(workload.uses[3].role, Role::Container);
    }
}
