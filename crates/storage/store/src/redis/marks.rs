//! Marks record in Redis how far each shard has this store's segments.

use super::batch::CommandBatch;
use super::keys::{RedisKeys, SHARDS};
use super::link::RedisLink;
use super::stores::KnownStores;
use super::stream;
use redis::RedisResult;
use strobe_journal::JournalPosition;

/// The marks as they were last read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct MirrorMarks {
    /// For each shard, the last completely written raw segment and rollup segment.
    pub(super) shards: Vec<(u64, u64)>,
    /// For each shard, the last imported segment: see [`super::SegmentImport`].
    pub(super) imports: Vec<u64>,
    /// Whether any shard has a mark of this store.
    pub(super) are_ours: bool,
    /// The end of the blocks that Redis may have and this directory lacks.
    pub(super) elsewhere_ms: i64,
    /// The position up to which the WAL's rows are in the streams.
    pub(super) wal: Option<JournalPosition>,
    /// The progress of all stores that have written to this Redis.
    pub(super) stores: KnownStores,
}

/// The kind of segment that a mark counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MarkField {
    /// Raw samples.
    Raw,
    /// Rollups.
    Rollup,
    /// Both kinds, from before Redis was attached.
    Import,
}

impl MarkField {
    /// Returns the field for a segment that is not imported.
    pub(super) fn of(step_ms: u32) -> Self {
        if step_ms == 0 { Self::Raw } else { Self::Rollup }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::Rollup => "rollup",
            Self::Import => "import",
        }
    }
}

impl MirrorMarks {
    pub(super) fn none() -> Self {
        Self {
            shards: vec![(0, 0); SHARDS],
            imports: vec![0; SHARDS],
            are_ours: false,
            elsewhere_ms: i64::MIN,
            wal: None,
            stores: KnownStores::default(),
        }
    }

    /// Reads all marks in one batch.
    pub(super) fn read(link: &mut RedisLink, keys: &RedisKeys, store: u64) -> RedisResult<Self> {
        let mut batch = CommandBatch::default();
        for shard in 0..SHARDS {
            let fields = ["store", "raw", "rollup", "elsewhere", "wal", "import"];
            batch.cmd("HMGET", &keys.mark(shard, store)).arg(&fields);
        }
        KnownStores::ask(&mut batch, keys);

        let me = format!("{store:016x}");
        let mut marks = Self { shards: Vec::new(), imports: Vec::new(), ..Self::none() };

        // The list of stores was asked for last. The other answers are the shards, in order.
        let mut answers = link.query(&batch)?;
        let stores = answers.pop().unwrap_or(::redis::Value::Nil);
        marks.stores = KnownStores::read(&::redis::from_redis_value(stores)?);

        for answer in answers {
            let (store, raw, rollup): (Option<String>, Option<u64>, Option<u64>);
            let (elsewhere_ms, wal, import): (Option<i64>, Option<String>, Option<u64>);
            (store, raw, rollup, elsewhere_ms, wal, import) = ::redis::from_redis_value(answer)?;

            // A mark that is missing or another store's counts as zero, so the shard is filled again.
            let ours = store.as_ref() == Some(&me);
            let mark = (raw.unwrap_or(0), rollup.unwrap_or(0));
            marks.shards.push(if ours { mark } else { (0, 0) });
            marks.imports.push(import.filter(|_| ours).unwrap_or(0));
            if ours {
                // Only the first shard's mark has a WAL position. Of `elsewhere` the latest is the safe
                // one, as too early a time would hide blocks from queries.
                marks.are_ours = true;
                marks.wal = marks.wal.or_else(|| stream::parse_position(wal.as_deref()?));
                marks.elsewhere_ms = marks.elsewhere_ms.max(elsewhere_ms.unwrap_or(i64::MIN));
            }
        }
        Ok(marks)
    }

    /// Returns one mark of a shard.
    pub(super) fn held(&self, shard: usize, field: MarkField) -> u64 {
        let mark = self.shards.get(shard).copied().unwrap_or_default();
        match field {
            MarkField::Raw => mark.0,
            MarkField::Rollup => mark.1,
            MarkField::Import => self.imports.get(shard).copied().unwrap_or_default(),
        }
    }

    /// Advances the marks without asking Redis. Only a planted bug does that.
    pub(super) fn note(&mut self, field: MarkField, number: u64) {
        for mark in &mut self.shards {
            match field {
                MarkField::Raw => mark.0 = number,
                MarkField::Rollup => mark.1 = number,
                MarkField::Import => {}
            }
        }
    }

    /// Returns the lowest mark among the shards that `is_included` accepts.
    pub(super) fn least(&self, step_ms: u32, is_included: impl Fn(usize) -> bool) -> u64 {
        let included = (0..self.shards.len()).filter(|shard| is_included(*shard));
        included.map(|shard| self.held(shard, MarkField::of(step_ms))).min().unwrap_or(u64::MAX)
    }
}
