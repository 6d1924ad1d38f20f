//! How an uplink reports its state to the network loop.

use super::status::UplinkStatus;
use super::{UnackedFrame, Uplink, UplinkState};
use std::time::{Duration, Instant};
use strobe_wire::ids::Seq;
use strobe_wire::link::{ConnId, QuicLink};

impl Uplink {
    /// Returns the current status.
    #[must_use]
    pub fn status(&self) -> UplinkStatus {
        let mut status = UplinkStatus::default();
        self.show(&mut status);
        status
    }

    /// Like [`Self::status`], but updates `status` in place to avoid allocation.
    pub(crate) fn show(&self, status: &mut UplinkStatus) {
        // `quiet_ticks` is left alone, because the network loop counts it.
        let mine = &self.status;
        status.broker.clone_from(&mine.broker);
        status.last_error.clone_from(&mine.last_error);
        status.connections = mine.connections;
        status.frames_sent = mine.frames_sent;
        status.acknowledged_seq = mine.acknowledged_seq;
        status.unsendable = mine.unsendable;
        status.streaming = matches!(self.state, UplinkState::Streaming { .. });
        status.unacknowledged = self.unacknowledged.len();
        status.failures = self.back_off.failures();
    }

    /// Returns whether only live frames and acknowledgements are in flight, and no frame has waited for
    /// `late`.
    pub(crate) fn is_keeping_up(&self, now: Instant, late: Duration) -> bool {
        let streaming = matches!(self.state, UplinkState::Streaming { .. });
        let waited = |sent: &UnackedFrame| now.saturating_duration_since(sent.at);
        let acknowledged = self.unacknowledged.front().is_none_or(|sent| waited(sent) < late);

        streaming
            && acknowledged
            && self.chunks.is_empty()
            && self.spooled.is_none()
            && self.replay.is_idle()
            && self.renewing.is_none()
            && self.renewed.is_none()
            && self.fleet.is_quiet()
    }

    /// Returns for how long frames have waited for a broker, if that looks like an outage.
    pub(crate) fn outage(&self, now: Instant) -> Option<Duration> {
        let since = match self.state {
            UplinkState::Connecting { since, .. } => Some(since),
            _ => self.awaited().map(|reply| reply.since),
        };
        let waited = since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        let has_failed = self.back_off.failures() > 0 && self.session().is_none();
        (has_failed || waited >= OUTAGE_AFTER).then_some(waited)
    }

    /// Returns the last frame that a broker has acknowledged.
    pub(crate) fn acknowledged(&self) -> Seq {
        Seq(self.status.acknowledged_seq)
    }

    /// Returns whether a packet was lost since the last call.
    pub(crate) fn has_lost(&mut self, link: &mut QuicLink) -> bool {
        let traffic = self.conn().and_then(|conn| Some((conn, link.traffic(conn)?.lost)));
        let before = std::mem::replace(&mut self.lost_packets, traffic);

        // The count starts again with each connection.
        before.zip(traffic).is_some_and(|(before, now)| before.0 == now.0 && before.1 < now.1)
    }

    /// Returns the connection on which a broker has accepted this host's session.
    #[must_use]
    pub fn session(&self) -> Option<ConnId> {
        self.conn().filter(|_| matches!(self.state, UplinkState::Streaming { .. }))
    }

    /// Returns whether a broker is connected and has acknowledged everything sent.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self.state, UplinkState::Streaming { .. }) && self.unacknowledged.is_empty()
    }
}

/// A broker that is well answers sooner, so its agents write nothing to their disks.
const OUTAGE_AFTER: Duration = Duration::from_secs(2);
