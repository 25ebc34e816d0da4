//! Random choices that are the same in each run.

/// `SplitMix64` (Steele, Lea, Flood 2014). It returns the same numbers on every platform.
pub(super) struct SeededRng(pub(super) u64);

impl SeededRng {
    pub(super) fn next_below(&mut self, n: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((z ^ (z >> 31)) % n as u64).unwrap()
    }

    /// Returns true with this probability.
    pub(super) fn chance_percent(&mut self, percent: usize) -> bool {
        self.next_below(100) < percent
    }

    pub(super) fn pick_one<'a, T: ?Sized>(&mut self, choices: &[&'a T]) -> &'a T {
        choices[self.next_below(choices.len())]
    }
}

/// Some of the cases of an exhaustive test, for `cargo test`. The group `histories` of the gate checks all of them.
pub(super) fn draw_sample<T>(count: usize, mut cases: Vec<T>) -> Vec<T> {
    let mut rng = SeededRng(1);
    (0..count).map(|_| cases.swap_remove(rng.next_below(cases.len()))).collect()
}
