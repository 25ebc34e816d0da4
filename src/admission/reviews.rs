//! Answers the API server at `/mutate` and `/validate`.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::StatusCode;
use quorate_clients::kubernetes::ResourceCollection;
use quorate_cluster::review::{
    AdmissionEffect, AdmissionRequest, AdmissionResponse, AdmissionSubject, DecidedImage,
};
use quorate_cluster::{
    AdmissionDecision, ClusterSettings, EnforcementMode, ImageUse, Workload, find_image_coverage,
};
use quorate_system::clock;
use quorate_system::sync::{lock, lock_for_reading};
use serde_json::json;

use super::AdmissionWebhook;
use super::rules::AdmissionRules;
use super::server::ServerResponse;

/// For this long after `/mutate` ran out of time for a tag, `/validate` does not wait for that tag again.
const TIMEOUT_REMEMBERED_FOR: Duration = Duration::from_secs(5);
/// The time limit of `/validate` for a Pod with such a tag.
const VALIDATION_LIMIT_AFTER_TIMEOUT: Duration = Duration::from_millis(250);
/// How many Pods of a workload are read for an update of its template.
const MAX_REPLACED_PODS: usize = 20;

/// The two calls of the API server for one object, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AdmissionPhase {
    Mutate,
    Validate,
}

impl AdmissionPhase {
    /// The value of the label `path` in metrics.
    fn metrics_label(self) -> &'static str {
        match self {
            Self::Mutate => "mutate",
            Self::Validate => "validate",
        }
    }
}

/// The tags for which `/mutate` ran out of time, as they are written, and when.
#[derive(Default)]
pub(super) struct TimedOutTags(Mutex<HashMap<String, Instant>>);

impl TimedOutTags {
    fn record_undecided(&self, decisions: &[DecidedImage<'_>]) {
        let mut tags = lock(&self.0);
        tags.retain(|_, at| at.elapsed() < TIMEOUT_REMEMBERED_FOR);

        let undecided =
            decisions.iter().filter(|decided| matches!(decided.answer, AdmissionDecision::Undecided(_)));
        tags.extend(undecided.map(|decided| (decided.one.written.clone(), Instant::now())));
    }

    /// How long `/validate` waits for registries, if the API server allows `time_limit`.
    ///
    /// If a Pod still has a tag that needs votes, `/mutate` has already waited for that tag. No answer approves such a
    /// Pod, so waiting again only improves the message.
    fn validation_time_limit(&self, unpinned_tags: &[String], time_limit: Duration) -> Duration {
        let has_timed_out =
            |tag: &String| lock(&self.0).get(tag).is_some_and(|at| at.elapsed() < TIMEOUT_REMEMBERED_FOR);
        if unpinned_tags.is_empty() {
            time_limit
        } else if unpinned_tags.iter().any(has_timed_out) {
            VALIDATION_LIMIT_AFTER_TIMEOUT
        } else {
            // Another replica may have answered `/mutate`.
            time_limit / 3
        }
    }
}

impl AdmissionWebhook {
    /// Answers an `AdmissionReview` within `time_limit`.
    pub(super) async fn answer_review(
        &self,
        phase: AdmissionPhase,
        body: Bytes,
        time_limit: Duration,
    ) -> ServerResponse {
        let started = Instant::now();
        let mut request = match AdmissionRequest::parse(&body) {
            Ok(request) => request,
            Err(error) => {
                self.metrics.count_review(phase.metrics_label(), "", "malformed", started.elapsed());
                return ServerResponse::text(StatusCode::BAD_REQUEST, error.to_string());
            }
        };
        drop(body);

        if self.refuses_only_pods {
            request.effect = request.effect.restrict_to_pods();
        }

        // Only `/validate` judges templates, so `/mutate` would wait for a list of Pods in vain.
        if phase == AdmissionPhase::Validate {
            self.learn_from_replaced_pods(&mut request, time_limit / 4).await;
        }
        let time_limit = time_limit.saturating_sub(started.elapsed());

        let response = match (&request.subject, phase) {
            (AdmissionSubject::Nothing(why), _) => {
                self.metrics.count_review(phase.metrics_label(), "", "passed", started.elapsed());
                AdmissionResponse::admit_with_reason(why)
            }
            (AdmissionSubject::Images(workload), AdmissionPhase::Mutate) => {
                self.mutate_pod(&request, &workload.kind, time_limit).await
            }
            (AdmissionSubject::Images(workload), AdmissionPhase::Validate) => {
                self.validate_workload(&request, workload, time_limit).await
            }
        };
        ServerResponse::json(&response.to_review_json(&request.uid))
    }

    /// If the request replaces Pods, reads what other webhooks have done to them. Without an answer of the API server
    /// within `time_limit`, the template is judged as it is written.
    async fn learn_from_replaced_pods(&self, request: &mut AdmissionRequest, time_limit: Duration) {
        let (Some(client), Some(selector)) = (self.kubernetes.get(), request.replaced_pods_selector()) else {
            return;
        };

        let pods =
            ResourceCollection::new("api/v1", Some(&request.namespace), "pods").with_label_selector(selector);
        let page = tokio::time::timeout(time_limit, client.list_page(&pods, MAX_REPLACED_PODS, None)).await;
        let Ok(Ok(page)) = page else { return };
        if page.items.is_empty() && page.continue_token.is_some() {
            return;
        }

        let rules = self.guard.rules();
        request.learn_from_pods(&page.items, |repository| {
            find_image_coverage(&rules.policy, rules.cluster.as_ref(), repository, None, clock::now())
        });
    }

    /// Pins the tags of a Pod to approved digests.
    async fn mutate_pod(
        &self,
        request: &AdmissionRequest,
        kind: &str,
        time_limit: Duration,
    ) -> AdmissionResponse {
        let started = Instant::now();
        let Some(mut pod) = images_to_pin(request, &self.guard.rules()) else {
            self.metrics.count_review(
                AdmissionPhase::Mutate.metrics_label(),
                kind,
                "passed",
                started.elapsed(),
            );
            return AdmissionResponse::default();
        };

        // A running container keeps its digest, even if its tag has moved or its approval has ended.
        let kept = &request.unpinned_images;
        pod.uses.retain(|image_use| kept.iter().all(|(pointer, _)| *pointer != image_use.json_pointer()));

        let (rules, decisions) = self.guard.decide_workload(&pod, &request.namespace, time_limit).await;
        if started.elapsed() >= time_limit {
            self.timed_out_tags.record_undecided(&decisions);
        }

        // `/validate` cannot tell these digests from digests that the author of a Pod has written.
        let is_enforced = enforcement_mode(&request.namespace, &rules) == EnforcementMode::Enforce;
        if !is_enforced || decisions.iter().all(|decided| decided.answer.is_allowed()) {
            self.record_pod_start(request, &decisions).await;
        }

        self.count_review(AdmissionPhase::Mutate.metrics_label(), kind, &decisions, started.elapsed());
        let mut response = AdmissionResponse::for_mutation(&decisions);
        response.patches.extend_from_slice(kept);
        response
    }

    async fn record_pod_start(&self, request: &AdmissionRequest, decisions: &[DecidedImage<'_>]) {
        if request.effect == AdmissionEffect::StartsContainers && !request.is_dry_run {
            self.guard.record_pod_start(decisions).await;
        }
    }

    /// Admits or refuses an object, and logs the result.
    async fn validate_workload(
        &self,
        request: &AdmissionRequest,
        workload: &Workload,
        time_limit: Duration,
    ) -> AdmissionResponse {
        let started = Instant::now();
        let unpinned_tags = list_unpinned_tags(request, &self.guard.rules());
        let time_limit = self.timed_out_tags.validation_time_limit(&unpinned_tags, time_limit);
        let (rules, decisions) = self.guard.decide_workload(workload, &request.namespace, time_limit).await;

        let mode = enforcement_mode(&request.namespace, &rules);
        let mut response =
            AdmissionResponse::for_validation(mode, &request.effect, rules.policy.digest(), &decisions);
        response.warnings.extend(lock_for_reading(&self.settings_problem).clone());
        if response.refused.is_none() {
            self.record_pod_start(request, &decisions).await;
        }

        self.count_review(
            AdmissionPhase::Validate.metrics_label(),
            &workload.kind,
            &decisions,
            started.elapsed(),
        );
        if response.refused.is_some() {
            self.metrics.count_denial();
        }

        let images = decisions
            .iter()
            .map(|decided| json!({ "image": decided.one.written, "answer": decided.answer.as_str(), "detail": decided.why }));
        (self.log_review)(&json!({
            "time": clock::now().to_string(),
            "uid": request.uid,
            "namespace": request.namespace,
            "kind": workload.kind,
            "name": workload.name,
            "allowed": response.refused.is_none(),
            "images": images.collect::<Vec<_>>(),
            "cluster": rules.cluster.as_ref().map(ClusterSettings::digest),
            "milliseconds": u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
        }));

        response
    }
}

/// The images that `/mutate` looks up: the tags in a Pod that is about to start. The mode `audit` never changes objects.
fn images_to_pin(request: &AdmissionRequest, rules: &AdmissionRules) -> Option<Workload> {
    let (AdmissionSubject::Images(pod), AdmissionEffect::StartsContainers) =
        (&request.subject, &request.effect)
    else {
        return None;
    };

    let tags: Vec<ImageUse> =
        pod.uses.iter().filter(|image_use| image_use.is_named_by_tag()).cloned().collect();
    if tags.is_empty() || enforcement_mode(&request.namespace, rules) == EnforcementMode::Audit {
        return None;
    }

    Some(Workload { uses: tags, ..Workload::default() })
}

/// The images of a Pod that need votes, and that `/mutate` has not pinned.
fn list_unpinned_tags(request: &AdmissionRequest, rules: &AdmissionRules) -> Vec<String> {
    let needs_votes = |image_use: &ImageUse| {
        image_use.image.as_ref().is_ok_and(|image| rules.needs_votes(&image.repository))
    };
    let tags = images_to_pin(request, rules).into_iter().flat_map(|pod| pod.uses);
    tags.filter(needs_votes).map(|image_use| image_use.written).collect()
}

fn enforcement_mode(namespace: &str, rules: &AdmissionRules) -> EnforcementMode {
    rules.cluster.as_ref().map_or_else(EnforcementMode::default, |cluster| cluster.namespace_mode(namespace))
}

#[cfg(test)]
mod tests {
    use quorate_cluster::object::parse_objects;
    use quorate_types::error::ErrorKind;

    use super::*;

    #[test]
    fn validation_does_not_repeat_the_wait_for_a_tag() {
        let pod = parse_objects("{ kind: Pod, spec: { containers: [{ image: 'app:1' }] } }")
            .unwrap()
            .workloads
            .remove(0);
        let answer = AdmissionDecision::Undecided(ErrorKind::Undecided);
        let (tags, time) = (TimedOutTags::default(), Duration::from_secs(9));
        tags.record_undecided(&[DecidedImage { one: &pod.uses[0], answer, why: String::new(), late: false }]);
        assert_eq!(
            tags.validation_time_limit(&["app:2".to_owned(), "app:1".to_owned()], time),
            VALIDATION_LIMIT_AFTER_TIMEOUT
        );
        assert_eq!(tags.validation_time_limit(&["app:2".to_owned()], time), Duration::from_secs(3));
        assert_eq!(tags.validation_time_limit(&[], time), time);
    }
}
