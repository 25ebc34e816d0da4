//! The scheduled job: the plan of `status`, and one promotion for each of its tasks. `promote --ready` must do the same.

use serde_json::Value;

use super::promote::SavedState;
use super::{Player, split_arguments};
use crate::histories::faults::Fault;
use crate::histories::promises::promote::Request;
use crate::histories::promises::scheduled_job::{self, JobPromotion};
use crate::histories::promises::status::check_only_reads;
use crate::histories::steps::{Build, RepositoryRole, Step};

impl Player<'_> {
    pub(super) fn delete_git_tag(&mut self, build: Build) {
        if let Some(version) = build.git_ref.version() {
            self.log(&format!("by hand: delete the git tag of {version}"));
            self.git_tags.remove(&version);
        }
    }

    pub(super) fn run_scheduled_job(&mut self, step: &Step) {
        let Some(all_rows) = self.read_rows("--all") else { return };
        let Some(tasks) = self.read_tasks() else { return };
        self.record_violation(scheduled_job::check_late_versions(&all_rows, &tasks, &self.git_tags));
        let model = self.read_model();
        self.record_violation(scheduled_job::check_versions_in_git(&model, &tasks, &self.git_tags));

        let start = self.save_state();
        let mut fault = step.fault;
        for promotion in JobPromotion::list(&tasks) {
            if self.promote_late_version(&promotion, fault.take()) {
                return self.run_after_interruption(&promotion);
            }
        }

        self.compare_with_steps("promote --ready", start, Self::promote_ready);
    }

    fn promote_ready(&mut self) {
        self.write_git_bundle();
        let mut line = format!("promote --ready {}", self.project.repository(RepositoryRole::Origin));
        if self.policy.setup.has_release_log {
            line.push_str(" --release-log-key releases.key");
        }

        let mut command = self.prepare_command(&split_arguments(&line, &[]));
        command.env("GIT_DIR", self.project.link_to_git_bundle());
        let process = self.switchboard.spawn(command, self.project.addresses, None);
        self.finish(process);
    }

    /// Runs a command from the state before its steps. The history goes on from the state after the steps.
    pub(super) fn compare_with_steps(
        &mut self,
        command: &str,
        start: SavedState,
        run: impl FnOnce(&mut Self),
    ) {
        let (of_steps, end, advice_count) = (self.read_model(), self.save_state(), self.advice.len());
        self.log("for comparison, from the state before these steps:");
        self.restore_state(start);
        run(self);

        let of_command = self.read_model();
        self.record_violation(scheduled_job::check_same_as_steps(command, &of_steps, &of_command));
        self.advice.truncate(advice_count);
        self.restore_state(end);
    }

    fn run_after_interruption(&mut self, interrupted: &JobPromotion) {
        self.log("the next scheduled run:");
        let Some(tasks) = self.read_tasks() else { return };
        let model = self.read_model();
        self.record_violation(scheduled_job::check_interruption(&model, interrupted, &tasks));

        for promotion in JobPromotion::list(&tasks) {
            self.promote_late_version(&promotion, None);
        }
    }

    /// Returns whether the fault has hit the promotion.
    fn promote_late_version(&mut self, task: &JobPromotion, fault: Option<Fault>) -> bool {
        let repository = self.project.repository(RepositoryRole::Origin);
        let mut line = format!("promote {repository}@{} --expect-commit {}", task.digest, task.commit);
        line.extend(task.tags.iter().flat_map(|tag| [" --tag ", tag]));
        if self.policy.setup.has_release_log {
            line.push_str(" --release-log-key releases.key");
        }
        let arguments = split_arguments(&line, &[]);

        let before = self.read_model();
        let outcome = self.run(&arguments, fault);
        let (promotion, commit) = self.parse_promotion(&arguments);
        self.check_writes(&Request::new(&promotion, commit, &before), &outcome);
        self.record_violation(scheduled_job::check_writes(&before, task, &outcome, &self.git_tags));
        outcome.fault.is_some()
    }

    fn read_tasks(&mut self) -> Option<Vec<Value>> {
        let prefix = self.policy.setup.tag_rules.git_tag_prefix();
        let lines = self
            .git_tags
            .iter()
            .map(|(version, commit)| format!("{}\trefs/tags/{prefix}v{version}\n", commit.hash()));
        self.project.write("git-tags", &lines.collect::<Vec<_>>().concat());
        self.read_rows("--scheduled-job git- --forge-tags git-tags")
    }

    /// `None` if the status is incomplete, which fails the job. A release log can have a release whose votes are gone.
    fn read_rows(&mut self, options: &str) -> Option<Vec<Value>> {
        let line =
            format!("status {} --output json {options}", self.project.repository(RepositoryRole::Origin));
        let before = self.read_model();
        let outcome = self.run(&split_arguments(&line, &[]), None);
        let after = self.read_model();
        self.record_violation(check_only_reads(&before, &after, &outcome));

        let report: Value = serde_json::from_str(&outcome.stdout).ok().filter(|_| outcome.is_success())?;
        report["repositories"][0]["releases"].as_array().cloned()
    }
}
