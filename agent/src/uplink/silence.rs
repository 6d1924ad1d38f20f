//! Detects a broker that has gone silent.
//!
//! A slow broker acknowledges frames late, but its transport still answers within a round trip. So silence
//! means that *no datagram at all* has come while a reply is awaited. The broker is then pinged twice and,
//! after a grace period, left ([`SilenceLimits`]). On a slow path both periods grow with the round trip, so
//! that one lost datagram is tolerated.
//!
//! On an overloaded machine even the transport can be that late, and each new connection adds to the load. So after a
//! second false alarm both periods are longer for a while ([`FalseAlarms`]).

use std::time::{Duration, Instant};
use strobe_wire::link::{ConnId, IDLE_TIMEOUT, QuicLink};

/// Tracks when the connection last received anything.
#[derive(Debug, Default)]
pub(super) struct SilenceDetector {
    /// The connection's count of received datagrams.
    received: u64,
    received_at: Option<Instant>,
    /// When the first ping was sent, and how many have been sent.
    doubted: Option<(Instant, u32)>,
    /// The round trip, as estimated.
    rtt: Duration,
}

/// On which connection a reply is awaited, and since when.
#[derive(Clone, Copy, Debug)]
pub(super) struct AwaitedReply {
    pub(super) conn: ConnId,
    pub(super) since: Instant,
}

/// How long a silent broker is waited for.
#[derive(Clone, Copy, Debug)]
pub(super) struct SilenceLimits {
    /// The silence before the first ping. A live transport answers within a round trip plus 25 ms.
    doubt_after: Duration,
    grace: Duration,
    /// A longer round trip than this does not extend the waits.
    rtt_max: Duration,
    /// How many times as long false alarms may make the waits.
    extension_max: u32,
}

/// Remembers that a broker which was left for its silence was only slow.
#[derive(Debug, Default)]
pub(super) struct FalseAlarms {
    count: u32,
    /// When a silent broker was last left.
    left_at: Option<Instant>,
}

impl FalseAlarms {
    pub(super) fn note_departure(&mut self, now: Instant) {
        self.left_at = Some(now);
    }

    /// Notes that the broker that was left has completed a handshake.
    pub(super) fn note_return(&mut self, now: Instant) {
        // After a longer time, the old connection would have ended anyway.
        if self.left_at.is_some_and(|left_at| now < left_at + IDLE_TIMEOUT) {
            self.count = self.count.saturating_add(1);
        }
    }

    pub(super) fn forget_old(&mut self, now: Instant) {
        if self.left_at.is_some_and(|left_at| left_at + REMEMBERED <= now) {
            *self = Self::default();
        }
    }

    /// Returns how long to wait where `usual` would do for a prompt broker.
    pub(super) fn extend(&self, usual: Duration) -> Duration {
        // One pause or restart of the broker is no pattern, and must not delay the notice of its next failure.
        usual * (1 << self.count.saturating_sub(1).min(DOUBLINGS_MAX))
    }
}

impl SilenceLimits {
    pub(super) fn after(self, alarms: &FalseAlarms) -> Self {
        Self {
            doubt_after: alarms.extend(self.doubt_after).min(self.doubt_after * self.extension_max),
            grace: alarms.extend(self.grace).min(self.grace * self.extension_max),
            ..self
        }
    }

    /// The limits when there is another broker to fail over to.
    pub(super) const WITH_CHOICE: Self = Self {
        doubt_after: Duration::from_millis(400),
        grace: Duration::from_millis(300),
        // As far away as the other side of the earth.
        rtt_max: Duration::from_millis(400),
        // Another broker has to hear of the host within 4 s, after which its owner reports it as down.
        extension_max: 2,
    };
    /// The limits for an only broker. With the second until the next row, silence is noticed within 5 s.
    /// They are longer because each false alarm costs the broker a handshake, and a fleet causes very many.
    pub(super) const ALONE: Self = Self {
        doubt_after: Duration::from_millis(1_500),
        grace: Duration::from_millis(1_500),
        rtt_max: IDLE_TIMEOUT,
        extension_max: 1 << DOUBLINGS_MAX,
    };
}

impl SilenceDetector {
    /// Checks whether datagrams have arrived since the last call.
    pub(super) fn listen(&mut self, now: Instant, link: &mut QuicLink, conn: ConnId) {
        self.rtt = link.rtt(conn).unwrap_or_default();
        let received = link.traffic(conn).map_or(0, |traffic| traffic.received);
        if received != self.received {
            (self.received, self.received_at, self.doubted) = (received, Some(now), None);
        }
    }

    /// Returns when to check next, for a reply that has been awaited since `since`.
    pub(super) fn timeout(&self, since: Instant, silence_limits: SilenceLimits) -> Instant {
        let rtt = self.rtt.min(silence_limits.rtt_max);

        // Silence counts only from the moment when a reply became due.
        let quiet = self.received_at.map_or(since, |received_at| received_at.max(since));
        match self.doubted {
            None => quiet + silence_limits.doubt_after.max(2 * rtt),
            // The pings divide the grace period evenly.
            Some((doubted, pings)) => doubted + silence_limits.grace.max(3 * rtt) * pings / PINGS,
        }
    }

    /// Pings the broker if that is due. Returns whether it has been silent for too long.
    pub(super) fn has_timed_out(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        AwaitedReply { conn, since }: AwaitedReply,
        silence_limits: SilenceLimits,
    ) -> bool {
        self.listen(now, link, conn);
        if now < self.timeout(since, silence_limits) {
            return false;
        }

        let (doubted, pings) = self.doubted.unwrap_or((now, 0));
        if PINGS <= pings {
            return true;
        }
        self.doubted = Some((doubted, pings + 1));
        link.ping(conn);
        false
    }
}

const PINGS: u32 = 2;
/// An only broker then has 12 s, which is still less than [`IDLE_TIMEOUT`].
const DOUBLINGS_MAX: u32 = 2;
const REMEMBERED: Duration = Duration::from_secs(600);
