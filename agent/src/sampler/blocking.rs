//! The sampler's side of a collector that may hang: when it asks the [`CollectorWorker`] for a reading, and what
//! it does with the result. An overdue reading counts as failed, and gives no rows until it returns.

use super::interval_collector::{ABSENT_NS, IntervalCollector, SLACK_NS};
use super::row::SectionRow;
use super::scores::{ScoringMode, ScoringPass};
use super::section::SampledSection;
use super::status::CollectorStatus;
use super::worker::{CollectorWorker, ReadingStatus};
use crate::collectors::common::{Collector, FileRoots};
use crate::schemas::SchemaTableState;
use std::path::PathBuf;
use std::time::Duration;

/// A collector with a thread and a section of its own.
#[derive(Debug)]
pub(super) struct BlockingCollector {
    pub(super) section: SampledSection,
    /// A copy from the last finished reading: the collector itself is locked while one runs.
    pub(super) status: CollectorStatus,
    /// How many columns had no room at that reading.
    pub(super) refused: u64,
    /// Whether every request yields a row, as a scrape of the agent needs.
    pub(super) repeats_rows: bool,
    worker: CollectorWorker,
    /// There is nothing to read while this is empty or missing.
    directory: PathBuf,
    /// How long it waits before it looks into an empty directory again.
    absent_ns: u64,
    interval_ns: u64,
    next_ns: u64,
}

impl BlockingCollector {
    pub(super) fn new(
        inner: IntervalCollector,
        directory: PathBuf,
        scoring: ScoringMode,
        roots: &FileRoots,
        clock: fn() -> u64,
    ) -> Self {
        let Collector { name, absence, is_numbered, .. } = *inner.collector;
        let mut section = SampledSection::new(name, scoring);
        section.is_numbered = is_numbered;
        Self {
            section,
            // On a host without its devices it is never read, and this status stays.
            status: CollectorStatus::new(name, absence.is_fine(roots)),
            refused: 0,
            repeats_rows: false,
            // Devices seldom appear, but whoever writes a text file or starts a container expects to see it soon.
            absent_ns: if name == "textfile" || is_numbered {
                inner.interval_ns.min(ABSENT_NS)
            } else {
                ABSENT_NS
            },
            directory,
            interval_ns: inner.interval_ns,
            next_ns: 0,
            worker: CollectorWorker::new(inner, roots.clone(), clock),
        }
    }

    /// Emits the reading that is done, and requests one if it is due. Returns whether the set of columns has
    /// changed.
    pub(super) fn tick(
        &mut self,
        roots: &FileRoots,
        table: &SchemaTableState,
        pass: &mut ScoringPass,
        sink: &mut impl FnMut(SectionRow<'_>),
    ) -> bool {
        let now_ns = pass.now.boottime_ns;
        let changed = match self.worker.status(now_ns) {
            ReadingStatus::Done => self.emit_reading(roots, table, pass, sink),
            ReadingStatus::Idle => false,
            ReadingStatus::Busy => return false,
            ReadingStatus::Hung => {
                self.status.succeeded = false;
                return false;
            }
        };
        if self.next_ns <= now_ns.saturating_add(SLACK_NS) {
            self.request(now_ns);
        }
        changed
    }

    /// Requests a reading, due or not, and waits for it.
    pub(super) fn settle(&mut self, now_ns: u64, timeout: Duration) {
        self.request(now_ns);
        self.worker.wait(timeout);
    }

    /// Returns whether its last row is good and no newer one is waiting.
    pub(super) fn can_repeat_row(&self, now_ns: u64) -> bool {
        self.status.succeeded && !self.is_done(now_ns)
    }

    pub(super) fn is_done(&self, now_ns: u64) -> bool {
        self.worker.status(now_ns) == ReadingStatus::Done
    }

    fn request(&mut self, now_ns: u64) {
        if !self.worker.is_started() && !self.has_any(now_ns) {
            self.next_ns = now_ns.saturating_add(self.absent_ns);
            return;
        }

        self.next_ns = now_ns.saturating_add(self.interval_ns);
        self.worker.request(now_ns);
    }

    /// Returns whether there is anything that needs a thread.
    #[cfg_attr(feature = "small", expect(unused_variables, reason = "no source is numbered there"))]
    fn has_any(&self, now_ns: u64) -> bool {
        #[cfg(not(feature = "small"))]
        if self.section.is_numbered {
            return self.worker.has_any_numbered(now_ns);
        }

        // A class without a device has an empty directory.
        std::fs::read_dir(&self.directory).is_ok_and(|mut names| names.next().is_some())
    }

    fn emit_reading(
        &mut self,
        roots: &FileRoots,
        table: &SchemaTableState,
        pass: &mut ScoringPass,
        sink: &mut impl FnMut(SectionRow<'_>),
    ) -> bool {
        let Some(mut job) = self.worker.take() else { return false };
        if job.was_skipped && !self.repeats_rows {
            return false;
        }

        let changed = std::mem::take(&mut job.changed);
        let collector = &job.collector;

        match &collector.found.numbered {
            #[cfg(not(feature = "small"))]
            Some(source) => {
                if changed {
                    self.section.rebuild_numbered(&**source, table);
                }
                self.section.emit(|member, index| source.value(member, index), pass, sink);
            }
            _ => {
                if changed {
                    self.section.rebuild(&[collector.columns(roots)], table);
                }
                self.section.emit(|_, index| collector.found.value(index), pass, sink);
            }
        }

        self.status = collector.status();
        self.refused = collector.found.refused();
        changed
    }
}
