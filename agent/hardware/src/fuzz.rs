//! What the fuzz target and the property test call: a device that answers with any bytes.

use crate::bmc::{metrics, sensors};
use crate::drives::{DriveAnswer, ScsiCommand, ScsiReply, ata, nvme, scsi};
use crate::error::DeviceError;
use crate::report::{SampleWriter, render};
use std::collections::BTreeSet;
use std::io::ErrorKind;

/// Reads a drive or a BMC, as `protocol` selects, which gives these replies in order. A SCSI command takes two:
/// its sense and its data.
///
/// # Panics
/// If a line of the report is malformed, or repeats a series.
pub fn device(protocol: u8, replies: &[Vec<u8>]) {
    let mut replies = replies.iter().cloned();
    let mut next = || replies.next().ok_or_else(|| DeviceError::Io(ErrorKind::TimedOut.into()));
    let mut scsi_reply = |_: &ScsiCommand| Ok(ScsiReply { sense: next()?, data: next()? });

    let report = match protocol % 4 {
        0 => drive_report(ata::read(&mut scsi_reply, true)),
        1 => drive_report(scsi::read(&mut scsi_reply, "serial")),
        2 => drive_report(nvme::read(|_| next())),
        _ => render(|out| {
            let table = sensors::read(|_| next(), sensors::SensorTable::default());
            for sensor in table.iter().flat_map(|table| &table.sensors) {
                metrics::write_state(sensor, out);
                metrics::write_value(sensor, out);
            }
        }),
    };

    let mut seen = BTreeSet::new();
    for line in report.lines() {
        let (series, value) = line.rsplit_once(' ').expect("a line has a value");
        assert!(series.starts_with(|c: char| c.is_ascii_lowercase()), "{line}");
        assert!(series.ends_with("\"}"), "{line}");
        assert!(value.parse::<f64>().is_ok_and(|value| !value.is_infinite()), "{line}");
        assert!(seen.insert(series), "{line}");
    }
}

/// Returns the series of a drive named `sda`.
pub(crate) fn drive_report(answer: Result<DriveAnswer, DeviceError>) -> String {
    let Ok(DriveAnswer::Health(health)) = answer else { return String::new() };
    render(|out: &mut SampleWriter<'_>| {
        health.write("sda", out);
        health.write_temperature("sda", out);
        health.write_attributes("sda", out);
    })
}
