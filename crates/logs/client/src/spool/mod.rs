//! Runs on disk, oldest first, until a broker has acknowledged them.
//!
//! ```text
//! SPOOL/process-ID/          one for each logger, which holds a lock on it
//!     TIME-ID-NUMBER.v1      a segment, of about 1 MiB
//! ```
//!
//! A run carries its labels, source and positions, so any process can send it, and send it again. A new process is a
//! new source, so a position is never used twice, even if a power failure takes the end of a segment that was sent.

mod directory;
mod segment;

use crate::encoder::{EncodedRun, REQUEST_BYTES_MAX, SourceId};
use crate::level::Level;
use crate::transport::PendingRequest;
use directory::ProcessDirectory;
use segment::SpoolSegment;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

#[derive(Debug)]
pub(crate) struct RunSpool {
    directory: ProcessDirectory,
    source: SourceId,
    segments: VecDeque<SpoolSegment>,
    /// The last segment's file, while runs are appended to it.
    writer: Option<File>,
    segments_created: u64,
    /// The size of the runs that are not acknowledged.
    bytes: u64,
    bytes_max: u64,
    /// Damaged places that have been skipped, and not yet reported.
    pub(crate) new_damage: u64,
    /// Some of them are in segments of this process.
    pub(crate) has_lost_own_runs: bool,
    buffer: Vec<u8>,
}

impl RunSpool {
    pub(crate) fn open(root: &Path, source: SourceId, bytes_max: u64) -> io::Result<Self> {
        Ok(Self {
            directory: ProcessDirectory::create(root, source)?,
            source,
            segments: VecDeque::new(),
            writer: None,
            segments_created: 0,
            bytes: 0,
            bytes_max,
            new_damage: 0,
            has_lost_own_runs: false,
            buffer: Vec::new(),
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    pub(crate) fn has_room(&self) -> bool {
        self.bytes < self.bytes_max
    }

    pub(crate) fn admits(&self, level: Level) -> bool {
        self.bytes < level.share_of(self.bytes_max)
    }

    pub(crate) fn has_inherited(&self) -> bool {
        self.segments.iter().any(|segment| segment.is_inherited)
    }

    /// Takes over the segments of processes that have ended.
    pub(crate) fn adopt(&mut self) {
        for path in self.directory.adopt_orphans() {
            let segment = SpoolSegment::inherit(path);
            self.writer = None;
            self.bytes += segment.unacknowledged_bytes();
            self.segments.push_back(segment);
        }
        self.remove_finished();
    }

    /// Writes a run to the operating system, where it outlasts the process.
    pub(crate) fn append(&mut self, run: &EncodedRun) -> io::Result<()> {
        if self.segments.back().is_none_or(|last| last.end >= SEGMENT_BYTES) {
            self.writer = None;
        }
        if self.writer.is_none() {
            self.begin_segment()?;
        }
        let file = self.writer.as_ref().expect("a segment was just begun");
        let segment = self.segments.back_mut().expect("the writer has a segment");
        self.bytes += segment.append(file, run, &mut self.buffer)?;
        Ok(())
    }

    /// Fills an empty request with the oldest runs, and returns their size for [`Self::pop`].
    pub(crate) fn peek(&mut self, request: &mut PendingRequest) -> io::Result<u64> {
        let mut is_damaged = false;
        self.remove_finished();
        while let Some(segment) = self.segments.front().filter(|_| self.bytes > 0) {
            let skipped = match segment.read(REQUEST_BYTES_MAX, &mut self.buffer) {
                Ok(()) => match segment::fill_request(&self.buffer, request) {
                    0 => segment::distance_to_next_frame(&self.buffer),
                    bytes => return Ok(bytes),
                },
                // Running out of descriptors or memory passes. A file that is gone or unreadable stays so.
                Err(error)
                    if matches!(
                        error.raw_os_error(),
                        Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM)
                    ) =>
                {
                    return Err(error);
                }
                Err(_) => {
                    let rest = segment.unacknowledged_bytes();
                    self.writer.take_if(|_| self.segments.len() == 1);
                    rest
                }
            };
            self.new_damage += u64::from(!std::mem::replace(&mut is_damaged, true));
            self.has_lost_own_runs |= !segment.is_inherited;
            self.pop(skipped);
        }
        Ok(0)
    }

    pub(crate) fn pop(&mut self, bytes: u64) {
        self.segments.front_mut().expect("the bytes were read from it").acknowledge(bytes);
        self.bytes -= bytes;
        self.remove_finished();
    }

    /// Makes all runs outlast a power failure.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.segments.iter_mut().try_for_each(SpoolSegment::sync)?;
        self.directory.sync()
    }

    /// Removes the last segment too, if all is acknowledged.
    pub(crate) fn trim(&mut self) {
        self.writer.take_if(|_| self.bytes == 0);
        self.remove_finished();
    }

    fn begin_segment(&mut self) -> io::Result<()> {
        let SourceId { created_ns, unique } = self.source;
        let name =
            format!("{created_ns:016x}-{unique:016x}-{:08x}.{EXTENSION}", self.segments_created);
        self.segments_created += 1;
        let path = self.directory.path.join(name);

        // A cleaner of old files may have removed the directory while it was empty.
        let file = segment::create_file(&path).or_else(|error| match error.kind() {
            ErrorKind::NotFound => {
                self.directory.restore().and_then(|()| segment::create_file(&path))
            }
            _ => Err(error),
        })?;
        self.segments.push_back(SpoolSegment::new(path));
        self.writer = Some(file);
        Ok(())
    }

    fn remove_finished(&mut self) {
        while self.segments.len() > usize::from(self.writer.is_some())
            && let Some(segment) =
                self.segments.pop_front_if(|segment| segment.unacknowledged_bytes() == 0)
        {
            // A file that stays is only sent again.
            let _ = std::fs::remove_file(segment.path);
        }
    }
}

impl Drop for RunSpool {
    fn drop(&mut self) {
        self.trim();
        // This fails unless the directory is empty.
        let _ = std::fs::remove_dir(&self.directory.path);
    }
}

/// The version of the format. Segments with another extension are left alone.
const EXTENSION: &str = "v1";
const SEGMENT_BYTES: u64 = 1 << 20;

#[cfg(test)]
mod tests;
