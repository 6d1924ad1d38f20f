//! Quirks of this kernel that decide how the agent works here.

use super::DoctorFinding;
use crate::config::AgentConfig;
use crate::sampler::describe_files;
use nix::errno::Errno;
use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};
use std::fs::{self, OpenOptions};
use std::os::unix::fs::{FileExt, OpenOptionsExt};

/// Runs every probe of the kernel.
pub(super) fn check(config: &AgentConfig) -> Vec<DoctorFinding> {
    vec![offsets(config), uring(), sockets(), taskstats(), tickless(config)]
}

/// Checks that the files of /proc allow `pread`. The sampler keeps them open and reads them that way, so a
/// file that refuses it yields no values.
fn offsets(config: &AgentConfig) -> DoctorFinding {
    let mut refused = Vec::new();
    let mut read = 0;
    for path in describe_files().iter().map(|file| file.path) {
        // If the file is a named pipe, opening it must not wait for a writer.
        let flags = libc::O_NONBLOCK;
        let file = OpenOptions::new().read(true).custom_flags(flags).open(config.procfs.join(path));
        match file.map(|file| file.read_at(&mut [0], 0)) {
            Ok(Ok(_)) => read += 1,
            Ok(Err(why)) if why.raw_os_error() == Some(Errno::ESPIPE as i32) => refused.push(path),
            // A missing or denied file has a finding of its own.
            Ok(Err(_)) | Err(_) => {}
        }
    }

    let finding = |found: String| DoctorFinding::new("kernel", "reading at an offset", found);
    if refused.is_empty() {
        return finding(format!("{read} files, each kept open"));
    }
    finding(format!("refused (ESPIPE) by {}", refused.join(" "))).less(
        "these files yield no values: point --procfs at /proc itself or at a tree of regular files",
    )
}

fn uring() -> DoctorFinding {
    let finding = |found: String| DoctorFinding::new("kernel", "io_uring", found);
    match strobe_journal::try_uring() {
        Ok(()) => finding("available; the spool uses it if a benchmark at startup shows that it is faster".to_owned()),
        Err(_) if cfg!(target_pointer_width = "32") => finding("not used on this processor: the spool uses regular system calls".to_owned()),
        Err(why) => finding(format!("not available ({why}): the spool uses regular system calls")).less(
            "requires Linux 5.6, sysctl kernel.io_uring_disabled=0, and a seccomp profile that allows it; \
             no data is lost without it",
        ),
    }
}

fn sockets() -> DoctorFinding {
    netlink(
        SockProtocol::NetlinkSockDiag,
        "netlink sock_diag",
        "no listen queue metrics (tcp_listen)",
    )
}

/// Anybody may open the socket. Using taskstats needs CAP_NET_ADMIN, which is checked separately.
fn taskstats() -> DoctorFinding {
    netlink(
        SockProtocol::NetlinkGeneric,
        "netlink generic",
        "no taskstats: processes that exit between two samples are missed",
    )
}

fn netlink(protocol: SockProtocol, name: &str, without: &str) -> DoctorFinding {
    match socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol) {
        Ok(_) => DoctorFinding::new("kernel", name, "available"),
        Err(why) => DoctorFinding::new(
            "kernel",
            name,
            format!("refused ({}): {without}", why.desc()),
        )
        .less("allow AF_NETLINK in the unit's RestrictAddressFamilies, or in the container's seccomp profile"),
    }
}

/// Lists the CPUs that stop their tick while a single task runs. Their times in /proc/stat advance only
/// when they become idle.
fn tickless(config: &AgentConfig) -> DoctorFinding {
    let list = fs::read_to_string(config.sysfs.join("devices/system/cpu/nohz_full"));
    let list = list.unwrap_or_default();
    let finding = |found: String| DoctorFinding::new("kernel", "tickless CPUs", found);
    match list.trim() {
        "" | "(null)" => finding("none".to_owned()),
        cpus => finding(format!("{cpus}: their CPU times may stall for seconds and then jump")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::FindingSeverity;
    use super::*;
    use crate::config::KEYS;
    use nix::sys::stat::Mode;
    use strobe_wire::settings::Settings;

    #[test]
    fn a_file_that_cannot_be_read_at_an_offset_and_cpus_without_a_tick_are_named() {
        let dir = std::env::temp_dir().join(format!("strobe-probe-{}", std::process::id()));
        fs::create_dir_all(dir.join("devices/system/cpu")).unwrap();
        fs::write(dir.join("devices/system/cpu/nohz_full"), "2-7\n").unwrap();
        fs::write(dir.join("stat"), "cpu 1\n").unwrap();
        let at = dir.display();
        let args = ["--procfs", "--sysfs"].map(|flag| format!("{flag}={at}"));
        let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
        let config = AgentConfig::new(&settings, &|_| Some("/".to_owned())).unwrap();
        assert_eq!(offsets(&config).found, "1 files, each kept open");
        // Nobody is at its other end: opening it would wait for somebody.
        nix::unistd::mkfifo(&dir.join("loadavg"), Mode::S_IRWXU).unwrap();
        let found = offsets(&config);
        assert_eq!(
            (found.state, &*found.found),
            (FindingSeverity::Less, "refused (ESPIPE) by loadavg")
        );
        let found = tickless(&config);
        assert!(found.found.starts_with("2-7: ") && found.state == FindingSeverity::Good);
        fs::remove_dir_all(&dir).unwrap();
        assert_eq!(tickless(&config).found, "none");
        assert_eq!(check(&config).len(), 5);
    }
}
