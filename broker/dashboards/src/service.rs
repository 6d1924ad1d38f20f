//! Reads and changes dashboards, at any broker.
//!
//! Reads use this broker's copy of the agreed state, so dashboards still open while the cluster has no quorum.

use super::edits::{self, DashboardEdit, EditOutcome, no_such_dashboard};
use super::keys::FILES_KEY;
use super::provisioning::{LocalDashboards, ProvisioningRun, ProvisioningScope};
use super::table::{
    self, DashboardBatch, DashboardHead, DashboardTable, DashboardVersion, VERSIONS_KEPT,
};
use serde_json::json;
use std::sync::{Arc, Mutex};
use strobe_broker_access::AccessServices;
use strobe_broker_access::audit_service::AuditService;
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::audit_event::AuditEvent;
use strobe_broker_base::http::error::{ServiceError, UNCONFIRMED};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_cluster::{CommandRefusal, ProposalOutcome};
use strobe_wire::settings::list_items;

/// What this feature's routes and its thread work with.
#[derive(Debug)]
pub struct DashboardService {
    pub(super) plane: Arc<PlaneHandle>,
    gate: Arc<FeatureGate>,
    audit: Arc<AuditService>,
    pub(super) patterns: Vec<String>,
    /// Held for a whole change, so that this broker's own changes do not conflict.
    changing: Mutex<()>,
    /// Held for a whole reload, so that an older reading of the files never replaces a newer one.
    reloading: Mutex<()>,
    /// What went wrong when this broker last loaded its files.
    file_errors: Mutex<Vec<String>>,
}

/// One version of a dashboard.
pub(super) struct LoadedDashboard {
    pub(super) head: DashboardHead,
    pub(super) stamp: DashboardVersion,
    pub(super) json: String,
}

impl DashboardService {
    /// Creates the service, which has loaded no file yet.
    pub fn new(parts: &BrokerParts, access: &AccessServices) -> Self {
        Self {
            plane: parts.plane.clone(),
            gate: parts.gate.clone(),
            audit: access.audit.clone(),
            patterns: list_items(parts.config.settings.text(FILES_KEY)),
            changing: Mutex::default(),
            reloading: Mutex::default(),
            file_errors: Mutex::default(),
        }
    }

    /// Returns the dashboards whose title, folder, tags or uid have all words of `query`, by folder and title.
    pub(super) fn search(&self, query: &str) -> Result<Vec<DashboardHead>, ServiceError> {
        let encoded = self.plane.read(|state| DashboardTable::of(state).encoded_heads())?;
        let mut heads = table::decode_heads(&encoded);

        let query = query.to_lowercase();
        heads.retain(|DashboardHead { uid, title, folder, tags, .. }| {
            let text = format!("{title} {folder} {}", tags.join(" ")).to_lowercase();
            query
                .split_whitespace()
                .all(|word| text.contains(word) || uid.eq_ignore_ascii_case(word))
        });
        heads.sort_by_cached_key(|head| [head.folder.to_lowercase(), head.title.to_lowercase()]);
        Ok(heads)
    }

    /// Returns a version of a dashboard, by default the current one.
    pub(super) fn load(
        &self,
        uid: String,
        version: Option<u64>,
    ) -> Result<LoadedDashboard, ServiceError> {
        let (head, stamp, compressed) = self.plane.read(move |state| {
            let table = DashboardTable::of(state);
            let head = table.head(&uid).ok_or_else(|| no_such_dashboard(&uid))?;
            let version = version.unwrap_or(head.stamp.version);
            let record = table.version(&head, version).ok_or_else(|| {
                ServiceError::not_found(format!(
                    "{:?} has no version {version}; at most the last {VERSIONS_KEPT} are kept",
                    head.title
                ))
            })?;
            Ok::<_, ServiceError>((head, record.stamp, record.compressed.to_vec()))
        })??;
        Ok(LoadedDashboard { head, stamp, json: table::decompress(&compressed)? })
    }

    pub(super) fn history(&self, uid: String) -> Result<Vec<DashboardVersion>, ServiceError> {
        self.plane.read(move |state| {
            let table = DashboardTable::of(state);
            Ok(table.history(&table.head(&uid).ok_or_else(|| no_such_dashboard(&uid))?))
        })?
    }

    pub(super) fn file_errors(&self) -> Vec<String> {
        lock(&self.file_errors).clone()
    }

    pub(super) fn save(&self, edit: DashboardEdit) -> Result<EditOutcome, ServiceError> {
        self.change(move |table| edits::save(table, &edit))
    }

    pub(super) fn delete(&self, uid: String) -> Result<DashboardHead, ServiceError> {
        self.change(move |table| edits::delete(table, &uid))
    }

    /// Loads this broker's files again. Returns the lines of a report, which are none without `--dashboards`.
    pub fn reload(&self, scope: ProvisioningScope, author: &str) -> Vec<String> {
        if self.patterns.is_empty() {
            return Vec::new();
        }
        let summary = self.provision(scope, author).map(|count| {
            format!(
                "This broker loaded {count} dashboard file{}.",
                if count == 1 { "" } else { "s" }
            )
        });
        let warnings = self.file_errors().into_iter().map(|why| format!("warning: {why}"));
        summary.into_iter().chain(warnings).collect()
    }

    /// Reads the files and has them agreed. Returns how many were valid. Failures are logged and listed.
    pub(super) fn provision(
        &self,
        scope: ProvisioningScope,
        author: &str,
    ) -> Result<usize, ServiceError> {
        let _reloading = lock(&self.reloading);
        let mut local = LocalDashboards::read(&self.patterns);
        let mut errors = std::mem::take(&mut local.errors);
        let count = local.count();

        let outcome = self.broker_id().and_then(|broker| {
            let run = ProvisioningRun { broker, scope, now_ms: wall_ms(), digest: local.digest() };
            self.change(move |table| Ok(local.publish(table, &run)))
        });
        match &outcome {
            Ok(uids) if uids.is_empty() => {}
            Ok(uids) => self.audit_provisioning(author, uids),
            Err(why) => errors.insert(0, format!("the dashboard files were not loaded: {why}")),
        }

        // Loading is tried again and again while the cluster is unavailable, so only news is logged.
        errors.truncate(ERRORS_MAX);
        let before = std::mem::replace(&mut *lock(&self.file_errors), errors.clone());
        for why in errors.iter().filter(|why| !before.contains(why)) {
            log::warn!("--dashboards: {why}");
        }
        outcome.map(|_| count)
    }

    /// Whether this broker has provisioned dashboards before.
    pub(super) fn has_provisioned(&self) -> Result<bool, ServiceError> {
        let broker = self.broker_id()?;
        self.plane.read(move |state| DashboardTable::of(state).has_digest(broker))
    }

    fn broker_id(&self) -> Result<u64, ServiceError> {
        // A standalone broker is broker 1 of the cluster that it may found.
        Ok(if self.plane.is_clustered() { self.plane.report()?.me } else { 1 })
    }

    fn audit_provisioning(&self, author: &str, uids: &[String]) {
        let event = AuditEvent {
            who: author.to_owned(),
            what: "dashboards/reload",
            on: String::new(),
            outcome: format!("done: {} added, changed or removed", uids.len()),
        };
        let listed: Vec<_> = uids.iter().take(AUDITED_UIDS_MAX).collect();
        self.audit.write_change(event, json!({}), json!({ "uids": listed }));
    }

    /// Has the changes of `edit` agreed. It is called again if another broker has changed something meanwhile.
    fn change<T: Send + 'static>(
        &self,
        edit: impl Fn(&mut DashboardTable<'_>) -> Result<T, ServiceError> + Send + Sync + 'static,
    ) -> Result<T, ServiceError> {
        let _changing = lock(&self.changing);
        let edit = Arc::new(edit);
        for _ in 0..ATTEMPTS_MAX {
            let edit = Arc::clone(&edit);
            let (result, batch) = self.plane.confirmed_read(move |state| {
                let mut table = DashboardTable::of(state);
                let result = edit(&mut table)?;
                table.into_batch().map(|batch| (result, batch))
            })??;

            if self.propose(batch)? {
                return Ok(result);
            }
        }
        Err(ServiceError::unavailable(
            "concurrent changes to dashboards on other brokers; try again",
        ))
    }

    /// Returns `false` if another broker's change has come in between.
    fn propose(&self, batch: DashboardBatch) -> Result<bool, ServiceError> {
        for command in batch.into_commands() {
            match self.gate.propose(command)? {
                ProposalOutcome::Applied(_) => {}
                ProposalOutcome::Refused(CommandRefusal::TooMuch) => {
                    return Err(table::storage_full());
                }
                ProposalOutcome::Refused(_) => return Ok(false),
                ProposalOutcome::Unknown => return Err(ServiceError::unavailable(UNCONFIRMED)),
            }
        }
        Ok(true)
    }
}

const ATTEMPTS_MAX: usize = 16;
const ERRORS_MAX: usize = 100;
const AUDITED_UIDS_MAX: usize = 50;
