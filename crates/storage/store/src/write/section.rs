//! The part of the head that holds one source's rows of one schema.
//!
//! The newest rows are [`PackedRows`], which are cheap to append to. Older ones are young blocks
//! ([`super::young`]). A section without recent rows is *idle*: only its time span and a few flags stay in
//! memory.

use super::latest_rows::LatestRows;
use crate::names::{MetricFilter, REMOTE_SECTION, SectionSchema};

use super::idle_directory::GroupId;
use super::packed_rows::PackedRows;
use super::revision::Revision;
use super::seal_boundary::{SealBoundary, SealSide};
use super::spill::BlockBytes;
use crate::TimeRange;
use crate::block::RowTable;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use strobe_wire::schema::Schema;

/// Rows of one schema.
#[derive(Debug)]
pub(crate) struct HeadSection {
    pub(crate) schema: SectionSchema,
    /// See [`SectionSchema::bytes`].
    pub(crate) schema_bytes: usize,
    /// See [`SectionSchema::metrics_hash`].
    pub(crate) metrics_hash: u64,
    /// See [`crate::labels`].
    pub(crate) has_guests: bool,
    /// Every column has its own times (remote-write).
    pub(crate) has_own_times: bool,
    pub(crate) phase: SectionPhase,
    /// Which columns had a value in an agent's newest row. Empty after a marker, and if that is unknown.
    pub(crate) last_valid: Vec<u8>,
    /// The time between an agent's two newest rows, or 0 if that is unknown.
    pub(crate) step_ms: u32,
    /// From the first to the last sample, sealed ones included.
    pub(crate) span: TimeRange,
    /// Changes with every row that is not later than all before it.
    pub(crate) revision: Revision,
    /// All samples after this time are in the head.
    pub(crate) sealed_ms: i64,
    pub(crate) rows: PackedRows,
    pub(crate) boundary: SealBoundary,
    /// Encoded blocks, in the order they were made.
    pub(crate) young: Vec<YoungBlock>,
    /// Readers share the source's lock, so this has one of its own.
    pub(super) latest: Mutex<LatestRows>,
}

/// What stays in memory of a section that no longer receives rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IdleSection {
    pub(crate) span: TimeRange,
    pub(crate) revision: Revision,
    pub(crate) columns: u32,
    pub(crate) metrics: MetricFilter,
    /// Where the directory lists it.
    pub(super) group: Option<GroupId>,
    pub(crate) metrics_hash: u64,
    pub(crate) has_guests: bool,
    pub(crate) is_remote: bool,
    pub(crate) phase: SectionPhase,
}

/// Whether a section is receiving rows: see [`super::stale_markers`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum SectionPhase {
    /// No ordinary row has arrived since the broker started.
    #[default]
    Unknown,
    /// Its rows are arriving.
    Current,
    /// Its rows are arriving from a spool, after later ones of another schema or boot.
    Late,
    /// A stale marker follows its last row.
    Ended,
}

/// An encoded block that is not in a segment yet.
#[derive(Clone, Debug)]
pub(crate) struct YoungBlock {
    /// Unique in this process: the block's key in the cache.
    pub(crate) number: u64,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) rows: usize,
    /// How many seals had begun when the last of its rows came.
    pub(crate) seals_begun: u64,
    /// It is being written to a segment as it is.
    pub(crate) is_sealed: bool,
    pub(crate) body: BlockBytes,
}

impl HeadSection {
    pub(crate) fn new(schema: SectionSchema) -> Self {
        Self {
            schema_bytes: schema.bytes(),
            has_guests: schema.has_guests(),
            metrics_hash: schema.metrics_hash(),
            has_own_times: schema.section() == REMOTE_SECTION,
            phase: SectionPhase::Unknown,
            last_valid: Vec::new(),
            step_ms: 0,
            span: TimeRange::EMPTY,
            revision: Revision::next(),
            sealed_ms: i64::MIN,
            rows: PackedRows::new(schema.width()),
            boundary: SealBoundary::default(),
            young: Vec::new(),
            latest: Mutex::default(),
            schema,
        }
    }

    /// Adds rows on one side of the seal boundary.
    pub(crate) fn append(&mut self, rows: &RowTable, seals: u64, side: SealSide) {
        if side == SealSide::After {
            self.boundary.note(seals, self.rows.len());
            return self.rows.append(rows);
        }

        // The boundary is a count, so earlier rows have to be inserted in front of the later ones.
        let earlier = self.boundary.count(seals, self.rows.len());
        let mut later = RowTable::new(rows.columns);
        if earlier < self.rows.len() {
            let mut all = self.rows.take();
            later = all.split_off(earlier);
            self.rows.append(&all);
        }
        self.rows.append(rows);
        self.boundary = SealBoundary { seal: seals, count: self.rows.len() };
        self.rows.append(&later);
    }

    /// Whether it has rows that are in no segment.
    pub(crate) fn has_unsealed(&self) -> bool {
        0 < self.rows.len() || !self.young.is_empty()
    }

    pub(crate) fn latest(&self) -> MutexGuard<'_, LatestRows> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the latest time in its young blocks.
    pub(crate) fn young_end_ms(&self) -> i64 {
        self.young.iter().map(|young| young.last_ms).max().unwrap_or(i64::MIN)
    }

    /// Whether remote-write filled it.
    pub(crate) fn is_remote(&self) -> bool {
        self.schema.is_remote()
    }

    /// Notes the times of rows that were added.
    pub(crate) fn widen(&mut self, first_ms: i64, last_ms: i64) {
        if first_ms <= self.span.end_ms {
            self.revision = Revision::next();
        }
        self.span = self.span.widened(first_ms, last_ms);
    }
}

impl IdleSection {
    pub(super) fn new(schema: &SectionSchema) -> Self {
        Self {
            span: TimeRange::EMPTY,
            revision: Revision::next(),
            columns: u32::try_from(schema.width()).unwrap_or(u32::MAX),
            has_guests: schema.has_guests(),
            metrics_hash: schema.metrics_hash(),
            metrics: MetricFilter::of(schema.metric_hashes().iter().copied()),
            group: None,
            is_remote: schema.is_remote(),
            phase: SectionPhase::Unknown,
        }
    }
}

impl YoungBlock {
    /// Returns an unused block number.
    pub(crate) fn next_number() -> u64 {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        // Relaxed: it only has to differ.
        NEXT.fetch_add(1, Ordering::Relaxed)
    }
}

/// Returns whether a schema is one of remote-write, whose columns may share their times or have their own.
pub(crate) fn is_remote_schema(schema: &Schema) -> bool {
    schema.section.starts_with(REMOTE_SECTION)
}
