//! `webhook check`. `tests/peers/admission/upgrade_check.rs` runs it with a real API server.

use std::fs;

use quorate_bed::{Fault, FaultAction};
use quorate_support::webhook_client::pod_with_image;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::json;

use super::list_server::{ListServer, start_env, workload_with_image};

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
    format!("version = 1\n{}", tables.collect::<Vec<_>>().concat())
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
    let (env, server) = start_env("version = 1\nmode = \"enforce\"\n");
    let release = env.approved_candidate("git-1", "1");
    env.write("earlier.toml", env.read_policy());
    env.add_rules("min_sequence = 7");
    env.withdraw(&release);
    env.add_builder_fields("basement", "revoked = \"compromised\"");
    server.install_webhook(&mut env.command(&[]));

    let check = |policy: &str| check_new_settings(&env, "version = 1\nmode = \"enforce\"\n", &[policy]);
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

    // A stated mode excuses nothing else.
    check_new_settings(&env, "version = 1\nmode = \"warn\"\n", &["--policy=earlier.toml"])
        .exits(1)
        .notes("error: the new settings would end 3 protections");

    // No tenant can hide the loss by breaking the list of Pods.
    server.deny(Some("pods"));
    check("--policy=earlier.toml")
        .exits(1)
        .notes("the running images are not checked")
        .notes("the withdrawal of");
}

#[test]
fn a_namespace_only_leaves_enforce_if_its_mode_is_stated() {
    let (env, server) = start_installed(&enforce_namespaces(&["shop"]));
    let check = |settings: &str| check_new_settings(&env, settings, &[]);
    let shop_warns = enforce_namespaces(&["shop"]).replace("enforce", "warn");

    let without_file = env.quorate_with(&["webhook", "check"], &[("KUBECONFIG", "kubeconfig")]);
    for forgotten in [without_file, check("version = 1"), check(&enforce_namespaces(&["shpo"]))] {
        forgotten.exits(1).notes("the namespace `shop` would leave the mode `enforce`");
    }
    for stated in [&*shop_warns, "version = 1\nmode = \"audit\"", "version = 1\nmode = \"enforce\""] {
        assert_eq!(check(stated).exits(0).stderr, "", "{stated}");
    }

    server.install_webhook(&mut env.command(&[]));
    check(&shop_warns).exits(1).notes("each namespace without a table would leave the mode `enforce`");
    check("version = 1\nmode = \"warn\"").exits(0);
}

#[test]
fn a_namespace_that_the_webhook_leaves_out_stops_no_upgrade() {
    let (env, server) = start_env("version = 1\n");
    server.add("pods", "kube-flannel", "network", pod_with_image("ghcr.io/flannel-io/flannel:v0.27"));
    server.install_webhook(env.command(&[]).env("QUORATE_LEAVE_OUT", "cert-manager,kube-flannel"));
    let check = || check_new_settings(&env, "version = 1\nmode = \"enforce\"\n", &[]);
    assert_eq!(check().exits(0).stderr, "");

    server.add("pods", "shop", "db", pod_with_image("postgres:16"));
    check().exits(1).notes("would refuse Pods in `shop`");
}

#[test]
fn a_withdrawal_passes_while_the_registry_is_down() {
    let settings = "version = 1\nmode = \"enforce\"\n";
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
    let (env, server) = start_env("version = 1\nmode = \"enforce\"\n");
    fs::rename(env.path("garnix.key.pub"), env.path("müller.pub")).unwrap();
    env.edit_policy("garnix.key.pub", "müller.pub");
    env.edit_policy("github.key.pub", "./github.key.pub");
    server.install_webhook(&mut env.command(&[]));
    check_new_settings(&env, "version = 1", &[]).exits(1).notes("would leave the mode `enforce`");
}

#[test]
fn an_outage_does_not_stop_the_switch_to_enforce() {
    let (env, server) = start_installed("version = 1\n");
    server.add("pods", "shop", "web", pod_with_image(&env.assemble_candidate("git-1", "1").reference));
    let check = || check_new_settings(&env, &enforce_namespaces(&["shop"]), &["-o", "json"]);
    assert_eq!(check().exits(1).json()["newlyEnforced"][0]["answer"], "refused");

    env.bed.registry.add_fault(Fault::status(403));
    assert_eq!(check().exits(0).json()["undecided"][0]["answer"], "undecided");
}

#[test]
fn invalid_files_fail_and_a_missing_cluster_only_warns() {
    let env = TestEnv::start();
    let check = |more: &[&str]| env.quorate(&[&["webhook", "check"], more].concat());
    assert!(
        check(&["-o", "json"]).exits(0).notes("the running images are not checked").json()["images"]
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
    let env = TestEnv::start();
    for folder in ["hook", "other"] {
        env.quorate(&["webhook", "certificate", folder]).exits(0);
    }
    let check = |options: &str| {
        let command = format!("webhook check --certificate hook/tls.crt --certificate-key {options}");
        env.quorate(&command.split(' ').collect::<Vec<_>>())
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
