//! Reproducible random numbers.

use std::time::{SystemTime, UNIX_EPOCH};

/// A seeded pseudo-random number generator (SplitMix64).
pub struct SeededRng(u64);

impl SeededRng {
    /// Creates a generator seeded from `TEST_SEED`, or else from the clock, and prints the
    /// seed.
    #[allow(clippy::new_without_default, reason = "a default would hide that the seed is random")]
    #[must_use]
    pub fn new() -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.subsec_nanos());
        let seed = muster_state::testing::seed().unwrap_or(u64::from(now));
        println!("TEST_SEED={seed}");
        Self(seed)
    }

    /// Returns the next random number.
    #[allow(clippy::should_implement_trait, reason = "the generator is infinite")]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a random number in `0..end`. `end` must not be zero.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    /// Returns `true` with a probability of 50%.
    pub fn coin(&mut self) -> bool {
        self.next() & 1 == 1
    }
}
