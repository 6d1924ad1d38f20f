//! An encrypted WAL keeps its records in packs: `[length u32][record]…` as one message in one journal record.
//!
//! A header and a tag for each record would add a third to the small ones of remote-write. A pack never
//! spans two commits. The journal's checksum covers the encrypted bytes, so a torn tail is found without
//! a key, and a missing key is never taken for damage.

use crate::StoreError;
use crate::encryption::{Decryptor, DirectoryKeys, Encryptor, is_missing_key};
use crate::error::io_error;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_journal::{Journal, JournalError, JournalPosition};
use strobe_wire::at_rest::is_encrypted;

/// Appends records to the journal: in packs if the directory has keys, else as they are.
#[derive(Debug)]
pub(crate) struct RecordPacker {
    dir: PathBuf,
    keys: Option<Arc<DirectoryKeys>>,
    /// Lives for one commit, so that the next one uses a key that has changed.
    encryptor: Option<Encryptor>,
    pack: Vec<u8>,
}

/// Turns the journal's records back into the WAL's.
pub(crate) struct RecordUnpacker {
    decryptor: Decryptor,
    buffer: Vec<u8>,
}

impl RecordPacker {
    pub(crate) fn new(dir: PathBuf) -> Self {
        Self { keys: DirectoryKeys::of(&dir), dir, encryptor: None, pack: Vec::new() }
    }

    pub(crate) fn append(
        &mut self,
        journal: &mut Journal,
        kind: u8,
        body: &[u8],
    ) -> Result<(), StoreError> {
        if self.keys.is_none() {
            return Ok(journal.append(&[&[kind], body])?);
        }

        // A large record goes alone and at once, so that the journal's refusal of it affects no other.
        let is_large = PACK_BYTES <= body.len();
        if !self.pack.is_empty() && PACK_BYTES < self.pack.len() + body.len() {
            self.write_pack(journal)?;
        }
        let length = u32::try_from(1 + body.len()).unwrap_or(u32::MAX);
        self.pack.extend_from_slice(&length.to_le_bytes());
        self.pack.push(kind);
        self.pack.extend_from_slice(body);
        if is_large { self.write_pack(journal) } else { Ok(()) }
    }

    /// Hands the last pack to the journal. Call it before each commit.
    pub(crate) fn flush(&mut self, journal: &mut Journal) -> Result<(), StoreError> {
        if !self.pack.is_empty() {
            self.write_pack(journal)?;
        }
        self.encryptor = None;
        self.pack.shrink_to(2 * PACK_BYTES);
        Ok(())
    }

    pub(crate) fn discard(&mut self) {
        self.pack.clear();
    }

    /// Appends the pack to the journal, even if it is empty.
    pub(crate) fn write_pack(&mut self, journal: &mut Journal) -> Result<(), StoreError> {
        let Some(keys) = &self.keys else { return Ok(()) };
        let encryptor = match &mut self.encryptor {
            Some(encryptor) => encryptor,
            none => none.insert(keys.encryptor().map_err(io_error("encrypt", &self.dir))?),
        };

        let envelope = encryptor.encrypt_in_place(CONTEXT, &mut self.pack);
        let appended = journal.append(&[&envelope.header, &self.pack, envelope.tag.as_ref()]);
        self.pack.clear();
        Ok(appended?)
    }
}

impl RecordUnpacker {
    pub(crate) fn new(dir: &Path) -> Self {
        Self { decryptor: DirectoryKeys::decryptor_of(dir), buffer: Vec::new() }
    }

    /// Calls `visit` with each record of a pack, or with `stored` itself if it is plain.
    pub(crate) fn unpack(&mut self, stored: &[u8], visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        if !is_encrypted(stored) {
            visit(stored);
            return Ok(());
        }

        stored.clone_into(&mut self.buffer);
        let mut pack = self.decryptor.decrypt_in_place(CONTEXT, &mut self.buffer)?;
        while let Some((length, rest)) = pack.split_first_chunk() {
            let parts = rest.split_at_checked(u32::from_le_bytes(*length) as usize);
            let (record, rest) = parts.ok_or(io::ErrorKind::InvalidData)?;
            visit(record);
            pack = rest;
        }
        Ok(())
    }
}

/// Like [`strobe_journal::read_between`], with packs opened.
pub(crate) fn read_between(
    dir: &Path,
    from: JournalPosition,
    through: JournalPosition,
    bytes_max: usize,
    visit: &mut dyn FnMut(&[u8]),
) -> Result<JournalPosition, JournalError> {
    let (mut unpacker, mut missing) = (RecordUnpacker::new(dir), None);
    let at = strobe_journal::read_between(dir, from, through, bytes_max, &mut |stored| {
        // A changed pack is skipped like any damaged record; the replay reports it.
        if let Some(why) = unpacker.unpack(stored, visit).err().filter(is_missing_key) {
            missing = Some(why);
        }
    })?;
    missing
        .map_or(Ok(at), |source| Err(JournalError::Io { doing: "read", path: dir.into(), source }))
}

/// Damage loses a whole pack, and one of this size is still in the first-level cache when it is encrypted.
const PACK_BYTES: usize = 16 << 10;
const CONTEXT: &[u8] = b"wal";
