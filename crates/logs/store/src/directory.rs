//! The store's directory: the names of its files, its version, and atomic replacement of small files.
//!
//! ```text
//! version                          "strobe logs 1\n"; any other is refused
//! manifest                         the segments, and the sources' coverage
//! deletions                        exists after the first deletion
//! evicted                          what the size limit has removed before its time
//! level-purges                     exists once a retention rule has tested the level
//! wal/                             a journal; its lock protects the whole directory
//! wal-extents                      how much of each WAL file was committed
//! segments/0000000000000001.seg    immutable
//! segments/0000000000000001.gone   empty; retention removed the segment while the manifest could not be written
//! ```

use crate::cipher::{Cipher, UnpackedBytes};
use crate::error::{LogStoreError, io_error};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use strobe_journal::disk;

/// A store's directory and its keys.
#[derive(Clone, Debug)]
pub(crate) struct StoreDirectory {
    pub(crate) root: PathBuf,
    pub(crate) cipher: Cipher,
}

impl StoreDirectory {
    pub(crate) fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), cipher: Cipher::of(root) }
    }

    pub(crate) fn wal(&self) -> PathBuf {
        self.root.join("wal")
    }

    pub(crate) fn wal_file(&self, number: u64) -> PathBuf {
        self.wal().join(format!("{number:016x}.log"))
    }

    pub(crate) fn wal_numbers(&self) -> Result<Vec<u64>, LogStoreError> {
        file_numbers(&self.wal(), "log")
    }

    pub(crate) fn segments(&self) -> PathBuf {
        self.root.join("segments")
    }

    pub(crate) fn segment_file(&self, number: u64, extension: &str) -> PathBuf {
        self.segments().join(format!("{number:016x}.{extension}"))
    }

    /// Lists the numbers of the files in `segments/` that have this extension, in ascending order.
    pub(crate) fn segment_numbers(&self, extension: &str) -> Result<Vec<u64>, LogStoreError> {
        file_numbers(&self.segments(), extension)
    }

    /// Returns whether the version file is complete. A crash during the first start may leave a part of it.
    pub(crate) fn check_version(&self) -> Result<bool, LogStoreError> {
        let path = self.root.join("version");
        let found = read_if_present(&path)?.unwrap_or_default();
        if VERSION.starts_with(&found) {
            return Ok(found == VERSION);
        }
        let found = String::from_utf8_lossy(&found).trim().chars().take(80).collect();
        Err(LogStoreError::Version { path, found })
    }

    /// Returns whether anything was ever stored, apart from what the manifest alone remembers.
    pub(crate) fn has_data(&self) -> Result<bool, LogStoreError> {
        Ok(!self.segment_numbers(SEGMENT_EXTENSION)?.is_empty()
            || !self.wal_numbers()?.is_empty()
            || self.root.join(DELETIONS_FILE).exists())
    }

    /// Returns the free space of the file system that the directory is on, or will be.
    pub(crate) fn free_bytes(&self) -> Result<u64, LogStoreError> {
        let existing = self.root.ancestors().find(|path| path.exists());
        Ok(strobe_journal::free_bytes(existing.unwrap_or_else(|| Path::new(".")))?)
    }

    pub(crate) fn create_folders(&self) -> Result<(), LogStoreError> {
        for path in [self.segments(), self.wal()] {
            fs::create_dir_all(&path).map_err(io_error("create", &path))?;
        }
        Ok(())
    }

    /// Completes a new directory.
    pub(crate) fn write_version(&self) -> Result<(), LogStoreError> {
        if let Some(parent) = self.root.parent().filter(|parent| parent.is_dir()) {
            sync_dir(parent)?;
        }
        self.replace("version", VERSION)
    }

    /// Reads what [`Self::save`] wrote. Returns `None` if the file does not exist.
    pub(crate) fn load(&self, name: &str) -> Result<Option<UnpackedBytes>, LogStoreError> {
        let path = self.root.join(name);
        let Some(mut packed) = read_if_present(&path)? else { return Ok(None) };
        self.cipher.unpack(name.as_bytes(), &mut packed).map(Some).map_err(io_error("read", &path))
    }

    /// Replaces a file atomically. After an error, either the old or the new one may survive a crash.
    pub(crate) fn save(&self, name: &str, plain: &[u8]) -> Result<(), LogStoreError> {
        let packed = self.cipher.pack(name.as_bytes(), plain);
        self.replace(name, &packed.map_err(io_error("write", &self.root.join(name)))?)
    }

    fn replace(&self, name: &str, bytes: &[u8]) -> Result<(), LogStoreError> {
        let path = self.root.join(name);
        let new = path.with_extension("new");
        if let Err(error) = disk::replace(&path, &new, bytes) {
            // If it stays, the next attempt overwrites it.
            let _ = remove_if_present(&new);
            return Err(io_error("write", &path)(error));
        }
        sync_dir(&self.root)
    }
}

pub(crate) fn file_numbers(dir: &Path, extension: &str) -> Result<Vec<u64>, LogStoreError> {
    let mut numbers = Vec::new();
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(numbers),
        listed => listed.map_err(io_error("list", dir))?,
    };
    for entry in entries {
        let name = entry.map_err(io_error("list", dir))?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_suffix(extension)?.strip_suffix('.'));
        numbers.extend(digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

pub(crate) fn sync_dir(dir: &Path) -> Result<(), LogStoreError> {
    disk::sync_dir(dir).map_err(io_error("sync", dir))
}

pub(crate) fn remove_if_present(path: &Path) -> Result<(), LogStoreError> {
    if !path.exists() {
        return Ok(());
    }
    disk::remove(path).map_err(io_error("remove", path))
}

fn read_if_present(path: &Path) -> Result<Option<Vec<u8>>, LogStoreError> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(io_error("read", path)),
    }
}

pub(crate) const MANIFEST_FILE: &str = "manifest";
pub(crate) const DELETIONS_FILE: &str = "deletions";
pub(crate) const SEGMENT_EXTENSION: &str = "seg";
pub(crate) const GONE_EXTENSION: &str = "gone";
const VERSION: &[u8] = b"strobe logs 1\n";
