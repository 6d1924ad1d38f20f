//! The time by which data expires. It follows the wall clock, except across a large jump.
//!
//! After a jump it goes on from where it was, at the pace of the monotonic clock. The new time is believed once it has
//! lasted as long as the jump was large, or [`WAIT_MS_MAX`]. A broker cannot tell a jump from the time for which it
//! was stopped, so that counts too.

use serde::{Deserialize, Serialize};

/// The field names are those of the saved file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct TrustedClock {
    pub(super) trusted_ms: i64,
    pub(super) jump: Option<ClockJump>,
}

/// A jump that is not believed yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct ClockJump {
    /// Negative if the clock was set back.
    pub(super) ahead_ms: i64,
    /// How much longer the broker has to run.
    pub(super) wait_ms: i64,
}

/// One look at both clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClockObservation {
    pub(super) wall_ms: i64,
    /// Since the last look, by the monotonic clock.
    pub(super) elapsed_ms: i64,
}

impl TrustedClock {
    pub(super) fn at(trusted_ms: i64) -> Self {
        Self { trusted_ms, jump: None }
    }

    /// Steps of up to `jump_ms_max` are believed at once.
    pub(super) fn advance(&mut self, now: ClockObservation, jump_ms_max: u64) {
        let trusted_ms = self.trusted_ms.saturating_add(now.elapsed_ms);
        let ahead_ms = now.wall_ms.saturating_sub(trusted_ms);

        let same = self.jump.filter(|jump| jump.ahead_ms.abs_diff(ahead_ms) <= jump_ms_max);
        let wait_ms = match same {
            _ if ahead_ms.unsigned_abs() <= jump_ms_max => 0,
            Some(jump) => jump.wait_ms.saturating_sub(now.elapsed_ms),
            None => ahead_ms.saturating_abs().min(WAIT_MS_MAX),
        };
        *self = match wait_ms {
            ..=0 => Self::at(now.wall_ms),
            _ => Self { trusted_ms, jump: Some(ClockJump { ahead_ms, wait_ms }) },
        };
    }
}

/// Somebody has noticed a wrong clock by then, even after a long weekend.
const WAIT_MS_MAX: i64 = 7 * 86_400_000;

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// Each step is the wall clock, the time that has really passed, and the expected result, in hours.
    fn check(steps: &[[i64; 3]]) {
        let mut clock = TrustedClock::at(1000 * HOUR_MS);
        for step in steps {
            let [wall_ms, elapsed_ms, trusted_ms] = step.map(|hours| hours * HOUR_MS);
            clock.advance(ClockObservation { wall_ms, elapsed_ms }, HOUR_MS.unsigned_abs());
            assert_eq!(clock.trusted_ms, trusted_ms, "{step:?}");
        }
    }

    #[test]
    fn small_steps_and_passing_time_are_believed() {
        check(&[[1001, 0, 1001], [1000, 0, 1000], [1500, 500, 1500]]);
    }

    #[test]
    fn a_jump_that_is_corrected_leaves_no_trace() {
        check(&[[2000, 0, 1000], [2005, 5, 1005], [1006, 0, 1006]]);
        check(&[[0, 0, 1000], [5, 5, 1005], [1006, 0, 1006]]);
    }

    #[test]
    fn a_jump_is_believed_after_its_own_length_or_a_week() {
        check(&[[1010, 0, 1000], [1019, 9, 1009], [1020, 1, 1020]]);
        check(&[[2000, 0, 1000], [2167, 167, 1167], [2168, 1, 2168]]);
    }

    #[test]
    fn a_second_jump_does_not_inherit_the_wait_of_the_first() {
        check(&[[1010, 0, 1000], [1019, 9, 1009], [9000, 1, 1010], [9100, 100, 1110]]);
    }
}
