//! Pending alerts across an outage of the brokers, over real queries.

use super::{
    InheritedState, QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};
use crate::rehearsal::test_store::{MINUTE_MS, START_MS, file_of};
use strobe_promql::{Deadline, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesOverlay};
use strobe_store::Store;

/// Keeps what is recorded in memory. The rule's own expression holds when it is told to.
struct RecordingSource {
    engine: QueryEngine,
    recorded: SeriesOverlay,
    holds: bool,
}

impl RuleDataSource for RecordingSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let expression = if self.holds && expression == "x" { "vector(1)" } else { expression };
        let limits = QueryLimits::usual();
        let output = self.engine.instant(expression, at_ms, &limits, Deadline::never());
        QueryAnswer::from_output(output.unwrap())
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.recorded.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }
}

/// Returns the minute at which the alert fires. `course` has a letter for each minute: `x` if the condition
/// holds, `-` if it does not, and a space while no broker runs. After it the condition holds.
fn firing_minute(wait: &str, course: &str) -> Option<i64> {
    let (recorded, mut options) = (SeriesOverlay::hiding_store(), ReadOptions::default());
    options.overlay = Some(recorded.clone());
    let engine = QueryEngine::new(Store::empty()).with_options(options);
    let mut source = RecordingSource { engine, recorded, holds: false };
    let file = file_of(&[&format!("alert: A, expr: x, for: {wait}")]);

    let mut running = None;
    for (minute, letter) in (0..200).zip(course.chars().chain(std::iter::repeat('x'))) {
        let now_ms = START_MS + minute * MINUTE_MS;
        if letter == ' ' {
            running = None;
            continue;
        }
        source.holds = letter == 'x';
        let group = running.get_or_insert_with(|| {
            let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());
            let inherited = InheritedState::restore(Vec::new(), now_ms, &mut source);
            inherited.distribute(std::slice::from_mut(&mut group), now_ms, &mut source);
            group
        });
        if !group.evaluate(now_ms, &mut source).is_empty() {
            return Some(minute);
        }
    }
    None
}

/// If `for` began again, the alert would fire hours later than in Prometheus.
#[test]
fn the_time_spent_pending_outlasts_an_outage_of_up_to_an_hour() {
    let (pending, outage) = ("x".repeat(21), " ".repeat(19));
    for (wait, course, minute) in [
        ("1h", format!("{pending}  "), 60),
        ("1h", format!("{pending}{outage}"), 80),
        ("1h", format!("{pending}{outage}-"), 80),
        // At least 10 minutes remain, and a shorter `for` begins again.
        ("22m", format!("{pending}{outage}"), 50),
        ("9m", format!("xxxxx {outage}"), 34),
        ("1h", format!("{pending}{}", " ".repeat(69)), 150),
        // The alert has ended before the outage, or just after an earlier one.
        ("1h", format!("{pending}-{outage}"), 101),
        ("1h", format!("{pending}{outage}x-{outage}"), 121),
        ("1h", format!("{pending}{outage}--{outage}"), 121),
    ] {
        assert_eq!(firing_minute(wait, &course), Some(minute), "for {wait}: {course:?}");
    }
}
