//! Tells the rows that arrived before a seal began from those that arrived while it runs.

/// How many entries of a list arrived before the newest seal began.
///
/// Only those are in the WAL files that the seal covers. If a later one were sealed too, a restart would
/// replay it and store it twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SealBoundary {
    /// The newest seal at the time of the last append.
    pub(super) seal: u64,
    pub(super) count: usize,
}

/// Whether rows arrived before or after the newest seal began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SealSide {
    /// They belong to that seal, if they lie before its cut.
    Before,
    /// They belong to the next seal.
    After,
}

impl SealBoundary {
    /// Call this before appending to a list of `len` entries. `seals` is how many seals have begun.
    pub(crate) fn note(&mut self, seals: u64, len: usize) {
        // A seal does not visit the lists when it begins. Each list sets its boundary at its next append.
        if self.seal != seals {
            *self = Self { seal: seals, count: len };
        }
    }

    /// Returns how many of a list's `len` entries arrived before the newest seal began.
    pub(crate) fn count(self, seals: u64, len: usize) -> usize {
        // If nothing was appended since that seal began, all entries precede it.
        if self.seal == seals { self.count } else { len }
    }

    /// Call this after the entries before the boundary were removed.
    pub(crate) fn clear(&mut self) {
        self.count = 0;
    }
}
