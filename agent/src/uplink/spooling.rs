//! When an uplink moves frames to the spool, and when it replays them.

use super::{Uplink, UplinkState};
use crate::ring::RingReader;
use crate::schemas::SchemaTableState;
use crate::spool::Spool;
use std::time::{Duration, Instant};
use strobe_wire::frame;
use strobe_wire::ids::BootId;
use strobe_wire::link::QuicLink;

impl Uplink {
    /// Empties the ring: into the spool while no broker is connected, and into memory while one is expected to
    /// answer soon. A broker that cannot keep up is disconnected.
    pub fn spill(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        spool: &mut Spool,
        table: &SchemaTableState,
    ) {
        // A broker that has crashed is noticed only after a while, which counts towards the delay.
        if matches!(self.state, UplinkState::Streaming { .. }) {
            self.spool_due = self.awaited().map(|reply| reply.since + FIRST_SPOOL_DELAY);
        }

        match self.conn().filter(|_| !matches!(self.state, UplinkState::Connecting { .. })) {
            None => {
                self.spool_held(spool);
                // What is only in the ring is lost if the agent is killed.
                let is_due = now >= *self.spool_due.get_or_insert(now + FIRST_SPOOL_DELAY);
                if is_due || self.is_awaited {
                    self.spool_due = Some(now + SPOOL_INTERVAL);
                    spool.keep(ring, table, ring.slots());
                    spool.flush(now);
                } else {
                    spool.spill(now, ring, table);
                }

                // A connection that is being made is about to send its greeting, which needs the new range.
                self.note_spooled(spool);
            }
            // A small ring, or a large tick, fills it within one round trip. That says nothing about the broker.
            Some(_) if ring.needs_emptying() && self.may_hold(now) => self.hold_ring(ring, table),
            // The last quarter is a reserve for the time in which QUIC still holds the frames it was given.
            Some(conn) if ring.slots() * 3 <= ring.occupied() * 4 || ring.lacks_room_for_tick() => {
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

    /// Moves the held frames to the spool. Call it only without a session, and before the ring's frames go there.
    pub(crate) fn spool_held(&mut self, spool: &mut Spool) {
        self.held.move_to(spool);
    }

    /// Held frames would not outlast a crash, so they may wait only briefly.
    fn may_hold(&self, now: Instant) -> bool {
        !self.held.is_full() && self.awaited().is_none_or(|reply| now < reply.since + HOLD_TIME_MAX)
    }

    /// Moves all frames out of the ring, whether they were sent or not.
    fn hold_ring(&mut self, ring: &mut RingReader, table: &SchemaTableState) {
        ring.rewind();
        while self.hold_next(ring, table) {}

        let sent_seq = self.unacknowledged.iter().map(|sent| sent.seq).max();
        self.held.mark_taken(sent_seq.unwrap_or(0));
        self.unacknowledged.iter_mut().for_each(|sent| sent.ticket = None);
    }

    /// Moves the ring's unread frames out of it, as far as there is room for them.
    pub(super) fn hold_unread(&mut self, ring: &mut RingReader, table: &SchemaTableState) {
        while !self.held.is_full() && self.hold_next(ring, table) {}
    }

    /// Returns whether the ring had another frame.
    fn hold_next(&mut self, ring: &mut RingReader, table: &SchemaTableState) -> bool {
        let Some(slot) = ring.next() else { return false };
        match frame::open(&slot).map(|frame| frame.header) {
            Ok(header) => self.held.push(header, &slot, table),
            Err(_) => self.status.unsendable += 1,
        }
        let ticket = slot.ticket();
        ring.release(ticket);
        true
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
        self.status.unsendable += std::mem::take(&mut self.replay.unsendable);
    }
}

/// A broker that is well answers long before this, even on a loaded machine.
const HOLD_TIME_MAX: Duration = Duration::from_secs(5);
/// A start, a redirect or a failover takes less, and needs no disk.
const FIRST_SPOOL_DELAY: Duration = Duration::from_secs(4);
/// Each time costs a sync of the disk.
const SPOOL_INTERVAL: Duration = Duration::from_secs(3);
