//! A write and the fdatasync behind it in one system call: two linked io_uring operations.
//!
//! ```text
//! [write fd, bytes, at an offset] ──link──▶ [fsync fd, data only] ──▶ two completions
//! ```
//!
//! The kernel starts the sync when the whole write is done; a write that fails or is short breaks
//! the link, and the sync ends with ECANCELED (`io_uring_enter(2)`, `IOSQE_IO_LINK`). Both
//! completions are always reaped before the call returns, so the kernel never holds on to bytes
//! that are no longer ours. The remainder of a short write goes through plain system calls.

use crate::uring::CommitFault;
use io_uring::{IoUring, Probe, opcode, squeue, types};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;

/// An io_uring of two entries.
pub(crate) struct CommitRing(IoUring);

impl CommitRing {
    pub(crate) fn new() -> io::Result<Self> {
        let ring = IoUring::new(ENTRIES)?;

        // An old kernel may have io_uring but lack these operations.
        let mut probe = Probe::new();
        ring.submitter().register_probe(&mut probe)?;
        let known = [opcode::Write::CODE, opcode::Fsync::CODE];
        if known.iter().all(|code| probe.is_supported(*code)) {
            Ok(Self(ring))
        } else {
            Err(ErrorKind::Unsupported.into())
        }
    }

    /// Returns the bytes written: all of them, which are durable then, or fewer, which are not.
    pub(crate) fn write_sync(
        &mut self,
        file: &File,
        bytes: &[u8],
        at: u64,
    ) -> Result<usize, CommitFault> {
        let fd = types::Fd(file.as_raw_fd());

        // A length beyond 32 bits simply becomes a short write, which the caller completes.
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let write = opcode::Write::new(fd, bytes.as_ptr(), length).offset(at).build();
        let write = write.flags(squeue::Flags::IO_LINK).user_data(WRITE);
        let sync = opcode::Fsync::new(fd).flags(types::FsyncFlags::DATASYNC).build();

        // SAFETY: `bytes` and `file` outlive this call, and it does not return before both
        // completions are reaped or the kernel refused to take the operations at all.
        let pushed = unsafe { self.0.submission().push_multiple(&[write, sync.user_data(SYNC)]) };
        pushed.map_err(|why| CommitFault::Write(io::Error::other(why)))?;

        // Once the kernel has taken the operations it points into `bytes`, so no error may end the wait.
        let (mut written, mut synced, mut taken) = (None, None, false);
        while written.is_none() || synced.is_none() {
            match self.0.submit_and_wait(if taken { 1 } else { 2 }) {
                Ok(_) => taken = true,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                // An error means that nothing was taken; the ring is left as it was found.
                Err(error) if !taken => {
                    *self = Self::new().map_err(CommitFault::Write)?;
                    return Err(CommitFault::Write(error));
                }
                Err(_) => {}
            }

            for done in self.0.completion() {
                taken = true;
                match done.user_data() {
                    WRITE => written = Some(done.result()),
                    _ => synced = Some(done.result()),
                }
            }
        }

        // A short write cancels the sync, whose result then means nothing.
        let written = completion_result(written.unwrap_or(0)).map_err(CommitFault::Write)?;
        if written == bytes.len() {
            completion_result(synced.unwrap_or(0)).map_err(CommitFault::Sync)?;
        }
        Ok(written)
    }
}

/// Converts the result of a completion, which is a count or a negated errno.
fn completion_result(code: i32) -> io::Result<usize> {
    usize::try_from(code).map_err(|_| io::Error::from_raw_os_error(-code))
}

const ENTRIES: u32 = 2;
const WRITE: u64 = 1;
const SYNC: u64 = 2;
