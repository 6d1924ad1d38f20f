//! The configuration of all log inputs. The fleet's configuration cannot change it.

pub(crate) mod flags;
pub(crate) mod path_glob;
mod sources;

pub(crate) use sources::{FileSourceConfig, FilesConfig, StartPosition};

use super::journal::config::{self as journal, JournalConfig};
use super::kmsg::config::{KMSG_KEY, KmsgConfig};
use super::pipelines::config::PIPELINES_KEY;
use super::socket::config::{self as socket, LogSocketConfig};
use super::syslog::config::{self as syslog, SyslogConfig};
use crate::config::AgentConfig;
use strobe_wire::settings::{SettingKey, Settings, SettingsError};

/// The log inputs that are configured. By default there are none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LogsConfig {
    pub(crate) files: FilesConfig,
    pub(crate) journal: Option<JournalConfig>,
    pub(crate) kmsg: Option<KmsgConfig>,
    pub(crate) syslog: Option<SyslogConfig>,
    pub(crate) socket: Option<LogSocketConfig>,
}

impl LogsConfig {
    /// Returns the log inputs of an agent.
    pub(crate) fn of(config: &AgentConfig) -> Result<Self, SettingsError> {
        let mut logs = Self::new(&config.settings)?;

        // In `strobe up` the agent's state directory is inside the broker's.
        let has_broker = config.settings.names().any(|name| name == "broker.dir");
        let state_dir = config.dir.parent().filter(|_| has_broker).unwrap_or(&config.dir);
        logs.files.state_dir = state_dir.to_owned();
        Ok(logs)
    }

    /// Parses the keys of all log inputs.
    pub(crate) fn new(settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self {
            files: FilesConfig::new(settings)?,
            journal: JournalConfig::new(settings)?,
            kmsg: KmsgConfig::new(settings)?,
            syslog: SyslogConfig::new(settings, settings.text(sources::ZONE_KEY.name))?,
            socket: LogSocketConfig::new(settings)?,
        })
    }

    /// Returns whether no log input is configured.
    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty()
            && self.journal.is_none()
            && self.kmsg.is_none()
            && self.syslog.is_none()
            && self.socket.is_none()
    }
}

/// The keys of all log inputs, in the order of `--help`. Their names begin with `agent.logs.`.
pub(crate) const LOG_KEYS: &[SettingKey] = &[
    sources::PATHS_KEY,
    sources::EXCLUDE_KEY,
    sources::FROM_KEY,
    sources::ZONE_KEY,
    sources::TABLE_KEY,
    journal::JOURNAL_KEY,
    journal::DIRECTORIES_KEY,
    journal::FROM_KEY,
    KMSG_KEY,
    syslog::SYSLOG_KEY,
    syslog::CERTIFICATE_KEY,
    syslog::PRIVATE_KEY_KEY,
    syslog::CLIENT_CA_KEY,
    syslog::ZONE_KEY,
    syslog::SPOOL_KEY,
    syslog::STREAMS_KEY,
    PIPELINES_KEY,
    socket::PATH_KEY,
    socket::MODE_KEY,
    socket::STREAMS_KEY,
];

#[cfg(test)]
mod tests;
