//! Reads the history of stores that only Redis has, as their own brokers would have.
//!
//! Each such store is read by itself, since each has its own horizon and was rolled up to its own point
//! ([`crate::redis::foreign`]). The results are then merged like those of peers.

use super::finder::SeriesLocation;
use super::rollup_merge::RollupMerge;
use super::scan::SampleSink;
use super::scan_buffers::ScanBuffers;
use super::selected_part::SelectedPart;
use crate::DecodeError;
use crate::block::{Block, BlockData, GROUP_COLUMNS, GatheredSeries};
use crate::compact::horizon::ResolutionFloors;
use crate::compact::level::{HOURS, MINUTES};
use crate::names::SectionSchema;
use crate::redis::foreign::{ForeignSection, windows_of};
use crate::redis::{BlockAddress, ForeignRollups, LineageKey};

use crate::{Store, StoreError, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use strobe_wire::schema::STALE;

/// One series in one section of a foreign store.
#[derive(Clone, Copy)]
struct ForeignColumn<'a> {
    source: u128,
    schema: &'a SectionSchema,
    column: usize,
    blocks: &'a ForeignSection,
    floors: ResolutionFloors,
    range: TimeRange,
}

/// Reads one block, or says why it is damaged.
type ReadBlock<'r> = dyn FnMut(&BlockAddress, &Block<'_>) -> Result<(), DecodeError> + 'r;

impl Store {
    /// Adds the foreign stores' samples to `buffers.gathered`.
    pub(super) fn gather_foreign(
        &self,
        part: &SelectedPart,
        locations: &[SeriesLocation],
        range: TimeRange,
        buffers: &mut ScanBuffers,
    ) -> Result<(), StoreError> {
        let Some(listed) = self.list_foreign(part, range) else { return Ok(()) };

        for store in &listed.foreign {
            let floors = store.floors;
            let at_own_level = |step| floors.clip(step, range);
            let before_floor = |step| {
                let floor_ms = if step == 0 { floors.raw_ms } else { floors.minutes_ms };
                TimeRange::new(range.start_ms, range.end_ms.min(floor_ms.saturating_sub(1)))
            };

            let passes: [(_, &dyn Fn(u32) -> TimeRange); 2] = [
                (store.unrolled_blocks(range), &before_floor),
                (store.current_blocks(), &at_own_level),
            ];
            for (blocks, range_of_step) in passes {
                if store.rollups != ForeignRollups::Needed && blocks.has_rollups_in(range_of_step) {
                    self.note(LATE_AFTER_BACKUP.to_owned());
                }
                let sink = SampleSink { room: buffers.room(), out: &mut buffers.gathered };
                self.gather_from_redis(&part.source, locations, &blocks, range_of_step, sink)?;
            }
        }
        Ok(())
    }

    /// Merges the foreign stores' rows of one series into `local`, the rows of this directory.
    pub(super) fn join_foreign_rows(
        &self,
        part: &SelectedPart,
        location: &SeriesLocation,
        range: TimeRange,
        local: &mut RollupMerge,
    ) -> Result<(), StoreError> {
        let Some(listed) = self.list_foreign(part, range) else { return Ok(()) };
        let new = || RollupMerge::new(local.asked_ms());

        let mut lineages: BTreeMap<(bool, LineageKey), RollupMerge> = BTreeMap::new();
        for store in &listed.foreign {
            let mut rows = new();
            for &(id, column) in &location.sections {
                let Some(blocks) = store.sections.get(&id) else { continue };
                let Some(schema) = self.shared.section_schema(&part.source, id) else { continue };
                let (source, floors) = (part.source.id, store.floors);
                let wanted =
                    ForeignColumn { source, schema: &schema, column, blocks, floors, range };
                self.add_foreign_column(wanted, &mut rows)?;
            }
            rows.fold();
            lineages.entry((store.is_relative, store.lineage)).or_insert_with(new).join_copy(rows);
        }

        let (mut relatives, mut unrelated) = (new(), new());
        for ((is_relative, _), rows) in lineages {
            if is_relative { relatives.join(rows) } else { unrelated.join(rows) }
        }
        local.join_copy(relatives);
        local.join(unrelated);
        Ok(())
    }

    /// Adds each hour from the coarsest level that has all of it.
    fn add_foreign_column(
        &self,
        wanted: ForeignColumn<'_>,
        rows: &mut RollupMerge,
    ) -> Result<(), StoreError> {
        let ForeignColumn { source, schema, column, blocks, range, .. } = wanted;
        let columns = schema.width();
        let is_hourly = rows.asked_ms() == i64::from(HOURS.step_ms);

        let from_raw = wanted.windows_from_raw();
        self.add_foreign_samples(wanted, &from_raw, rows)?;

        let mut from_minutes = blocks.minutes.clone();
        from_minutes.retain(|window, block| {
            !(from_raw.contains(window) || is_hourly && blocks.is_in_hours(block))
        });
        self.read_foreign(
            source,
            MINUTES.step_ms,
            from_minutes.values().copied(),
            &mut |_, block| rows.add_block(block, column, columns, range),
        )?;
        if !is_hourly {
            return Ok(());
        }

        let replaced: BTreeSet<i64> = from_minutes.into_keys().chain(from_raw).collect();
        self.read_foreign(
            source,
            HOURS.step_ms,
            blocks.hours.values().copied(),
            &mut |address, block| {
                let day_ms = HOURS.window_start(address.first_ms);
                let mut rest = range;
                for window in replaced.range(day_ms..day_ms + HOURS.window_ms) {
                    let before = TimeRange::new(rest.start_ms, rest.end_ms.min(*window));
                    rows.add_block(block, column, columns, before)?;
                    rest.start_ms = rest.start_ms.max(window + MINUTES.window_ms + 1);
                }
                rows.add_block(block, column, columns, rest)
            },
        )
    }

    /// Adds all samples of the windows `from_raw`, and elsewhere those that are in no rollup.
    fn add_foreign_samples(
        &self,
        wanted: ForeignColumn<'_>,
        from_raw: &BTreeSet<i64>,
        rows: &mut RollupMerge,
    ) -> Result<(), StoreError> {
        let ForeignColumn { source, schema, column, blocks, floors, range } = wanted;
        let kind = schema.kind(column);
        let is_needed = |block: &BlockAddress, window| {
            from_raw.contains(&window) || !blocks.is_in_minutes(block, window, floors)
        };
        let mut needed: Vec<&BlockAddress> = blocks.raw.iter().collect();
        needed.retain(|block| windows_of(block, range).any(|window| is_needed(block, window)));

        // As in a rollup, the oldest segment's sample of a time wins, unless it is a stale marker.
        needed.sort_by_key(|block| block.segment);
        let mut samples = BTreeMap::new();
        self.read_foreign(source, 0, needed.into_iter().copied(), &mut |address, block| {
            let mut decoded = GatheredSeries::default();
            let group = block.decode_group(column / GROUP_COLUMNS)?;
            group.push_samples(column, kind, range, &mut decoded)?;

            decoded.retain(|sample| is_needed(address, MINUTES.window_start(sample.time_ms)));
            for sample in decoded.iter() {
                let known = samples.entry(sample.time_ms).or_insert(sample.value);
                if known.to_bits() == STALE {
                    *known = sample.value;
                }
            }
            Ok(())
        })?;

        // An agent's samples are kept apart, as another store may have some of them too.
        let tag = i64::from(!schema.is_remote());
        for (time_ms, value) in samples {
            rows.row(tag, time_ms).add(time_ms, value);
        }
        Ok(())
    }

    /// Fetches blocks of one step and reads each. A damaged one gives a warning.
    fn read_foreign(
        &self,
        source: u128,
        step_ms: u32,
        addresses: impl Iterator<Item = BlockAddress>,
        read: &mut ReadBlock<'_>,
    ) -> Result<(), StoreError> {
        self.fetch_from_redis(source, step_ms, addresses, &mut |address, bytes| {
            let done = Block::open(BlockData::Memory(bytes)).and_then(|block| {
                // Checksums show that a block is intact, but not that Redis had it under the right key.
                if (block.meta.source, block.meta.schema) != (source, address.schema) {
                    return Err(DecodeError::WrongBlock);
                }
                read(address, &block)
            });
            if let Err(why) = done {
                self.report_corrupt(Path::new("a block in Redis"), 0, &why);
            }
        })
    }
}

impl ForeignColumn<'_> {
    /// Returns the windows whose rollup is missing or outdated, and whose raw samples are complete. They are
    /// computed anew, so that a sample that was sent twice counts once.
    fn windows_from_raw(&self) -> BTreeSet<i64> {
        let mut windows = BTreeSet::new();
        for block in &self.blocks.raw {
            windows.extend(windows_of(block, self.range).filter(|window| {
                self.floors.raw_ms <= window + 1
                    && !self.blocks.is_in_minutes(block, *window, self.floors)
            }));
        }
        windows
    }
}

const LATE_AFTER_BACKUP: &str = "late samples written after the backup that this store was restored from are kept only as rollups: \
     the last value of each minute is used instead";
