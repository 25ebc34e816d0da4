//! A complete release with the real program and embedded servers.

use quorate_bed::image::INDEX;
use quorate_bed::{Fault, FaultAction, RegistryOptions, client};
use quorate_support::{AMD64, ARM64, COMMIT, OTHER_COMMIT, Release, SOURCE, TestEnv, describe_cell};
use snapbox::str;

use super::steps::{promote_by_hand, promote_without_effect};

/// A registry with the referrers API, and one without.
fn registry_variants() -> [RegistryOptions; 2] {
    [
        RegistryOptions::default(),
        RegistryOptions { referrers: false, strict_accept: true, ..Default::default() },
    ]
}

#[test]
fn a_release_goes_through_on_either_kind_of_registry() {
    for options in registry_variants() {
        let env = TestEnv::new(options).with_any_version();
        let release = env.assemble_candidate("git-1", "hello");
        let promote = ["promote", &release.reference, "--tag", "latest", "--tag", "1.0.0", "-o", "json"];

        env.attest_all(&release, &["github"]);
        env.bed.registry.clear_requests();
        let short = env
            .quorate(&promote)
            .exits(1)
            .fails_with("1 vote is missing on each platform: garnix or basement")
            .json();
        assert_eq!((&short["verdict"], &short["outcome"]), (&"short".into(), &"refused".into()));
        for platform in ["linux/amd64", "linux/arm64"] {
            assert_eq!(describe_cell(&short, platform, "github"), "counted");
            assert_eq!(describe_cell(&short, platform, "garnix"), "missing");
        }
        assert!(env.bed.registry.writes().is_empty(), "a refusal writes nothing");
        assert_eq!(env.tag_digest("latest"), None);

        env.attest_all(&release, &["garnix"]);
        let met = env.quorate(&promote).exits(0).json();
        assert_eq!((&met["verdict"], &met["outcome"]), (&"met".into(), &"moved".into()));
        for tag in ["latest", "1.0.0"] {
            assert_eq!(env.tag_digest(tag).as_deref(), Some(release.digest.as_str()));
        }
        let again = env.quorate(&promote).exits(0).json();
        assert_eq!(again["outcome"], "unchanged", "a second run moves nothing");
        let verified = env.quorate(&["verify", &env.reference("latest"), "-o", "json"]).exits(0).json();
        assert_eq!(verified["verdict"], "met");
        assert_eq!(verified["image"]["digest"], release.digest.as_str());
    }
}

#[test]
fn a_dissent_blocks_and_is_named() {
    for options in registry_variants() {
        let env = TestEnv::new(options);
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        env.quorate(&["verify", &release.reference]).exits(0);

        let other = quorate_support::build_image("amd64", "something else");
        let dissent = |more: &[&str]| {
            env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, more)
        };
        let differs = dissent(&["-o", "json"]).exits(1).fails_with("differs from the pushed image").json();
        assert_eq!(differs["reason"], "config-differs");
        let detail = differs["detail"].as_str().unwrap();
        assert!(detail.contains(&other.config_digest) && detail.contains(&release.images[0].config_digest));
        env.quorate(&["verify", &release.reference]).exits(0);

        let recorded = dissent(&["--record-dissent", "-o", "json"]).exits(0).json();
        assert_eq!(recorded["predicateType"], "https://quorate.dev/predicates/dissent/v1");
        let refused = env
            .quorate(&["promote", &release.reference, "--tag", "latest", "-o", "json"])
            .exits(1)
            .fails_with("a builder dissents (basement)")
            .json();
        assert_eq!(refused["verdict"], "dissent");
        assert_eq!(describe_cell(&refused, "linux/amd64", "basement"), "dissent signed-dissent");
        assert_eq!(env.tag_digest("latest"), None);
    }
}

fn dissent_on_platform(env: &TestEnv, image: &str, architecture: &str, system: &str) {
    let other = quorate_support::build_image(architecture, "something else").config_digest;
    env.attest_as(image, "basement", system, &other, &["--record-dissent"]).exits(0);
}

#[test]
fn the_refusal_of_a_later_release_fits_one_screen() {
    let env = TestEnv::start();
    promote_by_hand(&env, &env.approved_version("1.4.3", "0"), &[]).exits(0);
    let release = env.assemble_candidate("git-1", "hello");
    let build = ["--ref", "refs/tags/v1.5.0", "--source-uri", SOURCE];

    env.attest_platforms(&release, "github", &build).exits(0);
    promote_without_effect(&env, &release, &[]).shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  version 1.5.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (2 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (2 needed)  ✓ counted  · missing  · missing

votes are needed for git ref refs/tags/v1.5.0, commit 5f1c2d9e8b7a

basement and garnix have not reported: they may be stopped, too old for the policy, or not listed
`latest` stays on 1.4.3
--- stderr
note: using the policy `quorate.toml`
error: 1 vote is missing on each platform: garnix or basement

hint: repeat the job of a missing builder, or read the output of its `rebuild`; `quorate explain missing` has more. If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`
--- exit code 1

"#]]);

    env.attest_platforms(&release, "garnix", &build).exits(0);
    env.edit_policy("operator = \"Garnix\"", "operator = \"Garnix\"\nrevoked = \"compromised\"");
    promote_without_effect(&env, &release, &[]).shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  version 1.5.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix      basement
linux/amd64  1 (2 needed)  ✓ counted  ✗ rejected  · missing
linux/arm64  1 (2 needed)  ✓ counted  ✗ rejected  · missing

garnix: key-compromised: The policy marks the builder's key or certificate
  identity as compromised.
votes are needed for git ref refs/tags/v1.5.0, commit 5f1c2d9e8b7a

basement has not reported: it may be stopped, too old for the policy, or not listed
`latest` stays on 1.4.3, which is not approved
--- stderr
note: using the policy `quorate.toml`
error: 1 vote is missing on each platform: basement

hint: repeat the job of a missing builder, or read the output of its `rebuild`; `quorate explain missing` has more. If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`
--- exit code 1

"#]]);

    env.reset_policy();
    dissent_on_platform(&env, &release.reference, "amd64", AMD64.1);
    promote_without_effect(&env, &release, &[]).shows(str![[r#"
--- stdout
✗ not promoted: a builder dissents  server1.example/acme/app
  version 1.5.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  ✗ dissent
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

linux/amd64 basement: signed-dissent, in the statement
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
  ≠ config: basement sha256:cccccccccccc…, the others sha256:dddddddddddd…

`latest` stays on 1.4.3
--- stderr
note: using the policy `quorate.toml`
error: a builder dissents (basement)

hint: trust neither build. To see what differs, and how to waive a mistake:
quorate verify server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa --explain-dissent --expect-commit 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392 --policy quorate.toml
--- exit code 1

"#]]);
    dissent_on_platform(&env, &release.reference, "arm64", ARM64.1);
    promote_without_effect(&env, &release, &[]).shows(str![[r#"
--- stdout
✗ not promoted: a builder dissents  server1.example/acme/app
  version 1.5.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  ✗ dissent
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  ✗ dissent

linux/amd64 basement: signed-dissent, in the statement
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
  ≠ config: basement sha256:cccccccccccc…, the others sha256:dddddddddddd…
linux/arm64 basement: signed-dissent, in the statement
  sha256:eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee
  ≠ config: basement sha256:ffffffffffff…, the others sha256:gggggggggggg…

`latest` stays on 1.4.3
--- stderr
note: using the policy `quorate.toml`
error: a builder dissents (basement)

hint: trust neither build. To see what differs, and how to waive a mistake:
quorate verify server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa --explain-dissent --expect-commit 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392 --policy quorate.toml
--- exit code 1

"#]]);
}

#[test]
fn a_dissent_needs_a_different_result() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.bed.registry.clear_requests();
    env.attest(&release, "github", AMD64.1, &["--record-dissent"])
        .exits(2)
        .fails_with("nothing to dissent from");
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn an_equal_statement_is_not_attached_again() {
    for options in registry_variants() {
        let env = TestEnv::new(options);
        let release = env.assemble_candidate("git-1", "hello");
        env.attest(&release, "github", AMD64.1, &[]).exits(0);
        let logged = env.bed.log.size();
        env.bed.registry.clear_requests();
        let again = env.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(0).json();
        assert_eq!(again["outcome"], "already");
        assert!(env.bed.registry.writes().is_empty());
        assert_eq!(env.bed.log.size(), logged, "nothing more is logged");
    }
}

#[test]
fn a_second_result_of_one_build_is_refused() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    env.bed.registry.clear_requests();
    let other = "sha256-5Kmxn6K2Of3Vf0mOI/23MKpcECZAhY2JlgKBj6vwylw=";
    let refused =
        env.attest(&release, "github", AMD64.1, &["--nar-hash", other, "-o", "json"]).exits(1).json();
    assert_eq!(refused["reason"], "equivocation");
    assert!(env.bed.registry.writes().is_empty());
    // Another commit may have another result. This is no contradiction.
    env.attest(&release, "github", AMD64.1, &["--nar-hash", other, "--commit", OTHER_COMMIT]).exits(0);
}

#[test]
fn another_image_under_the_tag_is_refused() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
    let foreign = env.assemble_candidate("git-2", "mine now");
    let bytes = client::get_manifest(&env.host(), "acme/app", "git-2").unwrap().body;
    client::put_manifest(
        &env.host(),
        "acme/app",
        "latest",
        "application/vnd.oci.image.index.v1+json",
        &bytes,
    )
    .unwrap();
    let refused = env.quorate(&["verify", &env.reference("latest"), "-o", "json"]).exits(1).json();
    assert_eq!(refused["verdict"], "short");
    assert_eq!(refused["image"]["digest"], foreign.digest.as_str());
    // A single image instead of an index.
    env.push("latest", "amd64", "mine alone");
    let refused = env.quorate(&["verify", &env.reference("latest"), "-o", "json"]).exits(1).json();
    assert_eq!(refused["verdict"], "refused");
    assert_eq!(refused["refusals"][0]["reason"], "not-an-index");
}

#[test]
fn latest_is_the_newest_and_versions_stay() {
    let env = TestEnv::start().with_any_version();
    let release = |name: &str, commit: &str, sequence: &str| {
        let release = env.assemble_candidate(name, name);
        for builder in ["github", "garnix"] {
            env.attest_platforms(&release, builder, &["--commit", commit, "--sequence", sequence]).exits(0);
        }
        release
    };
    let (first, second) = (release("git-1", COMMIT, "10"), release("git-2", OTHER_COMMIT, "20"));
    let promote = |release: &quorate_support::Release, more: &[&str]| {
        let mut arguments = vec!["promote", &release.reference, "-o", "json"];
        arguments.extend(more);
        env.bed.registry.clear_requests();
        env.quorate(&arguments)
    };
    promote(&first, &["--tag", "latest,1.0.0"]).exits(0);

    let refused =
        promote(&second, &["--tag", "1.0.0", "--tag", "latest"]).exits(1).fails_with("tag-immutable").json();
    assert_eq!((&refused["verdict"], &refused["outcome"]), (&"met".into(), &"refused".into()));
    assert_eq!(refused["tags"][1]["action"], "skipped");
    assert!(env.bed.registry.writes().is_empty(), "one refused tag stops all");
    promote_without_effect(&env, &second, &["--tag", "1.0.0,latest"]).shows(str![[r#"
--- stdout
✗ not promoted: `1.0.0` cannot move  server1.example/acme/app
  commit 00aa2d9e8b7a, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ 1.0.0   cannot move: `1.0.0` names sha256:bbbbbbbbbbbb… (tag-immutable)
· latest  stays on sha256:bbbbbbbbbbbb…, because `1.0.0` cannot move
--- stderr
note: using the policy `quorate.toml`
error: no tag moved, because `1.0.0` cannot move (tag-immutable)

hint: release under a new version. To return to the released image, promote its version tag instead
--- exit code 1

"#]]);

    let moved = promote(&second, &["--tag", "latest,2.0.0"]).exits(0).json();
    assert_eq!(moved["tags"][0]["before"], first.digest.as_str());
    assert_eq!(env.tag_digest("latest").as_deref(), Some(second.digest.as_str()));

    // A late job of an older commit gets no tag.
    let older = promote(&first, &["--tag", "latest"]).exits(1).fails_with("no tag moved").json();
    assert_eq!(
        (&older["outcome"], &older["tags"][0]["reason"]),
        (&"refused".into(), &"tag-not-newest".into())
    );
    assert_eq!(older["tags"][0]["after"], second.digest.as_str());
    assert!(env.bed.registry.writes().is_empty());
    let planned = promote(&first, &["--tag", "latest", "--allow-rollback", "--dry-run"]).exits(0).json();
    assert_eq!(planned["tags"][0]["after"], second.digest.as_str(), "a dry run changes nothing");
    assert!(env.bed.registry.writes().is_empty());
    let back = promote(&first, &["--tag", "latest", "--allow-rollback"]).exits(0).json();
    assert_eq!(back["tags"][0]["allowed"], "rollback");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(first.digest.as_str()));
    env.end_rollback_marks();
    let recorded = env.quorate(&["promote", &second.reference, "--tag", "latest", "-o", "json"]).exits(0);
    assert!(recorded.json()["tags"][0]["allowed"].is_null(), "moving forward needs no option");

    // The tag names an image without votes.
    env.push("latest", "amd64", "from before quorate");
    let old = env.tag_digest("latest").unwrap();
    promote(&second, &["--tag", "latest"]).exits(1).fails_with("tag-unverified");
    promote(&second, &["--tag", "latest", "--adopt", &first.digest]).exits(1).fails_with("tag-unverified");
    let adopted = promote(&second, &["--tag", "latest", "--adopt", &old]).exits(0).json();
    assert_eq!(adopted["tags"][0]["allowed"], "adopt");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(second.digest.as_str()));
}

#[test]
fn the_expected_commit_must_match() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let verify =
        |commit: &str| env.quorate(&["verify", &release.reference, "--expect-commit", commit, "-o", "json"]);
    assert_eq!(verify(COMMIT).exits(0).json()["verdict"], "met");
    let other = verify(OTHER_COMMIT).exits(1).json();
    assert_eq!(other["verdict"], "short");
    assert_eq!(describe_cell(&other, "linux/amd64", "github"), "rejected commit-unexpected");
}

#[test]
fn a_tag_that_moves_between_write_and_read_is_reported() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    // The registry confirms the write, but the tag names nothing.
    env.bed.registry.add_fault(
        Fault::new(FaultAction::Status(quorate_bed::CannedResponse::status(201)))
            .method("PUT")
            .path("/manifests/latest"),
    );
    let unfinished =
        env.quorate(&["promote", &release.reference, "--tag", "latest", "-o", "json"]).exits(3).json();
    assert_eq!(unfinished["outcome"], "undecided");
    let tag = &unfinished["tags"][0];
    assert_eq!((&tag["action"], &tag["reason"]), (&"elsewhere".into(), &"tag-raced".into()));
    assert!(tag["after"].is_null(), "it names nothing");
}

#[test]
fn promote_waits_for_a_registry_that_answers_from_a_cache() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    // The first read is before the write; the second and third come from a cache.
    env.bed
        .registry
        .add_fault(Fault::manifest_unknown().method("GET").path("/manifests/latest").skip(1).times(2));
    let moved =
        env.quorate(&["promote", &release.reference, "--tag", "latest", "-o", "json"]).exits(0).json();
    assert_eq!(moved["tags"][0]["action"], "created");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
}

/// Two releases. The tags `stable` and `edge` only move forward, and name the first release.
fn two_releases() -> (TestEnv, Release, Release) {
    let env = TestEnv::start();
    let tags = "[[image.tag]]\nname = \"*\"\nrule = \"forward\"\n";
    env.set_rules(tags);
    let release = |name: &str, sequence: &str| {
        let release = env.assemble_untagged(name);
        for builder in ["github", "garnix"] {
            env.attest_platforms(&release, builder, &["--sequence", sequence]).exits(0);
        }
        release
    };
    let first = release("git-1", "1");
    env.quorate(&["promote", &first.reference, "--tag", "stable,edge"]).exits(0);
    let second = release("git-2", "2");
    (env, first, second)
}

#[test]
fn cached_answers_do_not_prevent_that_tags_are_restored() {
    let (env, first, second) = two_releases();
    let old = client::get_manifest(&env.host(), "acme/app", &first.digest).unwrap();
    let promote = ["promote", &second.reference, "--tag", "stable,edge", "-o", "json"];
    // `stable` is written, `edge` is not. Then `stale` reads of `stable` come
    // from a cache with the old release.
    for (stale, action, now) in
        [(0, "restored", &first), (2, "restored", &first), (usize::MAX, "unknown", &second)]
    {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(Fault::status(403).method("PUT").path("/manifests/edge"));
        let answer = quorate_bed::CannedResponse::status(200).body(INDEX, old.body.clone());
        let cached = Fault::new(FaultAction::Status(answer)).method("GET").path("/manifests/stable");
        // The tag is read when it is planned, and right before it is written.
        env.bed.registry.add_fault(cached.skip(2).times(stale));
        let report = env.quorate(&promote).exits(3).fails_with("registry-denied").json();
        let tag = |name: &str| {
            let tags = report["tags"].as_array().unwrap();
            tags.iter().find(|tag| tag["tag"] == name).unwrap()["action"].clone()
        };
        assert_eq!((tag("stable"), tag("edge")), (action.into(), "skipped".into()), "{stale}");
        env.bed.registry.clear_faults();
        assert_eq!(env.tag_digest("stable").as_ref(), Some(&now.digest), "{stale}");
    }
    assert_eq!(env.quorate(&promote).exits(0).json()["outcome"], "moved");
}

#[test]
fn tags_are_restored_if_a_promotion_fails() {
    let (env, first, second) = two_releases();
    env.bed.registry.add_fault(Fault::status(403).method("PUT").path("/manifests/edge"));
    let promote = ["promote", &second.reference, "--tag", "stable", "--tag", "edge", "-o", "json"];
    let unfinished = env.quorate(&promote).exits(3).fails_with("registry-denied").json();
    assert_eq!(unfinished["tags"][0]["action"], "restored");
    assert_eq!(unfinished["tags"][1]["action"], "skipped");
    promote_by_hand(&env, &second, &["--tag", "stable,edge"]).shows(str![[r#"
--- stdout
✗ not finished  server1.example/acme/app
  commit 5f1c2d9e8b7a, sequence 2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ stable  moved back to sha256:bbbbbbbbbbbb…
· edge    stays on sha256:bbbbbbbbbbbb…
--- stderr
note: using the policy `quorate.toml`
error: the registry request failed (registry-denied)
  caused by: PUT http://server1.example/v2/acme/app/manifests/edge: the registry denied access: 403; sent without credentials, because none are configured

hint: docker login server1.example
--- exit code 3

"#]]);
    for tag in ["stable", "edge"] {
        assert_eq!(env.tag_digest(tag).as_deref(), Some(first.digest.as_str()), "{tag}");
    }
    // The same command succeeds when the registry accepts the write.
    env.bed.registry.clear_faults();
    assert_eq!(env.quorate(&promote).exits(0).json()["outcome"], "moved");
    for tag in ["stable", "edge"] {
        assert_eq!(env.tag_digest(tag).as_deref(), Some(second.digest.as_str()), "{tag}");
    }
}

/// A tag is read for the plan, before its write, and after it.
#[test]
fn a_tag_that_vanishes_or_cannot_be_read_back_is_reported() {
    let (env, _, second) = two_releases();
    let registry = &env.bed.registry;

    registry.add_fault(Fault::manifest_unknown().method("GET").path("/manifests/edge").skip(1));
    promote_by_hand(&env, &second, &["--tag", "edge"]).shows(str![[r#"
--- stdout
✗ not finished  server1.example/acme/app
  commit 5f1c2d9e8b7a, sequence 2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ edge  cannot move: `edge` names nothing now, but named another image at first;
    it was not written (tag-raced)
--- stderr
note: using the policy `quorate.toml`
error: `edge` names nothing now, but named another image at first; it was not written (tag-raced)

hint: another job moves the tag, or the registry answers from a cache: find out which, then promote again
--- exit code 3

"#]]);

    registry.clear_faults();
    registry.add_fault(Fault::status(403).method("GET").path("/manifests/edge").skip(2));
    promote_by_hand(&env, &second, &["--tag", "edge"]).shows(str![[r#"
--- stdout
✗ not finished  server1.example/acme/app
  commit 5f1c2d9e8b7a, sequence 2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ edge  unknown: the registry did not return the tag
--- stderr
note: using the policy `quorate.toml`
error: the registry request failed (registry-denied)
  caused by: GET http://server1.example/v2/acme/app/manifests/edge: the registry denied access: 403; sent without credentials, because none are configured

hint: docker login server1.example
--- exit code 3

"#]]);
}
