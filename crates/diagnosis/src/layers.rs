//! Compares the entries of a pair of layers, batch by batch.

use std::ops::Range;

use crate::difference::{BuildDifference, DifferenceCauseCode, cut_differing_values, cut_long_value};
use crate::entries::{EntryPair, EntryRules, OURS, THEIRS};
use crate::groups::{CauseFinding, DifferingEntry, GroupCollector};
use crate::history::{ImagePair, LayerPair};
use crate::layer_origin::LayerOrigin;
use crate::listing::{LayerListing, ListedEntry, PathSelection};
use crate::lower_layers::{MAX_LOOKUPS, can_look_up, has_equal_entry, select_lookup};
use crate::table::DifferenceCause;

/// How often a pair of layers is read at most. It is enough for two million entries with usual paths.
const MAX_BATCHES: usize = 32;

/// The comparison of a pair of layers.
///
/// The caller passes listings to [`Self::add_path_batch`] until [`Self::next_path_batch`] returns `None`, and then answers
/// [`Self::next_lookup`].
#[derive(Debug)]
pub struct LayerComparison<'a> {
    images: &'a ImagePair<'a>,
    pair: &'a LayerPair,
    groups: &'a mut GroupCollector,
    next_path_batch: Option<PathSelection>,
    batches: usize,
    /// Entries without a cause so far, by the side that lacks them.
    missing: [Vec<(String, ListedEntry)>; 2],
    most_severe: MostSevere,
}

impl<'a> LayerComparison<'a> {
    pub(super) fn new(
        images: &'a ImagePair<'a>,
        pair: &'a LayerPair,
        groups: &'a mut GroupCollector,
    ) -> Self {
        Self {
            images,
            pair,
            groups,
            next_path_batch: Some(PathSelection::default()),
            batches: 0,
            missing: [Vec::new(), Vec::new()],
            most_severe: MostSevere::default(),
        }
    }

    /// The paths to list next. `None` if all were compared, or if the layers have too many entries.
    pub fn next_path_batch(&self) -> Option<PathSelection> {
        if self.batches < MAX_BATCHES { self.next_path_batch.clone() } else { None }
    }

    /// Compares two listings of [`Self::next_path_batch`], up to the path at which the shorter one ends.
    pub fn add_path_batch(&mut self, listings: [&LayerListing; 2]) {
        let rules = EntryRules::new(listings, self.images.has_other_tools());

        let mut last_path = "";
        let mut last_folder = "";
        for pair in pair_entries(listings) {
            last_path = last_path.max(pair.path);
            let Some(severity) = pair.find_severity() else { continue };

            let origin = self.find_origin(pair);
            let causes = if self.pair.is_moved_base {
                Ok(vec![(CauseFinding::from_cause(DifferenceCause::BaseImage), pair.describe(severity))])
            } else {
                rules.find_causes(pair, origin.step)
            };
            self.most_severe.add(pair, severity, causes.is_ok());
            if let Ok(causes) = causes {
                for (finding, values) in causes {
                    self.groups.add(&origin, finding, describe_entry(pair, values));
                }
                continue;
            }

            // The programs of a submodule stay unexplained, but the report has its fix.
            if let Some(folder) =
                rules.find_empty_folder(pair, origin.step).filter(|folder| *folder != last_folder)
            {
                let [ours, theirs] =
                    pair.sides.map(|entry| if entry.is_some() { "has files" } else { "empty" });
                let entry = DifferingEntry::of_field(folder, ours, theirs);
                self.groups.add(&origin, CauseFinding::from_cause(DifferenceCause::MissingSubmodule), entry);
                last_folder = folder;
            }

            match pair.find_missing_side() {
                Some((side, entry)) if self.can_defer(side, pair.path) => {
                    self.missing[side].push((pair.path.to_owned(), entry.copy_without_records()));
                }
                _ => self.add_with_cause(pair, DifferenceCause::Unexplained),
            }
        }

        self.compare_order(listings);

        let cut = listings.map(LayerListing::selection).into_iter().find(PathSelection::is_cut);
        self.next_path_batch = cut.map(|selection| selection.continue_after(last_path));
        self.batches += 1;
    }

    fn can_defer(&self, side: usize, path: &str) -> bool {
        self.pair.layers[side].start > 0 && self.missing[side].len() < MAX_LOOKUPS && can_look_up(path)
    }

    /// The side, its layers and the paths that show whether the entries of the other side repeat lower layers.
    pub fn next_lookup(&self) -> Option<(usize, Range<usize>, PathSelection)> {
        let side = self.missing.iter().position(|entries| !entries.is_empty())?;
        let paths = self.missing[side].iter().map(|(path, _)| path.as_str());
        Some((side, 0..self.pair.layers[side].end, select_lookup(paths)))
    }

    /// Answers [`Self::next_lookup`]. If the layers cannot be read, the listing is empty.
    pub fn add_lookup(&mut self, side: usize, layers: &LayerListing) {
        for (path, entry) in std::mem::take(&mut self.missing[side]) {
            // If both images have the layer of the entry, only the order of their layers differs.
            let [lacking, having] = [side, 1 - side].map(|side| self.images.images[side].diff_ids);
            let is_moved = having.get(entry.layer()).is_some_and(|diff_id| lacking.contains(diff_id));
            let is_repeated = !is_moved && has_equal_entry(layers, &path, &entry);
            let pair =
                EntryPair { path: &path, sides: [OURS, THEIRS].map(|at| (at != side).then_some(&entry)) };
            self.add_with_cause(
                pair,
                if is_repeated { DifferenceCause::StorageDriver } else { DifferenceCause::Unexplained },
            );
        }
    }

    /// The most severe difference, at the entry that needs attention first. `None` if only the compression differs.
    pub fn finish(mut self) -> Option<BuildDifference> {
        // Entries that still wait for a lookup count as unexplained.
        for side in [OURS, THEIRS] {
            self.add_lookup(side, &LayerListing::default());
        }

        let origin = self.find_origin(EntryPair { path: "", sides: [None, None] });
        let mut add_for_layer = |cause: DifferenceCause, kind: DifferenceCauseCode, text: &str| {
            self.groups.add(
                &origin,
                CauseFinding::from_cause(cause),
                DifferingEntry::of_field("the archive", text, text),
            );
            BuildDifference { cause: kind, at: String::new(), ours: text.to_owned(), theirs: text.to_owned() }
        };

        if self.next_path_batch.is_some() {
            let unknown = add_for_layer(
                DifferenceCause::Unexplained,
                DifferenceCauseCode::Unknown,
                "not all entries were compared",
            );
            return Some(
                self.most_severe
                    .finish()
                    .filter(|found| found.cause == DifferenceCauseCode::Files)
                    .unwrap_or(unknown),
            );
        }

        let is_one_layer = self.pair.layers.iter().all(|layers| layers.len() == 1);
        let most_severe = self.most_severe.finish();
        if most_severe.is_none() && is_one_layer && self.pair.has_other_diff_ids {
            return Some(add_for_layer(
                DifferenceCause::TarHeaders,
                DifferenceCauseCode::Headers,
                "the same files",
            ));
        }

        most_severe
    }

    fn add_with_cause(&mut self, pair: EntryPair<'_>, cause: DifferenceCause) {
        let values = pair.describe(pair.find_severity().unwrap_or(DifferenceCauseCode::Files));
        self.groups.add(
            &self.find_origin(pair),
            CauseFinding::from_cause(cause),
            describe_entry(pair, values),
        );
    }

    /// The layer of an entry. It is counted in the first image, unless several layers are merged.
    fn find_origin(&self, pair: EntryPair<'_>) -> LayerOrigin<'a> {
        let [ours, theirs] = &self.pair.layers;
        let (side, layer) = match pair.sides {
            [Some(entry), _] => (OURS, entry.layer()),
            [None, Some(entry)] if ours.len() != 1 => (THEIRS, entry.layer()),
            _ if ours.is_empty() => (THEIRS, theirs.start),
            _ => (OURS, ours.start),
        };
        self.images.origin(side, layer)
    }

    /// Reports the first entry that the two layers have in another order.
    fn compare_order(&mut self, listings: [&LayerListing; 2]) {
        if self.pair.is_moved_base || self.pair.layers.iter().any(|layers| layers.len() != 1) {
            return;
        }

        let [ours, theirs] = [OURS, THEIRS].map(|side| {
            let common = listings[side].entries().filter(|(path, _)| listings[1 - side].get(path).is_some());
            let mut common: Vec<_> = common.map(|(path, entry)| (entry.position, path)).collect();
            common.sort_unstable();
            common
        });

        if let Some(((_, ours), (_, theirs))) =
            ours.into_iter().zip(theirs).find(|((_, our_path), (_, their_path))| our_path != their_path)
        {
            let origin = self.find_origin(EntryPair { path: ours, sides: [None, None] });
            let entry = DifferingEntry::of_field("the order", ours, theirs);
            self.most_severe.add_order(&entry);
            self.groups.add(&origin, CauseFinding::from_cause(DifferenceCause::FileOrder), entry);
        }
    }
}

/// All entries that both listings are complete for.
fn pair_entries(listings: [&LayerListing; 2]) -> impl Iterator<Item = EntryPair<'_>> {
    let [ours, theirs] = listings;
    let in_ours = ours.entries().filter(|(path, _)| theirs.covers(path));
    let only_theirs = theirs.entries().filter(|(path, _)| ours.covers(path) && ours.get(path).is_none());
    in_ours
        .chain(only_theirs)
        .map(move |(path, _)| EntryPair { path, sides: [ours.get(path), theirs.get(path)] })
}

fn describe_entry(pair: EntryPair<'_>, [ours, theirs]: [String; 2]) -> DifferingEntry {
    let [ours, theirs] = cut_differing_values([&ours, &theirs]);
    DifferingEntry { path: pair.path.to_owned(), is_program: pair.is_program(), ours, theirs }
}

/// The most severe kind of difference in a layer, and how many entries have it.
#[derive(Debug, Default)]
struct MostSevere {
    first: Option<BuildDifference>,
    /// 0 for an unexplained program, 1 for another unexplained entry, 2 for an entry with a cause.
    rank: u8,
    count: usize,
}

impl MostSevere {
    fn add(&mut self, pair: EntryPair<'_>, cause: DifferenceCauseCode, has_cause: bool) {
        let rank = if has_cause { 2 } else { u8::from(!pair.is_program()) };
        let known = self.first.as_ref().map(|first| first.cause);
        if known.is_some_and(|known| known < cause) {
            return;
        }

        self.count = if known == Some(cause) { self.count + 1 } else { 1 };
        if self.count == 1 || rank < self.rank {
            let [ours, theirs] = pair.describe(cause);
            let [ours, theirs] = cut_differing_values([&ours, &theirs]);
            self.first = Some(BuildDifference { cause, at: cut_long_value(pair.path), ours, theirs });
            self.rank = rank;
        }
    }

    fn add_order(&mut self, entry: &DifferingEntry) {
        if self.first.as_ref().is_none_or(|first| first.cause > DifferenceCauseCode::Order) {
            let ours = entry.ours.clone();
            let theirs = entry.theirs.clone();
            self.first =
                Some(BuildDifference { cause: DifferenceCauseCode::Order, at: String::new(), ours, theirs });
            self.count = 1;
        }
    }

    fn finish(self) -> Option<BuildDifference> {
        let first = self.first?;
        Some(match self.count - 1 {
            0 => first,
            more => BuildDifference { at: format!("{} and {more} more", first.at), ..first },
        })
    }
}
