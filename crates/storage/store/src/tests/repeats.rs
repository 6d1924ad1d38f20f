//! A sample counts once in the rollups, however often it reaches them.

use super::totals::{ClockedStore, DAY_MS, HOUR_MS, SampleTotal, scrapes};
use super::{HOST, Place, T0, row, schema};
use crate::{RemoteSeries, find_repeated_rollups};
use std::fs;
use std::path::Path;
use strobe_wire::schema::Labels;

/// A segment of old samples expires at once. The record that their WAL file is sealed must outlive it,
/// or each restart counts them again.
#[test]
fn restarts_do_not_replay_rows_whose_segment_has_expired() {
    for first_ms in [IN_MINUTES_MS, IN_HOURS_MS] {
        let place = Place::new("repeat-restart");
        ClockedStore::open(&place, T0).write(&["m"], &scrapes(first_ms, 200));

        for restart in 0..4 {
            let mut open = ClockedStore::open(&place, T0 + restart * 60_000);
            let replayed = open.store.shared.sources().iter().any(|it| it.read().has_unsealed());
            assert_eq!(replayed, restart == 0);
            open.pass_keeping_wal(0);
            assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(200), "{restart}");
        }
    }
}

#[test]
fn restarts_do_not_repeat_an_agents_old_rows() {
    let place = Place::new("repeat-agent");
    let mut schema = schema(2);
    schema.columns[1].name = "m".to_owned();
    let mut open = ClockedStore::open(&place, T0);
    open.writer.schema(&schema).unwrap();
    for (seq, time_ms) in (1..).zip(scrapes(IN_MINUTES_MS, 200)) {
        open.writer.frame(&row(&schema, HOST, seq, time_ms, &[0, 1.0_f64.to_bits()])).unwrap();
    }
    open.writer.commit(T0).unwrap();
    drop(open);

    for restart in 0..3 {
        let mut open = ClockedStore::open(&place, T0 + restart * 60_000);
        open.pass_keeping_wal(0);
        assert_eq!(open.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(200), "{restart}");
    }
}

/// The second value may be sealed into a segment that begins earlier or later than that of the first.
#[test]
fn the_first_of_two_values_stays_through_seals_and_rollups() {
    for other_ms in [T0 - 50_000, T0 - 10_000] {
        let place = Place::new("repeat-two-values");
        let mut open = ClockedStore::open(&place, T0);
        let time_ms = T0 - 30_000;
        open.write(&["m"], &[time_ms]);
        open.writer.complete(T0).unwrap();

        let labels = Labels::of(&[("__name__", "m"), ("instance", "i"), ("job", "j")]);
        open.writer.samples(&[RemoteSeries { labels, samples: vec![(time_ms, 2.0)] }]).unwrap();
        open.writer.commit(T0).unwrap();
        assert_eq!(open.total(T0 - HOUR_MS), SampleTotal::ones(1));
        open.write(&["other"], &[other_ms]);
        open.writer.complete(T0).unwrap();

        for days in [0, 1, 3, 10, 10, 100] {
            open.write(&["other"], &[open.now_ms]);
            open.pass(days * DAY_MS);
            assert_eq!(open.total(T0 - HOUR_MS), SampleTotal::ones(1), "{other_ms} {days}");
        }
    }
}

/// A record of sealed WAL files that outlived them would hide the rows of new files with the same numbers.
#[test]
fn a_new_wal_is_replayed_whole() {
    let place = Place::new("repeat-new-wal");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m"], &scrapes(IN_MINUTES_MS, 200));
    open.pass_keeping_wal(0);
    open.write(&["other"], &[T0]);
    open.pass(0);
    open.pass(0);
    drop(open);

    fs::remove_dir_all(place.0.join("wal")).unwrap();
    fs::remove_file(place.0.join("wal-files")).unwrap();
    ClockedStore::open(&place, T0).write(&["m"], &[IN_MINUTES_MS + 1]);

    let mut open = ClockedStore::open(&place, T0);
    open.pass(2 * HOUR_MS);
    assert_eq!(open.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(201));
}

/// A backup needs the file that says from when raw samples are complete, which has no extension. Without it, the
/// restored store takes one value a minute for all samples.
#[test]
fn a_backup_has_the_same_totals_whenever_it_is_restored() {
    for first_ms in [T0 - HOUR_MS, IN_MINUTES_MS, IN_HOURS_MS] {
        let (place, backup) = (Place::new("repeat-original"), Place::new("repeat-backup"));
        let mut open = ClockedStore::open(&place, T0);
        open.write(&["m"], &scrapes(first_ms, 200));
        open.pass_keeping_wal(0);
        open.writer.link_to(&backup.0, open.now_ms).unwrap();

        for restart in 0..3 {
            let mut open = ClockedStore::open(&backup, T0 + 10 * DAY_MS + restart * 60_000);
            assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(200), "{restart}");
            open.pass_keeping_wal(0);
            assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(200), "{restart}");
        }
    }
}

/// The backup of an idle store has no WAL file. If the restored store numbered its files from 1 again, its segments
/// would claim to cover them, and the next start would skip acknowledged samples.
#[test]
fn samples_written_after_a_restore_survive_a_restart() {
    let (place, backup) = (Place::new("renumber-original"), Place::new("renumber-backup"));
    let mut open = ClockedStore::open(&place, T0);
    for hour in 0..3 {
        open.write(&["m"], &[T0 + hour * HOUR_MS]);
        open.pass(HOUR_MS);
    }
    open.writer.link_to(&backup.0, open.now_ms).unwrap();
    assert_eq!(super::files(&backup.0.join("wal"), "log").len(), 0);

    for late in 1..=2 {
        ClockedStore::open(&backup, open.now_ms).write(&["m"], &[T0 + late]);
    }

    assert_eq!(ClockedStore::open(&backup, open.now_ms).total(T0), SampleTotal::ones(5));
}

/// An earlier version has restored such a backup and written to it.
#[test]
fn a_wal_that_was_numbered_anew_is_replayed() {
    let (place, other) = (Place::new("renumbered-store"), Place::new("renumbered-wal"));
    let mut open = ClockedStore::open(&place, T0);
    for _ in 0..2 {
        open.write(&["m"], &[T0]);
        open.writer.link_to(&Place::new("renumbered-backup").0, T0).unwrap();
    }
    open.pass(HOUR_MS);
    drop(open);

    ClockedStore::open(&other, T0).write(&["m"], &[T0 + 1]);
    fs::remove_dir_all(place.0.join("wal")).unwrap();
    fs::remove_file(place.0.join("wal-files")).unwrap();
    fs::rename(other.0.join("wal"), place.0.join("wal")).unwrap();

    assert_eq!(ClockedStore::open(&place, T0 + HOUR_MS).total(T0), SampleTotal::ones(2));
}

/// Backups of released versions lack that file.
#[test]
fn a_lost_horizon_follows_from_the_rollups() {
    for first_ms in [IN_MINUTES_MS, IN_HOURS_MS] {
        let place = Place::new("repeat-horizon");
        let mut open = ClockedStore::open(&place, T0);
        open.write(&["m"], &scrapes(first_ms, 200));
        open.pass(0);
        open.write(&["m"], &scrapes(T0 + 1_000, 10));
        open.pass(2 * HOUR_MS);
        let (now_ms, horizon) = (open.now_ms, open.store.whole_from());
        drop(open);

        fs::remove_file(place.0.join("segments/horizon")).unwrap();
        let open = ClockedStore::open(&place, now_ms);

        // Hours do not tell at which minute the raw samples ended.
        let inferred = open.store.whole_from();
        assert!((horizon.raw_ms..horizon.raw_ms + HOUR_MS).contains(&inferred.raw_ms));
        assert_eq!(inferred.minutes_ms, horizon.minutes_ms);
        assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(210));
    }
}

/// An import may be run again after the raw samples of the first run are gone.
#[test]
fn samples_that_are_written_again_count_once() {
    // Other neighbours put a series into another section, which has a rollup of its own.
    let batches: [&[&str]; 3] = [&["m"], &["a", "m"], &["m"]];

    for first_ms in [T0 - HOUR_MS, IN_MINUTES_MS, IN_HOURS_MS] {
        let place = Place::new("repeat-write");
        let mut open = ClockedStore::open(&place, T0);
        let mut times = Vec::new();
        for (offset_ms, metrics) in (0..).zip(batches) {
            // Each batch repeats the earlier ones, and has as many new samples in the same minutes.
            times.extend(scrapes(first_ms + offset_ms, 100));
            open.write(metrics, &times);
            open.pass(DAY_MS + HOUR_MS);
        }

        open.pass(8 * DAY_MS);
        assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(300), "{first_ms}");
    }
}

/// A late sample has its hour's minutes written again with the earlier samples in them, which the hours have already.
#[test]
fn a_late_sample_adds_only_itself_to_the_hours() {
    let place = Place::new("repeat-hours");
    let mut open = ClockedStore::open(&place, T0);

    // The recent sample keeps the old minutes' file from expiring, and the second file moves the horizon.
    open.write(&["m"], &[scrapes(IN_HOURS_MS, 100), vec![IN_MINUTES_MS]].concat());
    open.pass(DAY_MS);
    open.write(&["m"], &[IN_HOURS_MS + 2 * DAY_MS]);
    open.pass(DAY_MS);
    for late in 1..=2 {
        open.write(&["m"], &[IN_HOURS_MS + late]);
        open.pass(DAY_MS);
    }

    assert_eq!(open.total(IN_HOURS_MS - DAY_MS), SampleTotal::ones(104));
}

#[test]
fn samples_that_were_handed_over_count_once_when_they_are_written_again() {
    let (there, here) = (Place::new("repeat-leaving"), Place::new("repeat-staying"));
    let (mut leaving, mut staying) =
        (ClockedStore::open(&there, T0), ClockedStore::open(&here, T0));
    leaving.write(&["m"], &scrapes(IN_MINUTES_MS, 100));
    leaving.pass(0);
    leaving.hand_over_to(&mut staying);

    staying.write(&["m"], &scrapes(IN_MINUTES_MS, 200));
    staying.pass(2 * HOUR_MS);

    assert_eq!(staying.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(200));
}

/// Without a rollup, they would expire at the successor and leave nothing.
#[test]
fn late_samples_are_rolled_up_before_a_handover() {
    let (there, here) = (Place::new("late-leaving"), Place::new("late-staying"));
    let (mut leaving, mut staying) =
        (ClockedStore::open(&there, T0), ClockedStore::open(&here, T0));
    leaving.write(&["m"], &scrapes(IN_MINUTES_MS, 100));
    leaving.pass(0);
    leaving.write(&["m"], &scrapes(IN_HOURS_MS, 100));

    leaving.hand_over_to(&mut staying);
    staying.pass(2 * DAY_MS);

    assert_eq!(staying.total(IN_HOURS_MS - DAY_MS), SampleTotal::ones(200));
}

#[test]
fn a_job_without_output_leaves_no_file() {
    let place = Place::new("repeat-empty");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m"], &scrapes(IN_MINUTES_MS, 1));
    open.pass(0);
    open.pass(DAY_MS);

    assert_eq!(super::files(&place.0.join("segments"), "part").len(), 0);
}

/// The fixtures are stores of a released version: 200 samples, and three starts that each counted them.
#[test]
fn repeats_are_repaired_while_the_wal_has_their_samples() {
    for (fixture, first_ms) in [("tripled-minutes", IN_MINUTES_MS), ("tripled-hours", IN_HOURS_MS)]
    {
        let place = copy_fixture(fixture, &["segments", "wal"]);

        for restart in 3..5 {
            let mut open = ClockedStore::open(&place, T0 + restart * 60_000);
            open.pass_keeping_wal(0);
            assert_eq!(open.total(first_ms - DAY_MS), SampleTotal::ones(200), "{fixture}");
        }
        assert_eq!(find_repeated_rollups(&place.0).unwrap(), [""; 0]);
    }
}

#[test]
fn repeats_without_proof_are_reported_until_the_samples_are_written_again() {
    let place = copy_fixture("tripled-minutes", &["segments"]);
    let mut open = ClockedStore::open(&place, T0 + HOUR_MS);
    open.pass(0);
    assert_eq!(open.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(600));

    let found = find_repeated_rollups(&place.0).unwrap();
    assert_eq!(found.len(), 1);
    assert!(found[0].contains(r#"m{instance="i",job="j"}"#), "{found:?}");
    assert!(found[0].contains("from 200 to 600"), "{found:?}");

    open.write(&["m"], &scrapes(IN_MINUTES_MS, 200));
    open.pass(2 * HOUR_MS);
    assert_eq!(open.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(200));
    assert_eq!(find_repeated_rollups(&place.0).unwrap(), [""; 0]);
}

#[test]
fn other_samples_are_added_to_a_released_versions_rollup() {
    let place = copy_fixture("tripled-minutes", &["segments"]);
    let mut open = ClockedStore::open(&place, T0 + HOUR_MS);

    open.write(&["m"], &scrapes(IN_MINUTES_MS + 1, 199));
    open.pass(2 * HOUR_MS);

    assert_eq!(open.total(IN_MINUTES_MS - DAY_MS), SampleTotal::ones(799));
}

fn copy_fixture(name: &str, folders: &[&str]) -> Place {
    let place = Place::new(&format!("repeat-{name}-{:?}", std::thread::current().id()));
    for folder in folders {
        let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(name).join(folder);
        fs::create_dir_all(place.0.join(folder)).unwrap();
        for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
            fs::copy(entry.path(), place.0.join(folder).join(entry.file_name())).unwrap();
        }
    }
    place
}

/// Times of which only minutes are kept, and only hours.
const IN_MINUTES_MS: i64 = T0 - 20 * DAY_MS + 1_000;
const IN_HOURS_MS: i64 = T0 - 100 * DAY_MS + 1_000;
