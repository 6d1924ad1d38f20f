//! When the sampler ticks, and the timer that wakes it.

use super::error::{AgentError, io_error};
use super::stop::StopHandle;
use crate::clock::{self, until_multiple_ns};
use nix::errno::Errno;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{Expiration, TimerFd, TimerSetTimeFlags};
use std::time::Duration;

/// Ticks happen at each multiple of `every` on the wall clock, offset by `after`.
#[derive(Clone, Copy)]
pub(super) struct TickSchedule {
    pub(super) every: Duration,
    pub(super) after: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WakeReason {
    Due,
    Stopped,
}

/// Waits for the next tick, in one system call.
pub(super) fn wait_for_tick(
    schedule: TickSchedule,
    stop: &StopHandle,
) -> Result<WakeReason, AgentError> {
    let timer = &stop.0.timer;
    while !stop.is_stopped() {
        match nix::unistd::read(timer, &mut [0; 8]) {
            // A stop fires the same timer as a tick does.
            Ok(_) if stop.is_stopped() => break,
            Ok(_) => return Ok(WakeReason::Due),
            // The wall clock was set, so the timer has to be aligned again.
            Err(Errno::ECANCELED) => set_timer(timer, schedule)?,
            Err(Errno::EINTR) => {}
            Err(error) => return Err(io_error("read the timer")(error)),
        }
    }
    Ok(WakeReason::Stopped)
}

/// Sets the timer to fire on the schedule, and to be cancelled if the wall clock is set.
pub(super) fn set_timer(
    timer: &TimerFd,
    TickSchedule { every, after }: TickSchedule,
) -> Result<(), AgentError> {
    let now_ns = clock::wall_ns();
    let first_ns = now_ns.saturating_add(until_multiple_ns(now_ns, every, after));
    let first = Duration::from_nanos(u64::try_from(first_ns).unwrap_or(0));
    timer
        .set(
            Expiration::IntervalDelayed(TimeSpec::from(first), TimeSpec::from(every)),
            TimerSetTimeFlags::TFD_TIMER_ABSTIME | TimerSetTimeFlags::TFD_TIMER_CANCEL_ON_SET,
        )
        .map_err(io_error("set the timer"))
}
