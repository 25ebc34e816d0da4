//! The response to an admission request: its refusal, warnings, annotations and patches.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::oci::Digest;
use quorate_types::text::{to_printable_line, truncate_explanation};
use serde_json::{Value, json};

use super::{API_VERSION_AND_KIND, AdmissionEffect};
use crate::object_fields::{REFUSE_ONLY_PODS_ANNOTATION, describe_too_many_images};
use crate::pod_forecast::PodReplacement;
use crate::{AdmissionDecision, EnforcementMode, ImageUse};

/// The maximum length of a warning, in characters. The API server may truncate longer warnings.
pub(super) const MAX_WARNING_CHARS: usize = 250;
/// The maximum number of images with a warning. It keeps the total length below the limit of the API server.
pub(super) const MAX_WARNINGS: usize = 12;
/// Ends the warning about a workload that the mode `enforce` admits, although one of its images may not run.
pub(super) const PODS_WILL_BE_REFUSED: &str =
    "; its Pods will be refused, unless another webhook replaces the image";

/// The decision about one image.
#[derive(Debug)]
pub struct ImageDecision {
    /// Whether the image may run.
    pub answer: AdmissionDecision,
    /// The reason, in one line. For an approval by kept votes, it is the failure of the registry.
    pub reason: String,
    /// Whether the registry cannot be read, so that kept votes decided.
    pub uses_kept_votes: bool,
}

/// An image of an object, with its decision.
#[derive(Debug)]
pub struct DecidedImage<'a> {
    /// The image, and its place in the object.
    pub image_use: &'a ImageUse,
    /// The decision.
    pub decision: ImageDecision,
}

#[cfg(test)]
impl<'a> DecidedImage<'a> {
    /// A decision by current votes.
    pub(crate) fn new(image_use: &'a ImageUse, answer: AdmissionDecision, reason: &str) -> Self {
        Self {
            image_use,
            decision: ImageDecision { answer, reason: reason.to_owned(), uses_kept_votes: false },
        }
    }
}

/// The response to an admission request.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct AdmissionResponse {
    /// Why the object is refused; `None` if it is admitted.
    pub refused: Option<String>,
    /// Warnings for the client.
    pub warnings: Vec<String>,
    /// Annotations for the audit log.
    pub annotations: Vec<(&'static str, String)>,
    /// The images to replace, each as a JSON pointer and the new name.
    pub patches: Vec<(String, String)>,
}

impl AdmissionResponse {
    /// Admits the object, and records the reason in the audit log.
    pub fn admit_with_reason(reason: &str) -> Self {
        Self { annotations: vec![("passed", reason.to_owned())], ..Self::default() }
    }

    /// The response of the validating webhook.
    pub fn for_validation(
        mode: EnforcementMode,
        effect: &AdmissionEffect,
        policy_digest: Digest,
        decisions: &[DecidedImage<'_>],
    ) -> Self {
        let problems: Vec<String> =
            decisions.iter().filter_map(|decided| describe_problem(decided, effect)).collect();

        let most_severe = decisions.iter().max_by_key(|decided| decided.decision.answer.severity());
        let answer = most_severe.map_or("met", |decided| decided.decision.answer.as_str()).to_owned();
        let mut annotations = vec![("answer", answer), ("policy", policy_digest.to_string())];
        if !problems.is_empty() {
            annotations.push(("detail", truncate_explanation(problems.join("; "))));
        }

        let refused =
            if mode == EnforcementMode::Enforce { describe_refusal(effect, decisions) } else { None };
        let warnings = if refused.is_none() && mode != EnforcementMode::Audit {
            list_warnings(mode, effect, decisions)
        } else {
            Vec::new()
        };

        Self { refused, warnings, annotations, patches: Vec::new() }
    }

    /// The response of the validating webhook for [`RequestSubject::TooManyImages`](super::RequestSubject::TooManyImages).
    pub fn for_too_many_images(
        mode: EnforcementMode,
        effect: &AdmissionEffect,
        policy_digest: Digest,
    ) -> Self {
        let problem = describe_too_many_images();
        let annotations = vec![
            ("answer", "undecided".to_owned()),
            ("policy", policy_digest.to_string()),
            ("detail", problem.clone()),
        ];
        let mut response = Self { annotations, ..Self::default() };

        let only_warns = matches!(effect, AdmissionEffect::Harmless | AdmissionEffect::MirrorsStaticPod);
        if mode == EnforcementMode::Enforce && !only_warns {
            response.refused = Some(format!("{problem}\nnext: divide the work among several Pods"));
        } else if mode != EnforcementMode::Audit {
            response.warnings.push(problem);
        }
        response
    }

    /// The response of the mutating webhook, which pins the images of a Pod to the checked digests.
    pub fn for_mutation(decisions: &[DecidedImage<'_>]) -> Self {
        // The validating webhook only sees the digest, whose votes may still be fresh.
        let from_kept_tags = decisions
            .iter()
            .filter(|decided| decided.decision.uses_kept_votes && decided.decision.answer.is_allowed());
        let warnings = limit_warnings(&from_kept_tags.flat_map(describe_outage).collect::<Vec<_>>());
        Self { patches: decisions.iter().filter_map(to_patch).collect(), warnings, ..Self::default() }
    }

    /// The `AdmissionReview` that responds to the request `uid`.
    pub fn to_review_json(&self, uid: &str) -> Value {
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
            let to_operation = |(pointer, image): &(String, String)| json!({ "op": "replace", "path": pointer, "value": image });
            let patch = Value::Array(self.patches.iter().map(to_operation).collect());
            response["patchType"] = "JSONPatch".into();
            response["patch"] = STANDARD.encode(patch.to_string()).into();
        }

        json!({ "apiVersion": API_VERSION_AND_KIND.0, "kind": API_VERSION_AND_KIND.1, "response": response })
    }
}

/// The JSON pointer and the pinned name of an image, if its tag needs the checked digest.
fn to_patch(decided: &DecidedImage<'_>) -> Option<(String, String)> {
    match decided.decision.answer {
        AdmissionDecision::Met(digest) | AdmissionDecision::Exempt(Some(digest))
            if decided.image_use.is_named_by_tag() =>
        {
            Some((decided.image_use.json_pointer(), format!("{}@{digest}", decided.image_use.written)))
        }
        _ => None,
    }
}

/// The warnings about an admitted object. The warnings that announce a refusal come first, so that no limit removes them.
fn list_warnings(
    mode: EnforcementMode,
    effect: &AdmissionEffect,
    decisions: &[DecidedImage<'_>],
) -> Vec<String> {
    let mut refusals = Vec::new();
    let mut others = Vec::new();
    for decided in decisions {
        let Some(problem) = describe_problem(decided, effect) else { continue };

        if mode == EnforcementMode::Enforce
            && !effect.is_for_pod()
            && decided.decision.answer.is_lasting_refusal()
        {
            let problem = truncate_warning(&problem, MAX_WARNING_CHARS - PODS_WILL_BE_REFUSED.len());
            refusals.push(problem + PODS_WILL_BE_REFUSED);
        } else {
            others.push(problem);
        }
    }

    others.extend(
        decisions.iter().filter(|decided| decided.decision.uses_kept_votes).flat_map(describe_outage),
    );
    limit_warnings(&[refusals, others].concat())
}

/// The warnings for a decision by kept votes. A digest would leave no room for the cause, so it has its own warning.
fn describe_outage(DecidedImage { image_use, decision }: &DecidedImage<'_>) -> Vec<String> {
    let ImageDecision { answer, reason, .. } = decision;
    let name = image_use.written.split('@').next().unwrap_or_default();
    let cause =
        if matches!(answer, AdmissionDecision::Met(_)) { reason } else { "its registry cannot be read" };
    let mut warnings = vec![to_printable_line(&format!("{name}: cached votes were used: {cause}"))];

    if let AdmissionDecision::Met(digest) | AdmissionDecision::Exempt(Some(digest)) = answer
        && image_use.is_named_by_tag()
    {
        warnings.push(to_printable_line(&format!(
            "the tag may have moved, but Pods get its last known digest {digest}: {name}"
        )));
    }
    warnings
}

/// Why the mode `enforce` refuses an object, with the next step. `None` if it admits the object.
fn describe_refusal(effect: &AdmissionEffect, decisions: &[DecidedImage<'_>]) -> Option<String> {
    let refused = decisions.iter().filter(|decided| effect.is_refused_for(decided));
    let (refused, lines): (Vec<_>, Vec<_>) =
        refused.filter_map(|decided| Some((decided, describe_problem(decided, effect)?))).unzip();
    let most_severe = refused.into_iter().max_by_key(|decided| decided.decision.answer.severity())?;

    // An approved image still has its tag if the mutating webhook ran out of time.
    let hint = most_severe.decision.answer.hint_text(&most_severe.image_use.written);
    let hint = hint.as_deref().unwrap_or("try again, or name the digest");
    let message = truncate_explanation(format!("{}\nnext: {hint}", lines.join("\n")));

    // The images of the next Pods are a forecast, so the user needs a way past a wrong one.
    let lacks_rule = most_severe.decision.answer == AdmissionDecision::Uncovered;
    if matches!(effect, AdmissionEffect::ReplacesPods(_))
        && (lacks_rule
            || most_severe.image_use.is_placeholder()
            || effect.is_image_of_webhook(most_severe.image_use))
    {
        return Some(format!(
            "{message}\nif another webhook or a controller gives the new Pods an approved image, annotate the workload with \
             `{REFUSE_ONLY_PODS_ANNOTATION}=true`"
        ));
    }
    Some(message)
}

/// Why an image may not run, in one line.
fn describe_problem(
    DecidedImage { image_use, decision }: &DecidedImage<'_>,
    effect: &AdmissionEffect,
) -> Option<String> {
    let ImageDecision { answer, reason, .. } = decision;
    let is_pod = *effect == AdmissionEffect::StartsContainers;
    let name = if image_use.written.is_empty() {
        format!("container {}", image_use.name)
    } else if effect.is_image_of_webhook(image_use) {
        format!("{}, which another webhook puts into the Pods", image_use.written)
    } else {
        image_use.written.clone()
    };

    let reason = match answer {
        // The kubelet resolves the tag again later, and may get another image.
        AdmissionDecision::Met(_) if is_pod && image_use.is_named_by_tag() => {
            "the image is approved, but its tag can move before it is pulled: name the digest"
        }
        AdmissionDecision::Exempt(Some(_)) if is_pod && image_use.is_named_by_tag() => {
            "only this digest is exempt, and its tag can move: name the digest"
        }
        AdmissionDecision::Met(_) | AdmissionDecision::Exempt(_) => return None,
        _ => reason,
    };

    Some(to_printable_line(&format!("{name}: {reason}")))
}

/// Limits the number and the length of warnings.
fn limit_warnings(problems: &[String]) -> Vec<String> {
    let truncate = |line: &String| truncate_warning(line, MAX_WARNING_CHARS);
    let mut warnings: Vec<String> = problems.iter().take(MAX_WARNINGS).map(truncate).collect();
    if problems.len() > MAX_WARNINGS {
        warnings.push(format!("and {} more images", problems.len() - MAX_WARNINGS));
    }
    warnings
}

/// The line with at most `max_chars` characters, including the mark of a cut.
fn truncate_warning(line: &str, max_chars: usize) -> String {
    if line.chars().nth(max_chars).is_none() {
        return line.to_owned();
    }
    line.chars().take(max_chars - 1).chain(['…']).collect()
}

impl AdmissionEffect {
    /// Admits a workload that only creates Pods with a warning, although the time has ended before `unread` was read. A
    /// chart can have more new images than the webhook reads in that time, and no running Pod is at risk.
    pub fn leave_check_to_pods(
        &mut self,
        unread: &mut DecidedImage<'_>,
        has_known_refusal: impl FnOnce(&ImageUse) -> bool,
    ) {
        if let Self::CreatesPods { tolerated_images } = self
            && !has_known_refusal(unread.image_use)
        {
            tolerated_images.insert(unread.image_use.written.clone());
            "its votes were not read in time; each Pod will be checked"
                .clone_into(&mut unread.decision.reason);
        }
    }

    /// Whether the mode `enforce` refuses the object because of an image that may not run.
    fn is_refused_for(&self, DecidedImage { image_use, decision }: &DecidedImage<'_>) -> bool {
        let answer = &decision.answer;
        // Another webhook may replace such an image in the Pod, as Istio does with `auto`.
        let may_be_replaced =
            *answer == AdmissionDecision::Uncovered || (image_use.image.is_err() && !image_use.is_image_id());

        match self {
            Self::StartsContainers => true,
            Self::CreatesPods { tolerated_images } => {
                !may_be_replaced && !tolerated_images.contains(&image_use.written)
            }
            Self::ReplacesPods(PodReplacement { old_images, .. }) => {
                let old_image = old_images.get(&(image_use.role, image_use.name.clone()));
                let replaces_image = old_image.is_some_and(|old| *old != image_use.written);
                !may_be_replaced || !image_use.is_placeholder() || replaces_image
            }
            Self::Harmless | Self::MirrorsStaticPod => false,
        }
    }

    /// Whether another webhook has put this image into the running Pods.
    fn is_image_of_webhook(&self, image_use: &ImageUse) -> bool {
        matches!(self, Self::ReplacesPods(pods) if pods.images_of_webhooks.contains(&image_use.written))
    }
}
