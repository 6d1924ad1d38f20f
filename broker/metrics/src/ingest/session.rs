//! The state of one session: its sender, where its frames come from, and the schemas that it has announced.

use super::host_clock::HostClock;
use super::refusal::SessionRefusal;
use foldhash::HashMap;
use std::collections::VecDeque;
use strobe_wire::frame::FrameHeader;
use strobe_wire::ids::{BootId, HostId, SchemaId};

/// An open session.
#[derive(Debug)]
pub(super) struct IngestSession {
    pub(super) host: HostId,
    /// The boot whose frames are being sent.
    pub(super) boot: BootId,
    /// The boot that the hello named. Only in a replay can it differ from `boot`.
    pub(super) hello_boot: BootId,
    pub(super) clock: Option<HostClock>,
    pub(super) certificate: [u8; 32],
    pub(super) interval_ms: i64,
    /// When the hello or the last frame arrived.
    pub(super) heard_ms: i64,
    pub(super) origin: FrameOrigin,
    /// How far other brokers have acknowledged a boot. Set only in a cluster, for a host with a spool.
    pub(super) elsewhere: Option<(BootId, u64)>,
    /// The number of columns of each schema.
    pub(super) schemas: HashMap<SchemaId, usize>,
    /// The keys of `schemas`, in the order in which they are evicted.
    pub(super) schema_order: VecDeque<SchemaId>,
    /// Those with a series that contradicts the labels of the host's token.
    pub(super) forbidden: Vec<SchemaId>,
}

/// Where a session's frames come from. This decides whether earlier frames can still arrive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FrameOrigin {
    /// The agent's ring, from its oldest frame on. Frames before the first will not come.
    Live { begun: bool },
    /// The ring of an agent with a spool, from which frames before the first may still come.
    BesideSpool { first: Option<u64> },
    /// The spool, which is sent in order. No frame that it skips will come.
    Spool,
}

impl FrameOrigin {
    /// Notes a frame's arrival. Returns whether the frames missing before it will never come.
    pub(super) fn closes_holes(&mut self, seq: u64) -> bool {
        match self {
            Self::Live { begun } => !std::mem::replace(begun, true),
            Self::BesideSpool { first } => {
                first.get_or_insert(seq);
                false
            }
            Self::Spool => true,
        }
    }
}

impl IngestSession {
    /// Returns whether its frames still come.
    pub(super) fn is_alive(&self, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.heard_ms) < ALIVE_MS.max(3 * self.interval_ms)
    }

    /// Checks that a frame is of this session's host and boot.
    pub(super) fn check_sender(&mut self, header: &FrameHeader) -> Result<(), SessionRefusal> {
        if header.host != self.host {
            return Err(SessionRefusal::Identity { certified: self.host, claimed: header.host });
        }

        // A spool outlives its agent, so a replay may move on from one boot to the next.
        if header.boot != self.boot {
            if self.origin != FrameOrigin::Spool {
                return Err(SessionRefusal::Boot { wanted: self.boot, claimed: header.boot });
            }
            self.boot = header.boot;
        }
        Ok(())
    }

    /// Checks that a row's schema has been announced, and has `found` columns.
    pub(super) fn check_width(&self, schema: SchemaId, found: usize) -> Result<(), SessionRefusal> {
        let wanted = *self.schemas.get(&schema).ok_or(SessionRefusal::UnknownSchema(schema))?;
        if found == wanted { Ok(()) } else { Err(SessionRefusal::Width { schema, wanted, found }) }
    }

    /// Returns the number up to which frames of `boot` that the spool lacks are at another broker.
    pub(super) fn acknowledged_elsewhere(&self, boot: BootId) -> u64 {
        match self.elsewhere {
            None => 0,
            Some((known, seq)) if known == boot => seq,
            // Nothing is known here of an earlier boot, so in a cluster none of its holes counts as a loss.
            // The agent itself reports what was damaged in its spool.
            Some(_) => u64::MAX,
        }
    }
}
/// A session that has sent a frame this recently, or within three of its intervals, counts as alive.
const ALIVE_MS: i64 = 3_000;
