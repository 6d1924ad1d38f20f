//! One reading of one drive. It runs on a thread of its own, since even sysfs may block for a drive that hangs.

use super::health::{DriveAnswer, DriveHealth};
use super::sysfs::{DriveFacts, DriveRoute};
use super::{ata, nvme, scsi};
use crate::error::DeviceError;
use crate::ioctl::DeviceFile;
use std::path::Path;

/// What a reading needs to know of earlier ones.
#[derive(Debug)]
pub(crate) struct DriveJob {
    pub(crate) name: String,
    pub(super) sectors_moved: Option<u64>,
    /// Whether even a disk that rests is asked.
    pub(super) is_overdue: bool,
}

/// What a reading has found.
#[derive(Debug)]
pub(crate) struct DriveOutcome {
    /// The kernel's, which tells a replaced drive from its predecessor.
    pub(super) serial: String,
    pub(super) sectors_moved: Option<u64>,
    pub(super) finding: DriveFinding,
}

/// What has become of the attempt to ask a drive.
#[derive(Debug)]
pub(super) enum DriveFinding {
    Answer(DriveAnswer),
    Error(DeviceError),
    /// It was not asked, because it has done no I/O.
    Idle,
    Usb,
    Raid,
    Virtual,
}

impl DriveJob {
    pub(crate) fn run(&self) -> DriveOutcome {
        let facts = DriveFacts::find(Path::new("/sys"), &self.name);
        let serial = facts.serial();
        let sectors_moved = facts.sectors_moved();
        let has_worked = self.sectors_moved.is_some() && self.sectors_moved != sectors_moved;
        let is_awake = !facts.is_rotating() || has_worked || facts.has_requests_in_flight();

        let finding = match facts.route {
            DriveRoute::Usb => DriveFinding::Usb,
            DriveRoute::Raid => DriveFinding::Raid,
            DriveRoute::Virtual => DriveFinding::Virtual,
            _ if facts.is_suspended() => DriveFinding::Answer(DriveAnswer::Asleep),
            // Many disks restart their standby timer at a SMART command, and would never spin down.
            _ if !is_awake && !self.is_overdue => DriveFinding::Idle,
            _ => self
                .ask(&facts, &serial, is_awake)
                .map_or_else(DriveFinding::Error, DriveFinding::Answer),
        };
        DriveOutcome { serial, sectors_moved, finding }
    }

    fn ask(
        &self,
        facts: &DriveFacts,
        serial: &str,
        is_awake: bool,
    ) -> Result<DriveAnswer, DeviceError> {
        let device = DeviceFile::open(&Path::new("/dev").join(&self.name))?;
        let mut answer = match facts.route {
            DriveRoute::Nvme => nvme::read(|command| device.nvme(command)),
            DriveRoute::Ata => ata::read(|command| device.scsi(command), is_awake),
            _ => scsi::read(|command| device.scsi(command), serial),
        }?;

        if let DriveAnswer::Health(health) = &mut answer {
            add_size(facts, health);
        }
        Ok(answer)
    }
}

fn add_size(facts: &DriveFacts, health: &mut DriveHealth) {
    let Some(size) = facts.size() else { return };
    health.add("smartctl_device_capacity_bytes", Some(size.bytes));
    health.add("smartctl_device_capacity_blocks", Some(size.bytes / size.logical_block));
    for (kind, bytes) in [("logical", size.logical_block), ("physical", size.physical_block)] {
        health.add_labelled("smartctl_device_block_size", ("blocks_type", kind), Some(bytes));
    }
}
