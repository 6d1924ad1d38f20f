//! Works out when a frame was made if its host's wall clock is wrong.
//!
//! ```text
//!  hello:  the host's clocks (wall, since boot) beside the broker's     measured once a session
//!  frame:  time since boot ──▶ the broker's clock by then               while its wall time is far from it
//! ```
//!
//! Time since boot never steps, so rows keep their order and spacing whatever the wall clock does.

use strobe_wire::frame::FrameHeader;
use strobe_wire::ids::BootId;

/// The clocks of a host and of the broker at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HostClock {
    /// The host's wall clock.
    pub wall_ns: i64,
    /// The host's time since boot.
    pub boottime_ns: u64,
    /// The broker's wall clock.
    pub broker_ns: i64,
}

impl HostClock {
    /// Returns the corrected wall time of a frame that arrives at `now_ns`, or `None` if its own is
    /// credible. `hello_boot` is the boot that the session's hello named.
    pub(super) fn correct(
        &self,
        header: &FrameHeader,
        hello_boot: BootId,
        now_ns: i64,
    ) -> Option<i64> {
        // With whole seconds, a row that is sent again after a reconnect gets the same time again.
        let correction_ns = round_to_seconds(self.broker_ns.saturating_sub(self.wall_ns));

        // The machine may have restarted since an earlier run of the agent, so time since boot is of no
        // use. The wall clock is taken to have been as wrong as it is now, unless that would put the row
        // into this run.
        if header.boot != hello_boot {
            let corrected_ns = header.wall_ns.saturating_add(correction_ns);

            // The top 48 bits of a boot id are the agent's start time in milliseconds.
            let began_ns =
                i64::try_from(hello_boot.0 >> 80).unwrap_or(i64::MAX).saturating_mul(1_000_000);
            let is_before = header.wall_ns < began_ns;
            return (is_before && is_off(correction_ns)).then_some(corrected_ns);
        }

        let since_ns = i128::from(header.boottime_ns) - i128::from(self.boottime_ns);
        let since_ns = i64::try_from(since_ns).ok()?;
        let corrected_ns = self.wall_ns.saturating_add(since_ns).saturating_add(correction_ns);
        let agrees = |ns: i64| !is_off(header.wall_ns.saturating_sub(ns));

        // The broker's own clock may have been wrong at the hello, so a new row is also believed if it
        // agrees with the present. That proves nothing for a row from before the session, which may have
        // waited long.
        let is_new = 0 < since_ns;
        let is_right = agrees(corrected_ns) || (is_new && agrees(now_ns));
        (!is_right).then_some(corrected_ns)
    }
}

fn round_to_seconds(ns: i64) -> i64 {
    ns.saturating_add(SECOND_NS / 2).div_euclid(SECOND_NS) * SECOND_NS
}

fn is_off(ns: i64) -> bool {
    OFFSET_TOLERATED_NS < ns.saturating_abs()
}

const SECOND_NS: i64 = 1_000_000_000;
/// Smaller offsets are tolerated: a busy broker may read a hello up to 10 s late, which makes the host's
/// clock seem to be behind.
const OFFSET_TOLERATED_NS: i64 = 60 * SECOND_NS;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::frame::FrameKind;
    use strobe_wire::ids::{HostId, SchemaId, Seq};

    const HOUR_S: i64 = 3600;
    /// By the broker's clock, when the host said hello, a day after its boot.
    const HELLO_S: i64 = 1_800_000_000;
    const UP_S: i64 = 24 * HOUR_S;

    fn boot_at(began_s: i64) -> BootId {
        BootId::begun(u64::try_from(began_s * 1000).unwrap(), 1 << 50)
    }

    /// What becomes of a frame, in seconds after the hello, from a host whose clock is so far ahead.
    fn corrected(ahead_s: i64, boot: BootId, (wall_s, up_s): (i64, i64)) -> Option<i64> {
        let clock = HostClock {
            wall_ns: (HELLO_S + ahead_s) * SECOND_NS,
            boottime_ns: u64::try_from(UP_S * SECOND_NS).unwrap(),
            // On its way for a while.
            broker_ns: HELLO_S * SECOND_NS + 40_000_000,
        };
        let header = FrameHeader {
            kind: FrameKind::Row,
            host: HostId(7),
            boot,
            seq: Seq(1),
            wall_ns: (HELLO_S + wall_s) * SECOND_NS,
            boottime_ns: u64::try_from((UP_S + up_s) * SECOND_NS).unwrap(),
            schema: SchemaId(0),
        };
        let now = boot_at(HELLO_S + ahead_s - HOUR_S);
        let came_ns = (HELLO_S + up_s.max(1)) * SECOND_NS;
        let corrected_ns = clock.correct(&header, now, came_ns)?;
        assert_eq!(corrected_ns % SECOND_NS, 0);
        Some(corrected_ns / SECOND_NS - HELLO_S)
    }

    #[test]
    fn a_row_has_the_time_that_its_time_since_boot_says() {
        for off_s in [-5 * HOUR_S, -61, 61, 5 * HOUR_S] {
            let own = boot_at(HELLO_S + off_s - HOUR_S);
            for since_s in [-600, 0, 1, 86_400] {
                let found = corrected(off_s, own, (off_s + since_s, since_s));
                assert_eq!(found, Some(since_s), "{off_s}");
            }
            assert_eq!(corrected(off_s, own, (10, 10)), None, "it was set right meanwhile");
        }
        let own = boot_at(HELLO_S - HOUR_S);
        assert_eq!(corrected(0, own, (10, 10)), None);
        assert_eq!(corrected(0, own, (10 + HOUR_S, 10)), Some(10), "it was set wrong meanwhile");
        assert_eq!(
            corrected(30, boot_at(HELLO_S + 30 - HOUR_S), (40, 10)),
            None,
            "nobody is that exact"
        );
    }

    /// A broker may start before its clock is set, and all hosts then seem to be an hour ahead.
    #[test]
    fn a_broker_whose_clock_is_set_right_believes_its_hosts() {
        let (wrong_s, own) = (HELLO_S - HOUR_S, boot_at(HELLO_S - HOUR_S));
        let clock = HostClock {
            wall_ns: HELLO_S * SECOND_NS,
            boottime_ns: 0,
            broker_ns: wrong_s * SECOND_NS,
        };
        let correct = |made_s: i64, now_s: i64| {
            let header = FrameHeader {
                kind: FrameKind::Row,
                host: HostId(7),
                boot: own,
                seq: Seq(1),
                wall_ns: (HELLO_S + made_s) * SECOND_NS,
                boottime_ns: u64::try_from(made_s * SECOND_NS).unwrap(),
                schema: SchemaId(0),
            };
            clock.correct(&header, own, now_s * SECOND_NS).map(|ns| ns / SECOND_NS - wrong_s)
        };
        assert_eq!(correct(5, wrong_s + 5), Some(5));
        assert_eq!(correct(6, HELLO_S + 6), None);
    }

    #[test]
    fn what_waited_since_a_life_before_is_before_this_one() {
        let before = boot_at(HELLO_S - 20 * HOUR_S);
        let off_s = 3 * HOUR_S;
        // Two hours before the hello, an hour before this life.
        assert_eq!(corrected(off_s, before, (off_s - 2 * HOUR_S, 5)), Some(-2 * HOUR_S));
        assert_eq!(corrected(-off_s, before, (-off_s - 2 * HOUR_S, 5)), Some(-2 * HOUR_S));
        // Its clock was right before the machine started with a wrong one.
        assert_eq!(corrected(-off_s, before, (-2 * HOUR_S, 5)), None);
        assert_eq!(corrected(0, before, (-2 * HOUR_S, 5)), None);
    }
}
