//! The resolutions that a query can read.

/// A resolution at which samples are stored, the finest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Tier {
    #[default]
    Raw,
    Minutes,
    Hours,
}

impl Tier {
    /// Returns the length of a rollup's rows.
    pub(crate) fn step_ms(self) -> Option<i64> {
        match self {
            Self::Raw => None,
            Self::Minutes => Some(MINUTE_MS),
            Self::Hours => Some(HOUR_MS),
        }
    }
}

pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(crate) const MINUTE_MS: i64 = 60_000;
