//! Random histories of a cluster with two replicas, on a simulated clock: Pods, moved tags, dissents, outages, restarts.
//!
//! The registry, the cache and the refresh are real. A folder stands in for the Kubernetes API. The promises:
//!
//! - While the registry answers, a Pod gets the digest that its tag names, unless that image has a dissent.
//! - In an outage within `stale`, each replica gives a Pod the digest with which a Pod last started. A Pod that never
//!   runs, or that only claims the tag, does not change that digest.
//! - After `stale` and one refresh period, no Pod starts.
//! - A dissent that one replica has read counts for all replicas, for ever.
//! - Each replica reports a running image with such a dissent, and before `stale` ends, no image without a dissent.

use std::collections::BTreeSet;

use jiff::Timestamp;
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate_bed::CannedResponse;
use quorate_cluster::AdmissionDecision;
use quorate_cluster::namespaces::{CheckedNamespaces, NamespaceMode};
use quorate_cluster::object::parse_objects;
use quorate_terminal::{ColorChoice, Printer};
use serde_json::json;

use super::*;
use crate::admit::AdmissionGuard;
use crate::refresh::ImageRefresher;
use crate::refresh::cluster_objects::ImageList;

const SEEDS: u8 = 3;
const STEPS: usize = 120;
const RELEASES: usize = 6;
const TAGS: [&str; 2] = ["stable", "edge"];
const MINUTE: Duration = Duration::from_secs(60);
/// The defaults.
const STALE: Duration = Duration::from_hours(24);
const REFRESH_PERIOD: Duration = Duration::from_hours(1);

#[derive(Debug, Clone, Copy)]
enum Step {
    StartPod {
        replica: usize,
        tag: usize,
    },
    /// A workload is checked, and no Pod starts.
    CheckTemplate {
        replica: usize,
        tag: usize,
    },
    /// The webhook admits a Pod, and a quota refuses it.
    AdmitInVain {
        replica: usize,
        tag: usize,
    },
    MoveTag {
        tag: usize,
        release: usize,
    },
    Dissent {
        release: usize,
    },
    BeginOutage {
        kind: usize,
    },
    EndOutage,
    /// These replicas lose their memory and their folder.
    Replace {
        replicas: &'static [usize],
    },
    Wait {
        minutes: u32,
    },
}

struct Replica {
    guard: Arc<AdmissionGuard>,
    refresher: Arc<ImageRefresher>,
    _folder: TempDir,
}

/// What must be true of a cluster. Numbers are positions in the lists of releases and tags.
#[derive(Default)]
struct Model {
    release_of_tag: [usize; TAGS.len()],
    /// The release of each tag's only Pod.
    running: [Option<usize>; TAGS.len()],
    dissent_times: BTreeMap<usize, Timestamp>,
    read_dissents: BTreeSet<usize>,
    outage_start: Option<Timestamp>,
}

struct SimulatedCluster {
    releases: Vec<VotedImageFixture>,
    /// An approved release that no tag of [`TAGS`] ever names.
    untagged: VotedImageFixture,
    replicas: Vec<Replica>,
    store: VoteFolder,
    model: Model,
    /// The promises that were put to the test.
    tested: BTreeSet<&'static str>,
}

impl SimulatedCluster {
    async fn start() -> Self {
        let mut releases = vec![VotedImageFixture::start().await];
        for number in 1..RELEASES {
            releases.push(releases[0].add_release("acme/app", &format!("release-{number}")).await);
        }
        for tag in TAGS {
            releases[0].move_tag_here(tag);
        }

        let untagged = releases[0].add_release("acme/app", "untagged").await;

        let store = VoteFolder::open(releases[0].folder.path()).unwrap();
        let mut cluster = Self {
            releases,
            untagged,
            replicas: Vec::new(),
            store,
            model: Model::default(),
            tested: BTreeSet::new(),
        };
        cluster.replicas = vec![cluster.start_replica(), cluster.start_replica()];
        cluster
    }

    fn start_replica(&self) -> Replica {
        let folder = tempfile::tempdir().unwrap();
        let guard = AdmissionGuard::new(
            self.releases[0].rules_with(&[0, 1, 2], ""),
            Registry::new(RegistryClientOptions::default()).unwrap(),
            VoteFolder::open(folder.path()).unwrap(),
        );
        let refresher = ImageRefresher::new(guard.clone(), Printer::new(ColorChoice::Never, true, false));
        Replica { guard, refresher, _folder: folder }
    }

    fn choose_step(&self, random: &mut TestRng) -> Step {
        let mut below = |limit: usize| random.next_u32() as usize % limit;
        let replica = below(2);
        let tag = below(TAGS.len());
        let release = below(RELEASES);

        match (below(20), self.model.outage_start) {
            (0..=1, None) if self.model.running[tag].is_some() => Step::AdmitInVain { replica, tag },
            (0..=6, _) | (14..=16, Some(_)) => Step::StartPod { replica, tag },
            (7, _) => Step::CheckTemplate { replica, tag },
            (8..=11, _) => Step::Wait { minutes: [1, 7, 61, 600, 1_300, 5_000][below(6)] },
            (12..=13, _) => Step::Replace { replicas: [&[0][..], &[1], &[0, 1]][below(3)] },
            (_, Some(_)) => Step::EndOutage,
            (14, None) if self.model.dissent_times.len() < RELEASES / 2 => {
                Step::Dissent { release: self.model.running[tag].unwrap_or(release) }
            }
            (14..=17, None) => Step::MoveTag { tag, release },
            (_, None) => Step::BeginOutage { kind: below(5) },
        }
    }

    async fn play(&mut self, step: Step) -> Result<(), String> {
        let registry = self.releases[0].registry.clone();
        match step {
            Step::StartPod { replica, tag } => self.start_pod(replica, tag).await?,
            Step::CheckTemplate { replica, tag } => {
                self.decide(replica, &self.name_of(tag).to_string(), false).await;
            }
            Step::AdmitInVain { replica, tag } => {
                let answer = self.decide(replica, &self.name_of(tag).to_string(), true).await;
                let running = self.model.running[tag]
                    .map(|release| AdmissionDecision::Met(self.releases[release].digest()));
                if answer.is_allowed() && Some(answer) != running {
                    self.tested.insert("a Pod that never runs");
                }
            }
            Step::MoveTag { tag, release } => {
                self.releases[release].move_tag_here(TAGS[tag]);
                self.model.release_of_tag[tag] = release;
            }
            Step::Dissent { release } => {
                self.releases[release].attach_vote(2, 2).await;
                self.model.dissent_times.entry(release).or_insert_with(clock::now);
            }
            Step::BeginOutage { kind } => {
                // The client repeats none of these responses, so no real time passes.
                let [unauthorized, forbidden, broken] = [401, 403, 501].map(Fault::status);
                let lost_route =
                    Fault::new(FaultAction::Status(CannedResponse::proxy_not_found())).path("/v2/acme/app/");
                registry.add_fault(
                    [unauthorized, forbidden, broken, lost_route, Fault::proxy_not_found()][kind].clone(),
                );
                self.model.outage_start = Some(clock::now());
            }
            Step::EndOutage => {
                registry.clear_faults();
                self.model.outage_start = None;
                skip_time(REFRESH_PERIOD / 10);
            }
            Step::Replace { replicas } => {
                for replica in replicas {
                    self.replicas[*replica] = self.start_replica();
                }
            }
            Step::Wait { minutes } => skip_time(MINUTE * minutes),
        }

        registry.clear_requests();
        skip_time(REFUSAL_MAX_AGE);
        self.run_background_work().await;
        self.check_reports()
    }

    fn name_of(&self, tag: usize) -> ImageName {
        self.releases[0].image.repository.at_tag(TAGS[tag].parse().unwrap()).into()
    }

    async fn decide(&self, replica: usize, image: &str, starts_pod: bool) -> AdmissionDecision {
        let pod = format!("{{ kind: Pod, spec: {{ containers: [{{ image: '{image}' }}] }} }}");
        let pod = parse_objects(&pod).unwrap().workloads.remove(0);
        let guard = &self.replicas[replica].guard;

        let decisions = guard
            .decide_images(&pod, Requester::new(Caller::ApiServer, "shop", READ_TIMEOUT))
            .await
            .decisions;
        if starts_pod {
            guard.record_pod_start(&decisions, "shop").await;
        }
        decisions[0].decision.answer
    }

    /// One replica pins the tag, and the other one validates the Pod.
    async fn start_pod(&mut self, replica: usize, tag: usize) -> Result<(), String> {
        let name = self.name_of(tag);
        let answer = self.decide(replica, &name.to_string(), true).await;
        let started =
            self.releases.iter().position(|release| answer == AdmissionDecision::Met(release.digest()));
        let is_refusal = matches!(answer, AdmissionDecision::Refused(_));
        let fail =
            |promise: &str| Err(format!("{promise}, but the answer is {answer:?} (release {started:?})"));

        let Model { release_of_tag, running, dissent_times, read_dissents, outage_start } = &mut self.model;
        if started.is_some_and(|release| read_dissents.contains(&release)) {
            return fail("a dissent counts for ever");
        }

        let current = release_of_tag[tag];
        let dissent_age = dissent_times.get(&current).copied().map(clock::elapsed_since);
        match (outage_start.map(clock::elapsed_since), running[tag]) {
            (None, _) if is_refusal && dissent_age.is_some() => {
                read_dissents.insert(current);
            }
            (None, _) if started != Some(current) => return fail("the Pod gets the digest of its tag"),
            (None, _) if dissent_age.is_some_and(|age| age > APPROVAL_MAX_AGE) => {
                return fail("a dissent counts");
            }
            (None, _) => running[tag] = started,
            (Some(length), _) if length > STALE + REFRESH_PERIOD => {
                if started.is_some() {
                    return fail("kept votes end");
                }
                self.tested.insert("an outage beyond `stale`");
            }
            (Some(length), Some(release)) if length <= STALE && !dissent_times.contains_key(&release) => {
                if started != Some(release) {
                    return fail("the Pod gets the digest with which a Pod last started");
                }
                self.tested.insert(if release == current { "an outage" } else { "an outage after a move" });

                let pinned = format!("{name}@{}", self.releases[release].digest());
                if self.decide(1 - replica, &pinned, true).await != answer {
                    return fail("the other replica admits the pinned Pod");
                }
            }
            (Some(_), Some(release)) if read_dissents.contains(&release) => {
                self.tested.insert("a kept dissent");
            }
            (Some(_), _) => {}
        }
        Ok(())
    }

    /// One round of all tasks of each replica.
    async fn run_background_work(&mut self) {
        self.exchange_votes().await;
        for Replica { guard, refresher, .. } in &self.replicas {
            self.list_pods(guard);
            refresher.correct_kept_tags().await;

            guard.votes.probe_registries(&guard.generation()).await;
            for names in refresher.list_due_names().into_values() {
                refresher.clone().read_in_turn(names, Duration::ZERO).await;
            }
            self.exchange_votes().await;
        }
        for replica in &self.replicas {
            replica.refresher.judge_needed_images().await;
        }

        let Model { running, dissent_times, read_dissents, outage_start, .. } = &mut self.model;
        let is_overdue = |release: &&usize| {
            dissent_times.get(release).is_some_and(|time| clock::elapsed_since(*time) > REFRESH_PERIOD)
        };
        if outage_start.is_none() {
            read_dissents.extend(running.iter().flatten().filter(is_overdue));
        }
    }

    /// Gives a replica the Pods of the model. For each tag, a newer Pod in `kube-system` claims it for another release.
    fn list_pods(&self, guard: &AdmissionGuard) {
        let start = clock::monotonic_now();
        let rules = guard.cluster_rules();
        let mut list = ImageList::new(guard, &rules, CheckedNamespaces::new("quorate", None));

        for (tag, release) in self.model.running.into_iter().enumerate() {
            let Some(release) = release else { continue };
            for (namespace, release, year) in
                [("shop", &self.releases[release], 2025), ("kube-system", &self.untagged, 2026)]
            {
                let metadata =
                    json!({ "namespace": namespace, "creationTimestamp": format!("{year}-01-01T00:00:00Z") });
                let containers = json!([{ "image": format!("{}@{}", self.name_of(tag), release.digest()) }]);
                let pod = json!({ "metadata": metadata, "spec": { "containers": containers }, "status": { "phase": "Running" } });
                list.add_pod(&serde_json::from_value(pod).unwrap());
            }
        }
        guard.used_images.replace_with_listed(list.names.uses, start, true);
    }

    /// Ends the reads in the background, and makes the folders of the replicas and the store equal.
    async fn exchange_votes(&self) {
        let rules = self.replicas[0].guard.rules();
        let copy = |source: &VoteFolder, destination: &VoteFolder| {
            for (key, file) in source.list_changes_after(0) {
                let kept = source.read_votes_by_key(key).unwrap().unwrap();
                let votes = SharedVotes { kept, has_dissent: file.has_dissent };
                import_replica_votes(destination, &rules, votes).unwrap();
            }
        };

        for Replica { guard, .. } in &self.replicas {
            finish_follow_ups(&guard.votes).await;
            let reads: Vec<_> = guard.generation().lock_memory().pending_reads.values().cloned().collect();
            join_all(reads.iter().map(|read| read.wait_until(Instant::now() + READ_TIMEOUT))).await;
            copy(guard.vote_folder(), &self.store);
        }
        for replica in &self.replicas {
            copy(&self.store, replica.guard.vote_folder());
        }
    }

    fn check_reports(&mut self) -> Result<(), String> {
        let running: BTreeSet<usize> = self.model.running.into_iter().flatten().collect();
        let is_beyond_stale =
            self.model.outage_start.is_some_and(|start| clock::elapsed_since(start) > STALE);
        let expected = running.intersection(&self.model.read_dissents).count()..=if is_beyond_stale {
            RELEASES
        } else {
            self.model.dissent_times.len()
        };
        if *expected.start() > 0 {
            self.tested.insert("a report");
        }

        let mut counts =
            self.replicas.iter().map(|replica| replica.guard.used_images.count_refused(NamespaceMode::Warn));
        match counts.find(|count| !expected.contains(count)) {
            Some(count) => Err(format!("a replica reports {count} refused images, and not {expected:?}")),
            None => Ok(()),
        }
    }
}

#[tokio::test]
async fn a_cluster_keeps_its_promises_in_random_histories() {
    let mut tested = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let mut cluster = SimulatedCluster::start().await;

        let mut steps = Vec::new();
        for _ in 0..STEPS {
            let step = cluster.choose_step(&mut random);
            steps.push(step);
            if let Err(broken) = cluster.play(step).await {
                panic!("seed {seed}: {broken}\n{steps:?}");
            }
        }
        tested.append(&mut cluster.tested);
    }

    let all = [
        "a Pod that never runs",
        "a kept dissent",
        "a report",
        "an outage",
        "an outage after a move",
        "an outage beyond `stale`",
    ];
    assert_eq!(tested, all.into());
}
