//! Aggregation across brokers, and the file.

use crate::config::AggregatorConfig;
use crate::merger::RuleMerger;
use crate::rule::AggregationRule;
use crate::windows::{RuleWindows, WindowPage, WindowRefusal};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::sync::Arc;
use strobe_formats::remote_write::WrittenSample;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

fn rule() -> Arc<AggregationRule> {
    let text = "aggregations: [{match: m, interval: 1s, delay: 1s, without: [pod], outputs: [count_series, min, max, avg, total]}]";
    AggregatorConfig::parse("a.yml", text.as_bytes()).unwrap().aggregations.remove(0)
}

fn add(windows: &mut RuleWindows, pod: usize, at_ms: i64, value: u8) -> Result<(), WindowRefusal> {
    let series = windows.input(&Labels::of(&[("__name__", "m"), ("pod", &pod.to_string())]));
    windows.add(&series, WrittenSample { at_ms, value: value.into() })
}

fn page(windows: &mut RuleWindows, end_ms: i64) -> WindowPage {
    windows.close(end_ms + 1000);
    windows.page(end_ms, 0).unwrap()
}

fn show(all: &[RemoteSeries]) -> String {
    let line = |it: &RemoteSeries| {
        format!(
            "{} {}",
            it.labels.0[0].1.replace("m:1s_without_pod_", ""),
            it.samples.last().unwrap().1
        )
    };
    Vec::from_iter(all.iter().map(line)).join(", ")
}

#[test]
fn a_total_survives_resets_and_catches_up_after_a_missing_broker() {
    let mut windows = RuleWindows::new(rule(), 1 << 20, 0);
    for (pod, at_ms, value) in [
        (0, 1, 10),
        (0, 500, 14),
        (0, 500, 14),
        (0, 1000, 3),
        (1, 9, 1),
        (0, 1500, 5),
        (0, 2500, 9),
    ] {
        add(&mut windows, pod, at_ms, value).unwrap();
    }
    assert!(windows.page(1000, 0).is_none());

    let mut merger = RuleMerger::default();
    let first = merger.merge(&rule(), 1000, vec![page(&mut windows, 1000)]);
    assert_eq!(show(&first), "count_series 2, min 1, max 14, avg 7, total 7");
    assert_eq!(first[4].samples[0], (1, 0.0));
    assert_eq!(add(&mut windows, 2, 1000, 1), Err(WindowRefusal::Late));
    assert_eq!(show(&merger.merge(&rule(), 2000, vec![WindowPage::default()])), "total 7");
    assert_eq!(
        show(&merger.merge(&rule(), 3000, vec![page(&mut windows, 3000), WindowPage::default()])),
        "total 13"
    );
}

#[test]
fn a_full_window_says_so_and_its_room_comes_back() {
    let mut windows = RuleWindows::new(rule(), 1000, 0);
    assert_eq!(
        [0, 1, 2].map(|pod| add(&mut windows, pod, 1, 1)),
        [Ok(()), Ok(()), Err(WindowRefusal::Full)]
    );
    assert!(!page(&mut windows, 1000).is_whole);
    windows.close(60_000);
    assert_eq!(add(&mut windows, 2, 60_000, 1), Ok(()));
}

#[test]
fn a_sample_from_the_future_is_no_reset_and_a_retry_is_not_late() {
    let mut windows = RuleWindows::new(rule(), 1 << 20, 1);
    for (at_ms, value) in [(100, 100), (200, 101), (2500, 102), (2600, 102), (100, 100), (200, 101)]
    {
        add(&mut windows, 0, at_ms, value).unwrap();
    }
    assert_eq!(
        [400, 1500].map(|at_ms| add(&mut windows, 0, at_ms, 103)),
        [Err(WindowRefusal::Late); 2]
    );
    assert_eq!([1000, 1001].map(|at_ms| windows.is_partial_at(at_ms)), [true, false]);
}

#[test]
fn one_wrong_timestamp_costs_only_its_sample() {
    let mut windows = RuleWindows::new(rule(), 1 << 20, 0);
    for (at_ms, value) in [(100, 1), (2500, 2), (300, 3), (1500, 4), (2400, 5)] {
        add(&mut windows, 0, at_ms, value).unwrap();
    }
    assert_eq!(windows.take_withdrawn(), 1);
    let mut merger = RuleMerger::default();
    for (end_ms, total) in [(1000, "total 2"), (2000, "total 3"), (3000, "total 4")] {
        assert!(
            show(&merger.merge(&rule(), end_ms, vec![page(&mut windows, end_ms)])).ends_with(total)
        );
    }
}

/// Series with samples in windows that are now in the future must not be refused as late.
#[test]
fn aggregation_goes_on_after_the_clock_was_set_back() {
    let mut windows = RuleWindows::new(rule(), 1 << 20, 3_600_000);
    let mut merger = RuleMerger::default();
    let mut totals = Vec::new();
    for (start_ms, value) in [(3_600_000, 10), (0, 20), (1000, 30), (2000, 40)] {
        windows.close(start_ms);
        add(&mut windows, 0, start_ms + 100, value).unwrap();
        add(&mut windows, 0, start_ms + 600, value + 5).unwrap();
        let end_ms = start_ms + 1000;
        let merged = merger.merge(&rule(), end_ms, vec![page(&mut windows, end_ms)]);
        totals.push(merged.last().unwrap().samples.last().unwrap().1);
    }
    assert_eq!(totals[2..], [25.0, 35.0]);
}

#[test]
fn a_total_goes_on_after_a_negative_or_a_huge_value() {
    let mut windows = RuleWindows::new(rule(), 1 << 20, 0);
    let series = windows.input(&Labels::of(&[("__name__", "m")]));
    let mut merger = RuleMerger::default();
    let mut totals = Vec::new();
    for (value, second) in [0.0, 5.0, -1.0, 2.0, 1e30, 1.0, 3.0].into_iter().zip(1..) {
        let at_ms = 1000 * second;
        windows.add(&series, WrittenSample { at_ms, value }).unwrap();
        let results = merger.merge(&rule(), at_ms, vec![page(&mut windows, at_ms)]);
        totals.push(results[4].samples.last().unwrap().1);
    }
    assert_eq!(totals, [0.0, 5.0, 5.0, 7.0, 1e30, 1.0, 3.0]);
}

#[test]
fn an_output_keeps_its_name_when_its_login_changes() {
    let name = |url: &str| {
        AggregatorConfig::parse("a.yml", format!("influxdb: [{{url: '{url}'}}]").as_bytes())
            .unwrap()
            .influxdb[0]
            .name
            .clone()
    };
    for url in
        ["http://h/write?db=x&u=a&p=b", "http://h/write?p=c@d&db=x", "https://a:b@h/write?db=x"]
    {
        assert_eq!(name(url), name("http://h/write?db=x"));
    }
    assert_ne!(name("http://h/write?db=y"), name("http://h/write?db=x"));
}

#[test]
fn a_large_window_comes_in_pages() {
    let mut windows = RuleWindows::new(rule(), 1 << 30, 0);
    (0..30_000).for_each(|pod| add(&mut windows, pod, 1, 1).unwrap());
    let first = page(&mut windows, 1000);
    let second = windows.page(1000, first.next.unwrap()).unwrap();
    assert!(
        show(&RuleMerger::default().merge(&rule(), 1000, vec![first, second]))
            .starts_with("count_series 30000,")
    );
}

#[test]
fn a_mistake_in_the_file_is_explained() {
    for [text, expected] in [
        ["aggregations: [{match: m, interval: 1ms, outputs: [min]}]", "1s to 1d"],
        ["aggregations: [{match: m, interval: 1m, outputs: [p99]}]", "one of total,"],
        ["aggregations: [{match: m, interval: 1m, by: [a], without: [b]}]", "either"],
        ["aggregations: [{match: m, interval: 1m, by: []}]", "by: [__name__]"],
        ["aggregations: [{match: [], interval: 1m, outputs: [min]}]", "expected a selector"],
        ["- match: m", "under `aggregations:`"],
        ["influxdb: [{url: 'http://a/write?db=x&precision=s'}]", "nanoseconds"],
        ["plugins: [{name: a, type: input, command: [cat]}]", "processor or output"],
        ["influxdb: [{url: 'http://a'}, {url: 'http://a'}]", "same"],
        ["influxdb: [{url: 'http://a', headers: {Content-Type: x}}]", "reserved"],
    ] {
        let why = AggregatorConfig::parse("a.yml", text.as_bytes()).unwrap_err().to_string();
        assert!(why.contains(expected), "{why}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(55), ..ProptestConfig::default() })]

    #[test]
    fn series_that_move_between_brokers_give_the_results_of_one(values: [[u8; 30]; 3], moves in [1..30_usize, 1..30, 1..30]) {
        let [mut alone, mut old, mut new] = [(); 3].map(|()| RuleWindows::new(rule(), 1 << 20, 0));
        for (pod, values) in values.iter().enumerate() {
            for ((index, value), tick) in values.iter().enumerate().zip(1..) {
                add(&mut alone, pod, 100 * tick, *value).unwrap();
                add(if index < moves[pod] { &mut old } else { &mut new }, pod, 100 * tick, *value).unwrap();
            }
        }
        let [mut one, mut both] = [(); 2].map(|()| RuleMerger::default());
        for end_ms in [1000, 2000, 3000] {
            let expected = one.merge(&rule(), end_ms, vec![page(&mut alone, end_ms)]);
            assert_eq!(both.merge(&rule(), end_ms, vec![page(&mut new, end_ms), page(&mut old, end_ms)]), expected);
        }
    }
}
