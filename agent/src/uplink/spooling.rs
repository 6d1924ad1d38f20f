//! When an uplink moves frames to the spool, and when it replays them.

use super::{Uplink, UplinkState};
use crate::ring::RingReader;
use crate::schemas::SchemaTableState;
use crate::spool::Spool;
use std::time::Instant;
use strobe_wire::ids::BootId;
use strobe_wire::link::QuicLink;

impl Uplink {
    /// Moves the oldest frames of a filling ring to the spool while no broker is connected. A broker that
    /// cannot keep up is disconnected, so that this can happen.
    pub fn spill(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        spool: &mut Spool,
        table: &SchemaTableState,
    ) {
        match self.conn().filter(|_| !matches!(self.state, UplinkState::Connecting { .. })) {
            None => {
                self.spool_held(spool);
                spool.spill(now, ring, table);
                // A connection that is being made is about to send its greeting, which needs the new range.
                self.note_spooled(spool);
            }
            // The last quarter is a reserve for the time in which QUIC still holds the frames it was given.
            Some(conn) if ring.slots() * 3 <= ring.occupied() * 4 => {
                self.hang_up(
                    now,
                    link,
                    ring,
                    conn,
                    "the broker is accepting frames too slowly, and the ring is filling up",
                );
            }
            Some(_) => {}
        }
    }

    /// Updates what the next greeting says about the spool.
    fn note_spooled(&mut self, spool: &Spool) {
        // A range of zeros says that the spool has only frames of earlier boots.
        self.spooled =
            (!spool.is_empty()).then(|| spool.boot_range().unwrap_or(0..=0).into_inner());
    }

    /// Sends what waits in the spool, as far as the broker keeps up with it.
    pub fn replay(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        spool: &mut Spool,
        table: &SchemaTableState,
    ) {
        self.note_spooled(spool);
        let UplinkState::Streaming { conn, .. } = self.state else { return };

        let through = self.replay.release(spool, BootId(self.hello.boot));
        self.status.acknowledged_seq = self.status.acknowledged_seq.max(through);
        self.replay.send(now, link, conn, spool, table);
    }
}
