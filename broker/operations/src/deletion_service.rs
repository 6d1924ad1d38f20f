//! Deletes series. The list of deletions is replicated, and each broker hands it to its store.

use super::health_service::HealthService;
use super::vitals::VitalsReport;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::deleted_series::{in_force, parse};
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::deleted_ranges::ListedDeletion;
use strobe_cluster::kinds::copies::CopyTable;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_cluster::{CommandRefusal, ProposalOutcome};
use strobe_store::{CompiledMatcher, TimeRange};

#[derive(Debug)]
pub(crate) struct DeletionService {
    pub(super) parts: BrokerParts,
    pub(super) health: Arc<HealthService>,
    pub(super) applied: Mutex<AppliedDeletions>,
}

/// What the store's list was last made from.
#[derive(Debug, Default)]
pub(super) struct AppliedDeletions {
    records: Option<Vec<DeletionRecord>>,
    /// The id of the newest deletion of log lines.
    log_deletion: Option<String>,
}

/// A deletion, and the brokers that may still have its samples in their files.
pub(super) struct DeletionProgress {
    pub(super) record: DeletionRecord,
    pub(super) waits_for: Vec<u64>,
}

impl DeletionService {
    pub(super) fn delete(
        &self,
        selectors: Vec<String>,
        range: TimeRange,
    ) -> Result<(), ServiceError> {
        if selectors.is_empty() {
            return Err(ServiceError::invalid("no match[] parameter provided"));
        }

        // A deletion that reached into the future would swallow new samples.
        let id = getrandom::u64().map_err(ServiceError::unavailable)?;
        let record = DeletionRecord {
            id,
            selectors,
            start_ms: range.start_ms,
            end_ms: range.end_ms.min(wall_ms()),
            yields_to_writes: !self.parts.store.has_older_peers(),
        };
        if record.end_ms < record.start_ms {
            return Err(ServiceError::invalid("the start must be before the end, and in the past"));
        }
        let request = parse(&record)?;
        let mut matchers = request.selectors.iter().flatten();
        matchers
            .try_for_each(|it| CompiledMatcher::new(it).map(drop))
            .map_err(ServiceError::invalid)?;
        self.propose(&record)?;

        // A broker that has not heard of it yet would accept the next write, and then delete that too.
        let deadline = monotonic() + SPREAD_WAIT;
        let is_unaware = |report: &VitalsReport| !report.listed_deletions.contains(&id);
        while record.yields_to_writes
            && monotonic() < deadline
            && self.reports().is_ok_and(|reports| reports.values().flatten().any(is_unaware))
        {
            std::thread::park_timeout(CLEAN_POLL);
        }
        Ok(())
    }

    /// Ends the present deletions, once no broker has their samples.
    pub(super) fn clean(&self) -> Result<(), ServiceError> {
        let ids = Vec::from_iter(self.confirmed()?.iter().map(|it| it.id));
        self.end(&ids)
    }

    /// Ends the deletions that a write is waiting for, or was refused for.
    pub(super) fn end_awaited(&self) -> Result<(), ServiceError> {
        self.end(&self.health.writes.deleted.awaited())
    }

    fn end(&self, ids: &[u64]) -> Result<(), ServiceError> {
        if ids.is_empty() {
            return Ok(());
        }
        if self.health.redis.is_attached() {
            return Err(ServiceError::conflict(
                "Redis keeps deleted samples until they expire, so the deletions stay in force",
            ));
        }

        if self.parts.plane.read(|state| !CopyTable::of(state).orphans.is_empty())? {
            return Err(ServiceError::unavailable(
                "the data of a removed broker is being recovered; try again later",
            ));
        }

        self.wait_for_all(
            "is still removing the samples from its files (its log names any that it cannot read)",
            |it| ids.iter().all(|id| it.purged_deletions.contains(id)),
        )?;
        ids.iter().try_for_each(|&id| {
            self.propose(&DeletionRecord { id, ..DeletionRecord::default() })
        })?;
        self.wait_for_all("has not ended the deletions yet", |it| {
            !ids.iter().any(|id| it.purged_deletions.contains(id))
        })
    }

    pub(super) fn list(&self) -> Result<Vec<DeletionProgress>, ServiceError> {
        let reports = self.reports()?;
        let progress = |record: DeletionRecord| {
            let waits_for = lagging(&reports, |it| it.purged_deletions.contains(&record.id));
            DeletionProgress { record, waits_for }
        };
        Ok(self.parts.plane.read(DeletionRecord::all)?.into_iter().map(progress).collect())
    }

    /// Brings the store's list up to date.
    pub(super) fn follow(&self) -> Result<(), ServiceError> {
        let mut applied = lock(&self.applied);
        let known = self.parts.plane.read(DeletionRecord::all)?;
        let log_deletion = self.parts.logs.deletions().pop().map(|status| status.deletion.id);
        let has_records = applied.records.as_ref() == Some(&known)
            || known.is_empty() && !self.parts.store.has_deletions();
        if has_records && applied.log_deletion == log_deletion {
            return Ok(());
        }

        // A broker that catches up passes through old states, whose deletions may have ended since.
        let records = if has_records { known } else { self.confirmed()? };
        let requests = in_force(&records, &self.parts.logs)?;
        if let Err(why) = self.parts.store.set_deletions(&requests) {
            log::warn!("the list of deleted series is not saved in the store: {why}");
        }

        // With Redis, no deletion can end.
        let can_end = !self.health.redis.is_attached();
        let listed = records.iter().zip(requests).map(|(record, request)| ListedDeletion {
            request,
            yields_to_writes: record.yields_to_writes && can_end,
        });
        self.health.writes.deleted.set(&listed.collect::<Vec<_>>());
        *applied = AppliedDeletions { records: Some(records), log_deletion };
        Ok(())
    }

    fn confirmed(&self) -> Result<Vec<DeletionRecord>, ServiceError> {
        let plane = &self.parts.plane;
        if plane.is_clustered() {
            plane.confirmed_read(DeletionRecord::all)
        } else {
            plane.read(DeletionRecord::all)
        }
    }

    fn propose(&self, record: &DeletionRecord) -> Result<(), ServiceError> {
        match self.parts.gate.propose(record.command())? {
            ProposalOutcome::Applied(_) => self.follow(),
            ProposalOutcome::Refused(CommandRefusal::TooMuch) => Err(ServiceError::invalid(
                "all deletions together may have 256 selectors and 64 KiB; `strobe series clean` ends the earlier ones",
            )),
            ProposalOutcome::Refused(why) => Err(ServiceError::refused(why)),
            ProposalOutcome::Unknown => {
                Err(ServiceError::unavailable("the change was not confirmed in time; try again"))
            }
        }
    }

    fn wait_for_all(
        &self,
        otherwise: &str,
        is_done: impl Fn(&VitalsReport) -> bool,
    ) -> Result<(), ServiceError> {
        let deadline = monotonic() + CLEAN_WAIT;
        loop {
            let reports = self.reports()?;
            let Some(&id) = lagging(&reports, &is_done).first() else { return Ok(()) };
            if monotonic() > deadline || self.health.stopping.is_set() {
                let who = if id == 0 { "the broker".to_owned() } else { format!("broker {id}") };
                let what = if reports[&id].is_some() { otherwise } else { "is not responding" };
                return Err(ServiceError::unavailable(format!("{who} {what}; try again later")));
            }
            std::thread::park_timeout(CLEAN_POLL);
        }
    }

    /// Returns each member's report, if it answers. A broker in no cluster has the id 0.
    fn reports(&self) -> Result<BTreeMap<u64, Option<VitalsReport>>, ServiceError> {
        if !self.parts.plane.is_clustered() {
            return Ok([(0, Some(self.health.vitals_report()))].into());
        }
        let cluster = self.parts.plane.report()?;
        let mut answers = self.health.cluster_reports(cluster.me);
        Ok(cluster.members.iter().map(|member| (member.id, answers.remove(&member.id))).collect())
    }
}

fn lagging(
    reports: &BTreeMap<u64, Option<VitalsReport>>,
    is_done: impl Fn(&VitalsReport) -> bool,
) -> Vec<u64> {
    reports
        .iter()
        .filter(|(_, report)| !report.as_ref().is_some_and(&is_done))
        .map(|(id, _)| *id)
        .collect()
}

const CLEAN_WAIT: Duration = Duration::from_secs(15);
const SPREAD_WAIT: Duration = Duration::from_secs(3);
const CLEAN_POLL: Duration = Duration::from_millis(200);
