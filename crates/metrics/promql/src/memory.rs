//! Accounts for the memory that one query holds.
//!
//! ```text
//! eval(a + b)   held ──┬── charge a's value, then b's value, then the sum ───────┐
//!                      └───────────────── settle: the sum alone is left ◄────────┘
//! ```
//!
//! Expressions are nested, and each frees its operands once its own value is complete. So code that builds
//! something reports the bytes as it grows ([`QueryMemory::charge`]), and at the end of each expression the
//! evaluator reports how many of them remain ([`QueryMemory::settle`]). The threads of a scan share the
//! count, and have ended by then.
//!
//! The count is approximate: lengths are not rounded up to the allocator's size classes.

use crate::error::{QueryError, saturating_u64};
use crate::step_values::StepValues;
use crate::value::{ExpressionValue, RawSeries, SeriesLabels, StepSeries};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The memory budget of one query. Its atomics are relaxed, since no other data is published through them.
#[derive(Debug)]
pub(crate) struct QueryMemory {
    bytes_max: usize,
    held: AtomicUsize,
    /// The most that any query held since the peak was last read.
    peak: Arc<AtomicUsize>,
}

/// Estimates the memory that a value occupies.
pub(crate) trait HeldBytes {
    fn bytes(&self) -> usize;
}

impl QueryMemory {
    /// Creates a budget of `bytes_max`, which records its highest use in `peak`.
    pub(crate) fn new(bytes_max: usize, peak: Arc<AtomicUsize>) -> Self {
        Self { bytes_max, held: AtomicUsize::new(0), peak }
    }

    /// Charges bytes that were just allocated, or are about to be.
    ///
    /// # Errors
    /// The budget is exceeded.
    pub(crate) fn charge(&self, bytes: usize) -> Result<(), QueryError> {
        let held = self.held.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        self.check(held)
    }

    /// Takes back a charge for bytes that have been freed.
    pub(crate) fn release(&self, bytes: usize) {
        self.held.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Returns the bytes that are charged now.
    pub(crate) fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    /// Returns the bytes that may still be charged.
    pub(crate) fn remaining(&self) -> usize {
        self.bytes_max.saturating_sub(self.held())
    }

    /// Releases all that was charged since [`Self::held`] returned `before`, except for `bytes`.
    ///
    /// # Errors
    /// The budget is still exceeded.
    pub(crate) fn settle(&self, before: usize, bytes: usize) -> Result<(), QueryError> {
        let held = before.saturating_add(bytes);

        // A plain store loses no charge, because no scan thread runs at this point.
        self.held.store(held, Ordering::Relaxed);
        self.check(held)
    }

    fn check(&self, held: usize) -> Result<(), QueryError> {
        // A charge beyond the budget ends the query, so the peak is recorded only up to the budget.
        self.peak.fetch_max(held.min(self.bytes_max), Ordering::Relaxed);
        if held <= self.bytes_max { Ok(()) } else { Err(self.exceeded()) }
    }

    /// Returns the error for a query that exceeds this budget.
    pub(crate) fn exceeded(&self) -> QueryError {
        QueryError::Limit {
            what: "peak query memory in bytes (at least)",
            found: saturating_u64(self.bytes_max).saturating_add(1),
            name: MEMORY_SETTING,
            max: saturating_u64(self.bytes_max),
            advice: "use a larger step, a shorter range or fewer series, or raise the limit",
        }
    }
}

/// Returns whether a query has failed for the size of its own budget, or for that of the broker.
pub(crate) fn is_out_of_memory(error: &QueryError) -> bool {
    matches!(error, QueryError::Limit { name: MEMORY_SETTING, .. } | QueryError::Memory { .. })
}

impl HeldBytes for SeriesLabels {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.packed().len()
    }
}

impl HeldBytes for StepSeries {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.labels.bytes() + self.values.bytes()
    }
}

impl HeldBytes for StepValues {
    fn bytes(&self) -> usize {
        size_of_val(&self.stored[..])
    }
}

impl HeldBytes for RawSeries {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.labels.bytes() + 2 * size_of_val(&self.values[..])
    }
}

impl HeldBytes for ExpressionValue {
    fn bytes(&self) -> usize {
        match self {
            Self::Scalar(values) => size_of_val(&values[..]),
            Self::Vector(vector) => vector.iter().map(StepSeries::bytes).sum(),
            Self::Text(text) => text.len(),
        }
    }
}

const MEMORY_SETTING: &str = "broker.query_memory";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_let_go_of_does_not_count() {
        let peak = Arc::default();
        let memory = QueryMemory::new(100, Arc::clone(&peak));
        memory.charge(40).unwrap();
        let before = memory.held();
        memory.charge(50).unwrap();
        memory.settle(before, 10).unwrap();
        assert_eq!((memory.held(), peak.load(Ordering::Relaxed)), (50, 90));
        memory.charge(50).unwrap();
        let refused = memory.charge(1).unwrap_err().to_string();
        assert!(refused.contains("101, but the limit broker.query_memory is 100"), "{refused}");
    }
}
