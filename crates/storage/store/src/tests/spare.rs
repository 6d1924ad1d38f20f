//! Raw samples stay beyond their retention while there is room, and minutes are kept only where they save space.

use super::totals::{ClockedStore, DAY_MS, HOUR_MS};
use crate::test_fixtures::{ALL, LIMITS, Place, T0};
use crate::*;
use strobe_journal::disk::{self, CallOutcome, DiskCall};
use strobe_wire::schema::Labels;

const MIDNIGHT: i64 = T0 + 2 * HOUR_MS;
/// At this interval raw samples are smaller than their minutes, and at the next one larger.
const SLOW_MS: usize = 60_000;
const FAST_MS: usize = 1_000;

fn open(place: &Place, now_ms: i64) -> ClockedStore {
    let clocked = ClockedStore::open(place, now_ms);
    clocked.store.set_standalone(true);
    clocked.store.retune(|config| {
        (config.raw_retention_ms, config.minute_retention_ms) = (2 * DAY_MS, 10 * DAY_MS);
        config.is_raw_retention_minimum = true;
    });
    clocked
}

/// Returns a repeatable number below 500.
fn noise(time_ms: i64) -> i64 {
    (time_ms.wrapping_mul(time_ms | 1).wrapping_mul(0x2545_f491_4f6c_dd1d) >> 40).rem_euclid(500)
}

/// Writes noisy samples.
fn write(clocked: &mut ClockedStore, times: impl Iterator<Item = i64>) {
    let samples = times.map(|time_ms| (time_ms, noise(time_ms) as f64)).collect();
    let labels = Labels::of(&[("__name__", "m"), ("instance", "i"), ("job", "j")]);
    clocked.writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
    clocked.writer.commit(clocked.now_ms).unwrap();
}

/// Lets days pass, with samples in the first 2 of every 6 hours.
fn run(clocked: &mut ClockedStore, days: i64, interval_ms: usize) {
    for _ in 0..4 * days {
        let start_ms = clocked.now_ms / HOUR_MS * HOUR_MS;
        write(clocked, (start_ms + 1..start_ms + 2 * HOUR_MS).step_by(interval_ms));
        clocked.pass(start_ms + 6 * HOUR_MS + 60_000 - clocked.now_ms);
    }
}

fn idle(clocked: &mut ClockedStore) {
    (0..3).for_each(|_| clocked.pass(0));
}

/// Returns the whole days from the first sample to where raw samples and minutes begin.
fn horizon_days(store: &Store) -> [i64; 2] {
    let WholeFrom { raw_ms, minutes_ms } = store.whole_from();
    [raw_ms, minutes_ms].map(|from_ms| (from_ms.max(MIDNIGHT) - MIDNIGHT + DAY_MS / 2) / DAY_MS)
}

/// Returns the time, count and sum of each row.
fn rows(store: &Store, step_ms: i64) -> Vec<(i64, f64, f64)> {
    let (store, mut found) = (store.for_query(), Vec::new());
    let range = TimeRange::new(MIDNIGHT, MIDNIGHT + 100 * DAY_MS);
    for part in store.select(&[], ALL, &LIMITS).unwrap() {
        let visit = &mut |_, rows: &[RollupRow]| {
            found.extend(rows.iter().map(|row| (row.end_ms, row.count, row.sum)));
            Ok(())
        };
        store.scan_rows(&part, range, step_ms, &mut ScanBuffers::new(&LIMITS), visit).unwrap();
    }
    found
}

/// Returns a store that has been given the same samples and keeps all minutes.
fn reference(place: &Place, fill: impl Fn(&mut ClockedStore)) -> Store {
    let mut clocked = ClockedStore::open(place, MIDNIGHT);
    fill(&mut clocked);
    clocked.store
}

#[track_caller]
fn assert_same_rollups(store: &Store, reference: &Store) {
    for step_ms in [60_000, HOUR_MS] {
        let wanted = rows(reference, step_ms);
        assert!(!wanted.is_empty(), "the reference has no rows of {step_ms} ms");
        assert!(rows(store, step_ms) == wanted, "rows of {step_ms} ms differ");
    }
}

#[test]
fn raw_samples_stay_as_long_as_minutes_unless_their_retention_is_set() {
    let place = Place::new("spare-age");
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 13, FAST_MS);
    assert_eq!(horizon_days(&clocked.store), [3, 3]);

    let preview = clocked
        .store
        .would_remove(clocked.now_ms, |config| config.is_raw_retention_minimum = false);
    let bytes_before = clocked.store.counts().segment_bytes;
    clocked.store.retune(|config| config.is_raw_retention_minimum = false);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [11, 3]);
    assert_eq!(bytes_before - clocked.store.counts().segment_bytes, preview.bytes);
}

#[test]
fn spare_files_go_at_half_of_the_size_cap_and_before_any_rollup() {
    let place = Place::new("spare-size");
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 8, FAST_MS);
    let (hours, bytes) = (rows(&clocked.store, HOUR_MS), clocked.store.counts().segment_bytes);

    clocked.store.retune(|config| config.bytes_max = bytes * 3 / 2);
    idle(&mut clocked);
    assert!(
        matches!(horizon_days(&clocked.store), [2..=4, 0]),
        "{:?}",
        horizon_days(&clocked.store)
    );

    // The store is over this cap, and under it without its spare files.
    clocked.store.retune(|config| config.bytes_max = bytes * 6 / 10);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [6, 0]);
    assert_eq!(rows(&clocked.store, HOUR_MS), hours);
    assert_eq!(clocked.store.counts().segments_capped, 0);
}

#[test]
fn spare_files_go_when_this_disk_or_that_of_the_copy_is_short() {
    let place = Place::new("spare-disk");
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 6, FAST_MS);

    clocked.store.note_copy_shortfall(1);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [1, 0], "only as much goes as was asked for");

    disk::watch(|call| match call {
        DiskCall::Free(_) => CallOutcome::Short(1),
        _ => CallOutcome::Pass,
    });
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [4, 0]);
}

#[test]
fn minutes_that_save_no_space_are_dropped_and_made_again_before_raw_samples_go() {
    let (place, other) = (Place::new("spare-slow"), Place::new("spare-slow-reference"));
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 6, SLOW_MS);
    assert!(
        matches!(horizon_days(&clocked.store), [0, 5..=6]),
        "{:?}",
        horizon_days(&clocked.store)
    );

    // The hours must not count the new minutes again: at once, after their next job, or after a restart.
    clocked.store.retune(|config| config.is_raw_retention_minimum = false);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [4, 0]);
    assert_same_rollups(&clocked.store, &reference(&other, |it| run(it, 6, SLOW_MS)));

    let now_ms = clocked.now_ms;
    drop(clocked);
    let mut clocked = open(&place, now_ms);
    run(&mut clocked, 2, SLOW_MS);
    assert_same_rollups(
        &clocked.store,
        &reference(&Place::new("spare-slow-later"), |it| run(it, 8, SLOW_MS)),
    );
}

/// The start of the minutes is not that of the raw samples. Taking it for that would read older backfill from hours.
#[test]
fn a_restart_after_minutes_were_made_again_finds_no_raw_sample_missing() {
    let place = Place::new("spare-restart");
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 4, SLOW_MS);
    clocked.store.set_standalone(false);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [0, 0]);

    let now_ms = clocked.now_ms;
    drop(clocked);
    assert!(!open(&place, now_ms).store.raw_history().unwrap().has_expired);
}

/// Removing the first spare file may make room for the minutes of the others.
#[test]
fn a_tight_disk_loses_no_more_minutes_than_it_must() {
    let place = Place::new("spare-tight");
    let mut clocked = open(&place, MIDNIGHT);
    run(&mut clocked, 7, SLOW_MS);

    let store = clocked.store.clone();
    let free_min = store.active_config().free_bytes_min;
    disk::watch(move |call| match call {
        DiskCall::Free(_) if store.raw_history().is_some_and(|raw| !raw.has_expired) => {
            CallOutcome::Short(2 * free_min)
        }
        _ => CallOutcome::Pass,
    });
    clocked.store.retune(|config| config.is_raw_retention_minimum = false);
    idle(&mut clocked);
    disk::watch(|_| CallOutcome::Pass);
    assert_eq!(horizon_days(&clocked.store), [5, 1]);
}

#[test]
fn minutes_are_made_again_when_faster_series_need_the_room() {
    let fill = |clocked: &mut ClockedStore| {
        run(clocked, 4, SLOW_MS);
        run(clocked, 5, FAST_MS);
    };
    let (place, other) = (Place::new("spare-mixed"), Place::new("spare-mixed-reference"));
    let mut clocked = open(&place, MIDNIGHT);
    fill(&mut clocked);
    assert!(
        matches!(horizon_days(&clocked.store), [0, 3..=4]),
        "{:?}",
        horizon_days(&clocked.store)
    );

    let bytes = clocked.store.counts().segment_bytes;
    clocked.store.retune(|config| config.bytes_max = bytes * 7 / 4);
    idle(&mut clocked);
    assert!(
        matches!(horizon_days(&clocked.store), [5..=7, 0]),
        "{:?}",
        horizon_days(&clocked.store)
    );
    assert_same_rollups(&clocked.store, &reference(&other, fill));
}

#[test]
fn late_and_repeated_samples_count_once_while_minutes_are_dropped_and_after() {
    let late = |clocked: &mut ClockedStore, offset_ms: i64| {
        let start_ms = MIDNIGHT + DAY_MS + offset_ms;
        write(
            clocked,
            (start_ms..start_ms + HOUR_MS).step_by(5 * FAST_MS).map(|ms| ms + noise(ms)),
        );
    };
    let fill = |clocked: &mut ClockedStore| {
        run(clocked, 1, SLOW_MS);
        // So many irregular times are not listed in the hours.
        late(clocked, 2_000);
        late(clocked, 2_000 + HOUR_MS);
        late(clocked, 2_000 + 2 * HOUR_MS);
        run(clocked, 4, SLOW_MS);

        // These are repeats, then samples that reach the minutes, then ones that reach only a raw file.
        late(clocked, 2_000);
        late(clocked, 3_000);
        clocked.pass(2 * HOUR_MS);
        late(clocked, 4_000);
        clocked.pass(15 * 60_000);
    };
    let (place, other) = (Place::new("spare-late"), Place::new("spare-late-reference"));
    let mut clocked = open(&place, MIDNIGHT);
    fill(&mut clocked);
    let reference = reference(&other, fill);
    assert!(horizon_days(&clocked.store)[1] >= 4);
    assert!(rows(&clocked.store, HOUR_MS) == rows(&reference, HOUR_MS));

    clocked.store.set_standalone(false);
    idle(&mut clocked);
    assert_eq!(horizon_days(&clocked.store), [0, 0]);
    assert_same_rollups(&clocked.store, &reference);
    clocked.pass(2 * DAY_MS);
    assert_same_rollups(&clocked.store, &reference);
}

#[test]
fn minutes_are_made_again_on_both_sides_of_a_handover() {
    let places = ["spare-from", "spare-to", "spare-handover-reference"].map(Place::new);
    let mut from = open(&places[0], MIDNIGHT);
    run(&mut from, 3, SLOW_MS);
    let mut to = open(&places[1], from.now_ms);
    run(&mut to, 3, SLOW_MS);

    from.hand_over_to(&mut to);
    idle(&mut to);
    assert_eq!(horizon_days(&to.store), [0, 0]);
    assert_same_rollups(&to.store, &reference(&places[2], |it| run(it, 6, SLOW_MS)));
}

/// A window that starts before the minutes reads hours to its end, so it needs all of them.
#[test]
fn hours_stay_as_long_as_any_finer_level() {
    let place = Place::new("spare-hours");
    let mut clocked = open(&place, MIDNIGHT);
    clocked.store.retune(|config| config.hour_retention_ms = HOUR_MS);
    run(&mut clocked, 5, SLOW_MS);
    assert_eq!(rows(&clocked.store, HOUR_MS).len(), 5 * 8);
}
