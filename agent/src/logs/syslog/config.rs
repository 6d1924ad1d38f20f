//! The keys of the syslog input.

use super::tls::SyslogTlsFiles;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use strobe_log_pipeline::{PipelineConfig, PipelineOptions};
use strobe_wire::settings::{SettingKey, Settings, SettingsError, list_items, size_within};

/// Where syslog is received, and its limits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SyslogConfig {
    pub(crate) addresses: Vec<SyslogAddress>,
    pub(crate) tls: SyslogTlsFiles,
    /// Only the zone is set.
    pub(crate) pipeline: PipelineOptions,
    pub(crate) spool_bytes_max: u64,
    pub(crate) streams_max: usize,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum SyslogAddress {
    Udp(SocketAddr),
    Tcp(SocketAddr),
    Tls(SocketAddr),
    Unix(PathBuf),
}

impl SyslogConfig {
    /// Loads the files that its listeners for TLS need.
    pub(crate) fn check_files(&self) -> std::io::Result<()> {
        let has_tls = self.addresses.iter().any(|it| matches!(it, SyslogAddress::Tls(_)));
        has_tls.then(|| super::tls::server_config(&self.tls)).transpose().map(drop)
    }

    /// Returns `None` if there is no address. `default_zone` is that of all log inputs.
    pub(crate) fn new(
        settings: &Settings,
        default_zone: &str,
    ) -> Result<Option<Self>, SettingsError> {
        let addresses: Vec<_> = settings.parse_list(SYSLOG_KEY.name, |text| {
            list_items(text).iter().map(|item| SyslogAddress::parse(item)).collect()
        })?;
        let has_tls = addresses.iter().any(|address| matches!(address, SyslogAddress::Tls(_)));
        let required = |text: &str| match has_tls && text.is_empty() {
            true => {
                Err("a tls:// address needs a certificate and a key; give the path of a PEM file"
                    .to_owned())
            }
            false => Ok(PathBuf::from(text)),
        };
        let tls = SyslogTlsFiles {
            certificate: settings.parse(CERTIFICATE_KEY.name, required)?,
            key: settings.parse(PRIVATE_KEY_KEY.name, required)?,
            client_ca: Some(settings.text(CLIENT_CA_KEY.name))
                .filter(|path| !path.is_empty())
                .map(PathBuf::from),
        };

        let pipeline = settings.parse(ZONE_KEY.name, |text| {
            let zone =
                [text, default_zone].into_iter().find(|zone| !zone.is_empty()).map(str::to_owned);
            let options = PipelineOptions { zone, ..PipelineOptions::default() };
            if !text.is_empty() {
                PipelineConfig::new(&options).map_err(|error| error.to_string())?;
            }
            Ok(options)
        })?;
        let spool_bytes_max =
            settings.parse(SPOOL_KEY.name, |text| size_within(text, 1 << 20, 1 << 36))?;
        let streams_max = settings.parse(STREAMS_KEY.name, |text| {
            let count = text.parse().ok().filter(|count| (1..=100_000).contains(count));
            count.ok_or_else(|| "expected a number from 1 to 100000".to_owned())
        })?;
        Ok((!addresses.is_empty()).then_some(Self {
            addresses,
            tls,
            pipeline,
            spool_bytes_max,
            streams_max,
        }))
    }
}

impl SyslogAddress {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let address = text.split_once("://").and_then(|(scheme, place)| match scheme {
            "udp" => parse_socket_address(place, 514).map(Self::Udp),
            "tcp" => parse_socket_address(place, 514).map(Self::Tcp),
            "tls" => parse_socket_address(place, 6514).map(Self::Tls),
            "unix" if place.starts_with('/') => Some(Self::Unix(place.into())),
            _ => None,
        });
        address.ok_or_else(|| {
            format!("{text}: expected udp://IP:PORT, tcp://IP:PORT, tls://IP:PORT or unix:///PATH")
        })
    }
}

impl fmt::Display for SyslogAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Udp(address) => write!(f, "udp://{address}"),
            Self::Tcp(address) => write!(f, "tcp://{address}"),
            Self::Tls(address) => write!(f, "tls://{address}"),
            Self::Unix(path) => write!(f, "unix://{}", path.display()),
        }
    }
}

fn parse_socket_address(text: &str, default_port: u16) -> Option<SocketAddr> {
    if let Some(port) = text.strip_prefix(':') {
        return Some(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port.parse().ok()?));
    }
    let text = text.replacen("localhost", "127.0.0.1", 1);
    text.parse().or_else(|_| format!("{text}:{default_port}").parse()).ok()
}

pub(crate) const SYSLOG_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog",
    flag: "syslog",
    env: "STROBE_SYSLOG",
    default: "",
    help: "Addresses to receive syslog on, such as udp://0.0.0.0:514, tcp://…, tls://… or unix:///PATH.",
};

pub(crate) const CERTIFICATE_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_tls_certificate",
    flag: "syslog-tls-certificate",
    env: "STROBE_SYSLOG_TLS_CERTIFICATE",
    default: "",
    help: "PEM file with the certificate chain for syslog over TLS.",
};

pub(crate) const PRIVATE_KEY_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_tls_key",
    flag: "syslog-tls-key",
    env: "STROBE_SYSLOG_TLS_KEY",
    default: "",
    help: "PEM file with the private key for syslog over TLS.",
};

pub(crate) const CLIENT_CA_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_tls_client_ca",
    flag: "syslog-tls-client-ca",
    env: "STROBE_SYSLOG_TLS_CLIENT_CA",
    default: "",
    help: "PEM file with certificate authorities. If set, TLS senders need a certificate from one of them.",
};

pub(crate) const ZONE_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_timezone",
    flag: "syslog-timezone",
    env: "STROBE_SYSLOG_TIMEZONE",
    default: "",
    help: "Time zone of syslog timestamps that have none. The default is agent.logs.timezone.",
};

pub(crate) const SPOOL_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_spool_size",
    flag: "syslog-spool-size",
    env: "STROBE_SYSLOG_SPOOL_SIZE",
    default: "256MiB",
    help: "Disk space for syslog messages that no broker has acknowledged.",
};

pub(crate) const STREAMS_KEY: SettingKey = SettingKey {
    name: "agent.logs.syslog_streams_max",
    flag: "syslog-streams-max",
    env: "STROBE_SYSLOG_STREAMS_MAX",
    default: "10000",
    help: "Number of syslog streams (pairs of host and program) that are batched separately. Further ones take more space.",
};
