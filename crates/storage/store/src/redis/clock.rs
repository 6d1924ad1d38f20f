//! Tracks Redis' clock, which numbers stream entries and may be hours off.
//!
//! An entry's id is only ever compared with Redis' clock. That clock jumps when it is set, or when a
//! replica on another machine takes over, and an entry from a minute ago may then look an hour old. So the
//! smallest observed offset is used, for as long as entries that were written under it are needed.

use super::link::RedisLink;
use crate::ExpiryLimit;
use ::redis::RedisResult;

/// Returns whether the wall clock has jumped, and Redis' clock with it. The broker was then stopped for that long.
pub(super) fn confirms_jump(
    link: &mut RedisLink,
    limit: &ExpiryLimit,
    now_ms: i64,
) -> RedisResult<bool> {
    let halfway_ms = limit.clamp_ms(now_ms).midpoint(now_ms);
    Ok(limit.is_after_jump(now_ms)
        && link.clock_ms()?.is_some_and(|server_ms| server_ms > halfway_ms))
}

/// How far Redis' clock is ahead of ours, at least.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ServerClock {
    /// The smallest offset since `since_ms`; `None` before the first reading.
    ahead_ms: Option<i64>,
    /// The smallest offset of the previous period.
    earlier_ahead_ms: Option<i64>,
    since_ms: i64,
    /// The offset at the last reading.
    last_ahead_ms: i64,
}

impl ServerClock {
    /// Records a reading of Redis' clock. It counts for between `keep_ms` and twice that.
    pub(super) fn note(&mut self, now_ms: i64, server_ms: i64, keep_ms: i64) {
        let ahead_ms = server_ms.saturating_sub(now_ms);

        // A new period also starts if our own clock was set back, since ages are unknown then.
        let age_ms = now_ms.saturating_sub(self.since_ms);
        if !(0..keep_ms).contains(&age_ms) {
            (self.earlier_ahead_ms, self.ahead_ms, self.since_ms) =
                (self.ahead_ms.take(), None, now_ms);
        }

        self.ahead_ms = Some(self.ahead_ms.map_or(ahead_ms, |least| least.min(ahead_ms)));
        self.last_ahead_ms = ahead_ms;
    }

    /// Estimates Redis' time from the last reading.
    pub(super) fn time_ms(&self, now_ms: i64) -> i64 {
        now_ms.saturating_add(self.last_ahead_ms)
    }

    /// Returns a lower bound on the ids of entries younger than `age_ms`, or `None` before the first
    /// reading.
    pub(super) fn min_id_ms(&self, now_ms: i64, age_ms: i64) -> Option<i64> {
        let ahead_ms = self.ahead_ms.into_iter().chain(self.earlier_ahead_ms).min()?;
        Some(now_ms.saturating_add(ahead_ms).saturating_sub(age_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;

    /// Writes an entry a minute; what is younger than half an hour has to stay, whatever the clocks do.
    fn check(server_ms: impl Fn(i64) -> i64) {
        let (mut clock, keep_ms) = (ServerClock::default(), 30 * MINUTE_MS);
        let (mut ids, mut last_ms) = (Vec::new(), 0);
        for now_ms in (0..180).map(|minute| minute * MINUTE_MS) {
            clock.note(now_ms, server_ms(now_ms), keep_ms);
            // As Redis numbers them: never back.
            last_ms = server_ms(now_ms).max(last_ms);
            ids.push((now_ms, last_ms));
            let least_ms = clock.min_id_ms(now_ms, keep_ms).unwrap();
            let gone = ids.iter().filter(|(_, id_ms)| *id_ms < least_ms);
            for (written_ms, _) in gone {
                assert!(keep_ms < now_ms - written_ms, "written at {written_ms}, now {now_ms}");
            }
        }
        let least_ms = clock.min_id_ms(179 * MINUTE_MS, keep_ms).unwrap();
        assert!(ids.iter().any(|(_, id_ms)| *id_ms < least_ms), "something goes in three hours");
    }

    #[test]
    fn entries_stay_for_half_an_hour_of_anybodys_time() {
        check(|now_ms| now_ms + 500 * MINUTE_MS);
        check(|now_ms| now_ms + 500 * MINUTE_MS - 35 * MINUTE_MS);
        // Somebody sets it right, an hour forward or back.
        check(|now_ms| now_ms + if now_ms < 70 * MINUTE_MS { 0 } else { 60 * MINUTE_MS });
        check(|now_ms| now_ms + if now_ms < 70 * MINUTE_MS { 60 * MINUTE_MS } else { 0 });
        assert_eq!(ServerClock::default().min_id_ms(5, 1), None);
    }
}
