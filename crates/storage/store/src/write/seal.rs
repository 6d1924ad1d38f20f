//! Sealing: the head's rows become the blocks of a segment, a few sources per tick.
//!
//! A job takes all rows before its cut. They are encoded, and stay readable in the head as young blocks
//! until the segment is synced. Rows that arrive while the job runs, late ones included, wait for the next.

use super::head::SeriesSource;
use super::latest_rows::LatestRows;
use super::remote_staging;
use super::section::{HeadSection, YoungBlock};
use super::spill::{BlockBytes, SpillFile};
use super::young::{decode_body, encode_rows};
use crate::StoreError;
use crate::block::encode::LEVEL_SEALED;
use crate::block::{ROWS_MAX, RowTable};
use crate::segment::SegmentWriter;
use crate::state::StoreState;
use std::path::PathBuf;
use std::sync::Arc;

/// A running seal. Call [`Self::step`] until it returns `true`, then [`Self::finish`].
#[derive(Debug)]
pub(crate) struct SealJob {
    pub(crate) cut_ms: i64,
    /// Its number among the seals.
    number: u64,
    wal_through: u64,
    remaining: Vec<Arc<SeriesSource>>,
    out: SegmentWriter,
    /// (source, schema) of each block in the segment.
    written: Vec<(Arc<SeriesSource>, u64)>,
}

impl SealJob {
    /// Begins a seal. The WAL files up to `wal_through` must be closed, and all their rows in the head.
    pub(crate) fn new(
        path: PathBuf,
        cut_ms: i64,
        wal_through: u64,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let mut sources = shared.sources();
        // They are popped from the end, which puts them into the file in ascending order.
        sources.sort_by_key(|source| std::cmp::Reverse(source.id));

        let out = SegmentWriter::new(path, 0)?;
        let number = shared.begin_seal();
        Ok(Self { cut_ms, number, wal_through, remaining: sources, out, written: Vec::new() })
    }

    /// Seals up to `sources` sources that have rows. Returns whether all are done.
    pub(crate) fn step(&mut self, sources: usize, spill: &SpillFile) -> Result<bool, StoreError> {
        let mut sealed = 0;
        while sealed < sources {
            let Some(source) = self.remaining.pop() else { return Ok(true) };

            // Staging goes first, since it adds rows and blocks to the sections that are sealed next.
            let mut blocks = Vec::new();
            let labels = {
                let mut state = source.write();
                // Steps are paced, so counting the hosts that are gone would make each seal slower than the last.
                sealed += usize::from(state.has_unsealed());
                remote_staging::seal(source.id, &mut state, self.cut_ms, self.number);
                for (&id, section) in &mut state.sections {
                    let unsealed = section.young.iter().filter(|young| !young.is_sealed);
                    let had_memory = unsealed.map(|young| young.body.memory_bytes()).sum::<usize>();
                    seal_rows(source.id, id, section, self.cut_ms, self.number)?;

                    // The head needs its copy until the whole job ends. That copy moves out of memory, unless it
                    // fits where its young blocks were.
                    let own = section.young.iter_mut().filter(|young| young.is_sealed);
                    for (index, young) in own.enumerate() {
                        blocks.push((id, section.schema.clone(), young.body.clone()));
                        if let BlockBytes::Memory(bytes) = &young.body
                            && (index > 0 || had_memory < bytes.len())
                        {
                            young.body = spill.put(Arc::clone(bytes));
                        }
                    }
                }
                state.stored_labels()
            };

            // The source is unlocked by now, so its readers do not wait for these writes.
            for (id, schema, body) in blocks {
                self.out.write_block(
                    &labels,
                    &schema.to_plain(),
                    &body.bytes().map_err(corrupt)?,
                )?;
                self.written.push((Arc::clone(&source), id));
            }
        }
        Ok(self.remaining.is_empty())
    }

    /// Syncs and publishes the segment, and drops its blocks from the head. Returns how many they were.
    pub(crate) fn finish(self, shared: &StoreState) -> Result<usize, StoreError> {
        if self.out.is_empty() {
            self.out.discard();
        } else {
            shared.add_segment(self.out.finish(self.cut_ms, self.wal_through)?);
        }

        // The segment is visible first, so a reader may find a block twice but never misses it.
        for (source, schema) in &self.written {
            if let Some(section) = source.write().sections.get_mut(schema) {
                section.young.retain(|young| !young.is_sealed);
                section.sealed_ms = section.sealed_ms.max(self.cut_ms.min(section.span.end_ms));
            }
        }
        shared.names().sweep();
        Ok(self.written.len())
    }

    pub(crate) fn wal_through(&self) -> u64 {
        self.wal_through
    }
}

/// Encodes the rows that arrived before the seal began and lie before its cut as sealed blocks.
fn seal_rows(
    source: u128,
    id: u64,
    section: &mut HeadSection,
    cut_ms: i64,
    seal: u64,
) -> Result<(), StoreError> {
    // Staging has encoded these blocks already.
    if section.has_own_times {
        return Ok(());
    }

    // Young blocks are decoded and encoded again as one, so the sealed bytes depend only on the rows and
    // not on how they happened to be batched.
    let columns = section.schema.width();
    let due = || section.young.iter().filter(|young| young.seals_begun < seal);
    let rows_max = due().map(|young| young.rows).sum::<usize>() + section.rows.len();
    let (mut before, mut after) =
        (RowTable::with_capacity(columns, rows_max), RowTable::new(columns));
    for young in due() {
        let rows = decode_body(&young.body).map_err(corrupt)?;
        rows.split(cut_ms, &mut before, &mut after);
    }
    let count = section.boundary.count(seal, section.rows.len());
    let mut newest = section.rows.take();
    let since = newest.split_off(count);
    newest.split(cut_ms, &mut before, &mut after);

    // Rows past the cut wait for the next seal, in the same buffer. A new one would come from the sealing
    // thread's heap, and leave as large a hole in the writer's.
    section.young.retain(|young| seal <= young.seals_begun);
    after.append(since);
    section.rows.append(&after);
    section.boundary.clear();
    *section.latest() = LatestRows::default();

    // A block's rows are bounded, so a flood of late rows makes further blocks.
    before.sort();
    for rows in before.into_chunks(ROWS_MAX) {
        let block = encode_rows(source, id, section, rows, LEVEL_SEALED);
        section.young.push(YoungBlock { is_sealed: true, ..block });
    }
    Ok(())
}

fn corrupt(why: impl std::fmt::Display) -> StoreError {
    let why = why.to_string();
    StoreError::Corrupt { path: PathBuf::from("young"), offset: 0, why }
}

#[cfg(test)]
mod tests;
