//! Adds a rollback to a finished history, and the jobs that must not undo it.

use super::publisher::{list_last_builds, list_release_actions};
use crate::histories::git::GitRef;
use crate::histories::model::TagRules;
use crate::histories::steps::{Action, Build, PromoteOption, Promotion, RegistryEdit, Step};

/// The job of the broken release runs again: with its mark, after the end of the mark, and after a clean-up has lost it.
pub fn list_steps_around_rollback(rules: TagRules) -> Vec<Step> {
    let [good, broken] = list_last_builds().map(|build| match rules {
        TagRules::InitOnlyBranch => Build { git_ref: GitRef::Main, ..build },
        _ => build,
    });
    let repeat = |build| Step::new(build, Action::Promote(Promotion::of_candidate(build)));
    let force = |build| {
        let options = [PromoteOption::AllowRollback].into();
        Step::new(build, Action::Promote(Promotion { options, ..Promotion::of_candidate(build) }))
    };

    let releases = [good, broken].into_iter().flat_map(|build| {
        list_release_actions(build).into_iter().map(move |action| Step::new(build, action))
    });
    let clean_up = Step::new(broken, Action::EditRegistry(RegistryEdit::DeleteMarks));
    let incident =
        [force(good), repeat(broken), repeat(good), force(broken), force(good), clean_up, repeat(broken)];
    releases.chain(incident).collect()
}
