//! The bytes of a page, which carries part of a selection from one broker to another.
//!
//! ```text
//! page:   version, (from 2 on) store id in Redis 8, step that would answer instead varint, notes, next,
//!         zstd(sources)
//! source: id 16, labels, sections varint, (schema: length varint, bytes; block: length varint, bytes)…
//! ```
//!
//! A section is a list of columns and a block. The block holds their samples, each column with its own
//! times, or their rollup rows; from version 3 on each row says which step it covers. A page of names has
//! no blocks.

use crate::block::codec::{ByteCursor, put_varint};
use crate::segment::schema_codec::take_schema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use strobe_wire::limits::MESSAGE_BYTES_MAX;
use strobe_wire::schema::{Labels, Schema};

/// Where a page ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PageCursor {
    /// The source's id, as 32 hex digits.
    pub(super) source: String,
    /// The next series of that source.
    pub(super) series: usize,
    /// How many series the source had, to detect a change between pages.
    pub(super) of: usize,
    /// A checksum of the series before `series`, to detect a change of order. An older requester drops it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sent: Option<u32>,
}

/// A decoded page.
#[derive(Debug, Default)]
pub(crate) struct PeerPage {
    /// Set if only rollups of this step reach back far enough. The page is otherwise empty then.
    pub(crate) coarser_ms: Option<i64>,
    /// The sender's store id in Redis. `None` without Redis, and in version 1.
    pub(crate) store: Option<u64>,
    /// Warnings about missing data.
    pub(crate) notes: Vec<String>,
    pub(crate) next: Option<PageCursor>,
    pub(crate) sources: Vec<PageSource>,
}

#[derive(Debug)]
pub(crate) struct PageSource {
    pub(crate) id: u128,
    pub(crate) labels: Labels,
    pub(crate) sections: Vec<(Schema, Arc<Vec<u8>>)>,
}

impl PeerPage {
    pub(super) fn write(&self, version: u8, count: u64, sources: &[u8]) -> Vec<u8> {
        let mut out = vec![version];
        if 1 < version {
            out.extend(self.store.unwrap_or(0).to_le_bytes());
        }

        put_varint(&mut out, self.coarser_ms.map_or(0, i64::unsigned_abs));
        put_varint(&mut out, self.notes.len() as u64);
        self.notes.iter().for_each(|note| put_text(&mut out, note));
        let next = self.next.as_ref().map(|next| serde_json::to_string(next).unwrap_or_default());
        put_text(&mut out, &next.unwrap_or_default());
        put_varint(&mut out, count);
        put_varint(&mut out, sources.len() as u64);

        // Names are most of a page without samples, and blocks are compressed already.
        out.extend(zstd::bulk::compress(sources, PACK_LEVEL).unwrap_or_default());
        out
    }

    /// Decodes a page from another broker.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, String> {
        let mut cursor = ByteCursor(bytes);
        let [version] = cursor.array::<1>()?;
        if !(1..=newest()).contains(&version) {
            return Err(format!(
                "its page has format version {version}, but this broker supports 1 to {}",
                newest()
            ));
        }

        // Zero and the empty text stand for absent fields.
        let store = if 1 < version { Some(u64::from_le_bytes(cursor.array()?)) } else { None };
        let store = store.filter(|store| *store != 0);
        let coarser_ms = i64::try_from(cursor.varint()?).ok().filter(|step| *step != 0);
        let mut notes = Vec::new();
        for _ in 0..cursor.varint()? {
            notes.push(take_text(&mut cursor)?);
        }
        let next = take_text(&mut cursor)?;
        let next = match next.as_str() {
            "" => None,
            text => Some(serde_json::from_str(text).map_err(|why| why.to_string())?),
        };

        // Decompression allocates the length that the peer declares, so it is bounded first.
        let (count, length) = (cursor.varint()?, cursor.varint()?);
        let length = usize::try_from(length).ok().filter(|length| *length <= MESSAGE_BYTES_MAX);
        let length = length.ok_or("its page is too large")?;
        let body = zstd::bulk::decompress(cursor.0, length).map_err(|why| why.to_string())?;

        // `count` comes from the peer too, so nothing is reserved by it.
        let mut cursor = ByteCursor(&body);
        let mut sources = Vec::new();
        for _ in 0..count {
            sources.push(take_source(&mut cursor)?);
        }
        Ok(Self { coarser_ms, store, notes, next, sources })
    }
}

fn take_source(cursor: &mut ByteCursor<'_>) -> Result<PageSource, String> {
    let id = cursor.u128()?;
    let mut labels = Vec::new();
    for _ in 0..cursor.varint()? {
        let name = take_text(cursor)?;
        labels.push((name, take_text(cursor)?));
    }

    let mut sections = Vec::new();
    for _ in 0..cursor.varint()? {
        let schema = take_schema(take_bytes(cursor)?)?;
        sections.push((schema, Arc::new(take_bytes(cursor)?.to_vec())));
    }
    Ok(PageSource { id, labels: Labels::new(labels), sections })
}

pub(super) fn put_text(out: &mut Vec<u8>, text: &str) {
    put_varint(out, text.len() as u64);
    out.extend(text.as_bytes());
}

fn take_text(cursor: &mut ByteCursor<'_>) -> Result<String, String> {
    String::from_utf8(take_bytes(cursor)?.to_vec()).map_err(|why| why.to_string())
}

fn take_bytes<'a>(cursor: &mut ByteCursor<'a>) -> Result<&'a [u8], String> {
    let length = usize::try_from(cursor.varint()?).map_err(|why| why.to_string())?;
    cursor.slice(length)
}

/// Returns the newest page version that this broker writes. It reads all earlier ones too.
pub fn newest() -> u8 {
    if strobe_wire::message::is_previous() { VERSION - 1 } else { VERSION }
}

const VERSION: u8 = 3;
const PACK_LEVEL: i32 = 1;
