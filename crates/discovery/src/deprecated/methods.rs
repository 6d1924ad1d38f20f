//! Released names of methods, each of which calls the method by its present name.

use crate::check::CheckSchedule;

impl CheckSchedule {
    /// Calls [`Self::skipped_count`].
    #[deprecated = "use `skipped_count`"]
    pub fn passed_over(&self) -> u64 {
        self.skipped_count()
    }
}
