//! When a simulated agent leaves its broker, and where it goes then.

use super::{AgentState, DIAL_MAX, LoadStats, PendingWelcome, SPREAD_MAX, SimulatedAgent};
use std::time::{Duration, Instant};
use strobe_wire::link::QuicLink;

impl SimulatedAgent {
    /// Gives up on a handshake or a welcome that takes too long, and leaves a silent broker.
    pub(super) fn check_liveness(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        stats: &mut LoadStats,
    ) {
        if let AgentState::Dialling(since) = self.state
            && since + DIAL_MAX <= now
            && self.has_choice()
        {
            link.close_all(now, "no answer");
            self.silent_broker = Some(self.target());
            return self.on_connection_lost(now, "no handshake", stats);
        }

        let (AgentState::Greeting(conn, _) | AgentState::Open(conn, _)) = self.state else {
            return;
        };
        self.round_trip = link.rtt(conn).unwrap_or_default();
        let received = link.traffic(conn).map_or(0, |traffic| traffic.received);
        if received != self.received {
            (self.received, self.unanswered_since) = (received, None);
            self.greeting =
                self.greeting.map(|greeting| PendingWelcome { heard_at: now, ..greeting });
        }

        if let AgentState::Greeting(..) = self.state
            && let Some(PendingWelcome { since, heard_at }) = self.greeting
        {
            if since + GREETING_MAX <= now {
                link.close(now, conn, "no welcome");
                return self.on_connection_lost(now, "no welcome", stats);
            }
            // Once the hello has arrived nothing is in flight, so only a ping would show that the broker
            // died.
            if self.unanswered_since.is_none() && heard_at + self.ping_after() <= now {
                link.ping(conn);
                self.unanswered_since = Some(now);
            }
        }

        if self.silence_deadline().is_some_and(|at| at <= now) {
            link.close(now, conn, "silence");
            self.silent_broker = Some(self.target());
            self.on_connection_lost(now, "silence", stats);
        }
    }

    pub(super) fn has_choice(&self) -> bool {
        1 < self.plan.brokers.len()
    }

    /// Returns after how long without a datagram it pings a broker whose welcome it awaits.
    pub(super) fn ping_after(&self) -> Duration {
        if self.has_choice() { PING_AFTER } else { PING_ALONE_AFTER }
    }

    pub(super) fn silence_deadline(&self) -> Option<Instant> {
        // As in strobe-agent, an only broker is given five round trips.
        let alone_max = SILENCE_ALONE_MAX.max(5 * self.round_trip);
        let silence_max = if self.has_choice() { SILENCE_MAX } else { alone_max };
        self.unanswered_since.map(|since| since + silence_max)
    }

    pub(super) fn on_connection_lost(&mut self, now: Instant, why: &str, stats: &mut LoadStats) {
        stats.closed += 1;
        stats.note_reason(why);

        // As in strobe-agent, the index advances only if it points at the broker that was lost. Advancing
        // after every loss could lead back to the dead broker, and to a wait for its handshake.
        let left = self.target();
        if self.redirected_to.take().is_none() || self.target() == left {
            self.broker_index = self.broker_index.wrapping_add(1);
        }

        let wait = if self.has_choice() {
            self.back_off.spread(SPREAD_MAX)
        } else {
            self.back_off.failed()
        };
        self.disconnect(now + wait);
    }
}

/// An agent leaves a broker that is silent for this long. It matches strobe-agent's doubt and grace
/// periods.
const SILENCE_MAX: Duration = Duration::from_millis(700);
const SILENCE_ALONE_MAX: Duration = Duration::from_secs(3);
/// These and the following are the same as in strobe-agent.
const PING_AFTER: Duration = Duration::from_millis(400);
const PING_ALONE_AFTER: Duration = Duration::from_millis(1_500);
const GREETING_MAX: Duration = Duration::from_secs(10);
