//! Pseudo-random numbers from a seed, for jitter, simulations, tests and generated workloads. Never for secrets.
//!
//! The generator is Marsaglia's xorshift64. `strobe sim --seed` repeats a run through it, so its sequence must not change.

/// A stream of numbers that is the same for a seed on every machine.
#[derive(Clone, Debug)]
pub struct SeededRandom(u64);

impl SeededRandom {
    /// Starts a stream. Neighbouring seeds give unrelated ones.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        // This is one step of SplitMix64.
        let mixed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        Self::from_state(mixed ^ mixed >> 31)
    }

    /// Starts a stream from a state whose bits are well spread already.
    #[must_use]
    pub fn from_state(state: u64) -> Self {
        // Xorshift never leaves 0.
        Self(state.max(1))
    }

    /// Returns the next 64 bits.
    pub fn bits(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// Returns a whole number from 0 to just below `bound`, and below 2^48.
    ///
    /// # Panics
    /// `bound` is not positive.
    pub fn below<T: TryFrom<u64> + TryInto<u64>>(&mut self, bound: T) -> T {
        let drawn = bound.try_into().ok().and_then(|bound| (self.bits() >> 16).checked_rem(bound));
        drawn.and_then(|drawn| T::try_from(drawn).ok()).expect("the bound is positive")
    }

    /// Returns a place in a list of `length` items.
    ///
    /// # Panics
    /// The list is empty.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length)
    }

    /// Returns one of `choices`.
    ///
    /// # Panics
    /// There are none.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.index(choices.len())]
    }

    /// Returns `true` once in `count` times, on average.
    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    /// Returns any byte.
    pub fn byte(&mut self) -> u8 {
        self.bits().to_be_bytes()[0]
    }

    /// Returns a number from 0.0 to 1.0.
    pub fn fraction(&mut self) -> f64 {
        let high = u32::try_from(self.bits() >> 32).unwrap_or(u32::MAX);
        f64::from(high) / f64::from(u32::MAX)
    }

    /// Returns a number that is about normally distributed, with mean 0 and deviation 1.
    pub fn normal(&mut self) -> f64 {
        (0..12).map(|_| self.fraction()).sum::<f64>() - 6.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sequence_is_that_of_xorshift64() {
        let mut random = SeededRandom::from_state(88_172_645_463_325_252);
        assert_eq!(random.bits(), 8_748_534_153_485_358_512);
        assert_eq!(random.bits(), 3_040_900_993_826_735_515);
    }

    #[test]
    fn the_first_draws_of_neighbouring_seeds_are_evenly_spread() {
        let mut counts = [0; 10];
        for seed in 0..10_000 {
            counts[SeededRandom::new(seed).index(10)] += 1;
        }
        assert!(counts.iter().all(|count| (900..1100).contains(count)), "{counts:?}");
    }
}
