//! How this broker and the others are doing: counters for `/metrics`, and vitals for findings and scaling.

use super::expiry_guard::ExpiryGuard;
use super::finding_series::CounterWatch;
use super::idle_rules::IdleRule;
use super::instability::{LeaderChanges, RecentEvents};
use super::restore::gap::RestoreGap;
use super::scaling::ScalingProposal;
use super::vitals::{
    BrokerVitals, DiskUse, RawSampleReach, ReportedCut, ReportedFault, SavedTimes, VitalsReport,
};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use strobe_broker_access::auth_service::AuthService;
use strobe_broker_alerting::document_service::DocumentService;
use strobe_broker_base::cluster::links::PeerLinks;
use strobe_broker_base::peers::{LIST_TIMEOUT_MS, PeerClient};
use strobe_broker_base::storage::bucket::BucketService;
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::broker_health::BrokerFault;
use strobe_broker_base::system::clock::{wall_ms, wall_s, with_deadline};
use strobe_broker_base::system::query_memory::QueryMemoryCounts;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_copies::CopyService;
use strobe_broker_forwarding::status::AggregatorStatus;
use strobe_broker_hosts::check_service::CheckService;
use strobe_broker_hosts::checks::LookoutCounts;
use strobe_broker_hosts::session_counts::SessionCounts;
use strobe_broker_logs::LogIngest;
use strobe_broker_logs::ingest::counts::LogIngestEvent;
use strobe_broker_logs::mysql::service::MysqlArchive;
use strobe_broker_logs::redis::LogRedisService;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_scraping::ScrapeService;
use strobe_cluster::StorageRoom;
use strobe_log_store::LogStore;
use strobe_promql::SeriesOverlay;
use strobe_store::redis::MirrorCounts;
use strobe_store::{RawHistory, Store, StoreCounts, TimeRange};

/// Gathers what the broker's parts count.
#[derive(Debug)]
pub struct HealthService {
    pub(super) dir: PathBuf,
    pub(super) store: Store,
    pub(super) peers: PeerClient,
    pub(super) queries: Arc<QueryService>,
    pub(super) redis: Arc<RedisService>,
    pub(super) checks: Arc<CheckService>,
    pub(super) scraping: Arc<ScrapeService>,
    pub(super) stopping: StopFlag,
    pub(super) net_counts: Arc<Mutex<SessionCounts>>,
    pub(super) links: Mutex<PeerLinks>,
    /// The change in the number of brokers that this one proposes, if any.
    pub(super) scaling_proposal: Mutex<Option<ScalingProposal>>,
    /// What a draining broker waits for before it leaves its cluster.
    pub(super) drain_status: Mutex<Option<String>>,
    pub(super) expiry: Arc<ExpiryGuard>,
    pub(super) restore_gap: RestoreGap,
    pub(super) crashes: RecentEvents,
    pub(super) leader_changes: Mutex<LeaderChanges>,
    pub(super) auth: Arc<AuthService>,
    /// The retention rules of logs that matched no stream at the last look.
    pub(super) idle_rules: Mutex<Vec<IdleRule>>,
    pub(super) registry: HostRegistry,
    pub(super) certificate_life_s: u64,
    pub(super) lost_frames: Mutex<CounterWatch>,
    pub(super) damaged_blocks: Mutex<CounterWatch>,
    pub(super) writes: Arc<WriteService>,
    pub(super) refused_series: Mutex<CounterWatch>,
    pub(crate) log_store: LogStore,
    pub(crate) log_ingest: LogIngest,
    pub(crate) log_redis: Arc<LogRedisService>,
    pub(super) deferred_logs: Mutex<CounterWatch>,
    pub(crate) log_archive: Option<Arc<MysqlArchive>>,
    pub(super) unarchived_logs: Mutex<CounterWatch>,
    /// The present findings, as the query engine reads them.
    pub(super) findings: SeriesOverlay,
    pub(super) copies: Arc<CopyService>,
    pub(super) alert_documents: Arc<DocumentService>,
    pub(super) forwarding: Arc<AggregatorStatus>,
    pub(crate) bucket: Option<Arc<BucketService>>,
    /// What a broker with seeds waits for after its start.
    pub unready: Mutex<Option<String>>,
    /// As found at the start.
    pub(super) stranded_history: Option<String>,
    /// Whether a segment of logs was missing at the start.
    pub(super) lacked_log_segments: bool,
    /// The time of the last backup.
    pub(super) backup_ms: Arc<Mutex<Option<i64>>>,
}

/// What the broker counts about itself.
#[derive(Debug, Default)]
pub(crate) struct BrokerMetrics {
    pub(crate) net: SessionCounts,
    pub(crate) store: StoreCounts,
    /// `None` without a Redis.
    pub(crate) mirror: Option<MirrorCounts>,
    /// Queries whose caller hung up before their answer.
    pub(crate) queries_abandoned: u64,
    pub(crate) rule_cache_bytes: usize,
    pub(crate) result_cache_bytes: usize,
    pub(crate) query_memory: QueryMemoryCounts,
    /// How often a member of the cluster did not answer a query.
    pub(crate) members_silent: u64,
    pub(crate) checks: LookoutCounts,
}

impl HealthService {
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.is_set()
    }

    pub(crate) fn metrics(&self) -> BrokerMetrics {
        BrokerMetrics {
            net: self.net_counts(),
            store: self.store.counts(),
            mirror: self.redis.counts(),
            queries_abandoned: self.queries.abandoned_count(),
            rule_cache_bytes: self.queries.standing_bytes(),
            result_cache_bytes: self.queries.cached_bytes(),
            query_memory: self.queries.memory.counts(),
            members_silent: self.peers.silent(),
            checks: self.checks.counts(),
        }
    }

    /// Returns this broker's vitals with its faults.
    pub(crate) fn vitals_report(&self) -> VitalsReport {
        let BrokerMetrics { net, store, mirror, .. } = self.metrics();
        let scaling = lock(&self.scaling_proposal).clone();
        let leaving = lock(&self.drain_status).clone();
        let lost = net.ingest.lost.values().copied().fold(0, u64::saturating_add);

        let refused = self.writes.series_counts().refused_samples.iter().sum();
        let copy = self.copies.status();
        let logs = self.log_store.stats();
        let damaged =
            copy.repaired_files + copy.damaged_files + store.blocks_corrupt + logs.damaged;
        let deferred = self.log_ingest.counts().total(LogIngestEvent::Deferred);
        let archive = self.log_archive.as_ref().map(|archive| archive.counts()).unwrap_or_default();

        // Renewal begins when a third of a certificate's life is left, so by a fifth it has failed for
        // days. An expiry of 0 is one that is not known yet.
        let overdue_s = 1..wall_s().saturating_add(self.certificate_life_s / 5);
        let mut overdue_hosts = Vec::new();
        self.registry.each_host(&mut |info, certificates| {
            if info.connected && overdue_s.contains(&certificates.expires_s) {
                overdue_hosts.push(info.hello.instance.clone());
            }
        });

        // The same hosts have to be named each time, or their alerts would come and go.
        overdue_hosts.sort_unstable();
        overdue_hosts.truncate(OVERDUE_HOSTS_MAX);

        let counted = BrokerVitals::of(&net, &store, mirror.as_ref(), wall_ms());
        VitalsReport {
            vitals: BrokerVitals { scaling, leaving, ..counted },
            has_lost_frames: lock(&self.lost_frames).has_risen(lost, wall_ms()),
            has_found_damage: lock(&self.damaged_blocks).has_risen(damaged, wall_ms()),
            has_deferred_logs: lock(&self.deferred_logs).has_risen(deferred, wall_ms()),
            has_refused_series: lock(&self.refused_series).has_risen(refused, wall_ms()),
            is_short_of_room: self.peers.health.disk().room() == StorageRoom::Full,
            crash_count: self.crashes.count_last_hour(wall_ms()),
            leader_change_count: lock(&self.leader_changes).events.count_last_hour(wall_ms()),
            links: lock(&self.links).clone(),
            expiry_delay: self.expiry.delay(),
            sample_cut: self.store.retention_cut(ALL_TIME).map(ReportedCut::from),
            log_cut: self.log_store.retention_cut().map(ReportedCut::from),
            maintenance_failure: self.store.lasting_failure(wall_ms()),
            restore_gap: self.restore_gap.describe(wall_ms()),
            refused_senders: self.auth.refused_senders.recent(wall_ms()),
            grpc_advice: self.writes.otlp_senders.grpc_advice(wall_ms()),
            sends_notifications: Some(self.alert_documents.current().settings.send),
            idle_rules: self.reported_idle_rules(),
            faults: self.faults(),
            saved: SavedTimes {
                snapshot_ms: self.bucket.as_ref().and_then(|bucket| bucket.status().newest_ms),
                backup_ms: *lock(&self.backup_ms),
            },
            copy: Some(copy),
            raw_samples: self.raw_sample_reach(),
            disk: Some(DiskUse {
                log_bytes: logs.bytes,
                logs_from_ms: logs.oldest_ns.map(|ns| ns.div_euclid(NS_PER_MS)),
                free_bytes: strobe_journal::free_bytes(&self.dir).ok(),
            }),
            forwarding_troubles: self.forwarding.troubles(),
            discovery_troubles: self.scraping.discovery_troubles(),
            archive_trouble: self
                .bucket
                .as_ref()
                .map_or_else(|| self.stranded_history.clone(), |it| it.status().trouble()),
            listed_deletions: self.writes.deleted.listed(),
            purged_deletions: self.store.purged_deletions(),
            log_archive_lag_s: archive.lag_s,
            has_unarchived_logs: lock(&self.unarchived_logs)
                .has_risen(archive.lost_lines, wall_ms()),
            is_certificate_overdue: overdue_s.contains(&net.certificates.own_expires_s),
            overdue_hosts,
        }
    }

    /// In a cluster, a rule may be for the streams of other brokers.
    fn reported_idle_rules(&self) -> Vec<String> {
        let is_alone = self.peers.members().is_empty();
        let idle = lock(&self.idle_rules);
        idle.iter()
            .filter(|rule| is_alone || rule.means_level)
            .map(|rule| rule.text.clone())
            .collect()
    }

    fn raw_sample_reach(&self) -> Option<RawSampleReach> {
        let RawHistory { from_ms, has_expired, rollups_from_ms } = self.store.raw_history()?;
        Some(RawSampleReach { from_ms, has_expired, rollups_from_ms })
    }

    /// Returns this broker's worst fault, and what its answers warn of for good.
    fn faults(&self) -> Vec<ReportedFault> {
        // A broker that has left, drains or has no leader has a finding of its own for that.
        let is_unreported = |fault| {
            !matches!(fault, BrokerFault::Left | BrokerFault::Leaving | BrokerFault::NoQuorum)
        };
        let worst = self.peers.health.worst(|_| true).filter(|fault| is_unreported(*fault));
        let mut faults = Vec::from_iter(worst.map(|fault| ReportedFault {
            phrase: format!(
                "{}{}",
                fault.phrase(),
                if fault.refuses_writes() { ", so it refuses writes" } else { "" }
            ),
            is_routine: fault.is_routine(),
        }));

        let missing = self.store.missing_segments();
        faults.extend(missing.first().map(|first| ReportedFault {
            phrase: format!(
                "has segments that are missing or unreadable: {}, such as {first}. Put them back and restart it, or \
                 give them up with `strobe store forget-losses` there",
                missing.len()
            ),
            is_routine: false,
        }));
        faults.extend(self.missing_log_segments().first().map(|first| ReportedFault {
            phrase: format!(
                "lacks segments of logs, such as {}. Put them back, or wait until they expire",
                first.display()
            ),
            is_routine: false,
        }));
        faults
    }

    /// It reads the manifest, so only a broker that has started without some does it.
    pub(super) fn missing_log_segments(&self) -> Vec<PathBuf> {
        if self.lacked_log_segments { absent_segments(&self.log_store) } else { Vec::new() }
    }

    /// Returns the vitals of every broker that answers, by id. `me` is this broker's id.
    pub(crate) fn cluster_vitals(&self, me: u64) -> BTreeMap<u64, BrokerVitals> {
        self.cluster_reports(me).into_iter().map(|(id, report)| (id, report.vitals)).collect()
    }

    /// Like [`Self::cluster_vitals`], with each broker's faults.
    pub(crate) fn cluster_reports(&self, me: u64) -> BTreeMap<u64, VitalsReport> {
        let mut all = with_deadline(LIST_TIMEOUT_MS, |deadline| {
            crate::vitals::vitals_reports(&self.peers, deadline)
        });
        all.insert(me, self.vitals_report());
        all
    }

    pub(crate) fn net_counts(&self) -> SessionCounts {
        lock(&self.net_counts).clone()
    }

    /// Records the network loop's newest counts.
    pub fn publish_net_counts(&self, counts: SessionCounts) {
        *lock(&self.net_counts) = counts;
    }

    /// Records the present links to other brokers.
    pub fn publish_links(&self, links: PeerLinks) {
        *lock(&self.links) = links;
    }

    pub(crate) fn publish_scaling_proposal(&self, proposal: Option<ScalingProposal>) {
        *lock(&self.scaling_proposal) = proposal;
    }

    /// Publishes what this broker waits for before it leaves, or `None` if it is not draining.
    pub(crate) fn publish_drain_status(&self, waits_for: Option<String>) {
        let mut status = lock(&self.drain_status);
        // The drain loop repeats its status at every turn, so only a change is logged.
        if *status != waits_for {
            if let Some(why) = &waits_for {
                log::info!("this broker is draining: {why}");
            }
            *status = waits_for;
        }
    }
}

pub(super) fn absent_segments(logs: &LogStore) -> Vec<PathBuf> {
    let is_absent = |path: &PathBuf| strobe_journal::cold::is_segment(path) && !path.exists();
    logs.finished_files().unwrap_or_default().into_iter().filter(is_absent).collect()
}

/// Keeps vitals small. More hosts than this have one cause, and the rest are named as these are renewed.
const OVERDUE_HOSTS_MAX: usize = 100;
const ALL_TIME: TimeRange = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };
const NS_PER_MS: i64 = 1_000_000;
