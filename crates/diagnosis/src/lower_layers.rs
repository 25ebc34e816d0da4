//! Finds entries that repeat an unchanged file of a lower layer, as the overlay driver writes them.

use std::collections::BTreeSet;

use crate::listing::{EntryType, LayerListing, ListedEntry, PathSelection, is_whiteout, list_folders_above};

/// The most entries of a layer that are looked up in the lower layers.
pub(super) const MAX_LOOKUPS: usize = 300;
const MAX_PATH_BYTES: usize = 400;
const MAX_DEPTH: usize = 20;

/// Whether the lookup of a path is small enough.
pub(super) fn can_look_up(path: &str) -> bool {
    path.len() <= MAX_PATH_BYTES && list_folders_above(path).count() <= MAX_DEPTH
}

/// The paths that decide what an image has at each of `paths`.
pub(super) fn select_lookup<'a>(paths: impl Iterator<Item = &'a str>) -> PathSelection {
    let mut selected = BTreeSet::new();
    for path in paths {
        selected.extend([path].into_iter().chain(list_folders_above(path)).map(str::to_owned));
        selected.extend(list_whiteouts(path));
    }
    PathSelection::of_paths(selected)
}

/// The entries that would delete a path (image-spec, `layer.md`).
fn list_whiteouts(path: &str) -> impl Iterator<Item = String> {
    [path].into_iter().chain(list_folders_above(path)).flat_map(|path| {
        let (folder, name) = path.split_at(path.rfind('/').map_or(0, |at| at + 1));
        [format!("{folder}.wh.{name}"), format!("{folder}.wh..wh..opq")]
    })
}

/// Whether merged layers have `entry` at `path`, with any time.
pub(super) fn has_equal_entry(layers: &LayerListing, path: &str, entry: &ListedEntry) -> bool {
    if layers.selection().is_cut() {
        return false;
    }
    let Some(lower) = layers.get(path) else { return false };

    let is_deleted =
        list_whiteouts(path).any(|path| layers.get(&path).is_some_and(|mark| mark.layer() > lower.layer()));
    let is_replaced = list_folders_above(path)
        .filter_map(|path| layers.get(path))
        .any(|above| above.kind != EntryType::Folder);

    let unpacked =
        |entry: &ListedEntry| (entry.kind, entry.content, entry.mode, entry.owner, entry.attributes);
    !is_deleted
        && !is_replaced
        // A whiteout deletes again what later layers have added.
        && !is_whiteout(path)
        && entry.kind != EntryType::HardLink
        && unpacked(lower) == unpacked(entry)
}
