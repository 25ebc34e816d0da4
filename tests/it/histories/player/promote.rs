//! `promote`: alone, while it waits for votes, and during another promotion.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_bed::{Store, WitnessMemory};

use super::{Player, split_arguments};
use crate::histories::faults::{Fault, Requests};
use crate::histories::model::Model;
use crate::histories::process::Outcome;
use crate::histories::promises::promote::{Request, check_newest_tags, check_result, check_success};
use crate::histories::promises::recovery::{Attempt, check_dry_run_is_dry, check_prediction, check_recovery};
use crate::histories::promises::tag_writes::check_tag_write;
use crate::histories::promises::wait::{Waiting, check_waiting, expect_waiting};
use crate::histories::steps::{Meanwhile, Place, PromoteOption, Promotion, Step};

/// `--wait` in seconds. This is the longest wait that still looks for votes every second.
const WAIT: u64 = 40;
/// `--timeout` in seconds, if the votes come after it.
const SHORT_TIMEOUT: u64 = 4;
/// A promotion counts as waiting when it has sent the same request for votes this often.
const READS_BEFORE_WAITING: usize = 3;

/// Everything that a promotion changes, except for the transparency log.
#[derive(Clone)]
struct SavedState {
    store: Store,
    witness: WitnessMemory,
    releases: BTreeSet<(Place, String)>,
}

impl Player<'_> {
    pub(super) fn promote(&mut self, step: &Step, promotion: &Promotion) {
        let before = self.read_model();
        let request = Request::new(promotion, step.build.commit, &before);
        match &promotion.meanwhile {
            Meanwhile::Nothing => self.promote_alone(&before, &request, step),
            Meanwhile::LateSteps { steps, are_slow } => {
                self.promote_and_wait(&before, &request, step.fault, steps, *are_slow)
            }
            Meanwhile::Rival { step, after } => self.promote_with_rival(&before, &request, step, *after),
        }
    }

    fn promote_alone(&mut self, before: &Model, request: &Request<'_>, step: &Step) {
        let dry_run = request.has(PromoteOption::DryRunFirst).then(|| self.run_dry(before, request));
        let start = self.save_state();
        let first = self.attempt_promotion(request, step.fault);
        if first.outcome.fault.is_some() {
            return self.recover(request, start, &first);
        }
        if let Some((dry_run, release)) =
            dry_run.zip(request.find_release(before)).filter(|_| request.is_predictable(before))
        {
            self.note(check_prediction(&dry_run, &first.outcome, &release.digest));
        }
        if step.is_repeated && first.outcome.is_success() {
            self.repeat(|player| drop(player.attempt_promotion(request, None)));
        }
    }

    fn run_dry(&mut self, before: &Model, request: &Request<'_>) -> Outcome {
        let outcome = self.run(&self.list_arguments(request, "--dry-run --output json"), None);
        let after = self.read_model();
        self.note(check_dry_run_is_dry(before, &after));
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
        self.note(check_recovery(request.promotion.target, disturbed, &repeat, &undisturbed));

        let point = if request.has(PromoteOption::Abandon) { "fault" } else { "repeat" };
        self.log(&format!("the history goes on from the state after the {point}"));
        self.restore_state(end);
    }

    fn promote_and_wait(
        &mut self,
        before: &Model,
        request: &Request<'_>,
        fault: Option<Fault>,
        late: &[Step],
        are_slow: bool,
    ) {
        let (wait, timeout) = (WAIT * self.patience, SHORT_TIMEOUT * self.patience);
        let options = format!(
            "--wait {wait}s {}",
            if are_slow { format!("--timeout {timeout}") } else { String::new() }
        );
        let is_required = expect_waiting(before, request) == Waiting::Required;
        let (mut process, start) = (
            self.start(&self.list_arguments(request, &options), fault.filter(|_| is_required)),
            Instant::now(),
        );

        let is_missing = request.find_release(before).is_none();
        let is_waiting = process.serve_until(&mut self.store, |process, request| {
            (is_missing || Requests::Votes.includes(request))
                && process.count_earlier(request) >= READS_BEFORE_WAITING
                && !process.injector.is_active()
                && (!are_slow || start.elapsed() > Duration::from_secs(timeout))
        });
        let checked = check_waiting(before, request, &process, is_waiting);
        if !is_waiting {
            let outcome = self.finish(process);
            self.has_timed_out |= start.elapsed().as_secs() >= wait;
            let is_broken = checked.is_err();
            self.note(checked);
            if !is_broken {
                self.check_promotion(before, request, outcome);
            }
            return late.iter().for_each(|step| self.perform(step));
        }
        self.note(checked);
        process.injector.end_fault();
        self.log("while it waits:");
        let held_since = Instant::now();
        late.iter().for_each(|step| self.perform(step));

        let ready = self.read_model();
        let find_digest = |model| request.find_release(model).map(|image| image.digest);
        if expect_waiting(&ready, request) != Waiting::Forbidden
            || !is_missing && find_digest(before) != find_digest(&ready)
        {
            return self.log("the waiting promotion is cancelled");
        }
        self.log("the waiting promotion goes on:");
        // The outage is over, so it is no reason to give up.
        let outcome = Outcome { fault: None, ..self.finish(process) };
        // If the steps after the wait were fast, the load of the machine is not the cause of a timeout.
        self.has_timed_out &= held_since.elapsed().as_secs() >= timeout / 2;
        self.has_timed_out |= start.elapsed().as_secs() >= wait;
        self.check_promotion(&ready, request, outcome);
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
        self.note(check_newest_tags(before, &after, request, &outcome));
        self.remember_release(before, &after, request, &outcome);
        self.attempt_promotion(request, None);
    }

    fn attempt_promotion(&mut self, request: &Request<'_>, fault: Option<Fault>) -> Attempt {
        let before = self.read_model();
        let outcome = self.run(&self.list_arguments(request, ""), fault);
        self.check_promotion(&before, request, outcome)
    }

    fn check_promotion(&mut self, before: &Model, request: &Request<'_>, outcome: Outcome) -> Attempt {
        let after = self.read_model();
        self.check_writes(request, &outcome);
        self.note(check_result(before, request, &outcome));
        self.note(check_success(before, &after, request, &outcome));
        self.note(check_newest_tags(before, &after, request, &outcome));
        self.remember_release(before, &after, request, &outcome);
        Attempt { outcome, after }
    }

    fn check_writes(&mut self, request: &Request<'_>, outcome: &Outcome) {
        for (index, write) in outcome.tag_writes.iter().enumerate() {
            let model = self.reader.read_model(&write.store_before, &self.policy);
            self.note(check_tag_write(&model, request, write, &outcome.tag_writes[..index]));
        }
    }

    /// From now on, the promoted image must not depend on its candidate tags.
    fn remember_release(&mut self, before: &Model, after: &Model, request: &Request<'_>, outcome: &Outcome) {
        let Some(release) = request.find_release(before) else { return };
        let place = request.promotion.target;
        let is_written = outcome.tag_writes.iter().any(|write| write.digest == release.digest);
        let names_release = |tag: &String| after.repository(place).tags.get(tag) == Some(&release.digest);
        if is_written
            || outcome.is_success() && request.list_required_tags(&release).iter().any(names_release)
        {
            self.releases.insert((place, release.digest));
        }
    }

    fn list_arguments(&self, request: &Request<'_>, more_options: &str) -> Vec<String> {
        let Promotion { source, target, tags, .. } = request.promotion;
        let mut arguments = split_arguments(
            &format!("promote {} {more_options}", self.project.reference(Place::Origin, source)),
            &[],
        );
        let mut add = |words: &[&str]| arguments.extend(split_arguments("", words));
        tags.iter().for_each(|tag| add(&["--tag", tag]));
        request.adopted.iter().for_each(|digest| add(&["--adopt", digest]));
        if *target == Place::Mirror {
            add(&["--to", &self.project.repository(Place::Mirror)]);
        }
        if let Some(commit) = request.expected_commit() {
            add(&["--expect-commit", &commit.hash()]);
        }
        if request.has(PromoteOption::AllowRollback) {
            add(&["--allow-rollback"]);
        }
        if request.has(PromoteOption::Record) {
            add(&["--record", "--key", &self.project.fixtures.path("record.key")]);
        }
        if self.policy.setup.has_release_log {
            add(&["--anchor", "releases.key"]);
        }
        arguments
    }

    fn save_state(&self) -> SavedState {
        SavedState {
            store: self.store.clone(),
            witness: self.project.witness.save(),
            releases: self.releases.clone(),
        }
    }

    fn restore_state(&mut self, state: SavedState) {
        (self.store, self.releases) = (state.store, state.releases);
        self.project.witness.restore(state.witness);
    }
}
