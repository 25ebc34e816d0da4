//! The votes on an image, grouped by release. They show which release a refused image was, and approve nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::image_under_check::ImageUnderCheck;
use super::vote::ProvenanceVote;
use crate::attestation::{BuildPredicate, Statement, StatementClaim};

/// Statements about an image, each with the operator of its builder.
#[derive(Clone, Default)]
pub(crate) struct ReleaseVotes<'a>(pub(crate) Vec<(&'a str, &'a Statement)>);

impl<'a> ReleaseVotes<'a> {
    pub(crate) fn filter(&self, is_kept: impl Fn(&Statement) -> bool) -> Self {
        Self(self.0.iter().copied().filter(|(_, statement)| is_kept(statement)).collect())
    }

    pub(crate) fn without_dissents(&self) -> Self {
        self.filter(|statement| statement.claim == StatementClaim::Build)
    }

    pub(crate) fn group_by<K: Ord>(&self, to_release: impl Fn(&'a BuildPredicate) -> K) -> BTreeMap<K, Self> {
        let mut groups: BTreeMap<K, Self> = BTreeMap::new();
        for &(operator, statement) in &self.0 {
            groups.entry(to_release(&statement.build)).or_default().0.push((operator, statement));
        }
        groups
    }

    pub(crate) fn builds(&self) -> impl Iterator<Item = &'a BuildPredicate> {
        self.0.iter().map(|(_, statement)| &statement.build)
    }

    /// Each operator counts once, and `distinct_by` does not apply. A former or withdrawn release may be older than that
    /// setting, and a stricter policy must neither move a tag back from it, nor raise an alarm about it.
    pub(crate) fn operators(&self) -> BTreeSet<&'a str> {
        self.0.iter().map(|(operator, _)| *operator).collect()
    }

    /// The lowest number of operators among the images of the candidate.
    pub(crate) fn count_on_each_image(
        &self,
        candidate: &ImageUnderCheck,
        further: &[&ProvenanceVote<'a>],
    ) -> usize {
        let counts = candidate.manifest_descriptors().iter().map(|image| {
            let mut operators = self.filter(|vote| vote.manifest_digest() == image.digest).operators();
            let provenances = further.iter().filter(|one| one.statement.manifest == image.digest);
            operators.extend(provenances.map(|one| one.builder.operator.as_str()));
            operators.len()
        });
        counts.min().unwrap_or(0)
    }
}
