//! How much of each WAL file was committed. Without it, a lost file or a damaged last record looks like a commit
//! that never happened.
//!
//! ```text
//! wal-extents: CRC32C of the list | length of the list | for each file: number, bytes, oldest and newest timestamp
//! ```
//!
//! The file is overwritten after each commit, and never synced. So it may be behind after a power failure, but is
//! never ahead. One that is missing or torn says nothing.

#![deny(clippy::indexing_slicing)]

use crate::chunk::TimeBounds;
use crate::directory::StoreDirectory;
use crate::error::{LogStoreError, damaged};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use strobe_journal::JournalPosition;
use strobe_wire::logs::varint;

/// The extents of the WAL files that are not sealed yet.
#[derive(Debug, Default)]
pub(crate) struct WalExtents {
    by_number: BTreeMap<u64, WalExtent>,
    /// Whether they were read from an intact file.
    is_known: bool,
    file: Option<File>,
}

#[derive(Clone, Copy, Debug)]
struct WalExtent {
    bytes: u64,
    times: TimeBounds,
}

impl WalExtents {
    /// Reads the extents of the files after `sealed_through`.
    pub(crate) fn load(dir: &StoreDirectory, sealed_through: u64) -> Self {
        let saved = fs::read(dir.root.join(EXTENTS_FILE)).ok().and_then(|bytes| decode(&bytes));
        let is_known = saved.is_some();
        let mut by_number = saved.unwrap_or_default();
        by_number.retain(|&number, _| number > sealed_through);
        Self { by_number, is_known, file: None }
    }

    /// Records that a new store has committed nothing, so that a crash in its first commit is not taken for damage.
    pub(crate) fn begin(&mut self, dir: &StoreDirectory) {
        self.save(dir);
        // A failure can only make such a crash look like damage.
        self.file.iter().for_each(|file| drop(file.sync_data()));
    }

    /// Returns how many bytes of a file were committed, or `None` if the extents do not tell.
    pub(crate) fn committed_bytes(&self, number: u64) -> Option<u64> {
        let is_newest = self.is_known && self.numbers().all(|listed| listed < number);
        self.by_number.get(&number).map(|extent| extent.bytes).or_else(|| is_newest.then_some(0))
    }

    /// Returns the files' numbers, in ascending order.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = u64> {
        self.by_number.keys().copied()
    }

    /// Returns the timestamps of the entries that were committed to a file.
    pub(crate) fn times(&self, number: u64) -> Option<TimeBounds> {
        Some(self.by_number.get(&number)?.times)
    }

    /// Fails if more was committed to a file than its `valid_bytes`.
    pub(crate) fn check(
        &self,
        dir: &StoreDirectory,
        number: u64,
        valid_bytes: u64,
    ) -> Result<(), LogStoreError> {
        let committed = self.by_number.get(&number).map_or(0, |extent| extent.bytes);
        let path = dir.wal_file(number);
        match committed.saturating_sub(valid_bytes) {
            0 => Ok(()),
            _ if !path.exists() => Err(damaged(&path, "the file is missing")),
            lost => Err(damaged(
                &path,
                format!("{lost} of its {committed} committed bytes are unreadable"),
            )),
        }
    }

    /// Records a commit that is durable.
    pub(crate) fn extend(&mut self, dir: &StoreDirectory, end: JournalPosition, times: TimeBounds) {
        let times = self.times(end.file).map_or(times, |earlier| earlier.union(times));
        self.by_number.insert(end.file, WalExtent { bytes: end.offset, times });
        self.save(dir);
    }

    /// Forgets the files that are about to be removed.
    pub(crate) fn remove_through(&mut self, dir: &StoreDirectory, through: u64) {
        if self.numbers().any(|number| number <= through) {
            self.by_number.retain(|&number, _| number > through);
            self.save(dir);
        }
    }

    fn save(&mut self, dir: &StoreDirectory) {
        // The entries are safe without this file, so a failure must not fail their commit.
        if let Err(why) = self.write(dir) {
            log::debug!("cannot write {}: {why}", dir.root.join(EXTENTS_FILE).display());
        }
    }

    fn write(&mut self, dir: &StoreDirectory) -> io::Result<()> {
        let mut list = Vec::new();
        for (&number, extent) in &self.by_number {
            varint::put(&mut list, number);
            varint::put(&mut list, extent.bytes);
            extent.times.encode(0, &mut list);
        }
        let mut bytes = crc32c::crc32c(&list).to_le_bytes().to_vec();
        varint::put_bytes(&mut bytes, &list);

        let open = || {
            File::options()
                .write(true)
                .create(true)
                .truncate(false)
                .open(dir.root.join(EXTENTS_FILE))
        };
        let file = self.file.take().map_or_else(open, Ok)?;
        self.file.insert(file).write_all_at(&bytes, 0)
    }
}

fn decode(bytes: &[u8]) -> Option<BTreeMap<u64, WalExtent>> {
    let (crc, mut rest) = bytes.split_first_chunk()?;
    let is_intact = |list: &&[u8]| crc32c::crc32c(list) == u32::from_le_bytes(*crc);
    let input = &mut varint::take_bytes(&mut rest).filter(is_intact)?;

    let mut extents = BTreeMap::new();
    while !input.is_empty() {
        let number = varint::take(input)?;
        extents.insert(
            number,
            WalExtent { bytes: varint::take(input)?, times: TimeBounds::take(input, 0)? },
        );
    }
    Some(extents)
}

pub(crate) const EXTENTS_FILE: &str = "wal-extents";
