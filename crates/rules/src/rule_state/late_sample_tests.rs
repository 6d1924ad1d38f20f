//! Alerts around a short pause of the broker, over real queries. The judge is a broker that never pauses.

#![expect(clippy::single_range_in_vec_init, reason = "a course has lists of time ranges")]

use super::{QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings};
use crate::alert::ReportedAlert;
use crate::rehearsal::test_store::{START_MS, file_of};
use std::ops::Range;
use strobe_promql::{
    Deadline, NAME, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels, SeriesOverlay,
};
use strobe_store::DataOutage;
use strobe_store::Store;
use strobe_wire::schema::STALE;

/// A host with a fault during some seconds, and a broker that pauses during others.
#[derive(Clone, Debug)]
struct Course {
    faults: Vec<Range<i64>>,
    pauses: Vec<Range<i64>>,
    /// How long the host takes to deliver again after a pause.
    return_s: i64,
    /// Whether the broker scrapes the host, so that the samples of a pause are never taken.
    is_scraped: bool,
    /// Whether the host's agent is stopped with the broker, as in `strobe up`, and ends its series.
    is_stopped: bool,
    interval_s: i64,
}

#[derive(Default)]
struct CourseOutcome {
    firing: Vec<bool>,
    reports: Vec<ReportedAlert>,
    /// The seconds in which a rule says that its data is incomplete.
    incomplete: Vec<i64>,
}

struct PausingSource {
    engine: QueryEngine,
    stored: SeriesOverlay,
    pauses: Vec<DataOutage>,
}

impl RuleDataSource for PausingSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let limits = QueryLimits::usual();
        let output = self.engine.instant(expression, at_ms, &limits, Deadline::never());
        QueryAnswer::from_output(output.unwrap())
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.stored.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }

    fn pauses(&mut self) -> Vec<DataOutage> {
        self.pauses.clone()
    }
}

impl Course {
    /// Returns for each second whether the alert fires.
    fn firing(&self, rule: &str) -> Vec<bool> {
        self.play(rule).firing
    }

    /// `g` is 1 during a fault, `c` adds it up, and `ticks` always grows.
    fn play(&self, rule: &str) -> CourseOutcome {
        let (stored, mut options) = (SeriesOverlay::hiding_store(), ReadOptions::default());
        options.overlay = Some(stored.clone());
        let engine = QueryEngine::new(Store::empty()).with_options(options);
        let mut source = PausingSource { engine, stored: stored.clone(), pauses: Vec::new() };
        let is_read = |text: &&str| rule.contains(text.split([' ', ',']).nth(1).unwrap());
        let recording = RECORDINGS.into_iter().filter(is_read);
        let alerting = format!("alert: A, {rule}");
        let file = file_of(&Vec::from_iter(recording.chain([alerting.as_str()])));
        let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());

        let (mut backlog, mut faulty_s, mut outcome) = (Vec::new(), 0.0, CourseOutcome::default());
        for second in -30..SECONDS {
            let at_ms = START_MS + second * 1000;
            let gauge = f64::from(self.faults.iter().any(|fault| fault.contains(&second)));
            faulty_s += gauge;
            let values = [("g", gauge), ("c", faulty_s), ("ticks", (second + 30) as f64)];
            let is_paused = self.pauses.iter().any(|pause| pause.contains(&second));
            if self.is_stopped && self.pauses.iter().any(|pause| pause.start == second) {
                let marker = Sample { at_ms, value: f64::from_bits(STALE) };
                backlog.extend(values.map(|(name, _)| (name, marker)));
            }
            let is_away =
                self.pauses.iter().any(|it| (it.start..it.end + self.return_s).contains(&second));
            let is_unsampled = if self.is_stopped { is_away } else { is_paused && self.is_scraped };

            // A scrape that is overdue is made at once.
            let is_overdue = self.is_scraped && self.pauses.iter().any(|it| it.end == second);
            if !is_unsampled && (second % self.interval_s == 0 || is_overdue) {
                backlog.extend(values.map(|(name, value)| (name, Sample { at_ms, value })));
            }
            if !is_away || self.is_stopped {
                for (name, sample) in backlog.drain(..) {
                    let labels = [(NAME, name), ("instance", "a")];
                    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
                    stored.insert(SeriesLabels::from_pairs(labels), [sample]);
                }
            }
            if second < 0 {
                continue;
            }

            if !is_paused {
                let past = self.pauses.iter().filter(|pause| pause.end <= second);
                source.pauses = Vec::from_iter(past.map(|pause| DataOutage {
                    reason: "paused".to_owned(),
                    length_ms: (pause.end - pause.start) * 1000,
                    ended_ago_ms: (second - pause.end) * 1000,
                }));
                outcome.reports.extend(group.evaluate(at_ms, &mut source));
            }
            outcome.firing.push(!group.firing().is_empty());
            if group.rules().iter().any(|rule| rule.partial_reason().is_some()) {
                outcome.incomplete.push(second);
            }
        }
        outcome
    }

    fn without_pauses(&self) -> Self {
        Self { pauses: Vec::new(), ..self.clone() }
    }
}

const SECONDS: i64 = 300;
const RECORDINGS: [&str; 8] = [
    "record: recorded_count, expr: 'count_over_time(g[21s])'",
    "record: recorded_events, expr: 'increase(c[1m])'",
    "record: recorded_gauge, expr: g",
    "record: recorded_age, expr: 'time() - timestamp(g)'",
    "record: recorded_idle, expr: '1 - rate(ticks[20s])'",
    "record: recorded_minute, expr: 'rate(c[1m])'",
    "record: recorded_rate, expr: 'rate(c[16s])', labels: {instance: b}",
    "record: recorded_sum, expr: 'sum(rate(ticks[20s]))'",
];
const RULES: [&str; 16] = [
    "expr: 'recorded_gauge > 0', for: 55s",
    "expr: 'recorded_age > 6'",
    "expr: 'recorded_idle > 0.3'",
    "expr: '1 - rate(ticks[20s]) > 0.3'",
    "expr: \"label_replace(rate(c[16s]), 'instance', 'b', '', '') > 0.5\"",
    "expr: 'rate(c[16s]) > 0.5'",
    "expr: 'rate(c[16s]) > 0.5', for: 20s",
    "expr: 'rate(c[16s]) > 0.5', keep_unknown_for: auto",
    "expr: 'sum(rate(ticks[20s])) < 0.7'",
    "expr: 'absent_over_time(g[10s])'",
    "expr: 'g > 0', for: 55s",
    "expr: 'sum(g) > 0', for: 55s",
    "expr: 'g > 0', keep_firing_for: 15s",
    "expr: 'time() - timestamp(g) > 6'",
    "expr: 'recorded_rate > 0.5'",
    "expr: 'recorded_sum < 0.7'",
];

impl Course {
    fn new(faults: Vec<Range<i64>>, pauses: Vec<Range<i64>>) -> Self {
        Self { faults, pauses, return_s: 2, is_scraped: false, is_stopped: false, interval_s: 1 }
    }
}

/// Returns the seconds at which an alert fires or resolves.
fn changes(firing: &[bool]) -> Vec<usize> {
    Vec::from_iter((1..firing.len()).filter(|at| firing[*at] != firing[at - 1]))
}

#[test]
fn a_pause_causes_no_notification_that_the_samples_do_not() {
    // The fault lasts, is absent, ends in the pause just before it is due, and returns in the pause.
    let faults = [vec![0..190], vec![], vec![0..52], vec![0..42, 52..190]];
    for rule in RULES {
        for faults in &faults {
            let wanted = Course::new(faults.clone(), Vec::new()).firing(rule);
            for pauses in [vec![50..54], vec![50..58], vec![50..95], vec![50..58, 66..100]] {
                for (return_s, is_scraped) in [(0, true), (2, false), (7, false)] {
                    let course = Course::new(faults.clone(), pauses.clone());
                    let course = Course { return_s, is_scraped, ..course };
                    let found = course.firing(rule);
                    for second in changes(&found) {
                        // Samples may be a few seconds late without being waited for.
                        let around = &wanted[second.max(2) - 2..second + 3];
                        assert!(around.contains(&found[second]), "{rule}, {course:?}, {second} s");
                    }
                    assert!(!found[found.len() - 1], "{rule} keeps firing in {course:?}");
                    assert!(!wanted[185] || found[185], "{rule} is not firing in {course:?}");
                }
            }
        }
    }
}

/// A range then has only four samples, and the overdue scrape makes up for one that was missed.
#[test]
fn missed_scrapes_at_the_usual_interval_resolve_nothing() {
    for rule in ["expr: 'rate(c[1m]) > 0.8'", "expr: 'recorded_minute > 0.8'"] {
        for (start, length) in (76..91).step_by(2).flat_map(|at| [(at, 20), (at, 45), (at, 58)]) {
            let course = Course::new(vec![0..SECONDS], vec![start..start + length]);
            let course = Course { return_s: 0, is_scraped: true, interval_s: 15, ..course };
            assert_eq!(changes(&course.firing(rule)).len(), 1, "{rule}, {course:?}");
        }
    }
}

#[test]
fn series_that_end_with_a_restart_and_return_cause_no_notification() {
    let course = Course { is_stopped: true, ..Course::new(vec![0..SECONDS], vec![60..70]) };
    for rule in
        ["expr: 'rate(c[16s]) > 0.5'", "expr: 'recorded_sum < 0.7'", "expr: 'rate(c[16s]) < 0.5'"]
    {
        let wanted = changes(&course.without_pauses().firing(rule));
        assert_eq!(changes(&course.firing(rule)), wanted, "{rule}");
    }
}

/// The rate is too low first for lack of samples, and then really, but for less than `for`.
#[test]
fn a_timer_does_not_start_on_missing_samples() {
    let rule = "expr: 'rate(c[16s]) < 0.5', for: 12s";
    for (break_end_s, wanted_count) in [(66, 0), (100, 2)] {
        let course = Course::new(vec![-30..56, break_end_s..SECONDS], vec![50..58]);
        assert_eq!(changes(&course.without_pauses().firing(rule)).len(), wanted_count);

        let scraped = Course { return_s: 0, is_scraped: true, ..course.clone() };
        let stopped = Course { is_stopped: true, ..course.clone() };
        for course in [Course { return_s: 7, ..course }, scraped, stopped] {
            assert_eq!(changes(&course.firing(rule)).len(), wanted_count, "{course:?}");
        }
    }
}

/// The recorded rate has risen without a new sample, only because its range has moved, and is still too low.
#[test]
fn a_value_that_is_recorded_before_the_backlog_completes_no_timer() {
    for rule in ["expr: 'recorded_rate < 0.5', for: 12s", "expr: 'recorded_rate < 0.6', for: 14s"] {
        for pause_s in 54..64 {
            let course = Course::new(vec![-30..44, 53..SECONDS], vec![pause_s..pause_s + 8]);
            let wanted = changes(&course.without_pauses().firing(rule));
            assert_eq!(changes(&course.firing(rule)).len(), wanted.len(), "{rule}, {course:?}");
        }
    }
}

/// The event is in the range for no longer than the hole is.
#[test]
fn a_recording_rule_does_not_withhold_an_event_from_around_a_pause() {
    for event in [88, 95, 112] {
        let course = Course::new(vec![event..event + 1], vec![89..110]);
        let course = Course { return_s: 0, is_scraped: true, interval_s: 15, ..course };
        assert_eq!(changes(&course.firing("expr: 'recorded_events > 0'")).len(), 2, "{course:?}");
    }
}

/// A blind wait would join the two bursts, and drop the page about the break between them.
#[test]
fn once_the_backlog_has_come_a_pause_changes_nothing() {
    for rule in [
        "expr: 'rate(c[16s]) > 0.5', for: 30s",
        "expr: 'sum(rate(c[16s])) > 0.5', for: 10s",
        "expr: 'rate(c[16s]) < 0.5'",
        "expr: 'recorded_rate < 0.5'",
        "expr: 'g > 0', for: 21s",
    ] {
        let course = Course::new(vec![30..52, 77..99], vec![40..44]);
        assert_eq!(changes(&course.firing(rule)), changes(&course.without_pauses().firing(rule)));
    }
}

#[test]
fn pauses_that_keep_coming_delay_a_notification_and_do_not_prevent_it() {
    let pauses = Vec::from_iter((30..SECONDS).step_by(21).map(|start| start..start + 7));
    for (return_s, is_scraped) in [(2, false), (0, true)] {
        let course = Course { return_s, is_scraped, ..Course::new(vec![40..150], pauses.clone()) };
        for rule in ["expr: 'rate(c[16s]) > 0.2', for: 20s", "expr: 'recorded_rate > 0.2'"] {
            let wanted = changes(&course.without_pauses().firing(rule));
            let found = changes(&course.firing(rule));
            assert_eq!(found.len(), 2, "{rule}, {course:?}: {found:?}");
            for (wanted_s, found_s) in wanted.into_iter().zip(found) {
                let allowed = wanted_s - 2..=wanted_s + if is_scraped { 90 } else { 20 };
                assert!(allowed.contains(&found_s), "{rule}, {course:?}: {found_s} s");
            }
        }
    }
}

/// There is never a fault: the rate is low only because the broker misses scrapes.
#[test]
fn a_wait_that_reaches_its_limit_says_so() {
    let pauses = Vec::from_iter((30..200).step_by(21).map(|start| start..start + 7));
    let course = Course::new(vec![-30..SECONDS], pauses);
    let course = Course { return_s: 0, is_scraped: true, ..course };

    let reports = course.play("expr: 'count_over_time(g[21s]) > 18'").reports;
    let ends = Vec::from_iter(reports.iter().filter(|report| report.ends_ms.is_some()));
    assert_eq!(ends.len(), 1);
    assert_eq!(
        ends[0].annotations.value("resolution"),
        "Resolved without evidence of recovery: paused."
    );

    // The note has to outlast `group_wait`, so every report has it.
    for rule in ["", ", for: 10s"] {
        let reports = course.play(&format!("expr: 'count_over_time(g[21s]) < 18'{rule}")).reports;
        assert!(reports.len() > 1);
        for report in reports {
            let note = report.annotations.value("missing_samples");
            assert_eq!(note, "Began on incomplete data: paused.", "{rule}");
        }
    }

    let outcome = course.play("expr: 'recorded_count < 18'");
    let fired_s = i64::try_from(changes(&outcome.firing)[0]).unwrap();
    assert!(outcome.incomplete.contains(&fired_s), "{fired_s}: {:?}", outcome.incomplete);
    assert!(!outcome.incomplete.contains(&(SECONDS - 1)));
}

#[test]
fn a_wait_that_ends_with_the_samples_leaves_no_note() {
    let course = Course::new(vec![0..52, 100..150], vec![50..58, 98..106]);
    for rule in RULES {
        let outcome = Course { return_s: 7, ..course.clone() }.play(rule);
        assert!(outcome.incomplete.is_empty(), "{rule}");
        assert!(outcome.reports.iter().all(|report| report.annotations.0.is_empty()), "{rule}");
    }
}

/// The successor has never written the series. Its input ends before the first round, or while it is withheld.
#[test]
fn a_recorded_series_ends_with_its_input_after_a_restart() {
    for end_s in [5, 11] {
        check_end_after_restart(end_s);
    }
}

fn check_end_after_restart(end_s: i64) {
    let (stored, mut options) = (SeriesOverlay::hiding_store(), ReadOptions::default());
    options.overlay = Some(stored.clone());
    let engine = QueryEngine::new(Store::empty()).with_options(options);
    let mut source = PausingSource { engine, stored: stored.clone(), pauses: Vec::new() };
    let file = file_of(&["record: recorded_gauge, expr: g"]);
    let start = || RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());
    let write = |second: i64, value| {
        let labels = SeriesLabels::from_pairs([(NAME.to_owned(), "g".to_owned())]);
        stored.insert(labels, [Sample { at_ms: START_MS + second * 1000, value }]);
    };
    write(0, 1.0);
    start().evaluate(START_MS, &mut source);

    write(end_s, f64::from_bits(STALE));

    let mut successor = start();
    let reason = "restarted".to_owned();
    source.pauses = vec![DataOutage { reason, length_ms: 10_000, ended_ago_ms: 0 }];
    successor.evaluate(START_MS + 10_000, &mut source);
    successor.evaluate(START_MS + 12_000, &mut source);
    assert_eq!(source.query("recorded_gauge", START_MS + 13_000).map(|it| it.samples.len()), Ok(0));
}
