//! What each reader finds in the tags of real projects. The tables are in the folder `names`.
//!
//! A row begins with its input: a tag, its rule, and the git tag of its release. A rule is immutable, unless it is `moving`.
//! With `main`, it only accepts that branch.

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate_types::oci::Tag;

use super::samples::{SampleImage, sample_policy};
use super::vectors::sample_commit;
use crate::policy::model::names::{
    NameGuess, fits_version_tag, is_version_tag, list_versions_in_candidate_tag, list_versions_in_tag,
    suggest_rule_name,
};
use crate::policy::model::tag_role::{find_tag_role, has_whole_version, is_tag_named_after};
use crate::policy::model::version::{ReleaseVersion, is_final_version_tag};
use crate::policy::plan::release_tags::VersionTagName;
use crate::policy::plan::tag_names::{TagName, TagNames};
use crate::policy::{Policy, ReleaseExpectations, TagSearchScope};

struct Row {
    tag: Tag,
    policy: Policy,
    git_ref: String,
    /// The version in the git tag.
    version: Option<ReleaseVersion>,
}

impl Row {
    fn parse(tag: &str, rule: &str, git_tag: &str) -> Self {
        let fields = match rule.split_once(' ') {
            Some((name, "moving")) => format!("name = '{name}', rule = 'newest'"),
            Some((name, branch)) => format!("name = '{name}', rule = 'immutable', refs = ['{branch}']"),
            None => format!("name = '{rule}', rule = 'immutable'"),
        };
        let rules = format!("quorum = 2\ntag = [{{ name = 'latest', rule = 'newest' }}, {{ {fields} }}]");
        let policy = sample_policy(if rule == "default" { "quorum = 2" } else { &rules }, "");

        let git_ref = format!("refs/tags/{git_tag}");
        let version = policy.image_rules()[0].parse_version_of_ref(&git_ref);
        Self { tag: tag.parse().unwrap(), policy, git_ref, version }
    }

    fn read_for_publish(&self) -> String {
        let git_tags = format!("{} {}", sample_commit('a'), self.git_ref).parse().unwrap();
        match TagNames::new(&[&self.policy.image_rules()[0]], &git_tags).read(&self.tag) {
            Some(TagName::Version(offer)) => format!("{} {:?}", offer.version, offer.spelling),
            Some(TagName::Unknown(version)) => format!("Unknown {}", format_cell(version)),
            Some(TagName::GitTag(_)) => "GitTag".to_owned(),
            other => format_cell(other.map(|name| format!("{name:?}"))),
        }
    }

    /// When a promotion of 1.5.0 reads the tag: always, or if `latest` leaves a withdrawn or an unapproved image.
    fn list_searches(&self) -> String {
        let image = SampleImage::new("app", &["5 v1.5.0 v1.5.0"]);
        let verdict = image.verdict(&self.policy, &ReleaseExpectations::default());
        let approval = verdict.approval().unwrap();
        let latest = "latest".parse().unwrap();
        let listed = BTreeSet::from([self.tag.clone()]);

        let is_read = |scope| !approval.possibly_newer_tags(&latest, &listed, scope).is_empty();
        format_true_facts([
            ("always", is_read(TagSearchScope::HigherVersions)),
            ("withdrawn", is_read(TagSearchScope::AllTags)),
            ("unapproved", !approval.list_higher_version_tags(&latest, &[], &listed).is_empty()),
        ])
    }
}

fn format_cell(values: impl IntoIterator<Item = impl ToString>) -> String {
    let mut texts: Vec<_> = values.into_iter().map(|value| value.to_string()).collect();
    texts.dedup();
    if texts.is_empty() { "-".to_owned() } else { texts.join(" ") }
}

fn format_true_facts<const N: usize>(facts: [(&str, bool); N]) -> String {
    format_cell(facts.into_iter().filter(|(_, is_true)| *is_true).map(|(name, _)| name))
}

#[track_caller]
fn assert_table(table: &str, read: impl Fn(&Row) -> Vec<String>) {
    let mut differing = Vec::new();
    for line in table.lines().skip(1) {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let (input, expected) = cells.split_at(3);
        let answers = read(&Row::parse(input[0], input[1], input[2]));
        if answers != expected {
            differing.push(format!("{} | {}", input.join(" | "), answers.join(" | ")));
        }
    }
    assert!(differing.is_empty(), "these rows have other answers:\n{}", differing.join("\n"));
}

/// Older clusters must reach the same verdicts, so no answer in this table may change.
#[test]
fn the_exact_readers_keep_their_answers() {
    assert_table(include_str!("names/exact.txt"), |Row { tag, policy, version, .. }| {
        let image = &policy.image_rules()[0];
        vec![
            format_cell(image.find_tag_rule(tag).and_then(|rule| rule.parse_version_in_tag(tag))),
            format_cell(VersionTagName::parse(&[image], tag).map(|name| name.version)),
            format_cell(ReleaseVersion::find_in_name(tag.as_str()).map(|(_, version)| version)),
            format_true_facts([
                ("version", is_version_tag(tag)),
                ("final", is_final_version_tag(tag)),
                ("fits", fits_version_tag(tag, version.as_slice())),
            ]),
            format_cell(list_versions_in_tag(tag)),
            format_cell(list_versions_in_candidate_tag(tag)),
        ]
    });
}

#[test]
fn plans_alarms_and_reports_guess_the_version() {
    assert_table(include_str!("names/guessed.txt"), |row| {
        let Row { tag, policy, version, .. } = row;
        let rules = [&policy.image_rules()[0]];
        let kind = find_tag_role(tag, &rules).kind_in_checks();
        vec![
            format_cell(NameGuess::new(tag, &rules).version),
            format_cell(kind.and(NameGuess::new(tag, &rules).into_promised_version())),
            format_true_facts([
                ("named", version.iter().any(|version| is_tag_named_after(tag, version, &rules))),
                ("whole", version.iter().any(|version| has_whole_version(tag, version, &rules))),
            ]),
            row.read_for_publish(),
            row.list_searches(),
            suggest_rule_name(tag),
        ]
    });
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_prefix_or_suffix_hides_a_release_from_the_search(
        prefix in "(web-|s3-|py3[.]1-|alpine-0[.]9-|jdk-1-|sha-5f1c2d1-)?v?",
        version in "1[.](5[.]1|6[.]0)",
        suffix in "(-alpine|-ubuntu22[.]04|_1|-cuda1[.]2[.]1|-5f1c2d0|[.]post1){0,3}",
    ) {
        let row = Row::parse(&format!("{prefix}{version}{suffix}"), "*", "-");
        let guessed = NameGuess::new(&row.tag, &[]).version.unwrap();
        prop_assert_eq!(guessed.to_final_release().to_string(), version);
        prop_assert!(row.list_searches().contains("withdrawn"));
    }

    #[test]
    fn a_commit_hash_has_no_version(name in "(sha-|main[.])?[0-9a-f]{3}[a-f][0-9a-f]{3,36}") {
        prop_assert_eq!(NameGuess::new(&name.parse().unwrap(), &[]).version, None);
    }

    #[test]
    fn a_guess_is_a_part_of_the_name_and_agrees_with_the_exact_reader(name in "[v0-2a][v0-2arc._-]{0,12}") {
        let tag = name.parse().unwrap();
        let guess = NameGuess::new(&tag, &[]);
        prop_assert!(guess.list_versions().all(|version| name.contains(&version.to_string())));
        prop_assert!(ReleaseVersion::from_tag(&tag).is_none_or(|exact| guess.version == Some(exact)));
    }
}
