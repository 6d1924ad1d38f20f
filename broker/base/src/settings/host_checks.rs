//! The settings of machine discovery and health checks. By default both are off.

use super::check_spec::AnyCheck;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::time::Duration;
use strobe_discovery::check::HealthCheck;
use strobe_discovery::is_name;
use strobe_discovery::range::AddressRange;
use strobe_discovery::scan::ScanPlan;
use strobe_wire::settings::{Settings, SettingsError, duration_within};

/// How machines are discovered, and how they are checked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HostChecksConfig {
    /// Machines listed by name, each with an address unless the name is to be resolved.
    pub named: Vec<(String, Option<IpAddr>)>,
    /// DNS names of SRV records.
    pub srv: Vec<String>,
    /// Services that machines announce by multicast DNS.
    pub mdns: Vec<String>,
    /// The address of the interface on which multicast DNS queries are sent.
    pub mdns_interface: Ipv4Addr,
    /// The address ranges and ports to scan.
    pub scan: Option<ScanPlan>,
    /// How often discovery is repeated.
    pub find_every: Duration,
    /// The checks that apply to every machine.
    pub checks: Vec<HealthCheck>,
    /// How often each check runs.
    pub check_every: Duration,
    /// How long a check may take.
    pub patience: Duration,
    /// Failures in a row after which a machine counts as down.
    pub strikes_max: u32,
    /// The directory of the programs that script checks may run.
    pub scripts: Option<PathBuf>,
}

impl HostChecksConfig {
    /// Parses and checks the settings.
    ///
    /// # Errors
    /// The first value that is wrong, who set it, and what is wanted.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let time = |name, least_ms: u64, most_ms: u64| {
            let within = |text: &str| duration_within(text, least_ms, most_ms);
            settings.parse(name, within).map(Duration::from_millis)
        };

        // These two are checked even if there is no range to scan.
        let scan_rate = settings.parse("broker.discover_scan_rate", number)?;
        let ports = settings.parse("broker.discover_scan_ports", |text| list(text, port))?;

        Ok(Self {
            named: settings.parse("broker.discover_static", |text| {
                list(text, |entry| match entry.split_once('=') {
                    None => Ok((name(entry)?, None)),
                    Some((machine, address)) => {
                        Ok((name(machine)?, Some(static_address(address)?)))
                    }
                })
            })?,
            srv: settings.parse("broker.discover_srv", |text| list(text, name))?,
            mdns: settings.parse("broker.discover_mdns", |text| list(text, name))?,
            mdns_interface: settings.parse("broker.discover_mdns_interface", |text| {
                text.parse().map_err(|_| "expected an IPv4 address".to_owned())
            })?,
            scan: settings.parse("broker.discover_scan", |text| {
                let ranges: Vec<AddressRange> = list(text, |one| one.parse().map_err(error_text))?;
                if ranges.is_empty() {
                    return Ok(None);
                }
                let plan = ScanPlan::new(ranges, ports.clone(), scan_rate, SCAN_TIMEOUT);
                plan.map(Some).map_err(error_text)
            })?,
            find_every: time("broker.discover_interval", 1_000, DAY_MS)?,
            checks: checks_for_all(settings)?
                .into_iter()
                .filter_map(AnyCheck::into_basic)
                .collect(),
            check_every: time("broker.check_interval", 1_000, DAY_MS)?,
            patience: time("broker.check_timeout", 10, 60_000)?,
            strikes_max: settings.parse("broker.check_strikes", |text| match number(text)? {
                strikes @ 1..=100 => Ok(strikes),
                _ => Err("expected 1 to 100".to_owned()),
            })?,
            scripts: settings.parse("broker.check_scripts", |text| {
                Ok((!text.is_empty()).then(|| PathBuf::from(text)))
            })?,
        })
    }

    /// Returns whether any way of discovery is configured.
    #[must_use]
    pub fn finds(&self) -> bool {
        let lists = [self.named.is_empty(), self.srv.is_empty(), self.mdns.is_empty()];
        lists != [true; 3] || self.scan.is_some()
    }
}

/// Returns the checks that every machine gets.
pub fn checks_for_all(settings: &Settings) -> Result<Vec<AnyCheck>, SettingsError> {
    let check = |text: &str| match text.parse::<AnyCheck>().map_err(error_text)? {
        check if check.job().is_some() || check.is_paused => {
            Err("a job or a pause is not for every machine; use `strobe checks`".to_owned())
        }
        check if check.own_name().is_some() => {
            Err("a URL is not a check for every machine; add it with `strobe checks add`"
                .to_owned())
        }
        check => Ok(check),
    };
    settings.parse("broker.checks", |text| list(text, check))
}

/// Parses a comma-separated list.
fn list<T>(text: &str, read: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let all: Result<Vec<T>, String> = parts.map(read).collect();
    match all {
        Ok(all) if LIST_MAX < all.len() => Err(format!("at most {LIST_MAX} are allowed")),
        all => all,
    }
}

fn name(text: &str) -> Result<String, String> {
    let wanted = || format!("invalid name {text:?}: expected letters, digits and -_.:");
    is_name(text).then(|| text.to_owned()).ok_or_else(wanted)
}

fn static_address(text: &str) -> Result<IpAddr, String> {
    text.parse().map_err(|_| format!("{text:?} is not an address; expected NAME=ADDRESS"))
}

fn port(text: &str) -> Result<u16, String> {
    let number = text.parse().ok().filter(|port| 0 < *port);
    number.ok_or_else(|| format!("{text:?} is not a port from 1 to 65535"))
}

fn number(text: &str) -> Result<u32, String> {
    text.parse().map_err(|_| "expected a number".to_owned())
}

#[expect(clippy::needless_pass_by_value, reason = "as map_err wants it")]
fn error_text(why: impl ToString) -> String {
    why.to_string()
}

const LIST_MAX: usize = 1_000;
const DAY_MS: u64 = 86_400_000;
const SCAN_TIMEOUT: Duration = Duration::from_secs(1);
