//! Finds out what a plan needs to know in addition to the images under its own tags.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::adoption::AdoptedImage;
use super::current_tag::CurrentTag;
use super::moves::{CurrentTagTarget, TagMove};
use super::newest_release::SearchRequest;
use super::{
    NewerReleaseResult, TagMoveOptions, TagPlan, TagStep, list_needed_searches, plan_step_by_rules, plan_tags,
};
use crate::policy::decision::approval::Approval;
use crate::policy::decision::refusal::Refusal;

/// The plan, or the next read that it needs. A number is the position of a tag in [`TagPlanner::tags`].
#[derive(Debug)]
pub enum PlanStep {
    /// The tag would stay on a newer release. That is only right if the release logs have this release, because `verify`
    /// refuses the tag otherwise.
    CheckReleaseLogs(usize),
    /// The tag points to an unapproved image. It may be a newer release that has lost its votes, which only a tag with a
    /// higher version shows.
    FindHigherVersionTag(usize),
    /// The tag may only leave its image if that is the [previous release](super::previous_release), and has no votes.
    FindPreviousVersionTag(usize),
    SearchNewerRelease(SearchRequest),
    Done(TagPlan),
}

/// Plans the tags of one promotion. The caller answers each [`PlanStep`], until the plan is done.
pub struct TagPlanner<'a> {
    approval: &'a Approval,
    options: &'a TagMoveOptions,
    tags: Vec<CurrentTag>,
    with_checked_logs: BTreeSet<usize>,
    with_checked_versions: BTreeSet<usize>,
    with_checked_previous: BTreeSet<usize>,
    searched_tags: BTreeSet<Tag>,
    search_results: BTreeMap<Tag, NewerReleaseResult>,
}

impl<'a> TagPlanner<'a> {
    pub fn new(approval: &'a Approval, tags: Vec<CurrentTag>, options: &'a TagMoveOptions) -> Self {
        Self {
            approval,
            options,
            tags,
            with_checked_logs: BTreeSet::new(),
            with_checked_versions: BTreeSet::new(),
            with_checked_previous: BTreeSet::new(),
            searched_tags: BTreeSet::new(),
            search_results: BTreeMap::new(),
        }
    }

    /// The tags, with the answers so far.
    pub fn tags(&self) -> &[CurrentTag] {
        &self.tags
    }

    pub fn next_step(&self) -> PlanStep {
        if let Some(position) = self.find_open_tag(&self.with_checked_logs, Self::stays_on_newer_release) {
            return PlanStep::CheckReleaseLogs(position);
        }
        if let Some(position) =
            self.find_open_tag(&self.with_checked_versions, Self::needs_higher_version_tag)
        {
            return PlanStep::FindHigherVersionTag(position);
        }
        if let Some(position) =
            self.find_open_tag(&self.with_checked_previous, Self::may_be_on_previous_release)
        {
            return PlanStep::FindPreviousVersionTag(position);
        }
        match self.find_open_search() {
            Some(request) => PlanStep::SearchNewerRelease(request),
            None => PlanStep::Done(plan_tags(self.approval, &self.tags, &self.search_results, self.options)),
        }
    }

    pub fn record_release_logs(&mut self, position: usize, is_refused: bool) {
        self.with_checked_logs.insert(position);
        if is_refused && let Some(current) = self.tags.get_mut(position) {
            current.target = current.target.clone().into_former();
        }
    }

    pub fn record_higher_version_tag(&mut self, position: usize, higher: Option<Tag>) {
        self.with_checked_versions.insert(position);
        if let Some(current) = self.tags.get_mut(position) {
            current.higher_version_tag = higher;
        }
    }

    pub fn record_previous_version_tag(&mut self, position: usize, previous: Option<Tag>) {
        self.with_checked_previous.insert(position);
        if let Some(current) = self.tags.get_mut(position) {
            current.previous_version_tag = previous;
        }
    }

    /// Without a result, the tag stays unsettled.
    pub fn record_search(&mut self, tag: Tag, result: Option<NewerReleaseResult>) {
        self.searched_tags.insert(tag.clone());
        self.search_results.extend(result.map(|result| (tag, result)));
    }

    fn find_open_tag(
        &self,
        answered: &BTreeSet<usize>,
        is_open: fn(&Self, &CurrentTag) -> bool,
    ) -> Option<usize> {
        let mut tags = self.tags.iter().enumerate();
        tags.position(|(position, current)| !answered.contains(&position) && is_open(self, current))
    }

    fn find_open_search(&self) -> Option<SearchRequest> {
        let mut needed = list_needed_searches(self.approval, &self.tags, self.options).into_iter();
        let (current, scope) = needed.find(|(current, _)| !self.searched_tags.contains(&current.tag))?;

        // A tag that the release can take points to no newer release.
        let movable = self.tags.iter().filter(|other| !matches!(self.plan_by_rules(other), TagStep::Skip(_)));
        Some(SearchRequest {
            tag: current.tag.clone(),
            scope,
            current_digest: current.target.other_digest(),
            ignored_tags: movable.map(|other| other.tag.clone()).collect(),
        })
    }

    fn stays_on_newer_release(&self, current: &CurrentTag) -> bool {
        matches!(self.plan_by_rules(current), TagStep::Skip(Refusal { reason: Reason::TagNotNewest, .. }))
    }

    fn needs_higher_version_tag(&self, current: &CurrentTag) -> bool {
        let is_unapproved =
            matches!(current.target, CurrentTagTarget::Former { .. } | CurrentTagTarget::Other { .. });
        let depends_on_order = matches!(
            self.plan_by_rules(current),
            TagStep::Write(TagMove::Replace) | TagStep::Refuse(Refusal { reason: Reason::TagUnverified, .. })
        );
        is_unapproved && depends_on_order && !self.options.allow_rollback
    }

    fn may_be_on_previous_release(&self, current: &CurrentTag) -> bool {
        self.options.adopted.contains(&AdoptedImage::Previous)
            && matches!(current.target, CurrentTagTarget::Other { .. })
            && current.higher_version_tag.is_none()
            && matches!(
                self.plan_by_rules(current),
                TagStep::Refuse(Refusal { reason: Reason::TagUnverified, .. })
            )
    }

    fn plan_by_rules(&self, current: &CurrentTag) -> TagStep {
        plan_step_by_rules(self.approval, current, self.options)
    }
}
