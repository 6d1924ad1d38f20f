//! One file of the spool. All numbers are `u64` LE.
//!
//! ```text
//! segment: acknowledged offset | its complement | frame | frame | …
//! frame:   mark | checksum of the rest | length of the run | source | start | end | ring offset | run
//! ```
//!
//! The offset only saves sending runs again, so a damaged one counts as the beginning. After a damaged frame, reading
//! continues at the next mark.

#![deny(clippy::indexing_slicing)]

use crate::encoder::{EncodedRun, RunExtent};
use crate::transport::PendingRequest;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(super) struct SpoolSegment {
    pub(super) path: PathBuf,
    pub(super) end: u64,
    pub(super) is_inherited: bool,
    acknowledged: u64,
    is_synced: bool,
}

struct SpoolFrame<'a> {
    extent: RunExtent,
    run: &'a [u8],
}

impl SpoolSegment {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            end: HEADER_BYTES,
            is_inherited: false,
            acknowledged: HEADER_BYTES,
            is_synced: false,
        }
    }

    /// Returns the segment of an earlier process. If it is unreadable, that shows when its runs are read.
    pub(super) fn inherit(path: PathBuf) -> Self {
        let end = fs::metadata(&path).map_or(0, |metadata| metadata.len()).max(HEADER_BYTES);
        let mut header = [[0; 8]; 2];
        let _ = File::open(&path).and_then(|file| file.read_exact_at(header.as_flattened_mut(), 0));
        let [offset, complement] = header.map(u64::from_le_bytes);
        let acknowledged =
            if offset == !complement { offset.clamp(HEADER_BYTES, end) } else { HEADER_BYTES };
        Self { path, end, is_inherited: true, acknowledged, is_synced: false }
    }

    pub(super) fn unacknowledged_bytes(&self) -> u64 {
        self.end - self.acknowledged
    }

    /// Appends a frame, and returns its size. `buffer` is scratch space.
    pub(super) fn append(
        &mut self,
        file: &File,
        run: &EncodedRun,
        buffer: &mut Vec<u8>,
    ) -> io::Result<u64> {
        let RunExtent { source, start, end, ring_end } = run.extent;
        let numbers = [run.bytes.len() as u64, source, start, end, ring_end];
        buffer.clear();
        buffer.extend_from_slice(&MARK);
        buffer.extend_from_slice(&checksum(numbers, &run.bytes).to_le_bytes());
        buffer.extend_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
        buffer.extend_from_slice(&run.bytes);

        // Half a frame would look like damage to the next process.
        file.write_all_at(buffer, self.end).inspect_err(|_| _ = file.set_len(self.end))?;
        self.end += buffer.len() as u64;
        self.is_synced = false;
        Ok(buffer.len() as u64)
    }

    /// Replaces the content of `buffer` by the first bytes that are not acknowledged.
    pub(super) fn read(&self, bytes_max: usize, buffer: &mut Vec<u8>) -> io::Result<()> {
        buffer.resize(
            usize::try_from(self.unacknowledged_bytes()).unwrap_or(usize::MAX).min(bytes_max),
            0,
        );
        File::open(&self.path)?.read_exact_at(buffer, self.acknowledged)
    }

    pub(super) fn acknowledge(&mut self, bytes: u64) {
        self.acknowledged += bytes;
        let header = [self.acknowledged, !self.acknowledged].map(u64::to_le_bytes);
        let file = File::options().write(true).open(&self.path);
        // Without the note the records are sent again, and the agent knows them by their positions.
        let _ = file.and_then(|file| file.write_all_at(header.as_flattened(), 0));
    }

    pub(super) fn sync(&mut self) -> io::Result<()> {
        if !self.is_synced {
            match File::open(&self.path) {
                // The loss is reported when its runs are read.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                opened => opened?.sync_data()?,
            }
            self.is_synced = true;
        }
        Ok(())
    }
}

pub(super) fn create_file(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

/// Adds the frames at the start of `bytes` to a request while it takes them, and returns their size.
pub(super) fn fill_request(bytes: &[u8], request: &mut PendingRequest) -> u64 {
    let mut rest = bytes;
    let mut used = 0;
    while take_frame(&mut rest).is_some_and(|frame| request.try_add(frame.extent, frame.run)) {
        used = bytes.len() - rest.len();
    }
    used as u64
}

/// Returns how many bytes to skip if the first frame is damaged. It is at least 1.
pub(super) fn distance_to_next_frame(bytes: &[u8]) -> u64 {
    let next = bytes.windows(MARK.len()).skip(1).position(|window| window == MARK);

    // The end of the bytes may be the beginning of a mark.
    next.map_or_else(|| bytes.len().saturating_sub(MARK.len() - 1).max(1), |at| at + 1) as u64
}

fn take_frame<'a>(input: &mut &'a [u8]) -> Option<SpoolFrame<'a>> {
    *input = input.strip_prefix(&MARK)?;
    let header: [[u8; 8]; 6] = input.split_off(..48)?.as_chunks().0.try_into().ok()?;
    let [expected, numbers @ ..] = header.map(u64::from_le_bytes);
    let [length, source, start, end, ring_end] = numbers;
    let run = input.split_off(..usize::try_from(length).ok()?)?;

    let is_valid = start < end && checksum(numbers, run) == expected;
    is_valid.then_some(SpoolFrame { extent: RunExtent { source, start, end, ring_end }, run })
}

/// Each step is a bijection, so a change within one word always shows, and others all but always.
fn checksum(numbers: [u64; 5], run: &[u8]) -> u64 {
    let (words, rest) = run.as_chunks::<8>();
    let words = words.iter().map(|&word| u64::from_le_bytes(word));
    let all = numbers.into_iter().chain(words).chain(rest.iter().map(|&byte| u64::from(byte)));
    all.fold(MULTIPLIER, |sum, word| (sum ^ word).wrapping_mul(MULTIPLIER).rotate_left(29))
}

const HEADER_BYTES: u64 = 16;
/// No UTF-8 text has these bytes.
const MARK: [u8; 8] = *b"\xff\xfestrobe";
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
