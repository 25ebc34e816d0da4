//! In a complete cluster, approved images start while their registry and Sigstore are down, on every replica and
//! after all replicas were replaced.

use std::net::{TcpListener, TcpStream};
use std::{fs, io, thread};

use jiff::Timestamp;
use libtest_mimic::Trial;
use quorate_bed::Tuf;
use quorate_support::ProgramOutput;
use quorate_support::peers::Peers;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

use super::complete_cluster::{
    Cluster, MISSING_VOTE, REPLICAS, REPOSITORY, Release, cluster_trial, pod_spec,
};

/// The address of the private registry. The TUF repository shares it, so both go down together.
const SERVICES_ADDRESS: &str = "10.200.0.2";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        cluster_trial(peers, "outages::a_pod_that_is_older_than_the_webhook_returns", refresh_running_images),
        cluster_trial(peers, "outages::kept_votes_outlive_registry_sigstore_and_replicas", survive_outage),
        cluster_trial(peers, "outages::with_the_chart_all_workloads_return", follow_the_cluster),
    ]
}

fn survive_outage(cluster: &Cluster) {
    let [approved, disputed] = ["1", "2"].map(|commit| cluster.release(commit, &["github", "garnix"]));
    cluster.dissent(&disputed);
    let tuf = Tuf::start(&cluster.env.bed.trusted_root());
    let tuf_host = forward_from_cluster_network(&tuf);
    cluster.run_script("cluster-node up 1");
    cluster.prepare_installation();
    cluster.env.write("tuf-root.json", tuf.first_root());
    cluster.env.write(
        "cluster.toml",
        "version = 1\nmode = \"warn\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n",
    );
    let apply_manifests = format!(
        "unset QUORATE_TRUSTED_ROOT
         quorate webhook manifests --image \"registry.test/acme/quorate@$(cat dist/digest)\" --cluster cluster.toml \
             --authority webhook/ca.crt --tuf-url http://{tuf_host} --tuf-root tuf-root.json --plain-http {tuf_host} |
             kubectl apply --filename=-"
    );
    cluster.run_script(&apply_manifests);
    cluster.wait_for_rollout("quorate", "quorate");
    cluster.kubectl("create namespace shop");
    cluster.assert_runs("before", &approved);
    // Only one replica reads the dissent.
    assert_eq!(cluster.ask_replica(&cluster.list_replicas()[0], &by_digest(&disputed)), "refused");
    poll_until("both images and the trusted roots", || {
        cluster.list("cacheentries --namespace=quorate").len() == 3
    });

    cluster.run_script(&format!("ip address del {SERVICES_ADDRESS}/24 dev lan"));
    // An entry gets its tag in a second write, and the other replica imports both later.
    cluster.wait_for_answer(&approved.reference, "met");
    cluster.wait_for_answer(&by_digest(&disputed), "refused");
    assert_each_replica_decides(cluster, &approved, &disputed);

    replace_all_replicas(cluster);
    assert_each_replica_decides(cluster, &approved, &disputed);
    cluster.assert_runs("during", &approved);

    let exemption = "[[exempt]]\nrepository = \"other.test/*\"\nreason = \"emergency\"\n";
    cluster
        .env
        .write("cluster.toml", fs::read_to_string(cluster.env.path("cluster.toml")).unwrap() + exemption);
    cluster.run_script(&apply_manifests);
    // The changed file replaces the replicas, which must start during the outage.
    cluster.wait_for_rollout("quorate", "quorate");
    cluster.wait_for_answer("other.test/app:1", "exempt");
    assert_each_replica_decides(cluster, &approved, &disputed);
}

/// No request names the running image before the outage.
fn refresh_running_images(cluster: &Cluster) {
    let [running, unused] = ["1", "2"].map(|commit| cluster.release(commit, &["github", "garnix"]));
    cluster.run_script("cluster-node up 1; kubectl create namespace shop");
    cluster.deploy("shop", "web", &running);
    cluster.wait_for_rollout("shop", "web");

    cluster.prepare_installation();
    cluster.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\nstale = \"8m\"\n");
    cluster.run_script(
        "quorate webhook manifests --image \"registry.test/acme/quorate@$(cat dist/digest)\" --cluster cluster.toml \
             --authority webhook/ca.crt | kubectl apply --filename=-",
    );
    cluster.wait_for_rollout("quorate", "quorate");

    let read_time = || {
        let header = "kubectl get cacheentries --namespace=quorate --output='jsonpath={.items[*].spec.data}' | base64 -d | zcat -f | sed -n 1p";
        serde_json::from_str::<Value>(&cluster.run_script(header)).ok()?["answered"]
            .as_str()?
            .parse::<Timestamp>()
            .ok()
    };
    poll_until("the first read", || read_time().is_some());
    let first_read = read_time().unwrap();
    poll_until("a refresh", || read_time().unwrap().duration_since(first_read).as_secs() >= 15);

    cluster.run_script(&format!("ip address del {SERVICES_ADDRESS}/24 dev lan"));
    cluster.kubectl("delete pods --namespace=shop --selector=app=web --grace-period=1");
    // The status of the Deployment still counts the deleted Pod while the webhook judges the new one.
    poll_until("a new Pod", || {
        cluster.list("pods --namespace=shop").iter().any(|pod| pod["status"]["phase"] == "Running")
    });
    cluster.assert_runs("web", &running);
    assert_eq!(cluster.ask_replica(&cluster.list_replicas()[0], &unused.reference), "undecided");
}

/// The chart has its defaults. The workloads are older than the webhook, and the node has run all their images.
fn follow_the_cluster(cluster: &Cluster) {
    let [stable, next, weekly, idle, previous, current, disputed] =
        ["1", "2", "3", "4", "5", "6", "7"].map(|commit| cluster.release(commit, &["github", "garnix"]));
    move_stable_tag(cluster, &stable);
    let stable = stable.named(format!("{REPOSITORY}:stable"));

    cluster.run_script("cluster-node up 1; kubectl create namespace shop");
    let deployments =
        [("web", &stable), ("idle", &idle), ("api", &previous), ("api", &current), ("disputed", &disputed)];
    for (name, release) in deployments {
        cluster.deploy("shop", name, release);
        cluster.wait_for_rollout("shop", name);
    }
    cluster.kubectl("scale deployment/idle --namespace=shop --replicas=0");
    create_idle_cron_job(cluster, &weekly);
    run_cron_job(cluster);
    move_stable_tag(cluster, &next);
    cluster.dissent(&disputed);

    let install = cluster.prepare_helm_installation();
    cluster.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    cluster.run_script(&install);
    poll_until("the votes on all images", || {
        let entries = cluster.kubectl("get cacheentries --namespace=quorate");
        [&stable, &weekly, &idle, &previous, &current, &disputed]
            .iter()
            .all(|release| entries.contains(&release.digest))
    });
    poll_until("the Event of the dissent", || {
        cluster.kubectl("describe pods --namespace=shop --selector=app=disputed").contains("ImageRefused")
    });
    // While the registry is reachable, the webhook resolves the tag to its current image.
    let probe =
        format!("run probe --namespace=shop --image={} --dry-run=server --output=json", stable.reference);
    assert!(cluster.kubectl(&probe).contains(&next.digest));

    // The login expires. For a few seconds, the webhook still remembers its last read of the tag.
    cluster.run_script("sed -i s/^bot/other/ \"$CLUSTER_FOLDER/htpasswd\"");
    poll_until("the warning", || cluster.kubectl(&probe).contains("cached votes were used"));
    assert_deleted_pod_returns(cluster, "web", &stable);
    cluster.wait_for_answer(&by_digest(&disputed), "refused");

    cluster.run_script(&format!("ip address del {SERVICES_ADDRESS}/24 dev lan"));
    replace_all_replicas(cluster);
    assert_deleted_pod_returns(cluster, "web", &stable);
    run_cron_job(cluster);
    cluster.kubectl("scale deployment/idle --namespace=shop --replicas=1");
    cluster.wait_for_rollout("shop", "idle");
    cluster.kubectl("rollout undo deployment/api --namespace=shop");
    cluster.wait_for_rollout("shop", "api");
    cluster.wait_for_answer(&by_digest(&disputed), "refused");

    // The check of an upgrade does not need the registry.
    cluster.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\nstale = \"3d\"\n");
    let wrong_key = format!(
        r"quorate key generate wrong.key; {install} --set-file 'files.garnix\.key\.pub=wrong.key.pub'"
    );
    ProgramOutput::from_command(&mut cluster.script(&wrong_key)).exits(1).notes(MISSING_VOTE);
    cluster.run_script(&install);
}

fn move_stable_tag(cluster: &Cluster, release: &Release) {
    cluster.run_script(&format!(
        r#"type=application/vnd.oci.image.index.v1+json url=https://registry.test/v2/acme/app/manifests
        send() {{ curl --silent --show-error --fail --user bot:secret --cacert "$QUORATE_CA_FILE" "$@"; }}
        send --header "Accept: $type" "$url/{}" | send --request PUT --header "Content-Type: $type" --data-binary @- "$url/stable""#,
        release.digest
    ));
}

fn create_idle_cron_job(cluster: &Cluster, release: &Release) {
    let mut pod = pod_spec(release);
    pod["containers"][0]["command"] = json!(["/bin/sleep", "0"]);
    pod["restartPolicy"] = "Never".into();
    let spec =
        json!({ "schedule": "0 0 29 2 *", "jobTemplate": { "spec": { "template": { "spec": pod } } } });
    let cron_job =
        json!({ "apiVersion": "batch/v1", "kind": "CronJob", "metadata": { "name": "rare" }, "spec": spec });
    cluster.apply("shop", &cron_job).exits(0);
}

/// Runs a Job of the `CronJob`, and leaves neither the Job nor its Pod.
fn run_cron_job(cluster: &Cluster) {
    cluster.kubectl("create job run --from=cronjob/rare --namespace=shop");
    cluster.kubectl("wait --for=condition=Complete job/run --namespace=shop --timeout=5m");
    cluster.kubectl("delete job run --namespace=shop --cascade=foreground");
}

#[track_caller]
fn assert_deleted_pod_returns(cluster: &Cluster, name: &str, release: &Release) {
    let pods = format!("pods --namespace=shop --selector=app={name}");
    cluster.kubectl(&format!("delete {pods} --grace-period=1"));
    poll_until("a new Pod", || !cluster.list(&pods).is_empty());
    assert_eq!(cluster.list(&pods)[0]["spec"]["containers"][0]["image"], by_digest(release));
    cluster.kubectl(&format!("wait --for=condition=Ready {pods} --timeout=5m"));
}

/// No replica is left from which a new one could copy.
fn replace_all_replicas(cluster: &Cluster) {
    cluster.kubectl("scale deployment/quorate --namespace=quorate --replicas=0");
    poll_until("no replica", || cluster.list(REPLICAS).is_empty());
    cluster.kubectl("scale deployment/quorate --namespace=quorate --replicas=2");
    poll_until("two new replicas", || cluster.list_nodes_of_webhook().len() == 2);
}

fn by_digest(release: &Release) -> String {
    format!("{}@{}", release.reference, release.digest)
}

#[track_caller]
fn assert_each_replica_decides(cluster: &Cluster, approved: &Release, disputed: &Release) {
    let replicas = cluster.list_replicas();
    assert_eq!(replicas.len(), 2);
    for replica in replicas {
        let images = [approved.reference.clone(), by_digest(approved), by_digest(disputed)];
        assert_eq!(images.map(|image| cluster.ask_replica(&replica, &image)), ["met", "met", "refused"]);
    }
}

/// Makes a TUF repository on loopback reachable for Pods, and returns its host and port.
fn forward_from_cluster_network(tuf: &Tuf) -> String {
    let listener = TcpListener::bind((SERVICES_ADDRESS, 0)).unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let target = tuf.url().trim_start_matches("http://").trim_end_matches('/').to_owned();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(&target).unwrap();
            for (mut from, mut to) in
                [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)]
            {
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    host
}
