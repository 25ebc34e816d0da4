//! The tags that a promotion reads in addition to those that it writes.

use std::collections::BTreeSet;

use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;

use super::sample_changes::{WITH_PROVENANCES, parse_tags};
use super::samples::{SampleImage, sample_policy};
use super::vectors::sample_commit;
use crate::policy::decision::ownership::{list_version_tags_of_ref, list_version_tags_to_read};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::moves::{CurrentTagTarget, TagMove};
use crate::policy::plan::planner::{PlanStep, TagPlanner};
use crate::policy::plan::{CurrentTag, NewerReleaseResult, TagMoveOptions, TagStep, plan_tags};
use crate::policy::{Approval, ReleaseExpectations, TagKind, TagSearchScope, VerdictPurpose};

const LINES: &str = "tag = [
    { name = '{version}', rule = 'immutable' },
    { name = '{major}', rule = 'newest' },
    { name = 'latest', rule = 'newest' },
    { name = 'edge', rule = 'forward' },
    { name = 'nightly', rule = 'newest', refs = ['main'] },
]";
const VARIANTS: &str = "targets = ['app', 'cuda']\ntag = [
    { name = '{version}-cuda', rule = 'immutable', targets = ['cuda'] },
    { name = '{version}', rule = 'immutable', targets = ['app'] },
    { name = 'latest', rule = 'newest', targets = ['app'] },
]";

fn approve_image(rules: &str, image: &SampleImage) -> Approval {
    let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
    let promotion =
        ReleaseExpectations { purpose: VerdictPurpose::Promote(Vec::new()), ..Default::default() };
    image.verdict(&policy, &promotion).approval().unwrap().clone()
}

/// The approval of the commit `5`, as a build of this git ref and of the target `app`.
fn approve(rules: &str, git_ref: &str) -> Approval {
    let image = SampleImage::new("app", &[format!("5 {git_ref} {git_ref}")]);
    approve_image(rules, &image.change_statements(|vote| vote.build.target = Some("app".to_owned())))
}

#[test]
fn a_search_reads_the_tags_that_may_name_a_newer_release() {
    let mixed = "latest 1.4.1 1.4.2 1.4 1.5.0 v2.0.0 2.1.0-rc.1 1532 2026-03-16 git-5f1c2d9";
    let lines = "latest edge 1 2 1.4.1 1.5.0 1.6.0-rc.1 2.1.0";

    for (rules, git_ref, tag, listed, by_version, of_all) in [
        ("", "v1.4.2", "latest", mixed, "v2.0.0 1.5.0 1.4", "1532 2.1.0-rc.1 v2.0.0 1.5.0 1.4"),
        (LINES, "v1.4.2", "latest", lines, "2.1.0 2 1.5.0 1", "edge 2.1.0 2 1.5.0 1"),
        (LINES, "v1.4.2", "1", lines, "1.5.0", "latest edge 1.5.0"),
        // A lower version can have a higher sequence.
        (LINES, "v1.4.2", "edge", "latest edge 1.4.1", "1.4.1", "latest 1.4.1"),
        (VARIANTS, "v1.4.2", "latest", "1.5.0 1.6.0-cuda", "1.5.0", "1.5.0"),
        ("", "v1.4.2", "latest", "1.5.0 2025.12.01", "1.5.0", "1.5.0"),
        ("git_tags = 'v{version}'", "v1.4.2", "latest", "1.5.0 2026-03-16", "1.5.0", "1.5.0"),
        ("git_tags = 'v{version}'", "v2026-03-15", "latest", mixed, "2026-03-16", "2026-03-16"),
    ] {
        let approval = approve(rules, git_ref);
        for (scope, expected) in
            [(TagSearchScope::HigherVersions, by_version), (TagSearchScope::AllTags, of_all)]
        {
            let found = approval.possibly_newer_tags(&tag.parse().unwrap(), &parse_tags(listed), scope);
            assert_eq!(found, parse_tags::<Vec<_>>(expected), "{scope:?} for {tag} of {git_ref}");
        }
    }
}

#[test]
fn a_release_is_only_newer_if_its_quorum_proves_the_order() {
    let image = |commit| SampleImage::new("app", &[commit]);
    let is_newer = |one, other| {
        let [one, other] = [one, other].map(|image| approve_image(WITH_PROVENANCES, &image));
        one.is_newer_than(&other, &"latest".parse().unwrap())
    };

    assert!(is_newer(image("1 v1.5.0 v1.5.0"), image("2 v1.4.3 v1.4.3")));
    assert!(!is_newer(image("2 v1.4.3 v1.4.3"), image("1 v1.5.0 v1.5.0")));
    assert!(!is_newer(image("2 v2026.03.16 v2026.03.16"), image("1 v1.5.0 v1.5.0")));
    assert!(!is_newer(image("2 v1.5.0 v1.5.0"), image("1 v2026.03.16 v2026.03.16")));
    assert!(is_newer(image("2 main main"), image("1 main main")));
    assert!(!is_newer(image("1 main main"), image("1 main main")));
    assert!(!is_newer(image("2 main main").with_provenances_of("github"), image("1 main main")));
}

#[test]
fn an_unapproved_image_is_compared_with_the_higher_versions_that_its_tag_accepts() {
    let listed = parse_tags("1.4.1 1.4.2 1.4.3 2.0.0 2.1.0-rc.1 3 latest");
    for (git_ref, requested, tag, expected) in [
        ("v1.4.2", "", "latest", "2.0.0 1.4.3"),
        ("v1.4.2", "", "1", "1.4.3"),
        ("v1.4.2", "", "edge", "2.1.0-rc.1 2.0.0 1.4.3"),
        ("v1.4.2", "", "nightly", ""),
        ("main", "1.4.3 latest", "latest", "2.0.0"),
        ("main", "", "latest", "2.0.0 1.4.3 1.4.2 1.4.1"),
        ("main", "", "edge", ""),
    ] {
        let requested: Vec<Tag> = parse_tags(requested);
        let found =
            approve(LINES, git_ref).list_higher_version_tags(&tag.parse().unwrap(), &requested, &listed);
        assert_eq!(found, parse_tags::<Vec<_>>(expected), "{tag} of {git_ref}");
    }
}

#[test]
fn the_image_under_a_tag_decides_what_else_is_read() {
    use CurrentTagTarget::{Absent, Misplaced, Other, Release, Same, Withdrawn};

    let digest = Digest::of(b"old");
    let release = |version, sequence| Release {
        digest,
        sequence,
        commit: sample_commit('a'),
        version: ReleaseVersion::parse(version),
    };

    for (git_ref, tag, target, allow_rollback, expected) in [
        ("v1.4.2", "latest", Absent, false, "HigherVersions"),
        ("v1.4.2", "latest", Absent, true, ""),
        ("v1.4.2", "1.4.2", Absent, false, ""),
        ("v1.4.2", "latest", Same, false, ""),
        ("v1.4.2", "latest", release("1.4.1", 4), false, "HigherVersions"),
        ("v1.4.2", "latest", release("1.5.0", 6), false, "release logs"),
        ("main", "latest", release("", 4), false, ""),
        ("main", "edge", release("", 4), false, ""),
        ("main", "edge", Withdrawn { digest }, false, "AllTags"),
        ("v1.4.2", "1", Misplaced { digest }, false, "AllTags"),
        ("v1.4.2", "latest", Other { digest }, false, "version tags"),
        ("v1.4.2", "latest", Other { digest }, true, ""),
        ("v1.4.2", "1.4.2", Other { digest }, false, ""),
        ("main", "edge", release("", 4).into_former(), false, "version tags"),
    ] {
        let approval = approve(LINES, git_ref);
        let tag = tag.parse().unwrap();
        let kind = approval.permitted_tag_kind(&tag).unwrap();
        let current = [CurrentTag::new(tag, kind, target)];
        let options = TagMoveOptions { allow_rollback, ..TagMoveOptions::default() };

        let mut planner = TagPlanner::new(&approval, current.to_vec(), &options);
        let mut reads = Vec::new();
        loop {
            match planner.next_step() {
                PlanStep::CheckReleaseLogs(position) => {
                    reads.push("release logs".to_owned());
                    planner.record_release_logs(position, false);
                }
                PlanStep::FindHigherVersionTag(position) => {
                    reads.push("version tags".to_owned());
                    planner.record_higher_version_tag(position, None);
                }
                PlanStep::FindPreviousVersionTag(position) => {
                    reads.push("previous release".to_owned());
                    planner.record_previous_version_tag(position, None);
                }
                PlanStep::SearchNewerRelease(request) => {
                    reads.push(format!("{:?}", request.scope));
                    planner.record_search(request.tag, None);
                }
                PlanStep::Done(_) => break,
            }
        }
        assert_eq!(reads.join(", "), expected, "{git_ref} for {current:?} with {options:?}");
    }
}

#[test]
fn the_answers_to_the_planner_decide_its_next_step() {
    let approval = approve(LINES, "v1.4.2");
    let options = TagMoveOptions::default();
    let tag = |name: &str| name.parse::<Tag>().unwrap();
    let plan_with_releases = || {
        let current = [("1", "1.4.1"), ("latest", "2.0.0")].map(|(name, version)| {
            let digest = Digest::of(version.as_bytes());
            let version = ReleaseVersion::parse(version);
            let target =
                CurrentTagTarget::Release { digest, sequence: 4, commit: sample_commit('a'), version };
            CurrentTag::new(tag(name), TagKind::Newest, target)
        });
        let planner = TagPlanner::new(&approval, current.to_vec(), &options);
        assert!(matches!(planner.next_step(), PlanStep::CheckReleaseLogs(1)));
        planner
    };

    // `latest` stays on 2.0.0, so it is a rival for `1`.
    let mut planner = plan_with_releases();
    planner.record_release_logs(1, false);
    let PlanStep::SearchNewerRelease(request) = planner.next_step() else { panic!("no search") };
    assert_eq!(
        (request.current_digest, &request.ignored_tags),
        (Some(Digest::of(b"1.4.1")), &parse_tags("1"))
    );
    planner.record_search(request.tag, Some(NewerReleaseResult::NewerRelease(tag("1.5.0"))));
    let PlanStep::Done(plan) = planner.next_step() else { panic!("no plan") };
    assert!(
        matches!(&plan.steps[..], [TagStep::Refuse(refusal), TagStep::Skip(_)] if refusal.reason == Reason::TagBehind)
    );

    // Without its entry in the log, 2.0.0 can neither keep `latest` nor lose it.
    let mut planner = plan_with_releases();
    planner.record_release_logs(1, true);
    assert!(matches!(planner.next_step(), PlanStep::FindHigherVersionTag(1)));
    planner.record_higher_version_tag(1, Some(tag("2.0.0")));
    assert_eq!(planner.tags()[1].higher_version_tag, Some(tag("2.0.0")));
    let PlanStep::Done(plan) = planner.next_step() else { panic!("no plan") };
    assert!(matches!(&plan.steps[1], TagStep::Refuse(refusal) if refusal.reason == Reason::TagUnverified));
}

#[test]
fn version_tags_are_only_read_if_the_votes_leave_a_choice() {
    let policy = sample_policy(&format!("quorum = 2\n{LINES}"), "");
    for (commits, expected) in [
        (&["1 v1.4.2 main"][..], ""),
        (&["1 v1.4.2", "2 main"], "1.4.2"),
        (&["1 v1.4.2 v1.5.0"], "1.4.2 1.5.0"),
    ] {
        let image =
            SampleImage::new("app", commits).with_statements_of(SampleImage::new("other", &["3 v2.0.0"]));
        let found = list_version_tags_to_read(&policy, &image.candidate, &image.evidence);
        assert_eq!(found, parse_tags::<BTreeSet<_>>(expected), "{commits:?}");
    }
}

#[test]
fn the_version_tags_of_a_git_ref_have_its_whole_version() {
    for (rules, git_ref, expected) in [
        ("", "refs/tags/v1.4.2", "1.4.2 v1.4.2"),
        ("", "refs/heads/main", ""),
        ("tag = [{ name = 'v*', rule = 'immutable' }]", "refs/tags/v1.4.2", "v1.4.2"),
        (LINES, "refs/tags/v1.4.2", "1.4.2"),
        (VARIANTS, "refs/tags/v1.4.2", "1.4.2 1.4.2-cuda"),
    ] {
        let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
        let found = list_version_tags_of_ref(&policy, &"ghcr.io/acme/app".parse().unwrap(), git_ref);
        assert_eq!(found, parse_tags::<BTreeSet<_>>(expected), "{git_ref} with {rules}");
    }
}

#[test]
fn a_rollback_ignores_a_newer_release_that_is_known() {
    let [tag, newer] = ["latest", "1.5.0"].map(|name| name.parse::<Tag>().unwrap());
    let searches = [(tag.clone(), NewerReleaseResult::NewerRelease(newer.clone()))].into();
    let current = [CurrentTag::new(tag, TagKind::Newest, CurrentTagTarget::Absent)];

    for (allow_rollback, step) in
        [(false, TagStep::WriteNewer(TagMove::Create, newer)), (true, TagStep::Write(TagMove::Create))]
    {
        let options = TagMoveOptions { allow_rollback, ..TagMoveOptions::default() };
        assert_eq!(plan_tags(&approve("", "v1.4.2"), &current, &searches, &options).steps, [step]);
    }
}

#[test]
fn a_withdrawn_release_stays_withdrawn_if_a_further_check_refuses_it() {
    let withdrawn = CurrentTagTarget::Withdrawn { digest: Digest::of(b"old") };
    assert_eq!(withdrawn.clone().into_former(), withdrawn);
}
