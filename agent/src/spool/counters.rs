//! The spool's counters, and the section that reports them as series.
//!
//! The network's thread writes them and the sampler's reads them. A tick may see one a little later than
//! another, which is harmless, so all accesses are `Relaxed`.

use crate::collectors::{COUNTER, GAUGE, column};
use crate::sampler::SectionRow;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

/// What became of frames since the start, and what is held now.
#[derive(Debug, Default)]
pub struct SpoolCounters {
    disk_bytes: AtomicU64,
    memory_bytes: AtomicU64,
    kept: AtomicU64,
    sent: AtomicU64,
    lost: AtomicU64,
}

/// [`SpoolCounters`] at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SpoolStats {
    /// Bytes of its files.
    pub disk_bytes: u64,
    /// Bytes that are not on disk yet.
    pub memory_bytes: u64,
    /// Frames that were taken from the ring.
    pub kept: u64,
    /// Frames that a broker has acknowledged.
    pub sent: u64,
    /// Frames that were thinned or dropped because it was full.
    pub lost: u64,
}

/// Reports the counters as `strobe_spool_…` series once the spool has been used.
#[derive(Debug)]
pub(crate) struct SpoolSection {
    counters: Arc<SpoolCounters>,
    table: Arc<SchemaTableState>,
    schema: Option<(Arc<Schema>, SchemaId)>,
}

impl SpoolCounters {
    /// Returns the current values.
    #[must_use]
    pub fn snapshot(&self) -> SpoolStats {
        SpoolStats {
            disk_bytes: self.disk_bytes.load(Relaxed),
            memory_bytes: self.memory_bytes.load(Relaxed),
            kept: self.kept.load(Relaxed),
            sent: self.sent.load(Relaxed),
            lost: self.lost.load(Relaxed),
        }
    }

    pub(super) fn set_bytes(&self, disk_bytes: u64, memory_bytes: u64) {
        self.disk_bytes.store(disk_bytes, Relaxed);
        self.memory_bytes.store(memory_bytes, Relaxed);
    }

    pub(super) fn kept(&self, frames: u64) {
        self.kept.fetch_add(frames, Relaxed);
    }

    pub(super) fn sent(&self, frames: u64) {
        self.sent.fetch_add(frames, Relaxed);
    }

    pub(super) fn lost(&self, frames: u64) {
        self.lost.fetch_add(frames, Relaxed);
    }
}

impl SpoolSection {
    /// Creates the section. Its schema is published with its first row.
    pub(crate) fn new(counters: Arc<SpoolCounters>, table: Arc<SchemaTableState>) -> Self {
        Self { counters, table, schema: None }
    }

    /// Passes a row to `sink`, if the spool has been used since the agent started.
    pub(crate) fn tick(&mut self, sink: impl FnOnce(SectionRow<'_>)) {
        let now = self.counters.snapshot();
        if now == SpoolStats::default() {
            return;
        }

        let (schema, id) = self.schema.get_or_insert_with(|| {
            let frames = |what| column("strobe_spool_frames_total", &[("what", what)], COUNTER);
            let bytes = |at| column("strobe_spool_bytes", &[("where", at)], GAUGE);
            let columns = vec![
                bytes("disk"),
                bytes("memory"),
                frames("kept"),
                frames("sent"),
                frames("lost"),
            ];
            let schema = Arc::new(Schema { section: "spool".to_owned(), columns });
            let id = self.table.publish(&schema);
            (schema, id)
        });

        let values = [now.disk_bytes, now.memory_bytes, now.kept, now.sent, now.lost];
        sink(SectionRow { schema, id: *id, values: &values, valid: &[0b1_1111], scores: &[] });
    }
}
