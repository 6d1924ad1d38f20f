//! The model's lines, and runs made of them.
//!
//! The lines of one record share their time and their word. So what a filter, a deletion or retention does to a line
//! does not depend on how lines are grouped into entries.

use super::World;
use crate::config::{HOUR_NS, MINUTE_NS, SECOND_NS};
use std::ops::Range;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit};

#[derive(Clone, Debug)]
pub(super) struct ModelLine {
    pub(super) text: String,
    pub(super) time_ns: i64,
    pub(super) service: &'static str,
    /// `None` for a pushed line, whose source and positions the store chooses.
    pub(super) source: Option<usize>,
    pub(super) positions: Range<u64>,
    pub(super) continues_record: bool,
    pub(super) is_committed: bool,
    pub(super) is_deleted: bool,
    /// It was in a commit that failed, and may come back from the WAL after a restart.
    pub(super) has_failed: bool,
    /// A deletion has selected that copy.
    pub(super) is_failed_copy_deleted: bool,
}

impl World {
    /// Makes a record of one or more lines.
    pub(super) fn write_record(&mut self, source: Option<usize>, service: &'static str) {
        let time_ns = match self.random.index(10) {
            0 => self.now_ns - self.random.below(20_000) * SECOND_NS,
            1..=3 => self.now_ns / HOUR_NS * HOUR_NS,
            4 => self.now_ns + MINUTE_NS,
            _ => self.now_ns - self.random.below(5) * SECOND_NS,
        };
        let word = WORDS[self.random.index(WORDS.len())];
        let is_file = source.is_some_and(|source| unit(source) == PositionUnit::Bytes);
        for line in 0..if is_file { 1 + self.random.index(3) } else { 1 } {
            let number = self.lines.len();
            let text = format!("{number} {word} took {} ms", self.random.index(1000));
            let last = source.and_then(|source| self.sources[source].last());
            let start = last.map_or(0, |&last| self.lines[last].positions.end);
            let span = if is_file { text.len() + 1 } else { 1 + self.random.index(2) };
            self.lines.push(ModelLine {
                text,
                time_ns,
                service,
                source,
                positions: start..start + span as u64,
                continues_record: line > 0,
                is_committed: false,
                is_deleted: false,
                has_failed: false,
                is_failed_copy_deleted: false,
            });
            source.inspect(|&source| self.sources[source].push(number));
        }
    }

    /// Packs consecutive lines, grouping those of a record at random.
    pub(super) fn pack(&mut self, numbers: &[usize]) -> EntryBuffer {
        let mut entries = EntryBuffer::default();
        let lines = &self.lines;
        let joins: Vec<_> =
            numbers.iter().map(|&number| (number, !self.random.one_in(3))).collect();
        for group in joins.chunk_by(|_, &(next, joins)| joins && lines[next].continues_record) {
            let group: Vec<_> = group.iter().map(|&(number, _)| &lines[number]).collect();
            let text = group.iter().map(|line| line.text.as_str()).collect::<Vec<_>>().join("\n");
            let span = group.iter().map(|line| line.positions.end - line.positions.start).sum();
            entries.push(&LogEntry { span, ..LogEntry::new(group[0].time_ns, text.as_bytes()) });
        }
        entries
    }

    pub(super) fn run_of(&mut self, numbers: &[usize]) -> LogRun {
        let first = self.lines[numbers[0]].clone();
        let source = first.source.unwrap();
        let host = LogLabel::new("instance", format!("host{}", source % 2));
        LogRun {
            labels: vec![host, LogLabel::new("service_name", first.service)],
            source: source_id(source),
            unit: unit(source),
            start: first.positions.start,
            entries: self.pack(numbers),
        }
    }

    pub(super) fn is_visible(&self, line: &ModelLine) -> bool {
        let rules = &self.config.retention_rules;
        let rule = rules.iter().find(|rule| rule.matchers[0].value == line.service);
        let retention_ms = rule.map_or(self.config.retention_ms, |rule| rule.retention_ms);
        let has_expired = retention_ms > 0 && line.time_ns < self.now_ns - retention_ms * 1_000_000;
        line.is_committed && !line.is_deleted && !has_expired
    }
}

pub(super) fn source_id(source: usize) -> LogSourceId {
    LogSourceId(source as u128 + 1)
}

fn unit(source: usize) -> PositionUnit {
    if source % 4 == 3 { PositionUnit::Records } else { PositionUnit::Bytes }
}

pub(super) const SOURCES: usize = 8;
pub(super) const SERVICES: [&str; 3] = ["api", "db", "web"];
pub(super) const WORDS: [&str; 4] = ["read", "write", "open", "close"];
