//! The contents of a page: runs, as a compressed `LogBatch`.

use serde::{Deserialize, Serialize};
use std::io::Read;
use strobe_wire::logs::{
    EntryBuffer, LogBatch, LogEntry, LogLabel, LogRun, LogSourceId, PlacedEntry, PositionUnit,
};

/// What a copy's index says of a page. It is stored as JSON.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct PageHeader {
    /// About what it takes in Redis.
    pub(super) bytes: u64,
    /// Its oldest and newest timestamp.
    pub(super) first_ns: i64,
    pub(super) last_ns: i64,
    /// When its retention began.
    pub(super) kept_from_ms: i64,
    /// When Redis removes it by itself.
    pub(super) expires_ms: i64,
    pub(super) is_encrypted: bool,
}

/// Joins consecutive entries into runs.
#[derive(Debug, Default)]
pub(super) struct RunCollector {
    pub(super) batch: LogBatch,
    /// About the size of the encoded batch.
    pub(super) bytes: usize,
}

/// The stream and source of an entry.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunOrigin<'a> {
    pub(super) labels: &'a [LogLabel],
    pub(super) source: LogSourceId,
    pub(super) unit: PositionUnit,
}

impl RunCollector {
    pub(super) fn push(&mut self, origin: RunOrigin<'_>, placed: &PlacedEntry<'_>) {
        let RunOrigin { labels, source, unit } = origin;
        let continues = self.batch.runs.last().is_some_and(|run| {
            run.source == source
                && run.end() == placed.start
                && run.unit == unit
                && run.labels == labels
        });
        if !continues {
            let sizes = labels.iter().map(|label| label.name.len() + label.value.len() + 4);
            self.bytes += sizes.sum::<usize>() + RUN_OVERHEAD_BYTES;
            let entries = EntryBuffer::default();
            let run =
                LogRun { labels: labels.to_vec(), source, unit, start: placed.start, entries };
            self.batch.runs.push(run);
        }

        let run = self.batch.runs.last_mut().expect("a run was just added");
        let before = run.entries.as_bytes().len();
        run.entries.push(&placed.entry);
        self.bytes += run.entries.as_bytes().len() - before;
    }
}

/// Returns the entries that `keep` accepts, in as few runs as possible.
pub(super) fn merge(runs: &[LogRun], keep: impl Fn(&LogRun, &LogEntry<'_>) -> bool) -> LogBatch {
    let mut sorted: Vec<_> = runs.iter().collect();
    sorted.sort_by_key(|run| (run.source, run.start));

    let mut merged = RunCollector::default();
    for run in sorted {
        let origin = RunOrigin { labels: &run.labels, source: run.source, unit: run.unit };
        for placed in run.placed_entries().filter(|placed| keep(run, &placed.entry)) {
            merged.push(origin, &placed);
        }
    }
    merged.batch
}

/// Returns runs with the same positions, and without labels or text.
pub(super) fn outline(batch: &LogBatch) -> LogBatch {
    let outline = |run: &LogRun| {
        let mut entries = EntryBuffer::default();
        entries.push(&LogEntry { span: run.entries.span(), ..LogEntry::new(0, &[]) });
        LogRun { labels: Vec::new(), source: run.source, unit: run.unit, start: run.start, entries }
    };
    LogBatch { runs: batch.runs.iter().map(outline).collect() }
}

pub(super) fn line_count(runs: &[LogRun]) -> u64 {
    runs.iter().map(|run| run.entries.len() as u64).sum()
}

pub(super) fn pack(batch: &LogBatch) -> Vec<u8> {
    let mut encoded = Vec::new();
    batch.encode(&mut encoded);
    compress(&encoded)
}

/// Compresses with a checksum, so that damage is not recovered as text.
pub(super) fn compress(encoded: &[u8]) -> Vec<u8> {
    let compressed = zstd::bulk::Compressor::new(3).and_then(|mut compressor| {
        compressor.include_checksum(true)?;
        compressor.compress(encoded)
    });
    compressed.expect("compression into memory does not fail")
}

/// Reverses [`pack`]. Returns `None` for damaged bytes.
pub(super) fn unpack(packed: &[u8]) -> Option<LogBatch> {
    let mut encoded = Vec::new();
    let decoder = zstd::Decoder::with_buffer(packed).ok()?;
    decoder.take(UNPACKED_BYTES_MAX).read_to_end(&mut encoded).ok()?;
    LogBatch::decode(&encoded).ok().filter(|_| (encoded.len() as u64) < UNPACKED_BYTES_MAX)
}

const RUN_OVERHEAD_BYTES: usize = 40;
/// A page has under 2 MiB, but a deletion can split its runs, each of which repeats the labels.
const UNPACKED_BYTES_MAX: u64 = 256 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn run(source: u128, start: u64, lines: &[&str]) -> LogRun {
        let mut entries = EntryBuffer::default();
        lines.iter().for_each(|line| entries.push(&LogEntry::new(5, line.as_bytes())));
        let labels = vec![LogLabel::new("service_name", "shop")];
        LogRun { labels, source: LogSourceId(source), unit: PositionUnit::Records, start, entries }
    }

    #[test]
    fn merging_joins_neighbours_and_keeps_positions_around_a_deleted_line() {
        let runs = [run(1, 2, &["c", "secret", "e"]), run(2, 0, &["x"]), run(1, 0, &["a", "b"])];
        let merged = merge(&runs, |_, entry| entry.text != b"secret");
        assert_eq!(
            merged.runs,
            [run(1, 0, &["a", "b", "c"]), run(1, 4, &["e"]), run(2, 0, &["x"])]
        );

        let outlined = unpack(&pack(&outline(&merged))).unwrap();
        let positions: Vec<_> = outlined.runs.iter().map(|run| run.start..run.end()).collect();
        assert_eq!(positions, [0..3, 4..5, 0..1]);
    }

    #[test]
    fn damage_never_yields_other_lines() {
        let batch = LogBatch { runs: vec![run(1, 0, &["first line", "second line"])] };
        let packed = pack(&batch);
        assert_eq!(unpack(&packed).as_ref(), Some(&batch));
        for at in 0..packed.len() {
            assert_eq!(unpack(&packed[..at]), None, "cut at {at}");
            let mut damaged = packed.clone();
            damaged[at] ^= 4;
            assert!(unpack(&damaged).is_none_or(|found| found == batch), "changed at {at}");
        }
    }
}
