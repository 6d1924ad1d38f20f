//! Segments whose bytes may be in the archive. It is internal to Strobe.
//!
//! An evicted segment is replaced by a [`Stub`] of the same name, so backups, copies and retention treat it like any
//! other. [`StoredFile`] reads both forms alike, and asks the directory's [`ColdSource`] for what a stub lacks.

mod stub;

pub use stub::{PAGE_BYTES, Stub};

use std::cell::Cell;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// Fetches the bytes of evicted segments. This is a trait so that the stores need no HTTP client.
pub trait ColdSource: Debug + Send + Sync {
    /// Fills `out` with verified bytes from offset `at` of the original.
    ///
    /// # Errors
    /// They cannot be fetched now.
    fn read(&self, stub: &Stub, out: &mut [u8], at: u64) -> io::Result<()>;

    /// Fetches ranges side by side that will soon be read.
    fn prefetch(&self, ranges: &[ColdRange]);
}

/// A part of an evicted segment.
#[derive(Debug)]
pub struct ColdRange {
    /// The segment.
    pub stub: Arc<Stub>,
    /// Offsets in the original.
    pub range: Range<u64>,
}

/// What a store says about a segment that may be evicted.
#[derive(Debug)]
pub struct SegmentOutline {
    /// The parts that a start reads, by ascending offset.
    pub resident: Vec<Range<u64>>,
    /// The time of its newest data.
    pub last_ms: i64,
}

/// An open segment, whole or evicted.
#[derive(Debug)]
pub struct StoredFile {
    file: File,
    stub: Option<Arc<Stub>>,
    source: Option<Arc<dyn ColdSource>>,
}

#[derive(Debug, thiserror::Error)]
#[error("{UNREADABLE}: {0}")]
struct ArchiveReadError(io::Error);

/// Returns whether an error, or one of its causes, is a failure to read from the archive.
#[must_use]
pub fn is_archive_failure(error: &(dyn std::error::Error + 'static)) -> bool {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let mut inner = causes.filter_map(|cause| cause.downcast_ref::<io::Error>()?.get_ref());
    inner.any(|error| error.is::<ArchiveReadError>())
}

impl StoredFile {
    /// Opens a segment.
    ///
    /// # Errors
    /// It cannot be opened, or is a damaged stub.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let stub = Stub::read(&file)?.map(Arc::new);
        let source = stub.as_ref().and_then(|_| source_of(path));
        Ok(Self { file, stub, source })
    }

    /// Wraps a file that is never evicted.
    #[must_use]
    pub fn whole(file: File) -> Self {
        Self { file, stub: None, source: None }
    }

    /// Returns what is on the disk.
    #[must_use]
    pub fn local(&self) -> &File {
        &self.file
    }

    /// Returns `None` for a whole file.
    #[must_use]
    pub fn stub(&self) -> Option<&Arc<Stub>> {
        self.stub.as_ref()
    }

    /// Returns the length of the original.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn bytes(&self) -> io::Result<u64> {
        self.stub.as_ref().map_or_else(|| Ok(self.file.metadata()?.len()), |stub| Ok(stub.bytes))
    }

    /// Reads from offset `at` of the original.
    ///
    /// # Errors
    /// An I/O operation failed. If that was in the archive, [`is_archive_failure`] says so.
    pub fn read_exact_at(&self, out: &mut [u8], at: u64) -> io::Result<()> {
        let Some(stub) = &self.stub else { return self.file.read_exact_at(out, at) };
        let end = at.saturating_add(out.len() as u64);
        if end > stub.bytes {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if let Some(local_at) = stub.local_offset(at..end) {
            return self.file.read_exact_at(out, local_at);
        }

        let source = self.source.as_ref().ok_or_else(|| io::Error::other("--archive is not set"));
        source.and_then(|source| source.read(stub, out, at)).map_err(|why| {
            // The kind must be none that a store takes for damage.
            let error = ArchiveReadError(why);
            FAILURE.set(Some(error.to_string()));
            io::Error::other(error)
        })
    }
}

/// Has the stubs below `dir` read from `source`, for as long as that exists.
pub fn attach(dir: &Path, source: &Arc<dyn ColdSource>) {
    let mut sources = SOURCES.lock().unwrap_or_else(PoisonError::into_inner);
    sources.retain(|(known, source)| known != dir && source.strong_count() > 0);
    sources.push((dir.to_owned(), Arc::downgrade(source)));
}

/// Returns the source that serves this path.
#[must_use]
pub fn source_of(path: &Path) -> Option<Arc<dyn ColdSource>> {
    let sources = SOURCES.lock().unwrap_or_else(PoisonError::into_inner);
    sources.iter().filter(|(dir, _)| path.starts_with(dir)).find_map(|(_, source)| source.upgrade())
}

/// Runs work that skips damaged blocks, and must not skip those that are merely out of reach.
///
/// # Errors
/// A read from the archive has failed on this thread meanwhile.
pub fn without_failure<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    FAILURE.take();
    let outcome = work();
    FAILURE.take().map_or(Ok(outcome), |text| Err(io::Error::other(text)))
}

/// Renames `draft` to `path` if that is still the file `old`. Returns whether it was.
///
/// # Errors
/// An I/O operation failed.
pub fn swap(path: &Path, old: &File, draft: &Path) -> io::Result<bool> {
    let inode = old.metadata()?.ino();
    let _names = lock_name(path);
    let is_same = fs::metadata(path).is_ok_and(|found| found.ino() == inode);
    if is_same { fs::rename(draft, path) } else { fs::remove_file(draft) }.map(|()| is_same)
}

/// Keeps [`swap`] from bringing back a segment that its store removes or replaces at the same moment.
pub(crate) fn lock_name(path: &Path) -> Option<MutexGuard<'static, ()>> {
    static NAMES: Mutex<()> = Mutex::new(());
    is_segment(path).then(|| NAMES.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns whether this is the name of a segment, of either store.
#[must_use]
pub fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "seg")
}

thread_local! {
    static FAILURE: Cell<Option<String>> = const { Cell::new(None) };
}

static SOURCES: Mutex<Vec<(PathBuf, Weak<dyn ColdSource>)>> = Mutex::new(Vec::new());

/// How the error of a read from the archive begins.
pub const UNREADABLE: &str = "cannot read older data from the archive";
