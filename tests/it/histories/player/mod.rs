//! Plays a history: runs its commands, and checks the promises after each of them.

mod advice;
mod build;
mod check;
mod disputes;
mod edit;
mod failed_write;
mod moves;
mod other_tool;
mod promote;
mod publish;
mod scheduled_job;
mod status;
mod wait;

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::Arc;

use quorate_bed::Store;

use self::promote::SavedState;
use super::faults::Fault;
use super::fixtures::Fixtures;
use super::git::{Commit, Version};
use super::model::{Model, Policy, StoreReader};
use super::process::{Outcome, Process, RequestRouter};
use super::project::Project;
use super::promises::advice::Advice;
use super::promises::check::KeptVotes;
use super::promises::{self, CheckResult, Promise, Violation, recovery};
use super::steps::{Action, Checker, History, PushMethod, RepositoryRole, Setup, Step, Tool};

/// The factors for the time limits. A history is played again with the next factor if a command that broke a
/// promise also reached a time limit. So a busy machine only makes the test slower.
const TIME_LIMIT_FACTORS: [u64; 3] = [1, 4, 16];
/// The `--timeout` of commands that must not reach it, in seconds.
const LONG_TIMEOUT: u64 = 600;
/// These tags sort before all others, so a page of 1,000 ends with the first version.
const OLD_TAGS: usize = 999;

/// The result of a history.
#[derive(Default)]
pub struct Playback {
    /// The commands and edits, and the output of each command that broke a promise.
    pub transcript: Vec<String>,
    /// Each violation, with the index of its step.
    pub violations: Vec<(usize, Violation)>,
    /// The successful runs of `publish --all` that wrote a tag.
    pub publications: usize,
    /// The exit codes of the commands whose tag another job has changed before their retry.
    pub overtaken_commands: Vec<Option<i32>>,
    /// Whether a time limit may be the cause of a violation.
    needs_more_time: bool,
}

impl Playback {
    pub fn breaks(&self, promise: Promise) -> bool {
        self.violations.iter().any(|(_, violation)| violation.promise == promise)
    }
}

pub fn play_history(fixtures: &Fixtures, history: &History) -> Playback {
    let mut playback = Playback::default();
    for patience in TIME_LIMIT_FACTORS {
        playback = Player::new(fixtures, history, patience).play(&history.steps);
        if !playback.needs_more_time {
            break;
        }
    }
    playback
}

struct Player<'a> {
    project: Project<'a>,
    switchboard: RequestRouter,
    store: Store,
    policy: Policy,
    reader: StoreReader,
    /// The promoted images, by place and digest.
    releases: BTreeSet<(RepositoryRole, String)>,
    /// The git tags on the forge.
    git_tags: BTreeMap<Version, Commit>,
    kept_votes: BTreeMap<(Checker, RepositoryRole, String), KeptVotes>,
    /// The `promote` commands that the current step has printed, each with the state at that time.
    advice: Vec<(Advice, SavedState)>,
    patience: u64,
    /// The index of the current step.
    step: usize,
    /// Whether a command of the current step has reached a time limit.
    has_timed_out: bool,
    /// The output of the last command, until the transcript has it.
    output: String,
    playback: Playback,
}

impl<'a> Player<'a> {
    fn new(fixtures: &'a Fixtures, history: &History, patience: u64) -> Self {
        let (switchboard, policy) = (RequestRouter::start(), Policy::new(history.setup));
        let project = Project::new(fixtures, switchboard.host(), &policy);
        Self {
            store: create_store(history.setup),
            reader: StoreReader::new(project.repository(RepositoryRole::Origin)),
            project,
            switchboard,
            policy,
            releases: BTreeSet::new(),
            git_tags: BTreeMap::new(),
            kept_votes: BTreeMap::new(),
            advice: Vec::new(),
            patience,
            step: 0,
            has_timed_out: false,
            output: String::new(),
            playback: Playback::default(),
        }
    }

    /// Plays all steps, also after a violation. Otherwise one frequent fault would hide the others.
    fn play(mut self, steps: &[Step]) -> Playback {
        for (index, step) in steps.iter().enumerate() {
            (self.step, self.has_timed_out) = (index, false);
            let before = self.read_model();
            self.perform(step);

            let model = self.read_model();
            self.check_disputes(&before, &model);
            self.try_all_advice();
            self.record_violation(promises::build::check_vote_tags(&model));
            for (place, digest) in self.releases.clone() {
                self.record_violation(recovery::check_release_lasts(&model, place, &digest));
            }
            self.forget_incomplete_releases(&model);
        }
        self.playback
    }

    fn perform(&mut self, step: &Step) {
        if matches!(step.action, Action::Push(_)) {
            self.git_tags.extend(step.build.git_ref.version().map(|version| (version, step.build.commit)));
        }

        match &step.action {
            Action::Push(PushMethod::OtherTool) => self.push_with_other_tool(step.build),
            Action::Push(method) => self.push(step, *method),
            Action::Assemble(Tool::Other) => self.assemble_with_other_tool(step.build),
            Action::Assemble(Tool::Quorate) => self.assemble(step),
            Action::Vote { builder, stated, tool: Tool::Other } => {
                self.vote_with_other_tool(step.build, builder, *stated);
            }
            Action::Vote { builder, stated, tool: Tool::Quorate } => self.vote(step, builder, *stated),
            Action::Dissent { builder, is_logged } => self.dissent(step, builder, *is_logged),
            Action::Promote(promotion) => self.promote(step, promotion),
            Action::Check { checker, place, tag } => self.check(*checker, *place, tag, step.fault),
            Action::CheckPinned { checker, tag } => self.check_pinned(*checker, step.build, tag),
            Action::CheckGitTag => self.check_git_tag(step.build),
            Action::Status(after) => self.status(step, *after),
            Action::ScheduledJob => self.run_scheduled_job(step),
            Action::Publish { covers_all } => self.publish(step, *covers_all),
            Action::DeleteGitTag => self.delete_git_tag(step.build),
            Action::EditPolicy(edit) => self.edit_policy(step.build, *edit),
            Action::EditRegistry(edit) => self.edit_registry(step.build, edit),
            Action::MoveRegistry => self.move_registry(),
            Action::FailedWrite(tag, failure) => self.fail_write(step.build, *tag, *failure),
        }
    }

    /// Runs a command with the fault of its step, and again if the fault had an effect.
    fn run_to_completion(&mut self, step: &Step, attempt: impl Fn(&mut Self, Option<Fault>) -> Outcome) {
        let outcome = attempt(self, step.fault);
        if outcome.fault.is_some() {
            attempt(self, None);
        } else if step.is_repeated && outcome.is_success() {
            self.repeat(|player| drop(attempt(player, None)));
        }
    }

    /// Repeats a successful command.
    fn repeat(&mut self, run: impl FnOnce(&mut Self)) {
        let (before, log_size) = (self.read_model(), self.project.log.size());
        run(self);
        let after = self.read_model();
        self.record_violation(recovery::check_repeat(&before, &after, self.project.log.size() - log_size));
    }

    fn run(&mut self, arguments: &[String], fault: Option<Fault>) -> Outcome {
        let process = self.start(arguments, fault);
        self.finish(process)
    }

    fn start(&mut self, arguments: &[String], fault: Option<Fault>) -> Process {
        let command = self.prepare_command(arguments);
        self.switchboard.spawn(command, self.project.addresses, fault)
    }

    fn prepare_command(&mut self, arguments: &[String]) -> Command {
        self.log(&format!("quorate {}", arguments.join(" ")));
        self.output.clear();
        let mut command = self.project.command(arguments);
        command.env("QUORATE_TIMEOUT", format!("{LONG_TIMEOUT}s"));

        // Minutes pass between two steps, so no command waits for a deleted image.
        let home = command.get_envs().find(|(name, _)| *name == "HOME").and_then(|(_, home)| home).unwrap();
        let _ = std::fs::remove_dir_all(std::path::Path::new(home).join(".local/state/quorate/new-images"));

        command
    }

    fn finish(&mut self, process: Process) -> Outcome {
        let outcome = process.finish(&mut self.store);
        let code = outcome.code.map_or("killed".to_owned(), |code| format!("exit code {code}"));
        let fault = outcome.fault.map_or_default(|fault| format!(", after {fault:?}"));
        let tags: Vec<&str> = outcome.tag_writes.iter().map(|write| write.tag.as_str()).collect();
        let tags = if tags.is_empty() { String::new() } else { format!(", wrote {}", tags.join(" ")) };
        self.log(&format!("    # {code}{tags}{fault}"));
        self.has_timed_out |= outcome.has_timed_out();
        self.output = format!("{}{}", outcome.stdout, outcome.stderr);
        self.collect_advice(&outcome);
        outcome
    }

    fn read_model(&mut self) -> Model {
        self.reader.read_model(&self.store, &self.policy, self.project.addresses)
    }

    /// Records a violation, unless an earlier step has left the same one.
    fn record_violation(&mut self, checked: CheckResult) {
        let Err(violation) = checked else { return };
        if self.playback.violations.iter().any(|(_, known)| *known == violation) {
            return;
        }
        for line in std::mem::take(&mut self.output).lines() {
            self.log(&format!("    | {line}"));
        }
        self.log(&format!("    BROKEN: {:?}: {}", violation.promise, violation.detail));
        self.playback.needs_more_time |= self.has_timed_out;
        self.playback.violations.push((self.step, violation));
    }

    /// Adds a line to the transcript, without the host of the registry and the folder of the fixtures.
    fn log(&mut self, line: &str) {
        let line =
            line.replace(&format!("{}/", self.project.host), "").replace(&self.project.fixtures.path(""), "");
        self.playback.transcript.push(line);
    }
}

fn create_store(setup: Setup) -> Store {
    let paths = RepositoryRole::ALL.map(RepositoryRole::path);
    let mut store = Store::new(setup.registry, &paths);

    if setup.has_long_tag_lists {
        let old_tags: Arc<[String]> = (0..OLD_TAGS).map(|number| format!("0-old-{number:03}")).collect();
        for path in paths {
            store.repository_mut(path).dangling_tags = old_tags.clone();
        }
    }
    store
}

/// Splits a command line at its spaces. The words of `more` can contain spaces.
fn split_arguments(line: &str, more: &[&str]) -> Vec<String> {
    line.split_whitespace().chain(more.iter().copied()).map(str::to_owned).collect()
}
