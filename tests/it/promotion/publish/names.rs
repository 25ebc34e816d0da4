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
fn each_moving_tag_of_a_pattern_follows_the_build_repository() {
    let project = Project::start(PATTERNS);
    for version in ["1.0.0", "1.1.0"] {
        let release = project
            .release_as(&format!("refs/tags/v{version}"), &format!("{version},latest,stable-eu,stable-us"));
        project.publish(0, &[]);
        project.assert_public(&[("stable-eu", Some(&release)), ("stable-us", Some(&release))]);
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
fn a_second_name_undoes_no_rollback() {
    let project = Project::start(PATTERNS);
    let [good, broken] = ["v1.4.2", "v1.5.0"]
        .map(|name| project.release_as(&format!("refs/tags/{name}"), &format!("{name},latest")));
    project.publish(0, &[]);
    project.roll_back("v1.4.2", "latest");
    project.end_public_marks();
    project.force_build_tag(&broken, "v1.5.0-lts");

    project.run(&[]).exits(1).shows(snapbox::str![[r#"
--- stdout
✓ promoted  server1.example/acme/public
  version 1.5.0, commit 5f9eb5c22348, sequence 2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 0 images and 0 attestations from server2.example/acme/app
✓ v1.5.0-lts  new

✗ 1.5.0 is released, but lacks `latest`

if the project has moved `latest` after 1.5.0 was published, follow it:
quorate promote server1.example/acme/public@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa \
  --expect-commit 5f9eb5c22348713f982523fe516b3cd05c8f6ba6 --tag latest

if you have rolled back `latest`, withdraw 1.5.0. This command edits the policy
  (if the policy is already changed, push and fetch it):
quorate policy withdraw server1.example/acme/public@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

versions: 2 in git, 2 in server2.example/acme/app
server1.example/acme/public: 4 tags compared, 2 releases judged
--- stderr
offered `latest`: skipped (may-undo-rollback)
offered `v1.5.0-lts`: wrote `v1.5.0-lts`
note: `latest` is skipped: that version was published before, so moving the tag could undo a rollback
error: `latest` is wrong in `server1.example/acme/public`

hint: the report has the cause and the remedy for each tag
--- exit code 1

"#]]);
    project.assert_public(&[("v1.5.0-lts", Some(&broken)), ("latest", Some(&good))]);
}

#[test]
fn a_second_name_chooses_no_successor_of_a_withdrawn_release() {
    let project = Project::start(PATTERNS);
    let [oldest, _, broken] = ["v1.0.0", "v1.4.2", "v1.5.0"]
        .map(|name| project.release_as(&format!("refs/tags/{name}"), &format!("{name},latest")));
    project.publish(0, &[]);
    project.operate(&["policy", "withdraw", &project.public_image("v1.5.0")]).exits(0);
    for tag in ["lts-1.0.0", "latest"] {
        project.force_build_tag(&oldest, tag);
    }

    // An unreadable tag may show that 1.0.0 was published.
    project.registry.add_fault(Fault::status(403).path("/manifests/v1.0.0"));
    assert_eq!(list_offers(&project.publish_nothing(3, &[])), ["lts-1.0.0 undecided"]);
    project.registry.clear_faults();

    assert_eq!(
        list_offers(&project.publish(1, &[])),
        ["latest skipped may-undo-rollback", "lts-1.0.0 published"]
    );
    project.assert_public(&[("lts-1.0.0", Some(&oldest)), ("latest", Some(&broken))]);
}

#[test]
fn the_tag_of_a_commit_needs_the_votes_for_that_commit() {
    let project = Project::start(
        &VERSION_RULES.replace("tag = [", "tag = [{ name = 'sha-*', rule = 'immutable', refs = ['main'] },"),
    );
    let [old, fix] = [MAIN; 2].map(|git_ref| project.build(git_ref));
    let [own, of_fix] = [&old, &fix].map(|build| format!("sha-{:.12}", build.commit));
    project.approve_as(&old, &format!("{own},{of_fix}"));

    project.run(&[]).exits(0).shows(snapbox::str![[r#"
--- stdout
✓ promoted  server1.example/acme/public
  commit 707e8cd890a0, sequence 1
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server2.example/acme/app
✓ sha-707e8cd890a0  new

versions: 0 in git, 0 in server2.example/acme/app
server1.example/acme/public: 1 tag compared, 1 release judged
--- stderr
offered `sha-707e8cd890a0`: wrote `sha-707e8cd890a0`
offered `sha-1c1ebbf5e788`: skipped (name-unconfirmed)
note: `sha-1c1ebbf5e788` is skipped: no quorum confirms the name as the git tag, the version or the commit of the image
--- exit code 0

"#]]);
    project.assert_public(&[(&own, Some(&old)), (&of_fix, None)]);

    project.force_build_tag(&fix, &of_fix);
    project.approve_as(&fix, &of_fix);
    assert_eq!(list_offers(&project.publish(0, &[])), [format!("{of_fix} published")]);
}

#[test]
fn a_name_that_the_policy_or_the_build_repository_does_not_explain_gets_a_note() {
    let project = Project::start(VERSION_RULES);
    let release = project.release_as("refs/tags/v1.0.0", "latest");
    project.force_build_tag(&release, "v1.0.0");
    project.force_build_tag(&project.build("refs/tags/web-v3.0.0"), "3.0.0");

    project.run(&[]).exits(0).shows(snapbox::str![[r#"
--- stdout
versions: 1 in git, 1 in server1.example/acme/app
server2.example/acme/public: 0 tags compared, 0 releases judged
--- stderr
offered `latest`: skipped (version-tag-missing)
note: `3.0.0` is skipped: git has the version, but `refs` or `git_tags` in the policy excludes its git tag
note: `latest` is skipped: the build repository lacks the version tag of that release
note: `v1.0.0` is skipped: the policy has no tag rule for such a name
--- exit code 0

"#]]);
    assert!(project.registry.writes().is_empty());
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
