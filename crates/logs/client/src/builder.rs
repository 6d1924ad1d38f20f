//! Collects a logger's settings, and checks them once.

use crate::config::{BUFFER_BYTES_MIN, LoggerConfig, StreamLabel};
use crate::error::BuildError;
use crate::level::Level;
use crate::logger::Logger;
use crate::record::NAME_BYTES_MAX;
use crate::transport::Destination;
#[cfg(feature = "broker")]
use crate::transport::broker::{BrokerClient, BrokerOptions};
use std::os::unix::net::SocketAddr;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The settings of a [`Logger`]. Invalid ones are reported by [`LoggerBuilder::build`].
#[derive(Clone, Debug)]
#[must_use]
pub struct LoggerBuilder {
    config: LoggerConfig,
    socket: Option<PathBuf>,
    #[cfg(feature = "broker")]
    broker: BrokerOptions,
}

// Without these, the feature `broker` would take the traits away, through the trait objects of its HTTP client.
impl UnwindSafe for LoggerBuilder {}
impl RefUnwindSafe for LoggerBuilder {}
impl UnwindSafe for Logger {}
impl RefUnwindSafe for Logger {}

impl Logger {
    /// Returns the default settings for a program whose records get the label `service_name`.
    pub fn builder(service_name: impl Into<String>) -> LoggerBuilder {
        let config = LoggerConfig {
            labels: Vec::new(),
            level: Level::Info,
            destination: Destination::Agent(PathBuf::new()),
            buffer_bytes: 4 << 20,
            spool_dir: None,
            spool_bytes_max: 256 << 20,
            block_max: None,
            exit_timeout: Duration::from_secs(2),
            captures_panics: true,
            prints_warnings: true,
        };
        let builder = LoggerBuilder {
            config,
            socket: None,
            #[cfg(feature = "broker")]
            broker: BrokerOptions::default(),
        };
        builder.label("service_name", service_name)
    }
}

impl LoggerBuilder {
    /// Sets a label of the stream. Use a field for what has many values, such as a user or a request.
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        let label = StreamLabel { name: name.into(), value: value.into() };
        self.config.labels.retain(|known| known.name != label.name);
        self.config.labels.push(label);
        self
    }

    /// Sets the lowest level that is sent. The default is [`Level::Info`].
    pub fn level(mut self, level: Level) -> Self {
        self.config.level = level;
        self
    }

    /// Sets the agent's socket. The default is `$STROBE_LOG_SOCKET`, or else `/run/strobe/log.sock`.
    ///
    /// A set-user-ID program ignores the variable.
    pub fn socket(mut self, path: impl Into<PathBuf>) -> Self {
        self.socket = Some(path.into());
        self
    }

    /// Sends to a broker instead of the agent. Give the dashboard's URL, or several of one cluster, comma-separated.
    #[cfg(feature = "broker")]
    pub fn broker(mut self, urls: impl Into<String>) -> Self {
        self.broker.urls = Some(urls.into());
        self
    }

    /// Sets the API key for [`Self::broker`]. It needs the role `writer`.
    #[cfg(feature = "broker")]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.broker.key = Some(key.into());
        self
    }

    /// Trusts the certificate authorities in this PEM file for [`Self::broker`], instead of the system's.
    #[cfg(feature = "broker")]
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.broker.ca_file = Some(path.into());
        self
    }

    /// Keeps records in this directory until a broker has them, so that they outlast an outage and the process.
    ///
    /// The processes of one program can share it. Each delivers what those that have ended left there.
    pub fn spool(mut self, dir: impl Into<PathBuf>) -> Self {
        self.config.spool_dir = Some(dir.into());
        self
    }

    /// Sets how much one process keeps in the spool. The default is 256 MiB, and the minimum 1 MiB.
    pub fn spool_bytes(mut self, bytes: u64) -> Self {
        self.config.spool_bytes_max = bytes;
        self
    }

    /// Sets the size of the buffer, from 64 KiB to 1 GiB. It is rounded up to a power of two. The default is 4 MiB.
    pub fn buffer_bytes(mut self, bytes: usize) -> Self {
        self.config.buffer_bytes = bytes;
        self
    }

    /// Has a call wait for room in a full buffer, and drop its record only after `timeout`, whatever its level.
    pub fn block_when_full(mut self, timeout: Duration) -> Self {
        self.config.block_max = Some(timeout).filter(|timeout| !timeout.is_zero());
        self
    }

    /// Sets how long an exit, a panic or a drop waits for delivery. The default is 2 seconds.
    pub fn exit_timeout(mut self, timeout: Duration) -> Self {
        self.config.exit_timeout = timeout;
        self
    }

    /// Sets whether a panic is logged and flushes the logger. The default is true.
    pub fn capture_panics(mut self, is_on: bool) -> Self {
        self.config.captures_panics = is_on;
        self
    }

    /// Sets whether problems with delivery are printed to standard error. The default is true.
    pub fn print_warnings(mut self, is_on: bool) -> Self {
        self.config.prints_warnings = is_on;
        self
    }

    /// Allocates the buffer and starts the logger's two threads. It does not wait for the agent or broker.
    ///
    /// # Errors
    /// A setting is invalid, the buffer cannot be allocated, the spool cannot be used, or a thread cannot be started.
    pub fn build(mut self) -> Result<Logger, BuildError> {
        self.check().map_err(BuildError::Setting)?;
        Logger::start(self.config)
    }

    fn check(&mut self) -> Result<(), String> {
        self.config.destination = self.destination()?;
        let config = &mut self.config;
        config.labels.iter().try_for_each(check_label)?;
        if config.labels.len() > LABELS_MAX {
            return Err(format!(
                "{} labels are too many; the limit is {LABELS_MAX}",
                config.labels.len()
            ));
        }
        config.labels.sort();

        if !(BUFFER_BYTES_MIN..=1 << 30).contains(&config.buffer_bytes) {
            return Err(format!(
                "a buffer of {} bytes: expected 64 KiB to 1 GiB",
                config.buffer_bytes
            ));
        }
        if config.spool_bytes_max < 1 << 20 {
            return Err(format!(
                "a spool of {} bytes: expected at least 1 MiB",
                config.spool_bytes_max
            ));
        }
        config.spool_dir = config.spool_dir.as_deref().map(absolute).transpose()?;
        Ok(())
    }

    fn destination(&mut self) -> Result<Destination, String> {
        #[cfg(feature = "broker")]
        if let Some(client) = BrokerClient::new(&self.broker)? {
            if self.socket.is_some() {
                return Err("both a socket and a broker are set; choose one".to_owned());
            }
            let host = StreamLabel { name: "host".to_owned(), value: crate::process::host_name() };
            if !host.value.is_empty()
                && self.config.labels.iter().all(|label| label.name != host.name)
            {
                self.config.labels.push(host);
            }
            return Ok(Destination::Broker(client));
        }

        // Whoever starts a privileged program must not be able to redirect its log.
        let from_environment = || {
            std::env::var_os("STROBE_LOG_SOCKET")
                .filter(|path| !path.is_empty() && !crate::process::has_gained_privileges())
        };
        let path = self.socket.take().or_else(|| from_environment().map(PathBuf::from));
        let path = absolute(path.as_deref().unwrap_or_else(|| Path::new(DEFAULT_SOCKET)))?;
        SocketAddr::from_pathname(&path)
            .map_err(|why| format!("the socket {}: {why}", path.display()))?;
        Ok(Destination::Agent(path))
    }
}

fn check_label(StreamLabel { name, value }: &StreamLabel) -> Result<(), String> {
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.len() <= NAME_BYTES_MAX
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_valid {
        return Err(format!(
            "invalid label name {name:?}: use at most {NAME_BYTES_MAX} letters, digits and underscores, and no digit first"
        ));
    }
    if name.starts_with("__") || name.starts_with("strobe_") || name == "input" || name == "uid" {
        return Err(format!("the label {name} is reserved for Strobe; choose another name"));
    }
    if value.is_empty() || value.len() > LABEL_VALUE_BYTES_MAX {
        return Err(format!(
            "the label {name} needs a value of 1 to {LABEL_VALUE_BYTES_MAX} bytes"
        ));
    }
    Ok(())
}

/// A daemon changes its directory after it has set up logging.
fn absolute(path: &Path) -> Result<PathBuf, String> {
    std::path::absolute(path).map_err(|why| format!("the path \"{}\": {why}", path.display()))
}

const DEFAULT_SOCKET: &str = "/run/strobe/log.sock";
/// A stream has at most 64 labels, with those of its host.
const LABELS_MAX: usize = 32;
const LABEL_VALUE_BYTES_MAX: usize = 1024;
