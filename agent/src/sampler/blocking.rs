//! The collectors that may hang: when their readings go to the [`ReadPool`], and what becomes of the results.
//!
//! ```text
//! Idle ─ due ─▶ in flight ─ returned ─▶ has a reading ─ a tick emits its row ─▶ Idle
//!                   └ for DEADLINE_NS: stuck, which counts as failed, until it returns
//! ```
//!
//! Each has a section of its own, because its values come whenever its reading returns. They are not staggered, so
//! that one wake-up of one thread serves them all.

use super::interval_collector::{IntervalCollector, ROW_NS_MAX, SECOND_NS, SLACK_NS, next_due_ns};
use super::row::SectionRow;
use super::scores::{ScoringMode, ScoringPass};
use super::section::SampledSection;
use super::status::{CollectorStatus, ReadingProgress};
use crate::clock;
use crate::collectors::common::FileRoots;
use crate::kernel::open_file::ReadBuffer;
use crate::kernel::read_pool::{QueueEnd, ReadPool};
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use std::time::Duration;

/// All enabled collectors that may hang, and their threads.
#[derive(Debug)]
pub(super) struct BlockingCollectors {
    pub(super) collectors: Vec<BlockingCollector>,
    pool: ReadPool<BlockingJob>,
    /// Until then a tick has nothing to do here.
    idle_until_ns: u64,
    /// How long a tick waits for the readings that it requests. Those that take longer come with a later tick.
    pub(super) tick_wait: Duration,
    /// Whether one has failed or recovered since this was last reset.
    pub(super) has_new_status: bool,
    rebuilds: u64,
}

#[derive(Debug)]
pub(super) struct BlockingCollector {
    pub(super) section: SampledSection,
    /// A copy from the last reading that has returned.
    pub(super) status: CollectorStatus,
    /// How many columns had no room at that reading.
    pub(super) refused: u64,
    /// `None` while it is in flight.
    job: Option<Box<BlockingJob>>,
    /// Whether a reading has returned, and its row is still to be emitted.
    has_reading: bool,
    requested_ns: u64,
    interval_ns: u64,
    next_ns: u64,
}

/// The collector, and what it needs for a reading.
#[derive(Debug)]
struct BlockingJob {
    /// Its place in [`BlockingCollectors::collectors`].
    index: usize,
    collector: IntervalCollector,
    roots: Arc<FileRoots>,
    clock: fn() -> u64,
    now_ns: u64,
    has_new_columns: bool,
}

/// Which collectors are asked for a reading.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadingRequest {
    Due,
    All,
}

impl BlockingCollectors {
    pub(super) fn new() -> Self {
        Self {
            collectors: Vec::new(),
            pool: ReadPool::new(BlockingJob::read),
            idle_until_ns: 0,
            tick_wait: Duration::ZERO,
            has_new_status: false,
            rebuilds: 0,
        }
    }

    pub(super) fn add(
        &mut self,
        collector: IntervalCollector,
        scoring: ScoringMode,
        roots: Arc<FileRoots>,
        clock: fn() -> u64,
    ) {
        let mut section = SampledSection::new(collector.collector.name, scoring);
        section.is_numbered = collector.collector.is_numbered;

        // A numbered source that has nothing is never read, and that is a success.
        let progress =
            if section.is_numbered { ReadingProgress::Returned } else { ReadingProgress::Awaited };
        let status = CollectorStatus { progress, ..CollectorStatus::new(section.name, true) };

        let index = self.collectors.len();
        let interval_ns = collector.interval_ns.min(ROW_NS_MAX);
        let job = BlockingJob { index, collector, roots, clock, now_ns: 0, has_new_columns: false };
        self.collectors.push(BlockingCollector {
            section,
            status,
            refused: 0,
            job: Some(Box::new(job)),
            has_reading: false,
            requested_ns: 0,
            interval_ns,
            next_ns: 0,
        });
    }

    /// Emits the readings that have returned, and requests those that are due. If `repeats_rows`, the other
    /// collectors repeat their last row, unless a newer one is awaited. Returns whether a reading had returned.
    pub(super) fn tick(
        &mut self,
        table: &SchemaTableState,
        repeats_rows: bool,
        pass: &mut ScoringPass,
        sink: &mut impl FnMut(SectionRow<'_>),
    ) -> bool {
        let now_ns = pass.now.boottime_ns;
        if now_ns.saturating_add(SLACK_NS) < self.idle_until_ns && !repeats_rows {
            return false;
        }
        if !self.tick_wait.is_zero() {
            self.settle(now_ns, ReadingRequest::Due, self.tick_wait);
        }
        self.take_returned();

        let mut has_emitted = false;
        for collector in &mut self.collectors {
            let before = collector.status;
            if collector.has_reading {
                has_emitted = true;
                self.rebuilds += u64::from(collector.emit_reading(table, pass, sink));
            } else {
                collector.check_deadline(now_ns);
                // A scrape has no timestamps, so an old row would pass for the reading that it waited for.
                match (repeats_rows, collector.job.is_some()) {
                    (true, true) => collector.section.repeat(sink),
                    (true, false) => collector.status.succeeded = false,
                    (false, _) => {}
                }
            }
            self.has_new_status |= collector.status.differs_in_outcome(before);
        }

        self.request(now_ns, ReadingRequest::Due);
        self.idle_until_ns = match self.pool.has_jobs() {
            true => 0,
            false => self.collectors.iter().map(|idle| idle.next_ns).min().unwrap_or(u64::MAX),
        };
        has_emitted
    }

    /// Requests readings, and waits for them. One that was in flight before is not waited for again.
    pub(super) fn settle(&mut self, now_ns: u64, request: ReadingRequest, timeout: Duration) {
        self.idle_until_ns = 0;
        self.take_returned();
        if request == ReadingRequest::All {
            self.collectors.iter_mut().for_each(|it| it.drop_old_reading(now_ns));
        }
        let count = self.request(now_ns, request);
        if count == 0 || self.pool.wait_for(count, |job| job.now_ns == now_ns, timeout) {
            return;
        }

        // The caller's `now_ns` does not include the time that has just passed.
        self.take_returned();
        let later_ns = now_ns.saturating_add_signed(clock::ns(timeout));
        self.collectors.iter_mut().for_each(|collector| collector.check_deadline(later_ns));
        self.has_new_status = true;
    }

    /// Counts how often a section got new columns, or a thread was started.
    pub(super) fn changes(&self) -> u64 {
        self.rebuilds + self.pool.threads_started()
    }

    /// Returns how many readings it has requested.
    fn request(&mut self, now_ns: u64, request: ReadingRequest) -> usize {
        let mut count = 0;
        for collector in &mut self.collectors {
            let is_due = collector.next_ns <= now_ns.saturating_add(SLACK_NS);
            if (is_due || request == ReadingRequest::All)
                && let Some(job) = collector.begin_reading(now_ns)
            {
                let is_slow = SLOW_READING_NS < collector.status.cost_ns;
                self.pool.submit(job, if is_slow { QueueEnd::Back } else { QueueEnd::Front });
                count += 1;
            }
        }

        if self.pool.has_jobs() {
            self.pool.dispatch();
        }
        count
    }

    fn take_returned(&mut self) {
        while let Some(job) = self.pool.take() {
            let collector = &mut self.collectors[job.index];
            collector.job = Some(job);
            collector.has_reading = true;
        }
    }
}

impl BlockingCollector {
    /// Returns its job, unless that is in flight, holds a reading, or has nothing to do.
    fn begin_reading(&mut self, now_ns: u64) -> Option<Box<BlockingJob>> {
        let job = self.job.as_mut().filter(|_| !self.has_reading)?;
        self.next_ns = next_due_ns(self.next_ns, now_ns, self.interval_ns);
        if job.collector.is_waiting(now_ns) || job.collector.is_absent(now_ns) {
            return None;
        }

        // Asking here saves a host without containers the wake-up of a thread.
        #[cfg(not(feature = "small"))]
        if self.section.is_numbered
            && self.section.parts.is_empty()
            && !job.collector.has_any_numbered(&job.roots, now_ns)
        {
            return None;
        }

        job.now_ns = now_ns;
        self.requested_ns = now_ns;
        self.job.take()
    }

    /// Has a reading that came too late for an earlier caller taken again.
    fn drop_old_reading(&mut self, now_ns: u64) {
        if self.job.as_ref().is_some_and(|job| !job.collector.is_waiting(now_ns)) {
            self.has_reading = false;
        }
    }

    fn check_deadline(&mut self, now_ns: u64) {
        let waited_ns = now_ns.saturating_sub(self.requested_ns);
        if self.job.is_some() || waited_ns < DEADLINE_NS {
            return;
        }

        if self.status.stuck_seconds().is_none() {
            let name = self.section.name;
            log::warn!("{name}: a read is stuck; this collector has no samples until it returns");
        }
        self.status.succeeded = false;
        self.status.progress = ReadingProgress::Stuck { seconds: waited_ns / SECOND_NS };
    }

    /// Returns whether the set of columns has changed.
    fn emit_reading(
        &mut self,
        table: &SchemaTableState,
        pass: &mut ScoringPass,
        sink: &mut impl FnMut(SectionRow<'_>),
    ) -> bool {
        self.has_reading = false;
        let Some(job) = &mut self.job else { return false };
        let has_new_columns = std::mem::take(&mut job.has_new_columns);
        let collector = &job.collector;

        match &collector.found.numbered {
            #[cfg(not(feature = "small"))]
            Some(source) => {
                if has_new_columns {
                    self.section.rebuild_numbered(&**source, table);
                }
                self.section.emit(|member, index| source.value(member, index), pass, sink);
            }
            _ => {
                if has_new_columns {
                    self.section.rebuild(&[collector.columns(&job.roots)], table);
                }
                self.section.emit(|_, index| collector.found.value(index), pass, sink);
            }
        }

        if let Some(seconds) = self.status.stuck_seconds() {
            log::info!("{}: the stuck read has returned after {seconds} s", self.section.name);
        }
        let progress = match self.status.progress {
            ReadingProgress::Stuck { .. } | ReadingProgress::Recovered => {
                ReadingProgress::Recovered
            }
            _ => ReadingProgress::Returned,
        };
        self.status = CollectorStatus { progress, ..collector.status() };
        self.refused = collector.found.refused();
        has_new_columns
    }
}

impl BlockingJob {
    fn read(&mut self, buffer: &mut ReadBuffer) {
        self.has_new_columns |= self.collector.read(&self.roots, self.now_ns, self.clock, buffer);
    }
}

/// The same as for statfs(2) on a mount.
const DEADLINE_NS: u64 = 5 * SECOND_NS;
/// All quick readings together take less than the shortest tick.
const SLOW_READING_NS: u64 = 4_000_000;
