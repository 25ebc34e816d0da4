//! The state of a registry, and the approvals that need no votes in memory.

use std::future::pending;

use quorate_bed::CannedResponse;
use quorate_clients::registry::{RegistryError, RequestLine};

use super::*;
use crate::vote_cache::memory::TAG_MAX_AGE;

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
        self.cache.state_of(&self.services[0].image.repository)
    }

    fn list_outages(&self) -> [bool; 3] {
        self.services
            .each_ref()
            .map(|service| self.cache.find_outage(&self.rules.rules, &service.image.repository).is_some())
    }

    async fn decide(&self, service: usize) -> CacheOutcome {
        self.services[service].decide(&self.cache, &self.rules).await.unwrap()
    }

    async fn give_up_on(&self, service: usize) -> Result<ImageVotes, Arc<Error>> {
        let name = self.services[service].image.clone().into();
        self.cache.get_or_fetch_votes(&self.rules, &name, "shop", Instant::now() + SHORT_WAIT).await
    }
}

#[tokio::test]
async fn after_one_timeout_kept_votes_answer_at_once_until_a_probe_succeeds() {
    let fixture = ThreeServices::start().await;
    fixture.registry().add_fault(Fault::new(FaultAction::Hang));
    assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());

    for service in 0..3 {
        let answer = futures_util::FutureExt::now_or_never(fixture.decide(service));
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
        fixture.cache.refresh_in_background(&fixture.rules, &fixture.services[0].image.clone().into());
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
        asked: RequestLine { method: "GET".into(), url: "".into(), host: "r.test".into() },
        whole_run: false,
    }));
    let list_outages = |last_answer| {
        [&broken, &healthy]
            .map(|name| state.find_outage(&name.reference.repository, || last_answer).is_some())
    };

    state.record_result(&broken, Some(&cause), false);
    assert_eq!(list_outages(None), [true, true]);

    let last_answer = Some(clock::monotonic_now());
    assert_eq!(list_outages(last_answer), [false, false]);

    skip_time(Duration::from_secs(1));
    state.record_result(&broken, Some(&cause), false);
    assert_eq!(list_outages(last_answer), [true, false]);
}

#[tokio::test]
async fn a_flood_of_requests_is_no_outage() {
    let fixture = ThreeServices::start().await;
    let state = RegistryState::default();
    let name = ImageName::from(fixture.services[0].image.clone());
    let waited = Duration::from_secs(3_600);

    state.run_in_turn("", async {}).await;
    assert!(!is_access_failure(&state.record_timeout(&name, None, waited, None)));
    assert!(state.find_outage(&name.reference.repository, || None).is_none());
}

#[tokio::test]
async fn a_queue_behind_hanging_reads_is_an_outage_of_only_that_registry() {
    let fixture = ThreeServices::start().await;
    for _ in 0..MAX_CONCURRENT_READS {
        let state = fixture.state();
        tokio::spawn(async move { state.run_in_turn("", pending::<()>()).await });
    }
    tokio::task::yield_now().await;
    assert!(fixture.give_up_on(0).await.unwrap().access_failure.is_some());

    let other = VotedImageFixture::start().await;
    assert_eq!(other.decide(&fixture.cache, &other.generation_with(&[0, 1])).await.unwrap(), Approved);
}

#[tokio::test]
async fn a_closed_repository_for_votes_hides_no_dissent_in_another() {
    let fixture = VotedImageFixture::start().await;
    let evidence_from = vec![format!("{}/builder", fixture.registry.host()).parse().unwrap()];
    let rules = RulesGeneration::new(AdmissionRules { evidence_from, ..fixture.rules_with(&[0, 1, 2], "") });
    let cache = fixture.open_cache();
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);

    fixture.registry.add_fault(Fault::status(403).path("/v2/builder/"));
    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), ApprovedInOutage);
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
    let request =
        async || cache.get_or_fetch_votes(&rules, &name, "", Instant::now() + READ_TIMEOUT).await.unwrap();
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
    let is_recent = |name: &ImageName| cache.find_recent_approval(&rules, name).is_some();

    fixture.decide(&cache, &rules).await.unwrap();
    assert!(is_recent(&name));
    assert!(!is_recent(&ImageName { pinned_tag: Some("9.9.9".parse().unwrap()), ..name.clone() }));
    assert!(cache.find_recent_approval(&fixture.generation_with(&[0, 2]), &name).is_none());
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
    assert!(cache.find_recent_approval(&rules, &fixture.image.clone().into()).is_none());
    skip_time(Duration::from_secs(250));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Refused);
}
