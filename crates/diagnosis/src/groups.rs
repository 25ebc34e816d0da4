//! The differences of two images, grouped by cause and layer.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::limits::MAX_LISTED_DIFFERENCES;
use serde::{Deserialize, Serialize};

use crate::difference::{BuildDifference, cut_differing_values, cut_long_value};
use crate::fix::{FixAction, SuggestedFix};
use crate::history::{BuildTool, copies_files};
use crate::layer_origin::{LayerNumber, LayerOrigin};
use crate::table::{BUILDAH_STORAGE, CauseEvidence, DifferenceCause, EPOCH_VARIABLE, FixLine};

/// A group lists this many entries even if the report is full.
const ALWAYS_LISTED: usize = 3;
/// The most fixes of a group, and the most paths in one `rm`.
const MAX_FIXES: usize = 30;

/// The differences with one cause, in one layer or in the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CauseGroup {
    /// Why the entries differ.
    pub cause: DifferenceCause,
    /// The layer of the entries. `None` for fields.
    pub layer: Option<LayerNumber>,
    /// The instruction that wrote the layer.
    pub step: Option<String>,
    /// The number of entries, including those that are not listed.
    pub count: usize,
    /// How many of the entries are programs.
    pub programs: usize,
    /// The entries, programs first.
    pub entries: Vec<DifferingEntry>,
    /// The lines that remove the cause.
    pub fixes: Vec<SuggestedFix>,
    /// The usual fixes for the cause that the build already has. They are not among `fixes`.
    #[serde(default)]
    pub applied_fixes: Vec<SuggestedFix>,
}

impl CauseGroup {
    /// One unexplained group, for images whose layers were not compared. It is empty without differences.
    pub fn of_unexplained(differences: &[BuildDifference]) -> Vec<Self> {
        let mut groups = GroupCollector::new(1, None);
        for difference in differences {
            groups.add(
                &LayerOrigin::default(),
                CauseFinding::from_cause(DifferenceCause::Unexplained),
                difference.into(),
            );
        }
        groups.finish()
    }
}

/// A file or a field that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DifferingEntry {
    /// The path of the file, or the JSON pointer of the field.
    pub path: String,
    /// Whether the file is an executable, a library or a script.
    pub is_program: bool,
    /// The value in the first image.
    pub ours: String,
    /// The value in the second image.
    pub theirs: String,
}

impl DifferingEntry {
    /// A difference that is not about one file.
    pub(super) fn of_field(path: &str, ours: &str, theirs: &str) -> Self {
        let [ours, theirs] = cut_differing_values([ours, theirs]);
        Self { path: cut_long_value(path), is_program: false, ours, theirs }
    }
}

impl From<&BuildDifference> for DifferingEntry {
    fn from(BuildDifference { at: field_path, ours, theirs, .. }: &BuildDifference) -> Self {
        Self { path: field_path.clone(), is_program: false, ours: ours.clone(), theirs: theirs.clone() }
    }
}

/// The cause of one entry, and its fix.
#[derive(Debug, Clone)]
pub(super) struct CauseFinding {
    pub(super) cause: DifferenceCause,
    pub(super) fixes: Vec<SuggestedFix>,
    /// A path that the step should remove.
    pub(super) removal: Option<String>,
}

impl CauseFinding {
    /// A cause with the fixes in its row of the table.
    pub(super) fn from_cause(cause: DifferenceCause) -> Self {
        Self::with_lines(cause, cause.fix_lines())
    }

    pub(super) fn with_lines(cause: DifferenceCause, lines: &[FixLine]) -> Self {
        Self::with_fixes(
            cause,
            lines.iter().map(|(action, line)| SuggestedFix::new(*action, *line)).collect(),
        )
    }

    pub(super) fn with_fixes(cause: DifferenceCause, fixes: Vec<SuggestedFix>) -> Self {
        Self { cause, fixes, removal: None }
    }
}

/// Collects entries in bounded memory.
#[derive(Debug)]
pub(super) struct GroupCollector {
    groups: BTreeMap<(DifferenceCause, Option<LayerNumber>), (CauseGroup, BTreeSet<String>)>,
    /// How many entries are listed, by evidence and by whether they are programs. Noise cannot take the room of programs.
    listed: BTreeMap<(CauseEvidence, bool), usize>,
    max_listed: usize,
    tool: Option<BuildTool>,
}

impl GroupCollector {
    pub(super) fn new(comparisons: usize, tool: Option<BuildTool>) -> Self {
        let max_listed = MAX_LISTED_DIFFERENCES / comparisons.max(1);
        Self { groups: BTreeMap::new(), listed: BTreeMap::new(), max_listed, tool }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub(super) fn list_paths(&self) -> impl Iterator<Item = &str> {
        self.groups.values().flat_map(|(group, _)| &group.entries).map(|entry| entry.path.as_str())
    }

    pub(super) fn add(&mut self, origin: &LayerOrigin<'_>, finding: CauseFinding, entry: DifferingEntry) {
        let CauseFinding { cause, fixes, removal } = finding;
        let (group, removals) = self.groups.entry((cause, origin.layer)).or_insert_with(|| {
            let layer = origin.layer;
            let step = origin.step.map(cut_long_value);
            let group = CauseGroup {
                cause,
                layer,
                step,
                count: 0,
                programs: 0,
                entries: Vec::new(),
                fixes: Vec::new(),
                applied_fixes: Vec::new(),
            };
            (group, BTreeSet::new())
        });
        group.count += 1;
        group.programs += usize::from(entry.is_program);

        let position = if entry.is_program { group.programs } else { group.count };
        let listed = self.listed.entry((cause.evidence(), entry.is_program)).or_default();
        if *listed < self.max_listed || position <= ALWAYS_LISTED {
            *listed += 1;
            group.entries.push(entry);
        }

        for fix in fixes {
            if group.fixes.len() < MAX_FIXES && !group.fixes.contains(&fix) {
                group.fixes.push(fix);
            }
        }
        if removals.len() < MAX_FIXES {
            removals.extend(removal);
        }
    }

    pub(super) fn finish(self) -> Vec<CauseGroup> {
        let mut groups = Vec::new();
        for (mut group, removals) in self.groups.into_values() {
            // Programs come first.
            group.entries.sort_by_key(|entry| !entry.is_program);

            // The fixes for the container's start are consequences of the others, and so follow them.
            group.fixes.extend(join_removals(&removals));
            group.fixes.sort_by_key(|fix| {
                matches!(fix.action, FixAction::AddToLastStage | FixAction::StartDirectly)
            });
            let fixes = std::mem::take(&mut group.fixes).into_iter();
            group.fixes = fixes.filter_map(|fix| adapt_fix(fix, group.step.as_deref(), self.tool)).collect();
            groups.push(group);
        }

        // Causes are in the order of their table. Within a cause, groups with programs come first.
        groups.sort_by_key(|group| (group.cause, group.programs == 0, group.layer));
        groups
    }
}

/// One command that removes all paths.
fn join_removals(paths: &BTreeSet<String>) -> Option<SuggestedFix> {
    let is_below =
        |path: &str, folder: &str| path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
    let topmost = paths.iter().filter(|path| !paths.iter().any(|folder| is_below(path, folder)));
    let topmost: Vec<&str> = topmost.map(String::as_str).collect();
    if topmost.is_empty() {
        return None;
    }

    Some(SuggestedFix::new(FixAction::AppendToStep, format!("&& rm -rf {}", topmost.join(" "))))
}

/// The form of a fix for a step and a tool. `None` if the fix is for another tool.
fn adapt_fix(fix: SuggestedFix, step: Option<&str>, tool: Option<BuildTool>) -> Option<SuggestedFix> {
    if !fits_tool(&fix, tool) {
        return None;
    }

    let is_copy = step.is_some_and(copies_files);
    match fix.action {
        FixAction::AddBeforeStep if is_copy => Some(SuggestedFix::new(FixAction::AddToBuildStage, fix.line)),
        FixAction::AppendToStep if is_copy => {
            Some(SuggestedFix::new(FixAction::RemoveBeforeCopy, fix.line.trim_start_matches("&& ")))
        }
        _ => Some(fix),
    }
}

/// Whether a fix can help with the tool that made the images. An unknown tool may be BuildKit or buildah.
fn fits_tool(fix: &SuggestedFix, tool: Option<BuildTool>) -> bool {
    let may_be = |wanted: BuildTool| tool.is_none_or(|tool| tool == wanted);
    let is_jib = tool == Some(BuildTool::Jib);
    let line = (fix.action, fix.line.as_str());

    match fix.action {
        FixAction::AddBuildOption
        | FixAction::AddBuildkitOption
        | FixAction::StartBuildkitWith
        | FixAction::RaiseFileTimes
        | FixAction::PinSnapshotter => may_be(BuildTool::BuildKit),
        FixAction::AddBuildahOption | FixAction::BeginBuildahWith => may_be(BuildTool::Buildah),
        FixAction::AddJibOption => is_jib,
        _ if line == BUILDAH_STORAGE => may_be(BuildTool::Buildah),
        _ if line == EPOCH_VARIABLE => !is_jib,
        _ => true,
    }
}
