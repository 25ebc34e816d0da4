//! `rebuild --platform all`, which is the default.

use quorate_support::upstream::UpstreamProject;
use quorate_support::{ProgramOutput, SOURCE, build_image};

use super::fake_nix::{IMAGE, new_project, publish_and_vote};

const ARM_IMAGE: &str = "origin/aarch64-linux.tar";
const ALL: [&str; 2] = ["--platform", "all"];

/// A candidate with the first vote for amd64, and for arm64, which is optional in the policy.
fn publish_both_platforms(project: &UpstreamProject, tag: &str) {
    project.env.write(IMAGE, build_image("amd64", tag).docker_archive());
    project.env.write(ARM_IMAGE, build_image("arm64", tag).docker_archive());
    let commit = project.commit_and_tag(tag);
    project.publish(&commit, &[IMAGE, ARM_IMAGE]);
    for image in [IMAGE, ARM_IMAGE] {
        project.vote(&commit, &format!("refs/tags/{tag}"), image, &[]);
    }
}

/// The git tag, platform and status of each row, sorted.
fn list_rows(run: &ProgramOutput) -> Vec<String> {
    let report = run.json();
    let rows = report["builds"].as_array().unwrap().iter();
    let rows = rows
        .map(|row| ["ref", "platform", "status"].map(|field| row[field].as_str().unwrap_or("-")).join(" "));
    let mut rows: Vec<String> = rows.map(|row| row.replace("refs/tags/", "")).collect();
    rows.sort();
    rows
}

#[test]
fn all_builds_the_platforms_that_each_candidate_has() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    publish_both_platforms(&project, "v1.1.0");

    assert_eq!(
        list_rows(&project.rebuild(&ALL).exits(0)),
        ["v1.0.0 linux/amd64 voted", "v1.1.0 linux/amd64 voted", "v1.1.0 linux/arm64 voted"]
    );

    project.env.edit_policy("optional = [\"linux/arm64\"]", "since = { \"linux/arm64\" = 1763700001 }");
    assert_eq!(
        list_rows(&project.rebuild(&ALL).exits(0)),
        ["v1.0.0 linux/amd64 already", "v1.1.0 linux/amd64 already", "v1.1.0 linux/arm64 already"]
    );
}

#[test]
fn all_leaves_out_a_platform_for_which_the_builder_may_not_vote() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    project.env.edit_policy("name = \"basement\"", "name = \"basement\"\nsystems = [\"x86_64-linux\"]");

    assert_eq!(list_rows(&project.rebuild(&ALL).exits(0)), ["v1.0.0 linux/amd64 voted"]);
    project.rebuild(&["--platform", "all,arm64"]).exits(2).fails_with("system-not-allowed");
}

#[test]
fn all_does_not_give_an_image_the_platforms_of_another_image() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let other = format!(
        "\n[[image]]\nrepository = \"{}/acme/arm\"\nplatforms = [\"linux/arm64\"]\nquorum = 2\nsources = [\"{SOURCE}\"]\n",
        project.env.host()
    );
    project.env.write_policy(project.env.read_policy() + &other);

    let run = project.rebuild(&ALL).exits(0);
    assert_eq!(list_rows(&run), ["v1.0.0 - waiting", "v1.0.0 linux/amd64 voted"]);
    assert!(!run.stderr.contains("does not build"), "{}", run.stderr);
}

#[test]
fn a_platform_that_fails_stops_no_other() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    project.env.write("hook", "case $4 in *aarch64*) exit 1 ;; esac");

    let run = project.rebuild(&ALL).exits(3).notes("error: 1 build could not be finished");
    assert_eq!(list_rows(&run), ["v1.0.0 linux/amd64 voted", "v1.0.0 linux/arm64 failed"]);
}

#[test]
fn the_building_half_takes_all_listed_builds() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    let options = ["--platform", "all", "--work", "work.json"];
    let sign = || project.rebuild(&[&options[..], &["--sign-only", "builds"]].concat()).exits(0);

    sign();
    project
        .build_only(&[&options[..], &["--state", "other", "--build", "cp $SYSTEM.tar \"$RESULT\""]].concat())
        .exits(0);
    assert_eq!(list_rows(&sign()), ["v1.0.0 linux/amd64 voted", "v1.0.0 linux/arm64 voted"]);
}

#[test]
fn all_is_the_default_and_must_select_a_platform() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    let rebuild =
        || ProgramOutput::from_command(project.rebuild_command(&[]).env_remove("QUORATE_BUILD_PLATFORM"));
    assert_eq!(list_rows(&rebuild().exits(0)), ["v1.0.0 linux/amd64 voted", "v1.0.0 linux/arm64 voted"]);

    project.env.add_builder_fields("basement", "systems = [\"riscv64-linux\"]");
    rebuild().exits(2).fails_with("vote for no platform");
}

#[test]
fn a_git_tag_without_a_candidate_gets_no_advice() {
    let project = new_project();
    let commit = project.commit_and_tag("v1.0.0");
    assert_eq!(
        project.rebuild(&[]).exits(0).json()["builds"][0]["detail"],
        format!("waiting for its candidate; looked for git-{commit}, 1.0.0, v1.0.0, git-v1.0.0")
    );
}
