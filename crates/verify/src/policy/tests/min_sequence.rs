//! What `min_sequence` means for the position of an image under a tag (invariant 17).

use quorate_types::reason::Reason;

use super::samples::{SampleImage, sample_policy, withdraw_by_commit};
use crate::policy::{ReleaseExpectations, Verdict};

const FROM_3: &str = "quorum = 2\nmin_sequence = 3";

fn judge_position(lines: &str, commits: &[&str]) -> Verdict {
    let expected = ReleaseExpectations::for_tagged_release(&"latest".parse().unwrap());
    SampleImage::new("app", commits).verdict(&sample_policy(lines, ""), &expected)
}

#[test]
fn only_the_verdict_on_a_position_takes_an_old_release_for_withdrawn() {
    let commits = ["2 main main"];
    assert_eq!(judge_position(FROM_3, &commits).refusals[0].reason, Reason::Withdrawn);

    let check = SampleImage::new("app", &commits)
        .verdict(&sample_policy(FROM_3, ""), &ReleaseExpectations::default());
    assert_eq!(check.outcome.as_str(), "short");
}

#[test]
fn an_ended_release_gives_its_image_no_position() {
    let commits = ["2 v2.0.0 v2.0.0", "3 v1.8.0 v1.8.0"];
    for (lines, version) in [("quorum = 2", "2.0.0"), (FROM_3, "1.8.0")] {
        let verdict = judge_position(lines, &commits);
        assert_eq!(verdict.approval().unwrap().version().unwrap().to_string(), version);
    }
}

#[test]
fn one_vote_for_a_withdrawn_commit_does_not_put_the_end_of_a_release_in_doubt() {
    for (commits, is_disputed) in [
        (["3 main main", "f main"], true),
        (["2 main main", "f main"], false),
        (["3 main main", "f main main"], false),
        (["3 main main", "e main"], false),
    ] {
        let verdict = judge_position(&format!("{FROM_3}\n{}", withdraw_by_commit('f')), &commits);
        assert_eq!(verdict.is_withdrawal_disputed, is_disputed, "{commits:?}");
    }
}
