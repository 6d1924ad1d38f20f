//! Schedules the collectors that have an interval, and reports the status of all collectors.
//!
//! ```text
//! group (a section, an interval) ─ due? ─▶ read each member ─▶ one row for each part of the section
//! ```
//!
//! The members of a group are due together, so their rows have no gaps. Groups are staggered by a second each,
//! so that no tick pays for all of them.

use super::blocking::BlockingCollectors;
use super::config::CollectorChoice;
use super::interval_collector::{IntervalCollector, ROW_NS_MAX, SECOND_NS, SLACK_NS, next_due_ns};
use super::row::SectionRow;
use super::scores::{ScoringMode, ScoringPass};
use super::section::SampledSection;
use super::status::{CollectorStatus, build_info_column};
use crate::collectors::CATALOG;
use crate::collectors::common::{Collector, FileRoots};
use crate::kernel::open_file::ReadBuffer;
use crate::schemas::SchemaTableState;
use std::sync::Arc;

/// All enabled collectors that are not read at every tick.
#[derive(Debug)]
pub(super) struct SlowCollectors {
    roots: Arc<FileRoots>,
    clock: fn() -> u64,
    table: Arc<SchemaTableState>,
    groups: Vec<CollectorGroup>,
    pub(super) blocking: BlockingCollectors,
    /// Covers the collectors of every tick too.
    status_section: SampledSection,
    next_status_ns: u64,
    /// A bit for each collector of every tick that had failed in the last status row.
    failed: u32,
    rebuilds: u64,
    /// The sum of [`Self::refused`]. Most ticks read nothing here, and should not visit every collector for it.
    pub(super) refused_count: u64,
    /// Whether sections that are not due repeat their last row.
    pub(super) emits_all_rows: bool,
}

/// Collectors that share a section and an interval, and are read on the sampler's thread.
#[derive(Debug)]
struct CollectorGroup {
    section: SampledSection,
    interval_ns: u64,
    next_ns: u64,
    members: Vec<IntervalCollector>,
}

impl SlowCollectors {
    pub(super) fn new(
        roots: FileRoots,
        choice: &CollectorChoice,
        clock: fn() -> u64,
        cpu_clock: Option<fn() -> u64>,
        table: Arc<SchemaTableState>,
    ) -> Self {
        let mut this = Self {
            roots: Arc::new(roots),
            clock,
            table,
            groups: Vec::new(),
            blocking: BlockingCollectors::new(),
            status_section: SampledSection::new("collectors", ScoringMode::Off),
            next_status_ns: 0,
            failed: 0,
            rebuilds: 0,
            refused_count: 0,
            emits_all_rows: false,
        };

        for collector in CATALOG {
            let has_source = (collector.has_source)(&this.roots);
            if has_source && choice.is_enabled(collector) && !choice.is_read_every_tick(collector) {
                this.add(collector, choice, cpu_clock);
            }
        }
        this
    }

    fn add(
        &mut self,
        collector: &'static Collector,
        choice: &CollectorChoice,
        cpu_clock: Option<fn() -> u64>,
    ) {
        let interval_ms = choice.interval_ms(collector);
        let interval_ns = interval_ms.saturating_mul(1_000_000);
        let scoring = if collector.is_scored { choice.scoring } else { ScoringMode::Off };
        let member = IntervalCollector::new(collector, interval_ns, &self.roots, cpu_clock);

        if collector.may_hang {
            return self.blocking.add(member, scoring, Arc::clone(&self.roots), self.clock);
        }

        // With a configured interval it is no longer due together with the others of its section.
        let name =
            if interval_ms == collector.interval_ms { collector.section } else { collector.name };
        match self.groups.iter_mut().find(|group| group.section.name == name) {
            Some(group) => group.members.push(member),
            None => self.groups.push(CollectorGroup {
                section: SampledSection::new(name, scoring),
                interval_ns: interval_ns.min(ROW_NS_MAX),
                next_ns: 0,
                members: vec![member],
            }),
        }
    }

    /// Reads what is due and hands out its rows. `every_tick` is the status of the other collectors.
    pub(super) fn tick(
        &mut self,
        pass: &mut ScoringPass,
        buffer: &mut ReadBuffer,
        every_tick: &[CollectorStatus],
        sink: &mut impl FnMut(SectionRow<'_>),
    ) {
        let now_ns = pass.now.boottime_ns;
        let mut has_read = false;
        self.separate_throttled(now_ns);
        for (index, group) in self.groups.iter_mut().enumerate() {
            let is_due = group.is_due(now_ns);
            if is_due {
                group.schedule_next(index, now_ns);
            }
            if !is_due || group.members.iter().any(|member| member.is_waiting(now_ns)) {
                if self.emits_all_rows {
                    group.section.repeat(sink);
                }
                continue;
            }

            has_read = true;
            for member in &mut group.members {
                group.section.changed |= member.read(&self.roots, now_ns, self.clock, buffer);
            }

            if group.section.changed {
                let columns = group.members.iter().map(|member| member.columns(&self.roots));
                group.section.rebuild(&columns.collect::<Vec<_>>(), &self.table);
                self.rebuilds += 1;
            }

            let members = &group.members;
            let value = |member: usize, index: usize| members.get(member)?.found.value(index);
            group.section.emit(value, pass, sink);
        }

        has_read |= self.blocking.tick(&self.table, self.emits_all_rows, pass, sink);
        if has_read {
            self.refused_count = self.refused().map(|(_, columns)| columns).sum();
        }
        self.emit_statuses(pass, every_tick, sink);
    }

    /// Returns whether the regular status row is due in this tick.
    pub(super) fn is_status_due(&self, now_ns: u64) -> bool {
        self.emits_all_rows || self.next_status_ns <= now_ns.saturating_add(SLACK_NS)
    }

    pub(super) fn statuses(&self) -> impl Iterator<Item = CollectorStatus> {
        statuses(&self.groups, &self.blocking)
    }

    pub(super) fn sections(&mut self) -> impl Iterator<Item = &mut SampledSection> {
        let groups = self.groups.iter_mut().map(|group| &mut group.section);
        groups.chain(self.blocking.collectors.iter_mut().map(|collector| &mut collector.section))
    }

    pub(super) fn section_names(&self) -> impl Iterator<Item = &'static str> {
        let groups = self.groups.iter().map(|group| group.section.name);
        groups.chain(self.blocking.collectors.iter().map(|collector| collector.section.name))
    }

    /// Counts how often a section got new columns.
    pub(super) fn changes(&self) -> u64 {
        self.rebuilds + self.blocking.changes()
    }

    /// Columns left out because there were too many, by section and collector.
    pub(super) fn refused(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let sections = self.groups.iter().map(|group| &group.section);
        let sections =
            sections.chain(self.blocking.collectors.iter().map(|collector| &collector.section));
        let members = self.groups.iter().flat_map(|group| &group.members);
        let members = members.map(|member| (member.collector.name, member.found.refused()));
        let blocking = self
            .blocking
            .collectors
            .iter()
            .map(|collector| (collector.status.name, collector.refused));
        sections.map(|section| (section.name, section.refused)).chain(members).chain(blocking)
    }

    /// Gives each throttled collector a section of its own. In a shared row it would have to repeat old values,
    /// since a missing value ends its series.
    fn separate_throttled(&mut self, now_ns: u64) {
        let mut separated = Vec::new();
        for group in self.groups.iter_mut().filter(|it| it.members.len() > 1 && it.is_due(now_ns)) {
            let name = group.section.name;
            let must_leave =
                |it: &mut IntervalCollector| it.is_waiting(now_ns) && it.collector.name != name;
            for mut member in group.members.extract_if(.., must_leave) {
                // Its series end in the old section at this tick, and must continue in the new one.
                member.stop_waiting();
                separated.push(CollectorGroup {
                    section: SampledSection::new(member.collector.name, group.section.scoring),
                    interval_ns: group.interval_ns,
                    next_ns: group.next_ns,
                    members: vec![member],
                });
                group.section.changed = true;
                self.status_section.changed = true;
            }
        }
        self.groups.append(&mut separated);
    }

    /// Emits the status row once a minute, and at once when a collector of every tick or of another thread fails
    /// or recovers.
    fn emit_statuses(
        &mut self,
        pass: &mut ScoringPass,
        every_tick: &[CollectorStatus],
        sink: &mut impl FnMut(SectionRow<'_>),
    ) {
        let now_ns = pass.now.boottime_ns;
        let failed =
            every_tick.iter().fold(0, |bits, status| bits << 1 | u32::from(!status.succeeded));
        let has_new_status = std::mem::take(&mut self.blocking.has_new_status);
        if !self.is_status_due(now_ns) && failed == self.failed && !has_new_status {
            return;
        }
        self.failed = failed;
        self.next_status_ns = now_ns.saturating_add(ROW_NS_MAX);

        // A sampler's set of collectors is fixed, so this section is built again only if their order changes.
        let all = || every_tick.iter().copied().chain(statuses(&self.groups, &self.blocking));
        if self.status_section.changed {
            let columns = all().map(CollectorStatus::columns).chain([vec![build_info_column()]]);
            self.status_section.rebuild(&columns.collect::<Vec<_>>(), &self.table);
            self.rebuilds += 1;
        }

        // The member after the last collector is the build info, which is always 1.
        let value = |member, index| all().nth(member).map_or(Some(1), |status| status.value(index));
        self.status_section.emit(value, pass, sink);
    }
}

impl CollectorGroup {
    fn is_due(&self, now_ns: u64) -> bool {
        self.next_ns <= now_ns.saturating_add(SLACK_NS)
    }

    /// Sets when it is due again. `index` is its place among the groups.
    fn schedule_next(&mut self, index: usize, now_ns: u64) {
        // Only the first wait is shortened, which shifts the group against the others for good.
        let stagger = if self.next_ns == 0 { index } else { 0 };
        let stagger_ns = u64::try_from(stagger).unwrap_or(0).saturating_mul(SECOND_NS);
        let wait_ns = self.interval_ns - stagger_ns % self.interval_ns.max(1);
        self.next_ns = next_due_ns(self.next_ns, now_ns, wait_ns);
    }
}

fn statuses(
    groups: &[CollectorGroup],
    blocking: &BlockingCollectors,
) -> impl Iterator<Item = CollectorStatus> {
    let members = groups.iter().flat_map(|group| &group.members);
    members
        .map(IntervalCollector::status)
        .chain(blocking.collectors.iter().map(|collector| collector.status))
}
