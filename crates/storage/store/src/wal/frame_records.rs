//! Turns frames into WAL records, on several threads if the writer has helpers.
//!
//! ```text
//! push ──▶ waiting in its host's shard ──encode──▶ records ──drain──▶ the journal
//! ```
//!
//! One shard has all frames of a host, so these keep their order. The shards' encoders use different slots, and a
//! reader sees no difference to a file that one encoder wrote. A record stays until the journal has taken it, because
//! the next difference builds on it.

use super::record::{DELTA, FRAME, kind_byte};
use crate::{Durability, StoreError};
use bytes::Bytes;
use std::collections::VecDeque;
use strobe_wire::frame::delta::{DeltaEncoder, DeltaLimits};
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::ids::HostId;

/// The encoders of one WAL file. The writer's bound on uncommitted bytes covers what waits here.
#[derive(Debug, Default)]
pub(crate) struct FrameRecords {
    /// Empty until the first frame.
    shards: Vec<FrameShard>,
    waiting_bytes: usize,
}

/// Receives the kind and the body of a record.
pub(super) type AppendRecord<'a> = dyn FnMut(u8, &[u8]) -> Result<(), StoreError> + 'a;

#[derive(Debug)]
struct FrameShard {
    index: usize,
    encoder: DeltaEncoder,
    waiting: Vec<(Bytes, Durability)>,
    bodies: Vec<u8>,
    records: VecDeque<EncodedRecord>,
}

#[derive(Debug)]
struct EncodedRecord {
    kind: u8,
    /// Where it is in its shard's `bodies`.
    body: std::ops::Range<usize>,
}

impl FrameRecords {
    /// Takes a frame. Without helpers it is encoded at once, while it is in the CPU's cache.
    pub(crate) fn push(
        &mut self,
        host: HostId,
        frame: &Bytes,
        class: Durability,
        helpers: &HelperThreads,
    ) {
        if self.shards.is_empty() {
            let count = helpers.thread_count();
            self.shards.extend((0..count).map(|index| FrameShard::new(index, count)));
        }

        let index = usize::from(host.0.to_le_bytes()[0]) % self.shards.len();
        if let [only] = &mut self.shards[..] {
            only.encode(frame, class);
        } else {
            self.shards[index].waiting.push((frame.clone(), class));
            self.waiting_bytes += frame.len();
        }
    }

    /// Passes on the records of all frames so far. After an error, the next call continues with the one that failed.
    pub(crate) fn drain(
        &mut self,
        helpers: &HelperThreads,
        append: &mut AppendRecord<'_>,
    ) -> Result<(), StoreError> {
        if helpers.part_count(std::mem::take(&mut self.waiting_bytes), PART_BYTES_MIN) == 1 {
            self.shards.iter_mut().for_each(FrameShard::encode_waiting);
        } else {
            self.shards = helpers.run(std::mem::take(&mut self.shards), FrameShard::encode_waiting);
            self.shards.sort_unstable_by_key(|shard| shard.index);
        }
        self.shards.iter_mut().try_for_each(|shard| shard.drain(append))
    }
}

impl FrameShard {
    fn new(index: usize, count: usize) -> Self {
        Self {
            index,
            encoder: DeltaEncoder::new(DeltaLimits::FILE).for_share(index, count),
            waiting: Vec::new(),
            bodies: Vec::new(),
            records: VecDeque::new(),
        }
    }

    fn encode_waiting(&mut self) {
        let mut waiting = std::mem::take(&mut self.waiting);
        for (frame, class) in waiting.drain(..) {
            self.encode(&frame, class);
        }
        self.waiting = waiting;
    }

    /// The replay gets the frame's exact bytes, and reads it with the same checks as ingest.
    fn encode(&mut self, frame: &[u8], class: Durability) {
        let start = self.bodies.len();

        // A record that is copied to Redis has to stand alone.
        let is_delta = !class.is_copied() && self.encoder.encode(frame, &mut self.bodies).is_some();
        if !is_delta {
            self.bodies.truncate(start);
            self.bodies.extend_from_slice(frame);
        }
        let kind = if is_delta { DELTA } else { kind_byte(FRAME, class) };
        self.records.push_back(EncodedRecord { kind, body: start..self.bodies.len() });
    }

    fn drain(&mut self, append: &mut AppendRecord<'_>) -> Result<(), StoreError> {
        while let Some(record) = self.records.front() {
            append(record.kind, &self.bodies[record.body.clone()])?;
            self.records.pop_front();
        }

        // One large commit must not pin its buffer for the life of the file.
        self.bodies.clear();
        self.bodies.shrink_to(KEPT_BYTES_MAX);
        Ok(())
    }
}

/// The ticks of about 16 hosts.
const PART_BYTES_MIN: usize = 32 << 10;
const KEPT_BYTES_MAX: usize = 256 << 10;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::frame::delta::DeltaDecoder;
    use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
    use strobe_wire::ids::{BootId, SchemaId, Seq};
    use strobe_wire::random::SeededRandom;

    fn row(host: HostId, seq: u64) -> Bytes {
        let header = FrameHeader {
            kind: FrameKind::Row,
            host,
            boot: BootId(1),
            seq: Seq(seq),
            wall_ns: seq.cast_signed() * 1_000_000_000,
            boottime_ns: 0,
            schema: SchemaId(seq % 3),
        };
        let mut slot = [0; 256];
        let row = RowPayload { values: &[seq * seq, 7], valid: &[3], scores: &[] };
        let length = seal_row(&mut slot, &header, &row).unwrap();
        Bytes::copy_from_slice(&slot[..length])
    }

    #[test]
    fn one_decoder_reads_each_hosts_frames_in_order_although_appends_fail() {
        for helper_count in [0, 1, 3] {
            let helpers = HelperThreads::start("test", helper_count).unwrap();
            let mut random = SeededRandom::new(1);
            let mut records = FrameRecords::default();
            let mut decoder = DeltaDecoder::new(DeltaLimits::FILE);
            let mut sent = Vec::new();
            let mut found = Vec::new();

            for seq in 1..200 {
                for host in (0..9).map(HostId) {
                    let class =
                        if random.one_in(9) { Durability::WalRedis } else { Durability::Wal };
                    sent.push(row(host, seq));
                    records.push(host, &row(host, seq), class, &helpers);
                }
                let drained = records.drain(&helpers, &mut |kind, body| {
                    if seq < 199 && random.one_in(20) {
                        return Err(StoreError::Visitor("refused".to_owned()));
                    }
                    let frame = if kind == DELTA { decoder.decode(body).unwrap() } else { body };
                    found.push(Bytes::copy_from_slice(frame));
                    Ok(())
                });
                assert_eq!(drained.is_ok(), found.len() == sent.len());
            }

            for frames in [&mut sent, &mut found] {
                frames.sort_by_key(|frame| strobe_wire::frame::open(frame).unwrap().header.host);
            }
            assert!(sent == found, "{helper_count} helpers");
        }
    }
}
