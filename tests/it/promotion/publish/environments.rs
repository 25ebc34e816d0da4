//! A tag or record of a lower environment is not mistaken for an approval.

use super::project::{Build, MAIN, Project, list_offers};

const STAGING: &str = "environments = { staging = 1, production = 2 }
tag = [{ name = '{version}', rule = 'immutable' }, { name = 'staging', rule = 'forward', environment = 'staging' }]";
const RECORD: [&str; 3] = ["--record", "--key", "gate.key"];

#[test]
fn one_vote_publishes_nothing() {
    let project = Project::start(STAGING);
    project.env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let staged = project.build(MAIN);
    project.vote(&staged, "github");
    project.promote_in_ci(&staged);

    for options in [&[][..], &["--all"], &["--dry-run"], &["--quorum", "1"], &RECORD] {
        assert_eq!(list_offers(&project.publish_nothing(0, options)), ["staging skipped lower-environment"]);
    }
    project
        .run(&[])
        .exits(0)
        .notes("note: `staging` is skipped: the image has fewer votes than `verify` needs");

    project.vote(&staged, "garnix");
    assert_eq!(list_offers(&project.publish(0, &RECORD)), ["staging published"]);
    project.operate(&["verify", &project.public_image("staging")]).exits(0);

    // A release does not wait for the next image of the lower environment.
    let release = project.release("1.0.0");
    let next = project.build(MAIN);
    project.vote(&next, "github");
    project.promote_in_ci(&next);
    assert_eq!(
        list_offers(&project.publish(0, &[])),
        ["staging skipped lower-environment", "1.0.0 published"]
    );
    project.assert_public(&[("staging", Some(&staged)), ("1.0.0", Some(&release))]);

    assert_eq!(project.publish_nothing(0, &["--all"])["check"]["remedies"], serde_json::json!([]));

    let with_option = project.publish(0, &[&RECORD[..], &["--environment", "staging"]].concat());
    assert_eq!(list_offers(&with_option), ["staging published"]);
    project.assert_public(&[("staging", Some(&next))]);
}

#[test]
fn a_version_of_a_lower_environment_waits_for_the_quorum_of_verify() {
    let project = Project::start(
        "environments = { staging = 1, production = 2 }
         tag = [{ name = '{version}', rule = 'immutable', environment = 'staging' }]",
    );
    let build = project.build("refs/tags/v1.0.0");
    project.vote(&build, "github");
    project.promote_in_ci(&build);
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), ["1.0.0 skipped lower-environment"]);

    project.vote(&build, "garnix");
    assert_eq!(list_offers(&project.publish(0, &[])), ["1.0.0 published"]);
}

#[test]
fn a_record_needs_the_quorum_of_verify() {
    let project = Project::start(STAGING);
    let env = &project.env;
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let public = &project.public;
    let [first, second] = [(); 2].map(|()| project.build(MAIN));
    let promote =
        |build: &Build, options: &[&str]| env.promote(&build.release, &[&RECORD[..], options].concat());

    project.vote(&first, "github");
    for options in [&[][..], &["--tag", "staging"], &["--dry-run"], &["--quorum", "1"]] {
        promote(&first, options).exits(2).notes("gets no record").notes("`--environment staging`");
    }
    assert_eq!(env.tag_digest("staging"), None);
    let copy = ["promote", &first.release.reference, "--to", public];
    project.operate(&[&copy[..], &RECORD].concat()).exits(1);
    assert!(project.registry.writes().is_empty());

    assert!(env.promote(&first.release, &[]).exits(0).json()["record"].is_null());
    assert_eq!(
        promote(&first, &["--environment", "staging"]).exits(0).json()["record"]["action"],
        "attached"
    );

    project.vote(&second, "github");
    promote(&second, &["--environment", "production"]).exits(1);
    project.vote(&second, "garnix");
    assert_eq!(promote(&second, &["--tag", "staging"]).exits(0).json()["record"]["action"], "attached");
}

#[test]
fn a_copy_needs_the_quorum_of_verify() {
    let project = Project::start(STAGING);
    let [first, second] = [(); 2].map(|()| project.build(MAIN));
    let copy = |build: &Build, options: &[&str]| {
        project.operate(&[&["promote", &build.release.reference, "--to", &project.public], options].concat())
    };

    project.vote(&first, "github");
    for options in [&[][..], &["--tag", "staging"], &["--dry-run"], &["--quorum", "1"]] {
        copy(&first, options).exits(1).notes("a copy needs the quorum of `verify`");
    }
    assert!(project.registry.writes().is_empty());

    project.env.promote(&first.release, &["--tag", "staging"]).exits(0);
    copy(&first, &["--environment", "staging"]).exits(0);
    project.assert_public(&[("staging", Some(&first))]);

    project.vote(&second, "github");
    project.vote(&second, "garnix");
    copy(&second, &[]).exits(0);
    project.assert_public(&[("staging", Some(&second))]);
}

#[test]
fn expired_votes_get_no_record() {
    let project =
        Project::start("quorum = 2\nverify_max_age = '1s'\ntag = [{ name = 'edge', rule = 'forward' }]");
    let env = &project.env;
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let build = project.build(MAIN);
    project.vote(&build, "github");
    project.vote(&build, "garnix");
    std::thread::sleep(std::time::Duration::from_secs(2));

    env.promote(&build.release, &RECORD).exits(2).notes("gets no record").notes("`attest --again`");
    assert_eq!(env.tag_digest("edge"), None);

    env.edit_policy("'1s'", "'1h'");
    assert_eq!(env.promote(&build.release, &RECORD).exits(0).json()["record"]["action"], "attached");
}

#[test]
fn expired_votes_are_not_blamed_on_an_environment() {
    let project =
        Project::start("quorum = 2\nverify_max_age = '1s'\ntag = [{ name = 'edge', rule = 'forward' }]");
    let release = project.release_ref(MAIN);
    std::thread::sleep(std::time::Duration::from_secs(2));

    let run =
        project.run(&[]).notes("`verify` refuses `edge`, because the votes are older than `verify_max_age`");
    assert!(!run.stderr.contains("environment"), "{}", run.stderr);
    project.assert_public(&[("edge", Some(&release))]);
}
