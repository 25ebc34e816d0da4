//! In a complete cluster, approved images start while their registry and Sigstore are down, on every replica and
//! after all replicas were replaced.

use std::net::{TcpListener, TcpStream};
use std::{fs, io, thread};

use jiff::Timestamp;
use libtest_mimic::Trial;
use quorate_bed::Tuf;
use quorate_support::peers::Peers;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

use super::complete_cluster::{Cluster, Release, cluster_trial};

/// The address of the private registry. The TUF repository shares it, so both go down together.
const SERVICES_ADDRESS: &str = "10.200.0.2";
const REPLICAS: &str = "pods --namespace=quorate --selector=app.kubernetes.io/name=quorate";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        cluster_trial(peers, "outages::a_pod_that_is_older_than_the_webhook_returns", refresh_running_images),
        cluster_trial(peers, "outages::kept_votes_outlive_registry_sigstore_and_replicas", survive_outage),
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
    cluster.env.write("cluster.toml", "version = 1\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n");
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
    assert_eq!(ask_replica(cluster, &list_replicas(cluster)[0], &by_digest(&disputed)), "refused");
    poll_until("both images and the trusted roots", || {
        cluster.list("cacheentries --namespace=quorate").len() == 3
    });

    cluster.run_script(&format!("ip address del {SERVICES_ADDRESS}/24 dev lan"));
    assert_each_replica_decides(cluster, &approved, &disputed);

    // No replica is left from which a new one could copy.
    cluster.kubectl("scale deployment/quorate --namespace=quorate --replicas=0");
    poll_until("no replica", || cluster.list(REPLICAS).is_empty());
    cluster.kubectl("scale deployment/quorate --namespace=quorate --replicas=2");
    poll_until("two new replicas", || cluster.list_nodes_of_webhook().len() == 2);
    assert_each_replica_decides(cluster, &approved, &disputed);
    cluster.assert_runs("during", &approved);

    let exemption = "[[exempt]]\nrepository = \"other.test/*\"\nreason = \"emergency\"\n";
    cluster
        .env
        .write("cluster.toml", fs::read_to_string(cluster.env.path("cluster.toml")).unwrap() + exemption);
    cluster.run_script(&apply_manifests);
    // A changed Pod makes the kubelet update its volumes at once.
    cluster.kubectl(&format!("annotate {REPLICAS} changed=yes"));
    for replica in list_replicas(cluster) {
        poll_until("the exemption", || ask_replica(cluster, &replica, "other.test/app:1") == "exempt");
    }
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
    assert_eq!(ask_replica(cluster, &list_replicas(cluster)[0], &unused.reference), "undecided");
}

fn by_digest(release: &Release) -> String {
    format!("{}@{}", release.reference, release.digest)
}

#[track_caller]
fn assert_each_replica_decides(cluster: &Cluster, approved: &Release, disputed: &Release) {
    let replicas = list_replicas(cluster);
    assert_eq!(replicas.len(), 2);
    for replica in replicas {
        let images = [approved.reference.clone(), by_digest(approved), by_digest(disputed)];
        assert_eq!(images.map(|image| ask_replica(cluster, &replica, &image)), ["met", "met", "refused"]);
    }
}

/// The address and port of each replica.
fn list_replicas(cluster: &Cluster) -> Vec<String> {
    let address = |pod: &Value| {
        let port = &pod["spec"]["containers"][0]["ports"][0]["containerPort"];
        format!("{}:{port}", pod["status"]["podIP"].as_str().unwrap())
    };
    cluster.list(REPLICAS).iter().map(address).collect()
}

/// The answer of one replica for a Pod in the namespace `shop`.
fn ask_replica(cluster: &Cluster, replica: &str, image: &str) -> String {
    let pod = json!({ "kind": "Pod", "spec": { "containers": [{ "name": "app", "image": image }] } });
    let request = json!({ "uid": "1", "operation": "CREATE", "namespace": "shop", "object": pod });
    let review =
        json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request });
    cluster.env.write("review.json", review.to_string());
    let curl = format!(
        "curl --silent --show-error --cacert webhook/ca.crt --connect-to quorate.quorate.svc:443:{replica} \
         --json @review.json https://quorate.quorate.svc/validate"
    );
    let response: Value = serde_json::from_str(&cluster.run_script(&curl)).unwrap();
    response["response"]["auditAnnotations"]["answer"].as_str().unwrap().to_owned()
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
