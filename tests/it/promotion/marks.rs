//! The marks of a rollback (invariant 60).

use quorate_bed::Fault;
use quorate_support::{ProgramOutput, Release, TestEnv, run_git};

const MARK: &str = ".rollback-";

fn start() -> (TestEnv, [Release; 3]) {
    let env = TestEnv::start().with_one_platform();
    let releases = [("1.4.3", "10"), ("1.5.0", "20"), ("1.5.1", "30")]
        .map(|(version, time)| env.release_version(version, time));
    (env, releases)
}

fn roll_back(env: &TestEnv, version: &str) -> ProgramOutput {
    env.quorate(&["promote", version, "--allow-rollback"])
}

#[track_caller]
fn assert_latest(env: &TestEnv, release: &Release) {
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&release.digest));
}

#[test]
fn a_rollback_lasts_and_a_fix_takes_latest() {
    let (env, [good, passed, left]) = start();
    env.quorate(&["promote", "1.4.3"])
        .exits(0)
        .notes("no tag moved")
        .notes("quorate promote 1.4.3 --allow-rollback");
    env.quorate(&["promote", "1.4.3", "--allow-rollback", "--dry-run"])
        .exits(0)
        .notes("would mark 2 newer releases");
    assert!(env.bed.registry.writes().iter().all(|write| !write.path.contains(MARK)));

    roll_back(&env, "1.4.3").exits(0).notes("has marked 2 newer releases");
    for broken in [&passed, &left] {
        env.promote(broken, &[]).exits(1).fails_with("tag-rolled-back");
        env.quorate(&["verify", &broken.reference]).exits(0);
    }
    assert_latest(&env, &good);

    let status = env.quorate(&["status"]).exits(0).stdout;
    assert!(status.matches("rolled back").count() == 2 && !status.contains("quorate promote"), "{status}");
    let report = env.quorate(&["status", "--all", "-o", "json"]).exits(0).json().to_string();
    assert_eq!(report.matches(MARK).count(), 2, "a clean-up keeps each mark: {report}");

    assert_latest(&env, &env.release_version("1.4.4", "40"));
    assert_latest(&env, &env.release_version("1.5.2", "50"));
}

#[test]
fn the_option_ends_the_mark_of_its_target() {
    let (env, [_, middle, newest]) = start();
    roll_back(&env, "1.4.3").exits(0);
    roll_back(&env, "1.5.0").exits(0);
    assert_latest(&env, &middle);

    env.move_tag_by_hand("latest", "1.4.3");
    env.promote(&middle, &[]).exits(0);
    env.promote(&newest, &[]).exits(1).fails_with("tag-rolled-back");
    assert_latest(&env, &middle);
}

#[test]
fn a_tag_that_leaves_a_withdrawn_release_marks_those_that_it_passes_over() {
    let (env, [good, passed, left]) = start();
    env.withdraw(&left);
    roll_back(&env, "1.4.3").exits(0).notes("has marked 1 newer release");
    env.promote(&passed, &[]).exits(1).fails_with("tag-rolled-back");
    assert_latest(&env, &good);
}

#[test]
fn the_builds_of_a_branch_are_marked_too() {
    let env = TestEnv::start().with_one_platform();
    let builds = ["1000010", "1000020", "1000030"].map(|time| env.approved_ref("refs/heads/main", time));
    for build in &builds {
        env.promote(build, &[]).exits(0);
    }

    env.promote(&builds[0], &["--allow-rollback"]).exits(0);
    for broken in &builds[1..] {
        env.promote(broken, &[]).exits(1).fails_with("tag-rolled-back");
    }
    let next = env.approved_ref("refs/heads/main", "1000040");
    env.promote(&next, &[]).exits(0);
    assert_latest(&env, &next);
}

#[test]
fn a_mark_holds_for_another_index_of_the_same_images_but_never_for_the_target() {
    let (env, [_, _, left]) = start();
    env.tag_annotated_copy("twin", &left.digest, "rebuilt");
    roll_back(&env, "1.4.3").exits(0);
    env.quorate(&["promote", &env.reference("twin"), "--tag=latest"]).exits(1).fails_with("tag-rolled-back");

    // 1.6.1 only changes the README, and has an index of its own.
    let first = env.release_version("1.6.0", "60");
    env.tag_annotated_copy("git-v1.6.1", &first.digest, "readme");
    let digest = env.tag_digest("git-v1.6.1").unwrap();
    let second = Release { reference: env.reference("git-v1.6.1"), digest, images: first.images.clone() };
    env.approve(&second, "refs/tags/v1.6.1", "70");
    env.promote(&second, &[]).exits(0);

    env.bed.registry.clear_requests();
    roll_back(&env, "1.6.0").exits(0);
    assert!(env.bed.registry.writes().iter().all(|write| !write.path.contains(MARK)));
}

fn start_with_staging() -> TestEnv {
    let env = TestEnv::start().with_one_platform().with_rules(
        "tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }, \
         { name = 'latest', rule = 'newest', environment = 'production' }]",
    );
    env.edit_policy("quorum = 2", "environments = { staging = 1, production = 2 }");
    env
}

#[test]
fn a_lower_environment_neither_narrows_nor_invents_a_mark_that_it_cannot_read() {
    let env = start_with_staging();
    let good = env.release_version("1.0.0", "10");
    let broken = env.release_version("1.1.0", "20");
    env.promote(&good, &["--tag=latest", "--allow-rollback"]).exits(0);
    env.promote(&broken, &["--tag=staging", "--allow-rollback"]).exits(0);

    for method in ["HEAD", "GET"] {
        env.bed.registry.add_fault(Fault::status(400).method(method).path(MARK));
    }
    env.promote(&good, &["--tag=staging", "--allow-rollback"]).exits(0).notes("Only a withdrawal");
    env.bed.registry.clear_faults();

    assert_eq!(env.tag_digest("staging").as_ref(), Some(&good.digest));
    env.promote(&broken, &["--tag=latest"]).exits(1).fails_with("tag-rolled-back");
    assert_eq!(env.bed.registry.writes().iter().filter(|write| write.path.contains(MARK)).count(), 1);
}

#[test]
fn the_rollback_of_a_lower_environment_only_binds_its_tag() {
    let env = start_with_staging();
    let good = env.release_version("1.0.0", "10");
    let next = env.approved_version("1.1.0", "20");
    env.promote(&next, &["--tag=staging"]).exits(0);

    env.promote(&good, &["--tag=staging", "--allow-rollback"]).exits(0);
    env.promote(&next, &["--tag=staging"]).exits(1).fails_with("tag-rolled-back");
    env.promote(&next, &["--tag=latest"]).exits(0);
}

#[test]
fn an_unreadable_mark_stops_the_moving_tags_and_an_unwritable_one_no_rollback() {
    let (env, [good, ..]) = start();
    env.bed.registry.add_fault(Fault::status(400).path(MARK));
    roll_back(&env, "1.4.3").exits(0).notes("Only a withdrawal").notes("quorate policy withdraw");
    assert_latest(&env, &good);

    let next = env.approved_version("1.6.0", "40");
    env.promote(&next, &[]).exits(3).fails_with("it is not known whether this release was rolled back");
    assert_eq!(env.tag_digest("1.6.0"), Some(next.digest.clone()));
    assert_latest(&env, &good);

    env.bed.registry.clear_faults();
    env.promote(&next, &[]).exits(0);
    assert_latest(&env, &next);
}

#[test]
fn a_rollback_does_not_wait_for_the_review_of_its_withdrawal() {
    let (env, [good, middle, _]) = start();
    let checkout = env.clone_project();
    let run = |line: &str| {
        let mut command = env.command(&line.split(' ').collect::<Vec<_>>());
        ProgramOutput::from_command(command.current_dir(&checkout).env_remove("QUORATE_POLICY"))
    };

    run("policy withdraw 1.5.1").exits(0);
    run("promote 1.5.0").exits(2).notes("not committed");
    run("promote 1.5.0 --allow-rollback").exits(0);
    assert_latest(&env, &middle);

    run("policy withdraw 1.5.0").exits(0);
    run_git(&checkout, &["switch", "--quiet", "--create", "incident"]);
    run_git(&checkout, &["commit", "--quiet", "--all", "--message", "withdraw"]);
    run("promote 1.5.1 --allow-rollback").exits(2).notes("the policy refuses");
    run("promote 1.4.3 --allow-rollback").exits(0);
    assert_latest(&env, &good);
}
