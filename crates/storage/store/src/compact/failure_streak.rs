//! Tells maintenance that keeps failing from a single failure, after which it simply starts over.

use crate::StoreError;
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// The failures that have followed each other closely, up to the last one.
#[derive(Debug, Default)]
pub(crate) struct FailureStreak(Mutex<Option<Failures>>);

#[derive(Debug)]
struct Failures {
    first_ms: i64,
    last_ms: i64,
    why: String,
}

impl FailureStreak {
    pub(crate) fn note(&self, why: &StoreError, now_ms: i64) {
        let mut streak = lock(&self.0);
        let going_on = streak.take().filter(|it| it.last_ms.abs_diff(now_ms) < QUIET_MS);
        let first_ms = going_on.map_or(now_ms, |it| it.first_ms);
        *streak = Some(Failures { first_ms, last_ms: now_ms, why: why.to_string() });
    }

    /// Returns the last error, if failures have gone on for a while and still do.
    pub(crate) fn lasting(&self, now_ms: i64) -> Option<String> {
        let streak = lock(&self.0);
        let Failures { first_ms, last_ms, why } = streak.as_ref()?;
        (last_ms - first_ms >= LASTING_MS && last_ms.abs_diff(now_ms) < QUIET_MS)
            .then(|| why.clone())
    }
}

const LASTING_MS: i64 = 120_000;
/// Longer than the wait for the next attempt and a seal that fails at its end.
const QUIET_MS: u64 = 120_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_that_go_on_are_reported() {
        let (streak, why) = (FailureStreak::default(), StoreError::SamplesMax { max: 1 });
        for now_ms in [0, 600_000, 660_000] {
            streak.note(&why, now_ms);
            assert_eq!(streak.lasting(now_ms), None);
        }
        streak.note(&why, 720_000);
        assert_eq!([720_000, 840_000].map(|at| streak.lasting(at)), [Some(why.to_string()), None]);
    }
}
