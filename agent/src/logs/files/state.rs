//! The state that the steps of following files share, and the operations on one generation that they all use.

use super::content::LogContent;
use super::file_system::{FileStat, FileSystem, is_absent};
use super::fingerprint::{ContentMatch, Fingerprint};
use super::generation::{FileLoss, FilePresence, GenerationKey, GenerationRole, UNKNOWN_END};
use super::handles::HandleCache;
use super::names::Compression;
use super::problems::{ProblemKind, ProblemList};
use super::read_queue::ReadQueue;

use super::selection::{FileSelection, GlobIndex, GlobList};
use super::table::GenerationTable;
use crate::logs::counters::LogCounters;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct TailState {
    pub(super) now: TailClock,
    pub(super) fs: FileSystem,
    pub(super) globs: GlobList,
    pub(super) glob_ages: BTreeMap<GlobIndex, GlobAge>,
    pub(super) selection: FileSelection,
    pub(super) table: GenerationTable,
    pub(super) handles: HandleCache,
    pub(super) queue: ReadQueue,
    pub(super) problems: ProblemList,
    /// The families whose files have to be matched with their generations, and from when on.
    pub(super) unsettled: BTreeMap<Arc<Path>, u64>,
    /// Generations that get no events: their directory has no watch, or they have left it.
    pub(super) polled: BTreeSet<GenerationKey>,
    /// The family of another hard link to a generation.
    pub(super) other_links: BTreeMap<GenerationKey, Arc<Path>>,
    pub(super) offers: BTreeMap<Arc<Path>, FileOffer>,
    /// The newest first.
    pub(super) recently_missing: VecDeque<GenerationKey>,
    /// When the previous process last saved its positions; 0 at the first start.
    pub(super) stopped_ns: i64,
    pub(super) started_ns: i64,
    pub(super) counters: Arc<LogCounters>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TailClock {
    pub(super) wall_ns: i64,
    pub(super) monotonic_ms: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct GlobAge {
    /// When the glob was first configured.
    pub(super) since_ns: i64,
    /// It has not been scanned yet, so all its files are older than it.
    pub(super) is_new: bool,
}

/// A file that waits for another family to have a look at it.
#[derive(Debug)]
pub(super) struct FileOffer {
    pub(super) stat: FileStat,
    /// `None` once it is declined.
    pub(super) to: Option<Arc<Path>>,
    pub(super) from: Arc<Path>,
    pub(super) made_ms: u64,
}

impl TailState {
    /// Has a family matched at the next check.
    pub(super) fn unsettle(&mut self, family: &Arc<Path>) {
        self.unsettled.insert(Arc::clone(family), 0);
    }

    /// Has a family matched after a delay at the latest.
    pub(super) fn unsettle_after(&mut self, family: &Arc<Path>, delay_ms: u64) {
        let due_ms = self.now.monotonic_ms + delay_ms;
        let known = self.unsettled.entry(Arc::clone(family)).or_insert(due_ms);
        *known = due_ms.min(*known);
    }

    /// Has a generation looked for again, and its content compared.
    pub(super) fn doubt(&mut self, key: GenerationKey) {
        self.table[key].run.is_verified = false;
        self.unsettle(&Arc::clone(&self.table[key].family));
    }

    /// Returns a generation's file, and opens it if necessary.
    pub(super) fn open(&mut self, key: GenerationKey) -> io::Result<&mut LogContent> {
        if self.handles.get(key).is_none() {
            let generation = &self.table[key];
            let inode = generation.place.inode.ok_or(ErrorKind::NotFound)?;
            let file = self.fs.open(&generation.place.path, inode)?;

            // Once a file is closed, another one can get its inode number.
            let stat = file.stat()?;
            if !generation.has_inode_of(&stat, generation.place.mount_id) {
                return Err(ErrorKind::NotFound.into());
            }
            self.handles.insert(key, LogContent::new(file, generation.compression()));
        }
        Ok(&mut self.handles.get_mut(key).expect("it has just been inserted").content)
    }

    /// Checks that a plain file still holds the generation, and takes note of what has been added.
    pub(super) fn observe(&mut self, key: GenerationKey) -> io::Result<bool> {
        let known = self.table[key].fingerprint;
        let content = self.open(key)?;
        let stat = content.file.stat()?;
        let stamp = stat.stamp;
        let end = content.written_end(known.end, stamp.size)?;

        // The old fingerprint is checked last. If it holds, the new one is not of a later generation.
        let fingerprint = match known.end {
            known_end if end <= known_end => Some(known),
            0 => Fingerprint::take_first(content, end, stamp)?,
            _ => Fingerprint::take(content, end)?,
        };
        if known.compare(content)? != ContentMatch::Same || self.detect_rewrite(key, &stat)? {
            return Ok(false);
        }

        // Without a new fingerprint, an empty file was written and truncated just now.
        let generation = &mut self.table[key];
        generation.run.is_verified = true;
        if let Some(fingerprint) = fingerprint
            && (generation.stamp != stamp || fingerprint != known || generation.has_unseen_writes)
        {
            let generation = self.table.edit(key);
            generation.stamp = stamp;
            generation.fingerprint = fingerprint;
            generation.end = fingerprint.end;
            generation.has_unseen_writes = false;
            generation.run.active_ms = self.now.monotonic_ms;
        }
        self.enqueue(key);
        Ok(true)
    }

    /// Returns whether a small file with unchanged content has been written anew, as by `echo FAILED > job.log`.
    fn detect_rewrite(&mut self, key: GenerationKey, stat: &FileStat) -> io::Result<bool> {
        let generation = &mut self.table[key];
        let has_event = std::mem::take(&mut generation.run.has_write_event);
        let size = stat.stamp.size;
        let modified_ns = stat.stamp.modified_ns;
        let is_alike = size == generation.stamp.size
            && size == generation.end
            && (1..REWRITTEN_BYTES_MAX).contains(&size);

        // `touch` sets the access time too, and a program that sets an earlier time leaves a later change time.
        let is_written = modified_ns > generation.stamp.modified_ns
            && modified_ns == stat.changed_ns
            && (stat.accessed_ns < modified_ns || has_event && stat.accessed_ns > modified_ns);
        if is_alike
            && is_written
            && !generation.is_rotated
            && !self.fs.is_remote(&generation.place.path)
        {
            // An append sets the time before the size. On ext4 and tmpfs a seek waits for its end, on XFS a read.
            let file = &self.open(key)?.file;
            file.read(file.leading_hole(), 1)?;
            self.table[key].run.is_rewritten |= file.stat()?.stamp.size == size;
        }
        Ok(self.table[key].run.is_rewritten)
    }

    /// Looks at a generation that may have been written to.
    pub(super) fn refresh(&mut self, key: GenerationKey) {
        let generation = &self.table[key];
        let is_plain =
            generation.compression() == Compression::None || self.handles.is_deleted(key);
        if generation.role != GenerationRole::Read || !is_plain {
            return self.doubt(key);
        }
        // What is written to an empty file may be a longer copy of the one that it replaces.
        let is_missing = |&other: &GenerationKey| {
            matches!(self.table[other].run.presence, FilePresence::Missing { .. })
        };
        if generation.id.is_none() && self.table.family(&generation.family).iter().any(is_missing) {
            self.doubt(key);
        }

        match self.observe(key) {
            Ok(true) => {}
            Ok(false) => self.doubt(key),
            Err(error) if is_absent(&error) => {
                self.table.edit(key).has_unseen_writes = true;
                self.fail(key, &error);
            }
            Err(error) => self.fail(key, &error),
        }
    }

    /// Takes a last look before an unfinished line is sent, since the next poll may be later than that.
    pub(super) fn may_have_grown(&mut self, key: GenerationKey) -> bool {
        let generation = &self.table[key];
        let known_end = generation.end;
        let was_verified = generation.run.is_verified;
        if generation.run.presence != FilePresence::Present
            || generation.compression() != Compression::None
        {
            return false;
        }
        if self.observe(key).unwrap_or(false) {
            return self.table[key].end > known_end;
        }

        // The rest may be in a copy. The line waits for one search.
        self.doubt(key);
        was_verified
    }

    /// Handles a failed call on a generation's file.
    pub(super) fn fail(&mut self, key: GenerationKey, error: &io::Error) {
        if is_absent(error) {
            self.handles.close(key);
            return self.doubt(key);
        }
        self.table[key].run.is_verified = false;
        self.problems.report_error(&self.table[key].place.path, ProblemKind::File, error);
    }

    /// Gives a generation a turn if it has something to send.
    pub(super) fn enqueue(&mut self, key: GenerationKey) {
        let generation = &mut self.table[key];
        let is_readable =
            generation.run.presence == FilePresence::Present || self.handles.is_deleted(key);
        let can_read = generation.has_unread() && is_readable;
        if can_read {
            if generation.run.behind_since_ms.is_none() {
                generation.run.behind_since_ms = Some(self.now.monotonic_ms);
                let is_first_line = generation.stamp.modified_ns > self.started_ns + START_NS
                    && generation.end < FIRST_LINE_BYTES_MAX;
                generation.run.appended_from =
                    Some(generation.read_end()).filter(|&offset| offset > 0 || is_first_line);
                // What was there at the start was written while nobody looked.
                let was_watched = generation.stamp.modified_ns > self.started_ns + START_NS
                    || generation.run.written_ns != 0;
                if was_watched {
                    generation.run.unread_since_ns = self.now.wall_ns;
                }
            }
            self.handles.set_unread(key, true);
        }
        let has_marker = generation.loss.is_some() && !generation.run.is_loss_sent;
        if can_read || has_marker || generation.run.presence == FilePresence::Gone {
            self.queue.push(&generation.filename, key);
        }
    }

    /// Counts a loss, and has its gap marker sent.
    pub(super) fn record_loss(&mut self, key: GenerationKey, mut loss: FileLoss) {
        self.counters.lost_bytes.add(loss.bytes);
        let generation = self.table.edit(key);
        log::warn!("{}", loss.describe(&generation.filename));
        if let Some(earlier) = generation.loss.filter(|_| !generation.run.is_loss_sent) {
            loss.bytes = loss.bytes.saturating_add(earlier.bytes);
        }
        generation.loss = Some(loss);
        generation.run.is_loss_sent = false;
    }

    /// Records that a generation's archive has changed, so that its length is unknown.
    pub(super) fn reopen_archive(&mut self, key: GenerationKey) {
        self.handles.close(key);
        let generation = self.table.edit(key);
        generation.end = UNKNOWN_END;
        generation.run.damaged_ms = None;
    }
}

/// An append to a full disk also changes only the time, but it first fills the last block.
const REWRITTEN_BYTES_MAX: u64 = 4096;
/// The first look at the files takes at most this long.
const START_NS: i64 = 2_000_000_000;

const FIRST_LINE_BYTES_MAX: u64 = 256;
