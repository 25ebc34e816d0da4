//! Builders that agree on an image and its commit, but state different git refs.

use quorate_support::TestEnv;
use snapbox::str;

#[test]
fn a_version_tag_is_neither_written_nor_approved_until_its_quorum_states_no_other_version() {
    let env = TestEnv::start().with_one_platform();
    let build = env.candidate_with_one_vote("refs/tags/v2.0.0", "10");
    env.vote(&build, "garnix", "refs/tags/v2.0.0-rc.1", "10");

    let report = env.promote(&build, &["--tag", "2.0.0"]).exits(1);
    assert!(report.stdout.contains("version-missing"), "{}", report.stdout);
    assert_eq!(env.tag_digest("2.0.0"), None);
    env.move_tag_by_hand("2.0.0", &build.digest);
    env.quorate(&["verify", &env.reference("2.0.0")]).exits(1).shows(str![[r#"
--- stdout
✗ refused  server1.example/acme/app:2.0.0
  commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ tag-version: too few votes state the version of `2.0.0`

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
--- stderr
error: the image is refused (tag-version)

hint: do not use this image unless the project's current policy approves it. For its maintainers: use the release of that version. To give this image the version, create its git tag, and have each builder build it and attest again with `--ref GIT_TAG`. For another form of git tags, set `git_tags` in the policy. If you changed the tag of a pinned image, delete the digest and pin again (if the policy is already changed, push and fetch it). To see the releases:
quorate status server1.example/acme/app
--- exit code 1

"#]]);

    env.vote(&build, "garnix", "refs/tags/v2.0.0", "10");
    env.quorate(&["verify", &env.reference("2.0.0")]).exits(0);
}

#[test]
fn no_tag_is_written_while_the_quorum_for_latest_needs_a_vote_for_a_prerelease() {
    let env = TestEnv::start().with_one_platform();
    let build = env.candidate_with_one_vote("refs/heads/main", "10");
    env.vote(&build, "garnix", "refs/tags/v2.0.0-rc.1", "10");
    let promote = || env.quorate(&["promote", &build.reference, "--tag", "812,latest"]);
    let read_tags = || ["812", "latest"].map(|tag| env.tag_digest(tag));

    promote().exits(1).shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix      basement
linux/amd64  1 (2 needed)  ✓ counted  ✗ rejected  · missing

linux/amd64 garnix: tag-prerelease: it names refs/tags/v2.0.0-rc.1, but `latest`
  does not accept pre-releases
votes are needed for git ref refs/heads/main, commit 4a44dc153642

basement and garnix have not reported: they may be stopped, too old for the policy, or not listed
--- stderr
error: 1 vote is missing on linux/amd64: basement; rejected: garnix (tag-prerelease)

hint: fix the rejected votes; `quorate explain CODE` has the cause and the fix of each code in the report
--- exit code 1

"#]]);
    assert_eq!(read_tags(), [None, None]);

    env.vote(&build, "garnix", "refs/heads/main", "10");
    promote().exits(0);
    assert_eq!(read_tags(), [Some(build.digest.clone()), Some(build.digest.clone())]);
}

#[test]
fn status_shows_the_release_to_which_latest_can_return_from_mixed_votes() {
    let env = TestEnv::start().with_one_platform();
    let good = env.approved_ref("refs/heads/main", "10");
    let mixed = env.candidate_with_one_vote("refs/heads/main", "20");
    env.vote(&mixed, "garnix", "refs/tags/v2.0.0-rc.1", "20");
    env.move_tag_by_hand("latest", &mixed.digest);

    env.quorate(&["status"]).exits(0).shows(str![[r#"
--- stdout
server1.example/acme/app
version     commit   age  votes         state       tags
2.0.0-rc.1  f5ca38f  -    1 (2 needed)  waiting     git-20
  1 vote is missing on linux/amd64: basement; rejected: github (version-missing)
  basement and github have not reported: they may be stopped, too old for the
    policy, or not listed
-           f5ca38f  -    2 (2 needed)  refused     latest
  tag-prerelease: `latest` does not accept pre-releases, and the quorum needs a
    vote that states one
  ✗ `latest` names an unapproved image
-           4a44dc1  -    2 (2 needed)  no version  git-10
  to release this build, create its git tag, and have each builder build it and
    attest again with `--ref GIT_TAG`

`latest` is refused, but no approved release is newer. Get the votes for it or
  for a later candidate, or plan a rollback:
quorate promote server1.example/acme/app:git-10 --tag latest --allow-rollback \
  --dry-run

Next, after the missing votes:
quorate promote server1.example/acme/app:git-20
--- exit code 0

"#]]);
    env.promote(&good, &["--tag", "latest", "--allow-rollback"]).exits(0);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
}
