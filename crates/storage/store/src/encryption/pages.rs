//! Files that are written once and read in parts: segments, and the unlinked files of blocks and schemas.
//!
//! Encrypted, a run of bytes is cut into pages of 4 KiB. Each is a message whose context is its offset in
//! the file, so damage costs one page. A segment is one run, and its readers see the offsets of the plain
//! file: footers, and addresses in Redis, stay valid when it is converted. An unlinked file has a run for
//! each item.

use super::directory_keys::DirectoryKeys;
use super::message::{Encryptor, is_missing_key};
use std::fs::{self, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use strobe_journal::cold::{ColdRange, StoredFile};
use strobe_journal::disk::OutputFile;
use strobe_wire::at_rest::{OVERHEAD_BYTES, is_encrypted};

/// A file that may be encrypted, read as if it were plain.
#[derive(Debug)]
pub(crate) struct PagedFile {
    file: StoredFile,
    /// `None` if the file is plain.
    keys: Option<Arc<DirectoryKeys>>,
    /// `None` for an unlinked file.
    whole: Option<ByteRun>,
}

/// Where some bytes begin, and how many they are before encryption.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ByteRun {
    pub(crate) start: u64,
    pub(crate) bytes: u64,
}

/// Writes a segment, encrypted if its directory has keys. It is complete only after [`Self::finish`].
#[derive(Debug)]
pub(crate) struct PagedWriter {
    out: BufWriter<OutputFile>,
    encryptor: Option<Encryptor>,
    /// The page that is being filled, and its offset in the file.
    page: Vec<u8>,
    page_at: u64,
    unsynced_bytes: usize,
}

impl PagedFile {
    /// Opens a segment. Fails if it is encrypted with a key that is missing.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = StoredFile::open(path)?;
        let stored = file.bytes()?;

        // Two pages are asked, so that one damaged header does not decide about the whole file.
        let (mut keys, mut missing) = (None, None);
        for at in probed_offsets(stored) {
            let mut start = [0; OVERHEAD_BYTES];
            if file.read_exact_at(&mut start, at).is_err() || !is_encrypted(&start) {
                continue;
            }
            match DirectoryKeys::decryptor_of(path).decrypt_in_place(&[], &mut start) {
                // Further in, a plain file's samples could spell the magic.
                Err(why) if is_missing_key(&why) && 0 < at => {}
                Err(why) if is_missing_key(&why) => missing = Some(why),
                _ => keys = DirectoryKeys::of(path),
            }
        }

        let bytes = match (&keys, missing) {
            (Some(_), _) => {
                stored / STORED_PAGE * PAGE + (stored % STORED_PAGE).saturating_sub(OVERHEAD)
            }
            (None, Some(why)) => return Err(why),
            (None, None) => stored,
        };
        Ok(Self { file, keys, whole: Some(ByteRun { start: 0, bytes }) })
    }

    /// Creates a file at `path` and unlinks it, so that it is freed with its last handle, even after a crash.
    pub(crate) fn unlinked(path: &Path) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).create(true).truncate(true).open(path)?;
        fs::remove_file(path)?;
        Ok(Self { file: StoredFile::whole(file), keys: DirectoryKeys::of(path), whole: None })
    }

    /// Returns a segment's length before encryption.
    pub(crate) fn bytes(&self) -> u64 {
        self.whole.map_or(0, |whole| whole.bytes)
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.keys.is_some()
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.file.stub().is_some()
    }

    /// Returns what [`Self::open`] reads.
    pub(crate) fn probed_ranges(&self) -> io::Result<[Range<u64>; 2]> {
        let stored = self.file.bytes()?;
        Ok(probed_offsets(stored).map(|at| at..stored.min(at + OVERHEAD)))
    }

    /// Returns what is read for a range of the plain segment.
    pub(crate) fn stored_range(&self, plain: Range<u64>) -> Range<u64> {
        if self.keys.is_none() {
            return plain.start..plain.end.min(self.bytes());
        }
        plain.start / PAGE * STORED_PAGE
            ..(plain.end.div_ceil(PAGE) * STORED_PAGE).min(encrypted_bytes(self.bytes()))
    }

    /// The same, if the segment is evicted.
    pub(crate) fn cold_range(&self, plain: Range<u64>) -> Option<ColdRange> {
        Some(ColdRange { stub: Arc::clone(self.file.stub()?), range: self.stored_range(plain) })
    }

    /// Writes an item into an unlinked file. Returns the offset of its end.
    pub(crate) fn write_item(&self, bytes: &[u8], at: u64) -> io::Result<u64> {
        let Some(keys) = &self.keys else {
            return self.file.local().write_all_at(bytes, at).map(|()| at + bytes.len() as u64);
        };

        let (mut encryptor, mut stored) = (keys.encryptor()?, Vec::new());
        for page in bytes.chunks(PAGE_BYTES) {
            let page_at = at + stored.len() as u64;
            encryptor.encrypt_into(&page_at.to_le_bytes(), page, &mut stored);
        }
        self.file.local().write_all_at(&stored, at).map(|()| at + stored.len() as u64)
    }

    /// Fills `out` from `offset` within an item: a block of a segment, or what [`Self::write_item`] wrote.
    pub(crate) fn read_item(&self, item: ByteRun, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let at = item.start.saturating_add(offset);
        match (&self.keys, self.whole) {
            (None, _) => self.file.read_exact_at(out, at),
            (Some(keys), Some(whole)) => self.read_pages(keys, whole, at, out),
            (Some(keys), None) => self.read_pages(keys, item, offset, out),
        }
    }

    /// Fills `out` from offset `at` of a segment.
    pub(crate) fn read_exact_at(&self, out: &mut [u8], at: u64) -> io::Result<()> {
        self.read_item(ByteRun { start: 0, bytes: self.bytes() }, at, out)
    }

    /// Reads up to the end of a segment, and returns the count. Damaged pages become zeros, which the
    /// checksums of their chunks then refuse.
    pub(crate) fn salvage_at(&self, out: &mut [u8], at: u64) -> io::Result<usize> {
        let count = out.len().min(to_usize(self.bytes().saturating_sub(at)));
        let is_damage =
            |why: &io::Error| why.kind() == io::ErrorKind::InvalidData || is_missing_key(why);
        match self.read_exact_at(&mut out[..count], at) {
            Err(why) if self.is_encrypted() && is_damage(&why) => {}
            read => return read.map(|()| count),
        }

        let mut done = 0;
        while done < count {
            let from = at + done as u64;
            let piece = &mut out[done..count.min(done + to_usize(PAGE - from % PAGE))];
            match self.read_exact_at(piece, from) {
                Err(why) if is_damage(&why) => piece.fill(0),
                read => read?,
            }
            done += piece.len();
        }
        Ok(count)
    }

    fn read_pages(
        &self,
        keys: &DirectoryKeys,
        run: ByteRun,
        offset: u64,
        mut out: &mut [u8],
    ) -> io::Result<()> {
        let end = offset.saturating_add(out.len() as u64);
        if run.bytes < end {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }

        // One call reads all pages concerned. Only the run's last one can be short.
        let from = offset / PAGE * STORED_PAGE;
        let to = (end.div_ceil(PAGE) * STORED_PAGE).min(encrypted_bytes(run.bytes));
        let mut stored = vec![0; to_usize(to - from)];
        let mut at = run.start + from;
        self.file.read_exact_at(&mut stored, at)?;

        let (mut decryptor, mut skip) = (keys.decryptor(), to_usize(offset % PAGE));
        for page in stored.chunks_mut(PAGE_BYTES + OVERHEAD_BYTES) {
            let plain = decryptor.decrypt_in_place(&at.to_le_bytes(), page)?;
            let plain = &plain[std::mem::take(&mut skip)..];
            out.write_all(&plain[..plain.len().min(out.len())])?;
            at += STORED_PAGE;
        }
        Ok(())
    }
}

impl PagedWriter {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let encryptor = DirectoryKeys::of(path).map(|keys| keys.encryptor()).transpose()?;
        let out = BufWriter::with_capacity(1 << 18, OutputFile::create(path)?);
        Ok(Self { out, encryptor, page: Vec::new(), page_at: 0, unsynced_bytes: 0 })
    }

    pub(crate) fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        // The WAL's commits would queue at the disk behind the one sync of a large file.
        self.unsynced_bytes += bytes.len();
        if UNSYNCED_BYTES_MAX <= self.unsynced_bytes {
            self.unsynced_bytes = 0;
            self.out.get_ref().sync_data()?;
        }

        if self.encryptor.is_none() {
            return self.out.write_all(bytes);
        }

        while let Some((filling, rest)) = bytes.split_at_checked(PAGE_BYTES - self.page.len()) {
            self.page.extend_from_slice(filling);
            self.write_page()?;
            bytes = rest;
        }
        self.page.extend_from_slice(bytes);
        Ok(())
    }

    /// Hands all complete pages to the file system.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    /// Writes what is left, and returns the file to be synced.
    pub(crate) fn finish(mut self) -> io::Result<OutputFile> {
        if !self.page.is_empty() {
            self.write_page()?;
        }
        self.out.into_inner().map_err(io::IntoInnerError::into_error)
    }

    fn write_page(&mut self) -> io::Result<()> {
        let Some(encryptor) = &mut self.encryptor else { return Ok(()) };
        let envelope = encryptor.encrypt_in_place(&self.page_at.to_le_bytes(), &mut self.page);
        for part in [&envelope.header[..], &self.page, envelope.tag.as_ref()] {
            self.out.write_all(part)?;
        }
        self.page.clear();
        self.page_at += STORED_PAGE;
        Ok(())
    }
}

/// Returns the length of a run after encryption.
pub(crate) fn encrypted_bytes(plain_bytes: u64) -> u64 {
    plain_bytes + plain_bytes.div_ceil(PAGE) * OVERHEAD
}

fn probed_offsets(stored_bytes: u64) -> [u64; 2] {
    [0, stored_bytes.saturating_sub(1) / STORED_PAGE * STORED_PAGE]
}

fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

const UNSYNCED_BYTES_MAX: usize = 4 << 20;
/// A query reads column groups of a few kilobytes, and decrypts whole pages. This size costs 1.2 % of space.
const PAGE_BYTES: usize = 4096;
const PAGE: u64 = PAGE_BYTES as u64;
const OVERHEAD: u64 = OVERHEAD_BYTES as u64;
const STORED_PAGE: u64 = PAGE + OVERHEAD;
