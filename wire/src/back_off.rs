//! Exponential back-off with jitter. The wait doubles up to a bound and half of it is random, so that a
//! fleet that lost its broker does not reconnect all at once.

use std::time::Duration;

/// The waits between attempts.
#[derive(Clone, Debug)]
pub struct BackOff {
    min: Duration,
    max: Duration,
    failures: u32,
    random: u64,
}

impl BackOff {
    /// Creates a back-off that grows from `min` to `max`. `seed` should differ between hosts.
    #[must_use]
    pub fn new(min: Duration, max: Duration, seed: u64) -> Self {
        // The state must not be 0, which xorshift never leaves.
        Self { min, max, failures: 0, random: seed | 1 }
    }

    /// Records a failed attempt and returns the wait before the next.
    pub fn failed(&mut self) -> Duration {
        // The exponent is capped so that the shift cannot overflow in a long outage.
        let whole = self.min.saturating_mul(1 << self.failures.min(16)).min(self.max);
        self.failures = self.failures.saturating_add(1);
        whole / 2 + (whole / 2).mul_f64(self.fraction())
    }

    /// Returns a random wait of up to `most`, so that a redirected fleet does not arrive all at once.
    pub fn spread(&mut self, most: Duration) -> Duration {
        most.mul_f64(self.fraction())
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

    /// Draws a number from 0.0 to 1.0 (xorshift64).
    fn fraction(&mut self) -> f64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        f64::from(u32::try_from(self.random >> 32).unwrap_or(0)) / f64::from(u32::MAX)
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
