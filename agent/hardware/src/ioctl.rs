//! The kernel's interfaces for passing a command to a device: linux/nvme_ioctl.h, scsi/sg.h and linux/ipmi.h.
//!
//! Devices are opened for reading, and data only ever flows from a drive to this program.

use crate::bmc::IpmiRequest;
use crate::drives::{NvmeCommand, ScsiCommand, ScsiReply};
use crate::error::DeviceError;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use std::ffi::{c_int, c_long, c_short, c_uint};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::ptr;

/// An open device node.
#[derive(Debug)]
pub(crate) struct DeviceFile {
    file: File,
    /// Tells the reply to the last IPMI request from a late one.
    message_id: c_long,
}

/// `struct nvme_passthru_cmd`.
#[repr(C)]
#[derive(Default)]
struct NvmePassthrough {
    opcode: u8,
    flags: u8,
    reserved: u16,
    namespace: u32,
    dwords_2_3: [u32; 2],
    metadata: u64,
    data: u64,
    metadata_len: u32,
    data_len: u32,
    dword_10: u32,
    dwords_11_15: [u32; 5],
    timeout_ms: u32,
    result: u32,
}

/// `struct sg_io_hdr`.
#[repr(C)]
#[derive(Default)]
struct SgIoHeader {
    interface_id: c_int,
    direction: c_int,
    command_len: u8,
    sense_len_max: u8,
    iovec_count: u16,
    data_len: c_uint,
    data: *mut u8,
    command: *const u8,
    sense: *mut u8,
    timeout_ms: c_uint,
    flags: c_uint,
    pack_id: c_int,
    user_pointer: *mut u8,
    status: u8,
    masked_status: u8,
    message_status: u8,
    sense_len: u8,
    host_status: u16,
    driver_status: u16,
    residue: c_int,
    duration_ms: c_uint,
    info: c_uint,
}

/// `struct ipmi_system_interface_addr`.
#[repr(C)]
struct IpmiAddress {
    kind: c_int,
    channel: c_short,
    lun: u8,
}

/// `struct ipmi_msg`.
#[repr(C)]
struct IpmiMessage {
    function: u8,
    command: u8,
    data_len: u16,
    data: *mut u8,
}

/// `struct ipmi_req`.
#[repr(C)]
struct IpmiSend {
    address: *const IpmiAddress,
    address_len: c_uint,
    message_id: c_long,
    message: IpmiMessage,
}

/// `struct ipmi_recv`.
#[repr(C)]
struct IpmiReceive {
    kind: c_int,
    address: *mut u8,
    address_len: c_uint,
    message_id: c_long,
    message: IpmiMessage,
}

impl DeviceFile {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
        Ok(Self { file, message_id: 0 })
    }

    /// Sends an admin command. It has the kernel's own timeout, since a shorter one would reset a slow controller.
    pub(crate) fn nvme(&self, command: &NvmeCommand) -> Result<Vec<u8>, DeviceError> {
        let mut data = vec![0_u8; command.reply_bytes.into()];
        let mut request = NvmePassthrough {
            opcode: command.opcode,
            namespace: command.namespace,
            data: data.as_mut_ptr().expose_provenance() as u64,
            data_len: command.reply_bytes.into(),
            dword_10: command.dword_10,
            ..NvmePassthrough::default()
        };

        // SAFETY: the request has the kernel's layout, and points to `data_len` bytes that outlive the call.
        let status = unsafe { libc::ioctl(self.file.as_raw_fd(), NVME_ADMIN, &raw mut request) };
        match Errno::result(status).map_err(io::Error::from)? {
            0 => Ok(data),
            _ => Err(DeviceError::Status { command: command.name, status: status.cast_unsigned() }),
        }
    }

    /// Sends a SCSI command. A refusal by the drive is a reply; only a failure to reach it is an error.
    pub(crate) fn scsi(&self, command: &ScsiCommand) -> Result<ScsiReply, DeviceError> {
        let mut data = vec![0_u8; command.reply_bytes.into()];
        let mut sense = vec![0_u8; SENSE_BYTES.into()];
        let mut header = SgIoHeader {
            interface_id: b'S'.into(),
            direction: if data.is_empty() { SG_NO_DATA } else { SG_FROM_DEVICE },
            command_len: u8::try_from(command.block.len()).expect("a command has 16 bytes at most"),
            sense_len_max: SENSE_BYTES,
            data_len: command.reply_bytes.into(),
            data: data.as_mut_ptr(),
            command: command.block.as_ptr(),
            sense: sense.as_mut_ptr(),
            timeout_ms: SCSI_TIMEOUT_MS,
            ..SgIoHeader::default()
        };

        // SAFETY: the header has the kernel's layout, and its three buffers have the stated lengths and outlive
        // the call.
        let status = unsafe { libc::ioctl(self.file.as_raw_fd(), SG_IO, &raw mut header) };
        Errno::result(status).map_err(io::Error::from)?;

        // Some adapters set a host status beside the drive's own CHECK CONDITION.
        sense.truncate(header.sense_len.into());
        if sense.is_empty() && header.host_status == SG_TIMED_OUT {
            return Err(io::Error::from(io::ErrorKind::TimedOut).into());
        }
        if sense.is_empty() && (header.host_status != 0 || header.status != 0) {
            let status = u32::from(header.host_status) << 16 | u32::from(header.status);
            return Err(DeviceError::Status { command: command.name, status });
        }

        // The residue is not used: some adapters get it wrong, and replies state their own length.
        Ok(ScsiReply { data, sense })
    }

    /// Sends a request to the BMC, and returns its reply, which begins with the completion code.
    pub(crate) fn ipmi(&mut self, request: &IpmiRequest) -> Result<Vec<u8>, DeviceError> {
        self.message_id += 1;
        let address =
            IpmiAddress { kind: IPMI_SYSTEM_INTERFACE, channel: IPMI_BMC, lun: request.lun };
        let mut data = request.data.clone();
        let send = IpmiSend {
            address: ptr::from_ref(&address),
            address_len: c_uint::try_from(size_of::<IpmiAddress>()).expect("it has 8 bytes"),
            message_id: self.message_id,
            message: IpmiMessage {
                function: request.function,
                command: request.command,
                data_len: u16::try_from(data.len()).expect("a request has 6 bytes at most"),
                data: data.as_mut_ptr(),
            },
        };

        // SAFETY: the request has the kernel's layout, and its address and data outlive the call, which copies them.
        let status = unsafe { libc::ioctl(self.file.as_raw_fd(), IPMI_SEND, &raw const send) };
        Errno::result(status).map_err(io::Error::from)?;
        loop {
            if let Some(reply) = self.receive_ipmi()? {
                return Ok(reply);
            }
        }
    }

    /// Waits for one message. Returns it if it answers the last request.
    fn receive_ipmi(&self) -> io::Result<Option<Vec<u8>>> {
        match poll(&mut [PollFd::new(self.file.as_fd(), PollFlags::POLLIN)], IPMI_TIMEOUT_MS) {
            Ok(0) => return Err(io::ErrorKind::TimedOut.into()),
            Err(Errno::EINTR) => return Ok(None),
            outcome => outcome?,
        };

        let mut address = [0_u8; IPMI_ADDRESS_BYTES as usize];
        let mut data = vec![0_u8; IPMI_MESSAGE_BYTES.into()];
        let mut receive = IpmiReceive {
            kind: 0,
            address: address.as_mut_ptr(),
            address_len: IPMI_ADDRESS_BYTES,
            message_id: 0,
            message: IpmiMessage {
                function: 0,
                command: 0,
                data_len: IPMI_MESSAGE_BYTES,
                data: data.as_mut_ptr(),
            },
        };

        // SAFETY: the request has the kernel's layout, and both buffers have the stated lengths and outlive the call.
        let status = unsafe { libc::ioctl(self.file.as_raw_fd(), IPMI_RECEIVE, &raw mut receive) };
        Errno::result(status)?;
        data.truncate(receive.message.data_len.into());
        Ok((receive.message_id == self.message_id).then_some(data))
    }
}

const _: () = assert!(size_of::<NvmePassthrough>() == 72);
const _: () = assert!(size_of::<SgIoHeader>() == if size_of::<usize>() == 8 { 88 } else { 64 });

const NVME_ADMIN: libc::Ioctl = libc::_IOWR::<NvmePassthrough>(b'N' as u32, 0x41);
const SG_IO: libc::Ioctl = 0x2285;
const SG_NO_DATA: c_int = -1;
const SG_FROM_DEVICE: c_int = -3;
const SG_TIMED_OUT: u16 = 3;
const SENSE_BYTES: u8 = 32;
/// As long as smartctl's. The kernel resets a drive when this ends, so it must not be short.
const SCSI_TIMEOUT_MS: c_uint = 60_000;
const IPMI_SEND: libc::Ioctl = libc::_IOR::<IpmiSend>(b'i' as u32, 13);
const IPMI_RECEIVE: libc::Ioctl = libc::_IOWR::<IpmiReceive>(b'i' as u32, 11);
const IPMI_SYSTEM_INTERFACE: c_int = 0x0c;
const IPMI_BMC: c_short = 0x0f;
const IPMI_ADDRESS_BYTES: c_uint = 40;
const IPMI_MESSAGE_BYTES: u16 = 272;
/// The driver gives up by itself after retrying for 5 s at a time.
const IPMI_TIMEOUT_MS: u16 = 20_000;
