//! The requests to a BMC: list its repository of sensor data records, and read each sensor.

use super::records::SensorRecord;
use crate::bytes::word;
use crate::error::DeviceError;
use std::collections::BTreeSet;

/// A request over the system interface.
#[derive(Debug)]
pub(crate) struct IpmiRequest {
    pub(crate) function: u8,
    pub(crate) lun: u8,
    pub(crate) command: u8,
    pub(crate) data: Vec<u8>,
}

/// All sensors with their last readings.
#[derive(Clone, Debug, Default)]
pub(crate) struct SensorTable {
    /// The repository's count and times of change when it was listed.
    version: Vec<u8>,
    pub(crate) sensors: Vec<BmcSensor>,
}

/// One sensor.
#[derive(Clone, Debug)]
pub(crate) struct BmcSensor {
    pub(super) record: SensorRecord,
    /// `None` if it is absent, switched off, or did not answer.
    pub(super) reading: Option<SensorReading>,
}

/// A reply to Get Sensor Reading.
#[derive(Clone, Copy, Debug)]
pub(super) struct SensorReading {
    pub(super) raw: u8,
    /// The thresholds that it is beyond, or the discrete states that hold.
    pub(super) bits: u16,
}

/// Lists a repository in parts, which needs a reservation.
struct RepositoryReader<'a, F> {
    send: &'a mut F,
    reservation: [u8; 2],
}

/// A part of a record.
struct RecordPart {
    next_id: u16,
    bytes: Vec<u8>,
}

/// Reads all sensors. The repository is listed only if it has changed since `table` was read.
pub(crate) fn read(
    mut send: impl FnMut(&IpmiRequest) -> Result<Vec<u8>, DeviceError>,
    mut table: SensorTable,
) -> Result<SensorTable, DeviceError> {
    let info = send(&storage_request(GET_REPOSITORY_INFO, &[]))?;
    let info = data_of(&info, "Get SDR Repository Info")?;
    let version = info.get(..13).ok_or(DeviceError::Malformed("Get SDR Repository Info"))?;

    // While a BMC restarts, its repository is empty. That must not end the alerts of its sensors.
    let is_empty = word(version, 1) == Some(0);
    if is_empty && !table.sensors.is_empty() {
        return Err(DeviceError::Malformed("Get SDR Repository Info"));
    }
    if !is_empty && table.version != version {
        let records = RepositoryReader { send: &mut send, reservation: [0; 2] }.list()?;
        let sensors = records.into_iter().map(|record| BmcSensor { record, reading: None });
        table = SensorTable { version: version.to_vec(), sensors: sensors.collect() };
    }

    let mut timeouts_in_a_row = 0;
    for BmcSensor { record, reading } in &mut table.sensors {
        // A sensor of another controller would need a bridged request. ipmi_exporter sends none either.
        let Some(address) = record.address else { continue };
        let reply = send(&IpmiRequest {
            function: SENSOR_FUNCTION,
            lun: address.lun,
            command: GET_SENSOR_READING,
            data: vec![address.number],
        })?;
        *reading = parse_reading(&reply);

        // The driver answers for a BMC that has stopped, each time after seconds.
        timeouts_in_a_row =
            if reply.first() == Some(&TIMED_OUT) { timeouts_in_a_row + 1 } else { 0 };
        if timeouts_in_a_row > TIMEOUTS_MAX {
            data_of(&reply, "Get Sensor Reading")?;
        }
    }
    Ok(table)
}

fn parse_reading(reply: &[u8]) -> Option<SensorReading> {
    let [0, raw, flags, states @ ..] = reply else { return None };
    let state = |index: usize| states.get(index).copied().unwrap_or(0);

    // The top bit is reserved, and many BMCs set it. Old ones set the whole byte when they do not use it.
    let high = state(1) & 0x7f;
    let bits = u16::from_le_bytes([state(0), if high == 0x7f { 0 } else { high }]);
    (flags & (SCANNING | UNAVAILABLE) == SCANNING).then_some(SensorReading { raw: *raw, bits })
}

impl<F: FnMut(&IpmiRequest) -> Result<Vec<u8>, DeviceError>> RepositoryReader<'_, F> {
    fn list(mut self) -> Result<Vec<SensorRecord>, DeviceError> {
        self.reserve()?;
        let mut records: Vec<SensorRecord> = Vec::new();
        let mut visited = BTreeSet::new();
        let mut id = 0;

        // Each record names the next one. Some BMCs' last record names the first.
        while id != LAST_RECORD && visited.insert(id) {
            if visited.len() > RECORDS_MAX {
                return Err(DeviceError::Malformed(GET_SDR_NAME));
            }
            let RecordPart { next_id, mut bytes } = self.read_part(id, 0, HEADER_BYTES)?;
            if let [_, _, _, kind, length] = *bytes.as_slice()
                && SensorRecord::is_sensor(kind)
            {
                let end = length.saturating_add(HEADER_BYTES).min(SENSOR_RECORD_BYTES_MAX);
                for offset in (HEADER_BYTES..end).step_by(PART_BYTES.into()) {
                    bytes.extend(self.read_part(id, offset, PART_BYTES.min(end - offset))?.bytes);
                }

                // A second record with the same id would be the same series.
                let is_new = |new: &SensorRecord| records.iter().all(|known| known.id != new.id);
                let record = SensorRecord::parse(&bytes).filter(is_new);
                records.extend(record);
            }
            id = next_id;
        }
        Ok(records)
    }

    /// A BMC without reservations refuses this, and accepts the id 0.
    fn reserve(&mut self) -> Result<(), DeviceError> {
        if let [0, low, high, ..] = *(self.send)(&storage_request(RESERVE_REPOSITORY, &[]))? {
            self.reservation = [low, high];
        }
        Ok(())
    }

    fn read_part(&mut self, id: u16, offset: u8, length: u8) -> Result<RecordPart, DeviceError> {
        let mut reply = Vec::new();
        for _ in 0..ATTEMPTS_MAX {
            let data = [self.reservation, id.to_le_bytes(), [offset, length]];
            reply = (self.send)(&storage_request(GET_SDR, data.as_flattened()))?;
            match reply.first() {
                // Any other program that lists the repository cancels the reservation.
                Some(&RESERVATION_CANCELLED) => self.reserve()?,
                Some(&BUSY) => {}
                _ => break,
            }
        }

        let data = data_of(&reply, GET_SDR_NAME)?;
        let part = word(data, 0).zip(data.get(2..2 + usize::from(length)));
        let (next_id, bytes) = part.ok_or(DeviceError::Malformed(GET_SDR_NAME))?;
        Ok(RecordPart { next_id, bytes: bytes.to_vec() })
    }
}

fn storage_request(command: u8, data: &[u8]) -> IpmiRequest {
    IpmiRequest { function: STORAGE_FUNCTION, lun: 0, command, data: data.to_vec() }
}

/// Returns what follows the completion code, if that means success.
fn data_of<'r>(reply: &'r [u8], command: &'static str) -> Result<&'r [u8], DeviceError> {
    match reply {
        [0, data @ ..] => Ok(data),
        [TIMED_OUT, ..] => Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into()),
        [code, ..] => Err(DeviceError::Status { command, status: (*code).into() }),
        [] => Err(DeviceError::Malformed(command)),
    }
}

const SENSOR_FUNCTION: u8 = 0x04;
const STORAGE_FUNCTION: u8 = 0x0a;
const GET_REPOSITORY_INFO: u8 = 0x20;
const RESERVE_REPOSITORY: u8 = 0x22;
const GET_SDR: u8 = 0x23;
const GET_SDR_NAME: &str = "Get SDR";
const GET_SENSOR_READING: u8 = 0x2d;
const BUSY: u8 = 0xc0;
const TIMED_OUT: u8 = 0xc3;
const RESERVATION_CANCELLED: u8 = 0xc5;
const SCANNING: u8 = 0x40;
const UNAVAILABLE: u8 = 0x20;
const LAST_RECORD: u16 = 0xffff;
const HEADER_BYTES: u8 = 5;
/// With the reply's own header, this fits the smallest message that an interface must carry.
const PART_BYTES: u8 = 16;
/// A name of the greatest length that its five bits can state ends here.
const SENSOR_RECORD_BYTES_MAX: u8 = 48 + 31;
const RECORDS_MAX: usize = 2048;
const ATTEMPTS_MAX: usize = 8;
const TIMEOUTS_MAX: u32 = 8;
