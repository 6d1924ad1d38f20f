//! A range query with the cache equals one without, whatever has happened to the stores since the last.

use super::fixtures::{Place, T0, row_of, settle};
use super::pushdown::{OlderPeer, QUERIES, are_close};
use super::standing_world::TwoStores;
use super::*;
use std::sync::atomic::Ordering::Relaxed;
use strobe_promql::{
    Deadline, LabelScope, PromQlVersion, QueryEngine, QueryLimits, QueryOutput, RawSeries,
};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::schema::{Column, ColumnKind, Schema};

struct RangeAnswer {
    series: Result<Vec<RawSeries>, String>,
    remarks: Vec<String>,
    samples_read: u64,
}

fn ask(engine: &QueryEngine, query: &str, range: TimeRange, limits: &QueryLimits) -> RangeAnswer {
    let engine = engine.for_query();
    let series = match engine.range(query, range, STEP_MS, limits, Deadline::never()) {
        Ok(QueryOutput::Matrix(series)) => Ok(series),
        Ok(other) => panic!("{other:?}"),
        Err(why) => Err(why.to_string()),
    };
    let remarks = [engine.store().warning_texts(), engine.notes()].concat();
    RangeAnswer { series, remarks, samples_read: engine.samples_read() }
}

/// Compares the ten minutes up to `end_ms`. Returns whether the cache has saved most of the work.
fn compare(engine: &QueryEngine, query: &str, end_ms: i64) -> bool {
    let end_ms = end_ms / STEP_MS * STEP_MS;
    let range = TimeRange { start_ms: end_ms - 600_000, end_ms };
    let wanted = ask(engine, query, range, &QueryLimits::usual());
    let found = ask(&engine.clone().with_result_cache(true), query, range, &QueryLimits::usual());

    let context = format!("{query} at {}", end_ms - T0);
    assert!(
        are_close(&found.series, &wanted.series),
        "{context}:\n{:?}\n{:?}",
        found.series,
        wanted.series
    );
    assert_eq!(found.remarks, wanted.remarks, "{context}");
    found.samples_read < wanted.samples_read * 3 / 4
}

#[test]
fn a_refresh_computes_only_the_new_steps() {
    let mut world = TwoStores::new("cache-quiet", 1);
    world.run_for(900);
    for round in 0..3 {
        world.run_for(20);
        for query in QUERIES.iter().chain(&MORE_QUERIES) {
            let is_cached = round > 0 && !query.contains('@');
            assert_eq!(compare(&world.engine, query, world.now_ms), is_cached, "{query}");
        }
    }
}

#[test]
fn late_samples_restarts_moves_and_new_labels_are_seen() {
    let mut hit_count = 0;
    for seed in 0..strobe_test_support::few_or_all(3, 60) {
        let mut world = TwoStores::new(&format!("cache-{seed}"), seed);
        world.has_trouble = true;
        world.run_for(300);
        let version = [PromQlVersion::V2, PromQlVersion::V3][usize::from(seed % 2 == 0)];
        let engine = world.engine.clone().with_version(version);

        for round in 0..40 {
            let seconds = world.below(25);
            world.run_for(seconds);
            world.peer.is_garbled.store(round == 10, Relaxed);
            world.peer.is_silent.store(round == 20, Relaxed);
            if round == 30 {
                world.hand_over();
            }

            let end_ms = world.now_ms - [0, 0, 0, 90_000, -30_000][round % 5];
            let queries = QUERIES.iter().chain(&MORE_QUERIES);
            hit_count += queries.filter(|query| compare(&engine, query, end_ms)).count();
        }
    }
    assert!(hit_count > 300, "{hit_count}");
}

/// A warning names the first wrong value, which is another one in the new steps.
#[test]
fn remarks_are_those_of_the_whole_range() {
    let mut world = TwoStores::new("cache-remarks", 1);
    world.run_for(700);
    let engine = world.engine.clone().with_version(PromQlVersion::V3);
    for end_ms in [world.now_ms - 20_000, world.now_ms] {
        compare(&engine, "quantile(time(), gauge)", end_ms);
    }

    let range = TimeRange { start_ms: T0, end_ms: world.now_ms };
    let remarks = ask(&engine, "quantile(time(), gauge)", range, &QueryLimits::usual()).remarks;
    assert!(remarks.concat().contains("between 0 and 1"), "{remarks:?}");
}

#[test]
fn each_scope_has_its_own_results() {
    let mut world = TwoStores::new("cache-scopes", 1);
    world.run_for(700);
    for is_cached in [false, true] {
        for text in ["", r#"{instance=~"h-0.*"}"#, r#"{instance=~"h-[12].*"}"#] {
            let engine = world.engine.clone().with_scope(LabelScope::from_stored(text).unwrap());
            assert_eq!(compare(&engine, "sum(gauge)", world.now_ms), is_cached, "{text}");
        }
    }
}

#[test]
fn a_deletion_at_either_store_is_seen_and_so_is_its_end() {
    let mut world = TwoStores::new("cache-deletion", 1);
    world.run_for(700);
    let matcher = LabelMatcher { name: "job".into(), op: MatchOp::Equal, value: "node".into() };
    let range = TimeRange { start_ms: T0 + 200_000, end_ms: T0 + 300_000 };
    let deletion = [SeriesDeletion { id: 1, selectors: vec![vec![matcher]], range }];

    for store in [world.engine.store(), world.peer.engine.store()] {
        for deletions in [&deletion[..], &[]] {
            compare(&world.engine, "count_over_time(gauge[10s])", world.now_ms);
            store.set_deletions(deletions).unwrap();
            assert!(!compare(&world.engine, "count_over_time(gauge[10s])", world.now_ms));
        }
    }
}

#[test]
fn results_are_not_used_once_other_stores_answer() {
    let mut world = TwoStores::new("cache-members", 1);
    world.run_for(700);
    let mut other = TwoStores::new("cache-members-other", 2);
    other.run_for(700);

    let with_peer = |peer| world.engine.clone().with_peers(peer);
    let older = world.engine.clone().with_peers(OlderPeer(other.peer.clone()));
    for engine in [&world.engine, &with_peer(other.peer.clone()), &older, &older, &world.engine] {
        assert!(!compare(engine, "sum(gauge)", world.now_ms));
    }

    #[derive(Debug)]
    struct NoPeers;
    impl strobe_promql::PeerStores for NoPeers {
        fn begin_query(&self) -> Option<std::sync::Arc<dyn strobe_promql::PeerSelector>> {
            None
        }
    }
    assert!(!compare(&world.engine.clone().with_peers(NoPeers), "sum(gauge)", world.now_ms));
}

#[test]
fn expiry_is_seen() {
    let place = Place::new("cache-expiry");
    let (store, mut writer, _) = place.open();
    let samples = (0..700).map(|second| (T0 + second * 1000, second as f64)).collect();
    writer.samples(&[RemoteSeries { labels: Labels::of(&[("__name__", "x")]), samples }]).unwrap();
    writer.commit(T0).unwrap();
    writer.complete(T0 + 700_000).unwrap();

    let engine = QueryEngine::new(store.clone());
    assert!(!compare(&engine, "x", T0 + 700_000));
    assert!(compare(&engine, "x", T0 + 700_000));

    // The newest sample bounds what may expire, whatever the clock says.
    let later_ms = T0 + 4000 * 86_400_000;
    let samples = vec![(later_ms, 1.0)];
    writer.samples(&[RemoteSeries { labels: Labels::of(&[("__name__", "y")]), samples }]).unwrap();
    writer.commit(later_ms).unwrap();
    assert!(compare(&engine, "x", T0 + 700_000));
    settle(&mut writer, later_ms);
    assert!(store.whole_from().raw_ms > T0 + 600_000);
    assert!(!compare(&engine, "x", T0 + 700_000));
}

/// The marker lies where the boot began, which may be long before its first row that arrives.
#[test]
fn the_stale_marker_of_a_restart_is_seen() {
    let place = Place::new("cache-boot");
    let (store, mut writer, _) = place.open();
    let column = Column { name: "x".into(), labels: Labels::default(), kind: ColumnKind::Float };
    let schema = Schema { section: "host".into(), columns: vec![column] };
    writer.schema(&schema).unwrap();
    writer.host(HostId(1), "node", "h", &Labels::default()).unwrap();

    let engine = QueryEngine::new(store);
    for (began_ms, time_ms) in [(T0, T0 + 100_000), (T0 + 120_000, T0 + 300_000)] {
        let frame = (HostId(1), BootId(u128::from(began_ms.cast_unsigned()) << 80), 1);
        writer.frame(&row_of(&schema, frame, time_ms, (&[0], &[1]))).unwrap();
        writer.commit(time_ms).unwrap();
        compare(&engine, "x", T0 + 400_000);
    }
}

#[test]
fn the_cache_keeps_the_latest_results_within_its_size() {
    let mut world = TwoStores::new("cache-size", 1);
    world.run_for(700);
    let engine = world.engine.clone().with_result_cache(true);
    let limits = QueryLimits { memory_max: 1 << 20, ..QueryLimits::usual() };
    let range = TimeRange { start_ms: T0, end_ms: world.now_ms };
    let read =
        |number: u32| ask(&engine, &format!("gauge * {number}"), range, &limits).samples_read;

    let uncached = read(0);
    for number in 1..100 {
        assert_eq!(read(number), uncached);
        assert!(read(0) < uncached);
    }
    assert!(engine.cached_bytes() <= limits.memory_max / 8);
    assert_eq!(read(1), uncached);
}

const STEP_MS: i64 = 10_000;
const MORE_QUERIES: [&str; 8] = [
    "sum by (kind) (count_over_time(pushed[30s]))",
    "count_over_time(gauge[20s] offset -1m)",
    "count_over_time(count_over_time(gauge[5s] offset -20s)[30s:10s] offset -30s)",
    "topk(2, last_over_time(gauge[20s]))",
    "absent_over_time(gauge{rack=\"1\"}[10s]) or count(count_over_time(gauge[5s]))",
    "histogram_quantile(0.9, sum by (le) (rate(counter[30s])))",
    "scalar(sum(count_over_time(gauge[10s])))",
    "sum by (release) (rate(counter[30s]) * on (instance) group_left (release) topk by (instance) (1, release_info))",
];
