//! SAS: informational exceptions and log pages (SPC-4, 7.3; SBC-3, 6.3).

use super::health::{
    BYTES_READ, BYTES_WRITTEN, DriveAnswer, DriveHealth, PERCENTAGE_USED, POWER_CYCLES,
    POWER_ON_SECONDS, TEMPERATURE,
};
use super::sense::{ILLEGAL_REQUEST, NOT_READY, ScsiCommand, ScsiReply, SenseCode, UNIT_ATTENTION};
use super::sysfs::TRANSLATED_NVME;
use crate::bytes::{big_endian, text};
use crate::error::DeviceError;

/// The parameters of a log page, after its header. Empty if the drive lacks the page.
#[derive(Debug, Default)]
struct LogPage {
    parameters: Vec<u8>,
}

/// A drive with the list of its log pages.
struct ScsiDrive<F> {
    send: F,
    pages: Vec<u8>,
}

/// `serial` is from the kernel's copy of VPD page 0x80.
pub(crate) fn read(
    send: impl FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>,
    serial: &str,
) -> Result<DriveAnswer, DeviceError> {
    let mut drive = ScsiDrive { send, pages: Vec::new() };

    // Neither of these two commands changes the power condition.
    let condition = drive.read(&command("REQUEST SENSE", &[0x03, 0, 0, 0, 18, 0], 18))?;
    let condition = SenseCode::parse(&condition).unwrap_or_default();
    let readiness = drive.send(&command("TEST UNIT READY", &[0; 6], 0))?;
    if is_asleep(condition) || SenseCode::parse(&readiness.sense).is_some_and(is_asleep) {
        return Ok(DriveAnswer::Asleep);
    }

    let inquiry = drive.read(&command("INQUIRY", &[0x12, 0, 0, 0, 36, 0], 36))?;
    let mut health = parse_inquiry(&inquiry, serial).ok_or(DeviceError::Malformed("INQUIRY"))?;
    drive.pages = drive.read_page(SUPPORTED_PAGES)?.parameters;

    // A drive without the page of exceptions can still report one as its sense.
    let exception = drive.page(EXCEPTIONS_PAGE)?.parameter(0).and_then(<[u8]>::first).copied();
    let has_failed = [exception, Some(condition.code)].iter().flatten().any(is_exception);
    if exception.is_none() && !has_failed {
        return Ok(DriveAnswer::NoSmart);
    }
    health.has_passed = !has_failed;

    // The verdict of a dying drive must not depend on its other answers.
    match add_figures(&mut drive, &mut health) {
        Err(why) if health.has_passed => Err(why),
        _ => Ok(DriveAnswer::Health(Box::new(health))),
    }
}

/// Standby, by timer or by command, or stopped.
fn is_asleep(sense: SenseCode) -> bool {
    match sense.code {
        0x5e => matches!(sense.qualifier, 0x02 | 0x04 | 0x09 | 0x0a | 0x43 | 0x45),
        0x04 => sense.key == NOT_READY && matches!(sense.qualifier, 0x02 | 0x11),
        _ => false,
    }
}

/// A predicted failure, or a warning such as overheating. smartctl fails a drive for both.
fn is_exception(code: &u8) -> bool {
    matches!(code, 0x5d | 0x0b)
}

fn parse_inquiry(inquiry: &[u8], serial: &str) -> Option<DriveHealth> {
    let vendor = text(inquiry, 8..16)?;
    let product = text(inquiry, 16..32)?;
    let model = format!("{vendor} {product}");
    let mut health = DriveHealth::new("scsi", "SCSI", model.trim(), serial.to_owned());
    health.labels.extend([
        ("scsi_vendor", vendor),
        ("scsi_product", product),
        ("scsi_revision", text(inquiry, 32..36)?),
    ]);
    Some(health)
}

fn add_figures<F>(drive: &mut ScsiDrive<F>, health: &mut DriveHealth) -> Result<(), DeviceError>
where
    F: FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>,
{
    // 255 means that the drive does not know.
    let temperatures = drive.page(TEMPERATURE_PAGE)?;
    let celsius = |code| temperatures.parameter(code)?.get(1).copied().filter(|c| *c != 255);
    health.celsius = celsius(0).map(i32::from);
    let trip = celsius(1).filter(|c| *c > 0).map(u128::from);
    health.add_labelled(TEMPERATURE, ("temperature_type", "drive_trip"), trip);

    for (page, metrics) in ERROR_COUNTERS {
        let page = drive.page(page)?;
        for (code, metric) in ERROR_COUNTER_CODES.into_iter().zip(metrics) {
            health.add(metric, page.number(code));
        }
    }
    health.add(POWER_CYCLES, drive.page(START_STOP_PAGE)?.number(4));

    let scans = drive.page(BACKGROUND_SCAN_PAGE)?;
    let minutes = scans.parameter(0).and_then(|status| big_endian(status, 0..4));
    health.add(POWER_ON_SECONDS, minutes.map(|minutes| 60 * minutes));

    let media = drive.page(SOLID_STATE_PAGE)?;
    health.add(PERCENTAGE_USED, media.parameter(1).and_then(|used| big_endian(used, 3..4)));

    // An NVMe drive has no list of defects, and an adapter may refuse the command for it in any way.
    if health.labels.iter().any(|(name, text)| *name == "scsi_vendor" && text == TRANSLATED_NVME) {
        return Ok(());
    }

    // Only the header of the grown list is read.
    let block = [0x37, 0, GROWN_LIST | 4, 0, 0, 0, 0, 0, 4, 0];
    let defects = drive.read(&command("READ DEFECT DATA", &block, 4))?;
    health.add("smartctl_scsi_grown_defect_list", count_defects(&defects));
    Ok(())
}

fn count_defects(header: &[u8]) -> Option<u128> {
    let flags = header.get(1).filter(|flags| *flags & 0x18 == GROWN_LIST)?;
    let descriptor_bytes = match flags & 7 {
        0 => 4,
        1..=5 => 8,
        _ => return None,
    };
    Some(big_endian(header, 2..4)? / descriptor_bytes)
}

fn command(name: &'static str, block: &[u8], reply_bytes: u16) -> ScsiCommand {
    ScsiCommand { name, block: block.to_vec(), reply_bytes }
}

impl<F: FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>> ScsiDrive<F> {
    /// After a reset, a drive refuses one command to say so.
    fn send(&mut self, command: &ScsiCommand) -> Result<ScsiReply, DeviceError> {
        let reply = (self.send)(command)?;
        if reply.has_key(UNIT_ATTENTION) { (self.send)(command) } else { Ok(reply) }
    }

    /// Returns no data if the drive lacks the command, or for defects, the list.
    fn read(&mut self, command: &ScsiCommand) -> Result<Vec<u8>, DeviceError> {
        let reply = self.send(command)?;
        let lacks_list = SenseCode::parse(&reply.sense).is_some_and(|sense| sense.code == 0x1c);
        if reply.has_key(ILLEGAL_REQUEST) || lacks_list && reply.data.iter().all(|byte| *byte == 0)
        {
            return Ok(Vec::new());
        }
        reply.into_data(command)
    }

    /// Reads a page, if the drive lists it.
    fn page(&mut self, page: u8) -> Result<LogPage, DeviceError> {
        if self.pages.contains(&page) { self.read_page(page) } else { Ok(LogPage::default()) }
    }

    fn read_page(&mut self, page: u8) -> Result<LogPage, DeviceError> {
        let block = [0x4d, 0, CUMULATIVE_VALUES | page, 0, 0, 0, 0, 0, LOG_BYTES, 0];
        let data = self.read(&command("LOG SENSE", &block, LOG_BYTES.into()))?;
        let Some(([code, _subpage, high, low], parameters)) = data.split_first_chunk() else {
            return Ok(LogPage::default());
        };
        if code & 0x3f != page {
            return Err(DeviceError::Malformed("LOG SENSE"));
        }

        let length = u16::from_be_bytes([*high, *low]).into();
        Ok(LogPage { parameters: parameters.iter().copied().take(length).collect() })
    }
}

impl LogPage {
    /// Each parameter has a code of two bytes, flags, a length, and its value.
    fn parameter(&self, wanted: u16) -> Option<&[u8]> {
        let mut rest = self.parameters.as_slice();
        loop {
            let ([high, low, _flags, length], values) = rest.split_first_chunk()?;
            let (value, following) = values.split_at_checked((*length).into())?;
            if u16::from_be_bytes([*high, *low]) == wanted {
                return Some(value);
            }
            rest = following;
        }
    }

    fn number(&self, code: u16) -> Option<u128> {
        let value = self.parameter(code).filter(|value| (1..=16).contains(&value.len()))?;
        big_endian(value, 0..value.len())
    }
}

const SUPPORTED_PAGES: u8 = 0x00;
const TEMPERATURE_PAGE: u8 = 0x0d;
const START_STOP_PAGE: u8 = 0x0e;
const SOLID_STATE_PAGE: u8 = 0x11;
const BACKGROUND_SCAN_PAGE: u8 = 0x15;
const EXCEPTIONS_PAGE: u8 = 0x2f;
const CUMULATIVE_VALUES: u8 = 0x40;
/// The wanted parameters are the first of their pages, and some drives refuse more than this.
const LOG_BYTES: u8 = 252;
const GROWN_LIST: u8 = 0x08;
const ERROR_COUNTER_CODES: [u16; 5] = [0, 1, 2, 5, 6];
const ERROR_COUNTERS: [(u8, [&str; 5]); 2] = [
    (
        0x02,
        [
            "smartctl_write_errors_corrected_by_eccfast",
            "smartctl_write_errors_corrected_by_eccdelayed",
            "smartctl_write_errors_corrected_by_rereads_rewrites",
            BYTES_WRITTEN,
            "smartctl_write_total_uncorrected_errors",
        ],
    ),
    (
        0x03,
        [
            "smartctl_read_errors_corrected_by_eccfast",
            "smartctl_read_errors_corrected_by_eccdelayed",
            "smartctl_read_errors_corrected_by_rereads_rewrites",
            BYTES_READ,
            "smartctl_read_total_uncorrected_errors",
        ],
    ),
];
