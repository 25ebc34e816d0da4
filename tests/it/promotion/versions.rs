//! The forms of versions, and promotions whose result may not be the one that the user wants.

use quorate_support::{TestEnv, describe_cell};
use snapbox::str;

use super::steps::{LINE_RULES, preview_and_promote, promote_without_effect, tag_result};

#[test]
fn a_moved_candidate_tag_releases_no_other_version() {
    let env = TestEnv::start().with_one_platform();
    let held_back = env.approved_version("2.0.0", "30");
    for candidate in ["git-v1.5.0", "git-v2.0.0"] {
        env.move_tag_by_hand(candidate, &held_back.digest);
    }
    let promote = |candidate, more: &[&str]| {
        env.quorate(&[&["promote", &env.reference(candidate), "-o", "json"], more].concat())
    };

    for more in [&[][..], &["--tag", "latest"]] {
        let report = promote("git-v1.5.0", more).exits(1).json();
        assert_eq!(describe_cell(&report, "linux/amd64", "github"), "rejected version-missing");
    }
    assert_eq!([env.tag_digest("2.0.0"), env.tag_digest("latest")], [None, None]);

    promote("git-v1.5.0", &["--tag", "2.0.0"]).exits(0);
    promote("git-v2.0.0", &[]).exits(0);
    env.promote(&held_back, &[]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(held_back.digest));
}

#[test]
fn latest_follows_the_final_versions_of_each_form() {
    for [first, prerelease, next, fix] in [
        ["1.7", "1.8-rc1", "1.8", "1.7.1"],
        ["0.2.0.0", "0.2.1.0-rc1", "0.2.1.0", "0.2.0.1"],
        ["1.7.0", "1.8.0rc1", "1.8.0", "1.7.1"],
        ["2026.03.16", "2026.04.01.dev1", "2026.04.01", "2026.03.17"],
    ] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let mut newest = None;
        for (version, sequence, takes_latest) in
            [(first, "10", true), (prerelease, "20", false), (next, "30", true), (fix, "40", false)]
        {
            let digest = Some(env.release_with_one_vote(&format!("refs/tags/v{version}"), sequence).digest);
            assert_eq!(env.tag_digest(version), digest, "{version}");
            if takes_latest {
                newest = digest;
            }
            assert_eq!(env.tag_digest("latest"), newest, "{version}");
        }
    }
}

#[test]
fn latest_only_changes_between_dates_and_other_versions_on_request() {
    for [first, other, next] in [["2025.12.01", "1.0.0", "1.0.1"], ["1.9.0", "2026.10.1", "2026.11.1"]] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let first = env.release_with_one_vote(&format!("refs/tags/v{first}"), "10");

        let other = env.candidate_with_one_vote(&format!("refs/tags/v{other}"), "20");
        let stays = env.quorate(&["promote", &other.reference]).exits(0);
        assert!(stays.stdout.contains("`--allow-rollback`"), "{}", stays.stdout);
        assert_eq!(env.tag_digest("latest"), Some(first.digest));
        env.quorate(&["verify", &env.reference("latest")]).exits(0);

        env.promote(&other, &["--allow-rollback"]).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(other.digest));
        let next = env.release_with_one_vote(&format!("refs/tags/v{next}"), "30");
        assert_eq!(env.tag_digest("latest"), Some(next.digest));
    }
}

#[test]
fn a_prerelease_only_takes_latest_if_the_policy_has_prereleases() {
    for git_tag in ["v1.8b1", "web-v1.5.0-rc.1", "v2-beta"] {
        let env = TestEnv::start()
            .with_one_platform()
            .with_quorum(1)
            .with_rules("tag = [{ name = \"latest\", rule = \"newest\" }]");
        let build = env.candidate_with_one_vote(&format!("refs/tags/{git_tag}"), "10");
        assert_eq!(
            tag_result(&env.promote(&build, &[]).exits(0).json(), "latest")["reason"],
            "tag-prerelease"
        );

        env.edit_policy("\"newest\"", "\"newest\", prereleases = true");
        env.promote(&build, &[]).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(build.digest));
    }
}

#[test]
fn latest_on_a_prerelease_of_each_form_is_refused_until_a_final_release_takes_it() {
    for (git_tag, version_tag) in [("v1.8-rc1", "1.8-rc1"), ("v1.8.0rc1", "1.8.0-rc1")] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let prerelease = env.candidate_with_one_vote(&format!("refs/tags/{git_tag}"), "20");
        let verify = |tag| {
            env.move_tag_by_hand(tag, &prerelease.digest);
            env.quorate(&["verify", &env.reference(tag)])
        };
        verify(version_tag).exits(0);
        verify("latest").exits(1).fails_with("tag-prerelease");

        let next = env.release_with_one_vote("refs/tags/v1.7.1", "10");
        assert_eq!(env.tag_digest("latest"), Some(next.digest));
    }
}

#[test]
fn a_candidate_of_a_version_fails_if_its_votes_name_a_branch() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    env.release_with_one_vote("refs/tags/v1.5.0", "10");
    let build = env.candidate_with_one_vote("refs/heads/main", "20");

    let of_branch = env.quorate(&["promote", &build.reference]).exits(0).notes("`git checkout vVERSION`");
    assert!(!of_branch.stdout.contains("newer"), "{}", of_branch.stdout);

    env.move_tag_by_hand("git-v2.0.0", &build.digest);
    let promote_version = || env.quorate(&["promote", &env.reference("git-v2.0.0")]);
    promote_version().exits(1).notes("version-missing").notes("`git checkout v2.0.0`");

    env.vote(&build, "github", "refs/tags/v2.0.0", "20");
    promote_version().exits(0);
    assert_eq!(env.tag_digest("2.0.0"), Some(build.digest));
}

#[test]
fn a_version_followed_by_other_text_fails_if_it_gets_no_tag() {
    const POST: &str = "refs/tags/v1.4.0.post1";
    let env = TestEnv::start().with_one_platform().with_rules(LINE_RULES);
    let broken = env.release_version("1.4.0", "10");
    let fix = env.approved_ref(POST, "20");

    promote_without_effect(&env, &fix, &[]).shows(str![[r#"
--- stdout
✗ not promoted: no tag can name this release  server1.example/acme/app
  commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing

= latest  stays on 1.4.0: `latest` names 1.4.0, and this is a release of
    sequence 20 without a version (tag-not-newest)
--- stderr
note: using the policy `quorate.toml`
error: no tag moved: the git tag of the votes is no version (version-missing)

hint: the git tag `v1.4.0.post1` has other text after its numbers, so it is no version. For a fix, create a git tag with up to four numbers, such as `v1.4.0.1`, and have each builder vote for it
--- exit code 1

"#]]);
    for options in [["--ref", POST], ["--tag", "latest"]] {
        env.promote(&fix, &options).exits(1).notes("version-missing").notes("`v1.4.0.1`");
    }
    env.quorate(&["status"]).shows(str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
-        f5ca38f  -    2 (2 needed)  refused   git-20
  its git tag `v1.4.0.post1` is no version; a form such as `v1.4.0.1` is one
1.4.0    4a44dc1  -    2 (2 needed)  released  latest, 1.4, 1.4.0, 1
--- exit code 0

"#]]);

    // The job of a branch has the same commit.
    env.approve(&fix, "refs/heads/main", "20");
    env.promote(&fix, &["--ref", "refs/heads/main"]).exits(0);
    for (git_tag, sequence) in [("nightly", "21"), ("data-1.5.0", "22"), ("20260316", "23")] {
        env.promote(&env.approved_ref(&format!("refs/tags/{git_tag}"), sequence), &[]).exits(0);
    }
    env.promote(&broken, &[]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(broken.digest));

    env.approve(&fix, "refs/tags/v1.4.0.1", "20");
    env.promote(&fix, &[]).exits(0);
    assert_eq!(
        ["1.4.0.1", "1.4", "latest"].map(|tag| env.tag_digest(tag).unwrap()),
        [fix.digest.as_str(); 3]
    );
    env.promote(&fix, &["--ref", POST]).exits(0);
}

#[test]
fn a_version_followed_by_other_text_keeps_the_tags_that_it_can_get() {
    let env = TestEnv::start().with_one_platform();
    let first = env.approved_ref("refs/tags/v2.0.0.post1", "10");
    for _ in 0..2 {
        env.promote(&first, &[]).exits(0).notes("`v2.0.0.1`");
        assert_eq!(env.tag_digest("latest").as_ref(), Some(&first.digest));
    }

    env.release_version("2.0.1", "20");
    let fix = env.approved_ref("refs/tags/v2.0.1.post1", "30");
    env.promote(&fix, &["--tag", "2.0.1.post2"]).exits(1).fails_with("tag-version");
    for _ in 0..2 {
        env.promote(&fix, &["--tag", "2.0.1.post1,latest"]).exits(0);
    }
}

#[test]
#[expect(clippy::too_many_lines, reason = "most lines are snapshots")]
fn an_older_release_prints_the_rollback_that_moves_its_tags() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let good = env.approved_version("1.4.3", "10");
    env.promote(&good, &[]).exits(0);

    let broken = env.approved_version("1.5.0", "20");
    let [dry, real] = preview_and_promote(&env, &broken, &[]);
    dry.shows(str![[r#"
--- stdout
✓ can be promoted (dry run)  server1.example/acme/app
  version 1.5.0, commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       1.4.3 → 1.5.0
✓ 1.5     new
✓ 1.5.0   new
✓ latest  1.4.3 → 1.5.0
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]]);
    real.shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.5.0, commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       1.4.3 → 1.5.0
✓ 1.5     new
✓ 1.5.0   new
✓ latest  1.4.3 → 1.5.0
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]]);

    env.quorate(&["promote", "1.4.3"]).shows(str![[r#"
--- stdout
✓ already promoted  server1.example/acme/app
  version 1.4.3, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

= 1       stays on 1.5.0, which is newer
= 1.4     already names this release
= 1.4.3   already names this release
= latest  stays on 1.5.0, which is newer
--- stderr
note: no tag moved, because a newer release has them. To roll back to this one, add `--allow-rollback`:
quorate promote 1.4.3 --allow-rollback
--- exit code 0

"#]]);

    let [dry, real] = preview_and_promote(&env, &good, &["--allow-rollback"]);
    dry.shows(str![[r#"
--- stdout
✓ can be promoted (dry run)  server1.example/acme/app
  version 1.4.3, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       1.5.0 → 1.4.3 (`--allow-rollback`)
= 1.4     already names this release
= 1.4.3   already names this release
✓ latest  1.5.0 → 1.4.3 (`--allow-rollback`)
--- stderr
note: using the policy `quorate.toml`
note: the rollback would mark 1 newer release, to which no moving tag returns. Checks approve a marked release until you withdraw it
--- exit code 0

"#]]);
    real.shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.4.3, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       1.5.0 → 1.4.3 (`--allow-rollback`)
= 1.4     already names this release
= 1.4.3   already names this release
✓ latest  1.5.0 → 1.4.3 (`--allow-rollback`)
--- stderr
note: using the policy `quorate.toml`
note: the rollback has marked 1 newer release, to which no moving tag returns. Checks approve a marked release until you withdraw it
--- exit code 0

"#]]);

    let fix = env.approved_version("1.4.4", "30");
    env.withdraw(&broken);
    env.move_tag_by_hand("1", &broken.digest);
    env.move_tag_by_hand("latest", &broken.digest);
    let [dry, real] = preview_and_promote(&env, &fix, &[]);
    dry.shows(str![[r#"
--- stdout
✓ can be promoted (dry run)  server1.example/acme/app
  version 1.4.4, commit 624b60c58c9d, sequence 30
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       sha256:bbbbbbbbbbbb… → 1.4.4
✓ 1.4     1.4.3 → 1.4.4
✓ 1.4.4   new
✓ latest  sha256:bbbbbbbbbbbb… → 1.4.4
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]]);
    real.shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.4.4, commit 624b60c58c9d, sequence 30
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       sha256:bbbbbbbbbbbb… → 1.4.4
✓ 1.4     1.4.3 → 1.4.4
✓ 1.4.4   new
✓ latest  sha256:bbbbbbbbbbbb… → 1.4.4
--- stderr
note: using the policy `quorate.toml`
note: these tags still name the withdrawn release, and `verify` refuses them: `1.5`, `1.5.0`
--- exit code 0

"#]]);
    assert_eq!(env.tag_digest("latest"), Some(fix.digest));
}
