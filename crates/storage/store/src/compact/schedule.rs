//! The state of maintenance: which jobs are running, and when the next ones are due.

use super::conversion::ConversionJob;
use super::level::{HOURS, MINUTES, RollupLevel};
use super::lost_horizon;
use super::rewrite::RewriteJob;
use super::rollup::RollupJob;
use super::worker::WorkerHandle;
use crate::state::StoreState;
use crate::write::seal::SealJob;

/// The running jobs, and the times of the next ones.
#[derive(Debug)]
pub(crate) struct Maintenance {
    /// Without one, the writer takes every step itself.
    pub(super) worker: Option<WorkerHandle>,
    pub(super) seal: Option<SealJob>,
    pub(super) rollup: Option<RollupJob>,
    pub(super) conversion: Option<ConversionJob>,
    pub(super) rewrite: Option<Box<RewriteJob>>,
    /// No rollup starts before this time.
    pub(super) rollup_retry_ms: i64,
    /// When to look for a merge or a deletion next.
    pub(super) rewrite_due_ms: i64,
    /// How many of those are done, and how many restorations of minutes.
    pub(super) rewrites: u64,
    /// The revision of the deletions for which the running seal was started.
    pub(super) sealing_revision: Option<u64>,
    /// When to look for plain segments next; `None` without encryption.
    pub(crate) conversion_due_ms: Option<i64>,
    /// The last WAL file from before encryption was turned on.
    pub(crate) plain_wal_through: Option<u64>,
    /// The cut of the last periodic seal.
    pub(super) sealed_ms: i64,
    /// What `sealed_ms` was when a seal last succeeded. A failure goes back to it.
    pub(super) finished_cut_ms: i64,
    /// Start of the next window of each level; `None` until there is a segment to start from.
    pub(super) next_minutes_ms: Option<i64>,
    pub(super) next_hours_ms: Option<i64>,
    /// For minutes and hours, the newest input segment for whose late rows a job was started ahead of time.
    pub(super) early_late_jobs: [u64; 2],
    /// How often jobs were given up since a rollup last succeeded.
    pub(super) failures: u32,
    /// WAL files whose rows are all in synced segments.
    pub(super) sealed_wal_files: Vec<u64>,
    /// The WAL file up to which the store's owner has saved its deduplication windows.
    pub(crate) windows_kept_through: Option<u64>,
    /// When retention and memory are checked next.
    pub(super) retention_due_ms: i64,
    /// When unused sections are next marked as idle.
    pub(super) idle_check_due_ms: i64,
    /// After a failure, nothing is tried before this time.
    pub(super) retry_ms: i64,
}

/// How far maintenance has come. If it is not busy and a tick leaves this unchanged, nothing is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct MaintenanceProgress {
    pub(crate) is_busy: bool,
    rewrites: u64,
    sealed_ms: i64,
    minutes_ms: Option<i64>,
    hours_ms: Option<i64>,
}

impl Maintenance {
    pub(crate) fn new(shared: &StoreState, now_ms: i64) -> Self {
        // Retention saves the horizon at its next pass if it cannot be saved now.
        let known = shared.horizon();
        let horizon = lost_horizon::infer(&shared.segments(), known);

        // A segment that is only missing may come back, and then its samples have to answer again.
        if horizon != known
            && !shared.lacks_segments()
            && let Err(error) = shared.raise_horizon(horizon)
        {
            log::warn!("the start of the history is not saved yet: {error}");
        }

        // Progress is not saved anywhere. It follows from the segments, so a job that a crash interrupted
        // is simply due again.
        let next = |level: RollupLevel| {
            let next = next_window(shared, level, now_ms);
            shared.set_rolled(level, next.unwrap_or(i64::MIN));
            next
        };

        Self {
            worker: None,
            seal: None,
            rollup: None,
            conversion: None,
            rewrite: None,
            rollup_retry_ms: i64::MIN,
            rewrite_due_ms: now_ms,
            rewrites: 0,
            sealing_revision: None,
            conversion_due_ms: None,
            plain_wal_through: None,

            // The first tick seals whatever the replay has left in the head that is due.
            sealed_ms: i64::MIN,
            finished_cut_ms: i64::MIN,
            next_minutes_ms: next(MINUTES),
            next_hours_ms: next(HOURS),
            early_late_jobs: [0; 2],
            failures: 0,
            sealed_wal_files: Vec::new(),
            windows_kept_through: None,
            retention_due_ms: now_ms,
            idle_check_due_ms: now_ms,
            retry_ms: i64::MIN,
        }
    }

    pub(crate) fn progress(&self) -> MaintenanceProgress {
        let Self { sealed_ms, next_minutes_ms: minutes_ms, next_hours_ms: hours_ms, .. } = *self;
        let has_job = self.seal.is_some()
            || self.rollup.is_some()
            || self.conversion.is_some()
            || self.rewrite.is_some();
        MaintenanceProgress {
            is_busy: has_job || self.is_step_out(),
            rewrites: self.rewrites,
            sealed_ms,
            minutes_ms,
            hours_ms,
        }
    }

    /// Whether the worker has a step that the writer has not collected.
    pub(super) fn is_step_out(&self) -> bool {
        self.worker.as_ref().is_some_and(WorkerHandle::is_working)
    }
}

/// Returns the start of a level's next window, or `None` if there is no segment to start from.
pub(crate) fn next_window(shared: &StoreState, level: RollupLevel, now_ms: i64) -> Option<i64> {
    let segments = shared.segments();
    let own = segments.iter().filter(|s| s.origin == 0 && s.step_ms == level.step_ms);
    // A rollup's last row has the time of its step's end.
    let next = own.map(|s| s.last_ms).max().map(|last| level.window_start(last) + level.window_ms);

    // Adopted segments bring their rollups along, and those must be readable from the start.
    let has_taken_over = segments.iter().any(|segment| segment.origin != 0);
    let begins = || first_window(shared, level).unwrap_or_else(|| level.window_start(now_ms));
    let next = next.or_else(|| has_taken_over.then(begins));

    // The horizon never passes what is rolled up, so it tells of windows that were empty or have expired.
    let horizon = shared.horizon();
    let floor_ms = if level == MINUTES { horizon.raw_ms } else { horizon.minutes_ms };
    let reached =
        (floor_ms != i64::MIN).then(|| level.window_start(floor_ms - 1) + level.window_ms);
    next.max(reached)
}

/// Returns the first window for which this store has input of its own.
pub(super) fn first_window(shared: &StoreState, level: RollupLevel) -> Option<i64> {
    let segments = shared.segments();
    let own = segments.iter().filter(|s| s.origin == 0 && s.step_ms == level.input_step_ms);
    own.map(|segment| segment.first_ms).min().map(|first| level.window_start(first))
}
