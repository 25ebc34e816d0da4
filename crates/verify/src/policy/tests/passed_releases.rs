//! Which releases a tag passes over in a rollback.

use quorate_types::oci::{Digest, Tag};

use super::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::plan::rollback_mark::is_passed_over;
use crate::policy::{ReleaseExpectations, VerdictPurpose};

const RELEASES: [&str; 5] =
    ["1 v1.4.2 v1.4.2", "2 v1.4.3 v1.4.3", "3 v1.5.0 v1.5.0", "4 v1.5.1 v1.5.1", "5 v1.6.0 v1.6.0"];

#[test]
fn a_tag_passes_over_the_releases_between_its_target_and_the_release_that_it_leaves() {
    let policy = sample_policy("quorum = 2", "");
    let latest: Tag = "latest".parse().unwrap();
    let expected = ReleaseExpectations { purpose: VerdictPurpose::Promote(Vec::new()), ..Default::default() };
    let images = RELEASES.map(|commit| SampleImage::new(commit, &[commit]));
    let approvals =
        images.each_ref().map(|image| image.verdict(&policy, &expected).approval().unwrap().clone());
    let list_passed = |left: &CurrentTagTarget| {
        approvals.each_ref().map(|release| is_passed_over(release, &latest, left, &approvals[1]))
    };

    let SampleImage { candidate, evidence } = &images[3];
    let left = CurrentTagTarget::judge_tagged_image(&policy, candidate, evidence, sample_time(), &latest).0;
    assert_eq!(list_passed(&left), [false, false, true, true, false]);

    let withdrawn = CurrentTagTarget::Withdrawn { digest: Digest::of(b"withdrawn") };
    assert_eq!(list_passed(&withdrawn), [false, false, true, true, true]);
}
