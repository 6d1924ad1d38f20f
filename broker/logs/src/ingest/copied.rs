//! The positions that another broker has recently handed over. It has counted their lines already.
//!
//! The writer inserts positions before it commits them, so whoever sees an entry also sees them here: the store's lock
//! orders the two, and the flag can be `Relaxed`.

use foldhash::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use strobe_broker_base::system::threads::lock;
use strobe_wire::logs::{LogRun, LogSourceId, PositionSet};

#[derive(Debug, Default)]
pub(crate) struct CopiedPositions {
    /// Spares the reader the lock outside a handover.
    has_any: AtomicBool,
    sources: Mutex<HashMap<LogSourceId, CopiedSource>>,
}

#[derive(Debug, Default)]
struct CopiedSource {
    positions: PositionSet,
    inserted_ns: i64,
}

impl CopiedPositions {
    pub(crate) fn insert(&self, runs: &[LogRun], now_ns: i64) {
        let mut sources = lock(&self.sources);
        for run in runs {
            let source = sources.entry(run.source).or_default();
            source.positions.insert(run.start..run.end());
            source.inserted_ns = now_ns;
        }
        self.has_any.store(true, Relaxed);
    }

    pub(crate) fn contains(&self, source: LogSourceId, position: u64) -> bool {
        let has_position = |copied: &CopiedSource| {
            !copied.positions.overlapping(&(position..position.saturating_add(1))).is_empty()
        };
        self.has_any.load(Relaxed) && lock(&self.sources).get(&source).is_some_and(has_position)
    }

    /// Forgets the sources whose entries are behind a reader that has seen all commits up to `read_ns`.
    pub(crate) fn expire(&self, read_ns: i64) {
        let mut sources = lock(&self.sources);
        sources.retain(|_, source| source.inserted_ns > read_ns - COMMIT_NS_MAX);
        self.has_any.store(!sources.is_empty(), Relaxed);
    }
}

/// Longer than any commit takes whose sender still waits.
const COMMIT_NS_MAX: i64 = 60_000_000_000;
