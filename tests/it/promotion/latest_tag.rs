//! Which release `latest` names after a promotion: never an older one than the newest valid release.

use quorate_bed::image::INDEX;
use quorate_bed::{Fault, RegistryOptions, client};
use quorate_support::{Release, TestEnv};

use super::steps::tag_result;

/// The lines that withdraw these releases.
fn withdrawal_lines(releases: &[&Release]) -> String {
    let lines = releases.iter().map(|release| {
        let config = &release.images[0].config_digest;
        format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n")
    });
    lines.collect()
}

#[test]
fn latest_moves_from_a_withdrawn_release_to_the_newest_valid_one() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let [old, good, bad] =
        [("refs/tags/v1.4.3", "10"), ("refs/tags/v1.5.0", "20"), ("refs/tags/v1.6.0", "30")]
            .map(|(git_ref, sequence)| env.candidate_with_one_vote(git_ref, sequence));
    for release in [&old, &good, &bad] {
        env.promote(release, &[]).exits(0);
    }
    for patch in 1..=40 {
        env.tag_annotated_copy(&format!("1.6.{patch}"), "1.6.0", &patch.to_string());
    }
    env.set_rules(&withdrawal_lines(&[&bad]));
    let planned = env.promote(&old, &["--tag", "latest", "--dry-run"]).exits(0).json();
    assert_eq!(tag_result(&planned, "latest")["after"], bad.digest.as_str(), "a dry run moves nothing");
    assert_eq!(tag_result(&planned, "latest")["afterRealRun"], good.digest.as_str());
    // None of the tags names this release, and `latest` left a withdrawn one.
    let report = env.promote(&old, &["--tag", "latest"]).exits(0).json();
    let latest = tag_result(&report, "latest");
    assert_eq!((&latest["action"], &latest["reason"]), (&"skipped".into(), &"tag-not-newest".into()));
    assert_eq!(
        (&latest["before"], &latest["after"]),
        (&bad.digest.clone().into(), &good.digest.clone().into())
    );
    assert_eq!(env.tag_digest("latest"), Some(good.digest));
}

#[test]
fn releases_are_found_by_any_tag_that_the_policy_allows() {
    let rule = |name: &str, rule: &str| format!("[[image.tag]]\nname = \"{name}\"\nrule = \"{rule}\"\n");
    let by_line = rule("{major}.{minor}", "newest") + &rule("latest", "newest");
    let by_name = rule("release-*", "immutable") + &rule("latest", "newest");
    let forward = rule("1.*", "immutable") + &rule("latest", "forward");
    // The last state no git tag: their sequence tells which is newer.
    for (rules, stated, tags) in [
        (by_line, true, ["1.4", "1.5", "1.6"]),
        (by_name, true, ["release-1.4.0", "release-1.5.0", "release-1.6.0"]),
        (forward, false, ["1.4.0", "1.5.0", "1.6.0"]),
        (rule("1.*", "immutable") + &rule("latest", "newest"), false, ["1.4.0", "1.5.0", "1.6.0"]),
    ] {
        let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(&rules);
        let releases = [("4", "10"), ("5", "20"), ("6", "30")].map(|(minor, sequence)| {
            let git_ref = if stated { format!("refs/tags/v1.{minor}.0") } else { String::new() };
            env.candidate_with_one_vote(&git_ref, sequence)
        });
        for (release, tag) in releases.iter().zip(tags) {
            env.promote(release, &["--tag", &format!("{tag},latest")]).exits(0);
        }
        let [old, good, bad] = &releases;
        env.set_rules(&format!("{rules}{}", withdrawal_lines(&[bad])));
        env.promote(old, &["--tag", &format!("{},latest", tags[0])]).exits(0);
        assert_eq!(env.tag_digest("latest").as_ref(), Some(&good.digest), "{rules}");
        // A release that is newer than the withdrawn one gets the tag itself.
        env.move_tag_by_hand("latest", &bad.digest);
        let next = env.candidate_with_one_vote(if stated { "refs/tags/v1.7.0" } else { "" }, "40");
        env.promote(&next, &["--tag", "latest"]).exits(0);
        assert_eq!(env.tag_digest("latest").as_ref(), Some(&next.digest), "{rules}");
    }
}

#[test]
fn a_build_without_a_version_does_not_take_latest_from_a_release() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let [release, main] = [("refs/tags/v1.5.0", "10"), ("refs/heads/main", "20")]
        .map(|(at, sequence)| env.candidate_with_one_vote(at, sequence));
    env.promote(&release, &["--tag", "1.5.0"]).exits(0);
    let stays = env.promote(&main, &[]).exits(0).json();
    assert_eq!(tag_result(&stays, "latest")["reason"], "tag-not-newest");
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}

#[test]
fn too_many_unknown_tags_block_latest_but_no_version() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let [old, fix, good, bad] = [("1.4.2", "10"), ("1.4.3", "40"), ("1.5.0", "20"), ("1.6.0", "30")]
        .map(|(version, sequence)| env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence));
    env.promote(&good, &["--tag", "1.5.0"]).exits(0);
    env.push("junk-amd64", "amd64", "no builder voted for this");
    env.quorate(&["assemble", &env.reference("junk"), &env.reference("junk-amd64")]).exits(0);
    // The search copes with a few unknown images.
    for major in 90..95 {
        env.tag_annotated_copy(&format!("{major}.0.0"), "junk", &major.to_string());
    }
    let found = env.promote(&old, &["--tag", "1.4.2,latest"]).exits(0).json();
    assert!(tag_result(&found, "latest")["detail"].as_str().unwrap().starts_with("`1.5.0` is"), "{found}");
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&good.digest));

    for major in 95..130 {
        env.move_tag_by_hand(&format!("{major}.0.0"), "junk");
    }
    // `latest` names an older release, and one that is withdrawn.
    for (version, before) in [("v1.4.3", &old), ("1.4.3-2", &bad)] {
        env.move_tag_by_hand("latest", &before.digest);
        env.set_rules(&withdrawal_lines(&[&bad]));
        let run = env.promote(&fix, &["--tag", &format!("{version},latest")]).exits(3);
        assert!(run.stderr.contains("129.0.0") && run.stderr.contains("90.0.0"), "{}", run.stderr);
        let (report, digest) = (run.json(), Some(before.digest.clone()));
        assert_eq!(
            (&report["outcome"], env.tag_digest(version)),
            (&"undecided".into(), Some(fix.digest.clone()))
        );
        let latest = tag_result(&report, "latest");
        assert_eq!((&latest["action"], &latest["reason"]), (&"skipped".into(), &"tag-unsettled".into()));
        assert_eq!((latest["after"].as_str(), env.tag_digest("latest")), (digest.as_deref(), digest.clone()));
    }
    // `--allow-rollback` moves the tag without the search.
    env.promote(&good, &["--tag", "latest", "--allow-rollback"]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(good.digest));
}

#[test]
fn registry_errors_block_latest_but_no_version() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let [fix, good] = [("1.4.3", "20"), ("1.5.0", "10")]
        .map(|(version, at)| env.candidate_with_one_vote(&format!("refs/tags/v{version}"), at));
    env.promote(&good, &["--tag", "1.5.0"]).exits(0);
    env.bed.registry.add_fault(Fault::status(503).path("/manifests/1.5.0"));
    env.promote(&fix, &[]).exits(3).fails_with("registry-server-error");
    assert_eq!((env.tag_digest("1.4.3"), env.tag_digest("latest")), (Some(fix.digest.clone()), None));
    env.bed.registry.clear_faults();
    // A withdrawn release is not left for an older one if the list of tags does not show what there is.
    env.move_tag_by_hand("latest", &good.digest);
    env.set_rules(&withdrawal_lines(&[&good]));
    env.bed.registry.add_fault(Fault::status(403).path("/tags/list"));
    env.promote(&fix, &[]).exits(3).fails_with("cannot be listed");
    assert_eq!(env.tag_digest("latest"), Some(good.digest));
    env.bed.registry.clear_faults();
    env.promote(&fix, &[]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(fix.digest));
}

#[test]
fn a_higher_quorum_applies_to_every_tag_that_moves() {
    for (lines, option) in [("", "--quorum=2"), ("environments", "--environment=production")] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let rules = |more: &str| {
            env.set_rules(more);
            if lines.is_empty() {
                return;
            }
            // `latest` is for staging, which asks for one vote.
            let environments = "environments = { staging = 1, production = 2 }\nverify = \"staging\"\n";
            let rule = |name: &str, rule: &str| {
                format!("[[image.tag]]\nname = \"{name}\"\nrule = \"{rule}\"\nenvironment = \"staging\"\n")
            };
            let written = env.read_policy();
            let tags = rule("{version}", "immutable") + &rule("latest", "newest");
            let written = written.replace("quorum = 1\n", &format!("{environments}{tags}"));
            env.write_policy(written);
        };
        rules("");
        let [old, good, bad] =
            [("1.4.3", "10"), ("1.5.0", "20"), ("1.6.0", "30")].map(|(version, sequence)| {
                env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence)
            });
        env.vote(&old, "garnix", "refs/tags/v1.4.3", "10");
        for release in [&good, &bad] {
            env.promote(release, &[]).exits(0);
        }
        rules(&withdrawal_lines(&[&bad]));
        env.promote(&good, &["--tag", "latest", option]).exits(1);
        // 1.5.0 has one vote: neither it nor an older release gets the tag.
        env.promote(&old, &["--tag", "latest", option]).exits(3).fails_with("1 vote is missing");
        assert_eq!(env.tag_digest("latest"), Some(bad.digest), "{option}");
        env.vote(&good, "garnix", "refs/tags/v1.5.0", "20");
        env.promote(&old, &["--tag", "latest", option]).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(good.digest), "{option}");
    }
}

#[test]
fn latest_moves_on_to_a_newer_release_that_only_has_its_version_tag() {
    for start in ["nothing", "an image without votes"] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let [newer, fix] = [("1.5.0", "20"), ("1.4.3", "30")].map(|(version, sequence)| {
            env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence)
        });
        let unvoted = env.push("unvoted", "amd64", "from before the policy").manifest_digest;
        if start != "nothing" {
            env.push("latest", "amd64", "from before the policy");
        }
        let before = env.tag_digest("latest");
        env.promote(&newer, &["--tag", "1.5.0"]).exits(0);
        // The fix gets none of these tags, so nothing is written.
        env.promote(&fix, &["--tag", "latest", "--adopt", &unvoted]).exits(1).fails_with("tag-not-newest");
        assert_eq!(env.tag_digest("latest"), before, "{start}");
        let report = env.promote(&fix, &["--tag", "1.4.3,latest", "--adopt", &unvoted]).exits(0).json();
        assert_eq!(tag_result(&report, "latest")["after"], newer.digest.as_str(), "{start}");
        assert_eq!(env.tag_digest("latest"), Some(newer.digest), "{start}");
    }
}

#[test]
fn a_list_of_tags_that_fails_is_not_an_empty_list() {
    for (status, code) in [(503, 3), (403, 3), (404, 0), (405, 0), (501, 0)] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let release = env.candidate_with_one_vote("refs/tags/v1.4.3", "10");
        env.bed.registry.add_fault(Fault::status(status).path("/tags/list"));
        let report = env.promote(&release, &[]).exits(code).json();
        assert_eq!(
            tag_result(&report, "latest")["reason"].as_str(),
            (code == 3).then_some("tag-unsettled"),
            "{status}"
        );
        assert_eq!(
            (env.tag_digest("1.4.3").is_some(), env.tag_digest("latest").is_some()),
            (true, code == 0),
            "{status}"
        );
    }
}

#[test]
fn a_release_outlives_its_candidate_tags() {
    // With only `latest`, the index must outlive its tags, too.
    for tags in ["1.0.0,latest", "latest"] {
        let env = TestEnv::new(RegistryOptions::gitea()).with_any_version();
        // Other tools push only by tag, as earlier versions did.
        let elsewhere = TestEnv::start();
        let release =
            Release { reference: env.reference("git-1"), ..elsewhere.assemble_candidate("git-1", "hello") };
        for architecture in ["amd64", "arm64"] {
            env.push(&format!("git-1-{architecture}"), architecture, "hello");
        }
        let index = client::get_manifest(&elsewhere.host(), "acme/app", "git-1").unwrap().body;
        client::put_manifest(&env.host(), "acme/app", "git-1", INDEX, &index).unwrap();
        env.attest_all(&release, &["github", "garnix"]);
        env.promote(&release, &["--tag", tags]).exits(0);
        for tag in ["git-1", "git-1-amd64", "git-1-arm64", "latest"] {
            let path = format!("/v2/acme/app/manifests/{tag}");
            assert_eq!(client::send(&env.host(), "DELETE", &path, &[], &[]).unwrap().status, 202, "{tag}");
        }
        env.quorate(&["verify", &format!("{}@{}", env.repository(), release.digest)]).exits(0);
    }
}

#[test]
fn an_old_image_without_statements_only_gets_the_advice_to_adopt_it() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]",
    );
    let children = ["amd64", "arm64"].map(|architecture| {
        let image = env.push(&format!("old-{architecture}"), architecture, "old");
        serde_json::json!({
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": image.manifest_digest,
            "size": image.manifest.len(),
            "platform": {"os": "linux", "architecture": architecture},
        })
    });
    let index =
        serde_json::json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": children}).to_string();
    assert_eq!(
        client::put_manifest(&env.host(), "acme/app", "latest", INDEX, index.as_bytes()).unwrap(),
        201
    );
    let release = env.candidate_with_one_vote("refs/tags/v1.3.5", "10");

    let run = env.promote(&release, &[]).exits(1).fails_with("--adopt sha256:");
    assert_eq!(tag_result(&run.json(), "latest")["reason"], "tag-unverified");
    assert!(!run.stderr.contains("`optional`") && !run.stdout.contains("platform-extra"), "{}", run.stderr);

    // With a higher version tag, the image may be a release that has lost its votes.
    env.move_tag_by_hand("v2.0.0", "latest");
    let run = env.promote(&release, &[]).exits(1).fails_with("`optional`");
    assert!(!run.stderr.contains("--adopt"), "{}", run.stderr);
}
