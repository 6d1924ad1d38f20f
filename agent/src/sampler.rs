//! The tick: reads the host once and hands out a row for each section that is due.
//!
//! ```text
//! files ─pread─▶ one buffer ─parse─▶ each source's column values ─gather─▶ rows ─score─▶ sink
//! ```
//!
//! The [`CATALOG`] says what there is to read. `every_tick` runs the collectors without an interval,
//! `slow` schedules the others, and `blocking` deals with those that may hang.
//!
//! [`Sampler::tick`] allocates nothing while the sets of cores, disks, links and mounts stay as
//! they are (a test with a counting allocator holds this). A source that cannot be read gives
//! columns without values and `node_scrape_collector_success` 0, never a zero. A set that changes
//! changes its section, and no other. A section of more than [`strobe_wire::limits::SECTION_COLUMNS_MAX`]
//! columns is cut into `name`, `name.1`, …, as `layout` decides. Columns beyond those of `PARTS_MAX` full
//! parts are left out and counted in `strobe_sampler_columns_refused`.

mod blocking;
mod config;
mod every_tick;
mod file_list;
mod governor;
mod interval_collector;
mod layout;
mod row;
mod scores;
mod section;
mod slow;
mod status;

use crate::collectors::common::{NameFilters, column};
use crate::family_notes::FamilyNotes;
use crate::kernel::open_file::ReadBuffer;
use crate::schemas::SchemaTableState;
use blocking::ReadingRequest;
use every_tick::TickCollectors;
use scores::ScoringPass;
use section::SampledSection;
use slow::SlowCollectors;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::schema::ColumnKind;

pub use crate::collectors::CATALOG;
pub use crate::collectors::common::Collector;
pub use crate::kernel::uname::Uname;
pub use config::{CollectorChoice, SamplerConfig, collector};
pub(crate) use file_list::{FileDescription, describe_files};
pub use row::{SectionRow, TickTime};
pub use scores::ScoringMode;

/// Reads the host: runs the enabled collectors when they are due, and hands out their rows.
#[derive(Debug)]
pub struct Sampler {
    clock: fn() -> u64,
    table: Arc<SchemaTableState>,
    buffer: ReadBuffer,
    every_tick: TickCollectors,
    slow: SlowCollectors,
    scoring: ScoringMode,
    /// The section that holds the anomaly rate of each tick.
    edge: SampledSection,
    rebuilds: u64,
    /// The number of refused columns above which the log warns again.
    refused_warning_above: u64,
    notes: FamilyNotes,
}

impl Sampler {
    /// Prepares the collectors that `config` enables. `clock` is a monotonic clock in ns, by which their cost
    /// is measured.
    #[must_use]
    pub fn new(config: &SamplerConfig, clock: fn() -> u64, table: Arc<SchemaTableState>) -> Self {
        Self::with_filters(config, NameFilters::default(), clock, None, table)
    }

    pub(crate) fn with_filters(
        config: &SamplerConfig,
        filters: NameFilters,
        clock: fn() -> u64,
        cpu_clock: Option<fn() -> u64>,
        table: Arc<SchemaTableState>,
    ) -> Self {
        let (roots, choice) = (config.roots(filters), &config.choice);
        Self {
            clock,
            buffer: ReadBuffer::new(),
            notes: roots.notes.clone(),
            every_tick: TickCollectors::new(roots.clone(), choice),
            slow: SlowCollectors::new(roots, choice, clock, cpu_clock, Arc::clone(&table)),
            table,
            scoring: choice.scoring,
            edge: SampledSection::new("edge", ScoringMode::Off),
            rebuilds: 0,
            refused_warning_above: 0,
        }
    }

    /// Reads everything that is due and hands each section's row to `sink`.
    pub fn tick(&mut self, now: TickTime, mut sink: impl FnMut(SectionRow<'_>)) {
        // The clock is read between the files only in the ticks that report what they cost.
        let is_timed = self.slow.is_status_due(now.boottime_ns);
        self.every_tick.read(now, &mut self.buffer, self.clock, is_timed);
        self.count_refused();

        let mut pass = ScoringPass::new(now);
        self.rebuilds += self.every_tick.rebuild_changed(&self.table);
        self.every_tick.emit(&mut pass, &mut sink);
        self.slow.tick(&mut pass, &mut self.buffer, self.every_tick.statuses(), &mut sink);

        // The rate is known only once every other row has been scored.
        self.emit_anomaly_rate(&pass, &mut sink);
    }

    /// Starts the readings that run on other threads and waits for them, for callers that sample only once.
    /// The next [`Self::tick`] with the same `now` has their values.
    pub fn settle(&mut self, now: TickTime, timeout: Duration) {
        self.slow.blocking.settle(now.boottime_ns, ReadingRequest::All, timeout);
        self.every_tick.settle(now.boottime_ns, &mut self.buffer, timeout);
    }

    /// Makes each tick wait this long for the readings that it starts on other threads, so that their rows do not
    /// come a tick later.
    pub(crate) fn wait_in_ticks(&mut self, timeout: Duration) {
        self.slow.blocking.tick_wait = timeout;
    }

    /// Makes every tick from now on emit the rows of all collectors, as a scrape needs. Those that are not due
    /// repeat their last row.
    pub fn emit_all_rows(&mut self) {
        self.slow.emits_all_rows = true;
    }

    /// Ends the series of each section that `next`, which replaces this sampler, does not have, by handing a
    /// last row without values to `sink`.
    pub(crate) fn end_for(&mut self, next: &Self, mut sink: impl FnMut(SectionRow<'_>)) {
        let names = next.section_names();
        let all = self.every_tick.sections().chain(self.slow.sections()).chain([&mut self.edge]);

        for section in all.filter(|section| !names.contains(section.name)) {
            section.end(&mut sink);
        }
    }

    /// Counts how often something was new: a set of columns, a list of mounts, a thread. Only ticks that
    /// raise this count allocate.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.rebuilds + self.every_tick.changes() + self.slow.changes()
    }

    /// Returns each collector's name and the ns it has cost so far. Those that are read every tick count only
    /// the ticks that reported their cost.
    pub(crate) fn costs_ns(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let statuses = self.every_tick.statuses().iter().copied().chain(self.slow.statuses());
        statuses.map(|status| (status.name, status.spent_ns))
    }

    /// Returns each section or collector that had no room for some columns at its last reading, and their number.
    pub fn refused(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.every_tick.refused().chain(self.slow.refused()).filter(|(_, columns)| 0 < *columns)
    }

    /// Returns the names of the collectors whose reading is overdue.
    pub(crate) fn stuck(&self) -> impl Iterator<Item = &'static str> {
        let stuck = self.slow.statuses().filter(|status| status.stuck_seconds().is_some());
        stuck.map(|status| status.name)
    }

    /// Returns the `# HELP` and `# TYPE` lines of the text files.
    pub(crate) fn family_notes(&self) -> FamilyNotes {
        self.notes.clone()
    }

    /// Returns what the kernel calls itself and the host.
    pub(crate) fn uname(&self) -> &Uname {
        self.every_tick.uname()
    }

    fn section_names(&self) -> HashSet<&'static str> {
        let edge = (self.scoring != ScoringMode::Off).then_some(self.edge.name);
        self.every_tick.section_names().chain(self.slow.section_names()).chain(edge).collect()
    }

    fn count_refused(&mut self) {
        let every_tick: u64 = self.every_tick.refused().map(|(_, columns)| columns).sum();
        let refused = every_tick + self.slow.refused_count;
        if self.refused_warning_above < refused {
            // Warning again only when the number has doubled keeps the log short.
            self.refused_warning_above = refused.saturating_mul(2);
            for (name, columns) in self.refused() {
                log::warn!(
                    "{name}: series budget exceeded; dropping {columns} series (docs/reference/collectors.md)"
                );
            }
        }

        self.every_tick.put_totals(refused);
    }

    fn emit_anomaly_rate(&mut self, pass: &ScoringPass, sink: &mut impl FnMut(SectionRow<'_>)) {
        if self.scoring == ScoringMode::Off {
            return;
        }

        if self.edge.changed {
            let rate = column("strobe_agent_anomaly_rate", &[], ColumnKind::Gauge { scale: 4 });
            self.edge.rebuild(&[vec![rate]], &self.table);
            self.rebuilds += 1;
        }

        // The rate's own row must not count towards the rate, so it gets a separate pass.
        let rate = pass.rate();
        self.edge.emit(|_, _| rate, &mut ScoringPass::new(pass.now), sink);
    }
}

#[cfg(all(test, not(feature = "small")))]
mod hardware_tests;
#[cfg(test)]
mod kernel_tests;
#[cfg(test)]
mod tests;
