//! A broker's health and load, as it reports them to other brokers and to operators.

use super::expiry_guard::ExpiryDelay;
use super::scaling::ScalingProposal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_broker_base::cluster::links::PeerLinks;
use strobe_broker_base::peers::{PeerClient, VITALS_PATH};
use strobe_broker_copies::status::CopyStatus;
use strobe_broker_hosts::session_counts::SessionCounts;
use strobe_promql::Deadline;
use strobe_store::redis::MirrorCounts;
use strobe_store::{RetentionCut, StoreCounts};

/// A snapshot of one broker's health and load.
///
/// The field names are a format: the dashboard reads them, and brokers of other versions send them. A new
/// field needs a default.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct BrokerVitals {
    /// The version of its program.
    pub version: String,
    /// When it was asked, by its own wall clock.
    pub now_ms: i64,
    /// Agents connected.
    pub sessions: u64,
    /// Connections of all kinds.
    pub connections: u64,
    /// Frames taken since it started.
    pub frames: u64,
    /// An upper bound of the 99th percentile of recent acknowledgement latencies.
    pub ack_ms_p99: Option<u64>,
    /// Frames that are not on its disk yet.
    pub in_flight: u64,
    /// Its write-ahead log: rows that are in no segment yet.
    pub wal_bytes: u64,
    /// The same rows in memory.
    pub head_bytes: u64,
    /// The size of its sealed segments.
    pub segment_bytes: u64,
    /// Whether it takes frames.
    pub storing: bool,
    /// CPU time that it has used since it started.
    pub cpu_ms: u64,
    /// Its memory: resident pages.
    pub memory_bytes: u64,
    /// The state of its Redis, if it writes to one.
    pub redis: Option<RedisVitals>,
    /// What it proposes, if it leads.
    pub scaling: Option<ScalingProposal>,
    /// What it waits for, if it drains.
    pub leaving: Option<String>,
}

/// A broker's vitals with the faults that rules watch for. As JSON it is one object, which reads as either type.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct VitalsReport {
    #[serde(flatten)]
    pub(crate) vitals: BrokerVitals,
    /// Whether it has recorded lost frames within the last hour.
    pub(crate) has_lost_frames: bool,
    /// Whether it has read a damaged block within the last hour.
    pub(crate) has_found_damage: bool,
    /// Whether it has refused series over a limit within the last hour.
    pub(crate) has_refused_series: bool,
    /// The local users whose writes it has lately refused for lack of a key.
    pub(crate) refused_senders: Vec<String>,
    /// Whether it could not store logs within the last hour.
    pub(crate) has_deferred_logs: bool,
    /// Whether it has asked its cluster to take its shards.
    pub(crate) is_short_of_room: bool,
    /// How often it has started after a crash within the last hour.
    pub(crate) crash_count: usize,
    /// How many changes of leader it has seen within the last hour.
    pub(crate) leader_change_count: usize,
    pub(crate) links: PeerLinks,
    pub(crate) expiry_delay: Option<ExpiryDelay>,
    /// What its size limits have removed before its time.
    pub(crate) sample_cut: Option<ReportedCut>,
    pub(crate) log_cut: Option<ReportedCut>,
    /// Why its sealing or retention has been failing for minutes.
    pub(crate) maintenance_failure: Option<String>,
    /// A sentence about the last client that has tried HTTP/2, if that was lately.
    pub(crate) grpc_advice: Option<String>,
    /// Its `broker.alerts.send`.
    pub(crate) sends_notifications: Option<bool>,
    /// What a recent restore has lost.
    pub(crate) restore_gap: Option<String>,
    /// A sentence for each retention rule of logs that matches no stream.
    pub(crate) idle_rules: Vec<String>,
    /// What keeps it from being healthy.
    pub(crate) faults: Vec<ReportedFault>,
    #[serde(flatten)]
    pub(crate) saved: SavedTimes,
    pub(crate) copy: Option<CopyStatus>,
    /// `None` until it has sealed samples.
    pub(crate) raw_samples: Option<RawSampleReach>,
    pub(crate) disk: Option<DiskUse>,
    /// What is wrong with its outputs and aggregations.
    pub(crate) forwarding_troubles: Vec<String>,
    /// Why some of its jobs cannot refresh their targets.
    pub(crate) discovery_troubles: Vec<String>,
    /// What is wrong with its archive.
    pub(crate) archive_trouble: Option<String>,
    /// The deletions of series that it knows of.
    pub(crate) listed_deletions: Vec<u64>,
    /// The deletions of series that are in force, and whose samples are in none of its files.
    pub(crate) purged_deletions: Vec<u64>,
    /// How long the oldest line that the MySQL archive lacks has waited.
    pub(crate) log_archive_lag_s: u64,
    /// Whether it has removed lines before they were archived, within the last hour.
    pub(crate) has_unarchived_logs: bool,
    /// Whether its own certificate should have been renewed long ago.
    pub(crate) is_certificate_overdue: bool,
    /// The first hundred of its connected hosts whose certificates should have been renewed long ago.
    pub(crate) overdue_hosts: Vec<String>,
}

/// How a size limit has cut into a retention. See [`RetentionCut`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReportedCut {
    pub(crate) text: String,
    pub(crate) largest: String,
    pub(crate) is_ongoing: bool,
}

impl From<RetentionCut> for ReportedCut {
    fn from(RetentionCut { note, largest, is_ongoing }: RetentionCut) -> Self {
        Self { text: note.to_string(), largest, is_ongoing }
    }
}

/// One reason why a broker is not healthy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReportedFault {
    /// What follows the broker's name in a sentence.
    pub(crate) phrase: String,
    /// Whether it occurs in ordinary operation, and ends by itself.
    pub(crate) is_routine: bool,
}

/// When a broker's data was last saved elsewhere.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct SavedTimes {
    /// The time of its newest snapshot in the archive; `null` if it has none, or did not answer.
    pub snapshot_ms: Option<i64>,
    /// The time of its last `strobe backup`; `null` likewise.
    pub backup_ms: Option<i64>,
}

/// How far back a broker's raw samples reach.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RawSampleReach {
    pub from_ms: i64,
    /// Whether it once had older ones, which are now in rollups only.
    pub has_expired: bool,
    /// Where those rollups begin; `null` with a Redis.
    pub rollups_from_ms: Option<i64>,
}

/// What a broker's disk has besides samples.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct DiskUse {
    /// The size of its log store.
    pub log_bytes: u64,
    /// The time of its oldest line; `null` if it has none.
    pub logs_from_ms: Option<i64>,
    /// What it can still write; `null` if its file system does not say.
    pub free_bytes: Option<u64>,
}

/// How far Redis has caught up with a broker's store.
#[derive(
    Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(default)]
pub struct RedisVitals {
    /// Whether the last attempt to write succeeded.
    pub connected: bool,
    /// The age of the oldest sealed sample that Redis lacks.
    pub lag_ms: u64,
    /// Segments that Redis does not have in full.
    pub lag_segments: u64,
    /// Segments written to Redis since it was attached.
    pub segments_done: u64,
    /// Segments from before Redis was attached that are still to be moved there.
    pub import_left: u64,
    /// Shards that a newer owner writes to.
    pub fenced_shards: u64,
}

impl BrokerVitals {
    /// Collects the vitals from the broker's counters. The caller fills in `scaling` and what follows it.
    pub(crate) fn of(
        net: &SessionCounts,
        store: &StoreCounts,
        mirror: Option<&MirrorCounts>,
        now_ms: i64,
    ) -> Self {
        let count = |n: usize| u64::try_from(n).unwrap_or(u64::MAX);
        let redis = |of: &MirrorCounts| RedisVitals {
            connected: of.connected,
            lag_ms: of.lag_ms,
            lag_segments: of.lag_segments,
            segments_done: of.segments,
            import_left: of.import_left,
            fenced_shards: of.fenced_shards,
        };

        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            now_ms,
            sessions: count(net.sessions),
            connections: count(net.connections),
            frames: net.ingest.accepted,
            ack_ms_p99: net.ack_ms_p99,
            in_flight: count(net.frames_in_flight),
            wal_bytes: store.wal_bytes,
            head_bytes: store.head_bytes,
            segment_bytes: store.segment_bytes,
            storing: net.storing,
            cpu_ms: cpu_ms(),
            memory_bytes: memory_bytes(),
            redis: mirror.map(redis),
            ..Self::default()
        }
    }
}

fn cpu_ms() -> u64 {
    let used = nix::sys::resource::getrusage(nix::sys::resource::UsageWho::RUSAGE_SELF);
    let used = used.map(|used| used.user_time() + used.system_time());
    used.map_or(0, |time| {
        u64::try_from(nix::sys::time::TimeValLike::num_milliseconds(&time)).unwrap_or(0)
    })
}

fn memory_bytes() -> u64 {
    // The resident set is the second field, in pages: see proc_pid_statm(5).
    let text = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages = text.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok());
    let size = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE).ok().flatten();
    let size = size.and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(4096);
    pages.unwrap_or(0).saturating_mul(size)
}

pub(crate) fn vitals_reports(
    peers: &PeerClient,
    deadline: Deadline<'_>,
) -> BTreeMap<u64, VitalsReport> {
    peers
        .ask_all(VITALS_PATH, &[], deadline)
        .into_iter()
        .filter_map(|answer| Some((answer.broker, serde_json::from_slice(&answer.body).ok()?)))
        .collect()
}
