//! Reads the entries of all journal files in the order in which they were written.
//!
//! Each file has a cursor of its own, so no entry depends on its number being unique; after a crash, journald does use
//! numbers again. The numbers only order the files of a sequence and show what is missing.
//!
//! Call [`JournalReader::rescan`] when files come or go, [`JournalReader::refresh`] when one grows, then
//! [`JournalReader::read_batch`] until it is empty.

use super::config::JournalConfig;
use super::cursor::JournalCursor;
use super::directory::{self, JournalDirectories, ListedJournalFile};
use super::fields::FieldReader;
use super::progress::{FileProgress, JournalProgress, SequenceProgress};
use super::streams::{EntryPlace, JournalStreams};
use crate::logs::counters::LogCounters;
use crate::logs::records::RecordBatch;
use crate::logs::source_status::SourceStatus;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use strobe_wire::shared_sort::SharedSort;

#[derive(Debug)]
pub(super) struct JournalReader {
    pub(super) directories: JournalDirectories,
    pub(super) progress: JournalProgress,
    /// The runtime ranges have changed, and must be stored before the next batch is sent.
    pub(super) has_new_range: bool,
    /// The next listing is the first ever, and its entries are not wanted.
    skips_existing: bool,
    /// The files that have unread entries or may get some.
    files: Vec<JournalCursor>,
    has_unopened_files: bool,
    fields: FieldReader,
    pub(super) streams: JournalStreams,
    buffer: Vec<u8>,
    counters: Arc<LogCounters>,
}

impl JournalReader {
    pub(super) fn new(
        config: &JournalConfig,
        saved: Option<JournalProgress>,
        now_ns: i64,
        counters: Arc<LogCounters>,
    ) -> Self {
        let skips_existing = config.starts_at_end && saved.is_none();
        let not_before_us = if skips_existing { now_ns.max(0).cast_unsigned() / 1000 } else { 0 };
        Self {
            directories: JournalDirectories::new(config.directories.clone()),
            progress: saved
                .unwrap_or_else(|| JournalProgress { not_before_us, ..JournalProgress::default() }),
            has_new_range: false,
            skips_existing,
            files: Vec::new(),
            has_unopened_files: false,
            fields: FieldReader::default(),
            streams: JournalStreams::default(),
            buffer: Vec::new(),
            counters,
        }
    }

    /// Lists the directories, opens the files that have something to read, and refreshes all.
    pub(super) fn rescan(&mut self) {
        self.files
            .iter_mut()
            .for_each(|open| open.entries_before_rescan = open.file.header.entries);
        let reported = std::mem::take(&mut self.directories.problems);
        let mut listing = self.directories.list();
        // A file that is renamed during a listing may be missed by it.
        let ids = |listing: &[ListedJournalFile]| {
            listing.iter().map(|file| file.header.file_id).collect::<HashSet<_>>()
        };
        if !ids(&listing).is_superset(&self.progress.files.keys().copied().collect()) {
            listing = self.directories.list();
        }
        for (path, why) in &self.directories.problems {
            if reported.get(path) != Some(why) {
                log::warn!("cannot read the journal in {}: {why}", path.display());
                self.counters.add_error(format_args!("{}: {why}", path.display()));
            }
        }

        self.register(&listing);
        self.open_unread(&listing);
        self.forget_removed(&listing);
        self.counters.sources.set(listing.len() as u64);
        self.counters.skipped_sources.set(self.directories.problems.len() as u64);
        self.refresh();
    }

    /// Learns of new entries in the open files.
    pub(super) fn refresh(&mut self) {
        // The runtime journal comes last: then the original of every copy that is visible is in a range.
        self.files.shared_sort_by_key(|open| open.listed.is_runtime());
        for open in &mut self.files {
            if !open.listed.header.is_archived
                && let Err(error) = open.file.refresh()
            {
                open.report(&error, &self.counters);
            }
            open.listed.header = open.file.header;
            self.has_new_range |= open.cover_runtime_range(&mut self.progress, &mut self.buffer);
            open.peek(&mut self.progress, &mut self.buffer, &self.counters);
        }
        self.files
            .retain(|open| open.next.is_some() || !(open.is_removed || open.listed.is_final()));
    }

    /// Closes all files until the next rescan, so that those that were removed free their space.
    pub(super) fn close_files(&mut self) {
        self.files.clear();
    }

    /// Reads entries until the batch is full or there are no more.
    ///
    /// `refreshed_ns` is the wall time before the last refresh. Newer entries may be held back for their next lines.
    pub(super) fn read_batch(&mut self, refreshed_ns: i64) -> RecordBatch {
        while !self.streams.is_full() {
            let Some(index) = self.oldest() else {
                if self.has_unopened_files {
                    self.rescan();
                }
                if self.oldest().is_some() {
                    continue;
                }
                break;
            };

            // The missing numbers may be in a file that is new, or has grown since it was refreshed. They were written
            // before this entry, so a rescan that begins after it was seen finds them.
            let open = &self.files[index];
            let missing = open.missing_before_next(&self.progress);
            let is_unconfirmed = open.next_index(&self.progress) >= open.entries_before_rescan
                || (self.has_unopened_files && self.open_archives() < OPEN_ARCHIVES_MAX);
            if missing > 0 && is_unconfirmed {
                self.rescan();
                continue;
            }
            self.read_entry(index, missing);
        }
        self.streams.release_complete(if self.streams.is_full() {
            self.streams.last_ns
        } else {
            refreshed_ns
        });
        self.streams.take_batch()
    }

    pub(super) fn status(&self) -> SourceStatus {
        let files = self.progress.files.values();
        let lag = files.clone().map(|file| file.entries.saturating_sub(file.next_index)).sum();
        let state = match lag {
            _ if self.counters.sources.value() == 0 => "no files",
            0 => "current",
            _ => "behind",
        };
        let position = Some(files.map(|file| file.next_index).sum());
        SourceStatus {
            position,
            lag: Some(lag),
            ..SourceStatus::new("journal", state, &self.counters.board.last_error())
        }
    }

    /// Returns the index of the file whose next entry was written first.
    fn oldest(&self) -> Option<usize> {
        let waiting = || {
            self.files
                .iter()
                .enumerate()
                .filter_map(|(index, open)| Some((index, open, open.next.as_ref()?)))
        };
        let (_, earliest, _) = waiting().min_by_key(|(.., next)| next.realtime_us)?;
        let of_sequence = waiting().filter(|(_, open, _)| {
            open.file.header.sequence_id == earliest.file.header.sequence_id
        });
        of_sequence.min_by_key(|(.., next)| next.number).map(|(index, ..)| index)
    }

    fn read_entry(&mut self, index: usize, missing: u64) {
        let open = &mut self.files[index];
        let Some(entry) = open.next.take() else { return };
        let header = open.file.header;
        let progress = &mut self.progress;

        let sequence = progress.sequences.entry(header.sequence_id).or_default();
        let excused = sequence.excused.min(missing);
        *sequence = SequenceProgress {
            last_number: sequence.last_number.max(entry.number),
            excused: sequence.excused - excused,
            was_in_runtime: open.listed.is_runtime(),
        };
        progress.unreported = progress.unreported.saturating_add(missing - excused);

        let cursor = progress.files.entry(header.file_id).or_default();
        let mut place = EntryPlace {
            file_id: header.file_id,
            origin: header.file_id,
            origin_ns: nanoseconds(header.first_realtime_us),
            position: cursor.next_index,
            time_ns: nanoseconds(entry.realtime_us),
        };
        cursor.next_index += 1;

        // Only copies are judged by their time, since a clock that was set back must not hide new entries.
        let is_wanted = entry.realtime_us >= progress.not_before_us
            || !open.listed.system.is_some_and(|journal| {
                !journal.is_runtime
                    && progress.runtime_ranges.contains(journal.boot(&entry), entry.monotonic_us)
            });
        if let Some(journal) = open.listed.system
            && progress.runtime_ranges.contains(journal.boot(&entry), entry.monotonic_us)
            && let Some(position) = progress.ties.next_position(journal, &entry)
        {
            place =
                EntryPlace { origin: journal.boot(&entry).into(), origin_ns: 0, position, ..place };
        }

        if is_wanted {
            if let Err(error) = self.fields.read(&open.file, &entry) {
                open.report(&error, &self.counters);
            }
            let lost = std::mem::take(&mut progress.unreported);
            self.counters.lost_records.add(lost);
            self.counters.lost_records.add(self.fields.content.is_lost.into());
            self.streams.push(&place, &self.fields.content, lost);
        }
        open.peek(progress, &mut self.buffer, &self.counters);
    }

    /// Notes the files and sequences that are new.
    fn register(&mut self, listing: &[ListedJournalFile]) {
        let mut new_sequences = BTreeMap::new();
        // The first start often lacks the permission to read the journal.
        let is_first_access = self.progress.files.is_empty();
        for file in listing {
            let header = &file.header;
            let is_skipped = self.skips_existing
                || is_first_access && header.first_realtime_us < self.progress.not_before_us;
            self.progress.files.entry(header.file_id).or_insert_with(|| FileProgress {
                next_index: if is_skipped { header.entries } else { 0 },
                entries: header.entries,
                sequence_id: header.sequence_id,
                is_runtime: file.is_runtime(),
            });
            if !self.progress.sequences.contains_key(&header.sequence_id) {
                let sequence: &mut SequenceProgress =
                    new_sequences.entry(header.sequence_id).or_default();
                sequence.last_number = sequence.last_number.max(header.last_number);
            }
        }
        self.progress.sequences.append(&mut new_sequences);
        self.skips_existing = false;
    }

    fn open_unread(&mut self, listing: &[ListedJournalFile]) {
        self.files.retain(|open| open.next.is_some() || !open.listed.is_final());
        self.files.iter_mut().for_each(|open| open.is_removed = true);
        self.has_unopened_files = false;

        for listed in listing {
            let id = listed.header.file_id;
            if let Some(open) = self.files.iter_mut().find(|open| open.file.header.file_id == id) {
                open.listed.path.clone_from(&listed.path);
                open.is_removed = false;
            } else if listed.is_final()
                && self
                    .progress
                    .files
                    .get(&id)
                    .is_some_and(|file| file.next_index >= listed.header.entries)
            {
                // All of it has been read.
            } else if listed.is_final() && self.open_archives() >= OPEN_ARCHIVES_MAX {
                self.has_unopened_files = true;
            } else if let Ok(file) = directory::open(&listed.path)
                && file.header.file_id == id
            {
                let listed = listed.clone();
                self.files.push(JournalCursor::new(listed, file));
            }
        }
    }

    /// Counts the open files that will get no more entries, and have unread ones.
    fn open_archives(&self) -> usize {
        let has_unread =
            |open: &JournalCursor| open.next_index(&self.progress) < open.file.header.entries;
        self.files.iter().filter(|open| open.listed.is_final() && has_unread(open)).count()
    }

    fn forget_removed(&mut self, listing: &[ListedJournalFile]) {
        // A file that is unreadable for now must not be taken for removed, or it would be read again.
        let is_incomplete = listing.is_empty() || !self.directories.problems.is_empty();
        if is_incomplete && self.progress.files.len() < listing.len() + UNLISTED_FILES_MAX {
            return;
        }
        let present = || listing.iter().chain(self.files.iter().map(|open| &open.listed));
        let ids: HashSet<_> = present().map(|file| file.header.file_id).collect();
        let sequences: HashSet<_> = present().map(|file| file.header.sequence_id).collect();
        let has_persistent = present().any(|file| file.system.is_some() && !file.is_runtime());

        let progress = &mut self.progress;
        progress.files.retain(|id, file| {
            // If the sequence goes on, its numbers will show the loss. A runtime file may have been flushed.
            let is_accounted_for =
                sequences.contains(&file.sequence_id) || (file.is_runtime && has_persistent);
            if !ids.contains(id) && !is_accounted_for {
                progress.unreported = progress
                    .unreported
                    .saturating_add(file.entries.saturating_sub(file.next_index));
            }
            ids.contains(id)
        });
        progress.sequences.retain(|id, _| sequences.contains(id));
    }
}

fn nanoseconds(time_us: u64) -> i64 {
    i64::try_from(time_us).unwrap_or(i64::MAX).saturating_mul(1000)
}

/// Beyond this, archived files wait for their turn. journald keeps 100 by default.
const OPEN_ARCHIVES_MAX: usize = 256;
const UNLISTED_FILES_MAX: usize = 256;
