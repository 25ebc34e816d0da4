//! The differences between the images of several builders.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_diagnosis::CauseGroup;
use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode};
use quorate_types::oci::{Digest, NixSystem, Platform};
use quorate_types::text::to_printable_line;
use quorate_verify::policy::{PlatformRow, Verdict, VoteStatus};

use crate::causes::{CauseJson, describe_causes, format_differing_values, list_causes};
use crate::json::json_types;
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::style::{push_wrapped_line, shorten_digests};

/// The place of a difference between the layers of the judged image and its own configuration.
pub const OWN_LAYERS: &str = "layers of this image";

/// The builders that got another image for one platform. All of them got the same image.
#[derive(Debug, Clone)]
pub struct PlatformDifferences {
    /// The platform.
    pub platform: Platform,
    /// The builders.
    pub builders: Vec<String>,
    /// The configuration of the judged image.
    pub ours: Digest,
    /// The configuration of the builders' image.
    pub theirs: Digest,
    /// The differences, as far as both images could be read.
    pub differences: Vec<BuildDifference>,
    /// All differences, by cause. It is empty if the images have the same files and configuration.
    pub causes: Vec<CauseGroup>,
}

impl PlatformDifferences {
    /// The most severe difference.
    pub fn most_severe_cause(&self) -> DifferenceCauseCode {
        // The most severe cause sorts first.
        self.differences
            .iter()
            .map(|difference| difference.cause)
            .min()
            .unwrap_or(DifferenceCauseCode::Unknown)
    }

    /// The names of the builders.
    pub fn format_builders(&self) -> String {
        self.builders.join(", ")
    }
}

/// The builders that dissent on this platform, or have conflicting votes.
pub fn list_disputing_builders(row: &PlatformRow) -> BTreeSet<&str> {
    let cells = row.cells.iter();
    let disputes = cells.filter(|cell| matches!(cell.status, VoteStatus::Dissent | VoteStatus::Equivocation));
    disputes.map(|cell| cell.builder.as_str()).collect()
}

/// Whether the layers of the judged image match its configuration. If not, a dissent may be all that blocks a forgery.
pub fn may_offer_waivers(splits: &[PlatformDifferences]) -> bool {
    advise_on_own_layers(splits).is_none()
}

/// The next step if the layers of the judged image are forged, or could not be checked.
pub(crate) fn advise_on_own_layers(splits: &[PlatformDifferences]) -> Option<&'static str> {
    let differences = splits.iter().flat_map(|split| &split.differences);
    let faults: Vec<_> = differences.filter(|difference| difference.at == OWN_LAYERS).collect();
    if faults.is_empty() {
        return None;
    }

    Some(if faults.iter().any(|fault| fault.cause == DifferenceCauseCode::Files) {
        "the layers of this image do not match its configuration. Do not use it, and do not waive the dissent. Withdraw the \
         release, and distrust each builder that has voted for it"
    } else {
        "the layers of this image could not be checked, so they may be forged. Do not use it, and do not waive the dissent, \
         until this command can check them"
    })
}

/// The commands that show the differing files, if the image of a builder could not be read. A dissent only identifies
/// uncompressed layers, so other layers can only be found by a tag.
pub(crate) fn advise_on_unread_images(
    splits: &[PlatformDifferences],
    verdict: &Verdict,
    options: &UserOptions,
) -> Option<String> {
    let is_unread = |split: &&PlatformDifferences| {
        split.differences.iter().any(|difference| difference.cause == DifferenceCauseCode::Unknown)
    };
    let split = splits.iter().find(is_unread)?;
    let system = verdict.platforms.iter().find(|row| row.platform == split.platform)?.system?;
    let commit = verdict.group.as_ref()?.commit.as_str();

    let theirs = format!("{}:rebuild-{commit:.7}-{}", verdict.repository, system.tag_suffix());
    let push = PrintedCommand::new("push", name_result_file(system))
        .with_arguments([&theirs])
        .with_option("--compress", "none");
    let compare = PrintedCommand::new("compare", verdict.repository.at_digest(verdict.digest))
        .with_arguments([&theirs]);
    Some(format!(
        "To see the files that differ, have {} push its build result:\n{}\nThen compare both images:\n{}",
        to_printable_line(split.builders.first()?),
        options.format(push),
        options.format(compare)
    ))
}

/// The differences as text.
pub fn render_splits_text(splits: &[PlatformDifferences]) -> String {
    let mut text = String::new();
    for split in splits {
        let cause = split.most_severe_cause();
        let who = to_printable_line(&split.format_builders());
        let line = format!("{} image of {who}: {}: {}", split.platform, cause.code(), cause.text());
        push_wrapped_line(&mut text, "≠ ", 2, &line);
        text.push_str(&describe_differences(split, ["image ", "theirs"]));
    }
    text
}

/// The differences, with a name for each side.
pub(crate) fn describe_differences(split: &PlatformDifferences, [one, other]: [&str; 2]) -> String {
    if !split.causes.is_empty() {
        return describe_causes(&split.causes, 2, [one, other]);
    }

    let mut text = String::new();
    for BuildDifference { at, ours, theirs, cause } in &split.differences {
        let at = if at.is_empty() { cause.code() } else { at };
        let at = shorten_digests(&to_printable_line(at));
        let [ours, theirs] = format_differing_values([ours, theirs]);
        let _ = writeln!(text, "    {at}\n      {one} {ours}\n      {other} {theirs}");
    }
    text
}

json_types! {
    pub struct SplitJson<'a> {
        platform: Platform,
        builders: &'a [String],
        cause: &'static str as Reason,
        detail: &'static str,
        config_digest: SidesJson,
        differences: Vec<DifferenceJson<'a>>,
        causes: Vec<CauseJson> as AddedLater,
    }
    struct SidesJson { ours: Digest, theirs: Digest }
    struct DifferenceJson<'a> { cause: &'static str as Reason, at: &'a str, ours: &'a str, theirs: &'a str }
}

pub fn to_split_json(split: &PlatformDifferences) -> SplitJson<'_> {
    let differences = split.differences.iter();
    let differences = differences.map(|BuildDifference { cause, at, ours, theirs }| DifferenceJson {
        cause: cause.code(),
        at,
        ours,
        theirs,
    });

    SplitJson {
        platform: split.platform.clone(),
        builders: &split.builders,
        cause: split.most_severe_cause().code(),
        detail: split.most_severe_cause().text(),
        config_digest: SidesJson { ours: split.ours, theirs: split.theirs },
        differences: differences.collect(),
        causes: list_causes(&split.causes),
    }
}

/// The usual name of the build result for a platform.
pub fn name_result_file(system: NixSystem) -> String {
    format!("result-{}", system.tag_suffix())
}
