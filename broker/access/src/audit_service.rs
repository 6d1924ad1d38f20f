//! Writes, reads and verifies the audit log. The route table decides which requests are written to it.

use super::audit::record::AuditRecord;
use super::audit::search::{AuditPage, AuditSearch, MergedAuditPage};
use super::audit::tally::RepeatTally;
use super::audit::{AuditAnchor, AuditLog};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{PlaneRequest, PlaneResponse};
use strobe_broker_base::http::audit_event::{AuditEvent, keep_differences};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::{AUDIT_PATH, PeerClient};
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::audit::AuditChange;

/// Keeps this broker's audit log, and has the control plane remember where it ends.
#[derive(Debug)]
pub struct AuditService {
    pub(super) log: AuditLog,
    pub(super) bytes_max: u64,
    pub(super) repeats: Mutex<RepeatTally>,
    /// Entries of strangers that wait to be written. Their allowance bounds them.
    pub(super) queued: Mutex<Vec<AuditRecord>>,
    /// Held from taking entries out of the two above until they are written, so that no reader misses them.
    pub(super) flushing: Mutex<()>,
    /// Entries that the disk did not take. Relaxed: it is only a count.
    pub unwritten: AtomicU64,
    /// Entries removed from the full log since the start. Relaxed, too.
    pub removed: AtomicU64,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) peers: PeerClient,
    pub(super) settings: LiveSettings,
}

/// The result of checking the log's chain of hashes.
#[derive(Debug, Serialize, serde::Deserialize, schemars::JsonSchema)]
pub struct AuditVerification {
    pub entries: u64,
    /// How many entries the replicated state records.
    pub agreed: Option<u64>,
    /// A sentence for each fault that was found.
    pub broken: Vec<String>,
}

impl AuditService {
    /// Appends the entry of an event that has no requester.
    pub(crate) fn record(&self, event: &AuditEvent) -> io::Result<()> {
        self.write(event.clone().into())
    }

    /// Appends an entry to the log, after those that were queued before it.
    pub fn write(&self, record: AuditRecord) -> io::Result<()> {
        self.write_queued();
        self.append(record)
    }

    /// Appends the entry of something that cannot be taken back. If that fails, the broker's log gets it.
    pub fn write_or_log(&self, record: AuditRecord) {
        drop(self.write(record));
    }

    /// Queues the entry of a stranger's call, or counts it.
    pub fn queue_or_count(&self, record: AuditRecord) {
        // Waiting for the disk would show whether a guess was summed up, and so whether its name exists.
        let admitted = lock(&self.repeats).admit("", record);
        lock(&self.queued).extend(admitted);
    }

    /// Appends the entry of a call that `account` can repeat at will, or counts it.
    pub fn write_or_count(&self, account: &str, record: AuditRecord) {
        let admitted = lock(&self.repeats).admit(account, record);
        if let Some(record) = admitted {
            self.write_or_log(record);
        }
    }

    /// Appends the entry of a change that no request has asked for.
    pub fn write_change(&self, event: AuditEvent, mut before: Value, mut after: Value) {
        keep_differences(&mut before, &mut after);
        self.write_or_log(AuditRecord { before: Some(before), after: Some(after), ..event.into() });
    }

    pub(crate) fn write_queued(&self) {
        self.flush(|_| Vec::new());
    }

    /// Writes what has been queued and counted so far.
    pub fn write_sums(&self) {
        self.flush(RepeatTally::take_sums);
    }

    /// Writes the sums of a minute, and makes room in a full log.
    pub(crate) fn end_minute(&self) {
        self.flush(RepeatTally::end_minute);
        match self.log.trim(self.bytes_max, wall_ms()) {
            Ok(0) => {}
            Ok(count) => {
                self.removed.fetch_add(count, Ordering::Relaxed);
                log::warn!("the audit log has reached broker.audit_size: removed {count} entries");
                self.propose_end();
            }
            Err(why) => log::error!("the audit log is full and cannot be trimmed: {why}"),
        }
    }

    /// Returns the last `count` entries, one a line.
    pub fn last(&self, count: usize) -> Result<String, ServiceError> {
        self.write_sums();
        self.log.last(count).map_err(|why| unreadable(&why))
    }

    /// Searches this broker's log.
    pub(crate) fn search(&self, search: &AuditSearch) -> Result<AuditPage, ServiceError> {
        // Whoever looks during a flood should see it now, not when its minute is over.
        if search.number_max.is_none() {
            self.write_sums();
        }
        self.log.search(search).map_err(|why| unreadable(&why))
    }

    /// Searches the logs of all brokers, or continues at the entries that `cursor` names for some of them.
    pub(crate) fn search_cluster(
        &self,
        search: &AuditSearch,
        cursor: Option<&BTreeMap<u64, u64>>,
    ) -> Result<MergedAuditPage, ServiceError> {
        // A standalone broker is broker 1 of the cluster that it may found.
        let me = self.settings.me().max(1);
        let (mut pages, mut warnings) = (BTreeMap::new(), Vec::new());

        for broker in self.peers.members().into_keys().chain([me]) {
            let number_max = cursor.map(|cursor| cursor.get(&broker).copied().unwrap_or(0));
            let search = AuditSearch { number_max, ..search.clone() };
            let page = match number_max {
                Some(0) => continue,
                _ if broker == me => Ok(self.search(&search)?),
                _ => self.search_at(broker, &search),
            };

            // The log is needed most when something is broken, so the others' entries are still shown.
            match page {
                Ok(page) => drop(pages.insert(broker, page)),
                Err(why) => warnings.push(format!("entries of broker {broker} are missing: {why}")),
            }
        }

        let mut merged = MergedAuditPage::of(pages, search.limit);
        merged.warnings.extend(warnings);
        Ok(merged)
    }

    /// Checks that no entry was changed or removed.
    pub(crate) fn verify(&self) -> Result<AuditVerification, ServiceError> {
        // A log that was cut short is still a valid chain. Only the agreed end shows the loss.
        let response = self.plane.ask(PlaneRequest::AuditHead(self.log.end().log))?;
        let PlaneResponse::AuditHead(head) = response else {
            return Err(ServiceError::unavailable("the control plane is busy; try again later"));
        };

        let agreed =
            head.as_ref().map(|head| AuditAnchor { entries: head.entries, hash: &head.hash });
        let broken = self.log.check(agreed).map_err(|why| unreadable(&why))?;
        Ok(AuditVerification {
            entries: self.log.end().entries,
            agreed: head.map(|head| head.entries),
            broken,
        })
    }

    fn flush(&self, take_sums: fn(&mut RepeatTally) -> Vec<AuditRecord>) {
        let _flushing = lock(&self.flushing);

        // Both locks are free again before the disk is waited for, since every refused call takes them.
        let mut records = std::mem::take(&mut *lock(&self.queued));
        records.extend(take_sums(&mut lock(&self.repeats)));
        records.into_iter().for_each(|record| drop(self.append(record)));
    }

    fn append(&self, mut record: AuditRecord) -> io::Result<()> {
        // The log is kept for long, and read by more people than may know a password.
        record.hide_secrets();
        record.shorten();

        self.log.append(record.clone()).inspect_err(|why| {
            self.unwritten.fetch_add(1, Ordering::Relaxed);
            let entry = serde_json::to_string(&record).unwrap_or_default();
            log::error!("cannot write to the audit log: {why}: {entry}");
        })?;
        self.propose_end();
        Ok(())
    }

    fn search_at(&self, broker: u64, search: &AuditSearch) -> Result<AuditPage, String> {
        let (body, start) = (serde_json::to_vec(search).unwrap_or_default(), monotonic());
        let is_wanted = || elapsed_ms(start) < PEER_WAIT_MS;
        let answer = self
            .peers
            .ask_while(broker, AUDIT_PATH, body, is_wanted)
            .map_err(|why| why.to_string())?;
        serde_json::from_slice(&answer).map_err(|why| why.to_string())
    }

    fn propose_end(&self) {
        // Nobody waits for agreement: without a quorum, the next entry reports the new end.
        let end = self.log.end();
        self.plane.propose_without_waiting(AuditChange::grown(end.log, end.entries, end.hash));
    }
}

impl From<AuditEvent> for AuditRecord {
    fn from(AuditEvent { who, what, on, outcome }: AuditEvent) -> Self {
        Self { at_ms: wall_ms(), who, what: what.to_owned(), on, outcome, ..Self::default() }
    }
}

fn unreadable(why: &io::Error) -> ServiceError {
    ServiceError::unavailable(format!("cannot read the audit log: {why}"))
}

/// How long another broker may take to search its log.
const PEER_WAIT_MS: u64 = 8_000;
