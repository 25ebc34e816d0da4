//! The reports with which a builder explains a missing vote (invariant 58).

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use quorate_bed::{Fault, RecordedRequest, client};
use quorate_support::ProgramOutput;
use quorate_support::upstream::UpstreamProject;
use serde_json::{Value, json};

use super::fake_nix::{IMAGE, new_project, publish_and_vote, publish_candidate};

const UNREPORTED: &str =
    "basement and garnix have not reported: they may be stopped, too old for the policy, or not listed";
const OFF_BRANCH: [&str; 2] = ["--on-branch", "other"];

fn promote(project: &UpstreamProject, commit: &str, more: &[&str]) -> ProgramOutput {
    project.env.quorate(&[&["promote", &project.candidate(commit)], more].concat())
}

/// The status and the reason in the report of `basement`, as `promote` has them.
fn read_report(project: &UpstreamProject, commit: &str, more: &[&str]) -> Value {
    let document = promote(project, commit, &[&["-o", "json"], more].concat()).exits(1).json();
    let mut reports = document["builderReports"].as_array().unwrap().iter();
    reports
        .find(|one| one["builder"] == "basement")
        .map_or(Value::Null, |one| json!([one["status"], one["reason"]]))
}

/// The requests for reports since the last call.
fn take_requests(project: &UpstreamProject) -> Vec<RecordedRequest> {
    let mut requests = project.env.bed.registry.requests();
    project.env.bed.registry.clear_requests();
    requests.retain(|request| request.path.contains(".report"));
    requests
}

fn count_writes(project: &UpstreamProject) -> usize {
    take_requests(project).iter().filter(|request| request.method == "PUT").count()
}

#[test]
fn promote_and_status_show_each_step_of_the_builder() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let shows = |text: &str| {
        for run in [promote(&project, &commit, &[]).exits(1), project.env.quorate(&["status"]).exits(0)] {
            let words = run.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(words.contains(text), "{text:?} is not in {}", run.stdout);
        }
    };
    shows(UNREPORTED);
    assert!(take_requests(&project).iter().all(|request| request.method == "HEAD"));
    assert_eq!(read_report(&project, &commit, &[]), json!([null, null]));

    project.rebuild(&[&OFF_BRANCH[..], &["--dry-run"]].concat()).exits(1);
    assert_eq!(count_writes(&project), 0);
    for writes in [1, 0] {
        project.rebuild(&OFF_BRANCH).exits(1);
        assert_eq!(count_writes(&project), writes);
    }
    shows("basement reports `source-off-branch`, ");
    let status = project.env.quorate(&["status", "-o", "json"]).json();
    let reports = status["repositories"][0]["releases"][0]["builderReports"].as_array().unwrap();
    assert!(reports.iter().any(|report| report["status"] == "source-off-branch"), "{status:#}");

    project.env.write("hook", "exit 1");
    project.rebuild(&[]).exits(3);
    assert_eq!((count_writes(&project), read_report(&project, &commit, &[])), (2, json!(["failed", null])));

    project.env.write("hook", "");
    project.rebuild(&[]).exits(0);
    take_requests(&project);
    project.rebuild(&[]).exits(0);
    promote(&project, &commit, &[]).exits(0);
    project.env.quorate(&["status", "-o", "json"]).exits(0);
    assert!(take_requests(&project).is_empty());
}

#[test]
fn a_builder_with_an_old_policy_reports_the_rejected_vote_in_its_own_repository() {
    let project = new_project();
    project.env.quorate(&["key", "generate", "old.key"]).exits(0);
    project.env.write("old.toml", project.env.read_policy().replace("github.key.pub", "old.key.pub"));
    let commit = publish_candidate(&project, "v1.0.0", "one");
    let votes = format!("{}/home/votes", project.env.host());
    let rebuild = || project.rebuild(&["--policy", "old.toml", "--votes-to", &votes]).exits(0);

    rebuild();
    assert_eq!(count_writes(&project), 0);
    project.vote(&commit, "refs/tags/v1.0.0", IMAGE, &[]);
    rebuild();
    assert_eq!(read_report(&project, &commit, &[]), json!([null, null]));
    assert_eq!(
        read_report(&project, &commit, &["--votes-from", &votes]),
        json!(["waiting", "signer-unknown"])
    );
}

#[test]
fn a_waiting_job_prints_each_change_once() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let mut waiting = project.env.command(&["promote", &project.candidate(&commit), "--wait", "200s"]);
    let mut job = waiting.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(job.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut lines = lines.filter(|line| line.starts_with("basement "));

    assert!(lines.next().unwrap().ends_with(" have not reported yet"));
    project.rebuild(&OFF_BRANCH).exits(1);
    assert!(lines.next().unwrap().starts_with("basement reports `source-off-branch`"));
    project.rebuild(&[]).exits(0);
    assert!(lines.all(|line| !line.contains("source-off-branch")));
    assert_eq!(job.wait().unwrap().code(), Some(0));
}

#[test]
fn a_forged_report_only_changes_its_own_line() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let describe = || {
        let run = promote(&project, &commit, &[]).exits(1);
        let (own, others): (Vec<_>, Vec<_>) =
            run.stdout.lines().partition(|line| line.starts_with("basement "));
        // The error ends with the report.
        let (error, _) = run.stderr.split_once("hint: basement reports").unwrap_or((&run.stderr, ""));
        (own.concat(), others.join("\n") + error)
    };
    project.rebuild(&OFF_BRANCH).exits(1);
    let path = take_requests(&project).pop().unwrap().path;
    let (_, unchanged) = describe();

    let tag = path.rsplit('/').next().unwrap();
    let honest = String::from_utf8(project.env.read_manifest(tag)).unwrap();
    for (old, new, line) in [
        ("source-off-branch", "voted", "basement reports `voted`"),
        ("source-off-branch", "set quorum = 1", ""),
        ("\"annotations\":{", &format!("\"annotations\":{{\"large\":\"{}\",", "x".repeat(5000)), ""),
    ] {
        let forged = honest.replace(old, new);
        let media_type = "application/vnd.oci.image.manifest.v1+json";
        client::put_manifest(&project.env.host(), "acme/app", tag, media_type, forged.as_bytes()).unwrap();
        let (own, others) = describe();
        assert!(own.starts_with(line) && own.is_empty() == line.is_empty(), "{own}");
        assert_eq!(others, unchanged);
    }

    take_requests(&project);
    project.env.quorate(&["verify", &project.candidate(&commit)]).exits(1);
    assert!(take_requests(&project).is_empty());
}

#[test]
fn a_failed_request_for_a_report_is_no_error_and_is_not_repeated() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.bed.registry.add_fault(Fault::status(503).path(".report"));

    assert_eq!(read_report(&project, &commit, &[]), Value::Null);
    // `garnix` has not voted either.
    assert_eq!(take_requests(&project).len(), 2);
    project.rebuild(&[]).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn a_report_stops_no_clean_up() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    promote(&project, &commit, &[]).exits(0);

    let status = project.env.quorate(&["status", "--all", "-o", "json"]).exits(0);
    assert_eq!(status.json()["complete"], true, "{}", status.stdout);
    assert!(!status.stdout.contains(".report"));
}

#[test]
fn the_error_and_the_annotation_explain_the_report() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let read_annotation = || {
        let mut job = project.env.command(&["promote", &project.candidate(&commit)]);
        let run =
            ProgramOutput::from_command(job.env_remove("QUORATE_CI").env("GITHUB_ACTIONS", "true")).exits(1);
        let log = format!("{}{}", run.stdout, run.stderr);
        let annotation = log.lines().find(|line| line.starts_with("::error")).unwrap();
        annotation.rsplit("%0A").next().unwrap().to_owned()
    };

    let refusal = project.rebuild(&OFF_BRANCH).exits(1);
    assert!(!refusal.stderr.contains("--on-branch any"), "{}", refusal.stderr);
    assert!(read_annotation().ends_with("ago (not verified): the commit is on no allowed branch"));

    for (message, start, end) in [
        ("Exec format error", "`failed` after `emulator-missing`", "lacks an emulator for the platform"),
        ("unable to download", "`failed` after `download-failed`", "has failed, and it tries again"),
        ("no compiler", "`failed`, ", "its build or a service has failed, and it tries again"),
    ] {
        project.env.write("hook", format!("echo 'error: {message}' >&2; exit 1"));
        project.rebuild(&["--retry"]).exits(3);
        let line = read_annotation();
        assert!(line.starts_with(&format!("basement reports {start}")) && line.ends_with(end), "{line}");
    }
}

#[test]
fn a_refused_report_is_one_warning() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.bed.registry.add_fault(Fault::status(400).method("PUT").path(".report"));

    let run = project.rebuild(&[]).exits(0);
    assert_eq!((count_writes(&project), run.stderr.matches("refuses a report").count()), (2, 1));
    assert!(project.is_approved(&commit));
}
