//! The result of `anchor`, and the release logs in other reports.
//!
//! Suppose that a run writes the third release of a log:
//!
//! | type | content | in the example |
//! |---|---|---|
//! | [`ReleaseLogEntry`] | the position that witnesses confirm, which `verify` also reports | index 2, size 3 |
//! | [`LoggedReleaseReport`] | that entry, what this run did, and the proof | `Added` |
//! | `LoggedReleaseJson` | the entry and the action, as `promote` prints them; `anchor` adds the proof | `"action": "added"` |
//!
//! A dry run has the action `Planned`. Its entry has no position yet, so JSON has null there.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, Reference, Repository};
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::release_log::{ReleaseLogEntry, ReleaseRecord};
use serde_json::Value;

use crate::json::{json_types, to_json_document, to_optional_string};
use crate::render::RenderReport;
use crate::style::{TextStyle, format_commit, format_count, push_wrapped_line};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.anchor.v1+json";
/// The number of releases in the text, beginning with the last one.
const MAX_SHOWN_RELEASES: usize = 10;

/// The result of `anchor`.
#[derive(Debug, Default)]
pub struct AnchorReport {
    /// The state of each log. The text only has it if `logged_releases` is empty.
    pub logs: Vec<ReleaseLogStatus>,
    /// The releases of this run. Each appears once for each log.
    pub logged_releases: Vec<LoggedReleaseReport>,
    pub notes: Vec<String>,
}

/// A release in one release log, after a run has added it or found it there.
#[derive(Debug, Clone)]
pub struct LoggedReleaseReport {
    pub entry: ReleaseLogEntry,
    pub action: ReleaseLogAction,
    /// The proof of inclusion, if there is one.
    pub proof: Option<String>,
    /// The witnesses that did not sign, with the reason.
    pub notes: Vec<String>,
}

/// What a run did to a release log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReleaseLogAction {
    /// The release was added.
    Added,
    /// The log already had the release.
    Already,
    /// The log already had the release, and witnesses signed the log again.
    Renewed,
    /// Nothing was written, because this is a dry run.
    Planned,
}

/// The state of a release log.
#[derive(Debug)]
pub struct ReleaseLogStatus {
    /// The name of the log.
    pub log: String,
    /// Where the registry stores the log.
    pub location: Reference,
    /// The time at which enough witnesses had signed the log.
    pub witnessed_at: Option<Timestamp>,
    /// Whether that time is too long ago to determine the newest release.
    pub is_stale: bool,
    pub witnesses: Vec<WitnessStatus>,
    /// The number of releases that are old enough to determine tags.
    pub settled: usize,
    /// All releases in the order of the log, each with its repository if the policy names it.
    pub releases: Vec<(ReleaseRecord, Option<Repository>)>,
}

impl ReleaseLogAction {
    /// The action as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Already => "already",
            Self::Renewed => "renewed",
            Self::Planned => "planned",
        }
    }
}

/// The entry of a release, with the time of the witnesses' signatures.
pub(crate) fn describe_log_entry(
    ReleaseLogEntry { log, index, size, witnessed_at }: &ReleaseLogEntry,
) -> String {
    format!("release log {}: entry {index} of {size}, witnessed {witnessed_at}", to_printable_line(log))
}

impl LoggedReleaseReport {
    /// The release in its log, in one line.
    pub(crate) fn format_line(&self) -> String {
        match self.action {
            ReleaseLogAction::Planned => {
                format!("- release log {}: the release would be added", to_printable_line(&self.entry.log))
            }
            ReleaseLogAction::Already => format!("= {}", describe_log_entry(&self.entry)),
            ReleaseLogAction::Added | ReleaseLogAction::Renewed => {
                format!("✓ {}", describe_log_entry(&self.entry))
            }
        }
    }

    /// The release as JSON. A planned entry has no position yet.
    pub(crate) fn to_json(&self) -> LoggedReleaseJson {
        let written = if self.action == ReleaseLogAction::Planned { None } else { Some(&self.entry) };
        LoggedReleaseJson {
            log: self.entry.log.clone(),
            index: written.map(|entry| entry.index),
            size: written.map(|entry| entry.size),
            witnessed_at: written.map(|entry| entry.witnessed_at.to_string()),
            action: self.action.as_str(),
        }
    }
}

/// The report as text.
pub fn render_anchor_text(report: &AnchorReport) -> String {
    let mut text = String::new();
    for release in &report.logged_releases {
        let _ = writeln!(text, "{}", release.format_line());
    }

    if report.logged_releases.is_empty() {
        for status in &report.logs {
            render_log_status(&mut text, status);
        }
    }

    text
}

fn render_log_status(text: &mut String, status: &ReleaseLogStatus) {
    let ReleaseLogStatus { log, location, witnessed_at, is_stale, witnesses, settled, releases } = status;

    let freshness = match witnessed_at {
        Some(witnessed_at) if *is_stale => {
            format!("witnessed {witnessed_at}, which is too long ago: run `quorate anchor renew`")
        }
        Some(witnessed_at) => format!("witnessed {witnessed_at}"),
        None => "too few witnesses have signed it".to_owned(),
    };
    let heading =
        format!("{}: {}, {freshness}", to_printable_line(log), format_count(releases.len(), "release"));
    push_wrapped_line(text, "", 2, &heading);
    let _ = writeln!(text, "  stored as {location}");

    for WitnessStatus { name, signed_at } in witnesses {
        let signature = signed_at.map_or("has not signed".to_owned(), |time| format!("signed {time}"));
        push_wrapped_line(text, "  ", 4, &format!("witness {} {signature}", to_printable_line(name)));
    }

    for (index, (release, repository)) in releases.iter().enumerate().rev().take(MAX_SHOWN_RELEASES) {
        let repository = repository.as_ref().map_or("unknown repository".to_owned(), ToString::to_string);
        let git_ref = release.git_ref().map_or_default(|git_ref| format!(", {}", to_printable_line(git_ref)));
        let state = if index < *settled { "" } else { " (new: tags may still move)" };
        let commit = format_commit(release.commit(), release.sequence());
        let _ = writeln!(text, "  {index:>4}  {repository}{state}");
        push_wrapped_line(text, "        ", 8, &format!("{commit}{git_ref}"));
        let _ = writeln!(text, "        {}", release.index_digest());
    }

    if releases.len() > MAX_SHOWN_RELEASES {
        let _ = writeln!(
            text,
            "        `-o json` also shows the {} older releases",
            releases.len() - MAX_SHOWN_RELEASES
        );
    }
}

json_types! {
    pub(crate) struct AnchorJson<'a> {
        #[serde(rename = "anchored")]
        logged_releases: Vec<ReleaseWithProofJson>,
        logs: Vec<ReleaseLogJson<'a>>,
    }
    #[serde(rename = "Anchored")]
    pub(crate) struct LoggedReleaseJson {
        /// The name of the log.
        log: String,
        /// The position of the release in the log, from 0.
        index: Option<u64>,
        size: Option<u64> as Minimum(1),
        /// When the last of the required witnesses signed the log with this release.
        #[serde(rename = "seen")]
        witnessed_at: Option<String>,
        action: &'static str as Words(&["added", "already", "renewed", "planned"]),
    }
    #[serde(rename = "Proven")]
    struct ReleaseWithProofJson {
        #[serde(flatten)]
        entry: LoggedReleaseJson,
        /// A C2SP tlog-proof that includes the record of the release.
        proof: Option<String>,
    }
    struct ReleaseLogJson<'a> {
        log: String,
        #[serde(rename = "place")]
        location: Reference,
        #[serde(rename = "seen")]
        witnessed_at: Option<String>,
        /// Whether the signatures of the witnesses are too old to decide which release a tag must name.
        stale: bool,
        witnesses: &'a [WitnessStatus],
        /// How many releases have been in the log so long that tags must follow them.
        settled: usize,
        releases: Vec<ReleaseJson>,
    }
    #[derive(Debug)]
    #[serde(rename = "Witness")]
    pub struct WitnessStatus {
        pub name: String,
        // `None` if the witness has not signed the current log.
        #[serde(rename = "seen")]
        #[cfg_attr(test, schemars(with = "Option<String>"))]
        pub signed_at: Option<Timestamp>,
    }
    struct ReleaseJson {
        index: usize,
        /// The Merkle root of the release's record.
        root: Digest,
        /// The repository of the release, if the policy has it.
        repository: Option<Repository>,
        image: Digest,
        commit: CommitHash,
        sequence: u64,
        target: Option<String>,
        r#ref: Option<String>,
        systems: BTreeMap<String, SystemJson>,
    }
    struct SystemJson {
        manifest: Digest,
        config_digest: Digest,
        nar_hash: NarHash,
    }
}

/// The JSON document of `anchor`.
pub fn render_anchor_json(report: &AnchorReport) -> Value {
    let logged_releases = report
        .logged_releases
        .iter()
        .map(|release| ReleaseWithProofJson { entry: release.to_json(), proof: release.proof.clone() });
    let logs = report.logs.iter().map(to_release_log_json).collect();

    to_json_document(MEDIA_TYPE, AnchorJson { logged_releases: logged_releases.collect(), logs })
}

fn to_release_log_json(status: &ReleaseLogStatus) -> ReleaseLogJson<'_> {
    ReleaseLogJson {
        log: status.log.clone(),
        location: status.location.clone(),
        witnessed_at: to_optional_string(status.witnessed_at),
        stale: status.is_stale,
        witnesses: &status.witnesses,
        settled: status.settled,
        releases: status.releases.iter().enumerate().map(to_release_json).collect(),
    }
}

fn to_release_json(
    (index, (release, repository)): (usize, &(ReleaseRecord, Option<Repository>)),
) -> ReleaseJson {
    let images = release.images().values().map(|image| SystemJson {
        manifest: image.manifest,
        config_digest: image.config,
        nar_hash: image.nar_hash,
    });

    ReleaseJson {
        index,
        root: release.merkle_root(),
        repository: repository.clone(),
        image: release.index_digest(),
        commit: release.commit().clone(),
        sequence: release.sequence(),
        target: to_optional_string(release.target()),
        r#ref: to_optional_string(release.git_ref()),
        systems: release.images().keys().cloned().zip(images).collect(),
    }
}

impl RenderReport for AnchorReport {
    fn render_text(&self, _: TextStyle) -> String {
        render_anchor_text(self)
    }

    fn render_json(&self) -> Value {
        render_anchor_json(self)
    }
}

/// The result of `anchor proof`.
pub struct InclusionProofReport(pub AnchorReport);

impl RenderReport for InclusionProofReport {
    fn raw_output(&self) -> Option<Vec<u8>> {
        let proofs: Vec<&str> =
            self.0.logged_releases.iter().filter_map(|release| release.proof.as_deref()).collect();
        Some(proofs.join("\n").into_bytes())
    }

    fn render_json(&self) -> Value {
        render_anchor_json(&self.0)
    }
}
