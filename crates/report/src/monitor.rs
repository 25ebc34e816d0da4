//! The result of `monitor`: signatures by the keys and CI jobs of the builders.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use quorate_types::reason::FindingCode;
use quorate_types::text::to_printable_line;
use quorate_verify::monitor::state::OpenSignatureStatus;
use quorate_verify::monitor::{OpenSignature, SignedDigest};
use serde_json::Value;

use crate::json::{ErrorJson, FileDigestJson, json_types, to_json_document, to_optional_string};
use crate::markdown;
use crate::render::{RenderReport, StepOutputs};
use crate::style::{ResultTone, TextStyle, push_wrapped_line, shorten_digests};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.monitor.v1+json";

/// The media type of the metrics for Prometheus.
pub const METRICS_MEDIA_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The result of one run.
#[derive(Debug)]
pub struct MonitorReport {
    /// The time of the run.
    pub time: Timestamp,
    /// The policy that names the builders.
    pub policy: Digest,
    /// The logs.
    pub logs: Vec<LogScanReport>,
    /// The signatures that are not explained by a release or a record.
    pub open: Vec<(OpenSignatureStatus, OpenSignature)>,
    /// The operator of each builder.
    pub operators: BTreeMap<String, String>,
    /// The number of further signatures beyond the limit.
    pub left_out: u64,
    /// Whether a log may be new (`--first`).
    pub first: bool,
    /// The number of signatures that were explained in this run.
    pub accounted: usize,
    /// Errors of registries and other services.
    pub trouble: Vec<Error>,
    /// The repositories in `names` that have denied access. A signature that was not found may be there.
    pub denied_repositories: Vec<Repository>,
}

/// The result for one log.
#[derive(Debug)]
pub struct LogScanReport {
    /// The name of the log.
    pub log: String,
    /// The origin in the checkpoint of the log.
    pub origin: Option<String>,
    /// The first entry that was read.
    pub from: u64,
    /// The entry after the last one that was read.
    pub to: u64,
    /// The signed checkpoint.
    pub checkpoint: String,
    /// Whether the log could be read.
    pub progress: LogScanOutcome,
    /// Whether the index was searched instead of reading the entries. For a new log, `progress` does not show that.
    pub is_searched: bool,
}

/// Whether a log could be read.
#[derive(Debug)]
pub enum LogScanOutcome {
    /// The log contains everything that it had before.
    Read,
    /// The log contains everything that it had before. Its index was searched instead of reading all new entries.
    Searched,
    /// There is no saved state for the log.
    Begun,
    /// The log could not be read.
    Unread(Box<Error>),
    /// The log contradicts this earlier checkpoint.
    Broken(LogInconsistency, String),
}

/// How a log contradicts its earlier checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogInconsistency {
    /// The log has fewer entries than before.
    Shrunk,
    /// The log has other entries than before.
    Split,
}

impl LogScanReport {
    /// A log that could not be read.
    pub fn from_read_error(name: &str, error: &Error) -> Self {
        let progress = LogScanOutcome::Unread(Box::new(error.clone()));
        Self {
            log: name.to_owned(),
            origin: None,
            from: 0,
            to: 0,
            checkpoint: String::new(),
            progress,
            is_searched: false,
        }
    }

    fn outcome_code(&self) -> &'static str {
        match self.progress {
            LogScanOutcome::Read => "read",
            LogScanOutcome::Searched => "searched",
            LogScanOutcome::Begun => "begun",
            LogScanOutcome::Unread(_) => "unread",
            LogScanOutcome::Broken(LogInconsistency::Shrunk, _) => FindingCode::Shrunk.code(),
            LogScanOutcome::Broken(LogInconsistency::Split, _) => FindingCode::Split.code(),
        }
    }
}

impl MonitorReport {
    /// The signatures with this state.
    fn signatures_with(&self, status: OpenSignatureStatus) -> impl Iterator<Item = &OpenSignature> {
        self.open.iter().filter(move |(state, _)| *state == status).map(|(_, open)| open)
    }

    fn findings(&self) -> impl Iterator<Item = (OpenSignatureStatus, &OpenSignature)> {
        [OpenSignatureStatus::Unknown, OpenSignatureStatus::Alone]
            .into_iter()
            .flat_map(|state| self.signatures_with(state).map(move |open| (state, open)))
    }

    fn inconsistent_logs(&self) -> impl Iterator<Item = &LogScanReport> {
        self.logs.iter().filter(|log| matches!(log.progress, LogScanOutcome::Broken(..)))
    }

    /// A name for each finding that stays the same in later runs.
    pub fn finding_ids(&self) -> BTreeSet<String> {
        let signatures =
            self.findings().map(|(state, open)| format!("{} {} {}", state.as_str(), open.log, open.index));
        signatures
            .chain(self.inconsistent_logs().map(|log| format!("{} {}", log.outcome_code(), log.log)))
            .collect()
    }

    /// The number of findings.
    pub fn count_findings(&self) -> usize {
        self.findings().count()
            + self.inconsistent_logs().count()
            + usize::try_from(self.left_out).unwrap_or(usize::MAX)
    }

    /// The number of logs and services that could not be read.
    pub fn count_unread(&self) -> usize {
        let logs = self.logs.iter().filter(|log| matches!(log.progress, LogScanOutcome::Unread(_)));
        logs.count() + self.logs_without_state().count() + self.trouble.len()
    }

    /// The logs without saved state, unless `--first` is given.
    pub fn logs_without_state(&self) -> impl Iterator<Item = &LogScanReport> {
        self.logs.iter().filter(|log| !self.first && matches!(log.progress, LogScanOutcome::Begun))
    }

    /// The outcome as in JSON.
    pub fn outcome(&self) -> &'static str {
        match (self.count_findings(), self.count_unread()) {
            (0, 0) => "clear",
            (0, _) => "unread",
            _ => "found",
        }
    }

    fn count_new_entries(&self) -> u64 {
        self.logs.iter().map(|log| log.to.saturating_sub(log.from)).sum()
    }

    /// The totals in one line.
    pub fn describe_totals(&self) -> String {
        let mut text = format!(
            "{} found, {} waiting for other votes, {} explained, {} not read",
            self.count_findings(),
            self.signatures_with(OpenSignatureStatus::Waiting).count(),
            self.accounted,
            self.count_unread()
        );
        let _ = write!(text, "; {} new log entries", self.count_new_entries());
        text
    }

    /// The first step for a signature that was not found, if a repository has denied access.
    pub fn advise_login(&self) -> Option<String> {
        let names: Vec<String> = self.denied_repositories.iter().map(|name| format!("`{name}`")).collect();
        let is_needed =
            !names.is_empty() && self.signatures_with(OpenSignatureStatus::Unknown).next().is_some();
        is_needed
            .then(|| format!("first give `monitor` a login for {}, and run it again", names.join(" and ")))
    }

    fn format_signer(&self, open: &OpenSignature) -> String {
        let operator = self.operators.get(&open.builder).map_or("", String::as_str);
        let builder = to_printable_line(&open.builder);
        // A builder that is no longer in the policy has no operator.
        if operator.is_empty() { builder } else { format!("{builder} ({})", to_printable_line(operator)) }
    }
}

fn describe_open_signature(
    report: &MonitorReport,
    status: OpenSignatureStatus,
    open: &OpenSignature,
) -> String {
    match (status, &open.image) {
        (OpenSignatureStatus::Unknown, _) => match report.advise_login() {
            Some(advice) => format!(
                "signed something that was not found, but a repository in `names` denies access: {advice}"
            ),
            None => "signed something that is not attached to any image".to_owned(),
        },
        (_, Some(image)) => format!("signed a vote or dissent for {image}, but no other operator agrees"),
        (_, None) => "signed something, and not all repositories could be searched for it".to_owned(),
    }
}

/// What to do about a finding.
const FINDING_ADVICE: &str = "Ask the owner of the key. If the signature is right, add the digest to a `--signature-list`. If not, revoke the key.";
/// The text before [`FINDING_ADVICE`], if a login may end a finding.
const LASTING_FINDING_CONDITION: &str =
    "If the finding stays, or the repository is gone, the key may be stolen. ";

/// The result as text: the logs, the findings and the totals.
pub fn render_monitor_text(report: &MonitorReport, style: TextStyle) -> String {
    let mut text = String::new();
    for log in &report.logs {
        let _ = writeln!(text, "{}", describe_log_scan(log, style));
        if let LogScanOutcome::Unread(error) = &log.progress
            && let Some(hint) = error.hint_text()
        {
            push_wrapped_line(&mut text, "  hint: ", 4, &to_printable_line(hint));
        }
    }

    for error in &report.trouble {
        let why = [vec![error.to_string()], error.causes()].concat().join(": ");
        let _ =
            writeln!(text, "{}", style.paint(ResultTone::Pending, &format!("? {}", to_printable_line(&why))));
    }

    for log in report.inconsistent_logs() {
        if let LogScanOutcome::Broken(_, before) = &log.progress {
            let _ = writeln!(text, "\nThe log signed both checkpoints:");
            for line in before.lines().chain([""]).chain(log.checkpoint.lines()) {
                let _ = writeln!(text, "  {}", to_printable_line(line));
            }
        }
    }

    for (status, signature) in report.findings() {
        let heading = format!("✗ {}: {}", status.as_str(), report.format_signer(signature));
        let _ = writeln!(text, "\n{}", style.paint(ResultTone::Bad, &heading));
        render_finding_details(&mut text, report, status, signature);
    }
    if report.findings().next().is_some() {
        text.push('\n');
        let condition = if report.advise_login().is_some() { LASTING_FINDING_CONDITION } else { "" };
        push_wrapped_line(&mut text, "", 0, &format!("{condition}{FINDING_ADVICE}"));
    }

    if report.left_out > 0 {
        let _ = writeln!(text, "\n✗ and {} more signatures beyond the limit", report.left_out);
    }

    let _ = writeln!(text, "\n{}", report.describe_totals());
    text.trim_start().to_owned()
}

fn describe_log_scan(log: &LogScanReport, style: TextStyle) -> String {
    let name = to_printable_line(&log.log);
    let LogScanReport { from, to, .. } = log;

    match &log.progress {
        LogScanOutcome::Read if from == to => format!("= {name}  no new entries after {to}"),
        LogScanOutcome::Read => format!("= {name}  entries {from} to {to}"),
        LogScanOutcome::Searched => format!("= {name}  entries {from} to {to}, searched by key and name"),
        LogScanOutcome::Begun if log.is_searched => {
            format!("= {name}  new log, searched from entry {from} of {to}")
        }
        LogScanOutcome::Begun => format!("= {name}  new log, checked from entry {from} of {to}"),
        LogScanOutcome::Unread(error) => {
            let why = [vec![error.to_string()], error.causes()].concat().join(": ");
            style.paint(ResultTone::Pending, &format!("? {name}  not read: {}", to_printable_line(&why)))
        }
        LogScanOutcome::Broken(broken, _) => {
            let why = match broken {
                LogInconsistency::Shrunk => format!("had {from} entries, now has {to}"),
                LogInconsistency::Split => "has shown two histories".to_owned(),
            };
            style.paint(ResultTone::Bad, &format!("✗ {name}  {}: {why}", log.outcome_code()))
        }
    }
}

fn render_finding_details(
    text: &mut String,
    report: &MonitorReport,
    status: OpenSignatureStatus,
    open: &OpenSignature,
) {
    let detail = describe_open_signature(report, status, open);
    push_wrapped_line(text, "  ", 2, &shorten_digests(&to_printable_line(&detail)));
    push_wrapped_line(text, "  signed by ", 4, &to_printable_line(&open.signer));

    let entry = format!("entry {} of {}, {}", open.index, to_printable_line(&open.log), open.since);
    push_wrapped_line(text, "  ", 4, &entry);

    let (SignedDigest::Message(digest) | SignedDigest::Statement(digest)) = open.signed;
    let _ = writeln!(text, "  {digest}");
}

json_types! {
    pub(crate) struct MonitorJson<'a> {
        outcome: &'static str as Words(&["clear", "unread", "found"]),
        time: String,
        policy: FileDigestJson,
        logs: Vec<LogJson<'a>>,
        findings: Vec<SignatureJson<'a>>,
        open: Vec<SignatureJson<'a>>,
        totals: TotalsJson,
        errors: Vec<ErrorJson>,
    }
    struct LogJson<'a> {
        log: &'a str,
        state: &'static str as Words(&["read", "searched", "begun", "unread", "shrunk", "split"]),
        origin: Option<&'a str>,
        from: u64,
        to: u64,
        checkpoint: &'a str,
        before: Option<&'a str>,
        error: Option<ErrorJson>,
    }
    struct SignatureJson<'a> {
        what: &'static str as Words(&["waiting", "unread", "alone", "unknown"]),
        builder: &'a str,
        operator: Option<&'a String>,
        signer: &'a str,
        log: &'a str,
        index: u64,
        signed: SignedDigestJson,
        since: String,
        image: Option<String>,
        detail: String,
    }
    #[serde(untagged)]
    #[serde(rename = "Signed")]
    enum SignedDigestJson { Message { message: Digest }, Statement { statement: Digest } }
    struct TotalsJson { found: usize, waiting: usize, accounted: usize, unread: usize, entries: u64, left_out: u64 }

    pub(crate) struct MonitorEndedJson { outcome: &'static str as Word("ended") }
}

/// The JSON document.
pub fn render_monitor_json(report: &MonitorReport) -> Value {
    let logs = report.logs.iter().map(|log| LogJson {
        log: &log.log,
        state: log.outcome_code(),
        origin: log.origin.as_deref(),
        from: log.from,
        to: log.to,
        checkpoint: &log.checkpoint,
        before: if let LogScanOutcome::Broken(_, before) = &log.progress { Some(before) } else { None },
        error: if let LogScanOutcome::Unread(error) = &log.progress { Some((&**error).into()) } else { None },
    });

    let open_states = [OpenSignatureStatus::Waiting, OpenSignatureStatus::Unread].into_iter();
    let open = open_states.flat_map(|state| {
        report.signatures_with(state).map(move |open| to_signature_json(report, state, open))
    });

    let body = MonitorJson {
        outcome: report.outcome(),
        time: report.time.to_string(),
        policy: report.policy.into(),
        logs: logs.collect(),
        findings: report.findings().map(|(state, open)| to_signature_json(report, state, open)).collect(),
        open: open.collect(),
        totals: TotalsJson {
            found: report.count_findings(),
            waiting: report.signatures_with(OpenSignatureStatus::Waiting).count(),
            accounted: report.accounted,
            unread: report.count_unread(),
            entries: report.count_new_entries(),
            left_out: report.left_out,
        },
        errors: report.trouble.iter().map(Into::into).collect(),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_signature_json<'a>(
    report: &'a MonitorReport,
    status: OpenSignatureStatus,
    open: &'a OpenSignature,
) -> SignatureJson<'a> {
    SignatureJson {
        what: status.as_str(),
        builder: &open.builder,
        operator: report.operators.get(&open.builder),
        signer: &open.signer,
        log: &open.log,
        index: open.index,
        signed: match open.signed {
            SignedDigest::Message(digest) => SignedDigestJson::Message { message: digest },
            SignedDigest::Statement(digest) => SignedDigestJson::Statement { statement: digest },
        },
        since: open.since.to_string(),
        image: to_optional_string(open.image.as_ref()),
        detail: describe_open_signature(report, status, open),
    }
}

/// The JSON document of a run that was ended by a signal.
pub fn render_monitor_ended_json() -> Value {
    to_json_document(MEDIA_TYPE, MonitorEndedJson { outcome: "ended" })
}

/// The metrics in the text format of Prometheus. Names are not labels, because there is no limit to their number.
pub fn render_monitor_metrics(report: &MonitorReport) -> String {
    let mut text = String::new();
    let mut add_gauge = |name: &str, help: &str, values: &[(&str, i64)]| {
        let _ = write!(text, "# HELP quorate_monitor_{name} {help}\n# TYPE quorate_monitor_{name} gauge\n");
        for (labels, value) in values {
            let _ = writeln!(text, "quorate_monitor_{name}{labels} {value}");
        }
    };
    let to_i64 = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);

    let count_inconsistent = |kind: LogInconsistency| {
        report
            .logs
            .iter()
            .filter(|log| matches!(log.progress, LogScanOutcome::Broken(found, _) if found == kind))
            .count()
    };
    let findings = [
        (FindingCode::Alone, report.signatures_with(OpenSignatureStatus::Alone).count()),
        (FindingCode::Unknown, report.signatures_with(OpenSignatureStatus::Unknown).count()),
        (FindingCode::Shrunk, count_inconsistent(LogInconsistency::Shrunk)),
        (FindingCode::Split, count_inconsistent(LogInconsistency::Split)),
    ];
    let findings = findings.map(|(code, count)| (format!("{{what=\"{code}\"}}"), to_i64(count)));
    add_gauge(
        "findings",
        "Findings by kind",
        &findings.each_ref().map(|(labels, count)| (labels.as_str(), *count)),
    );

    add_gauge(
        "waiting",
        "Signatures that wait for other votes",
        &[("", to_i64(report.signatures_with(OpenSignatureStatus::Waiting).count()))],
    );
    add_gauge(
        "unread",
        "Logs and repositories that could not be read",
        &[("", to_i64(report.count_unread()))],
    );
    add_gauge("last_run_timestamp_seconds", "Time of the last run", &[("", report.time.as_second())]);

    text
}

/// The result in Markdown.
pub fn render_monitor_markdown(report: &MonitorReport) -> String {
    let is_clear = report.count_findings() == 0 && report.count_unread() == 0;
    let symbol = if is_clear { "✓" } else { "✗" };
    let mut text = format!("### {symbol} {}\n", report.describe_totals());

    if report.findings().next().is_some() {
        text.push_str("\n| what | builder | log entry | |\n|---|---|---|---|\n");
    }
    for (status, open) in report.findings() {
        let signer = markdown::escape_markdown(&report.format_signer(open));
        let log = markdown::escape_markdown(&open.log);
        let detail = markdown::escape_markdown(&describe_open_signature(report, status, open));
        let _ = writeln!(text, "| {} | {signer} | {} of {log} | {detail} |", status.as_str(), open.index);
    }

    for log in report.inconsistent_logs() {
        let _ =
            writeln!(text, "\nThe log {} is {}.", markdown::escape_markdown(&log.log), log.outcome_code());
    }

    text
}

impl RenderReport for MonitorReport {
    fn render_text(&self, style: TextStyle) -> String {
        render_monitor_text(self, style)
    }

    fn render_json(&self) -> Value {
        render_monitor_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render_monitor_markdown(self))
    }

    fn step_outputs(&self) -> StepOutputs {
        vec![("outcome", self.outcome().to_owned())]
    }
}
