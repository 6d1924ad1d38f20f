//! The WAL files of a store: how large, how many, how long.

use crate::tests::{HOST, Place, T0, dump, expected, files, schema, settle, write};
use crate::*;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use strobe_journal::disk::{CallOutcome, DiskCall, watch};

/// A file is closed when it is full, so that none holds a day of a large fleet.
#[test]
fn wal_files_are_bounded_and_go_when_their_rows_are_sealed() {
    let place = Place::new("rotate");
    let config = StoreConfig { wal_file_bytes: 4 << 10, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config.clone(), T0).unwrap();
    for second in 0..700 {
        write(&mut writer, HOST, second..second + 1);
    }
    let wal = place.0.join("wal");
    let sizes = |wal: &Path| -> Vec<u64> {
        files(wal, "log").iter().map(|path| fs::metadata(path).unwrap().len()).collect()
    };
    let before = sizes(&wal);
    assert!(5 < before.len(), "{before:?}");
    assert!(before.iter().all(|bytes| *bytes < 5 << 10), "{before:?}");
    assert_eq!(store.counts().wal_bytes, before.iter().sum::<u64>());
    // Every file stands alone: each has the schema and the labels that its rows need.
    drop((store, writer));
    for path in &files(&wal, "log")[..2] {
        fs::remove_file(path).unwrap();
    }
    let OpenedStore { store, mut writer, recovery } = OpenedStore::open(config, T0).unwrap();
    assert_eq!(recovery.damage, ["WAL file 1 is missing", "WAL file 2 is missing"]);
    let left = dump(&store)[0].1.len();
    assert!(400 < left && left < 700, "{left}");
    // Sealed up to the window's end: what lies behind it holds its file only.
    settle(&mut writer, T0 + 640_000);
    let after = sizes(&wal);
    assert!(after.len() <= 4, "{after:?}");
    assert_eq!(dump(&store)[0].1.len(), left);
    assert_eq!(store.counts().wal_bytes, after.iter().sum::<u64>());
    drop((store, writer));
    let (store, mut writer, _) = place.open();
    assert_eq!(dump(&store)[0].1.len(), left, "rows behind the cut are in the log only");
    // However often it is looked at, a file with a row that is not sealed stays.
    settle(&mut writer, T0 + 1_239_000);
    settle(&mut writer, T0 + 1_239_900);
    writer.schema(&schema(2)).unwrap();
    drop((store, writer));
    let (store, _, _) = place.open();
    assert_eq!(dump(&store)[0].1.len(), left);
}

#[test]
fn the_size_cap_counts_the_wal_and_seals_it_away() {
    let place = Place::new("cap-wal");
    let config = StoreConfig { bytes_max: 64 << 10, wal_file_bytes: 8 << 10, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();
    for second in 0..2_000 {
        write(&mut writer, HOST, second..second + 1);
        settle(&mut writer, T0 + i64::try_from(second).unwrap() * 1000);
        let counts = store.counts();
        let bytes = counts.wal_bytes + counts.segment_bytes;
        assert!(bytes <= 64 << 10, "{bytes} at {second}: {counts:?}");
    }
    assert_eq!(dump(&store)[0].1.last(), expected(1999..2000).last());
}

#[test]
fn a_seal_that_fails_leaves_nothing_behind() {
    let place = Place::new("part");
    let (_store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..700);
    watch(|call| match call {
        DiskCall::Sync(path) if path.extension().is_some_and(|e| e == "part") => {
            CallOutcome::Fail(ErrorKind::StorageFull)
        }
        _ => CallOutcome::Pass,
    });
    assert!(writer.settle(T0 + 640_000).is_err());
    assert!(files(&place.0.join("segments"), "part").is_empty());
}

/// A removal is recorded first. On a disk that is full to the last byte that fails, and must not stop the removal,
/// which alone can make room.
#[test]
fn a_disk_that_is_full_lets_go_of_what_is_too_much() {
    let place = Place::new("full-cap");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..700);
    settle(&mut writer, T0 + 2 * 3_600_000);
    let segments = place.0.join("segments");
    let (all, dir) = (files(&segments, "seg").len(), segments.clone());
    watch(move |call| match call {
        DiskCall::Create(_) | DiskCall::Write(..) if files(&dir, "seg").len() == all => {
            CallOutcome::Fail(ErrorKind::StorageFull)
        }
        _ => CallOutcome::Pass,
    });
    store.retune(|config| config.bytes_max = 1);
    writer.tick(T0 + 3 * 3_600_000).unwrap();
    assert!(1 < all && store.shared.segments().iter().all(|segment| segment.step_ms != 0));
    assert!(segments.join("horizon").is_file(), "what is gone is written down all the same");
}

/// The disk stays full after a removal, and the broker is killed. It must not then look for raw samples
/// where only minutes are left.
#[test]
fn what_was_removed_from_a_full_disk_is_known_after_a_restart() {
    let place = Place::new("full-horizon");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..700);
    settle(&mut writer, T0 + 2 * 3_600_000);
    watch(|call| match call {
        DiskCall::Create(_) | DiskCall::Write(..) => CallOutcome::Fail(ErrorKind::StorageFull),
        _ => CallOutcome::Pass,
    });
    store.retune(|config| config.bytes_max = 1);
    drop(writer.tick(T0 + 3 * 3_600_000));
    let horizon = store.whole_from();
    assert!(horizon.raw_ms > T0);
    drop((store, writer));

    watch(|_| CallOutcome::Pass);
    assert_eq!(place.open().0.whole_from(), horizon);
}

/// The directory's sync fails after the rename, so the segment has its name. If its rows are sealed into another, a
/// restart must not find both.
#[test]
fn a_segment_whose_name_is_not_safe_is_sealed_once() {
    let place = Place::new("name");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..700);
    let wanted = dump(&store);
    let mut failures = 1;
    watch(move |call| match call {
        DiskCall::SyncDir(path) if path.ends_with("segments") && 0 < failures => {
            failures -= 1;
            CallOutcome::Fail(ErrorKind::Other)
        }
        _ => CallOutcome::Pass,
    });
    assert!(writer.settle(T0 + 640_000).is_err());
    assert!(files(&place.0.join("segments"), "seg").is_empty());
    writer.settle(T0 + 660_000).unwrap();
    drop((store, writer));
    let report = check(&place.0).unwrap();
    let raw = report.files.iter().filter(|file| file.step_ms == 0);
    assert_eq!(raw.map(|file| file.samples).sum::<u64>(), 2 * 600);
    assert_eq!(dump(&place.open().0), wanted);
}

/// What a disk that failed left of a segment may be its name.
#[test]
fn a_segment_without_a_byte_is_named() {
    let place = Place::new("emptied");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..700);
    settle(&mut writer, T0 + 640_000);
    drop((store, writer));
    let segment = files(&place.0.join("segments"), "seg").remove(0);
    fs::File::create(&segment).unwrap();
    let name = segment.display().to_string();
    let is_named = |damage: &[String]| damage.iter().any(|why| why.contains(&name));
    assert!(is_named(&check(&place.0).unwrap().damage));
    assert!(is_named(&place.open().2.damage));
}

/// With 10,000 hosts each file's index takes megabytes, so a bound on their number is not enough.
#[test]
fn indexes_in_memory_are_bounded_by_bytes() {
    let place = Place::new("indexes");
    let (store, mut writer, _) = place.open();
    for window in 0..4_u64 {
        write(&mut writer, HOST, window * 600..window * 600 + 600);
        settle(&mut writer, T0 + i64::try_from(window + 1).unwrap() * 600_000 + 40_000);
    }
    let wanted = dump(&store);
    let segments = store.shared.segments();
    let held = || segments.iter().filter_map(|segment| segment.index_bytes()).collect::<Vec<_>>();
    let all = held();
    assert!(4 <= all.len(), "{all:?}");
    compact::retention::unload(&segments, usize::MAX, all[0] * 2);
    assert_eq!(held().len(), 2);
    assert!(segments.last().unwrap().index_bytes().is_some(), "the newest stay");
    assert_eq!(dump(&store), wanted);
}

/// A lost broker's log in Redis keeps its damage, so an import that failed on it would fail at every attempt.
#[test]
fn an_import_reports_a_damaged_frame_and_stores_the_others() {
    let place = Place::new("import-damaged");
    let (store, mut writer, _) = place.open();
    let record = |seq: u64| {
        let frame = test_fixtures::row(&schema(1), HOST, seq, T0 + seq.cast_signed(), &[seq]);
        [&[super::kind_byte(super::FRAME, Durability::WalRedis)], &frame[..]].concat()
    };
    let mut records = vec![record(1), record(2), record(3)];
    *records[1].last_mut().unwrap() ^= 1;

    let recovered =
        redis::RecoveredRecords { labels: Vec::new(), schemas: vec![schema(1)], records };
    let damage = writer.import_recovered(&recovered).unwrap();
    writer.commit(T0).unwrap();

    assert_eq!(damage.len(), 1, "{damage:?}");
    assert_eq!(dump(&store)[0].1, [(T0 + 1, 0.01_f64.to_bits()), (T0 + 3, 0.03_f64.to_bits())]);
}

#[test]
fn a_damaged_record_costs_the_rows_up_to_the_next_whole_one_and_is_reported() {
    // The first is a delta, and the second a whole frame.
    for (damaged_second, lost) in [(70, 50), (60, 60)] {
        let place = Place::new("damaged-delta");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..damaged_second);
        let offset = usize::try_from(writer.synced().offset).unwrap();
        write(&mut writer, HOST, damaged_second..200);
        let mut rows = dump(&store).remove(0).1;
        drop((store, writer));

        let path = &files(&place.0.join("wal"), "log")[0];
        let mut bytes = fs::read(path).unwrap();
        bytes[offset + 12] ^= 1;
        fs::write(path, bytes).unwrap();

        let (store, _, recovery) = place.open();
        rows.drain(120 - lost..120);
        assert_eq!(dump(&store)[0].1, rows);
        assert_eq!(
            recovery.damage[1],
            format!("WAL file 1: rows lost with a damaged frame: {}", lost - 1)
        );
    }
}

/// The agent sends the row again, and that must not be taken for a duplicate.
#[test]
fn a_row_whose_schema_is_torn_does_not_count_as_stored() {
    let place = Place::new("torn-schema");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..1);
    drop((store, writer));

    let path = place.config().dir.join("wal/0000000000000001.log");
    let mut log = fs::read(&path).unwrap();
    let name = schema(2).columns[0].name.clone();
    let at = log.windows(name.len()).position(|it| it == name.as_bytes()).unwrap();
    log[at] ^= 1;
    fs::write(path, log).unwrap();

    let (_store, _writer, recovery) = place.open();
    assert!(recovery.damage.iter().any(|it| it.contains("schema")), "{recovery:?}");
    assert!(recovery.seen.is_empty(), "{recovery:?}");
}
