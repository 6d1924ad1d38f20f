//! Released functions, each in terms of the one that is to be used instead.

use crate::{Journal, JournalDamage, JournalError, ScanBounds};
use std::path::Path;

impl Journal {
    /// The same as `recover`, with a tuple for the struct.
    #[deprecated = "use `recover`"]
    pub fn open(
        dir: &Path,
        visit: &mut dyn FnMut(u64, &[u8]),
    ) -> Result<(Self, Vec<JournalDamage>), JournalError> {
        Self::recover(dir, visit).map(|found| (found.journal, found.damage))
    }

    /// The same as `recover_within`, with a tuple for the struct.
    #[deprecated = "use `recover_within`"]
    pub fn open_within(
        dir: &Path,
        bounds: ScanBounds,
        visit: &mut dyn FnMut(u64, &[u8]),
    ) -> Result<(Self, Vec<JournalDamage>), JournalError> {
        Self::recover_within(dir, bounds, visit).map(|found| (found.journal, found.damage))
    }

    /// The same as `verify`, with a tuple for the struct.
    #[deprecated = "use `verify`"]
    pub fn check(dir: &Path) -> Result<(u64, Vec<JournalDamage>), JournalError> {
        Self::verify(dir).map(|found| (found.records, found.damage))
    }
}
