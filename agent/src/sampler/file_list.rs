//! Describes the fixed files of the catalog, for `doctor`.

use crate::collectors::in_read_order;
use crate::kernel::open_file::FileShape;

/// A file of /proc that the sampler keeps open.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FileDescription {
    /// Its path below /proc.
    pub path: &'static str,
    /// How it is read, in words for people.
    pub method: String,
    /// Whether a collector fails without it.
    pub is_needed: bool,
}

/// Describes every file that a collector's entry lists, whether or not the collector is enabled.
pub(crate) fn describe_files() -> Vec<FileDescription> {
    let mut files: Vec<FileDescription> = Vec::new();

    for collector in in_read_order() {
        for file in collector.listed_files() {
            // Collectors may share a file, as `cpu` and `stat` do.
            if let Some(known) = files.iter_mut().find(|known| known.path == file.path) {
                known.is_needed |= file.is_needed;
                continue;
            }

            let extent = match file.shape {
                FileShape::Whole => "read in full",
                FileShape::Line => "one line",
                FileShape::Fixed(_) => "read only up to the last needed line",
                FileShape::Records(_) => "line by line, with room for more",
            };
            let method = format!("{extent}{}", file.doctor_note);
            files.push(FileDescription { path: file.path, method, is_needed: file.is_needed });
        }
    }
    files
}
