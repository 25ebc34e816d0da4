//! The result of `anchor`, and the release logs in other reports.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use jiff::Timestamp;
use serde_json::Value;

use super::json::{document, json_types, optional};
use super::render::Render;
use super::style::{Style, commit, count, wrap};

use crate::anchor::{ReleaseLogEntry, ReleaseRecord};
use crate::oci::{Reference, Repository};
use crate::text::to_printable_line;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.anchor.v1+json";
/// The number of releases in the text, beginning with the last one.
const SHOWN_RELEASES: usize = 10;

/// The result of `anchor`.
#[derive(Debug, Default)]
pub struct Report {
    /// The logs.
    pub logs: Vec<Shown>,
    /// The releases that were written.
    pub anchored: Vec<Anchored>,
    /// Further notes.
    pub notes: Vec<String>,
}

/// A release in a release log.
#[derive(Debug, Clone)]
pub struct Anchored {
    /// The entry of the release.
    pub held: ReleaseLogEntry,
    /// The action.
    pub action: Action,
    /// The proof of inclusion, if there is one.
    pub proof: Option<String>,
    /// The witnesses that did not sign, with the reason.
    pub notes: Vec<String>,
}

/// The action on a release log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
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
pub struct Shown {
    /// The name of the log.
    pub log: String,
    /// The place of the log in the registry.
    pub place: Reference,
    /// The time at which enough witnesses had signed the log.
    pub seen: Option<Timestamp>,
    /// Whether that time is too long ago to determine the newest release.
    pub is_stale: bool,
    /// Each witness, and the time of its signature.
    pub witnesses: Vec<(String, Option<Timestamp>)>,
    /// The number of releases that are old enough to determine tags.
    pub settled: usize,
    /// All releases in the order of the log, each with its repository if the policy names it.
    pub releases: Vec<(ReleaseRecord, Option<Repository>)>,
}

impl Action {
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
pub(super) fn entry(ReleaseLogEntry { log, index, size, seen }: &ReleaseLogEntry) -> String {
    format!("release log {}: entry {index} of {size}, witnessed {seen}", to_printable_line(log))
}

impl Anchored {
    /// The release in its log, in one line.
    pub(super) fn text(&self) -> String {
        match self.action {
            Action::Planned => {
                format!("- release log {}: the release would be added", to_printable_line(&self.held.log))
            }
            Action::Already => format!("= {}", entry(&self.held)),
            Action::Added | Action::Renewed => format!("✓ {}", entry(&self.held)),
        }
    }

    /// The release as JSON. A planned entry has no position yet.
    pub(super) fn to_json(&self) -> AnchoredJson {
        let written = Some(&self.held).filter(|_| self.action != Action::Planned);
        AnchoredJson {
            log: self.held.log.clone(),
            index: written.map(|held| held.index),
            size: written.map(|held| held.size),
            seen: written.map(|held| held.seen.to_string()),
            action: self.action.as_str(),
        }
    }
}

/// The report as text.
pub fn text(report: &Report) -> String {
    let mut text = String::new();
    for anchored in &report.anchored {
        let _ = writeln!(text, "{}", anchored.text());
    }
    for shown in report.logs.iter().filter(|_| report.anchored.is_empty()) {
        let Shown { log, place, seen, is_stale, witnesses, settled, releases } = shown;
        let seen = match seen {
            Some(seen) if *is_stale => {
                format!("witnessed {seen}, which is too long ago: run `quorate anchor renew`")
            }
            Some(seen) => format!("witnessed {seen}"),
            None => "too few witnesses have signed it".to_owned(),
        };
        wrap(
            &mut text,
            "",
            2,
            &format!("{}: {}, {seen}", to_printable_line(log), count(releases.len(), "release")),
        );
        let _ = writeln!(text, "  stored as {place}");
        for (witness, at) in witnesses {
            let at = at.map_or("has not signed".to_owned(), |at| format!("signed {at}"));
            wrap(&mut text, "  ", 4, &format!("witness {} {at}", to_printable_line(witness)));
        }
        for (index, (release, repository)) in releases.iter().enumerate().rev().take(SHOWN_RELEASES) {
            let repository = repository.as_ref().map_or("unknown repository".to_owned(), ToString::to_string);
            let git_ref = release
                .git_ref()
                .map(|git_ref| format!(", {}", to_printable_line(git_ref)))
                .unwrap_or_default();
            let state = if index < *settled { "" } else { " (new: tags may still move)" };
            let commit = commit(release.commit(), release.sequence());
            let _ = writeln!(text, "  {index:>4}  {repository}{state}");
            wrap(&mut text, "        ", 8, &format!("{commit}{git_ref}"));
            let _ = writeln!(text, "        {}", release.index_digest());
        }
        if releases.len() > SHOWN_RELEASES {
            let _ = writeln!(
                text,
                "        `-o json` also shows the {} older releases",
                releases.len() - SHOWN_RELEASES
            );
        }
    }
    text
}

json_types! {
    pub(super) struct AnchorJson { anchored: Vec<ProvenJson>, logs: Vec<ReleaseLogJson> }
    #[serde(rename = "Anchored")]
    pub(super) struct AnchoredJson {
        /// The name of the log.
        log: String,
        /// The position of the release in the log, from 0.
        index: Option<u64>,
        size: Option<u64> as Minimum(1),
        /// When the last of the required witnesses signed the log with this release.
        seen: Option<String>,
        action: &'static str as Words(&["added", "already", "renewed", "planned"]),
    }
    #[serde(rename = "Proven")]
    struct ProvenJson {
        #[serde(flatten)]
        entry: AnchoredJson,
        /// A C2SP tlog-proof that includes the record of the release.
        proof: Option<String>,
    }
    struct ReleaseLogJson {
        log: String,
        place: String,
        seen: Option<String>,
        /// Whether the signatures of the witnesses are too old to decide which release a tag must name.
        stale: bool,
        witnesses: Vec<WitnessJson>,
        /// How many releases have been in the log so long that tags must follow them.
        settled: usize,
        releases: Vec<ReleaseJson>,
    }
    struct WitnessJson { name: String, seen: Option<String> }
    struct ReleaseJson {
        index: usize,
        /// The Merkle root of the release's record.
        root: String as Digest,
        /// The repository of the release, if the policy has it.
        repository: Option<String>,
        image: String as Digest,
        commit: String as Commit,
        sequence: u64,
        target: Option<String>,
        r#ref: Option<String>,
        systems: BTreeMap<String, SystemJson>,
    }
    struct SystemJson {
        manifest: String as Digest,
        config_digest: String as Digest,
        nar_hash: String as NarHash,
    }
}

/// The JSON document of `anchor`.
pub fn json(report: &Report) -> Value {
    let anchored =
        report.anchored.iter().map(|one| ProvenJson { entry: one.to_json(), proof: one.proof.clone() });
    let logs = report.logs.iter().map(log_json).collect();
    document(MEDIA_TYPE, AnchorJson { anchored: anchored.collect(), logs })
}

fn log_json(shown: &Shown) -> ReleaseLogJson {
    let witnesses =
        shown.witnesses.iter().map(|(name, at)| WitnessJson { name: name.clone(), seen: optional(*at) });
    ReleaseLogJson {
        log: shown.log.clone(),
        place: shown.place.to_string(),
        seen: optional(shown.seen),
        stale: shown.is_stale,
        witnesses: witnesses.collect(),
        settled: shown.settled,
        releases: shown.releases.iter().enumerate().map(release_json).collect(),
    }
}

fn release_json(
    (index, (release, repository)): (usize, &(ReleaseRecord, Option<Repository>)),
) -> ReleaseJson {
    let images = release.images().values().map(|image| SystemJson {
        manifest: image.manifest.to_string(),
        config_digest: image.config.to_string(),
        nar_hash: image.nar_hash.to_string(),
    });
    ReleaseJson {
        index,
        root: release.merkle_root().to_string(),
        repository: optional(repository.as_ref()),
        image: release.index_digest().to_string(),
        commit: release.commit().to_string(),
        sequence: release.sequence(),
        target: optional(release.target()),
        r#ref: optional(release.git_ref()),
        systems: release.images().keys().cloned().zip(images).collect(),
    }
}

impl Render for Report {
    fn text(&self, _: Style) -> String {
        text(self)
    }

    fn json(&self) -> Value {
        json(self)
    }
}

/// The result of `anchor proof`.
pub(crate) struct ProofReport(pub(crate) Report);

impl Render for ProofReport {
    fn bytes(&self) -> Option<Vec<u8>> {
        let proofs: Vec<&str> = self.0.anchored.iter().filter_map(|one| one.proof.as_deref()).collect();
        Some(proofs.join("\n").into_bytes())
    }

    fn json(&self) -> Value {
        json(&self.0)
    }
}
