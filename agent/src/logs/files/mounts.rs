//! The mount table, which says without touching a path whether a call on it can hang.

#![deny(clippy::indexing_slicing)]

use crate::kernel::text::unescape_octal;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use strobe_wire::shared_sort::SharedSort;

/// The mounts of this process.
#[derive(Debug, Default)]
pub(super) struct LogMountTable {
    /// Sorted by the length of the mount point, longest first.
    mounts: Vec<LogMount>,
}

#[derive(Debug)]
pub(super) struct LogMount {
    pub(super) point: PathBuf,
    /// A server or a FUSE process answers the calls. It may hang, and inotify misses changes made elsewhere.
    pub(super) is_remote: bool,
}

pub(super) fn read_mounts() -> LogMountTable {
    LogMountTable::parse(&std::fs::read(MOUNTINFO).unwrap_or_default())
}

impl LogMountTable {
    /// Parses `/proc/self/mountinfo`.
    pub(super) fn parse(text: &[u8]) -> Self {
        // Of two mounts on one point the later is visible. The sort is stable, so it stays first.
        let lines = text.rsplit(|&byte| byte == b'\n');
        let mut mounts: Vec<LogMount> = lines.filter_map(parse_line).collect();
        mounts.shared_sort_by_key(|mount| std::cmp::Reverse(mount.point.as_os_str().len()));
        Self { mounts }
    }

    /// Returns the mount of a path without symbolic links.
    pub(super) fn find(&self, path: &Path) -> Option<&LogMount> {
        let bytes = path.as_os_str().as_encoded_bytes();
        self.mounts.iter().find(|mount| {
            let point = mount.point.as_os_str().as_encoded_bytes();
            let rest = bytes.strip_prefix(point);
            rest.is_some_and(|rest| point == b"/" || rest.first().is_none_or(|&next| next == b'/'))
        })
    }
}

fn parse_line(line: &[u8]) -> Option<LogMount> {
    let mut fields = line.split(|&byte| byte == b' ');
    let point = OsString::from_vec(unescape_octal(fields.nth(4)?)).into();
    let kind = fields.skip_while(|field| *field != b"-").nth(1)?;
    let is_remote = REMOTE_TYPES.iter().any(|prefix| kind.starts_with(prefix.as_bytes()));
    Some(LogMount { point, is_remote })
}

/// Prefixes of file system types.
const REMOTE_TYPES: [&str; 17] = [
    "9p", "afs", "autofs", "beegfs", "ceph", "cifs", "coda", "fuse", "gfs2", "gpfs", "lustre",
    "nfs", "ocfs2", "pvfs2", "smb", "vboxsf", "virtiofs",
];

pub(super) const MOUNTINFO: &str = "/proc/thread-self/mountinfo";
