//! Evaluates a function that needs every sample of a window in runs of steps, so that memory does not follow the range.
//!
//! Nobody knows beforehand how many samples there are. A run that exceeds its memory, or the size of a message between
//! brokers, ends at once and is tried again with fewer steps.

use super::steps::StepRange;
use crate::cluster::gather::QueryRun;
use crate::error::{LogQueryError, SIZE_LIMITS};
use crate::limits::MEMORY_BYTES;

/// Consecutive steps of a query.
#[derive(Clone, Copy)]
pub(super) struct StepRun {
    /// The index of the first among all.
    pub(super) first: u32,
    pub(super) steps: StepRange,
}

/// Chooses one run after another.
pub(super) struct RunPlanner {
    all: StepRange,
    first: u32,
    length: u32,
    /// Shorter runs would mostly read the same blocks again, so from this length down they get all the memory.
    thrifty_length_min: u32,
    runs_since_change: u32,
}

impl RunPlanner {
    pub(super) fn new(all: StepRange, range_ns: i64) -> Self {
        let window_steps = u32::try_from(range_ns / all.step_ns).unwrap_or(u32::MAX);
        let thrifty_length_min =
            window_steps.saturating_mul(SHRINK_FACTOR).max(all.count / THRIFTY_RUNS_MAX).max(1);
        Self { all, first: 0, length: all.count, thrifty_length_min, runs_since_change: 0 }
    }

    /// Returns what `gather` makes of the next run that fits, or `None` after the last.
    pub(super) fn gather_next<T>(
        &mut self,
        query: &mut QueryRun<'_>,
        gather: impl Fn(&mut QueryRun<'_>, StepRun) -> Result<T, LogQueryError>,
    ) -> Result<Option<T>, LogQueryError> {
        let limits = query.engine.limits;
        while self.first < self.all.count {
            let count = self.length.min(self.all.count - self.first);
            let steps = StepRange { start_ns: self.all.at(self.first), count, ..self.all };
            if count > self.thrifty_length_min {
                query.engine.limits.memory_max = limits.memory_max.min(THRIFTY_BYTES_MAX);
            }
            let result = gather(query, StepRun { first: self.first, steps });
            query.engine.limits = limits;

            let error = match result {
                Ok(gathered) => {
                    self.advance(count);
                    return Ok(Some(gathered));
                }
                Err(error) => error,
            };
            match exceeded_size(&error) {
                None => return Err(error),
                Some(_) if count > 1 => self.length = count.div_ceil(SHRINK_FACTOR),
                Some(what @ MEMORY_BYTES) => {
                    return Err(LogQueryError::Limit {
                        what,
                        max: limits.memory_max,
                        advice: MEMORY_ADVICE,
                    });
                }
                Some(what) => {
                    return Err(LogQueryError::Limit {
                        what,
                        max: limits.output_bytes_max,
                        advice: MESSAGE_ADVICE,
                    });
                }
            }
            self.runs_since_change = 0;
        }
        Ok(None)
    }

    /// Runs grow again, or one burst of lines would slow the rest of the range.
    fn advance(&mut self, count: u32) {
        self.first += count;
        self.runs_since_change += 1;
        if self.runs_since_change == RUNS_BEFORE_GROWTH {
            self.runs_since_change = 0;
            self.length = self.length.saturating_mul(2);
        }
    }
}

fn exceeded_size(error: &LogQueryError) -> Option<&'static str> {
    let (LogQueryError::Limit { what, .. } | LogQueryError::PeerLimit { what, .. }) = error else {
        return None;
    };
    SIZE_LIMITS.contains(what).then_some(*what)
}

const THRIFTY_BYTES_MAX: usize = 64 << 20;
const THRIFTY_RUNS_MAX: u32 = 64;
const SHRINK_FACTOR: u32 = 4;
const RUNS_BEFORE_GROWTH: u32 = 8;
const MEMORY_ADVICE: &str = "this function keeps every value of one window: shorten the range in brackets, select fewer \
                             lines or labels, or raise broker.logs.query_memory_max";
const MESSAGE_ADVICE: &str = "this function sends every value of one window between brokers: shorten the range in \
                              brackets, or select fewer lines or labels";
