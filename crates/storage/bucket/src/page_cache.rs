//! Pages of evicted segments, in a ring of slots in a file without a name.
//!
//! The reader checks each page against its stub. So a slot that is being overwritten, or could not be written, is just
//! a miss, and no lock is held during I/O.

use crate::content::to_usize;
use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use strobe_journal::cold::PAGE_BYTES;

#[derive(Debug)]
pub(crate) struct PageCache {
    file: File,
    pub(crate) slots: u64,
    index: Mutex<SlotIndex>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct PageKey {
    pub(crate) digest: u128,
    pub(crate) page: u64,
}

#[derive(Debug, Default)]
struct SlotIndex {
    by_key: HashMap<PageKey, u64>,
    by_slot: Vec<PageKey>,
    next: u64,
}

impl PageCache {
    pub(crate) fn create(path: &Path, bytes_max: u64) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        fs::remove_file(path)?;
        Ok(Self { file, slots: (bytes_max / PAGE_BYTES).max(1), index: Mutex::default() })
    }

    pub(crate) fn has(&self, key: PageKey) -> bool {
        self.index().by_key.contains_key(&key)
    }

    pub(crate) fn read(&self, key: PageKey, bytes: u64) -> Option<Vec<u8>> {
        let slot = *self.index().by_key.get(&key)?;
        let mut page = vec![0; to_usize(bytes)];
        self.file.read_exact_at(&mut page, slot * PAGE_BYTES).ok().map(|()| page)
    }

    pub(crate) fn insert(&self, key: PageKey, page: &[u8]) {
        let slot = self.index().assign(key, self.slots);
        drop(self.file.write_all_at(page, slot * PAGE_BYTES));
    }

    fn index(&self) -> MutexGuard<'_, SlotIndex> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SlotIndex {
    fn assign(&mut self, key: PageKey, slots: u64) -> u64 {
        if let Some(slot) = self.by_key.get(&key) {
            return *slot;
        }
        let slot = self.next;
        self.next = (slot + 1) % slots;
        match self.by_slot.get_mut(to_usize(slot)) {
            Some(old) => drop(self.by_key.remove(&std::mem::replace(old, key))),
            None => self.by_slot.push(key),
        }
        self.by_key.insert(key, slot);
        slot
    }
}
