//! A map that forgets the entries that were not used for the longest time.

use std::collections::HashMap;
use std::hash::Hash;

/// The memory of an entry in addition to its content.
const ENTRY_OVERHEAD_BYTES: usize = 256;

/// Two generations of entries. When the current generation is full, the previous one is dropped.
pub struct RecentlyUsed<K, V> {
    generation_bytes: usize,
    current_bytes: usize,
    current: HashMap<K, (V, usize)>,
    previous: HashMap<K, (V, usize)>,
}

impl<K: Copy + Eq + Hash, V: Clone> RecentlyUsed<K, V> {
    /// A map that may forget an entry after `generation_bytes` of other entries were used.
    pub fn new(generation_bytes: usize) -> Self {
        Self { generation_bytes, current_bytes: 0, current: HashMap::new(), previous: HashMap::new() }
    }

    /// Adds a value whose content has `size` bytes.
    pub fn insert(&mut self, key: K, value: V, size: usize) {
        self.previous.remove(&key);
        if self.current.insert(key, (value, size)).is_none() {
            self.current_bytes += size + ENTRY_OVERHEAD_BYTES;
        }

        if self.current_bytes > self.generation_bytes {
            self.previous = std::mem::take(&mut self.current);
            self.current_bytes = 0;
        }
    }

    /// The value of a key, which then counts as used.
    pub fn get(&mut self, key: K) -> Option<V> {
        if let Some((value, _)) = self.current.get(&key) {
            return Some(value.clone());
        }

        let (value, size) = self.previous.remove(&key)?;
        self.insert(key, value.clone(), size);
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_stays_while_it_is_used() {
        let mut map = RecentlyUsed::new(10_000);
        for key in 0..100 {
            map.insert(key, key, 1_000);
            assert_eq!(map.get(0), Some(0));
        }

        assert_eq!(map.get(1), None);
        assert!(map.current.len() + map.previous.len() <= 16);
    }
}
