//! Which images the folder and the store keep. All replicas apply the same rule, so none writes an entry that another deletes.

use std::cmp::Reverse;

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
    /// Whether no replica has signed the entry. Anyone with write access can make such entries, of any size.
    pub(super) is_foreign: bool,
}

impl RetentionFacts {
    /// The weight of an entry that has the votes of both. A foreign entry is going to be replaced, so it adds nothing.
    pub(super) fn merged_with(self, other: Self) -> Self {
        if other.is_foreign {
            return self;
        }

        Self {
            has_dissent: self.has_dissent || other.has_dissent,
            last_used: self.last_used.max(other.last_used),
            bytes: self.bytes.max(other.bytes),
            is_foreign: false,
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

/// The entries of the folder or the store, by their keys. The retained entries come first.
pub(super) struct RankedEntries {
    entries: Vec<(Digest, RetentionFacts)>,
    retained_count: usize,
}

impl RankedEntries {
    /// Retains the most important entries that fit into `limits`: dissents, then the most recently used images, and
    /// foreign entries last.
    ///
    /// Only half of the store is reserved for dissents, so that they cannot displace all approved images for ever.
    pub(super) fn new(mut entries: Vec<(Digest, RetentionFacts)>, limits: RetentionLimits) -> Self {
        let is_needed = |facts: &RetentionFacts| facts.has_dissent || facts.last_used >= limits.used_since;
        entries.sort_unstable_by_key(|(key, facts)| {
            (!is_needed(facts), facts.is_foreign, Reverse(facts.last_used), *key)
        });

        let mut reserved = FreeSpace { images: limits.max_images / 2, bytes: limits.max_bytes / 2 };
        let dissents: Vec<_> =
            entries.extract_if(.., |(_, facts)| facts.has_dissent && reserved.try_reserve(facts)).collect();
        entries.splice(..0, dissents);

        let mut space = FreeSpace { images: limits.max_images, bytes: limits.max_bytes };
        let retained = entries.iter().take_while(|(_, facts)| is_needed(facts) && space.try_reserve(facts));
        Self { retained_count: retained.count(), entries }
    }

    /// The keys of the entries to keep, the most important first.
    pub(super) fn retained_keys(&self) -> impl Iterator<Item = Digest> {
        self.entries.iter().take(self.retained_count).map(|(key, _)| *key)
    }

    pub(super) fn dropped_keys(&self) -> impl Iterator<Item = Digest> {
        self.entries.iter().skip(self.retained_count).map(|(key, _)| *key)
    }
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
    /// From 100 on, they are foreign.
    fn retained_entries(entries: &[u8], max_images: usize, max_bytes: usize) -> Vec<u8> {
        let time = |second: u8| Timestamp::from_second(second.into()).unwrap();
        let weigh = |used: &u8| {
            (
                Digest::from_bytes([*used; 32]),
                RetentionFacts {
                    has_dissent: used % 2 == 1,
                    last_used: time(*used),
                    bytes: 10,
                    is_foreign: *used >= 100,
                },
            )
        };
        let limits = RetentionLimits { max_images, max_bytes, used_since: time(10) };
        let ranked = RankedEntries::new(entries.iter().map(weigh).collect(), limits);
        assert_eq!(ranked.retained_keys().chain(ranked.dropped_keys()).count(), entries.len());
        ranked.retained_keys().map(|key| key.as_bytes()[0]).collect()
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
    fn foreign_entries_displace_no_entry_of_a_replica() {
        assert_eq!(retained_entries(&[20, 22, 100, 102], 100, 30), [22, 20, 102]);

        let own =
            RetentionFacts { has_dissent: false, last_used: Timestamp::MIN, bytes: 10, is_foreign: false };
        assert_eq!(own.merged_with(RetentionFacts { bytes: 4 << 20, is_foreign: true, ..own }), own);
    }

    #[test]
    fn old_dissents_cannot_displace_all_approved_images() {
        assert_eq!(retained_entries(&[1, 3, 5, 7, 9, 20], 4, 1_000), [9, 7, 20, 5]);
    }
}
