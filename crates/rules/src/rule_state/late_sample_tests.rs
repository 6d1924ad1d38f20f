//! Alerts around a short pause of the broker, over real queries. The judge is a broker that never pauses.

#![expect(clippy::single_range_in_vec_init, reason = "a course has lists of time ranges")]

use super::{
    DataOutage, QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};
use crate::rehearsal::test_store::{START_MS, file_of};
use std::ops::Range;
use strobe_promql::{
    Deadline, NAME, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels, SeriesOverlay,
};
use strobe_store::Store;

/// A host with a fault during some seconds, and a broker that pauses during others.
#[derive(Clone, Debug)]
struct Course {
    faults: Vec<Range<i64>>,
    pauses: Vec<Range<i64>>,
    /// How long the host takes to deliver again after a pause.
    return_s: i64,
}

struct PausingSource {
    engine: QueryEngine,
    pauses: Vec<DataOutage>,
}

impl RuleDataSource for PausingSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let limits = QueryLimits::usual();
        let output = self.engine.instant(expression, at_ms, &limits, Deadline::never());
        QueryAnswer::from_output(output.unwrap())
    }

    fn record(&mut self, _: Vec<RecordedSample>, _: i64) -> Result<(), String> {
        Ok(())
    }

    fn pauses(&mut self) -> Vec<DataOutage> {
        self.pauses.clone()
    }
}

impl Course {
    /// Returns for each second whether the alert fires. `g` is 1 during a fault, `c` adds it up, and `ticks` always grows.
    fn firing(&self, rule: &str) -> Vec<bool> {
        let (stored, mut options) = (SeriesOverlay::hiding_store(), ReadOptions::default());
        options.overlay = Some(stored.clone());
        let engine = QueryEngine::new(Store::empty()).with_options(options);
        let mut source = PausingSource { engine, pauses: Vec::new() };
        let file = file_of(&[&format!("alert: A, {rule}")]);
        let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());

        let (mut backlog, mut faulty_s, mut firing) = (Vec::new(), 0.0, Vec::new());
        for second in -30..SECONDS {
            let at_ms = START_MS + second * 1000;
            let gauge = f64::from(self.faults.iter().any(|fault| fault.contains(&second)));
            faulty_s += gauge;
            let values = [("g", gauge), ("c", faulty_s), ("ticks", (second + 30) as f64)];
            backlog.extend(values.map(|(name, value)| (name, Sample { at_ms, value })));
            if !self.pauses.iter().any(|it| (it.start..it.end + self.return_s).contains(&second)) {
                for (name, sample) in backlog.drain(..) {
                    let labels = [(NAME, name), ("instance", "a")];
                    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
                    stored.insert(SeriesLabels::from_pairs(labels), [sample]);
                }
            }
            if second < 0 {
                continue;
            }

            if !self.pauses.iter().any(|pause| pause.contains(&second)) {
                let past = self.pauses.iter().filter(|pause| pause.end <= second);
                source.pauses = Vec::from_iter(past.map(|pause| DataOutage {
                    reason: "paused".to_owned(),
                    length_ms: (pause.end - pause.start) * 1000,
                    ended_ago_ms: (second - pause.end) * 1000,
                }));
                group.evaluate(at_ms, &mut source);
            }
            firing.push(!group.firing().is_empty());
        }
        firing
    }

    fn without_pauses(&self) -> Self {
        Self { pauses: Vec::new(), ..self.clone() }
    }
}

const SECONDS: i64 = 280;
const RULES: [&str; 9] = [
    "expr: 'rate(c[16s]) > 0.5'",
    "expr: 'rate(c[16s]) > 0.5', for: 20s",
    "expr: 'rate(c[16s]) > 0.5', keep_unknown_for: auto",
    "expr: 'sum(rate(ticks[20s])) < 0.8'",
    "expr: 'absent_over_time(g[10s])'",
    "expr: 'g > 0', for: 55s",
    "expr: 'sum(g) > 0', for: 55s",
    "expr: 'g > 0', keep_firing_for: 15s",
    "expr: 'time() - timestamp(g) > 6', for: 2s",
];

#[test]
fn a_pause_causes_no_notification_that_the_samples_do_not() {
    // The fault lasts, is absent, ends in the pause just before it is due, and returns in the pause.
    let faults = [vec![0..190], vec![], vec![0..52], vec![0..42, 52..190]];
    for rule in RULES {
        for faults in &faults {
            let steady = Course { faults: faults.clone(), pauses: Vec::new(), return_s: 0 };
            let wanted = steady.firing(rule);
            for pauses in [vec![50..54], vec![50..58], vec![50..95], vec![50..58, 66..100]] {
                for return_s in [0, 2, 7] {
                    let course = Course { pauses: pauses.clone(), return_s, ..steady.clone() };
                    let found = course.firing(rule);
                    for (second, pair) in (1..).zip(found.windows(2)) {
                        // A change may be late, so the judge has to have been in that state shortly before.
                        let is_true = wanted[second.max(2) - 2..=second].contains(&pair[1]);
                        assert!(pair[0] == pair[1] || is_true, "{rule}, {course:?}, {second} s");
                    }
                    assert!(!found[found.len() - 1], "{rule} keeps firing in {course:?}");
                    assert!(!wanted[185] || found[185], "{rule} is not firing in {course:?}");
                }
            }
        }
    }
}

#[test]
fn pauses_that_keep_coming_delay_a_notification_by_90_s_at_most() {
    let pauses = Vec::from_iter((0..SECONDS).step_by(10).map(|start| start..start + 4));
    let course = Course { faults: vec![0..140], pauses, return_s: 1 };
    for rule in ["expr: 'rate(c[16s]) > 0.5', for: 20s", "expr: 'rate(c[16s]) > 0.5'"] {
        let changes = |firing: Vec<bool>| {
            Vec::from_iter((1..firing.len()).filter(|at| firing[*at] != firing[at - 1]))
        };
        let wanted = changes(course.without_pauses().firing(rule));
        let found = changes(course.firing(rule));
        assert_eq!(found.len(), 2, "{rule}: {found:?}");
        for (wanted_s, found_s) in wanted.into_iter().zip(found) {
            assert!((wanted_s..=wanted_s + 90).contains(&found_s), "{rule}: {found_s} s");
        }
    }
}

#[test]
fn a_rule_on_the_newest_sample_is_not_delayed_once_that_has_come() {
    let pauses = vec![50..58];
    let course = Course { faults: vec![30..66], pauses, return_s: 2 };
    let rule = "expr: 'g > 0', for: 32s";
    assert_eq!(course.firing(rule), course.without_pauses().firing(rule));
}
