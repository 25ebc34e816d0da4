//! In a complete cluster, the webhook works with other controllers that change Pods, and with the mirror of a node.
//!
//! Admission policies of Kubernetes inject the sidecar and rewrite the images.

use quorate_support::ProgramOutput;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

use super::complete_cluster::{Cluster, MISSING_VOTE, REPLICAS, REPOSITORY, Release, pod_spec};

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];
const ENFORCE_IN_SHOP: &str =
    "version = 1\nmode = \"warn\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";

pub(crate) fn fit_neighbours(cluster: &Cluster) {
    let [first, second, sidecar] = ["1", "2", "3"].map(|commit| cluster.release(commit, &TWO_BUILDERS));
    cluster.run_script("cluster-node up 1; kubectl create namespace shop");
    let install = cluster.prepare_helm_installation();
    cluster.env.write("cluster.toml", ENFORCE_IN_SHOP);
    cluster.run_script(&install);
    cluster.wait_for_refusals();

    assert_rewritten_images_are_judged(cluster, &first, &second);
    assert_dissent_on_sidecar_stops_no_pod(cluster, &first, &sidecar);
    assert_mirror_replaces_registry(cluster, &install);
}

fn try_in_shop(cluster: &Cluster, command: &str) -> ProgramOutput {
    ProgramOutput::from_command(&mut cluster.script(&format!("kubectl --namespace=shop {command}")))
}

/// Changes each new Pod with the label `app=NAME`, and waits until `result` is in such a Pod.
fn mutate_pods(cluster: &Cluster, name: &str, patch: &str, image: &str, result: &str) {
    let rule =
        json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"] });
    let policy = json!({
        "matchConstraints": { "resourceRules": [rule], "objectSelector": { "matchLabels": { "app": name } } },
        "reinvocationPolicy": "Never",
        "mutations": [{ "patchType": "JSONPatch", "jsonPatch": { "expression": format!("[JSONPatch{{{patch}}}]") } }],
    });
    for (kind, spec) in [("Policy", policy), ("PolicyBinding", json!({ "policyName": name }))] {
        let object = json!({
            "apiVersion": "admissionregistration.k8s.io/v1beta1", "kind": format!("MutatingAdmission{kind}"),
            "metadata": { "name": name }, "spec": spec,
        });
        cluster.apply("shop", &object).exits(0);
    }

    let probe = format!("run probe --labels=app={name} --image={image} --dry-run=server --output=json");
    poll_until("the changed Pod", || try_in_shop(cluster, &probe).stdout.contains(result));
}

/// The policy has no rule for the registry in the template.
fn assert_rewritten_images_are_judged(cluster: &Cluster, first: &Release, second: &Release) {
    let upstream = |release: &Release| release.reference.replace("registry.test", "upstream.test");
    let patch = "op: 'replace', path: '/spec/containers/0/image', \
                 value: object.spec.containers[0].image.replace('upstream.test', 'registry.test')";
    mutate_pods(cluster, "rewritten", patch, &upstream(first), &first.digest);
    cluster.deploy("shop", "rewritten", &first.named(upstream(first)));
    cluster.wait_for_rollout("shop", "rewritten");

    let set_image =
        |image: &str| try_in_shop(cluster, &format!("set image deployment/rewritten app={image}"));
    try_in_shop(cluster, "rollout restart deployment/rewritten").exits(0);
    cluster.wait_for_rollout("shop", "rewritten");
    set_image(&upstream(&cluster.release("4", &["github"]))).exits(1).notes(MISSING_VOTE);
    set_image("upstream.test/acme/apq:git-2").exits(1).notes("registry.test/acme/apq");
    set_image(&upstream(second)).exits(0);
    cluster.wait_for_rollout("shop", "rewritten");
    assert!(cluster.kubectl("get pods --namespace=shop --output=json").contains(&second.digest));
}

fn assert_dissent_on_sidecar_stops_no_pod(cluster: &Cluster, release: &Release, sidecar: &Release) {
    let patch = format!(
        "op: 'add', path: '/spec/containers/-', value: Object.spec.containers{{name: 'proxy', image: '{}'}}",
        sidecar.reference
    );
    mutate_pods(cluster, "meshed", &patch, &release.reference, &sidecar.digest);
    cluster.apply_workload("StatefulSet", "shop", "meshed", release).exits(0);
    cluster.kubectl("rollout status statefulset/meshed --namespace=shop --timeout=5m");
    let bare_pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "bare" }, "spec": pod_spec(sidecar) });
    cluster.apply("shop", &bare_pod).exits(0);
    let update = "set env statefulset/meshed A=b --dry-run=server";
    try_in_shop(cluster, update).exits(0);

    // `audit` passes the dissent to the webhook, which has a cached approval.
    cluster.dissent(sidecar);
    ProgramOutput::from_command(&mut cluster.script("quorate audit --namespace shop --vote-store quorate"))
        .exits(1);
    cluster.wait_for_answer(&format!("{}@{}", sidecar.reference, sidecar.digest), "refused");
    try_in_shop(cluster, "rollout restart statefulset/meshed")
        .exits(1)
        .notes("which another webhook puts into the Pods")
        .notes("quorate.dev/refuse-only-pods=true");

    let pod_image = || -> Value {
        cluster.list("pods --namespace=shop --field-selector=metadata.name=bare")[0]["spec"]["containers"][0]
            ["image"]
            .take()
    };
    let running = pod_image();
    cluster.apply("shop", &bare_pod).exits(0);
    assert_eq!(pod_image(), running);

    try_in_shop(cluster, "annotate statefulset/meshed quorate.dev/refuse-only-pods=true").exits(0);
    try_in_shop(cluster, update).exits(0);
}

/// The webhook has never seen the release, and neither it nor the node reaches the registry.
fn assert_mirror_replaces_registry(cluster: &Cluster, install: &str) {
    let [approved, unapproved] = [("5", &TWO_BUILDERS[..]), ("6", &["github"])]
        .map(|(commit, builders)| cluster.release(commit, builders));
    cluster.run_script(&format!(
        r#"rule='repository = "open.test/cache/acme/app"\nnames = ["{REPOSITORY}"]\ntag = [{{ name = "*approved", rule = "immutable" }}]'
        sed "s|^repository = .*|$rule|; s/^quorum = 2/quorum = 1/" quorate.toml >copy.toml
        quorate promote {} --policy copy.toml --to open.test/cache/acme/app --tag approved
        quorate promote {} --policy copy.toml --to open.test/cache/acme/app --tag unapproved"#,
        approved.reference, unapproved.reference
    ));
    let host = "[host.\"https://open.test/v2/cache\"]\ncapabilities = [\"pull\", \"resolve\"]\noverride_path = true\n\
                ca = \"/etc/containerd/certs.d/open.test/ca.crt\"\n";
    cluster.env.write("hosts.toml", host);
    cluster.run_script("cluster-node run 1 cp hosts.toml /etc/containerd/certs.d/registry.test");

    // The only node has room for one replica in its own network.
    let mirror = "[[mirror]]\nregistry = \"registry.test\"\nlocation = \"open.test/cache\"\n";
    cluster.env.write("cluster.toml", format!("{ENFORCE_IN_SHOP}{mirror}"));
    cluster.run_script(&format!(
        "{install} --set upgradeCheck=warn,hostNetwork=true,replicas=1,statusPort=9090"
    ));
    cluster.wait_for_rollout("quorate", "quorate");
    // A replica that is ending still answers on the connections of the API server, and knows no mirror.
    poll_until("the end of the old replicas", || cluster.list(REPLICAS).len() == 1);
    assert_eq!(cluster.list_replicas(), ["10.200.0.11:8443"]);

    cluster.run_script("ip address del 10.200.0.2/24 dev lan");
    cluster.assert_runs("mirrored", &approved.named(format!("{REPOSITORY}:approved")));
    let unapproved = unapproved.named(format!("{REPOSITORY}:unapproved"));
    cluster.apply_workload("Deployment", "shop", "unapproved", &unapproved).exits(1);
}
