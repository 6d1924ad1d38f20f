//! NVMe: Identify Controller, and the SMART / Health Information log page (NVM Express Base Specification 2.0).

use super::health::{
    BYTES_READ, BYTES_WRITTEN, DriveAnswer, DriveHealth, PERCENTAGE_USED, POWER_CYCLES,
    POWER_ON_SECONDS,
};
use crate::bytes::{little_endian, text, word};
use crate::error::DeviceError;

/// An admin command that reads.
#[derive(Debug)]
pub(crate) struct NvmeCommand {
    pub(crate) name: &'static str,
    pub(crate) opcode: u8,
    pub(crate) namespace: u32,
    pub(crate) dword_10: u32,
    pub(crate) reply_bytes: u16,
}

pub(crate) fn read(
    mut send: impl FnMut(&NvmeCommand) -> Result<Vec<u8>, DeviceError>,
) -> Result<DriveAnswer, DeviceError> {
    let mut health =
        parse_identity(&send(&IDENTIFY)?).ok_or(DeviceError::Malformed(IDENTIFY.name))?;
    add_log(&send(&HEALTH_LOG)?, &mut health).ok_or(DeviceError::Malformed(HEALTH_LOG.name))?;
    Ok(DriveAnswer::Health(Box::new(health)))
}

fn parse_identity(identity: &[u8]) -> Option<DriveHealth> {
    let model = text(identity, 24..64)?;
    let mut health = DriveHealth::new("nvme", "NVMe", &model, text(identity, 4..24)?);
    health.labels.push(("firmware_version", text(identity, 64..72)?));

    let capacity = little_endian(identity, 280..296).filter(|bytes| *bytes > 0);
    health.add("smartctl_device_nvme_capacity_bytes", capacity);
    Some(health)
}

fn add_log(log: &[u8], health: &mut DriveHealth) -> Option<()> {
    // As in smartctl, any critical warning fails the drive.
    health.has_passed = *log.first()? == 0;
    let kelvin = word(log, 1)?;
    health.celsius = (kelvin > 0).then(|| i32::from(kelvin) - 273);

    for (metric, field) in [
        ("smartctl_device_critical_warning", 0..1),
        ("smartctl_device_available_spare", 3..4),
        ("smartctl_device_available_spare_threshold", 4..5),
        (PERCENTAGE_USED, 5..6),
        (POWER_CYCLES, 112..128),
        ("smartctl_device_media_errors", 160..176),
        ("smartctl_device_num_err_log_entries", 176..192),
    ] {
        health.add(metric, Some(little_endian(log, field)?));
    }
    health.add(POWER_ON_SECONDS, little_endian(log, 128..144)?.checked_mul(3600));

    // A drive that does not count its data reports 0.
    for (metric, field) in [(BYTES_READ, 32..48), (BYTES_WRITTEN, 48..64)] {
        let units = little_endian(log, field).filter(|units| *units > 0);
        health.add(metric, units.and_then(|units| units.checked_mul(DATA_UNIT_BYTES)));
    }
    Some(())
}

const IDENTIFY: NvmeCommand =
    NvmeCommand { name: "Identify", opcode: 0x06, namespace: 0, dword_10: 1, reply_bytes: 4096 };
/// Page 2 for the whole controller. The upper half of dword 10 is the number of dwords, less one.
const HEALTH_LOG: NvmeCommand = NvmeCommand {
    name: "Get Log Page",
    opcode: 0x02,
    namespace: u32::MAX,
    dword_10: 127 << 16 | 2,
    reply_bytes: 512,
};
const DATA_UNIT_BYTES: u128 = 512_000;
