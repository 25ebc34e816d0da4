//! A company's copy of a project: it has old versions without votes, and the company can change nothing there.

use std::sync::Arc;

use quorate_bed::{Fault, FaultAction};

use super::project::{MAIN, Project, VERSION_RULES, find_remedy, list_marks, list_offers};

const MAX_OFFERED_VERSIONS: usize = 20;

#[test]
fn an_excluded_version_costs_no_download() {
    let project = Project::start(VERSION_RULES);
    let [old, wanted, next] = ["1.0.0", "2.0.0", "3.0.0"].map(|version| project.release(version));
    let with_range = |rules: &str, kind: &str| rules.replace(kind, &format!("{kind}, versions = \"^2\""));
    project.write_public_policy(&with_range(&with_range(VERSION_RULES, "\"immutable\""), "\"newest\""));

    for expected in [&["2.0.0 published"][..], &[]] {
        let report = project.publish(0, &["--all"]);
        assert_eq!(list_offers(&report), expected);
        assert_eq!(report["check"]["differingTags"], serde_json::json!([]));

        let requests = project.env.bed.registry.requests();
        let mut downloads = requests.iter().filter(|request| request.method == "GET");
        let excluded = [&old.release.digest, &next.release.digest, "/1.0", "/3.0", "/latest"];
        assert!(!downloads.any(|request| excluded.iter().any(|part| request.path.contains(part))));
    }
    project.assert_public(&[
        ("latest", Some(&wanted)),
        ("2.0", Some(&wanted)),
        ("1.0", None),
        ("3.0.0", None),
    ]);
}

#[test]
fn old_lines_keep_no_backport_out() {
    let project = Project::start(VERSION_RULES);
    let old = project.build(MAIN);
    for minor in 0..=MAX_OFFERED_VERSIONS {
        project.git(&["tag", &format!("v2.{minor}.0")]);
        project.force_build_tag(&old, &format!("2.{minor}.0"));
    }
    project.release("3.0.0");
    let backport = project.release("1.9.1");

    assert_eq!(project.publish(0, &[])["versions"]["deferred"], 2);
    project.run(&[]).shows(snapbox::str![[r#"
--- stdout
versions: 23 in git, 23 in server1.example/acme/app
server2.example/acme/public: 5 tags compared, 2 releases judged
--- stderr
offered `2.20.0`: not published
offered `2.19.0`: not published
offered `2.18.0`: not published
offered `2.17.0`: not published
offered `2.16.0`: not published
offered `2.15.0`: not published
offered `2.14.0`: not published
offered `2.13.0`: not published
offered `2.12.0`: not published
offered `2.11.0`: not published
offered `2.10.0`: not published
offered `2.9.0`: not published
offered `2.8.0`: not published
offered `2.7.0`: not published
offered `2.6.0`: not published
offered `2.5.0`: not published
offered `2.4.0`: not published
offered `2.3.0`: not published
offered `2.2.0`: not published
offered `2.1.0`: not published
note: `2.20.0`, `2.19.0`, `2.18.0`, `2.17.0`, `2.16.0` and 15 more are skipped: the policy refuses the version, which is older than the first approved release
note: this run has not offered 1 lower version; `--all` offers every version
--- exit code 0

"#]]);
    project.assert_public(&[("1.9.1", Some(&backport)), ("1.9", Some(&backport))]);

    // The fix protects its own line.
    project.force_version("1.9.2");
    assert!(list_offers(&project.publish_nothing(1, &["--all"])).contains(&"1.9.2 refused".to_owned()));
}

#[test]
fn a_withdrawn_first_release_still_sets_the_limit() {
    let project = Project::start(VERSION_RULES);
    project.force_version("2.0.0");
    let [first, ..] = ["2.1.0", "1.9.1", "2.1.1"].map(|version| project.release(version));
    let expected = ["2.1.0 skipped withdrawn", "2.0.0 skipped before-quorum"];

    project.write_public_policy(&format!("min_sequence = 3\n{VERSION_RULES}"));
    project.publish(0, &[]);
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), expected);

    project.write_public_policy(VERSION_RULES);
    project.extend_public_policy(
        &project.operate(&["policy", "withdraw", &first.release.reference]).exits(0).stdout,
    );
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), expected);
}

#[test]
fn an_unread_first_release_is_read_before_an_offer_fails() {
    let project = Project::start(VERSION_RULES);
    project.force_version("2.0.0");
    let [_, backport, _] = ["2.1.0", "1.9.1", "2.1.1"].map(|version| project.release(version));
    project.publish(0, &[]);

    // Without spare pulls, a run reads no release that it does not need.
    for registry in [&project.registry, &project.env.bed.registry] {
        let quota = FaultAction::PullQuota { limit: 200, remaining: Arc::new(100.into()) };
        registry.add_fault(Fault::new(quota).path("/manifests/"));
    }
    // A run reads the image of a tag that differs, and so sees the backport first.
    project.force_build_tag(&backport, "latest");
    let cache = project.env.path("empty-cache");
    let output = project.run_with(&["-o", "json"], &[("XDG_CACHE_HOME", cache.to_str().unwrap())]);
    assert_eq!(list_offers(&output.exits(0).json()), ["2.0.0 skipped before-quorum"]);
}

#[test]
fn an_unvoted_copy_of_an_approved_version_is_not_old() {
    let project = Project::start(VERSION_RULES);
    let [replaced, _] = ["1.8.0", "1.9.0"].map(|version| project.release(version));
    let unvoted = project.force_version("1.7.0");
    project.force_public_tag(&unvoted, "1.7.0");
    project.force_public_tag(&project.build(MAIN), "1.8.0");

    let report = project.publish(1, &[]);
    assert_eq!(list_marks(&report), ["1.8.0 unapproved"]);
    find_remedy(&report, "tag delete");

    project.delete_public_tag("1.8.0");
    project.publish(0, &[]);
    project.assert_public(&[("1.8.0", Some(&replaced)), ("1.7.0", Some(&unvoted))]);
}

#[test]
fn the_withdrawal_of_an_offer_keeps_a_release_with_the_same_platform_image() {
    let project = Project::start(VERSION_RULES);
    let published = project.release("1.0.0");
    project.publish(0, &[]);

    project.build("refs/tags/v1.0.1");
    project.force_first_platform(&published, "1.0.1");
    project.follow(&project.publish_nothing(1, &[])["offers"][0]["remedy"]);

    assert_eq!(list_offers(&project.publish_nothing(0, &[])), ["1.0.1 skipped withdrawn"]);
    project.operate(&["verify", &project.public_image("1.0.0")]).exits(0);
}

#[test]
fn the_log_has_each_offer_and_asks_for_no_vote() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.vote(&project.force_version("1.1.0"), "github");

    let output = project.run(&[]).exits(1).shows(snapbox::str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/public
  version 1.1.0, commit 1cb7117a307d, sequence 2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (2 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (2 needed)  ✓ counted  · missing  · missing

votes are needed for git ref refs/tags/v1.1.0, commit 1cb7117a307d
✗ `1.1.0` is not published: 1 vote is missing on each platform: garnix or
  basement
  only the project's builders can add votes, and a run after their vote
  publishes the release. If the votes are in another repository, such as the
  origin of a mirror, add `--votes-from REPOSITORY`

to give `1.1.0` up, withdraw it. This command edits the policy (if the policy is
  already changed, push and fetch it):
quorate policy withdraw server2.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

✓ promoted  server1.example/acme/public
  version 1.0.0, commit f980681964df, sequence 1
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server2.example/acme/app
✓ 1.0     new
✓ 1.0.0   new
✓ latest  new

versions: 2 in git, 2 in server2.example/acme/app
server1.example/acme/public: 3 tags compared, 1 release judged
--- stderr
offered `1.1.0`: not published
offered `1.0.0`: wrote `1.0`, `1.0.0` and `latest`
error: `1.1.0` is not published

hint: the report has the cause and the remedy for each tag
--- exit code 1

"#]]);
    assert!(!format!("{}{}", output.stdout, output.stderr).contains("quorate attest"), "{}", output.stdout);
}
