//! When the version of a git tag belongs to an earlier commit.

use super::samples::{SampleImage, sample_policy, sample_time, withdraw_by_commit};
use super::vectors::sample_commit;
use crate::policy::moved_git_tag::{ImageUnderTag, find_released_commit};

#[test]
fn a_version_is_only_taken_by_an_approved_or_withdrawn_release_under_its_immutable_tag() {
    const RELEASE: &str = "1 v1.4.2 v1.4.2";
    let withdrawn = withdraw_by_commit('1');

    for (lines, tag, commits, is_taken) in [
        ("", "1.4.2", &[RELEASE][..], true),
        ("", "1.4.2", &[RELEASE, "2 main"], true),
        (&withdrawn, "1.4.2", &[RELEASE], true),
        ("", "1.4.2", &["1 v1.4.2"], false),
        ("", "1.4.2", &["1 main main"], false),
        ("", "1.4.2", &[RELEASE, "2 v1.4.2"], false),
        ("", "1.4.2", &["2 v1.4.2 v1.4.2"], false),
        ("", "git-v1.4.2", &[RELEASE], false),
        ("", "1.4.2-alpine", &[RELEASE], false),
        ("tag = [{ name = '1.*', rule = 'forward' }]", "1.4.2", &[RELEASE], false),
    ] {
        let policy = sample_policy(&format!("quorum = 2\n{lines}"), "");
        let SampleImage { candidate, evidence } = &SampleImage::new("app", commits);
        let image = ImageUnderTag { tag: &tag.parse().unwrap(), candidate, evidence };

        let released =
            find_released_commit(&policy, image, "refs/tags/v1.4.2", &sample_commit('2'), sample_time());
        assert_eq!(released, is_taken.then(|| sample_commit('1')), "{lines}: {tag} of {commits:?}");
    }
}
