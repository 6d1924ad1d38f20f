//! File system calls that a hung mount cannot block for long.
//!
//! A call on a local file system is made directly. Each remote mount has a worker thread, and the caller waits at most
//! [`CALL_TIMEOUT`] for it. After a timeout every call on that mount fails at once, until the late call has returned.
//! Paths must come from [`FileSystem::resolve`], because a symbolic link could lead to a remote mount unnoticed.
//!
//! A worker's `is_busy` publishes no other data, so it is `Relaxed`.

use super::mounts::LogMountTable;
use crate::logs::context::spawn;
use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File, FileType, Metadata};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirEntryExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, mpsc};
use std::time::{Duration, UNIX_EPOCH};

/// Routes each call by the mount of its path.
#[derive(Debug, Default)]
pub(super) struct FileSystem {
    mounts: LogMountTable,
    workers: HashMap<PathBuf, MountWorker>,
}

/// A regular file, open for reading.
#[derive(Clone, Debug)]
pub(super) struct OpenLogFile {
    /// `None` only while it is dropped.
    file: Option<Arc<File>>,
    worker: Option<MountWorker>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct FileStat {
    pub(super) file_type: FileType,
    pub(super) device: u64,
    pub(super) inode: u64,
    /// 0 if the file system does not record it.
    pub(super) birth_ns: i64,
    pub(super) changed_ns: i64,
    pub(super) accessed_ns: i64,
    pub(super) stamp: FileStamp,
    pub(super) link_count: u64,
    pub(super) owner: u32,
    pub(super) group: u32,
    pub(super) mode: u32,
}

/// What changes when a file is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct FileStamp {
    pub(super) size: u64,
    pub(super) modified_ns: i64,
}

#[derive(Clone, Debug)]
pub(super) struct ListedName {
    pub(super) name: OsString,
    pub(super) inode: u64,
    pub(super) file_type: FileType,
}

#[derive(Clone, Debug)]
struct MountWorker {
    /// It holds at most one call, and the closing of each open file.
    jobs: mpsc::Sender<Box<dyn FnOnce() + Send>>,
    is_busy: Arc<AtomicBool>,
}

impl FileSystem {
    pub(super) fn set_mounts(&mut self, mounts: LogMountTable) {
        self.workers.retain(|point, _| mounts.find(point).is_some_and(|mount| mount.is_remote));
        self.mounts = mounts;
    }

    pub(super) fn is_remote(&self, path: &Path) -> bool {
        self.mounts.find(path).is_some_and(|mount| mount.is_remote)
    }

    /// Identifies the mount of a path. Unlike a device number, this stays the same after a reboot.
    pub(super) fn mount_id(&self, path: &Path) -> u32 {
        let mut crc = flate2::Crc::new();
        if let Some(mount) = self.mounts.find(path) {
            crc.update(mount.point.as_os_str().as_encoded_bytes());
        }
        crc.sum()
    }

    /// Follows all symbolic links in `path`, starting in the resolved directory `from`. The last name need not exist.
    pub(super) fn resolve(&mut self, from: &Path, path: &Path) -> io::Result<PathBuf> {
        let mut resolved = from.to_owned();
        let mut pending: Vec<OsString> = path.iter().rev().map(ToOwned::to_owned).collect();
        let mut link_count = 0;
        while let Some(name) = pending.pop() {
            if name == ".." {
                resolved.pop();
                continue;
            }
            if name == "." {
                continue;
            }

            resolved.push(name);
            match self.call(&resolved, |path| fs::read_link(path)) {
                Ok(_) if link_count == LINKS_MAX => return Err(nix::Error::ELOOP.into()),
                Ok(target) => {
                    link_count += 1;
                    resolved.pop();
                    pending.extend(target.iter().rev().map(ToOwned::to_owned));
                }
                Err(error) if error.kind() == ErrorKind::InvalidInput => {}
                Err(error) if error.kind() == ErrorKind::NotFound && pending.is_empty() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(resolved)
    }

    /// Describes a path without following a final link.
    pub(super) fn stat(&mut self, path: &Path) -> io::Result<FileStat> {
        let is_remote = self.is_remote(path);
        self.call(path, move |path| {
            let metadata = fs::symlink_metadata(path)?;

            // NFS caches attributes for up to a minute, but fetches them when a file is opened.
            let can_refresh = is_remote && (metadata.is_file() || metadata.is_dir());
            let fresh = can_refresh.then(|| open(path)?.metadata()).and_then(Result::ok);
            Ok(FileStat::of(&fresh.unwrap_or(metadata)))
        })
    }

    pub(super) fn list(&mut self, directory: &Path) -> io::Result<Vec<ListedName>> {
        self.call(directory, |directory| {
            let mut names = Vec::new();
            for entry in fs::read_dir(directory)? {
                let entry = entry?;
                let Ok(file_type) = entry.file_type() else { continue };
                names.push(ListedName { name: entry.file_name(), inode: entry.ino(), file_type });
                if names.len() > NAMES_MAX {
                    return Err(io::Error::other(format!("it has more than {NAMES_MAX} entries")));
                }
            }
            Ok(names)
        })
    }

    /// Opens the regular file with this inode. Anything else at the path counts as not found.
    pub(super) fn open(&mut self, path: &Path, inode: u64) -> io::Result<OpenLogFile> {
        let file = self.call(path, move |path| {
            // Opening a FIFO or a device has effects even if it does not block.
            let is_wanted = |metadata: Metadata| metadata.is_file() && metadata.ino() == inode;
            if !is_wanted(fs::symlink_metadata(path)?) {
                return Err(ErrorKind::NotFound.into());
            }
            #[cfg(test)]
            BEFORE_CALL.get()();
            let file = open(path)?;
            if is_wanted(file.metadata()?) { Ok(file) } else { Err(ErrorKind::NotFound.into()) }
        })?;
        Ok(OpenLogFile { file: Some(Arc::new(file)), worker: self.worker(path)? })
    }

    fn call<T: Send + 'static>(
        &mut self,
        path: &Path,
        operation: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        #[cfg(test)]
        BEFORE_CALL.get()();
        let Some(worker) = self.worker(path)? else { return operation(path) };
        let path = path.to_owned();
        worker.call(move || operation(&path))
    }

    fn worker(&mut self, path: &Path) -> io::Result<Option<MountWorker>> {
        let Some(mount) = self.mounts.find(path).filter(|mount| mount.is_remote) else {
            return Ok(None);
        };

        // The mounts beyond the limit share one worker.
        let has_own = self.workers.len() < WORKERS_MAX || self.workers.contains_key(&mount.point);
        let point = if has_own { mount.point.as_path() } else { Path::new("") };
        if !self.workers.contains_key(point) {
            self.workers.insert(point.to_owned(), MountWorker::start()?);
        }
        Ok(self.workers.get(point).cloned())
    }
}

impl OpenLogFile {
    pub(super) fn stat(&self) -> io::Result<FileStat> {
        self.call(|file| Ok(FileStat::of(&file.metadata()?)))
    }

    /// Reads `length` bytes, or fewer at the end of the file.
    pub(super) fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.call(move |file| {
            let mut bytes = vec![0; length];
            let mut filled = 0;
            while let Some(rest) = bytes.get_mut(filled..).filter(|rest| !rest.is_empty()) {
                match file.read_at(rest, offset.saturating_add(filled as u64)) {
                    Ok(0) => break,
                    Ok(count) => filled += count,
                    Err(error) if error.kind() == ErrorKind::Interrupted => {}
                    Err(error) => return Err(error),
                }
            }
            bytes.truncate(filled);
            Ok(bytes)
        })
    }

    /// Returns the size of the hole at the start of a sparse file.
    pub(super) fn leading_hole(&self) -> u64 {
        let seek = |file: &File| Ok(rustix::fs::seek(file, rustix::fs::SeekFrom::Data(0))?);
        self.call(seek).unwrap_or(0)
    }

    /// Returns where the file is now, or `None` if it has been deleted.
    pub(super) fn current_path(&self) -> Option<PathBuf> {
        self.stat().ok().filter(|stat| stat.link_count > 0)?;
        self.last_path()
    }

    /// Returns where the file is or was. A deleted file has a suffix after its name.
    pub(super) fn last_path(&self) -> Option<PathBuf> {
        fs::read_link(format!("/proc/self/fd/{}", self.file.as_ref()?.as_raw_fd())).ok()
    }

    fn call<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&File) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let file = self.file.as_ref().expect("only `drop` takes the file");
        #[cfg(test)]
        BEFORE_CALL.get()();
        let Some(worker) = &self.worker else { return operation(file) };
        let file = Arc::clone(file);
        worker.call(move || operation(&file))
    }
}

impl Drop for OpenLogFile {
    fn drop(&mut self) {
        // Closing a file waits for a FUSE process too.
        if let Some(worker) = &self.worker {
            let file = self.file.take();
            let _ = worker.jobs.send(Box::new(move || drop(file)));
        }
    }
}

impl FileStat {
    fn of(metadata: &Metadata) -> Self {
        let ns = |seconds: i64, ns| seconds.saturating_mul(1_000_000_000).saturating_add(ns);
        let birth = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Self {
            file_type: metadata.file_type(),
            device: metadata.dev(),
            inode: metadata.ino(),
            birth_ns: birth.and_then(|since| i64::try_from(since.as_nanos()).ok()).unwrap_or(0),
            accessed_ns: ns(metadata.atime(), metadata.atime_nsec()),
            changed_ns: ns(metadata.ctime(), metadata.ctime_nsec()),
            stamp: FileStamp {
                size: metadata.len(),
                modified_ns: ns(metadata.mtime(), metadata.mtime_nsec()),
            },
            link_count: metadata.nlink(),
            owner: metadata.uid(),
            group: metadata.gid(),
            mode: metadata.mode(),
        }
    }
}

impl MountWorker {
    /// The thread is never joined. It ends when its last job has returned and nothing refers to it.
    fn start() -> io::Result<Self> {
        let (jobs, queue) = mpsc::channel::<Box<dyn FnOnce() + Send>>();
        spawn("strobe-mount", move || queue.into_iter().for_each(|job| job()))?;
        Ok(Self { jobs, is_busy: Arc::default() })
    }

    fn call<T: Send + 'static>(
        &self,
        operation: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let timed_out = || io::Error::new(ErrorKind::TimedOut, "its file system does not answer");
        if self.is_busy.swap(true, Relaxed) {
            return Err(timed_out());
        }

        let (answer, answered) = mpsc::sync_channel(0);
        let is_busy = Arc::clone(&self.is_busy);
        let job = move || {
            if answer.send(operation()).is_err() {
                // Without a pause, a mount that is always slow would delay the other files all the time.
                std::thread::park_timeout(PAUSE_AFTER_TIMEOUT);
                is_busy.store(false, Relaxed);
            }
        };
        self.jobs.send(Box::new(job)).map_err(|_| timed_out())?;

        let result = answered.recv_timeout(CALL_TIMEOUT).map_err(|_| timed_out())?;
        self.is_busy.store(false, Relaxed);
        result
    }
}

/// Returns whether an error means that nothing, or something else, is at the path.
pub(super) fn is_absent(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::StaleNetworkFileHandle
    )
}

fn open(path: &Path) -> io::Result<File> {
    let flags = libc::O_NONBLOCK | libc::O_NOCTTY | libc::O_NOFOLLOW;
    File::options().read(true).custom_flags(flags).open(path)
}

const CALL_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE_AFTER_TIMEOUT: Duration = Duration::from_secs(5);
const WORKERS_MAX: usize = 16;
/// The kernel's limit.
const LINKS_MAX: usize = 40;
const NAMES_MAX: usize = 200_000;

#[cfg(test)]
thread_local! {
    /// Lets a test change the files between any two calls.
    pub(super) static BEFORE_CALL: std::cell::Cell<fn()> = const { std::cell::Cell::new(|| {}) };
}
