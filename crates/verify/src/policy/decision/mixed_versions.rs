//! The votes for a commit that state several versions. A vote for one version must not complete the quorum for the tag of
//! another (invariant 32).
//!
//! Without tag rules, any number of tags fit one version. So the votes are kept, and are counted when the tag is known.

use std::collections::BTreeMap;

use quorate_types::oci::Tag;

use super::distinct_builders::count_distinct_builders;
use super::tally::CountedVote;
use crate::policy::model::ImageRule;
use crate::policy::model::builder::{Builder, IndependenceDomains};
use crate::policy::model::names::fits_version_tag;
use crate::policy::model::version::ReleaseVersion;

#[derive(Debug)]
pub(crate) struct MixedVersions {
    by_platform: Vec<Vec<BuilderVersions>>,
    distinct_by: IndependenceDomains,
    quorum: usize,
}

/// The version in each vote of one builder for one platform.
#[derive(Debug)]
struct BuilderVersions {
    builder: Builder,
    versions: Vec<Option<ReleaseVersion>>,
}

impl MixedVersions {
    pub(super) fn from_votes(rule: &ImageRule, by_platform: &[Vec<&CountedVote<'_>>], quorum: usize) -> Self {
        let by_platform = by_platform.iter().map(|votes| group_by_builder(rule, votes)).collect();
        Self { by_platform, distinct_by: rule.distinct_by.clone(), quorum }
    }

    /// Whether each platform has its quorum from votes that state no version, a version that fits `tag`, or a tolerated one.
    pub(super) fn has_quorum_for(&self, tag: &Tag, is_tolerated: impl Fn(&ReleaseVersion) -> bool) -> bool {
        let counts = |version: &ReleaseVersion| {
            is_tolerated(version) || fits_version_tag(tag, std::slice::from_ref(version))
        };

        self.by_platform.iter().all(|builders| {
            let supporting = (builders.iter())
                .filter(|own| own.versions.iter().any(|version| version.as_ref().is_none_or(counts)));
            count_distinct_builders(supporting.map(|own| &own.builder), &self.distinct_by) >= self.quorum
        })
    }
}

fn group_by_builder(rule: &ImageRule, votes: &[&CountedVote<'_>]) -> Vec<BuilderVersions> {
    let mut by_name = BTreeMap::new();
    for vote in votes {
        let own = by_name
            .entry(&vote.builder.name)
            .or_insert_with(|| BuilderVersions { builder: vote.builder.clone(), versions: Vec::new() });
        own.versions.push(vote.git_ref.and_then(|git_ref| rule.git_tags.parse_version(git_ref)));
    }
    by_name.into_values().collect()
}
