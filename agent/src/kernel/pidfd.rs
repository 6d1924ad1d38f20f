//! Learns how a process has ended that is not a child of this one: pidfd_open(2), and `PIDFD_GET_INFO` of Linux 6.15.

use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// Stays bound to its process, even if the pid is reused.
#[derive(Debug)]
pub(crate) struct ProcessHandle(OwnedFd);

/// The first version of `struct pidfd_info`.
#[repr(C)]
#[derive(Default)]
struct PidfdInfo {
    mask: u64,
    cgroup_id: u64,
    /// Its pids, users and groups.
    ids: [u32; 11],
    wait_status: i32,
}

impl ProcessHandle {
    pub(crate) fn open(pid: u64) -> Option<Self> {
        let pid = libc::pid_t::try_from(pid).ok()?;
        // SAFETY: the call takes two numbers, and touches no memory.
        let result = unsafe { libc::syscall(libc::SYS_pidfd_open, pid, 0) };
        let descriptor = i32::try_from(i128::from(result)).ok().filter(|number| *number >= 0)?;
        // SAFETY: the kernel has just made this descriptor, so nothing else owns it.
        Some(Self(unsafe { OwnedFd::from_raw_fd(descriptor) }))
    }

    /// Returns `None` until its parent has waited for it, and on an older kernel.
    pub(crate) fn exit_status(&self) -> Option<ExitStatus> {
        let mut info = PidfdInfo { mask: INFO_EXIT, ..PidfdInfo::default() };
        // SAFETY: the request names the size of `info`, so the kernel reads and writes no more than that.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), GET_INFO, &raw mut info) };
        (result == 0 && info.mask & INFO_EXIT != 0).then(|| ExitStatus::from_raw(info.wait_status))
    }
}

const GET_INFO: libc::Ioctl = libc::_IOWR::<PidfdInfo>(0xff, 11);
const INFO_EXIT: u64 = 1 << 3;
const _: () = assert!(size_of::<PidfdInfo>() == 64);
