//! A stand-in for the broker in the tests of the journal and of syslog. It keeps each position once.

use super::context::LogContext;
use super::counters::LogCounters;
use super::queue::LogQueue;
use mio::{Poll, Token, Waker};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::thread::JoinHandle;
use strobe_wire::logs::{EntryKey, EntryMarks, LogBatch, LogLevel, LogSourceId, PositionSet};

#[derive(Debug, Default)]
pub(super) struct RecordSink {
    coverage: HashMap<LogSourceId, PositionSet>,
    /// In the order of their arrival.
    pub(super) records: Vec<StoredRecord>,
    pub(super) gaps: Vec<StoredRecord>,
    pub(super) duplicates: usize,
}

#[derive(Clone, Debug)]
pub(super) struct StoredRecord {
    pub(super) key: EntryKey,
    /// The labels and the metadata.
    pub(super) fields: BTreeMap<String, String>,
    pub(super) labels: String,
    pub(super) level: LogLevel,
    pub(super) marks: EntryMarks,
    pub(super) text: String,
}

/// An input on its thread.
pub(super) struct RunningInput {
    pub(super) counters: Arc<LogCounters>,
    queue: Arc<LogQueue>,
    thread: Option<JoinHandle<()>>,
    _poll: Poll,
}

impl RecordSink {
    pub(super) fn store(&mut self, batch: &LogBatch) {
        for run in &batch.runs {
            let coverage = self.coverage.entry(run.source).or_default();
            let labels: Vec<_> =
                run.labels.iter().map(|label| format!("{}={}", label.name, label.value)).collect();
            for placed in run.placed_entries() {
                self.duplicates += 1;
                coverage.subtract_from(placed, run.unit, |new| {
                    self.duplicates -= 1;
                    let metadata = new
                        .entry
                        .metadata
                        .fields()
                        .map(|field| (field.name.into(), field.value.into()));
                    let record = StoredRecord {
                        key: new.key(run.source),
                        fields: run
                            .labels
                            .iter()
                            .map(|label| (label.name.clone(), label.value.clone()))
                            .chain(metadata)
                            .collect(),
                        labels: labels.join(" "),
                        level: new.entry.level,
                        marks: new.entry.marks,
                        text: String::from_utf8_lossy(new.entry.text).into_owned(),
                    };
                    if record.marks.is_gap { &mut self.gaps } else { &mut self.records }
                        .push(record);
                });
            }
            coverage.insert(run.start..run.end());
        }
    }

    pub(super) fn texts(&self) -> Vec<&str> {
        self.records.iter().map(|record| record.text.as_str()).collect()
    }

    /// Adds up the numbers that the gap markers begin with.
    pub(super) fn marked_lost(&self) -> usize {
        self.gaps
            .iter()
            .map(|gap| gap.text.split(' ').nth(1).unwrap().parse::<usize>().unwrap())
            .sum()
    }
}

impl RunningInput {
    pub(super) fn start(
        dir: &Path,
        start: impl FnOnce(LogContext) -> std::io::Result<JoinHandle<()>>,
    ) -> Self {
        let poll = Poll::new().unwrap();
        let queue = LogQueue::new(Arc::new(Waker::new(poll.registry(), Token(0)).unwrap()));
        let counters = Arc::<LogCounters>::default();
        let thread =
            start(LogContext::new(dir.to_owned(), &queue, counters.clone()).unwrap()).unwrap();
        Self { counters, queue, thread: Some(thread), _poll: poll }
    }

    /// Stores and acknowledges batches until the condition holds.
    #[track_caller]
    pub(super) fn deliver_until(
        &self,
        sink: &mut RecordSink,
        is_done: impl Fn(&RecordSink) -> bool,
    ) {
        wait_until(|| {
            while let Some(queued) = self.queue.take() {
                sink.store(&LogBatch::decode(&queued.encoded).unwrap());
                self.queue.acknowledge(queued.receipt);
            }
            is_done(sink)
        });
    }

    /// Stores a batch, as a broker whose acknowledgement is lost.
    pub(super) fn deliver_unacknowledged(&self, sink: &mut RecordSink) {
        wait_until(|| {
            self.queue
                .take()
                .map(|queued| sink.store(&LogBatch::decode(&queued.encoded).unwrap()))
                .is_some()
        });
    }
}

impl Drop for RunningInput {
    fn drop(&mut self) {
        self.queue.close();
        let result = self.thread.take().map(JoinHandle::join);
        assert!(std::thread::panicking() || result.is_some_and(|result| result.is_ok()));
    }
}

#[track_caller]
pub(super) fn wait_until(is_done: impl FnMut() -> bool) {
    strobe_test_support::wait("the condition holds", is_done);
}

/// Runs a program, and returns what it prints.
#[track_caller]
pub(super) fn output_of(command: &mut Command) -> String {
    let output = command
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}; run scripts/setup test"));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
