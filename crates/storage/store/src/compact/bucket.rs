//! What a rollup keeps of one series for one step, and how a row records which step that is.

use super::course::{CounterCourse, TimedCourse};
use crate::TimeRange;
use strobe_wire::schema::STALE;

/// min, max, sum, count, last of the samples of one step.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct RollupBucket {
    pub(crate) fields: [f64; ROLLUP_FIELDS],
    last_ms: i64,
    /// Whether `last_ms` is the time of a sample, and not only that of the row which it came in.
    is_timed: bool,
    /// None of its samples is earlier. Only queries keep this up.
    pub(crate) first_ms: i64,
    /// It adds up rows of two stores that may have had the same sample.
    pub(crate) may_repeat: bool,
    pub(crate) course: TimedCourse,
}

impl RollupBucket {
    pub(crate) const EMPTY: Self = Self {
        fields: [f64::NAN, f64::NAN, 0.0, 0.0, f64::NAN],
        last_ms: i64::MIN,
        is_timed: false,
        first_ms: i64::MAX,
        may_repeat: false,
        course: TimedCourse::EMPTY,
    };

    pub(crate) fn is_some(&self) -> bool {
        self.last_ms != i64::MIN
    }

    /// Adds a sample.
    pub(crate) fn add(&mut self, time_ms: i64, value: f64) {
        // A stale marker ends the series, but is no value to count or to sum.
        if value.to_bits() != STALE {
            self.first_ms = self.first_ms.min(time_ms);
            self.course.add(&TimedCourse::of_sample(time_ms, value));
            for (field, number) in [(MIN, value), (MAX, value), (SUM, value), (COUNT, 1.0)] {
                self.merge(time_ms, field, number);
            }
        }
        self.merge_last(time_ms, value);
    }

    /// Offers the value of a sample that is counted already as the last one.
    pub(crate) fn merge_last(&mut self, sample_ms: i64, value: f64) {
        if self.last_ms <= sample_ms {
            self.merge(sample_ms, LAST, value);
            self.is_timed = true;
        }
    }

    /// Returns when the last sample was taken, if that is known.
    pub(crate) fn last_sample_ms(&self) -> Option<i64> {
        self.is_timed.then_some(self.last_ms)
    }

    /// Returns a time after which a row that ends at `end_ms` has no sample, unless only that end is known.
    pub(crate) fn latest_ms(&self, end_ms: i64) -> Option<i64> {
        (self.is_timed || self.last_ms < end_ms).then_some(self.last_ms)
    }

    /// Returns whether two rows end with the same sample and agree in every field.
    pub(crate) fn has_same_samples(&self, other: &Self) -> bool {
        self.is_timed
            && self.last_sample_ms() == other.last_sample_ms()
            && self.fields.map(f64::to_bits) == other.fields.map(f64::to_bits)
    }

    /// Adds one field of a rollup's row.
    pub(crate) fn merge(&mut self, time_ms: i64, field: usize, value: f64) {
        let Some(slot) = self.fields.get_mut(field) else { return };
        match field {
            // An empty bucket holds NaN, which `f64::min` and `f64::max` ignore.
            MIN => *slot = slot.min(value),
            MAX => *slot = slot.max(value),
            SUM | COUNT => *slot += value,
            // What remains is `LAST`. Input can arrive in any order, so its time decides.
            _ if self.last_ms <= time_ms => {
                *slot = value;
                self.last_ms = time_ms;
                self.is_timed = false;
            }
            _ => {}
        }
    }

    /// Gives a row whose fields have been read its course. `span` has the times of its samples.
    pub(crate) fn set_course(&mut self, stored: Option<CounterCourse>, span: TimeRange) {
        let [min, max, _, count, last] = self.fields;
        if count > 0.0 {
            let course = stored.unwrap_or_else(|| CounterCourse::of_extremes(min, max, last));
            self.course = TimedCourse::new(course, span);
        }
    }

    /// Takes back the sum and the count of a row that is about to be added in a newer form.
    pub(crate) fn subtract(&mut self, row: &Self) {
        // An infinite sum stays so, whereas subtracting it would give NaN.
        for field in [SUM, COUNT].into_iter().filter(|field| row.fields[*field].is_finite()) {
            self.fields[field] -= row.fields[field];
        }
        if self.fields[COUNT] < 1.0 {
            self.course = TimedCourse::EMPTY;
        }
    }

    /// Corrects the bucket of a single sample that was added more than once.
    pub(crate) fn count_once(&mut self) {
        if 1.0 < self.fields[COUNT] {
            self.fields[SUM] = self.fields[MIN];
            self.fields[COUNT] = 1.0;
        }
    }

    /// Adds another store's row of the same step. Both must know the time of their last sample.
    pub(crate) fn join(&mut self, time_ms: i64, other: &Self) {
        let mut rows = [*self, *other];
        rows.sort_by_key(|row| (row.first_ms, row.last_ms));
        let [earlier, later] = rows;
        self.absorb(time_ms, other);

        // An owner that dies between its commit and its answer leaves its last sample to be sent again.
        if later.first_ms == earlier.last_ms && earlier.fields[LAST].is_finite() {
            self.fields[SUM] -= earlier.fields[LAST];
            self.fields[COUNT] -= 1.0;
        } else {
            self.may_repeat |= later.first_ms <= earlier.last_ms;
        }
    }

    /// Takes what the tag of a plain row says beside the time of its last sample.
    #[expect(clippy::cast_possible_truncation, reason = "the fraction has 24 bits")]
    pub(crate) fn merge_plain_tag(&mut self, row_ms: i64, tag: f64) {
        let bits = (-tag.fract() * FRACTION_UNITS) as i64;
        self.may_repeat |= bits & 1 == 1;
        self.first_ms = self.first_ms.min(if bits < 2 {
            i64::MIN
        } else {
            row_ms.saturating_sub(bits / 2 - 1)
        });
    }

    /// Adds a row that ends at `time_ms`.
    pub(crate) fn absorb(&mut self, time_ms: i64, row: &Self) {
        self.first_ms = self.first_ms.min(row.first_ms);
        self.may_repeat |= row.may_repeat;
        self.course.add(&row.course);
        for (field, value) in row.fields.iter().enumerate() {
            match row.last_sample_ms().filter(|_| field == LAST) {
                Some(sample_ms) => self.merge_last(sample_ms, *value),
                None => self.merge(time_ms, field, *value),
            }
        }
    }
}

/// Decodes a row's tag. One that this version does not know gives 0.
pub(crate) fn decode_step(step: f64) -> i64 {
    STEPS.into_iter().find(|(tag, _)| tag.to_bits() == step.to_bits()).map_or(0, |(_, step)| step)
}

/// Encodes a step as a row's tag.
pub(crate) fn encode_step(step: i64) -> f64 {
    STEPS.into_iter().find(|(_, known)| *known == step).map_or(0.0, |(tag, _)| tag)
}

/// Returns the tag of a plain row on a page: -1 minus the time from its last sample to its end, or 0 if that is
/// unknown. Older brokers read any negative tag as 0.
///
/// The fraction, which they ignore, has 1 plus the age of the first sample or else 0, and a bit for `may_repeat`.
pub(crate) fn encode_plain_tag(row_ms: i64, row: &RollupBucket) -> f64 {
    let age_ms = row.last_sample_ms().and_then(|ms| u32::try_from(row_ms.checked_sub(ms)?).ok());
    let first_age_ms =
        u32::try_from(row_ms.saturating_sub(row.first_ms)).ok().filter(|ms| *ms < 1 << 22);
    let bits = 2 * first_age_ms.map_or(0, |ms| ms + 1) + u32::from(row.may_repeat);
    age_ms.map_or(0.0, |age_ms| -1.0 - f64::from(age_ms)) - f64::from(bits) / FRACTION_UNITS
}

/// Returns the time of the last sample from such a tag.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the whole part of the tag is within the range of a u32"
)]
pub(crate) fn decode_plain_tag(row_ms: i64, tag: f64) -> Option<i64> {
    let age_ms = -1.0 - tag;
    (0.0..=f64::from(u32::MAX)).contains(&age_ms).then(|| row_ms.saturating_sub(age_ms as i64))
}

/// How many columns a rollup has for each series.
pub(crate) const ROLLUP_FIELDS: usize = 5;
pub(crate) const MIN: usize = 0;
pub(crate) const MAX: usize = 1;
pub(crate) const SUM: usize = 2;
pub(crate) const COUNT: usize = 3;
/// The index of the last value, which is what a query sees where raw samples are gone.
pub(crate) const LAST: usize = 4;
/// The valid tags, as stored and in milliseconds.
const STEPS: [(f64, i64); 3] = [(1.0, 1), (60_000.0, 60_000), (3_600_000.0, 3_600_000)];
const FRACTION_UNITS: f64 = 16_777_216.0;
