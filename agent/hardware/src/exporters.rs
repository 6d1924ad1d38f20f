//! Finds a running smartctl_exporter or ipmi_exporter, whose series this program must not double.

use std::fs;
use std::path::{Path, PathBuf};

/// The exporters that run on this host.
#[derive(Debug, Default)]
pub(crate) struct RunningExporters {
    /// Its `comm` file in /proc.
    smartctl: Option<PathBuf>,
    ipmi: Option<PathBuf>,
    updates: u32,
}

impl RunningExporters {
    pub(crate) fn has_smartctl(&self) -> bool {
        self.smartctl.is_some()
    }

    pub(crate) fn has_ipmi(&self) -> bool {
        self.ipmi.is_some()
    }

    /// Notices at once that an exporter has ended, and within [`UPDATES_PER_SCAN`] calls that one has started.
    pub(crate) fn update(&mut self, procfs: &Path) {
        let smartctl_ended = self.smartctl.take_if(|comm| !is_named(comm, &SMARTCTL)).is_some();
        let ipmi_ended = self.ipmi.take_if(|comm| !is_named(comm, &IPMI)).is_some();

        // A scan reads a file of every process. At boot, an exporter may start just after this program.
        let is_due = self.updates == 1 || self.updates.is_multiple_of(UPDATES_PER_SCAN);
        self.updates = self.updates.wrapping_add(1);
        if is_due || smartctl_ended || ipmi_ended {
            self.scan(procfs);
        }
    }

    /// A process that cannot be seen counts as none: reporting twice is better than not at all.
    fn scan(&mut self, procfs: &Path) {
        for entry in fs::read_dir(procfs).into_iter().flatten().flatten() {
            let comm = entry.path().join("comm");
            let Ok(name) = fs::read_to_string(&comm) else { continue };
            if SMARTCTL.contains(&name.trim_end()) {
                self.smartctl = Some(comm);
            } else if IPMI.contains(&name.trim_end()) {
                self.ipmi = Some(comm);
            }
        }
    }
}

fn is_named(comm: &Path, names: &[&str]) -> bool {
    fs::read_to_string(comm).is_ok_and(|name| names.contains(&name.trim_end()))
}

/// The names of the makers' programs and of Debian's, cut to the kernel's 15 bytes.
const SMARTCTL: [&str; 2] = ["smartctl_export", "prometheus-smar"];
const IPMI: [&str; 2] = ["ipmi_exporter", "prometheus-ipmi"];
const UPDATES_PER_SCAN: u32 = 5;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exporter_is_followed_through_a_restart_until_it_ends() {
        let procfs = tempfile::tempdir().unwrap();
        let name_process = |pid: &str, name: &str| {
            fs::create_dir_all(procfs.path().join(pid)).unwrap();
            fs::write(procfs.path().join(pid).join("comm"), format!("{name}\n")).unwrap();
        };
        let mut exporters = RunningExporters::default();
        let mut update = || {
            exporters.update(procfs.path());
            (exporters.has_smartctl(), exporters.has_ipmi())
        };

        name_process("7", "smartctl");
        assert_eq!(update(), (false, false));
        name_process("8", "smartctl_export");
        assert_eq!(update(), (true, false));
        name_process("8", "bash");
        name_process("9", "prometheus-smar");
        assert_eq!(update(), (true, false));
        name_process("9", "ipmi_exporter");
        assert_eq!(update(), (false, true));
    }
}
