//! A WAL record: one byte for its kind, then a frame as it arrived or a value serialized by rkyv.

use crate::Durability;
use crate::labels::SeriesName;
use crate::segment::serialize;
use rkyv::rancor::Failure;
use rkyv::{Archive, Deserialize, Serialize};
use strobe_wire::schema::{Labels, Schema};

/// A record read back.
#[derive(Debug)]
pub(crate) enum WalRecord<'a> {
    Schema(Schema),
    Labels(u128, Labels),
    Frame(&'a [u8]),
    /// A row as an item of `frame::delta`, relative to the earlier ones of its file. Never of class `wal+redis`.
    Delta(&'a [u8]),
    Samples(SamplesRecord),
    /// See [`super::series_records`]. Neither is ever of class `wal+redis`.
    Definitions(&'a [u8]),
    NumberedSamples(&'a [u8]),
}

/// Samples of one remote-write series.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub(crate) struct SamplesRecord {
    pub(crate) source: u128,
    pub(crate) name: String,
    pub(crate) labels: Labels,
    pub(crate) samples: Vec<(i64, u64)>,
}

pub(crate) fn encode_schema(schema: &Schema) -> Vec<u8> {
    serialize(schema)
}

pub(crate) fn encode_labels(source: u128, labels: &Labels) -> Vec<u8> {
    serialize(&(source, labels.clone()))
}

pub(crate) fn encode_samples(source: u128, series: &SeriesName, samples: &[(i64, u64)]) -> Vec<u8> {
    serialize(&SamplesRecord {
        source,
        name: series.name.clone(),
        labels: series.labels.clone(),
        samples: samples.to_vec(),
    })
}

/// Returns whether an encoded record is of class `wal+redis`.
pub(crate) fn is_copied(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|kind| kind & COPIED != 0)
}

/// Returns the first byte of a record of this kind and class.
pub(crate) fn kind_byte(kind: u8, class: Durability) -> u8 {
    if class.is_copied() { kind | COPIED } else { kind }
}

/// Decodes a record. Returns `None` if this version cannot read it.
pub(crate) fn decode(bytes: &[u8]) -> Option<WalRecord<'_>> {
    let (&kind, body) = bytes.split_first()?;
    match kind & !COPIED {
        SCHEMA => rkyv::from_bytes::<_, Failure>(body).ok().map(WalRecord::Schema),
        LABELS => rkyv::from_bytes::<(u128, Labels), Failure>(body)
            .ok()
            .map(|(source, labels)| WalRecord::Labels(source, labels)),
        FRAME => Some(WalRecord::Frame(body)),
        DELTA => Some(WalRecord::Delta(body)),
        SAMPLES => rkyv::from_bytes::<_, Failure>(body).ok().map(WalRecord::Samples),
        DEFINITIONS => Some(WalRecord::Definitions(body)),
        NUMBERED_SAMPLES => Some(WalRecord::NumberedSamples(body)),
        _ => None,
    }
}

pub(crate) const SCHEMA: u8 = 1;
pub(crate) const LABELS: u8 = 2;
pub(crate) const FRAME: u8 = 3;
pub(crate) const SAMPLES: u8 = 4;
pub(crate) const DEFINITIONS: u8 = 5;
pub(crate) const NUMBERED_SAMPLES: u8 = 6;
pub(crate) const DELTA: u8 = 7;
/// A flag in the kind byte of frames and samples whose durability is `wal+redis`.
const COPIED: u8 = 0x80;
