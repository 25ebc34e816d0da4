//! Random choices. The generator is `SplitMix64`, so that a seed means the same history with every version of every crate.

pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// A number from 0 to `end - 1`.
    pub fn draw_below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 32).unwrap() % end
    }

    pub fn has_chance(&mut self, percent: usize) -> bool {
        self.draw_below(100) < percent
    }

    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.draw_below(items.len())].clone()
    }

    /// Removes an item from the list, and returns it.
    pub fn take<T>(&mut self, items: &mut Vec<T>) -> T {
        items.remove(self.draw_below(items.len()))
    }
}
