//! A commit with several versions. Its approved versions share one row, unless `--forge-tags` shows that one of them was
//! deleted.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::promote::PromoteReport;
use quorate_report::status::{RefusalSummary, RowTag};
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::release_tags::VersionTagName;
use quorate_verify::policy::{ImageRule, Verdict};

use super::StatusRun;
use super::judge::FoundRelease;
use crate::ops::promote::{PromoteArguments, preview_promotion};

/// A dry run of `promote`, with its arguments.
type Preview = (PromoteArguments, PromoteReport);

impl StatusRun<'_> {
    /// The plan for all approved versions of the commit, even if the arguments only name one of them.
    pub(super) async fn preview_all_versions(&self, arguments: PromoteArguments) -> Result<Preview, Error> {
        let report = preview_promotion(&self.context.with_own_memory(), &arguments).await?;

        if let Some(approval) = report.verdict.approval()
            && approval.other_versions().iter().any(|other| other.shares_commit && other.is_approved)
        {
            let (for_commit, of_commit) = self.preview_versions(&report.verdict, Vec::new()).await?;
            if of_commit.verdict.approval().is_some() {
                return Ok((for_commit, of_commit));
            }
        }
        Ok((arguments, report))
    }

    /// If git only has some versions of a commit, gives them a row and a plan without the deleted versions.
    pub(super) async fn separate_deleted_versions(
        &self,
        repository: &Repository,
        releases: &mut Vec<FoundRelease>,
    ) -> Result<(), Error> {
        let Some(forge_tags) = self.job.as_ref().and_then(|job| job.forge_tags.as_ref()) else {
            return Ok(());
        };
        let rules = self.context.policy.rules_for_repository(repository);

        let commits: BTreeMap<CommitHash, Verdict> = (releases.iter().map(|release| &release.verdict))
            .filter(|verdict| verdict.commit_versions.len() > 1)
            .filter_map(|verdict| Some((find_commit(verdict)?.clone(), verdict.clone())))
            .collect();
        for (commit, verdict) in &commits {
            let in_git = forge_tags.pointing_to(commit).list_versions(&rules);
            let (tagged, deleted): (Vec<_>, Vec<_>) =
                verdict.commit_versions.iter().cloned().partition(|version| in_git.contains(commit, version));
            if tagged.is_empty() || deleted.is_empty() {
                continue;
            }

            let (mut own, others): (Vec<_>, Vec<_>) =
                releases.drain(..).partition(|release| find_commit(&release.verdict) == Some(commit));
            let preview = self.preview_versions(verdict, tagged).await?;
            // The votes can be too old for a promotion.
            if preview.1.verdict.group.is_some() {
                Box::pin(self.add_tagged_release(&mut own, preview, &rules)).await?;
            }
            releases.extend(others.into_iter().chain(own));
        }
        Ok(())
    }

    /// Adds the release of a plan to the other releases of its commit, and limits each of those to its own version.
    async fn add_tagged_release(
        &self,
        releases: &mut Vec<FoundRelease>,
        (arguments, report): Preview,
        rules: &[&ImageRule],
    ) -> Result<(), Error> {
        let existing = releases.iter().position(|release| release.verdict.version == report.verdict.version);
        let mut tagged =
            existing.map_or_else(|| to_empty_release(&report.verdict), |index| releases.remove(index));

        let mut candidate_tags: BTreeSet<Tag> = BTreeSet::new();
        for other in releases.iter_mut() {
            candidate_tags
                .extend(other.tags.iter().filter(|tag| tag.kind.is_none()).map(|tag| tag.name.clone()));
            take_release_tags(&mut tagged, other, rules);

            let own_version = Vec::from_iter(other.verdict.version.clone());
            let (arguments, report) = self.preview_versions(&other.verdict, own_version).await?;
            other.promotion = self.describe_promotion(arguments, report).await;
        }

        // They show which job the release belongs to.
        if tagged.tags.iter().all(|tag| tag.kind.is_some()) {
            let to_row_tag = |name| RowTag::new(name, None, RefusalSummary::of(&report.verdict));
            tagged.tags.extend(candidate_tags.into_iter().map(to_row_tag));
        }
        tagged.promotion = self.describe_promotion(arguments, report).await;
        releases.push(tagged);
        Ok(())
    }

    /// The plan for the index and commit of a verdict. If `only_versions` is empty, all versions count.
    async fn preview_versions(
        &self,
        verdict: &Verdict,
        only_versions: Vec<ReleaseVersion>,
    ) -> Result<Preview, Error> {
        let mut arguments = PromoteArguments {
            commit: find_commit(verdict).cloned(),
            only_versions,
            ..PromoteArguments::new(verdict.repository.at_digest(verdict.digest))
        };
        let report = Box::pin(preview_promotion(&self.context.with_own_memory(), &arguments)).await?;

        if !arguments.only_versions.is_empty() {
            arguments.git_ref.clone_from(&report.verdict.git_ref);
        }
        Ok((arguments, report))
    }
}

fn find_commit(verdict: &Verdict) -> Option<&CommitHash> {
    verdict.group.as_ref().map(|group| &group.commit)
}

fn to_empty_release(verdict: &Verdict) -> FoundRelease {
    FoundRelease {
        verdict: verdict.clone(),
        tags: Vec::new(),
        change: None,
        ended_disputes: BTreeSet::new(),
        promotion: None,
    }
}

/// A check reports the highest version of a commit, so the row of a deleted 1.43.0 has the tags of the released 1.4.3.
fn take_release_tags(tagged: &mut FoundRelease, other: &mut FoundRelease, rules: &[&ImageRule]) {
    let is_tag_of = |tag: &RowTag, verdict: &Verdict| {
        VersionTagName::parse(rules, &tag.name).is_some_and(|name| Some(name.version) == verdict.version)
    };
    if !other.tags.iter().any(|tag| is_tag_of(tag, &tagged.verdict)) {
        return;
    }

    let is_other_released = other.tags.iter().any(|tag| is_tag_of(tag, &other.verdict));
    let is_taken = |tag: &RowTag| is_tag_of(tag, &tagged.verdict) || tag.kind.is_some() && !is_other_released;
    let (taken, left): (Vec<_>, Vec<_>) = other.tags.drain(..).partition(is_taken);
    other.tags = left;
    tagged.tags.extend(taken);
    tagged.verdict = Verdict { version: tagged.verdict.version.take(), ..other.verdict.clone() };
}
