//! Assigns each series of one input a column, and makes rows of each reading.
//!
//! ```text
//! begin ─▶ put(series as it was written, value)… ─▶ finish: rows, a schema before the first of each
//! ```
//!
//! A known series is looked up by its text, without parsing. A new one is appended, so that only the last
//! section gets a new schema. A series that disappears gets Prometheus's stale marker once, and loses its
//! column after [`FORGET_NS`]. Series beyond the [`SeriesBudget`] of all inputs are refused and counted.

use super::outbox::{InputRow, RowOutbox};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::ids::SchemaId;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, ColumnKind, Schema};

/// How many more series all inputs together may have. Only one thread uses it, so `Relaxed` is enough.
#[derive(Clone, Debug)]
pub(crate) struct SeriesBudget(Arc<AtomicUsize>);

/// The series of one input, with their values in the current reading.
#[derive(Debug)]
pub(crate) struct SeriesTable {
    section: String,
    schemas: Arc<SchemaTableState>,
    budget: SeriesBudget,
    /// The limit on this input's own series.
    series_max: usize,
    /// Column indexes by the text of the series as it was written.
    by_text: HashMap<Box<str>, usize>,
    /// Column indexes by the hash of name and labels, so that two spellings of a series share a column.
    by_hash: HashMap<u64, usize>,
    hasher: RandomState,
    parts: Vec<SeriesPart>,
    refused: u64,
    oversized: u64,
    has_hit_limit: bool,
    evicted_ns: u64,
}

/// What became of a sample.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PutOutcome {
    /// It is in the row.
    Accepted,
    /// Its name or labels cannot be parsed.
    Malformed,
    /// Its name or labels exceed a broker's limits. It is left out and counted.
    Oversized,
    /// Its series already has a value in this reading, which is kept.
    Duplicate,
    /// There are too many series.
    OverLimit,
}

/// What becomes of series that are not in a reading.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AbsentSeriesPolicy {
    /// They have no value in this row.
    Silent,
    /// They have ended, and get one stale marker.
    Stale,
}

/// The columns of one section.
#[derive(Debug, Default)]
struct SeriesPart {
    schema: Option<(Arc<Schema>, SchemaId)>,
    columns: Vec<Column>,
    values: Vec<u64>,
    valid: Vec<bool>,
    /// Whether each column has had a value that no stale marker has ended yet.
    live: Vec<bool>,
    /// Whether each column has had a value since the last [`SeriesTable::evict_unused`].
    seen: Vec<bool>,
}

impl SeriesBudget {
    pub(crate) fn new(series: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(series)))
    }

    fn try_reserve(&self) -> bool {
        let left = self.0.load(Relaxed);
        if 0 < left {
            self.0.store(left - 1, Relaxed);
        }
        0 < left
    }

    fn release(&self, series: usize) {
        self.0.store(self.0.load(Relaxed) + series, Relaxed);
    }
}

impl SeriesTable {
    /// `section` is the name of its first section.
    pub(crate) fn new(
        section: String,
        series_max: usize,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        Self {
            section,
            schemas,
            budget,
            series_max,
            by_text: HashMap::new(),
            by_hash: HashMap::new(),
            hasher: RandomState::new(),
            parts: Vec::new(),
            refused: 0,
            oversized: 0,
            has_hit_limit: false,
            evicted_ns: 0,
        }
    }

    /// Starts a reading, discarding any values put so far.
    pub(crate) fn begin(&mut self) {
        for part in &mut self.parts {
            part.valid.fill(false);
        }
    }

    /// Sets the value of the series written as `text`. `describe` is called only if that text is new.
    pub(crate) fn put(
        &mut self,
        text: &str,
        value: f64,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> PutOutcome {
        let index = match self.by_text.get(text) {
            Some(index) => *index,
            None => match self.add(text, describe) {
                Ok(index) => index,
                Err(put) => {
                    self.refused += u64::from(put == PutOutcome::OverLimit);
                    self.oversized += u64::from(put == PutOutcome::Oversized);
                    return put;
                }
            },
        };

        // Every part but the last is full, so the index gives both the part and the column in it.
        let at = index % SECTION_COLUMNS_MAX;
        let Some(part) = self.parts.get_mut(index / SECTION_COLUMNS_MAX) else {
            return PutOutcome::OverLimit;
        };
        let Some(valid) = part.valid.get_mut(at) else { return PutOutcome::OverLimit };
        if std::mem::replace(valid, true) {
            return PutOutcome::Duplicate;
        }

        if let Some(place) = part.values.get_mut(at) {
            *place = value.to_bits();
        }
        PutOutcome::Accepted
    }

    /// Ends a reading and puts its rows into `outbox`. Returns how many rows did not fit.
    pub(crate) fn finish(
        &mut self,
        at: TickTime,
        absent: AbsentSeriesPolicy,
        outbox: &RowOutbox,
    ) -> u64 {
        let mut dropped = 0;
        for (number, part) in self.parts.iter_mut().enumerate() {
            if let Some(row) = part.row(&self.section, number, at, absent, &self.schemas) {
                dropped += u64::from(!outbox.put(row));
            }
        }

        // After a refusal, evict early: new series may need the room of those that have gone.
        let due = FORGET_NS <= at.boottime_ns.saturating_sub(self.evicted_ns);
        if due || std::mem::take(&mut self.has_hit_limit) {
            self.evict_unused();
            self.evicted_ns = at.boottime_ns;
        }
        dropped
    }

    /// Returns how many samples were refused because of the series limit.
    pub(crate) fn refused(&self) -> u64 {
        self.refused
    }

    /// Returns how many samples were left out because a broker would refuse their name or labels.
    pub(crate) fn oversized(&self) -> u64 {
        self.oversized
    }

    /// Returns how many series have a column.
    pub(crate) fn len(&self) -> usize {
        self.by_hash.len()
    }

    fn add(
        &mut self,
        text: &str,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> Result<usize, PutOutcome> {
        let SeriesName { name, labels } = describe(text).ok_or(PutOutcome::Malformed)?;
        let column = Column { name, labels, kind: ColumnKind::Float };
        // One invalid column would make the broker refuse the whole schema, and the agent with it.
        column.check().map_err(|_| PutOutcome::Oversized)?;

        // The series may be known under another spelling, such as another order of labels.
        let hash = self.hasher.hash_one((&column.name, &column.labels));
        let known = self.by_hash.get(&hash).copied();
        let index = match known {
            Some(index) => index,
            None => {
                // The input's own limit is tested first, so that a refused series takes no budget.
                if self.series_max <= self.by_hash.len() || !self.budget.try_reserve() {
                    self.has_hit_limit = true;
                    return Err(PutOutcome::OverLimit);
                }
                self.push_column(column)
            }
        };

        self.by_hash.insert(hash, index);
        // The cache is bounded, in case a sender spells the same series differently every time.
        if self.by_text.len() < 2 * self.series_max {
            self.by_text.insert(text.into(), index);
        }
        Ok(index)
    }

    /// Appends a column and returns its index.
    fn push_column(&mut self, column: Column) -> usize {
        let index = self.parts.iter().map(|part| part.columns.len()).sum::<usize>();
        if index.is_multiple_of(SECTION_COLUMNS_MAX) {
            self.parts.push(SeriesPart::default());
        }

        if let Some(part) = self.parts.last_mut() {
            part.columns.push(column);
            part.values.push(0);
            for flags in [&mut part.valid, &mut part.live, &mut part.seen] {
                flags.push(false);
            }

            // The next row publishes a new schema.
            part.schema = None;
        }
        index
    }

    /// Removes the columns that have had no value since the last call.
    fn evict_unused(&mut self) {
        let all = || self.parts.iter().flat_map(|part| &part.seen);
        let gone = all().filter(|seen| !**seen).count();

        // Rebuilding would publish the same schemas again.
        if gone == 0 {
            self.parts.iter_mut().for_each(|part| part.seen.fill(false));
            return;
        }

        // The remaining columns move up, so both maps need their new indexes.
        let mut moved = Vec::with_capacity(self.by_hash.len());
        let mut next = 0;
        for seen in all() {
            moved.push(seen.then_some(next));
            next += usize::from(*seen);
        }
        let place = |index: &mut usize| match moved.get(*index).copied().flatten() {
            Some(to) => {
                *index = to;
                true
            }
            None => false,
        };
        self.by_text.retain(|_, index| place(index));
        self.by_hash.retain(|_, index| place(index));

        // Rebuild the parts. A live series stays marked as live, so that it still gets its stale marker.
        for part in std::mem::take(&mut self.parts) {
            let flags = part.live.into_iter().zip(part.seen);
            for (column, (live, _)) in part.columns.into_iter().zip(flags).filter(|(_, (_, s))| *s)
            {
                self.push_column(column);
                if let Some(last) = self.parts.last_mut().and_then(|part| part.live.last_mut()) {
                    *last = live;
                }
            }
        }

        self.budget.release(gone);
    }
}

impl SeriesPart {
    /// Returns this part's row, unless no column has a value or a stale marker.
    fn row(
        &mut self,
        section: &str,
        number: usize,
        at: TickTime,
        absent: AbsentSeriesPolicy,
        schemas: &SchemaTableState,
    ) -> Option<InputRow> {
        let mut values = self.values.clone();
        let mut bits = vec![0_u8; values.len().div_ceil(8)];
        let mut any = false;

        let flags = self.valid.iter().zip(&mut self.live).zip(&mut self.seen);
        for (index, ((valid, live), seen)) in flags.enumerate() {
            let stale = absent == AbsentSeriesPolicy::Stale && *live && !*valid;

            // An absent column still holds the value of an earlier reading.
            if let Some(value) = values.get_mut(index).filter(|_| !*valid) {
                *value = if stale { STALE } else { 0 };
            }
            if let Some(byte) = bits.get_mut(index / 8) {
                *byte |= u8::from(*valid || stale) << (index % 8);
            }
            any |= *valid || stale;
            *seen |= *valid;
            *live = *valid || (absent == AbsentSeriesPolicy::Silent && *live);
        }

        if !any {
            return None;
        }

        // The schema must be in the table before the uplink meets a row that names it.
        let (schema, id) = self.schema.get_or_insert_with(|| {
            let section = match number {
                0 => section.to_owned(),
                number => format!("{section}.{number}"),
            };
            let schema = Arc::new(Schema { section, columns: self.columns.clone() });
            let id = schemas.publish(&schema);
            (schema, id)
        });
        Some(InputRow { at, schema: Arc::clone(schema), id: *id, values, valid: bits })
    }
}

/// Prometheus's stale marker, a particular NaN.
pub(crate) const STALE: u64 = 0x7ff0_0000_0000_0002;
/// A series that returns within this time keeps its column.
const FORGET_NS: u64 = 600_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_formats::prometheus_text::parse_series;

    fn tick(second: u64) -> TickTime {
        TickTime { wall_ns: 1, boottime_ns: second * 1_000_000_000 }
    }

    fn series_table(
        series_max: usize,
        budget: usize,
    ) -> (SeriesTable, RowOutbox, Arc<SchemaTableState>) {
        let schemas = Arc::new(SchemaTableState::new());
        let series_table = SeriesTable::new(
            "x".into(),
            series_max,
            SeriesBudget::new(budget),
            Arc::clone(&schemas),
        );
        (series_table, RowOutbox::default(), schemas)
    }

    fn rows(outbox: &RowOutbox, schemas: &SchemaTableState) -> Vec<String> {
        let mut out = Vec::new();
        outbox.drain(|_, row| {
            assert_eq!(schemas.schema(row.id).as_ref(), Some(row.schema));
            assert_eq!(row.schema.check(), Ok(()));
            for (index, column) in row.schema.columns.iter().enumerate() {
                if row.valid[index / 8] >> (index % 8) & 1 == 1 {
                    let value = match row.values[index] {
                        STALE => "stale".to_owned(),
                        bits => f64::from_bits(bits).to_string(),
                    };
                    out.push(format!("{} {}={value}", row.schema.section, column.name));
                }
            }
        });
        out
    }

    #[test]
    fn what_vanishes_is_stale_once_and_forgotten_later() {
        let (mut series_table, outbox, schemas) = series_table(10, 10);
        let mut read = |second, names: &[&str]| {
            series_table.begin();
            for name in names {
                assert_eq!(series_table.put(name, 1.0, parse_series), PutOutcome::Accepted);
            }
            assert_eq!(series_table.finish(tick(second), AbsentSeriesPolicy::Stale, &outbox), 0);
            (rows(&outbox, &schemas), series_table.len())
        };
        assert_eq!(read(0, &["a", "b"]), (vec!["x a=1".into(), "x b=1".into()], 2));
        assert_eq!(read(1, &["b"]), (vec!["x a=stale".into(), "x b=1".into()], 2));
        assert_eq!(read(2, &["b"]), (vec!["x b=1".into()], 2));
        read(601, &["b", "c"]);
        assert_eq!(read(1202, &["c", "d"]).1, 2, "a and b are forgotten");
        assert_eq!(read(1203, &["d"]).0, ["x c=stale", "x d=1"]);
        assert_eq!(read(1204, &[]).0, ["x d=stale"]);
    }

    #[test]
    fn one_series_has_one_column_however_it_is_written_and_there_are_not_too_many() {
        let (mut series_table, outbox, schemas) = series_table(500, 401);
        series_table.begin();
        assert_eq!(series_table.put("a{b=\"1\",c=\"2\"}", 1.0, parse_series), PutOutcome::Accepted);
        assert_eq!(
            series_table.put("a{c=\"2\",b=\"1\"}", 1.0, parse_series),
            PutOutcome::Duplicate
        );
        assert_eq!(series_table.put("a{", 1.0, parse_series), PutOutcome::Malformed);
        for index in 0..400 {
            assert_eq!(
                series_table.put(&format!("s{index}"), 2.0, parse_series),
                PutOutcome::Accepted
            );
        }
        assert_eq!(series_table.put("more", 1.0, parse_series), PutOutcome::OverLimit);
        assert_eq!(
            (
                series_table.finish(tick(0), AbsentSeriesPolicy::Stale, &outbox),
                series_table.refused()
            ),
            (0, 1)
        );
        let all = rows(&outbox, &schemas);
        assert_eq!((all.len(), all.last().unwrap().as_str()), (401, "x.1 s399=2"));
        // What was refused finds the room of what is gone.
        for second in [1, 2] {
            series_table.begin();
            series_table.put("s399", 3.0, parse_series);
            series_table.put("more", 1.0, parse_series);
            series_table.finish(tick(second), AbsentSeriesPolicy::Stale, &outbox);
        }
        series_table.begin();
        assert_eq!(series_table.put("more", 1.0, parse_series), PutOutcome::Accepted);
        series_table.put("s399", 3.0, parse_series);
        outbox.drain(|_, _| ());
        series_table.finish(tick(3), AbsentSeriesPolicy::Stale, &outbox);
        let left = rows(&outbox, &schemas);
        assert!(left.contains(&"x more=1".into()) && left.contains(&"x s399=3".into()), "{left:?}");
    }

    #[test]
    fn silence_is_no_end() {
        let (mut series_table, outbox, schemas) = series_table(10, 10);
        for (name, absent) in [
            ("a", AbsentSeriesPolicy::Silent),
            ("b", AbsentSeriesPolicy::Silent),
            ("c", AbsentSeriesPolicy::Stale),
        ] {
            series_table.begin();
            series_table.put(name, 1.0, parse_series);
            series_table.finish(tick(0), absent, &outbox);
        }
        let wanted = ["x a=1", "x b=1", "x a=stale", "x b=stale", "x c=1"];
        assert_eq!(rows(&outbox, &schemas), wanted);
    }
}
