//! The names of the kernel and the host, and a watch for the host being renamed.

use super::open_file::{FileShape, OpenFile, ReadBuffer};
use std::path::{Path, PathBuf};

/// The names of the kernel and the host, as uname(2) has them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Uname {
    /// `Linux`.
    pub sysname: String,
    /// The host's name.
    pub nodename: String,
    /// `6.18.44`.
    pub release: String,
    /// `#1 SMP PREEMPT_DYNAMIC …`.
    pub version: String,
    /// `x86_64`.
    pub machine: String,
    /// NIS domain, `(none)` as a rule.
    pub domainname: String,
}

impl Uname {
    /// Reads the names from `procfs`, which may be another machine's. uname(2) supplies those that it
    /// lacks.
    #[must_use]
    pub fn read(procfs: &Path) -> Self {
        let own = nix::sys::utsname::uname().ok();
        let text = |name: &str, own: Option<&std::ffi::OsStr>| {
            let file = std::fs::read(procfs.join("sys/kernel").join(name)).ok();
            match file.map(|bytes| String::from_utf8_lossy(&bytes).trim_end().to_owned()) {
                Some(text) if !text.is_empty() && text.len() <= 256 => text,
                _ => own.map(|own| own.to_string_lossy().into_owned()).unwrap_or_default(),
            }
        };

        let own = own.as_ref();
        Self {
            sysname: text("ostype", own.map(|own| own.sysname())),
            nodename: text("hostname", own.map(|own| own.nodename())),
            release: text("osrelease", own.map(|own| own.release())),
            version: text("version", own.map(|own| own.version())),
            machine: text("arch", own.map(|own| own.machine())),
            domainname: text("domainname", own.map(|own| own.domainname())),
        }
    }
}

/// The host's [`Uname`], kept up to date.
#[derive(Debug)]
pub(crate) struct KernelName {
    procfs: PathBuf,
    hostname: OpenFile,
    last: Vec<u8>,
    pub(crate) uname: Uname,
    next_ns: u64,
}

impl KernelName {
    pub(crate) fn new(procfs: &Path) -> Self {
        Self {
            procfs: procfs.to_owned(),
            hostname: OpenFile::new(procfs.join("sys/kernel/hostname"), FileShape::Line),
            last: Vec::with_capacity(256),
            uname: Uname::read(procfs),
            next_ns: 0,
        }
    }

    /// Looks at the host's name every [`REFRESH_NS`]. Returns whether it has changed.
    pub(crate) fn refresh(&mut self, now_ns: u64, buffer: &mut ReadBuffer) -> bool {
        if now_ns < self.next_ns {
            return false;
        }
        self.next_ns = now_ns.saturating_add(REFRESH_NS);

        // Reading all names allocates, so only the host name's open file is compared first.
        let Some(name) = self.hostname.read(buffer) else { return false };
        if name == self.last {
            return false;
        }

        let is_first_reading = self.last.is_empty();
        self.last.clear();
        self.last.extend_from_slice(name);
        let uname = Uname::read(&self.procfs);
        let renamed = uname != self.uname;
        self.uname = uname;
        renamed && !is_first_reading
    }
}

/// A name changes by hand, a few times in a host's life.
const REFRESH_NS: u64 = 10_000_000_000;
