//! A BMC written from the standard, for what the emulated one does not do: lose reservations, restart, time out.

use super::sensors::{self, IpmiRequest, SensorTable};
use super::{BmcOutcome, WatchedBmc};
use crate::error::DeviceError;
use crate::report::render;
use crate::run;

/// A repository of records, which all have the same reading.
#[derive(Default)]
struct FakeBmc {
    records: Vec<Vec<u8>>,
    reading: Vec<u8>,
    reservation: u8,
    requests: usize,
    /// Another program reserves the repository at every so many requests.
    rival_period: usize,
}

impl FakeBmc {
    fn new(records: Vec<Vec<u8>>, reading: &[u8]) -> Self {
        Self { records, reading: reading.to_vec(), ..Self::default() }
    }

    fn read(&mut self, table: SensorTable) -> Result<SensorTable, DeviceError> {
        sensors::read(|request| Ok(self.answer(request)), table)
    }

    fn answer(&mut self, request: &IpmiRequest) -> Vec<u8> {
        self.requests += 1;
        self.reservation += u8::from(self.requests.is_multiple_of(self.rival_period));
        let count = u8::try_from(self.records.len()).unwrap();

        match (request.function, request.command, request.data.as_slice()) {
            (0x0a, 0x20, []) => [&[0, 0x51, count][..], &[0; 12]].concat(),
            (0x0a, 0x22, []) => vec![0, self.reservation, 0],
            (0x0a, 0x23, [reservation, ..]) if *reservation != self.reservation => vec![0xc5],
            (0x0a, 0x23, &[_, _, id, 0, offset, length]) => {
                let mut record = self.records[usize::from(id)].clone();
                record[0] = id;
                let next = if id + 1 == count { [0xff, 0xff] } else { [id + 1, 0] };
                [&[0][..], &next, &record[offset.into()..(offset + length).into()]].concat()
            }
            (0x04, 0x2d, [_]) => self.reading.clone(),
            other => panic!("{other:x?} is not among the commands that only read"),
        }
    }
}

/// A full record named `x`, with these bytes at these offsets.
fn record(fields: &[(usize, u8)]) -> Vec<u8> {
    let mut record = vec![0; 49];
    let common = [(2, 0x51), (3, 1), (4, 44), (5, 0x20), (13, 1), (24, 1), (47, 0xc1), (48, b'x')];
    common.iter().chain(fields).for_each(|(at, byte)| record[*at] = *byte);
    record
}

fn written(bmc: &mut WatchedBmc, table: Result<SensorTable, DeviceError>) -> String {
    bmc.finish(BmcOutcome { table });
    render(|out| bmc.write(run::now(), out))
}

/// Returns the values of the only sensor: its state, its presence if it tells one, and its reading.
fn values(fields: &[(usize, u8)], reading: &[u8]) -> String {
    let table = FakeBmc::new(vec![record(fields)], reading).read(SensorTable::default());
    let report = written(&mut WatchedBmc::new("bmc".into()), table);
    report
        .lines()
        .skip(1)
        .map(|line| line.rsplit(' ').next().unwrap())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn readings_are_converted_with_signed_factors_and_exponents() {
    for (fields, raw, wanted) in [
        (&[(20, 0x80)][..], 0xf6, "0 -10"),
        (&[(20, 0x40)], 0xf6, "0 -9"),
        // M is -2, B is -300, and the result has the exponent -1.
        (&[(24, 0xfe), (25, 0xc0), (26, 0xd4), (27, 0x80), (29, 0xf0)], 10, "0 -32"),
        (&[(26, 5), (29, 0x0f)], 1, "0 1.5"),
        (&[(23, 7), (29, 0xb0)], 20, "0 5000"),
        (&[(23, 7)], 0, "0 NaN"),
        (&[(23, 0x70)], 20, "0 NaN"),
    ] {
        assert_eq!(values(fields, &[0, raw, 0x40, 0xc0]), wanted, "{fields:x?}");
    }
}

#[test]
fn a_sensor_without_a_reading_has_no_state() {
    for reading in [&[0, 0, 0x60, 0x02][..], &[0, 0, 0x00, 0x02], &[0xcb], &[0, 1]] {
        assert_eq!(values(&[], reading), "NaN NaN");
    }
    assert_eq!(values(&[(5, 0x2c)], &[0, 0, 0x40, 0x02]), "NaN NaN");
}

#[test]
fn a_power_supply_is_present_failed_or_pulled() {
    for (bits, wanted) in [(0x01, "0 1 NaN"), (0x09, "2 1 NaN"), (0x02, "2 1 NaN"), (0, "0 0 NaN")]
    {
        assert_eq!(values(&[(12, 8), (13, 0x6f), (18, 0x0b)], &[0, 0, 0x40, bits, 0x80]), wanted);
    }
}

#[test]
fn a_sensor_without_a_bit_for_presence_tells_none() {
    for (bits, wanted) in [(0, "0 NaN"), (0x02, "2 NaN")] {
        assert_eq!(values(&[(12, 8), (13, 0x6f), (18, 0x0a)], &[0, 0, 0x40, bits, 0x80]), wanted);
    }
}

#[test]
fn an_empty_bay_or_socket_is_told_apart_from_a_failed_part() {
    let [processor, memory, drive_slot] = [0x07, 0x0c, 0x0d];
    for (kind, [low, high], wanted) in [
        (drive_slot, [0x00, 0x80], "0 0 NaN"),
        (drive_slot, [0x03, 0x80], "2 1 NaN"),
        (drive_slot, [0x01, 0xff], "0 1 NaN"),
        (memory, [0x10, 0x80], "2 0 NaN"),
        (memory, [0x50, 0x80], "2 1 NaN"),
        (processor, [0x00, 0x81], "2 0 NaN"),
        (processor, [0x01, 0x80], "2 1 NaN"),
    ] {
        let fields = [(12, kind), (13, 0x6f), (18, 0xff), (19, 0x03)];
        assert_eq!(values(&fields, &[0, 0, 0x40, low, high]), wanted, "{kind} {low:x}");
    }
}

#[test]
fn the_repository_is_listed_once_although_another_program_reads_it() {
    let mut bmc = FakeBmc { rival_period: 5, ..FakeBmc::new(vec![record(&[]); 20], &[0, 1, 0x40]) };
    let table = bmc.read(SensorTable::default()).unwrap();
    assert_eq!(table.sensors.len(), 20);

    bmc.requests = 0;
    bmc.read(table).unwrap();
    assert_eq!(bmc.requests, 21);
}

#[test]
fn a_failed_fan_stays_failed_while_the_bmc_restarts_or_times_out() {
    let fans = vec![record(&[(12, 4), (21, 18)]); 20];
    let table =
        FakeBmc::new(fans.clone(), &[0, 0, 0x40, 0x06]).read(SensorTable::default()).unwrap();

    for mut bmc in [FakeBmc::default(), FakeBmc::new(fans, &[0xc3])] {
        let mut watched = WatchedBmc::new("bmc".into());
        written(&mut watched, Ok(table.clone()));
        let report = written(&mut watched, bmc.read(table.clone()));
        assert!(report.starts_with("ipmi_up{collector=\"ipmi\"} 0\n"), "{report}");
        assert!(report.contains("ipmi_fan_speed_state{id=\"19\",name=\"x\"} 2\n"), "{report}");
        assert!(!report.contains("_rpm"), "{report}");
    }
}
