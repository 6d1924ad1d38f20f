//! A section: the columns that change together, cut into parts that fit a frame.
//!
//! A part that had values and no longer has any gets one last row without values, which ends its series.
//! Where a part gets other columns, the broker ends the missing series by itself. A column that leaves a hole
//! (see `layout`) gets a stale marker as its last value.

use super::layout::{ColumnId, LayoutChange, WantedColumn, WantedColumns};
use super::row::SectionRow;
use super::scores::{ColumnScorers, PreviousScorers, ScoringMode, ScoringPass};
#[cfg(not(feature = "small"))]
use crate::collectors::common::NumberedSource;
use crate::collectors::common::{COLUMNS_MAX, KERNEL_SECTION};
use crate::schemas::SchemaTableState;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, STALE, Schema};

#[derive(Debug)]
pub(super) struct SampledSection {
    pub(super) name: &'static str,
    pub(super) parts: Vec<SectionPart>,
    /// Whether it must be rebuilt before its next row.
    pub(super) changed: bool,
    /// Whether this tick has a row of it.
    pub(super) due: bool,
    pub(super) refused: u64,
    pub(super) scoring: ScoringMode,
    /// Parts that the last rebuild dropped, and that are still owed their last row.
    ended: Vec<SectionPart>,
    /// Whether its source is numbered, and so has many labels. Its schemas are then kept packed.
    pub(super) is_numbered: bool,
}

#[derive(Debug)]
pub(super) struct SectionPart {
    /// What follows the section's name in its own; 0 for nothing.
    number: usize,
    schema: Arc<Schema>,
    id: SchemaId,
    column_ids: Vec<ColumnId>,
    /// Where the values are, in the order of the columns.
    runs: Vec<ColumnRun>,
    values: Vec<u64>,
    valid: Vec<u8>,
    /// Columns that have become holes, and are still owed their stale marker.
    ending: Vec<usize>,
    /// `None` if the section is not scored.
    scores: Option<ColumnScorers>,
}

/// Columns of a source that follow each other in the row too.
#[derive(Debug)]
struct ColumnRun {
    /// `None` for holes.
    source: Option<usize>,
    columns: Range<usize>,
}

/// Returns a wanted column's name, labels and kind.
type DescribeColumn<'a> = &'a dyn Fn(WantedColumn) -> Column;

impl SampledSection {
    pub(super) fn new(name: &'static str, scoring: ScoringMode) -> Self {
        let (parts, ended) = (Vec::new(), Vec::new());
        Self {
            name,
            parts,
            changed: true,
            due: true,
            refused: 0,
            scoring,
            ended,
            is_numbered: false,
        }
    }

    /// Makes the columns of all members its own. Values are later asked for by the index of the member and
    /// of the column in it.
    pub(super) fn rebuild(&mut self, members: &[Vec<Column>], table: &SchemaTableState) {
        let mut wanted = WantedColumns::default();
        self.refused = 0;

        for (source, described) in members.iter().enumerate() {
            for (column, description) in described.iter().enumerate() {
                // Two keys may differ only in bytes that a name or label cannot show, and the broker
                // refuses a schema that has one series twice.
                let id = ColumnId::of(description);
                let is_added =
                    wanted.len() < COLUMNS_MAX && wanted.add(WantedColumn { id, source, column });
                self.refused += u64::from(!is_added);
            }
        }

        self.arrange(&wanted, &|wanted| members[wanted.source][wanted.column].clone(), table);
    }

    /// Makes the series of `source` its columns.
    #[cfg(not(feature = "small"))]
    pub(super) fn rebuild_numbered(
        &mut self,
        source: &dyn NumberedSource,
        table: &SchemaTableState,
    ) {
        let mut wanted = WantedColumns::default();
        self.refused = 0;
        source.for_each_series(&mut |series, source, column| {
            let id = ColumnId::numbered(series);
            let is_added = wanted.len() < NUMBERED_COLUMNS_MAX
                && wanted.add(WantedColumn { id, source, column });
            self.refused += u64::from(!is_added);
        });

        let describe = |wanted: WantedColumn| {
            source.column(wanted.source, wanted.column).expect("the source has just listed it")
        };
        self.arrange(&wanted, &describe, table);
    }

    /// Makes `wanted` its columns. Only those that go into a new part are described.
    fn arrange(
        &mut self,
        wanted: &WantedColumns,
        describe: DescribeColumn<'_>,
        table: &SchemaTableState,
    ) {
        let ids: Vec<&[ColumnId]> = self.parts.iter().map(|part| &part.column_ids[..]).collect();
        let LayoutChange { stays, unplaced } = wanted.plan(&ids, table.has_sealed_rows);
        let mut dropped = Vec::new();
        for (part, stays) in std::mem::take(&mut self.parts).into_iter().zip(stays) {
            if stays { &mut self.parts } else { &mut dropped }.push(part);
        }

        // Columns that move take their scorers along, and with them their history.
        let mut scored = PreviousScorers::default();
        for part in &mut dropped {
            if let Some(scorers) = &mut part.scores {
                scored.add_part(&part.column_ids, scorers);
            }
        }

        // The recorder looks for a column in the kernel's section, so that needs its columns.
        let is_large =
            self.is_numbered || LARGE_COLUMNS < wanted.len() && self.name != KERNEL_SECTION;
        for columns in unplaced.chunks(SECTION_COLUMNS_MAX) {
            let mut part = self.new_part(columns, describe);
            if self.scoring != ScoringMode::Off {
                part.scores = Some(ColumnScorers::new(&part.schema.columns, &mut scored));
            }
            part.id = match cfg!(not(feature = "small")) && is_large {
                true => table.publish_large(&mut part.schema),
                false => table.publish(&part.schema),
            };
            self.parts.push(part);
        }

        self.parts.iter_mut().for_each(|part| part.locate_values(wanted));
        self.changed = false;

        // A new part ends the one whose name it has taken.
        for part in dropped {
            if part.has_any() && !self.has_part(part.number) {
                self.ended.push(part);
            }
        }
    }

    /// Makes a part with the first name that is free. Its schema is not published yet.
    fn new_part(&self, columns: &[WantedColumn], describe: DescribeColumn<'_>) -> SectionPart {
        // The first part has the plain name, so a section that grows keeps it.
        let number = (0..=self.parts.len()).find(|number| !self.has_part(*number)).unwrap_or(0);
        let section = match number {
            0 => self.name.to_owned(),
            number => format!("{}.{number}", self.name),
        };

        let described = columns.iter().copied().map(describe).collect();
        SectionPart {
            number,
            schema: Arc::new(Schema { section, columns: described }),
            id: SchemaId(0),
            column_ids: columns.iter().map(|column| column.id).collect(),
            runs: Vec::new(),
            values: vec![0; columns.len()],
            valid: vec![0; columns.len().div_ceil(8)],
            ending: Vec::new(),
            scores: None,
        }
    }

    fn has_part(&self, number: usize) -> bool {
        self.parts.iter().any(|part| part.number == number)
    }

    /// Hands out the last rows of the parts that were dropped.
    pub(super) fn emit_ended(&mut self, sink: &mut dyn FnMut(SectionRow<'_>)) {
        for mut part in self.ended.drain(..) {
            part.gather(|_, _| None);
            part.scores = None;
            sink(part.row());
        }
    }

    /// Ends the whole section by handing out the last rows of its parts.
    pub(super) fn end(&mut self, sink: &mut impl FnMut(SectionRow<'_>)) {
        self.ended.extend(self.parts.drain(..).filter(SectionPart::has_any));
        self.emit_ended(sink);
    }

    /// Hands out its previous rows again.
    pub(super) fn repeat(&self, sink: &mut impl FnMut(SectionRow<'_>)) {
        self.parts.iter().for_each(|part| sink(part.row()));
    }

    /// Gathers, scores and hands out its rows. `value` takes the index of a member and of its column.
    pub(super) fn emit(
        &mut self,
        value: impl Fn(usize, usize) -> Option<u64>,
        pass: &mut ScoringPass,
        sink: &mut impl FnMut(SectionRow<'_>),
    ) {
        self.emit_ended(sink);
        for part in &mut self.parts {
            let had_any = part.has_any();
            let has_any = part.sample(&value, pass);

            // One row without values ends the series; after it the part stays silent.
            if has_any || had_any {
                sink(part.row());
            }
        }
    }
}

impl SectionPart {
    /// Makes the row of the current values, with their scores. Returns whether there was any.
    pub(super) fn sample(
        &mut self,
        value: impl Fn(usize, usize) -> Option<u64>,
        pass: &mut ScoringPass,
    ) -> bool {
        let has_any = self.gather(value);
        if let Some(scores) = &mut self.scores {
            scores.score_row(&self.values, &self.valid, pass);
        }

        // A row without any value ends all its series anyway.
        while let Some(at) = self.ending.pop() {
            if has_any {
                self.values[at] = STALE;
                self.valid[at / 8] |= 1 << (at % 8);
            }
        }
        has_any
    }

    /// Finds out where the values of its columns are now, and which columns have gone.
    fn locate_values(&mut self, wanted: &WantedColumns) {
        let before = std::mem::take(&mut self.runs);
        let mut was_live =
            before.iter().flat_map(|run| run.columns.clone().map(|_| run.source.is_some()));
        self.ending.retain(|at| wanted.find(self.column_ids[*at]).is_none());

        for (at, id) in self.column_ids.iter().enumerate() {
            let found = wanted.find(*id);

            // Even without a value in the last row: a device's files go before it is missed.
            if was_live.next() == Some(true) && found.is_none() {
                self.ending.push(at);
            }

            let source = found.map(|found| found.source);
            let column = found.map_or(at, |found| found.column);
            match self.runs.last_mut() {
                Some(run) if run.source == source && run.columns.end == column => {
                    run.columns.end += 1;
                }
                _ => self.runs.push(ColumnRun { source, columns: column..column + 1 }),
            }
        }
    }

    /// Copies the current values into the row. Returns whether there was any.
    fn gather(&mut self, value: impl Fn(usize, usize) -> Option<u64>) -> bool {
        self.valid.fill(0);
        let (mut any, mut at) = (false, 0);

        for run in &self.runs {
            for column in run.columns.clone() {
                let found = run.source.and_then(|source| value(source, column));
                any |= found.is_some();
                if let Some(value) = self.values.get_mut(at) {
                    *value = found.unwrap_or(0);
                }
                if let Some(byte) = self.valid.get_mut(at / 8) {
                    *byte |= u8::from(found.is_some()) << (at % 8);
                }
                at += 1;
            }
        }
        any
    }

    /// Whether its last row had a value.
    fn has_any(&self) -> bool {
        self.valid.iter().any(|bits| *bits != 0)
    }

    pub(super) fn row(&self) -> SectionRow<'_> {
        let Self { schema, id, values, valid, scores, .. } = self;
        let scores = scores.as_ref().map_or(&[][..], |scores| &scores.bits);
        SectionRow { schema, id: *id, values, valid, scores }
    }
}

/// The schemas of a section with more columns are kept packed. Unpacked, they would take 240 bytes a column.
const LARGE_COLUMNS: usize = 4 * SECTION_COLUMNS_MAX;
/// 4,000 containers with a disk and an interface each.
#[cfg(not(feature = "small"))]
const NUMBERED_COLUMNS_MAX: usize = 4 * COLUMNS_MAX;

#[cfg(test)]
mod tests;
