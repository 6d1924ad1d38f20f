//! A store with pods that come and go, and the samples that it was given.

use super::fixtures::{Place, T0, settle};
use super::*;
use strobe_promql::QueryEngine;
use strobe_wire::schema::STALE;

pub(super) const MINUTE: i64 = 60_000;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const END: i64 = T0 + 10 * HOUR;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Arrival {
    Live,
    Backfilled,
    /// Backfilled, and still in the head.
    Unsealed,
    /// Live, and then opened again.
    Restarted,
}

pub(super) struct PodStore {
    pub(super) store: Store,
    pub(super) writer: StoreWriter,
    pub(super) series: Vec<RemoteSeries>,
    _place: Place,
}

impl PodStore {
    pub(super) fn new(name: &str, arrival: Arrival) -> Self {
        let place = Place::new(&format!("{name}-{arrival:?}"));
        let (mut store, mut writer, _) = place.open();
        let series = Vec::from_iter((0..120).flat_map(pod));

        let is_live = matches!(arrival, Arrival::Live | Arrival::Restarted);
        let window_ms = if is_live { 10 * MINUTE } else { END - T0 };
        for start_ms in (0..(END - T0) / window_ms).map(|window| T0 + window * window_ms) {
            let mut batch = series.clone();
            for one in &mut batch {
                one.samples.retain(|(ms, _)| (start_ms..start_ms + window_ms).contains(ms));
            }
            batch.retain(|one| !one.samples.is_empty());
            writer.samples(&batch).unwrap();
            writer.commit(start_ms + window_ms).unwrap();
            if arrival != Arrival::Unsealed {
                settle(&mut writer, start_ms + window_ms + 31_000);
                settle(&mut writer, start_ms + window_ms + 2 * MINUTE);
            }
        }
        if arrival == Arrival::Restarted {
            drop((store, writer));
            (store, writer, _) = place.open();
        }
        Self { store, writer, series, _place: place }
    }

    pub(super) fn engine(&self) -> QueryEngine {
        QueryEngine::new(self.store.clone())
    }
}

/// The first 20 pods begin together, and most of those stay. So they share sections with pods that have ended.
fn pod(number: i64) -> Vec<RemoteSeries> {
    let start_ms = T0 + (number - 19).max(0) * 5 * MINUTE;
    let scrapes = if number < 14 { 599 } else { 3 + number * 7 % 40 };
    let [pod, team, node] =
        [format!("p{number}"), format!("t{}", number % 3), format!("n{}", number % 2)];

    let series = |metric, instance: &str, label| {
        let value = |scrape| (scrape * 100 + (number * 31 + scrape * 17) % 97) as f64;
        let mut samples =
            Vec::from_iter((0..scrapes).map(|scrape| (start_ms + scrape * MINUTE, value(scrape))));
        if number % 4 != 0 {
            samples.push((start_ms + scrapes * MINUTE, f64::from_bits(STALE)));
        }
        let labels =
            [("__name__", metric), ("job", "pods"), ("instance", instance), ("pod", &pod), label];
        RemoteSeries { labels: Labels::of(&labels), samples }
    };
    vec![
        series("cpu", &node, ("team", &team)),
        series("owner", "states", ("Kind", if number % 5 == 0 { "job" } else { "" })),
        series("latency", &pod, ("le", "1")),
        series("latency", &pod, ("le", "+Inf")),
    ]
}
