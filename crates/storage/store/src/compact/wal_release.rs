//! Which WAL files are sealed, and their removal.

use super::retention::WAL_SHARE;
use crate::{StoreConfig, StoreError, StoreWriter};
use std::sync::atomic::Ordering;

pub(super) fn wal_oldest(writer: &StoreWriter) -> u64 {
    writer.journal.closed().first().map_or_else(|| writer.journal.active(), |(number, _)| *number)
}

/// Returns the numbers of the WAL files from before encryption was turned on.
pub(super) fn plain_wal(writer: &StoreWriter) -> impl Iterator<Item = u64> {
    let numbers = writer.journal.closed().iter().map(|(number, _)| *number);
    numbers.take_while(|number| Some(*number) <= writer.maintenance.plain_wal_through)
}

/// Publishes how many such files are left.
pub(crate) fn count_plain_wal(writer: &StoreWriter) {
    writer.shared.plain_wal_files.store(plain_wal(writer).count(), Ordering::Relaxed);
}

/// Returns how many bytes of the WAL a seal would free.
pub(super) fn wal_unsealed(writer: &StoreWriter) -> u64 {
    let sealed = |number: &u64| writer.maintenance.sealed_wal_files.contains(number);
    let closed = writer.journal.closed().iter().filter(|(number, _)| !sealed(number));
    closed.map(|(_, bytes)| bytes).sum::<u64>() + writer.journal.active_bytes()
}

/// Returns how many unsealed bytes make a seal due.
pub(super) fn unsealed_wal_max(config: &StoreConfig) -> u64 {
    let least = config.wal_file_bytes.saturating_mul(2).min(EARLY_SEAL_BYTES_MIN);
    (config.bytes_max / WAL_SHARE).max(least)
}

/// Notes which of the WAL files up to `through` a finished seal has made dispensable.
pub(super) fn note_sealed_wal(writer: &mut StoreWriter, cut_ms: i64, through: u64) {
    // A file with a row at or past the cut has to wait for a later seal.
    for &(number, _) in writer.journal.closed() {
        let last = writer.wal_last_ms.get(&number).copied();
        let sealed = number <= through && last.is_none_or(|last| last < cut_ms);
        if sealed && !writer.maintenance.sealed_wal_files.contains(&number) {
            writer.maintenance.sealed_wal_files.push(number);
        }
    }
}

/// Removes the WAL files whose rows are sealed and whose deduplication windows are saved. Without those
/// windows, a frame that an agent sends again after a restart would be stored twice.
pub(super) fn release_wal(writer: &mut StoreWriter) -> Result<(), StoreError> {
    let kept = writer.maintenance.windows_kept_through;
    let bytes_left_min = writer.journal.bytes().checked_sub(RELEASE_BYTES_MAX);
    while bytes_left_min < Some(writer.journal.bytes())
        && let Some(at) =
            writer.maintenance.sealed_wal_files.iter().position(|number| Some(*number) <= kept)
    {
        let number = writer.maintenance.sealed_wal_files.remove(at);
        crate::wal::backlog::keep(&writer.shared, number);
        crate::wal::losses::list_files(&writer.shared.config().dir, Some(number));
        if let Err(error) = writer.journal.remove(number) {
            // Put back, so that the next call tries again.
            writer.maintenance.sealed_wal_files.push(number);
            return Err(error.into());
        }
        writer.wal_last_ms.remove(&number);
    }

    count_plain_wal(writer);
    let wal_bytes = writer.journal.bytes();
    writer.shared.update_counts(|counts| counts.wal_bytes = wal_bytes);
    Ok(())
}

/// The WAL that is removed at once. Commits wait meanwhile, and the kernel takes some 10 ms to free this much.
const RELEASE_BYTES_MAX: u64 = 64 << 20;
/// Less than this would make segments that are mostly index.
const EARLY_SEAL_BYTES_MIN: u64 = 4 << 20;
