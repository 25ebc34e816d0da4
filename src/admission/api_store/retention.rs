//! Which images the store keeps. All replicas apply the same rule, so none writes an entry that another deletes.

use std::cmp::Reverse;
use std::collections::HashMap;

use jiff::Timestamp;

use crate::oci::Digest;

/// The facts about an entry that decide whether it stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryWeight {
    pub(super) has_dissent: bool,
    /// When the image was last used.
    pub(super) used: Timestamp,
    /// The size of the entry before compression.
    pub(super) bytes: usize,
}

impl EntryWeight {
    /// The weight of an entry that has the votes of both.
    pub(super) fn merged_with(self, other: Self) -> Self {
        Self {
            has_dissent: self.has_dissent || other.has_dissent,
            used: self.used.max(other.used),
            bytes: self.bytes.max(other.bytes),
        }
    }
}

/// The bounds of the store.
#[derive(Clone, Copy)]
pub(super) struct StoreLimits {
    pub(super) images: usize,
    pub(super) bytes: usize,
    /// An image that was last used before this time is dropped, unless it has a dissent.
    pub(super) used_since: Timestamp,
}

/// The keys of the entries to keep, the most important first: dissents, then the most recently used images.
///
/// Only half of the store is reserved for dissents, so that they cannot displace all approved images for ever.
pub(super) fn select_retained(entries: &HashMap<Digest, EntryWeight>, limits: StoreLimits) -> Vec<Digest> {
    let is_needed =
        |(_, weight): &(&Digest, &EntryWeight)| weight.has_dissent || weight.used >= limits.used_since;
    let mut entries: Vec<_> = entries.iter().filter(is_needed).collect();
    entries.sort_unstable_by_key(|(key, weight)| (Reverse(weight.used), **key));
    let mut reserved = Space { images: limits.images / 2, bytes: limits.bytes / 2 };
    let (first, others): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|(_, weight)| weight.has_dissent && reserved.take(weight));
    let mut space = Space { images: limits.images, bytes: limits.bytes };
    first
        .into_iter()
        .chain(others)
        .take_while(|(_, weight)| space.take(weight))
        .map(|(key, _)| *key)
        .collect()
}

/// The free space of the store.
struct Space {
    images: usize,
    bytes: usize,
}

impl Space {
    /// Takes the space for an entry, and returns whether it fits.
    fn take(&mut self, entry: &EntryWeight) -> bool {
        let left = self.images.checked_sub(1).zip(self.bytes.checked_sub(entry.bytes));
        left.map(|(images, bytes)| *self = Self { images, bytes }).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The retained entries among entries of 10 bytes. Each entry is the second of its last use; odd ones have a dissent.
    fn retain(entries: &[u8], images: usize, bytes: usize) -> Vec<u8> {
        let time = |second: u8| Timestamp::from_second(second.into()).unwrap();
        let weigh = |used: &u8| {
            (
                Digest::from_bytes([*used; 32]),
                EntryWeight { has_dissent: used % 2 == 1, used: time(*used), bytes: 10 },
            )
        };
        let limits = StoreLimits { images, bytes, used_since: time(10) };
        let retained = select_retained(&entries.iter().map(weigh).collect(), limits);
        retained.iter().map(|key| key.as_bytes()[0]).collect()
    }

    #[test]
    fn unused_images_are_dropped_unless_they_have_a_dissent() {
        assert_eq!(retain(&[1, 8, 10, 12], 100, 1_000), [1, 12, 10]);
    }

    #[test]
    fn a_full_store_drops_the_oldest_images_before_any_dissent() {
        let entries = [1, 3, 20, 22, 24, 26];
        assert_eq!(retain(&entries, 4, 1_000), [3, 1, 26, 24]);
        assert_eq!(retain(&entries, 100, 49), [3, 1, 26, 24]);
    }

    #[test]
    fn old_dissents_cannot_displace_all_approved_images() {
        assert_eq!(retain(&[1, 3, 5, 7, 9, 20], 4, 1_000), [9, 7, 20, 5]);
    }
}
