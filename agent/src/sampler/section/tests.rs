//! Sections whose devices come and go, seen as a broker sees them.

use super::*;
use crate::collectors::common::{COUNTER, column};
use crate::sampler::TickTime;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use strobe_wire::message::packed_schema::pack;

const METRICS: usize = 17;

struct Host {
    section: SampledSection,
    table: SchemaTableState,
    known: HashSet<SchemaId>,
    /// The series that have not ended, by the name of their part.
    live: BTreeMap<String, BTreeSet<u64>>,
    /// A device that has its columns, but no values.
    unreadable: Option<usize>,
}

/// What one change has cost.
#[derive(Default)]
struct Cost {
    schema_bytes: usize,
    named_columns: usize,
}

impl Host {
    fn new(has_sealed_rows: bool) -> Self {
        let mut table = SchemaTableState::new();
        table.has_sealed_rows = has_sealed_rows;
        let section = SampledSection::new("net", ScoringMode::On);
        Self { section, table, known: HashSet::new(), live: BTreeMap::new(), unreadable: None }
    }

    /// Each column's value is the number of its series.
    fn tick(&mut self, devices: &[usize]) -> Cost {
        let series = |at: usize| (devices[at / METRICS] * METRICS + at % METRICS) as u64;
        let describe = |at: usize| {
            let device = format!("cali{:011x}", devices[at / METRICS]);
            column(&format!("node_network_{}_total", at % METRICS), &[("device", &device)], COUNTER)
        };
        let width = devices.len() * METRICS;
        self.section.rebuild(&[(0..width).map(describe).collect()], &self.table);

        let mut cost = Cost::default();
        let mut pass = ScoringPass::new(TickTime { wall_ns: 0, boottime_ns: 0 });
        let value = |_, at| (self.unreadable != Some(devices[at / METRICS])).then(|| series(at));
        self.section.emit(value, &mut pass, &mut |row| {
            let schema = self.table.schema(row.id).unwrap();
            if self.known.insert(row.id) {
                cost.schema_bytes += pack(&schema).len();
                cost.named_columns += row.values.len();
            }
            let is_valid = |at: &usize| row.valid[at / 8] >> (at % 8) & 1 == 1;
            let valid = || (0..row.values.len()).filter(is_valid);
            let number = |at: usize| {
                let Column { name, labels, .. } = &schema.columns[at];
                let device = u64::from_str_radix(
                    labels.value("device").unwrap().trim_start_matches("cali"),
                    16,
                );
                let metric: u64 = name.split('_').nth(2).unwrap().parse().unwrap();
                device.unwrap() * METRICS as u64 + metric
            };

            // A column that merely has no value stays live: only a marker, a row without values or another
            // schema ends it.
            let named: BTreeSet<u64> = (0..row.values.len()).map(number).collect();
            let live = self.live.entry(row.schema.section.clone()).or_default();
            live.retain(|series| named.contains(series) && valid().next().is_some());
            for at in valid() {
                if row.values[at] == STALE {
                    assert!(self.table.has_sealed_rows, "other readers expect values");
                    live.remove(&number(at));
                } else {
                    assert_eq!(row.values[at], number(at));
                    live.insert(number(at));
                }
            }
        });

        let mut live: Vec<u64> = self.live.values().flatten().copied().collect();
        let mut wanted: Vec<u64> = (0..width).map(series).collect();
        live.sort_unstable();
        wanted.sort_unstable();
        assert_eq!(live, wanted);
        cost
    }
}

/// If parts were cut by position, one replaced interface would rename all that come after it.
#[test]
fn a_replaced_interface_costs_little() {
    let (mut host, mut devices) = (Host::new(true), (0..300).collect::<Vec<_>>());
    host.tick(&devices);

    let (changes, mut named_columns) = (400, 0);
    for change in 0..changes {
        devices.remove(change * 7919 % devices.len());
        devices.push(300 + change);
        let cost = host.tick(&devices);
        assert!(cost.schema_bytes < 10_000, "{change}: {}", cost.schema_bytes);
        assert!(host.section.parts.len() <= 2 * 13 + 25);
        named_columns += cost.named_columns;
    }
    assert!(named_columns < changes * METRICS * 5, "{named_columns}");
}

#[test]
fn a_device_that_is_unreadable_before_it_goes_is_ended() {
    let (mut host, mut devices) = (Host::new(true), (0..100).collect::<Vec<_>>());
    host.tick(&devices);
    host.unreadable = Some(7);
    host.tick(&devices);
    devices.remove(7);
    host.tick(&devices);
}

#[test]
fn another_order_of_a_large_section_changes_no_schema() {
    let (mut host, mut devices) = (Host::new(true), (0..100).collect::<Vec<_>>());
    host.tick(&devices);
    devices.reverse();
    assert_eq!(host.tick(&devices).named_columns, 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Devices also return, and the section shrinks into one part and grows out of it.
    #[test]
    fn every_series_has_its_own_value_until_it_ends(
        has_sealed_rows in any::<bool>(),
        changes in prop::collection::vec((0..90_usize, 1..40_usize, any::<bool>()), 1..40),
    ) {
        let (mut host, mut devices) = (Host::new(has_sealed_rows), BTreeSet::new());
        for (first, count, is_added) in changes {
            for device in first..first + count {
                if is_added { devices.insert(device) } else { devices.remove(&device) };
            }
            host.tick(&devices.iter().copied().collect::<Vec<_>>());
        }
    }
}
