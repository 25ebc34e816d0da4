//! Makes the history of a seed: three to seven builds with their jobs, and events between them.

mod choices;
mod events;
mod failed_writes;
mod min_sequence;
mod mistakes;
mod moves;
pub mod publisher;
pub mod rollbacks;
mod scheduled_job;

use std::collections::{BTreeMap, BTreeSet};

use quorate_bed::StoreKind;

use super::faults::{Failure, Fault, Requests, Trigger};
use super::git::{Commit, GitRef, Version};
use super::model::TagRules;
use super::random::Random;
use super::steps::{
    Action, AfterStatus, BUILDERS, Build, Checker, ConcurrentEvent, History, PLATFORMS, PolicyEdit,
    PromoteOption, Promotion, PushMethod, RegistryEdit, RepositoryRole, Setup, Step, Tool,
};

/// Builds get these versions in random order, so many are hotfixes for an older line.
const VERSIONS: [&str; 8] =
    ["1.4.2", "1.4.3", "1.4.10", "1.5.0-rc.1", "1.5.0", "1.5.1", "2.0.0-rc.1", "2.0.0"];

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
    Moves,
    Transparency,
    MistakenGitTags,
}

pub fn generate_history(seed: u64) -> History {
    let mut random = Random::new(seed);
    let tag_rules = random.pick(&[
        TagRules::Default,
        TagRules::OnlyGitTags,
        TagRules::Init,
        TagRules::InitWithPrefix,
        TagRules::InitWithBranch,
        TagRules::InitOnlyBranch,
        TagRules::PolicyNew,
        TagRules::WithEdge,
        TagRules::Environments,
    ]);
    let platforms = &PLATFORMS[..random.pick(&[1, 1, 2])];
    let mut setup = Setup {
        tag_rules,
        quorum: if tag_rules == TagRules::Environments { 2 } else { random.pick(&[1, 2]) },
        platforms,
        required_platforms: random.pick(&[1, platforms.len()]),
        has_commit_time: random.has_chance(50),
        has_second_name: random.has_chance(20),
        registry: random.pick(&[
            StoreKind::WithReferrers,
            StoreKind::WithReferrers,
            StoreKind::WithoutReferrers,
            StoreKind::Gitea,
        ]),
        has_long_tag_lists: random.has_chance(25),
        has_release_log: random.has_chance(20),
        needs_transparency: random.has_chance(5),
    };
    if tag_rules.is_written_by_init() {
        setup = Setup {
            required_platforms: platforms.len(),
            has_commit_time: true,
            has_second_name: false,
            has_release_log: false,
            ..setup
        };
    }

    let mut generator = Generator {
        random,
        setup,
        weights: BTreeMap::new(),
        unused_versions: VERSIONS.iter().filter_map(|version| Version::parse(version)).collect(),
        corrected: Vec::new(),
        builds: Vec::new(),
        mirrored: Vec::new(),
        steps: Vec::new(),
    };
    generator.add_builds();
    generator.add_status_steps();
    generator.add_scheduled_jobs();
    generator.add_publisher();
    if seed.is_multiple_of(5) {
        generator.add_min_sequence();
    }
    generator.add_failed_write();
    if seed.is_multiple_of(4) {
        generator.steps.extend(rollbacks::list_steps_around_rollback(tag_rules));
    }
    History { setup, steps: generator.steps }
}

struct Generator {
    random: Random,
    setup: Setup,
    weights: BTreeMap<Feature, usize>,
    unused_versions: Vec<Version>,
    builds: Vec<Build>,
    /// The builds whose commit first had a mistaken git tag.
    corrected: Vec<Build>,
    /// The tags in the mirror.
    mirrored: Vec<(Build, String)>,
    steps: Vec<Step>,
}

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
        if self.uses(Feature::Reruns, 10) {
            self.push_again_beside_twin();
        }
        if self.setup.quorum == 1 && (self.setup.has_release_log || self.uses(Feature::PolicyEdits, 10)) {
            self.add_second_builder();
        }
    }

    /// Runs `status` after a random step, and twice at the end.
    fn add_status_steps(&mut self) {
        let uses = [AfterStatus::RunNextCommand, AfterStatus::CleanUp];
        let build = self.pick_build();
        let position = 1 + self.random.draw_below(self.steps.len());
        let later = self.steps.split_off(position);
        let after = self.random.pick(&[uses[0], uses[0], uses[1]]);
        self.add(build, Action::Status(after));

        self.steps.extend(later);
        for after in uses {
            self.add(build, Action::Status(after));
        }
    }

    fn choose_build(&mut self, new_content: char) -> Build {
        let is_branch_build = match self.setup.tag_rules {
            TagRules::Init | TagRules::InitWithPrefix | TagRules::PolicyNew => false,
            TagRules::InitWithBranch => self.random.has_chance(60),
            TagRules::InitOnlyBranch => true,
            _ => self.uses(Feature::Branches, 15),
        };
        let git_ref = if is_branch_build {
            GitRef::Main
        } else {
            GitRef::Tag(self.random.take(&mut self.unused_versions))
        };
        let build = Build {
            commit: Commit(self.builds.len() as u64),
            git_ref,
            content: new_content,
            has_optional_platforms: self.random.has_chance(50),
        };
        if self.builds.is_empty() {
            return build;
        }
        let earlier = self.pick_build();
        let may_tag_branch = self.setup.tag_rules == TagRules::InitWithBranch && !is_branch_build;
        if may_tag_branch && self.random.has_chance(60) {
            Build { git_ref, ..earlier }
        } else if self.uses(Feature::SameCommits, 10) {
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
        if build.git_ref != GitRef::Main && self.uses(Feature::MistakenGitTags, 12) {
            self.push_mistaken_git_tag(build, method);
        }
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
        let mut steps = self.steps.split_off(late);
        let mut promotion = Promotion::of_candidate(build);
        // Every second job follows its policy, which then changes before the last votes.
        if build.commit.0 % 2 == 1 {
            let edits = [PolicyEdit::WithdrawImage, PolicyEdit::Revoke(BUILDERS[0]), PolicyEdit::RaiseQuorum];
            promotion.options.insert(PromoteOption::FetchPolicy);
            steps.splice(0..0, edits.get(late % 4).map(|edit| Step::new(build, Action::EditPolicy(*edit))));
        }
        for option in [PromoteOption::ExpectCommit, PromoteOption::Record] {
            promotion.options.extend(self.random.has_chance(30).then_some(option));
        }
        promotion.git_ref = self.random.has_chance(60).then_some(build.git_ref);
        let are_slow = promotion.options.contains(&PromoteOption::Record);
        promotion.meanwhile = ConcurrentEvent::LateSteps { steps, are_slow };
        let trigger = Trigger { requests: Requests::All, skip: self.random.draw_below(10) };
        let outage = Fault::Failure { trigger, failure: self.random.pick(&Failure::OUTAGES), attempts: 5 };
        let fault = self.random.has_chance(30).then_some(outage);
        self.add_with_fault(build, Action::Promote(promotion), fault);
    }

    fn promote(&mut self, build: Build) {
        let mut promotion = Promotion::of_candidate(build);
        if let Some(version) = build.git_ref.version().filter(|_| self.random.has_chance(10)) {
            promotion.source = version.to_string();
        } else if self.setup.tag_rules.is_written_by_init() || self.corrected.contains(&build) {
            return self.run_release_job(build);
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
            (PromoteOption::Pinned, 5),
            (PromoteOption::Record, 5),
            (PromoteOption::DryRunFirst, 25),
            (PromoteOption::Abandon, 20),
            (PromoteOption::Untag, 10),
        ] {
            promotion.options.extend(self.uses(Feature::Options, percent).then_some(option));
        }
        if self.uses(Feature::Mirrors, if promotion.source == build.commit.candidate_tag() { 5 } else { 30 })
        {
            promotion.target = RepositoryRole::Mirror;
        }
        self.add(build, Action::Promote(promotion));
    }

    /// Promotes with the options of the workflows of `init`. On GitHub, they name the image by its digest.
    fn run_release_job(&mut self, build: Build) {
        let mut promotion = Promotion::of_candidate(build);
        promotion.options.insert(PromoteOption::ExpectCommit);
        promotion.options.extend(self.random.has_chance(50).then_some(PromoteOption::ByDigest));
        // The workflow of each commit may have this value, or not.
        promotion.options.extend((!build.commit.0.is_multiple_of(3)).then_some(PromoteOption::AdoptPrevious));
        // Copies of earlier actions name no version.
        promotion.git_ref = self.random.has_chance(90).then_some(build.git_ref);

        // With `--wait`, a lasting fault would only end with the time limit.
        let fault = self.choose_fault(&Action::Promote(promotion.clone()));
        if fault.is_none() {
            promotion.meanwhile = ConcurrentEvent::LateSteps { steps: Vec::new(), are_slow: false };
        }
        self.add_with_fault(build, Action::Promote(promotion), fault);
    }

    fn check(&mut self, build: Build) {
        let tag =
            if self.random.has_chance(30) { build.commit.candidate_tag() } else { self.pick_tag(build) };
        let mirrored = self.mirrored.iter().rfind(|(mirrored, _)| *mirrored == build).cloned();
        match mirrored.filter(|_| self.random.has_chance(70)) {
            Some((_, tag)) => self.check_tag(build, RepositoryRole::Mirror, tag),
            None => self.check_tag(build, RepositoryRole::Origin, tag),
        }
    }

    fn check_tag(&mut self, build: Build, place: RepositoryRole, tag: String) {
        let checker = if self.uses(Feature::Clusters, 10) {
            Checker::Node
        } else {
            self.random.pick(&[Checker::Verify, Checker::Verify, Checker::Audit, Checker::Pack])
        };
        self.add(build, Action::Check { checker, place, tag });
    }

    fn promote_and_check(&mut self, build: Build) {
        self.promote(build);
        self.check(build);
    }

    fn add(&mut self, build: Build, action: Action) {
        let fault = self.choose_fault(&action);
        self.add_with_fault(build, action, fault);
    }

    fn add_with_fault(&mut self, build: Build, mut action: Action, fault: Option<Fault>) {
        // The one vote that `staging` needs gets no record: see `promotion::publish::environments`.
        if let (Action::Promote(promotion), TagRules::Environments) = (&mut action, self.setup.tag_rules) {
            promotion.options.remove(&PromoteOption::Record);
        }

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
