//! Estimates the samples that rollup rows stand for, so that every function and every window has an answer.
//!
//! A row says how many samples its minute or hour had, and often when the first and the last were taken. They are taken
//! to be evenly spaced, and are numbered through all rows without ever being built:
//!
//! ```text
//! rows     │ count 4     │ count 4     │             │ count 2     │
//! samples    0  1  2  3    4  5  6  7                        8  9
//! window          └───────────┘          slices: samples 2 to 3 of one row, 4 to 5 of the next
//! ```
//!
//! [`timeline`] places the samples in time, [`row`] estimates their values, and [`window`] summarises those of one
//! window for a range function. Whole rows give exact sums, counts and extremes.

mod row;
mod timeline;
mod window;

pub(crate) use row::{EstimatedRow, RowSlice};
pub(crate) use timeline::RowTimeline;
pub(crate) use window::RollupWindow;

/// Converts a number of samples or milliseconds for arithmetic on values.
#[expect(clippy::cast_precision_loss, reason = "counts and durations are far below 2^53")]
fn float(number: i64) -> f64 {
    number as f64
}

/// Rounds an estimated number of samples. NaN gives 0.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates, and callers clamp it")]
fn rounded(number: f64) -> i64 {
    number.round() as i64
}
