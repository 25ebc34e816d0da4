//! A tag names a release that the policy no longer approves.

use quorate_bed::RegistryOptions;
use quorate_support::{AMD64, SOURCE, TestEnv};
use snapbox::str;

use super::steps::tag_result;

#[test]
fn a_tag_leaves_an_older_release_but_not_a_newer_one() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let former = env.candidate_with_one_vote("refs/tags/v1.5.0", "10");
    env.promote(&former, &[]).exits(0);
    env.edit_policy("quorum = 1", "quorum = 2");

    let [fix, next] = [("refs/tags/v1.4.3", "20"), ("refs/tags/v1.5.1", "30")].map(|(git_ref, sequence)| {
        let release = env.candidate_with_one_vote(git_ref, sequence);
        env.vote(&release, "garnix", git_ref, sequence);
        release
    });

    let refused = env.promote(&fix, &[]).exits(1).notes("to get 1.5.0 approved").notes("--tag 1.4.3");
    assert_eq!(tag_result(&refused.json(), "latest")["reason"], "tag-unverified");
    assert!(!refused.stderr.contains("--adopt"), "{}", refused.stderr);
    env.promote(&fix, &["--tag", "1.4.3"]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(former.digest));

    env.quorate(&["promote", &next.reference]).shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.5.1, commit 624b60c58c9d, sequence 30
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1.5.1   new
✓ latest  1.5.0 → 1.5.1
--- stderr
note: the earlier release 1.5.0 is no longer approved (1 vote is missing on linux/amd64: garnix or basement); to keep it valid, have the missing builders vote for it. If they cannot repeat its build, deploy a later release
--- exit code 0

"#]]);
    assert_eq!(env.tag_digest("latest"), Some(next.digest));
}

#[test]
fn a_version_tag_shows_a_newer_release_whose_votes_are_lost() {
    for has_vote_for_branch in [false, true] {
        let env = TestEnv::start()
            .with_one_platform()
            .with_quorum(1)
            .with_rules("refs = [\"v*\"]\noptional = [\"linux/arm64\"]");
        let lost = if has_vote_for_branch {
            env.candidate_with_one_vote("refs/heads/main", "10")
        } else {
            env.assemble_candidate("git-10", "lost")
        };
        for tag in ["2.0.0", "latest"] {
            env.move_tag_by_hand(tag, &lost.digest);
        }

        let fix = env.candidate_with_one_vote("refs/tags/v1.4.3", "20");
        let image = format!("{}@{}", env.repository(), lost.digest);
        let refused = env.promote(&fix, &[]).exits(1).notes("to get 2.0.0 approved").notes(&image);
        assert!(!refused.stderr.contains("--adopt"), "{}", refused.stderr);
        assert_eq!(env.tag_digest("latest"), Some(lost.digest));

        let withdraw =
            refused.stderr.split_once("To give it up, run `").unwrap().1.split('`').next().unwrap();
        assert!(env.example_command(withdraw).status().unwrap().success(), "{withdraw}");
        env.promote(&fix, &[]).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(fix.digest));
    }
}

#[test]
fn the_advised_withdrawal_spares_an_image_of_the_promoted_release() {
    let env = TestEnv::start().with_any_version();
    let release = env.approved_candidate("git-1", "1");
    env.push("other-arm64", "arm64", "other");
    let [index, amd64, arm64] = ["git-2", "git-1-amd64", "other-arm64"].map(|tag| env.reference(tag));
    env.quorate(&["assemble", &index, &amd64, &arm64]).exits(0);
    for tag in ["2.0.0", "latest"] {
        env.move_tag_by_hand(tag, "git-2");
    }

    let tags = ["--tag", "1.0.0,latest"];
    let hint =
        env.quorate(&["promote", &release.reference, tags[0], tags[1]]).fits_screen().shows(str![[r#"
--- stdout
✗ not promoted: `latest` cannot move  server1.example/acme/app
  commit 5f1c2d9e8b7a, sequence 1
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

· 1.0.0   not written, because `latest` cannot move
✗ latest  cannot move: `latest` names the image of `2.0.0`, which is not
    approved, and may be newer (2 votes are missing on linux/arm64: github,
    garnix or basement) (tag-unverified)
--- stderr
error: no tag moved, because `latest` cannot move (tag-unverified)

hint: to get 2.0.0 approved, have the missing builders vote for it. To give it up, add the output of `printf '\n[[image.withdrawn]]\nconfigs = ["sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"]\nreason = "withdrawn"\n'` to the policy (if the policy is already changed, push and fetch it). To release now, and leave the tags of 2.0.0 where they are, use:
--tag 1.0.0
--- exit code 1

"#]]).stderr;
    let withdraw = hint.split_once("add the output of `").unwrap().1.split('`').next().unwrap();
    assert!(env.example_command(&format!("{withdraw} >> quorate.toml")).status().unwrap().success());

    env.promote(&release, &tags).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}

#[test]
fn the_note_names_the_field_that_keeps_an_earlier_release() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules("optional = [\"linux/arm64\"]");
    let with_arm = env.approved_candidate("git-1", "1");
    env.promote(&with_arm, &["--tag", "latest"]).exits(0);
    env.edit_policy("optional = [\"linux/arm64\"]", "");

    let next = env.candidate_with_one_vote("refs/tags/v1.0.0", "20");
    env.promote(&next, &[]).exits(0).notes("platform-extra").notes("`optional`");
    assert_eq!(env.tag_digest("latest"), Some(next.digest));
}

#[test]
fn the_candidate_tag_of_the_index_is_only_removed_if_the_release_stays() {
    for (tag_deletion, tag_deletion_removes_manifest, is_removed) in
        [(true, false, true), (true, true, false), (false, false, false)]
    {
        let env = TestEnv::new(RegistryOptions {
            tag_deletion,
            tag_deletion_removes_manifest,
            ..RegistryOptions::default()
        })
        .with_any_version();
        let release = env.approved_candidate("git-1", "1");
        env.promote(&release, &["--tag", "1.0.0,latest", "--untag", "git-1"]).exits(0);

        assert_eq!(env.tag_digest("git-1").is_none(), is_removed);
        env.quorate(&["verify", &env.reference("1.0.0"), &env.reference("latest")]).exits(0);
    }
}

#[test]
fn the_last_lasting_name_of_a_release_stays() {
    let env =
        TestEnv::new(RegistryOptions { tag_deletion: true, ..RegistryOptions::default() }).with_any_version();
    let release = env.approved_candidate("git-1", "1");
    env.promote(&release, &["--tag", "latest", "--untag", "git-1"]).exits(0).notes("no version tag");
    assert_eq!(env.tag_digest("git-1"), Some(release.digest.clone()));

    let untag = || env.quorate(&["promote", &env.reference("git-1"), "--tag", "1.0.0", "--untag", "git-1"]);
    untag().exits(0);
    assert_eq!(env.tag_digest("git-1"), None);
    untag().exits(2).notes("an earlier run");
}

#[test]
fn one_builder_cannot_suggest_a_source_for_the_policy() {
    let env = TestEnv::start();
    env.edit_policy("quorum", "sources = [\"git+https://github.com/acme/new\"]\nquorum");
    let release = env.assemble_candidate("git-1", "hello");

    for (builder, is_suggested) in [("github", false), ("garnix", true)] {
        env.attest(&release, builder, AMD64.1, &["--source-uri", SOURCE]).exits(0);
        let hint = env.quorate(&["verify", &release.reference]).exits(1).stderr;
        assert_eq!(hint.contains("sources = ["), is_suggested, "{hint}");
    }
}

#[test]
fn an_offline_bundle_only_restores_the_votes_of_its_release() {
    let env = TestEnv::start();
    let [first, second] =
        ["1", "2"].map(|sequence| env.approved_candidate(&format!("git-{sequence}"), sequence));
    env.quorate(&["pack", &first.reference, "--out", "pack.json"]).exits(0);

    env.bed.registry.clear_requests();
    env.quorate(&["attest", &second.reference, "--votes", "pack.json"]).exits(2);
    env.quorate(&["attest", &first.reference, "--votes", "pack.json", "-o", "json"])
        .exits(0)
        .notes(&format!("the votes are now in `{}`", env.repository()))
        .json();
    assert!(env.bed.registry.writes().is_empty());
}
