//! Parses the settings of the archive. They take effect at a start.

use std::net::IpAddr;
use std::path::PathBuf;
use strobe_broker_base::settings::config::{file, split_list};
use strobe_wire::secret_source::SecretSource;
use strobe_wire::settings::{Settings, SettingsError, duration_ms, list_items};

/// The settings `broker.mysql.*`.
#[derive(Clone, Debug)]
pub struct MysqlSettings {
    pub(super) address: MysqlAddress,
    pub(super) password: Option<SecretSource>,
    pub(super) requires_tls: bool,
    pub(super) ca: Option<PathBuf>,
    retention_ms: i64,
    pub reports: Vec<ReportKind>,
    /// A regular expression for the names of the metrics that are rolled up.
    pub rollups: Option<String>,
}

/// The parts of `broker.mysql.url`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct MysqlAddress {
    pub(super) user: String,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) socket: Option<String>,
    pub(super) database: String,
}

/// An item of `broker.mysql.reports`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportKind {
    Alerts,
    Rules,
    Settings,
}

impl MysqlSettings {
    /// Returns `None` if no database is configured.
    pub fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let address = settings.parse("broker.mysql.url", |text| {
            (!text.is_empty()).then(|| parse_address(text)).transpose()
        })?;
        let with_database = |text: &str| match address.is_none() && !text.is_empty() {
            true => Err("requires broker.mysql.url".to_owned()),
            false => Ok(()),
        };
        let reports = settings.parse("broker.mysql.reports", |text| {
            with_database(text).and_then(|()| parse_reports(text))
        })?;
        let rollups = settings.parse_list("broker.mysql.rollups", |text| {
            with_database(text).and_then(|()| parse_rollups(text))
        })?;
        let retention_ms = settings.parse("broker.mysql.retention", parse_retention)?;
        let Some(address) = address else { return Ok(None) };

        let ca = settings.parse("broker.mysql.ca", file)?;
        let requires_tls = settings.parse("broker.mysql.tls", |text| match text {
            "auto" | "off" | "false" if address.socket.is_some() => Ok(false),
            "on" | "true" if address.socket.is_some() => Err("a socket has no TLS".to_owned()),
            "auto" => Ok(ca.is_some() || !address.is_loopback()),
            "on" | "true" => Ok(true),
            "off" | "false" => Ok(false),
            _ => Err("expected on, off or auto".to_owned()),
        })?;
        let password = Some(settings.text("broker.mysql.password_file"));
        let password = password.filter(|text| !text.is_empty()).map(SecretSource::parse);
        Ok(Some(Self { address, password, requires_tls, ca, retention_ms, reports, rollups }))
    }

    /// Reads the files that a connection will need. A variable or a credential exists only where the broker runs.
    pub fn check_files(&self) -> Result<(), String> {
        if let Some(source) = self.password.as_ref().filter(|source| source.path().is_some()) {
            source.read().map_err(|why| format!("broker.mysql.password_file: {why}"))?;
        }
        let unread = self.ca.as_ref().and_then(|path| Some((path, std::fs::read(path).err()?)));
        unread.map_or(Ok(()), |(path, why)| {
            Err(format!("broker.mysql.ca: cannot read {}: {why}", path.display()))
        })
    }

    /// Returns the oldest time that the database keeps.
    pub(super) fn cutoff_ns(&self, now_ns: i64) -> i64 {
        now_ns.saturating_sub(self.retention_ms * 1_000_000).max(0)
    }
}

impl MysqlAddress {
    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

fn parse_address(text: &str) -> Result<MysqlAddress, String> {
    let rest = text.strip_prefix("mysql://").or_else(|| text.strip_prefix("mariadb://"));
    let rest = rest.ok_or(EXPECTED_URL)?;
    let parameters = rest.split_once('?').map_or("socket=", |(_, parameters)| parameters);
    if !parameters.starts_with("socket=") || parameters.contains('&') {
        return Err("the only parameter is socket; for TLS, see broker.mysql.tls".to_owned());
    }

    // The parser's errors may quote the text, which may have a password.
    let options = mysql::Opts::from_url(&format!("mysql://{rest}")).map_err(|_| EXPECTED_URL)?;
    if options.get_pass().is_some() {
        return Err("put the password in a file, and set broker.mysql.password_file".to_owned());
    }
    let required = |part: Option<&str>| {
        part.filter(|part| !part.is_empty()).map(str::to_owned).ok_or(EXPECTED_URL)
    };
    Ok(MysqlAddress {
        user: required(options.get_user())?,
        host: options.get_ip_or_hostname().trim_matches(['[', ']']).to_owned(),
        port: options.get_tcp_port(),
        socket: options.get_socket().map(str::to_owned),
        database: required(options.get_db_name())?,
    })
}

fn parse_retention(text: &str) -> Result<i64, String> {
    // A table has at most 8,192 partitions.
    match duration_ms(text)? {
        ms @ 86_400_000..=630_720_000_000 => Ok(ms.cast_signed()),
        _ => Err("expected 1d to 7300d".to_owned()),
    }
}

fn parse_reports(text: &str) -> Result<Vec<ReportKind>, String> {
    let parse = |item: String| match item.as_str() {
        "alerts" => Ok(ReportKind::Alerts),
        "rules" => Ok(ReportKind::Rules),
        "settings" => Ok(ReportKind::Settings),
        _ => Err(format!("expected alerts, rules or settings, not {item:?}")),
    };
    split_list(text).into_iter().map(parse).collect()
}

fn parse_rollups(text: &str) -> Result<Option<String>, String> {
    let mut patterns = Vec::new();
    for item in list_items(text) {
        strobe_store::compile_pattern(item.trim())?;
        patterns.push(format!("(?:{})", item.trim()));
    }
    Ok((!patterns.is_empty()).then(|| patterns.join("|")))
}

const EXPECTED_URL: &str = "expected mysql://USER@HOST:PORT/DATABASE";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::keys::MYSQL_KEYS;

    fn parse(args: &[&str]) -> Result<Option<MysqlSettings>, String> {
        let args: Vec<_> = args.iter().map(|arg| format!("--mysql-{arg}")).collect();
        let settings = Settings::from_sources(MYSQL_KEYS, None, &|_| None, &args).unwrap();
        MysqlSettings::of(&settings).map_err(|why| why.to_string())
    }

    #[test]
    fn only_a_local_database_is_used_without_tls() {
        let requires_tls = |args: &[&str]| parse(args).unwrap().unwrap().requires_tls;
        assert!(requires_tls(&["url=mysql://u@db.example.org/logs"]));
        assert!(requires_tls(&["url=mysql://u@localhost/logs", "ca=ca.pem"]));
        assert!(!requires_tls(&["url=mariadb://u@[::1]:3307/logs"]));
        assert!(!requires_tls(&["url=mysql://u@db/logs?socket=/run/mysqld/mysqld.sock"]));
        assert!(!requires_tls(&["url=mysql://u@db/logs", "tls=off"]));
    }

    #[test]
    fn a_wrong_setting_says_what_is_expected_and_shows_no_password() {
        for (args, expected) in [
            (&["url=mysql://u:hunter2@db/logs"][..], "broker.mysql.password_file"),
            (&["url=mysql://u@db"], EXPECTED_URL),
            (&["url=mysql://db/logs"], EXPECTED_URL),
            (&["url=postgres://u:hunter2@db/logs"], EXPECTED_URL),
            (&["url=mysql://u@db/logs?ssl=true"], "broker.mysql.tls"),
            (&["reports=alerts"], "requires broker.mysql.url"),
            (&["url=mysql://u@db/logs", "reports=alerts,hosts"], "not \"hosts\""),
            (&["url=mysql://u@db/logs", "rollups=node_(load"], "broker.mysql.rollups"),
            (&["retention=1h"], "1d to 7300d"),
        ] {
            let error = parse(args).unwrap_err();
            assert!(error.contains(expected), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
