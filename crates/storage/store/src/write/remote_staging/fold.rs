//! Moves staged samples into sections. Slots stay as they are until the final `prune`.

use super::{FOLD_ROWS, RemoteStaging, StagedSeries};
use crate::TimeRange;
use crate::block::Sample;
use crate::block::encode::{BlockContent, LEVEL_SEALED, encode};
use crate::block::keep_first_of_each_time;
use crate::block::{BlockMeta, ROWS_MAX, RowTable, TimedColumn};
use crate::names::{REMOTE_SECTION, SectionSchema};
use crate::write::head::SourceState;
use crate::write::seal_boundary::SealSide;
use crate::write::section::YoungBlock;
use crate::write::spill::{BlockBytes, SpillFile};
use crate::write::young::encode_young_if_due;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::ColumnKind;

/// Selects the samples to fold: those before `cut_ms` on one side of the newest seal.
#[derive(Clone, Copy, Debug)]
struct FoldBoundary {
    cut_ms: i64,
    seals: u64,
    side: SealSide,
}

/// One fold of one source.
struct SourceFold<'s> {
    state: &'s mut SourceState,
    cut: FoldBoundary,
    /// The sections that have received rows.
    filled: Vec<u64>,
}

/// A section, which may be new.
struct FoldTarget {
    id: u64,
    schema: SectionSchema,
}

/// Columns whose times are all among `times`.
struct AlignedColumns<'b> {
    times: Vec<i64>,
    columns: Vec<TakenColumn<'b>>,
}

/// Samples that were taken from a staged series: at least one, sorted, and each time once.
#[derive(Clone, Copy)]
struct TakenColumn<'b> {
    slot: usize,
    home: Option<u64>,
    samples: &'b [Sample<u64>],
}

/// The period of `2^bits` milliseconds in which a series of about that length begins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LifePeriod {
    bits: u32,
    number: i64,
}

/// Folds the samples up to `last_ms` that have arrived since the newest seal began.
pub(super) fn fold_through(
    source: u128,
    state: &mut SourceState,
    last_ms: i64,
    seals: u64,
    spill: &SpillFile,
) {
    let cut = FoldBoundary { cut_ms: last_ms.saturating_add(1), seals, side: SealSide::After };
    let mut fold = SourceFold { state, cut, filled: Vec::new() };

    // Unaligned samples go back to staging, as series with the same times may still arrive.
    for taken in fold.run(&mut Vec::new()) {
        let column = &mut fold.state.remote.columns[taken.slot];
        column.unaligned = taken.samples.len();
        let at = column.boundary.count(seals, column.samples.len());
        column.samples.splice(at..at, taken.samples.iter().copied());
    }
    fold.state.remote.prune();

    for id in fold.filled {
        if let Some(section) = fold.state.sections.get_mut(&id) {
            encode_young_if_due(source, id, section, spill, seals);
        }
    }
}

/// Prepares staged samples for seal `number`: as rows where they align, else as blocks with their own times.
pub(crate) fn seal(source: u128, state: &mut SourceState, cut_ms: i64, number: u64) {
    let cut = FoldBoundary { cut_ms, seals: number, side: SealSide::Before };
    let mut buffer = Vec::new();
    let mut unaligned = SourceFold { state, cut, filled: Vec::new() }.run(&mut buffer);

    // What could not be aligned cannot wait any longer, because its WAL files are about to go.
    sort_by_name(&state.remote, &mut unaligned);
    while !unaligned.is_empty() {
        // A backfill may give a series more samples than a block has rows.
        let mut firsts =
            Vec::from_iter(unaligned.iter_mut().map(|column| column.split_off_first(ROWS_MAX)));

        // A section has one time span. So the series of a backfill are grouped by when they lived, or each would seem
        // to exist for all of that time.
        let span = firsts.iter().map(TakenColumn::span).fold(TimeRange::EMPTY, TimeRange::joined);
        let is_backfill = span.end_ms.abs_diff(span.start_ms) >> LIFETIME_BITS_MIN > 0;
        let period = |column: &TakenColumn<'_>| is_backfill.then(|| column.life_period());
        firsts.sort_by_key(period);
        for together in firsts.chunk_by(|a, b| period(a) == period(b)) {
            together
                .chunks(SECTION_COLUMNS_MAX)
                .for_each(|chunk| seal_with_own_times(source, state, chunk));
        }
        unaligned.retain(|column| !column.samples.is_empty());
    }

    // A series that was silent from one seal to the next loses its home, and is pruned.
    for column in state.remote.columns.values_mut() {
        if std::mem::replace(&mut column.is_quiet, true) && column.samples.is_empty() {
            column.home = None;
        }
        column.unaligned = 0;
    }
    state.remote.prune();
}

impl SourceFold<'_> {
    /// Makes rows as far as series share their times. Returns the rest, which is no longer staged.
    fn run<'b>(&mut self, buffer: &'b mut Vec<Sample<u64>>) -> Vec<TakenColumn<'b>> {
        let mut taken = self.take(buffer);
        taken.sort_by_key(|column| column.home);

        // A sender's shards are seldom at the same scrape, so a section's series may differ in a few times.
        let mut waiting: Vec<TakenColumn<'b>> = Vec::new();
        let mut cycles: Vec<Vec<i64>> = Vec::new();
        let mut groups: BTreeMap<Vec<i64>, Vec<TakenColumn<'b>>> = BTreeMap::new();
        for columns in taken.chunk_by(|a, b| a.home == b.home) {
            if let Some(FoldTarget { id, schema }) = self.usable_home(columns)
                && let Some(times) = dense_times(columns)
            {
                self.append(id, schema, &times, columns);
                if cycles.len() < CLUSTERS_MAX && !cycles.contains(&times) {
                    cycles.push(times);
                }
            } else if self.may_wait(columns) {
                waiting.extend(columns);
            } else {
                columns
                    .iter()
                    .for_each(|it| groups.entry(it.times().collect()).or_default().push(*it));
            }
        }

        // The largest groups go first, and absorb those that have a subset of their times.
        let mut groups: Vec<_> =
            groups.into_iter().map(|(times, columns)| AlignedColumns { times, columns }).collect();
        groups.sort_by_key(|group| Reverse((group.columns.len(), group.times.len())));
        for times in cycles {
            self.append_aligned(AlignedColumns { times, columns: Vec::new() }, &mut groups);
        }

        // A single series gets a section only if its source has no other.
        let columns_min = if self.state.remote.columns.len() == 1 { 1 } else { 2 };
        for _ in 0..CLUSTERS_MAX {
            if groups.first().is_none_or(|group| group.columns.len() < columns_min) {
                break;
            }
            let mut largest = groups.remove(0);

            // The shard that caused the fold may be a scrape ahead of most others.
            let is_ahead = |it: &&AlignedColumns<'_>| {
                it.times.len() <= largest.times.len() + 2 && it.times.starts_with(&largest.times)
            };
            if let Some(ahead) = groups.iter().filter(is_ahead).max_by_key(|it| it.times.len()) {
                largest.times.clone_from(&ahead.times);
            }
            self.append_aligned(largest, &mut groups);
        }
        groups.into_iter().flat_map(|group| group.columns).chain(waiting).collect()
    }

    /// Returns whether columns that do not fit their home may still be joined by the rest of its series.
    fn may_wait(&self, columns: &[TakenColumn<'_>]) -> bool {
        self.cut.side == SealSide::After
            && columns.iter().all(|it| it.home.is_some() && it.samples.len() < FOLD_ROWS)
    }

    /// Moves the samples that the cut selects into `buffer`.
    fn take<'b>(&mut self, buffer: &'b mut Vec<Sample<u64>>) -> Vec<TakenColumn<'b>> {
        let remote = &mut self.state.remote;
        let mut places = Vec::new();
        let mut own = Vec::new();
        for (slot, column) in remote.columns.values_mut().enumerate() {
            // This series has nothing new since it failed to align.
            if self.cut.side == SealSide::After
                && (column.home.is_none() || column.unaligned >= FOLD_ROWS)
                && column.fresh(self.cut.seals) <= column.unaligned
            {
                continue;
            }
            column.take(self.cut, &mut own);
            if !own.is_empty() {
                places.push((slot, column.home, buffer.len()..buffer.len() + own.len()));
                buffer.append(&mut own);
            }
        }
        let buffer = &*buffer;
        places
            .into_iter()
            .map(|(slot, home, range)| TakenColumn { slot, home, samples: &buffer[range] })
            .collect()
    }

    /// Returns the home of these columns, unless more than half of its series are gone. The rest then moves to a new
    /// section without the holes.
    fn usable_home(&self, columns: &[TakenColumn<'_>]) -> Option<FoldTarget> {
        let id = columns.first()?.home?;
        let schema = &self.state.sections.get(&id)?.schema;
        (schema.width() <= 2 * columns.len()).then(|| FoldTarget { id, schema: schema.clone() })
    }

    /// Appends these columns, and those of `others` that fit their times, to their homes or to new sections.
    fn append_aligned<'b>(
        &mut self,
        aligned: AlignedColumns<'b>,
        others: &mut Vec<AlignedColumns<'b>>,
    ) {
        let AlignedColumns { times, mut columns } = aligned;
        let fitting = others.extract_if(.., |group| is_subset(group.times.iter().copied(), &times));
        columns.extend(fitting.flat_map(|group| group.columns));
        columns.sort_by_key(|column| column.home);

        let mut new = Vec::new();
        for columns in columns.chunk_by(|a, b| a.home == b.home) {
            match self.usable_home(columns) {
                Some(FoldTarget { id, schema }) => self.append(id, schema, &times, columns),
                None => new.extend(columns),
            }
        }

        // In sorted order the same series always give the same schema, and so the same section.
        sort_by_name(&self.state.remote, &mut new);
        for columns in new.chunks(SECTION_COLUMNS_MAX) {
            let FoldTarget { id, schema } =
                new_schema(&self.state.remote, REMOTE_ROWS_SECTION, columns);
            for (column, index) in columns.iter().zip(0..) {
                let staged = &mut self.state.remote.columns[column.slot];
                staged.home = Some(id);
                staged.home_column = index;
            }
            self.append(id, schema, &times, columns);
        }
    }

    /// Appends columns to their home, as rows at `times`.
    fn append(
        &mut self,
        id: u64,
        schema: SectionSchema,
        times: &[i64],
        columns: &[TakenColumn<'_>],
    ) {
        let mut rows = RowTable::blank(schema.width(), times.to_vec());
        let mut span = TimeRange::spanning(times.iter().copied());
        for column in columns {
            let staged = &mut self.state.remote.columns[column.slot];
            let mut row = 0;
            for &Sample { time_ms, value: raw } in column.samples {
                while times[row] < time_ms {
                    row += 1;
                }
                rows.set(row, staged.home_column as usize, raw);
            }
            staged.unaligned = 0;
            staged.release_spare_room();

            // Samples beyond the cut stay staged, and from now on are found through this home alone.
            span = staged
                .samples
                .iter()
                .fold(span, |span, sample| span.widened(sample.time_ms, sample.time_ms));
        }

        // Columns that have only some of the times may leave rows without any value.
        let section = self.state.section(id, schema);
        section.widen(span.start_ms, span.end_ms);
        section.append(&rows.retain_filled(), self.cut.seals, self.cut.side);
        self.filled.push(id);
    }
}

impl StagedSeries {
    /// Moves the samples that `cut` selects into the empty `taken`, sorted. Of equal times the first is kept.
    fn take(&mut self, cut: FoldBoundary, taken: &mut Vec<Sample<u64>>) {
        // Samples are in arrival order, so the index tells on which side of the seal each one came.
        let before = self.boundary.count(cut.seals, self.samples.len());
        let side =
            if cut.side == SealSide::Before { 0..before } else { before..self.samples.len() };
        taken.extend(self.samples.extract_if(side, |sample| sample.time_ms < cut.cut_ms));
        self.release_spare_room();
        if cut.side == SealSide::Before {
            self.boundary.clear();
        }

        keep_first_of_each_time(taken);
    }

    fn release_spare_room(&mut self) {
        let capacity = self.fold_rows().max(2 * self.samples.len());
        if self.samples.capacity() > capacity {
            // Shrinking in place would leave a small hole behind each series, which nothing could use.
            let former = std::mem::replace(&mut self.samples, Vec::with_capacity(capacity));
            self.samples.extend(former);
        }
    }
}

impl TakenColumn<'_> {
    /// Removes and returns the first samples, at most `count` of them.
    fn split_off_first(&mut self, count: usize) -> Self {
        let (samples, rest) = self.samples.split_at(count.min(self.samples.len()));
        self.samples = rest;
        Self { samples, ..*self }
    }

    fn span(&self) -> TimeRange {
        TimeRange::new(self.samples[0].time_ms, self.samples[self.samples.len() - 1].time_ms)
    }

    /// Returns a key that only series of about the same start and length share.
    fn life_period(&self) -> LifePeriod {
        let TimeRange { start_ms, end_ms } = self.span();
        let bits = (end_ms.abs_diff(start_ms) | 1).ilog2().max(LIFETIME_BITS_MIN);
        LifePeriod { bits, number: start_ms >> bits }
    }

    fn times(&self) -> impl Iterator<Item = i64> {
        self.samples.iter().map(|sample| sample.time_ms)
    }
}

/// Returns all times of these columns, if rows at those would be at least half full.
fn dense_times(columns: &[TakenColumn<'_>]) -> Option<Vec<i64>> {
    let sample_count: usize = columns.iter().map(|column| column.samples.len()).sum();
    let mut times = Vec::new();
    for column in columns {
        if !is_subset(column.times(), &times) {
            times.extend(column.times());
            times.sort_unstable();
            times.dedup();
        }
        if times.len() * columns.len() > 2 * sample_count {
            return None;
        }
    }
    Some(times)
}

/// Returns whether every time of `some` is in `all`. Both must be ascending.
fn is_subset(mut some: impl Iterator<Item = i64>, all: &[i64]) -> bool {
    let mut all = all.iter();
    some.all(|time| all.find(|other| **other >= time) == Some(&time))
}

fn sort_by_name(remote: &RemoteStaging, columns: &mut [TakenColumn<'_>]) {
    let keys = remote.columns.keys();
    columns.sort_unstable_by_key(|column| keys[column.slot].view());
}

/// Returns the id and the schema of a section of these columns.
fn new_schema(
    remote: &RemoteStaging,
    section: &'static str,
    columns: &[TakenColumn<'_>],
) -> FoldTarget {
    let keys = remote.columns.keys();
    let schema =
        SectionSchema::of_keys(section, columns.iter().map(|it| keys[it.slot].clone()).collect());
    FoldTarget { id: schema.id(), schema }
}

fn seal_with_own_times(source: u128, state: &mut SourceState, taken: &[TakenColumn<'_>]) {
    let FoldTarget { id, schema } = new_schema(&state.remote, REMOTE_SECTION, taken);
    let timed = |column: &TakenColumn<'_>| {
        let (times, values) = column.samples.iter().map(|it| (it.time_ms, it.value)).unzip();
        TimedColumn { times, values }
    };
    let columns: Vec<TimedColumn> = taken.iter().map(timed).collect();
    let kinds = vec![ColumnKind::Float; taken.len()];
    let meta = BlockMeta { source, schema: id, step_ms: 0 };
    let bytes = encode(&meta, BlockContent::OwnTimes(&columns), &kinds, LEVEL_SEALED);
    let span = TimeRange::spanning(taken.iter().flat_map(TakenColumn::times));

    // The seal job writes out every young block that is marked as sealed.
    let section = state.section(id, schema);
    section.widen(span.start_ms, span.end_ms);
    section.young.push(YoungBlock {
        number: YoungBlock::next_number(),
        first_ms: span.start_ms,
        last_ms: span.end_ms,
        rows: 0,
        seals_begun: 0,
        is_sealed: true,
        body: BlockBytes::Memory(Arc::new(bytes)),
    });
}

/// The section of folded remote-write rows. Like [`REMOTE_SECTION`], it cannot be an agent's.
const REMOTE_ROWS_SECTION: &str = "remote-write-rows";
/// How many different scrape cycles of one source a fold aligns anew. Other series keep their own times.
const CLUSTERS_MAX: usize = 4;
/// Lifetimes are told apart down to 2 to this power in milliseconds, which is 2.3 hours.
const LIFETIME_BITS_MIN: u32 = 23;
