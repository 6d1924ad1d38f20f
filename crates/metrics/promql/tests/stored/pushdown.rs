//! A range query that each store computes for itself equals one over the samples of both.

use super::fixtures::T0;
use super::standing_world::{LocalPeer, TwoStores};
use super::*;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_promql::{
    Deadline, LabelScope, PeerSelection, PeerSelector, PeerStores, PromQlVersion, QueryEngine,
    QueryError, QueryLimits, QueryOutput, RawSeries,
};

/// The same peer, as an older broker that can only send samples.
#[derive(Clone, Debug)]
pub(super) struct OlderPeer(pub(super) LocalPeer);

impl PeerStores for OlderPeer {
    fn begin_query(&self) -> Option<Arc<dyn PeerSelector>> {
        Some(Arc::new(self.clone()))
    }
}

impl PeerSelector for OlderPeer {
    fn select(
        &self,
        selection: PeerSelection<'_>,
        store: &Store,
        deadline: Deadline<'_>,
    ) -> Result<PeerParts, QueryError> {
        self.0.select(selection, store, deadline)
    }
}

/// What the peer was asked for one query.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct PeerWork {
    selections: u64,
    questions: u64,
}

fn ask(
    engine: &QueryEngine,
    query: &str,
    end_ms: i64,
    step_ms: i64,
) -> Result<Vec<RawSeries>, String> {
    let range = TimeRange { start_ms: (end_ms - 300_000).max(T0), end_ms };
    match engine.for_query().range(query, range, step_ms, &QueryLimits::usual(), Deadline::never())
    {
        Ok(QueryOutput::Matrix(series)) => Ok(series),
        Ok(other) => panic!("{other:?}"),
        Err(why) => Err(why.to_string()),
    }
}

/// Returns whether two answers differ only by the rounding of sums.
pub(super) fn are_close(
    found: &Result<Vec<RawSeries>, String>,
    wanted: &Result<Vec<RawSeries>, String>,
) -> bool {
    let is_close = |(a, b): (&f64, &f64)| {
        a.total_cmp(b).is_eq()
            || a.is_nan() && b.is_nan()
            || (a - b).abs() <= 1e-12 * b.abs().max(1.0)
    };
    let is_same = |(a, b): (&RawSeries, &RawSeries)| {
        a.labels == b.labels && a.times == b.times && a.values.iter().zip(&b.values).all(is_close)
    };
    match (found, wanted) {
        (Ok(found), Ok(wanted)) => {
            found.len() == wanted.len() && found.iter().zip(wanted).all(is_same)
        }
        _ => found == wanted,
    }
}

fn compare(world: &TwoStores, engine: &QueryEngine, query: &str, step_ms: i64) -> PeerWork {
    let older = engine.clone().with_peers(OlderPeer(world.peer.clone()));
    let wanted = ask(&older, query, world.now_ms, step_ms);
    world.peer.selections.store(0, Relaxed);
    world.peer.questions.store(0, Relaxed);
    let found = ask(engine, query, world.now_ms, step_ms);

    let are_same = are_close(&found, &wanted);
    assert!(are_same, "{query} at {}:\n{found:?}\n{wanted:?}", world.now_ms - T0);
    PeerWork {
        selections: world.peer.selections.load(Relaxed),
        questions: world.peer.questions.load(Relaxed),
    }
}

#[test]
fn no_samples_travel_while_each_series_is_in_one_store() {
    let mut world = TwoStores::new("pushdown-quiet", 1);
    world.run_for(400);
    let scoped = world
        .engine
        .clone()
        .with_scope(LabelScope::from_stored(r#"{instance=~"h-[01].*"}"#).unwrap());

    for query in QUERIES {
        for engine in [&world.engine, &world.engine.for_charts(), &scoped] {
            assert!(!ask(engine, query, world.now_ms, 7000).unwrap().is_empty(), "{query}");
            assert_eq!(
                compare(&world, engine, query, 7000),
                PeerWork { selections: 0, questions: 1 },
                "{query}"
            );
        }
    }
}

#[test]
fn a_peer_that_runs_out_of_time_is_asked_for_smaller_pages() {
    let mut world = TwoStores::new("pushdown-slow", 1);
    world.run_for(400);

    // The work for one of its two hosts is just below that at which the peer's clock is read.
    let work = compare(&world, &world.engine, "sum(quantile_over_time(0.5, gauge[30s]))", 200);
    assert_eq!(work.selections, 0);
    assert!(work.questions > 2, "{work:?}");
}

#[test]
fn hosts_that_move_restart_and_change_their_labels_count_once() {
    let mut seen = Vec::new();
    for seed in 0..strobe_test_support::few_or_all(4, 40) {
        let mut world = TwoStores::new(&format!("pushdown-{seed}"), seed);
        world.has_trouble = true;
        for round in 0..8 {
            world.run_for(150);
            world.peer.is_garbled.store(round == 5, Relaxed);
            world.peer.is_silent.store(round == 6, Relaxed);

            let engine = world
                .engine
                .clone()
                .with_version([PromQlVersion::V2, PromQlVersion::V3][round % 2]);
            seen.extend(QUERIES.map(|query| compare(&world, &engine, query, 7000)));
        }
    }

    // All three ways were taken: without samples, with those of a few owners, and with all.
    for (selections, questions) in [(0, 1), (1, 2), (1, 1)] {
        assert!(seen.contains(&PeerWork { selections, questions }), "{selections}, {questions}");
    }
}

pub(super) const QUERIES: [&str; 14] = [
    "gauge",
    "timestamp(gauge)",
    "rate(counter[1m])",
    r#"{__name__=~"gauge|counter"}"#,
    "sum(rate(counter[1m]))",
    "sum by (le, rack) (increase(counter[2m] offset 10s))",
    "count without (instance) (gauge)",
    "max by (__name__) (last_over_time(gauge[20s]))",
    "min(quantile_over_time(0.3, gauge[30s] @ end()))",
    "group by (release) (release_info)",
    "stddev(gauge)",
    "quantile by (rack) (0.7, gauge)",
    "avg by (rack) (avg_over_time(gauge[2m]))",
    "max_over_time(sum(rate(counter[30s]))[1m:10s])",
];
