//! Tiles of the log (C2SP `tlog-tiles`).

use super::LogState;

const TILE_WIDTH: usize = 256;

impl LogState {
    /// The content of the tile at a path such as `0/x001/067.p/12` or `entries/000`. A full tile has no
    /// partial versions.
    pub(super) fn tile(&self, path: &str) -> Option<Vec<u8>> {
        let (kind, path) = path.split_once('/')?;
        let (path, width) = match path.split_once(".p/") {
            Some((path, width)) => (path, Some(width.parse::<usize>().ok()?)),
            None => (path, None),
        };
        let groups: Vec<&str> = path.split('/').collect();
        let (last, first) = groups.split_last()?;
        let digits: Option<String> = first.iter().map(|group| group.strip_prefix('x')).collect();
        let index: usize = (digits? + last).parse().ok()?;
        let tree = self.tree();
        let size = usize::try_from(tree.size()).ok()?;
        let leaves_per_node = if kind == "entries" { 1 } else { TILE_WIDTH.pow(kind.parse().ok()?) };
        let available = (size / leaves_per_node).saturating_sub(index * TILE_WIDTH).min(TILE_WIDTH);
        let is_full = available == TILE_WIDTH;
        if !width.map_or(is_full, |width| !is_full && (1..=available).contains(&width)) {
            return None;
        }
        let nodes = index * TILE_WIDTH..index * TILE_WIDTH + width.unwrap_or(TILE_WIDTH);
        if kind == "entries" {
            let entries = self.entries();
            let entries = entries.get(nodes)?.iter();
            let with_length = |entry: &String| {
                let length = u16::try_from(entry.len()).expect("an entry has less than 64 KiB");
                [&length.to_be_bytes()[..], entry.as_bytes()].concat()
            };
            return Some(entries.flat_map(with_length).collect());
        }
        let hashes: Option<Vec<_>> =
            nodes.map(|node| tree.root_of(node * leaves_per_node..(node + 1) * leaves_per_node)).collect();
        Some(hashes?.concat())
    }
}
