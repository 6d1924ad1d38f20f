//! The severity of a record, and how much of a buffer it may fill.

/// The severity of a record. Queries show it as `detected_level`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub enum Level {
    /// Dropped once the buffer is 50% full.
    Trace = 1,
    /// Dropped once the buffer is 60% full.
    Debug = 2,
    /// Dropped once the buffer is 80% full.
    Info = 3,
    /// Dropped once the buffer is 90% full.
    Warn = 4,
    /// Dropped once the buffer is 97% full.
    Error = 5,
    /// Dropped once the buffer is 98% full.
    Critical = 6,
    /// Dropped once the buffer is 99% full.
    Fatal = 7,
}

impl Level {
    /// Every level, from the least to the most severe.
    #[doc(hidden)]
    pub const ALL: [Self; 7] = [
        Self::Trace,
        Self::Debug,
        Self::Info,
        Self::Warn,
        Self::Error,
        Self::Critical,
        Self::Fatal,
    ];

    /// Returns its name in lower case.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["trace", "debug", "info", "warn", "error", "critical", "fatal"][self.index()]
    }

    pub(crate) fn index(self) -> usize {
        self as usize - 1
    }

    /// Returns how much of `capacity` may be in use after a record of this level. The last percent is for gap markers.
    pub(crate) fn share_of(self, capacity: u64) -> u64 {
        capacity / 100 * [50, 60, 80, 90, 97, 98, 99][self.index()]
    }
}
