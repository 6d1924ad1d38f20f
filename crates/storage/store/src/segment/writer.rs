//! Writes a segment: [`SegmentWriter::new`], then the blocks source by source, then
//! [`SegmentWriter::finish`].

use super::format::{
    BLOCK, CHUNK_HEADER_BYTES, CHUNK_MAGIC, FOOTER, FooterEntry, PACKED, SCHEMA, SOURCE,
    SegmentFooter, TIMES, TRAILER_BYTES, TRAILER_MAGIC, serialize,
};
use super::reader::Segment;
use super::sample_times::SampleTimes;
use super::schema_codec::put_schema;
use super::stray_markers::has_stray_marker;
use crate::StoreError;
use crate::block::encode::{LEVEL_LISTS, LEVEL_SEALED};
use crate::block::{Block, BlockData};
use crate::encryption::pages::PagedWriter;
use crate::error::io_error;
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use strobe_journal::disk;
use strobe_wire::schema::{Labels, Schema};

/// A segment file being written.
#[derive(Debug)]
pub(crate) struct SegmentWriter {
    path: PathBuf,
    out: PagedWriter,
    offset: u64,
    footer: SegmentFooter,
    /// The ids of the schemas written so far.
    schemas: HashSet<u64>,
}

impl SegmentWriter {
    pub(crate) fn new(path: PathBuf, step_ms: u32) -> Result<Self, StoreError> {
        let out =
            PagedWriter::create(&path.with_extension("part")).map_err(io_error("make", &path))?;
        let footer = SegmentFooter { step_ms, ..SegmentFooter::default() };
        Ok(Self { path, out, offset: 0, footer, schemas: HashSet::new() })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.footer.entries.is_empty()
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a block, preceded by its source's labels and its schema if they are not in the file yet.
    pub(crate) fn write_block(
        &mut self,
        labels: &Labels,
        schema: &Schema,
        bytes: &[u8],
    ) -> Result<(), StoreError> {
        // The index entry is taken from the block's own header, so the two cannot disagree.
        let block = Block::open(BlockData::Memory(bytes)).map_err(|why| StoreError::Corrupt {
            path: self.path.clone(),
            offset: 0,
            why: why.to_string(),
        })?;

        // The footer has the labels too. The chunk is for the scan that replaces a damaged footer.
        let meta = block.meta;
        if self.footer.sources.last().is_none_or(|last| last.0 != meta.source) {
            let entry = (meta.source, labels.clone());
            self.write_chunk(SOURCE, &serialize(&entry))?;
            self.footer.sources.push(entry);
        }
        if self.schemas.insert(meta.schema) {
            let place = (meta.schema, self.offset);
            self.write_chunk(SCHEMA, &put_schema(schema))?;
            self.footer.schemas.push(place);
        }

        // The entry points past the chunk's header: a block has checksums of its own, and is read in parts.
        let offset = self.offset + CHUNK_HEADER_BYTES as u64;
        self.write_chunk(BLOCK, bytes)?;
        self.footer.entries.push(FooterEntry {
            source: meta.source,
            schema: meta.schema,
            first_ms: block.first_ms,
            last_ms: block.last_ms,
            offset,
            length: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
        });
        Ok(())
    }

    /// Writes the sample times of the block that was written last, unless they take more than `bytes_max`.
    pub(crate) fn write_times(
        &mut self,
        times: &SampleTimes,
        bytes_max: usize,
    ) -> Result<(), StoreError> {
        let packed = self.pack(&times.encode(), LEVEL_SEALED)?;
        if bytes_max < packed.len() { Ok(()) } else { self.write_chunk(TIMES | PACKED, &packed) }
    }

    /// Removes a file to which nothing was written.
    pub(crate) fn discard(self) {
        let part = self.path.with_extension("part");
        if let Err(error) = disk::remove(&part) {
            log::warn!("cannot remove the empty {} until the next start: {error}", part.display());
        }
    }

    /// Ends the file, syncs it and gives it its name.
    pub(crate) fn finish(mut self, cut_ms: i64, wal_through: u64) -> Result<Segment, StoreError> {
        self.footer.cut_ms = cut_ms;
        self.footer.wal_through = wal_through;

        // Readers find blocks by binary search.
        self.footer.entries.sort_unstable();
        let at = self.offset.to_le_bytes();
        let footer = serialize(&self.footer);
        self.write_chunk(FOOTER, &footer)?;
        let trailer = [&at[..], &crc32c::crc32c(&at).to_le_bytes(), &TRAILER_MAGIC].concat();
        let part = self.path.with_extension("part");
        self.out.write_all(&trailer).map_err(io_error("write", &part))?;

        // The data must be durable before the name is, or a crash could leave a torn segment.
        let file = self.out.finish().map_err(io_error("write", &part))?;
        file.sync_data().map_err(io_error("sync", &part))?;
        disk::rename(&part, &self.path).map_err(io_error("rename", &part))?;
        let dir = self.path.parent().unwrap_or_else(|| Path::new("."));
        if let Err(error) = disk::sync_dir(dir) {
            // Its rows will be sealed again into another file, and the next start must not find both. If
            // this one cannot be removed, readers deduplicate the rows.
            if let Err(error) = disk::remove(&self.path) {
                log::warn!(
                    "cannot remove {}, whose rows will be stored twice: {error}",
                    self.path.display()
                );
            }
            return Err(io_error("sync", dir)(error));
        }

        // A rewrite copies such a marker with its block.
        if self.footer.entries.iter().any(has_stray_marker) {
            return Ok(Segment::open(&self.path, &mut Vec::new())?.segment);
        }
        let bytes = self.offset + TRAILER_BYTES as u64;
        Ok(Segment::new(self.path, bytes, &self.footer))
    }

    fn pack(&self, payload: &[u8], level: i32) -> Result<Vec<u8>, StoreError> {
        let compressed = zstd::bulk::compress(payload, level);
        let compressed = compressed.map_err(io_error("compress a part of", &self.path))?;
        let raw = u32::try_from(payload.len()).unwrap_or(u32::MAX);
        Ok([&raw.to_le_bytes()[..], &compressed].concat())
    }

    fn write_chunk(&mut self, kind: u32, payload: &[u8]) -> Result<(), StoreError> {
        // Names compress to a quarter; uncompressed they were a quarter of one host's file. Blocks are
        // compressed already.
        let packed;
        let (kind, payload) = match kind {
            SCHEMA | FOOTER => {
                packed = self.pack(payload, LEVEL_LISTS)?;
                (kind | PACKED, &packed[..])
            }
            _ => (kind, payload),
        };

        let length = u32::try_from(payload.len()).unwrap_or(u32::MAX);
        let head = [kind.to_le_bytes(), length.to_le_bytes()].concat();
        let sum = crc32c::crc32c_append(crc32c::crc32c(&head), payload);
        for part in [&CHUNK_MAGIC[..], &head, &sum.to_le_bytes(), payload] {
            self.out.write_all(part).map_err(io_error("write", &self.path))?;
        }
        self.offset += (CHUNK_HEADER_BYTES + payload.len()) as u64;
        Ok(())
    }
}
