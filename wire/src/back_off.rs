//! Exponential back-off with jitter. The wait doubles up to a bound and half of it is random, so that a
//! fleet that lost its broker does not reconnect all at once.

use crate::random::SeededRandom;
use std::time::Duration;

/// The waits between attempts.
#[derive(Clone, Debug)]
pub struct BackOff {
    min: Duration,
    max: Duration,
    failures: u32,
    random: SeededRandom,
}

impl BackOff {
    /// Creates a back-off that grows from `min` to `max`. `seed` should differ between hosts.
    #[must_use]
    pub fn new(min: Duration, max: Duration, seed: u64) -> Self {
        Self { min, max, failures: 0, random: SeededRandom::from_state(seed | 1) }
    }

    /// Creates a back-off for [`Self::failed_evenly`], where there is no fleet that could retry in step.
    #[must_use]
    pub fn even(min: Duration, max: Duration) -> Self {
        Self::new(min, max, 0)
    }

    /// Records a failed attempt and returns the wait before the next.
    pub fn failed(&mut self) -> Duration {
        let whole = self.failed_evenly();
        whole / 2 + (whole / 2).mul_f64(self.random.fraction())
    }

    /// Like [`Self::failed`], without the jitter.
    pub fn failed_evenly(&mut self) -> Duration {
        // The exponent is capped so that the shift cannot overflow in a long outage.
        let whole = self.min.saturating_mul(1 << self.failures.min(16)).min(self.max);
        self.failures = self.failures.saturating_add(1);
        whole
    }

    /// Returns a random wait of up to `most`, so that a redirected fleet does not arrive all at once.
    pub fn spread(&mut self, most: Duration) -> Duration {
        most.mul_f64(self.random.fraction())
    }

    /// Records a successful attempt, which resets the wait to its minimum.
    pub fn succeeded(&mut self) {
        self.failures = 0;
    }

    /// Attempts that failed since the last that succeeded.
    #[must_use]
    pub fn failures(&self) -> u32 {
        self.failures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_their_bound_and_differ_by_seed() {
        let (min, max) = (Duration::from_millis(250), Duration::from_secs(30));
        let waits = |seed| {
            let mut back_off = BackOff::new(min, max, seed);
            (0..12).map(|_| back_off.failed()).collect::<Vec<_>>()
        };
        for (attempt, wait) in waits(7).into_iter().enumerate() {
            let whole = (min * (1 << attempt)).min(max);
            assert!((whole / 2..=whole).contains(&wait), "attempt {attempt}: {wait:?}");
        }
        assert_ne!(waits(7), waits(8), "a fleet does not come back in step");
        let mut back_off = BackOff::new(min, max, 7);
        for _ in 0..9 {
            back_off.failed();
        }
        back_off.succeeded();
        assert!(back_off.failed() <= min);
    }
}
