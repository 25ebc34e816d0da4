//! The files of a tiled log (C2SP `tlog-tiles`). Each has 256 hashes or entries. The last one may be partial.

use std::fmt::Write as _;

use quorate_types::oci::Digest;

use super::merkle::{MerkleFrontier, complete_subtree_root, fold_subtree_roots};

/// The number of hashes or entries in a full tile.
const TILE_WIDTH: u64 = 256;
/// A full tile has `2^TILE_HEIGHT` hashes.
const TILE_HEIGHT: u32 = 8;
const HASH_BYTES: usize = 32;

/// A file of a tiled log, with hashes or entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tile {
    /// The tile has tree nodes of height `8 * level`. `None` for a tile with entries.
    level: Option<u32>,
    index: u64,
    /// The number of hashes or entries that are needed. The log may have more.
    width: u64,
}

impl Tile {
    /// The path of the tile, relative to the log's URL.
    pub fn path(&self) -> String {
        let mut path = match self.level {
            Some(level) => format!("tile/{level}/"),
            None => "tile/entries/".to_owned(),
        };

        // Groups of three digits. All but the last begin with `x`.
        let digits = self.index.to_string();
        let digits = format!("{digits:0>width$}", width = digits.len().div_ceil(3) * 3);
        let last = digits.len() / 3 - 1;
        for group in 0..=last {
            let digits = digits.get(3 * group..3 * group + 3).unwrap_or_default();
            let _ = if group < last { write!(path, "x{digits}/") } else { write!(path, "{digits}") };
        }

        if self.width < TILE_WIDTH {
            let _ = write!(path, ".p/{}", self.width);
        }
        path
    }

    /// The full tile at the same place. When a tile is full, a log may delete its partial versions.
    pub fn to_full_tile(&self) -> Self {
        Self { width: TILE_WIDTH, ..*self }
    }

    /// The tile at the same place in a tree of `size`.
    #[must_use]
    pub fn for_tree_size(&self, size: u64) -> Self {
        let nodes = size >> (TILE_HEIGHT * self.level.unwrap_or_default());
        Self { width: nodes.saturating_sub(self.index * TILE_WIDTH).min(TILE_WIDTH), ..*self }
    }

    /// Whether the tile is full.
    pub fn is_full(&self) -> bool {
        self.width == TILE_WIDTH
    }

    /// The index of the tile's first entry in the log.
    pub fn first_entry_index(&self) -> u64 {
        self.index * TILE_WIDTH
    }

    /// How many hashes or entries of the tile are needed.
    pub fn width(&self) -> u64 {
        self.width
    }
}

/// The tiles with the entries `from..to`, in a log with `to` entries.
pub fn list_entry_tiles(from: u64, to: u64) -> impl Iterator<Item = Tile> {
    let indexes = if from < to { from / TILE_WIDTH..to.div_ceil(TILE_WIDTH) } else { 0..0 };
    indexes.map(move |index| Tile { level: None, index, width: (to - index * TILE_WIDTH).min(TILE_WIDTH) })
}

/// The tiles with the right edge of a tree of `size`, highest first.
pub fn list_frontier_tiles(size: u64) -> Vec<Tile> {
    let levels = (0..u64::BITS / TILE_HEIGHT).rev();
    let last = levels.map(|level| {
        let nodes = size >> (TILE_HEIGHT * level);
        Tile { level: Some(level), index: nodes / TILE_WIDTH, width: nodes % TILE_WIDTH }
    });
    last.filter(|tile| tile.width > 0).collect()
}

/// The right edge of a tree, from the contents of the tiles that [`list_frontier_tiles`] returns. The caller must compare
/// its root with a checkpoint. `None` if a tile is missing or too short.
pub fn frontier_from_tiles(size: u64, tiles: &[Vec<u8>]) -> Option<MerkleFrontier> {
    let mut nodes = Vec::new();
    for (tile, bytes) in list_frontier_tiles(size).iter().zip(tiles) {
        let hashes: Vec<Digest> =
            bytes.as_chunks::<HASH_BYTES>().0.iter().copied().map(Digest::from_bytes).collect();

        let mut rest = hashes.get(..usize::try_from(tile.width).ok()?)?;
        for power in (0..TILE_HEIGHT).rev().filter(|power| tile.width >> power & 1 == 1) {
            let (subtree, after) = rest.split_at_checked(1 << power)?;
            nodes.push(complete_subtree_root(subtree)?);
            rest = after;
        }
    }

    MerkleFrontier::new(size, nodes)
}

/// Adjacent hashes in a tile: the leaves of a complete subtree.
struct TileSubtree {
    tile: Tile,
    offset: usize,
    hash_count: usize,
}

impl TileSubtree {
    /// The root, computed from the bytes of the tile. `None` if the tile is too short.
    fn compute_root(&self, tile_bytes: &[u8]) -> Option<Digest> {
        let hashes = tile_bytes.as_chunks::<HASH_BYTES>().0.get(self.offset..)?.get(..self.hash_count)?;
        complete_subtree_root(&hashes.iter().copied().map(Digest::from_bytes).collect::<Vec<_>>())
    }
}

/// The tiles that [`inclusion_proof_from_tiles`] needs.
pub fn list_inclusion_proof_tiles(index: u64, size: u64) -> Vec<Tile> {
    let mut tiles: Vec<Tile> = Vec::new();
    for part in list_sibling_subtrees(index, size).into_iter().flatten() {
        if !tiles.contains(&part.tile) {
            tiles.push(part.tile);
        }
    }
    tiles
}

/// The inclusion proof for the entry at `index` in a tree of `size`, lowest hash first (RFC 6962, section 2.1.1).
/// It is computed from the tiles that [`list_inclusion_proof_tiles`] returns, with their bytes. `None` if a tile is missing or too short.
pub fn inclusion_proof_from_tiles(index: u64, size: u64, tiles: &[(Tile, Vec<u8>)]) -> Option<Vec<Digest>> {
    let subtree_root = |part: &TileSubtree| {
        let (_, bytes) = tiles.iter().find(|(tile, _)| *tile == part.tile)?;
        part.compute_root(bytes)
    };
    let sibling_hash = |parts: &Vec<TileSubtree>| {
        fold_subtree_roots(&parts.iter().map(subtree_root).collect::<Option<Vec<_>>>()?)
    };

    list_sibling_subtrees(index, size).iter().map(sibling_hash).collect()
}

/// The siblings of the nodes on the path from the entry to the root, lowest first. Each sibling is given as complete
/// subtrees, from left to right.
fn list_sibling_subtrees(index: u64, size: u64) -> Vec<Vec<TileSubtree>> {
    let mut from = 0;
    let mut to = size;
    let mut path = Vec::new();
    while index < to && to - from > 1 {
        let middle = from + (1 << (to - from - 1).ilog2());
        if index < middle {
            path.push(list_complete_subtrees(middle, to, size));
            to = middle;
        } else {
            path.push(list_complete_subtrees(from, middle, size));
            from = middle;
        }
    }

    path.reverse();
    path
}

/// The largest complete subtrees over the entries `from..to`.
fn list_complete_subtrees(mut from: u64, to: u64, size: u64) -> Vec<TileSubtree> {
    let mut parts = Vec::new();
    while from < to {
        let height = from.trailing_zeros().min((to - from).ilog2());
        let level = height / TILE_HEIGHT;
        let count = 1 << (height % TILE_HEIGHT);
        let first = from >> (TILE_HEIGHT * level);
        let tile =
            Tile { level: Some(level), index: first / TILE_WIDTH, width: TILE_WIDTH }.for_tree_size(size);

        parts.push(TileSubtree {
            tile,
            offset: usize::try_from(first % TILE_WIDTH).unwrap_or_default(),
            hash_count: count,
        });
        from += 1 << height;
    }

    parts
}

/// The first `width` entries in a tile. Each has its length before it, in two big-endian bytes. `None` if
/// there are fewer.
pub fn split_tile_entries(mut bytes: &[u8], width: u64) -> Option<Vec<&[u8]>> {
    let mut entries = Vec::new();
    for _ in 0..width {
        let (length, rest) = bytes.split_first_chunk()?;
        let (entry, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        entries.push(entry);
        bytes = rest;
    }
    Some(entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tlog::merkle::hash_leaf;

    #[test]
    fn paths_follow_the_specification() {
        let path = |level, index, width| Tile { level, index, width }.path();
        assert_eq!(path(Some(0), 0, 256), "tile/0/000");
        assert_eq!(path(Some(3), 1_234_067, 256), "tile/3/x001/x234/067");
        assert_eq!(path(None, 19_669, 256), "tile/entries/x019/669");
        assert_eq!(path(None, 1000, 12), "tile/entries/x001/000.p/12");
        let all =
            |from, to| list_entry_tiles(from, to).map(|tile| (tile.index, tile.width)).collect::<Vec<_>>();
        assert_eq!(all(0, 0), []);
        assert_eq!(all(300, 300), []);
        assert_eq!(all(0, 256), [(0, 256)]);
        assert_eq!(all(255, 513), [(0, 256), (1, 256), (2, 1)]);
    }

    #[test]
    fn a_partial_tile_has_a_full_tile_at_the_same_place() {
        let describe = |tile: Tile| (tile.path(), tile.width(), tile.is_full());
        let partial = list_entry_tiles(256, 300).next().unwrap();

        assert_eq!(describe(partial), ("tile/entries/001.p/44".to_owned(), 44, false));
        assert_eq!(describe(partial.to_full_tile()), ("tile/entries/001".to_owned(), 256, true));
    }

    /// Compares the edge from the tiles with the edge of a tree that was built leaf by leaf.
    #[test]
    fn the_edge_is_computed_from_tiles() {
        let mut grown = MerkleFrontier::default();
        let mut levels: Vec<Vec<Digest>> = vec![Vec::new(); 4];
        for size in 0..70_000_u64 {
            if size < 600 || (65_500..65_600).contains(&size) {
                let tiles: Vec<Vec<u8>> = list_frontier_tiles(size)
                    .iter()
                    .map(|tile| {
                        let level = &levels[tile.level.unwrap() as usize];
                        let from = usize::try_from(tile.first_entry_index()).unwrap();
                        level[from..].iter().take(256).flat_map(|hash| *hash.as_bytes()).collect()
                    })
                    .collect();
                assert_eq!(frontier_from_tiles(size, &tiles).as_ref(), Some(&grown), "{size}");
                if let Some((last, others)) = tiles.split_last() {
                    let short = [others, &[last[..last.len() - 1].to_vec()]].concat();
                    assert_eq!(frontier_from_tiles(size, &short), None, "{size}");
                }
            }
            let hash = hash_leaf(&size.to_be_bytes());
            grown.push(hash);
            levels[0].push(hash);
            for level in 1..levels.len() {
                let (below, above) = levels.split_at_mut(level);
                let below = &below[level - 1];
                if !below.len().is_multiple_of(256) || above[0].len() == below.len() / 256 {
                    break;
                }
                above[0].push(complete_subtree_root(&below[below.len() - 256..]).unwrap());
            }
        }
    }

    /// Compares with the proofs that are computed from all leaves.
    #[test]
    fn inclusion_proofs_are_computed_from_tiles() {
        let leaves: Vec<Digest> = (0..66_000_u64).map(|number| hash_leaf(&number.to_be_bytes())).collect();
        for size in (1..20_u64).chain([255, 256, 257, 513, 66_000]) {
            let leaves = &leaves[..usize::try_from(size).unwrap()];
            let mut levels = vec![leaves.to_vec()];
            while levels.last().unwrap().len() >= 256 {
                let above = levels
                    .last()
                    .unwrap()
                    .as_chunks::<256>()
                    .0
                    .iter()
                    .map(|below| complete_subtree_root(below).unwrap());
                levels.push(above.collect());
            }
            let bytes = |tile: &Tile| -> Vec<u8> {
                let level = &levels[tile.level.unwrap() as usize]
                    [usize::try_from(tile.first_entry_index()).unwrap()..];
                assert_eq!(tile.width, level.len().min(256) as u64, "a log serves only tiles of this width");
                level.iter().take(256).flat_map(|hash| *hash.as_bytes()).collect()
            };
            for index in [0, 2, 255, 300, 65_536, size - 1] {
                let tiles: Vec<_> = list_inclusion_proof_tiles(index, size)
                    .into_iter()
                    .map(|tile| (tile, bytes(&tile)))
                    .collect();
                if index >= size {
                    assert!(tiles.is_empty());
                    continue;
                }
                let expected = crate::tlog::merkle::inclusion_proof(leaves, usize::try_from(index).unwrap());
                assert_eq!(
                    inclusion_proof_from_tiles(index, size, &tiles),
                    Some(expected),
                    "{index} of {size}"
                );
            }
        }
        let [tile] = list_inclusion_proof_tiles(0, 2)[..] else { panic!("two hashes are in one tile") };
        assert_eq!(inclusion_proof_from_tiles(0, 2, &[(tile, vec![0; 63])]), None);
        assert_eq!(inclusion_proof_from_tiles(0, 2, &[]), None);
    }

    #[test]
    fn the_largest_tree_has_a_proof_of_bounded_length() {
        for (size, siblings) in [(1 << 63, 63), ((1 << 63) + 1, 64), (u64::MAX, 64)] {
            assert_eq!(list_sibling_subtrees(0, size).len(), siblings);
        }
    }

    #[test]
    fn entries_are_split_by_their_lengths() {
        let bytes = b"\x00\x03one\x00\x00\x00\x05three";
        assert_eq!(split_tile_entries(bytes, 3), Some(vec![&b"one"[..], b"", b"three"]));
        // The tile may have more entries than needed.
        assert_eq!(split_tile_entries(bytes, 1), Some(vec![&b"one"[..]]));
        for (short, width) in [(&bytes[..], 4), (&bytes[..11], 3), (&bytes[..1], 1), (b"", 1)] {
            assert_eq!(split_tile_entries(short, width), None);
        }
    }
}
