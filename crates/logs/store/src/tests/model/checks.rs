//! Compares what the store returns with the model.

use super::World;
use super::lines::{ModelLine, SERVICES, SOURCES, WORDS, source_id};
use crate::config::SECOND_NS;
use crate::tests::support::{containing, service_is};
use crate::*;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use strobe_wire::logs::{EntryKey, PositionSet};

#[derive(Clone, PartialEq, Debug)]
struct FoundEntry {
    key: EntryKey,
    lines: Vec<usize>,
}

impl World {
    /// Returns the number of entries.
    pub(super) fn check_everything(&mut self) -> usize {
        let snapshot = self.store().store.snapshot();
        let found = self.scan(&snapshot, &ScanRequest::all(&LineFilter::default()), usize::MAX);
        assert_same(&distinct_lines(&found), &self.expected(|_| true));
        found.len()
    }

    pub(super) fn find_all(&mut self) -> BTreeSet<usize> {
        let snapshot = self.store().store.snapshot();
        distinct_lines(&self.scan(&snapshot, &ScanRequest::all(&LineFilter::default()), usize::MAX))
    }

    pub(super) fn check_old_snapshot(&mut self) {
        let current = (self.store().store.snapshot(), self.expected(|_| true));
        if let Some((snapshot, expected)) = self.old_snapshot.replace(current) {
            let found = self.scan(&snapshot, &ScanRequest::all(&LineFilter::default()), usize::MAX);
            assert_same(&distinct_lines(&found), &expected);
        }
    }

    pub(super) fn check_tail(&mut self) {
        let store = self.store().store.clone();
        let filter = LineFilter::default();
        let mut found = Vec::new();
        let mut dropped = 0;
        loop {
            let before = found.len();
            let summary = store.tail(self.cursor, &ScanRequest::all(&filter), &mut |entry| {
                found.extend(self.identify(entry));
                if found.len() < before + 7 {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            });
            let summary = summary.unwrap();
            self.cursor = summary.cursor;
            dropped += summary.dropped;
            if found.len() == before {
                break;
            }
        }

        let mut expected = std::mem::take(&mut self.untailed);
        expected.retain(|&number| self.is_visible(&self.lines[number]));
        assert!(if dropped == 0 { expected == found } else { expected.ends_with(&found) });
    }

    pub(super) fn check_random_scan(&mut self) {
        let service = self.random.one_in(2).then(|| SERVICES[self.random.index(3)]);
        let word = self.random.one_in(2).then(|| WORDS[self.random.index(4)]);
        let start_ns = self.now_ns - self.random.below(20_000) * SECOND_NS;
        let time_ns = start_ns..start_ns + self.random.below(30_000) * SECOND_NS;
        let excluded = self.random_exclusions();
        let is_excluded = |line: &ModelLine| {
            let of_source =
                excluded.iter().filter(|each| Some(each.source) == line.source.map(source_id));
            of_source
                .into_iter()
                .any(|each| !each.positions.overlapping(&line.positions).is_empty())
        };
        let expected = self.expected(|line| {
            service.is_none_or(|service| line.service == service)
                && word.is_none_or(|word| line.text.contains(word))
                && time_ns.contains(&line.time_ns)
                && !is_excluded(line)
        });

        let matchers = &service.map(service_is).unwrap_or_default();
        let filter = LineFilter::new(&word.map(containing).unwrap_or_default()).unwrap();
        let request =
            ScanRequest { matchers, time_ns, excluded: &excluded, ..ScanRequest::all(&filter) };
        let snapshot = self.store().store.snapshot();
        let mut entries = self.scan(&snapshot, &request, usize::MAX);
        assert_same(&distinct_lines(&entries), &expected);
        self.check_listings(&snapshot, &request, &entries);

        let order = [ScanOrder::Forward, ScanOrder::Backward][self.random.index(2)];
        entries.sort_by_key(|entry| entry.key);
        if order == ScanOrder::Backward {
            entries.reverse();
        }
        let skipped = if self.random.one_in(2) { self.random.index(entries.len() + 1) } else { 0 };
        let after = entries[..skipped].last().map(|entry| entry.key);
        let limit = [1, 10, usize::MAX][self.random.index(3)];
        let content = [EntryContent::Full, EntryContent::NoText][self.random.index(2)];
        let mut wanted: Vec<_> = entries.into_iter().skip(skipped).take(limit).collect();
        if content == EntryContent::NoText {
            wanted.iter_mut().for_each(|entry| entry.lines.clear());
        }
        let request = ScanRequest { order, after, content, ..request };
        assert_eq!(self.scan(&snapshot, &request, limit), wanted);
    }

    /// The index may list more than a scan finds, but never less.
    fn check_listings(
        &self,
        snapshot: &LogSnapshot,
        request: &ScanRequest<'_>,
        found: &[FoundEntry],
    ) {
        let streams = snapshot.streams(request.matchers, request.time_ns.clone()).unwrap();
        let coverage = snapshot.coverage(request.matchers, request.time_ns.clone()).unwrap();
        for FoundEntry { key, lines } in found {
            let service = self.lines[lines[0]].service;
            assert!(streams.iter().any(|volume| volume.stream.label("service_name") == service));
            let covered = coverage.iter().find(|each| each.source == key.source).unwrap();
            assert!(!covered.positions.overlapping(&(key.end - 1..key.end)).is_empty());
        }
    }

    fn random_exclusions(&mut self) -> Vec<SourceCoverage> {
        let mut excluded = Vec::new();
        for _ in 0..self.random.index(4) {
            let source = self.random.index(SOURCES);
            let numbers = &self.sources[source];
            let mut positions = PositionSet::default();
            for &number in numbers.iter().skip(self.random.index(numbers.len() + 1)).take(20) {
                if !self.random.one_in(8) {
                    positions.insert(self.lines[number].positions.clone());
                }
            }
            excluded.push(SourceCoverage { source: source_id(source), positions });
        }
        excluded
    }

    fn expected(&self, is_wanted: impl Fn(&ModelLine) -> bool) -> BTreeSet<usize> {
        let lines = self.lines.iter().enumerate();
        lines.filter(|(_, line)| self.is_visible(line) && is_wanted(line)).map(|(n, _)| n).collect()
    }

    fn scan(
        &self,
        snapshot: &LogSnapshot,
        request: &ScanRequest<'_>,
        limit: usize,
    ) -> Vec<FoundEntry> {
        let mut found = Vec::new();
        let summary = snapshot.scan(request, &mut |entry| {
            found.push(FoundEntry { key: entry.key(), lines: self.identify(entry) });
            if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        assert_eq!(summary.unwrap().warnings, [""; 0]);
        found
    }

    /// Returns the numbers of an entry's lines, and checks that they are as they were written.
    fn identify(&self, found: &ScannedEntry<'_>) -> Vec<usize> {
        let mut start = found.placed.start;
        let lines = str::from_utf8(found.placed.entry.text).unwrap().lines().map(|text| {
            let number: usize = text.split(' ').next().unwrap().parse().unwrap();
            let line = &self.lines[number];
            assert_eq!(text, line.text);
            assert_eq!(found.placed.entry.time_ns, line.time_ns);
            assert_eq!(found.stream.label("service_name"), line.service);
            if let Some(source) = line.source {
                assert_eq!(found.source, source_id(source));
                assert_eq!(start, line.positions.start);
                start = line.positions.end;
            }
            number
        });
        lines.collect()
    }
}

fn distinct_lines(found: &[FoundEntry]) -> BTreeSet<usize> {
    let mut lines = BTreeSet::new();
    for &number in found.iter().flat_map(|entry| &entry.lines) {
        assert!(lines.insert(number), "line {number} is there twice");
    }
    lines
}

#[track_caller]
fn assert_same(found: &BTreeSet<usize>, expected: &BTreeSet<usize>) {
    let missing: Vec<_> = expected.difference(found).collect();
    let unexpected: Vec<_> = found.difference(expected).collect();
    assert!(found == expected, "missing: {missing:?}; unexpected: {unexpected:?}");
}
