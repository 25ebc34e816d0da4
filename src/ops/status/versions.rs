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

use super::judge::FoundRelease;
use super::run::StatusRun;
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
                if let Some(version) = find_hidden_version(deleted, &own, &rules) {
                    Box::pin(self.add_deleted_release(&mut own, verdict, version)).await?;
                }
                Box::pin(self.add_tagged_release(&mut own, preview, &rules)).await?;
            }
            releases.extend(others.into_iter().chain(own));
        }
        Ok(())
    }

    /// Adds a row for one deleted version of the commit in `verdict`.
    async fn add_deleted_release(
        &self,
        releases: &mut Vec<FoundRelease>,
        verdict: &Verdict,
        version: ReleaseVersion,
    ) -> Result<(), Error> {
        let (_, report) = self.preview_versions(verdict, vec![version]).await?;
        if report.verdict.group.is_some() {
            let tags = copy_candidate_tags(releases, &report.verdict);
            releases.push(FoundRelease { tags, ..to_empty_release(&report.verdict) });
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

        for other in releases.iter_mut() {
            take_release_tags(&mut tagged, other, rules);

            let own_version = Vec::from_iter(other.verdict.version.clone());
            let (arguments, report) = self.preview_versions(&other.verdict, own_version).await?;
            other.promotion = self.describe_promotion(arguments, report).await;
        }

        if tagged.tags.iter().all(|tag| tag.kind.is_some()) {
            tagged.tags.extend(copy_candidate_tags(releases, &report.verdict));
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

/// A row shows the highest version of its commit, so it can hide a lower one. Returns the highest of the `deleted` final versions
/// that has neither a row nor a version tag. With a row for each, one builder's votes could displace other candidates.
fn find_hidden_version(
    deleted: Vec<ReleaseVersion>,
    releases: &[FoundRelease],
    rules: &[&ImageRule],
) -> Option<ReleaseVersion> {
    let is_shown = |version: &ReleaseVersion| {
        releases.iter().any(|release| {
            release.verdict.version.as_ref() == Some(version)
                || release.tags.iter().any(|tag| is_version_tag(tag, version, rules))
        })
    };
    deleted.into_iter().filter(|version| !version.is_prerelease() && !is_shown(version)).max()
}

/// The candidate tags of a commit's releases, for a further row with this verdict. They show which job the row belongs to.
fn copy_candidate_tags(releases: &[FoundRelease], verdict: &Verdict) -> Vec<RowTag> {
    let tags = releases.iter().flat_map(|release| &release.tags).filter(|tag| tag.kind.is_none());
    let names: BTreeSet<Tag> = tags.map(|tag| tag.name.clone()).collect();
    names.into_iter().map(|name| RowTag::new(name, None, RefusalSummary::of(verdict))).collect()
}

fn is_version_tag(tag: &RowTag, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
    VersionTagName::parse(rules, &tag.name).is_some_and(|name| name.version == *version)
}

/// A check reports the highest version of a commit, so the row of a deleted 1.43.0 has the tags of the released 1.4.3.
fn take_release_tags(tagged: &mut FoundRelease, other: &mut FoundRelease, rules: &[&ImageRule]) {
    let is_tag_of = |tag: &RowTag, verdict: &Verdict| {
        verdict.version.as_ref().is_some_and(|version| is_version_tag(tag, version, rules))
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
