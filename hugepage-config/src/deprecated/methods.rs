//! Released names of methods, each of which calls the method by its present name.

use crate::plan::SetupPlan;
use crate::{MemoryRegion, ObtainedPages};
use std::path::Path;

impl SetupPlan {
    /// Calls [`Self::without_applied_steps`].
    #[deprecated = "use `without_applied_steps`"]
    pub fn without_what_is_so(self, root: &Path) -> Self {
        self.without_applied_steps(root)
    }
}

impl MemoryRegion {
    /// Calls [`Self::obtained_pages`].
    #[deprecated = "use `obtained_pages`"]
    pub fn got(&self) -> ObtainedPages {
        self.obtained_pages()
    }
}
