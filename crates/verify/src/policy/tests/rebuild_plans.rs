//! What the statements about an image ask of the second builder `garnix`.

use jiff::SignedDuration;
use quorate_types::reason::Reason;

use super::sample_changes::{WITH_PROVENANCES, waive};
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_commit;
use crate::attestation::{Attestation, CommitHash, Statement};
use crate::policy::rebuild::{
    RebuildAction, RefToRebuild, is_copy_of_other_repository, plan_rebuild_actions, rule_allows_ref,
};
use crate::policy::rejected_votes::find_rejected_votes;

const SOURCE: &str = "git+https://git.example/app";
const TARGETS: &str = "targets = ['app', 'debug']";

type StatementChange = fn(&mut Statement);

/// The statements of one commit, with the source and target of the project.
fn statements_of(commit: &str) -> SampleImage {
    let image = SampleImage::new("app", &[commit]).with_source(SOURCE);
    image.change_statements(|statement| statement.build.target = Some("app".to_owned()))
}

fn checkout_of_main(commit: &CommitHash) -> RefToRebuild<'_> {
    RefToRebuild {
        builder: "garnix",
        key: None,
        source: Some(SOURCE),
        git_ref: "refs/heads/main",
        commit,
        refs_of_commit: &["refs/heads/main"],
        sequence: 1,
        target: None,
        system: "x86_64-linux".parse().unwrap(),
    }
}

/// The actions for `main`, which is the only ref of the commit `1`.
fn plan(lines: &str, image: &SampleImage) -> String {
    plan_with(lines, image, &["refs/heads/main"], None)
}

/// The actions for `main`, if the commit `1` has these refs, and the owner of the machine allows this target.
fn plan_with(lines: &str, image: &SampleImage, refs_of_commit: &[&str], target: Option<&str>) -> String {
    let commit = sample_commit('1');
    let checkout = RefToRebuild { refs_of_commit, target, ..checkout_of_main(&commit) };
    let policy = sample_policy(&format!("quorum = 2\nsources = [{SOURCE:?}]\n{lines}"), "");

    let actions = plan_rebuild_actions(&policy, &image.candidate, &image.evidence, checkout, sample_time());
    let words = actions.iter().map(|action| match action {
        RebuildAction::Wait => "wait",
        RebuildAction::Voted => "voted",
        RebuildAction::Expired(_) => "expired",
        RebuildAction::Dissented(_) => "dissented",
        RebuildAction::Contradiction(_) => "contradiction",
        RebuildAction::UnlistedTarget(_) => "unlisted target",
        RebuildAction::Build(order) if order.renews_vote && order.missing_proof.is_some() => "replace",
        RebuildAction::Build(order) if order.renews_vote => "renew",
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

#[test]
fn only_its_builder_corrects_a_missing_target_or_a_wrong_source() {
    let no_target: StatementChange = |vote| vote.build.target = None;
    let fork: StatementChange =
        |vote| vote.build.source_uri = Some("git+https://git.example/fork".to_owned());
    let cases: [(&str, StatementChange, &str, &str); 13] = [
        ("1 main", no_target, "1 main", "build"),
        ("1 main", fork, "1 main", "build"),
        ("1 main", |vote| vote.build.source_uri = None, "1 main", "build"),
        ("1 next", no_target, "1 main", "build"),
        ("1 - main", no_target, "1 main main", "voted"),
        ("1 main", no_target, "1 -", "contradiction"),
        ("1 main", no_target, "1 next", "contradiction"),
        ("1 main", no_target, "1 !main", "contradiction"),
        ("1 main", no_target, "2 main", "contradiction"),
        ("1 main", no_target, "1 - - main", "contradiction, build"),
        ("1 v9.0.0", fork, "1 main", "contradiction, build"),
        ("1 main", |vote| vote.build.sequence = 9, "1 main", "contradiction, build"),
        ("1 main", |vote| vote.build.target = Some("web".to_owned()), "1 main", "contradiction, build"),
    ];
    for (number, (mistaken, change, later, expected)) in cases.into_iter().enumerate() {
        let image =
            statements_of(mistaken).change_statements(change).with_statements_of(statements_of(later));
        assert_eq!(plan(TARGETS, &image), expected, "case {number}");
    }

    // Only the owner of the machine requires the target.
    let mistaken = statements_of("1 main").change_statements(no_target);
    assert_eq!(plan_with("", &mistaken, &["refs/heads/main"], Some("app")), "contradiction");
    let corrected = mistaken.with_statements_of(statements_of("1 main"));
    assert_eq!(plan_with("", &corrected, &["refs/heads/main"], Some("app")), "build");
}

/// Votes for `main` of these ages in hours: by the first builder, by this builder, and by another second builder.
fn votes_of_ages(ages: [&[i64]; 3]) -> SampleImage {
    let mut image = statements_of("1 main main main");
    for (vote, ages) in std::mem::take(&mut image.evidence.attestations).into_iter().zip(ages) {
        image.evidence.attestations.extend(ages.iter().map(|hours| {
            let time = sample_time() - SignedDuration::from_hours(*hours);
            Attestation::unsigned(
                vote.statement().clone(),
                vote.signer().clone(),
                vec![time],
                vote.bundle_digest(),
            )
        }));
    }
    image
}

#[test]
fn an_expired_vote_is_renewed_after_a_fresh_vote_of_another_builder() {
    let cases: [([&[i64]; 3], &str); 6] = [
        ([&[11], &[10], &[]], "voted"),
        ([&[30], &[29], &[]], "expired"),
        ([&[30, 11], &[29], &[]], "expired"),
        ([&[12, 5], &[11], &[]], "renew"),
        ([&[30], &[29], &[1]], "renew"),
        ([&[30, 2], &[29, 1], &[]], "voted"),
    ];
    for limit in ["max_age = '10h'", "verify_max_age = '10h'", "epoch = 2026-01-01T02:00:00Z"] {
        for (ages, expected) in cases {
            assert_eq!(
                plan(&format!("{TARGETS}\n{limit}"), &votes_of_ages(ages)),
                expected,
                "{limit}: {ages:?}"
            );
        }
    }

    let provenances = votes_of_ages([&[12, 5], &[11], &[]])
        .change_statements(|vote| vote.build.target = None)
        .with_provenances_of("github");
    assert_eq!(plan(&format!("{WITH_PROVENANCES}\nmax_age = '10h'"), &provenances), "renew");
}

#[test]
fn two_second_builders_do_not_renew_each_other_in_turns() {
    for other in [&[9][..], &[11, 9]] {
        let votes = votes_of_ages([&[12], &[11], other]);
        assert_eq!(plan(&format!("{TARGETS}\nmax_age = '10h'"), &votes), "expired", "{other:?}");
    }
}

fn without_witnesses(mut image: SampleImage) -> SampleImage {
    for vote in &mut image.evidence.attestations {
        *vote = vote.clone().with_missing_proof(Reason::LogUnwitnessed);
    }
    image
}

#[test]
fn only_an_own_vote_for_this_build_is_replaced_if_it_lacks_a_proof() {
    for (proven, unproven, expected) in [
        ("1 main", "1 - main", "replace"),
        ("1 main main", "1 - main", "voted"),
        ("1 main", "1 - next", "build"),
        ("1 main", "2 - main", "build"),
        ("1 main", "1 - - main", "build"),
        ("1 main", "1 - !main", "dissented"),
        ("1 -", "1 main main", "wait"),
    ] {
        let image = statements_of(proven).with_statements_of(without_witnesses(statements_of(unproven)));
        assert_eq!(plan(TARGETS, &image), expected, "{proven}, and {unproven}");
    }

    let misnamed = statements_of("1 - main").change_statements(|vote| vote.build.builder = "typo".into());
    assert_eq!(plan(TARGETS, &statements_of("1 main").with_statements_of(misnamed)), "build");
}

#[test]
fn a_vote_that_lacks_a_proof_neither_repeats_nor_prevents_a_renewal() {
    let cases: [([&[i64]; 3], i64, &str); 5] = [
        ([&[30, 2], &[29], &[]], 1, "replace"),
        ([&[30, 2], &[28], &[]], 29, "renew"),
        ([&[30, 2], &[], &[]], 29, "renew"),
        ([&[30], &[], &[]], 29, "expired"),
        ([&[30], &[29], &[]], 1, "expired"),
    ];
    for (ages, unproven_age, expected) in cases {
        let unproven = without_witnesses(votes_of_ages([&[], &[unproven_age], &[]]));
        let image = votes_of_ages(ages).with_statements_of(unproven);
        assert_eq!(
            plan(&format!("{TARGETS}\nmax_age = '10h'"), &image),
            expected,
            "{ages:?}, {unproven_age}"
        );
    }
}

/// The reason of each rejected vote for `main`, and whether it needs a fix.
fn list_rejections(lines: &str, image: &SampleImage) -> Vec<(Reason, bool)> {
    let policy = sample_policy(&format!("quorum = 2\nsources = [{SOURCE:?}]\n{lines}"), "");
    let commit = sample_commit('1');
    let rejected = find_rejected_votes(
        &policy,
        &image.candidate,
        &image.evidence,
        checkout_of_main(&commit),
        sample_time(),
    );
    rejected.iter().map(|vote| (vote.reason, vote.needs_fix())).collect()
}

#[test]
fn a_revocation_or_waiver_settles_a_vote_for_another_source() {
    let fork = statements_of("1 main")
        .with_source("git+https://git.example/fork")
        .signed_by("fourth", &[sample_time()]);
    let builder = "[[builder]]\nname = 'fourth'\noperator = 'fourth'\nkey = 'fourth.pub'";

    for (remedy, action, rejection) in [
        ("", "contradiction", (Reason::SourceNotAllowed, true)),
        ("revoked = { from = 2100-01-01T00:00:00Z }", "contradiction", (Reason::SourceNotAllowed, true)),
        ("revoked = 'compromised'", "wait", (Reason::KeyCompromised, false)),
        (&waive(&fork.evidence.attestations[0]), "wait", (Reason::Waived, false)),
    ] {
        let lines = format!("{TARGETS}\n{builder}\n{remedy}");
        assert_eq!(plan(&lines, &fork), action, "{remedy}");
        assert_eq!(list_rejections(&lines, &fork), [rejection], "{remedy}");
    }
}

#[test]
fn a_wait_is_only_explained_by_an_uncorrected_vote_of_another_builder_for_this_build() {
    for (mistaken, later, count) in [
        ("1 main", "1 -", 1),
        ("1 main", "1 main", 0),
        ("1 - main", "1 -", 0),
        ("1 next", "1 -", 0),
        ("2 main", "1 -", 0),
    ] {
        let image = statements_of(mistaken).change_statements(|vote| vote.build.target = None);
        let rejections = list_rejections(TARGETS, &image.with_statements_of(statements_of(later)));
        assert_eq!(rejections, vec![(Reason::TargetMissing, true); count], "{mistaken}, then {later}");
    }
}

#[test]
fn a_repository_is_a_copy_if_it_only_counts_the_votes_of_another_rule() {
    for (of_app, of_copy, is_copy) in [
        ("", "names = ['ghcr.io/acme/app']", true),
        ("names = ['ghcr.io/acme/old', 'ghcr.io/acme/app']", "names = ['ghcr.io/acme/app']", true),
        ("", "", false),
        ("", "names = ['ghcr.io/acme/app', 'ghcr.io/acme/copy']", false),
        ("", "names = ['ghcr.io/acme/without-rule']", false),
        ("names = ['ghcr.io/acme/copy']", "names = ['ghcr.io/acme/app']", false),
    ] {
        let copy =
            format!("repository = 'ghcr.io/acme/copy'\nplatforms = ['linux/amd64']\nquorum = 2\n{of_copy}");
        let policy = sample_policy(&format!("quorum = 2\n{of_app}\n[[image]]\n{copy}"), "");
        let found = ["app", "copy"].map(|name| {
            is_copy_of_other_repository(&policy, &format!("ghcr.io/acme/{name}").parse().unwrap())
        });
        assert_eq!(found, [false, is_copy], "{of_app}, {of_copy}");
    }
}
