//! Keeps the recent moments after which senders have a backlog, for the rules to wait for it.
//!
//! | cause | seen in |
//! |---|---|
//! | this broker stood still, or could not store | the time between two turns of the network loop in which it stores |
//! | it was restarted | the time that it saved last |
//! | a member has failed or returned | the replicated list of members |
//!
//! The network loop writes, and the rules read. Until that loop has had its turn after a pause, the pause counts as
//! still going on, so it does not matter which thread wakes first.

use super::threads::lock;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use strobe_store::DataOutage;

/// The recent times in which this broker stored no samples, which rules must not take for a fault of the hosts.
#[derive(Debug, Default)]
pub struct IntakePauses(Mutex<PauseHistory>);

#[derive(Debug, Default)]
struct PauseHistory {
    stored_at: Option<Instant>,
    down_members: Vec<u64>,
    /// Each is longer than all later ones, which keeps the list short.
    ended: Vec<EndedPause>,
}

#[derive(Debug)]
struct EndedPause {
    reason: &'static str,
    length: Duration,
    ended_at: Instant,
}

impl IntakePauses {
    /// The network loop calls this twice a second, unless samples cannot be stored.
    pub fn note_storing(&self, now: Instant) {
        let mut history = lock(&self.0);
        if let Some(length) = history.ongoing(now) {
            history.remember(EndedPause { reason: PAUSED, length, ended_at: now });
        }
        history.stored_at = Some(now);
    }

    /// `downtime` may be too long by a minute.
    pub fn note_restart(&self, downtime: Duration, now: Instant) {
        lock(&self.0).remember(EndedPause { reason: RESTARTED, length: downtime, ended_at: now });
    }

    /// Takes note of which members are down now.
    pub fn follow_down_members(&self, down_members: &[u64], now: Instant) {
        let mut history = lock(&self.0);
        if history.down_members != down_members {
            down_members.clone_into(&mut history.down_members);
            history.remember(EndedPause { reason: MOVED, length: HANDOVER, ended_at: now });
        }
    }

    /// Returns the pauses that may still affect a rule, with one that goes on.
    pub fn recent(&self, now: Instant) -> Vec<DataOutage> {
        let history = lock(&self.0);
        let ongoing = history.ongoing(now);
        let ongoing = ongoing.map(|length| EndedPause { reason: PAUSED, length, ended_at: now });

        let in_ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        let describe = |pause: &EndedPause| DataOutage {
            reason: pause.reason.to_owned(),
            length_ms: in_ms(pause.length),
            ended_ago_ms: in_ms(now.saturating_duration_since(pause.ended_at)),
        };
        history.ended.iter().chain(&ongoing).map(describe).collect()
    }
}

impl PauseHistory {
    fn ongoing(&self, now: Instant) -> Option<Duration> {
        let length = now.saturating_duration_since(self.stored_at?);
        (length >= PAUSE_MIN).then_some(length)
    }

    fn remember(&mut self, pause: EndedPause) {
        // A pause concerns the rules for longer than any earlier one that is no longer.
        self.ended.retain(|earlier| earlier.length > pause.length);
        if self.ended.len() == REMEMBERED_MAX {
            self.ended.remove(0);
        }
        self.ended.push(pause);
    }
}

const PAUSED: &str = "samples may be late, because the broker took none for some seconds";
const RESTARTED: &str = "samples may be late, because the broker has restarted";
const MOVED: &str = "samples may be late, because a broker has failed or returned";
/// Samples are that late in ordinary operation too. A host counts as down after 4 s.
const PAUSE_MIN: Duration = Duration::from_secs(3);
/// About how long it takes until another broker has the hosts and the scrape targets of a failed one.
const HANDOVER: Duration = Duration::from_secs(20);
const REMEMBERED_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::clock::monotonic;

    /// Returns the length of each pause and the time since, in seconds.
    fn recent_s(pauses: &IntakePauses, now: Instant) -> Vec<[i64; 2]> {
        let recent = pauses.recent(now);
        recent.iter().map(|it| [it.length_ms / 1000, it.ended_ago_ms / 1000]).collect()
    }

    #[test]
    fn a_pause_is_seen_before_and_after_the_next_turn() {
        let (pauses, start) = (IntakePauses::default(), monotonic());
        let at = |second| start + Duration::from_secs(second);
        pauses.note_storing(at(0));
        pauses.note_storing(at(2));
        assert!(recent_s(&pauses, at(3)).is_empty());

        assert_eq!(recent_s(&pauses, at(10)), [[8, 0]]);
        pauses.note_storing(at(10));
        assert_eq!(recent_s(&pauses, at(11)), [[8, 1]]);

        // A short pause does not replace a longer one, whose gap a range still includes.
        pauses.note_storing(at(14));
        assert_eq!(recent_s(&pauses, at(14)), [[8, 4], [4, 0]]);
        pauses.note_storing(at(24));
        assert_eq!(recent_s(&pauses, at(24)), [[10, 0]]);
    }

    #[test]
    fn each_failure_and_return_of_a_member_counts_once() {
        let (pauses, start) = (IntakePauses::default(), monotonic());
        let at = |second| start + Duration::from_secs(second);
        pauses.follow_down_members(&[], at(0));
        assert!(recent_s(&pauses, at(0)).is_empty());

        pauses.follow_down_members(&[2], at(1));
        pauses.follow_down_members(&[2], at(5));
        assert_eq!(recent_s(&pauses, at(6)), [[20, 5]]);
        pauses.follow_down_members(&[], at(50));
        assert_eq!(recent_s(&pauses, at(52)), [[20, 2]]);
    }
}
