//! What the statements about an image ask of the second builder `garnix`.

use super::sample_changes::WITH_PROVENANCES;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_commit;
use crate::attestation::Statement;
use crate::policy::rebuild::{RebuildAction, RefToRebuild, plan_rebuild_actions, rule_allows_ref};

const SOURCE: &str = "git+https://git.example/app";
const TARGETS: &str = "targets = ['app', 'debug']";

type StatementChange = fn(&mut Statement);

/// The statements of one commit, with the source and target of the project.
fn statements_of(commit: &str) -> SampleImage {
    let image = SampleImage::new("app", &[commit]).with_source(SOURCE);
    image.change_statements(|statement| statement.build.target = Some("app".to_owned()))
}

/// The actions for `main`, which is the only ref of the commit `1`.
fn plan(lines: &str, image: &SampleImage) -> String {
    plan_with(lines, image, &["refs/heads/main"], None)
}

/// The actions for `main`, if the commit `1` has these refs, and the owner of the machine allows this target.
fn plan_with(lines: &str, image: &SampleImage, refs_of_commit: &[&str], target: Option<&str>) -> String {
    let checkout = RefToRebuild {
        builder: "garnix",
        source: Some(SOURCE),
        git_ref: "refs/heads/main",
        commit: &sample_commit('1'),
        refs_of_commit,
        sequence: 1,
        target,
        system: "x86_64-linux".parse().unwrap(),
    };
    let policy = sample_policy(&format!("quorum = 2\nsources = [{SOURCE:?}]\n{lines}"), "");

    let actions = plan_rebuild_actions(&policy, &image.candidate, &image.evidence, checkout, sample_time());
    let words = actions.iter().map(|action| match action {
        RebuildAction::Wait => "wait",
        RebuildAction::Voted => "voted",
        RebuildAction::Dissented => "dissented",
        RebuildAction::Contradiction(_) => "contradiction",
        RebuildAction::UnlistedTarget(_) => "unlisted target",
        RebuildAction::Build(order) if order.is_build_of_ref => "build",
        RebuildAction::Build(_) => "build, maybe of another ref",
    });
    words.collect::<Vec<_>>().join(", ")
}

#[test]
fn only_the_vote_of_another_builder_for_this_ref_gives_work() {
    for (commit, expected) in [
        ("1 main", "build"),
        ("1 -", "wait"),
        ("1 - main", "wait"),
        ("1 !main", "wait"),
        ("2 main", "wait"),
        ("1 next", "wait"),
        ("1 v1.0.0", "contradiction"),
        ("1 main main", "voted"),
        ("1 main next", "build"),
        ("1 main !main", "dissented"),
    ] {
        assert_eq!(plan(TARGETS, &statements_of(commit)), expected, "{commit}");
    }

    let provenance = statements_of("1 main").with_provenances_of("github");
    assert_eq!(plan(WITH_PROVENANCES, &provenance), "build");
    assert_eq!(plan("", &provenance), "wait");
}

#[test]
fn only_the_provenance_of_another_builder_for_this_commit_gives_work() {
    for (commit, builder, expected) in
        [("1 main", "github", "build"), ("1 - main", "garnix", "wait"), ("2 main", "github", "wait")]
    {
        let provenance = statements_of(commit).with_provenances_of(builder);
        assert_eq!(plan(WITH_PROVENANCES, &provenance), expected, "{commit}");
    }
}

#[test]
fn a_provenance_without_a_ref_may_be_about_another_ref_of_the_commit() {
    const REFS: [&str; 2] = ["refs/heads/main", "refs/tags/v1.0.0"];
    for (kind, refs, expected) in [
        ("https://slsa.dev/provenance/v1", &REFS[..], "build"),
        ("nix-seed/provenance", &REFS[..1], "build"),
        ("nix-seed/provenance", &REFS[..], "build, maybe of another ref"),
    ] {
        let provenance = statements_of("1 main").with_provenances_of_type("github", kind);
        let lines = format!("types = ['{kind}']\nunbound = true");
        assert_eq!(plan_with(&lines, &provenance, refs, None), expected, "{kind}: {refs:?}");
    }
}

#[test]
fn a_vote_for_another_target_than_the_owner_allows_is_only_a_finding_if_the_policy_lists_no_targets() {
    for (lines, target, expected) in
        [("", "app", "build"), ("", "debug", "contradiction"), (TARGETS, "debug", "wait")]
    {
        assert_eq!(
            plan_with(lines, &statements_of("1 main"), &["refs/heads/main"], Some(target)),
            expected,
            "{lines}: {target}"
        );
    }
}

#[test]
fn only_the_refs_of_a_rule_are_rebuilt() {
    let policy = sample_policy("quorum = 2\nrefs = ['main']", "");
    for (git_ref, is_allowed) in
        [("refs/heads/main", true), ("refs/heads/next", false), ("refs/tags/main", false)]
    {
        assert_eq!(rule_allows_ref(&policy.image_rules()[0], git_ref), is_allowed, "{git_ref}");
    }
}

#[test]
fn a_vote_chooses_neither_the_sequence_nor_an_unlisted_target() {
    let with_sequence = statements_of("1 main").change_statements(|vote| vote.build.sequence = 9);
    assert_eq!(plan(TARGETS, &with_sequence), "contradiction");
    assert_eq!(plan("targets = ['web']", &statements_of("1 main")), "contradiction");
    assert_eq!(plan("", &statements_of("1 main")), "unlisted target");
}

#[test]
fn a_builder_does_not_vote_against_its_own_dissent() {
    let changes: [(StatementChange, &str); 4] = [
        (|dissent| dissent.build.target = None, "dissented"),
        (|dissent| dissent.build.source_uri = Some("git+https://git.example/fork".to_owned()), "dissented"),
        (|dissent| dissent.build.target = Some("debug".to_owned()), "build"),
        (|dissent| dissent.build.sequence = 9, "build"),
    ];
    for (number, (change, expected)) in changes.into_iter().enumerate() {
        let image =
            statements_of("1 main").with_statements_of(statements_of("1 - !main").change_statements(change));
        assert_eq!(plan(TARGETS, &image), expected, "change {number}");
    }
}
