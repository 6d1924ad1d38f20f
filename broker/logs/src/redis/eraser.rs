//! Applies deletion requests to lines that have left the store.

use std::ops::Range;
use strobe_log_store::{LineFilter, LogDeletion, LogStoreError, StreamSelector};
use strobe_wire::logs::{LogEntry, LogLabel};

/// Compiled deletions.
#[derive(Debug)]
pub(super) struct LineEraser(Vec<CompiledDeletion>);

#[derive(Debug)]
struct CompiledDeletion {
    streams: StreamSelector,
    filter: LineFilter,
    time_ns: Range<i64>,
}

impl LineEraser {
    pub(super) fn new(deletions: &[&LogDeletion]) -> Result<Self, LogStoreError> {
        let mut compiled = Vec::new();
        for deletion in deletions {
            compiled.push(CompiledDeletion {
                streams: StreamSelector::new(&deletion.matchers)?,
                filter: LineFilter::new(&deletion.conditions)?,
                time_ns: deletion.time_ns.clone(),
            });
        }
        Ok(Self(compiled))
    }

    /// Returns whether a line between these times, both inclusive, could be deleted.
    pub(super) fn overlaps(&self, first_ns: i64, last_ns: i64) -> bool {
        self.0.iter().any(|each| each.time_ns.start <= last_ns && first_ns < each.time_ns.end)
    }

    pub(super) fn erases(&self, labels: &[LogLabel], entry: &LogEntry<'_>) -> bool {
        self.candidates(labels, entry.time_ns).any(|each| {
            each.streams.selects(labels, entry.metadata) && each.filter.matches(entry.text)
        })
    }

    /// Returns whether a line whose text is not known in full could be deleted.
    pub(super) fn may_erase(&self, labels: &[LogLabel], time_ns: i64) -> bool {
        self.candidates(labels, time_ns).next().is_some()
    }

    fn candidates(
        &self,
        labels: &[LogLabel],
        time_ns: i64,
    ) -> impl Iterator<Item = &CompiledDeletion> {
        let in_time = self.0.iter().filter(move |each| each.time_ns.contains(&time_ns));
        in_time.filter(move |each| each.streams.may_select(labels))
    }
}
