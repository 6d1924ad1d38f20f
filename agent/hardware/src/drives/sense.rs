//! A SCSI command and its reply, with sense data in either format (SPC-4, 4.5). ATA commands travel in them too.

use crate::error::DeviceError;

/// A command that reads, or moves no data.
#[derive(Debug)]
pub(crate) struct ScsiCommand {
    pub(crate) name: &'static str,
    /// The command descriptor block.
    pub(crate) block: Vec<u8>,
    pub(crate) reply_bytes: u16,
}

/// What a drive has answered.
#[derive(Debug, Default)]
pub(crate) struct ScsiReply {
    pub(crate) data: Vec<u8>,
    /// Empty unless the status was CHECK CONDITION.
    pub(crate) sense: Vec<u8>,
}

/// A drive's reason for a status.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct SenseCode {
    pub(super) key: u8,
    pub(super) code: u8,
    pub(super) qualifier: u8,
}

impl ScsiReply {
    /// Returns the data of `command`, if that has succeeded.
    pub(super) fn into_data(self, command: &ScsiCommand) -> Result<Vec<u8>, DeviceError> {
        if self.sense.is_empty() {
            return Ok(self.data);
        }

        let sense = SenseCode::parse(&self.sense).ok_or(DeviceError::Malformed(command.name))?;
        if sense.key <= RECOVERED_ERROR {
            return Ok(self.data);
        }
        let status = u32::from_be_bytes([0, sense.key, sense.code, sense.qualifier]);
        Err(DeviceError::Status { command: command.name, status })
    }

    pub(super) fn has_key(&self, key: u8) -> bool {
        SenseCode::parse(&self.sense).is_some_and(|sense| sense.key == key)
    }
}

impl SenseCode {
    pub(super) fn parse(sense: &[u8]) -> Option<Self> {
        let [key, code, qualifier] = match sense.first()? & 0x7f {
            FIXED_FORMAT | 0x71 => [2, 12, 13],
            DESCRIPTOR_FORMAT | 0x73 => [1, 2, 3],
            _ => return None,
        };
        Some(Self {
            key: sense.get(key)? & 0x0f,
            code: *sense.get(code)?,
            qualifier: *sense.get(qualifier)?,
        })
    }
}

pub(super) const FIXED_FORMAT: u8 = 0x70;
pub(super) const DESCRIPTOR_FORMAT: u8 = 0x72;
const RECOVERED_ERROR: u8 = 1;
pub(super) const NOT_READY: u8 = 2;
pub(super) const ILLEGAL_REQUEST: u8 = 5;
pub(super) const UNIT_ATTENTION: u8 = 6;
