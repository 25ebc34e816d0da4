//! `promote --ready` carries out the plan of the scheduled job (invariant 44). `checks/status/scheduled_job.rs` tests that plan.

use quorate_bed::{CannedResponse, Fault, FaultAction, client};
use quorate_support::{ProgramOutput, Release, TestEnv};

use super::tagged_project::{TaggedProject, add_candidate, add_late_version, add_release};

fn run_ready(project: &TaggedProject, options: &str) -> ProgramOutput {
    project.run_job("refs/heads/main", &format!("quorate promote --ready {options}"))
}

#[track_caller]
fn assert_tag(env: &TestEnv, tag: &str, release: &Release) {
    assert_eq!(env.tag_digest(tag).as_ref(), Some(&release.digest), "{tag}");
}

#[test]
fn each_late_version_with_its_git_tag_is_released_oldest_first() {
    let project = TaggedProject::start();
    let env = &project.env;
    assert!(run_ready(&project, "").exits(0).stdout.starts_with("no promotion is due"));

    add_candidate(&project, "1.0.0", &["github", "garnix"], true);
    let newest = add_late_version(&project, "1.1.0");
    add_late_version(&project, "1.0.1");
    add_candidate(&project, "1.2.0", &["github"], false);
    add_late_version(&project, "9.0.0");
    project.git(&["tag", "--force", "v9.0.0", "v1.0.0"]);

    let report = run_ready(&project, "-o json").exits(0).notes("9.0.0 is skipped").json();
    let versions: Vec<_> = report["due"].as_array().unwrap().iter().map(|due| &due["version"]).collect();
    assert_eq!(versions, ["1.0.0", "1.1.0", "1.0.1"]);
    assert_tag(env, "latest", &newest);
    assert_eq!([env.tag_digest("1.2.0"), env.tag_digest("9.0.0")], [None, None]);
    assert_eq!(project.read_output("digest"), Some(newest.digest));

    env.bed.registry.clear_requests();
    run_ready(&project, "").exits(0);
    assert_eq!((env.bed.registry.writes().len(), project.read_output("image")), (0, None));
}

#[test]
fn without_the_git_tags_nothing_is_released() {
    let project = TaggedProject::start();
    add_late_version(&project, "1.0.0");
    project.env.quorate(&["promote", "--ready"]).exits(2).notes("needs the git tags");

    let unreachable =
        "git remote set-url origin ../missing; quorate promote --ready --policy-ref origin/main";
    project.run_job("refs/heads/main", unreachable).exits(3).notes("cannot list the git tags");
    assert_eq!(project.env.tag_digest("1.0.0"), None);

    run_ready(&project, "--policy-ref origin/main").exits(0);
    assert!(project.env.tag_digest("1.0.0").is_some());
}

#[test]
fn options_for_one_release_are_refused() {
    let project = TaggedProject::start();
    for (options, problem) in [
        ("--allow-rollback", "cannot be combined"),
        ("1.0.0", "takes a repository"),
        ("APP-other", "no rule for"),
        ("--tag nightly", "no rule for the tag"),
        ("--only=", "--only"),
    ] {
        run_ready(&project, options).exits(2).notes(problem);
    }
    run_ready(&project, "APP --expect-commit any --ref any").exits(0);
}

#[test]
fn a_failed_version_holds_up_no_other() {
    let project = TaggedProject::start();
    let env = &project.env;
    add_late_version(&project, "1.0.0");
    let next = add_late_version(&project, "1.1.0");

    env.bed.registry.add_fault(Fault::status(400).method("PUT").path("manifests/1.0.0"));
    run_ready(&project, "").exits(3).notes("1.0.0 is not released");
    assert_tag(env, "latest", &next);
    assert_eq!(project.read_output("digest"), Some(next.digest));

    env.bed.registry.clear_faults();
    run_ready(&project, "").exits(0);
    assert!(env.tag_digest("1.0.0").is_some());
}

#[test]
fn no_rollback_is_undone() {
    let project = TaggedProject::start();
    let env = &project.env;
    let good = add_release(&project, "1.0.0");
    add_release(&project, "1.1.0");

    env.promote(&good, &["--allow-rollback"]).exits(0);
    run_ready(&project, "").exits(0);
    env.end_rollback_marks();
    run_ready(&project, "").exits(1).notes("1.1.0 is released, but lacks `latest`").notes("quorate promote");
    assert_tag(env, "latest", &good);
}

#[test]
fn a_tag_returns_from_a_withdrawn_release_to_the_newest_release_without_a_mark() {
    let project = TaggedProject::start();
    let env = &project.env;
    let [oldest, good, _] = ["1.3.0", "1.4.1", "1.4.2"].map(|version| add_release(&project, version));
    env.promote(&good, &["--allow-rollback"]).exits(0);
    let broken = add_release(&project, "1.5.0");
    let withdraw = |release: &Release| {
        env.withdraw(release);
        project.merge_policy();
    };

    withdraw(&broken);
    run_ready(&project, "").exits(0).notes("a withdrawn release keeps `1.5`");
    assert_tag(env, "latest", &good);
    assert_eq!(project.read_output("digest").as_ref(), Some(&good.digest));

    withdraw(&good);
    project.git(&["tag", "--delete", "v1.3.0"]);
    run_ready(&project, "").exits(1).notes("`latest`");
    assert_tag(env, "latest", &good);

    project.git(&["tag", "v1.3.0", "v1.4.1~"]);
    run_ready(&project, "").exits(0);
    assert_tag(env, "latest", &oldest);
}

#[test]
fn a_tag_goes_to_no_release_that_the_plan_has_not_seen() {
    let project = TaggedProject::start();
    let env = &project.env;
    let [_, broken] = ["1.4.1", "1.5.0"].map(|version| add_release(&project, version));
    env.withdraw(&broken);
    let earlier_list = client::get(&env.host(), "/v2/acme/app/tags/list", None).unwrap().body;

    // For the run, 1.6.0 gets its version tag between the plan and the promotion.
    let newer = add_late_version(&project, "1.6.0");
    env.promote(&newer, &["--tag", "1.6.0"]).exits(0);
    let list = CannedResponse::status(200).body("application/json", earlier_list);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(list)).path("/tags/list").times(1));
    run_ready(&project, "").exits(1).notes("which the plan of this run lacks");
    assert_tag(env, "latest", &broken);

    run_ready(&project, "");
    assert_tag(env, "latest", &newer);
}

#[test]
fn a_failed_read_is_no_idle_run() {
    let project = TaggedProject::start();
    add_late_version(&project, "1.0.0");
    project.env.bed.registry.add_fault(Fault::status(400).path("/manifests/"));
    assert!(run_ready(&project, "").exits(3).stdout.starts_with("it is not known whether"));
}

#[test]
fn a_reviewed_run_only_writes_what_the_dry_run_has_shown() {
    let project = TaggedProject::start();
    let env = &project.env;
    run_ready(&project, "--dry-run").exits(0);
    assert_eq!(project.read_output("due").unwrap(), "");

    let reviewed = add_late_version(&project, "1.0.0");
    env.bed.registry.clear_requests();
    run_ready(&project, "--dry-run").exits(0);
    assert_eq!((env.bed.registry.writes().len(), project.read_output("image")), (0, None));
    assert_eq!(project.read_output("versions").unwrap(), "1.0.0");
    let only = format!("--only {}", project.read_output("due").unwrap());

    let later = add_late_version(&project, "1.1.0");
    run_ready(&project, &only).exits(0).notes("1.1.0 is left to the next run");
    assert_tag(env, "latest", &reviewed);

    // A repeated job has no output for a tag that has moved on.
    env.promote(&later, &[]).exits(0);
    run_ready(&project, &only).exits(0);
    assert_eq!(project.read_output("tags").unwrap(), "1.0\n1.0.0");
    assert_tag(env, "latest", &later);
}

#[test]
fn a_reviewed_version_needs_its_own_git_tag_if_its_commit_has_another_release() {
    let project = TaggedProject::start();
    let env = &project.env;
    let mut build = project.build("v2.0.0-rc.1", "build");
    let candidate = format!("git-{}", build.commit);
    env.quorate(&["assemble", &env.reference(&candidate), "--digests", "digests"]).exits(0);
    for builder in ["github", "garnix"] {
        project.vote(&build, builder, &candidate);
    }
    run_ready(&project, "").exits(0);

    build.git_tag = "v2.0.0".to_owned();
    project.git(&["tag", "v2.0.0"]);
    for builder in ["github", "garnix"] {
        project.vote(&build, builder, &candidate);
    }
    run_ready(&project, "--dry-run").exits(0);
    let only = format!("--only {}", project.read_output("due").unwrap());

    project.git(&["tag", "--delete", "v2.0.0"]);
    run_ready(&project, &only).exits(0);
    assert_eq!([env.tag_digest("2.0.0"), env.tag_digest("latest")], [None, None]);

    project.git(&["tag", "v2.0.0"]);
    run_ready(&project, &only).exits(0);
    assert_tag(env, "latest", &project.to_release(&build, "2.0.0-rc.1"));
}

#[test]
fn a_copy_gets_the_tags_of_its_own_rule_and_a_repeated_job_completes_it() {
    let project = TaggedProject::start();
    let env = &project.env;
    let (original, copy) = (env.repository(), format!("{}/acme/copy", env.host()));
    env.add_rules(&format!(
        "[[image]]\nrepository = '{copy}'\nnames = ['{original}']\nplatforms = ['linux/amd64', 'linux/arm64']\nquorum = 2\n\
         agree = 'image'\ntag = [{{ name = '{{version}}', rule = 'immutable' }}, {{ name = 'stable-*', rule = 'forward' }}]"
    ));
    let release = add_late_version(&project, "1.0.0");
    run_ready(&project, "").exits(2).notes("several repositories");
    run_ready(&project, &format!("--to {copy} --dry-run")).exits(0);
    let options = format!("--to {copy} --only {}", project.read_output("due").unwrap());

    env.bed.registry.add_fault(Fault::status(400).method("PUT").path("acme/copy"));
    run_ready(&project, &options).exits(3).notes("1.0.0 is released, but not copied").notes("--tag 1.0.0");
    assert_tag(env, "latest", &release);
    env.bed.registry.clear_faults();

    let commit = project.git(&["rev-parse", "v1.0.0"]);
    project.git(&["tag", "--delete", "v1.0.0"]);
    run_ready(&project, &options).exits(0);
    env.quorate(&["resolve", &format!("{copy}:1.0.0")]).exits(2);

    project.git(&["tag", "v1.0.0", &commit]);
    run_ready(&project, &options).exits(0);
    env.quorate(&["verify", &format!("{copy}:1.0.0")]).exits(0);
    env.quorate(&["resolve", &format!("{copy}:latest")]).exits(2);
}

#[test]
fn an_idle_run_only_grows_with_the_moving_tags() {
    let project = TaggedProject::start();
    let count_requests = |patches: std::ops::Range<u8>| {
        for patch in patches {
            let release =
                add_candidate(&project, &format!("1.0.{patch}"), &["github", "garnix"], patch % 2 == 0);
            project.env.promote(&release, &[]).exits(0);
        }
        run_ready(&project, "").exits(0);
        project.env.bed.registry.clear_requests();
        run_ready(&project, "").exits(0);
        project.env.bed.registry.requests().len()
    };
    assert_eq!(count_requests(0..2), count_requests(2..6));

    // A late version below the highest one is still found.
    let late = add_late_version(&project, "0.9.0");
    run_ready(&project, "").exits(0);
    assert_tag(&project.env, "0.9.0", &late);
}
