//! `webhook check` compares new settings with a webhook that is installed in a real API server. `cluster.rs` runs it as the
//! hook of the chart.

use quorate_bed::{Fault, Tuf};
use quorate_support::hostile_tenant::deep_pod;
use quorate_support::peers::api_server::{ApiServer, CLUSTER_TOML};
use quorate_support::peers::vote_store::VoteStore;
use quorate_support::waiting::poll_until;
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::{Value, json};

pub(crate) fn check_upgrades(cluster: &ApiServer) {
    let env = TestEnv::start();
    let [approved, unapproved] =
        ["1", "2"].map(|number| env.assemble_candidate(&format!("git-{number}"), number));
    env.attest_all(&approved, &["github", "garnix"]);
    VoteStore::install(cluster, &env);
    cluster.kubectl(&["delete", "mutatingwebhookconfiguration,validatingwebhookconfiguration", "quorate"]);
    for (name, namespace, image) in [
        ("web", "shop", &*approved.reference),
        ("old", "default", &unapproved.reference),
        ("dns", "kube-system", "redis"),
    ] {
        cluster.kubectl(&["run", name, "--namespace", namespace, "--image", image]);
    }
    cluster.kubectl(&[
        "create",
        "cronjob",
        "weekly",
        "--namespace=kube-public",
        "--schedule=@weekly",
        "--image=nginx",
    ]);

    // No finding below may depend on this Pod.
    let deep = deep_pod("redis").to_string();
    let created = cluster.kubectl_with_stdin(
        &["create", "--raw=/api/v1/namespaces/kube-system/pods", "--filename=-"],
        deep.as_bytes(),
    );
    assert!(created.status.success(), "{created:?}");
    let stored = cluster.kubectl(&["get", "--raw=/api/v1/namespaces/kube-system/pods/web"]);
    assert_eq!(stored.matches("f:a\"").count(), 200);

    // The account of the webhook also gets the rights of the check.
    let account = "--serviceaccount=quorate:quorate";
    cluster.kubectl(&[
        "create",
        "clusterrole",
        "check",
        "--verb=get,list",
        "--resource=deployments,configmaps,namespaces",
    ]);
    cluster.kubectl(&["create", "clusterrolebinding", "check", "--clusterrole=check", account]);

    let check = |policy: &str, settings: &str, options: &str| run_check(&env, policy, settings, options);
    let policy = env.policy_text(2);
    assert_eq!(count_findings(&check(&policy, CLUSTER_TOML, "").exits(0)), []);

    env.quorate(&["key", "generate", "wrong.key"]).exits(0);
    let wrong_key = policy.replace("garnix.key.pub", "wrong.key.pub");
    let refused = check(&wrong_key, CLUSTER_TOML, "").exits(1).notes("upgradeCheck=warn");
    assert_eq!(count_findings(&refused), [("lost", 1)]);
    assert_eq!(refused.json()["lost"][0]["image"], approved.reference.as_str());

    let other = TestEnv::start();
    let other_root = format!("--trusted-root {}", other.path("root.json").display());
    check(&policy, CLUSTER_TOML, &other_root).exits(1);
    check(&policy.replace("acme/app", "acme/apq"), CLUSTER_TOML, "").exits(1);
    // The origin replaces a mirror that lacks the images.
    let empty_mirror =
        format!("{CLUSTER_TOML}[[mirror]]\nregistry = \"{}\"\nlocation = \"{}\"\n", env.host(), other.host());
    check(&policy, &empty_mirror, "").exits(0);
    other.bed.registry.add_fault(Fault::status(401));
    check(&policy, &empty_mirror, "").exits(0).notes(&format!("the mirror {} has failed", other.host()));
    other.bed.registry.clear_faults();

    // The exemption of the idle CronJob ends. Only the mode `enforce` would refuse its next Pod.
    let only_shop = "version = 1\nmode = \"warn\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";
    let no_exemption = &format!("{only_shop}[[namespace]]\nname = \"kube-public\"\nmode = \"enforce\"\n");
    assert_eq!(count_findings(&check(&policy, no_exemption, "").exits(1)), [("lost", 1)]);
    assert_eq!(count_findings(&check(&policy, only_shop, "").exits(0)), [("lost", 1)]);
    check(&policy, no_exemption, "--namespace-selector kubernetes.io/metadata.name=default").exits(0);

    let enforcing = format!("{CLUSTER_TOML}[[namespace]]\nname = \"default\"\nmode = \"enforce\"\n");
    let switched = check(&policy, &enforcing, "").exits(1).notes("would refuse Pods in `default`");
    assert_eq!(count_findings(&switched), [("newlyEnforced", 1)]);

    // A withdrawal or a revocation only excuses the images of its policy.
    let withdrawal = env.print_withdrawal(&approved.reference);
    let revocation = policy.replace("\"garnix.key.pub\"", "\"garnix.key.pub\"\nrevoked = \"compromised\"");
    for urgent in [format!("{policy}\n{withdrawal}"), revocation] {
        let run = check(&urgent, CLUSTER_TOML, "").exits(0).notes("That stops no upgrade");
        assert_eq!(count_findings(&run), [("lost", 1)]);
        assert_eq!(count_findings(&check(&urgent, no_exemption, "").exits(1)), [("lost", 2)]);
    }

    check_upgrades_during_outage(cluster, &env, &unapproved);
    check_upgrades_without_lists(cluster, &env);
}

/// A list that fails leaves the upgrade undecided, and hides no loss that another list shows.
fn check_upgrades_without_lists(cluster: &ApiServer, env: &TestEnv) {
    let wait_for_denial = |resource: &str| {
        let question = ["auth", "can-i", "list", resource, "--as=system:serviceaccount:quorate:quorate"];
        poll_until("the denial", || !cluster.kubectl_with_stdin(&question, b"").status.success());
    };
    // These settings end the installed exemption.
    let policy = env.policy_text(2).replace("acme/app", "acme/*");
    let check = || run_check(env, &policy, CLUSTER_TOML, "");

    let only_pods = json!({ "rules": [{ "apiGroups": [""], "resources": ["pods"], "verbs": ["list"] }] });
    cluster.kubectl(&["patch", "clusterrole/quorate", "--patch", &only_pods.to_string()]);
    wait_for_denial("cronjobs");
    check().exits(1).notes("warning: idle workloads are not checked");

    cluster.kubectl(&["delete", "clusterrole/quorate"]);
    wait_for_denial("pods");
    check().exits(3).notes("error: the running images are not checked");
}

fn check_upgrades_during_outage(cluster: &ApiServer, env: &TestEnv, unapproved: &Release) {
    let check = |policy: &str, settings: &str, options: &str| run_check(env, policy, settings, options);
    let install = |files: Value| {
        let patch = json!({ "data": files }).to_string();
        cluster.kubectl(&["patch", "configmap/quorate", "--namespace=quorate", "--patch", &patch]);
    };
    let policy = env.policy_text(2);

    env.bed.registry.add_fault(Fault::status(503));
    let longer_outage = CLUSTER_TOML.replacen('\n', "\nstale = \"3d\"\n", 1);
    assert_eq!(count_findings(&check(&policy, &longer_outage, "").exits(0)), [("undecided", 2)]);

    // A new replica could not start without this TUF repository.
    env.write("tuf-root.json", Tuf::start(&env.bed.trusted_root()).first_root());
    let trust = format!("[trust.default]\ntuf = \"http://{}\"\ntuf_root = \"tuf-root.json\"\n", env.host());
    check(&format!("{policy}\n{trust}"), CLUSTER_TOML, "").exits(3);

    // The outage goes on. An upgrade may add an exemption, but not end one.
    let exempting =
        format!("{CLUSTER_TOML}[[exempt]]\nrepository = {:?}\nreason = \"outage\"\n", env.repository());
    let wide_policy = policy.replace("acme/app", "acme/*");
    assert_eq!(count_findings(&check(&wide_policy, &exempting, "").exits(0)), []);
    install(json!({"quorate.toml": wide_policy, "cluster.toml": exempting}));
    assert_eq!(count_findings(&check(&wide_policy, CLUSTER_TOML, "").exits(1)), [("lost", 2)]);

    // No node has reported the digests of these Pods, so each tag may point to an exempt digest.
    let by_digest =
        format!("{exempting}digest = {:?}\nuntil = \"2999-01-01T00:00:00Z\"\n", unapproved.digest);
    install(json!({"cluster.toml": by_digest}));
    assert_eq!(count_findings(&check(&wide_policy, &by_digest, "").exits(0)), [("undecided", 2)]);
    assert_eq!(count_findings(&check(&wide_policy, CLUSTER_TOML, "").exits(1)), [("lost", 2)]);

    // An ended exemption is also a loss while the TUF repository of the installed webhook is down.
    let with_tuf = format!("{wide_policy}\n{trust}");
    let root = std::fs::read_to_string(env.path("tuf-root.json")).unwrap();
    install(json!({"quorate.toml": with_tuf, "cluster.toml": exempting, "tuf-root.json": root}));
    let ended = check(&with_tuf, CLUSTER_TOML, "").exits(1).notes("only exemptions are compared");
    assert_eq!(count_findings(&ended), [("lost", 2)]);
    assert_eq!(count_findings(&check(&with_tuf, &exempting, "").exits(0)), []);
}

fn run_check(env: &TestEnv, policy: &str, settings: &str, options: &str) -> ProgramOutput {
    env.write("new.toml", policy);
    env.write("new-cluster.toml", settings);
    let command = format!("webhook check --policy new.toml --cluster new-cluster.toml -o json {options}");
    env.quorate_with(&command.split_whitespace().collect::<Vec<_>>(), &[("KUBECONFIG", "kubeconfig")])
}

/// Each list of findings that is not empty, with the number of its images.
fn count_findings(run: &ProgramOutput) -> Vec<(&'static str, usize)> {
    let report = run.json();
    assert_eq!(report["images"], 3, "{}", run.stderr);
    let counts =
        ["lost", "newlyEnforced", "undecided"].map(|list| (list, report[list].as_array().unwrap().len()));
    counts.into_iter().filter(|(_, count)| *count > 0).collect()
}
