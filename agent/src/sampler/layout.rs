//! Decides which part of a section holds which column, so that a change costs little.
//!
//! ```text
//! a column that stays ─▶ keeps its place       one that goes ─▶ leaves a hole, and its part's schema stays
//! new columns ─▶ a small part of their own     small or half-empty parts ─▶ merged once they fill one
//! ```
//!
//! So a column is named about four times in its life, however many others come and go. A section that fits
//! into one part always has one, in the order of its sources.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, ColumnKind};

/// Identifies a column within its section: 56 bits for the series, and 8 for how its values are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ColumnId(u64);

/// A column, and where its value is found.
#[derive(Clone, Copy, Debug)]
pub(super) struct WantedColumn {
    pub(super) id: ColumnId,
    pub(super) source: usize,
    pub(super) column: usize,
}

/// The columns that a section should have, in the order of their sources.
#[derive(Debug, Default)]
pub(super) struct WantedColumns {
    columns: Vec<WantedColumn>,
    /// The index of each series in `columns`.
    places: HashMap<u64, usize>,
}

/// How to get from a section's parts to the wanted columns.
#[derive(Debug)]
pub(super) struct LayoutChange {
    /// For each part, whether it stays.
    pub(super) stays: Vec<bool>,
    /// The columns that are in none of those, to be cut into new parts.
    pub(super) unplaced: Vec<WantedColumn>,
}

impl ColumnId {
    pub(super) fn of(column: &Column) -> Self {
        let mut hasher = DefaultHasher::new();
        (&column.name, &column.labels).hash(&mut hasher);
        let kind = match column.kind {
            ColumnKind::Float => 0,
            ColumnKind::Counter { scale } => COUNTER_BIT | scale,
            ColumnKind::Gauge { scale } => GAUGE_BIT | scale,
        };
        Self(hasher.finish() << u8::BITS | u64::from(kind))
    }

    /// For a source that numbers its series itself, and never changes their kind.
    #[cfg(not(feature = "small"))]
    pub(super) fn numbered(series: u64) -> Self {
        Self(series << u8::BITS)
    }

    pub(super) fn series(self) -> u64 {
        self.0 >> u8::BITS
    }
}

impl WantedColumns {
    /// Adds a column. Returns false if its series is there already.
    pub(super) fn add(&mut self, column: WantedColumn) -> bool {
        let next = self.columns.len();
        let is_new = *self.places.entry(column.id.series()).or_insert(next) == next;
        if is_new {
            self.columns.push(column);
        }
        is_new
    }

    pub(super) fn len(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn find(&self, id: ColumnId) -> Option<WantedColumn> {
        self.columns.get(self.place(id)?).copied()
    }

    /// Plans the change from `parts`, each of which is given by the ids of its columns. Without `allows_holes`, a
    /// part that loses a column is replaced.
    pub(super) fn plan(&self, parts: &[&[ColumnId]], allows_holes: bool) -> LayoutChange {
        let stays = self.choose_parts(parts, allows_holes);

        let mut is_placed = vec![false; self.len()];
        let kept = parts.iter().zip(&stays).filter(|(_, stays)| **stays);
        for place in kept.flat_map(|(ids, _)| ids.iter().filter_map(|id| self.place(*id))) {
            is_placed[place] = true;
        }

        let unplaced = self.columns.iter().zip(is_placed).filter(|(_, is_placed)| !is_placed);
        LayoutChange { stays, unplaced: unplaced.map(|(column, _)| *column).collect() }
    }

    fn choose_parts(&self, parts: &[&[ColumnId]], allows_holes: bool) -> Vec<bool> {
        if self.len() <= SECTION_COLUMNS_MAX {
            let ids = self.columns.iter().map(|column| &column.id);
            let is_same = matches!(parts, [only] if only.iter().eq(ids));
            return vec![is_same; parts.len()];
        }

        let count_live = |ids: &&[ColumnId]| {
            let live = ids.iter().filter_map(|id| self.place(*id)).count();
            if allows_holes || live == ids.len() { live } else { 0 }
        };
        let live: Vec<usize> = parts.iter().map(count_live).collect();
        let settled: usize = live.iter().filter(|live| SETTLED_COLUMNS <= **live).sum();
        let loose_parts = live.iter().filter(|live| (1..SETTLED_COLUMNS).contains(*live)).count();

        // What is not in a settled part is in a loose one, or new.
        let must_merge = SECTION_COLUMNS_MAX <= self.len().saturating_sub(settled)
            || LOOSE_PARTS_MAX < loose_parts;
        let live_min = if must_merge { SETTLED_COLUMNS } else { 1 };
        live.iter().map(|live| live_min <= *live).collect()
    }

    fn place(&self, id: ColumnId) -> Option<usize> {
        let place = *self.places.get(&id.series())?;
        (self.columns.get(place)?.id == id).then_some(place)
    }
}

/// A part with fewer live columns than this is loose.
const SETTLED_COLUMNS: usize = SECTION_COLUMNS_MAX / 2;
/// Each part costs a frame at every reading.
const LOOSE_PARTS_MAX: usize = 24;
const COUNTER_BIT: u8 = 0x40;
const GAUGE_BIT: u8 = 0x80;
