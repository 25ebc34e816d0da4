//! Runs the cases in `tests/vectors/promotions.toml`, which explains their fields.

use std::collections::BTreeMap;

use quorate_types::oci::{Digest, Tag};
use serde::Deserialize;

use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::adoption::AdoptedImage;
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::plan::planner::{PlanStep, TagPlanner};
use crate::policy::plan::rollback_mark::MarkState;
use crate::policy::plan::{CurrentTag, NewerReleaseResult, TagMoveOptions, TagStep};
use crate::policy::tests::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::tests::vectors::sample_commit;
use crate::policy::{ReleaseExpectations, VerdictPurpose};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PromotionVectors {
    rules: BTreeMap<String, String>,
    case: Vec<PromotionCase>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct PromotionCase {
    why: String,
    rules: String,
    withdrawn: Option<char>,
    images: BTreeMap<String, Vec<String>>,
    times: BTreeMap<String, u64>,
    now: BTreeMap<String, String>,
    deleted: Vec<String>,
    mark: Option<String>,
    higher: Option<String>,
    newer: BTreeMap<String, String>,
    tags: Vec<String>,
    options: Vec<String>,
    candidate: Option<String>,
    checkout: Option<char>,
    git_ref: Option<String>,
    in_git: Vec<String>,
    expect_commit: Option<char>,
    result: String,
    steps: BTreeMap<String, String>,
}

impl PromotionCase {
    /// An image of the case, with the version tags that `promote` would read for it.
    fn build_image(&self, name: &str) -> SampleImage {
        let build = |name: &str| {
            SampleImage::with_commit_time(name, self.times.get(name).copied(), &self.images[name])
        };
        let tags = self
            .now
            .iter()
            .map(|(tag, name)| (tag.parse().unwrap(), [build(name).candidate.digest()].into()));

        let mut image = build(name);
        image.candidate.set_version_tags(tags.collect());
        image.with_deleted_images(self.deleted.iter().filter(|deleted| *deleted == name).count())
    }
}

#[test]
fn every_promotion_has_the_expected_plan() {
    let vectors: PromotionVectors =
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
fn plan_case(case: &PromotionCase, rules: &str) -> (String, BTreeMap<String, String>) {
    let withdrawal = case.withdrawn.map(|digit| {
        let (commit, config) = (sample_commit(digit), Digest::of(b"another build"));
        format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\ncommit = \"{commit}\"\nreason = \"bad\"\n")
    });
    let policy = sample_policy(&format!("{rules}\n{}", withdrawal.unwrap_or_default()), "");
    let image = |name: &str| case.build_image(name);
    let has_option = |option: &str| case.options.iter().any(|given| given == option);

    let requested_tags: Vec<Tag> = case.tags.iter().map(|tag| tag.parse().unwrap()).collect();
    let purpose = VerdictPurpose::Promote(requested_tags.clone());
    let expected = ReleaseExpectations {
        purpose,
        commit: case.expect_commit.map(sample_commit),
        ..ReleaseExpectations::default()
    };
    let hints = CommitHints {
        source_tag: case.candidate.as_ref().map(|tag| tag.parse().unwrap()),
        checked_out_commit: case.checkout.map(sample_commit),
        waits_for_votes: has_option("wait"),
        git_ref: case.git_ref.clone(),
        only_versions: case.in_git.iter().map(|version| ReleaseVersion::parse(version).unwrap()).collect(),
        ..CommitHints::default()
    };
    let verdict = decide_promotion(&image("new").to_decision_input(&policy, &expected), &hints);
    let Some(approval) = verdict.approval() else {
        let result = if verdict.can_still_reach_quorum() { "waits" } else { verdict.outcome.as_str() };
        let reason = verdict.refusals.first().map_or_default(|refusal| format!(" {}", refusal.reason));
        return (format!("{result}{reason}"), BTreeMap::new());
    };

    let read_tag = |tag: &Tag| {
        let before = match case.now.get(tag.as_str()).map(String::as_str) {
            None => CurrentTagTarget::Absent,
            Some("new") => CurrentTagTarget::Same,
            Some(name) => {
                let SampleImage { mut candidate, evidence } = image(name);
                candidate.assume_promoted(approval);
                CurrentTagTarget::judge_tagged_image(&policy, &candidate, &evidence, sample_time(), tag).0
            }
        };
        let mark = match case.mark.as_deref() {
            None => MarkState::Unmarked,
            Some("unknown") => MarkState::Unreadable,
            Some(_) => MarkState::Marked,
        };
        CurrentTag {
            mark,
            ..CurrentTag::new(tag.clone(), policy.image_rules()[0].find_tag_kind(tag).unwrap(), before)
        }
    };
    let current: Vec<_> =
        if requested_tags.is_empty() { approval.release_tags() } else { requested_tags.clone() }
            .iter()
            .map(read_tag)
            .collect();
    let options = TagMoveOptions {
        are_tags_named: !requested_tags.is_empty(),
        allow_rollback: has_option("rollback"),
        adopted: Vec::from_iter(
            has_option("adopt").then(|| AdoptedImage::Digest(image("old").candidate.digest())),
        ),
        ..TagMoveOptions::default()
    };
    let mut planner = TagPlanner::new(approval, current.clone(), &options);
    let plan = loop {
        match planner.next_step() {
            PlanStep::FindPreviousVersionTag(position) => planner.record_previous_version_tag(position, None),
            PlanStep::CheckReleaseLogs(position) => planner.record_release_logs(position, false),
            PlanStep::FindHigherVersionTag(position) => {
                planner.record_higher_version_tag(
                    position,
                    case.higher.as_ref().map(|tag| tag.parse().unwrap()),
                );
            }
            PlanStep::SearchNewerRelease(request) => {
                let result = match case.newer.get(request.tag.as_str()).map(String::as_str) {
                    None => Some(NewerReleaseResult::NoNewerRelease),
                    Some("unknown") => None,
                    Some(newer) => Some(NewerReleaseResult::NewerRelease(newer.parse().unwrap())),
                };
                planner.record_search(request.tag, result);
            }
            PlanStep::Done(plan) => break plan,
        }
    };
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
        TagStep::SearchIncomplete => "unsettled".to_owned(),
        TagStep::Refuse(refusal) => format!("refuse {}", refusal.reason),
    }
}
