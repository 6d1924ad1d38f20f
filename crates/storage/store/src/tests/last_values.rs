//! A rollup row's last value is that of its latest sample, wherever the samples are stored.

use super::totals::{ClockedStore, DAY_MS, HOUR_MS, metric_matcher};
use super::{LIMITS, Place, T0};
use crate::*;
use strobe_wire::schema::Labels;

/// Two brokers have samples of one series in one hour, and `last_over_time` must give the later one.
#[test]
fn the_latest_sample_wins_among_brokers() {
    for (here_ms, there_ms) in [(1, 2), (2, 1)] {
        let (here, there) = (Place::new("last-here"), Place::new("last-there"));
        let (mut asking, mut peer) =
            (ClockedStore::open(&here, T0), ClockedStore::open(&there, T0));
        write(&mut asking, &["m"], here_ms);
        write(&mut peer, &["m"], there_ms);

        for _ in 0..2 {
            let request = PageRequest {
                matchers: vec![metric_matcher()],
                range: RANGE,
                depth: PageDepth::Rolled(HOUR_MS),
                limits: LIMITS,
                next: None,
                version: PAGE_VERSION,
                shares: false,
            };
            let received = PeerParts::new(RANGE, true);
            received.take(&peer.store.page(&request, &|| false).unwrap()).unwrap();
            assert_eq!(last_values(&asking.store.for_query().with(received)), [2.0]);

            asking.pass(DAY_MS);
            peer.pass(DAY_MS);
        }

        peer.hand_over_to(&mut asking);
        assert_eq!(last_values(&asking.store), [2.0]);
    }
}

#[test]
fn the_latest_sample_wins_among_sections_and_late_writes() {
    let place = Place::new("last-late");
    let mut open = ClockedStore::open(&place, T0);
    let writes: [(&[&str], u8); 5] =
        [(&["m"], 2), (&["m"], 1), (&["a", "m"], 4), (&["m"], 3), (&["m"], 5)];

    let mut latest = 0;
    for (metrics, offset_ms) in writes {
        write(&mut open, metrics, offset_ms);
        latest = offset_ms.max(latest);
        for ms in [0, HOUR_MS, DAY_MS] {
            open.pass(ms);
            assert_eq!(last_values(&open.store), [f64::from(latest)], "{offset_ms} after {ms} ms");
        }
    }
}

/// Writes a sample whose value is its offset from the start of [`RANGE`].
fn write(open: &mut ClockedStore, metrics: &[&str], offset_ms: u8) {
    let series = |metric: &&str| RemoteSeries {
        labels: Labels::of(&[("__name__", metric), ("job", "j")]),
        samples: vec![(RANGE.start_ms + i64::from(offset_ms), offset_ms.into())],
    };
    open.writer.samples(&metrics.iter().map(series).collect::<Vec<_>>()).unwrap();
    open.writer.commit(open.now_ms).unwrap();
}

fn last_values(store: &Store) -> Vec<f64> {
    let mut found = Vec::new();
    for part in store.select(&[metric_matcher()], RANGE, &LIMITS).unwrap() {
        let buffers = &mut ScanBuffers::new(&LIMITS);
        let scanned = store.scan_rolled(&part, RANGE, HOUR_MS, buffers, &mut |_, rows| {
            found.extend(&rows.last);
            Ok(())
        });
        scanned.unwrap();
    }
    found
}

const RANGE: TimeRange = TimeRange::new(T0 - 20 * DAY_MS, T0);
