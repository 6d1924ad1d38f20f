//! The lower bound on the cost of watching a host: a process that preads the same open files as an agent,
//! equally often, and does nothing with their bytes.

use crate::run;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Returns the open files of process `pid` that an agent reads every 1, 5 or 15 seconds.
///
/// # Errors
/// The process is gone, or another user's.
pub(crate) fn files_of(pid: u32) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(format!("/proc/{pid}/fd"))? {
        let Ok(target) = fs::read_link(entry?.path()) else { continue };
        if interval_s(&target).is_some() {
            files.push(target);
        }
    }
    files.sort();
    Ok(files)
}

/// Reads `files` as often as an agent does, until it is killed. Each gets one call, which reads most of
/// them whole.
///
/// # Errors
/// A file cannot be read.
pub fn read_for_ever(files: &[PathBuf]) -> io::Result<()> {
    // For a sysctl, the kernel allocates and zeroes as many bytes as the read asks for.
    let bytes_max =
        |path: &PathBuf| if path.starts_with("/proc/sys") { SYSCTL_BYTES } else { usize::MAX };
    let open =
        |path: &PathBuf| Ok((File::open(path)?, bytes_max(path), interval_s(path).unwrap_or(1)));
    let files: Vec<_> = files.iter().map(open).collect::<io::Result<_>>()?;

    let mut buffer = vec![0; 64 << 10];
    let mut next = run::now();
    for second in 0_u64.. {
        for (file, bytes_max, _) in
            files.iter().filter(|(_, _, every)| second.is_multiple_of(*every))
        {
            let end = buffer.len().min(*bytes_max);
            let _ = file.read_at(buffer.get_mut(..end).unwrap_or_default(), 0)?;
        }
        next += Duration::from_secs(1);
        run::sleep_until(next);
    }
    Ok(())
}

/// Wakes a hundred times a second, as the flight recorder does, and reads `files` until it is killed.
///
/// # Errors
/// A file cannot be read.
pub fn read_at_recorder_rate(files: &[PathBuf]) -> io::Result<()> {
    let files: Vec<File> = files.iter().map(File::open).collect::<io::Result<_>>()?;
    let mut buffer = vec![0; 64 << 10];

    let mut next = run::now();
    loop {
        for file in &files {
            let _ = file.read_at(&mut buffer, 0)?;
        }
        next += Duration::from_millis(10);
        run::sleep_until(next);
    }
}

/// Returns how often an agent reads the file (docs/reference/collectors.md).
fn interval_s(path: &Path) -> Option<u64> {
    // On a host with few disks, the agent reads each disk's own file.
    if path.starts_with("/sys/devices") && path.ends_with("stat") {
        return path.iter().any(|part| part == "block").then_some(1);
    }
    let of = FILES.iter().find(|(name, _)| path.starts_with("/proc") && path.ends_with(name));
    of.map(|(_, seconds)| *seconds)
}

const FILES: [(&str, u64); 17] = [
    ("stat", 1),
    ("loadavg", 1),
    ("meminfo", 1),
    ("pressure/cpu", 1),
    ("pressure/io", 1),
    ("pressure/memory", 1),
    ("pressure/irq", 1),
    ("net/dev", 1),
    ("diskstats", 5),
    ("net/softnet_stat", 5),
    ("vmstat", 5),
    ("net/netstat", 15),
    ("net/snmp", 15),
    ("fs/file-nr", 15),
    ("net/sockstat", 15),
    ("net/sockstat6", 15),
    ("net/snmp6", 15),
];
const SYSCTL_BYTES: usize = 512;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_asked_for_its_files() {
        let open = File::open("/proc/loadavg").unwrap();
        let files = files_of(std::process::id()).unwrap();
        assert!(files.contains(&PathBuf::from("/proc/loadavg")), "{files:?}");
        drop(open);
        let disk = Path::new("/sys/devices/virtio5/block/vda/stat");
        assert_eq!(interval_s(disk), Some(1));
        assert_eq!(interval_s(Path::new("/sys/devices/virtual/net/lo/statistics/rx_bytes")), None);
    }
}
