//! Alerts while a broker with some of the series is out of reach, over real queries. The judge is a whole cluster.
//!
//! One host has a fast and a slow series. They reach the cluster by different ways, so they can be on different brokers.

use super::{
    InheritedState, PartialRecordings, QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState,
    RuleSettings,
};
use crate::labels::LabelFingerprint;
use crate::rehearsal::test_store::{START_MS, file_of};
use crate::rule_file::RecordingRules;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use strobe_promql::{
    Deadline, NAME, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels, SeriesOverlay,
};
use strobe_store::DataOutage;
use strobe_store::Store;

#[derive(Clone, Debug)]
struct Course {
    /// The seconds in which the broker is away.
    away: Range<i64>,
    /// Whether a copy answers for it, which lacks only the samples of the last round.
    has_copy: bool,
    slow_interval_s: i64,
    /// The second in which another broker returns, which is away from the start and has none of the series.
    other_return_s: i64,
    /// How many queries of a round still see the state of the round before.
    lagging_queries: usize,
    /// The second in which all values fall from 1 to 0.
    recovery_s: i64,
    /// Otherwise the alert reads what was recorded a round earlier, as from another group.
    is_alert_last: bool,
    handover: Option<(Handover, i64)>,
}

#[derive(Clone, Copy, Debug)]
enum Handover {
    Reload,
    NewLeader,
}

struct SplitSource {
    all: SeriesOverlay,
    /// What the other brokers have.
    within_reach: SeriesOverlay,
    /// The times that the broker is away, if a copy answers for it.
    copied_ms: Option<Range<i64>>,
    now_ms: i64,
    was_away: bool,
    is_away: bool,
    was_other_away: bool,
    is_other_away: bool,
    lagging_queries: usize,
    pauses: Vec<DataOutage>,
    recording_rules: RecordingRules,
    partial_recordings: Arc<PartialRecordings>,
}

impl RuleDataSource for SplitSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let (is_away, is_other_away) = match self.lagging_queries {
            0 => (self.is_away, self.is_other_away),
            _ => (self.was_away, self.was_other_away),
        };
        self.lagging_queries = self.lagging_queries.saturating_sub(1);

        let mut options = ReadOptions::default();
        options.overlay = Some(if is_away { &self.within_reach } else { &self.all }.clone());
        let engine = QueryEngine::new(Store::empty()).with_options(options);
        let output = engine.instant(expression, at_ms, &QueryLimits::usual(), Deadline::never());
        let answer = QueryAnswer::from_output(output.unwrap())?;
        let is_trusted = self.copied_ms.as_ref().is_some_and(|away| at_ms >= away.start + 15_000);
        let away = [is_other_away.then_some(1), (is_away && !is_trusted).then_some(2)]
            .into_iter()
            .flatten();
        Ok(answer.with_warnings(
            away.map(|id| strobe_store::Note::BrokerMissing {
                broker: strobe_store::NamedBroker { id, address: "b:1".to_owned() },
                why: "is not connected".to_owned(),
            })
            .collect(),
        ))
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.store(labels, Sample { at_ms, value });
        }
        Ok(())
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        Some(&self.recording_rules)
    }

    fn partial_recordings(&self) -> Option<Arc<PartialRecordings>> {
        Some(Arc::clone(&self.partial_recordings))
    }

    fn pauses(&mut self) -> Vec<DataOutage> {
        self.pauses.clone()
    }

    fn lossy_failure(&mut self) -> Option<DataOutage> {
        let away = self.copied_ms.as_ref().filter(|away| away.contains(&self.now_ms))?;
        let ended_ago_ms = self.now_ms - away.start;
        Some(DataOutage { reason: "copied".to_owned(), length_ms: 0, ended_ago_ms })
    }
}

impl SplitSource {
    /// A slow series goes to the broker that fails, for as long as that is there.
    fn store(&self, labels: SeriesLabels, sample: Sample) {
        let is_hidden = match &self.copied_ms {
            Some(away) => sample.at_ms == away.start - 2_000,
            None => !self.is_away && labels.value("pace") == "slow",
        };
        if !is_hidden {
            self.within_reach.insert(labels.clone(), [sample]);
        }
        self.all.insert(labels, [sample]);
    }
}

impl Handover {
    fn take_over(
        self,
        groups: &[RuleGroupState],
        at_ms: i64,
        source: &mut SplitSource,
    ) -> InheritedState {
        match self {
            Self::Reload => {
                let mut inherited = InheritedState::default();
                groups.iter().for_each(|group| inherited.add_group(group));
                inherited
            }
            Self::NewLeader => {
                source.partial_recordings = Arc::default();
                InheritedState::restore(groups[0].firing(), at_ms, source)
            }
        }
    }
}

impl Course {
    /// Returns the seconds at which alerts fire or resolve.
    fn changes(&self, rule: &str) -> Vec<i64> {
        let seconds = BTreeSet::from_iter(self.changes_by_alert(rule).into_values().flatten());
        Vec::from_iter(seconds)
    }

    fn changes_by_alert(&self, rule: &str) -> BTreeMap<LabelFingerprint, Vec<i64>> {
        let alerting = format!("alert: A, {rule}");
        let mut rules = vec![alerting.as_str()];
        let is_read = |text: &&str| rule.contains(text.split([' ', ',']).nth(1).unwrap());
        rules.extend(RECORDINGS.into_iter().filter(is_read));
        if self.is_alert_last {
            rules.reverse();
        }
        let definitions =
            [file_of(&rules), file_of(&[SELDOM_RECORDING])].map(|it| it.groups[0].clone());
        let new_groups =
            || definitions.clone().map(|it| RuleGroupState::new(it, RuleSettings::default()));

        let mut source = SplitSource {
            all: SeriesOverlay::hiding_store(),
            within_reach: SeriesOverlay::hiding_store(),
            copied_ms: self
                .has_copy
                .then(|| START_MS + self.away.start * 1000..START_MS + self.away.end * 1000),
            now_ms: START_MS,
            was_away: false,
            is_away: false,
            was_other_away: false,
            is_other_away: self.other_return_s > 0,
            lagging_queries: 0,
            pauses: Vec::new(),
            partial_recordings: Arc::default(),
            recording_rules: definitions.iter().flat_map(|group| &group.rules).collect(),
        };
        let mut groups = new_groups();

        let mut was_firing = BTreeSet::new();
        let mut changes = BTreeMap::<_, Vec<_>>::new();
        for second in (0..SECONDS).step_by(2) {
            let at_ms = START_MS + second * 1000;
            source.now_ms = at_ms;
            source.was_away = std::mem::replace(&mut source.is_away, self.away.contains(&second));
            source.was_other_away =
                std::mem::replace(&mut source.is_other_away, second < self.other_return_s);
            source.lagging_queries = self.lagging_queries;

            // The failure of a member is a pause, and so is its return.
            let edges = [self.away.start, self.away.end].into_iter();
            let edges = edges.filter(|at_s| !self.away.is_empty() && *at_s <= second);
            source.pauses = Vec::from_iter(edges.map(|at_s| DataOutage {
                reason: "paused".to_owned(),
                length_ms: 3_000,
                ended_ago_ms: (second - at_s) * 1000,
            }));

            self.send_samples(second, &source);

            let handover = self.handover.filter(|(_, at_s)| *at_s == second);
            if let Some((handover, _)) = handover {
                let inherited = handover.take_over(&groups, at_ms, &mut source);
                groups = new_groups();
                inherited.distribute(&mut groups, at_ms, &mut source);
            }

            groups[0].evaluate(at_ms, &mut source);
            if second % SELDOM_S == 0 || handover.is_some() {
                groups[1].evaluate(at_ms, &mut source);
            }
            let firing = groups[0].firing();
            let firing = BTreeSet::from_iter(firing.iter().map(|alert| alert.labels.fingerprint()));
            for alert in firing.symmetric_difference(&was_firing) {
                changes.entry(*alert).or_default().push(second);
            }
            was_firing = firing;
        }
        changes
    }

    fn send_samples(&self, second: i64, source: &SplitSource) {
        let at_ms = START_MS + second * 1000;
        let value = f64::from(second < self.recovery_s);
        let fast = [("up", "", 1.0), ("g", "fast", value)];
        let slow = [("g", "slow", value), ("info", "slow", 1.0)];
        let due =
            fast.into_iter().chain(slow.into_iter().filter(|_| second % self.slow_interval_s == 0));
        for (name, pace, value) in due {
            let labels = [(NAME, name), ("instance", "a"), ("pace", pace)];
            let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let labels = labels.into_iter().filter(|(_, value)| !value.is_empty());
            source.store(SeriesLabels::from_pairs(labels), Sample { at_ms, value });
        }
    }
}

const SECONDS: i64 = 500;
const STEADY: Course = Course {
    away: 0..0,
    has_copy: false,
    slow_interval_s: 100,
    other_return_s: 0,
    lagging_queries: 0,
    recovery_s: SECONDS,
    is_alert_last: false,
    handover: None,
};
const SELDOM_S: i64 = 40;
const SELDOM_RECORDING: &str = "record: recorded_sum_scaled, expr: 'recorded_sum * 100'";
const RECORDINGS: [&str; 5] = [
    "record: recorded_share, expr: 'g / scalar(sum(g))'",
    "record: recorded_gauge, expr: g",
    "record: recorded_sum, expr: 'sum by (instance) (g)'",
    "record: recorded_filter, expr: 'g > 0'",
    "record: recorded_range, expr: 'max_over_time(g[1h])'",
];
const RULES: [&str; 22] = [
    "expr: 'g > 0'",
    "expr: 'g > 0', keep_unknown_for: auto",
    "expr: 'max_over_time(g[110s]) > 0'",
    "expr: 'sum by (instance) (g) > 1'",
    "expr: 'sum by (instance) (g) > 1', keep_unknown_for: auto",
    "expr: 'sum by (instance) (g) < 2'",
    "expr: 'g{pace=\"fast\"} > 0 and on (instance) info'",
    "expr: 'g{pace=\"fast\"} * on (instance) group_left info > 0'",
    "expr: 'g unless g == 0'",
    "expr: 'g / on () group_left sum(g) > 0.7'",
    "expr: '2 - sum by (instance) (g) > 0'",
    "expr: 'avg(g{pace=\"fast\"} * 3 or g) > 2'",
    "expr: 'min(g{pace=\"fast\"} * 3 or g) > 2'",
    "expr: 'recorded_share > 0.7'",
    "expr: 'g / on (instance) group_left recorded_sum > 0.7'",
    "expr: 'recorded_gauge > 0'",
    "expr: 'recorded_gauge == 0'",
    "expr: 'recorded_sum > 1'",
    "expr: 'recorded_sum < 2'",
    "expr: 'recorded_filter > 0'",
    "expr: 'recorded_sum_scaled > 150'",
    "expr: 'recorded_sum_scaled < 150'",
];

/// The host's fast series and its `up` are fresh, which proves nothing about the slow one.
#[test]
fn series_out_of_reach_neither_resolve_nor_raise_an_alert() {
    for rule in RULES {
        let wanted = STEADY.changes(rule);
        for away in [110..112, 110..124, 110..250, 110..SECONDS] {
            for lagging_queries in 0..3 {
                let course = Course { away: away.clone(), lagging_queries, ..STEADY };
                assert_eq!(course.changes(rule), wanted, "{rule}, {course:?}");
            }
        }
    }
}

#[test]
fn readers_of_recorded_values_wait_in_any_order_and_through_a_handover() {
    let handovers = [Handover::Reload, Handover::NewLeader].into_iter();
    let handovers = handovers.flat_map(|it| [Some((it, 150)), Some((it, 170)), Some((it, 172))]);
    for rule in RULES.into_iter().filter(|rule| rule.contains("recorded")) {
        for is_alert_last in [false, true] {
            let steady = Course { is_alert_last, ..STEADY };
            let wanted = steady.changes(rule);
            for handover in handovers.clone().chain([None]) {
                let course = Course { away: 110..170, handover, ..steady };
                assert_eq!(course.changes(rule), wanted, "{rule}, {course:?}");
            }
        }
    }
}

/// The copy lacks the samples in which all values have changed, so the ones before them look current.
#[test]
fn samples_that_a_copy_lacks_neither_resolve_nor_raise_an_alert() {
    let more = [
        "expr: 'g == 0'",
        "expr: 'max(g) > 0'",
        "expr: 'max(g) == 0'",
        "expr: 'min_over_time(g[70s]) == 0'",
        "expr: 'g > 0', for: 140s",
    ];
    for rule in RULES.into_iter().chain(more) {
        // A page about many hosts waits for 30 s only.
        for slow_interval_s in [10, if rule == "expr: 'max(g) > 0'" { 30 } else { 60 }] {
            let steady = Course { slow_interval_s, recovery_s: 120, has_copy: true, ..STEADY };
            let wanted = steady.changes_by_alert(rule);
            for away in [122..124, 122..150, 122..SECONDS] {
                for handover in [None, Some((Handover::NewLeader, 122))] {
                    let course = Course { away: away.clone(), handover, ..steady };
                    let found = course.changes_by_alert(rule);
                    let is_right = found.keys().chain(wanted.keys()).all(|alert| {
                        let [found, wanted] = [&found, &wanted].map(|all| all.get(alert).cloned());
                        is_only_late(&found.unwrap_or_default(), &wanted.unwrap_or_default())
                    });
                    assert!(is_right, "{rule}, {course:?}: {found:?} for {wanted:?}");
                }
            }
        }
    }
}

/// Two changes of an alert that follow each other may cancel out if they are late.
fn is_only_late(found: &[i64], wanted: &[i64]) -> bool {
    found.len() <= wanted.len()
        && found.len() % 2 == wanted.len() % 2
        && found.iter().zip(wanted).all(|(at_s, due_s)| at_s >= due_s)
}

/// Its one input is never sent again.
#[test]
fn the_wait_for_a_sample_after_a_failure_has_a_limit() {
    let course = Course { away: 110..SECONDS, has_copy: true, slow_interval_s: SECONDS, ..STEADY };
    for (expression, latest_s) in [("g{pace=\"slow\"} > 0", 270), ("max(g) > 0", 180)] {
        let changes = course.changes(&format!("expr: '{expression}', for: 150s"));
        assert_eq!(changes.first(), Some(&latest_s), "{expression}");
    }
}

/// The slow series is sent once, 10 s before the failure. If that sample had a successor, another would have followed.
#[test]
fn a_sample_from_just_before_a_failure_is_not_doubted_for_long() {
    let course = Course { away: 10..SECONDS, has_copy: true, slow_interval_s: SECONDS, ..STEADY };
    let changes = course.changes("expr: 'g{pace=\"slow\"} > 0', for: 20s");
    assert!(matches!(changes.first(), Some(20..=62)), "{changes:?}");
}

/// The timer stands still while the broker is away, and does not begin again.
#[test]
fn series_out_of_reach_do_not_restart_for() {
    // A recording rule also waits for a sample of the slow series, for 20 s after the return.
    for (rule, latest_s) in [
        ("sum by (instance) (g) > 1", 176),
        ("g{pace=\"slow\"} > 0", 176),
        ("recorded_sum > 1", 186),
    ] {
        let changes =
            Course { away: 110..130, ..STEADY }.changes(&format!("expr: '{rule}', for: 150s"));
        assert!(
            matches!(changes[..], [at_s] if (150..=latest_s).contains(&at_s)),
            "{rule}: {changes:?}"
        );
    }
}

#[test]
fn a_recorded_series_that_has_ended_does_not_linger_and_page() {
    let course = Course { away: 110..SECONDS, recovery_s: 150, ..STEADY };
    let changes = course.changes("expr: 'recorded_filter{pace=\"fast\"} > 0', for: 200s");
    assert!(changes.is_empty(), "{changes:?}");
}

#[test]
fn a_long_recorded_range_delays_a_page_no_longer_than_the_look_back() {
    let course = Course { away: 110..SECONDS, recovery_s: 150, ..STEADY };
    let changes = course.changes("expr: 'g{pace=\"fast\"} == 0 and on (instance) recorded_range'");
    assert!(matches!(changes[..], [150..=410]), "{changes:?}");
}

/// The answers have been partial for long enough to be trusted, either beside the new failure or right up to it.
#[test]
fn a_second_failure_is_waited_out_like_the_first() {
    for rule in RULES {
        for other_return_s in [420, 424, SECONDS] {
            let one_failure = Course { other_return_s, ..STEADY };
            let wanted = one_failure.changes(rule);
            for (away, lagging_queries) in [(420..434, 0), (420..434, 1), (420..SECONDS, 0)] {
                let course = Course { away, lagging_queries, ..one_failure };
                assert_eq!(course.changes(rule), wanted, "{rule}, {course:?}");
            }
        }
    }
}

#[test]
fn the_wait_for_a_second_broker_ends_with_its_return() {
    let course = Course { away: 320..334, other_return_s: SECONDS, recovery_s: 350, ..STEADY };
    assert_eq!(course.changes("expr: 'sum by (instance) (g) > 1'"), [0, 350]);
}

#[test]
fn a_recovery_is_reported_once_nothing_can_be_hidden() {
    let changes_for_good = |rule| {
        let changes = Course { recovery_s: 150, ..STEADY }.changes(rule);
        changes.into_iter().filter(|at_s| *at_s >= 150).count() == 1
    };
    for rule in
        RULES.into_iter().filter(|rule| !rule.contains("over_time") && changes_for_good(*rule))
    {
        // After a return, a recording rule waits 20 s for a sample of the slow series.
        for (away, latest_s) in [(110..124, 206), (110..250, 276), (110..SECONDS, 416)] {
            let course = Course { away, recovery_s: 150, ..STEADY };
            let changes = course.changes(rule);
            let latest_s = latest_s + if rule.contains("scaled") { SELDOM_S } else { 0 };
            let is_in_time = |at_s: &i64| (150..=latest_s).contains(at_s);
            assert!(changes.last().is_some_and(is_in_time), "{rule}, {course:?}: {changes:?}");
        }
    }
}

/// A missing series cannot make these true, so they must not wait as long as the broker is away.
#[test]
fn a_fault_of_a_series_within_reach_is_reported_at_once() {
    let course = Course { away: 110..SECONDS, recovery_s: 150, ..STEADY };
    for rule in ["g == 0", "min by (instance) (g) == 0", "recorded_gauge == 0"] {
        let changes = course.changes(&format!("expr: '{rule}'"));
        assert!((150..=152).contains(&changes[0]), "{rule}: {changes:?}");
    }
}

/// By then the series of a host have all been sent again, at any usual interval.
#[test]
fn a_sum_over_one_host_delays_a_page_by_90_s_at_most() {
    let course = Course { away: 110..SECONDS, recovery_s: 150, ..STEADY };
    for rule in ["sum by (instance) (g) < 2", "2 - sum without (pace) (g) > 0", "recorded_sum < 2"]
    {
        let changes = course.changes(&format!("expr: '{rule}'"));
        assert!(matches!(changes[..], [150..=202]), "{rule}: {changes:?}");
    }
}

#[test]
fn a_fresh_sample_of_its_only_input_resolves_an_alert_at_once() {
    let course = Course { away: 110..SECONDS, recovery_s: 150, ..STEADY };
    assert_eq!(course.changes("expr: 'g > 0'"), [0, 150, 200]);
}
