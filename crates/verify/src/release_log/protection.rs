//! The entries with which a release log reveals the rollback of a moving tag (invariant 40).
//!
//! An entry has one git ref and one quorum, and only counts for the tags that accept both. So a release can need several
//! entries: one with `refs/tags/v1.4.2` for `latest`, and one with `refs/heads/main` for `edge`.
//!
//! A git ref gets no entry if its version lacks a quorum, or if the entry would outdate a tag that cannot follow. For
//! example, a pre-release on `main` gets no entry for `main` while `latest` follows builds without a version.

use quorate_types::oci::Tag;

use super::check::{ReleaseLogQuery, find_logged_order};
use super::{ReleaseLog, ReleaseRecord};
use crate::policy::plan::compared_release::ComparedRelease;
use crate::policy::{Approval, TagKind};

/// Whether a log would reveal that a tag was moved back from a release.
#[derive(Debug, PartialEq, Eq)]
pub enum TagProtection {
    Logged,
    /// It would with this further entry.
    NeedsEntry(Box<ReleaseRecord>),
    /// Each git ref that counts for the tag would claim more than the quorum states.
    NoFittingRef,
}

impl ReleaseLogQuery<'_> {
    /// Whether `log` protects the moving `tag` once it points to the release. `None` if the tag does not take the release.
    pub fn find_tag_protection(&self, log: &ReleaseLog, tag: &Tag) -> Option<TagProtection> {
        let approval = self.verdict.approval()?;
        let voted_order = approval.release_order_for(tag)?;
        let rules = self.image_rules_for_tag(tag);
        let counts_for_tag = |release: &ReleaseRecord| {
            release.contains_image(approval.digest())
                && find_logged_order(&rules, release, tag).is_some_and(|order| order >= voted_order)
        };

        let logged = self.select_own_releases(log, log.releases(), &rules);
        if logged.iter().copied().any(counts_for_tag) {
            return Some(TagProtection::Logged);
        }

        let usual = ReleaseRecord::from_verdict(self.verdict);
        let further = approval.counted_refs().filter_map(|git_ref| usual.as_ref()?.with_git_ref(git_ref));
        let further = further.filter(|release| {
            has_quorum_for_each_rule(approval, tag, release)
                && !self.outdates_other_tag(approval, release, &logged)
        });
        let entry = usual.clone().into_iter().chain(further).find(counts_for_tag);
        Some(entry.map_or(TagProtection::NoFittingRef, |entry| TagProtection::NeedsEntry(Box::new(entry))))
    }

    /// Whether `entry` would be the newest one for a tag that cannot follow it. For example, an entry for `main` also counts
    /// for a `latest` without versions, which skips the commit if it is a pre-release.
    fn outdates_other_tag(
        &self,
        approval: &Approval,
        entry: &ReleaseRecord,
        logged: &[&ReleaseRecord],
    ) -> bool {
        let voted = ComparedRelease::new(approval);
        approval.release_tags().iter().any(|tag| {
            let rules = self.image_rules_for_tag(tag);
            let order = find_logged_order(&rules, entry, tag);
            order > voted.release_order_for(tag)
                && logged.iter().all(|other| find_logged_order(&rules, other, tag) < order)
        })
    }
}

/// Whether each moving tag that accepts the git ref of `entry` also accepts the votes. Otherwise, one builder's ref could
/// make checks refuse a tag that no promotion can move.
fn has_quorum_for_each_rule(approval: &Approval, tag: &Tag, entry: &ReleaseRecord) -> bool {
    approval.release_for_tag(tag).confirmed.by_rule.iter().all(|facts| {
        let build_filter = &facts.rule.build_filter;
        let is_affected = facts.rule.kind != TagKind::Immutable
            && build_filter.accepts_target(entry.target())
            && build_filter.accepts_ref(entry.git_ref());
        !is_affected || facts.passes_build_filter
    })
}
