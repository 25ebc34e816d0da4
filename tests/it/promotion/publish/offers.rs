//! Which tags a run offers, and which of them it writes.

use super::project::{MAIN, Project, VERSION_RULES, find_remedy, list_marks, list_offers};

const ENVIRONMENTS: &str = r#"environments = { staging = 1, production = 2 }
tag = [
  { name = "{version}", rule = "immutable" },
  { name = "latest", rule = "newest" },
  { name = "staging", rule = "forward", environment = "staging" },
]"#;
const VARIANTS: &str = r#"quorum = 2
targets = ["plain", "cuda"]
tag = [
  { name = "{version}", rule = "immutable", targets = ["plain"] },
  { name = "latest", rule = "newest", targets = ["plain"] },
  { name = "{version}-cuda", rule = "immutable", targets = ["cuda"] },
  { name = "cuda", rule = "newest", targets = ["cuda"] },
]"#;

#[test]
fn each_variant_gets_its_own_tags() {
    let project = Project::start(VARIANTS);
    let plain = project.build("refs/tags/v1.0.0");
    let cuda = project.build_variant(&plain, "cuda");
    for (build, target) in [(&plain, "plain"), (&cuda, "cuda")] {
        let options = [&build.list_options()[..], &["--target", target]].concat();
        for builder in ["github", "garnix"] {
            project.env.attest_platforms(&build.release, builder, &options).exits(0);
        }
        project.promote_in_ci(build);
    }

    assert_eq!(list_offers(&project.publish(0, &[])), ["1.0.0 published", "1.0.0-cuda published"]);
    project.assert_public(&[("1.0.0", Some(&plain)), ("latest", Some(&plain))]);
    project.assert_public(&[("1.0.0-cuda", Some(&cuda)), ("cuda", Some(&cuda))]);
}

#[test]
fn the_policy_gives_the_versions_and_tags() {
    let project = Project::start(VERSION_RULES);
    let [old, short, preview] = ["1.5.0", "1.6", "1.7.0-rc.1"].map(|version| project.release(version));
    let head = project.release_ref(MAIN);

    let planned = project.publish_nothing(0, &["--dry-run"]);
    let report = project.publish(0, &[]);
    assert_eq!(
        list_offers(&report),
        ["edge published", "1.7.0-rc.1 published", "1.6 published", "1.5.0 published"]
    );
    assert_eq!(list_offers(&planned), list_offers(&report));
    project.assert_public(&[
        ("1.5.0", Some(&old)),
        ("1.5", Some(&old)),
        ("1.6", Some(&short)),
        ("latest", Some(&short)),
    ]);
    project.assert_public(&[("1.7.0-rc.1", Some(&preview)), ("1.7", None), ("edge", Some(&head))]);

    assert_eq!(list_offers(&project.publish_nothing(0, &[])), [""; 0]);
}

#[test]
fn only_the_git_tag_of_the_votes_counts() {
    let project = Project::start(VERSION_RULES);
    let [first, mut replaced] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    let corrected = project.build("refs/tags/v1.1.0");
    project.git(&["tag", "v1.1.0+x", &replaced.commit]);
    replaced.git_ref = "refs/tags/v1.1.0+x".to_owned();
    project.vote(&replaced, "github");

    assert_eq!(list_offers(&project.publish(1, &[])), ["1.1.0 refused commit-unexpected", "1.0.0 published"]);
    project.git(&["tag", "--delete", "v1.1.0"]);
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), ["1.1.0 skipped git-tag-missing"]);
    project.run(&[]).shows(snapbox::str![[r#"
--- stdout
versions: 2 in git, 2 in server1.example/acme/app
server2.example/acme/public: 3 tags compared, 1 release judged
--- stderr
offered `1.1.0`: skipped (git-tag-missing)
note: `1.1.0` is skipped: the git tag that the votes must state is missing, or has moved
note: `1.1` and `latest` are missing, or on another image than in the build repository
--- exit code 0

"#]]);
    project.assert_public(&[("1.1.0", None), ("latest", Some(&first))]);

    project.git(&["tag", "--annotate", "--message", "Corrected", "v1.1.0"]);
    project.vote(&corrected, "github");
    project.vote(&corrected, "garnix");
    project.force_build_tag(&corrected, "1.1.0");
    project.publish(0, &[]);
    project.assert_public(&[("1.1.0", Some(&corrected)), ("latest", Some(&corrected))]);
}

#[test]
fn the_scheduled_job_needs_the_git_tag_of_the_votes_too() {
    let project = Project::start(VERSION_RULES);
    let late = project.build("refs/tags/v1.1.0");
    project.vote(&late, "github");
    project.vote(&late, "garnix");

    for (git_tag, action) in [("v1.1.0+x", "skip"), ("v1.1.0", "promote")] {
        project.env.write("git-tags", format!("{}\trefs/tags/{git_tag}\n", late.commit));
        let status = ["status", "--scheduled-job", "git-", "--forge-tags", "git-tags", "--output", "json"];
        let report = project.env.quorate(&status).exits(0).json();
        assert_eq!(report["repositories"][0]["releases"][0]["job"]["action"], action, "{git_tag}");
    }
}

#[test]
fn each_refusal_has_a_remedy_and_stops_no_other_release() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    let [disputed, good] = ["1.1.0", "1.2.0"].map(|version| project.release(version));
    project.dissent(&disputed);
    project.vote(&project.force_version("1.3.0"), "github");

    let report = project.publish(1, &[]);
    let results: Vec<_> =
        report["offers"].as_array().unwrap().iter().map(|offer| &offer["verdict"]).collect();
    assert_eq!(results, ["short", "met", "dissent", "met"]);
    project.assert_public(&[("1.1.0", None), ("1.3.0", None), ("latest", Some(&good))]);

    // The policy has no rule for the build repository, so `verify` could not explain the dissent.
    let hint = report["offers"][2]["error"]["hint"].as_str().unwrap();
    let explanation: Vec<_> = hint.lines().last().unwrap().split(' ').skip(1).collect();
    assert!(project.operate(&explanation).exits(0).stdout.contains("basement"), "{hint}");

    project.follow(&report["offers"][0]["remedy"]);
    project.follow(&report["offers"][2]["remedy"]);
    assert_eq!(
        list_offers(&project.publish_nothing(0, &[])),
        ["1.3.0 skipped withdrawn", "1.1.0 skipped withdrawn"]
    );
    project.run(&[]).shows(snapbox::str![[r#"
--- stdout
versions: 4 in git, 4 in server1.example/acme/app
server2.example/acme/public: 5 tags compared, 2 releases judged
--- stderr
offered `1.3.0`: skipped (withdrawn)
offered `1.1.0`: skipped (withdrawn)
note: `1.3.0` and `1.1.0` are skipped: the release is withdrawn
note: `1.1` is missing, or on another image than in the build repository
--- exit code 0

"#]]);
}

#[test]
fn no_remedy_withdraws_a_published_release() {
    let project = Project::start(VERSION_RULES);
    let published = project.release("1.0.0");
    project.publish(0, &[]);
    project.build("refs/tags/v1.1.0");
    project.force_build_tag(&published, "1.1.0");

    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_offers(&report), ["1.1.0 refused commit-unexpected"]);
    let remedy = &report["offers"][0]["remedy"];
    assert!(remedy["command"].as_str().unwrap().starts_with("quorate inspect"), "{report:#}");

    // A company cannot correct the project's tag.
    let rule = remedy["detail"].as_str().unwrap().split('`').find(|part| part.starts_with('{')).unwrap();
    project.write_public_policy(&VERSION_RULES.replace("tag = [", &format!("tag = [{rule},")));
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), [""; 0]);
}

#[test]
fn only_a_version_older_than_the_quorum_gets_a_note() {
    let project = Project::start(VERSION_RULES);
    project.force_version("0.9.0");
    assert_eq!(list_offers(&project.publish_nothing(1, &[])), ["0.9.0 refused"]);

    project.release("1.0.0");
    for options in [&["--dry-run"][..], &[]] {
        assert_eq!(
            list_offers(&project.publish(0, options)),
            ["1.0.0 published", "0.9.0 skipped before-quorum"]
        );
    }

    project.force_version("1.0.1");
    project.release("1.1.0");
    assert_eq!(
        list_offers(&project.publish(1, &[])),
        ["1.1.0 published", "1.0.1 refused", "0.9.0 skipped before-quorum"]
    );
}

#[test]
fn the_note_after_a_rollback_ends_with_the_next_release_of_the_line() {
    let project = Project::start(VERSION_RULES);
    let [good, _] = ["1.4.2", "1.5.0"].map(|version| project.release(version));
    project.publish(0, &[]);
    let withdrawal = project.operate(&["policy", "withdraw", &project.public_image("1.5.0")]).exits(0);
    project.extend_public_policy(&withdrawal.stdout);
    project.operate(&["promote", &project.public_image("1.4.2")]).exits(0);
    project.assert_public(&[("latest", Some(&good))]);
    assert_eq!(project.publish_nothing(0, &[])["check"]["differingTags"], serde_json::json!(["latest"]));

    let fix = project.release("1.5.1");
    project.publish(0, &[]);
    project.assert_public(&[("1.5", Some(&fix)), ("latest", Some(&fix))]);
    assert_eq!(project.publish_nothing(0, &[])["check"]["differingTags"], serde_json::json!([]));
}

#[test]
fn a_publisher_obeys_only_its_own_marks() {
    let project = Project::start(VERSION_RULES);
    let [_, broken] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.env.quorate(&["promote", &project.env.reference("1.0.0"), "--allow-rollback"]).exits(0);
    project.force_build_tag(&broken, "latest");
    project.publish(0, &[]);
    project.assert_public(&[("latest", Some(&broken))]);

    project.roll_back("1.0.0", "latest");
    project.publish_nothing(0, &["--all"]);
    let fix = project.release("1.0.1");
    project.publish(0, &[]);
    project.assert_public(&[("1.1.0", Some(&broken)), ("latest", Some(&fix))]);
}

#[test]
fn no_backport_and_no_idle_run_undoes_a_rollback() {
    let project = Project::start(VERSION_RULES);
    let [good, _] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &[]);
    project.roll_back("1.0.0", "latest");
    project.end_public_marks();
    assert_eq!(list_marks(&project.publish_nothing(1, &["--all"])), ["latest behind"]);

    let backport = project.release("1.0.1");
    project.publish(1, &[]);
    project.assert_public(&[("1.0.1", Some(&backport)), ("1.0", Some(&backport)), ("latest", Some(&good))]);

    // A clean-up deletes the version tag of the broken release.
    project.delete_public_tag("1.1.0");
    let report = project.publish(1, &[]);
    assert_eq!(list_offers(&report), ["1.1.0 published"]);
    project.assert_public(&[("latest", Some(&good))]);

    project.follow(find_remedy(&report, "policy withdraw"));
    project.follow(find_remedy(&project.publish_nothing(1, &[]), "promote"));
    project.publish_nothing(0, &[]);
    project.assert_public(&[("latest", Some(&backport))]);
}

#[test]
fn a_dissent_about_the_newest_release_stops_no_backport() {
    let project = Project::start(VERSION_RULES);
    let [_, disputed] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &[]);
    let backport = project.release("1.0.1");
    project.dissent(&disputed);

    assert_eq!(list_offers(&project.publish(1, &[])), ["1.0.1 published"]);
    project.assert_public(&[("1.0", Some(&backport)), ("latest", Some(&disputed))]);
}

#[test]
fn a_tag_of_a_branch_moves_alone_and_only_forwards() {
    let project = Project::start("quorum = 2");
    let [older, newer] = [MAIN; 2].map(|git_ref| project.release_ref(git_ref));
    assert_eq!(list_offers(&project.publish(0, &[])), ["latest published"]);

    project.force_build_tag(&older, "latest");
    assert_eq!(list_offers(&project.publish_nothing(0, &[])), ["latest skipped not-newer"]);
    project.run(&[]).shows(snapbox::str![[r#"
--- stdout
versions: 0 in git, 0 in server1.example/acme/app
server2.example/acme/public: 1 tag compared, 1 release judged
--- stderr
offered `latest`: skipped (not-newer)
note: `latest` is skipped: the public repository has a newer release for it
--- exit code 0

"#]]);
    project.force_build_tag(&project.build(MAIN), "latest");
    assert_eq!(list_offers(&project.publish_nothing(1, &[])), ["latest refused"]);
    project.assert_public(&[("latest", Some(&newer))]);
}

#[test]
fn a_lower_environment_gets_only_its_own_tag() {
    const STAGING: [&str; 2] = ["--environment", "staging"];
    let project = Project::start(ENVIRONMENTS);
    let first = project.release("1.0.0");
    project.publish(0, &STAGING);

    let [_, staged] = ["v1.1.0", "v1.2.0"].map(|git_tag| {
        let build = project.build(&format!("refs/tags/{git_tag}"));
        project.vote(&build, "github");
        project.promote_in_ci(&build);
        assert_eq!(list_offers(&project.publish(0, &STAGING)), ["staging published"]);
        project.assert_public(&[("staging", Some(&build)), ("latest", Some(&first))]);
        build
    });

    // Only the build repository offers a version.
    project.vote(&staged, "garnix");
    project.publish_nothing(0, &STAGING);
    project.promote_in_ci(&staged);
    assert_eq!(list_offers(&project.publish(0, &STAGING)), ["1.2.0 published"]);

    project.roll_back("1.0.0", "staging");
    project.publish_nothing(0, &STAGING);
    project.end_public_marks();
    let report = project.publish_nothing(1, &STAGING);
    assert_eq!(list_offers(&report), ["staging skipped may-undo-rollback"]);
    assert_eq!(list_marks(&report), ["staging behind"]);
}

#[test]
fn a_moved_git_tag_is_reported_as_the_cause() {
    let project = Project::start(VERSION_RULES);
    let release = project.release("1.0.0");
    project.build("refs/tags/v1.0.0");

    let offer = project.publish_nothing(1, &[])["offers"][0].to_string();
    assert!(offer.contains("its git tag points to another commit"), "{offer}");

    project.git(&["tag", "--force", "v1.0.0", &release.commit]);
    assert_eq!(list_offers(&project.publish(0, &[])), ["1.0.0 published"]);
}

#[test]
fn no_remedy_withdraws_an_approved_candidate_that_has_no_tag_yet() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.publish(0, &[]);
    let unvoted = project.force_version("1.1.0");
    let next = project.build("refs/tags/v1.2.0");
    project.vote(&next, "github");
    project.vote(&next, "garnix");

    project.force_build_tag(&next, "1.1.0");
    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_offers(&report), ["1.1.0 refused commit-unexpected"]);
    let command = report["offers"][0]["remedy"]["command"].as_str().unwrap();
    assert!(command.starts_with("quorate inspect"), "{command}");

    project.force_build_tag(&unvoted, "1.1.0");
    project.follow(&project.publish_nothing(1, &[])["offers"][0]["remedy"]);
    project.promote_in_ci(&next);
    project.publish(0, &[]);
    project.assert_public(&[("1.1.0", None), ("latest", Some(&next))]);
}
