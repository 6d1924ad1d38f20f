//! Finds rollups that have probably counted the same samples more than once.
//!
//! Late samples make a new version of their window's rollup, and the former ones stay on the disk. A version is
//! suspect if it mostly differs from the one before by counts that grew in whole multiples, while the extremes
//! and last values stayed. That is no proof: other samples of a constant series can look the same.

use super::format::{FooterEntry, SCHEMA, read_chunk};
use super::reader::{Segment, SegmentWithFooter};
use super::schema_codec::take_schema;
use super::stored_block::{BlockSearch, StoredBlock};
use crate::block::{Block, RowTable};
use crate::compact::bucket::{COUNT, LAST, MAX, MIN, ROLLUP_FIELDS};
use crate::compact::level::{HOURS, MINUTES, RollupLevel};
use crate::directory::{SEGMENTS_DIR, SegmentFile, segment_files};
use crate::labels::{METRIC_NAME, full_labels};
use crate::names::NameRef;
use crate::{StoreError, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use strobe_wire::schema::{Labels, Schema};
use strobe_wire::utc::rfc3339;

/// One section's window on the disk that rolled it up.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RolledWindow {
    start_ms: i64,
    origin: u64,
    source: u128,
    schema: u64,
}

/// What the columns of a block stand for.
struct BlockNames {
    source: Labels,
    schema: Schema,
}

/// Describes each section and window of the store in `dir` whose sums and counts are probably too high.
///
/// # Errors
/// A file or directory could not be read at all.
pub fn find_repeated_rollups(dir: &Path) -> Result<Vec<String>, StoreError> {
    let mut segments = Vec::new();
    for SegmentFile { path, .. } in segment_files(&dir.join(SEGMENTS_DIR))? {
        segments.push(Arc::new(Segment::open(&path, &mut Vec::new())?.segment));
    }

    let mut found = Vec::new();
    let mut reported = BTreeSet::new();
    for level in [MINUTES, HOURS] {
        let mut open_window_ms = None;
        for window in late_windows(&segments, level)? {
            // Hours that were made from suspect minutes would say the same again.
            let day = RolledWindow { start_ms: HOURS.window_start(window.start_ms + 1), ..window };
            if FOUND_MAX <= found.len() || level == HOURS && reported.contains(&day) {
                continue;
            }
            if open_window_ms.replace(window.start_ms) != Some(window.start_ms) {
                segments.iter().for_each(|segment| segment.unload());
            }

            let RolledWindow { start_ms, origin, source, schema } = window;
            let bounds = TimeRange::new(start_ms + 1, start_ms + level.window_ms);
            let search = BlockSearch {
                source,
                schema: Some(schema),
                origin: Some(origin),
                step_ms: level.step_ms,
                bounds,
            };
            let versions = search.run(&segments)?;
            if let Some(text) = describe_repeats(&versions, bounds) {
                reported.insert(day);
                found.push(text);
            }
        }
    }
    Ok(found)
}

/// Returns the windows that may have been rolled up more than once.
fn late_windows(
    segments: &[Arc<Segment>],
    level: RollupLevel,
) -> Result<BTreeSet<RolledWindow>, StoreError> {
    let mut windows = BTreeSet::new();
    let mut newest_by_origin: BTreeMap<u64, i64> = BTreeMap::new();
    for segment in segments.iter().filter(|segment| segment.step_ms == level.step_ms) {
        let newest_ms = newest_by_origin.entry(segment.origin).or_insert(i64::MIN);
        if level.window_start(segment.first_ms) <= *newest_ms {
            let window = |entry: &FooterEntry| RolledWindow {
                start_ms: level.window_start(entry.first_ms),
                origin: segment.origin,
                source: entry.source,
                schema: entry.schema,
            };
            let loaded = segment.loaded()?;
            windows
                .extend(loaded.entries().iter().map(window).filter(|it| it.start_ms <= *newest_ms));
            segment.unload();
        }
        *newest_ms = level.window_start(segment.last_ms).max(*newest_ms);
    }
    Ok(windows)
}

/// `versions` are those of one window, the newest first.
fn describe_repeats(versions: &[StoredBlock], bounds: TimeRange) -> Option<String> {
    let rows = |block: &StoredBlock| Block::open(block.data()).and_then(|block| block.rows()).ok();
    let tables: Vec<RowTable> = versions.iter().map(rows).collect::<Option<_>>()?;

    // The versions that counted repeats wrote no resets, which are all that gives a block further columns.
    let columns_max = with_names(versions.first()?)?.schema.columns.len() * ROLLUP_FIELDS + 1;
    if tables.iter().any(|table| table.columns > columns_max) {
        return None;
    }
    let count_now = sample_count(tables.first()?);

    // A version with times was checked for repeats, and one with a higher count than now was repaired.
    let is_suspect = |index: &usize| {
        versions[index - 1].sample_times().is_none()
            && sample_count(&tables[index - 1]) <= count_now
            && is_repeat(&tables[*index], &tables[index - 1])
    };
    let count_before = sample_count(&tables[(1..tables.len()).rfind(is_suspect)?]);

    let newest = versions.first()?;
    Some(format!(
        "{}: samples of {} and the series stored with it were probably counted repeatedly between {} and {}: \
         their count rose from {count_before} to {count_now}",
        newest.segment.path.display(),
        first_series(newest).unwrap_or_else(|| "an unknown series".to_owned()),
        rfc3339(bounds.start_ms - 1),
        rfc3339(bounds.end_ms),
    ))
}

/// Returns whether at least half of the buckets have grown as if by their own samples.
fn is_repeat(before: &RowTable, after: &RowTable) -> bool {
    let series = before.columns / ROLLUP_FIELDS;
    let mut buckets = 0_usize;
    let mut repeated = 0_usize;

    for (row, time) in before.times.iter().enumerate() {
        // A row of one sample counts once whatever it says.
        if before.columns % ROLLUP_FIELDS == 1
            && before.value(row, before.columns - 1) == Some(1.0_f64.to_bits())
        {
            continue;
        }
        let later_row = after.times.binary_search(time).ok();
        for first in (0..series).map(|series| series * ROLLUP_FIELDS) {
            let old = |field| before.value(row, first + field);
            let new = |field| after.value(later_row?, first + field);
            let Some(count) = old(COUNT).map(f64::from_bits) else { continue };
            let growth = new(COUNT).map_or(0.0, f64::from_bits) - count;

            buckets += 1;
            let is_unchanged = [MIN, MAX, LAST].into_iter().all(|field| old(field) == new(field));
            repeated += usize::from(is_unchanged && 0.5 < growth && count % growth < 0.5);
        }
    }
    0 < repeated && buckets <= 2 * repeated
}

fn sample_count(rows: &RowTable) -> f64 {
    let columns = (COUNT..rows.columns).step_by(ROLLUP_FIELDS);
    let counts = columns.flat_map(|column| (0..rows.len()).map(move |row| rows.value(row, column)));
    counts.flatten().map(f64::from_bits).sum()
}

fn with_names(block: &StoredBlock) -> Option<BlockNames> {
    let SegmentWithFooter { footer, .. } =
        Segment::open(&block.segment.path, &mut Vec::new()).ok()?;
    let (_, source) = footer.sources.iter().find(|(id, _)| *id == block.entry.source)?;
    let (_, at) = footer.schemas.iter().find(|(id, _)| *id == block.entry.schema)?;

    let loaded = block.segment.loaded().ok()?;
    let chunk =
        read_chunk(&loaded.file, *at, loaded.file.bytes()).filter(|it| it.kind == SCHEMA)?;
    Some(BlockNames { source: Labels::clone(source), schema: take_schema(&chunk.payload).ok()? })
}

/// Returns the selector of a block's first series.
fn first_series(block: &StoredBlock) -> Option<String> {
    let BlockNames { source, schema } = with_names(block)?;
    let column = schema.columns.first()?;

    let labels = full_labels(NameRef::Plain(&column.name, &column.labels), &source);
    let pairs = labels.0.iter().filter(|(name, _)| name != METRIC_NAME);
    let pairs: Vec<_> = pairs.map(|(name, value)| format!("{name}={value:?}")).collect();
    Some(format!("{}{{{}}}", column.name, pairs.join(",")))
}

/// How many places are reported.
const FOUND_MAX: usize = 1_000;
