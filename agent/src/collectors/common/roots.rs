//! What collectors need to know of the configuration.

use super::name_filters::NameFilters;
use crate::family_notes::FamilyNotes;
use std::path::PathBuf;

/// The trees that collectors read, and the few settings that single collectors have.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileRoots {
    pub(crate) procfs: PathBuf,
    pub(crate) sysfs: PathBuf,
    pub(crate) rootfs: PathBuf,
    /// The directory in which other programs leave `*.prom` files.
    pub(crate) textfiles: Option<PathBuf>,
    /// Receives the `# HELP` and `# TYPE` lines of those files.
    pub(crate) notes: FamilyNotes,
    pub(crate) filesystem_interval_ms: u64,
    pub(crate) filters: NameFilters,
}
