//! Tags under a rule with `*`, or under the default rule.

use quorate_bed::{CannedResponse, Fault, FaultAction};

use super::project::{MAIN, Project, VERSION_RULES, find_remedy, list_marks, list_offers};

const PATTERNS: &str = r#"quorum = 2
tag = [
  { name = "latest", rule = "newest", refs = ["refs/tags/*"] },
  { name = "stable-*", rule = "forward" },
  { name = "*.*", rule = "immutable" },
]"#;

#[test]
fn each_rebuild_of_a_version_gets_the_tag_of_its_git_tag() {
    let project = Project::start("quorum = 2");
    for name in ["k3s1", "k3s2"] {
        let tag = format!("v1.30.2-{name}");
        let release = project.release_as(&format!("refs/tags/v1.30.2+{name}"), &format!("{tag},latest"));
        assert_eq!(list_offers(&project.publish(0, &[])), [format!("{tag} published")]);
        project.assert_public(&[(&tag, Some(&release)), ("latest", Some(&release)), ("1.30.2", None)]);
    }
    project.publish_nothing(0, &["--all"]);
}

#[test]
fn a_variant_takes_no_tag_of_the_plain_image() {
    let project = Project::start("quorum = 2");
    let plain = project.release("1.4.2");
    let alpine = project.build_variant(&plain, "alpine");
    project.approve_as(&alpine, "1.4.2-alpine");

    assert_eq!(list_offers(&project.publish(0, &[])), ["1.4.2 published", "1.4.2-alpine published"]);
    project.assert_public(&[
        ("1.4.2", Some(&plain)),
        ("latest", Some(&plain)),
        ("1.4.2-alpine", Some(&alpine)),
    ]);
}

#[test]
fn ci_cannot_choose_the_version_of_a_public_tag() {
    let project = Project::start(PATTERNS);
    let release = project.release_as("refs/tags/v1.0.0", "1.0.0,v9.9.9,9.9.9-1.0.0,7.7.7");
    project.git(&["tag", "v7.7.7"]);
    project.release_as(MAIN, "8.8.8");

    assert_eq!(
        list_offers(&project.publish(0, &["--all"])),
        [
            "7.7.7 skipped name-unconfirmed",
            "1.0.0 published",
            "v9.9.9 skipped git-tag-missing",
            "9.9.9-1.0.0 skipped git-tag-missing",
            "8.8.8 skipped git-tag-missing"
        ]
    );
    project.assert_public(&[("1.0.0", Some(&release)), ("v9.9.9", None), ("7.7.7", None), ("8.8.8", None)]);
}

#[test]
fn a_rule_for_a_branch_gives_no_version() {
    let project = Project::start(
        &VERSION_RULES.replace("\"edge\", rule = \"forward\"", "\"v*\", rule = \"immutable\""),
    );
    let head = project.release_as(MAIN, "v8.8.8,vnext");

    assert_eq!(list_offers(&project.publish(0, &[])), ["vnext published", "v8.8.8 skipped name-unconfirmed"]);
    project.assert_public(&[("vnext", Some(&head)), ("v8.8.8", None)]);
}

#[test]
fn a_variant_with_a_prefix_leaves_the_version_tag_to_the_plain_image() {
    let project = Project::start(
        &VERSION_RULES.replace("tag = [", "tag = [{ name = 'alpine-*', rule = 'immutable' },"),
    );
    project.release("1.4.1");
    let plain = project.build("refs/tags/v1.4.2");
    let alpine = project.build_variant(&plain, "alpine");
    project.approve_as(&alpine, "alpine-1.4.2");
    project.publish(0, &[]);
    project.assert_public(&[("alpine-1.4.2", Some(&alpine)), ("1.4.2", None)]);

    project.approve_as(&plain, "1.4.2,1.4,latest");
    project.publish(0, &[]);
    project.assert_public(&[("1.4.2", Some(&plain)), ("1.4", Some(&plain)), ("latest", Some(&plain))]);
}

#[test]
fn a_git_tag_without_a_version_and_a_commit_are_names_too() {
    let project = Project::start(PATTERNS);
    let [old, name] = ["RELEASE.2024-01-05T01-02-03Z", "RELEASE.2025-07-21T05-28-08Z"];
    project.force_build_tag(&project.build(&format!("refs/tags/{old}")), old);
    let release = project.release_as(&format!("refs/tags/{name}"), &format!("{name},latest"));

    let head = project.build(MAIN);
    let [own, other] = [&head, &release].map(|build| format!("main.{:.12}-57", build.commit));
    project.approve_as(&head, &format!("{own},{other}"));

    let offers = list_offers(&project.publish(0, &[]));
    for skipped in [old, &other] {
        assert!(offers.contains(&format!("{skipped} skipped name-unconfirmed")), "{offers:?}");
    }
    project.assert_public(&[(name, Some(&release)), ("latest", Some(&release)), (old, None)]);
    project.assert_public(&[(&own, Some(&head)), (&other, None)]);
}

#[test]
fn a_moving_tag_of_a_pattern_follows_the_build_repository() {
    let project = Project::start(PATTERNS);
    for version in ["1.0.0", "1.1.0"] {
        let release =
            project.release_as(&format!("refs/tags/v{version}"), &format!("{version},latest,stable-eu"));
        project.publish(0, &[]);
        project.assert_public(&[("stable-eu", Some(&release))]);
    }

    let late = project.release_as("refs/tags/v1.2.0", "1.2.0,latest");
    project.publish(0, &[]);
    project.force_build_tag(&late, "stable-eu");
    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_marks(&report), ["stable-eu behind"]);
    project.follow(find_remedy(&report, "promote"));
    project.publish_nothing(0, &[]);
    project.assert_public(&[("stable-eu", Some(&late))]);
}

#[test]
fn a_version_that_gitea_lists_in_lower_case_is_published() {
    let project = Project::start(VERSION_RULES);
    let preview = project.release("1.5.0-RC1");

    let respond = |response: CannedResponse| Fault::new(FaultAction::Status(response));
    let json = |text: &str| respond(CannedResponse::status(200).body("application/json", text));
    let challenge =
        format!(r#"Bearer realm="http://{}/v2/token",service="container_registry""#, project.env.host());
    let build = &project.env.bed.registry;
    for expected in [&["1.5.0-RC1 published"][..], &[]] {
        build.clear_faults();
        build.add_fault(respond(CannedResponse::status(401).header("WWW-Authenticate", &challenge)).times(1));
        build.add_fault(json(r#"{"token":"t"}"#).path("/v2/token"));
        build.add_fault(json(r#"{"tags":["1.5.0-rc1"]}"#).path("/tags/list"));
        assert_eq!(list_offers(&project.publish(0, &[])), expected);
    }
    project.assert_public(&[("1.5.0-RC1", Some(&preview))]);
}
