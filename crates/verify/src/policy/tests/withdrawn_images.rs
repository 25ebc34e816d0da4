//! Which images and versions a withdrawal takes out of the alarms of `status` and `rebuild`.

use quorate_types::oci::Digest;

use super::sample_changes::WITH_PROVENANCES;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_commit;
use crate::policy::Policy;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::withdrawn_images::{WithdrawnIndex, find_platform_withdrawal};

fn withdraw(digests: impl IntoIterator<Item = Digest>, lines: &str) -> Policy {
    let configs: Vec<_> = digests.into_iter().map(|digest| digest.to_string()).collect();
    let commit = sample_commit('a');
    let entry = format!("withdrawn = [{{ configs = {configs:?}, commit = '{commit}', reason = 'bad' }}]");
    sample_policy(&format!("quorum = 2\n{lines}\n{entry}"), "")
}

fn find_index(policy: &Policy, image: &SampleImage) -> Option<WithdrawnIndex> {
    WithdrawnIndex::find(policy, &image.candidate, &image.evidence, sample_time())
}

fn withdraw_index(image: &SampleImage, lines: &str) -> WithdrawnIndex {
    find_index(&withdraw(image.candidate.config_digests().into_values(), lines), image).unwrap()
}

fn list_versions(index: &WithdrawnIndex, others: &[&WithdrawnIndex], valid: &[&str]) -> String {
    let valid: Vec<_> = valid.iter().map(|version| ReleaseVersion::parse(version).unwrap()).collect();
    index.list_versions(others, &valid).iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[test]
fn only_listed_configurations_count() {
    let image = SampleImage::for_two_platforms(&["a v1.0.0 v1.0.0"]);
    let manifests: Vec<_> = image.candidate.manifest_descriptors().iter().map(|child| child.digest).collect();
    let configs: Vec<_> =
        manifests.iter().map(|manifest| image.candidate.config_digests()[manifest]).collect();

    for (listed, platforms, is_whole_index) in [
        (configs.clone(), [true, true], true),
        (vec![configs[0]], [true, false], false),
        (manifests, [false, false], false),
        (vec![image.candidate.digest()], [false, false], false),
    ] {
        let policy = withdraw(listed, "optional = ['linux/arm64']");
        let find =
            |system: &str| find_platform_withdrawal(&policy, &image.candidate, system.parse().unwrap());
        assert_eq!(["x86_64-linux", "aarch64-linux"].map(|system| find(system).is_some()), platforms);
        assert_eq!(find_index(&policy, &image).is_some(), is_whole_index);
    }

    assert!(find_index(&withdraw(configs, ""), &image.with_deleted_images(1)).is_none());
}

#[test]
fn a_version_that_fewer_operators_state_does_not_count() {
    for (commits, valid, expected) in [
        (&["1 v1.0.0 v1.0.0", "1 v9.0.0"][..], &[][..], "1.0.0"),
        (&["1 v1.0.0 v1.0.0", "2 v9.0.0 !v9.0.0"], &[], "1.0.0"),
        (&["1 main main", "1 v9.0.0"], &[], ""),
        (&["1 v1.0.0 v1.0.0 v1.0.0", "2 v1.1.0 v1.1.0"], &[], "1.0.0 1.1.0"),
        (&["1 v1.0.0", "2 v1.1.0"], &[], "1.0.0 1.1.0"),
        (&["1 v1.0.0", "2 v1.1.0"], &["1.1.0"], "1.0.0"),
        (&["1 v1.0.0 v1.0.0"], &["1.0.0"], "1.0.0"),
    ] {
        let index = withdraw_index(&SampleImage::new("app", commits), "");
        assert_eq!(list_versions(&index, &[], valid), expected, "{commits:?}");
    }
}

#[test]
fn a_version_needs_counted_votes_on_each_platform() {
    let votes = || SampleImage::new("app", &["1 v1.0.0 v1.0.0", "2 v9.0.0"]);
    let with_provenances = withdraw_index(&votes().with_provenances_of("github"), WITH_PROVENANCES);
    assert_eq!(list_versions(&with_provenances, &[], &[]), "1.0.0");
    assert_eq!(list_versions(&withdraw_index(&votes(), "refs = ['refs/tags/v9*']"), &[], &[]), "9.0.0");

    let on_one_platform = SampleImage::for_two_platforms(&["3 v1.1.0"]).with_statements_of(votes());
    assert_eq!(list_versions(&withdraw_index(&on_one_platform, ""), &[], &[]), "1.1.0");
}

#[test]
fn a_copy_of_the_images_is_compared_with_the_original() {
    let index = |name, commit| withdraw_index(&SampleImage::new(name, &[commit]), "");
    let copy = index("app", "2 v9.0.0");
    assert_eq!(list_versions(&copy, &[&index("app", "1 v1.0.0 v1.0.0")], &[]), "");
    assert_eq!(list_versions(&copy, &[&index("other", "1 v1.0.0 v1.0.0")], &[]), "9.0.0");
}
