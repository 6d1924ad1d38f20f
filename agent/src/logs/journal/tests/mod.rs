//! Tests on files that systemd's own programs wrote.

mod daemon;
mod files;

use super::config::JournalConfig;
use super::progress::JournalProgress;
use super::reader::JournalReader;
use crate::clock;
use crate::logs::counters::LogCounters;
use crate::logs::record_sink::{RecordSink, output_of};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

/// A reader that is started, reads all there is, and is stopped again.
struct TestReader {
    config: JournalConfig,
    saved: Option<JournalProgress>,
    sink: RecordSink,
    counters: Arc<LogCounters>,
}

impl TestReader {
    fn new(directories: &[&Path]) -> Self {
        let config = JournalConfig {
            directories: directories.iter().map(Into::into).collect(),
            starts_at_end: false,
        };
        Self { config, saved: None, sink: RecordSink::default(), counters: Arc::default() }
    }

    fn read(&mut self) -> &RecordSink {
        let mut reader = JournalReader::new(
            &self.config,
            self.saved.take(),
            clock::wall_ns(),
            self.counters.clone(),
        );
        reader.rescan();
        loop {
            let batch = reader.read_batch(i64::MAX);
            self.sink.store(batch.batch());
            if !batch.is_full() {
                break;
            }
        }
        self.saved = JournalProgress::decode(&reader.progress.encode());
        assert_eq!(self.saved.as_ref(), Some(&reader.progress));
        &self.sink
    }
}

fn journalctl(dir: &Path) -> String {
    output_of(
        Command::new("journalctl")
            .args(["--all", "--quiet", "--output=cat", "--directory"])
            .arg(dir),
    )
}
