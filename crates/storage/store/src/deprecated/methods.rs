//! Released names of methods, each of which calls the method by its present name.

use crate::redis::{ConfirmedPosition, RecoveredRecords};
use crate::{StoreError, StoreWriter};
use strobe_journal::JournalPosition;

impl StoreWriter {
    /// Calls [`Self::is_maintenance_idle`].
    #[deprecated = "use `is_maintenance_idle`"]
    pub fn is_tidy(&self) -> bool {
        self.is_maintenance_idle()
    }

    /// Calls [`Self::import_recovered`].
    #[deprecated = "use `import_recovered`"]
    pub fn take_in(&mut self, recovered: &RecoveredRecords) -> Result<Vec<String>, StoreError> {
        self.import_recovered(recovered)
    }
}

impl ConfirmedPosition {
    /// Calls [`Self::report_imported`].
    #[deprecated = "use `report_imported`"]
    pub fn took(&self, at: Option<JournalPosition>) {
        self.report_imported(at);
    }
}
