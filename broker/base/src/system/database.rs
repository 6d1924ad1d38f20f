//! The redb files of a state directory, on a disk that may be full or fail.
//!
//! ```text
//! DIR/reserve        4 MiB of allocated space, released piece by piece when the disk is full
//! DIR/*.redb         a write that finds no room is retried as long as the reserve can release some
//! DIR/*.redb.anew    a copy that is being written
//! ```
//!
//! redb is copy-on-write, so it needs free space for every change and even to open, and after one failed
//! call it refuses all further ones. Without a reserve, a full disk would end a broker's part in its
//! cluster, and the broker could not restart. Frames never use the reserve: they are refused at the store's
//! free-space floor and wait at their agents, while the small writes of the control plane go on. The
//! reserve is refilled once four times its size is free.
//!
//! A failed sync is never retried: pages that the kernel considers written may not be on the disk, and redb
//! would build on them. Before such a file is opened again, [`renew`] copies all of it to a new one.

use super::sectors::SectorFile;
use redb::backends::FileBackend;
use redb::{BackendError, Database, DatabaseError, StorageBackend};
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_journal::disk::{rename, sync_dir};
use strobe_store::encryption::DirectoryKeys;

/// Opens or creates the database at `path`, backed by the reserve of its directory.
///
/// # Errors
/// Any error of redb, including a disk without any room.
pub(crate) fn open(path: &Path, cache_bytes: usize) -> Result<Database, DatabaseError> {
    if let Some(damage) = empty_file_warning(path) {
        log::error!("{damage}");
    }

    if let Some(keys) = DirectoryKeys::of(path) {
        SectorFile::convert(path, &keys)?;
    }

    // Opening already writes, so the reserve has to be in place before redb sees the file.
    let reserve = ReserveFile::beside(path);
    reserve.fill();
    let needs_refill = AtomicBool::new(reserve.size_bytes() < RESERVE_BYTES);
    let backend = ReservingBackend { needs_refill, ..ReservingBackend::open(path)? };
    Database::builder().set_cache_size(cache_bytes).create_with_backend(backend)
}

/// Creates a database for a backup or a restore. No reserve is made beside it.
///
/// # Errors
/// Any error of redb.
pub(crate) fn create(path: &Path) -> Result<Database, DatabaseError> {
    Database::builder().create_with_backend(ReservingBackend::open(path)?)
}

/// Returns a warning if the file exists but is empty, which redb would silently treat as a new database.
fn empty_file_warning(path: &Path) -> Option<String> {
    let is_empty = path.metadata().is_ok_and(|of| of.len() == 0);
    is_empty.then(|| {
        format!(
            "{} is empty and was recreated: unless this is the first start, its contents are \
             lost; restore a backup",
            path.display()
        )
    })
}

/// Replaces a database that has failed by a fresh copy of itself. It must not be open.
///
/// # Errors
/// The copy could not be written; the old file is still in place.
pub(crate) fn renew(path: &Path) -> io::Result<()> {
    let mut name = path.as_os_str().to_owned();
    name.push(".anew");
    let anew = PathBuf::from(name);
    let reserve = ReserveFile::beside(path);
    let copied = loop {
        match std::fs::copy(path, &anew).and_then(|_| File::open(&anew)?.sync_all()) {
            Err(why) if is_full(&why) && reserve.release_part() => {}
            copied => break copied,
        }
    };

    // The copy is synced before it takes the name, so a crash leaves one whole file or the other.
    let dir = path.parent().unwrap_or_else(|| Path::new("."));
    let renewed = copied.and_then(|()| rename(&anew, path)).and_then(|()| sync_dir(dir));
    if renewed.is_err() {
        // If this fails too, the next attempt overwrites the file.
        let _ = std::fs::remove_file(&anew);
    }
    renewed
}

/// A database file that draws on the reserve when the disk is full.
#[derive(Debug)]
struct ReservingBackend {
    inner: FileBackend,
    /// The same file, if it is encrypted. Syncs and locks still go to `inner`.
    encrypted: Option<SectorFile>,
    reserve: ReserveFile,
    /// Whether the reserve needs refilling. `Relaxed`: it is a hint to look at the file, and carries no
    /// bytes.
    needs_refill: AtomicBool,
}

/// A file that only serves to occupy space.
#[derive(Debug)]
struct ReserveFile {
    path: PathBuf,
}

impl ReserveFile {
    fn beside(path: &Path) -> Self {
        Self { path: path.with_file_name("reserve") }
    }

    fn size_bytes(&self) -> u64 {
        self.path.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Frees one part of the reserve. Returns whether it could.
    fn release_part(&self) -> bool {
        let size_bytes = self.size_bytes();
        let Some(left) = size_bytes.checked_sub(PART_BYTES) else { return false };
        let cut = OpenOptions::new().write(true).open(&self.path).and_then(|file| {
            file.set_len(left)?;
            // ext4 lets others have freed blocks only when it has committed that they are free.
            file.sync_all()
        });

        log::warn!(
            "{}: the disk is full; {left} bytes of the reserve are left: free some space",
            self.path.display()
        );
        cut.is_ok()
    }

    /// Restores the reserve to its full size, if the disk has plenty of room.
    fn fill(&self) {
        let dir = self.path.parent().unwrap_or_else(|| Path::new("."));
        let free = strobe_journal::free_bytes(dir).unwrap_or(0);
        if RESERVE_BYTES <= self.size_bytes() || free < 4 * RESERVE_BYTES {
            return;
        }

        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path);
        let taken = file.and_then(|file| {
            // Setting the length would only make a sparse file, which holds no blocks.
            let bytes = i64::try_from(RESERVE_BYTES).map_err(io::Error::other)?;
            Ok(nix::fcntl::posix_fallocate(&file, 0, bytes)?)
        });

        // The database works without a reserve, so this is no error.
        if let Err(why) = taken {
            log::debug!("{}: cannot reserve disk space: {why}", self.path.display());
        }
    }
}

impl ReservingBackend {
    fn open(path: &Path) -> Result<Self, DatabaseError> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let encrypted = match DirectoryKeys::of(path) {
            Some(keys) => Some(SectorFile { file: file.try_clone()?, keys }),
            None => None,
        };
        let (inner, reserve) = (FileBackend::new(file)?, ReserveFile::beside(path));
        Ok(Self { inner, encrypted, reserve, needs_refill: AtomicBool::new(false) })
    }

    fn with_room(&self, act: impl Fn() -> io::Result<()>) -> io::Result<()> {
        loop {
            match act() {
                Err(why) if is_full(&why) && self.reserve.release_part() => {
                    self.needs_refill.store(true, Ordering::Relaxed);
                }
                done => return done,
            }
        }
    }
}

impl StorageBackend for ReservingBackend {
    fn len(&self) -> io::Result<u64> {
        match &self.encrypted {
            Some(file) => file.len(),
            None => self.inner.len(),
        }
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        match &self.encrypted {
            Some(file) => file.read(offset, out),
            None => self.inner.read(offset, out),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.with_room(|| match &self.encrypted {
            Some(file) => file.set_len(len),
            None => self.inner.set_len(len),
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        // Unlike a write, a sync must not be retried.
        self.inner.sync_data()?;
        if self.needs_refill.load(Ordering::Relaxed) {
            self.reserve.fill();
            self.needs_refill.store(self.reserve.size_bytes() < RESERVE_BYTES, Ordering::Relaxed);
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.with_room(|| match &self.encrypted {
            Some(file) => file.write(offset, data),
            None => self.inner.write(offset, data),
        })
    }

    fn close(&self) -> io::Result<()> {
        self.inner.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.inner.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.inner.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.inner.query_lock_range(start, end)
    }
}

fn is_full(why: &io::Error) -> bool {
    matches!(why.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Thousands of changes to what is agreed on, each a few pages and the room of the one before.
const RESERVE_BYTES: u64 = 4 << 20;
const PART_BYTES: u64 = 512 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_without_a_byte_is_named_and_no_other() {
        let dir = std::env::temp_dir().join(format!("strobe-emptied-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let path = dir.join("registry.redb");
        assert_eq!(empty_file_warning(&path), None, "a first start");
        File::create(&path).unwrap();
        assert!(empty_file_warning(&path).unwrap().contains("registry.redb is empty"));
        drop(open(&path, 1 << 20).unwrap());
        assert_eq!(empty_file_warning(&path), None);
        std::fs::remove_dir_all(dir).unwrap();
    }
}
