//! Which images the folder and the store keep. All replicas apply the same rule, so none writes an entry that another deletes.

use std::cmp::Reverse;
use std::collections::HashMap;

use jiff::Timestamp;
use quorate_types::oci::Digest;

/// The facts about an entry that decide whether it stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RetentionFacts {
    pub(super) has_dissent: bool,
    /// When the votes were last read. The refresh reads the votes on all images in use.
    pub(super) last_used: Timestamp,
    /// The size of the entry before compression.
    pub(super) bytes: usize,
}

impl RetentionFacts {
    /// The weight of an entry that has the votes of both.
    pub(super) fn merged_with(self, other: Self) -> Self {
        Self {
            has_dissent: self.has_dissent || other.has_dissent,
            last_used: self.last_used.max(other.last_used),
            bytes: self.bytes.max(other.bytes),
        }
    }
}

/// The bounds of the folder or the store.
#[derive(Clone, Copy)]
pub(super) struct RetentionLimits {
    pub(super) max_images: usize,
    pub(super) max_bytes: usize,
    /// An image that was last used before this time is dropped, unless it has a dissent.
    pub(super) used_since: Timestamp,
}

/// The keys of the entries to keep, the most important first: dissents, then the most recently used images.
///
/// Only half of the store is reserved for dissents, so that they cannot displace all approved images for ever.
pub(super) fn select_retained_entries(
    entries: &HashMap<Digest, RetentionFacts>,
    limits: RetentionLimits,
) -> Vec<Digest> {
    let is_needed = |(_, weight): &(&Digest, &RetentionFacts)| {
        weight.has_dissent || weight.last_used >= limits.used_since
    };
    let mut entries: Vec<_> = entries.iter().filter(is_needed).collect();
    entries.sort_unstable_by_key(|(key, weight)| (Reverse(weight.last_used), **key));

    let mut reserved = FreeSpace { images: limits.max_images / 2, bytes: limits.max_bytes / 2 };
    let (dissents, others): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|(_, weight)| weight.has_dissent && reserved.try_reserve(weight));

    let mut space = FreeSpace { images: limits.max_images, bytes: limits.max_bytes };
    dissents
        .into_iter()
        .chain(others)
        .take_while(|(_, weight)| space.try_reserve(weight))
        .map(|(key, _)| *key)
        .collect()
}

/// The free space of the store.
struct FreeSpace {
    images: usize,
    bytes: usize,
}

impl FreeSpace {
    /// Takes the space for an entry, and returns whether it fits.
    fn try_reserve(&mut self, entry: &RetentionFacts) -> bool {
        if self.images == 0 || self.bytes < entry.bytes {
            return false;
        }

        self.images -= 1;
        self.bytes -= entry.bytes;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The retained entries among entries of 10 bytes. Each entry is the second of its last use; odd ones have a dissent.
    fn retained_entries(entries: &[u8], max_images: usize, max_bytes: usize) -> Vec<u8> {
        let time = |second: u8| Timestamp::from_second(second.into()).unwrap();
        let weigh = |used: &u8| {
            (
                Digest::from_bytes([*used; 32]),
                RetentionFacts { has_dissent: used % 2 == 1, last_used: time(*used), bytes: 10 },
            )
        };
        let limits = RetentionLimits { max_images, max_bytes, used_since: time(10) };
        let retained = select_retained_entries(&entries.iter().map(weigh).collect(), limits);
        retained.iter().map(|key| key.as_bytes()[0]).collect()
    }

    #[test]
    fn unused_images_are_dropped_unless_they_have_a_dissent() {
        assert_eq!(retained_entries(&[1, 8, 10, 12], 100, 1_000), [1, 12, 10]);
    }

    #[test]
    fn a_full_store_drops_the_oldest_images_before_any_dissent() {
        let entries = [1, 3, 20, 22, 24, 26];
        assert_eq!(retained_entries(&entries, 4, 1_000), [3, 1, 26, 24]);
        assert_eq!(retained_entries(&entries, 100, 49), [3, 1, 26, 24]);
    }

    #[test]
    fn old_dissents_cannot_displace_all_approved_images() {
        assert_eq!(retained_entries(&[1, 3, 5, 7, 9, 20], 4, 1_000), [9, 7, 20, 5]);
    }
}
