//! Keeps the times in which Strobe itself is why data is missing, for the rules to hold their alerts meanwhile.
//!
//! | cause | seen in |
//! |---|---|
//! | a broker cannot store, or its clock differs from the leader's | its disk's health, and the survey of findings |
//! | the clock was set | the distance of the two clocks |
//! | the process was paused | the time between two looks |
//! | the broker was down, or has started on a full disk | the time that it saved last, and the free space |
//!
//! After a step back, the clock comes to times that have samples already. These would alternate with the new ones, so
//! that is an outage too.

use crate::coordinator::AlertTime;
use std::collections::VecDeque;
use std::ops::Range;
use strobe_broker_base::system::clock::CLOCK_STEP_MS_MIN;
use strobe_rules::rule_state::OUTAGE_CONCERN_MS_MAX;
use strobe_store::DataOutage;

/// The recent outages. It is observed about once a second, and before each round of rules.
#[derive(Debug, Default)]
pub struct OutageWatch {
    /// What the last survey has found wrong with the brokers.
    pub surveyed_fault: Option<String>,
    /// The sum of all steps of the wall clock.
    pub(crate) stepped_ms: i64,
    pub(crate) has_started_without_room: bool,
    last: Option<AlertTime>,
    /// The wall time since the last step.
    running_since_ms: i64,
    /// The wall times before that which may have samples.
    earlier_runs: VecDeque<Range<i64>>,
    /// When the clock was last set back, on the monotonic clock.
    set_back_ms: Option<i64>,
    ongoing: Option<OutageSpan>,
    ended: VecDeque<OutageSpan>,
}

#[derive(Debug)]
struct OutageSpan {
    reason: String,
    length_ms: i64,
    /// On the monotonic clock.
    end_ms: i64,
}

impl OutageWatch {
    /// `history_until_ms` is the time of the newest sample from before the broker's start.
    pub(crate) fn new(history_until_ms: Option<i64>) -> Self {
        let earlier_runs =
            history_until_ms.map(|until_ms| i64::MIN..until_ms).into_iter().collect();
        Self { earlier_runs, ..Self::default() }
    }

    /// Takes what is known at the broker's start, which is 0 on the monotonic clock.
    pub fn note_start(&mut self, downtime_ms: i64, has_room: bool) {
        self.has_started_without_room = !has_room;

        // The first write has yet to fail, and the rules must not trust the time until then.
        let (reason, length_ms) = match has_room {
            false => (NOT_STORING, downtime_ms.max(DOWNTIME_MS_MIN)),
            true => ("the broker was down", downtime_ms),
        };
        if length_ms >= DOWNTIME_MS_MIN {
            self.remember(OutageSpan { reason: reason.into(), length_ms, end_ms: 0 });
        }
    }

    /// Returns the outages that may concern a rule now.
    pub(crate) fn observe(&mut self, now: AlertTime, is_storing: bool) -> Vec<DataOutage> {
        let elapsed_ms = self.follow_clocks(now);
        let is_repeating = self.set_back_ms.is_some_and(|at| now.monotonic_ms - at < REPEAT_MS_MAX)
            && self.earlier_runs.iter().any(|run| run.contains(&now.wall_ms));
        let reason = (!is_storing)
            .then(|| NOT_STORING.to_owned())
            .or_else(|| self.surveyed_fault.clone())
            .or_else(|| is_repeating.then(|| REPEATING.to_owned()));

        let before = self.ongoing.take();
        match reason {
            Some(reason) => {
                let length_ms = before.map_or(0, |span| span.length_ms + elapsed_ms);
                self.ongoing = Some(OutageSpan { reason, length_ms, end_ms: now.monotonic_ms });
            }
            None => before.into_iter().for_each(|span| self.remember(span)),
        }

        let ago_ms = |span: &OutageSpan| now.monotonic_ms - span.end_ms;
        self.ended.retain(|span| ago_ms(span) < OUTAGE_CONCERN_MS_MAX);
        let spans = self.ongoing.iter().chain(self.ended.iter().rev());
        let describe = |span: &OutageSpan| DataOutage {
            reason: span.reason.clone(),
            length_ms: span.length_ms,
            ended_ago_ms: ago_ms(span),
        };
        spans.map(describe).collect()
    }

    /// Notes steps and pauses. Returns the time since the last look.
    fn follow_clocks(&mut self, now: AlertTime) -> i64 {
        let Some(last) = self.last.replace(now) else {
            self.running_since_ms = now.wall_ms;
            return 0;
        };
        let elapsed_ms = now.monotonic_ms - last.monotonic_ms;
        let mut note = |reason: &str, length_ms| {
            self.remember(OutageSpan {
                reason: reason.into(),
                length_ms,
                end_ms: now.monotonic_ms,
            });
        };
        if elapsed_ms >= PAUSE_MS_MIN {
            note("the broker was paused", elapsed_ms);
        }

        let step_ms = now.wall_ms - last.wall_ms - elapsed_ms;
        if step_ms.abs() >= CLOCK_STEP_MS_MIN {
            note("the broker's clock was set", step_ms.abs());
            self.stepped_ms += step_ms;
            self.set_back_ms = (step_ms < 0).then_some(now.monotonic_ms).or(self.set_back_ms);
            if self.earlier_runs.len() == REMEMBERED_MAX {
                self.earlier_runs.pop_front();
            }
            let since_ms = std::mem::replace(&mut self.running_since_ms, now.wall_ms);
            self.earlier_runs.push_back(since_ms..last.wall_ms);
        }
        elapsed_ms
    }

    fn remember(&mut self, mut span: OutageSpan) {
        // Senders repeat what was refused for a moment, and a query looks back over one missing scrape.
        if span.length_ms < OUTAGE_MS_MIN {
            return;
        }
        if self.ended.len() == REMEMBERED_MAX {
            let oldest = self.ended.pop_front();
            span.length_ms += oldest.map_or(0, |oldest| oldest.length_ms);
        }
        self.ended.push_back(span);
    }
}

const NOT_STORING: &str = "the broker cannot store samples";
const REPEATING: &str = "the broker's clock was set back, and old samples are mixed with new ones";
const OUTAGE_MS_MIN: i64 = 10_000;
/// Longer than the thread that looks can wait for the control plane.
const PAUSE_MS_MIN: i64 = 60_000;
/// The time is saved once a minute, so a downtime may seem that much longer than it was.
const DOWNTIME_MS_MIN: i64 = 120_000;
/// A clock that was set back by years must not keep alerts from resolving for as long.
const REPEAT_MS_MAX: i64 = 86_400_000;
const REMEMBERED_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    struct Clocks {
        watch: OutageWatch,
        now: AlertTime,
    }

    impl Clocks {
        fn new() -> Self {
            let now = AlertTime { wall_ms: 1 << 40, monotonic_ms: 0 };
            Self { watch: OutageWatch::new(None), now }
        }

        /// Returns the length of each outage and the time since, in seconds.
        fn run(&mut self, seconds: i64, is_storing: bool) -> Vec<[i64; 2]> {
            let mut outages = Vec::new();
            for _ in 0..seconds {
                self.now.wall_ms += 1000;
                self.now.monotonic_ms += 1000;
                outages = self.watch.observe(self.now, is_storing);
            }
            outages.iter().map(|it| [it.length_ms / 1000, it.ended_ago_ms / 1000]).collect()
        }
    }

    #[test]
    fn a_refusal_counts_at_once_and_is_remembered_if_it_lasted() {
        let mut clocks = Clocks::new();
        assert_eq!(clocks.run(3, false), [[2, 0]]);
        assert!(clocks.run(1, true).is_empty());
        clocks.run(601, false);
        assert_eq!(clocks.run(30, true), [[600, 30]]);
        assert!(clocks.run(4000, true).is_empty());
    }

    #[test]
    fn a_long_downtime_and_a_start_without_room_are_outages() {
        let after_start = |downtime_ms, has_room| {
            let mut clocks = Clocks::new();
            clocks.watch.note_start(downtime_ms, has_room);
            clocks.run(5, true)
        };
        assert!(after_start(70_000, true).is_empty());
        assert_eq!(after_start(600_000, true), [[600, 5]]);
        assert_eq!(after_start(0, false), [[120, 5]]);
    }

    #[test]
    fn a_step_forward_and_a_pause_are_outages_of_their_length() {
        for monotonic_ms in [0, 3_600_000] {
            let mut clocks = Clocks::new();
            clocks.run(5, true);
            clocks.now.wall_ms += 3_600_000;
            clocks.now.monotonic_ms += monotonic_ms;
            let outages = clocks.run(11, true);
            assert!(matches!(outages[..], [[3600 | 3601, 10]]), "{outages:?}");
            assert_eq!(clocks.watch.stepped_ms, 3_600_000 - monotonic_ms);
        }
    }

    #[test]
    fn after_a_step_back_the_times_that_have_samples_are_an_outage() {
        let mut clocks = Clocks::new();
        clocks.run(600, true);
        clocks.now.wall_ms -= 3_600_000;
        assert_eq!(clocks.run(2000, true), [[3600, 1999]]);
        assert_eq!(clocks.run(1300, true)[0][1], 0);
        assert_eq!(clocks.run(400, true)[0][1], 101);
    }
}
