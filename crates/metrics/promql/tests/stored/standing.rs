//! A standing query answers what an instant query does, and reads only what is new.

use super::standing_world::TwoStores;
use std::sync::atomic::Ordering::Relaxed;
use strobe_promql::{Deadline, PromQlVersion, QueryError, QueryLimits, QueryOutput, StandingQuery};
use strobe_store::AwaitedHost;
use strobe_test_support::few_or_all;
use strobe_wire::ids::HostId;

struct TestRule {
    text: String,
    query: StandingQuery,
}

/// `STROBE_SEEDS=200` runs more.
#[test]
fn standing_queries_equal_instant_ones_whatever_is_written() {
    compare_under_trouble(PromQlVersion::V2);
}

#[test]
fn standing_queries_equal_instant_ones_in_promql_3() {
    compare_under_trouble(PromQlVersion::V3);
}

fn compare_under_trouble(version: PromQlVersion) {
    let seeds = std::env::var("STROBE_SEEDS")
        .map_or_else(|_| few_or_all(1, 3), |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut world = TwoStores::new(&format!("equal-{version:?}"), seed);
        world.engine = world.engine.clone().with_version(version).ignoring_label_history();
        world.has_trouble = true;
        let interval_s = [15, 2, 35][usize::try_from(seed % 3).unwrap()];
        let rules = rules(&mut world, interval_s);

        // The shorter runs begin near a seal, so that they see one too.
        world.run_for(if interval_s == 2 { 550 } else { 0 });
        let mut series = 0;
        for round in 1..=70 {
            let (is_silent, is_garbled) = (world.below(25) == 0, world.below(25) == 0);
            world.peer.is_silent.store(is_silent, Relaxed);
            world.peer.is_garbled.store(is_garbled, Relaxed);

            // Now and then rounds are missed, or come at an odd time, which may be before the last.
            let rounds = if world.below(15) == 0 { 1 + world.below(9) } else { 1 };
            world.run_for(interval_s * rounds);
            let early_ms = if world.below(12) == 0 { world.below(700) * 70 + round } else { 0 };
            let at_ms = world.now_ms - early_ms;

            // A recording rule writes between two rules of one round.
            let first = usize::try_from(world.below(8)).unwrap();
            for rule in rules.iter().skip(first).step_by(8) {
                compare(&world, rule, at_ms, &QueryLimits::usual());
            }
            world.record(at_ms);
            for rule in &rules {
                series += compare(&world, rule, at_ms, &QueryLimits::usual());
            }
        }
        assert!(70 * rules.len() < series, "most answers were empty: {series}");
    }
}

#[test]
fn a_round_reads_only_new_samples_and_other_rules_read_none() {
    let mut world = TwoStores::new("new", 1);
    let text = "sum by (instance) (rate(counter[5m])) / on (instance) avg_over_time(gauge[5m]) \
                or max_over_time(pushed[5m])";
    let (rule, other) = (rule(text, 15), rule("rate(counter[5m]) > 0", 15));
    let reading = |samples_max| QueryLimits { samples_max, ..QueryLimits::usual() };
    world.run_for(450);
    compare(&world, &rule, world.now_ms, &QueryLimits::usual());

    // These rounds include a seal, after which the pushed series are in other sections.
    for _ in 0..20 {
        world.run_for(15);
        assert_eq!(compare(&world, &rule, world.now_ms, &reading(400)), 7);
        assert_eq!(compare(&world, &other, world.now_ms, &reading(0)), 4);
    }
    let plain =
        world.engine.for_query().instant(text, world.now_ms, &reading(400), Deadline::never());
    assert!(matches!(plain, Err(QueryError::Limit { .. })));
}

#[test]
fn a_window_that_is_too_large_for_one_round_is_read_in_several() {
    let mut world = TwoStores::new("large", 1);
    let rule = rule("predict_linear(gauge[10h], 60)", 15);
    let limits = QueryLimits { samples_max: 50_000, ..QueryLimits::usual() };
    (0..6).for_each(|_| world.run_for(6000));

    // Minutes answer until all of it has been read.
    let engine = world.engine.for_query();
    engine.standing(&rule.query, world.now_ms, &limits, Deadline::never()).unwrap();
    assert!(engine.notes()[0].starts_with("approximated from 1-minute rollups"));
    world.run_for(15);
    assert_eq!(compare(&world, &rule, world.now_ms, &limits), 4);
    assert!(world.engine.standing_bytes() < 32 << 10);
}

/// A seal moves the older sample into a new section. The newer one stays staged, outside that section's time span.
#[test]
fn a_pushed_sample_behind_a_seal_is_found() {
    let mut world = TwoStores::new("behind", 1);
    for seconds in [590, 35] {
        world.run_for(seconds);
        world.record(world.now_ms);
    }

    world.run_for(10);
    let rule = rule("count_over_time(recorded[20s])", 15);
    assert_eq!(compare(&world, &rule, world.now_ms, &QueryLimits::usual()), 1);
}

#[test]
fn segments_of_a_broker_that_left_are_read() {
    let mut world = TwoStores::new("adopted", 1);
    let rule = rule("count_over_time(gauge[5m])", 15);
    world.peer.is_silent.store(true, Relaxed);
    world.run_for(100);
    assert_eq!(compare(&world, &rule, world.now_ms, &QueryLimits::usual()), 2);

    world.hand_over();
    assert_eq!(compare(&world, &rule, world.now_ms, &QueryLimits::usual()), 4);
}

/// The second rule shares the first one's reading, which the host's return has not changed.
#[test]
fn a_late_host_of_either_broker_is_noticed_by_every_rule_of_the_round() {
    for host in [1, 2] {
        let mut world = TwoStores::new("late", 1);
        world.run_for(60);
        let store = if host == 1 { world.engine.store() } else { world.peer.engine.store() };
        let rules = ["rate(counter[1m]) > 0", "rate(counter[1m]) > 1", "rate(pushed[1m])"];
        let rules = rules.map(|text| rule(text, 15));
        let is_noticed = |rule: &TestRule, after_s: i64| {
            let (engine, at_ms) = (world.engine.for_query(), world.now_ms + after_s * 1000);
            engine.standing(&rule.query, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap();
            engine.store().has_late_notice()
        };

        let due_ms = world.now_ms + 6_000;
        let awaited = AwaitedHost { host: HostId(host), due_ms, silence_ms: 4_000 };
        store.set_awaited_hosts([awaited].into_iter());
        assert!(is_noticed(&rules[0], 10));
        assert!(!is_noticed(&rules[2], 10));

        store.set_awaited_hosts(std::iter::empty());
        assert!(is_noticed(&rules[1], 10));
        assert!(!is_noticed(&rules[1], 25));
        assert_eq!(world.peer.selections.load(Relaxed), 0);
    }
}

#[test]
fn what_is_kept_is_bounded_and_goes_with_the_queries() {
    let mut world = TwoStores::new("bounded", 1);
    let limits = QueryLimits { memory_max: 20_000, ..QueryLimits::usual() };
    let rules: Vec<_> =
        (20..60).map(|range| rule(&format!("rate(counter[{range}s])"), 15)).collect();
    world.run_for(60);
    for rule in &rules {
        assert_eq!(compare(&world, rule, world.now_ms, &limits), 4);
    }
    assert!((30_000..=40_000).contains(&world.engine.standing_bytes()));

    drop(rules);
    assert_eq!(world.engine.standing_bytes(), 0);

    // The peer cannot see that they were dropped, and lets their state expire.
    let before = world.peer.engine.standing_bytes();
    compare(&world, &rule("gauge", 15), world.now_ms + 3_600_000, &limits);
    assert!(world.peer.engine.standing_bytes() < before / 10);
}

fn rule(text: &str, interval_s: i64) -> TestRule {
    let query = StandingQuery::parse(text).unwrap_or_else(|why| panic!("{text}: {why}"));
    TestRule { text: text.to_owned(), query: query.every(interval_s * 1000) }
}

/// Returns each range function over a selector drawn at random, and all the expressions.
fn rules(world: &mut TwoStores, interval_s: i64) -> Vec<TestRule> {
    let mut draw = |all: [&'static str; 4]| all[usize::try_from(world.below(4)).unwrap()];
    let calls = FUNCTIONS.split_whitespace().map(|function| {
        let selector = draw(["gauge", "counter", "pushed", "counter{le!='+Inf',rack='0'}"]);
        let (range, offset) =
            (draw(["7s", "1m", "100s", "7m"]), draw(["", "", "offset 20s", "offset -3s"]));
        let parameter = if function == "predict_linear" { ", time() % 100" } else { "" };
        format!("{function}({selector}[{range}] {offset}{parameter})")
    });
    calls
        .chain(EXPRESSIONS.lines().map(str::to_owned))
        .map(|text| rule(&text, interval_s))
        .collect()
}

/// Asserts that both kinds of query agree, in errors and warnings too. Returns the number of series.
fn compare(world: &TwoStores, rule: &TestRule, at_ms: i64, limits: &QueryLimits) -> usize {
    let (TestRule { text, query }, engine) = (rule, world.engine.for_query());
    let wanted = engine.instant(text, at_ms, &QueryLimits::usual(), Deadline::never());
    let got = world.engine.for_query().standing(query, at_ms, limits, Deadline::never());
    let (got, wanted) = match (got, wanted) {
        (Ok(got), Ok(wanted)) => (got, wanted),
        (Err(QueryError::Execution(_)), Err(QueryError::Execution(_))) => return 0,
        other => panic!("{text} at {at_ms}: {other:?}"),
    };
    assert_eq!(got.warnings, engine.store().warnings(), "{text} at {at_ms}");

    let [got, wanted] = [got.output, wanted].map(|output| {
        let QueryOutput::Vector(mut series) = output else { panic!("{text}: {output:?}") };
        series.sort_by(|a, b| a.0.cmp(&b.0));
        series
    });
    let is_close = |a: f64, b: f64| {
        let is_near = b.is_finite() && (a - b).abs() <= 1e-9 * b.abs().max(1.0);
        is_near || a.to_bits() == b.to_bits() || a.is_nan() && b.is_nan()
    };
    let is_same = got.len() == wanted.len()
        && got.iter().zip(&wanted).all(|(a, b)| a.0 == b.0 && is_close(a.1.value, b.1.value));
    assert!(is_same, "{text} at {at_ms}:\n{got:?}\ninstead of\n{wanted:?}");
    got.len()
}

const FUNCTIONS: &str =
    "absent_over_time avg_over_time changes count_over_time delta deriv idelta increase
    irate last_over_time max_over_time min_over_time predict_linear present_over_time rate resets
    stddev_over_time stdvar_over_time sum_over_time";

const EXPRESSIONS: &str = "gauge > 3
    pushed
    count_over_time(pushed[2m])
    count_over_time(counter[7m])
    sum_over_time(counter[5m]) - count_over_time(counter[45s])
    recorded + sum_over_time(recorded[1m])
    avg_over_time(gauge[2m]) or stddev_over_time(pushed[2m])
    time() - timestamp(gauge)
    10 - gauge{instance='h-2.test:1#~&'} <= bool scalar(count(release_info))
    sum by (instance) (rate(counter[1m])) / on (instance) gauge
    avg without (le) (irate(counter[20s])) > ignoring (rack) gauge
    quantile by (rack) (0.3, increase(counter[30s]))
    max by (__name__) (gauge)
    counter * on (instance) group_left (release) release_info
    gauge < on (instance) group_right counter
    counter > ignoring (le) gauge
    gauge + on (instance) counter
    (gauge > 7) / on () group_right gauge
    gauge >= gauge offset 5s
    counter and on (instance) (gauge > 2)
    gauge unless ignoring (le) delta(counter{le='+Inf'}[10s])
    abs(gauge) > 4 or absent(counter{le='2'})
    clamp(gauge, 1, time() % 7) + round(gauge, 0.5)
    histogram_quantile(0.6, rate(counter[20s]))
    sum(topk(2, rate(counter[30s])))
    max_over_time(gauge[30s:10s]) - quantile_over_time(0.5, gauge[20s])
    last_over_time({__name__=~'gauge|pushed'}[10s])
    last_over_time(gauge[10s] @ 1699999260)";
