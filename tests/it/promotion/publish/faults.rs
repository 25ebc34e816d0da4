//! Failed reads, outages, and runs that end between two tags.

use std::process::Stdio;

use quorate_bed::{Fault, Gate};
use quorate_support::paused_job::{FailedRequests, PausedJob};
use quorate_support::waiting::{wait_for_message, wait_until};
use quorate_support::{ProgramOutput, clean_command};

use super::project::{PUBLIC_PATH, Project, VERSION_RULES, find_remedy, list_marks, list_offers};

#[test]
fn a_failed_read_is_no_result() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.publish(0, &[]);

    let (build, public) = (&project.env.bed.registry, &project.registry);
    for (registry, fault) in [
        (build, Fault::status(403)),
        (build, Fault::proxy_not_found().path("/acme/")),
        (build, Fault::status(403).path("/manifests/1.0.0")),
        // A check would do without these votes, and so miss a late dissent.
        (build, Fault::status(503).path("/referrers/")),
        (public, Fault::status(403).path("/tags/list")),
        (public, Fault::status(403).path("/manifests/latest")),
        (public, Fault::status(403).path("/blobs/")),
    ] {
        registry.add_fault(fault.clone());
        assert_eq!(project.run(&[]).code, 3, "{fault:?}");
        assert!(public.writes().is_empty());
        registry.clear_faults();
    }
    project.publish_nothing(0, &[]);
}

#[test]
fn an_unreadable_version_stops_no_other() {
    let project = Project::start(VERSION_RULES);
    let [_, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));

    project.env.bed.registry.add_fault(Fault::status(403).path("/manifests/1.1.0"));
    assert_eq!(list_offers(&project.publish(3, &[])), ["1.1.0 undecided", "1.0.0 published"]);
    project.env.bed.registry.clear_faults();
    project.publish(0, &[]);
    project.assert_public(&[("latest", Some(&newest))]);
}

#[test]
fn a_run_outlasts_an_outage_between_two_tags() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.publish(0, &[]);

    let next = project.release("1.0.1");
    project.registry.add_fault(Fault::status(503).method("PUT").path("/manifests/latest"));
    std::thread::scope(|scope| {
        let run = scope.spawn(|| project.run(&[]));
        // The first attempt has ended once it moves `1.0` back.
        let count_writes = || {
            project
                .registry
                .requests()
                .iter()
                .filter(|one| one.method == "PUT" && one.path.ends_with("/1.0"))
                .count()
        };
        let is_new_run = || project.registry.requests().iter().any(|one| one.path.ends_with("/1.0.1"));
        wait_until("the restored tag", || run.is_finished() || is_new_run() && count_writes() >= 2);
        project.registry.clear_faults();
        run.join().unwrap().exits(0).notes("waiting: ");
    });
    project.assert_public(&[("1.0", Some(&next)), ("latest", Some(&next))]);
}

#[test]
fn the_next_run_completes_or_reports_an_interrupted_one() {
    let project = Project::start(VERSION_RULES);
    project.release("1.1.0");
    project.publish(0, &[]);
    let deny_tag = |tag: &str| {
        project.registry.add_fault(Fault::status(403).method("PUT").path(&format!("/manifests/{tag}")));
    };

    // A missing tag cannot be a rollback.
    let older_line = project.release("1.0.0");
    project.publish(0, &[]);
    project.delete_public_tag("1.0");
    assert_eq!(list_offers(&project.publish(0, &[])), ["1.0 published"]);
    project.assert_public(&[("1.0", Some(&older_line))]);

    let next = project.release("1.2.0");
    deny_tag("latest");
    assert_ne!(project.run(&[]).code, 0);
    project.registry.clear_faults();

    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_marks(&report), ["latest behind"]);
    project.follow(find_remedy(&report, "promote"));
    project.publish_nothing(0, &[]);
    project.assert_public(&[("1.2", Some(&next)), ("latest", Some(&next))]);
}

#[test]
fn a_signal_between_two_tags_gets_a_hint_that_leads_to_the_remedy() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.publish(0, &[]);
    let next = project.release("1.1.0");

    let gate = Gate::default();
    project.registry.add_fault(gate.fault().method("PUT").path("/manifests/1.1.0"));
    let arguments = ["publish", &project.env.repository(), "--to", &project.public, "--source", "source"];
    let mut command = project.env.command(&arguments);
    command.env("QUORATE_POLICY", "public.toml").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    wait_until("the write of the version", || gate.is_reached());
    assert!(
        clean_command("sh").args(["-c", &format!("kill -s TERM {}", child.id())]).status().unwrap().success()
    );
    wait_for_message(&mut child, "stopping safely; interrupt again to exit at once\n");
    gate.open();
    ProgramOutput::wait_for(child)
        .notes("If that run reports a tag as `behind`, run the `promote` that it prints");

    let report = project.publish(1, &[]);
    assert_eq!(list_marks(&report), ["latest behind"]);
    project.follow(find_remedy(&report, "promote"));
    project.assert_public(&[("1.1", Some(&next)), ("latest", Some(&next))]);
}

fn disturb_new_version(failed: FailedRequests) {
    let project = Project::start("quorum = 2\ntag = [{ name = \"{version}\", rule = \"immutable\" }]");
    let release = project.release("1.0.0").release;
    project.env.tag_annotated_copy("other", &release.digest, "of another job");

    let job = PausedJob {
        env: &project.env,
        registry: &project.registry,
        path: PUBLIC_PATH,
        tags: &[("1.0.0", None)],
        other_index: &project.env.read_manifest("other"),
        run: &|| project.run(&[]),
    };
    job.assert_keeps_other_writes(failed);
}

#[test]
fn publish_keeps_a_version_that_another_job_writes_in_a_pause() {
    disturb_new_version(FailedRequests::NearTheWrites);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_no_failed_request_of_publish_loses_the_write_of_another_job() {
    disturb_new_version(FailedRequests::All);
}
