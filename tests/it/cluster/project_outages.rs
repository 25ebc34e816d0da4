//! A trusted root, a release log or a vote repository that is down only stops its own project (invariant 53).

#![cfg(unix)]

use std::fs;

use quorate_bed::{Fault, FaultAction, Registry, RegistryOptions, Tuf, Witness};
use quorate_support::waiting::poll_until;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{OTHER_NAR_HASH, Release};
use serde_json::Value;

use super::project_env::{ENFORCE, LOG_TABLE, ProjectEnv, ROOT_FILE, by_digest};

/// A TUF repository with the trusted root of the test, and its fields in a `[[project]]`.
fn start_tuf(projects: &ProjectEnv) -> (Tuf, String) {
    let tuf = Tuf::start(&projects.env.bed.trusted_root());
    projects.env.write("tuf.json", tuf.first_root());
    let fields = format!("tuf = \"{}\"\ntuf_root = \"tuf.json\"", tuf.url());
    (tuf, fields)
}

fn exempt_digest(projects: &ProjectEnv, release: &Release) -> String {
    format!(
        "[[exempt]]\nrepository = \"{}\"\ndigest = \"{}\"\nuntil = 2100-01-01T00:00:00Z\nreason = \"urgent\"\n",
        projects.repository("search"),
        release.digest
    )
}

#[test]
fn a_root_that_is_down_at_the_start_only_stops_its_project_and_loses_no_dissent() {
    let projects = ProjectEnv::start();
    let shop = projects.release("app", "1", "shop");
    let [search, disputed, exempt] = ["1", "2", "3"].map(|tag| projects.release("search", tag, "search"));
    projects.vote(&disputed, "search", "basement", OTHER_NAR_HASH);
    let (tuf, fields) = start_tuf(&projects);
    projects.write_cluster(&fields, &exempt_digest(&projects, &exempt));

    let replica = projects.start_replica();
    assert_eq!([&search, &disputed].map(|release| replica.answer(&release.reference)), ["met", "refused"]);
    drop(replica);

    fs::remove_dir_all(projects.env.path("only-cache")).unwrap();
    tuf.add_fault(Fault::status(403));
    let replica = projects.start_replica();
    let releases = [&shop, &search, &disputed, &exempt];
    let expected = ["met", "undecided", "undecided", "exempt"];
    assert_eq!(releases.map(|release| replica.answer(&release.reference)), expected);
    assert_eq!(releases.map(|release| replica.answer(&by_digest(release))), expected);
    assert_eq!(releases.map(|release| projects.pull(release).json()["answer"].clone()), expected);
    let images = releases.map(|release| release.reference.as_str());
    assert_eq!(projects.audit_answers(&images, "--cluster cluster.toml"), expected);

    let list_metrics = || {
        ["rules_current", "project_current{project=\"search\"}", "project_current{project=\"shop\"}"]
            .map(|name| replica.metric(&format!("quorate_{name}")))
    };
    assert_eq!(list_metrics(), [0, 0, 1]);
    assert_eq!(replica.validate(&by_digest(&shop))["warnings"], Value::Null);
    let warnings = replica.validate(&by_digest(&search))["warnings"].to_string();
    assert!(warnings.contains("cannot load a trusted root of the project `search`"), "{warnings}");

    // Only the kept votes have the dissent now.
    projects.env.bed.registry.add_fault(Fault::status(403));
    tuf.clear_faults();
    poll_until("the root", || list_metrics() == [1, 1, 1]);
    assert_eq!([&search, &disputed].map(|release| replica.answer(&by_digest(release))), ["met", "refused"]);
}

#[test]
fn a_root_that_hangs_delays_neither_a_withdrawal_nor_an_exemption() {
    let projects = ProjectEnv::start();
    let shop = projects.release("app", "1", "shop");
    let (search, forged) =
        (projects.release("search", "1", "search"), projects.release("search", "2", "shop"));
    let replica = projects.start_replica();
    let answers = || [&shop, &search, &forged].map(|release| replica.answer(&by_digest(release)));
    assert_eq!(answers(), ["met", "met", "refused"]);

    // The project keeps its last policy and root, like a cluster with one policy.
    let (tuf, fields) = start_tuf(&projects);
    tuf.add_fault(Fault::new(FaultAction::Hang));
    projects.write_cluster(&fields, &exempt_digest(&projects, &forged));
    poll_until("the exemption", || answers() == ["met", "met", "exempt"]);

    projects.write_project("shop", "shop", &projects.policy_without(&shop));
    poll_until("the withdrawal", || answers() == ["refused", "met", "exempt"]);
    let warnings = replica.validate(&by_digest(&search))["warnings"].to_string();
    assert!(warnings.contains("cannot load a trusted root of the project `search`"), "{warnings}");

    // Its last policy does not get further repositories.
    let table = projects.project_table("search", &["search", "app"]);
    projects.env.write("cluster.toml", format!("{ENFORCE}{table}{fields}"));
    poll_until("the new repositories", || answers() == ["undecided"; 3]);

    // A new replica does not wait for the end of the fetch.
    projects.write_cluster(&fields, "");
    drop(replica);
    let replica = projects.start_replica();
    assert_eq!([&shop, &search].map(|release| replica.answer(&by_digest(release))), ["refused", "undecided"]);
}

#[test]
fn a_log_or_a_vote_repository_that_is_down_only_stops_its_project() {
    let projects = ProjectEnv::start();
    let [shop, search] =
        [("app", "shop"), ("search", "search")].map(|(name, owner)| projects.release(name, "1", owner));
    let images = [shop.reference.as_str(), &search.reference];
    let down = Registry::start(RegistryOptions::default());
    down.add_fault(Fault::status(403));

    let running = projects.start_replica();
    let assert_answers = |expected: [&str; 2]| {
        poll_until("the reload", || images.map(|image| running.answer(image)) == expected);
        let keep = tempfile::tempdir().unwrap();
        let mut command = WebhookReplica::command(&projects.env, keep.path().to_str().unwrap(), "hook");
        command.env_remove("QUORATE_TRUSTED_ROOT").env("XDG_CACHE_HOME", keep.path());
        let started = WebhookReplica::start(&projects.env, "hook", &mut command);
        assert_eq!(images.map(|image| started.answer(image)), expected);
        assert_eq!(projects.audit_answers(&images, "--cluster cluster.toml"), expected);
    };
    let wait_for_reload = |before: &Value| {
        poll_until("the reload", || running.validate("nginx")["auditAnnotations"]["policy"] != *before);
    };

    // A changed comment shows when the replica has the new cluster file too.
    let before = running.validate("nginx")["auditAnnotations"]["policy"].clone();
    projects.write_cluster(&format!("{ROOT_FILE}\nvotes_from = [\"{}/votes\"]", down.host()), "");
    projects.write_project("search", "search", &(projects.env.read_policy() + "# changed"));
    wait_for_reload(&before);
    assert_answers(["met", "undecided"]);

    let line =
        projects.env.quorate(&["anchor", "key", &format!("{}/log", down.host()), "log.key"]).exits(0).stdout;
    let witness = Witness::start("one.test");
    let log = format!("{line}witness w {} {}\nquorum w\n", witness.key(), witness.url());
    projects.env.write("projects/search/releases.tlog", log);
    let before = running.validate("nginx")["auditAnnotations"]["policy"].clone();
    projects.write_project("search", "search", &(projects.env.read_policy() + LOG_TABLE));
    wait_for_reload(&before);
    projects.write_cluster(ROOT_FILE, "");
    projects.write_project("shop", "shop", &projects.policy_without(&shop));
    assert_answers(["refused", "undecided"]);

    projects.write_project("search", "search", &projects.env.read_policy());
    assert_answers(["refused", "met"]);
}
