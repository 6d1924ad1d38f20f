//! Maintenance with a worker stores the same as without one.

use crate::segment::check::check;
use crate::tests::{Place, T0, dump, expected, files, write};
use crate::{OpenedStore, StoreConfig};
use std::fs;
use strobe_wire::ids::HostId;

#[test]
fn commits_go_on_while_the_worker_has_not_taken_its_step() {
    let place = Place::new("worker-waits");
    let (store, mut writer, _) = place.open();
    let worker = writer.maintenance_worker();
    write(&mut writer, HostId(1), 0..600);

    for second in 700..710 {
        writer.tick(T0 + 700_000).unwrap();
        write(&mut writer, HostId(2), second..second + 1);
    }
    assert_eq!(store.counts().blocks_sealed, 0, "the writer has sealed by itself");
    assert_eq!(dump(&store)[2].1, expected(700..710));

    while !writer.is_maintenance_idle() {
        assert!(worker.work());
        writer.tick(T0 + 700_000).unwrap();
    }
    assert_eq!(store.counts().blocks_sealed, 1);
    assert_eq!(dump(&store)[0].1, expected(0..600));

    drop(writer);
    assert!(!worker.work(), "the worker outlives its writer");
}

#[test]
fn a_seal_that_fails_on_the_worker_is_tried_again() {
    let place = Place::new("worker-fails");
    let (store, mut writer, _) = place.open();
    let worker = writer.maintenance_worker();
    write(&mut writer, HostId(1), 0..600);
    let segments = place.0.join("segments");

    // The first step is retention. The second loses its file before it can rename it.
    writer.tick(T0 + 700_000).unwrap();
    assert!(worker.work());
    writer.tick(T0 + 700_000).unwrap();
    fs::remove_file(&files(&segments, "part")[0]).unwrap();
    assert!(worker.work());
    assert!(writer.tick(T0 + 700_000).is_err());

    std::thread::scope(|scope| {
        scope.spawn(move || while worker.work() {});
        writer.settle(T0 + 720_000).unwrap();
        drop(writer);
    });
    assert_eq!(check(&place.0).unwrap().files.iter().filter(|file| file.step_ms == 0).count(), 1);
    assert_eq!(dump(&store)[0].1, expected(0..600));
}

#[test]
fn rows_that_come_beside_a_sealing_thread_are_stored_once() {
    const HOSTS: u64 = 40;
    const ROWS: u64 = 300;
    let place = Place::new("worker-races");
    let config = StoreConfig { head_bytes_max: 50, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();
    let worker = writer.maintenance_worker();

    std::thread::scope(|scope| {
        scope.spawn(move || while worker.work() {});
        for second in 0..ROWS {
            (1..=HOSTS)
                .for_each(|host| write(&mut writer, HostId(host.into()), second..second + 1));
            writer.windows_kept(writer.wal_closed());
            writer.tick(T0 + second.cast_signed() * 100).unwrap();
        }
        writer.complete(T0 + 600_000).unwrap();
        drop(writer);
    });
    let mut counters = dump(&store).into_iter().step_by(2);
    assert!(counters.all(|(_, samples)| samples == expected(0..ROWS)));

    // A replay must find every row sealed, and none a second time.
    let (_, mut writer, _) = place.open();
    writer.settle(T0 + 3_600_000).unwrap();
    drop(writer);
    let files = check(&place.0).unwrap().files;
    let raw = files.iter().filter(|file| file.step_ms == 0);
    assert_eq!(raw.map(|file| file.samples).sum::<u64>(), ROWS * HOSTS * 2);
}

/// A fixed number of sections a step would let rollups fall behind hosts whose containers come and go.
#[test]
fn a_step_rolls_up_many_short_lived_sections() {
    let place = Place::new("worker-small-sections");
    let (_store, mut writer, _) = place.open();
    (1..=400).for_each(|host| write(&mut writer, HostId(host), 1..4));
    let worker = writer.maintenance_worker();

    let now_ms = T0 + 2 * 3_600_000;
    let mut rollup_steps = 0;
    writer.tick(now_ms).unwrap();
    while writer.maintenance.next_minutes_ms.is_none() {
        assert!(!writer.is_maintenance_idle());
        rollup_steps += usize::from(writer.maintenance.finished_cut_ms > T0);
        assert!(worker.work());
        writer.tick(now_ms).unwrap();
    }
    assert!((2..=4).contains(&rollup_steps), "{rollup_steps} steps");
}
