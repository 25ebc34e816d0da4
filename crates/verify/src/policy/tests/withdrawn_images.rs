//! Which images a withdrawal takes out of the alarms of `status` and `rebuild`.

use quorate_types::oci::Digest;

use super::samples::{SampleImage, sample_policy};
use super::vectors::sample_commit;
use crate::policy::Policy;
use crate::policy::decision::withdrawn_images::{
    ReleaseImages, SafeWithdrawal, find_platform_withdrawal, is_withdrawn_by_digest,
};

fn withdraw(digests: impl IntoIterator<Item = Digest>, lines: &str) -> Policy {
    let configs: Vec<_> = digests.into_iter().map(|digest| digest.to_string()).collect();
    let commit = sample_commit('a');
    let entry = format!("withdrawn = [{{ configs = {configs:?}, commit = '{commit}', reason = 'bad' }}]");
    sample_policy(&format!("quorum = 2\n{lines}\n{entry}"), "")
}

#[test]
fn only_listed_digests_count() {
    let image = SampleImage::for_two_platforms(&["a v1.0.0 v1.0.0"]);
    let manifests: Vec<_> = image.candidate.manifest_descriptors().iter().map(|child| child.digest).collect();
    let configs: Vec<_> =
        manifests.iter().map(|manifest| image.candidate.config_digests()[manifest]).collect();

    for (listed, platforms, is_whole_index) in [
        (configs.clone(), [true, true], true),
        (vec![configs[0]], [true, false], false),
        (manifests, [false, false], false),
        (vec![image.candidate.digest()], [false, false], true),
    ] {
        let policy = withdraw(listed, "optional = ['linux/arm64']");
        let find =
            |system: &str| find_platform_withdrawal(&policy, &image.candidate, system.parse().unwrap());
        assert_eq!(["x86_64-linux", "aarch64-linux"].map(|system| find(system).is_some()), platforms);
        assert_eq!(is_withdrawn_by_digest(&policy, &image.candidate), is_whole_index);
    }

    assert!(!is_withdrawn_by_digest(&withdraw(configs, ""), &image.with_deleted_images(1).candidate));
}

#[test]
fn a_safe_withdrawal_lists_nothing_of_an_approved_release() {
    let list_images = |image: SampleImage| ReleaseImages::from_candidate(&image.candidate);
    let both = SampleImage::for_two_platforms(&[]);
    let only_index = Some(SafeWithdrawal::Index(both.candidate.digest()));
    let both = list_images(both);
    let unrelated = list_images(SampleImage::new("other", &[""; 0]));

    for (approved, expected) in [
        (unrelated.clone(), Some(SafeWithdrawal::Images)),
        (list_images(SampleImage::new("app", &[""; 0])), only_index),
        // Another manifest with the same configuration.
        (list_images(SampleImage::from_push("app", 2, None, &[""; 0])), only_index),
        (both.clone(), None),
    ] {
        assert_eq!(both.find_safe_withdrawal([&approved, &unrelated]), expected);
    }
}
