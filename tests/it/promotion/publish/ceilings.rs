//! No tag moves beyond the release that it has in the build repository.

use quorate_bed::Fault;
use serde_json::json;

use super::project::{Project, VERSION_RULES, find_remedy, list_marks, list_offers};

const WITH_STABLE: &str = r#"quorum = 2
tag = [
  { name = "{version}", rule = "immutable" },
  { name = "latest", rule = "newest" },
  { name = "stable", rule = "newest" },
]"#;

#[test]
fn a_tag_that_ci_holds_back_only_follows_by_a_printed_command() {
    let project = Project::start(WITH_STABLE);
    let first = project.release("1.0.0");
    let [second, third] = ["2.0.0", "3.0.0"]
        .map(|name| project.release_as(&format!("refs/tags/v{name}"), &format!("{name},latest")));

    project.run(&[]).exits(0).shows(snapbox::str![[r#"
--- stdout
✓ promoted  server1.example/acme/public
  version 3.0.0, commit 7545234d1876, sequence 3
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server2.example/acme/app
✓ 3.0.0   new
✓ latest  new

✓ promoted  server1.example/acme/public
  version 2.0.0, commit 0c86819032cf, sequence 2
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server2.example/acme/app
✓ 2.0.0  new

✓ promoted  server1.example/acme/public
  version 1.0.0, commit f980681964df, sequence 1
  sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server2.example/acme/app
✓ 1.0.0   new
✓ stable  new

versions: 3 in git, 3 in server2.example/acme/app
server1.example/acme/public: 5 tags compared, 3 releases judged
--- stderr
offered `3.0.0`: wrote `3.0.0` and `latest`
offered `2.0.0`: wrote `2.0.0`
offered `1.0.0`: wrote `1.0.0` and `stable`
note: the build repository holds `stable` back at 1.0.0
--- exit code 0

"#]]);
    project.assert_public(&[("stable", Some(&first)), ("latest", Some(&third))]);
    let report = project.publish_nothing(0, &["--all"]);
    assert_eq!(report["check"]["heldTags"], json!([{ "tag": "stable", "version": "1.0.0" }]));

    // The public tag may have been rolled back. The command must not pass it on to 3.0.0.
    project.force_build_tag(&second, "stable");
    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_marks(&report), ["stable behind"]);
    project.follow(find_remedy(&report, "promote"));
    project.assert_public(&[("stable", Some(&second)), ("latest", Some(&third))]);
    project.publish_nothing(0, &[]);
}

#[test]
fn a_release_that_the_project_has_rolled_back_gets_no_moving_tag() {
    let project = Project::start(VERSION_RULES);
    let good = project.release("1.0.0");
    project.publish(0, &[]);

    let broken = project.release("1.0.1");
    for tag in ["1.0", "latest"] {
        project.force_build_tag(&good, tag);
    }
    assert_eq!(list_offers(&project.publish(0, &[])), ["1.0.1 published"]);
    project.assert_public(&[("1.0.1", Some(&broken)), ("1.0", Some(&good)), ("latest", Some(&good))]);

    // Nor does the run that completes a release create the tag for it.
    project.delete_public_tag("1.0");
    project.publish(0, &[]);
    project.assert_public(&[("1.0", Some(&good))]);
}

#[test]
fn a_rebuild_of_the_same_version_is_beyond_the_ceiling_too() {
    let project = Project::start("quorum = 2");
    let good = project.release_as("refs/tags/v1.30.2+k3s1", "v1.30.2-k3s1,latest");
    let rebuilt = project.release_as("refs/tags/v1.30.2+k3s2", "v1.30.2-k3s2,latest");
    project.force_build_tag(&good, "latest");

    project.publish(0, &[]);
    let report = project.publish_nothing(0, &[]);
    assert_eq!(report["check"]["heldTags"], json!([{ "tag": "latest", "version": "1.30.2" }]));
    project.publish_nothing(0, &["--all"]);
    project.delete_public_tag("latest");
    project.publish(0, &[]);
    project.assert_public(&[("latest", Some(&good))]);

    project.force_build_tag(&rebuilt, "latest");
    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_marks(&report), ["latest behind"]);
    project.follow(find_remedy(&report, "promote"));
    assert_eq!(project.publish_nothing(0, &[])["check"]["heldTags"], json!([]));
    project.assert_public(&[("latest", Some(&rebuilt)), ("1.30.2", None)]);
}

#[test]
fn a_public_tag_that_is_ahead_stays_and_is_named() {
    let project = Project::start(VERSION_RULES);
    let [older, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &[]);

    project.force_build_tag(&older, "latest");
    assert_eq!(project.publish_nothing(0, &[])["check"]["differingTags"], json!(["latest"]));
    project.run(&[]).shows(snapbox::str![[r#"
--- stdout
versions: 2 in git, 2 in server1.example/acme/app
server2.example/acme/public: 5 tags compared, 2 releases judged
--- stderr
note: the build repository holds `latest` back at 1.0.0
note: `latest` is missing, or on another image than in the build repository
--- exit code 0

"#]]);
    project.assert_public(&[("latest", Some(&newest))]);
}

#[test]
fn an_unreadable_ceiling_is_not_a_missing_one() {
    let project = Project::start(WITH_STABLE);
    let first = project.release("1.0.0");
    project.release_as("refs/tags/v2.0.0", "2.0.0,latest");

    // The image comes first, because a run keeps the manifests that it has read.
    for path in [format!("/manifests/{}", first.release.digest), "/manifests/stable".to_owned()] {
        project.env.bed.registry.add_fault(Fault::status(403).path(&path));
        assert_eq!(
            list_offers(&project.publish_nothing(3, &[])),
            ["stable undecided", "2.0.0 undecided", "1.0.0 undecided"]
        );
        project.env.bed.registry.clear_faults();
    }
    project.publish(0, &[]);
    project.assert_public(&[("stable", Some(&first))]);
}
