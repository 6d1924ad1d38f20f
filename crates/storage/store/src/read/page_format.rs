//! The bytes of a page, which carries part of a selection from one broker to another.
//!
//! ```text
//! page:   version, store id in Redis 8, 0 (unused), notes, next,
//!         zstd(sources)
//! source: id 16, labels, sections varint, (schema: length varint, bytes; block: length varint, bytes)…
//! ```
//!
//! A section is a list of columns and a block. The block holds their samples, each column with its own
//! times, or their rollup rows, each of which says which step it covers. A page of names has
//! no blocks.
//!
//! Each note is a text: the JSON of a `SentNote`, or in version 3 a sentence (`released_notes`).

use super::released_notes;
use crate::block::codec::{ByteCursor, put_varint};
use crate::segment::schema_codec::take_schema;
use crate::{DecodeError, Note, TimeRange};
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
    /// How many series the source had. Only version 0.1.3 needs it.
    pub(super) of: usize,
    /// A checksum of the series before `series`, to detect a change of order.
    pub(super) sent: u32,
}

/// A decoded page.
#[derive(Debug, Default)]
pub(crate) struct PeerPage {
    /// The sender's store id in Redis. `None` without Redis.
    pub(crate) store: Option<u64>,
    pub(crate) notes: PageNotes,
    pub(crate) next: Option<PageCursor>,
    pub(crate) sources: Vec<PageSource>,
}

/// What a page says of the data that its sender lacks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct PageNotes {
    /// Raw samples are complete only from then on. The requester plans by this, so that every broker plans alike.
    pub(crate) raw_from_ms: Option<i64>,
    /// The same for minutes.
    pub(crate) minutes_from_ms: Option<i64>,
    pub(crate) others: Vec<Note>,
}

/// One part of [`PageNotes`]. The names are a format.
#[derive(Serialize, Deserialize)]
enum SentNote {
    RawFrom(i64),
    MinutesFrom(i64),
    RetentionCut { removed: String, largest: String },
    RestoreGap(TimeRange),
    LateSamples,
    Incomplete(String),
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
        out.extend(self.store.unwrap_or(0).to_le_bytes());

        put_varint(&mut out, 0);
        let notes =
            if version < VERSION { released_notes::write(&self.notes) } else { self.notes.write() };
        put_varint(&mut out, notes.len() as u64);
        notes.iter().for_each(|note| put_text(&mut out, note));
        let next = self.next.as_ref().map(|next| serde_json::to_string(next).unwrap_or_default());
        put_text(&mut out, &next.unwrap_or_default());
        put_varint(&mut out, count);
        put_varint(&mut out, sources.len() as u64);

        // Names are most of a page without samples, and blocks are compressed already.
        out.extend(zstd::bulk::compress(sources, PACK_LEVEL).unwrap_or_default());
        out
    }

    /// Decodes a page from another broker.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut cursor = ByteCursor(bytes);
        let [version] = cursor.array::<1>()?;
        if !(RELEASED_VERSION..=VERSION).contains(&version) {
            return Err(DecodeError::PageVersion {
                found: version,
                oldest: RELEASED_VERSION,
                newest: VERSION,
            });
        }

        // Zero and the empty text stand for absent fields.
        let store = Some(u64::from_le_bytes(cursor.array()?)).filter(|store| *store != 0);
        let _unused = cursor.varint()?;
        let mut notes = Vec::new();
        for _ in 0..cursor.varint()? {
            notes.push(take_text(&mut cursor)?);
        }
        let notes =
            if version < VERSION { released_notes::read(notes) } else { PageNotes::read(&notes)? };
        let next = take_text(&mut cursor)?;
        let next = match next.as_str() {
            "" => None,
            text => Some(serde_json::from_str(text)?),
        };

        // Decompression allocates the length that the peer declares, so it is bounded first.
        let (count, length) = (cursor.varint()?, cursor.varint()?);
        let length = usize::try_from(length).ok().filter(|length| *length <= MESSAGE_BYTES_MAX);
        let length = length.ok_or(DecodeError::Malformed("its page is too large"))?;
        let body = zstd::bulk::decompress(cursor.0, length)?;

        // `count` comes from the peer too, so nothing is reserved by it.
        let mut cursor = ByteCursor(&body);
        let mut sources = Vec::new();
        for _ in 0..count {
            sources.push(take_source(&mut cursor)?);
        }
        Ok(Self { store, notes, next, sources })
    }
}

impl PageNotes {
    fn write(&self) -> Vec<String> {
        let horizons = [
            self.raw_from_ms.map(SentNote::RawFrom),
            self.minutes_from_ms.map(SentNote::MinutesFrom),
        ];
        let others = self.others.iter().cloned().map(|note| match note {
            Note::RetentionCut { removed, largest } => SentNote::RetentionCut { removed, largest },
            Note::RestoreGap(span) => SentNote::RestoreGap(span),
            Note::LateSamples => SentNote::LateSamples,
            other => SentNote::Incomplete(other.to_string()),
        });
        let all = horizons.into_iter().flatten().chain(others);
        all.map(|note| serde_json::to_string(&note).expect("it has no map")).collect()
    }

    fn read(texts: &[String]) -> serde_json::Result<Self> {
        let mut notes = Self::default();
        for text in texts {
            match serde_json::from_str(text)? {
                SentNote::RawFrom(from_ms) => notes.raw_from_ms = Some(from_ms),
                SentNote::MinutesFrom(from_ms) => notes.minutes_from_ms = Some(from_ms),
                SentNote::RetentionCut { removed, largest } => {
                    notes.others.push(Note::RetentionCut { removed, largest });
                }
                SentNote::RestoreGap(span) => notes.others.push(Note::RestoreGap(span)),
                SentNote::LateSamples => notes.others.push(Note::LateSamples),
                SentNote::Incomplete(text) => notes.others.push(Note::Incomplete(text)),
            }
        }
        Ok(notes)
    }
}

fn take_source(cursor: &mut ByteCursor<'_>) -> Result<PageSource, DecodeError> {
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

fn take_text(cursor: &mut ByteCursor<'_>) -> Result<String, DecodeError> {
    String::from_utf8(take_bytes(cursor)?.to_vec()).map_err(DecodeError::from)
}

fn take_bytes<'a>(cursor: &mut ByteCursor<'a>) -> Result<&'a [u8], DecodeError> {
    let length = usize::try_from(cursor.varint()?)?;
    cursor.slice(length)
}

/// The newest version of a page that this broker writes and reads.
pub const VERSION: u8 = 4;
/// That of version 0.1.3.
pub(super) const RELEASED_VERSION: u8 = 3;
const PACK_LEVEL: i32 = 1;
