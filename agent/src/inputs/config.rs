//! The configuration of all inputs together. Each input's keys and options are in its own folder.

pub use super::exec::config::{ExecConfig, ExecFormat};
pub use super::scrape::config::ScrapeConfig;
pub use super::statsd::config::StatsdAddress;

use super::options::parse_series_count;
use super::{exec, remote_write, scrape, socket, statsd};
use std::net::SocketAddr;
use std::path::PathBuf;
use strobe_wire::settings::{SettingKey, Settings, SettingsError};

/// The inputs that are configured besides the host's collectors. By default there are none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct InputsConfig {
    /// The targets to scrape.
    pub scrapes: Vec<ScrapeConfig>,
    /// The commands to run.
    pub execs: Vec<ExecConfig>,
    /// The addresses on which StatsD is received.
    pub statsd: Vec<StatsdAddress>,
    /// The time between two flushes of the StatsD aggregates.
    pub statsd_interval_ms: u64,
    /// The loopback address that accepts remote-write.
    pub remote_write: Option<SocketAddr>,
    /// The Unix socket that accepts Prometheus text from the user's own collectors.
    pub socket: Option<PathBuf>,
    /// The limit on the series of all inputs together.
    pub series_max: usize,
}

/// The keys of all inputs, in the order of `--help`.
pub(crate) const INPUT_KEYS: &[SettingKey] = &[
    scrape::config::KEY,
    scrape::config::VERSION_KEY,
    exec::config::KEY,
    statsd::config::KEY,
    statsd::config::INTERVAL_KEY,
    remote_write::config::KEY,
    socket::config::KEY,
    SERIES_KEY,
];

const SERIES_KEY: SettingKey = SettingKey {
    name: "agent.inputs.series",
    flag: "input-series",
    env: "STROBE_INPUT_SERIES",
    default: "20000",
    help: "Maximum total number of series from all inputs, 1 to 50000; further series are rejected and counted.",
};

impl InputsConfig {
    /// Parses the keys of all inputs.
    ///
    /// # Errors
    /// Returns the first value that is invalid.
    pub fn new(settings: &Settings) -> Result<Self, SettingsError> {
        let socket = socket::config::path(settings)?;
        let remote_write = remote_write::config::address(settings)?;

        Ok(Self {
            scrapes: scrape::config::targets(settings)?,
            execs: exec::config::commands(settings)?,
            statsd: statsd::config::addresses(settings)?,
            statsd_interval_ms: statsd::config::interval_ms(settings)?,
            remote_write,
            socket,
            series_max: settings.parse(SERIES_KEY.name, parse_series_count)?,
        })
    }

    /// Returns whether no input is configured.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scrapes.is_empty()
            && self.execs.is_empty()
            && self.statsd.is_empty()
            && self.remote_write.is_none()
            && self.socket.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::options::parse_named;
    use exec::config::parse_command;
    use remote_write::config::parse_loopback;
    use scrape::config::parse_target;
    use statsd::config::parse_address;
    use strobe_wire::schema::Labels;

    #[test]
    fn targets_and_commands() {
        let found =
            parse_target("a", "http://[::1]:9100/m?x=1 interval=5s job=n label.site=b").unwrap();
        assert_eq!((&*found.authority, &*found.path), ("[::1]:9100", "/m?x=1"));
        assert_eq!((found.interval_ms, found.timeout_ms, &*found.job), (5000, 5000, "n"));
        assert_eq!((found.labels, &*found.instance), (Labels::of(&[("site", "b")]), "[::1]:9100"));
        let found = parse_target("a", "http://box").unwrap();
        assert_eq!((&*found.authority, &*found.path, &*found.job), ("box:80", "/metrics", "a"));
        let found = parse_target("a", "http://u:secret@box:9100/m").unwrap();
        assert_eq!((&*found.authority, &*found.instance), ("box:9100", "box:9100"));
        assert!(!format!("{found:?}").contains("secret"), "{found:?}");
        let found =
            parse_command("d", "interval=5m format=nagios /x/check -w '20 %,1' \"\" a=b").unwrap();
        assert_eq!(found.command, ["/x/check", "-w", "20 %,1", "", "a=b"]);
        assert_eq!((found.interval_ms, found.format), (300_000, ExecFormat::Nagios));
        assert_eq!(parse_address("unix:///run/s").unwrap(), StatsdAddress::Unix("/run/s".into()));
    }

    #[test]
    fn what_is_wrong_is_said() {
        let scrape = |text| parse_target("a", text).map(drop);
        let exec = |text| parse_command("a", text).map(drop);
        for (found, wanted) in [
            (scrape("https://a:1/"), "expected http://HOST:PORT/PATH"),
            (scrape("http:///x"), "no host"),
            (scrape("http://a:b/"), "the port is not a number"),
            (scrape("http://u:sec/ret@a:1/"), "'@' as %40"),
            (scrape("http://u:1?ret@a:1/"), "'@' as %40"),
            (scrape("http://u:1 ret@a:1/"), "\"***@a:1/\" is not a key=value"),
            (scrape("http://a:1/ interval=1ms"), "1s to"),
            (scrape("http://a:1/ 'x"), "unterminated quote"),
            (scrape("http://a:1/ intervall=1s"), "unknown option \"intervall\""),
            (exec("ls"), "absolute path"),
            (exec("format=xml /bin/ls"), "prometheus, nagios or pairs"),
            (parse_address("tcp://1.2.3.4:5").map(drop), "udp://ADDRESS:PORT"),
            (parse_loopback("0.0.0.0:1").map(drop), "a loopback address"),
            (parse_named("A=http://a:1/", parse_target).map(drop), "invalid name"),
            (parse_named("a=http://a:1/,a=http://b:1/", parse_target).map(drop), "duplicate name"),
        ] {
            let found = found.unwrap_err();
            assert!(found.contains(wanted), "{found}");
        }
    }
}
