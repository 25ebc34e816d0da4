//! The rules of all projects of a cluster at one time.

use std::sync::Arc;

use quorate_cluster::{AdmissionDecision, ByProject, ImageUse};
use quorate_types::error::ErrorKind;
use quorate_types::oci::{Digest, Reference, Repository};

use super::rules::{AdmissionRules, digest_in};
use super::vote_cache::RulesGeneration;

/// A generation for each policy. A request keeps the rules that it began with.
pub(crate) struct ClusterRules {
    generations: ByProject<Arc<RulesGeneration>>,
    /// The digest of the only policy, or of the policies of all projects.
    pub(crate) digest: Digest,
}

impl ClusterRules {
    pub(crate) fn new(rules: &ByProject<Arc<AdmissionRules>>) -> Arc<Self> {
        Self::with_generations(rules.map(|rules| RulesGeneration::new(rules.clone())))
    }

    /// The rules that replace these. A project whose rules stay keeps its memory, whatever its neighbours change.
    pub(crate) fn begin_next(&self, rules: &ByProject<Arc<AdmissionRules>>) -> Arc<Self> {
        let next = rules.map(|rules| match self.generations.find(rules.project_name()) {
            Some(same) if Arc::ptr_eq(&same.rules, rules) => same.clone(),
            Some(previous) => previous.begin_next(rules.clone()),
            None => RulesGeneration::new(rules.clone()),
        });

        // The waiting reads of a removed project end with it (invariant 22).
        for removed in self.generations().filter(|old| next.find(old.rules.project_name()).is_none()) {
            removed.hand_over_to(next.others());
        }
        Self::with_generations(next)
    }

    fn with_generations(generations: ByProject<Arc<RulesGeneration>>) -> Arc<Self> {
        let digest = generations.hash_policies(|generation| generation.rules.policy.digest()).combined;
        Arc::new(Self { generations, digest })
    }

    pub(crate) fn generation_for(&self, repository: &Repository) -> &Arc<RulesGeneration> {
        self.generations.select(repository)
    }

    pub(crate) fn rules_for(&self, repository: &Repository) -> &AdmissionRules {
        &self.generation_for(repository).rules
    }

    /// The decision about the image of an object and its reason, if they do not depend on votes.
    pub(crate) fn decide_name_without_votes(
        &self,
        image_use: &ImageUse,
    ) -> Option<(AdmissionDecision, String)> {
        match &image_use.image {
            Ok(image) => self
                .rules_for(&image.repository)
                .admission_for(&image.repository)
                .decide_without_votes(digest_in(image)),
            Err(error) => Some((AdmissionDecision::Undecided(ErrorKind::Request), error.to_string())),
        }
    }

    pub(crate) fn needs_votes(&self, repository: &Repository) -> bool {
        self.rules_for(repository).needs_votes(repository)
    }

    pub(crate) fn needs_votes_on(&self, image: &Reference) -> bool {
        self.rules_for(&image.repository).needs_votes_on(image)
    }

    pub(crate) fn find_project_of(&self, image_use: &ImageUse) -> Option<&str> {
        self.rules_for(&image_use.image.as_ref().ok()?.repository).project_name()
    }

    /// The rules for the repositories outside all projects. All rules have the same modes and the same `stale`.
    pub(crate) fn common(&self) -> &Arc<AdmissionRules> {
        &self.generations.others().rules
    }

    pub(crate) fn generations(&self) -> impl Iterator<Item = &Arc<RulesGeneration>> {
        self.generations.values()
    }

    pub(crate) fn has_project(&self, name: Option<&str>) -> bool {
        self.generations.find(name).is_some()
    }
}
