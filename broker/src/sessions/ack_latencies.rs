//! A histogram of how long frames wait for their acknowledgement: from the turn that accepted them to the
//! writer's report that they are on disk. An agent sees the network's round trip on top of this.
//!
//! It has two generations of ten seconds, so a reading covers the last ten to twenty.

use std::time::{Duration, Instant};

/// Frames counted by the bucket of their latency. The last bucket has no upper bound.
#[derive(Debug)]
pub(super) struct AckLatencies {
    since: Instant,
    young: [u64; BOUNDS_MS.len() + 1],
    old: [u64; BOUNDS_MS.len() + 1],
}

impl AckLatencies {
    pub(super) fn new(now: Instant) -> Self {
        Self { since: now, young: Default::default(), old: Default::default() }
    }

    /// Counts frames that have waited from `from` until `now`.
    pub(super) fn add(&mut self, from: Instant, now: Instant, frames: usize) {
        let waited = now.saturating_duration_since(from).as_millis();
        let bucket = BOUNDS_MS.iter().position(|bound| waited <= u128::from(*bound));
        if let Some(count) = self.young.get_mut(bucket.unwrap_or(BOUNDS_MS.len())) {
            *count = count.saturating_add(u64::try_from(frames).unwrap_or(u64::MAX));
        }
    }

    /// Returns the upper bound of the bucket that holds the 99th percentile; `None` without frames.
    pub(super) fn p99_ms(&self) -> Option<u64> {
        let both = self.young.iter().zip(&self.old);
        let counts: Vec<u64> = both.map(|(young, old)| young.saturating_add(*old)).collect();
        let all: u64 = counts.iter().sum();

        // The percentile lies in the first bucket that leaves at most 1 % of the frames above it.
        let mut below = 0;
        let bucket = counts.iter().position(|count| {
            below += count;
            all <= below.saturating_add(all / 100)
        });
        (0 < all).then(|| bucket.and_then(|at| BOUNDS_MS.get(at)).copied().unwrap_or(BEYOND_MS))
    }

    /// Begins a new generation if it is time.
    pub(super) fn rotate(&mut self, now: Instant) {
        let age = now.saturating_duration_since(self.since);
        if GENERATION <= age {
            // After a long pause, even the young generation is too old to count.
            self.old = if age < 2 * GENERATION { self.young } else { Default::default() };
            self.young = Default::default();
            self.since = now;
        }
    }
}

const GENERATION: Duration = Duration::from_secs(10);
const BOUNDS_MS: [u64; 19] =
    [1, 2, 3, 5, 7, 10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 1_000, 2_000, 5_000];
/// What is reported for latencies beyond the last bound.
const BEYOND_MS: u64 = 10_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_frame_of_a_hundred_is_not_the_99th() {
        #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
        let begin = Instant::now();
        let at = |ms| begin + Duration::from_millis(ms);
        let mut waits = AckLatencies::new(begin);
        assert_eq!(waits.p99_ms(), None);
        waits.add(begin, at(12), 99);
        waits.add(begin, at(400), 1);
        assert_eq!(waits.p99_ms(), Some(15));
        waits.add(begin, at(9_000), 5);
        waits.rotate(at(10_000));
        assert_eq!(waits.p99_ms(), Some(10_000));
        waits.rotate(at(20_000));
        assert_eq!(waits.p99_ms(), None, "what is old is not told");
        waits.add(at(20_000), at(20_001), 1);
        assert_eq!(waits.p99_ms(), Some(1));
    }
}
