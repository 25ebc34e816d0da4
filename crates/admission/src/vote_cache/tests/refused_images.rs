//! When the refresh reads a running image that kept votes refuse.

use quorate_cluster::namespaces::{CheckedNamespaces, NamespaceMode};
use quorate_terminal::{ColorChoice, Printer};
use serde_json::json;

use super::*;
use crate::admit::AdmissionGuard;
use crate::refresh::ImageRefresher;
use crate::refresh::cluster_objects::ImageList;

const MINUTE: Duration = Duration::from_secs(60);

/// A replica that has read the votes on the image of one Pod.
struct RunningImage {
    release: VotedImageFixture,
    guard: Arc<AdmissionGuard>,
    refresher: Arc<ImageRefresher>,
}

impl RunningImage {
    /// The builders 0 and 1 have voted, and the policy has `builders`.
    async fn start(builders: &[usize]) -> Self {
        let release = VotedImageFixture::start().await;
        let guard = AdmissionGuard::new(
            release.rules_with(builders, ""),
            Registry::new(RegistryClientOptions::default()).unwrap(),
            VoteFolder::open(release.folder.path()).unwrap(),
        );

        list_pod(&guard, &[&release.image]);

        let refresher = ImageRefresher::new(guard.clone(), Printer::new(ColorChoice::Never, true, false));
        let running = Self { release, guard, refresher };
        assert!(running.run_round().await);
        running
    }

    fn change_builders(&self, builders: &[usize]) {
        self.guard.replace_project_rules(&Arc::new(self.release.rules_with(builders, "")).into());
    }

    /// Judges the image, and reads it if it is due. Returns whether it was.
    async fn run_round(&self) -> bool {
        self.refresher.judge_needed_images().await;
        let queues = self.refresher.list_due_names();
        let is_due = !queues.is_empty();
        for names in queues.into_values() {
            self.refresher.clone().read_in_turn(names, Duration::ZERO).await;
        }
        is_due
    }

    fn is_reported(&self) -> bool {
        self.guard.used_images.count_refused(NamespaceMode::Warn) == 1
    }
}

/// Lets the cluster have one Pod, with these images.
fn list_pod(guard: &Arc<AdmissionGuard>, images: &[&Reference]) {
    let rules = guard.cluster_rules();
    let mut list = ImageList::new(guard, &rules, CheckedNamespaces::new("quorate", None));
    let containers: Vec<_> = images.iter().map(|image| json!({ "image": image.to_string() })).collect();
    let pod = json!({ "metadata": { "namespace": "shop" }, "spec": { "containers": containers } });
    list.add_pod(&serde_json::from_value(pod).unwrap());
    guard.used_images.replace_with_listed(list.names.uses, clock::monotonic_now(), true);
}

#[tokio::test]
async fn a_refused_image_does_not_wait_for_the_refresh_of_other_images() {
    let running = RunningImage::start(&[0, 1]).await;
    let other = running.release.add_release("acme/app", "second").await;
    list_pod(&running.guard, &[&running.release.image, &other.image]);

    running.change_builders(&[0, 2]);
    running.refresher.judge_needed_images().await;

    let queues: Vec<_> = running.refresher.list_due_names().into_values().collect();
    assert_eq!(queues.iter().map(Vec::len).collect::<Vec<_>>(), [1, 1]);
}

#[tokio::test]
async fn a_vote_that_arrived_before_the_new_policy_ends_the_alert_at_once() {
    let running = RunningImage::start(&[0, 1]).await;
    running.release.attach_vote(2, 1).await;
    assert!(!running.run_round().await && !running.is_reported());

    running.change_builders(&[0, 2]);
    running.refresher.judge_needed_images().await;
    assert!(running.is_reported(), "the gauge does not wait for the read");

    assert!(running.run_round().await && !running.is_reported());
    assert!(!running.run_round().await);
}

#[tokio::test]
async fn a_lasting_refusal_is_read_once_for_each_period_and_policy() {
    let running = RunningImage::start(&[0, 1]).await;
    running.change_builders(&[0, 2]);
    assert!(running.run_round().await && running.is_reported());
    assert!(!running.run_round().await && running.is_reported());

    running.change_builders(&[1, 2]);
    assert!(running.run_round().await && running.is_reported());

    running.release.attach_vote(2, 1).await;
    skip_time(MINUTE * 40);
    assert!(!running.run_round().await && running.is_reported());
    skip_time(MINUTE * 15);
    assert!(running.run_round().await && !running.is_reported());
}

#[tokio::test]
async fn a_read_that_fails_is_repeated_after_some_minutes() {
    let running = RunningImage::start(&[0, 1]).await;
    running.release.attach_vote(2, 1).await;

    running.release.registry.add_fault(Fault::status(403));
    running.change_builders(&[0, 2]);
    assert!(running.run_round().await && running.is_reported());
    assert!(!running.run_round().await);

    running.release.registry.clear_faults();
    skip_time(MINUTE * 6);
    assert!(running.run_round().await && !running.is_reported());
}
