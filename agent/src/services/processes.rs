//! The host's processes, each with its service and its use of resources.
//!
//! A scan asks for the CPU clock of each process, which costs far less than a file. Its files are read only if it is
//! new or has run since, and now and then.

use super::kind::ServiceKind;
use super::naming::{ServiceOwner, parse_cgroup};
use crate::collectors::common::FileRoots;
use crate::kernel::directory::DirectoryListing;
use crate::kernel::process_files::{ProcessStat, open_process_file, read_own_io, read_stat};
use crate::kernel::sysfs::read_text;
use crate::kernel::text::{lines, number, words};
use nix::fcntl::AtFlags;
use nix::sys::stat::fstatat;
use nix::sys::time::TimeSpec;
use nix::time::ClockId;
use nix::unistd::Pid;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

pub(super) struct HostProcesses {
    listing: DirectoryListing,
    own_cgroup: String,
    /// Whether the listed pids are those of the agent's own namespace, so that system calls understand them.
    has_own_pids: bool,
    /// Sorted by pid.
    pub(super) all: Vec<HostProcess>,
    /// Sorted. They are skipped until the list is next renewed.
    kernel_threads: Vec<u64>,
    scans: u64,
}

#[derive(Debug)]
pub(super) struct HostProcess {
    pub(super) pid: u64,
    pub(super) stat: ProcessStat,
    /// Its CPU time before `stat` was read.
    cpu_time: Option<TimeSpec>,
    pub(super) owner: Arc<ServiceOwner>,
    /// The bytes that it has read and written. `None` if that may not be known.
    io: Option<[u64; 2]>,
    pub(super) descriptors: Option<DescriptorUsage>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DescriptorUsage {
    pub(super) open: u64,
    pub(super) limit: u64,
}

/// What a process has used since the last scan.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProcessGrowth {
    pub(super) ticks: u64,
    pub(super) io: Option<[u64; 2]>,
}

impl HostProcesses {
    pub(super) fn new(roots: &FileRoots) -> Self {
        let own_file = read_text(&roots.procfs.join("self/cgroup")).unwrap_or_default();
        let own_pid = std::fs::read_link(roots.procfs.join("self"));
        Self {
            has_own_pids: own_pid.is_ok_and(|pid| pid == Path::new(&Pid::this().to_string())),
            listing: DirectoryListing::new(&roots.procfs),
            own_cgroup: parse_cgroup(&own_file).to_owned(),
            all: Vec::new(),
            kernel_threads: Vec::new(),
            scans: 0,
        }
    }

    /// Reads all processes. Returns their growth, in the order of `all`.
    pub(super) fn scan(&mut self, roots: &FileRoots) -> Vec<ProcessGrowth> {
        let is_first = self.scans == 0;
        let is_thorough = self.scans.is_multiple_of(THOROUGH_EVERY);
        self.scans += 1;
        if is_thorough {
            self.kernel_threads.clear();
        }

        let pids = self.list();
        let mut earlier = std::mem::take(&mut self.all).into_iter().peekable();
        let mut growth = Vec::new();
        let Some(procfs) = self.listing.dir() else { return growth };
        let mut text = [0; FILE_BYTES_MAX];

        for pid in pids {
            while earlier.next_if(|process| process.pid < pid).is_some() {}
            let known = earlier.next_if(|process| process.pid == pid);

            // A sleeping process can still lose memory or its parent, which a thorough scan notices.
            let cpu_time = self.has_own_pids.then(|| cpu_time_of(pid)).flatten();
            let stat = match &known {
                Some(known) if !is_thorough && cpu_time.is_some() && known.cpu_time == cpu_time => {
                    Some(known.stat)
                }
                _ => open_process_file(procfs, pid, b"stat")
                    .and_then(|file| read_stat(&file, &mut text)),
            };
            let Some(stat) = stat else { continue };
            if stat.is_kernel_thread {
                self.kernel_threads.push(pid);
            }
            if stat.is_kernel_thread || stat.has_ended() {
                continue;
            }

            let known = known.filter(|process| process.stat.started == stat.started);
            let ticks_before = known.as_ref().map(|process| process.stat.ticks);
            let io_before = known.as_ref().map(|process| process.io);

            // A new name means another program, whose starter may have changed its limits.
            let known = known.filter(|process| process.stat.name == stat.name);
            let has_run = known.is_none() || ticks_before != Some(stat.ticks);

            let mut process = HostProcess {
                pid,
                stat,
                cpu_time,
                owner: match &known {
                    Some(known) => Arc::clone(&known.owner),
                    None => self.owner_of(pid, &stat, roots),
                },
                io: io_before.flatten(),
                descriptors: known.and_then(|process| process.descriptors),
            };
            if has_run && io_before != Some(None) {
                process.read_io(procfs, &mut text);
            }
            if has_run || is_thorough || self.scans.is_multiple_of(IDLE_EVERY) {
                process.read_descriptors(procfs, &roots.procfs, is_thorough, &mut text);
            }

            // What was used before the agent started belongs to no interval.
            let ticks_before = ticks_before.unwrap_or(if is_first { stat.ticks } else { 0 });
            let io_before = if is_first { process.io } else { io_before.flatten() };
            growth.push(process.growth_since(ticks_before, io_before.unwrap_or_default()));
            self.all.push(process);
        }
        self.kernel_threads.sort_unstable();
        growth
    }

    /// Gives a server that is known only by its name a service of its own, with its children.
    pub(super) fn rename(&mut self, pid: u64, name: &str) {
        let Some(server) =
            self.find(pid).filter(|it| it.owner.cgroup.is_none() && it.owner.name != name)
        else {
            return;
        };
        let former = Arc::clone(&server.owner);
        let owner = Arc::new(ServiceOwner { name: name.to_owned(), ..ServiceOwner::default() });
        for process in self.all.iter_mut().filter(|it| it.pid == pid || it.stat.parent == pid) {
            if process.owner == former {
                process.owner = Arc::clone(&owner);
            }
        }
    }

    pub(super) fn find(&self, pid: u64) -> Option<&HostProcess> {
        self.all.get(self.all.binary_search_by_key(&pid, |process| process.pid).ok()?)
    }

    /// Returns whether no other process of the same service has started it.
    pub(super) fn is_leader(&self, process: &HostProcess) -> bool {
        self.find(process.stat.parent).is_none_or(|parent| parent.owner.name != process.owner.name)
    }

    fn list(&mut self) -> Vec<u64> {
        let mut pids = Vec::new();
        self.listing.for_each_name(|name| pids.extend(number(name)));
        pids.retain(|pid| self.kernel_threads.binary_search(pid).is_err());
        pids.sort_unstable();
        pids.truncate(PROCESSES_MAX);
        pids
    }

    fn owner_of(&self, pid: u64, stat: &ProcessStat, roots: &FileRoots) -> Arc<ServiceOwner> {
        // A server's workers belong to it, whatever it is called.
        let is_server = ServiceKind::of_process(stat.name.bytes()).is_some();
        if let Some(parent) =
            self.find(stat.parent).filter(|it| is_server && it.stat.name == stat.name)
        {
            return Arc::clone(&parent.owner);
        }

        let file = read_text(&roots.procfs.join(format!("{pid}/cgroup"))).unwrap_or_default();
        let cgroup = parse_cgroup(&file);

        // A container's name is looked up once, for the first of its processes.
        let mut owners = self.all.iter().rev().take(SIBLINGS_MAX).map(|process| &process.owner);
        let sibling = owners.find(|owner| owner.cgroup.as_deref() == Some(cgroup));
        let process = String::from_utf8_lossy(stat.name.bytes());
        sibling.cloned().unwrap_or_else(|| {
            Arc::new(ServiceOwner::of(&process, cgroup, &self.own_cgroup, roots))
        })
    }
}

impl HostProcess {
    fn read_io(&mut self, procfs: &File, text: &mut [u8]) {
        let [read_before, written_before] = self.io.unwrap_or_default();
        let io = read_own_io(procfs, self.pid, &self.stat, text);
        self.io = io.map(|[read, written]| [read.max(read_before), written.max(written_before)]);
    }

    fn read_descriptors(&mut self, procfs: &File, path: &Path, is_thorough: bool, text: &mut [u8]) {
        // Since Linux 6.2 the directory's size is their number, also for another user's process.
        let directory = format!("{}/fd", self.pid);
        let size = fstatat(procfs, directory.as_str(), AtFlags::empty()).ok();
        let open = match size.and_then(|found| u64::try_from(found.st_size).ok()) {
            Some(0) if !is_thorough && self.descriptors.is_none_or(|usage| !usage.is_high()) => {
                return;
            }
            Some(0) => std::fs::read_dir(path.join(directory)).ok().map(|all| all.count() as u64),
            open => open,
        };

        // A process may raise its limit at any time, which matters only when it is near the old one.
        let known =
            self.descriptors.zip(open).map(|(usage, open)| DescriptorUsage { open, ..usage });
        self.descriptors = known.filter(|usage| !usage.is_high() && !is_thorough).or_else(|| {
            let length = open_process_file(procfs, self.pid, b"limits")?.read_at(text, 0).ok()?;
            Some(DescriptorUsage { open: open?, limit: parse_limit(text.get(..length)?)? })
        });
    }

    fn growth_since(&self, ticks: u64, [read_before, written_before]: [u64; 2]) -> ProcessGrowth {
        ProcessGrowth {
            ticks: self.stat.ticks.saturating_sub(ticks),
            io: self.io.map(|[read, written]| {
                [read.saturating_sub(read_before), written.saturating_sub(written_before)]
            }),
        }
    }
}

impl DescriptorUsage {
    pub(super) fn share(self) -> f64 {
        self.open as f64 / self.limit as f64
    }

    pub(super) fn is_high(self) -> bool {
        self.open >= self.limit / 2
    }
}

/// Returns the CPU time of all threads of a process, to the nanosecond. Anybody may ask for it.
fn cpu_time_of(pid: u64) -> Option<TimeSpec> {
    ClockId::pid_cpu_clock_id(Pid::from_raw(pid.try_into().ok()?)).and_then(ClockId::now).ok()
}

/// Returns the soft limit on descriptors. A sandbox sets a tiny one on purpose, as sshd's does, which is no limit to watch.
pub(super) fn parse_limit(limits: &[u8]) -> Option<u64> {
    let line = lines(limits).find_map(|line| line.strip_prefix(b"Max open files"))?;
    number(words(line).next()?).filter(|limit| *limit >= LIMIT_MIN)
}

const PROCESSES_MAX: usize = 65_536;
const FILE_BYTES_MAX: usize = 2048;
/// Every so many scans read what seldom changes.
const THOROUGH_EVERY: u64 = 10;
/// A process can open descriptors in less than a tick of CPU time, so an idle one is asked every so many scans.
const IDLE_EVERY: u64 = 3;
const SIBLINGS_MAX: usize = 256;
const LIMIT_MIN: u64 = 16;
