//! The manifest: which segments exist, and how much of the WAL they replace.
//!
//! It is replaced atomically. A segment is durable before a manifest lists it, and a file is removed only after a
//! manifest that does not need it is durable. So a crash leaves at most some files that the next start removes.

#![deny(clippy::indexing_slicing)]

use crate::chunk::TimeBounds;
use crate::directory::{MANIFEST_FILE, StoreDirectory};
use crate::error::{LogStoreError, damaged};
use crate::segment::index::SegmentSummary;
use std::sync::Arc;
use strobe_wire::logs::varint;

/// The contents of the manifest.
#[derive(Debug, Default)]
pub(crate) struct Manifest {
    pub(crate) segments: Vec<SegmentSummary>,
    pub(crate) checkpoint: Arc<WalCheckpoint>,
    pub(crate) losses: Vec<DataLoss>,
    /// Whether it was read from a file that is not encrypted.
    pub(crate) is_plain: bool,
}

/// The writer's state at the end of a WAL file. Replay continues from it.
#[derive(Debug, Default)]
pub(crate) struct WalCheckpoint {
    /// The number of that file.
    pub(crate) wal_through: u64,
    /// The encoded coverage.
    pub(crate) coverage: Vec<u8>,
}

/// Damage that a start found, and that has no file left to show it. Scans of its time warn about it.
#[derive(Clone, Debug)]
pub(crate) struct DataLoss {
    pub(crate) times: TimeBounds,
    pub(crate) warning: String,
}

impl Manifest {
    pub(crate) fn load(dir: &StoreDirectory) -> Result<Self, LogStoreError> {
        let path = dir.root.join(MANIFEST_FILE);
        let file = dir.load(MANIFEST_FILE)?.ok_or_else(|| damaged(&path, "the file is missing"))?;
        let manifest = Self::decode(&file.bytes).ok_or_else(|| damaged(&path, "malformed list"))?;
        Ok(Self { is_plain: !file.was_encrypted, ..manifest })
    }

    pub(crate) fn save(&self, dir: &StoreDirectory) -> Result<(), LogStoreError> {
        let mut out = Vec::new();
        varint::put(&mut out, self.segments.len() as u64);
        self.segments.iter().for_each(|summary| summary.encode(&mut out));

        DataLoss::encode_all(&self.losses, &mut out);
        varint::put(&mut out, self.checkpoint.wal_through);
        varint::put_bytes(&mut out, &self.checkpoint.coverage);
        dir.save(MANIFEST_FILE, &out)
    }

    fn decode(mut bytes: &[u8]) -> Option<Self> {
        let input = &mut bytes;
        let segments = (0..varint::take(input)?).map(|_| SegmentSummary::take(input));
        let segments = segments.collect::<Option<_>>()?;

        let losses = DataLoss::take_all(input)?;
        let wal_through = varint::take(input)?;
        let checkpoint =
            Arc::new(WalCheckpoint { wal_through, coverage: varint::take_bytes(input)?.to_vec() });
        input.is_empty().then_some(Self { segments, checkpoint, losses, is_plain: false })
    }
}

impl DataLoss {
    /// Adds it to a list. If that is full, the first one covers its time too.
    pub(crate) fn add_to(self, losses: &mut Vec<Self>) {
        let is_full = losses.len() >= LOSSES_MAX;
        match losses.iter_mut().find(|loss| is_full || loss.warning == self.warning) {
            Some(loss) => loss.times = loss.times.union(self.times),
            None => losses.push(self),
        }
    }

    pub(crate) fn encode_all(losses: &[Self], out: &mut Vec<u8>) {
        varint::put(out, losses.len() as u64);
        for loss in losses {
            loss.times.encode(0, out);
            varint::put_bytes(out, loss.warning.as_bytes());
        }
    }

    pub(crate) fn take_all(input: &mut &[u8]) -> Option<Vec<Self>> {
        let losses = (0..varint::take(input)?).map(|_| {
            let times = TimeBounds::take(input, 0)?;
            Some(Self { times, warning: varint::take_text(input)?.to_owned() })
        });
        losses.collect()
    }
}

const LOSSES_MAX: usize = 100;
