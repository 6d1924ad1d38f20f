//! What the archive's threads, queries and metrics share. No lock is held while the database is awaited.

use super::boundary::{removed_through_ns, retention_hash, shortest_retention_ms};
use super::progress::MysqlArchiveProgress;
use super::settings::MysqlSettings;
use super::writers::WriterRecord;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::wall_ns;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::{ArrivalCursor, LogSnapshot, LogStore, SourceCoverage};
use strobe_wire::logs::{LogSourceId, PositionSet};

/// This broker's side of the archive.
#[derive(Debug)]
pub struct MysqlArchive {
    pub settings: MysqlSettings,
    pub(super) store: LogStore,
    pub(super) peers: PeerClient,
    pub(super) started_ns: i64,
    pub(super) state: Mutex<MysqlArchiveState>,
    /// What the database is known to have of the local sources. `None` until it was first reached.
    pub(super) positions: Mutex<Option<BTreeMap<LogSourceId, PositionSet>>>,
}

#[derive(Debug)]
pub(super) struct MysqlArchiveState {
    pub(super) progress: MysqlArchiveProgress,
    /// All entries before it are archived.
    pub(super) cursor: Option<ArrivalCursor>,
    /// `None` until the database was first reached.
    pub(super) writers: Option<Vec<WriterRecord>>,
    /// The deletions that every broker has carried out in the database.
    pub(super) finished_deletions: HashSet<String>,
    /// Whether an attempt to connect has failed since the writer's last success. Queries then do not try.
    pub(super) is_unreachable: bool,
    /// The last error of a query that was logged.
    pub(super) read_error: String,
    pub(super) counts: MysqlArchiveCounts,
}

/// The archive's figures. Counts begin at the broker's start.
#[derive(Clone, Copy, Debug, Default)]
pub struct MysqlArchiveCounts {
    /// Whether the last attempt to write succeeded.
    pub is_up: bool,
    /// How long the oldest line that the database lacks has waited.
    pub lag_s: u64,
    pub written_lines: u64,
    pub deleted_lines: u64,
    /// Lines that local retention removed before they were archived.
    pub lost_lines: u64,
    pub failed_writes: u64,
    pub failed_reads: u64,
    pub failed_reports: u64,
}

impl MysqlArchive {
    /// Returns `None` if no database is configured.
    pub(crate) fn new(parts: &BrokerParts) -> Option<Arc<Self>> {
        let settings =
            MysqlSettings::of(&parts.config.settings).expect("checked with the config")?;
        let started_ns = wall_ns();
        let state = MysqlArchiveState {
            progress: MysqlArchiveProgress::load(&parts.config.dir, started_ns),
            cursor: None,
            writers: None,
            finished_deletions: HashSet::new(),
            is_unreachable: false,
            read_error: String::new(),
            counts: MysqlArchiveCounts::default(),
        };
        Some(Arc::new(Self {
            settings,
            store: parts.logs.clone(),
            peers: parts.peers.clone(),
            started_ns,
            state: Mutex::new(state),
            positions: Mutex::default(),
        }))
    }

    /// Returns the counts, and how far the archive is behind.
    pub fn counts(&self) -> MysqlArchiveCounts {
        let cursor = self.store.snapshot().cursor();
        let state = lock(&self.state);
        let lag_s = if state.cursor == Some(cursor) { 0 } else { state.progress.lag_s(wall_ns()) };
        MysqlArchiveCounts { lag_s, ..state.counts }
    }

    /// Returns the wall clock's time, or an earlier one if the clock has jumped.
    pub fn trusted_ns(&self, now_ns: i64) -> i64 {
        self.store.expiry_limit().clamp_ns(now_ns)
    }

    /// Returns the oldest timestamp that the archive keeps.
    pub fn cutoff_ns(&self, now_ns: i64) -> i64 {
        self.settings.cutoff_ns(self.trusted_ns(now_ns))
    }

    /// Returns whether a deletion has yet to be carried out in the database.
    pub fn has_pending_deletions(&self) -> bool {
        let deletions = self.store.deletions();
        let state = lock(&self.state);
        deletions.iter().any(|status| !state.finished_deletions.contains(&status.deletion.id))
    }

    /// Counts a failed write of the tables for reports.
    pub fn count_failed_report(&self) {
        lock(&self.state).counts.failed_reports += 1;
    }

    /// Returns the positions that need not be read again.
    pub(super) fn archived(&self) -> Option<Vec<SourceCoverage>> {
        let positions = lock(&self.positions).clone()?.into_iter();
        Some(positions.map(|(source, positions)| SourceCoverage { source, positions }).collect())
    }

    pub(super) fn own_record(&self, snapshot: &LogSnapshot, now_ns: i64) -> WriterRecord {
        let removed_ns = removed_through_ns(&self.store, snapshot);
        let MysqlArchiveProgress { writer_id, began_ns, removed_through_ns: earlier_ns, .. } =
            lock(&self.state).progress;
        WriterRecord {
            writer_id,
            broker_id: self.peers.own_id(),
            began_ns,
            seen_ns: now_ns,
            removed_through_ns: removed_ns.max(earlier_ns),
            shortest_retention_ms: shortest_retention_ms(snapshot.config()),
            retention_hash: retention_hash(snapshot.config()),
            is_drained: false,
        }
    }

    pub(super) fn members(&self) -> Vec<u64> {
        self.peers.members().into_keys().collect()
    }
}
