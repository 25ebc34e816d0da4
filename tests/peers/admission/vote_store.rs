//! Replicas of the webhook keep votes and trusted roots in a real API server, with the rights that
//! `webhook manifests` gives them. `kept_votes.rs` has a complete cluster.

use std::fs;

use jiff::{SignedDuration, Timestamp};
use libtest_mimic::Trial;
use quorate_bed::{Fault, Tuf};
use quorate_support::peers::Peers;
use quorate_support::peers::api_server::{API_SERVER_PEERS, ApiServer, CLUSTER_TOML};
use quorate_support::peers::project::combined_output;
use quorate_support::peers::vote_store::VoteStore;
use quorate_support::waiting::poll_until;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, Release, TestEnv};
use serde_json::{Value, json};

const KEPT_IMAGES: &str = "quorate_kept_images";
const STORE_IS_CURRENT: &str = "quorate_vote_store_current";
const REFUSED_IMAGES: &str = "quorate_refused_running_images{mode=\"warn\"}";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("kubernetes::replicas_keep_votes_in_the_api", API_SERVER_PEERS, |peers| {
            let cluster = ApiServer::start(peers);
            let fixture = StoreFixture::new();
            let store = VoteStore::install(&cluster, &fixture.env);
            assert_account_has_few_rights(&cluster);
            share_votes_and_restore_deleted_entries(&fixture, &cluster, &store);
            replace_all_replicas_during_an_outage(&fixture);
            distrust_entries_of_others(&fixture, &cluster, &store);
            drop_unused_images(&fixture, &cluster, &store);
            work_without_the_api(&fixture, cluster);
        }),
        peers.trial("kubernetes::the_refresh_follows_the_cluster", API_SERVER_PEERS, |peers| {
            follow_the_cluster(&ApiServer::start(peers));
        }),
    ]
}

/// A project with two releases, and a TUF repository.
struct StoreFixture {
    env: TestEnv,
    tuf: Tuf,
    good: Release,
    /// Gets a dissent in the first step.
    disputed: Release,
}

impl StoreFixture {
    fn new() -> Self {
        let env = TestEnv::start();
        let [good, disputed] =
            ["1", "2"].map(|number| env.assemble_candidate(&format!("git-{number}"), number));
        for release in [&good, &disputed] {
            env.attest_all(release, &["github", "garnix"]);
        }
        let tuf = Tuf::start(&env.bed.trusted_root());
        env.write("tuf-root.json", tuf.first_root());
        Self { env, tuf, good, disputed }
    }

    fn start_replica(&self, name: &str) -> WebhookReplica {
        self.start_with_certificate(name, "hook")
    }

    fn start_with_certificate(&self, name: &str, certificate: &str) -> WebhookReplica {
        let mut command = VoteStore::replica_command(&self.env, name, certificate);
        command.env_remove("QUORATE_TRUSTED_ROOT").args([
            "--tuf-url",
            &self.tuf.url(),
            "--tuf-root=tuf-root.json",
        ]);
        WebhookReplica::start(&self.env, certificate, &mut command)
    }

    /// The answers of a replica for the good and the disputed release, by digest.
    fn answers(&self, replica: &WebhookReplica) -> [String; 2] {
        [&self.good, &self.disputed].map(|release| replica.answer(&by_digest(release)))
    }
}

fn by_digest(release: &Release) -> String {
    format!("{}@{}", release.reference, release.digest)
}

fn assert_account_has_few_rights(cluster: &ApiServer) {
    let may = |verb: &str, resource: &str, namespace: &str| {
        let account = "--as=system:serviceaccount:quorate:quorate";
        cluster
            .kubectl_output(&["auth", "can-i", verb, resource, "--namespace", namespace, account])
            .starts_with("yes")
    };
    assert!(may("update", "cacheentries", "quorate"));
    assert!(may("list", "pods", "shop"));
    assert!(!may("update", "cacheentries", "shop"));
    for (verb, resource) in
        [("update", "configmaps"), ("create", "configmaps"), ("get", "secrets"), ("create", "pods")]
    {
        assert!(!may(verb, resource, "quorate"), "{verb} {resource}");
    }
}

fn share_votes_and_restore_deleted_entries(
    fixture: &StoreFixture,
    cluster: &ApiServer,
    store: &VoteStore<'_>,
) {
    let StoreFixture { env, good, disputed, .. } = fixture;
    // This replica has approved the disputed image, and misses everything that follows.
    let mut offline = WebhookReplica::command(env, "late", "hook");
    assert_eq!(WebhookReplica::start(env, "hook", &mut offline).answer(&by_digest(disputed)), "met");
    let second = fixture.start_replica("second");
    assert_eq!(second.answer(&by_digest(disputed)), "met");
    let first = fixture.start_replica("first");

    env.attest(disputed, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    assert_eq!([first.answer(&good.reference), first.answer(&by_digest(disputed))], ["met", "refused"]);
    env.bed.registry.add_fault(Fault::status(503));
    poll_until("the dissent", || second.answer(&by_digest(disputed)) == "refused");
    poll_until("the approved tag", || second.answer(&good.reference) == "met");
    assert_eq!(second.metric(KEPT_IMAGES), 2);
    drop(first);

    cluster.kubectl(&["delete", "cacheentries", "--all", "--namespace=quorate", "--wait=false"]);
    assert_eq!(fixture.answers(&second), ["met", "refused"]);
    poll_until("both images and the trusted roots", || store.list_entries().len() == 3);
    poll_until("the metric", || second.metric(STORE_IS_CURRENT) == 1);
    drop(second);

    // Older votes do not replace the dissent.
    let entry = store.find_entry(&disputed.digest).unwrap();
    assert_eq!(entry["spec"]["dissent"], true);
    assert_eq!(fixture.answers(&fixture.start_replica("late")), ["met", "refused"]);
    assert_eq!(store.find_entry(&disputed.digest).unwrap(), entry);
}

fn replace_all_replicas_during_an_outage(fixture: &StoreFixture) {
    fixture.tuf.add_fault(Fault::status(503));
    fixture.env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let replica = fixture.start_replica("new");
    assert_eq!(fixture.answers(&replica), ["met", "refused"]);
    assert_eq!(replica.answer(&fixture.good.reference), "met");
    fixture.tuf.clear_faults();
}

fn distrust_entries_of_others(fixture: &StoreFixture, cluster: &ApiServer, store: &VoteStore<'_>) {
    // An entry that was changed in the API approves nothing.
    let name =
        store.find_entry(&fixture.good.digest).unwrap()["metadata"]["name"].as_str().unwrap().to_owned();
    let patch = json!({ "spec": { "dissent": true } }).to_string();
    cluster.kubectl(&[
        "patch",
        "cacheentry",
        &name,
        "--namespace=quorate",
        "--type=merge",
        "--patch",
        &patch,
    ]);
    let malformed = json!({
        "apiVersion": "quorate.dev/v1", "kind": "CacheEntry", "spec": { "subject": "", "data": "?" },
        "metadata": { "name": format!("image-{}", "0".repeat(64)), "namespace": "quorate" },
    });
    let created = cluster.kubectl_with_stdin(&["create", "--filename=-"], malformed.to_string().as_bytes());
    assert!(created.status.success(), "{}", combined_output(&created));
    assert_eq!(fixture.answers(&fixture.start_replica("misled")), ["undecided", "refused"]);

    // A replica that has the votes repairs the entry.
    let replica = fixture.start_replica("new");
    poll_until("the repair", || store.find_entry(&fixture.good.digest).unwrap()["spec"]["dissent"] == false);
    drop(replica);

    // The entries of another authority approve nothing either, but their dissent counts.
    fixture.env.quorate(&["webhook", "certificate", "stranger"]).exits(0);
    let stranger = fixture.start_with_certificate("other", "stranger");
    assert_eq!(
        (stranger.answer(&by_digest(&fixture.good)), stranger.metric(KEPT_IMAGES)),
        ("undecided".into(), 1)
    );
}

fn drop_unused_images(fixture: &StoreFixture, cluster: &ApiServer, store: &VoteStore<'_>) {
    let StoreFixture { env, good, disputed, .. } = fixture;
    let long_ago = (Timestamp::now() - SignedDuration::from_hours(40 * 24)).to_string();
    for file in fs::read_dir(env.path("new")).unwrap().map(|entry| entry.unwrap().path()) {
        if let Some((header, votes)) = fs::read_to_string(&file).unwrap().split_once('\n') {
            let mut header: Value = serde_json::from_str(header).unwrap();
            header["answered"] = long_ago.clone().into();
            fs::write(&file, format!("{header}\n{votes}")).unwrap();
        }
    }
    cluster.kubectl(&["delete", "cacheentries", "--all", "--namespace=quorate", "--wait=false"]);
    env.write("cluster.toml", format!("stale = \"50d\"\n{CLUSTER_TOML}"));
    let replica = fixture.start_replica("new");
    poll_until("both images and the trusted roots", || store.list_entries().len() == 3);
    drop(replica);

    env.write("cluster.toml", CLUSTER_TOML);
    let _replica = fixture.start_replica("last");
    poll_until("the deletion", || store.find_entry(&good.digest).is_none());
    assert!(store.find_entry(&disputed.digest).is_some());
}

fn work_without_the_api(fixture: &StoreFixture, cluster: ApiServer) {
    fixture.env.bed.registry.clear_faults();
    let running = fixture.start_replica("running");
    drop(cluster);
    poll_until("the metric", || running.metric(STORE_IS_CURRENT) == 0);
    for replica in [running, fixture.start_replica("without")] {
        assert_eq!(fixture.answers(&replica), ["met", "refused"]);
        assert_eq!(replica.metric(STORE_IS_CURRENT), 0);
    }
}

/// Creates an object that the webhook does not see, as if it were older than the webhook.
fn create_unchecked(cluster: &ApiServer, api_version: &str, kind: &str, name: &str, mut object: Value) {
    object["apiVersion"] = api_version.into();
    object["kind"] = kind.into();
    object["metadata"]["name"] = name.into();
    object["metadata"]["namespace"] = "default".into();
    let created = cluster.kubectl_with_stdin(&["create", "--filename=-"], object.to_string().as_bytes());
    assert!(created.status.success(), "{}", combined_output(&created));
}

/// Creates workloads without Pods. This API server has no controllers, so the test also creates their revisions.
fn create_idle_workloads(cluster: &ApiServer, [weekly, scaled, previous, stateful, ancient]: [&str; 5]) {
    let labels = json!({ "app": "web" });
    let template = |image: &str| json!({ "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "app", "image": image }] } });
    let spec =
        |image| json!({ "replicas": 0, "selector": { "matchLabels": labels }, "template": template(image) });
    let owners = |kind| json!([{ "apiVersion": "apps/v1", "kind": kind, "name": "web", "uid": kind, "controller": true }]);

    let mut job = template(weekly);
    job["spec"]["restartPolicy"] = "Never".into();
    let schedule = json!({ "schedule": "@weekly", "jobTemplate": { "spec": { "template": job } } });
    create_unchecked(cluster, "batch/v1", "CronJob", "weekly", json!({ "spec": schedule }));
    create_unchecked(cluster, "apps/v1", "Deployment", "web", json!({ "spec": spec(scaled) }));

    // Revision 11 is a restart.
    for (revision, image) in [("11", scaled), ("10", scaled), ("9", previous), ("8", ancient)] {
        let annotations = json!({ "deployment.kubernetes.io/revision": revision });
        let metadata = json!({ "annotations": annotations, "ownerReferences": owners("Deployment") });
        let object = json!({ "metadata": metadata, "spec": spec(image) });
        create_unchecked(cluster, "apps/v1", "ReplicaSet", &format!("web-{revision}"), object);
    }
    for (revision, image) in [(3, scaled), (2, stateful), (1, ancient)] {
        let metadata = json!({ "ownerReferences": owners("StatefulSet") });
        let object = json!({ "metadata": metadata, "revision": revision, "data": { "spec": { "template": template(image) } } });
        create_unchecked(cluster, "apps/v1", "ControllerRevision", &format!("web-{revision}"), object);
    }
}

fn follow_the_cluster(cluster: &ApiServer) {
    let env = TestEnv::start();
    let store = VoteStore::install(cluster, &env);
    cluster.kubectl(&["delete", "mutatingwebhookconfiguration,validatingwebhookconfiguration", "quorate"]);
    let releases = ["1", "2", "3", "4", "5", "6", "7"].map(|number| {
        let release = env.assemble_candidate(&format!("git-{number}"), number);
        env.attest_all(&release, &["github", "garnix"]);
        release
    });
    let [running, moved, idle @ ..] = &releases;
    create_idle_workloads(cluster, idle.each_ref().map(|release| &*release.reference));

    // A node has resolved `stable`, and the tag has moved since.
    let stable = env.reference("stable");
    env.move_tag_by_hand("stable", &moved.digest);
    create_unchecked(
        cluster,
        "v1",
        "Pod",
        "web",
        json!({ "spec": { "containers": [{ "name": "app", "image": stable }] } }),
    );
    let container = json!({ "name": "app", "image": stable, "imageID": format!("{}@{}", env.repository(), running.digest) });
    let status = json!({ "status": { "containerStatuses": [container] } }).to_string();
    cluster.kubectl(&["patch", "pod", "web", "--subresource=status", "--type=merge", "-p", &status]);

    let start =
        |name| WebhookReplica::start(&env, "hook", &mut VoteStore::replica_command(&env, name, "hook"));
    let first = start("first");
    let [fresh @ .., ancient] = idle;
    let has_tag = |release: &Release| {
        store.find_entry(&release.digest).is_some_and(|entry| entry["metadata"]["labels"].is_object())
    };
    poll_until("the refresh", || fresh.iter().chain([running]).all(has_tag));
    drop(first);

    env.bed.registry.add_fault(Fault::status(401));
    let second = start("second");
    assert_eq!(second.pin(&stable).as_ref(), Some(&running.digest));
    for release in fresh {
        assert_eq!(second.pin(&release.reference).as_ref(), Some(&release.digest));
    }
    assert_eq!(second.pin(&ancient.reference), None);

    // Only a third replica reads the dissent.
    env.bed.registry.clear_faults();
    assert_eq!(second.metric(REFUSED_IMAGES), 0);
    env.attest(running, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    let third = start("third");
    assert_eq!(third.answer(&by_digest(running)), "refused");
    poll_until("the gauge", || second.metric(REFUSED_IMAGES) > 0);
    let list_events = || cluster.kubectl(&["get", "events", "--field-selector=reason=ImageRefused"]);
    poll_until("the Event", || list_events().contains("pod/web"));
    assert!(list_events().contains("a builder dissents: basement"), "{}", list_events());
}
