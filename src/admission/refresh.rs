//! Keeps the votes and tags of running images fresh, so that `stale` counts from the start of an outage.
//!
//! Each registry has one task, which reads one image at a time. Replicas share their results, and skip an image that
//! another replica has refreshed.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_cluster::ImageUse;
use quorate_cluster::name::expand_image_name;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::admit::AdmissionGuard;
use super::api_store::KubernetesVoteStore;
use super::rules::AdmissionRules;
use crate::clock;
use crate::kubernetes::KubernetesClient;
use crate::kubernetes::pods::{NamespaceFilter, visit_unfinished_pods};
use crate::sync::lock;

/// The most names that are refreshed: a tag and a digest for each image of a full store.
const MAX_USED_NAMES: usize = 20_000;
/// If the Pods cannot be listed, an image counts as running for this long after it was last seen.
const ASSUME_RUNNING_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// The longest pause between two images of a registry that are both due.
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The names under which Pods use images, and when each was last seen.
#[derive(Default)]
pub(super) struct UsedImages(Mutex<HashMap<ImageName, Instant>>);

impl UsedImages {
    pub(super) fn record_admission(&self, name: &ImageName) {
        let mut names = lock(&self.0);
        if names.len() < MAX_USED_NAMES || names.contains_key(name) {
            names.insert(name.clone(), Instant::now());
        }
    }

    fn replace_with_running(&self, running: HashSet<ImageName>) {
        let now = Instant::now();
        let names = running.into_iter().map(|name| (name, now)).collect();
        *lock(&self.0) = names;
    }

    fn list(&self) -> HashSet<ImageName> {
        let mut names = lock(&self.0);
        names.retain(|_, seen_at| seen_at.elapsed() < ASSUME_RUNNING_FOR);
        names.keys().cloned().collect()
    }
}

/// Lists the Pods of the cluster six times in each refresh period.
pub(super) async fn follow_running_images(guard: Arc<AdmissionGuard>, store: Arc<KubernetesVoteStore>) {
    loop {
        match list_running_images(&guard.rules(), &store.client).await {
            Ok(running) => guard.used_images.replace_with_running(running),
            Err(error) => {
                let hint = "if the webhook lacks the right to list Pods, install it again; \
                            until then, it refreshes the images that it has admitted";
                guard.votes.report_storage_error(error.hint(hint));
            }
        }

        // A changed `stale` applies at once.
        let listed_at = Instant::now();
        while listed_at.elapsed() < guard.rules().refresh_period() / 6 {
            sleep(MAX_PAUSE).await;
        }
    }
}

async fn list_running_images(
    rules: &AdmissionRules,
    client: &KubernetesClient,
) -> Result<HashSet<ImageName>, Error> {
    let mut names = HashSet::new();
    visit_unfinished_pods(client, &NamespaceFilter::default(), |pod| {
        for name in pod.workload.uses.iter().flat_map(list_names_of_replacement) {
            if names.len() < MAX_USED_NAMES && rules.needs_votes(&name.reference.repository) {
                names.insert(name);
            }
        }
    })
    .await?;
    Ok(names)
}

/// The names that the replacement of a Pod may use. If the webhook has added the digest, the template only has the tag.
fn list_names_of_replacement(image_use: &ImageUse) -> Vec<ImageName> {
    let Ok(image) = &image_use.image else { return Vec::new() };
    let name = ImageName::new(image.clone(), &image_use.written);

    let without_digest = image_use.written.split_once('@').and_then(|(tag, _)| expand_image_name(tag).ok());
    without_digest.map(ImageName::from).into_iter().chain([name]).collect()
}

/// Refreshes the used images that are due.
pub(super) struct ImageRefresher {
    guard: Arc<AdmissionGuard>,
    /// Gives each image another time in each replica.
    jitter: RandomState,
    /// The earliest next attempt for each name. A missing image, for example, never gets a time in the folder.
    next_attempts: Mutex<HashMap<ImageName, Instant>>,
}

impl ImageRefresher {
    pub(super) async fn run(guard: Arc<AdmissionGuard>) {
        let refresher = Arc::new(Self { guard, jitter: RandomState::new(), next_attempts: Mutex::default() });
        let mut tasks: HashMap<String, JoinHandle<()>> = HashMap::new();

        loop {
            tasks.retain(|_, task| !task.is_finished());
            for (registry, names) in refresher.list_due_names() {
                tasks
                    .entry(registry)
                    .or_insert_with(|| tokio::spawn(refresher.clone().refresh_in_turn(names)));
            }

            sleep((refresher.period() / 10).min(10 * MAX_PAUSE)).await;
        }
    }

    fn period(&self) -> Duration {
        self.guard.rules().refresh_period()
    }

    /// The age at which an image is refreshed: between 75 and 90 percent of the period.
    fn due_age(&self, name: &ImageName) -> Duration {
        // The refresh of a tag includes its digest, so tags come first.
        let earliest = if name.resolved_tag().is_some() { 750 } else { 825 };
        let spread = u32::try_from(self.jitter.hash_one(name) % 75).unwrap_or_default();
        self.period() * (earliest + spread) / 1_000
    }

    fn is_due(&self, name: &ImageName) -> bool {
        let last_read = self.guard.votes.folder.last_read(&name.reference);
        !lock(&self.next_attempts).contains_key(name)
            && last_read.is_none_or(|time| clock::elapsed_since(time) >= self.due_age(name))
    }

    /// The names that are due, by registry.
    fn list_due_names(&self) -> HashMap<String, Vec<ImageName>> {
        let now = Instant::now();
        lock(&self.next_attempts).retain(|_, time| now < *time && *time < now + self.period());

        let mut by_registry: HashMap<String, Vec<ImageName>> = HashMap::new();
        for name in self.guard.used_images.list().into_iter().filter(|name| self.is_due(name)) {
            by_registry.entry(name.reference.repository.host().to_owned()).or_default().push(name);
        }
        by_registry
    }

    async fn refresh_in_turn(self: Arc<Self>, mut names: Vec<ImageName>) {
        // Names with a tag to resolve come first: `false` sorts before `true`.
        names.sort_by_key(|name| name.resolved_tag().is_none());
        let count = u32::try_from(names.len()).unwrap_or(u32::MAX).max(1);
        let pause = MAX_PAUSE.min(self.period() / 20 / count);

        for name in names {
            if !self.is_due(&name) {
                continue;
            }

            let mut next_attempt_after = self.due_age(&name);
            if let Err(error) = Box::pin(self.guard.refresh_image(&name)).await {
                tracing::debug!("cannot refresh {name}: {}", error.to_string_with_causes());
                if error.is_outage() {
                    next_attempt_after /= 10;
                }
            }

            lock(&self.next_attempts).insert(name, Instant::now() + next_attempt_after);
            sleep(pause).await;
        }
    }
}
