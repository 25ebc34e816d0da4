//! The random choices of features, builds, tags and faults.

use super::{Feature, Generator};
use crate::histories::faults::{Failure, Fault, LASTING, Requests, Signal, Trigger};
use crate::histories::model::TagRules;
use crate::histories::steps::{Action, AfterStatus, Build, PushMethod, Tool};

impl Generator {
    /// How often this history uses a feature: never, sometimes or often.
    pub(super) fn weigh(&mut self, feature: Feature) -> usize {
        *self.weights.entry(feature).or_insert_with(|| self.random.pick(&[0, 1, 3]))
    }

    /// Decides whether to use a feature now. `percent` applies to histories that use it sometimes.
    pub(super) fn uses(&mut self, feature: Feature, percent: usize) -> bool {
        let weight = self.weigh(feature);
        self.random.has_chance(percent * weight)
    }

    /// Most jobs of a build use another tool, which needs no process.
    pub(super) fn choose_tool(&mut self) -> Tool {
        if self.random.has_chance(15) { Tool::Quorate } else { Tool::Other }
    }

    /// Picks a build. The latest one is the most likely.
    pub(super) fn pick_build(&mut self) -> Build {
        let any = self.random.pick(&self.builds);
        self.random.pick(&[any, self.builds[self.builds.len() - 1]])
    }

    /// Picks another build, if there is one.
    pub(super) fn pick_other_build(&mut self, build: Build) -> Build {
        let others: Vec<Build> = self.builds.iter().copied().filter(|other| *other != build).collect();
        if others.is_empty() { build } else { self.random.pick(&others) }
    }

    /// Picks a release tag of the build. Sometimes it is a tag of another build.
    pub(super) fn pick_tag(&mut self, build: Build) -> String {
        let build = if self.random.has_chance(10) { self.random.pick(&self.builds) } else { build };
        let rules = self.setup.tag_rules;
        let mut tags = rules.list_tags(build.git_ref);
        tags.push("latest".to_owned());
        if let Some(version) = build.git_ref.version().filter(|_| rules == TagRules::Default) {
            let [line, _] = version.lines();
            tags.push(self.random.pick(&[line, format!("v{version}"), format!("{version}-alpine")]));
        }
        self.random.pick(&tags)
    }

    pub(super) fn choose_fault(&mut self, action: &Action) -> Option<Fault> {
        use Requests::{All, Origin, TagLists, TagReads, Votes, Writes};
        let (percent, requests): (usize, &[Requests]) = match action {
            Action::Push(PushMethod::Default | PushMethod::Uncompressed)
            | Action::Assemble(Tool::Quorate) => (8, &[All, TagReads, Writes]),
            Action::Vote { tool: Tool::Quorate, .. } => (20, &[All, Votes, Writes]),
            Action::Promote(_) => (8, &[All, TagLists, TagLists, TagReads, Votes, Writes, Writes]),
            Action::Check { .. } => (12, &[All, Votes, Origin]),
            Action::Status(AfterStatus::CleanUp) => (12, &[All, TagLists, TagReads, Votes, Origin]),
            _ => return None,
        };
        if !self.uses(Feature::Faults, percent) {
            return None;
        }
        let requests = self.random.pick(requests);
        let skip =
            if requests == All { self.random.draw_below(16) } else { self.random.pick(&[0, 0, 0, 1, 2]) };
        let trigger = Trigger { requests, skip };
        let (failure, attempts) = (self.random.pick(&Failure::ALL), self.random.pick(&[1, 5, LASTING]));
        let failure = Fault::Failure { trigger, failure, attempts };
        let signal = Fault::Signal { trigger, signal: self.random.pick(&[Signal::INT, Signal::KILL]) };
        let late_tags = Fault::LateTags { reads: self.random.pick(&[1, 6]) };
        Some(match action {
            Action::Check { .. } | Action::Status(_) => failure,
            Action::Vote { .. } => self.random.pick(&[failure, signal, late_tags, Fault::LateListing]),
            _ => self.random.pick(&[failure, failure, failure, failure, signal, signal, late_tags]),
        })
    }
}
