//! Series and labels of a time range. Even after a backfill, one hour must not list the pods of the whole week.

use super::churn_world::{Arrival, END, HOUR, MINUTE, PodStore};
use super::fixtures::{T0, settle};
use super::*;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_promql::{QueryLimits, selector};

/// Returns the number of series that match.
fn check(pods: &PodStore, text: &str, range: TimeRange) -> usize {
    let matchers = selector(text).unwrap();
    let compiled =
        Vec::from_iter(matchers.iter().map(|matcher| CompiledMatcher::new(matcher).unwrap()));
    let is_wanted = |series: &&RemoteSeries| {
        series.samples[0].0 <= range.end_ms
            && series.samples.last().unwrap().0 >= range.start_ms
            && compiled
                .iter()
                .all(|matcher| matcher.matches(series.labels.value(&matcher.name).unwrap_or("")))
    };
    let mut wanted =
        Vec::from_iter(pods.series.iter().filter(is_wanted).map(|series| series.labels.clone()));
    wanted.sort();

    let store = pods.store.for_query();
    let limits = QueryLimits::usual().store();
    let context = format!("{text} from minute {}", (range.start_ms - T0) / MINUTE);
    let mut found = store.series(&matchers, range, &limits).unwrap();
    found.sort();
    assert_eq!(found, wanted, "{context}");

    let names = BTreeSet::from_iter(
        wanted.iter().flat_map(|labels| &labels.0).map(|(name, _)| name.as_str()),
    );
    assert_eq!(
        store.label_names(&matchers, range, &limits).unwrap(),
        Vec::from_iter(names),
        "{context}"
    );
    for name in ["pod", "instance", "Kind"] {
        let values = BTreeSet::from_iter(wanted.iter().filter_map(|labels| labels.value(name)));
        assert_eq!(
            store.label_values(name, &matchers, range, &limits).unwrap(),
            Vec::from_iter(values),
            "{context}"
        );
    }
    wanted.len()
}

#[test]
fn lists_have_exactly_the_series_of_their_range() {
    let selectors = [
        r#"{pod="p17"}"#,
        "cpu",
        r#"owner{Kind=""}"#,
        r#"{job="pods", Kind!="job", le!~"1|2"}"#,
        r#"{__name__=~"c.*|lat.*", pod=~"p.*5"}"#,
        r#"{instance="states", Kind!=""}"#,
        r#"{instance="p60"}"#,
        r#"{pod="p60"}"#,
    ];
    for arrival in [Arrival::Live, Arrival::Backfilled, Arrival::Unsealed, Arrival::Restarted] {
        println!("{arrival:?}");
        let pods = PodStore::new("churn-lists", arrival);
        let mut match_counts = selectors.map(|_| 0);
        for start_ms in (-1..16).map(|place| T0 + place * 41 * MINUTE + 10_000) {
            for length_ms in [2 * MINUTE, HOUR, 12 * HOUR] {
                let range = TimeRange { start_ms, end_ms: start_ms + length_ms };
                for (text, count) in selectors.iter().zip(&mut match_counts) {
                    *count += check(&pods, text, range);
                }
            }
        }
        assert!(!match_counts.contains(&0), "a selector never matches: {match_counts:?}");
    }
}

#[test]
fn no_series_is_missed_or_doubled_while_sections_wake_and_rest() {
    let mut pods = PodStore::new("churn-waking", Arrival::Backfilled);
    let is_done = AtomicBool::new(false);
    let range = TimeRange { start_ms: T0, end_ms: END };

    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                let found =
                    pods.store.for_query().series(&[], range, &QueryLimits::usual().store());
                assert_eq!(found.unwrap().len(), pods.series.len());
            }
        });
        let writing = scope.spawn(|| {
            for now_ms in (1..10).map(|round| END + round * 10 * MINUTE) {
                pods.writer.samples(&pods.series).unwrap();
                pods.writer.commit(now_ms).unwrap();
                settle(&mut pods.writer, now_ms + MINUTE);
                settle(&mut pods.writer, now_ms + 3 * MINUTE);
            }
        });
        let written = writing.join();
        is_done.store(true, Ordering::Relaxed);
        written.unwrap();
    });
}
