//! Decides when the network loop takes its next turn. Waking up costs more than handling a datagram.
//!
//! A frame is acknowledged only after the next commit, and can as well wait for that in the socket. So while a fleet
//! sends nothing else, there are three turns for each commit: just before it, just after it, and halfway to the next.

use std::ops::Range;
use std::time::{Duration, Instant};

pub(super) struct TurnPacer {
    /// Until then, no datagram is left waiting for a commit.
    hurried_until: Instant,
    /// Until then, none is left waiting at all.
    unbatched_until: Instant,
}

/// What a turn has seen.
pub(super) struct FinishedTurn {
    pub(super) time: Range<Instant>,
    pub(super) connections: usize,
    pub(super) datagrams: u64,
    pub(super) is_handshaking: bool,
    pub(super) urgency: TurnUrgency,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TurnUrgency {
    Routine,
    /// A request or an answer is on its way.
    Exchange,
    /// A dashboard has asked for something, or brokers are answering a query.
    Question,
}

#[derive(Clone, Copy)]
pub(super) struct NextTurn {
    pub(super) earliest: Instant,
    /// If set, only another thread's message begins the turn before this time. Otherwise datagrams and timers do too.
    pub(super) planned: Option<Instant>,
}

impl TurnPacer {
    pub(super) fn new(now: Instant) -> Self {
        Self { hurried_until: now, unbatched_until: now }
    }

    pub(super) fn plan(&mut self, turn: &FinishedTurn, commit_period: &Range<Instant>) -> NextTurn {
        let began = turn.time.start;
        let is_small = turn.connections <= SMALL_FLEET;

        // Batching would delay a query twice, and with few connections saves little.
        if is_small && turn.urgency == TurnUrgency::Question {
            self.unbatched_until = began + UNBATCHED_FOR;
        }
        if began < self.unbatched_until {
            return NextTurn { earliest: began, planned: None };
        }

        // A handshake takes several turns, and only a few begin in each.
        if turn.is_handshaking
            || turn.urgency > TurnUrgency::Routine
            || turn.datagrams > GATHERED_DATAGRAMS_MAX
        {
            self.hurried_until = began + HURRIED_FOR;
        }
        let may_gather = !is_small && self.hurried_until <= began;
        let planned = step_towards_commit(&turn.time, commit_period).filter(|_| may_gather);
        let is_large = LARGE_FLEET <= turn.connections && !turn.is_handshaking && planned.is_none();
        NextTurn { earliest: began + if is_large { TURN_EVERY_LARGE } else { TURN_EVERY }, planned }
    }
}

/// Returns `None` if the writer is idle or late.
fn step_towards_commit(turn: &Range<Instant>, commit_period: &Range<Instant>) -> Option<Instant> {
    let step_max = ((commit_period.end - commit_period.start) / 2).clamp(TURN_EVERY, STEP_MAX);

    // The last turn has to end before the commit, and will take about as long as this one.
    let left = commit_period.end.saturating_duration_since(turn.end + POLL_LATENESS);
    if left < TURN_EVERY {
        return (turn.start < commit_period.end).then(|| turn.start + step_max);
    }
    let steps = u32::try_from(left.as_micros().div_ceil(step_max.as_micros())).ok()?;
    Some(turn.start + left / steps)
}

/// At most 500 turns a second. The kernel's buffer holds what comes meanwhile: 2 ms of 10,000 agents are 25 KB.
pub(super) const TURN_EVERY: Duration = Duration::from_millis(2);
/// From this many connections on no turn is empty, and longer ones save a twentieth of the thread's time.
const LARGE_FLEET: usize = 2_000;
const TURN_EVERY_LARGE: Duration = Duration::from_millis(4);
const SMALL_FLEET: usize = 100;
const UNBATCHED_FOR: Duration = Duration::from_millis(10);
const HURRIED_FOR: Duration = Duration::from_millis(50);
/// The longest that a request waits in the socket.
const STEP_MAX: Duration = Duration::from_millis(10);
/// Half of the full datagrams that a socket holds under the default `net.core.rmem_max`.
const GATHERED_DATAGRAMS_MAX: u64 = 90;
/// A poll's timeout is rounded up to milliseconds.
const POLL_LATENESS: Duration = Duration::from_micros(1200);

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker_base::system::clock::monotonic;

    const MS: Duration = Duration::from_millis(1);

    fn routine(at: Instant) -> FinishedTurn {
        FinishedTurn {
            time: at..at + MS / 2,
            connections: 1000,
            datagrams: 8,
            is_handshaking: false,
            urgency: TurnUrgency::Routine,
        }
    }

    #[test]
    fn the_last_turn_ends_just_before_the_commit() {
        for (period_ms, turns) in [(10, 2), (20, 2), (50, 5)] {
            let start = monotonic();
            let (mut pacer, period) = (TurnPacer::new(start), start..start + period_ms * MS);
            let mut at = start + 2 * MS;
            for _ in 0..turns {
                let next = pacer.plan(&routine(at), &period).planned.unwrap();
                assert!(next - at <= STEP_MAX);
                at = next;
            }
            assert!((MS..2 * MS).contains(&(period.end - routine(at).time.end)), "{period_ms}");
            assert!(pacer.plan(&routine(at), &period).planned > Some(period.end));
        }
    }

    #[test]
    fn only_the_routine_frames_of_a_fleet_wait_for_a_commit() {
        let at = monotonic();
        for turn in [
            FinishedTurn { connections: 50, ..routine(at) },
            FinishedTurn { datagrams: 200, ..routine(at) },
            FinishedTurn { is_handshaking: true, ..routine(at) },
            FinishedTurn { urgency: TurnUrgency::Exchange, ..routine(at) },
            routine(at + 30 * MS),
        ] {
            assert_eq!(TurnPacer::new(at).plan(&turn, &(at..at + 20 * MS)).planned, None);
        }
    }
}
