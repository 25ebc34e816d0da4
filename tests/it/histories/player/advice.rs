//! Runs each `promote` command that any command prints.

use super::{Player, split_arguments};
use crate::histories::git::{Commit, GitRef};
use crate::histories::process::Outcome;
use crate::histories::promises::advice::{Advice, ShownPlan, check_advice, check_follows_git};
use crate::histories::promises::promote::{Request, check_newest_tags, check_success};
use crate::histories::steps::{ConcurrentEvent, PromoteOption, Promotion, RepositoryRole};

impl Player<'_> {
    pub(super) fn collect_advice(&mut self, outcome: &Outcome) {
        for advice in Advice::list(outcome, &self.project.host) {
            self.advice.push((advice, self.save_state()));
        }
    }

    /// Runs each collected command on a copy of the state in which it was printed.
    pub(super) fn try_all_advice(&mut self) {
        for (advice, state) in std::mem::take(&mut self.advice) {
            let end = self.save_state();
            self.log("a printed command, on a copy of the state:");
            self.restore_state(state);
            self.run_advice(&advice);
            self.restore_state(end);
        }
        // Two dry runs can print each other.
        self.advice.clear();
    }

    /// Runs one collected command as a part of the history.
    pub(super) fn follow_advice(&mut self, command: &str) {
        if let Some(position) = self.advice.iter().position(|(advice, _)| advice.command == command) {
            let (advice, _) = self.advice.remove(position);
            self.run_advice(&advice);
        }
    }

    fn run_advice(&mut self, advice: &Advice) {
        let command = advice.command.replace("KEY_FILE", "releases.key");
        let arguments = split_arguments(command.strip_prefix("quorate ").unwrap(), &[]);
        let before = self.read_model();
        let outcome = self.run(&arguments, None);
        let after = self.read_model();

        let (promotion, commit) = self.parse_promotion(&arguments);
        let adopted = list_values(&arguments, "--adopt").cloned().collect();
        let request = Request { adopted, ..Request::new(&promotion, commit, &before) };
        self.record_violation(check_advice(&before, advice, &request, &outcome));
        if advice.plan == ShownPlan::ScheduledJob {
            self.record_violation(check_follows_git(&before, &request, &outcome, &self.git_tags));
        }

        // The model only has promotions of images in the origin.
        if promotion.target == RepositoryRole::Origin && !outcome.tag_writes.is_empty() {
            self.check_writes(&request, &outcome);
            self.record_violation(check_success(&before, &after, &request, &outcome));
            self.record_violation(check_newest_tags(&before, &after, &request, &outcome));
        }
    }

    /// The promotion of a command, and the commit that its `--expect-commit` or its candidate tag names.
    pub(super) fn parse_promotion(&self, arguments: &[String]) -> (Promotion, Commit) {
        let (target, source) = (RepositoryRole::ALL.into_iter())
            .find_map(|place| Some((place, arguments[1].strip_prefix(&self.project.repository(place))?)))
            .unwrap();
        let hash = list_values(arguments, "--expect-commit").next();
        let commit = (0..10).map(Commit).find(|commit| Some(&commit.hash()) == hash);
        let of_candidate = (0..10).map(Commit).find(|commit| commit.candidate_tag() == source[1..]);

        let has = |option: &str| arguments.iter().any(|word| word == option);
        let options = [
            (commit.is_some(), PromoteOption::ExpectCommit),
            (has("--allow-rollback"), PromoteOption::AllowRollback),
        ];

        let promotion = Promotion {
            source: source[1..].to_owned(),
            target: if has("--to") && has("--allow-rollback") { RepositoryRole::Mirror } else { target },
            tags: list_values(arguments, "--tag").cloned().collect(),
            git_ref: list_values(arguments, "--ref").next().map(|git_ref| GitRef::parse(git_ref)),
            options: options.into_iter().filter_map(|(is_set, option)| is_set.then_some(option)).collect(),
            meanwhile: ConcurrentEvent::Nothing,
        };
        (promotion, commit.or(of_candidate).unwrap_or(Commit(0)))
    }
}

/// The values of an option that may be repeated.
fn list_values<'a>(arguments: &'a [String], option: &'a str) -> impl Iterator<Item = &'a String> {
    arguments.windows(2).filter(move |pair| pair[0] == option).map(|pair| &pair[1])
}
