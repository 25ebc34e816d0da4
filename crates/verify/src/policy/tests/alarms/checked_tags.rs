//! What `status` and `publish` learn from the judged tags, in addition to the alarms.

use std::collections::BTreeMap;

use super::repository::{LINES, TagResult, judge_images, withdraw};
use crate::policy::alarms::{
    CheckedRepository, CheckedTag, Excuse, FirstApprovals, TagExcuses, find_excuses, list_refused_versions,
};
use crate::policy::tests::sample_changes::WITH_PROVENANCES;
use crate::policy::tests::sample_publisher::{join, parse_tags, sample_digest, tag, version};
use crate::policy::tests::samples::{SampleImage, sample_policy};

fn policy_lines() -> String {
    format!("quorum = 2\nmin_sequence = 3\n{LINES}\n{}", withdraw(["bad"]))
}

/// A repository with one approved release, a tag for each excuse, and two alarms.
fn judge_repository() -> BTreeMap<String, TagResult> {
    let images = [
        "unvoted: 1.0.0",
        "ended: 1.2.0 = 2 v1.2.0 v1.2.0",
        "old: 1.4.0 = 4 v1.4.0",
        "good: 1.5.0 = 5 v1.5.0 v1.5.0",
        "bad: 1.6.0 1.6 = 6 v1.6.0 v1.6.0",
        "forged: 1.7.0 latest = 7 v1.7.0",
    ];
    judge_images(&policy_lines(), &images, &[], |image| image)
}

fn list_excuses(candidate_version: &str, has_unreadable_release: bool) -> TagExcuses {
    let (policy, results) = (sample_policy(&policy_lines(), ""), judge_repository());
    find_excuses(&CheckedRepository {
        rules: &[&policy.image_rules()[0]],
        tags: results.values().map(|result| &result.check).collect(),
        candidate_versions: vec![&version(candidate_version)],
        unvoted_images: [sample_digest("unvoted")].into(),
        unread_tags: Vec::new(),
        has_unreadable_release,
    })
}

#[test]
fn each_excuse_names_its_cause() {
    let expected = [
        ("1.0.0", Excuse::BeforeVotes),
        ("1.2.0", Excuse::BelowMinSequence(version("1.2.0"))),
        ("1.4.0", Excuse::BelowQuorum(version("1.4.0"))),
        ("1.6", Excuse::WithdrawnByDigest),
        ("1.6.0", Excuse::WithdrawnByDigest),
    ];
    assert_eq!(
        list_excuses("2.0.0", false).by_tag,
        expected.map(|(name, excuse)| (tag(name), excuse)).into()
    );
}

#[test]
fn a_withdrawn_line_is_not_excused_if_it_can_move_to_an_approved_candidate() {
    assert_eq!(join(list_excuses("1.6.1", false).by_tag.keys()), "1.0.0 1.2.0 1.4.0 1.6.0");
}

/// The unreadable release may be the first one with a quorum (invariant 30).
#[test]
fn a_failed_read_excuses_no_version_with_too_few_votes() {
    assert_eq!(join(list_excuses("2.0.0", true).by_tag.keys()), "1.0.0 1.2.0 1.6 1.6.0");
}

#[test]
fn a_tag_that_is_known_to_be_new_is_only_excused_by_a_withdrawal() {
    for (new_tags, excused) in
        [("1.0.0 1.2.0", "1.2.0 1.4.0 1.6 1.6.0"), ("1.4.0 1.6.0", "1.0.0 1.2.0 1.6 1.6.0")]
    {
        let mut excuses = list_excuses("2.0.0", false);
        excuses.remove_excuses_by_age(&parse_tags(new_tags));
        assert_eq!(join(excuses.by_tag.keys()), excused);
        assert_eq!(excuses.before_votes.contains(&tag("1.0.0")), excused.contains("1.0.0"));
    }
}

#[test]
fn a_tag_shows_whether_it_is_approved_withdrawn_or_old() {
    let results = judge_repository();
    let tags = || results.values().map(|result| &result.check);
    let limit = FirstApprovals::find(tags());

    assert_eq!(
        tags().filter_map(CheckedTag::find_approved_release).collect::<Vec<_>>(),
        [&(5, version("1.5.0"))]
    );
    assert_eq!(
        join(tags().filter(|tag| tag.is_withdrawn_release()).map(CheckedTag::name)),
        "1.2.0 1.6 1.6.0"
    );
    assert_eq!(
        join(tags().filter(|tag| limit.is_old_refused_tag(tag)).map(CheckedTag::name)),
        "1.0.0 1.2.0 1.4.0"
    );
    assert_eq!(list_refused_versions(tags()), ["1.0.0", "1.4.0", "1.7.0"].map(version));
}

#[test]
fn the_image_under_a_wrong_tag_is_another_release_if_it_has_a_valid_quorum() {
    for (image, is_other_release) in [
        ("app: 9.0.0 = 5 v1.5.0 v1.5.0", true),
        ("app: 9.0.0 = 5 v1.5.0", false),
        ("bad: 9.0.0 = 5 v1.5.0 v1.5.0", false),
        ("app: 9.0.0 = 5 v9.0.0 v9.0.0", false),
        ("app: 9.0.0 = 5 v9.0.0 v9.0.0 !v9.0.0", false),
    ] {
        let results = judge_images(&policy_lines(), &[image], &[], |image| image);
        let found = results["9.0.0"].check.find_image_of_other_release();
        assert_eq!(found, is_other_release.then(|| sample_digest("app")), "{image}");
    }
}

/// Under a rule with `*`, a release passes with the name of another version (invariant 32).
#[test]
fn the_votes_for_a_misnamed_release_set_the_limit() {
    let lines = format!("quorum = 2\n{WITH_PROVENANCES}\ntag = [{{ name = '1.*', rule = 'immutable' }}]");
    let images = ["first: 1.9.8 = 5 v1.5.0 v1.5.0", "backport: 1.9.9 = 6 v1.0.1 v1.0.1"];
    let are_old = |change: fn(SampleImage) -> SampleImage| {
        let results = judge_images(&lines, &images, &[], change);
        let limit = FirstApprovals::find(results.values().map(|result| &result.check));
        ["1.2.0", "1.6.0"].map(|text| limit.is_older_than_quorum(&version(text)))
    };

    assert_eq!(are_old(|image| image), [true, false]);
    // Beside a provenance, one builder states the sequence, so the lowest version is the limit.
    assert_eq!(are_old(|image| image.with_provenances_of("garnix")), [false, false]);
}

#[test]
fn a_misnamed_release_sets_the_limit_although_a_withdrawn_commit_fits_its_name() {
    let lines = "quorum = 2\nmin_sequence = 3\ntag = [{ name = '1.*', rule = 'forward' }]";
    let results = judge_images(lines, &["app: 1.2 = 2 v1.2.0 v1.2.0, 5 v1.5.0 v1.5.0"], &[], |image| image);

    let limit = FirstApprovals::find([&results["1.2"].check]);
    assert_eq!(["1.4.0", "1.6.0"].map(|text| limit.protects(&version(text))), [false, true]);
}
