//! A mirror and its origin, while one of them fails or lacks an image.

use quorate_bed::waiting::{ATTEMPTS_WITH_STALLS, has_stalled};
use quorate_cluster::namespaces::ModeSet;
use quorate_cluster::{AdmissionDecision, ClusterSettings};
use quorate_terminal::{ColorChoice, Printer};

use super::drained_node::start_pod;
use super::*;
use crate::admit::AdmissionGuard;
use crate::refresh::ImageRefresher;

const DISSENTER: usize = 2;

/// An origin with one release, and its mirror.
struct MirroredRegistry {
    release: VotedImageFixture,
    mirror: quorate_bed::Registry,
    guard: Arc<AdmissionGuard>,
    cache: Arc<VoteCache>,
    rules: Arc<RulesGeneration>,
}

impl MirroredRegistry {
    async fn start() -> Self {
        let release = VotedImageFixture::start().await;
        let mirror = quorate_bed::Registry::start(RegistryOptions::default());

        let mut rules = release.rules_with(&[0, 1, 2], "");
        let table = format!("registry = '{}'\nlocation = '{}'", release.registry.host(), mirror.host());
        let settings = format!("version = 1\n[[mirror]]\n{table}");
        rules.cluster = Some(ClusterSettings::parse(&settings, &rules.policy).unwrap());

        let client = Registry::new(RegistryClientOptions::default()).unwrap();
        let guard = AdmissionGuard::new(rules, client, VoteFolder::open(release.folder.path()).unwrap());
        let fixture = Self { cache: guard.votes.clone(), rules: guard.generation(), guard, release, mirror };
        fixture.copy_to_mirror(&fixture.release, "first", &[0, 1]).await;
        fixture
    }

    /// The release is approved by the mirror, and the cache has learned that the origin returns no status.
    async fn start_behind_firewall() -> Self {
        let fixture = Self::start().await;
        fixture.origin().add_fault(Fault::new(FaultAction::Reset));
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);
        fixture.origin().clear_requests();
        fixture
    }

    fn origin(&self) -> &quorate_bed::Registry {
        &self.release.registry
    }

    /// A release in a repository of its own. The mirror has the votes of these builders.
    async fn add_release(&self, name: &str, builders: &[usize]) -> VotedImageFixture {
        let release = self.release.add_release(&format!("acme/{name}"), name).await;
        self.copy_to_mirror(&release, name, builders).await;
        release
    }

    async fn copy_to_mirror(&self, release: &VotedImageFixture, content: &str, builders: &[usize]) {
        let host = self.mirror.host();
        let path = release.image.repository.path();
        build_image(content).push(&host, path, content).unwrap();
        client::put_manifest(&host, path, "latest", media_type::INDEX, release.index.bytes()).unwrap();
        for builder in builders {
            release.attach_vote_at(&host, *builder, 1).await;
        }
    }

    async fn decide(&self, release: &VotedImageFixture) -> Result<CacheOutcome, Arc<Error>> {
        release.decide(&self.cache, &self.rules).await
    }

    /// Runs a round of the refresh for the release. Returns whether it was due.
    async fn refresh_if_due(&self) -> bool {
        self.guard.used_images.record_use(&self.release.image.clone().into(), ModeSet::default());
        let refresher =
            ImageRefresher::new(self.guard.clone(), Printer::new(ColorChoice::Never, true, false));
        let Some(names) = refresher.list_due_names().into_values().next() else { return false };
        refresher.read_in_turn(names, Duration::ZERO).await;
        true
    }

    async fn request_tag(&self, tag: &str) -> Result<ImageVotes, Arc<Error>> {
        let name = self.release.image.repository.at_tag(tag.parse().unwrap()).into();
        self.cache.get_or_fetch_votes(&self.rules, &name, patient_request("shop")).await
    }
}

/// The faults of the mirror and of the origin, if neither supplies an image, and one of them fails.
fn list_outages() -> [(Fault, Fault); 4] {
    [
        (Fault::manifest_unknown(), Fault::status(501)),
        (Fault::manifest_unknown(), Fault::status(403)),
        (Fault::status(501), Fault::manifest_unknown()),
        (Fault::status(403), Fault::status(501)),
    ]
}

#[tokio::test]
async fn a_kept_dissent_counts_if_neither_supplies_the_image() {
    for (mirror_fault, origin_fault) in list_outages() {
        let fixture = MirroredRegistry::start().await;
        fixture.release.attach_vote(DISSENTER, 2).await;
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);

        fixture.mirror.add_fault(mirror_fault);
        fixture.origin().add_fault(origin_fault);
        skip_time(REFUSAL_MAX_AGE);
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), RefusedInOutage);
    }
}

#[tokio::test]
async fn a_kept_dissent_counts_while_its_registry_is_silent() {
    for is_in_mirror in [false, true] {
        let fixture = MirroredRegistry::start().await;
        let registry = if is_in_mirror { &fixture.mirror } else { fixture.origin() };
        fixture.release.attach_vote_at(&registry.host(), DISSENTER, 2).await;
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);

        // The first read finds the silence, and the second read knows it.
        registry.add_fault(Fault::new(FaultAction::Reset));
        for _ in 0..2 {
            skip_time(REFUSAL_MAX_AGE);
            assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);
        }
    }
}

#[tokio::test]
async fn kept_votes_and_tags_decide_until_stale_ends_and_the_refusal_names_both() {
    for (mirror_fault, origin_fault) in list_outages() {
        let fixture = MirroredRegistry::start().await;
        let MirroredRegistry { release, cache, rules, mirror, .. } = &fixture;
        assert_eq!(fixture.decide(release).await.unwrap(), Approved);
        cache.keep_tag(&rules.rules, &"latest".parse().unwrap(), &release.image, clock::now()).await;

        mirror.add_fault(mirror_fault);
        fixture.origin().add_fault(origin_fault);
        skip_time(rules.rules.stale_period());
        assert_eq!(fixture.request_tag("latest").await.unwrap().image.reference(), release.image);
        assert_eq!(fixture.decide(release).await.unwrap(), ApprovedInOutage);

        skip_time(rules.rules.refresh_period() * 2);
        assert!(fixture.request_tag("latest").await.is_err());
        let refusal = fixture.decide(release).await.unwrap_err().to_string();
        for part in [&mirror.host(), &fixture.origin().host(), "a higher `stale`"] {
            assert!(refusal.contains(part), "{refusal}");
        }
    }
}

#[tokio::test]
async fn kept_votes_bridge_neither_a_deletion_in_both_nor_bad_content() {
    let web_page = || Fault::new(FaultAction::Html);
    for (mirror_fault, origin_fault, is_absent) in [
        (Fault::manifest_unknown(), Fault::manifest_unknown(), true),
        (Fault::manifest_unknown(), web_page(), false),
        (Fault::status(403), web_page(), false),
        (Fault::status(403), Fault::status(412), false),
        (web_page(), Fault::status(501), false),
    ] {
        let fixture = MirroredRegistry::start().await;
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);

        fixture.mirror.add_fault(mirror_fault);
        fixture.origin().add_fault(origin_fault);
        skip_time(APPROVAL_MAX_AGE);
        assert_eq!(fixture.decide(&fixture.release).await.unwrap_err().is_not_found(), is_absent);
    }
}

#[tokio::test]
async fn a_silent_origin_is_skipped_until_it_answers_a_probe() {
    let fixture = MirroredRegistry::start().await;
    let complete = fixture.add_release("complete", &[0, 1]).await;
    let short = fixture.add_release("short", &[0]).await;
    let disputed = fixture.add_release("disputed", &[0, 1]).await;
    disputed.attach_vote(DISSENTER, 2).await;

    fixture.origin().add_fault(Fault::new(FaultAction::Hang));
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);

    assert_eq!(fixture.decide(&complete).await.unwrap(), Approved);
    assert!(fixture.decide(&short).await.unwrap_err().is_outage());
    assert!(fixture.request_tag("typo").await.err().unwrap().is_outage());

    // Only a read that skips the origin can still miss its votes.
    fixture.origin().clear_faults();
    assert!(fixture.decide(&short).await.unwrap_err().is_outage());

    fixture.cache.probe_silent_registries(&fixture.rules).await;
    assert_eq!(fixture.decide(&disputed).await.unwrap(), Refused);
    assert_eq!(fixture.decide(&short).await.unwrap(), Approved);
    assert!(fixture.request_tag("typo").await.err().unwrap().is_not_found());
}

#[tokio::test]
async fn only_a_status_ends_the_silence_and_a_denial_is_no_outage() {
    let fixture = MirroredRegistry::start_behind_firewall().await;
    fixture.cache.probe_silent_registries(&fixture.rules).await;

    fixture.origin().clear_faults();
    let before = fixture.add_release("before", &[0, 1]).await;
    let after = fixture.add_release("after", &[0, 1]).await;
    fixture.origin().add_fault(Fault::status(403));
    assert_eq!(fixture.decide(&before).await.unwrap(), Approved);

    fixture.cache.probe_silent_registries(&fixture.rules).await;
    assert!(!fixture.decide(&after).await.unwrap_err().is_outage());
}

#[tokio::test]
async fn a_silence_that_no_probe_confirms_is_forgotten() {
    let fixture = MirroredRegistry::start_behind_firewall().await;
    fixture.origin().clear_faults();
    fixture.release.attach_vote(DISSENTER, 2).await;

    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);
}

#[tokio::test]
async fn one_silent_repository_does_not_keep_its_registry_unread() {
    let fixture = MirroredRegistry::start_behind_firewall().await;
    fixture.origin().clear_faults();
    fixture.origin().add_fault(Fault::new(FaultAction::Reset).path("/v2/acme/app/"));
    let short = fixture.add_release("short", &[0]).await;
    assert!(fixture.decide(&short).await.is_err());

    for _ in 0..2 {
        fixture.cache.probe_silent_registries(&fixture.rules).await;
    }
    assert_eq!(fixture.decide(&short).await.unwrap(), Approved);
}

#[tokio::test]
async fn new_rules_do_not_probe_the_repositories_of_old_rules() {
    let fixture = MirroredRegistry::start_behind_firewall().await;
    fixture.cache.probe_silent_registries(&fixture.release.generation_with(&[0, 1])).await;
    assert_eq!(fixture.origin().requests().len(), 0);
}

#[tokio::test]
async fn a_mistyped_tag_does_not_stop_the_reads_of_its_repository() {
    let fixture = MirroredRegistry::start().await;
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);
    fixture.release.attach_vote(DISSENTER, 2).await;
    skip_time(APPROVAL_MAX_AGE);

    fixture.mirror.add_fault(Fault::status(503));
    assert!(fixture.request_tag("typo").await.err().unwrap().is_outage());
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);
}

#[tokio::test]
async fn a_silent_mirror_is_skipped_until_it_answers_a_probe() {
    let fixture = MirroredRegistry::start().await;
    let second = fixture.add_release("second", &[0, 1]).await;
    let disputed = fixture.add_release("disputed", &[0, 1]).await;
    disputed.attach_vote_at(&fixture.mirror.host(), DISSENTER, 2).await;
    fixture.mirror.add_fault(Fault::new(FaultAction::Hang));
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);

    fixture.mirror.clear_faults();
    fixture.mirror.clear_requests();
    assert_eq!(fixture.decide(&second).await.unwrap(), Approved);
    assert_eq!(fixture.mirror.requests().len(), 0);

    fixture.cache.probe_silent_registries(&fixture.rules).await;
    assert_eq!(fixture.decide(&disputed).await.unwrap(), Refused);
}

#[tokio::test]
async fn a_silent_repository_in_names_is_skipped_until_it_answers_a_probe() {
    let first = VotedImageFixture::start().await;
    let second = first.add_release("acme/app", "second").await;
    let disputed = first.add_release("acme/app", "disputed").await;
    let other = quorate_bed::Registry::start(RegistryOptions::default());
    build_image("disputed").push(&other.host(), "acme/app", "disputed").unwrap();
    disputed.attach_vote_at(&other.host(), DISSENTER, 2).await;

    let rule = format!(
        "[[image]]\nrepository = '{0}'\nnames = ['{0}', '{1}/acme/app']\nplatforms = ['linux/amd64']\nquorum = 2",
        first.image.repository,
        other.host()
    );
    let rules = RulesGeneration::new(first.rules_with(&[0, 1, 2], &rule));
    let cache = first.open_cache();
    other.add_fault(Fault::new(FaultAction::Reset));
    assert_eq!(first.decide(&cache, &rules).await.unwrap(), Approved);

    other.clear_faults();
    other.clear_requests();
    assert_eq!(second.decide(&cache, &rules).await.unwrap(), Approved);
    assert_eq!(other.requests().len(), 0);

    cache.probe_silent_registries(&rules).await;
    assert_eq!(disputed.decide(&cache, &rules).await.unwrap(), Refused);
}

#[tokio::test]
async fn the_refresh_finds_the_dissent_at_a_slow_origin_for_which_no_pod_waits() {
    // The dissent takes at least two requests in a row.
    let delay = Duration::from_millis(2_600);
    for attempt in 1..=ATTEMPTS_WITH_STALLS {
        let fixture = MirroredRegistry::start().await;
        let begun = std::time::Instant::now();
        let before = (fixture.decide(&fixture.release).await.unwrap(), fixture.refresh_if_due().await);

        fixture.release.attach_vote(DISSENTER, 2).await;
        fixture.origin().add_fault(Fault::new(FaultAction::Delay(delay)));
        skip_time(APPROVAL_MAX_AGE);
        let while_slow = (fixture.decide(&fixture.release).await.unwrap(), fixture.refresh_if_due().await);

        let is_due_again = fixture.refresh_if_due().await;
        fixture.origin().clear_faults();
        fixture.origin().add_fault(Fault::status(501));
        let after = (fixture.decide(&fixture.release).await.unwrap(), is_due_again);

        let outcomes = [before, while_slow, after];
        if outcomes == [(Approved, false), (Approved, true), (Refused, false)] {
            return;
        }
        assert!(
            attempt < ATTEMPTS_WITH_STALLS && has_stalled(fixture.origin(), delay, begun),
            "attempt {attempt}: {outcomes:?}"
        );
    }
}

#[tokio::test]
async fn the_origin_is_asked_when_a_mirror_has_used_its_time_for_the_image() {
    let fixture = MirroredRegistry::start().await;
    fixture.release.attach_vote(DISSENTER, 2).await;

    // No request takes five seconds, but the index, the manifest and the configuration follow each other.
    fixture.mirror.add_fault(Fault::new(FaultAction::Delay(Duration::from_secs(4))));
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);

    // With a limit for each step, the origin would only be asked after the mirror has returned the manifest.
    let manifest = fixture.release.child.digest.to_string();
    let find_request = |registry: &quorate_bed::Registry| {
        registry
            .requests()
            .into_iter()
            .rfind(|request| request.path.ends_with(&format!("/manifests/{manifest}")))
    };
    let in_mirror = find_request(&fixture.mirror).unwrap();
    let at_origin = find_request(fixture.origin()).unwrap();
    assert_eq!(at_origin.method, "GET");
    assert!(in_mirror.method != "GET" || in_mirror.ended.is_none_or(|end| at_origin.started < end));
}

#[tokio::test]
async fn the_read_of_a_slow_mirror_continues_while_its_origin_hangs() {
    let fixture = MirroredRegistry::start().await;
    let index = format!("/manifests/{}", fixture.release.digest());
    let first_attempt = quorate_bed::Gate::default();
    let at_origin = quorate_bed::Gate::default();
    fixture.mirror.add_fault(first_attempt.fault().path(&index).times(1));
    fixture.mirror.add_fault(Fault::status(501).path(&index));
    fixture.origin().add_fault(at_origin.fault().path(&index));
    fixture.origin().add_fault(Fault::status(501));

    let answer_late = async {
        while !at_origin.is_reached() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        first_attempt.open();
    };
    let (outcome, ()) = tokio::join!(fixture.decide(&fixture.release), answer_late);
    assert_eq!(outcome.unwrap(), Approved);
}

#[tokio::test]
async fn a_tag_that_hangs_does_not_silence_the_origin() {
    let fixture = MirroredRegistry::start().await;
    fixture.release.attach_vote(DISSENTER, 2).await;
    fixture.origin().add_fault(Fault::new(FaultAction::Hang).path("/manifests/hanging"));

    let name = fixture.release.image.repository.at_tag("hanging".parse().unwrap()).into();
    let request = Requester::new(Caller::ApiServer, "hostile", Duration::from_secs(8));
    assert!(fixture.cache.get_or_fetch_votes(&fixture.rules, &name, request).await.is_err());
    assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Refused);
}

#[tokio::test]
async fn a_refresh_renews_kept_votes_if_its_time_ends_at_the_origin() {
    let fixture = MirroredRegistry::start().await;
    let MirroredRegistry { release, cache, rules, .. } = &fixture;
    assert_eq!(fixture.decide(release).await.unwrap(), Approved);
    let first_read = cache.folder.last_read(&release.image);

    fixture.origin().add_fault(Fault::new(FaultAction::Hang));
    skip_time(rules.rules.refresh_period());
    let image = cache.refresh_votes(rules, &release.image.clone().into(), Duration::from_secs(5)).await;

    let ReadOutcome::Votes(image) = image.unwrap() else { panic!("nothing is exempt") };
    assert_eq!(image.source.completeness, ReadCompleteness::WithoutOrigin);
    assert!(cache.folder.last_read(&release.image) > first_read);
}

#[tokio::test]
async fn the_second_attempt_of_a_late_mirror_decides_instead_of_kept_votes() {
    for (result, outcome) in [(1, Approved), (2, Refused)] {
        let fixture = MirroredRegistry::start().await;
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);
        fixture.release.attach_vote_at(&fixture.mirror.host(), DISSENTER, result).await;

        fixture.mirror.add_fault(Fault::new(FaultAction::Hang).times(1));
        fixture.origin().add_fault(Fault::status(501));
        skip_time(APPROVAL_MAX_AGE);
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), outcome);
    }
}

#[tokio::test]
async fn only_a_failing_status_beside_a_working_registry_holds_up_the_queue() {
    let silence = Fault::new(FaultAction::Reset);
    for (is_at_origin, fault, holds_up) in [
        (true, silence.clone(), false),
        (false, silence, false),
        (false, Fault::manifest_unknown(), false),
        (true, Fault::status(503), true),
        (true, Fault::status(429), true),
        (false, Fault::status(503), true),
        (false, Fault::status(429), true),
    ] {
        let fixture = MirroredRegistry::start().await;
        assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);
        let registry = if is_at_origin { fixture.origin() } else { &fixture.mirror };
        registry.add_fault(fault.clone());

        // The first read finds a silence, and the second read skips that registry.
        for _ in 0..2 {
            skip_time(APPROVAL_MAX_AGE);
            let since = clock::monotonic_now();
            assert_eq!(fixture.decide(&fixture.release).await.unwrap(), Approved);

            let state = fixture.cache.state_of(&fixture.rules.rules, &fixture.release.image.repository);
            assert_eq!(
                state.turns.measure_reads(since, None).has_kept_failed,
                holds_up,
                "{is_at_origin} {fault:?}"
            );
        }
    }
}

#[tokio::test]
async fn each_pod_starts_at_once_if_only_the_mirror_or_its_origin_fails() {
    /// The time of the webhook for a request of the API server.
    const TIME_LIMIT: Duration = Duration::from_millis(8_750);
    let throttled = quorate_bed::CannedResponse::status(429).header("Retry-After", "2");

    let fixture = MirroredRegistry::start().await;
    let (origin, mirror) = (fixture.origin().host(), fixture.mirror.host());
    let mut releases = Vec::new();
    for number in 0..30 {
        releases.push(fixture.add_release(&format!("app{number}"), &[0, 1]).await);
    }
    let expected: Vec<_> = releases.iter().map(|release| AdmissionDecision::Met(release.digest())).collect();
    let originals: Vec<_> = releases.iter().map(|release| release.image.to_string()).collect();

    // The cluster can also name the copies, whose rules list the originals in `names`.
    let copies: Vec<_> = originals.iter().map(|image| image.replace(&origin, &mirror)).collect();
    let to_rule = |release: &VotedImageFixture| {
        let original = &release.image.repository;
        let copy = format!("{mirror}/{}", original.path());
        format!(
            "[[image]]\nrepository = '{copy}'\nnames = ['{original}']\nplatforms = ['linux/amd64']\nquorum = 2\n"
        )
    };
    let rules_of_copies = releases.iter().map(to_rule).collect::<Vec<_>>().concat();
    let start_replica = || {
        let mut rules = fixture.release.rules_with(&[0, 1, 2], &rules_of_copies);
        rules.cluster.clone_from(&fixture.rules.rules.cluster);
        let client = Registry::new(RegistryClientOptions::default()).unwrap();
        AdmissionGuard::new(rules, client, VoteFolder::open(fixture.release.folder.path()).unwrap())
    };

    let replica = start_replica();
    for (image, answer) in originals.iter().chain(&copies).zip(expected.iter().cycle()) {
        assert_eq!(start_pod(&replica, image, READ_TIMEOUT).await, *answer);
    }

    for (registry, images) in
        [(fixture.origin(), &originals), (&fixture.mirror, &originals), (fixture.origin(), &copies)]
    {
        for fault in [Fault::status(503), Fault::new(FaultAction::Status(throttled.clone()))] {
            registry.add_fault(fault.clone());
            let replica = start_replica();
            let answers = join_all(images.iter().map(|image| start_pod(&replica, image, TIME_LIMIT))).await;
            assert_eq!(answers, expected, "{} {fault:?}", registry.host());
            registry.clear_faults();
        }
    }
}
