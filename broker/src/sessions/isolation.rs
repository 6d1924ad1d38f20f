//! Sends agents to the other brokers while those might have a majority without this one.
//!
//! A broker that is cut off cannot know whether the others have taken over its shards, but its agents can find out. So
//! each is sent to one of them once. It stays if its shard has moved, and otherwise it returns and is accepted again.
//!
//! A failed attempt delays an agent's rows by seconds. So afterwards only one agent at a time is sent, as a *scout*. If
//! that one stays away, all are sent again. It may only have been slow, so the next scout gets twice the time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use strobe_broker_metrics::ingest::{HostBoot, SessionId};

/// The attempts of one period of isolation.
#[derive(Debug, Default)]
pub(super) struct IsolationProbes {
    /// When each agent was last sent. It has at most the agents that have connected in this period.
    sent_at: BTreeMap<HostBoot, Instant>,
    /// The scout, and the time by which it has to be back.
    scout: Option<(HostBoot, Instant)>,
    /// How many scouts have stayed away.
    absent_scouts: u32,
    /// How many agents were sent, so that they take the other brokers in turn.
    pub(super) sent_count: usize,
}

impl IsolationProbes {
    /// Returns those of the live sessions whose agents are to be sent now.
    pub(super) fn take_due(
        &mut self,
        live: &[(SessionId, HostBoot)],
        now: Instant,
    ) -> Vec<SessionId> {
        if let Some((scout, _)) = self.scout.take_if(|(_, deadline)| *deadline <= now)
            && live.iter().all(|(_, agent)| *agent != scout)
        {
            self.sent_at.clear();
            self.absent_scouts += 1;
        }

        let unsent = live.iter().filter(|(_, agent)| !self.sent_at.contains_key(agent));
        let mut due: Vec<_> = unsent.take(AGENTS_AT_ONCE).copied().collect();
        if due.is_empty() && self.scout.is_none() {
            let sent = live.iter().filter_map(|entry| Some((*self.sent_at.get(&entry.1)?, *entry)));
            if let Some((_, entry)) =
                sent.min().filter(|(sent_at, _)| *sent_at + SCOUT_AFTER <= now)
            {
                let wait = SCOUT_RETURN_FIRST * (1 << self.absent_scouts.min(DOUBLINGS_MAX));
                self.scout = Some((entry.1, now + wait));
                due.push(entry);
            }
        }

        self.sent_at.extend(due.iter().map(|(_, agent)| (*agent, now)));
        due.into_iter().map(|(session, _)| session).collect()
    }
}

/// Four times a second, this is well within the handshakes that a broker manages.
const AGENTS_AT_ONCE: usize = 250;
/// Enough for an agent to try three brokers that do not answer.
const SCOUT_RETURN_FIRST: Duration = Duration::from_secs(8);
const DOUBLINGS_MAX: u32 = 3;
/// No agent is a scout sooner after its last attempt.
const SCOUT_AFTER: Duration = Duration::from_secs(20);

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker_base::system::clock::monotonic;
    use strobe_wire::ids::{BootId, HostId};

    #[test]
    fn all_agents_are_sent_again_only_when_a_scout_stays_away() {
        let agent =
            |id: u64| (SessionId(id), HostBoot { host: HostId(id.into()), boot: BootId(1) });
        let (mut probes, start) = (IsolationProbes::default(), monotonic());
        let mut sent = |second, live: &[u64]| {
            let live = Vec::from_iter(live.iter().copied().map(agent));
            let due = probes.take_due(&live, start + Duration::from_secs(second));
            Vec::from_iter(due.into_iter().map(|session| session.0))
        };

        assert_eq!(sent(0, &[1, 2, 3]), [1, 2, 3]);
        assert_eq!(sent(5, &[1, 2, 3, 4]), [4], "only the new one");
        assert_eq!(sent(20, &[1, 2, 3, 4]), [1]);
        assert!(sent(24, &[2, 3, 4]).is_empty());
        assert_eq!(sent(28, &[1, 2, 3, 4]), [2], "the first scout is back");
        assert_eq!(sent(36, &[1, 3, 4]), [1, 3, 4], "the second is not");
        assert_eq!(sent(56, &[1, 2, 3, 4]), [2], "it was slow, and is sent like a new one");
        assert_eq!(sent(57, &[1, 2, 3, 4]), [1]);
        assert!(sent(70, &[2, 3, 4]).is_empty(), "the third has more time");
    }
}
