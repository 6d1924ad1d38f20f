//! Assigns each series of one input a column, and makes rows of each reading.
//!
//! ```text
//! begin ─▶ put(series as it was written, value)… ─▶ finish: rows, a schema before the first of each
//! ```
//!
//! A known series is looked up by its text, without parsing. A new one is appended, so that only the last
//! section gets a new schema. Series beyond the [`SeriesBudget`] of all inputs are refused and counted.
//!
//! A series ends when a complete reading lacks it, when it is sent a stale marker, or when
//! [`SeriesTable::expire`] finds it silent. That frees its place in the budget at once. It keeps its column
//! for [`FORGET_NS`] or longer, unless the budget is crowded.

use super::local_targets::{is_local, with_host};
use super::outbox::{InputRow, RowOutbox};
use super::series_budget::SeriesBudget;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::ids::SchemaId;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, ColumnKind, Schema};

/// The series of one input, with their values in the current reading.
#[derive(Debug)]
pub(crate) struct SeriesTable {
    section: String,
    schemas: Arc<SchemaTableState>,
    budget: SeriesBudget,
    /// Column indexes by the text of the series as it was written.
    by_text: HashMap<Box<str>, usize>,
    /// Column indexes by the hash of name and labels, so that two spellings of a series share a column.
    by_hash: HashMap<u64, usize>,
    hasher: RandomState,
    columns: Vec<ColumnState>,
    /// The published schemas by part. A part is a run of [`SECTION_COLUMNS_MAX`] columns.
    parts: HashMap<usize, PartSchema>,
    refusals: RefusalCounts,
    /// The counts when the current reading began.
    refusals_before: RefusalCounts,
    evicted_ns: u64,
    expired_ns: u64,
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

/// A sample with a timestamp of its own, for [`SeriesTable::finish_timed`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedSample {
    pub(crate) at_ms: i64,
    /// What [`SeriesTable::reserve`] returned for its series.
    pub(crate) column: usize,
    pub(crate) value: f64,
}

/// What [`SeriesTable::finish_timed`] could not store.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TimedLosses {
    /// Rows that found the outbox full.
    pub(crate) dropped: u64,
    /// Samples that are older than the newest of their series.
    pub(crate) out_of_order: u64,
}

#[derive(Debug)]
struct ColumnState {
    column: Column,
    usage: ColumnUsage,
    /// Its value in the current reading.
    value: Option<f64>,
    /// Whether it has had a value that no stale marker has ended yet.
    is_live: bool,
    /// The boot time of the last reading that had it.
    seen_ns: u64,
    /// The timestamp of its newest [`TimedSample`].
    newest_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ColumnUsage {
    /// Its series has a place in the budget.
    Reserved,
    /// Its series is active, and needs no place.
    Exempt,
    Ended,
}

#[derive(Debug)]
struct PartSchema {
    schema: Arc<Schema>,
    id: SchemaId,
}

#[derive(Clone, Copy, Debug, Default)]
struct RefusalCounts {
    over_limit: u64,
    oversized: u64,
}

impl SeriesTable {
    /// `section` is the name of its first section.
    pub(crate) fn new(
        section: String,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        Self {
            section,
            schemas,
            budget,
            by_text: HashMap::new(),
            by_hash: HashMap::new(),
            hasher: RandomState::new(),
            columns: Vec::new(),
            parts: HashMap::new(),
            refusals: RefusalCounts::default(),
            refusals_before: RefusalCounts::default(),
            evicted_ns: 0,
            expired_ns: 0,
        }
    }

    /// Starts a reading, discarding any values put so far.
    pub(crate) fn begin(&mut self) {
        self.refusals_before = self.refusals;
        for state in &mut self.columns {
            state.value = None;
        }
    }

    /// Frees the places of all series, and starts a reading that will fit as a whole or not be used.
    pub(crate) fn begin_replacement(&mut self) {
        self.begin();
        self.release(|_| true);
    }

    /// If a complete reading did not fit, frees the places of the series that it lacks, starts it again and
    /// returns true. The caller then repeats it. So series that continue keep their places.
    pub(crate) fn restart_if_refused(&mut self) -> bool {
        let is_refused = self.refusals.over_limit > self.refusals_before.over_limit;
        if is_refused {
            self.release(|state| state.value.is_none());
            self.refusals = self.refusals_before;
            self.begin();
        }
        is_refused
    }

    /// Sets the value of the series written as `text`. `describe` is called only if that text is new.
    pub(crate) fn put(
        &mut self,
        text: &str,
        value: f64,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> PutOutcome {
        // A sender's stale marker frees the place at once, for the series that replace this one.
        if value.to_bits() == STALE
            && let Some(&index) = self.by_text.get(text)
        {
            let outcome = self.set(index, value);
            if outcome == PutOutcome::Accepted {
                self.columns[index].release(&self.budget);
            }
            return outcome;
        }

        self.reserve(text, describe).map_or_else(|refusal| refusal, |index| self.set(index, value))
    }

    /// Like [`Self::put`], for a series that takes no place in the budget. The caller bounds their number.
    pub(crate) fn put_exempt(
        &mut self,
        text: &str,
        value: f64,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> PutOutcome {
        let index = self.activate(text, ColumnUsage::Exempt, describe);
        index.map_or_else(|refusal| refusal, |index| self.set(index, value))
    }

    /// Gives a series a place in the budget. Returns its column, which is valid until the reading ends.
    pub(crate) fn reserve(
        &mut self,
        text: &str,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> Result<usize, PutOutcome> {
        self.activate(text, ColumnUsage::Reserved, describe)
    }

    /// Ends a reading and puts its rows into `outbox`. Returns how many rows did not fit.
    pub(crate) fn finish(
        &mut self,
        at: TickTime,
        absent: AbsentSeriesPolicy,
        outbox: &RowOutbox,
    ) -> u64 {
        self.finish_as_of(at.boottime_ns, at, absent, outbox)
    }

    /// Like [`Self::finish`], for a reading whose time `at` is not the present.
    pub(crate) fn finish_as_of(
        &mut self,
        now_ns: u64,
        at: TickTime,
        absent: AbsentSeriesPolicy,
        outbox: &RowOutbox,
    ) -> u64 {
        let mut samples = Vec::new();
        for (column, state) in self.columns.iter_mut().enumerate() {
            let mut put = |value| samples.push(TimedSample { at_ms: 0, column, value });
            if let Some(value) = state.value.take() {
                state.is_live = true;
                state.seen_ns = now_ns;
                put(value);
            } else if absent == AbsentSeriesPolicy::Stale {
                state.release(&self.budget);
                if std::mem::take(&mut state.is_live) {
                    put(f64::from_bits(STALE));
                }
            }
        }

        let mut dropped = 0;
        for row in samples.chunk_by(TimedSample::shares_row_with) {
            dropped += u64::from(!outbox.put(self.row(at, row)));
        }
        self.evict_if_due(now_ns);
        dropped
    }

    /// Ends a reading whose samples have timestamps of their own. As in Prometheus, a series takes only
    /// samples that are newer than those it has, and gets no stale marker.
    pub(crate) fn finish_timed(
        &mut self,
        now: TickTime,
        mut samples: Vec<TimedSample>,
        outbox: &RowOutbox,
    ) -> TimedLosses {
        // The sort is stable, so the first of a series' samples with one timestamp is kept.
        samples.sort_by_key(|sample| (sample.at_ms, sample.column));
        samples.dedup_by_key(|sample| (sample.at_ms, sample.column));

        // A target repeats a sample until it has a newer one, which is no loss.
        let mut losses = TimedLosses::default();
        samples.retain(|sample| {
            let state = &mut self.columns[sample.column];
            state.seen_ns = now.boottime_ns;
            losses.out_of_order += u64::from(sample.at_ms < state.newest_ms);
            sample.at_ms > state.newest_ms
        });

        for row in samples.chunk_by(TimedSample::shares_row_with) {
            let at_ms = row[0].at_ms;
            if outbox.put(self.row(sample_time(now, at_ms), row)) {
                row.iter().for_each(|sample| self.columns[sample.column].newest_ms = at_ms);
            } else {
                losses.dropped += 1;
            }
        }
        self.evict_if_due(now.boottime_ns);
        losses
    }

    /// Ends the series that have been silent for [`SILENCE_NS`]. An input whose readings are not complete
    /// calls it in every turn, since its senders may never come back.
    pub(crate) fn expire(&mut self, now_ns: u64) {
        if now_ns.saturating_sub(self.expired_ns) < EXPIRE_INTERVAL_NS {
            return;
        }
        self.expired_ns = now_ns;
        self.release(|state| {
            state.value.is_none() && now_ns.saturating_sub(state.seen_ns) >= SILENCE_NS
        });
        self.evict_if_due(now_ns);
    }

    /// Returns how many samples were refused because of the series limit.
    pub(crate) fn refused(&self) -> u64 {
        self.refusals.over_limit
    }

    /// Returns how many samples were left out because a broker would refuse their name or labels.
    pub(crate) fn oversized(&self) -> u64 {
        self.refusals.oversized
    }

    /// Returns how many series have a column.
    pub(crate) fn len(&self) -> usize {
        self.columns.len()
    }

    fn set(&mut self, index: usize, value: f64) -> PutOutcome {
        let place = &mut self.columns[index].value;
        if place.is_some() {
            return PutOutcome::Duplicate;
        }
        *place = Some(value);
        PutOutcome::Accepted
    }

    /// Finds or adds the column of a series, and gives it `usage` if it is not active.
    fn activate(
        &mut self,
        text: &str,
        usage: ColumnUsage,
        describe: impl FnOnce(&str) -> Option<SeriesName>,
    ) -> Result<usize, PutOutcome> {
        let has_room = usage == ColumnUsage::Exempt || self.budget.left() > 0;
        let index = match self.by_text.get(text) {
            Some(index) => Some(*index),
            None => self.add(text, describe(text).ok_or(PutOutcome::Malformed)?, has_room)?,
        };

        let is_active = |index: &usize| self.columns[*index].usage != ColumnUsage::Ended;
        let Some(index) = index.filter(|index| has_room || is_active(index)) else {
            self.refusals.over_limit += 1;
            return Err(PutOutcome::OverLimit);
        };

        if !is_active(&index) {
            assert!(usage == ColumnUsage::Exempt || self.budget.try_reserve(1));
            self.columns[index].usage = usage;
        }
        Ok(index)
    }

    /// Returns the column of a series whose text is new, or `None` if it needs a new one and has no room.
    fn add(
        &mut self,
        text: &str,
        SeriesName { name, labels }: SeriesName,
        has_room: bool,
    ) -> Result<Option<usize>, PutOutcome> {
        let labels = match self.budget.host() {
            Some(host) if labels.value("instance").is_some_and(is_local) => with_host(labels, host),
            _ => labels,
        };

        // One invalid column would make the broker refuse the whole schema, and the agent with it.
        let column = Column { name, labels, kind: ColumnKind::Float };
        if column.check().is_err() {
            self.refusals.oversized += 1;
            return Err(PutOutcome::Oversized);
        }

        // The series may be known under another spelling, such as another order of labels.
        let hash = self.hasher.hash_one((&column.name, &column.labels));
        let index = match self.by_hash.get(&hash) {
            Some(index) => *index,
            None if has_room => self.push_column(hash, column),
            None => return Ok(None),
        };

        // The cache is bounded, in case a sender spells the same series differently every time.
        if self.by_text.len() < 2 * self.columns.len() {
            self.by_text.insert(text.into(), index);
        }
        Ok(Some(index))
    }

    /// Appends a column and returns its index.
    fn push_column(&mut self, hash: u64, column: Column) -> usize {
        let index = self.columns.len();
        self.columns.push(ColumnState {
            column,
            usage: ColumnUsage::Ended,
            value: None,
            is_live: false,
            seen_ns: 0,
            newest_ms: i64::MIN,
        });
        self.by_hash.insert(hash, index);
        self.budget.add_column();

        // The part's next row publishes a new schema.
        self.parts.remove(&(index / SECTION_COLUMNS_MAX));
        index
    }

    fn release(&mut self, has_ended: impl Fn(&ColumnState) -> bool) {
        for state in self.columns.iter_mut().filter(|state| has_ended(state)) {
            state.release(&self.budget);
        }
    }

    /// Returns the row of `samples`, which are all of one part.
    fn row(&mut self, at: TickTime, samples: &[TimedSample]) -> InputRow {
        // The schema must be in the table before the uplink meets a row that names it.
        let number = samples[0].column / SECTION_COLUMNS_MAX;
        let PartSchema { schema, id } = self.parts.entry(number).or_insert_with(|| {
            let section = match number {
                0 => self.section.clone(),
                number => format!("{}.{number}", self.section),
            };
            let part = self.columns.iter().skip(number * SECTION_COLUMNS_MAX);
            let columns = part.take(SECTION_COLUMNS_MAX).map(|state| state.column.clone());
            let schema = Arc::new(Schema { section, columns: columns.collect() });
            PartSchema { id: self.schemas.publish(&schema), schema }
        });

        let mut values = vec![0; schema.columns.len()];
        let mut valid = vec![0_u8; values.len().div_ceil(8)];
        for sample in samples {
            let index = sample.column % SECTION_COLUMNS_MAX;
            values[index] = sample.value.to_bits();
            valid[index / 8] |= 1 << (index % 8);
        }
        InputRow { at, schema: Arc::clone(schema), id: *id, values, valid }
    }

    fn evict_if_due(&mut self, now_ns: u64) {
        // Evicting moves the other columns, which gives them new schemas. It must be worth that.
        let has_ended = |state: &ColumnState| state.usage == ColumnUsage::Ended;
        let is_wasteful = self.budget.is_crowded()
            && 4 * self.columns.iter().filter(|state| has_ended(state)).count() >= self.len();

        if is_wasteful {
            self.evict(has_ended);
        } else if now_ns.saturating_sub(self.evicted_ns) >= FORGET_NS {
            self.evicted_ns = now_ns;
            self.evict(|state| {
                has_ended(state) && now_ns.saturating_sub(state.seen_ns) >= FORGET_NS
            });
        }
    }

    fn evict(&mut self, is_evicted: impl Fn(&ColumnState) -> bool) {
        let Some(first) = self.columns.iter().position(&is_evicted) else { return };

        // The remaining columns move up, so both maps need their new indexes.
        let mut moved = Vec::with_capacity(self.columns.len());
        let mut next = 0;
        self.columns.retain(|state| {
            let stays = !is_evicted(state);
            moved.push(stays.then_some(next));
            next += usize::from(stays);
            stays
        });
        let follow = |index: &mut usize| moved[*index].inspect(|to| *index = *to).is_some();
        self.by_text.retain(|_, index| follow(index));
        self.by_hash.retain(|_, index| follow(index));

        self.parts.retain(|number, _| *number < first / SECTION_COLUMNS_MAX);
        self.budget.remove_columns(moved.len() - next);
    }
}

impl ColumnState {
    fn release(&mut self, budget: &SeriesBudget) {
        if std::mem::replace(&mut self.usage, ColumnUsage::Ended) == ColumnUsage::Reserved {
            budget.release(1);
        }
    }
}

impl TimedSample {
    fn shares_row_with(&self, other: &Self) -> bool {
        self.at_ms == other.at_ms
            && self.column / SECTION_COLUMNS_MAX == other.column / SECTION_COLUMNS_MAX
    }
}

/// Returns what both of the host's clocks showed at the wall time `at_ms`.
///
/// A broker that finds a row's two clocks in disagreement takes the wall clock for wrong, and stores the row
/// by its boot time. For a moment before the boot that time wraps around, and the broker does not use it.
pub(crate) fn sample_time(now: TickTime, at_ms: i64) -> TickTime {
    let wall_ns = at_ms.saturating_mul(1_000_000);
    let boottime_ns = now.boottime_ns.wrapping_add_signed(wall_ns.saturating_sub(now.wall_ns));
    TickTime { wall_ns, boottime_ns }
}

/// Prometheus's stale marker, a particular NaN.
pub(crate) const STALE: u64 = 0x7ff0_0000_0000_0002;
/// Prometheus's lookback: no instant query finds a series that has been silent for this long.
pub(crate) const SILENCE_NS: u64 = 300_000_000_000;
/// A series that returns within this time keeps its column.
const FORGET_NS: u64 = 600_000_000_000;
const EXPIRE_INTERVAL_NS: u64 = 10_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_formats::prometheus_text::parse_series;

    fn tick(second: u64) -> TickTime {
        TickTime { wall_ns: 1, boottime_ns: second * 1_000_000_000 }
    }

    fn series_table(budget: usize) -> (SeriesTable, RowOutbox, Arc<SchemaTableState>) {
        let schemas = Arc::new(SchemaTableState::new());
        let series_table =
            SeriesTable::new("x".into(), SeriesBudget::new(budget), Arc::clone(&schemas));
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
        let (mut series_table, outbox, schemas) = series_table(10);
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
        let (mut series_table, outbox, schemas) = series_table(401);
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
        let (mut series_table, outbox, schemas) = series_table(10);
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

    #[test]
    fn columns_stay_bounded_when_every_reading_has_new_series() {
        let (mut series_table, outbox, schemas) = series_table(100);
        for second in 0..50 {
            series_table.begin_replacement();
            for index in 0..100 {
                let outcome = series_table.put(&format!("s{second}_{index}"), 1.0, parse_series);
                assert_eq!(outcome, PutOutcome::Accepted);
            }
            series_table.finish(tick(second), AbsentSeriesPolicy::Stale, &outbox);

            let stale = rows(&outbox, &schemas).iter().filter(|row| row.ends_with("stale")).count();
            assert_eq!(stale, if second == 0 { 0 } else { 100 });
            assert_eq!(series_table.len(), 100);
        }
    }

    /// A sender that has gone causes no more readings, and must not keep its places for ever.
    #[test]
    fn silent_series_free_their_places_without_a_reading() {
        let (mut series_table, outbox, schemas) = series_table(2);
        series_table.put("a", 1.0, parse_series);
        series_table.put("b", 1.0, parse_series);
        series_table.finish(tick(0), AbsentSeriesPolicy::Silent, &outbox);
        series_table.expire(tick(290).boottime_ns);
        assert_eq!(series_table.budget.left(), 0);

        // The reading that is open at that moment loses nothing.
        series_table.put("b", 2.0, parse_series);
        series_table.expire(tick(600).boottime_ns);
        assert_eq!(series_table.budget.left(), 1);
        series_table.finish(tick(600), AbsentSeriesPolicy::Silent, &outbox);
        assert_eq!(rows(&outbox, &schemas), ["x a=1", "x b=1", "x b=2"]);
    }
}
