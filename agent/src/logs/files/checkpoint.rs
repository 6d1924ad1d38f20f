//! The checkpoint file: a snapshot of all generations, followed by the changes since.
//!
//! ```text
//! file:   "strobe files 1\n" | record … | end of snapshot | record …
//! record: length, u16 LE | its complement | CRC-32 of the payload | payload: kind, …
//! ```
//!
//! A later record of a generation replaces an earlier one. A crash can tear only the last record, and nothing that was
//! sent depends on it. Anything else that fails its checksum is damage: it is skipped, and reported.

#![deny(clippy::indexing_slicing)]

use super::fingerprint::checksum;
use super::generation::{Generation, GenerationKey};
use super::table::GenerationTable;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use strobe_wire::logs::varint;
use strobe_wire::replace::replace_file;

/// Writes the checkpoint.
#[derive(Debug)]
pub(super) struct CheckpointWriter {
    path: PathBuf,
    /// `None` if the next save must write a new file.
    file: Option<File>,
    snapshot_bytes: usize,
    appended_bytes: usize,
    /// What is saved besides the table: the globs, and the generations that no glob selects at present.
    pub(super) retained: CheckpointContent,
}

#[derive(Debug, Default)]
pub(super) struct CheckpointContent {
    /// When each glob was first configured.
    pub(super) globs: BTreeMap<String, i64>,
    pub(super) generations: BTreeMap<GenerationKey, Box<Generation>>,
    pub(super) is_damaged: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SaveDurability {
    /// It survives a crash of the agent.
    Written,
    /// It survives a power failure.
    Synced,
}

impl CheckpointContent {
    /// Reads the checkpoint in `dir`. If there is none, the content is empty.
    pub(super) fn read(dir: &Path) -> io::Result<Self> {
        match fs::read(dir.join(FILE_NAME)) {
            Ok(bytes) => Ok(Self::parse(&bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    pub(super) fn parse(bytes: &[u8]) -> Self {
        let mut content = Self::default();
        let mut has_snapshot = false;
        let mut rest = bytes.strip_prefix(MAGIC).unwrap_or(bytes);
        while !rest.is_empty() {
            if let Some(payload) = take_record(&mut rest) {
                has_snapshot |= payload == [SNAPSHOT_END];
                content.is_damaged |= content.apply(payload).is_none();
            } else if !content.is_damaged && is_torn_tail(rest) {
                break;
            } else {
                content.is_damaged = true;
                rest.split_off_first();
            }
        }
        content.is_damaged |= !has_snapshot || !bytes.starts_with(MAGIC);
        content
    }

    fn apply(&mut self, mut payload: &[u8]) -> Option<()> {
        let input = &mut payload;
        let take_key = |input: &mut &[u8]| {
            varint::take(input).filter(|&key| key < u64::MAX / 2).map(GenerationKey)
        };
        match *input.split_off_first()? {
            GENERATION => drop(
                self.generations.insert(take_key(input)?, Box::new(Generation::decode(input)?)),
            ),
            REMOVAL => drop(self.generations.remove(&take_key(input)?)),
            GLOB => drop(
                self.globs
                    .insert(varint::take_text(input)?.to_owned(), varint::take_signed(input)?),
            ),
            SNAPSHOT_END => {}
            _ => return None,
        }
        Some(())
    }
}

impl CheckpointWriter {
    pub(super) fn new(dir: &Path, retained: CheckpointContent) -> Self {
        Self {
            path: dir.join(FILE_NAME),
            file: None,
            snapshot_bytes: 0,
            appended_bytes: 0,
            retained,
        }
    }

    /// Saves what has changed in `table`. After an error it all counts as unsaved.
    pub(super) fn save(
        &mut self,
        table: &mut GenerationTable,
        durability: SaveDurability,
    ) -> io::Result<()> {
        let is_short = self.appended_bytes < self.snapshot_bytes + APPENDED_BYTES_MIN;
        let file = match self.file.take().filter(|_| is_short) {
            Some(file) => self.append(file, table, durability)?,
            None => self.rewrite(table)?,
        };
        self.file = Some(file);

        for key in std::mem::take(&mut table.unsaved) {
            if let Some(end) = table.get(key).map(|generation| generation.fingerprint.end) {
                table[key].run.saved_end = end;
            }
        }
        Ok(())
    }

    /// Makes the file's time tell the next process since when nobody has looked, even if there is nothing to save.
    pub(super) fn note_stop(&mut self) {
        if self.file.as_mut().is_some_and(|file| write_record(file, &[SNAPSHOT_END]).is_err()) {
            self.file = None;
        }
    }

    fn append(
        &mut self,
        file: File,
        table: &GenerationTable,
        durability: SaveDurability,
    ) -> io::Result<File> {
        let mut out = BufWriter::new(file);
        for &key in &table.unsaved {
            self.appended_bytes += write_generation(&mut out, key, table.get(key))?;
        }
        let file = out.into_inner()?;
        if durability == SaveDurability::Synced {
            file.sync_data()?;
        }
        Ok(file)
    }

    fn rewrite(&mut self, table: &GenerationTable) -> io::Result<File> {
        let mut bytes = 0;
        let file = replace_file(&self.path, &self.path.with_extension("new"), 0o666, |file| {
            let mut out = BufWriter::new(file);
            out.write_all(MAGIC)?;
            for (text, &since_ns) in &self.retained.globs {
                let mut payload = vec![GLOB];
                varint::put_bytes(&mut payload, text.as_bytes());
                varint::put_signed(&mut payload, since_ns);
                bytes += write_record(&mut out, &payload)?;
            }
            for (&key, generation) in &self.retained.generations {
                bytes += write_generation(&mut out, key, Some(generation))?;
            }
            for key in table.keys() {
                bytes += write_generation(&mut out, key, table.get(key))?;
            }
            write_record(&mut out, &[SNAPSHOT_END])?;

            out.flush()
        })?;
        // Its directory may be new too.
        if let Some(directory) = self.path.ancestors().nth(2).filter(|path| path.is_dir()) {
            File::open(directory)?.sync_all()?;
        }
        self.snapshot_bytes = bytes;
        self.appended_bytes = 0;
        Ok(file)
    }
}

fn write_generation(
    out: &mut impl Write,
    key: GenerationKey,
    generation: Option<&Generation>,
) -> io::Result<usize> {
    let mut payload = Vec::with_capacity(256);
    payload.push(if generation.is_some() { GENERATION } else { REMOVAL });
    varint::put(&mut payload, key.0);
    if let Some(generation) = generation {
        generation.encode(&mut payload);
    }
    write_record(out, &payload)
}

fn write_record(out: &mut impl Write, payload: &[u8]) -> io::Result<usize> {
    let length =
        u16::try_from(payload.len()).map_err(|_| io::Error::other("a path is too long"))?;
    out.write_all(&length.to_le_bytes())?;
    out.write_all(&(!length).to_le_bytes())?;
    out.write_all(&checksum(payload).to_le_bytes())?;
    out.write_all(payload)?;
    Ok(HEADER_BYTES + payload.len())
}

fn take_record<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (record, rest) = input.split_at_checked(HEADER_BYTES + payload_length(input)?)?;
    let payload = record.get(HEADER_BYTES..)?;
    if record.get(4..HEADER_BYTES)? != checksum(payload).to_le_bytes() {
        return None;
    }
    *input = rest;
    Some(payload)
}

fn payload_length(record: &[u8]) -> Option<usize> {
    let &[low, high, not_low, not_high] = record.first_chunk()?;
    (low == !not_low && high == !not_high).then(|| u16::from_le_bytes([low, high]).into())
}

/// After a power failure, a file can also end in NULs.
fn is_torn_tail(rest: &[u8]) -> bool {
    rest.len() < HEADER_BYTES
        || payload_length(rest).is_some_and(|length| rest.len() < HEADER_BYTES + length)
        || rest.iter().all(|&byte| byte == 0)
}

pub(super) const FILE_NAME: &str = "files.checkpoint";
const MAGIC: &[u8] = b"strobe files 1\n";
const HEADER_BYTES: usize = 8;
/// The file is rewritten when the changes exceed the snapshot by this much.
const APPENDED_BYTES_MIN: usize = 256 << 10;

const GENERATION: u8 = 1;
const REMOVAL: u8 = 2;
const GLOB: u8 = 3;
const SNAPSHOT_END: u8 = 4;
