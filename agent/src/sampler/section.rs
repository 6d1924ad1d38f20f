//! A section: the columns that change together, cut into parts that fit a frame.
//!
//! A part that had values and no longer has any gets one last row without values, which ends its series.
//! Where a part merely gets other columns, the broker ends the missing series by itself.

use super::row::SectionRow;
use super::scores::{ColumnScorers, PreviousScorers, ScoringMode, ScoringPass};
use crate::collectors::common::COLUMNS_MAX;
use crate::schemas::SchemaTableState;
use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, Schema};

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
}

#[derive(Debug)]
pub(super) struct SectionPart {
    pub(super) schema: Arc<Schema>,
    pub(super) id: SchemaId,
    /// Where the values are, in the order of the columns.
    pub(super) runs: Vec<ColumnRun>,
    pub(super) values: Vec<u64>,
    pub(super) valid: Vec<u8>,
    /// `None` if the section is not scored.
    scores: Option<ColumnScorers>,
}

/// Columns of a source that follow each other in the row too.
#[derive(Debug)]
pub(super) struct ColumnRun {
    pub(super) source: usize,
    pub(super) columns: Range<usize>,
}

/// Where one column's value is found.
struct ColumnOrigin {
    source: usize,
    column: usize,
}

impl SampledSection {
    pub(super) fn new(name: &'static str, scoring: ScoringMode) -> Self {
        let (parts, ended) = (Vec::new(), Vec::new());
        Self { name, parts, changed: true, due: true, refused: 0, scoring, ended }
    }

    /// Publishes new schemas for the columns of all members. Values are later asked for by the index of
    /// the member and of the column in it.
    pub(super) fn rebuild(&mut self, members: Vec<Vec<Column>>, table: &SchemaTableState) {
        let (mut columns, mut origins, mut known) = (Vec::new(), Vec::new(), HashSet::new());
        self.refused = 0;

        for (member, described) in members.into_iter().enumerate() {
            for (index, column) in described.into_iter().enumerate() {
                // Two keys may differ only in bytes that a name or label cannot show, and the broker
                // refuses a schema that has one series twice.
                let unique = known.insert((column.name.clone(), column.labels.clone()));
                if unique && origins.len() < COLUMNS_MAX {
                    origins.push(ColumnOrigin { source: member, column: index });
                    columns.push(column);
                } else {
                    self.refused += 1;
                }
            }
        }

        self.replace_parts(columns, &origins, table);
    }

    /// Cuts `columns` into new parts; `origins` has an element for each.
    fn replace_parts(
        &mut self,
        columns: Vec<Column>,
        origins: &[ColumnOrigin],
        table: &SchemaTableState,
    ) {
        let mut previous =
            std::mem::replace(&mut self.parts, parts(self.name, columns, origins, table));
        self.changed = false;

        // Columns that stay take their scorers along, and with them their history.
        if self.scoring != ScoringMode::Off {
            let mut scored = PreviousScorers::default();
            for part in &mut previous {
                if let Some(scorers) = &mut part.scores {
                    scored.add_part(&part.schema.columns, scorers);
                }
            }
            for part in &mut self.parts {
                part.scores = Some(ColumnScorers::new(&part.schema.columns, &mut scored));
            }
        }

        // Parts are named by their position, so only those beyond the new count have ended.
        let rest = previous.into_iter().skip(self.parts.len());
        self.ended.extend(rest.filter(SectionPart::has_any));
    }

    /// Hands out the last rows of the parts that were dropped.
    pub(super) fn emit_ended(&mut self, sink: &mut impl FnMut(SectionRow<'_>)) {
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
            let has_any = part.gather(&value);
            if has_any {
                part.score(pass);
            }

            // One row without values ends the series; after it the part stays silent.
            if has_any || had_any {
                sink(part.row());
            }
        }
    }
}

impl SectionPart {
    /// Copies the current values into the row. Returns whether there was any.
    pub(super) fn gather(&mut self, value: impl Fn(usize, usize) -> Option<u64>) -> bool {
        self.valid.fill(0);
        let (mut any, mut at) = (false, 0);

        for run in &self.runs {
            for column in run.columns.clone() {
                let found = value(run.source, column);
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

    /// Scores what was gathered.
    pub(super) fn score(&mut self, pass: &mut ScoringPass) {
        if let Some(scores) = &mut self.scores {
            scores.score_row(&self.values, &self.valid, pass);
        }
    }

    pub(super) fn row(&self) -> SectionRow<'_> {
        let Self { schema, id, values, valid, scores, .. } = self;
        let scores = scores.as_ref().map_or(&[][..], |scores| &scores.bits);
        SectionRow { schema, id: *id, values, valid, scores }
    }
}

/// Cuts `columns` into parts that fit a frame, and publishes their schemas.
fn parts(
    name: &str,
    columns: Vec<Column>,
    origins: &[ColumnOrigin],
    table: &SchemaTableState,
) -> Vec<SectionPart> {
    let mut parts = Vec::new();
    let mut rest = columns.into_iter().peekable();
    let mut origins_by_part = origins.chunks(SECTION_COLUMNS_MAX);
    while rest.peek().is_some() {
        // The first part has the plain name, so a section that grows keeps it.
        let section = match parts.len() {
            0 => name.to_owned(),
            number => format!("{name}.{number}"),
        };

        let columns: Vec<_> = rest.by_ref().take(SECTION_COLUMNS_MAX).collect();
        let count = columns.len();
        let schema = Arc::new(Schema { section, columns });
        parts.push(SectionPart {
            id: table.publish(&schema),
            schema,
            runs: runs(origins_by_part.next().unwrap_or(&[])),
            values: vec![0; count],
            valid: vec![0; count.div_ceil(8)],
            scores: None,
        });
    }
    parts
}

/// Merges neighbouring columns of one source into runs.
fn runs(origins: &[ColumnOrigin]) -> Vec<ColumnRun> {
    let follows =
        |a: &ColumnOrigin, b: &ColumnOrigin| a.source == b.source && a.column + 1 == b.column;
    let run = |chunk: &[ColumnOrigin]| {
        let &ColumnOrigin { source, column: first } = chunk.first()?;
        Some(ColumnRun { source, columns: first..first + chunk.len() })
    };
    origins.chunk_by(follows).filter_map(run).collect()
}
