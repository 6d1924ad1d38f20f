//! The list of sources that the thread in `run/series.rs` collects from.
//!
//! The flags and the count carry nothing but themselves, so all orderings are `Relaxed`.

use super::batch::LogSeriesBatch;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::threads::{WakeSignal, lock};

/// Stores series of the broker's own making. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct LogSeriesWriter(Arc<SharedSources>);

#[derive(Debug, Default)]
struct SharedSources {
    sources: Mutex<Vec<Arc<LogSeriesSource>>>,
    work: Arc<WakeSignal>,
    failed_writes: AtomicU64,
}

/// Something that has series.
pub(crate) struct LogSeriesSource {
    collect: Box<dyn Fn(&mut LogSeriesBatch) + Send + Sync>,
    is_requested: AtomicBool,
    work: Arc<WakeSignal>,
}

impl LogSeriesWriter {
    /// Has `collect` called every 10 seconds, on the writer's thread. It must add all its series each time.
    pub(crate) fn add_source(
        &self,
        collect: impl Fn(&mut LogSeriesBatch) + Send + Sync + 'static,
    ) -> Arc<LogSeriesSource> {
        let source = Arc::new(LogSeriesSource {
            collect: Box::new(collect),
            is_requested: AtomicBool::new(false),
            work: Arc::clone(&self.0.work),
        });
        lock(&self.0.sources).push(Arc::clone(&source));
        source
    }

    /// Returns the sources in the order in which they were added.
    pub(crate) fn sources(&self) -> Vec<Arc<LogSeriesSource>> {
        lock(&self.0.sources).clone()
    }

    pub(crate) fn work(&self) -> &WakeSignal {
        &self.0.work
    }

    /// Counts a batch that the metric store did not take.
    pub(crate) fn count_failure(&self) {
        self.0.failed_writes.fetch_add(1, Relaxed);
    }

    /// Returns how many writes have failed since the start.
    pub fn failed_writes(&self) -> u64 {
        self.0.failed_writes.load(Relaxed)
    }
}

impl LogSeriesSource {
    pub(crate) fn collect(&self) -> LogSeriesBatch {
        let mut batch = LogSeriesBatch::default();
        (self.collect)(&mut batch);
        batch
    }

    /// Returns whether an early write was requested, and clears the request.
    pub(crate) fn take_request(&self) -> bool {
        self.is_requested.swap(false, Relaxed)
    }

    /// Has the series stored now, ahead of their turn.
    pub(crate) fn request_write(&self) {
        self.is_requested.store(true, Relaxed);
        self.work.raise();
    }
}

impl fmt::Debug for LogSeriesSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LogSeriesSource").finish_non_exhaustive()
    }
}
