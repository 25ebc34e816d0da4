//! Answers the API server at `/mutate` and `/validate`.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::StatusCode;
use serde_json::json;

use super::Webhook;
use super::rules::Rules;
use super::server::Reply;
use crate::clock;
use crate::cluster::review::{AdmissionRequest, Answered, Effect, Response, Subject};
use crate::cluster::{Answer, Cluster, Mode, Standing, Use, Workload, standing};
use crate::sync::lock;

/// For this long after `/mutate` ran out of time for a tag, `/validate` does not wait for that tag again.
const TIMEOUT_REMEMBERED_FOR: Duration = Duration::from_secs(5);
/// The time limit of `/validate` for a Pod with such a tag.
const TIME_AFTER_TIMEOUT: Duration = Duration::from_millis(250);

/// The two calls of the API server for one object, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Mutate,
    Validate,
}

impl Phase {
    /// The value of the label `path` in metrics.
    fn label(self) -> &'static str {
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
    fn record(&self, answers: &[Answered<'_>]) {
        let mut tags = lock(&self.0);
        tags.retain(|_, at| at.elapsed() < TIMEOUT_REMEMBERED_FOR);
        let undecided = answers.iter().filter(|one| matches!(one.answer, Answer::Undecided(_)));
        tags.extend(undecided.map(|one| (one.one.written.clone(), Instant::now())));
    }

    /// How long `/validate` waits for registries, if the API server allows `time`.
    ///
    /// If a Pod still has a tag that needs votes, `/mutate` has already waited for that tag. No answer approves such a
    /// Pod, so waiting again only improves the message.
    fn limit_validation(&self, unpinned_tags: &[String], time: Duration) -> Duration {
        let has_timed_out =
            |tag: &String| lock(&self.0).get(tag).is_some_and(|at| at.elapsed() < TIMEOUT_REMEMBERED_FOR);
        if unpinned_tags.is_empty() {
            time
        } else if unpinned_tags.iter().any(has_timed_out) {
            TIME_AFTER_TIMEOUT
        } else {
            // Another replica may have answered `/mutate`.
            time / 3
        }
    }
}

impl Webhook {
    /// Answers an `AdmissionReview` within `time`.
    pub(super) async fn answer_review(&self, phase: Phase, body: Bytes, time: Duration) -> Reply {
        let begun = Instant::now();
        let mut request = match AdmissionRequest::parse(&body) {
            Ok(request) => request,
            Err(error) => {
                self.metrics.count(phase.label(), "", "malformed", begun.elapsed());
                return Reply::text(StatusCode::BAD_REQUEST, error.to_string());
            }
        };
        drop(body);
        if self.refuses_only_pods {
            request.effect = request.effect.of_pods_only();
        }
        let response = match (&request.subject, phase) {
            (Subject::Nothing(why), _) => {
                self.metrics.count(phase.label(), "", "passed", begun.elapsed());
                Response::pass(why)
            }
            (Subject::Images(workload), Phase::Mutate) => self.mutate(&request, &workload.kind, time).await,
            (Subject::Images(workload), Phase::Validate) => self.validate(&request, workload, time).await,
        };
        Reply::json(&response.json(&request.uid))
    }

    /// Pins the tags of a Pod to approved digests.
    async fn mutate(&self, request: &AdmissionRequest, kind: &str, time: Duration) -> Response {
        let begun = Instant::now();
        let Some(pod) = images_to_pin(request, &self.guard.rules()) else {
            self.metrics.count(Phase::Mutate.label(), kind, "passed", begun.elapsed());
            return Response::default();
        };
        let (_, answers) = self.guard.answers(&pod, &request.namespace, time).await;
        if begun.elapsed() >= time {
            self.timed_out_tags.record(&answers);
        }
        self.count_review(Phase::Mutate.label(), kind, &answers, begun.elapsed());
        Response::mutate(&answers)
    }

    /// Admits or refuses an object, and logs the result.
    async fn validate(&self, request: &AdmissionRequest, workload: &Workload, time: Duration) -> Response {
        let begun = Instant::now();
        let time =
            self.timed_out_tags.limit_validation(&list_unpinned_tags(request, &self.guard.rules()), time);
        let (rules, answers) = self.guard.answers(workload, &request.namespace, time).await;
        let mode = mode_of(&request.namespace, &rules);
        let mut response = Response::of_validation(mode, &request.effect, rules.policy.digest(), &answers);
        response.warnings.extend(self.problem.read().unwrap_or_else(PoisonError::into_inner).clone());
        self.count_review(Phase::Validate.label(), &workload.kind, &answers, begun.elapsed());
        if response.refused.is_some() {
            self.metrics.count_denial();
        }
        let images = answers
            .iter()
            .map(|one| json!({ "image": one.one.written, "answer": one.answer.as_str(), "detail": one.why }));
        (self.log)(&json!({
            "time": clock::now().to_string(),
            "uid": request.uid,
            "namespace": request.namespace,
            "kind": workload.kind,
            "name": workload.name,
            "allowed": response.refused.is_none(),
            "images": images.collect::<Vec<_>>(),
            "cluster": rules.cluster.as_ref().map(Cluster::digest),
            "milliseconds": u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX),
        }));
        response
    }
}

/// The images that `/mutate` looks up: the tags in a Pod that is about to start. The mode `audit` never changes objects.
fn images_to_pin(request: &AdmissionRequest, rules: &Rules) -> Option<Workload> {
    let (Subject::Images(pod), Effect::StartsContainers) = (&request.subject, &request.effect) else {
        return None;
    };
    let tags: Vec<Use> = pod.uses.iter().filter(|one| one.names_tag()).cloned().collect();
    let is_changed = !tags.is_empty() && mode_of(&request.namespace, rules) != Mode::Audit;
    is_changed.then(|| Workload { uses: tags, ..Workload::default() })
}

/// The images of a Pod that need votes, and that `/mutate` has not pinned.
fn list_unpinned_tags(request: &AdmissionRequest, rules: &Rules) -> Vec<String> {
    let needs_votes = |one: &Use| {
        one.image.as_ref().is_ok_and(|image| {
            let standing =
                standing(&rules.policy, rules.cluster.as_ref(), &image.repository, None, clock::now());
            matches!(standing, Standing::Judged)
        })
    };
    let tags = images_to_pin(request, rules).into_iter().flat_map(|pod| pod.uses);
    tags.filter(needs_votes).map(|one| one.written).collect()
}

fn mode_of(namespace: &str, rules: &Rules) -> Mode {
    rules.cluster.as_ref().map_or_else(Mode::default, |cluster| cluster.mode(namespace))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::object::objects;
    use crate::error::Kind;

    #[test]
    fn validation_does_not_repeat_the_wait_for_a_tag() {
        let pod =
            objects("{ kind: Pod, spec: { containers: [{ image: 'app:1' }] } }").unwrap().workloads.remove(0);
        let answer = Answer::Undecided(Kind::Undecided);
        let (tags, time) = (TimedOutTags::default(), Duration::from_secs(9));
        tags.record(&[Answered { one: &pod.uses[0], answer, why: String::new(), late: false }]);
        assert_eq!(
            tags.limit_validation(&["app:2".to_owned(), "app:1".to_owned()], time),
            TIME_AFTER_TIMEOUT
        );
        assert_eq!(tags.limit_validation(&["app:2".to_owned()], time), Duration::from_secs(3));
        assert_eq!(tags.limit_validation(&[], time), time);
    }
}
