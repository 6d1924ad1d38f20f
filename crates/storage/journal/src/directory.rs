//! A journal's directory: its lock, its version file, and the naming and creation of its log files.

use crate::disk::{self, OutputFile};
use crate::error::{JournalError, io_error};
use crate::record::MAGIC;
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// Bytes that an unprivileged process may still write on the file system of `path`.
///
/// # Errors
/// An I/O operation failed.
pub fn free_bytes(path: &Path) -> Result<u64, JournalError> {
    disk::free_bytes(path).map_err(io_error("read the free space of", path))
}

/// Makes what was created or renamed in `dir` durable.
///
/// # Errors
/// An I/O operation failed.
pub(crate) fn sync_dir(dir: &Path) -> Result<(), JournalError> {
    disk::sync_dir(dir).map_err(io_error("sync", dir))
}

/// Locks `dir` against other processes until the result is dropped.
pub(crate) fn lock(dir: &Path) -> Result<Flock<File>, JournalError> {
    let path = dir.join("lock");
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path);
    let file = file.map_err(io_error("open", &path))?;
    Flock::lock(file, FlockArg::LockExclusiveNonblock).map_err(|(_, errno)| match errno {
        nix::errno::Errno::EWOULDBLOCK => JournalError::Locked { path: dir.to_owned() },
        other => io_error("lock", &path)(other.into()),
    })
}

/// Checks the version file, and writes it if it is missing or incomplete.
pub(crate) fn ensure_version(dir: &Path) -> Result<(), JournalError> {
    let path = dir.join("version");
    match fs::read(&path) {
        Ok(found) if found == VERSION.as_bytes() => Ok(()),
        Ok(found) if !is_torn_version(dir, &found) => Err(JournalError::Version {
            path,
            found: String::from_utf8_lossy(&found).trim().chars().take(80).collect(),
            wanted: VERSION.trim().to_owned(),
        }),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(io_error("read", &path)(error)),
        _ => {
            let draft = path.with_extension(UNFINISHED);
            disk::replace(&path, &draft, VERSION.as_bytes()).map_err(io_error("write", &path))?;
            sync_dir(dir)
        }
    }
}

/// Returns whether a version file is what a crash or a full disk has left of ours. Released versions write it in place,
/// before the first log file.
fn is_torn_version(dir: &Path, found: &[u8]) -> bool {
    let number = found.strip_prefix(b"strobe journal ").and_then(|rest| rest.strip_suffix(b"\n"));
    let is_whole = number.is_some_and(|digits| digits.iter().all(u8::is_ascii_digit));
    VERSION.as_bytes().starts_with(found)
        || !is_whole && file_numbers(dir).is_ok_and(|numbers| numbers.is_empty())
}

/// Lists the numbers of the log files in `dir`, in ascending order.
pub(crate) fn file_numbers(dir: &Path) -> Result<Vec<u64>, JournalError> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir).map_err(io_error("list", dir))? {
        let name = entry.map_err(io_error("list", dir))?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_suffix(".log"));

        // Inserting in order takes less code than a sort, which matters to the small agent.
        if let Some(number) = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
            numbers.insert(numbers.partition_point(|known| *known < number), number);
        }
    }
    Ok(numbers)
}

/// Creates a log file. It gets its final name only once its magic is durable, so an empty log file always
/// means lost data.
pub(crate) fn create_file(dir: &Path, number: u64) -> Result<OutputFile, JournalError> {
    let path = file_path(dir, number);
    let new = path.with_extension(UNFINISHED);
    let make = || {
        let mut file = OutputFile::create(&new)?;
        file.write_all(&MAGIC)?;
        file.sync_data()?;
        file.rename(&path)?;
        disk::sync_dir(dir)?;
        Ok(file)
    };

    make().map_err(|why| {
        // The next attempt starts over, and syncs both the file and the directory again.
        if new.exists() {
            let _ = disk::remove(&new);
        }
        io_error("make", &path)(why)
    })
}

/// Removes the temporary files that an earlier run left behind. One that cannot be removed is overwritten
/// when its number is next used.
pub(crate) fn remove_unfinished(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|extension| extension == UNFINISHED) {
            let _ = disk::remove(&path);
        }
    }
}

pub(crate) fn file_path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016x}.log"))
}

/// The extension of a file that is not complete yet.
pub(crate) const UNFINISHED: &str = "new";
const VERSION: &str = "strobe journal 1\n";
