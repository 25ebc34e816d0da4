//! `promote --ready`: turns the plan of `status` into the promotions that are due (invariant 44).

use std::collections::BTreeSet;

use quorate_judge::version_tags::fetch_tag_digests;
use quorate_report::ready::{DuePromotion, ReadyReport};
use quorate_report::status::{JobTask, ReleaseRow, Remedy, RepositoryStatus};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use quorate_verify::policy::plan::scheduled_job::JobStep;

use super::promote::{PromoteArguments, preview_promotion};
use super::status::StatusRun;

/// The writes that reviewers have seen in a dry run.
pub(crate) type ReviewedWrites = BTreeSet<(Tag, Digest)>;

/// The plan of a run, without results.
pub(crate) async fn plan_ready_promotions(
    run: &StatusRun<'_>,
    repository: &Repository,
    reviewed: Option<&ReviewedWrites>,
    dry_run: bool,
) -> ReadyReport {
    let (due, warnings, failures) = (Vec::new(), Vec::new(), Vec::new());
    let mut report = ReadyReport { repository: repository.clone(), dry_run, due, warnings, failures };
    for status in run.read_repositories(&BTreeSet::from([repository])).await {
        report.due.extend(list_due_promotions(&status));
        add_findings(&mut report, &status);
    }

    if let Some((reviewed, git_tags)) = reviewed.zip(run.job.as_ref().and_then(|job| job.forge_tags.as_ref()))
    {
        let is_new = |due: &mut DuePromotion| {
            due.tags.iter().any(|tag| !reviewed.contains(&(tag.clone(), due.digest)))
        };
        let left = report.due.extract_if(.., is_new);
        report.warnings.extend(
            left.map(|due| {
                format!("{} is left to the next run, because `--only` lacks its tags", due.version)
            }),
        );

        match Box::pin(list_earlier_promotions(run, &report, reviewed, git_tags)).await {
            Ok(earlier) => report.due.splice(..0, earlier).for_each(drop),
            Err(error) => report.failures.push(error),
        }
    }
    report
}

/// Tags leave withdrawn releases first, so that no failed version keeps them there. Then the oldest version follows.
fn list_due_promotions(status: &RepositoryStatus) -> Vec<DuePromotion> {
    let to_promotion = |row: &ReleaseRow, tags: &[Tag]| {
        let due = DuePromotion::new(row.digest?, row.commit.clone()?, row.version.clone()?, tags.to_vec());
        (!tags.is_empty()).then_some(due)
    };
    let tasks = || status.rows.iter().rev().filter_map(|row| Some((row, row.job.as_ref()?)));

    let returns = tasks().filter_map(|(row, task)| to_promotion(row, &task.returned_tags));
    let versions = tasks().filter_map(|(row, task)| match &task.step {
        JobStep::Promote(tags) => to_promotion(row, tags),
        _ => None,
    });
    returns.chain(versions).collect()
}

fn add_findings(report: &mut ReadyReport, status: &RepositoryStatus) {
    for JobTask { step, detail, remedies, .. } in status.rows.iter().rev().filter_map(|row| row.job.as_ref())
    {
        let Some(detail) = detail else { continue };
        let hints = Remedy::sort_for_reading(remedies)
            .into_iter()
            .map(|one| format!("{}:\n{}", one.detail, one.command));
        if matches!(step, JobStep::Fail(_)) {
            report.failures.push(hints.fold(Error::refusal(detail), Error::add_hint));
        } else {
            report.warnings.push([detail.clone()].into_iter().chain(hints).collect::<Vec<_>>().join("; "));
        }
    }

    let failed_read = status.error.iter().chain(status.rows.iter().filter_map(|row| row.error.as_ref()));
    let without_rows = status.pull_limit.iter().filter(|_| status.rows.is_empty());
    if let Some(error) = failed_read.chain(without_rows).next() {
        report.failures.push(Error::undecided("not all releases could be read").wrap(error.clone()));
    } else if status.pull_limit.is_some() {
        let host = status.repository.host();
        report.warnings.push(format!("{host} limits pulls, so some versions are left to a later run"));
    }
}

/// The reviewed promotions whose tags are in place. A repeated job moves none of them, but completes their records and copies.
async fn list_earlier_promotions(
    run: &StatusRun<'_>,
    report: &ReadyReport,
    reviewed: &ReviewedWrites,
    git_tags: &ForgeTags,
) -> Result<Vec<DuePromotion>, Error> {
    let tags: Vec<_> = reviewed.iter().map(|(tag, _)| tag.clone()).collect();
    let current = fetch_tag_digests(&run.context.registry, &report.repository, &tags).await?;
    let mut images: BTreeSet<_> = reviewed.iter().map(|(_, digest)| *digest).collect();
    images.retain(|digest| report.due.iter().all(|due| due.digest != *digest));

    let mut earlier = Vec::new();
    for digest in images {
        let in_place =
            reviewed.iter().filter(|(tag, image)| *image == digest && current.get(tag) == Some(image));
        let tags: Vec<_> = in_place.map(|(tag, _)| tag.clone()).collect();
        if tags.is_empty() {
            continue;
        }

        let arguments =
            PromoteArguments { tags, ..PromoteArguments::new(report.repository.at_digest(digest)) };
        let preview = preview_promotion(&run.context.with_own_memory(), &arguments).await?;
        if let Some(approval) = preview.verdict.approval()
            && let Some(version) = approval.version()
            && git_tags.list_untagged_versions(approval).is_empty()
        {
            earlier.push(DuePromotion::new(
                digest,
                approval.commit().clone(),
                version.clone(),
                arguments.tags,
            ));
        }
    }
    earlier.sort_by(|one, other| one.version.cmp(&other.version));
    Ok(earlier)
}
