//! Reads the samples of selected series from the head, the segments and Redis, and merges them by time.

use super::block_cache::{BlockCache, BlockLocation, CacheAdmission, GroupKey};
use super::finder::SeriesLocation;
use super::relocation::relocate;
use super::scan_buffers::ScanBuffers;
use super::segment_view::SegmentSlice;
use super::selected_part::SelectedPart;
use crate::block::{Block, BlockData, DecodedGroup, GROUP_COLUMNS, GatheredSeries, Sample};
use crate::compact::bucket::{LAST, ROLLUP_FIELDS};
use crate::names::SectionSchema;
use crate::redis::RedisListing;
use crate::segment::evicted::prefetch;
use crate::write::head::{SeriesSource, SourceOrigin};
use crate::write::section::{HeadSection, YoungBlock};
use crate::{DecodeError, Store, StoreError, TimeRange};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use strobe_wire::schema::{ColumnKind, Labels, STALE};

/// A column to read, and the index of the series buffer that receives its samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WantedColumn {
    pub(super) column: usize,
    pub(super) series: usize,
}

/// The columns to read from one section's stored blocks.
struct WantedSection {
    id: u64,
    span: TimeRange,
    /// A schema with the kinds of its columns.
    kinds: Option<Cow<'static, SectionSchema>>,
    wanted: Vec<WantedColumn>,
}

/// One buffer for each series, and how many samples they may hold together.
pub(crate) struct SampleSink<'a> {
    pub(crate) out: &'a mut [GatheredSeries],
    pub(crate) room: usize,
}

/// A block that is opened only when one of its groups is missing from the cache.
pub(super) struct LazyBlock<'a> {
    data: BlockData<'a>,
    location: BlockLocation,
    open: Option<Block<'a>>,
}

impl Store {
    /// Calls `visit` with each series of `part` that has samples in `range`: its labels, times
    /// ascending without repeats, and values.
    ///
    /// # Errors
    /// What `visit` returned, a limit, or bytes that could not be read.
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub fn scan(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(&Labels, &[i64], &[f64]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.scan_numbered(part, range, buffers, &mut |series, times, values| {
            visit(&part.labels(series), times, values)
        })
    }

    /// As [`Store::scan`], with a series' number in its part instead of its labels.
    ///
    /// # Errors
    /// As [`Store::scan`].
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub fn scan_numbered(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(usize, &[i64], &[f64]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (end_ms, range) = (part.end_within(range), range.clipped(part.period));
        if range.is_empty() {
            return Ok(());
        }
        let mut start = 0;
        let deletions = Some(self.shared.deletions.list()).filter(|it| it.overlaps(range));

        // Over a short range many series are read at once, so that a block is opened once for all its
        // groups. Over a long one that would hold too many samples.
        let is_short = range.end_ms.saturating_sub(range.start_ms) <= SHORT_MS;
        let seconds = usize::try_from(range.end_ms.saturating_sub(range.start_ms) / 1000);
        let fitting =
            |samples: usize| (LONG_BATCH_SAMPLES / samples.max(1)).clamp(1, GROUP_COLUMNS);
        let mut at_once =
            if is_short { SHORT_BATCH_SERIES } else { fitting(seconds.unwrap_or(usize::MAX)) };

        for mut rest in part.locations.chunk_by(|a, b| is_short || a.shares_group_with(b)) {
            while let Some(locations) = rest.split_off(..at_once.min(rest.len()))
                && !locations.is_empty()
            {
                buffers.begin_series(locations.len());
                self.gather(part, locations, range, buffers)?;

                // The series of a source are sampled about equally often, so these tell how many fit next.
                if !is_short {
                    at_once = fitting(
                        buffers.gathered.iter().map(GatheredSeries::len).max().unwrap_or(0),
                    );
                }

                for series in 0..locations.len() {
                    if let Some(deleted) =
                        deletions.as_ref().map(|it| it.of_series(part, start + series))
                    {
                        buffers.gathered[series]
                            .retain(|sample| !deleted.contains(sample.time_ms, 0));
                    }
                    if buffers.finish_series(series)? {
                        buffers.times.extend(end_ms);
                        buffers.values.extend(end_ms.map(|_| f64::from_bits(STALE)));
                        visit(start + series, &buffers.times, &buffers.values)?;
                    }
                }
                start += locations.len();
            }
        }
        Ok(())
    }

    /// Fills `scratch.gathered` with local and peer samples of a few series. They may be unsorted.
    pub(crate) fn gather(
        &self,
        part: &SelectedPart,
        locations: &[SeriesLocation],
        range: TimeRange,
        buffers: &mut ScanBuffers,
    ) -> Result<(), StoreError> {
        // Local samples are gathered first, so they win where a peer has a sample of the same time.
        if part.source.origin == SourceOrigin::Local {
            self.gather_local(part, locations, range, buffers)?;
            self.gather_foreign(part, locations, range, buffers)?;
        }

        for source in
            part.peer_sources().filter(|source| source.origin == SourceOrigin::PeerSamples)
        {
            self.gather_peer(source, locations, range, buffers)?;
        }
        Ok(())
    }

    fn gather_peer(
        &self,
        source: &SeriesSource,
        locations: &[SeriesLocation],
        range: TimeRange,
        buffers: &mut ScanBuffers,
    ) -> Result<(), StoreError> {
        let wanted = by_schema(locations);
        let read =
            gather_memory(source, locations, &wanted, range, buffers, &self.shared.block_cache);

        if let Err(why) = read {
            self.note(format!("cannot read samples from another broker: {why}"));
        }
        buffers.check_room(buffers.held())
    }

    /// Fills `scratch.gathered` from the head, the segments and Redis. The samples may be unsorted.
    pub(crate) fn gather_local(
        &self,
        part: &SelectedPart,
        locations: &[SeriesLocation],
        bounds: TimeRange,
        buffers: &mut ScanBuffers,
    ) -> Result<(), StoreError> {
        let source = &*part.source;

        // The head is read before the segments: rows that are sealed in between are seen twice, never
        // missed.
        let locations = &*self.gather_head(part, locations, bounds, buffers)?;

        // Redis may still have raw samples where only rollups are left here, which lowers the floors.
        let redis_listing = self.list_in_redis(part, bounds);
        let view = self.segment_view();
        let floors = self.floors(&view, redis_listing.as_deref());
        let count = locations.len();
        buffers.gathered.iter_mut().take(count).for_each(GatheredSeries::mark_as_later);
        self.gather_segments(part, locations, |span| view.slices(bounds, floors, span), buffers)?;
        buffers.gathered.iter_mut().take(count).for_each(GatheredSeries::put_earlier_first);

        let Some(redis_listing) = redis_listing else { return Ok(()) };
        let range_of_step = |step| floors.clip(step, bounds);
        let room = buffers.room();
        self.gather_from_redis(
            source,
            locations,
            &redis_listing,
            &range_of_step,
            SampleSink { out: &mut buffers.gathered, room },
        )
    }

    /// Gathers the samples in the head. Returns the locations that the segments have to be read with.
    pub(super) fn gather_head<'l>(
        &self,
        part: &SelectedPart,
        locations: &'l [SeriesLocation],
        bounds: TimeRange,
        buffers: &mut ScanBuffers,
    ) -> Result<Cow<'l, [SeriesLocation]>, StoreError> {
        if has_left_head(part, locations) {
            return Ok(Cow::Borrowed(locations));
        }

        let mut gather = |locations: &[SeriesLocation]| {
            let (wanted, cache) = (by_schema(locations), &self.shared.block_cache);
            gather_memory(&part.source, locations, &wanted, bounds, buffers, cache)
        };
        gather(locations)?;

        let Some(relocated) = relocate(&self.shared, part, locations, bounds) else {
            return Ok(Cow::Borrowed(locations));
        };
        gather(&relocated)?;
        Ok(Cow::Owned(relocated))
    }

    /// `slices_for` gets the time in which the series have samples.
    pub(super) fn gather_segments<'v>(
        &self,
        part: &SelectedPart,
        locations: &[SeriesLocation],
        slices_for: impl FnOnce(TimeRange) -> Vec<SegmentSlice<'v>>,
        buffers: &mut ScanBuffers,
    ) -> Result<(), StoreError> {
        let source = &*part.source;
        let mut sections = wanted_sections(source, locations);
        let slices = slices_for(
            sections.iter().map(|section| section.span).fold(TimeRange::EMPTY, TimeRange::joined),
        );
        if slices.is_empty() {
            return Ok(());
        }

        // Decoding needs the kinds of the columns. Those of pushed series are known without their names.
        for section in sections.iter_mut().filter(|section| section.kinds.is_none()) {
            section.kinds = self.shared.section_schema(source, section.id).map(Cow::Owned);
        }

        let (cache, admission) = (&self.shared.block_cache, buffers.admission);
        let mut is_prefetched = false;
        for &SegmentSlice { segment, bounds } in &slices {
            let Some(loaded) = self.open_segment(segment) else { continue };
            if loaded.file.is_evicted() && !std::mem::replace(&mut is_prefetched, true) {
                prefetch(
                    &self.shared,
                    &slices,
                    source.id,
                    &sections.iter().map(|section| section.id),
                );
            }

            let stored =
                TimeRange::new(segment.first_ms, segment.last_ms).padded(segment.step_ms.into());
            for WantedSection { id, kinds, wanted, .. } in
                sections.iter().filter(|section| section.span.meets(stored))
            {
                for entry in loaded.blocks(source.id, *id, bounds) {
                    let data = BlockData::File(&loaded.file, entry.offset, entry.length);
                    let mut block = LazyBlock::new(
                        data,
                        BlockLocation::Segment(segment.cache_id, entry.offset),
                    );
                    let mut load_group = |group| block.group(group, cache, admission);
                    let out = &mut buffers.gathered;
                    let read = push_block(
                        segment.step_ms,
                        kinds.as_deref(),
                        wanted,
                        bounds,
                        out,
                        &mut load_group,
                    );

                    // One damaged block gives a warning, and does not fail the query.
                    if let Err(why) = read {
                        self.report_corrupt(&segment.path, entry.offset, &why);
                    }
                }
                let held = buffers.held();
                buffers.check_room(held)?;
            }
        }
        Ok(())
    }

    /// Gathers samples from Redis. `range_of_step` gives the range that blocks of each step answer.
    pub(crate) fn gather_from_redis(
        &self,
        source: &SeriesSource,
        locations: &[SeriesLocation],
        redis_listing: &RedisListing,
        range_of_step: &dyn Fn(u32) -> TimeRange,
        SampleSink { out, room }: SampleSink<'_>,
    ) -> Result<(), StoreError> {
        let by_schema = by_schema(locations);
        let wanted = |schema| by_schema.contains_key(&schema);
        self.visit_in_redis(
            source.id,
            redis_listing,
            &wanted,
            range_of_step,
            &mut |schema, bytes, bounds| {
                let wanted = by_schema.get(&schema).map_or(&[][..], Vec::as_slice);
                let definition = self.shared.section_schema(source, schema);
                let read = Block::open(BlockData::Memory(bytes)).and_then(|block| {
                    // Checksums show that a block is intact, but not that Redis had it under the right key.
                    if (block.meta.source, block.meta.schema) != (source.id, schema) {
                        return Err(DecodeError::WrongBlock);
                    }

                    // The block cache is keyed by local places. Blocks from Redis have a cache of their
                    // own.
                    let mut load_group = |group| block.decode_group(group).map(Arc::new);
                    push_block(
                        block.meta.step_ms,
                        definition.as_ref(),
                        wanted,
                        bounds,
                        out,
                        &mut load_group,
                    )
                });
                if let Err(why) = read {
                    self.report_corrupt(std::path::Path::new("a block in Redis"), 0, &why);
                }

                // Checked after each block, so that a query that is too large stops fetching early.
                let held: usize = out.iter().map(GatheredSeries::len).sum();
                let max = u64::try_from(room).unwrap_or(u64::MAX);
                if room < held { Err(StoreError::SamplesMax { max }) } else { Ok(()) }
            },
        )
    }
}

impl<'a> LazyBlock<'a> {
    pub(super) fn new(data: BlockData<'a>, location: BlockLocation) -> Self {
        Self { data, location, open: None }
    }

    pub(super) fn group(
        &mut self,
        group: usize,
        cache: &BlockCache,
        admission: CacheAdmission,
    ) -> Result<Arc<DecodedGroup>, DecodeError> {
        cache.find_or_read(GroupKey { block: self.location, group }, admission, || {
            let block = match self.open.take() {
                Some(block) => block,
                None => Block::open(self.data)?,
            };
            self.open.insert(block).decode_group(group)
        })
    }
}

/// Groups the columns to read by schema.
pub(crate) fn by_schema(locations: &[SeriesLocation]) -> BTreeMap<u64, Vec<WantedColumn>> {
    let mut by_schema: BTreeMap<u64, Vec<WantedColumn>> = BTreeMap::new();
    for (series, location) in locations.iter().enumerate() {
        for &(schema, column) in &location.sections {
            by_schema.entry(schema).or_default().push(WantedColumn { column, series });
        }
    }
    by_schema
}

/// Returns whether all samples of these series are in the stored blocks of the sections that they were found in.
pub(super) fn has_left_head(part: &SelectedPart, locations: &[SeriesLocation]) -> bool {
    let state = part.source.read();
    let has_left = |location: &SeriesLocation| {
        location.sections.iter().all(|(id, _)| !state.sections.contains_key(id))
            && state.remote.column(location.name()).is_none()
    };
    state.folded <= part.selected_at && locations.iter().all(has_left)
}

fn wanted_sections(source: &SeriesSource, locations: &[SeriesLocation]) -> Vec<WantedSection> {
    static FLOATS: LazyLock<SectionSchema> =
        LazyLock::new(|| SectionSchema::of_keys("", Box::default()));

    let state = source.read();
    let sections = by_schema(locations).into_iter().map(|(id, wanted)| {
        // A section that has just expired may still be in this query's segments.
        let shape = state.shape_of(id);
        let kinds = shape.filter(|shape| shape.is_remote).map(|_| Cow::Borrowed(&*FLOATS));
        WantedSection { id, span: shape.map_or(TimeRange::ALL, |shape| shape.span), kinds, wanted }
    });
    sections.collect()
}

/// Gathers the samples that are in the head.
pub(crate) fn gather_memory(
    source: &SeriesSource,
    locations: &[SeriesLocation],
    by_schema: &BTreeMap<u64, Vec<WantedColumn>>,
    bounds: TimeRange,
    buffers: &mut ScanBuffers,
    cache: &BlockCache,
) -> Result<(), StoreError> {
    let mut young = Vec::new();

    // Young blocks, plain rows and staged samples are all taken under one lock, since the writer moves
    // samples from one form to the next.
    let state = source.read();
    for (&schema, wanted) in by_schema {
        let Some(section) = state.sections.get(&schema) else { continue };
        let within = |y: &&YoungBlock| bounds.overlaps(y.first_ms, y.last_ms);
        let within = section.young.iter().filter(within);
        young.extend(within.map(|it| (section.schema.clone(), wanted, it.number, it.body.clone())));
        push_packed(section, wanted, bounds, &mut buffers.gathered);
    }

    for (location, samples) in locations.iter().zip(&mut buffers.gathered) {
        if let Some(remote) = state.remote.column(location.name()) {
            push_remote(remote, bounds, samples);
        }
    }

    // Young blocks may have to be read from the disk, which must not block the writer.
    drop(state);
    if source.origin == SourceOrigin::Local && !young.is_empty() {
        buffers.gathered.iter_mut().take(locations.len()).for_each(GatheredSeries::mark_as_later);
    }
    for (schema, wanted, number, body) in young {
        let mut block = LazyBlock::new(body.data(), BlockLocation::Young(number));
        let mut load_group = |group| block.group(group, cache, buffers.admission);
        push_block(0, Some(&schema), wanted, bounds, &mut buffers.gathered, &mut load_group)
            .map_err(|why| StoreError::Corrupt {
                path: "young".into(),
                offset: 0,
                why: why.to_string(),
            })?;
    }
    buffers.gathered.iter_mut().take(locations.len()).for_each(GatheredSeries::put_earlier_first);
    Ok(())
}

/// Appends the samples of the wanted columns that are in a section's packed rows.
fn push_packed(
    section: &HeadSection,
    wanted: &[WantedColumn],
    bounds: TimeRange,
    out: &mut [GatheredSeries],
) {
    let (rows, schema) = (&section.rows, &section.schema);
    if !rows.may_have_rows_in(bounds) {
        return;
    }

    if wanted.len() * COLUMNS_PER_SINGLE_READ < schema.width() {
        for &WantedColumn { column, series } in wanted {
            let kind = schema.kind(column);
            let convert = |Sample { time_ms, value }| Sample { time_ms, value: kind.value(value) };
            if let Some(samples) = out.get_mut(series) {
                samples.extend(rows.column(column, bounds).map(convert));
            }
        }
        return;
    }

    rows.each_row(|row| {
        if !bounds.contains(row.time_ms) {
            return;
        }
        for &WantedColumn { column, series } in wanted {
            if let (Some(raw), Some(samples)) = (row.value(column), out.get_mut(series)) {
                let value = schema.kind(column).value(raw);
                samples.push(Sample { time_ms: row.time_ms, value });
            }
        }
    });
}

/// Appends a block's samples of the wanted columns. `load_group` returns its groups by index.
fn push_block(
    step_ms: u32,
    schema: Option<&SectionSchema>,
    wanted: &[WantedColumn],
    bounds: TimeRange,
    out: &mut [GatheredSeries],
    load_group: &mut dyn FnMut(usize) -> Result<Arc<DecodedGroup>, DecodeError>,
) -> Result<(), DecodeError> {
    let Some(schema) = schema else { return Ok(()) };
    let is_rollup = step_ms != 0;
    let mut group: Option<(usize, Arc<DecodedGroup>)> = None;

    for &WantedColumn { column, series } in wanted {
        // A rollup stands in for raw samples with the last value of each step.
        let kind = if is_rollup { ColumnKind::Float } else { schema.kind(column) };
        let column = if is_rollup { column * ROLLUP_FIELDS + LAST } else { column };

        // Neighbouring columns are usually in one group, so the last group is kept at hand.
        let index = column / GROUP_COLUMNS;
        if group.as_ref().is_none_or(|(held, _)| *held != index) {
            group = Some((index, load_group(index)?));
        }
        let (Some((_, group)), Some(samples)) = (&group, out.get_mut(series)) else { continue };
        group.push_samples(column, kind, bounds, samples)?;
    }
    Ok(())
}

fn push_remote(staged: &[Sample<u64>], bounds: TimeRange, pairs: &mut GatheredSeries) {
    let within = staged.iter().filter(|sample| bounds.contains(sample.time_ms));
    pairs.extend(within.map(|it| Sample { time_ms: it.time_ms, value: f64::from_bits(it.value) }));
}

/// Reading one column of packed rows by itself costs about as much as this many in whole rows.
const COLUMNS_PER_SINGLE_READ: usize = 8;
/// Up to this range [`SHORT_BATCH_SERIES`] series are read at once; beyond it, at most one column group.
const SHORT_MS: i64 = 7_200_000;
pub(super) const SHORT_BATCH_SERIES: usize = 128;
/// About how many samples a long scan holds at once: a column group for a day at 1 s.
const LONG_BATCH_SAMPLES: usize = GROUP_COLUMNS * 86_400;
