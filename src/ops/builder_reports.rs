//! Reads the reports of the builders whose votes a release lacks, for `promote` and `status`.

use futures_util::future::join_all;
use quorate_judge::context::JudgingContext;
use quorate_report::builder_report::{BuilderReport, BuilderReports, MissingVote, ReportSubject};
use quorate_system::clock;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::decision::outlook::{VoteOutlook, VoteTerms};
use quorate_verify::policy::decision::verdict::BuilderCell;
use quorate_verify::policy::{PlatformRow, VoteStatus};

/// `repository` has the image, whose votes are `platforms`.
pub(super) async fn read_builder_reports(
    context: &JudgingContext<'_>,
    repository: &Repository,
    outlook: &VoteOutlook,
    platforms: &[PlatformRow],
) -> BuilderReports {
    let VoteTerms { commit: Some(commit), git_ref: Some(git_ref), .. } = &outlook.terms else {
        return BuilderReports::default();
    };

    let can_help = |row: &PlatformRow, cell: &BuilderCell| outlook.can_help(&cell.builder, &row.platform);
    read_reports(context, repository, (commit, git_ref), platforms, can_help).await
}

/// The reports of the builders that an approved release does not need. Such a builder need not report.
pub(super) async fn read_reports_on_release(
    context: &JudgingContext<'_>,
    repository: &Repository,
    release: (&CommitHash, &str),
    platforms: &[PlatformRow],
) -> BuilderReports {
    let is_missing = |_: &PlatformRow, cell: &BuilderCell| cell.status == VoteStatus::Missing;
    let mut reports = read_reports(context, repository, release, platforms, is_missing).await;
    reports.votes.retain(|vote| vote.report.is_some());
    reports
}

async fn read_reports(
    context: &JudgingContext<'_>,
    repository: &Repository,
    (commit, git_ref): (&CommitHash, &str),
    platforms: &[PlatformRow],
    is_wanted: impl Fn(&PlatformRow, &BuilderCell) -> bool,
) -> BuilderReports {
    // A second builder only begins after the first vote.
    let voted = platforms.iter().filter(|row| row.have > 0);
    let cells = voted.flat_map(|row| row.cells.iter().map(move |cell| (row, cell)));
    let missing = cells.filter(|(row, cell)| is_wanted(row, cell)).map(|(row, cell)| (row, &cell.builder));

    let reads = missing.map(async |(row, builder)| {
        let tag = ReportSubject { repository, manifest: row.digest?, commit, git_ref, builder }.to_tag()?;
        let report = read_newest_report(context, repository, &tag).await.ok()?;
        Some(MissingVote { builder: builder.clone(), platform: row.platform.clone(), report })
    });
    let votes = join_all(reads.collect::<Vec<_>>()).await.into_iter().flatten().collect();
    BuilderReports { votes, read_at: clock::now(), is_early: false }
}

/// A read has failed, so it is not known whether the builder has reported.
struct UnreadableReport;

async fn read_newest_report(
    context: &JudgingContext<'_>,
    repository: &Repository,
    tag: &Tag,
) -> Result<Option<BuilderReport>, UnreadableReport> {
    let reads = context.vote_repositories(repository).into_iter().map(async |place| {
        let found = context.registry.fetch_builder_report(place, tag).await.map_err(|_| UnreadableReport)?;
        found.map(|manifest| BuilderReport::parse(manifest).ok_or(UnreadableReport)).transpose()
    });
    let answers = join_all(reads.collect::<Vec<_>>()).await;

    let newest = answers.iter().flatten().flatten().copied().max_by_key(|report| report.time);
    if newest.is_none() && answers.iter().any(Result::is_err) { Err(UnreadableReport) } else { Ok(newest) }
}
