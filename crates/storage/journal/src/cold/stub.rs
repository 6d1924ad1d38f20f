//! What stays on the disk of an evicted segment.
//!
//! ```text
//! "SCOLD\0\0\1" | header length u32 | its CRC32C u32 | header | the resident ranges of the original
//! header: original length u64, folder u64, digest u128, ranges u32, (start u64, end u64) each, CRC32C u32 of each page
//! ```
//!
//! Numbers are little-endian. The resident bytes are copied as they are, so they stay encrypted and checksummed.

#![deny(clippy::indexing_slicing)]

use super::StoredFile;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// The header of a stub.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stub {
    /// The length of the original.
    pub bytes: u64,
    /// The archive's folder that has it.
    pub folder: u64,
    /// Its name there.
    pub digest: u128,
    /// The parts that the stub has itself.
    pub resident: Vec<Range<u64>>,
    /// The CRC32C of each [`PAGE_BYTES`] of the original.
    pub page_sums: Vec<u32>,
}

impl Stub {
    /// Returns the whole stub file.
    ///
    /// # Errors
    /// The resident ranges cannot be read from `original`.
    pub fn encode(&self, original: &StoredFile) -> io::Result<Vec<u8>> {
        let to_u32 = |count: usize| u32::try_from(count).map_err(io::Error::other);
        let mut header = [self.bytes.to_le_bytes(), self.folder.to_le_bytes()].concat();
        header.extend(self.digest.to_le_bytes());
        header.extend(to_u32(self.resident.len())?.to_le_bytes());
        header.extend(
            self.resident.iter().flat_map(|it| [it.start, it.end]).flat_map(u64::to_le_bytes),
        );
        header.extend(self.page_sums.iter().flat_map(|sum| sum.to_le_bytes()));

        let (length, sum) = (to_u32(header.len())?, crc32c::crc32c(&header));
        let mut out = [&MAGIC[..], &length.to_le_bytes(), &sum.to_le_bytes(), &header].concat();
        for range in &self.resident {
            let mut part =
                vec![0; usize::try_from(range.end - range.start).map_err(io::Error::other)?];
            original.read_exact_at(&mut part, range.start)?;
            out.extend(part);
        }
        Ok(out)
    }

    /// Returns `None` if the file is no stub.
    pub(super) fn read(file: &File) -> io::Result<Option<Self>> {
        // A whole segment whose first sector cannot be read may still have good blocks.
        let mut lead = [0; LEAD_BYTES];
        if file.read_exact_at(&mut lead, 0).is_err() {
            return Ok(None);
        }
        let Some(mut rest) = lead.strip_prefix(&MAGIC) else { return Ok(None) };

        let damaged =
            || io::Error::new(ErrorKind::InvalidData, "the reference to the archive is damaged");
        let length = take(&mut rest).map(u32::from_le_bytes).ok_or_else(damaged)?;
        if u64::from(length) > file.metadata()?.len() {
            return Err(damaged());
        }
        let mut header = vec![0; length as usize];
        file.read_exact_at(&mut header, LEAD_BYTES as u64)?;
        let is_intact = rest == crc32c::crc32c(&header).to_le_bytes();
        Self::decode(&header).filter(|_| is_intact).map(Some).ok_or_else(damaged)
    }

    /// Returns where the stub has this range of the original.
    pub(super) fn local_offset(&self, wanted: Range<u64>) -> Option<u64> {
        let mut at =
            (LEAD_BYTES + FIXED_BYTES + 16 * self.resident.len() + 4 * self.page_sums.len()) as u64;
        for range in &self.resident {
            if range.start <= wanted.start && wanted.end <= range.end {
                return at.checked_add(wanted.start - range.start);
            }
            at = at.checked_add(range.end - range.start)?;
        }
        None
    }

    /// Parses a header.
    #[must_use]
    pub fn decode(mut header: &[u8]) -> Option<Self> {
        let input = &mut header;
        let bytes = u64::from_le_bytes(take(input)?);
        let folder = u64::from_le_bytes(take(input)?);
        let digest = u128::from_le_bytes(take(input)?);
        let resident = (0..u32::from_le_bytes(take(input)?)).map(|_| {
            let range = u64::from_le_bytes(take(input)?)..u64::from_le_bytes(take(input)?);
            (range.start <= range.end && range.end <= bytes).then_some(range)
        });
        let resident = resident.collect::<Option<_>>()?;
        let page_sums =
            (0..bytes.div_ceil(PAGE_BYTES)).map(|_| take(input).map(u32::from_le_bytes));
        let page_sums = page_sums.collect::<Option<_>>()?;
        input.is_empty().then_some(Self { bytes, folder, digest, resident, page_sums })
    }
}

fn take<const N: usize>(input: &mut &[u8]) -> Option<[u8; N]> {
    input.split_off(..N)?.try_into().ok()
}

/// The unit in which evicted segments are fetched, verified and cached.
pub const PAGE_BYTES: u64 = 64 << 10;
const MAGIC: [u8; 8] = *b"SCOLD\0\0\x01";
const LEAD_BYTES: usize = 16;
const FIXED_BYTES: usize = 36;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cold::{UNREADABLE, swap, without_failure};
    use proptest::prelude::*;
    use std::fs;
    use std::path::{Path, PathBuf};
    use strobe_test_support::TestDir;

    fn evicted(dir: &Path) -> PathBuf {
        let path = dir.join("a.seg");
        fs::write(&path, b"head, body, tail").unwrap();
        let stub = Stub {
            bytes: 16,
            folder: 1,
            digest: 2,
            resident: vec![0..4, 12..16],
            page_sums: vec![3],
        };
        fs::write(&path, stub.encode(&StoredFile::open(&path).unwrap()).unwrap()).unwrap();
        path
    }

    #[test]
    fn only_resident_ranges_are_read_without_a_source() {
        let dir = TestDir::new("stub");
        let file = StoredFile::open(&evicted(&dir)).unwrap();
        let mut out = [0; 3];
        without_failure(|| file.read_exact_at(&mut out, 13).unwrap()).unwrap();
        assert_eq!((&out, file.bytes().unwrap()), (b"ail", 16));

        let skipped = without_failure(|| drop(file.read_exact_at(&mut out, 2)));
        assert!(skipped.unwrap_err().to_string().starts_with(UNREADABLE));
    }

    #[test]
    fn a_swap_does_not_bring_back_a_removed_segment() {
        let dir = TestDir::new("swap");
        let path = evicted(&dir);
        let old = File::open(&path).unwrap();
        fs::write(dir.join("draft"), "").unwrap();
        crate::disk::remove(&path).unwrap();
        assert!(!swap(&path, &old, &dir.join("draft")).unwrap());
        assert_eq!(fs::read_dir(&*dir).unwrap().count(), 0);
    }

    proptest! {
        #[test]
        fn a_changed_header_is_refused(at in 8_usize..88, flipped in 1_u8..) {
            let dir = TestDir::in_memory("stub-damage");
            let path = evicted(&dir);
            let mut bytes = fs::read(&path).unwrap();
            *bytes.get_mut(at).unwrap() ^= flipped;
            fs::write(&path, bytes).unwrap();
            prop_assert!(StoredFile::open(&path).is_err());
        }
    }
}
