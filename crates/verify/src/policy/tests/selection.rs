//! Which release of an image a request means, and which release an image under a tag is.

use super::sample_changes::{WITH_PROVENANCES, parse_tags};
use super::samples::{SampleImage, sample_policy, sample_policy_for_platforms, sample_time};
use super::vectors::sample_commit;
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::{Policy, ReleaseExpectations, VerdictPurpose};

const LINES: &str = "tag = [
    { name = '{version}', rule = 'immutable' },
    { name = '{major}.{minor}', rule = 'newest' },
    { name = 'latest', rule = 'newest' },
    { name = 'edge', rule = 'forward' },
    { name = 'nightly', rule = 'newest', refs = ['main'] },
]";

fn policy(rules: &str) -> Policy {
    sample_policy(&format!("quorum = 2\n{rules}"), "")
}

fn image(commits: &[&str]) -> SampleImage {
    SampleImage::new("app", commits)
}

/// An image whose index has the time of the commit with this sequence.
fn image_with_time(sequence: u64, commits: &[&str]) -> SampleImage {
    SampleImage::with_commit_time("app", Some(sequence), commits)
}

/// An image whose commits were all made in the same second.
fn image_with_one_sequence(commits: &[&str]) -> SampleImage {
    image(commits).change_statements(|statement| statement.build.sequence = 1)
}

/// The outcome and the commit of a request such as `verify tag=1.5` or `promote from=git-v1.5.0 checkout=b`.
fn judge(rules: &str, image: &SampleImage, request: &str) -> String {
    let option = |name: &str| request.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let tags: Vec<_> = parse_tags(&option("tag").unwrap_or_default().replace(',', " "));

    let verdict = if request.starts_with("verify") {
        image.verdict(
            &policy(rules),
            &ReleaseExpectations { tag: tags.first().cloned(), ..Default::default() },
        )
    } else {
        let expected = ReleaseExpectations { purpose: VerdictPurpose::Promote(tags), ..Default::default() };
        let hints = CommitHints {
            source_tag: option("from").map(|tag| tag.parse().unwrap()),
            checked_out_commit: option("checkout").map(|digit| sample_commit(digit.parse().unwrap())),
            waits_for_votes: option("checkout").is_some(),
            ..CommitHints::default()
        };
        decide_promotion(&image.to_decision_input(&policy(rules), &expected), &hints)
    };

    let outcome = verdict.refusals.first().map_or(verdict.outcome.as_str(), |refusal| refusal.reason.code());
    format!("{outcome} {:.1}", verdict.group.as_ref().map_or("-", |group| group.commit.as_str()))
}

/// The kind of image that `tag` names, and its commit if it has one.
fn judge_tag(policy: &Policy, image: &SampleImage, tag: &str) -> String {
    let SampleImage { candidate, evidence } = image;
    match CurrentTagTarget::judge_tagged_image(
        policy,
        candidate,
        evidence,
        sample_time(),
        &tag.parse().unwrap(),
    )
    .0
    {
        CurrentTagTarget::Release { commit, .. } => format!("release {:.1}", commit.as_str()),
        CurrentTagTarget::Former { commit, .. } => format!("former {:.1}", commit.as_str()),
        CurrentTagTarget::Deleted { .. } => "deleted".to_owned(),
        CurrentTagTarget::Other { .. } => "unknown".to_owned(),
        other => format!("{other:?}"),
    }
}

#[test]
fn a_number_in_the_source_tag_only_names_a_commit_if_it_is_long_or_follows_git() {
    let image = image(&["1 main main", "2 main main"]);
    for (source, expected) in [("git-1111", "met 1"), ("build-111111", "met 2"), ("build-1111111", "met 1")] {
        assert_eq!(judge("", &image, &format!("promote from={source}")), expected, "{source}");
    }
}

#[test]
fn only_a_plain_version_in_the_source_tag_must_fit_the_release() {
    let image = image(&["1 v1.5.0 v1.5.0"]);
    for (source, expected) in
        [("1.4.2", "tag-version 1"), ("1.4.2-next", "met 1"), ("57", "met 1"), ("2026-03-16", "met 1")]
    {
        assert_eq!(judge("", &image, &format!("promote from={source}")), expected, "{source}");
    }
}

#[test]
fn a_candidate_tag_with_a_version_releases_no_other_version() {
    const PREFIX: &str = "git_tags = 'viewer/v{version}'";
    let (other, other_with_prefix) = ("1 v2.0.0 v2.0.0", "1 viewer/v2.0.0 viewer/v2.0.0");
    for (rules, commit, request, expected) in [
        ("", other, "from=git-v1.5.0", "short 1"),
        (LINES, other, "from=git-1.5.0", "short 1"),
        (LINES, other, "from=git-v1.5.0 tag=latest", "short 1"),
        ("", other, "from=git-v1.5.0-alpine", "short 1"),
        ("", other, "from=git-v1.5", "short 1"),
        ("", other, "from=git-v2.0.0-rc.1", "short 1"),
        ("", "1 v2.0.0-rc.1 v2.0.0-rc.1", "from=git-v2.0.0", "short 1"),
        (PREFIX, other_with_prefix, "from=git-viewer-v1.5.0", "short 1"),
        (PREFIX, other_with_prefix, "from=git-v1.5.0", "short 1"),
        (PREFIX, other_with_prefix, "from=git-viewer-v2.0.0", "met 1"),
        ("", other, "from=git-v2.0.0", "met 1"),
        ("", other, "from=git-v2.0.0-alpine", "met 1"),
        ("", other, "from=git-v2.0", "met 1"),
        ("", other, "from=git-v1.5.0 tag=2.0.0", "met 1"),
        ("", other, "from=git-v1.5.0-3-g1111111", "met 1"),
        ("", other, "from=git-1111111-py3.12", "met 1"),
        ("", other, "from=git-main-alpine3.20", "met 1"),
        ("", other, "from=git-2026-03-16", "met 1"),
        ("", other, "from=git-57", "met 1"),
    ] {
        assert_eq!(
            judge(rules, &image(&[commit]), &format!("promote {request}")),
            expected,
            "{request} of {commit}"
        );
    }
}

#[test]
fn a_tag_with_a_prefix_names_its_version() {
    let rules = "tag = [{ name = 'web-{version}', rule = 'immutable' }]";
    let image = image(&["1 v1.4.2 v1.4.2", "2 v1.5.0"]);
    assert_eq!(judge(rules, &image, "verify tag=web-1.4.2"), "met 1");
    assert_eq!(judge(rules, &image, "verify tag=web-1.5.0"), "short 2");
}

#[test]
fn a_check_without_a_tag_reports_the_commit_that_has_the_time_of_the_index() {
    let rules = "tag = [{ name = '{version}', rule = 'immutable' }]";
    let commits = ["1 main main", "2 v1.5.0 v1.5.0"];
    assert_eq!(judge(rules, &image_with_time(1, &commits), "verify"), "met 1");
    assert_eq!(judge(rules, &image(&commits), "verify"), "met 2");
}

#[test]
fn a_tag_before_a_digest_is_only_compared_by_its_version() {
    for (tag, is_approved) in [("1.4", true), ("1.5", false), ("nightly", true)] {
        let purpose = VerdictPurpose::VerifyPinned(tag.parse().unwrap());
        let verdict = image(&["1 v1.4.2 v1.4.2"])
            .verdict(&policy(LINES), &ReleaseExpectations { purpose, ..Default::default() });
        assert_eq!(verdict.approval().is_some(), is_approved, "{tag}");
    }
}

#[test]
fn only_a_promotion_waits_for_a_version_of_its_line() {
    let image = image(&["1 v1.4.2 v1.4.2", "2 v1.5.0"]);
    assert_eq!(judge(LINES, &image, "promote tag=1.5"), "short 2");
    assert_eq!(judge(LINES, &image, "verify tag=1.5"), "tag-version 1");
}

#[test]
fn a_promotion_only_waits_for_a_version_that_it_needs() {
    for (commit, request, expected) in [
        ("1 main main v1.5.0", "promote", "short 1"),
        ("1 main main v1.5.0", "promote from=git-v1.5.0", "short 1"),
        ("1 main main v1.5.0", "promote tag=latest", "met 1"),
        ("1 v1.4.2 v1.4.2 v1.5.0", "promote from=1.4.2", "met 1"),
    ] {
        assert_eq!(judge("", &image(&[commit]), request), expected, "{request} of {commit}");
    }
}

#[test]
fn the_checkout_only_decides_if_it_would_advance_a_tag_of_its_own_index() {
    let commits = ["a v1.0.0 v1.0.0", "b v1.1.0"];
    for (image, request, expected) in [
        (image(&commits), "promote checkout=b", "short b"),
        (image(&commits), "promote checkout=b from=1.0", "met a"),
        (image(&["a v1.0.0 v1.0.0", "b v1.0.1"]), "promote checkout=b from=1.0", "short b"),
        (image(&commits).with_version_tags("", "1.1.0"), "promote checkout=b", "met a"),
        (image(&["a main main", "b main"]), "promote checkout=b", "short b"),
        (image_with_one_sequence(&["a main main", "b main"]), "promote checkout=b", "met a"),
    ] {
        assert_eq!(judge(LINES, &image, request), expected, "{request}");
    }
}

#[test]
fn a_dispute_does_not_block_another_release_that_a_quorum_states() {
    assert_eq!(judge("", &image(&["a main main", "b !main"]), "promote"), "met a");
    assert_eq!(judge("", &image(&["a v1.5.0 v1.5.0", "b - - !v1.5.0"]), "verify tag=1.5.0"), "met a");

    let disputed_index = image_with_time(0xb, &["a main main", "b main !main"]).with_version_tags("", "");
    assert_eq!(judge("", &disputed_index, "promote from=git-aaaaaaa"), "met a");
    assert_eq!(judge("", &disputed_index, "promote"), "dissent b");
}

#[test]
fn one_vote_does_not_give_a_disputed_version_to_another_commit() {
    let image = image(&["a main main v1.5.0", "b v1.5.0 !v1.5.0"]);
    for request in ["verify tag=1.5.0", "promote from=git-v1.5.0"] {
        assert_eq!(judge("", &image, request), "dissent b", "{request}");
    }
    assert_eq!(judge("", &image, "verify tag=1.5"), "tag-version a");
    assert_eq!(judge("", &image, "verify tag=latest"), "met a");
}

#[test]
fn one_vote_does_not_give_a_disputed_index_to_another_commit() {
    let disputed = "b v1.5.0 !v1.5.0";
    let promote = |time, commits: &[&str], request| {
        judge("", &image_with_time(time, commits).with_version_tags("1.4.0", "1.0.0"), request)
    };

    // The index has the time of `b`, and the tag of 1.4.0.
    assert_eq!(promote(0xb, &["a v1.4.0 v1.4.0", disputed], "promote"), "met a");
    assert_eq!(promote(0xb, &["a main main v1.4.0", disputed], "promote"), "dissent b");
    // No commit has the time. If `a` is 1.0.0, it has another index.
    assert_eq!(promote(99, &["a v1.0.0 v1.4.0", disputed], "promote"), "dissent b");
    // One vote for a third commit claims the time, so that the checkout could not own the index.
    assert_eq!(promote(1, &["1 - - main", "a v1.4.0 v1.4.0", disputed], "promote checkout=b"), "dissent b");
    assert_eq!(promote(1, &["1 - - main", "a v1.4.0 v1.4.0", disputed], "verify"), "met a");
}

#[test]
fn an_image_under_a_tag_has_the_position_of_its_best_release() {
    let approved = ["1 v1.5.0 v1.5.0", "2 v1.4.3 v1.4.3"];
    let disputed = ["1 v1.5.0 !v1.5.0", "2 v1.4.3 !v1.4.3"];
    for (image, tag, expected) in [
        (image(&approved), "latest", "release 1"),
        (image(&approved), "edge", "release 2"),
        (image_with_time(2, &approved), "latest", "release 1"),
        (image(&disputed), "latest", "former 1"),
        (image(&disputed), "edge", "former 2"),
        (image(&["1 !v1.5.0"]), "latest", "unknown"),
    ] {
        assert_eq!(judge_tag(&policy(LINES), &image, tag), expected, "{tag}");
    }
}

#[test]
fn a_version_of_another_index_only_lowers_the_position_if_a_quorum_states_it_for_the_tag() {
    let image = |commit| image(&["a main main", "b main main", commit]).with_version_tags("", "1.0.0");
    let policy = policy(LINES);

    assert_eq!(judge_tag(&policy, &image("b v1.0.0 v1.0.0"), "latest"), "release a");
    assert_eq!(judge_tag(&policy, &image("b v1.0.0 v1.0.0"), "nightly"), "release b");
    assert_eq!(judge_tag(&policy, &image("b v1.0.0"), "latest"), "release b");
    // A promotion of `b` would wait for 1.0.0, and then fail.
    assert_eq!(judge(LINES, &image("b v1.0.0"), "promote"), "met a");
}

#[test]
fn the_promoted_version_does_not_count_for_the_index_under_a_tag() {
    let (policy, commits) = (policy(LINES), ["a main main", "b v1.5.0 v1.5.0"]);
    let promoted = image(&commits).verdict(&policy, &ReleaseExpectations::default());
    let mut tagged = image_with_time(99, &commits).with_version_tags("", "");

    assert_eq!(judge_tag(&policy, &tagged, "latest"), "release b");
    tagged.candidate.assume_promoted(promoted.approval().unwrap());
    assert_eq!(judge_tag(&policy, &tagged, "latest"), "release a");
}

#[test]
fn a_dissent_does_not_give_a_tag_the_position_of_an_older_release() {
    let (older, disputed) = ("a v1.4.0 v1.4.0", "b v1.5.0 v1.5.0 !v1.5.0");
    for (image, released, expected) in [
        (image(&[older, disputed]), "1.4.0 1.5.0", "former b"),
        (image(&[older, disputed]), "1.4.0", "release a"),
        (image(&[older, "b v1.5.0 !v1.5.0"]), "1.4.0 1.5.0", "release a"),
        (image(&["a v1.6.0 v1.6.0", disputed]), "1.5.0 1.6.0", "release a"),
        (image_with_one_sequence(&["a v1.5.0 v1.5.0", disputed]), "1.5.0", "release a"),
    ] {
        let image = image.with_version_tags(released, "");
        assert_eq!(judge_tag(&policy(LINES), &image, "latest"), expected, "{released}");
    }
}

#[test]
fn one_vote_does_not_give_a_former_release_the_position_of_an_older_commit() {
    let image = |commit| image_with_time(1, &["1 - - main", commit]).with_version_tags("", "");
    assert_eq!(judge_tag(&policy(LINES), &image("b main main !main"), "edge"), "former b");
    assert_eq!(judge_tag(&policy(LINES), &image("b main !main !main"), "edge"), "former 1");
}

#[test]
fn a_release_under_a_tag_needs_a_version_or_a_confirmed_sequence() {
    let with_provenance = |commit| image(&[commit]).with_provenances_of("github");
    for (image, tag, expected) in [
        (with_provenance("1 v1.5.0 v1.5.0"), "latest", "release 1"),
        (with_provenance("1 main main"), "latest", "unknown"),
        (with_provenance("1 main main"), "without-rule", "unknown"),
        (image(&["1 main main"]), "without-rule", "release 1"),
    ] {
        assert_eq!(judge_tag(&policy(WITH_PROVENANCES), &image, tag), expected, "{tag}");
    }
}

#[test]
fn an_index_only_loses_its_position_if_all_its_images_are_deleted() {
    let policy = sample_policy_for_platforms(&["linux/amd64", "linux/arm64"], "quorum = 2", "");
    for (count, expected) in [(0, "release 1"), (1, "former 1"), (2, "deleted")] {
        let image = SampleImage::for_two_platforms(&["1 main main"]).with_deleted_images(count);
        assert_eq!(judge_tag(&policy, &image, "latest"), expected);
    }

    let lacks_platform = image(&["1 main main"]).with_deleted_images(1);
    assert_eq!(judge_tag(&policy, &lacks_platform, "latest"), "former 1");
}

#[test]
fn a_log_entry_has_the_version_in_its_source_tag_or_none() {
    let log = |commits: &[&str], tag: &str| {
        let hints = CommitHints::for_log_entry(&format!("ghcr.io/acme/app:{tag}").parse().unwrap());
        let (policy, check) = (policy(""), ReleaseExpectations::default());
        let verdict = decide_promotion(&image(commits).to_decision_input(&policy, &check), &hints);
        verdict.approval().map(|approval| approval.git_ref().unwrap_or_default().to_owned())
    };

    let both = ["a v1.4.3 v1.4.3", "a v1.43.0 v1.43.0"];
    for (commits, tag, expected) in [
        (&both[..], "1.4.3", Some("refs/tags/v1.4.3")),
        (&both, "git-v1.4.3", Some("refs/tags/v1.4.3")),
        (&both, "git-aaaaaaa", Some("refs/tags/v1.43.0")),
        (&["a v1.4.3 v1.4.3", "a v1.43.0"], "git-aaaaaaa", Some("refs/tags/v1.4.3")),
        (&["a v1.4.3", "a v1.43.0 v1.43.0"], "git-v1.4.3", None),
        (&["a main main", "a v1.4.3"], "git-v1.4.3", Some("refs/heads/main")),
        (&["a main main", "a v1.4.3"], "1.4.3", None),
    ] {
        assert_eq!(log(commits, tag).as_deref(), expected, "{commits:?}: {tag}");
    }
}
