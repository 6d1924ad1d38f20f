//! The WAL: a journal with one record for each chunk.
//!
//! ```text
//! record: 1 | epoch | arrival time | 0 | the chunk as a `LogRun` | push keys, 8 bytes each
//! ```
//!
//! With encryption a record is one message, whose first byte is never 1. Records of a failed commit may survive a
//! crash, so replay drops overlaps just as an append does.

use super::extents::WalExtents;
use super::push_keys::decode_keys;
use crate::chunk::TimeBounds;
use crate::directory::{StoreDirectory, remove_if_present, sync_dir};
use crate::error::{LogStoreError, damaged, io_error};
use crate::head::HeadChunk;
use crate::manifest::Manifest;
use std::io::{self, ErrorKind};
use strobe_journal::{Journal, JournalDamage, JournalError, JournalPosition};
use strobe_store::encryption::{Decryptor, Encryptor};
use strobe_wire::at_rest::is_encrypted;
use strobe_wire::logs::{LogRun, varint};

/// The open WAL.
#[derive(Debug)]
pub(crate) struct Wal {
    dir: StoreDirectory,
    /// It is `None` until something is stored, so that a broker without logs creates nothing.
    journal: Option<Journal>,
    /// Files up to this number are gone, although the journal may still list one.
    removed_through: u64,
    pub(crate) extents: WalExtents,
}

/// A decoded record.
#[derive(Debug)]
pub(crate) struct WalRecord {
    pub(crate) epoch: u64,
    pub(crate) arrival_ns: i64,
    pub(crate) push_keys: Vec<u64>,
    pub(crate) run: LogRun,
}

/// Counts the bytes of a WAL file's valid records, to tell damage from the torn tail that a crash leaves.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ValidBytes(u64);

#[derive(Clone, Copy, Debug)]
struct ClosedFile {
    number: u64,
    bytes: u64,
}

impl Wal {
    pub(crate) fn new(dir: StoreDirectory, journal: Option<Journal>) -> Self {
        Self { dir, journal, removed_through: 0, extents: WalExtents::default() }
    }

    /// Creates and locks the store's directory, unless that has been done.
    pub(crate) fn create_store(&mut self) -> Result<&mut Journal, LogStoreError> {
        if let Some(journal) = self.journal.take() {
            return Ok(self.journal.insert(journal));
        }
        self.dir.create_folders()?;
        let journal =
            Journal::recover(&self.dir.wal(), strobe_journal::ScanBounds::WIDE, &mut |_, _| ())?
                .journal;
        if self.dir.has_data()? {
            return Err(JournalError::Locked { path: self.dir.root.clone() }.into());
        }
        Manifest::default().save(&self.dir)?;
        self.extents.begin(&self.dir);
        self.dir.write_version()?;
        Ok(self.journal.insert(journal))
    }

    /// Makes the chunks durable, with one write and one sync. After an error they are not kept.
    pub(crate) fn commit(
        &mut self,
        chunks: &mut dyn Iterator<Item = &HeadChunk>,
    ) -> Result<(), LogStoreError> {
        let encryptor = self.dir.cipher.encryptor().map_err(io_error("encrypt", &self.dir.root))?;
        let journal = self.create_store()?;
        let mut times = TimeBounds::EMPTY;
        let chunks = &mut chunks.inspect(|chunk| times = times.union(chunk.info.times));
        let committed = append(journal, encryptor, chunks).and_then(|()| journal.commit());
        journal.discard();
        committed?;

        let end = journal.synced();
        if times != TimeBounds::EMPTY {
            self.extents.extend(&self.dir, end, times);
        }
        Ok(())
    }

    /// Ends the current file. Returns the number of the last file that has ended.
    pub(crate) fn rotate(&mut self) -> Result<u64, LogStoreError> {
        Ok(self.create_store()?.rotate()?)
    }

    pub(crate) fn remove_through(&mut self, through: u64) -> Result<(), LogStoreError> {
        self.extents.remove_through(&self.dir, through);
        let numbers = self.closed().map(|file| file.number).filter(|&number| number <= through);
        let numbers: Vec<_> = numbers.collect();
        for &number in &numbers {
            // The journal keeps its newest file to continue the numbering. Here the manifest does that.
            let path = self.dir.wal_file(number);
            if path.exists() {
                self.create_store()?.remove(number)?;
            }
            remove_if_present(&path)?;
        }

        // A deletion is processed only when no crash can bring its entries back.
        if through > self.removed_through {
            sync_dir(&self.dir.wal())?;
            self.removed_through = through;
        }
        Ok(())
    }

    pub(crate) fn end(&self) -> JournalPosition {
        self.journal.as_ref().map(Journal::synced).unwrap_or_default()
    }

    pub(crate) fn bytes(&self) -> u64 {
        let closed: u64 = self.closed().map(|file| file.bytes).sum();
        closed + self.journal.as_ref().map_or(0, Journal::active_bytes)
    }

    fn closed(&self) -> impl Iterator<Item = ClosedFile> {
        let files = self.journal.iter().flat_map(Journal::closed);
        let files = files.map(|&(number, bytes)| ClosedFile { number, bytes });
        files.filter(|file| file.number > self.removed_through)
    }
}

impl WalRecord {
    /// Decodes a record. Damage is `InvalidData`, and a missing key `PermissionDenied`.
    pub(crate) fn decode(stored: &[u8], decryptor: &mut Decryptor) -> io::Result<Self> {
        let record = if is_encrypted(stored) {
            Self::take(decryptor.decrypt_in_place(CONTEXT, &mut stored.to_vec())?)
        } else {
            Self::take(stored)
        };
        record.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "malformed record"))
    }

    fn take(bytes: &[u8]) -> Option<Self> {
        let input = &mut bytes.strip_prefix(&[RECORD_KIND])?;
        let epoch = varint::take(input)?;
        let arrival_ns = varint::take_signed(input)?;
        let chunk_hash = varint::take(input)?;
        let run = LogRun::take(input)?;

        // Older versions have one hash for all entries of a pushed chunk.
        let push_keys = match chunk_hash {
            0 => decode_keys(input).collect(),
            _ => {
                (0..run.entries.len() as u64).map(|index| chunk_hash.wrapping_add(index)).collect()
            }
        };
        Some(Self { epoch, arrival_ns, push_keys, run })
    }
}

impl ValidBytes {
    pub(crate) fn add(&mut self, record: &[u8]) {
        self.0 += RECORD_HEADER_BYTES + record.len() as u64;
    }

    /// Fails if committed records of the file `number` are missing. `damage` is that of all files.
    pub(crate) fn check(
        self,
        dir: &StoreDirectory,
        number: u64,
        damage: &[JournalDamage],
        extents: &WalExtents,
    ) -> Result<(), LogStoreError> {
        let path = dir.wal_file(number);
        let valid_bytes = FILE_HEADER_BYTES + self.0;

        // The pages of an unfinished commit reach the disk in any order, so a valid record may follow a hole in it.
        // Without the extents, only damage that no valid record follows can pass for that.
        let suspect_bytes = extents.committed_bytes(number).unwrap_or(u64::MAX).min(valid_bytes);
        match damage.iter().find(|place| place.path == path && place.offset < suspect_bytes) {
            Some(place) => Err(damaged(&path, format!("at byte {}: {}", place.offset, place.why))),
            None => extents.check(dir, number, valid_bytes),
        }
    }
}

fn append(
    journal: &mut Journal,
    mut encryptor: Option<Encryptor>,
    chunks: &mut dyn Iterator<Item = &HeadChunk>,
) -> Result<(), JournalError> {
    let mut record = Vec::new();
    let mut message = Vec::new();
    for chunk in chunks {
        record.clear();
        encode_header(chunk, &mut record);
        let keys: Vec<u8> = chunk.push_keys.iter().flat_map(|key| key.to_le_bytes()).collect();
        let Some(encryptor) = &mut encryptor else {
            journal.append(&[&record, chunk.entries.as_bytes(), &keys])?;
            continue;
        };

        record.extend_from_slice(chunk.entries.as_bytes());
        record.extend_from_slice(&keys);
        message.clear();
        encryptor.encrypt_into(CONTEXT, &record, &mut message);
        journal.append(&[&message])?;
    }
    Ok(())
}

/// Appends what precedes the entries of a record.
fn encode_header(chunk: &HeadChunk, out: &mut Vec<u8>) {
    out.push(RECORD_KIND);
    varint::put(out, chunk.epoch);
    varint::put_signed(out, chunk.arrival_ns);
    varint::put(out, 0);

    let origin = &chunk.info.origin;
    origin.stream.encode(out);
    out.extend_from_slice(&origin.source.0.to_le_bytes());
    out.push(origin.unit as u8);
    varint::put(out, chunk.info.positions.start);
    varint::put(out, chunk.entries.as_bytes().len() as u64);
}

const RECORD_KIND: u8 = 1;
const CONTEXT: &[u8] = b"log wal";
/// The journal's magic number, and a record's length and checksum.
const FILE_HEADER_BYTES: u64 = 4;
const RECORD_HEADER_BYTES: u64 = 8;
