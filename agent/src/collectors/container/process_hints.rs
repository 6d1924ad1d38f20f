//! Where a runtime keeps its files, as the processes of a running container show it. This finds what a flag or a
//! variable has moved. Everybody may read these files of /proc.
//!
//! | runtime | hint |
//! |---|---|
//! | Docker | the container has `DATA-ROOT/containers/ID/hostname` and its like mounted |
//! | Podman, CRI-O | its conmon has the argument `-b ROOT/DRIVER-containers/ID/userdata` |
//! | containerd | the host has a mount on `STATE/io.containerd.runtime.v2.task/NAMESPACE/ID/rootfs` |

use super::directories::CONTAINERD_TASKS;
use super::host_files::HostFiles;
use crate::collectors::common::{FileRoots, Runtime};
use crate::kernel::sysfs::list_names;
use crate::kernel::text::unescape_octal;
use std::cell::OnceCell;
use std::path::{Path, PathBuf};

/// Serves one reading, in which the host's mounts are read once at most.
#[derive(Debug)]
pub(super) struct ProcessHints<'a> {
    roots: &'a FileRoots,
    host_mounts: OnceCell<Vec<MountSource>>,
}

/// A line of `mountinfo`.
#[derive(Debug)]
pub(super) struct MountSource {
    device: String,
    /// What is mounted, relative to the root of its file system.
    source: PathBuf,
    point: PathBuf,
}

impl<'a> ProcessHints<'a> {
    pub(super) fn new(roots: &'a FileRoots) -> Self {
        Self { roots, host_mounts: OnceCell::new() }
    }

    /// Returns the candidates for the container in `group`; none if it has no process.
    pub(super) fn directories(&self, runtime: Runtime, group: &str, id: &str) -> Vec<PathBuf> {
        let Some(pid) = self.first_process(group) else { return Vec::new() };
        let on_host = match runtime {
            Runtime::Docker => self.docker_roots(pid),
            Runtime::Podman | Runtime::CriO => self.storage_root(pid, id).into_iter().collect(),
            Runtime::Containerd | Runtime::Unknown => {
                self.containerd_state(id).into_iter().collect()
            }
        };
        let host = HostFiles(&self.roots.rootfs);
        on_host.into_iter().take(CANDIDATES_MAX).map(|path| host.path(path)).collect()
    }

    fn docker_roots(&self, pid: u32) -> Vec<PathBuf> {
        // With `--network container:…` the files are another container's, so the id is not compared.
        let mounts = parse_mountinfo(&self.process_file(pid, "mountinfo"));
        let files = mounts.iter().filter(|mount| mount.point.parent() == Some(Path::new("/etc")));
        let Some((device, containers)) = files
            .filter_map(|mount| Some((&mount.device, mount.source.ancestors().nth(2)?)))
            .find(|(_, directory)| directory.ends_with("containers"))
        else {
            return Vec::new();
        };

        // The host may have several parts of that file system mounted, as with btrfs subvolumes.
        let same_device = self.host_mounts().iter().filter(|mount| mount.device == *device);
        let on_host = same_device.filter_map(|mount| {
            Some(mount.point.join(containers.strip_prefix(&mount.source).ok()?))
        });
        on_host.filter_map(|containers| Some(containers.parent()?.to_owned())).collect()
    }

    fn storage_root(&self, mut pid: u32, id: &str) -> Option<PathBuf> {
        for _ in 0..ANCESTORS_MAX {
            let status = self.process_file(pid, "status");
            pid =
                status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()?;

            let command = self.process_file(pid, "cmdline");
            let bundle = command.split('\0').skip_while(|argument| *argument != "-b").nth(1);
            if let Some(bundle) = bundle.filter(|bundle| bundle.contains(id)) {
                return Some(Path::new(bundle).ancestors().nth(3)?.to_owned());
            }
        }
        None
    }

    fn containerd_state(&self, id: &str) -> Option<PathBuf> {
        let rootfs = format!("{id}/rootfs");
        let mount = self.host_mounts().iter().find(|mount| mount.point.ends_with(&rootfs))?;
        Some(mount.task_directory()?.parent()?.to_owned())
    }

    /// Returns the directories in which any containerd has a running task.
    pub(super) fn task_directories(&self) -> impl Iterator<Item = PathBuf> {
        let on_host = self.host_mounts().iter().filter_map(MountSource::task_directory);
        on_host.map(|path| HostFiles(&self.roots.rootfs).path(path))
    }

    /// crun, and systemd within a container, move the processes into a group below the container's.
    fn first_process(&self, group: &str) -> Option<u32> {
        // 0 stands for a process that is not visible in the agent's namespace.
        let first_in = |directory: &Path| {
            let members = HostFiles::read_text(&directory.join("cgroup.procs"));
            members.lines().find_map(|pid| pid.parse().ok().filter(|pid| *pid != 0))
        };
        ["", "cpuacct", "unified"].iter().find_map(|hierarchy| {
            let directory = self.roots.sysfs.join("fs/cgroup").join(hierarchy).join(group);
            first_in(&directory).or_else(|| {
                list_names(&directory).iter().find_map(|name| first_in(&directory.join(name)))
            })
        })
    }

    fn host_mounts(&self) -> &[MountSource] {
        self.host_mounts.get_or_init(|| parse_mountinfo(&self.process_file(1, "mountinfo")))
    }

    fn process_file(&self, pid: u32, name: &str) -> String {
        HostFiles::read_text(&self.roots.procfs.join(format!("{pid}/{name}")))
    }
}

impl MountSource {
    /// Returns the directory of all tasks, if this is the root file system of one.
    fn task_directory(&self) -> Option<&Path> {
        self.point.ancestors().nth(3).filter(|tasks| tasks.ends_with(CONTAINERD_TASKS))
    }
}

/// Parses `36 35 98:0 /source /point rw …` (`proc_pid_mountinfo(5)`).
pub(super) fn parse_mountinfo(text: &str) -> Vec<MountSource> {
    let path =
        |field: &str| PathBuf::from(&*String::from_utf8_lossy(&unescape_octal(field.as_bytes())));
    let parse = |line: &str| {
        let mut fields = line.split(' ').skip(2);
        let device = fields.next()?.to_owned();
        Some(MountSource { device, source: path(fields.next()?), point: path(fields.next()?) })
    };
    text.lines().filter_map(parse).collect()
}

/// The first process in a group's list is usually a child of conmon.
const ANCESTORS_MAX: usize = 8;
const CANDIDATES_MAX: usize = 8;
