//! Every file system call that a crash could undo, or a full disk refuse, goes through this module.
//!
//! Written bytes are durable after [`OutputFile::sync_data`]. A file's creation, renaming or removal is
//! durable after [`sync_dir`].
//!
//! A test can install a hook for its own thread ([`watch`]). The hook sees each call before it is made and
//! decides its outcome, so a simulation knows what a crash at that moment would leave. Without a hook, a
//! call costs one thread-local read.
//!
//! Every write gives its offset, because the file's own position is unreliable after a short io_uring
//! write.

use crate::uring::CommitMethod;
use std::cell::RefCell;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A call that is about to be made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskCall<'a> {
    /// A file is created or emptied.
    Create(&'a Path),
    /// Bytes are written, some of them past the end of the file.
    Write(&'a Path, usize),
    /// Existing bytes are overwritten, which works even on a full disk.
    Overwrite(&'a Path, usize),
    /// A file is truncated to this length.
    Cut(&'a Path, u64),
    /// What was written becomes durable.
    Sync(&'a Path),
    /// A file gets another name.
    Rename(&'a Path, &'a Path),
    /// A file is removed.
    Remove(&'a Path),
    /// The names in a directory become durable.
    SyncDir(&'a Path),
    /// Free space is asked for.
    Free(&'a Path),
}

/// The hook's decision about a [`DiskCall`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallOutcome {
    /// The call goes ahead.
    Pass,
    /// It fails and does nothing.
    Fail(ErrorKind),
    /// A write takes only this many bytes; a query for free space returns this number.
    Short(u64),
}

/// A file that is written from its start to its end.
#[derive(Debug)]
pub struct OutputFile {
    file: File,
    path: PathBuf,
    /// The offset of the next sequential write.
    end: u64,
}

/// The callbacks that a test has installed for its thread.
struct DiskHook {
    commits: Box<dyn Fn(&Path) -> CommitMethod>,
    call: Box<dyn FnMut(DiskCall<'_>) -> CallOutcome>,
}

thread_local! {
    static WATCHER: RefCell<Option<DiskHook>> = const { RefCell::new(None) };
}

/// Installs `watcher` as this thread's hook, replacing any other. For tests.
pub fn watch(watcher: impl FnMut(DiskCall<'_>) -> CallOutcome + 'static) {
    watch_commits(|_| CommitMethod::Plain, watcher);
}

/// Like [`watch`], but also chooses the commit method of each journal by its directory.
///
/// The hook sees io_uring's linked write and sync as two calls, the sync only after a complete write.
pub fn watch_commits(
    commits: impl Fn(&Path) -> CommitMethod + 'static,
    watcher: impl FnMut(DiskCall<'_>) -> CallOutcome + 'static,
) {
    WATCHER.set(Some(DiskHook { commits: Box::new(commits), call: Box::new(watcher) }));
}

/// Returns the commit method that this thread's hook, if any, chooses for `dir`.
pub(crate) fn watched_commits(dir: &Path) -> Option<CommitMethod> {
    WATCHER.with_borrow(|watcher| watcher.as_ref().map(|watcher| (watcher.commits)(dir)))
}

/// Returns whether this thread has a hook. If so, no disk call may bypass this module.
pub(crate) fn is_watched() -> bool {
    WATCHER.with_borrow(Option::is_some)
}

impl OutputFile {
    /// Creates the file, or empties an existing one.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn create(path: &Path) -> io::Result<Self> {
        check_hook(DiskCall::Create(path))?;
        Ok(Self { file: File::create(path)?, path: path.to_owned(), end: 0 })
    }

    /// Returns the underlying file. Do not write to it while a hook is installed.
    pub(crate) fn file(&self) -> &File {
        &self.file
    }

    /// Writes once at offset `at`. Returns the number of bytes written, which may be short.
    pub(crate) fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<usize> {
        let room = match ask_hook(self.write_call(bytes.len(), at)) {
            CallOutcome::Pass => bytes.len(),
            CallOutcome::Fail(kind) => return Err(kind.into()),
            CallOutcome::Short(room) => usize::try_from(room).unwrap_or(usize::MAX),
        };
        self.file.write_at(bytes.get(..room).unwrap_or(bytes), at)
    }

    fn write_call(&self, bytes: usize, at: u64) -> DiskCall<'_> {
        // Only a hook cares about the difference, so without one the `fstat` is saved.
        let is_overwrite = is_watched()
            && self.file.metadata().is_ok_and(|stat| at.saturating_add(bytes as u64) <= stat.len());
        if is_overwrite {
            DiskCall::Overwrite(&self.path, bytes)
        } else {
            DiskCall::Write(&self.path, bytes)
        }
    }

    /// Writes all of `bytes` at offset `at`.
    pub(crate) fn write_all_at(&mut self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.end = at;
        self.write_all(bytes)
    }

    /// Makes what was written durable.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn sync_data(&self) -> io::Result<()> {
        check_hook(DiskCall::Sync(&self.path))?;
        self.file.sync_data()
    }

    /// Gives the file another name.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub(crate) fn rename(&mut self, to: &Path) -> io::Result<()> {
        rename(&self.path, to)?;
        to.clone_into(&mut self.path);
        Ok(())
    }

    /// Truncates the file to `bytes`. Writing continues there.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn cut(&mut self, bytes: u64) -> io::Result<()> {
        check_hook(DiskCall::Cut(&self.path, bytes))?;
        self.file.set_len(bytes)?;
        self.end = bytes;
        Ok(())
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.write_at(bytes, self.end)?;
        self.end += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Gives a file another name.
///
/// # Errors
/// An I/O operation failed.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    check_hook(DiskCall::Rename(from, to))?;
    let _name = crate::cold::lock_name(to);
    fs::rename(from, to)
}

/// Writes `draft`, syncs it and renames it to `path`, with calls that the hook sees. [`sync_dir`] makes that durable.
///
/// # Errors
/// An I/O operation failed.
pub fn replace(path: &Path, draft: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OutputFile::create(draft)?;
    file.write_all(bytes)?;
    file.sync_data()?;
    rename(draft, path)
}

/// Removes a file.
///
/// # Errors
/// An I/O operation failed.
pub fn remove(path: &Path) -> io::Result<()> {
    check_hook(DiskCall::Remove(path))?;
    let _name = crate::cold::lock_name(path);
    fs::remove_file(path)
}

/// Removes a file or a directory, if it exists. A failure is logged with its `consequence`.
pub fn remove_or_log(path: &Path, consequence: &str) {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match removed {
        Err(why) if why.kind() != ErrorKind::NotFound => {
            log::warn!("cannot remove {}, so {consequence}: {why}", path.display());
        }
        _ => {}
    }
}

/// Makes the creation, renaming and removal of files in `dir` durable.
///
/// # Errors
/// An I/O operation failed.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    check_hook(DiskCall::SyncDir(dir))?;
    File::open(dir).and_then(|file| file.sync_all())
}

/// Bytes that an unprivileged process may still write on the file system of `path`.
///
/// # Errors
/// An I/O operation failed.
pub fn free_bytes(path: &Path) -> io::Result<u64> {
    match ask_hook(DiskCall::Free(path)) {
        CallOutcome::Pass => {}
        CallOutcome::Fail(kind) => return Err(kind.into()),
        CallOutcome::Short(bytes) => return Ok(bytes),
    }
    let stat = rustix::fs::statvfs(path)?;
    Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
}

/// Returns the size of the file system of `path`.
///
/// # Errors
/// An I/O operation failed.
pub fn total_bytes(path: &Path) -> io::Result<u64> {
    let stat = rustix::fs::statvfs(path)?;
    Ok(stat.f_blocks.saturating_mul(stat.f_frsize))
}

/// Returns how many more bytes would have to be free for a quarter of the file system of `path` to be.
///
/// # Errors
/// An I/O operation failed.
pub fn quarter_shortfall_bytes(path: &Path) -> io::Result<u64> {
    // As in `df`, blocks that are reserved count neither as used nor as free.
    let stat = rustix::fs::statvfs(path)?;
    let used_bytes = stat.f_blocks.saturating_sub(stat.f_bfree).saturating_mul(stat.f_frsize);
    let free_bytes = free_bytes(path)?;
    Ok((used_bytes.saturating_add(free_bytes) / 4).saturating_sub(free_bytes))
}

fn check_hook(call: DiskCall<'_>) -> io::Result<()> {
    match ask_hook(call) {
        CallOutcome::Pass | CallOutcome::Short(_) => Ok(()),
        CallOutcome::Fail(kind) => Err(kind.into()),
    }
}

fn ask_hook(call: DiskCall<'_>) -> CallOutcome {
    WATCHER.with_borrow_mut(|watcher| {
        watcher.as_mut().map_or(CallOutcome::Pass, |watcher| (watcher.call)(call))
    })
}
