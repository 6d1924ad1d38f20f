//! Puts versions of the fleet's configuration in force at this broker.
//!
//! [`SettingsApplier`] runs in the network loop. If this broker is a version's canary, it reports after a few seconds
//! whether the store still accepts frames. Other threads read the result through [`LiveSettings`].

use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};
use strobe_broker_alerting::settings::AlertSettings;
use strobe_broker_base::cluster::PlaneCommand;
use strobe_broker_base::settings::config::{BrokerConfig, HotSettings};
use strobe_broker_base::settings::desired::{Canary, ConfigTrial, DesiredConfig, VersionValues};
use strobe_broker_base::settings::durability::DurabilityClasses;
use strobe_broker_base::settings::live::{
    LiveSettings, durability_classes, is_answer_limited, is_retention_minimum, retune,
};
use strobe_broker_base::settings::running::RunningConfig;
use strobe_broker_logs::settings::LogSettings;
use strobe_store::Store;
use strobe_wire::fleet_config::{FleetConfig, PIPELINES};
use strobe_wire::settings::FleetOverlay;

/// A broker's own settings with a version of the fleet's configuration laid over them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MergedSettings {
    /// The resulting values.
    pub hot: HotSettings,
    /// The keys that kept their local value because they are locked.
    pub locked_keys: Vec<String>,
}

/// Puts versions of the fleet's configuration in force at this broker.
#[derive(Debug)]
pub struct SettingsApplier {
    config: BrokerConfig,
    store: Store,
    live: LiveSettings,
    /// This broker's id; 0 outside a cluster.
    me: u64,
    /// Where verdicts on trials go.
    plane: Option<SyncSender<PlaneCommand>>,
    trial: Option<SettingsTrial>,
}

#[derive(Debug)]
struct SettingsTrial {
    number: u64,
    refused: Option<String>,
    report_at: Instant,
}

/// Works out what a version's values would make of a broker's settings, without applying them.
///
/// # Errors
/// The first value that is wrong.
pub fn merge_settings(
    config: &BrokerConfig,
    version: u64,
    values: &[(String, String)],
) -> Result<MergedSettings, String> {
    let FleetOverlay { settings, ignored: locked_keys } =
        config.settings.overlay_fleet(version, values, &config.locked);
    let hot = HotSettings::of(&settings).map_err(|why| why.to_string())?;
    AlertSettings::of_stored(&settings).map_err(|why| why.to_string())?;
    let logs = LogSettings::of(&settings).map_err(|why| why.to_string())?;
    logs.store.validate().map_err(|why| format!("`broker.logs.retention_rules`: {why}"))?;
    Ok(MergedSettings { hot, locked_keys })
}

/// Returns whether the raw retention would be only a minimum with a version's values.
pub(super) fn is_minimum_with(config: &BrokerConfig, values: &[(String, String)]) -> bool {
    is_retention_minimum(&config.settings.overlay_fleet(0, values, &config.locked).settings)
}

impl SettingsApplier {
    /// Creates an applier that changes the limits of `store` and updates `live`.
    #[must_use]
    pub fn new(config: &BrokerConfig, store: &Store, live: &LiveSettings) -> Self {
        let (config, store, live) = (config.clone(), store.clone(), live.clone());
        Self { config, store, live, me: 0, plane: None, trial: None }
    }

    /// Sets this broker's id, and the queue that takes its verdicts on trials.
    pub fn set_agreed(&mut self, me: u64, plane: SyncSender<PlaneCommand>) {
        (self.me, self.plane) = (me, Some(plane));
    }

    /// Returns the durability classes in force.
    pub fn classes(&self) -> Arc<DurabilityClasses> {
        self.live.classes()
    }

    /// Applies the version that this broker is meant to run, or records why it is refused.
    pub fn on_desired(&mut self, now: Instant, desired: &Arc<DesiredConfig>) {
        let mut inner = self.live.lock();
        (inner.desired, inner.me) = (Arc::clone(desired), self.me);
        let Some(VersionValues { version, values }) = desired.for_broker(self.me) else { return };

        // Everything is checked before anything changes, so a version applies whole or not at all.
        let checked = merge_settings(&self.config, version, &values).and_then(|merged| {
            let rules = desired
                .document_for_broker(self.me)
                .map(FleetConfig::durability_rules)
                .unwrap_or_default();
            let classes =
                durability_classes(&self.config, &merged.hot, &rules, self.store.has_redis())?;
            Ok((merged, classes))
        });

        let refused = match checked {
            Ok((MergedSettings { hot, mut locked_keys }, classes)) => {
                inner.classes = Arc::new(classes);
                if inner.hot != hot {
                    log::info!(
                        "fleet configuration version {version} changes this broker's limits"
                    );
                }
                let is_minimum = is_minimum_with(&self.config, &values);
                self.store.retune(|config| {
                    retune(config, &hot);
                    config.is_raw_retention_minimum = is_minimum;
                });

                let pipelines = desired.document_for_broker(self.me).map(FleetConfig::pipelines);
                if self.config.locks_pipelines() && pipelines.is_some_and(|text| !text.is_empty()) {
                    locked_keys.push(PIPELINES.to_owned());
                }

                let locked = locked_keys.join(",");
                let proven = true;
                inner.running = RunningConfig {
                    managed: true,
                    version,
                    proven,
                    locked,
                    ..RunningConfig::default()
                };
                inner.hot = hot;
                inner.is_answer_limited = is_answer_limited(&self.config, &values);
                None
            }
            Err(why) => {
                // The previous version stays in force.
                log::error!("cannot apply fleet configuration version {version}: {why}");
                (inner.running.refused, inner.running.why) = (version, why.clone());
                Some(why)
            }
        };
        drop(inner);

        let own_trial = ConfigTrial { version, canary: Canary::Broker(self.me) };

        // The same trial may be announced again, which must not restart its timer.
        if desired.current_trial() != Some(own_trial) {
            self.trial = None;
        } else if self.trial.as_ref().is_none_or(|trial| trial.number != version) {
            // A refusal is certain at once, but success only shows after the version has run for a while.
            let report_at = if refused.is_some() { now } else { now + PROVE_AFTER };
            self.trial = Some(SettingsTrial { number: version, refused, report_at });
        }
    }

    /// Sends the verdict on this broker's trial, and repeats it until the trial is over.
    pub fn on_timeout(&mut self, now: Instant, storing: bool) {
        let Some(trial) = self.trial.as_mut().filter(|trial| trial.report_at <= now) else {
            return;
        };
        trial.report_at = now + RESEND_EVERY;

        // Log pipelines are compiled outside the network loop, so their rejection comes later.
        let running = self.live.running();
        let rejected_later = Some(&running.why).filter(|_| running.refused == trial.number);
        let outcome = match trial.refused.as_ref().or(rejected_later) {
            Some(why) => Err(format!("broker {} rejected it: {why}", self.me)),
            None if !storing => Err(format!("broker {} has stopped storing samples", self.me)),
            None => Ok(format!("the trial on broker {} succeeded", self.me)),
        };

        // A verdict that is lost to a full queue is sent again at `report_at`.
        if let Some(plane) = &self.plane {
            drop(plane.try_send(PlaneCommand::Verdict(trial.number, outcome)));
        }
    }
}

/// Long enough for the next rows to show whether the store still accepts them.
const PROVE_AFTER: Duration = Duration::from_secs(5);

const RESEND_EVERY: Duration = Duration::from_secs(1);
