//! What a rollup row keeps of a counter's resets, so that `increase`, `rate` and `resets` are exact over whole rows.
//!
//! A row without a reset needs nothing: it begins at its minimum and ends at its maximum.

use crate::TimeRange;
use crate::names::NameRef;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_wire::schema::{Column, ColumnKind, STALE};

/// How a counter has moved through consecutive samples.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CounterCourse {
    pub first: f64,
    /// The last value that is no stale marker.
    pub last: f64,
    /// How often it has fallen.
    pub resets: f64,
    /// The sum of the values from which it has fallen.
    pub lost: f64,
}

/// A course, with the times between which its samples lie.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct TimedCourse {
    /// Its `resets` are infinite once parts were added whose order is unknown.
    course: CounterCourse,
    span: TimeRange,
}

impl CounterCourse {
    /// Returns the course of a stored row that has none. One from before resets were kept may end below its maximum.
    pub(crate) fn of_extremes(min: f64, max: f64, last: f64) -> Self {
        if last.to_bits() != STALE && last < max {
            Self { first: max, last, resets: 1.0, lost: max }
        } else {
            Self { first: min, last: max, resets: 0.0, lost: 0.0 }
        }
    }

    pub(crate) fn from_fields([first, last, resets, lost]: [f64; COURSE_FIELDS]) -> Self {
        Self { first, last, resets, lost }
    }

    pub(crate) fn fields(self) -> [f64; COURSE_FIELDS] {
        [self.first, self.last, self.resets, self.lost]
    }

    fn then(self, later: Self) -> Self {
        let has_fallen = later.first < self.last;
        Self {
            first: self.first,
            last: later.last,
            resets: self.resets + later.resets + f64::from(has_fallen),
            lost: self.lost + later.lost + if has_fallen { self.last } else { 0.0 },
        }
    }
}

impl TimedCourse {
    pub(crate) const EMPTY: Self = Self {
        course: CounterCourse { first: 0.0, last: 0.0, resets: 0.0, lost: 0.0 },
        span: TimeRange::EMPTY,
    };

    pub(crate) fn new(course: CounterCourse, span: TimeRange) -> Self {
        Self { course, span }
    }

    pub(crate) fn of_sample(time_ms: i64, value: f64) -> Self {
        let course = CounterCourse { first: value, last: value, resets: 0.0, lost: 0.0 };
        Self { course, span: TimeRange::new(time_ms, time_ms) }
    }

    /// Adds samples that come before or after its own. Any others would show resets that never happened.
    #[inline]
    pub(crate) fn add(&mut self, other: &Self) {
        if other.span.is_empty() {
            return;
        }
        self.course = if self.span.is_empty() {
            other.course
        } else if self.span.end_ms <= other.span.start_ms {
            self.course.then(other.course)
        } else if other.span.end_ms <= self.span.start_ms {
            other.course.then(self.course)
        } else {
            CounterCourse { resets: f64::INFINITY, ..self.course }
        };
        self.span = self.span.joined(other.span);
    }

    /// Returns the course if it is known, and has a reset.
    pub(crate) fn with_resets(&self) -> Option<CounterCourse> {
        let is_known = || self.course.fields().iter().all(|field| field.is_finite());
        (self.course.resets >= 1.0 && is_known()).then_some(self.course)
    }
}

/// Returns whether a column's resets are stored. A gauge falls in most rows, which would nearly double its rollups.
pub(crate) fn is_counter(column: &Column) -> bool {
    match column.kind {
        ColumnKind::Counter { .. } => true,
        ColumnKind::Gauge { .. } => false,
        ColumnKind::Float => is_named_as_counter(NameRef::Plain(&column.name, &column.labels)),
    }
}

fn is_named_as_counter(name: NameRef<'_>) -> bool {
    COUNTER_SUFFIXES.iter().any(|suffix| name.metric().ends_with(suffix))
        || name.labels().any(|(label, _)| label == PART_LABEL)
}

/// How many columns a course takes.
pub(crate) const COURSE_FIELDS: usize = 4;
const COUNTER_SUFFIXES: [&str; 4] = ["_total", "_count", "_sum", "_bucket"];

#[cfg(test)]
mod tests {
    use super::*;

    fn course_of(samples: impl Iterator<Item = (i64, u8)>) -> TimedCourse {
        let mut course = TimedCourse::EMPTY;
        samples.for_each(|(time, value)| course.add(&TimedCourse::of_sample(time, value.into())));
        course
    }

    proptest::proptest! {
        #[test]
        fn consecutive_parts_add_up_in_either_order(values in proptest::collection::vec(0..9_u8, 0..30), cut in 0..30_usize) {
            let samples = || (0..).zip(values.iter().copied());
            let [early, late] = [course_of(samples().take(cut)), course_of(samples().skip(cut))];
            for [mut sum, other] in [[early, late], [late, early]] {
                sum.add(&other);
                proptest::prop_assert_eq!(sum, course_of(samples()));
            }
        }
    }

    #[test]
    fn parts_that_overlap_show_no_reset() {
        let mut sum = course_of([(1, 10), (5, 50)].into_iter());
        sum.add(&course_of([(2, 20), (4, 40)].into_iter()));
        sum.add(&TimedCourse::of_sample(6, 60.0));
        assert_eq!(sum.with_resets(), None);
    }
}
