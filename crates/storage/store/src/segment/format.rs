//! A segment's chunks and footer, and how they are found in a damaged file. [`super`] shows the layout.

use super::schema_codec::take_schema;
use super::stray_markers::hide_stray_markers;
use crate::StoreError;
use crate::block::{Block, BlockData};
use crate::encryption::pages::PagedFile;
use crate::error::io_error;
use rkyv::rancor::Failure;
use rkyv::{Archive, Deserialize, Serialize};
use std::path::Path;
use strobe_wire::schema::Labels;

/// The index at the end of a segment.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SegmentFooter {
    /// 0: raw samples.
    pub(crate) step_ms: u32,
    /// Every row before this time from the WAL files up to `wal_through` is sealed. In a rollup it is `i64::MIN`, or
    /// [`RESTORED_CUT_MS`].
    pub(crate) cut_ms: i64,
    /// In a rollup this is instead the number of the newest segment that it was made from.
    pub(crate) wal_through: u64,
    pub(crate) sources: Vec<(u128, Labels)>,
    /// Each schema's id and offset. Schemas are a tenth of one host's file, so the footer does not repeat
    /// them.
    pub(crate) schemas: Vec<(u64, u64)>,
    /// Sorted by source, schema and time.
    pub(crate) entries: Vec<FooterEntry>,
}

/// Marks minutes that were made again, in a field that earlier versions do not read in a rollup.
pub(crate) const RESTORED_CUT_MS: i64 = i64::MIN + 1;

/// Where a block is.
#[derive(
    Archive, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default,
)]
pub(crate) struct FooterEntry {
    pub(crate) source: u128,
    pub(crate) schema: u64,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) offset: u64,
    pub(crate) length: u32,
}

/// A chunk whose checksum is right, decompressed.
pub(super) struct SegmentChunk {
    pub(super) kind: u32,
    pub(super) payload: Vec<u8>,
    /// Its length in the file, header included.
    pub(super) stored_bytes: u64,
}

pub(super) fn read_footer(
    file: &PagedFile,
    path: &Path,
    bytes: u64,
    damage: &mut Vec<String>,
) -> Result<SegmentFooter, StoreError> {
    let mut footer = match try_footer(file, bytes) {
        Some(footer) => footer,
        None => {
            damage.push(format!(
                "{}: the footer is damaged; scanned the file for blocks instead",
                path.display()
            ));
            scan_chunks(file, path, bytes, damage)?
        }
    };
    hide_stray_markers(file, &mut footer);
    Ok(footer)
}

pub(super) fn try_footer(file: &PagedFile, bytes: u64) -> Option<SegmentFooter> {
    let mut trailer = [0; TRAILER_BYTES];
    file.read_exact_at(&mut trailer, bytes.checked_sub(TRAILER_BYTES as u64)?).ok()?;
    let (at, rest) = trailer.split_first_chunk::<8>()?;
    let (sum, magic) = rest.split_first_chunk::<4>()?;
    if magic != TRAILER_MAGIC || u32::from_le_bytes(*sum) != crc32c::crc32c(at) {
        return None;
    }

    let SegmentChunk { kind, payload, .. } = read_chunk(file, u64::from_le_bytes(*at), bytes)?;
    (kind == FOOTER).then(|| rkyv::from_bytes::<SegmentFooter, Failure>(&payload).ok()).flatten()
}

/// Reads the chunk at offset `at` of a file of `bytes` bytes. Returns `None` if it is damaged.
pub(super) fn read_chunk(file: &PagedFile, at: u64, bytes: u64) -> Option<SegmentChunk> {
    let mut head = [0; CHUNK_HEADER_BYTES];
    file.read_exact_at(&mut head, at).ok()?;
    let (magic, rest) = head.split_first_chunk::<4>()?;
    let (fields, sum) = rest.split_first_chunk::<8>()?;
    let (kind, length) = fields.split_first_chunk::<4>()?;
    let length = u32::from_le_bytes(length.try_into().ok()?);

    // The length is not verified yet, so it is checked against the file before anything is allocated.
    let end = at.checked_add(CHUNK_HEADER_BYTES as u64)?.checked_add(u64::from(length))?;
    if *magic != CHUNK_MAGIC || bytes < end {
        return None;
    }
    let mut payload = vec![0; length as usize];
    file.read_exact_at(&mut payload, at + CHUNK_HEADER_BYTES as u64).ok()?;

    // The checksum covers the kind and the length too, so a damaged header cannot pass as another chunk.
    let found = crc32c::crc32c_append(crc32c::crc32c(fields), &payload);
    if *sum != found.to_le_bytes() {
        return None;
    }

    let (kind, stored_bytes) =
        (u32::from_le_bytes(*kind), CHUNK_HEADER_BYTES as u64 + u64::from(length));
    if kind & PACKED == 0 {
        return Some(SegmentChunk { kind, payload, stored_bytes });
    }
    let (raw, packed) = payload.split_first_chunk::<4>()?;
    let raw = u32::from_le_bytes(*raw) as usize;
    let payload = zstd::bulk::decompress(packed, raw.min(PACKED_BYTES_MAX)).ok()?;
    Some(SegmentChunk { kind: kind & !PACKED, payload, stored_bytes })
}

/// Reads the chunk at offset `at` if it is of this kind. Another one, which may be large, is not read.
pub(super) fn read_chunk_of_kind(file: &PagedFile, at: u64, kind: u32) -> Option<SegmentChunk> {
    let mut stored = [0; 4];
    file.read_exact_at(&mut stored, at.checked_add(CHUNK_MAGIC.len() as u64)?).ok()?;
    (u32::from_le_bytes(stored) & !PACKED == kind).then(|| read_chunk(file, at, file.bytes()))?
}

/// Rebuilds a footer from the intact chunks.
pub(super) fn scan_chunks(
    file: &PagedFile,
    path: &Path,
    bytes: u64,
    damage: &mut Vec<String>,
) -> Result<SegmentFooter, StoreError> {
    // A rebuilt footer has no cut, so the replay skips no rows on account of a damaged segment.
    let mut footer = SegmentFooter::default();
    let mut at = 0;
    while at + (CHUNK_HEADER_BYTES as u64) <= bytes {
        let Some(SegmentChunk { kind, payload, stored_bytes }) = read_chunk(file, at, bytes) else {
            // The trailer is as long as a chunk's header, but it is no chunk and no damage.
            if at + TRAILER_BYTES as u64 == bytes {
                break;
            }

            // A damaged chunk's length cannot be trusted, so the next chunk is found by its magic.
            damage.push(format!("{} at byte {at}: skipped a damaged chunk", path.display()));
            match find_magic(file, path, at + 1, bytes)? {
                Some(next) => at = next,
                None => break,
            }
            continue;
        };

        match kind {
            SOURCE => footer.sources.extend(rkyv::from_bytes::<_, Failure>(&payload).ok()),
            SCHEMA => {
                footer.schemas.extend(take_schema(&payload).ok().map(|schema| (schema.id().0, at)));
            }
            BLOCK => {
                if let Ok(block) = Block::open(BlockData::Memory(&payload)) {
                    footer.step_ms = block.meta.step_ms;
                    footer.entries.push(FooterEntry {
                        source: block.meta.source,
                        schema: block.meta.schema,
                        first_ms: block.first_ms,
                        last_ms: block.last_ms,
                        offset: at + CHUNK_HEADER_BYTES as u64,
                        length: u32::try_from(payload.len()).unwrap_or(u32::MAX),
                    });
                }
            }
            _ => {}
        }
        at += stored_bytes;
    }
    footer.entries.sort_unstable();
    Ok(footer)
}

/// Returns the first offset from `at` on where a chunk may begin.
fn find_magic(
    file: &PagedFile,
    path: &Path,
    at: u64,
    bytes: u64,
) -> Result<Option<u64>, StoreError> {
    let mut buffer = vec![0; 1 << 16];
    let mut base = at;
    while base < bytes {
        let found = file.salvage_at(&mut buffer, base).map_err(io_error("read", path))?;
        let window = buffer.get(..found).unwrap_or(&[]);
        if let Some(place) = window.windows(4).position(|four| four == CHUNK_MAGIC) {
            return Ok(Some(base + place as u64));
        }
        if found < 4 {
            break;
        }

        // Reads overlap by three bytes, as the magic may straddle two of them.
        base += found as u64 - 3;
    }
    Ok(None)
}

/// Serializes with rkyv, where only allocation could fail.
pub(crate) fn serialize<T>(value: &T) -> Vec<u8>
where
    T: for<'a> Serialize<
        rkyv::api::high::HighSerializer<
            rkyv::util::AlignedVec,
            rkyv::ser::allocator::ArenaHandle<'a>,
            Failure,
        >,
    >,
{
    rkyv::to_bytes::<Failure>(value).expect("plain data in memory is serializable").to_vec()
}

pub(super) const CHUNK_MAGIC: [u8; 4] = *b"SGC1";
pub(super) const TRAILER_MAGIC: [u8; 4] = *b"SGE1";
pub(super) const CHUNK_HEADER_BYTES: usize = 16;
pub(super) const TRAILER_BYTES: usize = 16;
pub(super) const SOURCE: u32 = 1;
pub(super) const SCHEMA: u32 = 2;
pub(super) const BLOCK: u32 = 3;
pub(super) const FOOTER: u32 = 4;
/// See [`super::sample_times`].
pub(super) const TIMES: u32 = 5;
/// A flag on a chunk's kind: the payload is its uncompressed length as a u32, and a zstd frame.
pub(super) const PACKED: u32 = 1 << 8;
/// Enough for the footer of a hundred thousand hosts.
pub(super) const PACKED_BYTES_MAX: usize = 256 << 20;
/// How many damaged places of one file are reported.
pub(super) const DAMAGE_MAX: usize = 100;
