//! The timers of alerts across failovers, from the rules through the dispatcher's records and back.

use super::InheritedState;
use super::tests::AlertStory;
use crate::alert_timer::TimerChange;
use crate::dispatch::{AlertDispatcher, RecordChange, StoredRecord};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The broker that does the alerting, and what it has replicated.
struct Leader {
    rule: &'static str,
    story: AlertStory,
    dispatcher: AlertDispatcher,
    records: BTreeMap<(u8, String), Vec<u8>>,
    epoch: u64,
}

impl Leader {
    fn new(rule: &'static str) -> Self {
        let dispatcher = AlertDispatcher::new(Arc::default(), 0, 0);
        Self { rule, story: AlertStory::new(rule), dispatcher, records: BTreeMap::new(), epoch: 0 }
    }

    fn evaluate(&mut self, second: i64, script: &str) -> String {
        let before = self.story.state.clone();
        let reported = self.story.changes(second, &format!("{script}; timestamp(x): a={second}"));
        self.save(self.story.state.timer_changes_since(&before), second);
        reported
    }

    /// Returns how many records were written.
    fn save(&mut self, changes: Vec<TimerChange>, second: i64) -> usize {
        self.dispatcher.save_timers(changes, second * 1000);
        let step = self.dispatcher.take_step();
        let count = step.changes.len();
        for RecordChange { table, key, value } in step.changes {
            match value {
                Some(value) => self.records.insert((table, key), value),
                None => self.records.remove(&(table, key)),
            };
        }
        count
    }

    /// The successor finds the `ALERTS_FOR_STATE` that `self.story.source` has.
    fn fail_over(&mut self, second: i64) {
        let now_ms = second * 1000;
        let records = self.records.iter();
        let records =
            records.map(|((table, key), value)| StoredRecord { table: *table, key, value });
        self.dispatcher = AlertDispatcher::restore(Arc::default(), 0, records, now_ms);
        self.epoch += 1;
        self.dispatcher.begin_epoch(self.epoch);

        let firing = self.story.state.firing();
        let saved = self.dispatcher.saved_timers();
        let AlertStory { state, source } = &mut self.story;
        let inherited = InheritedState::restore_saved(firing, saved, now_ms, source);
        *state = AlertStory::new(self.rule).state;
        inherited.distribute(std::slice::from_mut(state), now_ms, source);

        let timers = std::iter::once(TimerChange::EndAll).chain(state.timers()).collect();
        self.save(timers, second);
    }

    /// Returns the second of the first notification, if the condition holds from `second` on.
    fn firing_second(&mut self, second: i64) -> i64 {
        (second..).step_by(10).find(|second| !self.evaluate(*second, HOLDS).is_empty()).unwrap()
    }
}

const HOLDS: &str = "x > 9: a=10; x: a=10; up: a=1";
const CLEARED: &str = "x: a=1; up: a=1";
const HOST_DOWN: &str = "x > 9: a=10; x: a=10; up: a=0";

/// Every course of 5 rounds, with a failover before each round. The successor finds the series of the last round, those
/// of the first, or none.
#[test]
fn failovers_do_not_change_when_an_alert_fires_and_resolves() {
    let scripts = [HOLDS, CLEARED, HOST_DOWN];
    for rule in ["expr: x > 9, for: 30s", "expr: x > 9, for: 30s, for_share: 0.5"] {
        for course in 0..3_usize.pow(5) {
            let rounds = (0..5).map(|round| scripts[course / 3_usize.pow(round) % 3]);
            let rounds = Vec::from_iter([HOLDS].into_iter().chain(rounds).chain([HOLDS; 4]));
            for visible in ["last", "first", "none"] {
                let mut steady = Leader::new(rule);
                let mut failing = Leader::new(rule);
                for (second, script) in (0..).step_by(10).zip(&rounds) {
                    match visible {
                        "first" if second > 0 => failing.story.source.set_for_state("a", 0),
                        "none" => failing.story.source.for_states.clear(),
                        _ => {}
                    }
                    failing.fail_over(second);

                    steady.evaluate(second, script);
                    failing.evaluate(second, script);
                    let [wanted, found] = [&steady, &failing].map(|leader| {
                        leader.story.state.firing().first().map(|alert| alert.starts_ms)
                    });
                    assert_eq!(found, wanted, "{rule}, {visible}, at {second} s of {rounds:?}");
                }
            }
        }
    }
}

#[test]
fn keep_firing_for_goes_on_but_outlasts_the_backlog_of_a_restart() {
    for (failovers, wanted_s) in [(&[][..], 70), (&[20, 45], 70), (&[20, 45, 69], 89)] {
        let mut leader = Leader::new("expr: x > 9, keep_firing_for: 1m");
        leader.evaluate(0, HOLDS);
        let resolved_s = (10..).find(|second| {
            if failovers.contains(second) {
                leader.fail_over(*second);
            }
            leader.evaluate(*second, CLEARED) == "a resolved"
        });
        assert_eq!(resolved_s, Some(wanted_s), "{failovers:?}");
    }
}

#[test]
fn an_alert_that_is_due_after_a_restart_waits_once_for_the_backlog() {
    let old = format!("{HOLDS}; timestamp(x): a=5");
    for (later_s, later, wanted) in
        [(43, CLEARED, ""), (43, HOLDS, "a fires"), (60, &old, "a fires")]
    {
        let mut leader = Leader::new("expr: x > 9, for: 30s");
        leader.evaluate(0, HOLDS);
        leader.fail_over(40);
        assert_eq!(leader.evaluate(40, &old), "");
        assert_eq!(leader.evaluate(later_s, later), wanted);
    }

    let mut leader = Leader::new("expr: x > 9, for: 30s");
    leader.evaluate(0, HOLDS);
    for (second, wanted) in [(40, ""), (50, "a fires")] {
        leader.fail_over(second);
        assert_eq!(leader.evaluate(second, &old), wanted);
    }
}

#[test]
fn a_long_outage_does_not_count_towards_for() {
    for (rule, outage_s, wanted_s) in [
        ("expr: x > 9, for: 1h", 300, 3600),
        ("expr: x > 9, for: 1h", 1200, 4800),
        ("expr: x > 9, for: 1h", 3610, 8410),
        // At least 10 minutes remain.
        ("expr: x > 9, for: 22m", 1200, 3000),
    ] {
        let mut leader = Leader::new(rule);
        for second in (0..=1200).step_by(60) {
            leader.evaluate(second, HOLDS);
        }
        // A second failover must not count the same outage again.
        leader.fail_over(1200 + outage_s);
        leader.fail_over(1200 + outage_s);
        assert_eq!(leader.firing_second(1200 + outage_s), wanted_s, "{rule}, {outage_s} s");
    }
}

#[test]
fn breaks_before_a_long_outage_do_not_count_either() {
    let mut leader = Leader::new("expr: x > 9, for: 1h, for_share: 0.5");
    for (second, script) in [(0, HOLDS), (600, CLEARED), (900, HOLDS), (1200, HOLDS)] {
        leader.evaluate(second, script);
    }
    leader.fail_over(2000);
    assert_eq!(leader.firing_second(2000), 2000 + 3600 - 900);
}

/// The successor finds the series of `a`, whose stale markers were lost, or those of `b`, which were forwarded.
#[test]
fn a_successor_ends_the_series_of_an_ended_alert_and_no_others() {
    for rule in ["expr: x > 9, for: 1m", "expr: x > 9"] {
        for (first, found, wanted) in [(HOLDS, "a", 3), (HOLDS, "b", 0), (CLEARED, "b", 0)] {
            let mut leader = Leader::new(rule);
            leader.evaluate(0, first);
            leader.evaluate(10, CLEARED);

            leader.story.source.set_for_state(found, 0);
            leader.story.source.log.clear();
            leader.fail_over(20);
            leader.evaluate(21, CLEARED);
            let ends = leader.story.source.log.lines().filter(|line| line.ends_with("NaN"));
            assert_eq!(ends.count(), wanted, "{rule}: {first}, {found}");
        }
    }
}

/// A leader of 0.1.2 writes only the series.
#[test]
fn the_series_count_if_an_epoch_has_passed_without_timers() {
    let mut leader = Leader::new("expr: x > 9, for: 1m");
    leader.evaluate(0, HOLDS);

    leader.epoch += 1;
    leader.story.source.set_for_state("a", 40);
    leader.fail_over(50);
    leader.story.source.for_states.clear();
    leader.fail_over(50);
    assert_eq!(leader.firing_second(50), 100);
}

#[test]
fn timers_without_room_are_counted_and_restored_from_the_series() {
    let mut leader = Leader::new("expr: x > 9, for: 1m");
    let hosts = Vec::from_iter((0..5_000).map(|host| format!("{host:01000}=10")));
    leader.evaluate(0, &format!("x > 9: {}", hosts.join(" ")));
    assert!((1..5_000).contains(&leader.dispatcher.unsaved_timer_count()));

    leader.fail_over(10);
    assert_eq!(leader.story.state.timers().count(), 5_000);

    leader.evaluate(20, "");
    assert_eq!(leader.dispatcher.unsaved_timer_count(), 0);
    assert_eq!(leader.records.len(), 1, "only the mark is left");
}

#[test]
fn nothing_is_written_while_nothing_is_pending_and_little_while_nothing_changes() {
    let mut leader = Leader::new("expr: x > 9, for: 1h");
    leader.fail_over(0);
    leader.evaluate(0, CLEARED);
    assert_eq!(leader.records.len(), 1, "the mark");
    assert_eq!(leader.save(Vec::new(), 3600), 0);

    leader.evaluate(10, HOLDS);
    let before = leader.story.state.clone();
    leader.story.changes(20, "x > 9: a=11");
    assert_eq!(leader.save(leader.story.state.timer_changes_since(&before), 20), 0);
    assert_eq!(leader.save(Vec::new(), 40), 1);

    leader.evaluate(50, CLEARED);
    assert_eq!(leader.save(Vec::new(), 1000), 0);
}
