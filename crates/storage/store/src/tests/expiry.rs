//! What is no longer stored, or no longer read, takes no memory.

use super::totals::{ClockedStore, DAY_MS, SampleTotal};
use crate::directory::SEGMENTS_DIR;
use crate::tests::{HOST, Place, T0, dump, row, schema, settle, write};
use crate::*;
use strobe_wire::schema::Labels;

fn open_with_short_retention(place: &Place) -> (Store, StoreWriter) {
    let config = StoreConfig {
        raw_retention_ms: HOUR_MS,
        minute_retention_ms: HOUR_MS,
        hour_retention_ms: HOUR_MS,
        ..place.config()
    };
    let OpenedStore { store, writer, .. } = OpenedStore::open(config, T0).unwrap();
    (store, writer)
}

/// Has ten new pods send a sample on each of these days.
fn replace_pods_daily(writer: &mut StoreWriter, days: std::ops::Range<i64>) {
    for day in days {
        let now_ms = T0 + day * 24 * HOUR_MS;
        let of_pod = |pod: u8| RemoteSeries {
            labels: Labels::of(&[
                ("__name__", "requests"),
                ("instance", &format!("pod-{day}-{pod}")),
                ("job", "web"),
            ]),
            samples: vec![(now_ms, 1.0)],
        };
        writer.samples(&(0..10).map(of_pod).collect::<Vec<_>>()).unwrap();
        writer.commit(now_ms).unwrap();
        settle(writer, now_ms + 2 * HOUR_MS);
    }
}

/// Otherwise every pod that has ever sent a sample would cost memory, and time in every query.
#[test]
fn sources_without_samples_are_forgotten() {
    let place = Place::new("expired-sources");
    let (store, mut writer) = open_with_short_retention(&place);

    replace_pods_daily(&mut writer, 0..20);

    let instances = store.shared.instances.read().unwrap().len();
    for count in [store.shared.sources().len(), instances, writer.labels.len()] {
        assert!((10..=30).contains(&count), "{count} of 200");
    }
}

#[test]
fn a_forgotten_host_has_its_labels_when_it_sends_again() {
    let place = Place::new("expired-host");
    let (store, mut writer) = open_with_short_retention(&place);
    write(&mut writer, HOST, 0..3);
    let labels = dump(&store).remove(0).0;
    replace_pods_daily(&mut writer, 1..6);
    assert!(store.shared.known_source(HOST.0).is_none());

    let now_ms = T0 + 150 * HOUR_MS;
    writer.schema(&schema(2)).unwrap();
    writer.frame(&row(&schema(2), HOST, 4, now_ms, &[1, 2])).unwrap();
    writer.commit(now_ms).unwrap();

    assert!(dump(&store).iter().any(|(found, _)| *found == labels));
    assert_eq!(store.shared.sources_of_instance("h7").len(), 1);
}

#[test]
fn a_source_whose_row_awaits_its_commit_is_not_forgotten() {
    let place = Place::new("expired-pending");
    let (store, mut writer) = open_with_short_retention(&place);
    replace_pods_daily(&mut writer, 0..2);

    let now_ms = T0 + 100 * HOUR_MS;
    let expired_before = store.counts().segments_expired;
    writer.schema(&schema(2)).unwrap();
    writer.host(HOST, "node", "h7", &Labels::default()).unwrap();
    writer.frame(&row(&schema(2), HOST, 1, now_ms, &[1, 2])).unwrap();
    writer.tick(now_ms).unwrap();
    writer.commit(now_ms).unwrap();

    assert!(expired_before < store.counts().segments_expired);
    let is_of_host = |labels: &Labels| labels.value("instance") == Some("h7");
    assert_eq!(dump(&store).iter().filter(|(labels, _)| is_of_host(labels)).count(), 2);
}

/// The size limit may remove the raw samples and minutes of an import while its hours are being written. No segment
/// then has the series.
#[test]
fn a_running_rollup_keeps_its_series_known() {
    let place = Place::new("expired-under-rollup");
    let mut clocked = ClockedStore::open(&place, T0 + 93 * DAY_MS);
    let of_instance = |instance: u8| RemoteSeries {
        labels: Labels::of(&[("__name__", "m"), ("instance", &instance.to_string())]),
        samples: (0..92).map(|day| (T0 + day * DAY_MS, 1.0)).collect(),
    };
    clocked.writer.samples(&(0..10).map(of_instance).collect::<Vec<_>>()).unwrap();
    clocked.writer.commit(clocked.now_ms).unwrap();

    let is_writing_hours = || {
        let names = std::fs::read_dir(place.config().dir.join(SEGMENTS_DIR)).unwrap();
        let mut names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.any(|name| name.starts_with("hour-") && name.contains(".part"))
    };
    let has_begun = (0..1000).any(|_| {
        clocked.writer.tick(clocked.now_ms).unwrap();
        is_writing_hours()
    });
    assert!(has_begun);

    // Only on a full disk does the size cap not wait for the rollup.
    clocked.store.retune(|config| (config.bytes_max, config.free_bytes_min) = (1, u64::MAX));
    clocked.now_ms += 3000;
    clocked.writer.tick(clocked.now_ms).unwrap();
    assert!(is_writing_hours() && clocked.store.shared.segments().is_empty());
    clocked.store.retune(|config| *config = place.config());

    clocked.pass(0);
    assert_eq!(clocked.total(T0 - DAY_MS), SampleTotal::ones(920));
}

/// If groups left only a full cache, a few queries an hour would fill it with dead blocks.
#[test]
fn groups_that_nobody_reads_leave_the_cache() {
    let place = Place::new("expired-groups");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..100);
    let mut pass_ten_minutes = {
        let mut now_ms = T0;
        move || {
            now_ms += 600_000;
            settle(&mut writer, now_ms);
        }
    };
    (0..2).for_each(|_| pass_ten_minutes());

    dump(&store);
    let misses = store.shared.block_cache.counts().misses;
    for _ in 0..3 {
        pass_ten_minutes();
        dump(&store);
    }
    assert_eq!(store.shared.block_cache.counts().misses, misses, "what is read stays");

    (0..2).for_each(|_| pass_ten_minutes());
    assert_eq!(store.shared.block_cache.bytes(), 0);
}

const HOUR_MS: i64 = 3_600_000;
