//! Full and compact sensor records (IPMI 2.0, 43.1 and 43.2). Offsets count from the record's header.

use crate::bytes::word;

/// What a sensor is.
#[derive(Clone, Debug)]
pub(super) struct SensorRecord {
    pub(super) id: u16,
    pub(super) name: String,
    /// `None` if another controller than the BMC owns it.
    pub(super) address: Option<SensorAddress>,
    /// The sensor type of table 42-3, such as fan or power supply.
    pub(super) kind: u8,
    /// The event/reading type of table 42-1, which says what its bits mean.
    pub(super) reading_type: u8,
    /// The states that a discrete sensor can report.
    pub(super) reading_mask: u16,
    pub(super) unit: SensorUnit,
    conversion: Option<ValueConversion>,
}

/// Where the BMC has a sensor.
#[derive(Clone, Copy, Debug)]
pub(super) struct SensorAddress {
    pub(super) lun: u8,
    pub(super) number: u8,
}

/// The units that have metrics of their own.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum SensorUnit {
    Celsius,
    Volts,
    Amperes,
    Watts,
    Rpm,
    Percent,
    Other,
}

/// The formula of 36.3: `L((M × raw + B × 10^b) × 10^r)`.
#[derive(Clone, Copy, Debug)]
struct ValueConversion {
    /// Unsigned, one's complement, or two's complement.
    raw_format: u8,
    factor: f64,
    offset: f64,
    scale: f64,
    linearization: u8,
}

impl SensorRecord {
    pub(super) fn is_sensor(record_type: u8) -> bool {
        matches!(record_type, FULL | COMPACT)
    }

    pub(super) fn parse(record: &[u8]) -> Option<Self> {
        let byte = |at: usize| record.get(at).copied();
        let is_full = byte(3)? == FULL;
        let reading_type = byte(13)?;
        let has_thresholds = reading_type == THRESHOLD;
        let address = SensorAddress { lun: byte(6)? & 3, number: byte(7)? };

        Some(Self {
            id: word(record, 0)?,
            name: parse_name(record.get(if is_full { 47 } else { 31 }..)?)?,
            address: (byte(5)? == BMC_ADDRESS).then_some(address),
            kind: byte(12)?,
            reading_type,
            reading_mask: if has_thresholds { 0 } else { word(record, 18)? },
            unit: if has_thresholds { parse_unit(byte(20)?, byte(21)?) } else { SensorUnit::Other },
            conversion: ValueConversion::parse(record).filter(|_| is_full && has_thresholds),
        })
    }

    /// Converts a raw reading. It is rounded to hundredths, as ipmi_exporter gets it from FreeIPMI.
    pub(super) fn value(&self, raw: u8) -> Option<f64> {
        let value = self.conversion?.apply(raw)?;
        Some((value * 100.0).round() / 100.0).filter(|value| value.is_finite())
    }
}

/// The first byte has the length. Names are Latin-1 in practice, and may end early with a zero.
fn parse_name(field: &[u8]) -> Option<String> {
    let (code, text) = field.split_first()?;
    let text = text.iter().take(usize::from(code & 0x1f)).take_while(|byte| **byte != 0);
    Some(text.map(|byte| char::from(*byte)).map(|c| if c.is_control() { '?' } else { c }).collect())
}

/// A rate or a modifier, as in litres a minute, makes it another unit.
fn parse_unit(flags: u8, base: u8) -> SensorUnit {
    let is_percent = flags & 1 == 1;
    let is_plain = flags & 0x3e == 0;
    match base {
        0 if is_percent => SensorUnit::Percent,
        _ if is_percent => SensorUnit::Other,
        // Many BMCs also call RPM "a minute".
        18 => SensorUnit::Rpm,
        1 if is_plain => SensorUnit::Celsius,
        4 if is_plain => SensorUnit::Volts,
        5 if is_plain => SensorUnit::Amperes,
        6 if is_plain => SensorUnit::Watts,
        _ => SensorUnit::Other,
    }
}

impl ValueConversion {
    fn parse(record: &[u8]) -> Option<Self> {
        let [linearization, m_low, m_high, b_low, b_high, _accuracy, exponents] =
            *record.get(23..)?.first_chunk()?;

        // M and B have 10 bits, and the exponents 4. Shifting them to the top and back extends their sign.
        let ten_bits = |low: u8, high: u8| {
            f64::from((u16::from_le_bytes([low, high >> 6]) << 6).cast_signed() >> 6)
        };
        let power = |top_nibble: u8| 10_f64.powi((top_nibble.cast_signed() >> 4).into());
        Some(Self {
            raw_format: record.get(20)? >> 6,
            factor: ten_bits(m_low, m_high),
            offset: ten_bits(b_low, b_high) * power(exponents << 4),
            scale: power(exponents),
            linearization: linearization & 0x7f,
        })
    }

    fn apply(self, raw: u8) -> Option<f64> {
        let raw = match self.raw_format {
            0 => f64::from(raw),
            1 if raw >= 0x80 => -f64::from(!raw),
            1 | 2 => f64::from(raw.cast_signed()),
            _ => return None,
        };

        let linear = (self.factor * raw + self.offset) * self.scale;
        Some(match self.linearization {
            0 => linear,
            1 => linear.ln(),
            2 => linear.log10(),
            3 => linear.log2(),
            4 => linear.exp(),
            5 => 10_f64.powf(linear),
            6 => linear.exp2(),
            7 => linear.recip(),
            8 => linear.powi(2),
            9 => linear.powi(3),
            10 => linear.sqrt(),
            11 => linear.cbrt(),
            // A non-linear sensor has other factors for each reading.
            _ => return None,
        })
    }
}

const FULL: u8 = 1;
const COMPACT: u8 = 2;
const BMC_ADDRESS: u8 = 0x20;
pub(super) const THRESHOLD: u8 = 1;
