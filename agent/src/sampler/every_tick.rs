//! The collectors that are read at every tick: the sampler's hot path.
//!
//! A tick calls [`TickCollectors::read`], [`TickCollectors::put_totals`], [`TickCollectors::rebuild_changed`]
//! and [`TickCollectors::emit`], in this order.

use super::config::CollectorChoice;
use super::row::{SectionRow, TickTime};
use super::scores::{ScoringMode, ScoringPass};
use super::section::SampledSection;
use super::status::CollectorStatus;
use crate::collectors::CATALOG;
use crate::collectors::common::{
    CollectorSource, ColumnValues, FileRoots, GAUGE, HOST_SECTION, ListedFile, PollContext,
    PolledSource, VanishPolicy, column,
};
use crate::collectors::in_read_order;
#[cfg(not(feature = "small"))]
use crate::collectors::netdev::link_stats::LinkStats;
use crate::kernel::open_file::{OpenFile, ReadBuffer};
use crate::kernel::uname::{KernelName, Uname};
use crate::schemas::SchemaTableState;
use std::ops::Range;
use std::time::Duration;
use strobe_wire::schema::Column;

/// The files, values and sections of all collectors that are read at every tick.
#[derive(Debug)]
pub(super) struct TickCollectors {
    roots: FileRoots,
    files: Vec<TickFile>,
    /// In the order of their columns. The last holds the sampler's totals.
    sources: Vec<TickSource>,
    sections: Vec<SampledSection>,
    /// One for each collector, in the order of the catalog.
    statuses: Vec<CollectorStatus>,
    kernel_name: KernelName,
    mounts_hung: u64,
}

/// An open file and the sources that parse it.
#[derive(Debug)]
struct TickFile {
    path: &'static str,
    file: OpenFile,
    sources: Range<usize>,
    #[cfg(not(feature = "small"))]
    link_stats: Option<LinkStats>,
}

/// Fills some columns of a section.
#[derive(Debug)]
struct TickSource {
    origin: ValueOrigin,
    values: ColumnValues,
    section_index: usize,
    /// Past the end for the sampler's totals, which belong to no collector.
    status_index: usize,
}

#[derive(Debug)]
enum ValueOrigin {
    File(&'static ListedFile),
    Polled(Box<dyn PolledSource>),
    SamplerTotals,
}

/// Measures steps that follow each other, with one look at the clock for each.
struct LapTimer {
    clock: fn() -> u64,
    last_ns: u64,
}

impl TickCollectors {
    pub(super) fn new(roots: FileRoots, choice: &CollectorChoice) -> Self {
        let mut this = Self {
            files: Vec::new(),
            sources: Vec::new(),
            sections: Vec::new(),
            statuses: Vec::new(),
            kernel_name: KernelName::new(&roots.procfs),
            mounts_hung: 0,
            roots,
        };
        for collector in CATALOG.iter().filter(|collector| choice.is_read_every_tick(collector)) {
            this.statuses.push(CollectorStatus::new(collector.name, true));
        }

        // Disabled collectors get their sections too, which stay empty, so that the order of the rows does not
        // depend on the configuration.
        for collector in in_read_order() {
            let status_index =
                this.statuses.iter().position(|status| status.name == collector.name);

            for listed in collector.listed_files() {
                let section_index = this.section_index(listed.tick_section, choice.scoring);
                if let Some(status_index) = status_index {
                    this.add_file(listed);
                    this.add_source(ValueOrigin::File(listed), section_index, status_index);
                }
            }

            if let CollectorSource::Polled(start) = collector.source {
                let section_index = this.section_index(collector.section, choice.scoring);
                if let Some(status_index) = status_index {
                    let origin = ValueOrigin::Polled(start(&this.roots));
                    this.add_source(origin, section_index, status_index);
                }
            }
        }

        let host_index = this.section_index(HOST_SECTION, choice.scoring);
        this.add_source(ValueOrigin::SamplerTotals, host_index, usize::MAX);
        this
    }

    /// Reads every source once. Unless `is_timed`, each collector keeps the cost that was measured last.
    pub(super) fn read(
        &mut self,
        now: TickTime,
        buffer: &mut ReadBuffer,
        clock: fn() -> u64,
        is_timed: bool,
    ) {
        for status in &mut self.statuses {
            status.succeeded = true;
            if is_timed {
                status.cost_ns = 0;
            }
        }

        // A clock that stands still adds nothing to the costs.
        let cost_clock = if is_timed { clock } else { || 0 };
        for index in 0..self.files.len() {
            let mut timer = LapTimer::start(cost_clock);
            #[cfg(not(feature = "small"))]
            if self.read_link_stats(index, now.boottime_ns, &mut timer).is_some() {
                continue;
            }

            self.read_file(index, buffer, &mut timer);
            #[cfg(not(feature = "small"))]
            self.consider_link_stats(index, now.boottime_ns, buffer, clock);
        }

        self.poll(now, buffer, &mut LapTimer::start(cost_clock));
    }

    /// Sets the columns in which the sampler reports on itself.
    pub(super) fn put_totals(&mut self, columns_refused: u64) {
        let Some(source) = self.sources.last_mut() else { return };
        let changed = source.values.fill_single(&[Some(columns_refused), Some(self.mounts_hung)]);
        source.mark_section(&mut self.sections, changed);
    }

    /// Gives new schemas to the sections whose set of columns has changed. Returns how many those were.
    pub(super) fn rebuild_changed(&mut self, table: &SchemaTableState) -> u64 {
        let mut rebuilds = 0;
        for (index, section) in self.sections.iter_mut().enumerate() {
            if !section.changed {
                continue;
            }

            // A section finds its values by the index of their source, so those of other sections keep their
            // places, without columns.
            let mut members = Vec::new();
            for source in &self.sources {
                members.push(if source.section_index == index {
                    source.columns(&self.roots, &self.kernel_name.uname)
                } else {
                    Vec::new()
                });
            }
            section.rebuild(&members, table);
            rebuilds += 1;
        }
        rebuilds
    }

    /// Scores the rows of this tick and hands them to `sink`, even those without any value.
    pub(super) fn emit(&mut self, pass: &mut ScoringPass, sink: &mut impl FnMut(SectionRow<'_>)) {
        for section in self.sections.iter_mut().filter(|section| section.due) {
            section.emit_ended(sink);
            for part in &mut section.parts {
                part.sample(|source, column| self.sources.get(source)?.values.value(column), pass);
                sink(part.row());
            }
        }
    }

    pub(super) fn settle(&mut self, now_ns: u64, buffer: &mut ReadBuffer, timeout: Duration) {
        for source in &mut self.sources {
            if let ValueOrigin::Polled(polled) = &mut source.origin {
                polled.settle(now_ns, buffer, timeout);
            }
        }
    }

    /// Sums [`PolledSource::changes`].
    pub(super) fn changes(&self) -> u64 {
        let changes = |source: &TickSource| match &source.origin {
            ValueOrigin::Polled(polled) => polled.changes(),
            ValueOrigin::File(_) | ValueOrigin::SamplerTotals => 0,
        };
        self.sources.iter().map(changes).sum()
    }

    /// Returns how many columns were left out, by section and by collector.
    pub(super) fn refused(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let sections = self.sections.iter().map(|section| (section.name, section.refused));
        sections.chain(self.sources.iter().map(|source| {
            let name = self.statuses.get(source.status_index).map_or("", |status| status.name);
            (name, source.values.refused())
        }))
    }

    pub(super) fn statuses(&self) -> &[CollectorStatus] {
        &self.statuses
    }

    pub(super) fn uname(&self) -> &Uname {
        &self.kernel_name.uname
    }

    pub(super) fn sections(&mut self) -> impl Iterator<Item = &mut SampledSection> {
        self.sections.iter_mut()
    }

    /// Returns the name of each source's section.
    pub(super) fn section_names(&self) -> impl Iterator<Item = &'static str> {
        self.sources.iter().filter_map(|source| Some(self.sections.get(source.section_index)?.name))
    }

    /// Finds the section of this name, or adds it.
    fn section_index(&mut self, name: &'static str, scoring: ScoringMode) -> usize {
        self.sections.iter().position(|section| section.name == name).unwrap_or_else(|| {
            self.sections.push(SampledSection::new(name, scoring));
            self.sections.len() - 1
        })
    }

    /// Adds the file of the source that is added next.
    fn add_file(&mut self, listed: &ListedFile) {
        // Collectors that follow each other share one reading of a file, as `stat` and `cpu` do.
        let next = self.sources.len();
        if let Some(last) = self.files.last_mut().filter(|last| last.path == listed.path) {
            last.sources.end = next + 1;
            return;
        }

        let file = match listed.open {
            Some(open) => open(&self.roots),
            None => OpenFile::new(self.roots.procfs.join(listed.path), listed.shape),
        };
        self.files.push(TickFile {
            path: listed.path,
            file,
            sources: next..next + 1,
            #[cfg(not(feature = "small"))]
            link_stats: listed.has_link_stats.then(LinkStats::default),
        });
    }

    fn add_source(&mut self, origin: ValueOrigin, section_index: usize, status_index: usize) {
        // A missing line of a host-wide file is a missing value; elsewhere it is a device that has gone.
        let vanish = match self.sections.get(section_index) {
            Some(section) if section.name == HOST_SECTION => VanishPolicy::KeepColumns,
            _ => VanishPolicy::RemoveColumns,
        };
        let values = ColumnValues::new(vanish);
        #[cfg(feature = "inputs")]
        let values = match origin {
            ValueOrigin::File(listed) => values.filtered(listed.filter.map(|it| it(&self.roots))),
            ValueOrigin::Polled(_) | ValueOrigin::SamplerTotals => values,
        };
        self.sources.push(TickSource { origin, values, section_index, status_index });
    }

    fn read_file(&mut self, index: usize, buffer: &mut ReadBuffer, timer: &mut LapTimer) {
        let Some(TickFile { file, sources, .. }) = self.files.get_mut(index) else { return };
        let was_read = file.read(buffer).is_some();

        for source in self.sources.get_mut(sources.clone()).unwrap_or(&mut []) {
            let ValueOrigin::File(listed) = source.origin else { continue };

            if let Some(bytes) = file.last(buffer).filter(|_| was_read) {
                let mut changed = listed.format.fill(bytes, &mut source.values);

                // The start of a file may be enough. If something is missing from it, the whole is read.
                if source.values.has_all() {
                    file.limit_to(source.values.wanted_bytes);
                } else if let Some(whole) = file.read_whole(buffer) {
                    changed |= listed.format.fill(whole, &mut source.values);
                }
                source.mark_section(&mut self.sections, changed);
            } else {
                // An unreadable file keeps its columns and loses only their values.
                source.values.begin();
            }

            // The read itself is charged to the first of the collectors that share the file.
            source.charge(&mut self.statuses, timer, source.values.has_any() || !listed.is_needed);
        }
    }

    /// Takes a file's values from netlink instead. Returns `None` if the file itself has to be read.
    #[cfg(not(feature = "small"))]
    fn read_link_stats(&mut self, index: usize, now_ns: u64, timer: &mut LapTimer) -> Option<()> {
        let file = self.files.get_mut(index)?;
        let links = file.link_stats.as_mut().filter(|links| links.is_chosen())?;
        if !links.read(now_ns) {
            return None;
        }

        let source = self.sources.get_mut(file.sources.start)?;
        let changed = source.values.fill(|out| links.put(out));
        source.mark_section(&mut self.sections, changed);
        source.charge(&mut self.statuses, timer, true);
        Some(())
    }

    /// After a file was read, finds out whether netlink should replace it, if that question is due.
    #[cfg(not(feature = "small"))]
    fn consider_link_stats(
        &mut self,
        index: usize,
        now_ns: u64,
        buffer: &mut ReadBuffer,
        clock: fn() -> u64,
    ) {
        if let Some(TickFile { file, sources, link_stats: Some(links), .. }) =
            self.files.get_mut(index)
            && let Some(source) = self.sources.get(sources.start)
            && let ValueOrigin::File(listed) = source.origin
            && links.is_due(source.values.entries().len() + source.values.excluded, now_ns)
        {
            links.compare_with_text(now_ns, clock, |out| {
                if let Some(bytes) = file.read(buffer) {
                    listed.format.parse(bytes, out);
                }
            });
        }
    }

    fn poll(&mut self, now: TickTime, buffer: &mut ReadBuffer, timer: &mut LapTimer) {
        // The sampler's callers ask for the host's name even when the `uname` collector is off.
        let TickTime { wall_ns, boottime_ns } = now;
        let is_renamed = self.kernel_name.refresh(boottime_ns, buffer);
        let mut context = PollContext { wall_ns, boottime_ns, is_renamed, buffer };

        self.mounts_hung = 0;
        for source in &mut self.sources {
            let ValueOrigin::Polled(polled) = &mut source.origin else { continue };
            let outcome = polled.poll(&mut context, &mut source.values);

            if let Some(section) = self.sections.get_mut(source.section_index) {
                section.changed |= outcome.columns_changed;
                section.due = outcome.has_row;
            }
            self.mounts_hung += outcome.mounts_hung;
            source.charge(&mut self.statuses, timer, outcome.succeeded);
        }
    }
}

impl TickSource {
    fn mark_section(&self, sections: &mut [SampledSection], columns_changed: bool) {
        if let Some(section) = sections.get_mut(self.section_index) {
            section.changed |= columns_changed;
        }
    }

    /// Charges the time since the last lap to its collector, which fails if any of its sources does.
    fn charge(&self, statuses: &mut [CollectorStatus], timer: &mut LapTimer, succeeded: bool) {
        let Some(status) = statuses.get_mut(self.status_index) else { return };
        let lap_ns = timer.lap_ns();
        status.cost_ns += lap_ns;
        status.spent_ns += lap_ns;
        status.succeeded &= succeeded;
    }

    fn columns(&self, roots: &FileRoots, uname: &Uname) -> Vec<Column> {
        let mut columns = Vec::new();
        for entry in self.values.entries() {
            let named = match &self.origin {
                ValueOrigin::File(listed) => listed.format.columns(entry, ""),
                ValueOrigin::Polled(polled) => polled.columns(&entry.key, uname),
                ValueOrigin::SamplerTotals => vec![
                    column("strobe_sampler_columns_refused", &[], GAUGE),
                    column("strobe_sampler_mounts_hung", &[], GAUGE),
                ],
            };
            debug_assert_eq!(named.len(), entry.count);
            columns.extend(named);
        }

        if let ValueOrigin::File(listed) = self.origin {
            (listed.add_labels)(roots, &mut columns);
        }
        columns
    }
}

impl LapTimer {
    fn start(clock: fn() -> u64) -> Self {
        Self { clock, last_ns: clock() }
    }

    fn lap_ns(&mut self) -> u64 {
        let now_ns = (self.clock)();
        now_ns.saturating_sub(std::mem::replace(&mut self.last_ns, now_ns))
    }
}
