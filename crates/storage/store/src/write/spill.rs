//! Keeps young blocks out of memory, in an unlinked file, until they are sealed.
//!
//! The WAL has the same rows, so the file is never synced. Each seal starts a new file, and the old one's
//! space is freed when its last block is dropped. Blocks stay in memory if the disk is short of room or a
//! write fails. So do the first few megabytes of remote-write, which spares a small machine's flash a third of its writes.

use crate::DecodeError;
use crate::block::BlockData;
use crate::encryption::pages::{ByteRun, PagedFile};
use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Where young blocks go.
#[derive(Debug)]
pub(crate) struct SpillFile {
    path: PathBuf,
    /// The file being filled, and its length.
    open: Mutex<Option<(Arc<PagedFile>, u64)>>,
    /// Whether there is room. Relaxed: it guards nothing but itself.
    has_room: AtomicBool,
    /// What [`Self::keep_or_put`] has kept since the last seal began, and may keep. Relaxed: they are only counts.
    kept_bytes: AtomicUsize,
    kept_bytes_max: AtomicUsize,
}

/// The bytes of a block.
#[derive(Clone, Debug)]
pub(crate) enum BlockBytes {
    /// In memory.
    Memory(Arc<Vec<u8>>),
    /// A file, an offset and a length.
    Spilled(Arc<PagedFile>, u64, u32),
}

impl SpillFile {
    /// Files are created at `path` when needed, and unlinked at once.
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            open: Mutex::default(),
            has_room: AtomicBool::new(false),
            kept_bytes: AtomicUsize::new(0),
            kept_bytes_max: AtomicUsize::new(0),
        }
    }

    /// Allows spilling only well above the floor, since acknowledged data comes first. Returns whether it
    /// does.
    pub(crate) fn note_free_space(&self, free_bytes: u64, floor_bytes: u64) -> bool {
        let has_room = floor_bytes.saturating_add(ROOM_BYTES) < free_bytes;
        self.has_room.store(has_room, Ordering::Relaxed);
        has_room
    }

    pub(crate) fn allow_memory_for(&self, series_count: usize) {
        let bytes = series_count.saturating_mul(KEPT_BYTES_PER_SERIES).min(KEPT_BYTES_MAX);
        self.kept_bytes_max.store(bytes, Ordering::Relaxed);
    }

    /// Like [`Self::put`], but only once the allowed memory is used up.
    pub(crate) fn keep_or_put(&self, bytes: Arc<Vec<u8>>) -> BlockBytes {
        let bytes_max = self.kept_bytes_max.load(Ordering::Relaxed);
        let add = |kept: usize| Some(kept + bytes.len()).filter(|sum| *sum <= bytes_max);
        match self.kept_bytes.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add) {
            Ok(_) => BlockBytes::Memory(bytes),
            Err(_) => self.put(bytes),
        }
    }

    /// Moves a block to the file if possible, and returns where it is.
    pub(crate) fn put(&self, bytes: Arc<Vec<u8>>) -> BlockBytes {
        if !self.has_room.load(Ordering::Relaxed) {
            return BlockBytes::Memory(bytes);
        }

        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.is_none() {
            *open = PagedFile::unlinked(&self.path).ok().map(|file| (Arc::new(file), 0));
        }

        // The length advances only on success, so the next block overwrites a partial write.
        if let Some((file, length)) = &mut *open
            && let Ok(count) = u32::try_from(bytes.len())
            && let Ok(end) = file.write_item(&bytes, *length)
        {
            let at = std::mem::replace(length, end);
            return BlockBytes::Spilled(Arc::clone(file), at, count);
        }
        BlockBytes::Memory(bytes)
    }

    /// Makes later blocks go to a new file.
    pub(crate) fn rotate(&self) {
        *self.open.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.kept_bytes.store(0, Ordering::Relaxed);
    }
}

impl BlockBytes {
    pub(crate) fn data(&self) -> BlockData<'_> {
        match self {
            Self::Memory(bytes) => BlockData::Memory(bytes),
            Self::Spilled(file, at, count) => BlockData::File(file, *at, *count),
        }
    }

    /// Returns the whole block, reading it if it was spilled.
    pub(crate) fn bytes(&self) -> Result<Cow<'_, [u8]>, DecodeError> {
        match self.data() {
            BlockData::Memory(bytes) => Ok(Cow::Borrowed(bytes)),
            BlockData::File(file, at, count) => {
                let mut bytes = vec![0; count as usize];
                let block = ByteRun { start: at, bytes: u64::from(count) };
                file.read_item(block, 0, &mut bytes)?;
                Ok(Cow::Owned(bytes))
            }
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        match self {
            Self::Memory(bytes) => bytes.len(),
            Self::Spilled(..) => 0,
        }
    }
}

/// The free space needed above the floor: about what a thousand hosts spill between two seals.
const ROOM_BYTES: u64 = 128 << 20;
/// Ten minutes of a usual series that is scraped every 15 s. It is about a tenth of the memory that a series takes.
const KEPT_BYTES_PER_SERIES: usize = 110;
const KEPT_BYTES_MAX: usize = 12 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn read(body: &BlockBytes) -> Vec<u8> {
        body.bytes().unwrap().into_owned()
    }

    #[test]
    fn memory_is_used_up_to_its_allowance_between_two_seals() {
        let dir = strobe_test_support::TestDir::new("spill-allowance");
        let spill = SpillFile::new(dir.join("young"));
        spill.note_free_space(u64::MAX, 0);
        spill.allow_memory_for(2);
        for _ in 0..2 {
            let blocks = [1, 2, 3].map(|byte| spill.keep_or_put(Arc::new(vec![byte; 100])));
            assert_eq!(blocks.each_ref().map(BlockBytes::memory_bytes), [100, 100, 0]);
            assert_eq!(blocks.map(|block| read(&block)[0]), [1, 2, 3]);
            spill.rotate();
        }
    }

    #[test]
    fn blocks_are_read_back_after_a_turn_and_no_file_is_seen() {
        let dir = std::env::temp_dir().join(format!("strobe-spill-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let spill = SpillFile::new(dir.join("young"));
        assert_eq!(spill.put(Arc::new(b"zero".to_vec())).memory_bytes(), 4, "no room is known of");
        spill.note_free_space(ROOM_BYTES + 8, 7);
        let first = spill.put(Arc::new(b"one".to_vec()));
        let second = spill.put(Arc::new(b"two".to_vec()));
        spill.rotate();
        let third = spill.put(Arc::new(b"three".to_vec()));
        assert_eq!([&first, &second, &third].map(read), [&b"one"[..], b"two", b"three"]);
        assert_eq!(first.memory_bytes() + second.memory_bytes() + third.memory_bytes(), 0);
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);
        spill.note_free_space(ROOM_BYTES + 7, 7);
        assert_eq!(spill.put(Arc::new(b"four".to_vec())).memory_bytes(), 4, "too little room");
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn what_the_disk_does_not_take_stays_in_memory() {
        let spill = SpillFile::new(PathBuf::from("/nonexistent/young"));
        spill.note_free_space(u64::MAX, 0);
        let body = spill.put(Arc::new(b"one".to_vec()));
        assert_eq!((read(&body), body.memory_bytes()), (b"one".to_vec(), 3));
    }
}
