//! Names of series that ended: out of memory, and in every answer about their time.

use crate::tests::{HOST, Place, T0, dump, row, settle};
use crate::*;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

const HOUR_MS: i64 = 3_600_000;
const ALL: TimeRange = TimeRange { start_ms: T0 - HOUR_MS, end_ms: T0 + 100 * HOUR_MS };
const LIMITS: ScanLimits = ScanLimits { series_max: 10_000, samples_max: 1_000_000 };

/// Its labels, and the times and bits of its samples.
type Series = (Labels, Vec<(i64, u64)>);

/// One of many short-lived processes.
fn process(pid: u64) -> Schema {
    let column = |name: &str| Column {
        name: format!("process_{name}"),
        labels: Labels::of(&[("pid", &pid.to_string())]),
        kind: ColumnKind::Counter { scale: 0 },
    };
    Schema { section: "process".to_owned(), columns: ["cpu", "memory"].map(column).to_vec() }
}

/// A row a process, one a minute, from this time on.
fn write(writer: &mut StoreWriter, pids: std::ops::Range<u64>, start_ms: i64) {
    writer.host(HOST, "node", "h7", &Labels::default()).unwrap();
    for pid in pids {
        let schema = process(pid);
        writer.schema(&schema).unwrap();
        let time_ms = start_ms + i64::try_from(pid).unwrap() * 60_000;
        writer.frame(&row(&schema, HOST, pid + 1, time_ms, &[pid, pid * 2])).unwrap();
    }
    writer.commit(start_ms).unwrap();
}

/// Those of these processes whose names are in memory.
fn in_memory(store: &Store, pids: std::ops::Range<u64>) -> Vec<u64> {
    let is_in_use = |pid: &u64| store.shared.schemas.is_in_use(process(*pid).id().0);
    pids.filter(is_in_use).collect()
}

fn pids(store: &Store, range: TimeRange) -> usize {
    store.label_values("pid", &[], range, &LIMITS).unwrap().len()
}

/// How many series of this name there are, and the sum of their samples.
fn samples_of(store: &Store, name: &str) -> (usize, f64) {
    let (name, value) = ("__name__".to_owned(), name.to_owned());
    let matchers = [LabelMatcher { name, op: MatchOp::Equal, value }];
    let (mut series, mut sum) = (0, 0.0);
    for part in store.select(&matchers, ALL, &LIMITS).unwrap() {
        let mut scratch = ScanBuffers::new(&LIMITS);
        let visit = &mut |_: &Labels, _: &[i64], values: &[f64]| {
            series += 1;
            sum += values.iter().filter(|value| !value.is_nan()).sum::<f64>();
            Ok(())
        };
        store.scan(&part, ALL, &mut scratch, visit).unwrap();
    }
    (series, sum)
}

#[test]
fn names_of_what_ended_are_on_the_disk_and_answer() {
    let place = Place::new("idle");
    let (store, mut writer, _) = place.open();
    write(&mut writer, 0..50, T0);
    let sent = |value| RemoteSeries {
        labels: Labels::of(&[("__name__", "batch"), ("job", "j")]),
        samples: vec![(T0, value)],
    };
    writer.samples(&[sent(1.0)]).unwrap();
    writer.commit(T0).unwrap();
    let before = dump(&store);
    assert_eq!((before.len(), in_memory(&store, 0..50).len()), (101, 50));

    // Two days later: rolled up, and nothing of them came since.
    let later = T0 + 50 * HOUR_MS;
    settle(&mut writer, later);
    settle(&mut writer, later + 100_000);
    assert_eq!(in_memory(&store, 0..50), Vec::<u64>::new());
    assert_eq!(dump(&store), before);
    assert_eq!(pids(&store, ALL), 50);
    assert_eq!(samples_of(&store, "process_memory"), (50, 2450.0));
    let first_half = TimeRange { start_ms: T0, end_ms: T0 + 24 * 60_000 };
    assert_eq!(pids(&store, first_half), 25);

    // One goes on, and is whole.
    write(&mut writer, 7..8, later);
    assert_eq!(in_memory(&store, 0..50), [7]);
    let again = dump(&store);
    assert_eq!(again.len(), before.len());
    let grew = |(now, then): &(&Series, &Series)| now.1.len() == then.1.len() + 1;
    let changed: Vec<(&Series, &Series)> =
        again.iter().zip(&before).filter(|(now, then)| now != then).collect();
    assert!(changed.len() == 2 && changed.iter().all(grew), "{changed:?}");

    // A start reads no names into memory but of what is not sealed.
    drop((store, writer));
    let (store, mut writer, _) = place.open();
    assert_eq!(dump(&store), again);
    assert_eq!(in_memory(&store, 0..50), [7]);

    // Where samples are gone, rollups answer: they were made of idle sections.
    let gone = StoreConfig { raw_retention_ms: HOUR_MS, ..place.config() };
    store.retune(|config| *config = gone);
    settle(&mut writer, later + 30 * HOUR_MS);
    assert!(pids(&store, ALL) == 50 && dump(&store).len() == 101);
}

/// What was announced long ago, and has been forgotten with its last sample, is told again by its agent.
#[test]
fn names_without_samples_are_forgotten() {
    let place = Place::new("idle-forgotten");
    let config = StoreConfig {
        raw_retention_ms: HOUR_MS,
        minute_retention_ms: HOUR_MS,
        hour_retention_ms: HOUR_MS,
        ..place.config()
    };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();
    write(&mut writer, 0..50, T0);
    for day in 1..6 {
        write(&mut writer, 50..51, T0 + day * 24 * HOUR_MS);
        settle(&mut writer, T0 + (day * 24 + 2) * HOUR_MS);
    }
    assert!(store.shared.schemas.get(process(1).id().0).is_none(), "nothing has it");
    let frame = row(&process(1), HOST, 99, T0 + 200 * HOUR_MS, &[1, 2]);
    assert!(matches!(writer.frame(&frame), Err(StoreError::SchemaUnknown { .. })));
    writer.schema(&process(1)).unwrap();
    writer.frame(&frame).unwrap();
}
