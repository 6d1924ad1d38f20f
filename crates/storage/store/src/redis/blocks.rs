//! Writes a segment's blocks to Redis, with their index entries and times to live.

use super::batch::ShardWrites;
use super::failpoint::{PlantedBug, has};
use super::keys::{BlockAddress, SegmentName, jittered_up, shard, span_ms};
use super::link::RedisLink;
use super::marks::{MarkField, MirrorMarks};
use super::mirror::RedisMirror;
use crate::block::{Block, BlockData};
use crate::compact::spare::RetentionLimits;
use crate::segment::{FooterEntry, OpenSegment, Segment};
use redis::RedisResult;
use std::sync::atomic::Ordering;

/// A block that is about to be written to Redis.
struct OutgoingBlock<'a> {
    source: u128,
    step_ms: u32,
    address: BlockAddress,
    bytes: &'a [u8],
    /// What remains of its retention.
    left_s: u64,
}

impl RedisMirror {
    /// Writes the blocks that Redis lacks. Returns `false` if a shutdown or an unreadable archive interrupted it.
    pub(super) fn write_segment(
        &mut self,
        link: &mut RedisLink,
        field: MarkField,
        segment: &Segment,
        now_ms: i64,
    ) -> RedisResult<bool> {
        let Ok(loaded) = segment.loaded() else {
            // Retention has removed it, or it is unreadable, which queries report.
            return Ok(true);
        };

        // A broker leaves only when Redis has all its segments, so adopted ones are usually there already.
        let name = SegmentName::of(segment, self.store_id.id);
        let former = (segment.origin != 0).then(|| MirrorMarks::read(link, &self.keys, name.store));
        let former = former.transpose()?;
        let was_written = |shard| {
            let mark = |marks: &MirrorMarks| marks.held(shard, MarkField::of(segment.step_ms));
            former.as_ref().is_some_and(|marks| name.number <= mark(marks))
        };

        // After one node of a Cluster has lost its data, only that node's shards are written again.
        let lacking = |entry: &&FooterEntry| {
            let shard = shard(entry.source);
            let is_marked = segment.number <= self.marks.held(shard, field);
            !(self.fence.is_refused(shard) || is_marked || was_written(shard))
        };
        let entries: Vec<FooterEntry> = loaded.entries().iter().filter(lacking).copied().collect();
        let fence = &mut self.fence;
        let cipher = &self.catalog.cipher;
        self.catalog.write(&entries, self.shared.expiry.expiry_ms(now_ms), &mut |writes| {
            cipher.exchange_keys(link)?;
            fence.send(link, writes)
        })?;

        // The announcement follows the hosts, since it makes other brokers read them. It precedes the
        // blocks, so that queries know that they may exist.
        self.announce_segment(link, segment, loaded.entries(), now_ms)?;

        let mut rest = entries.as_slice();
        while !rest.is_empty() {
            if self.stopping.load(Ordering::Acquire) {
                return Ok(false);
            }
            let (mut writes, mut blocks, mut bytes) = (ShardWrites::default(), 0, 0);
            while let Some((entry, others)) = rest.split_first() {
                if PIPELINE_BYTES <= bytes {
                    break;
                }
                rest = others;

                // Redis may keep blocks for a shorter time than the disk does; those past it are not sent.
                let Some(left_s) = self.left_s(segment.step_ms, entry.last_ms, now_ms) else {
                    continue;
                };
                let Ok(block) =
                    strobe_journal::cold::without_failure(|| read_block(&loaded, entry))
                else {
                    std::thread::park_timeout(ARCHIVE_PAUSE);
                    return Ok(false);
                };
                let Some(block) = block else {
                    log::warn!("{}: a damaged block is not mirrored", segment.path.display());
                    continue;
                };

                let address = BlockAddress::of(entry, name.store, name.number);
                let (source, step_ms) = (entry.source, segment.step_ms);
                self.add_block(
                    &mut writes,
                    &OutgoingBlock { source, step_ms, address, bytes: &block, left_s },
                );
                // Entries are sorted by source, so this prunes each index once.
                if others.first().is_none_or(|next| next.source != entry.source) {
                    self.prune_index(&mut writes, entry.source, segment.step_ms, now_ms);
                }
                blocks += 1;
                bytes += block.len();
            }

            // A block must not be in Redis without its data key, which may have changed during this pass.
            self.catalog.cipher.exchange_keys(link)?;
            self.fence.send(link, writes)?;
            self.update_counts(|counts| {
                counts.blocks += blocks;
                counts.bytes += u64::try_from(bytes).unwrap_or(0);
            });
        }
        Ok(true)
    }

    /// Adds the commands that store a block and index it.
    fn add_block(&self, writes: &mut ShardWrites, block: &OutgoingBlock<'_>) {
        let OutgoingBlock { source, step_ms, address, bytes, left_s } = *block;
        let key = self.keys.blocks(source, step_ms, address.first_ms);
        let name = address.to_string();

        // Lookups in the ordinary index reach back only one span, and would miss a longer block.
        let long = span_ms(step_ms) < address.last_ms.saturating_sub(address.first_ms);
        let (index, score) = if long {
            (self.keys.late_index(source), address.last_ms)
        } else {
            (self.keys.index(source, step_ms), address.first_ms)
        };

        let shard = shard(source);
        writes.cmd(shard, "HSET", &key).arg(&name).arg(&*self.catalog.cipher.encrypt(&key, bytes));
        if !has(PlantedBug::NoIndex) {
            writes.cmd(shard, "ZADD", &index).arg(score).arg(&name);
        }

        let ttl_s = jittered_up(left_s, &key);
        // A key must live as long as its newest block. `NX` sets a first expiry, and `GT` only extends it.
        for key in [&key, &index] {
            writes.cmd(shard, "EXPIRE", key).arg(ttl_s).arg("NX");
            writes.cmd(shard, "EXPIRE", key).arg(ttl_s).arg("GT");
        }
    }

    /// Removes expired blocks from a host's index.
    fn prune_index(&self, writes: &mut ShardWrites, source: u128, step_ms: u32, now_ms: i64) {
        let now_ms = self.shared.expiry.expiry_ms(now_ms);
        let keep_ms = self.retention_ms(step_ms);
        // Jitter lets a key live up to a twentieth longer.
        let gone_ms = now_ms.saturating_sub(keep_ms.saturating_add(keep_ms / 20));

        let (shard, index) = (shard(source), self.keys.index(source, step_ms));
        let first = gone_ms.saturating_sub(span_ms(step_ms));
        writes.cmd(shard, "ZREMRANGEBYSCORE", &index).arg("-inf").arg(format!("({first}"));
        if step_ms == 0 {
            let late = self.keys.late_index(source);
            writes.cmd(shard, "ZREMRANGEBYSCORE", &late).arg("-inf").arg(format!("({gone_ms}"));
        }
    }

    /// Returns the seconds that remain of a block's retention, or `None` if it is over.
    fn left_s(&self, step_ms: u32, last_ms: i64, now_ms: i64) -> Option<u64> {
        let keep_ms = self.retention_ms(step_ms);
        let now_ms = self.shared.expiry.clamp_ms(now_ms);
        let left_ms = last_ms.saturating_add(keep_ms).saturating_sub(now_ms);

        // A block from a clock that runs ahead gets no more than the full retention.
        u64::try_from(left_ms.min(keep_ms) / 1000).ok().filter(|left| 0 < *left)
    }

    pub(super) fn retention_ms(&self, step_ms: u32) -> i64 {
        match step_ms {
            0 => self.config.raw_ms,
            _ => RetentionLimits::of(&self.shared).config.retention_ms(step_ms),
        }
    }
}

fn read_block(loaded: &OpenSegment, entry: &FooterEntry) -> Option<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(entry.length).ok()?];
    loaded.file.read_exact_at(&mut bytes, entry.offset).ok()?;
    let is_rollup = Block::open(BlockData::Memory(&bytes)).ok()?.meta.step_ms != 0;
    if is_rollup {
        bytes.extend(loaded.times_trailer(entry).unwrap_or_default());
    }
    Some(bytes)
}

const ARCHIVE_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
const PIPELINE_BYTES: usize = 4 << 20;
