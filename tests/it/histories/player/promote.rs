//! `promote`: alone, after a fault, and during another promotion.

use std::collections::BTreeSet;

use quorate_bed::{Store, WitnessMemory};

use super::{Player, split_arguments};
use crate::histories::faults::Fault;
use crate::histories::model::Model;
use crate::histories::process::Outcome;
use crate::histories::promises::dry_run::{check_dry_run_is_dry, check_prediction};
use crate::histories::promises::promote::{Request, check_newest_tags, check_result, check_success};
use crate::histories::promises::recovery::{Attempt, check_recovery};
use crate::histories::promises::tag_writes::{check_marks_of_rollback, check_tag_write};
use crate::histories::promises::untag::check_nothing_is_lost;
use crate::histories::steps::{ConcurrentEvent, PromoteOption, Promotion, RepositoryRole, Step};

/// Everything that a promotion changes, except for the transparency log.
pub(super) struct SavedState {
    store: Store,
    witness: WitnessMemory,
    releases: BTreeSet<(RepositoryRole, String)>,
}

impl Player<'_> {
    pub(super) fn promote(&mut self, step: &Step, promotion: &Promotion) {
        let before = self.read_model();
        let request = Request::new(promotion, step.build.commit, &before);
        match &promotion.meanwhile {
            ConcurrentEvent::Nothing if request.has(PromoteOption::Untag) => {
                self.promote_and_untag(&before, &request, step);
            }
            ConcurrentEvent::Nothing => self.promote_alone(&before, &request, step),
            ConcurrentEvent::LateSteps { steps, are_slow } => {
                self.promote_and_wait(&before, &request, step.fault, steps, *are_slow);
            }
            ConcurrentEvent::Rival { step, after } => {
                self.promote_with_rival(&before, &request, step, *after);
            }
        }
    }

    /// `release` must leave the same tags as `assemble` and this promotion. The history goes on as if neither had run.
    fn compare_with_release(&mut self, request: &Request<'_>) {
        let promote = self.list_arguments(request, "");
        let Some([_, candidate]) = promote.first_chunk().cloned() else { return };
        let has_other_options = promote
            .iter()
            .any(|word| ["--to", "--allow-rollback", "--record", "--ref"].contains(&word.as_str()));
        if has_other_options || !candidate.ends_with(&format!(":{}", request.commit.candidate_tag())) {
            return;
        }

        let (start, unchanged, advice_count) = (self.save_state(), self.save_state(), self.advice.len());
        // `release` checks the options of its promotion before it assembles.
        let is_invalid = self.run(&split_arguments("assemble", &[&candidate]), None).is_success()
            && self.run(&promote, None).code == Some(2);
        if !is_invalid {
            let release = [&["release".to_owned()], &promote[1..]].concat();
            self.compare_with_steps("release", start, |player| drop(player.run(&release, None)));
        }
        self.advice.truncate(advice_count);
        self.restore_state(unchanged);
    }

    fn promote_alone(&mut self, before: &Model, request: &Request<'_>, step: &Step) {
        if step.is_repeated {
            self.compare_with_release(request);
        }

        let dry_run = request.has(PromoteOption::DryRunFirst).then(|| self.run_dry(before, request));
        let start = self.save_state();
        let first = self.attempt_promotion(request, step.fault);
        if first.outcome.fault.is_some() {
            return self.recover(request, start, &first);
        }
        if let Some(dry_run) = dry_run {
            self.record_violation(check_prediction(&dry_run, &first.outcome));
        }
        if step.is_repeated && first.outcome.is_success() {
            self.repeat(|player| drop(player.attempt_promotion(request, None)));
        }
    }

    /// The candidate tag may be gone after the first attempt, so there is no repeat.
    fn promote_and_untag(&mut self, before: &Model, request: &Request<'_>, step: &Step) {
        let Attempt { outcome, after } = self.attempt_promotion(request, step.fault);
        self.record_violation(check_nothing_is_lost(before, &after, &outcome));
    }

    fn run_dry(&mut self, before: &Model, request: &Request<'_>) -> Outcome {
        let outcome = self.run(&self.list_arguments(request, "--dry-run --output json"), None);
        let after = self.read_model();
        self.record_violation(check_dry_run_is_dry(before, &after));
        outcome
    }

    /// Repeats a disturbed promotion, and compares both with an undisturbed one on a copy of the earlier state.
    fn recover(&mut self, request: &Request<'_>, start: SavedState, disturbed: &Attempt) {
        let abandoned = request.has(PromoteOption::Abandon).then(|| self.save_state());
        let repeat = self.attempt_promotion(request, None);
        let end = abandoned.unwrap_or_else(|| self.save_state());

        self.log("for comparison, from the state before the fault:");
        self.restore_state(start);
        let undisturbed = self.attempt_promotion(request, None);
        self.record_violation(check_recovery(request.promotion.target, disturbed, &repeat, &undisturbed));

        let point = if request.has(PromoteOption::Abandon) { "fault" } else { "repeat" };
        self.log(&format!("the history goes on from the state after the {point}"));
        self.restore_state(end);
    }

    /// The manual requires one promotion at a time. So either one may fail, but each write must still be right.
    fn promote_with_rival(&mut self, before: &Model, request: &Request<'_>, rival: &Step, after: usize) {
        let mut process = self.start(&self.list_arguments(request, ""), None);
        let mut requests = 0..after;
        process.serve_until(&mut self.store, |_, _| requests.next().is_none());
        self.log(&format!("after {after} requests:"));
        self.perform(rival);
        self.log("the first promotion goes on:");
        let outcome = self.finish(process);
        self.check_writes(request, &outcome);
        let after = self.read_model();
        self.record_violation(check_newest_tags(before, &after, request, &outcome));
        self.remember_release(before, request, &outcome);
        self.attempt_promotion(request, None);
    }

    fn attempt_promotion(&mut self, request: &Request<'_>, fault: Option<Fault>) -> Attempt {
        let before = self.read_model();
        let outcome = self.run(&self.list_arguments(request, ""), fault);
        self.check_promotion(&before, request, outcome)
    }

    pub(super) fn check_promotion(
        &mut self,
        before: &Model,
        request: &Request<'_>,
        outcome: Outcome,
    ) -> Attempt {
        let after = self.read_model();
        self.check_writes(request, &outcome);
        self.record_violation(check_result(before, request, &outcome));
        self.record_violation(check_success(before, &after, request, &outcome));
        self.record_violation(check_marks_of_rollback(before, &after, request, &outcome));
        self.record_violation(check_newest_tags(before, &after, request, &outcome));
        self.remember_release(before, request, &outcome);
        Attempt { outcome, after }
    }

    pub(super) fn check_writes(&mut self, request: &Request<'_>, outcome: &Outcome) {
        for (index, write) in outcome.tag_writes.iter().enumerate() {
            let model = self.reader.read_model(&write.store_before, &self.policy, self.project.addresses);
            self.record_violation(check_tag_write(&model, request, write, &outcome.tag_writes[..index]));
        }
    }

    /// An image that got a tag must no longer depend on its candidate tags. If no tag moves, `promote` only writes to a
    /// registry that it recognises as Gitea: `tests/peers/jobs/forge.rs` checks that.
    fn remember_release(&mut self, before: &Model, request: &Request<'_>, outcome: &Outcome) {
        let Some(release) = request.find_release(before) else { return };
        let place = request.promotion.target;
        if outcome.tag_writes.iter().any(|write| write.digest == release.digest) {
            self.releases.insert((place, release.digest));
        }
    }

    pub(super) fn list_arguments(&self, request: &Request<'_>, more_options: &str) -> Vec<String> {
        let Promotion { source, target, tags, git_ref, .. } = request.promotion;
        let by_tag = self.project.reference(RepositoryRole::Origin, source);
        let image = match self.store.repository(RepositoryRole::Origin.path()).tags.get(source) {
            Some(digest) if request.has(PromoteOption::Pinned) => format!("{by_tag}@{digest}"),
            Some(digest) if request.has(PromoteOption::ByDigest) && request.expected_commit().is_some() => {
                format!("{}@{digest}", self.project.repository(RepositoryRole::Origin))
            }
            _ => by_tag,
        };
        let mut arguments = split_arguments(&format!("promote {image} {more_options}"), &[]);
        let mut add = |words: &[&str]| arguments.extend(split_arguments("", words));
        for tag in tags {
            add(&["--tag", tag]);
        }
        for digest in &request.adopted {
            add(&["--adopt", digest]);
        }
        if request.has(PromoteOption::AdoptPrevious) {
            add(&["--adopt", "previous"]);
        }
        if *target == RepositoryRole::Mirror {
            add(&["--to", &self.project.repository(RepositoryRole::Mirror)]);
        }
        if let Some(commit) = request.expected_commit() {
            add(&["--expect-commit", &commit.hash()]);
        }
        if let Some(git_ref) = git_ref {
            add(&["--ref", &git_ref.full_name(self.policy.setup.tag_rules.git_tag_prefix())]);
        }
        if request.has(PromoteOption::AllowRollback) {
            add(&["--allow-rollback"]);
        }
        if request.has(PromoteOption::Record) {
            add(&["--record", "--key", &self.project.fixtures.path("record.key")]);
        }
        if request.has(PromoteOption::Untag) && *target == RepositoryRole::Origin {
            let candidate = request.commit.candidate_tag();
            add(&["--untag", &format!("{candidate},{candidate}-amd64,{candidate}-arm64")]);
        }
        if self.policy.setup.has_release_log {
            add(&["--release-log-key", "releases.key"]);
        }
        arguments
    }

    pub(super) fn save_state(&self) -> SavedState {
        SavedState {
            store: self.store.clone(),
            witness: self.project.witness.save(),
            releases: self.releases.clone(),
        }
    }

    pub(super) fn restore_state(&mut self, state: SavedState) {
        (self.store, self.releases) = (state.store, state.releases);
        self.project.witness.restore(state.witness);
    }
}
