//! Keeps the votes and tags of used images fresh, so that `stale` counts from the start of an outage, and reports the
//! refused images that Pods and workloads need.
//!
//! Each [`ReadQueue`] has one task, which reads one image at a time. Replicas share their results, and skip an image that
//! another replica has refreshed. Each replica judges all needed images, by the kept votes. If they refuse an image, the
//! replica reads it at once, and then in each period, whatever other replicas do.

pub(super) mod cluster_objects;
mod listed_names;
mod refusals;

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, join5};
use prometheus_client::metrics::gauge::Gauge;
use quorate_clients::kubernetes::KubernetesError;
use quorate_system::clock;
use quorate_terminal::Printer;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Tag};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::ClusterAccess;
use super::admit::AdmissionGuard;
use super::cluster_rules::ClusterRules;
use super::used_images::UsedImage;
use super::vote_cache::{
    CachedImage, NameKind, ProjectRegistry, READ_TIMEOUT, ReadOutcome, RulesGeneration, is_access_failure,
};

/// If the cluster cannot be listed, an image counts as used for this long after its last request.
const ASSUME_USED_FOR: Duration = Duration::from_hours(30 * 24);
/// The longest pause between two rounds.
const MAX_ROUND_INTERVAL: Duration = Duration::from_secs(10);
/// The longest pause between two images of a registry that are both due.
const MAX_READ_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between two probes of a registry that is down.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);

/// The images of one project in one registry that are read in turn.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct ReadQueue {
    registry: ProjectRegistry,
    /// The refresh of all other images can take minutes, so refused images have a queue of their own.
    is_for_refused: bool,
    /// Any tenant can add new names that hang, which must not delay the kept ones.
    kind: NameKind,
}

/// Refreshes and judges the used images.
pub(super) struct ImageRefresher {
    guard: Arc<AdmissionGuard>,
    printer: Printer,
    /// Gives each image another time in each replica.
    jitter: RandomState,
    /// Notified when objects need new Events.
    new_refusal: Notify,
    /// Notified when a name is due before the next round.
    read_request: Notify,
}

impl ImageRefresher {
    pub(super) fn new(guard: Arc<AdmissionGuard>, printer: Printer) -> Arc<Self> {
        Arc::new(Self {
            guard,
            printer,
            jitter: RandomState::new(),
            new_refusal: Notify::new(),
            read_request: Notify::new(),
        })
    }

    /// Runs until the future is dropped. Without `cluster`, the used images are those of admitted requests.
    pub(super) async fn run(self: Arc<Self>, cluster: Option<ClusterAccess>, list_is_current: Gauge) {
        let list = async {
            if let Some(cluster) = &cluster {
                self.list_forever(cluster, &list_is_current).await;
            }
        };
        let probe = async {
            loop {
                sleep(PROBE_INTERVAL).await;
                let rules = self.guard.cluster_rules();
                join_all(rules.generations().map(|generation| self.guard.votes.probe_registries(generation)))
                    .await;
            }
        };
        // Behind a firewall, each of these probes runs out of time. That must not delay the end of an outage.
        let probe_silent = async {
            loop {
                sleep(PROBE_INTERVAL).await;
                let rules = self.guard.cluster_rules();
                join_all(
                    rules
                        .generations()
                        .map(|generation| self.guard.votes.probe_silent_registries(generation)),
                )
                .await;
            }
        };
        join5(list, self.read_forever(), self.judge_forever(), probe, probe_silent).await;
    }

    /// Each project has its own task, because a decision can wait for a release log.
    async fn judge_forever(self: &Arc<Self>) {
        let mut tasks: HashMap<Option<String>, JoinHandle<()>> = HashMap::new();
        loop {
            self.correct_kept_tags().await;

            tasks.retain(|_, task| !task.is_finished());
            for (project, images) in self.list_needed_images() {
                tasks.entry(project).or_insert_with(|| {
                    let refresher = self.clone();
                    tokio::spawn(async move { refresher.judge_in_turn(images).await })
                });
            }
            let _ = timeout(self.round_interval(), join_all(tasks.values_mut())).await;

            self.log_changed_refusals();
            sleep(self.round_interval()).await;
        }
    }

    fn period(&self) -> Duration {
        self.guard.rules().refresh_period()
    }

    fn round_interval(&self) -> Duration {
        MAX_ROUND_INTERVAL.min(self.period() / 10)
    }

    /// Lists the cluster six times in each period, after a new refusal, and after a change of the rules.
    async fn list_forever(&self, cluster: &ClusterAccess, is_current: &Gauge) {
        let mut has_failed = false;
        loop {
            let rules = self.guard.cluster_rules();
            let result = Box::pin(self.follow_cluster(cluster, &rules, is_current)).await;
            // A new account gets its rights late, so a first failure is repeated sooner.
            let lists_per_period = if result.is_err() && !has_failed { 60 } else { 6 };
            has_failed = result.is_err();
            if let Err(error) = result {
                let hint = if matches!(error.find_cause().and_then(KubernetesError::status), Some(401 | 403))
                {
                    "if the webhook lacks a right, install it again; until then, it also refreshes the images that it has admitted"
                } else {
                    "check the API server; until it answers, the webhook also refreshes the images that it has admitted"
                };
                self.guard.votes.report_storage_error(error.hint(hint));
            }

            let listed_at = clock::monotonic_now();
            while timeout(MAX_READ_INTERVAL, self.new_refusal.notified()).await.is_err()
                && clock::age_of(listed_at) < self.period() / lists_per_period
                && Arc::ptr_eq(&rules, &self.guard.cluster_rules())
            {}
        }
    }

    /// Replaces the used images by those of the cluster's objects, and writes an Event for each refused image.
    async fn follow_cluster(
        &self,
        cluster: &ClusterAccess,
        rules: &ClusterRules,
        is_current: &Gauge,
    ) -> Result<(), Error> {
        let start = clock::monotonic_now();
        let listed = cluster_objects::list_images(cluster, &self.guard, rules).await;
        is_current.set(matches!(listed, Ok((_, None))).into());
        let (mut list, failure) = listed?;

        self.guard.used_images.replace_with_listed(take(&mut list.names.uses), start, failure.is_none());
        self.replace_refused_names(take(&mut list.refused_names));

        let written = list.write_events(&cluster.client).await;
        failure.map_or(written, Err)
    }

    async fn read_forever(self: &Arc<Self>) {
        let mut tasks: HashMap<ReadQueue, JoinHandle<()>> = HashMap::new();
        loop {
            tasks.retain(|_, task| !task.is_finished());
            for (queue, names) in self.list_due_names() {
                let count = u32::try_from(names.len()).unwrap_or(u32::MAX).max(1);
                let pause = MAX_READ_INTERVAL.min(self.period() / 20 / count);
                tasks.entry(queue).or_insert_with(|| tokio::spawn(self.clone().read_in_turn(names, pause)));
            }
            let _ = timeout(self.round_interval(), self.read_request.notified()).await;
        }
    }

    /// The names that are due, by their queue. The refresh of a tag includes its digest, so tags come first.
    pub(super) fn list_due_names(&self) -> HashMap<ReadQueue, Vec<Arc<ImageName>>> {
        let rules = self.guard.cluster_rules();
        let mut used = self.guard.used_images.lock();
        used.retain(|name, image| {
            clock::age_of(image.seen_at) < ASSUME_USED_FOR && rules.needs_votes_on(&name.reference)
        });

        let mut queues: HashMap<ReadQueue, Vec<Arc<ImageName>>> = HashMap::new();
        for (name, image) in &*used {
            let repository = &name.reference.repository;
            let generation = rules.generation_for(repository);
            if !self.is_due(generation, name, image) {
                continue;
            }

            let registry = ProjectRegistry::new(&generation.rules, repository);
            let kind = self.guard.votes.classify_name(name);
            let queue = ReadQueue { registry, is_for_refused: image.find_refusal().is_some(), kind };
            queues.entry(queue).or_default().push(name.clone());
        }
        for names in queues.values_mut() {
            names.sort_by_key(|name| name.resolved_tag().is_none());
        }
        queues
    }

    /// Whether the votes are older than 75 to 90 percent of the period. A read without access is repeated sooner.
    fn is_due(&self, generation: &RulesGeneration, name: &ImageName, image: &UsedImage) -> bool {
        let earliest = if name.resolved_tag().is_some() { 750 } else { 825 };
        let spread = u32::try_from(self.jitter.hash_one(name) % 75).unwrap_or_default();
        let due_age = generation.rules.refresh_period() * (earliest + spread) / 1_000;

        // A missing image, for example, never gets a time in the folder.
        if image.last_answer.is_some_and(|time| clock::age_of(time) < due_age)
            || image.last_attempt.is_some_and(|time| clock::age_of(time) < due_age / 10)
        {
            return false;
        }

        // The log and the metrics of each replica must show when a refusal ends.
        let last_read = self.guard.vote_folder().last_read(&name.reference);
        last_read.is_none_or(|time| clock::elapsed_since(time) >= due_age)
            || image.read_failure.is_some()
            || image.find_refusal().is_some()
            // Each Pod renews the kept votes, but only the refresh waits for a slow origin.
            || self.guard.votes.was_admitted_without_origin(generation, &name.reference)
    }

    /// Reads the names of one queue, and logs the first failure to get access.
    pub(super) async fn read_in_turn(self: Arc<Self>, names: Vec<Arc<ImageName>>, pause: Duration) {
        let mut has_logged_failure = false;
        for name in names {
            let generation = self.guard.generation_for(&name.reference.repository);
            let running_digest = match self.guard.used_images.lock().get(&name) {
                Some(image) if self.is_due(&generation, &name, image) => {
                    image.listed.newest_pod.as_ref().map(|pod| pod.digest)
                }
                _ => continue,
            };

            let result = match name.resolved_tag() {
                Some(tag) => Box::pin(self.refresh_tag(&generation, &name, tag, running_digest)).await,
                None => self.guard.votes.refresh_votes(&generation, &name, READ_TIMEOUT).await,
            };

            let failure = result.as_ref().err().filter(|error| is_access_failure(error));
            if let Some(failure) = failure.filter(|_| !has_logged_failure) {
                self.printer.print_error(&describe_failed_refresh(&name, failure));
                has_logged_failure = true;
            }
            self.record_read(&generation, &name, result).await;
            sleep(pause).await;
        }
    }

    /// Returns the image that a tag names now. It also reads the votes on the digest that the tag means in an outage: the
    /// first approved one of the kept digest, the running digest and the current digest.
    async fn refresh_tag(
        &self,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        tag: &Tag,
        running_digest: Option<Digest>,
    ) -> Result<ReadOutcome, Arc<Error>> {
        let votes = &self.guard.votes;
        let find_kept_digest = || votes.folder.find_tag_digest(&name.reference).map(|(digest, _)| digest);

        let kept_digest = find_kept_digest();
        let current = match votes.refresh_votes(generation, name, READ_TIMEOUT).await? {
            ReadOutcome::Votes(current) => current,
            exempt @ ReadOutcome::Exempt(_) => return Ok(exempt),
        };

        let mut image = None;
        for digest in [kept_digest, running_digest].into_iter().flatten() {
            image = self.refresh_if_approved(generation, name, digest, &current).await?;
            if image.is_some() {
                break;
            }
        }
        if image.is_none() {
            let answer = self.guard.decide_refreshed_image(generation, name, current.clone()).await;
            image = answer.answer.is_allowed().then(|| current.clone());
        }

        // A Pod may have started meanwhile.
        if let Some(image) = image.filter(|_| find_kept_digest() == kept_digest) {
            votes.keep_tag(&generation.rules, tag, &image.reference(), clock::now()).await;
        }
        Ok(ReadOutcome::Votes(current))
    }

    /// Gives each tag the digest of its newest running Pod, if that is approved. Admission also records Pods that never
    /// run, and misses the namespaces that it does not check. This needs no registry, so it works in an outage.
    pub(super) async fn correct_kept_tags(&self) {
        let votes = &self.guard.votes;

        for (name, pod) in
            self.guard.used_images.list_with(|image| image.listed.newest_pod.as_deref().copied())
        {
            let generation = self.guard.generation_for(&name.reference.repository);

            // The list cannot have a Pod that was admitted later.
            let kept = votes.folder.find_tag_digest(&name.reference);
            let is_wrong = kept.is_some_and(|(digest, time)| digest != pod.digest && time < pod.listed_at);

            let running = name.reference.repository.at_digest(pod.digest);
            if let Some(tag) = name.resolved_tag().filter(|_| is_wrong)
                && let Some(image) = votes.peek_kept_votes(&generation, &running)
                && image.is_approved_as(&generation.rules, &name)
            {
                votes.keep_tag(&generation.rules, tag, &running, pod.listed_at).await;
            }
        }
    }

    /// The votes on an earlier digest of a tag, if they approve it. `current` is the image that the tag names now.
    async fn refresh_if_approved(
        &self,
        generation: &RulesGeneration,
        tag: &ImageName,
        digest: Digest,
        current: &Arc<CachedImage>,
    ) -> Result<Option<Arc<CachedImage>>, Arc<Error>> {
        let pinned = ImageName {
            reference: tag.reference.repository.at_digest(digest),
            pinned_tag: tag.tag().cloned(),
        };
        let result = if digest == current.candidate.digest() {
            Ok(ReadOutcome::Votes(current.clone()))
        } else {
            self.guard.votes.refresh_votes(generation, &pinned, READ_TIMEOUT).await
        };

        match result {
            Ok(ReadOutcome::Votes(image)) => {
                Ok(image.is_approved_as(&generation.rules, tag).then_some(image))
            }
            Err(error) if is_access_failure(&error) => Err(error),
            Ok(ReadOutcome::Exempt(_)) | Err(_) => Ok(None),
        }
    }

    async fn record_read(
        &self,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        result: Result<ReadOutcome, Arc<Error>>,
    ) {
        let last_read = self.guard.vote_folder().last_read(&name.reference);
        let is_bridged = last_read.is_some_and(|time| generation.rules.is_usable_in_outage(time));

        let mut is_needed = false;
        self.guard.used_images.update(name, |used| {
            is_needed = used.is_needed();
            used.last_attempt = Some(clock::monotonic_now());
            match &result {
                Ok(ReadOutcome::Exempt(digest)) => {
                    used.last_answer = used.last_attempt;
                    used.judgement = None;
                    used.record_answer(Ok(*digest));
                }
                Err(error) if is_access_failure(error) => {
                    used.read_failure = (!is_bridged).then(|| error.to_string_with_causes().into());
                }
                answer => {
                    used.last_answer = used.last_attempt;
                    used.record_answer(answer.as_ref().map(ReadOutcome::digest).map_err(|error| &**error));
                }
            }
        });

        // An image without votes has no file that could be judged later.
        if let (Ok(ReadOutcome::Votes(image)), true) = (result, is_needed) {
            self.judge_image(generation, name, name, image).await;
        }
        // A refusal that this read has found needs no second read.
        self.guard.used_images.update(name, |used| {
            used.track_refusal(generation);
        });
    }
}

fn describe_failed_refresh(name: &ImageName, failure: &Error) -> Error {
    let hint = "restore the webhook's access to the registry; kept votes decide until `stale` ends";
    Error::undecided(format!("cannot refresh the votes on `{name}`")).caused_by(failure.clone()).hint(hint)
}
