//! The commands of the manual install the webhook in a complete cluster, where it runs as Pods.

use std::fs;
use std::time::{Duration, Instant};

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::peers::Peers;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

use super::cloud_login::use_helper_in_pods;
use super::complete_cluster::{
    Cluster, MISSING_VOTE, REPLICAS, Release, cluster_trial, pod_spec, read_blocks,
};
use super::neighbours::fit_neighbours;
use super::projects::move_to_projects;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];
const DISSENT: &str = "a builder dissents: basement";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        cluster_trial(peers, "cluster::only_approved_images_run", run_only_approved_images),
        cluster_trial(peers, "cluster::helm_installs_upgrades_and_removes_the_webhook", manage_with_helm),
        cluster_trial(peers, "cluster::the_pods_of_the_chart_use_a_credential_helper", use_helper_in_pods),
        cluster_trial(peers, "cluster::sidecars_rewritten_images_and_mirrors_work", fit_neighbours),
        cluster_trial(peers, "cluster::one_policy_becomes_two_projects", move_to_projects),
        cluster_trial(peers, "outages::the_webhook_survives_dead_nodes_and_a_power_cut", survive_outages),
    ]
}

fn run_only_approved_images(cluster: &Cluster) {
    let approved = cluster.release("1", &TWO_BUILDERS);
    let unapproved = cluster.release("2", &["github"]);
    cluster.run_script("cluster-node up 1");
    cluster.install_webhook();

    // At first, the webhook only warns.
    poll_until("the warning", || {
        let answer = cluster.kubectl(&format!("run probe --image={} --dry-run=server", unapproved.reference));
        answer.contains("Warning: ") && answer.contains(MISSING_VOTE)
    });
    cluster.deploy("default", "warned", &unapproved);
    cluster.wait_for_rollout("default", "warned");
    let listed = cluster.run_script(&read_blocks("Refuse images", "sh").remove(0));
    assert!(listed.contains(&format!("default {}", unapproved.reference)), "{listed}");

    cluster.refuse_images();
    cluster.assert_runs("approved", &approved);
    cluster.assert_is_refused("unapproved", &unapproved);
    assert_image_id_is_refused(cluster);
    assert_certificate_is_renewed(cluster);
    assert_refused_update_stops_no_pod(cluster, &approved, &unapproved);
    assert_static_pod_is_visible(cluster, &unapproved);
    assert_audit_logs_in_like_kubectl(cluster);

    // The webhook does not see the Pods of `kube-system`, but containerd calls the verifier before each pull.
    cluster.check_images_on_node();
    cluster.deploy("kube-system", "unapproved", &cluster.release("3", &["github"]));
    poll_until("the refusal of the node", || {
        let events = cluster.kubectl("get events --namespace=kube-system --field-selector=reason=Failed");
        events.contains("image verifier") && events.contains(MISSING_VOTE)
    });
    cluster.deploy("kube-system", "approved", &cluster.release("4", &TWO_BUILDERS));
    cluster.wait_for_rollout("kube-system", "approved");

    // Without its own copy of the authority, only containerd can reach the registry.
    let check = "cluster-node run 1 env -i PATH=\"/usr/local/bin:$PATH\" \
                 sh -c 'rm /etc/quorate/ca.crt; containerd config dump | quorate node check'";
    let report = ProgramOutput::from_command(&mut cluster.script(check)).exits(1).stdout;
    assert!(report.contains("host-unreachable") && report.contains("certs.d/registry.test"), "{report}");
}

/// The cluster file of the manual exempts `docker.io/library/*`.
fn assert_image_id_is_refused(cluster: &Cluster) {
    let run = "kubectl run by-id --namespace=shop --image=sha256:5f1c2d9a5f1c";
    ProgramOutput::from_command(&mut cluster.script(run)).exits(1).notes("the ID of any image");
}

/// Installs a certificate in its last days, and follows the section "Renew the certificate".
fn assert_certificate_is_renewed(cluster: &Cluster) {
    let [list_events, renew]: [String; 2] = read_blocks("Renew the certificate", "sh").try_into().unwrap();
    let shorten = "openssl req -x509 -key webhook/tls.key -CA webhook/ca.crt -CAkey webhook/ca.key -days 20 -subj /CN=old \
                   -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:quorate.quorate.svc | \
                   cat - webhook/ca.crt >webhook/tls.crt";
    cluster.run_script(&renew.replace("quorate webhook certificate webhook", shorten));
    poll_until("the Event", || cluster.run_script(&list_events).contains("secret/quorate-webhook"));

    cluster.run_script(&renew);
    for replica in cluster.list_replicas() {
        let check =
            format!("openssl s_client -connect {replica} </dev/null | openssl x509 -checkend 100000000");
        poll_until("the new certificate", || {
            ProgramOutput::from_command(&mut cluster.script(&check)).code == 0
        });
    }
}

/// A `StatefulSet` deletes its Pod before it creates the next one.
fn assert_refused_update_stops_no_pod(cluster: &Cluster, approved: &Release, unapproved: &Release) {
    let apply = |release| cluster.apply_workload("StatefulSet", "shop", "database", release);
    let wait_for_pod = || {
        cluster.kubectl("rollout status statefulset/database --namespace=shop --timeout=5m");
        cluster.list("pods --namespace=shop --selector=app=database")[0]["metadata"]["uid"].clone()
    };
    apply(approved).exits(0);
    let first = wait_for_pod();
    apply(unapproved).exits(1).notes(MISSING_VOTE);
    assert_eq!(wait_for_pod(), first);
    apply(&cluster.release("5", &TWO_BUILDERS)).exits(0);
    assert_ne!(wait_for_pod(), first);
}

/// A node runs a static Pod without admission. `audit` still finds it through its mirror Pod.
fn assert_static_pod_is_visible(cluster: &Cluster, unapproved: &Release) {
    let spec = json!({ "containers": pod_spec(unapproved)["containers"] });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "static", "namespace": "shop" }, "spec": spec });
    cluster.env.write("static.json", pod.to_string());
    cluster.run_script("cluster-node run 1 cp static.json /etc/static-pods");
    cluster.kubectl("wait --for=create pod/static-node1 --namespace=shop --timeout=5m");
    let report =
        ProgramOutput::from_command(&mut cluster.script("quorate audit --namespace shop")).exits(1).stdout;
    assert!(report.contains("Node node1") && report.contains(MISSING_VOTE), "{report}");
}

/// The namespace `default` has a Pod that lacks a vote. The user `viewer` can list the Pods of only this namespace.
fn assert_audit_logs_in_like_kubectl(cluster: &Cluster) {
    cluster.run_script(
        r#"kubectl create serviceaccount viewer
        kubectl create role viewer --verb=list --resource=pods
        kubectl create rolebinding viewer --role=viewer --user=viewer --serviceaccount=default:viewer
        mkdir login; cd login
        kubectl create token viewer >token
        cp "$CLUSTER_FOLDER/ca.crt" .
        # Without extensions, the certificate has version 1.
        openssl req -new -newkey rsa:2048 -nodes -subj /CN=viewer -keyout viewer.key |
            openssl x509 -req -CA ca.crt -CAkey "$CLUSTER_FOLDER/ca.key" -days 1 -out viewer.crt
        printf '#!/bin/sh\ncase $KUBERNETES_EXEC_INFO in *"$SERVER"*) cat "$1" ;; *) exit 1 ;; esac\n' >plugin
        chmod +x plugin"#,
    );
    let read = |name: &str| fs::read_to_string(cluster.env.path("login").join(name)).unwrap();
    let server = "https://10.200.0.1:6443";
    let plugin = |name: &str, status: Value| {
        let version = "client.authentication.k8s.io/v1";
        cluster.env.write(
            name,
            json!({ "apiVersion": version, "kind": "ExecCredential", "status": status }).to_string(),
        );
        json!({ "exec": {
            "apiVersion": version, "command": "./plugin", "args": [name], "interactiveMode": "Never",
            "provideClusterInfo": true, "env": [{ "name": "SERVER", "value": server }],
        } })
    };
    let run = |tls: &Value, user: &Value, command: &str| {
        let mut entry = tls.clone();
        entry["server"] = server.into();
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "test" } }],
            "clusters": [{ "name": "test", "cluster": entry }], "users": [{ "name": "test", "user": user }],
        });
        cluster.env.write("login/config", config.to_string());
        ProgramOutput::from_command(&mut cluster.script(&format!("{command} --kubeconfig login/config")))
    };
    let audit = "quorate audit --namespace default";
    let (verified, token) = (json!({ "certificate-authority": "ca.crt" }), json!({ "tokenFile": "token" }));
    let identity =
        json!({ "clientCertificateData": read("viewer.crt"), "clientKeyData": read("viewer.key") });
    for (tls, user) in [
        (&verified, token.clone()),
        (&verified, json!({ "client-certificate": "viewer.crt", "client-key": "viewer.key" })),
        (&verified, plugin("token.json", json!({ "token": read("token").trim() }))),
        (&verified, plugin("identity.json", identity)),
        (&json!({ "certificate-authority": "ca.crt", "tls-server-name": "open.test" }), token.clone()),
        (&json!({ "insecure-skip-tls-verify": true }), token.clone()),
    ] {
        run(tls, &user, "kubectl get pods").exits(0);
        let report = run(tls, &user, audit).exits(1).stdout;
        assert!(report.contains("Deployment warned") && report.contains(MISSING_VOTE), "{user}: {report}");
    }
    run(&verified, &token, "quorate audit").exits(3).notes("status 403").notes("--namespace");
    run(&verified, &token, &format!("{audit} --events")).exits(1).notes("cannot write all Events");
    run(&verified, &json!({ "token": "wrong" }), audit).exits(3).notes("status 401");
    run(&json!({ "certificate-authority": "../webhook/ca.crt" }), &token, audit)
        .exits(3)
        .notes("certificate");
}

fn manage_with_helm(cluster: &Cluster) {
    let release = cluster.release("1", &TWO_BUILDERS);
    cluster.run_script("cluster-node up 1");
    let install = cluster.prepare_helm_installation();
    cluster.run_script(&install);
    cluster.wait_for_warning();

    cluster.env.write("cluster.toml", read_blocks("Refuse images", "toml").remove(0));
    let install = format!(
        "{install} --set namespaceSelector.matchLabels.checked=always,audit.enabled=true,audit.namespaces[0]=shop"
    );
    cluster.run_script(&install);
    cluster.run_script("kubectl create namespace shop; kubectl label namespace shop checked=always");
    cluster.wait_for_refusals();
    cluster.assert_runs("web", &release);
    let probe = "run probe --image=example.com/none:1 --dry-run=server";
    poll_until("a namespace without checks", || !cluster.kubectl(probe).contains("Warning"));
    ProgramOutput::from_command(&mut cluster.script(&format!("kubectl {probe} --namespace=shop")))
        .exits(1)
        .notes("denied the request");

    assert_withdrawal_is_not_blocked(cluster, &install, &release);
    assert_wrong_upgrades_change_nothing(cluster, &install);
    assert_audit_job_reports_dissent(cluster, &release);
    cluster.wait_for_answer(&format!("{}@{}", release.reference, release.digest), "refused");
    assert_restart_stops_no_pod(cluster);
    assert_first_monitor_job_asks_for_repositories(cluster, &install);
    assert_updates_work_without_webhook(cluster);

    cluster.run_script(&read_blocks("Install with Helm", "sh").remove(1));
    let kinds = "validatingwebhookconfigurations,mutatingwebhookconfigurations,clusterroles,customresourcedefinitions";
    poll_until("the removal", || !cluster.kubectl(&format!("get {kinds} --output=name")).contains("quorate"));
    poll_until("a Pod without checks", || {
        ProgramOutput::from_command(&mut cluster.script(&format!("kubectl {probe} --namespace=shop"))).code
            == 0
    });
}

/// Each wrong upgrade fails, and changes no object. The Deployment `web` must run an approved release.
fn assert_wrong_upgrades_change_nothing(cluster: &Cluster, install: &str) {
    cluster.run_script(
        "sed s/^quorum/qorum/ quorate.toml >typo.toml; quorate webhook certificate other; quorate key generate wrong.key; \
         sed s/enforce/warn/ cluster.toml >warn.toml",
    );
    let read_versions = || {
        cluster.kubectl(
            "get configmap/quorate validatingwebhookconfiguration/quorate mutatingwebhookconfiguration/quorate \
             deployment/quorate --namespace=quorate --output='jsonpath={.items[*].data} {.items[*].metadata.generation}'",
        )
    };
    let versions = read_versions();

    let without_mode = install.replace("--set-file cluster=cluster.toml", "");
    ProgramOutput::from_command(&mut cluster.script(&without_mode)).exits(1).notes("states a `mode`");

    for (upgrade, finding) in [
        (install.replace("--set-file authority=webhook/ca.crt", ""), "it gets no authority"),
        (install.replace("webhook/ca.crt", "other/ca.crt"), "from another authority"),
        (install.replace("cluster=cluster.toml", "cluster=warn.toml"), "would leave the mode `enforce`"),
        (install.replace("policy=quorate.toml", "policy=typo.toml"), "qorum"),
        (format!(r"{install} --set-file 'files.garnix\.key\.pub=wrong.key.pub'"), MISSING_VOTE),
        // The previous revision has the typing error.
        ("helm rollback quorate --namespace quorate".to_owned(), "qorum"),
    ] {
        ProgramOutput::from_command(&mut cluster.script(&upgrade))
            .exits(1)
            .notes("quorate-upgrade-check")
            .notes(finding);
        let log = cluster.read_last_upgrade_check();
        assert!(log.contains(finding), "{log}");
        assert_eq!(read_versions(), versions, "{finding}");
    }

    clear_stopped_rollback(cluster, install);
}

/// Helm leaves a refused rollback pending, and accepts no upgrade until another rollback succeeds.
fn clear_stopped_rollback(cluster: &Cluster, install: &str) {
    ProgramOutput::from_command(&mut cluster.script(install)).exits(1).notes("in progress");
    cluster.run_script(
        "deployed=$(helm history quorate --namespace quorate | awk '/[[:space:]]deployed[[:space:]]/ { print $1 }')
        helm rollback quorate --namespace quorate --no-hooks \"$deployed\"",
    );
}

fn assert_withdrawal_is_not_blocked(cluster: &Cluster, install: &str, release: &Release) {
    cluster.run_script(&format!(
        "cp quorate.toml withdrawn.toml
        quorate policy withdraw {} --reason CVE-2026-1234 --policy withdrawn.toml",
        release.reference
    ));
    cluster.run_script(&install.replace("policy=quorate.toml", "policy=withdrawn.toml"));
    let log = cluster.read_last_upgrade_check();
    assert!(log.contains(&format!("{} in shop", release.digest)) && log.contains("CVE-2026-1234"), "{log}");
    cluster.wait_for_answer(&release.reference, "refused");

    let rollback =
        ProgramOutput::from_command(&mut cluster.script("helm rollback quorate --namespace quorate --wait"));
    rollback.exits(1).notes("would end (CVE-2026-1234)").notes("--no-hooks REVISION");
    cluster.wait_for_answer(&release.reference, "refused");

    clear_stopped_rollback(cluster, install);
    cluster.run_script(&format!("{install} --set upgradeCheck=warn"));
    let log = cluster.read_last_upgrade_check();
    assert!(log.contains("would end (CVE-2026-1234)"), "{log}");
    cluster.wait_for_answer(&release.reference, "met");
}

fn assert_first_monitor_job_asks_for_repositories(cluster: &Cluster, install: &str) {
    // This cluster has no storage class.
    let volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "state" },
        "spec": { "accessModes": ["ReadWriteOnce"], "capacity": { "storage": "64Mi" }, "hostPath": { "path": "/tmp" } },
    });
    cluster.env.write("volume.json", volume.to_string());
    cluster.run_script(
        "kubectl apply --filename=volume.json; sed '/^repository/s,/app,/*,' quorate.toml >wide.toml",
    );

    // Helm fails only if the Job ends before the webhook is ready.
    let upgrade = install.replace("policy=quorate.toml", "policy=wide.toml");
    cluster.run_script(&format!("{upgrade} --set monitor.enabled=true || true"));
    cluster.wait_for_rollout("quorate", "quorate");

    let logs = "kubectl logs --namespace=quorate --selector=app.kubernetes.io/name=quorate-monitor || true";
    poll_until("the hint of the first run", || cluster.run_script(logs).contains("--repository"));
}

/// A restart is refused, and keeps the running Pods. The image of the Deployment `web` must have a dissent.
fn assert_restart_stops_no_pod(cluster: &Cluster) {
    let update = |command: &str| {
        ProgramOutput::from_command(&mut cluster.script(&format!("kubectl --namespace=shop {command}")))
    };
    let set_variable = "set env deployment/web A=b";
    poll_until("the dissent", || {
        update(&format!("{set_variable} --dry-run=server")).stderr.contains(DISSENT)
    });

    update(set_variable).exits(1).notes(DISSENT);
    update("rollout restart deployment/web").exits(1).notes(DISSENT);
    update("set image deployment/web app=registry.test/acne/app:1").exits(1).notes("denied the request");
    update("label deployment/web team=blue").exits(0);
    assert_eq!(cluster.list("replicasets --namespace=shop --selector=app=web").len(), 1);
}

/// The audit job reports a new dissent as an Event. The Deployment `web` must run `release`.
fn assert_audit_job_reports_dissent(cluster: &Cluster, release: &Release) {
    let run_job = |name: &str| {
        cluster.kubectl(&format!("create job {name} --from=cronjob/quorate-audit --namespace=quorate"));
        let mut status = Value::Null;
        poll_until("the end of the job", || {
            status = cluster.list(&format!("jobs --namespace=quorate --field-selector=metadata.name={name}"))
                [0]["status"]
                .take();
            status["succeeded"] == 1 || status["failed"] == 1
        });
        (status["succeeded"] == 1, cluster.kubectl(&format!("logs job/{name} --namespace=quorate")))
    };
    // The job and the webhook write the same Event for a Pod, so its source changes.
    let list_events = || cluster.list("events --all-namespaces --field-selector=reason=ImageRefused");
    let events_of_job = || cluster.list("events --all-namespaces --field-selector=source=quorate-audit");
    let (has_succeeded, log) = run_job("before");
    assert!(has_succeeded && log.contains("1 approved") && events_of_job().is_empty(), "{log}");

    let audit = "quorate audit --policy withdrawn.toml --namespace shop";
    let report = ProgramOutput::from_command(&mut cluster.script(audit)).exits(1).stdout;
    assert!(report.contains("Deployment web") && report.contains("CVE-2026-1234"), "{report}");

    cluster.dissent(release);
    for name in ["after", "again"] {
        let (has_succeeded, log) = run_job(name);
        assert!(!has_succeeded && log.contains("wrote 1 Event") && list_events().len() == 1, "{log}");
    }
    // The replicas have a cached approval, so only the job can have read the dissent.
    poll_until("an entry of a replica with the dissent", || {
        let entry = &cluster.list("cacheentries --namespace=quorate")[0]["spec"];
        entry["dissent"] == true && entry["signature"] != ""
    });
    let description = cluster.kubectl("describe pods --namespace=shop --selector=app=web");
    let is_event = |line: &str| line.contains("ImageRefused") && line.contains(DISSENT);
    assert!(description.lines().any(is_event), "{description}");
}

/// While the webhook is down, only new images wait for it. The Deployment `web` runs in the namespace `shop`.
fn assert_updates_work_without_webhook(cluster: &Cluster) {
    let mut pod = pod_spec(&cluster.release("2", &TWO_BUILDERS));
    pod["containers"][0]["command"] = json!(["/bin/sleep", "0"]);
    pod["restartPolicy"] = "Never".into();
    let job = json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "task" }, "spec": { "template": { "spec": pod } } });
    // Only the scheduler heeds a cordon. With a node selector, the kubelet could get the Pod before the label, and reject it.
    cluster.kubectl("cordon node1");
    cluster.apply("shop", &job).exits(0);
    poll_until("the Pod of the Job", || {
        cluster.list("pods --namespace=shop --selector=job-name=task").len() == 1
    });

    cluster.kubectl("scale deployment/quorate --namespace=quorate --replicas=0");
    let change_image = "kubectl set image deployment/web app=other --namespace=shop --dry-run=server";
    poll_until("the outage", || {
        let replicas = cluster.list("pods --namespace=quorate --selector=app.kubernetes.io/name=quorate");
        replicas.is_empty()
            && ProgramOutput::from_command(&mut cluster.script(change_image))
                .stderr
                .contains("failed calling webhook")
    });
    let debug = "kubectl debug \"$(kubectl get pods -n shop -l app=web -o name)\" --namespace=shop --image=other --profile=general";
    ProgramOutput::from_command(&mut cluster.script(debug)).exits(1).notes("failed calling webhook");

    cluster.kubectl("uncordon node1");
    cluster.kubectl("wait --for=condition=Complete job/task --namespace=shop --timeout=5m");
    cluster.kubectl("label pods --namespace=shop --selector=app=web team=blue");
    cluster.kubectl("scale deployment/web --namespace=shop --replicas=0");
    poll_until("no Pod", || cluster.list("pods --namespace=shop --selector=app=web").is_empty());
}

fn survive_outages(cluster: &Cluster) {
    let approved = cluster.release("1", &TWO_BUILDERS);
    let unapproved = cluster.release("2", &["github"]);
    cluster.run_script("cluster-node up 1; cluster-node up 2");
    cluster.install_webhook();
    cluster.refuse_images();
    let restart_webhook = || {
        cluster.kubectl("rollout restart deployment/quorate --namespace=quorate");
        cluster.wait_for_rollout("quorate", "quorate");
    };
    let wait_for_replicas =
        |nodes: [&str; 2]| poll_until("the replicas", || cluster.list_nodes_of_webhook() == nodes);
    for _ in 0..4 {
        restart_webhook();
        wait_for_replicas(["node1", "node2"]);
    }
    assert_hanging_registry_gives_a_warning(cluster, &approved);
    assert_replicas_leave_a_dead_node_at_once(cluster);

    let outage = measure_outage(cluster, &approved, || wait_for_replicas(["node1", "node1"]));
    eprintln!("measured: a node with one replica dies: no Pod is admitted for {outage:.0?}");
    cluster.assert_runs("approved", &approved);
    cluster.assert_is_refused("unapproved", &unapproved);

    // After a drain, both replicas can be on one node.
    cluster.run_script("cluster-node up 2; kubectl cordon node1");
    restart_webhook();
    wait_for_replicas(["node2", "node2"]);
    cluster.kubectl("uncordon node1");
    let outage = measure_outage(cluster, &approved, || wait_for_replicas(["node1", "node1"]));
    eprintln!("measured: a node with both replicas dies: no Pod is admitted for {outage:.0?}");

    // The webhook must not block its own start.
    cluster.run_script("cluster-node down 1");
    poll_until("no replica", || cluster.list_nodes_of_webhook().is_empty());
    cluster.run_script("cluster-node up 1");
    cluster.assert_runs("approved-later", &approved);
    cluster.assert_is_refused("unapproved-later", &unapproved);
}

/// Switches the second node off, and waits until `wait_for_recovery` has returned and a Pod is admitted. Returns the
/// longest time without an admitted Pod.
fn measure_outage(
    cluster: &Cluster,
    approved: &Release,
    wait_for_recovery: impl FnOnce() + Send,
) -> Duration {
    let probe = format!("kubectl run probe --image={} --namespace=shop --dry-run=server", approved.reference);
    let (mut admitted_at, mut longest) = (Instant::now(), Duration::ZERO);
    cluster.run_script("cluster-node down 2");
    std::thread::scope(|scope| {
        let recovery = scope.spawn(wait_for_recovery);
        poll_until("the recovery", || {
            let is_admitted = ProgramOutput::from_command(&mut cluster.script(&probe)).code == 0;
            if is_admitted {
                longest = longest.max(std::mem::replace(&mut admitted_at, Instant::now()).elapsed());
            }
            is_admitted && recovery.is_finished()
        });
    });
    longest
}

/// Both webhooks answer before the API server gives up, so the user gets a warning about the image.
fn assert_hanging_registry_gives_a_warning(cluster: &Cluster, release: &Release) {
    let rule = "INPUT --destination 10.200.0.2 --jump DROP";
    cluster.run_script(&format!("iptables --append {rule}"));
    let by_digest = format!("{}@sha256:{}", release.reference, "a".repeat(64));
    for image in [format!("{}-unknown", release.reference), by_digest] {
        let begun = Instant::now();
        let answer = cluster.kubectl(&format!("run probe --image={image} --dry-run=server"));
        eprintln!("measured: the registry hangs: a Pod with {image} waits {:.1?}", begun.elapsed());
        assert!(answer.contains(&format!("Warning: {image}: ")), "{answer}");
    }
    cluster.run_script(&format!("iptables --delete {rule}"));
}

/// Kubernetes gives each Pod five minutes on a dead node, unless the Pod has a toleration of its own.
fn assert_replicas_leave_a_dead_node_at_once(cluster: &Cluster) {
    let replicas = cluster.list(REPLICAS);
    assert!(!replicas.is_empty());
    for replica in replicas {
        let tolerations = replica["spec"]["tolerations"].as_array().unwrap().iter();
        let of_dead_node = tolerations.filter(|one| one["key"] == "node.kubernetes.io/unreachable");
        let seconds: Vec<_> = of_dead_node.map(|one| one["tolerationSeconds"].as_u64()).collect();
        assert_eq!(seconds, [Some(0)], "{replica}");
    }
}
