//! The recorder's window: a fixed ring of blocks in which the newest replaces the oldest.

use super::second_stats::SecondStats;
use super::trigger::BurstReason;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use strobe_wire::burst::{BURST_BYTES_MAX, BurstPacker};
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::{ColumnKind, Schema};
pub(super) use strobe_wire::sync::lock;

/// What the recorder's thread and the sampler's share: the blocks, the burst in progress and the
/// statistics.
#[derive(Debug)]
pub(super) struct BlockWindow {
    blocks: Vec<RecordedBlock>,
    /// The number of the next block. A block's index is its number modulo the count of blocks.
    next: u64,
    window_ns: u64,
    transfer: Option<BurstTransfer>,
    /// Blocks up to this one were sent.
    shipped: u64,
    /// Bursts that have begun and are not reported yet, at most [`BEGUN_MAX`].
    starts: Vec<BurstStart>,
    lost: u64,
    stats: SecondStats,
    pub(super) row: Option<SecondRow>,
}

/// A finished block of packed samples.
#[derive(Clone, Debug)]
pub(super) struct RecordedBlock {
    pub(super) tag: BlockTag,
    /// Kept here because the schema table may evict it while the block is still in the window.
    pub(super) schema: Option<Arc<Schema>>,
    pub(super) columns: u16,
    pub(super) samples: u16,
    length: usize,
    bytes: Box<[u8]>,
}

/// A block's time span and schema.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockTag {
    pub(super) first: TickTime,
    pub(super) last_ns: u64,
    pub(super) schema: SchemaId,
}

#[derive(Clone, Copy, Debug)]
struct BurstTransfer {
    next: u64,
    until_ns: u64,
    /// The burst's last block is in the window.
    ended: bool,
}

/// When and why a burst began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct BurstStart {
    pub(super) reason: BurstReason,
    pub(super) at: TickTime,
    /// How much of the time before is sent.
    pub(super) before_ns: u64,
}

/// A row of the second's statistics.
#[derive(Debug)]
pub(super) struct SecondRow {
    pub(super) schema: Arc<Schema>,
    pub(super) id: SchemaId,
    pub(super) values: Vec<u64>,
    pub(super) valid: Vec<u8>,
}

impl Default for BlockTag {
    fn default() -> Self {
        let first = TickTime { wall_ns: 0, boottime_ns: 0 };
        Self { first, last_ns: 0, schema: SchemaId(0) }
    }
}

impl RecordedBlock {
    pub(super) fn packed(&self) -> &[u8] {
        self.bytes.get(..self.length).unwrap_or(&[])
    }
}

impl BlockWindow {
    pub(super) fn new(window_ms: u64) -> Self {
        // One block per 625 ms is 6 KiB a second, three times what a busy host with 50 columns needs.
        let blocks = usize::try_from(window_ms / BLOCK_MS).unwrap_or(usize::MAX);

        // All blocks are allocated now, so that recording allocates none.
        let block = RecordedBlock {
            tag: BlockTag::default(),
            schema: None,
            columns: 0,
            samples: 0,
            length: 0,
            bytes: vec![0; BURST_BYTES_MAX].into(),
        };

        Self {
            blocks: vec![block; blocks.clamp(4, BLOCKS_MAX)],
            next: 1,
            window_ns: window_ms.saturating_mul(1_000_000),
            transfer: None,
            shipped: 0,
            starts: Vec::new(),
            lost: 0,
            stats: SecondStats::default(),
            row: None,
        }
    }

    /// Stores a block in place of the oldest.
    pub(super) fn put(
        &mut self,
        tag: BlockTag,
        schema: Option<&Arc<Schema>>,
        packer: &BurstPacker,
    ) {
        let count = self.count();
        if let Some(transfer) = &mut self.transfer
            && transfer.next + count <= self.next
        {
            // The block about to be overwritten belongs to the burst, and the sampler has not fetched it.
            transfer.next += 1;
            self.lost += 1;
        }

        let place = self.index_of(self.next);
        if let Some(block) = self.blocks.get_mut(place) {
            let packed = packer.packed();
            if let Some(bytes) = block.bytes.get_mut(..packed.len()) {
                bytes.copy_from_slice(packed);
            }
            block.schema = schema.cloned();
            (block.tag, block.length, block.samples) = (tag, packed.len(), packer.samples());
            block.columns = u16::try_from(packer.columns()).unwrap_or(0);
        }
        self.next += 1;
    }

    /// Starts a burst, or extends the current one. `open_ns` is the start of the block still being packed.
    pub(super) fn begin_burst(&mut self, reason: BurstReason, now: TickTime, open_ns: u64) {
        // A quiet host packs so well that the oldest blocks may lie before the configured window.
        let from_ns = now.boottime_ns.saturating_sub(self.window_ns);
        let oldest = self.next.saturating_sub(self.count()).max(1);
        let inside =
            |number: &u64| self.block(*number).is_some_and(|block| from_ns <= block.tag.last_ns);
        let first = (oldest..self.next).find(inside).unwrap_or(self.next);
        let first_ns = self.block(first).filter(|_| first < self.next);
        let first_ns = first_ns.map_or(open_ns, |block| block.tag.first.boottime_ns);
        let before_ns = now.boottime_ns.saturating_sub(first_ns.max(from_ns));

        // Blocks that an earlier burst has sent are not sent again.
        let next =
            self.transfer.map_or_else(|| first.max(self.shipped + 1), |transfer| transfer.next);
        let until_ns = now.boottime_ns.saturating_add(AFTER_NS);
        self.transfer = Some(BurstTransfer { next, until_ns, ended: false });

        // Beyond the bound a burst still extends the transfer, but is not reported separately.
        if self.starts.len() < BEGUN_MAX {
            self.starts.push(BurstStart { reason, at: now, before_ns });
        }
    }

    /// Returns whether the burst has reached its last sample.
    pub(super) fn is_burst_over(&self, now_ns: u64) -> bool {
        self.transfer.is_some_and(|transfer| !transfer.ended && transfer.until_ns <= now_ns)
    }

    /// Notes that the burst's last block has been stored.
    pub(super) fn end_burst(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            transfer.ended = true;
        }
    }

    /// Returns the burst's next block, which from then on counts as sent.
    pub(super) fn next_to_send(&mut self) -> Option<&RecordedBlock> {
        let transfer = self.transfer.as_mut()?;
        if transfer.next < self.next {
            let number = transfer.next;
            transfer.next += 1;
            self.shipped = number;
            return self.block(number);
        }

        // Having caught up with the recorder is not the end: more blocks may belong to the burst.
        if transfer.ended {
            self.transfer = None;
        }
        None
    }

    #[cfg(test)]
    pub(super) fn lost(&self) -> u64 {
        self.lost
    }

    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.transfer.is_none() && self.starts.is_empty()
    }

    pub(super) fn take_starts(&mut self) -> Vec<BurstStart> {
        std::mem::take(&mut self.starts)
    }

    pub(super) fn set_stats(&mut self, stats: SecondStats, table: &SchemaTableState) {
        let mut columns = stats.columns();
        let gauge = ColumnKind::Gauge { scale: 0 };
        columns.push(crate::collectors::column("strobe_recorder_samples", &[], gauge));
        columns.push(crate::collectors::column("strobe_recorder_blocks_lost", &[], gauge));

        let (values, valid) = (vec![0; columns.len()], vec![0; columns.len().div_ceil(8)]);
        let schema = Arc::new(Schema { section: "second".to_owned(), columns });
        let id = table.publish(&schema);
        self.stats = stats;
        self.row = Some(SecondRow { schema, id, values, valid });
    }

    pub(super) fn add_to_stats(&mut self, now_ns: u64, values: &[Option<u64>]) {
        self.stats.add(now_ns, values);
    }

    /// Returns the statistics of the time since the last call.
    pub(super) fn take_stats(&mut self) -> Option<&SecondRow> {
        let row = self.row.as_mut()?;
        row.valid.fill(0);
        let samples = u64::try_from(self.stats.samples()).unwrap_or(0);
        let mut put = |index: usize, value: Option<u64>| {
            if let Some(place) = row.values.get_mut(index) {
                *place = value.unwrap_or(0);
            }
            if let Some(byte) = row.valid.get_mut(index / 8) {
                *byte |= u8::from(value.is_some()) << (index % 8);
            }
        };

        // The last two columns are the recorder's own counts, appended in `set_stats`.
        self.stats.take(&mut put);
        let last = row.schema.columns.len().saturating_sub(2);
        put(last, Some(samples));
        put(last + 1, Some(self.lost));
        self.row.as_ref()
    }

    fn block(&self, number: u64) -> Option<&RecordedBlock> {
        self.blocks.get(self.index_of(number))
    }

    fn count(&self) -> u64 {
        u64::try_from(self.blocks.len()).unwrap_or(u64::MAX)
    }

    fn index_of(&self, number: u64) -> usize {
        usize::try_from(number % self.count()).unwrap_or(0)
    }
}

/// How long a burst continues after its trigger.
pub(super) const AFTER_NS: u64 = 10_000_000_000;
const BLOCK_MS: u64 = 625;
/// 375 KiB.
const BLOCKS_MAX: usize = 96;
/// How many bursts that begin within one tick are reported separately.
pub(super) const BEGUN_MAX: usize = 8;
