//! A store with small sizes and a clock, and short ways to fill and read it.

use crate::config::{SECOND_NS, StoreSizes};
use crate::open::open_with_sizes;
use crate::*;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit};

pub(super) struct TestStore {
    pub(super) store: LogStore,
    pub(super) writer: LogWriter,
    pub(super) maintenance: LogMaintenance,
    pub(super) now_ns: i64,
}

impl TestStore {
    pub(super) fn open(dir: &Path) -> Self {
        Self::try_open(dir, unlimited(), START_NS, SMALL).unwrap()
    }

    pub(super) fn try_open(
        dir: &Path,
        config: LogStoreConfig,
        now_ns: i64,
        sizes: StoreSizes,
    ) -> Result<Self, LogStoreError> {
        let OpenedLogStore { store, writer, maintenance } =
            open_with_sizes(dir, config, now_ns, sizes)?;
        Ok(Self { store, writer, maintenance, now_ns })
    }

    pub(super) fn add(&mut self, run: &LogRun) -> AppendedRun {
        let appended = self.writer.append(run).unwrap();
        self.writer.commit().unwrap();
        appended
    }

    /// Advances the clock, and does all that is then due.
    pub(super) fn pass(&mut self, duration_ns: i64) {
        self.now_ns += duration_ns;
        self.writer.on_tick(self.now_ns).unwrap();
        let is_idle = (0..10_000).any(|_| !self.maintenance.work(self.now_ns).unwrap());
        assert!(is_idle, "the maintenance comes to an end");
    }

    pub(super) fn seal(&mut self) {
        self.writer.seal_now().unwrap();
        self.pass(0);
    }

    pub(super) fn compact(&mut self) {
        self.writer.seal_now().unwrap();
        self.maintenance.compact_all(self.now_ns).unwrap();
    }

    /// Returns all texts, oldest first.
    pub(super) fn texts(&self) -> Vec<String> {
        let found = self.read();
        assert_eq!(found.summary.warnings, [""; 0]);
        found.texts
    }

    pub(super) fn read(&self) -> FoundTexts {
        let filter = LineFilter::default();
        let request = ScanRequest { order: ScanOrder::Forward, ..ScanRequest::all(&filter) };
        scan(&self.store.snapshot(), &request, usize::MAX)
    }
}

pub(super) struct FoundTexts {
    pub(super) texts: Vec<String>,
    pub(super) summary: ScanSummary,
}

pub(super) fn scan(snapshot: &LogSnapshot, request: &ScanRequest<'_>, limit: usize) -> FoundTexts {
    let mut texts = Vec::new();
    let summary = snapshot.scan(request, &mut |found| {
        texts.push(String::from_utf8_lossy(found.placed.entry.text).into_owned());
        if texts.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    FoundTexts { texts, summary: summary.unwrap() }
}

/// Returns the records `numbers` of a service's source. Record N reads "SERVICE line N", and is N ms after `base_ns`.
pub(super) fn run_at(service: &str, numbers: std::ops::Range<u64>, base_ns: i64) -> LogRun {
    let mut entries = EntryBuffer::default();
    for (number, text) in numbers.clone().zip(texts(service, numbers.clone())) {
        entries.push(&LogEntry::new(base_ns + number.cast_signed() * 1_000_000, text.as_bytes()));
    }
    let source = LogSourceId(crc32c::crc32c(service.as_bytes()).into());
    let start = numbers.start;
    LogRun { labels: labels(service), source, unit: PositionUnit::Records, start, entries }
}

pub(super) fn run(service: &str, numbers: std::ops::Range<u64>) -> LogRun {
    run_at(service, numbers, START_NS)
}

pub(super) fn texts(service: &str, numbers: std::ops::Range<u64>) -> Vec<String> {
    numbers.map(|number| format!("{service} line {number}")).collect()
}

pub(super) fn labels(service: &str) -> Vec<LogLabel> {
    vec![LogLabel::new("service_name", service)]
}

pub(super) fn service_is(service: &str) -> Vec<LabelMatcher> {
    vec![LabelMatcher { name: "service_name".into(), op: MatchOp::Equal, value: service.into() }]
}

pub(super) fn containing(word: &str) -> Vec<LineCondition> {
    vec![LineCondition { any_of: vec![LineTest::Contains(word.into())], is_negated: false }]
}

pub(super) fn deletion(id: &str, service: &str, conditions: Vec<LineCondition>) -> LogDeletion {
    LogDeletion {
        id: id.into(),
        query: format!("{{service_name={service:?}}}"),
        matchers: service_is(service),
        conditions,
        time_ns: 0..i64::MAX,
        created_ns: START_NS,
    }
}

pub(super) fn unlimited() -> LogStoreConfig {
    LogStoreConfig {
        retention_ms: 0,
        bytes_max: 0,
        free_bytes_min: 0,
        retention_rules: Vec::new(),
        streams_max: 1000,
    }
}

/// Lists all files below a directory, sorted.
pub(super) fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> =
        paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    found.sort();
    found
}

pub(super) fn files_named(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let has_extension = |path: &PathBuf| path.extension().is_some_and(|found| found == extension);
    files(dir).into_iter().filter(has_extension).collect()
}

pub(super) fn disk_bytes(dir: &Path) -> u64 {
    files(dir).iter().map(|path| path.metadata().unwrap().len()).sum()
}

pub(super) fn is_on_disk(dir: &Path, text: &str) -> bool {
    let has_text = |bytes: Vec<u8>| memchr::memmem::find(&bytes, text.as_bytes()).is_some();
    files(dir).iter().any(|path| has_text(std::fs::read(path).unwrap()))
}

pub(super) const START_NS: i64 = 1_800_000_000 * SECOND_NS;
pub(super) const SMALL: StoreSizes = StoreSizes {
    head_bytes: 8 << 10,
    slow_head_bytes: 6 << 10,
    page_chunks: 3,
    chunk_bytes: 400,
    plain_block_bytes: 700,
    compact_block_bytes: 1500,
    segment_bytes: 16 << 10,
    tier_segments_max: 2,
    newest_entries: 5,
    merge_bytes: 4 << 10,
    tail_bytes: 64 << 10,
};
