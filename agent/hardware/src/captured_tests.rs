//! Replies that were captured from emulated devices on a real kernel, against what smartctl and FreeIPMI made of them.

use crate::bmc::{IpmiRequest, metrics, sensors};
use crate::bytes::text;
use crate::drives::{DriveAnswer, NvmeCommand, ScsiCommand, ScsiReply, ata, nvme, scsi};
use crate::error::DeviceError;
use crate::fuzz::{self, drive_report};
use crate::report::render;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// Answers from the files of one drive, and records the replies in the order that [`fuzz::device`] takes them.
struct CapturedDrive {
    dir: PathBuf,
    replies: Vec<Vec<u8>>,
}

impl CapturedDrive {
    fn new(name: &str) -> Self {
        Self { dir: Path::new(FIXTURES).join("drives").join(name), replies: Vec::new() }
    }

    fn read(&mut self) -> Result<DriveAnswer, DeviceError> {
        match self.protocol() {
            0 => ata::read(|command| Ok(self.scsi(command)), false),
            1 => {
                let page = self.file("vpd-80").unwrap_or_default();
                let serial = text(&page, 4..page.len()).unwrap_or_default();
                scsi::read(|command| Ok(self.scsi(command)), &serial)
            }
            _ => nvme::read(|command| Ok(self.nvme(command))),
        }
    }

    fn protocol(&self) -> u8 {
        match self.dir.file_name().unwrap().to_str().unwrap().split('-').next().unwrap() {
            "sata" => 0,
            "sas" => 1,
            _ => 2,
        }
    }

    fn nvme(&mut self, command: &NvmeCommand) -> Vec<u8> {
        let data = self.file(if command.opcode == 6 { "identify-controller" } else { "log-02" });
        self.replies.extend(data.clone());
        data.unwrap()
    }

    fn scsi(&mut self, command: &ScsiCommand) -> ScsiReply {
        let name = match command.name {
            "CHECK POWER MODE" => "power-mode-sense",
            "SMART RETURN STATUS" => "smart-status-sense",
            "IDENTIFY DEVICE" => "identify",
            "SMART READ DATA" => "smart-data",
            "SMART READ THRESHOLDS" => "smart-thresholds",
            "LOG SENSE" => &format!("log-{:02x}", command.block[2] & 0x3f),
            other => &other.to_lowercase().replace(' ', "-"),
        };
        let reply = match self.file(name) {
            Some(sense) if command.reply_bytes == 0 => ScsiReply { data: Vec::new(), sense },
            // sg_logs saves a page's parameters without its header.
            Some(data) if name.starts_with("log-") && name != "log-00" => {
                let header = [command.block[2] & 0x3f, 0, 0, u8::try_from(data.len()).unwrap()];
                ScsiReply { data: [&header, &data[..]].concat(), sense: Vec::new() }
            }
            Some(data) => ScsiReply { data, sense: Vec::new() },
            None if command.reply_bytes == 0 => ScsiReply::default(),
            None => ScsiReply { data: Vec::new(), sense: UNSUPPORTED.into() },
        };
        self.replies.extend([reply.sense.clone(), reply.data.clone()]);
        reply
    }

    fn file(&self, name: &str) -> Option<Vec<u8>> {
        fs::read(self.dir.join(name).with_extension("bin")).ok()
    }
}

/// Reads the captured BMC in one of its states. Returns the report, and the replies that it gave.
fn read_bmc(state: &str) -> (String, Vec<Vec<u8>>) {
    let dir = Path::new(FIXTURES).join("bmc");
    let dump = fs::read(dir.join("sdr.bin")).unwrap();
    let mut records = Vec::new();
    let mut rest = dump.as_slice();
    while !rest.is_empty() {
        records.push(rest.split_off(..5 + usize::from(rest[4])).unwrap());
    }

    // A line is a sensor's number and its reply.
    let readings = fs::read_to_string(dir.join(state).join("readings.txt")).unwrap();
    let bytes = |line: &str| {
        Vec::from_iter(line.split_whitespace().map(|hex| u8::from_str_radix(hex, 16).unwrap()))
    };
    let readings: Vec<Vec<u8>> = readings.lines().map(bytes).collect();

    let mut replies = Vec::new();
    let answer = |request: &IpmiRequest| {
        let data = match *request.data.as_slice() {
            [_, _, id, _, offset, length] => {
                let index = records.iter().position(|record| record[0] == id).unwrap_or(0);
                let next = records.get(index + 1).map_or(&[0xff; 2][..], |next| &next[..2]);
                [next, &records[index][offset.into()..(offset + length).into()]].concat()
            }
            [number] => readings.iter().find(|reading| reading[0] == number).unwrap()[1..].to_vec(),
            _ => vec![1; 14],
        };
        replies.push([&[0], &data[..]].concat());
        Ok(replies.last().unwrap().clone())
    };
    let table = sensors::read(answer, sensors::SensorTable::default()).unwrap();
    let report = render(|out| {
        for sensor in &table.sensors {
            metrics::write_state(sensor, out);
            metrics::write_value(sensor, out);
        }
    });
    (report, replies)
}

fn value(report: &str, parts: &[&str]) -> Option<f64> {
    let line = report.lines().find(|line| parts.iter().all(|part| line.contains(part)))?;
    line.rsplit_once(' ')?.1.parse().ok()
}

#[test]
fn drives_have_the_values_that_smartctl_printed() {
    for name in DRIVES {
        let mut drive = CapturedDrive::new(name);
        let report = drive_report(drive.read());
        let json = fs::read(drive.dir.join("smartctl.json")).unwrap();
        let smartctl: Value = serde_json::from_slice(&json).unwrap();

        let has_passed = smartctl["smart_status"]["passed"].as_bool().unwrap();
        assert_eq!(has_passed, name.ends_with("healthy"));
        assert_eq!(value(&report, &["smart_status"]), Some(has_passed.into()), "{name}");
        assert!(
            report.contains(&format!("serial_number={}", smartctl["serial_number"])),
            "{report}"
        );

        let log = &smartctl["nvme_smart_health_information_log"];
        for (series, wanted) in [
            ("\"current\"", &smartctl["temperature"]["current"]),
            ("power_cycle_count", &smartctl["power_cycle_count"]),
            ("critical_warning", &log["critical_warning"]),
            ("media_errors", &log["media_errors"]),
            ("percentage_used", &log["percentage_used"]),
        ] {
            assert_eq!(value(&report, &[series]), wanted.as_f64(), "{name}: {series}");
        }
    }
}

#[test]
fn attributes_have_smartctls_names_flags_and_values() {
    let mut drive = CapturedDrive::new("sata-healthy");
    let report = drive_report(drive.read());
    let json = fs::read(drive.dir.join("smartctl.json")).unwrap();
    let smartctl: Value = serde_json::from_slice(&json).unwrap();

    for id in [1, 5, 9, 12] {
        let table = smartctl["ata_smart_attributes"]["table"].as_array().unwrap();
        let row = table.iter().find(|row| row["id"] == id).unwrap();
        let name = format!("attribute_name={}", row["name"]);
        let flags = row["flags"]["string"].as_str().unwrap().trim();
        for (kind, wanted) in [("\"thresh\"", &row["thresh"]), ("\"raw\"", &row["raw"]["value"])] {
            assert_eq!(value(&report, &[&name, flags, kind]), wanted.as_f64(), "{name} {kind}");
        }
    }
}

/// This drive's sense does not say that it is stopped. Only TEST UNIT READY does.
#[test]
fn a_stopped_drive_is_asleep() {
    let mut drive = CapturedDrive::new("sas-stopped");
    let send = |command: &ScsiCommand| match command.name {
        "REQUEST SENSE" => Ok(drive.scsi(command)),
        "TEST UNIT READY" => Ok(ScsiReply { data: Vec::new(), sense: vec![0x72, 2, 4, 2] }),
        other => panic!("{other} could start it"),
    };
    assert!(matches!(scsi::read(send, ""), Ok(DriveAnswer::Asleep)));
}

#[test]
fn sensors_have_the_states_and_values_that_freeipmi_printed() {
    for state in ["healthy", "failed"] {
        let (report, _) = read_bmc(state);
        let csv = Path::new(FIXTURES).join("bmc").join(state).join("ipmimonitoring.csv");
        let csv = fs::read_to_string(csv).unwrap();
        assert!(csv.lines().count() > 10);

        for line in csv.lines() {
            let [id, name, kind, verdict, reading, unit, _] = *Vec::from_iter(line.split(','))
            else {
                panic!("{line}");
            };
            let kind = if unit == "N/A" { format!(",type=\"{kind}\"") } else { String::new() };
            let labels = format!("{{id=\"{id}\",name=\"{name}\"{kind}}}");
            let series =
                report.lines().filter(|line| line.starts_with("ipmi_") && line.contains(&labels));
            let found: Vec<_> = series.map(|line| line.rsplit(' ').next().unwrap()).collect();

            let verdict =
                ["Nominal", "Warning", "Critical"].iter().position(|word| *word == verdict);
            let divisor = if unit == "%" { 100.0 } else { 1.0 };
            let reading = reading.parse().unwrap_or(f64::NAN) / divisor;
            let wanted = [
                verdict.map_or_else(|| "NaN".to_owned(), |state| state.to_string()),
                reading.to_string(),
            ];
            assert_eq!(found, wanted, "{line}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(85), ..ProptestConfig::with_cases(3000) })]

    #[test]
    fn damaged_replies_give_a_valid_report(
        device: Index,
        changes in prop::collection::vec(any::<(Index, Index, Option<u8>)>(), 1..12),
    ) {
        let (protocol, mut replies) = match DRIVES.get(device.index(DRIVES.len() + 2)) {
            Some(name) => {
                let mut drive = CapturedDrive::new(name);
                drive.read().unwrap();
                (drive.protocol(), drive.replies)
            }
            None => (3, read_bmc("failed").1),
        };

        for (reply, at, byte) in changes {
            let reply = reply.get_mut(&mut replies);
            match byte {
                Some(byte) if !reply.is_empty() => *at.get_mut(reply) = byte,
                _ => reply.truncate(at.index(reply.len() + 1)),
            }
        }
        fuzz::device(protocol, &replies);
    }
}

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/hardware");
const DRIVES: [&str; 5] =
    ["nvme-healthy", "nvme-failed", "sata-healthy", "sas-healthy", "sas-failed"];
/// The sense of a command that a drive lacks.
const UNSUPPORTED: [u8; 4] = [0x72, 5, 0x20, 0];
