//! `webhook check`. `tests/peers/admission/upgrade_check.rs` runs it with a real API server.

use std::fs;

use quorate_bed::{Fault, FaultAction};
use quorate_support::webhook_client::pod_with_image;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::{Value, json};

use super::list_server::{ListServer, start_env, workload_with_image};

const WARN: &str = "version = 1\nmode = \"warn\"\n";
const ENFORCE: &str = "version = 1\nmode = \"enforce\"\n";

/// Starts a cluster whose webhook has the policy of the environment, and the cluster file `settings`.
fn start_installed(settings: &str) -> (TestEnv, ListServer) {
    let (env, server) = start_env(settings);
    server.install_webhook(&mut env.command(&[]));
    (env, server)
}

fn check_new_settings(env: &TestEnv, settings: &str, options: &[&str]) -> ProgramOutput {
    env.write("cluster.toml", settings);
    let arguments = [&["webhook", "check", "--cluster=cluster.toml"], options].concat();
    env.quorate_with(&arguments, &[("KUBECONFIG", "kubeconfig")])
}

/// Like [`check_new_settings`], with the way through for an intended loss.
fn check_with_only_warnings(env: &TestEnv, options: &[&str]) -> ProgramOutput {
    let arguments = [&["webhook", "check", "--cluster=cluster.toml"], options].concat();
    env.quorate_with(&arguments, &[("KUBECONFIG", "kubeconfig"), ("QUORATE_REFUSE_LOSS", "false")])
}

fn enforce_namespaces(names: &[&str]) -> String {
    let tables = names.iter().map(|name| format!("[[namespace]]\nname = \"{name}\"\nmode = \"enforce\"\n"));
    format!("{WARN}{}", tables.collect::<Vec<_>>().concat())
}

#[test]
fn the_switch_to_enforce_stops_if_it_would_refuse_an_image() {
    let (env, server) = start_installed(&enforce_namespaces(&["old"]));
    let mut sleeping = workload_with_image("redis:7");
    sleeping["spec"]["replicas"] = 0.into();
    let backup = json!({ "spec": { "jobTemplate": workload_with_image("restic/restic:0.17") } });
    server.add("pods", "old", "db", pod_with_image("postgres:16"));
    server.add("pods", "shop", "db", pod_with_image("postgres:16"));
    server.add("deployments", "shop", "cache", sleeping);
    server.add("cronjobs", "jobs", "backup", backup);

    let switched = enforce_namespaces(&["old", "shop", "jobs"]);
    check_new_settings(&env, &switched, &[]).exits(1).shows(snapbox::str![[r#"
--- stdout
Not approved, and in a namespace with the mode `enforce`:
  postgres:16 in old, shop
    neither the policy nor an exemption of the cluster matches it
  redis:7 in shop
    neither the policy nor an exemption of the cluster matches it
  restic/restic:0.17 in jobs
    neither the policy nor an exemption of the cluster matches it

0 of 3 running images would lose the approval.
--- stderr
warning: the new settings refuse 3 running images that the installed settings do not approve either
error: the switch to the mode `enforce` would refuse Pods in `jobs`, `shop`

hint: correct the settings, or exempt or replace these images first
hint: if the change is intended, set QUORATE_REFUSE_LOSS=false. With Helm, add `--set upgradeCheck=warn`, or skip the check with `--set upgradeCheck=skip` or `--no-hooks`
hint: after a stopped rollback, Helm refuses upgrades until you run `helm rollback quorate --namespace quorate --no-hooks REVISION` with the revision that `helm history quorate --namespace quorate` marks as `deployed`
--- exit code 1

"#]]);
    check_new_settings(&env, &switched, &["--refuse-loss"]).exits(1);
    check_with_only_warnings(&env, &[])
        .exits(0)
        .notes("warning: the switch to the mode `enforce` would refuse Pods in `jobs`, `shop`");

    // A namespace that is enforced already, or has no refused image, stops nothing.
    let run = check_new_settings(&env, &enforce_namespaces(&["old", "empty"]), &["-o", "json"]);
    assert_eq!(run.exits(0).json()["newlyEnforced"][0]["namespaces"], json!(["old", "shop"]));
    let exempting = format!("{switched}[[exempt]]\nrepository = \"docker.io/*\"\nreason = \"known\"\n");
    assert_eq!(check_new_settings(&env, &exempting, &[]).exits(0).stderr, "");

    let revocation = "\"garnix.key.pub\"\nrevoked = \"compromised\"";
    env.write("urgent.toml", env.policy_text(2).replace("\"garnix.key.pub\"", revocation));
    check_new_settings(&env, &enforce_namespaces(&["old"]), &["--policy=urgent.toml"]).exits(0);
    // The revocation is not meant for these images.
    check_new_settings(&env, &switched, &["--policy=urgent.toml"]).exits(1);
}

#[test]
fn a_rollback_that_ends_a_protection_is_stopped() {
    let (env, server) = start_env(ENFORCE);
    let release = env.approved_candidate("git-1", "1");
    env.write("earlier.toml", env.read_policy());
    env.add_rules("min_sequence = 7");
    env.withdraw(&release);
    env.add_builder_fields("basement", "revoked = \"compromised\"");
    server.install_webhook(&mut env.command(&[]));

    let check = |policy: &str| check_new_settings(&env, ENFORCE, &[policy]);
    check("--policy=earlier.toml").exits(1).shows(snapbox::str![[r#"
--- stdout
0 of 0 running images would lose the approval.
--- stderr
warning: `min_sequence` of `server1.example/acme/app` would fall from 7 to 0
warning: a revocation of the builder `basement` would end, so that its revoked votes count again
warning: the withdrawal of sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa in `server1.example/acme/app` would end (withdrawn)
error: the new settings would end 3 protections

hint: install the current policy and cluster file, also to return to an earlier image
hint: if the change is intended, set QUORATE_REFUSE_LOSS=false. With Helm, add `--set upgradeCheck=warn`, or skip the check with `--set upgradeCheck=skip` or `--no-hooks`
hint: after a stopped rollback, Helm refuses upgrades until you run `helm rollback quorate --namespace quorate --no-hooks REVISION` with the revision that `helm history quorate --namespace quorate` marks as `deployed`
--- exit code 1

"#]]);
    assert_eq!(check("--policy=quorate.toml").exits(0).stderr, "");

    check_with_only_warnings(&env, &["--policy=earlier.toml"]).exits(0).notes("would end 3 protections");

    // No tenant can hide the loss by breaking the list of Pods.
    server.deny(Some("pods"));
    check("--policy=earlier.toml")
        .exits(1)
        .notes("the running images are not checked")
        .notes("the withdrawal of");
}

#[test]
fn no_stated_mode_excuses_leaving_enforce() {
    let (env, server) = start_installed(&enforce_namespaces(&["shop"]));
    let check = |settings: &str| check_new_settings(&env, settings, &[]);
    let shop_warns = "[[namespace]]\nname = \"shop\"\nmode = \"warn\"\n";

    for weaker in [WARN, &enforce_namespaces(&["shpo"]), &format!("{ENFORCE}{shop_warns}")] {
        check(weaker).exits(1).notes("the namespace `shop` would leave the mode `enforce`");
        check_with_only_warnings(&env, &[]).exits(0);
    }
    for stricter in [&enforce_namespaces(&["shop", "pay"]), ENFORCE] {
        assert_eq!(check(stricter).exits(0).stderr, "", "{stricter}");
    }

    server.install_webhook(&mut env.command(&[]));
    check(WARN).exits(1).notes("each namespace without a table would leave the mode `enforce`");
    check(&format!("{ENFORCE}{shop_warns}")).exits(1).notes("the namespace `shop` would leave");
}

#[test]
fn a_lower_quorum_ends_a_protection() {
    let (env, _server) = start_installed(WARN);
    let check = |quorum| {
        env.write("new.toml", env.policy_text(quorum));
        check_new_settings(&env, WARN, &["--policy=new.toml"])
    };
    check(1).exits(1).notes("would fall from 2 to 1");
    check(2).exits(0);
    check(3).exits(0);
}

#[test]
fn a_cluster_states_its_mode() {
    let (env, server) = start_env("version = 1\n");
    let image = format!("--image=ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let only_warns = [("KUBECONFIG", "kubeconfig"), ("QUORATE_REFUSE_LOSS", "false")];

    for command in [&["webhook", "check"][..], &["webhook", "manifests", &image]] {
        env.quorate(command)
            .exits(2)
            .notes("no cluster file states a `mode`")
            .notes("`--cluster cluster.toml`");
        let with_file = [command, &["--cluster=cluster.toml"]].concat();
        env.quorate(&with_file).exits(2).notes("above the first table");
        env.quorate_with(&with_file, &only_warns).exits(0).notes("warning: no cluster file states");
    }

    // An installed file without a mode means `warn`, so stating that changes nothing but the withdrawal.
    server.install_webhook(env.command(&[]).envs(only_warns));
    assert_eq!(check_new_settings(&env, WARN, &[]).exits(0).stderr, "");
    server.deny(Some("pods"));
    env.withdraw(&env.approved_candidate("git-1", "1"));
    check_new_settings(&env, WARN, &[]).exits(0);
}

#[test]
fn a_changed_file_replaces_the_pods_of_the_manifests() {
    let (env, _server) = start_env(WARN);
    let image = format!("--image=ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let read_annotation = || {
        let objects = env.quorate(&["webhook", "manifests", &image, "--cluster=cluster.toml", "-o", "json"]);
        let objects: Value = serde_json::from_str(&objects.exits(0).stdout).unwrap();
        let deployment = objects["items"].as_array().unwrap().iter().find(|one| one["kind"] == "Deployment");
        deployment.unwrap()["spec"]["template"]["metadata"]["annotations"]["quorate.dev/files"].clone()
    };

    let first = read_annotation();
    assert!(first.is_string() && first == read_annotation());
    env.add_rules("min_sequence = 7");
    assert_ne!(read_annotation(), first);
}

#[test]
fn a_failed_read_of_the_cluster_passes_nothing_but_a_withdrawal() {
    let (env, server) = start_env(ENFORCE);
    check_new_settings(&env, ENFORCE, &[]).exits(0).notes("has no webhook yet");
    env.quorate(&["webhook", "check", "--cluster=cluster.toml"]).exits(3).notes("QUORATE_REFUSE_LOSS=false");

    server.install_webhook(&mut env.command(&[]));
    env.write("installed.toml", env.read_policy());
    env.withdraw(&env.approved_candidate("git-1", "1"));
    env.write("stricter.toml", env.read_policy().replace("quorum = 2", "quorum = 3"));
    let longer_outage = format!("{ENFORCE}stale = \"3d\"\n");

    for (resource, code_of_withdrawal) in [("quorate", 3), ("pods", 0), ("cronjobs", 0)] {
        server.deny(Some(resource));
        check_new_settings(&env, ENFORCE, &[]).exits(code_of_withdrawal);
        check_new_settings(&env, &longer_outage, &[]).exits(3);
        for policy in ["--policy=installed.toml", "--policy=stricter.toml"] {
            check_new_settings(&env, ENFORCE, &[policy]).exits(3);
            check_with_only_warnings(&env, &[policy]).exits(0).notes("warning: ");
        }
    }
}

#[test]
fn installed_settings_of_a_later_version_are_no_first_installation() {
    let (env, server) = start_env(ENFORCE);
    let container = json!({ "name": "quorate", "args": ["--policy", "/etc/quorate/quorate.toml"] });
    let deployment = json!({ "spec": { "template": { "spec": { "containers": [container] } } } });
    server.add("deployments", "quorate", "quorate", deployment);
    server.add(
        "configmaps",
        "quorate",
        "quorate",
        json!({ "data": { "quorate.toml": "version = 1\nlater = 1" } }),
    );

    check_new_settings(&env, ENFORCE, &[]).exits(3).notes("the installed settings are invalid");
}

#[test]
fn a_certificate_in_use_does_not_stop_its_own_renewal() {
    let (env, server) = start_env(ENFORCE);
    env.quorate(&["webhook", "certificate", "faulty", "--namespace=other"]).exits(0);
    let files =
        ["--certificate=faulty/tls.crt", "--certificate-key=faulty/tls.key", "--authority=faulty/ca.crt"];
    let check = || check_new_settings(&env, ENFORCE, &files);
    check().exits(2).fails_with("could not verify the webhook");

    let arguments = ["--policy", "/etc/quorate/quorate.toml", "--certificate", "faulty/tls.crt"];
    let deployment = json!({ "spec": { "template": { "spec": { "containers": [{ "name": "quorate", "args": arguments }] } } } });
    server.add("deployments", "quorate", "quorate", deployment);
    server.add("configmaps", "quorate", "quorate", json!({ "data": { "quorate.toml": "version = 1" } }));
    check().exits(0).notes("warning: the API server cannot verify the running webhook");
}

#[test]
fn a_namespace_that_the_webhook_leaves_out_stops_no_upgrade() {
    let (env, server) = start_env(WARN);
    server.add("pods", "kube-flannel", "network", pod_with_image("ghcr.io/flannel-io/flannel:v0.27"));
    server.install_webhook(env.command(&[]).env("QUORATE_LEAVE_OUT", "cert-manager,kube-flannel"));
    let check = || check_new_settings(&env, ENFORCE, &[]);
    assert_eq!(check().exits(0).stderr, "");

    server.add("pods", "shop", "db", pod_with_image("postgres:16"));
    check().exits(1).notes("would refuse Pods in `shop`");
}

#[test]
fn a_withdrawal_passes_while_the_registry_is_down() {
    let settings = ENFORCE;
    let (env, server) = start_installed(settings);
    let release = env.approved_candidate("git-1", "1");
    server.add("pods", "shop", "web", pod_with_image(&release.reference));
    env.withdraw(&release);
    check_new_settings(&env, settings, &[]).exits(0).notes("That stops no upgrade");

    env.bed.registry.add_fault(Fault::new(FaultAction::Hang));
    let report = check_new_settings(&env, settings, &["--timeout=1s", "-o", "json"]).exits(0).json();
    assert_eq!(report["undecided"][0]["image"], release.reference.as_str());
}

#[test]
fn each_name_of_a_file_leaves_the_installed_settings_readable() {
    let (env, server) = start_env(ENFORCE);
    fs::rename(env.path("garnix.key.pub"), env.path("müller.pub")).unwrap();
    env.edit_policy("garnix.key.pub", "müller.pub");
    env.edit_policy("github.key.pub", "./github.key.pub");
    server.install_webhook(&mut env.command(&[]));
    check_new_settings(&env, WARN, &[]).exits(1).notes("would leave the mode `enforce`");
}

#[test]
fn an_outage_does_not_stop_the_switch_to_enforce() {
    let (env, server) = start_installed(WARN);
    server.add("pods", "shop", "web", pod_with_image(&env.assemble_candidate("git-1", "1").reference));
    let check = || check_new_settings(&env, &enforce_namespaces(&["shop"]), &["-o", "json"]);
    assert_eq!(check().exits(1).json()["newlyEnforced"][0]["answer"], "refused");

    env.bed.registry.add_fault(Fault::status(403));
    assert_eq!(check().exits(0).json()["undecided"][0]["answer"], "undecided");
}

#[test]
fn invalid_files_fail_also_if_the_check_only_warns() {
    let env = TestEnv::start();
    let check = |more: &[&str]| {
        env.quorate_with(&[&["webhook", "check"], more].concat(), &[("QUORATE_REFUSE_LOSS", "false")])
    };
    assert!(
        check(&["-o", "json"]).exits(0).notes("are not compared with the installed").json()["images"]
            .is_null()
    );

    env.write("cluster.toml", "version = 1\nmood = \"enforce\"\n");
    check(&["--cluster", "cluster.toml"]).exits(2).fails_with("mood");
    check(&["--trusted-root", "cluster.toml"]).exits(2).fails_with("trusted root");
    check(&["--ca-file", "cluster.toml"]).exits(3).fails_with("no certificate");
    env.write("typo.toml", env.policy_text(2).replace("quorum", "qorum"));
    check(&["--policy", "typo.toml"]).exits(2).fails_with("qorum");
}

#[test]
fn the_api_server_must_be_able_to_verify_the_certificate() {
    let (env, _server) = start_env(WARN);
    env.quorate(&["webhook", "certificate", "other"]).exits(0);
    let check = |options: &str| {
        let command = format!("--certificate hook/tls.crt --certificate-key {options}");
        check_new_settings(&env, WARN, &command.split(' ').collect::<Vec<_>>())
    };

    let run = check("hook/tls.key --authority hook/ca.crt").exits(0);
    assert!(!run.stderr.contains("certificate"), "{}", run.stderr);
    check("hook/tls.key").exits(2).fails_with("it gets no authority");
    check("hook/tls.key --authority other/ca.crt").exits(2).fails_with("from another authority");
    check("hook/tls.key --authority quorate.toml").exits(2).fails_with("from another authority");
    check("hook/tls.key --authority hook/ca.crt --namespace gate")
        .exits(2)
        .fails_with("not for `quorate.gate.svc`");
    check("other/tls.key --authority hook/ca.crt").exits(2).fails_with("cannot be used together");

    // The step of the hint for a new authority.
    env.write(
        "both.crt",
        ["other/ca.crt", "hook/ca.crt"].map(|path| fs::read(env.path(path)).unwrap()).concat(),
    );
    check("hook/tls.key --authority both.crt").exits(0);
}
