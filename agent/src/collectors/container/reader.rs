//! Reads the files of containers' control groups and processes.
//!
//! No file stays open: each would hold a page of the kernel's memory, which counts against the agent's limit.

use super::files::{ContainerFile, Controller, TICK_NS, VERSION_1, VERSION_2};
use crate::collectors::common::FileRoots;
use crate::kernel::sysfs::{list_names, read_text};
use crate::kernel::text::{lines, number, words};
use nix::fcntl::{OFlag, open, openat};
use nix::sys::stat::Mode;
use std::collections::HashMap;
use std::fs::File;
use std::io::Read;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The hierarchies, and what all containers share.
#[derive(Debug)]
pub(super) struct ContainerReader {
    pub(super) files: &'static [ContainerFile],
    /// The hierarchy in which groups are found, and their members.
    pub(super) main: PathBuf,
    hierarchies: Vec<(Controller, OwnedFd)>,
    procfs: PathBuf,
    disks: PathBuf,
    /// The `device` label of each disk, by its number as in `8:0`.
    disk_names: HashMap<Box<[u8]>, String>,
    text: Vec<u8>,
}

/// The processes of a group and of those below it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GroupMembers {
    pub(super) count: u64,
    /// The one with the lowest id, which is usually the oldest.
    pub(super) first: Option<u64>,
}

/// Where a group is in one hierarchy, if that is not where it is in the main one.
#[derive(Debug)]
pub(super) struct OtherPath {
    pub(super) controller: Controller,
    pub(super) path: String,
}

impl ContainerReader {
    /// Returns `None` on a host without control groups.
    pub(super) fn new(roots: &FileRoots) -> Option<Self> {
        let root = roots.sysfs.join("fs/cgroup");

        // Only the root of a version 2 hierarchy has this file.
        let (files, mounts) = match root.join("cgroup.controllers").exists() {
            true => (VERSION_2, &[(Controller::Unified, "")][..]),
            false => (VERSION_1, &VERSION_1_MOUNTS[..]),
        };
        let (mut main, mut hierarchies) = (None, Vec::new());
        for (controller, name) in mounts {
            if let Ok(directory) = open(&root.join(name), DIRECTORY, Mode::empty()) {
                main.get_or_insert_with(|| root.join(name));
                hierarchies.push((*controller, directory));
            }
        }

        Some(Self {
            files,
            main: main?,
            hierarchies,
            procfs: roots.procfs.clone(),
            disks: roots.sysfs.join("class/block"),
            disk_names: HashMap::new(),
            text: Vec::new(),
        })
    }

    /// Opens a group's directory, which saves each of its files the walk along the path.
    pub(super) fn open_group(&self, controller: Controller, path: &str) -> Option<OwnedFd> {
        let (_, hierarchy) = self.hierarchies.iter().find(|(known, _)| *known == controller)?;
        openat(hierarchy, path, DIRECTORY, Mode::empty()).ok()
    }

    pub(super) fn members(&mut self, path: &str) -> GroupMembers {
        let (mut members, mut unread) = (GroupMembers::default(), vec![self.main.join(path)]);
        for _ in 0..SUBGROUPS_MAX {
            let Some(group) = unread.pop() else { break };
            for pid in lines(self.read_whole(&group.join("cgroup.procs")).unwrap_or(&[]))
                .filter_map(number)
            {
                members.count += 1;

                // 0 stands for a process that is not visible in the agent's namespace.
                if pid != 0 && members.first.is_none_or(|first| pid < first) {
                    members.first = Some(pid);
                }
            }

            // A directory has two links, and one more for each below it.
            if group.metadata().is_ok_and(|found| found.nlink() != 2) {
                let entries = std::fs::read_dir(group).into_iter().flatten().flatten();
                let below = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
                unread.extend(below.map(|entry| entry.path()).take(SUBGROUPS_MAX));
            }
        }
        members
    }

    /// Returns where version 1 has put a process in the hierarchies that lack the group's own path, as LXC does.
    pub(super) fn other_paths(&mut self, path: &str, pid: u64) -> Vec<OtherPath> {
        let is_lacking = |(it, _): &&(Controller, &str)| self.open_group(*it, path).is_none();
        let lacking: Vec<_> = VERSION_1_MOUNTS.iter().filter(is_lacking).collect();
        let (file, name) =
            (self.of_process(pid, "cgroup"), path.rsplit('/').next().unwrap_or(path));
        let text = String::from_utf8_lossy(self.read_whole(&file).unwrap_or(&[]));

        let find = |mount: &str| {
            text.lines().find_map(|line| {
                let (controllers, own) = line.split_once(':')?.1.split_once(":/")?;
                let is_meant = controllers.split(',').any(|controller| controller == mount);
                is_meant.then(|| own.get(..own.find(name)? + name.len()).map(str::to_owned))?
            })
        };
        lacking
            .into_iter()
            .filter_map(|(it, mount)| Some(OtherPath { controller: *it, path: find(mount)? }))
            .collect()
    }

    /// Identifies a process's network namespace. The link in `ns` would need the right to trace the process, but
    /// each namespace's `net/dev` has an inode of its own.
    pub(super) fn network_of(&self, pid: u64) -> Option<u64> {
        Some(self.of_process(pid, "net/dev").metadata().ok()?.ino())
    }

    /// Reads the counters of a network namespace, if the process is still in it.
    pub(super) fn read_network<'t>(
        &self,
        pid: u64,
        network: u64,
        text: &'t mut [u8],
    ) -> Option<&'t [u8]> {
        let mut file = File::open(self.of_process(pid, "net/dev")).ok()?;
        file.metadata().ok().filter(|found| found.ino() == network)?;

        // The kernel hands out whole lines, as many as fit into a page.
        let mut length = 0;
        loop {
            let piece = file.read(text.get_mut(length..)?).ok()?;
            length += piece;
            if piece < NETWORK_PIECE_BYTES_MIN {
                return text.get(..length);
            }
        }
    }

    /// Returns when a container started, in seconds since the epoch. The time of its directory is that at which
    /// the kernel last loaded it into its cache, which may be later.
    pub(super) fn start_time(&mut self, path: &str, pid: Option<u64>) -> Option<u64> {
        let created = u64::try_from(self.main.join(path).metadata().ok()?.mtime()).ok()?;
        Some(pid.and_then(|pid| self.process_start(pid)).map_or(created, |it| it.min(created)))
    }

    /// Returns the `device` label of a disk.
    pub(super) fn disk_name(&mut self, number: &[u8]) -> &str {
        if !self.disk_names.contains_key(number) {
            // A number may have been given to another disk since the last listing.
            self.disk_names.clear();
            for name in list_names(&self.disks) {
                if let Some(number) = read_text(&self.disks.join(&name).join("dev")) {
                    self.disk_names.insert(number.as_bytes().into(), format!("/dev/{name}"));
                }
            }
        }
        let unknown = || String::from_utf8_lossy(number).into_owned();
        self.disk_names.entry(number.into()).or_insert_with(unknown)
    }

    fn process_start(&mut self, pid: u64) -> Option<u64> {
        // The fields are counted from the command's closing bracket, because it may hold anything.
        let stat = self.read_whole(&self.of_process(pid, "stat"))?;
        let after_command = stat.rsplit(|byte| *byte == b')').next()?;
        let since_boot_ns =
            number(words(after_command).nth(START_TIME_FIELD)?)?.checked_mul(TICK_NS)?;

        let now_ns = u64::try_from(crate::clock::wall_ns()).ok()?;
        let age_ns = crate::clock::boottime_ns().checked_sub(since_boot_ns)?;
        Some(now_ns.checked_sub(age_ns)? / SECOND_NS)
    }

    fn of_process(&self, pid: u64, file: &str) -> PathBuf {
        self.procfs.join(format!("{pid}/{file}"))
    }

    fn read_whole(&mut self, path: &Path) -> Option<&[u8]> {
        self.text.clear();
        File::open(path).ok()?.take(MEMBERS_BYTES_MAX).read_to_end(&mut self.text).ok()?;
        Some(&self.text)
    }
}

/// Reads a group's file, which the kernel hands out in one piece.
pub(super) fn read_group_file<'t>(
    group: &OwnedFd,
    file: &ContainerFile,
    text: &'t mut [u8],
) -> Option<&'t [u8]> {
    let file = openat(group, file.name, OFlag::O_RDONLY | OFlag::O_CLOEXEC, Mode::empty()).ok()?;
    let length = nix::unistd::read(file, text).ok()?;
    text.get(..length)
}

/// `cpu` and `cpuacct` are links where both are mounted together.
const VERSION_1_MOUNTS: [(Controller, &str); 6] = [
    (Controller::CpuTime, "cpuacct"),
    (Controller::Memory, "memory"),
    (Controller::Cpu, "cpu"),
    (Controller::Blocks, "blkio"),
    (Controller::Pids, "pids"),
    (Controller::Unified, "unified"),
];
const DIRECTORY: OFlag = OFlag::O_PATH.union(OFlag::O_DIRECTORY).union(OFlag::O_CLOEXEC);
/// The most groups within one container whose processes are counted.
const SUBGROUPS_MAX: usize = 512;
/// Half a million processes.
const MEMBERS_BYTES_MAX: u64 = 4 << 20;
/// A page, less the longest line.
const NETWORK_PIECE_BYTES_MIN: usize = 3584;
/// `starttime`, counted from `state`.
const START_TIME_FIELD: usize = 19;
pub(super) const SECOND_NS: u64 = 1_000_000_000;
