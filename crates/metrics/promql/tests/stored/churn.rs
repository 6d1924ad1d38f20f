//! Range queries over series that come and go. A series must cost only the steps of its own life, or a
//! week of pods is refused.

use super::churn_world::{Arrival, END, MINUTE, PodStore};
use super::fixtures::T0;
use super::pushdown::are_close;
use super::*;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_promql::{
    ClockReading, Deadline, PromQlVersion, QueryEngine, QueryLimits, QueryOutput, RawSeries,
};

const RANGE: TimeRange = TimeRange { start_ms: T0, end_ms: END };
const STEP_MS: i64 = 7 * MINUTE;

fn ask(engine: &QueryEngine, query: &str, limits: &QueryLimits) -> Result<Vec<RawSeries>, String> {
    match engine.for_query().range(query, RANGE, STEP_MS, limits, Deadline::never()) {
        Ok(QueryOutput::Matrix(series)) => Ok(series),
        Ok(other) => panic!("{other:?}"),
        Err(why) => Err(why.to_string()),
    }
}

fn step_by_step(engine: &QueryEngine, query: &str) -> Vec<RawSeries> {
    let query = query.replace("end()", &(END / 1000).to_string());
    let mut all = BTreeMap::new();
    for at_ms in (0..=(END - T0) / STEP_MS).map(|step| T0 + step * STEP_MS) {
        let output =
            engine.for_query().instant(&query, at_ms, &QueryLimits::usual(), Deadline::never());
        let Ok(QueryOutput::Vector(vector)) = output else { panic!("{query}: {output:?}") };
        for (labels, sample) in vector {
            let series = all.entry(labels.clone()).or_insert(RawSeries {
                labels,
                times: Vec::new(),
                values: Vec::new(),
            });
            series.times.push(at_ms);
            series.values.push(sample.value);
        }
    }
    all.into_values().collect()
}

#[test]
fn a_range_query_equals_its_steps_however_the_series_arrived() {
    let stores = [Arrival::Unsealed, Arrival::Live, Arrival::Backfilled, Arrival::Restarted]
        .map(|arrival| PodStore::new("churn-steps", arrival));
    let engines = stores.each_ref().map(|pods| pods.engine().with_version(PromQlVersion::V3));

    for query in LARGE_ANSWERS.iter().chain(&SMALL_ANSWERS) {
        let wanted = step_by_step(&engines[0], query);
        assert!(!wanted.is_empty(), "{query}");
        for engine in &engines {
            let found = ask(engine, query, &QueryLimits::usual());
            assert!(are_close(&found, &Ok(wanted.clone())), "{query}: {found:?}");
        }
    }
}

#[test]
fn only_the_answer_has_to_fit_the_limit_on_values() {
    let pods = PodStore::new("churn-runs", Arrival::Live);
    let engine = pods.engine();
    let tight = QueryLimits { values_max: 700, ..QueryLimits::usual() };

    for query in SMALL_ANSWERS {
        let found = ask(&engine, query, &tight);
        assert!(found.is_ok(), "{query}: {found:?}");
        assert!(are_close(&found, &ask(&engine, query, &QueryLimits::usual())), "{query}");
    }
    assert!(ask(&engine, "cpu", &tight).unwrap_err().contains("series times steps"));
}

#[test]
fn a_series_takes_memory_only_for_the_steps_of_its_life() {
    let pods = PodStore::new("churn-memory", Arrival::Backfilled);
    let engine = pods.engine();
    let query = r#"count(cpu{pod=~"p[2-9]."} > 0)"#;
    engine.for_query().range(query, RANGE, 4000, &QueryLimits::usual(), Deadline::never()).unwrap();

    let dense_bytes = 80 * 9000 * 8;
    assert!(engine.take_peak_bytes() < dense_bytes / 8);
}

#[test]
fn a_long_window_is_split_if_it_does_not_fit_in_memory() {
    let pods = PodStore::new("churn-long-window", Arrival::Backfilled);
    let engine = pods.engine();
    let query = "count(count by (pod) (max_over_time(cpu[6h])))";
    let ask = |limits| engine.for_query().range(query, RANGE, 4000, &limits, Deadline::never());
    let whole = ask(QueryLimits::usual()).unwrap();

    let memory_max = engine.take_peak_bytes() / 2;
    let split = ask(QueryLimits { memory_max, series_max: 1000, ..QueryLimits::usual() });
    assert_eq!(split.unwrap(), whole);
}

#[test]
fn indexes_that_are_made_ahead_give_the_same_answers() {
    let [lazy, eager] =
        ["churn-lazy", "churn-eager"].map(|name| PodStore::new(name, Arrival::Restarted));
    let group_count = AtomicU64::new(0);
    eager.store.index_ended_series(|| group_count.fetch_add(1, Ordering::Relaxed) < u64::MAX);
    assert!(group_count.into_inner() > 0);

    for query in SMALL_ANSWERS {
        let [lazy, eager] =
            [&lazy, &eager].map(|it| ask(&it.engine(), query, &QueryLimits::usual()));
        assert!(are_close(&eager, &lazy), "{query}");
    }
}

#[test]
fn short_runs_of_a_long_query_may_read_rollups() {
    let pods = PodStore::new("churn-coarse", Arrival::Live);
    let engine = pods.engine().for_query();
    let limits = QueryLimits { values_max: 700, samples_max: 5000, ..QueryLimits::usual() };
    let range = TimeRange { start_ms: T0 - 180 * MINUTE, ..RANGE };
    engine.range("count(cpu > 0)", range, STEP_MS, &limits, Deadline::never()).unwrap();
    assert!(engine.notes()[0].contains("1-hour"), "{:?}", engine.notes());
}

#[test]
fn the_gap_between_merged_series_counts_against_the_limit() {
    let pods = PodStore::new("churn-gaps", Arrival::Backfilled);
    let engine = pods.engine();
    let query = r#"count(cpu{pod=~"p[2-9]."} or cpu{pod=~"p[2-9]."} offset 5h)"#;
    let limits = QueryLimits { values_max: 50_000, ..QueryLimits::usual() };
    engine.for_query().range(query, RANGE, 4000, &limits, Deadline::never()).unwrap();
    assert!(engine.take_peak_bytes() < 3 * 8 * limits.values_max);
}

#[test]
fn a_fixed_window_is_computed_once() {
    let pods = PodStore::new("churn-fixed", Arrival::Live);

    // The clock is read once for each 65,536 units of work, and every step would take about 10,000.
    let readings = AtomicU64::new(0);
    let clock = || ClockReading::Elapsed(readings.fetch_add(1, Ordering::Relaxed));
    let engine = pods.engine().for_query();
    engine
        .range(
            "sum(deriv(cpu[10h] @ end()))",
            RANGE,
            4000,
            &QueryLimits::usual(),
            Deadline::new(&clock, 10),
        )
        .unwrap();
}

#[test]
fn lowered_limits_apply_to_cached_results() {
    let pods = PodStore::new("churn-cache", Arrival::Live);
    let uncached = pods.engine();
    let engine = uncached.clone().with_result_cache(true);
    let usual = QueryLimits::usual();

    for lowered in
        [QueryLimits { series_max: 60, ..usual }, QueryLimits { samples_max: 150, ..usual }]
    {
        assert!(ask(&engine, "count(cpu)", &usual).is_ok());
        let refusal = ask(&uncached, "count(cpu)", &lowered).unwrap_err();
        assert!(ask(&engine, "count(cpu)", &lowered).is_err(), "{refusal}");
    }
}

const LARGE_ANSWERS: [&str; 10] = [
    "cpu",
    "rate(cpu[5m] offset -3m)",
    "clamp_max(cpu, time() % 1000) - time()",
    "cpu / on (pod) owner",
    "owner unless on (pod) (cpu > 500) or cpu offset 1h",
    "histogram_quantile(time() % 7 / 7 + 0.1, latency)",
    "timestamp(cpu * 2)",
    "quantile_over_time(time() % 11 / 11, cpu[9m])",
    r#"count_values("v", cpu % 50)"#,
    "limit_ratio(0.5, cpu)",
];
const SMALL_ANSWERS: [&str; 19] = [
    "topk(3, cpu % 101)",
    "bottomk by (team) (2, cpu)",
    "limitk by (team) (2, cpu < 3000)",
    "count(cpu > 300)",
    "sum by (Kind) (rate(cpu[5m]) * on (pod) group_left (Kind) owner)",
    "avg by (team) (cpu)",
    "stddev by (instance) (cpu)",
    "quantile(0.1, cpu)",
    "absent(cpu < 100)",
    "vector(scalar(cpu < 300))",
    "sum(cpu - cpu @ end())",
    "sum(predict_linear(cpu[1h] @ end(), 60))",
    "sum(deriv(cpu[6h] @ end())) + hour()",
    "sum(max_over_time(cpu[10m:2m]))",
    "sum(sum_over_time((cpu > bool 500)[5h:3m]))",
    "sum(avg_over_time(cpu[5h:3m] offset 1h))",
    "max(min_over_time(cpu[9h:1m] @ end()))",
    "sum(changes(cpu[5h:3m]))",
    "sum(count_over_time(max_over_time(cpu[2h:5m])[4h:10m]))",
];
