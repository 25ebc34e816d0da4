//! Which entry a release log needs to protect a moving tag.

use super::{log_of, record};
use crate::policy::ReleaseExpectations;
use crate::policy::tests::samples::{SampleImage, SampleLog};
use crate::release_log::check::ReleaseLogQuery;
use crate::release_log::protection::TagProtection;

const LATEST: &str = "{ name = 'latest', rule = 'newest' }";
const EDGE: &str = "{ name = 'edge', rule = 'forward', refs = ['main', 'next'] }";
const V142: &str = "2 v1.4.2 v1.4.2";
const MAIN: &str = "2 main main";

/// The git ref of the entry that `tag` needs for the image `app`, if the log has these images and commits.
fn find_needed_ref(rules: &[&str], tag: &str, commits: &[&str], logged: &[(&str, &str)]) -> String {
    let policy = SampleLog::new("owner").policy(&format!("tag = [{}]", rules.join(", ")));
    let log = log_of(logged.iter().map(|(image, commit)| record(&policy, image, commit)));
    let verdict = SampleImage::new("app", commits).verdict(&policy, &ReleaseExpectations::default());

    let query = ReleaseLogQuery::new(&policy, &policy.release_logs()[0], &verdict);
    match &query.find_tag_protection(&log, &tag.parse().unwrap()) {
        None => "not for this tag",
        Some(TagProtection::Logged) => "logged",
        Some(TagProtection::NoFittingRef) => "no fitting ref",
        Some(TagProtection::NeedsEntry(entry)) => entry.git_ref().unwrap(),
    }
    .to_owned()
}

#[test]
fn only_an_entry_of_the_image_with_at_least_its_position_protects_a_tag() {
    for (commit, logged, expected) in [
        (V142, ("app", V142), "logged"),
        (V142, ("app", "3 v1.5.0 v1.5.0"), "logged"),
        (V142, ("other", "3 v1.5.0 v1.5.0"), "refs/tags/v1.4.2"),
        (V142, ("app", MAIN), "refs/tags/v1.4.2"),
        (V142, ("app", "2 v1.5 v1.5"), "logged"),
        ("2 v1.5 v1.5", ("app", "2 v1.4 v1.4"), "refs/tags/v1.5"),
    ] {
        assert_eq!(
            find_needed_ref(&[LATEST], "latest", &[commit], &[logged]),
            expected,
            "{commit}, {logged:?}"
        );
    }
}

#[test]
fn a_tag_that_follows_a_branch_needs_an_entry_for_that_branch() {
    for (commits, logged, expected) in [
        (&[V142, MAIN][..], V142, "refs/heads/main"),
        (&[V142, MAIN], MAIN, "logged"),
        (&[V142], V142, "not for this tag"),
    ] {
        assert_eq!(
            find_needed_ref(&[LATEST, EDGE], "edge", commits, &[("app", logged)]),
            expected,
            "{commits:?}"
        );
    }
}

#[test]
fn the_ref_of_one_builder_is_not_logged_if_another_moving_tag_would_have_to_follow_it() {
    let stable = "{ name = 'stable', rule = 'forward', refs = ['main'] }";
    let beta = "{ name = 'beta', rule = 'forward', refs = ['next'] }";
    let immutable = "{ name = 'v*', rule = 'immutable', refs = ['main'] }";

    for (rules, expected) in [
        (&[EDGE][..], "refs/heads/main"),
        (&[EDGE, immutable], "refs/heads/main"),
        (&[EDGE, stable], "refs/heads/next"),
        (&[EDGE, stable, beta], "no fitting ref"),
    ] {
        assert_eq!(find_needed_ref(rules, "edge", &["2 main next"], &[]), expected, "{rules:?}");
    }
}

#[test]
fn the_branch_of_a_prerelease_is_not_logged_if_it_would_outdate_latest() {
    let commits = ["2 v2.0.0-rc.1 v2.0.0-rc.1", MAIN];
    for (under_latest, expected) in
        [("1 main main", "no fitting ref"), (MAIN, "refs/heads/main"), ("1 v1.0.0 v1.0.0", "refs/heads/main")]
    {
        let needed = find_needed_ref(&[LATEST, EDGE], "edge", &commits, &[("old", under_latest)]);
        assert_eq!(needed, expected, "{under_latest}");
    }
}

#[test]
fn an_entry_prefers_a_ref_of_the_quorum_and_never_states_the_version_of_one_builder() {
    let image = SampleImage::new("app", &["2 release release develop", "2 main v9.0.0"]);
    let verdict = image.verdict(&SampleLog::new("owner").policy(""), &ReleaseExpectations::default());
    let refs: Vec<&str> = verdict.approval().unwrap().counted_refs().collect();
    assert_eq!(refs, ["refs/heads/release", "refs/heads/main", "refs/heads/develop"]);
}

#[test]
fn a_record_takes_another_git_ref_if_it_fits() {
    let policy = SampleLog::new("owner").policy("");
    let release = record(&policy, "app", V142);
    assert_eq!(release.with_git_ref("refs/heads/main"), Some(record(&policy, "app", MAIN)));
    assert_eq!(release.with_git_ref(&"a".repeat(65_500)), None);
}
