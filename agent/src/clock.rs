//! The agent's clocks: the one place that asks the kernel what time it is.
//!
//! Everything else takes time as an argument. A clock the kernel does not have reads 0. When a tick
//! is due is worked out here too.

use nix::time::{ClockId, clock_gettime};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Wall time in ns since 1970-01-01 UTC.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "on 32-bit ARM, nix's clock ends in 2038")]
pub fn wall_ns() -> i64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, ns)
}

/// Time since the machine started, suspended time included, in ns.
#[must_use]
pub fn boottime_ns() -> u64 {
    read(ClockId::CLOCK_BOOTTIME)
}

/// A clock that never steps, in ns, for measuring how long something took.
#[must_use]
pub fn monotonic_ns() -> u64 {
    read(ClockId::CLOCK_MONOTONIC)
}

/// Wall time minus the time since the machine started. It changes only when the clock is set.
pub(crate) fn wall_offset_ns() -> i64 {
    wall_ns().saturating_sub_unsigned(boottime_ns())
}

/// Returns the id of this start of the kernel, from which [`boottime_ns`] counts.
pub(crate) fn kernel_boot(procfs: &Path) -> Option<u128> {
    let text = std::fs::read(procfs.join("sys/kernel/random/boot_id")).ok()?;
    let digits = text.iter().filter_map(|byte| char::from(*byte).to_digit(16));
    digits.map(u128::from).reduce(|id, digit| id << 4 | digit)
}

/// The CPU time that the calling thread has used, in ns.
pub(crate) fn thread_cpu_ns() -> u64 {
    read(ClockId::CLOCK_THREAD_CPUTIME_ID)
}

/// The CPU time that another thread of this process has used, in ns.
pub(crate) fn cpu_ns_of_thread(thread_id: i32) -> u64 {
    // The kernel's ABI for pthread_getcpuclockid(3): 4 selects a thread, and 2 the scheduler's clock.
    read(ClockId::from_raw(!thread_id << 3 | 6))
}

/// Returns the time from `now_ns` to the next multiple of `every`, offset by `after`. It is at least a
/// quarter of `every`, so that it does not repeat a tick that has just happened.
pub(crate) fn until_multiple_ns(now_ns: i64, every: Duration, after: Duration) -> i64 {
    let every_ns = ns(every).max(1);

    // `rem_euclid` keeps this positive even if the wall clock is before 1970.
    let since_ns = now_ns.saturating_sub(ns(after)).rem_euclid(every_ns);
    let until_ns = every_ns - since_ns;
    if until_ns < every_ns / 4 { until_ns + every_ns } else { until_ns }
}

/// Returns this host's offset within the interval, which keeps a fleet with synchronised clocks from
/// reading and sending in the same millisecond. The offset is in the first half of the interval, stays the
/// same across restarts, and is never zero, where other programs' timers fire.
pub(crate) fn moment(every: Duration, host: u128) -> Duration {
    let spread = (every / 2).min(SPREAD_MAX);
    // The id's low 16 bits are random, and serve as a fraction of the spread.
    let share = u32::try_from(host & 0xffff).unwrap_or(0);
    spread / 20 + spread.mul_f64(f64::from(share) * 0.95 / 65_536.0)
}

pub(crate) fn ns(duration: Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}

fn read(clock: ClockId) -> u64 {
    let Ok(time) = clock_gettime(clock) else { return 0 };
    let seconds = u64::try_from(time.tv_sec()).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec()).unwrap_or(0);
    seconds.saturating_mul(1_000_000_000).saturating_add(nanos)
}

/// A wider spread gains nothing and delays what people see.
const SPREAD_MAX: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multiples_of_the_wall_clock() {
        let s = Duration::from_secs;
        let until =
            |now_ms: i64, after| until_multiple_ns(now_ms * 1_000_000, s(1), after) / 1_000_000;
        assert_eq!([0, 1, 600, 750].map(|ms| until(ms, s(0))), [1000, 999, 400, 250]);
        // A millisecond early is the tick that has just been, not one due at once.
        assert_eq!(until(999, s(0)), 1001);
        assert_eq!(until(-300, s(0)), 300);
        let after = Duration::from_millis(100);
        assert_eq!([100, 101, 0].map(|ms| until(ms, after)), [1000, 999, 1100]);
        assert_eq!(until_multiple_ns(i64::MIN, s(1), after).rem_euclid(1), 0);
    }

    #[test]
    fn hosts_have_moments_of_their_own_in_the_first_half() {
        for (every_ms, most_ms) in [(100, 50), (1000, 500), (300_000, 500)] {
            for host in [0, 1 << 12, 0xffff, u128::MAX] {
                let moment = moment(Duration::from_millis(every_ms), host);
                let most = Duration::from_millis(most_ms);
                assert!((most / 20..=most).contains(&moment), "{moment:?}");
            }
        }
        let of = |host| moment(Duration::from_secs(1), host);
        assert!(of(1 << 14) < of(1 << 15));
    }

    #[test]
    fn a_thread_reads_the_cpu_time_of_another() {
        let (id, before) = (nix::unistd::gettid().as_raw(), thread_cpu_ns());
        let seen = std::thread::spawn(move || cpu_ns_of_thread(id)).join().unwrap();
        assert!((before..=thread_cpu_ns()).contains(&seen));
    }
}
