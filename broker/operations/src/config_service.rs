//! The fleet's configuration, as numbered versions.
//!
//! A change takes three calls: [`ConfigService::draft`] checks a text, [`ConfigService::choose_canary`] picks who
//! tries it first (if anybody is to), and [`ConfigService::publish`] makes it a version.

use super::config_diff::{AffectedHost, affected_hosts};
use super::config_history::version_on_trial;
use super::health_service::HealthService;
use crate::settings_applier::merge_settings;
use std::collections::BTreeSet;
use std::sync::Arc;
use strobe_broker_alerting::document_service::DocumentService;
use strobe_broker_base::cluster::ConfigVersions;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::desired::Canary;
use strobe_broker_base::settings::durability::WAL_PEER;
use strobe_broker_base::settings::live::{LiveSettings, durability_classes};
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_copies::status::NOT_WITH_REDIS;
use strobe_broker_hosts::host_service::HostService;
use strobe_broker_hosts::version_service::RunningVersionService;
use strobe_broker_metrics::query_service::QueryService;
use strobe_cluster::kinds::rollouts::RolloutChange;
use strobe_cluster::kinds::versions::{ConfigVersion, VersionChange};
use strobe_log_pipeline::PipelineSet;
use strobe_promql::{CallerHandle, QueryOutput};
use strobe_wire::fleet_config::{DURABILITY, FleetConfig};
use strobe_wire::ids::HostId;
use strobe_wire::message::HostInfo;
use strobe_wire::settings::Settings;

/// Reads the versions of the fleet's configuration, and makes new ones.
#[derive(Debug)]
pub(crate) struct ConfigService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) settings: LiveSettings,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) queries: Arc<QueryService>,
    pub(super) documents: Arc<DocumentService>,
    pub(super) hosts: Arc<HostService>,
    pub(super) redis: Arc<RedisService>,
    pub(super) health: Arc<HealthService>,
    pub(super) running_versions: Arc<RunningVersionService>,
}

/// A checked text that may become the next version.
pub(crate) struct ConfigDraft {
    pub(crate) text: String,
    /// The version in force, parsed.
    pub(crate) before: FleetConfig,
    /// The text, parsed.
    pub(crate) after: FleetConfig,
    /// The versions as they were when the draft was made.
    pub(crate) versions: ConfigVersions,
    /// The hosts whose settings would change.
    pub(super) affected: Vec<AffectedHost>,
    /// The hosts that collect logs, if the pipelines would change.
    pub(super) log_hosts: Vec<AffectedHost>,
}

impl ConfigService {
    /// Returns the versions as this broker knows them, which may lag behind the cluster.
    pub(crate) fn versions(&self) -> Result<ConfigVersions, ServiceError> {
        self.plane.config_versions()
    }

    /// Returns the versions as a quorum confirms them. Changes are based on these.
    pub(crate) fn confirmed_versions(&self) -> Result<ConfigVersions, ServiceError> {
        self.plane.confirmed_config_versions()
    }

    /// Returns the settings that this broker runs with: its own, combined with the fleet's.
    pub(crate) fn running_settings(&self) -> Settings {
        self.settings.combined_with(&self.config)
    }

    /// Parses and checks a configuration, and finds the hosts that it affects.
    pub(crate) fn draft(&self, text: &str) -> Result<ConfigDraft, ServiceError> {
        let after = FleetConfig::read(text).map_err(ServiceError::invalid)?;
        if !after.pipelines().is_empty() {
            // The first reading has the operator's line numbers, and the second is what hosts will do.
            PipelineSet::parse(text).map_err(ServiceError::invalid)?;
            PipelineSet::parse(after.pipelines()).map_err(ServiceError::invalid)?;
        }
        let versions = self.confirmed_versions()?;

        // What this broker would refuse to run is refused now, before it becomes a version.
        let next = versions.all.last().map_or(0, |last| last.number) + 1;
        let merged = merge_settings(&self.config, next, &after.of_brokers())
            .map_err(ServiceError::invalid)?;
        let classes = durability_classes(
            &self.config,
            &merged.hot,
            &after.durability_rules(),
            self.redis.is_attached(),
        );
        if classes.map_err(ServiceError::invalid)?.any_is_copied() {
            self.check_peers_have_redis(versions.me)?;
        }

        let values = after.of_brokers();
        let redis_obstacle = self.redis.is_attached().then_some(NOT_WITH_REDIS);
        if let Some(why) = redis_obstacle.or_else(|| self.health.copies.why_off())
            && values.iter().any(|(key, value)| key == DURABILITY && value == WAL_PEER)
        {
            return Err(ServiceError::invalid(format!(
                "broker.durability is \"wal+peer\", but {why}"
            )));
        }
        if values.iter().any(|(key, _)| key.starts_with("broker.alerts.")) {
            let overlay = self.config.settings.overlay_fleet(next, &values, &self.config.locked);
            self.documents.check_fleet_settings(&overlay.settings)?;
        }

        let before = FleetConfig::read(&versions.in_force.text).unwrap_or_default();
        let hosts: Vec<_> = self.hosts.fleet().into_iter().map(|host| host.info).collect();
        let affected = affected_hosts(&before, &after, &hosts);
        let log_hosts = match before.pipelines() == after.pipelines() {
            true => Vec::new(),
            false => self.hosts_with_logs(hosts),
        };
        Ok(ConfigDraft { text: text.to_owned(), before, after, versions, affected, log_hosts })
    }

    /// Returns the hosts whose agents have lately reported on log delivery, sorted by name.
    fn hosts_with_logs(&self, mut hosts: Vec<HostInfo>) -> Vec<AffectedHost> {
        let found = self.queries.instant("strobe_log_uplink_up", &CallerHandle::default());
        let Ok(QueryOutput::Vector(series)) = found else { return Vec::new() };
        let instances: BTreeSet<_> =
            series.iter().map(|(labels, _)| labels.value("instance")).collect();

        hosts.retain(|host| instances.contains(host.hello.instance.as_str()));
        hosts.sort_by(|a, b| a.hello.instance.cmp(&b.hello.instance));
        let affected = |HostInfo { hello, connected, .. }| AffectedHost {
            hello,
            connected,
            changes: Vec::new(),
        };
        hosts.into_iter().map(affected).collect()
    }

    /// Chooses who tries the draft first: whom the operator has `named`, else a connected host that it affects,
    /// else this broker. Returns `None` if it affects nobody who could try it.
    pub(crate) fn choose_canary(
        &self,
        draft: &ConfigDraft,
        named: Option<&str>,
    ) -> Result<Option<Canary>, ServiceError> {
        let me = draft.versions.me;
        let running = self.running_versions.of_fleet(&self.hosts.fleet());
        // A host that is away would never report on the trial.
        let mut candidates =
            draft.affected.iter().chain(&draft.log_hosts).filter(|host| {
                host.connected && running.hosts.contains_key(&HostId(host.hello.host))
            });

        match named {
            Some(text) if text.starts_with("broker") => {
                let id = text.strip_prefix("broker:").map_or(Ok(me), str::parse);
                let id = id.map_err(|_| ServiceError::invalid("expected broker:NUMBER"))?;
                // A silent broker would be waited for until the trial is over.
                if id != me && !running.brokers.contains_key(&id) {
                    return Err(ServiceError::refused(format!(
                        "broker {id} cannot be the canary: no broker with that ID is responding"
                    )));
                }
                Ok(Some(Canary::Broker(id)))
            }
            Some(name) => {
                let id = name.parse().ok();
                let host = candidates.find(|host| {
                    host.hello.instance == name || id == Some(HostId(host.hello.host))
                });
                let host = host.ok_or_else(|| {
                    ServiceError::refused(format!(
                        "{name:?} cannot be the canary: no host of that name is connected, managed, and \
                         affected by the change"
                    ))
                })?;
                Ok(Some(Canary::Host(HostId(host.hello.host))))
            }
            None => Ok(match candidates.next() {
                Some(host) => Some(Canary::Host(HostId(host.hello.host))),
                None => draft.affects_brokers().then_some(Canary::Broker(me)),
            }),
        }
    }

    /// Makes the draft a version: on trial with `canary`, or in force at once. Returns its number.
    pub(crate) fn publish(
        &self,
        draft: &ConfigDraft,
        author: &str,
        canary: Option<Canary>,
        reason: &str,
    ) -> Result<u64, ServiceError> {
        if let Some(trial) = version_on_trial(&draft.versions) {
            return Err(ServiceError::refused(format!(
                "version {} by {} ({}) is on trial on {}; try again when the trial is over",
                trial.number, trial.author, trial.reason, trial.canary
            )));
        }

        // The command names the version that it builds on, so it cannot overwrite a change made meanwhile.
        let (base, at_ms) = (draft.versions.in_force.number, wall_ms());
        self.plane.propose(match canary {
            None => VersionChange::put(base, author, reason, &draft.text, at_ms),
            Some(canary) => RolloutChange::begin(ConfigVersion {
                number: base,
                author: author.to_owned(),
                reason: reason.to_owned(),
                text: draft.text.clone(),
                at_ms,
                canary: canary.to_string(),
                ..ConfigVersion::default()
            }),
        })
    }

    /// Returns a canary's name for people: a host's id comes with its instance name.
    pub(crate) fn canary_name(&self, canary: Canary) -> String {
        let Canary::Host(id) = canary else { return canary.to_string() };
        match self.hosts.fleet().iter().find(|host| host.id() == id) {
            Some(host) => format!("{} ({id})", host.instance()),
            None => canary.to_string(),
        }
    }

    /// Fails if another broker has no Redis, and would therefore refuse the durability `wal+redis`.
    fn check_peers_have_redis(&self, me: u64) -> Result<(), ServiceError> {
        // A broker that does not answer is not asked again. If it refuses later, `config status` shows that.
        let mut lacking = self.health.cluster_vitals(me);
        lacking.retain(|id, vitals| *id != me && vitals.redis.is_none());
        if lacking.is_empty() {
            return Ok(());
        }

        let names: Vec<String> = lacking.keys().map(|id| format!("broker {id}")).collect();
        Err(ServiceError::invalid(format!(
            "broker.durability is \"wal+redis\", but there is no Redis at {}: attach one there with \
             `strobe cluster share`",
            names.join(" and ")
        )))
    }
}

impl ConfigDraft {
    /// Fails if the draft equals the version in force, or was edited from a `base` that is no longer in force.
    pub(crate) fn check_is_successor(&self, base: Option<u64>) -> Result<(), ServiceError> {
        let in_force = &self.versions.in_force;
        if let Some(base) = base
            && base != in_force.number
        {
            return Err(ServiceError::refused(format!(
                "version {} was applied in the meantime by {} ({}); this change is based on version \
                 {base}. See `strobe config diff {base} {}`",
                in_force.number, in_force.author, in_force.reason, in_force.number
            )));
        }

        if self.is_unchanged() {
            return Err(ServiceError::refused(format!(
                "this is identical to the active version {}",
                in_force.number
            )));
        }
        Ok(())
    }

    /// Returns whether it has the text of the version in force. `config show` may have added a newline to that.
    pub(crate) fn is_unchanged(&self) -> bool {
        self.text.trim_end() == self.versions.in_force.text.trim_end()
    }

    fn affects_brokers(&self) -> bool {
        // The durability that is promised to hosts is kept by the brokers.
        self.before.of_brokers() != self.after.of_brokers()
            || self.before.durability_rules() != self.after.durability_rules()
            || self.before.pipelines() != self.after.pipelines()
    }
}
