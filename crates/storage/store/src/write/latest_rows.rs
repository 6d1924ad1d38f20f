//! A section's last seconds, kept at hand while many rules read them.
//!
//! Each rule wants a few columns of the same rows. So the first turns the rows into columns, and the others find
//! their samples side by side. Every other round reaches back into the latest young block, of which a packed copy
//! is kept for that. A section that few rules read has neither.

use super::packed_rows::PackedRows;
use super::revision::WriteMark;
use crate::TimeRange;
use crate::block::RowTable;
use crate::names::SectionSchema;
use std::ops::Range;

#[derive(Debug, Default)]
pub(crate) struct LatestRows {
    /// Reads since the last young block was made.
    reads: usize,
    /// The rows of the young block that was made last.
    copy: Option<Box<BlockCopy>>,
    columns: Option<Box<LatestColumns>>,
}

#[derive(Debug)]
struct BlockCopy {
    rows: PackedRows,
    /// No other young block has a later sample.
    others_end_ms: i64,
}

/// All samples of a section from `start_ms` up to `mark`.
#[derive(Debug, Default)]
pub(crate) struct LatestColumns {
    start_ms: i64,
    mark: WriteMark,
    times: Vec<i64>,
    /// One column after the other.
    values: Vec<f64>,
    /// One bit for each column, set if it has a value in every row.
    complete: Vec<u8>,
}

/// What columns are made from.
pub(crate) struct PlainSection<'a> {
    pub(crate) schema: &'a SectionSchema,
    pub(crate) rows: &'a PackedRows,
    pub(crate) mark: WriteMark,
}

impl LatestRows {
    /// Returns columns with the head's samples of `range`, or `None` if they have to be read the ordinary way.
    /// `young_end_ms` finds the latest time in the section's young blocks.
    pub(crate) fn columns(
        &mut self,
        section: &PlainSection<'_>,
        range: TimeRange,
        young_end_ms: impl FnOnce() -> i64,
    ) -> Option<&LatestColumns> {
        self.reads += 1;
        if self.columns.as_ref().is_some_and(|columns| columns.covers(section.mark, range)) {
            return self.columns.as_deref();
        }
        if self.reads < READS_MIN && self.copy.is_none() {
            return None;
        }

        // After a seal or a flood of late rows there can be thousands of packed ones, too many to hold as columns.
        let encoded_ms = self.copy.as_ref().map_or_else(young_end_ms, |copy| copy.others_end_ms);
        if range.start_ms <= encoded_ms || ROWS_MAX < section.rows.len() {
            return None;
        }

        // Rows are kept in arrival order. Only the ordinary way sorts them and drops repeats.
        let tables = [self.copy.as_ref().map(|copy| &copy.rows), Some(section.rows)];
        if !tables.iter().flatten().flat_map(|table| table.times()).is_sorted_by(|a, b| a < b) {
            return None;
        }

        let columns = self.columns.get_or_insert_default();
        (columns.start_ms, columns.mark) = (range.start_ms, section.mark);
        columns.fill(section.schema, tables);
        Some(columns)
    }

    /// Takes note of the rows of a new young block. The blocks before it reach up to `others_end_ms`.
    pub(super) fn on_young_block(&mut self, rows: &RowTable, others_end_ms: i64) {
        if std::mem::take(&mut self.reads) < READS_MIN || ROWS_MAX < rows.len() {
            *self = Self::default();
        } else {
            self.copy = Some(Box::new(BlockCopy { rows: PackedRows::of(rows), others_end_ms }));
        }
    }
}

impl LatestColumns {
    pub(crate) fn rows_within(&self, range: TimeRange) -> Range<usize> {
        let first = self.times.partition_point(|time| *time < range.start_ms);
        first..self.times.partition_point(|time| *time <= range.end_ms).max(first)
    }

    pub(crate) fn is_complete(&self, column: usize) -> bool {
        self.complete.get(column / 8).is_some_and(|byte| byte >> (column % 8) & 1 == 1)
    }

    pub(crate) fn times(&self, rows: Range<usize>) -> &[i64] {
        &self.times[rows]
    }

    /// Returns values of a column that [is complete](Self::is_complete).
    pub(crate) fn values(&self, column: usize, rows: Range<usize>) -> &[f64] {
        &self.values[column * self.times.len()..][rows]
    }

    fn covers(&self, mark: WriteMark, range: TimeRange) -> bool {
        // Rows that have arrived since do not matter if they are later than the range.
        self.mark.revision == mark.revision
            && self.start_ms <= range.start_ms
            && range.end_ms.min(mark.end_ms) <= self.mark.end_ms
    }

    fn fill(&mut self, schema: &SectionSchema, tables: [Option<&PackedRows>; 2]) {
        self.times.clear();
        self.complete.clear();
        self.complete.resize(schema.width().div_ceil(8), u8::MAX);

        let tables = || tables.into_iter().flatten();
        self.times
            .extend(tables().flat_map(PackedRows::times).filter(|time| self.start_ms <= *time));

        // Doubling would leave a third of this unused, for each section of a fleet.
        let rows = self.times.len();
        self.values.clear();
        self.values.reserve_exact(rows * schema.width());
        self.values.resize(rows * schema.width(), 0.0);

        let mut index = 0;
        for table in tables() {
            table.each_row(|row| {
                if row.time_ms < self.start_ms {
                    return;
                }
                let places = self.values[index..].iter_mut().step_by(rows);
                for ((place, raw), kind) in places.zip(row.values).zip(schema.kinds()) {
                    *place = kind.value(*raw);
                }
                let valid = row.valid.unwrap_or_default();
                self.complete.iter_mut().zip(valid).for_each(|(all, byte)| *all &= byte);
                index += 1;
            });
        }
    }
}

/// More than the default rules make of one section, so that they alone cost no such memory.
const READS_MIN: usize = 16;
/// Twice the rows of a usual young block.
const ROWS_MAX: usize = 2 * YOUNG_ROWS;
/// A block's cost is mostly that of its columns, so fewer and longer ones are cheaper.
pub(super) const YOUNG_ROWS: usize = 60;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

    #[test]
    fn a_much_read_section_is_served_across_its_latest_block_and_no_further() {
        let mut latest = LatestRows::default();
        for _ in 1..READS_MIN {
            assert_eq!(read(&mut latest, &[10, 11], 10), None);
        }
        assert_eq!(read(&mut latest, &[10, 11], 10), Some(vec![10.0, 11.0]));

        latest.on_young_block(&table(&[10, 11]), 9);
        assert_eq!(read(&mut latest, &[12], 11), Some(vec![11.0, 12.0]));
        assert_eq!(read(&mut latest, &[12], 10), Some(vec![10.0, 11.0, 12.0]));
        assert_eq!(read(&mut latest, &[12], 9), None, "an older block has that time");
        assert_eq!(read(&mut latest, &[12, 14, 13], 10), None, "rows out of order");

        latest.on_young_block(&table(&[12, 14, 13]), 11);
        assert!(latest.copy.is_none() && latest.columns.is_none(), "few have read it since");
    }

    /// Returns rows whose one value is their time.
    fn table(times: &[i64]) -> RowTable {
        let mut rows = RowTable::new(1);
        times.iter().for_each(|time| rows.push_plain(*time, &[time.cast_unsigned()], &[1]));
        rows
    }

    fn read(latest: &mut LatestRows, plain_times: &[i64], start_ms: i64) -> Option<Vec<f64>> {
        let kind = ColumnKind::Gauge { scale: 0 };
        let column = Column { name: "time".into(), labels: Labels::default(), kind };
        let schema =
            &SectionSchema::Plain(Schema { section: "host".into(), columns: vec![column] }.into());
        let mark = WriteMark { end_ms: *plain_times.iter().max()?, ..WriteMark::default() };

        let range = TimeRange::new(start_ms, 100);
        let columns = latest.columns(
            &PlainSection { schema, rows: &PackedRows::of(&table(plain_times)), mark },
            range,
            || 9,
        )?;
        Some(columns.values(0, columns.rows_within(range)).to_vec())
    }
}
