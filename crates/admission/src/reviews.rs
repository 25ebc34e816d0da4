//! Answers the API server at `/mutate` and `/validate`.

use std::collections::{BTreeSet, HashSet};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::StatusCode;
use quorate_clients::kubernetes::ResourceCollection;
use quorate_cluster::object_fields::{ObjectFields, describe_too_many_images};
use quorate_cluster::review::{
    AdmissionEffect, AdmissionRequest, AdmissionResponse, DecidedImage, RequestSubject,
};
use quorate_cluster::{ClusterSettings, EnforcementMode, ImageUse, Workload, find_image_coverage};
use quorate_system::clock;
use quorate_system::sync::lock_for_reading;
use serde_json::{Value, json};

use super::AdmissionWebhook;
use super::admit::WorkloadDecisions;
use super::cluster_rules::ClusterRules;
use super::namespace_share::NamespaceShare;
use super::requester::{Caller, Requester};
use super::server::ServerResponse;
use crate::phase::AdmissionPhase;

/// How many Pods of a workload are read for an update of its template.
const MAX_REPLACED_PODS: usize = 20;
/// The most projects whose problems one response names. The API server limits the length of all warnings together.
const MAX_PROJECT_WARNINGS: usize = 2;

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
        let review_bytes = body.len();
        drop(body);

        if self.refuses_only_pods {
            request.effect = request.effect.restrict_to_pods();
        }

        let image_count = match &request.subject {
            RequestSubject::Images(workload) => workload.uses.len(),
            _ => 0,
        };
        let share = self.shares.get_or_create(&request.namespace, NamespaceShare::default);
        let place = share.reserve_place(review_bytes, image_count);

        // Only `/validate` judges templates, so `/mutate` would wait for a list of Pods in vain.
        if phase == AdmissionPhase::Validate && place.is_some() {
            self.learn_from_replaced_pods(&mut request, &share, time_limit / 4).await;
        }

        let time_left = time_limit.saturating_sub(started.elapsed());
        let requester = Requester::new(Caller::ApiServer, &request.namespace, time_left);
        let requester = if place.is_some() { requester } else { requester.without_waiting() };

        let response = match (&request.subject, phase) {
            (RequestSubject::Nothing(why), _) => {
                self.metrics.count_review(phase.metrics_label(), "", "passed", started.elapsed());
                AdmissionResponse::admit_with_reason(why)
            }
            (RequestSubject::Images(workload), AdmissionPhase::Mutate) => {
                self.mutate_pod(&request, &workload.kind, requester).await
            }
            (RequestSubject::Images(workload), AdmissionPhase::Validate) => {
                self.validate_workload(&request, workload, requester).await
            }
            (RequestSubject::TooManyImages(workload), AdmissionPhase::Mutate) => {
                self.metrics.count_review(phase.metrics_label(), &workload.kind, "passed", started.elapsed());
                AdmissionResponse::default()
            }
            (RequestSubject::TooManyImages(workload), AdmissionPhase::Validate) => {
                self.validate_too_many_images(&request, workload, started)
            }
        };
        ServerResponse::json(&response.to_review_json(&request.uid))
    }

    /// If the request replaces Pods, reads what other webhooks have done to them. Without an answer of the API server
    /// within `time_limit`, the template is judged as it is written.
    async fn learn_from_replaced_pods(
        &self,
        request: &mut AdmissionRequest,
        share: &NamespaceShare,
        time_limit: Duration,
    ) {
        let (Some(cluster), Some(selector)) = (self.cluster.get(), request.replaced_pods_selector()) else {
            return;
        };

        let pods =
            ResourceCollection::new("api/v1", Some(&request.namespace), "pods").with_label_selector(selector);
        let list = async {
            let _turn = share.pod_lists.acquire().await;
            cluster.client.list_page::<ObjectFields>(&pods, MAX_REPLACED_PODS, None).await
        };
        let Ok(Ok(page)) = tokio::time::timeout(time_limit, list).await else { return };
        if page.items.is_empty() && page.continue_token.is_some() {
            return;
        }

        let rules = self.guard.cluster_rules();
        let pods: Vec<Value> = page.items.into_iter().map(|ObjectFields(pod)| pod).collect();
        request.learn_from_pods(&pods, |repository| {
            let rules = rules.rules_for(repository);
            find_image_coverage(&rules.policy, rules.cluster.as_ref(), repository, None, clock::now())
        });
    }

    /// Pins the tags of a Pod to approved digests.
    async fn mutate_pod(
        &self,
        request: &AdmissionRequest,
        kind: &str,
        requester: Requester<'_>,
    ) -> AdmissionResponse {
        let started = Instant::now();
        let Some(mut pod) = images_to_pin(request, &self.guard.cluster_rules()) else {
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
        let kept_pointers: HashSet<&String> = kept.iter().map(|(pointer, _)| pointer).collect();
        pod.uses.retain(|image_use| !kept_pointers.contains(&image_use.json_pointer()));

        let WorkloadDecisions { rules, decisions, .. } = self.guard.decide_images(&pod, requester).await;

        // `/validate` cannot tell these digests from digests that the author of a Pod has written.
        let is_enforced = rules.common().enforcement_mode(&request.namespace) == EnforcementMode::Enforce;
        if !is_enforced || decisions.iter().all(|decided| decided.decision.answer.is_allowed()) {
            self.record_pod_start(request, &decisions).await;
        }

        self.count_review(AdmissionPhase::Mutate.metrics_label(), kind, &decisions, started.elapsed());
        let mut response = AdmissionResponse::for_mutation(&decisions);
        response.patches.extend_from_slice(kept);
        response
    }

    async fn record_pod_start(&self, request: &AdmissionRequest, decisions: &[DecidedImage<'_>]) {
        if request.effect == AdmissionEffect::StartsContainers && !request.is_dry_run {
            self.guard.record_pod_start(decisions, &request.namespace).await;
        }
    }

    /// Admits or refuses an object, and logs the result.
    async fn validate_workload(
        &self,
        request: &AdmissionRequest,
        workload: &Workload,
        requester: Requester<'_>,
    ) -> AdmissionResponse {
        let started = Instant::now();
        // `/mutate` has waited for such a tag already. No answer approves the Pod now, so waiting only improves the message.
        // Half of the usual time is still long enough to show an outage.
        let is_unpinned = has_unpinned_tag(request, &self.guard.cluster_rules());
        let requester = if is_unpinned { requester.with_time_share(2) } else { requester };
        let WorkloadDecisions { rules, mut decisions, unread_images } =
            self.guard.decide_images(workload, requester).await;

        let mut effect = request.effect.clone();
        for decided in
            decisions.iter_mut().filter(|decided| unread_images.contains(&*decided.image_use.written))
        {
            effect.leave_check_to_pods(decided, |image_use| self.guard.has_known_refusal(image_use));
        }

        let mode = rules.common().enforcement_mode(&request.namespace);
        let mut response = AdmissionResponse::for_validation(mode, &effect, rules.digest, &decisions);
        response.warnings.extend(lock_for_reading(&self.settings_problem).clone());
        response.warnings.extend(self.list_project_problems(&rules, workload));
        if response.refused.is_none() {
            self.record_pod_start(request, &decisions).await;
        }

        self.count_review(
            AdmissionPhase::Validate.metrics_label(),
            &workload.kind,
            &decisions,
            started.elapsed(),
        );

        let images = decisions.iter().map(|decided| {
            let mut image =
                json!({ "image": decided.image_use.written, "answer": decided.decision.answer.as_str(), "detail": decided.decision.reason });
            if let Some(project) = rules.find_project_of(decided.image_use) {
                image["project"] = project.into();
            }
            image
        });
        self.record_validation(request, workload, &rules, &response, &images.collect(), started);
        response
    }

    /// The warnings about the projects of a workload's images whose trusted roots cannot be loaded.
    fn list_project_problems(&self, rules: &ClusterRules, workload: &Workload) -> Vec<String> {
        let problems = lock_for_reading(&self.project_problems);
        if problems.is_empty() {
            return Vec::new();
        }

        let projects = workload.uses.iter().filter_map(|image_use| rules.find_project_of(image_use));
        let warnings: BTreeSet<&String> = projects.filter_map(|project| problems.get(project)).collect();
        warnings.into_iter().take(MAX_PROJECT_WARNINGS).cloned().collect()
    }

    fn validate_too_many_images(
        &self,
        request: &AdmissionRequest,
        workload: &Workload,
        started: Instant,
    ) -> AdmissionResponse {
        let rules = self.guard.cluster_rules();
        let mode = rules.common().enforcement_mode(&request.namespace);
        let response = AdmissionResponse::for_too_many_images(mode, &request.effect, rules.digest);

        let path = AdmissionPhase::Validate.metrics_label();
        self.metrics.count_review(path, &workload.kind, "undecided", started.elapsed());
        let images = json!([{ "image": "", "answer": "undecided", "detail": describe_too_many_images() }]);
        self.record_validation(request, workload, &rules, &response, &images, started);
        response
    }

    /// Counts a denial, and logs the result. `images` has the answer for each image.
    fn record_validation(
        &self,
        request: &AdmissionRequest,
        workload: &Workload,
        rules: &ClusterRules,
        response: &AdmissionResponse,
        images: &Value,
        started: Instant,
    ) {
        if response.refused.is_some() {
            self.metrics.count_denial();
        }

        (self.log_review)(&json!({
            "time": clock::now().to_string(),
            "uid": request.uid,
            "namespace": request.namespace,
            "kind": workload.kind,
            "name": workload.name,
            "allowed": response.refused.is_none(),
            "images": images,
            "cluster": rules.common().cluster.as_ref().map(ClusterSettings::digest),
            "milliseconds": u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
        }));
    }
}

/// The images that `/mutate` looks up: the tags in a Pod that is about to start. The mode `audit` never changes objects.
fn images_to_pin(request: &AdmissionRequest, rules: &ClusterRules) -> Option<Workload> {
    let (RequestSubject::Images(pod), AdmissionEffect::StartsContainers) =
        (&request.subject, &request.effect)
    else {
        return None;
    };

    let tags: Vec<ImageUse> =
        pod.uses.iter().filter(|image_use| image_use.is_named_by_tag()).cloned().collect();
    if tags.is_empty() || rules.common().enforcement_mode(&request.namespace) == EnforcementMode::Audit {
        return None;
    }

    Some(Workload { uses: tags, ..Workload::default() })
}

/// Whether a Pod has an image that needs votes, and that `/mutate` has not pinned.
fn has_unpinned_tag(request: &AdmissionRequest, rules: &ClusterRules) -> bool {
    let mut tags = images_to_pin(request, rules).into_iter().flat_map(|pod| pod.uses);
    tags.any(|image_use| image_use.image.is_ok_and(|image| rules.needs_votes(&image.repository)))
}
