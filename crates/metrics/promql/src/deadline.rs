//! How long a query may go on, and whether anybody still waits for its answer.
//!
//! The evaluator has no clock; its caller passes a function that reads one. Every loop over samples or
//! values reports its work to a [`WorkMeter`], which reads the clock once in [`WORK_PER_CLOCK_READ`] units. So a
//! query stops within that much work (about a millisecond) after it times out or is abandoned.

use crate::error::{QueryError, check_value_count, saturating_u64};
use crate::memory::QueryMemory;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Tells whether the caller of a query still waits for the answer. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub struct CallerHandle {
    /// Accessed with relaxed ordering, since no other data is published through it.
    has_left: Arc<AtomicBool>,
}

/// The result of reading a query's clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClockReading {
    /// Milliseconds since the query arrived.
    Elapsed(u64),
    /// Nobody waits for the answer any more.
    Abandoned,
}

/// When a query has to be answered.
#[derive(Clone, Copy)]
pub struct Deadline<'a> {
    clock: &'a (dyn Fn() -> ClockReading + Sync),
    ms_max: u64,
    check_memory: &'a (dyn Fn() -> Result<(), QueryError> + Sync),
    forget_refusal: &'a (dyn Fn() + Sync),
}

/// Counts the work of one query, whose threads share it, and bounds what it holds.
#[derive(Debug)]
pub(crate) struct WorkMeter<'a> {
    deadline: Deadline<'a>,
    pub(crate) values_max: usize,
    work: AtomicU64,
    pub(crate) memory: QueryMemory,
    /// Whether one of several series is used where PromQL allows only one: see [`crate::owners`].
    pub(crate) tolerates_duplicates: bool,
}

impl CallerHandle {
    /// Records that the caller hung up, so that work for it may stop.
    pub fn leave(&self) {
        self.has_left.store(true, Ordering::Relaxed);
    }

    /// Returns whether the caller hung up.
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.has_left.load(Ordering::Relaxed)
    }
}

impl<'a> Deadline<'a> {
    /// Creates a deadline that passes when `clock` reaches `ms_max`.
    #[must_use]
    pub fn new(clock: &'a (dyn Fn() -> ClockReading + Sync), ms_max: u64) -> Self {
        Self { clock, ms_max, check_memory: &|| Ok(()), forget_refusal: &|| () }
    }

    /// Has every check of the deadline call `check_memory` too, on the thread that checks. Once that has failed, it
    /// fails until `forget_refusal` is called.
    #[must_use]
    pub fn with_memory_check(
        self,
        check_memory: &'a (dyn Fn() -> Result<(), QueryError> + Sync),
        forget_refusal: &'a (dyn Fn() + Sync),
    ) -> Self {
        Self { check_memory, forget_refusal, ..self }
    }

    /// Begins another evaluation, which may fit in memory although an earlier one did not.
    pub fn begin_attempt(&self) {
        (self.forget_refusal)();
    }

    /// Reports this thread's allocations.
    ///
    /// # Errors
    /// The query may not have that much memory.
    pub fn check_memory(&self) -> Result<(), QueryError> {
        (self.check_memory)()
    }

    /// Shortens the deadline to `ms_max`, if that is sooner.
    #[must_use]
    pub fn within(self, ms_max: u64) -> Self {
        Self { ms_max: self.ms_max.min(ms_max), ..self }
    }

    /// Returns the time that the query is allowed in all.
    #[must_use]
    pub fn ms_max(&self) -> u64 {
        self.ms_max
    }

    /// Fails if the query timed out or was abandoned.
    pub(crate) fn check(&self) -> Result<(), QueryError> {
        self.elapsed_ms().map(|_| ())
    }

    /// Returns how long the query has been running.
    ///
    /// # Errors
    /// The query timed out or was abandoned.
    pub fn elapsed_ms(&self) -> Result<u64, QueryError> {
        (self.check_memory)()?;
        match (self.clock)() {
            ClockReading::Elapsed(ms) if ms < self.ms_max => Ok(ms),
            ClockReading::Elapsed(_) => Err(QueryError::Timeout { ms_max: self.ms_max }),
            ClockReading::Abandoned => Err(QueryError::Abandoned),
        }
    }
}

impl Deadline<'static> {
    /// Returns a deadline that never passes, for tests and benchmarks.
    #[must_use]
    pub fn never() -> Self {
        Self::new(&|| ClockReading::Elapsed(0), u64::MAX)
    }
}

impl std::fmt::Debug for Deadline<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Deadline").field("ms_max", &self.ms_max).finish_non_exhaustive()
    }
}

impl<'a> WorkMeter<'a> {
    /// Creates a meter without a memory limit.
    pub(crate) fn new(deadline: Deadline<'a>, values_max: usize) -> Self {
        let memory = QueryMemory::new(usize::MAX, Arc::default());
        Self { deadline, values_max, work: AtomicU64::new(0), memory, tolerates_duplicates: false }
    }

    /// Sets the memory budget.
    pub(crate) fn with_memory(self, memory: QueryMemory) -> Self {
        Self { memory, ..self }
    }

    pub(crate) fn deadline(&self) -> Deadline<'a> {
        self.deadline
    }

    /// Charges units of work (samples, values, comparisons), before or after it is done.
    ///
    /// # Errors
    /// The query timed out or was abandoned.
    pub(crate) fn spend(&self, work: usize) -> Result<(), QueryError> {
        let work = saturating_u64(work);
        // Relaxed ordering is enough: no other data is published through the sum.
        let before = self.work.fetch_add(work, Ordering::Relaxed);

        // Reading the clock costs more than a unit of work, so only the charge that crosses a boundary does
        // it.
        if before / WORK_PER_CLOCK_READ == before.wrapping_add(work) / WORK_PER_CLOCK_READ {
            let has_grown = hugepage_config::heap::growth() > UNREPORTED_BYTES_MAX;
            return if has_grown { (self.deadline.check_memory)() } else { Ok(()) };
        }
        self.deadline.check()
    }

    /// Asks for memory that is about to be allocated at once.
    pub(crate) fn announce(&self, bytes: usize) -> Result<(), QueryError> {
        let bytes = isize::try_from(bytes).unwrap_or(isize::MAX).min(isize::MAX / 2);
        hugepage_config::heap::add_growth(bytes);
        let checked = self.spend(0);
        hugepage_config::heap::add_growth(-bytes);
        checked
    }

    /// Checks the size of a vector before it is built.
    ///
    /// # Errors
    /// It would have more values than one run of steps may hold: see [`crate::runs`].
    pub(crate) fn check_vector_size(&self, value_count: usize) -> Result<(), QueryError> {
        check_value_count(value_count, self.values_max)
    }
}

/// A unit takes 1 to 20 ns; reading a clock takes about 25 ns.
const WORK_PER_CLOCK_READ: u64 = 1 << 16;
const UNREPORTED_BYTES_MAX: isize = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pulse_is_taken_once_in_a_while() {
        let taken = AtomicU64::new(0);
        let pulse = || {
            let ms = taken.fetch_add(1, Ordering::Relaxed);
            if ms == 8 { ClockReading::Abandoned } else { ClockReading::Elapsed(ms) }
        };
        let meter = WorkMeter::new(Deadline::new(&pulse, 100), 10);
        let mut spent = 0;
        let stopped = loop {
            spent += 1000;
            if let Err(why) = meter.spend(1000) {
                break why;
            }
        };
        assert!(matches!(stopped, QueryError::Abandoned));
        assert!((9 * WORK_PER_CLOCK_READ..10 * WORK_PER_CLOCK_READ).contains(&spent), "{spent}");
        let meter = WorkMeter::new(Deadline::new(&pulse, 100).within(5), 10);
        assert!(matches!(meter.spend(1 << 20), Err(QueryError::Timeout { ms_max: 5 })));
    }
}
