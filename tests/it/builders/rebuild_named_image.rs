//! `rebuild` of one named image, also if no vote names its commit.

use std::path::Path;

use quorate_support::upstream::{UpstreamProject, list_build_statuses};
use quorate_support::{ProgramOutput, SOURCE};

use super::fake_nix::{IMAGE, new_project, publish_candidate};

/// A project that has released `v1.4.2` as `1.4.2` and `latest` without a vote, and the commit of this release.
fn start_with_release() -> (UpstreamProject, String) {
    let project = new_project();
    project.push_policy(&project.env.read_policy());
    let commit = publish_candidate(&project, "v1.4.2", "one");
    for tag in ["1.4.2", "latest"] {
        project.env.move_tag_by_hand(tag, &format!("git-{commit}"));
    }
    project.commit_and_tag("v1.5.0");
    (project, commit)
}

fn run_without_policy_file(project: &UpstreamProject, line: &str) -> ProgramOutput {
    let mut shell = project.rebuilder_command(Path::new("sh"), &["-ec", line]);
    ProgramOutput::from_command(shell.env_remove("QUORATE_POLICY"))
}

fn format_first_try(image: &str, options: &str) -> String {
    format!("quorate rebuild {image} --source {SOURCE} --package app --dry-run {options}")
}

/// Checks that the first try blames no vote, and returns the statuses of the command that it prints.
#[track_caller]
fn follow_hint(project: &UpstreamProject, image: &str, options: &str) -> Vec<String> {
    let stop = run_without_policy_file(project, &format_first_try(image, options)).exits(2);
    assert_eq!(stop.json()["outcome"], "invalid");
    list_build_statuses(&run_without_policy_file(project, stop.stderr.lines().last().unwrap()).exits(0))
}

#[test]
fn a_release_leads_to_its_candidate() {
    let (project, _) = start_with_release();
    let by_digest = format!("{}@{}", project.env.repository(), project.env.tag_digest("latest").unwrap());
    for image in [project.env.reference("1.4.2"), project.env.reference("latest"), by_digest] {
        assert_eq!(follow_hint(&project, &image, ""), ["v1.4.2 waiting"], "{image}");
    }
}

#[test]
fn a_release_without_a_candidate_leads_to_its_git_tag() {
    let (project, _) = start_with_release();
    for tag in ["1.4.2", "latest"] {
        let statuses =
            follow_hint(&project, &project.env.reference(tag), "--commit-prefix absent- --ref 'v1.4*'");
        assert_eq!(statuses, ["v1.4.2 waiting"], "{tag}");
    }
}

#[test]
fn an_image_of_no_known_commit_leads_to_the_repository() {
    let (project, _) = start_with_release();
    project.env.push("stranger", "amd64", "stranger");
    let image = project.env.reference("stranger");
    assert_eq!(follow_hint(&project, &image, ""), ["v1.4.2 waiting", "v1.5.0 waiting"]);

    // A branch moves, so it states no commit.
    follow_hint(&project, &image, "--ref main");
    project.rebuild(&[&image]).exits(2).notes("name only the repository");
}

#[test]
fn a_short_commit_names_a_candidate() {
    let (project, commit) = start_with_release();
    for (digits, code) in [(7, 0), (6, 2)] {
        let tag = format!("git-{commit:.digits$}");
        project.env.move_tag_by_hand(&tag, "latest");
        run_without_policy_file(&project, &format_first_try(&project.env.reference(&tag), "")).exits(code);
    }
}

#[test]
fn only_a_vote_that_git_does_not_confirm_is_a_contradiction() {
    let (project, commit) = start_with_release();
    project.vote(&commit, "refs/tags/v1.4.2", IMAGE, &[]);
    let image = project.env.reference("1.4.2");
    let rebuild = |options: &[&str]| project.rebuild(&[&[&image, "--dry-run"], options].concat());
    assert_eq!(list_build_statuses(&rebuild(&[]).exits(0)), ["v1.4.2 unbuilt"]);
    rebuild(&["--ref", "v1.5.0"]).exits(2);

    project.git(&["tag", "--force", "v1.4.2"]);
    assert_eq!(rebuild(&[]).exits(1).json()["outcome"], "contradiction");
}
