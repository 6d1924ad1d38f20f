//! An open journal file and its next entry. Damaged entries are skipped and counted.

use super::directory::ListedJournalFile;
use super::file::{JournalEntry, JournalFile, JournalFileError};
use super::progress::JournalProgress;
use crate::logs::counters::LogCounters;

#[derive(Debug)]
pub(super) struct JournalCursor {
    pub(super) listed: ListedJournalFile,
    pub(super) file: JournalFile,
    pub(super) next: Option<JournalEntry>,
    /// How many entries it was known to have when the last rescan began.
    pub(super) entries_before_rescan: u64,
    pub(super) is_removed: bool,
    /// How many of its entries are in a runtime range.
    covered_entries: u64,
    is_reported: bool,
}

impl JournalCursor {
    pub(super) fn new(listed: ListedJournalFile, file: JournalFile) -> Self {
        Self {
            listed,
            file,
            next: None,
            entries_before_rescan: 0,
            is_removed: false,
            covered_entries: 0,
            is_reported: false,
        }
    }

    /// Reads the head of the next entry that is not damaged, if there is one.
    pub(super) fn peek(
        &mut self,
        progress: &mut JournalProgress,
        buffer: &mut Vec<u8>,
        counters: &LogCounters,
    ) {
        let header = self.file.header;
        let cursor = progress.files.entry(header.file_id).or_default();
        cursor.entries = header.entries;
        cursor.sequence_id = header.sequence_id;

        while self.next.is_none() && cursor.next_index < header.entries {
            let error = match self.file.entry(cursor.next_index, buffer) {
                Ok(entry) => return self.next = Some(entry),
                Err(error) => error,
            };
            // The format promises no order of writes, so the newest entry may yet become whole.
            let left = header.entries - cursor.next_index;
            if left == 1 && !self.listed.is_final() && !self.is_removed {
                return;
            }

            let damaged = if matches!(error, JournalFileError::Chain) { left } else { 1 };
            cursor.next_index += damaged;
            progress.unreported = progress.unreported.saturating_add(damaged);
            let sequence = progress.sequences.entry(header.sequence_id).or_default();
            sequence.excused = sequence.excused.saturating_add(damaged);
            self.report(&error, counters);
        }
    }

    /// Returns how many numbers of the sequence lie between the last entry that was read and this file's next.
    pub(super) fn missing_before_next(&self, progress: &JournalProgress) -> u64 {
        let header = &self.file.header;
        let (Some(next), Some(sequence)) =
            (&self.next, progress.sequences.get(&header.sequence_id))
        else {
            return 0;
        };
        // From systemd 254 on, the copies of the runtime journal continue its sequence.
        if sequence.was_in_runtime && !self.listed.is_runtime() {
            return 0;
        }
        let missing = next.number.saturating_sub(sequence.last_number).saturating_sub(1);
        // An entry that did not fit into the previous file may have used up a number there.
        if missing == 1 && self.next_index(progress) == 0 { 0 } else { missing }
    }

    pub(super) fn next_index(&self, progress: &JournalProgress) -> u64 {
        progress.files.get(&self.file.header.file_id).map_or(0, |file| file.next_index)
    }

    /// Makes sure that a runtime file's entries are in a range. Returns whether the ranges changed.
    pub(super) fn cover_runtime_range(
        &mut self,
        progress: &mut JournalProgress,
        buffer: &mut Vec<u8>,
    ) -> bool {
        let Some(journal) = self.listed.system.filter(|journal| journal.is_runtime) else {
            return false;
        };
        let entries = self.file.header.entries;
        if entries == self.covered_entries {
            return false;
        }
        let mut edge = |indexes: &mut dyn Iterator<Item = u64>| {
            indexes.take(DAMAGED_EDGE_MAX).find_map(|index| self.file.entry(index, buffer).ok())
        };
        let (Some(first), Some(last)) = (edge(&mut (0..entries)), edge(&mut (0..entries).rev()))
        else {
            return false;
        };
        self.covered_entries = entries;
        first.monotonic_us <= last.monotonic_us
            && progress
                .runtime_ranges
                .cover(journal.boot(&first), first.monotonic_us..=last.monotonic_us)
    }

    pub(super) fn report(&mut self, error: &JournalFileError, counters: &LogCounters) {
        counters.add_error(format_args!("{}: {error}", self.listed.path.display()));
        if !std::mem::replace(&mut self.is_reported, true) {
            let advice = match error {
                JournalFileError::Xz => "set Compress=no in journald.conf",
                _ => "see `journalctl --verify`",
            };
            log::warn!("cannot read all of {}: {error}; {advice}", self.listed.path.display());
        }
    }
}

const DAMAGED_EDGE_MAX: usize = 8;
