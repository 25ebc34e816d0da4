//! The tags that stay on a withdrawn release.

use quorate_bed::{Fault, image};
use quorate_support::{TestEnv, commit_at};
use serde_json::json;

use super::steps::{LINES, assert_alarms, list_remedies, list_rows, read_text, run_next_command, run_status};

fn start_with_lines() -> TestEnv {
    TestEnv::start().with_one_platform().with_rules(LINES)
}

#[test]
fn only_the_tags_that_can_leave_a_withdrawn_release_keep_their_alarms() {
    let env = start_with_lines();
    env.release_version("1.4.2", "10");
    let broken = env.release_version("1.5.0", "20");
    env.withdraw(&broken);
    assert_alarms(&env, &["latest", "1"]);

    run_next_command(&env).exits(0);
    assert_alarms(&env, &[]);
    let row = list_rows(&run_status(&env, 0, &[]))[0].clone();
    assert_eq!(json!([row["state"], row["unapprovedTags"]]), json!(["withdrawn", ["1.5", "1.5.0"]]));
    env.quorate(&["verify", &env.reference("1.5.0")]).exits(1).fails_with("withdrawn");

    env.release_version("1.5.1", "30");
    assert_alarms(&env, &[]);
    env.move_tag_by_hand("1.5", &broken.digest);
    assert_alarms(&env, &["1.5"]);
}

#[test]
fn latest_keeps_its_alarm_without_a_valid_release() {
    let env = start_with_lines();
    env.withdraw(&env.release_version("1.5.0", "20"));
    assert_alarms(&env, &["latest"]);
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state      tags
1.5.0    f5ca38f  -    2 (2 needed)  withdrawn  latest, 1.5, 1.5.0, 1, git-20
  withdrawn: linux/amd64, configuration sha256:aaaaaaaaaaaa…: withdrawn
  ✗ `latest` names an unapproved image

`latest` has no approved release to return to. Get the votes for a candidate,
  and plan its promotion:
quorate promote server1.example/acme/app:CANDIDATE --dry-run
--- exit code 0

"#]]);
}

#[test]
fn one_vote_gives_a_withdrawn_release_no_further_tag() {
    for (tag, sequence) in [("9.0.0", "20"), ("9.0", "30"), ("1.5.0-rc.1", "20"), ("1.4.2", "10")] {
        let env = start_with_lines();
        env.release_version("1.4.2", "10");
        let broken = env.release_version("1.5.0", "20");
        env.withdraw(&broken);
        run_next_command(&env).exits(0);

        env.vote(&broken, "github", &format!("refs/tags/v{tag}"), sequence);
        env.move_tag_by_hand(tag, &broken.digest);
        assert_alarms(&env, &[tag]);
    }
}

#[test]
fn a_withdrawal_ends_no_alarm_about_a_release_with_one_vote() {
    let env = start_with_lines();
    env.release_version("1.4.2", "10");
    let unapproved = env.candidate_with_one_vote("refs/tags/v2.0.0", "20");
    env.move_tag_by_hand("2.0.0", &unapproved.digest);

    // Its builder can vote for any commit, so a withdrawn commit is not enough.
    let (other, commit) = (image::digest(b"other"), &commit_at("20"));
    let entry = format!("[[image.withdrawn]]\nconfigs = ['{other}']\ncommit = '{commit}'\nreason = 'bad'");
    env.add_rules(&entry);
    assert_eq!(list_rows(&run_status(&env, 0, &[]))[0]["state"], "withdrawn");
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state      tags
2.0.0    f5ca38f  -    1 (2 needed)  withdrawn  2.0.0, git-20
  withdrawn: commit f5ca38f748a1d6eaf726b8a42fb575c3c71f1864: bad
  ✗ `2.0.0` names an unapproved image
1.4.2    4a44dc1  -    2 (2 needed)  released   latest, 1.4.2, 1.4, 1

`2.0.0` points to an image that is only withdrawn in part. Withdraw it by
  digest. This command edits the policy (if the policy is already changed, push
  and fetch it):
quorate policy withdraw server1.example/acme/app:2.0.0
--- exit code 0

"#]]);
    assert_eq!(list_remedies(&env), ["quorate policy"]);

    env.withdraw(&unapproved);
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state      tags
2.0.0    f5ca38f  -    1 (2 needed)  withdrawn  2.0.0, git-20
  withdrawn: linux/amd64, configuration sha256:aaaaaaaaaaaa…: withdrawn
  ✗ `2.0.0` names an unapproved image
1.4.2    4a44dc1  -    2 (2 needed)  released   latest, 1.4.2, 1.4, 1

if `2.0.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:2.0.0

`2.0.0` points to a withdrawn image, but no quorum states that version. If it
  was a release, have the missing builders vote for it, or restore its votes
  from an offline bundle:
quorate attest server1.example/acme/app:2.0.0 --votes FILE
--- exit code 0

"#]]);
    assert_eq!(list_remedies(&env), ["quorate attest", "regctl tag"]);

    env.vote(&unapproved, "garnix", "refs/tags/v2.0.0", "20");
    assert_alarms(&env, &[]);
    assert_eq!(list_remedies(&env), [""; 0]);
}

#[test]
fn min_sequence_leaves_no_alarm_on_the_releases_of_a_quorum() {
    let env = start_with_lines();
    for (version, sequence) in
        [("1.9.0", "10"), ("2.0.0", "20"), ("2.1.0", "30"), ("1.9.1", "40"), ("2.1.1", "50")]
    {
        env.release_version(version, sequence);
    }
    env.edit_policy("quorum = 2", "quorum = 2\nmin_sequence = 40");

    let text = read_text(&env);
    assert!(!text.contains('✗') && !text.contains("quorate"), "{text}");
    assert!(text.contains("3 earlier versions below `min_sequence` (1.9.0 to 2.1.0)"), "{text}");
    let row =
        list_rows(&run_status(&env, 0, &[])).iter().find(|row| row["tags"][0] == "2.1.0").unwrap().clone();
    assert_eq!(json!([row["state"], row["unapprovedTags"]]), json!(["unapproved", ["2.1.0"]]));
    env.quorate(&["status", "--new-policy", "quorate.toml"]).exits(0);

    let forged = env.candidate_with_one_vote("refs/tags/v2.0.1", "25");
    env.move_tag_by_hand("2.0.1", &forged.digest);
    assert_alarms(&env, &["2.0.1"]);
    env.quorate(&["status", "--new-policy", "quorate.toml"]).exits(3).notes(&env.reference("2.0.1"));
}

#[test]
fn a_line_keeps_its_alarm_if_one_of_its_releases_cannot_be_read() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(LINES);
    let builds = [("1.4.1", "10"), ("1.4.2", "20"), ("1.5.0", "30")].map(|(version, sequence)| {
        let build = env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence);
        env.promote(&build, &[]).exits(0);
        build
    });
    env.withdraw(&builds[0]);
    env.withdraw(&builds[1]);
    assert_alarms(&env, &[]);

    env.bed.registry.add_fault(Fault::status(403).path(&builds[0].images[0].manifest_digest));
    let text = env.quorate(&["status"]).exits(3).stdout;
    assert!(text.contains("✗ `1.4` names") && !text.contains("✗ `1.4.2`"), "{text}");
}

#[test]
fn a_release_whose_image_is_deleted_is_withdrawn_by_its_index() {
    let env = start_with_lines();
    env.release_version("1.4.2", "10");
    let lost = env.release_version("1.5.0", "20");
    env.bed.registry.add_fault(Fault::manifest_unknown().path(&lost.images[0].manifest_digest));

    let lines = env.quorate(&["policy", "withdraw", &lost.reference, "-o", "json"]).exits(0).json();
    assert_eq!(lines["configs"], json!([lost.digest]));
    env.withdraw(&lost);
    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("latest"), env.tag_digest("1.4.2"));
    assert_eq!(list_remedies(&env), ["quorate promote", "regctl tag"]);
}
