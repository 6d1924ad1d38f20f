//! How much memory this process may use: the least of what the machine, its control groups and its resource
//! limits allow. Swap does not count.

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The directory of this process's control group, and the mount point above it.
struct CgroupPlace {
    mount: PathBuf,
    dir: PathBuf,
}

/// Returns the bytes that this process may allocate. The limits are read at the first call.
#[must_use]
pub fn memory_bytes() -> u64 {
    static BYTES: OnceLock<u64> = OnceLock::new();
    *BYTES.get_or_init(|| {
        let root = Path::new("/");
        let limits = [
            physical_bytes(root),
            cgroup_bytes(root),
            address_space_bytes().map(|bytes| bytes.saturating_sub(STACKS_BYTES + CODE_BYTES)),
            resource_limit(Resource::RLIMIT_DATA).map(|bytes| bytes.saturating_sub(STACKS_BYTES)),
        ];
        limits.into_iter().flatten().min().unwrap_or(ASSUMED_BYTES).max(BYTES_MIN)
    })
}

/// Raises the limit on open files, which in a shell is commonly 1,024, and returns it.
#[must_use]
pub fn open_files() -> usize {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return 1024 };
    let wanted = soft.max(hard.min(OPEN_FILES_WANTED.into()));
    let limit = setrlimit(Resource::RLIMIT_NOFILE, wanted, hard).map_or(soft, |()| wanted);
    usize::try_from(limit).unwrap_or(usize::MAX)
}

/// Returns how many connections a listener may have. The stores and scraping need files too.
#[must_use]
pub fn connections() -> usize {
    (open_files() / 16 * 9)
        .min(usize::try_from(memory_bytes() / CONNECTION_BYTES).unwrap_or(usize::MAX))
}

/// Returns the lower of the limits that `ulimit -v` and `ulimit -d` set, if there is one.
pub(crate) fn mappable_bytes() -> Option<u64> {
    address_space_bytes().into_iter().chain(resource_limit(Resource::RLIMIT_DATA)).min()
}

fn address_space_bytes() -> Option<u64> {
    resource_limit(Resource::RLIMIT_AS)
}

fn resource_limit(resource: Resource) -> Option<u64> {
    let (soft, _) = getrlimit(resource).ok()?;
    // The type has 32 bits on some targets.
    u64::try_from(u128::from(soft)).ok().filter(|_| soft != RLIM_INFINITY)
}

fn physical_bytes(root: &Path) -> Option<u64> {
    number_after(&root.join("proc/meminfo"), "MemTotal:")?.checked_mul(1024)
}

/// Returns the lowest limit of this process's control groups and their parents, of version 1 or 2.
fn cgroup_bytes(root: &Path) -> Option<u64> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    let mounts = fs::read_to_string(root.join("proc/self/mountinfo")).ok()?;

    let mut limits = Vec::new();
    for CgroupPlace { mount, dir } in mounts.lines().filter_map(|it| locate(root, it, &groups)) {
        // Version 1 also reports the parents that a container cannot see.
        limits.extend(number_after(&dir.join("memory.stat"), "hierarchical_memory_limit"));

        // A file that says `max` is no number, and so no limit.
        for dir in dir.ancestors().take_while(|dir| dir.starts_with(&mount)) {
            let read = |name: &str| fs::read_to_string(dir.join(name)).ok()?.trim().parse().ok();
            limits.extend(LIMIT_FILES.into_iter().filter_map(read).min_by_key(|it: &u64| *it));
        }
    }
    limits.into_iter().min()
}

/// Finds this process's group below a line of `mountinfo`, if that mounts a memory controller. See
/// proc_pid_mountinfo(5) and cgroups(7).
fn locate(root: &Path, mount_line: &str, groups: &str) -> Option<CgroupPlace> {
    let (place, filesystem) = mount_line.split_once(" - ")?;
    let has_memory = |list: &str| list.split(',').any(|name| name == "memory");
    let is_unified = match filesystem.split(' ').collect::<Vec<_>>()[..] {
        ["cgroup2", ..] => true,
        ["cgroup", _, options] if has_memory(options) => false,
        _ => return None,
    };

    let group = groups.lines().find_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let is_wanted = if is_unified { controllers.is_empty() } else { has_memory(controllers) };
        is_wanted.then_some(Path::new(group))
    })?;

    // A container may have only its own part of the hierarchy mounted.
    let mut fields = place.split(' ').skip(3);
    let below = group.strip_prefix(fields.next()?).ok()?;
    let mount = root.join(fields.next()?.trim_start_matches('/'));
    Some(CgroupPlace { dir: mount.join(below), mount })
}

/// Reads the number of the line `NAME NUMBER …` in a file.
fn number_after(path: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    text.split_whitespace().skip_while(|word| *word != name).nth(1)?.parse().ok()
}

/// Above `memory.high` a process is not killed, but it is slowed until it is of no use.
const LIMIT_FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];
/// Resource limits count the whole stack of each thread, used or not: 144 of 2 MiB.
const STACKS_BYTES: u64 = 288 << 20;
/// The program and its libraries.
const CODE_BYTES: u64 = 64 << 20;
/// Without `/proc`, a small machine is assumed.
const ASSUMED_BYTES: u64 = 1 << 30;
const BYTES_MIN: u64 = 64 << 20;
const OPEN_FILES_WANTED: u32 = 131_072;
/// Several times what an idle TLS connection takes.
const CONNECTION_BYTES: u64 = 64 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the limit found in a root directory with these files.
    fn limit_of(name: &str, groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = std::env::temp_dir().join(format!("cgroup-{name}-{}", std::process::id()));
        let proc = [("proc/self/cgroup", groups), ("proc/self/mountinfo", mounts)];
        for (path, text) in proc.iter().chain(files) {
            let path = root.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let limit = cgroup_bytes(&root);
        fs::remove_dir_all(root).unwrap();
        limit
    }

    const UNIFIED: &str = "30 24 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

    #[test]
    fn a_parent_of_version_2_limits_its_children() {
        let files = [
            ("cg/a.slice/b.service/memory.max", "max\n"),
            ("cg/a.slice/b.service/memory.high", "3000\n"),
            ("cg/a.slice/memory.max", "2000\n"),
            ("cg/other.slice/memory.max", "1000\n"),
            ("memory.max", "1\n"),
        ];
        assert_eq!(limit_of("v2", "0::/a.slice/b.service\n", UNIFIED, &files), Some(2000));
        assert_eq!(limit_of("v2", "0::/a.slice/b.service\n", UNIFIED, &files[..2]), Some(3000));
        assert_eq!(limit_of("v2", "0::/a.slice/b.service\n", UNIFIED, &files[..1]), None);
    }

    #[test]
    fn a_container_of_version_2_finds_its_limit_at_the_mount_point() {
        assert_eq!(limit_of("ns", "0::/\n", UNIFIED, &[("cg/memory.max", "5\n")]), Some(5));
    }

    #[test]
    fn a_container_of_version_1_finds_the_limit_of_a_hidden_parent() {
        let groups = "5:cpu,cpuacct:/other\n4:memory:/docker/abc\n0::/\n";
        let mounts = "37 36 0:33 / /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct\n\
                      40 36 0:36 /docker/abc /cg/memory ro - cgroup cgroup rw,memory\n";
        let files = [
            ("cg/memory/memory.limit_in_bytes", "9000\n"),
            ("cg/memory/memory.stat", "cache 1\nhierarchical_memory_limit 7000\n"),
        ];
        assert_eq!(limit_of("v1", groups, mounts, &files[..1]), Some(9000));
        assert_eq!(limit_of("v1", groups, mounts, &files), Some(7000));
    }

    #[test]
    fn no_more_is_available_than_the_machine_has() {
        assert!(memory_bytes() <= physical_bytes(Path::new("/")).unwrap());
    }
}
