//! The key of the kmsg input, and when it leaves the kernel's messages to the journal.

use crate::kernel::sysfs::list_names;
use crate::logs::journal::config::JournalConfig;
use std::fs::File;
use std::path::PathBuf;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, boolean};

/// Where the host's files are.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct KmsgConfig {
    pub(super) rootfs: PathBuf,
    pub(super) procfs: PathBuf,
    /// Those of the journal, if that is collected too.
    pub(super) journal_directories: Vec<PathBuf>,
}

impl KmsgConfig {
    /// Returns `None` if the kernel's log is not collected.
    pub(crate) fn new(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let journal = JournalConfig::new(settings)?;
        Ok(settings.parse(KMSG_KEY.name, boolean)?.then(|| Self {
            rootfs: settings.text("agent.rootfs").into(),
            procfs: settings.text("agent.procfs").into(),
            journal_directories: journal.map(|journal| journal.directories).unwrap_or_default(),
        }))
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.rootfs.join("dev/kmsg")
    }

    /// Returns whether the journal input gets the same messages. It is preferred, since its files outlast a reboot.
    pub(crate) fn is_in_journal(&self) -> bool {
        let has_system_journal = |dir: &PathBuf| {
            let mut folders = list_names(dir).into_iter().chain([String::new()]);
            folders.any(|folder| File::open(dir.join(folder).join("system.journal")).is_ok())
        };

        // journald has this file only if it reads /dev/kmsg.
        self.rootfs.join("run/systemd/journal/kernel-seqnum").exists()
            && self.journal_directories.iter().any(has_system_journal)
    }
}

pub(crate) const KMSG_KEY: SettingKey = SettingKey {
    name: "agent.logs.kmsg",
    flag: "kmsg",
    env: "STROBE_KMSG",
    default: "false",
    help: "Collect the kernel's log from /dev/kmsg, unless the journal is collected and has it.",
};
