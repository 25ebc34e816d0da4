//! The state of a registry, and the approvals that need no votes in memory.

use futures_util::future::join;
use quorate_bed::CannedResponse;
use quorate_clients::registry::{RegistryError, RequestLine};

use super::*;
use crate::vote_cache::memory::TAG_MAX_AGE;
use crate::vote_cache::read_turns::{MAX_CONCURRENT_READS, ReadTurn};
use crate::vote_cache::registry_state::UnansweredWait;

/// A request that gives up. Nothing else can end its wait, so the result does not depend on the load.
const SHORT_WAIT: Duration = Duration::from_millis(200);

/// Three repositories of one registry, whose approvals in `cache` have expired.
struct ThreeServices {
    services: [VotedImageFixture; 3],
    cache: Arc<VoteCache>,
    rules: Arc<RulesGeneration>,
}

impl ThreeServices {
    async fn start() -> Self {
        let first = VotedImageFixture::start().await;
        let second = first.add_release("acme/second", "second").await;
        let third = first.add_release("acme/third", "third").await;
        let cache = first.open_cache();
        let rules = first.generation_with(&[0, 1, 2]);

        let fixture = Self { services: [first, second, third], cache, rules };
        for service in 0..3 {
            assert_eq!(fixture.decide(service).await, Approved);
        }
        skip_time(APPROVAL_MAX_AGE);
        fixture
    }

    fn registry(&self) -> &quorate_bed::Registry {
        &self.services[0].registry
    }

    fn state(&self) -> Arc<RegistryState> {
        self.cache.state_of(&self.rules.rules, &self.services[0].image.repository)
    }

    fn list_outages(&self) -> [bool; 3] {
        self.services
            .each_ref()
            .map(|service| self.cache.find_outage(&self.rules.rules, &service.image.repository).is_some())
    }

    async fn decide(&self, service: usize) -> CacheOutcome {
        self.services[service].decide(&self.cache, &self.rules).await.unwrap()
    }

    /// A request of the namespace `shop` that gives up, after the clock has advanced by `waited`.
    async fn wait_for(
        &self,
        name: &ImageName,
        caller: Caller,
        waited: Duration,
    ) -> Result<ImageVotes, Arc<Error>> {
        let request =
            self.cache.get_or_fetch_votes(&self.rules, name, Requester::new(caller, "shop", SHORT_WAIT));
        join(request, async { skip_time(waited) }).await.0
    }

    async fn give_up_on(&self, service: usize) -> Result<ImageVotes, Arc<Error>> {
        self.wait_for(&self.name_of(service), Caller::ApiServer, Caller::ApiServer.down_after(false)).await
    }

    fn name_of(&self, service: usize) -> ImageName {
        self.services[service].image.clone().into()
    }

    /// Takes all turns that a namespace can get for one kind of name, as reads that hang would.
    fn take_turns(&self, namespace: &str, kind: NameKind) -> Vec<ReadTurn> {
        let state = self.state();
        std::iter::from_fn(|| state.turns.wait_for_turn(namespace, kind).now_or_never()).collect()
    }

    /// Lets the registry answer a request, so that it is not silent.
    async fn refresh(&self, service: usize) {
        self.cache.refresh_votes(&self.rules, &self.name_of(service), READ_TIMEOUT).await.unwrap();
    }
}

#[tokio::test]
async fn after_one_timeout_kept_votes_answer_at_once_until_a_probe_succeeds() {
    let fixture = ThreeServices::start().await;
    fixture.registry().add_fault(Fault::new(FaultAction::Hang));
    assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());

    for service in 0..3 {
        let answer = fixture.decide(service).now_or_never();
        assert_eq!(answer, Some(ApprovedInOutage));
    }

    fixture.registry().clear_faults();
    fixture.cache.probe_registries(&fixture.rules).await;
    assert_eq!(fixture.list_outages(), [false; 3]);
}

#[tokio::test]
async fn status_401_403_and_404_affect_only_their_repository() {
    let fixture = ThreeServices::start().await;
    fixture.services[1].attach_vote(2, 2).await;

    for response in
        [CannedResponse::status(401), CannedResponse::status(403), CannedResponse::proxy_not_found()]
    {
        fixture.registry().add_fault(Fault::new(FaultAction::Status(response)).path("/v2/acme/app/"));
        assert_eq!([fixture.decide(0).await, fixture.decide(1).await], [ApprovedInOutage, Refused]);
        finish_follow_ups(&fixture.cache).await;
        fixture.registry().clear_faults();
        skip_time(REFUSAL_MAX_AGE);
    }
    assert_eq!(fixture.decide(0).await, Approved);
}

#[tokio::test]
async fn status_429_and_5xx_affect_only_their_repository() {
    // The client waits to repeat the second request, so the request of the Pod runs out of time.
    for response in [CannedResponse::status(501), CannedResponse::status(429).header("Retry-After", "20")] {
        let fixture = ThreeServices::start().await;
        fixture.registry().clear_requests();
        fixture.registry().add_fault(Fault::new(FaultAction::Status(response)).path("/v2/acme/app/"));

        let repository = &fixture.services[0].image.repository;
        let find_last_answer = || fixture.cache.find_last_answer(&fixture.rules.rules, repository);
        let before = find_last_answer();
        fixture.cache.read_in_background(&fixture.rules, &fixture.name_of(0));
        while find_last_answer() == before {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }

        assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());
        assert_eq!(fixture.list_outages(), [true, false, false]);
        assert_eq!(fixture.decide(1).await, Approved);
    }
}

#[tokio::test]
async fn no_request_waits_for_a_registry_that_hangs_and_any_answer_ends_that() {
    let fixture = ThreeServices::start().await;
    let unknown = fixture.services[0].add_release("acme/app", "unknown").await;
    let known = &fixture.services[0];
    for digest in [known.digest(), known.child.digest, known.config_digest] {
        fixture.registry().add_fault(Fault::new(FaultAction::Hang).path(&digest.to_string()));
    }
    fixture.give_up_on(0).await.unwrap();
    assert_eq!(fixture.list_outages(), [true; 3]);

    let answer = futures_util::FutureExt::now_or_never(unknown.decide(&fixture.cache, &fixture.rules));
    assert!(answer.unwrap().is_err());

    let read = fixture.rules.lock_memory().pending_reads[&ImageName::from(unknown.image.clone())].clone();
    read.wait_until(Instant::now() + READ_TIMEOUT).await.unwrap().unwrap();
    assert_eq!(fixture.list_outages(), [false; 3]);
    assert_eq!(unknown.decide(&fixture.cache, &fixture.rules).await.unwrap(), Approved);
}

#[test]
fn one_repository_that_hangs_takes_its_registry_down_only_once() {
    let state = RegistryState::default();
    let [broken, healthy] =
        ["r.test/broken:1", "r.test/healthy:1"].map(|name| name.parse::<ImageName>().unwrap());
    let cause = Arc::new(Error::from(RegistryError::Timeout {
        request_line: RequestLine {
            method: "GET".into(),
            url: "".into(),
            host: "r.test".into(),
            redirect_origin: None,
        },
        whole_run: false,
    }));
    let list_outages = |last_answer| {
        [&broken, &healthy]
            .map(|name| state.find_outage(&name.reference.repository, || last_answer).is_some())
    };

    state.record_result(&broken, NameKind::Kept, Some(&cause), false);
    assert_eq!(list_outages(None), [true, true]);

    let last_answer = Some(clock::monotonic_now());
    assert_eq!(list_outages(last_answer), [false, false]);

    skip_time(Duration::from_secs(1));
    state.record_result(&broken, NameKind::Kept, Some(&cause), false);
    assert_eq!(list_outages(last_answer), [true, false]);
}

#[tokio::test]
async fn only_the_duration_of_a_read_makes_an_outage() {
    for caller in [Caller::ApiServer, Caller::Gatekeeper] {
        let fixture = ThreeServices::start().await;
        fixture.registry().add_fault(Fault::new(FaultAction::Hang));
        let name = fixture.name_of(0);

        let start = clock::monotonic_now();
        let early =
            fixture.cache.get_or_fetch_votes(&fixture.rules, &name, Requester::new(caller, "", SHORT_WAIT));
        let is_bridged = early.await.is_ok() || fixture.list_outages() != [false; 3];
        assert!(!is_bridged || clock::age_of(start) >= caller.down_after(false));

        // The next request joins the same read.
        let late = fixture.wait_for(&name, caller, caller.down_after(false)).await;
        assert!(late.unwrap().access_failure.is_some());
    }
}

#[tokio::test]
async fn kept_votes_decide_after_three_failed_attempts_and_not_before() {
    for (failures, outcome) in [(2, Approved), (3, ApprovedInOutage)] {
        let fixture = ThreeServices::start().await;
        let index = format!("/manifests/{}", fixture.services[0].digest());
        fixture.registry().add_fault(Fault::status(503).path(&index).times(failures));
        assert_eq!(fixture.decide(0).await, outcome);
    }
}

#[tokio::test]
async fn a_flood_of_requests_is_no_outage() {
    let fixture = ThreeServices::start().await;
    let name = fixture.name_of(0);
    let hour = Duration::from_secs(3_600);
    let since = clock::monotonic_now();
    skip_time(hour);

    let _young_reads = fixture.take_turns("shop", NameKind::Kept);
    let wait = UnansweredWait {
        name: &name,
        kind: NameKind::Kept,
        mirror: None,
        since,
        read_start: None,
        down_after: hour,
    };
    assert!(!is_access_failure(&fixture.state().record_timeout(&wait, None)));
    assert_eq!(fixture.list_outages(), [false; 3]);
}

#[tokio::test]
async fn new_names_that_hang_keep_no_turn_from_a_kept_name() {
    let fixture = ThreeServices::start().await;
    fixture.services[0].attach_vote(2, 2).await;
    let hanging = ["shop", ""].map(|namespace| fixture.take_turns(namespace, NameKind::New));
    assert_eq!(hanging.each_ref().map(Vec::len), [2, 4]);

    let name = fixture.name_of(0);
    let votes =
        fixture.cache.get_or_fetch_votes(&fixture.rules, &name, patient_request("shop")).await.unwrap();
    assert!(votes.access_failure.is_none() && !votes.image.is_approved_as(&fixture.rules.rules, &name));
}

#[tokio::test]
async fn a_new_name_that_fails_is_no_outage_of_its_repository() {
    let fixture = ThreeServices::start().await;
    fixture.services[0].attach_vote(2, 2).await;
    fixture.registry().add_fault(Fault::status(501).path("/manifests/odd"));

    let name = fixture.services[0].image.repository.at_tag("odd".parse().unwrap()).into();
    assert!(fixture.cache.get_or_fetch_votes(&fixture.rules, &name, patient_request("shop")).await.is_err());
    assert_eq!(fixture.decide(0).await, Refused);
}

#[tokio::test]
async fn a_request_never_waits_in_the_queue_of_another_namespace() {
    let fixture = ThreeServices::start().await;
    let _hanging = fixture.take_turns("hostile", NameKind::Kept);
    let name = fixture.name_of(0);
    let request =
        |namespace| fixture.cache.get_or_fetch_votes(&fixture.rules, &name, patient_request(namespace));

    // The first request stays in its queue, until it can share the read of the second.
    let (first, second) = join(request("hostile"), request("shop")).await;
    assert!(first.unwrap().access_failure.is_none() && second.unwrap().access_failure.is_none());
}

#[tokio::test]
async fn a_request_that_ends_in_a_queue_leaves_no_read() {
    let fixture = ThreeServices::start().await;
    let hanging = fixture.take_turns("shop", NameKind::New);
    let name = fixture.services[0].image.repository.at_tag("queued".parse().unwrap()).into();
    assert!(fixture.wait_for(&name, Caller::ApiServer, Duration::ZERO).await.is_err());

    drop(hanging);
    assert_eq!(fixture.take_turns("shop", NameKind::New).len(), 2);
    assert!(fixture.rules.lock_memory().pending_reads.is_empty());
}

#[tokio::test]
async fn kept_votes_answer_only_once_beside_a_hanging_read() {
    let fixture = ThreeServices::start().await;
    fixture.services[0].attach_vote(2, 2).await;
    let _hanging = fixture.take_turns("shop", NameKind::Kept);
    fixture.refresh(1).await;

    let name = fixture.name_of(0);
    assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());
    let next =
        fixture.cache.get_or_fetch_votes(&fixture.rules, &name, patient_request("shop")).await.unwrap();
    assert!(next.access_failure.is_none() && !next.image.is_approved_as(&fixture.rules.rules, &name));
}

#[tokio::test]
async fn each_answer_in_a_known_outage_is_followed_by_a_read_although_all_turns_are_taken() {
    for has_recent_approval in [false, true] {
        let fixture = ThreeServices::start().await;
        let ThreeServices { cache, rules, services: [service, ..] } = &fixture;
        let pinned =
            ["a", "b", "c"].map(|tag| ImageName { pinned_tag: tag.parse().ok(), ..fixture.name_of(0) });
        let request =
            async |name| cache.get_or_fetch_votes(rules, name, patient_request("shop")).await.unwrap();

        fixture.registry().add_fault(Fault::status(501));
        for name in &pinned {
            request(name).await;
        }
        finish_follow_ups(cache).await;
        fixture.registry().clear_faults();
        service.attach_vote(2, 2).await;
        fixture.registry().clear_requests();

        let _hanging = fixture.take_turns("", NameKind::Kept);
        for name in &pinned {
            let failure = if has_recent_approval {
                cache.find_recent_approval(rules, name, "shop").unwrap().1
            } else {
                request(name).await.access_failure
            };
            assert!(failure.is_some());
        }

        finish_follow_ups(cache).await;
        assert_eq!(fixture.decide(0).now_or_never(), Some(Refused));
        let lists = fixture.registry().requests().into_iter().map(|request| request.path);
        let votes = format!("/referrers/{}", service.child.digest);
        assert_eq!(lists.filter(|path| path.contains(&votes)).count(), 1, "pinned tags share a read");
    }
}

#[tokio::test]
async fn a_follow_up_read_uses_the_rules_at_its_start() {
    let fixture = ThreeServices::start().await;
    let [service, ..] = &fixture.services;
    service.attach_vote(2, 2).await;

    // Only the new rules know the builder with the dissent.
    let old = service.generation_with(&[0, 1]);
    let new = old.begin_next(service.rules_with(&[0, 1, 2], ""));
    fixture.cache.queue_follow_up(&old, &fixture.name_of(0), "shop");
    finish_follow_ups(&fixture.cache).await;
    assert_eq!(service.decide(&fixture.cache, &new).now_or_never().unwrap().unwrap(), Refused);

    let other_registry = VotedImageFixture::start().await;
    new.begin_next(other_registry.rules_with(&[0, 1], ""));
    fixture.registry().clear_requests();
    fixture.cache.queue_follow_up(&old, &fixture.name_of(1), "shop");
    finish_follow_ups(&fixture.cache).await;
    assert_eq!(fixture.registry().requests().len(), 0);
}

#[test]
fn only_a_kept_name_in_the_turns_of_requests_holds_up_a_request() {
    let state = RegistryState::default();
    let is_held_up_by = |turn: ReadTurn| {
        let since = clock::monotonic_now();
        turn.record_access_failure();
        let reads = state.turns.measure_reads(since, None);
        (reads.has_kept_failed, reads.longest_kept.is_some())
    };
    let take_turn = |kind| state.turns.wait_for_turn("shop", kind).now_or_never().unwrap();

    assert_eq!(is_held_up_by(state.turns.begin_follow_up()), (false, false));
    assert_eq!(is_held_up_by(take_turn(NameKind::New)), (false, false));
    assert_eq!(is_held_up_by(take_turn(NameKind::Kept)), (true, true));

    skip_time(Duration::from_secs(1));
    assert!(!state.turns.measure_reads(clock::monotonic_now(), None).has_kept_failed);
}

#[tokio::test]
async fn a_queue_behind_hanging_reads_is_an_outage_of_only_that_registry() {
    let fixture = ThreeServices::start().await;
    let hanging = fixture.take_turns("", NameKind::Kept);
    assert_eq!(hanging.len(), MAX_CONCURRENT_READS);
    assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());

    let other = VotedImageFixture::start().await;
    assert_eq!(other.decide(&fixture.cache, &other.generation_with(&[0, 1])).await.unwrap(), Approved);
}

#[tokio::test]
async fn a_closed_repository_for_votes_hides_no_dissent_in_another() {
    let fixture = VotedImageFixture::start().await;
    let votes_from = vec![format!("{}/builder", fixture.registry.host()).parse().unwrap()];
    let rules = RulesGeneration::new(AdmissionRules { votes_from, ..fixture.rules_with(&[0, 1, 2], "") });
    let cache = fixture.open_cache();
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);

    fixture.registry.add_fault(Fault::status(403).path("/v2/builder/"));
    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), ApprovedInOutage);
    finish_follow_ups(&cache).await;
    fixture.attach_vote(2, 2).await;
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), RefusedInOutage);
}

#[tokio::test]
async fn a_known_tag_downloads_no_manifest() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let rules = fixture.generation_with(&[0, 1]);
    let tag = "latest".parse().unwrap();
    let name = ImageName::from(fixture.image.repository.at_tag(Clone::clone(&tag)));
    let request = async || cache.get_or_fetch_votes(&rules, &name, patient_request("")).await.unwrap();
    request().await;
    cache.keep_tag(&rules.rules, &tag, &fixture.image, clock::now()).await;

    fixture.registry.clear_requests();
    skip_time(TAG_MAX_AGE);
    request().await;
    assert_eq!(fixture.registry.requests().len(), 1);

    rules.lock_memory().evict_all_votes();
    skip_time(TAG_MAX_AGE);
    request().await;
    assert_eq!(fixture.registry.requests().len(), 2);

    skip_time(APPROVAL_MAX_AGE);
    request().await;
    let requests = fixture.registry.requests();
    assert!(requests.iter().any(|request| request.path.contains("/referrers/")));
    assert!(!requests.iter().any(|request| request.method == "GET" && request.path.contains("/manifests/")));
}

#[tokio::test]
async fn a_recent_approval_ends_with_its_votes_its_name_and_its_time() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let rules = fixture.generation_with(&[0, 1, 2]);
    let name = ImageName::from(fixture.image.clone());
    let is_recent = |name: &ImageName| cache.find_recent_approval(&rules, name, "shop").is_some();

    fixture.decide(&cache, &rules).await.unwrap();
    assert!(is_recent(&name));
    assert!(!is_recent(&ImageName { pinned_tag: Some("9.9.9".parse().unwrap()), ..name.clone() }));
    assert!(cache.find_recent_approval(&fixture.generation_with(&[0, 2]), &name, "shop").is_none());
    skip_time(APPROVAL_MAX_AGE);
    assert!(!is_recent(&name));

    fixture.decide(&cache, &rules).await.unwrap();
    assert!(is_recent(&name));
    let disputed = fixture.votes_of_other_replica([fixture.sign_vote(2, 2, 1)]).await;
    import_replica_votes(&cache.folder, &rules.rules, disputed).unwrap();
    assert!(!is_recent(&name));
}

#[tokio::test]
async fn a_recent_approval_does_not_outlast_a_waiver() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let end = clock::now() + SignedDuration::from_mins(4);
    fixture.attach_vote(2, 2).await;
    let dissent = Digest::of(&fixture.build_statement(2, 2, 1));
    let waiver = format!("[[waive]]\nstatement = '{dissent}'\nreason = 'a broken disk'\nuntil = {end:.0}\n");
    let rules = RulesGeneration::new(fixture.rules_with(&[0, 1, 2], &waiver));

    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);
    assert!(cache.find_recent_approval(&rules, &fixture.image.clone().into(), "shop").is_none());
    skip_time(Duration::from_secs(250));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Refused);
}
