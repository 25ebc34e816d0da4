//! Which remedies the text of `status` shows after a key is revoked.

use super::repository::{LINES, judge_tags, withdraw};
use crate::attestation::Attestation;
use crate::policy::alarms::{Alarm, RemedyRank, RevokedVotes, Successor};
use crate::policy::decision::outlook::QuorumObstacle;
use crate::policy::model::builder::Revocation;
use crate::policy::tests::samples::{SampleImage, sample_policy};
use crate::policy::tests::vectors::sample_key;

const REVOKED: &str =
    "[[builder]]\nname = 'stolen'\noperator = 'stolen'\nkey = 'stolen.pub'\nrevoked = 'compromised'";

const ANY_VERSION: &str =
    "tag = [{ name = '*.*.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]";

/// An image with the `counted` votes, and with a vote of the revoked key for each of `revoked`.
fn new_image(counted: &[&str], revoked: &[&str]) -> SampleImage {
    let mut stolen =
        SampleImage::new("app", revoked).change_statements(|vote| vote.build.builder = "stolen".into());
    for vote in &mut stolen.evidence.attestations {
        let signer = sample_key("stolen").into();
        *vote = Attestation::unsigned(
            vote.statement().clone(),
            signer,
            vote.times().to_vec(),
            vote.bundle_digest(),
        );
    }
    SampleImage::new("app", counted).with_statements_of(stolen)
}

/// The remedies for a tag. Those that the text leaves out are in parentheses.
fn list_remedies(lines: &str, tag: &str, image: &SampleImage, change: fn(&mut Alarm<'_>)) -> String {
    let results =
        judge_tags(&sample_policy(&format!("{lines}\n{LINES}\n{REVOKED}"), ""), &[(tag, image)], &[]);
    let mut alarm = Alarm {
        tag: &results[tag].check,
        successor: Successor::None,
        has_votes: true,
        is_promotable: false,
        has_other_tag: true,
        is_from_before_votes: false,
        has_newer_alarm: false,
        precedes_each_quorum: false,
        precedes_revoked_quorum: false,
        withdrawal: None,
        is_public_copy: false,
    };
    change(&mut alarm);

    let names = alarm.choose_remedies().into_iter().map(|remedy| match alarm.rank_remedy(remedy) {
        RemedyRank::Needless => format!("({remedy:?})"),
        _ => format!("{remedy:?}"),
    });
    names.collect::<Vec<_>>().join(" ")
}

fn add_successor(alarm: &mut Alarm<'_>) {
    alarm.successor = Successor::Blocked;
}

#[test]
fn a_deletion_is_only_left_out_for_a_release_that_has_lost_a_vote() {
    for (quorum, tag, counted, revoked, expected) in [
        (2, "1.5.0", "5 v1.5.0", "5 v1.5.0", "ReplaceVote (RemoveTag)"),
        (2, "1.5", "5 v1.5.0", "5 v1.5.0", "ReplaceVote (RemoveTag)"),
        (2, "1.5.0", "5 -", "5 v1.5.0", "ReplaceVote RemoveTag"),
        (1, "1.5.0", "5 -", "5 v1.5.0", "ReplaceVote (RemoveTag)"),
        (3, "1.5.0", "5 v1.5.0", "5 v1.5.0", "ReplaceVote RemoveTag"),
        (2, "9.0.0", "5 v1.5.0", "5 v1.5.0", "ReplaceVote RemoveTag"),
        (2, "9.0.0", "5 v1.5.0", "5 v9.0.0", "ReplaceVote RemoveTag"),
        (2, "9.0.0", "5 main", "5 v9.0.0", "ReplaceVote RemoveTag"),
        (2, "1.5.0", "5 v1.5.0", "5 -", "Vote RemoveTag"),
        (2, "1.5.0", "5 v1.5.0 !v1.5.0", "5 v1.5.0", "SettleDispute { can_withdraw: false }"),
    ] {
        let found =
            list_remedies(&format!("quorum = {quorum}"), tag, &new_image(&[counted], &[revoked]), |_| ());
        assert_eq!(found, expected, "{quorum}, {tag}, {counted}, {revoked}");
    }

    let honest = &new_image(&["5 v1.5.0"], &["5 v1.5.0"]);
    assert_eq!(
        list_remedies("quorum = 2", "1.5.0", honest, |alarm| alarm.is_public_copy = true),
        "ReplaceVote RemoveTag"
    );
}

#[test]
fn a_release_that_has_lost_a_vote_is_never_older_than_the_quorum() {
    let renewed = &SampleImage::new("new", &["6 v1.6.0 v1.6.0"]);
    let withdrawn = withdraw(["app"]);
    for (lines, revoked, is_excused) in [
        ("", "5 v1.5.0", false),
        ("", "5 -", true),
        (&withdrawn, "5 v1.5.0", true),
        ("min_sequence = 6", "5 v1.5.0", true),
    ] {
        let policy = sample_policy(&format!("quorum = 2\n{lines}\n{LINES}\n{REVOKED}"), "");
        let old = &new_image(&["5 v1.5.0"], &[revoked]);
        let results = judge_tags(&policy, &[("1.5.0", old), ("1.5", old), ("1.6.0", renewed)], &[]);
        assert_eq!(
            ["1.5.0", "1.5"].map(|tag| results[tag].is_excused),
            [is_excused; 2],
            "{lines}, {revoked}"
        );
    }
}

#[test]
fn a_release_from_before_the_quorum_only_gets_its_deletion_once_it_is_withdrawn() {
    let old = &new_image(&["5 -"], &["5 v1.5.0"]);
    for (line, expected) in
        [(String::new(), "ReplaceVote (RemoveTag)"), (withdraw(["app"]), "ReplaceVote RemoveTag")]
    {
        let found = list_remedies(&format!("quorum = 2\n{line}"), "1.5.0", old, |alarm| {
            alarm.precedes_each_quorum = true;
        });
        assert_eq!(found, expected, "{line}");
    }
}

#[test]
fn revoked_votes_without_a_version_are_found_with_their_builder() {
    let image = &new_image(&["5 main"], &["5 main"]);
    let policy = sample_policy(&format!("quorum = 2\n{ANY_VERSION}\n{REVOKED}"), "");
    let results = judge_tags(&policy, &[("1.5.0", image), ("latest", image)], &[]);
    for tag in ["1.5.0", "latest"] {
        let check = &results[tag].check;
        assert!(check.only_lacks_revoked_votes(), "{tag}");
        assert_eq!(Vec::from_iter(check.revoked_votes().unwrap().list_builders()), ["stolen"]);
    }
}

#[test]
fn latest_only_stays_on_a_release_that_it_accepts() {
    for (counted, revoked, expected) in [
        ("5 v1.5.0", "5 v1.5.0", "(MoveBack) ReplaceVote"),
        ("5 -", "5 v1.5.0", "MoveBack ReplaceVote"),
        ("5 v1.5.0-rc.1", "5 v1.5.0-rc.1", "MoveBack ReplaceVote"),
    ] {
        let found = list_remedies("quorum = 2", "latest", &new_image(&[counted], &[revoked]), add_successor);
        assert_eq!(found, expected, "{counted}");
    }
}

#[test]
fn a_withdrawn_version_gets_a_new_vote_and_loses_its_moving_tags() {
    let lines = &format!("quorum = 2\n{}", withdraw(["app"]));
    for counted in ["5 v1.5.0", "5 v1.5.0 !v1.5.0"] {
        let image = &new_image(&[counted], &["5 v1.5.0"]);
        assert_eq!(list_remedies(lines, "1.5.0", image, |_| ()), "ReplaceVote (RemoveTag)");
        assert_eq!(list_remedies(lines, "1.5", image, |_| ()), "ReplaceVote (RemoveTag)");
        assert_eq!(list_remedies(lines, "1", image, add_successor), "MoveBack NextRelease");
        assert_eq!(list_remedies(lines, "latest", image, |_| ()), "NextRelease");
    }

    let with_quorum = &new_image(&["5 v1.5.0 v1.5.0"], &["5 v1.5.0"]);
    assert_eq!(list_remedies(lines, "1", with_quorum, |_| ()), "NextRelease RemoveTag");
}

#[test]
fn each_version_of_an_image_needs_its_own_new_vote() {
    let revoked = ["5 v1.5.0-rc.1", "5 v1.5.0"];
    let with_final = &new_image(&["5 v1.5.0-rc.1", "5 v1.5.0 v1.5.0"], &revoked);
    assert_eq!(list_remedies("quorum = 2", "1.5.0-rc.1", with_final, |_| ()), "ReplaceVote (RemoveTag)");

    let with_prerelease = &new_image(&["5 v1.5.0-rc.1 v1.5.0-rc.1", "5 v1.5.0"], &revoked);
    assert_eq!(list_remedies("quorum = 2", "1.5", with_prerelease, |_| ()), "ReplaceVote (RemoveTag)");
}

#[test]
fn latest_without_a_successor_only_needs_the_new_vote() {
    let image = &new_image(&["5 v1.5.0"], &["5 v1.5.0"]);
    assert_eq!(list_remedies("quorum = 2", "latest", image, |_| ()), "ReplaceVote");
}

#[test]
fn revoked_votes_are_the_only_gap_if_the_check_of_the_tag_needs_nothing_else() {
    let withdrawn = format!("quorum = 2\n{}", withdraw(["app"]));
    let without_platform = format!("{withdrawn}\nsince = {{ 'linux/arm64' = 1 }}");

    for (lines, votes, is_only_gap) in [
        (&format!("quorum = 2\n{ANY_VERSION}"), "5 main", true),
        (&"quorum = 2".to_owned(), "5 main", false),
        (&withdrawn, "5 v1.5.0", true),
        (&without_platform, "5 v1.5.0", false),
    ] {
        let policy = sample_policy(&format!("{lines}\n{REVOKED}"), "");
        let results = judge_tags(&policy, &[("1.5.0", &new_image(&[votes], &[votes]))], &[]);
        let check = &results["1.5.0"].check;

        assert_eq!(check.only_lacks_revoked_votes(), is_only_gap, "{lines}");
        assert_eq!(
            check.revoked_votes().map(RevokedVotes::list_builders),
            Some(["stolen"].into()),
            "{lines}"
        );
    }
}

#[test]
fn a_withdrawn_release_with_an_extra_platform_lacks_more_than_revoked_votes() {
    for (optional, is_only_gap) in [("optional = ['linux/arm64']", true), ("", false)] {
        let image = SampleImage::for_two_platforms(&["5 v1.5.0 v1.5.0"]);
        let configs: Vec<_> = image.candidate.config_digests().values().map(ToString::to_string).collect();
        let mut policy = sample_policy(
            &format!("quorum = 2\n{optional}\nwithdrawn = [{{ configs = {configs:?}, reason = 'bad' }}]"),
            "",
        );
        policy.builders[0].credentials[0].revoked = Revocation::Compromised;

        let results = judge_tags(&policy, &[("1.5.0", &image)], &[]);
        assert_eq!(results["1.5.0"].check.only_lacks_revoked_votes(), is_only_gap, "{optional}");
    }
}

#[test]
fn in_a_shared_repository_revoked_votes_only_belong_to_the_tags_of_their_target() {
    let lines = "quorum = 2
        targets = ['app']
        [[image]]
        repository = 'ghcr.io/acme/app'
        platforms = ['linux/amd64']
        quorum = 2
        targets = ['cuda']
        tag = [{ name = 'latest-cuda', rule = 'newest' }]";
    let policy = sample_policy(&format!("{lines}\n{REVOKED}"), "");
    let image = &new_image(&["5 v1.5.0"], &["5 v1.5.0"])
        .change_statements(|vote| vote.build.target = Some("cuda".to_owned()));

    let results = judge_tags(&policy, &[("latest", image), ("latest-cuda", image)], &[]);
    assert!(results["latest-cuda"].check.only_lacks_revoked_votes());
    assert!(!results["latest"].check.only_lacks_revoked_votes());
}

#[test]
fn a_tag_that_was_refused_before_the_revocation_keeps_its_way_out() {
    let withdrawn = format!("quorum = 2\n{}", withdraw(["app"]));
    let branch = &new_image(&["5 main"], &["5 main"]);
    for lines in ["quorum = 2", &withdrawn] {
        assert_eq!(list_remedies(lines, "1.5.0", branch, |_| ()), "ReplaceVote RemoveTag");
    }

    let disputed = &new_image(&["5 v1.5.0"], &["5 v1.5.0", "5 !v1.5.0"]);
    assert_eq!(list_remedies("quorum = 2", "1.5.0", disputed, |_| ()), "ReplaceVote RemoveTag");
    assert_eq!(list_remedies("quorum = 2", "latest", disputed, add_successor), "MoveBack ReplaceVote");
}

#[test]
fn a_tag_that_a_log_refuses_lacks_more_than_revoked_votes() {
    let policy = sample_policy(&format!("quorum = 2\n{REVOKED}"), "");
    let image = &new_image(&["5 v1.5.0"], &["5 v1.5.0"]);
    let mut check = judge_tags(&policy, &[("1.5.0", image)], &[])["1.5.0"].check.clone();

    assert!(check.only_lacks_revoked_votes());
    check.record_refusal_by_log();
    assert!(!check.only_lacks_revoked_votes());
}

#[test]
fn a_low_sequence_is_no_obstacle_to_replacing_a_revoked_vote() {
    let image = &new_image(&["5 v1.5.0"], &["5 v1.5.0"]);
    for (line, obstacle) in [
        ("min_sequence = 6", None),
        ("since = { 'linux/arm64' = 1 }", Some(&QuorumObstacle::MissingPlatform)),
    ] {
        let policy = sample_policy(&format!("quorum = 2\n{line}\n{REVOKED}"), "");
        let results = judge_tags(&policy, &[("1.5.0", image)], &[]);

        let revoked = results["1.5.0"].check.revoked_votes().unwrap();
        assert_eq!(revoked.verdict.quorum_obstacle(), obstacle, "{line}");
    }
}
