//! The files of a running broker. Two equal listings in a row show a state that really existed.

use crate::error::{CopyError, io_error};
use crate::files;
use crate::layout::WalFile;
use crate::lineage::RUNS_FILE;
use crate::manifest::{FileName, FileVersion};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct SourceListing {
    /// Each with its size.
    pub(crate) files: BTreeMap<FileVersion, u64>,
    /// What a store needs, and the disk lacks.
    pub(crate) missing: BTreeSet<FileName>,
    pub(crate) wal: Vec<WalFile>,
}

impl SourceListing {
    pub(crate) fn read(root: &Path, paths: &[PathBuf]) -> Result<Self, CopyError> {
        let mut listing = Self { wal: WalFile::list(root)?, ..Self::default() };
        for path in paths {
            // No store makes a name that is refused here.
            let name = path
                .strip_prefix(root)
                .ok()
                .and_then(|name| FileName::try_from(name.to_str()?.to_owned()).ok());
            let Some(name) = name else { continue };
            match files::metadata(path)? {
                Some(found) => {
                    listing.files.insert(FileVersion::of(name, &found), found.len());
                }
                None => drop(listing.missing.insert(name)),
            }
        }

        // A directory that was emptied or unmounted under a running broker must not empty the copy.
        let runs = root.join(RUNS_FILE);
        std::fs::metadata(&runs).map_err(io_error("find", &runs))?;
        Ok(listing)
    }
}

impl FileVersion {
    /// Nothing writes to a finished segment. So one that was modified keeps its version, and counts as damaged.
    pub(crate) fn of(name: FileName, found: &Metadata) -> Self {
        let time =
            found.created().ok().filter(|_| name.is_segment()).or_else(|| found.modified().ok());
        let time_ns =
            time.and_then(|time| time.duration_since(UNIX_EPOCH).ok()?.as_nanos().try_into().ok());
        Self { name, inode: found.ino(), time_ns: time_ns.unwrap_or(0) }
    }
}
