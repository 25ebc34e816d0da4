//! `promote --wait`: the missing steps run while the promotion waits.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Player;
use crate::histories::faults::{Fault, Requests};
use crate::histories::model::Model;
use crate::histories::process::{Outcome, Process};
use crate::histories::promises::promote::Request;
use crate::histories::promises::wait::{Waiting, check_waiting, expect_waiting};
use crate::histories::steps::{PromoteOption, RepositoryRole, Step};

/// `--wait` in seconds. This is the longest wait that still looks for votes every second.
const WAIT: u64 = 40;
/// `--wait` for a new builder, which the promotion only notices after a minute, or at the end of the wait.
const WAIT_FOR_NEW_BUILDER: u64 = 12;
/// `--timeout` in seconds, if the votes come after it.
const SHORT_TIMEOUT: u64 = 4;
/// A promotion counts as waiting when it sends the same request for votes this often after its first pause.
const READS_BEFORE_WAITING: usize = 3;

/// A running promotion, and its time limits.
struct WaitingPromotion {
    process: Process,
    start: Instant,
    wait: Duration,
    timeout: Duration,
}

impl Player<'_> {
    pub(super) fn promote_and_wait(
        &mut self,
        before: &Model,
        request: &Request<'_>,
        fault: Option<Fault>,
        late: &[Step],
        are_slow: bool,
    ) {
        let must_wait = expect_waiting(before, request) == Waiting::Required;
        let mut promotion = self.start_waiting(request, fault.filter(|_| must_wait), are_slow);
        let WaitingPromotion { process, start, timeout, .. } = &mut promotion;
        let index = before.repository(RepositoryRole::Origin).find(&request.promotion.source);
        let mut reads_after_pause = BTreeMap::new();
        let is_waiting = process.serve_until(&mut self.store, |process, request| {
            // One attempt can also read votes several times, for the indexes under other tags with the same images.
            let reads = reads_after_pause.entry((request.method.clone(), request.path.clone())).or_insert(0);
            *reads += usize::from(process.has_paused());
            (index.is_none() || Requests::Votes.includes(request))
                && *reads >= READS_BEFORE_WAITING
                && !process.injector.is_active()
                && (!are_slow || start.elapsed() > *timeout)
        });
        let checked = check_waiting(before, request, process, is_waiting);
        if is_waiting {
            if checked.is_ok() {
                return self.end_wait(before, request, promotion, late);
            }
            // A promotion also repeats its requests if an attempt reaches `--timeout`. Only its output shows that.
            process.kill();
        }
        let outcome = self.finish(promotion.process);
        self.has_timed_out |= promotion.start.elapsed() >= promotion.wait;
        if checked.is_ok() {
            self.check_promotion(before, request, outcome);
        }
        self.record_violation(checked);
        for step in late {
            self.perform(step);
        }
    }

    fn start_waiting(
        &mut self,
        request: &Request<'_>,
        fault: Option<Fault>,
        has_short_timeout: bool,
    ) -> WaitingPromotion {
        let wait = if self.policy.unlisted.is_some() { WAIT_FOR_NEW_BUILDER } else { WAIT };
        let (wait, timeout) = (wait * self.patience, SHORT_TIMEOUT * self.patience);
        let timeout_option = if has_short_timeout { format!("--timeout {timeout}s") } else { String::new() };
        let arguments = self.list_arguments(request, &format!("--wait {wait}s {timeout_option}"));
        let mut command = self.prepare_command(&arguments);
        if request.has(PromoteOption::FetchPolicy) {
            self.log("    # with QUORATE_FETCH_POLICY");
            let checkout = self.project.push_policy();
            // A test can weaken the program with this variable. With the switch, printed commands would need this checkout.
            if command.get_envs().all(|(name, _)| name != "QUORATE_FETCH_POLICY") {
                command.current_dir(checkout).env("QUORATE_FETCH_POLICY", "true");
            }
        }

        WaitingPromotion {
            start: Instant::now(),
            process: self.switchboard.spawn(command, self.project.addresses, fault),
            wait: Duration::from_secs(wait),
            timeout: Duration::from_secs(timeout),
        }
    }

    /// Runs the late steps. If they complete the release, the promotion must finish it.
    fn end_wait(
        &mut self,
        before: &Model,
        request: &Request<'_>,
        promotion: WaitingPromotion,
        late: &[Step],
    ) {
        let WaitingPromotion { mut process, start, wait, timeout } = promotion;
        let held_since = Instant::now();
        process.injector.end_fault();
        self.log("while it waits:");
        for step in late {
            self.perform(step);
        }
        let follows_policy = request.has(PromoteOption::FetchPolicy);
        if follows_policy {
            self.project.push_policy();
        }

        let ready = self.read_model();
        let [old, new] = [before, &ready].map(|model| request.find_release(model).map(|image| image.digest));
        if expect_waiting(&ready, request) != Waiting::Forbidden || old.is_some() && old != new {
            if follows_policy && old == new {
                self.check_further_attempts(request, process);
            }
            return self.log("the waiting promotion is cancelled");
        }
        self.log("the waiting promotion goes on:");
        // The outage is over, so it is no reason to give up.
        let outcome = Outcome { fault: None, ..self.finish(process) };
        // If the steps after the wait were fast, the load of the machine is not the cause of a timeout.
        self.has_timed_out &= held_since.elapsed() >= timeout / 2;
        self.has_timed_out |= start.elapsed() >= wait;
        self.check_promotion(&ready, request, outcome);
    }

    /// The former policy may approve the release by now. Whatever the promotion writes must fit the current policy.
    fn check_further_attempts(&mut self, request: &Request<'_>, mut process: Process) {
        let mut first_counts = BTreeMap::new();
        process.serve_until(&mut self.store, |process, request| {
            let count = process.count_earlier(request);
            let first = *first_counts.entry((request.method.clone(), request.path.clone())).or_insert(count);
            Requests::Votes.includes(request) && count >= first + 2 * READS_BEFORE_WAITING
        });
        process.kill();

        let outcome = self.finish(process);
        self.check_writes(request, &outcome);
    }
}
