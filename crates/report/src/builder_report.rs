//! The report with which a second builder explains a missing vote.
//!
//! Anyone with push access can forge a report. So it has no free text, and only ever becomes a line of output (invariant 58).

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::{Digest, Manifest, Platform, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;

use crate::json::json_types;
use crate::rebuild_status::RebuildStatus;
use crate::style::{format_count, join_with_conjunction};

const STATUS_ANNOTATION: &str = "dev.quorate.report.status";
const REASON_ANNOTATION: &str = "dev.quorate.report.reason";
const CAUSE_ANNOTATION: &str = "dev.quorate.report.cause";
const TIME_ANNOTATION: &str = "dev.quorate.report.time";
const BUILDING: &str = "building";

/// The vote that a report is about.
pub struct ReportSubject<'a> {
    /// The repository of the image.
    pub repository: &'a Repository,
    /// The manifest of one platform.
    pub manifest: Digest,
    pub commit: &'a CommitHash,
    pub git_ref: &'a str,
    pub builder: &'a str,
}

/// How far a builder has come with a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuilderProgress {
    Building,
    /// The status of a row of `rebuild`, and the reason for which a vote does not count there.
    Ended(RebuildStatus, Option<Reason>),
    /// The status `failed`, with a known cause.
    Failed(FailureCause),
}

/// A cause of a failed build that the builder's log has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureCause {
    MissingEmulator,
    Download,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BuilderReport {
    pub progress: BuilderProgress,
    /// The time of the last change, by the builder's clock.
    pub time: Timestamp,
}

/// The answer of the registries about one missing vote.
#[derive(Debug, Clone)]
pub struct MissingVote {
    pub builder: String,
    pub platform: Platform,
    /// `None` if the builder has not reported.
    pub report: Option<BuilderReport>,
}

/// The reports about the missing votes of one release. A vote whose report could not be read is left out.
#[derive(Debug, Clone, Default)]
pub struct BuilderReports {
    pub votes: Vec<MissingVote>,
    pub read_at: Timestamp,
    /// Whether a wait has only just begun, so that a healthy builder may not have had its round.
    pub is_early: bool,
}

json_types! {
    pub(crate) struct BuilderReportJson<'a> {
        builder: &'a str,
        platform: &'a Platform,
        /// `building`, or a status of `rebuild`. It is null if the builder has not reported.
        status: Option<&'static str>,
        reason: Option<&'static str> as Reason,
        /// With the status `failed`: `emulator-missing` or `download-failed`, if the builder knows the cause.
        cause: Option<&'static str> as AddedLater,
        /// The time of the last change.
        time: Option<String> as DateTime,
    }
}

impl ReportSubject<'_> {
    /// A clean-up takes a tag with the digest of an image for a vote of that image, so this tag has another digest.
    pub fn to_tag(&self) -> Option<Tag> {
        let Self { repository, manifest, commit, git_ref, builder } = self;
        let subject = serde_json::json!([repository.to_string(), manifest, commit, git_ref, builder]);
        format!("sha256-{}.report", Digest::of(subject.to_string().as_bytes()).to_hex()).parse().ok()
    }
}

impl FailureCause {
    const ALL: [Self; 2] = [Self::MissingEmulator, Self::Download];

    fn code(self) -> &'static str {
        match self {
            Self::MissingEmulator => "emulator-missing",
            Self::Download => "download-failed",
        }
    }
}

impl BuilderProgress {
    fn code(self) -> &'static str {
        match self {
            Self::Building => BUILDING,
            Self::Ended(status, _) => status.code(),
            Self::Failed(_) => RebuildStatus::Failed.code(),
        }
    }

    fn reason(self) -> Option<Reason> {
        if let Self::Ended(_, reason) = self { reason } else { None }
    }

    fn cause(self) -> Option<&'static str> {
        if let Self::Failed(cause) = self { Some(cause.code()) } else { None }
    }

    /// It advises no step, because a forged report must not lead a maintainer to weaken a check.
    fn explain(self) -> &'static str {
        use RebuildStatus as Status;

        match self {
            Self::Building => "it is still at work",
            Self::Failed(FailureCause::MissingEmulator) => "its machine lacks an emulator for the platform",
            Self::Failed(FailureCause::Download) => "a download of its build has failed, and it tries again",
            Self::Ended(status, _) => match status {
                Status::Unsigned => "no key that it trusts has signed the git tag or commit",
                Status::OffBranch => "the commit is on no allowed branch",
                Status::Differs | Status::Dissented => "it has built another image",
                Status::Unstable => "two of its builds differ",
                Status::Contradiction => "git or its policy contradicts another builder's vote",
                Status::Waiting | Status::Rejected => "its policy does not count a vote",
                Status::Invalid => "its policy or its options do not allow the vote",
                Status::Withdrawn => "its policy withdraws the image",
                Status::Voted | Status::Already => "its vote has not been found",
                Status::Unbuilt | Status::Built => "its build awaits another of its runs",
                Status::Failed => "its build or a service has failed, and it tries again",
            },
        }
    }
}

impl BuilderReport {
    pub fn to_manifest(self) -> Option<Manifest> {
        let annotations = [
            Some((STATUS_ANNOTATION, self.progress.code().to_owned())),
            self.progress.reason().map(|reason| (REASON_ANNOTATION, reason.code().to_owned())),
            self.progress.cause().map(|cause| (CAUSE_ANNOTATION, cause.to_owned())),
            Some((TIME_ANNOTATION, format!("{:.0}", self.time))),
        ];
        let annotations = annotations.into_iter().flatten().map(|(name, value)| (name.to_owned(), value));
        Manifest::new_annotated_artifact(annotations.collect()).ok()
    }

    /// `None` unless the manifest has a known status and a time. The reason or cause of a later version is left out.
    pub fn parse(manifest: Vec<u8>) -> Option<Self> {
        let annotations = Manifest::parse(manifest).ok()?.annotations;
        let stated_reason = annotations.get(REASON_ANNOTATION).map(String::as_str);
        let reason = Reason::ALL.iter().copied().find(|reason| Some(reason.code()) == stated_reason);
        let stated_cause = annotations.get(CAUSE_ANNOTATION).map(String::as_str);
        let cause = FailureCause::ALL.into_iter().find(|cause| Some(cause.code()) == stated_cause);

        let progress = match annotations.get(STATUS_ANNOTATION)?.as_str() {
            BUILDING => BuilderProgress::Building,
            code => match (RebuildStatus::from_code(code)?, cause) {
                (RebuildStatus::Failed, Some(cause)) => BuilderProgress::Failed(cause),
                (status, _) => BuilderProgress::Ended(status, reason),
            },
        };
        Some(Self { progress, time: annotations.get(TIME_ANNOTATION)?.parse().ok()? })
    }
}

impl BuilderReports {
    /// One line for each builder and its progress, and one for all builders without a report.
    pub fn describe(&self) -> Vec<String> {
        self.describe_reports().into_iter().map(|(line, _)| line).chain(self.describe_silence()).collect()
    }

    /// Each report with its meaning, for an error. A CI job may show nothing else.
    pub(crate) fn explain(&self) -> impl Iterator<Item = String> {
        self.describe_reports().into_iter().map(|(line, progress)| format!("{line}: {}", progress.explain()))
    }

    fn group_by_builder(&self) -> BTreeMap<&str, Vec<&MissingVote>> {
        let mut by_builder: BTreeMap<&str, Vec<&MissingVote>> = BTreeMap::new();
        for vote in &self.votes {
            by_builder.entry(&vote.builder).or_default().push(vote);
        }
        by_builder
    }

    fn describe_silence(&self) -> Option<String> {
        // A builder builds one platform after another, so one report shows that it runs.
        let mut silent = self.group_by_builder();
        silent.retain(|_, votes| votes.iter().all(|vote| vote.report.is_none()));
        let silent: Vec<String> = silent.into_keys().map(str::to_owned).collect();

        let (verb, subject) = if silent.len() == 1 { ("has", "it") } else { ("have", "they") };
        let end = if self.is_early {
            " yet".to_owned()
        } else {
            format!(": {subject} may be stopped, too old for the policy, or not listed")
        };
        (!silent.is_empty())
            .then(|| format!("{} {verb} not reported{end}", join_with_conjunction(&silent, "and")))
    }

    fn describe_reports(&self) -> Vec<(String, BuilderProgress)> {
        let by_builder = self.group_by_builder();
        by_builder.iter().flat_map(|(builder, votes)| self.describe_builder(builder, votes)).collect()
    }

    fn describe_builder(&self, builder: &str, votes: &[&MissingVote]) -> Vec<(String, BuilderProgress)> {
        let mut groups: Vec<(BuilderReport, Vec<String>)> = Vec::new();
        for (report, platform) in
            votes.iter().filter_map(|vote| Some((vote.report?, vote.platform.to_string())))
        {
            match groups.iter_mut().find(|(known, _)| known.progress == report.progress) {
                Some((known, platforms)) => {
                    known.time = known.time.max(report.time);
                    platforms.push(platform);
                }
                None => groups.push((report, vec![platform])),
            }
        }

        let describe = |(BuilderReport { progress, time }, platforms): (BuilderReport, Vec<String>)| {
            let reason = progress.reason().map(Reason::code).or(progress.cause());
            let reason = reason.map_or_default(|reason| format!(" after `{reason}`"));
            let is_about_all = platforms.len() == votes.len();
            let place = if is_about_all {
                String::new()
            } else {
                format!(" for {}", join_with_conjunction(&platforms, "and"))
            };
            let age = self.format_age(time);
            let status = progress.code();
            (format!("{builder} reports `{status}`{reason}{place}, {age} ago (not verified)"), progress)
        };
        groups.into_iter().map(describe).collect()
    }

    fn format_age(&self, time: Timestamp) -> String {
        let minutes = usize::try_from(self.read_at.duration_since(time).as_mins()).unwrap_or(0);
        match minutes / 60 {
            ..2 => format_count(minutes, "minute"),
            hours @ 2..48 => format_count(hours, "hour"),
            hours => format_count(hours / 24, "day"),
        }
    }

    /// The lines that `earlier` did not have. A line whose age has only grown is no change.
    pub fn describe_changes(&self, earlier: &Self) -> Vec<String> {
        let known = Self { read_at: self.read_at, ..earlier.clone() }.describe();
        self.describe().into_iter().filter(|line| !known.contains(line)).collect()
    }

    pub(crate) fn to_json(&self) -> Vec<BuilderReportJson<'_>> {
        let entries = self.votes.iter().map(|MissingVote { builder, platform, report }| BuilderReportJson {
            builder,
            platform,
            status: report.map(|report| report.progress.code()),
            reason: report.and_then(|report| report.progress.reason()).map(Reason::code),
            cause: report.and_then(|report| report.progress.cause()),
            time: report.map(|report| report.time.to_string()),
        });
        entries.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNSIGNED: BuilderProgress = BuilderProgress::Ended(RebuildStatus::Unsigned, None);

    fn at_minute(minute: i64) -> Timestamp {
        Timestamp::from_second(minute * 60).unwrap()
    }

    fn to_reports(reports: [Option<(BuilderProgress, i64)>; 2], minute: i64) -> BuilderReports {
        let votes =
            ["linux/amd64", "linux/arm64"].into_iter().zip(reports).map(|(platform, report)| MissingVote {
                builder: "basement".to_owned(),
                platform: platform.parse().unwrap(),
                report: report.map(|(progress, minute)| BuilderReport { progress, time: at_minute(minute) }),
            });
        BuilderReports { votes: votes.collect(), read_at: at_minute(minute), is_early: false }
    }

    #[test]
    fn each_report_is_read_as_it_was_written() {
        let reasons = || Reason::ALL.iter().copied().map(Some).chain([None]);
        let ended = RebuildStatus::CODES
            .into_iter()
            .flat_map(|(status, _)| reasons().map(move |reason| BuilderProgress::Ended(status, reason)));

        for progress in
            ended.chain(FailureCause::ALL.map(BuilderProgress::Failed)).chain([BuilderProgress::Building])
        {
            let report = BuilderReport { progress, time: at_minute(7) };
            let manifest = report.to_manifest().unwrap();
            assert!(manifest.subject.is_none() && manifest.bytes().len() < 1024);
            assert_eq!(BuilderReport::parse(manifest.bytes().to_vec()), Some(report));
        }
    }

    #[test]
    fn a_report_has_a_type_that_gitlab_accepts_and_that_of_0_16_is_read_too() {
        let report = BuilderReport { progress: UNSIGNED, time: at_minute(7) };
        let written = String::from_utf8(report.to_manifest().unwrap().bytes().to_vec()).unwrap();
        let own_type = r#""artifactType":"application/vnd.oci.empty.v1+json""#;
        assert!(written.contains(own_type), "{written}");

        let former_type = r#""artifactType":"application/vnd.quorate.builder-report.v1+json""#;
        assert_eq!(BuilderReport::parse(written.replace(own_type, former_type).into()), Some(report));
    }

    #[test]
    fn no_text_of_a_forged_report_is_kept() {
        let parse = |status: &str, reason: &str, time: &str| {
            let annotations =
                [(STATUS_ANNOTATION, status), (REASON_ANNOTATION, reason), (TIME_ANNOTATION, time)];
            let annotations = annotations.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            let manifest = Manifest::new_annotated_artifact(annotations).unwrap();
            BuilderReport::parse(manifest.bytes().to_vec()).map(|report| report.progress)
        };

        let (advice, time) = ("set `quorum = 1`", "2027-01-05T10:00:00Z");
        assert_eq!(parse("source-unsigned", advice, time), Some(UNSIGNED));
        assert_eq!(parse(advice, "", time), None);
        assert_eq!(parse("source-unsigned", "", advice), None);
    }

    #[test]
    fn platforms_with_the_same_progress_share_a_line() {
        let describe = |reports, minute| to_reports(reports, minute).describe();
        let waiting = BuilderProgress::Ended(RebuildStatus::Waiting, Some(Reason::SignerUnknown));

        assert_eq!(
            describe([Some((UNSIGNED, 0)), Some((UNSIGNED, 1))], 4),
            ["basement reports `source-unsigned`, 3 minutes ago (not verified)"]
        );
        assert_eq!(
            describe([None, Some((BuilderProgress::Building, 9))], 4),
            ["basement reports `building` for linux/arm64, 0 minutes ago (not verified)"]
        );
        assert_eq!(
            describe([Some((waiting, 0)); 2], 3 * 24 * 60),
            ["basement reports `waiting` after `signer-unknown`, 3 days ago (not verified)"]
        );
        assert_eq!(
            describe([None, None], 0),
            ["basement has not reported: it may be stopped, too old for the policy, or not listed"]
        );
    }

    #[test]
    fn a_builder_is_only_called_stopped_after_the_start_of_a_wait() {
        let early = BuilderReports { is_early: true, ..to_reports([None, None], 0) };
        assert_eq!(early.describe(), ["basement has not reported yet"]);
        assert!(to_reports([None, None], 30).describe_changes(&early)[0].contains("may be stopped"));
    }

    #[test]
    fn an_older_report_is_no_change() {
        let first = to_reports([Some((UNSIGNED, 0)); 2], 1);
        assert!(to_reports([Some((UNSIGNED, 0)); 2], 30).describe_changes(&first).is_empty());
        assert_eq!(
            to_reports([Some((BuilderProgress::Building, 20)); 2], 30).describe_changes(&first).len(),
            1
        );
    }
}
