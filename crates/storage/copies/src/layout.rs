//! Where the WALs are, in a state directory and in a copy alike.

use crate::CopyError;
use crate::files::{file_bytes, list_dir};
use serde::{Deserialize, Serialize};
use std::ops::Index;
use std::path::{Path, PathBuf};
use strobe_journal::{Journal, JournalPosition};

/// One of a broker's two stores.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum StoreKind {
    /// `store/`.
    Samples,
    /// `logs/`.
    Logs,
}

/// A [`JournalPosition`] that can be stored and sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct WalPosition {
    pub(crate) file: u64,
    pub(crate) offset: u64,
}

/// A position in each WAL, in the order of [`StoreKind::ALL`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct WalEnds(pub [WalPosition; 2]);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct WalFile {
    pub(crate) store: StoreKind,
    pub(crate) number: u64,
}

/// The first bytes of a WAL file.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct WalPrefix {
    pub(crate) file: WalFile,
    pub(crate) bytes: u64,
}

impl StoreKind {
    /// Both of the stores.
    pub const ALL: [Self; 2] = [Self::Samples, Self::Logs];

    /// Reads its WAL, and returns each file with the size of its undamaged beginning.
    pub(crate) fn intact_wal(self, root: &Path) -> Result<Vec<WalPrefix>, CopyError> {
        let dir = self.wal_dir(root);
        let damage = if dir.exists() { Journal::verify(&dir)?.damage } else { Vec::new() };
        let intact = |file: WalFile| {
            let path = file.path(root);
            let damaged =
                damage.iter().filter(|place| place.path == path).map(|place| place.offset);
            Ok(WalPrefix { file, bytes: damaged.fold(file_bytes(&path)?.unwrap_or(0), u64::min) })
        };
        WalFile::list(root)?.into_iter().filter(|file| file.store == self).map(intact).collect()
    }

    fn wal_dir(self, root: &Path) -> PathBuf {
        root.join(match self {
            Self::Samples => "store/wal",
            Self::Logs => "logs/wal",
        })
    }
}

impl WalPosition {
    /// Without records, the file may not exist yet.
    pub(crate) fn has_records(self) -> bool {
        self.offset > WAL_HEADER_BYTES
    }

    /// Returns the number of the last file that certainly has been created.
    pub(crate) fn last_created(self) -> u64 {
        self.file.saturating_sub(u64::from(!self.has_records()))
    }

    /// Returns how much of a file of `file_bytes` lies before this position. The rest may still be cut off.
    pub(crate) fn committed_bytes(self, number: u64, file_bytes: u64) -> u64 {
        match number.cmp(&self.file) {
            std::cmp::Ordering::Less => file_bytes,
            std::cmp::Ordering::Equal => self.offset,
            std::cmp::Ordering::Greater => file_bytes.min(WAL_HEADER_BYTES),
        }
    }
}

impl From<JournalPosition> for WalPosition {
    fn from(position: JournalPosition) -> Self {
        Self { file: position.file, offset: position.offset }
    }
}

impl From<WalPosition> for JournalPosition {
    fn from(position: WalPosition) -> Self {
        Self { file: position.file, offset: position.offset }
    }
}

impl Index<StoreKind> for WalEnds {
    type Output = WalPosition;

    fn index(&self, store: StoreKind) -> &WalPosition {
        &self.0[store as usize]
    }
}

impl WalFile {
    /// Lists the files of both WALs, sorted.
    pub(crate) fn list(root: &Path) -> Result<Vec<Self>, CopyError> {
        let mut all = Vec::new();
        for store in StoreKind::ALL {
            let number = |name: &String| u64::from_str_radix(name.strip_suffix(".log")?, 16).ok();
            all.extend(
                list_dir(&store.wal_dir(root))?
                    .iter()
                    .filter_map(number)
                    .map(|number| Self { store, number }),
            );
        }
        all.sort_unstable();
        Ok(all)
    }

    pub(crate) fn path(self, root: &Path) -> PathBuf {
        self.store.wal_dir(root).join(format!("{:016x}.log", self.number))
    }
}

/// New WAL records cannot be understood without these files, so each change of them is sent first.
pub(crate) const COMPANIONS: [&str; 3] = ["keyring", "keyring.copy", "logs/deletions"];
/// The journal's magic number.
const WAL_HEADER_BYTES: u64 = 4;
