//! File operations that are durable when they return, and whose errors name the file.

use crate::error::{CopyError, io_error};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_journal::disk;
pub(crate) use strobe_wire::sync::lock;

/// An open file. It stays readable after its store has removed it.
#[derive(Debug)]
pub(crate) struct OpenFile {
    file: File,
    path: PathBuf,
}

impl OpenFile {
    /// Returns `None` if it does not exist.
    pub(crate) fn open(path: PathBuf) -> Result<Option<Self>, CopyError> {
        let file = if_present(File::open(&path)).map_err(io_error("open", &path))?;
        Ok(file.map(|file| Self { file, path }))
    }

    /// Opens it for writing too, and creates it if need be.
    pub(crate) fn edit(path: PathBuf) -> Result<Self, CopyError> {
        let is_new = !path.exists();
        if is_new {
            create_parent(&path)?;
        }
        let opened =
            File::options().read(true).write(true).create(true).truncate(false).open(&path);
        let file = opened.map_err(io_error("open", &path))?;
        if is_new {
            sync_parent(&path)?;
        }
        Ok(Self { file, path })
    }

    /// By its path, this could open a file that has replaced it.
    pub(crate) fn reopen_for_writing(self) -> Result<Self, CopyError> {
        let opened = File::options()
            .read(true)
            .write(true)
            .open(format!("/proc/self/fd/{}", self.file.as_raw_fd()));
        Ok(Self { file: opened.map_err(io_error("open", &self.path))?, path: self.path })
    }

    pub(crate) fn metadata(&self) -> Result<Metadata, CopyError> {
        self.file.metadata().map_err(io_error("read the size of", &self.path))
    }

    /// Reads one piece from `offset`, but nothing from `end` on.
    pub(crate) fn read_piece(&self, offset: u64, end: u64) -> Result<Vec<u8>, CopyError> {
        let bytes =
            usize::try_from(end.saturating_sub(offset).min(PIECE_BYTES)).expect("a piece is small");
        let mut piece = vec![0; bytes];
        self.file.read_exact_at(&mut piece, offset).map_err(io_error("read", &self.path))?;
        Ok(piece)
    }

    /// Overwrites or extends it. A write that would leave a hole is refused.
    pub(crate) fn write_piece(&self, offset: u64, piece: &[u8]) -> Result<(), CopyError> {
        let bytes = self.metadata()?.len();
        if offset > bytes {
            return Err(CopyError::Mismatch(self.path.display().to_string()));
        }

        // After a failed sync the new bytes would still be readable, and be taken for durable.
        let written = self.file.write_all_at(piece, offset).and_then(|()| self.file.sync_data());
        written
            .inspect_err(|_| {
                if let Err(why) = self.file.set_len(bytes) {
                    log::error!(
                        "{} keeps bytes that may not be on the disk: {why}",
                        self.path.display()
                    );
                }
            })
            .map_err(io_error("write", &self.path))
    }

    pub(crate) fn truncate(&self, bytes: u64) -> Result<(), CopyError> {
        self.file.set_len(bytes).map_err(io_error("truncate", &self.path))?;
        self.sync()
    }

    pub(crate) fn sync(&self) -> Result<(), CopyError> {
        self.file.sync_data().map_err(io_error("sync", &self.path))
    }
}

/// Returns the offsets of a file's pieces. An empty file has one.
pub(crate) fn piece_offsets(bytes: u64) -> impl Iterator<Item = u64> {
    (0..bytes.div_ceil(PIECE_BYTES).max(1)).map(|index| index * PIECE_BYTES)
}

pub(crate) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(why) if why.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

pub(crate) fn metadata(path: &Path) -> Result<Option<Metadata>, CopyError> {
    if_present(fs::metadata(path)).map_err(io_error("read the size of", path))
}

pub(crate) fn file_bytes(path: &Path) -> Result<Option<u64>, CopyError> {
    Ok(metadata(path)?.map(|found| found.len()))
}

/// Lists the names in a directory, which may not exist.
pub(crate) fn list_dir(dir: &Path) -> Result<Vec<String>, CopyError> {
    let entries =
        if_present(fs::read_dir(dir)).map_err(io_error("list", dir))?.into_iter().flatten();
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<io::Result<_>>().map_err(io_error("list", dir))
}

pub(crate) fn create_parent(path: &Path) -> Result<(), CopyError> {
    let Some(dir) = path.parent().filter(|dir| !dir.is_dir()) else { return Ok(()) };
    create_parent(dir)?;
    fs::create_dir_all(dir).map_err(io_error("create", dir))?;
    sync_parent(dir)
}

pub(crate) fn sync_parent(path: &Path) -> Result<(), CopyError> {
    path.parent().map_or(Ok(()), |dir| disk::sync_dir(dir).map_err(io_error("sync", dir)))
}

pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), CopyError> {
    create_parent(to)?;
    disk::rename(from, to).map_err(io_error("rename", from))?;
    sync_parent(to)
}

pub(crate) fn remove(path: &Path) -> Result<(), CopyError> {
    if_present(disk::remove(path)).map(drop).map_err(io_error("remove", path))
}

pub(crate) fn replace(path: &Path, bytes: &[u8]) -> Result<(), CopyError> {
    create_parent(path)?;
    disk::replace(path, &path.with_extension("new"), bytes).map_err(io_error("write", path))?;
    sync_parent(path)
}

/// Writes a checksummed value twice, so that one bad sector does not lose it.
pub(crate) fn save(path: &Path, value: &impl Serialize) -> Result<(), CopyError> {
    let json = serde_json::to_vec(value).map_err(|_| CopyError::Malformed)?;
    let bytes = [FORMAT, &crc32c::crc32c(&json).to_le_bytes(), &json].concat();
    replace(path, &bytes)?;
    replace(&path.with_extension("copy"), &bytes)
}

/// Reads what [`save`] wrote. Returns `None` if both files are missing or damaged.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, CopyError> {
    let decode = |bytes: Vec<u8>| {
        let (sum, json) = bytes.strip_prefix(FORMAT)?.split_first_chunk()?;
        serde_json::from_slice(json)
            .ok()
            .filter(|_| crc32c::crc32c(json) == u32::from_le_bytes(*sum))
    };
    if let Some(value) = fs::read(path).ok().and_then(decode) {
        return Ok(Some(value));
    }
    Ok(if_present(fs::read(path.with_extension("copy")))
        .map_err(io_error("read", path))?
        .and_then(decode))
}

const FORMAT: &[u8] = b"strobe mirror 1\n";
/// Small enough not to hold up the cluster's other messages on the same connection.
pub(crate) const PIECE_BYTES: u64 = 1 << 20;
