//! When the sampler ticks, and the timer that wakes it.
//!
//! The timer runs on the boot clock, which nobody can set. The wall clock only steers it: each tick moves the next one
//! a little towards its place on the wall clock. So whatever is done to that clock, two ticks are an interval apart,
//! give or take [`CORRECTION_NS_MAX`].

use super::error::{AgentError, io_error};
use super::stop::StopHandle;
use crate::clock::{self, until_multiple_ns};
use crate::sampler::TickTime;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::EventFd;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{Expiration, TimerFd, TimerSetTimeFlags};
use std::os::fd::AsFd;
use std::time::Duration;

/// Ticks belong at each multiple of `every` on the wall clock, offset by `after`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TickSchedule {
    pub(super) every: Duration,
    pub(super) after: Duration,
}

/// A schedule, and its next tick on the boot clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct TickPlan {
    pub(super) schedule: TickSchedule,
    due_ns: u64,
    /// How many ticks have passed while the sampler did not run.
    missed: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WakeReason {
    Due,
    /// A sender waits for its rows.
    Rows,
    Stopped,
}

/// Sets the timer to fire on `schedule` from now on.
pub(super) fn start_timer(timer: &TimerFd, schedule: TickSchedule) -> Result<TickPlan, AgentError> {
    let now = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };
    let plan = TickPlan::new(schedule, now);
    set_timer(timer, plan)?;
    Ok(plan)
}

/// Waits for the next tick, or for `rows_event`. Without that it is one system call, unless the wall clock has been set.
pub(super) fn wait_for_tick(
    plan: &mut TickPlan,
    stop: &StopHandle,
    rows_event: Option<&EventFd>,
) -> Result<WakeReason, AgentError> {
    let timer = &stop.0.timer;
    while !stop.is_stopped() {
        if let Some(event) = rows_event {
            let mut watched =
                [timer.as_fd(), event.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
            match poll(&mut watched, PollTimeout::NONE) {
                Ok(_) if watched[0].any() == Some(true) => {}
                Ok(_) => {
                    event.read().map_err(io_error("read an eventfd"))?;
                    return Ok(WakeReason::Rows);
                }
                Err(Errno::EINTR) => continue,
                Err(error) => return Err(io_error("wait for the timer")(error)),
            }
        }

        let mut expirations = [0; 8];
        match nix::unistd::read(timer, &mut expirations) {
            // A stop fires the same timer as a tick does.
            Ok(_) if stop.is_stopped() => break,
            Ok(_) => {
                #[expect(clippy::host_endian_bytes, reason = "the kernel writes a u64")]
                let expirations = u64::from_ne_bytes(expirations);
                plan.count_missed(expirations.saturating_sub(1));
                if plan.advance(expirations, clock::wall_offset_ns()) {
                    set_timer(timer, *plan)?;
                }
                return Ok(WakeReason::Due);
            }
            Err(Errno::EINTR) => {}
            Err(error) => return Err(io_error("read the timer")(error)),
        }
    }
    Ok(WakeReason::Stopped)
}

fn set_timer(timer: &TimerFd, plan: TickPlan) -> Result<(), AgentError> {
    // A delay of 0 would disarm it.
    let delay = Duration::from_nanos(plan.due_ns.saturating_sub(clock::boottime_ns()).max(1));
    let expiration =
        Expiration::IntervalDelayed(TimeSpec::from(delay), TimeSpec::from(plan.schedule.every));
    timer.set(expiration, TimerSetTimeFlags::empty()).map_err(io_error("set the timer"))
}

impl TickPlan {
    fn new(schedule: TickSchedule, now: TickTime) -> Self {
        let delay_ns = until_multiple_ns(now.wall_ns, schedule.every, schedule.after);
        Self { schedule, due_ns: now.boottime_ns.saturating_add_signed(delay_ns), missed: 0 }
    }

    fn count_missed(&mut self, ticks: u64) {
        // Warning again only when the number has doubled keeps the log short.
        let before = self.missed;
        self.missed = before.saturating_add(ticks);
        if before.leading_zeros() != self.missed.leading_zeros() {
            log::warn!(
                "ticks missed so far: {}; the host was overloaded or suspended",
                self.missed
            );
        }
    }

    /// Plans the tick after those that have expired. Returns whether it is not where the timer has it.
    fn advance(&mut self, expirations: u64, wall_offset_ns: i64) -> bool {
        let every_ns = clock::ns(self.schedule.every).max(1);
        self.due_ns =
            self.due_ns.saturating_add(expirations.saturating_mul(every_ns.unsigned_abs()));

        // The distance from the nearest place of a tick, which is negative before it.
        let due_wall_ns = wall_offset_ns.saturating_add_unsigned(self.due_ns);
        let since_ns =
            due_wall_ns.saturating_sub(clock::ns(self.schedule.after)).rem_euclid(every_ns);
        let late_ns = if since_ns <= every_ns / 2 { since_ns } else { since_ns - every_ns };
        if late_ns.abs() <= TOLERANCE_NS {
            return false;
        }

        let correction_ns_max = CORRECTION_NS_MAX.min(every_ns / 50);
        let correction_ns = late_ns.clamp(-correction_ns_max, correction_ns_max);
        self.due_ns = self.due_ns.saturating_add_signed(-correction_ns);
        true
    }
}

/// The two clocks are read one after the other, so their difference varies even if neither is set.
const TOLERANCE_NS: i64 = 200_000;
/// A collector whose interval is that of the ticks must still be due at a tick that comes this much early.
const CORRECTION_NS_MAX: i64 = 20_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::os::fd::AsRawFd;

    const MS: i64 = 1_000_000;
    const SCHEDULE: TickSchedule =
        TickSchedule { every: Duration::from_secs(1), after: Duration::from_millis(70) };

    /// Returns each tick's time, on a wall clock that has been set by one of `steps_ns` before it.
    fn ticks(schedule: TickSchedule, steps_ns: impl Iterator<Item = i64>) -> Vec<TickTime> {
        let mut offset_ns = 1_700_000_000_123 * MS;
        let mut plan = TickPlan::new(schedule, TickTime { wall_ns: offset_ns, boottime_ns: 0 });
        let tick = |step_ns| {
            offset_ns += step_ns;
            let boottime_ns = plan.due_ns;
            plan.advance(1, offset_ns);
            TickTime { wall_ns: offset_ns + boottime_ns.cast_signed(), boottime_ns }
        };
        steps_ns.map(tick).collect()
    }

    /// Each step of the wall clock cancels a timer on it, and a virtual machine may step it ten times a second.
    #[test]
    fn the_timer_is_on_a_clock_that_cannot_be_set() {
        let stop = StopHandle::new().unwrap();
        start_timer(&stop.0.timer, SCHEDULE).unwrap();
        let path = format!("/proc/self/fdinfo/{}", stop.0.timer.as_fd().as_raw_fd());
        let described = std::fs::read_to_string(path).unwrap();
        assert!(described.contains(&format!("clockid: {}\n", libc::CLOCK_BOOTTIME)), "{described}");
    }

    #[test]
    fn small_steps_leave_one_tick_in_each_second_of_the_wall_clock() {
        for step_ns in [5 * MS, -5 * MS] {
            let ticks = ticks(SCHEDULE, std::iter::repeat_n(step_ns, 1000));
            let seconds: Vec<i64> = ticks.iter().map(|tick| tick.wall_ns / (1000 * MS)).collect();
            assert!(seconds.array_windows().all(|[a, b]| a + 1 == *b), "{step_ns}: {seconds:?}");
        }
    }

    #[test]
    fn ticks_return_to_their_place_after_a_step() {
        for step_ms in [1, -1, 499, 500, -3_600_300, 86_400_700] {
            let ticks = ticks(SCHEDULE, [step_ms * MS].into_iter().chain([0; 25]));
            assert_eq!(ticks.last().unwrap().wall_ns % (1000 * MS), 70 * MS, "{step_ms}");
        }
    }

    #[test]
    fn ticks_that_were_slept_through_are_not_made_up() {
        let mut plan = TickPlan::new(SCHEDULE, TickTime { wall_ns: 0, boottime_ns: 0 });
        assert!(!plan.advance(3600, 0));
        assert_eq!(plan.due_ns.cast_signed(), 3_601_070 * MS);
    }

    proptest! {
        #[test]
        fn no_steps_cost_or_double_a_tick(
            every_ms in prop::sample::select(vec![100_u64, 1000, 15_000, 300_000]),
            steps_ns in prop::collection::vec(prop_oneof![-MS..MS, -4_000_000 * MS..4_000_000 * MS], 2..200),
        ) {
            let schedule = TickSchedule { every: Duration::from_millis(every_ms), ..SCHEDULE };
            for [before, after] in ticks(schedule, steps_ns.into_iter()).array_windows() {
                let error_ns = (after.boottime_ns - before.boottime_ns).abs_diff(every_ms * 1_000_000);
                prop_assert!(error_ns <= (every_ms * 20_000).min(20_000_000));
            }
        }
    }
}
