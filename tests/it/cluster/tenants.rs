//! One tenant of a cluster can neither steer nor stop the webhook.

#![cfg(unix)]

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use quorate_bed::{Fault, FaultAction, Gate};
use quorate_support::hostile_tenant::{
    HANGING_TAG_PREFIX, HOSTILE_NAMESPACE, HostileReview, deep_pod, list_hostile_reviews, pod_with_images,
};
use quorate_support::waiting::{POLL_INTERVAL, poll_until};
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, Release, TestEnv, build_image};
use serde_json::{Value, json};

use super::list_server::{replica_command, start_env, start_replica, workload_with_image};
use super::project_env::move_policy_into_project;

/// The refresh reads each used image within ten seconds.
const CLUSTER: &str = "version = 1\nmode = \"enforce\"\nstale = \"4m\"\n";
/// The manual states that a registry is down after this time.
const DOWN_AFTER: Duration = Duration::from_secs(3);

fn pinned_name(release: &Release) -> String {
    format!("{}@{}", release.reference, release.digest)
}

fn approve(env: &TestEnv, number: &str) -> Release {
    let release = env.assemble_candidate(&format!("git-{number}"), number);
    env.attest_all(&release, &["github", "garnix"]);
    release
}

fn dissent(env: &TestEnv, release: &Release) {
    env.attest(release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
}

/// The response to a Pod of the hostile tenant.
fn ask_as_hostile(replica: &WebhookReplica, timeout: &str, image: &str) -> Value {
    let path = format!("/validate?timeout={timeout}");
    replica.block_on(replica.client.review(&path, HOSTILE_NAMESPACE, &pod_with_image(image)))
}

/// Asserts that a Pod of the honest tenant gets the digest of its tag, and is admitted without kept votes.
async fn admit_honest_pod(replica: &WebhookReplica, release: &Release) {
    let mutated = replica.client.review("/mutate", "shop", &pod_with_image(&release.reference)).await;
    assert!(mutated["patch"].is_string() && mutated["warnings"].is_null(), "{mutated}");

    let validated = replica.client.review("/validate", "shop", &pod_with_image(&pinned_name(release))).await;
    assert!(validated["allowed"] == true && validated["warnings"].is_null(), "{validated}");
}

/// The distinct tags with this prefix that the registry was asked for.
fn count_requested_tags(env: &TestEnv, prefix: &str) -> usize {
    let paths = env.bed.registry.requests().into_iter().map(|request| request.path);
    paths.filter(|path| path.contains(&format!("/manifests/{prefix}"))).collect::<BTreeSet<_>>().len()
}

#[test]
fn a_hostile_tenant_neither_steers_nor_stops_the_check() {
    try_to_steer_and_stop(|_| {});
}

#[test]
fn a_hostile_tenant_neither_steers_nor_stops_the_check_of_a_project() {
    try_to_steer_and_stop(move_policy_into_project);
}

/// `arrange` can change the settings of the cluster.
fn try_to_steer_and_stop(arrange: fn(&TestEnv)) {
    let (env, server) = start_env(CLUSTER);
    arrange(&env);
    let registry = &env.bed.registry;
    let [running, named, later, first_disputed, second_disputed] =
        ["1", "2", "3", "4", "5"].map(|number| approve(&env, number));

    // The next replica only has the kept votes, like a replica whose approvals are ten minutes old.
    let replica = start_replica(&env, &[]);
    for release in [&running, &first_disputed, &second_disputed] {
        assert_eq!(replica.answer(&pinned_name(release)), "met");
    }
    drop(replica);
    dissent(&env, &first_disputed);
    dissent(&env, &second_disputed);

    registry.add_fault(Fault::new(FaultAction::Hang).path("/manifests/listed-"));
    let listed_tags = (0..50).map(|number| env.reference(&format!("listed-{number}")));
    let idle = json!({ "spec": { "replicas": 0, "template": pod_with_images(listed_tags) } });
    server.add("deployments", HOSTILE_NAMESPACE, "idle", idle);
    server.add("pods", HOSTILE_NAMESPACE, "deep", deep_pod(&pinned_name(&running)));
    server.add("pods", "shop", "web", pod_with_image(&pinned_name(&running)));
    let replica = start_replica(&env, &[]);
    poll_until("the end of the import", || replica.answer(&pinned_name(&running)) == "met");

    // The registry works, but needs longer than the request allows.
    let votes = Gate::default();
    registry
        .add_fault(votes.fault().path(&format!("/referrers/{}", first_disputed.images[0].manifest_digest)));
    let start = Instant::now();
    let response = ask_as_hostile(&replica, "1s", &pinned_name(&first_disputed));
    let message = response["status"]["message"].to_string();
    assert!(message.contains("next: try again") || start.elapsed() >= DOWN_AFTER, "{response}");
    votes.open();

    // Each hostile Pod ends with an image that the honest tenant is about to start.
    let hanging = Gate::default();
    registry.add_fault(hanging.fault().path(&format!("/manifests/{HANGING_TAG_PREFIX}")));
    let send = async |HostileReview { path, body }| {
        let (status, text) = replica.client.post(path, body).await;
        assert!(status == 200 && text.contains(r#""allowed":false"#), "{status} {text}");
    };
    let mut reviews = list_hostile_reviews(&env.repository(), &named.reference, 0).into_iter();
    let hanging_review = send(reviews.next().unwrap());
    let others = async {
        while count_requested_tags(&env, HANGING_TAG_PREFIX) < 2 {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        join(join_all(reviews.map(send)), admit_honest_pod(&replica, &named)).await;
    };
    replica.block_on(join(hanging_review, others));

    // Two reads of the hostile tenant have been hanging for longer than a registry may take.
    for release in [&first_disputed, &second_disputed] {
        let name = pinned_name(release);
        poll_until("the dissent", || {
            let response = ask_as_hostile(&replica, "10s", &name);
            assert_eq!(response["allowed"], false, "{response}");
            response["auditAnnotations"]["answer"] == "refused"
        });
    }
    replica.block_on(admit_honest_pod(&replica, &later));

    hanging.open();
    dissent(&env, &running);
    poll_until("the Event of the running image", || server.has_event("ImageRefused Pod/web"));
    assert_eq!(replica.metric("quorate_cluster_list_current"), 1);

    // The other reads have left the queue with their requests.
    assert_eq!([HANGING_TAG_PREFIX, "absent"].map(|prefix| count_requested_tags(&env, prefix)), [2, 0]);
}

/// An approved release for one platform in the repository `acme/NAME`.
fn approve_in(env: &TestEnv, name: &str, tag: &str) -> Release {
    let repository = format!("{}/acme/{name}", env.host());
    let image = build_image(AMD64.0, &format!("{name}:{tag}"));
    image.push(&env.host(), &format!("acme/{name}"), "amd64").unwrap();

    let reference = format!("{repository}:{tag}");
    let report = env.quorate(&["assemble", &reference, &format!("{repository}:amd64"), "-o", "json"]);
    let digest = report.exits(0).json()["image"]["digest"].as_str().unwrap().to_owned();
    let release = Release { reference, digest, images: vec![image] };
    env.attest_all(&release, &["github", "garnix"]);
    release
}

/// The path of the request that resolves the tag of a release.
fn tag_path(release: &Release) -> String {
    release.reference.split_once('/').unwrap().1.replace(':', "/manifests/")
}

#[test]
fn a_hostile_tenant_delays_the_read_of_a_disputed_image_only_by_its_turns() {
    try_to_delay_a_dissent(|_| {});
}

#[test]
fn a_hostile_tenant_delays_the_read_in_a_project_only_by_its_turns() {
    try_to_delay_a_dissent(move_policy_into_project);
}

fn try_to_delay_a_dissent(arrange: fn(&TestEnv)) {
    let (env, _server) = start_env("version = 1\nmode = \"enforce\"\n");
    let env = env.with_one_platform();
    env.edit_policy("acme/app", "acme/*");
    arrange(&env);
    let registry = &env.bed.registry;
    let hostile = ["h0", "h1", "h2", "h3", "h4", "h5", "h6"].map(|name| approve_in(&env, name, "a"));
    let second_tag = approve_in(&env, "h0", "b");
    let disputed = ["first", "second"].map(|name| approve_in(&env, name, "a"));

    let start = || WebhookReplica::start(&env, "hook", &mut replica_command(&env));
    let replica = start();
    for release in hostile.iter().chain([&second_tag]).chain(&disputed) {
        assert_eq!(replica.pin(&release.reference).as_ref(), Some(&release.digest));
    }
    drop(replica);
    for release in &disputed {
        dissent(&env, release);
    }
    registry.clear_requests();
    let replica = start();

    // The registry denies the reads of these Pods, so kept votes admit them. The follow-up read hangs at the returned gate.
    let admit_by_kept_votes = |namespace: &str, release: &Release, pods: usize| {
        let follow_up = Gate::default();
        registry.add_fault(Fault::status(403).path(&tag_path(release)).method("GET"));
        registry.add_fault(Fault::status(403).path(&tag_path(release)).times(pods));
        registry.add_fault(follow_up.fault().path(&tag_path(release)));
        for _ in 0..pods {
            let pod = pod_with_image(&release.reference);
            let response = replica.block_on(replica.client.review("/mutate", namespace, &pod));
            assert!(response["patch"].is_string() && response["warnings"].is_array(), "{response}");
        }
        follow_up
    };
    let hang = |release: &Release| {
        let follow_up = admit_by_kept_votes(HOSTILE_NAMESPACE, release, 1);
        poll_until("the hanging read", || follow_up.is_reached());
        follow_up
    };
    let wait_for_dissents = |count: usize| {
        poll_until("the kept dissent", || {
            let files = fs::read_dir(env.path("only")).unwrap().map(|file| file.unwrap().path());
            files.filter(|file| file.extension() == Some("dissent".as_ref())).count() == count
        });
    };

    // One hanging repository takes one turn, and delays no other.
    hang(&hostile[0]);
    let same_repository = admit_by_kept_votes(HOSTILE_NAMESPACE, &second_tag, 1);
    admit_by_kept_votes("shop", &disputed[0], 1).open();
    wait_for_dissents(1);

    // Four hanging repositories take all turns. No Pod is refused for that.
    let running = [1, 2, 3].map(|number| hang(&hostile[number]));
    let [fifth, sixth, seventh] =
        [4, 5, 6].map(|number| admit_by_kept_votes(HOSTILE_NAMESPACE, &hostile[number], 1));
    let honest = admit_by_kept_votes("shop", &disputed[1], 3);
    let list_started = || [&fifth, &honest, &sixth, &seventh, &same_repository].map(Gate::is_reached);
    assert_eq!(list_started(), [false; 5]);

    // The namespaces take turns.
    for (count, ending) in [(1, &running[0]), (2, &running[1]), (3, &honest)] {
        ending.open();
        poll_until("the next read", || list_started().iter().filter(|started| **started).count() >= count);
        assert_eq!(list_started(), [0, 1, 2, 3, 4].map(|position| position < count));
    }

    wait_for_dissents(2);
    let requests = registry.requests();
    let lookups = requests.iter().filter(|request| request.path.ends_with(&tag_path(&disputed[1])));
    assert_eq!(
        lookups.filter(|request| request.method == "HEAD").count(),
        3 + 1,
        "three Pods share one follow-up read"
    );
    assert_eq!(disputed.map(|release| replica.answer(&pinned_name(&release))), ["refused", "refused"]);
}

#[test]
fn approved_images_start_on_both_paths_while_the_registry_hangs() {
    start_images_while_the_registry_hangs(|_| {});
}

#[test]
fn approved_images_of_a_project_start_while_the_registry_hangs() {
    start_images_while_the_registry_hangs(move_policy_into_project);
}

fn start_images_while_the_registry_hangs(arrange: fn(&TestEnv)) {
    let (env, _server) = start_env("version = 1\nmode = \"enforce\"\n");
    arrange(&env);
    let start = || WebhookReplica::start(&env, "hook", &mut replica_command(&env));
    // One image more than a namespace reads at a time.
    let images = ["1", "2", "3"].map(|number| pinned_name(&approve(&env, number)));
    let replica = start();
    assert!(images.iter().all(|image| replica.answer(image) == "met"));
    drop(replica);
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang));

    let start_and_wait = || {
        let replica = start();
        poll_until("the replica", || replica.block_on(replica.client.get_status_page("/readyz")).0 == 200);
        replica
    };
    let replica = start_and_wait();
    let pod = pod_with_images(images.clone());
    let response = replica.block_on(replica.client.review("/validate?timeout=10s", "shop", &pod));
    assert_eq!(
        (&response["allowed"], response["warnings"].as_array().map(Vec::len)),
        (&true.into(), Some(3))
    );
    drop(replica);

    let replica = start_and_wait();
    let request = json!({
        "apiVersion": "externaldata.gatekeeper.sh/v1beta1", "kind": "ProviderRequest", "request": { "keys": images },
    });
    let (_, text) = replica.block_on(replica.client.post("/gatekeeper/validate", request.to_string()));
    let items: Vec<_> = images.iter().map(|image| json!({ "key": image, "value": image })).collect();
    assert_eq!(serde_json::from_str::<Value>(&text).unwrap()["response"]["items"], json!(items), "{text}");
}

#[test]
fn an_object_with_too_many_images_is_refused_or_gets_a_warning() {
    let (env, _server) = start_env(
        "version = 1\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n\
         [[exempt]]\nrepository = \"docker.io/library/*\"\nreason = \"official\"\n",
    );
    let replica = start_replica(&env, &[]);
    let review = |path, namespace, count| {
        let pod = pod_with_images(vec!["nginx".to_owned(); count]);
        let mut response = replica.block_on(replica.client.review(path, namespace, &pod));
        ["allowed", "warnings", "status"].map(|field| response[field].take())
    };

    let problem = "the object has more than 1000 containers and volumes, so its images are not checked";
    let message = format!("{problem}\nnext: divide the work among several Pods");
    let status = json!({ "code": 403, "reason": "Forbidden", "message": message });
    assert_eq!(review("/validate", "shop", 1_000), [true.into(), Value::Null, Value::Null]);
    assert_eq!(review("/mutate", "shop", 1_001), [true.into(), Value::Null, Value::Null]);
    assert_eq!(review("/validate", "shop", 1_001), [false.into(), Value::Null, status]);
    assert_eq!(review("/validate", "other", 1_001), [true.into(), json!([problem]), Value::Null]);
}

#[test]
fn no_object_ends_a_list() {
    let (env, server) = start_env("version = 1\nmode = \"enforce\"\n");

    // Together, these Pods exceed the 64 MiB that the webhook holds of a response.
    let mut large = deep_pod("other.test/large:1");
    large["spec"]["containers"][0]["args"] = json!(["x".repeat(1 << 20)]);
    for number in 0..66 {
        server.add("pods", "kube-system", &format!("large-{number}"), large.clone());
    }
    let many = pod_with_images(vec!["other.test/large:1".to_owned(); 1_001]);
    server.add("pods", "kube-system", "many", many);
    server.add("controllerrevisions", HOSTILE_NAMESPACE, "odd", json!({ "revision": "OUT_OF_RANGE" }));
    server.add("pods", "shop", "web", pod_with_image("other.test/web:1"));
    server.add("jobs", "shop", "idle", workload_with_image("other.test/job:1"));

    let replica = start_replica(&env, &[]);
    server.wait_for_events(&["ImageWithoutRule Job/idle", "ImageWithoutRule Pod/web"]);
    assert_eq!(replica.metric("quorate_cluster_list_current"), 1);
    // The image without a rule, and the Pod with too many images.
    assert_eq!(replica.metric("quorate_refused_running_images{mode=\"unchecked\"}"), 2);
}

#[test]
fn a_failing_list_shows_in_a_metric_until_it_works_again() {
    let (env, server) = start_env(CLUSTER);
    let replica = start_replica(&env, &[]);

    for resource in ["pods", "cronjobs"] {
        server.deny(Some(resource));
        poll_until("the failure", || replica.metric("quorate_cluster_list_current") == 0);
        server.deny(None);
        poll_until("the next list", || replica.metric("quorate_cluster_list_current") == 1);
    }
}
