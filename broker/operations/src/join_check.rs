//! Finds out, before a broker with data joins a cluster, what the cluster's deletions and limits would take of that data.

use super::cluster_service::ClusterService;
use super::settings_applier::is_minimum_with;
use std::sync::Arc;
use strobe_broker_access::directory::StoredAccounts;
use strobe_broker_alerting::documents::DocumentTable;
use strobe_broker_alerting::record_writer::RecordSnapshot;
use strobe_broker_base::cluster::join_terms::{DeletionTerm, JoinTerms};
use strobe_broker_base::cluster::run::{TermsAnswer, ask_for_terms, no_reply};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::config::HotSettings;
use strobe_broker_base::settings::live::retune;
use strobe_broker_base::system::clock::{wall_ms, wall_ns};
use strobe_broker_dashboards::has_saved_dashboards;
use strobe_broker_logs::settings::LogSettings;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_cluster::kinds::targets::{OPERATOR, TargetRecord, targets};
use strobe_store::{LabelMatcher, MatchOp, ScanLimits, SelectedPart, StoreConfig, TimeRange};
use strobe_wire::foreign;
use strobe_wire::pki::EnrolmentToken;
use strobe_wire::settings::{FleetOverlay, Settings};

impl ClusterService {
    /// Fails, and says what would be lost, unless joining keeps all data or `allows_loss`. Returns the join's warnings.
    pub(crate) fn check_join_keeps_data(
        &self,
        seed: &str,
        token: EnrolmentToken,
        allows_loss: bool,
    ) -> Result<Vec<String>, ServiceError> {
        // A member is refused by the join itself. A restored broker is meant to catch up with its own cluster.
        let is_restored = self.plane.authority().fingerprint() == token.fingerprint;
        if self.plane.is_clustered() || is_restored {
            return Ok(Vec::new());
        }

        let warnings = Vec::from_iter(self.replaced_records_warning()?);
        if allows_loss {
            return Ok(warnings);
        }

        let mut losses = self.saved_objects()?;
        if self.has_data()? {
            self.check_own_deletions_are_done()?;
            match ask_for_terms(seed, token).map_err(ServiceError::refused)? {
                TermsAnswer::Terms(terms) => losses.extend(self.losses_under(&terms)?),
                TermsAnswer::Silence => return Err(ServiceError::refused(no_reply(seed))),
                TermsAnswer::Refused | TermsAnswer::Waiting(_) => {
                    // The join itself says why.
                }
            }
        }
        refuse_losses(&losses).map(|()| warnings)
    }

    /// The cluster's state replaces this broker's. What came from files can be read again, but these cannot.
    fn saved_objects(&self) -> Result<Vec<String>, ServiceError> {
        let documents = self.plane.read(DocumentTable::of)?;
        let kinds = [
            ("saved dashboards", self.plane.read(has_saved_dashboards)?),
            ("changes to default rules", !documents.adjustments().0.is_empty()),
            ("checks", self.plane.read(targets)?.iter().any(TargetRecord::is_only_checks)),
            (
                "applied rules",
                documents.rule_files().iter().any(|file| file.stamp.broker.is_none()),
            ),
            (
                "applied routing",
                documents.added_channels().is_some()
                    || documents.routing().is_some_and(|file| file.stamp.broker.is_none()),
            ),
        ];
        let saved = kinds.into_iter().filter(|(_, is_there)| *is_there);
        Ok(saved
            .map(|(name, _)| format!("its {name} would be replaced by the cluster's"))
            .collect())
    }

    /// Names the records whose loss does not stop a join, since scripts written for 0.1.0 expect it to succeed.
    fn replaced_records_warning(&self) -> Result<Option<String>, ServiceError> {
        let now_ms = wall_ms();
        let alerting = self.plane.read(RecordSnapshot::of)?.restore(Arc::default(), 0, now_ms);
        let silences = alerting.silences().filter(|silence| silence.ends_ms > now_ms);
        let machines = self.plane.read(targets)?.into_iter();
        let added = machines.filter(|machine| machine.source == OPERATOR && !machine.is_removed());
        let counts = [
            ("silences", silences.count()),
            ("added machines", added.count()),
            ("users and keys", self.plane.read(StoredAccounts::of)?.account_count()),
        ];

        let replaced: Vec<String> = counts
            .iter()
            .filter(|(_, count)| *count > 0)
            .map(|(name, count)| format!("{name} ({count})"))
            .collect();
        Ok((!replaced.is_empty()).then(|| {
            format!(
                "Warning: joining discarded this broker's {}. Create those that you need again.",
                replaced.join(", ")
            )
        }))
    }

    fn has_data(&self) -> Result<bool, ServiceError> {
        let has_samples = self
            .count_series(&every_series(), TimeRange { start_ms: i64::MIN, end_ms: i64::MAX })?
            > 0;
        Ok(has_samples
            || self.health.store.has_deletions()
            || self.health.log_store.stats().entries > 0)
    }

    /// The cluster's list replaces this broker's, which would bring back the samples that are only hidden so far.
    fn check_own_deletions_are_done(&self) -> Result<(), ServiceError> {
        let purged = self.health.store.purged_deletions();
        match self.plane.read(DeletionRecord::all)?.iter().all(|record| purged.contains(&record.id))
        {
            true => Ok(()),
            false => Err(ServiceError::refused(
                "this broker is still removing deleted series, which joining would bring back; try again later",
            )),
        }
    }

    fn losses_under(&self, terms: &JoinTerms) -> Result<Vec<String>, ServiceError> {
        let mut losses = Vec::new();
        for DeletionTerm { selectors, start_ms, end_ms } in &terms.deletions {
            for selector in selectors {
                let matchers = strobe_promql::selector(selector).map_err(ServiceError::refused)?;
                let count = self
                    .count_series(&matchers, TimeRange { start_ms: *start_ms, end_ms: *end_ms })?;
                losses.extend((count > 0).then(|| {
                    format!(
                        "the cluster deletes {}, which matches {count} series here (`strobe series clean` ends that)",
                        foreign::line(selector)
                    )
                }));
            }
        }

        let FleetOverlay { settings, .. } =
            self.config.settings.overlay_fleet(0, &terms.limits, &self.config.locked);
        losses.extend(self.sample_loss(&settings, is_minimum_with(&self.config, &terms.limits))?);
        losses.extend(self.log_loss(&settings)?);
        Ok(losses)
    }

    fn sample_loss(
        &self,
        settings: &Settings,
        is_minimum: bool,
    ) -> Result<Option<String>, ServiceError> {
        let hot = HotSettings::of(settings).map_err(ServiceError::refused)?;
        let (store, now_ms) = (&self.health.store, wall_ms());
        let removed = store.would_remove(now_ms, |config| {
            retune(config, &hot);
            config.is_raw_retention_minimum = is_minimum;
        });
        if removed.segments > 0 {
            let mebibytes = removed.bytes.div_ceil(1 << 20);
            return Ok(Some(format!(
                "the cluster's retention or size limit removes {mebibytes} MiB of samples or rollups"
            )));
        }

        // That counts only files. Old samples that were imported a moment ago are in none yet.
        let own = store.active_config();
        let mut fleet = own.clone();
        retune(&mut fleet, &hot);
        let levels = |config: &StoreConfig| {
            [config.raw_retention_ms, config.minute_retention_ms, config.hour_retention_ms]
        };
        for (own_ms, fleet_ms) in levels(&own)
            .into_iter()
            .zip(levels(&fleet))
            .filter(|(own_ms, fleet_ms)| fleet_ms < own_ms)
        {
            let between = TimeRange {
                start_ms: now_ms.saturating_sub(own_ms),
                end_ms: now_ms.saturating_sub(fleet_ms),
            };
            let count = self.count_series(&every_series(), between)?;
            if count > 0 {
                return Ok(Some(format!(
                    "the cluster's retention is shorter, and removes samples or rollups of {count} series"
                )));
            }
        }
        Ok(None)
    }

    fn log_loss(&self, settings: &Settings) -> Result<Option<String>, ServiceError> {
        let limits = LogSettings::of(settings).map_err(ServiceError::refused)?.store;
        let logs = &self.health.log_store;
        let snapshot = logs.snapshot();
        if limits.bytes_max < logs.stats().bytes.min(snapshot.config().bytes_max) {
            return Ok(Some(
                "the cluster's broker.logs.size_max is less than the logs here take".to_owned(),
            ));
        }
        let count =
            snapshot.expiring_under(limits, wall_ns()).map_err(ServiceError::refused)?.len();
        Ok((count > 0).then(|| {
            format!(
                "the cluster's retention of logs is shorter, and removes lines of {count} streams"
            )
        }))
    }

    fn count_series(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<usize, ServiceError> {
        let limits = ScanLimits { series_max: usize::MAX, samples_max: u64::MAX };
        let parts =
            self.health.store.select(matchers, range, &limits).map_err(ServiceError::refused)?;
        Ok(parts.iter().map(SelectedPart::len).sum())
    }
}

fn refuse_losses(losses: &[String]) -> Result<(), ServiceError> {
    if losses.is_empty() {
        return Ok(());
    }
    Err(ServiceError::refused(format!(
        "joining would remove data of this broker: {}. Change that first, or pass --allow-loss",
        losses.join("; ")
    )))
}

fn every_series() -> [LabelMatcher; 1] {
    [LabelMatcher { name: "__name__".into(), op: MatchOp::NotEqual, value: String::new() }]
}
