//! Which statements satisfy `hear_all`.

use super::sample_changes::waive;
use super::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::ReleaseExpectations;

const RETIRED: &str = ", until = 2020-01-01T00:00:00Z";
const VALID: &str = ", until = 2100-01-01T00:00:00Z";

/// The outcome if three builders agree, and the key of the fourth has this period.
fn judge(fourth: SampleImage, period: &str, waiver: &str) -> &'static str {
    let builder = format!("name = 'fourth'\noperator = 'fourth'\nkeys = [{{ key = 'fourth.pub'{period} }}]");
    let policy = sample_policy(&format!("quorum = 2\nhear_all = true\n{waiver}\n[[builder]]\n{builder}"), "");
    let image = SampleImage::new("app", &["a main main main"]).with_statements_of(fourth);
    image.verdict(&policy, &ReleaseExpectations::default()).outcome.as_str()
}

#[test]
fn a_vote_is_only_heard_if_it_is_known_to_be_from_the_period_of_its_key() {
    let now = &[sample_time()][..];
    for (times, period, expected) in [
        (now, VALID, "met"),
        (now, RETIRED, "short"),
        (&[], "", "met"),
        (&[], VALID, "short"),
        (&[], ", from = 2020-01-01T00:00:00Z", "short"),
    ] {
        let vote = SampleImage::new("app", &["a main"]).signed_by("fourth", times);
        assert_eq!(judge(vote, period, ""), expected, "{times:?}{period}");
    }
}

#[test]
fn a_retired_key_still_dissents_but_is_not_heard_through_a_waiver() {
    let dissent = || SampleImage::new("app", &["a !main"]).signed_by("fourth", &[sample_time()]);
    let waiver = &waive(&dissent().evidence.attestations[0]);

    assert_eq!(judge(dissent(), RETIRED, ""), "dissent");
    assert_eq!(judge(dissent(), RETIRED, waiver), "short");
    assert_eq!(judge(dissent(), VALID, waiver), "met");
}
