//! The result of `rebuild`.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::PathBuf;

use jiff::Timestamp;
use quorate_diagnosis::CauseGroup;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, NixSystem, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::model::names::short_ref_name;
use quorate_verify::policy::rejected_votes::RejectedVote;
use serde_json::Value;

use crate::builder_report::{BuilderProgress, FailureCause, ReportSubject};
use crate::causes::{CauseJson, describe_causes, list_causes};
use crate::json::{json_types, to_json_value};
use crate::markdown::escape_markdown;
pub use crate::rebuild_status::RebuildStatus;
use crate::render::{RenderReport, StepOutputs};
use crate::style::{TextStyle, format_count, push_wrapped_line, quote_for_shell, shorten_digests};

pub const MEDIA_TYPE: &str = "application/vnd.quorate.rebuild.v1+json";
/// The name of the finding that no build can start. It belongs to the machine, so all builds share it.
pub const MISSING_SPACE_FINDING: &str = "missing disk space";
/// The text only counts further earlier votes of a repository, so that new results stay on the screen.
const MAX_LISTED_EARLIER_VOTES: usize = 2;

json_types! {
    /// One ref and platform. An error that affects all refs or platforms has a row without them.
    #[derive(Debug, Clone)]
    #[serde(rename = "Build")]
    pub struct RebuildRow {
        repository: String,
        #[serde(rename = "ref")]
        git_ref: Option<String>,
        #[cfg_attr(test, schemars(with = "Option<String>"))]
        commit: Option<CommitHash>,
        platform: Option<String>,
        #[cfg_attr(test, schemars(with = "String"))]
        pub status: RebuildStatus as Words(&RebuildStatus::CODES.map(|(_, code)| code)),
        pub detail: String,
        hint: Option<String>,
        /// The two images of a difference, or the log of a failed build.
        files: Vec<String>,
        /// The differences between the two images, by cause.
        causes: Vec<CauseJson> as AddedLater,
        #[serde(skip)]
        groups: Vec<CauseGroup>,
        #[serde(skip)]
        manifest: Option<Digest>,
        /// Why a vote does not count.
        #[serde(skip)]
        reason: Option<Reason>,
        #[serde(skip)]
        failure_cause: Option<FailureCause>,
        #[serde(skip)]
        lacks_space: bool,
        /// The last lines of the log of a failed build.
        log: Vec<String>,
        /// With `--signed-by`: the name and key of the signer, if this run has checked the source.
        signer: Option<String> as AddedLater,
        /// An allowed branch that has the commit, if this run has checked that.
        branch: Option<String> as AddedLater,
    }

    #[derive(Debug)]
    #[cfg_attr(test, schemars(inline))]
    pub struct RebuildReport {
        media_type: &'static str as MediaType,
        /// The most severe status of all builds.
        #[cfg_attr(test, schemars(with = "String"))]
        pub(crate) outcome: RebuildStatus as Words(&RebuildStatus::CODES.map(|(_, code)| code)),
        #[cfg_attr(test, schemars(with = "String"))]
        time: Timestamp,
        /// The number of identical images that this machine has voted for, in all runs.
        identical: u64,
        builds: Vec<RebuildRow>,
    }
}

/// A row, as far as a service must print its change.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct RowSummary(String, [Option<String>; 2], Option<CommitHash>, Option<(RebuildStatus, String)>);

impl RebuildRow {
    /// The tag and the content of the builder's report about this row. Only a row with a manifest has one.
    pub fn to_builder_report(
        &self,
        repository: &Repository,
        builder: &str,
    ) -> Option<(Tag, BuilderProgress)> {
        let (commit, git_ref) = (self.commit.as_ref()?, self.git_ref.as_deref()?);
        let subject = ReportSubject { repository, manifest: self.manifest?, commit, git_ref, builder };
        let progress = match (self.status, self.failure_cause) {
            (RebuildStatus::Failed, Some(cause)) => BuilderProgress::Failed(cause),
            (status, _) => BuilderProgress::Ended(status, self.reason),
        };
        Some((subject.to_tag()?, progress))
    }

    pub fn new(
        repository: &Repository,
        git_ref: Option<(&str, &CommitHash)>,
        system: Option<NixSystem>,
    ) -> Self {
        Self {
            repository: repository.to_string(),
            git_ref: git_ref.map(|(name, _)| name.to_owned()),
            commit: git_ref.map(|(_, commit)| commit.clone()),
            platform: system.map(|system| system.platform().to_string()),
            status: RebuildStatus::Waiting,
            detail: String::new(),
            hint: None,
            files: Vec::new(),
            causes: Vec::new(),
            groups: Vec::new(),
            manifest: None,
            reason: None,
            failure_cause: None,
            lacks_space: false,
            log: Vec::new(),
            signer: None,
            branch: None,
        }
    }

    pub fn with_status(self, status: RebuildStatus, detail: impl Into<String>) -> Self {
        Self { status, detail: detail.into(), ..self }
    }

    pub fn with_error(self, error: &Error) -> Self {
        let status = match error.kind() {
            ErrorKind::No => RebuildStatus::Contradiction,
            ErrorKind::Request => RebuildStatus::Invalid,
            ErrorKind::Undecided | ErrorKind::Interrupted => RebuildStatus::Failed,
        };
        Self {
            hint: error.hint_text().map(str::to_owned),
            ..self.with_status(status, error.to_string_with_causes())
        }
    }

    /// The row of a build that cannot start, although `rebuild` has freed all disk space that it can.
    pub fn with_missing_space(self, error: &Error) -> Self {
        Self { lacks_space: true, ..self.with_error(error) }
    }

    pub fn lacks_space(&self) -> bool {
        self.lacks_space
    }

    /// The commit, if an error has left it open whether the commit needs a build.
    pub fn find_undecided_commit(&self) -> Option<&CommitHash> {
        self.commit.as_ref().filter(|_| matches!(self.status, RebuildStatus::Failed | RebuildStatus::Invalid))
    }

    /// The row of a candidate without a counted vote. `rejected` begins with the most important vote.
    pub fn waiting(self, rejected: &[RejectedVote]) -> Self {
        const WAITING: &str = "waiting for the first vote";
        let Some(vote @ RejectedVote { reason, detail, builder }) = rejected.first() else {
            return self.with_status(RebuildStatus::Waiting, WAITING);
        };

        let whose = builder.as_ref().map_or("a vote".to_owned(), |builder| format!("the vote of {builder}"));
        let more =
            if rejected.len() > 1 { format!(", and {} more", rejected.len() - 1) } else { String::new() };
        let detail = format!("{whose} is rejected ({reason}){more}: {detail}");
        let advice = if is_revocation(*reason) {
            "if the release is still needed, that builder votes again with a new key or identity"
        } else if *reason == Reason::OtherGroup {
            "unless the ref has moved since that vote, ask the operator of that builder"
        } else {
            "use the project's current policy, and `--trusted-root FILE` if it has a private Sigstore"
        };
        let hint = Some(format!("{advice}; `quorate explain {reason}` has more"));

        let row = Self { hint, ..self.with_reason(*reason) };
        if vote.needs_fix() {
            row.with_status(RebuildStatus::Rejected, detail)
        } else {
            // A waiting build is no error, so the text has no hint for it.
            let update = if *reason == Reason::SignerUnknown {
                " (if a builder has a new key, this builder needs the new policy)"
            } else {
                ""
            };
            row.with_status(RebuildStatus::Waiting, format!("{WAITING}; {detail}{update}"))
        }
    }

    /// The row of a vote of this builder that lacks a log, a witness or a timestamp.
    pub fn with_missing_proof(self, reason: Reason, detail: &str) -> Self {
        let detail = format!("this builder's vote does not count ({reason}): {detail}");
        let hint = "sign with the logs and witnesses that the policy requires. When they work, `--retry` builds and votes again";
        self.with_status(RebuildStatus::Rejected, detail).with_reason(reason).with_hint(hint.to_owned())
    }

    pub fn with_reason(self, reason: Reason) -> Self {
        Self { reason: Some(reason), ..self }
    }

    pub fn with_hint(self, hint: String) -> Self {
        Self { hint: Some(hint), ..self }
    }

    pub fn with_causes(self, groups: Vec<CauseGroup>) -> Self {
        Self { causes: list_causes(&groups), groups, ..self }
    }

    /// Sets the published image that the build is compared with.
    pub fn with_manifest(self, manifest: Digest) -> Self {
        Self { manifest: Some(manifest), ..self }
    }

    /// Sets the end of the log of a failed build, and the cause that it shows.
    pub fn with_log(self, log: Vec<String>, failure_cause: Option<FailureCause>) -> Self {
        Self { failure_cause, log, ..self }
    }

    pub fn with_files(self, files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self { files: files.into_iter().map(|file| file.display().to_string()).collect(), ..self }
    }

    pub fn with_source(self, signer: Option<String>, branch: Option<String>) -> Self {
        Self { signer, branch, ..self }
    }

    /// The detail, and the checks that the source has passed.
    fn describe_result(&self) -> String {
        let signer = self.signer.iter().map(|signer| format!("signed by {signer}"));
        let branch = self.branch.iter().map(|branch| format!("on the branch {branch}"));
        [shorten_digests(&self.detail)].into_iter().chain(signer).chain(branch).collect::<Vec<_>>().join("; ")
    }

    /// The ref, the platform and the detail, safe to print.
    fn to_cells(&self) -> [String; 3] {
        let name = self.git_ref.as_deref().map_or("all refs", short_ref_name);
        [name, self.platform.as_deref().unwrap_or_default(), &self.describe_result()].map(to_printable_line)
    }

    /// What the row is about, and its result. A new vote has the result that it will have in the next round.
    fn summarize(&self) -> RowSummary {
        let result = match self.status {
            RebuildStatus::Voted | RebuildStatus::Already => None,
            status => Some((status, self.detail.clone())),
        };
        RowSummary(
            self.repository.clone(),
            [self.git_ref.clone(), self.platform.clone()],
            self.commit.clone(),
            result,
        )
    }

    /// The labels of the two images that differ, with equal widths.
    fn name_compared_images(&self) -> [&'static str; 2] {
        if self.status == RebuildStatus::Unstable { ["first ", "second"] } else { ["built ", "pushed"] }
    }

    fn finding_id(&self) -> Option<String> {
        if self.lacks_space {
            return Some(MISSING_SPACE_FINDING.to_owned());
        }

        let status =
            if self.status == RebuildStatus::Dissented { RebuildStatus::Differs } else { self.status };
        let commit = self.commit.as_ref().map_or("", CommitHash::as_str);
        let platform = self.platform.as_deref().unwrap_or_default();
        let name = format!("{} {commit} {platform} {}", self.repository, status.code());

        if status == RebuildStatus::Unsigned {
            // Each git tag of a commit has its own signature.
            return Some(format!("{name} {}", self.git_ref.as_deref().unwrap_or_default()));
        }
        if let (RebuildStatus::Differs, Some(manifest)) = (status, self.manifest) {
            // A commit can get another image after a harmless difference.
            return Some(format!("{name} {manifest}"));
        }
        (status >= RebuildStatus::Contradiction).then_some(name)
    }
}

/// One run.
impl RebuildReport {
    pub fn new(builds: Vec<RebuildRow>, identical: u64, time: Timestamp) -> Self {
        // The most severe status is the greatest.
        let outcome = builds.iter().map(|row| row.status).max().unwrap_or(RebuildStatus::Waiting);
        Self { media_type: MEDIA_TYPE, outcome, time, identical, builds }
    }

    fn rows_with(&self, status: RebuildStatus) -> impl Iterator<Item = &RebuildRow> {
        self.builds.iter().filter(move |row| row.status == status)
    }

    /// A name for each finding. It stays the same if the commit gets another ref, or the dissent is signed.
    pub fn finding_ids(&self) -> BTreeSet<String> {
        self.builds.iter().filter_map(RebuildRow::finding_id).collect()
    }

    /// The error from which the exit code follows.
    pub fn to_error(&self) -> Option<Error> {
        let builds = format_count(self.rows_with(self.outcome).count(), "build");
        let identical_images =
            format_count(usize::try_from(self.identical).unwrap_or(usize::MAX), "identical image");

        let error = match self.outcome {
            RebuildStatus::Differs => Error::refusal(format!(
                "{builds} had another result than the published image, after {identical_images}"
            )),
            RebuildStatus::Unstable => {
                Error::refusal(format!("{builds} had two different results on this machine"))
            }
            RebuildStatus::Unsigned => {
                Error::refusal("a release is not built, because no allowed key has signed its source")
            }
            RebuildStatus::OffBranch => {
                Error::refusal("a release is not built, because its commit is on no allowed branch")
            }
            RebuildStatus::Contradiction => Error::refusal("a vote contradicts git or the policy"),
            RebuildStatus::Invalid => {
                Error::invalid_request(format!("{builds} cannot start with these settings"))
            }
            RebuildStatus::Failed => Error::undecided(format!("{builds} could not be finished")),
            RebuildStatus::Rejected => Error::undecided(format!("the policy rejects a vote for {builds}")),
            _ => return None,
        };

        let hint = self.rows_with(self.outcome).find_map(|row| row.hint.clone());
        Some(error.hint(
            hint.unwrap_or_else(|| format!("`quorate explain {}` has the next step", self.outcome.code())),
        ))
    }

    fn describe_totals(&self) -> String {
        if self.builds.is_empty() {
            return "nothing to build: no branch or recent tag has a candidate for this platform".to_owned();
        }

        let new = self.rows_with(RebuildStatus::Voted).count();
        let earlier = self.rows_with(RebuildStatus::Already).count();
        let withdrawn = self.rows_with(RebuildStatus::Withdrawn).count();
        let open = self.builds.len() - new - earlier - withdrawn;

        let totals = format!("{}, {earlier} earlier, {open} open", format_count(new, "new vote"));
        if withdrawn == 0 { totals } else { format!("{totals}, {withdrawn} withdrawn") }
    }

    pub fn summarize_rows(&self) -> BTreeSet<RowSummary> {
        self.builds.iter().map(RebuildRow::summarize).collect()
    }

    /// The rows that an earlier round did not have, each with its hint, and the totals.
    pub fn render_changes(&self, earlier: &BTreeSet<RowSummary>, style: TextStyle) -> String {
        let has_changed =
            |row: &&RebuildRow| row.status == RebuildStatus::Voted || !earlier.contains(&row.summarize());
        let changed: Vec<RebuildRow> = self.builds.iter().filter(has_changed).cloned().collect();
        let shows_hints = true;
        render_rows(&changed, shows_hints, style) + &self.describe_totals()
    }

    /// The metrics in the text format of Prometheus.
    pub fn render_metrics(&self) -> String {
        let head = |name: &str, kind: &str, help: &str| {
            format!("# HELP quorate_rebuild_{name} {help}\n# TYPE quorate_rebuild_{name} {kind}\n")
        };

        let mut text = head("builds", "gauge", "Refs and platforms of the last run, by status");
        for (status, code) in RebuildStatus::CODES {
            let _ = writeln!(
                text,
                "quorate_rebuild_builds{{status=\"{code}\"}} {}",
                self.rows_with(status).count()
            );
        }

        for (name, kind, help, value) in [
            ("identical_total", "counter", "Votes for identical images", self.identical.to_string()),
            (
                "last_run_timestamp_seconds",
                "gauge",
                "Time of the last run",
                self.time.as_second().to_string(),
            ),
        ] {
            let _ = writeln!(text, "{}quorate_rebuild_{name} {value}", head(name, kind, help));
        }

        text
    }
}

/// The rows that the text lists, and the number of the other rows.
fn limit_earlier_votes(rows: &[RebuildRow]) -> (Vec<&RebuildRow>, usize) {
    let mut listed = Vec::new();
    let mut earlier = 0;
    for row in rows {
        let is_earlier = row.status == RebuildStatus::Already;
        earlier += usize::from(is_earlier);
        if !is_earlier || earlier <= MAX_LISTED_EARLIER_VOTES {
            listed.push(row);
        }
    }
    let unlisted = rows.len() - listed.len();
    (listed, unlisted)
}

fn render_rows(all_rows: &[RebuildRow], shows_hints: bool, style: TextStyle) -> String {
    let width =
        |column: usize| all_rows.iter().map(|row| row.to_cells()[column].chars().count()).max().unwrap_or(0);
    let name_width = width(0);
    let platform_width = width(1);

    let mut text = String::new();
    for rows in all_rows.chunk_by(|one, next| one.repository == next.repository) {
        let _ = writeln!(text, "{}", rows.first().map_or("", |row| &row.repository));
        let (rows, unlisted) = limit_earlier_votes(rows);
        for row in rows {
            let [name, platform, detail] = row.to_cells();
            let (symbol, color) = row.status.symbol_and_color();
            let mut line = String::new();
            push_wrapped_line(
                &mut line,
                &format!("{symbol} {name:name_width$}  {platform:platform_width$}  "),
                4,
                &detail,
            );
            text.push_str(&line.replacen(symbol, &style.paint(color, symbol), 1));

            text.push_str(&describe_causes(&row.groups, 4, row.name_compared_images()));
            if let Some(hint) = row.hint.as_ref().filter(|_| shows_hints) {
                push_wrapped_line(&mut text, "    hint: ", 6, &to_printable_line(hint));
            }
            for line in &row.log {
                let _ = writeln!(text, "    | {line}");
            }
            let _ = match &row.files[..] {
                [one, other] => {
                    let [one, other] = [one, other].map(|file| quote_for_shell(file));
                    writeln!(text, "    quorate compare \\\n      {one} \\\n      {other}")
                }
                [log] => writeln!(text, "    log: {log}"),
                _ => Ok(()),
            };
        }
        if unlisted > 0 {
            let _ = writeln!(text, "  and {}", format_count(unlisted, "other earlier vote"));
        }
    }

    text
}

impl RenderReport for RebuildReport {
    fn render_text(&self, style: TextStyle) -> String {
        let shows_hints = false;
        render_rows(&self.builds, shows_hints, style) + &self.describe_totals()
    }

    fn render_json(&self) -> Value {
        to_json_value(self)
    }

    fn render_markdown(&self) -> Option<String> {
        let mut text = format!(
            "### {}\n\n| | image | ref | platform | result |\n|---|---|---|---|---|\n",
            self.describe_totals()
        );
        for row in &self.builds {
            let cells = row.to_cells().map(|cell| escape_markdown(&cell)).join(" | ");
            let _ = writeln!(
                text,
                "| {} | {} | {cells} |",
                row.status.symbol_and_color().0,
                escape_markdown(&row.repository)
            );
        }

        Some(text)
    }

    fn step_outputs(&self) -> StepOutputs {
        vec![("outcome", self.outcome.code().to_owned())]
    }
}
