//! Reads the files of one Prometheus block. Only its symbols and the positions of its series are held in memory.

use serde::Deserialize;
use std::collections::HashMap;
use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, BufReader, ErrorKind, Read};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_formats::tsdb::{self, ChunkSamples, IndexedSeries, TsdbError};
use strobe_wire::logs::varint;

/// What `meta.json` says.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct BlockInfo {
    #[serde(skip)]
    pub(super) dir: PathBuf,
    pub(super) ulid: String,
    pub(super) min_time: i64,
    /// Exclusive.
    pub(super) max_time: i64,
    #[serde(default)]
    stats: BlockStatistics,
    #[serde(default)]
    thanos: serde_json::Value,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BlockStatistics {
    num_samples: f64,
}

pub(super) struct BlockReader {
    index: BlockFile,
    chunks: HashMap<u64, BlockFile>,
    symbols: Vec<Box<str>>,
    deleted: HashMap<u64, Vec<RangeInclusive<i64>>>,
    /// Those of one target are adjacent, since the store compresses them together.
    pub(super) series_offsets: Vec<u64>,
}

struct BlockFile {
    name: String,
    file: File,
    length: u64,
}

struct BlockRecord {
    body: Vec<u8>,
    end: u64,
}

impl BlockInfo {
    pub(super) fn read(dir: &Path) -> io::Result<Self> {
        let bytes = BlockFile::open(dir, "meta.json")?.read_all()?;
        let json = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes);
        let info: Self = serde_json::from_slice(json).map_err(|why| damage("meta.json", why))?;
        if info.min_time < 0 || info.max_time <= info.min_time {
            return Err(damage("meta.json", "its times are invalid"));
        }
        // Without those labels, the series of different servers would be mixed.
        if info.thanos["labels"].as_object().is_some_and(|it| !it.is_empty()) {
            return Err(damage("meta.json", "Thanos' external labels are not supported"));
        }
        Ok(Self { dir: dir.to_owned(), ..info })
    }

    /// Leaves out the samples from `end_ms` on. Returns whether any are left.
    pub(super) fn cut(&mut self, end_ms: i64) -> bool {
        self.stats.num_samples -= self.samples_from(end_ms);
        self.max_time = self.max_time.min(end_ms);
        self.min_time < self.max_time
    }

    /// Returns an encoding that this version cannot read, if an intact chunk has one. Damage is left to the import.
    pub(super) fn unknown_encoding(&self) -> Option<u8> {
        let mut names =
            fs::read_dir(self.dir.join("chunks")).ok()?.flatten().map(|entry| entry.file_name());
        names.find_map(|name| {
            BlockFile::open(&self.dir, &format!("chunks/{}", name.to_str()?))
                .ok()?
                .unknown_encoding()
        })
    }

    /// Estimates how many of its samples are at `from_ms` or later.
    pub(super) fn samples_from(&self, from_ms: i64) -> f64 {
        let share =
            self.max_time.saturating_sub(from_ms) as f64 / (self.max_time - self.min_time) as f64;
        self.stats.num_samples * share.clamp(0.0, 1.0)
    }
}

impl BlockReader {
    /// Opens a block, and verifies its index and tombstones.
    pub(super) fn open(dir: &Path) -> io::Result<Self> {
        let index = BlockFile::open(dir, "index")?;
        if index.read(0, 5)? != INDEX_HEADER {
            return Err(damage("index", "it is not an index of version 2"));
        }
        let contents =
            index.verified(index.length.saturating_sub(CONTENTS_BYTES + 4), CONTENTS_BYTES)?.body;
        let sections =
            Vec::from_iter(contents.as_chunks().0.iter().copied().map(u64::from_be_bytes));
        let symbol_bytes =
            index.read(sections[0], 4)?.into_iter().fold(0, |sum, byte| sum << 8 | u64::from(byte));
        let symbols = tsdb::read_symbols(&index.verified(sections[0] + 4, symbol_bytes)?.body)
            .ok_or_else(|| damage("index", TsdbError::Malformed))?;

        let mut chunks = HashMap::new();
        for entry in fs::read_dir(dir.join("chunks")).map_err(|why| damage("chunks", why))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if let Ok(number) = name.parse() {
                chunks.insert(number, BlockFile::open(dir, &format!("chunks/{name}"))?);
            }
        }
        let mut block = Self {
            index,
            chunks,
            symbols,
            deleted: read_tombstones(dir)?,
            series_offsets: Vec::new(),
        };

        let end =
            sections[2..].iter().copied().filter(|start| *start >= sections[1]).min().unwrap_or(0);
        let mut offset = sections[1].min(block.index.length);
        let mut found = Vec::new();
        while let start = offset.next_multiple_of(SERIES_ALIGNMENT)
            && start < end
        {
            let record = block.index.record(start, 0)?;
            let mut labels = block.parse_series(&record, &(0..=0))?.labels;
            labels.retain(|it| matches!(it.name, "job" | "instance"));
            let target = Vec::from_iter(labels.iter().map(|it| it.value));
            found.push([BuildHasherDefault::<DefaultHasher>::new().hash_one(target), start]);
            offset = record.end;
        }
        found.sort_unstable();
        block.series_offsets = found.into_iter().map(|[_, offset]| offset).collect();
        Ok(block)
    }

    pub(super) fn series(
        &self,
        offset: u64,
        times: &RangeInclusive<i64>,
    ) -> io::Result<IndexedSeries<'_>> {
        self.parse_series(&self.index.record(offset, 0)?, times)
    }

    /// Returns the samples of a chunk that lie in `times`, and are not deleted from the series at `series_offset`.
    pub(super) fn chunk(
        &self,
        position: u64,
        times: &RangeInclusive<i64>,
        series_offset: u64,
    ) -> io::Result<ChunkSamples> {
        let number = (position >> 32) + 1;
        let file = self
            .chunks
            .get(&number)
            .ok_or_else(|| damage(&format!("chunks/{number:06}"), "it is missing"))?;
        let mut samples = ChunkSamples::default();
        // A chunk's length does not count its encoding.
        let record = file.record(position & u64::from(u32::MAX), 1)?;
        tsdb::decode_chunk(&record.body, &mut samples).map_err(|why| match why {
            TsdbError::Encoding(_) => io::Error::new(ErrorKind::Unsupported, why),
            _ => damage(&file.name, why),
        })?;

        let deleted =
            self.deleted.get(&(series_offset / SERIES_ALIGNMENT)).map_or(&[][..], Vec::as_slice);
        let is_kept =
            |at_ms: &i64| times.contains(at_ms) && !deleted.iter().any(|it| it.contains(at_ms));
        samples.floats.retain(|it| is_kept(&it.at_ms));
        samples.histograms.retain(|it| is_kept(&it.at_ms));
        Ok(samples)
    }

    fn parse_series(
        &self,
        record: &BlockRecord,
        times: &RangeInclusive<i64>,
    ) -> io::Result<IndexedSeries<'_>> {
        tsdb::read_series(&record.body, &self.symbols, times)
            .ok_or_else(|| damage("index", TsdbError::Malformed))
    }
}

impl BlockFile {
    fn open(dir: &Path, name: &str) -> io::Result<Self> {
        let file = File::open(dir.join(name))
            .map_err(|why| io::Error::new(why.kind(), damage(name, why)))?;
        Ok(Self { name: name.to_owned(), length: file.metadata()?.len(), file })
    }

    /// Reads a length, and a record that is `extra_bytes` longer.
    fn record(&self, offset: u64, extra_bytes: u64) -> io::Result<BlockRecord> {
        let head = self.read(offset, 5)?;
        let mut rest = &head[..];
        let length = varint::take(&mut rest)
            .filter(|it| *it <= RECORD_BYTES_MAX)
            .ok_or_else(|| damage(&self.name, TsdbError::Malformed))?;
        self.verified(offset + (head.len() - rest.len()) as u64, length + extra_bytes)
    }

    fn verified(&self, offset: u64, length: u64) -> io::Result<BlockRecord> {
        let mut body = self.read(offset, length + 4)?;
        body.truncate(tsdb::verified(&body).map_err(|why| damage(&self.name, why))?.len());
        Ok(BlockRecord { body, end: offset + length + 4 })
    }

    /// Goes from chunk to chunk by their lengths.
    fn unknown_encoding(&self) -> Option<u8> {
        let mut reader = BufReader::with_capacity(1 << 16, &self.file);
        let mut offset = 0;
        let mut next = CHUNKS_HEADER_BYTES;
        loop {
            // A length, an encoding and a count; a checksum follows.
            let mut head = [0; 6];
            reader
                .seek_relative((next - offset).try_into().ok()?)
                .and_then(|()| reader.read_exact(&mut head))
                .ok()?;
            offset = next + head.len() as u64;
            let mut rest = &head[..];
            let length = varint::take(&mut rest)?;
            if !tsdb::is_known_encoding(*rest.first()?) {
                return self.record(next, 1).ok()?.body.first().copied();
            }
            next = (offset - rest.len() as u64).checked_add(length + 5)?;
        }
    }

    fn read_all(&self) -> io::Result<Vec<u8>> {
        self.read(0, self.length)
    }

    fn read(&self, offset: u64, length: u64) -> io::Result<Vec<u8>> {
        if offset.saturating_add(length) > self.length {
            return Err(damage(&self.name, "it is cut short"));
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        self.file.read_exact_at(&mut bytes, offset).map_err(|why| damage(&self.name, why))?;
        Ok(bytes)
    }
}

fn read_tombstones(dir: &Path) -> io::Result<HashMap<u64, Vec<RangeInclusive<i64>>>> {
    let bytes = match BlockFile::open(dir, "tombstones") {
        Err(why) if why.kind() == ErrorKind::NotFound => return Ok(HashMap::new()),
        opened => opened?.read_all()?,
    };
    let body =
        bytes.strip_prefix(&TOMBSTONES_HEADER).ok_or(TsdbError::Malformed).and_then(tsdb::verified);
    body.and_then(|it| tsdb::read_tombstones(it).ok_or(TsdbError::Malformed))
        .map_err(|why| damage("tombstones", why))
}

fn damage(file: &str, why: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("{file}: {why}"))
}

const INDEX_HEADER: [u8; 5] = [0xba, 0xaa, 0xd7, 0x00, 2];
const TOMBSTONES_HEADER: [u8; 5] = [0x01, 0x30, 0xba, 0x30, 1];
/// The offsets of six sections, of which the symbols and the series are the first.
const CONTENTS_BYTES: u64 = 48;
const CHUNKS_HEADER_BYTES: u64 = 8;
const SERIES_ALIGNMENT: u64 = 16;
const RECORD_BYTES_MAX: u64 = 16 << 20;
