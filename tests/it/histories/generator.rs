//! Makes the history of a seed: three to seven builds, with events between them.
//!
//! Independent random steps rarely meet. So each event is about one build, and a command for that build follows it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_bed::StoreKind;

use super::faults::{Failure, Fault, LASTING, Requests, Signal, Trigger};
use super::git::{Commit, GitRef, Version};
use super::model::TagRules;
use super::random::Random;
use super::steps::{
    Action, BUILDERS, Build, Checker, History, Meanwhile, PLATFORMS, Place, PolicyEdit, PromoteOption,
    Promotion, PushMethod, RegistryEdit, Setup, Step, Tool,
};

/// Builds get these versions in random order, so many are hotfixes for an older line.
const VERSIONS: [&str; 8] =
    ["1.4.2", "1.4.3", "1.4.10", "1.5.0-rc.1", "1.5.0", "1.5.1", "2.0.0-rc.1", "2.0.0"];
/// A false vote can state this version, or this commit. Both are newer than all builds.
const FALSE_VERSION: &str = "9.9.9";
const FALSE_COMMIT: Commit = Commit(9);

/// Each seed leaves out some features, and uses others often.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    SameImages,
    SameCommits,
    Branches,
    Faults,
    Waits,
    Options,
    Reruns,
    Races,
    Mirrors,
    Clusters,
    Dissents,
    FalseVotes,
    PolicyEdits,
    TagEdits,
    Deletions,
}

type Event = fn(&mut Generator, Build);

const EVENTS: [(Feature, Event); 11] = [
    (Feature::Options, Generator::promote_and_check),
    (Feature::Reruns, Generator::rerun_jobs),
    (Feature::Races, Generator::race),
    (Feature::Mirrors, Generator::mirror),
    (Feature::Clusters, Generator::deploy),
    (Feature::Dissents, Generator::dissent),
    (Feature::FalseVotes, Generator::vote_falsely),
    (Feature::PolicyEdits, Generator::edit_policy),
    (Feature::TagEdits, Generator::edit_tag),
    (Feature::TagEdits, Generator::displace_latest),
    (Feature::Deletions, Generator::clean_up),
];

pub fn generate_history(seed: u64) -> History {
    let mut random = Random::new(seed);
    let setup = Setup {
        tag_rules: random.pick(&[TagRules::Default, TagRules::Init, TagRules::WithEdge]),
        quorum: random.pick(&[1, 2]),
        platforms: &PLATFORMS[..random.pick(&[1, 1, 1, 2])],
        registry: random.pick(&[
            StoreKind::WithReferrers,
            StoreKind::WithReferrers,
            StoreKind::WithoutReferrers,
            StoreKind::Gitea,
        ]),
        has_release_log: random.has_chance(20),
        needs_transparency: random.has_chance(5),
    };
    let mut generator = Generator {
        random,
        setup,
        weights: BTreeMap::new(),
        unused_versions: VERSIONS.iter().filter_map(|version| Version::parse(version)).collect(),
        builds: Vec::new(),
        mirrored: Vec::new(),
        steps: Vec::new(),
    };
    generator.add_builds();
    History { setup, steps: generator.steps }
}

struct Generator {
    random: Random,
    setup: Setup,
    weights: BTreeMap<Feature, usize>,
    unused_versions: Vec<Version>,
    builds: Vec<Build>,
    /// The tags in the mirror.
    mirrored: Vec<(Build, String)>,
    steps: Vec<Step>,
}

/// The builds and their jobs.
impl Generator {
    fn add_builds(&mut self) {
        let mut unpromoted = Vec::new();
        for content in ('A'..='G').take(3 + self.random.draw_below(5)) {
            let build = self.choose_build(content);
            let twin = self.builds.iter().copied().find(|earlier| earlier.content == build.content);
            self.builds.push(build);
            self.push(build);
            if self.uses(Feature::Waits, if twin.is_some() { 15 } else { 4 }) {
                self.wait_for_votes(build);
            } else {
                self.assemble_and_vote(build);
                unpromoted.push(build);
            }
            // The votes for a new commit must not change the position of an earlier release with the same image.
            if let Some(twin) = twin.filter(|_| self.random.has_chance(50)) {
                let other = self.pick_other_build(build);
                let promoted = self.random.pick(&[twin, other, other]);
                self.promote(promoted);
            }
            while !unpromoted.is_empty() && self.random.has_chance(75) {
                let build = self.random.take(&mut unpromoted);
                self.promote(build);
            }
            for _ in 0..self.random.draw_below(self.builds.len().min(2) + 1) {
                self.add_event();
            }
        }
        for build in unpromoted {
            self.promote_and_check(build);
        }
    }

    fn choose_build(&mut self, new_content: char) -> Build {
        let git_ref = if self.uses(Feature::Branches, 15) {
            GitRef::Main
        } else {
            GitRef::Tag(self.random.take(&mut self.unused_versions))
        };
        let build = Build { commit: Commit(self.builds.len() as u64), git_ref, content: new_content };
        if self.builds.is_empty() {
            return build;
        }
        let earlier = self.pick_build();
        if self.uses(Feature::SameCommits, 10) {
            let second_ref = Build { git_ref, ..earlier };
            let not_reproducible = Build { content: new_content, ..earlier };
            self.random.pick(&[
                second_ref,
                second_ref,
                not_reproducible,
                Build { git_ref, ..not_reproducible },
            ])
        } else if self.uses(Feature::SameImages, 25) {
            Build { content: earlier.content, ..build }
        } else {
            build
        }
    }

    fn push(&mut self, build: Build) {
        let method = match self.choose_tool() {
            Tool::Quorate => {
                self.random.pick(&[PushMethod::Default, PushMethod::Default, PushMethod::Uncompressed])
            }
            Tool::Other => PushMethod::OtherTool,
        };
        self.add(build, Action::Push(method));
    }

    /// Adds the index, and the votes of a quorum. Sometimes one vote is missing.
    fn assemble_and_vote(&mut self, build: Build) {
        let tool = self.choose_tool();
        self.add(build, Action::Assemble(tool));
        let count = self.setup.quorum - usize::from(self.random.has_chance(5));
        for builder in order_builders(build).into_iter().take(count) {
            self.vote(build, builder, build);
        }
    }

    fn vote(&mut self, build: Build, builder: &'static str, stated: Build) {
        let tool = if self.setup.needs_transparency { Tool::Quorate } else { self.choose_tool() };
        self.add(build, Action::Vote { builder, stated, tool });
    }

    /// Starts the promotion before the last jobs of the build.
    fn wait_for_votes(&mut self, build: Build) {
        let start = self.steps.len();
        self.assemble_and_vote(build);
        let late = if self.random.has_chance(25) { start } else { self.steps.len() - 1 };
        let steps = self.steps.split_off(late);
        let mut promotion = Promotion::of_candidate(build);
        for option in [PromoteOption::ExpectCommit, PromoteOption::Record] {
            promotion.options.extend(self.random.has_chance(30).then_some(option));
        }
        let are_slow = promotion.options.contains(&PromoteOption::Record);
        promotion.meanwhile = Meanwhile::LateSteps { steps, are_slow };
        let trigger = Trigger { requests: Requests::All, skip: self.random.draw_below(10) };
        let outage = Fault::Failure { trigger, failure: self.random.pick(&Failure::OUTAGES), attempts: 5 };
        let fault = self.random.has_chance(30).then_some(outage);
        self.add_with_fault(build, Action::Promote(promotion), fault);
    }

    fn promote(&mut self, build: Build) {
        let mut promotion = Promotion::of_candidate(build);
        if let Some(version) = build.git_ref.version().filter(|_| self.random.has_chance(5)) {
            promotion.source = version.to_string();
        }
        if self.uses(Feature::Options, 15) {
            let tags: BTreeSet<String> =
                (0..=self.random.draw_below(2)).map(|_| self.pick_tag(build)).collect();
            promotion.tags.extend(tags);
        }
        for (option, percent) in [
            (PromoteOption::Adopt, 10),
            (PromoteOption::AllowRollback, 4),
            (PromoteOption::ExpectCommit, 10),
            (PromoteOption::Record, 5),
            (PromoteOption::DryRunFirst, 8),
            (PromoteOption::Abandon, 20),
        ] {
            promotion.options.extend(self.uses(Feature::Options, percent).then_some(option));
        }
        if self.uses(Feature::Mirrors, 5) {
            promotion.target = Place::Mirror;
        }
        self.add(build, Action::Promote(promotion));
    }

    fn check(&mut self, build: Build) {
        let tag =
            if self.random.has_chance(30) { build.commit.candidate_tag() } else { self.pick_tag(build) };
        let mirrored = self.mirrored.iter().rfind(|(mirrored, _)| *mirrored == build).cloned();
        match mirrored.filter(|_| self.random.has_chance(70)) {
            Some((_, tag)) => self.check_tag(build, Place::Mirror, tag),
            None => self.check_tag(build, Place::Origin, tag),
        }
    }

    fn check_tag(&mut self, build: Build, place: Place, tag: String) {
        let checker = if self.uses(Feature::Clusters, 10) {
            Checker::Node
        } else {
            self.random.pick(&[Checker::Verify, Checker::Verify, Checker::Audit, Checker::Pack])
        };
        self.add(build, Action::Check { checker, place, tag });
    }
}

/// The events.
impl Generator {
    fn add_event(&mut self) {
        let mut events: Vec<Event> = vec![Self::check];
        for (feature, event) in EVENTS {
            events.extend(std::iter::repeat_n(event, self.weigh(feature)));
        }
        let build = self.pick_build();
        self.random.pick(&events)(self, build);
    }

    fn promote_and_check(&mut self, build: Build) {
        self.promote(build);
        self.check(build);
    }

    /// Runs the jobs of another build again. Usually that is an earlier one.
    fn rerun_jobs(&mut self, other: Build) {
        let build = self.pick_other_build(other);
        self.add(build, Action::Push(PushMethod::Default));
        self.assemble_and_vote(build);
        self.promote(build);
    }

    /// Deletes `latest` first, so that both promotions have a tag to write.
    fn race(&mut self, build: Build) {
        let other = self.pick_other_build(build);
        self.edit_registry(build, RegistryEdit::DeleteTag("latest".to_owned()));
        let step = Box::new(Step::new(other, Action::Promote(Promotion::of_candidate(other))));
        let meanwhile = Meanwhile::Rival { step, after: self.random.draw_below(30) };
        self.add_with_fault(
            build,
            Action::Promote(Promotion { meanwhile, ..Promotion::of_candidate(build) }),
            None,
        );
    }

    fn mirror(&mut self, build: Build) {
        let tag = self.pick_tag(build);
        if self.random.has_chance(60) {
            self.add(
                build,
                Action::Promote(Promotion { target: Place::Mirror, ..Promotion::of_candidate(build) }),
            );
        } else {
            self.edit_registry(build, RegistryEdit::CopyToMirror(tag.clone()));
        }
        self.mirrored.push((build, tag.clone()));
        if self.uses(Feature::Dissents, 20) {
            self.add_dissent(build);
        }
        let trigger = Trigger { requests: Requests::Origin, skip: 0 };
        let failure = self.random.pick(&Failure::ALL);
        let fault =
            self.random.has_chance(35).then_some(Fault::Failure { trigger, failure, attempts: LASTING });
        let checker = self.random.pick(&[Checker::Verify, Checker::Verify, Checker::Node, Checker::Webhook]);
        self.add_with_fault(build, Action::Check { checker, place: Place::Mirror, tag }, fault);
    }

    /// Asks a cluster about one image several times, so that its kept votes matter.
    fn deploy(&mut self, build: Build) {
        let checker = self.random.pick(&[Checker::Node, Checker::Webhook]);
        let check = Action::Check { checker, place: Place::Origin, tag: build.commit.candidate_tag() };
        let [voter, _, dissenter] = order_builders(build);
        let has_dissent = self.random.has_chance(40);
        if has_dissent {
            self.add_dissent(build);
        }
        self.add(build, check.clone());
        if has_dissent || self.random.has_chance(30) {
            self.edit_registry(build, RegistryEdit::DeleteVotes(if has_dissent { dissenter } else { voter }));
        }
        let failure = self.random.pick(&Failure::ALL);
        let fault = self.random.has_chance(60).then_some(Fault::lasting(failure));
        self.add_with_fault(build, check, fault);
    }

    fn dissent(&mut self, build: Build) {
        self.add_dissent(build);
        self.follow_up(build);
        if self.random.has_chance(40) {
            self.edit_registry(build, RegistryEdit::ListAllReferrers);
        }
        if self.random.has_chance(50) {
            self.add(build, Action::EditPolicy(PolicyEdit::WaiveDissents));
            self.follow_up(build);
        }
    }

    fn add_dissent(&mut self, build: Build) {
        let [.., builder] = order_builders(build);
        let fault = self.random.has_chance(25).then_some(Fault::LateListing);
        self.add_with_fault(build, Action::Dissent { builder }, fault);
    }

    /// Only one builder is dishonest, so that false votes have no quorum.
    fn vote_falsely(&mut self, build: Build) {
        if self.setup.quorum > 1 {
            let git_ref = GitRef::Tag(Version::parse(FALSE_VERSION).unwrap());
            let commit = self.random.pick(&[build.commit, FALSE_COMMIT]);
            self.vote(build, BUILDERS[0], Build { commit, git_ref, ..build });
        }
        self.follow_up(build);
    }

    fn edit_policy(&mut self, build: Build) {
        let edits = [PolicyEdit::WithdrawImage, PolicyEdit::WithdrawCommit, PolicyEdit::Revoke(BUILDERS[0])];
        let edit = self.random.pick(&edits);
        self.add(build, Action::EditPolicy(edit));
        self.follow_up(build);
        let other = self.pick_other_build(build);
        self.promote(other);
    }

    fn edit_tag(&mut self, build: Build) {
        let tags = self.setup.tag_rules.list_tags(build.git_ref);
        let tag = if tags.is_empty() { self.pick_tag(build) } else { self.random.pick(&tags) };
        if self.random.has_chance(20) {
            self.edit_registry(build, RegistryEdit::DeleteTag(tag));
        } else {
            let other = self.pick_other_build(build);
            self.edit_registry(other, RegistryEdit::MoveTag(tag.clone()));
            self.check_tag(other, Place::Origin, tag);
        }
        self.promote(build);
    }

    /// Takes `latest` from its release. The next promotion must find the newest release by the list of tags.
    fn displace_latest(&mut self, build: Build) {
        let tag = "latest".to_owned();
        let edit = self.random.pick(&[RegistryEdit::DeleteTag(tag.clone()), RegistryEdit::MoveTag(tag)]);
        self.edit_registry(build, edit);
        if self.random.has_chance(30) {
            self.edit_registry(build, RegistryEdit::DeleteVotes(order_builders(build)[0]));
        }
        let trigger = Trigger { requests: Requests::TagLists, skip: 0 };
        let failure = Fault::Failure { trigger, failure: self.random.pick(&Failure::ALL), attempts: LASTING };
        let fault = self.random.has_chance(40).then_some(failure);
        self.promote_other(build, fault);
    }

    fn clean_up(&mut self, build: Build) {
        let [voter, ..] = order_builders(build);
        let edits =
            [RegistryEdit::DeleteCandidateTags, RegistryEdit::DeleteImages, RegistryEdit::DeleteVotes(voter)];
        let edit = self.random.pick(&edits);
        self.edit_registry(build, edit);
        self.follow_up(build);
        self.promote_other(build, None);
    }

    /// Promotes another build, whose tags may have to leave the image of `build`.
    fn promote_other(&mut self, build: Build, fault: Option<Fault>) {
        let other = self.pick_other_build(build);
        let mut promotion = Promotion::of_candidate(other);
        promotion.options.extend(self.random.has_chance(60).then_some(PromoteOption::Adopt));
        self.add_with_fault(other, Action::Promote(promotion), fault);
    }

    fn follow_up(&mut self, build: Build) {
        if self.random.has_chance(50) { self.promote(build) } else { self.check(build) }
    }
}

/// The random choices.
impl Generator {
    /// How often this history uses a feature: never, sometimes or often.
    fn weigh(&mut self, feature: Feature) -> usize {
        *self.weights.entry(feature).or_insert_with(|| self.random.pick(&[0, 1, 3]))
    }

    /// Decides whether to use a feature now. `percent` applies to histories that use it sometimes.
    fn uses(&mut self, feature: Feature, percent: usize) -> bool {
        let weight = self.weigh(feature);
        self.random.has_chance(percent * weight)
    }

    /// Most jobs of a build use another tool, which needs no process.
    fn choose_tool(&mut self) -> Tool {
        if self.random.has_chance(15) { Tool::Quorate } else { Tool::Other }
    }

    /// Picks a build. The latest one is the most likely.
    fn pick_build(&mut self) -> Build {
        let any = self.random.pick(&self.builds);
        self.random.pick(&[any, self.builds[self.builds.len() - 1]])
    }

    /// Picks another build, if there is one.
    fn pick_other_build(&mut self, build: Build) -> Build {
        let others: Vec<Build> = self.builds.iter().copied().filter(|other| *other != build).collect();
        if others.is_empty() { build } else { self.random.pick(&others) }
    }

    /// Picks a release tag of the build. Sometimes it is a tag of another build.
    fn pick_tag(&mut self, build: Build) -> String {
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

    fn choose_fault(&mut self, action: &Action) -> Option<Fault> {
        use Requests::{All, Origin, TagLists, TagReads, Votes, Writes};
        let (percent, requests): (usize, &[Requests]) = match action {
            Action::Push(PushMethod::Default | PushMethod::Uncompressed)
            | Action::Assemble(Tool::Quorate) => (8, &[All, TagReads, Writes]),
            Action::Vote { tool: Tool::Quorate, .. } => (20, &[All, Votes, Writes]),
            Action::Promote(_) => (8, &[All, TagLists, TagLists, TagReads, Votes, Writes, Writes]),
            Action::Check { .. } => (12, &[All, Votes, Origin]),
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
            Action::Check { .. } => failure,
            Action::Vote { .. } => self.random.pick(&[failure, signal, late_tags, Fault::LateListing]),
            _ => self.random.pick(&[failure, failure, failure, failure, signal, signal, late_tags]),
        })
    }

    fn add(&mut self, build: Build, action: Action) {
        let fault = self.choose_fault(&action);
        self.add_with_fault(build, action, fault);
    }

    fn add_with_fault(&mut self, build: Build, action: Action, fault: Option<Fault>) {
        let is_repeated = self.uses(Feature::Reruns, 5);
        self.steps.push(Step { build, action, fault, is_repeated });
    }

    fn edit_registry(&mut self, build: Build, edit: RegistryEdit) {
        self.add(build, Action::EditRegistry(edit));
    }
}

/// The builders in the order in which they vote for a build. The last one is not needed for a quorum.
fn order_builders(build: Build) -> [&'static str; 3] {
    let mut builders = BUILDERS;
    builders.rotate_left(usize::try_from(build.commit.0).unwrap() % BUILDERS.len());
    builders
}
