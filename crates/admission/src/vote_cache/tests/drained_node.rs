//! A node is drained during an outage, so many Pods of one namespace start at once.

use futures_util::future::join;
use quorate_cluster::AdmissionDecision;
use quorate_cluster::object::parse_objects;
use quorate_types::error::ErrorKind;

use super::*;
use crate::admit::AdmissionGuard;

const PODS: usize = 40;
/// Long enough to show an outage, and too short for three attempts in each repository.
const TIME_LIMIT: Duration = Duration::from_secs(4);

pub(super) async fn start_pod(
    guard: &Arc<AdmissionGuard>,
    image: &str,
    time_limit: Duration,
) -> AdmissionDecision {
    let pod = format!("{{ kind: Pod, spec: {{ containers: [{{ image: '{image}' }}] }} }}");
    let pod = parse_objects(&pod).unwrap().workloads.remove(0);

    let decisions =
        guard.decide_images(&pod, Requester::new(Caller::ApiServer, "shop", time_limit)).await.decisions;
    guard.record_pod_start(&decisions, "shop").await;
    decisions[0].decision.answer
}

async fn start_pods(guard: &Arc<AdmissionGuard>, images: &[String]) -> Vec<AdmissionDecision> {
    join_all(images.iter().map(|image| start_pod(guard, image, TIME_LIMIT))).await
}

#[tokio::test]
async fn each_pod_with_kept_votes_starts_at_its_first_attempt() {
    let disputed = VotedImageFixture::start().await;
    disputed.attach_vote(2, 2).await;
    let unknown = disputed.add_release("acme/unknown", "unknown").await;
    let mut cases = Vec::new();
    for number in 0..PODS {
        let release = disputed.add_release(&format!("acme/app{number}"), &format!("app{number}")).await;
        cases.push((release.image.clone(), AdmissionDecision::Met(release.digest())));
    }
    cases.push((disputed.image.clone(), AdmissionDecision::Refused(disputed.digest())));

    // A new replica only has the kept votes, like a replica whose approvals are ten minutes old.
    let start_replica = || {
        let client = Registry::new(RegistryClientOptions::default()).unwrap();
        let folder = VoteFolder::open(disputed.folder.path()).unwrap();
        AdmissionGuard::new(disputed.rules_with(&[0, 1, 2], ""), client, folder)
    };
    let to_tag = |image: &Reference| format!("{}:latest", image.repository);
    let replica = start_replica();
    for (image, answer) in &cases {
        assert_eq!(start_pod(&replica, &to_tag(image), READ_TIMEOUT).await, *answer);
    }

    cases.push((unknown.image.clone(), AdmissionDecision::Undecided(ErrorKind::Undecided)));
    let (images, expected): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    let digests: Vec<_> = images.iter().map(Reference::to_string).collect();
    let tags: Vec<_> = images.iter().map(to_tag).collect();
    let pin = |image: &Reference| format!("{}@{}", to_tag(image), digest_in(image).unwrap());
    let pinned_tags: Vec<_> = images.iter().map(pin).collect();

    for fault in [Fault::status(401), Fault::status(503), Fault::status(429), Fault::new(FaultAction::Hang)] {
        disputed.registry.clear_faults();
        disputed.registry.add_fault(fault.clone());

        // The API server sends a Pod with a tag twice: to pin the tag, and to validate the result.
        let [first, second] = [(); 2].map(|()| start_replica());
        let by_tag = async { [start_pods(&first, &tags).await, start_pods(&first, &pinned_tags).await] };
        let ([mutated, validated], by_digest) = join(by_tag, start_pods(&second, &digests)).await;

        for answers in [mutated, validated, by_digest] {
            assert_eq!(answers, expected, "{fault:?}");
        }
    }
}
