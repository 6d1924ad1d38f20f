//! What is counted about logs in Redis. These are only figures, so all orderings are `Relaxed`.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};

/// One of the figures that are kept of logs in Redis.
#[derive(Clone, Copy, Debug)]
pub enum LogRedisFigure {
    /// Lines that the hot tier has taken.
    HotLines,
    /// Lines that it has missed.
    HotDropped,
    /// Lines that were written to the copy.
    CopiedLines,
    /// Lines that were read back from a copy, in pages of which the store lacked some.
    RecoveredLines,
    /// Pages that were listed, but absent or damaged.
    MissingPages,
    Failures,
    /// A gauge: the size of this broker's own copy.
    CopyBytes,
    /// A gauge: the pages of other brokers' copies that are still to be read back.
    PagesToRecover,
}

/// The figures of the hot tier and the copy in Redis.
#[derive(Debug, Default)]
pub struct LogRedisCounts {
    figures: [AtomicU64; 8],
    pub(super) hot_lag: LagTimer,
    pub(super) copy_lag: LagTimer,
}

/// Since when lines have been waiting for Redis, in Unix milliseconds; 0 if none are.
#[derive(Debug, Default)]
pub(super) struct LagTimer(AtomicI64);

impl LogRedisCounts {
    /// Returns the present value of a figure.
    pub fn value(&self, figure: LogRedisFigure) -> u64 {
        self.figures[figure as usize].load(Relaxed)
    }

    /// Returns for how long the hot tier or the copy has been behind.
    pub fn lag_ms(&self, now_ms: i64) -> u64 {
        self.hot_lag.elapsed_ms(now_ms).max(self.copy_lag.elapsed_ms(now_ms))
    }

    pub(super) fn add(&self, figure: LogRedisFigure, count: u64) {
        self.figures[figure as usize].fetch_add(count, Relaxed);
    }

    pub(super) fn set(&self, figure: LogRedisFigure, value: u64) {
        self.figures[figure as usize].store(value, Relaxed);
    }
}

impl LagTimer {
    /// Starts it, unless it is running.
    pub(super) fn start(&self, now_ms: i64) {
        _ = self.0.compare_exchange(0, now_ms, Relaxed, Relaxed);
    }

    pub(super) fn clear(&self) {
        self.0.store(0, Relaxed);
    }

    fn elapsed_ms(&self, now_ms: i64) -> u64 {
        match self.0.load(Relaxed) {
            0 => 0,
            since_ms => now_ms.saturating_sub(since_ms).max(0).unsigned_abs(),
        }
    }
}
