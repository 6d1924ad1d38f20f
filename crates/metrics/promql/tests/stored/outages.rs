//! Availability from hourly rollups. An outage counts even if it begins and ends within one hour.

use super::churn_world::{HOUR, MINUTE};
use super::fixtures::{Place, T0, settle};
use super::*;
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput};
use strobe_wire::schema::STALE;

#[test]
fn downtime_is_within_5_percent_on_hours() {
    let place = Place::new("outages");
    let config =
        StoreConfig { raw_retention_ms: HOUR, minute_retention_ms: HOUR, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();

    // Every 173 minutes there is an outage of 15 s to 9 minutes. Some cross the end of an hour.
    let scrapes = 0..10 * 24 * 240;
    let is_down = |scrape: &i64| (1..=1 + scrape / 692 * 7 % 36).contains(&(scrape % 692));
    let down_minutes = scrapes.clone().filter(is_down).count() as f64 / 4.0;
    let series = [("up", 1.0, 0.0), ("status", 200.0, 503.0), ("ratio", 0.7, 0.1)].map(
        |(name, good, bad)| RemoteSeries {
            labels: Labels::of(&[("__name__", name), ("job", "site"), ("instance", "a")]),
            samples: scrapes
                .clone()
                .map(|scrape| {
                    (T0 + scrape * 15_000 + 4000, if is_down(&scrape) { bad } else { good })
                })
                .collect(),
        },
    );
    let end_ms = T0 + 240 * HOUR;
    writer.samples(&series).unwrap();
    writer.commit(end_ms).unwrap();
    (1..5).for_each(|day| settle(&mut writer, end_ms + day * 24 * HOUR + MINUTE));

    for query in [
        "sum_over_time((up == bool 0)[10d:1m])",
        "count_over_time((status >= 500)[10d:15s]) / 4",
        "count_over_time((last_over_time(ratio[5m]) < 0.5)[10d:30s]) / 2",
        "(1 - avg_over_time(min(up)[10d:1m])) * 14400",
        "(1 - avg_over_time(up[10d])) * 14400",
    ] {
        let engine = QueryEngine::new(store.clone()).for_query();
        let output = engine.instant(query, end_ms, &QueryLimits::usual(), Deadline::never());
        let Ok(QueryOutput::Vector(found)) = output else { panic!("{output:?}") };
        assert!(engine.notes()[0].contains("1-hour"), "{:?}", engine.notes());
        assert!(
            (found[0].1.value / down_minutes - 1.0).abs() < 0.05,
            "{query}: {found:?}, not {down_minutes}"
        );
    }
}

/// The last sample of a series that has ended must not count for two intervals.
#[test]
fn a_target_that_ends_while_it_is_down_adds_no_downtime() {
    let place = Place::new("outages-ended");
    let config =
        StoreConfig { raw_retention_ms: HOUR, minute_retention_ms: HOUR, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();

    let lives: [&[f64]; 3] = [&[0.0], &[0.0, 0.0, 0.0], &[1.0, 1.0, 0.0, 0.0, 1.0, 1.0]];
    for (start, life) in (0..60).flat_map(|start| lives.map(|life| (start, life))) {
        let times = (start..).map(|minute| T0 + minute * MINUTE + 4000);
        let samples = times.zip(life.iter().copied().chain([f64::from_bits(STALE)])).collect();
        let labels = Labels::of(&[
            ("__name__", "up"),
            ("job", "pods"),
            ("instance", &format!("{start}-{}", life.len())),
        ]);
        writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
    }
    writer.commit(T0 + 2 * HOUR).unwrap();
    (1..5).for_each(|day| settle(&mut writer, T0 + day * 24 * HOUR + MINUTE));

    let engine = QueryEngine::new(store).for_query();
    let query = "sum(sum_over_time((up == bool 0)[1d:1m]))";
    let output = engine.instant(query, T0 + 3 * HOUR, &QueryLimits::usual(), Deadline::never());
    let Ok(QueryOutput::Vector(found)) = output else { panic!("{output:?}") };
    assert!(engine.notes()[0].contains("1-hour"), "{:?}", engine.notes());
    assert!((found[0].1.value - 360.0).abs() < 1.0, "{found:?}");
}

#[test]
fn gaps_within_hours_are_warned_of_where_steps_fall_into_them() {
    let place = Place::new("outages-gaps");
    let config =
        StoreConfig { raw_retention_ms: HOUR, minute_retention_ms: HOUR, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();

    // In every third hour one target is scraped only during the first and the last 5 minutes.
    let is_in_gap = |scrape: &i64| scrape / 240 % 3 == 1 && (20..220).contains(&(scrape % 240));
    for (instance, has_gaps) in [("gaps", true), ("whole", false)] {
        let scrapes = (0..24 * 240).filter(|scrape| !(has_gaps && is_in_gap(scrape)));
        let samples = scrapes.map(|scrape| (T0 + scrape * 15_000 + 4000, 0.0)).collect();
        let labels = Labels::of(&[("__name__", "up"), ("job", "site"), ("instance", instance)]);
        writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
    }
    writer.commit(T0 + 24 * HOUR).unwrap();
    (2..6).for_each(|day| settle(&mut writer, T0 + day * 24 * HOUR + MINUTE));

    for (query, is_warned) in [
        (r#"sum_over_time((up{instance="gaps"} == bool 0)[1d:1m])"#, true),
        ("sum_over_time(min(up)[1d:5m])", true),
        (r#"sum_over_time((up{instance="whole"} == bool 0)[1d:1m])"#, false),
        (r#"count_over_time(up{instance="gaps"}[1d])"#, false),
    ] {
        let engine = QueryEngine::new(store.clone()).for_query();
        engine.instant(query, T0 + 24 * HOUR, &QueryLimits::usual(), Deadline::never()).unwrap();
        let notes = engine.notes();
        assert_eq!(
            notes.iter().any(|note| note.contains("has gaps")),
            is_warned,
            "{query}: {notes:?}"
        );
    }
}
