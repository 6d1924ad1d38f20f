//! Accepts the agents that cannot reach the owner of their shard, although this broker can.
//!
//! ```text
//!  hello: "the owner is silent" ──▶ sent back ── the same again ──▶ fallback session ── after its stay ──▶ sent back
//! ```
//!
//! Such a host's samples and lines are stored here, where queries find them like those of a host that has moved. Its shard
//! stays, since the owner's other agents may be well. The owner still writes the host's `up`, and is told twice a second
//! that the host is alive. Later stays are longer than the first, because a failed return delays the host's rows.
//!
//! There is at most one record for each host with a certificate.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use strobe_broker_metrics::ingest::SessionId;
use strobe_wire::ids::HostId;

/// The hosts whose agents have lately failed to reach a broker.
#[derive(Debug, Default)]
pub(super) struct FallbackSessions {
    visits: BTreeMap<HostId, HostVisit>,
    reported_at: Option<Instant>,
}

/// A session that is accepted in place of another broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct FallbackSession {
    pub(super) session: SessionId,
    pub(super) owner: u64,
}

/// A host that its owner should count as heard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LiveHost {
    pub(super) host: HostId,
    /// Whether its agent is between two brokers, so that its newest rows are stored nowhere.
    pub(super) is_searching: bool,
}

#[derive(Debug)]
struct HostVisit {
    /// Until then its agent counts as alive without a session, since it is on its way to a broker.
    searching_until: Instant,
    /// When this record ends, unless the host has a session.
    expires_at: Instant,
    /// When it was last sent to an owner that it had found silent, and which one.
    sent_back: Option<(Instant, u64)>,
    /// Its session, and when that is to end.
    fallback: Option<(FallbackSession, Instant)>,
    next_stay: Duration,
    /// The time of its last frame at the last report.
    reported_seen_ms: Option<i64>,
    /// When that last changed.
    heard_at: Instant,
}

impl FallbackSessions {
    /// Notes that a host's agent is alive, and has found some broker silent.
    pub(super) fn note_search(&mut self, host: HostId, now: Instant) {
        let new = || HostVisit {
            searching_until: now,
            expires_at: now,
            sent_back: None,
            fallback: None,
            next_stay: STAY_MIN,
            reported_seen_ms: None,
            heard_at: now,
        };
        let visit = self.visits.entry(host).or_insert_with(new);

        // The owner has been missing the host for a while already, so the report is due at once.
        if visit.searching_until <= now {
            self.reported_at = None;
        }
        visit.searching_until = now + SEARCH_MAX;
        visit.expires_at = now + REMEMBERED;
    }

    /// Notes that an agent is sent to an owner that it has found silent.
    pub(super) fn note_sent_back(&mut self, host: HostId, owner: u64, now: Instant) {
        if let Some(visit) = self.visits.get_mut(&host) {
            visit.sent_back = Some((now, owner));
        }
    }

    /// Returns whether the host has lately been sent back to this owner.
    pub(super) fn was_sent_back(&self, host: HostId, owner: u64, now: Instant) -> bool {
        let sent_back = self.visits.get(&host).and_then(|visit| visit.sent_back);
        sent_back.is_some_and(|(at, to)| to == owner && now < at + REMEMBERED)
    }

    /// Begins the stay of a host that [was sent back](Self::was_sent_back).
    pub(super) fn begin_stay(&mut self, host: HostId, fallback: FallbackSession, now: Instant) {
        let Some(visit) = self.visits.get_mut(&host) else { return };
        if visit.next_stay == STAY_MIN {
            log::info!("host {host} cannot reach broker {}, and is accepted here", fallback.owner);
        }
        visit.fallback = Some((fallback, now + visit.next_stay));
        // Its search is over, and only its frames show that it is alive.
        visit.searching_until = now;
        visit.next_stay = (visit.next_stay * 2).min(STAY_MAX);
    }

    /// Forgets a host that belongs to this broker.
    pub(super) fn forget(&mut self, host: HostId) {
        self.visits.remove(&host);
    }

    /// Returns the owner in whose place a host is accepted.
    pub(super) fn replaced_owner(&self, host: HostId) -> Option<u64> {
        self.visits.get(&host)?.fallback.map(|(fallback, _)| fallback.owner)
    }

    /// Ends the stays that are over, and returns their sessions, whose agents have to be sent back.
    pub(super) fn end_stays(
        &mut self,
        is_live: impl Fn(SessionId) -> bool,
        now: Instant,
    ) -> Vec<FallbackSession> {
        let mut leaving = Vec::new();
        for visit in self.visits.values_mut() {
            visit.fallback.take_if(|(fallback, _)| !is_live(fallback.session));
            if let Some((fallback, _)) = visit.fallback.take_if(|(_, until)| *until <= now) {
                // The session of a host that has died lasts until its connection times out.
                if now < visit.heard_at + HEARD_LATELY {
                    visit.searching_until = now + SEARCH_MAX;
                }
                visit.expires_at = now + REMEMBERED;
                visit.sent_back = Some((now, fallback.owner));
                leaving.push(fallback);
            }
        }
        self.visits.retain(|_, visit| visit.fallback.is_some() || now < visit.expires_at);
        leaving
    }

    /// Returns the hosts that their owners should count as heard now, if a report is due. `last_seen_ms` gives the time
    /// of a host's last frame here.
    pub(super) fn take_report(
        &mut self,
        last_seen_ms: impl Fn(HostId) -> Option<i64>,
        now: Instant,
    ) -> Vec<LiveHost> {
        if self.reported_at.is_some_and(|at| now < at + REPORT_EVERY) {
            return Vec::new();
        }
        self.reported_at = Some(now);

        let mut alive = Vec::new();
        for (host, visit) in &mut self.visits {
            let is_alive = if visit.fallback.is_some() {
                let seen_ms = last_seen_ms(*host);
                let is_heard = std::mem::replace(&mut visit.reported_seen_ms, seen_ms) != seen_ms;
                if is_heard {
                    visit.heard_at = now;
                }
                is_heard
            } else {
                now < visit.searching_until
            };
            if is_alive {
                alive.push(LiveHost { host: *host, is_searching: visit.fallback.is_none() });
            }
        }
        alive
    }
}

/// Encodes the body of a report: for each host, its id and a byte that says whether it is searching.
pub(super) fn encode_report(hosts: &[LiveHost]) -> Vec<u8> {
    let encode =
        |live: &LiveHost| live.host.0.to_le_bytes().into_iter().chain([live.is_searching.into()]);
    hosts.iter().flat_map(encode).collect()
}

pub(super) fn decode_report(body: &[u8]) -> Vec<LiveHost> {
    let decode = |&[id @ .., flag]: &[u8; 17]| LiveHost {
        host: HostId(u128::from_le_bytes(id)),
        is_searching: flag != 0,
    };
    body.as_chunks().0.iter().map(decode).collect()
}

/// Returns the hosts whose agents are between two brokers.
pub(super) fn searching_hosts(hosts: &[LiveHost]) -> impl Iterator<Item = HostId> {
    hosts.iter().filter(|live| live.is_searching).map(|live| live.host)
}

/// Tells an owner which of its hosts are alive. The network loop handles it, and nothing is answered.
pub(super) const REPORT_PATH: &str = "/peer/v1/live-hosts";
/// 68 KiB.
pub(super) const REPORTED_HOSTS_MAX: usize = 4096;
const REPORT_EVERY: Duration = Duration::from_millis(500);
/// A handshake that times out, and the longest wait of an agent before its next attempt.
const SEARCH_MAX: Duration = Duration::from_secs(10);
/// Less than the silence after which any host is down.
const HEARD_LATELY: Duration = Duration::from_secs(2);
const REMEMBERED: Duration = Duration::from_secs(30);
/// Answers warn for about 10 s after each failed return, and hosts try at different times. With a shorter stay, the
/// warnings about a few hosts would leave no time for a whole answer.
const STAY_MIN: Duration = Duration::from_secs(30);
const STAY_MAX: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker_base::system::clock::monotonic;

    /// Returns the seconds at which a host is reported as alive. Its stay ends at 30 s, and its frames at `last_frame`.
    fn reported_seconds(last_frame: u8) -> Vec<u8> {
        let (host, start) = (HostId(7), monotonic());
        let mut sessions = FallbackSessions::default();
        sessions.note_search(host, start);
        sessions.begin_stay(host, FallbackSession { session: SessionId(1), owner: 2 }, start);

        let is_reported = |second: &u8| {
            let now = start + Duration::from_secs((*second).into());
            sessions.end_stays(|_| true, now);
            let report = sessions.take_report(|_| Some((*second).min(last_frame).into()), now);
            assert_eq!(decode_report(&encode_report(&report)), report);
            assert!(report.iter().all(|live| live.is_searching == (*second >= 30)));
            !report.is_empty()
        };
        (0..45).filter(is_reported).collect()
    }

    #[test]
    fn a_host_is_vouched_for_on_its_way_back_only_if_it_left_alive() {
        assert_eq!(reported_seconds(29), Vec::from_iter(0..40));
        assert_eq!(reported_seconds(1), [0, 1]);
    }
}
