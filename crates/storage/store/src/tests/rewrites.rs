//! Merged days and deleted series answer like the files that they replace.

use super::totals::{
    ClockedStore, DAY_MS, HOUR_MS, PlannedQuery, SampleTotal, metric_matcher, scrapes,
};
use crate::read::rollup_scan::RollupSeries;
use crate::test_fixtures::{ALL, HOST, LIMITS, Place, T0, dump, files, write_row};
use crate::*;
use std::cell::Cell;
use std::fs;
use std::path::PathBuf;
use std::rc::Rc;
use strobe_journal::disk::{self, CallOutcome};
use strobe_wire::schema::Labels;

const MIDNIGHT: i64 = T0 + 2 * HOUR_MS;
const SAMPLES: u32 = 8 * 20;

/// Eight hours of one day, each with an agent's rows, aligned series, and one with times of its own.
fn eight_hours(place: &Place) -> ClockedStore {
    let mut clocked = ClockedStore::open(place, MIDNIGHT + 1000);
    for hour in 0..8 {
        let start_ms = MIDNIGHT + hour * HOUR_MS + 1000;
        (0..30).for_each(|second| {
            write_row(&mut clocked.writer, HOST, ((start_ms - T0) / 1000 + second).cast_unsigned());
        });
        clocked.write(&["m", "other"], &scrapes(start_ms, 20));
        (0..20)
            .for_each(|at| clocked.write(&[&format!("odd{at}")], &scrapes(start_ms + 7 + at, 3)));
        clocked.pass(HOUR_MS);
    }
    clocked
}

fn named(place: &Place, kind: &str) -> Vec<PathBuf> {
    let mut all = files(&place.0.join("segments"), "seg");
    all.retain(|path| path.file_name().unwrap().to_string_lossy().starts_with(kind));
    all
}

fn sorted_dump(store: &Store) -> Vec<(Labels, Vec<(i64, u64)>)> {
    let mut all = dump(store);
    all.sort_by(|a, b| a.0.0.cmp(&b.0.0));
    all
}

fn rolled_count(store: &Store, step_ms: i64) -> SampleTotal {
    let (mut total, range) =
        (SampleTotal::default(), TimeRange::new(T0 - 9 * DAY_MS, T0 + 9 * DAY_MS));
    for part in store.select(&[metric_matcher()], ALL, &LIMITS).unwrap() {
        let add = &mut |_, rows: &RollupSeries| {
            total.count += rows.count.iter().sum::<f64>();
            total.sum += rows.sum.iter().sum::<f64>();
            Ok(())
        };
        store.scan_rolled(&part, range, step_ms, &mut ScanBuffers::new(&LIMITS), add).unwrap();
    }
    total
}

#[track_caller]
fn assert_count(clocked: &ClockedStore, count: u32) {
    let levels = [
        clocked.total(T0 - 3 * DAY_MS),
        rolled_count(&clocked.store, 60_000),
        rolled_count(&clocked.store, HOUR_MS),
    ];
    assert_eq!(levels, [SampleTotal::ones(count); 3]);
}

fn deletion(pattern: &str, start_ms: i64, end_ms: i64) -> [SeriesDeletion; 1] {
    let matcher = LabelMatcher { op: MatchOp::Regex, value: pattern.into(), ..metric_matcher() };
    [SeriesDeletion {
        id: 1,
        selectors: vec![vec![matcher]],
        range: TimeRange { start_ms, end_ms },
    }]
}

#[test]
fn a_merged_day_has_the_same_samples_in_less_space() {
    let place = Place::new("merged");
    let mut clocked = eight_hours(&place);
    let before = sorted_dump(&clocked.store);
    let raw_bytes =
        || named(&place, "raw").iter().map(|it| it.metadata().unwrap().len()).sum::<u64>();
    let bytes_before = raw_bytes();

    clocked.pass(DAY_MS);
    assert_eq!(["raw", "min"].map(|kind| named(&place, kind).len()), [1, 1]);
    assert!(raw_bytes() < bytes_before / 2);
    assert_eq!(sorted_dump(&clocked.store), before);

    let now_ms = clocked.now_ms;
    drop(clocked);
    let clocked = ClockedStore::open(&place, now_ms);
    assert_eq!(sorted_dump(&clocked.store), before);
    assert_count(&clocked, SAMPLES);
    assert_eq!(check(&place.0).unwrap().damage, [""; 0]);
}

#[test]
fn late_and_repeated_samples_count_once_around_a_merge() {
    let place = Place::new("merged-late");
    let mut clocked = eight_hours(&place);
    // The second of these rollups spans days, so it is not merged, and must still replace an hour that is.
    for late in
        [&[MIDNIGHT + 5][..], &[MIDNIGHT - 2 * DAY_MS, MIDNIGHT + 6], &[MIDNIGHT + 9 * HOUR_MS + 5]]
    {
        clocked.write(&["m", "other"], late);
        clocked.pass(HOUR_MS);
    }
    clocked.pass(DAY_MS);
    assert_eq!(named(&place, "min1").len(), 1);
    assert_count(&clocked, SAMPLES + 4);

    clocked.write(&["m", "other"], &[MIDNIGHT + 5, MIDNIGHT + 7]);
    for days in [1, 10] {
        clocked.pass(days * DAY_MS);
        assert_count(&clocked, SAMPLES + 5);
    }

    // With the raw samples gone, only the times in the merged rollups tell a repeat.
    clocked.write(&["m"], &[MIDNIGHT + 2 * HOUR_MS + 1000]);
    clocked.pass(DAY_MS);
    assert_count(&clocked, SAMPLES + 5);
}

#[test]
fn a_query_keeps_its_files_until_it_ends() {
    let place = Place::new("merged-query");
    let mut clocked = eight_hours(&place);
    let query = PlannedQuery::new(&clocked.store.for_query(), T0);
    clocked.pass(DAY_MS);
    assert_eq!(named(&place, "raw").len(), 9);
    assert_eq!(query.run(), SampleTotal::ones(SAMPLES));

    drop(query);
    clocked.pass(10_000);
    assert_eq!(named(&place, "raw").len(), 1);
}

#[test]
fn a_crash_at_any_call_of_a_merge_loses_and_doubles_nothing() {
    let now_ms = MIDNIGHT + DAY_MS + HOUR_MS;
    for calls in 0.. {
        let place = Place::new("merged-crash");
        let mut clocked = eight_hours(&place);
        let left = Rc::new(Cell::new(calls));
        let counter = Rc::clone(&left);
        disk::watch(move |call| {
            let has_begun = counter.get() < calls || format!("{call:?}").contains("raw1-");
            counter.set(counter.get() - i32::from(has_begun));
            if counter.get() < 0 {
                CallOutcome::Fail(std::io::ErrorKind::Other)
            } else {
                CallOutcome::Pass
            }
        });
        drop(clocked.writer.settle(now_ms));
        drop(clocked);
        disk::watch(|_| CallOutcome::Pass);

        let mut clocked = ClockedStore::open(&place, now_ms);
        assert_count(&clocked, SAMPLES);
        clocked.pass(1000);
        assert_eq!(
            ["raw", "min"].map(|kind| named(&place, kind).len()),
            [1, 1],
            "after {calls} calls"
        );
        assert_count(&clocked, SAMPLES);
        if left.get() >= 0 {
            return assert!(calls > 20);
        }
    }
}

#[test]
fn a_damaged_segment_is_left_out_of_a_merge_and_still_reported() {
    let place = Place::new("merged-damage");
    let mut clocked = eight_hours(&place);
    let damaged = &named(&place, "raw")[2];
    let mut bytes = fs::read(damaged).unwrap();
    let at = bytes.windows(3).position(|three| three == b"HB1").unwrap();
    bytes[at + 20] ^= 1;
    fs::write(damaged, bytes).unwrap();

    clocked.pass(DAY_MS);
    clocked.pass(HOUR_MS);
    assert_eq!(named(&place, "raw-"), std::slice::from_ref(damaged));
    let query = clocked.store.for_query();
    dump(&query);
    assert_eq!(query.warning_texts().len(), 1);
}

#[test]
fn deleted_samples_are_hidden_at_once_and_then_leave_the_files() {
    for age_ms in [0, DAY_MS] {
        let place = Place::new("deleted");
        let mut clocked = eight_hours(&place);
        clocked.pass(age_ms);
        let deleted = deletion("m|odd1.|node_1", MIDNIGHT + HOUR_MS + 1, MIDNIGHT + 3 * HOUR_MS);
        clocked.write(&["m"], &[MIDNIGHT + HOUR_MS + 2]);

        let mut expected = sorted_dump(&clocked.store);
        let matcher = CompiledMatcher::new(&deleted[0].selectors[0][0]).unwrap();
        for (_, samples) in
            expected.iter_mut().filter(|it| matcher.matches(it.0.value("__name__").unwrap()))
        {
            samples.retain(|sample| !deleted[0].range.contains(sample.0));
        }
        clocked.store.set_deletions(&deleted).unwrap();
        let now_ms = clocked.now_ms;
        drop(clocked);

        let mut clocked = ClockedStore::open(&place, now_ms);
        assert_eq!(sorted_dump(&clocked.store), expected);
        assert_count(&clocked, SAMPLES - 40);
        assert!(clocked.store.purged_deletions().is_empty());

        // The WAL still has the last sample.
        clocked.pass_keeping_wal(1000);
        assert_eq!(clocked.store.purged_deletions(), [1]);
        clocked.store.set_deletions(&[]).unwrap();
        drop(clocked);
        let mut clocked = ClockedStore::open(&place, now_ms + 10_000);
        assert_eq!(sorted_dump(&clocked.store), expected);
        assert_count(&clocked, SAMPLES - 40);
        assert_eq!(check(&place.0).unwrap().damage, [""; 0]);

        clocked.write(&["m"], &scrapes(MIDNIGHT + HOUR_MS + 1000, 20));
        clocked.pass(DAY_MS);
        assert_count(&clocked, SAMPLES - 20);
    }
}

#[test]
fn a_deletion_takes_no_more_than_its_range_from_a_rollup_row() {
    for age_ms in [0, DAY_MS] {
        let place = Place::new("deleted-edges");
        let mut clocked = eight_hours(&place);
        clocked.pass(age_ms);

        // Both ends lie within a minute that has other samples.
        let [first, last] = [1, 2].map(|hour| scrapes(MIDNIGHT + hour * HOUR_MS + 1000, 20));
        let deleted = deletion("m|node_0", first[5], last[1]);
        clocked.store.set_deletions(&deleted).unwrap();
        clocked.pass(1000);
        assert_count(&clocked, SAMPLES - 17);

        // Neither a merge nor the end of the deletion changes that, and its times can be written again.
        clocked.pass(DAY_MS);
        assert_count(&clocked, SAMPLES - 17);
        clocked.store.set_deletions(&[]).unwrap();
        assert_count(&clocked, SAMPLES - 17);
        clocked.write(&["m"], &first);
        clocked.pass(DAY_MS);
        assert_count(&clocked, SAMPLES - 2);

        let agents = [LabelMatcher { value: "node_0".into(), ..metric_matcher() }];
        let part = &clocked.store.select(&agents, ALL, &LIMITS).unwrap()[0];
        let (mut raw, mut rolled, buffers) = (0.0, 0.0, &mut ScanBuffers::new(&LIMITS));
        let day = TimeRange::new(MIDNIGHT, MIDNIGHT + DAY_MS);
        let add_raw = &mut |_, _: &[i64], values: &[f64]| {
            raw += values.iter().filter(|value| !value.is_nan()).sum::<f64>();
            Ok(())
        };
        clocked.store.scan_numbered(part, day, buffers, add_raw).unwrap();
        let add_rolled = &mut |_, rows: &RollupSeries| {
            rolled += rows.sum.iter().sum::<f64>();
            Ok(())
        };
        clocked.store.scan_rolled(part, day, HOUR_MS, buffers, add_rolled).unwrap();
        assert!(raw > 0.0 && (raw - rolled).abs() < 1e-6, "{raw} and {rolled}");
    }
}

#[test]
fn a_deletion_reaches_segments_that_are_adopted_later() {
    let (from, to) = (Place::new("deleted-from"), Place::new("deleted-to"));
    let mut leaving = eight_hours(&from);
    leaving.pass(DAY_MS);
    let mut successor = ClockedStore::open(&to, leaving.now_ms);
    successor.store.set_deletions(&deletion(".+", 0, MIDNIGHT + DAY_MS)).unwrap();
    successor.pass(1000);

    leaving.hand_over_to(&mut successor);
    assert!(successor.store.purged_deletions().is_empty());
    successor.pass(10_000);
    assert_eq!(successor.store.purged_deletions(), [1]);
    assert_eq!(
        check(&to.0)
            .unwrap()
            .files
            .iter()
            .filter(|it| it.step_ms == 0)
            .map(|it| it.samples)
            .sum::<u64>(),
        0
    );
    successor.store.set_deletions(&[]).unwrap();
    assert_count(&successor, 0);
}

#[test]
fn late_samples_wait_while_their_hour_cannot_be_read_from_the_archive() {
    use strobe_journal::cold::{StoredFile, Stub, UNREADABLE};
    let place = Place::new("evicted-late");
    let mut clocked = eight_hours(&place);
    let path = &named(&place, "raw")[0];
    let whole = fs::read(path).unwrap();
    let resident = segment_outline(path).unwrap().resident;
    let stub =
        Stub { bytes: whole.len() as u64, folder: 1, digest: 1, resident, page_sums: vec![0] };
    fs::write(path, stub.encode(&StoredFile::open(path).unwrap()).unwrap()).unwrap();
    clocked.store.reopen_segment(path);

    let query = clocked.store.for_query();
    dump(&query);
    assert!(query.warning_texts().concat().contains(UNREADABLE));
    assert_eq!(clocked.store.counts().blocks_corrupt, 0);
    drop(query);
    clocked.write(&["m", "other"], &[MIDNIGHT + 5]);
    clocked.pass(HOUR_MS);
    assert_eq!(clocked.store.unrolled_segments().len(), 1);

    fs::write(path, whole).unwrap();
    clocked.store.reopen_segment(path);
    clocked.pass(DAY_MS);
    assert_count(&clocked, SAMPLES + 1);
}
