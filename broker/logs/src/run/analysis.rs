//! The thread that reads committed lines for the statistics.

use super::pattern_sharing;
use crate::LogServices;
use crate::analysis::state::{LogAnalysis, MiningEffort};
use crate::analysis::state_file::{PATTERNS_FILE, SavedAnalysis};
use crate::follower::LogFollower;
use crate::ingest::queue::LogIngest;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::StopFlag;
use strobe_log_store::{LogDeletion, LogStore};

struct AnalysisLoop {
    analysis: Arc<LogAnalysis>,
    store: LogStore,
    ingest: LogIngest,
    follower: LogFollower,
    stopping: StopFlag,
    /// When lines last left the tail unread.
    overrun_at: Option<Instant>,
}

/// Starts the threads of the analysis. Call it before the writer starts, so that no line is missed.
pub(super) fn start(parts: &BrokerParts, services: &LogServices) -> Result<(), BrokerError> {
    let analysis = Arc::clone(&services.analysis);
    if analysis.settings.is_on() {
        restore(&analysis, &services.state_dir);
        let deletions = deletions_of(&services.store);
        analysis.lock().apply_deletions(deletions);
        let shared = Arc::clone(&analysis);
        services.series.add_source(move |batch| shared.lock().collect_counters(batch));
        pattern_sharing::start(parts, services)?;
    } else {
        // Deletions would no longer reach the text in it.
        drop(std::fs::remove_file(services.state_dir.join(PATTERNS_FILE)));
    }

    // What the WAL has replayed was counted before the restart.
    let store = services.store.clone();
    let follower = LogFollower::after(store.snapshot().cursor());
    let mut reader = AnalysisLoop {
        analysis,
        store,
        ingest: services.ingest.clone(),
        follower,
        stopping: parts.threads.stop_flag(),
        overrun_at: None,
    };
    parts.threads.spawn("strobe-log-stats", move || {
        let mut tidy_at = monotonic();
        while !reader.stopping.is_set() {
            let now_ms = wall_ms();
            let lines =
                if reader.analysis.settings.is_on() { reader.read_new_lines(now_ms) } else { 0 };
            if tidy_at <= monotonic() {
                tidy_at = monotonic() + TIDY_INTERVAL;
                reader.tidy(now_ms);
            }
            std::thread::park_timeout(if lines < BUSY_LINES { IDLE_WAIT } else { BUSY_WAIT });
        }
    })
}

fn restore(analysis: &LogAnalysis, dir: &Path) {
    match SavedAnalysis::read(dir)
        .map(|saved| saved.map_or(0, |saved| saved.restore(&mut analysis.lock())))
    {
        Ok(0) => {}
        Ok(count) => log::warn!(
            "cannot read the saved log patterns of {count} services; learning them again"
        ),
        Err(why) => {
            let path = dir.join(PATTERNS_FILE);
            log::warn!("cannot read {}: {why}; learning all log patterns again", path.display());
        }
    }
}

fn deletions_of(store: &LogStore) -> Vec<LogDeletion> {
    store.deletions().into_iter().map(|status| status.deletion).collect()
}

impl AnalysisLoop {
    /// Returns how many entries were committed since the last call.
    fn read_new_lines(&mut self, now_ms: i64) -> u64 {
        let effort = match self.overrun_at {
            Some(at) if monotonic() < at + OVERRUN_MEMORY => MiningEffort::SkipRoutineLines,
            _ => MiningEffort::AllLines,
        };
        let before = self.follower.cursor.sequence;
        let missed = self.follower.read_as_sent(&self.store, &mut |scanned| {
            let entry = &scanned.placed.entry;

            // The lock is taken for each line, so that a long pass does not hold up a new pattern.
            if !entry.marks.is_gap
                && !self.ingest.copied().contains(scanned.source, scanned.placed.start)
                && self.analysis.lock().observe(scanned.stream, entry, effort, now_ms)
            {
                self.analysis.sharing_work.raise();
            }
            if self.stopping.is_set() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });

        if missed > 0 {
            self.analysis.lock().counts.skipped_lines += missed;
            if self
                .overrun_at
                .replace(monotonic())
                .is_none_or(|at| at + WARNING_PAUSE < monotonic())
            {
                log::warn!(
                    "logs arrive faster than they can be analysed: {missed} lines are stored but missing from the log \
                     statistics; see strobe_broker_log_analysis_skipped_lines_total"
                );
            }
        }
        self.follower.cursor.sequence - before
    }

    /// `read_ms` is when the last pass began.
    fn tidy(&self, read_ms: i64) {
        self.ingest.copied().expire(read_ms.saturating_mul(1_000_000));
        let deletions = deletions_of(&self.store);
        let mut state = self.analysis.lock();
        state.apply_deletions(deletions);
        state.expire(read_ms);
    }
}

const IDLE_WAIT: Duration = Duration::from_millis(200);
/// The tail holds 16 MiB, which a storm can fill within [`IDLE_WAIT`].
const BUSY_WAIT: Duration = Duration::from_millis(10);
const BUSY_LINES: u64 = 500;
const TIDY_INTERVAL: Duration = Duration::from_secs(2);
/// For how long after an overrun the routine lines are only counted.
const OVERRUN_MEMORY: Duration = Duration::from_secs(10);
const WARNING_PAUSE: Duration = Duration::from_secs(600);
