//! Random entries on three overlapping brokers, compared with a naive evaluation of one list.
//!
//! `STROBE_LOGQL_SEEDS` sets the number of seeds.

use super::cluster::*;
use crate::*;
use std::collections::BTreeMap;
use strobe_wire::logs::{LogEntry, LogLevel};
use strobe_wire::random::SeededRandom;

/// One entry. The list of them is sorted by key.
struct ModelEntry {
    second: i64,
    source: u64,
    level: LogLevel,
    value: f64,
    text: String,
}

#[test]
fn a_cluster_answers_like_one_list_of_its_entries() {
    let seeds = std::env::var("STROBE_LOGQL_SEEDS").map_or(12, |text| text.parse().unwrap());
    for seed in 0..seeds {
        let dice = &mut SeededRandom::new(seed);
        let mut cluster = TestCluster::new(3);
        let entries = fill(&mut cluster, dice);

        for _ in 0..40 {
            // Every entry is on two brokers, so one may fail, in either round.
            (1..=3).for_each(|broker| cluster.reconnect(broker));
            cluster.asker.set(1 + dice.below(3));
            cluster.fail_after(1 + dice.below(4), dice.pick(&[0, 1]));
            check_metric_query(&cluster, &entries, dice, seed);
        }
        check_pages(&cluster, &entries, dice, seed);
    }
}

fn fill(cluster: &mut TestCluster, dice: &mut SeededRandom) -> Vec<ModelEntry> {
    let mut all = Vec::new();
    for source in 0..4 {
        let mut position = 0;
        for _ in 0..8 {
            let first = all.len();
            for index in 0..=dice.below(6) {
                let value = f64::from(dice.below(50)) - 9.0;
                let text = format!("v={value} id={source}.{}", position + index);
                let level = dice.pick(&[LogLevel::Info, LogLevel::Error]);
                all.push(ModelEntry { second: dice.below(60_i64), source, level, value, text });
            }

            let entries = all[first..]
                .iter()
                .map(|it| LogEntry { level: it.level, ..line(it.second, &it.text) });
            let labels = format!(r#"{{app="x", host="{}"}}"#, source % 2);
            let run = run_of(&labels, source.into(), position, &entries.collect::<Vec<_>>());
            position = run.end();
            let left_out = 1 + dice.below(4);
            (1..=3).filter(|&id| id != left_out).for_each(|broker| cluster.append(broker, &run));
        }
        cluster.compact(1 + dice.below(3));
    }
    all.sort_by_key(|entry| (entry.second, entry.source));
    all
}

fn check_metric_query(
    cluster: &TestCluster,
    all: &[ModelEntry],
    dice: &mut SeededRandom,
    seed: u64,
) {
    let function = dice.pick(&FUNCTIONS);
    let by = dice.pick(&["host", "detected_level"]);
    let word = dice.pick(&["", "1"]);
    let width = 1 + dice.below(30_i64);
    let offset = dice.below(4_i64);
    let step = 1 + dice.below(12_i64);
    let start = dice.below(30_i64);
    let lines = format!(r#"{{app="x"}} |= "{word}""#);
    let values = format!("{lines} | logfmt v | unwrap v");
    let window = format!("[{width}s] offset {offset}s");
    let query = match function {
        "count_over_time" | "rate" | "bytes_over_time" | "bytes_rate" => {
            format!("sum by ({by}) ({function}({lines} {window}))")
        }
        "sum_over_time" => format!("sum by ({by}) ({function}({values} {window}))"),
        "quantile_over_time" => format!("{function}(0.3, {values} {window}) by ({by})"),
        _ => format!("{function}({values} {window}) by ({by})"),
    };

    let mut expected = BTreeMap::new();
    for second in (start..=80).step_by(step.try_into().unwrap()) {
        let end = second - offset;
        let mut groups: BTreeMap<String, Vec<&ModelEntry>> = BTreeMap::new();
        for it in all.iter().filter(|it| end - width < it.second && it.second <= end) {
            let group =
                if by == "host" { (it.source % 2).to_string() } else { it.level.name().into() };
            if it.text.contains(word) {
                groups.entry(group).or_default().push(it);
            }
        }
        for (group, window) in groups {
            expected.insert((group, at(second)), naive(function, &window, width as f64));
        }
    }

    let request = RangeQuery { step_ns: step * SECOND, ..range(&query, start..80) };
    let QueryData::Matrix(series) = cluster.engine().query_range(&request).unwrap().data else {
        panic!()
    };
    for series in series {
        for point in series.points {
            let wanted = expected.remove(&(series.labels[0].value.clone(), point.time_ns));
            let is_close = wanted.is_some_and(|wanted| (wanted - point.value).abs() < 1e-9);
            assert!(is_close, "seed {seed}, {request:?}: {point:?} instead of {wanted:?}");
        }
    }
    assert!(expected.is_empty(), "seed {seed}, {request:?}: {expected:?} is missing");
}

fn naive(function: &str, window: &[&ModelEntry], seconds: f64) -> f64 {
    let values: Vec<f64> = window.iter().map(|entry| entry.value).collect();
    let count = values.len() as f64;
    let bytes = window.iter().map(|entry| entry.text.len()).sum::<usize>() as f64;
    let sum: f64 = values.iter().sum();
    let variance = values.iter().map(|value| (value - sum / count).powi(2)).sum::<f64>() / count;
    match function {
        "count_over_time" => count,
        "rate" => count / seconds,
        "bytes_over_time" => bytes,
        "bytes_rate" => bytes / seconds,
        "sum_over_time" => sum,
        "avg_over_time" => sum / count,
        "min_over_time" => values.into_iter().reduce(f64::min).unwrap(),
        "max_over_time" => values.into_iter().reduce(f64::max).unwrap(),
        "first_over_time" => values[0],
        "last_over_time" => values[values.len() - 1],
        "stdvar_over_time" => variance,
        "stddev_over_time" => variance.sqrt(),
        _ => strobe_promql::operators::quantile(0.3, &mut { values }),
    }
}

fn check_pages(cluster: &TestCluster, all: &[ModelEntry], dice: &mut SeededRandom, seed: u64) {
    for direction in [Direction::Forward, Direction::Backward] {
        let limit = dice.pick(&[3, 7, 50]);
        let mut request = PageQuery { direction, limit, ..page(r#"{app="x"} != "2""#) };
        let mut found = Vec::new();
        loop {
            let page = cluster.engine().page(&request).unwrap();
            found.extend(texts(&page.lines));
            request.after = page.lines.last().map(|line| line.key);
            if !page.has_more {
                break;
            }
        }

        if direction == Direction::Backward {
            found.reverse();
        }
        let expected = all.iter().map(|it| it.text.as_str()).filter(|text| !text.contains('2'));
        assert_eq!(found, expected.collect::<Vec<_>>(), "seed {seed}");
    }
}

const FUNCTIONS: [&str; 13] = [
    "count_over_time",
    "rate",
    "bytes_over_time",
    "bytes_rate",
    "sum_over_time",
    "avg_over_time",
    "min_over_time",
    "max_over_time",
    "first_over_time",
    "last_over_time",
    "stdvar_over_time",
    "stddev_over_time",
    "quantile_over_time",
];
