//! Which tag is the candidate of a version.

use super::samples::{SampleImage, sample_policy};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::candidate_search::CandidateSearch;

/// The candidates of 1.5.2, if an image with these commits has these tags.
fn find_candidates(commits: &[&str], tags: &[&str]) -> Vec<String> {
    let policy = sample_policy("quorum = 2", "");
    let image = SampleImage::new("image", commits);
    let version = &ReleaseVersion::parse("1.5.2").unwrap();
    let search = CandidateSearch { policy: &policy, repository: image.candidate.repository(), version };

    let tags = tags.iter().map(|tag| tag.parse().unwrap()).filter(|tag| search.may_name(tag)).collect();
    search.list_candidates(&tags, &image.evidence).iter().map(|found| found.tag.to_string()).collect()
}

#[test]
fn a_candidate_is_named_after_the_version_or_the_voted_commit() {
    assert_eq!(find_candidates(&["1 v1.5.2"], &["git-v1.5.2", "git-v1.5.2-amd64"]), ["git-v1.5.2"]);
    assert_eq!(find_candidates(&["a v1.5.2"], &["git-aaaaaaa"]), ["git-aaaaaaa"]);
    assert_eq!(find_candidates(&["a v1.5.2", "b v1.5.3"], &["git-bbbbbbb", "git-v1.5.3"]), [""; 0]);
}

#[test]
fn a_name_without_a_vote_for_the_version_is_no_candidate() {
    assert_eq!(find_candidates(&["1 main main"], &["git-v1.5.2"]), [""; 0]);
    assert_eq!(find_candidates(&["1 v1.5.2-rc.1"], &["git-v1.5.2"]), [""; 0]);
}

#[test]
fn two_commits_with_the_version_are_two_candidates() {
    let found = find_candidates(&["a v1.5.2", "b - v1.5.2"], &["git-aaaaaaa", "git-bbbbbbb"]);
    assert_eq!(found, ["git-aaaaaaa", "git-bbbbbbb"]);
}
