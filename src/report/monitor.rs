//! The result of `monitor`: signatures by the keys and CI jobs of the builders.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use jiff::Timestamp;
use serde_json::Value;

use super::json::{DigestJson, ErrorJson, document, json_types, optional};
use super::markdown;
use super::render::{Render, StepOutputs};
use super::style::{Style, shortened, wrap};
use crate::error::Error;
use crate::monitor::state::OpenSignatureStatus;
use crate::monitor::{OpenSignature, SignedDigest};
use crate::oci::Digest;
use crate::reason::FindingCode;
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.monitor.v1+json";

/// The media type of the metrics for Prometheus.
pub const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The result of one run.
#[derive(Debug)]
pub struct Round {
    /// The time of the run.
    pub time: Timestamp,
    /// The policy that names the builders.
    pub policy: Digest,
    /// The logs.
    pub logs: Vec<Log>,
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
}

/// The result for one log.
#[derive(Debug)]
pub struct Log {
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
    pub progress: Progress,
}

/// Whether a log could be read.
#[derive(Debug)]
pub enum Progress {
    /// The log contains everything that it had before.
    Read,
    /// The log contains everything that it had before. Its index was searched instead of reading all new entries.
    Searched,
    /// There is no saved state for the log.
    Begun,
    /// The log could not be read.
    Unread(Box<Error>),
    /// The log contradicts this earlier checkpoint.
    Broken(Broken, String),
}

/// How a log contradicts its earlier checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Broken {
    /// The log has fewer entries than before.
    Shrunk,
    /// The log has other entries than before.
    Split,
}

impl Log {
    /// A log that could not be read.
    pub fn unread(name: &str, error: &Error) -> Self {
        let progress = Progress::Unread(Box::new(error.duplicate()));
        Self { log: name.to_owned(), origin: None, from: 0, to: 0, checkpoint: String::new(), progress }
    }

    fn word(&self) -> &'static str {
        match self.progress {
            Progress::Read => "read",
            Progress::Searched => "searched",
            Progress::Begun => "begun",
            Progress::Unread(_) => "unread",
            Progress::Broken(Broken::Shrunk, _) => FindingCode::Shrunk.code(),
            Progress::Broken(Broken::Split, _) => FindingCode::Split.code(),
        }
    }
}

impl Round {
    /// The signatures with this state.
    fn of(&self, standing: OpenSignatureStatus) -> impl Iterator<Item = &OpenSignature> {
        self.open.iter().filter(move |(is, _)| *is == standing).map(|(_, open)| open)
    }

    fn findings(&self) -> impl Iterator<Item = (OpenSignatureStatus, &OpenSignature)> {
        [OpenSignatureStatus::Unknown, OpenSignatureStatus::Alone]
            .into_iter()
            .flat_map(|is| self.of(is).map(move |open| (is, open)))
    }

    fn broken(&self) -> impl Iterator<Item = &Log> {
        self.logs.iter().filter(|log| matches!(log.progress, Progress::Broken(..)))
    }

    /// A name for each finding that stays the same in later runs.
    pub fn names(&self) -> BTreeSet<String> {
        let signatures =
            self.findings().map(|(is, open)| format!("{} {} {}", is.as_str(), open.log, open.index));
        signatures.chain(self.broken().map(|log| format!("{} {}", log.word(), log.log))).collect()
    }

    /// The number of findings.
    pub fn found(&self) -> usize {
        self.findings().count() + self.broken().count() + usize::try_from(self.left_out).unwrap_or(usize::MAX)
    }

    /// The number of logs and services that could not be read.
    pub fn unread(&self) -> usize {
        let logs = self.logs.iter().filter(|log| matches!(log.progress, Progress::Unread(_)));
        logs.count() + self.begun().count() + self.trouble.len()
    }

    /// The logs without saved state, unless `--first` is given.
    pub fn begun(&self) -> impl Iterator<Item = &Log> {
        self.logs.iter().filter(|log| !self.first && matches!(log.progress, Progress::Begun))
    }

    /// The outcome as in JSON.
    pub fn outcome(&self) -> &'static str {
        match (self.found(), self.unread()) {
            (0, 0) => "clear",
            (0, _) => "unread",
            _ => "found",
        }
    }

    fn entries(&self) -> u64 {
        self.logs.iter().map(|log| log.to.saturating_sub(log.from)).sum()
    }

    /// The totals in one line.
    pub fn sum(&self) -> String {
        let mut text = format!(
            "{} found, {} waiting for other votes, {} explained, {} not read",
            self.found(),
            self.of(OpenSignatureStatus::Waiting).count(),
            self.accounted,
            self.unread()
        );
        let _ = write!(text, "; {} new log entries", self.entries());
        text
    }

    fn signer(&self, open: &OpenSignature) -> String {
        let operator = self.operators.get(&open.builder).map_or("", String::as_str);
        let builder = to_printable_line(&open.builder);
        // A builder that is no longer in the policy has no operator.
        if operator.is_empty() { builder } else { format!("{builder} ({})", to_printable_line(operator)) }
    }
}

fn detail(standing: OpenSignatureStatus, open: &OpenSignature) -> String {
    match (standing, &open.image) {
        (OpenSignatureStatus::Unknown, _) => "signed something that is not attached to any image".to_owned(),
        (_, Some(image)) => format!("voted for {image}, but no other operator agrees"),
        (_, None) => "signed something, and not all repositories could be searched for it".to_owned(),
    }
}

/// What to do about a finding.
const ASK: &str = "Ask the owner of the key. If the signature is right, add the digest to a `--record`. If not, revoke the key.";

/// The result as text: the logs, the findings and the totals.
pub fn text(round: &Round, style: Style) -> String {
    let mut text = String::new();
    for log in &round.logs {
        let line = match &log.progress {
            Progress::Read if log.from == log.to => {
                format!("= {}  no new entries after {}", to_printable_line(&log.log), log.to)
            }
            Progress::Read => {
                format!("= {}  entries {} to {}", to_printable_line(&log.log), log.from, log.to)
            }
            Progress::Searched => {
                let (from, to) = (log.from, log.to);
                format!("= {}  entries {from} to {to}, searched by key and name", to_printable_line(&log.log))
            }
            Progress::Begun => {
                format!(
                    "= {}  new log, read from entry {} of {}",
                    to_printable_line(&log.log),
                    log.from,
                    log.to
                )
            }
            Progress::Unread(error) => {
                let why = [vec![error.to_string()], error.causes()].concat().join(": ");
                style.paint(
                    "33",
                    &format!("? {}  not read: {}", to_printable_line(&log.log), to_printable_line(&why)),
                )
            }
            Progress::Broken(broken, _) => {
                let why = match broken {
                    Broken::Shrunk => format!("had {} entries, now has {}", log.from, log.to),
                    Broken::Split => "has shown two histories".to_owned(),
                };
                style.paint("31", &format!("✗ {}  {}: {why}", to_printable_line(&log.log), log.word()))
            }
        };
        let _ = writeln!(text, "{line}");
        if let Progress::Unread(error) = &log.progress
            && let Some(hint) = error.hint_text()
        {
            wrap(&mut text, "  hint: ", 4, &to_printable_line(hint));
        }
    }
    for error in &round.trouble {
        let why = [vec![error.to_string()], error.causes()].concat().join(": ");
        let _ = writeln!(text, "{}", style.paint("33", &format!("? {}", to_printable_line(&why))));
    }
    for log in round.broken() {
        if let Progress::Broken(_, before) = &log.progress {
            let _ = writeln!(text, "\nThe log signed both checkpoints:");
            for line in before.lines().chain([""]).chain(log.checkpoint.lines()) {
                let _ = writeln!(text, "  {}", to_printable_line(line));
            }
        }
    }
    for (standing, open) in round.findings() {
        let _ = writeln!(
            text,
            "\n{}",
            style.paint("31", &format!("✗ {}: {}", standing.as_str(), round.signer(open)))
        );
        wrap(&mut text, "  ", 2, &shortened(&to_printable_line(&detail(standing, open))));
        wrap(&mut text, "  signed by ", 4, &to_printable_line(&open.signer));
        wrap(
            &mut text,
            "  ",
            4,
            &format!("entry {} of {}, {}", open.index, to_printable_line(&open.log), open.since),
        );
        let (SignedDigest::Message(digest) | SignedDigest::Statement(digest)) = open.signed;
        let _ = writeln!(text, "  {digest}");
    }
    if round.findings().next().is_some() {
        text.push('\n');
        wrap(&mut text, "", 0, ASK);
    }
    if round.left_out > 0 {
        let _ = writeln!(text, "\n✗ and {} more signatures beyond the limit", round.left_out);
    }
    let _ = writeln!(text, "\n{}", round.sum());
    text.trim_start().to_owned()
}

json_types! {
    pub(super) struct MonitorJson<'a> {
        outcome: &'static str as Words(&["clear", "unread", "found"]),
        time: String,
        policy: DigestJson,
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
        signed: SignedJson,
        since: String,
        image: Option<String>,
        detail: String,
    }
    #[serde(untagged)]
    #[serde(rename = "Signed")]
    enum SignedJson { Message { message: String as Digest }, Statement { statement: String as Digest } }
    struct TotalsJson { found: usize, waiting: usize, accounted: usize, unread: usize, entries: u64, left_out: u64 }

    pub(super) struct MonitorEndedJson { outcome: &'static str as Word("ended") }
}

/// The JSON document.
pub fn json(round: &Round) -> Value {
    let logs = round.logs.iter().map(|log| LogJson {
        log: &log.log,
        state: log.word(),
        origin: log.origin.as_deref(),
        from: log.from,
        to: log.to,
        checkpoint: &log.checkpoint,
        before: if let Progress::Broken(_, before) = &log.progress { Some(before) } else { None },
        error: if let Progress::Unread(error) = &log.progress { Some((&**error).into()) } else { None },
    });
    let open = [OpenSignatureStatus::Waiting, OpenSignatureStatus::Unread].into_iter();
    let open = open.flat_map(|is| round.of(is).map(move |open| signature_json(round, is, open)));
    let body = MonitorJson {
        outcome: round.outcome(),
        time: round.time.to_string(),
        policy: round.policy.into(),
        logs: logs.collect(),
        findings: round.findings().map(|(is, open)| signature_json(round, is, open)).collect(),
        open: open.collect(),
        totals: TotalsJson {
            found: round.found(),
            waiting: round.of(OpenSignatureStatus::Waiting).count(),
            accounted: round.accounted,
            unread: round.unread(),
            entries: round.entries(),
            left_out: round.left_out,
        },
        errors: round.trouble.iter().map(Into::into).collect(),
    };
    document(MEDIA_TYPE, body)
}

fn signature_json<'a>(
    round: &'a Round,
    standing: OpenSignatureStatus,
    open: &'a OpenSignature,
) -> SignatureJson<'a> {
    SignatureJson {
        what: standing.as_str(),
        builder: &open.builder,
        operator: round.operators.get(&open.builder),
        signer: &open.signer,
        log: &open.log,
        index: open.index,
        signed: match open.signed {
            SignedDigest::Message(digest) => SignedJson::Message { message: digest.to_string() },
            SignedDigest::Statement(digest) => SignedJson::Statement { statement: digest.to_string() },
        },
        since: open.since.to_string(),
        image: optional(open.image.as_ref()),
        detail: detail(standing, open),
    }
}

/// The JSON document of a run that was ended by a signal.
pub fn ended() -> Value {
    document(MEDIA_TYPE, MonitorEndedJson { outcome: "ended" })
}

/// The metrics in the text format of Prometheus. Names are not labels, because there is no limit to their number.
pub fn metrics(round: &Round) -> String {
    let mut text = String::new();
    let mut gauge = |name: &str, about: &str, values: &[(&str, i64)]| {
        let _ = write!(text, "# HELP quorate_monitor_{name} {about}\n# TYPE quorate_monitor_{name} gauge\n");
        for (labels, value) in values {
            let _ = writeln!(text, "quorate_monitor_{name}{labels} {value}");
        }
    };
    let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    let broken = |code: FindingCode| round.broken().filter(|log| log.word() == code.code()).count();
    let findings = [
        (FindingCode::Alone, round.of(OpenSignatureStatus::Alone).count()),
        (FindingCode::Unknown, round.of(OpenSignatureStatus::Unknown).count()),
        (FindingCode::Shrunk, broken(FindingCode::Shrunk)),
        (FindingCode::Split, broken(FindingCode::Split)),
    ];
    let findings = findings.map(|(code, count)| (format!("{{what=\"{code}\"}}"), number(count)));
    gauge(
        "findings",
        "Findings by kind",
        &findings.each_ref().map(|(labels, count)| (labels.as_str(), *count)),
    );
    gauge(
        "waiting",
        "Signatures that wait for other votes",
        &[("", number(round.of(OpenSignatureStatus::Waiting).count()))],
    );
    gauge("unread", "Logs and repositories that could not be read", &[("", number(round.unread()))]);
    gauge("last_run_timestamp_seconds", "Time of the last run", &[("", round.time.as_second())]);
    text
}

/// The result in Markdown.
pub fn summary(round: &Round) -> String {
    let symbol = if round.outcome() == "clear" { "✓" } else { "✗" };
    let mut text = format!("### {symbol} {}\n", round.sum());
    if round.findings().next().is_some() {
        text.push_str("\n| what | builder | log entry | |\n|---|---|---|---|\n");
    }
    for (standing, open) in round.findings() {
        let [signer, log, detail] =
            [&round.signer(open), &open.log, &detail(standing, open)].map(|text| markdown::escape(text));
        let _ = writeln!(text, "| {} | {signer} | {} of {log} | {detail} |", standing.as_str(), open.index);
    }
    for log in round.broken() {
        let _ = writeln!(text, "\nThe log {} is {}.", markdown::escape(&log.log), log.word());
    }
    text
}

impl Render for Round {
    fn text(&self, style: Style) -> String {
        text(self, style)
    }

    fn json(&self) -> Value {
        json(self)
    }

    fn markdown(&self) -> Option<String> {
        Some(summary(self))
    }

    fn step_outputs(&self) -> StepOutputs {
        vec![("outcome", self.outcome().to_owned())]
    }
}
