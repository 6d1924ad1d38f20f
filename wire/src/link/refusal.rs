//! Ends a connection within a few round trips when the peer's machine says that its port is closed.
//!
//! A killed process sends no close, but its kernel answers each datagram with ICMP "port unreachable". Anybody
//! can forge that (RFC 9000, section 14.2.1, says the same of other ICMP messages), so it only raises a doubt:
//! the peer is pinged, and any datagram from it settles the doubt.
//!
//! Kernels limit the rate of these messages and firewalls drop them. So they speed up a timeout, and replace none.

use super::endpoint::QuicLink;
use super::event::{CloseReason, LinkEvent};
use super::slot::{ConnId, ConnectionPhase, PortDoubt};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

impl QuicLink {
    /// Has a dialled connection end early if its port is found closed; see [`CloseReason::PortClosed`].
    pub fn watch_port(&mut self, conn: ConnId) {
        if self.slot(conn).is_some() && !self.watched_ports.contains(&conn) {
            self.watched_ports.push(conn);
        }
    }

    /// Reports that a datagram to `remote` was answered with "port unreachable".
    pub(crate) fn on_port_unreachable(&mut self, now: Instant, remote: SocketAddr) {
        // A socket of both families reports IPv4 addresses in their IPv6 form.
        let canonical = |at: SocketAddr| SocketAddr::new(at.ip().to_canonical(), at.port());

        for index in 0..self.watched_ports.len() {
            let Some(&conn) = self.watched_ports.get(index) else { break };
            let Some(slot) = self.slot(conn) else { continue };
            if canonical(slot.quic.remote_address()) != canonical(remote) {
                continue;
            }

            // The ping is refused in its turn, which must not prolong the doubt.
            let received = slot.quic.stats().udp_rx.datagrams;
            if slot.port_doubt.is_some_and(|doubt| doubt.received == received) {
                continue;
            }
            let until = now + (3 * slot.quic.rtt()).max(DOUBT_MIN);
            slot.port_doubt = Some(PortDoubt { received, until });
            slot.quic.ping();
            self.settle(now, conn.index);
        }
    }

    /// Closes a connection whose doubt has run out unanswered.
    pub(super) fn judge_port(&mut self, now: Instant, index: u32) {
        let Some(slot) = self.slot_at(index) else { return };
        let Some(doubt) = slot.port_doubt.take_if(|doubt| doubt.until <= now) else { return };
        if slot.phase == ConnectionPhase::Closed
            || slot.quic.stats().udp_rx.datagrams != doubt.received
        {
            return;
        }

        let conn = ConnId { index, generation: slot.generation };
        self.events.push_back(LinkEvent::Closed { conn, why: CloseReason::PortClosed });
        self.close(now, conn, &CloseReason::PortClosed.to_string());
    }
}

/// A live transport may hold its acknowledgement back for 25 ms.
const DOUBT_MIN: Duration = Duration::from_millis(40);
