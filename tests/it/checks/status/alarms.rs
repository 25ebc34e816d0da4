//! One builder cannot hide an alarm, and the report states how each alarm ends.

use quorate_support::TestEnv;
use quorate_types::limits::MAX_STATUS_RELEASES;

use super::steps::{
    assert_alarms, dissent, list_commands, list_remedies, push_index_without_votes, read_text,
    run_printed_command, start_with_line_tags,
};

#[test]
fn one_vote_makes_no_unvoted_version_look_old() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.5.0", "10");
    push_index_without_votes(&env, "2.0.0");

    let decoy = env.candidate_with_one_vote("refs/tags/v99.0.0", "1");
    env.vote(&decoy, "github", "refs/tags/v0.0.1", "1");
    env.move_tag_by_hand("0.0.1", &decoy.digest);
    assert_alarms(&env, &["2.0.0"]);
    env.quorate(&["status", "--new-policy", "quorate.toml"]).exits(3).notes(&env.reference("2.0.0"));

    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.5.0    4a44dc1  -    2 (2 needed)  released    latest, 1.5.0
-        -        -    0 (2 needed)  unapproved  2.0.0
  2 votes are missing on linux/amd64: github, garnix or basement
  ✗ `2.0.0` names an unapproved image
not shown: 1 earlier version below today's quorum (0.0.1), which `verify`
  refuses

if `2.0.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:2.0.0

`2.0.0` has no quorum. If that is a release, have the missing builders repeat
  their jobs or their `rebuild`, or restore its votes from an offline bundle:
quorate attest server1.example/acme/app:2.0.0 --votes FILE
--- exit code 0

"#]]);
    assert_eq!(list_commands(&env)[1], format!("regctl tag delete {}", env.reference("2.0.0")));
}

#[test]
fn an_approved_release_or_a_dissent_never_loses_its_last_tag() {
    for is_disputed in [false, true] {
        let env = TestEnv::start().with_one_platform();
        let first = env.release_version("1.5.0", "10");
        if is_disputed {
            dissent(&env, &first, "1.5.0", "10");
            env.vote(&first, "github", "refs/tags/v9.0.0", "20");
        }

        env.tag_annotated_copy("9.0.0", &first.digest, "another index");
        if !is_disputed {
            env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
1.5.0    4a44dc1  -    2 (2 needed)  released  latest, 1.5.0
1.5.0    4a44dc1  -    2 (2 needed)  refused   9.0.0
  tag-immutable: `1.5.0` names sha256:aaaaaaaaaaaa…
  ✗ `9.0.0` names an unapproved image: tag-version: `9.0.0` needs a release of
    the version in its name, and the votes state 1.5.0

if `9.0.0` is no release, first give its image another tag, so that a clean-up
  keeps the image and its statements. Then run `status` again:
crane tag server1.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb kept-bbbbbbbbbbbb

`9.0.0` has no quorum. If the votes are in another repository, such as the
  origin of a mirror, add `--votes-from REPOSITORY`. If that is a release, have
  the missing builders repeat their jobs or their `rebuild`, or restore its
  votes from an offline bundle:
quorate attest server1.example/acme/app:9.0.0 --votes FILE

Next:
quorate verify server1.example/acme/app:9.0.0
--- exit code 0

"#]]);
        }
        let remedies = list_remedies(&env);
        assert!(
            remedies.contains(&"crane tag".to_owned()) && !remedies.contains(&"regctl tag".to_owned()),
            "{remedies:?}"
        );

        env.move_tag_by_hand("kept-0", "9.0.0");
        assert_eq!(
            list_commands(&env).pop().unwrap(),
            format!("regctl tag delete {}", env.reference("9.0.0"))
        );
    }
}

#[test]
fn a_disputed_release_gets_no_advice_to_remove_its_tags() {
    let env = TestEnv::start().with_one_platform();
    let disputed = env.release_version("1.5.0", "10");
    dissent(&env, &disputed, "1.5.0", "10");
    assert_eq!(list_remedies(&env), ["quorate verify"]);
}

#[test]
fn the_tags_from_before_the_first_vote_get_no_advice_to_remove_them() {
    let env = TestEnv::start().with_one_platform();
    push_index_without_votes(&env, "0.9.0");
    env.move_tag_by_hand("latest", "0.9.0");
    assert_alarms(&env, &["latest", "0.9.0"]);
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit  age  votes         state       tags
-        -       -    0 (2 needed)  unapproved  latest, 0.9.0
  2 votes are missing on linux/amd64: github, garnix or basement
  ✗ `latest` and `0.9.0` name an unapproved image

`latest` has no approved release to return to. Get the votes for a candidate,
  and plan its promotion:
quorate promote server1.example/acme/app:CANDIDATE --dry-run
--- exit code 0

"#]]);
}

#[test]
fn an_overwritten_line_is_read_among_many_versions() {
    let env = start_with_line_tags();
    env.release_version("2.0.0", "10");
    push_index_without_votes(&env, "2");
    for minor in 0..MAX_STATUS_RELEASES {
        env.tag_annotated_copy(&format!("1.{minor}.0"), "2", &minor.to_string());
    }
    assert_alarms(&env, &["2"]);

    // The version tag of another line does not explain the tag.
    env.move_tag_by_hand("0.0.1", "2");
    assert_alarms(&env, &["0.0.1", "2"]);
}

#[test]
fn forged_versions_do_not_displace_the_approved_release() {
    let env = TestEnv::start().with_one_platform();
    let only_version = ["promote", &env.approved_version("1.0.0", "10").reference, "--tag", "1.0.0"];
    env.quorate(&only_version).exits(0);
    push_index_without_votes(&env, "0.9.0");
    for minor in 0..=MAX_STATUS_RELEASES {
        env.tag_annotated_copy(&format!("2.{minor}.0"), "0.9.0", &minor.to_string());
    }

    let text = read_text(&env);
    assert_eq!(text.matches("names an unapproved image").count(), MAX_STATUS_RELEASES, "{text}");
    assert!(text.contains("left out: 2 older releases"), "{text}");
}

#[test]
fn a_missing_trusted_root_is_the_only_remedy() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.5.0", "10");
    std::fs::rename(env.path("root.json"), env.path("FILE")).unwrap();
    env.write("root.json", TestEnv::start().bed.trusted_root().to_string());

    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit  age  votes         state       tags
-        -       -    0 (2 needed)  unapproved  latest, 1.5.0, git-10
  2 votes are missing on linux/amd64: basement; rejected: github (log-unknown),
    garnix (log-unknown)
  ✗ `latest` and `1.5.0` name an unapproved image

`1.5.0` and 1 more tag have votes from a log or authority that the trusted root
  lacks (log-unknown). Pass the project's current trusted root to each command,
  as here:
quorate verify server1.example/acme/app:1.5.0 --trusted-root FILE
--- exit code 0

"#]]);
    let commands = list_commands(&env);
    assert_eq!(commands, [format!("quorate verify {} --trusted-root FILE", env.reference("1.5.0"))]);
    run_printed_command(&env, &commands[0].as_str().into()).exits(0);
}

#[test]
fn rejected_votes_lead_to_their_explanation() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.5.0", "10");
    env.edit_policy("quorum = 2", "quorum = 2\nrefs = ['refs/tags/v2*']");
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
-        4a44dc1  -    0 (2 needed)  unapproved  latest, 1.5.0, git-10
  2 votes are missing on linux/amd64: basement; rejected: github
    (ref-not-allowed), garnix (ref-not-allowed)
  ✗ `latest` and `1.5.0` name an unapproved image

if `1.5.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.5.0

`latest` has no approved release to return to. Get the votes for a candidate,
  and plan its promotion:
quorate promote server1.example/acme/app:CANDIDATE --dry-run

`1.5.0` and 1 more tag have rejected votes (ref-not-allowed). This command
  explains their cause and its fix:
quorate explain ref-not-allowed

`1.5.0` and 1 more tag have no quorum. If the votes are in another repository,
  such as the origin of a mirror, add `--votes-from REPOSITORY`. If that is a
  release, have the missing builders repeat their jobs or their `rebuild`, or
  restore its votes from an offline bundle:
quorate attest server1.example/acme/app:1.5.0 --votes FILE
--- exit code 0

"#]]);
}
