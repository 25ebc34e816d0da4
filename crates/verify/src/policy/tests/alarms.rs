//! Which refused tags `status` excuses (invariant 50).

mod checked_tags;
mod generated;
mod remedies;
mod repository;
mod revoked_votes;

use jiff::SignedDuration;
use quorate_types::oci::Digest;

use self::repository::{LINES, judge_images, judge_tags, withdraw};
use super::sample_changes::WITH_PROVENANCES;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::{SamplePlatformImage, sample_commit};
use crate::attestation::Attestation;
use crate::policy::alarms::{find_highest_old_version, find_voted_spelling};
use crate::policy::model::tag_role::restore_capitals;
use crate::policy::model::version::ReleaseVersion;

/// The tags with an alarm. The images are written as for [`judge_images`].
fn list_alarms(lines: &str, images: &[&str]) -> String {
    list_alarms_with(lines, images, &[], |image| image)
}

fn list_alarms_with(
    lines: &str,
    images: &[&str],
    unread: &[&str],
    change: fn(SampleImage) -> SampleImage,
) -> String {
    let results = judge_images(&format!("quorum = 2\n{lines}"), images, unread, change);
    let alarms = results.into_iter().filter(|(_, tag)| tag.verdict.approval().is_none() && !tag.is_excused);
    alarms.map(|(name, _)| name).collect::<Vec<_>>().join(" ")
}

const APPROVED: &str = "good: 1.5.0 = 5 v1.5.0 v1.5.0";

#[test]
fn a_withdrawn_version_is_excused_if_a_quorum_states_it() {
    let lines = &format!("{LINES}\n{}", withdraw(["bad"]));
    for (withdrawn, expected) in [
        ("bad: 2.0.0 2.0 2 = 6 v2.0.0 v2.0.0", ""),
        ("bad: 2.0.0 = 6 v2.0.0 v2.0.0 !v2.0.0", ""),
        ("bad: 1.6.0 1.6 1 latest = 6 v1.6.0 v1.6.0", "1 latest"),
        ("bad: 2.0.0 2.0 2 = 6 v2.0.0", "2 2.0 2.0.0"),
        ("bad: 2.0.0 = 6 v2.0.0 !v2.0.0", "2.0.0"),
        ("bad: 1.6.0 9.0.0 = 6 v1.6.0 v1.6.0, 7 v9.0.0", "9.0.0"),
        ("bad: 9.0.0 = 6 main main, 6 v9.0.0", "9.0.0"),
        ("bad: 2.0.0", "2.0.0"),
    ] {
        assert_eq!(list_alarms(lines, &[APPROVED, withdrawn]), expected, "{withdrawn}");
    }
}

#[test]
fn only_valid_votes_state_a_withdrawn_version() {
    let images = &["bad: 2.0.0 = 6 v2.0.0 v2.0.0"];
    let withdrawn = withdraw(["bad"]);
    assert_eq!(list_alarms(&format!("{withdrawn}\nrefs = ['refs/tags/v9*']"), images), "2.0.0");

    let with_provenance = |image: SampleImage| image.with_provenances_of("github");
    assert_eq!(
        list_alarms_with(&format!("{withdrawn}\n{WITH_PROVENANCES}"), images, &[], with_provenance),
        ""
    );
    assert_eq!(list_alarms_with(&withdrawn, images, &[], with_provenance), "2.0.0");

    let on_one_platform = |image| SampleImage::for_two_platforms(&["6 v2.0.0"]).with_statements_of(image);
    let lines = "min_sequence = 9\noptional = ['linux/arm64']";
    assert_eq!(list_alarms_with(lines, &["app: 2.0.0 = 6 v2.0.0 v2.0.0"], &[], on_one_platform), "2.0.0");
    assert_eq!(list_alarms(lines, &["app: 2.0.0 = 6 v2.0.0 v2.0.0"]), "");
}

#[test]
fn a_withdrawn_release_excuses_no_tag_of_another_variant() {
    let rules = "tag = [{ name = '{version}', rule = 'immutable', targets = ['plain'] }, \
                 { name = '{version}-cuda', rule = 'immutable', targets = ['cuda'] }]";
    let lines = format!("targets = ['plain', 'cuda']\n{rules}\n{}", withdraw(["bad"]));
    let as_plain = |image: SampleImage| {
        image.change_statements(|statement| statement.build.target = Some("plain".to_owned()))
    };
    assert_eq!(
        list_alarms_with(&lines, &["bad: 2.0.0 2.0.0-cuda = 6 v2.0.0 v2.0.0"], &[], as_plain),
        "2.0.0-cuda"
    );
}

#[test]
fn min_sequence_withdraws_on_purpose() {
    let lines = &format!("{LINES}\nmin_sequence = 5");
    for (old, expected) in [
        ("old: 2.1.0 2.1 2 = 4 v2.1.0 v2.1.0", ""),
        ("old: 1.4.0 1.4 1 latest = 4 v1.4.0 v1.4.0", "1 latest"),
        ("old: 2.1.0 = 4 v2.1.0", "2.1.0"),
        ("old: 2.1.0 = 4 v2.1.0, 6 - v2.1.0", "2.1.0"),
        ("old: 1.4.0 1.4 = 4 v1.4.0", ""),
        ("old: 1.4.0 = 4 main main", ""),
        ("old: 1.3.0 = 4 v1.4.0", "1.3.0"),
    ] {
        assert_eq!(list_alarms(lines, &[APPROVED, old]), expected, "{old}");
    }
}

#[test]
fn a_withdrawn_line_keeps_its_alarm_if_an_unread_version_may_be_valid() {
    let images = &[APPROVED, "bad: 1.4.2 1.4 = 4 v1.4.2 v1.4.2"];
    for (withdrawal, unread, expected) in [
        (withdraw(["bad"]), "1.4.1", "1.4"),
        (withdraw(["bad"]), "1.3.1", ""),
        ("min_sequence = 5".to_owned(), "1.4.1", ""),
        ("min_sequence = 5".to_owned(), "1.4.3", "1.4"),
    ] {
        let alarms = list_alarms_with(&format!("{LINES}\n{withdrawal}"), images, &[unread], |image| image);
        assert_eq!(alarms, expected, "{withdrawal}, {unread}");
    }
}

#[test]
fn a_version_below_the_earliest_approved_one_is_excused_whether_it_is_withdrawn_or_not() {
    for withdrawal in [String::new(), withdraw(["old"])] {
        for (old, expected) in [
            ("old: 1.4.0 1.4 = 4 v1.4.0", ""),
            ("old: 1.4.0 1.4", ""),
            ("old: 1.4.0 = 6 v1.4.0", "1.4.0"),
            ("old: 1.6.0 = 4 v1.6.0", "1.6.0"),
            ("old: 1.4.0 latest", "1.4.0 latest"),
        ] {
            assert_eq!(list_alarms(&format!("{LINES}\n{withdrawal}"), &[APPROVED, old]), expected, "{old}");
        }
    }
}

#[test]
fn an_old_version_is_excused_if_its_image_only_has_votes_for_a_later_one() {
    for (images, expected) in [
        (&["app: 1.4.1 1.4.2 = 5 v1.4.2 v1.4.2"][..], ""),
        (&["app: 1.3.0 1.3 1.4.2 = 5 v1.4.2 v1.4.2"], ""),
        (&["app: 1.4.1 = 5 v1.4.2"], ""),
        (&["old: 1.4.1 = 6 v1.6.0 v1.6.0", APPROVED], ""),
        (&["new: 1.5.1 1.6.0 = 6 v1.6.0 v1.6.0", APPROVED], "1.5.1"),
        (&["new: 1.5 1.6.0 = 6 v1.6.0 v1.6.0", APPROVED], "1.5"),
        (&["old: 1.4.1 = 4 v1.4.0", APPROVED], "1.4.1"),
        (&["old: 1.3.9 1.4.0 = 4 v1.4.0", APPROVED], "1.3.9"),
        (&["old: 1.4.1 = 6 main main", APPROVED], "1.4.1"),
        (&["old: 1.4.1 = 6 v1.6.0 v1.6.0 !v1.6.0", APPROVED], "1.4.1"),
    ] {
        assert_eq!(list_alarms(LINES, images), expected, "{images:?}");
    }
}

#[test]
fn a_vote_for_a_withdrawn_commit_hides_no_dissent() {
    let config = SamplePlatformImage::new("other", 1, "linux/amd64").config_digest();
    let lines = format!(
        "withdrawn = [{{ configs = ['{config}'], commit = '{}', reason = 'bad' }}]",
        sample_commit('4')
    );
    assert_eq!(list_alarms(&lines, &[APPROVED, "old: 1.4.0 = 4 v1.4.0"]), "");
    assert_eq!(list_alarms(&lines, &[APPROVED, "old: 1.4.0 = 4 v1.4.0 !v1.4.0"]), "1.4.0");
    assert_eq!(list_alarms(&lines, &[APPROVED, "old: 1.6.0 = 4 v1.6.0 v1.6.0"]), "1.6.0");
}

#[test]
fn one_vote_makes_no_version_look_old() {
    let decoy = "decoy: 0.0.1 = 1 v0.0.1, 1 v99.0.0";
    assert_eq!(list_alarms(LINES, &[APPROVED, decoy, "new: 2.0.0"]), "2.0.0");
    assert_eq!(list_alarms("", &[APPROVED, decoy, "new: 1.5.0-alpine"]), "1.5.0-alpine");
    assert_eq!(list_alarms(LINES, &[decoy, "new: 2.0.0"]), "0.0.1");
}

#[test]
fn dates_and_other_versions_have_their_own_limits() {
    let date = "date: 2026.03.16 = 3 v2026.03.16 v2026.03.16";
    for (old, with_both, with_date) in [
        ("old: 9.0.0 = 1 v9.0.0", "9.0.0", ""),
        ("old: 9.0.0", "9.0.0", ""),
        ("old: 1.4.0 = 1 v1.4.0", "", ""),
        ("old: 2026.01.05 = 1 v2026.01.05", "", ""),
        ("old: 2026.04.01 = 1 v2026.04.01", "2026.04.01", "2026.04.01"),
    ] {
        assert_eq!(list_alarms(LINES, &[date, APPROVED, old]), with_both, "{old}");
        assert_eq!(list_alarms(LINES, &[date, old]), with_date, "{old}");
    }
}

#[test]
fn a_build_number_is_excused_unless_a_quorum_releases_build_numbers() {
    assert_eq!(list_alarms("", &[APPROVED, "job: 812", "nightly: 2026-01-05"]), "");

    let images = ["good: 57 = 5 v57 v57", "decoy: 0.0.1 = 1 v0.0.1", "new: 99"];
    assert_eq!(list_alarms("git_tags = 'v{version}'", &images), "99");
}

#[test]
fn a_run_number_is_only_the_limit_for_other_runs() {
    let lines = &LINES.replace(']', ", { name = 'main-*', rule = 'immutable', refs = ['main'] }]");
    for tag in ["main-1", "main-306a967-1", "main-1-alpine", "main-1-2"] {
        let run = &format!("run: {tag} = 6 main main");
        let images = [APPROVED, run, "a: 1.0.1", "b: 1.4.0 = 4 v1.4.0", "c: 1.6.0"];
        assert_eq!(list_alarms(lines, &images), "1.6.0", "{tag}");
        assert_eq!(list_alarms(lines, &[run, "old: 1.3.0 1.3 1"]), "", "{tag}");
    }

    let runs = ["before: main-3", "first: main-5 = 5 main main", "forged: main-7"];
    assert_eq!(list_alarms(lines, &runs), "main-7");
}

#[test]
fn a_number_in_a_moving_tag_is_no_build_number() {
    assert_eq!(list_alarms(LINES, &[APPROVED, "a: latest-cuda12", "b: 1", "c: 812"]), "1 latest-cuda12");
}

#[test]
fn a_line_is_not_excused_by_a_lower_prerelease() {
    let images = ["good: 1.5.0-rc.1 = 5 v1.5.0-rc.1 v1.5.0-rc.1", "beta: 1.5.0-beta.1 1.5 = 1 v1.5.0-beta.1"];
    for lines in ["", LINES] {
        assert_eq!(list_alarms(lines, &images), "1.5");
    }
}

#[test]
fn only_a_quorum_raises_the_earliest_approved_version() {
    let forged = "forged: 2.0.0 = 1 v2.0.0";
    let any_version = "tag = [{ name = '*.*.*', rule = 'immutable' }]";
    assert_eq!(list_alarms(any_version, &[APPROVED, "branch: 99.0.0 = 2 main main", forged]), "2.0.0");
    assert_eq!(list_alarms(any_version, &["branch: 3.0.0 = 2 main main", forged]), "");

    // Beside a provenance, one builder states the sequence.
    let images = [APPROVED, "new: 3.0.0 = 2 v3.0.0 v3.0.0", forged];
    let with_provenance = |image: SampleImage| image.with_provenances_of("garnix");
    assert_eq!(list_alarms_with(WITH_PROVENANCES, &images, &[], with_provenance), "2.0.0");
}

#[test]
fn a_version_looks_old_until_a_lower_one_is_the_earliest_release() {
    let policy = sample_policy("quorum = 2", "");
    let refused = ["1.1.0", "1.2.0"].map(|version| ReleaseVersion::parse(version).unwrap());
    let releases = [(5, "1.5.0"), (6, "1.0.1"), (3, "1.1.1"), (1, "1.0.0")].map(|(sequence, version)| {
        (version, SampleImage::new(version, &[&format!("{sequence} v{version} v{version}")]))
    });

    for (read, expected) in
        [Some("1.2.0"), Some("1.2.0"), Some("1.2.0"), Some("1.1.0"), None].into_iter().enumerate()
    {
        let images: Vec<_> = releases.iter().take(read).map(|(tag, image)| (*tag, image)).collect();
        let results = judge_tags(&policy, &images, &[]);
        let found = find_highest_old_version(results.values().map(|tag| &tag.check), &refused);
        assert_eq!(found.map(ToString::to_string).as_deref(), expected, "{read} releases");
    }
}

#[test]
fn a_backport_protects_the_later_versions_of_its_own_line() {
    let releases = ["first: 2.0.0 = 5 v2.0.0 v2.0.0", "fix: 1.9.1 = 6 v1.9.1 v1.9.1"];
    let old = ["a: 1.9.0 = 1 v1.9.0", "b: 1.9.2 = 1 v1.9.2", "c: 1.10.0 = 1 v1.10.0"];
    assert_eq!(list_alarms(LINES, &[&releases[..], &old].concat()), "1.9.2");
}

#[test]
fn a_withdrawal_causes_no_alarm_about_a_version_from_before_the_votes() {
    let images = [
        "old: 2.0.0",
        "first: 2.1.0 = 3 v2.1.0 v2.1.0",
        "backport: 1.9.1 = 5 v1.9.1 v1.9.1",
        "fix: 2.1.1 = 6 v2.1.1 v2.1.1",
    ];
    for withdrawal in [String::new(), withdraw(["first"]), "min_sequence = 5".to_owned()] {
        assert_eq!(list_alarms(&withdrawal, &images), "", "{withdrawal}");
    }
}

#[test]
fn a_withdrawn_first_release_with_a_mistyped_version_hides_nothing() {
    let images = ["bad: 99.0.0 = 2 v99.0.0 v99.0.0", APPROVED, "forged: 2.0.0 = 1 v2.0.0"];
    assert_eq!(list_alarms(&withdraw(["bad"]), &images), "2.0.0");
}

#[test]
fn min_sequence_ends_the_alarm_about_a_release_that_lacked_a_vote() {
    let images = ["first: 1.0.0 = 1 v1.0.0 v1.0.0", "missed: 1.1.0 = 2 v1.1.0", APPROVED];
    assert_eq!(list_alarms("", &images), "1.1.0");
    assert_eq!(list_alarms("min_sequence = 5", &images), "");
}

#[test]
fn a_builder_that_gets_the_first_release_refused_moves_no_limit() {
    let config = SamplePlatformImage::new("other", 1, "linux/amd64").config_digest();
    let commit = sample_commit('4');
    let withdrawn =
        format!("withdrawn = [{{ configs = ['{config}'], commit = '{commit}', reason = 'bad' }}]");

    for first in ["first: 1.0.0 = 2 v1.0.0 v1.0.0, 4 main", "first: 1.0.0 = 2 v1.0.0 v1.0.0 !v1.0.0"] {
        let images = [first, "forged: 1.2.1 = 1 v1.2.1", APPROVED];
        assert_eq!(list_alarms(&withdrawn, &images), "1.0.0 1.2.1", "{first}");

        let with_provenance = |image: SampleImage| image.with_provenances_of("garnix");
        let lines = format!("{withdrawn}\n{WITH_PROVENANCES}");
        assert_eq!(list_alarms_with(&lines, &images, &[], with_provenance), "1.0.0 1.2.1", "{first}");
    }
}

#[test]
fn a_new_vote_for_an_expired_release_moves_no_limit() {
    let expire_first_release = |mut image: SampleImage| {
        let expired = sample_time() - SignedDuration::from_hours(48);
        for vote in &mut image.evidence.attestations {
            let statement = vote.statement().clone();
            if statement.build.sequence == 2 && statement.build.builder == "garnix" {
                let bundle = Digest::of(b"an expired vote");
                *vote = Attestation::unsigned(statement, vote.signer().clone(), vec![expired], bundle);
            }
        }
        image
    };
    let images = ["first: 1.0.0 = 2 v1.0.0 v1.0.0", "forged: 1.1.0 = 1 v1.1.0", APPROVED];
    assert_eq!(list_alarms_with("verify_max_age = '1d'", &images, &[], expire_first_release), "1.0.0 1.1.0");
}

#[test]
fn releases_from_before_a_further_required_builder_are_older_than_the_quorum() {
    let images = ["old: 1.4.0 = 4 v1.4.0 v1.4.0", "new: 1.5.0 = 5 v1.5.0 v1.5.0 v1.5.0"];
    assert_eq!(list_alarms("hear_all = true", &images), "");
}

#[test]
fn only_dotted_numbers_begin_a_version() {
    let images = [APPROVED, "a: 1.7.0.post1", "b: 1.7.0_1", "c: 3proxy-1.7.0", "d: 1.4.0-ubuntu22.04"];
    assert_eq!(list_alarms("", &images), "1.7.0.post1 1.7.0_1 3proxy-1.7.0");

    let images = ["good: 2.0.0 = 5 v2.0.0 v2.0.0", "bad: 1.6.0 3.0.0_1 = 6 v1.6.0 v1.6.0"];
    assert_eq!(list_alarms(&withdraw(["bad"]), &images), "3.0.0_1");
}

#[test]
fn a_tag_in_lower_case_gets_the_capitals_of_its_release() {
    for (listed, spellings, expected) in [
        ("1.5.0-rc1-alpine", &["1.5.0", "1.5.0-RC1"][..], "1.5.0-RC1-alpine"),
        ("v1.30.2-k3s1", &["v1.30.2+K3s1"], "v1.30.2-K3s1"),
        ("1.5.0-rc1", &["1.5.0-RC1", "1.5.0-rc1"], "1.5.0-rc1"),
        ("1.5.0-rc10", &["1.5.0-RC1"], "1.5.0-rc10"),
        ("11.5.0-rc1", &["1.5.0-RC1", "", "a/b"], "11.5.0-rc1"),
    ] {
        assert_eq!(restore_capitals(&listed.parse().unwrap(), spellings.iter().copied()).as_str(), expected);
    }

    let rule = "tag = [{ name = '{version}-UBI', rule = 'immutable' }]";
    let policy = sample_policy(&format!("quorum = 2\n{rule}"), "");
    let SampleImage { candidate, evidence } =
        SampleImage::new("app", &["5 v1.5.0-RC1 v1.5.0-RC1", "6 v1.5.0-rc1"]);
    let listed = "1.5.0-rc1-ubi".parse().unwrap();
    assert_eq!(
        find_voted_spelling(&policy, &candidate, &evidence, sample_time(), &listed).as_str(),
        "1.5.0-RC1-UBI"
    );
}

#[test]
fn an_old_version_needs_an_older_commit_its_own_tag_and_no_dissent() {
    for (old, expected) in [
        ("old: 1.4.0 = 4 v1.4.0", ""),
        ("old: 1.4.0 = 5 v1.4.0", "1.4.0"),
        ("old: 1.4.0 = 4 v1.4.0 !v1.4.0", "1.4.0"),
        ("old: 1.4 = 4 v1.4", ""),
        ("old: 1.4 = 4 v1.4.0", "1.4"),
    ] {
        assert_eq!(list_alarms(LINES, &[APPROVED, old]), expected, "{old}");
    }
}

#[test]
fn an_old_version_needs_a_vote_on_each_platform() {
    let policy = sample_policy("quorum = 2\noptional = ['linux/arm64']", "");
    let approved = SampleImage::new("good", &["5 v1.5.0 v1.5.0"]);
    let on_one =
        SampleImage::for_two_platforms(&[]).with_statements_of(SampleImage::new("app", &["4 v1.4.0"]));

    for (old, is_excused) in [(SampleImage::for_two_platforms(&["4 v1.4.0"]), true), (on_one, false)] {
        let results = judge_tags(&policy, &[("1.4.0", &old), ("1.5.0", &approved)], &[]);
        assert_eq!(results["1.4.0"].is_excused, is_excused);
    }
}

#[test]
fn an_old_line_keeps_its_alarm_if_it_could_point_to_an_approved_release() {
    let with_prereleases = LINES.replace("'newest'", "'newest', prereleases = true");
    let (old, preview) = ("old: 1.4.0 1.4 1 = 4 v1.4.0", "good: 1.5.0-rc.1 = 5 v1.5.0-rc.1 v1.5.0-rc.1");
    assert_eq!(list_alarms(LINES, &[old, APPROVED]), "1");
    assert_eq!(list_alarms(LINES, &[old, preview]), "");
    assert_eq!(list_alarms(&with_prereleases, &[old, preview]), "1");
}

#[test]
fn an_immutable_tag_with_two_numbers_is_no_line_of_a_later_release() {
    for (withdrawal, old) in
        [("", "old: 1.5"), ("", "old: 1.5 = 4 v1.5"), ("min_sequence = 5", "old: 1.5 = 4 v1.5 v1.5")]
    {
        let images = &[old, "good: 1.5.1 = 5 v1.5.1 v1.5.1"];
        assert_eq!(list_alarms(withdrawal, images), "", "{old}");
        assert_eq!(list_alarms(&format!("{LINES}\n{withdrawal}"), images), "1.5", "{old}");
    }
}

#[test]
fn a_withdrawn_line_cannot_return_to_its_own_unread_version() {
    let images = &[APPROVED, "bad: 1.4 = 4 v1.4.2 v1.4.2"];
    assert_eq!(
        list_alarms_with(&format!("{LINES}\nmin_sequence = 5"), images, &["1.4.2"], |image| image),
        ""
    );
}

#[test]
fn an_image_without_votes_is_only_old_if_no_vote_precedes_its_version() {
    let voted = ["first: 2.0.0 = 1 v2.0.0", "fix: 1.9.1 = 2 v1.9.1", "good: 3.0.0 = 5 v3.0.0 v3.0.0"];
    let unvoted = ["a: 1.9.0", "b: 1.9.2", "c: 1.10.0", "d: v2.0.0", "e: 2.1.0"];
    assert_eq!(list_alarms("", &[&voted[..], &unvoted].concat()), "1.9.2 2.1.0 v2.0.0");

    assert_eq!(list_alarms("git_tags = 'v{version}'", &["a: 56", "first: 57 = 1 v57", "b: 58"]), "57 58");
}

#[test]
fn one_vote_makes_no_line_look_old() {
    assert_eq!(
        list_alarms(LINES, &[APPROVED, "decoy: 99.0.0 = 1 v99.0.0", "a: 1.4", "b: 2.0"]),
        "2.0 99.0.0"
    );
}
