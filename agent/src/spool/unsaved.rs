//! Notes which frames are only in memory during an outage, so that the next run can report them if this one is killed.
//!
//! ```text
//! DIR/unsaved, little-endian: boot id u128 | first and last sequence number u64 | their wall times i64 | boot time u64
//! ```
//!
//! The file is overwritten at each tick, and never synced. So it outlasts the process, but may not outlast the kernel.
//! A note that is out of date names frames that the broker has, which ignores it.

use super::lost::LostFrames;
use crate::sampler::TickTime;
use bytes::{Buf, BufMut};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_wire::ids::{BootId, Seq};

/// The frames after `safe`, up to `sealed`, which wait for a broker.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnsavedFrames {
    pub(crate) safe: Seq,
    pub(crate) sealed: Seq,
    /// The wall time at which the wait began.
    pub(crate) since_ns: i64,
    pub(crate) now: TickTime,
}

#[derive(Debug)]
pub(super) struct UnsavedNote {
    path: PathBuf,
    file: Option<File>,
    /// What the file has, or should have had.
    noted: Option<LostFrames>,
}

impl UnsavedNote {
    pub(super) fn beside(spool_dir: &Path) -> Self {
        Self { path: spool_dir.with_file_name(FILE_NAME), file: None, noted: None }
    }

    /// Returns what the last run has lost, and removes its note.
    pub(super) fn take_lost(&mut self) -> Option<LostFrames> {
        let bytes = fs::read(&self.path).ok()?;
        self.remove_file();
        decode(&bytes).filter(|lost| (1..=lost.last).contains(&lost.first))
    }

    /// Replaces the note.
    pub(super) fn write(&mut self, boot: BootId, frames: UnsavedFrames) {
        let first = frames.safe.0 + 1;
        let from_ns = match &self.noted {
            Some(noted) if noted.first == first && noted.last == frames.sealed.0 => return,
            Some(noted) if noted.first == first => noted.from_ns,
            // The earlier frames have just been spooled.
            Some(_) => frames.now.wall_ns,
            None => frames.since_ns,
        };
        let lost = LostFrames {
            boot,
            first,
            last: frames.sealed.0,
            from_ns,
            to_ns: frames.now.wall_ns,
            boottime_ns: frames.now.boottime_ns,
            reason: REASON,
        };

        // The spool warns of a disk that cannot be written.
        if let Err(why) = self.overwrite(&encode(&lost)) {
            log::debug!("cannot write {}: {why}", self.path.display());
        }
        self.noted = Some(lost);
    }

    /// Removes the note, if this run has written one.
    pub(super) fn clear(&mut self) {
        if self.noted.take().is_some() {
            self.remove_file();
        }
    }

    /// It writes in place, because ext4 flushes a file that is truncated or renamed over another.
    fn overwrite(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(File::create(&self.path)?),
        };
        file.write_all_at(bytes, 0)
    }

    fn remove_file(&mut self) {
        self.file = None;
        if let Err(why) = fs::remove_file(&self.path)
            && why.kind() != ErrorKind::NotFound
        {
            log::debug!("cannot remove {}: {why}", self.path.display());
        }
    }
}

fn encode(lost: &LostFrames) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(NOTE_BYTES);
    bytes.put_u128_le(lost.boot.0);
    bytes.put_u64_le(lost.first);
    bytes.put_u64_le(lost.last);
    bytes.put_i64_le(lost.from_ns);
    bytes.put_i64_le(lost.to_ns);
    bytes.put_u64_le(lost.boottime_ns);
    bytes
}

fn decode(mut bytes: &[u8]) -> Option<LostFrames> {
    (bytes.len() == NOTE_BYTES).then(|| LostFrames {
        boot: BootId(bytes.get_u128_le()),
        first: bytes.get_u64_le(),
        last: bytes.get_u64_le(),
        from_ns: bytes.get_i64_le(),
        to_ns: bytes.get_i64_le(),
        boottime_ns: bytes.get_u64_le(),
        reason: REASON,
    })
}

const FILE_NAME: &str = "unsaved";
const NOTE_BYTES: usize = 56;
const REASON: &str = "killed";
