//! Which votes a verdict asks for, and when it ends a wait.

use super::sample_changes::{WITH_PROVENANCES, parse_tags};
use super::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::decision::outlook::QuorumObstacle::{
    FutureEpoch, LowSequence, MissingPlatform, SilentBuilder, TooFewKeys,
};
use crate::policy::decision::outlook::VoteOutlook;
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::{DecisionInput, IndependenceDomain, Policy, ReleaseExpectations, VerdictPurpose};

const FOURTH: &str = "[[builder]]\nname = 'fourth'\noperator = 'fourth'\n";
const VERSIONS: &str =
    "tag = [{ name = '{version}', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]";
const VARIANTS: &str = "targets = ['app']\ntag = [{ name = '{version}', rule = 'immutable' }]\n\
    [[image]]\nrepository = 'ghcr.io/acme/app'\nplatforms = ['linux/amd64']\nquorum = 2\ntargets = ['cuda']\n\
    tag = [{ name = '{version}-cuda', rule = 'immutable' }]";

/// The outlook of a promotion, two hours after the votes. `request` has the candidate tag or the git ref of the job, and then
/// the values of `--tag`.
fn promote(policy: &Policy, image: &SampleImage, request: &str) -> VoteOutlook {
    let (source, tags) = request.split_once(' ').unwrap_or((request, ""));
    let expected = ReleaseExpectations {
        purpose: VerdictPurpose::Promote(parse_tags(tags)),
        ..ReleaseExpectations::default()
    };
    let git_ref = source.starts_with("refs/").then(|| source.to_owned());
    let hints = CommitHints { source_tag: source.parse().ok(), git_ref, ..CommitHints::default() };

    let now = sample_time() + jiff::SignedDuration::from_hours(2);
    let verdict =
        decide_promotion(&DecisionInput { now, ..image.to_decision_input(policy, &expected) }, &hints);
    let outlook = verdict.vote_outlook().unwrap();
    assert_eq!(verdict.quorum_obstacle(), outlook.obstacle.as_ref());
    assert_eq!(verdict.has_expired_quorum(), outlook.has_expired_quorum);
    outlook.clone()
}

/// The quorum is 2, unless `lines` begin with another one.
fn load(lines: &str) -> Policy {
    let has_quorum = lines.starts_with("quorum") || lines.starts_with("environments");
    sample_policy(&format!("{}{lines}", if has_quorum { "" } else { "quorum = 2\n" }), "")
}

fn image(commits: &str) -> SampleImage {
    SampleImage::new("app", &commits.split_terminator(", ").collect::<Vec<_>>())
}

fn name_helpers(outlook: &VoteOutlook) -> String {
    let (platform, gap) = outlook.gaps.first_key_value().unwrap();
    let mut names = vec!["github", "garnix", "basement", "fourth"];
    names.retain(|name| outlook.can_help(name, platform));
    names.join(if gap.are_all_needed { " and " } else { " or " })
}

#[test]
fn the_named_builders_complete_the_release() {
    for (lines, votes, request, expected) in [
        ("", "a main", "", "garnix or basement"),
        ("quorum = 3", "a main", "", "garnix and basement"),
        ("hear_all = true", "a main", "", "garnix and basement"),
        ("hear_all = true", "", "", "github and garnix and basement"),
        ("hear_all = true", "a main main", "", "basement"),
        ("quorum = 3", "a main v1.4.2", "", "github and basement"),
        ("quorum = 3", "a main v1.4.2", " latest", "basement"),
        (&format!("quorum = 3\n{VERSIONS}"), "a main v1.4.2", " 1.4.2", "github and basement"),
        ("min_sequence = 11", "a main", "", ""),
    ] {
        assert_eq!(
            name_helpers(&promote(&load(lines), &image(votes), request)),
            expected,
            "{lines}: {votes}"
        );
    }
}

#[test]
fn only_a_builder_that_adds_to_the_distinct_ones_is_named() {
    for (builders, expected) in [
        ([("a", "US"), ("b", "US"), ("c", "CH")], "basement"),
        ([("a", "US"), ("a", "JP"), ("c", "CH")], "basement"),
        ([("a", "US"), ("b", "CH"), ("c", "CH")], "garnix or basement"),
        ([("a", "US"), ("a", "CH"), ("b", "US")], "garnix and basement"),
    ] {
        let mut policy = load("distinct_by = 'issuer'");
        for (builder, (operator, issuer)) in policy.builders.iter_mut().zip(builders) {
            builder.operator = operator.to_owned();
            builder.domains.insert(IndependenceDomain::Issuer, issuer.to_owned());
        }
        assert_eq!(name_helpers(&promote(&policy, &image("a main"), "")), expected, "{builders:?}");
    }
}

#[test]
fn a_sequence_only_ends_the_wait_for_a_named_release_without_an_allowed_vote() {
    for (lines, obstacle, allowed) in
        [("min_sequence = 11", LowSequence, 11), ("since = { 'linux/arm64' = 10 }", MissingPlatform, 9)]
    {
        let policy = &load(lines);
        for (request, is_reachable) in
            [("git-v1.4.2", false), ("git-aaaaaaa", false), (" 1.4.2", false), ("next", true)]
        {
            let outlook = promote(policy, &image("a v1.4.2"), request);
            assert_eq!(
                (outlook.obstacle, outlook.is_reachable),
                (Some(obstacle.clone()), is_reachable),
                "{request}"
            );
        }

        for (other, is_reachable) in [("a - main", true), ("b - v1.4.2", true), ("b - v1.5.0", false)] {
            let other = image(other).change_statements(|vote| vote.build.sequence = allowed);
            let outlook = promote(policy, &image("a v1.4.2").with_statements_of(other), "git-v1.4.2");
            assert_eq!(outlook.is_reachable, is_reachable, "{lines}");
        }

        assert!(
            !promote(&load(&format!("quorum = 3\n{lines}")), &image("a v1.4.2 v1.5.0"), "git-v1.4.2")
                .is_reachable
        );
        assert!(
            promote(&load(&format!("{lines}\nrefs = ['main']")), &image("a feature"), "git-aaaaaaa")
                .is_reachable
        );
    }
}

#[test]
fn a_wait_goes_on_if_time_can_help() {
    for (rule, obstacle) in [("quorum = 4", TooFewKeys), ("hear_all = true", SilentBuilder)] {
        for (period, is_reachable) in [("until = 2020", false), ("from = 2100", true)] {
            let policy =
                load(&format!("{rule}\n{FOURTH}keys = [{{ key = 'fourth.pub', {period}-01-01T00:00:00Z }}]"));
            for votes in ["", "a main"] {
                let outlook = promote(&policy, &image(votes), "");
                assert_eq!((outlook.obstacle, outlook.is_reachable), (Some(obstacle.clone()), is_reachable));
            }
        }
    }

    for (second, obstacle) in [(0, None), (1, Some(FutureEpoch))] {
        let outlook =
            promote(&load(&format!("epoch = 2026-01-01T14:00:0{second}Z")), &image("a main"), "git-aaaaaaa");
        assert_eq!((outlook.obstacle, outlook.is_reachable), (obstacle, true));
    }
}

#[test]
fn a_wait_goes_on_if_another_variant_or_an_earlier_statement_may_count() {
    let policy =
        load(&format!("quorum = 4\n{VARIANTS}\n{FOURTH}key = 'fourth.pub'\nrevoked = 'compromised'"));
    assert!(promote(&policy, &image(""), "").is_reachable);
    assert!(!promote(&policy, &image(""), " 1.4.2").is_reachable);

    let mut policy = load(&format!("quorum = 3\n{WITH_PROVENANCES}"));
    policy.builders[0].credentials[0].window.until = "2026-01-01T13:00:00Z".parse().ok();
    assert!(promote(&policy, &image("a main").with_provenances_of("github"), "").is_reachable);
    assert!(promote(&policy, &image("a main, b - main main"), "").is_reachable);
    assert!(!promote(&policy, &image("a main, b - main main"), "git-bbbbbbb").is_reachable);
}

#[test]
fn a_quorum_has_only_expired_if_its_old_votes_would_complete_it() {
    for (lines, votes, expected) in [
        ("max_age = '1h'", "a main main", true),
        ("max_age = '1h'", "a main", false),
        ("hear_all = true", "a main main", false),
        ("refs = ['v*']", "a main main", false),
    ] {
        assert_eq!(promote(&load(lines), &image(votes), "").has_expired_quorum, expected, "{lines}: {votes}");
    }
}

#[test]
fn a_git_ref_is_from_a_counted_vote_or_from_the_request() {
    const JOB: &str = "refs/tags/v1.4.2";
    for (lines, votes, request, expected) in [
        ("", "a main", "", Some("refs/heads/main")),
        ("", "", JOB, Some(JOB)),
        ("", "", "refs/heads/main", None),
        ("refs = ['main']", "", JOB, None),
        ("refs = ['main']", "a feature", "", None),
        ("refs = ['v*']", "a feature", JOB, None),
        ("max_age = '1h'", "a v1.4.2", "", None),
        ("max_age = '1h'", "a v1.4.2", JOB, Some(JOB)),
    ] {
        let terms = promote(&load(lines), &image(votes), request).terms;
        assert_eq!(terms.git_ref.as_deref(), expected, "{lines}: {votes}");
    }
}

#[test]
fn a_rejected_vote_does_not_choose_the_commit() {
    for (lines, votes, is_stated) in [
        ("", "a main", true),
        ("", "", false),
        ("max_age = '1h'", "a main", false),
        ("refs = ['v*']", "a main", false),
    ] {
        let terms = promote(&load(lines), &image(votes), "").terms;
        assert_eq!(terms.commit.is_some(), is_stated, "{lines}: {votes}");
    }
}

#[test]
fn the_first_full_vote_must_state_the_version_of_a_provenance() {
    let image = image("a v1.4.2").with_provenances_of("github");
    for (request, expected) in
        [("", Some("1.4.2")), ("refs/tags/v1.5.0", Some("1.4.2")), ("git-bbbbbbb", None)]
    {
        let terms = promote(&load(WITH_PROVENANCES), &image, request).terms;
        assert_eq!(terms.version.map(|version| version.to_string()).as_deref(), expected, "{request}");
    }
}

#[test]
fn a_rejected_build_never_gets_the_target_of_the_rule() {
    for (lines, target, request, expected) in [
        ("", None, "", None),
        ("required_fields = ['target']", None, "", None),
        ("max_age = '1h'", Some("app"), "", None),
        ("targets = ['app']", None, "", Some("app")),
        ("targets = ['app']", Some("debug"), "", None),
        ("targets = ['app']", Some("app"), "git-bbbbbbb", Some("app")),
        (VARIANTS, None, "", None),
        (VARIANTS, None, " 1.4.2-cuda", Some("cuda")),
        (VARIANTS, Some("cuda"), "", Some("cuda")),
    ] {
        let image = image(target.map_or("", |_| "a main"))
            .change_statements(|vote| vote.build.target = target.map(str::to_owned));
        let terms = promote(&load(lines), &image, request).terms;
        assert_eq!(terms.target.as_deref(), expected, "{lines}: {target:?}");
    }
}

/// An image that `github` states as `cuda`, and `garnix` as this target.
fn image_with_second_target(target: &str) -> SampleImage {
    let state = |votes, target: &str| {
        image(votes).change_statements(|vote| vote.build.target = Some(target.to_owned()))
    };
    state("a v1.4.2", "cuda").with_statements_of(state("a - v1.4.2", target))
}

#[test]
fn a_contested_target_is_only_stated_if_the_request_names_it() {
    const TAGS: &str = "tag = [{ name = 'cuda', rule = 'newest', targets = ['cuda'] }]";

    for (lines, second, request, expected) in [
        (VARIANTS, "app", "git-v1.4.2", None),
        (VARIANTS, "app", " 1.4.2-cuda", Some("cuda")),
        (VARIANTS, "debug", "git-v1.4.2", Some("cuda")),
        (&format!("targets = ['app', 'cuda']\n{TAGS}"), "app", "git-v1.4.2", None),
        (&format!("targets = ['app', 'cuda']\n{TAGS}"), "app", " cuda", Some("cuda")),
        ("", "app", "", None),
        ("quorum = 3", "cuda", "", Some("cuda")),
    ] {
        let outlook = promote(&load(lines), &image_with_second_target(second), request);
        assert_eq!(outlook.terms.target.as_deref(), expected, "{lines}: {second}, {request}");
    }
}

#[test]
fn a_vote_for_another_variant_brings_none_of_its_obstacles() {
    for obstacle in ["min_sequence = 11", "since = { 'linux/arm64' = 10 }"] {
        let policy = &load(&format!("{obstacle}\n{VARIANTS}"));
        let contested = promote(policy, &image_with_second_target("app"), "git-v1.4.2");
        assert_eq!((contested.is_reachable, contested.obstacle), (true, None), "{obstacle}");

        let named = promote(policy, &image_with_second_target("app"), " 1.4.2");
        assert!(!named.is_reachable, "{obstacle}");
    }

    for (second, tags) in [("app", ""), ("debug", "1.4.2-cuda")] {
        let outlook = promote(&load(VARIANTS), &image_with_second_target(second), "git-v1.4.2");
        assert_eq!(outlook.version_tags, parse_tags::<Vec<_>>(tags), "{second}");
    }
}

#[test]
fn the_version_tags_are_those_that_the_promotion_must_write() {
    let staged = "environments = { staging = 2, production = 3 }\n\
        tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }, \
        { name = '{version}', rule = 'immutable', environment = 'production' }]";

    for (lines, votes, request, tags, is_named) in [
        (VERSIONS, "a v1.4.2", "git-v1.4.2", "1.4.2", true),
        (VERSIONS, "a v1.4.2", "git-aaaaaaa", "1.4.2", false),
        (VERSIONS, "a v1.4.2 main", "git-v1.4.2", "1.4.2", true),
        (VERSIONS, "a v1.4.2 main", "git-aaaaaaa", "1.4.2", false),
        (VERSIONS, "a v1.4.2 main", " 1.4.2", "1.4.2", true),
        (VERSIONS, "", "git-v1.4.2", "1.4.2", true),
        (VERSIONS, "", "refs/tags/v1.4.2", "1.4.2", true),
        (VERSIONS, "", " 1.4.2 latest", "1.4.2", true),
        (VERSIONS, "a v1.4.2", "git-v1.4.2 latest", "", true),
        (VARIANTS, "", "git-v1.4.2", "", true),
        (staged, "a v1.4.2", "git-v1.4.2", "", true),
    ] {
        let outlook = promote(&load(lines), &image(votes), request);
        assert_eq!(
            (outlook.version_tags, outlook.is_version_named),
            (parse_tags(tags), is_named),
            "{votes}: {request}"
        );
    }
}
