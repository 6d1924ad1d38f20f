//! Reads one file of records with a bounded buffer, skipping whatever is damaged.

use crate::error::{DamageKind, JournalDamage, JournalError};
use crate::record::{HEADER_BYTES, MAGIC, RECORD_BYTES_MAX, crc};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// Bounds on the memory used for reading.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ScanBounds {
    /// The size of the largest possible record. A larger length counts as damage.
    pub record_bytes_max: usize,
    /// Bytes read at once.
    pub read_bytes: usize,
}

impl ScanBounds {
    /// Generous bounds, for a process that is not short of memory.
    pub const WIDE: Self = Self { record_bytes_max: RECORD_BYTES_MAX, read_bytes: 1 << 20 };
}

/// A window over a file: bytes `at..` are unread.
struct ReadWindow<'a> {
    file: &'a File,
    path: &'a Path,
    bounds: ScanBounds,
    buffer: Vec<u8>,
    at: usize,
    /// File offset of `buffer[0]`.
    base: u64,
}

/// What was found at the read position.
enum ScannedItem {
    /// A valid record with a payload of this length.
    Record(usize),
    End,
    Broken(DamageKind),
}

/// Calls `visit` with each valid record, in order. Returns their number.
pub(crate) fn scan(
    file: &File,
    path: &Path,
    bounds: ScanBounds,
    damage: &mut Vec<JournalDamage>,
    visit: &mut dyn FnMut(&[u8]),
) -> Result<u64, JournalError> {
    let mut window = ReadWindow { file, path, bounds, buffer: Vec::new(), at: 0, base: 0 };

    // A bad magic is reported, but the records after it may still be valid.
    if window.fill(MAGIC.len())?.starts_with(&MAGIC) {
        window.at += MAGIC.len();
    } else if window.rest().is_empty() {
        damage.push(window.damage(DamageKind::EmptyFile));
    } else {
        damage.push(window.damage(DamageKind::NoMagic));
    }

    let mut records = 0;
    window.visit_records(damage, &mut |_, record| {
        visit(record);
        records += 1;
        VisitFlow::More
    })?;
    Ok(records)
}

/// Calls `visit` with each valid record from `offset` on, and the offset after that record, until it asks
/// to stop. Returns the offset to continue from.
pub(crate) fn scan_from(
    mut file: &File,
    path: &Path,
    bounds: ScanBounds,
    offset: u64,
    visit: &mut dyn FnMut(u64, &[u8]) -> VisitFlow,
) -> Result<u64, JournalError> {
    // Offset 0 stands for the first record, which follows the magic.
    let base = offset.max(MAGIC.len() as u64);
    file.seek(SeekFrom::Start(base)).map_err(|source| JournalError::Io {
        doing: "read",
        path: path.into(),
        source,
    })?;

    let mut window = ReadWindow { file, path, bounds, buffer: Vec::new(), at: 0, base };
    window.visit_records(&mut Vec::new(), visit)?;
    Ok(window.offset())
}

/// Whether a visitor wants another record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VisitFlow {
    /// Continue with the next record.
    More,
    /// Stop after this record.
    Stop,
}

impl ReadWindow<'_> {
    fn visit_records(
        &mut self,
        damage: &mut Vec<JournalDamage>,
        visit: &mut dyn FnMut(u64, &[u8]) -> VisitFlow,
    ) -> Result<(), JournalError> {
        // A damaged stretch is reported once, at its start, however long it is.
        let mut broken = false;
        loop {
            match self.peek_item()? {
                ScannedItem::Record(length) => {
                    let end = self.offset() + (HEADER_BYTES + length) as u64;
                    let flow = visit(end, self.payload(length));
                    self.at += HEADER_BYTES + length;

                    // A crash tears only the end of a file. Here, a damaged length has pointed beyond it.
                    if let Some(place) = damage
                        .last_mut()
                        .filter(|place| broken && place.why == DamageKind::TornRecord)
                    {
                        place.why = DamageKind::InvalidLength;
                    }
                    broken = false;
                    if flow == VisitFlow::Stop {
                        return Ok(());
                    }
                }
                ScannedItem::End => return Ok(()),
                ScannedItem::Broken(why) => {
                    if !broken {
                        let is_whole = why == DamageKind::TornRecord && self.rest_is_one_record();
                        damage.push(self.damage(if is_whole {
                            DamageKind::InvalidLength
                        } else {
                            why
                        }));
                    }
                    broken = true;

                    // The length cannot be trusted, so the next record may start at any byte.
                    self.at += 1;
                }
            }
        }
    }

    /// Returns whether the buffered end of the file would be a valid record, but for its length.
    fn rest_is_one_record(&self) -> bool {
        let Some((header, payload)) = self.rest().split_at_checked(HEADER_BYTES) else {
            return false;
        };
        u32::try_from(payload.len())
            .is_ok_and(|length| header.ends_with(&crc(length.to_le_bytes(), payload).to_le_bytes()))
    }

    fn offset(&self) -> u64 {
        self.base + self.at as u64
    }

    /// Buffers at least `wanted` unread bytes, or all that the file has left, and returns them.
    fn fill(&mut self, wanted: usize) -> Result<&[u8], JournalError> {
        if self.rest().len() < wanted {
            // Dropping what was read keeps the buffer at one read or one record, whatever the size of the
            // file.
            self.buffer.drain(..self.at);
            self.base += self.at as u64;
            self.at = 0;
            let more = wanted.max(self.bounds.read_bytes).saturating_sub(self.buffer.len()) as u64;
            self.file.take(more).read_to_end(&mut self.buffer).map_err(|source| {
                JournalError::Io { doing: "read", path: self.path.into(), source }
            })?;
        }
        Ok(self.rest())
    }

    fn rest(&self) -> &[u8] {
        self.buffer.get(self.at..).unwrap_or(&[])
    }

    fn payload(&self, length: usize) -> &[u8] {
        self.rest().get(HEADER_BYTES..HEADER_BYTES + length).unwrap_or(&[])
    }

    fn peek_item(&mut self) -> Result<ScannedItem, JournalError> {
        let rest = self.fill(HEADER_BYTES)?;
        if rest.is_empty() {
            return Ok(ScannedItem::End);
        }

        let Some((&length, tail)) = rest.split_first_chunk::<4>() else {
            return Ok(ScannedItem::Broken(DamageKind::TornHeader));
        };
        let Some(&wanted) = tail.first_chunk::<4>() else {
            return Ok(ScannedItem::Broken(DamageKind::TornHeader));
        };

        // Check the length before reading, so that a corrupt one cannot inflate the buffer.
        let bytes = u32::from_le_bytes(length) as usize;
        if bytes == 0 || self.bounds.record_bytes_max < bytes {
            return Ok(ScannedItem::Broken(DamageKind::InvalidLength));
        }
        let rest = self.fill(HEADER_BYTES + bytes)?;
        let Some(payload) = rest.get(HEADER_BYTES..HEADER_BYTES + bytes) else {
            return Ok(ScannedItem::Broken(DamageKind::TornRecord));
        };

        if crc(length, payload) != u32::from_le_bytes(wanted) {
            return Ok(ScannedItem::Broken(DamageKind::WrongChecksum));
        }
        Ok(ScannedItem::Record(bytes))
    }

    fn damage(&self, why: DamageKind) -> JournalDamage {
        JournalDamage { path: self.path.into(), offset: self.offset(), why }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A flipped bit in a length must not pass for a torn tail, or queries would lack acknowledged
    /// samples without a warning.
    #[test]
    fn only_a_file_that_is_cut_short_is_torn() {
        let dir = strobe_test_support::TestDir::in_memory("journal-lengths");
        let first_damage = |bytes: &[u8]| {
            let path = dir.join("file");
            std::fs::write(&path, bytes).unwrap();
            let mut damage = Vec::new();
            scan(&File::open(&path).unwrap(), &path, ScanBounds::WIDE, &mut damage, &mut |_| {})
                .unwrap();
            damage.first().map(|place| place.why.to_string())
        };
        let mut whole = MAGIC.to_vec();
        (0..3).for_each(|_| crate::record::put_record(&mut whole, 6, &[b"sample"]));

        for at in MAGIC.len()..whole.len() {
            assert!(
                first_damage(whole.split_at(at).0).is_none_or(|why| why.starts_with("torn")),
                "{at}"
            );
            for bit in 0..8 {
                let mut flipped = whole.clone();
                *flipped.get_mut(at).unwrap() ^= 1 << bit;
                assert!(first_damage(&flipped).unwrap().starts_with("corrupt"), "{at}, {bit}");
            }
        }
    }
}
