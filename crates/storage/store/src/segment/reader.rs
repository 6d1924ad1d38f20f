//! A finished segment. Its file and index are loaded on first use, and can be unloaded again.

use super::format::RESTORED_CUT_MS;
use super::format::{
    CHUNK_HEADER_BYTES, DAMAGE_MAX, FooterEntry, SCHEMA, SegmentFooter, TIMES, read_chunk,
    read_chunk_of_kind, read_footer,
};
use super::sample_times::{SampleTimes, encode_trailer};
use super::schema_catalog::SchemaCatalog;
use super::schema_codec::take_schema;
use super::step_times::GroupStepTimes;
use crate::compact::expired_cuts::SealCut;
use crate::directory::number_in_name;
use crate::encryption::DirectoryKeys;
use crate::encryption::pages::{PagedFile, encrypted_bytes};
use crate::error::io_error;
use crate::{StoreError, TimeRange};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// A segment file that can be read.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) path: PathBuf,
    pub(crate) step_ms: u32,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    /// The size of the file, once it is encrypted if it is to be.
    pub(crate) bytes: u64,
    /// The number in its file name.
    pub(crate) number: u64,
    /// For a rollup, the number of the newest segment that it was made from.
    pub(crate) through: u64,
    /// Whether these are minutes that were made again, of samples that the hours have already.
    pub(crate) is_restored: bool,
    /// For raw samples, which rows of the WAL were sealed with it.
    pub(crate) cut: Option<SealCut>,
    /// The disk that it was sealed on if it was adopted ([`super::handover`]), else 0.
    pub(crate) origin: u64,
    pub(crate) blocks: usize,
    /// How often this number's file has been written anew.
    pub(crate) generation: u64,
    /// Tells its blocks in the cache from those of other generations.
    pub(crate) cache_id: u64,
    /// The revision of the deletions of which it has no samples. Relaxed, as are the next two: only maintenance uses them.
    purged_revision: AtomicU64,
    /// After a failure, no rewrite takes it before this time.
    rewritable_from_ms: AtomicI64,
    /// The time before which the size cap wants its samples taken out.
    trim_before_ms: AtomicI64,
    /// The times that divide its bytes into equal parts, once the size cap has needed them.
    pub(crate) part_ends_ms: OnceLock<Vec<i64>>,
    /// Whether the file is plain in a directory with keys. Relaxed: readers look at the file itself.
    awaits_encryption: AtomicBool,
    /// The file and its index, while they are in use.
    loaded: Mutex<Option<Arc<OpenSegment>>>,
}

/// An open segment.
#[derive(Debug)]
pub(crate) struct OpenSegment {
    pub(crate) file: PagedFile,
    /// One message for each damaged place.
    pub(crate) damage: Vec<String>,
    entries: Vec<FooterEntry>,
}

/// A segment that was just opened, with the footer that it does not keep in memory.
pub(crate) struct SegmentWithFooter {
    pub(crate) segment: Segment,
    pub(crate) footer: SegmentFooter,
}

impl Segment {
    pub(super) fn new(path: PathBuf, bytes: u64, footer: &SegmentFooter) -> Self {
        let first_ms = footer.entries.iter().map(|entry| entry.first_ms).min().unwrap_or(0);
        let last_ms = footer.entries.iter().map(|entry| entry.last_ms).max().unwrap_or(0);
        let step_ms = footer.step_ms;
        let number = number(&path).unwrap_or(0);
        let through = if step_ms == 0 { 0 } else { footer.wal_through };
        let cut = SealCut { cut_ms: footer.cut_ms, wal_through: footer.wal_through };
        let cut = (step_ms == 0).then_some(cut);
        let origin = number_in_name(&path, 2).unwrap_or(0);
        let bytes = if DirectoryKeys::of(&path).is_some() { encrypted_bytes(bytes) } else { bytes };
        let (awaits_encryption, loaded) = (AtomicBool::new(false), Mutex::new(None));
        Self {
            blocks: footer.entries.len(),
            is_restored: step_ms != 0 && footer.cut_ms == RESTORED_CUT_MS,
            generation: generation(&path).unwrap_or(0),
            cache_id: NEXT_CACHE_ID.fetch_add(1, Ordering::Relaxed),
            purged_revision: AtomicU64::new(0),
            rewritable_from_ms: AtomicI64::new(i64::MIN),
            trim_before_ms: AtomicI64::new(i64::MIN),
            part_ends_ms: OnceLock::new(),
            path,
            step_ms,
            first_ms,
            last_ms,
            bytes,
            number,
            through,
            cut,
            origin,
            awaits_encryption,
            loaded,
        }
    }

    /// Returns whether it may have samples that the next level lacks, if that is made of the segments up to `through`.
    pub(crate) fn is_newer_than(&self, through: u64) -> bool {
        through < self.number && !self.is_restored
    }

    /// Reads a file's footer, or rebuilds a damaged one from the chunks.
    pub(crate) fn open(
        path: &Path,
        damage: &mut Vec<String>,
    ) -> Result<SegmentWithFooter, StoreError> {
        let file = PagedFile::open(path).map_err(io_error("open", path))?;
        let bytes = file.bytes();
        let footer = read_footer(&file, path, bytes, damage)?;

        let awaits_encryption = (!file.is_encrypted() && DirectoryKeys::of(path).is_some()).into();
        let segment = Self { awaits_encryption, ..Self::new(path.to_owned(), bytes, &footer) };
        Ok(SegmentWithFooter { segment, footer })
    }

    pub(crate) fn next_generation_path(&self) -> PathBuf {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let (kind, rest) = name.split_once('-').expect("it was listed by the number in its name");
        let kind = kind.trim_end_matches(char::is_numeric);
        self.path.with_file_name(format!("{kind}{}-{rest}", self.generation.wrapping_add(1)))
    }

    pub(crate) fn purged_revision(&self) -> u64 {
        self.purged_revision.load(Ordering::Relaxed)
    }

    pub(crate) fn note_purged(&self, revision: u64) {
        self.purged_revision.store(revision, Ordering::Relaxed);
    }

    pub(crate) fn is_rewritable(&self, now_ms: i64) -> bool {
        self.rewritable_from_ms.load(Ordering::Relaxed) <= now_ms
    }

    pub(crate) fn postpone_rewrite(&self, until_ms: i64) {
        self.rewritable_from_ms.store(until_ms, Ordering::Relaxed);
    }

    pub(crate) fn trim_before_ms(&self) -> i64 {
        self.trim_before_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn request_trim(&self, before_ms: i64) {
        self.trim_before_ms.store(before_ms, Ordering::Relaxed);
    }

    pub(crate) fn awaits_trim(&self) -> bool {
        self.first_ms < self.trim_before_ms()
    }

    pub(crate) fn awaits_encryption(&self) -> bool {
        self.awaits_encryption.load(Ordering::Relaxed)
    }

    /// Call this when an encrypted copy has replaced the file.
    pub(crate) fn note_encrypted(&self) {
        // An open handle would keep the plain file on the disk.
        self.unload();
        self.awaits_encryption.store(false, Ordering::Relaxed);
    }

    /// Adds the schemas of the file that are not known yet.
    pub(crate) fn read_schemas(
        &self,
        footer: &SegmentFooter,
        known: &SchemaCatalog,
        damage: &mut Vec<String>,
    ) -> Result<(), StoreError> {
        // Most segments repeat known schemas, so the file is opened only for a new one.
        let mut file = None;
        for &(id, at) in &footer.schemas {
            if known.has(id) {
                continue;
            }
            let file = match &file {
                Some(file) => file,
                None => {
                    file.insert(PagedFile::open(&self.path).map_err(io_error("open", &self.path))?)
                }
            };

            let chunk = read_chunk(file, at, file.bytes()).filter(|chunk| chunk.kind == SCHEMA);
            match chunk.and_then(|chunk| take_schema(&chunk.payload).ok()) {
                Some(schema) if schema.id().0 == id => known.add_idle(&schema),
                _ => damage.push(format!(
                    "{} at byte {at}: a series list is damaged; its blocks are readable only if another \
                     file has the list",
                    self.path.display()
                )),
            }
        }
        Ok(())
    }

    /// Returns the open file and its index, loading them if necessary.
    pub(crate) fn loaded(&self) -> Result<Arc<OpenSegment>, StoreError> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(loaded) = &*loaded {
            return Ok(Arc::clone(loaded));
        }

        // The lock is held while loading, so that concurrent queries do not each read the index.
        let file = PagedFile::open(&self.path).map_err(io_error("open", &self.path))?;
        let mut damage = Vec::new();
        let footer = read_footer(&file, &self.path, file.bytes(), &mut damage)?;
        damage.truncate(DAMAGE_MAX);
        let new = Arc::new(OpenSegment { file, damage, entries: footer.entries });
        *loaded = Some(Arc::clone(&new));
        Ok(new)
    }

    /// Parses the number in its file name.
    pub(crate) fn number(&self) -> Option<u64> {
        number(&self.path)
    }

    /// Bytes of the index in memory; `None` while the file is closed.
    pub(crate) fn index_bytes(&self) -> Option<usize> {
        let loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        loaded.as_ref().map(|loaded| size_of_val(loaded.entries.as_slice()))
    }

    /// Closes the file and forgets the index until the next use.
    pub(crate) fn unload(&self) {
        *self.loaded.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl OpenSegment {
    /// All blocks, by source, schema, time.
    pub(crate) fn entries(&self) -> &[FooterEntry] {
        &self.entries
    }

    /// Returns the times of the samples that a rollup block counts, if they are stored and intact.
    pub(super) fn sample_times(&self, entry: &FooterEntry) -> Option<SampleTimes> {
        SampleTimes::decode(&self.times_chunk(entry)?).ok()
    }

    /// Reads a whole block, and verifies the checksum of its chunk.
    pub(super) fn verified_block(&self, entry: &FooterEntry) -> Option<Vec<u8>> {
        let at = entry.offset.checked_sub(CHUNK_HEADER_BYTES as u64)?;
        read_chunk(&self.file, at, self.file.bytes()).map(|chunk| chunk.payload)
    }

    /// As [`Self::sample_times`], for one series.
    pub(crate) fn column_times(&self, entry: &FooterEntry, column: usize) -> Option<Vec<i64>> {
        SampleTimes::decode_column(&self.times_chunk(entry)?, column).ok()
    }

    /// As [`Self::sample_times`], by steps, for a group of series.
    pub(crate) fn step_times(
        &self,
        entry: &FooterEntry,
        group: usize,
        step_ms: u32,
    ) -> Option<GroupStepTimes> {
        SampleTimes::decode_steps(&self.times_chunk(entry)?, group, step_ms).ok()
    }

    /// As [`Self::sample_times`], in the form in which they follow the block in Redis.
    pub(crate) fn times_trailer(&self, entry: &FooterEntry) -> Option<Vec<u8>> {
        encode_trailer(&self.times_chunk(entry)?)
    }

    fn times_chunk(&self, entry: &FooterEntry) -> Option<Vec<u8>> {
        let after_block = entry.offset.checked_add(entry.length.into())?;
        read_chunk_of_kind(&self.file, after_block, TIMES).map(|chunk| chunk.payload)
    }

    /// The blocks of a source that overlap a range.
    pub(super) fn blocks_of_source(
        &self,
        source: u128,
        range: TimeRange,
    ) -> impl Iterator<Item = &FooterEntry> {
        let all = self.entries.iter().skip(self.entries.partition_point(|e| e.source < source));
        all.take_while(move |e| e.source == source)
            .filter(move |e| range.overlaps(e.first_ms, e.last_ms))
    }

    /// The blocks of a source and schema that overlap a range.
    pub(crate) fn blocks(
        &self,
        source: u128,
        schema: u64,
        range: TimeRange,
    ) -> impl Iterator<Item = &FooterEntry> {
        let start = self.entries.partition_point(|e| (e.source, e.schema) < (source, schema));
        let all = self.entries.get(start..).unwrap_or(&[]).iter();
        all.take_while(move |e| (e.source, e.schema) == (source, schema))
            .filter(move |e| range.overlaps(e.first_ms, e.last_ms))
    }
}

fn number(path: &Path) -> Option<u64> {
    number_in_name(path, 1)
}

fn generation(path: &Path) -> Option<u64> {
    path.file_name()?
        .to_str()?
        .split('-')
        .next()?
        .trim_start_matches(char::is_alphabetic)
        .parse()
        .ok()
}

static NEXT_CACHE_ID: AtomicU64 = AtomicU64::new(0);
