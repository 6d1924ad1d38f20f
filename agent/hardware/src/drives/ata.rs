//! SATA: SMART (ACS-3), sent through ATA PASS-THROUGH (16) (SAT-3, 12.2).

use super::health::{DriveAnswer, DriveHealth, PERCENTAGE_USED, POWER_CYCLES, POWER_ON_SECONDS};
use super::sense::{DESCRIPTOR_FORMAT, FIXED_FORMAT, ScsiCommand, ScsiReply, SenseCode};
use crate::bytes::{little_endian, text, word};
use crate::error::DeviceError;
use crate::report::SampleWriter;

/// One row of a drive's table of attributes.
#[derive(Debug)]
pub(crate) struct SmartAttribute {
    id: u8,
    flags: u16,
    /// Falls from about 100 as the drive ages.
    value: u8,
    worst: u8,
    threshold: u8,
    raw: u64,
}

/// The registers that a command without data answers in.
#[derive(Clone, Copy, PartialEq, Debug)]
struct AtaRegisters {
    status: u8,
    count: u8,
    lba_middle: u8,
    lba_high: u8,
}

/// `is_awake` says that the drive has no motor, or has just done I/O.
pub(crate) fn read(
    mut send: impl FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>,
    is_awake: bool,
) -> Result<DriveAnswer, DeviceError> {
    // An adapter that returns no registers leaves it open whether the drive spins.
    let power = registers(&send(&pass_through("CHECK POWER MODE", 0xe5, 0, 0, 0))?.sense);
    if power.map_or(!is_awake, |power| SPUN_DOWN.contains(&power.count)) {
        return Ok(DriveAnswer::Asleep);
    }

    let identity = read_data(&mut send, &pass_through("IDENTIFY DEVICE", 0xec, 0, 0, 1))?;
    let mut health = parse_identity(&identity).ok_or(DeviceError::Malformed("IDENTIFY DEVICE"))?;
    let has_bit_0 = |index: usize| word(&identity, 2 * index).is_some_and(|bits| bits & 1 == 1);
    if !has_bit_0(SMART_SUPPORTED_WORD) || !has_bit_0(SMART_ENABLED_WORD) {
        return Ok(DriveAnswer::NoSmart);
    }

    // A dying drive may fail to read its attributes, so its verdict is asked for first and is enough.
    let verdict = verdict(&send(&pass_through("SMART RETURN STATUS", SMART, 0xda, 0, 0))?);
    let values = match read_data(&mut send, &pass_through("SMART READ DATA", SMART, 0xd0, 0, 1)) {
        Err(_) if verdict == Some(false) => return Ok(DriveAnswer::Health(Box::new(health))),
        values => values?,
    };

    // Thresholds are obsolete in the standard, so a drive may refuse them.
    let thresholds = send(&pass_through("SMART READ THRESHOLDS", SMART, 0xd1, 1, 1))?.data;
    let attributes = parse_attributes(&values, &thresholds);
    let predicts_failure = |row: &SmartAttribute| row.is_failing() && row.flags & PREFAILURE != 0;
    health.has_passed = verdict.unwrap_or_else(|| !attributes.iter().any(predicts_failure));
    add_figures(&attributes, &mut health);

    let is_solid_state = word(&identity, 2 * ROTATION_WORD) == Some(1);
    if is_solid_state {
        let model = ata_text(&identity, MODEL_WORDS).unwrap_or_default();
        let used = standard_wear(&mut send)?.or_else(|| vendor_wear(&model, &attributes));
        health.add(PERCENTAGE_USED, used.map(u128::from));
    }

    health.attributes = attributes;
    health.attributes.retain(|row| row.name().is_some() || row.is_failing());
    Ok(DriveAnswer::Health(Box::new(health)))
}

fn read_data(
    send: &mut impl FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>,
    command: &ScsiCommand,
) -> Result<Vec<u8>, DeviceError> {
    send(command)?.into_data(command)
}

/// Builds a command that reads `sectors`, or with none asks for the registers.
fn pass_through(
    name: &'static str,
    command: u8,
    feature: u8,
    lba_low: u8,
    sectors: u8,
) -> ScsiCommand {
    let (protocol, transfer) = if sectors == 0 { (NON_DATA, CK_COND) } else { (PIO_IN, 2) };
    let [middle, high] = if command == SMART { SMART_KEY } else { [0, 0] };
    #[rustfmt::skip]
    let block = vec![
        0x85, protocol << 1, transfer | SECTORS_FROM_DEVICE, 0, feature, 0, sectors,
        0, lba_low, 0, middle, 0, high, 0, command, 0,
    ];
    ScsiCommand { name, block, reply_bytes: 512 * u16::from(sectors) }
}

/// Returns the registers of a command that has succeeded.
fn registers(sense: &[u8]) -> Option<AtaRegisters> {
    let [status, count, lba_middle, lba_high] = match sense.first()? & 0x7f {
        // The ATA Status Return descriptor follows the header.
        DESCRIPTOR_FORMAT if sense.get(8) == Some(&9) => [21, 13, 17, 19],
        FIXED_FORMAT if has_pass_through_information(SenseCode::parse(sense)?) => [4, 6, 10, 11],
        _ => return None,
    };
    let registers = AtaRegisters {
        status: *sense.get(status)?,
        count: *sense.get(count)?,
        lba_middle: *sense.get(lba_middle)?,
        lba_high: *sense.get(lba_high)?,
    };

    // Some adapters return zeros, which would read as "asleep". A drive that has answered is ready.
    (registers.status & (READY | ERROR) == READY).then_some(registers)
}

fn has_pass_through_information(sense: SenseCode) -> bool {
    sense.code == 0 && sense.qualifier == 0x1d
}

/// Returns whether the drive has passed, if the adapter has handed its answer on.
fn verdict(reply: &ScsiReply) -> Option<bool> {
    let registers = registers(&reply.sense)?;
    match [registers.lba_middle, registers.lba_high] {
        SMART_KEY => Some(true),
        THRESHOLD_EXCEEDED => Some(false),
        _ => None,
    }
}

fn parse_identity(identity: &[u8]) -> Option<DriveHealth> {
    let model = ata_text(identity, MODEL_WORDS)?;
    let mut health = DriveHealth::new("sat", "ATA", &model, ata_text(identity, 10..20)?);
    health.labels.push(("firmware_version", ata_text(identity, 23..27)?));
    let form_factor = FORM_FACTORS.get(usize::from(word(identity, 2 * 168)? & 0x0f));
    health.labels.extend(form_factor.map(|name| ("form_factor", (*name).to_owned())));

    let rpm = word(identity, 2 * ROTATION_WORD).filter(|rpm| (0x401..0xffff).contains(rpm));
    health.add("smartctl_device_rotation_rate", rpm.map(u128::from));
    Some(health)
}

/// Reads text from 16-bit words, each of which has its first character in the high byte.
fn ata_text(identity: &[u8], words: std::ops::Range<usize>) -> Option<String> {
    let pairs = identity.get(2 * words.start..2 * words.end)?.as_chunks().0;
    let swapped: Vec<u8> = pairs.iter().flat_map(|[low, high]| [*high, *low]).collect();
    text(&swapped, 0..swapped.len())
}

/// Both tables have 30 rows of 12 bytes after a revision number. A row with the id 0 is unused.
fn parse_attributes(values: &[u8], thresholds: &[u8]) -> Vec<SmartAttribute> {
    let rows = |table: &[u8]| table.get(2..362).unwrap_or(&[]).as_chunks::<12>().0.to_vec();
    let thresholds = rows(thresholds);

    let mut attributes: Vec<SmartAttribute> = Vec::new();
    for [id, flags_low, flags_high, value, worst, raw @ .., _reserved] in rows(values) {
        // A second row with the same id would be the same series.
        if id == 0 || attributes.iter().any(|known| known.id == id) {
            continue;
        }
        let threshold = thresholds.iter().find(|row| row[0] == id).map_or(0, |row| row[1]);
        let flags = u16::from_le_bytes([flags_low, flags_high]);
        let raw = raw.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        attributes.push(SmartAttribute { id, flags, value, worst, threshold, raw });
    }
    attributes
}

/// Makers put other things into the upper bytes of these raw values.
fn add_figures(attributes: &[SmartAttribute], health: &mut DriveHealth) {
    let raw = |id: u8| attributes.iter().find(|row| row.id == id).map(|row| row.raw);
    health.add(POWER_ON_SECONDS, raw(9).map(|hours| u128::from(hours & 0xff_ffff) * 3600));
    health.add(POWER_CYCLES, raw(12).map(u128::from));

    let celsius = |id: u8| i32::try_from(raw(id)? & 0xff).ok().filter(|c| (1..128).contains(c));
    health.celsius = celsius(194).or_else(|| celsius(190));
}

/// Reads the Percentage Used Endurance Indicator, on page 7 of the Device Statistics log.
fn standard_wear(
    send: &mut impl FnMut(&ScsiCommand) -> Result<ScsiReply, DeviceError>,
) -> Result<Option<u8>, DeviceError> {
    let mut read_log = |address: u8, sectors: u8| {
        let command = pass_through("SMART READ LOG", SMART, 0xd5, address, sectors);
        // A drive without the log refuses it.
        send(&command).map(|reply| reply.into_data(&command).unwrap_or_default())
    };

    // The directory has the number of pages of each log.
    if word(&read_log(0, 1)?, 2 * usize::from(STATISTICS_LOG)).is_none_or(|pages| pages < 8) {
        return Ok(None);
    }
    let log = read_log(STATISTICS_LOG, 8)?;
    let page = log.get(7 * 512..).filter(|page| page.get(2) == Some(&7)).unwrap_or(&[]);
    let is_valid = little_endian(page, 8..16).is_some_and(|statistic| statistic >> 62 == 0b11);
    Ok(page.get(8).copied().filter(|_| is_valid))
}

/// Without that log, wear is in an attribute that differs by maker and counts down from 100.
fn vendor_wear(model: &str, attributes: &[SmartAttribute]) -> Option<u8> {
    let model = model.to_ascii_lowercase();
    let (_, id) = WEAR_ATTRIBUTES.iter().find(|(maker, _)| model.starts_with(maker))?;
    100_u8.checked_sub(attributes.iter().find(|row| row.id == *id)?.value)
}

impl SmartAttribute {
    pub(super) fn write(&self, device: &str, out: &mut SampleWriter<'_>) {
        let is_set = |bit: usize| self.flags >> bit & 1 == 1;
        let flags = FLAGS.iter().enumerate();
        let letters =
            flags.clone().map(|(bit, (letter, _))| if is_set(bit) { *letter } else { '-' });
        let short: String =
            letters.chain((self.flags >> FLAGS.len() != 0).then_some('+')).collect();
        let long: Vec<_> =
            flags.filter(|(bit, _)| is_set(*bit)).map(|(_, (_, name))| *name).collect();
        let long = long.join(",");
        let id = self.id.to_string();

        for (kind, value) in [
            ("value", self.value.into()),
            ("worst", self.worst.into()),
            ("thresh", self.threshold.into()),
            ("raw", self.raw),
        ] {
            let labels = [
                ("device", device),
                ("attribute_id", &id),
                ("attribute_name", self.name().unwrap_or("Unknown_Attribute")),
                ("attribute_value_type", kind),
                ("attribute_flags_short", &short),
                ("attribute_flags_long", &long),
            ];
            out.sample("smartctl_device_attribute", &labels, value);
        }
    }

    fn name(&self) -> Option<&'static str> {
        NAMES.iter().find(|(id, _)| *id == self.id).map(|(_, name)| *name)
    }

    /// A threshold of 0 is never reached.
    fn is_failing(&self) -> bool {
        self.threshold > 0 && self.value <= self.threshold
    }
}

const SMART: u8 = 0xb0;
/// The middle and high LBA of every SMART command, and of the answer of a drive that has passed.
const SMART_KEY: [u8; 2] = [0x4f, 0xc2];
const THRESHOLD_EXCEEDED: [u8; 2] = [0xf4, 0x2c];
const NON_DATA: u8 = 3;
const PIO_IN: u8 = 4;
/// Asks for the registers as sense data.
const CK_COND: u8 = 0x20;
const SECTORS_FROM_DEVICE: u8 = 0x0c;
const READY: u8 = 0x40;
const ERROR: u8 = 0x01;
/// Standby, Standby_y, and a hybrid drive whose spindle is off.
const SPUN_DOWN: [u8; 3] = [0x00, 0x01, 0x40];
const MODEL_WORDS: std::ops::Range<usize> = 27..47;
const SMART_SUPPORTED_WORD: usize = 82;
const SMART_ENABLED_WORD: usize = 85;
const ROTATION_WORD: usize = 217;
const STATISTICS_LOG: u8 = 4;
const PREFAILURE: u16 = 1;
const FORM_FACTORS: [&str; 8] =
    ["", "5.25 inches", "3.5 inches", "2.5 inches", "1.8 inches", "< 1.8 inches", "mSATA", "M.2"];
const FLAGS: [(char, &str); 6] = [
    ('P', "prefailure"),
    ('O', "updated_online"),
    ('S', "performance"),
    ('R', "error_rate"),
    ('C', "event_count"),
    ('K', "auto_keep"),
];
/// The attributes that tell of health, as smartctl names them for a drive that is not in its database.
const NAMES: [(u8, &str); 16] = [
    (1, "Raw_Read_Error_Rate"),
    (5, "Reallocated_Sector_Ct"),
    (9, "Power_On_Hours"),
    (10, "Spin_Retry_Count"),
    (12, "Power_Cycle_Count"),
    (177, "Wear_Leveling_Count"),
    (184, "End-to-End_Error"),
    (187, "Reported_Uncorrect"),
    (188, "Command_Timeout"),
    (194, "Temperature_Celsius"),
    (196, "Reallocated_Event_Count"),
    (197, "Current_Pending_Sector"),
    (198, "Offline_Uncorrectable"),
    (199, "UDMA_CRC_Error_Count"),
    (232, "Available_Reservd_Space"),
    (233, "Media_Wearout_Indicator"),
];
/// By the start of the model's name. Crucial's begin with `CT`.
const WEAR_ATTRIBUTES: [(&str, u8); 5] =
    [("samsung", 177), ("intel", 233), ("micron", 202), ("crucial", 202), ("ct", 202)];
