//! The fresh rows of a shard as a Redis stream, for consumers that do not want to wait for blocks.
//!
//! Committed rows are read from the WAL, and the first shard's mark records how far. After a failure rows
//! may be repeated, which `boot` and `seq` show, but none that the WAL still has is left out. The WAL has
//! at least the unsealed rows; after a longer outage Redis gets the rest only as blocks. Remote-write is
//! not streamed.

use super::batch::ShardWrites;
use super::catalog::{RedisCatalog, TTL_MIN_S};
use super::config::RedisConfig;
use super::keys::{RedisKeys, jittered, shard};
use crate::directory::WAL_DIR;
use crate::state::StoreState;
use crate::wal::pack::read_between;
use crate::wal::{self, WalRecord};
use redis::RedisResult;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::{Mutex, PoisonError};
use strobe_journal::JournalPosition;
use strobe_wire::frame::delta::{DeltaDecoder, DeltaLimits};
use strobe_wire::frame::{self, FramePayload};

/// Writes rows as they come; part of the mirror.
#[derive(Debug)]
pub(super) struct RowStream {
    shared: Arc<StoreState>,
    keys: RedisKeys,
    store: u64,
    /// The approximate length of a shard's stream; 0 turns the streams off.
    length_max: u64,
    ttl_s: u64,
    decoded: Mutex<Option<DecodedRows>>,
}

/// What the rows after a place in the WAL are relative to.
#[derive(Debug)]
struct DecodedRows {
    through: JournalPosition,
    decoder: DeltaDecoder,
}

/// What one pass has streamed.
#[derive(Default)]
pub(super) struct StreamProgress {
    pub(super) rows: u64,
    /// Whether the WAL has committed records beyond them.
    pub(super) has_more: bool,
}

impl RowStream {
    pub(super) fn new(shared: &Arc<StoreState>, config: &RedisConfig, store: u64) -> Self {
        Self {
            shared: Arc::clone(shared),
            keys: RedisKeys::new(&config.prefix),
            store,
            length_max: config.queue_max,
            decoded: Mutex::default(),
            ttl_s: u64::try_from(config.queue_ms / 1000).unwrap_or(0).max(TTL_MIN_S),
        }
    }

    /// Writes one batch of the rows that were committed after `mark`.
    pub(super) fn pass(
        &self,
        catalog: &RedisCatalog,
        mark: Option<JournalPosition>,
        send: &mut dyn FnMut(ShardWrites) -> RedisResult<()>,
    ) -> RedisResult<StreamProgress> {
        // The streams are for other programs, which could not read encrypted rows.
        if self.length_max == 0 || catalog.cipher.is_on() {
            return Ok(StreamProgress::default());
        }

        let through = self.shared.synced();
        // A mark beyond the end of the WAL belongs to a WAL that no longer exists.
        let from = mark.filter(|mark| *mark <= through).unwrap_or_default();
        if from == through {
            return Ok(StreamProgress::default());
        }

        let (mut writes, mut rows, mut shards) = (ShardWrites::default(), 0, BTreeSet::new());
        let dir = self.shared.config().dir.join(WAL_DIR);
        let mut decoded = self.decoded.lock().unwrap_or_else(PoisonError::into_inner);
        let mut decoder = decoded
            .take()
            .filter(|it| it.through == from)
            .map_or_else(|| decoder_at(&dir, from), |it| it.decoder);
        let read = read_between(&dir, from, through, BATCH_BYTES, &mut |record| match wal::decode(
            record,
        ) {
            Some(WalRecord::Schema(schema)) => catalog.add_schema(&mut writes, &schema),
            Some(WalRecord::Labels(source, labels)) => {
                catalog.add_labels(&mut writes, source, &labels);
            }
            Some(WalRecord::Delta(item)) => {
                rows += decoder
                    .decode(item)
                    .map_or(0, |bytes| self.add_row(&mut writes, &mut shards, bytes));
            }
            Some(WalRecord::Frame(bytes)) => rows += self.add_row(&mut writes, &mut shards, bytes),
            _ => {}
        });

        // A new file starts with an empty decoder.
        *decoded = read
            .as_ref()
            .ok()
            .filter(|at| at.file == from.file)
            .map(|&through| DecodedRows { through, decoder });

        // An unreadable WAL must not block the stream forever. Those rows still arrive as blocks.
        let at = read.unwrap_or_else(|error| {
            log::warn!("{error}: rows up to the newest are missing from the Redis stream");
            through
        });

        for shard in shards {
            let key = self.keys.queue(shard);
            writes.cmd(shard, "EXPIRE", &key).arg(jittered(self.ttl_s, &key));
        }
        send(writes)?;

        // The mark is sent only after Redis has accepted the rows, so a failure cannot skip any.
        let mut writes = ShardWrites::default();
        writes.cmd(0, "HSET", &self.keys.mark(0, self.store)).arg("wal").arg(format_position(at));
        send(writes)?;
        Ok(StreamProgress { rows, has_more: at < through })
    }

    /// Adds a frame if it is a row. Returns the number of rows added, 0 or 1.
    fn add_row(&self, writes: &mut ShardWrites, shards: &mut BTreeSet<usize>, bytes: &[u8]) -> u64 {
        let Ok(frame) = frame::open(bytes) else { return 0 };
        let FramePayload::Row(row) = frame.payload else { return 0 };
        let header = frame.header;
        let shard = shard(header.host.0);

        // A missing value is sent as 0 to keep the columns in place. `valid` tells it from a real 0.
        let values: Vec<u8> =
            row.values().flat_map(|value| value.unwrap_or(0).to_le_bytes()).collect();

        // `~` lets Redis trim whole nodes of the stream, which is much cheaper than an exact length.
        let entry = writes.cmd(shard, "XADD", &self.keys.queue(shard));
        entry.arg("MAXLEN").arg("~").arg(self.length_max).arg("*");
        entry.arg("host").arg(header.host.to_string()).arg("boot").arg(header.boot.to_string());
        entry.arg("seq").arg(header.seq.0).arg("t").arg(header.wall_ns.div_euclid(1_000_000));
        entry.arg("schema").arg(format!("{:016x}", header.schema.0));
        entry.arg("values").arg(values).arg("valid").arg(row.valid());
        shards.insert(shard);
        1
    }
}

/// Reads a WAL file from its start up to `position`.
fn decoder_at(dir: &Path, position: JournalPosition) -> DeltaDecoder {
    let mut decoder = DeltaDecoder::new(DeltaLimits::FILE);
    let read = read_between(
        dir,
        JournalPosition { offset: 0, ..position },
        position,
        usize::MAX,
        &mut |record| {
            if let [wal::DELTA, item @ ..] = record {
                decoder.decode(item);
            }
        },
    );
    if let Err(error) = read {
        log::warn!("{error}: some rows are missing from the Redis stream");
    }
    decoder
}

/// Formats a WAL position for a mark.
pub(super) fn format_position(at: JournalPosition) -> String {
    format!("{:x}.{:x}", at.file, at.offset)
}

pub(super) fn parse_position(text: &str) -> Option<JournalPosition> {
    let (file, offset) = text.split_once('.')?;
    let number = |digits| u64::from_str_radix(digits, 16).ok();
    Some(JournalPosition { file: number(file)?, offset: number(offset)? })
}

/// How much of the WAL one pass reads.
const BATCH_BYTES: usize = 512 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_read_as_it_was_written() {
        let at = JournalPosition { file: 0x1f, offset: 99 };
        assert_eq!(parse_position(&format_position(at)), Some(at));
        assert_eq!(
            (parse_position(""), parse_position("1"), parse_position("x.1")),
            (None, None, None)
        );
    }
}
