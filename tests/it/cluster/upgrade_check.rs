//! `webhook check`. `tests/peers/admission/upgrade_check.rs` runs it with a real API server.

use std::fs;

use quorate_bed::Fault;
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
    check_new_settings(&env, &switched, &["--refuse-loss"]).exits(1).shows(snapbox::str![[r#"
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

hint: correct the settings, or exempt or replace these images first. If the refusals are intended, give Helm `--set upgradeCheck=warn`, or leave out `--refuse-loss`
--- exit code 1

"#]]);
    check_new_settings(&env, &switched, &[])
        .exits(0)
        .notes("warning: the switch to the mode `enforce` would refuse Pods in `jobs`, `shop`");

    // A namespace that is enforced already, or has no refused image, stops nothing.
    let run =
        check_new_settings(&env, &enforce_namespaces(&["old", "empty"]), &["--refuse-loss", "-o", "json"]);
    assert_eq!(run.exits(0).json()["newlyEnforced"][0]["namespaces"], json!(["old", "shop"]));
    let exempting = format!("{switched}[[exempt]]\nrepository = \"docker.io/*\"\nreason = \"known\"\n");
    assert_eq!(check_new_settings(&env, &exempting, &["--refuse-loss"]).exits(0).stderr, "");

    let revocation = "\"garnix.key.pub\"\nrevoked = \"compromised\"";
    env.write("urgent.toml", env.policy_text(2).replace("\"garnix.key.pub\"", revocation));
    check_new_settings(&env, &switched, &["--refuse-loss", "--policy=urgent.toml"])
        .exits(0)
        .notes("`jobs`, `shop`. A policy that adds a withdrawal or a revocation is never refused");
}

#[test]
fn a_rollback_gets_a_warning_for_each_protection_that_it_ends() {
    let (env, server) = start_env("version = 1\nmode = \"enforce\"\n");
    let release = env.approved_candidate("git-1", "1");
    env.write("earlier.toml", env.read_policy());
    env.add_rules("min_sequence = 7");
    env.withdraw(&release);
    env.add_builder_fields("basement", "revoked = \"compromised\"");
    server.install_webhook(&mut env.command(&[]));

    let check = |policy: &str| {
        check_new_settings(&env, "version = 1\nmode = \"enforce\"\n", &["--refuse-loss", policy])
    };
    check("--policy=earlier.toml").exits(0).shows(snapbox::str![[r#"
--- stdout
0 of 0 running images would lose the approval.
--- stderr
warning: `min_sequence` of `server1.example/acme/app` would fall from 7 to 0
warning: a revocation of the builder `basement` would end, so that its revoked votes count again
warning: the withdrawal of sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa in `server1.example/acme/app` would end (withdrawn)
warning: the new settings accept releases or votes that the installed settings refuse. If that is not intended, as after a rollback, install the current policy again
--- exit code 0

"#]]);
    assert_eq!(check("--policy=quorate.toml").exits(0).stderr, "");

    // No tenant can hide the warnings by breaking the list of Pods.
    server.deny(Some("pods"));
    check("--policy=earlier.toml")
        .exits(0)
        .notes("the running images are not checked")
        .notes("the withdrawal of");
}

#[test]
fn an_outage_does_not_stop_the_switch_to_enforce() {
    let (env, server) = start_installed("version = 1\n");
    server.add("pods", "shop", "web", pod_with_image(&env.assemble_candidate("git-1", "1").reference));
    let check = || check_new_settings(&env, &enforce_namespaces(&["shop"]), &["--refuse-loss", "-o", "json"]);
    assert_eq!(check().exits(1).json()["newlyEnforced"][0]["answer"], "refused");

    env.bed.registry.add_fault(Fault::status(403));
    assert_eq!(check().exits(0).json()["undecided"][0]["answer"], "undecided");
}

#[test]
fn invalid_files_fail_and_a_missing_cluster_only_warns() {
    let env = TestEnv::start();
    let check = |more: &[&str]| env.quorate(&[&["webhook", "check", "--refuse-loss"], more].concat());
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
