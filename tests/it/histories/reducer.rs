//! Reduces a history to the builds, steps and options that break a promise.

use std::collections::BTreeSet;

use super::generator::generate_history;
use super::steps::{Action, History, PLATFORMS, PromoteOption, Step};

type Simplification = fn(&mut History);

/// The options that a history can lose, by their names in `HISTORY_WITHOUT`.
const OPTIONS: [(&str, Simplification); 13] = [
    ("faults", |history| history.steps.iter_mut().for_each(|step| step.fault = None)),
    ("repeats", |history| history.steps.iter_mut().for_each(|step| step.is_repeated = false)),
    ("release-log", |history| history.setup.has_release_log = false),
    ("commit-time", |history| history.setup.has_commit_time = false),
    ("second-name", |history| history.setup.has_second_name = false),
    ("long-lists", |history| history.setup.has_long_tag_lists = false),
    ("arm64", |history| history.setup.platforms = &PLATFORMS[..1]),
    ("adopt", |history| remove_option(history, PromoteOption::Adopt)),
    ("adopt-previous", |history| remove_option(history, PromoteOption::AdoptPrevious)),
    ("allow-rollback", |history| remove_option(history, PromoteOption::AllowRollback)),
    ("expect-commit", |history| remove_option(history, PromoteOption::ExpectCommit)),
    ("record", |history| remove_option(history, PromoteOption::Record)),
    ("dry-run", |history| remove_option(history, PromoteOption::DryRunFirst)),
];

/// A part of the history of a seed.
#[derive(Clone)]
pub struct Selection {
    pub seed: u64,
    /// The indices of the steps. `None` for all.
    pub steps: Option<BTreeSet<usize>>,
    /// The names of the options to leave out.
    pub without: Vec<String>,
}

impl Selection {
    pub fn to_history(&self) -> History {
        let mut history = generate_history(self.seed);
        if let Some(indices) = &self.steps {
            history.steps = indices.iter().map(|index| history.steps[*index].clone()).collect();
        }
        for name in &self.without {
            let option = OPTIONS.iter().find(|(known, _)| known == name);
            let (_, simplify) = option.unwrap_or_else(|| panic!("`{name}` is not an option of a history"));
            simplify(&mut history);
        }
        history
    }

    /// The variables that select this history.
    pub fn to_variables(&self) -> String {
        let steps: Vec<String> = self.steps.iter().flatten().map(ToString::to_string).collect();
        let variables = [
            ("SEEDS", self.seed.to_string()),
            ("STEPS", steps.join(",")),
            ("WITHOUT", self.without.join(",")),
        ];
        let given = variables.iter().filter(|(_, value)| !value.is_empty());
        given.map(|(name, value)| format!("HISTORY_{name}={value}")).collect::<Vec<_>>().join(" ")
    }
}

/// Reduces the history of a seed that fails at `last_step`. It drops builds, then steps, then options.
pub fn reduce_history(seed: u64, last_step: usize, fails: impl Fn(&History) -> bool) -> Selection {
    let steps: Vec<Step> = generate_history(seed).steps;
    let mut smallest = Selection { seed, steps: Some((0..=last_step).collect()), without: Vec::new() };
    let mut try_change = |change: &dyn Fn(&mut Selection)| {
        let mut smaller = smallest.clone();
        change(&mut smaller);
        let history = smaller.to_history();
        if history != smallest.to_history() && fails(&history) {
            smallest = smaller;
        }
    };
    let mut try_without_steps = |is_dropped: &dyn Fn(usize) -> bool| {
        try_change(&|selection| {
            selection.steps.iter_mut().for_each(|kept| kept.retain(|index| !is_dropped(*index)));
        });
    };
    let commits: BTreeSet<_> = steps.iter().map(|step| step.build.commit).collect();
    for commit in commits {
        try_without_steps(&|index| steps[index].build.commit == commit);
    }
    // Later steps go first, because they depend on earlier ones.
    for dropped in (0..=last_step).rev() {
        try_without_steps(&|index| index == dropped);
    }
    for (name, _) in OPTIONS {
        try_change(&|selection| selection.without.push(name.to_owned()));
    }
    smallest
}

fn remove_option(history: &mut History, option: PromoteOption) {
    for step in &mut history.steps {
        if let Action::Promote(promotion) = &mut step.action {
            promotion.options.remove(&option);
        }
    }
}
