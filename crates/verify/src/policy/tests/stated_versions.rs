//! Which tags fit a release, by the versions that its votes state.

use std::num::NonZeroU32;

use jiff::SignedDuration;
use quorate_types::reason::Reason;

use super::sample_changes::parse_tags;
use super::samples::{SampleImage, sample_policy, sample_time};
use crate::attestation::Attestation;
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::plan::moves::{CurrentTagTarget, ExpectedTagTarget, MoveAllowances, plan_tag_move};
use crate::policy::{ReleaseExpectations, TagKind, Verdict, VerdictPurpose};

/// The reason why `verify` refuses the tag. `None` if it approves.
fn verify(rules: &str, commits: &[&str], tag: &str) -> Option<Reason> {
    let expected = ReleaseExpectations { tag: tag.parse().ok(), ..ReleaseExpectations::default() };
    let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
    let verdict = SampleImage::new("app", commits).verdict(&policy, &expected);
    verdict.approval().is_none().then(|| verdict.refusals[0].reason)
}

fn promote(rules: &str, image: &SampleImage, tags: &str) -> Verdict {
    let purpose = VerdictPurpose::Promote(parse_tags(tags));
    let expected = ReleaseExpectations { purpose, ..ReleaseExpectations::default() };
    let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
    decide_promotion(&image.to_decision_input(&policy, &expected), &CommitHints::default())
}

#[test]
fn a_prerelease_only_keeps_latest_as_the_build_of_a_branch() {
    let rules = "tag = [{ name = '{major}.{minor}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]";
    let prerelease = "a v1.5.0-rc.1 v1.5.0-rc.1";
    for (commits, tag, refusal) in [
        (&[prerelease][..], "latest", Some(Reason::TagPrerelease)),
        (&[prerelease, "a main"], "latest", Some(Reason::TagPrerelease)),
        (&[prerelease, "a main main"], "latest", None),
        (&[prerelease, "a main main"], "1.5", Some(Reason::TagPrerelease)),
        (&["a v1.5.0rc1 v1.5.0rc1"], "latest", Some(Reason::TagPrerelease)),
    ] {
        assert_eq!(verify(rules, commits, tag), refusal, "{tag} of {commits:?}");
    }
}

/// The result of `promote --tag TAG` if the tag does not exist yet.
fn create_tag(image: &SampleImage, tag: &str) -> &'static str {
    let verdict = promote("", image, tag);
    let Some(approval) = verdict.approval() else { return verdict.outcome.as_str() };

    let tag = tag.parse().unwrap();
    let allowances = MoveAllowances::default();
    plan_tag_move(
        approval,
        &tag,
        TagKind::Newest,
        &CurrentTagTarget::Absent,
        ExpectedTagTarget::Any,
        &allowances,
    )
    .map_or_else(|(reason, _)| reason.code(), |_| "written")
}

#[test]
fn latest_needs_its_quorum_from_votes_that_state_no_prerelease() {
    const REFUSED: Option<Reason> = Some(Reason::TagPrerelease);
    for (votes, check, promotion) in [
        (&["a v2.0.0 v2.0.0-rc.1"][..], REFUSED, "short"),
        (&["a v2.0.0-rc.2 v2.0.0-rc.1"], REFUSED, "short"),
        (&["a main v2.0.0-rc.1"], REFUSED, "short"),
        (&["a v2.0.0-rc.1 v2.0.0-rc.1"], REFUSED, "tag-prerelease"),
        (&["a main v2.0.0"], None, "written"),
        // A further vote for a pre-release takes nothing away.
        (&["a main main v2.0.0-rc.1"], None, "written"),
        (&["a main v2.0.0", "a - v2.0.0-rc.1"], None, "written"),
        (&["a v2.0.0 v2.0.0", "a v2.0.0-rc.1 v2.0.0-rc.1"], None, "written"),
        (&["a v2026.03.16-1 v2026.03.16-1"], REFUSED, "tag-prerelease"),
        (&["a v1.5-2 v1.5-2"], REFUSED, "tag-prerelease"),
        (&["a viewer-v1.5.0-rc.1 viewer-v1.5.0-rc.1"], REFUSED, "tag-prerelease"),
        (&["a main viewer-v1.5.0-rc.1"], REFUSED, "short"),
        (&["a main v1.5.0rc1"], REFUSED, "short"),
        (&["a main viewer-v1.5.0"], None, "written"),
    ] {
        assert_eq!(verify("", votes, "latest"), check, "{votes:?}");
        assert_eq!(create_tag(&SampleImage::new("app", votes), "latest"), promotion, "{votes:?}");
    }
}

#[test]
fn a_promotion_rejects_the_votes_that_keep_it_from_latest() {
    let only_git_tags = "tag = [{ name = 'latest', rule = 'newest', refs = ['refs/tags/*'] }]";
    for (rules, votes, tags, reasons) in [
        ("", "a main v2.0.0-rc.1", "latest", ["", "tag-prerelease", ""]),
        ("", "a main viewer-v2.0.0-rc.1", "", ["", "tag-prerelease", ""]),
        ("", "a main v2.0.0-rc.1", "2.0.0-rc.1 latest", ["version-missing", "", ""]),
        (only_git_tags, "a viewer v2.0.0-rc.1 main", "latest", ["", "tag-prerelease", "tag-feed"]),
    ] {
        let verdict = promote(rules, &SampleImage::new("app", &[votes]), tags);
        let cells = verdict.platforms[0].cells.iter();
        let found: Vec<_> = cells.map(|cell| cell.reason.map_or("", Reason::code)).collect();
        assert_eq!(found, reasons, "{tags} of {votes}");
        assert!(verdict.can_still_reach_quorum(), "{tags} of {votes}");
    }
}

/// If the vote for 1.43.0 counted for 1.4.3, the report would show one missing vote instead of two.
#[test]
fn a_commit_without_its_quorum_only_counts_the_votes_for_the_version_of_the_job() {
    let (policy, image) = (sample_policy("quorum = 2", ""), SampleImage::new("app", &["a v1.43.0"]));
    let purpose = VerdictPurpose::Promote(Vec::new());
    let expected = ReleaseExpectations { purpose, ..ReleaseExpectations::default() };

    for (git_tag, counted, reason) in [("v1.43.0", 1, None), ("v1.4.3", 0, Some(Reason::VersionMissing))] {
        let hints = CommitHints { git_ref: Some(format!("refs/tags/{git_tag}")), ..CommitHints::default() };
        let verdict = decide_promotion(&image.to_decision_input(&policy, &expected), &hints);
        let row = &verdict.platforms[0];
        assert_eq!((row.have, row.cells[0].reason), (counted, reason), "{git_tag}");
    }
}

#[test]
fn a_version_tag_needs_a_quorum_that_states_its_version() {
    const REFUSED: Option<Reason> = Some(Reason::TagVersion);
    for (votes, tag, check, promotion) in [
        (&["a v1.4.2 v1.3.0"][..], "1.4.2", REFUSED, "short"),
        (&["a v1.4.2 v1.3.0"], "1.3.0", REFUSED, "short"),
        (&["a v1.4.2 v1.3.0"], "v1.4.2-alpine", REFUSED, "short"),
        (&["a v1.4.2 v1.3.0"], "1.4", REFUSED, "short"),
        (&["a v1.4.2 v1.3.0"], "1", REFUSED, "short"),
        (&["a v2.0.0 v2.0.0-rc.1"], "2.0.0", REFUSED, "short"),
        (&["a v1.4.2 main"], "1.4.2", REFUSED, "short"),
        (&["a v1.4.2 v1.3"], "1.4.2", REFUSED, "short"),
        (&["a v1.4.2 v1.4.2rc1"], "1.4.2", REFUSED, "short"),
        (&["a v1.5.0rc1 v1.5.0rc1"], "1.4.2", REFUSED, "tag-version"),
        (&["a main main"], "1.4.2", REFUSED, "tag-version"),
        (&["a main main"], "v1.4", REFUSED, "tag-version"),
        (&["a viewer-v1.4.2 viewer-v1.4.2"], "1.4.2", REFUSED, "tag-version"),
        // A further vote for another version takes nothing away.
        (&["a v1.4.2 v1.4.2 v1.3.0"], "1.4.2", None, "written"),
        (&["a v1.4.2 v1.4.2", "a - v1.3.0"], "1.4.2", None, "written"),
        (&["a v1.4.2 v1.4.2"], "v1.4.2-alpine", None, "written"),
        (&["a v1.4.2 v1.4.2"], "1", None, "written"),
        (&["a v1.5.0rc1 v1.5.0rc1"], "1.5.0rc1", None, "written"),
        (&["a v1.5.0rc1 v1.5.0rc1"], "1.5.0-rc1", None, "written"),
        // A git tag without a version confirms its own name.
        (&["a v2 v2"], "2", None, "written"),
        (&["a v2 v2"], "3", REFUSED, "tag-version"),
        (&["a v2 main"], "2", REFUSED, "tag-version"),
        (&["a v1.4.0.post1 v1.4.0.post1"], "1.4.0.post1", None, "written"),
        // Dates, build numbers and hashes are no versions.
        (&["a main main"], "20260105", None, "written"),
        (&["a main main"], "2026-01-05", None, "written"),
        (&["a main main"], "1532", None, "written"),
        (&["a main main"], "91bcabc", None, "written"),
    ] {
        assert_eq!(verify("", votes, tag), check, "{tag} of {votes:?}");
        assert_eq!(create_tag(&SampleImage::new("app", votes), tag), promotion, "{tag} of {votes:?}");
    }
}

#[test]
fn only_a_rule_with_a_star_or_for_a_branch_lets_a_version_tag_point_to_a_branch() {
    for (rule, refusal) in [
        ("name = 'latest'", Some(Reason::TagVersion)),
        ("name = '{version}'", Some(Reason::TagVersion)),
        ("name = '1.4.2'", Some(Reason::TagVersion)),
        ("name = '1.4.2', refs = ['main']", None),
        ("name = '1.*'", None),
        ("name = '*.*.*'", None),
    ] {
        let rules = format!("tag = [{{ {rule}, rule = 'immutable' }}]");
        assert_eq!(verify(&rules, &["a main main"], "1.4.2"), refusal, "{rule}");
        assert_eq!(verify(&rules, &["a main main"], ""), None, "{rule}");
    }
}

#[test]
fn the_repair_of_a_version_tag_without_a_version_gets_it_approved() {
    let defaults = |name: &str| {
        format!(
            r#"tag = [{{ name = "{name}", rule = "immutable" }}, {{ name = "latest", rule = "newest" }}]"#
        )
    };
    let list_lines = |rules: &str, votes: &str, tag: &str| {
        let expected = ReleaseExpectations { tag: tag.parse().ok(), ..ReleaseExpectations::default() };
        let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
        let verdict = SampleImage::new("app", &[votes]).verdict(&policy, &expected);
        verdict.repairs.into_iter().flat_map(|repair| repair.lines).collect::<Vec<_>>()
    };

    for (votes, tag, line) in [
        ("a main main", "1.4.2", defaults("*.*.*")),
        ("a main main", "1.4", defaults("*.*")),
        ("a main main", "57", defaults("5*")),
        ("a main main", "v1.4.2", defaults("v*")),
        ("a viewer-v1.4.2 viewer-v1.4.2", "1.4.2", r#"git_tags = "viewer-v{version}""#.to_owned()),
    ] {
        assert_eq!(list_lines("", votes, tag), std::slice::from_ref(&line), "{tag} of {votes}");
        assert_eq!(verify(&line, &[votes], tag), None, "{tag} of {votes}");
    }

    let rules = "tag = [{ name = '{version}', rule = 'immutable' }]";
    assert_eq!(list_lines(rules, "a main main", "v1.4.2"), [r#"{ name = "v*", rule = "immutable" }"#]);
    for (rules, votes) in [(rules, "a main main"), ("", "a v1.3.0 v1.3.0"), ("", "a v1.4.2 main")] {
        assert_eq!(list_lines(rules, votes, "1.4.2"), [""; 0], "{votes}");
    }
}

/// A caller of the library can plan a tag that its request did not name.
#[test]
fn no_approval_writes_a_version_tag_whose_quorum_needs_another_version() {
    let tag = "1.4.2".parse().unwrap();
    for (other, result) in
        [("v1.3.0", Some(Reason::TagVersion)), ("main", Some(Reason::TagVersion)), ("v1.4.2", None)]
    {
        let verdict = promote("", &SampleImage::new("app", &[format!("a v1.4.2 {other}")]), "latest");
        let approval = verdict.approval().unwrap();
        let (absent, any) = (CurrentTagTarget::Absent, ExpectedTagTarget::Any);
        let planned =
            plan_tag_move(approval, &tag, TagKind::Immutable, &absent, any, &MoveAllowances::default());
        assert_eq!(planned.err().map(|(reason, _)| reason), result, "{other}");
        assert_eq!(approval.permitted_tag_kind(&tag).is_none(), result.is_some(), "{other}");
    }
}

#[test]
fn a_vote_for_another_version_does_not_complete_a_raised_quorum() {
    let (tag, quorum) = ("1.4.2".parse().ok(), NonZeroU32::new(3));
    let expected = ReleaseExpectations { quorum, tag, ..ReleaseExpectations::default() };
    for (third_vote, refusal) in
        [("v1.4.2", None), ("main", Some(Reason::TagVersion)), ("v1.3.0", Some(Reason::TagVersion))]
    {
        let image = SampleImage::new("app", &[format!("a v1.4.2 v1.4.2 {third_vote}")]);
        let verdict = image.verdict(&sample_policy("quorum = 2", ""), &expected);
        assert_eq!(verdict.approval().is_none().then(|| verdict.refusals[0].reason), refusal, "{third_vote}");
    }
}

#[test]
fn a_vote_without_a_ref_states_no_prerelease() {
    let image = SampleImage::new("app", &["a main main"])
        .change_statements(|statement| statement.build.git_ref = None)
        .with_statements_of(SampleImage::new("app", &["a - - v2.0.0-rc.1"]));
    assert_eq!(create_tag(&image, "latest"), "written");
}

#[test]
fn a_vote_for_a_prerelease_counts_for_digests_and_for_tags_that_accept_prereleases() {
    let rules =
        "tag = [{ name = 'next', rule = 'newest', prereleases = true }, { name = 'edge', rule = 'forward' }]";
    for tag in ["", "next", "edge", "git-aaaaaaa"] {
        assert_eq!(verify(rules, &["a main v2.0.0-rc.1"], tag), None, "{tag}");
    }
}

#[test]
fn a_vote_for_a_prerelease_does_not_complete_a_raised_quorum_for_latest() {
    let policy =
        sample_policy("quorum = 2\ntag = [{ name = 'latest', rule = 'newest', refs = ['refs/tags/*'] }]", "");
    let expected = ReleaseExpectations {
        tag: "latest".parse().ok(),
        quorum: 3.try_into().ok(),
        ..ReleaseExpectations::default()
    };
    for (third_vote, refusal) in
        [("v2.0.0", None), ("main", None), ("v2.0.0-rc.1", Some(Reason::TagPrerelease))]
    {
        let verdict =
            SampleImage::new("app", &[format!("a v2.0.0 v2.0.0 {third_vote}")]).verdict(&policy, &expected);
        assert_eq!(verdict.approval().is_none().then(|| verdict.refusals[0].reason), refusal, "{third_vote}");
    }
}

#[test]
fn a_final_version_without_a_rule_is_compared_as_without_tag_rules() {
    let rules = "tag = [{ name = '{version}', rule = 'immutable' }]";
    for commits in [
        &["a v2.0.6 v2.0.6"][..],
        &["a v2.0.7 v2.0.7"],
        &["a main main"],
        &["a v2.0.6 v2.0.6", "b v2.0.7 v2.0.7"],
        &["a v2.0.6 v2.0.7"],
        &["a v2.0.6rc1 v2.0.6rc1"],
    ] {
        assert_eq!(verify(rules, commits, "v2.0.7"), verify("", commits, "v2.0.7"), "{commits:?}");
    }

    for (tag, refusal) in
        [("v2.0.7", Some(Reason::TagVersion)), ("v2.0.6", None), ("v2.1", None), ("v2.0.7-1", None)]
    {
        assert_eq!(verify(rules, &["a v2.0.6 v2.0.6"], tag), refusal, "{tag}");
    }
}

#[test]
fn a_promotion_only_waits_for_a_version_whose_git_ref_the_tag_accepts() {
    let image = SampleImage::new("app", &["a feature feature", "b v1.5.0"]);
    for (refs, outcome) in [("refs/tags/*", "short"), ("refs/heads/main", "met")] {
        let rules = format!("tag = [{{ name = 'stable', rule = 'newest', refs = ['{refs}'] }}]");
        assert_eq!(promote(&rules, &image, "stable").outcome.as_str(), outcome, "{refs}");
    }
}

#[test]
fn a_promotion_does_not_wait_for_the_version_of_an_expired_vote() {
    for (hours, outcome) in [(24, "short"), (25, "met")] {
        let mut image = SampleImage::new("app", &["a main main v1.5.0"]);
        let vote = &mut image.evidence.attestations[2];
        let times = vec![sample_time() - SignedDuration::from_hours(hours)];
        *vote = Attestation::unsigned(
            vote.statement().clone(),
            vote.signer().clone(),
            times,
            vote.bundle_digest(),
        );
        assert_eq!(promote("max_age = '1d'", &image, "").outcome.as_str(), outcome, "after {hours} hours");
    }
}

#[test]
fn an_index_with_a_commit_time_is_refused_for_two_releases_and_both_are_named() {
    let commits = ["a v1.4.2 v1.4.2", "b v1.5.0 v1.5.0"];
    let judge = |time| promote("", &SampleImage::with_commit_time("app", time, &commits), "1.4.2 1.5.0");
    assert!(judge(None).approval().is_some());

    let refusal = &judge(Some(0xa)).refusals[0];
    assert_eq!(refusal.reason, Reason::SeveralReleases);
    for fact in ["1.4.2", "aaaaaaaa", "1.5.0", "bbbbbbbb"] {
        assert!(refusal.detail.contains(fact), "{}", refusal.detail);
    }
}

/// The third vote is for a pre-release, so it does not count for `latest` (invariant 51).
#[test]
fn a_check_only_raises_the_quorum_of_a_tag_if_it_requires_more_than_the_policy() {
    let image = SampleImage::new("app", &["a v2.0.0 v2.0.0 v2.0.0-rc.1"]);
    let environments = "environments = { staging = 2, production = 3 }
        tag = [{ name = 'latest', rule = 'newest', environment = 'staging' }]";

    for (lines, quorum, refusal) in [
        (environments, 0, None),
        (environments, 3, None),
        ("quorum = 2", 2, None),
        ("quorum = 2", 3, Some(Reason::TagPrerelease)),
    ] {
        let (tag, quorum) = ("latest".parse().ok(), NonZeroU32::new(quorum));
        let expected = ReleaseExpectations { quorum, tag, ..ReleaseExpectations::default() };
        let verdict = image.verdict(&sample_policy(lines, ""), &expected);
        let found = verdict.approval().is_none().then(|| verdict.refusals[0].reason);
        assert_eq!(found, refusal, "{lines}, {quorum:?}");
    }
}

#[test]
fn a_vote_for_another_version_does_not_confirm_the_tag_before_a_digest() {
    let purpose = VerdictPurpose::VerifyPinned("1.4.2".parse().unwrap());
    let expected = ReleaseExpectations { purpose, ..ReleaseExpectations::default() };

    for (votes, detail) in [
        ("a v1.4.2 v1.4.2", None),
        ("a v1.4.2 main", Some("too few votes state the version of `1.4.2`")),
        ("a v1.4.2 v1.3.0", Some("too few votes state the version of `1.4.2`")),
        (
            "a v1.3.0 v1.3.0",
            Some("`1.4.2` needs a release of the version in its name, and the votes state 1.3.0"),
        ),
    ] {
        let verdict = SampleImage::new("app", &[votes]).verdict(&sample_policy("quorum = 2", ""), &expected);
        assert_eq!(verdict.refusals.first().map(|refusal| refusal.detail.as_str()), detail, "{votes}");
    }
}

#[test]
fn a_promotion_names_the_version_whose_votes_it_awaits() {
    let image = SampleImage::new("app", &["a main v2.0.0-rc.1"]);
    for (tags, version) in
        [("", Some("2.0.0-rc.1")), ("2.0.0-rc.1 latest", Some("2.0.0-rc.1")), ("latest", None)]
    {
        let verdict = promote("", &image, tags);
        assert_eq!(verdict.outcome.as_str(), "short", "{tags}");
        assert_eq!(verdict.version.map(|version| version.to_string()).as_deref(), version, "{tags}");
    }
}

#[test]
fn a_vote_for_a_prerelease_does_not_raise_a_promotion_to_the_environment_of_latest() {
    let rules = "environments = { staging = 2, production = 3 }\ntag = [\
        { name = 'edge', rule = 'forward', environment = 'staging' }, \
        { name = 'latest', rule = 'newest', environment = 'production' }]";
    let policy = sample_policy(rules, "");
    let purpose = VerdictPurpose::Promote(Vec::new());
    let expected = ReleaseExpectations { purpose, ..ReleaseExpectations::default() };

    for (third_vote, quorum) in [("main", 3), ("viewer-v2.0.0-rc.1", 2), ("-", 2)] {
        let image = SampleImage::new("app", &[format!("a main main {third_vote}")]);
        let verdict = decide_promotion(&image.to_decision_input(&policy, &expected), &CommitHints::default());
        assert_eq!(verdict.approval().unwrap().quorum().get(), quorum, "{third_vote}");
    }
}
