//! Young blocks: rows that are encoded early to get them out of memory, and again when they are sealed. Only
//! the second encoding is compressed.

use super::latest_rows::YOUNG_ROWS;
use super::section::{HeadSection, YoungBlock};
use super::spill::{BlockBytes, SpillFile};
use crate::DecodeError;
use crate::block::encode::{BlockContent, LEVEL_YOUNG, encode};
use crate::block::{Block, BlockData, BlockMeta, ROWS_MAX, RowTable};
use std::sync::Arc;
use strobe_wire::schema::ColumnKind;

/// Encodes a section's packed rows as a young block once there are enough of them.
pub(crate) fn encode_young_if_due(
    source: u128,
    id: u64,
    section: &mut HeadSection,
    spill: &SpillFile,
    seals: u64,
) {
    if section.rows.len() < rows_wanted(source, section) {
        return;
    }
    let before = section.boundary.count(seals, section.rows.len());
    let mut rows = section.rows.take();
    section.boundary.clear();
    let mut seals_begun = seals;
    if 0 < before {
        // A seal began among these rows, and a block must lie entirely on one side of that.
        section.rows.append(&rows.split_off(before));
        seals_begun = seals.saturating_sub(1);
    }
    section.latest().on_young_block(&rows, section.young_end_ms());

    // A backfill may bring more rows at once than a block has.
    while ROWS_MAX < rows.len() {
        let rest = rows.split_off(ROWS_MAX);
        push_young(source, id, section, std::mem::replace(&mut rows, rest), seals_begun, spill);
    }
    push_young(source, id, section, rows, seals_begun, spill);

    // Many small blocks are merged into one, which is smaller and is opened only once.
    let small = |young: &&YoungBlock| {
        !young.is_sealed
            && young.rows < YOUNG_ROWS * BLOCKS_PER_MERGE
            && young.seals_begun == seals_begun
    };
    if section.young.iter().rev().take_while(small).count() < BLOCKS_PER_MERGE {
        return;
    }

    let first = section.young.len() - BLOCKS_PER_MERGE;
    let mut rows = RowTable::new(section.schema.width());
    for young in section.young.iter().skip(first) {
        // A block that does not decode is left as it is, and the seal reports it.
        let Ok(more) = decode_body(&young.body) else { return };
        rows.append(more);
    }
    section.young.truncate(first);
    push_young(source, id, section, rows, seals_begun, spill);
}

/// Returns how many packed rows make a young block of this source: [`YOUNG_ROWS`] on average.
///
/// A start and every seal make all sources count their rows from the same moment. With one length for all, a
/// whole fleet would be encoded in the same second, and no commit would be made meanwhile.
fn rows_wanted(source: u128, section: &HeadSection) -> usize {
    // Floats take most of their 8 bytes in packed rows.
    if section.is_remote() && section.schema.width() >= REMOTE_WIDTH_MIN {
        return REMOTE_YOUNG_ROWS;
    }

    // Until the shortest blocks are due, a whole fleet's rows pile up. A shorter first one lowers that peak.
    let is_first = section.young.is_empty() && section.sealed_ms == i64::MIN;
    let shortest = if is_first { YOUNG_ROWS / 3 } else { YOUNG_ROWS * 2 / 3 };

    let [byte, ..] = source.to_le_bytes();
    shortest + usize::from(byte) % (YOUNG_ROWS * 2 / 3)
}

/// Adds a young block of rows that arrived when `seals_begun` seals had begun.
fn push_young(
    source: u128,
    id: u64,
    section: &mut HeadSection,
    rows: RowTable,
    seals_begun: u64,
    spill: &SpillFile,
) {
    let mut young = encode_rows(source, id, section, rows, LEVEL_YOUNG);
    young.seals_begun = seals_begun;
    if let BlockBytes::Memory(bytes) = young.body {
        young.body = if section.is_remote() { spill.keep_or_put(bytes) } else { spill.put(bytes) };
    }
    section.young.push(young);
}

pub(super) fn encode_rows(
    source: u128,
    id: u64,
    section: &HeadSection,
    mut rows: RowTable,
    level: i32,
) -> YoungBlock {
    // Rows are kept in arrival order, but a block needs ascending times without repeats.
    rows.sort();
    let kinds: Vec<ColumnKind> = section.schema.kinds().collect();
    let meta = BlockMeta { source, schema: id, step_ms: 0 };

    YoungBlock {
        number: YoungBlock::next_number(),
        first_ms: rows.times.first().copied().unwrap_or(i64::MAX),
        last_ms: rows.times.last().copied().unwrap_or(i64::MIN),
        rows: rows.len(),
        seals_begun: 0,
        is_sealed: false,
        body: BlockBytes::Memory(Arc::new(encode(&meta, BlockContent::Rows(&rows), &kinds, level))),
    }
}

pub(super) fn decode_body(body: &BlockBytes) -> Result<RowTable, DecodeError> {
    decode_rows(&body.bytes()?)
}

pub(crate) fn decode_rows(bytes: &[u8]) -> Result<RowTable, DecodeError> {
    Block::open(BlockData::Memory(bytes))?.rows()
}

/// More than a section makes between two seals at one row a second, so that it is spared the merge.
const BLOCKS_PER_MERGE: usize = 18;
const REMOTE_YOUNG_ROWS: usize = 12;
/// Below this, a block takes as much memory as its rows.
const REMOTE_WIDTH_MIN: usize = 16;
