//! Estimates how much of the disk each metric takes.
//!
//! Places in the segments are drawn evenly by bytes. Each stands for an equal share of the store, which goes to the
//! metrics of the column group at that place, by the sizes of their columns. So the cost does not grow with the store.

use crate::block::{Block, BlockData, GROUP_COLUMNS};
use crate::compact::layout::RollupLayout;
use crate::segment::{FooterEntry, OpenSegment, Segment};
use crate::state::StoreState;
use crate::{NamedBytes, Store};
use foldhash::HashMap;

impl Store {
    /// Returns the estimated bytes of each metric in the segments, with its rollups, largest first. A metric with less
    /// than about a thousandth of the store may be missing.
    #[must_use]
    pub fn metric_bytes(&self) -> Vec<NamedBytes> {
        metric_bytes(&self.shared)
    }
}

pub(crate) fn metric_bytes(shared: &StoreState) -> Vec<NamedBytes> {
    let segments = shared.segments();
    let total_bytes: u64 = segments.iter().map(|segment| segment.bytes).sum();
    let mut weights = HashMap::<String, f64>::default();
    for Drawn { item: segment, draws } in draw(&segments, |segment| segment.bytes, FILE_DRAWS) {
        // What cannot be read, or only from the archive, is taken to be like the rest.
        let Some(loaded) = segment.loaded().ok().filter(|it| !it.file.is_evicted()) else {
            continue;
        };
        let length = |entry: &FooterEntry| u64::from(entry.length);
        for Drawn { item: entry, draws } in draw(loaded.entries(), length, draws * DRAWS_PER_FILE) {
            let block = DrawnBlock { segment, loaded: &loaded, entry, draws };
            block.add_to(&mut weights, shared);
        }
    }

    let bytes_per_weight = total_bytes as f64 / weights.values().sum::<f64>();
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a part of a u64")]
    let to_bytes = |weight: f64| (weight * bytes_per_weight) as u64;
    NamedBytes::ranked(
        weights.into_iter().map(|(name, weight)| NamedBytes { name, bytes: to_bytes(weight) }),
    )
}

struct Drawn<'a, T> {
    item: &'a T,
    draws: u64,
}

struct DrawnBlock<'a> {
    segment: &'a Segment,
    loaded: &'a OpenSegment,
    entry: &'a FooterEntry,
    draws: u64,
}

impl DrawnBlock<'_> {
    /// Returns `None` if the block cannot be read, which queries report.
    fn add_to(&self, weights: &mut HashMap<String, f64>, shared: &StoreState) -> Option<()> {
        let FooterEntry { source, schema, offset, length, .. } = *self.entry;
        let schema = shared.schema_of(&*shared.known_source(source)?, schema)?;
        let block = Block::open(BlockData::File(&self.loaded.file, offset, length)).ok()?;
        let layout = RollupLayout::new(schema.columns.len(), block.columns);
        let is_raw = self.segment.step_ms == 0;

        let groups = Vec::from_iter(block.group_bytes().enumerate());
        for Drawn { item: &(index, _), draws } in
            draw(&groups, |(_, bytes)| *bytes as u64, self.draws)
        {
            for (column, share) in (index * GROUP_COLUMNS..).zip(block.column_shares(index).ok()?) {
                let series = if is_raw { Some(column) } else { layout.series_of(column) };
                let Some(series) = series else { continue };
                let metric = &schema.columns.get(series)?.name;
                *weights.entry(metric.clone()).or_default() += share * draws as f64;
            }
        }
        Some(())
    }
}

/// Spreads `count` draws over the items by their sizes. Returns those that were hit.
fn draw<T>(items: &[T], size_of: impl Fn(&T) -> u64, count: u64) -> Vec<Drawn<'_, T>> {
    let total: u64 = items.iter().map(&size_of).sum();

    // Hosts repeat the same sections, so equal distances would hit the same one again and again.
    let places = (0..count).map(|number| {
        let jitter = (number + total).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48;
        u128::from(total) * u128::from(number << 16 | jitter) / u128::from(count << 16)
    });
    let mut places = places.peekable();

    let mut end = 0;
    let hits = items.iter().map(|item| {
        end += u128::from(size_of(item));
        Drawn {
            item,
            draws: std::iter::from_fn(|| places.next_if(|place| *place < end)).count() as u64,
        }
    });
    hits.filter(|hit| hit.draws > 0).collect()
}

/// Each file that is drawn has its index read.
const FILE_DRAWS: u64 = 64;
const DRAWS_PER_FILE: u64 = 32;
