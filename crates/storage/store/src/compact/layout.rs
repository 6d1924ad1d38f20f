//! Where the columns of a rollup block are.
//!
//! ```text
//! stored   fields of each series          │ one column of tags │ the course of each series
//! page     fields and tags of each series                      │ the course of each series
//! ```
//!
//! A block has courses only if some counter has a reset in it. A stored block without courses has tags only if some
//! row has one. So the numbers of series and of columns tell the layout; with one series, the two are the same.

use super::bucket::ROLLUP_FIELDS;
use super::course::COURSE_FIELDS;
use std::ops::Range;

/// The columns of one rollup block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RollupLayout {
    series_count: usize,
    column_count: usize,
}

impl RollupLayout {
    pub(crate) fn new(series_count: usize, column_count: usize) -> Self {
        Self { series_count, column_count }
    }

    /// Returns the layout of a stored block with only fields, with tags too, or with tags and courses.
    pub(crate) fn stored(series_count: usize, has_tags: bool, has_courses: bool) -> Self {
        let courses = if has_courses { series_count * COURSE_FIELDS } else { 0 };
        let tags = usize::from(has_tags || has_courses);
        Self::new(series_count, series_count * ROLLUP_FIELDS + tags + courses)
    }

    pub(crate) fn column_count(self) -> usize {
        self.column_count
    }

    pub(crate) fn fields(self, series: usize) -> Range<usize> {
        let start = series * (ROLLUP_FIELDS + usize::from(self.is_page()));
        start..start + ROLLUP_FIELDS
    }

    pub(crate) fn tags(self, series: usize) -> Option<usize> {
        if self.is_page() {
            return Some(self.fields(series).end);
        }
        let column = self.series_count * ROLLUP_FIELDS;
        (self.column_count == column + 1 || self.has_courses()).then_some(column)
    }

    /// It is empty if the block has no courses.
    pub(crate) fn course(self, series: usize) -> Range<usize> {
        if !self.has_courses() || series >= self.series_count {
            return 0..0;
        }
        let start = self.column_count - (self.series_count - series) * COURSE_FIELDS;
        start..start + COURSE_FIELDS
    }

    /// Returns the series of a stored block's column, unless that has the tags.
    pub(crate) fn series_of(self, column: usize) -> Option<usize> {
        match column.checked_sub(self.series_count * ROLLUP_FIELDS) {
            None => Some(column / ROLLUP_FIELDS),
            Some(beyond) => Some(beyond.checked_sub(1)? / COURSE_FIELDS),
        }
    }

    fn is_page(self) -> bool {
        let widths = [ROLLUP_FIELDS + 1, ROLLUP_FIELDS + 1 + COURSE_FIELDS];
        widths.map(|width| width * self.series_count).contains(&self.column_count)
    }

    fn has_courses(self) -> bool {
        let without_tags = self.series_count * (ROLLUP_FIELDS + COURSE_FIELDS);
        [without_tags + 1, without_tags + self.series_count].contains(&self.column_count)
    }
}
