//! Limits the series that remote-write and rules may add, so that no sender can use up the broker's memory.
//!
//! A series is *active* from its first sample until it has had none for 20 minutes. Samples of an active series
//! are always admitted. Any other series is *new*, and is admitted only if every limit on its sender has room:
//!
//! | sender | limits |
//! |---|---|
//! | remote-write without an account | `series_max` and `series_per_hour`, of all remote-write together |
//! | remote-write with a key, or by a user | those, and `key_series_max` and `key_series_per_hour` of its own |
//! | rules | `rule_series_max` alone, so that no sender can keep rules from recording |
//!
//! The limits protect memory, so each broker has its own, and a series with many or long labels counts as several.
//! [`limiter`] decides, [`settings`] has the limits, and [`suspects`] finds the metric and label responsible.

mod hash;
pub mod keys;
mod limiter;
mod settings;
mod suspects;

pub use hash::SeriesHash;
pub use limiter::SeriesCounts;
pub(crate) use limiter::{SeriesLimiter, SeriesRefusal};
pub use settings::{SeriesLimit, SeriesLimits};

#[cfg(test)]
mod tests;
