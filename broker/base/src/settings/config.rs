//! The typed values of the broker's settings, and their parsers.

pub use super::durability::Durability;
use super::host_checks::HostChecksConfig;
use super::scaling::ScalingConfig;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_cluster::RaftTiming;
use strobe_store::redis::RedisConfig;
use strobe_wire::limits::API_ANSWER_BYTES_MAX;
use strobe_wire::networks::NetworkList;
use strobe_wire::settings::{
    Settings, SettingsError, duration_ms, duration_within, size_bytes, size_within,
};

/// The broker's parsed and checked settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerConfig {
    /// The state directory.
    pub dir: PathBuf,
    /// Where agents and dashboards connect (QUIC, UDP).
    pub listen: SocketAddr,
    /// Where samples go.
    pub store: StoreChoice,
    /// How Redis is used. With an empty URL, this applies to a Redis that is attached later.
    pub redis: RedisConfig,
    /// What may change while it runs.
    pub hot: HotSettings,
    /// How long a frame may wait for others to share its commit.
    pub commit_ms: u64,
    /// How long a certificate is valid.
    pub certificate_life_s: u64,
    /// The cluster's heartbeat and election timeouts.
    pub pace: RaftTiming,
    /// Machine discovery and health checks.
    pub lookout: HostChecksConfig,
    /// When more brokers are proposed, or fewer.
    pub scaling: ScalingConfig,
    /// Keys that the fleet's configuration does not change here.
    pub locked: Vec<String>,
    /// The settings that this was parsed from, over which the fleet's configuration is laid.
    pub settings: Settings,
}

impl BrokerConfig {
    /// Returns whether `broker.locked` keeps the fleet's log pipelines from running here.
    pub fn locks_pipelines(&self) -> bool {
        self.locked.iter().any(|lock| lock == "*" || lock == strobe_wire::fleet_config::PIPELINES)
    }
}

/// What may change while a broker runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HotSettings {
    /// How long raw samples are kept.
    pub raw_retention_ms: i64,
    /// How long 1 min rollups are kept.
    pub minute_retention_ms: i64,
    /// How long 1 h rollups are kept.
    pub hour_retention_ms: i64,
    /// Hard cap of stored bytes.
    pub bytes_max: u64,
    /// Free space under which nothing more is acknowledged.
    pub free_bytes_min: u64,
    /// Memory for rows that are not sealed yet.
    pub head_bytes_max: usize,
    /// How long one query may take.
    pub query_ms_max: u64,
    /// Samples that one query may scan.
    pub query_samples_max: u64,
    /// Bytes that one query may hold at once.
    pub query_bytes_max: usize,
    /// Series that one selector may match.
    pub query_series_max: usize,
    /// Bytes of one answer.
    pub query_answer_bytes_max: usize,
    /// The durability class of hosts for which no other is configured.
    pub durability: Durability,
}

/// Where sealed blocks are kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoreChoice {
    /// Files in the state directory.
    Local,
    /// Files in the state directory, and every sealed block in this Redis.
    Redis,
}

/// Lowers the defaults that a small host has no memory for.
pub fn fit_defaults(settings: &Settings, memory_bytes: u64) -> Result<Settings, SettingsError> {
    let streams_max = (memory_bytes / LOG_STREAM_BYTES).min(200_000);
    let settings =
        settings.clone().with_default("broker.logs.streams_max", &streams_max.to_string());

    let fitting_mib = (memory_bytes / 4) >> 20;
    if settings.parse("broker.query_memory", size_bytes)? <= fitting_mib << 20 {
        return Ok(settings);
    }
    Ok(settings.with_default("broker.query_memory", &format!("{fitting_mib}MiB")))
}

/// Returns the memory that all queries share.
pub fn query_memory_total(settings: &Settings) -> Result<usize, SettingsError> {
    // Somebody who has allowed one query more than that still gets it.
    let automatic = (hugepage_config::available::memory_bytes() / 3)
        .max(settings.parse("broker.query_memory", size_bytes)?)
        .max(QUERY_MEMORY_TOTAL_MIN);
    let bytes = settings.parse("broker.query_memory_total", |text| match text {
        "auto" => Ok(automatic),
        _ => size_within(text, QUERY_MEMORY_TOTAL_MIN, u64::MAX),
    })?;
    Ok(usize::try_from(bytes).unwrap_or(usize::MAX))
}

/// Returns the networks of `broker.trusted_dashboards`.
pub fn trusted_dashboards(settings: &Settings) -> Result<NetworkList, SettingsError> {
    settings.parse("broker.trusted_dashboards", str::parse)
}

/// Returns the size at which the audit log loses its oldest entries.
pub fn audit_bytes_max(settings: &Settings) -> Result<u64, SettingsError> {
    settings.parse("broker.audit_size", |text| size_within(text, 1 << 20, 16 << 30))
}

impl HotSettings {
    /// Parses and checks the settings that may change at run time.
    ///
    /// # Errors
    /// The same as for `config::parse`.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let age = |name| settings.parse(name, |text| retention_ms(text, 3_600_000));

        Ok(Self {
            raw_retention_ms: age("broker.retention")?,
            minute_retention_ms: age("broker.minute_retention")?,
            hour_retention_ms: age("broker.hour_retention")?,
            bytes_max: settings.parse("broker.size_max", |text| at_least(text, 16 << 20))?,
            free_bytes_min: settings.parse("broker.free_min", size_bytes)?,
            head_bytes_max: settings.parse("broker.head_max", |text| {
                usize::try_from(at_least(text, 1 << 20)?).map_err(|e| e.to_string())
            })?,
            query_ms_max: settings
                .parse("broker.query_time", |text| duration_within(text, 100, 600_000))?,
            query_samples_max: settings.parse("broker.query_samples", count)?,
            query_bytes_max: settings.parse("broker.query_memory", |text| {
                usize::try_from(at_least(text, 16 << 20)?).map_err(|e| e.to_string())
            })?,
            query_series_max: settings.parse("broker.query_series", |text| {
                usize::try_from(count(text)?).map_err(|e| e.to_string())
            })?,
            query_answer_bytes_max: settings.parse("broker.query_answer", |text| {
                let bytes = size_within(text, 64 << 10, ANSWER_BYTES_MAX)?;
                usize::try_from(bytes).map_err(|e| e.to_string())
            })?,
            durability: settings.parse("broker.durability", super::durability::broker_class)?,
        })
    }
}

/// The largest answer that a dashboard in a separate process accepts.
const ANSWER_BYTES_MAX: u64 = 256 << 20;
const _: () = assert!(256 << 20 <= API_ANSWER_BYTES_MAX);

/// Returns the cluster's heartbeat interval and election timeout.
pub fn raft_timing(settings: &Settings) -> Result<RaftTiming, SettingsError> {
    let within =
        |text: &str, least, most| duration_within(text, least, most).map(Duration::from_millis);
    let heartbeat = settings.parse("broker.cluster_heartbeat", |text| within(text, 50, 2_000))?;

    let election_min = settings.parse("broker.cluster_election", |text| {
        let election = within(text, 100, 10_000)?;
        // A heartbeat may come late once without an election.
        if election < 2 * heartbeat {
            return Err("must be at least twice broker.cluster_heartbeat".to_owned());
        }
        Ok(election)
    })?;
    Ok(RaftTiming { heartbeat, election_min })
}

/// The state directory that `text` means.
///
/// # Errors
/// `auto` without a home.
pub fn state_dir(text: &str, home: Option<&Path>, root: bool) -> Result<PathBuf, String> {
    match (text, home) {
        ("", _) => Err("expected a path".to_owned()),
        ("auto", _) if root => Ok(PathBuf::from("/var/lib/strobe")),
        ("auto", Some(home)) => Ok(home.join(".local/share/strobe")),
        ("auto", None) => Err("HOME is not set; specify a directory".to_owned()),
        (path, _) => Ok(PathBuf::from(path)),
    }
}

/// Parses and resolves an address with a port.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let wanted = "expected ADDRESS:PORT, such as 127.0.0.1:7801";
    text.to_socket_addrs()
        .map_err(|why| format!("{why}; {wanted}"))?
        .next()
        .ok_or_else(|| wanted.to_owned())
}

/// Parses the setting `broker.store`. Returns the URL of a Redis, or `None` for `local`.
pub fn parse_store(text: &str) -> Result<Option<String>, String> {
    match text {
        "local" => Ok(None),
        url if SCHEMES.iter().any(|scheme| url.starts_with(scheme)) => Ok(Some(url.to_owned())),
        _ => Err("expected local, redis://HOST:PORT, redis+sentinel://HOST:PORT,…/NAME or \
             redis+cluster://HOST:PORT,…"
            .to_owned()),
    }
}

/// Parses an optional path, for which empty text means none.
pub fn file(text: &str) -> Result<Option<PathBuf>, String> {
    Ok((!text.is_empty()).then(|| PathBuf::from(text)))
}

/// The PEM files with which the broker authenticates itself to Redis.
pub struct RedisIdentityFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Returns the files of the client certificate for Redis, if it has one.
pub fn redis_identity(settings: &Settings) -> Result<Option<RedisIdentityFiles>, SettingsError> {
    let certificate = settings.parse("broker.redis_certificate", file)?;
    settings.parse("broker.redis_key", |text| match (certificate, file(text)?) {
        (Some(certificate), Some(key)) => Ok(Some(RedisIdentityFiles { certificate, key })),
        (None, None) => Ok(None),
        _ => Err("broker.redis_certificate and broker.redis_key must be set together".to_owned()),
    })
}

/// Parses a whole number that is not negative.
pub fn count(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| "expected a number".to_owned())
}

/// Parses the prefix of the keys in Redis.
pub fn prefix(text: &str) -> Result<String, String> {
    // Braces would change which part of a key is its shard's tag.
    let good = |letter: char| letter.is_ascii_graphic() && !matches!(letter, '{' | '}');
    if text.len() <= 64 && text.chars().all(good) {
        Ok(text.to_owned())
    } else {
        Err("expected at most 64 printable characters, without { and }".to_owned())
    }
}

/// Parses a retention, which must be at least `least_ms`.
pub fn retention_ms(text: &str, least_ms: u64) -> Result<i64, String> {
    let ms = duration_ms(text)?;
    if ms < least_ms {
        return Err("expected 1h or more".to_owned());
    }
    i64::try_from(ms).map_err(|_| "the duration is too long".to_owned())
}

fn at_least(text: &str, least: u64) -> Result<u64, String> {
    let bytes = size_bytes(text)?;
    if bytes < least { Err(format!("expected {}MiB or more", least >> 20)) } else { Ok(bytes) }
}

const SCHEMES: [&str; 7] = [
    "unix://",
    "redis://",
    "rediss://",
    "redis+sentinel://",
    "rediss+sentinel://",
    "redis+cluster://",
    "rediss+cluster://",
];

/// Splits a value at its commas.
pub fn split_list(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// An active stream takes about 1.5 KiB, so they get a tenth of the memory.
const LOG_STREAM_BYTES: u64 = 16 << 10;
/// One search of logs needs about half of this.
const QUERY_MEMORY_TOTAL_MIN: u64 = 64 << 20;
