//! Drives written from the standards, for what emulators cannot do: sleep, wear out, or sit behind an odd adapter.

use super::health::DriveAnswer;
use super::job::{DriveFinding, DriveOutcome};
use super::{ScsiCommand, ScsiReply, WatchedDrive, ata, is_failed_line, scsi};
use crate::error::DeviceError;
use crate::fuzz::drive_report;
use crate::report::render;
use crate::run;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

/// How an adapter returns ATA registers.
#[derive(Clone, Copy)]
enum SenseFormat {
    Descriptor,
    Fixed,
    Zeros,
    Absent,
}

struct SataDrive {
    format: SenseFormat,
    power: u8,
    has_failed: bool,
    model: &'static str,
    /// Rows of id, flags, value, threshold and raw value.
    attributes: Vec<[u64; 5]>,
    endurance_used: Option<u8>,
    received: Vec<&'static str>,
}

impl SataDrive {
    fn new(format: SenseFormat) -> Self {
        let attributes = vec![[5, 0x33, 100, 10, 8], [194, 0x22, 64, 0, 45 << 32 | 20 << 16 | 36]];
        let model = "Example SSD";
        Self {
            format,
            power: 0xff,
            has_failed: false,
            model,
            attributes,
            endurance_used: None,
            received: Vec::new(),
        }
    }

    fn read(&mut self, is_awake: bool) -> Result<DriveAnswer, DeviceError> {
        ata::read(|command| Ok(self.answer(command)), is_awake)
    }

    fn answer(&mut self, command: &ScsiCommand) -> ScsiReply {
        self.received.push(command.name);
        let mut data = vec![0; command.reply_bytes.into()];
        match (command.block[14], command.block[4], command.block[8]) {
            (0xe5, ..) => return self.registers(self.power, [0, 0]),
            (0xb0, 0xda, _) if self.has_failed => return self.registers(0, [0xf4, 0x2c]),
            (0xb0, 0xda, _) => return self.registers(0, [0x4f, 0xc2]),
            (0xec, ..) => {
                self.model.bytes().enumerate().for_each(|(at, byte)| data[54 + (at ^ 1)] = byte);
                [82, 85, 217].iter().for_each(|word| data[2 * word] = 1);
            }
            (0xb0, feature @ (0xd0 | 0xd1), _) => {
                for (row, attribute) in data[2..].chunks_mut(12).zip(&self.attributes) {
                    let [id, flags, value, threshold, raw] = attribute.map(u64::to_le_bytes);
                    let second = if feature == 0xd0 { flags } else { threshold };
                    row[..5].copy_from_slice(&[id[0], second[0], 0, value[0], value[0]]);
                    row[5..11].copy_from_slice(&raw[..6]);
                }
            }
            (0xb0, 0xd5, 0) => data[8] = if self.endurance_used.is_some() { 8 } else { 0 },
            (0xb0, 0xd5, 4) => {
                let page = &mut data[7 * 512..];
                page[2] = 7;
                page[8] = self.endurance_used.unwrap();
                page[15] = 0xc0;
            }
            other => panic!("{other:x?} is not among the commands that only read"),
        }
        ScsiReply { data, sense: Vec::new() }
    }

    #[rustfmt::skip]
    fn registers(&self, count: u8, [middle, high]: [u8; 2]) -> ScsiReply {
        let sense = match self.format {
            SenseFormat::Descriptor => {
                vec![0x72, 1, 0, 0x1d, 0, 0, 0, 14, 9, 12, 0, 0, 0, count, 0, 0, 0, middle, 0, high, 0, 0x50]
            }
            SenseFormat::Fixed => vec![0xf0, 0, 1, 0, 0x50, 0, count, 10, 0, 0, middle, high, 0, 0x1d],
            SenseFormat::Zeros => vec![0x70, 0, 1, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0x1d],
            SenseFormat::Absent => Vec::new(),
        };
        ScsiReply { data: Vec::new(), sense }
    }
}

fn value(report: &str, series: &str) -> Option<String> {
    let line = report.lines().find(|line| line.contains(series))?;
    Some(line.rsplit_once(' ')?.1.to_owned())
}

#[test]
fn a_sata_disk_in_standby_gets_no_other_command() {
    for format in
        [SenseFormat::Descriptor, SenseFormat::Fixed, SenseFormat::Zeros, SenseFormat::Absent]
    {
        let mut drive = SataDrive { power: 0, ..SataDrive::new(format) };
        assert!(matches!(drive.read(false), Ok(DriveAnswer::Asleep)));
        assert_eq!(drive.received, ["CHECK POWER MODE"]);
    }
}

#[test]
fn the_verdict_is_read_in_both_formats_of_sense() {
    for format in [SenseFormat::Descriptor, SenseFormat::Fixed] {
        for (has_failed, status) in [(false, "1"), (true, "0")] {
            let report =
                drive_report(SataDrive { has_failed, ..SataDrive::new(format) }.read(false));
            assert_eq!(value(&report, "smart_status").as_deref(), Some(status));
            assert_eq!(value(&report, "device_temperature").as_deref(), Some("36"));
        }
    }
}

#[test]
fn without_registers_the_attributes_give_the_verdict() {
    for format in [SenseFormat::Zeros, SenseFormat::Absent] {
        // Only a prefailure attribute fails a drive, but any that has failed is shown.
        for (flags, status) in [(0x32, "1"), (0x33, "0")] {
            let mut drive = SataDrive::new(format);
            drive.attributes.push([170, flags, 10, 10, 0]);
            let report = drive_report(drive.read(true));
            assert_eq!(value(&report, "smart_status").as_deref(), Some(status));
            assert!(report.contains(r#"attribute_id="170",attribute_name="Unknown_Attribute""#));
        }
    }
}

#[test]
fn a_failed_drive_that_refuses_its_attributes_is_still_failed() {
    let mut drive = SataDrive { has_failed: true, ..SataDrive::new(SenseFormat::Descriptor) };
    let send = |command: &ScsiCommand| match command.name {
        "SMART READ DATA" => Ok(ScsiReply { data: Vec::new(), sense: vec![0x72, 0x0b, 0, 0] }),
        _ => Ok(drive.answer(command)),
    };
    assert_eq!(value(&drive_report(ata::read(send, true)), "smart_status").as_deref(), Some("0"));
}

#[test]
fn wear_comes_from_the_standard_log_or_else_from_the_makers_attribute() {
    for (model, endurance_used, wanted) in [
        ("Samsung SSD 850", Some(93), Some("93")),
        ("Samsung SSD 850", None, Some("88")),
        ("Example SSD", None, None),
    ] {
        let mut drive = SataDrive { model, endurance_used, ..SataDrive::new(SenseFormat::Fixed) };
        drive.attributes.push([177, 0x13, 12, 0, 1800]);
        assert_eq!(value(&drive_report(drive.read(true)), "percentage_used").as_deref(), wanted);
    }
}

/// Reads a SAS drive with this sense and this exception. Returns the commands that it got too.
fn read_sas(sense: [u8; 3], exception: u8) -> (Result<DriveAnswer, DeviceError>, Vec<u8>) {
    let mut received = Vec::new();
    let send = |command: &ScsiCommand| {
        received.push(command.block[0]);
        let mut data = match (command.block[0], command.block[2] & 0x3f) {
            (0x03, _) => vec![0x72, sense[0], sense[1], sense[2]],
            (0x00 | 0x12, _) => Vec::new(),
            (0x4d, 0x00) => vec![0, 0, 0, 4, 0x03, 0x11, 0x15, 0x2f],
            (0x4d, 0x03) => vec![0x03, 0, 0, 11, 0, 0, 0, 1, 9, 0, 6, 0, 2, 1, 2],
            (0x4d, 0x11) => vec![0x11, 0, 0, 8, 0, 1, 3, 4, 0, 0, 0, 91],
            (0x4d, 0x15) => vec![0x15, 0, 0, 8, 0, 0, 3, 4, 0, 0, 1, 0],
            (0x4d, 0x2f) => vec![0x2f, 0, 0, 7, 0, 0, 3, 3, exception, 0x10, 40],
            (0x37, _) => vec![0, 0x0c, 0, 24],
            other => panic!("{other:x?} is not among the commands that only read"),
        };
        data.resize(command.reply_bytes.into(), 0);
        Ok(ScsiReply { data, sense: Vec::new() })
    };
    (scsi::read(send, "S1"), received)
}

#[test]
fn a_sas_drive_reports_its_exception_wear_and_defects() {
    let report = drive_report(read_sas([0; 3], 0x5d).0);
    for (series, wanted) in [
        ("smart_status", "0"),
        ("percentage_used", "91"),
        ("grown_defect_list", "3"),
        ("read_total_uncorrected_errors", "258"),
        ("power_on_seconds", "15360"),
    ] {
        assert_eq!(value(&report, series).as_deref(), Some(wanted), "{series}");
    }
}

#[test]
fn a_sas_disk_in_standby_is_asked_only_for_its_condition() {
    for sense in [[0, 0x5e, 2], [0, 0x5e, 4], [0, 0x5e, 0x0a], [2, 4, 2]] {
        let (answer, received) = read_sas(sense, 0);
        assert!(matches!(answer, Ok(DriveAnswer::Asleep)));
        assert_eq!(received, [0x03, 0x00]);
    }

    // An idle disk still spins.
    assert_eq!(value(&drive_report(read_sas([0, 0x5e, 1], 0).0), "smart_status").unwrap(), "1");
}

fn failing() -> DriveFinding {
    let mut drive = SataDrive { has_failed: true, ..SataDrive::new(SenseFormat::Fixed) };
    DriveFinding::Answer(drive.read(true).unwrap())
}

fn finish(drive: &mut WatchedDrive, serial: &str, finding: DriveFinding, now: Instant) {
    drive.finish(DriveOutcome { serial: serial.to_owned(), sectors_moved: Some(1), finding }, now);
}

fn written(drive: &WatchedDrive, now: Instant) -> String {
    render(|out| {
        drive.write_state("sda", false, now, out);
        drive.write_health("sda", now, out);
    })
}

#[test]
fn a_failed_drive_stays_failed_until_it_is_replaced() {
    let now = run::now();
    let mut drive = WatchedDrive::new(false);
    finish(&mut drive, "A", failing(), now);

    for (finding, state) in [
        (DriveFinding::Answer(DriveAnswer::Asleep), "asleep"),
        (DriveFinding::Idle, "asleep"),
        (DriveFinding::Error(DeviceError::Io(ErrorKind::TimedOut.into())), "error"),
        (DriveFinding::Error(DeviceError::Io(ErrorKind::PermissionDenied.into())), "denied"),
        (DriveFinding::Answer(DriveAnswer::NoSmart), "no_smart"),
    ] {
        finish(&mut drive, "A", finding, now);
        let report = written(&drive, now);
        assert!(report.contains(&format!("state=\"{state}\"")), "{report}");
        assert!(report.lines().any(|line| is_failed_line(line, "sda")), "{report}");
        assert_eq!(value(&report, "device_temperature"), None);
    }

    finish(&mut drive, "B", DriveFinding::Answer(DriveAnswer::Asleep), now);
    assert_eq!(value(&written(&drive, now), "smart_status"), None);
}

#[test]
fn a_failed_drive_that_sleeps_through_a_restart_stays_failed() {
    let now = run::now();
    let mut drive = WatchedDrive::new(true);
    finish(&mut drive, "A", DriveFinding::Answer(DriveAnswer::Asleep), now);
    assert_eq!(value(&written(&drive, now), "smart_status").as_deref(), Some("0"));
}

#[test]
fn a_drive_that_hangs_has_one_reading_and_says_so() {
    let now = run::now();
    let later = now + Duration::from_secs(60);
    let mut drive = WatchedDrive::new(false);
    assert!(drive.begin("sda", now).is_some());
    assert_eq!(written(&drive, now), "");

    assert!(drive.begin("sda", later).is_none());
    assert!(written(&drive, later).contains("state=\"hanging\""));
}

#[test]
fn an_idle_disk_is_left_alone_for_longer_than_its_standby_timer() {
    let now = run::now();
    let mut drive = WatchedDrive::new(false);
    finish(&mut drive, "A", failing(), now);

    for (minutes, is_overdue) in [(1, false), (330, false), (360, true)] {
        let later = now + Duration::from_mins(minutes);
        assert_eq!(drive.begin("sda", later).unwrap().is_overdue, is_overdue);
        finish(&mut drive, "A", DriveFinding::Idle, later);
        assert_eq!(value(&written(&drive, later), "device_temperature").is_some(), minutes == 1);
    }
}
