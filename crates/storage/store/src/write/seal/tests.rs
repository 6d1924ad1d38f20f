//! Sealing while rows go on coming.

use crate::segment::check::check;
use crate::tests::{Place, T0, row, schema, write_row};
use crate::write::head::SeriesSource;
use crate::*;
use std::sync::Arc;
use strobe_wire::ids::HostId;
use strobe_wire::schema::Labels;

/// A seal under memory pressure has no cut in time, and takes a few hosts a tick. Rows that come meanwhile are in a WAL
/// file that the segment does not cover. If they went into the segment too, a restart would store them twice.
#[test]
fn what_comes_while_a_seal_runs_is_sealed_once() {
    let place = Place::new("seal-once");
    let config = StoreConfig { head_bytes_max: 50, ..place.config() };
    let OpenedStore { mut writer, .. } = OpenedStore::open(config, T0).unwrap();
    let schema = schema(2);
    writer.schema(&schema).unwrap();
    for step in 0..STEPS {
        let time_ms = T0 + i64::try_from(step).unwrap() * 1000;
        for host in 1..=HOSTS {
            let frame = row(&schema, HostId(host.into()), step + 1, time_ms, &[step, step]);
            writer.frame(&frame).unwrap();
        }
        let remote = (1..=HOSTS).map(|host| RemoteSeries {
            labels: Labels::of(&[("__name__", "m"), ("instance", &host.to_string())]),
            samples: vec![(time_ms, f64::from(host))],
        });
        writer.samples(&remote.collect::<Vec<_>>()).unwrap();
        writer.commit(T0).unwrap();
        writer.tick(T0).unwrap();
    }
    drop(writer);
    let (_, mut writer, recovery) = place.open();
    assert_eq!(recovery.damage, Vec::<String>::new());
    writer.settle(T0 + 3_600_000).unwrap();
    drop(writer);
    let report = check(&place.0).unwrap();
    let raw = report.files.iter().filter(|file| file.step_ms == 0);
    assert_eq!(raw.map(|file| file.samples).sum::<u64>(), STEPS * u64::from(HOSTS) * 3);
}

/// A minute after a seal begins, all hosts have a minute of rows. Encoding those of 10,000 hosts in one commit holds
/// acknowledgements for 1.5 s.
#[test]
fn a_seal_does_not_make_a_fleets_young_blocks_fall_due_together() {
    let place = Place::new("seal-spread");
    let (_, mut writer, _) = place.open();
    let young_blocks = |writer: &StoreWriter| -> usize {
        let of_source = |source: &Arc<SeriesSource>| -> usize {
            source.read().sections.values().map(|section| section.young.len()).sum()
        };
        writer.shared.sources().iter().map(of_source).sum()
    };

    let mut most_in_a_second = 0;
    for second in 0..300 {
        if second == 100 {
            writer.shared.begin_seal();
        }
        let before = young_blocks(&writer);
        (0..FLEET_HOSTS).for_each(|host| write_row(&mut writer, HostId(host), second));
        writer.commit(T0).unwrap();
        most_in_a_second = most_in_a_second.max(young_blocks(&writer) - before);
    }

    // Perfectly even would be 4 of the 240.
    assert!((4..=24).contains(&most_in_a_second), "{most_in_a_second}");
}

/// If 5,000 hosts each kept 45 rows before any is encoded, they would pass `head_max` and be sealed early.
#[test]
fn a_fleets_rows_do_not_pile_up_after_a_start() {
    let place = Place::new("start-peak");
    let (_, mut writer, _) = place.open();
    let rows_of = |source: &Arc<SeriesSource>| -> usize {
        source.read().sections.values().map(|section| section.rows.len()).sum()
    };

    let mut rows_peak = 0;
    for second in 0..150 {
        (0..FLEET_HOSTS).for_each(|host| write_row(&mut writer, HostId(host), second));
        writer.commit(T0).unwrap();
        rows_peak = rows_peak.max(writer.shared.sources().iter().map(rows_of).sum());
    }

    // In the long run a host has 30 on average.
    let rows_per_host = rows_peak as u128 / FLEET_HOSTS;
    assert!((30..40).contains(&rows_per_host), "{rows_per_host}");
}

const FLEET_HOSTS: u128 = 240;
const HOSTS: u32 = 40;
/// Long enough for several seals, and for young blocks that begin before one and end after it.
const STEPS: u64 = 200;
