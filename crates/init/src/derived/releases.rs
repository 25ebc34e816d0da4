//! Derives what starts a release: git tags, a branch, or both.

use super::{DerivedSetting, ExistingReleaseJobs};
use crate::existing::{CiImageJob, PushedTagKind};
use crate::tag_trigger::TagTrigger;
use crate::{FileLine, Forge, GitTagFormat, ReleaseBranch};

impl ExistingReleaseJobs<'_> {
    /// The git tags that the old jobs release. `all_tags` is the form of all git tags in the checkout.
    pub fn derive_git_tags(&self, all_tags: &GitTagFormat, forge: Forge) -> DerivedSetting<GitTagFormat> {
        let mut triggers = self
            .describing_jobs
            .iter()
            .filter_map(|job| Some((job.trigger_line(), job.trigger.git_tags.as_ref()?)));
        let Some((line, trigger)) = triggers.next() else {
            let source = all_tags.highest_tag().map(|tag| format!("from the git tag `{tag}`"));
            return DerivedSetting::assumed(all_tags.clone(), source.as_deref().unwrap_or("the default"))
                .guessed_if([all_tags.doubt_unusual_prefix()]);
        };
        let path = &line.path;

        let can_copy = match trigger {
            TagTrigger::AnyTag => true,
            TagTrigger::Patterns(_) => forge != Forge::GitLab,
            TagTrigger::Expression(_) => forge == Forge::GitLab,
            TagTrigger::Release(_) => forge == Forge::GitHub,
            TagTrigger::Unreadable => false,
        };
        let format = all_tags.for_trigger(trigger);
        let released = format.format_tag("*");
        let doubts = [
            (!can_copy).then(|| {
                format!(
                    "`init` cannot copy the trigger of {path}; each git tag `{released}` starts a release"
                )
            }),
            format.doubt_unusual_prefix(),
            format.find_other_form().map(|other| {
                format!("{path} also runs for git tags such as `{other}`, and the new jobs do not")
            }),
            triggers
                .find(|(_, other)| *other != trigger)
                .map(|(other, _)| format!("{other} has another trigger for git tags")),
            (format.is_guessed() && !self.runs_for_branches())
                .then(|| format!("neither {path} nor a git tag shows whether the versions begin with `v`")),
        ];

        let example = format.highest_tag().filter(|_| trigger.list_starts().is_empty());
        let places =
            example.map_or_else(|| line.to_string(), |tag| format!("{line} and the git tag `{tag}`"));
        DerivedSetting::read(if can_copy { format } else { format.without_trigger() }, places)
            .guessed_if(doubts)
    }

    /// The branch that the old jobs release. It is only taken over if no git tag has a version.
    pub fn derive_branch(
        &self,
        git_tags: &DerivedSetting<GitTagFormat>,
    ) -> DerivedSetting<Option<ReleaseBranch>> {
        let moves_latest = self.pushing_jobs.iter().find_map(|job| {
            let push = job.pushes.iter().find(|push| {
                push.tag == PushedTagKind::Latest && self.is_same_image(push.repository.as_ref())
            })?;
            (!job.runs_for_git_tags() || job.trigger.runs_for_branches).then_some((*job, &push.line))
        });

        let has_versions = git_tags.value.highest_tag().is_some();
        if let Some((job, line)) =
            moves_latest.filter(|(job, _)| !has_versions && job.trigger.branch.is_some())
        {
            let for_git_tags = self.pushing_jobs.iter().find(|job| job.runs_for_git_tags());
            let doubt = for_git_tags
                .map(|job| format!("{} also releases git tags, and the new jobs do not", job.trigger_line()));
            return take_branch(job, line).guessed_if([doubt]);
        }
        if let Some(job) = self.find_only_branch_job().filter(|_| !has_versions) {
            let doubt =
                format!("`init` cannot see that {} moves `latest`, and the new jobs do", job.workflow);
            return take_branch(job, &job.trigger_line()).guessed_if([Some(doubt)]);
        }

        let doubt = moves_latest
            .map(|(_, line)| format!("{line} may move `latest` from a branch; now only git tags do"))
            .or_else(|| self.find_trigger_conflict(&git_tags.value));
        git_tags.with_value(None).guessed_if([doubt])
    }

    /// Why git tags may be the wrong trigger for the new jobs.
    fn find_trigger_conflict(&self, git_tags: &GitTagFormat) -> Option<String> {
        let path = &self.describing_jobs.first()?.workflow;
        if !self.pushing_jobs.iter().any(|job| job.runs_for_git_tags()) {
            return Some(format!("no git tag starts {path}, but only git tags start the new jobs"));
        }
        (git_tags.highest_tag().is_none() && self.runs_for_branches())
            .then(|| format!("{path} also runs for branches, and no git tag has a version yet"))
    }

    fn runs_for_branches(&self) -> bool {
        self.describing_jobs.iter().any(|job| job.trigger.runs_for_branches)
    }

    /// The job of a project that releases one branch, and no git tags.
    fn find_only_branch_job(&self) -> Option<&CiImageJob> {
        let first = *self.describing_jobs.first().filter(|job| job.trigger.branch.is_some())?;
        let is_alike =
            |job: &&CiImageJob| !job.runs_for_git_tags() && job.trigger.branch == first.trigger.branch;
        self.describing_jobs.iter().all(is_alike).then_some(first)
    }
}

fn take_branch(job: &CiImageJob, line: &FileLine) -> DerivedSetting<Option<ReleaseBranch>> {
    let doubt = (job.trigger.has_path_filter).then(|| {
        format!("{} only runs if certain files change, and the new jobs run for each commit", job.workflow)
    });
    DerivedSetting::from_line(job.trigger.branch.clone(), line).with_doubts([doubt])
}
