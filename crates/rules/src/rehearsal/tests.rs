//! Rehearsals over a real store, held against rules that run one instant query after another.

use super::test_store::{DAY_MS, HOUR_MS, MINUTE_MS, START_MS, TestStore, file_of, noise};
use super::*;
use crate::routing::RoutingConfig;
use crate::rule_file::RuleFile;
use crate::rule_state::{
    QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_promql::{
    ClockReading, Deadline, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesOverlay,
};
use strobe_store::TimeRange;
use strobe_wire::schema::STALE;

/// Answers as the rule threads of a broker are answered.
struct LiveSource {
    engine: QueryEngine,
    recorded: SeriesOverlay,
}

impl RuleDataSource for LiveSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let output =
            self.engine.instant(expression, at_ms, &QueryLimits::usual(), Deadline::never());
        QueryAnswer::from_output(output.unwrap())
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.recorded.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }
}

fn request<'a>(file: &'a RuleFile, store: &'a TestStore, span_ms: i64) -> RehearsalRequest<'a> {
    RehearsalRequest::new(
        file,
        &store.engine,
        TimeRange { start_ms: START_MS, end_ms: START_MS + span_ms },
    )
}

/// Stores two days of `load`, which is 95 from 1:00 to 1:10 of every six hours, and 50 otherwise.
fn store_with_spikes(name: &str, raw_retention_ms: i64) -> TestStore {
    let mut store = TestStore::new(name, raw_retention_ms);
    let value = |step: i32| Some(if (240..280).contains(&(step % 1440)) { 95.0 } else { 50.0 });
    store.put("load{instance='a'}", 15_000, (0..=8 * 1440).map(value));
    store
}

const HIGH: &str = "alert: High, expr: load > 90, for: 2m";

#[test]
fn a_rehearsal_fires_exactly_when_the_live_rules_would() {
    let file = file_of(&[
        "record: 'load:high', expr: load > 60, labels: {tier: x}",
        "record: 'load:count', expr: 'count_over_time(load:high[3m])'",
        "alert: Plain, expr: load > 70, for: 1m, keep_firing_for: 2m",
        "alert: Band, threshold: {metric: load, above: 80, ends_at: 50}",
        "alert: Recorded, expr: 'load:count > 9 and load:high'",
        "alert: Both, combination: {all: [{firing: Band}, {expr: load < 70}]}",
        r#"record: 'bands', expr: 'count(ALERTS{alertname=~"Ba.*"})'"#,
        "alert: Several, expr: bands > 1",
        "alert: Graded, expr: load > 40, labels: {grade: '{{ if gt $value 75.0 }}high{{ end }}'}",
        "alert: Lost, expr: up == 0",
    ]);

    for seed in 0..3 {
        let mut store = TestStore::new(&format!("live-{seed}"), DAY_MS);
        for host in 3 * seed..3 * seed + 3 {
            let is_up = |step| 0.15 < noise(host + 100, step / 25);
            let load = |step| 80.0 * noise(host, step / 12) + 25.0 * noise(host + 200, step);
            let loads = (0..480)
                .map(|step| Some(if is_up(step) { load(step) } else { f64::from_bits(STALE) }));
            store.put(&format!("load{{instance='{host}'}}"), 15_000, loads);
            store.put(
                &format!("up{{instance='{host}'}}"),
                15_000,
                (0..480).map(|step| Some(is_up(step).into())),
            );
        }

        let (recorded, mut options) = (SeriesOverlay::default(), ReadOptions::default());
        options.overlay = Some(recorded.clone());
        let mut source =
            LiveSource { engine: store.engine.clone().with_options(options), recorded };
        let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());
        let changes =
            (0..=480).flat_map(|step| group.evaluate(START_MS + step * 15_000, &mut source));
        let live: BTreeMap<_, _> =
            changes.map(|it| ((it.labels.to_string(), it.starts_ms), it.ends_ms)).collect();

        // With these limits most chunks are refused, and have to shrink.
        let mut request = request(&file, &store, 2 * HOUR_MS);
        if seed == 0 {
            request.limits.values_max = 30;
        }
        let report = rehearse(&request).unwrap();
        for rule in &report.rules {
            assert!(0 < rule.firing_count && rule.error.is_none(), "seed {seed}: {rule:?}");
        }
        let firings = report.rules.iter().flat_map(|rule| &rule.firings);
        let rehearsed: BTreeMap<_, _> =
            firings.map(|it| ((it.labels.to_string(), it.starts_ms), it.ends_ms)).collect();
        assert_eq!(rehearsed, live, "seed {seed}");
    }
}

#[test]
fn more_than_three_firings_a_day_are_warned_of_counting_only_days_with_data() {
    let store = store_with_spikes("noisy", 7 * DAY_MS);
    let file = file_of(&[
        HIGH,
        "alert: ByDay, expr: load > 90 and on () hour() > 2",
        "alert: Typo, expr: lod > 1",
    ]);
    let mut request = request(&file, &store, 2 * DAY_MS);
    request.range.start_ms -= 5 * DAY_MS;
    let report = rehearse(&request).unwrap();

    assert_eq!(report.warnings, ["High would have fired 8 times in 2d (4.0 a day), for up to 8m."]);
    assert_eq!((report.rules[0].total_ms, report.rules[1].firing_count), (64 * MINUTE_MS, 6));
    assert_eq!(
        report.rules[2].summary,
        "Typo would not have fired in 2d: no stored series matches lod."
    );
    assert!(
        report.notes[0].starts_with("Evaluated every 1m instead of every 15s"),
        "{:?}",
        report.notes
    );
}

#[test]
fn rollups_stand_in_for_samples_that_are_gone() {
    let mut store = store_with_spikes("rollups", 2 * HOUR_MS);
    store.settle(START_MS + 3 * DAY_MS);
    assert!(0 < store.engine.store().counts().segments_expired);
    store.engine = store.engine.for_query();

    let mean = "alert: Mean, expr: 'avg_over_time(load[5m]) > 90'";
    let file = file_of(&[HIGH, mean, "alert: Moves, expr: 'changes(load[5m]) > 0'"]);
    let report = rehearse(&request(&file, &store, 2 * DAY_MS)).unwrap();
    assert_eq!(report.rules.iter().map(|rule| rule.firing_count).collect::<Vec<_>>(), [8, 8, 16]);
    assert!(
        report.notes.iter().any(|note| note.contains("1-minute rollups")),
        "{:?}",
        report.notes
    );
}

#[test]
fn a_recorded_series_is_computed_from_before_the_range_and_hides_the_stored_one() {
    let mut store = store_with_spikes("lead", 7 * DAY_MS);
    store.put("double{instance='old'}", MINUTE_MS, vec![Some(999.0); 600]);
    let file =
        file_of(&["alert: Was, expr: double offset 2h > 180", "record: double, expr: 2 * load"]);
    let mut request = request(&file, &store, 4 * HOUR_MS);
    request.range.start_ms += 2 * HOUR_MS;

    let firings = rehearse(&request).unwrap().rules.remove(0).firings;
    assert_eq!(
        (firings.len(), firings[0].starts_ms, &*firings[0].value),
        (1, START_MS + 3 * HOUR_MS, "190")
    );
}

#[test]
fn messages_follow_the_routes() {
    let store = store_with_spikes("messages", 7 * DAY_MS);
    let routing = "route: {receiver: ops, group_wait: 30s, group_interval: 5m}\n\
                   receivers: [{name: ops, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]";
    let file = file_of(&[HIGH]);
    let mut request = request(&file, &store, 3 * HOUR_MS);
    assert_eq!(rehearse(&request).unwrap().message_count, 0);

    request.routing =
        Arc::new(RoutingConfig::parse("alertmanager.yml", routing.as_bytes()).unwrap());
    let messages = rehearse(&request).unwrap().messages;
    let found: Vec<_> =
        messages.iter().map(|it| (it.at_ms - START_MS - HOUR_MS, it.firing, it.resolved)).collect();
    assert_eq!(found, [(150_000, 1, 0), (750_000, 0, 1)]);
}

#[test]
fn a_tight_budget_keeps_the_newest_part_and_says_so() {
    let store = store_with_spikes("budget", 7 * DAY_MS);
    let file = file_of(&[HIGH]);

    // This clock moves with the work, whatever the machine's speed.
    let readings = AtomicU64::new(0);
    let clock = || ClockReading::Elapsed(readings.fetch_add(1, Ordering::Relaxed));
    let mut request = request(&file, &store, 2 * DAY_MS);
    (request.deadline, request.budget_ms) = (Deadline::new(&clock, u64::MAX), 60);
    let report = rehearse(&request).unwrap();
    assert!(report.is_shortened && START_MS + DAY_MS < report.from_ms, "{report:?}");
    assert!(report.notes[0].starts_with("Only the last "), "{:?}", report.notes);

    request.deadline = Deadline::new(&clock, 1);
    assert_eq!(rehearse(&request), Err(RehearsalError::TooSlow));
}

#[test]
fn only_changed_rules_are_rehearsed_and_a_failing_one_spares_the_others() {
    let mut store = store_with_spikes("changed", 7 * DAY_MS);
    store.put("load{instance='b'}", MINUTE_MS, vec![Some(1.0); 5]);
    let reader = "alert: Reader, expr: scaled > 180";
    let in_force = [file_of(&[HIGH, reader, "record: scaled, expr: load"])];
    let file = file_of(&[
        HIGH,
        reader,
        "record: scaled, expr: 2 * load",
        "alert: Bad, expr: load > on () load",
    ]);
    let request = RehearsalRequest { in_force: &in_force, ..request(&file, &store, 2 * HOUR_MS) };

    let rules = rehearse(&request).unwrap().rules;
    let found: Vec<_> =
        rules.iter().map(|rule| (&*rule.name, rule.firing_count, rule.error.is_some())).collect();
    assert_eq!(found, [("Reader", 1, false), ("Bad", 0, true)]);
}

#[test]
fn a_rule_is_rehearsed_again_when_its_timing_or_limit_changes() {
    let store = store_with_spikes("timing", 7 * DAY_MS);
    let parse = |group: &str, rule: &str| {
        let text = format!("groups: [{{name: g, rules: [{{{HIGH}, {rule}}}], {group}}}]");
        RuleFile::parse("rules.yml", text.as_bytes()).unwrap()
    };
    let in_force = [parse("", "")];

    for (group, rule, count) in [
        ("interval: 15s", "annotations: {summary: new}", 0),
        ("interval: 1m", "", 1),
        ("query_offset: 1m", "", 1),
        ("limit: 5", "", 1),
        ("", "keep_unknown_for: 0s", 1),
    ] {
        let file = parse(group, rule);
        let request = RehearsalRequest { in_force: &in_force, ..request(&file, &store, HOUR_MS) };
        assert_eq!(rehearse(&request).unwrap().rules.len(), count, "{group}{rule}");
    }
}

#[test]
fn replayed_metrics_whose_names_differ_only_in_punctuation_stay_apart() {
    let store = store_with_spikes("names", 7 * DAY_MS);
    let file = file_of(&[
        HIGH,
        r#"record: a.b, expr: 'count(ALERTS{alertname="High"})', labels: {from: dot}"#,
        r#"record: a_b, expr: 'count(ALERTS{alertname="High"})', labels: {from: line}"#,
        r#"alert: Dot, expr: '{__name__="a.b"}'"#,
        "alert: Line, expr: a_b",
    ]);

    let rules = rehearse(&request(&file, &store, 2 * HOUR_MS)).unwrap().rules;
    assert_eq!(Vec::from_iter(rules.iter().map(|rule| rule.firing_count)), [1, 1, 1]);
}
