//! Samples before they are encoded: rows that share their times, or columns with times of their own.

use strobe_wire::frame::RowView;
use strobe_wire::schema::STALE;
use strobe_wire::score::{ScoreSection, thousandths};

/// Rows of raw 64-bit values, each with a time and a bitmap of the columns that have a value.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct RowTable {
    pub(crate) columns: usize,
    pub(crate) times: Vec<i64>,
    /// Row-major.
    pub(crate) values: Vec<u64>,
    /// Row-major, `columns.div_ceil(8)` bytes a row.
    pub(crate) valid: Vec<u8>,
}

/// The samples of one series with times of its own, as raw bits.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct TimedColumn {
    pub(crate) times: Vec<i64>,
    pub(crate) values: Vec<u64>,
}

/// A value and its time. `Sample<u64>` holds the raw bits, as a block stores them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample<V = f64> {
    pub(crate) time_ms: i64,
    pub(crate) value: V,
}

/// Sorts by time. Of two samples of one time it keeps the first that is no stale marker, as queries do.
pub(crate) fn keep_first_of_each_time(samples: &mut Vec<Sample<u64>>) {
    if !samples.is_sorted_by(|a, b| a.time_ms < b.time_ms) {
        samples.sort_by_key(|sample| (sample.time_ms, sample.value == STALE));
        samples.dedup_by_key(|sample| sample.time_ms);
    }
}

impl RowTable {
    pub(crate) fn new(columns: usize) -> Self {
        Self { columns, ..Self::default() }
    }

    pub(crate) fn with_capacity(columns: usize, rows: usize) -> Self {
        Self {
            columns,
            times: Vec::with_capacity(rows),
            values: Vec::with_capacity(rows * columns),
            valid: Vec::with_capacity(rows * columns.div_ceil(8)),
        }
    }

    /// Removes all rows, and keeps the buffers for rows of `columns` columns.
    pub(crate) fn reset(&mut self, columns: usize) {
        self.columns = columns;
        self.times.clear();
        self.values.clear();
        self.valid.clear();
    }

    /// Returns the length of one row's validity bitmap in bytes.
    pub(crate) fn stride(&self) -> usize {
        self.columns.div_ceil(8)
    }

    pub(crate) fn len(&self) -> usize {
        self.times.len()
    }

    /// Appends a frame's row, which must have this table's number of columns.
    pub(crate) fn push(&mut self, time: i64, row: RowView<'_>) {
        assert!(row.len() == self.columns);
        self.times.push(time);
        self.values.extend(row.values().map(|value| value.unwrap_or(0)));
        self.valid.extend_from_slice(row.valid());
    }

    /// Appends raw values and their validity bitmap.
    pub(crate) fn push_plain(&mut self, time: i64, values: &[u64], valid: &[u8]) {
        assert!(values.len() == self.columns && valid.len() == self.stride());
        self.times.push(time);
        self.values.extend_from_slice(values);
        self.valid.extend_from_slice(valid);
    }

    /// Appends a row of the scores that `row` has.
    pub(crate) fn push_scores(&mut self, time: i64, row: RowView<'_>, scores: &ScoreSection) {
        assert!(scores.places.len() == self.columns);
        self.times.push(time);
        let bits = |place: &usize| row.scores().get(*place).copied().unwrap_or(0);
        let score = |place: &usize| match row.value(*place) {
            Some(STALE) => STALE,
            _ => thousandths(bits(place)),
        };
        self.values.extend(scores.places.iter().map(score));

        // A score is valid where the value that it scores is.
        for places in scores.places.chunks(8) {
            let valid = |place: &usize| u8::from(row.value(*place).is_some());
            let bits = places.iter().enumerate().map(|(bit, place)| valid(place) << bit);
            self.valid.push(bits.sum());
        }
    }

    /// Returns rows at `times` that have no values yet.
    pub(crate) fn blank(columns: usize, times: Vec<i64>) -> Self {
        let (values, valid) = (columns * times.len(), columns.div_ceil(8) * times.len());
        Self { columns, times, values: vec![0; values], valid: vec![0; valid] }
    }

    pub(crate) fn set(&mut self, row: usize, column: usize, raw: u64) {
        let stride = self.stride();
        if let Some(value) = self.values.get_mut(row * self.columns + column) {
            *value = raw;
        }
        if let Some(byte) = self.valid.get_mut(row * stride + column / 8) {
            *byte |= 1 << (column % 8);
        }
    }

    /// Removes a value. Returns whether there was one.
    pub(crate) fn unset(&mut self, row: usize, column: usize) -> bool {
        let had_value = self.value(row, column).is_some();
        let stride = self.stride();
        if let Some(byte) = self.valid.get_mut(row * stride + column / 8) {
            *byte &= !(1 << (column % 8));
        }
        had_value
    }

    /// Appends a table with the same number of columns.
    pub(crate) fn append(&mut self, other: Self) {
        assert!(other.columns == self.columns);
        self.times.extend(other.times);
        self.values.extend(other.values);
        self.valid.extend(other.valid);
    }

    /// Removes and returns the rows from `count` on.
    pub(crate) fn split_off(&mut self, count: usize) -> Self {
        let (values, valid) = (count * self.columns, count * self.stride());
        Self {
            columns: self.columns,
            times: self.times.split_off(count.min(self.times.len())),
            values: self.values.split_off(values.min(self.values.len())),
            valid: self.valid.split_off(valid.min(self.valid.len())),
        }
    }

    fn push_from(&mut self, other: &Self, row: usize) {
        let (columns, stride) = (self.columns, self.stride());
        self.times.extend(other.times.get(row));
        self.values.extend_from_slice(&other.values[row * columns..][..columns]);
        self.valid.extend_from_slice(&other.valid[row * stride..][..stride]);
    }

    /// Copies the rows before the cut to `before`, and the others to `after`.
    pub(crate) fn split(&self, cut_ms: i64, before: &mut Self, after: &mut Self) {
        for (row, &time) in self.times.iter().enumerate() {
            if time < cut_ms { &mut *before } else { &mut *after }.push_from(self, row);
        }
    }

    /// Sorts by time. Rows of equal time are merged; in each column the first value that is no stale marker wins.
    pub(crate) fn sort(&mut self) {
        if self.times.is_sorted_by(|a, b| a < b) {
            return;
        }

        // The sort is stable, so among equal times the row that arrived first stays first.
        let mut order: Vec<usize> = (0..self.len()).collect();
        order.sort_by_key(|row| self.times.get(*row));
        let mut sorted = Self::new(self.columns);
        for row in order {
            if sorted.times.last().is_some_and(|last| Some(last) == self.times.get(row)) {
                sorted.fill_from(self, row);
            } else {
                sorted.push_from(self, row);
            }
        }
        *self = sorted;
    }

    /// Fills the gaps and stale markers of the last row from a row of `other`.
    fn fill_from(&mut self, other: &Self, row: usize) {
        let last = self.len().saturating_sub(1);
        for column in 0..self.columns {
            if let (None | Some(STALE), Some(raw)) =
                (self.value(last, column), other.value(row, column))
            {
                self.set(last, column, raw);
            }
        }
    }

    /// Splits sorted rows into tables of at most `rows_max` rows, each within one hour. Otherwise one late
    /// row could make a block span days.
    pub(crate) fn into_chunks(self, rows_max: usize) -> Vec<Self> {
        let hour = |time: Option<&i64>| time.map(|time| time.div_euclid(HOUR_MS));

        // An ordinary seal fits into one table, which is passed on without a copy.
        if self.len() <= rows_max && hour(self.times.first()) == hour(self.times.last()) {
            return if self.times.is_empty() { Vec::new() } else { vec![self] };
        }

        let mut pieces: Vec<Self> = Vec::new();
        for row in 0..self.len() {
            let fits = |piece: &Self| {
                piece.len() < rows_max && hour(piece.times.last()) == hour(self.times.get(row))
            };
            if !pieces.last().is_some_and(fits) {
                pieces.push(Self::new(self.columns));
            }
            if let Some(piece) = pieces.last_mut() {
                piece.push_from(&self, row);
            }
        }
        pieces
    }

    /// Removes the rows without any value.
    pub(crate) fn retain_filled(self) -> Self {
        let mut filled = Self::new(self.columns);
        let stride = self.stride().max(1);
        for (row, valid) in self.valid.chunks(stride).enumerate() {
            if valid.iter().any(|byte| *byte != 0) {
                filled.push_from(&self, row);
            }
        }
        filled
    }

    pub(crate) fn value(&self, row: usize, column: usize) -> Option<u64> {
        let byte = self.valid.get(row * self.stride() + column / 8).copied().unwrap_or(0);
        (byte >> (column % 8) & 1 == 1)
            .then(|| self.values.get(row * self.columns + column).copied())
            .flatten()
    }
}

const HOUR_MS: i64 = 3_600_000;
