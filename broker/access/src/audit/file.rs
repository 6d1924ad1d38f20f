//! The audit log's file: appending, reading by chunks, and rewriting it without its oldest entries.
//!
//! An index in memory says where a chunk of about [`CHUNK_BYTES`] begins, so that a page of old entries costs no
//! more than a page of new ones. A rewrite goes to a second file, which replaces the first when it is on disk.

use super::chain::{AuditHead, ChainVerifier};
use super::record::AuditRecord;
use std::borrow::Cow;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use strobe_wire::at_rest;

#[derive(Debug)]
pub(super) struct AuditFile {
    dir: PathBuf,
    file: File,
    pub(super) index: ChunkIndex,
}

/// Where the chunks of a file begin, and where it ends.
#[derive(Debug, Default)]
pub(super) struct ChunkIndex {
    /// The first stands just after the header.
    starts: Vec<FilePlace>,
    pub(super) end: FilePlace,
}

/// A place between two lines.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FilePlace {
    pub(super) offset: u64,
    /// The chain up to here.
    pub(super) head: AuditHead,
}

/// Reads whole lines, and keeps its file even if a rewrite replaces that.
pub(super) struct LineReader {
    path: PathBuf,
    reader: BufReader<File>,
    offset: u64,
}

impl AuditFile {
    /// Opens the file in `dir`, creating it if there is none.
    pub(super) fn open(dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE);
        let mut this = Self {
            dir: dir.to_owned(),
            file: open_to_append(&path)?,
            index: ChunkIndex::default(),
        };
        // A crash during a rewrite leaves its draft behind.
        drop(std::fs::remove_file(dir.join(DRAFT)));

        // A broken chain is reported, but does not keep the broker from starting.
        let (mut lines, mut chain) = (this.read_from(0)?, ChainVerifier::default());
        while let Some(line) = lines.next_line()? {
            chain.take(&line);
            this.index.extend_to(FilePlace { offset: lines.offset, head: chain.end });
        }
        for why in chain.into_problems() {
            log::error!("{}: {why}", path.display());
        }

        // A torn last line belongs to a request that was never answered, so nothing is lost with it.
        if lines.offset < this.file.metadata()?.len() {
            log::warn!("{}: removed an incomplete last entry, left by a crash", path.display());
            this.file.set_len(lines.offset)?;
            this.file.sync_all()?;
        }

        if lines.offset == 0 {
            let log = getrandom::u64().map_err(|why| io::Error::other(why.to_string()))?;
            this.rewrite(FilePlace { offset: 0, head: AuditHead { log, ..AuditHead::default() } })?;
        }
        Ok(this)
    }

    /// Appends a record, which is on disk when this returns.
    pub(super) fn append(&mut self, mut record: AuditRecord) -> io::Result<()> {
        record.shorten();
        let head = self.index.end.head.link(&mut record)?;
        let line = self.encode(&serde_json::to_vec(&record)?)?;

        let before = self.file.metadata()?.len();
        if let Err(why) = self.file.write_all(&line).and_then(|()| self.file.sync_data()) {
            // Half a line would become the beginning of the next one.
            self.file.set_len(before)?;
            return Err(why);
        }
        self.index.extend_to(FilePlace { offset: before + line.len() as u64, head });
        Ok(())
    }

    pub(super) fn read_from(&self, offset: u64) -> io::Result<LineReader> {
        let path = self.dir.join(FILE);
        let mut file = File::open(&path)?;
        file.seek(SeekFrom::Start(offset))?;
        Ok(LineReader { path, reader: BufReader::new(file), offset })
    }

    /// Replaces the file by one with only the entries after `start`.
    pub(super) fn rewrite(&mut self, start: FilePlace) -> io::Result<()> {
        // A draft that has filled the disk must not stay.
        self.copy_and_replace(start)
            .inspect_err(|_| drop(std::fs::remove_file(self.dir.join(DRAFT))))
    }

    fn copy_and_replace(&mut self, start: FilePlace) -> io::Result<()> {
        let mut draft = BufWriter::new(open_to_append(&self.dir.join(DRAFT))?);
        let (mut chain, mut index) = (ChainVerifier::default(), ChunkIndex::default());

        // Lines are copied with their hashes, so a rewrite does not mend a chain that was tampered with.
        let (mut lines, mut next) =
            (self.read_from(start.offset)?, Some(start.head.header_line()?));
        while let Some(line) = next {
            let stored = self.encode(&line)?;
            draft.write_all(&stored)?;
            chain.take(&line);
            let offset = index.end.offset + stored.len() as u64;
            index.extend_to(FilePlace { offset, head: chain.end });
            next = lines.next_line()?;
        }

        // Going on from another end would have the brokers agree on a forged chain.
        if 0 < start.offset && chain.end != self.index.end.head {
            return Err(io::Error::other("it is not the file that this broker wrote"));
        }
        let file = draft.into_inner()?;
        file.sync_all()?;
        std::fs::rename(self.dir.join(DRAFT), self.dir.join(FILE))?;
        (self.file, self.index) = (file, index);

        // A new name only survives a crash if its directory is synced too.
        File::open(&self.dir)?.sync_all()
    }

    fn encode(&self, line: &[u8]) -> io::Result<Vec<u8>> {
        Ok([&*at_rest::encrypt_line(&self.dir.join(FILE), line)?, b"\n"].concat())
    }
}

impl ChunkIndex {
    /// Returns the start of the chunk that holds the entry `number`, unless that was removed.
    pub(super) fn chunk_of(&self, number: u64) -> Option<FilePlace> {
        let count = self.starts.partition_point(|start| start.head.entries < number);
        self.starts.get(count.checked_sub(1)?).copied()
    }

    /// Returns the start of the first chunk at or after `offset`.
    pub(super) fn chunk_from(&self, offset: u64) -> FilePlace {
        self.starts.iter().copied().find(|start| offset <= start.offset).unwrap_or(self.end)
    }

    fn extend_to(&mut self, end: FilePlace) {
        if self.starts.last().is_none_or(|start| start.offset + CHUNK_BYTES <= end.offset) {
            self.starts.push(end);
        }
        self.end = end;
    }
}

impl LineReader {
    /// Returns the next whole line, without its line end.
    pub(super) fn next_line(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        let read = (&mut self.reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? as u64;

        // A line without a newline is a torn end, unless it is merely over the limit, which is damage.
        if line.pop() != Some(b'\n') && read < LINE_BYTES_MAX {
            return Ok(None);
        }
        self.offset += read;

        // A line that cannot be decrypted stays as it is, and is then reported like any other damaged one.
        let plain = at_rest::decrypt_line(&self.path, &line).map(Cow::into_owned);
        Ok(Some(plain.unwrap_or(line)))
    }
}

fn open_to_append(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

/// The log's name in the state directory.
pub(super) const FILE: &str = "audit.log";
const DRAFT: &str = "audit.log.new";
const CHUNK_BYTES: u64 = 32 << 10;
/// Room for the texts and states of a shortened record, at six bytes a character, and then encrypted.
const LINE_BYTES_MAX: u64 = 256 << 10;
