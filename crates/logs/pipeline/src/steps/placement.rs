//! Gives the entries that a pipeline keeps positions by which a broker recognises them when they come again.
//!
//! After a restart or a failover the same bytes are processed a second time, perhaps by another pipeline, and perhaps
//! with lines grouped into other records. The broker removes what it has by position, and in [`PositionUnit::Bytes`]
//! it cuts the text to do so. The positions of dropped lines should be covered too, or each leaves a hole in the
//! broker's coverage.
//!
//! | entry of a file | unit | covers |
//! |---|---|---|
//! | several lines; every byte stays in its place | bytes | itself and the dropped lines after it |
//! | one unchanged line, with nothing uncovered before it | bytes | the same |
//! | any other line | records, so it is never cut | all that is uncovered up to its last byte of text |
//!
//! Such a record does not end at its newline, since the line may have been sent before it had one. Entries that were
//! records to begin with cover the dropped ones before them.
//!
//! Two things remain. A record of several lines cannot cover what comes before it, so it may follow a hole. And if the
//! beginning of a line was sent by itself, and the whole line comes as one entry later, a record repeats that beginning.
//! The file input avoids this once it has saved how much of the line it has sent.

use super::limits::{RUN_BYTES_TARGET, SOURCES_MAX, UNFINISHED_BYTES_MAX};
use std::collections::HashMap;
use strobe_wire::logs::{
    EntryBuffer, LogEntry, LogMetadata, LogRun, LogSourceId, PlacedEntry, PositionUnit,
};

/// What is carried from one run of a source to the next. Forgetting it leaves a hole, but loses no line.
#[derive(Debug, Default)]
pub(super) struct SourceTails {
    tails: HashMap<LogSourceId, SourceTail>,
    runs: u64,
}

#[derive(Debug, Default)]
pub(super) struct SourceTail {
    /// The position after the last entry that was processed.
    seen_end: u64,
    /// The position after the last one that was passed on.
    covered_end: u64,
    /// The end of a line that has no newline yet, as it was read.
    pub(super) unfinished: Vec<u8>,
    /// [`SourceTails::runs`] when it was last used.
    last_run: u64,
}

/// Builds the runs that take the place of one.
#[derive(Debug)]
pub(super) struct RunPlacer<'a> {
    /// Gives the labels, the source and the unit.
    input: &'a LogRun,
    pub(super) tail: SourceTail,
    /// An entry in bytes, whose span grows until the next one is kept.
    held: Option<PlacedEntry<'static>>,
    held_text: Vec<u8>,
    held_metadata: Vec<u8>,
    runs: Vec<LogRun>,
}

impl SourceTails {
    pub(super) fn begin<'a>(&mut self, input: &'a LogRun) -> RunPlacer<'a> {
        let known = self.tails.remove(&input.source).filter(|tail| tail.seen_end == input.start);
        RunPlacer {
            input,
            tail: known.unwrap_or_else(|| SourceTail {
                covered_end: input.start,
                ..SourceTail::default()
            }),
            held: None,
            held_text: Vec::new(),
            held_metadata: Vec::new(),
            runs: Vec::new(),
        }
    }

    pub(super) fn finish(&mut self, mut placer: RunPlacer<'_>, out: &mut Vec<LogRun>) {
        let seen_end = placer.input.end();
        placer.release_held(seen_end);
        out.append(&mut placer.runs);

        self.runs += 1;
        let tail = SourceTail { seen_end, last_run: self.runs, ..placer.tail };
        if tail.covered_end == seen_end && tail.unfinished.is_empty() {
            return;
        }
        if self.tails.len() >= SOURCES_MAX {
            self.forget_half();
        }
        self.tails.insert(placer.input.source, tail);
    }

    /// Keeps unfinished lines, which protect secrets, in preference to positions, which only save space.
    fn forget_half(&mut self) {
        let worth = |tail: &SourceTail| (!tail.unfinished.is_empty(), tail.last_run);
        let mut all: Vec<_> = self.tails.values().map(worth).collect();
        let (_, &mut median, _) = all.select_nth_unstable(self.tails.len() / 2);
        self.tails.retain(|_, tail| worth(tail) > median);
    }
}

impl RunPlacer<'_> {
    /// Returns whether a broker may cut the entry's text, or part of its line has been sent already.
    pub(super) fn needs_same_length(&self, entry: &LogEntry<'_>) -> bool {
        !self.tail.unfinished.is_empty()
            || (self.input.unit == PositionUnit::Bytes && has_several_lines(entry))
    }

    /// Returns whether the entry is the beginning of a line whose newline has not been written yet.
    pub(super) fn is_unfinished(&self, entry: &LogEntry<'_>) -> bool {
        self.input.unit == PositionUnit::Bytes && entry.span <= entry.text.len() as u64
    }

    /// Notes an entry as it was read, whether it is kept or not.
    pub(super) fn note_read(&mut self, entry: &LogEntry<'_>) {
        if !self.is_unfinished(entry) {
            return self.tail.unfinished.clear();
        }
        let unfinished = &mut self.tail.unfinished;
        let end = entry.text.get(entry.text.len().saturating_sub(UNFINISHED_BYTES_MAX)..);
        unfinished.extend_from_slice(end.unwrap_or_default());
        unfinished.drain(..unfinished.len().saturating_sub(UNFINISHED_BYTES_MAX));
    }

    /// Passes on `kept`, which is what became of `original`.
    pub(super) fn keep(&mut self, original: &PlacedEntry<'_>, kept: &LogEntry<'_>) {
        if self.input.unit == PositionUnit::Records {
            return self.push_record(kept, original.end());
        }

        self.release_held(original.start);
        let is_plain = kept.text == original.entry.text && self.tail.covered_end == original.start;
        if is_plain || has_several_lines(&original.entry) {
            kept.text.clone_into(&mut self.held_text);
            kept.metadata.0.clone_into(&mut self.held_metadata);
            let entry = LogEntry { text: &[], metadata: LogMetadata(&[]), ..*kept };
            self.held = Some(PlacedEntry { start: original.start, entry });
            return;
        }

        let text_bytes = (original.entry.text.len() as u64).clamp(1, original.entry.span);
        self.push_record(kept, original.start.saturating_add(text_bytes));
    }

    fn push_record(&mut self, kept: &LogEntry<'_>, end: u64) {
        let start = self.tail.covered_end;
        push_entry(&mut self.runs, self.input, PositionUnit::Records, spanning(kept, start..end));
        self.tail.covered_end = end;
    }

    fn release_held(&mut self, end: u64) {
        let Some(held) = self.held.take() else { return };
        let metadata = LogMetadata(&self.held_metadata);
        let entry = LogEntry { text: &self.held_text, metadata, ..held.entry };
        push_entry(
            &mut self.runs,
            self.input,
            PositionUnit::Bytes,
            spanning(&entry, held.start..end),
        );
        self.tail.covered_end = end;
    }
}

/// Positions saturate, so a range at their very end may be empty. The store refuses such a run.
fn spanning<'a>(entry: &LogEntry<'a>, positions: std::ops::Range<u64>) -> PlacedEntry<'a> {
    let span = positions.end.saturating_sub(positions.start).max(1);
    PlacedEntry { start: positions.start, entry: LogEntry { span, ..*entry } }
}

fn push_entry(runs: &mut Vec<LogRun>, input: &LogRun, unit: PositionUnit, placed: PlacedEntry<'_>) {
    if let Some(run) = runs.last_mut()
        && run.unit == unit
        && run.end() == placed.start
        && run.entries.as_bytes().len() < RUN_BYTES_TARGET
    {
        return run.entries.push(&placed.entry);
    }

    let mut entries = EntryBuffer::default();
    entries.push(&placed.entry);
    let labels = input.labels.clone();
    runs.push(LogRun { labels, source: input.source, unit, start: placed.start, entries });
}

fn has_several_lines(entry: &LogEntry<'_>) -> bool {
    memchr::memchr(b'\n', entry.text).is_some()
}
