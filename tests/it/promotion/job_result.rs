//! The options with which the jobs of `init` need no script that decides.

use std::fs;

use super::tagged_project::{TaggedProject, add_candidate, add_late_version, add_release};

const DIGEST_FILE: &str = "--digest-file ../promoted";

fn read_promoted(project: &TaggedProject) -> String {
    fs::read_to_string(project.env.path("promoted")).unwrap()
}

#[test]
fn only_a_version_that_waits_for_other_builders_may_be_pending() {
    let project = TaggedProject::start();
    let promote = |version: &str, options: &str| {
        project.env.write("promoted", "an earlier digest");
        let command = format!("quorate promote APP:git-v{version} {DIGEST_FILE} {options}");
        project.run_job(&format!("refs/tags/v{version}"), &command)
    };
    let assert_no_release = |pending: Option<&str>| {
        assert_eq!(project.read_output("pending").as_deref(), pending);
        assert_eq!((project.read_output("image"), read_promoted(&project)), (None, String::new()));
    };

    add_candidate(&project, "1.0.0", &["github"], false);
    promote("1.0.0", "").exits(1).notes("a scheduled `quorate promote --ready` releases this version");
    assert_no_release(Some("true"));
    promote("1.0.0", "--allow-pending").exits(0).notes("pending: votes are missing");
    assert_no_release(Some("true"));

    // No later vote repairs a job whose own vote does not count, or a withdrawal.
    add_candidate(&project, "1.1.0", &[], false);
    project.env.withdraw(&add_candidate(&project, "1.2.0", &["github"], false));
    project.merge_policy();
    for version in ["1.1.0", "1.2.0"] {
        assert!(!promote(version, "--allow-pending").exits(1).stderr.contains("--ready"));
        assert_no_release(None);
    }
    assert_eq!(project.env.tag_digest("latest"), None);

    let release = add_late_version(&project, "1.3.0");
    promote("1.3.0", "--allow-pending --dry-run").exits(0);
    assert_no_release(None);
    promote("1.3.0", "--allow-pending").exits(0);
    assert_eq!(read_promoted(&project), release.digest);

    // No vote frees a version that is taken.
    project.git(&["tag", "--delete", "v1.3.0"]);
    let mut moved = project.build("moved", "build");
    moved.git_tag = "v1.3.0".to_owned();
    project.git(&["tag", "v1.3.0"]);
    project.env.quorate(&["assemble", &project.env.reference("git-v1.3.0"), "--digests", "digests"]).exits(0);
    project.vote(&moved, "github", "git-v1.3.0");
    promote("1.3.0", "--allow-pending").exits(1);
    assert_no_release(None);
}

#[test]
fn an_entered_release_fails_unless_all_its_tags_end_on_it() {
    let project = TaggedProject::start();
    let run =
        |words: &str| project.run_job("refs/heads/main", &format!("quorate promote {words} {DIGEST_FILE}"));
    let older = add_late_version(&project, "1.0.0");
    add_release(&project, "1.1.0");

    run("1.1.0 --expect-all-tags").exits(0);
    run("1.0.0 --expect-all-tags").exits(1).notes("has finished, but another release has `latest`");
    // The job goes on to the page and the copy.
    assert_eq!(
        [project.env.tag_digest("1.0"), project.read_output("digest")],
        [(); 2].map(|()| Some(older.digest.clone()))
    );
    assert_eq!(read_promoted(&project), older.digest);
    run("1.0.0").exits(0);

    run("1.0.0 --expect-all-tags --allow-rollback").exits(0);
    assert_eq!(project.env.tag_digest("latest"), Some(older.digest));
    run("--ready --expect-all-tags").exits(2).notes("is for one release");
}

#[test]
fn the_digest_file_has_the_release_of_a_scheduled_run_and_is_checked_first() {
    let project = TaggedProject::start();
    let run =
        |options: &str| project.run_job("refs/heads/main", &format!("quorate promote --ready {options}"));
    let newest = add_late_version(&project, "1.1.0");
    add_late_version(&project, "1.0.1");

    run("--digest-file missing/promoted").exits(2).notes("cannot be written");
    assert_eq!(project.env.tag_digest("latest"), None);
    run(DIGEST_FILE).exits(0);
    assert_eq!(read_promoted(&project), newest.digest);
    run(DIGEST_FILE).exits(0);
    assert_eq!(read_promoted(&project), "");
}

#[test]
fn the_ref_of_a_job_becomes_a_part_of_a_tag() {
    let project = TaggedProject::start();
    let git_tag = format!("app/v1.0.0+{}", "x".repeat(60));
    let spelled = format!("app-v1.0.0-{}", "x".repeat(39));
    project.build(&git_tag, &format!("build-{spelled}"));
    project.env.write("result", quorate_support::build_image("amd64", "pushed").docker_archive());

    let steps = "quorate push ../result 'APP:one-{ref}' --tag 'two-{ref}'
        quorate assemble 'APP:three-{ref}' --tag 'four-{ref}' --from-tags 'build-{ref}'";
    project.run_job(&format!("refs/tags/{git_tag}"), steps).exits(0);
    for name in ["one", "two", "three", "four"] {
        assert!(project.env.tag_digest(&format!("{name}-{spelled}")).is_some(), "{name}");
    }

    let outside = project.env.quorate(&["assemble", &project.env.reference("git-{ref}")]);
    outside.exits(2).notes("`{ref}` needs the CI job");
}
