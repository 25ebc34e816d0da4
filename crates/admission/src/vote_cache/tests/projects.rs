//! Two projects in one registry.

use quorate_bed::Gate;
use quorate_cluster::{AdmissionDecision, ByProject, ClusterSettings};

use super::drained_node::start_pod;
use super::*;
use crate::admit::AdmissionGuard;
use crate::policies::PolicySettings;

/// The projects `search`, with the repositories `acme/search/*`, and `shop`, with `acme/app`.
fn parse_cluster(fixture: &VotedImageFixture) -> ClusterSettings {
    let host = fixture.registry.host();
    let table =
        |name: &str, path: &str| format!("[[project]]\nname = '{name}'\nrepositories = ['{host}/{path}']\n");
    let file = format!("version = 1\n{}{}", table("search", "acme/search/*"), table("shop", "acme/app"));
    ClusterSettings::parse_with_projects(&file).unwrap().unwrap()
}

/// Both projects have the same policy. `change` adapts the rules of each.
fn create_rules(
    fixture: &VotedImageFixture,
    change: impl Fn(&mut AdmissionRules),
) -> ByProject<Arc<AdmissionRules>> {
    let cluster = parse_cluster(fixture);
    let PolicySettings { policy, .. } = PolicySettings::outside_projects(&cluster).unwrap();
    let others = AdmissionRules { policy, cluster: Some(cluster.clone()), ..fixture.rules_with(&[0, 1], "") };

    let create = |project: &_| {
        let mut rules = AdmissionRules {
            cluster: Some(cluster.for_project(project)),
            ..fixture.rules_with(&[0, 1, 2], "")
        };
        change(&mut rules);
        Ok::<_, ()>(Arc::new(rules))
    };
    ByProject::try_new(&cluster, Arc::new(others), create).unwrap()
}

fn start_guard(fixture: &VotedImageFixture, rules: &ByProject<Arc<AdmissionRules>>) -> Arc<AdmissionGuard> {
    let client = Registry::new(RegistryClientOptions::default()).unwrap();
    AdmissionGuard::for_projects(rules, client, VoteFolder::open(fixture.folder.path()).unwrap())
}

#[tokio::test]
async fn a_vote_repository_that_hangs_takes_no_turn_of_another_project() {
    let shop = VotedImageFixture::start().await;
    let votes = quorate_bed::Registry::start(RegistryOptions::default());
    let gate = Gate::default();
    votes.add_fault(gate.fault());
    let rules = create_rules(&shop, |rules| {
        if rules.project_name() == Some("search") {
            rules.votes_from.push(format!("{}/votes", votes.host()).parse().unwrap());
        }
    });
    let guard = start_guard(&shop, &rules);

    // These reads go on after their requests, and are all that the namespace may have in one project.
    let mut searches = Vec::new();
    for name in ["one", "two"] {
        let search = shop.add_release(&format!("acme/search/{name}"), name).await;
        let answer = start_pod(&guard, &search.image.to_string(), Duration::from_millis(200)).await;
        assert!(matches!(answer, AdmissionDecision::Undecided(_)), "{answer:?}");
        searches.push(search);
    }

    // The time is shorter than that of a request to the vote repository.
    let answer = start_pod(&guard, &shop.image.to_string(), Duration::from_secs(20)).await;
    assert_eq!(answer, AdmissionDecision::Met(shop.digest()));

    gate.open();
    let answer = start_pod(&guard, &searches[0].image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Met(searches[0].digest()));
}

/// Attaches junk that exceeds the share of a read.
async fn attach_large_junk(fixture: &VotedImageFixture, repository: &Repository) {
    let client = Registry::new(RegistryClientOptions::default()).unwrap();
    let pieces = b"01".map(|byte| vec![byte; 800_000]);
    for piece in &pieces {
        let slot = "junk".parse().unwrap();
        let annotations = annotate_bundle(BUILD_V1, None);
        client.attach_bundle(true, repository, &fixture.child, &slot, piece, annotations).await.unwrap();
    }
}

#[tokio::test]
async fn large_attachments_in_a_repository_of_names_wait_for_a_large_read() {
    let shop = VotedImageFixture::start().await;
    let own = &shop.image.repository;
    let other: Repository = format!("{}/acme/other", shop.registry.host()).parse().unwrap();
    attach_large_junk(&shop, &other).await;
    let rule = format!(
        "[[image]]\nrepository = '{own}'\nplatforms = ['linux/amd64']\nquorum = 2\nnames = ['{own}', '{other}']\n"
    );
    let rules = create_rules(&shop, |rules| rules.policy = shop.rules_with(&[0, 1, 2], &rule).policy);
    let guard = start_guard(&shop, &rules);

    // Only a read that has exceeded its share needs this turn.
    let state = guard.votes.state_of(rules.find(Some("shop")).unwrap(), own);
    let turn = state.large_read.lock().await;
    let answer = start_pod(&guard, &shop.image.to_string(), Duration::from_secs(2)).await;
    assert!(matches!(answer, AdmissionDecision::Undecided(_)), "{answer:?}");

    drop(turn);
    let answer = start_pod(&guard, &shop.image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Met(shop.digest()));
}

#[tokio::test]
async fn the_wait_for_the_large_read_of_another_project_is_no_outage() {
    let shop = VotedImageFixture::start().await;
    let search = shop.add_release("acme/search/one", "one").await;
    let small = shop.add_release("acme/search/small", "small").await;
    attach_large_junk(&search, &search.image.repository).await;
    attach_large_junk(&shop, &shop.image.repository).await;
    let rules = create_rules(&shop, |_| {});
    let answer = start_pod(&start_guard(&shop, &rules), &shop.image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Met(shop.digest()));

    // The first read of the supplier's image exceeds its share, and the second one hangs.
    shop.attach_vote(2, 2).await;
    let guard = start_guard(&shop, &rules);
    let gate = Gate::default();
    shop.registry.add_fault(gate.fault().path("/acme/search/one/referrers/").skip(1));
    while !gate.is_reached() {
        start_pod(&guard, &search.image.to_string(), Duration::from_millis(20)).await;
    }

    let state = guard.votes.state_of(rules.find(Some("shop")).unwrap(), &shop.image.repository);
    while state.large_read.try_lock().is_ok() {
        start_pod(&guard, &shop.image.to_string(), Duration::from_millis(20)).await;
    }
    skip_time(Duration::from_secs(10));
    let answer = start_pod(&guard, &shop.image.to_string(), Duration::from_millis(20)).await;
    assert!(matches!(answer, AdmissionDecision::Undecided(_)), "{answer:?}");

    let answer = start_pod(&guard, &small.image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Met(small.digest()));

    gate.open();
    let answer = start_pod(&guard, &shop.image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Refused(shop.digest()));
}

#[tokio::test]
async fn a_project_keeps_its_memory_and_its_logs_whatever_its_neighbour_changes() {
    let shop = VotedImageFixture::start().await;
    let (first, second) = (create_rules(&shop, |_| {}), create_rules(&shop, |_| {}));
    let guard = start_guard(&shop, &first);
    let search: Repository = format!("{}/acme/search/one", shop.registry.host()).parse().unwrap();
    let list_generations =
        || [&shop.image.repository, &search].map(|repository| guard.generation_for(repository));
    let [old_shop, old_search] = list_generations();

    let mixed = first.map(|old| match old.project_name() {
        name @ Some("search") => second.find(name).unwrap().clone(),
        _ => old.clone(),
    });
    guard.replace_project_rules(&mixed);
    let [new_shop, new_search] = list_generations();
    assert!(Arc::ptr_eq(&old_shop, &new_shop) && !Arc::ptr_eq(&old_search, &new_search));
    assert!(
        Arc::ptr_eq(&old_search.logs, &new_search.logs) && !Arc::ptr_eq(&new_shop.logs, &new_search.logs)
    );

    // The waiting reads of a removed project get the rules that have replaced it.
    guard.replace_project_rules(&Arc::new(shop.rules_with(&[0, 1], "")).into());
    assert!(Arc::ptr_eq(&old_search.find_newest(), &guard.generation()));
}

#[tokio::test]
async fn a_dissent_is_neither_dropped_nor_judged_without_the_roots_of_its_project() {
    let shop = VotedImageFixture::start().await;
    let approved = shop.votes_of_other_replica([]).await;
    shop.attach_vote(2, 2).await;
    let disputed = shop.votes_of_other_replica([]).await;

    let working = create_rules(&shop, |_| {});
    let without_roots = create_rules(&shop, |rules| rules.trusts = NamedTrusts::default());
    let cache = shop.open_cache();
    let import = |rules: &ByProject<Arc<AdmissionRules>>, project| {
        import_foreign_dissent(&cache.folder, rules.find(Some(project)).unwrap(), &disputed.kept)
            .map_err(|error| error.to_string())
    };

    // After an error, the store keeps the entry.
    assert_eq!(
        import(&without_roots, "shop").unwrap_err(),
        "a trusted root of the project `shop` is not loaded"
    );
    assert!(import(&working, "search").unwrap_err().ends_with("belongs to another project"));
    import(&working, "shop").unwrap();
    import_replica_votes(&cache.folder, without_roots.find(Some("shop")).unwrap(), approved).unwrap();

    shop.registry.add_fault(Fault::status(403));
    let answer = start_pod(&start_guard(&shop, &without_roots), &shop.image.to_string(), READ_TIMEOUT).await;
    assert!(matches!(answer, AdmissionDecision::Undecided(_)), "{answer:?}");
    let answer = start_pod(&start_guard(&shop, &working), &shop.image.to_string(), READ_TIMEOUT).await;
    assert_eq!(answer, AdmissionDecision::Refused(shop.digest()));
}
