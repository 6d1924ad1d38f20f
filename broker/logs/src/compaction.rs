//! Requests to compact all logs now. They pass from a route to the maintenance thread, and are polled for their end.

use std::sync::Mutex;
use strobe_broker_base::system::threads::{WakeSignal, lock};

/// Numbers the requests. One compaction serves all that were made before it began.
#[derive(Debug, Default)]
pub(crate) struct CompactionRequests {
    progress: Mutex<CompactionProgress>,
    /// Wakes the maintenance thread.
    pub(crate) work: WakeSignal,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CompactionProgress {
    pub(super) requested: u64,
    pub(super) finished: u64,
    /// Why the last compaction failed.
    pub(super) error: Option<String>,
}

impl CompactionRequests {
    /// Returns the request's number.
    pub(super) fn request(&self) -> u64 {
        let mut progress = lock(&self.progress);
        progress.requested += 1;
        self.work.raise();
        progress.requested
    }

    pub(super) fn progress(&self) -> CompactionProgress {
        lock(&self.progress).clone()
    }

    pub(super) fn finish(&self, through: u64, error: Option<String>) {
        let mut progress = lock(&self.progress);
        progress.finished = through;
        progress.error = error;
    }
}
