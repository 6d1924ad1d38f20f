//! Reads a segment's index and blocks.

use super::index::{BlockLocation, SegmentIndex, SegmentSummary};
use super::place_context;
use crate::block::needles::{HEADER_BYTES, NeedleFilter};
use crate::block::search_keys::FilterKind;
use crate::cipher::Cipher;
use crate::directory::{SEGMENT_EXTENSION, StoreDirectory, remove_if_present};
use crate::error::{LogStoreError, damaged, io_error};
use crc_fast::CrcAlgorithm;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use strobe_journal::cold::{SegmentOutline, StoredFile};

/// A segment. Clones share the file.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) summary: SegmentSummary,
    pub(crate) file: Arc<SegmentFile>,
}

/// A segment's file, which stays readable after its removal for as long as a snapshot has it.
#[derive(Debug)]
pub(crate) struct SegmentFile {
    pub(crate) path: PathBuf,
    number: u64,
    cipher: Cipher,
    /// Opened just before the file is removed.
    retained: OnceLock<Arc<StoredFile>>,
    /// Relaxed, as is the next: they publish no other memory.
    is_damaged: AtomicBool,
    is_index_damaged: AtomicBool,
}

/// Says which part of a segment stays on the disk when it is evicted: its index and its filters of words. Returns `None`
/// if the index is damaged.
#[must_use]
pub fn segment_outline(path: &Path) -> Option<SegmentOutline> {
    let number = u64::from_str_radix(path.file_stem()?.to_str()?, 16).ok()?;
    let file = SegmentFile::new(&StoreDirectory::new(path.parent()?.parent()?), number);
    let SegmentIndex { summary, filter_pages, .. } = file.read_index().ok()?;

    let mut length = [0; 4];
    let length_offset = summary.file_bytes.checked_sub(4)?;
    file.open().ok()?.read_exact_at(&mut length, length_offset).ok()?;
    let index = length_offset.checked_sub(u32::from_le_bytes(length).into())?..summary.file_bytes;

    let words = filter_pages.iter().filter(|page| page.kind == FilterKind::Words);
    let words =
        words.map(|page| page.location.offset..page.location.offset + page.location.stored_bytes);
    Some(SegmentOutline {
        resident: words.chain([index]).collect(),
        last_ms: summary.times.max_ns / 1_000_000,
    })
}

impl Segment {
    pub(crate) fn new(dir: &StoreDirectory, summary: SegmentSummary) -> Self {
        Self { file: Arc::new(SegmentFile::new(dir, summary.number)), summary }
    }

    /// Reads only the filter in front of a block. After `None`, [`Self::read_block`] finds any error, and decrypts.
    pub(crate) fn read_filter<'a>(
        &self,
        location: BlockLocation,
        buffer: &'a mut Vec<u8>,
    ) -> Option<&'a [u8]> {
        if self.summary.is_encrypted {
            return None;
        }
        let file = self.file.open().ok()?;
        let mut header = [0; HEADER_BYTES];
        file.read_exact_at(&mut header, location.offset).ok()?;
        buffer.resize(
            NeedleFilter::end(&header).filter(|end| (*end as u64) < location.stored_bytes)?,
            0,
        );
        file.read_exact_at(buffer, location.offset).ok().map(|()| buffer.as_slice())
    }

    /// Reads a block into `buffer`, checks it and decrypts it.
    pub(crate) fn read_block<'a>(
        &self,
        location: BlockLocation,
        buffer: &'a mut Vec<u8>,
    ) -> Result<&'a [u8], LogStoreError> {
        let path = &self.file.path;
        if location.stored_bytes == 0 {
            return Err(damaged(path, "a block was lost before this file was written"));
        }

        // It never shrinks, so that a larger block after a smaller one is not filled with zeros first.
        let bytes = usize::try_from(location.stored_bytes).unwrap_or_default();
        buffer.resize(buffer.len().max(bytes), 0);
        let buffer = buffer.split_at_mut(bytes).0;
        let file = self.file.open()?;
        file.read_exact_at(buffer, location.offset).map_err(io_error("read", path))?;
        if crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, buffer) != u64::from(location.crc) {
            let why = format!("checksum mismatch in the block at byte {}", location.offset);
            return Err(damaged(path, why));
        }

        if !self.summary.is_encrypted {
            return Ok(buffer);
        }
        let context = place_context(self.file.number, location.offset);
        let mut decryptor = self.file.cipher.decryptor();
        decryptor.decrypt_in_place(&context, buffer).map_err(io_error("decrypt", path))
    }
}

impl SegmentFile {
    pub(crate) fn new(dir: &StoreDirectory, number: u64) -> Self {
        Self {
            path: dir.segment_file(number, SEGMENT_EXTENSION),
            number,
            cipher: dir.cipher.clone(),
            retained: OnceLock::new(),
            is_damaged: AtomicBool::new(false),
            is_index_damaged: AtomicBool::new(false),
        }
    }

    pub(crate) fn read_index(&self) -> Result<SegmentIndex, LogStoreError> {
        let index = self.open().and_then(|file| {
            let index = self.decode_index(&file).map_err(io_error("read", &self.path))?;
            index.ok_or_else(|| damaged(&self.path, "malformed index"))
        });
        let is_damaged = matches!(index, Err(LogStoreError::Damaged { .. }));
        self.is_index_damaged.store(is_damaged, Ordering::Relaxed);
        index.inspect_err(|error| self.note_error(error))
    }

    pub(crate) fn open(&self) -> Result<Arc<StoredFile>, LogStoreError> {
        // The handle is looked for last, because the file may be removed during this call.
        StoredFile::open(&self.path).map(Arc::new).or_else(|error| match self.retained.get() {
            Some(file) => Ok(Arc::clone(file)),
            None if error.kind() == ErrorKind::NotFound => {
                Err(damaged(&self.path, "the file is missing"))
            }
            None => Err(io_error("open", &self.path)(error)),
        })
    }

    pub(crate) fn remove(&self) -> Result<(), LogStoreError> {
        if let Ok(file) = self.open() {
            self.retained.get_or_init(|| file);
        }
        remove_if_present(&self.path)
    }

    /// Logs the first damage that is found in the file.
    pub(crate) fn note_error(&self, error: &LogStoreError) {
        let is_damage = matches!(error, LogStoreError::Damaged { .. });
        if is_damage && !self.is_damaged.swap(true, Ordering::Relaxed) {
            log::error!("{error}");
        }
    }

    /// Returns the error for pages of the index that cannot be decoded.
    pub(crate) fn note_malformed_index(&self) -> LogStoreError {
        let error = damaged(&self.path, "malformed index");
        self.is_index_damaged.store(true, Ordering::Relaxed);
        self.note_error(&error);
        error
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    pub(crate) fn is_index_damaged(&self) -> bool {
        self.is_index_damaged.load(Ordering::Relaxed)
    }

    fn decode_index(&self, file: &StoredFile) -> io::Result<Option<SegmentIndex>> {
        let file_bytes = file.bytes()?;
        let mut length = [0; 4];
        let Some(length_offset) = file_bytes.checked_sub(4) else { return Ok(None) };
        file.read_exact_at(&mut length, length_offset)?;

        let length = u32::from_le_bytes(length);
        let Some(offset) = length_offset.checked_sub(length.into()) else { return Ok(None) };
        let mut packed = vec![0; length as usize];
        file.read_exact_at(&mut packed, offset)?;

        let unpacked = self.cipher.unpack(&place_context(self.number, offset), &mut packed)?;
        let mut index = SegmentIndex::decode(&unpacked.bytes, offset);
        index.iter_mut().for_each(|index| index.summary.file_bytes = file_bytes);
        Ok(index.filter(|index| index.summary.number == self.number))
    }
}
