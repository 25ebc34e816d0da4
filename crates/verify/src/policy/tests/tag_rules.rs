//! Which rule governs a tag, and which releases the tag takes.

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::samples::{SampleImage, sample_policy};
use crate::policy::model::names::NameGuess;
use crate::policy::model::tag_role::{has_whole_version, is_tag_named_after};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::{ImageRule, ReleaseExpectations, TagKind};

fn parse_tag(name: &str) -> Tag {
    name.parse().unwrap()
}

fn parse_rule(lines: &str) -> ImageRule {
    sample_policy(&format!("quorum = 2\n{lines}"), "").image_rules()[0].clone()
}

/// Which of two image rules govern `tag`. Each has one tag rule, and the second one is for `ghcr.io/acme/REPOSITORY`.
fn find_governing_rules([first, second]: [&str; 2], repository: &str, tag: &str) -> Vec<bool> {
    let lines = format!(
        "quorum = 2\ntargets = ['one']\ntag = [{{ name = '{first}', rule = 'newest' }}]\n\
         [[image]]\nrepository = 'ghcr.io/acme/{repository}'\nplatforms = ['linux/amd64']\n\
         quorum = 2\ntargets = ['two']\ntag = [{{ name = '{second}', rule = 'newest' }}]"
    );
    let policy = sample_policy(&lines, "");
    policy.image_rules().iter().map(|rule| rule.find_tag_kind(&parse_tag(tag)).is_some()).collect()
}

#[test]
fn the_more_specific_pattern_gets_a_tag_in_any_order_of_the_image_rules() {
    for (wide, narrow, tag) in [
        ("*", "{version}", "1.4.2"),
        ("{version}", "{major}", "1"),
        ("{version}", "*-cuda", "1.4.2-cuda"),
        ("*-cuda", "{version}-cuda", "1.4.2-cuda"),
        ("{version}-cuda", "*.2-cuda", "1.4.2-cuda"),
        ("latest*", "latest", "latest"),
    ] {
        assert_eq!(find_governing_rules([wide, narrow], "app", tag), [false, true], "{wide}, {narrow}");
        assert_eq!(find_governing_rules([narrow, wide], "app", tag), [true, false], "{narrow}, {wide}");
        assert_eq!(
            find_governing_rules([wide, narrow], "web", tag),
            [true, true],
            "{narrow} in another repository"
        );
    }
}

#[test]
fn the_first_image_rule_gets_a_tag_if_the_patterns_are_equally_specific() {
    for patterns in [["{major}", "1*"], ["1*", "{major}"]] {
        assert_eq!(find_governing_rules(patterns, "app", "1"), [true, false], "{patterns:?}");
    }
}

#[test]
fn a_template_leaves_its_tags_to_a_more_specific_template_after_it() {
    let rule = parse_rule(
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{version}-cuda', rule = 'newest' }]",
    );
    for (tag, expected) in [("1.4.2-rc.1", TagKind::Immutable), ("1.4.2-cuda", TagKind::Newest)] {
        assert_eq!(rule.find_tag_kind(&parse_tag(tag)), Some(expected), "{tag}");
    }
}

#[test]
fn a_tag_with_targets_refuses_the_builds_of_other_targets() {
    let policy =
        sample_policy("quorum = 2\ntag = [{ name = 'edge', rule = 'forward', targets = ['app'] }]", "");
    let as_edge = ReleaseExpectations { tag: Some(parse_tag("edge")), ..ReleaseExpectations::default() };

    for (target, expected) in
        [(Some("app"), None), (Some("debug"), Some(Reason::TagFeed)), (None, Some(Reason::TagFeed))]
    {
        let image = SampleImage::new("app", &["a main main"])
            .change_statements(|vote| vote.build.target = target.map(str::to_owned));
        let verdict = image.verdict(&policy, &as_edge);
        assert_eq!(verdict.approval().is_some(), expected.is_none(), "{target:?}");
        assert_eq!(verdict.refusals.first().map(|refusal| refusal.reason), expected, "{target:?}");
    }
}

#[test]
fn the_builds_that_a_tag_takes_are_described_in_words() {
    for (fields, expected) in [
        ("", "any ref"),
        ("targets = ['app']", "the target app"),
        ("targets = ['app']\nrefs = ['refs/heads/main']", "the target app and refs/heads/main"),
        ("versions = '^1'", "git tags of the versions ^1"),
        ("versions = '^1'\nrefs = ['refs/tags/v*']", "refs/tags/v*, of the versions ^1"),
    ] {
        let rule = parse_rule(&format!("[[image.tag]]\nname = 'latest'\nrule = 'newest'\n{fields}"));
        assert_eq!(rule.tag_rules()[0].build_filter.to_string(), expected);
    }
}

#[test]
fn a_logged_release_only_has_a_position_if_both_the_image_rule_and_the_tag_take_it() {
    let rule = parse_rule(
        "targets = ['app', 'cuda']\nrefs = ['main', 'next']\nmin_sequence = 5\n\
         tag = [{ name = 'any', rule = 'forward' }, { name = 'edge', rule = 'forward', targets = ['app'], refs = ['main'] }]",
    );

    for (tag, target, branch, sequence, quorum, has_position) in [
        ("any", "cuda", "next", 5, 2, true),
        ("any", "cuda", "next", 5, 3, true),
        ("any", "cuda", "next", 5, 1, true),
        ("any", "cuda", "next", 4, 2, false),
        ("any", "cuda", "other", 5, 2, false),
        ("any", "debug", "next", 5, 2, false),
        ("edge", "app", "main", 5, 2, true),
        ("edge", "app", "next", 5, 2, false),
        ("edge", "cuda", "main", 5, 2, false),
    ] {
        let git_ref = format!("refs/heads/{branch}");
        assert_eq!(
            rule.release_order_for(&parse_tag(tag), (Some(target), Some(&git_ref)), sequence, quorum),
            has_position.then_some((None, sequence)),
            "{tag}: {target}, {branch}, sequence {sequence}, quorum {quorum}"
        );
    }
}

#[test]
fn a_release_that_is_only_logged_for_a_lower_environment_has_no_position() {
    let policy = sample_policy("environments = { staging = 1, production = 2 }", "");
    for (quorum, has_position) in [(1, false), (2, true), (3, true)] {
        let order = policy.image_rules()[0].release_order_for(&parse_tag("latest"), (None, None), 5, quorum);
        assert_eq!(order.is_some(), has_position, "quorum {quorum}");
    }
}

#[test]
fn a_version_tag_is_compared_with_the_git_tag_even_without_a_rule() {
    let rule = parse_rule(
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}', rule = 'newest' }]",
    );
    let both = ReleaseVersion::parse("2.0.7").map(|in_tag| (in_tag, ReleaseVersion::parse("2.0.8")));

    for (tag, expected) in [("2.0.7", &both), ("v2.0.7", &both), ("2", &None), ("git-2.0.7", &None)] {
        assert_eq!(&rule.tag_and_ref_versions(&parse_tag(tag), Some("refs/tags/v2.0.8")), expected, "{tag}");
    }
}

#[test]
fn the_text_of_a_template_is_no_part_of_the_version_in_a_tag() {
    for (pattern, tag, expected) in [
        ("{version}-slim", "1.4.2-slim", "1.4.2"),
        ("v{major}.{minor}-slim", "v1.4-slim", "1.4"),
        ("*-slim", "1.4.2-slim", "1.4.2-slim"),
    ] {
        let rule = parse_rule(&format!("tag = [{{ name = '{pattern}', rule = 'newest' }}]"));
        assert_eq!(
            NameGuess::new(&parse_tag(tag), &[&rule]).version,
            ReleaseVersion::parse(expected),
            "{pattern}"
        );
    }
}

#[test]
fn a_tag_is_named_after_a_version_or_its_line() {
    let rule = parse_rule(
        "tag = [{ name = 'web-{major}.{minor}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]",
    );
    let version = ReleaseVersion::from_tag(&parse_tag("1.4.2")).unwrap();

    for (tag, expected) in
        [("web-1.4", true), ("web-1.5", false), ("v1.4.2", true), ("1.4.3", false), ("latest", false)]
    {
        assert_eq!(is_tag_named_after(&parse_tag(tag), &version, &[&rule]), expected, "{tag}");
        assert_eq!(has_whole_version(&parse_tag(tag), &version, &[&rule]), tag == "v1.4.2", "{tag}");
    }
}

#[test]
fn a_version_only_gets_the_tags_of_its_own_line() {
    let rule = parse_rule(
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
         { name = 'latest', rule = 'newest' }, { name = 'stable-*', rule = 'forward' }, \
         { name = 'edge', rule = 'forward', refs = ['refs/heads/main'] }]",
    );
    let version = ReleaseVersion::parse("1.4.2").unwrap();
    for (tags, is_given) in [("1.4.2 1.4 latest stable-eu", true), ("1.4.3 1.5 nightly", false)] {
        for tag in tags.split(' ') {
            assert_eq!(rule.has_tag_for_version(&parse_tag(tag), &version), is_given, "{tag}");
        }
    }

    let guess = |git_ref| Vec::from_iter(rule.guess_release_tags(git_ref));
    assert_eq!(guess("refs/tags/v1.4.2"), ["1.4", "1.4.2", "latest"].map(parse_tag));
    assert_eq!(guess("refs/heads/main"), ["edge", "latest"].map(parse_tag));
}
