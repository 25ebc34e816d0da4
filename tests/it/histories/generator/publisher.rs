//! Adds the runs of a publisher to a finished history.

use super::Generator;
use crate::histories::git::{Commit, GitRef};
use crate::histories::model::{PATTERN_TAGS, TagRules};
use crate::histories::steps::{
    Action, BUILDERS, Build, PromoteOption, Promotion, PushMethod, RegistryEdit, RepositoryRole, Step, Tool,
};

const PUBLISH_ALL: Action = Action::Publish { covers_all: true };

impl Generator {
    /// Runs `publish` after some promotions and edits, and with `--all` at the end.
    pub(super) fn add_publisher(&mut self) {
        if self.random.has_chance(50) {
            return;
        }

        for step in std::mem::take(&mut self.steps) {
            let build = step.build;
            let can_change_result = matches!(
                step.action,
                Action::Promote(_)
                    | Action::ScheduledJob
                    | Action::Dissent { .. }
                    | Action::EditPolicy(_)
                    | Action::EditRegistry(_)
            );
            self.steps.push(step);

            if can_change_result && self.random.has_chance(30) {
                let action = Action::Publish { covers_all: self.random.has_chance(50) };
                let fault = self.random.has_chance(25).then(|| self.choose_interruption());
                let is_repeated = self.random.has_chance(20);
                self.steps.push(Step { build, action, fault, is_repeated });
            }
        }
        let build = self.pick_build();
        self.steps.push(Step::new(build, PUBLISH_ALL));
        self.steps.extend(list_steps_with_chosen_names(self.setup.tag_rules));
    }
}

/// Two further releases, if the rules let CI choose names that no promotion derives.
pub fn list_steps_with_chosen_names(rules: TagRules) -> Vec<Step> {
    let builds = list_last_builds();
    match rules {
        TagRules::OnlyGitTags => builds.map(|build| release_and_publish(build, &PATTERN_TAGS)).concat(),
        TagRules::Default => rename_after_rollback(builds),
        _ => Vec::new(),
    }
}

/// Two builds that are newer than all others.
pub(super) fn list_last_builds() -> [Build; 2] {
    [(7, "v3.0.0", 'F'), (8, "v3.1.0", 'G')].map(|(commit, git_tag, content)| Build {
        commit: Commit(commit),
        git_ref: GitRef::parse(git_tag),
        content,
        has_optional_platforms: true,
    })
}

pub(super) fn list_release_actions(build: Build) -> Vec<Action> {
    let mut actions = vec![Action::Push(PushMethod::OtherTool), Action::Assemble(Tool::Other)];
    actions.extend(BUILDERS.map(|builder| Action::Vote { builder, stated: build, tool: Tool::Other }));
    actions.push(Action::Promote(Promotion::of_candidate(build)));
    actions
}

fn release_and_publish(build: Build, further_tags: &[&str]) -> Vec<Step> {
    let mut actions = list_release_actions(build);
    actions
        .extend(further_tags.iter().map(|&tag| Action::EditRegistry(RegistryEdit::MoveTag(tag.to_owned()))));
    actions.push(PUBLISH_ALL);
    actions.into_iter().map(|action| Step::new(build, action)).collect()
}

/// A person rolls the public `latest` back. CI then gives the broken release another name.
fn rename_after_rollback(builds: [Build; 2]) -> Vec<Step> {
    let [good, broken] = builds;
    let version = broken.git_ref.version().unwrap();
    let rollback = Promotion {
        target: RepositoryRole::Mirror,
        tags: vec!["latest".to_owned()],
        options: [PromoteOption::AllowRollback].into(),
        ..Promotion::of_candidate(good)
    };
    let edits =
        [RegistryEdit::MoveTag(format!("{version}-alpine")), RegistryEdit::DeleteTag(version.to_string())];

    let mut steps = builds.map(|build| release_and_publish(build, &[])).concat();
    steps.push(Step::new(good, Action::Promote(rollback)));
    steps.extend(edits.map(|edit| Step::new(broken, Action::EditRegistry(edit))));
    steps.push(Step::new(broken, PUBLISH_ALL));
    steps
}
