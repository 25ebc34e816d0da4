//! Runs the cases in `tests/vectors/promotions.toml`, which explains their fields.

use serde::Deserialize;

use super::*;
use crate::policy::promotion::{CommitHints, UnapprovedCommit, decide_promotion};
use crate::policy::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::vectors::commit;
use crate::policy::{Expected, Purpose};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Vectors {
    rules: BTreeMap<String, String>,
    case: Vec<Case>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct Case {
    why: String,
    rules: String,
    withdrawn: Option<char>,
    images: BTreeMap<String, Vec<String>>,
    now: BTreeMap<String, String>,
    newer: BTreeMap<String, String>,
    tags: Vec<String>,
    options: Vec<String>,
    candidate: Option<String>,
    checkout: Option<char>,
    expect_commit: Option<char>,
    result: String,
    steps: BTreeMap<String, String>,
}

#[test]
fn every_promotion_has_the_expected_plan() {
    let vectors: Vectors =
        toml::from_str(include_str!("../../../../../tests/vectors/promotions.toml")).unwrap();
    let mut failures = Vec::new();
    for case in &vectors.case {
        let found = plan_case(case, &vectors.rules[&case.rules]);
        if found != (case.result.clone(), case.steps.clone()) {
            failures.push(format!(
                "{}\n  expected {:?} {:?}\n  found    {found:?}",
                case.why, case.result, case.steps
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// The result of a case, and the step of each tag.
fn plan_case(case: &Case, rules: &str) -> (String, BTreeMap<String, String>) {
    let withdrawal = case.withdrawn.map(|digit| {
        let (commit, config) = (commit(digit), Digest::of(b"another build"));
        format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\ncommit = \"{commit}\"\nreason = \"bad\"\n")
    });
    let policy = sample_policy(&format!("{rules}\n{}", withdrawal.unwrap_or_default()), "");
    let image = |name: &str| SampleImage::new(name, &case.images[name]);
    let has_option = |option: &str| case.options.iter().any(|given| given == option);

    let named: Vec<Tag> = case.tags.iter().map(|tag| tag.parse().unwrap()).collect();
    let purpose = Purpose::Promote(named.clone());
    let expected = Expected { purpose, commit: case.expect_commit.map(commit), ..Expected::default() };
    let candidate_tag = case.candidate.as_ref().map(|tag| tag.parse().unwrap());
    let hints = CommitHints { candidate_tag, checkout: case.checkout.map(commit) };
    let unapproved = if has_option("wait") { UnapprovedCommit::Await } else { UnapprovedCommit::Ignore };
    let verdict = decide_promotion(&image("new").question(&policy, &expected), &hints, unapproved);
    let Some(approval) = verdict.approval() else {
        let result = if verdict.is_within_reach() { "waits" } else { verdict.outcome.as_str() };
        return (result.to_owned(), BTreeMap::new());
    };

    let read_tag = |tag: &Tag| {
        let before = match case.now.get(tag.as_str()).map(String::as_str) {
            None => Before::Absent,
            Some("new") => Before::Same,
            Some(name) => {
                let SampleImage { candidate, evidence } = image(name);
                Before::find(&policy, &candidate, &evidence, sample_time(), tag).0
            }
        };
        CurrentTag { tag: tag.clone(), kind: policy.images()[0].tag(tag).unwrap(), before }
    };
    let current: Vec<_> =
        if named.is_empty() { approval.tags() } else { named.clone() }.iter().map(read_tag).collect();
    let options = TagOptions {
        are_tags_named: !named.is_empty(),
        allow_rollback: has_option("rollback"),
        adopt: Vec::from_iter(has_option("adopt").then(|| image("old").candidate.digest())),
        ..TagOptions::default()
    };
    let search = |CurrentTag { tag, .. }: &CurrentTag| match case.newer.get(tag.as_str()).map(String::as_str)
    {
        None => Some((tag.clone(), SearchResult::NoNewerRelease)),
        Some("unknown") => None,
        Some(newer) => Some((tag.clone(), SearchResult::NewerRelease(newer.parse().unwrap()))),
    };
    let plan = plan_tags(approval, &current, &current.iter().filter_map(search).collect(), &options);
    let steps =
        current.iter().zip(&plan.steps).map(|(current, step)| (current.tag.to_string(), describe_step(step)));
    let result = if plan.is_refused { "no tag moves" } else { "promotes" };
    (format!("{result} {:.1}", approval.commit().as_str()), steps.collect())
}

fn describe_step(step: &TagStep) -> String {
    match step {
        TagStep::Keep => "keep".to_owned(),
        TagStep::Write(how) => format!("{how:?}").to_lowercase(),
        TagStep::WriteNewer(how, newer) => format!("{how:?} with {newer}").to_lowercase(),
        TagStep::Skip(refusal) => format!("skip {}", refusal.reason),
        TagStep::Unsettled => "unsettled".to_owned(),
        TagStep::Refuse(refusal) => format!("refuse {}", refusal.reason),
    }
}
