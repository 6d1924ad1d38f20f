//! Seeded random rules and series. What live evaluation yields is written down as a test file, which the real
//! `promtool` and `strobe rules test` must both pass. `STROBE_SEEDS` runs more seeds.

use super::RuleTestFile;
use crate::labels::ALERT_NAME;
use crate::rehearsal::test_store::{DAY_MS, MINUTE_MS, START_MS, TestStore, noise};
use crate::rehearsal::{RehearsalRequest, rehearse};
use crate::rule_file::{RuleFile, RuleKind};
use crate::rule_state::{
    QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashMap};
use std::process::Command;
use strobe_promql::{
    Deadline, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesOverlay, StandingQuery,
};
use strobe_store::TimeRange;
use strobe_wire::schema::STALE;

/// Answers as a broker does: from a store, by standing queries.
struct StandingSource {
    engine: QueryEngine,
    recorded: SeriesOverlay,
    queries: HashMap<String, StandingQuery>,
}

/// A store, and the same series as the input of a test file.
struct RandomFleet {
    store: TestStore,
    inputs: Vec<Value>,
}

/// Alerts of Prometheus rules are not held as unknown. Otherwise one over `min by (job, instance) (up)` would never
/// fire, and one over `count(worker_ok == 0)` would outlast the recovery.
#[test]
fn prometheus_rules_fire_and_resolve_as_in_promtool_live_tested_and_rehearsed() {
    for seed in 0..seed_count() {
        let RandomFleet { store, inputs } = RandomFleet::new("alerts", seed, MINUTE_MS);
        let rules = random_rules(seed);
        let file = RuleFile::parse("rules.yml", rules.to_string().as_bytes()).unwrap();
        let mut source = StandingSource::new(&store);
        let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());

        let (mut live, mut alert_checks, mut query_checks) = (BTreeMap::new(), vec![], vec![]);
        for minute in 0..i64::from(STEPS) {
            let changes = group.evaluate(START_MS + minute * MINUTE_MS, &mut source).into_iter();
            live.extend(changes.map(|it| ((it.labels.to_string(), it.starts_ms), it.ends_ms)));
            alert_checks.extend(firing_checks(&group, minute));
            query_checks.push(source.query_check("ALERTS", minute * MINUTE_MS));
        }
        assert!(20 < live.len(), "seed {seed}: only {} alerts fired", live.len());

        let test = json!({
            "input_series": inputs, "interval": "1m",
            "alert_rule_test": alert_checks, "promql_expr_test": query_checks,
        });
        assert_both_pass(&format!("alerts-{seed}"), &rules, &test);

        let end_ms = START_MS + i64::from(STEPS - 1) * MINUTE_MS;
        let range = TimeRange { start_ms: START_MS, end_ms };
        let mut request = RehearsalRequest::new(&file, &store.engine, range);
        request.step_ms = Some(MINUTE_MS);
        let report = rehearse(&request).unwrap();
        let firings = report.rules.iter().flat_map(|rule| &rule.firings);
        let rehearsed: BTreeMap<_, _> =
            firings.map(|it| ((it.labels.to_string(), it.starts_ms), it.ends_ms)).collect();
        assert_eq!(rehearsed, live, "seed {seed}: {rules}");
    }
}

/// The order of operations matters: in `rate`, Prometheus divides by the range first.
#[test]
fn range_functions_equal_those_of_promtool_to_the_last_bit() {
    for seed in 0..seed_count() {
        let RandomFleet { store, inputs } = RandomFleet::new("functions", seed, 13_000);
        let source = StandingSource::new(&store);

        let mut checks = Vec::new();
        for (index, function) in (0..).zip(FUNCTIONS) {
            for (draw, range) in (100 * index..).zip(["40s", "1m1s137ms", "2m", "5m", "11m7s"]) {
                for metric in ["total", "load"] {
                    let expression = function.replace('#', &format!("{metric}[{range}]"));
                    let after_ms = i64::from(below(seed, draw, 15) + 1) * MINUTE_MS;
                    checks.push(source.query_check(&expression, after_ms));
                }
            }
        }
        let test = json!({ "input_series": inputs, "interval": "13s", "promql_expr_test": checks });
        assert_both_pass(&format!("functions-{seed}"), &json!({ "groups": [] }), &test);
    }
}

impl RandomFleet {
    /// Hosts go down, and series end with and without a stale marker.
    fn new(name: &str, seed: u32, step_ms: i64) -> Self {
        let store = TestStore::new(&format!("differential-{name}-{seed}"), DAY_MS);
        let mut fleet = Self { store, inputs: Vec::new() };
        for host in 3 * seed..3 * seed + 3 {
            let draw = |stream: u32, step: u32| noise(1000 * host + stream, step);
            let is_up = |step: u32| step < 2 || 0.25 < draw(0, step / 5);
            let sampled = |stream: u32, step: u32, value: f64| match draw(stream, step / 7) {
                _ if step < 2 => Some(value),
                _ if !is_up(step) => Some(f64::from_bits(STALE)),
                ..0.1 => Some(f64::from_bits(STALE)),
                ..0.2 => None,
                _ => Some(value),
            };
            let mut put = |metric: &str, value: &mut dyn FnMut(u32) -> Option<f64>| {
                let series = format!(r#"{metric}{{instance="h{host}",job="j"}}"#);
                fleet.put(&series, step_ms, &Vec::from_iter((0..STEPS).map(value)));
            };

            put("up", &mut |step| Some(is_up(step).into()));
            put("ok", &mut |step| sampled(1, step, (0.3 < draw(2, step / 4)).into()));
            put("load", &mut |step| {
                sampled(3, step, 7.0 * draw(4, step / 6) + 3.0 * draw(5, step))
            });
            let mut total = 0.0;
            put("total", &mut |step| {
                total = 9.7 * draw(6, step) + if draw(7, step) < 0.15 { 0.0 } else { total };
                sampled(8, step, total)
            });
        }
        fleet
    }

    fn put(&mut self, series: &str, step_ms: i64, values: &[Option<f64>]) {
        self.store.put(series, step_ms, values.iter().copied());
        let words = values.iter().map(|value| match value {
            None => "_".to_owned(),
            Some(value) if value.is_nan() => "stale".to_owned(),
            Some(value) => value.to_string(),
        });
        self.inputs.push(json!({ "series": series, "values": Vec::from_iter(words).join(" ") }));
    }
}

impl StandingSource {
    fn new(store: &TestStore) -> Self {
        let (recorded, mut options) = (SeriesOverlay::default(), ReadOptions::default());
        options.overlay = Some(recorded.clone());
        let engine = store.engine.clone().with_options(options);
        Self { engine, recorded, queries: HashMap::new() }
    }

    /// Returns a check that expects what the query API answers.
    fn query_check(&self, expression: &str, after_ms: i64) -> Value {
        let (at_ms, limits) = (START_MS + after_ms, QueryLimits::usual());
        let output = self.engine.instant(expression, at_ms, &limits, Deadline::never()).unwrap();
        let samples = QueryAnswer::from_output(output).unwrap().samples.into_iter();
        let samples =
            samples.map(|it| json!({ "labels": it.labels.to_string(), "value": it.value }));
        json!({
            "expr": expression, "eval_time": format!("{after_ms}ms"),
            "exp_samples": Vec::from_iter(samples),
        })
    }
}

impl RuleDataSource for StandingSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let parse = || StandingQuery::parse(expression).unwrap().every(MINUTE_MS);
        let query = self.queries.entry(expression.to_owned()).or_insert_with(parse);
        let engine = self.engine.for_query();
        let answer = engine.standing(query, at_ms, &QueryLimits::usual(), Deadline::never());
        QueryAnswer::from_output(answer.unwrap().output)
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.recorded.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }
}

/// Returns a file with all recording and alerting rules, in a random order and with random waits.
fn random_rules(seed: u32) -> Value {
    let mut rules =
        Vec::from_iter(RECORDED.map(|[name, expr]| json!({ "record": name, "expr": expr })));
    for (index, expression) in (0..).zip(CONDITIONS) {
        let minutes = |draw| format!("{}m", below(seed, draw + index, 7).saturating_sub(3));
        rules.push(json!({
            "alert": format!("A{index}"),
            "expr": expression.replace('#', &format!("{}.37", 3 + below(seed, index, 4))),
            "for": minutes(100), "keep_firing_for": minutes(200),
        }));
    }

    let mut draws = 300..;
    rules.sort_by_cached_key(|_| below(seed, draws.next().unwrap(), 1000));
    json!({ "groups": [{ "name": "g", "interval": "1m", "rules": rules }] })
}

/// Returns for each alerting rule a check that expects its firing alerts.
fn firing_checks(group: &RuleGroupState, minute: i64) -> impl Iterator<Item = Value> {
    let rules = group.rules().iter().filter(|rule| rule.definition().kind == RuleKind::Alerting);
    rules.map(move |rule| {
        let firing = rule.alerts().filter(|alert| alert.fired_ms.is_some()).map(|alert| {
            let mut labels = alert.labels.clone();
            labels.set(ALERT_NAME, "");
            json!({ "exp_labels": labels })
        });
        json!({
            "alertname": rule.definition().name, "eval_time": format!("{minute}m"),
            "exp_alerts": Vec::from_iter(firing),
        })
    })
}

fn assert_both_pass(name: &str, rules: &Value, test: &Value) {
    let dir = std::env::temp_dir().join(format!("strobe-{name}-{}", std::process::id()));
    let test = json!({ "rule_files": ["rules.yml"], "tests": [test] }).to_string();
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("rules.yml"), rules.to_string()).unwrap();
    std::fs::write(dir.join("test.yml"), &test).unwrap();
    let theirs =
        Command::new("promtool").args(["test", "rules"]).arg(dir.join("test.yml")).output();
    std::fs::remove_dir_all(dir).unwrap();

    let theirs = theirs.expect("scripts/setup installs promtool");
    let complaints = String::from_utf8_lossy(&[theirs.stdout, theirs.stderr].concat()).into_owned();
    assert!(theirs.status.success(), "{name}: {rules}\n{complaints:.3000}");

    let files = [RuleFile::parse("rules.yml", rules.to_string().as_bytes()).unwrap()];
    let ours = RuleTestFile::parse("test.yml", test.as_bytes()).unwrap().run(&files, &|_| true);
    assert_eq!(ours.failures.first(), None, "{name}");
}

/// Returns a random number below `end`.
fn below(seed: u32, draw: u32, end: u32) -> u32 {
    let position = noise(seed, draw) * f64::from(end);
    (1..end).rfind(|number| f64::from(*number) <= position).unwrap_or(0)
}

fn seed_count() -> u32 {
    std::env::var("STROBE_SEEDS").map_or(2, |text| text.parse().unwrap())
}

const STEPS: u32 = 80;
const RECORDED: [[&str; 2]; 5] = [
    ["service:up", "min by (job, instance) (up)"],
    ["workers:dead", "count(ok == 0)"],
    ["load:high", "load > 4"],
    ["load:high:count", "count(load:high)"],
    ["total:rate", "rate(total[3m])"],
];
/// `#` stands for a threshold.
const CONDITIONS: [&str; 17] = [
    "up == 0",
    "service:up == 0",
    "workers:dead > 0",
    "load > #",
    "load < #",
    "max(load) > #",
    "count(load) < 3",
    "load:high",
    "load:high:count > 1",
    "count_over_time(load:high[3m]) > 2",
    "60 * total:rate < #",
    "increase(total[4m]) < 2 * #",
    "avg_over_time(load[5m]) > #",
    "absent(ok == 0) and on () up",
    "last_over_time(load[10m]) unless load",
    "load > # and on (instance) ok == 1",
    r#"count(ALERTS{alertname="A3", alertstate="firing"}) > 0"#,
];
/// `#` stands for a range vector.
const FUNCTIONS: [&str; 16] = [
    "rate(#)",
    "rate(# offset 7s)",
    "increase(#)",
    "delta(#)",
    "irate(#)",
    "idelta(#)",
    "deriv(#)",
    "predict_linear(#, 601)",
    "holt_winters(#, 0.3, 0.6)",
    "avg_over_time(#)",
    "sum_over_time(#)",
    "stddev_over_time(#)",
    "stdvar_over_time(#)",
    "quantile_over_time(0.37, #)",
    "resets(#)",
    "changes(#)",
];
